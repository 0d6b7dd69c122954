//! The voters in the metadata log (KIP-853). The latest record counts, committed or not, as in
//! Raft's own changes of membership; before the first one, the initial voters of the cluster.
//!
//! A voter is an id *and* a log directory. A broker with a new disk has lost its votes and records,
//! so it is no voter until the leader has removed the old directory and, after that is committed,
//! added the new one. Both in one step would be unsafe: a majority with the new directory need not
//! overlap with one that had the old.
//!
//! Invariants: the offsets of changes rise. Only one change is uncommitted at a time (the leader
//! ensures it). A change adds or removes one voter.
//!
//! Not here: voters that are not among the initial ones.

use kafkarium_protocol::ids::{BrokerId, DirectoryId};
use std::collections::BTreeMap;

/// A change of the voters in the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct VoterSetChange {
    /// The offset of its record.
    pub(super) offset: i64,
    /// The voters from there on.
    pub(super) voters: VoterSet,
}

/// The voters and their log directories.
pub type VoterSet = BTreeMap<BrokerId, DirectoryId>;

/// A voter or an observer: an id and a directory (Kafka's `ReplicaKey`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(super) struct ReplicaKey {
    pub(super) broker: BrokerId,
    pub(super) directory: DirectoryId,
}

/// Why the voters cannot change now.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum VoterChangeError {
    /// Another broker leads, or none.
    #[error("this broker does not lead the quorum")]
    NotLeader,
    /// The leader has not committed a record of its own epoch yet, or the last change is not
    /// committed.
    #[error("the leader's own epoch or an earlier change of the voters is not committed yet")]
    NotCommitted,
    /// No voter has ever had this id.
    #[error("no voter has this id")]
    NoSuchVoter,
    /// The voter has this directory already.
    #[error("the voter has this directory already")]
    NoChange,
    /// The new directory has not fetched the complete log.
    #[error("the broker has not fetched the whole metadata log yet")]
    NotCaughtUp,
    /// The voters whose logs are intact are no majority: what they have may not be all that was
    /// committed.
    #[error("the voters with an intact log are no majority")]
    NoIntactMajority,
    /// The quorum needs a voter.
    #[error("the last voter cannot be taken away")]
    LastVoter,
    /// It is the leader itself, which has to hand the leadership over first.
    #[error("the voter leads the quorum")]
    IsLeader,
}

/// The voters over the length of the log.
#[derive(Debug, Clone)]
pub(super) struct VoterSetHistory {
    /// The voters where the log starts, and whether a record or snapshot has said so.
    base: VoterSet,
    base_is_recorded: bool,
    changes: Vec<VoterSetChange>,
}

impl VoterSetHistory {
    /// The initial voters of the cluster, or those of a snapshot, and the changes since.
    pub(super) fn new(
        initial: &VoterSet,
        snapshot: Option<&VoterSet>,
        changes: Vec<VoterSetChange>,
    ) -> VoterSetHistory {
        let recorded = snapshot.filter(|voters| !voters.is_empty());
        let base = recorded.unwrap_or(initial).clone();
        VoterSetHistory { base, base_is_recorded: recorded.is_some(), changes }
    }

    /// The voters now.
    pub(super) fn current(&self) -> &VoterSet {
        self.changes.last().map_or(&self.base, |change| &change.voters)
    }

    /// Whether the log or a snapshot names the voters.
    pub(super) fn has_voters_record(&self) -> bool {
        self.base_is_recorded || !self.changes.is_empty()
    }

    /// The offset of the last change in the log.
    pub(super) fn last_change_offset(&self) -> Option<i64> {
        self.changes.last().map(|change| change.offset)
    }

    /// Whether a replica votes: its id alone is not enough.
    pub(super) fn is_voter(&self, broker: BrokerId, directory: DirectoryId) -> bool {
        self.current().get(&broker) == Some(&directory)
    }

    /// How many voters are a majority.
    pub(super) fn majority_size(&self) -> usize {
        self.current().len() / 2 + 1
    }

    /// Adds a change that was appended to the log.
    pub(super) fn push(&mut self, change: VoterSetChange) {
        assert!(
            self.last_change_offset().is_none_or(|last| last < change.offset),
            "changes of the voters come in order"
        );
        self.changes.push(change);
    }

    /// Drops the changes from `end` on, after the log was truncated there. Returns whether there
    /// were any.
    pub(super) fn truncate(&mut self, end: i64) -> bool {
        let before = self.changes.len();
        self.changes.retain(|change| change.offset < end);
        before != self.changes.len()
    }

    /// The log was trimmed: what is below its start has become the base.
    pub(super) fn truncate_from_start(&mut self, start: i64) {
        let trimmed = self.changes.partition_point(|change| change.offset < start);
        if let Some(last) = self.changes.drain(..trimmed).next_back() {
            self.base = last.voters;
            self.base_is_recorded = true;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use uuid::Uuid;

    fn voter_set(directories: &[u128]) -> VoterSet {
        (1..)
            .map(BrokerId)
            .zip(directories.iter().map(|d| DirectoryId(Uuid::from_u128(*d))))
            .collect()
    }

    #[test]
    fn the_latest_change_counts_until_it_is_truncated_and_a_trim_keeps_it() {
        let change = |offset, voters| VoterSetChange { offset, voters };
        let mut history =
            VoterSetHistory::new(&voter_set(&[1, 2, 3]), Some(&VoterSet::new()), Vec::new());
        assert!(!history.has_voters_record());
        history.push(change(1, voter_set(&[1, 2, 3])));
        history.push(change(9, voter_set(&[1, 2, 4])));
        assert!(!history.is_voter(BrokerId(3), DirectoryId(Uuid::from_u128(3))));
        assert!(history.truncate(9) && !history.truncate(9));
        assert_eq!(history.current(), &voter_set(&[1, 2, 3]));
        history.push(change(9, voter_set(&[1, 2, 5])));
        history.truncate_from_start(20);
        assert_eq!(
            (history.current(), history.last_change_offset()),
            (&voter_set(&[1, 2, 5]), None)
        );
        assert!(history.has_voters_record() && history.majority_size() == 2);
    }
}
