//! Passes each `group` command to the module that executes it.

use super::{delete_offsets, describe, list, reset};
use crate::all_brokers::list_reply;
use crate::{Transport, deletion, with_retries};
use kafkarium_command::{GroupCommand, Reply};

/// Runs a command about groups.
pub(crate) fn run(command: &GroupCommand, transport: &mut dyn Transport) -> Reply {
    let outcome = match command {
        GroupCommand::List { listed, lag } => list::list_groups(listed, *lag, transport)
            .map(|(list, failure)| list_reply(list, failure)),
        GroupCommand::Describe { name } => {
            with_retries(transport, |transport| describe::describe(name, transport))
                .map(Reply::from)
        }
        GroupCommand::Reset { name, topic: None, to, execute, .. } => {
            reset::reset_all_topics(name, *to, *execute, transport)
        }
        GroupCommand::Reset { name, topic: Some(topic), partition, to, execute } => {
            reset::reset_topic(name, topic, *partition, *to, *execute, transport)
        }
        GroupCommand::Delete { names, if_exists } => {
            deletion::delete_all(deletion::Kind::Group, names, *if_exists, transport)
                .map(Reply::from)
        }
        GroupCommand::DeleteOffsets { name, topic } => {
            delete_offsets::delete_offsets(name, topic, transport).map(Reply::from)
        }
    };
    outcome.unwrap_or_else(|error| error.into_reply(transport))
}
