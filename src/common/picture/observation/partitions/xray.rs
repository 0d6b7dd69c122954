//! The replicas of the selected partition in detail, and the last truncation of every partition.
//!
//! Invariants: brokers return the details of a log only for the partition that a screen shows. Truncations come from
//! events, so they are known later too. Whether two logs diverge follows from their leader epochs, as in the brokers
//! (KIP-101, KIP-279), and is checked only against a leader in the newest epoch, because the reports of two brokers are
//! never from the same moment.
//!
//! Not here: the rows of the Cluster screen (`partition`), and texts.

use super::super::Observer;
use super::partition::{Life, Partition, Seen, life};
use crate::common::picture::view::{
    ReplicaBar, Truncation, TruncationStage, XrayProducer, XrayReplica, XrayRequest, XrayView, epoch_at,
};
use crate::engine::io::{LogInfo, LogRead};
use crate::engine::observe::{BatchHead, BrokerSnapshot, Inside, ReplicaRole, Stretch};
use crate::engine::replica::moves::current_logs;
use crate::protocol::ids::{BrokerId, PartitionId};
use crate::sorted::{SortedMap, Sorting};
use serde::{Deserialize, Serialize};
use std::ops::ControlFlow;
use std::sync::Arc;

/// The maximum number of partitions whose last truncation is kept.
const CUTS_MAX: usize = 1_000;
/// How long a truncation is shown at least, in milliseconds of cluster time.
const CUT_SHOWN_MS: u64 = 1_500;

/// The maximum number of batches that are shown from a store.
const BATCHES_MAX: usize = 400;
/// An unknown last stable offset.
const NOT_TOLD: i64 = -1;

/// A broker's report of its log in detail.
#[derive(Debug, Clone, Serialize, Deserialize)]
struct InsideReport {
    batches: Arc<[BatchHead]>,
    epochs: Arc<[(i32, i64)]>,
    /// The rest of the report.
    inside: Inside,
}

/// A truncation that happened.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Cut {
    broker: BrokerId,
    from: i64,
    to: i64,
    epoch: Option<i32>,
    at_ms: u64,
}

/// See the module.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(in super::super) struct Xray {
    looked_into: Option<PartitionId>,
    #[serde(with = "super::super::once::values")]
    told: SortedMap<BrokerId, Arc<InsideReport>>,
    /// The ranges that were last read from the stores of brokers that do not answer.
    read: SortedMap<BrokerId, Stretch>,
    cuts: SortedMap<PartitionId, Cut>,
}

impl Xray {
    /// Selects the partition that brokers report in detail. The details of the last one are kept until another is selected: a broker that has
    /// ended since cannot report them again.
    fn look_into(&mut self, partition: Option<PartitionId>) {
        self.looked_into = partition;
        let is_of_another =
            |told: &Arc<InsideReport>| partition.is_some_and(|partition| told.inside.partition != partition);
        if self.told.values().any(is_of_another) {
            self.told.clear();
        }
    }

    /// Takes in the details that a broker reports.
    pub(in super::super) fn hear(&mut self, snapshot: &BrokerSnapshot) {
        if let Some(inside) = snapshot.inside.as_ref().filter(|inside| Some(inside.partition) == self.looked_into) {
            self.read.remove(&snapshot.broker);
            self.take(snapshot.broker, inside);
        }
    }

    fn take(&mut self, broker: BrokerId, inside: &Inside) {
        let is_same = |told: &Arc<InsideReport>| {
            let known = &told.inside;
            (known.partition, known.from, known.last_stable_offset, known.producer_count)
                == (inside.partition, inside.from, inside.last_stable_offset, inside.producer_count)
                && known.producers == inside.producers
                && *told.batches == *inside.batches
                && *told.epochs == *inside.epochs
        };
        if !self.told.get(&broker).is_some_and(is_same) {
            let (batches, epochs) = (inside.batches.as_slice().into(), inside.epochs.as_slice().into());
            let inside = Inside { batches: Vec::new(), epochs: Vec::new(), ..inside.clone() };
            self.told.insert(broker, Arc::new(InsideReport { batches, epochs, inside }));
        }
    }

    /// Its size in memory, without the data that it shares with another.
    pub(in super::super) fn bytes_beyond(&self, other: &Xray) -> usize {
        let is_own = |(id, told): &(&BrokerId, &Arc<InsideReport>)| {
            !other.told.get(id).is_some_and(|other| Arc::ptr_eq(other, told))
        };
        let bytes_of = |told: &Arc<InsideReport>| {
            let producers = told.inside.producers.capacity() * 128;
            size_of::<InsideReport>() + size_of_val(&*told.batches) + size_of_val(&*told.epochs) + producers
        };
        let own: usize = self.told.iter().filter(is_own).map(|(_, told)| bytes_of(told)).sum();
        own + self.cuts.len() * (size_of::<Cut>() + 32)
    }

    /// Stores the truncation of a log.
    pub(in super::super) fn cut(&mut self, broker: BrokerId, partition: PartitionId, from: i64, to: i64, at_ms: u64) {
        let told = self.told.get(&broker).filter(|told| told.inside.partition == partition);
        let epoch = told.and_then(|told| epoch_at(&told.epochs, from - 1));
        if self.cuts.len() >= CUTS_MAX
            && !self.cuts.contains_key(&partition)
            && let Some(oldest) = self.cuts.iter().min_by_key(|(_, cut)| cut.at_ms).map(|(id, _)| *id)
        {
            self.cuts.remove(&oldest);
        }
        self.cuts.insert(partition, Cut { broker, from, to, epoch, at_ms });
    }
}

/// The offset up to which two logs are the same, by their leader epochs.
fn shared_end(own: &[(i32, i64)], own_end: i64, leader: &[(i32, i64)], leader_end: i64) -> i64 {
    let end = own_end.min(leader_end);
    let mut borders: Vec<i64> =
        own.iter().chain(leader).map(|(_, start)| *start).filter(|start| *start < end).collect();
    borders.order();
    let differ = |offset: &i64| match (epoch_at(own, *offset), epoch_at(leader, *offset)) {
        (Some(own), Some(leader)) => own != leader,
        // Older than the kept epochs of either log.
        _ => false,
    };
    borders.into_iter().find(differ).unwrap_or(end)
}

impl Observer {
    /// Takes in the offsets of a dead broker's logs, as read from its store.
    pub fn store_of_dead(&mut self, broker: BrokerId, logs: &[LogInfo]) {
        for log in logs {
            // This is called repeatedly while it is down. Known values change nothing, so that recorded states continue to share the partition.
            let Some(partition) = self.partitions.get(log.partition) else { continue };
            let is_known = |seen: &Seen| (seen.log_start, seen.log_end) == (log.start_offset, log.end_offset);
            if partition.seen_on(broker).is_some_and(is_known) {
                continue;
            }
            self.change(log.partition, |partition| {
                partition.hear_of_store(broker, log.start_offset, log.end_offset);
                Some(())
            });
        }
    }

    /// Sets the partition in detail before a round of snapshots, so that these include it.
    pub fn look_at(&mut self, want: Option<&XrayRequest>) {
        self.wanted.xray = want.cloned();
    }

    /// The range of a log that brokers report in detail. Details of other partitions are ignored from now on.
    pub fn stretch(&mut self) -> Option<Stretch> {
        let found = self.wanted.xray.as_ref().and_then(|want| {
            let partition = self.partitions.by_name(&want.partition.topic, want.partition.partition)?;
            Some(Stretch { partition: partition.id, from: want.from, to: want.to })
        });
        self.xray.look_into(found.map(|stretch| stretch.partition));
        found
    }

    /// Reads the selected range of a log from the store of a broker that does not answer. Without a selection it costs nothing, and each
    /// range is read once.
    pub fn look_into_store(&mut self, broker: BrokerId, store: &dyn LogRead) {
        let Some(stretch) = self.stretch().filter(|stretch| self.xray.read.get(&broker) != Some(stretch)) else {
            return;
        };
        self.xray.read.insert(broker, stretch);
        let Some(log) = current_logs(store).into_iter().find(|log| log.partition == stretch.partition) else { return };
        let (mut batches, mut epochs) = (Vec::new(), Vec::<(i32, i64)>::new());
        let visited = store.scan(log.log, log.start_offset, &mut |header| {
            if epochs.last().is_none_or(|(epoch, _)| *epoch != header.leader_epoch) {
                epochs.push((header.leader_epoch, header.base_offset));
            }
            let is_in_view = header.last_offset() >= stretch.from && header.base_offset < stretch.to;
            if is_in_view && batches.len() < BATCHES_MAX {
                batches.push(BatchHead::of(header));
            }
            ControlFlow::Continue(())
        });
        if visited.is_err() {
            return;
        }
        // A store has no list of producers and open transactions: the broker's last report of them remains.
        let known = self.xray.told.get(&broker).map(|told| &told.inside);
        let inside = Inside {
            partition: stretch.partition,
            last_stable_offset: known.map_or(NOT_TOLD, |known| known.last_stable_offset),
            from: stretch.from,
            batches,
            epochs,
            producers: known.map_or_else(Vec::new, |known| known.producers.clone()),
            producer_count: known.map_or(0, |known| known.producer_count),
        };
        self.xray.take(broker, &inside);
    }

    /// The details of a partition; `None` if it does not exist.
    pub(in super::super) fn xray_view(&self, want: &XrayRequest) -> Option<Box<XrayView>> {
        let partition = self.partitions.by_name(&want.partition.topic, want.partition.partition)?;
        let row = partition.row(&self.lives);
        let told = |broker: BrokerId| {
            let told = self.xray.told.get(&broker);
            told.filter(|told| told.inside.partition == partition.id)
        };
        let replicas: Vec<XrayReplica> = row
            .replicas
            .iter()
            .map(|bar| XrayReplica {
                broker: bar.broker,
                role: bar.role,
                leader_epoch: partition.seen_on(bar.broker).map(|seen| seen.leader_epoch),
                log_start: bar.log_start,
                log_end: bar.log_end,
                in_isr: bar.in_isr,
                behind: bar.behind,
                diverges_at: self.diverges_at(partition, bar),
                batches_from: told(bar.broker).map_or(0, |told| told.inside.from),
                // An attached cluster does not report batches.
                batches: told(bar.broker).filter(|_| !self.is_outside).map(|told| Arc::clone(&told.batches)),
                epochs: told(bar.broker).map(|told| Arc::clone(&told.epochs)).unwrap_or_default(),
            })
            .collect();
        let of_leader = partition.state.leader.and_then(told).map(|told| &told.inside);
        let producers = of_leader.map(|inside| inside.producers.as_slice()).unwrap_or_default();
        let (previous, next) = self.partitions.neighbours(&row.name);
        Some(Box::new(XrayView {
            is_outside: self.is_outside,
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
            last_stable_offset: of_leader.map(|inside| inside.last_stable_offset).filter(|at| *at != NOT_TOLD),
            reason: row.reason,
            producers: producers
                .iter()
                .map(|known| XrayProducer {
                    known: *known,
                    transactional_id: self.coordinated.transactional_id(&self.lives, known.summary.producer_id),
                })
                .collect(),
            producer_count: of_leader.map(|inside| inside.producer_count),
            truncation: self.truncation(partition, &replicas),
            near_readers: self.near_readers(partition),
            name: row.name,
            replicas,
        }))
    }

    /// The offset where a replica's log diverges from the leader's, if it has records beyond.
    fn diverges_at(&self, partition: &Partition, bar: &ReplicaBar) -> Option<i64> {
        let leader = partition.state.leader.filter(|leader| *leader != bar.broker)?;
        let (ahead, own) = (partition.seen_on(leader)?, partition.seen_on(bar.broker)?);
        if ahead.role != ReplicaRole::Leader || ahead.leader_epoch < partition.state.leader_epoch {
            return None;
        }
        let at = match (self.xray.told.get(&bar.broker), self.xray.told.get(&leader)) {
            (Some(one), Some(other)) if one.inside.partition == partition.id => {
                shared_end(&one.epochs, own.log_end, &other.epochs, ahead.log_end)
            }
            _ => own.log_end - i64::try_from(bar.to_cut).unwrap_or(0),
        };
        let is_ahead_only = at == ahead.log_end && own.leader_epoch >= ahead.leader_epoch;
        (at < own.log_end && !is_ahead_only).then_some(at)
    }

    fn truncation(&self, partition: &Partition, replicas: &[XrayReplica]) -> Option<Truncation> {
        let leader = partition.state.leader;
        let leader_epoch = partition.state.leader_epoch;
        let coming = replicas.iter().find_map(|replica| Some((replica, replica.diverges_at?, replica.log_end?)));
        if let Some((replica, to, from)) = coming {
            let is_up = matches!(life(&self.lives, replica.broker), Life::Up { .. });
            let knows = replica.leader_epoch.is_some_and(|epoch| epoch >= leader_epoch);
            let stage = if is_up && knows { TruncationStage::Asks } else { TruncationStage::Extra };
            let epoch = replica.epoch_at(from - 1);
            let broker = replica.broker;
            return Some(Truncation {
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
        let Cut { broker, from, to, epoch, at_ms } = *self.xray.cuts.get(&partition.id)?;
        let replica = replicas.iter().find(|replica| replica.broker == broker)?;
        let is_fresh = self.moment.at_ms.saturating_sub(at_ms) < CUT_SHOWN_MS;
        let stage = if is_fresh || replica.log_end? <= to && !replica.in_isr {
            TruncationStage::Cuts
        } else {
            TruncationStage::Rejoins
        };
        let is_over = stage == TruncationStage::Rejoins && replica.in_isr;
        Some(Truncation { broker, leader, from, to, epoch, leader_epoch, stage, at_ms: Some(at_ms), is_over })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn logs_part_where_their_epochs_do() {
        let old = [(6, 604), (7, 772)];
        let new = [(6, 604), (7, 772), (8, 840)];
        assert_eq!(shared_end(&old, 854, &new, 873), 840, "fourteen that nobody else has");
        assert_eq!(shared_end(&old, 830, &new, 873), 830, "behind, and the same");
        assert_eq!(shared_end(&new, 866, &new, 873), 866);
        assert_eq!(shared_end(&old, 854, &new, 840), 840, "the new leader has written nothing yet");
        assert_eq!(shared_end(&[(7, 772), (9, 850)], 854, &new, 873), 840);
    }

    #[test]
    fn what_is_no_longer_kept_parts_nothing() {
        assert_eq!(shared_end(&[(5, 10), (7, 772)], 800, &[(7, 790)], 873), 800);
        assert_eq!(shared_end(&[], 800, &[(7, 790)], 873), 800);
    }
}
