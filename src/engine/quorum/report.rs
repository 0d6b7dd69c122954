//! A broker's report about its part in the quorum: the votes that others requested, its own
//! requests, its next timer, and the newest records, decoded.
//!
//! Invariants: data that exists only for this report is in ring buffers. No decision depends on it.
//!
//! Not here: the combined view of all reports, and texts for people.

use crate::controller::record::MetadataRecord;
use crate::observe::{MetadataLogEntry, PendingQuorumRequestKind, QuorumNodeStatus, VoteDecision};
use crate::quorum::follower::QuorumFetchState;
use crate::quorum::{Quorum, QuorumRoleState, SentQuorumRequest};
use kafkarium_base::time::Wake;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

/// How many requested votes are kept.
const VOTE_DECISIONS_MAX: usize = 16;
/// How many decoded records are kept.
const RECENT_RECORDS_MAX: usize = 32;
/// How many of the newest leader epochs are reported.
pub(super) const EPOCHS_MAX: usize = 12;

/// The newest records: a leader's when it writes them, all others' when they are committed.
#[derive(Debug, Clone, Default)]
pub(super) struct RecentMetadataRecords(BTreeMap<i64, MetadataLogEntry>);

impl RecentMetadataRecords {
    /// Adds consecutive records from an offset on.
    pub(super) fn add(&mut self, base_offset: i64, epoch: i32, records: &[MetadataRecord]) {
        let skipped = records.len().saturating_sub(RECENT_RECORDS_MAX);
        for (offset, record) in (base_offset..).zip(records).skip(skipped) {
            // A leader adds its records again when they are committed, which needs no second copy.
            if self.0.get(&offset).is_none_or(|known| known.epoch != epoch) {
                self.0.insert(
                    offset,
                    MetadataLogEntry { offset, epoch, record: Arc::new(record.clone()) },
                );
            }
        }

        while self.0.len() > RECENT_RECORDS_MAX {
            self.0.pop_first();
        }
    }

    /// Removes everything from an offset on.
    pub(super) fn truncate(&mut self, end: i64) {
        self.0.split_off(&end);
    }

    fn to_vec(&self) -> Vec<MetadataLogEntry> {
        self.0.values().cloned().collect()
    }
}

/// The last requested votes, the newest last. A repeated request is one entry.
#[derive(Debug, Clone, Default)]
pub(super) struct RecentVotes(VecDeque<VoteDecision>);

impl RecentVotes {
    pub(super) fn record(&mut self, decision: VoteDecision) {
        let is_same = |old: &VoteDecision| VoteDecision { at: decision.at, ..*old } == decision;
        self.0.retain(|old| !is_same(old));

        if self.0.len() == VOTE_DECISIONS_MAX {
            self.0.pop_front();
        }
        self.0.push_back(decision);
    }
}

impl Quorum {
    /// A snapshot of this broker's part in the quorum: its role, log, votes and pending requests.
    pub fn status(&self) -> QuorumNodeStatus {
        let candidate = match &self.role {
            QuorumRoleState::Prospective(candidate) | QuorumRoleState::Candidate(candidate) => {
                Some(candidate)
            }
            _ => None,
        };
        let votes_granted = candidate
            .map_or_else(Vec::new, |candidate| candidate.granted.iter().copied().collect());
        let votes_refused = candidate
            .map_or_else(Vec::new, |candidate| candidate.rejected.iter().copied().collect());

        QuorumNodeStatus {
            role: self.quorum_role(),
            epoch: self.epoch(),
            leader: self.leader(),
            voted_for: self.election.voted_for.map(|key| key.broker),
            log_start: self.log.start_offset(),
            log_end: self.log.end_offset(),
            persisted_end: self.log.persisted_end(),
            high_watermark: self.high_watermark,
            epochs: self.log.epoch_start_offsets(EPOCHS_MAX),
            snapshot_end: self.snapshots.last().map(|snapshot| snapshot.end_offset),
            voters: self.voters.current().keys().copied().collect(),
            votes_granted,
            votes_refused,
            failed_elections: self.failed_elections,
            vote_decisions: self.vote_decisions.0.iter().copied().collect(),
            requests: self
                .in_flight
                .values()
                .map(|request| (request.to, summarize_request(request.sent)))
                .collect(),
            timer: self.election_timer(),
            recent_records: self.recent_records.to_vec(),
            followers: match &self.role {
                QuorumRoleState::Leader(leader) => leader.follower_progress(),
                _ => Vec::new(),
            },
        }
    }

    /// When it starts an election, gives up or resigns if nothing happens before, with the timer's
    /// name.
    fn election_timer(&self) -> Option<Wake> {
        let can_be_candidate = self.can_join_elections() && !self.is_stopping;
        match &self.role {
            QuorumRoleState::Unattached(unattached) => can_be_candidate
                .then_some(Wake { at: unattached.deadline, reason: "election timeout" }),
            QuorumRoleState::Candidate(_) if self.is_sole_voter() => None,
            QuorumRoleState::Prospective(candidate) | QuorumRoleState::Candidate(candidate) => {
                Some(candidate.election_timer())
            }
            QuorumRoleState::Follower(follower) => {
                let runs = can_be_candidate && follower.fetch != QuorumFetchState::AwaitsPersist;
                runs.then_some(Wake { at: follower.deadline, reason: "fetch timeout" })
            }
            QuorumRoleState::Leader(leader) => {
                leader.resignation_timer(self.me, &self.voters, &self.settings)
            }
            QuorumRoleState::Resigned(resigned) => can_be_candidate
                .then_some(Wake { at: resigned.deadline, reason: "election timeout" }),
        }
    }
}

fn summarize_request(sent: SentQuorumRequest) -> PendingQuorumRequestKind {
    match sent {
        SentQuorumRequest::Vote { epoch, pre_vote } => {
            PendingQuorumRequestKind::Vote { epoch, is_pre_vote: pre_vote }
        }
        SentQuorumRequest::Begin => PendingQuorumRequestKind::Begin,
        SentQuorumRequest::End => PendingQuorumRequestKind::End,
        SentQuorumRequest::Fetch { offset, .. } => PendingQuorumRequestKind::Fetch { offset },
        SentQuorumRequest::Snapshot { .. } => PendingQuorumRequestKind::Snapshot,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observe::VoteRejection;
    use kafkarium_base::time::Instant;
    use kafkarium_protocol::ids::BrokerId;

    fn decision(at_ms: u64, epoch: i32, rejection: Option<VoteRejection>) -> VoteDecision {
        VoteDecision {
            at: Instant::from_millis(at_ms),
            epoch,
            candidate: BrokerId(2),
            is_pre_vote: true,
            rejection,
        }
    }

    #[test]
    fn the_newest_records_are_retained_until_they_are_truncated() {
        let mut recent = RecentMetadataRecords::default();
        recent.add(0, 1, &vec![MetadataRecord::NoOp; 100]);
        let offsets = |recent: &RecentMetadataRecords| {
            recent.to_vec().iter().map(|one| one.offset).collect::<Vec<_>>()
        };
        assert_eq!(offsets(&recent), (68..100).collect::<Vec<_>>());
        recent.truncate(98);
        recent.add(98, 2, &[MetadataRecord::LeaderChange { leader: BrokerId(3), epoch: 2 }]);
        let last = recent.to_vec().pop().expect("there is one");
        assert_eq!((last.offset, last.epoch), (98, 2));
        // Another leader wrote at the same offset.
        recent.add(97, 2, &[MetadataRecord::NoOp]);
        assert_eq!(recent.to_vec()[29].epoch, 2);
    }

    #[test]
    fn a_repeated_vote_request_is_one_entry_and_the_ring_is_bounded() {
        let mut decisions = RecentVotes::default();
        decisions.record(decision(10, 1, Some(VoteRejection::HasLeader(BrokerId(1)))));
        decisions.record(decision(20, 1, Some(VoteRejection::HasLeader(BrokerId(1)))));
        decisions.record(decision(30, 1, None));
        let times: Vec<u64> = decisions.0.iter().map(|one| one.at.as_millis()).collect();
        assert_eq!(times, [20, 30]);
        (0..100).for_each(|epoch| decisions.record(decision(40, epoch, None)));
        assert_eq!(decisions.0.len(), VOTE_DECISIONS_MAX);
    }
}
