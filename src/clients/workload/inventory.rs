//! What a cluster holds and which applications use it, at one moment. The checks of an incident
//! compare two of these.
//!
//! Not here: the comparison (`kafkarium_player`).

use crate::ledger::WorkloadOffsets;
use kafkarium_base::config::TopicConfig;
use kafkarium_client::metadata::TopicPartition;
use kafkarium_command::predicate::{ClusterFacts, PartitionMetric};
use kafkarium_command::{BackgroundConsumerSpec, PartitionArg, ProduceRecordsCommandArgs};
use kafkarium_view::FaultId;
use std::collections::{BTreeMap, BTreeSet};

/// The background clients that commands have started and that run, and the records of all of them
/// so far.
#[derive(Debug, Clone, Default)]
pub struct WorkloadInventory {
    /// Each with the number of its acknowledged records.
    pub producers: Vec<(ProduceRecordsCommandArgs, u64)>,
    pub consumers: Vec<BackgroundConsumerSpec>,
    pub offsets: WorkloadOffsets,
}

/// The state of a cluster that a repair may harm. Unknown values are missing.
#[derive(Debug, Clone, Default)]
pub struct ClusterInventory {
    pub workload: WorkloadInventory,
    /// The number of replicas of each partition with acknowledged records.
    pub replica_counts: BTreeMap<TopicPartition, usize>,
    /// The settings of their topics.
    pub configs: BTreeMap<String, TopicConfig>,
    /// The log start offsets of those partitions.
    pub log_starts: BTreeMap<TopicPartition, i64>,
    /// The committed offsets of each group that has read records or has a background consumer.
    pub committed: BTreeMap<String, BTreeMap<TopicPartition, i64>>,
    /// Acknowledged records that a failover has lost.
    pub lost: u64,
    pub faults: BTreeSet<FaultId>,
}

impl ClusterInventory {
    /// Reads the values of the partitions and groups that a workload uses.
    pub fn collect(
        cluster: &dyn ClusterFacts,
        workload: WorkloadInventory,
        faults: BTreeSet<FaultId>,
        lost: u64,
    ) -> ClusterInventory {
        let mut inventory = ClusterInventory { lost, faults, ..ClusterInventory::default() };

        for partition in workload.offsets.partitions() {
            let named =
                PartitionArg { topic: partition.topic.clone(), partition: partition.partition };
            if let Some(facts) = cluster.partition_facts(&named) {
                inventory.replica_counts.insert(partition.clone(), facts.replicas.len());
            }
            if let Some(config) = cluster.topic_config(&partition.topic) {
                inventory.configs.insert(partition.topic.clone(), config);
            }
            if let Some(offset) =
                cluster.partition_metric(PartitionMetric::LogStartOffset, &named, None)
            {
                inventory.log_starts.insert(partition.clone(), offset);
            }
        }

        let mut groups = workload.offsets.groups();
        groups.extend(
            workload
                .consumers
                .iter()
                .filter_map(|consumer| consumer.consume.membership.group.as_deref()),
        );
        for group in groups {
            let offsets =
                cluster.group_metrics(group).into_iter().flat_map(|values| values.committed);
            let offsets = offsets.map(|(named, offset)| {
                (TopicPartition::new(&named.topic, named.partition), offset)
            });
            inventory.committed.insert(group.to_owned(), offsets.collect());
        }

        ClusterInventory { workload, ..inventory }
    }
}
