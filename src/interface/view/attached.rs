//! An attached cluster: whether it may be changed, the age of the data, and what is missing.
//!
//! Invariant: missing data has a reason and the right that would provide it; all other data is
//! shown.
//!
//! Not here: the data itself, which is the same as for a hosted cluster.

use kafkarium_protocol::ids::BrokerId;
use serde::{Deserialize, Serialize};

/// The state of the connection to an attached cluster: whether it may be changed, the age of its
/// data, and what is missing.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct AttachedClusterStatus {
    /// Whether commands may change the cluster.
    pub may_change: bool,
    /// Whether they may change only what a lesson has created, and inject faults.
    pub is_limited_to_lesson: bool,
    /// Whether its entry in `clusters.toml` forbids changes.
    pub is_locked: bool,
    /// Whether its certificates are not checked: another server could pose as the cluster.
    pub is_insecure: bool,
    /// Whether it is reached with TLS or a login: Kafka's own tools need a file for that.
    pub needs_config: bool,
    /// The age of the newest response of any broker, in milliseconds. `None`: none has arrived yet.
    pub last_response_age_ms: Option<u64>,
    /// The error of each address while no broker answers; empty otherwise.
    pub connection_errors: Vec<(String, String)>,
    /// One of those errors is a refused login.
    pub is_login_refused: bool,
    pub missing: Vec<UnavailableClusterData>,
    /// It has no metadata quorum, as with ZooKeeper. That is no fault.
    pub has_no_quorum: bool,
    /// Brokers that have not answered since the first request to them: the start of the outage is
    /// unknown.
    pub silent_from_start: Vec<BrokerId>,
    /// No broker that answers gets a response from a controller. That alone does not show that
    /// there is none.
    pub is_controller_silent: bool,
    /// A request for data in view has no response yet.
    pub is_loading: bool,
    /// The groups whose committed offsets were never requested.
    pub unmeasured_groups: usize,
    /// The groups whose committed offsets were requested too long ago to describe the present.
    pub stale_groups: usize,
    /// Whether its node command can cut links.
    pub cuts_links: bool,
    /// What a rolling restart waits for: `broker 1 is missing from 12 ISRs, with a lag of 4,200`.
    pub restart_progress: Option<String>,
    /// The first fault, while it waits for the user to confirm the cluster's name.
    pub fault_prompt: Option<FaultPrompt>,
    /// The last time that its addresses have led to another cluster than before.
    pub replacement: Option<ClusterReplacement>,
}

/// A cluster with another id has taken the place of an attached one. Both texts lack a full stop.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterReplacement {
    /// What has happened, with both ids.
    pub summary: String,
    /// What has ended with the old cluster.
    pub consequences: String,
}

/// A fault that is about to stop a real server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FaultPrompt {
    /// Each prompt of a cluster has another one.
    pub id: u64,
    /// The command.
    pub line: String,
}

/// Data that is missing.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct UnavailableClusterData {
    pub kind: AttachedClusterDataKind,
    /// The reason, as Kafka's error if there is one: `CLUSTER_AUTHORIZATION_FAILED`.
    pub reason: String,
    /// The right that would provide it: `Describe on the cluster shows it`. Empty: the user can do
    /// nothing.
    pub remedy: String,
}

/// Kinds of data that a cluster may refuse.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum AttachedClusterDataKind {
    /// The topics themselves.
    Topics,
    /// The replicas and the ISR of partitions, of which only the leader is shown.
    Replicas,
    /// High watermarks and log ends.
    Offsets,
    /// The log end offset of each follower.
    FollowerOffsets,
    /// Sizes of logs, and the brokers' disks.
    Sizes,
    /// The controller and the metadata quorum.
    Quorum,
    /// Consumer groups.
    Groups,
    Transactions,
    /// Producers of a partition.
    Producers,
    /// Settings of topics and brokers.
    Settings,
    /// Reassignments that are in progress.
    Reassignments,
}

impl AttachedClusterDataKind {
    pub fn label(self) -> &'static str {
        match self {
            AttachedClusterDataKind::Topics => "topics",
            AttachedClusterDataKind::Replicas => "replicas",
            AttachedClusterDataKind::Offsets => "offsets",
            AttachedClusterDataKind::FollowerOffsets => "the followers' log ends",
            AttachedClusterDataKind::Sizes => "sizes of logs and disks",
            AttachedClusterDataKind::Quorum => "the metadata quorum",
            AttachedClusterDataKind::Groups => "groups",
            AttachedClusterDataKind::Transactions => "transactions",
            AttachedClusterDataKind::Producers => "producers",
            AttachedClusterDataKind::Settings => "settings",
            AttachedClusterDataKind::Reassignments => "moves of partitions",
        }
    }
}
