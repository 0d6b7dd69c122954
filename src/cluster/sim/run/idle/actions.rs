//! What the user of an idle seed does besides faults: single records and admin commands. Each is a
//! few requests whose responses are not awaited, so one that a fault defeats has no effect.
//!
//! Not here: which actions a seed draws (`story.rs`).

use crate::check::cluster_settles::THROTTLED_REPLICAS;
use crate::faults::idle::may_unregister;
use crate::user_actions::{alter_config_request, offset_commit_request, produce_request};
use crate::world::connectivity::{are_connected, find_controller};
use crate::world::{SimFaultInjector, SimProcessState, SimStepOutcome, World};
use kafka_protocol::messages::alter_partition_reassignments_request::{
    ReassignablePartition, ReassignableTopic,
};
use kafka_protocol::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsTopic,
};
use kafka_protocol::messages::{
    AlterPartitionReassignmentsRequest, DeleteRecordsRequest, ElectLeadersRequest,
    InitProducerIdRequest, TransactionalId, UnregisterBrokerRequest,
};
use kafkarium_client::metadata::to_topic_name;
use kafkarium_command::values::join_ids;
use kafkarium_engine::{group, txn};
use kafkarium_protocol::codec::Request;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::messages::to_str_bytes;
use kafkarium_protocol::records::BatchBuilder;
use kafkarium_protocol::requests::{
    BROKER_RESOURCE, GROUP_KEY, TOPIC_RESOURCE, TRANSACTION_KEY, find_coordinator_request,
};
use std::fmt;

/// The timeout of requests and transactions, in milliseconds.
const TIMEOUT_MS: i32 = 5_000;
/// The group and the transactional id of the user.
const CLIENT_NAME: &str = "idle";
/// The setting of brokers that limits throttled replicas.
const THROTTLE_RATE: &str = "leader.replication.throttled.rate";
/// The offset with which DeleteRecords means the high watermark.
const UP_TO_HIGH_WATERMARK: i64 = -1;

/// One record for the only partition of a topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct SingleRecord {
    pub topic: &'static str,
    pub key: u8,
    pub waits_for_all: bool,
    pub has_timestamp: bool,
    /// The id of a new idempotent producer, which writes only this record.
    pub producer_id: Option<i64>,
}

/// An action of the user. Each topic has one partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum IdleAction {
    Produce(SingleRecord),
    /// Sets a setting of a topic, or deletes it.
    Configure {
        topic: &'static str,
        name: &'static str,
        value: Option<String>,
    },
    /// Sets the replication throttle of all brokers, in bytes per second, or deletes it.
    SetThrottleRate(Option<u64>),
    Reassign {
        topic: &'static str,
        to: Vec<BrokerId>,
    },
    ElectPreferred,
    /// Unregisters a broker, running or not, unless a partition could never get a leader again.
    Unregister(BrokerId),
    DeleteRecords {
        topic: &'static str,
    },
    /// Creates the topics of the group and transaction coordinators.
    FindCoordinators,
    CommitOffset {
        topic: &'static str,
    },
    InitTransactions,
    /// Writes a record in a transaction that is never ended.
    AbandonTransaction {
        topic: &'static str,
    },
}

impl IdleAction {
    /// Throttles all replicas of a topic, or none.
    pub(super) fn throttle_replicas(topic: &'static str, is_throttled: bool) -> IdleAction {
        let value = is_throttled.then(|| "*".to_owned());
        IdleAction::Configure { topic, name: THROTTLED_REPLICAS, value }
    }

    /// Sets a topic's `min.insync.replicas`.
    pub(super) fn set_min_isr(topic: &'static str, minimum: usize) -> IdleAction {
        let value = Some(minimum.to_string());
        IdleAction::Configure { topic, name: "min.insync.replicas", value }
    }

    /// Sends the requests of the action; `None` if there is no broker to send them to.
    fn send(&self, world: &mut World) -> Option<()> {
        let (broker, request) = match self {
            IdleAction::Produce(record) => {
                let leader = leader_of(world, record.topic)?;
                (leader, build_produce(world, leader, record))
            }
            IdleAction::Configure { topic, name, value } => {
                let request = alter_config_request(TOPIC_RESOURCE, topic, name, value.as_deref());
                (admin_broker(world)?, Request::IncrementalAlterConfigs(request))
            }
            IdleAction::SetThrottleRate(rate) => {
                let rate = rate.map(|rate| rate.to_string());
                let request =
                    alter_config_request(BROKER_RESOURCE, "", THROTTLE_RATE, rate.as_deref());
                (admin_broker(world)?, Request::IncrementalAlterConfigs(request))
            }
            IdleAction::Reassign { topic, to } => (admin_broker(world)?, build_reassign(topic, to)),
            IdleAction::ElectPreferred => {
                let request = ElectLeadersRequest::default()
                    .with_topic_partitions(None)
                    .with_timeout_ms(TIMEOUT_MS);
                (admin_broker(world)?, Request::ElectLeaders(request))
            }
            IdleAction::Unregister(broker) => {
                if !may_unregister(world, *broker) {
                    return None;
                }
                // A request that waits for a link would arrive in another state.
                let request = UnregisterBrokerRequest::default().with_broker_id(broker.0.into());
                (broker_connected_to_controller(world)?, Request::UnregisterBroker(request))
            }
            IdleAction::DeleteRecords { topic } => {
                (leader_of(world, topic)?, build_delete_records(topic))
            }
            IdleAction::FindCoordinators => {
                let broker = admin_broker(world)?;
                let find = |key_type| {
                    Request::FindCoordinator(find_coordinator_request(key_type, CLIENT_NAME))
                };
                world.send_admin_request(broker, find(GROUP_KEY));
                (broker, find(TRANSACTION_KEY))
            }
            IdleAction::CommitOffset { topic } => {
                let coordinator = group::coordinator_of(world.newest_image()?, CLIENT_NAME)?;
                (coordinator, Request::OffsetCommit(offset_commit_request(CLIENT_NAME, topic)))
            }
            IdleAction::InitTransactions => {
                let coordinator = txn::coordinator_of(world.newest_image()?, CLIENT_NAME)?;
                let request = InitProducerIdRequest::default()
                    .with_transactional_id(Some(transactional_id()))
                    .with_transaction_timeout_ms(TIMEOUT_MS);
                (coordinator, Request::InitProducerId(request))
            }
            IdleAction::AbandonTransaction { topic } => {
                let leader = leader_of(world, topic)?;
                (leader, build_transactional_produce(world, leader, topic)?)
            }
        };

        world.send_admin_request(broker, request);
        Some(())
    }
}

impl SimFaultInjector for IdleAction {
    fn inject(&self, world: &mut World) -> SimStepOutcome {
        world.trace.add_line(world.now, format_args!("the user {self}"));
        if self.send(world).is_some() {
            let label = match self {
                IdleAction::Produce(_) => "single records",
                IdleAction::Unregister(_) => "requests to unregister a broker",
                _ => "other requests of the user",
            };
            *world.counts.entry(label).or_default() += 1;
        }
        SimStepOutcome::default()
    }
}

impl fmt::Display for IdleAction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            IdleAction::Produce(record) => write!(f, "writes a record to {}", record.topic),
            IdleAction::Configure { topic, name, value: Some(value) } => {
                write!(f, "sets {name}={value} for {topic}")
            }
            IdleAction::Configure { topic, name, value: None } => {
                write!(f, "deletes {name} of {topic}")
            }
            IdleAction::SetThrottleRate(Some(rate)) => write!(f, "sets {THROTTLE_RATE}={rate}"),
            IdleAction::SetThrottleRate(None) => write!(f, "deletes {THROTTLE_RATE}"),
            IdleAction::Reassign { topic, to } => write!(f, "moves {topic} to {}", join_ids(to)),
            IdleAction::ElectPreferred => f.write_str("elects the preferred leaders"),
            IdleAction::Unregister(broker) => write!(f, "unregisters broker {broker}"),
            IdleAction::DeleteRecords { topic } => write!(f, "deletes the records of {topic}"),
            IdleAction::FindCoordinators => f.write_str("asks for coordinators"),
            IdleAction::CommitOffset { topic } => write!(f, "commits an offset of {topic}"),
            IdleAction::InitTransactions => f.write_str("initializes a transactional producer"),
            IdleAction::AbandonTransaction { topic } => {
                write!(f, "leaves a transaction open in {topic}")
            }
        }
    }
}

fn leader_of(world: &World, topic: &str) -> Option<BrokerId> {
    world.newest_image()?.topic_by_name(topic)?.partitions.get(&0)?.leader
}

/// The running broker with the newest metadata, which most likely reaches the controller.
fn admin_broker(world: &World) -> Option<BrokerId> {
    let running = world.brokers().filter(|(_, node)| node.power == SimProcessState::On);
    let ends = running
        .filter_map(|(id, node)| Some((node.broker.as_ref()?.metadata_image().end_offset, *id)));
    ends.max().map(|(_, id)| id)
}

fn broker_connected_to_controller(world: &World) -> Option<BrokerId> {
    let controller = find_controller(world)?.config().broker;
    world.brokers().map(|(id, _)| *id).find(|id| are_connected(world, *id, controller))
}

fn transactional_id() -> TransactionalId {
    TransactionalId(to_str_bytes(CLIENT_NAME))
}

/// A record has the time of its leader, because days pass by skewing the brokers' clocks.
fn build_produce(world: &World, leader: BrokerId, record: &SingleRecord) -> Request {
    let mut batch = BatchBuilder::new();
    if let Some(producer_id) = record.producer_id {
        batch = batch.with_producer(producer_id, 0, 0);
    }

    let wall = world.nodes[&leader].wall_time(world.now);
    let timestamp = if record.has_timestamp { wall.0 } else { -1 };
    batch.push(timestamp, Some(&[record.key]), Some(b"record"), &[]);

    let request = produce_request(record.topic, &batch.build().expect("one small record"));
    let acks = if record.waits_for_all { -1 } else { 1 };
    Request::Produce(request.with_acks(acks).with_timeout_ms(TIMEOUT_MS))
}

/// The first record of the producer that the coordinator has for the transactional id; `None` if it
/// has none, or its transaction is open.
fn build_transactional_produce(world: &World, leader: BrokerId, topic: &str) -> Option<Request> {
    let coordinator = txn::coordinator_of(world.newest_image()?, CLIENT_NAME)?;
    let known = world.nodes[&coordinator].broker.as_ref()?.transaction_coordinators().snapshot();
    let producer = known.into_iter().find(|transaction| !transaction.is_open())?.state;

    let mut batch = BatchBuilder::new()
        .with_producer(producer.producer_id, producer.producer_epoch, 0)
        .mark_transactional();
    batch.push(world.nodes[&leader].wall_time(world.now).0, Some(b"open"), Some(b"record"), &[]);

    let request = produce_request(topic, &batch.build().expect("one small record"))
        .with_transactional_id(Some(transactional_id()))
        .with_timeout_ms(TIMEOUT_MS);
    Some(Request::Produce(request))
}

fn build_reassign(topic: &str, to: &[BrokerId]) -> Request {
    let replicas = to.iter().map(|id| id.0.into()).collect();
    let partition = ReassignablePartition::default().with_replicas(Some(replicas));
    let topic = ReassignableTopic::default()
        .with_name(to_topic_name(topic))
        .with_partitions(vec![partition]);
    let request = AlterPartitionReassignmentsRequest::default()
        .with_timeout_ms(TIMEOUT_MS)
        .with_topics(vec![topic]);
    Request::AlterPartitionReassignments(request)
}

fn build_delete_records(topic: &str) -> Request {
    let partition = DeleteRecordsPartition::default().with_offset(UP_TO_HIGH_WATERMARK);
    let topic = DeleteRecordsTopic::default()
        .with_name(to_topic_name(topic))
        .with_partitions(vec![partition]);
    let request =
        DeleteRecordsRequest::default().with_timeout_ms(TIMEOUT_MS).with_topics(vec![topic]);
    Request::DeleteRecords(request)
}
