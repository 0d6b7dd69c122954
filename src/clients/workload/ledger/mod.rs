//! The ledger: tracks every record of our own producers from its acknowledgement until it is read,
//! and counts the lost, duplicated and reordered ones, with their offsets.
//!
//! Each record has a [`LedgerTag`] in a header. Producers report the result of each record, and
//! consumers report the records in the order in which they read them. The demo workload,
//! `produce --rate` and simulated clusters use the same code.
//!
//! Invariants: memory is bounded by the records in flight or lost, `LOADS_MAX` loads and
//! `WINDOW_MAX` records per partition, not by the total. A record that was counted as lost and
//! appears later is no longer lost. Records whose fate cannot be known are not counted: because the
//! consumer started later, or because retention or compaction removed them before they were read.
//!
//! Not here: its report (`view/ledger.rs`), the reason for a loss (the observer knows elections and
//! power failures), and any I/O.

mod accounts;
mod log_tail;
mod offsets;
pub mod position_tracker;
mod processed;
mod range_set;

pub use log_tail::ExpectedLogTail;
pub use offsets::WorkloadOffsets;
pub use processed::ProcessedRecords;

use kafkarium_client::metadata::TopicPartition;
use kafkarium_command::Acks;
use kafkarium_protocol::records::Record;
use kafkarium_view::LedgerView;
use kafkarium_view::ledger::{AckedRecordLoss, LedgerReport, RecordsByPartition};
use range_set::RangeSet;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;
use std::sync::Arc;

/// The name of the header that holds a record's tag.
pub const TAG_HEADER: &str = "ledger";
/// How many of the last read records of a partition are kept: they limit how far back a truncation
/// is noticed.
const WINDOW_MAX: usize = 4_096;

/// How many loads are tracked. Beyond it, the one that was idle longest is dropped; its records
/// stay in the counts.
const LOADS_MAX: usize = 1_000;

/// Identifies a load in the ledger.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct WorkloadId(pub u64);

/// The tag of each of our records: its load, and its number in that load, from 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct LedgerTag {
    pub load: WorkloadId,
    pub number: u64,
}

impl fmt::Display for LedgerTag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}/{}", self.load.0, self.number)
    }
}

impl LedgerTag {
    /// Parses the format of `Display`; `None` for anything else.
    pub fn parse(text: &[u8]) -> Option<LedgerTag> {
        let (load, number) = std::str::from_utf8(text).ok()?.split_once('/')?;
        let load = WorkloadId(u64::from_str_radix(load, 16).ok()?);
        Some(LedgerTag { load, number: number.parse().ok()? })
    }
}

/// The numbers of a load's records that were acknowledged and read.
#[derive(Debug, Clone, Default)]
struct LoadProducerLedger {
    acks: Acks,
    acked: RangeSet,
    consumed: RangeSet,
    /// The ledger's count of acknowledged records when this load started or last wrote one.
    last_active: u64,
    /// What the load measures itself, from its first poll on.
    run: Option<accounts::LoadRun>,
}

/// The state of a partition.
#[derive(Debug, Clone, Default)]
struct PartitionLedger {
    /// The first offset that consumers read: records below it are not tracked.
    from: Option<i64>,
    /// The last records that were read: offset and tag, in order of offset.
    window: VecDeque<(i64, Option<LedgerTag>)>,
    /// Acknowledged and not read yet, by offset.
    unread: BTreeMap<i64, LedgerTag>,
    /// The highest number read of each load.
    newest: BTreeMap<WorkloadId, u64>,
    /// The leader epoch of the last record in `window`.
    leader_epoch: Option<i32>,
}

/// How far the ledger has read a partition.
#[derive(Debug, Clone)]
pub struct LedgerReadPosition {
    pub partition: TopicPartition,
    /// The offset after the last record that it has read.
    pub offset: i64,
    /// The leader epoch of that record; `None` before the first one.
    pub leader_epoch: Option<i32>,
}

/// Tracks the records of our own producers from acknowledgement to read, and counts the lost,
/// duplicated and reordered ones.
#[derive(Debug, Clone, Default)]
pub struct Ledger {
    counts: LedgerView,
    loads: BTreeMap<WorkloadId, LoadProducerLedger>,
    has_dropped_loads: bool,
    partitions: BTreeMap<TopicPartition, PartitionLedger>,
    /// Acknowledged and lost, with partition and offset.
    lost: BTreeMap<LedgerTag, (TopicPartition, i64)>,
    /// The lost records at whose offsets a consumer has found no record at all.
    lost_in_gaps: BTreeSet<LedgerTag>,
    readable_in: RecordsByPartition,
    /// Only an incident has one.
    pub offsets: Option<WorkloadOffsets>,
    /// What our consumers have processed in their groups.
    pub processed: ProcessedRecords,
}

impl Ledger {
    /// Begins a load. Records with its tag count from now on.
    pub fn start_workload(&mut self, load: WorkloadId, acks: Acks) {
        if self.loads.len() >= LOADS_MAX {
            self.forget_idlest_load();
        }
        self.loads.insert(
            load,
            LoadProducerLedger {
                acks,
                last_active: self.counts.acked,
                ..LoadProducerLedger::default()
            },
        );
    }

    /// From now on the records of that load are treated like those of other producers.
    fn forget_idlest_load(&mut self) {
        let Some((&idlest, _)) = self.loads.iter().min_by_key(|(_, load)| load.last_active) else {
            return;
        };

        self.loads.remove(&idlest);
        self.has_dropped_loads = true;
        for tracked in self.partitions.values_mut() {
            tracked.newest.remove(&idlest);
            tracked.unread.retain(|_, tag| tag.load != idlest);
            for (_, tag) in &mut tracked.window {
                *tag = tag.filter(|tag| tag.load != idlest);
            }
        }
    }

    /// A consumer of a partition begins at an offset.
    pub(crate) fn on_read_start(&mut self, partition: &TopicPartition, offset: i64) {
        let tracked = self.partitions.entry(partition.clone()).or_default();
        tracked.from = Some(tracked.from.map_or(offset, |from| from.min(offset)));
    }

    /// In how many partitions of some topics consumers have a position.
    pub fn positioned_partition_count(&self, topics: &[String]) -> usize {
        let positioned = self.partitions.iter().filter(|(_, tracked)| tracked.from.is_some());
        positioned.filter(|(partition, _)| topics.contains(&partition.topic)).count()
    }

    /// A record was acknowledged. Offsets below zero are unknown (acks=0, or a retry that the
    /// broker had already).
    pub fn on_acked(&mut self, tag: LedgerTag, partition: &TopicPartition, offset: i64) {
        let Some(load) = self.loads.get_mut(&tag.load) else { return };
        if load.acks == Acks::None {
            self.counts.unacked_sent += 1;
            return;
        }
        if !load.acked.insert(tag.number) {
            return;
        }

        self.counts.acked += 1;
        load.last_active = self.counts.acked;
        if let Some(offsets) = &mut self.offsets {
            offsets.on_acked(partition, offset);
        }

        // A consumer can read a record before its producer has the acknowledgement.
        if load.consumed.contains(tag.number) {
            self.add_readable(partition, 1);
            return;
        }

        let Some(tracked) = self.partitions.get_mut(partition) else { return };
        if tracked.from.is_none_or(|from| offset < from) {
            return;
        }
        match tracked.window.back() {
            // A consumer passed this offset before the acknowledgement arrived, and the record was
            // not there.
            Some((last, _)) if *last >= offset => {
                if tracked.window.binary_search_by_key(&offset, |(read, _)| *read).is_err() {
                    self.lost_in_gaps.insert(tag);
                }
                self.mark_lost(tag, partition.clone(), offset);
            }
            _ => {
                // Two records were acknowledged at one offset: a new leader has reused it, and the
                // first is lost.
                if let Some(dropped) = tracked.unread.insert(offset, tag)
                    && dropped != tag
                {
                    self.mark_lost(dropped, partition.clone(), offset);
                }
            }
        }
    }

    /// How far it has read each partition.
    pub fn read_positions(&self) -> Vec<LedgerReadPosition> {
        let position = |(partition, tracked): (&TopicPartition, &PartitionLedger)| {
            let offset = tracked.window.back().map(|(last, _)| last + 1).or(tracked.from)?;
            let leader_epoch = tracked.leader_epoch;
            Some(LedgerReadPosition { partition: partition.clone(), offset, leader_epoch })
        };
        self.partitions.iter().filter_map(position).collect()
    }

    /// A record of any producer was read, from a batch of this leader epoch.
    pub fn on_record_read(
        &mut self,
        partition: &TopicPartition,
        leader_epoch: i32,
        record: &Record,
    ) {
        let header = record.headers.iter().find(|(name, _)| name == TAG_HEADER);
        let tag = header.and_then(|(_, value)| LedgerTag::parse(value.as_ref()?));
        self.on_read(partition, record.offset, tag);

        // A second reader can be behind the first one.
        if let Some(tracked) = self.partitions.get_mut(partition)
            && tracked.window.back().is_some_and(|(last, _)| *last == record.offset)
        {
            tracked.leader_epoch = Some(leader_epoch);
        }
    }

    /// A record was read. Records without a tag of ours are reported too: they show which offsets
    /// were reused.
    pub(crate) fn on_read(
        &mut self,
        partition: &TopicPartition,
        offset: i64,
        tag: Option<LedgerTag>,
    ) {
        let tag = tag.filter(|tag| self.loads.contains_key(&tag.load));
        let tracked = self.partitions.entry(partition.clone()).or_default();
        tracked.from.get_or_insert(offset);

        if let Some((last, _)) = tracked.window.back()
            && offset <= *last
        {
            let index = tracked.window.partition_point(|(known, _)| *known < offset);
            match tracked.window.get(index) {
                // The same as before, or older than the window.
                Some((known, same)) if *known == offset && *same == tag => return,
                Some((known, _)) if index == 0 && *known > offset => return,
                Some(_) => {
                    // The log was truncated and continues with others: the records read from here
                    // on are gone.
                    let dropped: Vec<_> = tracked.window.drain(index..).collect();
                    self.retract_truncated_reads(partition, dropped);
                }
                None => {}
            }
        }

        self.mark_skipped_as_lost(partition, offset, tag);
        let tracked = self.partitions.get_mut(partition).expect("made above");
        if tracked.window.len() == WINDOW_MAX {
            tracked.window.pop_front();
        }
        tracked.window.push_back((offset, tag));
        if let Some(tag) = tag {
            self.count_read(partition, tag);
        }
    }

    /// The broker reset a consumer's position, because the log ends before it: everything from
    /// `log_end` on is gone.
    pub fn on_truncated(&mut self, partition: &TopicPartition, log_end: i64) {
        let Some(tracked) = self.partitions.get_mut(partition) else { return };
        let index = tracked.window.partition_point(|(known, _)| *known < log_end);
        let dropped: Vec<_> = tracked.window.drain(index..).collect();
        let waiting = tracked.unread.split_off(&log_end);

        self.retract_truncated_reads(partition, dropped);
        for (offset, tag) in waiting {
            self.mark_lost(tag, partition.clone(), offset);
        }
    }

    /// Retention removed everything below an offset before it was read: those records are neither
    /// read nor lost.
    pub(crate) fn on_log_start_advanced(&mut self, partition: &TopicPartition, log_start: i64) {
        if let Some(tracked) = self.partitions.get_mut(partition) {
            tracked.unread = tracked.unread.split_off(&log_start);
        }
    }

    /// Whether [`Ledger::forget_compacted_records`] may find something.
    pub fn has_losses_in_gaps(&self) -> bool {
        !self.lost_in_gaps.is_empty()
    }

    /// Takes back the losses that compaction explains: it leaves gaps, whereas a truncated log
    /// gives the offsets to other records. The host calls this before it reports the counts.
    /// `may_be_compacted` gets the partition and the offset of each.
    pub fn forget_compacted_records(
        &mut self,
        mut may_be_compacted: impl FnMut(&TopicPartition, i64) -> bool,
    ) {
        for tag in std::mem::take(&mut self.lost_in_gaps) {
            let Some((partition, offset)) = self.lost.get(&tag) else { continue };
            if may_be_compacted(partition, *offset) {
                self.lost.remove(&tag);
                self.counts.lost -= 1;
            } else {
                // An attached console may get the settings of the topic later.
                self.lost_in_gaps.insert(tag);
            }
        }
    }

    /// A topic was deleted: its records are gone on purpose, so none of them is lost.
    pub fn on_topic_deleted(&mut self, topic: &str) {
        if let Some(offsets) = &mut self.offsets {
            offsets.on_topic_deleted(topic);
        }

        self.processed.on_topic_deleted(topic);
        self.partitions.retain(|partition, _| partition.topic != topic);
        Arc::make_mut(&mut self.readable_in).retain(|partition, _| partition.topic != topic);
        self.lost.retain(|_, (partition, _)| partition.topic != topic);
        self.counts.lost = self.lost.len() as u64;
    }

    /// Data is missing (a consumer ended, or a response could not be read): the counts are not
    /// reliable from here on.
    pub fn mark_unreliable(&mut self, at_ms: u64) {
        self.counts.unknown_since_ms.get_or_insert(at_ms);
    }

    /// Counts acknowledged records as lost if a consumer passed their offsets without finding them.
    fn mark_skipped_as_lost(
        &mut self,
        partition: &TopicPartition,
        offset: i64,
        tag: Option<LedgerTag>,
    ) {
        let tracked = self.partitions.get_mut(partition).expect("a partition that is read");
        let ahead = tracked.unread.split_off(&(offset + 1));
        let passed = std::mem::replace(&mut tracked.unread, ahead);
        for (passed_offset, waiting) in passed {
            if Some(waiting) == tag {
                continue;
            }
            if passed_offset < offset {
                self.lost_in_gaps.insert(waiting);
            }
            self.mark_lost(waiting, partition.clone(), passed_offset);
        }
    }

    /// Counts a record that was read at a new offset: as readable, duplicated or reordered.
    fn count_read(&mut self, partition: &TopicPartition, tag: LedgerTag) {
        let load = self.loads.get_mut(&tag.load).expect("only tags of known loads come here");
        if self.lost.remove(&tag).is_some() {
            // It was not lost after all.
            self.counts.lost -= 1;
            self.lost_in_gaps.remove(&tag);
            load.consumed.insert(tag.number);
            self.add_readable(partition, 1);
            return;
        }
        if !load.consumed.insert(tag.number) {
            self.counts.duplicated += 1;
            return;
        }

        self.counts.unacked_found += u64::from(load.acks == Acks::None);
        if load.acked.contains(tag.number) {
            self.add_readable(partition, 1);
        }

        let tracked = self.partitions.get_mut(partition).expect("a partition that is read");
        let newest = tracked.newest.entry(tag.load).or_default();
        if tag.number < *newest {
            self.counts.reordered += 1;
        }
        *newest = tag.number.max(*newest);
    }

    /// Takes back records that were read and are no longer in the log.
    fn retract_truncated_reads(
        &mut self,
        partition: &TopicPartition,
        dropped: Vec<(i64, Option<LedgerTag>)>,
    ) {
        // If a record was written twice, the other one may still be there.
        let retained: BTreeSet<LedgerTag> = match self.partitions.get(partition) {
            Some(tracked) if self.counts.duplicated > 0 => {
                tracked.window.iter().filter_map(|(_, tag)| *tag).collect()
            }
            _ => BTreeSet::new(),
        };

        for (offset, tag) in dropped.into_iter().filter_map(|(offset, tag)| Some((offset, tag?))) {
            if retained.contains(&tag) {
                continue;
            }
            let Some(load) = self.loads.get_mut(&tag.load) else { continue };

            let was_read = load.consumed.remove(tag.number);
            self.counts.unacked_found -= u64::from(was_read && load.acks == Acks::None);
            if was_read && load.acked.contains(tag.number) {
                self.add_readable(partition, -1);
                self.mark_lost(tag, partition.clone(), offset);
            }
        }

        // Later records are in order if they follow those that remain.
        let tracked = self.partitions.get_mut(partition).expect("a partition that is read");
        tracked.newest.clear();
        for tag in tracked.window.iter().filter_map(|(_, tag)| *tag) {
            let newest = tracked.newest.entry(tag.load).or_default();
            *newest = tag.number.max(*newest);
        }
    }

    fn add_readable(&mut self, partition: &TopicPartition, change: i64) {
        self.counts.readable = self.counts.readable.saturating_add_signed(change);
        let by_partition = Arc::make_mut(&mut self.readable_in);
        match by_partition.get_mut(partition) {
            Some(count) => *count = count.saturating_add_signed(change),
            None => {
                by_partition.insert(partition.clone(), u64::try_from(change).unwrap_or(0));
            }
        }
    }

    fn mark_lost(&mut self, tag: LedgerTag, partition: TopicPartition, offset: i64) {
        if self.lost.insert(tag, (partition, offset)).is_none() {
            self.counts.lost += 1;
        }
    }

    /// The counts alone.
    pub fn counts(&self) -> LedgerView {
        self.counts
    }

    /// The number of all lost records, with the partition of the first one and the range of the
    /// lost offsets there.
    fn first_loss(&self) -> Option<AckedRecordLoss> {
        let (tag, (partition, _)) = self.lost.first_key_value()?;
        let in_partition = self.lost.values().filter(|(other, _)| other == partition);
        let offsets = in_partition.map(|(_, offset)| *offset);

        Some(AckedRecordLoss {
            count: self.counts.lost,
            partition: partition.clone(),
            first_offset: offsets.clone().min()?,
            last_offset: offsets.max()?,
            acks: self.loads.get(&tag.load).map_or(Acks::All, |load| load.acks),
            leader_epoch: None,
        })
    }

    /// The lost records in runs of consecutive offsets, each of one load.
    fn lost_runs(&self) -> Vec<AckedRecordLoss> {
        let mut runs: Vec<AckedRecordLoss> = Vec::new();
        let mut last_runs: BTreeMap<(WorkloadId, &TopicPartition), usize> = BTreeMap::new();
        for (tag, (partition, offset)) in &self.lost {
            let last = last_runs.get(&(tag.load, partition)).map(|index| &mut runs[*index]);
            if let Some(run) = last.filter(|run| run.last_offset + 1 == *offset) {
                run.last_offset = *offset;
                run.count += 1;
                continue;
            }

            last_runs.insert((tag.load, partition), runs.len());
            runs.push(AckedRecordLoss {
                count: 1,
                partition: partition.clone(),
                first_offset: *offset,
                last_offset: *offset,
                acks: self.loads.get(&tag.load).map_or(Acks::All, |load| load.acks),
                leader_epoch: None,
            });
        }
        runs
    }

    /// The present counts and losses.
    pub fn report(&self) -> LedgerReport {
        let has_acks_1 = |tag: &&LedgerTag| {
            self.loads.get(&tag.load).is_some_and(|load| load.acks == Acks::Leader)
        };
        let lost_with_acks_1 = self.lost.keys().filter(has_acks_1).count() as u64;

        let mut by_topic: BTreeMap<&str, u64> = BTreeMap::new();
        for (partition, _) in self.lost.values() {
            *by_topic.entry(&partition.topic).or_default() += 1;
        }

        LedgerReport {
            counts: self.counts,
            lost_by_topic: by_topic
                .into_iter()
                .map(|(topic, count)| (topic.to_owned(), count))
                .collect(),
            lost: self.first_loss(),
            lost_runs: self.lost_runs().into(),
            own_losses: None,
            lost_by_connection: Vec::new(),
            lost_with_acks_1,
            has_deleted_records: false,
            readable_in: Arc::clone(&self.readable_in),
            readable_topics: BTreeSet::new(),
            reprocessed: Arc::clone(self.processed.reprocessed()),
        }
    }

    /// Whether there was never a load.
    pub fn is_empty(&self) -> bool {
        self.loads.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOAD: WorkloadId = WorkloadId(7);

    fn tag(number: u64) -> LedgerTag {
        LedgerTag { load: LOAD, number }
    }

    fn partition() -> TopicPartition {
        TopicPartition::new("orders", 0)
    }

    /// A ledger of a partition that is read from 0, with this many records acknowledged at offsets
    /// 0, 1, 2 …
    fn acked(records: u64, acks: Acks) -> Ledger {
        let mut ledger = Ledger::default();
        ledger.start_workload(LOAD, acks);
        ledger.on_read_start(&partition(), 0);
        for number in 1..=records {
            ledger.on_acked(tag(number), &partition(), i64::try_from(number).expect("small") - 1);
        }
        ledger
    }

    fn read(ledger: &mut Ledger, offset: i64, number: u64) {
        ledger.on_read(&partition(), offset, Some(tag(number)));
    }

    #[test]
    fn an_acknowledged_and_read_record_is_readable_in_either_order() {
        let mut ledger = acked(10, Acks::All);
        (0..12).for_each(|offset| {
            read(&mut ledger, offset, u64::try_from(offset).expect("positive") + 1)
        });
        ledger.on_acked(tag(11), &partition(), 10);
        let counts = ledger.report().counts;
        assert_eq!((counts.acked, counts.readable), (11, 11));
        assert_eq!((counts.lost, counts.duplicated, counts.reordered), (0, 0, 0));
    }

    #[test]
    fn an_acknowledged_record_that_a_reader_passes_is_lost_with_its_offset() {
        let mut ledger = acked(5, Acks::Leader);
        read(&mut ledger, 0, 1);
        read(&mut ledger, 1, 2);
        read(&mut ledger, 4, 5);
        let report = ledger.report();
        assert_eq!((report.counts.lost, report.counts.readable), (2, 3));
        let loss = report.lost.expect("two are lost");
        assert_eq!(
            (loss.count, loss.first_offset, loss.last_offset, loss.acks),
            (2, 2, 3, Acks::Leader)
        );
    }

    #[test]
    fn compaction_explains_a_gap_but_not_another_record_at_the_offset() {
        let mut ledger = acked(4, Acks::All);
        read(&mut ledger, 2, 9);
        read(&mut ledger, 5, 10);
        ledger.on_acked(tag(5), &partition(), 4);
        ledger.on_acked(tag(6), &partition(), 5);

        ledger.forget_compacted_records(|partition, _| partition.topic != "orders");
        assert_eq!(ledger.counts().lost, 6);

        ledger.forget_compacted_records(|partition, _| partition.topic == "orders");
        let loss = ledger.report().lost.expect("two offsets have other records");
        assert_eq!((loss.count, loss.first_offset, loss.last_offset), (2, 2, 5));
        assert!(ledger.lost_in_gaps.is_empty());
    }

    #[test]
    fn a_late_acknowledgement_of_what_was_passed_is_a_loss_too() {
        let mut ledger = acked(1, Acks::All);
        read(&mut ledger, 0, 1);
        read(&mut ledger, 2, 3);
        ledger.on_acked(tag(2), &partition(), 1);
        assert_eq!(ledger.report().counts.lost, 1);
    }

    #[test]
    fn an_offset_that_is_acknowledged_twice_is_a_loss_before_it_is_read() {
        let mut ledger = acked(3, Acks::Leader);
        ledger.on_acked(tag(4), &partition(), 1);
        ledger.on_acked(tag(5), &partition(), 2);
        assert_eq!(ledger.report().counts.lost, 2);
        for (offset, number) in [(0, 1), (1, 4), (2, 5)] {
            read(&mut ledger, offset, number);
        }
        let counts = ledger.report().counts;
        assert_eq!((counts.acked, counts.readable, counts.lost), (5, 3, 2));
    }

    #[test]
    fn records_that_were_read_and_then_truncated_are_lost_until_they_reappear() {
        let mut ledger = acked(6, Acks::Leader);
        (0..6).for_each(|offset| {
            read(&mut ledger, offset, u64::try_from(offset).expect("positive") + 1)
        });
        assert_eq!(ledger.report().counts.readable, 6);
        // The log was truncated at 4 and continues with other records.
        read(&mut ledger, 4, 9);
        let counts = ledger.report().counts;
        assert_eq!((counts.lost, counts.readable), (2, 4));
        // The producer's retry writes one of them again.
        read(&mut ledger, 5, 5);
        let counts = ledger.report().counts;
        assert_eq!((counts.lost, counts.readable, counts.duplicated), (1, 5, 0));
    }

    #[test]
    fn a_reported_truncation_loses_read_and_unread_records() {
        let mut ledger = acked(6, Acks::Leader);
        (0..4).for_each(|offset| {
            read(&mut ledger, offset, u64::try_from(offset).expect("positive") + 1)
        });
        ledger.on_truncated(&partition(), 3);
        assert_eq!((ledger.report().counts.lost, ledger.report().counts.readable), (3, 3));
        // The broker only lagged behind: all records are read again.
        (3..6).for_each(|offset| {
            read(&mut ledger, offset, u64::try_from(offset).expect("positive") + 1)
        });
        assert_eq!((ledger.report().counts.lost, ledger.report().counts.readable), (0, 6));
    }

    #[test]
    fn reading_the_same_again_is_no_duplicate_but_the_same_record_elsewhere_is() {
        let mut ledger = acked(3, Acks::All);
        (0..3).for_each(|offset| {
            read(&mut ledger, offset, u64::try_from(offset).expect("positive") + 1)
        });
        (0..3).for_each(|offset| {
            read(&mut ledger, offset, u64::try_from(offset).expect("positive") + 1)
        });
        assert_eq!(ledger.report().counts.duplicated, 0);
        read(&mut ledger, 3, 2);
        let counts = ledger.report().counts;
        assert_eq!((counts.duplicated, counts.readable, counts.reordered), (1, 3, 0));
    }

    #[test]
    fn a_record_that_comes_after_a_later_one_is_reordered() {
        let mut ledger = acked(0, Acks::All);
        for (offset, number) in [(0, 1), (1, 3), (2, 2), (3, 4)] {
            read(&mut ledger, offset, number);
        }
        assert_eq!(ledger.report().counts.reordered, 1);
    }

    #[test]
    fn untracked_records_are_neither_lost_nor_readable() {
        let mut ledger = Ledger::default();
        ledger.start_workload(LOAD, Acks::All);
        ledger.on_acked(tag(1), &partition(), 0);
        ledger.on_read_start(&partition(), 5);
        ledger.on_acked(tag(2), &partition(), 4);
        ledger.on_acked(tag(3), &partition(), 5);
        ledger.on_log_start_advanced(&partition(), 9);
        read(&mut ledger, 9, 4);
        let counts = ledger.report().counts;
        assert_eq!((counts.acked, counts.readable, counts.lost), (3, 0, 0));
        ledger.mark_unreliable(1_234);
        ledger.mark_unreliable(2_000);
        assert_eq!(ledger.report().counts.unknown_since_ms, Some(1_234));
    }

    #[test]
    fn records_of_a_deleted_topic_are_not_lost() {
        let mut ledger = acked(6, Acks::All);
        (0..4).for_each(|offset| {
            read(&mut ledger, offset, u64::try_from(offset).expect("positive") + 1)
        });
        ledger.on_truncated(&partition(), 3);
        assert_eq!(ledger.report().counts.lost, 3);
        ledger.on_topic_deleted("orders");
        assert_eq!((ledger.report().counts.lost, ledger.report().lost), (0, None));
        // A new topic of that name begins at 0.
        ledger.on_read_start(&partition(), 0);
        ledger.on_acked(tag(7), &partition(), 0);
        read(&mut ledger, 0, 7);
        assert_eq!((ledger.report().counts.lost, ledger.report().counts.readable), (0, 4));
    }

    #[test]
    fn records_of_others_and_of_loads_without_acknowledgements_do_not_count() {
        let mut ledger = acked(3, Acks::None);
        ledger.on_read(&partition(), 0, None);
        ledger.on_read(&partition(), 1, Some(LedgerTag { load: WorkloadId(8), number: 1 }));
        let counts = LedgerView { unacked_sent: 3, ..LedgerView::default() };
        assert_eq!(ledger.report(), LedgerReport { counts, ..LedgerReport::default() });
    }

    #[test]
    fn memory_is_bounded_by_the_records_in_flight() {
        let mut ledger = acked(0, Acks::All);
        for number in 1..=100_000_u64 {
            let offset = i64::try_from(number).expect("small") - 1;
            ledger.on_acked(tag(number), &partition(), offset);
            read(&mut ledger, offset, number);
        }
        let tracked = &ledger.partitions[&partition()];
        assert_eq!((tracked.unread.len(), tracked.window.len()), (0, WINDOW_MAX));
        let load = &ledger.loads[&LOAD];
        assert_eq!((load.consumed.range_count(), load.acked.range_count()), (1, 1));
        // Records older than the window are known to have been read, and are not counted again.
        read(&mut ledger, 5, 6);
        assert_eq!(ledger.report().counts.duplicated, 0);
    }

    #[test]
    fn a_tag_is_read_as_it_is_written() {
        assert_eq!(LedgerTag::parse(tag(12).to_string().as_bytes()), Some(tag(12)));
        assert!(
            [&b""[..], b"x/1", b"7", b"\xff/1", b"7/-1"]
                .iter()
                .all(|text| LedgerTag::parse(text).is_none())
        );
    }

    #[test]
    fn idle_loads_are_dropped_without_a_loss_and_an_active_one_stays() {
        let mut ledger = acked(0, Acks::All);
        let rounds = LOADS_MAX as u64 + 50;
        let short = |round: u64| LedgerTag { load: WorkloadId(100 + round), number: 1 };
        let offset = |round: u64| 2 * i64::try_from(round).expect("small");
        for round in 0..rounds {
            ledger.start_workload(short(round).load, Acks::All);
            ledger.on_acked(short(round), &partition(), offset(round));
            ledger.on_acked(tag(round + 1), &partition(), offset(round) + 1);
            if round < 10 {
                ledger.on_read(&partition(), offset(round), Some(short(round)));
                read(&mut ledger, offset(round) + 1, round + 1);
            }
        }
        // Of the dropped loads, some records are read again and some for the first time.
        for round in 0..rounds {
            ledger.on_read(&partition(), offset(round), Some(short(round)));
            read(&mut ledger, offset(round) + 1, round + 1);
        }
        assert_eq!(
            (ledger.loads.len(), ledger.partitions[&partition()].newest.len()),
            (LOADS_MAX, LOADS_MAX)
        );
        assert!(ledger.loads.contains_key(&LOAD));
        let counts = ledger.counts();
        assert_eq!(
            (counts.acked, counts.lost, counts.duplicated, counts.reordered),
            (2 * rounds, 0, 0, 0)
        );
    }
}
