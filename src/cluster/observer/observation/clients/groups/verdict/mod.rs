//! The rule for whether a group falls behind or is stuck. It knows only times, offsets and owners.
//!
//! Lag is measured from committed offsets, so it rises between two commits and drops at each. The
//! rule therefore compares only moments just after a commit, over a fixed set of partitions.
//!
//! A *reader* is a member with the partitions that it owns. A share group, or a group without
//! members, is one reader. The *end* of a partition is its last stable offset, unless the group
//! reads uncommitted records.
//!
//! 1. When a reader commits, at least 3.5 s after its last *mark*, the lag and the end of each of
//!    its partitions are noted. A partition keeps three marks, also if its owner changes. Between
//!    two marks the reader's lag *rises* or *falls* if it changes by more than 3 % of what was
//!    written.
//! 2. The lag *grows* after two rises in a row. That ends with a fall, or when the newest mark is
//!    no higher than the oldest. It also ends, until a new mark, whenever the group's lag is below
//!    20 or the reader's oldest record is younger than 6 s.
//! 3. A reader is *stuck* if records wait, and it commits nowhere for its timeout: 2.25 commit
//!    intervals and at least 8 s, 90 s while the interval is unknown, and 8 s once the group has
//!    lost its members. With writes since its last commit and in the last 30 s, its lag also grows,
//!    which outlasts its next commit. Without members, only the growth counts.
//! 4. One partition is stuck after three timeouts, while its owner commits elsewhere. Clients work
//!    off a backlog one partition after the other, so that wait restarts when the owner takes old
//!    records and its lag falls or grows.
//! 5. A first commit, or a move back by more than ten offsets, clears the marks and the wait. After
//!    a second move back within 120 s the group *starts over*, for twice the time between the two.
//! 6. The lag also grows in a partition in which the group has waited at one open transaction for
//!    10 s, while records arrive. A reader that has been seen to commit gets its whole timeout.
//!
//! The verdict on a consumer that takes about 90 % of what is written comes and goes.
//!
//! Not here: which partitions count, and when a commit is possible (`progress`), and the causes
//! (`diagnosis/lag`).

mod commits;
mod marks;

pub(crate) use commits::MARKERS_MAX;
pub(super) use commits::{CommitHistory, OFF_BY_ONE_LAG, PartitionSample};
pub use marks::LagRates;

use commits::Movement;
use marks::{LagChange, Mark};
use serde::{Deserialize, Serialize};

/// A lag of fewer records does not count as growing.
pub(super) const GROWING_LAG_MIN: i64 = 20;

/// Why the lag in a partition counts as growing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Growth {
    /// The marks of its reader rise, or have not fallen since the reader was stuck.
    Slow,
    /// Its reader is stuck while records arrive.
    Stuck,
    /// The group waits at an open transaction.
    Blocked,
}

/// A group at one moment. All times are milliseconds.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct GroupSample {
    pub(super) at_ms: u64,
    /// It has had members, has none now, and does not commit without them.
    pub(super) has_lost_members: bool,
    /// Since when commits follow the group's interval; `None` around a rebalance.
    pub(super) regular_since_ms: Option<u64>,
}

/// A partition that a group reads: its present offsets, and what is known of its past.
#[derive(Debug)]
pub(super) struct ReadPartition<'a> {
    /// The partitions without an owner are one reader.
    pub(super) owner: Option<&'a str>,
    pub(super) sample: PartitionSample,
    pub(super) history: &'a mut CommitHistory,
}

/// What holds for a whole group. Each [`CommitHistory`] has the verdict on its partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct GroupVerdict {
    /// The longest commit interval of its readers, in milliseconds; `None` if none is known yet.
    pub(super) commit_interval_ms: Option<u64>,
    pub(super) is_growing: bool,
    /// A lag has risen or has old records, so a verdict may soon depend on last stable offsets.
    pub(super) has_risen: bool,
}

/// Adds a sample of all partitions that a group reads to their histories, and judges them.
pub(super) fn judge(group: GroupSample, partitions: &mut [ReadPartition<'_>]) -> GroupVerdict {
    let has_same_owner =
        |one: &ReadPartition<'_>, other: &ReadPartition<'_>| one.owner == other.owner;
    partitions.sort_by_key(|partition| partition.owner);
    for reader in partitions.chunk_by_mut(has_same_owner) {
        follow_commits(group, reader);
    }

    let commit_interval_ms = histories(partitions).filter_map(CommitHistory::interval_ms).max();
    let readable_lag: i64 = committed(partitions).map(CommitHistory::readable_records).sum();
    for reader in partitions.chunk_by_mut(has_same_owner) {
        judge_silence(group, commit_interval_ms, reader);
        if readable_lag < GROWING_LAG_MIN || !committed(reader).any(CommitHistory::has_old_records)
        {
            set_growth(reader, None);
        }
    }

    let lag: i64 = committed(partitions).map(CommitHistory::waiting_records).sum();
    for ReadPartition { history, .. } in partitions.iter_mut() {
        if lag >= GROWING_LAG_MIN && history.is_blocked(commit_interval_ms, group.at_ms) {
            history.growth = Some(Growth::Blocked);
        }
    }

    let has_risen =
        |history: &CommitHistory| history.marks.has_risen() || history.has_old_records();
    GroupVerdict {
        commit_interval_ms,
        is_growing: histories(partitions).any(|history| history.growth.is_some()),
        has_risen: histories(partitions).any(has_risen),
    }
}

/// Takes the new offsets of one reader. A commit in any partition ends its silence in all.
fn follow_commits(group: GroupSample, reader: &mut [ReadPartition<'_>]) {
    let at_ms = group.at_ms;
    let follows_gap = histories(reader).any(|history| history.has_gap_until(at_ms));

    let mut silent_ms = 0;
    let mut movement = Movement::None;
    for ReadPartition { sample, history, .. } in reader.iter_mut() {
        history.advance_wait(at_ms, sample);
        silent_ms = silent_ms.max(history.unread_ms());
        movement = movement.max(history.take_offsets(at_ms, sample));

        // Of the reasons for growth, only the marks outlast a sample.
        history.growth = match history.growth {
            Some(Growth::Slow | Growth::Stuck) => Some(Growth::Slow),
            Some(Growth::Blocked) | None => None,
        };
    }
    if movement == Movement::None {
        return;
    }

    // A reset says nothing about the time that the consumers need for a commit.
    let is_reset = movement == Movement::Back || group.has_lost_members;
    let waited_ms = if is_reset { 0 } else { silent_ms };
    for ReadPartition { history, .. } in reader.iter_mut() {
        history.end_silence();
        if movement >= Movement::First {
            history.start_afresh();
        }
        if let Some(regular_ms) = group.regular_since_ms
            && !follows_gap
        {
            history.record_commit(at_ms, waited_ms.min(at_ms.saturating_sub(regular_ms)));
        }
    }

    // After a gap, the commit may be long ago.
    if !follows_gap && histories(reader).all(|history| history.marks.is_due(at_ms)) {
        add_mark(at_ms, reader);
    }
}

/// Notes the lag of a reader that has just committed, and compares it with its earlier marks.
fn add_mark(at_ms: u64, reader: &mut [ReadPartition<'_>]) {
    for ReadPartition { history, .. } in reader.iter_mut() {
        history.add_mark(at_ms);
    }

    let total = |age| Mark::total(histories(reader).map(|history| history.marks.get(age)));
    let (Some(newest), Some(previous), oldest) = (total(0), total(1), total(2)) else { return };
    let change = newest.change_since(previous);
    let has_risen_twice = change == LagChange::Rise
        && oldest.is_some_and(|oldest| previous.change_since(oldest) == LagChange::Rise);
    let stays_high = change != LagChange::Fall && newest.lag > oldest.unwrap_or(previous).lag;

    let takes_old_records = histories(reader).any(|history| history.marks.took_old_records());
    for ReadPartition { history, .. } in reader.iter_mut() {
        let grows = has_risen_twice || (stays_high && history.growth.is_some());
        history.growth = grows.then_some(Growth::Slow);
        if takes_old_records && (grows || change == LagChange::Fall) {
            history.await_turn_again();
        }
    }
}

/// While a reader is stuck, its lag grows exactly if records arrive.
fn judge_silence(group: GroupSample, interval_ms: Option<u64>, reader: &mut [ReadPartition<'_>]) {
    if committed(reader).any(|history| history.is_unread(interval_ms, group.has_lost_members)) {
        let is_written = committed(reader).any(|history| history.has_recent_write(group.at_ms));
        set_growth(reader, is_written.then_some(Growth::Stuck));
    }
}

fn set_growth(reader: &mut [ReadPartition<'_>], growth: Option<Growth>) {
    for partition in reader {
        partition.history.growth = growth;
    }
}

fn histories<'a>(partitions: &'a [ReadPartition<'_>]) -> impl Iterator<Item = &'a CommitHistory> {
    partitions.iter().map(|partition| &*partition.history)
}

/// The partitions that have a lag, because they have a committed offset.
fn committed<'a>(partitions: &'a [ReadPartition<'_>]) -> impl Iterator<Item = &'a CommitHistory> {
    histories(partitions).filter(|history| history.has_committed())
}

#[cfg(test)]
mod tests;
