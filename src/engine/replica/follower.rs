//! Followers fetch from their leaders: one session with each broker that leads, with one waiting
//! request in it (Kafka's `AbstractFetcherThread`, `ReplicaFetcherThread`).
//!
//! Invariants:
//! - A fetch position is persisted. While records of a response are not persisted yet, the session
//!   pauses, so no record is requested twice.
//! - Every position has the latest leader epoch, from the log itself (KAFKA-15510). A log that
//!   diverges from the leader's is truncated before anything is appended (KIP-595).
//! - A response counts only for the position and leader epoch of its request. Responses arrive in
//!   the order of their requests.
//! - The high watermark follows the leader's, up to the end of the follower's log. Only a
//!   truncation lowers it.
//!
//! There are two deliberate differences from Kafka's sessions. After a response with records, an
//! error or a diverging epoch, the leader returns nothing more for the partition until the follower
//! sends its position again, because it can do so only when the records are persisted. And if there
//! is a new position while a request waits at the leader, the follower sends a second request,
//! which completes the first: new partitions and new leaders need not wait for
//! `replica.fetch.wait.max.ms`.
//!
//! A fetch has no timeout, because a slow link may need any time for a large response, and
//! repeating the fetch would only make it slower. While a response is overdue, the follower sends
//! probes: empty fetches that the leader refuses at once. The connection keeps its order, so the
//! response is lost if that of a later probe arrives first.

use super::follower_throttle::follower_throttle_rate;
use super::partition::ReplicaRoleState;
use super::session::{INITIAL_SESSION_EPOCH, NO_SESSION_ID, next_session_epoch};
use super::timers::ReplicaManagerTimer;
use super::{NO_LEADER_EPOCH, ReplicaManager, ReplicaManagerContext};
use crate::io::Ctx;
use crate::mutate::Mutate;
use crate::observe::TruncationReason;
use crate::rpc::{InFlightRpc, PeerRequestResult, RpcFailure, RpcPurpose, RpcTracker};
use kafkarium_base::mutant::Mutant;
use kafkarium_base::time::Instant;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, EpochEnd, PartitionId};
use kafkarium_protocol::peer::{
    PeerRequest, PeerResponse, ReplicaFetchPartition, ReplicaFetchRequest, ReplicaFetchResponse,
    ReplicaFetchResult,
};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// The longest time between two probes, in milliseconds, unless fetches may wait longer at the
/// leader.
const PROBE_INTERVAL_MS_MAX: u64 = 1_000;
/// How long the response to a probe counts, in milliseconds (`replica.socket.timeout.ms` in Kafka).
const PROBE_TIMEOUT_MS: u64 = 30_000;
/// The session epoch of a probe. No session has it, so a probe changes none.
const PROBE_SESSION_EPOCH: i32 = -1;

/// A position as the leader's session has it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct SentFetchPosition {
    leader_epoch: i32,
    offset: i64,
    /// The first request of the session that the position holds for.
    since: i32,
}

/// A fetch without a response yet.
#[derive(Debug, Clone, Copy)]
struct InFlightFetch {
    correlation_id: u64,
    session_epoch: i32,
}

/// The fetches from one leader.
#[derive(Debug, Clone, Default)]
pub(crate) struct ReplicaFetcher {
    session_id: i32,
    /// The epoch of the next request.
    session_epoch: i32,
    /// The pending requests, in order: one, or a second that completes it.
    in_flight: VecDeque<InFlightFetch>,
    /// The end of the pause after a failed request.
    not_before: Option<Instant>,
    /// Partitions that are fetched from this leader.
    partitions: BTreeSet<PartitionId>,
    /// Those whose position has to be sent.
    to_send: BTreeSet<PartitionId>,
    /// The partitions that are active in the leader's session, with the position that was sent.
    sent: BTreeMap<PartitionId, SentFetchPosition>,
    /// Those that are no longer fetched, and that the leader's session may still have.
    to_forget: BTreeSet<PartitionId>,
    /// Those whose records are not persisted yet.
    unpersisted: BTreeSet<PartitionId>,
    /// Those that wait after an error.
    paused: BTreeSet<PartitionId>,
    /// Those that wait for the end of the throttle's pause (`follower_throttle.rs`).
    throttled: BTreeSet<PartitionId>,
    /// Consecutive errors of a partition.
    errors: BTreeMap<PartitionId, u32>,
}

impl ReplicaFetcher {
    /// Gives up the session and its pending requests. The next request opens a new one, with all
    /// positions.
    fn reset_session(&mut self) {
        self.session_id = NO_SESSION_ID;
        self.session_epoch = INITIAL_SESSION_EPOCH;
        self.in_flight.clear();
        self.sent.clear();
        self.to_forget.clear();
        self.to_send = self.partitions.difference(&self.paused).copied().collect();
    }

    /// Takes a partition out of the leader's session until the throttle releases it. Records that
    /// are already on their way still count.
    fn hold_back(&mut self, id: PartitionId) {
        self.throttled.insert(id);
        if self.sent.contains_key(&id) {
            self.to_forget.insert(id);
        }
    }

    /// Whether another request may be sent now.
    fn can_send(&self) -> bool {
        match self.in_flight.len() {
            0 => true,
            // A second request completes the waiting one, which is useful only with new positions.
            1 => self.session_id != NO_SESSION_ID && !self.to_send.is_empty(),
            _ => false,
        }
    }
}

impl ReplicaManager {
    /// Starts to fetch a partition from its leader.
    pub(super) fn start_fetching(&mut self, leader: BrokerId, id: PartitionId) {
        let fetcher = self.fetchers.entry(leader).or_default();
        fetcher.partitions.insert(id);
        fetcher.to_send.insert(id);
        fetcher.to_forget.remove(&id);
        self.touched_fetchers.insert(leader);
    }

    /// Stops fetching a partition from its leader.
    pub(super) fn stop_fetching(&mut self, id: PartitionId) {
        let Some(replica) = self.partitions.get(&id) else { return };
        let Some(leader) = replica.leader else { return };
        let Some(fetcher) = self.fetchers.get_mut(&leader) else { return };

        if fetcher.partitions.remove(&id) {
            fetcher.to_send.remove(&id);
            fetcher.unpersisted.remove(&id);
            fetcher.paused.remove(&id);
            fetcher.throttled.remove(&id);
            fetcher.errors.remove(&id);
            fetcher.sent.remove(&id);
            fetcher.to_forget.insert(id);
            self.touched_fetchers.insert(leader);
            self.follower_throttle.forget_partition(id);
        }
    }

    /// The throttle's pause begins: its partitions leave the sessions with the next requests.
    pub(super) fn hold_back_throttled_fetches(&mut self, env: &ReplicaManagerContext) {
        let mut fetchers = std::mem::take(&mut self.fetchers);
        for fetcher in fetchers.values_mut() {
            let active = fetcher.sent.keys().copied();
            let throttled: Vec<PartitionId> =
                active.filter(|id| self.must_pause_fetching(env, *id)).collect();
            for id in throttled {
                fetcher.hold_back(id);
            }
        }
        self.fetchers = fetchers;
    }

    /// Fetches all partitions again that the throttle has held back.
    pub(super) fn resume_throttled_fetches(&mut self) {
        let throttled = self.fetchers.values().flat_map(|fetcher| &fetcher.throttled);
        for id in Vec::from_iter(throttled.copied()) {
            self.resume_throttled_fetch(id);
        }
    }

    /// Fetches a partition again, if the throttle has held it back.
    pub(super) fn resume_throttled_fetch(&mut self, id: PartitionId) {
        if let Some(leader) = self.partitions.get(&id).and_then(|replica| replica.leader)
            && let Some(fetcher) = self.fetchers.get_mut(&leader)
            && fetcher.throttled.remove(&id)
        {
            self.queue_fetch_position(leader, id);
            self.touched_fetchers.insert(leader);
        }
    }

    /// A pause after an error is over.
    pub(super) fn resume_fetching(&mut self, leader: BrokerId, id: PartitionId) {
        if let Some(fetcher) = self.fetchers.get_mut(&leader)
            && fetcher.paused.remove(&id)
        {
            fetcher.to_send.insert(id);
            self.touched_fetchers.insert(leader);
        }
    }

    /// A follower's records are safe: its new position can be sent.
    pub(super) fn on_follower_persisted(&mut self, id: PartitionId) {
        let Some(replica) = self.partitions.get(&id) else { return };
        let Some(leader) = replica.leader else { return };
        let Some(fetcher) = self.fetchers.get_mut(&leader) else { return };

        if replica.log.persisted_end() >= replica.log.end_offset()
            && fetcher.unpersisted.remove(&id)
        {
            fetcher.to_send.insert(id);
            self.touched_fetchers.insert(leader);
        }
    }

    /// Sends what the fetchers that were touched may send.
    pub(super) fn send_fetches(
        &mut self,
        cx: &mut Ctx,
        rpc: &mut RpcTracker,
        env: &ReplicaManagerContext,
    ) {
        if env.broker_epoch.is_none() {
            // A broker that has to register again fetches after that.
            return;
        }

        for leader in std::mem::take(&mut self.touched_fetchers) {
            let Some(mut fetcher) = self.fetchers.remove(&leader) else { continue };
            if fetcher.partitions.is_empty() && fetcher.in_flight.is_empty() {
                // The fetcher has no more work, and is not put back.
                continue;
            }
            // Positions that are too many for one request go with the next.
            while self.send_fetch(cx, rpc, env, leader, &mut fetcher) && !fetcher.to_send.is_empty()
            {
            }
            self.fetchers.insert(leader, fetcher);
        }
    }

    /// Sends a fetch with the positions that have changed, if the fetcher may send one. Returns
    /// whether it did.
    fn send_fetch(
        &self,
        cx: &mut Ctx,
        rpc: &mut RpcTracker,
        env: &ReplicaManagerContext,
        leader: BrokerId,
        fetcher: &mut ReplicaFetcher,
    ) -> bool {
        let Some(broker_epoch) = env.broker_epoch else { return false };
        let is_backing_off = fetcher.not_before.is_some_and(|at| at > cx.now);
        if !fetcher.can_send() || is_backing_off || !cx.log_reader().has_write_capacity() {
            return false;
        }

        let partitions = self.take_fetch_positions(cx, env, fetcher);
        let needs_waiting_request = !fetcher.sent.is_empty() && fetcher.in_flight.is_empty();
        let has_request = !partitions.is_empty() || needs_waiting_request;
        if !fetcher.unpersisted.is_empty() || !has_request {
            // The session pauses until all fetched records are persisted. The positions go with a
            // later request.
            fetcher.to_send.extend(partitions.iter().map(|partition| partition.partition));
            return false;
        }

        for partition in &partitions {
            let leader_epoch = partition.current_leader_epoch;
            let offset = partition.fetch_offset;
            let position = SentFetchPosition { leader_epoch, offset, since: fetcher.session_epoch };
            fetcher.sent.insert(partition.partition, position);
        }

        let request = ReplicaFetchRequest {
            replica: env.broker,
            broker_epoch,
            session_id: fetcher.session_id,
            session_epoch: fetcher.session_epoch,
            max_wait_ms: u32::try_from(env.fetch_wait_max_ms()).unwrap_or(u32::MAX),
            min_bytes: 1,
            max_bytes: env.config.replica_fetch_response_max_bytes,
            partitions,
            forgotten: std::mem::take(&mut fetcher.to_forget).into_iter().collect(),
        };
        let request = PeerRequest::ReplicaFetch(request);
        let correlation_id =
            rpc.send_request(cx, leader, RpcPurpose::ReplicaFetch, request, probe_interval_ms(env));

        fetcher
            .in_flight
            .push_back(InFlightFetch { correlation_id, session_epoch: fetcher.session_epoch });
        fetcher.session_epoch = next_session_epoch(fetcher.session_epoch);
        true
    }

    /// Takes the positions for one request from the fetcher's queue. A partition whose records are
    /// not persisted yet waits for that instead, and a throttled one for the end of the pause.
    fn take_fetch_positions(
        &self,
        cx: &Ctx,
        env: &ReplicaManagerContext,
        fetcher: &mut ReplicaFetcher,
    ) -> Vec<ReplicaFetchPartition> {
        let mut partitions =
            Vec::with_capacity(fetcher.to_send.len().min(env.config.partitions_per_step));
        while partitions.len() < env.config.partitions_per_step
            && let Some(id) = fetcher.to_send.pop_first()
        {
            let Some(replica) = self.partitions.get(&id) else { continue };
            let end = replica.log.end_offset();
            if replica.log.persisted_end() < end {
                fetcher.unpersisted.insert(id);
                continue;
            }
            if self.must_pause_fetching(env, id) {
                fetcher.hold_back(id);
                continue;
            }

            // A throttled partition gets at most the bytes of one second at a time.
            let rate = follower_throttle_rate(env, replica, id);
            let rate_bytes = rate.and_then(|rate| u32::try_from(rate).ok()).unwrap_or(u32::MAX);

            let last_epoch = replica.log.last_epoch();
            let last_epoch = cx.mutate(Mutant::LastFetchedEpochLost, last_epoch, || {
                if fetcher.session_epoch > 0 { None } else { last_epoch }
            });

            partitions.push(ReplicaFetchPartition {
                partition: id,
                current_leader_epoch: replica.leader_epoch,
                fetch_offset: end,
                last_fetched_epoch: last_epoch.unwrap_or(NO_LEADER_EPOCH),
                log_start_offset: replica.log.start_offset(),
                max_bytes: env.config.replica_fetch_max_bytes.min(rate_bytes),
            });
        }
        partitions
    }

    /// Applies the leader's response to a fetch or a probe. A lost response or an error resets the
    /// fetch session, whereas after a timeout the follower keeps waiting.
    pub(super) fn handle_fetch_result(
        &mut self,
        cx: &mut Ctx,
        rpc: &mut RpcTracker,
        env: &ReplicaManagerContext,
        result: PeerRequestResult,
    ) {
        let leader = result.request.to;
        let Some(fetcher) = self.fetchers.get_mut(&leader) else { return };
        let Some(oldest) = fetcher.in_flight.front().map(|fetch| fetch.correlation_id) else {
            return;
        };
        // Correlation ids rise, so a request before the oldest pending one belongs to an earlier
        // session.
        if result.request.id < oldest {
            return;
        }
        self.touched_fetchers.insert(leader);

        if result.outcome.is_ok() && result.request.id != oldest {
            // The response to the oldest request is lost.
            fetcher.reset_session();
            return;
        }

        // A probe is not among the pending requests, and its failure proves nothing.
        let Some(index) =
            fetcher.in_flight.iter().position(|fetch| fetch.correlation_id == result.request.id)
        else {
            return;
        };

        // An overdue response may only be slow: the follower keeps waiting, and a probe finds out
        // whether it is lost.
        if matches!(result.outcome, Err(RpcFailure::TimedOut)) && !fetcher.partitions.is_empty() {
            rpc.track(InFlightRpc {
                deadline: cx.now.plus_millis(probe_interval_ms(env)),
                ..result.request
            });
            if index == 0 {
                send_probe(cx, rpc, env, leader);
            }
            return;
        }

        let request_epoch = fetcher.in_flight.remove(index).expect("just found").session_epoch;
        match result.outcome {
            Ok(PeerResponse::ReplicaFetch(ReplicaFetchResponse {
                error: ErrorCode::None,
                session_id,
                partitions,
            })) => {
                fetcher.session_id = session_id;
                for response in partitions {
                    self.on_partition_fetched(cx, env, leader, request_epoch, response);
                }
            }
            // The leader has lost the session, so a new one can start without a pause.
            Ok(PeerResponse::ReplicaFetch(ReplicaFetchResponse {
                error: ErrorCode::FetchSessionIdNotFound | ErrorCode::InvalidFetchSessionEpoch,
                ..
            })) if fetcher.session_id != NO_SESSION_ID => fetcher.reset_session(),
            Ok(_) | Err(_) => {
                fetcher.reset_session();
                let at = cx.now.plus_millis(env.fetch_backoff_ms());
                fetcher.not_before = Some(at);
                self.timers.set(at, ReplicaManagerTimer::Fetcher(leader));
            }
        }
    }

    /// Handles the leader's response for one partition. `request_epoch` is the session epoch of the
    /// request that it answers.
    fn on_partition_fetched(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        leader: BrokerId,
        request_epoch: i32,
        response: ReplicaFetchResult,
    ) {
        let id = response.partition;
        let fetcher = self.fetchers.get_mut(&leader).expect("the fetcher that sent the request");
        let Some(position) = fetcher.sent.get(&id).copied() else { return };
        let Some(replica) = self.partitions.get_mut(&id) else { return };

        // The role, the leader or the log may have changed while the request was in flight.
        let matches_request = matches!(replica.role, ReplicaRoleState::Follower)
            && replica.leader == Some(leader)
            && position.since <= request_epoch
            && replica.leader_epoch == position.leader_epoch
            && replica.log.end_offset() == position.offset;
        if !matches_request {
            return;
        }

        // After these results the leader returns nothing more until it gets the position again.
        let needs_position = !response.error.is_none()
            || response.diverging_epoch.is_some()
            || !response.batches.is_empty();
        if needs_position {
            fetcher.sent.remove(&id);
        }

        match response.error {
            ErrorCode::None => match response.diverging_epoch {
                Some(diverging) => self.truncate_to_divergence(cx, env, leader, id, diverging),
                None => self.append_fetched(cx, env, leader, response),
            },
            ErrorCode::OffsetOutOfRange => self.on_offset_out_of_range(cx, env, leader, &response),
            // Fenced: this broker will get newer metadata. Unknown epoch or not the leader: the
            // other one will.
            _ => self.back_off_partition(cx, env, leader, id),
        }

        if needs_position {
            self.queue_fetch_position(leader, id);
        }
    }

    /// Sends a partition's position with the next fetch, unless it pauses.
    fn queue_fetch_position(&mut self, leader: BrokerId, id: PartitionId) {
        let Some(replica) = self.partitions.get(&id) else { return };
        let fetcher = self.fetchers.get_mut(&leader).expect("the fetcher that sent the request");
        if fetcher.paused.contains(&id) {
            return;
        }

        if replica.log.persisted_end() < replica.log.end_offset() {
            fetcher.unpersisted.insert(id);
        } else {
            fetcher.to_send.insert(id);
        }
    }

    /// A follower's log start has moved, by its own retention or with the leader's: the leader may
    /// wait for that (DeleteRecords, KIP-107).
    pub(super) fn queue_log_start_report(&mut self, id: PartitionId) {
        let leader = self.partitions.get(&id).and_then(|replica| replica.leader);
        if let Some(leader) = leader.filter(|leader| self.is_fetching(*leader, id)) {
            self.queue_fetch_position(leader, id);
            self.touched_fetchers.insert(leader);
        }
    }

    /// Whether a partition is fetched from this leader.
    fn is_fetching(&self, leader: BrokerId, id: PartitionId) -> bool {
        self.fetchers.get(&leader).is_some_and(|fetcher| fetcher.partitions.contains(&id))
    }

    /// Appends the records of a response without an error, and adopts the leader's offsets.
    fn append_fetched(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        leader: BrokerId,
        response: ReplicaFetchResult,
    ) {
        let id = response.partition;
        let replica = self.partitions.get_mut(&id).expect("the replica exists");
        let end = replica.log.end_offset();

        let is_within_first =
            response.batches.first().is_some_and(|first| first.header.base_offset < end);
        if is_within_first && end <= response.log_start_offset && replica.log.start_offset() < end {
            // The leader has deleted all that this log has, and starts within a batch. Only a log
            // that starts there too can append that.
            replica.log.reset_to_offset(cx, end, TruncationReason::OutOfRange);
            self.on_log_truncated(cx, id);
        }

        let replica = self.partitions.get_mut(&id).expect("the replica exists");
        if !response.batches.is_empty() {
            let appended = replica.log.append_as_follower(cx, &response.batches);
            self.track_unpersisted_write(cx, id);
            if appended.is_err() {
                self.back_off_partition(cx, env, leader, id);
                return;
            }
        }

        if let Some(fetcher) = self.fetchers.get_mut(&leader) {
            fetcher.errors.remove(&id);
        }
        self.charge_follower_throttle(cx, env, &response);
        self.apply_leader_offsets(cx, id, response.high_watermark, response.log_start_offset);
    }

    /// The high watermark and the log start follow the leader's.
    fn apply_leader_offsets(
        &mut self,
        cx: &mut Ctx,
        id: PartitionId,
        leader_high_watermark: i64,
        leader_start: i64,
    ) {
        let replica = self.partitions.get_mut(&id).expect("the replica exists");
        let high_watermark = leader_high_watermark.min(replica.log.end_offset());
        let high_watermark =
            cx.mutate(Mutant::FollowerHighWatermarkBeyondEnd, high_watermark, || {
                leader_high_watermark
            });

        let mut is_changed = false;
        if high_watermark > replica.high_watermark {
            replica.high_watermark = high_watermark;
            is_changed = true;
            self.on_high_watermark_moved(cx.now, id);
        }

        let replica = self.partitions.get_mut(&id).expect("the replica exists");
        // Only committed records are deleted.
        let start = leader_start.min(replica.high_watermark);
        if start > replica.log.start_offset() {
            replica.log.advance_start_offset(cx, start);
            is_changed = true;
            self.track_unpersisted_write(cx, id);
            self.queue_log_start_report(id);
        }

        if is_changed {
            self.notify_watchers(id);
        }
    }

    /// The logs diverge: removes what the leader lacks (KIP-279,
    /// `AbstractFetcherThread.getOffsetTruncationState`). Epochs are truncated even if no record is
    /// (KAFKA-10706). If the log has no records of the leader's epoch, its next lower epoch
    /// decides, and the next fetch continues from there.
    fn truncate_to_divergence(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        leader: BrokerId,
        id: PartitionId,
        leader_end: EpochEnd,
    ) {
        let replica = self.partitions.get(&id).expect("the replica exists");
        let own_end = replica.log.end_offset_for_epoch(leader_end.epoch).end_offset;
        let own_end = cx.mutate(Mutant::NoEpochComparison, own_end, || leader_end.end_offset);
        let own_end = cx.mutate(Mutant::TruncateToStart, own_end, || replica.log.start_offset());

        // A negative end means that the epoch is unknown here.
        let target =
            if own_end < 0 { leader_end.end_offset } else { own_end.min(leader_end.end_offset) };
        self.truncate_follower(cx, env, leader, id, target);
    }

    /// Truncates a follower's log to `target`. If the log cannot be read, the partition pauses.
    fn truncate_follower(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        leader: BrokerId,
        id: PartitionId,
        target: i64,
    ) {
        let replica = self.partitions.get_mut(&id).expect("the replica exists");
        if let Err(error) = replica.log.truncate(cx, target, TruncationReason::DivergingEpoch) {
            Self::on_read_error(cx, &error);
            self.back_off_partition(cx, env, leader, id);
        }
        self.on_log_truncated(cx, id);
    }

    /// The position is not within the leader's log
    /// (`AbstractFetcherThread.fetchOffsetAndTruncate`): beyond its end, truncates the log; before
    /// its start, restarts the log there.
    fn on_offset_out_of_range(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        leader: BrokerId,
        response: &ReplicaFetchResult,
    ) {
        let id = response.partition;
        let replica = self.partitions.get_mut(&id).expect("the replica exists");
        let end = replica.log.end_offset();

        match response.diverging_epoch {
            // With this error, `diverging_epoch` has the end of the leader's log.
            Some(leader_end) if leader_end.end_offset < end => {
                self.truncate_follower(cx, env, leader, id, leader_end.end_offset);
            }
            _ if end < response.log_start_offset => {
                replica.log.reset_to_offset(
                    cx,
                    response.log_start_offset,
                    TruncationReason::OutOfRange,
                );
                self.on_log_truncated(cx, id);
            }
            _ => self.back_off_partition(cx, env, leader, id),
        }
    }

    /// The rule before KIP-101, for the mutant that brings it back.
    pub(super) fn truncate_to_high_watermark(&mut self, cx: &mut Ctx, id: PartitionId) {
        let replica = self.partitions.get_mut(&id).expect("the replica exists");
        let target = replica.high_watermark;
        if let Err(error) = replica.log.truncate(cx, target, TruncationReason::DivergingEpoch) {
            Self::on_read_error(cx, &error);
        }
        self.on_log_truncated(cx, id);
    }

    /// A log was truncated: lowers the high watermark to its end, and writes that at once.
    pub(super) fn on_log_truncated(&mut self, cx: &Ctx, id: PartitionId) {
        self.track_unpersisted_write(cx, id);
        let replica = self.partitions.get_mut(&id).expect("the replica exists");

        let end = replica.log.end_offset();
        if replica.high_watermark > end {
            replica.high_watermark = end;
            self.checkpoint.mark_lowered(id);
        }
        if replica.high_watermark < replica.log.start_offset() {
            replica.high_watermark = replica.log.start_offset();
        }
        self.notify_watchers(id);
    }

    /// Pauses the fetches of a partition after an error, for longer after each consecutive one.
    fn back_off_partition(
        &mut self,
        cx: &Ctx,
        env: &ReplicaManagerContext,
        leader: BrokerId,
        id: PartitionId,
    ) {
        let fetcher = self.fetchers.get_mut(&leader).expect("the fetcher that sent the request");
        if fetcher.paused.insert(id) {
            let errors = fetcher.errors.entry(id).or_default();
            let at = cx.now.plus_millis(backoff_ms(*errors, env.fetch_backoff_ms()));
            *errors = errors.saturating_add(1);
            self.timers.set(at, ReplicaManagerTimer::FetchPartition(leader, id));
        }
    }
}

/// How long a partition waits after this many consecutive errors, in milliseconds. Most errors mean
/// that the leader or the follower has older metadata, which ends soon (a topic that was just
/// created). Kafka always waits for `replica.fetch.backoff.ms`.
fn backoff_ms(errors: u32, longest_ms: u64) -> u64 {
    2u64.saturating_pow(errors.saturating_add(1)).min(longest_ms)
}

/// When a response is overdue, in milliseconds. A lost fetch must not cost a follower its place in
/// the ISR, so this is well within the lag time.
fn probe_interval_ms(env: &ReplicaManagerContext) -> u64 {
    let within_lag_time = (env.config.replica_lag_time_max_ms / 2).min(PROBE_INTERVAL_MS_MAX);
    within_lag_time.max(env.fetch_wait_max_ms() * 2)
}

/// Sends an empty fetch that the leader refuses at once. If that response arrives first, the
/// overdue one is lost.
fn send_probe(cx: &mut Ctx, rpc: &mut RpcTracker, env: &ReplicaManagerContext, leader: BrokerId) {
    let probe = ReplicaFetchRequest {
        replica: env.broker,
        broker_epoch: env.broker_epoch.unwrap_or(-1),
        session_id: NO_SESSION_ID,
        session_epoch: PROBE_SESSION_EPOCH,
        max_wait_ms: 0,
        min_bytes: 0,
        max_bytes: 0,
        partitions: Vec::new(),
        forgotten: Vec::new(),
    };
    rpc.send_request(
        cx,
        leader,
        RpcPurpose::ReplicaFetchProbe,
        PeerRequest::ReplicaFetch(probe),
        PROBE_TIMEOUT_MS,
    );
}
