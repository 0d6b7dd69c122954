//! Tests the cleaner on one log, and against a model: whatever is written and wherever a pass is
//! interrupted, a consumer finds the last record of each key.

use super::*;
use crate::log::testing::{LOG, NOW_MS, TestLog, marker};
use kafkarium_base::log_summary::DescribedProducerState;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::records::{BatchBuilder, Compression, Record};
use proptest::prelude::*;
use std::collections::BTreeMap;

/// A topic in which every batch has its own segment.
fn compacted_config() -> TopicConfig {
    TopicConfig {
        segment_bytes: 14,
        cleanup_compact: true,
        cleanup_delete: false,
        min_cleanable_dirty_millionths: 0,
        delete_retention_ms: 1_000,
        ..TopicConfig::default()
    }
}

fn keyed_batch(records: &[(&str, Option<&str>)]) -> BatchBuilder {
    let mut builder = BatchBuilder::new();
    for (key, value) in records {
        builder.push(NOW_MS, Some(key.as_bytes()), value.map(str::as_bytes), &[]);
    }
    builder
}

fn put(fixture: &mut TestLog, records: &[(&str, Option<&str>)]) {
    fixture.append(1, keyed_batch(records).build().expect("a batch")).expect("appended");
}

/// Runs a pass to its end, if there is anything to do; every offset is committed.
fn clean(fixture: &mut TestLog) -> Option<CleanerStats> {
    clean_up_to(fixture, fixture.log.end_offset())
}

fn clean_up_to(fixture: &mut TestLog, high_watermark: i64) -> Option<CleanerStats> {
    let log = &mut fixture.log;
    let config = &fixture.config;
    log.cleaning_priority(fixture.harness.wall, high_watermark, config)?;
    let mut cleaning = fixture.harness.step(|cx| log.begin_cleaning(cx, high_watermark, config));
    loop {
        match fixture
            .harness
            .step(|cx| log.continue_cleaning(cx, &mut cleaning, config))
            .expect("readable")
        {
            CleaningStepResult::InProgress => {}
            CleaningStepResult::Done(done) => return Some(done),
            CleaningStepResult::Aborted => return None,
        }
    }
}

fn batches(fixture: &TestLog) -> Vec<Batch> {
    use crate::io::LogReader;
    fixture.harness.store.read(LOG, fixture.log.start_offset(), usize::MAX).expect("readable")
}

fn remaining_records(fixture: &TestLog) -> Vec<Record> {
    batches(fixture).iter().flat_map(|batch| records::decode(batch).expect("records")).collect()
}

fn formatted_records(fixture: &TestLog) -> Vec<(i64, String)> {
    let text = |bytes: &Option<Bytes>| match bytes {
        Some(bytes) => String::from_utf8_lossy(bytes).into_owned(),
        None => "-".to_owned(),
    };
    remaining_records(fixture)
        .iter()
        .map(|record| (record.offset, format!("{}={}", text(&record.key), text(&record.value))))
        .collect()
}

fn assert_records(fixture: &TestLog, expected: &[(i64, &str)]) {
    let expected: Vec<(i64, String)> =
        expected.iter().map(|(offset, text)| (*offset, (*text).to_owned())).collect();
    assert_eq!(formatted_records(fixture), expected);
}

#[test]
fn the_last_record_of_a_key_keeps_its_offset() {
    let mut fixture = TestLog::with_config(compacted_config());
    put(&mut fixture, &[("a", Some("1")), ("b", Some("1"))]);
    put(&mut fixture, &[("a", Some("2"))]);
    put(&mut fixture, &[("c", Some("1")), ("a", Some("3"))]);
    put(&mut fixture, &[("b", Some("2"))]);
    let cleaned = clean(&mut fixture).expect("dirty");
    assert_eq!((cleaned.records_before, cleaned.records_after), (5, 3));
    assert_records(&fixture, &[(1, "b=1"), (3, "c=1"), (4, "a=3"), (5, "b=2")]);
    assert_eq!(
        (fixture.log.first_dirty_offset(), fixture.log.end_offset()),
        (5, 6),
        "the active segment is not compacted"
    );
    assert_eq!(clean(&mut fixture), None);
    // A batch without remaining records is removed; a read returns the next one.
    use crate::io::LogReader;
    let read = fixture.harness.store.read(LOG, 2, 1).expect("readable");
    assert_eq!(read[0].header.base_offset, 3);
    put(&mut fixture, &[("d", Some("1"))]);
    clean(&mut fixture).expect("dirty");
    assert_records(&fixture, &[(3, "c=1"), (4, "a=3"), (5, "b=2"), (6, "d=1")]);
    fixture.restart();
    assert_eq!(fixture.log.first_dirty_offset(), 6);
}

#[test]
fn a_tombstone_and_its_key_are_removed_at_the_delete_horizon() {
    let mut fixture = TestLog::with_config(compacted_config());
    put(&mut fixture, &[("a", Some("1"))]);
    put(&mut fixture, &[("a", None), ("b", Some("1"))]);
    put(&mut fixture, &[("c", Some("1"))]);
    clean(&mut fixture).expect("dirty");
    assert_records(&fixture, &[(1, "a=-"), (2, "b=1"), (3, "c=1")]);
    assert_eq!(
        batches(&fixture)[0].header.delete_horizon_ms(),
        Some(fixture.harness.wall.0 + 1_000)
    );
    assert_eq!(remaining_records(&fixture)[0].timestamp, NOW_MS);
    fixture.harness.advance(999);
    put(&mut fixture, &[("c", Some("2"))]);
    clean(&mut fixture).expect("dirty");
    assert_records(&fixture, &[(1, "a=-"), (2, "b=1"), (3, "c=1"), (4, "c=2")]);
    fixture.harness.advance(1);
    put(&mut fixture, &[("c", Some("3"))]);
    clean(&mut fixture).expect("dirty");
    assert_records(&fixture, &[(2, "b=1"), (4, "c=2"), (5, "c=3")]);
}

#[test]
fn an_open_transaction_is_kept_and_an_aborted_one_is_removed() {
    let mut fixture = TestLog::with_config(compacted_config());
    let batch_for = |key: &str, sequence| {
        keyed_batch(&[(key, Some("t"))]).with_producer(7, 0, sequence).mark_transactional().build()
    };
    put(&mut fixture, &[("a", Some("1"))]);
    put(&mut fixture, &[("a", Some("2"))]);
    fixture.append(1, batch_for("a", 0).expect("a batch")).expect("appended");
    put(&mut fixture, &[("a", Some("3"))]);
    put(&mut fixture, &[("x", Some("1"))]);
    clean(&mut fixture).expect("dirty");
    assert_records(&fixture, &[(1, "a=2"), (2, "a=t"), (3, "a=3"), (4, "x=1")]);
    let config = fixture.config.clone();
    let log = &mut fixture.log;
    fixture
        .harness
        .step(|cx| log.append_as_leader(cx, vec![marker(7, 0, false)], 1, &config, false))
        .expect("appended");
    put(&mut fixture, &[("x", Some("2"))]);
    clean(&mut fixture).expect("dirty");
    // The producer's last batch stays for its sequence number, and so does its marker.
    let headers = batches(&fixture)
        .iter()
        .map(|batch| (batch.header.base_offset, batch.header.record_count))
        .collect::<Vec<_>>();
    assert_eq!(headers, [(2, 0), (3, 1), (4, 1), (5, 1), (6, 1)]);
    assert_eq!(fixture.log.last_stable_offset(7), 7);
    fixture.restart();
    assert_eq!(fixture.log.last_stable_offset(7), 7, "what is empty begins no transaction");
    // It is removed when the producer has written another batch, and the marker some time later.
    fixture.append(1, batch_for("b", 1).expect("a batch")).expect("appended");
    let log = &mut fixture.log;
    fixture
        .harness
        .step(|cx| log.append_as_leader(cx, vec![marker(7, 0, true)], 1, &config, false))
        .expect("appended");
    for round in 0..3 {
        put(&mut fixture, &[("y", Some("1"))]);
        fixture.harness.advance(1_001);
        clean(&mut fixture).unwrap_or_else(|| panic!("dirty in round {round}"));
    }
    assert!(
        batches(&fixture)
            .iter()
            .all(|batch| batch.header.base_offset != 2 && batch.header.base_offset != 5)
    );
    assert!(fixture.log.aborted_transactions(0, 20).is_empty());
}

/// A producer has aborted a transaction and committed the next one.
fn aborted_and_committed() -> TestLog {
    let mut fixture = TestLog::with_config(compacted_config());
    for (key, sequence, commits) in [("a", 0, false), ("b", 1, true)] {
        let batch = keyed_batch(&[(key, Some("t"))])
            .with_producer(7, 0, sequence)
            .mark_transactional()
            .build()
            .expect("a batch");
        fixture.append(1, batch).expect("appended");
        fixture.append_internal(1, vec![marker(7, 0, commits)]).expect("ended");
    }
    fixture
}

/// A consumer with an aborted transaction in its response skips all transactional records of the
/// producer up to the marker.
#[test]
fn a_listed_aborted_transaction_keeps_its_marker() {
    let mut fixture = aborted_and_committed();
    let config = fixture.config.clone();
    let has_marker =
        |fixture: &TestLog| batches(fixture).iter().any(|batch| batch.header.base_offset == 1);
    let is_listed = |fixture: &TestLog| !fixture.log.aborted_transactions(0, 20).is_empty();
    put(&mut fixture, &[("x", Some("1"))]);
    clean(&mut fixture).expect("dirty");
    assert!(has_marker(&fixture) && is_listed(&fixture));
    // The broker crashes after a pass has set the marker's delete horizon, and before its end.
    put(&mut fixture, &[("x", Some("2"))]);
    let log = &mut fixture.log;
    let end = 6;
    let mut cleaning = fixture.harness.step(|cx| log.begin_cleaning(cx, end, &config));
    for _ in 0..3 {
        fixture
            .harness
            .step(|cx| log.continue_cleaning(cx, &mut cleaning, &config))
            .expect("readable");
    }
    fixture.restart();
    assert!(
        batches(&fixture).iter().any(|batch| batch.header.delete_horizon_ms().is_some())
            && is_listed(&fixture)
    );
    for _ in 0..3 {
        fixture.harness.advance(1_001);
        put(&mut fixture, &[("x", Some("3"))]);
        clean(&mut fixture).expect("dirty");
        assert!(has_marker(&fixture) || !is_listed(&fixture));
    }
    assert!(!has_marker(&fixture) && !is_listed(&fixture));
}

#[test]
fn a_truncated_log_lists_no_transaction_whose_marker_is_removed() {
    let mut fixture = aborted_and_committed();
    let config = fixture.config.clone();
    put(&mut fixture, &[("x", Some("1"))]);
    clean(&mut fixture).expect("dirty");
    // The pass that sets the delete horizon starts with a checkpoint, which still lists the
    // transaction.
    put(&mut fixture, &[("x", Some("2"))]);
    let listed = fixture.log.end_offset();
    let log = &mut fixture.log;
    let mut cleaning = fixture.harness.step(|cx| log.begin_cleaning(cx, listed, &config));
    for _ in 0..2 {
        fixture
            .harness
            .step(|cx| log.continue_cleaning(cx, &mut cleaning, &config))
            .expect("readable");
    }
    put(&mut fixture, &[("x", Some("3"))]);
    let log = &mut fixture.log;
    while matches!(
        fixture.harness.step(|cx| log.continue_cleaning(cx, &mut cleaning, &config)),
        Ok(CleaningStepResult::InProgress)
    ) {}
    fixture.harness.advance(1_001);
    put(&mut fixture, &[("x", Some("4"))]);
    clean(&mut fixture).expect("dirty");
    assert!(
        batches(&fixture).iter().all(|batch| batch.header.base_offset != 1),
        "the marker is gone"
    );
    assert!(fixture.log.checkpoints.contains(&listed));
    let log = &mut fixture.log;
    fixture
        .harness
        .step(|cx| log.truncate(cx, listed, crate::observe::TruncationReason::DivergingEpoch))
        .expect("cut");
    assert!(fixture.log.aborted_transactions(0, 20).is_empty());
}

#[test]
fn producers_are_known_after_a_restart_that_finds_nothing_but_the_log() {
    let mut fixture = TestLog::with_config(compacted_config());
    for sequence in 0..4 {
        let batch = keyed_batch(&[("a", Some("1"))])
            .with_producer(7, 2, sequence)
            .build()
            .expect("a batch");
        fixture.append(1, batch).expect("appended");
    }
    put(&mut fixture, &[("a", Some("2"))]);
    put(&mut fixture, &[("a", Some("3"))]);
    clean(&mut fixture).expect("dirty");
    assert_records(&fixture, &[(4, "a=2"), (5, "a=3")]);
    let before: Vec<DescribedProducerState> = fixture.log.producers().collect();
    let checkpoints = fixture.log.checkpoints.clone();
    let log = &fixture.log;
    fixture
        .harness
        .step(|cx| checkpoints.iter().for_each(|&offset| log.delete_checkpoint(cx, offset)));
    fixture.restart();
    assert_eq!(fixture.log.producers().collect::<Vec<_>>(), before);
    let next = keyed_batch(&[("a", Some("4"))]).with_producer(7, 2, 4).build().expect("a batch");
    assert_eq!(fixture.append(1, next).expect("the next sequence number").first_offset, 6);
}

#[test]
fn a_producer_is_known_when_its_last_batches_were_not_committed_and_are_cut_off() {
    for uncommitted in [1, 6] {
        let mut fixture = TestLog::with_config(compacted_config());
        let batch_for = |sequence| {
            keyed_batch(&[("a", Some("1"))]).with_producer(7, 2, sequence).build().expect("a batch")
        };
        for sequence in 0..4 {
            fixture.append(1, batch_for(sequence)).expect("appended");
        }
        put(&mut fixture, &[("a", Some("2"))]);
        let committed = fixture.log.end_offset();
        for sequence in 4..4 + uncommitted {
            fixture.append(1, batch_for(sequence)).expect("appended");
        }
        clean_up_to(&mut fixture, committed).expect("dirty");
        fixture.truncate(committed);
        let checkpoints = fixture.log.checkpoints.clone();
        let log = &fixture.log;
        fixture
            .harness
            .step(|cx| checkpoints.iter().for_each(|&offset| log.delete_checkpoint(cx, offset)));
        fixture.restart();
        let repeated = fixture.append(1, batch_for(3)).expect("it is there already");
        assert_eq!(
            (repeated.first_offset, repeated.is_duplicate),
            (3, true),
            "{uncommitted} were cut off"
        );
        assert_eq!(
            fixture.append(1, batch_for(4)).expect("the next sequence number").first_offset,
            committed
        );
    }
}

#[test]
fn compaction_respects_the_min_and_max_lag() {
    let lag = TopicConfig {
        min_compaction_lag_ms: 500,
        min_cleanable_dirty_millionths: 999_999,
        ..compacted_config()
    };
    let mut fixture = TestLog::with_config(TopicConfig { max_compaction_lag_ms: 2_000, ..lag });
    for value in ["1", "2", "3"] {
        put(&mut fixture, &[("a", Some(value))]);
    }
    let to_clean = |fixture: &TestLog| {
        fixture.log.cleaning_priority(
            fixture.harness.wall,
            fixture.log.end_offset(),
            &fixture.config,
        )
    };
    assert_eq!(to_clean(&fixture), None, "too young");
    fixture.harness.advance(501);
    assert_eq!(
        to_clean(&fixture),
        Some(CleaningPriority { is_due: false, ratio_millionths: 1_000_000 })
    );
    clean(&mut fixture).expect("dirty");
    put(&mut fixture, &[("a", Some("4"))]);
    fixture.harness.advance(501);
    assert_eq!(to_clean(&fixture), None, "too little is dirty");
    fixture.harness.advance(2_000);
    assert!(to_clean(&fixture).is_some_and(|found| found.is_due));
    fixture.config.cleanup_compact = false;
    assert_eq!(to_clean(&fixture), None);
}

#[test]
fn a_truncation_aborts_the_current_pass() {
    let mut fixture = TestLog::with_config(compacted_config());
    for value in ["1", "2", "3"] {
        put(&mut fixture, &[("a", Some(value))]);
    }
    let log = &mut fixture.log;
    let config = &fixture.config;
    let mut cleaning = fixture.harness.step(|cx| log.begin_cleaning(cx, 3, config));
    fixture
        .harness
        .step(|cx| log.truncate(cx, 1, crate::observe::TruncationReason::DivergingEpoch))
        .expect("cut");
    let progress = fixture
        .harness
        .step(|cx| log.continue_cleaning(cx, &mut cleaning, config))
        .expect("readable");
    assert_eq!(progress, CleaningStepResult::Aborted);
}

#[test]
fn a_record_without_a_key_is_refused() {
    let mut fixture = TestLog::with_config(compacted_config());
    let mut builder = keyed_batch(&[("a", Some("1"))]);
    builder.push(NOW_MS, None, Some(b"v"), &[]);
    let error = fixture.append(1, builder.build().expect("a batch")).expect_err("no key");
    assert_eq!((error.code, error.record_errors[0].batch_index), (ErrorCode::InvalidRecord, 1));
    fixture.config.cleanup_compact = false;
    let batch = BatchBuilder::new().with_keyless_record(NOW_MS, b"v").build().expect("a batch");
    fixture.append(1, batch).expect("any other topic takes it");
}

#[test]
fn a_replica_that_copies_a_compacted_log_dates_an_epoch_from_where_the_one_before_ends() {
    let mut leader = TestLog::with_config(compacted_config());
    put(&mut leader, &[("a", Some("1"))]);
    // The first batch of epoch 2 is compacted away.
    for value in ["2", "3"] {
        leader
            .append(2, keyed_batch(&[("b", Some(value))]).build().expect("a batch"))
            .expect("appended");
    }
    leader.append(2, keyed_batch(&[("c", Some("1"))]).build().expect("a batch")).expect("appended");
    clean(&mut leader).expect("dirty");
    let mut follower = TestLog::with_config(compacted_config());
    let log = &mut follower.log;
    let copied = batches(&leader);
    assert_eq!(copied.iter().map(|batch| batch.header.base_offset).collect::<Vec<_>>(), [0, 2, 3]);
    follower.harness.step(|cx| log.append_as_follower(cx, &copied)).expect("appended");
    assert_eq!(follower.log.end_offset(), 4);
    // The uncommitted record of epoch 1 at offset 1 has to go.
    assert_eq!(follower.log.end_offset_for_epoch(1).end_offset, 1);
    follower.restart();
    assert_eq!(follower.log.end_offset_for_epoch(1).end_offset, 1, "nor does a restart forget it");
}

#[derive(Debug, Clone)]
enum Action {
    Put(Vec<(u8, bool)>, usize),
    /// Starts a pass, or runs one slice of it.
    Slice,
    Wait(u64),
    Trim(i64),
    Restart,
}

fn actions() -> impl Strategy<Value = Vec<Action>> {
    let action = prop_oneof![
        10 => (prop::collection::vec((0..6_u8, prop::bool::weighted(0.8)), 1..5), 0..Compression::ALL.len())
            .prop_map(|(records, codec)| Action::Put(records, codec)),
        12 => Just(Action::Slice),
        2 => (1..1_500_u64).prop_map(Action::Wait),
        1 => (0..20_i64).prop_map(Action::Trim),
        1 => Just(Action::Restart),
    ];
    prop::collection::vec(action, 1..120)
}

/// The last value of each key after a read of the complete log.
fn latest_values(records: &[Record]) -> BTreeMap<Bytes, (i64, Option<Bytes>)> {
    let entry = |record: &Record| {
        (record.key.clone().expect("a key"), (record.offset, record.value.clone()))
    };
    records.iter().map(entry).collect()
}

proptest! {
    #[test]
    #[ignore = "slow"]
    fn compaction_preserves_the_last_value_of_each_key(actions in actions()) {
        let mut fixture = TestLog::with_config(compacted_config());
        let mut written: Vec<Record> = Vec::new();
        let mut cleaning: Option<CleaningPass> = None;
        for action in actions {
            match action {
                Action::Put(records, codec) => {
                    let mut builder = BatchBuilder::new().with_compression(Compression::ALL[codec]);
                    for (key, has_value) in records {
                        let value = written.len().to_be_bytes();
                        builder.push(fixture.harness.wall.0, Some(&[key]), has_value.then_some(&value[..]), &[]);
                    }
                    let first = fixture.log.end_offset();
                    let batch = builder.build().expect("a batch");
                    fixture.append(1, batch.clone()).expect("appended");
                    written.extend(records::decode(&batch.with_offset_and_epoch(first, 1)).expect("records"));
                }
                Action::Slice => {
                    let log = &mut fixture.log;
                    let config = &fixture.config;
                    let end = log.end_offset();
                    let mut pass = match cleaning.take() {
                        Some(pass) => pass,
                        None => fixture.harness.step(|cx| log.begin_cleaning(cx, end, config)),
                    };
                    let progress = fixture.harness.step(|cx| log.continue_cleaning(cx, &mut pass, config)).expect("readable");
                    cleaning = (progress == CleaningStepResult::InProgress).then_some(pass);
                }
                Action::Wait(milliseconds) => fixture.harness.advance(milliseconds),
                Action::Trim(forward) => {
                    let to = fixture.log.start_offset() + forward;
                    let log = &mut fixture.log;
                    fixture.harness.step(|cx| log.advance_start_offset(cx, to));
                }
                Action::Restart => {
                    fixture.restart();
                    cleaning = None;
                }
            }
            let start = fixture.log.start_offset();
            let expected: Vec<Record> = written.iter().filter(|record| record.offset >= start).cloned().collect();
            let found: Vec<Record> = remaining_records(&fixture).into_iter().filter(|record| record.offset >= start).collect();
            for record in &found {
                prop_assert!(expected.contains(record), "{record:?} was never written");
            }
            let expected = latest_values(&expected);
            let found = latest_values(&found);
            for (key, (offset, value)) in &expected {
                match found.get(key) {
                    Some(last) => prop_assert_eq!(last, &(*offset, value.clone())),
                    None => prop_assert_eq!(value, &None, "only a deleted key may be gone"),
                }
            }
        }
    }
}
