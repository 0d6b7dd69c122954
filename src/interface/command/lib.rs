//! The command language: every command that a user, a lesson, a program or a test can send to a
//! cluster.
//!
//! There is one type, [`Command`], one parser (for lines and for words) and one source of
//! documentation ([`command_docs`]): `?`, `--help`, the manual pages and the console's `:` prompt
//! print the same texts.
//!
//! `habits/` translates the forms of other tools. `placement/` plans moves of replicas, and
//! `record_filter/` parses and applies conditions on records. `time.rs` parses every time that
//! people type, `positions.rs` distinguishes offsets from timestamps, and `limits.rs` has the
//! largest value of each quantity. `pasted_text.rs` names the characters of editors in a line that
//! does not parse.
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
mod advice;
mod broker_selector;
pub mod client_faults;
mod command_line;
mod common_flags;
mod completion;
mod console;
mod consume;
pub mod decimal;
mod display;
mod documentation;
mod entrance;
pub mod habits;
mod help;
mod help_texts;
mod json_reply;
pub mod kafka_tools;
pub mod limits;
pub mod manual;
mod multiword_args;
mod name_list;
mod parser;
mod partition_target;
mod pasted_text;
mod pipeline_records;
pub mod placement;
pub mod positions;
pub mod predicate;
mod produce;
mod properties;
mod quoting;
pub mod racks;
pub mod record_filter;
mod records;
mod reply;
mod reply_data;
pub mod retention;
#[cfg(test)]
mod round_trip_tests;
mod security;
mod selector_resolution;
pub mod setting_lists;
mod subcommands;
#[cfg(test)]
mod tests;
pub mod time;
pub mod timeouts;
mod units;
pub mod values;

pub use access::{AclCommand, QuotaCommand, ScramUserCommand};
pub use advice::advice_for_error;
pub use broker_selector::BrokerSelector;
pub use common_flags::add_common_flags;
pub use completion::{
    CommandCompletionSource, CompletionCandidate, LineCompletion, QUOTA_KEYS, argument_candidates,
    complete,
};
pub use console::{ClientLibrary, ConsoleCommand, PartitionSortArg};
pub use consume::{
    AcknowledgeTypeArg, AutoOffsetReset, BackgroundConsumerSpec, ConsumeCommand, ConsumeOptions,
    GroupMembershipArgs, GroupProtocolArg,
};
pub use documentation::{ArgumentDoc, CommandDoc};
pub use entrance::{Entrance, EntranceDefaults};
pub use help::{add_help_texts, build_grammar, command_docs};
pub use json_reply::{CommandReplyJson, execute_line};
pub use name_list::NameListArgs;
pub use parser::{
    CommandParseError, GROUP_START_ADVICE, parse_line, parse_words, redact_line, split_words,
};
pub use partition_target::PartitionTarget;
pub use pasted_text::{describe_lookalikes, explain_pasted_text, parse_topic_name};
pub use pipeline_records::ShowPipelineRecordsArgs;
pub use predicate::ClusterPredicate;
pub use produce::{
    CompressionArg, LoadControlAction, ProduceOrStopCommand, ProduceRecordOptions,
    ProduceRecordsCommandArgs, parse_acks,
};
pub use properties::{CommandRole, CommandRoute};
pub use quoting::{UnfinishedLine, quote_word, split_first_word};
pub use records::{
    Acks, DisplayRecord, NULL_ESCAPE, ProduceFormInput, RawRecordFields, RecordTransaction,
    RecordsVerb, decode_byte_escapes,
};
pub use reply::{ConsoleCommandOutcome, PartialResult, Reply};
pub use reply_data::ReplyData;
pub use security::{CertCommand, UserLoginFaultCommand};
pub use selector_resolution::{
    CoordinatorLookup, awaits_election, resolve_brokers, resolve_selector,
};
pub use subcommands::{
    ApiMessageSelector, BrokerCommand, ClockSkewArgs, ClockSkewCommand, ConfigCommand,
    ConfigResourceArg, DiskFaultCommand, DropMessageCommand, DroppedMessageDirection, ElectCommand,
    GroupCommand, InFlightMessageCommand, LinkFaultCommand, OnOff, QuorumCommand, ReassignCommand,
    ReassignOptions, RunCommandDuration, StatusOptions, TopicCommand, TransactionCommand,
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
        /// The brokers.
        #[command(flatten)]
        who: BrokerSelector,
    },
    /// Kill a broker's process, like kill -9
    Kill {
        /// The brokers.
        #[command(flatten)]
        who: BrokerSelector,
    },
    /// Cut a broker's power
    Powerloss {
        /// The brokers.
        #[command(flatten)]
        who: BrokerSelector,
        /// Lose every write that is not synced; without it, a simulated disk keeps a random part
        #[arg(long)]
        lose_unsynced: bool,
    },
    /// Replace a broker's disk with an empty one
    Wipe {
        /// The brokers.
        #[command(flatten)]
        who: BrokerSelector,
    },
    /// Suspend a broker's process, like SIGSTOP
    Suspend {
        /// The brokers.
        #[command(flatten)]
        who: BrokerSelector,
    },
    /// Resume a suspended broker
    Resume {
        /// The brokers.
        #[command(flatten)]
        who: BrokerSelector,
    },
    /// Start a broker that is down
    Start {
        /// The brokers.
        #[command(flatten)]
        who: BrokerSelector,
    },
    /// Restart brokers one after the other, and wait until each is back in its ISRs; start those
    /// that are down
    Restart {
        /// The brokers.
        #[command(flatten)]
        who: BrokerSelector,
        /// Keep each broker down for this long, as a reboot does; without it, each starts at once
        #[arg(long, value_name = "DURATION", value_parser = limits::DURATION.duration_parser())]
        down_for: Option<Duration>,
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
    /// Faults that affect clients.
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
        /// The brokers.
        #[command(flatten)]
        who: BrokerSelector,
        /// Move the leaders only; the replicas stay and follow
        #[arg(long)]
        leaders: bool,
        /// The throttle and batch size of the moves.
        #[command(flatten)]
        moving: ReassignOptions,
    },
    /// Spread partitions evenly over the running brokers and racks
    Spread {
        /// Topics to spread; the default is all
        #[arg(value_name = "TOPIC", value_parser = parse_topic_name)]
        topics: Vec<String>,
        /// The throttle and batch size of the moves.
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
    #[command(subcommand, visible_alias = "groups", alias = "consumer-groups")]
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
    Status(StatusOptions),
    /// Show which applications write and read which topics, and where records wait
    Pipelines {
        /// Show this application in detail
        #[arg(value_name = "APPLICATION")]
        name: Option<String>,
        /// The application's records to show.
        #[command(flatten)]
        tapping: ShowPipelineRecordsArgs,
    },
    /// Wait until a condition is true
    Wait {
        /// The condition.
        #[command(flatten)]
        predicate: ClusterPredicate,
        /// The timeout, on the clock of the cluster
        #[arg(long, value_name = "DURATION", default_value = "10s", value_parser = limits::DURATION.duration_parser())]
        within: Duration,
    },
    /// Fail unless a condition is true now
    Expect {
        /// The condition.
        #[command(flatten)]
        predicate: ClusterPredicate,
    },
    /// Commands that only a console executes.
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
}
