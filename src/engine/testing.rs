//! Tools for the engine's tests: a store in memory that follows the contract of [`LogStore`]
//! exactly, and a harness that creates a [`Ctx`] for each step.
//!
//! Invariants: a write to a missing log, an append before the log end, a truncation or trim outside
//! the log, and a rewrite of the last batch panic at once. The store keeps every operation:
//! [`MemoryStore::from_ops`] returns the store after a power loss with any prefix of them.
//!
//! Not here: files, faults and memory limits, which the hosts' stores have.

use crate::io::{
    Ctx, Effect, LogReadError, LogReader, LogStore, StorageOp, StoreLogSummary,
    WriteAndEventSequences,
};
use bytes::Bytes;
use kafkarium_base::prng::Prng;
use kafkarium_base::time::{Instant, WallTime};
use kafkarium_protocol::batch::{Batch, BatchHeader};
use kafkarium_protocol::ids::{BrokerId, LogId};
use proptest::test_runner::Config as ProptestConfig;
use std::collections::BTreeMap;
use std::ops::{ControlFlow, Range};
use std::time::Duration;

/// The wall time at time 0: 1 January 2024.
pub(crate) const START_WALL_MS: i64 = 1_704_067_200_000;

/// The number of proptest's cases without `PROPTEST_CASES`.
const DEFAULT_CASES: u32 = 256;

/// The number of seeds of a sweep. A `PROPTEST_CASES` below the default reduces it in proportion,
/// which is how `.ci/run` takes a sample: this crate reads no environment variable itself.
pub(crate) fn sweep_size(full: u32) -> u32 {
    let cases = ProptestConfig::default().cases.min(DEFAULT_CASES);
    (full * cases).div_ceil(DEFAULT_CASES)
}

/// The number of cases of a property: the [`sweep_size`] of the usual one, or a `PROPTEST_CASES`
/// above the default.
pub(crate) fn proptest_config(usual: u32) -> ProptestConfig {
    let config = ProptestConfig::default();
    let cases = if config.cases > DEFAULT_CASES { config.cases } else { sweep_size(usual) };
    ProptestConfig { cases, failure_persistence: None, ..config }
}

/// A store in memory. A clone is independent, such as the synced part in a test of power loss.
#[derive(Debug, Clone, Default)]
pub(crate) struct MemoryStore {
    logs: BTreeMap<LogId, MemoryLog>,
    meta: BTreeMap<String, Bytes>,
    ops: Vec<StorageOp>,
    /// The opposite of [`LogReader::has_write_capacity`].
    pub full: bool,
    /// The result of [`LogReader::is_disk_full`] for every log.
    pub is_disk_full: bool,
    /// The opposite of [`LogReader::was_closed_cleanly`].
    pub unclean: bool,
    /// A fetch uses up all of its time with its first batch.
    pub has_slow_reads: bool,
    /// A log whose reads fail, with the reason.
    pub failing_log: Option<(LogId, String)>,
    /// Offsets of a log that cannot be read until they are rewritten or truncated.
    pub damaged: Option<(LogId, Range<i64>)>,
    /// Whether the headers of these batches cannot be read either.
    pub are_headers_damaged: bool,
    /// The number of headers that scans have read.
    pub headers_read: std::cell::Cell<usize>,
}

#[derive(Debug, Clone)]
struct MemoryLog {
    info: StoreLogSummary,
    batches: Vec<Batch>,
}

impl MemoryLog {
    /// The index of the batch with an offset, or of the next one.
    fn position(&self, offset: i64) -> usize {
        self.batches.partition_point(|batch| batch.header.next_offset() <= offset)
    }
}

impl MemoryStore {
    /// An empty store.
    pub(crate) fn new() -> MemoryStore {
        MemoryStore::default()
    }

    /// The store after some operations.
    pub(crate) fn from_ops(ops: &[StorageOp]) -> MemoryStore {
        let mut store = MemoryStore::new();
        for op in ops {
            store.write(op.clone());
        }
        store
    }

    /// All operations so far, in order.
    pub(crate) fn ops(&self) -> &[StorageOp] {
        &self.ops
    }

    /// All batches of a log.
    ///
    /// # Panics
    /// If the log does not exist.
    pub(crate) fn batches(&self, log: LogId) -> &[Batch] {
        &self.logs.get(&log).expect("the log exists").batches
    }

    fn readable_log(&self, log: LogId) -> Result<&MemoryLog, LogReadError> {
        if let Some((broken, reason)) = &self.failing_log
            && *broken == log
        {
            return Err(LogReadError::disk_failure(log, reason.clone()));
        }
        self.logs.get(&log).ok_or_else(|| LogReadError::disk_failure(log, "no such log".to_owned()))
    }

    fn check_damage(&self, log: LogId, header: &BatchHeader) -> Result<(), LogReadError> {
        match &self.damaged {
            Some((damaged, range)) if *damaged == log && range.contains(&header.base_offset) => {
                Err(LogReadError {
                    log,
                    reason: "a bad byte".to_owned(),
                    damaged: Some(range.clone()),
                })
            }
            _ => Ok(()),
        }
    }

    fn log_mut(&mut self, log: LogId) -> &mut MemoryLog {
        self.logs
            .get_mut(&log)
            .unwrap_or_else(|| panic!("a write to log {log:?}, which does not exist"))
    }

    fn append(&mut self, log: LogId, batch: Batch) {
        let log = self.log_mut(log);
        let base_offset = batch.header.base_offset;
        assert!(
            base_offset >= log.info.end_offset,
            "{base_offset} lies before the log end {}",
            log.info.end_offset
        );
        log.info.end_offset = batch.header.next_offset();
        log.batches.push(batch);
    }

    fn truncate(&mut self, log: LogId, end_offset: i64) {
        let log = self.log_mut(log);
        assert!(
            (log.info.start_offset..=log.info.end_offset).contains(&end_offset),
            "truncation to {end_offset} outside of {:?}",
            log.info
        );
        let keep = log.position(end_offset - 1);
        let is_below_end =
            log.batches.get(keep).is_some_and(|batch| batch.header.next_offset() <= end_offset);
        log.batches.truncate(keep + usize::from(is_below_end));
        log.info.end_offset = end_offset;
    }

    fn trim(&mut self, log: LogId, start_offset: i64) {
        let log = self.log_mut(log);
        assert!(
            (log.info.start_offset..=log.info.end_offset).contains(&start_offset),
            "trimming to {start_offset} outside of {:?}",
            log.info
        );
        let removed = log.position(start_offset);
        log.batches.drain(..removed);
        log.info.start_offset = start_offset;
    }
}

impl LogReader for MemoryStore {
    fn log_summaries(&self) -> Vec<StoreLogSummary> {
        self.logs.values().map(|log| log.info.clone()).collect()
    }

    fn read(&self, log: LogId, from: i64, max_bytes: usize) -> Result<Vec<Batch>, LogReadError> {
        let id = log;
        let log = self.readable_log(log)?;
        let mut size = 0;
        let mut found = Vec::new();
        for batch in &log.batches[log.position(from)..] {
            match self.check_damage(id, &batch.header) {
                Err(error) if found.is_empty() => return Err(error),
                Err(_) => break,
                Ok(()) => {}
            }
            size += batch.size();
            if size > max_bytes && !found.is_empty() {
                break;
            }
            found.push(batch.clone());
        }
        Ok(found)
    }

    fn read_timed(
        &self,
        log: LogId,
        from: i64,
        max_bytes: usize,
        time_left: &mut Duration,
    ) -> Result<Vec<Batch>, LogReadError> {
        if self.has_slow_reads && *time_left < Duration::MAX {
            *time_left = Duration::ZERO;
            return self.read(log, from, 1);
        }
        self.read(log, from, max_bytes)
    }

    fn scan_headers(
        &self,
        log: LogId,
        from: i64,
        visit: &mut dyn FnMut(&BatchHeader) -> ControlFlow<()>,
    ) -> Result<(), LogReadError> {
        let id = log;
        let log = self.readable_log(log)?;
        for batch in &log.batches[log.position(from)..] {
            if self.are_headers_damaged {
                self.check_damage(id, &batch.header)?;
            }
            self.headers_read.set(self.headers_read.get() + 1);
            if visit(&batch.header).is_break() {
                break;
            }
        }
        Ok(())
    }

    fn meta_value(&self, key: &str) -> Option<Bytes> {
        self.meta.get(key).cloned()
    }

    fn meta_keys(&self, prefix: &str) -> Vec<String> {
        let from = prefix.to_owned();
        self.meta
            .range(from..)
            .map(|(key, _)| key)
            .take_while(|key| key.starts_with(prefix))
            .cloned()
            .collect()
    }

    fn has_write_capacity(&self) -> bool {
        !self.full
    }

    fn is_disk_full(&self, _: LogId) -> bool {
        self.is_disk_full
    }

    fn was_closed_cleanly(&self) -> bool {
        !self.unclean
    }
}

impl LogStore for MemoryStore {
    fn write(&mut self, op: StorageOp) {
        self.ops.push(op.clone());

        // An operation that replaces or removes all of the damaged range repairs it.
        let _repaired = self.damaged.take_if(|(damaged, range)| match &op {
            StorageOp::Rewrite { log, first_offset, end_offset, .. } => {
                log == damaged && *first_offset <= range.start && range.end <= *end_offset
            }
            StorageOp::Truncate { log, end_offset: cut } => log == damaged && *cut <= range.start,
            StorageOp::Reset { log, .. } | StorageOp::DeleteLog { log } => log == damaged,
            _ => false,
        });

        match op {
            StorageOp::CreateLog { log, partition, topic } => {
                let info =
                    StoreLogSummary { log, partition, topic, start_offset: 0, end_offset: 0 };
                let old = self.logs.insert(log, MemoryLog { info, batches: Vec::new() });
                assert!(old.is_none(), "log {log:?} exists already");
            }
            StorageOp::DeleteLog { log } => {
                assert!(self.logs.remove(&log).is_some(), "log {log:?} does not exist");
                let prefix = format!("log/{}/", log.0);
                self.meta.retain(|key, _| !key.starts_with(&prefix));
            }
            StorageOp::Append { log, batch } => self.append(log, batch),
            StorageOp::Truncate { log, end_offset } => self.truncate(log, end_offset),
            StorageOp::Trim { log, start_offset } => self.trim(log, start_offset),
            StorageOp::Rewrite { log, first_offset, end_offset, batches } => {
                let log = self.log_mut(log);
                let index_of =
                    |offset| log.batches.partition_point(|batch| batch.header.base_offset < offset);
                let range = index_of(first_offset)..index_of(end_offset);
                assert!(range.end < log.batches.len(), "the last batch stays");
                log.batches.splice(range, batches);
            }
            StorageOp::Reset { log, offset } => {
                let log = self.log_mut(log);
                log.batches.clear();
                log.info.start_offset = offset;
                log.info.end_offset = offset;
            }
            StorageOp::PutMeta { key, value } => {
                self.meta.insert(key, value);
            }
            StorageOp::DeleteMeta { key } => {
                self.meta.remove(&key);
            }
        }
    }
}

/// The environment of one broker: time, randomness, store and effects.
#[derive(Debug, Clone)]
pub(crate) struct StepHarness {
    /// The broker of these steps.
    pub broker: BrokerId,
    /// Monotonic time.
    pub now: Instant,
    pub wall: WallTime,
    /// Randomness.
    pub rng: Prng,
    pub store: MemoryStore,
    /// The counters.
    pub sequences: WriteAndEventSequences,
    /// The effects since the last [`StepHarness::take_effects`].
    pub effects: Vec<Effect>,
}

impl StepHarness {
    /// A broker with an empty store, at time 0 and on 1 January 2024.
    pub(crate) fn new(broker: i32) -> StepHarness {
        StepHarness {
            broker: BrokerId(broker),
            now: Instant::ZERO,
            wall: WallTime(START_WALL_MS),
            rng: Prng::new(u64::from(broker.unsigned_abs())),
            store: MemoryStore::new(),
            sequences: WriteAndEventSequences::default(),
            effects: Vec::new(),
        }
    }

    /// Runs and finishes one step.
    pub(crate) fn step<T>(&mut self, run: impl FnOnce(&mut Ctx<'_>) -> T) -> T {
        self.with_ctx(|mut cx| {
            let result = run(&mut cx);
            cx.finish_step();
            result
        })
    }

    /// Runs one step that finishes its context itself, as a broker does.
    pub(crate) fn with_ctx<T>(&mut self, run: impl FnOnce(Ctx<'_>) -> T) -> T {
        let mut out = Vec::new();
        let StepHarness { broker, now, wall, rng, store, sequences, effects } = self;
        let result = run(Ctx::new(*broker, *now, *wall, None, rng, store, sequences, &mut out));
        effects.append(&mut out);
        result
    }

    /// Advances both clocks.
    pub(crate) fn advance(&mut self, milliseconds: u64) {
        self.now = self.now.plus_millis(milliseconds);
        self.wall = WallTime(self.wall.0 + i64::try_from(milliseconds).expect("a short time"));
    }

    /// The effects since the last call.
    pub(crate) fn take_effects(&mut self) -> Vec<Effect> {
        std::mem::take(&mut self.effects)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_protocol::ids::PartitionId;
    use kafkarium_protocol::records::BatchBuilder;
    use std::assert_matches;

    const LOG: LogId = LogId(4);

    fn batch(base_offset: i64, records: usize) -> Batch {
        let builder = (0..records)
            .fold(BatchBuilder::new().with_base_offset(base_offset), |b, _| {
                b.with_keyless_record(1, b"v")
            });
        builder.build().expect("a batch")
    }

    fn store() -> MemoryStore {
        let mut store = MemoryStore::new();
        store.write(StorageOp::CreateLog {
            log: LOG,
            partition: PartitionId::METADATA,
            topic: "t".to_owned(),
        });
        for (base_offset, records) in [(0, 3), (3, 1), (4, 2), (9, 2)] {
            store.write(StorageOp::Append { log: LOG, batch: batch(base_offset, records) });
        }
        store
    }

    fn base_offsets(store: &MemoryStore, from: i64, max_bytes: usize) -> Vec<i64> {
        store
            .read(LOG, from, max_bytes)
            .expect("readable")
            .iter()
            .map(|batch| batch.header.base_offset)
            .collect()
    }

    #[test]
    fn reads_begin_with_the_batch_that_holds_the_offset_and_the_first_is_never_too_large() {
        let store = store();
        assert_eq!(base_offsets(&store, 1, usize::MAX), [0, 3, 4, 9]);
        assert_eq!(base_offsets(&store, 6, usize::MAX), [9]);
        assert_eq!(base_offsets(&store, 0, 1), [0]);
        assert_eq!(base_offsets(&store, 11, 1), [0_i64; 0]);
    }

    #[test]
    fn truncation_removes_a_batch_that_it_cuts_and_trimming_keeps_it() {
        let mut cut = store();
        cut.write(StorageOp::Truncate { log: LOG, end_offset: 5 });
        assert_eq!(base_offsets(&cut, 0, usize::MAX), [0, 3]);
        assert_eq!(cut.log_summaries()[0].end_offset, 5);
        cut.write(StorageOp::Append { log: LOG, batch: batch(5, 1) });
        cut.write(StorageOp::Truncate { log: LOG, end_offset: 0 });
        assert_eq!(
            (base_offsets(&cut, 0, usize::MAX).len(), cut.log_summaries()[0].end_offset),
            (0, 0)
        );
        let mut trimmed = store();
        trimmed.write(StorageOp::Trim { log: LOG, start_offset: 5 });
        assert_eq!(base_offsets(&trimmed, 5, usize::MAX), [4, 9]);
        let replayed = MemoryStore::from_ops(&trimmed.ops()[..5]);
        assert_eq!(replayed.log_summaries(), store().log_summaries());
    }

    #[test]
    fn named_values_go_with_their_log_and_a_step_that_writes_persists_first() {
        let mut harness = StepHarness::new(1);
        harness.store = store();
        let seq = harness.step(|cx| {
            cx.push_effect(Effect::ShutdownComplete);
            for key in ["log/4/a", "log/4/b", "log/40/a"] {
                cx.write(StorageOp::PutMeta { key: key.to_owned(), value: Bytes::new() });
            }
            cx.persist_seq()
        });
        assert_eq!(harness.store.meta_keys("log/4/"), ["log/4/a", "log/4/b"]);
        assert_matches!(
            harness.take_effects()[0],
            Effect::Persist { seq: emitted, sync: false } if emitted == seq
        );
        harness.step(|cx| cx.write(StorageOp::DeleteLog { log: LOG }));
        assert_eq!(harness.store.meta_keys("log/"), ["log/40/a"]);
    }
}
