//! Validates records with the crate `jsonschema`.
//!
//! `document` writes what it compiles, and `instance` gives it the record. `assertions` adds exact
//! numbers, `call` follows references, and `budget` ends a check at its limits.

mod assertions;
mod budget;
mod call;
mod document;
mod instance;

use super::graph::{NodeId, ROOT, SchemaGraph};
use super::limits::{BACKTRACKING, PATTERN_MEMORY, on_large_stack};
use super::pattern::DFA_CACHE_BYTES;
use super::values::{abbreviated, canonical_text};
use crate::SchemaMismatchError;
use crate::json::Json;
use assertions::{Assertion, AssertionKind};
use budget::within_budget;
use call::{CALL_KEYWORD, Call, Documents, failed_target};
use document::DocumentWriter;
use instance::{Instance, Record};
use jsonschema::error::{TypeKind, ValidationErrorKind};
use jsonschema::{Draft, PatternCache, PatternOptions, Validator};
use serde_json::Value;
use std::collections::HashSet;
use std::fmt;
use std::sync::Arc;

pub(super) struct RecordValidator {
    documents: Arc<Documents>,
    schema_bytes: usize,
}

impl RecordValidator {
    /// # Errors
    /// Why no record can be checked.
    pub(crate) fn new(graph: &Arc<SchemaGraph>) -> Result<RecordValidator, String> {
        graph.check_in_place_limits()?;
        let documents = on_large_stack(|| compile(graph))??;
        Ok(RecordValidator {
            documents,
            schema_bytes: graph.nodes.iter().map(|node| node.size_bytes).sum(),
        })
    }

    fn document(&self, id: NodeId) -> &Validator<Record> {
        &self.documents.get().expect("all are compiled")[&id]
    }

    /// Checks a value whose text has `size_bytes`.
    ///
    /// # Errors
    /// What is invalid and why, or why that is not known.
    pub(crate) fn validate(
        &self,
        value: &Json,
        size_bytes: usize,
    ) -> Result<(), SchemaMismatchError> {
        let is_valid = within_budget(size_bytes, self.schema_bytes, || {
            self.document(ROOT).is_valid(Instance(value))
        });
        if is_valid.map_err(|reason| unchecked_error(&reason))? {
            return Ok(());
        }

        // The search for the reason takes more work, and can exceed the budget by itself.
        let mut path = Vec::new();
        let reason =
            within_budget(size_bytes, self.schema_bytes, || self.find_reason(value, &mut path));
        let reason =
            reason.ok().flatten().unwrap_or_else(|| "it does not fit its schema".to_owned());
        Err(path
            .iter()
            .rev()
            .fold(SchemaMismatchError::new(reason), |error, name| error.with_parent_field(name)))
    }

    /// Why a value is invalid. It adds the names that lead to the invalid part to `path`.
    fn find_reason(&self, mut value: &Json, path: &mut Vec<String>) -> Option<String> {
        let mut id = ROOT;
        loop {
            let error = self.document(id).validate(Instance(value)).err()?;
            for segment in error.instance_path().as_str().split('/').skip(1) {
                let name = segment.replace("~1", "/").replace("~0", "~");
                value = match value {
                    Json::List(items) => items.get(name.parse::<usize>().ok()?)?,
                    _ => value.get(&name)?,
                };
                path.push(name);
            }

            match failed_target(error.kind()) {
                Some(target) => id = target,
                None => return Some(describe(error.kind(), value)),
            }
        }
    }
}

impl fmt::Debug for RecordValidator {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RecordValidator").finish_non_exhaustive()
    }
}

/// Compiles the document of the root and of each called subschema, with the custom keywords.
fn compile(graph: &Arc<SchemaGraph>) -> Result<Arc<Documents>, String> {
    let node_id = |id: &Value| {
        id.as_u64().and_then(|id| NodeId::try_from(id).ok()).expect("the id of a node")
    };
    let patterns = PatternOptions::fancy_regex()
        .backtrack_limit(BACKTRACKING.max)
        .size_limit(PATTERN_MEMORY.max)
        .dfa_size_limit(DFA_CACHE_BYTES);

    let documents = Arc::new(Documents::new());
    let weak = Arc::downgrade(&documents);
    let mut options = jsonschema::options_for::<Record>()
        .offline()
        .with_draft(Draft::Draft202012)
        .with_pattern_options(patterns)
        .with_pattern_cache(PatternCache::new())
        .with_keyword(CALL_KEYWORD, move |_, id, _| {
            Ok(Box::new(Call { documents: weak.clone(), target: node_id(id) }))
        });
    for kind in [AssertionKind::Value, AssertionKind::Names] {
        let graph = Arc::clone(graph);
        options = options.with_keyword(kind.keyword(), move |_, id, _| {
            Ok(Box::new(Assertion { graph: Arc::clone(&graph), id: node_id(id), kind }))
        });
    }

    let compiled = DocumentWriter::new(graph)
        .map(|(id, document)| {
            Ok((id, options.build(&document).map_err(|error| abbreviated(&error.to_string()))?))
        })
        .collect::<Result<_, String>>()?;
    documents.get_or_init(|| compiled);
    Ok(documents)
}

/// The error for a record that is neither valid nor invalid.
pub(super) fn unchecked_error(reason: &str) -> SchemaMismatchError {
    SchemaMismatchError::new(format!("its schema cannot check it: {reason}"))
}

/// The reason, in the words that the other formats use.
fn describe(kind: &ValidationErrorKind, value: &Json) -> String {
    use ValidationErrorKind as Kind;
    let characters = value.as_str().map_or(0, |text| text.chars().count());
    let items = value.items().len();
    let fields = value.fields().len();

    match kind {
        Kind::Custom { message, .. } => message.clone(),
        Kind::Type { kind } => {
            let names: Vec<String> = match kind {
                TypeKind::Single(one) => vec![one.to_string()],
                TypeKind::Multiple(several) => several.iter().map(|one| one.to_string()).collect(),
            };
            format!("found {}, expected {}", value.type_name(), names.join(" or "))
        }
        Kind::Required { property } => {
            format!("the field {} is missing", property.as_str().unwrap_or_default())
        }
        Kind::AdditionalProperties { unexpected } | Kind::UnevaluatedProperties { unexpected } => {
            format!("there is no field {}", abbreviated(&unexpected.join(", ")))
        }
        // `additionalProperties: false` without `properties`
        Kind::FalseSchema if fields > 0 => {
            format!("there is no field {}", abbreviated(&value.fields()[0].0))
        }
        Kind::PropertyNames { .. } => "the name of a field does not fit `propertyNames`".to_owned(),
        Kind::MinLength { limit } => format!("{characters} characters are fewer than {limit}"),
        Kind::MaxLength { limit } => format!("{characters} characters are more than {limit}"),
        Kind::MinItems { limit } => format!("{items} items are fewer than {limit}"),
        Kind::MaxItems { limit } => format!("{items} items are more than {limit}"),
        Kind::MinProperties { limit } => format!("{fields} fields are fewer than {limit}"),
        Kind::MaxProperties { limit } => format!("{fields} fields are more than {limit}"),
        Kind::Contains | Kind::MinContains { .. } => "too few items fit `contains`".to_owned(),
        Kind::MaxContains { .. } => "too many items fit `contains`".to_owned(),
        Kind::UniqueItems => {
            let mut seen = HashSet::new();
            let repeated = value.items().iter().find(|item| !seen.insert(canonical_text(item)));
            format!("{} is there twice", abbreviated(&repeated.unwrap_or(value).to_string()))
        }
        Kind::AnyOf { .. } => "it fits none of the schemas in anyOf".to_owned(),
        Kind::OneOfNotValid { context } | Kind::OneOfMultipleValid { context } => {
            let fitting = context.iter().filter(|errors| errors.is_empty()).count();
            format!("it fits {fitting} of the schemas in oneOf, and should fit one")
        }
        Kind::Not { schema } if schema.pointer("/not/contains").is_some() => {
            "too few or too many items fit `contains`".to_owned()
        }
        Kind::Not { .. } => "it fits what it must not".to_owned(),
        other => format!("it does not fit `{}`", other.keyword()),
    }
}
