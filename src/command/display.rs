//! Formats commands as lines of the language.
//!
//! Invariant: the line parses to the same command. Defaults are left out, and words are quoted where a shell needs it.
//!
//! Not here: the format of values (`values.rs`, `broker_selector.rs`, `predicate.rs`).

use super::subcommands::{
    AutoOffsetReset, BrokerCommand, ClockCommand, ClockSkew, ConfigCommand, ConsumeOptions, DiskCommand, DropCommand,
    ElectCommand, GroupCommand, GroupOptions, GroupProtocol, LinkCommand, MessageCommand, OnOff, ProduceCommand,
    ProduceOptions, QuorumCommand, ReassignCommand, ReassignOptions, TopicCommand, TransactionCommand,
};
use super::values::{LinkSpec, Setting, duration_argument};
use super::{ClientKind, Command, ConsoleCommand, PartitionArg, values};
use crate::Acks;
use clap::ValueEnum;
use std::fmt;
use std::time::Duration;

/// A line under construction.
pub(super) struct LineBuilder {
    verb: String,
    /// Words without a flag, not yet quoted.
    words: Vec<String>,
    /// Flags and their values, quoted.
    flags: Vec<String>,
}

/// Quotes a word unless it is one for us and for a shell without it. The signs of predicates stay bare for their looks:
/// a shell is given `'alive >= 2'`.
pub(super) fn quote(text: &str) -> String {
    let sign = matches!(text, "=" | "!=" | "<" | "<=" | ">" | ">=");
    let bare = |byte: u8| byte.is_ascii_alphanumeric() || b"-_./:,=+@%{}".contains(&byte);
    if sign || (!text.is_empty() && text.bytes().all(bare)) {
        return text.to_owned();
    }
    let quoted = shlex::Quoter::new().allow_nul(true).quote(text).map(std::borrow::Cow::into_owned);
    quoted.unwrap_or_else(|_| text.to_owned())
}

impl LineBuilder {
    pub(super) fn new(verb: &str) -> LineBuilder {
        LineBuilder { verb: verb.to_owned(), words: Vec::new(), flags: Vec::new() }
    }

    /// Words of a value that is written without quotes.
    pub(super) fn words(mut self, words: impl fmt::Display) -> LineBuilder {
        self.words.extend(words.to_string().split_whitespace().map(str::to_owned));
        self
    }

    /// One word of any text.
    pub(super) fn word(mut self, text: &str) -> LineBuilder {
        self.words.push(text.to_owned());
        self
    }

    /// A flag with a value of any text.
    pub(super) fn flag(mut self, flag: &str, value: impl fmt::Display) -> LineBuilder {
        let value = value.to_string();
        // What begins with a dash would be taken for another flag.
        let dashed = value.starts_with('-');
        self.flags.push(if dashed { quote(&format!("{flag}={value}")) } else { format!("{flag} {}", quote(&value)) });
        self
    }

    pub(super) fn optional(self, flag: &str, value: Option<impl fmt::Display>) -> LineBuilder {
        match value {
            Some(value) => self.flag(flag, value),
            None => self,
        }
    }

    fn repeated_flag<T: fmt::Display>(self, flag: &str, values: &[T]) -> LineBuilder {
        values.iter().fold(self, |line, value| line.flag(flag, value))
    }

    pub(super) fn switch(mut self, flag: &str, on: bool) -> LineBuilder {
        if on {
            self.flags.push(flag.to_owned());
        }
        self
    }

    fn partitions(self, partitions: &[PartitionArg]) -> LineBuilder {
        partitions.iter().fold(self, |line, partition| line.word(&partition.to_string()))
    }

    fn reassign_options(self, moving: &ReassignOptions) -> LineBuilder {
        let ReassignOptions { plan, throttle, batch } = moving;
        self.switch("--plan", *plan).optional("--throttle", *throttle).optional("--batch", *batch)
    }

    /// The line. Words that look like flags go last, behind `--`.
    fn finish(self) -> String {
        // A skew is expected to begin with a dash.
        let dashed = self.verb != "clock skew" && self.words.iter().any(|word| word.starts_with('-'));
        let words = self.words.iter().map(|word| quote(word));
        let parts: Vec<String> = if dashed {
            self.flags.iter().cloned().chain(["--".to_owned()]).chain(words).collect()
        } else {
            words.chain(self.flags.iter().cloned()).collect()
        };
        parts.into_iter().fold(self.verb, |line, part| line + " " + &part)
    }
}

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&line(self).finish())
    }
}

fn line(command: &Command) -> LineBuilder {
    match command {
        Command::Stop { who } => LineBuilder::new("stop").words(who),
        Command::Kill { who } => LineBuilder::new("kill").words(who),
        Command::Powerloss { who } => LineBuilder::new("powerloss").words(who),
        Command::Wipe { who } => LineBuilder::new("wipe").words(who),
        Command::Suspend { who } => LineBuilder::new("suspend").words(who),
        Command::Resume { who } => LineBuilder::new("resume").words(who),
        Command::Start { who } => LineBuilder::new("start").words(who),
        Command::Restart { who } => LineBuilder::new("restart").words(who),
        Command::Broker(command) => broker(command),
        Command::Pause => LineBuilder::new("pause"),
        Command::Run { far } => LineBuilder::new("run").words(far),
        Command::Step { count, back, message } => step(*count, *back, message.as_deref()),
        Command::Rewind { by, to, violation, end } => rewind(*by, *to, *violation, *end),
        Command::Branch => LineBuilder::new("branch"),
        Command::Speed { speed } => LineBuilder::new("speed").words(speed),
        Command::Link(command) => link(command),
        Command::Drop(DropCommand::Next { traffic, broker, count }) => {
            let line = LineBuilder::new("drop next").words(traffic).optional("--broker", *broker);
            if *count == 1 { line } else { line.flag("--count", count) }
        }
        Command::Message(command) => message(command),
        Command::Break { api: Some(api), off } => LineBuilder::new("break").words(api).switch("--off", *off),
        Command::Break { api: None, off } => LineBuilder::new("break").switch("--off", *off),
        Command::Disk(command) => disk(command),
        Command::Clock(ClockCommand::Skew(ClockSkew { brokers, skew })) => {
            LineBuilder::new("clock skew").words(brokers).words(skew)
        }
        Command::Cert(command) => command.to_line(),
        Command::User(command) => command.to_line(),
        Command::Plant { bug } => LineBuilder::new("plant").words(bug),
        Command::Chaos { seed, lasts } => {
            LineBuilder::new("chaos").optional("--seed", *seed).flag("--for", duration_argument(*lasts))
        }
        Command::Heal => LineBuilder::new("heal"),
        Command::Demo => LineBuilder::new("demo"),
        Command::Undo => LineBuilder::new("undo"),
        Command::Topic(command) => topic(command),
        Command::Config(command) => config(command),
        Command::Reassign(command) => reassign(command),
        Command::Drain { who, leaders, moving } => {
            LineBuilder::new("drain").words(who).switch("--leaders", *leaders).reassign_options(moving)
        }
        Command::Spread { topics, moving } => {
            topics.iter().fold(LineBuilder::new("spread"), |line, topic| line.word(topic)).reassign_options(moving)
        }
        Command::Elect(command) => elect(command),
        Command::Group(command) => group(command),
        Command::Transaction(command) => transaction(command),
        Command::Acl(command) => command.to_line(),
        Command::Quota(command) => command.to_line(),
        Command::Quorum(QuorumCommand::Describe) => LineBuilder::new("quorum describe"),
        Command::Produce(ProduceCommand::Stop { name }) => {
            with_optional_word(LineBuilder::new("produce stop"), name.as_deref())
        }
        Command::Produce(ProduceCommand::Records(records)) => produce(records),
        Command::Consume(command) => command.to_line(),
        Command::Wait { predicate, within } => {
            LineBuilder::new("wait").words(predicate).flag("--within", duration_argument(*within))
        }
        Command::Status => LineBuilder::new("status"),
        Command::Pipelines { name, tapping } => {
            tapping.append_args(name.iter().fold(LineBuilder::new("pipelines"), |line, name| line.word(name)))
        }
        Command::Expect { predicate } => LineBuilder::new("expect").words(predicate),
        Command::Console(command) => console(command),
    }
}

/// A line with one word more, if there is one.
fn with_optional_word(line: LineBuilder, word: Option<&str>) -> LineBuilder {
    word.into_iter().fold(line, LineBuilder::word)
}

fn elect(command: &ElectCommand) -> LineBuilder {
    match command {
        ElectCommand::Preferred { partitions } => LineBuilder::new("elect preferred").partitions(partitions),
        ElectCommand::Align => LineBuilder::new("elect align"),
        ElectCommand::Unclean { partitions } => LineBuilder::new("elect unclean").partitions(partitions),
    }
}

fn rewind(by: Option<Duration>, to: Option<Duration>, violation: bool, end: bool) -> LineBuilder {
    let line = by.map_or_else(
        || LineBuilder::new("rewind"),
        |by| LineBuilder::new("rewind").word(&values::duration_argument(by)),
    );
    line.optional("--to", to.map(values::duration_argument)).switch("--violation", violation).switch("--end", end)
}

fn broker(command: &BrokerCommand) -> LineBuilder {
    match command {
        BrokerCommand::Add => LineBuilder::new("broker add"),
        BrokerCommand::Remove { who } => LineBuilder::new("broker remove").words(who),
        BrokerCommand::List => LineBuilder::new("broker list"),
    }
}

fn step(count: u64, back: bool, message: Option<&str>) -> LineBuilder {
    let line = if count == 1 { LineBuilder::new("step") } else { LineBuilder::new("step").word(&count.to_string()) };
    let line = line.switch("--back", back);
    match message {
        Some("") => line.switch("--message", true),
        words => line.optional("--message", words),
    }
}

fn message(command: &MessageCommand) -> LineBuilder {
    match command {
        MessageCommand::Deliver { id } => LineBuilder::new("message deliver").words(id),
        MessageCommand::Drop { id } => LineBuilder::new("message drop").words(id),
        MessageCommand::Delay { id, by } => {
            LineBuilder::new("message delay").words(id).word(&values::duration_argument(*by))
        }
    }
}

fn link(command: &LinkCommand) -> LineBuilder {
    let line = |verb: &str, link: &LinkSpec| LineBuilder::new("link").words(verb).words(link);
    match command {
        LinkCommand::Cut { link } => line("cut", link),
        LinkCommand::Delay { link, by, jitter } => {
            line("delay", link).words(duration_argument(*by)).optional("--jitter", jitter.map(duration_argument))
        }
        LinkCommand::Lose { link, share } => line("lose", link).words(share),
        LinkCommand::Reorder { link, share } => line("reorder", link).words(share),
        LinkCommand::Hold { link } => line("hold", link),
        LinkCommand::Release { link } => line("release", link),
        LinkCommand::Throttle { link, rate } => line("throttle", link).words(rate),
        LinkCommand::Heal { link } => line("heal", link),
    }
}

fn disk(command: &DiskCommand) -> LineBuilder {
    match command {
        DiskCommand::Slow { who, by } => LineBuilder::new("disk slow").words(who).words(duration_argument(*by)),
        DiskCommand::Full { who } => LineBuilder::new("disk full").words(who),
        DiskCommand::Fail { who } => LineBuilder::new("disk fail").words(who),
        DiskCommand::Corrupt { who, partition, offset } => LineBuilder::new("disk corrupt")
            .words(who)
            .optional("--partition", partition.as_ref())
            .optional("--offset", *offset),
        DiskCommand::Heal { who } => LineBuilder::new("disk heal").words(who),
    }
}

fn topic(command: &TopicCommand) -> LineBuilder {
    match command {
        TopicCommand::List { internal } => LineBuilder::new("topic list").switch("--internal", *internal),
        TopicCommand::Describe { name } => LineBuilder::new("topic describe").word(name),
        TopicCommand::Create { name, partitions, replicas, assignment, config } => LineBuilder::new("topic create")
            .word(name)
            .optional("--partitions", *partitions)
            .optional("--replicas", *replicas)
            .optional("--assignment", assignment.as_ref())
            .repeated_flag("--config", config),
        TopicCommand::Alter { name, partitions, config } => LineBuilder::new("topic alter")
            .word(name)
            .optional("--partitions", *partitions)
            .repeated_flag("--config", config),
        TopicCommand::Replicate { name, replicas, moving } => {
            LineBuilder::new("topic replicate").word(name).words(replicas).reassign_options(moving)
        }
        TopicCommand::Delete { name } => LineBuilder::new("topic delete").word(name),
        TopicCommand::DeleteRecords { partition, before } => {
            LineBuilder::new("topic delete-records").word(&partition.to_string()).optional("--before", *before)
        }
    }
}

fn reassign(command: &ReassignCommand) -> LineBuilder {
    match command {
        ReassignCommand::Start { partitions, to, moving } => LineBuilder::new("reassign start")
            .partitions(partitions)
            .flag("--to", values::join_ids(to))
            .reassign_options(moving),
        ReassignCommand::Topic { topics, to, moving } => {
            let line = topics.iter().fold(LineBuilder::new("reassign topic"), |line, topic| line.word(topic));
            line.flag("--to", values::join_ids(to)).reassign_options(moving)
        }
        ReassignCommand::List => LineBuilder::new("reassign list"),
        ReassignCommand::Cancel { partitions } => LineBuilder::new("reassign cancel").partitions(partitions),
    }
}

fn group(command: &GroupCommand) -> LineBuilder {
    match command {
        GroupCommand::List => LineBuilder::new("group list"),
        GroupCommand::Describe { name } => LineBuilder::new("group describe").word(name),
        GroupCommand::Reset { name, topic, to, execute } => {
            LineBuilder::new("group reset").word(name).word(topic).flag("--to", to).switch("--execute", *execute)
        }
        GroupCommand::Delete { name } => LineBuilder::new("group delete").word(name),
    }
}

fn transaction(command: &TransactionCommand) -> LineBuilder {
    match command {
        TransactionCommand::List => LineBuilder::new("transaction list"),
        TransactionCommand::Describe { name } => LineBuilder::new("transaction describe").word(name),
        TransactionCommand::Abort { name: Some(name), .. } => LineBuilder::new("transaction abort").word(name),
        TransactionCommand::Abort { name: None, partition, start_offset } => LineBuilder::new("transaction abort")
            .optional("--partition", partition.as_ref())
            .optional("--start-offset", *start_offset),
    }
}

fn config(command: &ConfigCommand) -> LineBuilder {
    match command {
        ConfigCommand::Describe { entity, all } => {
            LineBuilder::new("config describe").words(entity).switch("--all", *all)
        }
        ConfigCommand::Alter { entity, set, delete } => {
            LineBuilder::new("config alter").words(entity).repeated_flag("--set", set).repeated_flag("--delete", delete)
        }
    }
}

fn produce(records: &ProduceOptions) -> LineBuilder {
    let ProduceOptions { topic, value, tombstone, key, header, partition, acks, open_transaction, load } = records;
    let acks: Option<&str> = match acks {
        Acks::All => None,
        Acks::Leader => Some("1"),
        Acks::None => Some("0"),
    };
    LineBuilder::new("produce")
        .word(topic)
        .optional("--key", key.as_ref())
        .optional("--value", value.as_ref())
        .switch("--tombstone", *tombstone)
        .repeated_flag::<Setting>("--header", header)
        .optional("--partition", *partition)
        .optional("--rate", load.rate)
        .optional("--count", load.count)
        .optional("--size", load.size)
        .optional("--acks", acks)
        .optional("--open-transaction", open_transaction.as_ref())
        .optional("--name", load.name.as_ref())
}

pub(super) fn consume(command: &ConsumeOptions) -> LineBuilder {
    let ConsumeOptions { topic, from, partition, max, follow, read_committed, rack, membership } = command;
    let from = (*from != values::StartPosition::Earliest).then_some(from);
    let line = LineBuilder::new("consume")
        .word(topic)
        .optional("--from", from)
        .repeated_flag("--partition", partition)
        .optional("--max", *max)
        .switch("--follow", *follow)
        .switch("--read-committed", *read_committed)
        .optional("--rack", rack.as_ref());
    let GroupOptions { group: Some(group), reset, instance_id, session_timeout, protocol } = membership else {
        return line;
    };
    let reset = match reset {
        AutoOffsetReset::Earliest => None,
        AutoOffsetReset::Latest => Some("latest"),
        AutoOffsetReset::None => Some("none"),
    };
    let protocol = match protocol {
        GroupProtocol::Classic => None,
        GroupProtocol::Cooperative => Some("cooperative"),
        GroupProtocol::Consumer => Some("consumer"),
        GroupProtocol::Share => Some("share"),
    };
    let session_timeout =
        (*session_timeout != GroupOptions::SESSION_TIMEOUT).then(|| values::duration_argument(*session_timeout));
    line.flag("--group", group)
        .optional("--reset", reset)
        .optional("--instance-id", instance_id.as_ref())
        .optional("--session-timeout", session_timeout)
        .optional("--protocol", protocol)
}

fn console(command: &ConsoleCommand) -> LineBuilder {
    let switch =
        |verb: &str, state: &OnOff| LineBuilder::new(verb).word(if *state == OnOff::On { "on" } else { "off" });
    match command {
        ConsoleCommand::Theme { name } => LineBuilder::new("theme").word(name),
        ConsoleCommand::Mouse { state } => switch("mouse", state),
        ConsoleCommand::Screenshot { file } => LineBuilder::new("screenshot").word(&file.to_string_lossy()),
        ConsoleCommand::Record { file } => LineBuilder::new("record").word(&file.to_string_lossy()),
        ConsoleCommand::Keep { file } => LineBuilder::new("keep").word(&file.to_string_lossy()),
        ConsoleCommand::Save { name, force } => {
            name.iter().fold(LineBuilder::new("save"), |line, word| line.word(word)).switch("--force", *force)
        }
        ConsoleCommand::Filter { text } => with_optional_word(LineBuilder::new("filter"), text.as_deref()),
        ConsoleCommand::Sort { order } => {
            LineBuilder::new("sort").word(order.to_possible_value().expect("every order has a name").get_name())
        }
        ConsoleCommand::Legend { state } => switch("legend", state),
        ConsoleCommand::Motion { state } => switch("motion", state),
        ConsoleCommand::Xray { partition, offset } => {
            let line =
                with_optional_word(LineBuilder::new("xray"), partition.as_ref().map(ToString::to_string).as_deref());
            if let Some(offset) = offset { line.flag("--offset", offset) } else { line }
        }
        ConsoleCommand::Sql { query } => with_optional_word(LineBuilder::new("sql"), query.as_deref()),
        ConsoleCommand::Learn { name } => with_optional_word(LineBuilder::new("learn"), name.as_deref()),
        ConsoleCommand::Copy { client, user } => {
            let client = client.as_ref().and_then(ClientKind::to_possible_value);
            with_optional_word(
                with_optional_word(
                    LineBuilder::new("copy"),
                    client.map(|client| client.get_name().to_owned()).as_deref(),
                ),
                user.as_deref(),
            )
        }
        ConsoleCommand::Quit => LineBuilder::new("quit"),
    }
}
