//! JSON Schema: parses and compares schemas, and validates records, which are JSON already.
//!
//! No existing crate fits: each adds some forty others, for remote references and formats that a registry does not need or must not follow, and none
//! compares schemas.
//!
//! Invariants: nothing is downloaded, and no schema and no record causes endless work.
//!
//! Deviation: `format`, `unevaluatedProperties`, `unevaluatedItems`, dynamic references, and patterns that `regex-lite` does not support have no
//! effect.

mod compare;
mod field_types;
mod validate;

use super::SchemaMismatchError;
use super::json::Json;
use percent_encoding::percent_decode_str;
use regex_lite::Regex;
use std::collections::BTreeMap;

/// The names of types.
const TYPES: [&str; 7] = ["null", "boolean", "integer", "number", "string", "array", "object"];
/// The longest chain of references.
const REFERENCE_CHAIN_MAX: usize = 50;

#[derive(Debug, Clone)]
pub struct JsonSchema {
    /// The schema and its references, each with the name in the reference.
    documents: Vec<(String, Json)>,
    /// The patterns that are supported.
    patterns: BTreeMap<String, Regex>,
}

impl JsonSchema {
    /// Parses a schema. `others` are its references, by their names.
    ///
    /// # Errors
    /// Why it is invalid.
    pub fn parse(schema: &Json, others: Vec<(String, Json)>) -> Result<JsonSchema, String> {
        let mut documents = vec![(String::new(), schema.clone())];
        documents.extend(others);
        let mut patterns = BTreeMap::new();
        documents.iter().for_each(|(_, document)| collect_patterns(document, &mut patterns));
        let read = JsonSchema { documents, patterns };
        read.validate_schema(schema)?;
        Ok(read)
    }

    fn root(&self) -> SchemaInDocument<'_> {
        SchemaInDocument { schema: &self.documents[0].1, document: 0 }
    }

    /// Checks that types are known and references have a target.
    fn validate_schema(&self, json: &Json) -> Result<(), String> {
        match json {
            Json::Bool(_) => return Ok(()),
            Json::Object(_) => {}
            other => return Err(format!("{} is not a schema: {other}", other.type_name())),
        }
        if let Some(unknown) =
            declared_types(json).iter().find(|name| name.as_str().is_none_or(|name| !TYPES.contains(&name)))
        {
            return Err(format!("{unknown} is not a type"));
        }
        if let Some(reference) = json.get_str("$ref")
            && self.resolve_reference(reference, 0).is_none()
        {
            return Err(format!("the reference {reference} cannot be resolved"));
        }
        for (name, value) in json.fields() {
            match (name.as_str(), value) {
                (
                    "properties" | "patternProperties" | "definitions" | "$defs" | "dependentSchemas",
                    Json::Object(parts),
                ) => {
                    parts.iter().try_for_each(|(_, part)| self.validate_schema(part))?;
                }
                ("allOf" | "anyOf" | "oneOf" | "prefixItems", Json::List(parts)) | ("items", Json::List(parts)) => {
                    parts.iter().try_for_each(|part| self.validate_schema(part))?;
                }
                (
                    "items" | "additionalProperties" | "additionalItems" | "contains" | "not" | "if" | "then" | "else",
                    part,
                ) => {
                    self.validate_schema(part)?;
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// The target of a reference in a document.
    fn resolve_reference(&self, reference: &str, from: usize) -> Option<SchemaInDocument<'_>> {
        let (name, fragment) = reference.split_once('#').unwrap_or((reference, ""));
        let (document, root) =
            if name.is_empty() { (from, &self.documents[from].1) } else { self.find_document(name, from)? };
        let schema = if fragment.is_empty() || fragment.starts_with('/') {
            fragment.split('/').skip(1).try_fold(root, |at, part| {
                let part = unescape_pointer_segment(part);
                match at {
                    Json::List(items) => items.get(part.parse::<usize>().ok()?),
                    at => at.get(&part),
                }
            })?
        } else {
            find_anchor(root, fragment)?
        };
        Some(SchemaInDocument { schema, document })
    }

    /// The document or the schema with a name: that of a registered reference, or its own `$id`, which may be relative to that of the document with the
    /// reference.
    fn find_document(&self, name: &str, from: usize) -> Option<(usize, &Json)> {
        if let Some(document) = self.documents.iter().position(|(named, _)| named == name) {
            return Some((document, &self.documents[document].1));
        }
        let wanted = resolve_uri(schema_id(&self.documents[from].1).unwrap_or_default(), name);
        self.documents.iter().enumerate().find_map(|(document, (_, json))| {
            let base = schema_id(json).unwrap_or_default();
            find_by_id(json, base, &[name, &wanted]).map(|found| (document, found))
        })
    }

    /// Follows references to a schema without one.
    fn resolve_reference_chain<'a>(&'a self, mut located: SchemaInDocument<'a>) -> Option<SchemaInDocument<'a>> {
        for _ in 0..REFERENCE_CHAIN_MAX {
            let Some(reference) = located.schema.get_str("$ref") else { return Some(located) };
            located = self.resolve_reference(reference, located.document)?;
        }
        None
    }

    /// The record's text, if it is valid.
    ///
    /// # Errors
    /// What is invalid, and why.
    pub fn decode(&self, bytes: &[u8]) -> Result<String, SchemaMismatchError> {
        let text =
            std::str::from_utf8(bytes).map_err(|_| SchemaMismatchError::new("it is not UTF-8 text".to_owned()))?;
        let json = Json::parse(text).map_err(|reason| SchemaMismatchError::new(format!("it is not JSON: {reason}")))?;
        self.validate(&json)?;
        Ok(text.to_owned())
    }

    /// The bytes of a value, if it is valid.
    ///
    /// # Errors
    /// What is invalid, and why.
    pub fn encode(&self, value: &Json) -> Result<Vec<u8>, SchemaMismatchError> {
        self.validate(value)?;
        Ok(value.to_string().into_bytes())
    }
}

/// A schema, and the document for its references.
#[derive(Debug, Clone, Copy)]
struct SchemaInDocument<'a> {
    schema: &'a Json,
    document: usize,
}

impl<'a> SchemaInDocument<'a> {
    /// A schema inside this one.
    fn subschema(self, schema: &'a Json) -> SchemaInDocument<'a> {
        SchemaInDocument { schema, ..self }
    }
}

/// The types that a schema allows; none if it has no `type`.
fn declared_types(schema: &Json) -> &[Json] {
    match schema.get("type") {
        Some(Json::List(types)) => types,
        one => one.map(std::slice::from_ref).unwrap_or_default(),
    }
}

/// The `$id` of a schema.
fn schema_id(json: &Json) -> Option<&str> {
    let own = ["$id", "id"].iter().find_map(|key| json.get_str(key));
    own.map(|own| own.trim_end_matches('#')).filter(|own| !own.is_empty() && !own.starts_with('#'))
}

/// A name relative to that of its document: `order.json` in `http://shop/customer.json` is `http://shop/order.json`.
fn resolve_uri(base: &str, name: &str) -> String {
    let root = base.find("://").map_or(0, |at| base[at + 3..].find('/').map_or(base.len(), |slash| at + 3 + slash));
    if name.contains(':') || base.is_empty() {
        return name.to_owned();
    }
    let (host, path) = base.split_at(root);
    let folder = if name.starts_with('/') { "" } else { path.rsplit_once('/').map_or("", |(folder, _)| folder) };
    let mut parts: Vec<&str> = folder.split('/').filter(|part| !part.is_empty()).collect();
    for part in name.split('/').filter(|part| !part.is_empty()) {
        match part {
            "." => {}
            ".." => drop(parts.pop()),
            part => parts.push(part),
        }
    }
    let is_rooted = path.starts_with('/') || name.starts_with('/') || !host.is_empty();
    format!("{host}{}{}", if is_rooted { "/" } else { "" }, parts.join("/"))
}

/// The schema whose `$id` is one of these names, in a document or below it.
fn find_by_id<'a>(json: &'a Json, base: &str, names: &[&str]) -> Option<&'a Json> {
    let own = schema_id(json);
    let is_it = own.is_some_and(|own| names.contains(&own) || names.contains(&resolve_uri(base, own).as_str()));
    let inner = json.fields().iter().map(|(_, value)| value).chain(json.items());
    if is_it { Some(json) } else { inner.filter_map(|inner| find_by_id(inner, base, names)).next() }
}

/// A part of a JSON pointer (RFC 6901), without its escapes and those of URIs.
fn unescape_pointer_segment(part: &str) -> String {
    percent_decode_str(part).decode_utf8_lossy().replace("~1", "/").replace("~0", "~")
}

/// The schema with an anchor in a document.
fn find_anchor<'a>(json: &'a Json, name: &str) -> Option<&'a Json> {
    let is_it = json.get_str("$anchor") == Some(name)
        || ["$id", "id"].iter().any(|key| json.get_str(key).and_then(|id| id.strip_prefix('#')) == Some(name));
    let inner = json.fields().iter().map(|(_, value)| value).chain(json.items());
    if is_it { Some(json) } else { inner.filter_map(|inner| find_anchor(inner, name)).next() }
}

/// Collects the patterns in a schema.
fn collect_patterns(json: &Json, patterns: &mut BTreeMap<String, Regex>) {
    let mut put = |pattern: &str| {
        if let Ok(regex) = Regex::new(pattern) {
            patterns.insert(pattern.to_owned(), regex);
        }
    };
    json.get_str("pattern").into_iter().for_each(&mut put);
    let named = json.get("patternProperties").map_or(&[][..], Json::fields);
    named.iter().for_each(|(pattern, _)| put(pattern));
    json.fields().iter().for_each(|(_, value)| collect_patterns(value, patterns));
    json.items().iter().for_each(|value| collect_patterns(value, patterns));
}

#[cfg(test)]
mod tests;
