//! The state of groups for people: state, members and their partitions, committed offsets, and the
//! latest rebalances with their causes. The lag is not here, because the partition leaders have the
//! log end offsets.

use crate::group::consumer::image::ConsumerGroupState;
use crate::group::consumer::record::MemberReconciliationState;
use crate::group::image::CommittedOffsetMap;
use crate::group::state::{ClassicGroupState, RebalanceStart};
use kafkarium_base::time::Instant;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// One member of a group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupMemberSnapshot {
    pub member: Arc<str>,
    /// Its `group.instance.id`, if it is a static member.
    pub instance: Option<Arc<str>>,
    pub client_id: Arc<str>,
    /// The host of its client.
    pub host: Arc<str>,
    /// The subscribed topics, sorted, or the regular expression for them; empty unless it is a
    /// consumer.
    pub subscribes: Vec<Arc<str>>,
    /// When its session expires; `None` while one of its requests waits, which keeps the session
    /// alive.
    pub expires_at: Option<Instant>,
    /// How long it may be silent, in milliseconds.
    pub session_timeout_ms: u64,
    /// The rebalance timeout, for rejoining or for revoking partitions, in milliseconds.
    pub rebalance_timeout_ms: u64,
    /// Topics and partitions that it owns, if it is a consumer.
    pub owns: Vec<(String, i32)>,
    /// In a consumer group: how far it is.
    pub progress: Option<MemberReconciliation>,
    /// In a Streams group: its tasks, as Kafka Streams writes them (`0_1`), the active ones first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tasks: Vec<String>,
}

/// How far a member of a consumer group (KIP-848) is on its way to its target.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberReconciliation {
    pub epoch: i32,
    pub state: MemberReconciliationState,
    /// Topics and partitions that it has to revoke, and may still use.
    #[serde(rename = "gives_back")]
    pub pending_revocation: Vec<(String, i32)>,
    /// Topics and partitions that it is to have in the end.
    pub target: Vec<(String, i32)>,
    /// It uses the classic protocol.
    pub is_classic: bool,
}

/// The additional state of a consumer group (KIP-848).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConsumerGroupSnapshot {
    pub state: ConsumerGroupState,
    /// The number of changes of members, subscriptions and topics.
    pub epoch: i32,
    pub target_epoch: i32,
}

/// One group, as its coordinator has it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupSnapshot {
    /// Its name.
    pub group: Arc<str>,
    /// Its partition of `__consumer_offsets`.
    pub partition: i32,
    /// Its state; for a consumer group the most similar one of a classic group.
    pub state: ClassicGroupState,
    /// The latest end of its state: then members are removed that did not rejoin, or did not send
    /// SyncGroup.
    pub state_ends_at: Option<Instant>,
    /// The additional state of a consumer group; `None` for a classic one.
    pub consumer: Option<ConsumerGroupSnapshot>,
    pub protocol_type: Option<Arc<str>>,
    /// The protocol that was chosen; of a consumer group its assignor.
    pub protocol: Option<Arc<str>>,
    /// Its generation, or its epoch.
    pub generation: i32,
    /// The member that computes the assignment.
    pub leader: Option<Arc<str>>,
    /// Its members, by id.
    pub members: Vec<GroupMemberSnapshot>,
    /// The committed offsets, by topic and partition.
    pub offsets: CommittedOffsetMap,
    /// The last rebalances that this coordinator saw, the latest last.
    pub rebalances: Vec<RebalanceStart>,
}
