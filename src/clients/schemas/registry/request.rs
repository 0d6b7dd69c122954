//! The requests of a registry.

use super::super::{Json, RawSchema, SchemaType, limits};
use super::error::{RegistryError, invalid_schema_error, registry_error};

/// Which versions a request includes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum SoftDeleteFilter {
    /// Versions that are not deleted.
    #[default]
    Exclude,
    /// All versions, with those that are marked as deleted.
    Include,
    /// Versions that are marked as deleted.
    Only,
}

impl SoftDeleteFilter {
    /// Whether a version is included.
    pub(crate) fn includes(self, is_deleted: bool) -> bool {
        match self {
            SoftDeleteFilter::Exclude => !is_deleted,
            SoftDeleteFilter::Include => true,
            SoftDeleteFilter::Only => is_deleted,
        }
    }
}

/// A subject, or a prefix of subjects, without the name of the default context (`:.:`) or of all
/// contexts (`:*:`).
pub fn without_default_context(subject: &str) -> &str {
    subject.strip_prefix(":.:").or(subject.strip_prefix(":*:")).unwrap_or(subject)
}

/// A schema to register or to find.
#[derive(Debug, Clone, PartialEq)]
pub struct RegisterSchemaRequest {
    pub source: RawSchema,
    /// Its id, if it comes from another registry.
    pub id: Option<i32>,
    pub version: Option<i32>,
    /// Whether the order of its unknown fields does not count.
    pub normalize: bool,
}

impl RegisterSchemaRequest {
    /// Reads a request's body.
    ///
    /// # Errors
    /// If there is no schema in it, or one that is too large.
    pub fn from_json(body: &Json, normalize: bool) -> Result<RegisterSchemaRequest, RegistryError> {
        let number = |name: &str| match body.get(name).and_then(Json::as_i64) {
            None | Some(-1 | 0) => Ok(None),
            Some(given) => match i32::try_from(given) {
                Ok(given) if given > 0 => Ok(Some(given)),
                _ => Err(registry_error(42201, format!("`{name}` is not a positive number"))),
            },
        };

        let mut source = RawSchema::from_partial_json(body)?;
        for reference in &mut source.references {
            reference.subject = without_default_context(&reference.subject).to_owned();
        }

        let limit = if source.kind == SchemaType::Protobuf {
            limits::PROTOBUF_SIZE
        } else {
            limits::SCHEMA_SIZE
        };
        let too_large = |reason| registry_error(413, format!("The schema is too large: {reason}"));
        limit.check(source.size_bytes()).map_err(too_large)?;

        Ok(RegisterSchemaRequest {
            source,
            id: number("id")?,
            version: number("version")?,
            normalize,
        })
    }

    /// The same with missing parts from the last version: metadata, rules, and the schema itself.
    ///
    /// # Errors
    /// If neither has a schema.
    pub fn inherit_from(
        mut self,
        last: Option<&RawSchema>,
    ) -> Result<RegisterSchemaRequest, RegistryError> {
        let text = &mut self.source;
        if text.schema.is_empty() {
            let last = last.ok_or_else(|| invalid_schema_error("there is no schema in it"))?;
            text.kind = last.kind;
            text.schema = last.schema.clone();
            text.references = last.references.clone();
        }

        text.metadata = text.metadata.take().or_else(|| last?.metadata.clone());
        text.rule_set = text.rule_set.take().or_else(|| last?.rule_set.clone());
        Ok(self)
    }
}
