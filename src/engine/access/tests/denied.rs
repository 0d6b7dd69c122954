//! Tests every API in every version. A client without rights changes nothing, and learns no name,
//! offset or record. A right that is removed ends at the next request.

use super::requests::{self, EXISTING_IDS, group};
use super::{produce, secured_cluster};
use crate::api::visible::TOPIC_IDS_FROM;
use crate::group::tests::Cluster;
use kafka_protocol::messages as m;
use kafkarium_base::acl::{CLUSTER_NAME, Operation, ResourceType, WILDCARD};
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::messages::{StreamsGroupDescribeRequest, to_str_bytes};
use kafkarium_protocol::requests::TRANSACTION_KEY;
use std::collections::BTreeSet;
use uuid::Uuid;

/// A topic whose name reads as a topic id.
pub(super) const UUID_LIKE_TOPIC: &str = "0123456789abcdef0123456789abcdef";
/// The committed offset of both topics.
const OFFSET: i64 = 424_242;
/// What a response must not contain without a right on topics: names, the committed offset,
/// records.
const TOPIC_SECRETS: [&str; 4] = ["orders", UUID_LIKE_TOPIC, "424242", "Batch"];

fn versions() -> impl Iterator<Item = i16> {
    0..=ApiKey::ALL.iter().map(|api| api.max_version()).max().expect("an API")
}

/// Whether a response reports a missing right, with one of these codes in any field.
fn is_authorization_error(response: &Response, version: i16) -> bool {
    let codes = [
        ErrorCode::TopicAuthorizationFailed,
        ErrorCode::GroupAuthorizationFailed,
        ErrorCode::ClusterAuthorizationFailed,
        ErrorCode::TransactionalIdAuthorizationFailed,
    ];
    let text = format!("{response:?}").replace(" }", ",");
    let has = |code: &ErrorCode| {
        text.contains(&format!("error_code: {},", code.code()))
            || text.contains(&format!("{code:?}"))
    };
    // Before version 3 DescribeLogDirs has no field for this error, and is empty.
    codes.iter().any(has)
        || matches!(response, Response::DescribeLogDirs(dirs) if version < 3 && dirs.results.is_empty())
}

/// The secrets in a response that its request does not contain.
fn leaked_secrets<'a>(request: &Request, response: &Response, secrets: &[&'a str]) -> Vec<&'a str> {
    let request = format!("{request:?}");
    let response = format!("{response:?}");
    secrets
        .iter()
        .copied()
        .filter(|secret| response.contains(secret) && !request.contains(secret))
        .collect()
}

/// A cluster with records, committed offsets, and the groups and the open transaction of
/// [`EXISTING_IDS`].
pub(super) fn populated_cluster() -> Cluster {
    let mut cluster = secured_cluster(|config| {
        config.share.topic_num_partitions = 1;
        config.transaction_topic_num_partitions = 1;
    });
    let [consumers, sharers, streamers, payments] = EXISTING_IDS;
    let name = |name: &str| m::TopicName(to_str_bytes(name));
    cluster.add_topic(UUID_LIKE_TOPIC);
    cluster.request(9, produce(&["orders"], 1));
    let offset =
        with!(m::offset_commit_request::OffsetCommitRequestPartition, committed_offset = OFFSET);
    let topic = |topic| {
        with!(
            m::offset_commit_request::OffsetCommitRequestTopic,
            name = name(topic),
            partitions = vec![offset.clone()]
        )
    };
    let topics = vec![topic("orders"), topic(UUID_LIKE_TOPIC)];
    call!(
        cluster,
        OffsetCommit,
        8,
        with!(
            m::OffsetCommitRequest,
            group_id = m::GroupId(to_str_bytes(consumers)),
            topics = topics
        )
    );
    let join = requests::consumer_join(consumers, "a")
        .with_subscribed_topic_names(Some(vec![name("orders")]));
    call!(cluster, ConsumerGroupHeartbeat, 1, join);
    call!(cluster, StreamsGroupHeartbeat, 0, requests::streams_join(streamers, &["orders"], &[]));
    call!(
        cluster,
        FindCoordinator,
        3,
        with!(m::FindCoordinatorRequest, key_type = TRANSACTION_KEY, key = to_str_bytes(payments))
    );
    let id = m::TransactionalId(to_str_bytes(payments));
    let init = with!(
        m::InitProducerIdRequest,
        transactional_id = Some(id.clone()),
        transaction_timeout_ms = 60_000
    );
    // The first attempts request producer ids, and create the topic of the share coordinators.
    for _ in 0..2 {
        call!(cluster, InitProducerId, 4, init.clone());
        call!(cluster, ShareGroupHeartbeat, 1, requests::share_join(sharers, "orders"));
        cluster.advance(1_000);
    }
    let producer = call!(cluster, InitProducerId, 4, init);
    let added = with!(
        m::add_partitions_to_txn_request::AddPartitionsToTxnTopic,
        name = name("orders"),
        partitions = vec![0]
    );
    let add = m::AddPartitionsToTxnRequest::default()
        .with_v3_and_below_transactional_id(id)
        .with_v3_and_below_producer_id(producer.producer_id)
        .with_v3_and_below_producer_epoch(producer.producer_epoch)
        .with_v3_and_below_topics(vec![added]);
    call!(cluster, AddPartitionsToTxn, 3, add);
    cluster
}

/// Requests whose responses have topics that they do not name: for all topics, for an id, or about
/// [`EXISTING_IDS`].
pub(super) fn listing_requests(orders: Uuid, version: i16) -> Vec<Request> {
    use m::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup as ShareOffsets;
    use m::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
    let [consumers, sharers, streamers, payments] = EXISTING_IDS.map(to_str_bytes);
    let consumers = m::GroupId(consumers);
    let sharers = m::GroupId(sharers);
    let offsets = |topics| {
        let group = with!(OffsetFetchRequestGroup, group_id = consumers.clone(), topics = topics);
        Request::OffsetFetch(if version < 8 {
            with!(m::OffsetFetchRequest, group_id = consumers.clone(), topics = None)
        } else {
            with!(m::OffsetFetchRequest, groups = vec![group.clone(), group])
        })
    };
    let share_offsets = with!(ShareOffsets, group_id = sharers.clone(), topics = None);
    // A member with an older topology gets the endpoints and the statuses of the group's topology.
    let mut stale = requests::streams_join(&streamers, &[], &[]);
    stale.topology.as_mut().expect("it joins").epoch = 0;
    let mut all = vec![
        Request::Metadata(with!(m::MetadataRequest, topics = (version == 0).then(Vec::new))),
        Request::DescribeTopicPartitions(Default::default()),
        offsets(None),
        Request::ConsumerGroupDescribe(with!(
            m::ConsumerGroupDescribeRequest,
            group_ids = vec![consumers.clone()]
        )),
        Request::ShareGroupDescribe(with!(m::ShareGroupDescribeRequest, group_ids = vec![sharers])),
        Request::DescribeShareGroupOffsets(with!(
            m::DescribeShareGroupOffsetsRequest,
            groups = vec![share_offsets]
        )),
        Request::StreamsGroupDescribe(
            StreamsGroupDescribeRequest::default().with_group_ids(vec![streamers.into()]),
        ),
        Request::StreamsGroupHeartbeat(stale.with_member_id(to_str_bytes("b"))),
        Request::DescribeTransactions(with!(
            m::DescribeTransactionsRequest,
            transactional_ids = vec![m::TransactionalId(payments)]
        )),
        Request::DescribeLogDirs(with!(m::DescribeLogDirsRequest, topics = None)),
    ];
    if version >= TOPIC_IDS_FROM {
        let topic = with!(OffsetFetchRequestTopics, topic_id = orders, partition_indexes = vec![0]);
        all.extend([offsets(Some(vec![topic])), Request::Metadata(requests::metadata("", orders))]);
    }
    all.retain(|request| request.api().supports_version(version));
    all
}

#[test]
fn every_api_has_a_request() {
    let apis = versions()
        .flat_map(|version| requests::all_requests(Uuid::nil(), version))
        .map(|request| request.api());
    assert_eq!(apis.collect::<BTreeSet<_>>().iter().copied().collect::<Vec<_>>(), ApiKey::ALL);
}

#[test]
fn a_client_without_rights_changes_nothing_and_learns_nothing() {
    let secrets = [TOPIC_SECRETS, EXISTING_IDS].concat();
    let mut failures = Vec::new();
    // The new cluster lacks internal topics that a request could create.
    for mut cluster in [secured_cluster(|_| {}), populated_cluster()] {
        let id = cluster.topic_id("orders");
        cluster.connect_as(7, "app");
        for version in versions() {
            let named = requests::all_requests(id, version).into_iter();
            let named = named
                .map(|request| (!requests::required_rights(&request, version).is_empty(), request));
            let mut others = listing_requests(id, version);
            others.extend(
                (10..=13)
                    .contains(&version)
                    .then(|| Request::Metadata(requests::metadata("other", Uuid::max()))),
            );
            for (needs_rights, request) in
                named.chain(others.into_iter().map(|request| (false, request)))
            {
                let writes = cluster.write_count();
                let response = cluster.request(version, request.clone());
                let is_served = needs_rights && !is_authorization_error(&response, version);
                let writes = cluster.write_count() - writes;
                let leaked = leaked_secrets(&request, &response, &secrets);
                if is_served || writes > 0 || !leaked.is_empty() {
                    let api = request.api().name();
                    failures.push(format!(
                        "{api} {version}: served {is_served}, {writes} writes, reveals {leaked:?}"
                    ));
                }
            }
        }
        assert!(cluster.closed.is_empty());
    }
    assert!(failures.is_empty(), "{failures:#?}");
}

#[test]
fn rights_on_groups_and_transactions_reveal_no_topic() {
    let mut cluster = populated_cluster();
    let id = cluster.topic_id("orders");
    cluster.allow_only(
        &[ResourceType::Group, ResourceType::TransactionalId]
            .map(|on| (Operation::All, on, WILDCARD)),
    );
    cluster.connect_as(7, "app");
    let mut failures = Vec::new();
    for version in versions() {
        for request in listing_requests(id, version) {
            let response = cluster.as_admin(|cluster| cluster.request(version, request.clone()));
            assert!(
                !leaked_secrets(&request, &response, &TOPIC_SECRETS).is_empty(),
                "nothing to hide: {response:?}"
            );
        }
        for request in [listing_requests(id, version), requests::all_requests(id, version)].concat()
        {
            let leaked = leaked_secrets(
                &request,
                &cluster.request(version, request.clone()),
                &TOPIC_SECRETS,
            );
            if !leaked.is_empty() {
                failures.push(format!("{} {version} reveals {leaked:?}", request.api().name()));
            }
        }
    }
    assert!(failures.is_empty(), "{failures:#?}");
}

/// Sends a request with these rights. Returns whether it is refused, and the number of writes.
fn send_with_rights(
    cluster: &mut Cluster,
    rights: &[(Operation, ResourceType)],
    version: i16,
    request: &Request,
) -> (bool, usize) {
    if matches!(request, Request::ShareAcknowledge(_)) {
        // It needs a session.
        cluster.as_admin(|cluster| {
            call!(cluster, ShareFetch, 1, requests::share_fetch("billing", 0, &[]))
        });
    }
    let name = |resource: &ResourceType| {
        if *resource == ResourceType::Cluster { CLUSTER_NAME } else { WILDCARD }
    };
    let acls: Vec<_> = rights
        .iter()
        .map(|(operation, resource)| (*operation, *resource, name(resource)))
        .collect();
    cluster.allow_only(&acls);
    let writes = cluster.write_count();
    let token = cluster.send(version, request.clone());
    // Only an admitted request waits.
    let is_refused = cluster
        .responses
        .remove(&token)
        .is_some_and(|response| is_authorization_error(&response, version));
    (is_refused, cluster.write_count() - writes)
}

#[test]
#[ignore = "slow"]
fn a_removed_right_ends_at_the_next_request() {
    let mut cluster = populated_cluster();
    cluster.connect_as(7, "app");
    let mut failures = Vec::new();
    for version in versions() {
        for index in 0..requests::all_requests(Uuid::nil(), version).len() {
            // DeleteTopics succeeds with its right, so the topic's id changes.
            let current = |cluster: &mut Cluster| {
                if cluster.broker().metadata_image().topic_by_name("orders").is_none() {
                    cluster.add_topic("orders");
                }
                requests::all_requests(cluster.topic_id("orders"), version).swap_remove(index)
            };
            let required = requests::required_rights(&current(&mut cluster), version);
            for removed in required {
                let request = current(&mut cluster);
                let api = request.api().name();
                if send_with_rights(&mut cluster, required, version, &request).0 {
                    failures.push(format!("{api} {version} is refused with {required:?}"));
                }
                let rest: Vec<_> =
                    required.iter().copied().filter(|right| right != removed).collect();
                let request = current(&mut cluster);
                let (is_refused, writes) = send_with_rights(&mut cluster, &rest, version, &request);
                // Read on a group allows a client to create it, which this request does without any
                // topic too.
                let may_write = matches!(request, Request::AlterShareGroupOffsets(_))
                    && removed.1 == ResourceType::Topic;
                if !is_refused || (writes > 0 && !may_write) {
                    failures.push(format!(
                        "{api} {version} without {removed:?}: refused {is_refused}, {writes} writes"
                    ));
                }
            }
        }
    }
    assert!(failures.is_empty(), "{failures:#?}");
}

#[test]
fn lists_are_empty_for_a_client_without_describe_rights() {
    let mut cluster = secured_cluster(|_| {});
    let joined =
        m::JoinGroupRequest::default().with_group_id(group()).with_session_timeout_ms(3_000);
    let protocol =
        m::join_group_request::JoinGroupRequestProtocol::default().with_name(to_str_bytes("range"));
    let joined = joined.with_protocol_type(to_str_bytes("consumer")).with_protocols(vec![protocol]);
    cluster.send(1, Request::JoinGroup(joined));
    cluster.advance(10);
    let groups = |cluster: &mut Cluster| match cluster
        .request(4, Request::ListGroups(m::ListGroupsRequest::default()))
    {
        Response::ListGroups(listed) => listed.groups.len(),
        other => panic!("{other:?}"),
    };
    let operations = |cluster: &mut Cluster| {
        let describe =
            m::DescribeClusterRequest::default().with_include_cluster_authorized_operations(true);
        call!(cluster, DescribeCluster, 0, describe).cluster_authorized_operations
    };
    assert_eq!((groups(&mut cluster), operations(&mut cluster) > 0), (1, true));
    cluster.connect_as(7, "app");
    assert_eq!((groups(&mut cluster), operations(&mut cluster)), (0, 0));
}
