//! Tests how retention and DeleteRecords raise the log start offset.

use super::*;
use crate::io::Effect;
use crate::log::testing::{
    NOW_MS, TestLog, batch_at_times, idempotent_batch, plain_batch, transactional_batch,
};
use kafkarium_base::config::TopicConfig;

/// A log with a segment for each batch of one record, a second apart.
fn one_batch_per_segment(config: TopicConfig, batches: i64) -> TestLog {
    let size = u64::try_from(plain_batch(1).size()).expect("small");
    let mut fixture = TestLog::with_config(TopicConfig { segment_bytes: size, ..config });
    for i in 0..batches {
        fixture.append(1, batch_at_times(&[NOW_MS + i * 1_000])).expect("appended");
    }
    fixture
}

fn apply_retention(fixture: &mut TestLog, high_watermark: i64) -> Option<i64> {
    let log = &mut fixture.log;
    let config = &fixture.config;
    fixture.harness.step(|cx| log.apply_retention(cx, high_watermark, config))
}

#[test]
fn old_segments_are_deleted_completely_and_only_below_the_high_watermark() {
    let mut fixture = one_batch_per_segment(
        TopicConfig { retention_ms: Some(10_000), ..TopicConfig::default() },
        5,
    );
    fixture.harness.advance(12_500);
    assert_eq!(
        apply_retention(&mut fixture, 2),
        Some(2),
        "offsets 0 to 2 are due, and the high watermark is 2"
    );
    assert_eq!(apply_retention(&mut fixture, 2), None);
    fixture.harness.take_effects();
    assert_eq!(apply_retention(&mut fixture, 5), Some(3));
    assert_eq!((fixture.log.start_offset(), fixture.batches().len()), (3, 2));
    assert_eq!(fixture.log.epoch_at(3), Some(1));
    let is_emitted = fixture.harness.take_effects().into_iter().any(
        |effect| matches!(effect, Effect::Emit(event) if matches!(event.kind, EventKind::LogStartMoved { to: 3, .. })),
    );
    assert!(is_emitted);
}

#[test]
fn a_segment_whose_records_are_all_deleted_does_not_decide_when_retention_is_due() {
    let mut fixture = one_batch_per_segment(
        TopicConfig { retention_ms: Some(10_000), ..TopicConfig::default() },
        1,
    );
    fixture.harness.step(|cx| fixture.log.advance_start_offset(cx, 1));
    fixture.append(1, batch_at_times(&[NOW_MS + 5_000])).expect("appended");

    assert_eq!(fixture.log.retention_due_ms(&fixture.config), Some(NOW_MS + 15_001));
}

#[test]
fn the_active_segment_is_deleted_only_if_due_and_a_new_one_rolls() {
    let mut fixture = one_batch_per_segment(
        TopicConfig { retention_ms: Some(10_000), ..TopicConfig::default() },
        2,
    );
    fixture.append(1, idempotent_batch(4, 0, 0, 1)).expect("appended");
    fixture.harness.advance(60_000);
    assert_eq!(apply_retention(&mut fixture, 3), Some(3));
    assert_eq!((fixture.log.size_bytes(), fixture.log.segments.as_slice().len()), (0, 1));
    assert_eq!(apply_retention(&mut fixture, 3), None);
    assert_eq!(
        fixture.recovered().producers,
        fixture.log.producers,
        "producers outlive their batches"
    );
    let again = fixture.append(1, idempotent_batch(4, 0, 0, 1)).expect("a duplicate");
    assert!(again.is_duplicate);
    fixture.append_plain(2, 1);
    assert_eq!(fixture.recovered().end_offset(), 4);
}

#[test]
fn a_segment_that_compaction_has_emptied_does_not_keep_what_follows_it() {
    let mut fixture = one_batch_per_segment(
        TopicConfig { retention_ms: Some(10_000), ..TopicConfig::default() },
        3,
    );
    fixture.log.segments.apply_compaction(&std::collections::BTreeMap::new(), 1);
    assert_eq!(fixture.log.segments.as_slice()[0].size_bytes, 0);
    fixture.harness.advance(11_500);
    assert_eq!(apply_retention(&mut fixture, 3), Some(2));
}

#[test]
fn retention_by_size_deletes_the_oldest_segments() {
    let size = u64::try_from(plain_batch(1).size()).expect("small");
    let config = TopicConfig {
        retention_ms: None,
        retention_bytes: Some(2 * size + 1),
        ..TopicConfig::default()
    };
    let mut fixture = one_batch_per_segment(config, 5);
    assert_eq!(
        apply_retention(&mut fixture, 5),
        Some(2),
        "three are left, because two would be less than is to be kept"
    );
    assert_eq!(fixture.log.size_bytes(), 3 * size);
    fixture.config.retention_bytes = Some(0);
    fixture.config.cleanup_delete = false;
    assert_eq!(apply_retention(&mut fixture, 5), None, "compacted topics keep everything");
    fixture.config.cleanup_delete = true;
    assert_eq!(apply_retention(&mut fixture, 5), Some(5));
}

#[test]
fn records_without_a_time_count_from_when_they_were_written() {
    let mut fixture =
        TestLog::with_config(TopicConfig { retention_ms: Some(1_000), ..TopicConfig::default() });
    fixture.append(1, batch_at_times(&[-1])).expect("appended");
    fixture.harness.advance(1_000);
    assert_eq!(apply_retention(&mut fixture, 1), None);
    fixture.harness.advance(1);
    assert_eq!(apply_retention(&mut fixture, 1), Some(1));
}

#[test]
fn deleting_records_moves_the_start_within_a_batch_and_never_back() {
    let mut fixture = TestLog::new();
    fixture.append_plain(1, 5);
    fixture.append_plain(2, 5);
    assert!(fixture.trim(3));
    assert!(!fixture.trim(2) && !fixture.trim(3));
    assert_eq!(
        (fixture.log.start_offset(), fixture.batches().len(), fixture.log.epoch_at(3)),
        (3, 2, Some(1))
    );
    assert!(fixture.log.persisted_end() >= 3);
    assert!(fixture.trim(99), "no further than the end");
    assert_eq!(
        (fixture.log.start_offset(), fixture.log.end_offset(), fixture.log.last_epoch()),
        (10, 10, Some(2))
    );
    assert_eq!(fixture.recovered().epochs, fixture.log.epochs);
}

#[test]
fn completed_transactions_are_dropped() {
    let mut fixture = TestLog::new();
    fixture.append(1, transactional_batch(5, 0, 0, 1)).expect("appended");
    fixture.append_internal(1, vec![crate::log::testing::marker(5, 0, true)]).expect("appended");
    apply_retention(&mut fixture, 1);
    assert!(!fixture.log.producers.transactions.is_empty(), "the marker is not replicated");
    apply_retention(&mut fixture, 2);
    assert!(fixture.log.producers.transactions.is_empty());
}
