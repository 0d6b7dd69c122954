//! A log for the tests of this folder: appends in one line, and restarts after any loss.

use crate::io::{LogReadError, LogReader, StorageOp, StoreLogSummary};
use crate::log::append::{AppendError, LogAppendInfo};
use crate::log::partition_log::PartitionLog;
use crate::observe::TruncationReason;
use crate::testing::{MemoryStore, StepHarness};
use bytes::Bytes;
use kafkarium_base::config::TopicConfig;
use kafkarium_protocol::batch::{Batch, BatchHeader};
use kafkarium_protocol::ids::{LogId, PartitionId, TopicId};
use kafkarium_protocol::records::BatchBuilder;
use std::cell::Cell;
use std::ops::ControlFlow;

pub(super) const LOG: LogId = LogId(7);
pub(super) const PARTITION: PartitionId =
    PartitionId { topic: TopicId(uuid::Uuid::from_u128(9)), partition: 0 };

/// A log with its store and its topic's configuration.
#[derive(Debug, Clone)]
pub(super) struct TestLog {
    pub(super) harness: StepHarness,
    pub(super) log: PartitionLog,
    pub(super) config: TopicConfig,
}

impl TestLog {
    pub(super) fn new() -> TestLog {
        TestLog::with_config(TopicConfig::default())
    }

    pub(super) fn with_config(config: TopicConfig) -> TestLog {
        let mut harness = StepHarness::new(1);
        let mut log = harness.step(|cx| PartitionLog::create(cx, LOG, PARTITION, "t"));
        log.configure(&config);
        TestLog { harness, log, config }
    }

    /// Appends as a leader, as clients do, in a step of its own.
    pub(super) fn append(
        &mut self,
        epoch: i32,
        batch: Batch,
    ) -> Result<LogAppendInfo, AppendError> {
        let log = &mut self.log;
        let config = &self.config;
        self.harness.step(|cx| log.append_as_leader(cx, vec![batch], epoch, config, true))
    }

    /// Appends as coordinators do.
    pub(super) fn append_internal(
        &mut self,
        epoch: i32,
        batches: Vec<Batch>,
    ) -> Result<LogAppendInfo, AppendError> {
        let log = &mut self.log;
        let config = &self.config;
        self.harness.step(|cx| log.append_as_leader(cx, batches, epoch, config, false))
    }

    /// Appends records without a producer.
    pub(super) fn append_plain(&mut self, epoch: i32, records: usize) {
        self.append(epoch, plain_batch(records)).expect("a batch without fault");
    }

    pub(super) fn truncate(&mut self, end_offset: i64) -> bool {
        let log = &mut self.log;
        let truncated =
            self.harness.step(|cx| log.truncate(cx, end_offset, TruncationReason::DivergingEpoch));
        truncated.expect("the store is readable")
    }

    pub(super) fn trim(&mut self, start_offset: i64) -> bool {
        let log = &mut self.log;
        self.harness.step(|cx| log.advance_start_offset(cx, start_offset))
    }

    /// The sequence number of the last step that wrote.
    pub(super) fn last_seq(&self) -> u64 {
        self.harness.sequences.persist
    }

    /// Restarts with all writes.
    pub(super) fn restart(&mut self) {
        self.log = self.recovered();
    }

    /// The log as a restart finds it.
    pub(super) fn recovered(&self) -> PartitionLog {
        recover(&self.harness.store, &self.config)
    }

    /// Restarts after a power loss that left the first writes only.
    pub(super) fn power_loss_after(&mut self, ops: usize) {
        let left: Vec<StorageOp> = self.harness.store.ops()[..ops].to_vec();
        self.harness.store = MemoryStore::from_ops(&left);
        self.log = self.recovered();
    }

    pub(super) fn batches(&self) -> &[Batch] {
        self.harness.store.batches(LOG)
    }
}

/// A store that counts the headers that are read.
pub(super) struct ReadCountingStore<'a> {
    store: &'a MemoryStore,
    pub(super) headers: Cell<usize>,
}

impl ReadCountingStore<'_> {
    pub(super) fn new(store: &MemoryStore) -> ReadCountingStore<'_> {
        ReadCountingStore { store, headers: Cell::new(0) }
    }
}

impl LogReader for ReadCountingStore<'_> {
    fn log_summaries(&self) -> Vec<StoreLogSummary> {
        self.store.log_summaries()
    }
    fn read(&self, log: LogId, from: i64, max: usize) -> Result<Vec<Batch>, LogReadError> {
        self.store.read(log, from, max)
    }
    fn scan_headers(
        &self,
        log: LogId,
        from: i64,
        visit: &mut dyn FnMut(&BatchHeader) -> ControlFlow<()>,
    ) -> Result<(), LogReadError> {
        self.store.scan_headers(log, from, &mut |header| {
            self.headers.set(self.headers.get() + 1);
            visit(header)
        })
    }
    fn meta_value(&self, key: &str) -> Option<Bytes> {
        self.store.meta_value(key)
    }
    fn meta_keys(&self, prefix: &str) -> Vec<String> {
        self.store.meta_keys(prefix)
    }
    fn has_write_capacity(&self) -> bool {
        true
    }
    fn was_closed_cleanly(&self) -> bool {
        true
    }
}

pub(super) fn recover(store: &MemoryStore, config: &TopicConfig) -> PartitionLog {
    let info =
        store.log_summaries().into_iter().find(|info| info.log == LOG).expect("the log exists");
    PartitionLog::recover(&info, store, config).expect("the store is readable")
}

/// The time of the harness, in milliseconds, which the records of [`plain_batch`] have.
pub(super) const NOW_MS: i64 = 1_704_067_200_000;

/// A client's batch without a producer.
pub(super) fn plain_batch(records: usize) -> Batch {
    batch_at_times(&vec![NOW_MS; records])
}

/// A client's batch without a producer, with these timestamps.
pub(super) fn batch_at_times(timestamps: &[i64]) -> Batch {
    let builder = timestamps
        .iter()
        .fold(BatchBuilder::new(), |builder, &time| builder.with_keyless_record(time, b"value"));
    builder.build().expect("a batch")
}

fn producer_builder(id: i64, epoch: i16, base_sequence: i32, records: usize) -> BatchBuilder {
    let builder = BatchBuilder::new().with_producer(id, epoch, base_sequence);
    (0..records).fold(builder, |builder, _| builder.with_keyless_record(NOW_MS, b"value"))
}

/// A client's batch of an idempotent producer.
pub(super) fn idempotent_batch(id: i64, epoch: i16, base_sequence: i32, records: usize) -> Batch {
    producer_builder(id, epoch, base_sequence, records).build().expect("a batch")
}

/// A client's batch in a transaction.
pub(super) fn transactional_batch(
    id: i64,
    epoch: i16,
    base_sequence: i32,
    records: usize,
) -> Batch {
    producer_builder(id, epoch, base_sequence, records)
        .mark_transactional()
        .build()
        .expect("a batch")
}

/// A marker that ends a transaction, by a coordinator of epoch 0.
pub(super) fn marker(id: i64, epoch: i16, commits: bool) -> Batch {
    let mut builder =
        BatchBuilder::new().with_producer(id, epoch, -1).mark_transactional().mark_control();
    builder.push(NOW_MS, Some(&[0, 0, 0, u8::from(commits)]), Some(&[0; 6]), &[]);
    builder.build().expect("a batch")
}
