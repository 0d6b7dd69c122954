//! Tests each rule of appending, as a client or a follower observes it.

use super::*;
use crate::io::Effect;
use crate::log::testing::{
    LOG, NOW_MS, TestLog, batch_at_times, idempotent_batch, marker, plain_batch,
    transactional_batch,
};
use kafkarium_protocol::batch::BatchHeader;
use kafkarium_protocol::records::BatchBuilder;
use std::assert_matches;

/// A batch with a header that no builder makes, sealed so that its CRC is right.
fn edit_header(batch: Batch, edit: impl FnOnce(&mut BatchHeader)) -> Batch {
    let mut header = batch.header;
    edit(&mut header);
    Batch::from_parts(header, batch.body().clone())
}

fn append_error(fixture: &mut TestLog, batch: Batch) -> ErrorCode {
    let ops = fixture.harness.store.ops().len();
    let error = fixture.append(0, batch).expect_err("a refusal");
    assert_eq!(fixture.harness.store.ops().len(), ops, "nothing is written");
    error.code
}

#[test]
fn a_leader_assigns_offsets_stamps_its_epoch_and_copies_nothing() {
    let mut fixture = TestLog::new();
    fixture.append_plain(2, 3);
    let sent = plain_batch(2);
    let appended = fixture.append(5, sent.clone()).expect("appended");
    let expected = LogAppendInfo {
        first_offset: 3,
        last_offset: 4,
        log_append_time_ms: None,
        is_duplicate: false,
    };
    assert_eq!(appended, expected);
    let stored = &fixture.batches()[1];
    assert_eq!(
        (stored.header.base_offset, stored.header.leader_epoch, stored.crc_is_valid()),
        (3, 5, true)
    );
    assert_eq!(stored.body().as_ptr(), sent.body().as_ptr());
    assert_eq!(
        (fixture.log.last_epoch(), fixture.log.epoch_at(2), fixture.log.epoch_at(3)),
        (Some(5), Some(2), Some(5))
    );
    let reported =
        fixture.harness.take_effects().into_iter().rev().find_map(|effect| match effect {
            Effect::Emit(event) => Some(event.kind),
            _ => None,
        });
    assert_matches!(reported, Some(EventKind::Appended { leader_epoch: 5, first: 3, last: 4, .. }));
}

#[test]
fn invalid_client_batches_are_rejected_with_kafkas_error_code() {
    let mut fixture =
        TestLog::with_config(TopicConfig { max_message_bytes: 200, ..TopicConfig::default() });
    let cut = plain_batch(1).to_bytes();
    let mut bytes = cut.to_vec();
    *bytes.last_mut().expect("bytes") ^= 1;
    let corrupt = Batch::parse(&bytes.into(), 0).expect("well formed");
    let cases = [
        (corrupt, ErrorCode::CorruptMessage),
        (plain_batch(30), ErrorCode::MessageTooLarge),
        (edit_header(plain_batch(2), |header| header.record_count = 1), ErrorCode::InvalidRecord),
        (edit_header(plain_batch(1), |header| header.record_count = 0), ErrorCode::InvalidRecord),
        (
            edit_header(plain_batch(1), |header| header.last_offset_delta = i32::MAX),
            ErrorCode::InvalidRecord,
        ),
        (
            edit_header(plain_batch(1), |header| header.attributes |= 5),
            ErrorCode::UnsupportedCompressionType,
        ),
        (edit_header(plain_batch(1), |header| header.attributes |= 0x10), ErrorCode::InvalidRecord),
        (plain_batch(1).with_offset_and_epoch(4, -1), ErrorCode::InvalidRecord),
        (marker(1, 0, true), ErrorCode::InvalidRecord),
        (idempotent_batch(1, 0, -1, 1), ErrorCode::InvalidRecord),
        (idempotent_batch(1, -1, 0, 1), ErrorCode::InvalidRecord),
    ];
    for (index, (batch, code)) in cases.into_iter().enumerate() {
        assert_eq!(append_error(&mut fixture, batch), code, "case {index}");
    }
    for batches in [Vec::new(), vec![plain_batch(1), plain_batch(1)]] {
        let log = &mut fixture.log;
        let config = &fixture.config;
        let error = fixture.harness.step(|cx| log.append_as_leader(cx, batches, 0, config, true));
        assert_eq!(error.expect_err("a refusal").code, ErrorCode::InvalidRecord);
    }
    assert_eq!(fixture.log.end_offset(), 0);
}

#[test]
fn timestamps_too_far_from_the_brokers_time_are_refused() {
    let config = TopicConfig {
        timestamp_before_max_ms: 1_000,
        timestamp_after_max_ms: 500,
        ..TopicConfig::default()
    };
    let mut fixture = TestLog::with_config(config);
    for (timestamp, fine) in [(-1_001, false), (-1_000, true), (500, true), (501, false)] {
        let result = fixture.append(0, batch_at_times(&[NOW_MS + timestamp]));
        match result {
            Ok(_) => assert!(fine, "{timestamp}"),
            Err(error) => {
                assert!(!fine, "{timestamp}");
                assert_eq!(
                    (error.code, error.record_errors.len()),
                    (ErrorCode::InvalidTimestamp, 1)
                );
            }
        }
    }
    fixture.append(0, batch_at_times(&[-1])).expect("no timestamp is no fault");
    let times = batch_at_times(&[NOW_MS, NOW_MS + 501, NOW_MS, NOW_MS - 1_001]);
    let one_of_them = fixture.append(0, times).expect_err("each counts");
    let invalid_indexes: Vec<i32> =
        one_of_them.record_errors.iter().map(|error| error.batch_index).collect();
    assert_eq!((one_of_them.code, invalid_indexes), (ErrorCode::InvalidTimestamp, vec![1, 3]));
    fixture
        .append_internal(0, vec![batch_at_times(&[5])])
        .expect("coordinators write what they want");
}

#[test]
fn log_append_time_is_set_and_a_duplicate_returns_the_first_timestamp() {
    let config = TopicConfig {
        message_timestamp_type: TimestampType::LogAppendTime,
        ..TopicConfig::default()
    };
    let mut fixture = TestLog::with_config(config);
    let batch = edit_header(idempotent_batch(1, 0, 0, 2), |header| header.max_timestamp = 3);
    assert_eq!(
        fixture.append(0, batch.clone()).expect("appended").log_append_time_ms,
        Some(NOW_MS)
    );
    let stored = &fixture.batches()[0];
    assert!(stored.crc_is_valid() && stored.header.is_log_append_time());
    assert_eq!(stored.header.max_timestamp, NOW_MS);
    fixture.harness.advance(50);
    let again = fixture.append(0, batch).expect("a duplicate");
    assert_eq!((again.is_duplicate, again.log_append_time_ms), (true, Some(NOW_MS)));
}

#[test]
fn a_duplicate_writes_nothing_and_a_gap_is_refused() {
    let mut fixture = TestLog::new();
    for sequence in 0..3 {
        fixture.append(0, idempotent_batch(4, 0, sequence * 2, 2)).expect("in order");
    }
    let ops = fixture.harness.store.ops().len();
    let again = fixture.append(1, idempotent_batch(4, 0, 2, 2)).expect("a duplicate");
    assert_eq!((again.first_offset, again.last_offset, again.is_duplicate), (2, 3, true));
    assert_eq!(fixture.harness.store.ops().len(), ops);
    assert_eq!(
        append_error(&mut fixture, idempotent_batch(4, 0, 7, 1)),
        ErrorCode::OutOfOrderSequenceNumber
    );
    assert_eq!(
        append_error(&mut fixture, idempotent_batch(4, 0, 5, 1)),
        ErrorCode::OutOfOrderSequenceNumber
    );
    fixture.append(0, idempotent_batch(4, 1, 0, 1)).expect("a new epoch");
    assert_eq!(
        append_error(&mut fixture, idempotent_batch(4, 0, 6, 1)),
        ErrorCode::InvalidProducerEpoch
    );
}

#[test]
fn a_follower_appends_the_leaders_batches_and_detects_the_same_duplicates() {
    let mut leader = TestLog::new();
    leader.append_plain(1, 2);
    leader.append(1, idempotent_batch(4, 0, 0, 2)).expect("appended");
    leader.append(3, transactional_batch(5, 0, 0, 1)).expect("appended");
    leader.append_internal(3, vec![marker(5, 0, false)]).expect("appended");
    let mut follower = TestLog::new();
    let log = &mut follower.log;
    let batches = leader.batches();
    follower.harness.step(|cx| log.append_as_follower(cx, batches)).expect("appended");
    assert_eq!(follower.batches(), leader.batches());
    assert_eq!(follower.log.epochs, leader.log.epochs);
    assert_eq!(follower.log.producers, leader.log.producers);
    assert_eq!(follower.log.aborted_transactions(0, 100).len(), 1);
    let again = follower.append(4, idempotent_batch(4, 0, 0, 2)).expect("a duplicate");
    assert_eq!((again.first_offset, again.is_duplicate), (2, true));
}

#[test]
fn a_follower_refuses_offsets_and_epochs_that_go_back() {
    let mut fixture = TestLog::new();
    fixture.append_plain(3, 4);
    let mut follow = |batches: &[Batch]| {
        let log = &mut fixture.log;
        fixture.harness.step(|cx| log.append_as_follower(cx, batches)).map_err(|error| error.code)
    };
    let at = |offset, epoch| plain_batch(1).with_offset_and_epoch(offset, epoch);
    assert_eq!(follow(&[at(3, 3)]), Err(ErrorCode::OffsetOutOfRange));
    assert_eq!(follow(&[at(4, 3), at(4, 3)]), Err(ErrorCode::OffsetOutOfRange));
    assert_eq!(follow(&[at(4, 2)]), Err(ErrorCode::CorruptMessage));
    assert_eq!(follow(&[at(4, -1)]), Err(ErrorCode::CorruptMessage));
    assert_eq!(follow(&[at(4, 4), at(5, 3)]), Err(ErrorCode::CorruptMessage));
    assert_eq!(follow(&[at(6, 3), at(9, 5)]), Ok(()), "gaps are the leader's own");
    assert_eq!((fixture.log.end_offset(), fixture.log.last_epoch()), (10, Some(5)));
}

#[test]
fn a_replica_that_starts_within_a_batch_appends_all_of_it() {
    let mut leader = TestLog::new();
    leader.append_plain(1, 10);
    leader.append_plain(1, 2);
    leader.trim(4);
    let mut follower = TestLog::new();
    let log = &mut follower.log;
    let batches = leader.batches();
    follower
        .harness
        .step(|cx| {
            log.reset_to_offset(cx, 4, crate::observe::TruncationReason::OutOfRange);
            log.append_as_follower(cx, batches)
        })
        .expect("appended");
    assert_eq!((follower.log.start_offset(), follower.log.end_offset()), (4, 12));
    assert_eq!(follower.batches(), leader.batches());
    assert_eq!(follower.log.epoch_at(4), Some(1));
    let recovered = follower.recovered();
    assert_eq!((recovered.start_offset(), recovered.end_offset()), (4, 12));
}

#[test]
fn coordinators_write_markers_and_an_older_coordinator_is_fenced() {
    let mut fixture = TestLog::new();
    fixture.append(0, transactional_batch(5, 0, 0, 2)).expect("appended");
    assert_eq!(
        append_error(&mut fixture, idempotent_batch(5, 0, 2, 1)),
        ErrorCode::InvalidTxnState
    );
    let mut newer = BatchBuilder::new().with_producer(5, 1, -1).mark_transactional().mark_control();
    newer.push(NOW_MS, Some(&[0, 0, 0, 1]), Some(&[0, 0, 0, 0, 0, 8]), &[]);
    fixture.append_internal(0, vec![newer.build().expect("a batch")]).expect("a marker");
    let fenced = fixture
        .append_internal(0, vec![marker(5, 1, true)])
        .expect_err("coordinator epoch 0 after 8");
    assert_eq!(fenced.code, ErrorCode::TransactionCoordinatorFenced);
    let stale =
        fixture.append_internal(0, vec![marker(5, 0, true)]).expect_err("an old producer epoch");
    assert!(
        stale.code == ErrorCode::TransactionCoordinatorFenced
            || stale.code == ErrorCode::InvalidProducerEpoch
    );
    let summary = fixture.log.producers().next().expect("a producer");
    assert_eq!(
        (summary.producer_epoch, summary.coordinator_epoch, summary.transaction_start_offset),
        (1, 8, -1)
    );
    assert_eq!(fixture.log.aborted_transactions(0, 100), []);
}

#[test]
fn the_metadata_log_is_synced_and_has_no_limit_of_size() {
    let mut fixture =
        TestLog::with_config(TopicConfig { max_message_bytes: 10, ..TopicConfig::default() });
    fixture.log = fixture.harness.step(|cx| {
        PartitionLog::create(
            cx,
            kafkarium_protocol::ids::LogId::METADATA,
            PartitionId::METADATA,
            "m",
        )
    });
    fixture.harness.take_effects();
    fixture.append_internal(1, vec![plain_batch(3)]).expect("appended");
    assert_matches!(fixture.harness.take_effects()[0], Effect::Persist { sync: true, .. });
    let mut other = TestLog::new();
    other.harness.take_effects();
    other.append_plain(1, 1);
    assert_matches!(other.harness.take_effects()[0], Effect::Persist { sync: false, .. });
    assert_eq!(other.log.id(), LOG);
}

#[test]
fn the_append_that_reaches_flush_messages_is_synced_on_leaders_and_followers() {
    let is_synced = |fixture: &mut TestLog| {
        let effects = fixture.harness.take_effects();
        effects.iter().any(|effect| matches!(effect, Effect::Persist { sync: true, .. }))
    };
    let config = TopicConfig { flush_messages: 3, ..TopicConfig::default() };
    let mut leader = TestLog::with_config(config.clone());
    let mut follower = TestLog::with_config(config);
    let mut other = TestLog::new();

    for (records, expected) in [(1, false), (1, false), (1, true), (2, false), (5, true)] {
        leader.append_plain(0, records);
        other.append_plain(0, records);
        let batch = leader.batches().last().expect("just appended").clone();
        let log = &mut follower.log;
        follower.harness.step(|cx| log.append_as_follower(cx, &[batch])).expect("appended");

        let synced = [&mut leader, &mut follower, &mut other].map(is_synced);
        assert_eq!(synced, [expected, expected, false], "{records} records");
    }
}
