//! The poller against scripted broker responses, without a socket.

use super::feed::PolledClusterEventEmitter;
use super::poller::{AttachedClusterPollScope, AwaitedPredicate, ClusterPoller};
use kafka_protocol::messages as m;
use kafka_protocol::messages::describe_quorum_response::{PartitionData, ReplicaState, TopicData};
use kafka_protocol::messages::list_groups_response::ListedGroup;
use kafka_protocol::messages::list_offsets_response::{
    ListOffsetsPartitionResponse, ListOffsetsTopicResponse,
};
use kafka_protocol::messages::metadata_response::{
    MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
};
use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
use kafka_protocol::messages::offset_fetch_response::{
    OffsetFetchResponseGroup, OffsetFetchResponsePartitions, OffsetFetchResponseTopics,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_client::metadata::to_topic_name;
use kafkarium_client::{
    Client, ClientRequestError, ClientRequestErrorKind, ClientRequestResult, DestinationBroker,
    OutgoingClientRequest,
};
use kafkarium_command::predicate::ClusterMetric;
use kafkarium_command::timeouts::kafka_default_config;
use kafkarium_observer::observation::{ObservedClusterInfo, Observer};
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::Measured;
use kafkarium_view::{
    AttachedClusterDataKind, BrokerState, ClusterView, ExplanationSubject, PartitionRow,
    PartitionSeverity, TimelineEventKind, ViewRequest,
};
use std::assert_matches;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Whose metadata a cluster returns.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Product {
    Kafka,
    /// It names leaders, but no replicas.
    EventHubs,
    /// Its ISRs always have all replicas.
    Redpanda,
}

/// A cluster with a topic. By default it has one partition per broker, with a replica on the next
/// broker.
pub(super) struct FakeCluster {
    brokers: i32,
    pub(super) partitions: i32,
    pub(super) down: BTreeSet<i32>,
    /// How requests to those brokers fail.
    pub(super) failure: ClientRequestErrorKind,
    /// Whether the metadata omits brokers that are down, and names other leaders.
    pub(super) has_failed_over: bool,
    product: Product,
    pub(super) ends: BTreeMap<i32, i64>,
    /// The first offset of every log.
    start: i64,
    /// The leader of the quorum, if it can be requested.
    pub(super) controller: Option<i32>,
    /// The controller that the metadata names, as with ZooKeeper.
    named_controller: i32,
    pub(super) refused: BTreeMap<ApiKey, ErrorCode>,
    /// Whether it answers DescribeConfigs.
    has_settings: bool,
    /// The partition and committed offset of each group. Its place in the order of names selects
    /// its coordinator.
    groups: BTreeMap<String, (i32, i64)>,
    /// Replaces the metadata of partition 0.
    pub(super) first_partition: Option<MetadataResponsePartition>,
    /// The response to ListPartitionReassignments, if it serves that.
    pub(super) reassignments: Option<m::ListPartitionReassignmentsResponse>,
    requests: Vec<(u64, ApiKey)>,
}

impl FakeCluster {
    pub(super) fn new(brokers: i32) -> FakeCluster {
        FakeCluster::with_partitions(brokers, brokers)
    }

    pub(super) fn with_partitions(brokers: i32, partitions: i32) -> FakeCluster {
        let down = BTreeSet::new();
        let refused = BTreeMap::new();
        let ends = (0..partitions).map(|partition| (partition, 100)).collect();
        let groups = BTreeMap::new();
        let requests = Vec::new();
        FakeCluster {
            brokers,
            partitions,
            down,
            failure: ClientRequestErrorKind::ConnectionRefused,
            has_failed_over: false,
            product: Product::Kafka,
            ends,
            start: 10,
            controller: None,
            named_controller: -1,
            refused,
            has_settings: false,
            groups,
            first_partition: None,
            reassignments: None,
            requests,
        }
    }

    fn listed_groups(&self, broker: i32) -> Response {
        let coordinated =
            (1..).zip(self.groups.keys()).filter(|(number, _)| number % self.brokers + 1 == broker);
        let listed = |(_, name): (i32, &String)| {
            let id = m::GroupId(StrBytes::from_string(name.clone()));
            ListedGroup::default()
                .with_group_id(id)
                .with_group_type(StrBytes::from_static_str("classic"))
        };
        Response::ListGroups(
            m::ListGroupsResponse::default().with_groups(coordinated.map(listed).collect()),
        )
    }

    fn committed(&self, request: &m::OffsetFetchRequest) -> Response {
        let group = |requested: &m::offset_fetch_request::OffsetFetchRequestGroup| {
            let (partition, offset) = self.groups[requested.group_id.0.as_str()];
            let partition = OffsetFetchResponsePartitions::default()
                .with_partition_index(partition)
                .with_committed_offset(offset);
            let topic = OffsetFetchResponseTopics::default().with_name(to_topic_name("orders"));
            OffsetFetchResponseGroup::default()
                .with_group_id(requested.group_id.clone())
                .with_topics(vec![topic.with_partitions(vec![partition])])
        };
        let groups = request.groups.iter().map(group).collect();
        Response::OffsetFetch(m::OffsetFetchResponse::default().with_groups(groups))
    }

    fn quorum(&self, leader: i32) -> Response {
        let voter = |id: i32| {
            ReplicaState::default().with_replica_id(m::BrokerId(id)).with_log_end_offset(100)
        };
        let partition = PartitionData::default()
            .with_leader_id(m::BrokerId(leader))
            .with_leader_epoch(4)
            .with_high_watermark(100)
            .with_current_voters((1..=self.brokers).map(voter).collect());
        let topic = TopicData::default().with_partitions(vec![partition]);
        Response::DescribeQuorum(m::DescribeQuorumResponse::default().with_topics(vec![topic]))
    }

    fn replicas(&self, partition: i32) -> [i32; 2] {
        [partition % self.brokers + 1, (partition + 1) % self.brokers + 1]
    }

    fn partition(&self, partition: i32) -> MetadataResponsePartition {
        if let (0, Some(reported)) = (partition, &self.first_partition) {
            return reported.clone();
        }

        let replicas = self.replicas(partition);
        let is_lost = self.has_failed_over && self.down.contains(&replicas[0]);
        let isr: Vec<i32> = replicas
            .into_iter()
            .filter(|id| !(self.has_failed_over && self.down.contains(id)))
            .collect();
        let ids = |ids: &[i32]| ids.iter().map(|id| m::BrokerId(*id)).collect();
        let reported = MetadataResponsePartition::default()
            .with_partition_index(partition)
            .with_leader_id(m::BrokerId(isr.first().copied().unwrap_or(-1)))
            .with_leader_epoch(i32::from(is_lost));

        match self.product {
            Product::Kafka => reported.with_replica_nodes(ids(&replicas)).with_isr_nodes(ids(&isr)),
            Product::EventHubs => reported,
            Product::Redpanda => {
                reported.with_replica_nodes(ids(&replicas)).with_isr_nodes(ids(&replicas))
            }
        }
    }

    fn metadata(&self) -> Response {
        let is_named = |id: &i32| !(self.has_failed_over && self.down.contains(id));
        let broker = |id: i32| {
            let host = StrBytes::from_static_str("kafka");
            MetadataResponseBroker::default()
                .with_node_id(m::BrokerId(id))
                .with_host(host)
                .with_port(9_000 + id)
        };
        let topic = MetadataResponseTopic::default()
            .with_name(Some(to_topic_name("orders")))
            .with_topic_id(uuid::Uuid::from_u128(7))
            .with_partitions(
                (0..self.partitions).map(|partition| self.partition(partition)).collect(),
            );
        let brokers = (1..=self.brokers).filter(is_named).map(broker).collect();
        let cluster_id =
            (self.product == Product::Redpanda).then(|| StrBytes::from_static_str("redpanda.5e1f"));
        let response = m::MetadataResponse::default()
            .with_cluster_id(cluster_id)
            .with_controller_id(m::BrokerId(self.named_controller));
        Response::Metadata(response.with_brokers(brokers).with_topics(vec![topic]))
    }

    fn offsets(&self, broker: i32, request: &m::ListOffsetsRequest) -> Response {
        let partition = |requested: &m::list_offsets_request::ListOffsetsPartition| {
            let number = requested.partition_index;
            let leads = self.partition(number).leader_id.0 == broker;
            let error = if leads || request.replica_id.0 == -2 {
                ErrorCode::None
            } else {
                ErrorCode::NotLeaderOrFollower
            };
            // A follower is two records behind.
            let end = self.ends[&number] - if leads { 0 } else { 2 };
            ListOffsetsPartitionResponse::default()
                .with_partition_index(number)
                .with_error_code(error.code())
                .with_offset(if requested.timestamp == -2 { self.start } else { end })
        };
        let topic = |requested: &m::list_offsets_request::ListOffsetsTopic| {
            let partitions = requested.partitions.iter().map(partition).collect();
            ListOffsetsTopicResponse::default()
                .with_name(requested.name.clone())
                .with_partitions(partitions)
        };
        Response::ListOffsets(
            m::ListOffsetsResponse::default()
                .with_topics(request.topics.iter().map(topic).collect()),
        )
    }

    fn respond(&mut self, now_ms: u64, call: &OutgoingClientRequest) -> ClientRequestResult {
        let broker = match call.to {
            DestinationBroker::Broker(broker) | DestinationBroker::Coordinator(broker) => broker.0,
            DestinationBroker::Any => {
                (1..=self.brokers).find(|id| !self.down.contains(id)).unwrap_or(1)
            }
        };
        self.requests.push((now_ms, call.request.api()));
        if self.down.contains(&broker) {
            return ClientRequestResult::Failed(ClientRequestError::new(
                self.failure,
                format!("kafka:{}: Connection refused (os error 111)", 9_000 + broker),
            ));
        }
        let refused = self.refused.get(&call.request.api()).map_or(0, |error| error.code());
        let response = match &call.request {
            Request::Metadata(_) => self.metadata(),
            Request::ListOffsets(request) => self.offsets(broker, request),
            Request::ListGroups(_) if refused == 0 => self.listed_groups(broker),
            Request::OffsetFetch(request) => self.committed(request),
            Request::ListGroups(_) => {
                Response::ListGroups(m::ListGroupsResponse::default().with_error_code(refused))
            }
            Request::DescribeQuorum(_) if refused != 0 => Response::DescribeQuorum(
                m::DescribeQuorumResponse::default().with_error_code(refused),
            ),
            Request::DescribeQuorum(_) if self.controller.is_some() => {
                self.quorum(self.controller.unwrap_or(-1))
            }
            Request::ListPartitionReassignments(_) if self.reassignments.is_some() => {
                let listed = self.reassignments.clone().unwrap_or_default();
                Response::ListPartitionReassignments(listed.with_error_code(refused))
            }
            Request::DescribeConfigs(_) if self.has_settings => {
                Response::DescribeConfigs(Default::default())
            }
            other => {
                return ClientRequestResult::Failed(ClientRequestError::new(
                    ClientRequestErrorKind::UnsupportedApi,
                    format!(
                        "the cluster does not serve {} in a version that we know",
                        other.api().name()
                    ),
                ));
            }
        };
        ClientRequestResult::Response(Box::new(response))
    }
}

/// An observer of the cluster.
pub(super) struct PollerHarness {
    pub(super) poller: ClusterPoller,
    feed: PolledClusterEventEmitter,
    pub(super) observer: Observer,
    now_ms: u64,
    pub(super) cluster: FakeCluster,
    /// The groups in view.
    groups: Option<Vec<Arc<str>>>,
    /// What is waited for.
    predicates: Vec<AwaitedPredicate>,
}

impl PollerHarness {
    pub(super) fn new(cluster: FakeCluster, budget: u32) -> PollerHarness {
        let setup = ObservedClusterInfo {
            name: "prod".to_owned(),
            bootstrap_servers: "kafka:9001".to_owned(),
            can: Default::default(),
            quit_loses: None,
            cluster: kafka_default_config(),
            brokers: Vec::new(),
        };
        let poller = ClusterPoller::new(budget);
        let feed = PolledClusterEventEmitter::default();
        let observer = Observer::for_attached(setup);
        PollerHarness {
            poller,
            feed,
            observer,
            now_ms: 1_000,
            cluster,
            groups: None,
            predicates: Vec::new(),
        }
    }

    /// Lets time pass, in steps of 50 ms. Every request is answered at once.
    pub(super) fn advance(&mut self, ms: u64) {
        let until_ms = self.now_ms + ms;
        while self.now_ms < until_ms {
            for call in self.poller.poll(self.now_ms).requests {
                let result = self.cluster.respond(self.now_ms, &call);
                self.poller.on_result(self.now_ms, call.id, result);
            }
            self.feed.report_changes(
                &mut self.poller,
                &mut self.observer,
                self.now_ms,
                1_700_000_000_000 + self.now_ms as i64,
            );
            self.poller.set_scope(self.scope());
            self.now_ms += 50;
        }
    }

    fn scope(&self) -> AttachedClusterPollScope {
        let partitions = self.observer.partitions_to_poll();
        let groups = self.groups.clone();
        let ends = self.observer.partitions_read_by(groups.as_deref().unwrap_or(&[]));
        AttachedClusterPollScope {
            partitions,
            ends,
            groups,
            predicates: self.predicates.clone(),
            ..AttachedClusterPollScope::default()
        }
    }

    pub(super) fn view(&mut self, explain: Option<ExplanationSubject>) -> ClusterView {
        self.observer.view(&ViewRequest { explain, ..ViewRequest::default() })
    }
}

#[test]
fn leaders_replicas_and_watermarks_match_the_responses() {
    let mut harness = PollerHarness::new(FakeCluster::new(3), 20);
    harness.advance(3_000);
    let view = harness.view(None);
    assert!(
        view.brokers
            .iter()
            .all(|card| card.state == BrokerState::Running && card.bytes_in_per_s.is_none())
    );
    assert_eq!((view.totals.partitions, view.totals.all_in_sync), (3, 3));
    let row = &view.rows.rows[0];
    assert_eq!(
        (row.name.to_string().as_str(), row.leader, row.high_watermark),
        ("orders-0", Some(BrokerId(1)), Some(100))
    );
    let copies: Vec<_> = row
        .replicas
        .iter()
        .map(|copy| (copy.broker.0, copy.log_start, copy.log_end, copy.behind))
        .collect();
    assert_eq!(copies, [(1, 10, Some(100), 0), (2, 10, Some(98), 2)]);
    assert_eq!(
        harness.poller.remote.unavailable.get(&AttachedClusterDataKind::FollowerOffsets),
        None
    );
}

#[test]
fn rates_come_from_offsets() {
    let mut harness = PollerHarness::new(FakeCluster::new(3), 20);
    for _ in 0..200 {
        harness.advance(50);
        harness.cluster.ends.values_mut().for_each(|end| *end += 10);
    }
    let view = harness.view(None);
    // Ten records every 50 ms in each of three partitions, measured by polls that are a second
    // apart.
    let rate = view.totals.records_in_per_s.rounded();
    assert!((550..=650).contains(&rate), "{rate} of 600");
    let card = &view.brokers[0];
    assert!((180..=220).contains(&card.records_in_per_s.rounded()), "{}", card.records_in_per_s);
}

#[test]
fn a_dead_broker_is_reported_with_its_consequences() {
    let mut harness = PollerHarness::new(FakeCluster::new(3), 20);
    harness.advance(3_000);
    harness.cluster.down.insert(2);
    harness.advance(2_500);
    let view = harness.view(None);
    assert_eq!(
        view.brokers[1].state,
        BrokerState::Silent { reason: "connection refused".to_owned() }
    );
    assert!(view.health.no_controller_since_ms.is_some(), "this cluster names no controller");
    assert_eq!(
        view.rows.rows[0].severity,
        PartitionSeverity::NoLeader,
        "its leader does not answer"
    );
    harness.cluster.has_failed_over = true;
    harness.advance(3_000);
    let view = harness.view(Some(ExplanationSubject::Broker(BrokerId(2))));
    assert_eq!((view.totals.no_leader, view.totals.missing_copy), (0, 2));
    let kinds: Vec<TimelineEventKind> =
        view.timeline.events.iter().map(|event| event.kind).collect();
    assert_eq!(
        kinds,
        [
            TimelineEventKind::BrokerDied,
            TimelineEventKind::LeaderElected,
            TimelineEventKind::IsrShrunk
        ]
    );
    assert!(
        view.timeline
            .events
            .iter()
            .all(|event| event.since_ms.is_some_and(|since_ms| since_ms < event.at_ms))
    );
    let steps: Vec<String> =
        view.explanation.expect("a chain").steps.into_iter().map(|step| step.text).collect();
    assert!(
        steps[0]
            .starts_with("Broker 2 does not answer: connection refused (between 22:13:23 and :24)"),
        "{steps:?}"
    );
    assert!(steps.iter().any(|step| step.contains("led by 3, epoch 1")), "{steps:?}");
    let death = view.health.last_outage.expect("a loss");
    assert_eq!((death.elected, death.is_clean, death.back_at_ms), (1, true, None));
    harness.cluster.down = BTreeSet::new();
    harness.cluster.has_failed_over = false;
    harness.advance(4_000);
    assert_eq!(harness.view(None).brokers[1].state, BrokerState::Running);
}

#[test]
fn the_downtime_of_a_broker_is_known_only_if_it_ever_responded() {
    let mut cluster = FakeCluster::new(3);
    cluster.down.insert(2);
    let mut harness = PollerHarness::new(cluster, 20);
    harness.advance(3_000);
    assert_eq!(harness.feed.unresponsive_from_start, BTreeSet::from([BrokerId(2)]));
    harness.cluster.down = BTreeSet::new();
    harness.advance(3_000);
    harness.cluster.down.insert(2);
    harness.advance(3_000);
    assert_matches!(harness.view(None).brokers[1].state, BrokerState::Silent { .. });
    assert_eq!(
        harness.feed.unresponsive_from_start,
        BTreeSet::new(),
        "it died while it was observed"
    );
}

#[test]
fn denied_data_is_marked_unavailable_and_the_rest_is_shown() {
    let mut cluster = FakeCluster::new(3);
    cluster.refused.insert(ApiKey::DescribeQuorum, ErrorCode::ClusterAuthorizationFailed);
    let mut harness = PollerHarness::new(cluster, 20);
    harness.advance(3_000);
    let unavailable = &harness.poller.remote.unavailable;
    assert_eq!(
        unavailable[&AttachedClusterDataKind::Quorum].reason,
        "CLUSTER_AUTHORIZATION_FAILED"
    );
    assert_eq!(
        unavailable[&AttachedClusterDataKind::Quorum].remedy,
        "Describe on the cluster shows it"
    );
    assert!(
        unavailable[&AttachedClusterDataKind::Sizes]
            .reason
            .contains("does not serve DescribeLogDirs")
    );
    let view = harness.view(None);
    assert_eq!(view.rows.rows[0].high_watermark, Some(100));
    assert!(view.health.no_controller_since_ms.is_none(), "it is unknown whether there is one");
    let requested =
        harness.cluster.requests.iter().filter(|(_, api)| *api == ApiKey::DescribeLogDirs).count();
    assert!(requested <= 3, "what a cluster does not have is not asked for again: {requested}");
}

#[test]
fn a_quorum_that_cannot_be_described_has_no_controller() {
    let mut harness =
        PollerHarness::new(FakeCluster { controller: Some(2), ..FakeCluster::new(3) }, 20);
    harness.advance(3_000);
    assert_eq!(harness.observer.active_controller(), Some(BrokerId(2)));
    harness.cluster.refused.insert(ApiKey::DescribeQuorum, ErrorCode::RequestTimedOut);
    harness.advance(12_000);
    assert_eq!(harness.observer.active_controller(), None);
    harness.cluster.refused = BTreeMap::new();
    harness.advance(6_000);
    assert_eq!(harness.observer.active_controller(), Some(BrokerId(2)));
}

#[test]
fn a_controller_is_missing_after_long_timeouts_and_until_an_election() {
    let mut harness =
        PollerHarness::new(FakeCluster { controller: Some(3), ..FakeCluster::new(3) }, 20);
    harness.advance(3_000);
    harness.cluster.refused.insert(ApiKey::DescribeQuorum, ErrorCode::RequestTimedOut);
    harness.advance(25_000);
    assert!(
        harness.view(None).health.no_controller_since_ms.is_none(),
        "a timeout alone proves nothing so soon"
    );
    harness.advance(20_000);
    assert!(harness.view(None).health.no_controller_since_ms.is_some());
    harness.cluster.down.insert(2);
    harness.cluster.has_failed_over = true;
    harness.advance(4_000);
    let view = harness.view(None);
    assert!(
        view.totals.no_leader == 0 && view.health.no_controller_since_ms.is_none(),
        "a controller has run an election"
    );
}

#[test]
fn leaders_without_replicas_are_no_problem() {
    let mut harness =
        PollerHarness::new(FakeCluster { product: Product::EventHubs, ..FakeCluster::new(3) }, 20);
    harness.advance(15_000);

    let view = harness.view(None);
    assert_eq!((view.totals.no_leader, view.totals.missing_copy), (0, 0));
    assert!(
        view.rows.rows.iter().all(|row| row.severity == PartitionSeverity::Healthy),
        "{:?}",
        view.rows.rows
    );
    assert!(harness.poller.remote.unavailable.contains_key(&AttachedClusterDataKind::Replicas));
}

#[test]
fn a_dead_broker_is_out_of_sync_also_if_the_isr_names_it() {
    let mut harness =
        PollerHarness::new(FakeCluster { product: Product::Redpanda, ..FakeCluster::new(3) }, 20);
    let mut under_replicated = |down: &[i32], has_failed_over: bool| {
        harness.cluster.down = down.iter().copied().collect();
        harness.cluster.has_failed_over = has_failed_over;
        harness.advance(15_000);
        ClusterMetric::UnderReplicated.read(&harness.observer).least()
    };

    assert_eq!(under_replicated(&[], false), Some(0));
    assert_eq!(under_replicated(&[2], false), Some(1), "it still leads its other partition");
    assert_eq!(under_replicated(&[], false), Some(0));
    assert_eq!(under_replicated(&[2], true), Some(2));
}

#[test]
fn a_broker_without_replicas_is_forgotten_and_one_with_replicas_stays_down() {
    // The replicas are on the brokers 1, 2 and 3.
    let mut harness = PollerHarness::new(FakeCluster::with_partitions(4, 2), 20);
    harness.advance(3_000);
    harness.cluster.down.extend([3, 4]);
    harness.cluster.has_failed_over = true;
    let shown = |harness: &mut PollerHarness| {
        Vec::from_iter(harness.view(None).brokers.iter().map(|card| card.id.0))
    };

    harness.advance(10_000);
    assert_eq!(shown(&mut harness), [1, 2, 3, 4], "it may only be restarting");
    harness.advance(60_000);
    assert_eq!(shown(&mut harness), [1, 2, 3]);

    harness.cluster.down.remove(&4);
    harness.advance(15_000);
    assert_eq!(shown(&mut harness), [1, 2, 3, 4]);
}

#[test]
fn a_failure_keeps_its_cause_and_loses_the_address() {
    for (error, expected) in [
        ("kafka:9001: Connection refused (os error 111)", "connection refused"),
        (
            "[::1]:9001: it speaks TLS there: security.protocol=SSL",
            "it speaks TLS there: security.protocol=SSL",
        ),
        ("TLS: it ends", "TLS: it ends"),
        ("no answer in time", "no answer in time"),
    ] {
        let mut poller = ClusterPoller::new(20);
        let call = poller.poll(0).requests.remove(0);
        poller.on_result(
            10,
            call.id,
            ClientRequestResult::Failed(ClientRequestError::connection_failed(error)),
        );
        assert_eq!(poller.bootstrap_error, Some(ClientRequestError::connection_failed(expected)));
    }
}

#[test]
fn a_responding_broker_without_partitions_is_running() {
    let mut harness = PollerHarness::new(FakeCluster::with_partitions(3, 0), 20);
    harness.advance(3_000);
    let states: Vec<BrokerState> =
        harness.view(None).brokers.into_iter().map(|card| card.state).collect();
    assert_eq!(states, [BrokerState::Running, BrokerState::Running, BrokerState::Running]);
}

#[test]
fn the_data_of_a_watched_predicate_is_polled_at_once_and_often() {
    let mut harness = PollerHarness::new(FakeCluster::new(3), 20);
    harness.advance(5_000);
    let predicate =
        |id, text: &str| AwaitedPredicate { id, predicate: text.parse().expect("a predicate") };
    let start = |harness: &mut PollerHarness| harness.view(None).rows.rows[0].replicas[0].log_start;
    assert_eq!(start(&mut harness), 10);
    harness.cluster.start = 49;
    harness.advance(5_000);
    assert_eq!(start(&mut harness), 10, "no predicate needs it");
    harness.predicates = vec![predicate(1, "log-start orders-0 = 49")];
    harness.poller.set_scope(harness.scope());
    assert!(
        !harness.poller.has_polled_scope(&harness.scope()),
        "the poller waits for the response"
    );
    harness.advance(100);
    assert!(harness.poller.has_polled_scope(&harness.scope()));
    assert_eq!(start(&mut harness), 49);
    harness.cluster.start = 60;
    harness.advance(2_500);
    assert_eq!(start(&mut harness), 60, "it is polled while a caller waits");
    // The same predicate with a new id is polled again: earlier responses do not count.
    harness.cluster.start = 70;
    harness.predicates = vec![predicate(2, "log-start orders-0 = 49")];
    harness.advance(100);
    assert_eq!(start(&mut harness), 70);
    // Only brokers with a replica are asked.
    harness.cluster.requests.clear();
    harness.predicates = vec![predicate(3, "log-start orders-0 = 70")];
    harness.poller.set_scope(harness.scope());
    let requested = harness.poller.poll(harness.now_ms).requests;
    let earliest = |call: &&OutgoingClientRequest| matches!(&call.request, Request::ListOffsets(request) if request.topics[0].partitions[0].timestamp == -2);
    let mut of: Vec<DestinationBroker> =
        requested.iter().filter(earliest).map(|call| call.to).collect();
    of.sort_unstable();
    assert_eq!(
        of,
        [DestinationBroker::Broker(BrokerId(1)), DestinationBroker::Broker(BrokerId(2))]
    );
}

#[test]
#[ignore = "slow"]
fn a_large_cluster_costs_no_more_than_the_budget() {
    let mut harness = PollerHarness::new(FakeCluster::new(100), 20);
    harness.advance(30_000);
    let in_view = harness
        .view(None)
        .rows
        .rows
        .iter()
        .take(40)
        .filter(|row| row.high_watermark.is_some())
        .count();
    assert_eq!(in_view, 40, "what is in view is known");
    let requested = harness.cluster.requests.len();
    assert!((300..=660).contains(&requested), "{requested} requests in 30 s");
    for from_ms in (1_000..28_000).step_by(500) {
        let window = from_ms..from_ms + 3_000;
        let requested =
            harness.cluster.requests.iter().filter(|(at_ms, _)| window.contains(at_ms)).count();
        assert!(requested <= 120, "{requested} requests in 3 s from {from_ms} ms on");
    }
}

#[test]
#[ignore = "slow"]
fn a_large_cluster_opens_within_three_seconds() {
    let mut harness = PollerHarness::new(FakeCluster::with_partitions(100, 5_000), 20);
    let request = ViewRequest { row_count: 20, ..ViewRequest::default() };
    harness.observer.view(&request);
    harness.advance(3_000);
    let view = harness.observer.view(&request);
    assert!(view.brokers.iter().all(|card| card.state == BrokerState::Running));
    let is_known = |row: &PartitionRow| {
        row.replicas
            .iter()
            .all(|copy| copy.log_end == Some(if copy.behind == 0 { 100 } else { 98 }))
    };
    assert!(
        view.rows.rows.len() == 20 && view.rows.rows.iter().all(is_known),
        "{:?}",
        view.rows.rows
    );
    // New data in view does not wait for repeated requests.
    harness.advance(30_000);
    let next = ViewRequest { first_row: 2_000, ..request };
    harness.observer.view(&next);
    harness.advance(500);
    let rows = harness.observer.view(&next).rows.rows;
    assert!(rows.iter().all(is_known), "{rows:?}");
}

#[test]
fn group_lag_is_polled_when_groups_come_into_view() {
    let mut cluster = FakeCluster::with_partitions(10, 1_000);
    cluster.groups =
        (0..200).map(|number| (format!("readers-{number:03}"), (number * 4, 30))).collect();
    let names: Vec<Arc<str>> = cluster.groups.keys().map(|name| Arc::from(name.as_str())).collect();
    let mut harness = PollerHarness::new(cluster, 20);
    harness.advance(5_000);
    for window in [&names[..20], &names[150..170]] {
        harness.groups = Some(window.to_vec());
        harness.advance(4_000);
        let lags: Vec<Measured> =
            window.iter().map(|name| harness.observer.group_lag(name)).collect();
        assert_eq!(lags, [Measured::Current(70); 20]);
    }
    harness.advance(12_000);
    let stale = harness.observer.group_lag(&names[0]);
    assert_matches!(stale, Measured::Old { value: 70, age_ms: Some(12_000..20_000) });
    assert_eq!(harness.observer.group_lag(&names[100]), Measured::Awaited, "it was not polled");
    // Its committed offset is known, and the log end offset is not: no lag is invented.
    let last = &names[199];
    let now_ms = harness.now_ms;
    // The 200th group of ten brokers.
    let coordinator = BrokerId(1);
    let requested = m::OffsetFetchRequest::default().with_groups(vec![
        OffsetFetchRequestGroup::default()
            .with_group_id(m::GroupId(StrBytes::from_string(last.to_string()))),
    ]);
    let Response::OffsetFetch(response) = harness.cluster.committed(&requested) else {
        unreachable!("it answers so")
    };
    harness.poller.remote.on_offset_fetch(now_ms, coordinator, &[], &response);
    harness.feed.report_changes(
        &mut harness.poller,
        &mut harness.observer,
        now_ms,
        1_700_000_000_000,
    );
    assert!(harness.observer.group_lag(last).is_pending());
}

#[test]
fn a_small_idle_cluster_is_polled_rarely() {
    let mut harness = PollerHarness::new(FakeCluster::new(3), 20);
    harness.advance(60_000);
    harness.cluster.requests.clear();
    harness.advance(60_000);
    let per_second = harness.cluster.requests.len() as f64 / 60.0;
    assert!(per_second < 6.0, "{per_second} requests a second");
}

#[test]
fn only_a_continuous_poller_waits_for_zookeeper_and_its_brokers_stay_alive() {
    let mut harness =
        PollerHarness::new(FakeCluster { has_settings: true, ..FakeCluster::new(3) }, 20);
    harness.poller.on_api_versions(BrokerId(1), &BTreeMap::new());
    harness.advance(10_000);
    let PollerHarness { mut poller, mut cluster, now_ms, .. } = harness;
    let reason = |poller: &ClusterPoller, kind| {
        poller.missing_data().into_iter().find(|data| data.kind == kind).map(|data| data.reason)
    };

    let settings = AttachedClusterDataKind::Settings;
    assert!(cluster.requests.iter().all(|(_, api)| *api != ApiKey::DescribeConfigs));
    assert!(reason(&poller, settings).expect("a reason").ends_with("are not checked"));
    assert_eq!(reason(&poller, AttachedClusterDataKind::Quorum), None);

    poller.scope.is_continuous = true;
    let mut unanswered = Vec::new();
    for now_ms in (now_ms..now_ms + 50_000).step_by(100) {
        for call in poller.poll(now_ms).requests {
            match call.request {
                Request::DescribeConfigs(_) => unanswered.push(call),
                _ => poller.on_result(now_ms, call.id, cluster.respond(now_ms, &call)),
            }
        }
    }
    assert_eq!((unanswered.len(), poller.responding.len()), (1, 3));
    assert!(reason(&poller, settings).expect("a reason").ends_with("ZooKeeper may be down"));

    poller.on_result(now_ms + 50_000, unanswered[0].id, cluster.respond(now_ms, &unanswered[0]));
    assert_eq!(reason(&poller, settings), None);
}

#[test]
fn without_a_confirmed_controller_a_broker_that_keeps_refusing_connections_leads_nothing() {
    let denied = [(ApiKey::DescribeQuorum, ErrorCode::ClusterAuthorizationFailed)].into();
    for (name, cluster, leaderless) in [
        ("denied", FakeCluster { refused: denied, ..FakeCluster::new(3) }, 1),
        ("ZooKeeper", FakeCluster { named_controller: 2, ..FakeCluster::new(3) }, 1),
        ("confirmed", FakeCluster { controller: Some(1), ..FakeCluster::new(3) }, 0),
    ] {
        let mut harness = PollerHarness::new(cluster, 20);
        let count =
            |harness: &PollerHarness| ClusterMetric::Leaderless.read(&harness.observer).least();
        harness.advance(30_000);
        assert_eq!(count(&harness), Some(0), "{name}");

        harness.cluster.down.insert(2);
        harness.advance(14_000);
        assert_eq!(count(&harness), Some(0), "{name}");
        harness.advance(10_000);
        assert_eq!(count(&harness), Some(leaderless), "{name}");
        assert_ne!(harness.observer.active_controller(), Some(BrokerId(2)), "{name}");

        harness.cluster.down.clear();
        harness.advance(15_000);
        assert_eq!(count(&harness), Some(0), "{name}");
    }
}
