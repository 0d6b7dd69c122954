//! Unattached: knows no leader in its epoch. A voter waits for a leader, and starts an election
//! after its election timeout. An observer asks the voters in turn (Kafka's random bootstrap).
//!
//! It may have voted in this epoch: the election has that state, not the role.

use crate::io::Ctx;
use crate::quorum::follower::QuorumFetchState;
use crate::quorum::{Quorum, QuorumRoleState};
use crate::rpc::RpcTracker;
use kafkarium_base::time::{Instant, Wake};
use kafkarium_protocol::ids::BrokerId;

/// The state of a broker that knows no leader in its epoch.
#[derive(Debug, Clone)]
pub(super) struct UnattachedState {
    /// When a voter starts an election.
    pub(super) deadline: Instant,
    /// An observer's request for the leader.
    pub(super) fetch: QuorumFetchState,
    /// The voter that the observer asked last. It asks others first, because a dead one costs a
    /// timeout each time.
    pub(super) last_queried: Option<BrokerId>,
}

impl UnattachedState {
    /// The election timeout of a broker that takes part in elections, or else its next request for
    /// the leader.
    pub(super) fn next_wake(&self, joins_elections: bool, can_be_candidate: bool) -> Option<Wake> {
        if joins_elections {
            return can_be_candidate
                .then_some(Wake { at: self.deadline, reason: "election timeout" });
        }
        self.fetch.due_at().map(|at| Wake { at, reason: "looks for the leader" })
    }
}

impl Quorum {
    /// Chooses the voter to ask for the leader: a random one, but not the last one again if there
    /// is another.
    pub(super) fn next_voter_to_query(&mut self, cx: &mut Ctx) -> Option<BrokerId> {
        let mut voters = self.other_voters();
        let QuorumRoleState::Unattached(unattached) = &mut self.role else { return None };
        if voters.len() > 1 {
            voters.retain(|voter| unattached.last_queried != Some(*voter));
        }
        unattached.last_queried = cx.rng.choose(&voters).copied();
        unattached.last_queried
    }

    /// Starts an election at the election timeout. A broker that takes no part in elections asks a
    /// voter for the leader instead.
    pub(super) fn run_unattached_timers(&mut self, cx: &mut Ctx, rpc: &mut RpcTracker) {
        let QuorumRoleState::Unattached(unattached) = &self.role else { return };
        if self.can_join_elections() {
            if cx.now >= unattached.deadline && !self.is_stopping {
                self.become_prospective(cx, rpc, "election timeout");
            }
        } else if unattached.fetch.due_at().is_some_and(|at| cx.now >= at) {
            if self.try_resume_candidacy(cx) {
                self.become_prospective(
                    cx,
                    rpc,
                    "there is no leader, and no voter with complete data",
                );
            } else {
                self.send_fetch(cx, rpc);
            }
        }
    }
}
