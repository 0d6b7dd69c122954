//! Tests where each API returns an injected error, and fetch sessions. The tests of groups,
//! transactions and share partitions each have a file `injected.rs`.

use super::*;
use crate::access::tests::requests;
use crate::group::tests::Cluster;
use crate::io::Input;
use crate::test_cluster::TOPIC;
use kafka_protocol::messages as m;
use kafkarium_base::injectable::injectable_apis;
use kafkarium_protocol::fetch::ClientFetchResponse;
use kafkarium_protocol::messages::to_str_bytes;
use kafkarium_protocol::records::BatchBuilder;

const DENIED: ErrorCode = ErrorCode::TopicAuthorizationFailed;

fn name(topic: &str) -> m::TopicName {
    m::TopicName(to_str_bytes(topic))
}

fn deny(topic: &str) -> InjectedError {
    InjectedError { error: DENIED, topic: Some(topic.to_owned()) }
}

fn produce(cluster: &mut Cluster, topic: &str, partition: i32) -> ErrorCode {
    let batch =
        BatchBuilder::new().with_keyless_record(1, b"v").build().expect("a batch").to_bytes();
    let data = m::produce_request::PartitionProduceData::default()
        .with_index(partition)
        .with_records(Some(batch));
    let data = m::produce_request::TopicProduceData::default()
        .with_name(name(topic))
        .with_partition_data(vec![data]);
    let response = call!(
        cluster,
        Produce,
        9,
        m::ProduceRequest::default().with_acks(1).with_topic_data(vec![data])
    );
    ErrorCode::from_code(response.responses[0].partition_responses[0].error_code)
}

fn fetch(session: i32, epoch: i32, topics: &[&str]) -> m::FetchRequest {
    let partition = m::fetch_request::FetchPartition::default().with_partition_max_bytes(1 << 20);
    let topic = m::fetch_request::FetchTopic::default().with_partitions(vec![partition]);
    let topics = topics.iter().map(|it| topic.clone().with_topic(name(it))).collect();
    m::FetchRequest::default()
        .with_session_id(session)
        .with_session_epoch(epoch)
        .with_min_bytes(1)
        .with_topics(topics)
}

/// Each topic with the error and the number of batches of its first partition.
fn results(response: &ClientFetchResponse) -> Vec<(&str, ErrorCode, usize)> {
    assert_eq!(response.error, ErrorCode::None);
    response
        .topics
        .iter()
        .map(|it| (it.name.as_str(), it.partitions[0].error, it.partitions[0].records.len()))
        .collect()
}

#[test]
fn every_version_of_every_api_returns_the_error_and_writes_nothing() {
    let mut cluster = Cluster::new();
    let id = cluster.topic_id(TOPIC);
    let writes = cluster.write_count();
    for api in injectable_apis() {
        for version in api.min_version()..=api.max_version() {
            let mut request = requests::all_requests(id, version)
                .into_iter()
                .find(|it| it.api() == api)
                .expect("a request");
            match &mut request {
                Request::AddPartitionsToTxn(add) if version >= 4 => {
                    add.transactions = vec![Default::default()];
                    add.transactions[0].topics = std::mem::take(&mut add.v3_and_below_topics);
                }
                Request::ShareAcknowledge(_) => {
                    call!(cluster, ShareFetch, 1, requests::share_fetch("billing", 0, &[]));
                }
                _ => {}
            }
            let injected = InjectedError { error: ErrorCode::PolicyViolation, topic: None };
            assert!(injected.applies_to(cluster.broker(), version, &request), "{api:?} {version}");
            cluster.injected = Some((api, injected));
            let decoded = format!("{:?}", cluster.request(version, request));
            assert!(
                decoded.contains("error_code: 44") || decoded.contains("error: PolicyViolation"),
                "{version}: {decoded}"
            );
            assert_eq!(cluster.write_count(), writes, "{api:?} {version}");
        }
    }
}

#[test]
fn an_idle_session_gets_the_error_at_once_and_its_records_afterwards() {
    let mut cluster = Cluster::new();
    cluster.add_topic("other");
    let session = call!(cluster, Fetch, 12, fetch(0, 0, &["other", TOPIC])).session_id;
    let idle = |epoch| fetch(session, epoch, &[]).with_max_wait_ms(500);
    let applies =
        |topic, request| deny(topic).applies_to(cluster.broker(), 12, &Request::Fetch(request));
    let forgotten = m::fetch_request::ForgottenTopic::default()
        .with_topic(name(TOPIC))
        .with_partitions(vec![0]);
    assert!(applies(TOPIC, idle(1)) && !applies("third", idle(1)) && !applies(TOPIC, idle(7)));
    assert!(!applies(TOPIC, idle(1).with_forgotten_topics_data(vec![forgotten])));
    cluster.injected = Some((ApiKey::Fetch, deny(TOPIC)));
    assert_eq!(results(&call!(cluster, Fetch, 12, idle(1))), [(TOPIC, DENIED, 0)]);
    assert_eq!(
        results(&call!(cluster, Fetch, 12, fetch(session, 2, &[]))),
        [(TOPIC, ErrorCode::None, 0)]
    );
    produce(&mut cluster, TOPIC, 0);
    produce(&mut cluster, "other", 0);
    cluster.injected = Some((ApiKey::Fetch, deny(TOPIC)));
    let response = call!(cluster, Fetch, 12, idle(3).with_max_bytes(1));
    assert_eq!(results(&response), [("other", ErrorCode::None, 1), (TOPIC, DENIED, 0)]);
    assert!(results(&call!(cluster, Fetch, 12, idle(4))).contains(&(TOPIC, ErrorCode::None, 1)));
}

#[test]
fn the_start_of_an_injection_ends_the_waits_for_its_topic() {
    let mut cluster = Cluster::new();
    for epoch in [-1, 0] {
        let token =
            cluster.send(12, Request::Fetch(fetch(0, epoch, &[TOPIC]).with_max_wait_ms(9_000)));
        for (topic, has_response) in [("other", false), (TOPIC, true)] {
            cluster.input(1, Input::InjectionStarted { api: ApiKey::Fetch, error: deny(topic) });
            assert_eq!(cluster.responses.contains_key(&token), has_response);
        }
    }
}

#[test]
fn only_the_error_for_a_missing_session_ends_it() {
    let mut cluster = Cluster::new();
    let missing = ErrorCode::FetchSessionIdNotFound;
    for (error, next) in
        [(ErrorCode::InvalidFetchSessionEpoch, ErrorCode::None), (missing, missing)]
    {
        let session = call!(cluster, Fetch, 12, fetch(0, 0, &[TOPIC])).session_id;
        cluster.fail_next(ApiKey::Fetch, error);
        assert_eq!(call!(cluster, Fetch, 12, fetch(session, 1, &[])).error, error);
        assert_eq!(call!(cluster, Fetch, 12, fetch(session, 1, &[])).error, next);
    }
    cluster.fail_next(ApiKey::Fetch, missing);
    assert_eq!(results(&call!(cluster, Fetch, 6, fetch(0, -1, &[TOPIC]))), [(TOPIC, missing, 0)]);
}

#[test]
fn only_a_written_batch_is_reported_as_a_duplicate() {
    let mut cluster = Cluster::new();
    for (partition, error) in
        [(0, ErrorCode::DuplicateSequenceNumber), (9, ErrorCode::UnknownTopicOrPartition)]
    {
        cluster.fail_next(ApiKey::Produce, ErrorCode::DuplicateSequenceNumber);
        assert_eq!(produce(&mut cluster, TOPIC, partition), error);
    }
    assert_eq!(
        results(&call!(cluster, Fetch, 12, fetch(0, -1, &[TOPIC]))),
        [(TOPIC, ErrorCode::None, 1)]
    );
}

#[test]
fn failed_metadata_creates_a_topic_only_with_an_error_of_its_creation() {
    let mut cluster = Cluster::with_config(|config| config.auto_create_topics_enable = true);
    for (error, is_created) in [(DENIED, false), (ErrorCode::LeaderNotAvailable, true)] {
        cluster.fail_next(ApiKey::Metadata, error);
        assert_eq!(
            call!(cluster, Metadata, 12, requests::metadata("new", Uuid::nil())).topics[0]
                .error_code,
            error.code()
        );
        cluster.advance(100);
        assert_eq!(cluster.broker().image.topic_ids.contains_key("new"), is_created);
    }
}

#[test]
fn metadata_fails_by_id_for_all_topics_and_as_a_whole() {
    let mut cluster = Cluster::new();
    let id = cluster.topic_id(TOPIC);
    let empty = m::MetadataRequest::default().with_topics(Some(Vec::new()));
    cluster.injected = Some((ApiKey::Metadata, deny(TOPIC)));
    let topic = call!(cluster, Metadata, 12, requests::metadata("", id)).topics.remove(0);
    assert_eq!((topic.topic_id, topic.error_code, topic.partitions.len()), (id, DENIED.code(), 0));
    let applies = |version| {
        deny(TOPIC).applies_to(cluster.broker(), version, &Request::Metadata(empty.clone()))
    };
    assert!(applies(0) && !applies(1));
    cluster.fail_next(ApiKey::Metadata, ErrorCode::RebootstrapRequired);
    assert_eq!(
        call!(cluster, Metadata, 13, empty).error_code,
        ErrorCode::RebootstrapRequired.code()
    );
}

#[test]
fn the_other_topics_of_a_transaction_are_not_attempted() {
    let mut cluster = Cluster::new();
    let topic = m::add_partitions_to_txn_request::AddPartitionsToTxnTopic::default()
        .with_partitions(vec![0]);
    let topics = [TOPIC, "other"].map(|it| topic.clone().with_name(name(it))).to_vec();
    cluster.injected = Some((ApiKey::AddPartitionsToTxn, deny(TOPIC)));
    let request = m::AddPartitionsToTxnRequest::default().with_v3_and_below_topics(topics);
    let topics = call!(cluster, AddPartitionsToTxn, 3, request).results_by_topic_v3_and_below;
    let codes: Vec<_> =
        topics.iter().map(|topic| topic.results_by_partition[0].partition_error_code).collect();
    assert_eq!(codes, [DENIED.code(), ErrorCode::OperationNotAttempted.code()]);
}
