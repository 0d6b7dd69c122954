//! A copy step by step, without clusters.

use super::*;
use crate::consumer::ConsumerRecord;
use kafkarium_protocol::records::{self, BatchBuilder, Compression};
use std::collections::BTreeMap;

fn source_partition() -> TopicPartition {
    TopicPartition::new("orders", 0)
}

fn partition_copy(end: Option<i64>, max_records: u64, marks: &[i64]) -> PartitionCopySpec {
    let progress = CopyCheckpoint {
        source_topic_id: Uuid::from_u128(7),
        next_offset: 10,
        ..CopyCheckpoint::default()
    };
    PartitionCopySpec {
        to: TopicPartition::new("copy", 0),
        end,
        max_records,
        bytes_max: 1 << 20,
        pinned_offsets: marks.to_vec(),
        progress,
    }
}

fn read(offsets: std::ops::Range<i64>, next: i64) -> FetchedBatch {
    let mut builder =
        BatchBuilder::new().with_base_offset(offsets.start).with_compression(Compression::None);
    offsets.for_each(|offset| builder.push(offset, None, Some(offset.to_string().as_bytes()), &[]));
    FetchedBatch {
        partition: source_partition(),
        batch: builder.build().expect("a batch"),
        from: next,
    }
}

fn values(batches: &BTreeMap<TopicPartition, Vec<Batch>>) -> Vec<i64> {
    let records =
        batches.values().flatten().flat_map(|batch| records::decode(batch).expect("records"));
    records.map(|record| record.timestamp).collect()
}

#[test]
fn the_committed_progress_matches_the_transaction_and_a_restart_resumes_there() {
    let mut copier =
        TopicCopier::new([(source_partition(), partition_copy(Some(60), u64::MAX, &[33]))].into());
    assert_eq!(copier.next_transaction(1 << 20, None), Ok(None), "nothing was read");
    // 20 to 29 were aborted, and 40 is a marker.
    copier.add_fetched_batches(vec![read(10..20, 10), read(30..40, 30)], |_| Some(41));
    let batches = copier.next_transaction(1 << 20, None).expect("readable").expect("something");
    assert_eq!(values(&batches), (10..20).chain(30..40).collect::<Vec<_>>());
    let (positions, commit_metadata) =
        copier.on_batches_written(&[(TopicPartition::new("copy", 0), vec![100])].into());
    let metadata = &commit_metadata[&TopicPartition::new("copy", 0)];
    assert_eq!(positions[&TopicPartition::new("copy", 0)].offset, 120);
    assert!(
        !copier.is_done()
            && copier
                .partition_copies()
                .all(|(_, partition_copy)| partition_copy.progress.copied == 0),
        "it may abort yet"
    );
    copier.on_committed();
    let known: CopyCheckpoint = metadata.parse().expect("it is read back");
    assert_eq!(
        copier
            .partition_copies()
            .map(|(_, partition_copy)| partition_copy.progress.clone())
            .collect::<Vec<_>>(),
        std::slice::from_ref(&known)
    );
    assert_eq!(
        (known.next_offset, known.copied, known.source_topic_id),
        (41, 20, Uuid::from_u128(7))
    );
    assert_eq!(known.offset_map.translate(33).map(|found| found.offset), Some(113));

    // Another process resumes; a batch reaches beyond the end.
    let mut next = TopicCopier::new(
        [(
            source_partition(),
            PartitionCopySpec { progress: known, ..partition_copy(Some(60), u64::MAX, &[]) },
        )]
        .into(),
    );
    next.add_fetched_batches(vec![read(38..55, 41), read(55..70, 55)], |_| Some(70));
    assert_eq!(next.fully_fetched_partitions().collect::<Vec<_>>(), [&source_partition()]);
    let batches = next.next_transaction(1 << 20, None).expect("readable").expect("something");
    assert_eq!(values(&batches), (41..60).collect::<Vec<_>>());
    next.on_batches_written(&[(TopicPartition::new("copy", 0), vec![121])].into());
    next.on_committed();
    assert!(next.is_done() && next.buffered_bytes() == 0);
}

#[test]
fn a_filter_and_a_limit_skip_records_permanently() {
    let mut copier = TopicCopier::new([(source_partition(), partition_copy(None, 3, &[]))].into());
    let filter = |read: &ConsumerRecord| read.record.offset % 10 == 0;
    copier.add_fetched_batches(vec![read(11..19, 10)], |_| Some(19));
    let batches = copier
        .next_transaction(1 << 20, Some(&filter))
        .expect("readable")
        .expect("it has come further");
    assert!(batches.is_empty());
    copier.on_batches_written(&BTreeMap::new());
    copier.on_committed();
    assert_eq!(
        copier
            .partition_copies()
            .map(|(_, partition_copy)| partition_copy.progress.next_offset)
            .collect::<Vec<_>>(),
        [19]
    );
    copier.add_fetched_batches(vec![read(19..70, 19), read(70..90, 70)], |_| Some(90));
    let batches =
        copier.next_transaction(1 << 20, Some(&filter)).expect("readable").expect("something");
    assert_eq!(values(&batches), [20, 30, 40]);
    copier.on_batches_written(&[(TopicPartition::new("copy", 0), vec![0])].into());
    copier.on_committed();
    assert!(copier.is_done() && copier.buffered_bytes() == 0);
    assert_eq!(copier.next_transaction(1 << 20, Some(&filter)), Ok(None));
}

#[test]
fn commit_metadata_stays_short_and_keeps_the_marked_offsets() {
    let mut progress =
        CopyCheckpoint { next_offset: 9_000_000, copied: 5, ..CopyCheckpoint::default() };
    (0..20_000)
        .for_each(|record| progress.offset_map.add_range(record * 450, record + record / 100, 1));
    let marks = [450 * 777, 450 * 778 + 1, 8_000_000];
    let metadata = progress.to_metadata(&marks);
    assert!(metadata.len() <= METADATA_CHARS_MAX, "{}", metadata.len());
    let known: CopyCheckpoint = metadata.parse().expect("it is read back");
    assert_eq!((known.next_offset, known.copied), (9_000_000, 5));
    assert_eq!(
        marks.map(|mark| known.offset_map.translate(mark)),
        marks.map(|mark| progress.offset_map.translate(mark))
    );
    for wrong in ["", "a note of somebody's", "kafkarium-copy-1 x 1 2 ", "kafkarium-copy-2 0 1 2 "]
    {
        assert_eq!(wrong.parse::<CopyCheckpoint>(), Err(()), "{wrong}");
    }
}
