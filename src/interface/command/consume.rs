//! `consume`: reads records once, or starts a group member in the background; `consume stop` and
//! similar commands control it.
//!
//! Invariants: this is the only declaration of the verb; the shell adds options for connections,
//! files and output. Each background member has a unique name.
//!
//! Not here: the job that reads the records (`workload`).

use super::command_line::CommandLine;
use super::limits;
use super::positions::ConsumeEndPosition;
use super::record_filter::{self, RecordFilter};
use super::records::RecordsVerb;
use super::reply::Reply;
use super::values::{ConsumeStartPosition, RecordRate, format_duration_arg};
use crate::parse_topic_name;
use crate::quote_word;
use clap::{Arg, ArgMatches, Args, Command, Error, FromArgMatches, Subcommand, ValueEnum};
use serde_json::json;
use std::time::Duration;

/// `consume TOPIC …`, or a command for a background consumer. Outside the shell, a topic with the
/// name of a subcommand, such as `stop`, has to follow an option.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(
    clippy::large_enum_variant,
    reason = "`Records` is the usual variant, and a box would only add an allocation"
)]
pub enum ConsumeCommand {
    /// Read records.
    Records(ConsumeOptions),
    /// Join a group and keep running in the background.
    Join(Box<BackgroundConsumerSpec>),
    /// Stop a member, which commits and leaves its group. Without a name, stop all.
    Stop {
        /// The consumer's name.
        name: Option<String>,
    },
    /// Kill a member without leaving its group.
    Kill {
        /// The consumer's name.
        name: String,
    },
    /// Pause a member, which then sends no requests and no heartbeats.
    Pause {
        /// The consumer's name.
        name: String,
    },
    /// Resume a member at full speed.
    Resume {
        /// The consumer's name.
        name: String,
    },
    /// Limit the rate at which a member processes records.
    Slow {
        /// The consumer's name.
        name: String,
        /// The highest rate.
        rate: RecordRate,
    },
    /// Set how a member of a share group acknowledges its records.
    Acknowledge {
        /// The consumer's name.
        name: String,
        /// The acknowledgement of each record from now on.
        with: AcknowledgeTypeArg,
    },
}

/// Records to read.
#[derive(Debug, Clone, PartialEq, Eq, Args)]
pub struct ConsumeOptions {
    /// The topic
    #[arg(value_parser = parse_topic_name)]
    pub topic: String,
    /// The first record: earliest, latest, an offset, -10 (the last ten of each partition), 5m (the
    /// last five minutes) or a timestamp
    #[arg(long, value_name = "WHERE", default_value = "earliest", allow_hyphen_values = true)]
    pub from: ConsumeStartPosition,
    /// Stop before this position in each partition: an offset, 5m (five minutes ago) or a timestamp
    #[arg(long, value_name = "END", allow_hyphen_values = true)]
    pub until: Option<ConsumeEndPosition>,
    /// Read this partition only; repeat the option for more
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(i32).range(0..))]
    pub partition: Vec<i32>,
    /// Show only records that match a filter of the Records screen: value.total > 100 and key ~ eu-
    #[arg(long = "where", value_name = "CONDITION", allow_hyphen_values = true)]
    pub condition: Option<String>,
    /// Stop after this number of records
    #[arg(long, value_name = "N", value_parser = limits::RECORDS_TO_READ.count_parser::<u64>(1))]
    pub max: Option<u64>,
    /// Wait for new records at the end
    #[arg(long)]
    pub follow: bool,
    /// Stop after this time. With --max, wait that long for the records, and fail without them
    #[arg(long, value_name = "DURATION", value_parser = limits::DURATION.duration_parser())]
    pub within: Option<Duration>,
    /// Read committed transactions only (isolation.level=read_committed)
    #[arg(long)]
    pub read_committed: bool,
    /// Read from the replica in this rack, if one is in sync (client.rack)
    #[arg(long, value_name = "RACK", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    pub rack: Option<String>,
    /// The consumer group to join, if any.
    #[command(flatten)]
    pub membership: GroupMembershipArgs,
}

impl ConsumeOptions {
    /// The filter of `--where` at a wall time, in milliseconds since 1970.
    ///
    /// # Errors
    /// If the condition is invalid.
    pub fn parse_filter(&self, wall_ms: i64) -> Result<RecordFilter, String> {
        record_filter::parse_record_filter(
            self.condition.as_deref().unwrap_or_default(),
            wall_ms,
            &crate::time::LocalTimeZone::UTC,
        )
    }

    /// Checks the condition, and rejects the options that have no effect in a share group, whose
    /// own settings decide.
    ///
    /// # Errors
    /// If such an option is set, or the condition is invalid.
    pub fn validate(&self) -> Result<(), String> {
        self.parse_filter(0)?;

        let GroupMembershipArgs {
            group: Some(group),
            reset,
            instance_id,
            protocol: GroupProtocolArg::Share,
            ..
        } = &self.membership
        else {
            return Ok(());
        };

        let options = [
            (self.read_committed, "--read-committed", "share.isolation.level=read_committed"),
            (*reset != AutoOffsetReset::Earliest, "--reset", "share.auto.offset.reset=latest"),
            (instance_id.is_some(), "--instance-id", ""),
            (self.rack.is_some(), "--rack", ""),
        ];
        match options.into_iter().find(|(is_set, ..)| *is_set) {
            None => Ok(()),
            Some((_, option, "")) => Err(format!("{option} has no effect in a share group")),
            Some((_, option, setting)) => Err(format!(
                "{option} has no effect in a share group: use `config alter group {} --set \
                 {setting}`",
                quote_word(group)
            )),
        }
    }
}

/// The options of a consumer that joins a group.
#[derive(Debug, Clone, PartialEq, Eq, Args)]
#[group(skip)]
pub struct GroupMembershipArgs {
    /// Join this consumer group: share its partitions, and commit offsets
    #[arg(long, value_name = "GROUP", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    #[arg(conflicts_with_all = ["from", "until", "partition"], help_heading = "Consumer group")]
    pub group: Option<String>,
    /// Where to start in a partition without a committed offset (auto.offset.reset)
    #[arg(long, value_enum, value_name = "WHERE", default_value_t, requires = "group")]
    #[arg(help_heading = "Consumer group")]
    pub reset: AutoOffsetReset,
    /// Join as a static member (group.instance.id), which keeps its partitions over a restart
    #[arg(long, value_name = "NAME", requires = "group", help_heading = "Consumer group")]
    #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
    pub instance_id: Option<String>,
    /// The time without a heartbeat after which the group removes this member (session.timeout.ms)
    #[arg(long, value_name = "DURATION", default_value = "10s", requires = "group", value_parser = limits::CLIENT_TIMEOUT.duration_parser())]
    #[arg(help_heading = "Consumer group")]
    pub session_timeout: Duration,
    /// The group protocol
    #[arg(long, value_enum, value_name = "PROTOCOL", default_value_t, requires = "group")]
    #[arg(help_heading = "Consumer group")]
    pub protocol: GroupProtocolArg,
}

impl GroupMembershipArgs {
    /// The default session timeout.
    pub(crate) const SESSION_TIMEOUT: Duration = Duration::from_secs(10);
}

impl Default for GroupMembershipArgs {
    fn default() -> GroupMembershipArgs {
        GroupMembershipArgs {
            group: None,
            reset: AutoOffsetReset::default(),
            instance_id: None,
            session_timeout: GroupMembershipArgs::SESSION_TIMEOUT,
            protocol: GroupProtocolArg::default(),
        }
    }
}

/// Where a member begins without a committed offset (`auto.offset.reset`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
pub enum AutoOffsetReset {
    /// At the first record
    #[default]
    Earliest,
    /// After the last record
    Latest,
    /// Fail
    None,
}

/// The protocol by which a group assigns its partitions (`group.protocol`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
pub enum GroupProtocolArg {
    /// Classic protocol, eager: every rebalance revokes all partitions
    #[default]
    Classic,
    /// Classic protocol, cooperative: a rebalance revokes only partitions that move (KIP-429)
    Cooperative,
    /// Consumer protocol: the coordinator assigns the partitions (KIP-848)
    Consumer,
    /// Share group: its members read the same partitions, and acknowledge each record (KIP-932)
    Share,
}

/// How a member of a share group acknowledges a record (Kafka's `AcknowledgeType`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum AcknowledgeTypeArg {
    /// The record is processed
    Accept,
    /// Deliver it again, to any member
    Release,
    /// Do not deliver it again: it is archived
    Reject,
}

impl AcknowledgeTypeArg {
    fn name(self) -> &'static str {
        match self {
            AcknowledgeTypeArg::Accept => "accept",
            AcknowledgeTypeArg::Release => "release",
            AcknowledgeTypeArg::Reject => "reject",
        }
    }
}

/// A consumer that joins a group and keeps running in the background.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BackgroundConsumerSpec {
    /// The topics, the group and the other consumer options.
    pub consume: ConsumeOptions,
    /// Its name in commands, and its client id.
    pub name: String,
    /// The highest rate at which it processes records.
    pub rate: Option<RecordRate>,
}

/// What can follow `consume` instead of a topic.
#[derive(Subcommand)]
enum BackgroundConsumerCommand {
    /// Stop a background reader: it leaves its group
    Stop {
        /// The reader's name; the default is all
        #[arg(value_name = "READER")]
        name: Option<String>,
    },
    /// Kill a background reader: it does not leave its group
    Kill {
        /// The reader's name
        #[arg(value_name = "READER")]
        name: String,
    },
    /// Pause a background reader: it sends no heartbeats either
    Pause {
        /// The reader's name
        #[arg(value_name = "READER")]
        name: String,
    },
    /// Resume a paused or slow reader at full speed
    Resume {
        /// The reader's name
        #[arg(value_name = "READER")]
        name: String,
    },
    /// Slow a background reader down
    Slow {
        /// The reader's name
        #[arg(value_name = "READER")]
        name: String,
        /// The highest number of records
        #[arg(value_name = "N/s")]
        rate: RecordRate,
    },
    /// Set how a background reader of a share group acknowledges its records
    Acknowledge {
        /// The reader's name
        #[arg(value_name = "READER")]
        name: String,
        /// The acknowledgement of every record that it processes from now on
        #[arg(value_name = "TYPE")]
        with: AcknowledgeTypeArg,
    },
}

impl RecordsVerb for ConsumeCommand {
    const NAME: &str = "consume";

    fn augment_options(command: Command) -> Command {
        let name = Arg::new("reader")
            .long("name")
            .value_name("NAME")
            .requires("group")
            .conflicts_with_all(["max", "follow", "within"])
            .help_heading("Consumer group")
            .help("Keep running in the background as the reader NAME, until `consume stop NAME`");
        let rate = Arg::new("rate")
            .long("rate")
            .value_name("N/s")
            .requires("reader")
            .value_parser(clap::value_parser!(RecordRate))
            .help_heading("Consumer group")
            .help("Process at most this many records");
        ConsumeOptions::augment_args(command).arg(name).arg(rate)
    }
}

impl Args for ConsumeCommand {
    fn augment_args(command: Command) -> Command {
        BackgroundConsumerCommand::augment_subcommands(ConsumeCommand::augment_options(command))
            .args_conflicts_with_subcommands(true)
            .subcommand_negates_reqs(true)
    }
    fn augment_args_for_update(command: Command) -> Command {
        ConsumeCommand::augment_args(command)
    }
}

impl FromArgMatches for ConsumeCommand {
    fn from_arg_matches(matches: &ArgMatches) -> Result<ConsumeCommand, Error> {
        if matches.subcommand_name().is_none() {
            let consume = ConsumeOptions::from_arg_matches(matches)?;
            let rate = matches.get_one::<RecordRate>("rate").copied();
            return Ok(match matches.get_one::<String>("reader") {
                Some(name) => ConsumeCommand::Join(Box::new(BackgroundConsumerSpec {
                    consume,
                    name: name.clone(),
                    rate,
                })),
                None => ConsumeCommand::Records(consume),
            });
        }

        Ok(match BackgroundConsumerCommand::from_arg_matches(matches)? {
            BackgroundConsumerCommand::Stop { name } => ConsumeCommand::Stop { name },
            BackgroundConsumerCommand::Kill { name } => ConsumeCommand::Kill { name },
            BackgroundConsumerCommand::Pause { name } => ConsumeCommand::Pause { name },
            BackgroundConsumerCommand::Resume { name } => ConsumeCommand::Resume { name },
            BackgroundConsumerCommand::Slow { name, rate } => ConsumeCommand::Slow { name, rate },
            BackgroundConsumerCommand::Acknowledge { name, with } => {
                ConsumeCommand::Acknowledge { name, with }
            }
        })
    }
    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        *self = ConsumeCommand::from_arg_matches(matches)?;
        Ok(())
    }
}

impl BackgroundConsumerSpec {
    /// The message after the consumer has started.
    pub fn started_message(&self) -> String {
        let group = self.consume.membership.group.as_deref().unwrap_or_default();
        let name = &self.name;
        let topic = &self.consume.topic;
        let kind = if self.consume.membership.protocol == GroupProtocolArg::Share {
            "share group"
        } else {
            "group"
        };
        let word = quote_word(name);
        format!("{name} reads {topic} in the {kind} {group}; `consume stop {word}` ends it")
    }
}

impl ConsumeCommand {
    /// The name of the consumer that the command applies to, if it names one.
    pub fn consumer_name(&self) -> Option<&str> {
        match self {
            ConsumeCommand::Records(_) => None,
            ConsumeCommand::Join(join) => Some(&join.name),
            ConsumeCommand::Stop { name } => name.as_deref(),
            ConsumeCommand::Kill { name }
            | ConsumeCommand::Pause { name }
            | ConsumeCommand::Resume { name }
            | ConsumeCommand::Slow { name, .. }
            | ConsumeCommand::Acknowledge { name, .. } => Some(name),
        }
    }

    /// The reply after the requested consumer, or all consumers, were stopped.
    pub fn stopped_reply(requested: Option<&str>, names: &[String]) -> Reply {
        match (requested, names) {
            (Some(name), []) => Reply::failed(format!("no reader {name} runs")),
            (None, []) => Reply::success("no reader runs"),
            (_, names) => Reply::success_with_data(
                format!("stopped {}", names.join(", ")),
                json!({ "stopped": names }),
            ),
        }
    }

    /// The command that reverts this one.
    pub(super) fn undo_command(&self) -> Option<ConsumeCommand> {
        match self {
            ConsumeCommand::Join(join) => {
                Some(ConsumeCommand::Stop { name: Some(join.name.clone()) })
            }
            ConsumeCommand::Pause { name } | ConsumeCommand::Slow { name, .. } => {
                Some(ConsumeCommand::Resume { name: name.clone() })
            }
            ConsumeCommand::Acknowledge { name, with } if *with != AcknowledgeTypeArg::Accept => {
                Some(ConsumeCommand::Acknowledge {
                    name: name.clone(),
                    with: AcknowledgeTypeArg::Accept,
                })
            }
            ConsumeCommand::Records(_)
            | ConsumeCommand::Stop { .. }
            | ConsumeCommand::Kill { .. }
            | ConsumeCommand::Resume { .. }
            | ConsumeCommand::Acknowledge { .. } => None,
        }
    }

    pub(super) fn to_line(&self) -> CommandLine {
        match self {
            ConsumeCommand::Records(consume) => consume_command_line(consume),
            ConsumeCommand::Join(join) => consume_command_line(&join.consume)
                .flag("--name", &join.name)
                .optional_flag("--rate", join.rate),
            ConsumeCommand::Stop { name } => {
                name.iter().fold(CommandLine::new("consume stop"), |line, name| line.arg(name))
            }
            ConsumeCommand::Kill { name } => CommandLine::new("consume kill").arg(name),
            ConsumeCommand::Pause { name } => CommandLine::new("consume pause").arg(name),
            ConsumeCommand::Resume { name } => CommandLine::new("consume resume").arg(name),
            ConsumeCommand::Slow { name, rate } => {
                CommandLine::new("consume slow").arg(name).arg(&rate.to_string())
            }
            ConsumeCommand::Acknowledge { name, with } => {
                CommandLine::new("consume acknowledge").arg(name).arg(with.name())
            }
        }
    }
}

fn consume_command_line(command: &ConsumeOptions) -> CommandLine {
    let ConsumeOptions {
        topic,
        from,
        until,
        partition,
        condition,
        max,
        follow,
        within,
        read_committed,
        rack,
        membership,
    } = command;
    let from = (*from != ConsumeStartPosition::Earliest).then_some(from);
    let line = CommandLine::new("consume")
        .arg(topic)
        .optional_flag("--from", from)
        .optional_flag("--until", *until)
        .repeated_flag("--partition", partition)
        .optional_flag("--where", condition.as_ref())
        .optional_flag("--max", *max)
        .flag_if("--follow", *follow)
        .optional_flag("--within", within.map(format_duration_arg))
        .flag_if("--read-committed", *read_committed)
        .optional_flag("--rack", rack.as_ref());

    let GroupMembershipArgs { group: Some(group), reset, instance_id, session_timeout, protocol } =
        membership
    else {
        return line;
    };

    let reset = match reset {
        AutoOffsetReset::Earliest => None,
        AutoOffsetReset::Latest => Some("latest"),
        AutoOffsetReset::None => Some("none"),
    };
    let protocol = match protocol {
        GroupProtocolArg::Classic => None,
        GroupProtocolArg::Cooperative => Some("cooperative"),
        GroupProtocolArg::Consumer => Some("consumer"),
        GroupProtocolArg::Share => Some("share"),
    };
    let session_timeout = (*session_timeout != GroupMembershipArgs::SESSION_TIMEOUT)
        .then(|| format_duration_arg(*session_timeout));

    line.flag("--group", group)
        .optional_flag("--reset", reset)
        .optional_flag("--instance-id", instance_id.as_ref())
        .optional_flag("--session-timeout", session_timeout)
        .optional_flag("--protocol", protocol)
}
