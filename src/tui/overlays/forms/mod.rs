//! The forms of the console, each with its fields, its validation and its commands.
//!
//! Invariant: the cluster refuses every value that is invalid here, and accepts those with a
//! warning.
//!
//! Not here: keys, clicks and drawing (`form`), and errors that only the cluster can know.

pub(crate) mod access;
pub(crate) mod broker_fault;
pub(crate) mod consume;
pub(crate) mod group_reset;
pub(crate) mod link;
pub(crate) mod load_rate;
pub(crate) mod produce;
mod resend;
pub(crate) mod save;
pub(crate) mod topic;

use super::form::{Field, Form, Validation};
use crate::msg::{Cmd, TOPICS_MAX};

/// The label of the field for an existing topic.
const TOPIC: &str = "topic";

fn topic_field(topic: &str) -> Field {
    Field::text(TOPIC, topic, "Type a part of its name, or choose with ← and →.")
}

/// Requests the topics that the field for a topic offers, and the one that it names.
fn topic_requests(form: &Form) -> Vec<Cmd> {
    vec![Cmd::RequestTopics(String::new()), Cmd::RequestTopics(form.value(TOPIC).to_owned())]
}

/// The known topics, Kafka's own last.
fn topic_suggestions(form: &Form) -> Vec<String> {
    let mut topics: Vec<_> = form.topics().values().collect();
    topics.sort_by_key(|topic| topic.internal);
    topics.into_iter().map(|topic| topic.name.to_string()).collect()
}

fn validate_existing_topic(form: &Form) -> Validation {
    let name = form.value(TOPIC);
    // If the response for this name may have been cut, the cluster has to check it.
    let is_incomplete =
        || form.topics().keys().filter(|known| known.contains(name)).count() >= TOPICS_MAX;
    if name.is_empty() {
        Validation::Invalid("needs a topic".into())
    } else if form.topics().contains_key(name) || form.topics().is_empty() || is_incomplete() {
        Validation::Valid
    } else {
        Validation::Invalid("there is no such topic".into())
    }
}

#[cfg(test)]
mod tests;
