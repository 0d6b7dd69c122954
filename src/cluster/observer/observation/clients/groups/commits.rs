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
pub(super) const OFF_BY_ONE_LAG: i64 = 1;

/// A commit that moved the offset.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct ObservedCommit {
    at_ms: u64,
    /// The lag that it left, in records.
    lag: i64,
}

/// The present wait for a commit, apart from its start. All times are milliseconds.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
struct CommitWait {
    sampled_ms: u64,
    /// For how much of it the group could not have committed.
    excused_ms: u64,
    /// It could not at the last sample.
    #[serde(skip)]
    is_excused: bool,
    /// A change of owners has restarted it, which only the first one does.
    #[serde(skip)]
    has_restarted: bool,
    /// The group has rebalanced too often during it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    has_rebalance_loop: bool,
}

impl CommitWait {
    fn is_default(&self) -> bool {
        *self == CommitWait::default()
    }
}

/// A group in one partition at one moment. All times are milliseconds.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct CommitSample {
    pub(super) at_ms: u64,
    pub(super) committed: Option<i64>,
    /// The high watermark.
    pub(super) end: i64,
    /// Where its consumer has begun, if the group has no commit in any partition.
    pub(super) first_fetch: Option<i64>,
    /// The offset from which on the log has no batch of a transaction, if that is known.
    pub(super) transactional_end: Option<i64>,
    /// The last stable offset, if it is below the end and may limit what the group reads.
    pub(super) open_transaction_offset: Option<i64>,
    /// Since when the group has had its coordinator and the partition its leader; `None` while a
    /// consumer or the leader is missing.
    pub(super) can_commit_since_ms: Option<u64>,
    /// Since when commits follow the group's interval; `None` around a rebalance.
    pub(super) regular_since_ms: Option<u64>,
}

/// The recent commits of a group in one partition. All times are milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct CommitHistory {
    /// The committed offset; `None` before the first commit.
    committed: Option<i64>,
    end: i64,
    /// The end of the partition when it was first observed.
    first_end: i64,
    /// The last known [`CommitSample::first_fetch`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    first_fetch: Option<i64>,
    /// It was first observed without a member, so `first_end` is the start of the log.
    #[serde(skip)]
    pub(super) began_unassigned: bool,
    /// The newest first.
    commits: [Option<ObservedCommit>; 3],
    /// Since when readable records wait without a commit, and the end of the partition when the
    /// first offset began to wait.
    waiting: Option<(u64, i64)>,
    #[serde(default, skip_serializing_if = "CommitWait::is_default")]
    wait: CommitWait,
    /// The longest recent wait for a commit, and when it ended.
    longest_wait: (u64, u64),
    /// It is known that no waiting offset belongs to a transaction.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    excludes_markers: bool,
    /// The group has read up to an open transaction, which may hide the rest from it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_at_transaction: bool,
}

impl CommitHistory {
    pub(super) fn new(committed: Option<i64>, end: i64) -> CommitHistory {
        CommitHistory {
            committed,
            end,
            first_end: end,
            first_fetch: None,
            began_unassigned: false,
            commits: [None; 3],
            waiting: None,
            wait: CommitWait::default(),
            longest_wait: (0, 0),
            excludes_markers: false,
            is_at_transaction: false,
        }
    }

    /// Adds a sample, and advances the wait for a commit.
    pub(super) fn sample(&mut self, sample: CommitSample) {
        let CommitSample { at_ms, committed, end, .. } = sample;
        let mut waiting_since_ms = self.waiting_since_ms();
        self.end = end;
        self.first_fetch = sample.first_fetch;

        if self.committed != committed {
            self.committed = committed;
            self.waiting = None;
            let since_ms = waiting_since_ms.take().unwrap_or(at_ms);
            if let Some(regular_ms) = sample.regular_since_ms {
                self.record_commit(at_ms, at_ms.saturating_sub(since_ms.max(regular_ms)));
            }
        }

        let position = self.position();
        self.excludes_markers = sample.transactional_end.is_some_and(|offset| offset <= position);
        // A commit beyond that offset shows that the group reads uncommitted records.
        self.is_at_transaction = sample.open_transaction_offset.is_some_and(|first| {
            first - position <= MARKERS_MAX && committed.is_none_or(|offset| offset <= first)
        });

        let first_end = self.waiting.map_or(end, |(_, first_end)| first_end);
        self.waiting =
            (self.waiting_records() > 0).then_some((waiting_since_ms.unwrap_or(at_ms), first_end));
        self.advance_wait(sample, waiting_since_ms.is_some());
    }

    /// Excuses the time since the last sample as far as the group could not have committed.
    fn advance_wait(&mut self, sample: CommitSample, is_continued: bool) {
        if self.waiting_since_ms().is_none() {
            self.wait = CommitWait::default();
            return;
        }

        if is_continued {
            let counted_from_ms = match sample.can_commit_since_ms {
                Some(since_ms) if !self.wait.is_excused => since_ms.min(sample.at_ms),
                _ => sample.at_ms,
            };
            self.wait.excused_ms += counted_from_ms.saturating_sub(self.wait.sampled_ms);
        } else {
            self.wait = CommitWait::default();
        }
        self.wait.sampled_ms = sample.at_ms;
        self.wait.is_excused = sample.can_commit_since_ms.is_none();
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

    /// Gives new owners the time for a commit. Only the first change since the last commit does, or
    /// a group that keeps rebalancing would never be overdue.
    pub(super) fn on_new_owners(&mut self, at_ms: u64) {
        if let Some(since_ms) = self.waiting_since_ms()
            && !self.wait.has_restarted
        {
            self.wait.has_restarted = true;
            self.wait.sampled_ms = at_ms;
            self.wait.excused_ms = at_ms.saturating_sub(since_ms);
        }
    }

    /// Makes the commit overdue at once, until it comes.
    pub(super) fn mark_rebalance_loop(&mut self) {
        self.wait.has_rebalance_loop = true;
    }

    pub(super) fn has_rebalance_loop(&self) -> bool {
        self.wait.has_rebalance_loop
    }

    pub(super) fn has_committed(&self) -> bool {
        self.committed.is_some()
    }

    pub(super) fn first_fetch(&self) -> Option<i64> {
        self.first_fetch
    }

    /// The first offset that waits. Before a first commit, a member may have started at the end.
    fn position(&self) -> i64 {
        self.committed.or(self.first_fetch).unwrap_or(self.first_end)
    }

    /// The lag. Before a first commit, it has only the records that the group is known to need.
    pub(super) fn waiting_records(&self) -> i64 {
        (self.end - self.position()).max(0)
    }

    /// Since when readable records wait; `None` if all that wait may be markers, or behind an open
    /// transaction.
    pub(super) fn waiting_since_ms(&self) -> Option<u64> {
        let (since_ms, first_end) = self.waiting?;
        let allowance = if self.excludes_markers { OFF_BY_ONE_LAG } else { MARKERS_MAX };
        let has_records = self.end > first_end || self.waiting_records() > allowance;
        (has_records && !self.is_at_transaction).then_some(since_ms)
    }

    /// The sum of the times in which the group could have committed these records, at the last
    /// sample. Earlier recordings lack its time, and have only that of the last check.
    pub(super) fn waited_ms(&self, checked_at_ms: u64) -> u64 {
        let Some(since_ms) = self.waiting_since_ms() else { return 0 };
        let until_ms = if self.wait.is_default() { checked_at_ms } else { self.wait.sampled_ms };
        until_ms.saturating_sub(since_ms + self.wait.excused_ms)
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

    /// A sample of a group that can commit, and does so regularly.
    fn sample(at_ms: u64, committed: i64, end: i64) -> CommitSample {
        CommitSample {
            at_ms,
            committed: Some(committed),
            end,
            can_commit_since_ms: Some(0),
            regular_since_ms: Some(0),
            ..CommitSample::default()
        }
    }

    fn waited_ms(samples: &[CommitSample]) -> u64 {
        let mut history = CommitHistory::new(samples[0].committed, samples[0].end);
        samples.iter().for_each(|sample| history.sample(*sample));
        history.waited_ms(0)
    }

    #[test]
    fn a_few_offsets_wait_only_if_none_can_be_a_marker() {
        let waits = |end, transactional_end| {
            let at = |at_ms| CommitSample { transactional_end, ..sample(at_ms, 20, end) };
            waited_ms(&[at(1_000), at(9_000)]) > 0
        };

        assert!(waits(22, Some(0)) && waits(28, Some(20)) && waits(31, None));
        assert!(!waits(28, Some(21)) && !waits(28, None) && !waits(21, Some(0)));
    }

    #[test]
    fn the_time_behind_a_marker_or_an_open_transaction_does_not_count() {
        let after_marker = [sample(1_000, 20, 21), sample(60_000, 20, 40), sample(62_000, 20, 40)];
        assert_eq!(waited_ms(&after_marker), 2_000);

        let behind = |first| {
            let at =
                |at_ms| CommitSample { open_transaction_offset: first, ..sample(at_ms, 20, 90) };
            waited_ms(&[at(1_000), at(59_000), sample(60_000, 20, 91), sample(62_000, 20, 91)])
        };
        assert_eq!([20, 19, 50].map(Some).map(behind), [2_000, 61_000, 61_000]);
    }

    #[test]
    fn a_wait_is_the_sum_of_the_times_in_which_a_commit_was_possible() {
        let at = |at_ms, can_commit_since_ms| CommitSample {
            can_commit_since_ms,
            ..sample(at_ms, 20, 90)
        };
        let without_member = [at(4_000, Some(0)), at(5_000, None), at(30_000, Some(0))];
        let without_coordinator = [at(32_000, Some(0)), at(50_000, Some(49_000))];
        let samples = [&[at(1_000, Some(0))][..], &without_member, &without_coordinator].concat();
        assert_eq!(waited_ms(&samples), 3_000 + 2_000 + 1_000);
    }

    #[test]
    fn only_the_first_change_of_owners_restarts_a_wait() {
        let mut history = CommitHistory::new(Some(20), 90);
        for at_ms in [1_000, 6_000, 11_000, 16_000] {
            history.on_new_owners(at_ms);
            history.sample(sample(at_ms, 20, 90));
        }
        assert_eq!(history.waited_ms(0), 10_000);
    }

    #[test]
    fn two_close_commits_keep_the_interval_of_a_regular_group() {
        let mut history = CommitHistory::new(Some(0), 20);
        history.sample(sample(0, 0, 20));
        for (offset, at_ms) in (1..).zip([20_100, 40_000, 60_000, 80_000, 81_000]) {
            history.sample(sample(at_ms, offset, offset + 20));
        }
        assert_eq!(history.interval_ms(), Some(20_000));
    }
}
