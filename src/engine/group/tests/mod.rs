//! One broker with groups: requests go in as clients send them, and responses come out in each
//! version. `joining.rs` tests rebalances, `offsets.rs` committed offsets and restarts,
//! `consumers.rs` consumer groups (KIP-848), `streams.rs` those of Kafka Streams, `migration.rs`
//! groups that change their protocol, and `consumers_random.rs` random histories.

mod consumers;
mod consumers_random;
mod injected;
mod joining;
mod migration;
mod offsets;
mod streams;

use crate::broker::Broker;
use crate::group::OFFSETS_TOPIC;
use crate::group::shard::GroupShard;
use crate::test_cluster::{BrokerFixture, TOPIC, TestCluster};
use bytes::Bytes;
use kafka_protocol::messages as m;
use kafka_protocol::messages::join_group_request::JoinGroupRequestProtocol;
use kafka_protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use kafkarium_base::config::ClusterConfig;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, ConnectionId};
use kafkarium_protocol::messages::to_str_bytes;

const ME: BrokerId = BrokerId(1);
const GROUP: &str = "billing";

fn group() -> m::GroupId {
    m::GroupId(to_str_bytes(GROUP))
}

/// Runs one whole broker.
#[derive(Default)]
pub(crate) struct SingleBroker;

impl BrokerFixture for SingleBroker {}

/// A cluster with a single broker.
pub(crate) type Cluster = TestCluster<SingleBroker>;

impl Cluster {
    /// A cluster with the topic and a coordinator.
    pub(crate) fn new() -> Cluster {
        Cluster::with_config(|_| {})
    }

    pub(crate) fn with_config(change: impl FnOnce(&mut ClusterConfig)) -> Cluster {
        let mut cluster = Cluster::stopped(1, 0);
        cluster.config.offsets_topic_num_partitions = 2;
        change(&mut cluster.config);
        cluster.recover();
        let token = cluster.send_create_topic();
        cluster.responses.remove(&token).expect("a response at once");
        cluster.find_coordinator();
        cluster
    }

    fn recover(&mut self) {
        self.start(ME);
        self.advance(2_000);
        assert!(
            self.broker().is_active_controller() && !self.broker().is_fenced(),
            "a cluster that works"
        );
    }

    /// Crashes the process, and starts another one on the same store. The clients connect again.
    pub(crate) fn restart(mut self) -> Cluster {
        self.kill(ME);
        (self.responses, self.closed, self.muted) = Default::default();
        self.connection = ConnectionId(1);
        self.recover();
        self.find_coordinator();
        self
    }

    pub(crate) fn broker(&self) -> &Broker {
        self.process(ME)
    }

    fn find_coordinator(&mut self) {
        for _ in 0..10 {
            let find = m::FindCoordinatorRequest::default().with_key(to_str_bytes(GROUP));
            match self.request(0, Request::FindCoordinator(find)) {
                Response::FindCoordinator(found) if found.error_code == 0 => {
                    assert_eq!((found.node_id.0, found.port), (1, 9092));
                    return;
                }
                Response::FindCoordinator(found) => {
                    assert_eq!(found.error_code, ErrorCode::CoordinatorNotAvailable.code());
                }
                other => panic!("{other:?}"),
            }
            self.advance(200);
        }
        panic!("no coordinator");
    }

    /// While the disk does not respond, nothing is committed.
    pub(crate) fn set_disk_slow(&mut self, is_slow: bool) {
        self.slow_disks = is_slow.then_some(ME).into_iter().collect();
    }

    /// Sends a request, and returns the number of its response.
    pub(crate) fn send(&mut self, version: i16, request: Request) -> u64 {
        self.send_to(ME, version, request)
    }

    /// The number of writes to the store: to any log, and to its other data.
    pub(crate) fn write_count(&self) -> usize {
        self.store(ME).ops().len()
    }

    pub(crate) fn request(&mut self, version: i16, request: Request) -> Response {
        let token = self.send(version, request);
        self.responses.remove(&token).expect("a response at once")
    }

    fn shards(&self) -> impl Iterator<Item = &GroupShard> {
        self.broker().group_coordinators().shards()
    }

    /// A replay of the log results in exactly the coordinator's state.
    fn assert_replay_equals_live(self) -> Cluster {
        let before: Vec<_> =
            self.shards().map(|shard| (shard.id(), shard.committed_image().clone())).collect();
        assert!(
            self.shards().all(|shard| shard.committed_image() == shard.appended_image()),
            "nothing is in flight"
        );
        let after = self.restart();
        let found: Vec<_> =
            after.shards().map(|shard| (shard.id(), shard.committed_image().clone())).collect();
        assert_eq!(before, found);
        after
    }

    fn join(
        &mut self,
        version: i16,
        member: &str,
        more: impl FnOnce(&mut m::JoinGroupRequest),
    ) -> u64 {
        let protocol = |name: &str| {
            JoinGroupRequestProtocol::default()
                .with_name(to_str_bytes(name))
                .with_metadata(subscription(&[TOPIC]))
        };
        let mut join = m::JoinGroupRequest::default()
            .with_group_id(group())
            .with_member_id(to_str_bytes(member))
            .with_session_timeout_ms(3_000)
            .with_protocol_type(to_str_bytes("consumer"))
            .with_protocols(vec![protocol("range"), protocol("roundrobin")]);
        if version >= 1 {
            join.rebalance_timeout_ms = 10_000;
        }
        more(&mut join);
        self.send(version, Request::JoinGroup(join))
    }

    /// The response to a JoinGroup, which has to be there.
    fn join_response(&mut self, token: u64) -> m::JoinGroupResponse {
        match self.responses.remove(&token) {
            Some(Response::JoinGroup(response)) => response,
            other => panic!("{other:?}"),
        }
    }

    fn sync(
        &mut self,
        version: i16,
        member: &str,
        generation: i32,
        assignments: &[(&str, &'static [u8])],
    ) -> u64 {
        let assignments = assignments.iter().map(|(member, assignment)| {
            SyncGroupRequestAssignment::default()
                .with_member_id(to_str_bytes(member))
                .with_assignment(Bytes::from_static(assignment))
        });
        let if_supported = |what| (version >= 5).then(|| to_str_bytes(what));
        let sync = m::SyncGroupRequest::default()
            .with_group_id(group())
            .with_member_id(to_str_bytes(member))
            .with_generation_id(generation)
            .with_protocol_type(if_supported("consumer"))
            .with_protocol_name(if_supported("range"))
            .with_assignments(assignments.collect());
        self.send(version, Request::SyncGroup(sync))
    }

    fn sync_response(&mut self, token: u64) -> (ErrorCode, Bytes) {
        match self.responses.remove(&token) {
            Some(Response::SyncGroup(response)) => {
                (ErrorCode::from_code(response.error_code), response.assignment)
            }
            other => panic!("{other:?}"),
        }
    }

    fn heartbeat(&mut self, member: &str, generation: i32) -> ErrorCode {
        let beat = m::HeartbeatRequest::default()
            .with_group_id(group())
            .with_member_id(to_str_bytes(member))
            .with_generation_id(generation);
        ErrorCode::from_code(call!(self, Heartbeat, 4, beat).error_code)
    }

    fn describe(&mut self) -> m::describe_groups_response::DescribedGroup {
        let describe = m::DescribeGroupsRequest::default().with_groups(vec![group()]);
        call!(self, DescribeGroups, 5, describe).groups.remove(0)
    }

    /// Two members in a stable group: their ids, the leader first.
    fn join_two_members(&mut self) -> (String, String) {
        let first = self.join(3, "", |_| {});
        let second = self.join(3, "", |_| {});
        self.advance(10);
        let first = self.join_response(first);
        let second = self.join_response(second);
        assert_eq!((first.generation_id, second.generation_id), (1, 1));
        let a = first.member_id.to_string();
        let b = second.member_id.to_string();
        assert_eq!((&*first.leader, &*second.leader, first.members.len()), (&*a, &*a, 2));
        let b_syncs = self.sync(0, &b, 1, &[]);
        let a_syncs = self.sync(0, &a, 1, &[(&a, b"first"), (&b, b"second")]);
        assert_eq!(self.sync_response(a_syncs), (ErrorCode::None, Bytes::from_static(b"first")));
        assert_eq!(self.sync_response(b_syncs), (ErrorCode::None, Bytes::from_static(b"second")));
        (a, b)
    }
}

/// A consumer's subscription, version 0.
fn subscription(topics: &[&str]) -> Bytes {
    let mut bytes = vec![0, 0];
    bytes.extend(i32::try_from(topics.len()).expect("few").to_be_bytes());
    for topic in topics {
        bytes.extend(i16::try_from(topic.len()).expect("short").to_be_bytes());
        bytes.extend(topic.as_bytes());
    }
    bytes.extend((-1_i32).to_be_bytes());
    Bytes::from(bytes)
}

#[test]
fn a_groups_partition_matches_javas_hash_code() {
    assert_eq!(super::hash_to_partition("", 50), 0);
    assert_eq!(super::hash_to_partition("a", 50), 97 % 50);
    assert_eq!(super::hash_to_partition("ab", 50), (97 * 31 + 98) % 50);
    // The absolute value of the smallest number overflows.
    assert_eq!(super::hash_to_partition("polygenelubricants", 50), 0);
    // Characters above U+FFFF count as two.
    assert_eq!(
        super::hash_to_partition("\u{1F600}", 1_000_000),
        (0xD83D * 31 + 0xDE00) % 1_000_000
    );
}

#[test]
fn clients_can_only_delete_the_internal_topic() {
    let mut cluster = Cluster::new();
    let image = cluster.broker().metadata_image();
    let topic = image.topic_by_name(OFFSETS_TOPIC).expect("the topic");
    assert_eq!(topic.partitions.len(), 2);
    let policy = crate::controller::record::ConfigResource::Topic(OFFSETS_TOPIC.to_owned());
    assert_eq!(image.config_override(&policy, "cleanup.policy"), Some("compact"));
    let grow = m::create_partitions_request::CreatePartitionsTopic::default()
        .with_name(m::TopicName(to_str_bytes(OFFSETS_TOPIC)))
        .with_count(9);
    let grow = m::CreatePartitionsRequest::default().with_topics(vec![grow]);
    let grown = call!(cluster, CreatePartitions, 3, grow);
    assert_eq!(grown.results[0].error_code, ErrorCode::InvalidTopicException.code());
    let batch = kafkarium_protocol::records::BatchBuilder::new()
        .with_keyless_record(1, b"mine")
        .build()
        .expect("a batch");
    let data =
        m::produce_request::PartitionProduceData::default().with_records(Some(batch.to_bytes()));
    let data = m::produce_request::TopicProduceData::default()
        .with_name(m::TopicName(to_str_bytes(OFFSETS_TOPIC)))
        .with_partition_data(vec![data]);
    let produce = m::ProduceRequest::default()
        .with_acks(-1)
        .with_timeout_ms(1_000)
        .with_topic_data(vec![data]);
    let produced = call!(cluster, Produce, 9, produce);
    let error = produced.responses[0].partition_responses[0].error_code;
    assert_eq!(error, ErrorCode::InvalidTopicException.code());
    let delete = m::DeleteTopicsRequest::default()
        .with_topic_names(vec![m::TopicName(to_str_bytes(OFFSETS_TOPIC))]);
    let deleted = call!(cluster, DeleteTopics, 5, delete);
    assert_eq!(deleted.responses[0].error_code, 0);
    assert!(cluster.broker().metadata_image().topic_by_name(OFFSETS_TOPIC).is_none());
    cluster.find_coordinator();
    assert!(
        cluster.broker().metadata_image().topic_by_name(OFFSETS_TOPIC).is_some(),
        "created again when a group needs it"
    );
}
