//! A store under load: what it flushes, syncs and leaves out, and what becomes of the journal's
//! files.

use super::{StoreAction, StoreHarness, StoreModel, batch, create_filled_log, flooded_options};
use crate::support::TIMEOUT;
use kafkarium_engine::io::{LogReader, StorageOp};
use kafkarium_protocol::ids::LogId;
use kafkarium_storage::{BrokerStore, CrashKind, StorageThreadEvent, StoreOptions};
use std::collections::BTreeSet;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::{Duration, Instant};

const HOUR: Duration = Duration::from_hours(1);

/// Each large batch fills a segment, and no flush is due by age.
fn never_flushing() -> StoreOptions {
    StoreOptions {
        flush_bytes: 20_000,
        flush_interval: HOUR,
        busy_interval: HOUR,
        ..StoreOptions::default()
    }
}

/// The journal's files by inode, which stays when a file is renamed for reuse.
fn journal_files(directory: &Path) -> BTreeSet<u64> {
    let files = std::fs::read_dir(directory).expect("a directory").flatten();
    let files = files.filter(|file| file.file_name().to_string_lossy().starts_with("journal-"));
    files.filter_map(|file| Some(file.metadata().ok()?.ino())).collect()
}

/// The number of the journal's files that are not marked as spare.
fn used_segment_count(directory: &Path) -> usize {
    let files = std::fs::read_dir(directory).expect("a directory").flatten();
    let files = files.filter(|file| file.file_name().to_string_lossy().starts_with("journal-"));
    files
        .filter(|file| {
            std::fs::read(file.path()).is_ok_and(|bytes| !bytes.starts_with(b"kkspare2"))
        })
        .count()
}

/// Writes forty segments, each with 200 kB of a new log and 100 bytes of log 0. Returns the new
/// log.
fn fill_segments(rig: &mut StoreHarness) -> LogId {
    let log = LogId(rig.next_log);
    rig.step(&StoreAction::Create);
    for n in 0..40 {
        rig.step(&StoreAction::Append { log: 0, gap: 0, records: 1, body: 100 });
        rig.write(StorageOp::Append { log, batch: batch(n * 10, 10, 200_000) });
        rig.persist(false);
    }
    log
}

/// Deletes such a log, and waits until the segments are flushed.
fn delete_filled(rig: &mut StoreHarness, log: LogId) {
    rig.write(StorageOp::DeleteLog { log });
    rig.persist(true);
    repeat_until(rig, |store| store.fault_control().store_size_bytes() < 3_000_000, |_| ());
}

/// Does something again and again until a store is as it should be.
fn repeat_until(
    rig: &mut StoreHarness,
    condition: impl Fn(&BrokerStore) -> bool,
    mut act: impl FnMut(&mut StoreHarness),
) {
    let deadline = Instant::now() + TIMEOUT;
    while !condition(rig.store()) {
        assert!(Instant::now() < deadline, "not within {TIMEOUT:?}");
        act(rig);
        std::thread::park_timeout(Duration::from_millis(5));
    }
}

#[test]
fn a_flood_is_synced_instead_of_flushed() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut rig = StoreHarness::new(Some(directory.path()), flooded_options());
    create_filled_log(&mut rig, 40);
    let mut end = 400;
    // It continues, even on a slow disk.
    let mut write_on = |rig: &mut StoreHarness| {
        rig.write(StorageOp::Append { log: LogId(0), batch: batch(end, 10, 1_000) });
        rig.persist(false);
        end += 10;
    };
    (0..40).for_each(|_| write_on(&mut rig));
    repeat_until(
        &mut rig,
        |store| store.synced_end_offset(LogId(0)).is_some_and(|end| end >= 600),
        write_on,
    );
    assert_eq!(rig.store().fault_control().flush_count(), 0);
    let before = rig.model().clone();
    rig.crash(CrashKind::PowerLoss);
    assert!(rig.store().log_summaries()[0].end_offset >= 600);
    assert!(before.logs[&LogId(0)].2.starts_with(&rig.model().logs[&LogId(0)].2));
}

#[test]
fn what_retention_takes_before_its_flush_never_gets_into_the_database() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut rig = StoreHarness::new(Some(directory.path()), never_flushing());
    rig.step(&StoreAction::Create);
    let write = |rig: &mut StoreHarness, n: i64| {
        rig.write(StorageOp::Append { log: LogId(0), batch: batch(n * 10, 10, 200_000) });
        rig.persist(false);
    };
    (0..40).for_each(|n| write(&mut rig, n));
    rig.write(StorageOp::Trim { log: LogId(0), start_offset: 390 });
    rig.persist(true);
    repeat_until(&mut rig, |store| store.fault_control().store_size_bytes() < 3_000_000, |_| ());
    rig.close();
    let database =
        std::fs::metadata(directory.path().join("store.redb")).expect("flushed to").len();
    assert!(database < 3_000_000, "{database} bytes, of 8,000,000 that were written");
    assert_eq!(StoreModel::read_from(rig.store.as_ref().expect("open")), *rig.model());
}

#[test]
fn segments_of_a_deleted_log_are_flushed_together_in_a_flood_and_other_logs_keep_their_batches() {
    for end in [CrashKind::Kill, CrashKind::PowerLoss] {
        let directory = tempfile::tempdir().expect("a directory");
        let mut rig = StoreHarness::new(
            Some(directory.path()),
            StoreOptions { peak_load_bytes: 0, hot_bytes: 0, ..never_flushing() },
        );
        rig.step(&StoreAction::Create);
        let log = fill_segments(&mut rig);
        assert_eq!(rig.store().fault_control().flush_count(), 0);
        delete_filled(&mut rig, log);
        let flushes = rig.store().fault_control().flush_count();
        assert!(flushes <= 3, "{flushes} flushes for 40 segments");
        assert!(StoreModel::read_from(rig.store.as_ref().expect("open")) == *rig.model());
        rig.crash(end);
        assert_eq!(rig.model().logs[&LogId(0)].2.len(), 40, "after {end:?}");
    }
}

#[test]
fn a_deletion_counts_without_a_later_write() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut rig = StoreHarness::new(
        Some(directory.path()),
        StoreOptions { max_unflushed_bytes: 8_100_000, ..never_flushing() },
    );
    rig.step(&StoreAction::Create);
    let log = fill_segments(&mut rig);
    rig.write(StorageOp::DeleteLog { log });
    rig.persist(false);
    // Clients that have no room make a flush due.
    assert!(!rig.store().has_client_write_capacity());
    repeat_until(&mut rig, |store| store.fault_control().store_size_bytes() < 3_000_000, |_| ());
}

#[test]
fn the_next_load_overwrites_the_files_of_the_last_one_and_a_stop_removes_them() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut rig = StoreHarness::new(Some(directory.path()), never_flushing());
    rig.step(&StoreAction::Create);
    let log = fill_segments(&mut rig);
    delete_filled(&mut rig, log);
    repeat_until(&mut rig, |_| used_segment_count(directory.path()) <= 7, |_| ());
    let before = journal_files(directory.path());
    assert!(before.len() >= 40, "{} files", before.len());
    let log = fill_segments(&mut rig);
    let new = journal_files(directory.path()).iter().filter(|file| !before.contains(file)).count();
    assert!(new <= 12, "{new} new files for 40 segments");
    rig.crash(CrashKind::Kill);
    assert_eq!(rig.model().logs[&log].2.len(), 40, "old records in the files do not count");

    delete_filled(&mut rig, log);
    // A stop keeps the segments that are not flushed yet.
    repeat_until(&mut rig, |_| used_segment_count(directory.path()) <= 7, |_| ());
    rig.store.take().expect("open").close().expect("closes");
    let left = journal_files(directory.path()).len();
    assert!(left <= 12, "{left} files");
}

#[test]
fn spare_files_are_limited_and_removed_after_a_load() {
    let limited = StoreOptions { spare_bytes: 100_000, ..never_flushing() };
    let brief = StoreOptions { busy_interval: Duration::from_millis(50), ..never_flushing() };
    for options in [limited, brief] {
        let directory = tempfile::tempdir().expect("a directory");
        let mut rig = StoreHarness::new(Some(directory.path()), options);
        rig.step(&StoreAction::Create);
        let log = fill_segments(&mut rig);
        rig.write(StorageOp::DeleteLog { log });
        rig.persist(true);
        repeat_until(&mut rig, |_| journal_files(directory.path()).len() <= 7, |_| ());
    }
}

#[test]
fn a_few_writes_are_synced_during_a_flood_of_reads() {
    let directory = tempfile::tempdir().expect("a directory");
    let options = StoreOptions {
        flush_bytes: u64::MAX,
        backlog_bytes: u64::MAX,
        peak_load_bytes: 100_000,
        ..flooded_options()
    };
    let mut rig = StoreHarness::new(Some(directory.path()), options);
    create_filled_log(&mut rig, 5);
    let read_on = |rig: &mut StoreHarness| {
        for _ in 0..100 {
            assert_eq!(rig.store().read(LogId(0), 0, usize::MAX).expect("readable").len(), 5);
        }
        rig.persist(false);
    };
    repeat_until(&mut rig, |store| store.synced_end_offset(LogId(0)) == Some(50), read_on);
    rig.crash(CrashKind::PowerLoss);
    assert_eq!(rig.store().log_summaries()[0].end_offset, 50);
}

#[test]
fn clients_wait_while_syncs_fall_behind_and_followers_do_not() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut rig = StoreHarness::new(
        Some(directory.path()),
        StoreOptions { unsynced_bytes: 1_000_000, ..never_flushing() },
    );
    rig.step(&StoreAction::Create);
    rig.store().fault_control().set_disk_delay(Duration::from_millis(20));
    // One write fills a segment beyond the limit, and the next one closes it.
    let mut end = 0;
    let deadline = Instant::now() + TIMEOUT;
    while rig.store().has_client_write_capacity() {
        assert!(Instant::now() < deadline, "clients never wait");
        rig.write(StorageOp::Append { log: LogId(0), batch: batch(end, 1, 1_000_000) });
        rig.persist(false);
        end += 1;
    }
    assert!(rig.store().has_write_capacity());
    while !rig.store().has_client_write_capacity() {
        assert_eq!(rig.notes.recv_timeout(TIMEOUT), Ok(StorageThreadEvent::HasCapacity));
    }
    assert_eq!(rig.store().synced_end_offset(LogId(0)), Some(end - 1));
    assert_eq!(rig.store().fault_control().flush_count(), 0);
}

#[test]
fn a_few_segments_that_stay_do_not_keep_deleted_ones_on_the_disk_in_a_flood() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut rig = StoreHarness::new(
        Some(directory.path()),
        StoreOptions { peak_load_bytes: 0, ..never_flushing() },
    );
    rig.step(&StoreAction::Create);
    for _ in 0..3 {
        rig.step(&StoreAction::Append { log: 0, gap: 0, records: 1, body: 100_000 });
        rig.persist(false);
    }
    let log = fill_segments(&mut rig);
    assert_eq!(rig.store().fault_control().flush_count(), 0);
    // The flood is over before the flushes are, and no write wakes the store after a rest.
    rig.store().fault_control().set_disk_delay(Duration::from_millis(300));
    delete_filled(&mut rig, log);
    assert!(StoreModel::read_from(rig.store.as_ref().expect("open")) == *rig.model());
}

/// A store after a reboot, with a damaged batch in the oldest of forty waiting segments. Returns
/// that batch's log.
fn rebooted_with_damage<'a>(
    directory: &'a Path,
    stop: impl FnOnce(BrokerStore),
) -> (StoreHarness<'a>, LogId) {
    let mut rig = StoreHarness::new(
        Some(directory),
        StoreOptions { peak_load_bytes: 0, backlog_bytes: 20_000, ..never_flushing() },
    );
    rig.step(&StoreAction::Create);
    let log = fill_segments(&mut rig);
    stop(rig.store.take().expect("open"));
    std::fs::write(directory.join("boot"), "an earlier run").expect("written");
    let paths =
        std::fs::read_dir(directory).expect("a directory").flatten().map(|file| file.path());
    let oldest =
        paths.filter(|path| path.to_string_lossy().contains("journal-")).min().expect("a segment");
    let mut bytes = std::fs::read(&oldest).expect("readable");
    bytes[100_000] ^= 1;
    std::fs::write(&oldest, bytes).expect("written");
    rig.open(None);
    (rig, log)
}

#[test]
fn a_start_after_a_reboot_checks_old_batches_only_without_a_clean_stop() {
    let directory = tempfile::tempdir().expect("a directory");
    let (mut rig, _) = rebooted_with_damage(directory.path(), drop);
    assert_eq!(rig.store().log_summaries()[1].end_offset, 0, "a write may have been torn");

    let directory = tempfile::tempdir().expect("a directory");
    let (mut rig, log) =
        rebooted_with_damage(directory.path(), |store| drop(store.close().expect("closes")));
    assert_eq!(rig.store().log_summaries()[1].end_offset, 400);
    assert_eq!(rig.store().read(log, 0, 1).expect_err("the reader checks it").damaged, Some(0..10));
    assert_eq!(rig.store().read(log, 10, usize::MAX).expect("readable").len(), 39);
}
