//! The commands with two words (`topic create`, `link cut`).
//!
//! Invariants: the comment of a command is its summary, and that of an argument its help, in every
//! help text. A command has the same arguments in every interface.
//!
//! Not here: values of several words (`multiword_args.rs`), descriptions and examples (`help.rs`).

use super::broker_selector::BrokerSelector;
use super::predicate::ClusterPredicate;
use super::values::{
    ApiKeyArg, ByteRate, KeyValueArg, LinkSelector, PartitionArg, Percentage, ReplicaAssignmentArg,
    ResetPosition, SkewMillis,
};
use crate::parse_topic_name;
use crate::{NameListArgs, PartitionTarget, limits};
use clap::{Arg, ArgAction, Args, Subcommand};
use std::time::Duration;

/// The subcommands of `broker`.
#[derive(Debug, Clone, PartialEq, Eq, Subcommand)]
pub enum BrokerCommand {
    /// Add a broker to the cluster
    Add,
    /// Remove a broker from the cluster
    Remove {
        /// The brokers.
        #[command(flatten)]
        who: BrokerSelector,
    },
    /// Show how long the brokers' writes take, and when they last got messages
    Metrics,
    /// Show a broker's address, rack, log directories, what it leads, and its settings
    Describe {
        /// The broker's id
        #[arg(value_name = "BROKER", value_parser = crate::values::parse_broker_id)]
        id: kafkarium_protocol::ids::BrokerId,
    },
    /// List the brokers and their state
    #[command(visible_alias = "ls")]
    List,
}

/// The options of `status`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Args)]
pub struct StatusOptions {
    /// Diagnose each problem, and each group that falls behind
    #[arg(long)]
    pub why: bool,
    /// How long --why observes the cluster [default: up to 3s, and 18s if a group has a lag]
    #[arg(long = "for", value_name = "DURATION", requires = "why")]
    #[arg(value_parser = limits::DURATION.duration_parser())]
    pub observe_for: Option<Duration>,
}

/// How long `run` lets the cluster's clock run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RunCommandDuration {
    /// Until `pause`.
    Unlimited,
    /// For this duration; then the cluster pauses.
    For(Duration),
    /// Until a condition is true; then the cluster pauses.
    Until(ClusterPredicate),
}

/// The subcommands of `link`.
#[derive(Debug, Clone, PartialEq, Eq, Subcommand)]
pub enum LinkFaultCommand {
    /// Cut a link: no packet passes
    Cut {
        #[command(flatten)]
        link: LinkSelector,
    },
    /// Delay everything sent over a link
    Delay {
        #[command(flatten)]
        link: LinkSelector,
        /// The delay
        #[arg(value_name = "DURATION", value_parser = limits::DELAY.duration_parser())]
        by: Duration,
        /// A random delay on top, up to this much
        #[arg(long, value_name = "DURATION", value_parser = limits::DELAY.duration_parser())]
        jitter: Option<Duration>,
    },
    /// Lose a share of the packets on a link
    Lose {
        #[command(flatten)]
        link: LinkSelector,
        /// The share of messages
        #[arg(value_name = "PERCENT")]
        share: Percentage,
    },
    /// Reorder a share of the messages on a link
    Reorder {
        #[command(flatten)]
        link: LinkSelector,
        /// The share of messages
        #[arg(value_name = "PERCENT")]
        share: Percentage,
    },
    /// Hold messages back until `link release`
    Hold {
        #[command(flatten)]
        link: LinkSelector,
    },
    /// Release the messages that a link holds back
    Release {
        #[command(flatten)]
        link: LinkSelector,
    },
    /// Limit the throughput of a link
    Throttle {
        #[command(flatten)]
        link: LinkSelector,
        /// The limit, in bytes per second
        #[arg(value_name = "BYTES/s")]
        rate: ByteRate,
    },
    /// Remove every fault of a link
    Heal {
        #[command(flatten)]
        link: LinkSelector,
    },
}

impl LinkFaultCommand {
    /// The links that the command applies to.
    pub fn link_selector(&self) -> &LinkSelector {
        match self {
            LinkFaultCommand::Cut { link }
            | LinkFaultCommand::Delay { link, .. }
            | LinkFaultCommand::Lose { link, .. }
            | LinkFaultCommand::Reorder { link, .. }
            | LinkFaultCommand::Hold { link }
            | LinkFaultCommand::Release { link }
            | LinkFaultCommand::Throttle { link, .. }
            | LinkFaultCommand::Heal { link } => link,
        }
    }
}

/// Selects the request or the response of an API.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DroppedMessageDirection {
    /// The request does not arrive.
    Request,
    /// The request is executed, and its response does not arrive.
    Response,
}

/// `response of Produce`: a kind of message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ApiMessageSelector {
    /// Whether it is the request or the response.
    pub direction: DroppedMessageDirection,
    /// The API of the message.
    pub api: ApiKeyArg,
}

/// The subcommands of `drop`.
#[derive(Debug, Clone, PartialEq, Eq, Subcommand)]
pub enum DropMessageCommand {
    /// Drop the next request or response of an API
    Next {
        /// The API and the direction of the message.
        #[command(flatten)]
        traffic: ApiMessageSelector,
        /// Only at this broker; the default is the broker that gets the next one
        #[arg(long, value_name = "BROKER")]
        broker: Option<BrokerSelector>,
        /// Number of messages to drop
        #[arg(long, value_name = "N", default_value_t = 1, value_parser = limits::COUNTER.count_parser::<u32>(1))]
        count: u32,
    },
}

/// The subcommands of `message`, for messages in flight.
#[derive(Debug, Clone, PartialEq, Eq, Subcommand)]
pub enum InFlightMessageCommand {
    /// Deliver a message in flight now
    Deliver {
        /// The message's number on the Wire screen
        #[arg(value_name = "N")]
        id: u64,
    },
    /// Drop a message in flight
    Drop {
        /// The message's number on the Wire screen
        #[arg(value_name = "N")]
        id: u64,
    },
    /// Delay a message in flight
    Delay {
        /// The message's number on the Wire screen
        #[arg(value_name = "N")]
        id: u64,
        /// The delay
        #[arg(value_name = "DURATION", value_parser = limits::DELAY.duration_parser())]
        by: Duration,
    },
}

/// The subcommands of `disk`.
#[derive(Debug, Clone, PartialEq, Eq, Subcommand)]
pub enum DiskFaultCommand {
    /// Delay every write to a disk
    Slow {
        /// The brokers.
        #[command(flatten)]
        who: BrokerSelector,
        /// The delay of each write
        #[arg(value_name = "DURATION", value_parser = limits::DELAY.duration_parser())]
        by: Duration,
    },
    /// Fill a disk: every write fails
    Full {
        /// The brokers.
        #[command(flatten)]
        who: BrokerSelector,
    },
    /// Fail every read and write of a disk
    Fail {
        /// The brokers.
        #[command(flatten)]
        who: BrokerSelector,
    },
    /// Flip a byte of a stored record batch
    Corrupt {
        /// The brokers.
        #[command(flatten)]
        who: BrokerSelector,
        /// The partition; the default is the largest
        #[arg(long, value_name = "PARTITION")]
        partition: Option<PartitionArg>,
        /// An offset in the batch; the default is the last batch
        #[arg(long, value_name = "OFFSET", requires = "partition", value_parser = clap::value_parser!(i64).range(0..))]
        offset: Option<i64>,
    },
    /// Remove the faults of a disk, except corrupt data
    Heal {
        /// The brokers.
        #[command(flatten)]
        who: BrokerSelector,
    },
}

/// The subcommands of `clock`.
#[derive(Debug, Clone, PartialEq, Eq, Subcommand)]
pub enum ClockSkewCommand {
    /// Set a broker's wall clock ahead or behind; +0s corrects it
    Skew(ClockSkewArgs),
}

/// The brokers whose clock is skewed, and the amount.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClockSkewArgs {
    pub brokers: BrokerSelector,
    /// The offset from the true time.
    pub skew: SkewMillis,
}

/// The subcommands of `group`.
#[derive(Debug, Clone, PartialEq, Eq, Subcommand)]
pub enum GroupCommand {
    /// List the consumer groups
    #[command(visible_alias = "ls")]
    List {
        /// The pattern, and whether only names are printed.
        #[command(flatten)]
        listed: NameListArgs,
        /// Add the columns MEMBERS and LAG
        #[arg(long, conflicts_with = "names_only")]
        lag: bool,
    },
    /// Show a group's state, members, committed offsets and lag
    Describe {
        /// The group
        #[arg(value_name = "GROUP")]
        name: String,
    },
    /// Show the offsets to which a group would be reset, and reset it with --execute
    #[command(args = reset_flags())]
    Reset {
        /// The group
        #[arg(value_name = "GROUP")]
        name: String,
        /// The topic, or one of its partitions: orders-2
        #[arg(value_name = "TOPIC", value_parser = parse_topic_name, required_unless_present = "all_topics")]
        topic: Option<String>,
        /// Reset only this partition of the topic
        #[arg(long, value_name = "N", value_parser = clap::value_parser!(i32).range(0..))]
        partition: Option<i32>,
        /// `--to` or `--shift-by`.
        #[command(flatten)]
        to: ResetPosition,
        /// Reset the group; without this option its offsets stay
        #[arg(long)]
        execute: bool,
    },
    /// Delete groups and their committed offsets
    #[command(visible_alias = "rm")]
    Delete {
        /// The groups
        #[arg(value_name = "GROUP", required = true)]
        names: Vec<String>,
        /// Skip a group that does not exist, instead of failing
        #[arg(long)]
        if_exists: bool,
    },
    /// Delete the committed offsets of a group in one topic
    DeleteOffsets {
        /// The group
        #[arg(value_name = "GROUP")]
        name: String,
        /// The topic
        #[arg(value_name = "TOPIC", value_parser = parse_topic_name)]
        topic: String,
    },
}

/// The flags of `group reset` that need no field: `--all-topics` stands for a missing topic, and
/// `--dry-run` for a missing `--execute`.
fn reset_flags() -> [Arg; 2] {
    let all_topics = Arg::new("all_topics")
        .long("all-topics")
        .conflicts_with_all(["topic", "partition"])
        .help("Reset the group in every topic for which it has committed offsets");
    let dry_run = Arg::new("dry_run").long("dry-run").conflicts_with("execute").hide(true);
    [all_topics, dry_run].map(|flag| flag.action(ArgAction::SetTrue))
}

impl GroupCommand {
    /// The command that deletes one group.
    pub fn delete(name: impl Into<String>) -> GroupCommand {
        GroupCommand::Delete { names: vec![name.into()], if_exists: false }
    }

    /// Whether it changes the group, and does not only show it.
    pub fn is_mutating(&self) -> bool {
        match self {
            GroupCommand::List { .. } | GroupCommand::Describe { .. } => false,
            GroupCommand::Reset { execute, .. } => *execute,
            GroupCommand::Delete { .. } | GroupCommand::DeleteOffsets { .. } => true,
        }
    }

    /// The partition that a reset names, if it is not for a whole topic. A topic whose name looks
    /// like that of a partition comes first.
    pub fn partition_to_reset(&self, is_topic: impl Fn(&str) -> bool) -> Option<PartitionArg> {
        match self {
            GroupCommand::Reset { topic: Some(topic), partition: Some(partition), .. } => {
                Some(PartitionArg { topic: topic.clone(), partition: *partition })
            }
            GroupCommand::Reset { topic: Some(topic), .. } if !is_topic(topic) => {
                topic.parse().ok()
            }
            _ => None,
        }
    }
}

/// The subcommands of `transaction`.
#[derive(Debug, Clone, PartialEq, Eq, Subcommand)]
pub enum TransactionCommand {
    /// List the transactional ids
    #[command(visible_alias = "ls")]
    List,
    /// Show the state, producer, coordinator and partitions of a transactional id
    Describe {
        /// The transactional id
        #[arg(value_name = "TRANSACTIONAL-ID")]
        name: String,
    },
    /// Abort an open transaction and fence its producer
    #[command(group = clap::ArgGroup::new("which").args(["name", "partition"]).required(true))]
    Abort {
        /// The transactional id
        #[arg(value_name = "TRANSACTIONAL-ID")]
        name: Option<String>,
        /// The partition of a hanging transaction, which no coordinator knows
        #[arg(long, value_name = "PARTITION", requires = "start_offset")]
        partition: Option<PartitionArg>,
        /// The first offset of the hanging transaction
        #[arg(long, value_name = "OFFSET", requires = "partition")]
        start_offset: Option<i64>,
    },
}

/// The subcommands of `topic`.
#[derive(Debug, Clone, PartialEq, Eq, Subcommand)]
pub enum TopicCommand {
    /// List the topics
    #[command(visible_alias = "ls")]
    List {
        /// The pattern, and whether only names are printed.
        #[command(flatten)]
        listed: NameListArgs,
        /// Include internal topics
        #[arg(long)]
        internal: bool,
    },
    /// Show a topic's partitions: leader, leader epoch, replicas, in-sync replicas, offsets
    Describe {
        /// The topic, or a partition of it
        #[arg(value_name = "TOPIC", value_parser = parse_topic_name)]
        name: String,
    },
    /// Create a topic
    Create {
        /// The name of the topic
        // Not `TOPIC`: the names of those that exist would be offered, and one of them taken for
        // what is typed.
        #[arg(value_name = "NEW-TOPIC", value_parser = parse_topic_name)]
        name: String,
        /// Number of partitions [default: the brokers' num.partitions]
        #[arg(long, value_name = "N", value_parser = limits::PARTITIONS.count_parser::<i32>(1))]
        partitions: Option<i32>,
        /// Replication factor [default: the brokers' default.replication.factor]
        #[arg(long, value_name = "N", value_parser = limits::REPLICAS.count_parser::<i16>(1))]
        replicas: Option<i16>,
        /// Replica assignment, partition by partition: 1:2:3,2:3:1
        #[arg(long, value_name = "IDS", conflicts_with_all = ["partitions", "replicas"])]
        assignment: Option<ReplicaAssignmentArg>,
        /// A topic setting; separate several with commas
        #[arg(long = "set", value_name = "KEY=VALUE")]
        config: Vec<KeyValueArg>,
        /// Succeed without a change if the topic exists
        #[arg(long)]
        if_not_exists: bool,
    },
    /// Add partitions to a topic, or change its settings
    #[command(group = clap::ArgGroup::new("change").args(["partitions", "config"]).required(true).multiple(true))]
    Alter {
        /// The topic
        #[arg(value_name = "TOPIC", value_parser = parse_topic_name)]
        name: String,
        /// The new number of partitions
        #[arg(long, value_name = "N", value_parser = limits::PARTITIONS.count_parser::<i32>(1))]
        partitions: Option<i32>,
        /// A topic setting; separate several with commas
        #[arg(long = "set", value_name = "KEY=VALUE")]
        config: Vec<KeyValueArg>,
    },
    /// Change the replication factor of a topic
    Replicate {
        /// The topic
        #[arg(value_name = "TOPIC", value_parser = parse_topic_name)]
        name: String,
        /// The new replication factor
        #[arg(value_name = "N", value_parser = limits::REPLICAS.count_parser::<u16>(1))]
        replicas: u16,
        /// The throttle and batch size of the moves.
        #[command(flatten)]
        moving: ReassignOptions,
    },
    /// Delete topics and their records
    #[command(visible_alias = "rm")]
    Delete {
        /// The topics
        #[arg(value_name = "TOPIC", value_parser = parse_topic_name, required = true)]
        names: Vec<String>,
        /// Skip a topic that does not exist, instead of failing
        #[arg(long)]
        if_exists: bool,
    },
    /// Delete the oldest records of a partition
    DeleteRecords {
        /// The partition.
        #[command(flatten)]
        target: PartitionTarget,
        /// Delete the records below this offset [default: the high watermark]
        #[arg(long, value_name = "OFFSET", value_parser = clap::value_parser!(i64).range(0..))]
        before: Option<i64>,
    },
    /// Delete all records of a topic, and keep the topic
    Empty {
        /// The topic
        #[arg(value_name = "TOPIC", value_parser = parse_topic_name)]
        name: String,
    },
}

impl TopicCommand {
    /// The command that deletes one topic.
    pub fn delete(name: impl Into<String>) -> TopicCommand {
        TopicCommand::Delete { names: vec![name.into()], if_exists: false }
    }
}

/// A resource with settings: `topic orders`, `group billing`, `broker 2`, `brokers`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ConfigResourceArg {
    Topic(String),
    /// A consumer group (KIP-848).
    Group(String),
    /// A subscription of clients' metrics (KIP-714).
    ClientMetrics(String),
    /// One broker. [`resolve_selector`](crate::resolve_selector) replaces its role with its id.
    Broker(BrokerSelector),
    /// The default of all brokers.
    Brokers,
}

/// The subcommands of `config`.
#[derive(Debug, Clone, PartialEq, Eq, Subcommand)]
pub enum ConfigCommand {
    /// Show settings and where each value is set
    Describe {
        /// The resource whose settings are shown.
        #[command(flatten)]
        entity: ConfigResourceArg,
        /// Include defaults
        #[arg(long)]
        all: bool,
    },
    /// Change settings
    #[command(group = clap::ArgGroup::new("change").args(["set", "delete"]).required(true).multiple(true))]
    Alter {
        /// The resource whose settings are changed.
        #[command(flatten)]
        entity: ConfigResourceArg,
        /// Set a value; separate several with commas
        #[arg(long, value_name = "KEY=VALUE")]
        set: Vec<KeyValueArg>,
        /// Return to the default; separate several with commas
        #[arg(long, value_name = "KEY", value_delimiter = ',')]
        delete: Vec<String>,
    },
}

/// The options of every command that moves partitions.
#[derive(Debug, Clone, PartialEq, Eq, Args, Default)]
pub struct ReassignOptions {
    /// Show what would move, how much data is copied and how long that takes; move nothing
    #[arg(long = "dry-run")]
    pub plan: bool,
    /// Limit replication from and to each broker to this rate until the moves end
    #[arg(long, value_name = "SIZE/s")]
    pub throttle: Option<ByteRate>,
    /// Move at most N partitions at the same time [default: all]
    #[arg(long, value_name = "N", value_parser = limits::COUNTER.count_parser::<u32>(1))]
    pub batch: Option<u32>,
}

fn parse_partition_arg(text: &str) -> Result<PartitionArg, String> {
    text.parse().map_err(|reason| format!("{reason}, or `reassign topic` for all of a topic"))
}

/// The subcommands of `reassign`.
#[derive(Debug, Clone, PartialEq, Eq, Subcommand)]
pub enum ReassignCommand {
    /// Move partitions to the given brokers
    Start {
        /// The partitions
        #[arg(required = true, value_name = "PARTITION", value_parser = parse_partition_arg)]
        partitions: Vec<PartitionArg>,
        /// The new replicas, the preferred leader first: 2,3,1 or 'followers of orders-0,4'
        #[arg(long, value_name = "BROKERS", required = true, value_delimiter = ',')]
        to: Vec<BrokerSelector>,
        /// The throttle and batch size of the moves.
        #[command(flatten)]
        moving: ReassignOptions,
    },
    /// Spread all partitions of topics over the given brokers
    Topic {
        /// The topics
        #[arg(required = true, value_name = "TOPIC", value_parser = parse_topic_name)]
        topics: Vec<String>,
        /// The brokers: 1,2,3,4 or 'outside rack a'
        #[arg(long, value_name = "BROKERS", required = true, value_delimiter = ',')]
        to: Vec<BrokerSelector>,
        /// The throttle and batch size of the moves.
        #[command(flatten)]
        moving: ReassignOptions,
    },
    /// Show the moves in progress
    #[command(visible_alias = "ls")]
    List,
    /// Cancel moves and return to the old replicas
    Cancel {
        /// The partitions; the default is all
        #[arg(value_name = "PARTITION")]
        partitions: Vec<PartitionArg>,
    },
}

/// The subcommands of `elect`.
#[derive(Debug, Clone, PartialEq, Eq, Subcommand)]
pub enum ElectCommand {
    /// Elect the preferred leaders
    Preferred {
        /// The partitions; the default is all
        #[arg(value_name = "PARTITION")]
        partitions: Vec<PartitionArg>,
    },
    /// Cause a split vote in the metadata quorum of a simulated cluster
    Align,
    /// Elect a leader that is not in sync (unclean leader election)
    Unclean {
        /// The partitions
        #[arg(required = true, value_name = "PARTITION")]
        partitions: Vec<PartitionArg>,
    },
}

/// The subcommands of `quorum`.
#[derive(Debug, Clone, PartialEq, Eq, Subcommand)]
pub enum QuorumCommand {
    /// Show the quorum's leader, epoch, high watermark, voters and observers
    Describe,
}

/// `on` or `off`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum OnOff {
    /// on
    On,
    /// off
    Off,
}
