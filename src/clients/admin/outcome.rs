//! The outcome of a command, for callers that both show its reply and act on what it has done.

use kafkarium_command::Reply;
use kafkarium_protocol::ids::TopicId;
use std::collections::BTreeMap;

/// The reply of a command, with the values that a caller may decide by.
#[derive(Debug, Clone)]
pub struct AdminOutcome {
    pub reply: Reply,
    /// Set after a successful `topic create`, `topic delete-records` or `topic empty`.
    pub topic_effect: Option<TopicEffect>,
}

/// What a command has done to a topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TopicEffect {
    /// The topic is new. Clusters before Kafka 2.8 return no id.
    Created { id: Option<TopicId> },
    /// `topic create --if-not-exists` has found the topic, and changed nothing.
    AlreadyExisted,
    /// These partitions of the topic, by number, now begin at these offsets.
    RecordsDeleted { topic: String, log_starts: BTreeMap<i32, i64> },
}

impl AdminOutcome {
    pub(crate) fn with_effect(effect: TopicEffect, result: impl Into<Reply>) -> AdminOutcome {
        AdminOutcome { reply: result.into(), topic_effect: Some(effect) }
    }
}

impl From<Reply> for AdminOutcome {
    fn from(reply: Reply) -> AdminOutcome {
        AdminOutcome { reply, topic_effect: None }
    }
}
