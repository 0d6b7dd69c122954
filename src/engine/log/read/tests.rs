//! Tests reads: complete batches within limits, and records by timestamp.

use crate::log::testing::{NOW_MS, ReadCountingStore, TestLog, batch_at_times};
use kafkarium_base::config::TopicConfig;
use kafkarium_protocol::records::{BatchBuilder, Compression};

fn base_offsets(fixture: &TestLog, from: i64, max_bytes: usize, limit: i64) -> Vec<i64> {
    let batches =
        fixture.log.read(&fixture.harness.store, from, max_bytes, limit).expect("readable");
    batches.iter().map(|batch| batch.header.base_offset).collect()
}

fn offset_for_time(fixture: &TestLog, timestamp: i64, limit: i64) -> Option<(i64, i64)> {
    let found =
        fixture.log.offset_for_time(&fixture.harness.store, timestamp, limit).expect("readable");
    found.map(|found| (found.offset, found.timestamp))
}

fn max_timestamp(fixture: &TestLog, limit: i64) -> Option<(i64, i64)> {
    let found =
        fixture.log.offset_of_max_timestamp(&fixture.harness.store, limit).expect("readable");
    found.map(|found| (found.offset, found.timestamp))
}

/// The number of headers that a search by time and one for the largest timestamp read together.
fn headers_read_by_searches(fixture: &TestLog, timestamp: i64) -> usize {
    let counting = ReadCountingStore::new(&fixture.harness.store);
    fixture.log.offset_for_time(&counting, timestamp, i64::MAX).expect("readable");
    fixture.log.offset_of_max_timestamp(&counting, i64::MAX).expect("readable");
    counting.headers.get()
}

#[test]
fn batches_are_complete_and_below_the_limit() {
    let mut fixture = TestLog::new();
    for records in [3, 2, 4] {
        fixture.append_plain(1, records);
    }
    assert_eq!(base_offsets(&fixture, 0, usize::MAX, 9), [0, 3, 5]);
    assert_eq!(base_offsets(&fixture, 1, usize::MAX, 8), [0, 3], "the third ends beyond the limit");
    assert_eq!(base_offsets(&fixture, 4, 1, 9), [3], "one at least");
    assert_eq!(base_offsets(&fixture, 5, usize::MAX, 5), [0_i64; 0]);
    assert_eq!(base_offsets(&fixture, 9, usize::MAX, 99), [0_i64; 0]);
    let header =
        fixture.log.batch_header_at(&fixture.harness.store, 6).expect("readable").expect("a batch");
    assert_eq!(header.base_offset, 5);
}

#[test]
fn a_timestamp_search_finds_the_exact_record_in_any_order() {
    let mut fixture = TestLog::with_config(TopicConfig::default());
    let mut packed = BatchBuilder::new().with_compression(Compression::Lz4);
    for timestamp in [40, 30, 60] {
        packed.push(timestamp, None, Some(b"v"), &[]);
    }
    for batch in [
        batch_at_times(&[10, 20]),
        packed.build().expect("a batch"),
        batch_at_times(&[50, 70]),
        batch_at_times(&[-1]),
    ] {
        fixture.append(2, batch).expect("appended");
    }
    assert_eq!(offset_for_time(&fixture, 5, 99), Some((0, 10)));
    assert_eq!(offset_for_time(&fixture, 11, 99), Some((1, 20)));
    assert_eq!(offset_for_time(&fixture, 45, 99), Some((4, 60)));
    assert_eq!(offset_for_time(&fixture, 61, 99), Some((6, 70)));
    assert_eq!(offset_for_time(&fixture, 61, 6), None, "beyond the limit");
    assert_eq!(offset_for_time(&fixture, 71, 99), None);
    assert_eq!(
        (max_timestamp(&fixture, 99), max_timestamp(&fixture, 5), max_timestamp(&fixture, 0)),
        (Some((6, 70)), Some((4, 60)), None)
    );
    fixture.trim(5);
    assert_eq!(offset_for_time(&fixture, 5, 99), Some((5, 50)), "records below the start are gone");
    fixture.trim(7);
    assert_eq!((offset_for_time(&fixture, 5, 99), max_timestamp(&fixture, 99)), (None, None));
}

#[test]
fn the_largest_remaining_timestamp_is_found_after_a_trim() {
    let mut fixture = TestLog::new();
    for timestamps in [[90, 90], [10, 30], [30, 20]] {
        fixture.append(2, batch_at_times(&timestamps)).expect("appended");
    }
    fixture.trim(2);
    assert_eq!(max_timestamp(&fixture, 99), Some((3, 30)));
    fixture.trim(5);
    assert_eq!(max_timestamp(&fixture, 99), Some((5, 20)), "within a batch");
}

#[test]
fn a_body_that_cannot_be_read_counts_as_its_first_record() {
    let mut fixture = TestLog::new();
    let good = batch_at_times(&[10, 20]);
    // Not from a client: a leader that trusts compressed records may have such a batch, or logs of
    // earlier builds.
    let odd =
        kafkarium_protocol::batch::Batch::from_parts(good.header, bytes::Bytes::from_static(b"?"));
    fixture.append_internal(2, vec![odd]).expect("appended");
    assert_eq!(offset_for_time(&fixture, 15, 99), Some((0, 20)));
}

#[test]
fn a_long_log_is_not_read_from_its_beginning() {
    let mut fixture = TestLog::new();
    let value = vec![7; 20_000];
    for i in 0..100 {
        fixture
            .append(
                1,
                BatchBuilder::new()
                    .with_keyless_record(NOW_MS + i, &value)
                    .build()
                    .expect("a batch"),
            )
            .expect("appended");
    }
    for target in [0, 37, 99] {
        assert_eq!(
            offset_for_time(&fixture, NOW_MS + target, 999),
            Some((target, NOW_MS + target))
        );
    }
    assert!(headers_read_by_searches(&fixture, NOW_MS + 99) < 20);
    assert_eq!(max_timestamp(&fixture, 50), Some((49, NOW_MS + 49)));
}

#[test]
fn a_deleted_record_from_the_future_does_not_make_searches_read_the_whole_log() {
    let mut fixture = TestLog::new();
    let value = vec![7; 20_000];
    for timestamp in [NOW_MS + 9_000].into_iter().chain(NOW_MS + 1..NOW_MS + 200) {
        let batch = BatchBuilder::new().with_keyless_record(timestamp, &value).build();
        fixture.append(1, batch.expect("a batch")).expect("appended");
    }
    fixture.trim(1);

    for _ in 0..2 {
        assert_eq!(offset_for_time(&fixture, NOW_MS + 150, 999), Some((150, NOW_MS + 150)));
        assert_eq!(offset_for_time(&fixture, NOW_MS + 500, 999), None);
        assert_eq!(max_timestamp(&fixture, 999), Some((199, NOW_MS + 199)));
        assert!(headers_read_by_searches(&fixture, NOW_MS + 150) < 40);
        assert!(headers_read_by_searches(&fixture, NOW_MS + 500) < 40);
        fixture.restart();
    }
}
