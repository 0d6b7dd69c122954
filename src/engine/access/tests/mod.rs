//! Tests logins, and requests with ACLs. `denied.rs` tests every API with the requests of
//! `requests.rs`, `indirect.rs` topics that a request reaches without naming them, and `tokens.rs`
//! delegation tokens. `wire_bytes.rs` pins the encoding of allowed and denied responses.

/// A message with some of its fields.
macro_rules! with {
    ($name:path, $($field:ident = $value:expr),* $(,)?) => {{
        let mut message = <$name>::default();
        $(message.$field = $value;)*
        message
    }};
}

mod denied;
mod indirect;
pub(crate) mod requests;
mod tokens;
mod wire_bytes;

use crate::access::{ListenerAuth, SaslMechanism, SecuredConnectionInfo};
use crate::group::tests::Cluster;
use crate::io::Input;
use crate::observe::EventKind;
use bytes::Bytes;
use core::net::{IpAddr, Ipv4Addr};
use kafka_protocol::messages as m;
use kafkarium_base::acl::{Acl, Operation, PatternType, Permission, ResourceType};
use kafkarium_base::config::ClusterConfig;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::fetch::ClientFetchResponse;
use kafkarium_protocol::ids::ConnectionId;
use kafkarium_protocol::messages::to_str_bytes;
use std::num::NonZeroU32;
use std::sync::Arc;
use uuid::Uuid;

const PLAIN: ConnectionId = ConnectionId(1);
const ITERATIONS: u32 = 4_096;

/// A cluster with ACLs, in which clients of the plain listener have all rights.
pub(super) fn secured_cluster(change: impl FnOnce(&mut ClusterConfig)) -> Cluster {
    Cluster::with_config(|config| {
        config.has_authorizer = true;
        config.access.super_users.insert("User:ANONYMOUS".to_owned());
        change(config);
    })
}

fn connection_info(auth: ListenerAuth, certificate: Option<&str>) -> Arc<SecuredConnectionInfo> {
    let host = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 7));
    Arc::new(SecuredConnectionInfo {
        listener: "SECURE".to_owned(),
        host,
        auth,
        certificate: certificate.map(str::to_owned),
    })
}

impl Cluster {
    /// Opens a connection, which the next requests use.
    pub(super) fn connect(&mut self, number: u64, info: Arc<SecuredConnectionInfo>) {
        self.connection = ConnectionId(number);
        self.input(1, Input::ConnectionOpened { connection: self.connection, info });
    }

    /// Opens the connection of a client with a certificate for a user.
    pub(super) fn connect_as(&mut self, number: u64, user: &str) {
        self.connect(number, connection_info(ListenerAuth::None, Some(user)));
    }

    fn set_password(&mut self, user: &str, password: &str) {
        let hash = SaslMechanism::ScramSha256.scram_hash().expect("one of SCRAM");
        let salted =
            hash.salted_password(password, b"salt", NonZeroU32::new(ITERATIONS).expect("not zero"));
        let credential =
            m::alter_user_scram_credentials_request::ScramCredentialUpsertion::default()
                .with_name(to_str_bytes(user))
                .with_mechanism(1)
                .with_iterations(4_096)
                .with_salt(Bytes::from_static(b"salt"))
                .with_salted_password(Bytes::from(salted));
        let alter =
            m::AlterUserScramCredentialsRequest::default().with_upsertions(vec![credential]);
        let altered = call!(self, AlterUserScramCredentials, 0, alter);
        assert_eq!(altered.results[0].error_code, 0, "{altered:?}");
    }

    fn handshake(&mut self, mechanism: &str) -> ErrorCode {
        let request = m::SaslHandshakeRequest::default().with_mechanism(to_str_bytes(mechanism));
        let response = call!(self, SaslHandshake, 1, request);
        ErrorCode::from_code(response.error_code)
    }

    fn log_in(&mut self, user: &str, password: &str) -> m::SaslAuthenticateResponse {
        assert_eq!(self.handshake("PLAIN"), ErrorCode::None);
        let auth = Bytes::from(format!("\0{user}\0{password}"));
        let auth =
            Request::SaslAuthenticate(m::SaslAuthenticateRequest::default().with_auth_bytes(auth));
        let Response::SaslAuthenticate(response) = self.request(2, auth) else {
            panic!("an answer")
        };
        response
    }

    /// The topics in the response when the client requests all.
    fn visible_topics(&mut self) -> Vec<String> {
        let all = m::MetadataRequest::default().with_topics(None);
        let metadata = call!(self, Metadata, 12, all);
        metadata
            .topics
            .iter()
            .filter_map(|topic| topic.name.as_ref())
            .map(|name| name.0.to_string())
            .collect()
    }

    /// Whether a request gets a response; otherwise its connection is closed.
    fn is_served(&mut self) -> bool {
        let before = self.closed.len();
        let token = self.send(12, Request::Metadata(m::MetadataRequest::default()));
        let has_response = self.responses.remove(&token).is_some();
        let is_closed = self.closed.len() > before;
        assert_ne!(has_response, is_closed);
        has_response
    }

    /// Runs requests as a super user.
    fn as_admin<T>(&mut self, run: impl FnOnce(&mut Cluster) -> T) -> T {
        let connection = std::mem::replace(&mut self.connection, PLAIN);
        let result = run(self);
        self.connection = connection;
        result
    }

    /// Creates a topic with one partition, and returns its id.
    pub(crate) fn add_topic(&mut self, name: &str) -> Uuid {
        let created =
            self.as_admin(|cluster| call!(cluster, CreateTopics, 7, requests::create_topic(name)));
        assert_eq!(created.topics[0].error_code, 0, "{created:?}");
        created.topics[0].topic_id
    }

    pub(crate) fn topic_id(&self, name: &str) -> Uuid {
        self.broker().metadata_image().topic_ids[name].0
    }

    /// Removes all ACLs, and allows `User:app` these operations.
    fn allow_only(&mut self, rights: &[(Operation, ResourceType, &str)]) {
        self.revoke_all();
        for (operation, resource, name) in rights {
            self.grant(&allow(*operation, *resource, name));
        }
    }

    /// Adds an ACL.
    fn grant(&mut self, acl: &Acl) {
        let connection = std::mem::replace(&mut self.connection, PLAIN);
        let creation = m::create_acls_request::AclCreation::default()
            .with_resource_type(acl.resource.code())
            .with_resource_name(to_str_bytes(&acl.name))
            .with_resource_pattern_type(acl.pattern.code())
            .with_principal(to_str_bytes(&acl.principal))
            .with_host(to_str_bytes(&acl.host))
            .with_operation(acl.operation.code())
            .with_permission_type(acl.permission.code());
        let create = m::CreateAclsRequest::default().with_creations(vec![creation]);
        let created = call!(self, CreateAcls, 3, create);
        assert_eq!(created.results[0].error_code, 0, "{created:?}");
        self.connection = connection;
    }

    fn revoke_all(&mut self) {
        let connection = std::mem::replace(&mut self.connection, PLAIN);
        let any = m::delete_acls_request::DeleteAclsFilter::default()
            .with_resource_type_filter(1)
            .with_resource_name_filter(None)
            .with_pattern_type_filter(1)
            .with_principal_filter(None)
            .with_host_filter(None)
            .with_operation(1)
            .with_permission_type(1);
        self.request(
            3,
            Request::DeleteAcls(m::DeleteAclsRequest::default().with_filters(vec![any])),
        );
        self.connection = connection;
    }
}

fn allow(operation: Operation, resource: ResourceType, name: &str) -> Acl {
    Acl {
        resource,
        name: name.to_owned(),
        pattern: PatternType::Literal,
        principal: "User:app".to_owned(),
        host: "10.0.0.7".to_owned(),
        operation,
        permission: Permission::Allow,
    }
}

fn sasl_connection() -> Arc<SecuredConnectionInfo> {
    connection_info(
        ListenerAuth::Sasl { mechanisms: vec![SaslMechanism::ScramSha256, SaslMechanism::Plain] },
        None,
    )
}

#[test]
fn a_client_is_served_once_it_has_logged_in() {
    let mut cluster = Cluster::new();
    cluster.set_password("app", "pencil");
    cluster.connect(7, sasl_connection());
    assert!(!cluster.is_served());
    cluster.connect(8, sasl_connection());
    assert_eq!(cluster.handshake("GSSAPI"), ErrorCode::UnsupportedSaslMechanism);
    assert_eq!(cluster.closed.last(), Some(&ConnectionId(8)));
    cluster.connect(9, sasl_connection());
    let refused = cluster.log_in("app", "pen");
    assert_eq!(refused.error_code, ErrorCode::SaslAuthenticationFailed.code());
    assert_eq!(
        refused.error_message.as_deref(),
        Some("Authentication failed: Invalid username or password")
    );
    assert_eq!(cluster.closed.last(), Some(&ConnectionId(9)));
    cluster.connect(10, sasl_connection());
    let software = m::ApiVersionsRequest::default().with_client_software_name(to_str_bytes("a"));
    cluster
        .request(3, Request::ApiVersions(software.with_client_software_version(to_str_bytes("1"))));
    assert_eq!(cluster.log_in("app", "pencil").error_code, 0);
    assert!(cluster.is_served());
    assert_eq!(cluster.handshake("PLAIN"), ErrorCode::IllegalSaslState, "this login does not end");
    assert!(cluster.is_served());
}

#[test]
fn a_login_ends_and_is_repeated_by_the_same_user() {
    let mut cluster =
        Cluster::with_config(|config| config.access.connections_max_reauth_ms = 10_000);
    cluster.set_password("app", "pencil");
    cluster.set_password("other", "pen");
    cluster.connect(7, sasl_connection());
    assert_eq!(cluster.log_in("app", "pencil").session_lifetime_ms, 10_000);
    cluster.advance(8_000);
    assert_eq!(cluster.log_in("app", "pencil").session_lifetime_ms, 10_000);
    cluster.advance(8_000);
    assert!(cluster.is_served());
    cluster.advance(3_000);
    assert!(!cluster.is_served(), "the login is over");
    cluster.connect(8, sasl_connection());
    assert_eq!(cluster.log_in("app", "pencil").error_code, 0);
    cluster.advance(2_000);
    let refused = cluster.log_in("other", "pen");
    let message = "Cannot change principals during re-authentication from User.app: User.other";
    assert_eq!(refused.error_message.as_deref(), Some(message));
    assert_eq!(cluster.closed.last(), Some(&ConnectionId(8)));
}

#[test]
fn a_certificate_maps_to_a_user_and_one_without_a_rule_is_rejected() {
    let rules = "RULE:^CN=(.*?),.*$/$1/";
    let mut cluster =
        secured_cluster(|config| rules.clone_into(&mut config.ssl_principal_mapping_rules));
    cluster.grant(&allow(Operation::Describe, ResourceType::Topic, "orders"));
    cluster.connect_as(7, "CN=app,OU=test");
    assert_eq!(cluster.visible_topics(), ["orders"]);
    cluster.connect_as(8, "CN=other,OU=test");
    assert!(cluster.visible_topics().is_empty());
    cluster.connect_as(9, "OU=test");
    assert!(!cluster.is_served());
}

#[test]
fn metadata_lists_describable_topics_and_the_authorized_operations() {
    let mut cluster = secured_cluster(|_| {});
    assert!(cluster.visible_topics().contains(&"orders".to_owned()), "a super user");
    cluster.connect_as(7, "app");
    assert!(cluster.visible_topics().is_empty());
    cluster.grant(&allow(Operation::Read, ResourceType::Topic, "orders"));
    cluster.grant(&allow(Operation::Describe, ResourceType::Cluster, "kafka-cluster"));
    assert_eq!(cluster.visible_topics(), ["orders"]);
    let topic = |name: &str| {
        m::metadata_request::MetadataRequestTopic::default()
            .with_name(Some(m::TopicName(to_str_bytes(name))))
    };
    let both = m::MetadataRequest::default()
        .with_topics(Some(vec![topic("orders"), topic("secrets")]))
        .with_include_topic_authorized_operations(true)
        .with_include_cluster_authorized_operations(true);
    let metadata = call!(cluster, Metadata, 10, both);
    let read = 1 << Operation::Read.code();
    let describe = 1 << Operation::Describe.code();
    assert_eq!(metadata.cluster_authorized_operations, describe);
    assert_eq!(metadata.topics[0].topic_authorized_operations, read | describe);
    assert_eq!(metadata.topics[1].error_code, ErrorCode::TopicAuthorizationFailed.code());
    cluster.connection = PLAIN;
    assert!(!cluster.visible_topics().contains(&"secrets".to_owned()), "it was not created either");
}

fn produce(topics: &[&str], acks: i16) -> Request {
    let batch = kafkarium_protocol::records::BatchBuilder::new()
        .with_keyless_record(1, b"v")
        .build()
        .expect("a batch")
        .to_bytes();
    let data = m::produce_request::PartitionProduceData::default().with_records(Some(batch));
    let topic = |name: &&str| {
        m::produce_request::TopicProduceData::default()
            .with_name(m::TopicName(to_str_bytes(name)))
            .with_partition_data(vec![data.clone()])
    };
    let topics = topics.iter().map(topic).collect();
    Request::Produce(
        m::ProduceRequest::default().with_acks(acks).with_timeout_ms(1_000).with_topic_data(topics),
    )
}

#[test]
fn a_producer_writes_to_allowed_topics_and_gets_errors_for_the_rest() {
    let mut cluster = secured_cluster(|_| {});
    cluster.grant(&allow(Operation::Write, ResourceType::Topic, "orders"));
    cluster.connect_as(7, "app");
    let Response::Produce(produced) = cluster.request(9, produce(&["secrets", "orders"], 1)) else {
        panic!("an answer")
    };
    let results = produced
        .responses
        .iter()
        .map(|topic| (topic.name.as_str(), topic.partition_responses[0].error_code));
    let refused = ErrorCode::TopicAuthorizationFailed.code();
    assert_eq!(results.collect::<Vec<_>>(), [("orders", 0), ("secrets", refused)]);
    let Response::Produce(produced) = cluster.request(9, produce(&["secrets"], -1)) else {
        panic!("an answer")
    };
    assert_eq!(produced.responses[0].partition_responses[0].error_code, refused);
    cluster.send(9, produce(&["orders"], 0));
    assert!(cluster.closed.is_empty());
    cluster.send(9, produce(&["orders", "secrets"], 0));
    assert_eq!(cluster.closed, [ConnectionId(7)], "with acks=0 the connection is closed");
}

fn fetch(session_id: i32, session_epoch: i32, topics: &[&str]) -> Request {
    let partition = m::fetch_request::FetchPartition::default().with_partition_max_bytes(1_000_000);
    let topic = |name: &&str| {
        m::fetch_request::FetchTopic::default()
            .with_topic(m::TopicName(to_str_bytes(name)))
            .with_partitions(vec![partition.clone()])
    };
    let request =
        m::FetchRequest::default().with_session_id(session_id).with_session_epoch(session_epoch);
    Request::Fetch(request.with_topics(topics.iter().map(topic).collect()))
}

#[test]
fn a_fetch_session_reads_only_while_its_client_is_authorized() {
    let mut cluster = secured_cluster(|_| {});
    cluster.request(9, produce(&["orders"], 1));
    cluster.grant(&allow(Operation::Read, ResourceType::Topic, "orders"));
    cluster.connect_as(7, "app");
    let results = |reply: &ClientFetchResponse| -> Vec<(String, ErrorCode, usize)> {
        let one = |topic: &kafkarium_protocol::fetch::FetchReplyTopic| {
            (topic.name.clone(), topic.partitions[0].error, topic.partitions[0].records.len())
        };
        reply.topics.iter().map(one).collect()
    };
    let Response::Fetch(reply) = cluster.request(12, fetch(0, 0, &["orders", "secrets"])) else {
        panic!("an answer")
    };
    let refused = ErrorCode::TopicAuthorizationFailed;
    assert_eq!(
        results(&reply),
        [("orders".to_owned(), ErrorCode::None, 1), ("secrets".to_owned(), refused, 0)]
    );
    cluster.revoke_all();
    cluster.connection = PLAIN;
    cluster.request(9, produce(&["orders"], 1));
    cluster.connection = ConnectionId(7);
    let Response::Fetch(reply) = cluster.request(12, fetch(reply.session_id, 1, &[])) else {
        panic!("an answer")
    };
    assert_eq!(
        results(&reply),
        [("orders".to_owned(), refused, 0), ("secrets".to_owned(), refused, 0)]
    );
}

#[test]
fn a_refused_fetch_reports_whether_an_acl_denies_it() {
    let mut cluster = secured_cluster(|_| {});
    cluster.connect_as(7, "app");
    cluster.request(12, fetch(0, 0, &["orders"]));

    let read = allow(Operation::Read, ResourceType::Topic, "orders");
    cluster.grant(&Acl { permission: Permission::Deny, ..read });
    cluster.request(12, fetch(0, 0, &["orders"]));

    let reported = cluster.events(1).filter_map(|event| match event {
        EventKind::AuthorizationFailed { is_denied, .. } => Some(*is_denied),
        _ => None,
    });
    assert_eq!(reported.collect::<Vec<_>>(), [false, true]);
}

#[test]
fn a_regex_matches_only_topics_that_the_member_may_describe() {
    let mut cluster = secured_cluster(|_| {});
    let secrets = m::create_topics_request::CreatableTopic::default()
        .with_name(m::TopicName(to_str_bytes("secrets")));
    let secrets = secrets.with_num_partitions(1).with_replication_factor(1);
    cluster.request(
        7,
        Request::CreateTopics(m::CreateTopicsRequest::default().with_topics(vec![secrets])),
    );
    cluster.grant(&allow(Operation::Read, ResourceType::Group, "billing"));
    cluster.grant(&allow(Operation::Read, ResourceType::Topic, "orders"));
    cluster.connect_as(7, "app");
    let heartbeat = m::ConsumerGroupHeartbeatRequest::default()
        .with_group_id(m::GroupId(to_str_bytes("billing")))
        .with_member_id(to_str_bytes("a"))
        .with_rebalance_timeout_ms(10_000)
        .with_topic_partitions(Some(Vec::new()));
    let of_name = heartbeat
        .clone()
        .with_subscribed_topic_names(Some(vec![m::TopicName(to_str_bytes("secrets"))]));
    let refused = call!(cluster, ConsumerGroupHeartbeat, 1, of_name);
    assert_eq!(refused.error_code, ErrorCode::TopicAuthorizationFailed.code());
    let all = heartbeat.with_subscribed_topic_regex(Some(to_str_bytes(".*")));
    let joined = call!(cluster, ConsumerGroupHeartbeat, 1, all);
    let orders = cluster.broker().metadata_image().topic_ids["orders"].0;
    let assigned = joined.assignment.expect("it has joined").topic_partitions;
    assert_eq!(assigned.iter().map(|topic| topic.topic_id).collect::<Vec<_>>(), [orders]);
}

#[test]
fn acls_and_credentials_survive_a_restart() {
    let mut cluster = secured_cluster(|_| {});
    cluster.set_password("app", "pencil");
    cluster.grant(&allow(Operation::Describe, ResourceType::Topic, "orders"));
    let mut cluster = cluster.restart();
    cluster.connect(7, sasl_connection());
    assert_eq!(cluster.log_in("app", "pencil").error_code, 0);
    assert_eq!(cluster.visible_topics(), ["orders"]);
}
