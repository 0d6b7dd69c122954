//! Avro: parses and compares schemas, and converts records to JSON and back. The source is Avro's
//! specification, version 1.12.
//!
//! No existing crate fits: a registry compares schemas like Java's `SchemaCompatibility`, with the
//! same messages, and resolves names from other subjects. It never needs decoded values in between,
//! which is most of what a crate offers. `apache-avro` also stops at the first incompatibility, and
//! lacks Confluent's canonical form.
//!
//! Invariants: no schema and no record causes endless work or a stack overflow. A record that was
//! encoded from JSON decodes to the same JSON.
//!
//! Deviation: records are decoded with the schema with which they were written, never resolved to
//! another one.

mod canonical;
mod compare;
mod decode;
mod encode;
mod field_types;
mod fixed;
mod inline;
mod logical_type;
mod sample;

use super::json::Json;
use super::limits;
use fixed::AvroFixedLogicalType;
use logical_type::AvroLogicalType;
use std::collections::{BTreeMap, HashMap, HashSet};

#[derive(Debug, Clone, PartialEq)]
enum AvroType {
    Null,
    Boolean,
    Int,
    Long,
    Float,
    Double,
    Bytes,
    String,
    Array(Box<AvroType>),
    Map(Box<AvroType>),
    Union(Vec<AvroType>),
    /// Its index among the named types.
    Named(usize),
    /// A number or bytes with a logical type.
    Logical(AvroLogicalType),
}

/// A type with a name.
#[derive(Debug, Clone, PartialEq)]
struct AvroNamedType {
    /// With its namespace.
    name: String,
    /// With their namespaces.
    aliases: Vec<String>,
    kind: AvroNamedKind,
    /// The index of each field or symbol, by its name.
    positions: HashMap<String, usize>,
    /// The number of fields without a default.
    required_fields: usize,
}

#[derive(Debug, Clone, PartialEq)]
enum AvroNamedKind {
    Record(Vec<AvroField>),
    Enum { symbols: Vec<String>, default: Option<String> },
    Fixed { size: usize, logical_type: AvroFixedLogicalType },
}

#[derive(Debug, Clone, PartialEq)]
struct AvroField {
    name: String,
    aliases: Vec<String>,
    kind: AvroType,
    default: Option<Json>,
}

/// A schema.
#[derive(Debug, Clone, PartialEq)]
pub struct AvroSchema {
    names: Vec<AvroNamedType>,
    root: AvroType,
}

impl AvroSchema {
    /// Parses a schema. `others` are its references, each after its own references.
    ///
    /// # Errors
    /// Why it is invalid.
    pub fn parse(schema: &Json, others: &[&Json]) -> Result<AvroSchema, String> {
        let mut parser = AvroSchemaParser::default();
        for other in others {
            parser.parse_type(other, "")?;
        }
        let root = parser.parse_type(schema, "")?;
        Ok(AvroSchema { names: parser.names, root })
    }

    /// Why a new schema is refused: a limit, or with `checks_defaults` a default that does not fit
    /// its field.
    pub(crate) fn registration_error(&self, checks_defaults: bool) -> Option<String> {
        let invalid_default =
            limits::TYPES.check(self.names.len()).and_then(|()| self.find_invalid_default());
        match invalid_default {
            Err(exceeded_limit) => Some(exceeded_limit),
            Ok(reason) if checks_defaults => reason,
            Ok(_) => None,
        }
    }

    fn named_type(&self, index: usize) -> &AvroNamedType {
        &self.names[index]
    }

    /// A type's name in messages and in JSON.
    fn type_name<'a>(&'a self, kind: &'a AvroType) -> &'a str {
        match kind {
            AvroType::Null => "null",
            AvroType::Boolean => "boolean",
            AvroType::Int => "int",
            AvroType::Long => "long",
            AvroType::Float => "float",
            AvroType::Double => "double",
            AvroType::Bytes => "bytes",
            AvroType::String => "string",
            AvroType::Array(_) => "array",
            AvroType::Map(_) => "map",
            AvroType::Union(_) => "union",
            AvroType::Named(index) => &self.named_type(*index).name,
            AvroType::Logical(logical) => self.type_name(logical.underlying_type()),
        }
    }

    /// The JSON type of a type's values. In a union of types with the same one, each value names
    /// its type.
    fn json_kind(&self, kind: &AvroType) -> AvroJsonValueKind {
        match kind {
            AvroType::Null => AvroJsonValueKind::Null,
            AvroType::Boolean => AvroJsonValueKind::Bool,
            AvroType::Int | AvroType::Long | AvroType::Float | AvroType::Double => {
                AvroJsonValueKind::Number
            }
            AvroType::Bytes | AvroType::String | AvroType::Logical(_) => AvroJsonValueKind::Text,
            AvroType::Array(_) => AvroJsonValueKind::List,
            AvroType::Map(_) | AvroType::Union(_) => AvroJsonValueKind::Object,
            AvroType::Named(index) => match self.named_type(*index).kind {
                AvroNamedKind::Record(_) => AvroJsonValueKind::Object,
                AvroNamedKind::Enum { .. } | AvroNamedKind::Fixed { .. } => AvroJsonValueKind::Text,
            },
        }
    }

    /// Whether two types of a union have the same JSON type.
    fn is_ambiguous_union(&self, branches: &[AvroType]) -> bool {
        let json_kind = |branch| self.json_kind(branch);
        branches.iter().enumerate().any(|(index, one)| {
            branches[..index].iter().any(|other| json_kind(other) == json_kind(one))
        })
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum AvroJsonValueKind {
    Null,
    Bool,
    Number,
    Text,
    List,
    Object,
}

/// A name with its namespace: its own, the given one, or that of the enclosing type.
fn full_name(name: &str, explicit: Option<&str>, enclosing: &str) -> String {
    let namespace = explicit.unwrap_or(enclosing);
    if name.contains('.') || namespace.is_empty() {
        name.to_owned()
    } else {
        format!("{namespace}.{name}")
    }
}

/// The namespace of a full name.
fn namespace_of(name: &str) -> &str {
    name.rsplit_once('.').map_or("", |(namespace, _)| namespace)
}

fn is_valid_name(text: &str) -> bool {
    let mut chars = text.chars();
    chars.next().is_some_and(|first| first.is_ascii_alphabetic() || first == '_')
        && chars.all(|ch| ch.is_ascii_alphanumeric() || ch == '_')
}

fn primitive_type(name: &str) -> Option<AvroType> {
    Some(match name {
        "null" => AvroType::Null,
        "boolean" => AvroType::Boolean,
        "int" => AvroType::Int,
        "long" => AvroType::Long,
        "float" => AvroType::Float,
        "double" => AvroType::Double,
        "bytes" => AvroType::Bytes,
        "string" => AvroType::String,
        _ => return None,
    })
}

#[derive(Default)]
struct AvroSchemaParser {
    names: Vec<AvroNamedType>,
    indexes: BTreeMap<String, usize>,
    /// The steps so far, for [`limits::PARSING_WORK`].
    work: usize,
}

impl AvroSchemaParser {
    /// Parses a type in any notation: a name, the list of a union, or an object.
    fn parse_type(&mut self, json: &Json, namespace: &str) -> Result<AvroType, String> {
        self.add_work(namespace.len())?;

        match json {
            Json::Text(name) => self.resolve_name(name, namespace),
            Json::List(branches) => self.parse_union(branches, namespace),
            Json::Object(_) => match json.get("type") {
                Some(Json::Text(name)) => match name.as_str() {
                    "record" | "error" | "enum" | "fixed" => {
                        self.parse_named(name, json, namespace)
                    }
                    "array" => Ok(AvroType::Array(Box::new(
                        self.parse_child_type(json, "items", namespace)?,
                    ))),
                    "map" => Ok(AvroType::Map(Box::new(
                        self.parse_child_type(json, "values", namespace)?,
                    ))),
                    name => Ok(AvroLogicalType::wrap_if_declared(
                        self.resolve_name(name, namespace)?,
                        json,
                    )),
                },
                Some(nested) => {
                    Ok(AvroLogicalType::wrap_if_declared(self.parse_type(nested, namespace)?, json))
                }
                None => Err(format!("No type: {json}")),
            },
            other => Err(format!("{} is not a type: {other}", other.type_name())),
        }
    }

    fn add_work(&mut self, steps: usize) -> Result<(), String> {
        self.work = self.work.saturating_add(steps);
        limits::PARSING_WORK.check(self.work)
    }

    fn parse_child_type(
        &mut self,
        json: &Json,
        name: &str,
        namespace: &str,
    ) -> Result<AvroType, String> {
        let part = json.get(name).ok_or_else(|| format!("`{name}` is missing: {json}"))?;
        self.parse_type(part, namespace)
    }

    fn resolve_name(&self, name: &str, namespace: &str) -> Result<AvroType, String> {
        let known = |name: &str| self.indexes.get(name).map(|index| AvroType::Named(*index));
        let found = primitive_type(name)
            .or_else(|| known(&full_name(name, None, namespace)))
            .or_else(|| known(name));
        found.ok_or_else(|| format!("Undefined name: \"{}\"", full_name(name, None, namespace)))
    }

    /// Parses a union, which must contain no other union, and no type twice.
    fn parse_union(&mut self, branches: &[Json], namespace: &str) -> Result<AvroType, String> {
        let mut kinds = Vec::with_capacity(branches.len());
        let mut seen = HashSet::new();
        for branch in branches {
            let kind = self.parse_type(branch, namespace)?;
            let name = match &kind {
                AvroType::Union(_) => return Err(format!("Nested union: {branch}")),
                AvroType::Named(index) => self.names[*index].name.clone(),
                AvroType::Logical(logical) => {
                    format!("{:?}", logical.underlying_type()).to_lowercase()
                }
                AvroType::Array(_) => "array".to_owned(),
                AvroType::Map(_) => "map".to_owned(),
                simple => format!("{simple:?}").to_lowercase(),
            };

            if let Some(name) = seen.replace(name) {
                return Err(format!("Duplicate in union: {name}"));
            }
            kinds.push(kind);
        }
        Ok(AvroType::Union(kinds))
    }

    /// Reads a record, an enum or a fixed.
    fn parse_named(
        &mut self,
        what: &str,
        json: &Json,
        enclosing: &str,
    ) -> Result<AvroType, String> {
        let short = json.get_str("name").ok_or_else(|| format!("No name in schema: {json}"))?;
        let name = full_name(short, json.get_str("namespace"), enclosing);
        limits::NAME_LENGTH.check(name.len())?;
        if let Some(part) = name.split('.').find(|part| !is_valid_name(part)) {
            return Err(format!("Illegal character in: {part:?}"));
        }
        if primitive_type(&name).is_some() {
            return Err(format!("Schemas may not be named after primitives: {name}"));
        }

        let index = self.names.len();
        if self.indexes.insert(name.clone(), index).is_some() {
            return Err(format!("Can't redefine: {name}"));
        }

        let namespace = namespace_of(&name).to_owned();
        self.add_work(aliases(json).count().saturating_mul(namespace.len()))?;
        let aliases = aliases(json).map(|alias| full_name(alias, None, &namespace)).collect();

        // The type is added before its fields are parsed, because a record may contain itself.
        let kind = AvroNamedKind::Record(Vec::new());
        self.names.push(AvroNamedType {
            name,
            aliases,
            kind,
            positions: HashMap::new(),
            required_fields: 0,
        });

        let kind = match what {
            "enum" => parse_enum(json)?,
            "fixed" => parse_fixed(json)?,
            _ => AvroNamedKind::Record(self.parse_fields(json, &namespace)?),
        };

        let named = &mut self.names[index];
        match &kind {
            AvroNamedKind::Record(fields) => {
                named.positions = fields.iter().map(|field| field.name.clone()).zip(0..).collect();
                named.required_fields =
                    fields.iter().filter(|field| field.default.is_none()).count();
            }
            AvroNamedKind::Enum { symbols, .. } => {
                named.positions = symbols.iter().cloned().zip(0..).collect()
            }
            AvroNamedKind::Fixed { .. } => {}
        }
        named.kind = kind;
        Ok(AvroType::Named(index))
    }

    /// Parses the fields of a record. Their defaults are not checked here.
    fn parse_fields(&mut self, json: &Json, namespace: &str) -> Result<Vec<AvroField>, String> {
        let Some(Json::List(fields)) = json.get("fields") else {
            return Err(format!("Record has no fields: {json}"));
        };

        let mut read: Vec<AvroField> = Vec::with_capacity(fields.len());
        let mut names = HashSet::new();
        for field in fields {
            let name = field.get_str("name").ok_or_else(|| format!("No field name: {field}"))?;
            limits::NAME_LENGTH.check(name.len())?;
            if !is_valid_name(name) {
                return Err(format!("Illegal character in: {name:?}"));
            }
            if !names.insert(name) {
                return Err(format!(
                    "Duplicate field {name} in record {}",
                    json.get_str("name").unwrap_or_default()
                ));
            }

            let kind = field.get("type").ok_or_else(|| format!("No field type: {field}"))?;
            let kind =
                self.parse_type(kind, namespace).map_err(|reason| format!("{name}: {reason}"))?;
            let aliases = aliases(field).map(str::to_owned).collect();
            read.push(AvroField {
                name: name.to_owned(),
                aliases,
                kind,
                default: field.get("default").cloned(),
            });
        }
        Ok(read)
    }
}

fn aliases(json: &Json) -> impl Iterator<Item = &str> {
    json.get("aliases").map_or(&[][..], Json::items).iter().filter_map(Json::as_str)
}

/// Parses the symbols of an enum, and its default, which has to be one of them.
fn parse_enum(json: &Json) -> Result<AvroNamedKind, String> {
    let Some(Json::List(symbols)) = json.get("symbols") else {
        return Err(format!("Enum has no symbols: {json}"));
    };

    let mut read: Vec<String> = Vec::with_capacity(symbols.len());
    let mut seen = HashSet::new();
    for symbol in symbols {
        let symbol = symbol
            .as_str()
            .filter(|text| is_valid_name(text))
            .ok_or_else(|| format!("Illegal symbol: {symbol}"))?;
        limits::NAME_LENGTH.check(symbol.len())?;
        if !seen.insert(symbol) {
            return Err(format!("Duplicate enum symbol: {symbol}"));
        }
        read.push(symbol.to_owned());
    }

    let default = json.get_str("default").map(str::to_owned);
    if let Some(default) = default.as_ref().filter(|default| !read.contains(default)) {
        return Err(format!("The Enum Default: {default} is not in the enum symbol set: {read:?}"));
    }
    Ok(AvroNamedKind::Enum { symbols: read, default })
}

fn parse_fixed(json: &Json) -> Result<AvroNamedKind, String> {
    let size = json.get("size").and_then(Json::as_i64).and_then(|size| usize::try_from(size).ok());
    let size = size.ok_or_else(|| format!("Invalid or no size: {json}"))?;
    Ok(AvroNamedKind::Fixed { size, logical_type: AvroFixedLogicalType::from_schema(json, size) })
}

#[cfg(test)]
mod tests;
