//! Schemas: decoding and encoding of records, and the schema registry.
//!
//! A record from a schema registry's serializer has the id of its schema in a prefix or a header
//! ([`wire`]). The [`registry`] returns the schema with that id. [`ParsedSchema`] converts the rest
//! to JSON and back, and checks whether one schema can read the records of another.
//!
//! The formats are in `avro/`, `json_schema/` and `protobuf/`, and their limits in `limits/`.
//! `json_schema/` resolves references into a graph, which its `compare/` and the crate `jsonschema`
//! read.
//!
//! Consumers use [`TopicSchemas`], which chooses a file or the registry for each record. Producers
//! use a [`SchemaSerializer`], which writes values unchanged. Their schemas come from files
//! ([`local`]) or from a [`SchemaCache`](cache::SchemaCache), which requests each schema from a
//! registry once. A [`PlainTextGuard`] refuses text for a topic that has a registered schema.
//!
//! Invariants: no schema and no record causes a panic or endless work. The error for a record that
//! does not fit its schema has the place and the reason.
//!
//! Not here: the registry's REST interface (`http`).
#![forbid(unsafe_code)]
// Only the pure core bans clocks, threads and hash tables.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

mod avro;
pub mod cache;
mod json;
mod json_schema;
mod limits;
pub mod local;
mod protobuf;
pub mod registry;
mod round_trip;
mod sample;
mod schema_file;
mod serializer;
mod text_guard;
mod topic_schemas;
mod value_types;
pub mod wire;

pub use json::Json;
pub use serializer::SchemaSerializer;
pub use text_guard::{PlainTextGuard, TextRefusal};
pub use topic_schemas::{TopicSchemaFile, TopicSchemas};
pub use value_types::{FieldTypes, ValueTypes};
pub use wire::KeyOrValue;

use avro::AvroSchema;
use json_schema::JsonSchema;
use md5::{Digest, Md5};
use protobuf::ProtobufSchema;
use ring::digest::{SHA256, SHA256_OUTPUT_LEN, digest};
use std::collections::HashSet;
use std::fmt;
use std::sync::Arc;
use uuid::Uuid;

/// The languages of schemas.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::VariantArray)]
pub enum SchemaType {
    Avro,
    /// JSON Schema
    Json,
    Protobuf,
}

impl SchemaType {
    pub const ALL: &[SchemaType] = <SchemaType as strum::VariantArray>::VARIANTS;

    /// Its name in the registry.
    pub fn name(self) -> &'static str {
        match self {
            SchemaType::Avro => "AVRO",
            SchemaType::Json => "JSON",
            SchemaType::Protobuf => "PROTOBUF",
        }
    }

    pub fn from_name(name: &str) -> Option<SchemaType> {
        SchemaType::ALL.iter().copied().find(|kind| kind.name() == name)
    }
}

/// A schema that another schema needs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SchemaReference {
    /// Its name in that schema.
    pub name: String,
    pub subject: String,
    pub version: i32,
}

/// A schema as it was registered.
#[derive(Debug, Clone, PartialEq)]
pub struct RawSchema {
    /// Its language.
    pub kind: SchemaType,
    /// Its text.
    pub schema: String,
    /// The schemas that it needs.
    pub references: Vec<SchemaReference>,
    /// Properties from its owner, which the registry only stores.
    pub metadata: Option<Json>,
    /// Rules for its clients, which the registry only stores.
    pub rule_set: Option<Json>,
}

/// A hash that is equal for equivalent texts.
pub type SchemaFingerprint = [u8; SHA256_OUTPUT_LEN];

/// The schemas that another one needs, with their names there.
type ResolvedReferences = Vec<(String, Arc<RawSchema>)>;

impl RawSchema {
    /// A schema without references, metadata and rules.
    pub fn from_text(kind: SchemaType, schema: String) -> RawSchema {
        RawSchema { kind, schema, references: Vec::new(), metadata: None, rule_set: None }
    }

    /// Its name in every registry. Without rules it is Confluent's: the MD5 of its text, references
    /// and metadata.
    pub fn guid(&self) -> Uuid {
        fn add_texts(json: &Json, hash: &mut Md5) {
            if let Some(text) = json.as_str() {
                hash.update(text);
            }
            json.items().iter().for_each(|item| add_texts(item, hash));
            for (name, value) in json.fields() {
                hash.update(name);
                add_texts(value, hash);
            }
        }

        let mut hash = Md5::new_with_prefix(&self.schema);
        for SchemaReference { name, subject, version } in &self.references {
            hash.update(name);
            hash.update(subject);
            hash.update(version.to_be_bytes());
        }

        let metadata = ["tags", "properties", "sensitive"]
            .into_iter()
            .filter_map(|part| self.metadata.as_ref()?.get(part));
        metadata.for_each(|part| add_texts(&part.with_sorted_keys(), &mut hash));
        if let Some(rules) = &self.rule_set {
            hash.update(rules.to_string());
        }
        Uuid::from_bytes(hash.finalize().into())
    }

    /// Its identity, which ignores comments, white space, and the order of fields that the
    /// specification defines.
    pub fn fingerprint(&self) -> SchemaFingerprint {
        let normalized = match self.kind {
            SchemaType::Avro => match Json::parse(&self.schema) {
                Ok(json) => AvroSchema::canonical_text(&json, false),
                Err(_) => self.schema.clone(),
            },
            SchemaType::Json => self.schema.clone(),
            SchemaType::Protobuf => ProtobufSchema::normalize_source(&self.schema),
        };

        let normalized = RawSchema { schema: normalized, ..self.clone() };
        let fields =
            [vec![("kind".to_owned(), self.kind.name().into())], normalized.json_fields()].concat();
        digest(&SHA256, Json::Object(fields).to_string().as_bytes())
            .as_ref()
            .try_into()
            .expect("a hash has its length")
    }

    /// The length of its text, metadata, rules and references.
    fn size_bytes(&self) -> usize {
        let attached =
            self.metadata.iter().chain(&self.rule_set).map(|json| json.to_string().len());
        let references = self
            .references
            .iter()
            .map(|it| size_of::<SchemaReference>() + it.name.len() + it.subject.len());
        self.schema.len() + attached.chain(references).sum::<usize>()
    }

    /// All schemas that it needs, with their names there, each after those that it needs itself.
    ///
    /// # Errors
    /// Which one is missing, and why.
    fn resolve_references(
        &self,
        mut find: impl FnMut(&SchemaReference) -> Result<Arc<RawSchema>, String>,
    ) -> Result<ResolvedReferences, String> {
        /// An entry on the stack of the depth-first search.
        enum Step {
            Resolve(SchemaReference),
            /// The references of this schema are resolved, so it is the next in the result.
            Finish(String, Arc<RawSchema>),
        }

        let mut found = Vec::new();
        let mut stack: Vec<Step> =
            self.references.iter().rev().cloned().map(Step::Resolve).collect();
        let mut visited = HashSet::new();
        let mut bytes = self.schema.len();
        limits::TOTAL_SIZE.check(bytes)?;

        while let Some(step) = stack.pop() {
            let reference = match step {
                Step::Finish(name, schema) => {
                    found.push((name, schema));
                    continue;
                }
                Step::Resolve(reference) => reference,
            };
            if !visited.insert((reference.subject.clone(), reference.version)) {
                continue;
            }

            limits::REFERENCES.check(visited.len())?;
            let text = find(&reference).map_err(|reason| {
                format!("the reference {} cannot be resolved: {reason}", reference.name)
            })?;
            bytes += text.size_bytes();
            limits::TOTAL_SIZE.check(bytes)?;

            stack.push(Step::Finish(reference.name, Arc::clone(&text)));
            stack.extend(text.references.iter().rev().cloned().map(Step::Resolve));
        }
        Ok(found)
    }
}

/// A parsed schema.
#[derive(Debug, Clone)]
pub enum ParsedSchema {
    Avro(AvroSchema),
    /// JSON Schema
    Json(JsonSchema),
    Protobuf(ProtobufSchema),
}

impl ParsedSchema {
    /// Parses a schema and replaces its text by the canonical form. `others` are all schemas that
    /// it needs, with their names there, each after those that it needs itself; `normalize`: the
    /// order of unknown fields does not count.
    ///
    /// # Errors
    /// Why it is invalid.
    pub fn parse(
        text: &mut RawSchema,
        others: &[(String, Arc<RawSchema>)],
        normalize: bool,
    ) -> Result<ParsedSchema, String> {
        if let Some((name, other)) = others.iter().find(|(_, other)| other.kind != text.kind) {
            return Err(format!("{name} is a schema of type {}", other.kind.name()));
        }

        if text.kind == SchemaType::Protobuf {
            let others: Vec<(&str, &str)> =
                others.iter().map(|(name, other)| (name.as_str(), other.schema.as_str())).collect();
            let (schema, source) = ProtobufSchema::parse(&text.schema, &others)?;
            text.schema = source;
            return Ok(ParsedSchema::Protobuf(schema));
        }

        let json = if text.kind == SchemaType::Avro {
            Json::parse_with_comments(&text.schema)
        } else {
            Json::parse(&text.schema)
        }?;
        let read = |(name, other): &(String, Arc<RawSchema>)| {
            Ok((name.clone(), Json::parse(&other.schema)?))
        };
        let others = others.iter().map(read).collect::<Result<Vec<(String, Json)>, String>>()?;

        if text.kind == SchemaType::Json {
            let schema = JsonSchema::parse(&json, others)?;
            text.schema = if normalize { json.with_sorted_keys() } else { json }.to_string();
            return Ok(ParsedSchema::Json(schema));
        }

        let avro =
            AvroSchema::parse(&json, &others.iter().map(|(_, other)| other).collect::<Vec<_>>())?;
        text.schema = AvroSchema::canonical_text(&json, normalize);
        Ok(ParsedSchema::Avro(avro))
    }

    /// The text of an Avro schema with its references included. `None`: it is another type, or
    /// invalid.
    fn inline_references(
        text: &RawSchema,
        others: &[(String, Arc<RawSchema>)],
        normalize: bool,
    ) -> Option<String> {
        if text.kind != SchemaType::Avro {
            return None;
        }

        let others = others
            .iter()
            .map(|(_, other)| Json::parse(&other.schema).ok())
            .collect::<Option<Vec<Json>>>()?;
        Some(AvroSchema::inline_references(
            &Json::parse(&text.schema).ok()?,
            &others.iter().collect::<Vec<_>>(),
            normalize,
        ))
    }

    /// An error that prevents the registration of a schema, but not its use. With `normalize`,
    /// Avro's defaults have to fit their fields, as in Confluent's registry.
    fn registration_error(&self, normalize: bool) -> Option<String> {
        match self {
            ParsedSchema::Avro(schema) => schema.registration_error(normalize),
            ParsedSchema::Json(schema) => schema.registration_error(),
            ParsedSchema::Protobuf(schema) => schema.registration_error(),
        }
    }

    /// The schema's descriptor, for clients without a parser: only Protobuf has one.
    pub fn descriptor_base64(&self) -> Option<String> {
        if let ParsedSchema::Protobuf(schema) = self {
            Some(schema.descriptor_base64())
        } else {
            None
        }
    }

    /// The value after the schema's id in a record, as JSON.
    ///
    /// # Errors
    /// What does not fit, and why.
    pub fn decode_to_json(&self, bytes: &[u8]) -> Result<String, SchemaMismatchError> {
        match self {
            ParsedSchema::Avro(avro) => avro.decode_to_json(bytes),
            ParsedSchema::Json(schema) => schema.decode(bytes),
            ParsedSchema::Protobuf(schema) => schema.decode_to_json(bytes),
        }
    }

    /// The bytes of a JSON value, which follow the schema's id. With JSON Schema they are the
    /// original text.
    ///
    /// # Errors
    /// What does not fit, and why.
    pub(crate) fn encode_json_text(
        &self,
        text: &str,
        value: &Json,
    ) -> Result<Vec<u8>, SchemaMismatchError> {
        let bytes = self.encode(value)?;
        Ok(if matches!(self, ParsedSchema::Json(_)) {
            text.trim().as_bytes().to_vec()
        } else {
            bytes
        })
    }

    /// The bytes of a value, which follow the schema's id.
    ///
    /// # Errors
    /// What does not fit, and why.
    pub fn encode(&self, value: &Json) -> Result<Vec<u8>, SchemaMismatchError> {
        match self {
            ParsedSchema::Avro(avro) => avro.encode(value),
            ParsedSchema::Json(schema) => schema.encode(value),
            ParsedSchema::Protobuf(schema) => schema.encode(value),
        }
    }

    /// Why records of another schema cannot be read with this one. Empty: they can.
    pub fn incompatibilities(
        &self,
        writer: &ParsedSchema,
        context: SchemaCompatibilityOptions<'_>,
    ) -> Vec<SchemaIncompatibility> {
        match (self, writer) {
            (ParsedSchema::Avro(reader), ParsedSchema::Avro(writer)) => {
                reader.incompatibilities(writer, context)
            }
            (ParsedSchema::Json(reader), ParsedSchema::Json(writer)) => {
                reader.incompatibilities(writer, context)
            }
            (ParsedSchema::Protobuf(reader), ParsedSchema::Protobuf(writer)) => {
                reader.incompatibilities(writer, context)
            }
            _ => {
                let reason =
                    format!("{} and {} are of different types", context.reader, context.writer);
                vec![SchemaIncompatibility {
                    kind: "SCHEMA_TYPE_CHANGED",
                    path: "/".to_owned(),
                    reason,
                }]
            }
        }
    }
}

/// Why a value does not fit its schema.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SchemaMismatchError {
    /// The names of the enclosing fields, the innermost first.
    path: Vec<String>,
    reason: String,
}

impl SchemaMismatchError {
    fn new(reason: String) -> SchemaMismatchError {
        SchemaMismatchError { path: Vec::new(), reason }
    }

    /// The same error, inside a field or an item of this name.
    fn with_parent_field(mut self, name: &str) -> SchemaMismatchError {
        self.path.push(name.to_owned());
        self
    }
}

/// `customer.total: found a string, expected double`
impl fmt::Display for SchemaMismatchError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, name) in self.path.iter().rev().enumerate() {
            write!(f, "{}{name}", if index > 0 { "." } else { "" })?;
        }
        write!(f, "{}{}", if self.path.is_empty() { "" } else { ": " }, self.reason)
    }
}

/// The options of a compatibility check, and the names of the two schemas in its messages:
/// `the new schema`, `version 2`.
#[derive(Debug, Clone, Copy)]
pub struct SchemaCompatibilityOptions<'a> {
    pub reader: &'a str,
    /// The schema of the writer.
    pub writer: &'a str,
    /// Whether JSON objects are assumed to have only the fields of their schema.
    pub is_lenient: bool,
}

/// Why a schema cannot read records of another one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SchemaIncompatibility {
    /// Its type, with the name that tools know.
    pub kind: &'static str,
    /// The place in the reader's schema.
    pub path: String,
    /// The reason as text.
    pub reason: String,
}

impl fmt::Display for SchemaIncompatibility {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at {}: {}", self.kind, self.path, self.reason)
    }
}

/// Which older schemas the next one of a subject has to be compatible with.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, strum::EnumString, strum::IntoStaticStr, strum::VariantNames,
)]
#[strum(serialize_all = "SCREAMING_SNAKE_CASE", ascii_case_insensitive)]
pub enum CompatibilityLevel {
    /// None
    None,
    /// It can read records of the last one.
    Backward,
    /// It can read records of all older ones.
    BackwardTransitive,
    /// The last one can read its records.
    Forward,
    /// All older ones can read its records.
    ForwardTransitive,
    /// Both, with the last one.
    Full,
    /// Both, with all older ones.
    FullTransitive,
}

impl CompatibilityLevel {
    /// The names of all levels in the registry.
    pub const NAMES: &[&str] = <CompatibilityLevel as strum::VariantNames>::VARIANTS;

    /// Its name in the registry.
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// The level with a name, in upper or lower case.
    pub fn from_name(name: &str) -> Option<CompatibilityLevel> {
        name.parse().ok()
    }

    /// Whether all older versions count, not only the last one.
    pub(crate) fn is_transitive(self) -> bool {
        matches!(
            self,
            CompatibilityLevel::BackwardTransitive
                | CompatibilityLevel::ForwardTransitive
                | CompatibilityLevel::FullTransitive
        )
    }

    /// The incompatibilities of a new schema with an older one, whose name is `name`. `is_lenient`
    /// as in [`SchemaCompatibilityOptions`].
    pub fn find_incompatibilities(
        self,
        new: &ParsedSchema,
        old: &ParsedSchema,
        name: &str,
        is_lenient: bool,
    ) -> Vec<SchemaIncompatibility> {
        const NEW: &str = "the new schema";
        let backward = || {
            new.incompatibilities(
                old,
                SchemaCompatibilityOptions { reader: NEW, writer: name, is_lenient },
            )
        };
        let forward = || {
            old.incompatibilities(
                new,
                SchemaCompatibilityOptions { reader: name, writer: NEW, is_lenient },
            )
        };
        match self {
            CompatibilityLevel::None => Vec::new(),
            CompatibilityLevel::Backward | CompatibilityLevel::BackwardTransitive => backward(),
            CompatibilityLevel::Forward | CompatibilityLevel::ForwardTransitive => forward(),
            CompatibilityLevel::Full | CompatibilityLevel::FullTransitive => {
                [backward(), forward()].concat()
            }
        }
    }
}
