//! Answers the fetches of followers: one session for each follower with all partitions that it
//! fetches from this broker (KIP-227), and one waiting request in it.
//!
//! Invariants: a follower's position counts only in the current leader epoch, within the log, and
//! where the logs match (KIP-595, KIP-320). Positions from before the follower's restart do not
//! count (KIP-903). A request costs only the changed partitions, so an idle fetch costs the same
//! with any number of them. Records are returned by reference, also before they are persisted here.

use super::leader::FollowerProgress;
use super::session::{INITIAL_SESSION_EPOCH, NO_SESSION_ID, next_session_epoch, random_session_id};
use super::timers::ReplicaManagerTimer;
use super::{
    NO_LEADER_EPOCH, ReplicaManager, ReplicaManagerContext, RequiredReplicaRole, leader_hint,
};
use crate::io::{Ctx, FETCH_READ_TIME};
use crate::mutate::Mutate;
use crate::rpc::RpcTracker;
use kafkarium_base::mutant::Mutant;
use kafkarium_base::time::Instant;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, EpochEnd, PartitionId};
use kafkarium_protocol::peer::{
    PeerResponse, ReplicaFetchPartition, ReplicaFetchRequest, ReplicaFetchResponse,
    ReplicaFetchResult,
};
use std::collections::{BTreeMap, BTreeSet};

/// A consumer asks the leader again after `metadata.max.age.ms`, five minutes, whether another
/// replica is nearer; twice that is enough.
const READERS_TIMEOUT_MS: u64 = 600_000;

/// A partition that is active in a session: the follower receives its records and high watermark.
#[derive(Debug, Clone)]
struct FollowerSessionPartition {
    /// The follower's position.
    offset: i64,
    max_bytes: u32,
    sent_high_watermark: i64,
    sent_log_start: i64,
}

/// A follower's request that waits for records or other changes.
#[derive(Debug, Clone)]
struct ParkedFollowerFetch {
    correlation_id: u64,
    deadline: Instant,
    max_bytes: usize,
}

/// The session of one follower.
#[derive(Debug, Clone)]
pub(crate) struct FollowerFetchSession {
    id: i32,
    next_epoch: i32,
    broker_epoch: i64,
    active: BTreeMap<PartitionId, FollowerSessionPartition>,
    /// Partitions with records beyond the follower's position.
    ready: BTreeSet<PartitionId>,
    /// Those that the throttle holds back.
    throttled: BTreeSet<PartitionId>,
    /// Partitions whose high watermark or log start may have changed.
    changed: BTreeSet<PartitionId>,
    /// Partitions whose ISR the follower may join with its next fetch, which repeats no position.
    isr_checks: BTreeSet<PartitionId>,
    /// Positions in a leader epoch that this broker does not know yet: used when it does.
    early_positions: BTreeMap<PartitionId, ReplicaFetchPartition>,
    /// Answers that are ready to be sent.
    responses: Vec<ReplicaFetchResult>,
    /// A response must not wait for records: it has the session's id, a new log start, or a high
    /// watermark for consumers.
    is_urgent: bool,
    /// The first partition of the next response: they take turns.
    next_partition: Option<PartitionId>,
    parked: Option<ParkedFollowerFetch>,
    /// When the follower last sent a fetch.
    pub last_fetch_at: Instant,
}

impl FollowerFetchSession {
    fn new(id: i32, broker_epoch: i64, now: Instant) -> FollowerFetchSession {
        FollowerFetchSession {
            id,
            next_epoch: INITIAL_SESSION_EPOCH,
            broker_epoch,
            active: BTreeMap::new(),
            ready: BTreeSet::new(),
            throttled: BTreeSet::new(),
            changed: BTreeSet::new(),
            isr_checks: BTreeSet::new(),
            early_positions: BTreeMap::new(),
            responses: Vec::new(),
            // The first response of a session is sent at once: the follower needs the session's id.
            is_urgent: true,
            next_partition: None,
            parked: None,
            last_fetch_at: now,
        }
    }

    /// A partition has records beyond the follower's position. Returns whether to respond now.
    pub(crate) fn mark_records_ready(&mut self, id: PartitionId) -> bool {
        let is_unthrottled = self.active.contains_key(&id) && !self.throttled.contains(&id);
        is_unthrottled && self.ready.insert(id) && self.parked.is_some()
    }

    /// Whether a request of the follower waits for its response.
    pub(crate) fn has_parked_fetch(&self) -> bool {
        self.parked.is_some()
    }

    /// A partition's high watermark has moved: the next response has it.
    pub(crate) fn mark_high_watermark_changed(&mut self, id: PartitionId) {
        if self.active.contains_key(&id) {
            self.changed.insert(id);
        }
    }

    /// A partition's log start or a high watermark for consumers has moved. Returns whether to
    /// respond now.
    pub(super) fn mark_urgent(&mut self, id: PartitionId) -> bool {
        self.mark_high_watermark_changed(id);
        self.is_urgent |= self.active.contains_key(&id);
        self.is_urgent
    }

    /// The follower may join a partition's ISR as soon as it fetches again.
    pub(super) fn check_isr_at_next_fetch(&mut self, id: PartitionId) {
        if self.active.contains_key(&id) {
            self.isr_checks.insert(id);
        }
    }

    /// The partitions whose records the throttle holds back.
    pub(super) fn throttled_partitions(&self) -> impl Iterator<Item = PartitionId> {
        self.throttled.iter().copied()
    }

    /// The throttle no longer holds back a partition's records. Returns whether it did.
    pub(super) fn release_throttled(&mut self, id: PartitionId) -> bool {
        self.throttled.remove(&id) && self.ready.insert(id)
    }

    /// The follower gets nothing more of a partition until it sends its position again.
    fn deactivate_partition(&mut self, id: PartitionId) {
        self.active.remove(&id);
        self.ready.remove(&id);
        self.throttled.remove(&id);
        self.changed.remove(&id);
        self.isr_checks.remove(&id);
    }

    /// Whether there is news that completes a waiting request. A changed high watermark alone waits
    /// for the next response.
    fn should_respond(&self) -> bool {
        !self.ready.is_empty() || !self.responses.is_empty() || self.is_urgent
    }
}

impl ReplicaManager {
    /// A follower fetches. The response is sent at once or when there is news.
    pub(crate) fn on_follower_fetch(
        &mut self,
        cx: &mut Ctx,
        rpc: &mut RpcTracker,
        env: &ReplicaManagerContext,
        from: BrokerId,
        correlation_id: u64,
        request: ReplicaFetchRequest,
    ) {
        self.begin_step(cx, env);
        match self.open_follower_session(cx, env, from, &request) {
            Ok(()) => self.handle_fetch_positions(cx, env, from, correlation_id, request),
            Err(error) => {
                let response = ReplicaFetchResponse {
                    error,
                    session_id: NO_SESSION_ID,
                    partitions: Vec::new(),
                };
                RpcTracker::send_response(
                    cx,
                    from,
                    correlation_id,
                    PeerResponse::ReplicaFetch(response),
                );
            }
        }
        self.finish_step(cx, rpc, env);
    }

    /// Opens a new session for a follower's request, or continues its current one.
    ///
    /// # Errors
    /// `NOT_LEADER_OR_FOLLOWER` before the metadata is current, `STALE_BROKER_EPOCH`,
    /// `FETCH_SESSION_ID_NOT_FOUND` or `INVALID_FETCH_SESSION_EPOCH`.
    fn open_follower_session(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        from: BrokerId,
        request: &ReplicaFetchRequest,
    ) -> Result<(), ErrorCode> {
        if !self.is_metadata_current {
            return Err(ErrorCode::NotLeaderOrFollower);
        }

        // The request may be from before the follower's restart, which the metadata or its session
        // already shows (KIP-903).
        let registered = env.image.brokers.get(&from).map_or(-1, |broker| broker.broker_epoch);
        let known = self.follower_sessions.get(&from).map_or(-1, |session| session.broker_epoch);
        if request.broker_epoch < registered.max(known) {
            return Err(ErrorCode::StaleBrokerEpoch);
        }

        let is_new = request.session_epoch == INITIAL_SESSION_EPOCH;
        if is_new {
            self.close_follower_session(from);
            let id = random_session_id(cx.rng);
            self.follower_sessions
                .insert(from, FollowerFetchSession::new(id, request.broker_epoch, cx.now));
        }

        let session =
            self.follower_sessions.get_mut(&from).ok_or(ErrorCode::FetchSessionIdNotFound)?;
        if !is_new
            && (session.id != request.session_id || session.broker_epoch != request.broker_epoch)
        {
            return Err(ErrorCode::FetchSessionIdNotFound);
        }
        if request.session_epoch != session.next_epoch {
            return Err(ErrorCode::InvalidFetchSessionEpoch);
        }

        session.next_epoch = next_session_epoch(session.next_epoch);
        session.last_fetch_at = cx.now;
        Ok(())
    }

    /// Applies the positions of a request in an open session, and parks the request.
    fn handle_fetch_positions(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        from: BrokerId,
        correlation_id: u64,
        request: ReplicaFetchRequest,
    ) {
        // A request that was waiting is answered first: it does not know of the positions in this
        // one.
        self.respond_to_follower(cx, from);

        let requested = request.partitions.iter().map(|partition| &partition.partition);
        for id in request.forgotten.iter().chain(requested) {
            self.deactivate_for_follower(*id, from);
            self.follower_sessions
                .get_mut(&from)
                .expect("the follower has a session")
                .early_positions
                .remove(id);
        }
        for partition in request.partitions {
            self.handle_fetch_position(cx, env, from, request.broker_epoch, partition);
        }

        let session = self.follower_sessions.get_mut(&from).expect("the follower has a session");
        for id in std::mem::take(&mut session.isr_checks) {
            self.maybe_expand_isr(cx, env, id);
        }

        // The end of this step answers it if there is news already.
        let deadline = cx.now.plus_millis(u64::from(request.max_wait_ms));
        let max_bytes = usize::try_from(request.max_bytes).unwrap_or(usize::MAX);
        let session = self.follower_sessions.get_mut(&from).expect("the follower has a session");
        session.parked = Some(ParkedFollowerFetch { correlation_id, deadline, max_bytes });
        self.timers.set(deadline, ReplicaManagerTimer::PeerFetch(from));
        self.touched_followers.insert(from);
    }

    /// Applies a follower's position in one partition, or queues the error for it.
    fn handle_fetch_position(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        from: BrokerId,
        broker_epoch: i64,
        position: ReplicaFetchPartition,
    ) {
        let known_epoch = self.applied_leader_epoch(env, position.partition);
        let is_ahead = known_epoch.is_none_or(|epoch| epoch < position.current_leader_epoch);
        let is_ahead = cx.mutate(Mutant::NoLeaderEpochFencing, is_ahead, || false);
        if is_ahead {
            // The follower has newer metadata. Keeping its position saves it an error and a pause.
            let session =
                self.follower_sessions.get_mut(&from).expect("the follower has a session");
            session.early_positions.insert(position.partition, position);
            return;
        }

        if let Err(response) =
            self.try_record_follower_position(cx, env, from, broker_epoch, &position)
        {
            let session =
                self.follower_sessions.get_mut(&from).expect("the follower has a session");
            session.responses.push(*response);
        }
    }

    /// The leader epoch of a partition, as far as this broker has applied it.
    fn applied_leader_epoch(&self, env: &ReplicaManagerContext, id: PartitionId) -> Option<i32> {
        let known = env.image.partition(id)?.leader_epoch;
        if self.backlog.contains(id) {
            // The image is ahead of the replica.
            self.partitions.get(&id).map(|replica| replica.leader_epoch)
        } else {
            Some(known)
        }
    }

    /// Metadata of a partition was applied: uses the positions that faster followers have already
    /// sent.
    pub(super) fn apply_early_positions(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        id: PartitionId,
    ) {
        let mut early = Vec::new();
        for (follower, session) in &mut self.follower_sessions {
            if let Some(position) = session.early_positions.remove(&id) {
                early.push((*follower, session.broker_epoch, position));
            }
        }

        for (follower, broker_epoch, position) in early {
            self.handle_fetch_position(cx, env, follower, broker_epoch, position);
            self.touched_followers.insert(follower);
        }
    }

    /// Records a follower's position in a partition if it is valid (`Partition.fetchRecords` with
    /// `updateFetchState`).
    ///
    /// # Errors
    /// The response for an invalid one: an error, or the epoch at which the logs diverge.
    fn try_record_follower_position(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        from: BrokerId,
        broker_epoch: i64,
        position: &ReplicaFetchPartition,
    ) -> Result<(), Box<ReplicaFetchResult>> {
        let id = position.partition;
        let refusal = |error| Box::new(error_response(env, id, error));

        let leader_epoch = position.current_leader_epoch;
        let leader_epoch =
            cx.mutate(Mutant::NoLeaderEpochFencing, leader_epoch, || NO_LEADER_EPOCH);
        let replica = self
            .find_serving_replica(env, id, leader_epoch, RequiredReplicaRole::Leader)
            .map_err(refusal)?;
        let leader = replica.as_leader().expect("a leader was asked for");
        if !leader.followers.contains_key(&from) {
            // The follower knows of a reassignment that this broker has not applied yet.
            return Err(refusal(ErrorCode::UnknownLeaderEpoch));
        }

        let start = replica.log.start_offset();
        let end = replica.log.end_offset();
        let high_watermark = replica.high_watermark;
        let diverging =
            replica.log.diverging_epoch(position.last_fetched_epoch, position.fetch_offset);
        let diverging = cx.mutate(Mutant::NoEpochComparison, diverging, || {
            diverging.filter(|end| end.end_offset < position.fetch_offset)
        });
        let diverging = cx.mutate(Mutant::NoLeaderEpochFencing, diverging, || {
            if position.current_leader_epoch == replica.leader_epoch { diverging } else { None }
        });

        if let Some(diverging) = diverging {
            if cx.has_mutant(Mutant::DivergingPositionCounts) {
                self.accept_invalid_position(cx, env, from, broker_epoch, position);
            }
            if diverging.end_offset < 0 {
                // This log does not know the follower's epoch.
                return Err(refusal(ErrorCode::OffsetOutOfRange));
            }
            let response = refusal(ErrorCode::None);
            return Err(Box::new(ReplicaFetchResult {
                high_watermark,
                diverging_epoch: Some(diverging),
                ..*response
            }));
        }

        if position.fetch_offset < start || position.fetch_offset > end {
            // A follower beyond the end truncates to it, and one before the start restarts there.
            let leader_end = EpochEnd {
                epoch: replica.log.last_epoch().unwrap_or(NO_LEADER_EPOCH),
                end_offset: end,
            };
            let response = refusal(ErrorCode::OffsetOutOfRange);
            let diverging_epoch = (position.fetch_offset > end).then_some(leader_end);
            return Err(Box::new(ReplicaFetchResult {
                log_start_offset: start,
                diverging_epoch,
                ..*response
            }));
        }

        self.record_follower_position(cx, env, from, broker_epoch, position);
        Ok(())
    }

    /// Counts an invalid position, for a mutant.
    fn accept_invalid_position(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        from: BrokerId,
        broker_epoch: i64,
        position: &ReplicaFetchPartition,
    ) {
        let replica = self.partitions.get_mut(&position.partition).expect("the replica exists");
        let end = replica.log.end_offset();
        let leader = replica.as_leader_mut().expect("the replica leads");
        let progress = leader.followers.get_mut(&from).expect("the broker is a follower");
        progress.update_fetch_state(
            cx.now,
            position.fetch_offset.min(end),
            position.log_start_offset,
            broker_epoch,
            end,
        );
        self.raise_high_watermark(cx, env, position.partition);
    }

    /// Records a valid position: it counts for the high watermark and the ISR, and the partition is
    /// active in the session.
    fn record_follower_position(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        from: BrokerId,
        broker_epoch: i64,
        position: &ReplicaFetchPartition,
    ) {
        let id = position.partition;

        let replica = self.partitions.get_mut(&id).expect("the replica exists");
        let start = replica.log.start_offset();
        let end = replica.log.end_offset();
        let high_watermark = replica.high_watermark;

        let leader = replica.as_leader_mut().expect("the replica leads");
        let progress = leader.followers.get_mut(&from).expect("the broker is a follower");
        progress.update_fetch_state(
            cx.now,
            position.fetch_offset,
            position.log_start_offset,
            broker_epoch,
            end,
        );
        progress.is_active_in_session = true;
        let needs_high_watermark = progress.needs_high_watermark(cx.now, high_watermark);

        let session = self.follower_sessions.get_mut(&from).expect("the follower has a session");
        session.is_urgent |= needs_high_watermark;
        let slot = FollowerSessionPartition {
            offset: position.fetch_offset,
            max_bytes: position.max_bytes,
            // Nothing was sent for this position yet.
            sent_high_watermark: -1,
            sent_log_start: position.log_start_offset,
        };
        session.active.insert(id, slot);
        if position.fetch_offset < end {
            session.ready.insert(id);
        }
        if high_watermark > 0 || start > position.log_start_offset {
            session.changed.insert(id);
        }

        self.raise_high_watermark(cx, env, id);
        self.complete_deletion_waits(cx, env, id);
        self.maybe_expand_isr(cx, env, id);
    }

    /// Followers get nothing more of a partition until they send their position again.
    pub(super) fn deactivate_for_followers<'a>(
        &mut self,
        id: PartitionId,
        followers: impl Iterator<Item = &'a BrokerId>,
    ) {
        for follower in followers {
            self.deactivate_for_follower(id, *follower);
        }
    }

    /// A follower gets nothing more of a partition, and its fetches no longer count as being caught
    /// up there.
    fn deactivate_for_follower(&mut self, id: PartitionId, follower: BrokerId) {
        if let Some(session) = self.follower_sessions.get_mut(&follower) {
            session.deactivate_partition(id);
        }
        if let Some(progress) = self.follower_progress_mut(id, follower) {
            progress.is_active_in_session = false;
        }
    }

    /// What this broker knows of a follower, if it leads the partition.
    fn follower_progress_mut(
        &mut self,
        id: PartitionId,
        follower: BrokerId,
    ) -> Option<&mut FollowerProgress> {
        self.partitions.get_mut(&id)?.as_leader_mut()?.followers.get_mut(&follower)
    }

    /// Removes a follower's session. Its waiting request gets no response, because the follower has
    /// given it up.
    fn close_follower_session(&mut self, follower: BrokerId) {
        let Some(session) = self.follower_sessions.remove(&follower) else { return };
        for id in session.active.into_keys() {
            // On an idle partition, only the session knows that the follower was caught up. A write
            // may come before the next session has its position.
            if let Some(end) = self.partitions.get(&id).map(|replica| replica.log.end_offset())
                && let Some(progress) = self.follower_progress_mut(id, follower)
            {
                progress.update_caught_up_time(end, Some(session.last_fetch_at));
            }
            self.deactivate_for_follower(id, follower);
        }
        if let Some(parked) = session.parked {
            self.timers.cancel(parked.deadline, ReplicaManagerTimer::PeerFetch(follower));
        }
    }

    /// A log start has moved. A leader notifies its followers, whose next positions confirm that
    /// theirs has too. A follower notifies its leader.
    pub(crate) fn notify_log_start(&mut self, cx: &Ctx, id: PartitionId) {
        let Some(leader) = self.partitions.get(&id).and_then(|replica| replica.as_leader()) else {
            if cx.has_mutant(Mutant::OwnStartNotTold) {
                return;
            }
            self.queue_log_start_report(id);
            return;
        };

        for follower in leader.followers.keys() {
            if let Some(session) = self.follower_sessions.get_mut(follower)
                && session.mark_urgent(id)
            {
                self.touched_followers.insert(*follower);
            }
        }
    }

    /// The throttle lets a follower continue.
    pub(super) fn unthrottle_follower(&mut self, follower: BrokerId) {
        let Some(session) = self.follower_sessions.get_mut(&follower) else { return };
        let mut throttled = std::mem::take(&mut session.throttled);
        session.ready.append(&mut throttled);
        self.touched_followers.insert(follower);
    }

    /// A follower's parked fetch has waited long enough: responds with what there is.
    pub(super) fn expire_follower_fetch(&mut self, cx: &mut Ctx, follower: BrokerId) {
        let parked =
            self.follower_sessions.get(&follower).and_then(|session| session.parked.as_ref());
        if parked.is_some_and(|parked| parked.deadline <= cx.now) {
            self.respond_to_follower(cx, follower);
        }
    }

    /// Answers the followers for which there is news.
    pub(super) fn respond_to_ready_followers(&mut self, cx: &mut Ctx) {
        for follower in std::mem::take(&mut self.touched_followers) {
            let session = self.follower_sessions.get(&follower);
            if session.is_some_and(|session| session.parked.is_some() && session.should_respond()) {
                self.respond_to_follower(cx, follower);
            }
        }
    }

    /// Answers a follower's waiting request, if it has one: with errors, records and changed
    /// offsets.
    fn respond_to_follower(&mut self, cx: &mut Ctx, follower: BrokerId) {
        // The session is taken out while the manager is borrowed for the reads.
        let Some(mut session) = self.follower_sessions.remove(&follower) else { return };
        let Some(parked) = session.parked.take() else {
            self.follower_sessions.insert(follower, session);
            return;
        };

        self.timers.cancel(parked.deadline, ReplicaManagerTimer::PeerFetch(follower));
        session.is_urgent = false;

        let mut responses = std::mem::take(&mut session.responses);
        self.read_ready_partitions(cx, follower, &mut session, parked.max_bytes, &mut responses);
        self.add_changed_offsets(follower, &mut session, &mut responses);

        let response = ReplicaFetchResponse {
            error: ErrorCode::None,
            session_id: session.id,
            partitions: responses,
        };
        self.follower_sessions.insert(follower, session);
        RpcTracker::send_response(
            cx,
            follower,
            parked.correlation_id,
            PeerResponse::ReplicaFetch(response),
        );
    }

    /// Adds the partitions without records whose high watermark or log start the follower does not
    /// know yet.
    fn add_changed_offsets(
        &mut self,
        follower: BrokerId,
        session: &mut FollowerFetchSession,
        responses: &mut Vec<ReplicaFetchResult>,
    ) {
        for id in std::mem::take(&mut session.changed) {
            let (Some(replica), Some(slot)) =
                (self.partitions.get(&id), session.active.get_mut(&id))
            else {
                continue;
            };
            let high_watermark = replica.high_watermark;
            let log_start_offset = replica.log.start_offset();
            if slot.sent_high_watermark == high_watermark && slot.sent_log_start == log_start_offset
            {
                continue;
            }

            slot.sent_high_watermark = high_watermark;
            slot.sent_log_start = log_start_offset;
            if let Some(progress) = self.follower_progress_mut(id, follower) {
                progress.sent_high_watermark = high_watermark;
            }

            responses.push(ReplicaFetchResult {
                partition: id,
                error: ErrorCode::None,
                high_watermark,
                log_start_offset,
                batches: Vec::new(),
                diverging_epoch: None,
                current_leader: None,
            });
        }
    }

    /// Records for the partitions that have some, in turns, up to the limits of bytes and time; the
    /// first always gets a complete batch.
    fn read_ready_partitions(
        &mut self,
        cx: &mut Ctx,
        follower: BrokerId,
        session: &mut FollowerFetchSession,
        max_bytes: usize,
        responses: &mut Vec<ReplicaFetchResult>,
    ) {
        let mut bytes_left = max_bytes;
        let mut time_left = FETCH_READ_TIME;
        let mut has_records = false;
        for id in round_robin_order(&session.ready, session.next_partition) {
            if has_records && (bytes_left == 0 || time_left.is_zero()) {
                session.next_partition = Some(id);
                return;
            }
            let Some(slot) = session.active.get(&id) else { continue };

            let rate = self.throttle_rate_limit(id, follower);
            if rate.is_some() && self.defer_if_throttled(cx, follower) {
                session.ready.remove(&id);
                session.throttled.insert(id);
                continue;
            }

            let Some(replica) = self.partitions.get(&id) else { continue };
            let partition_max = u64::from(slot.max_bytes).min(rate.unwrap_or(u64::MAX));
            let limit = bytes_left.min(usize::try_from(partition_max).unwrap_or(usize::MAX));
            let (error, batches) = if slot.offset < replica.log.start_offset() {
                // Deleted since the follower sent its position. After a response without records it
                // would wait, and never send it again.
                (ErrorCode::OffsetOutOfRange, Vec::new())
            } else {
                match replica.log.read_timed(
                    cx.log_reader(),
                    slot.offset,
                    limit,
                    replica.log.end_offset(),
                    &mut time_left,
                ) {
                    Ok(batches) => (ErrorCode::None, batches),
                    Err(error) => (Self::on_read_error(cx, &error), Vec::new()),
                }
            };
            if error == ErrorCode::None && batches.is_empty() {
                // The log ends in a gap that compaction left. The follower stays active, and
                // receives what is written after it.
                session.ready.remove(&id);
                continue;
            }

            let size: usize = batches.iter().map(|batch| batch.size()).sum();
            if has_records && size > bytes_left {
                session.next_partition = Some(id);
                return;
            }
            has_records |= size > 0;
            bytes_left = bytes_left.saturating_sub(size);

            responses.push(ReplicaFetchResult {
                partition: id,
                error,
                high_watermark: replica.high_watermark,
                log_start_offset: replica.log.start_offset(),
                batches,
                diverging_epoch: None,
                current_leader: None,
            });
            let high_watermark = replica.high_watermark;
            if let Some(rate) = rate {
                self.charge_throttle(cx, size, rate);
            }

            // The follower sends its next position when it has persisted the records.
            session.deactivate_partition(id);
            if let Some(progress) = self.follower_progress_mut(id, follower) {
                progress.is_active_in_session = false;
                progress.sent_high_watermark = high_watermark;
            }
        }
        session.next_partition = None;
    }

    /// A consumer is sent to a follower, which needs the high watermark soon.
    pub(crate) fn mark_preferred_read_replica(
        &mut self,
        now: Instant,
        id: PartitionId,
        follower: BrokerId,
    ) {
        let Some(replica) = self.partitions.get_mut(&id) else { return };
        let high_watermark = replica.high_watermark;
        let progress =
            replica.as_leader_mut().and_then(|leader| leader.followers.get_mut(&follower));
        let Some(progress) = progress else { return };

        progress.has_readers_until = Some(now.plus_millis(READERS_TIMEOUT_MS));
        let needs_update = progress.needs_high_watermark(now, high_watermark);
        if needs_update
            && self
                .follower_sessions
                .get_mut(&follower)
                .is_some_and(|session| session.mark_urgent(id))
        {
            self.touched_followers.insert(follower);
        }
    }
}

/// A set's members, starting with the next one in turn.
fn round_robin_order(set: &BTreeSet<PartitionId>, next: Option<PartitionId>) -> Vec<PartitionId> {
    match next {
        None => set.iter().copied().collect(),
        Some(next) => set.range(next..).chain(set.range(..next)).copied().collect(),
    }
}

/// A partition's result without records or offsets. It names the leader if the follower has asked
/// the wrong one.
fn error_response(
    env: &ReplicaManagerContext,
    id: PartitionId,
    error: ErrorCode,
) -> ReplicaFetchResult {
    let is_moved = matches!(error, ErrorCode::NotLeaderOrFollower | ErrorCode::FencedLeaderEpoch);
    ReplicaFetchResult {
        partition: id,
        error,
        high_watermark: -1,
        log_start_offset: -1,
        batches: Vec::new(),
        diverging_epoch: None,
        current_leader: if is_moved { leader_hint(env.image, id) } else { None },
    }
}
