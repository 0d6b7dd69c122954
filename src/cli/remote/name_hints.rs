//! Explains the failure of a command by the names in it: a topic or group is misspelt, or the group
//! is a share group. Warns of a misspelt name that a command accepts.
//!
//! Invariant: the exit code and the start of the message stay.

use super::lookup::look_up_within;
use super::names::NameSource;
use crate::cli::common::output;
use crate::cli::exit::{CliError, ExitStatus};
use kafkarium_base::acl::ResourceType;
use kafkarium_base::spelling::nearest_name;
use kafkarium_command::{
    AclCommand, Command, ConfigCommand, ConfigResourceArg, ConsumeCommand, ElectCommand,
    GroupCommand, GroupProtocolArg, ReassignCommand, TopicCommand, quote_word,
};
use kafkarium_protocol::error::ErrorCode;
use std::time::Duration;

/// How long a warning may delay its command.
const WARNING_TIMEOUT: Duration = Duration::from_secs(2);
/// How long the list of groups may delay an error.
const GROUP_HINT_TIMEOUT: Duration = Duration::from_secs(5);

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
            | TopicCommand::Empty { name },
        )
        | Command::Config(
            ConfigCommand::Describe { entity: ConfigResourceArg::Topic(name), .. }
            | ConfigCommand::Alter { entity: ConfigResourceArg::Topic(name), .. },
        ) => vec![UsedName::Topic(name)],
        Command::Topic(TopicCommand::DeleteRecords { target, .. }) => {
            vec![UsedName::Topic(&target.partition.topic)]
        }
        Command::Spread { topics, .. }
        | Command::Topic(TopicCommand::Delete { names: topics, .. })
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
            GroupCommand::Describe { name } | GroupCommand::Reset { name, topic: None, .. },
        ) => {
            vec![UsedName::Group(name)]
        }
        Command::Group(GroupCommand::Delete { names, .. }) => {
            names.iter().map(|name| UsedName::Group(name)).collect()
        }
        Command::Group(GroupCommand::DeleteOffsets { name, topic }) => {
            vec![UsedName::Group(name), UsedName::Topic(topic)]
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

/// Adds the first hint that applies.
pub(crate) fn explain(failure: CliError, names: &[UsedName], source: NameSource) -> CliError {
    if failure.status != ExitStatus::Failed || failure.is_printed() {
        return failure;
    }

    let hint = match failure.code {
        Some(ErrorCode::UnknownTopicOrPartition) => misspelt_topic_hint(names, &source),
        code => group_hint(names, code == Some(ErrorCode::GroupIdNotFound), source),
    };
    CliError { reason: failure.reason + &hint.unwrap_or_default(), ..failure }
}

/// The nearest name for the first of a command's topics that does not exist.
fn misspelt_topic_hint(names: &[UsedName], source: &NameSource) -> Option<String> {
    let topics = source.topic_names()?;
    let unknown = names.iter().find_map(|used| match used {
        UsedName::Topic(name) if !topics.iter().any(|topic| topic == name) => Some(name),
        _ => None,
    })?;
    suggest(unknown, topics.iter().map(String::as_str))
}

/// The nearest name for a group that `is_not_found`, or a line about a share group in the place of
/// a consumer group, with which the command cannot succeed whatever its error is.
fn group_hint(names: &[UsedName], is_not_found: bool, source: NameSource) -> Option<String> {
    let needs_consumer_group = names.iter().any(|used| matches!(used, UsedName::ConsumerGroup(_)));
    if !is_not_found && !needs_consumer_group {
        return None;
    }

    let groups = look_up_within(GROUP_HINT_TIMEOUT, move || source.groups())?;
    for used in names {
        let (UsedName::Group(name) | UsedName::ConsumerGroup(name)) = *used else { continue };
        match groups.iter().find(|group| group.name == name) {
            None if is_not_found => {
                return suggest(name, groups.iter().map(|group| group.name.as_str()));
            }
            Some(group)
                if needs_consumer_group && group.group_type.eq_ignore_ascii_case("share") =>
            {
                return Some(share_group_hint(name));
            }
            _ => {}
        }
    }
    None
}

fn share_group_hint(name: &str) -> String {
    format!(
        "\n{name} is a share group, not a consumer group: `kafkarium group describe {}` shows it, \
         and consume joins it with --protocol share",
        quote_word(name)
    )
}

fn suggest<'a>(name: &str, known: impl Iterator<Item = &'a str>) -> Option<String> {
    nearest_name(name, known).map(|nearest| format!(": did you mean {nearest}?"))
}

/// The error for a partition that a topic with `count` partitions lacks.
pub(crate) fn unknown_partition(topic: &str, number: i32, count: usize) -> String {
    match count {
        ..=1 => format!("{topic} has no partition {number}, only the partition 0"),
        _ => format!("{topic} has no partition {number}, only the partitions 0 to {}", count - 1),
    }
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

/// Warns if a name that need not exist is new, and nearly that of another topic or group.
pub(crate) fn warn_if_misspelt(used: UsedName, source: NameSource) {
    let (kind, name, known) = match used {
        UsedName::Topic(name) => {
            ("topic", name, look_up_within(WARNING_TIMEOUT, move || source.topic_names()))
        }
        UsedName::Group(name) | UsedName::ConsumerGroup(name) => {
            ("group", name, look_up_within(WARNING_TIMEOUT, move || source.group_names()))
        }
    };
    if let Some(nearest) = likely_original(name, &known.unwrap_or_default()) {
        output::print_warning(&format!(
            "{name} is a new name for a {kind}: did you mean {nearest}?"
        ));
    }
}

/// The known name of which a new one is probably a misspelling. Names of a series, such as `run-1`
/// and `run-2`, and very short ones differ on purpose.
fn likely_original<'a>(name: &str, known: &'a [String]) -> Option<&'a str> {
    if name.len() < 4 || known.iter().any(|known| known == name) {
        return None;
    }
    let letters = |name: &str| name.replace(|character: char| !character.is_alphabetic(), "");
    let digits = |name: &str| name.replace(|character: char| !character.is_ascii_digit(), "");
    let nearest = nearest_name(name, known.iter().map(String::as_str))?;
    (letters(name) != letters(nearest) || digits(name) == digits(nearest)).then_some(nearest)
}

/// Warns of the names of an admin command that a cluster accepts, but its user may not mean.
pub(super) fn warn_of_names(command: &Command, source: NameSource) {
    match command {
        Command::Group(GroupCommand::Reset { name, topic: Some(_), .. })
        | Command::Config(
            ConfigCommand::Alter { entity: ConfigResourceArg::Group(name), .. }
            | ConfigCommand::Describe { entity: ConfigResourceArg::Group(name), .. },
        ) => warn_if_misspelt(UsedName::Group(name), source),
        Command::Acl(AclCommand::Add(change)) if !change.prefixed => {
            let name = &change.resource.name;
            match change.resource.kind {
                _ if name.len() > 1 && name.ends_with('*') => output::print_warning(&format!(
                    "the ACL is for the very name {name}: use --prefixed instead of the star"
                )),
                ResourceType::Topic => warn_if_misspelt(UsedName::Topic(name), source),
                ResourceType::Group => warn_if_misspelt(UsedName::Group(name), source),
                _ => {}
            }
        }
        Command::Elect(
            ElectCommand::Preferred { partitions } | ElectCommand::Unclean { partitions },
        )
        | Command::Reassign(
            ReassignCommand::Start { partitions, .. } | ReassignCommand::Cancel { partitions },
        ) if !partitions.is_empty() => {
            let topics =
                look_up_within(WARNING_TIMEOUT, move || source.topic_names()).unwrap_or_default();
            for name in partitions.iter().filter(|name| topics.contains(&name.to_string())) {
                output::print_warning(&format!(
                    "{name} is read as partition {} of {}, and not as the topic {name}",
                    name.partition, name.topic
                ));
            }
        }
        _ => {}
    }
}
