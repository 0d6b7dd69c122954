//! The custom keyword that replaces `$ref`: it validates a value with the document of another
//! subschema.

use super::super::graph::NodeId;
use super::budget::remembered;
use super::instance::{Instance, Record};
use jsonschema::error::ValidationErrorKind;
use jsonschema::{Keyword, ValidationError, Validator};
use std::collections::HashMap;
use std::sync::{OnceLock, Weak};

/// Its value in a document is the id of a node.
pub(super) const CALL_KEYWORD: &str = "x-call";

/// The compiled documents of a schema. It is set when all are compiled.
pub(super) type Documents = OnceLock<HashMap<NodeId, Validator<Record>>>;

pub(super) struct Call {
    /// Weak, because the documents own their keywords.
    pub documents: Weak<Documents>,
    pub target: NodeId,
}

impl<'i> Keyword<'i, Record> for Call {
    /// The error only names the target, in which the search for the reason goes on: see
    /// [`failed_target`].
    fn validate(&self, instance: Instance<'i>) -> Result<(), ValidationError<'i>> {
        if self.is_valid(instance) {
            Ok(())
        } else {
            Err(ValidationError::custom(self.target.to_string()))
        }
    }

    fn is_valid(&self, instance: Instance<'i>) -> bool {
        let documents = self.documents.upgrade().expect("one of the documents runs");
        remembered(self.target, instance.0, || {
            documents.get().expect("all are compiled")[&self.target].is_valid(instance)
        })
    }
}

/// The subschema that has refused a value, if the error is that of a call.
pub(super) fn failed_target(error: &ValidationErrorKind) -> Option<NodeId> {
    match error {
        ValidationErrorKind::Custom { keyword, message } if keyword == CALL_KEYWORD => {
            message.parse().ok()
        }
        _ => None,
    }
}
