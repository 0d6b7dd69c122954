//! A store on a disk that is full, and the space that it returns.

use super::crash_points::{check_crash_points, check_recovery};
use super::{
    StoreAction, StoreHarness, StoreModel, batch, busy_options, create_filled_log, eager_options,
};
use crate::crash_points::{is_exhaustive, record_crash_points, sample_crash_points};
use crate::damage::FolderImage;
use crate::support::{SimulatedDisk, eventually, used_bytes};
use kafkarium_engine::io::{LogReader, StorageOp};
use kafkarium_protocol::ids::LogId;
use kafkarium_storage::files::{self, DiskSpace};
use kafkarium_storage::{StoreOptions, compact_log_dir};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

const MIB: u64 = 1024 * 1024;
const LARGE: LogId = LogId(1);

/// A small log 0, and the log [`LARGE`] with so many MiB in the database.
fn fill_database(rig: &mut StoreHarness, mebibytes: i64) {
    create_filled_log(rig, 5);
    rig.step(&StoreAction::Create);
    (0..mebibytes)
        .for_each(|n| rig.write(StorageOp::Append { log: LARGE, batch: batch(n, 1, 1 << 20) }));
    rig.step(&StoreAction::AwaitFlush);
    rig.close();
}

fn quick_options() -> StoreOptions {
    StoreOptions { busy_interval: Duration::from_millis(2), ..eager_options() }
}

fn assert_matches_model(rig: &StoreHarness) {
    assert!(StoreModel::read_from(rig.store.as_ref().expect("open")) == *rig.model());
}

#[test]
fn a_compaction_that_finds_the_disk_full_at_any_change_loses_nothing() {
    let template = tempfile::tempdir().expect("a folder");
    let mut rig = StoreHarness::new(Some(template.path()), eager_options());
    fill_database(&mut rig, 1);
    drop(rig.store.take());
    // The deletion and further batches stay in the journal.
    rig.options = busy_options();
    rig.open(None);
    rig.write(StorageOp::DeleteLog { log: LARGE });
    rig.step(&StoreAction::Append { log: 0, gap: 0, records: 1, body: 30_000 });
    rig.persist(true);
    drop(rig.store.take());
    let files = FolderImage::read(template.path());
    let allowed = [rig.model().clone()];

    for succeeding in (0..).step_by(if is_exhaustive() { 1 } else { 3 }) {
        let folder = tempfile::tempdir().expect("a folder");
        files.write(folder.path());
        let changes = AtomicUsize::new(0);
        let disk = files::simulate_disk(folder.path(), move || {
            let free_bytes =
                if changes.fetch_add(1, Ordering::Relaxed) < succeeding { u64::MAX } else { 0 };
            DiskSpace { total_bytes: u64::MAX, free_bytes }
        });
        let compacted = compact_log_dir(folder.path(), &busy_options());
        drop(disk);
        check_recovery(folder.path(), &allowed)
            .unwrap_or_else(|error| panic!("after {succeeding} changes: {error}"));
        if compacted.is_ok() {
            assert!(succeeding > 20, "the disk was full at only {succeeding} changes");
            return;
        }
    }
}

#[test]
fn the_space_of_a_deleted_log_returns_and_a_kill_meanwhile_loses_nothing() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut rig = StoreHarness::new(Some(folder.path()), quick_options());
    fill_database(&mut rig, 2);
    let before = rig.model().clone();
    let points = record_crash_points(folder.path(), |acknowledged| {
        rig.write(StorageOp::DeleteLog { log: LARGE });
        rig.persist(true);
        acknowledged.store(1, Ordering::SeqCst);
        eventually("a small database", || {
            (rig.store().fault_control().store_size_bytes() < MIB).then_some(())
        });
        assert_matches_model(&rig);
        rig.step(&StoreAction::Append { log: 0, gap: 0, records: 1, body: 100 });
        rig.step(&StoreAction::Close);
    });
    assert_matches_model(&rig);
    assert!(
        points.iter().any(|point| point.find_file("store.redb.making").is_some()),
        "it is copied"
    );
    let history = [&[before], &rig.history[rig.history.len() - 2..]].concat();
    check_crash_points(&history, &sample_crash_points(points, 150), usize::MAX);
}

#[test]
fn a_flush_waits_for_space_and_a_deletion_provides_it() {
    let folder = tempfile::tempdir().expect("a folder");
    let disk = SimulatedDisk::new(folder.path(), 64 * MIB);
    let mut rig = StoreHarness::new(Some(folder.path()), quick_options());
    fill_database(&mut rig, 24);

    // The count of flushes would not tell where the batch is. If another store of this process has
    // had the right to a large write, a small flush is left over from before the last stop.
    let database = folder.path().join("store.redb");
    let database_bytes = || files::allocated_bytes(&database.metadata().expect("the database"));
    let filled_bytes = database_bytes();

    // The journal takes the batch, and the database has no room for it.
    disk.leave_free(8 * MIB);
    rig.step(&StoreAction::Append { log: 0, gap: 0, records: 1, body: 5 << 20 });
    rig.persist(false);
    assert!(rig.store().is_disk_full(LogId(0)));
    assert!(rig.store().has_client_write_capacity(), "clients get their error");
    assert!(!rig.store().has_write_capacity(), "followers wait");
    eventually("a sync", || (rig.store().synced_end_offset(LogId(0)) == Some(51)).then_some(()));
    rig.close();
    assert!(database_bytes() < filled_bytes + MIB, "the batch is only in the journal");
    assert_matches_model(&rig);

    rig.write(StorageOp::DeleteLog { log: LARGE });
    rig.persist(true);
    eventually("space", || (!rig.store().is_disk_full(LogId(0))).then_some(()));
    eventually("a flush", || (rig.store().fault_control().flush_count() > 0).then_some(()));
    eventually("small files", || (used_bytes(folder.path()) < 8 * MIB).then_some(()));
    assert_matches_model(&rig);
}
