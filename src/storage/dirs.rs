//! The store of a broker with several log directories (`log.dirs`): each directory has a store of
//! its own, and an operation goes to the one that its log or named value is in.
//!
//! Invariants: a step counts as persisted when every directory that it wrote to has persisted it,
//! and all earlier steps. The first directory knows how many there are, so one that is missing
//! counts as lost, not as empty. Loss markers are read from every directory, and removed in all.
//!
//! Not here: the choice of a log's directory (`engine/replica/log_dirs.rs`).

use crate::disk::DiskStore;
use crate::memory::unknown_log_error;
use crate::{CrashKind, StorageThreadEvent, StoreError, StoreEventCallback, StoreOptions, files};
use bytes::Bytes;
use kafkarium_engine::data_loss::StoreDataLoss;
use kafkarium_engine::io::{
    LogReadError, LogReader, LogStore, StorageOp, StoreLogSummary, dir_of_meta_key,
};
use kafkarium_protocol::batch::{Batch, BatchHeader};
use kafkarium_protocol::ids::{LogDirNumber, LogId};
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

/// The named value with the number of directories.
const DIR_COUNT_KEY: &str = "log-dir/1/count";

/// The folder of a log directory, in that of its broker.
pub(crate) fn log_dir_path(directory: &Path, dir: LogDirNumber) -> PathBuf {
    match dir {
        LogDirNumber::FIRST => directory.to_owned(),
        LogDirNumber(number) => directory.join(format!("log-dir-{number}")),
    }
}

/// The folders of all log directories that a broker has.
pub(crate) fn existing_log_dirs(directory: &Path) -> impl Iterator<Item = PathBuf> {
    let others = LogDirNumber::first_n(LogDirNumber::MAX)
        .skip(1)
        .map(|dir| log_dir_path(directory, dir))
        .filter(|folder| folder.exists());
    std::iter::once(directory.to_owned()).chain(others)
}

/// Whether a folder has no files, as the mount point of a missing disk, or a new volume.
pub(crate) fn is_empty_dir(folder: &Path) -> bool {
    let mut entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    entries.all(|entry| files::is_system_entry(&entry.file_name().to_string_lossy()))
}

/// The steps that are not persisted yet.
#[derive(Debug, Default)]
struct MultiDirPersistTracker {
    /// By directory, in order.
    waiting: Vec<VecDeque<u64>>,
    /// The last step of all.
    last: u64,
    /// The last one that was reported.
    reported: u64,
}

impl MultiDirPersistTracker {
    /// A directory has persisted everything up to a step. Returns the step to report, if there is
    /// one.
    fn mark_persisted(&mut self, index: usize, seq: u64) -> Option<u64> {
        while self.waiting[index].front().is_some_and(|first| *first <= seq) {
            self.waiting[index].pop_front();
        }
        let first = self.waiting.iter().filter_map(VecDeque::front).min();
        let safe = first.map_or(self.last, |first| first - 1);
        (safe > self.reported).then(|| {
            self.reported = safe;
            safe
        })
    }
}

/// A broker's store with one [`DiskStore`] for each log directory.
pub(crate) struct MultiDirStore {
    stores: Vec<DiskStore>,
    /// The directories that were written to since the last persist.
    written: Vec<bool>,
    progress: Arc<Mutex<MultiDirPersistTracker>>,
}

impl MultiDirStore {
    /// Opens or creates the stores.
    ///
    /// # Errors
    /// If one cannot be read, or is in use.
    pub(crate) fn open(
        directory: &Path,
        options: &StoreOptions,
        notify: &StoreEventCallback,
    ) -> Result<MultiDirStore, StoreError> {
        let count = usize::from(options.log_dirs);
        let progress = MultiDirPersistTracker {
            waiting: vec![VecDeque::new(); count],
            ..MultiDirPersistTracker::default()
        };
        let progress = Arc::new(Mutex::new(progress));
        let mut stores =
            MultiDirStore { stores: Vec::new(), written: vec![false; count], progress };

        // They may share a disk, and do share the memory.
        let part = u64::from(options.log_dirs);
        let max_unflushed_bytes = options.max_unflushed_bytes / part;
        let hot_bytes = options.hot_bytes / part;
        let options = StoreOptions {
            max_unflushed_bytes,
            hot_bytes,
            cached_bytes: options.cached_bytes / part,
            ..options.clone()
        };

        for dir in LogDirNumber::first_n(options.log_dirs) {
            let folder = log_dir_path(directory, dir);
            // An empty directory that existed at the last start has lost its disk.
            let is_new = dir != LogDirNumber::FIRST && is_empty_dir(&folder);
            let is_missing = is_new && dir.0 <= stores.previous_dir_count();
            if is_missing {
                stores.mark_dir_lost(dir, &folder)?;
            }

            let mut store = DiskStore::open(
                &folder,
                options.clone(),
                stores.build_event_callback(dir, notify),
            )?;
            if is_new && !is_missing {
                store.assume_clean_shutdown();
            }
            stores.stores.push(store);
        }

        if stores.previous_dir_count() != options.log_dirs {
            stores.write(StorageOp::PutMeta {
                key: DIR_COUNT_KEY.to_owned(),
                value: Bytes::from(vec![options.log_dirs]),
            });
        }
        Ok(stores)
    }

    /// How many directories there were at the last start; 0 before the first.
    fn previous_dir_count(&self) -> u8 {
        self.stores
            .first()
            .and_then(|first| first.meta_value(DIR_COUNT_KEY))
            .and_then(|value| value.first().copied())
            .unwrap_or(0)
    }

    /// Stores the loss marker in the first directory, before the missing one gets files and is not
    /// empty any more.
    fn mark_dir_lost(&mut self, dir: LogDirNumber, folder: &Path) -> Result<(), StoreError> {
        let reason = format!("log directory {} was empty: {}", dir.0, folder.display());
        let first = &mut self.stores[0];
        StoreDataLoss { everything: Some(reason), ..StoreDataLoss::default() }
            .to_ops()
            .into_iter()
            .for_each(|op| first.write(op));
        first.sync_at_start()
    }

    fn write_to_dir(&mut self, index: usize, op: StorageOp) {
        if let Some(store) = self.stores.get_mut(index) {
            store.write(op);
            self.written[index] = true;
        }
    }

    /// The callback for the events of a directory's threads.
    fn build_event_callback(
        &self,
        dir: LogDirNumber,
        notify: &StoreEventCallback,
    ) -> StoreEventCallback {
        let progress = Arc::clone(&self.progress);
        let notify = Arc::clone(notify);
        Arc::new(move |event| match event {
            StorageThreadEvent::Persisted { seq } => {
                // Reported under the lock, so that the numbers arrive in order.
                let mut progress = progress.lock();
                if let Some(seq) = progress.mark_persisted(dir.index(), seq) {
                    notify(StorageThreadEvent::Persisted { seq });
                }
            }
            StorageThreadEvent::HasCapacity | StorageThreadEvent::DiskSpaceChanged => notify(event),
            StorageThreadEvent::Failed { reason } => notify(StorageThreadEvent::Failed {
                reason: format!("log directory {}: {reason}", dir.0),
            }),
        })
    }

    /// As `BrokerStore::persist`.
    pub(crate) fn persist(&mut self, seq: u64, sync: bool) -> bool {
        let written: Vec<usize> = (0..self.stores.len())
            .filter(|index| std::mem::take(&mut self.written[*index]))
            .collect();
        {
            let mut progress = self.progress.lock();
            progress.last = seq;
            written.iter().for_each(|index| progress.waiting[*index].push_back(seq));
        }
        let mut is_safe = false;
        for index in written {
            if self.stores[index].persist(seq, sync) {
                is_safe |= self.progress.lock().mark_persisted(index, seq) == Some(seq);
            }
        }
        is_safe
    }

    /// Closes all stores.
    ///
    /// # Errors
    /// If a disk has failed.
    pub(crate) fn close(self) -> Result<(), StoreError> {
        let closed: Vec<Result<(), StoreError>> =
            self.stores.into_iter().map(DiskStore::close).collect();
        closed.into_iter().collect()
    }

    /// Ends all stores at once.
    ///
    /// # Errors
    /// If the files cannot be truncated.
    pub(crate) fn crash(self, how: CrashKind) -> Result<Vec<StoreLogSummary>, StoreError> {
        let crashed: Result<Vec<Vec<StoreLogSummary>>, StoreError> =
            self.stores.into_iter().map(|store| store.crash(how)).collect();
        Ok(crashed?.concat())
    }

    pub(crate) fn stores(&self) -> &[DiskStore] {
        &self.stores
    }

    fn store_for_log(&self, log: LogId) -> Result<&DiskStore, LogReadError> {
        self.stores.get(log.dir().index()).ok_or_else(|| unknown_log_error(log))
    }
}

impl LogReader for MultiDirStore {
    fn log_summaries(&self) -> Vec<StoreLogSummary> {
        self.stores.iter().flat_map(DiskStore::log_summaries).collect()
    }

    fn read(&self, log: LogId, from: i64, max_bytes: usize) -> Result<Vec<Batch>, LogReadError> {
        self.store_for_log(log)?.read(log, from, max_bytes)
    }

    fn read_timed(
        &self,
        log: LogId,
        from: i64,
        max_bytes: usize,
        time_left: &mut Duration,
    ) -> Result<Vec<Batch>, LogReadError> {
        self.store_for_log(log)?.read_timed(log, from, max_bytes, time_left)
    }

    fn scan_headers(
        &self,
        log: LogId,
        from: i64,
        visit: &mut dyn FnMut(&BatchHeader) -> ControlFlow<()>,
    ) -> Result<(), LogReadError> {
        self.store_for_log(log)?.scan_headers(log, from, visit)
    }

    fn meta_value(&self, key: &str) -> Option<Bytes> {
        match dir_of_meta_key(key) {
            Some(dir) => self.stores.get(dir.index())?.meta_value(key),
            None => self.stores.iter().find_map(|store| store.meta_value(key)),
        }
    }

    fn meta_keys(&self, prefix: &str) -> Vec<String> {
        let mut keys: Vec<String> =
            self.stores.iter().flat_map(|store| store.meta_keys(prefix)).collect();
        keys.sort_unstable();
        keys.dedup();
        keys
    }

    fn has_write_capacity(&self) -> bool {
        self.stores.iter().all(DiskStore::has_write_capacity)
    }

    fn is_disk_full(&self, log: LogId) -> bool {
        self.store_for_log(log).is_ok_and(|store| store.is_disk_full(log))
    }

    fn was_closed_cleanly(&self) -> bool {
        self.stores.iter().all(DiskStore::was_closed_cleanly)
    }
}

impl LogStore for MultiDirStore {
    fn write(&mut self, op: StorageOp) {
        match op.dir() {
            Some(dir) => self.write_to_dir(dir.index(), op),
            None => (0..self.stores.len()).for_each(|index| self.write_to_dir(index, op.clone())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_protocol::ids::{PartitionId, TopicId};
    use kafkarium_protocol::records::BatchBuilder;
    use std::sync::mpsc::{Receiver, channel};

    fn open(directory: &Path) -> (MultiDirStore, Receiver<StorageThreadEvent>) {
        let (sender, events) = channel();
        let sender = Mutex::new(sender);
        let notify: StoreEventCallback = Arc::new(move |event| drop(sender.lock().send(event)));
        let options = StoreOptions { log_dirs: 3, ..StoreOptions::default() };
        (MultiDirStore::open(directory, &options, &notify).expect("opens"), events)
    }

    fn await_seq(events: &Receiver<StorageThreadEvent>, expected: u64) {
        while events.recv_timeout(Duration::from_secs(30)).expect("persisted")
            != (StorageThreadEvent::Persisted { seq: expected })
        {}
    }

    fn log_in(dir: u8) -> LogId {
        LogId::new(LogDirNumber(dir), u64::from(dir))
    }

    fn write_everywhere(store: &mut MultiDirStore) {
        for dir in 1..=3 {
            let log = log_in(dir);
            let partition = PartitionId::new(TopicId(uuid::Uuid::from_u128(7)), i32::from(dir));
            store.write(StorageOp::CreateLog { log, partition, topic: "orders".to_owned() });
            let batch =
                BatchBuilder::new().with_keyless_record(1, &[dir]).build().expect("a batch");
            store.write(StorageOp::Append { log, batch });
            store.write(StorageOp::PutMeta {
                key: format!("log/{}/epochs", log.0),
                value: Bytes::from(vec![dir]),
            });
        }
    }

    #[test]
    fn a_step_is_persisted_when_every_directory_has_it() {
        let mut progress = MultiDirPersistTracker {
            waiting: vec![[1, 2].into(), [2, 3].into()],
            last: 3,
            reported: 0,
        };
        assert_eq!((progress.mark_persisted(1, 2), progress.mark_persisted(0, 1)), (None, Some(1)));
        assert_eq!(
            (
                progress.mark_persisted(0, 2),
                progress.mark_persisted(1, 3),
                progress.mark_persisted(1, 3)
            ),
            (Some(2), Some(3), None)
        );
    }

    #[test]
    fn each_log_is_in_its_directory_and_is_found_again() {
        let directory = tempfile::tempdir().expect("a folder");
        let (mut store, events) = open(directory.path());
        write_everywhere(&mut store);
        if !store.persist(1, true) {
            await_seq(&events, 1);
        }
        store.crash(CrashKind::PowerLoss).expect("ends");
        let (store, _notes) = open(directory.path());
        assert_eq!(
            store.log_summaries().iter().map(|info| info.log).collect::<Vec<_>>(),
            [log_in(1), log_in(2), log_in(3)]
        );
        for (index, dir) in (1..=3).enumerate() {
            assert_eq!(store.read(log_in(dir), 0, 1).expect("readable").len(), 1);
            assert_eq!(
                store.meta_value(&format!("log/{}/epochs", log_in(dir).0)),
                Some(Bytes::from(vec![dir]))
            );
            assert_eq!(store.stores[index].log_summaries().len(), 1, "the others do not have it");
        }
        assert_eq!(StoreDataLoss::read(&store), StoreDataLoss::default());
        store.close().expect("closes");
        assert!(open(directory.path()).0.was_closed_cleanly());
    }

    #[test]
    fn a_missing_directory_is_recorded_as_lost() {
        let directory = tempfile::tempdir().expect("a folder");
        let (mut store, events) = open(directory.path());
        write_everywhere(&mut store);
        if !store.persist(1, false) {
            await_seq(&events, 1);
        }
        store.close().expect("closes");
        std::fs::remove_dir_all(log_dir_path(directory.path(), LogDirNumber(2))).expect("removed");
        let (store, _notes) = open(directory.path());
        let reason = StoreDataLoss::read(&store).everything.expect("a loss");
        assert!(reason.contains("log directory 2"), "{reason}");
        assert_eq!(store.log_summaries().len(), 2);
    }
}
