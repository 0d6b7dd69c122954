//! A consumer after leader changes, and with a preferred read replica.

use super::*;
use crate::{ClientRequestError, ConsumerError, OutgoingClientRequest};
use kafka_protocol::messages::metadata_response::{
    MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
};
use kafka_protocol::messages::offset_for_leader_epoch_response::{
    EpochEndOffset, OffsetForLeaderTopicResult,
};
use kafka_protocol::messages::{MetadataResponse, OffsetForLeaderEpochResponse};
use kafkarium_protocol::fetch::FetchReplyTopic;
use kafkarium_protocol::ids::{CurrentLeaderHint, TopicId};
use kafkarium_protocol::records::BatchBuilder;
use std::assert_matches;

fn partition() -> TopicPartition {
    TopicPartition::new("t", 0)
}

fn metadata(leader: i32, epoch: i32) -> Response {
    let leader = WireBrokerId(leader);
    let partition =
        MetadataResponsePartition::default().with_leader_id(leader).with_leader_epoch(epoch);
    let topic = MetadataResponseTopic::default()
        .with_name(Some(to_topic_name("t")))
        .with_partitions(vec![partition]);
    let topic = topic.with_topic_id(uuid::Uuid::from_u128(7));
    Response::Metadata(MetadataResponse::default().with_topics(vec![topic]))
}

fn fetch_response(part: FetchReplyPartition) -> Response {
    let topic = FetchReplyTopic {
        name: "t".to_owned(),
        id: TopicId(uuid::Uuid::nil()),
        partitions: vec![part],
    };
    let error = ErrorCode::None;
    let topics = vec![topic];
    Response::Fetch(ClientFetchResponse { topics, ..ClientFetchResponse::from_error(error) })
}

fn epoch_end(error: ErrorCode, epoch: i32, end_offset: i64) -> Response {
    let end = EpochEndOffset::default().with_leader_epoch(epoch).with_end_offset(end_offset);
    let end = end.with_partition(0).with_error_code(error.code());
    let topic = OffsetForLeaderTopicResult::default()
        .with_topic(to_topic_name("t"))
        .with_partitions(vec![end]);
    Response::OffsetForLeaderEpoch(OffsetForLeaderEpochResponse::default().with_topics(vec![topic]))
}

fn respond(consumer: &mut Consumer, now_ms: u64, call: &OutgoingClientRequest, response: Response) {
    consumer.on_result(now_ms, call.id, ClientRequestResult::Response(Box::new(response)));
}

/// The only request of a poll.
fn only_request(consumer: &mut Consumer, now_ms: u64) -> OutgoingClientRequest {
    let mut calls = consumer.poll(now_ms).requests;
    assert_eq!(calls.len(), 1, "{calls:?}");
    calls.remove(0)
}

/// The receiver of a request for the end of an epoch: the leader, its epoch, and the epoch in
/// question.
fn requested_epoch(call: &OutgoingClientRequest) -> (DestinationBroker, i32, i32) {
    let Request::OffsetForLeaderEpoch(request) = &call.request else { panic!("{call:?}") };
    let part = &request.topics[0].partitions[0];
    (call.to, part.current_leader_epoch, part.leader_epoch)
}

fn fetch_offset(call: &OutgoingClientRequest) -> i64 {
    let Request::Fetch(request) = &call.request else { panic!("{call:?}") };
    request.topics[0].partitions[0].fetch_offset
}

/// A consumer that has read offsets 0 to 4 from broker 1 in epoch 1, and now knows that broker 2
/// leads in epoch 3, with its request to that broker.
fn consumer_after_election(reset: OffsetResetStrategy) -> (Consumer, OutgoingClientRequest) {
    let options =
        ConsumerOptions { start: StartOffset::Offset(0), reset, ..ConsumerOptions::default() };
    let mut consumer = Consumer::new(&["t".to_owned()], options);
    let call = only_request(&mut consumer, 0);
    respond(&mut consumer, 0, &call, metadata(1, 1));
    let call = only_request(&mut consumer, 0);
    assert_eq!(fetch_offset(&call), 0, "nothing is known of the record before: nothing to compare");
    let five = (0..5).fold(BatchBuilder::new().with_leader_epoch(1), |batch, _| {
        batch.with_keyless_record(7, b"v")
    });
    let records = vec![five.build().expect("a batch")];
    let part = FetchReplyPartition::from_error(0, ErrorCode::None);
    respond(
        &mut consumer,
        0,
        &call,
        fetch_response(FetchReplyPartition { high_watermark: 5, records, ..part }),
    );
    assert_eq!((consumer.take_records().len(), consumer.position(&partition())), (5, Some((5, 1))));
    let call = only_request(&mut consumer, 0);
    assert_eq!(fetch_offset(&call), 5);
    let part = FetchReplyPartition::from_error(0, ErrorCode::NotLeaderOrFollower);
    let current_leader = Some(CurrentLeaderHint { broker: Some(BrokerId(2)), epoch: 3 });
    respond(
        &mut consumer,
        0,
        &call,
        fetch_response(FetchReplyPartition { current_leader, ..part }),
    );
    let call = only_request(&mut consumer, RETRY_BACKOFF_MS);
    assert_eq!(requested_epoch(&call), (DestinationBroker::Broker(BrokerId(2)), 3, 1));
    (consumer, call)
}

#[test]
fn a_new_leader_that_has_all_that_was_read_is_fetched_from() {
    let (mut consumer, call) = consumer_after_election(OffsetResetStrategy::Earliest);
    respond(&mut consumer, 100, &call, epoch_end(ErrorCode::None, 1, 5));
    assert_eq!(fetch_offset(&only_request(&mut consumer, 100)), 5);
}

#[test]
fn after_a_truncation_it_continues_where_the_logs_diverge() {
    for reset in [OffsetResetStrategy::Earliest, OffsetResetStrategy::Latest] {
        let (mut consumer, call) = consumer_after_election(reset);
        respond(&mut consumer, 100, &call, epoch_end(ErrorCode::None, 0, 2));
        assert_eq!(consumer.position(&partition()), Some((2, 0)));
        assert!(!consumer.is_at_end(), "the former leader's high watermark does not count");
        assert_eq!(fetch_offset(&only_request(&mut consumer, 100)), 2);
        assert_eq!(consumer.take_errors(), []);
    }
}

#[test]
fn an_unknown_epoch_resets_the_position() {
    for (reset, timestamp) in
        [(OffsetResetStrategy::Earliest, -2), (OffsetResetStrategy::Latest, -1)]
    {
        let (mut consumer, call) = consumer_after_election(reset);
        respond(&mut consumer, 100, &call, epoch_end(ErrorCode::None, -1, -1));
        let call = only_request(&mut consumer, 100);
        let Request::ListOffsets(request) = &call.request else { panic!("{call:?}") };
        let part = &request.topics[0].partitions[0];
        assert_eq!((part.timestamp, part.current_leader_epoch), (timestamp, 3));
    }
}

#[test]
fn without_a_reset_policy_a_truncation_is_an_error_and_the_position_stays() {
    let (mut consumer, call) = consumer_after_election(OffsetResetStrategy::Fail);
    respond(&mut consumer, 100, &call, epoch_end(ErrorCode::None, 1, 2));
    assert_eq!(
        consumer.take_errors(),
        [ConsumerError::other(
            "t-0: the log was truncated from 2 on, and the next offset to read was 5".to_owned()
        )]
    );
    assert_eq!(consumer.poll(100).requests, []);
    assert_eq!(requested_epoch(&only_request(&mut consumer, 100 + RETRY_BACKOFF_MS)).2, 1);
    assert_eq!(consumer.position(&partition()), Some((5, 1)));
}

#[test]
fn validation_is_retried_if_the_leader_does_not_know_its_epoch_yet() {
    let (mut consumer, call) = consumer_after_election(OffsetResetStrategy::Earliest);
    respond(&mut consumer, 100, &call, epoch_end(ErrorCode::UnknownLeaderEpoch, -1, -1));
    let later_ms = 100 + RETRY_BACKOFF_MS;
    let mut calls = consumer.poll(later_ms).requests;
    assert_eq!(calls.len(), 2, "a metadata request and a validation: {calls:?}");
    assert_matches!(calls.remove(1).request, Request::Metadata(_));
    consumer.on_result(
        later_ms,
        calls[0].id,
        ClientRequestResult::Failed(ClientRequestError::connection_failed("connection reset")),
    );
    assert_eq!(consumer.position(&partition()), Some((5, 1)));
}

#[test]
fn validation_is_skipped_if_the_cluster_does_not_support_it() {
    let (mut consumer, call) = consumer_after_election(OffsetResetStrategy::Earliest);
    let Request::OffsetForLeaderEpoch(request) = &call.request else { panic!("{call:?}") };
    respond(&mut consumer, 100, &call, validation::build_unsupported_response(request));
    assert_eq!(fetch_offset(&only_request(&mut consumer, 100)), 5);
}

#[test]
fn a_recreated_topic_has_its_own_epochs() {
    let (mut consumer, call) = consumer_after_election(OffsetResetStrategy::Earliest);
    respond(&mut consumer, 100, &call, epoch_end(ErrorCode::None, 1, 5));
    let call = only_request(&mut consumer, 100);
    respond(
        &mut consumer,
        100,
        &call,
        fetch_response(FetchReplyPartition::from_error(0, ErrorCode::UnknownTopicOrPartition)),
    );
    let later_ms = 100 + RETRY_BACKOFF_MS;
    let calls = consumer.poll(later_ms).requests;
    let call = calls
        .iter()
        .find(|call| matches!(call.request, Request::Metadata(_)))
        .expect("who leads now?");
    let Response::Metadata(mut recreated) = metadata(1, 0) else {
        unreachable!("it is an answer about metadata")
    };
    recreated.topics[0].topic_id = uuid::Uuid::from_u128(8);
    respond(&mut consumer, later_ms, call, Response::Metadata(recreated));
    assert_eq!(
        requested_epoch(&only_request(&mut consumer, later_ms)),
        (DestinationBroker::Broker(BrokerId(1)), 0, 1)
    );
}

#[test]
fn a_consumer_of_raw_batches_skips_a_compacted_gap_at_the_end() {
    let options = ConsumerOptions { raw_batches: true, ..ConsumerOptions::default() };
    let mut consumer = Consumer::new_unassigned(options);
    consumer.assign(partition(), StartOffset::Offset(3), -1);
    let call = only_request(&mut consumer, 0);
    respond(&mut consumer, 0, &call, metadata(1, 1));
    let five = (0..5).fold(BatchBuilder::new().with_leader_epoch(1), |batch, _| {
        batch.with_keyless_record(7, b"v")
    });
    let part = FetchReplyPartition {
        high_watermark: 9,
        ..FetchReplyPartition::from_error(0, ErrorCode::None)
    };
    let call = only_request(&mut consumer, 0);
    let records = vec![five.build().expect("a batch")];
    respond(
        &mut consumer,
        0,
        &call,
        fetch_response(FetchReplyPartition { records, ..part.clone() }),
    );
    let batches = consumer.take_batches();
    assert_eq!((batches.len(), batches[0].from, batches[0].batch.header.record_count), (1, 3, 5));
    for _ in 0..3 {
        let call = only_request(&mut consumer, 0);
        assert_eq!(fetch_offset(&call), 5, "it may only have been slow");
        respond(&mut consumer, 0, &call, fetch_response(part.clone()));
        assert_eq!(consumer.position(&partition()), Some((5, 1)));
    }

    let call = only_request(&mut consumer, 0);
    respond(&mut consumer, 0, &call, listed_offset(0));
    assert_eq!(consumer.position(&partition()), Some((9, -1)), "the offsets are on its disk");
}

/// A consumer in a rack that is to read offset 0 from broker 2, although broker 1 leads.
fn consumer_with_read_replica(reset: OffsetResetStrategy) -> (Consumer, OutgoingClientRequest) {
    let rack = Some("b".to_owned());
    let options = ConsumerOptions {
        start: StartOffset::Offset(0),
        rack,
        reset,
        ..ConsumerOptions::default()
    };
    let mut consumer = Consumer::new(&["t".to_owned()], options);
    let call = only_request(&mut consumer, 0);
    let Response::Metadata(response) = metadata(1, 1) else {
        unreachable!("it is an answer about metadata")
    };
    let broker = |id| MetadataResponseBroker::default().with_node_id(WireBrokerId(id));
    respond(
        &mut consumer,
        0,
        &call,
        Response::Metadata(response.with_brokers(vec![broker(1), broker(2)])),
    );
    let call = only_request(&mut consumer, 0);
    let Request::Fetch(request) = &call.request else { panic!("{call:?}") };
    assert_eq!((call.to, request.rack_id.as_str()), (DestinationBroker::Broker(BrokerId(1)), "b"));
    let part = FetchReplyPartition {
        high_watermark: 5,
        ..FetchReplyPartition::from_error(0, ErrorCode::None)
    };
    let preferred_read_replica = Some(BrokerId(2));
    respond(
        &mut consumer,
        0,
        &call,
        fetch_response(FetchReplyPartition { preferred_read_replica, ..part }),
    );
    let call = only_request(&mut consumer, 0);
    assert_eq!(call.to, DestinationBroker::Broker(BrokerId(2)));
    (consumer, call)
}

#[test]
fn a_follower_nearby_is_read_until_the_leader_is_due_again() {
    let (mut consumer, call) = consumer_with_read_replica(OffsetResetStrategy::Earliest);
    let three = (0..3).fold(BatchBuilder::new().with_leader_epoch(1), |batch, _| {
        batch.with_keyless_record(7, b"v")
    });
    let records = vec![three.build().expect("a batch")];
    let part = FetchReplyPartition {
        high_watermark: 3,
        ..FetchReplyPartition::from_error(0, ErrorCode::None)
    };
    respond(
        &mut consumer,
        0,
        &call,
        fetch_response(FetchReplyPartition { records, ..part.clone() }),
    );
    assert_eq!(consumer.take_records().len(), 3);
    assert!(!consumer.is_at_end(), "the leader's high watermark is above the follower's");
    let call = only_request(&mut consumer, 299_000);
    assert_eq!((call.to, fetch_offset(&call)), (DestinationBroker::Broker(BrokerId(2)), 3));
    respond(&mut consumer, 299_000, &call, fetch_response(part));
    let calls = consumer.poll(300_000).requests;
    assert!(calls.iter().any(|call| matches!(call.request, Request::Fetch(_))
        && call.to == DestinationBroker::Broker(BrokerId(1))));
}

#[test]
fn an_offset_that_a_follower_lacks_is_fetched_from_the_leader() {
    let (mut consumer, call) = consumer_with_read_replica(OffsetResetStrategy::Fail);
    respond(
        &mut consumer,
        0,
        &call,
        fetch_response(FetchReplyPartition::from_error(0, ErrorCode::OffsetOutOfRange)),
    );
    assert_eq!(
        (consumer.take_errors(), consumer.position(&partition())),
        (Vec::new(), Some((0, -1)))
    );
    let call = only_request(&mut consumer, RETRY_BACKOFF_MS);
    assert_eq!((call.to, fetch_offset(&call)), (DestinationBroker::Broker(BrokerId(1)), 0));
    respond(
        &mut consumer,
        100,
        &call,
        fetch_response(FetchReplyPartition::from_error(0, ErrorCode::OffsetOutOfRange)),
    );
    assert_eq!(consumer.take_errors().len(), 1, "now it is so");
}

#[test]
fn a_follower_resets_no_position_of_a_consumer_without_a_rack() {
    let (mut consumer, call) = consumer_with_read_replica(OffsetResetStrategy::Latest);
    consumer.options.rack = None;
    let part = FetchReplyPartition::from_error(0, ErrorCode::OffsetOutOfRange);
    respond(&mut consumer, 0, &call, fetch_response(part));
    assert_eq!(consumer.position(&partition()), Some((0, -1)));
}

#[test]
fn a_follower_that_dies_is_left_for_the_leader() {
    let (mut consumer, call) = consumer_with_read_replica(OffsetResetStrategy::Earliest);
    consumer.on_result(
        0,
        call.id,
        ClientRequestResult::Failed(ClientRequestError::connection_failed("connection reset")),
    );
    let calls = consumer.poll(RETRY_BACKOFF_MS).requests;
    assert!(calls.iter().any(|call| matches!(call.request, Request::Fetch(_))
        && call.to == DestinationBroker::Broker(BrokerId(1))));
}

#[test]
fn leaders_that_fail_in_turn_do_not_delay_the_metadata() {
    let options = ConsumerOptions { start: StartOffset::Offset(0), ..ConsumerOptions::default() };
    let mut consumer = Consumer::new(&["t".to_owned()], options);
    let call = only_request(&mut consumer, 0);
    let led_by = |partition: i32, leader: i32| {
        let led = MetadataResponsePartition::default().with_partition_index(partition);
        led.with_leader_id(WireBrokerId(leader)).with_leader_epoch(1)
    };
    let topic = MetadataResponseTopic::default().with_name(Some(to_topic_name("t")));
    let topic = topic.with_partitions(vec![led_by(0, 2), led_by(1, 3)]);
    respond(
        &mut consumer,
        0,
        &call,
        Response::Metadata(MetadataResponse::default().with_topics(vec![topic])),
    );
    for now_ms in (0..=2 * RETRY_BACKOFF_MS).step_by(RETRY_BACKOFF_MS as usize / 2) {
        for call in consumer.poll(now_ms).requests {
            if matches!(call.request, Request::Metadata(_)) {
                return;
            }
            // Broker 3 fails half a backoff after broker 2, every time.
            let late_ms = if call.to == DestinationBroker::Broker(BrokerId(3)) {
                RETRY_BACKOFF_MS / 2
            } else {
                0
            };
            consumer.on_result(
                now_ms + late_ms,
                call.id,
                ClientRequestResult::Failed(ClientRequestError::connection_failed(
                    "connection refused",
                )),
            );
        }
    }
    panic!("it never requests metadata: {consumer:?}");
}

/// Runs a consumer for a minute against a log of 1,000 offsets. Its broker has them from
/// `local_start` on, and answers each fetch with `fetched`. Returns the longest `max_wait_ms` too.
fn run_with_fetch_response(
    options: ConsumerOptions,
    local_start: i64,
    fetched: &Response,
) -> (Consumer, i32) {
    let mut consumer = Consumer::new(&["t".to_owned()], options);
    let mut max_wait_ms = 0;
    for now_ms in (0..60_000).step_by(500) {
        for call in consumer.poll(now_ms).requests {
            let response = match &call.request {
                Request::Fetch(fetch) => {
                    max_wait_ms = max_wait_ms.max(fetch.max_wait_ms);
                    fetched.clone()
                }
                Request::ListOffsets(request) => match request.topics[0].partitions[0].timestamp {
                    -4 => listed_offset(local_start),
                    -2 => listed_offset(0),
                    _ => listed_offset(1_000),
                },
                _ => metadata(1, 1),
            };
            respond(&mut consumer, now_ms, &call, response);
        }
    }
    (consumer, max_wait_ms)
}

fn listed_offset(offset: i64) -> Response {
    use kafka_protocol::messages::list_offsets_response::{
        ListOffsetsPartitionResponse, ListOffsetsResponse, ListOffsetsTopicResponse,
    };
    let topic = ListOffsetsTopicResponse::default()
        .with_name(to_topic_name("t"))
        .with_partitions(vec![ListOffsetsPartitionResponse::default().with_offset(offset)]);
    Response::ListOffsets(ListOffsetsResponse::default().with_topics(vec![topic]))
}

fn empty_part() -> FetchReplyPartition {
    let part = FetchReplyPartition::from_error(0, ErrorCode::None);
    FetchReplyPartition { high_watermark: 1_000, last_stable_offset: 1_000, ..part }
}

fn starting_at(start: StartOffset) -> ConsumerOptions {
    ConsumerOptions { start, ..ConsumerOptions::default() }
}

#[test]
fn empty_responses_are_a_gap_only_on_the_brokers_disk() {
    let empty = fetch_response(empty_part());
    for (start, first) in [(StartOffset::Earliest, 0), (StartOffset::LastRecords(300), 700)] {
        let (mut compacted, _) = run_with_fetch_response(starting_at(start), 0, &empty);
        assert!(compacted.is_at_end());
        assert_eq!(compacted.take_errors(), []);

        let (mut tiered, max_wait_ms) = run_with_fetch_response(starting_at(start), 900, &empty);
        assert_eq!((tiered.position(&partition()), max_wait_ms), (Some((first, -1)), 5_000));
        assert_eq!(
            tiered.take_errors()[0].message,
            format!("tiered storage has not returned offsets {first} to 899 of t-0 within 20 s")
        );
    }
}

#[test]
fn a_consumer_that_follows_keeps_waiting_for_tiered_storage() {
    let options = ConsumerOptions { follows: true, ..starting_at(StartOffset::Earliest) };
    let (mut consumer, _) = run_with_fetch_response(options, 900, &fetch_response(empty_part()));

    assert_eq!((consumer.take_errors(), consumer.position(&partition())), (vec![], Some((0, -1))));
    assert!(consumer.poll(60_000).wait_reason.expect("it waits").contains("0 to 899"));
}

#[test]
fn throttled_responses_are_no_gap() {
    let Response::Fetch(empty) = fetch_response(empty_part()) else { unreachable!() };
    let throttled = Response::Fetch(ClientFetchResponse { throttle_time_ms: 100, ..empty });

    let (consumer, _) = run_with_fetch_response(starting_at(StartOffset::Earliest), 0, &throttled);
    assert_eq!(consumer.position(&partition()), Some((0, -1)));
}

#[test]
fn an_old_message_format_is_an_error_and_is_not_skipped() {
    let parse_error = Some(kafkarium_protocol::batch::BatchError::UnsupportedMagic(1));
    let old = fetch_response(FetchReplyPartition { parse_error, ..empty_part() });

    let (mut consumer, _) = run_with_fetch_response(starting_at(StartOffset::Offset(7)), 0, &old);
    assert!(consumer.take_errors()[0].message.contains("v1 (Kafka 0.10) at offset 7"));
    assert_eq!(consumer.position(&partition()), Some((7, -1)));
}

/// A consumer that follows `t`, and a cluster in which the topic with id 7 has five records.
struct TopicIdCase {
    consumer: Consumer,
    now_ms: u64,
    /// The id in Metadata responses, for any broker and for one that the consumer has chosen.
    reported_ids: (u128, u128),
    served_id: u128,
}

impl TopicIdCase {
    fn new() -> TopicIdCase {
        let options = ConsumerOptions {
            reports_gaps: true,
            metadata_max_age_ms: 500,
            ..starting_at(StartOffset::Earliest)
        };
        let consumer = Consumer::new(&["t".to_owned()], options);
        TopicIdCase { consumer, now_ms: 0, reported_ids: (7, 7), served_id: 7 }
    }

    fn response_to(&self, call: &OutgoingClientRequest) -> Response {
        let Request::Fetch(fetch) = &call.request else {
            if let Request::ListOffsets(_) = call.request {
                return listed_offset(0);
            }
            let Response::Metadata(mut response) = metadata(1, -1) else { unreachable!() };
            let (of_any, of_chosen) = self.reported_ids;
            let id = if call.to == DestinationBroker::Any { of_any } else { of_chosen };
            response.topics[0].topic_id = uuid::Uuid::from_u128(id);
            response.brokers =
                vec![MetadataResponseBroker::default().with_node_id(WireBrokerId(1))];
            return Response::Metadata(response);
        };

        if fetch.topics[0].topic_id.as_u128() != self.served_id {
            return fetch_response(FetchReplyPartition::from_error(0, ErrorCode::UnknownTopicId));
        }
        let five = (0..5).fold(BatchBuilder::new(), |batch, _| batch.with_keyless_record(7, b"v"));
        let records =
            Vec::from_iter((fetch_offset(call) == 0).then(|| five.build().expect("a batch")));
        fetch_response(FetchReplyPartition { high_watermark: 5, records, ..empty_part() })
    }

    /// Runs for ten seconds. Returns the numbers of the records and of the changes of the topic.
    fn run(&mut self) -> (usize, usize) {
        for _ in 0..100 {
            self.now_ms += 100;
            for call in self.consumer.poll(self.now_ms).requests {
                let response = self.response_to(&call);
                respond(&mut self.consumer, self.now_ms, &call, response);
            }
        }
        (self.consumer.take_records().len(), self.consumer.take_gaps().len())
    }
}

#[test]
fn the_id_of_one_broker_does_not_replace_the_one_that_the_leader_serves() {
    let mut case = TopicIdCase::new();
    assert_eq!(case.run(), (5, 0));
    case.reported_ids = (6, 7);
    assert_eq!(case.run(), (0, 0));

    case.served_id = 8;
    case.reported_ids = (8, 7);
    assert_eq!(case.run(), (5, 1), "the topic is created again, and one broker is behind");
}

#[test]
fn a_consumer_returns_to_its_position_in_the_previous_topic() {
    let mut case = TopicIdCase::new();
    case.run();
    case.reported_ids = (6, 6);
    assert_eq!(case.run(), (0, 1));

    case.reported_ids = (7, 7);
    assert_eq!(case.run(), (0, 1));
    assert_eq!(case.consumer.position(&partition()).map(|(next, _)| next), Some(5));
}

#[test]
fn the_error_of_a_whole_fetch_response_is_retried_later_or_reported() {
    for (error, is_reported) in
        [(ErrorCode::UnknownServerError, false), (ErrorCode::InvalidRequest, true)]
    {
        let mut consumer = Consumer::new(&["t".to_owned()], starting_at(StartOffset::Offset(0)));
        let call = only_request(&mut consumer, 0);
        respond(&mut consumer, 0, &call, metadata(1, 1));
        let call = only_request(&mut consumer, 0);
        respond(&mut consumer, 0, &call, Response::Fetch(ClientFetchResponse::from_error(error)));

        let codes = Vec::from_iter(consumer.take_errors().iter().filter_map(ConsumerError::code));
        assert_eq!(codes, Vec::from_iter(is_reported.then_some(error)));
        assert_eq!(consumer.poll(0).requests, [], "{error}");
    }
}

#[test]
fn the_next_fetch_waits_for_its_interval_unless_records_are_left() {
    for (high_watermark, next_fetch_ms) in [(1, 500), (2, 10)] {
        let start = StartOffset::Offset(0);
        let options = ConsumerOptions { start, fetch_interval_ms: 500, ..Default::default() };
        let mut consumer = Consumer::new(&["t".to_owned()], options);
        let call = only_request(&mut consumer, 0);
        respond(&mut consumer, 0, &call, metadata(1, 1));

        let call = only_request(&mut consumer, 0);
        let batch = BatchBuilder::new().with_leader_epoch(1).with_keyless_record(7, b"v");
        let part = FetchReplyPartition {
            high_watermark,
            records: vec![batch.build().expect("a batch")],
            ..FetchReplyPartition::from_error(0, ErrorCode::None)
        };
        respond(&mut consumer, 10, &call, fetch_response(part));

        let fetched_at = (10..1_000).find(|now_ms| !consumer.poll(*now_ms).requests.is_empty());
        assert_eq!(fetched_at, Some(next_fetch_ms));
    }
}
