//! The commit interval of a group in one partition, and whether its next commit is overdue.
//!
//! A group is judged by its own commits, as in LinkedIn's Burrow: a lag between two commits shows
//! nothing.

use kafkarium_view::{FIRST_COMMIT_TIMEOUT_MS, STUCK_AFTER_MS};
use serde::{Deserialize, Serialize};

/// A long wait counts as the group's habit for at least this time, in milliseconds.
const HABIT_MS: u64 = 60_000;
/// Markers and aborted records can leave a committed offset this far below the end.
pub(crate) const MARKERS_MAX: i64 = 10;

/// Some programs commit the offset of their last record instead of the next, and keep this lag.
const OFF_BY_ONE_LAG: i64 = 1;

/// A commit that moved the offset.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct ObservedCommit {
    at_ms: u64,
    /// The lag that it left, in records.
    lag: i64,
}

/// The recent commits of a group in one partition. All times are milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct CommitHistory {
    /// The committed offset; `None` before the first commit.
    committed: Option<i64>,
    end: i64,
    /// The end of the partition when it was first observed.
    first_end: i64,
    /// The newest first.
    commits: [Option<ObservedCommit>; 3],
    /// Since when records wait without a commit, and the end of the partition then.
    waiting: Option<(u64, i64)>,
    /// The longest recent wait for a commit, and when it ended.
    longest_wait: (u64, u64),
    /// It is known that no waiting offset belongs to a transaction.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    excludes_markers: bool,
}

impl CommitHistory {
    pub(super) fn new(committed: Option<i64>, end: i64) -> CommitHistory {
        CommitHistory {
            committed,
            end,
            first_end: end,
            commits: [None; 3],
            waiting: None,
            longest_wait: (0, 0),
            excludes_markers: false,
        }
    }

    /// Adds a sample. `is_regular` is false around a rebalance, when members commit outside their
    /// interval.
    pub(super) fn sample(
        &mut self,
        at_ms: u64,
        committed: Option<i64>,
        end: i64,
        is_regular: bool,
    ) {
        self.end = end;
        if self.committed != committed {
            self.committed = committed;
            let waited_ms =
                self.waiting.take().map_or(0, |(since_ms, _)| at_ms.saturating_sub(since_ms));
            if is_regular {
                self.record_commit(at_ms, waited_ms);
            }
        }

        // A wait keeps its start until the next commit, or until no record waits.
        self.waiting = (self.waiting_records() > 0).then(|| self.waiting.unwrap_or((at_ms, end)));
    }

    /// Notes the offset from which on the log has no batch of a transaction, if that is known.
    pub(super) fn set_transactional_end(&mut self, offset: Option<i64>) {
        let position = self.committed.unwrap_or(self.first_end);
        self.excludes_markers = offset.is_some_and(|offset| offset <= position);
    }

    fn record_commit(&mut self, at_ms: u64, waited_ms: u64) {
        self.commits.rotate_right(1);
        self.commits[0] = Some(ObservedCommit { at_ms, lag: self.waiting_records() });

        let (longest_ms, ended_ms) = self.longest_wait;
        // A slightly shorter wait confirms the habit. Otherwise it could expire between two commits
        // of one batch.
        let confirms_habit = waited_ms >= longest_ms * 3 / 4;
        let has_habit_expired = at_ms > ended_ms + HABIT_MS.max(3 * longest_ms);
        if confirms_habit || has_habit_expired {
            self.longest_wait = (waited_ms, at_ms);
        }
    }

    /// How many of the last commits came after a time.
    pub(super) fn count_since(&self, since_ms: u64) -> usize {
        self.commits.iter().flatten().filter(|commit| commit.at_ms > since_ms).count()
    }

    /// Starts the wait again, because the partition has a new member or the group a new
    /// coordinator.
    pub(super) fn restart_wait(&mut self) {
        self.waiting = None;
    }

    /// The lag. Before a first commit only new records count, because a member may have started at
    /// the end.
    pub(super) fn waiting_records(&self) -> i64 {
        (self.end - self.committed.unwrap_or(self.first_end)).max(0)
    }

    /// How long records have waited without a commit; 0 if they may all be markers.
    pub(super) fn waited_ms(&self, now_ms: u64) -> u64 {
        let allowance = if self.excludes_markers { OFF_BY_ONE_LAG } else { MARKERS_MAX };
        let waiting =
            self.waiting.filter(|(_, end)| self.end > *end || self.waiting_records() > allowance);
        waiting.map_or(0, |(since_ms, _)| now_ms.saturating_sub(since_ms))
    }

    /// The usual time between commits; `None` before the second one.
    pub(super) fn interval_ms(&self) -> Option<u64> {
        // A quiet topic makes gaps longer, and work in batches makes them shorter.
        let gaps = self
            .commits
            .windows(2)
            .filter_map(|pair| Some(pair[0]?.at_ms.saturating_sub(pair[1]?.at_ms)));
        Some(gaps.min()?.max(self.longest_wait.0))
    }

    /// The lag after the last commit, if each of the last two commits has left more than the one
    /// before.
    pub(super) fn rising_lag(&self) -> Option<u64> {
        let [newest, middle, oldest] = self.commits;
        (newest?.lag > middle?.lag && middle?.lag > oldest?.lag)
            .then_some(newest?.lag.unsigned_abs())
    }
}

/// After this long without a commit, a group with this interval has stopped, in milliseconds.
pub(super) fn commit_timeout_ms(interval_ms: Option<u64>) -> u64 {
    interval_ms
        .map_or(FIRST_COMMIT_TIMEOUT_MS, |interval_ms| STUCK_AFTER_MS.max(interval_ms * 9 / 4))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_few_offsets_wait_only_if_none_can_be_a_marker() {
        let waits = |end, transactional_end| {
            let mut history = CommitHistory::new(Some(20), end);
            history.sample(0, Some(20), end, true);
            history.set_transactional_end(transactional_end);
            history.waited_ms(9_000) > 0
        };

        assert!(waits(22, Some(0)) && waits(28, Some(20)) && waits(31, None));
        assert!(!waits(28, Some(21)) && !waits(28, None) && !waits(21, Some(0)));
    }

    #[test]
    fn two_close_commits_keep_the_interval_of_a_regular_group() {
        let mut history = CommitHistory::new(Some(0), 1);
        history.sample(0, Some(0), 1, true);
        for (offset, at_ms) in (1..).zip([20_100, 40_000, 60_000, 80_000, 81_000]) {
            history.sample(at_ms, Some(offset), offset + 1, true);
        }
        assert_eq!(history.interval_ms(), Some(20_000));
    }
}
