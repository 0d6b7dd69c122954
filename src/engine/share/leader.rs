//! The share partitions that a broker leads, and their waiting requests (Kafka's
//! `SharePartitionManager`).
//!
//! The acknowledgements of a request are stored first. Then it fetches, at once or when there are
//! records, and gets its response.
//!
//! Invariants: a request gets one response, unless its connection has closed. A waiting fetch is
//! checked again when something changes that it waits for. The client's right to read a topic is
//! checked each time a partition is used.

use crate::coordinator::{CoordinatorContext, TimerQueue};
use crate::io::Ctx;
use crate::observe::{EventKind, FailoverDifference};
use crate::replica::{ReplicaManager, RequiredReplicaRole};
use crate::share::in_flight::{
    AcknowledgementBatch, ShareGroupDeliveryConfig, ShareInFlightRecords, parse_acks,
};
use crate::share::partition::{
    ShareAckOrigin, SharePartition, SharePartitionPhase, to_client_error,
};
use crate::share::request::{PendingShareRequest, ShareRequestKind};
use crate::share::session::{FINAL_EPOCH, INITIAL_EPOCH, ShareSession};
use crate::share::settings::{ShareGroupConfig, share_group_config};
use crate::share::{SharePartitionKey, is_retriable};
use kafkarium_base::share_offset_reset::ShareOffsetReset;
use kafkarium_base::time::Wake;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{ConnectionId, PartitionId};
use kafkarium_protocol::share_state::{
    NO_START_OFFSET, ShareStateOperation, ShareStateRequest, ShareStateResponse,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The type of acknowledgement that makes records available again.
const RELEASE: i8 = 2;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum ShareTimer {
    Request(u64),
    Locks(SharePartitionKey),
}

/// The share partitions that a broker leads, with the sessions and waiting requests of their
/// members.
#[derive(Debug, Clone, Default)]
pub struct SharePartitionManager {
    pub(super) partitions: BTreeMap<SharePartitionKey, SharePartition>,
    pub(super) sessions: BTreeMap<(Arc<str>, Arc<str>), ShareSession>,
    pub(super) requests: BTreeMap<u64, PendingShareRequest>,
    last_request: u64,
    timers: TimerQueue<ShareTimer>,
    touched: BTreeSet<u64>,
    state_requests: Vec<ShareStateRequest>,
}

/// A member: the group and the member id.
pub(crate) type ShareMemberKey = (Arc<str>, Arc<str>);

impl SharePartitionManager {
    /// Whether there are no share partitions, sessions or requests.
    pub fn is_idle(&self) -> bool {
        self.partitions.is_empty() && self.sessions.is_empty() && self.requests.is_empty()
    }

    /// The number of waiting requests.
    pub fn parked_request_count(&self) -> usize {
        self.requests.len()
    }

    /// When the next timer expires.
    pub fn next_wake(&self) -> Option<Wake> {
        let (at, timer) = self.timers.earliest()?;
        let reason = match timer {
            ShareTimer::Request(_) => "a share fetch has waited long enough",
            ShareTimer::Locks(_) => "a member loses its records",
        };
        Some(Wake { at: *at, reason })
    }

    /// Removes and returns the requests for the coordinators of share partitions.
    pub(crate) fn take_state_requests(&mut self) -> Vec<ShareStateRequest> {
        std::mem::take(&mut self.state_requests)
    }

    /// Starts, continues or ends a member's session (`SharePartitionManager.newContext`).
    ///
    /// # Errors
    /// `SHARE_SESSION_NOT_FOUND`, `INVALID_SHARE_SESSION_EPOCH` or `SHARE_SESSION_LIMIT_REACHED`.
    pub(crate) fn update_session(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        key: &ShareMemberKey,
        epoch: i32,
        connection: ConnectionId,
    ) -> Result<&mut ShareSession, ErrorCode> {
        // An earlier fetch of this member that still waits gets the records that are available.
        if let Some(earlier) = self.sessions.get_mut(key).and_then(|session| session.parked.take())
        {
            self.try_complete(cx, context, earlier, true);
        }

        if epoch == INITIAL_EPOCH {
            let is_full = self.sessions.len() >= context.env.config.share.max_sessions;
            if is_full && !self.sessions.contains_key(key) {
                return Err(ErrorCode::ShareSessionLimitReached);
            }
            self.sessions.insert(key.clone(), ShareSession::new(connection));
        }

        let session = self.sessions.get_mut(key).ok_or(ErrorCode::ShareSessionNotFound)?;
        if epoch != INITIAL_EPOCH && epoch != FINAL_EPOCH {
            session.advance_epoch(epoch)?;
        }
        Ok(session)
    }

    /// Applies the acknowledgements of a request whose session was checked, and answers it unless
    /// it has to wait for their write or for records. `acks` has the batches for each partition of
    /// `request.acks`, in the same order.
    pub fn handle_request(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        request: PendingShareRequest,
        acks: &[Vec<AcknowledgementBatch>],
    ) {
        self.last_request += 1;
        let number = self.last_request;
        let settings = share_group_config(context.env.image, context.env.config, &request.group);
        let group = Arc::clone(&request.group);
        let member = Arc::clone(&request.member);
        let ids: Vec<PartitionId> = request.acks.iter().map(|(id, _)| *id).collect();
        let fetch_deadline =
            matches!(request.kind, ShareRequestKind::Fetch(Some(_))).then_some(request.deadline);
        self.timers.set(&ShareTimer::Request(number), fetch_deadline);
        self.requests.insert(number, request);

        for (index, (id, acks)) in ids.into_iter().zip(acks).enumerate() {
            let key = SharePartitionKey::new(&group, id);
            let origin = ShareAckOrigin { request: number, index };
            let request = &self.requests[&number];
            let result =
                match (request.is_read_authorized(context, id), request.injected.acknowledge) {
                    // The error reports that the member has lost the records.
                    (true, Some(ErrorCode::InvalidRecordState)) => {
                        let releases: Vec<_> = acks
                            .iter()
                            .map(|batch| AcknowledgementBatch { types: vec![RELEASE], ..*batch })
                            .collect();
                        self.acknowledge(cx, context, &key, &member, &releases, origin, &settings)
                    }
                    (true, Some(error)) => Some(error),
                    (true, None) => {
                        self.acknowledge(cx, context, &key, &member, acks, origin, &settings)
                    }
                    (false, _) => Some(ErrorCode::TopicAuthorizationFailed),
                };
            if let Some(request) = self.requests.get_mut(&number) {
                request.acks[index].1 = result;
            }
        }

        self.try_complete(cx, context, number, false);
        self.recheck_waiting_requests(cx, context);
    }

    /// Handles a member's acknowledgements; `None` while their write is in progress.
    fn acknowledge(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        key: &SharePartitionKey,
        member: &str,
        acks: &[AcknowledgementBatch],
        origin: ShareAckOrigin,
        settings: &ShareGroupConfig,
    ) -> Option<ErrorCode> {
        let is_renew_ack = self.requests[&origin.request].is_renew_ack;
        let leader = served_leader_epoch(context, key.partition);
        let active = self
            .partitions
            .get_mut(key)
            .filter(|partition| partition.phase == SharePartitionPhase::Active);
        let (Ok(_), Some(partition)) = (leader, active) else {
            let error = parse_acks(acks, is_renew_ack).err().or(leader.err());
            return Some(error.unwrap_or(ErrorCode::InvalidRecordState));
        };

        let renewed_until = settings.allows_renewal.then(|| cx.now.plus_millis(settings.lock_ms));
        let params = ShareGroupDeliveryConfig {
            delivery_limit: settings.delivery_limit,
            renewed_until,
            is_renew_ack,
        };
        let write = partition.next_write;

        let result = match partition.in_flight.acknowledge(member, acks, write, params) {
            Err(error) => Some(error),
            Ok(false) => Some(ErrorCode::None),
            Ok(true) => {
                partition.is_dirty = true;
                partition.acks.push((write, origin));
                None
            }
        };
        self.on_share_state_changed(key);
        result
    }

    /// After a change of a share partition: stores it, and checks waiting requests again.
    pub(super) fn on_share_state_changed(&mut self, key: &SharePartitionKey) {
        let Some(partition) = self.partitions.get_mut(key) else { return };
        self.touched.append(&mut partition.waiting);
        self.queue_state_write(key);
        self.schedule_lock_timer(key);
        // Its stored state is complete, so the leader can forget it.
        if self.partitions.get(key).is_some_and(SharePartition::is_idle) {
            self.partitions.remove(key);
        }
    }

    /// Stores the state of a share partition, unless another write is in progress.
    pub(super) fn queue_state_write(&mut self, key: &SharePartitionKey) {
        if let Some(operation) =
            self.partitions.get_mut(key).and_then(SharePartition::begin_next_write)
        {
            self.state_requests.push(ShareStateRequest {
                group: Arc::clone(&key.group),
                partition: key.partition,
                op: operation,
            });
        }
    }

    /// A share partition. Requests its stored state if it is unknown.
    pub(super) fn get_or_load(
        &mut self,
        replicas: &mut ReplicaManager,
        key: &SharePartitionKey,
        leader_epoch: i32,
    ) -> &mut SharePartition {
        let state_requests = &mut self.state_requests;
        self.partitions.entry(key.clone()).or_insert_with(|| {
            replicas.set_share_group_watch(key.partition, true);
            let group = Arc::clone(&key.group);
            let partition = key.partition;
            state_requests.push(ShareStateRequest {
                group,
                partition,
                op: ShareStateOperation::Read { leader_epoch },
            });
            SharePartition::new(leader_epoch)
        })
    }

    /// Checks the requests again that a change may have completed.
    pub(super) fn recheck_waiting_requests(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
    ) {
        while let Some(number) = self.touched.pop_first() {
            self.try_complete(cx, context, number, false);
        }
    }

    /// Answers a request if it has nothing left to wait for.
    fn try_complete(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        number: u64,
        is_forced: bool,
    ) {
        let Some(request) = self.requests.get(&number) else { return };
        if request.acks.iter().any(|(_, result)| result.is_none()) {
            return;
        }

        let member = (Arc::clone(&request.group), Arc::clone(&request.member));
        let is_last = is_forced || request.deadline <= cx.now;
        let found = match request.kind {
            _ if request.ends_session => {
                self.end_session(context, &member);
                Vec::new()
            }
            ShareRequestKind::Fetch(Some(limits)) => {
                match self.try_fetch(cx, context, &member, &limits, number, is_last) {
                    Some(found) => found,
                    None => {
                        if let Some(session) = self.sessions.get_mut(&member) {
                            session.parked = Some(number);
                        }
                        return;
                    }
                }
            }
            ShareRequestKind::Fetch(None) | ShareRequestKind::Acknowledge => Vec::new(),
        };

        let request = self.requests.remove(&number).expect("just seen");
        self.timers.set(&ShareTimer::Request(number), None);
        if let Some(session) =
            self.sessions.get_mut(&member).filter(|session| session.parked == Some(number))
        {
            session.parked = None;
        }

        let lock_ms =
            share_group_config(context.env.image, context.env.config, &request.group).lock_ms;
        super::request::respond(cx, context, &request, found, lock_ms);
    }

    /// Ends the wait of all fetches.
    pub(crate) fn expire_fetches(&mut self, cx: &mut Ctx, context: &mut CoordinatorContext) {
        for (number, request) in &mut self.requests {
            request.deadline = cx.now;
            self.touched.insert(*number);
        }
        self.recheck_waiting_requests(cx, context);
    }

    /// Ends a session that its member has not closed, and offers its records to the other members.
    pub(crate) fn evict_session(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        member: &ShareMemberKey,
    ) {
        self.end_session(context, member);
        self.recheck_waiting_requests(cx, context);
    }

    /// Ends a member's session and releases its records.
    fn end_session(&mut self, context: &CoordinatorContext, member: &ShareMemberKey) {
        self.sessions.remove(member);
        let (group, id) = member;
        let limit = share_group_config(context.env.image, context.env.config, group).delivery_limit;
        let reads = |(key, partition): (&SharePartitionKey, &SharePartition)| {
            (key.group == *group && partition.members.contains(id)).then(|| key.clone())
        };
        for key in self.partitions.iter().filter_map(reads).collect::<Vec<_>>() {
            let partition = self.partitions.get_mut(&key).expect("just seen");
            partition.members.remove(id);
            partition.is_dirty |= partition.in_flight.release_member_records(id, limit);
            self.on_share_state_changed(&key);
        }
    }

    /// Whether a member has a session on a connection.
    pub(crate) fn has_session_on(&self, connection: ConnectionId) -> bool {
        self.sessions.values().any(|session| session.connection == connection)
    }

    /// Ends the sessions and requests of a closed connection.
    pub fn on_connection_closed(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        connection: ConnectionId,
    ) {
        let closed = self.requests.iter().filter(|(_, request)| request.connection == connection);
        for number in closed.map(|(number, _)| *number).collect::<Vec<_>>() {
            self.requests.remove(&number);
            self.timers.set(&ShareTimer::Request(number), None);
        }
        let closed = self.sessions.iter().filter(|(_, session)| session.connection == connection);
        for member in closed.map(|(member, _)| member.clone()).collect::<Vec<_>>() {
            self.end_session(context, &member);
        }
        self.recheck_waiting_requests(cx, context);
    }

    /// Handles changes of partitions: new records, or another leader.
    pub(crate) fn on_replicas_changed(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        changed: &BTreeSet<PartitionId>,
    ) {
        for id in changed {
            let leader_epoch =
                context.replicas.leader_replica(*id).map(|replica| replica.leader_epoch);
            let first = SharePartitionKey { partition: *id, group: Arc::from("") };
            let known =
                self.partitions.range_mut(first..).take_while(|(key, _)| key.partition == *id);
            let mut lost = Vec::new();
            let mut is_read = false;
            for (key, partition) in known {
                is_read = true;
                self.touched.append(&mut partition.waiting);
                if leader_epoch != Some(partition.leader_epoch) {
                    lost.push(key.clone());
                }
            }

            for key in lost {
                self.unload_partition(&key, ErrorCode::NotLeaderOrFollower);
            }
            if !is_read {
                context.replicas.set_share_group_watch(*id, false);
            }
        }
        self.recheck_waiting_requests(cx, context);
    }

    /// Forgets a share partition, and fails its acknowledgements.
    fn unload_partition(&mut self, key: &SharePartitionKey, error: ErrorCode) {
        let Some(mut partition) = self.partitions.remove(key) else { return };
        self.timers.set(&ShareTimer::Locks(key.clone()), None);
        self.touched.append(&mut partition.waiting);
        self.complete_acks(&partition.take_written_acks(u64::MAX), error);
    }

    fn complete_acks(&mut self, origins: &[ShareAckOrigin], error: ErrorCode) {
        for origin in origins {
            if let Some(request) = self.requests.get_mut(&origin.request) {
                request.acks[origin.index].1 = Some(error);
                self.touched.insert(origin.request);
            }
        }
    }

    /// Handles a coordinator's response about a share partition.
    pub(crate) fn on_state_response(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        request: &ShareStateRequest,
        response: &ShareStateResponse,
    ) {
        let key = SharePartitionKey::new(&request.group, request.partition);
        match request.op {
            ShareStateOperation::Read { leader_epoch } => {
                self.on_state_read(cx, context, &key, leader_epoch, response)
            }
            ShareStateOperation::Write { leader_epoch, .. } => {
                self.on_state_written(&key, leader_epoch, response.error)
            }
            _ => {}
        }
        self.recheck_waiting_requests(cx, context);
    }

    fn on_state_read(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        key: &SharePartitionKey,
        leader_epoch: i32,
        response: &ShareStateResponse,
    ) {
        let is_expected = |partition: &SharePartition| {
            partition.phase == SharePartitionPhase::Loading
                && partition.leader_epoch == leader_epoch
        };
        if !self.partitions.get(key).is_some_and(is_expected) {
            return;
        }

        let loaded = match response.error {
            ErrorCode::None => load_in_flight_records(cx, context, key, response),
            error => Err(to_client_error(error)),
        };
        let partition = self.partitions.get_mut(key).expect("just seen");
        match loaded {
            Ok(in_flight) => partition.initialize(response, in_flight),
            Err(error) => partition.phase = SharePartitionPhase::Failed(error),
        }
        self.on_share_state_changed(key);
    }

    /// Handles the result of a write to the share coordinator, and completes the acknowledgements
    /// that have waited for it. An error that is not retriable unloads an active partition.
    fn on_state_written(&mut self, key: &SharePartitionKey, leader_epoch: i32, error: ErrorCode) {
        let Some(partition) =
            self.partitions.get_mut(key).filter(|partition| partition.leader_epoch == leader_epoch)
        else {
            return;
        };
        let Some(write) = partition.writing.take() else { return };
        partition.on_write_done(write, error.is_none());
        let origins = partition.take_written_acks(write);

        let may_be_written = is_retriable(error);
        let mut must_unload = false;
        match (partition.phase, error) {
            (SharePartitionPhase::Initializing, ErrorCode::None) => {
                partition.phase = SharePartitionPhase::Active
            }
            (SharePartitionPhase::Initializing, error) => {
                partition.phase = SharePartitionPhase::Failed(to_client_error(error))
            }
            (_, ErrorCode::None) => {}
            // The next write contains the whole state, whatever the result of this one.
            _ if may_be_written => partition.is_dirty = true,
            _ => must_unload = true,
        }

        self.complete_acks(&origins, to_client_error(error));
        if must_unload {
            self.unload_partition(key, to_client_error(error));
        } else {
            self.on_share_state_changed(key);
        }
    }

    /// Sets the timer of a share partition's locks.
    pub(super) fn schedule_lock_timer(&mut self, key: &SharePartitionKey) {
        let next =
            self.partitions.get(key).and_then(|partition| partition.in_flight.next_lock_expiry());
        self.timers.set(&ShareTimer::Locks(key.clone()), next);
    }

    /// Handles expired timers.
    pub(crate) fn on_wake(&mut self, cx: &mut Ctx, context: &mut CoordinatorContext) {
        while let Some(timer) = self.timers.first_expired_key(cx.now) {
            self.timers.set(&timer, None);
            match timer {
                ShareTimer::Request(number) => self.try_complete(cx, context, number, false),
                ShareTimer::Locks(key) => {
                    let limit =
                        share_group_config(context.env.image, context.env.config, &key.group)
                            .delivery_limit;
                    let Some(partition) = self.partitions.get_mut(&key) else { continue };
                    partition.is_dirty |= partition.in_flight.expire_locks(cx.now, limit);
                    self.on_share_state_changed(&key);
                }
            }
        }
        self.recheck_waiting_requests(cx, context);
    }
}

/// The leader epoch of a partition that this broker leads.
///
/// # Errors
/// `UNKNOWN_TOPIC_ID`, or why this broker does not serve the partition.
pub(super) fn served_leader_epoch(
    context: &CoordinatorContext,
    id: PartitionId,
) -> Result<i32, ErrorCode> {
    if !context.env.image.topics.contains_key(&id.topic) {
        return Err(ErrorCode::UnknownTopicId);
    }
    let replica =
        context.replicas.find_serving_replica(context.env, id, -1, RequiredReplicaRole::Leader)?;
    Ok(replica.leader_epoch)
}

/// The stored state of a share partition, or the start offset of its group.
fn load_in_flight_records(
    cx: &mut Ctx,
    context: &CoordinatorContext,
    key: &SharePartitionKey,
    stored: &ShareStateResponse,
) -> Result<ShareInFlightRecords, ErrorCode> {
    let replica = context.replicas.find_serving_replica(
        context.env,
        key.partition,
        -1,
        RequiredReplicaRole::Leader,
    )?;

    if stored.start_offset > replica.log.end_offset() {
        let difference = FailoverDifference::ShareStartOffsetLowered;
        cx.emit(EventKind::KafkaDiffers { partition: key.partition, difference });
    }
    if stored.start_offset != NO_START_OFFSET {
        return Ok(ShareInFlightRecords::load(
            stored.start_offset,
            &stored.batches,
            replica.log.end_offset(),
        ));
    }

    // The group has not read this partition yet.
    let settings = share_group_config(context.env.image, context.env.config, &key.group);
    let start = match settings.reset {
        ShareOffsetReset::Earliest => replica.log.start_offset(),
        ShareOffsetReset::Latest => replica.high_watermark,
        ShareOffsetReset::ByDuration(ago_ms) => {
            let since_ms = cx.wall.0.saturating_sub(i64::try_from(ago_ms).unwrap_or(i64::MAX));
            let found =
                replica.log.offset_for_time(cx.log_reader(), since_ms, replica.high_watermark);
            let found = found.map_err(|error| ReplicaManager::on_read_error(cx, &error))?;
            found.map_or(replica.high_watermark, |found| found.offset)
        }
    };
    Ok(ShareInFlightRecords::new(start))
}
