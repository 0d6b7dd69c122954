//! The replicas of a partition in detail, for the Partition screen and the scene.
//!
//! Not here: the rows of the Cluster screen (`partition`), where logs diverge (`replica`), and
//! texts.

use super::super::Observer;
use super::detail::{PastTruncation, ReportedReplicaLogDetail, UNKNOWN_OFFSET};
use super::partition::{BrokerAvailability, ObservedPartition, liveness_of};
use crate::observation::brokers::ObservedBrokers;
use crate::observation::clients::ClientReader;
use crate::observation::clients::coordinator_snapshots::CoordinatorSnapshots;
use crate::observation::coverage::Coverage;
use crate::observation::detail::PartitionDetailTracker;
use crate::observation::partition::LivenessByBroker;
use crate::observation::partitions::ObservedPartitions;
use kafkarium_engine::observe::ReplicaRole;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{
    ClusterTime, PartitionDetailRequest, PartitionDetailView, PartitionName, ProducerDetailView,
    ReplicaLogView, ReplicaView, SCENE_PARTITIONS_MAX, SceneTopicView, TruncationStage,
    TruncationView,
};
use std::sync::Arc;

/// How long a truncation is shown at least, in milliseconds of cluster time.
const TRUNCATION_SHOWN_MS: u64 = 1_500;

/// Builds the details of partitions.
pub(crate) struct PartitionDetailReader<'a> {
    is_attached: bool,
    time: ClusterTime,
    brokers: &'a ObservedBrokers,
    liveness: &'a LivenessByBroker,
    partitions: &'a ObservedPartitions,
    coverage: &'a Coverage,
    log_details: &'a PartitionDetailTracker,
    coordinated: &'a CoordinatorSnapshots,
    clients: ClientReader<'a>,
}

impl<'a> PartitionDetailReader<'a> {
    pub(crate) fn new(observer: &'a Observer) -> PartitionDetailReader<'a> {
        PartitionDetailReader {
            is_attached: observer.host.is_attached(),
            time: observer.timeline.time(),
            brokers: &observer.brokers,
            liveness: observer.brokers.liveness(),
            partitions: &observer.partitions,
            coverage: &observer.coverage,
            log_details: &observer.log_details,
            coordinated: observer.coordinators.snapshots(),
            clients: ClientReader::new(observer),
        }
    }

    /// The details of a partition; `None` if it does not exist.
    pub(crate) fn partition_detail_view(
        &self,
        request: &PartitionDetailRequest,
    ) -> Option<Box<PartitionDetailView>> {
        let partition =
            self.partitions.by_name(&request.partition.topic, request.partition.partition)?;
        let row = partition.row(self.liveness, self.coverage);
        let replicas: Vec<_> =
            row.replicas.iter().map(|replica| self.replica_log_view(partition, replica)).collect();

        // Producers and transactions are shown as the leader knows them.
        let of_leader = partition
            .state
            .leader
            .and_then(|leader| self.log_report(partition, leader))
            .map(|report| &report.detail);
        let producers =
            of_leader.iter().flat_map(|detail| &detail.producers).map(|known| ProducerDetailView {
                state: *known,
                transactional_id: self
                    .coordinated
                    .transactional_id_of_producer(self.liveness, known.summary.producer_id),
            });

        let (previous, next) = self.partitions.neighbours(&row.name);
        Some(Box::new(PartitionDetailView {
            is_attached: self.is_attached,
            previous,
            next,
            leader: partition.state.leader,
            leader_epoch: row.leader_epoch,
            isr: row.isr,
            elr: row.elr,
            min_isr: self.known_min_isr(partition),
            high_watermark: row.high_watermark,
            records_per_s: row.records_per_s,
            stalled_since_ms: row.stalled_since_ms,
            writes: self.brokers.write_state_of(partition),
            last_stable_offset: of_leader
                .map(|detail| detail.last_stable_offset)
                .filter(|at| *at != UNKNOWN_OFFSET),
            reason: row.reason,
            producers: producers.collect(),
            producer_count: of_leader.map(|detail| detail.producer_count),
            truncation: self.truncation_view(partition, &replicas),
            follower_readers: self.clients.follower_fetch_consumers(partition),
            name: row.name,
            replicas,
        }))
    }

    /// The effective `min.insync.replicas`; 0 if an attached cluster has not returned the setting.
    fn known_min_isr(&self, partition: &ObservedPartition) -> u32 {
        if !self.coverage.is_polled() {
            return partition.min_isr;
        }

        let settings = self.coverage.topic_settings(&partition.name.topic).unwrap_or_default();
        let setting = settings.iter().find(|setting| setting.name == "min.insync.replicas");
        let min_isr = setting.and_then(|setting| setting.value.as_ref()?.parse().ok()).unwrap_or(0);
        let replicas = u32::try_from(partition.state.replicas.len()).unwrap_or(u32::MAX);
        replicas.max(partition.min_isr).min(min_isr)
    }

    /// The details that a broker has reported of its log, if they are of this partition.
    fn log_report(
        &self,
        partition: &ObservedPartition,
        broker: BrokerId,
    ) -> Option<&ReportedReplicaLogDetail> {
        self.log_details.report(broker).filter(|report| report.detail.partition == partition.id)
    }

    fn replica_log_view(
        &self,
        partition: &ObservedPartition,
        replica: &ReplicaView,
    ) -> ReplicaLogView {
        let log = self.log_report(partition, replica.broker);
        let reported_epochs =
            || Some(partition.replica_report(replica.broker)?.epochs.as_ref()?.as_slice().into());
        // An attached cluster does not report batches.
        let batches = if self.is_attached { None } else { log.map(|log| Arc::clone(&log.batches)) };

        ReplicaLogView {
            broker: replica.broker,
            role: replica.role,
            leader_epoch: partition
                .replica_report(replica.broker)
                .map(|report| report.leader_epoch),
            log_start: replica.log_start,
            log_end: replica.log_end,
            committed_end: partition.committed_end(replica.broker),
            in_isr: replica.in_isr,
            behind: replica.behind,
            last_caught_up: replica.last_caught_up,
            diverges_at: replica.log_end.and(partition.predicted_truncation(replica.broker)),
            batches_from: log.map_or(0, |log| log.detail.from),
            batches,
            epochs: log
                .map(|log| Arc::clone(&log.epochs))
                .or_else(reported_epochs)
                .unwrap_or_default(),
        }
    }

    /// A partition and its neighbours; `None` if it does not exist.
    pub(crate) fn scene_topic_view(&self, name: &PartitionName) -> Option<SceneTopicView> {
        let id = self.partitions.by_name(&name.topic, name.partition)?.id.topic;
        let first = name.partition - name.partition % SCENE_PARTITIONS_MAX;
        let partition_count = self.partitions.names_in_topic(&name.topic).count();
        let mut topic = SceneTopicView { id, partition_count, ..SceneTopicView::missing() };

        for number in first..first + SCENE_PARTITIONS_MAX {
            let Some(partition) = self.partitions.by_name(&name.topic, number) else { continue };
            let request =
                PartitionDetailRequest { partition: partition.name.clone(), from: 0, to: 0 };
            let detail = *self.partition_detail_view(&request)?;

            if let Some(leader) = detail.leader
                && !self.is_attached
            {
                for &broker in &partition.state.replicas {
                    let role = partition.replica_report(broker).map(|report| report.role);
                    if broker != leader && role == Some(ReplicaRole::Leader) {
                        topic.old_leaders.push((number, broker));
                    }
                }
            }
            topic
                .partitions
                .push((detail, partition.row(self.liveness, self.coverage).leader_changed_ms));
        }
        Some(topic)
    }

    /// The truncation that a diverged replica still has to make, or else the partition's last one.
    fn truncation_view(
        &self,
        partition: &ObservedPartition,
        replicas: &[ReplicaLogView],
    ) -> Option<TruncationView> {
        let leader = partition.state.leader;
        let leader_epoch = partition.state.leader_epoch;

        let coming = replicas
            .iter()
            .find_map(|replica| Some((replica, replica.diverges_at?, replica.log_end?)));
        if let Some((replica, to, from)) = coming {
            let is_up =
                matches!(liveness_of(self.liveness, replica.broker), BrokerAvailability::Up { .. });
            let knows_new_leader = replica.leader_epoch.is_some_and(|epoch| epoch >= leader_epoch);
            let stage = if is_up && knows_new_leader {
                TruncationStage::FindingDivergence
            } else {
                TruncationStage::Diverged
            };
            let epoch = replica.epoch_at(from - 1);
            let broker = replica.broker;
            return Some(TruncationView {
                broker,
                leader,
                from,
                to,
                epoch,
                leader_epoch,
                stage,
                at_ms: None,
                is_over: false,
            });
        }

        let PastTruncation { broker, from, to, epoch, at_ms } =
            *self.log_details.last_truncation(partition.id)?;
        let replica = replicas.iter().find(|replica| replica.broker == broker)?;
        let is_fresh = self.time.at_ms.saturating_sub(at_ms) < TRUNCATION_SHOWN_MS;
        let stage = if is_fresh || (replica.log_end? <= to && !replica.in_isr) {
            TruncationStage::Truncated
        } else {
            TruncationStage::Rejoining
        };
        let is_over = stage == TruncationStage::Rejoining && replica.in_isr;
        Some(TruncationView {
            broker,
            leader,
            from,
            to,
            epoch,
            leader_epoch,
            stage,
            at_ms: Some(at_ms),
            is_over,
        })
    }
}
