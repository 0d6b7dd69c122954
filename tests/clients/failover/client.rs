//! The requests of a series. The client repeats no change, so that each answer is the broker's
//! first.

use crate::clusters::{BROKERS, FailoverCluster};
use kafka_protocol::messages::alter_partition_reassignments_request::{
    ReassignablePartition, ReassignableTopic,
};
use kafka_protocol::messages::create_topics_request::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig,
};
use kafka_protocol::messages::delete_topics_request::DeleteTopicState;
use kafka_protocol::messages::describe_topic_partitions_request::TopicRequest;
use kafka_protocol::messages::describe_topic_partitions_response::DescribeTopicPartitionsResponsePartition as Partition;
use kafka_protocol::messages::elect_leaders_request::TopicPartitions;
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::{
    AlterPartitionReassignmentsRequest, BrokerId, CreateTopicsRequest, DeleteTopicsRequest,
    DescribeTopicPartitionsRequest, ElectLeadersRequest, ListPartitionReassignmentsRequest,
    MetadataRequest, ProduceRequest, TopicName,
};
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::records::BatchBuilder;
use std::collections::BTreeSet;

const TIMEOUT_MS: i32 = 30_000;
/// How many polls a cluster may take to become stable.
const POLLS_MAX: usize = 200;

/// The election types of ElectLeaders, with their codes.
#[derive(Debug, Clone, Copy)]
pub(crate) enum ElectionType {
    Preferred = 0,
    Unclean = 1,
}

/// Changes a cluster, and describes the results. A change applies to each topic, and returns its
/// line of the answers.
pub(crate) struct AdminClient<'a> {
    cluster: &'a mut dyn FailoverCluster,
    topics: Vec<TopicName>,
    /// The brokers that run.
    pub(crate) running: Vec<i32>,
    /// The partitions whose last change was a reassignment.
    reassigned: BTreeSet<i32>,
}

fn to_broker_ids(ids: &[i32]) -> Vec<BrokerId> {
    ids.iter().copied().map(BrokerId).collect()
}

fn format_ids(ids: &[BrokerId]) -> String {
    if ids.is_empty() { "-".to_owned() } else { ids.iter().map(|id| id.0.to_string()).collect() }
}

fn format_id_set(mut ids: Vec<BrokerId>) -> String {
    ids.sort();
    format_ids(&ids)
}

/// The error codes of partitions, in the order of their topics and numbers.
fn format_errors<'a>(errors: impl Iterator<Item = (&'a TopicName, i32, i16)>) -> String {
    let mut errors: Vec<_> = errors.collect();
    errors.sort();
    format!("errors {:?}", Vec::from_iter(errors.iter().map(|(.., code)| code)))
}

impl AdminClient<'_> {
    pub(crate) fn new(cluster: &mut dyn FailoverCluster) -> AdminClient<'_> {
        AdminClient {
            cluster,
            topics: Vec::new(),
            running: BROKERS.to_vec(),
            reassigned: BTreeSet::new(),
        }
    }

    fn send(&mut self, request: Request) -> Response {
        self.cluster.send(self.running[0], request)
    }

    pub(crate) fn create_topic(
        &mut self,
        name: String,
        assignment: &[&[i32]],
        min_isr: u8,
        is_unclean: bool,
    ) {
        let settings = [
            ("min.insync.replicas", min_isr.to_string()),
            ("unclean.leader.election.enable", is_unclean.to_string()),
        ];
        let configs = settings.map(|(key, value)| {
            CreatableTopicConfig::default().with_name(key.into()).with_value(Some(value.into()))
        });
        let assignments = (0..).zip(assignment).map(|(number, replicas)| {
            CreatableReplicaAssignment::default()
                .with_partition_index(number)
                .with_broker_ids(to_broker_ids(replicas))
        });
        let topic = CreatableTopic::default()
            .with_name(TopicName(name.into()))
            .with_num_partitions(-1)
            .with_replication_factor(-1)
            .with_assignments(assignments.collect())
            .with_configs(configs.to_vec());
        self.topics.push(topic.name.clone());
        let response = self
            .send(Request::CreateTopics(CreateTopicsRequest::default().with_topics(vec![topic])));
        let Response::CreateTopics(response) = response else { unreachable!() };
        assert_eq!(response.topics[0].error_code, 0, "{response:?}");
    }

    pub(crate) fn delete_topics(&mut self) {
        let topics =
            self.topics.drain(..).map(|name| DeleteTopicState::default().with_name(Some(name)));
        let request = DeleteTopicsRequest::default()
            .with_topics(topics.collect())
            .with_timeout_ms(TIMEOUT_MS);
        self.send(Request::DeleteTopics(request));
    }

    /// `verb` is `kill`, `stop` or `start`.
    pub(crate) fn control_broker(&mut self, verb: &str, id: i32) -> String {
        self.cluster.control_node(verb, id);
        self.running.retain(|running| *running != id);
        self.running.extend((verb == "start").then_some(id));
        format!("{verb} {id}")
    }

    pub(crate) fn restart_controller(&mut self, id: i32) -> String {
        self.cluster.control_node("kill", id);
        self.cluster.control_node("start", id);
        // Only a controller answers this.
        self.send(
            Request::ListPartitionReassignments(ListPartitionReassignmentsRequest::default()),
        );
        "restart controller".to_owned()
    }

    pub(crate) fn elect_leaders(
        &mut self,
        election: ElectionType,
        partition_count: usize,
    ) -> String {
        let partitions: Vec<i32> = (0..).take(partition_count).collect();
        let topics = self.topics.iter().map(|name| {
            TopicPartitions::default().with_topic(name.clone()).with_partitions(partitions.clone())
        });
        let request = ElectLeadersRequest::default()
            .with_election_type(election as i8)
            .with_topic_partitions(Some(topics.collect()));
        let Response::ElectLeaders(response) = self.send(Request::ElectLeaders(request)) else {
            unreachable!()
        };
        let errors = response.replica_election_results.iter().flat_map(|topic| {
            topic
                .partition_result
                .iter()
                .map(|result| (&topic.topic, result.partition_id, result.error_code))
        });
        format!("elect {election:?}: {}", format_errors(errors))
    }

    /// Every second call for a partition cancels instead, because a new target during a
    /// reassignment is a listed difference.
    pub(crate) fn reassign(&mut self, partition: i32, replicas: &[i32]) -> String {
        let cancels = self.reassigned.remove(&partition);
        self.reassigned.extend((!cancels).then_some(partition));
        let replicas = (!cancels).then(|| to_broker_ids(replicas));
        let target = ReassignablePartition::default()
            .with_partition_index(partition)
            .with_replicas(replicas.clone());
        let topics = self.topics.iter().map(|name| {
            ReassignableTopic::default()
                .with_name(name.clone())
                .with_partitions(vec![target.clone()])
        });
        let request = AlterPartitionReassignmentsRequest::default().with_topics(topics.collect());
        let response = self.send(Request::AlterPartitionReassignments(request));
        let Response::AlterPartitionReassignments(response) = response else { unreachable!() };
        let errors = response
            .responses
            .iter()
            .map(|topic| (&topic.name, partition, topic.partitions[0].error_code));
        let target = replicas.as_deref().map_or("cancel".to_owned(), format_ids);
        format!("reassign {partition} {target}: {}", format_errors(errors))
    }

    /// Waits until the cluster is stable. Returns the state of each partition, and the result of a
    /// write with `acks=all`.
    pub(crate) fn describe_and_write(&mut self) -> Vec<String> {
        if self.running.is_empty() {
            // No broker is left that could report the fencing of the last one.
            self.cluster.wait_for_session_timeout();
            return Vec::new();
        }
        let lines = self.wait_until_stable().into_iter().map(|(topic, state)| {
            let write = self.write(&topic, &state);
            format!(
                " {}-{} leader {} epoch {} replicas {} isr {} elr {} last {} write {write}",
                topic.0,
                state.partition_index,
                state.leader_id.0,
                state.leader_epoch,
                format_ids(&state.replica_nodes),
                format_id_set(state.isr_nodes),
                format_id_set(state.eligible_leader_replicas.unwrap_or_default()),
                format_id_set(state.last_known_elr.unwrap_or_default()),
            )
        });
        lines.collect()
    }

    /// The offset of a new record, which shows how many have survived, or the error.
    fn write(&mut self, topic: &TopicName, state: &Partition) -> String {
        let batch =
            BatchBuilder::new().with_keyless_record(-1, b"record").build().expect("a batch");
        let data = PartitionProduceData::default()
            .with_index(state.partition_index)
            .with_records(Some(batch.to_bytes()));
        let topic =
            TopicProduceData::default().with_name(topic.clone()).with_partition_data(vec![data]);
        let request = ProduceRequest::default()
            .with_acks(-1)
            .with_timeout_ms(TIMEOUT_MS)
            .with_topic_data(vec![topic]);
        let broker = if state.leader_id.0 < 0 { self.running[0] } else { state.leader_id.0 };
        let Response::Produce(response) = self.cluster.send(broker, Request::Produce(request))
        else {
            unreachable!()
        };
        let result = &response.responses[0].partition_responses[0];
        match ErrorCode::from_code(result.error_code) {
            ErrorCode::None => result.base_offset.to_string(),
            error => error.name().to_owned(),
        }
    }

    /// Waits until all brokers describe the same partitions twice, with every running replica in
    /// sync.
    fn wait_until_stable(&mut self) -> Vec<(TopicName, Partition)> {
        let mut previous = None;
        for _ in 0..POLLS_MAX {
            self.cluster.wait_for_next_poll();
            let mut views: Vec<_> =
                self.running.clone().into_iter().map(|id| self.describe_if_in_sync(id)).collect();
            if views.iter().all(|view| *view == previous)
                && let Some(stable) = previous
            {
                return stable;
            }
            previous = views.swap_remove(0);
        }
        panic!("{:?} do not become stable on the brokers {:?}", self.topics, self.running);
    }

    fn describe_if_in_sync(&mut self, broker: i32) -> Option<Vec<(TopicName, Partition)>> {
        let response = self.cluster.send(broker, Request::Metadata(MetadataRequest::default()));
        let Response::Metadata(metadata) = response else { unreachable!() };
        if metadata.brokers.len() != self.running.len() {
            return None;
        }
        let topics = self.topics.iter().map(|name| TopicRequest::default().with_name(name.clone()));
        let request = DescribeTopicPartitionsRequest::default().with_topics(topics.collect());
        let response = self.cluster.send(broker, Request::DescribeTopicPartitions(request));
        let Response::DescribeTopicPartitions(response) = response else { unreachable!() };
        let mut partitions = Vec::new();
        for topic in response.topics {
            let name = topic.name.filter(|_| topic.error_code == 0)?;
            partitions.extend(topic.partitions.into_iter().map(|state| (name.clone(), state)));
        }
        let is_in_sync = |(_, state): &(TopicName, Partition)| {
            state.leader_id.0 < 0
                || state
                    .replica_nodes
                    .iter()
                    .all(|id| self.running.contains(&id.0) == state.isr_nodes.contains(id))
        };
        partitions.iter().all(is_in_sync).then_some(partitions)
    }
}
