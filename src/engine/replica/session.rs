//! Fetches of consumers: sessions, so that a request need not name every partition (KIP-227;
//! Kafka's `FetchSession`), and requests that wait for records (`DelayedFetch`).
//!
//! Invariants: a partition in a session is marked when it may have new data, and an incremental
//! fetch reads only marked ones, unless it has an injected error. Every change of a partition marks
//! its sessions, so no readable record is missed. `api/fetch.rs` creates the responses.
//!
//! Deviation from Kafka: a client with limited access can use or close only the sessions of its own
//! principal.

use super::timers::ReplicaManagerTimer;
use super::{ReplicaManager, ReplicaManagerContext};
use crate::access::image::SecurityImage;
use crate::access::login::ClientPrincipalAndHost;
use crate::injection::error::InjectedError;
use crate::io::{Ctx, RequestToken};
use kafka_protocol::messages::TopicName;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchRequest};
use kafkarium_base::prng::Prng;
use kafkarium_base::time::Instant;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{ConnectionId, PartitionId};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use uuid::Uuid;

/// The session id of a fetch without a session.
pub(crate) const NO_SESSION_ID: i32 = 0;
/// The session epoch of a request that opens a session.
pub(super) const INITIAL_SESSION_EPOCH: i32 = 0;
/// The session epoch of a request that closes its session, or wants none.
const FINAL_SESSION_EPOCH: i32 = -1;
/// The first version of Fetch with topic ids.
pub(crate) const FETCH_TOPIC_IDS_VERSION: i16 = 13;
/// A session that was used within this time is not given up for another
/// (`MIN_INCREMENTAL_FETCH_SESSION_EVICTION_MS`).
const MIN_EVICTION_AGE_MS: u64 = 120_000;

/// The session epoch after this one. It wraps around to 1, because 0 would open a new session.
pub(super) fn next_session_epoch(epoch: i32) -> i32 {
    epoch.checked_add(1).unwrap_or(1)
}

/// A positive id for a new session.
pub(super) fn random_session_id(rng: &mut Prng) -> i32 {
    i32::try_from(rng.next_between(1, 0x7FFF_FFFF)).expect("31 bits")
}

/// Whether a request names all of its partitions. Otherwise it continues a session, and has only
/// changes.
fn is_full_fetch(request: &FetchRequest) -> bool {
    matches!(request.session_epoch, INITIAL_SESSION_EPOCH | FINAL_SESSION_EPOCH)
}

/// What is notified when a partition changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum PartitionChangeSubscriber {
    /// A slot of a session: the session's id, and the slot's index.
    Session(i32, u32),
    /// A fetch without a session, while it waits.
    Parked(u64),
    /// Share groups.
    Shares,
}

/// One partition that a client fetches.
#[derive(Debug, Clone)]
pub(crate) struct CachedFetchPartition {
    /// The topic's name, if the client fetches by name.
    pub topic_name: TopicName,
    /// The topic's id, if it fetches by id.
    pub topic_id: Uuid,
    pub partition: i32,
    /// The leader epoch it knows; −1 for none.
    pub current_leader_epoch: i32,
    /// The epoch of the last record it has; −1 for none.
    pub last_fetched_epoch: i32,
    /// Where to read.
    pub offset: i64,
    pub max_bytes: i32,
    /// The high watermark in the last response.
    pub sent_high_watermark: i64,
    /// The log start in the last response.
    pub sent_log_start: i64,
    /// The replica that has this slot among its readers.
    pub watched: Option<PartitionId>,
}

impl CachedFetchPartition {
    fn new(topic_name: TopicName, topic_id: Uuid, partition: i32) -> CachedFetchPartition {
        CachedFetchPartition {
            topic_name,
            topic_id,
            partition,
            current_leader_epoch: -1,
            last_fetched_epoch: -1,
            offset: 0,
            max_bytes: 0,
            sent_high_watermark: -1,
            sent_log_start: -1,
            watched: None,
        }
    }

    /// Takes the position and the limit from a request.
    fn update(&mut self, requested: &FetchPartition) {
        self.current_leader_epoch = requested.current_leader_epoch;
        self.last_fetched_epoch = requested.last_fetched_epoch;
        self.offset = requested.fetch_offset;
        self.max_bytes = requested.partition_max_bytes;
    }
}

/// The partitions that a client fetches together.
#[derive(Debug, Clone, Default)]
pub(crate) struct FetchPartitionSet {
    /// A partition keeps its index while it is fetched, because replicas know their readers by it.
    slots: Vec<Option<CachedFetchPartition>>,
    /// The indexes of the empty slots.
    free: Vec<u32>,
    /// The slots whose partition may have changed.
    pub dirty: BTreeSet<u32>,
    /// The first slot of the next response, for round robin.
    pub next_slot: u32,
}

impl FetchPartitionSet {
    /// The partition in a slot; `None` if the slot is empty.
    pub(crate) fn slot(&self, index: u32) -> Option<&CachedFetchPartition> {
        self.slots.get(usize::try_from(index).ok()?)?.as_ref()
    }

    /// A slot, to change it.
    pub(crate) fn slot_mut(&mut self, index: u32) -> Option<&mut CachedFetchPartition> {
        self.slots.get_mut(usize::try_from(index).ok()?)?.as_mut()
    }

    /// Whether nothing is fetched.
    pub(crate) fn is_empty(&self) -> bool {
        self.slots.len() == self.free.len()
    }

    /// All slots, in order, starting with the next one in turn.
    pub(crate) fn slot_indexes(&self) -> Vec<u32> {
        let count = u32::try_from(self.slots.len()).expect("fewer slots than a request has bytes");
        let first = self.next_slot.min(count);
        (first..count).chain(0..first).filter(|index| self.slot(*index).is_some()).collect()
    }

    /// The dirty slots, in order, starting with the next one in turn.
    pub(crate) fn dirty_slot_indexes(&self) -> Vec<u32> {
        self.dirty
            .range(self.next_slot..)
            .chain(self.dirty.range(..self.next_slot))
            .copied()
            .collect()
    }

    /// Adds a partition, marked as dirty. Returns the index of its slot.
    fn add(&mut self, slot: CachedFetchPartition) -> u32 {
        let index = self.free.pop().unwrap_or_else(|| {
            self.slots.push(None);
            u32::try_from(self.slots.len() - 1).expect("fewer slots than a request has bytes")
        });
        *self.slots.get_mut(usize::try_from(index).expect("an index")).expect("just made") =
            Some(slot);
        self.dirty.insert(index);
        index
    }

    /// Empties a slot, and returns its partition.
    fn remove(&mut self, index: u32) -> Option<CachedFetchPartition> {
        let slot = self.slots.get_mut(usize::try_from(index).ok()?)?.take()?;
        self.free.push(index);
        self.dirty.remove(&index);
        Some(slot)
    }

    /// All partitions of a request.
    fn from_request(request: &FetchRequest) -> FetchPartitionSet {
        let mut set = FetchPartitionSet::default();
        // Each once, as in a session; its last entry applies.
        let mut indexes = BTreeMap::new();
        for topic in &request.topics {
            for requested in &topic.partitions {
                let key = (topic.topic.as_str(), topic.topic_id, requested.partition);
                let add_slot = || {
                    set.add(CachedFetchPartition::new(
                        topic.topic.clone(),
                        topic.topic_id,
                        requested.partition,
                    ))
                };
                let index = *indexes.entry(key).or_insert_with(add_slot);
                set.slot_mut(index).expect("just made").update(requested);
            }
        }
        set
    }
}

/// The key of a slot in a session. A client fills in either the topic's name or its id.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct FetchPartitionKey {
    topic_name: TopicName,
    topic_id: Uuid,
    partition: i32,
}

/// A client's session.
#[derive(Debug, Clone)]
pub(crate) struct FetchSession {
    /// The client that opened it, if its access is limited.
    owner: Option<Arc<ClientPrincipalAndHost>>,
    /// The ACLs at its last request. A change of ACLs moves them to another address
    /// (`Arc::make_mut`).
    acls: Weak<SecurityImage>,
    next_epoch: i32,
    /// Whether its requests name topics by id. That cannot change within a session.
    uses_ids: bool,
    last_used: Instant,
    by_key: BTreeMap<FetchPartitionKey, u32>,
    /// The id of its waiting fetch.
    parked: Option<u64>,
    /// The partitions.
    pub set: FetchPartitionSet,
}

impl FetchSession {
    /// Whether a client may use it. Its responses contain names of topics that the request does not
    /// contain.
    fn is_usable_by(&self, client: Option<&Arc<ClientPrincipalAndHost>>) -> bool {
        client.is_none_or(|client| {
            self.owner.as_ref().is_some_and(|owner| owner.principal == client.principal)
        })
    }

    /// Marks all partitions after a change of ACLs, so that those without new records are
    /// authorized again too.
    fn mark_dirty_if_acls_changed(&mut self, acls: &Arc<SecurityImage>) {
        if self.acls.as_ptr() != Arc::as_ptr(acls) {
            self.acls = Arc::downgrade(acls);
            self.set.dirty.extend(self.by_key.values().copied());
        }
    }

    /// Applies what a request adds, changes and forgets. Returns the removed slots.
    fn update(&mut self, request: &FetchRequest) -> Vec<(u32, CachedFetchPartition)> {
        for topic in &request.topics {
            // The name is copied: a slice of the request would keep all of it in memory as long as
            // the session lives.
            let name =
                TopicName(kafka_protocol::protocol::StrBytes::from_string(topic.topic.to_string()));
            for requested in &topic.partitions {
                let key = FetchPartitionKey {
                    topic_name: name.clone(),
                    topic_id: topic.topic_id,
                    partition: requested.partition,
                };
                let index = *self.by_key.entry(key).or_insert_with(|| {
                    self.set.add(CachedFetchPartition::new(
                        name.clone(),
                        topic.topic_id,
                        requested.partition,
                    ))
                });
                self.set.slot_mut(index).expect("a key's slot exists").update(requested);
                self.set.dirty.insert(index);
            }
        }

        let mut removed = Vec::new();
        for topic in &request.forgotten_topics_data {
            for partition in &topic.partitions {
                let key = FetchPartitionKey {
                    topic_name: topic.topic.clone(),
                    topic_id: topic.topic_id,
                    partition: *partition,
                };
                if let Some(index) = self.by_key.remove(&key) {
                    removed.extend(self.set.remove(index).map(|slot| (index, slot)));
                }
            }
        }
        removed
    }
}

/// The partitions of a fetch.
#[derive(Debug, Clone)]
pub(crate) enum FetchContext {
    /// Those of a session: all of them, or only the changed ones.
    Session {
        /// The session.
        id: i32,
        /// Whether all of them are returned: in the first response of a session.
        is_full: bool,
    },
    /// Those of the request.
    Request(FetchPartitionSet),
}

/// The fields of a client's request.
#[derive(Debug, Clone)]
pub(crate) struct FetchParams {
    /// The version of its request.
    pub version: i16,
    /// Respond once there are this many bytes.
    pub min_bytes: usize,
    pub max_bytes: usize,
    /// Only records of committed transactions.
    pub read_committed: bool,
    /// The client's rack.
    pub rack: Option<String>,
    /// The client, if there is something that it may not read.
    pub client: Option<Arc<ClientPrincipalAndHost>>,
    /// The error that the host injects into its partitions.
    pub injected: Option<Box<InjectedError>>,
}

/// A fetch that waits.
#[derive(Debug, Clone)]
pub(crate) struct ParkedClientFetch {
    pub token: RequestToken,
    pub connection: ConnectionId,
    pub params: FetchParams,
    pub source: FetchContext,
    /// Until when it waits.
    pub deadline: Instant,
}

/// A session that was added.
struct AddedSession {
    id: i32,
    /// The slots of the session that was evicted for it. Replicas still have them as readers.
    evicted_watchers: Vec<PartitionChangeSubscriber>,
}

/// All sessions, and all fetches that wait.
#[derive(Debug, Clone, Default)]
pub(crate) struct BrokerFetchSessionManager {
    sessions: BTreeMap<i32, FetchSession>,
    by_last_use: BTreeSet<(Instant, i32)>,
    parked: BTreeMap<u64, ParkedClientFetch>,
    by_connection: BTreeSet<(ConnectionId, u64)>,
    /// The waiting fetches that are read again at the end of this step.
    touched: BTreeSet<u64>,
    last_parked: u64,
}

impl BrokerFetchSessionManager {
    /// How many fetches wait.
    pub(crate) fn parked_count(&self) -> usize {
        self.parked.len()
    }

    #[cfg(test)]
    pub(crate) fn session_count(&self) -> usize {
        self.sessions.len()
    }

    pub(crate) fn session_mut(&mut self, id: i32) -> Option<&mut FetchSession> {
        self.sessions.get_mut(&id)
    }

    /// Adds a session, if there is capacity or an old one can be evicted
    /// (`FetchSessionCacheShard.tryEvict`).
    fn try_add_session(
        &mut self,
        rng: &mut Prng,
        now: Instant,
        max_sessions: usize,
        session: FetchSession,
    ) -> Option<AddedSession> {
        let mut evicted_watchers = Vec::new();
        if self.sessions.len() >= max_sessions {
            let &(last_used, oldest) = self.by_last_use.first()?;
            if last_used.plus_millis(MIN_EVICTION_AGE_MS) > now {
                return None;
            }
            evicted_watchers = self.session_watchers(oldest);
            self.remove_session(oldest);
        }

        let id = loop {
            let id = random_session_id(rng);
            if !self.sessions.contains_key(&id) {
                break id;
            }
        };
        self.by_last_use.insert((session.last_used, id));
        self.sessions.insert(id, session);
        Some(AddedSession { id, evicted_watchers })
    }

    /// The slots of a session, as replicas have them among their readers.
    fn session_watchers(&self, id: i32) -> Vec<PartitionChangeSubscriber> {
        let slots =
            self.sessions.get(&id).map(|session| session.set.slot_indexes()).unwrap_or_default();
        slots.into_iter().map(|slot| PartitionChangeSubscriber::Session(id, slot)).collect()
    }

    fn remove_session(&mut self, id: i32) -> Option<FetchSession> {
        let session = self.sessions.remove(&id)?;
        self.by_last_use.remove(&(session.last_used, id));
        Some(session)
    }

    /// Records a use of a session, which delays its eviction.
    fn mark_used(&mut self, id: i32, now: Instant) {
        if let Some(session) = self.sessions.get_mut(&id) {
            self.by_last_use.remove(&(session.last_used, id));
            session.last_used = now;
            self.by_last_use.insert((now, id));
        }
    }
}

impl ReplicaManager {
    /// Finds the partitions of a fetch: by a new session, an old one, or none
    /// (`FetchManager.newContext`).
    ///
    /// # Errors
    /// `FETCH_SESSION_ID_NOT_FOUND`, `INVALID_FETCH_SESSION_EPOCH` or
    /// `FETCH_SESSION_TOPIC_ID_ERROR`.
    pub(crate) fn new_fetch_context(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        version: i16,
        client: Option<&Arc<ClientPrincipalAndHost>>,
        request: &FetchRequest,
    ) -> Result<FetchContext, ErrorCode> {
        if !is_full_fetch(request) {
            return self.continue_fetch_session(cx, env, version, client, request);
        }

        // A full fetch ends the session that it names, and may open a new one.
        self.close_own_session(request.session_id, client);
        if request.session_epoch == FINAL_SESSION_EPOCH
            || request.topics.iter().all(|topic| topic.partitions.is_empty())
        {
            return Ok(FetchContext::Request(FetchPartitionSet::from_request(request)));
        }

        let mut session = FetchSession {
            owner: client.cloned(),
            acls: Arc::downgrade(&env.image.access),
            next_epoch: next_session_epoch(INITIAL_SESSION_EPOCH),
            uses_ids: version >= FETCH_TOPIC_IDS_VERSION,
            last_used: cx.now,
            by_key: BTreeMap::new(),
            parked: None,
            set: FetchPartitionSet::default(),
        };
        session.update(request);

        match self.client_fetches.try_add_session(
            cx.rng,
            cx.now,
            env.config.fetch_session_slots,
            session,
        ) {
            Some(AddedSession { id, evicted_watchers }) => {
                self.remove_watchers(&evicted_watchers);
                Ok(FetchContext::Session { id, is_full: true })
            }
            // All sessions are in use, so the client fetches without one.
            None => Ok(FetchContext::Request(FetchPartitionSet::from_request(request))),
        }
    }

    /// Applies an incremental fetch to its session. The errors are those of
    /// [`ReplicaManager::new_fetch_context`].
    fn continue_fetch_session(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        version: i16,
        client: Option<&Arc<ClientPrincipalAndHost>>,
        request: &FetchRequest,
    ) -> Result<FetchContext, ErrorCode> {
        let id = request.session_id;
        let session =
            self.client_fetches.session_mut(id).filter(|session| session.is_usable_by(client));
        let session = session.ok_or(ErrorCode::FetchSessionIdNotFound)?;
        if session.next_epoch != request.session_epoch {
            return Err(ErrorCode::InvalidFetchSessionEpoch);
        }
        if session.uses_ids != (version >= FETCH_TOPIC_IDS_VERSION) {
            return Err(ErrorCode::FetchSessionTopicIdError);
        }

        // A session has one waiting request. An earlier one is answered before the partitions
        // change.
        if let Some(earlier) = session.parked.take() {
            self.finish_client_fetch(cx, env, earlier);
        }

        let session =
            self.client_fetches.session_mut(id).ok_or(ErrorCode::FetchSessionIdNotFound)?;
        session.next_epoch = next_session_epoch(session.next_epoch);
        if client.is_some() {
            session.mark_dirty_if_acls_changed(&env.image.access);
        }

        for (slot, removed) in session.update(request) {
            if let Some(replica) =
                removed.watched.and_then(|watched| self.partitions.get_mut(&watched))
            {
                replica.readers.remove(&PartitionChangeSubscriber::Session(id, slot));
            }
        }
        self.client_fetches.mark_used(id, cx.now);

        // A session ends with its last partition.
        if self.client_fetches.session_mut(id).is_some_and(|session| session.set.is_empty()) {
            self.close_client_session(id);
            return Ok(FetchContext::Request(FetchPartitionSet::default()));
        }
        Ok(FetchContext::Session { id, is_full: false })
    }

    /// Whether a fetch reads a topic that matches by name and id: one that it names, or one that
    /// stays in its session.
    pub(crate) fn fetch_reads_topic(
        &self,
        request: &FetchRequest,
        matches: impl Fn(&str, Uuid) -> bool,
    ) -> bool {
        let names_topic = request
            .topics
            .iter()
            .any(|topic| !topic.partitions.is_empty() && matches(&topic.topic, topic.topic_id));
        if is_full_fetch(request) {
            return names_topic;
        }

        let is_forgotten = |key: &FetchPartitionKey| {
            request.forgotten_topics_data.iter().any(|topic| {
                topic.topic == key.topic_name
                    && topic.topic_id == key.topic_id
                    && topic.partitions.contains(&key.partition)
            })
        };
        let stays_and_matches =
            |key: &FetchPartitionKey| matches(&key.topic_name, key.topic_id) && !is_forgotten(key);

        // A request for an unknown session, or with a wrong epoch, reads nothing.
        let Some(session) = self.client_fetches.sessions.get(&request.session_id) else {
            return false;
        };
        session.next_epoch == request.session_epoch
            && (names_topic || session.by_key.keys().any(stays_and_matches))
    }

    /// Responds to the waiting fetches that read a topic which matches by name and id.
    pub(crate) fn expire_topic_fetches(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        matches: impl Fn(&str, Uuid) -> bool,
    ) {
        let has_topic = |set: &FetchPartitionSet| {
            set.slots.iter().flatten().any(|slot| matches(&slot.topic_name, slot.topic_id))
        };
        let BrokerFetchSessionManager { parked, sessions, .. } = &self.client_fetches;
        let reads_topic = |fetch: &ParkedClientFetch| match &fetch.source {
            FetchContext::Request(set) => has_topic(set),
            FetchContext::Session { id, .. } => {
                sessions.get(id).is_some_and(|session| has_topic(&session.set))
            }
        };
        let expired: Vec<u64> =
            parked.iter().filter(|(_, fetch)| reads_topic(fetch)).map(|(id, _)| *id).collect();

        for parked in expired {
            self.finish_client_fetch(cx, env, parked);
        }
    }

    /// Closes a session, if it exists and the client may use it.
    pub(crate) fn close_own_session(
        &mut self,
        id: i32,
        client: Option<&Arc<ClientPrincipalAndHost>>,
    ) {
        if self.client_fetches.sessions.get(&id).is_some_and(|session| session.is_usable_by(client))
        {
            self.close_client_session(id);
        }
    }

    /// Removes a session, and its slots from the readers of their replicas.
    fn close_client_session(&mut self, id: i32) {
        let watchers = self.client_fetches.session_watchers(id);
        self.unwatch_session(&watchers, id);
        self.client_fetches.remove_session(id);
    }

    /// Removes the slots of a session that still exists from the readers of their replicas.
    fn unwatch_session(&mut self, readers: &[PartitionChangeSubscriber], id: i32) {
        let Some(session) = self.client_fetches.sessions.get(&id) else { return };
        for reader in readers {
            let PartitionChangeSubscriber::Session(_, slot) = reader else { continue };
            let watched = session.set.slot(*slot).and_then(|slot| slot.watched);
            if let Some(replica) = watched.and_then(|watched| self.partitions.get_mut(&watched)) {
                replica.readers.remove(reader);
            }
        }
    }

    /// Removes the readers of a deleted session. This scans all replicas, because it happens at
    /// most once in two minutes.
    fn remove_watchers(&mut self, readers: &[PartitionChangeSubscriber]) {
        if readers.is_empty() {
            return;
        }
        for (_, replica) in self.partitions.iter_mut() {
            replica.readers.retain(|reader| !readers.contains(reader));
        }
    }

    /// A partition has changed: marks it for its readers.
    pub(crate) fn notify_watchers(&mut self, id: PartitionId) {
        let Some(replica) = self.partitions.get(&id) else { return };
        for reader in &replica.readers {
            match *reader {
                PartitionChangeSubscriber::Parked(parked) => {
                    self.client_fetches.touched.insert(parked);
                }
                PartitionChangeSubscriber::Shares => {
                    self.share_changes.insert(id);
                }
                PartitionChangeSubscriber::Session(session, slot) => {
                    let Some(session) = self.client_fetches.sessions.get_mut(&session) else {
                        continue;
                    };
                    session.set.dirty.insert(slot);
                    self.client_fetches.touched.extend(session.parked);
                }
            }
        }
    }

    /// Makes a fetch wait until it is touched or times out.
    pub(crate) fn park_fetch(&mut self, fetch: ParkedClientFetch) {
        self.client_fetches.last_parked += 1;
        let parked = self.client_fetches.last_parked;
        self.timers.set(fetch.deadline, ReplicaManagerTimer::ClientFetch(parked));
        self.client_fetches.by_connection.insert((fetch.connection, parked));

        match &fetch.source {
            FetchContext::Session { id, .. } => {
                let session =
                    self.client_fetches.session_mut(*id).expect("the session was just checked");
                session.parked = Some(parked);
            }
            FetchContext::Request(set) => {
                // The slots of a session stay readers between requests. A fetch without one is a
                // reader only while it waits.
                for slot in set.slot_indexes() {
                    let watched = set.slot(slot).and_then(|slot| slot.watched);
                    if let Some(replica) =
                        watched.and_then(|watched| self.partitions.get_mut(&watched))
                    {
                        replica.readers.insert(PartitionChangeSubscriber::Parked(parked));
                    }
                }
            }
        }

        self.client_fetches.parked.insert(parked, fetch);
    }

    /// Ends the wait of a fetch without a response: undoes [`ReplicaManager::park_fetch`].
    fn take_parked_fetch(&mut self, parked: u64) -> Option<ParkedClientFetch> {
        let fetch = self.client_fetches.parked.remove(&parked)?;
        self.timers.cancel(fetch.deadline, ReplicaManagerTimer::ClientFetch(parked));
        self.client_fetches.by_connection.remove(&(fetch.connection, parked));

        match &fetch.source {
            FetchContext::Session { id, .. } => {
                if let Some(session) = self.client_fetches.session_mut(*id) {
                    session.parked = None;
                }
            }
            FetchContext::Request(set) => {
                for slot in set.slot_indexes() {
                    let watched = set.slot(slot).and_then(|slot| slot.watched);
                    if let Some(replica) =
                        watched.and_then(|watched| self.partitions.get_mut(&watched))
                    {
                        replica.readers.remove(&PartitionChangeSubscriber::Parked(parked));
                    }
                }
            }
        }
        Some(fetch)
    }

    /// Answers the touched fetches that are now complete.
    pub(super) fn complete_ready_client_fetches(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
    ) {
        while let Some(parked) = self.client_fetches.touched.pop_first() {
            if let Some(fetch) = self.take_parked_fetch(parked) {
                let is_expired = false;
                self.try_complete_fetch(cx, env, fetch, is_expired);
            }
        }
    }

    /// A fetch has waited long enough: responds with what there is.
    pub(super) fn expire_client_fetch(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        parked: u64,
    ) {
        self.finish_client_fetch(cx, env, parked);
    }

    /// Responds to a waiting fetch now, however few records there are.
    fn finish_client_fetch(&mut self, cx: &mut Ctx, env: &ReplicaManagerContext, parked: u64) {
        if let Some(fetch) = self.take_parked_fetch(parked) {
            let is_expired = true;
            self.try_complete_fetch(cx, env, fetch, is_expired);
        }
    }

    /// Drops the waiting fetches of a client that has disconnected.
    pub(super) fn cancel_connection_fetches(&mut self, connection: ConnectionId) {
        let range = (connection, 0)..=(connection, u64::MAX);
        let parked: Vec<u64> =
            self.client_fetches.by_connection.range(range).map(|(_, parked)| *parked).collect();
        for parked in parked {
            self.take_parked_fetch(parked);
        }
    }
}
