//! Prospective and candidate: requests votes, and votes for others.
//!
//! A prospective voter first asks whether it would be elected (KIP-996), without raising the epoch.
//! Only with a majority of these pre-votes it becomes a candidate, raises the epoch, votes for
//! itself and requests votes. So a broker with an unstable connection does not depose a leader that
//! the others can reach.
//!
//! Invariants: a candidate sends requests only when its own vote is synced. A voter votes once in
//! an epoch, for a log that is not behind its own. Voters that follow an active leader refuse
//! pre-votes.

use crate::io::Ctx;
use crate::mutate::Mutate;
use crate::observe::{EventKind, VoteDecision, VoteRejection};
use crate::quorum::voters::ReplicaKey;
use crate::quorum::{
    Quorum, QuorumElectionState, QuorumRoleState, RETRY_BACKOFF_MS, SentQuorumRequest,
};
use crate::rpc::RpcTracker;
use kafkarium_base::mutant::Mutant;
use kafkarium_base::time::{Instant, Wake};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::peer::{PeerRequest, PeerResponse, VoteRequest, VoteResponse};
use std::collections::BTreeSet;

/// The most doublings of an election's backoff, so that the shift cannot overflow.
pub(super) const BACKOFF_DOUBLINGS_MAX: u32 = 16;

/// The state of a prospective voter or a candidate.
#[derive(Debug, Clone)]
pub(super) struct CandidateState {
    pub(super) granted: BTreeSet<BrokerId>,
    pub(super) rejected: BTreeSet<BrokerId>,
    /// When this attempt ends; after a lost election: when the next one begins.
    pub(super) deadline: Instant,
    /// When voters that have not granted are asked again: a request may have been lost, and a
    /// refused pre-vote may be granted when the voter has lost the leader too.
    resend_at: Instant,
    /// The current pause between those requests. It doubles each time, up to half an election
    /// timeout.
    resend_after_ms: u64,
    /// The election is lost, and the backoff runs.
    is_lost: bool,
}

impl CandidateState {
    fn new(now: Instant, deadline: Instant) -> CandidateState {
        CandidateState {
            granted: BTreeSet::new(),
            rejected: BTreeSet::new(),
            deadline,
            resend_at: now.plus_millis(RETRY_BACKOFF_MS),
            resend_after_ms: RETRY_BACKOFF_MS,
            is_lost: false,
        }
    }

    /// When this attempt ends, or the next one begins.
    pub(super) fn election_timer(&self) -> Wake {
        let reason = if self.is_lost { "election backoff" } else { "election timeout" };
        Wake { at: self.deadline, reason }
    }

    /// The election timer, or the time to ask again if that is earlier. `can_request` is false
    /// while a candidate's own vote is not synced.
    pub(super) fn next_wake(&self, can_request: bool) -> Wake {
        let deadline = self.election_timer();
        if self.is_lost || !can_request {
            return deadline;
        }
        deadline.min(Wake { at: self.resend_at, reason: "asks for votes again" })
    }
}

impl Quorum {
    /// Asks whether it would be elected. It remembers the leader that it followed, if any.
    pub(super) fn become_prospective(
        &mut self,
        cx: &mut Ctx,
        rpc: &mut RpcTracker,
        reason: &'static str,
    ) {
        assert!(self.is_voter, "only voters stand");
        // A sole voter gets no response that could complete its pre-vote.
        let needs_pre_vote = self.voters.majority_size() != 1;
        let needs_pre_vote = cx.mutate(Mutant::NoPreVote, needs_pre_vote, || false);
        if !needs_pre_vote {
            self.become_candidate(cx, reason);
            return;
        }

        let deadline = self.settings.random_election_deadline(cx.now, cx.rng);
        let mut state = CandidateState::new(cx.now, deadline);
        state.granted.insert(self.me);
        self.transition_to(cx, QuorumRoleState::Prospective(state), reason);
        self.request_votes(cx, rpc);
    }

    /// Raises the epoch and votes for itself. It requests votes when that is on the disk.
    pub(super) fn become_candidate(&mut self, cx: &mut Ctx, reason: &'static str) {
        self.election = QuorumElectionState {
            epoch: self.epoch() + 1,
            voted_for: Some(self.replica_key()),
            leader: None,
        };
        self.write_election_state(cx);

        let deadline = self.settings.random_election_deadline(cx.now, cx.rng);
        self.transition_to(
            cx,
            QuorumRoleState::Candidate(CandidateState::new(cx.now, deadline)),
            reason,
        );
        cx.emit(EventKind::Voted { epoch: self.epoch(), candidate: self.me });
    }

    /// Counts a candidate's own vote once it is on the disk, and then requests those of the others.
    pub(super) fn on_candidate_persisted(&mut self, cx: &mut Ctx, rpc: &mut RpcTracker) {
        let QuorumRoleState::Candidate(candidate) = &mut self.role else { return };
        let is_vote_synced = self.election_seq.is_none();
        if !is_vote_synced || candidate.granted.contains(&self.me) {
            return;
        }

        candidate.granted.insert(self.me);
        candidate.resend_at = cx.now.plus_millis(RETRY_BACKOFF_MS);
        if self.voters.majority_size() == 1 {
            self.become_leader(cx, rpc);
        } else {
            self.request_votes(cx, rpc);
        }
    }

    /// Sends a request for a vote or a pre-vote to each voter whose answer is still open.
    fn request_votes(&mut self, cx: &mut Ctx, rpc: &mut RpcTracker) {
        let (state, pre_vote) = match &self.role {
            QuorumRoleState::Prospective(state) => (state, true),
            QuorumRoleState::Candidate(state) => (state, false),
            _ => return,
        };

        // A refused vote is final in its epoch. A refused pre-vote may be granted when that voter
        // has lost the leader too.
        let is_open = |voter: &BrokerId| {
            *voter != self.me
                && !state.granted.contains(voter)
                && (pre_vote || !state.rejected.contains(voter))
        };
        let mut recipients = self.voters.current().clone();
        recipients.retain(|voter, _| is_open(voter));

        let epoch = self.epoch();
        for (voter, directory) in recipients {
            let request = VoteRequest {
                epoch,
                candidate: self.me,
                candidate_directory: self.directory,
                voter_directory: Some(directory),
                last_epoch: self.log.last_epoch(),
                last_epoch_end_offset: self.log.end_offset(),
                pre_vote,
            };
            let timeout_ms = self.settings.request_timeout_ms;
            let sent = SentQuorumRequest::Vote { epoch, pre_vote };
            self.send_request(cx, rpc, voter, PeerRequest::Vote(request), timeout_ms, sent);
        }
    }

    /// Ends the attempt at its deadline. Until then, it repeats the requests for votes at growing
    /// intervals.
    pub(super) fn run_candidate_timers(&mut self, cx: &mut Ctx, rpc: &mut RpcTracker) {
        // The only voter cannot lose, however long its disk takes
        // (`KafkaRaftClient.onBecomeCandidate`).
        if self.is_sole_voter() {
            return;
        }

        let can_request =
            matches!(self.role, QuorumRoleState::Prospective(_)) || self.election_seq.is_none();
        let (QuorumRoleState::Prospective(state) | QuorumRoleState::Candidate(state)) =
            &mut self.role
        else {
            return;
        };

        if cx.now >= state.deadline {
            match &self.role {
                QuorumRoleState::Prospective(_) => {
                    self.abandon_pre_vote(cx, rpc, "no majority of pre-votes")
                }
                _ => self.on_candidate_deadline(cx, rpc),
            }
        } else if can_request && !state.is_lost && cx.now >= state.resend_at {
            let longest_ms = (self.settings.election_timeout_ms / 2).max(RETRY_BACKOFF_MS);
            state.resend_after_ms = (state.resend_after_ms * 2).min(longest_ms);
            state.resend_at = cx.now.plus_millis(state.resend_after_ms);
            self.request_votes(cx, rpc);
        }
    }

    /// A candidate's deadline ends either its election, or the backoff after it.
    fn on_candidate_deadline(&mut self, cx: &mut Ctx, rpc: &mut RpcTracker) {
        let QuorumRoleState::Candidate(candidate) = &self.role else { return };
        if candidate.is_lost {
            self.become_prospective(cx, rpc, "election backoff");
        } else {
            self.on_election_lost(cx);
        }
    }

    /// The election cannot be won, or has timed out. Waits longer after each lost election
    /// (`QuorumState`'s exponential backoff). Late votes still count.
    fn on_election_lost(&mut self, cx: &mut Ctx) {
        let QuorumRoleState::Candidate(candidate) = &mut self.role else { return };

        // The bound of the random backoff starts at a quarter of the maximum, and doubles with each
        // lost election.
        let max_ms = self.settings.backoff_max_ms;
        let first_bound_ms = (max_ms / 4).max(1);
        let bound_ms =
            (first_bound_ms << self.failed_elections.min(BACKOFF_DOUBLINGS_MAX)).min(max_ms);

        self.failed_elections += 1;
        candidate.is_lost = true;
        candidate.deadline = cx.now.plus_millis(1 + cx.rng.next_below(bound_ms));
    }

    /// Not enough pre-votes: follows its last leader again, which may be alive, or tries again
    /// later.
    fn abandon_pre_vote(&mut self, cx: &mut Ctx, rpc: &mut RpcTracker, reason: &'static str) {
        let epoch = self.epoch();
        match self.election.leader.filter(|leader| *leader != self.me) {
            Some(leader) => {
                // If the leader does not answer, the next attempt comes after an election timeout
                // at the latest.
                let deadline = self.settings.random_election_deadline(cx.now, cx.rng);
                self.become_follower(cx, rpc, epoch, leader, reason);
                if let QuorumRoleState::Follower(follower) = &mut self.role {
                    follower.deadline = follower.deadline.min(deadline);
                }
            }
            None => {
                // The unattached role takes over this deadline, which may have passed.
                if let QuorumRoleState::Prospective(state) = &mut self.role {
                    state.deadline = self.settings.random_election_deadline(cx.now, cx.rng);
                }
                self.become_unattached(cx, epoch, reason);
            }
        }
    }

    /// Counts a voter's answer to a request that was sent in `epoch`. A majority of pre-votes makes
    /// this broker a candidate, and a majority of votes the leader.
    pub(super) fn on_vote_response(
        &mut self,
        cx: &mut Ctx,
        rpc: &mut RpcTracker,
        from: BrokerId,
        epoch: i32,
        pre_vote: bool,
        response: &VoteResponse,
    ) {
        if epoch != self.epoch() || response.epoch != epoch {
            return;
        }

        let majority = self.voters.majority_size();
        let voter_count = self.voters.current().len();
        let state = match &mut self.role {
            QuorumRoleState::Prospective(state) if pre_vote => state,
            QuorumRoleState::Candidate(state) if !pre_vote => state,
            _ => return,
        };

        if response.vote_granted && response.error.is_none() {
            state.rejected.remove(&from);
            state.granted.insert(from);
            if state.granted.len() >= majority {
                if pre_vote {
                    self.become_candidate(cx, "majority of pre-votes");
                } else {
                    self.become_leader(cx, rpc);
                }
            }
            return;
        }

        if !state.granted.contains(&from) {
            state.rejected.insert(from);
        }
        let can_still_win = voter_count - state.rejected.len() >= majority;
        if !can_still_win && !state.is_lost {
            if pre_vote {
                self.abandon_pre_vote(cx, rpc, "pre-votes refused");
            } else {
                self.on_election_lost(cx);
            }
        }
    }

    /// Decides a request for a vote or a pre-vote, and responds when the epoch and the vote are on
    /// the disk.
    pub(super) fn on_vote_request(
        &mut self,
        cx: &mut Ctx,
        from: BrokerId,
        correlation_id: u64,
        request: &VoteRequest,
    ) {
        let error = if request.voter_directory.is_some_and(|directory| directory != self.directory)
        {
            // The request is for a voter with another disk.
            ErrorCode::InvalidVoterKey
        } else if request.candidate != from || !self.is_initial_voter(request.candidate) {
            ErrorCode::InconsistentVoterSet
        } else if request.epoch < self.epoch() {
            ErrorCode::FencedLeaderEpoch
        } else {
            ErrorCode::None
        };

        let rejection = match error {
            ErrorCode::InvalidVoterKey => Some(VoteRejection::OtherDirectory),
            ErrorCode::InconsistentVoterSet => Some(VoteRejection::NotAVoter),
            ErrorCode::FencedLeaderEpoch => Some(VoteRejection::StaleEpoch { epoch: self.epoch() }),
            _ => {
                if request.epoch > self.epoch() {
                    self.become_unattached(cx, request.epoch, "vote in a higher epoch");
                }
                self.decide_vote(cx, request)
            }
        };

        self.vote_decisions.record(VoteDecision {
            at: cx.now,
            epoch: request.epoch,
            candidate: request.candidate,
            is_pre_vote: request.pre_vote,
            rejection,
        });

        let vote_granted = rejection.is_none();
        let epoch = self.epoch();
        let leader = self.leader();
        let response = PeerResponse::Vote(VoteResponse { error, epoch, leader, vote_granted });
        self.respond_when_persisted(cx, from, correlation_id, response);
    }

    /// Returns the reason to refuse, or `None` if the request is granted. A new vote is stored; a
    /// pre-vote or a repeated request changes nothing.
    fn decide_vote(&mut self, cx: &mut Ctx, request: &VoteRequest) -> Option<VoteRejection> {
        let candidate =
            ReplicaKey { broker: request.candidate, directory: request.candidate_directory };
        let rejection = self.vote_rejection(cx, request);
        if rejection.is_some() || request.pre_vote || self.election.voted_for == Some(candidate) {
            return rejection;
        }

        self.resume_voting();
        self.store_vote(cx, candidate);
        cx.emit(EventKind::Voted { epoch: request.epoch, candidate: candidate.broker });

        // A voter gives its candidate the time of an election.
        let epoch = self.epoch();
        if !matches!(self.role, QuorumRoleState::Unattached(_)) {
            self.become_unattached(cx, epoch, "voted for another");
        }
        let deadline = self.settings.random_election_deadline(cx.now, cx.rng);
        if let QuorumRoleState::Unattached(unattached) = &mut self.role {
            unattached.deadline = deadline;
        }
        None
    }

    /// Keeps the vote of this epoch, also across a restart.
    fn store_vote(&mut self, cx: &mut Ctx, candidate: ReplicaKey) {
        self.election.voted_for = Some(candidate);
        if cx.has_mutant(Mutant::VoteNotPersisted) {
            return;
        }
        self.write_election_state(cx);
    }

    /// The reason to refuse a vote (`EpochState.canGrantVote` of each role).
    fn vote_rejection(&self, cx: &Ctx, request: &VoteRequest) -> Option<VoteRejection> {
        if self.withholds_vote(cx, request) {
            return Some(VoteRejection::Recovering);
        }

        // Logs are compared by the epoch of their last record first, and then by their length.
        let theirs = (request.last_epoch, request.last_epoch_end_offset);
        let ours = (self.log.last_epoch(), self.log.end_offset());
        let is_behind = theirs < ours;
        let is_behind = cx.mutate(Mutant::VoteForShorterLog, is_behind, || false);
        let log_behind = is_behind.then_some(VoteRejection::LogBehind { theirs, ours });

        // A pre-vote is not stored, so an earlier vote is no reason to refuse it.
        if request.pre_vote {
            let leader = match &self.role {
                QuorumRoleState::Leader(_) => Some(self.me),
                QuorumRoleState::Follower(follower)
                    if !follower.leader_resigned && follower.has_fetched =>
                {
                    Some(follower.leader)
                }
                _ => None,
            };
            return leader.map(VoteRejection::HasLeader).or(log_behind);
        }

        // The candidate that has this epoch's vote gets it again, until a leader is known.
        let candidate =
            ReplicaKey { broker: request.candidate, directory: request.candidate_directory };
        let has_leader = self.election.leader.map(VoteRejection::HasLeader);
        if self.election.voted_for == Some(candidate) {
            return has_leader;
        }

        let already_decided =
            has_leader.or(self.election.voted_for.map(|key| VoteRejection::VotedFor(key.broker)));
        let already_decided = cx.mutate(Mutant::TwoVotesInAnEpoch, already_decided, || None);
        if already_decided.is_some() {
            return already_decided;
        }
        log_behind
    }
}
