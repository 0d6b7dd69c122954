//! Pins the bytes of the APIs in which a wrong default or a missing topic id still compiles and
//! encodes. Each is sent in its last version: allowed, denied, and with an injected error.

use super::denied::{UUID_LIKE_TOPIC, listing_requests, populated_cluster};
use super::requests;
use crate::group::tests::Cluster;
use crate::injection::InjectedError;
use kafkarium_base::acl::{Operation, ResourceType, WILDCARD};
use kafkarium_base::injectable::injectable_apis;
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::codec::{self, EncodedKafkaFrame, Request, RequestHeader};
use kafkarium_protocol::error::ErrorCode;
use uuid::Uuid;

const APIS: [ApiKey; 12] = [
    ApiKey::ListOffsets,
    ApiKey::OffsetCommit,
    ApiKey::OffsetFetch,
    ApiKey::WriteTxnMarkers,
    ApiKey::DescribeLogDirs,
    ApiKey::ShareFetch,
    ApiKey::ShareAcknowledge,
    ApiKey::WriteShareGroupState,
    ApiKey::ReadShareGroupStateSummary,
    ApiKey::StreamsGroupHeartbeat,
    ApiKey::StreamsGroupDescribe,
    ApiKey::DescribeShareGroupOffsets,
];

/// The requests of an API. The first one about offsets has two topics and an unknown topic id.
fn requests_of(cluster: &Cluster, api: ApiKey) -> Vec<Request> {
    let version = api.max_version();
    let about = |id| requests::all_requests(id, version).into_iter().find(|it| it.api() == api);
    let orders = cluster.topic_id("orders");
    let mut first = about(orders).expect("every API has a request");

    for id in [cluster.topic_id(UUID_LIKE_TOPIC), Uuid::max()] {
        match (&mut first, about(id)) {
            (Request::OffsetCommit(first), Some(Request::OffsetCommit(other))) => {
                first.topics.extend(other.topics);
            }
            (Request::OffsetFetch(first), Some(Request::OffsetFetch(mut other))) => {
                let topics = first.groups[0].topics.get_or_insert_default();
                topics.extend(other.groups.remove(0).topics.unwrap_or_default());
            }
            _ => {}
        }
    }

    let listing = listing_requests(orders, version).into_iter().filter(|it| it.api() == api);
    [first].into_iter().chain(listing).collect()
}

/// The frame as text, without its length.
fn escaped(frame: &EncodedKafkaFrame) -> String {
    frame.to_bytes()[4..].escape_ascii().to_string()
}

/// Sends the requests of all [`APIS`] to a cluster that `prepare` has changed before each one, and
/// returns a line for each request and each response.
fn exchange(prepare: impl Fn(&mut Cluster, ApiKey)) -> Vec<(String, String)> {
    let mut cluster = populated_cluster();
    let mut lines = Vec::new();
    for api in APIS {
        let version = api.max_version();
        let header =
            RequestHeader { api, version, correlation_id: 1, client_id: None, client_host: None };

        for request in requests_of(&cluster, api) {
            let sent = codec::encode_request(&header, &request).expect("it encodes");
            let (_, request) = codec::decode_request(sent.to_bytes().slice(4..)).expect("decodes");
            prepare(&mut cluster, api);
            let response = cluster.request(version, request);
            let received = codec::encode_response(&header, &response).expect("it encodes");

            let line = |frame| format!("{} {version} {}", api.name(), escaped(frame));
            lines.push((line(&sent), line(&received)));
        }
    }
    lines
}

#[test]
fn requests_and_responses_keep_their_bytes() {
    let with_rights = |rights: &[(Operation, ResourceType, &str)]| {
        exchange(|cluster, _| {
            cluster.allow_only(rights);
            cluster.connect_as(7, "app");
        })
    };
    let with_error = |error, topic: Option<&str>| {
        exchange(|cluster, api| {
            let injected = InjectedError { error, topic: topic.map(str::to_owned) };
            let takes_topic = matches!(api, ApiKey::ListOffsets | ApiKey::OffsetCommit);
            if injectable_apis().any(|it| it == api) && (takes_topic || topic.is_none()) {
                cluster.injected = Some((api, injected));
            }
        })
    };

    let allowed = exchange(|_, _| {});
    let groups = (Operation::All, ResourceType::Group, WILDCARD);
    let cases = [
        ("no rights", with_rights(&[])),
        ("one topic", with_rights(&[groups, (Operation::All, ResourceType::Topic, "orders")])),
        ("injected", with_error(ErrorCode::TopicAuthorizationFailed, None)),
        ("injected after the write", with_error(ErrorCode::RequestTimedOut, Some("orders"))),
    ];

    // A case lists only the responses that differ from those to a client with all rights.
    let mut lines = Vec::new();
    for (request, response) in &allowed {
        lines.extend([format!("request: {request}"), format!("allowed: {response}")]);
    }
    for (case, exchanges) in cases {
        let differing = exchanges.iter().zip(&allowed).filter(|(one, other)| one != other);
        lines.extend(differing.map(|((_, response), _)| format!("{case}: {response}")));
    }

    let pinned: Vec<&str> = include_str!("wire_bytes.txt").lines().collect();
    for (line, pinned) in lines.iter().zip(&pinned) {
        assert_eq!(line, pinned);
    }
    assert_eq!(lines.len(), pinned.len());
}
