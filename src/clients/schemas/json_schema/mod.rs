//! JSON Schema: parses and compares schemas, and validates records, which are JSON already.
//!
//! `references` finds the targets of references, and `graph` turns the documents of any draft into
//! one graph of subschemas. `compare` checks two graphs for compatibility. `validator` passes a
//! graph to the crate `jsonschema`.
//!
//! Invariants: nothing is downloaded. No schema and no record exceeds the `limits`. A schema beyond
//! them still parses, because it can be stored already, but its registration fails, and so does
//! each record that it cannot check.
//!
//! Deviation: `format` and the `content…` keywords have no effect, and neither has a keyword with a
//! value of the wrong type.

mod compare;
mod field_types;
mod graph;
mod limits;
mod pattern;
mod references;
mod validator;
mod values;

use super::SchemaMismatchError;
use super::json::Json;
use graph::SchemaGraph;
use references::ReferenceResolver;
use std::sync::{Arc, OnceLock};
use validator::RecordValidator;

pub(crate) use references::resolve_uri;

#[derive(Debug, Clone)]
pub struct JsonSchema {
    /// The subschemas, or the limit that they exceed.
    graph: Result<Arc<SchemaGraph>, String>,
    /// Built for the first record: a comparison does not need it.
    validator: Arc<OnceLock<Result<RecordValidator, String>>>,
}

impl JsonSchema {
    /// Parses a schema. `others` are its references, by their names.
    ///
    /// # Errors
    /// Why it is invalid.
    pub fn parse(schema: &Json, others: Vec<(String, Json)>) -> Result<JsonSchema, String> {
        let graph = match ReferenceResolver::new(schema, &others) {
            Ok(mut resolver) => {
                graph::check_syntax(resolver.root(), &mut resolver)?;
                SchemaGraph::build(resolver).map(Arc::new)
            }
            Err(limit) => Err(limit),
        };
        Ok(JsonSchema { graph, validator: Arc::default() })
    }

    /// Why some records cannot be checked: a limit, a pattern that is not understood, or a cycle of
    /// references.
    pub(crate) fn registration_error(&self) -> Option<String> {
        let error = self.graph.as_ref().ok().and_then(|graph| graph.first_error());
        error.or_else(|| self.validator().err())
    }

    fn validator(&self) -> Result<&RecordValidator, String> {
        self.validator
            .get_or_init(|| RecordValidator::new(&self.graph.clone()?))
            .as_ref()
            .map_err(String::clone)
    }

    /// Checks a value whose text has `size_bytes`.
    fn validate(&self, value: &Json, size_bytes: usize) -> Result<(), SchemaMismatchError> {
        self.validator()
            .map_err(|reason| validator::unchecked_error(&reason))?
            .validate(value, size_bytes)
    }

    /// The record's text, if it is valid.
    ///
    /// # Errors
    /// What is invalid, and why.
    pub fn decode(&self, bytes: &[u8]) -> Result<String, SchemaMismatchError> {
        let text = std::str::from_utf8(bytes)
            .map_err(|_| SchemaMismatchError::new("it is not UTF-8 text".to_owned()))?;
        let json = Json::parse(text)
            .map_err(|reason| SchemaMismatchError::new(format!("it is not JSON: {reason}")))?;
        self.validate(&json, text.len())?;
        Ok(text.to_owned())
    }

    /// The bytes of a value, if it is valid.
    ///
    /// # Errors
    /// What is invalid, and why.
    pub fn encode(&self, value: &Json) -> Result<Vec<u8>, SchemaMismatchError> {
        let text = value.to_string();
        self.validate(value, text.len())?;
        Ok(text.into_bytes())
    }
}

#[cfg(test)]
mod tests;
