//! The right that a request needs.
//!
//! The source is the table “Operations and Resources on Protocols” in Kafka's documentation of
//! authorization. A broker reports only the type of the refused resource, so its name comes from
//! the request.
//!
//! Not here: the rules of access, and the messages for users (`net/denial.rs`).

use super::Transport;
use kafka_protocol::messages::GroupId;
use kafka_protocol::messages::MetadataResponse;
use kafka_protocol::protocol::StrBytes;
use kafkarium_client::DestinationBroker;
use kafkarium_client::metadata::ClientMetadataCache;
use kafkarium_command::quote_word;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::requests::{GROUP_RESOURCE, TOPIC_RESOURCE};
use std::fmt;

/// What a cluster sends if it does not report the allowed operations.
const OPERATIONS_OMITTED: i32 = i32::MIN;

/// The resource of a right.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RequiredAclResource {
    Topic(String),
    Group(String),
    /// The cluster itself.
    Cluster,
    TransactionalId(String),
}

impl fmt::Display for RequiredAclResource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RequiredAclResource::Topic(name) => write!(f, "the topic {name}"),
            RequiredAclResource::Group(name) => write!(f, "the group {name}"),
            RequiredAclResource::Cluster => f.write_str("the cluster"),
            RequiredAclResource::TransactionalId(name) => write!(f, "the transactional id {name}"),
        }
    }
}

impl RequiredAclResource {
    /// The options of `kafka-acls.sh` for it.
    pub fn kafka_acls_options(&self) -> String {
        match self {
            RequiredAclResource::Topic(name) => format!("--topic {}", quote_word(name)),
            RequiredAclResource::Group(name) => format!("--group {}", quote_word(name)),
            RequiredAclResource::Cluster => "--cluster".to_owned(),
            RequiredAclResource::TransactionalId(name) => {
                format!("--transactional-id {}", quote_word(name))
            }
        }
    }

    fn name(&self) -> &str {
        match self {
            RequiredAclResource::Topic(name)
            | RequiredAclResource::Group(name)
            | RequiredAclResource::TransactionalId(name) => name,
            RequiredAclResource::Cluster => "",
        }
    }

    /// Kafka's error code for a missing right on it.
    pub fn authorization_error(&self) -> ErrorCode {
        match self {
            RequiredAclResource::Topic(_) => ErrorCode::TopicAuthorizationFailed,
            RequiredAclResource::Group(_) => ErrorCode::GroupAuthorizationFailed,
            RequiredAclResource::Cluster => ErrorCode::ClusterAuthorizationFailed,
            RequiredAclResource::TransactionalId(_) => {
                ErrorCode::TransactionalIdAuthorizationFailed
            }
        }
    }
}

/// Whether an error code means a missing right.
pub fn is_authorization_error(error: ErrorCode) -> bool {
    matches!(
        error,
        ErrorCode::TopicAuthorizationFailed
            | ErrorCode::GroupAuthorizationFailed
            | ErrorCode::ClusterAuthorizationFailed
            | ErrorCode::TransactionalIdAuthorizationFailed
    )
}

/// A permission that a request needs: an operation on a resource.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RequiredAcl {
    /// The operation, as Kafka's tools call it.
    pub operation: &'static str,
    pub resource: RequiredAclResource,
}

impl RequiredAcl {
    pub fn new(operation: &'static str, resource: RequiredAclResource) -> RequiredAcl {
        RequiredAcl { operation, resource }
    }

    pub fn topic_write(topic: &str) -> RequiredAcl {
        RequiredAcl::new("Write", RequiredAclResource::Topic(topic.to_owned()))
    }

    pub fn topic_read(topic: &str) -> RequiredAcl {
        RequiredAcl::new("Read", RequiredAclResource::Topic(topic.to_owned()))
    }

    /// The right to read as a member of a group.
    pub fn group_read(group: &str) -> RequiredAcl {
        RequiredAcl::new("Read", RequiredAclResource::Group(group.to_owned()))
    }
}

impl fmt::Display for RequiredAcl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} on {}", self.operation, self.resource)
    }
}

/// The ACLs that a user needs for a request.
pub(crate) fn required_acls(request: &Request) -> Vec<RequiredAcl> {
    let topic = |operation: &'static str| {
        move |name: &str| RequiredAcl::new(operation, RequiredAclResource::Topic(name.to_owned()))
    };
    let group = |operation: &'static str, name: &str| {
        vec![RequiredAcl::new(operation, RequiredAclResource::Group(name.to_owned()))]
    };
    let describe_groups =
        |ids: &[GroupId]| ids.iter().flat_map(|name| group("Describe", name)).collect();
    let cluster =
        |operation: &'static str| vec![RequiredAcl::new(operation, RequiredAclResource::Cluster)];
    let id = |operation: &'static str, name: &str| {
        RequiredAcl::new(operation, RequiredAclResource::TransactionalId(name.to_owned()))
    };

    match request {
        Request::Metadata(body) => {
            let names = body.topics.iter().flatten().filter_map(|topic| topic.name.as_ref());
            names.map(|name| topic("Describe")(&name.0)).collect()
        }
        // A right on the topic or on the cluster is enough: ask for the narrower one.
        Request::CreateTopics(body) => {
            body.topics.iter().map(|entry| topic("Create")(&entry.name.0)).collect()
        }
        Request::DeleteTopics(body) => {
            let names = body.topics.iter().filter_map(|entry| entry.name.as_ref());
            names.map(|name| topic("Delete")(&name.0)).collect()
        }
        Request::DeleteRecords(body) => {
            body.topics.iter().map(|entry| topic("Delete")(&entry.name.0)).collect()
        }
        Request::CreatePartitions(body) => {
            body.topics.iter().map(|entry| topic("Alter")(&entry.name.0)).collect()
        }
        Request::ListOffsets(body) => {
            body.topics.iter().map(|entry| topic("Describe")(&entry.name.0)).collect()
        }
        Request::DescribeProducers(body) => {
            body.topics.iter().map(|entry| topic("Read")(&entry.name.0)).collect()
        }
        Request::DescribeConfigs(body) => {
            let resources = body
                .resources
                .iter()
                .map(|one| config_acl_resource(one.resource_type, &one.resource_name));
            resources.map(|resource| RequiredAcl::new("DescribeConfigs", resource)).collect()
        }
        Request::IncrementalAlterConfigs(body) => {
            let resources = body
                .resources
                .iter()
                .map(|one| config_acl_resource(one.resource_type, &one.resource_name));
            resources.map(|resource| RequiredAcl::new("AlterConfigs", resource)).collect()
        }
        Request::DescribeGroups(body) => describe_groups(&body.groups),
        Request::ConsumerGroupDescribe(body) => describe_groups(&body.group_ids),
        Request::ShareGroupDescribe(body) => describe_groups(&body.group_ids),
        Request::DescribeShareGroupOffsets(body) => {
            body.groups.iter().flat_map(|body| group("Describe", &body.group_id)).collect()
        }
        Request::StreamsGroupDescribe(body) => {
            body.group_ids.iter().flat_map(|name| group("Describe", name)).collect()
        }
        Request::DeleteGroups(body) => {
            body.groups_names.iter().flat_map(|name| group("Delete", name)).collect()
        }
        Request::OffsetFetch(body) => {
            let topics = body.groups.iter().flat_map(|group| group.topics.iter().flatten());
            let topics = topics.map(|entry| topic("Describe")(&entry.name.0));
            body.groups
                .iter()
                .flat_map(|body| group("Describe", &body.group_id))
                .chain(topics)
                .collect()
        }
        Request::OffsetCommit(body) => {
            let topics = body.topics.iter().map(|entry| topic("Read")(&entry.name.0));
            group("Read", &body.group_id).into_iter().chain(topics).collect()
        }
        Request::JoinGroup(body) => group("Read", &body.group_id),
        Request::SyncGroup(body) => group("Read", &body.group_id),
        Request::Heartbeat(body) => group("Read", &body.group_id),
        Request::FindCoordinator(body) => {
            let right = |name: &StrBytes| match body.key_type {
                0 => RequiredAcl::new("Describe", RequiredAclResource::Group(name.to_string())),
                _ => id("Describe", name),
            };
            body.coordinator_keys.iter().map(right).collect()
        }
        Request::InitProducerId(body) => match &body.transactional_id {
            Some(name) => vec![id("Write", name)],
            None => cluster("IdempotentWrite"),
        },
        Request::DescribeTransactions(body) => {
            body.transactional_ids.iter().map(|name| id("Describe", name)).collect()
        }
        other => required_cluster_operation(other).map(cluster).unwrap_or_default(),
    }
}

/// The operation on the cluster that a request needs, if it needs no other right.
fn required_cluster_operation(request: &Request) -> Option<&'static str> {
    match request {
        Request::WriteTxnMarkers(_)
        | Request::AlterPartitionReassignments(_)
        | Request::ElectLeaders(_)
        | Request::CreateAcls(_)
        | Request::DeleteAcls(_)
        | Request::AlterUserScramCredentials(_) => Some("Alter"),
        Request::ListPartitionReassignments(_)
        | Request::DescribeQuorum(_)
        | Request::DescribeLogDirs(_)
        | Request::DescribeAcls(_)
        | Request::DescribeUserScramCredentials(_)
        | Request::ListGroups(_) => Some("Describe"),
        Request::AlterClientQuotas(_) => Some("AlterConfigs"),
        Request::DescribeClientQuotas(_) => Some("DescribeConfigs"),
        _ => None,
    }
}

/// The resource of settings, by Kafka's number for its type.
fn config_acl_resource(kind: i8, name: &str) -> RequiredAclResource {
    match kind {
        TOPIC_RESOURCE => RequiredAclResource::Topic(name.to_owned()),
        GROUP_RESOURCE => RequiredAclResource::Group(name.to_owned()),
        _ => RequiredAclResource::Cluster,
    }
}

/// The missing right behind an error. If a request needs several, it is the one whose resource
/// `message` name.
pub fn denied_acl(request: &Request, error: ErrorCode, message: &str) -> Option<RequiredAcl> {
    let mut required = required_acls(request);
    if let Request::DeleteTopics(body) = request
        && body.topics.iter().any(|topic| topic.name.is_none())
        && let Some((name, _)) = message.split_once(':')
    {
        // The request has only the id of the topic.
        required.push(RequiredAcl::new("Delete", RequiredAclResource::Topic(name.to_owned())));
    }

    let candidates =
        required.into_iter().filter(|right| right.resource.authorization_error() == error);
    let named = |right: &RequiredAcl| {
        if message.contains(right.resource.name()) { right.resource.name().len() } else { 0 }
    };
    let mut best: Option<RequiredAcl> = None;
    for right in candidates {
        if best.as_ref().is_none_or(|best| named(&right) > named(best)) {
            best = Some(right);
        }
    }
    best
}

/// The first of these rights on topics that the cluster reports as missing (KIP-430). `None`: we
/// have all, or it does not report them.
pub fn find_missing_acl(
    rights: Vec<RequiredAcl>,
    transport: &mut dyn Transport,
) -> Option<RequiredAcl> {
    let names: Vec<String> = rights.iter().map(|right| right.resource.name().to_owned()).collect();
    let Request::Metadata(request) = ClientMetadataCache::build_request(Some(&names), false) else {
        return None;
    };
    let request = Request::Metadata(request.with_include_topic_authorized_operations(true));
    let Ok(Response::Metadata(response)) = transport.send(DestinationBroker::Any, request) else {
        return None;
    };

    rights.into_iter().find(|right| is_granted(right, &response) == Some(false))
}

/// Whether the metadata reports a right on a topic; `None` if it does not say.
fn is_granted(right: &RequiredAcl, response: &MetadataResponse) -> Option<bool> {
    let is_it = |name: &str| name == right.resource.name();
    let topic = response
        .topics
        .iter()
        .find(|topic| topic.name.as_ref().is_some_and(|name| is_it(&name.0)))?;
    let bit = match right.operation {
        "Read" => 3,
        "Write" => 4,
        _ => return None,
    };

    // Without the right to describe a topic, the cluster reports nothing about it.
    let is_hidden = ErrorCode::from_code(topic.error_code) == ErrorCode::TopicAuthorizationFailed;
    let operations = topic.topic_authorized_operations;
    if operations == OPERATIONS_OMITTED && !is_hidden {
        None
    } else {
        Some(!is_hidden && operations & (1 << bit) != 0)
    }
}
