//! Compares the log of a partition's leader with what it has to contain: the earlier high
//! watermark, and the records that our own loads had acknowledged. The metadata alone cannot show
//! a loss, because an unclean election and the return of the old ISR fit between two responses.
//!
//! Invariant: an end counts only if it was requested after the expectation was taken.
//!
//! Not here: the reason of an election by the metadata (`feed`).

use super::remote_state::PolledClusterState;
use kafkarium_command::PartitionArg;
use kafkarium_command::predicate::ClusterFacts;
use kafkarium_observer::observation::Observer;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_workload::ledger::{ExpectedLogTail, Ledger};
use std::collections::BTreeMap;

/// How long the end of a new leader's log is awaited, in milliseconds.
const ELECTION_CHECK_MS: u64 = 30_000;
/// The most elections that await it.
const ELECTIONS_MAX: usize = 1_000;
/// Without an election, acknowledged records are checked once they have been unread for this long,
/// in milliseconds. By then the metadata shows a new leader that may have acknowledged them.
const UNREAD_MS: u64 = 3_000;

/// The election of a leader from outside the last seen ISR.
#[derive(Debug, Clone, Copy)]
pub(super) struct UnconfirmedElection {
    pub(super) leader: BrokerId,
    pub(super) leader_epoch: i32,
    /// The last high watermark before it.
    pub(super) committed: i64,
    /// When the metadata with it was received.
    pub(super) seen_ms: u64,
}

/// The elections whose winners have not returned the end of their logs yet.
#[derive(Debug, Default)]
pub(super) struct UnconfirmedElections(BTreeMap<PartitionId, UnconfirmedElection>);

impl UnconfirmedElections {
    pub(super) fn insert(&mut self, id: PartitionId, election: UnconfirmedElection) {
        if self.0.len() < ELECTIONS_MAX {
            self.0.insert(id, election);
        }
    }

    /// The partitions whose ends have to be requested.
    pub(super) fn partitions(&self) -> impl Iterator<Item = PartitionId> {
        self.0.keys().copied()
    }

    /// Reports the elections as unclean whose winners lack committed records.
    pub(super) fn check(
        &mut self,
        remote: &PolledClusterState,
        observer: &mut Observer,
        now_ms: u64,
    ) {
        self.0.retain(|id, election| {
            let state = remote.image.partition(*id);
            if state.is_none_or(|state| state.leader != Some(election.leader)) {
                return false;
            }

            let Some(end) = remote.leader_log_end(*id, election.leader_epoch, election.seen_ms)
            else {
                return now_ms < election.seen_ms + ELECTION_CHECK_MS;
            };
            if end < election.committed {
                observer.report_election_loss(*id, election.leader, end..election.committed);
            }
            false
        });
    }
}

/// What the leader of a partition has to have, and from when on its end may be requested.
#[derive(Debug)]
struct PendingTail {
    tail: ExpectedLogTail,
    due_ms: u64,
    is_after_election: bool,
}

#[derive(Debug)]
struct LoadPartition {
    leader_epoch: i32,
    pending: Option<PendingTail>,
}

/// Checks the partitions to which our own loads have written.
#[derive(Debug, Default)]
pub(super) struct LoadLogChecks(BTreeMap<PartitionId, LoadPartition>);

impl LoadLogChecks {
    /// The partitions whose ends have to be requested.
    pub(super) fn partitions(&self, now_ms: u64) -> impl Iterator<Item = PartitionId> {
        let is_due = move |known: &LoadPartition| {
            known.pending.as_ref().is_some_and(|pending| pending.due_ms <= now_ms)
        };
        self.0.iter().filter(move |(_, known)| is_due(known)).map(|(id, _)| *id)
    }

    /// Counts the records beyond the leaders' logs as lost. Returns whether that count awaits the
    /// end of a log.
    pub(super) fn check(
        &mut self,
        ledger: &mut Ledger,
        remote: &PolledClusterState,
        observer: &Observer,
        now_ms: u64,
    ) -> bool {
        self.0.retain(|id, _| remote.image.partition(*id).is_some());

        let mut awaits_log_end = false;
        for partition in Vec::from_iter(ledger.partitions().cloned()) {
            let named =
                PartitionArg { topic: partition.topic.clone(), partition: partition.partition };
            let Some(id) = observer.partition_id(&named) else { continue };
            let Some(leader_epoch) = remote.image.partition(id).map(|state| state.leader_epoch)
            else {
                continue;
            };

            let known = self.0.entry(id).or_insert(LoadPartition { leader_epoch, pending: None });
            let is_after_election = known.leader_epoch != leader_epoch;
            let has_unread = ledger.first_unread_offset(&partition).is_some();
            if is_after_election || (has_unread && known.pending.is_none()) {
                let due_ms = if is_after_election { now_ms } else { now_ms + UNREAD_MS };
                let tail = ledger.expected_tail(&partition);
                let pending = Some(PendingTail { tail, due_ms, is_after_election });
                *known = LoadPartition { leader_epoch, pending };
            }

            if let Some(PendingTail { tail, due_ms, is_after_election }) = &known.pending {
                let first_unread = ledger.first_unread_offset(&partition);
                let is_read = first_unread.is_none_or(|first| first >= tail.end_offset());
                let is_committed = remote.present_high_watermark(id) >= Some(tail.end_offset());

                if let Some(end) = remote.leader_log_end(id, leader_epoch, *due_ms) {
                    ledger.on_leader_log_end(tail, end);
                    known.pending = None;
                } else if is_read && (is_committed || !is_after_election) {
                    known.pending = None;
                }
            }

            awaits_log_end |= match observer.leader(&named).flatten() {
                Some(_) => known.pending.as_ref().is_some_and(|pending| pending.is_after_election),
                None => has_unread,
            };
        }
        awaits_log_end
    }
}
