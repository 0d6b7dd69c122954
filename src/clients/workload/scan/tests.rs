//! Scans of logs in memory, whose responses have few batches.

use super::*;
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::fetch::FetchReplyPartition;
use kafkarium_protocol::records::BatchBuilder;

const BATCHES_PER_RESPONSE: usize = 3;

struct Log {
    batches: Vec<Batch>,
    end: i64,
}

/// A log with batches of `size` records. Compaction has removed every third batch, and those at the
/// end.
fn compacted_log(size: i64, timestamp_of: impl Fn(i64) -> i64) -> Log {
    let mut batches = Vec::new();
    for base in (0..40).filter(|index| index % 3 != 1).map(|index| index * size) {
        let builder = BatchBuilder::new().with_base_offset(base);
        let builder = (base..base + size)
            .fold(builder, |batch, at| batch.with_keyless_record(timestamp_of(at), b"v"));
        batches.push(builder.build().expect("a batch"));
    }
    Log { batches, end: 45 * size }
}

fn respond(partition: &mut PartitionScan, log: &Log) {
    match partition.next_request() {
        Some(ScanRequest::ListOffsets(at)) => {
            partition.on_offset(at, if at == -1 { log.end } else { 0 })
        }
        Some(ScanRequest::Fetch(offset, isolation)) => {
            let batches = log.batches.iter().filter(|batch| batch.header.last_offset() >= offset);
            let part = FetchReplyPartition {
                high_watermark: log.end,
                last_stable_offset: log.end,
                records: batches.take(BATCHES_PER_RESPONSE).cloned().collect(),
                ..FetchReplyPartition::from_error(partition.number(), ErrorCode::None)
            };
            partition.on_fetched(0, offset, isolation, &part, true);
        }
        None => {}
    }
}

/// The timestamp, partition and offset of all records that a scan returns. A partition without a
/// log does not answer.
fn scan_all(
    logs: &[Option<Log>],
    from: TailStart,
    direction: TailDirection,
) -> Vec<(i64, i32, i64)> {
    let mut scan =
        TopicScan::new(&TopicTailRequest { from, direction, ..TopicTailRequest::default() });
    scan.on_topic(1, (0..).take(logs.len()));

    let mut found = Vec::new();
    for _ in 0..10_000 {
        for (partition, log) in scan.partitions_mut().zip(logs) {
            match log {
                Some(log) => respond(partition, log),
                None => partition.is_unavailable = true,
            }
        }
        for item in scan.take(17) {
            let ScanItem::Record(read, _) = item else { panic!("the logs have no markers") };
            found.push((read.record.timestamp, read.partition.partition, read.record.offset));
        }
        if scan.take_status().left == Some(0) {
            return found;
        }
    }
    panic!("the scan does not end");
}

#[test]
fn both_directions_return_every_record_once_in_the_order_of_time() {
    let logs = [(1, 90), (7, 13), (200, 1)]
        .map(|(size, step)| Some(compacted_log(size, |offset| offset * step)));

    let forward = scan_all(&logs, TailStart::Start, TailDirection::Forward);
    assert_eq!(forward.len(), 27 * (1 + 7 + 200));
    assert!(forward.is_sorted_by(|earlier, later| earlier < later));

    let mut backward = scan_all(&logs, TailStart::End, TailDirection::Backward);
    backward.reverse();
    assert_eq!(backward, forward);

    // The two directions of one offset, which is inside a batch, divide the records between them.
    let mut divided = scan_all(&logs, TailStart::Offset(17), TailDirection::Backward);
    assert!(divided.iter().all(|(.., offset)| *offset < 17));
    divided.extend(scan_all(&logs, TailStart::Offset(17), TailDirection::Forward));
    divided.sort_unstable();
    assert_eq!(divided, forward);
}

#[test]
fn a_partition_keeps_its_order_if_its_timestamps_have_another() {
    let logs = [
        Some(compacted_log(5, |offset| 1_000 - offset)),
        Some(compacted_log(5, |offset| 900 + offset)),
    ];

    let records = scan_all(&logs, TailStart::Start, TailDirection::Forward);
    let offsets =
        records.iter().filter(|(_, partition, _)| *partition == 0).map(|(.., offset)| *offset);
    assert!(offsets.is_sorted());
    assert_eq!(records.len(), 2 * 27 * 5);
}

#[test]
fn a_partition_without_a_leader_does_not_stop_the_others() {
    let logs = [None, Some(compacted_log(2, |offset| offset))];
    assert_eq!(scan_all(&logs, TailStart::Start, TailDirection::Forward).len(), 27 * 2);
}

/// A response without records from a log that ends at `end`.
fn empty_part(end: i64) -> FetchReplyPartition {
    let part = FetchReplyPartition::from_error(0, ErrorCode::None);
    FetchReplyPartition { high_watermark: end, last_stable_offset: end, ..part }
}

fn scan_of_one_partition(from: TailStart, direction: TailDirection) -> TopicScan {
    let request = TopicTailRequest { topic: "t".into(), from, direction, ..Default::default() };
    let mut scan = TopicScan::bounded(&request);
    scan.on_topic(1, [0]);
    scan
}

#[test]
fn empty_responses_from_tiered_storage_skip_nothing_in_either_direction() {
    let log = compacted_log(1, |offset| offset);
    for (from, direction) in
        [(TailStart::Start, TailDirection::Forward), (TailStart::End, TailDirection::Backward)]
    {
        let mut scan = scan_of_one_partition(from, direction);
        let mut count = 0;
        for round in 0..500 {
            let partition = scan.partitions_mut().next().expect("a partition");
            match partition.next_request() {
                Some(ScanRequest::ListOffsets(-4)) => partition.on_offset(-4, 30),
                Some(ScanRequest::Fetch(offset, isolation)) if round <= 20 => {
                    partition.on_fetched(0, offset, isolation, &empty_part(log.end), true);
                }
                _ => respond(partition, &log),
            }
            count += scan.take(100).len();

            if round == 20 {
                let status = scan.take_status();
                assert_eq!(
                    status.problem,
                    "tiered storage has not returned offsets 0 to 29 of t-0"
                );
                assert_eq!(status.left, Some(45));
            }
        }
        assert_eq!((count, scan.take_status().left), (27, Some(0)));
    }
}

#[test]
fn a_backward_scan_returns_the_records_after_an_old_format_and_names_it() {
    let log = compacted_log(1, |offset| offset);
    let parse_error = Some(kafkarium_protocol::batch::BatchError::UnsupportedMagic(1));
    let old_format = FetchReplyPartition { parse_error, ..empty_part(log.end) };

    let mut scan = scan_of_one_partition(TailStart::End, TailDirection::Backward);
    let mut count = 0;
    for _ in 0..500 {
        let partition = scan.partitions_mut().next().expect("a partition");
        match partition.next_request() {
            Some(ScanRequest::Fetch(offset @ ..9, isolation)) => {
                partition.on_fetched(0, offset, isolation, &old_format, false);
            }
            _ => respond(partition, &log),
        }
        count += scan.take(100).len();
    }

    assert_eq!(count, 21);
    assert!(scan.take_status().problem.contains("v1 (Kafka 0.10) at offset 8"));
}

#[test]
fn a_bounded_scan_keeps_its_end_through_an_election_and_reports_deleted_offsets() {
    let log = compacted_log(1, |offset| offset);
    let mut scan = scan_of_one_partition(TailStart::Start, TailDirection::Forward);
    let partition = scan.partitions_mut().next().expect("a partition");
    (0..3).for_each(|_| respond(partition, &log));
    assert_eq!((scan.take(99).len(), scan.take_gaps()), (3, Vec::new()));

    let partition = scan.partitions_mut().next().expect("a partition");
    partition.on_fetched(0, 4, ScanIsolation::ReadCommitted, &empty_part(4), true);
    partition.on_offset_out_of_range();
    partition.on_offset(-2, 30);
    partition.on_offset(-1, 900);

    let gap = ReadGap::Deleted(partition.name.clone(), 4..30);
    assert_eq!((scan.take_gaps(), scan.take_status().left), (vec![gap], Some(15)));
}
