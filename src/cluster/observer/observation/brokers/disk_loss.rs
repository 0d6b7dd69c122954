//! The data that disks have lost, as brokers report it, for the headline and its explanation.
//!
//! Invariant: a loss that other replicas have repaired is forgotten. A permanent loss is shown as
//! long as it is recent.

use super::super::partitions::ObservedPartitions;
use kafkarium_engine::observe::CausalEventId;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_view::DiskRecordLossView;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// How long a permanent loss is shown, in milliseconds.
const SHOWN_FOR_MS: u64 = 120_000;

/// A range of offsets that a replica lacks.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct ObservedDiskRecordLoss {
    pub(crate) at_ms: u64,
    /// The event that reports it, from the broker of the replica.
    pub(crate) event: CausalEventId,
    pub(crate) from: i64,
    /// The offset after the range, if it is known.
    pub(crate) until: Option<i64>,
    pub(crate) is_certain: bool,
    /// No other replica has the records.
    #[serde(rename = "is_for_good")]
    pub(crate) is_permanent: bool,
}

/// The losses by broker and partition.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct ObservedDiskRecordLosses(
    BTreeMap<(BrokerId, PartitionId), ObservedDiskRecordLoss>,
);

impl ObservedDiskRecordLosses {
    pub(crate) fn record(&mut self, partition: PartitionId, loss: ObservedDiskRecordLoss) {
        self.0.insert((loss.event.broker, partition), loss);
    }

    /// The broker has fetched the records again, or the partition was deleted.
    pub(crate) fn clear(&mut self, broker: BrokerId, partition: PartitionId) {
        self.0.remove(&(broker, partition));
    }

    /// The worst recent loss: permanent losses come first, and certain ones before possible ones.
    pub(crate) fn worst(&self, now_ms: u64) -> Option<(PartitionId, &ObservedDiskRecordLoss)> {
        let is_shown = |loss: &ObservedDiskRecordLoss| {
            now_ms.saturating_sub(loss.at_ms) < SHOWN_FOR_MS
                && (loss.is_certain || loss.is_permanent)
        };
        let shown = self
            .0
            .iter()
            .filter(|(_, loss)| is_shown(loss))
            .map(|((_, partition), loss)| (*partition, loss));
        shown.max_by_key(|(_, loss)| (loss.is_permanent, loss.is_certain, loss.at_ms))
    }

    /// The worst recent loss, for the headline.
    pub(crate) fn view(
        &self,
        partitions: &ObservedPartitions,
        now_ms: u64,
    ) -> Option<DiskRecordLossView> {
        let (partition, loss) = self.worst(now_ms)?;
        let name = partitions.get(partition)?.name.clone();
        let ObservedDiskRecordLoss { event, from, until, is_certain, is_permanent, .. } = *loss;
        Some(DiskRecordLossView {
            broker: event.broker,
            name,
            from,
            until,
            is_certain,
            is_permanent,
        })
    }
}
