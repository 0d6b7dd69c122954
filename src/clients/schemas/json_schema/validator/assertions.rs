//! Custom keywords for what the crate `jsonschema` rounds or does not limit: numbers, `enum`,
//! `const` and patterns.

use super::super::graph::{NodeId, SchemaGraph, Subschema};
use super::super::values::{abbreviated, division_steps, is_multiple_of};
use super::budget::{cancel, is_match, spend};
use super::instance::{Instance, Record, paid_canonical_text};
use crate::json::Json;
use jsonschema::{Keyword, ValidationError};
use kafkarium_command::decimal::Decimal;
use std::sync::Arc;

/// What a custom keyword checks. Its value in the document is the id of a node.
#[derive(Debug, Clone, Copy)]
pub(super) enum AssertionKind {
    /// The value itself.
    Value,
    /// That the names of fields can be matched against `patternProperties` within the limits.
    Names,
}

impl AssertionKind {
    pub(crate) fn keyword(self) -> &'static str {
        match self {
            AssertionKind::Value => "x-value",
            AssertionKind::Names => "x-names",
        }
    }
}

pub(super) struct Assertion {
    pub graph: Arc<SchemaGraph>,
    pub id: NodeId,
    pub kind: AssertionKind,
}

/// What a value violates.
enum Violation<'a> {
    Never,
    Values,
    Pattern(&'a str),
    TooSmall,
    TooLarge,
    Step(&'a Decimal),
}

impl Assertion {
    fn node(&self) -> &Subschema {
        &self.graph.nodes[self.id]
    }

    /// The first assertion of the node that a value violates. Cancels the check if the node is
    /// unusable.
    fn find_violation(&self, value: &Json) -> Option<Violation<'_>> {
        spend(1);
        let node = self.node();

        if let AssertionKind::Names = self.kind {
            // The results do not matter: a match that exceeds a limit cancels the check.
            for pattern in &node.name_patterns {
                spend(1);
                for (name, _) in value.fields() {
                    is_match(pattern, name);
                }
            }
            return None;
        }

        if let Some(reason) = &node.error {
            cancel(reason.clone());
        }
        if node.is_never {
            return Some(Violation::Never);
        }
        if let Some(values) = &node.values
            && !values.contains_key(&paid_canonical_text(value))
        {
            return Some(Violation::Values);
        }

        match (value, &node.pattern) {
            (Json::Text(text), Some(pattern)) if !is_match(pattern, text) => {
                Some(Violation::Pattern(&pattern.source))
            }
            (Json::Number(number), _) => {
                node.limits.iter().find_map(|(keyword, limit)| check_number(number, keyword, limit))
            }
            _ => None,
        }
    }

    /// The reason for an error message, with long values abbreviated.
    fn describe(&self, violation: &Violation<'_>, value: &Json) -> String {
        let shown = abbreviated(&value.to_string());
        match violation {
            Violation::Never => "there may be nothing here".to_owned(),
            Violation::Values => {
                // More do not fit into a message.
                let values: Vec<Json> = self
                    .node()
                    .values
                    .iter()
                    .flat_map(|it| it.values())
                    .take(100)
                    .cloned()
                    .collect();
                match values.as_slice() {
                    [only] => format!("it is not {}", abbreviated(&only.to_string())),
                    _ => format!(
                        "{shown} is none of {}",
                        abbreviated(&Json::List(values).to_string())
                    ),
                }
            }
            Violation::Pattern(source) => format!("{shown} does not match {}", abbreviated(source)),
            Violation::TooSmall => format!("{shown} is too small"),
            Violation::TooLarge => format!("{shown} is too large"),
            Violation::Step(step) => {
                format!("{shown} is not a multiple of {}", abbreviated(step.as_str()))
            }
        }
    }
}

fn check_number<'a>(number: &Decimal, keyword: &str, limit: &'a Decimal) -> Option<Violation<'a>> {
    spend(4 + (number.as_str().len() + limit.as_str().len()) / 4);
    match keyword {
        "minimum" => number.compare(limit).is_lt().then_some(Violation::TooSmall),
        "exclusiveMinimum" => number.compare(limit).is_le().then_some(Violation::TooSmall),
        "maximum" => number.compare(limit).is_gt().then_some(Violation::TooLarge),
        "exclusiveMaximum" => number.compare(limit).is_ge().then_some(Violation::TooLarge),
        "multipleOf" => {
            spend(division_steps(number, limit));
            (!is_multiple_of(number, limit)).then_some(Violation::Step(limit))
        }
        _ => None,
    }
}

impl<'i> Keyword<'i, Record> for Assertion {
    fn validate(&self, Instance(value): Instance<'i>) -> Result<(), ValidationError<'i>> {
        match self.find_violation(value) {
            Some(violation) => Err(ValidationError::custom(self.describe(&violation, value))),
            None => Ok(()),
        }
    }

    fn is_valid(&self, Instance(value): Instance<'i>) -> bool {
        self.find_violation(value).is_none()
    }
}
