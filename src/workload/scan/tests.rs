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
            partition.on_fetched(offset, isolation, &part, true);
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
