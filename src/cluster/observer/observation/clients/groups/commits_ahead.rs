//! Finds groups whose committed offset is beyond the end of a log, as after an unclean election.
//!
//! Invariant: a commit can be newer than the last report of its partition. So it counts only once
//! it has stayed ahead for as long as a new report takes, and the cluster has answered meanwhile.

use super::{ObservedGroup, ObservedGroupLookups, ObservedGroups};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{CommitBeyondLogEnd, GroupState, PartitionName};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The most groups that are reported.
const GROUPS_MAX: usize = 8;

/// The first commit of a group that is still beyond a high watermark.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct CommitAhead {
    partition: PartitionName,
    committed: i64,
    since_ms: u64,
}

impl ObservedGroup {
    /// Compares its committed offsets with the high watermarks.
    pub(super) fn check_commits_ahead(&mut self, at_ms: u64, context: &dyn ObservedGroupLookups) {
        let current_end = |topic: &str, number| {
            let end = context.high_watermark(topic, number)?;
            context.has_current_high_watermark(topic, number).then_some(end)
        };
        let furthest = self.commits_beyond(current_end);

        self.ahead = furthest.map(|CommitBeyondLogEnd { partition, committed, .. }| {
            // A group that keeps committing does not start the wait again, as long as the log has
            // not reached its earlier commit.
            let earlier = self.ahead.clone().filter(|known| {
                let end = context.high_watermark(&known.partition.topic, known.partition.partition);
                end.is_some_and(|end| end < known.committed)
            });
            earlier.unwrap_or(CommitAhead { since_ms: at_ms, partition, committed })
        });
    }

    /// Whether a commit has stayed ahead for `delay_ms`; `None` if none is ahead. Time alone proves
    /// nothing on an attached cluster, which may have stopped answering between the commit and the
    /// next report of the partition.
    fn is_confirmed_ahead(&self, now_ms: u64, delay_ms: u64) -> Option<bool> {
        let since_ms = self.ahead.as_ref()?.since_ms;
        Some(
            now_ms >= since_ms + delay_ms
                && self.measured_ms.is_none_or(|measured_ms| measured_ms > since_ms),
        )
    }

    /// The commit that is furthest beyond the `end` of its partition, with the number of all that
    /// are beyond it.
    fn commits_beyond(&self, end: impl Fn(&str, i32) -> Option<i64>) -> Option<CommitBeyondLogEnd> {
        let mut furthest: Option<CommitBeyondLogEnd> = None;
        let mut partition_count = 0;

        for (topic, partitions) in &self.snapshot.offsets {
            for (number, commit) in partitions {
                let Some(log_end) = end(topic, *number).filter(|end| commit.offset > *end) else {
                    continue;
                };
                partition_count += 1;
                if furthest
                    .as_ref()
                    .is_none_or(|known| commit.offset - log_end > known.committed - known.log_end)
                {
                    furthest = Some(CommitBeyondLogEnd {
                        group: Arc::clone(&self.snapshot.group),
                        partition: PartitionName { topic: Arc::clone(topic), partition: *number },
                        committed: commit.offset,
                        log_end,
                        partition_count,
                    });
                }
            }
        }
        furthest.map(|furthest| CommitBeyondLogEnd { partition_count, ..furthest })
    }
}

impl ObservedGroups {
    pub(crate) fn set_ends_reported_at(&mut self, reported: BTreeMap<BrokerId, u64>) {
        self.ends_reported_at = reported;
    }

    /// Whether the offsets of a leader's partitions are from after a time, in milliseconds.
    pub(crate) fn has_reported_ends_since(&self, leader: BrokerId, since_ms: u64) -> bool {
        self.ends_reported_at.get(&leader).is_none_or(|reported_ms| *reported_ms > since_ms)
    }

    /// The groups that have been beyond a `log_end` for `delay_ms`, the longest time between two
    /// reports of a partition. `log_end` also gets the time after which it has to be reported.
    pub(crate) fn commits_beyond_log_end(
        &self,
        context: &dyn ObservedGroupLookups,
        delay_ms: u64,
        log_end: impl Fn(&str, i32, u64) -> Option<i64>,
    ) -> Vec<CommitBeyondLogEnd> {
        let now_ms = context.now_ms();
        let lasting = self.known.values().filter(|known| {
            known.is_confirmed_ahead(now_ms, delay_ms) == Some(true)
                && !known.has_stale_offsets(now_ms)
                && known.current_state(context) != GroupState::NoCoordinator
        });
        let furthest = |known: &Arc<ObservedGroup>| {
            let since_ms = known.ahead.as_ref()?.since_ms;
            known.commits_beyond(|topic, number| log_end(topic, number, since_ms))
        };
        lasting.filter_map(furthest).take(GROUPS_MAX).collect()
    }

    /// Whether a commit is ahead, but that is not confirmed yet.
    pub(crate) fn has_unconfirmed_commit_ahead(&self, now_ms: u64, delay_ms: u64) -> bool {
        self.known.values().any(|known| known.is_confirmed_ahead(now_ms, delay_ms) == Some(false))
    }
}
