//! The data that disks have lost, as brokers report it, for the headline and its explanation.
//!
//! Invariant: a loss that other replicas have repaired is forgotten. A permanent loss is shown as long as it is recent.

use super::super::Observer;
use kafkarium_engine::observe::CausalEventId;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_view::{CausalExplanation, CausalExplanationStep, DiskRecordLossView, TimelineEventKind};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// How long a permanent loss is shown, in milliseconds.
const SHOWN_FOR_MS: u64 = 120_000;

#[derive(Debug, Clone, Serialize, Deserialize)]
struct ObservedDiskRecordLoss {
    at_ms: u64,
    event: CausalEventId,
    from: i64,
    until: Option<i64>,
    is_certain: bool,
    #[serde(rename = "is_for_good")]
    is_permanent: bool,
}

/// The losses by broker and partition.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct ObservedDiskRecordLosses(BTreeMap<(BrokerId, PartitionId), ObservedDiskRecordLoss>);

impl Observer {
    /// A broker's disk has lost records, permanently if no other replica has them.
    pub(crate) fn record_disk_loss(
        &mut self,
        event: CausalEventId,
        partition: PartitionId,
        from: i64,
        until: Option<i64>,
        certain: bool,
        permanent: bool,
    ) {
        let known = ObservedDiskRecordLoss {
            at_ms: self.time.at_ms,
            event,
            from,
            until,
            is_certain: certain,
            is_permanent: permanent,
        };
        self.disk_losses.0.insert((event.broker, partition), known);
    }

    /// The broker has fetched them again.
    pub(crate) fn clear_disk_loss(&mut self, broker: BrokerId, partition: PartitionId) {
        self.disk_losses.0.remove(&(broker, partition));
    }

    /// The worst recent loss: permanent losses come first, and certain ones before possible ones.
    fn worst_disk_loss(&self) -> Option<(&(BrokerId, PartitionId), &ObservedDiskRecordLoss)> {
        let is_recent = |known: &ObservedDiskRecordLoss| self.time.at_ms.saturating_sub(known.at_ms) < SHOWN_FOR_MS;
        let recent =
            self.disk_losses.0.iter().filter(|(_, known)| is_recent(known) && (known.is_certain || known.is_permanent));
        recent.max_by_key(|(_, known)| (known.is_permanent, known.is_certain, known.at_ms))
    }

    pub(crate) fn disk_loss_view(&self) -> Option<DiskRecordLossView> {
        let ((broker, partition), known) = self.worst_disk_loss()?;
        let name = self.partitions.get(*partition)?.name.clone();
        let ObservedDiskRecordLoss { from, until, is_certain, is_permanent, .. } = *known;
        Some(DiskRecordLossView { broker: *broker, name, from, until, is_certain, is_permanent })
    }

    /// The causes of the disk loss in the headline.
    pub(crate) fn explain_disk_loss(&self) -> Option<CausalExplanation> {
        let ((broker, partition), known) = self.worst_disk_loss()?;
        let name = &self.partitions.get(*partition)?.name;
        let text = if known.is_permanent {
            format!("No other replica of {name} is complete: {broker} leads with what it has.")
        } else {
            format!("{broker} fetches them again from the leader of {name}, and joins the ISR when it has all.")
        };
        let kind = if known.is_permanent { TimelineEventKind::RecordsLost } else { TimelineEventKind::DiskFault };
        let next = CausalExplanationStep { at_ms: self.time.at_ms, kind, text, expected: !known.is_permanent };
        Some(self.build_explanation(
            format!("Why does {broker} lack records of {name}?"),
            Some(known.event),
            Some(next),
        ))
    }
}
