//! `consume`: reads records once, or starts a group member in the background; `consume stop` and
//! similar commands control it.
//!
//! Invariant: each background member has a unique name for these commands.
//!
//! Not here: the arguments that `kafkarium consume` has too (`subcommands`).

use super::display::CommandLine;
use super::reply::Reply;
use super::subcommands::{ConsumeOptions, GroupProtocolArg};
use super::values::RecordRate;
use clap::{Arg, ArgMatches, Args, Command, Error, FromArgMatches, Subcommand, ValueEnum};
use serde_json::json;

/// `consume TOPIC …`, or a command for a background consumer. A topic with the name of a
/// subcommand, such as `stop`, cannot be read with this command.
#[derive(Debug, Clone, PartialEq, Eq)]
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

impl Args for ConsumeCommand {
    fn augment_args(command: Command) -> Command {
        let name = Arg::new("reader")
            .long("name")
            .value_name("NAME")
            .requires("group")
            .conflicts_with_all(["max", "follow"])
            .help_heading("Consumer group")
            .help("Keep running in the background as the reader NAME, until `consume stop NAME`");
        let rate = Arg::new("rate")
            .long("rate")
            .value_name("N/s")
            .requires("reader")
            .value_parser(clap::value_parser!(RecordRate))
            .help_heading("Consumer group")
            .help("Process at most this many records");
        BackgroundConsumerCommand::augment_subcommands(
            ConsumeOptions::augment_args(command).arg(name).arg(rate),
        )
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
        format!("{name} reads {topic} in the {kind} {group}; `consume stop {name}` ends it")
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
            ConsumeCommand::Records(consume) => super::display::consume_command_line(consume),
            ConsumeCommand::Join(join) => super::display::consume_command_line(&join.consume)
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
