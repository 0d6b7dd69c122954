//! A replica's log as its store has it, for observers of a broker that cannot report it.

use crate::io::{LogReader, StoreLogSummary};
use crate::log::epochs::LeaderEpochCache;
use crate::log::future_marker::current_logs;
use crate::log::partition_log::epochs_key;
use kafkarium_protocol::ids::{LogId, PartitionId};

/// The offsets and leader epochs of a stored log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredLog {
    pub log: LogId,
    pub partition: PartitionId,
    pub start_offset: i64,
    pub end_offset: i64,
    /// The leader epochs with their first offsets, the oldest first.
    pub epochs: Vec<(i32, i64)>,
}

impl StoredLog {
    /// Reads the current log of each partition. It reads no batch, because an epoch is stored
    /// before its first one.
    pub fn read_all(store: &dyn LogReader) -> Vec<StoredLog> {
        current_logs(store).iter().map(|summary| StoredLog::read(store, summary)).collect()
    }

    fn read(store: &dyn LogReader, summary: &StoreLogSummary) -> StoredLog {
        let stored = store.meta_value(&epochs_key(summary.log));
        let mut cache = stored.and_then(LeaderEpochCache::decode).unwrap_or_default();

        // The stored epochs can be older than the log start offset, and than the last truncation.
        cache.truncate_from_start(summary.start_offset);
        let mut log = StoredLog {
            log: summary.log,
            partition: summary.partition,
            start_offset: summary.start_offset,
            end_offset: summary.end_offset,
            epochs: cache.entries().iter().map(|entry| (entry.epoch, entry.start_offset)).collect(),
        };
        log.truncate(summary.end_offset);
        log
    }

    /// Sets the end of the log, and drops the epochs that begin after it.
    pub fn truncate(&mut self, end_offset: i64) {
        self.end_offset = end_offset;
        self.epochs.retain(|(_, start_offset)| *start_offset <= end_offset);
    }
}
