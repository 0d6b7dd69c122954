//! Tests responses to clients with quotas, and how long their connections are muted.

use crate::group::tests::Cluster;
use crate::observe::EventKind;
use crate::quota::limit::{QuotaLimit, QuotaType};
use kafka_protocol::messages as m;
use kafka_protocol::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::messages::to_str_bytes;
use kafkarium_protocol::records::BatchBuilder;

const TOPIC: &str = "orders";

impl Cluster {
    /// Sets a quota of an entity's, of every other one if it has no name, or removes it.
    fn set_quota(&mut self, (kind, name): (&str, Option<&str>), key: &str, value: Option<f64>) {
        let entity = EntityData::default()
            .with_entity_type(to_str_bytes(kind))
            .with_entity_name(name.map(to_str_bytes));
        let op = OpData::default()
            .with_key(to_str_bytes(key))
            .with_value(value.unwrap_or(0.0))
            .with_remove(value.is_none());
        let entry = EntryData::default().with_entity(vec![entity]).with_ops(vec![op]);
        let alter = m::AlterClientQuotasRequest::default().with_entries(vec![entry]);
        let altered = call!(self, AlterClientQuotas, 1, alter);
        assert_eq!(altered.entries[0].error_code, 0, "{altered:?}");
    }

    /// Writes a record with this many bytes. Returns the throttle time in the response, in
    /// milliseconds.
    fn produce_bytes(&mut self, bytes: usize, acks: i16) -> Option<i32> {
        let batch = BatchBuilder::new()
            .with_keyless_record(1_704_067_200_000, &vec![b'x'; bytes])
            .build()
            .expect("a batch");
        let partition =
            PartitionProduceData::default().with_index(0).with_records(Some(batch.to_bytes()));
        let topic = TopicProduceData::default()
            .with_name(m::TopicName(to_str_bytes(TOPIC)))
            .with_partition_data(vec![partition]);
        let produce = m::ProduceRequest::default()
            .with_acks(acks)
            .with_timeout_ms(1_000)
            .with_topic_data(vec![topic]);
        let token = self.send(9, Request::Produce(produce));
        match self.responses.remove(&token) {
            Some(Response::Produce(produced)) => Some(produced.throttle_time_ms),
            None => None,
            other => panic!("{other:?}"),
        }
    }

    /// Reads from the start. Returns the number of bytes, and the throttle time in the response, in
    /// milliseconds.
    fn fetch_bytes(&mut self) -> (usize, i32) {
        let partition =
            FetchPartition::default().with_partition(0).with_partition_max_bytes(1 << 20);
        let topic = FetchTopic::default()
            .with_topic(m::TopicName(to_str_bytes(TOPIC)))
            .with_partitions(vec![partition]);
        let fetch = m::FetchRequest::default()
            .with_max_bytes(1 << 20)
            .with_session_epoch(-1)
            .with_topics(vec![topic]);
        let reply = call!(self, Fetch, 12, fetch);
        let partitions = reply.topics.iter().flat_map(|topic| &topic.partitions);
        assert!(
            partitions
                .clone()
                .all(|partition| partition.error.is_none() && partition.high_watermark > 0)
        );
        (partitions.map(|partition| partition.records_size()).sum(), reply.throttle_time_ms)
    }

    fn create_throttled(&mut self, version: i16, name: &str, partitions: i32) -> (ErrorCode, i32) {
        let topic = m::create_topics_request::CreatableTopic::default()
            .with_name(m::TopicName(to_str_bytes(name)))
            .with_num_partitions(partitions)
            .with_replication_factor(1);
        let create =
            m::CreateTopicsRequest::default().with_topics(vec![topic]).with_timeout_ms(1_000);
        let created = call!(self, CreateTopics, version, create);
        (ErrorCode::from_code(created.topics[0].error_code), created.throttle_time_ms)
    }
}

#[test]
fn a_producer_beyond_its_quota_waits_and_others_do_not() {
    let mut cluster = Cluster::new();
    assert_eq!(cluster.produce_bytes(100_000, 1), Some(0));
    cluster.set_quota(("client-id", Some("client")), "producer_byte_rate", Some(1_000.0));
    // The usage of ten seconds at once.
    assert_eq!(cluster.produce_bytes(9_000, 1), Some(0));
    assert!(cluster.muted.is_empty());
    let throttle_ms = cluster.produce_bytes(3_000, 1).expect("a response");
    assert!((2_000..2_300).contains(&throttle_ms), "{throttle_ms}");
    assert_eq!(cluster.muted, [u64::try_from(throttle_ms).expect("positive")]);
    let throttled = |cluster: &Cluster| -> Vec<EventKind> {
        cluster
            .events(1)
            .filter(|event| matches!(event, EventKind::ClientThrottled { .. }))
            .cloned()
            .collect()
    };
    let events = throttled(&cluster);
    let [EventKind::ClientThrottled { user, client_id, quota, limit, .. }] = &events[..] else {
        panic!("{events:?}")
    };
    let expected =
        ("ANONYMOUS", "client", QuotaType::ProducerByteRate, QuotaLimit::from_integer(1_000));
    assert_eq!((user.as_str(), client_id.as_str(), *quota, *limit), expected);
    // A producer with acks=0 is muted too, and continued throttling emits no further event.
    assert_eq!(cluster.produce_bytes(1_000, 0), None);
    assert_eq!((cluster.muted.len(), throttled(&cluster).len()), (2, 1));
    cluster.advance(12_000);
    assert_eq!(cluster.produce_bytes(1_000, 1), Some(0));
    cluster.set_quota(("client-id", Some("client")), "producer_byte_rate", None);
    assert_eq!(cluster.produce_bytes(100_000, 1), Some(0));
    assert_eq!(cluster.muted.len(), 2);
}

#[test]
fn a_quota_survives_a_restart() {
    let mut cluster = Cluster::new();
    cluster.set_quota(("user", None), "producer_byte_rate", Some(1_000.0));
    let mut cluster = cluster.restart();
    assert!(cluster.produce_bytes(100_000, 1) > Some(80_000));
}

#[test]
fn a_consumer_beyond_its_quota_gets_its_records_later() {
    let mut cluster = Cluster::new();
    cluster.produce_bytes(8_000, 1);
    cluster.set_quota(("user", Some("ANONYMOUS")), "consumer_byte_rate", Some(1_000.0));
    let (first, throttle_ms) = cluster.fetch_bytes();
    assert!(first > 8_000 && throttle_ms == 0);
    let (second, throttle_ms) = cluster.fetch_bytes();
    assert!(second == 0 && (6_000..6_300).contains(&throttle_ms), "{second} {throttle_ms}");
    assert_eq!(cluster.muted.len(), 1);
    cluster.advance(12_000);
    assert_eq!(cluster.fetch_bytes(), (first, 0));
}

/// Otherwise Kafka's consumers would never progress.
#[test]
fn a_batch_beyond_all_windows_comes_once_nothing_else_does() {
    let mut cluster = Cluster::new();
    cluster.produce_bytes(50_000, 1);
    cluster.set_quota(("user", None), "consumer_byte_rate", Some(1_000.0));
    let (bytes, throttle_ms) = cluster.fetch_bytes();
    assert!(bytes > 50_000 && throttle_ms > 40_000, "{bytes} {throttle_ms}");
    assert_eq!(cluster.fetch_bytes().0, 0);
}

#[test]
fn slow_requests_throttle_their_client_for_at_most_one_window() {
    let mut cluster = Cluster::new();
    assert!(!cluster.broker().needs_request_times());
    cluster.set_quota(("user", None), "request_percentage", Some(10.0));
    assert!(cluster.broker().needs_request_times());
    let metadata = || Request::Metadata(m::MetadataRequest::default());
    let request_metadata = |cluster: &mut Cluster| match cluster.request(12, metadata()) {
        Response::Metadata(response) => response.throttle_time_ms,
        other => panic!("{other:?}"),
    };
    assert_eq!(request_metadata(&mut cluster), 0);
    let now = cluster.now;
    let connection = cluster.connection;
    // 1.02 s of usage in ten seconds.
    cluster.process_mut(1).record_request_time(now, connection, 1_020_000_000);
    assert_eq!(request_metadata(&mut cluster), 200);
    cluster.process_mut(1).record_request_time(now, connection, 5_000_000_000);
    assert_eq!(request_metadata(&mut cluster), 1_000);
    assert_eq!(cluster.muted, [200, 1_000]);
}

/// KIP-599: newer versions are refused, older ones are throttled.
#[test]
fn partitions_beyond_the_quota_are_refused_or_waited_for() {
    let mut cluster = Cluster::new();
    cluster.set_quota(("client-id", None), "controller_mutation_rate", Some(1.0));
    assert_eq!(
        cluster.create_throttled(7, "a", 13),
        (ErrorCode::None, 0),
        "there were permits left"
    );
    let (error, throttle_ms) = cluster.create_throttled(7, "b", 1);
    assert!(
        error == ErrorCode::ThrottlingQuotaExceeded && (1_900..=2_000).contains(&throttle_ms),
        "{error:?} {throttle_ms}"
    );
    let (error, throttle_ms) = cluster.create_throttled(5, "b", 1);
    assert!(error.is_none() && (2_900..=3_000).contains(&throttle_ms), "{error:?} {throttle_ms}");
    assert_eq!(cluster.muted.len(), 2);
    cluster.advance(3_000);
    assert_eq!(cluster.create_throttled(7, "c", 1), (ErrorCode::None, 0));
}
