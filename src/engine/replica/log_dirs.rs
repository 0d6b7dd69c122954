//! The log directories of a broker (`log.dirs`): the directory and the id of each new log
//! (`LogManager.getOrCreateLog`).
//!
//! Invariant: the id of a log is never reused, also after its deletion.
//!
//! Not here: moves between directories (`moves.rs`).

use super::ReplicaManager;
use crate::io::{Ctx, LogReader, StorageOp, dir_meta_key};
use bytes::{Buf, Bytes};
use kafkarium_protocol::ids::{LogDirNumber, LogId};

/// The name of the last log's number, in the directory of each deleted log.
const LAST_LOG_KEY: &str = "replica/last-log";

/// The log directories of a broker: the number of logs in each, and the last log id.
#[derive(Debug, Clone, Default)]
pub(super) struct LogDirAllocator {
    /// The number of the last log, in any directory.
    last_log: u64,
    /// The same as each directory has it in its store.
    stored_last_log: [u64; LogDirNumber::MAX as usize],
    /// How many logs each directory has.
    log_counts: [usize; LogDirNumber::MAX as usize],
}

impl LogDirAllocator {
    /// Reads the stored last log ids. [`LogDirAllocator::add_log`] adds the store's logs.
    pub(crate) fn recover(read: &dyn LogReader) -> LogDirAllocator {
        let mut dirs = LogDirAllocator::default();
        for dir in LogDirNumber::first_n(LogDirNumber::MAX) {
            let stored = read
                .meta_value(&dir_meta_key(dir, LAST_LOG_KEY))
                .filter(|value| value.len() == size_of::<u64>());
            dirs.stored_last_log[dir.index()] = stored.map_or(0, |mut value| value.get_u64());
        }
        dirs.last_log = dirs.stored_last_log.iter().copied().max().unwrap_or(0);
        dirs
    }

    /// Counts a log that the store has.
    pub(crate) fn add_log(&mut self, log: LogId) {
        self.reserve_id(log);
        self.log_counts[log.dir().index()] += 1;
    }

    /// An id was assigned, whether or not its log exists.
    pub(crate) fn reserve_id(&mut self, log: LogId) {
        self.last_log = self.last_log.max(log.number());
    }

    /// The id of a new log in a directory.
    pub(crate) fn allocate_log_id(&mut self, dir: LogDirNumber) -> LogId {
        self.last_log += 1;
        self.log_counts[dir.index()] += 1;
        LogId::new(dir, self.last_log)
    }

    /// Of the first directories the one with the fewest logs (`LogManager.nextLogDirs`).
    pub(crate) fn dir_with_fewest_logs(&self, count: u8) -> LogDirNumber {
        LogDirNumber::first_n(count)
            .min_by_key(|dir| self.log_counts[dir.index()])
            .unwrap_or(LogDirNumber::FIRST)
    }

    /// The number of the last log.
    #[cfg(test)]
    pub(crate) fn last_log_number(&self) -> u64 {
        self.last_log
    }
}

impl ReplicaManager {
    /// Before a log is deleted: writes the number of the last one. If that one is deleted, a
    /// restart would assign its number again.
    pub(super) fn prepare_log_deletion(&mut self, cx: &mut Ctx, log: LogId) {
        let index = log.dir().index();
        self.dirs.log_counts[index] = self.dirs.log_counts[index].saturating_sub(1);

        let last = self.dirs.last_log;
        if self.dirs.stored_last_log[index] != last {
            self.dirs.stored_last_log[index] = last;
            let value = Bytes::copy_from_slice(&last.to_be_bytes());
            cx.write(StorageOp::PutMeta { key: dir_meta_key(log.dir(), LAST_LOG_KEY), value });
        }
    }
}
