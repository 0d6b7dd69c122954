//! A member's ShareFetch or ShareAcknowledge request that waits at the leader, and its response.

use crate::access::login::ClientPrincipalAndHost;
use crate::access::rules::Authorizer;
use crate::controller::image::BrokerImage;
use crate::coordinator::CoordinatorContext;
use crate::io::{Ctx, RequestToken};
use crate::replica::leader_hint;
use crate::share::in_flight::AcquiredRecords;
use bytes::Bytes;
use kafka_protocol::messages::{
    BrokerId as WireBroker, ShareAcknowledgeResponse, ShareFetchResponse,
    share_acknowledge_response as acknowledged, share_fetch_response as fetched,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_base::time::Instant;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, ConnectionId, PartitionId, TopicId};
use std::collections::BTreeMap;
use std::sync::Arc;

/// What a member requests.
#[derive(Debug, Clone, Copy)]
pub struct ShareFetchLimits {
    /// The response waits for this many bytes.
    pub min_bytes: usize,
    /// The maximum number of bytes; one batch is always allowed.
    pub max_bytes: usize,
    pub max_records: i64,
    /// Whether `max_records` is a strict limit; otherwise the last batch is delivered completely.
    pub is_strict: bool,
    /// How many records one entry in the response covers.
    pub batch_size: i64,
    /// Whether the fetch begins its session.
    pub is_initial: bool,
}

#[derive(Debug, Clone, Copy)]
pub enum ShareRequestKind {
    /// ShareFetch with its limits; `None` if it requests no records.
    Fetch(Option<ShareFetchLimits>),
    /// ShareAcknowledge.
    Acknowledge,
}

/// The errors that a host injects into each partition of a request.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct InjectedShareErrors {
    /// In place of records.
    pub read: Option<ErrorCode>,
    /// As the result of acknowledgements.
    pub acknowledge: Option<ErrorCode>,
}

impl InjectedShareErrors {
    /// Most errors of a ShareFetch fail both of its parts.
    pub(crate) fn for_fetch(error: ErrorCode) -> InjectedShareErrors {
        InjectedShareErrors {
            read: (error != ErrorCode::InvalidRecordState).then_some(error),
            acknowledge: (error != ErrorCode::CorruptMessage).then_some(error),
        }
    }
}

/// A request of a member without a response yet.
#[derive(Debug, Clone)]
pub struct PendingShareRequest {
    pub token: RequestToken,
    pub connection: ConnectionId,
    /// The client, if its access is limited.
    pub client: Option<Arc<ClientPrincipalAndHost>>,
    pub group: Arc<str>,
    pub member: Arc<str>,
    pub kind: ShareRequestKind,
    /// Whether it ends the session.
    pub ends_session: bool,
    /// Whether it may renew locks (KIP-1222).
    pub is_renew_ack: bool,
    /// How long it waits for records.
    pub deadline: Instant,
    /// The acknowledged partitions, each with its result.
    pub acks: Vec<(PartitionId, Option<ErrorCode>)>,
    pub(crate) injected: InjectedShareErrors,
}

impl PendingShareRequest {
    /// Whether its client may read a partition now.
    pub(super) fn is_read_authorized(&self, context: &CoordinatorContext, id: PartitionId) -> bool {
        let rights =
            Authorizer::for_client(context.env.image, context.env.config, self.client.as_deref());
        rights.is_none_or(|rights| rights.allows_topic_read("", id.topic.0))
    }
}

/// The records that a member gets from a partition.
#[derive(Debug, Clone)]
pub(crate) struct ShareFetchResult {
    pub(super) id: PartitionId,
    pub(super) error: ErrorCode,
    pub(super) records: Bytes,
    pub(super) acquired: Vec<AcquiredRecords>,
}

/// The message of an error.
fn error_message(error: ErrorCode) -> Option<StrBytes> {
    (!error.is_none()).then(|| StrBytes::from_static_str(error.name()))
}

/// The leaders of partitions, with their epochs.
type PartitionLeaders = BTreeMap<PartitionId, (BrokerId, i32)>;

/// The leaders of the partitions whose requests failed because they have moved.
fn moved_partition_leaders(
    context: &CoordinatorContext,
    errors: impl Iterator<Item = (PartitionId, ErrorCode)>,
) -> PartitionLeaders {
    let moved = errors.filter(|(_, error)| {
        matches!(error, ErrorCode::NotLeaderOrFollower | ErrorCode::FencedLeaderEpoch)
    });
    moved
        .filter_map(|(id, _)| {
            leader_hint(context.env.image, id)
                .and_then(|hint| Some((id, (hint.broker?, hint.epoch))))
        })
        .collect()
}

/// The addresses of leaders.
fn leader_endpoints<'a>(
    context: &CoordinatorContext<'a>,
    moved: &PartitionLeaders,
) -> BTreeMap<BrokerId, &'a BrokerImage> {
    moved
        .values()
        .filter_map(|(broker, _)| Some((*broker, context.env.image.brokers.get(broker)?)))
        .collect()
}

/// Sends the response to a request.
pub(super) fn respond(
    cx: &mut Ctx,
    context: &CoordinatorContext,
    request: &PendingShareRequest,
    results: Vec<ShareFetchResult>,
    lock_ms: u64,
) {
    let lock_ms = i32::try_from(lock_ms).unwrap_or(i32::MAX);
    match request.kind {
        ShareRequestKind::Acknowledge => {
            let response = build_acknowledge_response(context, request)
                .with_acquisition_lock_timeout_ms(lock_ms);
            cx.respond(request.token, response);
        }
        ShareRequestKind::Fetch(_) => {
            let response = build_fetch_response(context, request, results)
                .with_acquisition_lock_timeout_ms(lock_ms);
            cx.respond(request.token, response);
        }
    }
}

fn ack_results(request: &PendingShareRequest) -> impl Iterator<Item = (PartitionId, ErrorCode)> {
    request.acks.iter().map(|(id, error)| {
        (*id, request.injected.acknowledge.or(*error).unwrap_or(ErrorCode::None))
    })
}

/// The results of a request's acknowledgements by topic, with the new leaders of partitions that
/// have moved.
fn build_acknowledge_response(
    context: &CoordinatorContext,
    request: &PendingShareRequest,
) -> ShareAcknowledgeResponse {
    let moved = moved_partition_leaders(context, ack_results(request));
    let mut topics: BTreeMap<TopicId, Vec<acknowledged::PartitionData>> = BTreeMap::new();
    for (id, error) in ack_results(request) {
        let mut partition = acknowledged::PartitionData::default()
            .with_partition_index(id.partition)
            .with_error_code(error.code())
            .with_error_message(error_message(error));
        if let Some((leader, epoch)) = moved.get(&id) {
            partition.current_leader.leader_id = leader.0;
            partition.current_leader.leader_epoch = *epoch;
        }
        topics.entry(id.topic).or_default().push(partition);
    }

    let responses = topics.into_iter().map(|(id, partitions)| {
        acknowledged::ShareAcknowledgeTopicResponse::default()
            .with_topic_id(id.0)
            .with_partitions(partitions)
    });
    let endpoints = leader_endpoints(context, &moved).into_iter().map(|(id, broker)| {
        acknowledged::NodeEndpoint::default()
            .with_node_id(WireBroker(id.0))
            .with_host(StrBytes::from_string(broker.host.clone()))
            .with_port(i32::from(broker.port))
            .with_rack(broker.rack.clone().map(StrBytes::from_string))
    });
    ShareAcknowledgeResponse::default()
        .with_responses(responses.collect())
        .with_node_endpoints(endpoints.collect())
}

/// Joins the results of a request's acknowledgements and reads by partition, with the new leaders
/// of partitions that have moved.
fn build_fetch_response(
    context: &CoordinatorContext,
    request: &PendingShareRequest,
    results: Vec<ShareFetchResult>,
) -> ShareFetchResponse {
    let moved = moved_partition_leaders(
        context,
        ack_results(request).chain(results.iter().map(|results| (results.id, results.error))),
    );

    let mut partitions: BTreeMap<PartitionId, fetched::PartitionData> = BTreeMap::new();
    for (id, error) in ack_results(request) {
        let partition = partitions.entry(id).or_insert_with(|| empty_partition(id));
        partition.acknowledge_error_code = error.code();
        partition.acknowledge_error_message = error_message(error);
    }
    for ShareFetchResult { id, error, records, acquired } in results {
        let partition = partitions.entry(id).or_insert_with(|| empty_partition(id));
        partition.error_code = error.code();
        partition.error_message = error_message(error);
        partition.records = Some(records);
        let acquired = acquired.iter().map(|acquired| {
            fetched::AcquiredRecords::default()
                .with_first_offset(acquired.first)
                .with_last_offset(acquired.last)
                .with_delivery_count(acquired.delivery_count)
        });
        partition.acquired_records = acquired.collect();
    }

    let mut topics: BTreeMap<TopicId, Vec<fetched::PartitionData>> = BTreeMap::new();
    for (id, mut partition) in partitions {
        if let Some((leader, epoch)) = moved.get(&id) {
            partition.current_leader.leader_id = leader.0;
            partition.current_leader.leader_epoch = *epoch;
        }
        topics.entry(id.topic).or_default().push(partition);
    }

    let responses = topics.into_iter().map(|(id, partitions)| {
        fetched::ShareFetchableTopicResponse::default()
            .with_topic_id(id.0)
            .with_partitions(partitions)
    });
    let endpoints = leader_endpoints(context, &moved).into_iter().map(|(id, broker)| {
        fetched::NodeEndpoint::default()
            .with_node_id(WireBroker(id.0))
            .with_host(StrBytes::from_string(broker.host.clone()))
            .with_port(i32::from(broker.port))
            .with_rack(broker.rack.clone().map(StrBytes::from_string))
    });
    ShareFetchResponse::default()
        .with_responses(responses.collect())
        .with_node_endpoints(endpoints.collect())
}

fn empty_partition(id: PartitionId) -> fetched::PartitionData {
    fetched::PartitionData::default()
        .with_partition_index(id.partition)
        .with_records(Some(Bytes::new()))
}
