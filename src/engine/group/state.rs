//! The states of a classic group, and the start of a rebalance. Snapshots describe every kind of
//! group with them.

use kafkarium_base::time::Instant;
use serde::{Deserialize, Serialize};

/// The state of a group (`ClassicGroupState`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ClassicGroupState {
    /// It has no members, but may have offsets.
    Empty,
    /// It waits for its members to join.
    PreparingRebalance,
    /// It waits for the leader's assignment.
    CompletingRebalance,
    /// All members have their assignment.
    Stable,
}

impl ClassicGroupState {
    /// Kafka's name for it.
    pub fn name(self) -> &'static str {
        match self {
            ClassicGroupState::Empty => "Empty",
            ClassicGroupState::PreparingRebalance => "PreparingRebalance",
            ClassicGroupState::CompletingRebalance => "CompletingRebalance",
            ClassicGroupState::Stable => "Stable",
        }
    }
}

/// A rebalance that was started.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RebalanceStart {
    /// When it started, in the coordinator's time.
    pub at: Instant,
    /// The generation that it ended.
    pub generation: i32,
    pub cause: String,
}
