//! Leader: appends records, answers fetches, and commits what a majority of the voters has synced.
//!
//! Invariants: it starts its epoch with a LeaderChange record, and commits nothing before that
//! record is committed (Raft §5.4.2). Its own log counts only up to its synced end. A voter's
//! position counts only for the log directory that votes.
//!
//! If a majority has not fetched for one and a half fetch timeouts, it resigns, because the others
//! may have elected another leader (Kafka's check of the quorum). Only voters that count for
//! commits count here, as in `LeaderState.updateFetchedVoters`, so a recovering voter does not.
//! Fetches without new records wait, and are answered as soon as there are some.

use crate::controller::record::MetadataRecord;
use crate::io::{Ctx, LogReadError};
use crate::mutate::Mutate;
use crate::observe::EventKind;
use crate::quorum::log::{QuorumFetchOffsetValidation, last_voter_change};
use crate::quorum::voters::{VoterChangeError, VoterSet, VoterSetHistory};
use crate::quorum::{Quorum, QuorumConfig, QuorumRoleState, SentQuorumRequest, log};
use crate::rpc::RpcTracker;
use bytes::Bytes;
use kafkarium_base::mutant::Mutant;
use kafkarium_base::time::{Instant, Wake};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, DirectoryId, LogId};
use kafkarium_protocol::peer::{
    BeginQuorumEpochRequest, PeerRequest, PeerResponse, QuorumFetchRequest, QuorumFetchResponse,
    SnapshotId,
};
use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;

/// The most of the log in one response, in bytes (`KafkaRaftClient.MAX_FETCH_SIZE_BYTES`).
pub(super) const FETCH_MAX_BYTES: usize = 8 * 1024 * 1024;
/// An observer that has not fetched for this long is removed, in milliseconds
/// (`LeaderState.OBSERVER_SESSION_TIMEOUT_MS`).
const OBSERVER_SESSION_TIMEOUT_MS: u64 = 300_000;

/// The error for an append on a broker that does not lead the quorum.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("this broker does not lead the metadata quorum")]
pub struct NotQuorumLeaderError {
    /// The leader, as far as this broker knows.
    pub leader: Option<BrokerId>,
    pub epoch: i32,
}

/// The quorum as its leader sees it, for DescribeQuorum (KIP-595, KIP-836).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QuorumDescription {
    pub leader: BrokerId,
    pub epoch: i32,
    /// What is committed.
    pub high_watermark: i64,
    /// The voters, in order of id.
    pub voters: Vec<QuorumReplicaDescription>,
    /// Other brokers that fetched recently, in order of id.
    pub observers: Vec<QuorumReplicaDescription>,
}

/// One replica of the metadata log, as the leader sees it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct QuorumReplicaDescription {
    pub broker: BrokerId,
    /// Its log directory.
    pub directory: DirectoryId,
    /// The end of its log; −1 if it has not fetched in this epoch.
    pub log_end_offset: i64,
    /// When it fetched last; the leader itself: now.
    pub last_fetch: Option<Instant>,
    /// When it last had all records of the leader; the leader itself: now.
    pub last_caught_up: Option<Instant>,
}

/// What the leader knows of a voter or an observer from its fetches.
#[derive(Debug, Clone)]
struct QuorumReplicaProgress {
    directory: DirectoryId,
    /// It has everything before this offset on its disk.
    end_offset: i64,
    last_fetch: Instant,
    last_caught_up: Option<Instant>,
    /// The leader's log end at the last fetch.
    leader_end: i64,
}

/// A fetch that waits for new records, at most until its deadline.
#[derive(Debug, Clone)]
struct ParkedQuorumFetch {
    correlation_id: u64,
    request: QuorumFetchRequest,
    deadline: Instant,
}

/// The records of a batch that the leader has appended.
#[derive(Debug, Clone)]
struct CachedBatch {
    base_offset: i64,
    records: Vec<MetadataRecord>,
}

/// The state of the quorum's leader.
#[derive(Debug, Clone)]
pub(super) struct QuorumLeaderState {
    /// The offset of the LeaderChange record.
    pub(super) epoch_start: i64,
    /// When it became the leader.
    since: Instant,
    progress: BTreeMap<BrokerId, QuorumReplicaProgress>,
    /// The replicas that recover from a loss of data, each with its last contact before that.
    recovering: BTreeMap<BrokerId, Instant>,
    /// One Fetch per replica: a new request replaces the last one.
    parked: BTreeMap<BrokerId, ParkedQuorumFetch>,
    /// When the epoch was announced to each voter.
    announced_at: BTreeMap<BrokerId, Instant>,
    /// The snapshot that replicas fetch in parts.
    pub(super) served_snapshot: Option<(SnapshotId, Bytes)>,
    /// Appended records that are not applied yet, by first offset, so that they are not read again.
    unapplied: VecDeque<CachedBatch>,
}

impl QuorumLeaderState {
    fn new(epoch_start: i64, since: Instant) -> QuorumLeaderState {
        QuorumLeaderState {
            epoch_start,
            since,
            progress: BTreeMap::new(),
            recovering: BTreeMap::new(),
            parked: BTreeMap::new(),
            announced_at: BTreeMap::new(),
            served_snapshot: None,
            unapplied: VecDeque::new(),
        }
    }

    /// The records of a committed batch, if they were kept. Those of earlier batches are dropped.
    pub(super) fn take_cached_records(&mut self, base_offset: i64) -> Option<Vec<MetadataRecord>> {
        while let Some(batch) =
            self.unapplied.pop_front_if(|batch| batch.base_offset <= base_offset)
        {
            if batch.base_offset == base_offset {
                return Some(batch.records);
            }
        }
        None
    }

    /// The progress of a voter, if its log directory is the one that votes.
    fn voter_progress(
        &self,
        voter: BrokerId,
        directory: DirectoryId,
    ) -> Option<&QuorumReplicaProgress> {
        self.progress.get(&voter).filter(|progress| progress.directory == directory)
    }

    /// When a voter fetched last, or else when this leadership began.
    fn last_contact(&self, voter: BrokerId, directory: DirectoryId) -> Instant {
        self.voter_progress(voter, directory).map_or(self.since, |progress| progress.last_fetch)
    }

    /// Like [`QuorumLeaderState::last_contact`], but without the requests of a recovery.
    fn last_intact_contact(&self, voter: BrokerId, directory: DirectoryId) -> Instant {
        self.recovering.get(&voter).copied().unwrap_or_else(|| self.last_contact(voter, directory))
    }

    /// Records a request other than a Fetch, which shows that the replica is alive.
    pub(super) fn record_contact(&mut self, from: BrokerId, now: Instant) {
        if let Some(progress) = self.progress.get_mut(&from) {
            progress.last_fetch = now;
        }
    }

    /// A replica fetches, but has to truncate its log or load a snapshot first. That may take
    /// longer than a leader may be without a majority
    /// (`LeaderState.updateCheckQuorumForFollowingVoter`).
    fn record_invalid_fetch(
        &mut self,
        from: BrokerId,
        directory: DirectoryId,
        now: Instant,
        leader_end: i64,
    ) {
        self.recovering.remove(&from);

        let first = QuorumReplicaProgress {
            directory,
            end_offset: 0,
            last_fetch: now,
            last_caught_up: None,
            leader_end,
        };
        self.progress.entry(from).or_insert(first).last_fetch = now;
    }

    /// A replica has lost data, and does not know what it acknowledged: none of that counts any
    /// more.
    fn reset_progress(
        &mut self,
        from: BrokerId,
        directory: DirectoryId,
        now: Instant,
        leader_end: i64,
    ) {
        self.recovering.insert(from, self.last_intact_contact(from, directory));

        let empty = QuorumReplicaProgress {
            directory,
            end_offset: 0,
            last_fetch: now,
            last_caught_up: None,
            leader_end,
        };
        self.progress.insert(from, empty);
    }

    /// A replica has everything before `offset` on its disk (`LeaderState.updateReplicaState`).
    fn record_fetch(
        &mut self,
        from: BrokerId,
        directory: DirectoryId,
        offset: i64,
        now: Instant,
        leader_end: i64,
    ) {
        self.recovering.remove(&from);
        let before = self.progress.get(&from).filter(|progress| progress.directory == directory);

        // A replica that has reached the log end of its previous fetch was caught up at the time of
        // that fetch.
        let caught_up = match before {
            _ if offset >= leader_end => Some(now),
            Some(before) if offset >= before.leader_end => {
                before.last_caught_up.max(Some(before.last_fetch))
            }
            Some(before) => before.last_caught_up,
            None => None,
        };

        // A delayed request does not lower the offset: within an epoch a follower does not lose
        // what it has acknowledged.
        let end_offset = before.map_or(offset, |before| before.end_offset.max(offset));
        let progress = QuorumReplicaProgress {
            directory,
            end_offset,
            last_fetch: now,
            last_caught_up: caught_up,
            leader_end,
        };
        self.progress.insert(from, progress);
    }

    /// The offset that a majority of the voters has on the disk.
    fn majority_end_offset(
        &self,
        me: BrokerId,
        persisted_end: i64,
        voters: &VoterSetHistory,
    ) -> i64 {
        let mut ends = Vec::with_capacity(voters.current().len());
        for (&id, &directory) in voters.current() {
            let acknowledged_end =
                self.voter_progress(id, directory).map_or(0, |progress| progress.end_offset);
            ends.push(if id == me { persisted_end } else { acknowledged_end });
        }

        ends.sort_unstable_by_key(|end| Reverse(*end));
        ends[voters.majority_size() - 1]
    }

    /// When it has to resign if no voter fetches until then; never if it is a majority by itself.
    fn resigns_at(
        &self,
        me: BrokerId,
        voters: &VoterSetHistory,
        settings: &QuorumConfig,
    ) -> Option<Instant> {
        let others = voters.current().iter().filter(|(id, _)| **id != me);
        let mut contacts: Vec<Instant> =
            others.map(|(id, directory)| self.last_intact_contact(*id, *directory)).collect();
        contacts.sort_unstable_by_key(|at| Reverse(*at));

        // The leader is part of the majority itself. Of the others that it needs, the one with the
        // oldest contact decides.
        let others_needed = voters.majority_size() - 1;
        let oldest_needed_contact = contacts.get(others_needed.checked_sub(1)?)?;
        Some(oldest_needed_contact.plus_millis(settings.check_quorum_timeout_ms()))
    }

    /// The timer for [`QuorumLeaderState::resigns_at`].
    pub(super) fn resignation_timer(
        &self,
        me: BrokerId,
        voters: &VoterSetHistory,
        settings: &QuorumConfig,
    ) -> Option<Wake> {
        self.resigns_at(me, voters, settings).map(|at| Wake { at, reason: "a majority is silent" })
    }

    /// When to announce the epoch (again) to a voter that does not fetch.
    fn next_begin_epoch_at(
        &self,
        voter: BrokerId,
        directory: DirectoryId,
        settings: &QuorumConfig,
    ) -> Instant {
        let contact = self.last_contact(voter, directory);
        let latest =
            self.announced_at.get(&voter).map_or(contact, |announced| contact.max(*announced));
        latest.plus_millis((settings.fetch_timeout_ms / 2).max(1))
    }

    /// The earliest of its timers: a parked fetch, its resignation, or an announcement of its
    /// epoch.
    pub(super) fn next_wake(
        &self,
        me: BrokerId,
        voters: &VoterSetHistory,
        settings: &QuorumConfig,
    ) -> Option<Wake> {
        let parked = self.parked.values().map(|parked| parked.deadline).min();
        let parked = parked.map(|at| Wake { at, reason: "answers an idle metadata fetch" });
        let check_quorum_timer = self.resignation_timer(me, voters, settings);

        let others = voters.current().iter().filter(|(id, _)| **id != me);
        let announcement =
            others.map(|(id, directory)| self.next_begin_epoch_at(*id, *directory, settings)).min();
        let announcement =
            announcement.map(|at| Wake { at, reason: "announces its epoch to a voter" });

        Wake::earlier(parked, Wake::earlier(check_quorum_timer, announcement))
    }

    /// For each replica that has fetched: its id, its log end offset, and the time of its last
    /// fetch.
    pub(super) fn follower_progress(&self) -> Vec<(BrokerId, i64, Instant)> {
        self.progress
            .iter()
            .map(|(id, progress)| (*id, progress.end_offset, progress.last_fetch))
            .collect()
    }

    /// The other voters, the furthest in the log first.
    pub(super) fn preferred_successors(
        &self,
        me: BrokerId,
        voters: &VoterSetHistory,
    ) -> Vec<BrokerId> {
        let end_of = |id: BrokerId, directory| {
            self.voter_progress(id, directory).map_or(-1, |progress| progress.end_offset)
        };

        // The sort is stable, so voters that are equally far stay in order of id.
        let mut others: Vec<_> = voters.current().iter().filter(|(id, _)| **id != me).collect();
        others.sort_by_key(|&(id, directory)| Reverse(end_of(*id, *directory)));
        others.into_iter().map(|(id, _)| *id).collect()
    }
}

impl QuorumConfig {
    /// How long a majority may be silent before the leader resigns
    /// (`LeaderState.CHECK_QUORUM_TIMEOUT_FACTOR`).
    fn check_quorum_timeout_ms(&self) -> u64 {
        self.fetch_timeout_ms + self.fetch_timeout_ms / 2
    }
}

impl Quorum {
    /// Appends records as one batch, one offset each; they are committed when
    /// [`Quorum::take_committed`] returns them.
    ///
    /// # Errors
    /// If this broker does not lead.
    ///
    /// # Panics
    /// If there is no record.
    pub fn append(
        &mut self,
        cx: &mut Ctx,
        records: &[MetadataRecord],
    ) -> Result<Range<i64>, NotQuorumLeaderError> {
        if !self.is_leader() {
            return Err(NotQuorumLeaderError { leader: self.leader(), epoch: self.epoch() });
        }

        let first = self.log.end_offset();
        let batch = log::encode_metadata_batch(first, self.epoch(), cx.wall.0, records);
        let voter_change =
            last_voter_change(&batch).expect("a batch that was just written is readable");
        let sync = self.requires_fsync();
        self.log.append(cx, batch, sync);
        self.recent_records.add(first, self.epoch(), records);

        // A change of the voters counts as soon as it is in the log, committed or not.
        if let Some(change) = voter_change {
            let is_changed = change.voters != *self.voters.current();
            self.voters.push(change);
            if is_changed {
                self.on_voters_changed(cx);
            }
        }

        self.complete_parked_fetches(cx);
        Ok(first..self.log.end_offset())
    }

    /// Keeps the records that were appended at an offset until they are committed, so that they are
    /// not read again.
    pub(crate) fn cache_records(&mut self, base_offset: i64, records: Vec<MetadataRecord>) {
        if let QuorumRoleState::Leader(leader) = &mut self.role {
            leader.unapplied.push_back(CachedBatch { base_offset, records });
        }
    }

    /// Starts or continues to replace a voter's log directory by its new one (KIP-853): removes the
    /// old one first, and adds the new one when that is committed. The leader does so by itself
    /// when a wiped voter has fetched the complete log. Returns the offset of the record.
    ///
    /// # Errors
    /// If this cannot be done, or not now; nothing is changed then.
    pub(crate) fn replace_voter_directory(
        &mut self,
        cx: &mut Ctx,
        voter: BrokerId,
        directory: DirectoryId,
    ) -> Result<i64, VoterChangeError> {
        let leader = self.check_voter_change_allowed()?;

        let mut voters = self.voters.current().clone();
        match voters.get(&voter) {
            Some(current) if *current == directory => return Err(VoterChangeError::NoChange),
            Some(_) => voters.remove(&voter),
            None if self.is_initial_voter(voter) => voters.insert(voter, directory),
            None => return Err(VoterChangeError::NoSuchVoter),
        };

        let is_caught_up = leader.voter_progress(voter, directory).is_some_and(|progress| {
            progress.end_offset >= self.high_watermark
                && progress.last_caught_up >= Some(progress.last_fetch)
        });
        if !is_caught_up {
            return Err(VoterChangeError::NotCaughtUp);
        }
        if self.count_live_voters_except(leader, voter, cx.now) < self.voters.majority_size() {
            return Err(VoterChangeError::NoIntactMajority);
        }

        self.append_voters(cx, voters)
    }

    /// Adds a voter that has fetched the complete log (AddRaftVoter).
    ///
    /// # Errors
    /// If this cannot be done, or not now.
    pub(crate) fn add_voter(
        &mut self,
        cx: &mut Ctx,
        voter: BrokerId,
        directory: DirectoryId,
    ) -> Result<i64, VoterChangeError> {
        if self.check_voter_change_allowed().is_ok() && self.voters.current().contains_key(&voter) {
            return Err(VoterChangeError::NoChange);
        }
        self.replace_voter_directory(cx, voter, directory)
    }

    /// Removes a voter (RemoveRaftVoter), if the remaining voters can commit that.
    ///
    /// # Errors
    /// If this cannot be done, or not now.
    pub(crate) fn remove_voter(
        &mut self,
        cx: &mut Ctx,
        voter: BrokerId,
        directory: DirectoryId,
    ) -> Result<i64, VoterChangeError> {
        let leader = self.check_voter_change_allowed()?;
        if !self.voters.is_voter(voter, directory) {
            return Err(VoterChangeError::NoSuchVoter);
        }

        let mut voters = self.voters.current().clone();
        voters.remove(&voter);
        if voters.is_empty() {
            return Err(VoterChangeError::LastVoter);
        }
        let remaining_majority = voters.len() / 2 + 1;
        if self.count_live_voters_except(leader, voter, cx.now) < remaining_majority {
            return Err(VoterChangeError::NoIntactMajority);
        }
        if voter == self.me {
            return Err(VoterChangeError::IsLeader);
        }

        self.append_voters(cx, voters)
    }

    /// The leader, if it may change the voters now: it knows what is committed, and no other change
    /// is pending.
    fn check_voter_change_allowed(&self) -> Result<&QuorumLeaderState, VoterChangeError> {
        let QuorumRoleState::Leader(leader) = &self.role else {
            return Err(VoterChangeError::NotLeader);
        };
        let has_open_change =
            self.voters.last_change_offset().is_some_and(|offset| offset >= self.high_watermark);
        if !self.is_leader_caught_up() || has_open_change {
            return Err(VoterChangeError::NotCommitted);
        }
        Ok(leader)
    }

    /// How many intact voters except one have fetched recently, with the directory that votes.
    fn count_live_voters_except(
        &self,
        leader: &QuorumLeaderState,
        voter: BrokerId,
        now: Instant,
    ) -> usize {
        let check_quorum_timeout_ms = self.settings.check_quorum_timeout_ms();
        let is_recent = |progress: &QuorumReplicaProgress| {
            now < progress.last_fetch.plus_millis(check_quorum_timeout_ms)
        };
        let is_live = |id: BrokerId, directory| {
            let has_fetched = leader.voter_progress(id, directory).is_some_and(is_recent);
            id == self.me || (has_fetched && !leader.recovering.contains_key(&id))
        };

        let others = self.voters.current().iter().filter(|(id, _)| **id != voter);
        others.filter(|(id, directory)| is_live(**id, **directory)).count()
    }

    /// Appends a record with the new voters, and returns its offset.
    fn append_voters(&mut self, cx: &mut Ctx, voters: VoterSet) -> Result<i64, VoterChangeError> {
        let appended = self.append(cx, &[MetadataRecord::Voters { voters }]);
        appended.map(|offsets| offsets.start).map_err(|_| VoterChangeError::NotLeader)
    }

    /// The response to DescribeQuorum; `None` if this broker does not lead.
    pub fn describe(&self, now: Instant) -> Option<QuorumDescription> {
        let QuorumRoleState::Leader(leader) = &self.role else { return None };
        let replica = |broker: BrokerId, directory: DirectoryId| {
            let progress = leader.voter_progress(broker, directory);
            QuorumReplicaDescription {
                broker,
                directory,
                log_end_offset: progress.map_or(-1, |progress| progress.end_offset),
                last_fetch: progress.map(|progress| progress.last_fetch),
                last_caught_up: progress.and_then(|progress| progress.last_caught_up),
            }
        };

        let own = QuorumReplicaDescription {
            broker: self.me,
            directory: self.directory,
            log_end_offset: self.log.end_offset(),
            last_fetch: Some(now),
            last_caught_up: Some(now),
        };
        let voters = self.voters.current().iter();
        let voters = voters
            .map(|(id, directory)| if *id == self.me { own } else { replica(*id, *directory) })
            .collect();

        let observers = leader
            .progress
            .iter()
            .filter(|(id, progress)| !self.voters.is_voter(**id, progress.directory))
            .filter(|(_, progress)| {
                now < progress.last_fetch.plus_millis(OBSERVER_SESSION_TIMEOUT_MS)
            })
            .map(|(id, progress)| replica(*id, progress.directory))
            .collect();

        let epoch = self.epoch();
        let high_watermark = self.high_watermark;
        Some(QuorumDescription { leader: self.me, epoch, high_watermark, voters, observers })
    }

    /// Begins its epoch after a won election: writes the epoch's first record, and announces the
    /// epoch to the voters.
    pub(super) fn become_leader(&mut self, cx: &mut Ctx, rpc: &mut RpcTracker) {
        let epoch = self.epoch();
        self.failed_elections = 0;
        self.election.leader = Some(self.me);
        self.write_election_state(cx);
        self.accept_loss_as_leader(cx);

        let leader = QuorumLeaderState::new(self.log.end_offset(), cx.now);
        self.transition_to(cx, QuorumRoleState::Leader(leader), "majority of votes");

        // Records of earlier epochs are committed only together with one of this epoch (Raft
        // §5.4.2).
        let mut records = vec![MetadataRecord::LeaderChange { leader: self.me, epoch }];
        if !self.voters.has_voters_record() {
            records.push(MetadataRecord::Voters { voters: self.voters.current().clone() });
        }
        self.append(cx, &records).expect("it leads");

        for voter in self.other_voters() {
            self.send_begin_epoch(cx, rpc, voter);
        }
    }

    fn send_begin_epoch(&mut self, cx: &mut Ctx, rpc: &mut RpcTracker, voter: BrokerId) {
        let request = BeginQuorumEpochRequest { epoch: self.epoch(), leader: self.me };
        let timeout_ms = self.settings.request_timeout_ms;
        self.send_request(
            cx,
            rpc,
            voter,
            PeerRequest::BeginQuorumEpoch(request),
            timeout_ms,
            SentQuorumRequest::Begin,
        );
        if let QuorumRoleState::Leader(leader) = &mut self.role {
            leader.announced_at.insert(voter, cx.now);
        }
    }

    /// Resigns if a majority is silent. Otherwise it announces its epoch to silent voters, and
    /// answers the parked fetches that are due.
    pub(super) fn run_leader_timers(&mut self, cx: &mut Ctx, rpc: &mut RpcTracker) {
        let QuorumRoleState::Leader(leader) = &self.role else { return };
        if leader.resigns_at(self.me, &self.voters, &self.settings).is_some_and(|at| cx.now >= at) {
            self.become_resigned(cx, rpc, "a majority is silent");
            return;
        }

        let mut silent = Vec::new();
        for (&voter, &directory) in self.voters.current() {
            if voter != self.me
                && cx.now >= leader.next_begin_epoch_at(voter, directory, &self.settings)
            {
                silent.push(voter);
            }
        }
        for voter in silent {
            self.send_begin_epoch(cx, rpc, voter);
        }

        self.complete_parked_fetches(cx);
    }

    /// Records how far a replica's log reaches, commits what that allows, and answers its fetch now
    /// or when there is something new.
    pub(super) fn on_fetch_request(
        &mut self,
        cx: &mut Ctx,
        from: BrokerId,
        correlation_id: u64,
        request: QuorumFetchRequest,
    ) {
        let error = self.validate_leader_only_request(request.epoch);
        if !error.is_none() || request.replica != from {
            let error = if error.is_none() { ErrorCode::InvalidRequest } else { error };
            let response = PeerResponse::QuorumFetch(self.empty_fetch_response(error));
            self.respond_when_persisted(cx, from, correlation_id, response);
            return;
        }

        let validation = self.log.validate_fetch(request.fetch_offset, request.last_fetched_epoch);
        let is_valid = validation == QuorumFetchOffsetValidation::Valid;
        let log_end = self.log.end_offset();
        let directory = request.directory;
        let is_recovering = request.is_in_doubt;
        // A voter's recovery ends with a record that is written after its request, and an idle log
        // would get none.
        let is_log_idle = request.fetch_offset == log_end && self.high_watermark == log_end;
        let awaits_record = is_valid && is_recovering && is_log_idle;

        let QuorumRoleState::Leader(leader) = &mut self.role else { return };
        if is_recovering {
            leader.reset_progress(from, directory, cx.now, log_end);
        } else if is_valid {
            leader.record_fetch(from, directory, request.fetch_offset, cx.now, log_end);
        } else {
            leader.record_invalid_fetch(from, directory, cx.now, log_end);
        }

        // Every fetch is parked first. One that need not wait is answered before this function
        // returns.
        let wait_ms = u64::from(request.max_wait_ms).min(self.settings.fetch_wait_max_ms);
        let deadline = cx.now.plus_millis(wait_ms);
        leader.parked.insert(from, ParkedQuorumFetch { correlation_id, request, deadline });

        if awaits_record {
            // The role was just checked.
            let _ = self.append(cx, &[MetadataRecord::NoOp]);
        } else if is_valid && !is_recovering {
            self.advance_high_watermark(cx);
            let awaits_readmission =
                self.is_initial_voter(from) && !self.voters.is_voter(from, directory);
            if awaits_readmission {
                // If this is refused, the next fetch tries again.
                let _ = self.replace_voter_directory(cx, from, directory);
            }
        }

        self.complete_parked_fetches(cx);
    }

    /// Commits what a majority has on the disk, once that includes a record of the leader's own
    /// epoch.
    pub(super) fn advance_high_watermark(&mut self, cx: &mut Ctx) {
        let QuorumRoleState::Leader(leader) = &self.role else { return };
        let end = leader.majority_end_offset(self.me, self.log.persisted_end(), &self.voters);
        let includes_own_epoch = end > leader.epoch_start;
        let includes_own_epoch =
            cx.mutate(Mutant::FormerEpochCommitted, includes_own_epoch, || true);
        if end <= self.high_watermark || !includes_own_epoch {
            return;
        }

        self.high_watermark = end;
        cx.emit(EventKind::MetadataCommitted {
            offset: end,
            epochs: self.log.epoch_start_offsets(super::report::EPOCHS_MAX),
        });
        self.complete_parked_fetches(cx);
    }

    /// Answers the parked fetches that can be answered or have waited long enough.
    fn complete_parked_fetches(&mut self, cx: &mut Ctx) {
        let QuorumRoleState::Leader(leader) = &self.role else { return };
        let waiting: Vec<BrokerId> = leader.parked.keys().copied().collect();
        for from in waiting {
            let QuorumRoleState::Leader(leader) = &self.role else { return };
            let parked = &leader.parked[&from];
            let has_timed_out = cx.now >= parked.deadline;
            let response = match self.try_build_fetch_response(cx, &parked.request) {
                Ok(Some(response)) => response,
                Ok(None) if has_timed_out => self.empty_fetch_response(ErrorCode::None),
                Ok(None) => continue,
                Err(failure) => {
                    self.failure = Some(failure);
                    self.empty_fetch_response(ErrorCode::KafkaStorageError)
                }
            };

            if let QuorumRoleState::Leader(leader) = &mut self.role {
                let parked = leader.parked.remove(&from).expect("it waited");
                RpcTracker::send_response(
                    cx,
                    from,
                    parked.correlation_id,
                    PeerResponse::QuorumFetch(response),
                );
            }
        }
    }

    /// The response to a Fetch; `None` if there is nothing new yet.
    fn try_build_fetch_response(
        &self,
        cx: &Ctx,
        request: &QuorumFetchRequest,
    ) -> Result<Option<QuorumFetchResponse>, LogReadError> {
        let mut response = self.empty_fetch_response(ErrorCode::None);
        match self.log.validate_fetch(request.fetch_offset, request.last_fetched_epoch) {
            QuorumFetchOffsetValidation::Diverging(end) => response.diverging_epoch = Some(end),
            QuorumFetchOffsetValidation::NeedsSnapshot => {
                response.snapshot = self.snapshots.last().copied();
                assert!(response.snapshot.is_some(), "a log that was trimmed starts at a snapshot");
            }
            QuorumFetchOffsetValidation::Valid if request.fetch_offset < self.log.end_offset() => {
                response.batches = cx.log_reader().read(
                    LogId::METADATA,
                    request.fetch_offset,
                    self.settings.fetch_max_bytes,
                )?;
            }
            // There are no new records, but the replica has to learn of the new high watermark.
            QuorumFetchOffsetValidation::Valid if request.high_watermark < self.high_watermark => {}
            QuorumFetchOffsetValidation::Valid => return Ok(None),
        }
        Ok(Some(response))
    }

    fn empty_fetch_response(&self, error: ErrorCode) -> QuorumFetchResponse {
        QuorumFetchResponse {
            error,
            epoch: self.epoch(),
            leader: self.leader(),
            batches: Vec::new(),
            high_watermark: self.high_watermark,
            log_end_offset: self.log.end_offset(),
            log_start_offset: self.log.start_offset(),
            diverging_epoch: None,
            snapshot: None,
        }
    }

    /// It no longer leads: refuses the waiting fetches.
    pub(super) fn fail_parked_fetches(&mut self, cx: &mut Ctx, leader: QuorumLeaderState) {
        for (from, parked) in leader.parked {
            let response = self.empty_fetch_response(ErrorCode::NotLeaderOrFollower);
            self.respond_when_persisted(
                cx,
                from,
                parked.correlation_id,
                PeerResponse::QuorumFetch(response),
            );
        }
    }
}
