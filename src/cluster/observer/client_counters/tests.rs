//! What the counters report of the requests and responses on a connection.

use super::*;
use bytes::Bytes;
use kafka_protocol::messages::fetch_request::FetchTopic;
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::produce_response::{PartitionProduceResponse, TopicProduceResponse};
use kafka_protocol::messages::{HeartbeatRequest, TopicName};
use kafka_protocol::protocol::StrBytes;
use kafkarium_engine::controller::image::TopicImage;
use kafkarium_engine::controller::record::PartitionState;
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::fetch::FetchReplyPartition;
use uuid::Uuid;

const ORDERS: TopicId = TopicId(Uuid::from_u128(7));
const CONNECTION: ConnectionId = ConnectionId(1);

fn image() -> MetadataImage {
    let mut image = MetadataImage::default();
    image.topic_ids.insert("orders".to_owned(), ORDERS);
    let topic = TopicImage { name: "orders".to_owned(), id: ORDERS, partitions: BTreeMap::new() };
    image.topics.insert(ORDERS, Arc::new(topic));
    image
}

fn header(api: ApiKey) -> RequestHeader {
    RequestHeader {
        api,
        version: 9,
        correlation_id: 1,
        client_id: Some("shop".to_owned()),
        client_host: None,
    }
}

fn name() -> TopicName {
    TopicName(StrBytes::from_static_str("orders"))
}

fn batch(records: i32) -> Batch {
    let header = BatchHeader::parse(&[0; HEADER_SIZE]);
    let header = BatchHeader { record_count: records, base_timestamp: 5_000, ..header };
    Batch::from_parts(header, Bytes::from_static(b"0123456789"))
}

/// A request that writes this many records to each partition.
fn produce(records: &[i32]) -> Request {
    let partition = |(index, records): (i32, &i32)| {
        PartitionProduceData::default()
            .with_index(index)
            .with_records(Some(batch(*records).to_bytes()))
    };
    let partitions = (0..).zip(records).map(partition).collect();
    let topic = TopicProduceData::default().with_name(name()).with_partition_data(partitions);
    Request::Produce(ProduceRequest::default().with_topic_data(vec![topic]))
}

fn produced(codes: &[i16]) -> Response {
    let partitions = codes
        .iter()
        .map(|code| PartitionProduceResponse::default().with_error_code(*code))
        .collect();
    let topic =
        TopicProduceResponse::default().with_name(name()).with_partition_responses(partitions);
    Response::Produce(ProduceResponse::default().with_responses(vec![topic]))
}

fn request_key(token: u64) -> RequestKey {
    RequestKey { connection: CONNECTION, token: RequestToken(token) }
}

fn at(ms: u64) -> Instant {
    Instant::from_millis(ms)
}

/// The wall clock is the cluster's clock here.
fn context(image: &MetadataImage, ms: u64) -> ResponseContext<'_> {
    let wall_ms = ms.cast_signed();
    ResponseContext { broker: BrokerId(1), image, now: at(ms), wall_ms, repeated: &[] }
}

#[test]
fn an_account_gets_each_batch_once_with_its_age_and_the_errors() {
    let mut counters = ClientTrafficCounters::default();
    let image = image();
    let Request::Produce(request) = produce(&[10, 20]) else { unreachable!("it produces") };
    let request = Request::Produce(request.with_acks(1));
    let mut write = |token, codes: &[i16], cx| {
        counters.on_request(request_key(token), &header(ApiKey::Produce), &request, &image, at(1));
        counters.on_response(request_key(token), Some(&produced(codes)), cx).is_first_write
    };

    assert!(write(1, &[0, 6], context(&image, 5_004)));
    let repeated = &[PartitionId::new(ORDERS, 0)];
    assert!(!write(2, &[0, 0], ResponseContext { repeated, ..context(&image, 8_200) }));

    let report = counters.on_connection_closed(CONNECTION).expect("it has written");
    let ConnectionWrites { totals, has_future_timestamps, .. } = *report.writes.expect("writes");
    assert_eq!((totals.acked, &totals.acks), (30, &[Acks::Leader].into()));
    assert_eq!(totals.errors, [(6, ErrorTotal { count: 1, last_wall_ms: 5_004 })].into());
    assert_eq!(totals.latency.longest().map(|peak| peak.latency_ms), Some(3_200));
    assert_eq!((totals.latency.slow_records(), has_future_timestamps), (30, false));
}

#[test]
fn acknowledged_records_count_in_any_order_of_responses() {
    let mut client_counters = ClientTrafficCounters::default();
    let image = image();
    for (token, records) in [(1, [10, 20]), (2, [3, 4])] {
        client_counters.on_request(
            request_key(token),
            &header(ApiKey::Produce),
            &produce(&records),
            &image,
            at(1),
        );
    }
    assert!(client_counters.take_reports(at(2))[0].flows.is_empty(), "nothing is written yet");
    client_counters.on_response(request_key(2), Some(&produced(&[0, 0])), context(&image, 3));
    client_counters.on_response(request_key(1), Some(&produced(&[0, 6])), context(&image, 4));
    let report = client_counters.take_reports(at(5));
    let flow = report[0].flows[&(ORDERS, TopicTrafficDirection::Writes)];
    assert_eq!(
        (report.len(), flow.records, flow.at, flow.timestamp_ms),
        (1, 17, Some(at(4)), 5_000)
    );
    assert_eq!(flow.bytes, 3 * batch(1).size() as u64);
    assert_eq!(&*report[0].identity.client_id, "shop");
    assert!(client_counters.take_reports(at(6)).is_empty(), "nothing is reported twice");
    client_counters.on_request(
        request_key(3),
        &header(ApiKey::Produce),
        &produce(&[5]),
        &image,
        at(7),
    );
    client_counters.on_response(request_key(3), None, context(&image, 7));
    assert_eq!(
        client_counters.take_reports(at(8))[0].flows[&(ORDERS, TopicTrafficDirection::Writes)]
            .records,
        5,
        "acks=0"
    );
}

#[test]
fn readers_are_known_before_there_is_anything_to_read() {
    let mut client_counters = ClientTrafficCounters::default();
    let image = image();
    let fetch = Request::Fetch(
        FetchRequest::default().with_topics(vec![FetchTopic::default().with_topic(name())]),
    );
    let send_fetch = |client_counters: &mut ClientTrafficCounters, ms| {
        client_counters.on_request(request_key(ms), &header(ApiKey::Fetch), &fetch, &image, at(ms))
    };
    send_fetch(&mut client_counters, 1);
    assert_eq!(
        client_counters.take_reports(at(2))[0].flows[&(ORDERS, TopicTrafficDirection::Reads)],
        ConnectionTopicTraffic::default()
    );
    send_fetch(&mut client_counters, 3);
    assert!(client_counters.take_reports(at(4)).is_empty(), "that is known");
    send_fetch(&mut client_counters, 2 + IDLE_REPORT_MS);
    assert_eq!(client_counters.take_reports(at(3 + IDLE_REPORT_MS)).len(), 1, "it is still there");
    let partition = FetchReplyPartition {
        records: vec![batch(4), batch(6)],
        ..FetchReplyPartition::from_error(0, ErrorCode::None)
    };
    let topic = FetchReplyTopic {
        name: "orders".to_owned(),
        id: TopicId::NONE,
        partitions: vec![partition],
    };
    let reply = ClientFetchResponse {
        topics: vec![topic],
        ..ClientFetchResponse::from_error(ErrorCode::None)
    };
    client_counters.on_response(
        request_key(5),
        Some(&Response::Fetch(reply)),
        context(&image, 20_000),
    );
    send_fetch(&mut client_counters, 26_000);
    let report = client_counters.take_reports(at(26_000));
    assert_eq!(
        (report[0].flows[&(ORDERS, TopicTrafficDirection::Reads)].records, report[0].pause_ms),
        (10, 6_000)
    );
}

#[test]
fn a_change_of_the_read_replica_is_reported() {
    let mut client_counters = ClientTrafficCounters::default();
    let mut image = image();
    let state = PartitionState {
        replicas: vec![BrokerId(1), BrokerId(3)],
        isr: vec![BrokerId(1), BrokerId(3)],
        elr: Vec::new(),
        last_known_elr: Vec::new(),
        adding: Vec::new(),
        removing: Vec::new(),
        leader: Some(BrokerId(1)),
        leader_epoch: 4,
        partition_epoch: 4,
        is_recovering: false,
        last_in_sync: Vec::new(),
        damaged: Vec::new(),
    };
    let partitions = [(0, Arc::new(state))].into_iter().collect();
    let topic = TopicImage { name: "orders".to_owned(), id: ORDERS, partitions };
    image.topics.insert(ORDERS, Arc::new(topic));
    let fetch = Request::Fetch(
        FetchRequest::default().with_topics(vec![FetchTopic::default().with_topic(name())]),
    );
    client_counters.on_request(request_key(1), &header(ApiKey::Fetch), &fetch, &image, at(1));
    let mut respond = |preferred_read_replica: Option<BrokerId>, records: Vec<Batch>| {
        let blank = FetchReplyPartition::from_error(0, ErrorCode::None);
        let partitions = vec![FetchReplyPartition { preferred_read_replica, records, ..blank }];
        let topic = FetchReplyTopic { name: "orders".to_owned(), id: TopicId::NONE, partitions };
        let reply = ClientFetchResponse {
            topics: vec![topic],
            ..ClientFetchResponse::from_error(ErrorCode::None)
        };
        client_counters.on_response(
            request_key(1),
            Some(&Response::Fetch(reply)),
            context(&image, 2),
        );
        client_counters
            .take_reports(at(3))
            .into_iter()
            .flat_map(|report| report.read_replicas)
            .collect::<Vec<_>>()
    };
    let read_replica = |follower| ReadReplicaChange {
        partition: PartitionId::new(ORDERS, 0),
        leader_epoch: 4,
        follower,
    };
    assert_eq!(respond(None, vec![batch(1)]), [], "it reads from the leader, as all do");
    assert_eq!(respond(Some(BrokerId(3)), Vec::new()), [read_replica(Some(BrokerId(3)))]);
    assert_eq!(respond(Some(BrokerId(3)), Vec::new()), [], "that is known");
    assert_eq!(respond(None, vec![batch(1)]), [read_replica(None)]);
}

#[test]
fn a_closed_connection_is_reported_once_more() {
    let mut client_counters = ClientTrafficCounters::default();
    let image = image();
    let beat =
        HeartbeatRequest::default().with_group_id(StrBytes::from_static_str("billing").into());
    let beat = Request::Heartbeat(beat);
    client_counters.on_request(request_key(1), &header(ApiKey::Heartbeat), &beat, &image, at(1));
    let report = client_counters.on_connection_closed(CONNECTION).expect("it has changed");
    assert_eq!(&*report.identity.group, "billing");
    assert_eq!(client_counters.on_connection_closed(CONNECTION), None);
    assert!(client_counters.take_reports(at(3)).is_empty());
}

/// Fetches a topic that is deleted before the next request.
fn fetch_temporary_topic(
    counters: &mut ClientTrafficCounters,
    connection: ConnectionId,
    number: u64,
) {
    let id = TopicId(Uuid::from_u128(u128::from(number) + 100));
    let mut image = image();
    image.topics.insert(
        id,
        Arc::new(TopicImage { name: "temporary".to_owned(), id, partitions: BTreeMap::new() }),
    );
    let fetch =
        FetchRequest::default().with_topics(vec![FetchTopic::default().with_topic_id(id.0)]);
    let request = RequestKey { connection, token: RequestToken(number) };
    counters.on_request(request, &header(ApiKey::Fetch), &Request::Fetch(fetch), &image, at(1));
}

#[test]
fn without_reports_closed_connections_and_deleted_topics_do_not_accumulate() {
    let mut counters = ClientTrafficCounters::default();
    for number in 2..3_000 {
        fetch_temporary_topic(&mut counters, CONNECTION, number);
        fetch_temporary_topic(&mut counters, ConnectionId(number), number);
        assert!(counters.on_connection_closed(ConnectionId(number)).is_some());
    }
    assert_eq!((counters.connections.len(), counters.changed.len()), (1, 1));
    let open = &counters.connections[&CONNECTION];
    assert!(open.reads.len() <= 2 && open.flows.len() <= 2, "{open:?}");
}
