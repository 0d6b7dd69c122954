//! Tests the states of records: acquisition, acknowledgement, expiry, and the stored form.

use super::*;
use kafkarium_base::prng::Prng;
use std::collections::BTreeSet;

const PARAMS: ShareGroupDeliveryConfig =
    ShareGroupDeliveryConfig { delivery_limit: 3, renewed_until: None, is_renew_ack: false };

fn at(milliseconds: u64) -> Instant {
    Instant::from_millis(milliseconds)
}

fn request(member: &str, max_records: i64) -> ShareAcquireParams {
    let lock = AcquisitionLock { member: Arc::from(member), until: at(100) };
    ShareAcquireParams {
        lock,
        max_records,
        is_strict: false,
        max_locks: 100,
        delivery_limit: i16::MAX,
        batch_size: 100,
    }
}

fn batch(first: i64, last: i64) -> ShareLogBatchOffsets {
    ShareLogBatchOffsets { first, last, is_hidden: false }
}

fn acks(first: i64, last: i64, types: &[i8]) -> Vec<AcknowledgementBatch> {
    vec![AcknowledgementBatch { first, last, types: types.to_vec() }]
}

fn acquired(first: i64, last: i64, delivery_count: i16) -> AcquiredRecords {
    AcquiredRecords { first, last, delivery_count }
}

#[test]
fn a_record_is_acquired_by_one_member_and_available_again_when_released() {
    let mut records = ShareInFlightRecords::new(0);
    let log = [batch(0, 4), batch(5, 9)];
    assert_eq!(records.acquire(&log, &request("a", 5)), [acquired(0, 4, 1)]);
    assert_eq!(records.next_available_offset(), 5);
    assert_eq!(records.acquire(&log[1..], &request("b", 1)), [acquired(5, 9, 1)], "whole batches");
    assert_eq!(
        records.acknowledge("b", &acks(0, 0, &[1]), 1, PARAMS),
        Err(ErrorCode::InvalidRecordState)
    );
    assert_eq!(records.acknowledge("a", &acks(0, 4, &[1, 2, 1, 3, 2]), 1, PARAMS), Ok(true));
    assert_eq!(
        (records.next_available_offset(), records.start_offset()),
        (10, 0),
        "it is not written yet"
    );
    records.on_write_done(1, true);
    assert_eq!((records.next_available_offset(), records.start_offset()), (1, 1));
    assert_eq!(
        records.finished_counts(),
        FinishedShareRecordCounts { acknowledged: 2, archived: 1 }
    );
    assert_eq!(records.acquire(&log, &request("b", 9)), [acquired(1, 1, 2), acquired(4, 4, 2)]);
    assert_eq!(
        records.acknowledge("a", &acks(0, 0, &[1]), 2, PARAMS),
        Ok(false),
        "a repeated acknowledgement of a finished record"
    );
    assert_eq!(
        records.acknowledge("a", &acks(2, 2, &[1]), 2, PARAMS),
        Err(ErrorCode::InvalidRecordState)
    );
}

#[test]
fn offsets_that_are_acknowledged_twice_in_a_request_are_refused() {
    let mut records = ShareInFlightRecords::new(0);
    records.acquire(&[batch(0, 9)], &request("a", 10));
    let twice = [acks(0, 4, &[1]), acks(3, 9, &[1])].concat();
    assert_eq!(records.acknowledge("a", &twice, 1, PARAMS), Err(ErrorCode::InvalidRequest));
    let touching = [acks(0, 4, &[1]), acks(4, 9, &[1])].concat();
    assert_eq!(records.acknowledge("a", &touching, 1, PARAMS), Err(ErrorCode::InvalidRecordState));
    let once = [acks(0, 4, &[1]), acks(5, 9, &[1])].concat();
    assert_eq!(records.acknowledge("a", &once, 1, PARAMS), Ok(true));
}

#[test]
fn what_could_not_be_written_still_belongs_to_the_member() {
    let mut records = ShareInFlightRecords::new(0);
    records.acquire(&[batch(0, 4)], &request("a", 5));
    assert_eq!(records.acknowledge("a", &acks(0, 4, &[1]), 1, PARAMS), Ok(true));
    assert_eq!(records.to_stored(), (5, 0, Vec::new()));
    records.on_write_done(1, false);
    assert_eq!(records.to_stored().0, 0);
    assert!(!records.expire_locks(at(99), 3) && records.expire_locks(at(100), 3));
    assert_eq!(records.acquire(&[batch(0, 4)], &request("b", 5)), [acquired(0, 4, 2)]);
}

#[test]
fn expired_and_released_locks_count_towards_the_delivery_limit() {
    let mut records = ShareInFlightRecords::new(0);
    for count in [1, 2, 3] {
        assert_eq!(records.acquire(&[batch(0, 1)], &request("a", 5)), [acquired(0, 1, count)]);
        assert_eq!(records.acknowledge("a", &acks(0, 0, &[2]), 1, PARAMS), Ok(true));
        records.on_write_done(1, true);
        let is_lost = if count == 2 {
            records.expire_locks(at(100), 3)
        } else {
            records.release_member_records("a", 3)
        };
        assert!(is_lost && !records.release_member_records("a", 3));
    }
    assert_eq!((records.start_offset(), records.next_available_offset()), (2, 2), "archived");
    assert_eq!(
        records.finished_counts(),
        FinishedShareRecordCounts { acknowledged: 0, archived: 2 }
    );
}

#[test]
fn markers_and_gaps_are_skipped_and_records_in_flight_are_limited() {
    let mut records = ShareInFlightRecords::new(0);
    let marker = ShareLogBatchOffsets { is_hidden: true, ..batch(3, 3) };
    let log = [batch(0, 2), marker, batch(6, 9), batch(10, 12)];
    let few = ShareAcquireParams { max_locks: 5, ..request("a", 100) };
    assert_eq!(records.acquire(&log, &few), [acquired(0, 2, 1), acquired(6, 9, 1)]);
    assert_eq!((records.end_offset(), records.in_flight_count()), (10, 10));
    assert!(records.acquire(&log[3..], &few).is_empty());
    let strict = ShareAcquireParams { is_strict: true, ..request("a", 2) };
    assert_eq!(records.acquire(&log[3..], &strict), [acquired(10, 11, 1)]);
    assert_eq!(records.next_available_offset(), 12);
}

#[test]
fn the_limit_of_locks_counts_from_the_first_unfinished_record() {
    let mut records = ShareInFlightRecords::new(0);
    let log = [batch(0, 4), batch(5, 9), batch(10, 14)];
    let few = ShareAcquireParams { max_locks: 10, ..request("a", 100) };
    assert_eq!(records.acquire(&log, &few), [acquired(0, 9, 1)]);
    records.acknowledge("a", &acks(1, 9, &[ACCEPT]), 1, PARAMS).expect("its own");
    records.on_write_done(1, true);
    assert_eq!(records.acquire(&log[2..], &few), []);
    records.release_member_records("a", 3);
    assert_eq!(records.acquire(&log, &few), [acquired(0, 0, 2)], "known records come again");
    records.acknowledge("a", &acks(0, 0, &[ACCEPT]), 2, PARAMS).expect("its own");
    records.on_write_done(2, true);
    assert_eq!(records.acquire(&log[2..], &few), [acquired(10, 14, 1)]);
}

#[test]
fn records_that_were_first_delivered_together_are_delivered_together_again() {
    let mut records = ShareInFlightRecords::new(0);
    let log: Vec<ShareLogBatchOffsets> =
        (0..6).map(|number| batch(number * 2, number * 2 + 1)).collect();
    let by_four = ShareAcquireParams { batch_size: 4, ..request("a", 8) };
    assert_eq!(records.acquire(&log, &by_four), [acquired(0, 3, 1), acquired(4, 7, 1)]);
    let strict = ShareAcquireParams { is_strict: true, batch_size: 1, ..request("a", 4) };
    assert_eq!(records.acquire(&log[4..], &strict), [acquired(8, 11, 1)]);
    records.release_member_records("a", 3);
    assert_eq!(records.acquire(&log, &request("b", 1)), [acquired(0, 3, 2)]);
    assert_eq!(
        records.acquire(&log[2..], &request("b", 100)),
        [acquired(4, 7, 2), acquired(8, 11, 2)]
    );
}

/// The deliveries to a member that releases all that it gets together with a bad record, and
/// accepts the rest.
fn deliveries_around(
    bad: i64,
    log: &[ShareLogBatchOffsets],
    delivery_limit: i16,
) -> (Vec<i64>, ShareInFlightRecords) {
    let mut records = ShareInFlightRecords::new(0);
    let mut sizes = Vec::new();
    let request = ShareAcquireParams {
        delivery_limit,
        max_locks: 1_000,
        batch_size: 500,
        ..request("a", 500)
    };
    while records.start_offset() <= log[log.len() - 1].last {
        let from = log.partition_point(|batch| batch.last < records.next_available_offset());
        let received = records.acquire(&log[from..], &request);
        assert!(!received.is_empty());
        let is_bad = received.iter().any(|range| (range.first..=range.last).contains(&bad));
        if is_bad {
            sizes.push(received.iter().map(|range| range.last + 1 - range.first).sum());
        }
        for range in received {
            let acks = acks(range.first, range.last, &[if is_bad { RELEASE } else { ACCEPT }]);
            records
                .acknowledge("a", &acks, 1, ShareGroupDeliveryConfig { delivery_limit, ..PARAMS })
                .expect("its own");
        }
        records.on_write_done(1, true);
    }
    (sizes, records)
}

#[test]
fn a_bad_record_is_delivered_with_ever_fewer_others_and_archived_alone() {
    assert_eq!(deliveries_around(0, &[batch(0, 499)], 6).0, [500, 500, 500, 250, 125, 1]);
    assert_eq!(deliveries_around(40, &[batch(0, 99)], 5).0, [100, 100, 100, 50, 1]);
    assert_eq!(
        deliveries_around(40, &[batch(0, 99)], 2).0,
        [100, 100],
        "Kafka does not throttle below a limit of 3"
    );
    let small: Vec<ShareLogBatchOffsets> =
        (0..20).map(|number| batch(number * 5, number * 5 + 4)).collect();
    for log in [&[batch(0, 99)], small.as_slice()] {
        for (bad, limit) in
            [0, 40, 99].into_iter().flat_map(|bad| [3, 4, 5, 10, 25].map(|limit| (bad, limit)))
        {
            let counts = deliveries_around(bad, log, limit).1.finished_counts();
            assert_eq!(
                counts,
                FinishedShareRecordCounts { acknowledged: 99, archived: 1 },
                "{bad}, limit {limit}"
            );
        }
    }
}

#[test]
fn throttled_records_come_without_others_also_after_a_change_of_the_leader() {
    let stored = |first, last, count| ShareStateBatch {
        first,
        last,
        state: DeliveryState::Available,
        count,
    };
    let mut records = ShareInFlightRecords::load(0, &[stored(0, 4, 1), stored(5, 12, 3)], 20);
    let log = [batch(0, 4), batch(5, 12), batch(13, 19)];
    let request = ShareAcquireParams { delivery_limit: 5, ..request("a", 100) };
    assert_eq!(records.acquire(&log, &request), [acquired(0, 4, 2)]);
    assert_eq!(records.acquire(&log[1..], &request), [acquired(5, 8, 4)]);
    assert_eq!(records.acquire(&log[1..], &request), [acquired(9, 12, 4)]);
    assert_eq!(records.acquire(&log[2..], &request), [acquired(13, 19, 1)]);
}

#[test]
fn a_renewal_needs_its_flag_and_a_group_that_allows_it() {
    let mut records = ShareInFlightRecords::new(0);
    records.acquire(&[batch(0, 4)], &request("a", 5));
    let mut renew = |last, is_renew_ack, renewed_until| {
        let params = ShareGroupDeliveryConfig { is_renew_ack, renewed_until, ..PARAMS };
        records.acknowledge("a", &acks(0, last, &[RENEW]), 1, params)
    };
    assert_eq!(renew(4, false, Some(at(200))), Err(ErrorCode::InvalidRequest));
    assert_eq!(renew(4, true, None), Err(ErrorCode::InvalidRecordState));
    assert_eq!(
        renew(5, true, Some(at(200))),
        Err(ErrorCode::InvalidRequest),
        "after the records in flight"
    );
    assert_eq!(renew(4, true, Some(at(200))), Ok(false));
    assert_eq!(records.next_lock_expiry(), Some(at(200)));
}

#[test]
fn the_stored_state_is_loaded_up_to_the_log_end_offset() {
    let mut records = ShareInFlightRecords::new(0);
    records.acquire(&[batch(0, 9)], &request("a", 100));
    records.acknowledge("a", &acks(2, 3, &[1]), 1, PARAMS).expect("its own");
    records.on_write_done(1, true);
    let (start, complete, batches) = records.to_stored();
    assert_eq!((start, complete, batches.len()), (0, 2, 3));
    let loaded = ShareInFlightRecords::load(start, &batches, 10);
    assert_eq!(
        (loaded.start_offset(), loaded.end_offset(), loaded.next_available_offset()),
        (0, 10, 0)
    );
    assert_eq!(loaded.to_stored(), (start, complete, batches.clone()));
    assert_eq!(ShareInFlightRecords::load(start, &batches, 3).end_offset(), 3);
    assert_eq!(ShareInFlightRecords::load(7, &[], 3), ShareInFlightRecords::new(3));
}

/// Members acquire, accept, release and lose records at random: each record is accepted exactly
/// once.
#[test]
#[ignore = "slow"]
fn every_record_is_accepted_once_whatever_happens() {
    for seed in 0..200 {
        let mut rng = Prng::new(seed);
        let mut records = ShareInFlightRecords::new(0);
        let log: Vec<ShareLogBatchOffsets> =
            (0..10).map(|number| batch(number * 5, number * 5 + 4)).collect();
        let mut accepted = BTreeSet::new();
        let mut now = 0;
        let mut write = 0;
        while records.start_offset() < 50 {
            now += 10;
            let member = *rng.choose(&["a", "b", "c"]).expect("three");
            let from = log.partition_point(|batch| batch.last < records.next_available_offset());
            let lock = AcquisitionLock { member: Arc::from(member), until: at(now + 30) };
            let max_records = i64::try_from(1 + rng.next_below(11)).expect("small");
            let is_strict = rng.chance(1, 2);
            let received = records.acquire(
                &log[from..],
                &ShareAcquireParams { lock, is_strict, ..request(member, max_records) },
            );
            write += 1;
            for AcquiredRecords { first, last, .. } in received {
                for offset in first..=last {
                    // Gap, accept or release.
                    let ack_type = i8::try_from(rng.next_below(3)).expect("small");
                    let is_acknowledged = ack_type > 0;
                    let params = ShareGroupDeliveryConfig { delivery_limit: i16::MAX, ..PARAMS };
                    if is_acknowledged
                        && records
                            .acknowledge(member, &acks(offset, offset, &[ack_type]), write, params)
                            .is_ok()
                    {
                        assert!(ack_type != 1 || accepted.insert(offset), "{offset} twice");
                    }
                }
            }
            records.on_write_done(write, true);
            records.expire_locks(at(now), i16::MAX);
            let reloaded =
                ShareInFlightRecords::load(records.to_stored().0, &records.to_stored().2, 50);
            assert_eq!(reloaded.to_stored(), records.to_stored());
        }
        assert_eq!(accepted.len(), 50);
    }
}
