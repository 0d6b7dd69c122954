//! Tests reads: complete batches within limits, and records by timestamp.

use crate::config::TopicConfig;
use crate::log::testing::{NOW_MS, TestLog, batch_at_times};
use kafkarium_protocol::records::{BatchBuilder, Compression};

fn base_offsets(one: &TestLog, from: i64, max_bytes: usize, limit: i64) -> Vec<i64> {
    let batches = one.log.read(&one.harness.store, from, max_bytes, limit).expect("readable");
    batches.iter().map(|batch| batch.header.base_offset).collect()
}

fn offset_for_time(one: &TestLog, timestamp: i64, limit: i64) -> Option<(i64, i64)> {
    let found = one.log.offset_for_time(&one.harness.store, timestamp, limit).expect("readable");
    found.map(|found| (found.offset, found.timestamp))
}

fn max_timestamp(one: &TestLog, limit: i64) -> Option<(i64, i64)> {
    let found = one.log.max_timestamp(&one.harness.store, limit).expect("readable");
    found.map(|found| (found.offset, found.timestamp))
}

#[test]
fn batches_are_complete_and_below_the_limit() {
    let mut one = TestLog::new();
    for records in [3, 2, 4] {
        one.fill(1, records);
    }
    assert_eq!(base_offsets(&one, 0, usize::MAX, 9), [0, 3, 5]);
    assert_eq!(base_offsets(&one, 1, usize::MAX, 8), [0, 3], "the third ends beyond the limit");
    assert_eq!(base_offsets(&one, 4, 1, 9), [3], "one at least");
    assert_eq!(base_offsets(&one, 5, usize::MAX, 5), [0_i64; 0]);
    assert_eq!(base_offsets(&one, 9, usize::MAX, 99), [0_i64; 0]);
    let header = one.log.batch_at(&one.harness.store, 6).expect("readable").expect("a batch");
    assert_eq!(header.base_offset, 5);
}

#[test]
fn a_time_is_found_to_the_record_whatever_the_order() {
    let mut one = TestLog::with_config(TopicConfig::default());
    let mut packed = BatchBuilder::new().compression(Compression::Lz4);
    for timestamp in [40, 30, 60] {
        packed.push(timestamp, None, Some(b"v"), &[]);
    }
    for batch in
        [batch_at_times(&[10, 20]), packed.build().expect("a batch"), batch_at_times(&[50, 70]), batch_at_times(&[-1])]
    {
        one.append(2, batch).expect("appended");
    }
    assert_eq!(offset_for_time(&one, 5, 99), Some((0, 10)));
    assert_eq!(offset_for_time(&one, 11, 99), Some((1, 20)));
    assert_eq!(offset_for_time(&one, 45, 99), Some((4, 60)));
    assert_eq!(offset_for_time(&one, 61, 99), Some((6, 70)));
    assert_eq!(offset_for_time(&one, 61, 6), None, "beyond the limit");
    assert_eq!(offset_for_time(&one, 71, 99), None);
    assert_eq!(
        (max_timestamp(&one, 99), max_timestamp(&one, 5), max_timestamp(&one, 0)),
        (Some((6, 70)), Some((4, 60)), None)
    );
    one.trim(5);
    assert_eq!(offset_for_time(&one, 5, 99), Some((5, 50)), "records below the start are gone");
    one.trim(7);
    assert_eq!((offset_for_time(&one, 5, 99), max_timestamp(&one, 99)), (None, None));
}

#[test]
fn the_largest_remaining_timestamp_is_found_after_a_trim() {
    let mut one = TestLog::new();
    for timestamps in [[90, 90], [10, 30], [30, 20]] {
        one.append(2, batch_at_times(&timestamps)).expect("appended");
    }
    one.trim(2);
    assert_eq!(max_timestamp(&one, 99), Some((3, 30)));
}

#[test]
fn a_body_that_cannot_be_read_counts_as_its_first_record() {
    let mut one = TestLog::new();
    let good = batch_at_times(&[10, 20]);
    // Not from a client: a leader that trusts compressed records may have such a batch, or logs of earlier builds.
    let odd = kafkarium_protocol::batch::Batch::from_parts(good.header, bytes::Bytes::from_static(b"?"));
    one.append_internal(2, vec![odd]).expect("appended");
    assert_eq!(offset_for_time(&one, 15, 99), Some((0, 20)));
}

#[test]
fn a_long_log_is_not_read_from_its_beginning() {
    let mut one = TestLog::new();
    let value = vec![7; 20_000];
    for i in 0..100 {
        one.append(1, BatchBuilder::new().value(NOW_MS + i, &value).build().expect("a batch")).expect("appended");
    }
    for target in [0, 37, 99] {
        assert_eq!(offset_for_time(&one, NOW_MS + target, 999), Some((target, NOW_MS + target)));
    }
    assert!(one.log.time_index.search_start(NOW_MS + 99).is_some_and(|from| from > 90));
    assert_eq!(max_timestamp(&one, 50), Some((49, NOW_MS + 49)));
}
