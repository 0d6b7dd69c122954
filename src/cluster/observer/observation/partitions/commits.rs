//! The records of a partition that any leader has committed.
//!
//! A new leader begins with a lower high watermark than its predecessor, and after an unclean
//! election other records have the same offsets. So a commit is kept by leader epoch: all logs that
//! have an epoch are the same up to its end (KIP-101).
//!
//! Invariant: a commit is never taken back.
//!
//! Not here: the high watermark of the present leader (`partition`).

use super::partition::ObservedPartition;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use serde::{Deserialize, Serialize};
use std::ops::Range;
use std::sync::Arc;

/// How many leader epochs are kept before the newest.
const EARLIER_EPOCHS_MAX: usize = 16;

/// The committed records of one replica.
#[derive(Debug, Clone)]
pub struct CommittedLog {
    pub broker: BrokerId,
    pub partition: PartitionId,
    /// From the log start offset to the end of what any leader has committed.
    pub offsets: Range<i64>,
    /// The leader epochs with their first offsets, the oldest first.
    pub epochs: Vec<(i32, i64)>,
}

/// For each of the last leader epochs, the offset below which a log with that epoch is committed.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct CommittedEpochs {
    /// It changes with every commit, and so needs no allocation.
    newest: Option<(i32, i64)>,
    /// The oldest first. Recorded states share them.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "crate::once::option")]
    earlier: Option<Arc<Vec<(i32, i64)>>>,
}

impl CommittedEpochs {
    pub(crate) fn is_empty(&self) -> bool {
        self.newest.is_none()
    }

    /// Notes the high watermark of a log with these epochs, each with its first offset.
    pub(super) fn record_log(&mut self, epochs: &[(i32, i64)], high_watermark: i64) {
        for (epoch, end) in epoch_ends(epochs, high_watermark).take(EARLIER_EPOCHS_MAX) {
            self.record(epoch, end);
        }
    }

    /// Notes that the log of the leader of an epoch is committed below an offset.
    pub fn record(&mut self, epoch: i32, end: i64) {
        if end <= self.end_of(epoch) {
            return;
        }

        let commit = (epoch, end);
        let newest = self.newest.unwrap_or(commit);
        self.newest = Some(newest.max(commit));
        if newest.0 == epoch {
            return;
        }

        let older = newest.min(commit);
        let earlier = Arc::make_mut(self.earlier.get_or_insert_default());
        match earlier.binary_search_by_key(&older.0, |(known, _)| *known) {
            Ok(index) => earlier[index] = older,
            Err(index) => earlier.insert(index, older),
        }
        if earlier.len() > EARLIER_EPOCHS_MAX {
            earlier.remove(0);
        }
    }

    /// The offset below which the records of a log with these epochs are committed.
    pub fn end_in_log(&self, epochs: &[(i32, i64)], log_end: i64) -> i64 {
        let ends = epoch_ends(epochs, log_end).map(|(epoch, end)| end.min(self.end_of(epoch)));
        ends.max().unwrap_or(0)
    }

    /// The last high watermark in the newest epoch.
    pub fn newest_end(&self) -> i64 {
        self.newest.map_or(0, |(_, end)| end)
    }

    fn end_of(&self, epoch: i32) -> i64 {
        let earlier = self.earlier.iter().flat_map(|earlier| earlier.iter().rev());
        let found = self.newest.iter().chain(earlier).find(|(known, _)| *known == epoch);
        found.map_or(0, |(_, end)| *end)
    }
}

impl ObservedPartition {
    /// The offset at which the lag of a group ends: the last high watermark, or what earlier
    /// leaders have committed in the leader's log if that is more.
    pub(crate) fn lag_end_offset(&self) -> Option<i64> {
        let committed = self.state.leader.map_or(0, |leader| self.committed_end(leader));
        Some(self.high_watermark?.max(committed))
    }

    /// The replica of the leader if that is among `readable`, or else the one of them with the most
    /// committed records.
    pub(crate) fn committed_log(
        &self,
        readable: impl Fn(BrokerId) -> bool,
    ) -> Option<CommittedLog> {
        let brokers = self.state.replicas.iter().copied().filter(|broker| readable(*broker));
        let broker =
            brokers.max_by_key(|id| (Some(*id) == self.state.leader, self.committed_end(*id)))?;

        let report = self.replica_report(broker)?;
        Some(CommittedLog {
            broker,
            partition: self.id,
            offsets: report.log_start..self.committed_end(broker),
            epochs: report.epochs.as_deref().cloned().unwrap_or_default(),
        })
    }
}

/// Each epoch with the offset at which it ends, at most `limit`, the newest first.
fn epoch_ends(epochs: &[(i32, i64)], limit: i64) -> impl Iterator<Item = (i32, i64)> {
    epochs.iter().rev().scan(limit, |next_start, &(epoch, start)| {
        let end = *next_start;
        *next_start = end.min(start);
        Some((epoch, end))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lower_high_watermark_of_a_new_leader_takes_nothing_back() {
        let mut commits = CommittedEpochs::default();
        commits.record_log(&[(0, 0)], 10);
        commits.record_log(&[(0, 0), (1, 12)], 7);
        assert_eq!(commits.end_in_log(&[(0, 0), (1, 12)], 14), 10);

        // The former leader has three more records of its own epoch.
        commits.record_log(&[(0, 0), (1, 12)], 14);
        assert_eq!(commits.end_in_log(&[(0, 0), (1, 12)], 14), 14);
        assert_eq!(commits.end_in_log(&[(0, 0)], 15), 12);
        assert_eq!(commits.end_in_log(&[(0, 0)], 4), 4);
    }

    #[test]
    fn other_records_at_committed_offsets_are_not_committed() {
        let mut commits = CommittedEpochs::default();
        commits.record(0, 10);
        commits.record_log(&[(0, 0), (2, 5)], 5);
        assert_eq!(commits.end_in_log(&[(0, 0), (2, 5)], 8), 5);
        assert_eq!(commits.end_in_log(&[(3, 0)], 3), 0);
        assert_eq!(commits.end_in_log(&[(0, 0)], 10), 10);
    }

    #[test]
    fn only_the_last_epochs_are_kept() {
        let mut commits = CommittedEpochs::default();
        (0..100).for_each(|epoch| commits.record(epoch, i64::from(epoch) + 1));
        assert_eq!(commits.earlier.as_deref().map(Vec::len), Some(EARLIER_EPOCHS_MAX));
        assert_eq!((commits.end_of(99), commits.end_of(83), commits.end_of(82)), (100, 84, 0));
    }
}
