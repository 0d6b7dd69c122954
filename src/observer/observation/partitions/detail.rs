//! The replicas of the selected partition in detail, and the last truncation of every partition.
//!
//! Invariants: brokers return the details of a log only for the partition that a screen shows. Truncations come from
//! events, so they are known later too. Whether two logs diverge follows from their leader epochs, as in the brokers
//! (KIP-101, KIP-279), and is checked only against a leader in the newest epoch, because the reports of two brokers are
//! never from the same moment.
//!
//! Not here: the rows of the Cluster screen (`partition`), and texts.

use super::super::Observer;
use super::partition::{BrokerAvailability, ObservedPartition, ObservedReplica, liveness_of};
use kafkarium_base::log_summary::BatchSummary;
use kafkarium_engine::io::{LogReader, StoreLogSummary};
use kafkarium_engine::observe::{BrokerSnapshot, PartitionOffsetRange, ReplicaLogOutline, ReplicaRole};
use kafkarium_engine::replica::moves::current_logs;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_view::{
    PartitionDetailRequest, PartitionDetailView, PartitionName, ProducerDetailView, ReplicaLogView, ReplicaView,
    SCENE_PARTITIONS_MAX, SceneTopicView, TruncationStage, TruncationView, epoch_at,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Arc;

/// The maximum number of partitions whose last truncation is kept.
const TRUNCATIONS_MAX: usize = 1_000;
/// How long a truncation is shown at least, in milliseconds of cluster time.
const TRUNCATION_SHOWN_MS: u64 = 1_500;

/// The maximum number of batches that are shown from a store.
const BATCHES_MAX: usize = 400;
/// An unknown last stable offset.
const UNKNOWN_OFFSET: i64 = -1;

/// A broker's report of its log in detail.
#[derive(Debug, Clone, Serialize, Deserialize)]
struct ReportedReplicaLogDetail {
    batches: Arc<[BatchSummary]>,
    epochs: Arc<[(i32, i64)]>,
    /// The rest of the report.
    #[serde(rename = "inside")]
    detail: ReplicaLogOutline,
}

/// A truncation that happened.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct PastTruncation {
    broker: BrokerId,
    from: i64,
    to: i64,
    epoch: Option<i32>,
    at_ms: u64,
}

/// The log details that brokers report of the selected partition, and the last truncation of each partition.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct PartitionDetailTracker {
    #[serde(rename = "looked_into")]
    selected: Option<PartitionId>,
    #[serde(rename = "told", with = "crate::once::values")]
    reports: BTreeMap<BrokerId, Arc<ReportedReplicaLogDetail>>,
    /// The ranges that were last read from the stores of brokers that do not answer.
    read: BTreeMap<BrokerId, PartitionOffsetRange>,
    #[serde(rename = "cuts")]
    truncations: BTreeMap<PartitionId, PastTruncation>,
}

impl PartitionDetailTracker {
    /// Selects the partition that brokers report in detail. The details of the last one are kept until another is selected: a broker that has
    /// ended since cannot report them again.
    fn select(&mut self, partition: Option<PartitionId>) {
        self.selected = partition;
        let is_of_another = |report: &Arc<ReportedReplicaLogDetail>| {
            partition.is_some_and(|partition| report.detail.partition != partition)
        };
        if self.reports.values().any(is_of_another) {
            self.reports.clear();
        }
    }

    /// Applies the details that a broker reports.
    pub(crate) fn apply_snapshot(&mut self, snapshot: &BrokerSnapshot) {
        if let Some(detail) = snapshot.log_detail.as_ref().filter(|detail| Some(detail.partition) == self.selected) {
            self.read.remove(&snapshot.broker);
            self.store_report(snapshot.broker, detail);
        }
    }

    fn store_report(&mut self, broker: BrokerId, detail: &ReplicaLogOutline) {
        let is_same = |report: &Arc<ReportedReplicaLogDetail>| {
            let known = &report.detail;
            (known.partition, known.from, known.last_stable_offset, known.producer_count)
                == (detail.partition, detail.from, detail.last_stable_offset, detail.producer_count)
                && known.producers == detail.producers
                && *report.batches == *detail.batches
                && *report.epochs == *detail.epochs
        };
        if !self.reports.get(&broker).is_some_and(is_same) {
            let batches = detail.batches.as_slice().into();
            let epochs = detail.epochs.as_slice().into();
            let detail = ReplicaLogOutline { batches: Vec::new(), epochs: Vec::new(), ..detail.clone() };
            self.reports.insert(broker, Arc::new(ReportedReplicaLogDetail { batches, epochs, detail }));
        }
    }

    /// Its size in memory, without the data that it shares with another.
    pub(crate) fn unshared_bytes(&self, other: &PartitionDetailTracker) -> usize {
        let is_own = |(id, report): &(&BrokerId, &Arc<ReportedReplicaLogDetail>)| {
            !other.reports.get(id).is_some_and(|other| Arc::ptr_eq(other, report))
        };
        let bytes_of = |report: &Arc<ReportedReplicaLogDetail>| {
            let producers = report.detail.producers.capacity() * 128;
            size_of::<ReportedReplicaLogDetail>()
                + size_of_val(&*report.batches)
                + size_of_val(&*report.epochs)
                + producers
        };
        let own: usize = self.reports.iter().filter(is_own).map(|(_, report)| bytes_of(report)).sum();
        own + self.truncations.len() * (size_of::<PastTruncation>() + 32)
    }

    /// Stores the truncation of a log.
    pub(crate) fn record_truncation(
        &mut self,
        broker: BrokerId,
        partition: PartitionId,
        from: i64,
        to: i64,
        at_ms: u64,
    ) {
        let report = self.reports.get(&broker).filter(|report| report.detail.partition == partition);
        let epoch = report.and_then(|report| epoch_at(&report.epochs, from - 1));
        if self.truncations.len() >= TRUNCATIONS_MAX
            && !self.truncations.contains_key(&partition)
            && let Some(oldest) = self.truncations.iter().min_by_key(|(_, cut)| cut.at_ms).map(|(id, _)| *id)
        {
            self.truncations.remove(&oldest);
        }
        self.truncations.insert(partition, PastTruncation { broker, from, to, epoch, at_ms });
    }
}

/// The offset up to which two logs are the same, by their leader epochs.
fn common_prefix_end(own: &[(i32, i64)], own_end: i64, leader: &[(i32, i64)], leader_end: i64) -> i64 {
    let end = own_end.min(leader_end);
    let mut borders: Vec<i64> =
        own.iter().chain(leader).map(|(_, start)| *start).filter(|start| *start < end).collect();
    borders.sort();
    let differ = |offset: &i64| match (epoch_at(own, *offset), epoch_at(leader, *offset)) {
        (Some(own), Some(leader)) => own != leader,
        // Older than the kept epochs of either log.
        _ => false,
    };
    borders.into_iter().find(differ).unwrap_or(end)
}

impl Observer {
    /// Applies the offsets of a dead broker's logs, as read from its store.
    pub fn apply_stored_log_offsets(&mut self, broker: BrokerId, logs: &[StoreLogSummary]) {
        for log in logs {
            // This is called repeatedly while it is down. Known values change nothing, so that recorded states continue to share the partition.
            let Some(partition) = self.partitions.get(log.partition) else { continue };
            let is_known = |replica_report: &ObservedReplica| {
                (replica_report.log_start, replica_report.log_end) == (log.start_offset, log.end_offset)
            };
            if partition.replica_report(broker).is_some_and(is_known) {
                continue;
            }
            self.update_partition(log.partition, |partition| {
                partition.set_stored_offsets(broker, log.start_offset, log.end_offset);
                Some(())
            });
        }
    }

    /// Sets the partition in detail before a round of snapshots, so that these include it.
    pub fn select_partition(&mut self, request: Option<&PartitionDetailRequest>) {
        self.last_request.partition_detail = request.cloned();
    }

    /// The same for a copy of the observer, which must not show what brokers have reported for a console's earlier range.
    pub fn select_partition_for_report(&mut self, request: &PartitionDetailRequest) {
        self.xray.reports.clear();
        self.xray.read.clear();
        self.select_partition(Some(request));
    }

    /// The range of a log that brokers report in detail. Details of other partitions are ignored from now on.
    pub fn refresh_detail_range(&mut self) -> Option<PartitionOffsetRange> {
        let found = self.last_request.partition_detail.as_ref().and_then(|request| {
            let partition = self.partitions.by_name(&request.partition.topic, request.partition.partition)?;
            Some(PartitionOffsetRange { partition: partition.id, from: request.from, to: request.to })
        });
        self.xray.select(found.map(|range| range.partition));
        found
    }

    /// Reads the selected range of a log from the store of a broker that does not answer. Without a selection it costs nothing, and each
    /// range is read once.
    pub fn read_selected_from_store(&mut self, broker: BrokerId, store: &dyn LogReader) {
        let Some(range) = self.refresh_detail_range().filter(|range| self.xray.read.get(&broker) != Some(range)) else {
            return;
        };
        self.xray.read.insert(broker, range);
        let Some(log) = current_logs(store).into_iter().find(|log| log.partition == range.partition) else { return };
        let mut batches = Vec::new();
        let mut epochs = Vec::<(i32, i64)>::new();
        let visited = store.scan_headers(log.log, log.start_offset, &mut |header| {
            if epochs.last().is_none_or(|(epoch, _)| *epoch != header.leader_epoch) {
                epochs.push((header.leader_epoch, header.base_offset));
            }
            let is_in_view = header.last_offset() >= range.from && header.base_offset < range.to;
            if is_in_view && batches.len() < BATCHES_MAX {
                batches.push(BatchSummary::from_header(header));
            }
            ControlFlow::Continue(())
        });
        if visited.is_err() {
            return;
        }
        // A store has no list of producers and open transactions: the broker's last report of them remains.
        let known = self.xray.reports.get(&broker).map(|report| &report.detail);
        let detail = ReplicaLogOutline {
            partition: range.partition,
            last_stable_offset: known.map_or(UNKNOWN_OFFSET, |known| known.last_stable_offset),
            from: range.from,
            batches,
            epochs,
            producers: known.map_or_else(Vec::new, |known| known.producers.clone()),
            producer_count: known.map_or(0, |known| known.producer_count),
        };
        self.xray.store_report(broker, &detail);
    }

    /// The details of a partition; `None` if it does not exist.
    pub fn partition_detail_view(&self, request: &PartitionDetailRequest) -> Option<Box<PartitionDetailView>> {
        let partition = self.partitions.by_name(&request.partition.topic, request.partition.partition)?;
        let row = partition.row(&self.liveness);
        let report = |broker: BrokerId| {
            let report = self.xray.reports.get(&broker);
            report.filter(|report| report.detail.partition == partition.id)
        };
        let replicas: Vec<ReplicaLogView> = row
            .replicas
            .iter()
            .map(|bar| ReplicaLogView {
                broker: bar.broker,
                role: bar.role,
                leader_epoch: partition.replica_report(bar.broker).map(|replica_report| replica_report.leader_epoch),
                log_start: bar.log_start,
                log_end: bar.log_end,
                in_isr: bar.in_isr,
                behind: bar.behind,
                diverges_at: self.replica_divergence_offset(partition, bar),
                batches_from: report(bar.broker).map_or(0, |report| report.detail.from),
                // An attached cluster does not report batches.
                batches: report(bar.broker).filter(|_| !self.is_attached).map(|report| Arc::clone(&report.batches)),
                epochs: report(bar.broker).map(|report| Arc::clone(&report.epochs)).unwrap_or_default(),
            })
            .collect();
        let of_leader = partition.state.leader.and_then(report).map(|report| &report.detail);
        let producers = of_leader.map(|detail| detail.producers.as_slice()).unwrap_or_default();
        let (previous, next) = self.partitions.neighbours(&row.name);
        Some(Box::new(PartitionDetailView {
            is_attached: self.is_attached,
            previous,
            next,
            leader: partition.state.leader,
            leader_epoch: row.leader_epoch,
            isr: row.isr,
            elr: row.elr,
            min_isr: row.min_isr,
            high_watermark: row.high_watermark,
            records_per_s: row.records_per_s,
            stalled_since_ms: row.stalled_since_ms,
            writes: self.write_state(partition),
            last_stable_offset: of_leader.map(|detail| detail.last_stable_offset).filter(|at| *at != UNKNOWN_OFFSET),
            reason: row.reason,
            producers: producers
                .iter()
                .map(|known| ProducerDetailView {
                    state: *known,
                    transactional_id: self
                        .coordinated
                        .transactional_id_of_producer(&self.liveness, known.summary.producer_id),
                })
                .collect(),
            producer_count: of_leader.map(|detail| detail.producer_count),
            truncation: self.truncation_view(partition, &replicas),
            follower_readers: self.follower_fetch_consumers(partition),
            name: row.name,
            replicas,
        }))
    }

    /// A partition and its neighbours; `None` if it does not exist.
    pub(crate) fn scene_topic_view(&self, name: &PartitionName) -> Option<SceneTopicView> {
        let id = self.partitions.by_name(&name.topic, name.partition)?.id.topic;
        let first = name.partition - name.partition % SCENE_PARTITIONS_MAX;
        let partitions = (first..first + SCENE_PARTITIONS_MAX).filter_map(|number| {
            let changed_ms = self.partitions.by_name(&name.topic, number)?.row(&self.liveness).leader_changed_ms;
            let partition = PartitionName { partition: number, ..name.clone() };
            Some((*self.partition_detail_view(&PartitionDetailRequest { partition, from: 0, to: 0 })?, changed_ms))
        });
        let partition_count = self.partitions.names_in_topic(&name.topic).count();
        Some(SceneTopicView { id, partition_count, partitions: partitions.collect(), values: BTreeMap::new() })
    }

    /// The offset where a replica's log diverges from the leader's, if it has records beyond.
    fn replica_divergence_offset(&self, partition: &ObservedPartition, bar: &ReplicaView) -> Option<i64> {
        let leader = partition.state.leader.filter(|leader| *leader != bar.broker)?;
        let ahead = partition.replica_report(leader)?;
        let own = partition.replica_report(bar.broker)?;
        if ahead.role != ReplicaRole::Leader || ahead.leader_epoch < partition.state.leader_epoch {
            return None;
        }
        let at = match (self.xray.reports.get(&bar.broker), self.xray.reports.get(&leader)) {
            (Some(one), Some(other)) if one.detail.partition == partition.id => {
                common_prefix_end(&one.epochs, own.log_end, &other.epochs, ahead.log_end)
            }
            _ => own.log_end - i64::try_from(bar.to_truncate).unwrap_or(0),
        };
        let is_ahead_only = at == ahead.log_end && own.leader_epoch >= ahead.leader_epoch;
        (at < own.log_end && !is_ahead_only).then_some(at)
    }

    fn truncation_view(&self, partition: &ObservedPartition, replicas: &[ReplicaLogView]) -> Option<TruncationView> {
        let leader = partition.state.leader;
        let leader_epoch = partition.state.leader_epoch;
        let coming = replicas.iter().find_map(|replica| Some((replica, replica.diverges_at?, replica.log_end?)));
        if let Some((replica, to, from)) = coming {
            let is_up = matches!(liveness_of(&self.liveness, replica.broker), BrokerAvailability::Up { .. });
            let knows = replica.leader_epoch.is_some_and(|epoch| epoch >= leader_epoch);
            let stage = if is_up && knows { TruncationStage::FindingDivergence } else { TruncationStage::Diverged };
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
        let PastTruncation { broker, from, to, epoch, at_ms } = *self.xray.truncations.get(&partition.id)?;
        let replica = replicas.iter().find(|replica| replica.broker == broker)?;
        let is_fresh = self.time.at_ms.saturating_sub(at_ms) < TRUNCATION_SHOWN_MS;
        let stage = if is_fresh || replica.log_end? <= to && !replica.in_isr {
            TruncationStage::Truncated
        } else {
            TruncationStage::Rejoining
        };
        let is_over = stage == TruncationStage::Rejoining && replica.in_isr;
        Some(TruncationView { broker, leader, from, to, epoch, leader_epoch, stage, at_ms: Some(at_ms), is_over })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn logs_diverge_where_their_epochs_do() {
        let old = [(6, 604), (7, 772)];
        let new = [(6, 604), (7, 772), (8, 840)];
        assert_eq!(common_prefix_end(&old, 854, &new, 873), 840, "fourteen that no other replica has");
        assert_eq!(common_prefix_end(&old, 830, &new, 873), 830, "behind, and the same");
        assert_eq!(common_prefix_end(&new, 866, &new, 873), 866);
        assert_eq!(common_prefix_end(&old, 854, &new, 840), 840, "the new leader has written nothing yet");
        assert_eq!(common_prefix_end(&[(7, 772), (9, 850)], 854, &new, 873), 840);
    }

    #[test]
    fn discarded_epochs_cause_no_divergence() {
        assert_eq!(common_prefix_end(&[(5, 10), (7, 772)], 800, &[(7, 790)], 873), 800);
        assert_eq!(common_prefix_end(&[], 800, &[(7, 790)], 873), 800);
    }
}
