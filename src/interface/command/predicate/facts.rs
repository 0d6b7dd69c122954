//! What a source knows about a cluster. The observer and the simulator's world are such sources.
//!
//! Invariant: a source draws no conclusion. The rules of conditions, selectors and `status` exist
//! once, in this crate.
//!
//! Not here: those rules (`mod.rs`, `partitions.rs`, `selector_resolution.rs`).

use super::{
    Count, GroupPredicateValues, PartitionMetric, PartitionProblem, PipelinePredicateDirection,
    RecordMetric,
};
use crate::{CoordinatorLookup, PartitionArg};
use kafkarium_base::config::TopicConfig;
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::ids::BrokerId;
use std::collections::BTreeSet;
use std::sync::Arc;

/// What the process of a node does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NodeActivity {
    /// Clients can get an answer from it.
    Responsive,
    /// It does not answer clients yet.
    Starting,
    Suspended,
    /// It has ended. In an attached cluster: it does not answer.
    Ended,
}

/// A broker or a dedicated controller.
#[derive(Debug, Clone, Copy)]
pub struct NodeFacts<'a> {
    pub id: BrokerId,
    pub rack: Option<&'a str>,
    pub activity: NodeActivity,
    /// For how long it has been suspended or ended, in milliseconds.
    pub down_for_ms: u64,
    /// It does not answer this machine, but its attached cluster counts it as alive.
    pub is_only_listed: bool,
}

/// A partition, as the newest metadata has it.
#[derive(Debug, Clone, Copy)]
pub struct PartitionFacts<'a> {
    pub topic: &'a str,
    pub number: i32,
    /// Its leader, if that serves clients.
    pub leader: Option<BrokerId>,
    /// The leader that the metadata names, also if it does not answer.
    pub metadata_leader: Option<BrokerId>,
    /// The preferred leader comes first.
    pub replicas: &'a [BrokerId],
    pub isr: &'a [BrokerId],
    pub elr: &'a [BrokerId],
    /// Whether the ISR is smaller than the replication factor.
    pub is_under_replicated: bool,
    /// The smallest ISR that accepts a write with `acks=all`; `None` if it is unknown.
    pub min_isr: Option<usize>,
}

/// What has become of the writes of a load or an application.
#[derive(Debug, Clone)]
pub struct ProducerFacts {
    pub acked: Count,
    /// By the last reports of the ledger and the audit, which may be behind the logs.
    pub lost: Count,
    /// The records that it has given up, skipped or abandoned.
    pub failed: Count,
    /// The longest wait of a record so far, also of one that still waits, in milliseconds.
    pub longest_latency_ms: Count,
}

/// The facts of a cluster at one moment. `None` from a method means that the value is unknown.
pub trait ClusterFacts {
    /// Whether the source sees the cluster only as a client does.
    fn is_attached(&self) -> bool {
        false
    }

    /// `broker.session.timeout.ms`.
    fn session_timeout_ms(&self) -> u64;

    /// All brokers and dedicated controllers, by id.
    fn node_facts(&self) -> Vec<NodeFacts<'_>>;

    /// How many brokers run and are not fenced.
    fn alive_count(&self) -> usize;

    /// The present voters of the metadata quorum.
    fn voters(&self) -> Vec<BrokerId>;

    /// The active controller; `None` if there is none.
    fn controller(&self) -> Option<BrokerId>;

    /// The newest epoch of the metadata quorum that a node knows.
    fn quorum_epoch(&self) -> Option<i32>;

    /// What the group coordinator and the transaction coordinator know of a name, in this order.
    fn look_up_coordinators(&self, name: &str) -> [CoordinatorLookup; 2];

    /// How many faults are active.
    fn fault_count(&self) -> usize;

    /// One partition; `None` if there is none of that name.
    fn partition_facts(&self, partition: &PartitionArg) -> Option<PartitionFacts<'_>>;

    /// All partitions, in any order.
    fn all_partitions(&self) -> Box<dyn Iterator<Item = PartitionFacts<'_>> + '_>;

    /// How many partitions have a problem by their [`PartitionFacts`], if the source keeps that
    /// number. It saves a large cluster a scan for each poll.
    fn tally(&self, _problem: PartitionProblem) -> Option<u64> {
        None
    }

    /// A number of a partition, as the leader's replica or a broker's own has it.
    fn partition_metric(
        &self,
        metric: PartitionMetric,
        partition: &PartitionArg,
        on: Option<BrokerId>,
    ) -> Option<i64>;

    /// The effective settings of a topic.
    fn topic_config(&self, topic: &str) -> Option<TopicConfig>;

    /// The longest outage of a topic's partitions so far, in milliseconds.
    fn longest_outage_ms(&self, topic: &str) -> Count;

    /// A number of records by the last reports of the ledger and the audit, which may be behind the
    /// logs.
    fn record_count(&self, metric: RecordMetric) -> Count;

    /// The loads and the applications that have produced.
    fn producer_names(&self) -> BTreeSet<Arc<str>>;

    /// One of those producers; `None` for any other name.
    fn producer_facts(&self, name: &str) -> Option<ProducerFacts>;

    /// A consumer group; `None` if there is none of that name, or no coordinator responds.
    fn group_metrics(&self, group: &str) -> Option<GroupPredicateValues>;

    /// How often our consumers of a group have processed a record again; `None` if none of them
    /// has processed one.
    fn reprocessed_records(&self, group: &str) -> Option<u64>;

    /// The number of requests of an API from the clients that match a pattern.
    fn request_count(&self, _client: &str, _api: ApiKey) -> Option<u64> {
        None
    }

    /// The applications that write or read a topic, by name; `None` if there is no such topic.
    fn applications_using_topic(
        &self,
        access: PipelinePredicateDirection,
        topic: &str,
    ) -> Option<Vec<String>>;

    /// The leader of a partition; `Some(None)` if it has none that serves clients.
    fn leader(&self, partition: &PartitionArg) -> Option<Option<BrokerId>> {
        Some(self.partition_facts(partition)?.leader)
    }
}
