//! The commands that a user has run on a cluster.
//!
//! Not here: their format in a lesson (`lessons`).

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

/// The commands that were run on a cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterCommandHistory {
    /// How many brokers it had at the start.
    pub brokers: u8,
    pub dedicated_controllers: u8,
    /// The seed of a simulated cluster.
    pub seed: Option<u64>,
    /// The commands, the oldest first.
    pub entries: Vec<CommandHistoryEntry>,
    /// The users' topics that exist, each as the command that creates one like it.
    pub topics: Vec<TopicCommand>,
    /// The present cluster time.
    pub now: Duration,
}
