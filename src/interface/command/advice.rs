//! What Kafka's error codes and internal topics mean for a user, and what helps.
//!
//! The advice is no part of a reply's reason, which lessons compare with their expected output.

use crate::TopicCommand;
use kafkarium_protocol::error::ErrorCode;

/// A sentence for the line below an error, if the code has a usual cause or remedy.
pub fn advice_for_error(code: ErrorCode) -> Option<&'static str> {
    Some(match code {
        ErrorCode::InvalidRecord => {
            "The usual cause is a record without a key in a compacted topic: give it one with --key."
        }
        ErrorCode::InvalidTimestamp => {
            "The topic limits timestamps with message.timestamp.before.max.ms and \
             message.timestamp.after.max.ms."
        }
        ErrorCode::MessageTooLarge => {
            "Raise the topic's max.message.bytes, or write with --compression."
        }
        ErrorCode::NotEnoughReplicas => {
            "Fewer replicas are in sync than min.insync.replicas requires: `status --why` shows why."
        }
        ErrorCode::OffsetOutOfRange => {
            "The log does not have that offset: `topic describe` shows its first and last one."
        }
        ErrorCode::TopicAlreadyExists => "With --if-not-exists, an existing topic is no error.",
        ErrorCode::InvalidTopicException => {
            "A topic's name has up to 249 letters, digits, dots, underscores and hyphens, and \
             only brokers write to internal topics."
        }
        ErrorCode::InvalidReplicationFactor => {
            "Each replica needs a broker of its own: `broker list` shows the brokers."
        }
        ErrorCode::InvalidConfig => "`config describe` with --all lists the settings.",
        ErrorCode::NoReassignmentInProgress => "`reassign list` shows the partitions that move.",
        ErrorCode::GroupSubscribedToTopic => {
            "Members of the group still read this topic: stop them first."
        }
        _ => return None,
    })
}

impl TopicCommand {
    /// What is lost with an internal topic, as the object of a sentence; `None` for other topics.
    pub fn loss_by_deleting(topic: &str) -> Option<&'static str> {
        Some(match topic {
            "__consumer_offsets" => "the committed offsets of all groups",
            "__transaction_state" => "the state of all transactions, so open ones can hang",
            "__share_group_state" => "the progress of all share groups",
            "_schemas" => "all schemas that the schema registry has stored",
            _ => return None,
        })
    }
}
