//! Records for members of share groups (Kafka's `DelayedShareFetch`): whole batches from the log, with the offsets that
//! the member has acquired.
//!
//! Deviation from Kafka: the acknowledgements in a fetch are stored before it returns new records.

use crate::engine::controller::image::BrokerImage;
use crate::engine::coordinator::Turn;
use crate::engine::io::Ctx;
use crate::engine::log::AbortedTransaction;
use crate::engine::mutant::Mutant;
use crate::engine::replica::{Access, Replicas, leader_hint};
use crate::engine::share::ShareKey;
use crate::engine::share::flight::{Given, InLog, Lock, Want};
use crate::engine::share::leader::{MemberKey, ShareRequest, ShareRequestKind, Shares, Wants};
use crate::engine::share::partition::Phase;
use crate::engine::share::settings::{ShareSettings, share_settings};
use crate::engine::time::Instant;
use crate::protocol::batch::Batch;
use crate::protocol::error::ErrorCode;
use crate::protocol::ids::{BrokerId, PartitionId, TopicId};
use crate::protocol::later::LOCK_TIMEOUT;
use crate::sorted::SortedMap;
use bytes::{Bytes, BytesMut};
use kafka_protocol::messages::share_acknowledge_response as acknowledged;
use kafka_protocol::messages::share_fetch_response as fetched;
use kafka_protocol::messages::{BrokerId as WireBroker, ShareAcknowledgeResponse, ShareFetchResponse};
use kafka_protocol::protocol::StrBytes;
use std::sync::Arc;

/// The records that a member gets from a partition.
#[derive(Debug, Clone)]
pub struct Found {
    id: PartitionId,
    error: ErrorCode,
    records: Bytes,
    given: Vec<Given>,
}

/// What a partition has for a member.
enum Look {
    /// It cannot be read on this broker.
    Refused(ErrorCode),
    /// No records yet.
    Nothing,
    /// Batches with records that can be delivered.
    Batches(Vec<Batch>, Vec<InLog>),
}

impl Shares {
    /// Acquires records for a member, if there are enough; `None` if the request has to wait.
    pub(super) fn fetch(
        &mut self,
        cx: &mut Ctx,
        turn: &mut Turn,
        member: &MemberKey,
        wants: &Wants,
        number: u64,
        is_last: bool,
    ) -> Option<Vec<Found>> {
        let settings = share_settings(turn.env.image, turn.env.config, &member.0);
        let order = self.sessions.get_mut(member).map(|session| session.in_turn()).unwrap_or_default();
        let (mut answers, mut batches, mut bytes) = (Vec::new(), Vec::new(), 0);
        for id in &order {
            let key = ShareKey::new(&member.0, *id);
            let left = wants.max_bytes.saturating_sub(bytes);
            if left == 0 && bytes > 0 {
                break;
            }
            let look = match self.requests[&number].may_read(turn, *id) {
                true => self.look(cx, turn, &key, &member.1, left, &settings),
                false => Look::Refused(ErrorCode::TopicAuthorizationFailed),
            };
            match look {
                Look::Refused(error) => {
                    answers.push(Found { id: *id, error, records: Bytes::new(), given: Vec::new() });
                }
                Look::Nothing => {}
                Look::Batches(found, in_log) => {
                    bytes += found.iter().map(Batch::size).sum::<usize>();
                    batches.push((key, found, in_log));
                }
            }
        }
        // A partition without the right stays in the session. If it ended the wait for others, the client would spin.
        let is_urgent =
            |found: &Found| found.error != ErrorCode::TopicAuthorizationFailed || answers.len() == order.len();
        let is_enough = answers.iter().any(is_urgent) || (bytes > 0 && bytes >= wants.min_bytes);
        if !is_enough && !is_last {
            for id in order {
                if let Some(partition) = self.partitions.get_mut(&ShareKey::new(&member.0, id)) {
                    partition.waiting.insert(number);
                }
            }
            return None;
        }
        let mut left = wants.max_records;
        for (key, found, in_log) in batches {
            if left <= 0 {
                break;
            }
            let lock = Lock { member: Arc::clone(&member.1), until: cx.now.plus_millis(settings.lock_ms) };
            let (most_locks, batch_size) = (settings.most_locks, wants.batch_size);
            let want = Want { lock, most: left, is_strict: wants.is_strict, most_locks, batch_size };
            let Some(partition) = self.partitions.get_mut(&key) else { continue };
            let given = partition.flight.acquire(&in_log, &want);
            left -= given.iter().map(|given| given.last + 1 - given.first).sum::<i64>();
            self.arm(&key);
            let records = of_given(&found, &given);
            turn.replicas.count_bytes_out(records.len());
            answers.push(Found { id: key.partition, error: ErrorCode::None, records, given });
        }
        Some(answers)
    }

    fn look(
        &mut self,
        cx: &mut Ctx,
        turn: &mut Turn,
        key: &ShareKey,
        member: &Arc<str>,
        max_bytes: usize,
        settings: &ShareSettings,
    ) -> Look {
        let leader_epoch = match turn.replicas.find(turn.env, key.partition, -1, Access::Leader) {
            Ok(replica) => replica.leader_epoch,
            Err(error) => return Look::Refused(error),
        };
        let partition = self.partition(turn.replicas, key, leader_epoch);
        partition.members.insert(Arc::clone(member));
        match partition.phase {
            Phase::Reading | Phase::Begins => return Look::Nothing,
            Phase::Failed(error) => {
                self.partitions.remove(key);
                return Look::Refused(error);
            }
            Phase::Open => {}
        }
        let Ok(replica) = turn.replicas.find(turn.env, key.partition, -1, Access::Leader) else { return Look::Nothing };
        if cx.has(Mutant::ShareLocksIgnored) {
            partition.flight.expire(Instant(u64::MAX), i16::MAX);
        }
        let start = partition.flight.start();
        partition.flight.begin_at(replica.log.start_offset());
        let limit = replica.readable_end(settings.read_committed);
        let look = loop {
            let from = partition.flight.next();
            let is_new = from == partition.flight.end();
            if from >= limit || (is_new && partition.flight.size() >= settings.most_locks) {
                break Look::Nothing;
            }
            let found = match replica.log.read(cx.log(), from, max_bytes, limit) {
                Ok(found) => found,
                Err(error) => break Look::Refused(Replicas::storage_failed(cx, &error)),
            };
            let Some(last) = found.last() else {
                partition.flight.pass(limit);
                continue;
            };
            let end = last.header.next_offset();
            let aborted = match settings.read_committed {
                true => replica.log.aborted_transactions(from, end),
                false => Vec::new(),
            };
            let in_log: Vec<InLog> = found.iter().map(|batch| in_log(batch, &aborted)).collect();
            if in_log.iter().any(|batch| partition.flight.has_any_of(batch)) {
                break Look::Batches(found, in_log);
            }
            partition.flight.pass(end);
        };
        if partition.flight.start() != start {
            // The coordinator reports the lag of the group, so it has to get the new start.
            partition.is_dirty = true;
            self.write(key);
        }
        look
    }
}

/// A batch as members see it: markers and records of aborted transactions are hidden.
fn in_log(batch: &Batch, aborted: &[AbortedTransaction]) -> InLog {
    let header = &batch.header;
    let is_aborted = |of: &AbortedTransaction| {
        of.producer_id == header.producer_id && (of.first_offset..=of.last_offset).contains(&header.base_offset)
    };
    let is_hidden = header.is_control() || (header.is_transactional() && aborted.iter().any(is_aborted));
    InLog { first: header.base_offset, last: header.last_offset(), is_hidden }
}

/// The batches with the records that a member has acquired, one after another.
fn of_given(batches: &[Batch], given: &[Given]) -> Bytes {
    let is_given = |batch: &&Batch| {
        let next = given.partition_point(|given| given.last < batch.header.base_offset);
        given.get(next).is_some_and(|given| given.first <= batch.header.last_offset())
    };
    let mut records = BytesMut::new();
    batches.iter().filter(is_given).for_each(|batch| records.extend_from_slice(&batch.to_bytes()));
    records.freeze()
}

/// The message of an error.
fn words(error: ErrorCode) -> Option<StrBytes> {
    (!error.is_none()).then(|| StrBytes::from_static_str(error.name()))
}

/// The leaders of partitions, with their epochs.
type Leaders = SortedMap<PartitionId, (BrokerId, i32)>;

/// The leaders of the partitions whose requests failed because they have moved.
fn leaders(turn: &Turn, errors: impl Iterator<Item = (PartitionId, ErrorCode)>) -> Leaders {
    let moved =
        errors.filter(|(_, error)| matches!(error, ErrorCode::NotLeaderOrFollower | ErrorCode::FencedLeaderEpoch));
    moved
        .filter_map(|(id, _)| leader_hint(turn.env.image, id).and_then(|hint| Some((id, (hint.broker?, hint.epoch)))))
        .collect()
}

/// The addresses of leaders.
fn addresses<'a>(turn: &Turn<'a>, leaders: &Leaders) -> SortedMap<BrokerId, &'a BrokerImage> {
    leaders.values().filter_map(|(broker, _)| Some((*broker, turn.env.image.brokers.get(broker)?))).collect()
}

/// Sends the response to a request.
pub(super) fn respond(cx: &mut Ctx, turn: &Turn, request: &ShareRequest, found: Vec<Found>, lock_ms: u64) {
    let lock_ms = i32::try_from(lock_ms).unwrap_or(i32::MAX);
    match request.kind {
        ShareRequestKind::Acknowledge => {
            let mut response = acknowledgement(turn, request);
            if request.version >= 2 {
                LOCK_TIMEOUT.set(&mut response.unknown_tagged_fields, i64::from(lock_ms));
            }
            cx.respond(request.token, response);
        }
        ShareRequestKind::Fetch(_) => {
            let response = records(turn, request, found).with_acquisition_lock_timeout_ms(lock_ms);
            cx.respond(request.token, response);
        }
    }
}

fn acks(request: &ShareRequest) -> impl Iterator<Item = (PartitionId, ErrorCode)> {
    request.acks.iter().map(|(id, error)| (*id, error.unwrap_or(ErrorCode::None)))
}

fn acknowledgement(turn: &Turn, request: &ShareRequest) -> ShareAcknowledgeResponse {
    let leaders = leaders(turn, acks(request));
    let mut topics: SortedMap<TopicId, Vec<acknowledged::PartitionData>> = SortedMap::new();
    for (id, error) in acks(request) {
        let mut partition = acknowledged::PartitionData::default()
            .with_partition_index(id.partition)
            .with_error_code(error.code())
            .with_error_message(words(error));
        if let Some((leader, epoch)) = leaders.get(&id) {
            partition.current_leader.leader_id = leader.0;
            partition.current_leader.leader_epoch = *epoch;
        }
        topics.entry(id.topic).or_default().push(partition);
    }
    let topic = |(id, partitions): (TopicId, Vec<_>)| {
        acknowledged::ShareAcknowledgeTopicResponse::default().with_topic_id(id.0).with_partitions(partitions)
    };
    let endpoint = |(id, broker): (BrokerId, &BrokerImage)| {
        acknowledged::NodeEndpoint::default()
            .with_node_id(WireBroker(id.0))
            .with_host(StrBytes::from_string(broker.host.clone()))
            .with_port(i32::from(broker.port))
            .with_rack(broker.rack.clone().map(StrBytes::from_string))
    };
    ShareAcknowledgeResponse::default()
        .with_responses(topics.into_iter().map(topic).collect())
        .with_node_endpoints(addresses(turn, &leaders).into_iter().map(endpoint).collect())
}

fn records(turn: &Turn, request: &ShareRequest, found: Vec<Found>) -> ShareFetchResponse {
    let leaders = leaders(turn, acks(request).chain(found.iter().map(|found| (found.id, found.error))));
    let mut partitions: SortedMap<PartitionId, fetched::PartitionData> = SortedMap::new();
    let blank = |id: PartitionId| {
        fetched::PartitionData::default().with_partition_index(id.partition).with_records(Some(Bytes::new()))
    };
    for (id, error) in acks(request) {
        let partition = partitions.entry(id).or_insert_with(|| blank(id));
        partition.acknowledge_error_code = error.code();
        partition.acknowledge_error_message = words(error);
    }
    for Found { id, error, records, given } in found {
        let partition = partitions.entry(id).or_insert_with(|| blank(id));
        partition.error_code = error.code();
        partition.error_message = words(error);
        partition.records = Some(records);
        let given = given.iter().map(|given| {
            fetched::AcquiredRecords::default()
                .with_first_offset(given.first)
                .with_last_offset(given.last)
                .with_delivery_count(given.count)
        });
        partition.acquired_records = given.collect();
    }
    let mut topics: SortedMap<TopicId, Vec<fetched::PartitionData>> = SortedMap::new();
    for (id, mut partition) in partitions {
        if let Some((leader, epoch)) = leaders.get(&id) {
            partition.current_leader.leader_id = leader.0;
            partition.current_leader.leader_epoch = *epoch;
        }
        topics.entry(id.topic).or_default().push(partition);
    }
    let topic = |(id, partitions): (TopicId, Vec<_>)| {
        fetched::ShareFetchableTopicResponse::default().with_topic_id(id.0).with_partitions(partitions)
    };
    let endpoint = |(id, broker): (BrokerId, &BrokerImage)| {
        fetched::NodeEndpoint::default()
            .with_node_id(WireBroker(id.0))
            .with_host(StrBytes::from_string(broker.host.clone()))
            .with_port(i32::from(broker.port))
            .with_rack(broker.rack.clone().map(StrBytes::from_string))
    };
    ShareFetchResponse::default()
        .with_responses(topics.into_iter().map(topic).collect())
        .with_node_endpoints(addresses(turn, &leaders).into_iter().map(endpoint).collect())
}
