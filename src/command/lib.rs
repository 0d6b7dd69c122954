//! The command language: every command that a user, a lesson, a program or a test can send to a
//! cluster.
//!
//! There is one type, [`Command`], one parser (for lines and for words) and one source of
//! documentation ([`command_docs`]): `?`, `--help`, the manual pages and the console's `:` prompt
//! print the same texts.
//!
//! Invariants: a [`Command`] written with `Display` parses to the same command; each command has a
//! summary, an effect and an example that parses (tested); the error for an unknown command names
//! the most similar one.
//!
//! Not here: the effect of a command on a cluster (`cluster`), and the arguments of the program
//! itself (`cli`).
#![forbid(unsafe_code)]
// Only the pure core bans clocks, threads and hash tables.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

pub mod access;
mod broker_selector;
pub mod client_faults;
mod common_flags;
mod completion;
mod console;
mod consume;
pub mod decimal;
mod display;
mod documentation;
mod help;
mod help_texts;
mod json_reply;
pub mod limits;
pub mod manual;
mod multiword_args;
mod parser;
mod pipeline_records;
pub mod placement;
pub mod predicate;
pub mod racks;
pub mod record_filter;
mod records;
mod reply;
pub mod retention;
mod security;
pub mod setting_lists;
mod subcommands;
#[cfg(test)]
mod tests;
pub mod time;
pub mod timeouts;
pub mod values;

pub use access::{AclCommand, QuotaCommand, ScramUserCommand};
pub use broker_selector::{
    BrokerSelector, CoordinatorLookup, choose_coordinator, resolve_selector,
};
pub use common_flags::add_common_flags;
pub use completion::{
    CommandCompletionSource, CompletionCandidate, LineCompletion, QUOTA_KEYS, complete,
};
pub use console::{ClientLibrary, ConsoleCommand, PartitionSortArg};
pub use consume::{AcknowledgeTypeArg, BackgroundConsumerSpec, ConsumeCommand};
pub use display::quote_word;
pub use documentation::{ArgumentDoc, CommandDoc};
pub use help::{add_help_texts, build_grammar, command_docs};
pub use json_reply::{CommandReplyJson, execute_line};
pub use parser::{CommandParseError, parse_line, parse_words, redact_line, split_words};
pub use pipeline_records::ShowPipelineRecordsArgs;
pub use predicate::ClusterPredicate;
pub use records::{
    Acks, DisplayRecord, NULL_ESCAPE, ProduceFormInput, RawRecordFields, RecordTransaction,
    decode_byte_escapes,
};
pub use reply::{ConsoleCommandOutcome, Reply};
pub use security::{CertCommand, UserLoginFaultCommand};
pub use subcommands::{
    ApiMessageSelector, AutoOffsetReset, BrokerCommand, ClockSkewArgs, ClockSkewCommand,
    ConfigCommand, ConfigResourceArg, ConsumeOptions, DiskFaultCommand, DropMessageCommand,
    DroppedMessageDirection, ElectCommand, GroupCommand, GroupMembershipArgs, GroupProtocolArg,
    InFlightMessageCommand, LinkFaultCommand, LoadControlAction, OnOff, ProduceOrStopCommand,
    ProduceRecordOptions, ProduceRecordsCommandArgs, QuorumCommand, ReassignCommand,
    ReassignOptions, RunCommandDuration, TopicCommand, TransactionCommand, parse_acks,
};
pub use values::PartitionArg;

use clap::Subcommand;
use client_faults::ClientFaultCommand;
use kafkarium_base::secrets;
use std::time::Duration;
use values::{ApiNameArg, MutantArg, SpeedFactor};

/// The topics of the demo workload, with their numbers of partitions.
pub const DEMO_TOPICS: [(&str, i32); 3] = [("clicks", 4), ("orders", 6), ("payments", 4)];

/// The file with the console for a browser.
pub const WEB_PAGE: &str = "kafkarium.html";

/// One command. The comment of each variant is its summary in every help text.
#[derive(Debug, Clone, PartialEq, Eq, Subcommand)]
#[command(subcommand_value_name = "COMMAND", subcommand_help_heading = "Commands")]
pub enum Command {
    /// Stop a broker with a controlled shutdown
    Stop {
        /// Which brokers.
        #[command(flatten)]
        who: BrokerSelector,
    },
    /// Kill a broker's process, like kill -9
    Kill {
        /// Which brokers.
        #[command(flatten)]
        who: BrokerSelector,
    },
    /// Cut a broker's power
    Powerloss {
        /// Which brokers.
        #[command(flatten)]
        who: BrokerSelector,
        /// Lose every write that is not synced; without it, a simulated disk keeps a random part
        #[arg(long)]
        lose_unsynced: bool,
    },
    /// Replace a broker's disk with an empty one
    Wipe {
        /// Which brokers.
        #[command(flatten)]
        who: BrokerSelector,
    },
    /// Suspend a broker's process, like SIGSTOP
    Suspend {
        /// Which brokers.
        #[command(flatten)]
        who: BrokerSelector,
    },
    /// Resume a suspended broker
    Resume {
        /// Which brokers.
        #[command(flatten)]
        who: BrokerSelector,
    },
    /// Start a broker that is down
    Start {
        /// Which brokers.
        #[command(flatten)]
        who: BrokerSelector,
    },
    /// Restart brokers one after the other, and wait until each is back in its ISRs; start those
    /// that are down
    Restart {
        /// Which brokers.
        #[command(flatten)]
        who: BrokerSelector,
    },
    /// Add, remove and list brokers
    #[command(subcommand, visible_alias = "brokers")]
    Broker(BrokerCommand),
    /// Pause the whole cluster
    Pause,
    /// Continue a paused cluster, until a time or condition in a simulated one
    Run {
        #[command(flatten)]
        far: RunCommandDuration,
    },
    /// Step a simulated cluster forward or back, one event at a time
    Step {
        /// Number of events
        #[arg(value_name = "N", default_value_t = 1, value_parser = limits::STEPS.count_parser::<u64>(1))]
        count: u64,
        /// Step back
        #[arg(long, conflicts_with = "message")]
        back: bool,
        /// Continue until a message arrives that matches WORDS, as the filter of the Wire screen
        /// does
        #[arg(long, value_name = "WORDS", num_args = 0..=1, default_missing_value = "")]
        message: Option<String>,
    },
    /// Go back in time in a simulated cluster, or to a point in time
    #[command(group = clap::ArgGroup::new("where").args(["by", "to", "violation", "end"]).required(true))]
    Rewind {
        /// How far to go back
        #[arg(value_name = "DURATION", value_parser = limits::DURATION.duration_parser())]
        by: Option<Duration>,
        /// Go to this time after the start
        #[arg(long, value_name = "DURATION", value_parser = limits::DURATION.duration_parser())]
        to: Option<Duration>,
        /// Go to the first broken rule; the run continues to find it
        #[arg(long)]
        violation: bool,
        /// Go to the latest point in time
        #[arg(long)]
        end: bool,
    },
    /// Discard what happened after this point in time in a simulated cluster
    Branch,
    /// Print a link to this moment of a simulated cluster, for a browser and for `kafkarium replay`
    Url {
        /// The address at which you host the page
        #[arg(value_name = "PAGE", default_value = WEB_PAGE)]
        page: String,
    },
    /// Change the speed of the cluster's clock
    Speed {
        /// 1 is real time, 0.1 ten times slower
        speed: SpeedFactor,
    },
    /// Cut, delay, throttle and heal network links
    #[command(subcommand, visible_alias = "links")]
    Link(LinkFaultCommand),
    /// Drop single messages
    #[command(subcommand)]
    Drop(DropMessageCommand),
    /// Deliver, drop or delay a message in flight in a simulated cluster
    #[command(subcommand)]
    Message(InFlightMessageCommand),
    /// Pause a simulated cluster when a message of an API is sent: a breakpoint
    Break {
        /// The API; without it, --off removes every breakpoint
        #[arg(value_name = "API", required_unless_present = "off")]
        api: Option<ApiNameArg>,
        /// Remove the breakpoint
        #[arg(long)]
        off: bool,
    },
    /// What is aimed at clients.
    #[command(flatten)]
    ClientFault(ClientFaultCommand),
    /// Make disks slow, full or corrupt
    #[command(subcommand, visible_alias = "disks")]
    Disk(DiskFaultCommand),
    /// Set a broker's clock ahead or behind
    #[command(subcommand, visible_alias = "clocks")]
    Clock(ClockSkewCommand),
    /// Expire and replace the certificates of brokers
    #[command(subcommand, visible_alias = "certs")]
    Cert(CertCommand),
    /// List, remove and lock users, or change their passwords
    #[command(subcommand, visible_alias = "users")]
    User(UserLoginFaultCommand),
    /// Bring back a bug from Kafka's history in a simulated cluster
    Plant {
        /// The bug, as `kafkarium sim --mutants` lists it; `none` removes it
        #[arg(value_name = "BUG")]
        bug: MutantArg,
    },
    /// Inject random faults for a while, one at a time
    Chaos {
        /// The seed of the random faults: the same seed injects the same faults. The default is a
        /// new seed, which is printed
        #[arg(long, value_name = "N")]
        seed: Option<u64>,
        /// How long to inject faults
        #[arg(long = "for", value_name = "DURATION", default_value = "30s", value_parser = limits::DURATION.duration_parser())]
        lasts: Duration,
    },
    /// Remove every fault, and start every broker that is down
    Heal,
    /// Undo the last fault or change
    Undo {
        /// End only this fault, given as its command; `fault` means the last one, and leaves loads
        /// and readers running
        #[arg(value_name = "FAULT", trailing_var_arg = true)]
        fault: Vec<String>,
    },
    /// List, describe, create, alter and delete topics
    #[command(subcommand, visible_alias = "topics")]
    Topic(TopicCommand),
    /// Show and change settings of topics, groups and brokers
    #[command(subcommand, visible_alias = "configs")]
    Config(ConfigCommand),
    /// Move partitions to other brokers
    #[command(subcommand)]
    Reassign(ReassignCommand),
    /// Move all leaders and replicas off a running broker
    Drain {
        /// Which brokers.
        #[command(flatten)]
        who: BrokerSelector,
        /// Move the leaders only; the replicas stay and follow
        #[arg(long)]
        leaders: bool,
        /// How its copies move.
        #[command(flatten)]
        moving: ReassignOptions,
    },
    /// Spread partitions evenly over the running brokers and racks
    Spread {
        /// Topics to spread; the default is all
        #[arg(value_name = "TOPIC")]
        topics: Vec<String>,
        /// How they move.
        #[command(flatten)]
        moving: ReassignOptions,
    },
    /// Elect partition leaders
    #[command(subcommand)]
    Elect(ElectCommand),
    /// Show the metadata quorum
    #[command(subcommand)]
    Quorum(QuorumCommand),
    /// List, describe, reset and delete consumer groups
    #[command(subcommand, visible_alias = "groups")]
    Group(GroupCommand),
    /// List, describe and abort transactions
    #[command(subcommand, visible_alias = "transactions")]
    Transaction(TransactionCommand),
    /// List, explain, add and remove ACLs
    #[command(subcommand, visible_alias = "acls")]
    Acl(AclCommand),
    /// List, set and remove quotas of users and clients
    #[command(subcommand, visible_alias = "quotas")]
    Quota(QuotaCommand),
    /// Write records, once or at a steady rate
    Produce(ProduceOrStopCommand),
    /// Read records, once or as a member of a consumer group
    Consume(ConsumeCommand),
    /// Start the demo workload: producers, and a group of two consumers
    Demo,
    /// Check the cluster's health
    Status {
        /// Diagnose each problem, and each group that falls behind
        #[arg(long)]
        why: bool,
    },
    /// Show which applications write and read which topics, and where records wait
    Pipelines {
        /// Show this application in detail
        #[arg(value_name = "APPLICATION")]
        name: Option<String>,
        /// Which of its records.
        #[command(flatten)]
        tapping: ShowPipelineRecordsArgs,
    },
    /// Wait until a condition is true
    Wait {
        /// What has to be true.
        #[command(flatten)]
        predicate: ClusterPredicate,
        /// The timeout, on the clock of the cluster
        #[arg(long, value_name = "DURATION", default_value = "10s", value_parser = limits::DURATION.duration_parser())]
        within: Duration,
    },
    /// Fail unless a condition is true now
    Expect {
        /// What has to be true.
        #[command(flatten)]
        predicate: ClusterPredicate,
    },
    /// What is about the console itself.
    #[command(flatten)]
    Console(ConsoleCommand),
}

/// Whether a configuration key sets the retention, of a topic or of brokers.
fn is_retention_key(key: &str) -> bool {
    let key = key.strip_prefix("log.").unwrap_or(key);
    key.starts_with("retention.") || key == "cleanup.policy"
}

impl Command {
    /// How a command moves partitions, if it does.
    pub fn reassign_options(&self) -> Option<&ReassignOptions> {
        match self {
            Command::Drain { moving, .. }
            | Command::Spread { moving, .. }
            | Command::Topic(TopicCommand::Replicate { moving, .. })
            | Command::Reassign(
                ReassignCommand::Start { moving, .. } | ReassignCommand::Topic { moving, .. },
            ) => Some(moving),
            _ => None,
        }
    }

    /// Whether the command cancels every reassignment.
    pub fn cancels_all_reassignments(&self) -> bool {
        matches!(self, Command::Reassign(ReassignCommand::Cancel { partitions }) if partitions.is_empty())
    }

    /// Whether the command only shows what it would do.
    fn is_dry_run(&self) -> bool {
        self.reassign_options().is_some_and(|options| options.plan)
    }

    /// Whether the command has to wait for the cluster to do something, and so fails while time is
    /// paused.
    pub fn needs_running_clock(&self) -> bool {
        match self {
            planned if planned.is_dry_run() => false,
            Command::Stop { .. }
            | Command::Start { .. }
            | Command::Restart { .. }
            | Command::Consume(ConsumeCommand::Records(_) | ConsumeCommand::Join(_))
            | Command::Demo
            | Command::Chaos { .. }
            | Command::User(_)
            | Command::Drain { .. }
            | Command::Spread { .. }
            | Command::Elect(_)
            | Command::Wait { .. } => true,
            Command::Produce(produce) => matches!(produce, ProduceOrStopCommand::Records(_)),
            Command::Topic(topic) => {
                !matches!(topic, TopicCommand::List { .. } | TopicCommand::Describe { .. })
            }
            Command::Config(config) => matches!(config, ConfigCommand::Alter { .. }),
            Command::Reassign(reassign) => !matches!(reassign, ReassignCommand::List),
            Command::Broker(broker) => {
                !matches!(broker, BrokerCommand::List | BrokerCommand::Metrics)
            }
            Command::Acl(_) | Command::Quota(_) => !self.is_query(),
            _ => false,
        }
    }

    /// Whether the command only queries the cluster, so that it can be repeated.
    pub fn is_query(&self) -> bool {
        match self {
            Command::Status { .. }
            | Command::Pipelines { .. }
            | Command::Expect { .. }
            | Command::Quorum(_) => true,
            planned if planned.is_dry_run() => true,
            Command::ClientFault(command) => matches!(command, ClientFaultCommand::Requests { .. }),
            Command::Console(command) => matches!(command, ConsoleCommand::Xray { .. }),
            Command::Broker(broker) => {
                !matches!(broker, BrokerCommand::Add | BrokerCommand::Remove { .. })
            }
            Command::Topic(topic) => {
                matches!(topic, TopicCommand::List { .. } | TopicCommand::Describe { .. })
            }
            Command::Config(config) => !matches!(config, ConfigCommand::Alter { .. }),
            Command::Reassign(reassign) => matches!(reassign, ReassignCommand::List),
            Command::Transaction(transaction) => {
                !matches!(transaction, TransactionCommand::Abort { .. })
            }
            Command::Group(group) => !group.is_mutating(),
            Command::Acl(acl) => !acl.is_mutating(),
            Command::User(user) => {
                matches!(user, UserLoginFaultCommand::Scram(ScramUserCommand::List))
            }
            Command::Quota(quota) => matches!(quota, QuotaCommand::List),
            _ => false,
        }
    }

    /// Whether the command is for the viewer of a simulated cluster, and not for the cluster: it
    /// controls time, or names a moment.
    pub fn is_for_sim_viewer(&self) -> bool {
        use Command::{Branch, Break, Pause, Rewind, Run, Speed, Step, Url};
        matches!(
            self,
            Pause
                | Run { .. }
                | Speed { .. }
                | Step { .. }
                | Rewind { .. }
                | Branch
                | Break { .. }
                | Url { .. }
        )
    }

    /// Whether the command changes neither the cluster nor a file.
    pub fn is_read_only(&self) -> bool {
        match self {
            Command::Console(console) => console.is_read_only(),
            Command::Consume(ConsumeCommand::Records(consume)) => {
                consume.membership.group.is_none()
            }
            Command::Wait { .. } | Command::Url { .. } => true,
            other => other.is_query(),
        }
    }

    /// Whether the command destroys something that no other command restores. The console asks for
    /// confirmation.
    pub fn is_destructive(&self) -> bool {
        match self {
            Command::Powerloss { .. } | Command::Wipe { .. } => true,
            Command::Broker(broker) => matches!(broker, BrokerCommand::Remove { .. }),
            Command::Disk(disk) => matches!(disk, DiskFaultCommand::Corrupt { .. }),
            Command::Topic(topic) => {
                matches!(topic, TopicCommand::Delete { .. } | TopicCommand::DeleteRecords { .. })
            }
            Command::Elect(elect) => matches!(elect, ElectCommand::Unclean { .. }),
            Command::Group(group) => group.is_mutating(),
            Command::Transaction(transaction) => {
                matches!(transaction, TransactionCommand::Abort { .. })
            }
            // Clients that work today may be refused from then on.
            Command::Acl(acl) => matches!(acl, AclCommand::Remove(_)),
            Command::User(user) => {
                matches!(user, UserLoginFaultCommand::Scram(ScramUserCommand::Remove { .. }))
            }
            Command::Quota(quota) => matches!(quota, QuotaCommand::Remove { .. }),
            _ => false,
        }
    }

    /// The resource whose settings the command changes, the new values, and the names of the
    /// overrides that it removes.
    pub fn config_changes(&self) -> Option<(ConfigResourceArg, &[values::KeyValueArg], &[String])> {
        match self {
            Command::Config(ConfigCommand::Alter { entity, set, delete }) => {
                Some((entity.clone(), set, delete))
            }
            Command::Topic(TopicCommand::Alter { name, config, .. }) => {
                Some((ConfigResourceArg::Topic(name.clone()), config, &[]))
            }
            _ => None,
        }
    }

    /// Whether the command changes a retention setting, so that records may be deleted. Whether
    /// they are depends on the present values: see [`retention::Retention`].
    pub fn may_expire_records(&self) -> bool {
        let shortens = |setting: &values::KeyValueArg| {
            is_retention_key(&setting.key) && setting.value.trim() != "-1"
        };
        match self {
            Command::Topic(TopicCommand::Alter { config, .. }) => config.iter().any(shortens),
            Command::Config(ConfigCommand::Alter { set, delete, .. }) => {
                set.iter().any(shortens) || delete.iter().any(|key| is_retention_key(key))
            }
            _ => false,
        }
    }

    /// Whether the command destroys something, at once or by a retention. The command line names
    /// its cluster.
    pub fn deletes_data(&self) -> bool {
        self.is_destructive() || self.may_expire_records()
    }

    /// Whether no command can revert this one: it destroys data, may expire records, adds
    /// partitions or discards history. The console asks for confirmation; piped lines do not.
    pub fn is_irreversible(&self) -> bool {
        let grows = matches!(self, Command::Topic(TopicCommand::Alter { partitions: Some(_), .. }));
        grows || self.deletes_data() || matches!(self, Command::Branch)
    }

    /// The command with the values of a broker's secret settings hidden, for output and storage.
    pub fn redacted(mut self) -> Command {
        if let Command::Config(ConfigCommand::Alter {
            entity: ConfigResourceArg::Broker(_) | ConfigResourceArg::Brokers,
            set,
            ..
        }) = &mut self
        {
            for setting in set.iter_mut().filter(|setting| secrets::is_secret(&setting.key)) {
                setting.value = secrets::HIDDEN_VALUE.to_owned();
            }
        }
        if let Command::Undo { fault } = &mut self {
            fault.iter_mut().for_each(|word| *word = redact_line(word));
        }
        self
    }

    /// The word after `undo` that means the last fault, whatever was started since.
    pub const LAST_FAULT: &str = "fault";

    /// Whether this command does everything that the pending `undo` would do.
    pub fn supersedes_undo(&self, undo: &Command) -> bool {
        match (self, undo) {
            (
                Command::Start { who: BrokerSelector::Ids(done) },
                Command::Start { who: BrokerSelector::Ids(pending) },
            )
            | (
                Command::Resume { who: BrokerSelector::Ids(done) },
                Command::Resume { who: BrokerSelector::Ids(pending) },
            ) => pending.iter().all(|id| done.contains(id)),
            _ => self == undo,
        }
    }

    /// The opposite of this command, if it follows from the command alone. Only the host knows
    /// earlier settings, replica lists and faults.
    pub fn undo_command(&self) -> Option<Command> {
        match self {
            Command::Stop { who: brokers }
            | Command::Kill { who: brokers }
            | Command::Powerloss { who: brokers, .. } => {
                match brokers {
                    BrokerSelector::Ids(_) => Some(Command::Start { who: brokers.clone() }),
                    // The leader or controller has changed since: only the host knows which broker
                    // to start.
                    BrokerSelector::LeaderOf(_)
                    | BrokerSelector::ReplicasOf(..)
                    | BrokerSelector::Nodes
                    | BrokerSelector::Controller
                    | BrokerSelector::Controllers
                    | BrokerSelector::CoordinatorOf(_)
                    | BrokerSelector::Rack(_)
                    | BrokerSelector::Suspended
                    | BrokerSelector::Killed => None,
                }
            }
            Command::Suspend { who: brokers @ BrokerSelector::Ids(_) } => {
                Some(Command::Resume { who: brokers.clone() })
            }
            Command::Resume { who: brokers @ BrokerSelector::Ids(_) } => {
                Some(Command::Suspend { who: brokers.clone() })
            }
            Command::Pause => Some(Command::Run { far: RunCommandDuration::Unlimited }),
            Command::Run { far: RunCommandDuration::Unlimited } => Some(Command::Pause),
            Command::Link(link) => match link {
                LinkFaultCommand::Heal { .. } => None,
                LinkFaultCommand::Hold { link } => {
                    Some(Command::Link(LinkFaultCommand::Release { link: link.clone() }))
                }
                other => Some(Command::Link(LinkFaultCommand::Heal {
                    link: other.link_selector().clone(),
                })),
            },
            Command::Disk(
                DiskFaultCommand::Slow { who: brokers, .. }
                | DiskFaultCommand::Full { who: brokers }
                | DiskFaultCommand::Fail { who: brokers },
            ) => Some(Command::Disk(DiskFaultCommand::Heal { who: brokers.clone() })),
            Command::Clock(ClockSkewCommand::Skew(ClockSkewArgs { brokers, .. })) => {
                let skew = values::SkewMillis { millis: 0 };
                Some(Command::Clock(ClockSkewCommand::Skew(ClockSkewArgs {
                    brokers: brokers.clone(),
                    skew,
                })))
            }
            Command::Produce(ProduceOrStopCommand::Records(produce))
                if produce.records.rate.is_some() =>
            {
                let name = produce.workload_name().to_owned();
                Some(Command::Produce(ProduceOrStopCommand::Stop { name: Some(name) }))
            }
            Command::Produce(ProduceOrStopCommand::Control {
                name,
                action: LoadControlAction::Pause,
            }) => {
                let resume = ProduceOrStopCommand::Control {
                    name: name.clone(),
                    action: LoadControlAction::Resume,
                };
                Some(Command::Produce(resume))
            }
            Command::Consume(consume) => consume.undo_command().map(Command::Consume),
            Command::Demo => {
                Some(Command::Produce(ProduceOrStopCommand::Stop { name: Some("demo".to_owned()) }))
            }
            Command::ClientFault(fault) => fault.undo_command().map(Command::ClientFault),
            Command::Cert(cert) => cert.undo_command().map(Command::Cert),
            Command::User(user) => user.undo_command().map(Command::User),
            Command::Plant { bug: MutantArg(Some(_)) } => {
                Some(Command::Plant { bug: MutantArg(None) })
            }
            Command::Break { api: Some(api), off } => {
                Some(Command::Break { api: Some(*api), off: !off })
            }
            _ => None,
        }
    }
}
