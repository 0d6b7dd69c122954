//! The store is killed after each call that changes a file. It opens again with everything that was
//! acknowledged, and reports no damage.

use super::{
    StoreAction, StoreHarness, StoreModel, arb_action, batch, busy_options, eager_options,
    flooded_options,
};
use crate::crash_points::{CrashPoint, is_exhaustive, record_crash_points};
use crate::support::{env_number, on_all_cores};
use kafkarium_engine::data_loss::StoreDataLoss;
use kafkarium_engine::io::{LogReader, LogStore, StorageOp};
use kafkarium_protocol::ids::LogId;
use kafkarium_storage::{BrokerStore, StoreOptions, compact_log_dir, noop_listener};
use proptest::prelude::*;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Every operation, with segments that are created, flushed, retired and reused, a kill and a clean
/// stop.
fn every_operation() -> Vec<StoreAction> {
    let append = |log| StoreAction::Append { log, gap: 0, records: 10, body: 11_000 };
    let persist = StoreAction::Persist { sync: false };
    [
        vec![
            StoreAction::Create,
            StoreAction::Create,
            append(0),
            append(1),
            StoreAction::PutMeta { key: 0, value: 1 },
            StoreAction::AwaitFlush,
        ],
        vec![
            append(0),
            StoreAction::PutLogMeta { log: 1 },
            persist.clone(),
            append(0),
            append(0),
            StoreAction::AwaitFlush,
        ],
        vec![
            StoreAction::Rewrite { log: 0, first: 0, count: 2, keep: 1, grow: 9 },
            StoreAction::Truncate { log: 0, back: 10 },
        ],
        vec![
            StoreAction::Kill,
            append(1),
            StoreAction::Trim { log: 0, forward: 10 },
            StoreAction::DeleteMeta { key: 0 },
            StoreAction::Close,
        ],
        vec![
            StoreAction::Reset { log: 0, to: 99 },
            StoreAction::Delete(1),
            StoreAction::Persist { sync: true },
            append(0),
            persist,
        ],
    ]
    .concat()
}

/// Runs the steps, a simulated power loss and a compaction of the database. Returns each state of
/// the model, and the crash points.
fn collect_crash_points(
    options: &StoreOptions,
    steps: &[StoreAction],
) -> (Vec<StoreModel>, Vec<CrashPoint>) {
    let folder = tempfile::tempdir().expect("a folder");
    let mut history = Vec::new();
    let points = record_crash_points(folder.path(), |acknowledged| {
        let mut rig = StoreHarness::new(Some(folder.path()), options.clone());
        for step in steps {
            // Otherwise the history would go back.
            if matches!(step, StoreAction::Kill | StoreAction::PowerLoss | StoreAction::Close) {
                rig.persist(true);
                acknowledged.store(rig.persisted, Ordering::SeqCst);
            }
            rig.step(step);
            acknowledged.store(rig.persisted, Ordering::SeqCst);
        }
        history.clone_from(&rig.history);
        acknowledged.store(rig.synced, Ordering::SeqCst);
        rig.step(&StoreAction::PowerLoss);
        drop(rig);
        compact_log_dir(folder.path(), options).expect("compacted");
    });
    (history, points)
}

/// Opens a store, and compares it with the allowed states. A note about a loss is a value that no
/// state has.
pub(super) fn check_recovery(folder: &Path, allowed: &[StoreModel]) -> Result<(), String> {
    let store = BrokerStore::open(folder, busy_options(), noop_listener())
        .map_err(|error| error.to_string())?;
    if !allowed.contains(&StoreModel::read_from(&store)) {
        return Err(format!(
            "it has {:?} and {:?}",
            store.log_summaries(),
            StoreDataLoss::read(&store)
        ));
    }
    store.close().map(drop).map_err(|error| error.to_string())
}

/// Checks each crash point, and those of the recovery from every `nested`-th one. Returns how many
/// they are together.
pub(super) fn check_crash_points(
    history: &[StoreModel],
    points: &[CrashPoint],
    nested: usize,
) -> usize {
    let count = AtomicUsize::new(points.len());
    on_all_cores(&points.iter().enumerate().collect::<Vec<_>>(), |(number, point)| {
        let check = |folder: &Path, then: &str| {
            let recovered = check_recovery(folder, &history[point.acknowledged..]);
            recovered.unwrap_or_else(|error| panic!("{}{then}: {error}", point.name));
        };
        let folder = point.restore();
        if number % nested != nested - 1 {
            return check(folder.path(), "");
        }
        for again in record_crash_points(folder.path(), |_| check(folder.path(), "")).iter().skip(1)
        {
            check(again.restore().path(), &format!(", then {}", again.name));
            count.fetch_add(1, Ordering::Relaxed);
        }
    });
    count.into_inner()
}

#[test]
fn the_store_opens_after_a_kill_at_any_change_of_a_file() {
    let (history, points) = collect_crash_points(&eager_options(), &every_operation());
    for ending in ["-new", "store.redb.making", "store.sums", "clean.next"] {
        assert!(
            points.iter().any(|point| point.find_file(ending).is_some()),
            "no crash point has a file {ending}"
        );
    }
    let mut count = check_crash_points(&history, &points, if is_exhaustive() { 1 } else { 100 });
    let mut runner = TestRunner::deterministic();
    for run in 0..env_number("CRASH_RUNS", 0) {
        let steps =
            prop::collection::vec(arb_action(), 40).new_tree(&mut runner).expect("steps").current();
        // The last two flush only if they have no room.
        let narrow = |options| StoreOptions { max_unflushed_bytes: 300_000, ..options };
        let (options, flushes) = match run % 3 {
            0 => (eager_options(), true),
            1 => (narrow(busy_options()), false),
            _ => (narrow(flooded_options()), false),
        };
        let steps =
            steps.into_iter().filter(|step| flushes || !matches!(step, StoreAction::AwaitFlush));
        let (history, points) = collect_crash_points(
            &options,
            &[StoreAction::Create].into_iter().chain(steps).collect::<Vec<_>>(),
        );
        count += check_crash_points(&history, &points, 10);
    }
    println!("the store opens from {count} crash points");
}

/// The planted bug: a segment has its name before its header.
#[test]
fn an_empty_file_with_the_name_of_a_segment_is_damage() {
    let (history, points) = collect_crash_points(&eager_options(), &[]);
    let point =
        points.iter().find(|point| point.find_file("-new").is_some()).expect("a new segment");
    let folder = point.restore();
    let new = folder.path().join(point.find_file("-new").expect("found"));
    std::fs::rename(new, folder.path().join("journal-0000000001-56a5638a")).expect("renamed");
    let error = check_recovery(folder.path(), &history).expect_err("a loss");
    assert!(error.contains("is damaged at byte 0"), "{error}");
}

#[test]
fn a_last_segment_without_a_header_leaves_older_batches_readable() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut rig = StoreHarness::new(Some(folder.path()), busy_options());
    super::create_filled_log(&mut rig, 40);
    rig.persist(false);
    drop(rig.store.take());
    std::fs::write(folder.path().join("journal-0000000099-56a5638a"), "kkjrnl02 and no more")
        .expect("written");
    rig.open(None);
    // With the numbers of older writes, these would take their places in the index of the journal.
    (40..80).for_each(|n| {
        rig.write(StorageOp::Append { log: LogId(0), batch: batch(n * 10, 10, 1_000) })
    });
    rig.persist(false);
    assert!(StoreModel::read_from(rig.store.as_ref().expect("open")).logs == rig.model().logs);
}

#[test]
fn a_missing_log_directory_is_reported_after_a_kill_during_the_start() {
    let folder = tempfile::tempdir().expect("a folder");
    let options = StoreOptions { log_dirs: 2, ..busy_options() };
    let open =
        |folder: &Path| BrokerStore::open(folder, options.clone(), noop_listener()).expect("opens");
    let mut store = open(folder.path());
    store.persist(1, false);
    store.close().expect("closes");
    std::fs::remove_dir_all(folder.path().join("log-dir-2")).expect("removed");
    on_all_cores(&record_crash_points(folder.path(), |_| drop(open(folder.path()))), |point| {
        assert!(
            StoreDataLoss::read(&open(point.restore().path())).everything.is_some(),
            "{}",
            point.name
        );
    });
}

#[test]
fn files_are_for_their_owner_only_also_those_of_earlier_versions() {
    let folder = tempfile::tempdir().expect("a folder");
    let paths = || {
        std::fs::read_dir(folder.path())
            .expect("a folder")
            .map(|entry| entry.expect("an entry").path())
    };
    for _ in 0..2 {
        let mut store =
            BrokerStore::open(folder.path(), busy_options(), noop_listener()).expect("opens");
        store.write(StorageOp::PutMeta { key: "key".to_owned(), value: "secret".into() });
        store.persist(1, false);
        store.close().expect("closes");
        assert!(folder.path().join("store.redb").exists());
        for path in paths() {
            assert_eq!(
                path.metadata().expect("a file").permissions().mode() & 0o777,
                0o600,
                "{path:?}"
            );
            std::fs::set_permissions(path, PermissionsExt::from_mode(0o644)).expect("changed");
        }
    }
}
