//! Tests recovery with valid, missing and invalid checkpoints, and after data loss.

use super::*;
use crate::io::{Effect, LogStore};
use crate::log::testing::{
    LOG, ReadCountingStore, TestLog, idempotent_batch, marker, plain_batch, transactional_batch,
};
use crate::observe::{BrokerEvent, EventKind};
use crate::testing::MemoryStore;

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
    let counting = ReadCountingStore::new(&fixture.harness.store);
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

/// The number of headers that are read to rebuild the producers, as a truncation does.
fn headers_read_by_rebuild(fixture: &TestLog) -> usize {
    let counting = ReadCountingStore::new(&fixture.harness.store);
    let mut log = fixture.log.clone();
    log.rebuild_producers(&counting).expect("readable");
    assert_eq!(log.producers, fixture.log.producers);
    counting.headers.get()
}

#[test]
fn a_checkpoint_below_the_high_watermark_outlasts_any_number_of_newer_ones() {
    let mut fixture = TestLog::new();
    let append_and_checkpoint = |fixture: &mut TestLog, sequences: std::ops::Range<i32>| {
        for sequence in sequences {
            fixture.append(1, idempotent_batch(4, 0, sequence, 1)).expect("appended");
        }
        fixture.harness.step(|cx| fixture.log.checkpoint_if_changed(cx));
    };
    append_and_checkpoint(&mut fixture, 0..40);
    append_and_checkpoint(&mut fixture, 40..50);

    fixture.log.set_high_watermark(52);
    for first in (50..100).step_by(10) {
        append_and_checkpoint(&mut fixture, first..first + 10);
    }
    assert_eq!(fixture.recovered().checkpoints, [50, 80, 90, 100]);

    let mut truncated = fixture.clone();
    truncated.truncate(52);
    assert_eq!(headers_read_by_rebuild(&truncated), 3, "one to check it, and two after it");

    fixture.log.set_high_watermark(100);
    append_and_checkpoint(&mut fixture, 100..110);
    assert_eq!(fixture.recovered().checkpoints, [90, 100, 110]);
}

#[test]
fn a_truncation_does_not_look_up_the_markers_of_a_log_that_was_never_cleaned() {
    let mut fixture = TestLog::new();
    for sequence in 0..50 {
        fixture.append(1, transactional_batch(5, 0, sequence, 1)).expect("appended");
        fixture.append_internal(1, vec![marker(5, 0, false)]).expect("appended");
    }
    fixture.harness.step(|cx| fixture.log.checkpoint_if_changed(cx));

    assert_eq!(headers_read_by_rebuild(&fixture), 1, "that of the checkpoint's last batch");
    assert_eq!(fixture.log.aborted_transactions(0, 100).len(), 50);
}

#[test]
fn a_truncation_and_a_crash_do_not_reopen_a_transaction_whose_marker_was_deleted() {
    let mut fixture = TestLog::new();
    fixture.append(1, transactional_batch(5, 0, 0, 1)).expect("appended");
    fixture.harness.step(|cx| fixture.log.checkpoint_if_changed(cx));
    fixture.append_internal(1, vec![marker(5, 0, true)]).expect("appended");
    for sequence in 0..4 {
        fixture.append(1, idempotent_batch(4, 0, sequence, 1)).expect("appended");
    }

    fixture.trim(3);
    fixture.truncate(5);
    assert_eq!(fixture.log.last_stable_offset(5), 5);
    assert_eq!(fixture.recovered().last_stable_offset(5), 5);
}

#[test]
fn a_checkpoint_of_version_1_loads() {
    let mut fixture = busy_log();
    let offset = *fixture.log.checkpoints.last().expect("it has rolled");
    let key = fixture.log.checkpoint_key(offset);
    let mut value = fixture.harness.store.meta_value(&key).expect("written").to_vec();
    value[0] = 1;
    fixture.harness.store.write(StorageOp::PutMeta { key, value: value.into() });

    assert_eq!(fixture.recovered().replayed_from, offset);
}
