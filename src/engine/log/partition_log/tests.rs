//! Tests truncation, leader epochs and the persisted end of a log.

use super::*;
use crate::io::{Effect, LogReader};
use crate::log::testing::{
    LOG, TestLog, idempotent_batch, marker, plain_batch, transactional_batch,
};

fn take_state_changes(fixture: &mut TestLog) -> Vec<EventKind> {
    fixture
        .harness
        .take_effects()
        .into_iter()
        .filter_map(|effect| match effect {
            Effect::Emit(event) if event.kind.is_state_change() => Some(event.kind),
            _ => None,
        })
        .collect()
}

#[test]
fn an_empty_epoch_is_removed_by_a_truncation_to_its_start() {
    let mut fixture = TestLog::new();
    fixture.append_plain(1, 4);
    let log = &mut fixture.log;
    fixture.harness.step(|cx| log.begin_epoch(cx, 3));
    assert_eq!(fixture.log.last_epoch(), Some(3), "KAFKA-7415");
    assert_eq!(fixture.log.end_offset_for_epoch(1), EpochEnd { epoch: 1, end_offset: 4 });
    assert_eq!(fixture.log.end_offset_for_epoch(3), EpochEnd { epoch: 3, end_offset: 4 });
    assert!(!fixture.truncate(4), "the log itself does not change");
    assert_eq!(fixture.log.last_epoch(), Some(1), "KAFKA-10706");
    assert_eq!(fixture.recovered().epochs, fixture.log.epochs);
    assert_eq!(take_state_changes(&mut fixture), []);
}

#[test]
fn a_fetcher_diverges_if_its_epoch_is_missing_or_ends_earlier() {
    let mut fixture = TestLog::new();
    for (epoch, records) in [(1, 5), (3, 5), (6, 5)] {
        fixture.append_plain(epoch, records);
    }
    let diverging = |epoch, offset| {
        fixture.log.diverging_epoch(epoch, offset).map(|end| (end.epoch, end.end_offset))
    };
    assert_eq!(diverging(-1, 0), None);
    assert_eq!(diverging(6, 15), None);
    assert_eq!(diverging(3, 10), None, "the fetcher has not seen epoch 6 yet");
    assert_eq!(diverging(3, 11), Some((3, 10)));
    assert_eq!(diverging(5, 8), Some((3, 10)), "KIP-279");
    assert_eq!(diverging(6, 16), Some((6, 15)));
    assert_eq!(diverging(7, 15), Some((-1, -1)));
}

#[test]
fn truncation_removes_all_state_beyond_the_new_end() {
    let mut fixture = TestLog::new();
    fixture.append(1, idempotent_batch(4, 0, 0, 3)).expect("appended");
    fixture.append(1, transactional_batch(5, 0, 0, 1)).expect("appended");
    let before = fixture.log.clone();
    fixture.append_internal(2, vec![marker(5, 0, false)]).expect("appended");
    fixture.append(2, idempotent_batch(4, 0, 3, 1)).expect("appended");
    assert_eq!(fixture.log.last_stable_offset(10), 10);
    fixture.harness.take_effects();
    assert!(fixture.truncate(4));
    assert_eq!(fixture.log.epochs, before.epochs);
    assert_eq!(fixture.log.producers, before.producers);
    assert_eq!(fixture.log.last_stable_offset(4), 3, "the transaction is open again");
    assert_eq!(fixture.log.size_bytes(), before.size_bytes());
    assert_eq!(
        (fixture.log.last_batch, &fixture.log.time_index),
        (before.last_batch, &before.time_index)
    );
    let to = EventKind::Truncated {
        partition: fixture.log.partition(),
        from: 6,
        to: 4,
        reason: TruncationReason::DivergingEpoch,
    };
    assert_eq!(take_state_changes(&mut fixture), [to]);
    fixture
        .append(2, idempotent_batch(4, 0, 3, 1))
        .expect("its first copy is gone, so that this is no duplicate");
}

#[test]
fn a_truncation_within_a_batch_removes_the_whole_batch() {
    let mut fixture = TestLog::new();
    fixture.append_plain(1, 2);
    fixture.append_plain(2, 5);
    assert!(fixture.truncate(4));
    assert_eq!(
        (fixture.batches().len(), fixture.log.end_offset(), fixture.log.last_epoch()),
        (1, 2, Some(1))
    );
    assert_eq!(
        fixture.log.size_bytes(),
        u64::try_from(fixture.batches()[0].size()).expect("small")
    );
    fixture.append_plain(3, 1);
    assert_eq!(fixture.batches()[1].header.base_offset, 2);
    fixture.trim(1);
    assert!(fixture.truncate(1), "the start lies within a batch that goes whole");
    assert_eq!(
        (fixture.log.start_offset(), fixture.log.end_offset(), fixture.batches().len()),
        (1, 1, 0)
    );
    assert_eq!(fixture.recovered().end_offset(), 1);
}

#[test]
fn persisting_an_old_write_does_not_cover_appends_after_a_truncation() {
    let mut fixture = TestLog::new();
    fixture.append_plain(1, 4);
    let first = fixture.last_seq();
    fixture.append_plain(1, 1);
    fixture.append_plain(1, 5);
    let second = fixture.last_seq();
    assert!(fixture.log.on_persisted(first));
    assert_eq!(fixture.log.persisted_end(), 4);
    fixture.truncate(5);
    fixture.append_plain(2, 10);
    let third = fixture.last_seq();
    fixture.log.on_persisted(second);
    assert_eq!(fixture.log.persisted_end(), 5, "not the ten that it promised when it was written");
    assert!(fixture.log.has_pending_writes());
    assert!(fixture.log.on_persisted(third) && !fixture.log.on_persisted(third));
    assert_eq!((fixture.log.persisted_end(), fixture.log.has_pending_writes()), (15, false));
    fixture.truncate(4);
    assert_eq!(fixture.log.persisted_end(), 4);
}

#[test]
fn writes_of_one_step_are_persisted_together() {
    let mut fixture = TestLog::new();
    let log = &mut fixture.log;
    let config = &fixture.config;
    let seq = fixture.harness.step(|cx| {
        for _ in 0..3 {
            log.append_as_leader(cx, vec![plain_batch(2)], 1, config, true).expect("appended");
        }
        cx.persist_seq()
    });
    assert_eq!(fixture.log.pending_writes.len(), 1);
    fixture.log.on_persisted(seq - 1);
    assert_eq!(fixture.log.persisted_end(), 0);
    fixture.log.on_persisted(seq + 5);
    assert_eq!(fixture.log.persisted_end(), 6);
}

#[test]
fn a_reset_or_a_truncation_below_the_start_empties_the_log() {
    let mut fixture = TestLog::new();
    fixture.append(1, idempotent_batch(4, 0, 0, 3)).expect("appended");
    fixture.append(1, idempotent_batch(4, 0, 3, 3)).expect("appended");
    fixture.trim(3);
    assert!(fixture.truncate(2));
    assert_eq!(
        (fixture.log.start_offset(), fixture.log.end_offset(), fixture.log.persisted_end()),
        (2, 2, 2)
    );
    assert_eq!(
        (fixture.log.last_epoch(), fixture.log.producers().count(), fixture.log.size_bytes()),
        (None, 0, 0)
    );
    let log = &mut fixture.log;
    fixture.harness.take_effects();
    fixture.harness.step(|cx| log.reset_to_offset(cx, 50, TruncationReason::Snapshot));
    assert_eq!(take_state_changes(&mut fixture), [], "nothing was lost");
    fixture.append_plain(4, 1);
    assert_eq!((fixture.recovered().start_offset(), fixture.recovered().end_offset()), (50, 51));
}

#[test]
fn readers_of_committed_records_wait_for_markers_below_the_high_watermark() {
    let mut fixture = TestLog::new();
    fixture.append_plain(1, 2);
    fixture.append(1, transactional_batch(5, 0, 0, 2)).expect("appended");
    fixture.append_plain(1, 1);
    assert_eq!(fixture.log.last_stable_offset(5), 2);
    fixture.append_internal(1, vec![marker(5, 0, true)]).expect("appended");
    assert_eq!((fixture.log.last_stable_offset(5), fixture.log.last_stable_offset(6)), (2, 6));
    assert_eq!(fixture.log.last_stable_offset(1), 1, "never beyond the high watermark");
}

#[test]
fn idle_producers_expire() {
    let mut fixture = TestLog::new();
    fixture.append(1, idempotent_batch(4, 0, 0, 1)).expect("appended");
    fixture.append(1, transactional_batch(5, 0, 0, 1)).expect("appended");
    fixture.harness.step(|cx| fixture.log.expire_producers(cx, 1));
    assert_eq!(fixture.log.producers().count(), 2);
    fixture.harness.advance(1_000);
    fixture.harness.step(|cx| fixture.log.expire_producers(cx, 1_000));
    for log in [&fixture.log, &fixture.recovered()] {
        assert_eq!(log.producers().map(|producer| producer.producer_id).collect::<Vec<_>>(), [5]);
    }
}

#[test]
fn a_recovery_expires_the_producers_of_its_checkpoint_and_keeps_those_that_wrote_later() {
    let mut fixture = TestLog::new();
    fixture.append(1, idempotent_batch(4, 0, 0, 1)).expect("appended");
    fixture.harness.step(|cx| fixture.log.checkpoint_if_changed(cx));
    fixture.append(1, idempotent_batch(5, 0, 0, 1)).expect("appended");
    fixture.harness.advance(1_000);

    let mut log = fixture.recovered();
    fixture.harness.step(|cx| log.complete_recovery(cx, 1_000));
    for log in [&log, &fixture.recovered()] {
        assert_eq!(log.producers().map(|producer| producer.producer_id).collect::<Vec<_>>(), [5]);
    }
}

#[test]
fn a_deleted_log_leaves_nothing() {
    let mut fixture = TestLog::new();
    fixture.append(1, idempotent_batch(4, 0, 0, 1)).expect("appended");
    fixture.harness.step(|cx| {
        fixture.log.checkpoint_if_changed(cx);
        fixture.log.clone().delete(cx);
    });
    assert_eq!(
        (
            fixture.harness.store.log_summaries().len(),
            fixture.harness.store.meta_keys("log/").len()
        ),
        (0, 0)
    );
}

#[test]
fn an_unreadable_store_returns_an_error() {
    let mut fixture = TestLog::new();
    fixture.append_plain(1, 5);
    fixture.harness.store.failing_log = Some((LOG, "input/output error".to_owned()));
    let log = &mut fixture.log;
    let result = fixture.harness.step(|cx| log.truncate(cx, 1, TruncationReason::DivergingEpoch));
    assert_eq!(result.expect_err("broken").reason, "input/output error");
}

#[test]
fn an_idle_log_is_small() {
    assert!(size_of::<PartitionLog>() <= 512, "{} bytes", size_of::<PartitionLog>());
}
