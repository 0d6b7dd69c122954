//! Fetch (key 1, versions 4 to 18): returns records to consumers. Followers use a message of their
//! own (`replica/follower_sessions.rs`).
//!
//! Invariants: a consumer gets only records below the high watermark (with read_committed below the
//! last stable offset). The first partition with records returns at least one whole batch. Batches
//! are returned by reference. A fetch that has read for [`FETCH_READ_TIME`] responds with what it
//! has, whatever its `min_bytes`.
//!
//! Deviations from Kafka: a batch is never cut. The only `replica.selector.class` is the
//! `RackAwareReplicaSelector`. `replica_id` is ignored, because every client of this API is a
//! consumer.

use crate::access::rules::Authorizer;
use crate::api::list_offsets::is_valid_isolation_level;
use crate::api::{ReplicaManagerRequest, RequestContext};
use crate::controller::image::MetadataImage;
use crate::io::{Ctx, FETCH_READ_TIME};
use crate::mutate::Mutate;
use crate::replica::partition::Replica;
use crate::replica::session::{
    CachedFetchPartition, FETCH_TOPIC_IDS_VERSION, FetchContext, FetchParams, FetchPartitionSet,
    NO_SESSION_ID, ParkedClientFetch, PartitionChangeSubscriber,
};
use crate::replica::{
    ReplicaManager, ReplicaManagerContext, RequiredReplicaRole, leader_hint, resolve_topic_id,
};
use kafka_protocol::messages::FetchRequest;
use kafkarium_base::mutant::Mutant;
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::fetch::{
    AbortedTransaction, ClientFetchResponse, FetchReplyPartition, FetchReplyTopic, NodeEndpoint,
};
use kafkarium_protocol::ids::{BrokerId, PartitionId, TopicId};
use std::collections::BTreeMap;
use std::time::Duration;

/// From this version on, clients support preferred read replicas, so they may read from followers
/// (`FetchParams.fetchOnlyLeader`).
const FOLLOWER_FETCH_VERSION: i16 = 11;
/// The first version whose responses name the current leader.
const CURRENT_LEADER_VERSION: i16 = 12;
/// The isolation level of a consumer that reads only committed transactions.
const READ_COMMITTED: i8 = 1;

/// Responds to a fetch, at once or when there are enough records.
impl ReplicaManagerRequest for FetchRequest {
    /// Resolves the session and the limits of a fetch, and answers it or lets it wait for records.
    fn handle(
        replicas: &mut ReplicaManager,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        caller: &RequestContext,
        request: &Self,
    ) {
        let RequestContext { token, connection, ref header, ref client, ref injected, .. } =
            *caller;
        if !is_valid_isolation_level(request.isolation_level) || request.max_bytes < 0 {
            cx.respond(token, Response::Fetch(error_response(request, ErrorCode::InvalidRequest)));
            return;
        }

        let source =
            match replicas.new_fetch_context(cx, env, header.version, client.as_ref(), request) {
                Ok(source) => source,
                Err(error) => {
                    let reply = ClientFetchResponse::from_error(error);
                    cx.respond(token, Response::Fetch(reply));
                    return;
                }
            };

        let broker_max_bytes = usize::try_from(env.config.fetch_max_bytes).unwrap_or(usize::MAX);
        let max_bytes = usize::try_from(request.max_bytes).unwrap_or(0).min(broker_max_bytes);
        // A fetch must not wait for more than its response may have.
        let min_bytes = usize::try_from(request.min_bytes).unwrap_or(0).min(max_bytes);
        let params = FetchParams {
            version: header.version,
            min_bytes,
            max_bytes,
            read_committed: request.isolation_level == READ_COMMITTED,
            rack: (!request.rack_id.is_empty()).then(|| request.rack_id.to_string()),
            client: client.clone(),
            injected: injected.clone(),
        };

        let wait_ms = u64::try_from(request.max_wait_ms).unwrap_or(0);
        let deadline = cx.now.plus_millis(wait_ms);
        let fetch = ParkedClientFetch { token, connection, params, source, deadline };
        let is_expired = wait_ms == 0;
        replicas.try_complete_fetch(cx, env, fetch, is_expired);
    }
}

/// A response with the same error for the request and for each partition, because old versions only
/// have the latter.
fn error_response(request: &FetchRequest, error: ErrorCode) -> ClientFetchResponse {
    let topics = request.topics.iter().map(|topic| FetchReplyTopic {
        name: topic.topic.to_string(),
        id: TopicId(topic.topic_id),
        partitions: topic
            .partitions
            .iter()
            .map(|one| FetchReplyPartition::from_error(one.partition, error))
            .collect(),
    });
    ClientFetchResponse { topics: topics.collect(), ..ClientFetchResponse::from_error(error) }
}

/// The result of reading one partition for a fetch.
struct PartitionFetchResult {
    /// The index of its slot in the fetch.
    slot: u32,
    result: FetchReplyPartition,
    /// There may be more records than the limit allowed.
    has_more: bool,
}

/// The records for a response, until it is clear whether they are enough.
#[derive(Default)]
struct FetchReadResults {
    reads: Vec<PartitionFetchResult>,
    /// The size of the records in `reads`.
    bytes: usize,
    /// `bytes`, plus records that only a partition's limit excludes: they count for `min_bytes`
    /// (`DelayedFetch.tryComplete`).
    available: usize,
    /// A result that must not wait: an error, a divergence, a closer replica, or a slow read.
    must_respond_now: bool,
    /// The slot to start with next time: the first one whose records did not fit.
    next_start: Option<u32>,
}

impl FetchReadResults {
    /// Counts the records of a partition against the limits. Drops them if they do not fit into
    /// `bytes_left`, unless they are the first of the response, and returns whether it did.
    fn count_or_drop_records(
        &mut self,
        params: &FetchParams,
        slot: &CachedFetchPartition,
        result: &mut FetchReplyPartition,
        bytes_left: usize,
    ) -> bool {
        let size = result.records_size();
        if size > bytes_left && self.bytes > 0 {
            result.records.clear();
            self.available += bytes_left;
            return true;
        }

        // With more records behind these, the partition counts with its whole limit.
        let readable_end = readable_end_offset(params, result);
        let has_more_records =
            result.records.last().is_some_and(|last| last.header.next_offset() < readable_end);
        let partition_limit = bytes_left.min(usize::try_from(slot.max_bytes).unwrap_or(0));
        self.bytes += size;
        self.available += if has_more_records { size.max(partition_limit) } else { size };
        false
    }
}

impl ReplicaManager {
    /// Responds to a fetch if there are enough records, or if it may not wait any longer.
    pub(crate) fn try_complete_fetch(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        mut fetch: ParkedClientFetch,
        is_expired: bool,
    ) {
        // The partitions are taken out while the manager is borrowed for the reads, and put back
        // afterwards.
        let (session_id, is_full, mut set) = match &mut fetch.source {
            FetchContext::Request(set) => (NO_SESSION_ID, true, std::mem::take(set)),
            FetchContext::Session { id, is_full } => match self.client_session_mut(*id) {
                Some(session) => (*id, *is_full, std::mem::take(&mut session.set)),
                None => {
                    let error = ErrorCode::FetchSessionIdNotFound;
                    let reply = ClientFetchResponse::from_error(error);
                    cx.respond(fetch.token, Response::Fetch(reply));
                    return;
                }
            },
        };

        let results = self.read_partitions(cx, env, &fetch.params, &mut set, session_id, is_full);
        let is_enough = is_expired
            || results.must_respond_now
            || results.available >= fetch.params.min_bytes
            || set.is_empty();
        let reply =
            is_enough.then(|| build_response(env.image, &mut set, results, session_id, is_full));

        match &mut fetch.source {
            FetchContext::Request(stored) => *stored = set,
            FetchContext::Session { id, .. } => {
                if let Some(session) = self.client_session_mut(*id) {
                    session.set = set;
                }
            }
        }

        match reply {
            Some((reply, bytes)) => {
                self.count_bytes_out(bytes);
                cx.respond(fetch.token, Response::Fetch(reply));
            }
            None => self.park_fetch(fetch),
        }
    }

    /// Reads the partitions of a fetch in turn, up to its limits of bytes and time: all of them for
    /// a full fetch, else the marked ones.
    fn read_partitions(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        params: &FetchParams,
        set: &mut FetchPartitionSet,
        session_id: i32,
        is_full: bool,
    ) -> FetchReadResults {
        let mut results = FetchReadResults::default();
        // An injected error also reaches partitions without changes, and those beyond the limit of
        // bytes.
        let reads_all = is_full || params.injected.is_some();
        let indexes = if reads_all { set.slot_indexes() } else { set.dirty_slot_indexes() };

        let mut time_left = FETCH_READ_TIME;
        let mut is_out_of_time = false;
        for index in indexes {
            let max_bytes = if is_out_of_time { 0 } else { params.max_bytes };
            let budget = FetchByteBudget {
                left: max_bytes.saturating_sub(results.bytes),
                is_first: results.bytes == 0,
            };
            if budget.is_spent() {
                results.next_start.get_or_insert(index);
                if !reads_all {
                    break;
                }
            }

            let slot = set.slot_mut(index).expect("a dirty slot exists");
            let (mut result, watched) =
                self.read_partition(cx, env, params, slot, budget, &mut time_left);
            self.watch_replica(session_id, index, slot, watched);
            if let (Some(preferred), Some(id)) = (result.preferred_read_replica, watched) {
                self.mark_preferred_read_replica(cx.now, id, preferred);
            }

            let was_dropped = results.count_or_drop_records(params, slot, &mut result, budget.left);
            if was_dropped {
                results.next_start.get_or_insert(index);
            }
            is_out_of_time = time_left.is_zero() && results.bytes > 0;
            results.must_respond_now |= is_out_of_time || must_respond_now(&result);

            // A partition with news stays marked, because the fetch may go on waiting and read it
            // again.
            let has_more = budget.is_spent() || was_dropped;
            if !has_more && !has_changes_to_report(slot, &result) {
                set.dirty.remove(&index);
            }
            results.reads.push(PartitionFetchResult { slot: index, result, has_more });
        }
        results
    }

    /// Records the replica that a slot was read from. In a session, changes of that replica mark
    /// the slot from now on.
    fn watch_replica(
        &mut self,
        session_id: i32,
        index: u32,
        slot: &mut CachedFetchPartition,
        watched: Option<PartitionId>,
    ) {
        let reader = PartitionChangeSubscriber::Session(session_id, index);

        // Only `watched` finds the reader again. One that stays behind would mark a slot that no
        // longer exists.
        let unwatched =
            std::mem::replace(&mut slot.watched, watched).filter(|before| Some(*before) != watched);
        if let Some(replica) = unwatched.and_then(|id| self.replica_mut(id)) {
            replica.readers.remove(&reader);
        }

        if session_id != NO_SESSION_ID
            && let Some(replica) = watched.and_then(|id| self.replica_mut(id))
        {
            replica.readers.insert(reader);
        }
    }

    /// The result for one partition, and the replica that it was read from.
    fn read_partition(
        &self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        params: &FetchParams,
        slot: &CachedFetchPartition,
        budget: FetchByteBudget,
        time_left: &mut Duration,
    ) -> (FetchReplyPartition, Option<PartitionId>) {
        let failed = |error| FetchReplyPartition::from_error(slot.partition, error);

        // Before the topic is looked up: a client without the right must not learn whether it
        // exists.
        let rights = Authorizer::for_client(env.image, env.config, params.client.as_deref());
        let is_denied =
            rights.is_some_and(|rights| !rights.allows_topic_read(&slot.topic_name, slot.topic_id));
        let is_denied = cx.mutate(Mutant::AclsNotAsked, is_denied, || false);
        if is_denied {
            return (failed(ErrorCode::TopicAuthorizationFailed), None);
        }

        if let Some(injected) = &params.injected
            && injected.matches_topic(env.image, &slot.topic_name, slot.topic_id)
        {
            return (failed(injected.error), slot.watched);
        }
        if slot.max_bytes < 0 {
            return (failed(ErrorCode::InvalidRequest), None);
        }

        let id = match resolve_topic_id(env.image, &slot.topic_name, slot.topic_id) {
            Ok(topic) => PartitionId::new(topic, slot.partition),
            // An id of zeros is unknown too.
            Err(_) if params.version >= FETCH_TOPIC_IDS_VERSION => {
                return (failed(ErrorCode::UnknownTopicId), None);
            }
            Err(error) => return (failed(error), None),
        };

        let required_role = if params.version >= FOLLOWER_FETCH_VERSION {
            RequiredReplicaRole::AnyReplica
        } else {
            RequiredReplicaRole::Leader
        };
        let result =
            match self.find_serving_replica(env, id, slot.current_leader_epoch, required_role) {
                Ok(replica) => read_from_replica(cx, env, replica, params, slot, budget, time_left),
                Err(error) => {
                    let is_moved = matches!(
                        error,
                        ErrorCode::NotLeaderOrFollower | ErrorCode::FencedLeaderEpoch
                    );
                    let has_hint = is_moved && params.version >= CURRENT_LEADER_VERSION;
                    let current_leader = if has_hint { leader_hint(env.image, id) } else { None };
                    FetchReplyPartition { current_leader, ..failed(error) }
                }
            };
        (result, Some(id))
    }
}

/// What is left of a response's limit when a partition is read.
#[derive(Debug, Clone, Copy)]
struct FetchByteBudget {
    /// In bytes.
    left: usize,
    /// The response has no records yet, so it takes one batch of any size.
    is_first: bool,
}

impl FetchByteBudget {
    fn is_spent(self) -> bool {
        self.left == 0 && !self.is_first
    }
}

/// Reads a slot's partition from a replica that may serve it: records, or the reason why there are
/// none.
fn read_from_replica(
    cx: &mut Ctx,
    env: &ReplicaManagerContext,
    replica: &Replica,
    params: &FetchParams,
    slot: &CachedFetchPartition,
    budget: FetchByteBudget,
    time_left: &mut Duration,
) -> FetchReplyPartition {
    let start = replica.log.start_offset();
    let end = replica.log.end_offset();
    let high_watermark = replica.high_watermark;
    let mut result = FetchReplyPartition {
        high_watermark,
        last_stable_offset: replica.log.last_stable_offset(high_watermark),
        log_start_offset: start,
        // With read_committed the list is never null.
        aborted: params.read_committed.then(Vec::new),
        ..FetchReplyPartition::from_error(slot.partition, ErrorCode::None)
    };

    if let Some(diverging) = replica.log.diverging_epoch(slot.last_fetched_epoch, slot.offset) {
        if diverging.end_offset < 0 {
            return FetchReplyPartition::from_error(slot.partition, ErrorCode::OffsetOutOfRange);
        }
        result.diverging_epoch = Some(diverging);
        return result;
    }

    if slot.offset < start || slot.offset > end {
        // A follower with a lag does not know whether the offset exists (KIP-392).
        let may_exist = !replica.is_leader() && slot.offset > end;
        let error =
            if may_exist { ErrorCode::OffsetNotAvailable } else { ErrorCode::OffsetOutOfRange };
        return FetchReplyPartition::from_error(slot.partition, error);
    }
    if !replica.is_leader() && slot.offset > high_watermark {
        return FetchReplyPartition::from_error(slot.partition, ErrorCode::OffsetNotAvailable);
    }

    if let Some(preferred) = preferred_read_replica(env, replica, params, slot.offset) {
        result.preferred_read_replica = Some(preferred);
        return result;
    }

    let readable_end = replica.readable_end(params.read_committed);
    let readable_end =
        cx.mutate(Mutant::StableBeyondOpenTransaction, readable_end, || replica.high_watermark);
    let readable_end = cx.mutate(Mutant::FollowerServesBeyondHighWatermark, readable_end, || {
        if replica.is_leader() { readable_end } else { end }
    });

    let max_bytes = budget.left.min(usize::try_from(slot.max_bytes).unwrap_or(0));
    if slot.offset >= readable_end || budget.is_spent() {
        return result;
    }

    match replica.log.read_timed(cx.log_reader(), slot.offset, max_bytes, readable_end, time_left) {
        Ok(records) => result.records = records,
        Err(error) => {
            return FetchReplyPartition::from_error(
                slot.partition,
                ReplicaManager::on_read_error(cx, &error),
            );
        }
    }

    if params.read_committed {
        let upper = result.records.last().map_or(slot.offset, |batch| batch.header.next_offset());
        let aborted =
            replica.log.aborted_transactions(slot.offset, upper).into_iter().map(|aborted| {
                AbortedTransaction {
                    producer_id: aborted.producer_id,
                    first_offset: aborted.first_offset,
                }
            });
        result.aborted = Some(aborted.collect());
    }
    result
}

/// An in-sync replica in the client's rack that has the offset, if the leader is in another rack.
/// Of several, the one with the highest log end offset (KIP-392).
fn preferred_read_replica(
    env: &ReplicaManagerContext,
    replica: &Replica,
    params: &FetchParams,
    offset: i64,
) -> Option<BrokerId> {
    if !env.config.clients.selects_by_rack {
        return None;
    }
    let rack = params.rack.as_ref()?;
    let leader = replica.as_leader()?;
    let is_in_rack = |broker: BrokerId| {
        env.image.brokers.get(&broker).is_some_and(|image| image.rack.as_ref() == Some(rack))
    };
    if is_in_rack(env.broker) {
        return None;
    }

    let candidates = leader.followers.iter().filter(|(broker, progress)| {
        is_in_rack(**broker)
            && leader.isr.contains(broker)
            && env.image.is_broker_active(**broker)
            && progress.log_start <= offset
            && progress.offset.is_some_and(|end| end >= offset)
    });
    candidates.max_by_key(|(_, progress)| progress.offset).map(|(broker, _)| *broker)
}

/// The end offset for the client's reads.
fn readable_end_offset(params: &FetchParams, result: &FetchReplyPartition) -> i64 {
    if params.read_committed { result.last_stable_offset } else { result.high_watermark }
}

/// Whether the client has to act on a result, so that waiting for records is of no use.
fn must_respond_now(result: &FetchReplyPartition) -> bool {
    !result.error.is_none()
        || result.diverging_epoch.is_some()
        || result.preferred_read_replica.is_some()
}

/// Whether a session's response contains the partition (`CachedPartition.maybeUpdateResponseData`).
fn has_changes_to_report(slot: &CachedFetchPartition, result: &FetchReplyPartition) -> bool {
    !result.records.is_empty()
        || must_respond_now(result)
        || slot.sent_high_watermark != result.high_watermark
        || slot.sent_log_start != result.log_start_offset
}

/// The response from the read results, and the size of its records in bytes.
fn build_response(
    image: &MetadataImage,
    set: &mut FetchPartitionSet,
    results: FetchReadResults,
    session_id: i32,
    is_full: bool,
) -> (ClientFetchResponse, usize) {
    let mut reply =
        ClientFetchResponse { session_id, ..ClientFetchResponse::from_error(ErrorCode::None) };
    let mut topic_indexes: BTreeMap<(String, TopicId), usize> = BTreeMap::new();
    set.next_slot = results.next_start.unwrap_or(0);

    for PartitionFetchResult { slot: index, result, has_more } in results.reads {
        let slot = set.slot_mut(index).expect("a slot that was read");
        if !is_full && !has_changes_to_report(slot, &result) {
            continue;
        }

        // After an error, the next response contains the partition again.
        slot.sent_high_watermark = if result.error.is_none() { result.high_watermark } else { -1 };
        slot.sent_log_start = result.log_start_offset;
        let key = (slot.topic_name.to_string(), TopicId(slot.topic_id));

        // After records, the client's next request has a new position. Without records, there is
        // nothing to read until the partition changes.
        if !has_more && !must_respond_now(&result) && result.records.is_empty() {
            set.dirty.remove(&index);
        } else if !result.error.is_none() {
            // An injected error can hit a partition that was not marked.
            set.dirty.insert(index);
        }

        if let Some(hint) = result.current_leader {
            add_node_endpoint(&mut reply, image, hint.broker);
        }
        let topic_index = *topic_indexes.entry(key.clone()).or_insert_with(|| {
            reply.topics.push(FetchReplyTopic { name: key.0, id: key.1, partitions: Vec::new() });
            reply.topics.len() - 1
        });
        reply.topics[topic_index].partitions.push(result);
    }
    (reply, results.bytes)
}

/// Adds a leader's address, once (KIP-951).
fn add_node_endpoint(
    reply: &mut ClientFetchResponse,
    image: &MetadataImage,
    leader: Option<BrokerId>,
) {
    let Some(broker) = leader else { return };
    let Some(found) = image.brokers.get(&broker) else { return };
    if reply.node_endpoints.iter().all(|endpoint| endpoint.broker != broker) {
        reply.node_endpoints.push(NodeEndpoint {
            broker,
            host: found.host.clone(),
            port: found.port,
            rack: found.rack.clone(),
        });
    }
}
