//! Formats commands as lines of the language.
//!
//! Invariant: the line parses to the same command. Defaults are left out, and words are quoted
//! where a shell needs it.
//!
//! Not here: the format of values (`values.rs`, `broker_selector.rs`, `predicate/`).

use super::setting_lists::to_arguments;
use super::subcommands::{
    BrokerCommand, ClockSkewArgs, ClockSkewCommand, ConfigCommand, DiskFaultCommand,
    DropMessageCommand, ElectCommand, GroupCommand, InFlightMessageCommand, LinkFaultCommand,
    OnOff, QuorumCommand, ReassignCommand, ReassignOptions, TopicCommand, TransactionCommand,
};
use super::values::{KeyValueArg, LinkSelector, format_duration_arg};
use super::{ClientLibrary, Command, ConsoleCommand, PartitionArg, values};
use crate::command_line::CommandLine;
use crate::predicate::COMPARISONS;
use crate::produce::{
    CompressionArg, LoadControlAction, ProduceOrStopCommand, ProduceRecordOptions,
    ProduceRecordsCommandArgs,
};
use crate::{Acks, BrokerSelector, NameListArgs, PartitionTarget, quote_word};
use clap::ValueEnum;
use std::fmt;
use std::time::Duration;

impl CommandLine {
    fn with_names(self, names: &[String]) -> CommandLine {
        names.iter().fold(self, |line, name| line.arg(name))
    }

    fn with_list_args(self, listed: &NameListArgs) -> CommandLine {
        self.with_names(listed.pattern.as_slice()).flag_if("--names", listed.names_only)
    }

    fn with_partitions(self, partitions: &[PartitionArg]) -> CommandLine {
        partitions.iter().fold(self, |line, partition| line.arg(&partition.to_string()))
    }

    fn with_reassign_flags(self, options: &ReassignOptions) -> CommandLine {
        let ReassignOptions { plan, throttle, batch } = options;
        self.flag_if("--dry-run", *plan)
            .optional_flag("--throttle", *throttle)
            .optional_flag("--batch", *batch)
    }

    fn starts_with_subcommand_name(&self) -> bool {
        let ("produce" | "consume", Some(first)) = (self.verb.as_str(), self.raw_args.first())
        else {
            return false;
        };
        let verb = crate::help::COMMAND_TREE.find_subcommand(&self.verb);
        first == "help" || verb.is_some_and(|verb| verb.find_subcommand(first).is_some())
    }

    /// The line. Words that look like flags go last, behind `--`.
    fn finish(self) -> String {
        // A skew can begin with a dash, and `undo` takes a whole command.
        let dashed = !matches!(&*self.verb, "clock skew" | "undo")
            && self.raw_args.iter().any(|word| word.starts_with('-'));
        // A topic such as `stop` would be read as a subcommand.
        let dashed = dashed || self.starts_with_subcommand_name();

        // The sign of a condition stays unquoted for readability. A shell is given `'alive >= 2'`.
        let mut words = Vec::from_iter(self.raw_args.iter().map(|word| quote_word(word)));
        if matches!(&*self.verb, "wait" | "expect" | "run")
            && let Some(at) = self.raw_args.iter().rposition(|word| COMPARISONS.contains(&&**word))
        {
            words[at].clone_from(&self.raw_args[at]);
        }

        let parts: Vec<String> = if dashed {
            self.flags.iter().cloned().chain(["--".to_owned()]).chain(words).collect()
        } else {
            words.into_iter().chain(self.flags.iter().cloned()).collect()
        };
        parts.into_iter().fold(self.verb, |line, part| line + " " + &part)
    }
}

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&build_command_line(self).finish())
    }
}

fn spread_command_line(topics: &[String]) -> CommandLine {
    topics.iter().fold(CommandLine::new("spread"), |line, topic| line.arg(topic))
}

/// The words of a command, from which the parser builds the same command again.
fn build_command_line(command: &Command) -> CommandLine {
    match command {
        Command::Stop { who } => CommandLine::new("stop").with_words(who),
        Command::Kill { who } => CommandLine::new("kill").with_words(who),
        Command::Powerloss { who, lose_unsynced } => {
            CommandLine::new("powerloss").with_words(who).flag_if("--lose-unsynced", *lose_unsynced)
        }
        Command::Wipe { who } => CommandLine::new("wipe").with_words(who),
        Command::Suspend { who } => CommandLine::new("suspend").with_words(who),
        Command::Resume { who } => CommandLine::new("resume").with_words(who),
        Command::Start { who } => CommandLine::new("start").with_words(who),
        Command::Restart { who, down_for } => CommandLine::new("restart")
            .with_words(who)
            .optional_flag("--down-for", down_for.map(format_duration_arg)),
        Command::Broker(command) => broker_command_line(command),

        Command::Pause => CommandLine::new("pause"),
        Command::Run { far } => CommandLine::new("run").with_words(far),
        Command::Step { count, back, message } => {
            step_command_line(*count, *back, message.as_deref())
        }
        Command::Rewind { by, to, violation, end } => {
            rewind_command_line(*by, *to, *violation, *end)
        }
        Command::Branch => CommandLine::new("branch"),
        Command::Url { page } => CommandLine::new("url").arg(page),
        Command::Speed { speed } => CommandLine::new("speed").with_words(speed),

        Command::Link(command) => link_command_line(command),
        Command::Drop(command) => drop_command_line(command),
        Command::ClientFault(command) => command.to_line(),
        Command::Message(command) => message_command_line(command),
        Command::Break { api, off } => {
            with_optional_arg(CommandLine::new("break"), api.map(|api| api.0))
                .flag_if("--off", *off)
        }
        Command::Disk(command) => disk_command_line(command),
        Command::Clock(ClockSkewCommand::Skew(ClockSkewArgs { brokers, skew })) => {
            CommandLine::new("clock skew").with_words(brokers).with_words(skew)
        }
        Command::Cert(command) => command.to_line(),
        Command::User(command) => command.to_line(),
        Command::Plant { bug } => CommandLine::new("plant").with_words(bug),
        Command::Chaos { seed, lasts } => CommandLine::new("chaos")
            .optional_flag("--seed", *seed)
            .flag("--for", format_duration_arg(*lasts)),
        Command::Heal => CommandLine::new("heal"),
        Command::Demo => CommandLine::new("demo"),
        Command::Undo { fault } => {
            fault.iter().fold(CommandLine::new("undo"), |line, word| line.arg(word))
        }

        Command::Topic(command) => topic_command_line(command),
        Command::Config(command) => config_command_line(command),
        Command::Reassign(command) => reassign_command_line(command),
        Command::Drain { who, leaders, moving } => CommandLine::new("drain")
            .with_words(who)
            .flag_if("--leaders", *leaders)
            .with_reassign_flags(moving),
        Command::Spread { topics, moving } => {
            spread_command_line(topics).with_reassign_flags(moving)
        }
        Command::Elect(command) => elect_command_line(command),
        Command::Group(command) => group_command_line(command),
        Command::Transaction(command) => transaction_command_line(command),
        Command::Acl(command) => command.to_line(),
        Command::Quota(command) => command.to_line(),
        Command::Quorum(QuorumCommand::Describe) => CommandLine::new("quorum describe"),

        Command::Produce(ProduceOrStopCommand::Stop { name }) => {
            with_optional_arg(CommandLine::new("produce stop"), name.as_deref())
        }
        Command::Produce(ProduceOrStopCommand::Control { name, action }) => {
            let line = CommandLine::new("produce").arg(name);
            match action {
                LoadControlAction::Pause => line.flag_if("--pause", true),
                LoadControlAction::Resume => line.flag_if("--resume", true),
                LoadControlAction::Kill => line.flag_if("--kill", true),
                LoadControlAction::SetRate(rate) => line.flag("--set-rate", rate),
            }
        }
        Command::Produce(ProduceOrStopCommand::Records(records)) => produce_command_line(records),
        Command::Consume(command) => command.to_line(),

        Command::Wait { predicate, within } => CommandLine::new("wait")
            .with_words(predicate)
            .flag("--within", format_duration_arg(*within)),
        Command::Status(options) => CommandLine::new("status")
            .flag_if("--why", options.why)
            .optional_flag("--for", options.observe_for.map(format_duration_arg)),
        Command::Pipelines { name, tapping } => tapping.append_args(
            name.iter().fold(CommandLine::new("pipelines"), |line, name| line.arg(name)),
        ),
        Command::Expect { predicate } => CommandLine::new("expect").with_words(predicate),
        Command::Console(command) => console_command_line(command),
    }
}

/// Appends an argument to a line, if there is one.
fn with_optional_arg(line: CommandLine, word: Option<&str>) -> CommandLine {
    word.into_iter().fold(line, CommandLine::arg)
}

fn elect_command_line(command: &ElectCommand) -> CommandLine {
    match command {
        ElectCommand::Preferred { partitions } => {
            CommandLine::new("elect preferred").with_partitions(partitions)
        }
        ElectCommand::Align => CommandLine::new("elect align"),
        ElectCommand::Unclean { partitions } => {
            CommandLine::new("elect unclean").with_partitions(partitions)
        }
    }
}

fn rewind_command_line(
    by: Option<Duration>,
    to: Option<Duration>,
    violation: bool,
    end: bool,
) -> CommandLine {
    let line = by.map_or_else(
        || CommandLine::new("rewind"),
        |by| CommandLine::new("rewind").arg(&values::format_duration_arg(by)),
    );
    line.optional_flag("--to", to.map(values::format_duration_arg))
        .flag_if("--violation", violation)
        .flag_if("--end", end)
}

fn broker_command_line(command: &BrokerCommand) -> CommandLine {
    match command {
        BrokerCommand::Add => CommandLine::new("broker add"),
        BrokerCommand::Remove { who } => CommandLine::new("broker remove").with_words(who),
        BrokerCommand::Describe { id } => CommandLine::new("broker describe").arg(&id.to_string()),
        BrokerCommand::Metrics => CommandLine::new("broker metrics"),
        BrokerCommand::List => CommandLine::new("broker list"),
    }
}

fn step_command_line(count: u64, back: bool, message: Option<&str>) -> CommandLine {
    let line = if count == 1 {
        CommandLine::new("step")
    } else {
        CommandLine::new("step").arg(&count.to_string())
    };
    let line = line.flag_if("--back", back);
    match message {
        Some("") => line.flag_if("--message", true),
        words => line.optional_flag("--message", words),
    }
}

fn drop_command_line(
    DropMessageCommand::Next { traffic, broker, count }: &DropMessageCommand,
) -> CommandLine {
    let line = CommandLine::new("drop next")
        .with_words(traffic)
        .optional_flag("--broker", broker.as_ref());
    if *count == 1 { line } else { line.flag("--count", count) }
}

fn message_command_line(command: &InFlightMessageCommand) -> CommandLine {
    match command {
        InFlightMessageCommand::Deliver { id } => {
            CommandLine::new("message deliver").with_words(id)
        }
        InFlightMessageCommand::Drop { id } => CommandLine::new("message drop").with_words(id),
        InFlightMessageCommand::Delay { id, by } => {
            CommandLine::new("message delay").with_words(id).arg(&values::format_duration_arg(*by))
        }
    }
}

fn link_command_line(command: &LinkFaultCommand) -> CommandLine {
    let line = |verb: &str, link: &LinkSelector| {
        CommandLine::new("link").with_words(verb).with_words(link)
    };
    match command {
        LinkFaultCommand::Cut { link } => line("cut", link),
        LinkFaultCommand::Delay { link, by, jitter } => line("delay", link)
            .with_words(format_duration_arg(*by))
            .optional_flag("--jitter", jitter.map(format_duration_arg)),
        LinkFaultCommand::Lose { link, share } => line("lose", link).with_words(share),
        LinkFaultCommand::Reorder { link, share } => line("reorder", link).with_words(share),
        LinkFaultCommand::Hold { link } => line("hold", link),
        LinkFaultCommand::Release { link } => line("release", link),
        LinkFaultCommand::Throttle { link, rate } => line("throttle", link).with_words(rate),
        LinkFaultCommand::Heal { link } => line("heal", link),
    }
}

fn disk_command_line(command: &DiskFaultCommand) -> CommandLine {
    match command {
        DiskFaultCommand::Slow { who, by } => {
            CommandLine::new("disk slow").with_words(who).with_words(format_duration_arg(*by))
        }
        DiskFaultCommand::Full { who } => CommandLine::new("disk full").with_words(who),
        DiskFaultCommand::Fail { who } => CommandLine::new("disk fail").with_words(who),
        DiskFaultCommand::Corrupt { who, partition, offset } => CommandLine::new("disk corrupt")
            .with_words(who)
            .optional_flag("--partition", partition.as_ref())
            .optional_flag("--offset", *offset),
        DiskFaultCommand::Heal { who } => CommandLine::new("disk heal").with_words(who),
    }
}

fn topic_command_line(command: &TopicCommand) -> CommandLine {
    match command {
        TopicCommand::List { listed, internal } => {
            CommandLine::new("topic list").with_list_args(listed).flag_if("--internal", *internal)
        }
        TopicCommand::Describe { name } => CommandLine::new("topic describe").arg(name),
        TopicCommand::Create { name, partitions, replicas, assignment, config, if_not_exists } => {
            CommandLine::new("topic create")
                .flag_if("--if-not-exists", *if_not_exists)
                .arg(name)
                .optional_flag("--partitions", *partitions)
                .optional_flag("--replicas", *replicas)
                .optional_flag("--assignment", assignment.as_ref())
                .repeated_flag("--config", &to_arguments(config))
        }
        TopicCommand::Alter { name, partitions, config } => CommandLine::new("topic alter")
            .arg(name)
            .optional_flag("--partitions", *partitions)
            .repeated_flag("--config", &to_arguments(config)),
        TopicCommand::Replicate { name, replicas, moving } => CommandLine::new("topic replicate")
            .arg(name)
            .with_words(replicas)
            .with_reassign_flags(moving),
        TopicCommand::Empty { name } => CommandLine::new("topic empty").arg(name),
        TopicCommand::Delete { names, if_exists } => {
            CommandLine::new("topic delete").with_names(names).flag_if("--if-exists", *if_exists)
        }
        TopicCommand::DeleteRecords {
            target: PartitionTarget { partition, is_explicit },
            before,
        } => {
            let line = CommandLine::new("topic delete-records");
            let line = if *is_explicit {
                line.arg(&partition.topic).flag("--partition", partition.partition)
            } else {
                line.arg(&partition.to_string())
            };
            line.optional_flag("--before", *before)
        }
    }
}

fn reassign_command_line(command: &ReassignCommand) -> CommandLine {
    let join =
        |to: &[BrokerSelector]| to.iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
    match command {
        ReassignCommand::Start { partitions, to, moving } => CommandLine::new("reassign start")
            .with_partitions(partitions)
            .flag("--to", join(to))
            .with_reassign_flags(moving),
        ReassignCommand::Topic { topics, to, moving } => {
            let line = topics
                .iter()
                .fold(CommandLine::new("reassign topic"), |line, topic| line.arg(topic));
            line.flag("--to", join(to)).with_reassign_flags(moving)
        }
        ReassignCommand::List => CommandLine::new("reassign list"),
        ReassignCommand::Cancel { partitions } => {
            CommandLine::new("reassign cancel").with_partitions(partitions)
        }
    }
}

fn group_command_line(command: &GroupCommand) -> CommandLine {
    match command {
        GroupCommand::List { listed, lag } => {
            CommandLine::new("group list").with_list_args(listed).flag_if("--lag", *lag)
        }
        GroupCommand::Describe { name } => CommandLine::new("group describe").arg(name),
        GroupCommand::Reset { name, topic, partition, to, execute } => {
            let line = CommandLine::new("group reset").arg(name);
            let line = match topic {
                Some(topic) => line.arg(topic).optional_flag("--partition", *partition),
                None => line.flag_if("--all-topics", true),
            };
            let line = match to {
                values::ResetPosition::Back(count) => line.flag("--shift-by", format!("-{count}")),
                _ => line.flag("--to", to),
            };
            line.flag_if("--execute", *execute)
        }
        GroupCommand::Delete { names, if_exists } => {
            CommandLine::new("group delete").with_names(names).flag_if("--if-exists", *if_exists)
        }
        GroupCommand::DeleteOffsets { name, topic } => {
            CommandLine::new("group delete-offsets").arg(name).arg(topic)
        }
    }
}

fn transaction_command_line(command: &TransactionCommand) -> CommandLine {
    match command {
        TransactionCommand::List => CommandLine::new("transaction list"),
        TransactionCommand::Describe { name } => CommandLine::new("transaction describe").arg(name),
        TransactionCommand::Abort { name: Some(name), .. } => {
            CommandLine::new("transaction abort").arg(name)
        }
        TransactionCommand::Abort { name: None, partition, start_offset } => {
            CommandLine::new("transaction abort")
                .optional_flag("--partition", partition.as_ref())
                .optional_flag("--start-offset", *start_offset)
        }
    }
}

fn config_command_line(command: &ConfigCommand) -> CommandLine {
    match command {
        ConfigCommand::Describe { entity, all } => {
            CommandLine::new("config describe").with_words(entity).flag_if("--all", *all)
        }
        ConfigCommand::Alter { entity, set, delete } => CommandLine::new("config alter")
            .with_words(entity)
            .repeated_flag("--set", &to_arguments(set))
            .repeated_flag("--delete", delete),
    }
}

fn produce_command_line(produce: &ProduceRecordsCommandArgs) -> CommandLine {
    let ProduceRecordsCommandArgs {
        topic,
        records,
        name,
        escapes,
        open_transaction,
        transaction_timeout,
        within,
    } = produce;
    let ProduceRecordOptions {
        value,
        tombstone,
        size,
        count,
        rate,
        key,
        header,
        partition,
        acks,
        no_idempotence,
        retries,
        max_in_flight,
        compression,
    } = records;

    let acks: Option<&str> = match acks {
        Acks::All => None,
        Acks::Leader => Some("1"),
        Acks::None => Some("0"),
    };

    let codec = match compression {
        CompressionArg::None => None,
        codec => codec.to_possible_value(),
    };

    CommandLine::new("produce")
        .arg(topic)
        .optional_flag("--key", key.as_ref())
        .optional_flag("--value", value.as_ref())
        .flag_if("--tombstone", *tombstone)
        .repeated_flag::<KeyValueArg>("--header", header)
        .flag_if("--escapes", *escapes)
        .optional_flag("--partition", *partition)
        .optional_flag("--rate", *rate)
        .optional_flag("--count", *count)
        .optional_flag("--size", *size)
        .optional_flag("--acks", acks)
        .flag_if("--no-idempotence", *no_idempotence)
        .optional_flag("--retries", *retries)
        .optional_flag("--max-in-flight", *max_in_flight)
        .optional_flag("--compression", codec.as_ref().map(|codec| codec.get_name()))
        .optional_flag("--open-transaction", open_transaction.as_ref())
        .optional_flag(
            "--transaction-timeout",
            transaction_timeout.map(values::format_duration_arg),
        )
        .optional_flag("--within", within.map(values::format_duration_arg))
        .optional_flag("--name", name.as_ref())
}

fn console_command_line(command: &ConsoleCommand) -> CommandLine {
    let switch = |verb: &str, state: &OnOff| {
        CommandLine::new(verb).arg(if *state == OnOff::On { "on" } else { "off" })
    };

    match command {
        ConsoleCommand::Theme { name } => CommandLine::new("theme").arg(name),
        ConsoleCommand::Mouse { state } => switch("mouse", state),
        ConsoleCommand::Screenshot { file } => {
            CommandLine::new("screenshot").arg(&file.to_string_lossy())
        }
        ConsoleCommand::Record { file } => CommandLine::new("record").arg(&file.to_string_lossy()),
        ConsoleCommand::Keep { file } => CommandLine::new("keep").arg(&file.to_string_lossy()),
        ConsoleCommand::Save { name, force } => name
            .iter()
            .fold(CommandLine::new("save"), |line, word| line.arg(word))
            .flag_if("--force", *force),
        ConsoleCommand::Filter { text } => {
            with_optional_arg(CommandLine::new("filter"), text.as_deref())
        }
        ConsoleCommand::Sort { order } => CommandLine::new("sort")
            .arg(order.to_possible_value().expect("every order has a name").get_name()),
        ConsoleCommand::Legend { state } => switch("legend", state),
        ConsoleCommand::Motion { state } => switch("motion", state),
        ConsoleCommand::Xray { partition, offset, records } => {
            let line = with_optional_arg(
                CommandLine::new("xray"),
                partition.as_ref().map(ToString::to_string).as_deref(),
            );
            let line = if let Some(offset) = offset { line.flag("--offset", offset) } else { line };
            line.flag_if("--records", *records)
        }
        ConsoleCommand::Events { text } => {
            with_optional_arg(CommandLine::new("events"), text.as_deref())
        }
        ConsoleCommand::Sql { query } => {
            with_optional_arg(CommandLine::new("sql"), query.as_deref())
        }
        ConsoleCommand::Learn { name } => {
            with_optional_arg(CommandLine::new("learn"), name.as_deref())
        }
        ConsoleCommand::Copy { client, user } => {
            let client = client.as_ref().and_then(ClientLibrary::to_possible_value);
            with_optional_arg(
                with_optional_arg(
                    CommandLine::new("copy"),
                    client.map(|client| client.get_name().to_owned()).as_deref(),
                ),
                user.as_deref(),
            )
        }
        ConsoleCommand::Quit => CommandLine::new("quit"),
    }
}
