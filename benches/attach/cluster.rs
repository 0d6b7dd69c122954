//! A simulated large cluster: generated metadata, and a socket for each of its brokers.
//!
//! Not here: records, and requests that change it.

use bytes::BytesMut;
use kafka_protocol::messages::consumer_group_describe_response::{
    self as consumer, Assignment, Member,
};
use kafka_protocol::messages::describe_groups_response::{DescribedGroup, DescribedGroupMember};
use kafka_protocol::messages::describe_log_dirs_response::{
    DescribeLogDirsPartition, DescribeLogDirsResult, DescribeLogDirsTopic,
};
use kafka_protocol::messages::describe_quorum_response::{PartitionData, ReplicaState, TopicData};
use kafka_protocol::messages::find_coordinator_response::Coordinator;
use kafka_protocol::messages::list_groups_response::ListedGroup;
use kafka_protocol::messages::list_offsets_response::{
    ListOffsetsPartitionResponse, ListOffsetsTopicResponse,
};
use kafka_protocol::messages::metadata_response::{
    MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
};
use kafka_protocol::messages::offset_fetch_response::{
    OffsetFetchResponseGroup, OffsetFetchResponsePartitions, OffsetFetchResponseTopics,
};
use kafka_protocol::messages::{self as m, BrokerId, GroupId};
use kafka_protocol::protocol::StrBytes;
use kafkarium_client::metadata::to_topic_name;
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::codec::{Request, Response, decode_request, encode_response};
use kafkarium_protocol::consumer_protocol::encode_assignment;
use kafkarium_protocol::frame::FrameSplitter;
use kafkarium_protocol::versions::{FinalizedFeatures, api_versions_response};
use std::io;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Instant, SystemTime, UNIX_EPOCH};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

const REPLICAS: i32 = 3;
const VOTERS: i32 = 3;
/// Partitions of a topic, those of `__consumer_offsets` too (`offsets.topic.num.partitions`).
const PARTITIONS: i32 = 50;
const GROUPS_TOPIC: &str = "__consumer_offsets";
/// The partitions that a group reads, ...
const PARTITIONS_PER_GROUP: i32 = 10;
/// ... and its lag in each.
const GROUP_LAG: i64 = 7;
const RECORD_BYTES: i64 = 1_000;
const DISK_BYTES: i64 = 4 << 40;
const MAX_REQUEST_BYTES: usize = 1 << 20;
/// The APIs that it serves.
const SERVED: [ApiKey; 17] = [
    ApiKey::ApiVersions,
    ApiKey::Metadata,
    ApiKey::ListOffsets,
    ApiKey::FindCoordinator,
    ApiKey::ListGroups,
    ApiKey::DescribeGroups,
    ApiKey::ConsumerGroupDescribe,
    ApiKey::OffsetFetch,
    ApiKey::DescribeConfigs,
    ApiKey::DescribeLogDirs,
    ApiKey::DescribeQuorum,
    ApiKey::DescribeProducers,
    ApiKey::ListTransactions,
    ApiKey::DescribeTransactions,
    ApiKey::DescribeTopicPartitions,
    ApiKey::ListPartitionReassignments,
    ApiKey::DescribeCluster,
];

/// How large it is.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ClusterSize {
    pub brokers: i32,
    /// Of the users' topics in total; a multiple of 50.
    pub partitions: i32,
    pub groups: i32,
}

/// A fake large cluster that serves generated metadata, offsets and groups.
pub(crate) struct SyntheticCluster {
    size: ClusterSize,
    ports: Vec<u16>,
    started: Instant,
    topics: Vec<MetadataResponseTopic>,
    /// Requests that were answered, all brokers together.
    pub requests_served: AtomicU64,
}

fn text(text: impl Into<String>) -> StrBytes {
    StrBytes::from_string(text.into())
}

fn ids(ids: &[i32]) -> Vec<BrokerId> {
    ids.iter().copied().map(BrokerId).collect()
}

/// Returns scattered numbers, the same in each run.
fn hash(number: i32) -> i32 {
    let mixed = (i64::from(number) + 1).wrapping_mul(0x9E37_79B9_7F4A_7C15_u64 as i64);
    ((mixed >> 33) & 0x3FFF_FFFF) as i32
}

fn wall_ms() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_millis()).unwrap_or(i64::MAX)
}

/// Opens a port for each broker and answers until the process ends.
pub(crate) async fn open(size: ClusterSize) -> io::Result<Arc<SyntheticCluster>> {
    let mut listeners = Vec::new();
    for _ in 0..size.brokers {
        listeners.push(TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?);
    }
    let ports = listeners
        .iter()
        .map(|listener| Ok(listener.local_addr()?.port()))
        .collect::<io::Result<_>>()?;
    let cluster = Arc::new(SyntheticCluster::new(size, ports));
    for (listener, broker) in listeners.into_iter().zip(1..) {
        tokio::spawn(accept(Arc::clone(&cluster), broker, listener));
    }
    Ok(cluster)
}

async fn accept(cluster: Arc<SyntheticCluster>, broker: i32, listener: TcpListener) {
    while let Ok((stream, _)) = listener.accept().await {
        let cluster = Arc::clone(&cluster);
        tokio::spawn(async move {
            if let Err(error) = cluster.serve(broker, stream).await {
                eprintln!("broker {broker}: {error}");
            }
        });
    }
}

impl SyntheticCluster {
    fn new(size: ClusterSize, ports: Vec<u16>) -> SyntheticCluster {
        let mut cluster = SyntheticCluster {
            size,
            ports,
            started: Instant::now(),
            topics: Vec::new(),
            requests_served: AtomicU64::new(0),
        };
        let topics = (0..size.partitions / PARTITIONS).map(|topic| format!("topic-{topic:04}"));
        cluster.topics = topics
            .chain([GROUPS_TOPIC.to_owned()])
            .zip(0..)
            .map(|(name, number)| cluster.topic(&name, number))
            .collect();
        cluster
    }

    /// A few of its brokers, as bootstrap servers.
    pub(crate) fn servers(&self) -> String {
        self.ports
            .iter()
            .take(3)
            .map(|port| format!("127.0.0.1:{port}"))
            .collect::<Vec<_>>()
            .join(",")
    }

    /// The brokers with a copy of a partition, its leader first.
    fn replicas(&self, topic: i32, partition: i32) -> Vec<i32> {
        let first = hash(topic * PARTITIONS + partition);
        let step = 1 + first / self.size.brokers % (self.size.brokers / REPLICAS).max(1);
        (0..REPLICAS.min(self.size.brokers))
            .map(|copy| (first + copy * step) % self.size.brokers + 1)
            .collect()
    }

    fn topic(&self, name: &str, number: i32) -> MetadataResponseTopic {
        let partition = |partition: i32| {
            let replicas = self.replicas(number, partition);
            MetadataResponsePartition::default()
                .with_partition_index(partition)
                .with_leader_id(BrokerId(replicas[0]))
                .with_leader_epoch(1)
                .with_replica_nodes(ids(&replicas))
                .with_isr_nodes(ids(&replicas))
        };
        MetadataResponseTopic::default()
            .with_name(Some(to_topic_name(name)))
            .with_topic_id(uuid::Uuid::from_u128(1 + number as u128))
            .with_is_internal(name == GROUPS_TOPIC)
            .with_partitions((0..PARTITIONS).map(partition).collect())
    }

    /// The present log end offset: some partitions get a few records per second.
    fn log_end(&self, partition: i32) -> i64 {
        let written = self.started.elapsed().as_millis() as i64 * i64::from(partition % 5) / 1_000;
        1_000 + 10 * i64::from(partition) + written
    }

    fn coordinator(&self, group: i32) -> i32 {
        self.replicas(self.size.partitions / PARTITIONS, hash(group) % PARTITIONS)[0]
    }

    /// The number in a group's name.
    fn group_number(group: &GroupId) -> i32 {
        group.rsplit('-').next().and_then(|number| number.parse().ok()).unwrap_or(0)
    }

    /// The topic that a group reads.
    fn topic_of_group(&self, group: i32) -> &MetadataResponseTopic {
        &self.topics[hash(group) as usize % (self.topics.len() - 1)]
    }

    async fn serve(&self, broker: i32, mut stream: TcpStream) -> io::Result<()> {
        let frames = FrameSplitter::new(MAX_REQUEST_BYTES);
        let mut buffer = BytesMut::new();
        loop {
            while let Some(frame) = frames.next_frame(&mut buffer).map_err(io::Error::other)? {
                let (header, request) = decode_request(frame).map_err(io::Error::other)?;
                let response = self.handle(broker, header.version, &request);
                let response = response.ok_or_else(|| {
                    io::Error::other(format!("{} is not served", header.api.name()))
                })?;
                let frame = encode_response(&header, &response).map_err(io::Error::other)?;
                self.requests_served.fetch_add(1, Ordering::Relaxed);
                for piece in frame.chunks {
                    stream.write_all(&piece).await?;
                }
            }
            if stream.read_buf(&mut buffer).await? == 0 {
                return Ok(());
            }
        }
    }

    fn handle(&self, broker: i32, version: i16, request: &Request) -> Option<Response> {
        Some(match request {
            Request::ApiVersions(_) => {
                let finalized = FinalizedFeatures { epoch: -1, levels: Vec::new() };
                let mut response = api_versions_response(version, &[], &finalized);
                response
                    .api_keys
                    .retain(|api| SERVED.iter().any(|served| served.key() == api.api_key));
                response.into()
            }
            Request::Metadata(request) => self.metadata(request).into(),
            Request::ListOffsets(request) => self.offsets(request).into(),
            Request::FindCoordinator(request) => self.coordinators(request).into(),
            Request::ListGroups(_) => self.groups(broker).into(),
            Request::DescribeGroups(request) => {
                let groups = request.groups.iter().map(|name| self.classic_group(name)).collect();
                m::DescribeGroupsResponse::default().with_groups(groups).into()
            }
            Request::ConsumerGroupDescribe(request) => {
                let groups =
                    request.group_ids.iter().map(|name| self.consumer_group(name)).collect();
                m::ConsumerGroupDescribeResponse::default().with_groups(groups).into()
            }
            Request::OffsetFetch(request) => {
                let groups =
                    request.groups.iter().map(|group| self.committed(&group.group_id)).collect();
                m::OffsetFetchResponse::default().with_groups(groups).into()
            }
            Request::DescribeLogDirs(request) => self.log_dirs(broker, request).into(),
            Request::DescribeQuorum(_) => self.quorum().into(),
            Request::DescribeConfigs(_) => m::DescribeConfigsResponse::default().into(),
            Request::DescribeProducers(_) => m::DescribeProducersResponse::default().into(),
            Request::ListTransactions(_) => m::ListTransactionsResponse::default().into(),
            Request::DescribeTransactions(_) => m::DescribeTransactionsResponse::default().into(),
            Request::DescribeTopicPartitions(_) => {
                m::DescribeTopicPartitionsResponse::default().into()
            }
            Request::ListPartitionReassignments(_) => {
                m::ListPartitionReassignmentsResponse::default().into()
            }
            _ => return None,
        })
    }

    fn metadata(&self, request: &m::MetadataRequest) -> m::MetadataResponse {
        let broker = |(port, id): (&u16, i32)| {
            let broker = MetadataResponseBroker::default().with_node_id(BrokerId(id));
            broker
                .with_host(text("127.0.0.1"))
                .with_port(i32::from(*port))
                .with_rack(Some(text(format!("rack-{}", id % 3))))
        };
        let topics = match &request.topics {
            None => self.topics.clone(),
            Some(topics) => {
                let is_requested =
                    |name: &Option<m::TopicName>| topics.iter().any(|topic| topic.name == *name);
                self.topics.iter().filter(|topic| is_requested(&topic.name)).cloned().collect()
            }
        };
        m::MetadataResponse::default()
            .with_brokers(self.ports.iter().zip(1..).map(broker).collect())
            .with_cluster_id(Some(text("synthetic")))
            .with_controller_id(BrokerId(1))
            .with_topics(topics)
    }

    fn offsets(&self, request: &m::ListOffsetsRequest) -> m::ListOffsetsResponse {
        let topic = |topic: &m::list_offsets_request::ListOffsetsTopic| {
            let partition = |requested: &m::list_offsets_request::ListOffsetsPartition| {
                let offset = if requested.timestamp == -2 {
                    0
                } else {
                    self.log_end(requested.partition_index)
                };
                ListOffsetsPartitionResponse::default()
                    .with_partition_index(requested.partition_index)
                    .with_offset(offset)
                    .with_leader_epoch(1)
            };
            let partitions = topic.partitions.iter().map(partition).collect();
            ListOffsetsTopicResponse::default()
                .with_name(topic.name.clone())
                .with_partitions(partitions)
        };
        m::ListOffsetsResponse::default().with_topics(request.topics.iter().map(topic).collect())
    }

    fn coordinators(&self, request: &m::FindCoordinatorRequest) -> m::FindCoordinatorResponse {
        let found = |key: &StrBytes| {
            let broker = self.coordinator(SyntheticCluster::group_number(&GroupId(key.clone())));
            let port = i32::from(self.ports[broker as usize - 1]);
            Coordinator::default()
                .with_key(key.clone())
                .with_node_id(BrokerId(broker))
                .with_host(text("127.0.0.1"))
                .with_port(port)
        };
        m::FindCoordinatorResponse::default()
            .with_coordinators(request.coordinator_keys.iter().map(found).collect())
    }

    /// Every other group uses the protocol of KIP-848.
    fn groups(&self, broker: i32) -> m::ListGroupsResponse {
        let group = |number: i32| {
            ListedGroup::default()
                .with_group_id(GroupId(text(format!("group-{number:04}"))))
                .with_protocol_type(text("consumer"))
                .with_group_state(text("Stable"))
                .with_group_type(text(if number % 2 == 0 { "classic" } else { "consumer" }))
        };
        let here = (0..self.size.groups).filter(|number| self.coordinator(*number) == broker);
        m::ListGroupsResponse::default().with_groups(here.map(group).collect())
    }

    fn classic_group(&self, name: &GroupId) -> DescribedGroup {
        let topic = self
            .topic_of_group(SyntheticCluster::group_number(name))
            .name
            .clone()
            .unwrap_or_default();
        let member = |number: i32| {
            let half = PARTITIONS_PER_GROUP / 2;
            let assigned = (number * half..(number + 1) * half)
                .map(|partition| (topic.to_string(), partition))
                .collect();
            DescribedGroupMember::default()
                .with_member_id(text(format!("app-{number}")))
                .with_client_id(text("app"))
                .with_client_host(text("/10.0.0.1"))
                .with_member_assignment(encode_assignment(&assigned))
        };
        DescribedGroup::default()
            .with_group_id(name.clone())
            .with_group_state(text("Stable"))
            .with_protocol_type(text("consumer"))
            .with_protocol_data(text("range"))
            .with_members((0..2).map(member).collect())
    }

    fn consumer_group(&self, name: &GroupId) -> consumer::DescribedGroup {
        let topic = self.topic_of_group(SyntheticCluster::group_number(name));
        let name_of_topic = topic.name.clone().unwrap_or_default();
        let partitions = consumer::TopicPartitions::default()
            .with_topic_id(topic.topic_id)
            .with_topic_name(name_of_topic.clone())
            .with_partitions((0..PARTITIONS_PER_GROUP).collect());
        let assignment = Assignment::default().with_topic_partitions(vec![partitions]);
        let member = Member::default()
            .with_member_id(text("app-0"))
            .with_member_epoch(3)
            .with_client_id(text("app"))
            .with_client_host(text("/10.0.0.1"))
            .with_subscribed_topic_names(vec![name_of_topic])
            .with_target_assignment(assignment.clone())
            .with_assignment(assignment);
        consumer::DescribedGroup::default()
            .with_group_id(name.clone())
            .with_group_state(text("Stable"))
            .with_group_epoch(3)
            .with_assignment_epoch(3)
            .with_assignor_name(text("uniform"))
            .with_members(vec![member])
    }

    fn committed(&self, name: &GroupId) -> OffsetFetchResponseGroup {
        let topic = self.topic_of_group(SyntheticCluster::group_number(name));
        let partition = |partition: i32| {
            let committed =
                OffsetFetchResponsePartitions::default().with_partition_index(partition);
            committed
                .with_committed_offset(self.log_end(partition) - GROUP_LAG)
                .with_committed_leader_epoch(1)
        };
        let read = OffsetFetchResponseTopics::default()
            .with_name(topic.name.clone().unwrap_or_default())
            .with_topic_id(topic.topic_id)
            .with_partitions((0..PARTITIONS_PER_GROUP).map(partition).collect());
        OffsetFetchResponseGroup::default().with_group_id(name.clone()).with_topics(vec![read])
    }

    fn log_dirs(
        &self,
        broker: i32,
        request: &m::DescribeLogDirsRequest,
    ) -> m::DescribeLogDirsResponse {
        let is_requested = |topic: &MetadataResponseTopic, partition: i32| match &request.topics {
            None => true,
            Some(requested) => requested.iter().any(|requested| {
                Some(&requested.topic) == topic.name.as_ref()
                    && requested.partitions.contains(&partition)
            }),
        };
        let topic = |topic: &MetadataResponseTopic| {
            let here = topic
                .partitions
                .iter()
                .filter(|partition| partition.replica_nodes.contains(&BrokerId(broker)));
            let here = here
                .map(|partition| partition.partition_index)
                .filter(|partition| is_requested(topic, *partition));
            let size = |partition| {
                let log = DescribeLogDirsPartition::default().with_partition_index(partition);
                log.with_partition_size(self.log_end(partition) * RECORD_BYTES)
            };
            let partitions: Vec<_> = here.map(size).collect();
            let name = topic.name.clone().unwrap_or_default();
            (!partitions.is_empty()).then(|| {
                DescribeLogDirsTopic::default().with_name(name).with_partitions(partitions)
            })
        };
        let result = DescribeLogDirsResult::default()
            .with_log_dir(text("/data"))
            .with_total_bytes(DISK_BYTES)
            .with_usable_bytes(DISK_BYTES / 2)
            .with_topics(self.topics.iter().filter_map(topic).collect());
        m::DescribeLogDirsResponse::default().with_results(vec![result])
    }

    fn quorum(&self) -> m::DescribeQuorumResponse {
        let now_ms = wall_ms();
        let end = self.started.elapsed().as_millis() as i64 / 500;
        let replica = |id: i32| {
            ReplicaState::default()
                .with_replica_id(BrokerId(id))
                .with_log_end_offset(end)
                .with_last_fetch_timestamp(now_ms)
                .with_last_caught_up_timestamp(now_ms)
        };
        let partition = PartitionData::default()
            .with_leader_id(BrokerId(1))
            .with_leader_epoch(2)
            .with_high_watermark(end)
            .with_current_voters((1..=VOTERS).map(replica).collect())
            .with_observers((VOTERS + 1..=self.size.brokers).map(replica).collect());
        let topic = TopicData::default()
            .with_topic_name(to_topic_name("__cluster_metadata"))
            .with_partitions(vec![partition]);
        m::DescribeQuorumResponse::default().with_topics(vec![topic])
    }
}
