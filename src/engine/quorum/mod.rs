//! The metadata quorum: KRaft, a Raft in which followers fetch (KIP-595), with pre-votes (KIP-996),
//! snapshots (KIP-630), and voters that are identified by id and log directory (KIP-853). Each
//! broker has one [`Quorum`], as a voter or observer. Committed records are the cluster's metadata.
//!
//! Invariants:
//! - An epoch has at most one leader (ElectionSafety): a broker votes once per epoch, and sends the
//!   vote only when it is on the disk.
//! - A response reveals a higher epoch only when that is on the disk. An observer cannot start an
//!   election, so with an epoch that the voters have forgotten it would never find a leader again.
//! - After a restart a broker never leads an epoch that it may have led before, and is never a
//!   candidate in it again.
//! - A leader commits only with an entry of its own epoch, and only entries that a majority of
//!   voters has on the disk.
//! - Entries below the high watermark are truncated only from a damaged batch on. Then the broker
//!   recovers as `recovering_voter.rs` describes.
//! - There is no polling: [`Quorum::next_wake`] returns the next time that something is due, with
//!   the reason.
//!
//! Each role has its own file. This one has what all roles share: the state of elections, the
//! changes from role to role, and the dispatch of messages.
//!
//! Not here: the meaning of the records (the controller).

mod candidate;
mod follower;
mod leader;
mod log;
mod recovering_voter;
mod recovery;
mod report;
mod request;
mod resigned;
mod snapshot;
mod unattached;
mod voters;

#[cfg(test)]
mod tests;

pub use crate::observe::{MetadataLogEntry, PendingQuorumRequestKind, VoteDecision, VoteRejection};
pub use leader::{NotQuorumLeaderError, QuorumDescription, QuorumReplicaDescription};
pub use request::QuorumRequest;
pub use snapshot::CommittedMetadata;
pub use voters::{VoterChangeError, VoterSet};

use crate::config::BrokerConfig;
use crate::controller::image::MetadataImage;
use crate::data_loss::StoreDataLoss;
use crate::io::{Ctx, LogReadError, LogReader, StorageOp};
use crate::observe::{EventKind, QuorumRole};
use crate::quorum::candidate::CandidateState;
use crate::quorum::follower::{QuorumFetchState, QuorumFollowerState};
use crate::quorum::leader::QuorumLeaderState;
use crate::quorum::log::MetadataLog;
use crate::quorum::recovering_voter::RecoveringVoter;
use crate::quorum::recovery::RecoveredQuorumState;
use crate::quorum::report::{RecentMetadataRecords, RecentVotes};
use crate::quorum::resigned::ResignedState;
use crate::quorum::unattached::UnattachedState;
use crate::quorum::voters::{ReplicaKey, VoterSetHistory};
use crate::rpc::{PeerRequestResult, RpcPurpose, RpcTracker};
use bytes::Bytes;
use kafkarium_base::prng::Prng;
use kafkarium_base::time::{Instant, Wake};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, DirectoryId};
use kafkarium_protocol::peer::{PeerRequest, PeerResponse, SnapshotId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};

/// The name of the election's state in the store (Kafka's file `quorum-state`).
const STATE_KEY: &str = "quorum/state";
/// How long to wait before a request that failed is sent again
/// (`controller.quorum.retry.backoff.ms`), in milliseconds.
const RETRY_BACKOFF_MS: u64 = 20;
/// The most responses that wait for the disk. Beyond that the oldest is dropped, whose request has
/// timed out and been repeated.
const DEFERRED_RESPONSES_MAX: usize = 1_024;

/// What must survive a crash: the epoch, with its vote and leader.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
struct QuorumElectionState {
    epoch: i32,
    voted_for: Option<ReplicaKey>,
    leader: Option<BrokerId>,
}

#[derive(Debug, Clone)]
enum QuorumRoleState {
    Unattached(UnattachedState),
    Prospective(CandidateState),
    Candidate(CandidateState),
    Follower(QuorumFollowerState),
    Leader(QuorumLeaderState),
    Resigned(ResignedState),
}

/// The content of a pending request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum SentQuorumRequest {
    Vote { epoch: i32, pre_vote: bool },
    Begin,
    End,
    Fetch { epoch: i32, offset: i64 },
    Snapshot { epoch: i32 },
}

/// A request of the quorum that has no result yet.
#[derive(Debug, Clone, Copy)]
struct InFlightRequest {
    to: BrokerId,
    sent: SentQuorumRequest,
}

/// The quorum's settings, in milliseconds and bytes.
#[derive(Debug, Clone, Copy)]
struct QuorumConfig {
    election_timeout_ms: u64,
    fetch_timeout_ms: u64,
    backoff_max_ms: u64,
    request_timeout_ms: u64,
    fetch_wait_max_ms: u64,
    snapshot_bytes: u64,
    fetch_max_bytes: usize,
}

/// A response that waits for a write to be on the disk.
#[derive(Debug, Clone)]
struct DeferredPeerResponse {
    seq: u64,
    to: BrokerId,
    correlation_id: u64,
    response: PeerResponse,
}

/// One broker's part in the metadata quorum.
#[derive(Debug, Clone)]
pub struct Quorum {
    me: BrokerId,
    directory: DirectoryId,
    initial_voters: VoterSet,
    settings: QuorumConfig,
    election: QuorumElectionState,
    /// The persist that makes `election` safe, while it is pending.
    election_seq: Option<u64>,
    log: MetadataLog,
    voters: VoterSetHistory,
    is_voter: bool,
    /// The snapshots in the store, the latest last.
    snapshots: Vec<SnapshotId>,
    /// The size of the latest, in bytes.
    snapshot_size: u64,
    role: QuorumRoleState,
    high_watermark: i64,
    /// The offset after the last committed record that was returned.
    applied: i64,
    /// A snapshot that has to be returned.
    pending_snapshot: Option<MetadataImage>,
    /// The pending requests, by id.
    in_flight: BTreeMap<u64, InFlightRequest>,
    deferred: VecDeque<DeferredPeerResponse>,
    /// Lost elections in a row.
    failed_elections: u32,
    /// The last requested votes and the newest records, for reports.
    vote_decisions: RecentVotes,
    recent_records: RecentMetadataRecords,
    /// It is in a controlled shutdown, and starts no more elections.
    is_stopping: bool,
    /// The last failure to read the log for a fetch. A snapshot can replace the unreadable records.
    failure: Option<LogReadError>,
    /// Its disk has lost data that a voter needs.
    recovering: Option<RecoveringVoter>,
    /// It has become the leader with a log that lacks records.
    has_led_with_loss: bool,
}

impl Quorum {
    /// Loads a starting broker's part of the quorum from its store. [`Quorum::start`] comes next.
    ///
    /// # Errors
    /// If the metadata log, its latest snapshot or the election's state cannot be read.
    pub fn recover(
        config: &BrokerConfig,
        read: &dyn LogReader,
        losses: &StoreDataLoss,
        now: Instant,
        rng: &mut Prng,
    ) -> Result<Quorum, LogReadError> {
        let has_other_voters = config.initial_voters.keys().any(|voter| *voter != config.broker);
        let RecoveredQuorumState {
            mut election,
            snapshots,
            latest_image,
            log,
            mut changes,
            unreadable,
        } = RecoveredQuorumState::read(read, has_other_voters)?;
        let recovering = RecoveringVoter::from_losses(losses, unreadable, now);

        // A stored election that is older than the log says nothing about the current epoch.
        if election.epoch < log.last_epoch() {
            election =
                QuorumElectionState { epoch: log.last_epoch(), ..QuorumElectionState::default() };
        }

        // Only the snapshot is known to be committed. It includes the changes of the voters before
        // its end.
        let committed = latest_image.as_ref().map_or(0, |image| image.end_offset);
        changes.retain(|change| change.offset >= committed);
        let snapshot_voters = latest_image.as_ref().map(|image| &image.voters);
        let voters = VoterSetHistory::new(&config.initial_voters, snapshot_voters, changes);

        let cluster = &config.cluster;
        let settings = QuorumConfig {
            election_timeout_ms: cluster.quorum_election_timeout_ms.max(1),
            fetch_timeout_ms: cluster.quorum_fetch_timeout_ms,
            backoff_max_ms: cluster.quorum_election_backoff_max_ms.max(1),
            request_timeout_ms: cluster.quorum_request_timeout_ms,
            fetch_wait_max_ms: cluster.quorum_fetch_wait_max_ms,
            snapshot_bytes: cluster.metadata_snapshot_bytes,
            fetch_max_bytes: leader::FETCH_MAX_BYTES,
        };
        let role = QuorumRoleState::recover(
            config.broker,
            &election,
            &voters,
            &settings,
            recovering.is_some(),
            now,
            rng,
        );

        Ok(Quorum {
            me: config.broker,
            directory: config.directory,
            initial_voters: config.initial_voters.clone(),
            settings,
            election,
            election_seq: None,
            log,
            is_voter: voters.is_voter(config.broker, config.directory),
            voters,
            snapshot_size: snapshot::latest_size(&snapshots, read),
            snapshots,
            role,
            high_watermark: committed,
            applied: committed,
            pending_snapshot: latest_image,
            in_flight: BTreeMap::new(),
            deferred: VecDeque::new(),
            failed_elections: 0,
            vote_decisions: RecentVotes::default(),
            recent_records: RecentMetadataRecords::default(),
            is_stopping: false,
            failure: None,
            recovering,
            has_led_with_loss: false,
        })
    }

    /// The first step after [`Quorum::recover`]: creates a missing log, and starts an election at
    /// once if it is the only voter, or the first one of a new cluster.
    pub fn start(&mut self, cx: &mut Ctx, rpc: &mut RpcTracker) {
        self.begin_recovery(cx);
        let is_fresh = self.election == QuorumElectionState::default()
            && self.log.end_offset() == 0
            && !self.is_recovering();

        let sync = self.requires_fsync();
        if !self.log.create_or_repair(cx, sync) {
            // A synced write makes safe what the last process had not synced.
            self.write_election_state(cx);
        }

        if self.quorum_role() != QuorumRole::Unattached {
            self.emit_role_change(cx, QuorumRole::Unattached, "recovered");
        }

        if self.is_sole_voter() {
            self.become_candidate(cx, "only voter");
        } else if is_fresh && self.is_voter && self.voters.current().keys().next() == Some(&self.me)
        {
            self.become_prospective(cx, rpc, "first start");
        } else {
            self.on_wake(cx, rpc);
        }
    }

    /// Handles a request from another member of the quorum.
    pub fn on_request(
        &mut self,
        cx: &mut Ctx,
        rpc: &mut RpcTracker,
        from: BrokerId,
        correlation_id: u64,
        request: QuorumRequest,
    ) {
        if let Some(position) = request.sender_position() {
            self.record_voter_position(from, position, cx.now);
        }

        match request {
            QuorumRequest::Vote(request) => {
                self.on_vote_request(cx, from, correlation_id, &request)
            }
            QuorumRequest::BeginEpoch(request) => {
                self.on_begin_epoch(cx, rpc, from, correlation_id, &request)
            }
            QuorumRequest::EndEpoch(request) => {
                self.on_end_epoch(cx, rpc, from, correlation_id, &request)
            }
            QuorumRequest::Fetch(request) => {
                self.on_fetch_request(cx, from, correlation_id, request)
            }
            QuorumRequest::FetchSnapshot(request) => {
                self.on_fetch_snapshot_request(cx, from, correlation_id, request)
            }
        }
    }

    /// Handles the result of a request with [`RpcPurpose::Quorum`].
    pub(crate) fn on_rpc_result(
        &mut self,
        cx: &mut Ctx,
        rpc: &mut RpcTracker,
        result: PeerRequestResult,
    ) {
        let id = result.request.id;
        let Some(InFlightRequest { sent, .. }) = self.in_flight.remove(&id) else { return };
        let from = result.request.to;
        let Ok(response) = result.outcome else {
            if matches!(sent, SentQuorumRequest::Fetch { .. } | SentQuorumRequest::Snapshot { .. })
            {
                self.on_fetch_failed(cx, id);
            }
            return;
        };

        // A response can change the role whatever its request was, so the handlers below check the
        // role and epoch again.
        if let Some((epoch, leader)) = epoch_and_leader(&response) {
            self.maybe_transition(cx, rpc, from, epoch, leader);
        }

        match (sent, response) {
            (SentQuorumRequest::Vote { epoch, pre_vote }, PeerResponse::Vote(response)) => {
                self.on_vote_response(cx, rpc, from, epoch, pre_vote, &response);
            }
            (SentQuorumRequest::Fetch { epoch, offset }, PeerResponse::QuorumFetch(response)) => {
                self.on_fetch_response(cx, rpc, id, from, epoch, offset, response);
            }
            (SentQuorumRequest::Snapshot { epoch }, PeerResponse::FetchSnapshot(response))
                if epoch == self.epoch() && self.is_current_fetch(id) =>
            {
                self.on_snapshot_chunk(cx, rpc, response);
            }
            (SentQuorumRequest::End, PeerResponse::EndQuorumEpoch(_)) => {
                self.on_end_epoch_response(from)
            }
            (SentQuorumRequest::Fetch { .. } | SentQuorumRequest::Snapshot { .. }, _) => {
                self.on_fetch_failed(cx, id)
            }
            _ => {}
        }
    }

    /// Handles the notice that all writes up to a sequence number are persisted.
    pub(crate) fn on_persisted(&mut self, cx: &mut Ctx, rpc: &mut RpcTracker, seq: u64) {
        self.log.on_persisted(seq);
        self.end_recovery_if_persisted(cx, seq);
        self.election_seq = self.election_seq.filter(|waits_for| *waits_for > seq);

        while let Some(DeferredPeerResponse { to, correlation_id, response, .. }) =
            self.deferred.pop_front_if(|deferred| deferred.seq <= seq)
        {
            RpcTracker::send_response(cx, to, correlation_id, response);
        }

        match &self.role {
            QuorumRoleState::Candidate(_) => self.on_candidate_persisted(cx, rpc),
            QuorumRoleState::Leader(_) => self.advance_high_watermark(cx),
            QuorumRoleState::Follower(_) | QuorumRoleState::Unattached(_) => {
                self.on_fetch_persisted(cx, rpc)
            }
            QuorumRoleState::Prospective(_) | QuorumRoleState::Resigned(_) => {}
        }
    }

    /// Runs the timers that are due.
    pub(crate) fn on_wake(&mut self, cx: &mut Ctx, rpc: &mut RpcTracker) {
        match &self.role {
            QuorumRoleState::Unattached(_) => self.run_unattached_timers(cx, rpc),
            QuorumRoleState::Prospective(_) | QuorumRoleState::Candidate(_) => {
                self.run_candidate_timers(cx, rpc)
            }
            QuorumRoleState::Follower(_) => self.run_follower_timers(cx, rpc),
            QuorumRoleState::Leader(_) => self.run_leader_timers(cx, rpc),
            QuorumRoleState::Resigned(_) => self.run_resigned_timers(cx, rpc),
        }
    }

    /// When [`Quorum::on_wake`] has to be called at the latest, and why.
    pub fn next_wake(&self) -> Option<Wake> {
        let joins_elections = self.can_join_elections();
        let can_be_candidate = joins_elections && !self.is_stopping;
        match &self.role {
            QuorumRoleState::Unattached(unattached) => {
                unattached.next_wake(joins_elections, can_be_candidate)
            }
            QuorumRoleState::Prospective(candidate) => Some(candidate.next_wake(true)),
            QuorumRoleState::Candidate(_) if self.is_sole_voter() => None,
            QuorumRoleState::Candidate(candidate) => {
                Some(candidate.next_wake(self.election_seq.is_none()))
            }
            QuorumRoleState::Follower(follower) => {
                follower.next_wake(joins_elections, can_be_candidate)
            }
            QuorumRoleState::Leader(leader) => {
                leader.next_wake(self.me, &self.voters, &self.settings)
            }
            QuorumRoleState::Resigned(resigned) => resigned.next_wake(can_be_candidate),
        }
    }

    /// Sets the election timer of a broker that does not lead. Only simulated clusters use this, to
    /// cause a split vote.
    pub fn set_election_timer(&mut self, at: Instant) {
        match &mut self.role {
            QuorumRoleState::Unattached(unattached) => unattached.deadline = at,
            QuorumRoleState::Prospective(candidate) | QuorumRoleState::Candidate(candidate) => {
                candidate.deadline = at
            }
            QuorumRoleState::Follower(follower) => follower.deadline = at,
            QuorumRoleState::Resigned(resigned) => resigned.deadline = at,
            QuorumRoleState::Leader(_) => {}
        }
    }

    /// Hands the leadership over in a controlled shutdown: notifies the voters that the epoch ends,
    /// and starts no more elections. A follower continues to follow.
    pub(crate) fn resign_for_shutdown(&mut self, cx: &mut Ctx, rpc: &mut RpcTracker) {
        self.is_stopping = true;
        match &self.role {
            QuorumRoleState::Leader(_) => self.become_resigned(cx, rpc, "controlled shutdown"),
            QuorumRoleState::Prospective(_) | QuorumRoleState::Candidate(_) => {
                let epoch = self.epoch();
                self.become_unattached(cx, epoch, "controlled shutdown");
            }
            QuorumRoleState::Unattached(_)
            | QuorumRoleState::Follower(_)
            | QuorumRoleState::Resigned(_) => {}
        }
    }

    /// Whether this broker leads.
    pub fn is_leader(&self) -> bool {
        matches!(self.role, QuorumRoleState::Leader(_))
    }

    /// Whether this broker leads and has committed a record of its own epoch: only then it knows
    /// all that was committed, and only then the controller may act.
    pub(crate) fn is_leader_caught_up(&self) -> bool {
        matches!(&self.role, QuorumRoleState::Leader(leader) if self.high_watermark > leader.epoch_start)
    }

    /// The leader, as far as this broker knows; `None` if it knows none.
    pub fn leader(&self) -> Option<BrokerId> {
        match &self.role {
            QuorumRoleState::Leader(_) => Some(self.me),
            QuorumRoleState::Follower(follower) if !follower.leader_resigned => {
                Some(follower.leader)
            }
            _ => None,
        }
    }

    pub fn epoch(&self) -> i32 {
        self.election.epoch
    }

    /// Everything before it is committed, as far as this broker knows.
    pub fn high_watermark(&self) -> i64 {
        self.high_watermark
    }

    /// The end of its log: the offset of the next record.
    pub fn log_end(&self) -> i64 {
        self.log.end_offset()
    }

    /// The voters, each with its log directory.
    pub fn voters(&self) -> &VoterSet {
        self.voters.current()
    }

    /// Whether this broker votes: a wiped one does not until it is readmitted.
    pub fn is_voter(&self) -> bool {
        self.is_voter
    }

    fn quorum_role(&self) -> QuorumRole {
        match &self.role {
            QuorumRoleState::Unattached(_) => QuorumRole::Unattached,
            QuorumRoleState::Prospective(_) => QuorumRole::Prospective,
            QuorumRoleState::Candidate(_) => QuorumRole::Candidate,
            QuorumRoleState::Follower(_) if self.is_voter => QuorumRole::Follower,
            QuorumRoleState::Follower(_) => QuorumRole::Observer,
            QuorumRoleState::Leader(_) => QuorumRole::Leader,
            QuorumRoleState::Resigned(_) => QuorumRole::Resigned,
        }
    }

    fn is_sole_voter(&self) -> bool {
        self.is_voter && self.voters.current().len() == 1
    }

    /// Whether a broker is a voter, even if it has a new disk and does not vote yet.
    fn is_initial_voter(&self, broker: BrokerId) -> bool {
        self.initial_voters.contains_key(&broker)
    }

    /// Whether its writes have to survive a power loss: it is a voter, or will be again.
    fn requires_fsync(&self) -> bool {
        self.is_initial_voter(self.me)
    }

    fn replica_key(&self) -> ReplicaKey {
        ReplicaKey { broker: self.me, directory: self.directory }
    }

    fn other_voters(&self) -> Vec<BrokerId> {
        self.voters.current().keys().copied().filter(|id| *id != self.me).collect()
    }

    /// Writes the epoch, the vote and the leader with a sync. They are safe when `election_seq` is
    /// `None` again.
    fn write_election_state(&mut self, cx: &mut Ctx) {
        let value = Bytes::from(
            serde_json::to_vec(&self.election).expect("nothing in it that JSON cannot hold"),
        );
        cx.write_synced(StorageOp::PutMeta { key: STATE_KEY.to_owned(), value });
        self.election_seq = Some(cx.persist_seq());
    }

    /// Responds when the vote and the epoch in the response are safe.
    fn respond_when_persisted(
        &mut self,
        cx: &mut Ctx,
        to: BrokerId,
        correlation_id: u64,
        response: PeerResponse,
    ) {
        match self.election_seq {
            Some(seq) => {
                if self.deferred.len() == DEFERRED_RESPONSES_MAX {
                    self.deferred.pop_front();
                }
                self.deferred.push_back(DeferredPeerResponse { seq, to, correlation_id, response })
            }
            None => RpcTracker::send_response(cx, to, correlation_id, response),
        }
    }

    /// Sends a response whose error code is `error`. A refusal can reveal a higher epoch, so it
    /// waits until that is safe; Kafka syncs an epoch before it uses it
    /// (`QuorumState.durableTransitionTo`). A success only repeats the epoch of its request.
    fn respond(
        &mut self,
        cx: &mut Ctx,
        to: BrokerId,
        correlation_id: u64,
        error: ErrorCode,
        response: PeerResponse,
    ) {
        if error.is_none() {
            RpcTracker::send_response(cx, to, correlation_id, response);
        } else {
            self.respond_when_persisted(cx, to, correlation_id, response);
        }
    }

    /// Sends a request, and keeps `sent` until its result arrives. Returns the request's id.
    fn send_request(
        &mut self,
        cx: &mut Ctx,
        rpc: &mut RpcTracker,
        to: BrokerId,
        request: PeerRequest,
        timeout_ms: u64,
        sent: SentQuorumRequest,
    ) -> u64 {
        let id = rpc.send_request(cx, to, RpcPurpose::Quorum, request, timeout_ms);
        self.in_flight.insert(id, InFlightRequest { to, sent });
        id
    }

    /// Why a request that only the leader answers is refused
    /// (`KafkaRaftClient.validateLeaderOnlyRequest`).
    fn validate_leader_only_request(&self, epoch: i32) -> ErrorCode {
        if epoch < self.epoch() {
            ErrorCode::FencedLeaderEpoch
        } else if epoch > self.epoch() {
            ErrorCode::UnknownLeaderEpoch
        } else if !self.is_leader() {
            ErrorCode::NotLeaderOrFollower
        } else {
            ErrorCode::None
        }
    }

    /// Changes the role if another broker reports a higher epoch, or the leader of this one
    /// (`KafkaRaftClient.maybeTransition`).
    fn maybe_transition(
        &mut self,
        cx: &mut Ctx,
        rpc: &mut RpcTracker,
        from: BrokerId,
        epoch: i32,
        leader: Option<BrokerId>,
    ) {
        let leader = leader.filter(|leader| *leader != self.me);
        if epoch > self.epoch() {
            match leader {
                Some(leader) => {
                    self.become_follower(cx, rpc, epoch, leader, "leader of a higher epoch")
                }
                None => self.become_unattached(cx, epoch, "higher epoch"),
            }
            return;
        }

        let Some(leader) = leader else { return };
        if epoch < self.epoch() {
            return;
        }

        let is_known = self.election.leader == Some(leader);
        match &self.role {
            QuorumRoleState::Leader(_)
            | QuorumRoleState::Resigned(_)
            | QuorumRoleState::Follower(_) => {}
            // Others may still trust the lost leader: only the leader itself can prove that it is
            // alive.
            QuorumRoleState::Prospective(_) if is_known && from != leader => {}
            // An epoch has one leader: a broker that names another is wrong.
            _ if self.election.leader.is_some() && !is_known => {}
            _ => self.become_follower(cx, rpc, epoch, leader, "found the leader"),
        }
    }

    /// Continues without a leader in `epoch`. A higher epoch starts without a vote.
    fn become_unattached(&mut self, cx: &mut Ctx, epoch: i32, reason: &'static str) {
        // Keeps the time of the next election: a candidate that cannot win could delay the others
        // forever.
        let deadline = match &self.role {
            QuorumRoleState::Unattached(UnattachedState { deadline, .. }) => *deadline,
            QuorumRoleState::Prospective(candidate) => candidate.deadline,
            _ => self.settings.random_election_deadline(cx.now, cx.rng),
        };
        let last_queried = match &self.role {
            QuorumRoleState::Unattached(unattached) => unattached.last_queried,
            QuorumRoleState::Follower(follower) => Some(follower.leader),
            _ => None,
        };

        if epoch > self.epoch() {
            self.election = QuorumElectionState { epoch, ..QuorumElectionState::default() };
            self.write_election_state(cx);
        }

        let unattached =
            UnattachedState { deadline, fetch: QuorumFetchState::DueAt(cx.now), last_queried };
        self.transition_to(cx, QuorumRoleState::Unattached(unattached), reason);
    }

    /// Follows the leader of `epoch`, and fetches from it. Epoch and leader are stored if either is
    /// new.
    fn become_follower(
        &mut self,
        cx: &mut Ctx,
        rpc: &mut RpcTracker,
        epoch: i32,
        leader: BrokerId,
        reason: &'static str,
    ) {
        assert!(leader != self.me, "a broker cannot follow itself");

        let before = self.election;
        if epoch > self.epoch() {
            self.election = QuorumElectionState { epoch, ..QuorumElectionState::default() };
        }
        self.election.leader = Some(leader);
        if self.election != before {
            self.write_election_state(cx);
        }

        let deadline = cx.now.plus_millis(self.settings.fetch_timeout_ms);
        self.transition_to(
            cx,
            QuorumRoleState::Follower(QuorumFollowerState::new(leader, cx.now, deadline)),
            reason,
        );
        self.send_fetch(cx, rpc);
    }

    /// Replaces the role and reports that. A former leader refuses its parked fetches.
    fn transition_to(&mut self, cx: &mut Ctx, role: QuorumRoleState, reason: &'static str) {
        let from = self.quorum_role();
        let before = std::mem::replace(&mut self.role, role);
        self.emit_role_change(cx, from, reason);
        if let QuorumRoleState::Leader(leader) = before {
            self.fail_parked_fetches(cx, leader);
        }
    }

    fn emit_role_change(&mut self, cx: &mut Ctx, from: QuorumRole, reason: &'static str) {
        let to = self.quorum_role();
        let epoch = self.epoch();
        let leader = self.leader();
        cx.emit(EventKind::QuorumRole { from, to, epoch, leader, reason });
    }

    /// Reports that the voters in the log have changed, which can turn a follower into an observer
    /// or back.
    fn on_voters_changed(&mut self, cx: &mut Ctx) {
        cx.emit(EventKind::VotersChanged {
            voters: self.voters.current().keys().copied().collect(),
        });

        let from = self.quorum_role();
        self.is_voter = self.voters.is_voter(self.me, self.directory);
        if self.quorum_role() != from {
            self.emit_role_change(cx, from, "voters changed");
        }
    }
}

impl QuorumRoleState {
    /// A broker's role at its start, from its stored state.
    fn recover(
        me: BrokerId,
        election: &QuorumElectionState,
        voters: &VoterSetHistory,
        settings: &QuorumConfig,
        is_recovering: bool,
        now: Instant,
        rng: &mut Prng,
    ) -> QuorumRoleState {
        let deadline = settings.random_election_deadline(now, rng);
        let unattached = UnattachedState {
            deadline,
            fetch: QuorumFetchState::AwaitsPersist,
            last_queried: None,
        };

        match election.leader {
            _ if is_recovering => QuorumRoleState::Unattached(unattached),
            // It has led this epoch and must not continue: others may have what it lost in the
            // crash.
            Some(leader) if leader == me => {
                let others = voters.current().keys().copied().filter(|id| *id != leader).collect();
                QuorumRoleState::Resigned(ResignedState::new(now, deadline, others))
            }
            Some(leader) => QuorumRoleState::Follower(QuorumFollowerState {
                fetch: QuorumFetchState::AwaitsPersist,
                ..QuorumFollowerState::new(leader, now, now.plus_millis(settings.fetch_timeout_ms))
            }),
            None => QuorumRoleState::Unattached(unattached),
        }
    }
}

impl QuorumConfig {
    /// A random moment between one and two election timeouts from now
    /// (`QuorumState.randomElectionTimeoutMs`).
    fn random_election_deadline(&self, now: Instant, rng: &mut Prng) -> Instant {
        now.plus_millis(self.election_timeout_ms + rng.next_below(self.election_timeout_ms))
    }
}

/// The epoch and the leader in a response.
fn epoch_and_leader(response: &PeerResponse) -> Option<(i32, Option<BrokerId>)> {
    match response {
        PeerResponse::Vote(response) => Some((response.epoch, response.leader)),
        PeerResponse::BeginQuorumEpoch(response) | PeerResponse::EndQuorumEpoch(response) => {
            Some((response.epoch, response.leader))
        }
        PeerResponse::QuorumFetch(response) => Some((response.epoch, response.leader)),
        PeerResponse::FetchSnapshot(response) => Some((response.epoch, response.leader)),
        _ => None,
    }
}
