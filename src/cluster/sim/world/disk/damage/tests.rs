//! What each kind of damage leaves, and which losses it records.

use super::*;
use bytes::Bytes;
use kafkarium_base::prng::Prng;
use kafkarium_engine::io::LogStore;
use kafkarium_protocol::ids::{PartitionId, TopicId};
use kafkarium_protocol::records::BatchBuilder;

const LOG: LogId = LogId(9);

/// A disk of a broker that was killed: two logs of four batches each, and votes that were written
/// twice.
fn killed_disk() -> SimDisk {
    let mut disk = SimDisk::new();
    let partition = PartitionId::new(TopicId(uuid::Uuid::from_u128(7)), 0);
    for (log, partition) in [(LogId::METADATA, PartitionId::METADATA), (LOG, partition)] {
        disk.write(StorageOp::CreateLog { log, partition, topic: "a topic".to_owned() });
        for offset in 0..4 {
            let batch = BatchBuilder::new()
                .with_keyless_record(0, b"value")
                .build()
                .expect("a batch")
                .with_offset_and_epoch(offset, 0);
            disk.write(StorageOp::Append { log, batch });
        }
    }
    for value in ["first", "second"] {
        disk.write(StorageOp::PutMeta {
            key: QUORUM_STATE_KEY.to_owned(),
            value: Bytes::from(value),
        });
    }
    disk.end_step(1);
    disk.persist_up_to(1);
    disk.on_process_killed(&mut Prng::new(1));
    disk
}

#[test]
fn a_damaged_record_costs_its_log_what_follows_and_survives_the_next_loss_of_power() {
    let mut disk = killed_disk();
    assert!(disk.inject_damage(DiskDamageKind::Record, 7, true));
    disk.on_power_loss(&mut Prng::new(1));
    let losses = StoreDataLoss::read(&disk);
    let (partition, loss) = losses.partitions.iter().next().expect("a note");
    assert_eq!(
        (*partition, loss.from, loss.until),
        (disk.log(LOG).expect("a log").partition, 1, Some(4))
    );
    assert_eq!((disk.log(LOG).map(|log| log.end_offset), losses.values), (Some(1), None));
}

#[test]
fn a_damaged_journal_range_restores_older_votes_and_marks_every_log() {
    let mut disk = killed_disk();
    assert!(disk.inject_damage(DiskDamageKind::Stretch, u32::MAX, true));
    let losses = StoreDataLoss::read(&disk);
    assert_eq!((losses.partitions.len(), losses.values.is_some()), (2, true));
    assert_eq!(disk.meta_value(QUORUM_STATE_KEY).as_deref(), Some(&b"first"[..]));
}

#[test]
fn a_voter_forgets_the_end_of_the_metadata_log_and_its_last_vote_and_no_data() {
    let mut disk = killed_disk();
    assert!(disk.inject_damage(DiskDamageKind::Quorum, 1, true));
    let losses = StoreDataLoss::read(&disk);
    let recorded: Vec<(PartitionId, i64)> =
        losses.partitions.iter().map(|(id, loss)| (*id, loss.from)).collect();
    assert_eq!((recorded, losses.values.is_some()), (vec![(PartitionId::METADATA, 2)], true));
    assert_eq!(disk.log(LOG).map(|log| log.end_offset), Some(4));
    assert_eq!(disk.meta_value(QUORUM_STATE_KEY).as_deref(), Some(&b"first"[..]));
}

#[test]
fn a_damaged_batch_is_found_when_it_is_read_and_what_comes_before_it_is_given() {
    let mut disk = killed_disk();
    // The second of both logs, its third batch.
    assert!(disk.inject_damage(DiskDamageKind::Batch, 15, true));
    assert_eq!(disk.read(LOG, 0, usize::MAX).expect("two are well").len(), 2);
    let error = disk.read(LOG, 2, usize::MAX).expect_err("it is damaged");
    assert_eq!(error.damaged, Some(2..3));
    assert!(StoreDataLoss::read(&disk).is_empty());
    disk.write(StorageOp::Truncate { log: LOG, end_offset: 2 });
    assert!(disk.read(LOG, 0, usize::MAX).is_ok());
}

#[test]
fn with_everything_lost_only_the_loss_marker_remains() {
    let mut disk = killed_disk();
    assert!(disk.inject_damage(DiskDamageKind::Everything, 0, true));
    assert!(disk.log_summaries().is_empty() && StoreDataLoss::read(&disk).everything.is_some());
}
