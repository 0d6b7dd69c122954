//! A database that `data compact` of an earlier version has changed without its checksums.

use super::crash_points::check_crash_points;
use super::{StoreAction, StoreHarness, StoreModel, batch, create_filled_log, eager_options};
use crate::crash_points::record_crash_points;
use crate::data_folder::compaction::compact_without_checksums;
use kafkarium_engine::data_loss::StoreDataLoss;
use kafkarium_engine::io::{LogReader, StorageOp};
use kafkarium_protocol::ids::LogId;
use kafkarium_storage::{BrokerStore, StoreOptions, compact_log_dir, noop_listener};
use std::fs;
use std::os::unix::fs::FileExt;
use std::path::Path;
use tempfile::TempDir;

/// The bytes of redb's header.
const HEADER_BYTES: usize = 320;

/// A closed store with unused space, its content, and the header of its database before the
/// compaction.
fn compacted_store() -> (TempDir, StoreModel, Vec<u8>) {
    let folder = tempfile::tempdir().expect("a folder");
    let mut rig = StoreHarness::new(Some(folder.path()), eager_options());
    create_filled_log(&mut rig, 200);
    rig.step(&StoreAction::Create);
    (0..100).for_each(|n| {
        rig.write(StorageOp::Append { log: LogId(1), batch: batch(n * 10, 10, 1_000) })
    });
    rig.persist(true);
    rig.store.take().expect("open").close().expect("closes");
    // Every batch is in the database then, whichever flushes have ended.
    compact_log_dir(folder.path(), &eager_options()).expect("compacted");
    rig.open(None);
    rig.write(StorageOp::DeleteLog { log: LogId(0) });
    rig.step(&StoreAction::AwaitFlush);
    rig.persist(true);
    rig.store.take().expect("open").close().expect("closes");
    let model = rig.model().clone();
    let database = folder.path().join("store.redb");
    let header = fs::read(&database).expect("flushed")[..HEADER_BYTES].to_vec();
    compact_without_checksums(&database);
    (folder, model, header)
}

fn open(folder: &Path) -> BrokerStore {
    BrokerStore::open(folder, StoreOptions::default(), noop_listener()).expect("opens")
}

fn overwrite(path: &Path, position: usize, bytes: &[u8]) {
    let file = fs::File::options().write(true).open(path).expect("there");
    file.write_all_at(bytes, position as u64).expect("written");
}

/// Changes the first byte of the body of the batch at offset 500.
fn damage_a_batch(database: &Path) {
    let header = batch(500, 10, 1_000).header_bytes().to_vec();
    let bytes = fs::read(database).expect("there");
    for (position, _) in
        bytes.windows(header.len()).enumerate().filter(|(_, found)| *found == header)
    {
        overwrite(database, position + header.len(), b"x");
    }
}

#[test]
fn it_opens_whole_also_after_a_kill_during_that_start() {
    let (folder, model, _) = compacted_store();
    let points = record_crash_points(folder.path(), |_| {
        let store = open(folder.path());
        assert!(store.was_closed_cleanly());
        assert!(StoreModel::read_from(&store) == model);
    });
    assert!(
        points.iter().any(|point| point.find_file("store.sums.next").is_some()),
        "it gets new checksums"
    );
    check_crash_points(&[model], &points, usize::MAX);
}

#[test]
fn damage_in_it_is_reported() {
    let (folder, ..) = compacted_store();
    damage_a_batch(&folder.path().join("store.redb"));
    let store = open(folder.path());
    assert!(!StoreDataLoss::read(&store).is_empty());
    assert_eq!(
        store.read(LogId(1), 500, 1).expect_err("damaged").damaged.map(|hole| hole.start),
        Some(500)
    );
    assert_eq!(store.read(LogId(1), 490, 1).expect("intact"), [batch(490, 10, 1_000)]);
}

/// The start of an earlier version restored the old header from the stale checksums before it set
/// the file aside.
#[test]
fn its_records_are_found_after_an_earlier_version_has_set_it_aside() {
    let (folder, model, old_header) = compacted_store();
    overwrite(&folder.path().join("store.redb"), 0, &old_header);
    fs::remove_file(folder.path().join("store.sums")).expect("removed");
    let points = record_crash_points(folder.path(), |_| {
        assert!(StoreModel::read_from(&open(folder.path())) == model)
    });
    check_crash_points(&[model], &points, usize::MAX);
}

#[test]
fn a_start_changes_no_file_that_it_sets_aside() {
    let (folder, ..) = compacted_store();
    let database = folder.path().join("store.redb");
    let mut found = Vec::new();
    for name in ["store.redb.damaged", "store.redb.damaged-2"] {
        // All pages are lost, and the header is not the one that the checksums know.
        let length = usize::try_from(database.metadata().expect("there").len()).expect("small");
        overwrite(&database, 100, &vec![7; length - 100]);
        found.push((name, fs::read(&database).expect("there")));
        let store = open(folder.path());
        assert!(StoreDataLoss::read(&store).everything.is_some());
        store.close().expect("closes");
    }
    for (name, bytes) in found {
        assert!(fs::read(folder.path().join(name)).expect("set aside") == bytes, "{name}");
        assert!(folder.path().join(format!("{name}.sums")).exists());
    }
}
