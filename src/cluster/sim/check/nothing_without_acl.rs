//! NothingWithoutAcl: with an authorizer, a client without an ACL neither writes nor reads a record
//! (KIP-11, `StandardAuthorizer`).
//!
//! Checked on copies of the brokers when the cluster is idle, so that it does not affect the run.

use crate::check::InvariantViolation;
use crate::world::{SimBroker, SimProcessState, World};
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::{FetchRequest, ProduceRequest, TopicName};
use kafka_protocol::protocol::StrBytes;
use kafkarium_engine::broker::Broker;
use kafkarium_engine::observe::BrokerSnapshotScope;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::PartitionId;
use kafkarium_protocol::records::BatchBuilder;

const RULE: &str = "NothingWithoutAcl";

/// The last version with topic names.
const VERSION: i16 = 12;
const FETCH_MAX_BYTES: i32 = 1 << 20;

/// After healing: no partition is open to clients without ACLs.
pub(super) fn check_final(world: &World) -> Result<(), InvariantViolation> {
    for (id, node) in world.nodes.iter().filter(|(_, node)| node.power == SimProcessState::On) {
        let Some(broker) = node.broker.as_ref().filter(|broker| broker.serves_clients()) else {
            continue;
        };
        let led = led_partitions(broker);
        if led.is_empty() {
            continue;
        }

        let refused = count_denied_probes(world, node, &led);
        if refused < 2 * led.len() {
            let what = format!(
                "broker {id} refuses a stranger {refused} times that reads and writes {} \
                 partitions",
                led.len()
            );
            return Err(InvariantViolation::new(RULE, what));
        }
    }
    Ok(())
}

/// The partitions that a broker leads, with their topics' names and the offsets at which they
/// start.
fn led_partitions(broker: &Broker) -> Vec<(PartitionId, String, i64)> {
    let replicas = broker.replica_manager().snapshot(&BrokerSnapshotScope::default());
    let led = replicas
        .into_iter()
        .filter(|replica| broker.leader_log_cleanup_progress(replica.partition).is_some());
    let named = led.filter_map(|replica| {
        let topic = broker.metadata_image().topics.get(&replica.partition.topic)?;
        Some((replica.partition, topic.name.clone(), replica.log_start))
    });
    named.collect()
}

/// How many requests of a client without ACLs are refused: one read and one write per partition.
fn count_denied_probes(
    world: &World,
    node: &SimBroker,
    led: &[(PartitionId, String, i64)],
) -> usize {
    let name = |name: &str| TopicName(StrBytes::from_string(name.to_owned()));
    let records = BatchBuilder::new()
        .with_keyless_record(1, b"a stranger's")
        .build()
        .expect("a batch")
        .to_bytes();

    let read = led.iter().map(|(id, topic, start)| {
        let partition =
            FetchPartition::default().with_partition(id.partition).with_fetch_offset(*start);
        let partition = partition.with_partition_max_bytes(FETCH_MAX_BYTES);
        FetchTopic::default().with_topic(name(topic)).with_partitions(vec![partition])
    });
    let written = led.iter().map(|(id, topic, _)| {
        let data = PartitionProduceData::default()
            .with_index(id.partition)
            .with_records(Some(records.clone()));
        TopicProduceData::default().with_name(name(topic)).with_partition_data(vec![data])
    });

    let fetch = FetchRequest::default().with_max_bytes(FETCH_MAX_BYTES).with_topics(read.collect());
    let produce = ProduceRequest::default()
        .with_acks(1)
        .with_timeout_ms(1_000)
        .with_topic_data(written.collect());
    let requests = vec![(VERSION, Request::Fetch(fetch)), (VERSION, Request::Produce(produce))];

    let is_denied = |error: ErrorCode| error == ErrorCode::TopicAuthorizationFailed;
    let count = |response: Response| match response {
        Response::Fetch(reply) => {
            let partitions = reply.topics.iter().flat_map(|topic| &topic.partitions);
            partitions
                .filter(|partition| is_denied(partition.error) && partition.records.is_empty())
                .count()
        }
        Response::Produce(produced) => {
            let partitions = produced.responses.iter().flat_map(|topic| &topic.partition_responses);
            partitions
                .filter(|partition| is_denied(ErrorCode::from_code(partition.error_code)))
                .count()
        }
        _ => 0,
    };
    node.responses_if_unauthorized(world.now, requests).into_iter().map(count).sum()
}
