//! The marks that distinguish the future logs of a store from its current ones (KIP-113).
//!
//! Not here: copying a log to another directory (`replica/moves.rs`).

use crate::io::{DIR_META_PREFIX, LogReader, StoreLogSummary};
use kafkarium_protocol::ids::{LogId, PartitionId};
use std::collections::{BTreeMap, BTreeSet};

/// The name of a future log's mark in its directory; the log's id follows.
const FUTURE_PREFIX: &str = "future/";

/// The named value that marks a log as a future one.
pub fn future_marker_key(log: LogId) -> String {
    format!("{DIR_META_PREFIX}{}/{FUTURE_PREFIX}{}", log.dir().0, log.0)
}

/// The log that a named value marks as a future one.
pub fn parse_future_marker_key(key: &str) -> Option<LogId> {
    let (_dir, name) = key.strip_prefix(DIR_META_PREFIX)?.split_once('/')?;
    name.strip_prefix(FUTURE_PREFIX)?.parse().ok().map(LogId)
}

/// The future logs of a store, with those that were never created.
pub(crate) fn future_log_ids(read: &dyn LogReader) -> BTreeSet<LogId> {
    read.meta_keys(DIR_META_PREFIX).iter().filter_map(|key| parse_future_marker_key(key)).collect()
}

/// The current logs of a store, without future and replaced ones.
pub fn current_logs(read: &dyn LogReader) -> Vec<StoreLogSummary> {
    let logs = read.log_summaries();
    let future_ids = future_log_ids(read);

    // Numbers rise, so of several logs of a partition the one with the highest has replaced the
    // others.
    let mut latest: BTreeMap<PartitionId, LogId> = BTreeMap::new();
    for info in logs.iter().filter(|info| !future_ids.contains(&info.log)) {
        let log = latest.entry(info.partition).or_insert(info.log);
        if info.log.number() > log.number() {
            *log = info.log;
        }
    }

    logs.into_iter().filter(|info| latest.get(&info.partition) == Some(&info.log)).collect()
}
