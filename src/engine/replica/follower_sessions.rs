//! Answers the fetches of followers: one session for each follower with all partitions that it fetches from this broker
//! (KIP-227), and one waiting request in it.
//!
//! Invariants: a follower's position counts only in the current leader epoch, within the log, and where the logs match
//! (KIP-595, KIP-320). Positions from before the follower's restart do not count (KIP-903). A request costs only the
//! changed partitions, so an idle fetch costs the same with any number of them. Records are returned by reference, also
//! before they are persisted here.

use super::timers::ReplicaManagerTimer;
use super::{ReplicaManager, ReplicaManagerContext, RequiredReplicaRole, leader_hint};
use crate::io::{Ctx, LogReader};
use crate::rpc::RpcTracker;
use kafkarium_base::mutant::Mutant;
use kafkarium_base::time::Instant;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, EpochEnd, PartitionId};
use kafkarium_protocol::peer::{
    PeerResponse, ReplicaFetchPartition, ReplicaFetchRequest, ReplicaFetchResponse, ReplicaFetchResult,
};
use std::collections::{BTreeMap, BTreeSet};

/// A consumer asks the leader again after `metadata.max.age.ms`, five minutes, whether another replica is nearer; twice that is enough.
const READERS_TIMEOUT_MS: u64 = 600_000;

/// A partition that is active in a session: the follower receives its records and high watermark.
#[derive(Debug, Clone)]
struct FollowerSessionPartition {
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
    /// Positions in a leader epoch that this broker does not know yet: used when it does.
    early_positions: BTreeMap<PartitionId, ReplicaFetchPartition>,
    /// Answers that are ready to be sent.
    responses: Vec<ReplicaFetchResult>,
    /// A response must not wait for records: it has the session's id, a new log start, or a high watermark for consumers.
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
            next_epoch: 0,
            broker_epoch,
            active: BTreeMap::new(),
            ready: BTreeSet::new(),
            throttled: BTreeSet::new(),
            changed: BTreeSet::new(),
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

    /// The same, but forgotten if no request waits, for a mutant.
    pub(crate) fn mark_ready_if_parked(&mut self, id: PartitionId) -> bool {
        self.parked.is_some() && self.mark_records_ready(id)
    }

    /// A partition's high watermark has moved: the next response has it.
    pub(crate) fn mark_high_watermark_changed(&mut self, id: PartitionId) {
        if self.active.contains_key(&id) {
            self.changed.insert(id);
        }
    }

    /// A partition's log start or a high watermark for consumers has moved. Returns whether to respond now.
    pub(super) fn mark_urgent(&mut self, id: PartitionId) -> bool {
        self.mark_high_watermark_changed(id);
        self.is_urgent |= self.active.contains_key(&id);
        self.is_urgent
    }

    fn deactivate_partition(&mut self, id: PartitionId) {
        self.active.remove(&id);
        self.ready.remove(&id);
        self.throttled.remove(&id);
        self.changed.remove(&id);
    }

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
                let response = ReplicaFetchResponse { error, session_id: 0, partitions: Vec::new() };
                RpcTracker::send_response(cx, from, correlation_id, PeerResponse::ReplicaFetch(response));
            }
        }
        self.finish_step(cx, rpc, env);
    }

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
        let registered = env.image.brokers.get(&from).map_or(-1, |broker| broker.broker_epoch);
        let known = self.follower_sessions.get(&from).map_or(-1, |peer| peer.broker_epoch);
        if request.broker_epoch < registered.max(known) {
            return Err(ErrorCode::StaleBrokerEpoch);
        }
        if request.session_epoch == 0 {
            self.close_follower_session(from);
            let id = i32::try_from(cx.rng.next_between(1, 0x7FFF_FFFF)).expect("31 bits");
            self.follower_sessions.insert(from, FollowerFetchSession::new(id, request.broker_epoch, cx.now));
        }
        let peer = self.follower_sessions.get_mut(&from).ok_or(ErrorCode::FetchSessionIdNotFound)?;
        if request.session_epoch != 0 && (peer.id != request.session_id || peer.broker_epoch != request.broker_epoch) {
            return Err(ErrorCode::FetchSessionIdNotFound);
        }
        if request.session_epoch != peer.next_epoch {
            return Err(ErrorCode::InvalidFetchSessionEpoch);
        }
        peer.next_epoch = peer.next_epoch.checked_add(1).unwrap_or(1);
        peer.last_fetch_at = cx.now;
        Ok(())
    }

    fn handle_fetch_positions(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        from: BrokerId,
        correlation_id: u64,
        request: ReplicaFetchRequest,
    ) {
        // A request that was waiting is answered first: it does not know of the positions in this one.
        self.respond_to_follower(cx, from);
        let requested = request.partitions.iter().map(|partition| &partition.partition);
        for id in request.forgotten.iter().chain(requested) {
            self.deactivate_for_follower(*id, from);
            self.follower_sessions.get_mut(&from).expect("just opened").early_positions.remove(id);
        }
        for partition in request.partitions {
            self.handle_fetch_position(cx, env, from, request.broker_epoch, partition);
        }
        let deadline = cx.now.plus_millis(u64::from(request.max_wait_ms));
        let max_bytes = usize::try_from(request.max_bytes).unwrap_or(usize::MAX);
        let peer = self.follower_sessions.get_mut(&from).expect("just opened");
        peer.parked = Some(ParkedFollowerFetch { correlation_id, deadline, max_bytes });
        self.timers.set(deadline, ReplicaManagerTimer::PeerFetch(from));
        self.touched_followers.insert(from);
    }

    fn handle_fetch_position(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        from: BrokerId,
        broker_epoch: i64,
        position: ReplicaFetchPartition,
    ) {
        let known_epoch = self.applied_leader_epoch(env, position.partition);
        if known_epoch.is_none_or(|epoch| epoch < position.current_leader_epoch)
            && !cx.has_mutant(Mutant::NoLeaderEpochFencing)
        {
            let peer = self.follower_sessions.get_mut(&from).expect("just opened");
            peer.early_positions.insert(position.partition, position);
            return;
        }
        if let Err(response) = self.validate_follower_position(cx, env, from, broker_epoch, &position) {
            let peer = self.follower_sessions.get_mut(&from).expect("just opened");
            peer.responses.push(*response);
        }
    }

    /// The leader epoch of a partition, as far as this broker has applied it.
    fn applied_leader_epoch(&self, env: &ReplicaManagerContext, id: PartitionId) -> Option<i32> {
        let known = env.image.partition(id)?.leader_epoch;
        if self.backlog.contains(id) {
            self.partitions.get(&id).map(|replica| replica.leader_epoch)
        } else {
            Some(known)
        }
    }

    /// Metadata of a partition was applied: uses the positions that faster followers have already sent.
    pub(super) fn apply_early_positions(&mut self, cx: &mut Ctx, env: &ReplicaManagerContext, id: PartitionId) {
        let position: Vec<(BrokerId, i64, ReplicaFetchPartition)> = self
            .follower_sessions
            .iter_mut()
            .filter_map(|(follower, peer)| Some((*follower, peer.broker_epoch, peer.early_positions.remove(&id)?)))
            .collect();
        for (follower, broker_epoch, position) in position {
            self.handle_fetch_position(cx, env, follower, broker_epoch, position);
            self.touched_followers.insert(follower);
        }
    }

    /// A follower sends its position in a partition (`Partition.fetchRecords` with `updateFetchState`).
    fn validate_follower_position(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        from: BrokerId,
        broker_epoch: i64,
        position: &ReplicaFetchPartition,
    ) -> Result<(), Box<ReplicaFetchResult>> {
        let id = position.partition;
        let error_response = |error| Box::new(error_response(env, id, error));
        let fence = if cx.has_mutant(Mutant::NoLeaderEpochFencing) { -1 } else { position.current_leader_epoch };
        let replica = self.find_serving_replica(env, id, fence, RequiredReplicaRole::Leader).map_err(error_response)?;
        let leader = replica.as_leader().expect("a leader was asked for");
        if !leader.followers.contains_key(&from) {
            // The follower knows of a reassignment that this broker has not applied yet.
            return Err(error_response(ErrorCode::UnknownLeaderEpoch));
        }
        let start = replica.log.start_offset();
        let end = replica.log.end_offset();
        let high_watermark = replica.high_watermark;
        let diverging = replica.log.diverging_epoch(position.last_fetched_epoch, position.fetch_offset);
        let is_same_epoch = position.current_leader_epoch == replica.leader_epoch;
        let diverging = match cx.mutant {
            Some(Mutant::NoEpochComparison) => diverging.filter(|end| end.end_offset < position.fetch_offset),
            Some(Mutant::NoLeaderEpochFencing) => diverging.filter(|_| is_same_epoch),
            _ => diverging,
        };
        if let Some(diverging) = diverging {
            if cx.has_mutant(Mutant::DivergingPositionCounts) {
                self.accept_invalid_position(cx, env, from, broker_epoch, position);
            }
            if diverging.end_offset < 0 {
                return Err(error_response(ErrorCode::OffsetOutOfRange));
            }
            let response = error_response(ErrorCode::None);
            return Err(Box::new(ReplicaFetchResult { high_watermark, diverging_epoch: Some(diverging), ..*response }));
        }
        if position.fetch_offset < start || position.fetch_offset > end {
            let leader_end = EpochEnd { epoch: replica.log.last_epoch().unwrap_or(-1), end_offset: end };
            let response = error_response(ErrorCode::OffsetOutOfRange);
            let diverging_epoch = (position.fetch_offset > end).then_some(leader_end);
            return Err(Box::new(ReplicaFetchResult { log_start_offset: start, diverging_epoch, ..*response }));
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
        let replica = self.partitions.get_mut(&position.partition).expect("found");
        let end = replica.log.end_offset();
        let leader = replica.as_leader_mut().expect("found");
        let progress = leader.followers.get_mut(&from).expect("found");
        progress.update_fetch_state(
            cx.now,
            position.fetch_offset.min(end),
            position.log_start_offset,
            broker_epoch,
            end,
        );
        self.raise_high_watermark(cx, env, position.partition);
    }

    /// A valid position: it counts for the high watermark and the ISR, and the partition is awake in the session.
    fn record_follower_position(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        from: BrokerId,
        broker_epoch: i64,
        position: &ReplicaFetchPartition,
    ) {
        let id = position.partition;
        let replica = self.partitions.get_mut(&id).expect("found");
        let start = replica.log.start_offset();
        let end = replica.log.end_offset();
        let high_watermark = replica.high_watermark;
        let leader = replica.as_leader_mut().expect("found");
        let progress = leader.followers.get_mut(&from).expect("found");
        progress.update_fetch_state(cx.now, position.fetch_offset, position.log_start_offset, broker_epoch, end);
        progress.is_active_in_session = true;
        let needs_high_watermark = progress.needs_high_watermark(cx.now, high_watermark);
        let peer = self.follower_sessions.get_mut(&from).expect("just opened");
        peer.is_urgent |= needs_high_watermark;
        let slot = FollowerSessionPartition {
            offset: position.fetch_offset,
            max_bytes: position.max_bytes,
            // Nothing was sent for this position yet.
            sent_high_watermark: -1,
            sent_log_start: position.log_start_offset,
        };
        peer.active.insert(id, slot);
        if position.fetch_offset < end {
            peer.ready.insert(id);
        }
        if high_watermark > 0 || start > position.log_start_offset {
            peer.changed.insert(id);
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

    fn deactivate_for_follower(&mut self, id: PartitionId, follower: BrokerId) {
        if let Some(peer) = self.follower_sessions.get_mut(&follower) {
            peer.deactivate_partition(id);
        }
        let leader = self.partitions.get_mut(&id).and_then(|replica| replica.as_leader_mut());
        if let Some(progress) = leader.and_then(|leader| leader.followers.get_mut(&follower)) {
            progress.is_active_in_session = false;
        }
    }

    fn close_follower_session(&mut self, follower: BrokerId) {
        let Some(peer) = self.follower_sessions.remove(&follower) else { return };
        for id in peer.active.into_keys() {
            self.deactivate_for_follower(id, follower);
        }
        if let Some(parked) = peer.parked {
            self.timers.cancel(parked.deadline, ReplicaManagerTimer::PeerFetch(follower));
        }
    }

    /// A log start has moved. A leader notifies its followers, whose next positions confirm that theirs has too. A follower notifies its leader.
    pub(crate) fn notify_log_start(&mut self, cx: &Ctx, id: PartitionId) {
        let Some(leader) = self.partitions.get(&id).and_then(|replica| replica.as_leader()) else {
            if !cx.has_mutant(Mutant::OwnStartNotTold) {
                self.queue_log_start_report(id);
            }
            return;
        };
        for follower in leader.followers.keys() {
            if let Some(peer) = self.follower_sessions.get_mut(follower)
                && peer.mark_urgent(id)
            {
                self.touched_followers.insert(*follower);
            }
        }
    }

    /// The throttle lets a follower continue.
    pub(super) fn unthrottle_follower(&mut self, follower: BrokerId) {
        let Some(peer) = self.follower_sessions.get_mut(&follower) else { return };
        let mut throttled = std::mem::take(&mut peer.throttled);
        peer.ready.append(&mut throttled);
        self.touched_followers.insert(follower);
    }

    /// A follower's parked fetch has waited long enough: responds with what there is.
    pub(super) fn expire_follower_fetch(&mut self, cx: &mut Ctx, follower: BrokerId) {
        let is_due =
            |peer: &&mut FollowerFetchSession| peer.parked.as_ref().is_some_and(|parked| parked.deadline <= cx.now);
        if self.follower_sessions.get_mut(&follower).filter(is_due).is_some() {
            self.respond_to_follower(cx, follower);
        }
    }

    /// Answers the followers for which there is news.
    pub(super) fn respond_to_ready_followers(&mut self, cx: &mut Ctx) {
        for follower in std::mem::take(&mut self.touched_followers) {
            if self.follower_sessions.get(&follower).is_some_and(|peer| peer.parked.is_some() && peer.should_respond())
            {
                self.respond_to_follower(cx, follower);
            }
        }
    }

    fn respond_to_follower(&mut self, cx: &mut Ctx, follower: BrokerId) {
        let Some(mut peer) = self.follower_sessions.remove(&follower) else { return };
        let Some(parked) = peer.parked.take() else {
            self.follower_sessions.insert(follower, peer);
            return;
        };
        self.timers.cancel(parked.deadline, ReplicaManagerTimer::PeerFetch(follower));
        peer.is_urgent = false;
        let mut responses = std::mem::take(&mut peer.responses);
        self.read_ready_partitions(cx, follower, &mut peer, parked.max_bytes, &mut responses);
        for id in std::mem::take(&mut peer.changed) {
            let (Some(replica), Some(slot)) = (self.partitions.get(&id), peer.active.get_mut(&id)) else { continue };
            let high_watermark = replica.high_watermark;
            let log_start_offset = replica.log.start_offset();
            if slot.sent_high_watermark != high_watermark || slot.sent_log_start != log_start_offset {
                slot.sent_high_watermark = high_watermark;
                slot.sent_log_start = log_start_offset;
                self.record_sent_high_watermark(id, follower, high_watermark);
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
        let response = ReplicaFetchResponse { error: ErrorCode::None, session_id: peer.id, partitions: responses };
        self.follower_sessions.insert(follower, peer);
        RpcTracker::send_response(cx, follower, parked.correlation_id, PeerResponse::ReplicaFetch(response));
    }

    /// Records for the partitions that have some, in turns, up to the limit; the first always gets a complete batch.
    fn read_ready_partitions(
        &mut self,
        cx: &mut Ctx,
        follower: BrokerId,
        peer: &mut FollowerFetchSession,
        max_bytes: usize,
        responses: &mut Vec<ReplicaFetchResult>,
    ) {
        let mut left = max_bytes;
        let mut has_records = false;
        for id in round_robin_order(&peer.ready, peer.next_partition) {
            if has_records && left == 0 {
                peer.next_partition = Some(id);
                return;
            }
            let Some(slot) = peer.active.get(&id) else { continue };
            let rate = self.throttle_rate_limit(id, follower);
            if rate.is_some() && self.defer_if_throttled(cx, follower) {
                peer.ready.remove(&id);
                peer.throttled.insert(id);
                continue;
            }
            let Some(replica) = self.partitions.get(&id) else { continue };
            let partition_max = u64::from(slot.max_bytes).min(rate.unwrap_or(u64::MAX));
            let limit = left.min(usize::try_from(partition_max).unwrap_or(usize::MAX));
            let log: &dyn LogReader = cx.log_reader();
            let (error, batches) = if slot.offset < replica.log.start_offset() {
                // Deleted since the follower sent its position. After a response without records it would wait, and never send it again.
                (ErrorCode::OffsetOutOfRange, Vec::new())
            } else {
                match replica.log.read(log, slot.offset, limit, replica.log.end_offset()) {
                    Ok(batches) => (ErrorCode::None, batches),
                    Err(error) => (Self::on_read_error(cx, &error), Vec::new()),
                }
            };
            if error == ErrorCode::None && batches.is_empty() {
                // The log ends in a gap that compaction left. The follower stays awake, and receives what is written after it.
                peer.ready.remove(&id);
                continue;
            }
            let size: usize = batches.iter().map(|batch| batch.size()).sum();
            if has_records && size > left {
                peer.next_partition = Some(id);
                return;
            }
            has_records |= size > 0;
            left = left.saturating_sub(size);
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
            rate.into_iter().for_each(|rate| self.charge_throttle(cx, size, rate));
            peer.deactivate_partition(id);
            let leader = self.partitions.get_mut(&id).and_then(|replica| replica.as_leader_mut());
            if let Some(progress) = leader.and_then(|leader| leader.followers.get_mut(&follower)) {
                progress.is_active_in_session = false;
                progress.sent_high_watermark = high_watermark;
            }
        }
        peer.next_partition = None;
    }
}

impl ReplicaManager {
    /// A follower receives a high watermark.
    fn record_sent_high_watermark(&mut self, id: PartitionId, follower: BrokerId, high_watermark: i64) {
        let leader = self.partitions.get_mut(&id).and_then(|replica| replica.as_leader_mut());
        if let Some(progress) = leader.and_then(|leader| leader.followers.get_mut(&follower)) {
            progress.sent_high_watermark = high_watermark;
        }
    }

    /// A consumer is sent to a follower, which needs the high watermark soon.
    pub(crate) fn mark_preferred_read_replica(&mut self, now: Instant, id: PartitionId, follower: BrokerId) {
        let Some(replica) = self.partitions.get_mut(&id) else { return };
        let high_watermark = replica.high_watermark;
        let progress = replica.as_leader_mut().and_then(|leader| leader.followers.get_mut(&follower));
        let Some(progress) = progress else { return };
        progress.has_readers_until = Some(now.plus_millis(READERS_TIMEOUT_MS));
        let needs_update = progress.needs_high_watermark(now, high_watermark);
        if needs_update && self.follower_sessions.get_mut(&follower).is_some_and(|peer| peer.mark_urgent(id)) {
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

fn error_response(env: &ReplicaManagerContext, id: PartitionId, error: ErrorCode) -> ReplicaFetchResult {
    let is_moved = matches!(error, ErrorCode::NotLeaderOrFollower | ErrorCode::FencedLeaderEpoch);
    ReplicaFetchResult {
        partition: id,
        error,
        high_watermark: -1,
        log_start_offset: -1,
        batches: Vec::new(),
        diverging_epoch: None,
        current_leader: leader_hint(env.image, id).filter(|_| is_moved),
    }
}
