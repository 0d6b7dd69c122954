//! Tests recovery with valid, missing and invalid checkpoints, and after data loss.

use super::*;
use crate::io::{Effect, LogStore};
use crate::log::testing::{
    LOG, TestLog, idempotent_batch, marker, plain_batch, transactional_batch,
};
use crate::observe::{BrokerEvent, EventKind};
use crate::testing::MemoryStore;
use std::cell::Cell;

/// A store that counts the headers that are read.
struct ReadCountingStore<'a> {
    store: &'a MemoryStore,
    headers: Cell<usize>,
}

impl LogReader for ReadCountingStore<'_> {
    fn log_summaries(&self) -> Vec<StoreLogSummary> {
        self.store.log_summaries()
    }
    fn read(
        &self,
        log: kafkarium_protocol::ids::LogId,
        from: i64,
        max: usize,
    ) -> Result<Vec<kafkarium_protocol::batch::Batch>, LogReadError> {
        self.store.read(log, from, max)
    }
    fn scan_headers(
        &self,
        log: kafkarium_protocol::ids::LogId,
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

fn assert_same(recovered: &PartitionLog, live: &PartitionLog) {
    assert_eq!(
        (recovered.start_offset, recovered.end_offset),
        (live.start_offset, live.end_offset)
    );
    assert_eq!(recovered.epochs, live.epochs);
    assert_eq!(recovered.producers, live.producers);
    assert_eq!(recovered.time_index, live.time_index);
    assert_eq!(recovered.size_bytes(), live.size_bytes());
    assert_eq!(recovered.last_batch, live.last_batch);
    let bases = |log: &PartitionLog| {
        log.segments.as_slice().iter().map(|s| (s.base_offset, s.size_bytes)).collect::<Vec<_>>()
    };
    assert_eq!(bases(recovered), bases(live));
}

/// A log of several segments with all kinds of batches.
fn busy_log() -> TestLog {
    let mut fixture =
        TestLog::with_config(TopicConfig { segment_bytes: 400, ..TopicConfig::default() });
    for i in 0..20 {
        fixture.append(1 + i / 6, idempotent_batch(4, 0, i * 2, 2)).expect("appended");
        fixture.append(1 + i / 6, transactional_batch(5, 0, i, 1)).expect("appended");
        if i % 3 == 2 {
            fixture.append_internal(1 + i / 6, vec![marker(5, 0, i % 2 == 0)]).expect("appended");
        }
    }
    fixture
}

#[test]
fn recovery_gives_the_same_state_with_and_without_checkpoints() {
    let mut fixture = busy_log();
    assert!(fixture.log.segments.as_slice().len() > 4);
    assert_eq!(fixture.log.checkpoints.len(), CHECKPOINTS_TO_RETAIN);
    let recovered = fixture.recovered();
    assert_same(&recovered, &fixture.log);
    assert_eq!(recovered.persisted_end(), fixture.log.end_offset());
    assert_eq!(recovered.checkpoints, fixture.log.checkpoints);
    for key in fixture.harness.store.meta_keys("log/7/checkpoint/") {
        fixture.harness.store.write(StorageOp::DeleteMeta { key });
    }
    assert_same(&fixture.recovered(), &fixture.log);
    fixture.harness.store.write(StorageOp::DeleteMeta { key: "log/7/epochs".to_owned() });
    assert_same(&fixture.recovered(), &fixture.log);
}

#[test]
fn recovery_reads_what_came_after_the_last_checkpoint() {
    let fixture = busy_log();
    let counting = ReadCountingStore { store: &fixture.harness.store, headers: Cell::new(0) };
    let info = counting.log_summaries().remove(0);
    PartitionLog::recover(&info, &counting, &fixture.config).expect("readable");
    assert!(
        counting.headers.get() < 8,
        "{} of {} headers",
        counting.headers.get(),
        fixture.batches().len()
    );
}

#[test]
fn any_prefix_of_the_writes_is_a_log() {
    let mut fixture = busy_log();
    fixture.truncate(30);
    fixture.append_plain(9, 3);
    fixture.trim(12);
    let total = fixture.harness.store.ops().len();
    for ops in 1..=total {
        let mut lost = fixture.clone();
        lost.power_loss_after(ops);
        let mut fresh = MemoryStore::from_ops(&fixture.harness.store.ops()[..ops]);
        for key in fresh.meta_keys("log/") {
            fresh.write(StorageOp::DeleteMeta { key });
        }
        let from_headers = crate::log::testing::recover(&fresh, &fixture.config);
        assert_eq!(lost.log.epochs, from_headers.epochs, "after {ops} writes");
        assert_eq!(lost.log.end_offset, from_headers.end_offset);
        let ends = |log: &PartitionLog| {
            log.producers().map(|p| (p.producer_id, p.last_sequence)).collect::<Vec<_>>()
        };
        if lost.log.start_offset == 0 {
            assert_eq!(ends(&lost.log), ends(&from_headers), "after {ops} writes");
            assert_eq!(lost.log.producers.transactions, from_headers.producers.transactions);
        }
    }
}

#[test]
fn a_checkpoint_beyond_the_end_or_of_another_history_is_ignored() {
    let mut fixture = TestLog::new();
    fixture.append(1, idempotent_batch(4, 0, 0, 5)).expect("appended");
    fixture.harness.step(|cx| fixture.log.checkpoint_if_changed(cx));
    let key = fixture.harness.store.meta_keys("log/7/checkpoint/").remove(0);
    let value = fixture.harness.store.meta_value(&key).expect("written");
    fixture.truncate(0);
    assert_eq!(
        fixture.harness.store.meta_keys("log/7/checkpoint/"),
        [""; 0],
        "it goes before the log is cut"
    );
    fixture.harness.store.write(StorageOp::PutMeta { key: key.clone(), value: value.clone() });
    assert_eq!(fixture.recovered().producers().count(), 0, "beyond the end");
    fixture.append_plain(2, 5);
    assert_same(&fixture.recovered(), &fixture.log);
    fixture.append_plain(2, 2);
    assert_same(&fixture.recovered(), &fixture.log);
    let torn = value.slice(..value.len() - 3);
    fixture.harness.store.write(StorageOp::PutMeta { key, value: torn });
    assert_same(&fixture.recovered(), &fixture.log);
}

#[test]
fn epochs_are_cut_to_the_log_that_is_left() {
    let mut fixture = TestLog::new();
    fixture.append_plain(1, 3);
    let ops = fixture.harness.store.ops().len();
    fixture.append_plain(4, 3);
    assert_eq!(fixture.harness.store.ops().len(), ops + 2, "the epoch, then the batch");
    fixture.power_loss_after(ops + 1);
    assert_eq!((fixture.log.end_offset(), fixture.log.last_epoch()), (3, Some(1)));
}

#[test]
fn a_checkpoint_does_not_bring_back_epochs_without_records() {
    let mut fixture = TestLog::new();
    fixture.append_plain(1, 3);
    fixture.harness.step(|cx| fixture.log.begin_epoch(cx, 4));
    fixture.power_loss_after(fixture.harness.store.ops().len());
    assert_eq!(fixture.log.last_epoch(), Some(1), "nothing was written in the other one");
    fixture.append_plain(1, 1);
    fixture.harness.step(|cx| fixture.log.checkpoint_if_changed(cx));
    assert_same(&fixture.recovered(), &fixture.log);
    assert_eq!(fixture.log.last_epoch(), Some(1));
}

#[test]
fn a_clean_shutdown_writes_a_checkpoint_only_after_changes() {
    let mut fixture = TestLog::new();
    let ops = fixture.harness.store.ops().len();
    fixture.harness.step(|cx| fixture.log.checkpoint_if_changed(cx));
    assert_eq!(fixture.harness.store.ops().len(), ops);
    fixture.append_plain(1, 1);
    fixture.harness.step(|cx| fixture.log.checkpoint_if_changed(cx));
    fixture.harness.step(|cx| fixture.log.checkpoint_if_changed(cx));
    assert_eq!(fixture.log.checkpoints, [1]);
    let recovered = fixture.recovered();
    assert_eq!(recovered.bytes_since_checkpoint, 0);
    assert_same(&recovered, &fixture.log);
}

#[test]
fn a_truncation_below_all_checkpoints_rebuilds_from_the_headers() {
    let mut fixture = busy_log();
    let end = fixture.log.checkpoints[0] - 3;
    fixture.truncate(end);
    assert_eq!(fixture.log.checkpoints, [0_i64; 0]);
    let mut fresh = fixture.clone();
    for key in fresh.harness.store.meta_keys("log/") {
        fresh.harness.store.write(StorageOp::DeleteMeta { key });
    }
    assert_eq!(fresh.recovered().producers, fixture.log.producers);
    assert_eq!(fresh.recovered().epochs, fixture.log.epochs);
    assert_eq!(fixture.harness.store.log_summaries()[0].log, LOG);
    fixture.append(9, plain_batch(1)).expect("appended");
}

#[test]
fn a_duplicate_that_kafka_forgets_in_a_restart_is_reported() {
    let mut fixture = TestLog::new();
    let mut is_reported = |restarts: bool, sequence: i32| {
        if restarts {
            fixture.restart();
        }
        fixture.harness.take_effects();
        let appended =
            fixture.append(1, idempotent_batch(4, 0, sequence, 1)).expect("new or a duplicate");
        assert_eq!(appended.first_offset, i64::from(sequence));
        fixture.harness.take_effects().iter().any(|effect| {
            matches!(effect, Effect::Emit(BrokerEvent { kind: EventKind::KafkaDiffers { .. }, .. }))
        })
    };

    assert_eq!([0, 1, 0].map(|sequence| is_reported(false, sequence)), [false; 3]);
    assert!(!is_reported(true, 1), "Kafka remembers the last batch");
    assert!(is_reported(true, 0));
}
