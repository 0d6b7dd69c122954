//! The details that brokers report of the selected partition's logs, and the last truncation of
//! every partition.
//!
//! Invariants: brokers return the details of a log only for the partition that a screen shows.
//! Truncations come from events, so they are known later too.
//!
//! Not here: the views of them (`detail_view`).

use kafkarium_base::log_summary::BatchSummary;
use kafkarium_engine::io::LogReader;
use kafkarium_engine::observe::{BrokerSnapshot, PartitionOffsetRange, ReplicaLogOutline};
use kafkarium_engine::replica::moves::current_logs;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_view::epoch_at;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Arc;

/// The maximum number of partitions whose last truncation is kept.
const TRUNCATIONS_MAX: usize = 1_000;
/// The maximum number of batches that are shown from a store.
const BATCHES_MAX: usize = 400;
/// An unknown last stable offset.
pub(super) const UNKNOWN_OFFSET: i64 = -1;

/// A broker's report of its log in detail.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct ReportedReplicaLogDetail {
    pub(super) batches: Arc<[BatchSummary]>,
    pub(super) epochs: Arc<[(i32, i64)]>,
    /// The rest of the report.
    #[serde(rename = "inside")]
    pub(super) detail: ReplicaLogOutline,
}

/// A truncation that happened.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct PastTruncation {
    pub(super) broker: BrokerId,
    pub(super) from: i64,
    pub(super) to: i64,
    pub(super) epoch: Option<i32>,
    pub(super) at_ms: u64,
}

/// The log details that brokers report of the selected partition, and the last truncation of each
/// partition.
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
    /// Selects the partition that brokers report in detail. The details of the last one are kept
    /// until another is selected: a broker that has ended since cannot report them again.
    pub(crate) fn select(&mut self, partition: Option<PartitionId>) {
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
        if let Some(detail) =
            snapshot.log_detail.as_ref().filter(|detail| Some(detail.partition) == self.selected)
        {
            self.read.remove(&snapshot.broker);
            self.store_report(snapshot.broker, detail);
        } else if self.selected.is_none() {
            // Its log continues unobserved, so the kept details would not match its offsets later.
            self.read.remove(&snapshot.broker);
            self.reports.remove(&snapshot.broker);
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
            let detail =
                ReplicaLogOutline { batches: Vec::new(), epochs: Vec::new(), ..detail.clone() };
            self.reports
                .insert(broker, Arc::new(ReportedReplicaLogDetail { batches, epochs, detail }));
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
        let own: usize =
            self.reports.iter().filter(is_own).map(|(_, report)| bytes_of(report)).sum();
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
        let report =
            self.reports.get(&broker).filter(|report| report.detail.partition == partition);
        let epoch = report.and_then(|report| epoch_at(&report.epochs, from - 1));

        if self.truncations.len() >= TRUNCATIONS_MAX
            && !self.truncations.contains_key(&partition)
            && let Some(oldest) =
                self.truncations.iter().min_by_key(|(_, cut)| cut.at_ms).map(|(id, _)| *id)
        {
            self.truncations.remove(&oldest);
        }
        self.truncations.insert(partition, PastTruncation { broker, from, to, epoch, at_ms });
    }

    pub(super) fn report(&self, broker: BrokerId) -> Option<&ReportedReplicaLogDetail> {
        self.reports.get(&broker).map(Arc::as_ref)
    }

    pub(super) fn last_truncation(&self, partition: PartitionId) -> Option<&PastTruncation> {
        self.truncations.get(&partition)
    }

    /// Forgets all details of logs, but not the truncations.
    pub(crate) fn clear_reports(&mut self) {
        self.reports.clear();
        self.read.clear();
    }

    /// Reads a range of a log from the store of a broker that does not answer. Each range is read
    /// once.
    pub(crate) fn read_from_store(
        &mut self,
        broker: BrokerId,
        range: PartitionOffsetRange,
        store: &dyn LogReader,
    ) {
        if self.read.insert(broker, range) == Some(range) {
            return;
        }
        let Some(log) =
            current_logs(store).into_iter().find(|log| log.partition == range.partition)
        else {
            return;
        };

        // The epochs come from the whole log, the batches only from the range.
        let mut batches = Vec::new();
        let mut epochs = Vec::<(i32, i64)>::new();
        let scanned = store.scan_headers(log.log, log.start_offset, &mut |header| {
            if epochs.last().is_none_or(|(epoch, _)| *epoch != header.leader_epoch) {
                epochs.push((header.leader_epoch, header.base_offset));
            }
            let is_in_view = header.last_offset() >= range.from && header.base_offset < range.to;
            if is_in_view && batches.len() < BATCHES_MAX {
                batches.push(BatchSummary::from_header(header));
            }
            ControlFlow::Continue(())
        });
        if scanned.is_err() {
            return;
        }

        // A store has no list of producers and open transactions: the broker's last report of them
        // remains.
        let known = self.reports.get(&broker).map(|report| &report.detail);
        let detail = ReplicaLogOutline {
            partition: range.partition,
            last_stable_offset: known.map_or(UNKNOWN_OFFSET, |known| known.last_stable_offset),
            from: range.from,
            batches,
            epochs,
            producers: known.map_or_else(Vec::new, |known| known.producers.clone()),
            producer_count: known.map_or(0, |known| known.producer_count),
        };
        self.store_report(broker, &detail);
    }
}
