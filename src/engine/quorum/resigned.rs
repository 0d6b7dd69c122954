//! Resigned: has led this epoch and no longer does, because a majority did not fetch, the broker
//! stops, or it has restarted. It notifies the voters, so that they need not wait for their fetch
//! timeouts, and can start an election after an election timeout unless it stops.
//!
//! It votes for no other broker in the epoch that it led, because it has voted for itself.

use crate::io::Ctx;
use crate::quorum::{Quorum, QuorumRoleState, SentQuorumRequest};
use crate::rpc::RpcTracker;
use kafkarium_base::time::{Instant, Wake};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::peer::{EndQuorumEpochRequest, PeerRequest};
use std::collections::BTreeSet;

/// The state of a leader that has resigned.
#[derive(Debug, Clone)]
pub(super) struct ResignedState {
    /// Its preferred successors, best first.
    preferred: Vec<BrokerId>,
    /// Those that have not acknowledged.
    unacknowledged: BTreeSet<BrokerId>,
    /// When they are notified (again), until the deadline.
    notify_at: Instant,
    /// When it starts an election.
    pub(super) deadline: Instant,
}

impl ResignedState {
    pub(super) fn new(now: Instant, deadline: Instant, preferred: Vec<BrokerId>) -> ResignedState {
        let unacknowledged = preferred.iter().copied().collect();
        ResignedState { preferred, unacknowledged, notify_at: now, deadline }
    }

    pub(super) fn next_wake(&self, can_be_candidate: bool) -> Option<Wake> {
        let notifies = !self.unacknowledged.is_empty() && self.notify_at < self.deadline;
        let notification =
            notifies.then_some(Wake { at: self.notify_at, reason: "reports the end of its epoch" });
        let election =
            can_be_candidate.then_some(Wake { at: self.deadline, reason: "election timeout" });
        Wake::earlier(notification, election)
    }
}

impl Quorum {
    /// Lets another voter lead.
    pub(crate) fn hand_over_leadership(&mut self, cx: &mut Ctx, rpc: &mut RpcTracker) {
        if self.is_leader() {
            self.become_resigned(cx, rpc, "another is to lead");
        }
    }

    /// Ends its leadership.
    pub(super) fn become_resigned(
        &mut self,
        cx: &mut Ctx,
        rpc: &mut RpcTracker,
        reason: &'static str,
    ) {
        let preferred = match &self.role {
            QuorumRoleState::Leader(leader) => leader.preferred_successors(self.me, &self.voters),
            _ => self.other_voters(),
        };
        let deadline = self.settings.random_election_deadline(cx.now, cx.rng);
        self.transition_to(
            cx,
            QuorumRoleState::Resigned(ResignedState::new(cx.now, deadline, preferred)),
            reason,
        );
        self.run_resigned_timers(cx, rpc);
    }

    /// Starts an election at the deadline. Until then, it repeats the end of its epoch to the
    /// voters that have not acknowledged it.
    pub(super) fn run_resigned_timers(&mut self, cx: &mut Ctx, rpc: &mut RpcTracker) {
        let retry_ms = (self.settings.election_timeout_ms / 3).max(1);
        let me = self.me;
        let epoch = self.epoch();
        let QuorumRoleState::Resigned(resigned) = &mut self.role else { return };

        if cx.now >= resigned.deadline {
            if self.is_voter && !self.is_stopping {
                self.become_prospective(cx, rpc, "election timeout");
            }
            return;
        }

        if cx.now < resigned.notify_at {
            return;
        }
        resigned.notify_at = cx.now.plus_millis(retry_ms);
        let preferred_candidates = resigned.preferred.clone();
        let request = EndQuorumEpochRequest { epoch, leader: me, preferred_candidates };
        for voter in resigned.unacknowledged.clone() {
            let timeout_ms = self.settings.request_timeout_ms;
            let request = PeerRequest::EndQuorumEpoch(request.clone());
            self.send_request(cx, rpc, voter, request, timeout_ms, SentQuorumRequest::End);
        }
    }

    pub(super) fn on_end_epoch_response(&mut self, from: BrokerId) {
        if let QuorumRoleState::Resigned(resigned) = &mut self.role {
            resigned.unacknowledged.remove(&from);
        }
    }
}
