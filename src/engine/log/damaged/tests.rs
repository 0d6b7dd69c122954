//! Tests the removal of a damaged range from a log.

use super::*;
use crate::io::LogReader;
use crate::testing::StepHarness;
use kafkarium_base::config::TopicConfig;
use kafkarium_protocol::ids::PartitionId;

fn create_log(harness: &mut StepHarness, batches: usize) -> PartitionLog {
    harness.step(|cx| {
        let mut log = PartitionLog::create(cx, LogId(4), PartitionId::METADATA, "orders");
        log.begin_epoch(cx, 3);
        for _ in 0..batches {
            let batch = BatchBuilder::new()
                .with_keyless_record(1, b"a")
                .with_keyless_record(1, b"b")
                .build()
                .expect("a batch");
            log.append_as_leader(cx, vec![batch], 3, &TopicConfig::default(), false)
                .expect("it fits");
        }
        log
    })
}

fn offsets(harness: &StepHarness) -> Vec<(i64, i32)> {
    let batches = harness.store.read(LogId(4), 0, usize::MAX).expect("readable");
    batches.iter().map(|batch| (batch.header.last_offset(), batch.header.record_count)).collect()
}

#[test]
fn removing_any_range_keeps_the_log_end_offset() {
    for (range, left) in
        [(2..4, vec![(1, 2), (5, 2)]), (4..6, vec![(1, 2), (3, 2), (5, 0)]), (0..6, vec![(5, 0)])]
    {
        let mut harness = StepHarness::new(1);
        let mut log = create_log(&mut harness, 3);
        harness.step(|cx| log.remove_damaged_range(cx, &range));
        assert_eq!((offsets(&harness), log.end_offset()), (left, 6), "{range:?}");
        let info = harness.store.log_summaries().remove(0);
        let recovered = PartitionLog::recover(&info, &harness.store, &TopicConfig::default())
            .expect("readable");
        assert_eq!((recovered.end_offset(), recovered.last_epoch()), (6, Some(3)));
    }
}

#[test]
fn a_log_that_is_not_recovered_yet_keeps_its_last_epoch() {
    let mut harness = StepHarness::new(1);
    create_log(&mut harness, 2);
    let info = harness.store.log_summaries().remove(0);
    harness.step(|cx| remove_damaged_range(cx, &info, &(2..4)));
    assert_eq!(offsets(&harness), [(1, 2), (3, 0)]);
    let last = harness.store.read(LogId(4), 3, 1).expect("readable").remove(0);
    assert_eq!(last.header.leader_epoch, 3);
}
