//! Retries, renumbering and failures of a producer.

use super::out_of_order::OUT_OF_ORDER_MAX;
use super::*;
use crate::{ClientRequestError, OutgoingClientRequest};
use kafka_protocol::messages::metadata_response::{
    MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
};
use kafka_protocol::messages::produce_response::{PartitionProduceResponse, TopicProduceResponse};
use kafka_protocol::messages::{
    BrokerId as WireBrokerId, InitProducerIdResponse, MetadataResponse, ProduceResponse, ProducerId,
};
use std::assert_matches;

fn send(producer: &mut Producer, now_ms: u64) {
    let record = ProducerRecord {
        topic: "t".to_owned(),
        value: Some(Bytes::from_static(b"v")),
        ..Default::default()
    };
    producer.send(now_ms, record);
}

fn respond(producer: &mut Producer, now_ms: u64, call: &OutgoingClientRequest, response: Response) {
    producer.on_result(now_ms, call.id, ClientRequestResult::Response(Box::new(response)));
}

fn metadata(leader: i32) -> Response {
    let partition = MetadataResponsePartition::default()
        .with_leader_id(WireBrokerId(leader))
        .with_leader_epoch(1);
    let topic = MetadataResponseTopic::default()
        .with_name(Some(to_topic_name("t")))
        .with_partitions(vec![partition]);
    Response::Metadata(MetadataResponse::default().with_topics(vec![topic]))
}

/// A producer with its id and a leader, and its first request with a batch.
fn ready_producer(options: ProducerOptions) -> (Producer, OutgoingClientRequest) {
    let mut producer = Producer::new(options);
    send(&mut producer, 0);
    for call in producer.poll(0).requests {
        let given = InitProducerIdResponse::default()
            .with_producer_id(ProducerId(7))
            .with_producer_epoch(0);
        let is_metadata = matches!(call.request, Request::Metadata(_));
        respond(
            &mut producer,
            0,
            &call,
            if is_metadata { metadata(1) } else { Response::InitProducerId(given) },
        );
    }
    let call = producer.poll(0).requests.pop().expect("a batch can be sent");
    (producer, call)
}

fn epoch_and_sequence(call: &OutgoingClientRequest) -> (i16, i32) {
    let Request::Produce(request) = &call.request else { panic!("{call:?}") };
    let bytes = request.topic_data[0].partition_data[0].records.clone().expect("records");
    let batches = Batch::parse_all(&bytes).expect("a batch");
    (batches[0].header.producer_epoch, batches[0].header.base_sequence)
}

#[test]
fn after_a_batch_expired_sequences_restart_in_the_next_epoch() {
    let (mut producer, first) =
        ready_producer(ProducerOptions { delivery_timeout_ms: 1_000, ..Default::default() });
    assert_eq!(epoch_and_sequence(&first), (0, 0));
    send(&mut producer, 900);
    producer.on_result(
        1_200,
        first.id,
        ClientRequestResult::Failed(ClientRequestError::connection_failed("no answer in time")),
    );
    let calls = producer.poll(1_250).requests;
    let response = producer.take_delivery_reports();
    assert_eq!(
        response.iter().map(|delivery| &delivery.outcome).collect::<Vec<_>>(),
        [&Err(DeliveryError::TimedOut(None))]
    );
    let second = calls
        .iter()
        .find(|call| matches!(call.request, Request::Produce(_)))
        .expect("the next batch");
    assert_eq!(
        epoch_and_sequence(second),
        (1, 0),
        "it is unknown whether sequence 0 of epoch 0 was written"
    );
}

#[test]
fn a_failed_record_may_be_written_only_if_an_attempt_can_have_reached_the_log() {
    use ErrorCode::{NotEnoughReplicas, NotEnoughReplicasAfterAppend, TopicAuthorizationFailed};
    let refusal = |error: ErrorCode| {
        let partition = PartitionProduceResponse::default().with_error_code(error.code());
        let topic = TopicProduceResponse::default()
            .with_name(to_topic_name("t"))
            .with_partition_responses(vec![partition]);
        ClientRequestResult::Response(Box::new(Response::Produce(
            ProduceResponse::default().with_responses(vec![topic]),
        )))
    };
    let no_response =
        || ClientRequestResult::Failed(ClientRequestError::connection_failed("no answer in time"));

    for (first, second, expected) in [
        (refusal(NotEnoughReplicas), refusal(NotEnoughReplicas), false),
        (refusal(NotEnoughReplicasAfterAppend), refusal(NotEnoughReplicas), true),
        (no_response(), refusal(NotEnoughReplicas), true),
        (no_response(), refusal(TopicAuthorizationFailed), true),
    ] {
        let (mut producer, call) =
            ready_producer(ProducerOptions { delivery_timeout_ms: 5_000, ..Default::default() });
        producer.on_result(0, call.id, first);
        let retry = producer
            .poll(2_000)
            .requests
            .into_iter()
            .find(|call| matches!(call.request, Request::Produce(_)));
        producer.on_result(2_000, retry.expect("a retry").id, second);
        producer.poll(5_000);
        let report = producer.take_delivery_reports().pop().expect("a report");
        assert_eq!(
            (report.outcome.is_err(), report.may_be_written),
            (true, expected),
            "{report:?}"
        );
    }
}

#[test]
fn a_batch_that_is_too_large_is_split() {
    let (mut producer, call) = ready_producer(ProducerOptions::default());
    let response_with = |error: ErrorCode| {
        let response =
            PartitionProduceResponse::default().with_index(0).with_error_code(error.code());
        let topic = TopicProduceResponse::default()
            .with_name(to_topic_name("t"))
            .with_partition_responses(vec![response]);
        Response::Produce(ProduceResponse::default().with_responses(vec![topic]))
    };
    (0..4).for_each(|_| send(&mut producer, 0));
    respond(&mut producer, 0, &call, response_with(ErrorCode::None));
    let all = producer.poll(0).requests.pop().expect("the other four");
    respond(&mut producer, 0, &all, response_with(ErrorCode::MessageTooLarge));
    let mut sequences = Vec::new();
    while let Some(call) = producer.poll(0).requests.pop() {
        sequences.push(epoch_and_sequence(&call).1);
        respond(&mut producer, 0, &call, response_with(ErrorCode::None));
    }
    assert_eq!(sequences, [1, 3], "two and two");
    let response = producer.take_delivery_reports();
    assert!(
        response.iter().map(|delivery| delivery.record).eq(1..=5)
            && response.iter().all(|response| response.outcome.is_ok())
    );
}

#[test]
fn a_record_that_no_request_can_hold_fails_without_being_sent() {
    let (mut producer, call) = ready_producer(ProducerOptions::default());
    let topic = TopicProduceResponse::default()
        .with_name(to_topic_name("t"))
        .with_partition_responses(vec![PartitionProduceResponse::default()]);
    let response = Response::Produce(ProduceResponse::default().with_responses(vec![topic]));
    respond(&mut producer, 0, &call, response);
    producer.take_delivery_reports();

    let value = Some(Bytes::from(vec![0; MAX_FRAME_BYTES]));
    producer.send(0, ProducerRecord { topic: "t".to_owned(), value, ..Default::default() });
    send(&mut producer, 0);
    assert!(producer.poll(0).requests.is_empty());
    let [report] = &producer.take_batch_reports()[..] else { panic!("one record has failed") };
    assert_eq!(report.outcome, Err(DeliveryError::Rejected(ErrorCode::MessageTooLarge)));
    assert!(!report.may_be_written);

    let next = producer.poll(0).requests.pop().expect("the next record");
    assert_eq!(epoch_and_sequence(&next), (0, 1));
}

/// A metadata response from a broker that knows this many brokers, with the leader and its epoch.
fn metadata_with_leader(brokers: i32, leader: i32, epoch: i32) -> Response {
    let Response::Metadata(response) = metadata(leader) else {
        unreachable!("it is an answer about metadata")
    };
    let mut topics = response.topics;
    topics[0].partitions[0].leader_epoch = epoch;
    let broker = |id| MetadataResponseBroker::default().with_node_id(WireBrokerId(id));
    Response::Metadata(
        MetadataResponse::default()
            .with_brokers((1..=brokers).map(broker).collect())
            .with_topics(topics),
    )
}

/// A leader that always returns OUT_OF_ORDER_SEQUENCE_NUMBER; `metadata_for` answers metadata
/// requests. Returns how often the batch was repeated unchanged, and then its producer epoch,
/// sequence number and target; at most `times_max` times.
fn out_of_order(
    times_max: u32,
    metadata_for: impl Fn(DestinationBroker) -> Option<Response>,
) -> (u32, (i16, i32), DestinationBroker) {
    let (mut producer, mut call) = ready_producer(ProducerOptions::default());
    let code = ErrorCode::OutOfOrderSequenceNumber.code();
    let response = PartitionProduceResponse::default().with_index(0).with_error_code(code);
    let topic = TopicProduceResponse::default()
        .with_name(to_topic_name("t"))
        .with_partition_responses(vec![response]);
    let error_response = Response::Produce(ProduceResponse::default().with_responses(vec![topic]));
    let mut now_ms = 0;
    let mut times = 0;
    while times < times_max
        && epoch_and_sequence(&call) == (0, 0)
        && call.to == DestinationBroker::Broker(BrokerId(1))
    {
        respond(&mut producer, now_ms, &call, error_response.clone());
        times += 1;
        now_ms += producer.options.retry_backoff_ms;
        for request in producer.poll(now_ms).requests {
            if matches!(request.request, Request::Produce(_)) {
                call = request;
                continue;
            }
            match metadata_for(request.to) {
                Some(response) => respond(&mut producer, now_ms, &request, response),
                None => producer.on_result(
                    now_ms,
                    request.id,
                    ClientRequestResult::Failed(ClientRequestError::connection_failed(
                        "no answer in time",
                    )),
                ),
            }
        }
    }
    assert_eq!(producer.take_delivery_reports(), []);
    (times, epoch_and_sequence(&call), call.to)
}

#[test]
fn an_out_of_order_batch_is_resent_in_the_next_epoch_once_most_brokers_confirm_the_leader() {
    let leader = DestinationBroker::Broker(BrokerId(1));
    let (times, batch, to) = out_of_order(1_000, |request| {
        // Broker 3 does not know the election yet.
        Some(if request == DestinationBroker::Broker(BrokerId(3)) {
            metadata_with_leader(3, 2, 0)
        } else {
            metadata_with_leader(3, 1, 1)
        })
    });
    assert_eq!(
        (times, batch, to),
        (OUT_OF_ORDER_MAX + 1, (1, 0), leader),
        "all brokers confirm that the earlier batches are lost"
    );
}

/// It lacks records that its successor has acknowledged, and the successor cannot be reached. Seeds
/// 4833 and 912010828 of the simulator had this case.
#[test]
fn the_epoch_stays_if_only_a_deposed_leader_is_reachable() {
    let is_cut_off =
        |request: DestinationBroker| !matches!(request, DestinationBroker::Broker(BrokerId(2 | 3)));
    let (_, batch, to) =
        out_of_order(200, |request| is_cut_off(request).then(|| metadata_with_leader(3, 1, 1)));
    assert_eq!(
        (batch, to),
        ((0, 0), DestinationBroker::Broker(BrokerId(1))),
        "a leader that has the batch deduplicates it"
    );
    let (times, batch, to) = out_of_order(200, |request| {
        Some(if is_cut_off(request) {
            metadata_with_leader(3, 1, 1)
        } else {
            metadata_with_leader(3, 2, 2)
        })
    });
    assert!(times <= 3, "another broker has newer metadata: {times}");
    assert_eq!((batch, to), ((0, 0), DestinationBroker::Broker(BrokerId(2))));
}

#[test]
fn without_a_leader_metadata_is_requested_at_intervals() {
    let (mut producer, first) = ready_producer(ProducerOptions::default());
    producer.on_result(
        10,
        first.id,
        ClientRequestResult::Failed(ClientRequestError::connection_failed("connection reset")),
    );
    let mut now_ms = 10;
    let mut request = 0;
    while now_ms < 1_010 {
        let output = producer.poll(now_ms);
        for call in output.requests {
            assert_matches!(call.request, Request::Metadata(_), "{call:?}");
            request += 1;
            respond(&mut producer, now_ms, &call, metadata(-1));
        }
        now_ms += 1;
    }
    assert!((10..=21).contains(&request), "{request} times in a second");
}

#[test]
fn an_authorization_error_fails_at_once_and_an_election_is_retried() {
    let refused_with = |error: ErrorCode| {
        let mut producer = Producer::new(ProducerOptions::default());
        send(&mut producer, 0);
        for call in producer.poll(0).requests {
            let refused = InitProducerIdResponse::default().with_error_code(error.code());
            let is_metadata = matches!(call.request, Request::Metadata(_));
            respond(
                &mut producer,
                0,
                &call,
                if is_metadata { metadata(1) } else { Response::InitProducerId(refused) },
            );
        }
        assert_eq!(
            producer.last_error(),
            Some(error),
            "the last error is available during the wait"
        );
        producer
            .take_delivery_reports()
            .into_iter()
            .map(|delivery| delivery.outcome)
            .collect::<Vec<_>>()
    };
    let error = ErrorCode::ClusterAuthorizationFailed;
    assert_eq!(refused_with(error), [Err(DeliveryError::Rejected(error))]);
    assert_eq!(refused_with(ErrorCode::CoordinatorLoadInProgress), []);
}

#[test]
fn a_producer_that_the_leader_has_forgotten_starts_a_new_epoch() {
    for (log_start, repeated) in [(40, Some((1, 0))), (-1, Some((0, 0)))] {
        let (mut producer, call) = ready_producer(ProducerOptions::default());
        let part = PartitionProduceResponse::default()
            .with_error_code(ErrorCode::UnknownProducerId.code())
            .with_log_start_offset(log_start);
        let topic = TopicProduceResponse::default()
            .with_name(to_topic_name("t"))
            .with_partition_responses(vec![part]);
        respond(
            &mut producer,
            0,
            &call,
            ProduceResponse::default().with_responses(vec![topic]).into(),
        );

        assert_eq!(producer.poll(100).requests.first().map(epoch_and_sequence), repeated);
    }
}

#[test]
fn after_a_timeout_of_the_leader_the_other_brokers_are_asked_for_its_successor() {
    let (mut producer, call) = ready_producer(ProducerOptions::default());
    producer.brokers = vec![BrokerId(1), BrokerId(2)];
    let part =
        PartitionProduceResponse::default().with_error_code(ErrorCode::RequestTimedOut.code());
    let topic = TopicProduceResponse::default()
        .with_name(to_topic_name("t"))
        .with_partition_responses(vec![part]);
    respond(&mut producer, 0, &call, ProduceResponse::default().with_responses(vec![topic]).into());

    let other = DestinationBroker::Broker(BrokerId(2));
    assert!(producer.poll(0).requests.iter().any(|call| call.to == other));
}
