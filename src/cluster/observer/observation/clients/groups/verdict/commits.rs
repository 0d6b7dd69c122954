//! A group in one partition: its position, how long records have waited there, and the commit
//! interval of its reader.
//!
//! A group is judged by its own commits, as in LinkedIn's Burrow: a lag between two commits shows
//! nothing.

use super::Growth;
use super::marks::{LagRates, Mark, Marks};
use kafkarium_view::{FIRST_COMMIT_TIMEOUT_MS, LONG_TRANSACTION_MS, STUCK_AFTER_MS};
use serde::{Deserialize, Serialize};

/// A long wait counts as the group's habit for at least this time, in milliseconds.
const HABIT_MS: u64 = 60_000;
/// Markers and aborted records can leave a committed offset this far below the end.
pub(crate) const MARKERS_MAX: i64 = 10;
/// Some programs commit the offset of their last record instead of the next, and keep this lag.
pub(crate) const OFF_BY_ONE_LAG: i64 = 1;
/// A record is old after this many seconds: most groups commit every five.
const OLD_RECORD_S: usize = 6;
/// Records still arrive if the last one came within this time, in milliseconds.
const RECENT_WRITE_MS: u64 = 30_000;
/// A partition may wait for this many timeouts while its owner commits in others.
const TURN_TIMEOUTS: u64 = 3;
/// A commit that is more than this many offsets below the last one is a move back.
const MOVE_BACK_MIN: i64 = 10;
/// A second move back within this time, in milliseconds, shows that a group keeps starting over.
const START_OVER_PERIOD_MAX_MS: u64 = 120_000;
/// If two samples are further apart, in milliseconds, it is unknown when an offset has changed.
const SAMPLE_GAP_MS: u64 = 10_000;

/// A commit of the partition's reader.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct ObservedCommit {
    at_ms: u64,
}

/// How a committed offset has changed. For a reader, the last of these in any partition counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Movement {
    None,
    Ordinary,
    First,
    Back,
}

/// The last move back of a committed offset. All times are milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct MoveBack {
    at_ms: u64,
    /// The time since the one before, if that was short.
    period_ms: Option<u64>,
}

/// The present wait for a commit, apart from its start. All times are milliseconds.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
struct CommitWait {
    sampled_ms: u64,
    /// For how much of it no member could have committed.
    excused_ms: u64,
    /// For how much of that only a member was missing, since the reader's last commit.
    #[serde(default)]
    memberless_ms: u64,
    /// How long it had lasted at the reader's last commit in another partition.
    #[serde(default)]
    before_silence_ms: u64,
    /// How long it had lasted when the reader was last seen to work on another partition's backlog.
    #[serde(default)]
    before_turn_ms: u64,
    /// The leader or the coordinator was missing at the last sample.
    #[serde(skip)]
    was_unavailable: bool,
    #[serde(skip)]
    had_member: bool,
    /// A change of owners has restarted it, which only the first one since a commit does.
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

/// The recent past of a partition's log. Only the next sample needs it, so it is not recorded.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct RecentWrites {
    /// The time of the last sample, in milliseconds.
    sampled_ms: Option<u64>,
    /// The offset up to which the group can read.
    readable_end: i64,
    /// That offset at the start of this second, and of those before it.
    earlier_ends: [i64; OLD_RECORD_S + 1],
    /// When the high watermark last rose, if that was after the reader's last commit.
    written_ms: Option<u64>,
    /// The first offset of the transaction at which the group waits, and since when it does.
    blocked: Option<(i64, u64)>,
}

/// A group in one partition at one moment. All times are milliseconds.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct PartitionSample {
    pub(crate) committed: Option<i64>,
    /// The high watermark.
    pub(crate) end: i64,
    /// Where its consumer has begun, if the group has no commit in any partition.
    pub(crate) first_fetch: Option<i64>,
    /// The offset from which on the log has no batch of a transaction, if that is known.
    pub(crate) transactional_end: Option<i64>,
    /// The last stable offset, if it is below the end and may limit what the group reads.
    pub(crate) open_transaction_offset: Option<i64>,
    /// Since when the group has had its coordinator and the partition its leader; `None` while the
    /// leader is missing.
    pub(crate) available_since_ms: Option<u64>,
    /// A member reads the topic, or is about to.
    pub(crate) has_member: bool,
}

/// The recent past of a group in one partition. All times are milliseconds.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CommitHistory {
    /// The committed offset; `None` before the first commit.
    committed: Option<i64>,
    end: i64,
    /// The end of the partition when it was first observed.
    first_end: i64,
    /// The last known [`PartitionSample::first_fetch`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    first_fetch: Option<i64>,
    /// It was first observed without a member, so `first_end` is the start of the log.
    #[serde(skip)]
    pub(crate) began_unassigned: bool,
    /// The newest first.
    commits: [Option<ObservedCommit>; 3],
    /// Since when readable records wait without a commit, and the end of the partition when the
    /// first offset began to wait.
    waiting: Option<(u64, i64)>,
    #[serde(default, skip_serializing_if = "CommitWait::is_default")]
    wait: CommitWait,
    /// The longest recent wait for a commit of the reader, and when it ended.
    longest_wait: (u64, u64),
    /// It is known that no waiting offset belongs to a transaction.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    excludes_markers: bool,
    /// The group has read up to an open transaction, which may hide the rest from it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_at_transaction: bool,
    #[serde(default, skip_serializing_if = "Marks::is_empty")]
    pub(super) marks: Marks,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) growth: Option<Growth>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    move_back: Option<MoveBack>,
    #[serde(skip)]
    recent: RecentWrites,
}

/// The steps of a sample.
impl CommitHistory {
    pub(crate) fn new(committed: Option<i64>, end: i64) -> CommitHistory {
        CommitHistory { committed, end, first_end: end, ..CommitHistory::default() }
    }

    /// Whether it has had no sample for long.
    pub(super) fn has_gap_until(&self, at_ms: u64) -> bool {
        self.recent.sampled_ms.is_some_and(|sampled_ms| at_ms > sampled_ms + SAMPLE_GAP_MS)
    }

    /// Adds the time since the last sample to the wait, as far as a commit was possible.
    pub(super) fn advance_wait(&mut self, at_ms: u64, sample: &PartitionSample) {
        if self.waiting_since_ms().is_none() {
            return;
        }

        let wait = &mut self.wait;
        let passed_ms = at_ms.saturating_sub(wait.sampled_ms);
        let available_ms = match sample.available_since_ms {
            Some(since_ms) if !wait.was_unavailable => {
                passed_ms.min(at_ms.saturating_sub(since_ms))
            }
            _ => 0,
        };

        if wait.had_member && sample.has_member {
            wait.excused_ms += passed_ms - available_ms;
        } else {
            wait.excused_ms += passed_ms;
            wait.memberless_ms += available_ms;
        }
        wait.sampled_ms = at_ms;
    }

    /// Takes the offsets of a sample, and begins or ends the wait for a commit.
    pub(super) fn take_offsets(&mut self, at_ms: u64, sample: &PartitionSample) -> Movement {
        // A commit beyond that offset shows that the group reads uncommitted records. The newest
        // commit does not, because it can be newer than the report of the partition.
        let transaction =
            sample.open_transaction_offset.filter(|first| self.committed <= Some(*first));

        let mut waiting_since_ms = self.waiting_since_ms();
        let movement = self.move_to(at_ms, sample.committed);
        if movement != Movement::None {
            self.waiting = None;
            waiting_since_ms = None;
        }
        self.first_fetch = sample.first_fetch;
        self.take_ends(at_ms, sample.end, transaction);

        let position = self.position();
        self.excludes_markers = sample.transactional_end.is_some_and(|offset| offset <= position);
        let first_end = self.waiting.map_or(sample.end, |(_, first_end)| first_end);
        self.waiting =
            (self.waiting_records() > 0).then_some((waiting_since_ms.unwrap_or(at_ms), first_end));

        let is_waiting = self.waiting_since_ms().is_some();
        if !is_waiting || waiting_since_ms.is_none() {
            self.wait = CommitWait::default();
        }
        if is_waiting {
            self.wait.sampled_ms = at_ms;
            self.wait.was_unavailable = sample.available_since_ms.is_none();
            self.wait.had_member = sample.has_member;
        }
        movement
    }

    fn move_to(&mut self, at_ms: u64, committed: Option<i64>) -> Movement {
        match (std::mem::replace(&mut self.committed, committed), committed) {
            (before, now) if before == now => Movement::None,
            (Some(before), Some(now)) if now < before.saturating_sub(MOVE_BACK_MIN) => {
                let since_ms = self.move_back.map(|last| at_ms.saturating_sub(last.at_ms));
                let period_ms = since_ms.filter(|ms| *ms <= START_OVER_PERIOD_MAX_MS);
                self.move_back = Some(MoveBack { at_ms, period_ms });
                Movement::Back
            }
            (Some(_), Some(_)) => Movement::Ordinary,
            // After the deletion of its offset, it is as new.
            _ => Movement::First,
        }
    }

    /// Takes the high watermark, and the first offset of a transaction that limits the group.
    fn take_ends(&mut self, at_ms: u64, end: i64, transaction: Option<i64>) {
        let position = self.position();
        let is_written = end > self.end && !self.has_gap_until(at_ms);
        self.end = end;

        let recent = &mut self.recent;
        if let Some(sampled_ms) = recent.sampled_ms.replace(at_ms) {
            let seconds = (at_ms / 1_000).saturating_sub(sampled_ms / 1_000);
            let seconds = seconds.min(recent.earlier_ends.len() as u64) as usize;
            recent.earlier_ends.rotate_right(seconds);
            recent.earlier_ends[..seconds].fill(recent.readable_end);
            if is_written {
                recent.written_ms = Some(at_ms);
            }
        }
        recent.readable_end = transaction.unwrap_or(end).min(end);

        let reached = transaction.filter(|first| first.saturating_sub(position) <= MARKERS_MAX);
        if reached != recent.blocked.map(|(first, _)| first) {
            recent.blocked = reached.map(|first| (first, at_ms));
        }
        self.is_at_transaction = reached.is_some();
    }

    /// Notes that its reader has committed, here or elsewhere.
    pub(super) fn end_silence(&mut self) {
        self.wait.before_silence_ms = self.counted_wait_ms();
        self.wait.memberless_ms = 0;
        self.wait.has_restarted = false;
        self.wait.has_rebalance_loop = false;
        self.recent.written_ms = None;
    }

    /// Gives its reader the whole time again to get to this partition.
    pub(super) fn await_turn_again(&mut self) {
        self.wait.before_turn_ms = self.counted_wait_ms();
    }

    /// Forgets what its reader has done before a first commit or a move back.
    pub(super) fn start_afresh(&mut self) {
        self.marks = Marks::default();
        self.growth = None;
        self.await_turn_again();
    }

    /// Adds a commit of its reader to the estimate of the interval.
    pub(super) fn record_commit(&mut self, at_ms: u64, waited_ms: u64) {
        self.commits.rotate_right(1);
        self.commits[0] = Some(ObservedCommit { at_ms });

        let (longest_ms, ended_ms) = self.longest_wait;
        // A slightly shorter wait confirms the habit. Otherwise it could expire between two commits
        // of one batch.
        let confirms_habit = waited_ms >= longest_ms * 3 / 4;
        let has_habit_expired = at_ms > ended_ms + HABIT_MS.max(3 * longest_ms);
        if confirms_habit || has_habit_expired {
            self.longest_wait = (waited_ms, at_ms);
        }
    }

    pub(super) fn add_mark(&mut self, at_ms: u64) {
        self.marks.push(Mark {
            at_ms,
            lag: self.readable_records(),
            end: self.recent.readable_end,
            has_old_records: self.has_old_records(),
        });
    }

    /// Gives new owners the time for a commit. Only the first change since the last commit does, or
    /// a group that keeps rebalancing would never be overdue.
    pub(crate) fn on_new_owners(&mut self, at_ms: u64) {
        if let Some(since_ms) = self.waiting_since_ms()
            && !self.wait.has_restarted
        {
            self.wait = CommitWait {
                sampled_ms: at_ms,
                excused_ms: at_ms.saturating_sub(since_ms),
                memberless_ms: 0,
                before_silence_ms: 0,
                before_turn_ms: 0,
                has_restarted: true,
                ..self.wait
            };
        }
    }

    /// Makes the commit overdue at once, until it comes.
    pub(crate) fn mark_rebalance_loop(&mut self) {
        self.wait.has_rebalance_loop = true;
    }
}

/// Positions and waits.
impl CommitHistory {
    pub(crate) fn has_committed(&self) -> bool {
        self.committed.is_some()
    }

    pub(crate) fn first_fetch(&self) -> Option<i64> {
        self.first_fetch
    }

    /// The first offset that waits. Before a first commit, a member may have started at the end.
    fn position(&self) -> i64 {
        self.committed.or(self.first_fetch).unwrap_or(self.first_end)
    }

    /// The lag. Before a first commit, it has only the records that the group is known to need.
    pub(crate) fn waiting_records(&self) -> i64 {
        self.end.saturating_sub(self.position()).max(0)
    }

    /// The same without the records behind an open transaction.
    pub(super) fn readable_records(&self) -> i64 {
        self.recent.readable_end.saturating_sub(self.position()).max(0)
    }

    /// Whether a record has been readable for [`OLD_RECORD_S`], and is not committed.
    pub(super) fn has_old_records(&self) -> bool {
        let old_end = self.recent.earlier_ends[OLD_RECORD_S].min(self.recent.readable_end);
        self.waiting_since_ms().is_some() && self.position() < old_end
    }

    pub(crate) fn has_recent_write(&self, at_ms: u64) -> bool {
        self.recent.written_ms.is_some_and(|written_ms| at_ms < written_ms + RECENT_WRITE_MS)
    }

    /// Since when readable records wait; `None` if all that wait may be markers, or behind an open
    /// transaction.
    pub(crate) fn waiting_since_ms(&self) -> Option<u64> {
        let (since_ms, first_end) = self.waiting?;
        let allowance = if self.excludes_markers { OFF_BY_ONE_LAG } else { MARKERS_MAX };
        let has_records = self.end > first_end || self.waiting_records() > allowance;
        (has_records && !self.is_at_transaction).then_some(since_ms)
    }

    /// The sum of the times in which a member could have committed these records, at the last
    /// sample. Earlier recordings lack its time, and have only that of the last check.
    pub(crate) fn waited_ms(&self, checked_at_ms: u64) -> u64 {
        let Some(since_ms) = self.waiting_since_ms() else { return 0 };
        let until_ms = if self.wait.is_default() { checked_at_ms } else { self.wait.sampled_ms };
        until_ms.saturating_sub(since_ms + self.wait.excused_ms)
    }

    fn counted_wait_ms(&self) -> u64 {
        self.waited_ms(self.wait.sampled_ms)
    }

    /// How long records have waited while their reader has committed nowhere, with or without a
    /// member.
    pub(crate) fn unread_ms(&self) -> u64 {
        self.counted_wait_ms().saturating_sub(self.wait.before_silence_ms) + self.wait.memberless_ms
    }

    /// How many of the last commits came after a time.
    pub(crate) fn count_since(&self, since_ms: u64) -> usize {
        self.commits.iter().flatten().filter(|commit| commit.at_ms > since_ms).count()
    }

    /// The usual time between the commits of its reader; `None` before the second one.
    pub(super) fn interval_ms(&self) -> Option<u64> {
        // A quiet topic makes gaps longer, and work in batches makes them shorter.
        let gaps = self
            .commits
            .array_windows()
            .filter_map(|&[new, old]| Some(new?.at_ms.saturating_sub(old?.at_ms)));
        Some(gaps.min()?.max(self.longest_wait.0))
    }

    /// After this long without a commit its reader has stopped. The group's interval applies until
    /// the reader has shown its own.
    fn timeout_ms(&self, group_interval_ms: Option<u64>) -> u64 {
        match self.interval_ms().or(group_interval_ms) {
            _ if self.wait.has_rebalance_loop => 0,
            Some(interval_ms) => STUCK_AFTER_MS.max(interval_ms * 9 / 4),
            None => FIRST_COMMIT_TIMEOUT_MS,
        }
    }
}

/// The verdicts on the partition.
impl CommitHistory {
    pub(crate) fn growth(&self) -> Option<Growth> {
        self.growth
    }

    /// The rates between its marks; `None` with fewer than two.
    pub(crate) fn rates(&self) -> Option<LagRates> {
        self.marks.rates()
    }

    /// Whether a member has let records wait for too long: it commits nowhere, or not here.
    pub(crate) fn is_stuck(&self, group_interval_ms: Option<u64>, checked_at_ms: u64) -> bool {
        let waited_ms = self.waited_ms(checked_at_ms);
        let timeout_ms = self.timeout_ms(group_interval_ms);
        waited_ms >= self.wait.before_silence_ms + timeout_ms
            || waited_ms >= self.wait.before_turn_ms + TURN_TIMEOUTS * timeout_ms
    }

    /// Whether its reader has committed nowhere for too long, with or without a member.
    pub(super) fn is_unread(&self, group_interval_ms: Option<u64>, has_lost_members: bool) -> bool {
        let timeout_ms = self.timeout_ms(group_interval_ms);
        let timeout_ms = if has_lost_members { timeout_ms.min(STUCK_AFTER_MS) } else { timeout_ms };
        self.unread_ms() >= timeout_ms.max(1)
    }

    /// Whether the group has waited at one open transaction for long, while records arrive.
    pub(super) fn is_blocked(&self, group_interval_ms: Option<u64>, at_ms: u64) -> bool {
        let Some((_, since_ms)) = self.recent.blocked else { return false };

        // The reader of regular, long transactions commits after each one.
        let is_seen_to_commit = self.commits[0].is_some();
        let usual_ms = if is_seen_to_commit { self.timeout_ms(group_interval_ms) } else { 0 };
        self.has_committed()
            && at_ms >= since_ms + LONG_TRANSACTION_MS.max(usual_ms)
            && self.has_recent_write(at_ms)
    }

    pub(crate) fn has_rebalance_loop(&self) -> bool {
        self.wait.has_rebalance_loop
    }

    /// The time between its last two moves back, while it keeps starting over and has a lag.
    pub(crate) fn start_over_period_ms(&self, at_ms: u64) -> Option<u64> {
        let MoveBack { at_ms: moved_ms, period_ms } = self.move_back?;
        let period_ms = period_ms?;
        let lasts = at_ms < moved_ms + 2 * period_ms && self.waiting_records() > OFF_BY_ONE_LAG;
        lasts.then_some(period_ms)
    }
}
