//! Writes a user's commands as a lesson: the setup, then the faults since the cluster was last
//! healed, with their times, and their removal.
//!
//! Invariants: `parse_lesson` can read the result. An `undo` is written as the command that it ran,
//! if any. Topics of other clients are created in the setup; their groups and transactions cannot
//! be recreated and are left out. Topics get the replicas that they have, so that a fault hits the
//! same leaders. Pauses are rounded up to one digit, and idle time is shortened.
//!
//! Not here: the file (the console writes it), and explanations, which the user adds.

use crate::header::parse_broker_settings;
use kafkarium_base::config::Timing;
use kafkarium_base::format::{capitalize, format_counted_noun};
use kafkarium_base::secrets::is_secret;
use kafkarium_command::values::{KeyValueArg, ReplicaAssignmentArg, format_duration_arg};
use kafkarium_command::{
    BrokerCommand, BrokerSelector, Command, CommandRole, ConfigCommand, ConfigResourceArg,
    ConsumeCommand, DEMO_TOPICS, DiskFaultCommand, PartitionArg, ProduceOrStopCommand,
    TopicCommand,
};
use kafkarium_view::command_history::{ClusterCommandHistory, CommandHistoryEntry};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::time::Duration;

/// The longest time between two steps of the setup.
const SET_UP_PAUSE_MAX: Duration = Duration::from_secs(2);
/// The longest time between two later steps. The cluster has reacted to a fault by then.
const PAUSE_MAX: Duration = Duration::from_secs(10);
/// At most this many topics that no command names are created in the lesson: they show what happens
/// to brokers.
const OTHER_TOPICS_MAX: usize = 20;
/// A topic with more partitions is written with counts, because its line would fill pages.
const ASSIGNED_PARTITIONS_MAX: usize = 500;
/// The placeholder of an output.
pub const OUTPUT_PLACEHOLDER: &str = "…";

/// Whether a lesson keeps the command. It omits those that only read, or control time or display.
fn is_kept(entry: &CommandHistoryEntry) -> bool {
    match entry.command.role() {
        CommandRole::Fault | CommandRole::Setup => true,
        CommandRole::Playback | CommandRole::Other => false,
    }
}

/// The topics that a command needs or creates.
pub(crate) fn command_topics(command: &Command) -> Vec<String> {
    let topic = |partition: &PartitionArg| vec![partition.topic.clone()];

    match command {
        Command::Stop { who: BrokerSelector::LeaderOf(partition) }
        | Command::Kill { who: BrokerSelector::LeaderOf(partition) }
        | Command::Powerloss { who: BrokerSelector::LeaderOf(partition), .. }
        | Command::Wipe { who: BrokerSelector::LeaderOf(partition) }
        | Command::Suspend { who: BrokerSelector::LeaderOf(partition) }
        | Command::Restart { who: BrokerSelector::LeaderOf(partition), .. }
        | Command::Disk(DiskFaultCommand::Corrupt { partition: Some(partition), .. }) => {
            topic(partition)
        }
        Command::Topic(TopicCommand::DeleteRecords { target, .. }) => topic(&target.partition),
        Command::Topic(TopicCommand::Delete { names, .. }) => names.clone(),
        Command::Topic(TopicCommand::Alter { name, .. } | TopicCommand::Empty { name })
        | Command::Config(ConfigCommand::Alter {
            entity: ConfigResourceArg::Topic(name), ..
        }) => vec![name.clone()],
        Command::Produce(ProduceOrStopCommand::Records(produce)) => vec![produce.topic.clone()],
        Command::Consume(ConsumeCommand::Records(consume)) => vec![consume.topic.clone()],
        Command::Consume(ConsumeCommand::Join(join)) => vec![join.consume.topic.clone()],
        // Partitions and topics come before the options.
        Command::Reassign(_) | Command::Elect(_) => {
            let line = command.to_string();
            let named = line.split_whitespace().skip(2).take_while(|word| !word.starts_with("--"));
            named
                .map(|word| {
                    word.parse().map_or(word.to_owned(), |partition: PartitionArg| partition.topic)
                })
                .collect()
        }
        _ => Vec::new(),
    }
}

/// Commands that create topics of other clients: those that these commands need, and a few others.
fn external_topic_create_commands(
    entries: &[&CommandHistoryEntry],
    existing: &[TopicCommand],
) -> Vec<CommandHistoryEntry> {
    let name_of = |command: &TopicCommand| match command {
        TopicCommand::Create { name, .. } => Some(name.clone()),
        _ => None,
    };
    let create_command = |name: String| {
        let found = existing.iter().find(|one| name_of(one).as_ref() == Some(&name));
        found.cloned().unwrap_or(TopicCommand::Create {
            name,
            partitions: None,
            replicas: None,
            assignment: None,
            config: Vec::new(),
            if_not_exists: false,
        })
    };

    // A topic that a command names before any command has created it is another client's.
    let mut known = BTreeSet::new();
    let mut needed = Vec::new();
    for command in entries.iter().map(|entry| &entry.command) {
        match command {
            Command::Topic(create @ TopicCommand::Create { .. }) => known.extend(name_of(create)),
            Command::Demo => known.extend(DEMO_TOPICS.iter().map(|(name, _)| (*name).to_owned())),
            _ => {
                for name in command_topics(command)
                    .into_iter()
                    .filter(|name| !kafkarium_protocol::topic_names::is_internal(name))
                {
                    if known.insert(name.clone()) {
                        needed.push(create_command(name));
                    }
                }
            }
        }
    }

    let others =
        existing.iter().filter(|one| name_of(one).is_some_and(|name| !known.contains(&name)));
    needed.extend(others.take(OTHER_TOPICS_MAX).cloned());

    let entry = |command| CommandHistoryEntry {
        started_at: Duration::ZERO,
        ended_at: Duration::ZERO,
        command: Command::Topic(command),
    };
    needed.into_iter().map(entry).collect()
}

/// Whether `topic create` can take an assignment in a cluster with the brokers 1 to `brokers`.
fn is_assignable(assignment: &ReplicaAssignmentArg, brokers: usize) -> bool {
    let partitions = &assignment.0;
    let exists = |id: i32| usize::try_from(id).is_ok_and(|id| (1..=brokers).contains(&id));
    partitions.len() <= ASSIGNED_PARTITIONS_MAX
        && partitions.iter().all(|replicas| replicas.len() == partitions[0].len())
        && partitions.iter().flatten().all(|id| exists(id.0))
}

fn adds_broker(entry: &CommandHistoryEntry) -> bool {
    entry.command == Command::Broker(BrokerCommand::Add)
}

/// Inserts the command that creates another client's topic into the setup, as early as its brokers
/// exist. If they do not exist before the topic is used, the controller chooses others.
fn insert_external_topic(
    set_up: &mut Vec<CommandHistoryEntry>,
    mut create: CommandHistoryEntry,
    initial_brokers: usize,
) {
    let Command::Topic(TopicCommand::Create { name, partitions, replicas, assignment, .. }) =
        &mut create.command
    else {
        return;
    };
    let Some(placement) = assignment else {
        set_up.insert(0, create);
        return;
    };

    let before_use =
        set_up.iter().take_while(|entry| !command_topics(&entry.command).contains(name));
    let additions = before_use.enumerate().filter(|(_, entry)| adds_broker(entry));
    let positions = [0].into_iter().chain(additions.map(|(index, _)| index + 1));
    let first_possible =
        positions.zip(initial_brokers..).find(|(_, brokers)| is_assignable(placement, *brokers));
    if let Some((index, _)) = first_possible {
        set_up.insert(index, create);
        return;
    }

    let factor = placement.0.iter().map(Vec::len).fold(initial_brokers, usize::min);
    *partitions = i32::try_from(placement.0.len()).ok();
    *replicas = i16::try_from(factor).ok();
    *assignment = None;
    set_up.insert(0, create);
}

/// The replicas of a topic, unless a command of the history may have changed them.
fn original_assignment<'a>(
    history: &'a ClusterCommandHistory,
    topic: &str,
) -> Option<&'a ReplicaAssignmentArg> {
    let is_changed = history.entries.iter().any(|entry| match &entry.command {
        Command::Topic(TopicCommand::Alter { name, partitions: Some(_), .. }) => name == topic,
        Command::Topic(TopicCommand::Delete { names, .. }) => {
            names.iter().any(|name| name == topic)
        }
        other => other.reassign_options().is_some(),
    });
    if is_changed {
        return None;
    }

    history.topics.iter().find_map(|existing| match existing {
        TopicCommand::Create { name, assignment, .. } if name == topic => assignment.as_ref(),
        _ => None,
    })
}

/// The history, in which each `topic create` names the replicas that the controller chose.
fn entries_with_assignments(history: &ClusterCommandHistory) -> Vec<CommandHistoryEntry> {
    let mut entries = history.entries.clone();
    let mut brokers = usize::from(history.brokers);
    for entry in &mut entries {
        brokers += usize::from(adds_broker(entry));
        if let Command::Topic(TopicCommand::Create {
            name, partitions, replicas, assignment, ..
        }) = &mut entry.command
            && assignment.is_none()
            && let Some(original) = original_assignment(history, name)
            && is_assignable(original, brokers)
        {
            *partitions = None;
            *replicas = None;
            *assignment = Some(original.clone());
        }
    }
    entries
}

/// The index of the first command after the last heal before the last fault. `None`: there was no
/// fault.
fn lesson_start_index(entries: &[CommandHistoryEntry]) -> Option<usize> {
    let is_heal = |entry: &CommandHistoryEntry| entry.command == Command::Heal;
    let last = entries
        .iter()
        .rposition(|entry| entry.command.role() == CommandRole::Fault && !is_heal(entry))?;
    Some(entries[..last].iter().rposition(is_heal).map_or(0, |index| index + 1))
}

/// A pause as the lesson has it: `300ms` for 211 ms. It is rounded up, so that what had happened
/// still happens.
fn round_pause(time: Duration) -> Duration {
    let ms = u64::try_from(time.min(PAUSE_MAX).as_millis()).unwrap_or(u64::MAX);
    Duration::from_millis(ms.next_multiple_of(10_u64.pow(ms.checked_ilog10().unwrap_or(0))))
}

fn format_run_line(time: Duration) -> Option<String> {
    let rounded = round_pause(time);
    (!rounded.is_zero()).then(|| format!("run {}", format_duration_arg(rounded)))
}

/// The text of the lesson. Outputs are `…`; `fill_in_outputs` replaces them by those of a simulated
/// cluster.
///
/// # Errors
/// If there was no fault yet.
pub fn lesson_from_history(history: &ClusterCommandHistory, name: &str) -> Result<String, String> {
    let mut entries = entries_with_assignments(history);
    for entry in &mut entries {
        if let Command::Produce(ProduceOrStopCommand::Records(produce)) = &mut entry.command {
            produce.escape_control_characters();
        }
    }

    let all = &entries;
    let begin = lesson_start_index(all).ok_or("nothing was broken yet: break something first")?;
    let (before, since) = all.split_at(begin);
    let first =
        since.iter().position(|entry| entry.command.role() == CommandRole::Fault).unwrap_or(0);

    let mut set_up: Vec<CommandHistoryEntry> =
        before.iter().filter(|entry| entry.command.role() == CommandRole::Setup).cloned().collect();
    set_up.extend(
        since[..first].iter().filter(|entry| entry.command.role() == CommandRole::Setup).cloned(),
    );

    let done: Vec<&CommandHistoryEntry> =
        since[first..].iter().filter(|entry| is_kept(entry)).collect();
    let included: Vec<&CommandHistoryEntry> = set_up.iter().chain(done.iter().copied()).collect();
    for create in external_topic_create_commands(&included, &history.topics).into_iter().rev() {
        insert_external_topic(&mut set_up, create, history.brokers.into());
    }

    let lines: Vec<String> =
        done.iter().map(|entry| format_title(&entry.command)).take(3).collect();
    let mut text = format_lesson_header(history, name, &lines.join(", "));
    write_setup_commands(&mut text, &set_up, done[0].started_at);

    let mut until = done[0].started_at;
    for entry in &done {
        write_history_entry(
            &mut text,
            entry,
            entry.started_at.saturating_sub(until),
            history.seed.is_some(),
        );
        until = entry.ended_at;
    }

    if let Some(line) = format_run_line(history.now.saturating_sub(until)) {
        write!(text, "\n## Afterwards\n\nThe cluster continues.\n\n```kafkarium\n{line}\n```\n")
            .expect("a string takes it");
    }
    Ok(text)
}

/// The approximate duration of the lesson, in the cluster's time.
pub fn lesson_duration(history: &ClusterCommandHistory) -> Duration {
    let all = &history.entries;
    let since = &all[lesson_start_index(all).unwrap_or(0)..];

    let mut duration = Duration::ZERO;
    let mut until = None;
    let from_fault = since.iter().skip_while(|entry| entry.command.role() != CommandRole::Fault);
    for entry in from_fault.filter(|entry| is_kept(entry)) {
        duration += round_pause(entry.started_at.saturating_sub(until.unwrap_or(entry.started_at)));
        duration += entry.ended_at.saturating_sub(entry.started_at);
        until = Some(entry.ended_at);
    }
    duration + round_pause(history.now.saturating_sub(until.unwrap_or_default()))
}

fn format_lesson_header(history: &ClusterCommandHistory, name: &str, lines: &str) -> String {
    let title = capitalize(&name.replace(['-', '_'], " "));
    let seed = history.seed.unwrap_or(1);
    let brokers = format_counted_noun(history.brokers, "broker");
    let setup = &history.setup;

    let mut fields = vec![
        format!("title: {title}"),
        format!("teaches: how a cluster reacts to {lines}"),
        format!("needs: {brokers}"),
    ];
    if history.dedicated_controllers > 0 {
        fields.push(format!("dedicated-controllers: {}", history.dedicated_controllers));
    }
    // In a header, the name of a rack is one word.
    let racks = setup.racks.to_string().replace(char::is_whitespace, "-");
    if !racks.is_empty() {
        fields.push(format!("racks: {racks}"));
    }
    if setup.timing == Timing::Kafka {
        fields.push("timing: kafka".to_owned());
    }
    fields.extend(format_settings(&setup.settings));
    fields.push(format!("seed: {seed}"));
    if history.seed.is_none() {
        fields.push("live: true".to_owned());
    }
    if setup.is_secure {
        fields.push("secure: true".to_owned());
    }

    format!("---\n{}\n---\nA cluster of {brokers} starts.\n", fields.join("\n"))
}

/// The field `set`, and a comment with the names of the settings that it must not or cannot hold:
/// secrets, and values with blanks.
fn format_settings(settings: &[KeyValueArg]) -> Vec<String> {
    let latest = BTreeMap::from_iter(settings.iter().map(|one| (one.key.trim(), one.value.trim())));

    let mut written = Vec::new();
    let mut left_out = Vec::new();
    for (key, value) in latest {
        let text = format!("{key}={value}");
        let is_one_word = !text.contains(char::is_whitespace);
        if is_one_word && !is_secret(key) && parse_broker_settings(&text).is_ok() {
            written.push(text);
        } else {
            left_out.push(key);
        }
    }

    let mut lines = Vec::new();
    if !written.is_empty() {
        lines.push(format!("set: {}", written.join(" ")));
    }
    if !left_out.is_empty() {
        lines.push(format!("# The cluster also had these settings: {}", left_out.join(", ")));
    }
    lines
}

/// A command on one line, for a heading or the header.
fn format_title(command: &Command) -> String {
    command.to_string().replace(char::is_control, " ")
}

/// A user's text, so that Markdown shows it as it is.
fn escape_markdown(text: &str) -> String {
    let mut escaped = String::new();
    for letter in text.chars() {
        if "\\`*_[]<>&#!".contains(letter) {
            escaped.push('\\');
        }
        escaped.push(letter);
    }
    escaped
}

/// Writes the commands before the first fault, at most two seconds apart.
fn write_setup_commands(text: &mut String, set_up: &[CommandHistoryEntry], end: Duration) {
    if set_up.is_empty() {
        return;
    }

    text.push_str("\n```kafkarium\n");
    let next = set_up.iter().skip(1).map(|entry| entry.started_at).chain([end]);
    for (entry, next) in set_up.iter().zip(next) {
        writeln!(text, "{}", entry.command).expect("a string takes it");
        if let Some(line) =
            format_run_line(next.saturating_sub(entry.ended_at).min(SET_UP_PAUSE_MAX))
        {
            writeln!(text, "{line}").expect("a string takes it");
        }
    }
    text.push_str("```\n");
}

/// Writes the pause `after` the previous command, and then a scene with this one.
fn write_history_entry(
    text: &mut String,
    entry: &CommandHistoryEntry,
    after: Duration,
    has_output: bool,
) {
    if let Some(line) = format_run_line(after) {
        writeln!(text, "\nThe cluster continues.\n\n```kafkarium\n{line}\n```")
            .expect("a string takes it");
    }

    let title = escape_markdown(&capitalize(&format_title(&entry.command)));
    writeln!(
        text,
        "\n## {title}\n\nWatch how the cluster reacts.\n\n```kafkarium\n{}",
        entry.command
    )
    .expect("a string takes it");
    if has_output {
        writeln!(text, "----\n{OUTPUT_PLACEHOLDER}").expect("a string takes it");
    }
    text.push_str("```\n");
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_view::command_history::ClusterSetup;

    #[test]
    fn the_header_describes_the_cluster_without_its_secrets() {
        let settings = [
            "num.partitions=2",
            "delegation.token.secret.key=hunter2",
            "super.users=User:CN=Ann Lee",
            "num.partitions=4",
        ];
        let kill = CommandHistoryEntry {
            started_at: Duration::ZERO,
            ended_at: Duration::ZERO,
            command: "kill 1".parse().expect("a command"),
        };
        let history = ClusterCommandHistory {
            brokers: 4,
            dedicated_controllers: 1,
            setup: ClusterSetup {
                racks: "a,us east".parse().expect("racks"),
                timing: Timing::Kafka,
                settings: settings.map(|text| text.parse().expect("a setting")).into(),
                is_secure: true,
            },
            seed: None,
            entries: vec![kill],
            topics: Vec::new(),
            now: Duration::ZERO,
        };

        let text = lesson_from_history(&history, "talk").expect("a fault");
        let lesson = crate::parse_lesson("talk.md", &text).expect("a lesson");

        assert_eq!((lesson.brokers, lesson.dedicated_controllers), (4, 1));
        assert_eq!((lesson.racks.as_str(), lesson.timing), ("a,us-east", Timing::Kafka));
        assert_eq!(lesson.settings, history.setup.settings[3..]);
        assert!(lesson.is_secure && lesson.is_live);
        assert!(text.contains(": delegation.token.secret.key, super.users\n"), "{text}");
        assert!(!text.contains("hunter2"), "{text}");
    }
}
