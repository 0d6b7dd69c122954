//! Explains the failure of a command by the names in it: a topic or group is misspelt, or the group
//! is a share group.
//!
//! Invariant: the exit code and the start of the message stay.

use crate::cli::exit::{CliError, ExitStatus};
use kafkarium_base::spelling::nearest_name;
use kafkarium_command::{
    Command, ConfigCommand, ConfigResourceArg, ConsumeCommand, ElectCommand, GroupCommand,
    GroupProtocolArg, ReassignCommand, TopicCommand, quote_word,
};
use serde_json::Value;

/// A name in a command.
#[derive(Debug, Clone, Copy)]
pub(crate) enum UsedName<'a> {
    Topic(&'a str),
    Group(&'a str),
    /// A group that cannot be a share group.
    ConsumerGroup(&'a str),
}

/// The topics and groups that have to exist for a command.
pub(crate) fn names_in(command: &Command) -> Vec<UsedName<'_>> {
    match command {
        Command::Topic(
            TopicCommand::Describe { name }
            | TopicCommand::Alter { name, .. }
            | TopicCommand::Replicate { name, .. }
            | TopicCommand::Delete { name }
            | TopicCommand::Empty { name },
        )
        | Command::Config(
            ConfigCommand::Describe { entity: ConfigResourceArg::Topic(name), .. }
            | ConfigCommand::Alter { entity: ConfigResourceArg::Topic(name), .. },
        ) => vec![UsedName::Topic(name)],
        Command::Topic(TopicCommand::DeleteRecords { partition, .. }) => {
            vec![UsedName::Topic(&partition.topic)]
        }
        Command::Spread { topics, .. }
        | Command::Reassign(ReassignCommand::Topic { topics, .. }) => {
            topics.iter().map(|name| UsedName::Topic(name)).collect()
        }
        Command::Consume(ConsumeCommand::Records(options)) => {
            let membership = &options.membership;
            let group = match membership.protocol {
                GroupProtocolArg::Share => None,
                _ => membership.group.as_deref(),
            };
            [UsedName::Topic(&options.topic)]
                .into_iter()
                .chain(group.map(UsedName::ConsumerGroup))
                .collect()
        }
        Command::Elect(
            ElectCommand::Preferred { partitions } | ElectCommand::Unclean { partitions },
        )
        | Command::Reassign(ReassignCommand::Start { partitions, .. }) => {
            partitions.iter().map(|partition| UsedName::Topic(&partition.topic)).collect()
        }
        Command::Group(
            GroupCommand::Describe { name }
            | GroupCommand::Delete { name }
            | GroupCommand::Reset { name, topic: None, .. },
        ) => {
            vec![UsedName::Group(name)]
        }
        Command::Group(GroupCommand::Reset { name, topic: Some(topic), partition, .. }) => {
            // The argument may name a partition.
            let of_partition = topic
                .rsplit_once('-')
                .filter(|(_, number)| partition.is_none() && number.parse::<u32>().is_ok());
            vec![
                UsedName::Topic(of_partition.map_or(topic, |(topic, _)| topic)),
                UsedName::Group(name),
            ]
        }
        _ => Vec::new(),
    }
}

/// Adds the first hint that applies. `query` returns the data of a command's reply.
pub(crate) fn explain(
    failure: CliError,
    names: &[UsedName],
    query: impl Fn(&Command) -> Option<Value>,
) -> CliError {
    if failure.status != ExitStatus::Failed {
        return failure;
    }
    let hint = names
        .iter()
        .find_map(|used| hint_for_name(*used, &failure.reason, &query))
        .unwrap_or_default();
    CliError { reason: failure.reason + &hint, ..failure }
}

/// The hint for one name of a command that has failed with `reason`, if the name is the cause.
fn hint_for_name(
    used: UsedName,
    reason: &str,
    query: &impl Fn(&Command) -> Option<Value>,
) -> Option<String> {
    let (name, list, field) = match used {
        UsedName::Topic(name) => {
            (name, Command::Topic(TopicCommand::List { internal: true }), "name")
        }
        UsedName::Group(name) | UsedName::ConsumerGroup(name) => {
            (name, Command::Group(GroupCommand::List { lag: false }), "group")
        }
    };
    // A message without the name has another cause.
    if !reason.contains(name) {
        return None;
    }

    let Value::Array(rows) = query(&list)? else { return None };
    let Some(row) = rows.iter().find(|row| row[field] == name) else {
        return suggest(name, rows.iter().filter_map(|row| row[field].as_str()));
    };

    let is_share = row["type"].as_str()?.eq_ignore_ascii_case("share");
    if !is_share || !matches!(used, UsedName::ConsumerGroup(_)) {
        return None;
    }
    Some(format!(
        "\n{name} is a share group, not a consumer group: `kafkarium group describe {}` shows it, \
 and consume joins it with --protocol share",
        quote_word(name)
    ))
}

fn suggest<'a>(name: &str, known: impl Iterator<Item = &'a str>) -> Option<String> {
    nearest_name(name, known).map(|nearest| format!(": did you mean {nearest}?"))
}

/// The error for a topic or group that is not among the known ones.
pub(crate) fn unknown_name<'a>(
    kind: &str,
    name: &str,
    known: impl IntoIterator<Item = &'a String>,
) -> CliError {
    let hint = suggest(name, known.into_iter().map(String::as_str)).unwrap_or_default();
    CliError::failed(format!("there is no {kind} {name}{hint}"))
}
