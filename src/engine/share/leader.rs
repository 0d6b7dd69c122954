//! The share partitions that a broker leads, and their waiting requests (Kafka's `SharePartitionManager`).
//!
//! The acknowledgements of a request are stored first. Then it fetches, at once or when there are records, and gets its
//! response.
//!
//! Invariants: a request gets one response, unless its connection has closed. A waiting fetch is checked again when
//! something changes that it waits for. The client's right to read a topic is checked each time a partition is used.

use crate::engine::access::login::Client;
use crate::engine::access::rules::Rights;
use crate::engine::coordinator::{Turn, Wakes};
use crate::engine::io::{Ctx, RequestToken, Wake};
use crate::engine::replica::{Access, Replicas};
use crate::engine::share::ShareKey;
use crate::engine::share::calls::is_passing;
use crate::engine::share::flight::{Flight, Said, Terms};
use crate::engine::share::partition::{AckOrigin, Phase, SharePartition, told};
use crate::engine::share::session::{BEGINS, ENDS, ShareSession};
use crate::engine::share::settings::{Reset, ShareSettings, share_settings};
use crate::engine::time::Instant;
use crate::protocol::error::ErrorCode;
use crate::protocol::ids::{ConnectionId, PartitionId};
use crate::protocol::share_state::{NO_START, ShareStateAsk, ShareStateRequest, ShareStateResponse};
use crate::sorted::{LargeMap, LargeSet};
use std::sync::Arc;

/// What a member requests.
#[derive(Debug, Clone, Copy)]
pub struct Wants {
    /// The response waits for this many bytes.
    pub min_bytes: usize,
    /// The maximum number of bytes; one batch is always allowed.
    pub max_bytes: usize,
    pub max_records: i64,
    /// Whether `max_records` is a strict limit; otherwise the last batch is delivered completely.
    pub is_strict: bool,
    /// How many records one entry in the response covers.
    pub batch_size: i64,
}

#[derive(Debug, Clone, Copy)]
pub enum ShareRequestKind {
    /// ShareFetch with its limits; `None` if it requests no records.
    Fetch(Option<Wants>),
    /// ShareAcknowledge.
    Acknowledge,
}

/// A request of a member without a response yet.
#[derive(Debug, Clone)]
pub struct ShareRequest {
    pub token: RequestToken,
    pub connection: ConnectionId,
    /// The client, if its access is limited.
    pub client: Option<Arc<Client>>,
    pub version: i16,
    pub group: Arc<str>,
    pub member: Arc<str>,
    pub kind: ShareRequestKind,
    /// Whether it ends the session.
    pub ends: bool,
    /// How long it waits for records.
    pub deadline: Instant,
    /// The acknowledged partitions, each with its result.
    pub acks: Vec<(PartitionId, Option<ErrorCode>)>,
}

impl ShareRequest {
    /// Whether its client may read a partition now.
    pub(super) fn may_read(&self, turn: &Turn, id: PartitionId) -> bool {
        let rights = Rights::of(turn.env.image, turn.env.config, self.client.as_deref());
        rights.is_none_or(|rights| rights.may_read("", id.topic.0))
    }
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Timer {
    Request(u64),
    Locks(ShareKey),
}

/// See the module.
#[derive(Debug, Clone, Default)]
pub struct Shares {
    pub(super) partitions: LargeMap<ShareKey, SharePartition>,
    pub(super) sessions: LargeMap<(Arc<str>, Arc<str>), ShareSession>,
    pub(super) requests: LargeMap<u64, ShareRequest>,
    last_request: u64,
    timers: Wakes<Timer>,
    touched: LargeSet<u64>,
    asks: Vec<ShareStateRequest>,
}

/// A member: the group and the member id.
pub type MemberKey = (Arc<str>, Arc<str>);

impl Shares {
    /// Whether there are no share partitions, sessions or requests.
    pub fn is_idle(&self) -> bool {
        self.partitions.is_empty() && self.sessions.is_empty() && self.requests.is_empty()
    }

    /// The number of waiting requests.
    pub fn parked(&self) -> usize {
        self.requests.len()
    }

    /// When the next timer expires.
    pub fn next_wake(&self) -> Option<Wake> {
        let (at, timer) = self.timers.first()?;
        let why = match timer {
            Timer::Request(_) => "a share fetch has waited long enough",
            Timer::Locks(_) => "a member loses its records",
        };
        Some(Wake { at: *at, why })
    }

    /// Removes and returns the requests for the coordinators of share partitions.
    pub fn take_asks(&mut self) -> Vec<ShareStateRequest> {
        std::mem::take(&mut self.asks)
    }

    /// Starts, continues or ends a member's session (`SharePartitionManager.newContext`).
    ///
    /// # Errors
    /// `SHARE_SESSION_NOT_FOUND`, `INVALID_SHARE_SESSION_EPOCH` or `SHARE_SESSION_LIMIT_REACHED`.
    pub fn session(
        &mut self,
        cx: &mut Ctx,
        turn: &mut Turn,
        key: &MemberKey,
        epoch: i32,
        connection: ConnectionId,
    ) -> Result<&mut ShareSession, ErrorCode> {
        // An earlier fetch of this member that still waits gets the records that are available.
        if let Some(earlier) = self.sessions.get_mut(key).and_then(|session| session.parked.take()) {
            self.finish(cx, turn, earlier, true);
        }
        if epoch == BEGINS {
            let is_full = self.sessions.len() >= turn.env.config.share.max_sessions;
            if is_full && !self.sessions.contains_key(key) {
                return Err(ErrorCode::ShareSessionLimitReached);
            }
            self.sessions.insert(key.clone(), ShareSession::new(connection));
        }
        let session = self.sessions.get_mut(key).ok_or(ErrorCode::ShareSessionNotFound)?;
        if epoch != BEGINS && epoch != ENDS {
            session.go_on(epoch)?;
        }
        Ok(session)
    }

    /// Handles a request after the check of its session.
    pub fn begin(&mut self, cx: &mut Ctx, turn: &mut Turn, request: ShareRequest, said: &[Vec<Said>]) {
        self.last_request += 1;
        let number = self.last_request;
        let settings = share_settings(turn.env.image, turn.env.config, &request.group);
        let (group, member) = (Arc::clone(&request.group), Arc::clone(&request.member));
        let places: Vec<PartitionId> = request.acks.iter().map(|(id, _)| *id).collect();
        let waits = matches!(request.kind, ShareRequestKind::Fetch(Some(_))).then_some(request.deadline);
        self.timers.set(&Timer::Request(number), waits);
        self.requests.insert(number, request);
        for (at, (id, said)) in places.into_iter().zip(said).enumerate() {
            let key = ShareKey::new(&group, id);
            let place = AckOrigin { request: number, at };
            let result = match self.requests[&number].may_read(turn, id) {
                true => self.acknowledge(cx, turn, &key, &member, said, place, &settings),
                false => Some(ErrorCode::TopicAuthorizationFailed),
            };
            if let Some(request) = self.requests.get_mut(&number) {
                request.acks[at].1 = result;
            }
        }
        self.finish(cx, turn, number, false);
        self.settle(cx, turn);
    }

    /// Handles a member's acknowledgements; `None` while their write is in progress.
    fn acknowledge(
        &mut self,
        cx: &mut Ctx,
        turn: &mut Turn,
        key: &ShareKey,
        member: &str,
        said: &[Said],
        place: AckOrigin,
        settings: &ShareSettings,
    ) -> Option<ErrorCode> {
        if let Err(error) = turn.replicas.find(turn.env, key.partition, -1, Access::Leader) {
            return Some(error);
        }
        let Some(partition) = self.partitions.get_mut(key).filter(|partition| partition.phase == Phase::Open) else {
            return Some(ErrorCode::InvalidRecordState);
        };
        let renewed_until = settings.renews.then(|| cx.now.plus_millis(settings.lock_ms));
        let terms = Terms { delivery_limit: settings.delivery_limit, renewed_until };
        let write = partition.next_write;
        let result = match partition.flight.acknowledge(member, said, write, terms) {
            Err(error) => Some(error),
            Ok(false) => Some(ErrorCode::None),
            Ok(true) => {
                partition.is_dirty = true;
                partition.acks.push((write, place));
                None
            }
        };
        self.changed(key);
        result
    }

    /// After a change of a share partition: stores it, and checks waiting requests again.
    pub(super) fn changed(&mut self, key: &ShareKey) {
        let Some(partition) = self.partitions.get_mut(key) else { return };
        self.touched.append(&mut partition.waiting);
        self.write(key);
        self.arm(key);
        // Its stored state is complete, so the leader can forget it.
        if self.partitions.get(key).is_some_and(SharePartition::is_idle) {
            self.partitions.remove(key);
        }
    }

    /// Stores the state of a share partition, unless another write is in progress.
    pub(super) fn write(&mut self, key: &ShareKey) {
        if let Some(ask) = self.partitions.get_mut(key).and_then(SharePartition::next_ask) {
            self.asks.push(ShareStateRequest { group: Arc::clone(&key.group), partition: key.partition, ask });
        }
    }

    /// A share partition. Requests its stored state if it is unknown.
    pub(super) fn partition(
        &mut self,
        replicas: &mut Replicas,
        key: &ShareKey,
        leader_epoch: i32,
    ) -> &mut SharePartition {
        let asks = &mut self.asks;
        self.partitions.entry(key.clone()).or_insert_with(|| {
            replicas.watch_for_shares(key.partition, true);
            let (group, partition) = (Arc::clone(&key.group), key.partition);
            asks.push(ShareStateRequest { group, partition, ask: ShareStateAsk::Read { leader_epoch } });
            SharePartition::new(leader_epoch)
        })
    }

    /// Checks the requests again that a change may have completed.
    pub(super) fn settle(&mut self, cx: &mut Ctx, turn: &mut Turn) {
        while let Some(number) = self.touched.pop_first() {
            self.finish(cx, turn, number, false);
        }
    }

    /// Answers a request if it has nothing left to wait for.
    fn finish(&mut self, cx: &mut Ctx, turn: &mut Turn, number: u64, is_given_up: bool) {
        let Some(request) = self.requests.get(&number) else { return };
        if request.acks.iter().any(|(_, result)| result.is_none()) {
            return;
        }
        let member = (Arc::clone(&request.group), Arc::clone(&request.member));
        let is_last = is_given_up || request.deadline <= cx.now;
        let found = match request.kind {
            _ if request.ends => {
                self.end_session(turn, &member);
                Vec::new()
            }
            ShareRequestKind::Fetch(Some(wants)) => match self.fetch(cx, turn, &member, &wants, number, is_last) {
                Some(found) => found,
                None => {
                    if let Some(session) = self.sessions.get_mut(&member) {
                        session.parked = Some(number);
                    }
                    return;
                }
            },
            ShareRequestKind::Fetch(None) | ShareRequestKind::Acknowledge => Vec::new(),
        };
        let request = self.requests.remove(&number).expect("just seen");
        self.timers.set(&Timer::Request(number), None);
        if let Some(session) = self.sessions.get_mut(&member).filter(|session| session.parked == Some(number)) {
            session.parked = None;
        }
        let lock_ms = share_settings(turn.env.image, turn.env.config, &request.group).lock_ms;
        super::fetch::respond(cx, turn, &request, found, lock_ms);
    }

    /// Ends a member's session and releases its records.
    fn end_session(&mut self, turn: &Turn, member: &MemberKey) {
        self.sessions.remove(member);
        let (group, id) = member;
        let limit = share_settings(turn.env.image, turn.env.config, group).delivery_limit;
        let reads = |(key, partition): (&ShareKey, &SharePartition)| {
            (key.group == *group && partition.members.contains(id)).then(|| key.clone())
        };
        for key in self.partitions.iter().filter_map(reads).collect::<Vec<_>>() {
            let partition = self.partitions.get_mut(&key).expect("just seen");
            partition.members.remove(id);
            partition.is_dirty |= partition.flight.release(id, limit);
            self.changed(&key);
        }
    }

    /// Whether a member has a session on a connection.
    pub fn has_session(&self, connection: ConnectionId) -> bool {
        self.sessions.values().any(|session| session.connection == connection)
    }

    /// Ends the sessions and requests of a closed connection.
    pub fn close(&mut self, cx: &mut Ctx, turn: &mut Turn, connection: ConnectionId) {
        let gone = self.requests.iter().filter(|(_, request)| request.connection == connection);
        for number in gone.map(|(number, _)| *number).collect::<Vec<_>>() {
            self.requests.remove(&number);
            self.timers.set(&Timer::Request(number), None);
        }
        let gone = self.sessions.iter().filter(|(_, session)| session.connection == connection);
        for member in gone.map(|(member, _)| member.clone()).collect::<Vec<_>>() {
            self.end_session(turn, &member);
        }
        self.settle(cx, turn);
    }

    /// Handles changes of partitions: new records, or another leader.
    pub fn on_news(&mut self, cx: &mut Ctx, turn: &mut Turn, news: &LargeSet<PartitionId>) {
        for id in news {
            let leader_epoch = turn.replicas.leading(*id).map(|replica| replica.leader_epoch);
            let first = ShareKey { partition: *id, group: Arc::from("") };
            let known = self.partitions.range_mut(first..).take_while(|(key, _)| key.partition == *id);
            let (mut gone, mut is_read) = (Vec::new(), false);
            for (key, partition) in known {
                is_read = true;
                self.touched.append(&mut partition.waiting);
                if leader_epoch != Some(partition.leader_epoch) {
                    gone.push(key.clone());
                }
            }
            for key in gone {
                self.give_up(&key, ErrorCode::NotLeaderOrFollower);
            }
            if !is_read {
                turn.replicas.watch_for_shares(*id, false);
            }
        }
        self.settle(cx, turn);
    }

    /// Forgets a share partition, and fails its acknowledgements.
    fn give_up(&mut self, key: &ShareKey, error: ErrorCode) {
        let Some(mut partition) = self.partitions.remove(key) else { return };
        self.timers.set(&Timer::Locks(key.clone()), None);
        self.touched.append(&mut partition.waiting);
        self.answer_acks(&partition.take_acks(u64::MAX), error);
    }

    fn answer_acks(&mut self, places: &[AckOrigin], error: ErrorCode) {
        for place in places {
            if let Some(request) = self.requests.get_mut(&place.request) {
                request.acks[place.at].1 = Some(error);
                self.touched.insert(place.request);
            }
        }
    }

    /// Handles a coordinator's response about a share partition.
    pub fn on_state(&mut self, cx: &mut Ctx, turn: &mut Turn, asked: &ShareStateRequest, told: &ShareStateResponse) {
        let key = ShareKey::new(&asked.group, asked.partition);
        match asked.ask {
            ShareStateAsk::Read { leader_epoch } => self.on_read(cx, turn, &key, leader_epoch, told),
            ShareStateAsk::Write { leader_epoch, .. } => self.on_written(&key, leader_epoch, told.error),
            _ => {}
        }
        self.settle(cx, turn);
    }

    fn on_read(
        &mut self,
        cx: &mut Ctx,
        turn: &mut Turn,
        key: &ShareKey,
        leader_epoch: i32,
        response: &ShareStateResponse,
    ) {
        let is_meant = |of: &SharePartition| of.phase == Phase::Reading && of.leader_epoch == leader_epoch;
        if !self.partitions.get(key).is_some_and(is_meant) {
            return;
        }
        let opened = match response.error {
            ErrorCode::None => opened(cx, turn, key, response),
            error => Err(told(error)),
        };
        let partition = self.partitions.get_mut(key).expect("just seen");
        match opened {
            Ok(flight) => partition.open(response, flight),
            Err(error) => partition.phase = Phase::Failed(error),
        }
        self.changed(key);
    }

    fn on_written(&mut self, key: &ShareKey, leader_epoch: i32, error: ErrorCode) {
        let Some(partition) = self.partitions.get_mut(key).filter(|of| of.leader_epoch == leader_epoch) else { return };
        let Some(write) = partition.writing.take() else { return };
        partition.flight.conclude(write, error.is_none());
        let places = partition.take_acks(write);
        let may_be_written = is_passing(error);
        let mut is_over = false;
        match (partition.phase, error) {
            (Phase::Begins, ErrorCode::None) => partition.phase = Phase::Open,
            (Phase::Begins, error) => partition.phase = Phase::Failed(told(error)),
            (_, ErrorCode::None) => {}
            // The next write contains the whole state, whatever the result of this one.
            _ if may_be_written => partition.is_dirty = true,
            _ => is_over = true,
        }
        self.answer_acks(&places, told(error));
        if is_over {
            self.give_up(key, told(error));
        } else {
            self.changed(key);
        }
    }

    /// Sets the timer of a share partition's locks.
    pub(super) fn arm(&mut self, key: &ShareKey) {
        let next = self.partitions.get(key).and_then(|partition| partition.flight.next_expiry());
        self.timers.set(&Timer::Locks(key.clone()), next);
    }

    /// Handles expired timers.
    pub fn on_wake(&mut self, cx: &mut Ctx, turn: &mut Turn) {
        while let Some(timer) = self.timers.due(cx.now) {
            self.timers.set(&timer, None);
            match timer {
                Timer::Request(number) => self.finish(cx, turn, number, false),
                Timer::Locks(key) => {
                    let limit = share_settings(turn.env.image, turn.env.config, &key.group).delivery_limit;
                    let Some(partition) = self.partitions.get_mut(&key) else { continue };
                    partition.is_dirty |= partition.flight.expire(cx.now, limit);
                    self.changed(&key);
                }
            }
        }
        self.settle(cx, turn);
    }
}

/// The stored state of a share partition, or the start offset of its group.
fn opened(cx: &mut Ctx, turn: &Turn, key: &ShareKey, kept: &ShareStateResponse) -> Result<Flight, ErrorCode> {
    let replica = turn.replicas.find(turn.env, key.partition, -1, Access::Leader)?;
    if kept.start_offset != NO_START {
        return Ok(Flight::load(kept.start_offset, &kept.batches, replica.log.end_offset()));
    }
    let settings = share_settings(turn.env.image, turn.env.config, &key.group);
    let start = match settings.reset {
        Reset::Earliest => replica.log.start_offset(),
        Reset::Latest => replica.high_watermark,
        Reset::Since(ago_ms) => {
            let since_ms = cx.wall.0.saturating_sub(i64::try_from(ago_ms).unwrap_or(i64::MAX));
            let found = replica.log.offset_for_time(cx.log(), since_ms, replica.high_watermark);
            let found = found.map_err(|error| Replicas::storage_failed(cx, &error))?;
            found.map_or(replica.high_watermark, |found| found.offset)
        }
    };
    Ok(Flight::new(start))
}
