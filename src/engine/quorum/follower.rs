//! Follower, and observer if it does not vote: fetches the leader's log, truncates its own where
//! they diverge, and learns the high watermark.
//!
//! Invariants: only the latest request's response changes the log. A Fetch is sent only when the
//! whole log is synced, because the position in the request acknowledges it. No response lowers the
//! high watermark or truncates below it. Only a damaged log does (`recovering_voter.rs`).
//!
//! After the fetch timeout without a response a voter starts an election, and an observer looks for
//! the leader. The timeout does not run while the broker waits for its own disk, because a slow
//! disk is no sign of a dead leader.

use crate::io::Ctx;
use crate::observe::{EventKind, TruncationReason};
use crate::quorum::candidate::BACKOFF_DOUBLINGS_MAX;
use crate::quorum::{Quorum, QuorumRoleState, RETRY_BACKOFF_MS, SentQuorumRequest, log};
use crate::rpc::RpcTracker;
use bytes::BytesMut;
use kafkarium_base::time::{Instant, Wake};
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, EpochEnd, PartitionId};
use kafkarium_protocol::peer::{
    BeginQuorumEpochRequest, EndQuorumEpochRequest, PeerRequest, PeerResponse, QuorumEpochResponse,
    QuorumFetchRequest, QuorumFetchResponse, SnapshotId,
};

/// A snapshot that is being fetched.
#[derive(Debug, Clone)]
pub(super) struct SnapshotDownload {
    pub(super) snapshot: SnapshotId,
    pub(super) bytes: BytesMut,
}

/// The state of fetching the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum QuorumFetchState {
    /// The request with this id is pending.
    InFlight(u64),
    /// The next request is due at this time.
    DueAt(Instant),
    /// The next request waits until the log is on the disk.
    AwaitsPersist,
}

impl QuorumFetchState {
    /// When to fetch, if a time is set.
    pub(super) fn due_at(self) -> Option<Instant> {
        match self {
            QuorumFetchState::DueAt(at) => Some(at),
            QuorumFetchState::InFlight(_) | QuorumFetchState::AwaitsPersist => None,
        }
    }
}

/// The state of a follower or an observer.
#[derive(Debug, Clone)]
pub(super) struct QuorumFollowerState {
    pub(super) leader: BrokerId,
    /// When the leader counts as lost.
    pub(super) deadline: Instant,
    pub(super) fetch: QuorumFetchState,
    /// The leader has answered in this epoch: pre-votes against it are refused (KIP-996).
    pub(super) has_fetched: bool,
    /// The leader has ended its epoch.
    pub(super) leader_resigned: bool,
    /// A snapshot that is fetched because the leader's log starts after ours.
    pub(super) download: Option<SnapshotDownload>,
}

impl QuorumFollowerState {
    pub(super) fn new(leader: BrokerId, now: Instant, deadline: Instant) -> QuorumFollowerState {
        QuorumFollowerState {
            leader,
            deadline,
            fetch: QuorumFetchState::DueAt(now),
            has_fetched: false,
            leader_resigned: false,
            download: None,
        }
    }

    /// The next fetch or the fetch timeout. There is no timeout while it waits for its disk, or if
    /// it is a voter in a controlled shutdown.
    pub(super) fn next_wake(&self, joins_elections: bool, can_be_candidate: bool) -> Option<Wake> {
        let fetch = self.fetch.due_at().map(|at| Wake { at, reason: "fetches metadata again" });
        let can_time_out =
            (can_be_candidate || !joins_elections) && self.fetch != QuorumFetchState::AwaitsPersist;
        let deadline = can_time_out.then_some(Wake { at: self.deadline, reason: "fetch timeout" });
        Wake::earlier(fetch, deadline)
    }
}

impl Quorum {
    /// Gives up the leader after the fetch timeout, or else sends the next request if it is due.
    pub(super) fn run_follower_timers(&mut self, cx: &mut Ctx, rpc: &mut RpcTracker) {
        let QuorumRoleState::Follower(follower) = &self.role else { return };
        let is_stopping_voter = self.can_join_elections() && self.is_stopping;
        let can_time_out = !is_stopping_voter && follower.fetch != QuorumFetchState::AwaitsPersist;

        if can_time_out && cx.now >= follower.deadline {
            let reason =
                if follower.leader_resigned { "the leader resigned" } else { "fetch timeout" };
            // Followers name their lost leader to each other, so a recovering voter may never stay
            // unattached.
            if self.can_join_elections() || self.try_resume_candidacy(cx) {
                self.become_prospective(cx, rpc, reason);
            } else {
                let epoch = self.epoch();
                self.become_unattached(cx, epoch, reason);
                self.send_fetch(cx, rpc);
            }
        } else if follower.fetch.due_at().is_some_and(|at| cx.now >= at) {
            if follower.download.is_some() {
                self.fetch_snapshot_chunk(cx, rpc);
            } else {
                self.send_fetch(cx, rpc);
            }
        }
    }

    /// Sets the state of fetching, in the two roles that fetch.
    pub(super) fn set_fetch_state(&mut self, fetch: QuorumFetchState) {
        match &mut self.role {
            QuorumRoleState::Follower(follower) => follower.fetch = fetch,
            QuorumRoleState::Unattached(unattached) => unattached.fetch = fetch,
            _ => {}
        }
    }

    /// Whether a request is the pending Fetch or FetchSnapshot.
    pub(super) fn is_current_fetch(&self, id: u64) -> bool {
        match &self.role {
            QuorumRoleState::Follower(follower) => follower.fetch == QuorumFetchState::InFlight(id),
            QuorumRoleState::Unattached(unattached) => {
                unattached.fetch == QuorumFetchState::InFlight(id)
            }
            _ => false,
        }
    }

    /// Fetches from the leader; an observer without one asks any voter.
    pub(super) fn send_fetch(&mut self, cx: &mut Ctx, rpc: &mut RpcTracker) {
        let to = match &self.role {
            QuorumRoleState::Follower(follower) => Some(follower.leader),
            QuorumRoleState::Unattached(_) if !self.can_join_elections() => {
                self.next_voter_to_query(cx)
            }
            _ => return,
        };
        let Some(to) = to else {
            // The only voter was this broker, with another disk: there is no other to ask.
            self.set_fetch_state(QuorumFetchState::DueAt(
                cx.now.plus_millis(self.settings.fetch_timeout_ms),
            ));
            return;
        };

        // The fetch offset acknowledges everything before it, so that has to be on the disk first.
        if !self.log.is_persisted() {
            self.set_fetch_state(QuorumFetchState::AwaitsPersist);
            return;
        }

        let wait_ms = self.settings.fetch_wait_max_ms;
        // A lost message costs a voter a part of the fetch timeout, not all of it. An observer
        // starts no election, and waits as long as Kafka's does.
        let slack_ms = self.settings.fetch_timeout_ms.saturating_sub(wait_ms) / 2;
        let cap_ms = if self.is_voter { wait_ms + slack_ms } else { u64::MAX };
        let timeout_ms = self.settings.request_timeout_ms.min(cap_ms).max(1);

        let epoch = self.epoch();
        let offset = self.log.end_offset();
        let request = PeerRequest::QuorumFetch(QuorumFetchRequest {
            epoch,
            replica: self.me,
            directory: self.directory,
            fetch_offset: offset,
            last_fetched_epoch: self.log.last_epoch(),
            high_watermark: self.high_watermark,
            max_wait_ms: u32::try_from(wait_ms).unwrap_or(u32::MAX),
            is_in_doubt: self.is_recovering(),
        });
        let id = self.send_request(
            cx,
            rpc,
            to,
            request,
            timeout_ms,
            SentQuorumRequest::Fetch { epoch, offset },
        );
        self.set_fetch_state(QuorumFetchState::InFlight(id));
    }

    /// Sends the fetch that has waited for the disk, if the whole log is on it now.
    pub(super) fn on_fetch_persisted(&mut self, cx: &mut Ctx, rpc: &mut RpcTracker) {
        if !self.log.is_persisted() {
            return;
        }

        let fetch_timeout_ms = self.settings.fetch_timeout_ms;
        match &mut self.role {
            QuorumRoleState::Follower(follower)
                if follower.fetch == QuorumFetchState::AwaitsPersist =>
            {
                // The time that it has waited for its own disk does not count against the leader.
                follower.deadline = follower.deadline.max(cx.now.plus_millis(fetch_timeout_ms));
                self.send_fetch(cx, rpc);
            }
            QuorumRoleState::Unattached(unattached)
                if unattached.fetch == QuorumFetchState::AwaitsPersist =>
            {
                self.send_fetch(cx, rpc)
            }
            _ => {}
        }
    }

    /// No useful response: tries again shortly.
    pub(super) fn on_fetch_failed(&mut self, cx: &mut Ctx, id: u64) {
        if self.is_current_fetch(id) {
            self.set_fetch_state(QuorumFetchState::DueAt(cx.now.plus_millis(RETRY_BACKOFF_MS)));
        }
    }

    /// Handles the response to the fetch `id`, which was sent in `epoch` for the records from
    /// `offset` on, and fetches again.
    pub(super) fn on_fetch_response(
        &mut self,
        cx: &mut Ctx,
        rpc: &mut RpcTracker,
        id: u64,
        from: BrokerId,
        epoch: i32,
        offset: i64,
        response: QuorumFetchResponse,
    ) {
        let fetch_timeout_ms = self.settings.fetch_timeout_ms;
        // The role, the epoch or the log may have changed since the request was sent.
        let is_current =
            self.is_current_fetch(id) && epoch == self.epoch() && offset == self.log.end_offset();
        let QuorumRoleState::Follower(follower) = &mut self.role else {
            self.on_fetch_failed(cx, id);
            return;
        };
        if !is_current
            || follower.leader != from
            || !response.error.is_none()
            || response.epoch != epoch
        {
            self.on_fetch_failed(cx, id);
            return;
        }

        follower.has_fetched = true;
        follower.leader_resigned = false;
        follower.deadline = cx.now.plus_millis(fetch_timeout_ms);
        self.failed_elections = 0;

        if let Some(snapshot) = response.snapshot {
            if let QuorumRoleState::Follower(follower) = &mut self.role {
                follower.download = Some(SnapshotDownload { snapshot, bytes: BytesMut::new() });
            }
            self.fetch_snapshot_chunk(cx, rpc);
            return;
        }

        let is_useful = match response.diverging_epoch {
            Some(diverging) => self.truncate_to_divergence(cx, diverging),
            None => self.append_fetched(cx, response.batches),
        };

        // The leader's high watermark applies only to a log that is known to be a prefix of the
        // leader's.
        if response.diverging_epoch.is_none() {
            let committed_here = response.high_watermark.min(self.log.end_offset());
            self.high_watermark = self.high_watermark.max(committed_here);
            self.advance_recovery(cx, response.log_end_offset, response.high_watermark);
        }

        if is_useful {
            self.send_fetch(cx, rpc);
        } else {
            self.on_fetch_failed(cx, id);
        }
    }

    /// Truncates the log where it diverges from the leader's. Returns false if it does not.
    fn truncate_to_divergence(&mut self, cx: &mut Ctx, diverging: EpochEnd) -> bool {
        let from = self.log.end_offset();
        let to = self.log.truncation_point(diverging);
        if to >= from {
            return false;
        }
        assert!(
            to >= self.high_watermark,
            "cutting to {to} would lose what is committed up to {}",
            self.high_watermark
        );

        let sync = self.requires_fsync();
        self.log.truncate(cx, to, sync);
        self.recent_records.truncate(to);
        let reason = TruncationReason::DivergingEpoch;
        cx.emit(EventKind::Truncated { partition: PartitionId::METADATA, from, to, reason });

        if self.voters.truncate(to) {
            self.on_voters_changed(cx);
        }
        true
    }

    /// Appends what the leader sent. Returns false if it does not fit the log.
    fn append_fetched(&mut self, cx: &mut Ctx, batches: Vec<Batch>) -> bool {
        for batch in batches {
            let header = batch.header;
            let fits = header.base_offset == self.log.end_offset()
                && (self.log.last_epoch()..=self.epoch()).contains(&header.leader_epoch)
                && batch.crc_is_valid();
            let voter_change = match log::last_voter_change(&batch) {
                Ok(voter_change) if fits => voter_change,
                _ => return false,
            };

            let sync = self.requires_fsync();
            self.log.append(cx, batch, sync);

            // A change of the voters counts as soon as it is in the log, committed or not.
            if let Some(change) = voter_change {
                self.voters.push(change);
                self.on_voters_changed(cx);
            }
        }
        true
    }

    /// A new leader announces its epoch.
    pub(super) fn on_begin_epoch(
        &mut self,
        cx: &mut Ctx,
        rpc: &mut RpcTracker,
        from: BrokerId,
        correlation_id: u64,
        request: &BeginQuorumEpochRequest,
    ) {
        let error = self.validate_voter_only_request(from, request.leader, request.epoch);
        if error.is_none() {
            self.maybe_transition(cx, rpc, from, request.epoch, Some(request.leader));
        }

        let response = QuorumEpochResponse { error, epoch: self.epoch(), leader: self.leader() };
        self.respond(cx, from, correlation_id, error, PeerResponse::BeginQuorumEpoch(response));
    }

    /// The leader ends its epoch: the voter that it prefers starts an election at once, the others
    /// later, in order.
    pub(super) fn on_end_epoch(
        &mut self,
        cx: &mut Ctx,
        rpc: &mut RpcTracker,
        from: BrokerId,
        correlation_id: u64,
        request: &EndQuorumEpochRequest,
    ) {
        let error = self.validate_voter_only_request(from, request.leader, request.epoch);
        if error.is_none() {
            self.maybe_transition(cx, rpc, from, request.epoch, Some(request.leader));

            let delay_ms = self.election_delay_ms(cx, &request.preferred_candidates);
            if let QuorumRoleState::Follower(follower) = &mut self.role
                && follower.leader == request.leader
            {
                follower.leader_resigned = true;
                follower.deadline = follower.deadline.min(cx.now.plus_millis(delay_ms));
                if delay_ms == 0 && self.can_join_elections() && !self.is_stopping {
                    self.become_prospective(cx, rpc, "the leader resigned");
                }
            }
        }

        let response = QuorumEpochResponse { error, epoch: self.epoch(), leader: self.leader() };
        self.respond(cx, from, correlation_id, error, PeerResponse::EndQuorumEpoch(response));
    }

    /// How long to wait with an election after the leader has resigned. Its first choice does not
    /// wait. For the others the delay grows with their rank, and has a random part.
    fn election_delay_ms(&self, cx: &mut Ctx, preferred_candidates: &[BrokerId]) -> u64 {
        let rank = preferred_candidates
            .iter()
            .position(|id| *id == self.me)
            .unwrap_or(preferred_candidates.len());
        if rank == 0 {
            return 0;
        }

        let max_ms = self.settings.backoff_max_ms;
        let doublings = u32::try_from(rank - 1).unwrap_or(u32::MAX).min(BACKOFF_DOUBLINGS_MAX);
        let rank_delay_ms = ((max_ms / 2) << doublings).min(max_ms);
        rank_delay_ms + cx.rng.next_below(max_ms)
    }

    /// Why a leader's request is refused (`KafkaRaftClient.validateVoterOnlyRequest`).
    fn validate_voter_only_request(
        &self,
        from: BrokerId,
        leader: BrokerId,
        epoch: i32,
    ) -> ErrorCode {
        if from != leader || !self.is_initial_voter(leader) {
            ErrorCode::InconsistentVoterSet
        } else if epoch < self.epoch() {
            ErrorCode::FencedLeaderEpoch
        } else {
            ErrorCode::None
        }
    }
}
