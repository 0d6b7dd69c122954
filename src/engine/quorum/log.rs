//! The metadata log of one broker: the batches in the store's [`LogId::METADATA`], their leader
//! epochs, and the synced end.
//!
//! Invariants: epochs rise, and their first offsets never fall. `start <= persisted_end <= end`. A
//! log that starts at the end of a snapshot knows the epoch of the last record in that snapshot. A
//! broker that is or may become a voter syncs every change of its records, because a Fetch from the
//! end of the log tells the leader that everything before it survives a power loss.
//!
//! The metadata log has no producers, transactions, retention and timestamps, so it is no log of a
//! partition. The roles, not this module, check what a leader sends.

use crate::controller::record::{self, MetadataRecord};
use crate::io::{Ctx, LogReadError, LogReader, StorageOp};
use crate::quorum::voters::VoterSetChange;
use kafkarium_protocol::batch::{Batch, BatchHeader};
use kafkarium_protocol::ids::{EpochEnd, LogId, PartitionId};
use kafkarium_protocol::peer::SnapshotId;
use kafkarium_protocol::records;
use std::collections::VecDeque;
use std::ops::ControlFlow;

/// The topic's name in Kafka.
const TOPIC: &str = "__cluster_metadata";

/// The result of a leader's validation of a fetch position.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum QuorumFetchOffsetValidation {
    /// The fetcher's log is a prefix of ours.
    Valid,
    /// The logs differ before it: the fetcher truncates.
    Diverging(EpochEnd),
    /// The next records are only in a snapshot.
    NeedsSnapshot,
}

/// A leader epoch in the log.
#[derive(Debug, Clone, Copy)]
struct EpochStart {
    epoch: i32,
    first_offset: i64,
}

/// A log end offset that is safe when the persist with this sequence number is complete.
#[derive(Debug, Clone, Copy)]
struct UnpersistedEnd {
    seq: u64,
    end: i64,
}

/// The metadata log's bounds, epochs and persisted end. The batches are in the store.
#[derive(Debug, Clone)]
pub(super) struct MetadataLog {
    start: i64,
    end: i64,
    persisted_end: i64,
    /// Epochs and their first offsets. If `start` is above 0, the first is that of the record
    /// before `start`.
    epochs: Vec<EpochStart>,
    /// Ends of the log that become safe with a persist, in order of sequence number.
    unpersisted: VecDeque<UnpersistedEnd>,
    /// Bytes appended since the last snapshot.
    bytes_since_snapshot: u64,
    /// Completes what a crash interrupted, or creates the log.
    repair_op: Option<StorageOp>,
}

impl MetadataLog {
    /// Reads the log's bounds and epochs from the store, and its voter changes. `snapshots` are
    /// those in the store, the latest last. Everything from `limit` on is truncated.
    pub(super) fn recover(
        read: &dyn LogReader,
        snapshots: &[SnapshotId],
        limit: i64,
    ) -> Result<(MetadataLog, Vec<VoterSetChange>), LogReadError> {
        let summary =
            read.log_summaries().into_iter().find(|summary| summary.log == LogId::METADATA);
        let Some(summary) = summary else {
            let log = LogId::METADATA;
            let create = StorageOp::CreateLog {
                log,
                partition: PartitionId::METADATA,
                topic: TOPIC.to_owned(),
            };
            return Ok((MetadataLog::empty(Some(create)), Vec::new()));
        };
        let start = summary.start_offset;
        let end = summary.end_offset.min(limit);

        // A log that does not connect to the latest snapshot starts again at the end of that
        // snapshot.
        let latest = snapshots.last().copied();
        if let Some(snapshot) =
            latest.filter(|snapshot| !(start..=end).contains(&snapshot.end_offset))
        {
            return Ok((MetadataLog::from_snapshot(snapshot), Vec::new()));
        }
        if latest.is_none() && start > 0 {
            // The snapshot that it starts at is lost: others have one.
            let reset = StorageOp::Reset { log: LogId::METADATA, offset: 0 };
            return Ok((MetadataLog::empty(Some(reset)), Vec::new()));
        }

        let is_truncated = end < summary.end_offset;
        let truncation =
            is_truncated.then_some(StorageOp::Truncate { log: LogId::METADATA, end_offset: end });
        let mut log = MetadataLog::empty(truncation);
        log.start = start;
        log.end = end;
        // Records that a crashed process had not synced are readable, but not safe until the first
        // persist.
        log.persisted_end = start;
        if let Some(base) = snapshots.iter().find(|snapshot| snapshot.end_offset == start) {
            log.epochs.push(EpochStart { epoch: base.epoch, first_offset: base.end_offset });
        }

        // If the log has another epoch at the end of the snapshot, it has diverged from what is
        // committed.
        let snapshot_end = latest.map_or(0, |snapshot| snapshot.end_offset);
        let control_offsets = log.scan_batches(read, snapshot_end)?;
        if let Some(snapshot) =
            latest.filter(|snapshot| log.epoch_before(snapshot.end_offset) != snapshot.epoch)
        {
            return Ok((MetadataLog::from_snapshot(snapshot), Vec::new()));
        }

        let mut changes = Vec::new();
        for offset in control_offsets {
            // The first batch is returned whatever its size, so a limit of one byte reads only that
            // one.
            for batch in read.read(LogId::METADATA, offset, 1)? {
                changes.extend(last_voter_change(&batch)?);
            }
        }
        Ok((log, changes))
    }

    /// Reads the headers between the log's bounds, for its epochs and its size after
    /// `snapshot_end`. Returns the offsets of the control batches.
    fn scan_batches(
        &mut self,
        read: &dyn LogReader,
        snapshot_end: i64,
    ) -> Result<Vec<i64>, LogReadError> {
        let start = self.start;
        let end = self.end;
        let mut control_offsets = Vec::new();
        let mut visit = |header: &BatchHeader| {
            if header.next_offset() > end {
                return ControlFlow::Break(());
            }

            self.assign_epoch(header.leader_epoch, header.base_offset);
            if header.next_offset() > snapshot_end {
                self.bytes_since_snapshot += batch_size(header);
            }
            if header.is_control() {
                control_offsets.push(header.base_offset);
            }

            // The batches after the end may be unreadable.
            if header.next_offset() == end {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        };

        if start < end {
            read.scan_headers(LogId::METADATA, start, &mut visit)?;
        }
        Ok(control_offsets)
    }

    /// The log after a crash between the arrival of a snapshot and the reset of the log to its end.
    fn from_snapshot(snapshot: SnapshotId) -> MetadataLog {
        let offset = snapshot.end_offset;
        let mut log = MetadataLog::empty(Some(StorageOp::Reset { log: LogId::METADATA, offset }));
        log.reset_offsets_and_epochs(snapshot);
        log
    }

    fn empty(repair_op: Option<StorageOp>) -> MetadataLog {
        MetadataLog {
            start: 0,
            end: 0,
            persisted_end: 0,
            epochs: Vec::new(),
            unpersisted: VecDeque::new(),
            bytes_since_snapshot: 0,
            repair_op,
        }
    }

    /// The first offset.
    pub(super) fn start_offset(&self) -> i64 {
        self.start
    }

    /// The offset after the last record.
    pub(super) fn end_offset(&self) -> i64 {
        self.end
    }

    /// Everything before it is on the disk.
    pub(super) fn persisted_end(&self) -> i64 {
        self.persisted_end
    }

    /// Whether all of it is on the disk.
    pub(super) fn is_persisted(&self) -> bool {
        self.unpersisted.is_empty() && self.persisted_end == self.end
    }

    /// The epoch of the last record; 0 if there never was one.
    pub(super) fn last_epoch(&self) -> i32 {
        self.epochs.last().map_or(0, |entry| entry.epoch)
    }

    /// The newest epochs in it, each with its first offset; if the log starts above 0, the first
    /// may begin before it.
    pub(super) fn epoch_start_offsets(&self, count: usize) -> Vec<(i32, i64)> {
        let newest = &self.epochs[self.epochs.len().saturating_sub(count)..];
        newest.iter().map(|entry| (entry.epoch, entry.first_offset)).collect()
    }

    /// Bytes appended since the last snapshot.
    pub(super) fn bytes_since_snapshot(&self) -> u64 {
        self.bytes_since_snapshot
    }

    /// The epoch of the record before an offset; 0 at the very beginning.
    pub(super) fn epoch_before(&self, offset: i64) -> i32 {
        let earlier_count = self.epochs.partition_point(|entry| entry.first_offset < offset);
        if let Some(entry) = self.epochs[..earlier_count].last() {
            return entry.epoch;
        }

        // The record before the log's start is in a snapshot, whose epoch is the first entry.
        let is_in_snapshot = offset <= self.start && self.start > 0;
        match self.epochs.first() {
            Some(entry) if is_in_snapshot => entry.epoch,
            _ => 0,
        }
    }

    /// The end of the largest epoch not above the requested one.
    pub(super) fn end_offset_for_epoch(&self, epoch: i32) -> EpochEnd {
        let next_index = self.epochs.partition_point(|entry| entry.epoch <= epoch);
        let Some(found) = self.epochs[..next_index].last() else {
            return EpochEnd { epoch: 0, end_offset: self.start };
        };

        let end_offset = self.epochs.get(next_index).map_or(self.end, |next| next.first_offset);
        EpochEnd { epoch: found.epoch, end_offset }
    }

    /// Validates the position of a fetcher whose last record has `last_epoch`
    /// (`KafkaRaftClient.validateOffsetAndEpoch`).
    pub(super) fn validate_fetch(
        &self,
        fetch_offset: i64,
        last_epoch: i32,
    ) -> QuorumFetchOffsetValidation {
        if fetch_offset < self.start {
            return QuorumFetchOffsetValidation::NeedsSnapshot;
        }
        if fetch_offset == self.start {
            let matches_snapshot = self.start == 0 || self.epoch_before(self.start) == last_epoch;
            return if matches_snapshot {
                QuorumFetchOffsetValidation::Valid
            } else {
                QuorumFetchOffsetValidation::NeedsSnapshot
            };
        }

        let ours = self.end_offset_for_epoch(last_epoch);
        let diverges_in_snapshot =
            ours.end_offset < self.start || (ours.end_offset == self.start && self.start > 0);
        if ours.epoch == last_epoch && ours.end_offset >= fetch_offset {
            QuorumFetchOffsetValidation::Valid
        } else if diverges_in_snapshot {
            QuorumFetchOffsetValidation::NeedsSnapshot
        } else {
            QuorumFetchOffsetValidation::Diverging(ours)
        }
    }

    /// Where a follower truncates its log when the leader reports a diverging epoch (KIP-595).
    pub(super) fn truncation_point(&self, leader: EpochEnd) -> i64 {
        let ours = self.end_offset_for_epoch(leader.epoch);
        if ours.epoch == leader.epoch {
            ours.end_offset.min(leader.end_offset)
        } else {
            ours.end_offset
        }
    }

    /// Creates the log at the first start, or completes what a crash interrupted. Returns whether
    /// that wrote anything. What was read at the recovery becomes safe with the next write, if that
    /// is synced.
    pub(super) fn create_or_repair(&mut self, cx: &mut Ctx, sync: bool) -> bool {
        self.track_pending_write(cx);
        match self.repair_op.take() {
            // A new log is empty: its first write makes it safe too.
            Some(op @ StorageOp::CreateLog { .. }) => write_storage_op(cx, op, false),
            Some(op) => write_storage_op(cx, op, sync),
            None => return false,
        }
        true
    }

    /// Adds a batch whose base offset is the log's end.
    pub(super) fn append(&mut self, cx: &mut Ctx, batch: Batch, sync: bool) {
        let header = batch.header;
        assert_eq!(
            header.base_offset, self.end,
            "a batch of the metadata log follows the one before"
        );
        assert!(header.leader_epoch >= self.last_epoch(), "epochs of the metadata log do not fall");

        self.assign_epoch(header.leader_epoch, header.base_offset);
        self.end = header.next_offset();
        self.bytes_since_snapshot += batch_size(&header);

        write_storage_op(cx, StorageOp::Append { log: LogId::METADATA, batch }, sync);
        self.track_pending_write(cx);
    }

    /// Removes everything from an offset on.
    pub(super) fn truncate(&mut self, cx: &mut Ctx, end: i64, sync: bool) {
        assert!(
            (self.start..self.end).contains(&end),
            "truncation to {end} of {}..{}",
            self.start,
            self.end
        );

        self.end = end;
        self.persisted_end = self.persisted_end.min(end);
        for pending in &mut self.unpersisted {
            pending.end = pending.end.min(end);
        }

        // The epoch of the snapshot that the log starts at stays, even if no record does.
        let snapshot_entries = usize::from(self.start > 0).min(self.epochs.len());
        let log_entries =
            self.epochs[snapshot_entries..].partition_point(|entry| entry.first_offset < end);
        self.epochs.truncate(snapshot_entries + log_entries);

        write_storage_op(cx, StorageOp::Truncate { log: LogId::METADATA, end_offset: end }, sync);
        self.track_pending_write(cx);
    }

    /// Lets the log start at the end of a snapshot that was just written.
    pub(super) fn truncate_from_start(&mut self, cx: &mut Ctx, snapshot: SnapshotId, sync: bool) {
        let start = snapshot.end_offset;
        assert!((self.start..=self.end).contains(&start), "a snapshot ends within the log");
        assert_eq!(
            self.epoch_before(start),
            snapshot.epoch,
            "a snapshot's epoch is that of the log"
        );

        self.epochs.retain(|entry| entry.first_offset >= start && entry.epoch > snapshot.epoch);
        self.epochs.insert(0, EpochStart { epoch: snapshot.epoch, first_offset: start });
        self.start = start;
        self.persisted_end = self.persisted_end.max(start);
        self.bytes_since_snapshot = 0;

        write_storage_op(cx, StorageOp::Trim { log: LogId::METADATA, start_offset: start }, sync);
        self.track_pending_write(cx);
    }

    /// Empties the log, which continues after a snapshot from the leader.
    pub(super) fn reset_to_snapshot(&mut self, cx: &mut Ctx, snapshot: SnapshotId, sync: bool) {
        self.reset_offsets_and_epochs(snapshot);
        write_storage_op(
            cx,
            StorageOp::Reset { log: LogId::METADATA, offset: snapshot.end_offset },
            sync,
        );
        self.track_pending_write(cx);
    }

    /// Makes this an empty log at the end of a snapshot, without a write to the store.
    fn reset_offsets_and_epochs(&mut self, snapshot: SnapshotId) {
        self.start = snapshot.end_offset;
        self.end = snapshot.end_offset;
        self.epochs = vec![EpochStart { epoch: snapshot.epoch, first_offset: snapshot.end_offset }];
        self.bytes_since_snapshot = 0;

        // Earlier writes do not make this start safe: its own step does.
        for pending in &mut self.unpersisted {
            pending.end = snapshot.end_offset;
        }
        self.persisted_end = snapshot.end_offset;
    }

    /// Advances the persisted end over all writes up to the sequence number `seq`.
    pub(super) fn on_persisted(&mut self, seq: u64) {
        while let Some(pending) = self.unpersisted.pop_front_if(|pending| pending.seq <= seq) {
            self.persisted_end = self.persisted_end.max(pending.end);
        }
    }

    /// Notes where an epoch starts, if it is above the last one.
    fn assign_epoch(&mut self, epoch: i32, first_offset: i64) {
        if self.last_epoch() < epoch {
            self.epochs.push(EpochStart { epoch, first_offset });
        }
    }

    /// Notes that the current log end becomes safe with the persist of this step.
    fn track_pending_write(&mut self, cx: &Ctx) {
        let seq = cx.persist_seq();
        match self.unpersisted.back_mut().filter(|last| last.seq == seq) {
            Some(last) => last.end = self.end,
            None => self.unpersisted.push_back(UnpersistedEnd { seq, end: self.end }),
        }
    }
}

pub(super) fn write_storage_op(cx: &mut Ctx, op: StorageOp, sync: bool) {
    if sync { cx.write_synced(op) } else { cx.write(op) }
}

fn batch_size(header: &BatchHeader) -> u64 {
    u64::try_from(header.batch_size()).expect("a size fits 64 bits")
}

/// A batch of metadata records: one offset a record. Those that the quorum itself uses go into
/// control batches, as in Kafka, so that a scan of headers finds them.
///
/// # Panics
/// If there is no record.
pub(super) fn encode_metadata_batch(
    base_offset: i64,
    epoch: i32,
    timestamp: i64,
    records: &[MetadataRecord],
) -> Batch {
    let is_control = |record: &MetadataRecord| {
        matches!(record, MetadataRecord::Voters { .. } | MetadataRecord::LeaderChange { .. })
    };
    let mut builder =
        records::BatchBuilder::new().with_base_offset(base_offset).with_leader_epoch(epoch);
    if records.iter().any(is_control) {
        builder = builder.mark_control();
    }

    for record in records {
        builder.push(timestamp, None, Some(&record::encode(record)), &[]);
    }
    builder.build().expect("an uncompressed batch of at least one record")
}

/// The metadata records of a batch. One that cannot be decoded counts as a failure of the disk.
pub(super) fn decode_metadata_batch(batch: &Batch) -> Result<Vec<MetadataRecord>, LogReadError> {
    let unreadable = |reason: String| LogReadError::disk_failure(LogId::METADATA, reason);
    let stored = records::decode(batch).map_err(|error| unreadable(error.to_string()))?;

    let values = stored.iter().map(|record| record.value.as_deref().unwrap_or_default());
    values
        .map(|value| record::decode(value).map_err(|error| unreadable(error.to_string())))
        .collect()
}

/// The last change of the voters within a batch.
pub(super) fn last_voter_change(batch: &Batch) -> Result<Option<VoterSetChange>, LogReadError> {
    if !batch.header.is_control() {
        return Ok(None);
    }

    let mut last_change = None;
    for (offset, record) in (batch.header.base_offset..).zip(decode_metadata_batch(batch)?) {
        if let MetadataRecord::Voters { voters } = record {
            last_change = Some(VoterSetChange { offset, voters });
        }
    }
    Ok(last_change)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{MemoryStore, StepHarness};

    fn create_log(harness: &mut StepHarness, epochs: &[i32]) -> MetadataLog {
        let (mut log, _) = MetadataLog::recover(&harness.store, &[], i64::MAX).expect("readable");
        harness.step(|cx| {
            log.create_or_repair(cx, true);
            for epoch in epochs {
                log.append(
                    cx,
                    encode_metadata_batch(
                        log.end_offset(),
                        *epoch,
                        1,
                        &[MetadataRecord::NoOp, MetadataRecord::NoOp],
                    ),
                    true,
                );
            }
        });
        log
    }

    #[test]
    fn a_log_that_is_cut_before_a_damaged_batch_needs_nothing_of_it() {
        let mut harness = StepHarness::new(1);
        create_log(&mut harness, &[1, 1, 1]);
        for damaged in [2..4, 0..2] {
            harness.store.are_headers_damaged = true;
            harness.store.damaged = Some((LogId::METADATA, damaged.clone()));
            let error = MetadataLog::recover(&harness.store, &[], i64::MAX).expect_err("damaged");
            assert_eq!(error.damaged, Some(damaged.clone()));
            let (log, _) = MetadataLog::recover(&harness.store, &[], damaged.start)
                .expect("readable up to there");
            assert_eq!(log.end_offset(), damaged.start);
        }
    }

    fn recovered(store: &MemoryStore, snapshots: &[SnapshotId]) -> MetadataLog {
        MetadataLog::recover(store, snapshots, i64::MAX).expect("readable").0
    }

    #[test]
    fn fetch_positions_are_validated_by_epoch_and_offset() {
        let mut harness = StepHarness::new(1);
        let log = create_log(&mut harness, &[1, 1, 3, 5]);
        assert_eq!(log.validate_fetch(0, 0), QuorumFetchOffsetValidation::Valid);
        assert_eq!(log.validate_fetch(8, 5), QuorumFetchOffsetValidation::Valid);
        assert_eq!(log.validate_fetch(4, 1), QuorumFetchOffsetValidation::Valid);
        assert_eq!(
            log.validate_fetch(6, 1),
            QuorumFetchOffsetValidation::Diverging(EpochEnd { epoch: 1, end_offset: 4 })
        );
        assert_eq!(
            log.validate_fetch(6, 2),
            QuorumFetchOffsetValidation::Diverging(EpochEnd { epoch: 1, end_offset: 4 })
        );
        assert_eq!(
            log.validate_fetch(9, 5),
            QuorumFetchOffsetValidation::Diverging(EpochEnd { epoch: 5, end_offset: 8 })
        );
        assert_eq!(
            log.validate_fetch(3, 0),
            QuorumFetchOffsetValidation::Diverging(EpochEnd { epoch: 0, end_offset: 0 })
        );
        assert_eq!(log.truncation_point(EpochEnd { epoch: 3, end_offset: 5 }), 5);
        assert_eq!(log.truncation_point(EpochEnd { epoch: 4, end_offset: 9 }), 6);
    }

    #[test]
    fn a_trimmed_log_knows_the_epoch_before_its_start_and_reads_back_the_same() {
        let mut harness = StepHarness::new(1);
        let mut log = create_log(&mut harness, &[1, 3, 3, 5]);
        let snapshot = SnapshotId { end_offset: 4, epoch: 3 };
        harness.step(|cx| log.truncate_from_start(cx, snapshot, true));
        for log in [&log, &recovered(&harness.store, &[snapshot])] {
            assert_eq!(
                (log.start_offset(), log.end_offset(), log.last_epoch(), log.epoch_before(4)),
                (4, 8, 5, 3)
            );
            assert_eq!(log.validate_fetch(4, 3), QuorumFetchOffsetValidation::Valid);
            assert_eq!(log.validate_fetch(4, 1), QuorumFetchOffsetValidation::NeedsSnapshot);
            assert_eq!(log.validate_fetch(3, 3), QuorumFetchOffsetValidation::NeedsSnapshot);
            assert_eq!(log.validate_fetch(6, 2), QuorumFetchOffsetValidation::NeedsSnapshot);
        }
        harness.step(|cx| log.truncate(cx, 4, true));
        assert_eq!(
            (log.last_epoch(), log.end_offset()),
            (3, 4),
            "an empty log still knows what comes before it"
        );
    }

    #[test]
    fn a_crash_between_a_snapshots_arrival_and_the_new_log_is_repaired() {
        let mut harness = StepHarness::new(1);
        create_log(&mut harness, &[1, 1]);
        for snapshot in
            [SnapshotId { end_offset: 9, epoch: 4 }, SnapshotId { end_offset: 2, epoch: 4 }]
        {
            let mut log = recovered(&harness.store, &[snapshot]);
            assert_eq!(
                (log.start_offset(), log.end_offset(), log.last_epoch()),
                (snapshot.end_offset, snapshot.end_offset, 4)
            );
            let mut copy = harness.clone();
            copy.step(|cx| assert!(log.create_or_repair(cx, true)));
            assert_eq!(copy.store.log_summaries()[0].start_offset, snapshot.end_offset);
        }
    }

    #[test]
    fn only_a_persist_raises_the_persisted_end_and_a_truncation_lowers_it() {
        let mut harness = StepHarness::new(1);
        let mut log = create_log(&mut harness, &[1, 1]);
        assert_eq!((log.persisted_end(), log.is_persisted()), (0, false));
        harness.step(|cx| {
            log.append(cx, encode_metadata_batch(4, 1, 1, &[MetadataRecord::NoOp]), true)
        });
        harness.step(|cx| log.truncate(cx, 2, true));
        harness.step(|cx| {
            log.append(cx, encode_metadata_batch(2, 2, 1, &[MetadataRecord::NoOp]), true)
        });
        log.on_persisted(2);
        assert_eq!((log.persisted_end(), log.is_persisted()), (2, false));
        log.on_persisted(4);
        assert_eq!((log.persisted_end(), log.is_persisted()), (3, true));
        assert_eq!(
            recovered(&harness.store, &[]).persisted_end(),
            0,
            "what a dead process wrote may not be on the disk"
        );
    }
}
