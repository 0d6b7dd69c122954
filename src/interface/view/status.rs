//! The JSON of `status`, from which its OpenAPI schema is derived too.
//!
//! Invariant: the names of fields and schemas are an interface for programs.
//!
//! Not here: the text of `status`, and what counts as healthy (`cluster/common/status.rs`).

use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;
use utoipa::ToSchema;

/// The state of the cluster. Some fields exist for hosted clusters only, others for monitored
/// clusters only.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Status)]
pub struct StatusReport {
    /// The state of each broker, by id: `Running`, `Killed`, `Suspended`.
    pub brokers: BTreeMap<String, String>,
    /// The state of each dedicated controller, by id, if there are any.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub dedicated_controllers: BTreeMap<String, String>,
    /// The active controller; `None` if there is none.
    #[schema(required)]
    pub controller: Option<i32>,
    /// `None` if no broker responds.
    #[schema(required)]
    pub partitions: Option<PartitionCountsReport>,
    /// The rack of each broker, by id; `None` without racks.
    #[schema(value_type = Option<BTreeMap<String, String>>)]
    pub racks: Option<Value>,
    #[schema(inline)]
    pub health: ClusterHealth,
    /// The brokers whose disk is full, if there are any.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub full_disks: Vec<i32>,
    /// Sentences about the problems that the other fields do not show, such as writes that are
    /// refused.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub problems: Vec<String>,
    /// A replaced leader that still claims its partitions.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub zombie: Option<ZombieLeader>,
    /// The address of the HTTP API, if there is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub http: Option<String>,
    /// Only from the command `status --why`: the findings and their causes.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Object)]
    pub why: Option<Value>,

    /// Hosted clusters only: true while the brokers are paused, and otherwise missing.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub paused: bool,
    /// Hosted clusters only: the number of active faults; `None` while an incident conceals it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<usize>)]
    pub faults: Option<Option<u64>>,
    /// Hosted clusters only: the records of the program's own producers; `None` if there are none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<RecordCounts>)]
    pub records: Option<Option<RecordCounts>>,

    /// Monitored clusters only: the name.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub cluster: Option<String>,
    /// Monitored clusters only: addresses that do not respond.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub silence: Option<Vec<UnreachableAddress>>,
    /// Monitored clusters only: data that cannot be read.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub not_seen: Option<Vec<UnseenPart>>,
}

/// The health of a cluster, in one word.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum ClusterHealth {
    /// Every broker answers and has space, no controller is missing, and every partition has a
    /// leader and all its replicas in sync.
    Healthy,
    /// Something is wrong.
    Degraded,
    /// No broker answers.
    #[serde(rename = "silent")]
    Unreachable,
}

/// Numbers of partitions.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = PartitionCounts)]
pub struct PartitionCountsReport {
    /// All partitions.
    #[schema(value_type = usize)]
    pub all: u64,
    /// Partitions without a leader.
    #[schema(value_type = usize)]
    pub leaderless: u64,
    /// Under-replicated partitions.
    #[schema(value_type = usize)]
    pub under_replicated: u64,
    /// The smaller count of the metadata, while ISRs still list a broker that is down.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = usize)]
    pub under_replicated_in_metadata: Option<u64>,
    /// Monitored clusters only: partitions with a reassignment in progress.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = usize)]
    pub moving: Option<u32>,
}

/// The records of the program's own producers.
#[derive(Debug, Clone, Copy, Serialize, ToSchema)]
pub struct RecordCounts {
    /// Acknowledged records.
    #[schema(value_type = usize)]
    pub acked: u64,
    /// Acknowledged records that can no longer be read, including those of other producers.
    #[schema(value_type = usize)]
    pub lost: u64,
    /// Acknowledged records that can be read more than once.
    #[schema(value_type = usize)]
    pub duplicated: u64,
    /// Acknowledged records in another order than they were written in.
    #[schema(value_type = usize)]
    pub reordered: u64,
}

/// A broker that acts as the leader of partitions that have a later one.
#[derive(Debug, Serialize, ToSchema)]
pub struct ZombieLeader {
    pub broker: i32,
    /// The number of these partitions.
    #[schema(value_type = usize)]
    pub partitions: u32,
    /// The name of one of them.
    pub example: String,
}

/// An address that does not respond.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Silence)]
pub struct UnreachableAddress {
    /// `HOST:PORT`.
    pub address: String,
    /// The reason as a sentence.
    pub why: String,
}

/// Data that cannot be read from a monitored cluster.
#[derive(Debug, Clone, Serialize, ToSchema)]
#[schema(as = Unseen)]
pub struct UnseenPart {
    /// The missing data.
    pub part: String,
    /// The reason.
    pub why: String,
    /// The permission that is needed.
    #[schema(required)]
    pub right: Option<String>,
    /// The command that grants the permission.
    #[schema(required)]
    pub grant: Option<String>,
}
