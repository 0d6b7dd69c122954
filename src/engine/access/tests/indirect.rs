//! Tests topics that a request reaches without naming them, or later than its check: through a
//! session, a regular expression, a topology, an id, or metadata that the broker does not have yet.

use super::requests::{self, share_fetch, streams_join};
use super::{fetch, produce, secured_cluster};
use crate::access::login::ClientPrincipalAndHost;
use crate::access::rules::{self, Authorizer, AuthzResult};
use crate::group::tests::Cluster;
use kafka_protocol::messages as m;
use kafkarium_base::acl::Operation::{Create, Describe, Read};
use kafkarium_base::acl::ResourceType::{Group, Topic};
use kafkarium_base::acl::WILDCARD;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::fetch::ClientFetchResponse;
use kafkarium_protocol::messages::to_str_bytes;
use std::assert_matches;
use uuid::Uuid;

const TOPIC_AUTH_FAILED: ErrorCode = ErrorCode::TopicAuthorizationFailed;

impl Cluster {
    fn append(&mut self, topic: &str) {
        self.as_admin(|cluster| cluster.request(9, produce(&[topic], 1)));
    }

    fn fetch_reply(&mut self, request: Request) -> ClientFetchResponse {
        let Response::Fetch(reply) = self.request(12, request) else { panic!("another API") };
        reply
    }

    fn has_topic(&self, name: &str) -> bool {
        self.broker().metadata_image().topic_by_name(name).is_some()
    }
}

/// A cluster in which `app` has a share session for `orders`, whose next epoch is 1.
fn with_share_session() -> (Cluster, Uuid) {
    let mut cluster = secured_cluster(|config| config.share.topic_num_partitions = 1);
    let id = cluster.topic_id("orders");
    cluster.allow_only(&[(Read, Group, "billing"), (Read, Topic, "orders")]);
    cluster.connect_as(7, "app");
    call!(cluster, ShareGroupHeartbeat, 1, requests::share_join("billing", "orders"));
    cluster.advance(2_000);
    call!(cluster, ShareFetch, 1, share_fetch("billing", 0, &[id]));
    (cluster, id)
}

/// The error of each partition, and whether it has records.
fn share_fetch_results(response: &m::ShareFetchResponse) -> Vec<(ErrorCode, bool)> {
    let partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
    let has_records = |records: &Option<bytes::Bytes>| {
        records.as_ref().is_some_and(|records| !records.is_empty())
    };
    partitions
        .map(|one| (ErrorCode::from_code(one.error_code), has_records(&one.records)))
        .collect()
}

#[test]
fn a_share_session_reads_and_acknowledges_only_while_it_has_the_right() {
    let (mut cluster, id) = with_share_session();
    cluster.append("orders");
    assert_eq!(
        share_fetch_results(&call!(cluster, ShareFetch, 1, share_fetch("billing", 1, &[]))),
        [(ErrorCode::None, true)]
    );
    cluster.allow_only(&[(Read, Group, "billing")]);
    cluster.append("orders");
    assert_eq!(
        share_fetch_results(&call!(cluster, ShareFetch, 1, share_fetch("billing", 2, &[]))),
        [(TOPIC_AUTH_FAILED, false)]
    );
    let mut accept = share_fetch("billing", 3, &[id]);
    let batch = with!(m::share_fetch_request::AcknowledgementBatch, acknowledge_types = vec![1]);
    accept.topics[0].partitions[0].acknowledgement_batches = vec![batch];
    let response = call!(cluster, ShareFetch, 1, accept);
    assert_eq!(
        response.responses[0].partitions[0].acknowledge_error_code,
        TOPIC_AUTH_FAILED.code()
    );
    cluster.allow_only(&[(Read, Group, "billing"), (Read, Topic, "orders")]);
    assert_eq!(
        share_fetch_results(&call!(cluster, ShareFetch, 1, share_fetch("billing", 4, &[]))),
        [(ErrorCode::None, true)]
    );
}

#[test]
fn a_waiting_share_fetch_gets_no_record_after_its_right_is_removed() {
    let (mut cluster, _) = with_share_session();
    let secrets = cluster.add_topic("secrets");
    let token = cluster.send(
        1,
        Request::ShareFetch(share_fetch("billing", 1, &[secrets]).with_max_wait_ms(5_000)),
    );
    assert!(!cluster.responses.contains_key(&token), "it waits for the topic that it may read");
    cluster.allow_only(&[(Read, Group, "billing")]);
    cluster.append("orders");
    let Some(Response::ShareFetch(response)) = cluster.responses.remove(&token) else {
        panic!("no response")
    };
    assert_eq!(share_fetch_results(&response), [(TOPIC_AUTH_FAILED, false); 2]);
}

/// A cluster in which `app` has a fetch session for the empty topics `orders` and `news`.
fn with_fetch_session() -> (Cluster, i32) {
    let mut cluster = secured_cluster(|_| {});
    cluster.add_topic("news");
    cluster.allow_only(&[(Read, Topic, WILDCARD)]);
    cluster.connect_as(7, "app");
    let session = cluster.fetch_reply(fetch(0, 0, &["orders", "news"])).session_id;
    (cluster, session)
}

fn errors(reply: &ClientFetchResponse) -> Vec<(&str, ErrorCode)> {
    reply.topics.iter().map(|topic| (topic.name.as_str(), topic.partitions[0].error)).collect()
}

#[test]
fn a_fetch_session_reports_a_removed_right_without_new_records() {
    let (mut cluster, session) = with_fetch_session();
    assert_eq!(errors(&cluster.fetch_reply(fetch(session, 1, &[]))), []);
    cluster.allow_only(&[(Read, Topic, "news")]);
    assert_eq!(
        errors(&cluster.fetch_reply(fetch(session, 2, &[]))),
        [("orders", TOPIC_AUTH_FAILED)]
    );
}

#[test]
fn a_fetch_session_forgets_a_refused_partition_completely() {
    let (mut cluster, session) = with_fetch_session();
    cluster.allow_only(&[(Read, Topic, "news")]);
    assert_eq!(
        errors(&cluster.fetch_reply(fetch(session, 1, &["orders"]))),
        [("orders", TOPIC_AUTH_FAILED)]
    );
    let Request::Fetch(request) = fetch(session, 2, &[]) else { panic!("another API") };
    let forgotten = with!(
        m::fetch_request::ForgottenTopic,
        topic = m::TopicName(to_str_bytes("orders")),
        partitions = vec![0]
    );
    cluster.fetch_reply(Request::Fetch(request.with_forgotten_topics_data(vec![forgotten])));
    cluster.append("orders");
    assert_eq!(errors(&cluster.fetch_reply(fetch(session, 3, &[]))), []);
}

#[test]
fn another_user_can_neither_use_nor_close_a_fetch_session() {
    let (mut cluster, session) = with_fetch_session();
    cluster.append("orders");
    cluster.connect_as(8, "other");
    let reply = cluster.fetch_reply(fetch(session, 1, &[]));
    assert_eq!((reply.error, errors(&reply)), (ErrorCode::FetchSessionIdNotFound, vec![]));
    cluster.fetch_reply(fetch(session, -1, &[]));
    cluster.connect_as(9, "app");
    assert_eq!(errors(&cluster.fetch_reply(fetch(session, 1, &[]))), [("orders", ErrorCode::None)]);
}

#[test]
fn a_regular_expression_loses_a_topic_even_if_a_member_leaves_first() {
    let mut cluster = secured_cluster(|_| {});
    cluster.allow_only(&[(Read, Group, "billing"), (Read, Topic, "orders")]);
    cluster.connect_as(7, "app");
    let join = |member| {
        requests::consumer_join("billing", member)
            .with_subscribed_topic_regex(Some(to_str_bytes(".*")))
    };
    let assigned = |response: m::ConsumerGroupHeartbeatResponse| {
        response.assignment.map(|all| all.topic_partitions.len())
    };
    let joined = call!(cluster, ConsumerGroupHeartbeat, 1, join("a"));
    let epoch = joined.member_epoch;
    assert_eq!(assigned(joined), Some(1));
    call!(cluster, ConsumerGroupHeartbeat, 1, join("b"));
    cluster.allow_only(&[(Read, Group, "billing")]);
    call!(cluster, ConsumerGroupHeartbeat, 1, join("b").with_member_epoch(-1));
    let heartbeat = join("a").with_member_epoch(epoch).with_topic_partitions(None);
    assert_eq!(assigned(call!(cluster, ConsumerGroupHeartbeat, 1, heartbeat)), Some(0));
}

#[test]
fn a_topology_names_no_internal_or_invalid_topic() {
    let mut cluster = secured_cluster(|_| {});
    cluster.allow_only(&[(Read, Group, "billing")]);
    for user in ["ANONYMOUS", "app"] {
        cluster.connect_as(7, user);
        for (source, changelog, message) in [
            (
                "orders",
                "__transaction_state",
                "Use of Kafka internal topics __transaction_state in",
            ),
            ("__consumer_offsets", "log", "Use of Kafka internal topics __consumer_offsets in"),
            ("a b", "c/", "Topic names a b,c/ are not"),
        ] {
            let writes = cluster.write_count();
            let response = call!(
                cluster,
                StreamsGroupHeartbeat,
                0,
                streams_join("billing", &[source], &[changelog])
            );
            assert_eq!(
                (response.error_code, cluster.write_count()),
                (ErrorCode::StreamsInvalidTopology.code(), writes)
            );
            assert!(
                response.error_message.is_some_and(|text| text.starts_with(message)),
                "{message}"
            );
        }
    }
}

#[test]
fn a_streams_member_creates_its_topics_only_if_it_may_create_all() {
    let mut cluster = secured_cluster(|_| {});
    cluster.allow_only(&[
        (Read, Group, "billing"),
        (Describe, Topic, WILDCARD),
        (Create, Topic, "first"),
    ]);
    cluster.connect_as(7, "app");
    let join = || streams_join("billing", &["orders"], &["first", "second"]);
    let status =
        call!(cluster, StreamsGroupHeartbeat, 0, join()).status.expect("topics are missing");
    assert!(
        status[0].status_detail.ends_with("; Unauthorized to CREATE on topics second."),
        "{status:?}"
    );
    assert!(!cluster.has_topic("first") && !cluster.has_topic("second"));
    cluster.grant(&super::allow(Create, Topic, "second"));
    call!(cluster, StreamsGroupHeartbeat, 0, join());
    assert!(cluster.has_topic("first") && cluster.has_topic("second"));
}

#[test]
fn the_right_on_an_id_does_not_create_the_name_beside_it() {
    let mut cluster = secured_cluster(|_| {});
    cluster.allow_only(&[(Describe, Topic, "orders")]);
    cluster.connect_as(7, "app");
    let request = requests::metadata("new", cluster.topic_id("orders"));
    assert_eq!(call!(cluster, Metadata, 12, request).topics[0].error_code, 0);
    assert!(!cluster.has_topic("new"));
}

#[test]
fn describe_does_not_delete_a_topic_that_only_the_controller_has() {
    for version in [5, 6] {
        let mut cluster = secured_cluster(|_| {});
        cluster.allow_only(&[(Describe, Topic, "new")]);
        cluster.set_disk_slow(true);
        cluster.send(7, Request::CreateTopics(requests::create_topic("new")));
        assert!(!cluster.has_topic("new"));
        cluster.connect_as(7, "app");
        let name = m::TopicName(to_str_bytes("new"));
        let delete = match version {
            5 => with!(m::DeleteTopicsRequest, topic_names = vec![name]),
            _ => with!(
                m::DeleteTopicsRequest,
                topics = vec![with!(m::delete_topics_request::DeleteTopicState, name = Some(name))]
            ),
        };
        let token = cluster.send(version, Request::DeleteTopics(delete));
        cluster.set_disk_slow(false);
        cluster.advance(100);
        let Some(Response::DeleteTopics(response)) = cluster.responses.remove(&token) else {
            panic!("no response")
        };
        assert_eq!(response.responses[0].error_code, ErrorCode::UnknownTopicOrPartition.code());
        assert!(cluster.has_topic("new"));
    }
}

/// The handler may run after a transaction's verification, when the broker knows the id.
#[test]
fn records_for_an_unknown_id_do_not_reach_the_handler() {
    let cluster = secured_cluster(|_| {});
    let image = cluster.broker().metadata_image();
    let config = &cluster.broker().config().cluster;
    let authorizer = Authorizer {
        image,
        config,
        client: &ClientPrincipalAndHost::anonymous(None),
        last_denial: None,
    };
    let mut request = requests::all_requests(Uuid::max(), 13).swap_remove(0);
    let AuthzResult::Partial(Response::Produce(refused)) =
        rules::authorize(&mut request, &authorizer, 13)
    else {
        panic!("admitted")
    };
    assert_eq!(
        refused.responses[0].partition_responses[0].error_code,
        ErrorCode::UnknownTopicId.code()
    );
    assert_matches!(request, Request::Produce(rest) if rest.topic_data.is_empty());
}
