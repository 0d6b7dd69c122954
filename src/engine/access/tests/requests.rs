//! Requests of every API for the tests of rights, and the rights that each needs. They name the
//! topic `orders`, the transactional id `tx`, and the group `billing` or one of [`EXISTING_IDS`].

use crate::api::visible::TOPIC_IDS_FROM;
use kafka_protocol::messages as m;
use kafka_protocol::messages::streams_group_heartbeat_request::{
    Endpoint, Subtopology, TopicInfo, Topology,
};
use kafkarium_base::acl::{Operation, ResourceType};
use kafkarium_protocol::codec::Request;
use kafkarium_protocol::messages::{
    StreamsGroupDescribeRequest, StreamsGroupHeartbeatRequest, to_str_bytes,
};
use kafkarium_protocol::records::BatchBuilder;
use kafkarium_protocol::requests::{GROUP_KEY, SHARE_KEY, TRANSACTION_KEY};
use uuid::Uuid;

/// A consumer, a share and a Streams group, and a transactional id. In a populated cluster all of
/// them use `orders`.
pub(crate) const EXISTING_IDS: [&str; 4] = ["consumers", "sharers", "streamers", "payments"];

/// The rights that a request of [`all_requests`] needs, each of them (`KafkaApis`,
/// `ControllerApis`). Without any, every client may send it. A new API does not compile without its
/// line.
#[rustfmt::skip]
pub(crate) fn required_rights(request: &Request, version: i16) -> &'static [(Operation, ResourceType)] {
    use Operation::{Alter, AlterConfigs, ClusterAction, Create, Delete, Describe, DescribeConfigs, Read, Write};
    use Request as R;
    use ResourceType::{Cluster, Group, Topic, TransactionalId};
    match request {
        R::Produce(produce) if produce.transactional_id.is_some() => &[(Write, TransactionalId), (Write, Topic)],
        R::InitProducerId(init) if init.transactional_id.is_some() => &[(Write, TransactionalId)],
        R::Produce(_) | R::InitProducerId(_) => &[(Write, Topic)],
        R::Fetch(_) | R::DescribeProducers(_) => &[(Read, Topic)],
        R::Metadata(_) | R::ListOffsets(_) | R::OffsetForLeaderEpoch(_) | R::DescribeTopicPartitions(_)
        => &[(Describe, Topic)],
        R::CreateTopics(_) => &[(Create, Topic)],
        R::DeleteTopics(_) | R::DeleteRecords(_) => &[(Delete, Topic)],
        R::CreatePartitions(_) => &[(Alter, Topic)],
        R::DescribeConfigs(_) => &[(DescribeConfigs, Topic)],
        R::AlterConfigs(_) | R::IncrementalAlterConfigs(_) => &[(AlterConfigs, Topic)],
        R::FindCoordinator(find) if version >= 1 && find.key_type == TRANSACTION_KEY => &[(Describe, TransactionalId)],
        R::FindCoordinator(find) if version >= 1 && find.key_type == SHARE_KEY => &[(ClusterAction, Cluster)],
        R::FindCoordinator(_) | R::DescribeGroups(_) => &[(Describe, Group)],
        R::JoinGroup(_) | R::SyncGroup(_) | R::Heartbeat(_) | R::LeaveGroup(_) => &[(Read, Group)],
        R::ConsumerGroupHeartbeat(_) | R::ShareGroupHeartbeat(_) | R::StreamsGroupHeartbeat(_)
        => &[(Read, Group), (Describe, Topic)],
        R::OffsetCommit(_) | R::ShareFetch(_) | R::ShareAcknowledge(_) | R::AlterShareGroupOffsets(_)
        => &[(Read, Group), (Read, Topic)],
        R::OffsetFetch(_) | R::DescribeShareGroupOffsets(_) | R::ConsumerGroupDescribe(_) | R::ShareGroupDescribe(_)
        | R::StreamsGroupDescribe(_) => &[(Describe, Group), (Describe, Topic)],
        R::OffsetDelete(_) | R::DeleteShareGroupOffsets(_) => &[(Delete, Group), (Read, Topic)],
        R::DeleteGroups(_) => &[(Delete, Group)],
        R::AddPartitionsToTxn(_) if version < 4 => &[(Write, TransactionalId), (Write, Topic)],
        R::AddOffsetsToTxn(_) => &[(Write, TransactionalId), (Read, Group)],
        R::TxnOffsetCommit(_) => &[(Write, TransactionalId), (Read, Group), (Read, Topic)],
        R::EndTxn(_) => &[(Write, TransactionalId)],
        R::DescribeTransactions(_) => &[(Describe, TransactionalId)],
        R::AddPartitionsToTxn(_) | R::WriteTxnMarkers(_) | R::InitializeShareGroupState(_) | R::ReadShareGroupState(_)
        | R::WriteShareGroupState(_) | R::DeleteShareGroupState(_) | R::ReadShareGroupStateSummary(_)
        => &[(ClusterAction, Cluster)],
        R::DescribeAcls(_) | R::DescribeLogDirs(_) | R::ListPartitionReassignments(_)
        | R::DescribeUserScramCredentials(_) | R::DescribeQuorum(_) => &[(Describe, Cluster)],
        R::CreateAcls(_) | R::DeleteAcls(_) | R::AlterReplicaLogDirs(_) | R::ElectLeaders(_)
        | R::AlterPartitionReassignments(_) | R::AlterUserScramCredentials(_) | R::UpdateFeatures(_)
        | R::UnregisterBroker(_) | R::AddRaftVoter(_) | R::RemoveRaftVoter(_) => &[(Alter, Cluster)],
        R::DescribeClientQuotas(_) | R::ListConfigResources(_) => &[(DescribeConfigs, Cluster)],
        R::AlterClientQuotas(_) => &[(AlterConfigs, Cluster)],
        R::ApiVersions(_) | R::SaslHandshake(_) | R::SaslAuthenticate(_) | R::DescribeCluster(_) | R::ListGroups(_)
        | R::ListTransactions(_) | R::GetTelemetrySubscriptions(_) | R::PushTelemetry(_) => &[],
        // `tokens.rs` tests who may use which token.
        R::CreateDelegationToken(_) | R::RenewDelegationToken(_) | R::ExpireDelegationToken(_)
        | R::DescribeDelegationToken(_) => &[],
    }
}

pub(crate) fn create_topic(name: &str) -> m::CreateTopicsRequest {
    let topic = m::create_topics_request::CreatableTopic::default()
        .with_name(m::TopicName(to_str_bytes(name)));
    with!(
        m::CreateTopicsRequest,
        topics = vec![topic.with_num_partitions(1).with_replication_factor(1)]
    )
}

/// A Metadata request that allows automatic creation.
pub(crate) fn metadata(name: &str, id: Uuid) -> m::MetadataRequest {
    let topic = with!(
        m::metadata_request::MetadataRequestTopic,
        name = Some(m::TopicName(to_str_bytes(name))),
        topic_id = id
    );
    with!(m::MetadataRequest, topics = Some(vec![topic]), allow_auto_topic_creation = true)
}

/// A fetch of the member `a` that adds the first partition of each topic to its session.
pub(crate) fn share_fetch(group: &str, epoch: i32, topics: &[Uuid]) -> m::ShareFetchRequest {
    let topic = |id: &Uuid| {
        with!(
            m::share_fetch_request::FetchTopic,
            topic_id = *id,
            partitions = vec![Default::default()]
        )
    };
    m::ShareFetchRequest::default()
        .with_group_id(Some(m::GroupId(to_str_bytes(group))))
        .with_member_id(Some(to_str_bytes("a")))
        .with_share_session_epoch(epoch)
        .with_min_bytes(1)
        .with_max_records(100)
        .with_topics(topics.iter().map(topic).collect())
}

/// The member `a` joins a share group.
pub(crate) fn share_join(group: &str, topic: &str) -> m::ShareGroupHeartbeatRequest {
    m::ShareGroupHeartbeatRequest::default()
        .with_group_id(m::GroupId(to_str_bytes(group)))
        .with_member_id(to_str_bytes("a"))
        .with_subscribed_topic_names(Some(vec![m::TopicName(to_str_bytes(topic))]))
}

/// A member joins a consumer group, without a subscription.
pub(crate) fn consumer_join(group: &str, member: &str) -> m::ConsumerGroupHeartbeatRequest {
    m::ConsumerGroupHeartbeatRequest::default()
        .with_group_id(m::GroupId(to_str_bytes(group)))
        .with_member_id(to_str_bytes(member))
        .with_rebalance_timeout_ms(10_000)
        .with_topic_partitions(Some(Vec::new()))
}

/// The member `a` joins a Streams group.
pub(crate) fn streams_join(
    group: &str,
    sources: &[&str],
    changelogs: &[&str],
) -> StreamsGroupHeartbeatRequest {
    let changelog = |name: &&str| TopicInfo::default().with_name(to_str_bytes(name).into());
    let subtopology = Subtopology::default()
        .with_source_topics(sources.iter().map(|name| to_str_bytes(name).into()).collect())
        .with_state_changelog_topics(changelogs.iter().map(changelog).collect());
    StreamsGroupHeartbeatRequest::default()
        .with_group_id(to_str_bytes(group).into())
        .with_member_id(to_str_bytes("a"))
        .with_endpoint_information_epoch(-1)
        .with_rebalance_timeout_ms(10_000)
        .with_topology(Some(
            Topology::default().with_epoch(1).with_subtopologies(vec![subtopology]),
        ))
        .with_active_tasks(Some(Vec::new()))
        .with_standby_tasks(Some(Vec::new()))
        .with_warmup_tasks(Some(Vec::new()))
        .with_user_endpoint(Some(
            Endpoint::default().with_host(to_str_bytes("localhost")).with_port(8080),
        ))
}

fn topic() -> m::TopicName {
    m::TopicName(to_str_bytes("orders"))
}

pub(crate) fn group() -> m::GroupId {
    m::GroupId(to_str_bytes("billing"))
}

fn transaction() -> m::TransactionalId {
    m::TransactionalId(to_str_bytes("tx"))
}

/// Requests about topics and their records.
fn topic_requests(id: Uuid, version: i16) -> Vec<Request> {
    let fetched = with!(m::fetch_request::FetchTopic, partitions = vec![Default::default()]);
    let fetched =
        if version >= 13 { fetched.with_topic_id(id) } else { fetched.with_topic(topic()) };
    let produce = |batch: BatchBuilder| {
        let records = Some(batch.with_keyless_record(1, b"v").build().expect("a batch").to_bytes());
        let data = with!(m::produce_request::PartitionProduceData, records = records);
        let written = with!(m::produce_request::TopicProduceData, partition_data = vec![data]);
        let written =
            if version >= 13 { written.with_topic_id(id) } else { written.with_name(topic()) };
        with!(m::ProduceRequest, acks = 1, topic_data = vec![written])
    };
    let transactional = produce(BatchBuilder::new().with_producer(99, 0, 0).mark_transactional());
    let listed = with!(
        m::list_offsets_request::ListOffsetsTopic,
        name = topic(),
        partitions = vec![Default::default()]
    );
    let cut = with!(
        m::delete_records_request::DeleteRecordsTopic,
        name = topic(),
        partitions = vec![Default::default()]
    );
    let epoch = with!(
        m::offset_for_leader_epoch_request::OffsetForLeaderTopic,
        topic = topic(),
        partitions = vec![Default::default()]
    );
    let producers = with!(
        m::describe_producers_request::TopicRequest,
        name = topic(),
        partition_indexes = vec![0]
    );
    let described = with!(m::describe_topic_partitions_request::TopicRequest, name = topic());
    vec![
        Request::Produce(produce(BatchBuilder::new())),
        Request::Produce(transactional.with_transactional_id(Some(transaction()))),
        Request::Metadata(metadata("orders", Uuid::nil())),
        Request::Metadata(if version >= 10 {
            metadata("new", id)
        } else {
            metadata("orders", Uuid::nil())
        }),
        Request::Fetch(with!(m::FetchRequest, topics = vec![fetched])),
        Request::ListOffsets(with!(m::ListOffsetsRequest, topics = vec![listed])),
        Request::DeleteRecords(with!(m::DeleteRecordsRequest, topics = vec![cut])),
        Request::OffsetForLeaderEpoch(with!(m::OffsetForLeaderEpochRequest, topics = vec![epoch])),
        Request::DescribeProducers(with!(m::DescribeProducersRequest, topics = vec![producers])),
        Request::DescribeTopicPartitions(with!(
            m::DescribeTopicPartitionsRequest,
            topics = vec![described]
        )),
    ]
}

/// Requests about groups and their offsets.
fn group_requests(id: Uuid, version: i16) -> Vec<Request> {
    let [consumers, _, streamers, _] = EXISTING_IDS;
    let consumer_group = || m::GroupId(to_str_bytes(consumers));
    let (name, id) = if version >= TOPIC_IDS_FROM {
        (m::TopicName::default(), id)
    } else {
        (topic(), Uuid::nil())
    };
    let committed = with!(
        m::offset_commit_request::OffsetCommitRequestTopic,
        name = name.clone(),
        topic_id = id,
        partitions = vec![Default::default()]
    );
    let old = with!(
        m::offset_fetch_request::OffsetFetchRequestTopic,
        name = topic(),
        partition_indexes = vec![0]
    );
    let new = with!(
        m::offset_fetch_request::OffsetFetchRequestTopics,
        name = name,
        topic_id = id,
        partition_indexes = vec![0]
    );
    let requested = with!(
        m::offset_fetch_request::OffsetFetchRequestGroup,
        group_id = group(),
        topics = Some(vec![new])
    );
    let fetch = if version < 8 {
        with!(m::OffsetFetchRequest, group_id = group(), topics = Some(vec![old]))
    } else {
        with!(m::OffsetFetchRequest, groups = vec![requested])
    };
    let find = with!(
        m::FindCoordinatorRequest,
        key = to_str_bytes("billing"),
        coordinator_keys = vec![to_str_bytes("billing")]
    );
    let deleted = with!(
        m::offset_delete_request::OffsetDeleteRequestTopic,
        name = topic(),
        partitions = vec![Default::default()]
    );
    vec![
        Request::OffsetCommit(with!(
            m::OffsetCommitRequest,
            group_id = group(),
            topics = vec![committed]
        )),
        Request::OffsetFetch(fetch),
        Request::FindCoordinator(find.clone().with_key_type(GROUP_KEY)),
        Request::FindCoordinator(find.clone().with_key_type(TRANSACTION_KEY)),
        Request::FindCoordinator(find.with_key_type(SHARE_KEY)),
        Request::JoinGroup(with!(m::JoinGroupRequest, group_id = group())),
        Request::SyncGroup(with!(m::SyncGroupRequest, group_id = group())),
        Request::Heartbeat(with!(m::HeartbeatRequest, group_id = group())),
        Request::LeaveGroup(with!(m::LeaveGroupRequest, group_id = group())),
        Request::DescribeGroups(with!(m::DescribeGroupsRequest, groups = vec![group()])),
        Request::DeleteGroups(with!(m::DeleteGroupsRequest, groups_names = vec![group()])),
        Request::OffsetDelete(with!(
            m::OffsetDeleteRequest,
            group_id = consumer_group(),
            topics = vec![deleted]
        )),
        Request::ConsumerGroupHeartbeat(
            consumer_join(consumers, "a").with_subscribed_topic_names(Some(vec![topic()])),
        ),
        Request::ConsumerGroupDescribe(with!(
            m::ConsumerGroupDescribeRequest,
            group_ids = vec![consumer_group()]
        )),
        Request::StreamsGroupHeartbeat(streams_join(streamers, &["orders"], &[])),
        Request::StreamsGroupDescribe(
            StreamsGroupDescribeRequest::default()
                .with_group_ids(vec![to_str_bytes(streamers).into()]),
        ),
    ]
}

/// Requests about share groups and their records.
fn share_group_requests(id: Uuid) -> Vec<Request> {
    use m::describe_share_group_offsets_request::{
        DescribeShareGroupOffsetsRequestGroup, DescribeShareGroupOffsetsRequestTopic,
    };
    let requested =
        with!(DescribeShareGroupOffsetsRequestTopic, topic_name = topic(), partitions = vec![0]);
    let requested = with!(
        DescribeShareGroupOffsetsRequestGroup,
        group_id = group(),
        topics = Some(vec![requested])
    );
    let altered = with!(
        m::alter_share_group_offsets_request::AlterShareGroupOffsetsRequestTopic,
        topic_name = topic(),
        partitions = vec![Default::default()]
    );
    let deleted = with!(
        m::delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic,
        topic_name = topic()
    );
    let acknowledged = with!(
        m::share_acknowledge_request::AcknowledgeTopic,
        topic_id = id,
        partitions = vec![Default::default()]
    );
    let acknowledge = with!(
        m::ShareAcknowledgeRequest,
        group_id = Some(group()),
        member_id = Some(to_str_bytes("a")),
        share_session_epoch = 1,
        topics = vec![acknowledged]
    );
    let [_, sharers, ..] = EXISTING_IDS;
    let state = |topic: m::read_share_group_state_request::ReadStateData| topic.with_topic_id(id);
    let read = state(with!(
        m::read_share_group_state_request::ReadStateData,
        partitions = vec![Default::default()]
    ));
    let written = with!(
        m::write_share_group_state_request::WriteStateData,
        partitions = vec![Default::default()]
    );
    let initialized = with!(
        m::initialize_share_group_state_request::InitializeStateData,
        partitions = vec![Default::default()]
    );
    let ended = with!(
        m::delete_share_group_state_request::DeleteStateData,
        partitions = vec![Default::default()]
    );
    let summed = with!(
        m::read_share_group_state_summary_request::ReadStateSummaryData,
        partitions = vec![Default::default()]
    );
    vec![
        Request::ShareGroupHeartbeat(share_join(sharers, "orders")),
        Request::ShareGroupDescribe(with!(
            m::ShareGroupDescribeRequest,
            group_ids = vec![m::GroupId(to_str_bytes(sharers))]
        )),
        Request::ShareFetch(share_fetch("billing", 0, &[id])),
        Request::ShareAcknowledge(acknowledge),
        Request::InitializeShareGroupState(with!(
            m::InitializeShareGroupStateRequest,
            topics = vec![initialized]
        )),
        Request::ReadShareGroupState(with!(m::ReadShareGroupStateRequest, topics = vec![read])),
        Request::WriteShareGroupState(with!(
            m::WriteShareGroupStateRequest,
            topics = vec![written]
        )),
        Request::DeleteShareGroupState(with!(
            m::DeleteShareGroupStateRequest,
            topics = vec![ended]
        )),
        Request::ReadShareGroupStateSummary(with!(
            m::ReadShareGroupStateSummaryRequest,
            topics = vec![summed]
        )),
        Request::DescribeShareGroupOffsets(with!(
            m::DescribeShareGroupOffsetsRequest,
            groups = vec![requested]
        )),
        Request::AlterShareGroupOffsets(with!(
            m::AlterShareGroupOffsetsRequest,
            group_id = group(),
            topics = vec![altered]
        )),
        Request::DeleteShareGroupOffsets(with!(
            m::DeleteShareGroupOffsetsRequest,
            group_id = group(),
            topics = vec![deleted]
        )),
    ]
}

/// Requests about producers and transactions.
fn transaction_requests() -> Vec<Request> {
    let added = with!(
        m::add_partitions_to_txn_request::AddPartitionsToTxnTopic,
        name = topic(),
        partitions = vec![0]
    );
    let committed = with!(
        m::txn_offset_commit_request::TxnOffsetCommitRequestTopic,
        name = topic(),
        partitions = vec![Default::default()]
    );
    let marked = with!(
        m::write_txn_markers_request::WritableTxnMarkerTopic,
        name = topic(),
        partition_indexes = vec![0]
    );
    let marker = with!(m::write_txn_markers_request::WritableTxnMarker, topics = vec![marked]);
    vec![
        Request::InitProducerId(with!(m::InitProducerIdRequest, transactional_id = None)),
        Request::InitProducerId(with!(
            m::InitProducerIdRequest,
            transactional_id = Some(transaction())
        )),
        Request::AddPartitionsToTxn(with!(
            m::AddPartitionsToTxnRequest,
            v3_and_below_topics = vec![added]
        )),
        Request::AddOffsetsToTxn(m::AddOffsetsToTxnRequest::default()),
        Request::EndTxn(m::EndTxnRequest::default()),
        Request::WriteTxnMarkers(with!(m::WriteTxnMarkersRequest, markers = vec![marker])),
        Request::TxnOffsetCommit(with!(m::TxnOffsetCommitRequest, topics = vec![committed])),
        Request::DescribeTransactions(with!(
            m::DescribeTransactionsRequest,
            transactional_ids = vec![transaction()]
        )),
    ]
}

/// Requests that change or describe the cluster.
fn cluster_requests(id: Uuid, version: i16) -> Vec<Request> {
    let kind = 2;
    let name = to_str_bytes("orders");
    let grown =
        with!(m::create_partitions_request::CreatePartitionsTopic, name = topic(), count = 9);
    let delete = if version >= 6 {
        with!(
            m::DeleteTopicsRequest,
            topics = vec![with!(m::delete_topics_request::DeleteTopicState, topic_id = id)]
        )
    } else {
        with!(m::DeleteTopicsRequest, topic_names = vec![topic()])
    };
    let described = with!(
        m::describe_configs_request::DescribeConfigsResource,
        resource_type = kind,
        resource_name = name.clone()
    );
    let altered = with!(
        m::alter_configs_request::AlterConfigsResource,
        resource_type = kind,
        resource_name = name.clone()
    );
    let changed = with!(
        m::incremental_alter_configs_request::AlterConfigsResource,
        resource_type = kind,
        resource_name = name
    );
    let elected =
        with!(m::elect_leaders_request::TopicPartitions, topic = topic(), partitions = vec![0]);
    let user = vec![Default::default()];
    let moved = with!(
        m::alter_replica_log_dirs_request::AlterReplicaLogDirTopic,
        name = topic(),
        partitions = vec![0]
    );
    let moved = with!(m::alter_replica_log_dirs_request::AlterReplicaLogDir, topics = vec![moved]);
    vec![
        Request::CreateTopics(create_topic("new")),
        Request::DeleteTopics(delete),
        Request::CreatePartitions(with!(m::CreatePartitionsRequest, topics = vec![grown])),
        Request::DescribeConfigs(with!(m::DescribeConfigsRequest, resources = vec![described])),
        Request::AlterConfigs(with!(m::AlterConfigsRequest, resources = vec![altered])),
        Request::IncrementalAlterConfigs(with!(
            m::IncrementalAlterConfigsRequest,
            resources = vec![changed]
        )),
        Request::ElectLeaders(with!(
            m::ElectLeadersRequest,
            topic_partitions = Some(vec![elected])
        )),
        Request::DescribeAcls(m::DescribeAclsRequest::default()),
        Request::CreateAcls(with!(m::CreateAclsRequest, creations = vec![Default::default()])),
        Request::DeleteAcls(with!(m::DeleteAclsRequest, filters = vec![Default::default()])),
        Request::DescribeLogDirs(m::DescribeLogDirsRequest::default()),
        Request::AlterReplicaLogDirs(with!(m::AlterReplicaLogDirsRequest, dirs = vec![moved])),
        Request::AddRaftVoter(m::AddRaftVoterRequest::default()),
        Request::RemoveRaftVoter(m::RemoveRaftVoterRequest::default()),
        Request::AlterPartitionReassignments(m::AlterPartitionReassignmentsRequest::default()),
        Request::ListPartitionReassignments(m::ListPartitionReassignmentsRequest::default()),
        Request::DescribeClientQuotas(m::DescribeClientQuotasRequest::default()),
        Request::AlterClientQuotas(with!(
            m::AlterClientQuotasRequest,
            entries = vec![Default::default()]
        )),
        Request::DescribeUserScramCredentials(m::DescribeUserScramCredentialsRequest::default()),
        Request::AlterUserScramCredentials(with!(
            m::AlterUserScramCredentialsRequest,
            deletions = user
        )),
        Request::DescribeQuorum(m::DescribeQuorumRequest::default()),
        Request::UpdateFeatures(m::UpdateFeaturesRequest::default()),
        Request::UnregisterBroker(with!(m::UnregisterBrokerRequest, broker_id = m::BrokerId(9))),
        Request::ListConfigResources(m::ListConfigResourcesRequest::default()),
    ]
}

/// Requests that every client may send.
fn unrestricted_requests() -> Vec<Request> {
    vec![
        Request::ApiVersions(Default::default()),
        Request::SaslHandshake(Default::default()),
        Request::SaslAuthenticate(Default::default()),
        Request::DescribeCluster(Default::default()),
        Request::ListGroups(Default::default()),
        Request::ListTransactions(Default::default()),
        Request::GetTelemetrySubscriptions(Default::default()),
        Request::PushTelemetry(Default::default()),
        Request::CreateDelegationToken(Default::default()),
        Request::RenewDelegationToken(Default::default()),
        Request::ExpireDelegationToken(Default::default()),
        Request::DescribeDelegationToken(Default::default()),
    ]
}

/// The requests of all APIs that have this version. `id` is the id of `orders`.
pub(crate) fn all_requests(id: Uuid, version: i16) -> Vec<Request> {
    let groups = [group_requests(id, version), share_group_requests(id)].concat();
    let cluster = [cluster_requests(id, version), unrestricted_requests()].concat();
    let all_requests =
        [topic_requests(id, version), groups, transaction_requests(), cluster].concat();
    all_requests.into_iter().filter(|request| request.api().supports_version(version)).collect()
}
