//! The commands that a user has run on a cluster.
//!
//! Not here: their format in a lesson (`lessons`).

use kafkarium_base::config::Timing;
use kafkarium_command::racks::Racks;
use kafkarium_command::values::KeyValueArg;
use kafkarium_command::{Command, TopicCommand};
use std::time::Duration;

/// A command that was run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CommandHistoryEntry {
    /// When it began, in cluster time.
    pub started_at: Duration,
    /// When it ended.
    pub ended_at: Duration,
    pub command: Command,
}

/// What a cluster was started with, besides its numbers of nodes.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ClusterSetup {
    pub racks: Racks,
    pub timing: Timing,
    /// Broker settings by Kafka's name, also secret ones. The last of a name counts.
    pub settings: Vec<KeyValueArg>,
    /// Whether it has TLS and users, as with `--secure`.
    pub is_secure: bool,
}

/// The commands that were run on a cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterCommandHistory {
    /// How many brokers it had at the start.
    pub brokers: u8,
    pub dedicated_controllers: u8,
    pub setup: ClusterSetup,
    /// The seed of a simulated cluster.
    pub seed: Option<u64>,
    /// The commands, the oldest first.
    pub entries: Vec<CommandHistoryEntry>,
    /// The users' topics that exist, each as the command that creates one like it.
    pub topics: Vec<TopicCommand>,
    /// The present cluster time.
    pub now: Duration,
}
