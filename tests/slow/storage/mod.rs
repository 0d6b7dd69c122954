//! The stores against a simple model: whatever is written, however a life ends, what comes back is
//! what the model says.

mod crash_points;
mod disk_space;
mod load;
mod stale_checksums;

use crate::support::{TIMEOUT, eventually};
use bytes::Bytes;
use kafkarium_engine::io::{LogReader, LogStore, StorageOp, StoreLogSummary};
use kafkarium_protocol::batch::{Batch, BatchHeader};
use kafkarium_protocol::ids::{LogId, PartitionId, TopicId};
use kafkarium_storage::{
    BrokerStore, CrashKind, Durability, MemoryStore, StorageThreadEvent, StoreOptions,
    corrupt_journal_tail,
};
use parking_lot::Mutex;
use proptest::prelude::*;
use std::assert_matches;
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

fn batch(base_offset: i64, records: i32, body: usize) -> Batch {
    let header = BatchHeader {
        base_offset,
        length: 0,
        leader_epoch: 3,
        magic: 2,
        crc: 0,
        attributes: 0,
        last_offset_delta: records - 1,
        base_timestamp: 5,
        max_timestamp: 5,
        producer_id: -1,
        producer_epoch: -1,
        base_sequence: -1,
        record_count: records,
    };
    let seed = base_offset as u8;
    Batch::from_parts(header, (0..body).map(|i| seed.wrapping_add(i as u8)).collect())
}

/// What a store has to hold, as simply as possible.
#[derive(Debug, Clone, Default, PartialEq)]
struct StoreModel {
    logs: BTreeMap<LogId, (i64, i64, Vec<Batch>)>,
    meta: BTreeMap<String, Bytes>,
}

impl StoreModel {
    fn apply(&mut self, op: &StorageOp) {
        match op {
            StorageOp::CreateLog { log, .. } => {
                self.logs.insert(*log, (0, 0, Vec::new()));
            }
            StorageOp::DeleteLog { log } => {
                self.logs.remove(log);
                self.meta.retain(|key, _| !key.starts_with(&format!("log/{}/", log.0)));
            }
            StorageOp::Append { log, batch } => {
                let (_, end, batches) = self.logs.get_mut(log).expect("a log");
                *end = batch.header.next_offset();
                batches.push(batch.clone());
            }
            StorageOp::Truncate { log, end_offset } => {
                let (start, end, batches) = self.logs.get_mut(log).expect("a log");
                if end_offset < end {
                    batches.retain(|batch| {
                        batch.header.last_offset() < *end_offset && end_offset > start
                    });
                    *end = *end_offset;
                    *start = (*start).min(*end);
                }
            }
            StorageOp::Trim { log, start_offset } => {
                let (start, end, batches) = self.logs.get_mut(log).expect("a log");
                *start = (*start).max(*start_offset.min(end));
                batches.retain(|batch| batch.header.last_offset() >= *start);
            }
            StorageOp::Rewrite { log, first_offset, end_offset, batches } => {
                let (_, _, held) = self.logs.get_mut(log).expect("a log");
                let within = |batch: &Batch| {
                    (*first_offset..*end_offset).contains(&batch.header.base_offset)
                };
                held.retain(|batch| !within(batch));
                held.extend(batches.iter().cloned());
                held.sort_by_key(|batch| batch.header.base_offset);
            }
            StorageOp::Reset { log, offset } => {
                self.logs.insert(*log, (*offset, *offset, Vec::new()));
            }
            StorageOp::PutMeta { key, value } => {
                self.meta.insert(key.clone(), value.clone());
            }
            StorageOp::DeleteMeta { key } => {
                self.meta.remove(key);
            }
        }
    }

    /// Reads everything a store has into a model.
    fn read_from(store: &dyn LogReader) -> StoreModel {
        let mut model = StoreModel::default();
        for StoreLogSummary { log, start_offset, end_offset, .. } in store.log_summaries() {
            let mut batches: Vec<Batch> = Vec::new();
            let mut from = start_offset;
            loop {
                let read = store.read(log, from, 3_000).expect("readable");
                let Some(last) = read.last() else { break };
                assert!(read.len() == 1 || read.iter().map(Batch::size).sum::<usize>() <= 3_000);
                from = last.header.next_offset();
                batches.extend(read);
            }
            let mut headers = Vec::new();
            store
                .scan_headers(log, start_offset, &mut |header| {
                    headers.push(*header);
                    ControlFlow::Continue(())
                })
                .expect("readable");
            assert_eq!(headers, batches.iter().map(|batch| batch.header).collect::<Vec<_>>());
            model.logs.insert(log, (start_offset, end_offset, batches));
        }
        for key in store.meta_keys("") {
            let value = store.meta_value(&key).expect("a value for a name");
            model.meta.insert(key, value);
        }
        model
    }
}

/// What is done to a store, with numbers that are made to fit when it is done.
#[derive(Debug, Clone)]
enum StoreAction {
    Create,
    Delete(usize),
    Append { log: usize, gap: i64, records: i32, body: usize },
    Truncate { log: usize, back: i64 },
    Trim { log: usize, forward: i64 },
    Reset { log: usize, to: i64 },
    Rewrite { log: usize, first: usize, count: usize, keep: usize, grow: usize },
    PutMeta { key: usize, value: u8 },
    PutLogMeta { log: usize },
    DeleteMeta { key: usize },
    Persist { sync: bool },
    AwaitFlush,
    Kill,
    PowerLoss,
    Close,
}

fn arb_action() -> impl Strategy<Value = StoreAction> {
    prop_oneof![
        2 => Just(StoreAction::Create),
        1 => (0_usize..4).prop_map(StoreAction::Delete),
        20 => (0_usize..4, 0_i64..3, 1_i32..20, prop_oneof![0_usize..300, 1_000_usize..5_000, 60_000_usize..150_000])
            .prop_map(|(log, gap, records, body)| StoreAction::Append { log, gap: (gap - 1).max(0), records, body }),
        4 => (0_usize..4, 0_i64..60).prop_map(|(log, back)| StoreAction::Truncate { log, back }),
        3 => (0_usize..4, 0_i64..60).prop_map(|(log, forward)| StoreAction::Trim { log, forward }),
        1 => (0_usize..4, 0_i64..500).prop_map(|(log, to)| StoreAction::Reset { log, to }),
        8 => (0_usize..4, 0_usize..40, 1_usize..12, 0_usize..256, prop_oneof![Just(0_usize), 1_usize..4_000])
            .prop_map(|(log, first, count, keep, grow)| StoreAction::Rewrite { log, first, count, keep, grow }),
        3 => (0_usize..4, any::<u8>()).prop_map(|(key, value)| StoreAction::PutMeta { key, value }),
        1 => (0_usize..4).prop_map(|log| StoreAction::PutLogMeta { log }),
        1 => (0_usize..4).prop_map(|key| StoreAction::DeleteMeta { key }),
        8 => any::<bool>().prop_map(|sync| StoreAction::Persist { sync }),
        3 => Just(StoreAction::AwaitFlush),
        2 => Just(StoreAction::Kill),
        2 => Just(StoreAction::PowerLoss),
        2 => Just(StoreAction::Close),
    ]
}

/// A store, the model beside it, and every state the model has been in.
struct StoreHarness<'a> {
    directory: Option<&'a Path>,
    options: StoreOptions,
    store: Option<BrokerStore>,
    notes: Receiver<StorageThreadEvent>,
    /// While a test holds this lock, the journal's thread waits after it has reported a write.
    journal_pause: Arc<Mutex<()>>,
    history: Vec<StoreModel>,
    next_log: u64,
    seq: u64,
    /// How much of the history has to survive the end of the process, and a loss of power.
    persisted: usize,
    synced: usize,
}

impl<'a> StoreHarness<'a> {
    fn new(directory: Option<&'a Path>, options: StoreOptions) -> StoreHarness<'a> {
        let (_, notes) = channel();
        let mut rig = StoreHarness {
            directory,
            options,
            store: None,
            notes,
            journal_pause: Arc::default(),
            history: vec![StoreModel::default()],
            next_log: 0,
            seq: 0,
            persisted: 0,
            synced: 0,
        };
        rig.open(Some(MemoryStore::new(None)));
        rig
    }

    fn open(&mut self, memory: Option<MemoryStore>) {
        let (sender, notes) = channel();
        let journal_pause = Arc::clone(&self.journal_pause);
        let notify = Arc::new(move |event| {
            let is_persisted = matches!(event, StorageThreadEvent::Persisted { .. });
            drop(sender.send(event));
            if is_persisted {
                drop(journal_pause.lock());
            }
        });

        self.store = Some(match self.directory {
            Some(directory) => {
                BrokerStore::open(directory, self.options.clone(), notify).expect("opens")
            }
            None => {
                BrokerStore::in_memory(memory.expect("kept by the host"), &self.options, notify)
            }
        });
        self.notes = notes;
    }

    fn store(&mut self) -> &mut BrokerStore {
        self.store.as_mut().expect("open")
    }

    fn model(&self) -> &StoreModel {
        self.history.last().expect("the beginning")
    }

    fn log(&self, index: usize) -> Option<LogId> {
        let logs = &self.model().logs;
        logs.keys().nth(index % logs.len().max(1)).copied()
    }

    fn write(&mut self, op: StorageOp) {
        let mut model = self.model().clone();
        model.apply(&op);
        self.history.push(model);
        self.store().write(op);
    }

    fn persist(&mut self, sync: bool) {
        // Whoever is refused makes it flush.
        let _ = self.store().has_write_capacity();
        self.seq += 1;
        let seq = self.seq;
        if !self.store().persist(seq, sync) {
            loop {
                match self.notes.recv_timeout(TIMEOUT).expect("an answer") {
                    StorageThreadEvent::Persisted { seq: persisted_seq }
                        if persisted_seq >= seq =>
                    {
                        break;
                    }
                    StorageThreadEvent::Failed { reason } => panic!("{reason}"),
                    _ => {}
                }
            }
        }
        self.persisted = self.history.len() - 1;
        if sync || self.options.durability == Durability::Sync {
            self.synced = self.persisted;
        }
    }

    fn crash(&mut self, how: CrashKind) {
        let (infos, memory) = self.store.take().expect("open").crash(how).expect("crashes well");
        self.open(memory);
        let recovered = StoreModel::read_from(self.store.as_ref().expect("open"));
        let least = if how == CrashKind::Kill { self.persisted } else { self.synced };
        let found = (least..self.history.len()).find(|n| self.history[*n] == recovered);
        let found =
            found.unwrap_or_else(|| panic!("{how:?}: not one of the states that may come back"));
        if infos.len() == recovered.logs.len() && self.history.len() - 1 == found {
            let ends = |infos: &[StoreLogSummary]| {
                infos.iter().map(|info| info.end_offset).collect::<Vec<_>>()
            };
            assert_eq!(
                ends(&infos),
                ends(&self.store().log_summaries()),
                "what was said to be left is what came back"
            );
        }
        assert!(!self.store().was_closed_cleanly());
        self.history.truncate(found + 1);
        self.persisted = found;
        self.synced = if self.directory.is_some() || how == CrashKind::PowerLoss {
            found
        } else {
            self.synced.min(found)
        };
    }

    fn close(&mut self) {
        self.persist(true);
        let memory = self.store.take().expect("open").close().expect("closes");
        self.open(memory);
        assert!(self.store().was_closed_cleanly());
    }

    fn step(&mut self, action: &StoreAction) {
        match action {
            StoreAction::Create => {
                let log = LogId(self.next_log);
                let partition = PartitionId::new(TopicId::METADATA, 7);
                self.next_log += 1;
                self.write(StorageOp::CreateLog { log, partition, topic: "orders".to_owned() });
            }
            StoreAction::PutMeta { key, value } => {
                self.write(StorageOp::PutMeta {
                    key: format!("k/{key}"),
                    value: Bytes::from(vec![*value; 3]),
                });
            }
            StoreAction::DeleteMeta { key } => {
                self.write(StorageOp::DeleteMeta { key: format!("k/{key}") })
            }
            StoreAction::Persist { sync } => self.persist(*sync),
            StoreAction::AwaitFlush => {
                self.persist(false);
                let control = self.store().fault_control();
                let before = control.flush_count();
                // Only a write makes a flush due.
                self.write(StorageOp::PutMeta { key: "flush".to_owned(), value: Bytes::new() });
                self.persist(false);
                while self.directory.is_some() && control.flush_count() == before {
                    std::thread::yield_now();
                }
            }
            StoreAction::Kill => self.crash(CrashKind::Kill),
            StoreAction::PowerLoss => self.crash(CrashKind::PowerLoss),
            StoreAction::Close => self.close(),
            of_log => self.step_log(of_log),
        }
    }

    fn step_log(&mut self, action: &StoreAction) {
        let (StoreAction::Append { log, .. }
        | StoreAction::Truncate { log, .. }
        | StoreAction::Trim { log, .. }
        | StoreAction::Reset { log, .. }
        | StoreAction::Rewrite { log, .. }
        | StoreAction::PutLogMeta { log }
        | StoreAction::Delete(log)) = action
        else {
            unreachable!("a deed of a log");
        };
        let Some(log) = self.log(*log) else { return };
        let (start, end, ref held) = self.model().logs[&log];
        let op = match action {
            StoreAction::Append { gap, records, body, .. } => {
                StorageOp::Append { log, batch: batch(end + gap, *records, *body) }
            }
            StoreAction::Truncate { back, .. } => {
                StorageOp::Truncate { log, end_offset: (end - back).max(0) }
            }
            StoreAction::Trim { forward, .. } => {
                StorageOp::Trim { log, start_offset: start + forward }
            }
            StoreAction::Rewrite { first, count, keep, grow, .. } => {
                let Some(others) = held.len().checked_sub(1).filter(|others| *others > 0) else {
                    return;
                };
                let first = *first % others;
                let range = &held[first..(first + count).min(others)];
                let kept = range.iter().enumerate().filter(|(at, _)| keep >> (at % 8) & 1 == 1);
                let changed = kept.map(|(_, batch)| {
                    let body =
                        batch.body().iter().copied().chain(std::iter::repeat_n(7, *grow)).collect();
                    Batch::from_parts(batch.header, body)
                });
                let from = &range[0].header;
                let to = &range[range.len() - 1].header;
                StorageOp::Rewrite {
                    log,
                    first_offset: from.base_offset,
                    end_offset: to.next_offset(),
                    batches: changed.collect(),
                }
            }
            StoreAction::Reset { to, .. } => StorageOp::Reset { log, offset: *to },
            StoreAction::PutLogMeta { .. } => StorageOp::PutMeta {
                key: format!("log/{}/epochs", log.0),
                value: Bytes::from_static(b"e"),
            },
            _ => StorageOp::DeleteLog { log },
        };
        self.write(op);
    }
}

fn check_against_model(directory: Option<&Path>, options: &StoreOptions, actions: &[StoreAction]) {
    let mut rig = StoreHarness::new(directory, options.clone());
    rig.step(&StoreAction::Create);
    for action in actions {
        rig.step(action);
        // Reading everything after every step would be all that this test does.
        if matches!(
            action,
            StoreAction::Rewrite { .. }
                | StoreAction::AwaitFlush
                | StoreAction::Truncate { .. }
                | StoreAction::Trim { .. }
                | StoreAction::Close
        ) {
            let model = rig.model().clone();
            assert!(
                StoreModel::read_from(rig.store.as_ref().expect("open")) == model,
                "after {action:?}"
            );
        }
    }
    let model = rig.model().clone();
    assert!(StoreModel::read_from(rig.store.as_ref().expect("open")) == model);
    for (log, (_, end, batches)) in &model.logs {
        for from in [0, end / 2, *end - 1, *end] {
            let expected = batches.iter().find(|batch| batch.header.last_offset() >= from).cloned();
            let read = rig.store().read(*log, from, 1).expect("readable");
            assert!(read == expected.into_iter().collect::<Vec<_>>(), "one batch from {from}");
        }
    }
}

/// Little in memory, flushes all the time.
fn eager_options() -> StoreOptions {
    StoreOptions {
        hot_bytes: 10_000,
        flush_bytes: 20_000,
        backlog_bytes: 20_000,
        flush_interval: Duration::from_millis(2),
        ..StoreOptions::default()
    }
}

/// Little in memory, and all the rest in the journal, as while a broker is busy.
fn busy_options() -> StoreOptions {
    StoreOptions {
        backlog_bytes: u64::MAX,
        flush_interval: Duration::from_hours(1),
        ..eager_options()
    }
}

/// The same while nothing is flushed because too much comes: it is synced instead.
fn flooded_options() -> StoreOptions {
    let busy_interval = Duration::from_millis(2);
    StoreOptions {
        backlog_bytes: 20_000,
        peak_load_bytes: 0,
        cached_bytes: 50_000,
        busy_interval,
        ..busy_options()
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 40, ..ProptestConfig::default() })]

    #[test]
    fn a_store_with_files_is_the_model(actions in prop::collection::vec(arb_action(), 1..60), sync in any::<bool>()) {
        let directory = tempfile::tempdir().expect("a directory");
        let durability = if sync { Durability::Sync } else { Durability::Process };
        check_against_model(Some(directory.path()), &StoreOptions { durability, ..eager_options() }, &actions);
    }

    #[test]
    fn a_store_with_files_that_seldom_flushes_is_the_model(actions in prop::collection::vec(arb_action(), 1..60)) {
        let directory = tempfile::tempdir().expect("a directory");
        let actions: Vec<StoreAction> = actions.into_iter().filter(|arb_action| !matches!(arb_action, StoreAction::AwaitFlush)).collect();
        check_against_model(Some(directory.path()), &StoreOptions::default(), &actions);
    }

    #[test]
    fn a_store_whose_journal_exceeds_its_memory_matches_the_model(
        actions in prop::collection::vec(arb_action(), 1..80),
        is_flushed_at_times in any::<bool>(),
    ) {
        let directory = tempfile::tempdir().expect("a directory");
        let options = match is_flushed_at_times {
            // Refused room is what makes it flush.
            true => StoreOptions { max_unflushed_bytes: 300_000, ..busy_options() },
            false => busy_options(),
        };
        let actions: Vec<StoreAction> = actions.into_iter().filter(|arb_action| !matches!(arb_action, StoreAction::AwaitFlush)).collect();
        check_against_model(Some(directory.path()), &options, &actions);
    }

    #[test]
    fn a_store_in_a_flood_is_the_model(actions in prop::collection::vec(arb_action(), 1..80), is_narrow in any::<bool>()) {
        let directory = tempfile::tempdir().expect("a directory");
        let max_unflushed_bytes = if is_narrow { 300_000 } else { u64::MAX };
        let actions: Vec<StoreAction> = actions.into_iter().filter(|arb_action| !matches!(arb_action, StoreAction::AwaitFlush)).collect();
        check_against_model(Some(directory.path()), &StoreOptions { max_unflushed_bytes, ..flooded_options() }, &actions);
    }

    #[test]
    fn a_store_in_memory_is_the_model(actions in prop::collection::vec(arb_action(), 1..120)) {
        check_against_model(None, &StoreOptions { durability: Durability::Memory, ..StoreOptions::default() }, &actions);
    }
}

fn create_filled_log(rig: &mut StoreHarness, batches: i64) {
    rig.step(&StoreAction::Create);
    for n in 0..batches {
        rig.write(StorageOp::Append { log: LogId(0), batch: batch(n * 10, 10, 1_000) });
    }
}

#[test]
fn a_flipped_byte_costs_the_damaged_record_and_nothing_before_it() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut rig = StoreHarness::new(Some(directory.path()), StoreOptions::default());
    create_filled_log(&mut rig, 5);
    rig.persist(true);
    drop(rig.store.take());
    assert!(corrupt_journal_tail(directory.path()).expect("readable"));
    rig.open(None);
    assert_eq!(rig.store().log_summaries()[0].end_offset, 40);
    rig.write(StorageOp::Append { log: LogId(0), batch: batch(40, 1, 10) });
    rig.persist(false);
    drop(rig.store.take());
    rig.open(None);
    assert_eq!(
        rig.store().log_summaries()[0].end_offset,
        41,
        "what is written behind a damaged end is found again"
    );
}

#[test]
fn a_damaged_batch_is_refused_by_its_crc_and_the_others_are_read() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut rig = StoreHarness::new(Some(directory.path()), StoreOptions::default());
    create_filled_log(&mut rig, 5);
    rig.persist(true);
    // Closing flushes everything.
    rig.store.take().expect("open").close().expect("closed");
    rig.open(None);
    let control = rig.store().fault_control();
    assert_eq!(control.corrupt_flushed_batch(LogId(0), Some(25)).expect("a database"), Some(20));
    assert_eq!(control.corrupt_flushed_batch(LogId(0), Some(99)).expect("a database"), None);
    let error = rig.store().read(LogId(0), 20, 1).expect_err("damaged");
    assert_eq!(error.damaged, Some(20..30), "{error}");
    assert_eq!(rig.store().read(LogId(0), 30, 1).expect("whole")[0].header.base_offset, 30);
    assert_eq!(
        control.corrupt_flushed_batch(LogId(0), None).expect("a database"),
        Some(40),
        "without an offset it is the last one"
    );
    assert!(rig.store().read(LogId(0), 40, 1).is_err());
}

#[test]
fn a_batch_that_only_the_journal_holds_is_read_there_and_checked() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut rig = StoreHarness::new(Some(directory.path()), busy_options());
    create_filled_log(&mut rig, 40);
    rig.persist(false);
    // What was journaled before leaves the memory with the next write.
    rig.persist(false);
    let files = std::fs::read_dir(directory.path())
        .expect("a directory")
        .map(|file| file.expect("a file").path());
    let first =
        files.filter(|path| path.to_string_lossy().contains("journal-")).min().expect("a segment");
    let mut bytes = std::fs::read(&first).expect("readable");
    // In the middle of the first batch.
    bytes[600] ^= 1;
    std::fs::write(&first, bytes).expect("written");
    assert_eq!(rig.store().read(LogId(0), 0, 1).expect_err("damaged").damaged, Some(0..10));
    assert_eq!(rig.store().read(LogId(0), 10, 1).expect("whole"), [batch(10, 10, 1_000)]);
    assert_eq!(rig.store().fault_control().flush_count(), 0);
}

#[test]
fn a_stop_with_much_to_flush_leaves_it_in_the_journal_and_counts_as_clean() {
    let directory = tempfile::tempdir().expect("a directory");
    let options = StoreOptions {
        flush_bytes: 64 * 1024,
        flush_interval: Duration::from_hours(1),
        ..StoreOptions::default()
    };
    let mut rig = StoreHarness::new(Some(directory.path()), options);
    create_filled_log(&mut rig, 40);
    rig.persist(false);
    assert!(
        rig.store().fault_control().store_size_bytes() > 40_000,
        "what only the journal has counts"
    );
    let memory = rig.store.take().expect("open").close().expect("closes");
    let files =
        std::fs::read_dir(directory.path()).expect("a directory").map(|file| file.expect("a file"));
    let journaled: u64 = files
        .filter(|file| file.file_name().to_string_lossy().starts_with("journal-"))
        .map(|file| file.metadata().expect("a file").len())
        .sum();
    assert!(journaled > 40_000, "the writes are in the journal");
    rig.open(memory);
    assert!(rig.store().was_closed_cleanly());
    assert_eq!(StoreModel::read_from(rig.store.as_ref().expect("open")), *rig.model());
    assert_eq!(rig.store().synced_end_offset(LogId(0)), Some(400), "and safe from a loss of power");
}

#[test]
fn a_log_that_is_made_in_the_place_of_a_deleted_one_keeps_its_records() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut rig = StoreHarness::new(Some(directory.path()), StoreOptions::default());
    create_filled_log(&mut rig, 3);
    rig.close();
    rig.write(StorageOp::DeleteLog { log: LogId(0) });
    rig.next_log = 0;
    create_filled_log(&mut rig, 2);
    // One flush has all of it.
    rig.close();
    assert_eq!(StoreModel::read_from(rig.store.as_ref().expect("open")), *rig.model());
    assert_eq!(rig.store().log_summaries()[0].end_offset, 20);
}

/// A synced write may wait long for its flush. A later one needs a sync soon, because a power loss
/// would take it.
#[test]
fn a_write_after_synced_ones_soon_survives_a_power_loss_without_a_flush() {
    // A synced write waits for 30 intervals, which has to be longer than this test waits.
    let flush_interval = TIMEOUT / 20;
    let options = StoreOptions { flush_interval, ..StoreOptions::default() };
    let directory = tempfile::tempdir().expect("a directory");
    let mut rig = StoreHarness::new(Some(directory.path()), options);

    // The second write has to bypass the journal's thread. It does so only if that thread does not
    // use the journal, so the thread pauses after the first one.
    let journal_pause = Arc::clone(&rig.journal_pause);
    let paused = journal_pause.lock();
    create_filled_log(&mut rig, 1);
    rig.persist(true);

    rig.write(StorageOp::Append { log: LogId(0), batch: batch(10, 10, 100) });
    let seq = rig.seq + 1;
    assert!(rig.store().persist(seq, false), "the write is journaled on this thread");
    let control = rig.store().fault_control();
    assert_eq!(control.flush_count(), 0);

    drop(paused);
    eventually("the sync", || (rig.store().synced_end_offset(LogId(0)) == Some(20)).then_some(()));
    assert_eq!(control.flush_count(), 0);

    rig.store.take().expect("open").crash(CrashKind::PowerLoss).expect("the files are cut");
    rig.open(None);
    assert_eq!(rig.store().log_summaries()[0].end_offset, 20);
}

#[test]
fn a_full_disk_fails_the_store_until_it_is_opened_again() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut rig = StoreHarness::new(Some(directory.path()), StoreOptions::default());
    create_filled_log(&mut rig, 1);
    rig.persist(false);
    let control = rig.store().fault_control();
    control.set_disk_full(true);
    rig.store().write(StorageOp::Append { log: LogId(0), batch: batch(10, 10, 1_000) });
    assert!(!rig.store().persist(2, true));
    let note = rig.notes.recv_timeout(TIMEOUT).expect("a note");
    assert_matches!(note, StorageThreadEvent::Failed { .. });
    assert!(control.failure_reason().is_some());
    control.set_disk_full(false);
    assert!(
        rig.store.take().expect("open").close().is_err(),
        "a failed store is not cleanly closed"
    );
    rig.open(None);
    assert!(!rig.store().was_closed_cleanly());
    assert_eq!(rig.store().log_summaries()[0].end_offset, 10);
}

#[test]
fn a_full_tail_applies_backpressure_and_notifies_of_free_capacity() {
    let directory = tempfile::tempdir().expect("a directory");
    let options = StoreOptions {
        max_unflushed_bytes: 3_000,
        flush_interval: Duration::from_mins(1),
        ..StoreOptions::default()
    };
    let mut rig = StoreHarness::new(Some(directory.path()), options);
    create_filled_log(&mut rig, 1);
    rig.persist(false);
    assert!(rig.store().has_client_write_capacity());
    rig.write(StorageOp::Append { log: LogId(0), batch: batch(10, 10, 1_000) });
    rig.persist(false);
    assert!(
        rig.store().has_write_capacity() && !rig.store().has_client_write_capacity(),
        "clients wait before replicas do"
    );
    rig.options.flush_bytes = 4_000;
    drop(rig.store.take());
    rig.open(None);
    // It exceeds the limit alone, since the store may have flushed what it has recovered.
    rig.write(StorageOp::Append { log: LogId(0), batch: batch(20, 10, 4_500) });
    assert!(!rig.store().has_write_capacity());
    rig.persist(false);
    loop {
        // Other notes may come before, also that of the recovered writes' flush.
        let note = rig.notes.recv_timeout(TIMEOUT).expect("a note");
        if note == StorageThreadEvent::HasCapacity && rig.store().has_write_capacity() {
            break;
        }
    }
}

#[test]
fn a_memory_store_reports_bytes_beyond_its_limit() {
    let options = StoreOptions { durability: Durability::Memory, ..StoreOptions::default() };
    let mut rig = StoreHarness::new(None, options);
    rig.open(Some(MemoryStore::new(Some(4_000))));
    rig.history = vec![StoreModel::default()];
    create_filled_log(&mut rig, 6);
    let excess = 6 * (1_000 + 61) - 4_000;
    assert_eq!(rig.store().bytes_over_limit(), excess);
    assert!(!rig.store().has_write_capacity());
    rig.write(StorageOp::Trim { log: LogId(0), start_offset: 30 });
    rig.persist(false);
    assert_eq!(rig.notes.try_recv(), Ok(StorageThreadEvent::HasCapacity));
    assert!(rig.store().has_write_capacity() && rig.store().bytes_over_limit() == 0);
}
