//! Ties the lost records that the ledger reports to the elections that have lost them. The
//! elections of one moment, such as those after one kill, are one loss.
//!
//! Invariant: a loss keeps its election while the number of lost records stays the same, whatever
//! elections follow.
//!
//! Not here: finding lost records (`workload/ledger`), and the explanation of a loss
//! (`explain/losses`).

use super::ledger::ObservedLedger;
use super::partition::ObservedPartition;
use super::partitions::ObservedPartitions;
use super::partitions::handovers::Handover;
use kafkarium_engine::observe::CausalEventId;
use kafkarium_protocol::ids::PartitionId;
use kafkarium_view::accounts::LostOffsets;
use kafkarium_view::ledger::AckedRecordLoss;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::ops::RangeInclusive;
use std::sync::Arc;

/// Elections within this time belong to one loss, in milliseconds.
const SAME_LOSS_MS: u64 = 300;
/// The most ranges that are kept of the newest loss, and of the earlier ones.
const RANGES_MAX: usize = 1_000;

/// Offsets of a partition whose records one election has lost.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct LostRange {
    pub(crate) partition: PartitionId,
    pub(crate) first_offset: i64,
    pub(crate) last_offset: i64,
    /// The leader epoch in which they were written, if that is known.
    pub(crate) leader_epoch: Option<i32>,
    /// The change of the leader that has lost them; `None` if none is known.
    handover: Option<Handover>,
}

/// All that one loss has cost a partition. Records that are not lost can lie between its offsets.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct PartitionLoss {
    pub(crate) offsets: LostOffsets,
    /// The event of the election, if that is known.
    pub(crate) election: Option<CausalEventId>,
}

/// The newest loss, and what is kept of the earlier ones.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Loss {
    /// Its own count, and its first partition with the offsets there.
    pub(crate) records: AckedRecordLoss,
    /// That partition comes first.
    pub(crate) ranges: Vec<LostRange>,
    /// How many records earlier losses have cost.
    pub(crate) earlier_count: u64,
    earlier_ranges: Vec<LostRange>,
    /// The same ranges, summed up for each partition and loss. Older recordings lack them.
    #[serde(default)]
    pub(crate) partitions: Vec<PartitionLoss>,
    #[serde(default)]
    pub(crate) earlier_partitions: Vec<PartitionLoss>,
}

impl Loss {
    /// The change of the leader in its first partition.
    pub(crate) fn handover(&self) -> Option<Handover> {
        self.ranges.first()?.handover
    }

    /// What the newest loss has cost each partition.
    pub(crate) fn newest_offsets(&self) -> Vec<LostOffsets> {
        self.partitions.iter().map(|loss| loss.offsets.clone()).collect()
    }

    pub(crate) fn all_ranges(&self) -> impl Iterator<Item = &LostRange> {
        self.ranges.iter().chain(&self.earlier_ranges)
    }

    fn total_count(&self) -> u64 {
        self.records.count + self.earlier_count
    }
}

/// A range with the reported one that it is a part of.
struct TiedRange<'a> {
    range: LostRange,
    reported: &'a AckedRecordLoss,
}

impl TiedRange<'_> {
    fn elected_ms(&self) -> u64 {
        elected_ms(self.range.handover)
    }

    fn count(&self) -> u64 {
        self.range.last_offset.abs_diff(self.range.first_offset) + 1
    }
}

fn elected_ms(handover: Option<Handover>) -> u64 {
    handover.and_then(|handover| handover.election).map_or(0, |election| election.at_ms)
}

/// The losses of acknowledged records, by their elections.
#[derive(Debug, Clone, Default)]
pub(crate) struct ObservedLosses {
    /// Recorded states share it.
    newest: Option<Arc<Loss>>,
    /// It is made from the audit, which knows the leader epochs of the records.
    is_audited: bool,
    /// The highest count so far, and the time and count of the newest loss with a line.
    reported_total: u64,
    reported_loss: (u64, u64),
}

impl ObservedLosses {
    /// From the fields of a recording.
    pub(crate) fn restore(newest: Option<Arc<Loss>>) -> ObservedLosses {
        ObservedLosses { newest, ..ObservedLosses::default() }
    }

    /// The newest loss. It stays when the count returns to 0, as it does during an audit.
    pub(crate) fn newest(&self) -> Option<&Loss> {
        self.newest.as_deref()
    }

    pub(crate) fn to_stored(&self) -> Option<Arc<Loss>> {
        self.newest.clone()
    }

    /// The offsets of a partition that have belonged to lost records.
    pub(crate) fn offsets_in(&self, id: PartitionId) -> Vec<RangeInclusive<i64>> {
        let all = self.newest.iter().flat_map(|loss| loss.all_ranges());
        let in_partition = all.filter(|range| range.partition == id);
        in_partition.map(|range| range.first_offset..=range.last_offset).collect()
    }

    /// The time of the election that has lost the record at an offset, if that is known.
    pub(crate) fn elected_ms(&self, id: PartitionId, offset: i64) -> Option<u64> {
        let mut all = self.newest.iter().flat_map(|loss| loss.all_ranges());
        let range = all.find(|range| {
            range.partition == id && (range.first_offset..=range.last_offset).contains(&offset)
        })?;
        Some(range.handover?.election?.at_ms)
    }

    /// Follows a change of the ledger. Returns whether records are lost that have no line on the
    /// timeline yet.
    pub(crate) fn update(
        &mut self,
        ledger: &ObservedLedger,
        partitions: &ObservedPartitions,
    ) -> bool {
        let total = ledger.lost_count();
        let audit = ledger.audit().filter(|audit| audit.counts.lost == total);
        let is_known = self.newest().is_some_and(|loss| loss.total_count() == total)
            && (self.is_audited || audit.is_none());
        let Some(report) = audit.or(ledger.loss_report()) else { return false };
        let Some(first) = ledger.loss_report().and_then(|report| report.lost.as_ref()) else {
            return false;
        };
        if is_known {
            return false;
        }

        let mut ranges = Vec::new();
        for reported in &*report.lost_runs {
            let name = &reported.partition;
            if let Some(partition) = partitions.by_name(&name.topic, name.partition) {
                split_by_election(reported, partition, self.newest(), &mut ranges);
            }
        }
        let loss = newest_loss(ranges, AckedRecordLoss { count: total, ..first.clone() });

        let progress = (elected_ms(loss.handover()), loss.records.count);
        let has_risen = self.newest().is_none_or(|known| total > known.total_count());
        let is_new = total > self.reported_total
            || progress.0 > self.reported_loss.0 + SAME_LOSS_MS
            || (has_risen && progress > self.reported_loss);
        if is_new {
            self.reported_total = self.reported_total.max(total);
            self.reported_loss = progress;
        }
        self.newest = Some(Arc::new(loss));
        self.is_audited = audit.is_some();
        is_new
    }
}

/// Adds a reported range, in parts if several elections have lost its records.
fn split_by_election<'a>(
    reported: &'a AckedRecordLoss,
    partition: &ObservedPartition,
    known: Option<&Loss>,
    ranges: &mut Vec<TiedRange<'a>>,
) {
    let leader_epoch = reported.leader_epoch;
    let mut first_offset = reported.first_offset;
    while first_offset <= reported.last_offset {
        let next_start = partition.handovers.first_start_after(first_offset);
        let last_offset = reported.last_offset.min(next_start.map_or(i64::MAX, |start| start - 1));

        // An attached cluster does not report where a leader has taken over. There, the last
        // election has lost what was not lost before.
        let is_same = |range: &&LostRange| {
            range.partition == partition.id
                && (range.first_offset..=range.last_offset).contains(&first_offset)
        };
        let handover = partition
            .handovers
            .behind_loss(first_offset, leader_epoch)
            .or_else(|| known?.all_ranges().find(is_same)?.handover)
            .or_else(|| partition.last_handover());

        let partition = partition.id;
        let range = LostRange { partition, first_offset, last_offset, leader_epoch, handover };
        ranges.push(TiedRange { range, reported });
        first_offset = last_offset + 1;
    }
}

/// The loss of the last election. `all` describes all lost records together, and so a single loss.
fn newest_loss(ranges: Vec<TiedRange<'_>>, all: AckedRecordLoss) -> Loss {
    let newest_ms = ranges.iter().map(|one| one.elected_ms()).max().unwrap_or(0);
    let (mut newest, mut earlier): (Vec<_>, Vec<_>) =
        ranges.into_iter().partition(|one| one.elected_ms() + SAME_LOSS_MS >= newest_ms);
    earlier.sort_by_key(|one| (Reverse(one.elected_ms()), &one.reported.partition));

    // The partition that the loss is described by comes first.
    newest.sort_by_key(|one| {
        let name = &one.reported.partition;
        (*name != all.partition, name, one.range.first_offset)
    });
    let partitions =
        sum_up(newest.chunk_by(|one, next| one.range.partition == next.range.partition));
    let earlier_partitions = sum_up(earlier.chunk_by(|one, next| {
        one.range.partition == next.range.partition && one.elected_ms() == next.elected_ms()
    }));

    let count = if earlier.is_empty() {
        all.count
    } else {
        newest.iter().map(TiedRange::count).sum::<u64>().min(all.count)
    };
    let records = match (newest.first(), partitions.first()) {
        (Some(first), Some(PartitionLoss { offsets, .. })) => AckedRecordLoss {
            count,
            first_offset: offsets.first_offset,
            last_offset: offsets.last_offset,
            ..first.reported.clone()
        },
        _ => all.clone(),
    };

    let kept =
        |ranges: &[TiedRange<'_>]| ranges.iter().take(RANGES_MAX).map(|one| one.range).collect();
    Loss {
        earlier_count: all.count - records.count,
        records,
        ranges: kept(&newest),
        earlier_ranges: kept(&earlier),
        partitions,
        earlier_partitions,
    }
}

/// The sum of each of these sets of ranges. A set is of one partition.
fn sum_up<'a>(sets: impl Iterator<Item = &'a [TiedRange<'a>]>) -> Vec<PartitionLoss> {
    let sum = |ranges: &[TiedRange<'_>]| {
        let TiedRange { range, reported } = ranges.first()?;
        let offsets = LostOffsets {
            topic: reported.partition.topic.clone(),
            partition: reported.partition.partition,
            first_offset: ranges.iter().map(|one| one.range.first_offset).min()?,
            last_offset: ranges.iter().map(|one| one.range.last_offset).max()?,
            records: ranges.iter().map(TiedRange::count).sum(),
        };
        let election = range.handover.and_then(|handover| handover.election);
        Some(PartitionLoss { offsets, election: election.map(|election| election.event) })
    };
    sets.take(RANGES_MAX).filter_map(sum).collect()
}
