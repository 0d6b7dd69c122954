//! Decides which writes of a journal count if some are missing.
//!
//! Every record names the previous write to the same log. So a log with a complete chain has lost
//! nothing, and a log with a gap keeps what came before it (Kafka's `LogSegment.recover` also
//! truncates only the damaged log). If no later record refers to a missing write, its log is
//! unknown: every log without later writes may have lost its end, and is recorded as such.
//!
//! Invariants: an operation is applied only after all earlier ones of its log, except the deletion
//! of a log and changes of the broker's own named values. Omitted operations are recorded as lost
//! ([`StoreDataLoss`]) in the same flush.

use crate::WriteSeq;
use crate::journal::JournalSegmentGap;
use crate::journal::{JournalRecord, ParsedJournalSegment};
use crate::tail::LogStoreCache;
use kafkarium_engine::data_loss::{LostLogRange, StoreDataLoss};
use kafkarium_engine::io::StorageOp;
use kafkarium_protocol::ids::{LogId, PartitionId};
use std::collections::{BTreeSet, HashMap};
use std::ops::Range;

/// Writes that are missing.
#[derive(Debug)]
struct JournalGap {
    missing: Range<WriteSeq>,
    reason: String,
}

/// Applies the journal's writes at recovery, and records the losses of logs with missing writes.
#[derive(Debug)]
pub(crate) struct JournalReplayer {
    /// The recovered state.
    pub cache: LogStoreCache,
    /// The writes of the journal that count and are not in the database, in order. They are flushed
    /// before newer ones.
    pub unflushed: Vec<StorageOp>,
    /// The number of the last write, even if it is missing.
    pub last_op: WriteSeq,
    /// The number of the last write to each log that the journal has, counted or not.
    pub last_op_by_log: HashMap<LogId, WriteSeq>,
    flushed: WriteSeq,
    gaps: Vec<JournalGap>,
    /// Missing writes whose log is known.
    attributed: BTreeSet<WriteSeq>,
    /// Logs whose later writes do not count.
    broken: BTreeSet<LogId>,
    lost: StoreDataLoss,
}

impl JournalReplayer {
    /// Begins with what the database holds, and what is missing there.
    pub(crate) fn new(
        cache: LogStoreCache,
        flushed: WriteSeq,
        lost: StoreDataLoss,
    ) -> JournalReplayer {
        JournalReplayer {
            cache,
            unflushed: Vec::new(),
            last_op: flushed,
            last_op_by_log: HashMap::new(),
            flushed,
            gaps: Vec::new(),
            attributed: BTreeSet::new(),
            broken: BTreeSet::new(),
            lost,
        }
    }

    /// Records ranges of the database that cannot be read, except those that were recorded before.
    pub(crate) fn record_damaged_ranges(&mut self, holes: &[(LogId, Range<i64>)]) {
        let recorded = self.cache.meta_keys_with_prefix(kafkarium_engine::io::LOSS_META_PREFIX);
        for (log, hole) in holes {
            let Some(partition) = self.cache.log(*log).map(|log| log.partition) else { continue };
            let reason = "the database is damaged there".to_owned();
            let loss =
                LostLogRange { from: hole.start, until: Some(hole.end), is_certain: true, reason };
            if !recorded.contains(&kafkarium_engine::data_loss::loss_key(partition)) {
                self.lost.partitions.insert(partition, loss);
            }
        }
    }

    /// Whether nothing was missing so far: then every write that was read counts.
    pub(crate) fn is_intact(&self) -> bool {
        self.gaps.is_empty() && self.broken.is_empty() && self.lost.is_empty()
    }

    /// Adds a segment that ends before the write `next`. Returns whether nothing was missing in it
    /// or before it.
    pub(crate) fn add_segment(&mut self, replay: ParsedJournalSegment, next: WriteSeq) -> bool {
        let name = replay.path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let before = self.gaps.len();
        if replay.first_op > self.last_op + 1 {
            let missing = self.last_op + 1..replay.first_op;
            self.gaps.push(JournalGap {
                missing,
                reason: format!("a part of the journal before {name} is missing"),
            });
        }

        let mut damage = replay.damage.into_iter().peekable();
        for record in replay.records {
            while let Some(gap) = damage.next_if(|gap| gap.missing.start < record.number) {
                self.record_gap(&name, gap, next);
            }
            if record.number > self.flushed {
                self.replay_record(record);
            }
        }
        while let Some(gap) = damage.next_if(|gap| gap.missing.start < WriteSeq::MAX) {
            self.record_gap(&name, gap, next);
        }

        self.gaps.len() == before
    }

    /// Records missing writes of the segment `name`, which ends before the write `next`.
    fn record_gap(&mut self, name: &str, gap: JournalSegmentGap, next: WriteSeq) {
        // A file without a header does not know its first write. The numbers must not go back,
        // because memory finds batches by them.
        let missing = gap.missing.start.max(self.last_op + 1)..gap.missing.end.min(next);
        if missing.is_empty() {
            return;
        }

        let reason = format!("{name} is damaged at byte {}", gap.at);
        self.last_op = if missing.end == WriteSeq::MAX { missing.start } else { missing.end - 1 };
        if let Some(log) = gap.log {
            self.attributed.insert(missing.start);
            self.record_log_loss(log, &reason);
            self.last_op_by_log.insert(log, missing.start);
        }
        self.gaps.push(JournalGap { missing, reason });
    }

    /// Applies a record of the journal, unless an earlier write to its log is missing. Then it
    /// records the loss.
    fn replay_record(&mut self, record: JournalRecord) {
        let JournalRecord { number, previous, log, op, .. } = record;
        let last = self.last_op_by_log.insert(log, number).unwrap_or(0);
        self.last_op = number;

        // Each record names the previous write to its log, which is missing if it is neither
        // flushed nor the last one replayed.
        match previous {
            Some(previous) if previous > self.flushed && previous != last => {
                self.attributed.insert(previous);
                self.record_log_loss(log, &self.gap_reason(previous));
            }
            // The first format has no chains: there a log that continues at its end counts as
            // complete.
            None if !self.gaps.is_empty() && !self.continues_log(&op) => {
                self.record_log_loss(log, &self.gap_reason(number))
            }
            _ => {}
        }

        match &op {
            // Newer values of the broker always count; those of a log count only with its records.
            StorageOp::PutMeta { .. } | StorageOp::DeleteMeta { .. } if log == LogId::METADATA => {}
            StorageOp::DeleteLog { .. } => {
                self.broken.remove(&log);
            }
            _ if self.broken.contains(&log) => {
                self.extend_loss_end(log, &op);
                return;
            }
            StorageOp::CreateLog { .. } if self.cache.log(log).is_some() => return,
            StorageOp::CreateLog { .. } => {}
            _ if self.cache.log(log).is_none() && !self.gaps.is_empty() => {
                let reason = self.gap_reason(number);
                self.lost.everything.get_or_insert(reason);
                return;
            }
            _ => {}
        }

        self.cache.apply(&op, number);
        self.unflushed.push(op);
    }

    /// Whether an operation follows what its log has.
    fn continues_log(&self, op: &StorageOp) -> bool {
        match op {
            StorageOp::Append { log, batch } => {
                self.cache.log(*log).is_some_and(|log| log.bounds.end == batch.header.base_offset)
            }
            StorageOp::Rewrite { .. } | StorageOp::Truncate { .. } => false,
            _ => true,
        }
    }

    fn gap_reason(&self, number: WriteSeq) -> String {
        let gap = self.gaps.iter().rev().find(|gap| gap.missing.start <= number);
        gap.map_or_else(|| "a part of the journal is missing".to_owned(), |gap| gap.reason.clone())
    }

    /// Records that a log has lost writes here: its later ones do not count.
    fn record_log_loss(&mut self, log: LogId, reason: &str) {
        if log == LogId::METADATA {
            self.lost.values.get_or_insert_with(|| reason.to_owned());
        }
        if !self.broken.insert(log) {
            self.clear_loss_end(log);
            return;
        }

        let Some(found) = self.cache.log(log) else {
            if log != LogId::METADATA {
                self.lost.everything.get_or_insert_with(|| reason.to_owned());
            }
            return;
        };
        let loss = LostLogRange {
            from: found.bounds.end,
            until: None,
            is_certain: true,
            reason: reason.to_owned(),
        };
        self.lost.partitions.insert(found.partition, loss);
    }

    /// A log with a gap may have lost a later write too, so the omitted ones do not show its end.
    fn clear_loss_end(&mut self, log: LogId) {
        if let Some(loss) =
            self.cache.log(log).and_then(|found| self.lost.partitions.get_mut(&found.partition))
        {
            loss.until = None;
        }
    }

    /// The omitted writes show how far the log went.
    fn extend_loss_end(&mut self, log: LogId, op: &StorageOp) {
        let partition = self.cache.log(log).map(|log| log.partition);
        if let StorageOp::Append { batch, .. } = op
            && let Some(loss) =
                partition.and_then(|partition| self.lost.partitions.get_mut(&partition))
        {
            loss.until = loss.until.max(Some(batch.header.next_offset()));
        }
    }

    /// Records what is missing, as the last writes. `closed_at` is the last write that a clean stop
    /// has recorded. Returns whether anything is missing.
    pub(crate) fn finish(&mut self, closed_at: Option<WriteSeq>) -> bool {
        if let Some(closed_at) = closed_at.filter(|closed_at| *closed_at > self.last_op) {
            let reason = "the store was closed with more than is there".to_owned();
            self.gaps.push(JournalGap { missing: self.last_op + 1..closed_at + 1, reason });
            self.last_op = closed_at;
        }

        for gap in std::mem::take(&mut self.gaps) {
            let known = self.attributed.range(gap.missing.clone()).count() as u64;
            if gap.missing.end - gap.missing.start > known {
                self.record_possible_loss(&gap);
            }
        }

        if self.lost.is_empty() {
            return false;
        }
        for op in self.lost.to_ops() {
            self.last_op += 1;
            self.cache.apply(&op, self.last_op);
            self.unflushed.push(op);
        }
        true
    }

    /// The log of some missing writes is unknown: each log without later writes may have lost them.
    fn record_possible_loss(&mut self, gap: &JournalGap) {
        let is_older =
            |log: LogId| self.last_op_by_log.get(&log).is_none_or(|last| *last < gap.missing.end);
        let suspects: Vec<(PartitionId, i64)> = self
            .cache
            .iter()
            .filter(|(log, _)| is_older(*log))
            .map(|(_, log)| (log.partition, log.bounds.end))
            .collect();
        for (partition, from) in suspects {
            let loss =
                LostLogRange { from, until: None, is_certain: false, reason: gap.reason.clone() };
            self.lost.partitions.entry(partition).or_insert(loss);
        }

        if is_older(LogId::METADATA) {
            self.lost.values.get_or_insert_with(|| gap.reason.clone());
        }
        for log in self.broken.iter().copied().filter(|log| is_older(*log)).collect::<Vec<_>>() {
            self.clear_loss_end(log);
        }
        // One of the missing writes may have created a log.
        self.lost.everything.get_or_insert_with(|| gap.reason.clone());
    }
}
