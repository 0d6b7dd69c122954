//! The operations that each request needs, and the errors of a client without them (`KafkaApis`,
//! `ControllerApis`).
//!
//! A request has up to three checks. [`AuthorizableRequest::authorize`] runs before the handler: it
//! refuses the request, or removes the parts that the client has no right to.
//! [`AuthorizableRequest::filter_response`] removes from the response what the client must not see.
//! [`AuthorizableRequest::merge_denial_errors`] adds the errors of the removed parts. A handler
//! checks rights itself only for topics that the request does not name: those of a session, a
//! regular expression or a group's topology.
//!
//! Invariants: an API without a rule does not compile. A topic that a rule cannot resolve does not
//! reach a handler that runs later or on another broker, because that handler may resolve it.
//!
//! | request | needs |
//! |---|---|
//! | Produce | Write on the topic; of a transaction, Write on its id |
//! | Fetch | Read on the topic: checked when the session's partitions are read (`api/fetch.rs`) |
//! | ListOffsets, Metadata, DescribeTopicPartitions | Describe on the topic |
//! | Metadata that creates a topic, CreateTopics | Create on the cluster or on the topic |
//! | OffsetForLeaderEpoch | ClusterAction on the cluster, or Describe on the topic |
//! | DeleteTopics, DeleteRecords | Delete on the topic |
//! | CreatePartitions | Alter on the topic |
//! | DescribeProducers | Read on the topic |
//! | OffsetCommit, TxnOffsetCommit | Read on the group and on the topic; of a transaction, Write on its id |
//! | OffsetFetch | Describe on the group and on the topic |
//! | OffsetDelete | Delete on the group, Read on the topic |
//! | FindCoordinator | Describe on the group or the transactional id; for a share partition, ClusterAction on the cluster |
//! | JoinGroup, SyncGroup, Heartbeat, LeaveGroup | Read on the group |
//! | DescribeGroups, ListGroups | Describe on the group; to list them, Describe on the cluster is enough |
//! | DeleteGroups | Delete on the group |
//! | ConsumerGroupHeartbeat, ShareGroupHeartbeat, StreamsGroupHeartbeat | Read on the group, Describe on the topics |
//! | ShareFetch, ShareAcknowledge | Read on the group, and on the topic: checked when a partition is used (`share/fetch.rs`) |
//! | AlterShareGroupOffsets | Read on the group and on the topic |
//! | ConsumerGroupDescribe, ShareGroupDescribe, StreamsGroupDescribe, DescribeShareGroupOffsets | Describe on the group and on the topic |
//! | DeleteShareGroupOffsets | Delete on the group, Read on the topic |
//! | the state of share partitions (keys 83 to 87) | ClusterAction on the cluster |
//! | InitProducerId | Write on the transactional id; without one, IdempotentWrite on the cluster or Write on any topic |
//! | AddPartitionsToTxn, AddOffsetsToTxn, EndTxn | Write on the transactional id, and on each topic; Read on the group |
//! | DescribeTransactions, ListTransactions | Describe on the transactional id |
//! | WriteTxnMarkers | Alter or ClusterAction on the cluster |
//! | DescribeConfigs, AlterConfigs, IncrementalAlterConfigs | DescribeConfigs or AlterConfigs on the topic, the group or, for brokers, the cluster |
//! | requests about the complete cluster | Describe or Alter on the cluster |

mod admin;
mod cluster;
mod groups;
mod shares;
mod topics;
mod transactions;

use crate::access::denials::AclDenial;
use crate::access::login::ClientPrincipalAndHost;
use crate::controller::image::MetadataImage;
use kafkarium_base::acl::{AclDecision, CLUSTER_NAME, Operation, ResourceType, WILDCARD};
use kafkarium_base::config::ClusterConfig;
use kafkarium_protocol::api::for_each_api;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::ids::TopicId;
use std::cell::RefCell;
use uuid::Uuid;

/// Checks the operations of one client against the ACLs.
#[derive(Clone, Copy)]
pub(crate) struct Authorizer<'a> {
    /// The metadata, with the ACLs.
    pub image: &'a MetadataImage,
    /// The configuration of the authorizer.
    pub config: &'a ClusterConfig,
    pub client: &'a ClientPrincipalAndHost,
    /// Stores the last right that the client lacked; `None` if that is not needed.
    pub last_denial: Option<&'a RefCell<Option<AclDenial>>>,
}

impl<'a> Authorizer<'a> {
    /// The rights of a handler's client; `None` if its access is not limited.
    pub(crate) fn for_client(
        image: &'a MetadataImage,
        config: &'a ClusterConfig,
        client: Option<&'a ClientPrincipalAndHost>,
    ) -> Option<Authorizer<'a>> {
        Some(Authorizer { image, config, client: client?, last_denial: None })
    }

    /// Whether it may perform an operation on a resource.
    pub(crate) fn allows(&self, operation: Operation, on: ResourceType, name: &str) -> bool {
        let decision = self.image.access.acls.authorize(
            &self.config.access,
            self.client.as_acl_client(),
            operation,
            (on, name),
        );
        if !decision.is_allowed() {
            self.record_denial(operation, on, name, matches!(decision, AclDecision::Denied(_)));
        }
        decision.is_allowed()
    }

    /// Whether a Deny ACL refuses an operation. False if the client only lacks an Allow ACL.
    pub(super) fn has_deny_acl(&self, operation: Operation, on: ResourceType, name: &str) -> bool {
        let acls = &self.image.access.acls;
        let client = self.client.as_acl_client();
        let decision = acls.authorize(&self.config.access, client, operation, (on, name));
        matches!(decision, AclDecision::Denied(_))
    }

    fn record_denial(
        &self,
        operation: Operation,
        resource: ResourceType,
        name: &str,
        has_deny_acl: bool,
    ) {
        if let Some(last_denial) = self.last_denial {
            last_denial.replace(Some(AclDenial {
                operation,
                resource,
                name: name.to_owned(),
                has_deny_acl,
            }));
        }
    }

    /// Whether it may perform an operation on the cluster.
    pub(crate) fn allows_cluster(&self, operation: Operation) -> bool {
        self.allows(operation, ResourceType::Cluster, CLUSTER_NAME)
    }

    /// Whether it may perform an operation on a topic.
    pub(crate) fn allows_topic(&self, operation: Operation, name: &str) -> bool {
        self.allows(operation, ResourceType::Topic, name)
    }

    /// Whether it may read a topic that is given by name or id. True for an unknown id, so the
    /// caller has to look the topic up in the same metadata.
    pub(crate) fn allows_topic_read(&self, name: &str, id: Uuid) -> bool {
        self.topic_name(name, id).is_none_or(|name| self.allows_topic(Operation::Read, name))
    }

    /// Whether it may perform an operation on a group.
    pub(crate) fn allows_group(&self, operation: Operation, id: &str) -> bool {
        self.allows(operation, ResourceType::Group, id)
    }

    /// Whether it may perform an operation on a transactional id.
    pub(crate) fn allows_transactional_id(&self, operation: Operation, id: &str) -> bool {
        self.allows(operation, ResourceType::TransactionalId, id)
    }

    /// Whether it may perform an operation on at least one topic.
    pub(crate) fn allows_any_topic(&self, operation: Operation) -> bool {
        let on = ResourceType::Topic;
        let is_allowed = self.image.access.acls.authorize_by_resource_type(
            &self.config.access,
            self.client.as_acl_client(),
            operation,
            on,
        );
        if !is_allowed {
            self.record_denial(operation, on, WILDCARD, false);
        }
        is_allowed
    }

    /// The allowed ones of some operations, as a bit field (`AuthHelper.authorizedOperations`).
    pub(crate) fn authorized_operations(&self, all: i32, on: ResourceType, name: &str) -> i32 {
        let bit = |operation: &Operation| 1_i32 << operation.code();
        let candidates = Operation::ALL.iter().filter(|operation| all & bit(operation) != 0);
        candidates.filter(|operation| self.allows(**operation, on, name)).map(bit).sum()
    }

    /// The name of a topic that is given by name or id; `None` if the id is unknown.
    pub(crate) fn topic_name(&self, name: &'a str, id: Uuid) -> Option<&'a str> {
        if id.is_nil() {
            Some(name)
        } else {
            self.image.topics.get(&TopicId(id)).map(|topic| topic.name.as_str())
        }
    }
}

/// The result of authorizing a request.
pub(crate) enum AuthzResult {
    /// The request is allowed.
    Allowed,
    /// The rest of it is allowed; this response is joined later.
    Partial(Response),
    /// The request is refused with this response.
    Denied(Response),
}

impl AuthzResult {
    /// Allows a request, or refuses it.
    fn allow_if<A: Into<Response>>(
        is_allowed: bool,
        error_response: impl FnOnce() -> A,
    ) -> AuthzResult {
        if is_allowed { AuthzResult::Allowed } else { AuthzResult::Denied(error_response().into()) }
    }

    /// Allows a request without its refused parts.
    fn allow_partially<T, A: Into<Response>>(
        denied: Vec<T>,
        response: impl FnOnce(Vec<T>) -> A,
    ) -> AuthzResult {
        if denied.is_empty() {
            AuthzResult::Allowed
        } else {
            AuthzResult::Partial(response(denied).into())
        }
    }
}

/// The authorization rule of an API, implemented by the type of its request.
pub(crate) trait AuthorizableRequest {
    type Response;

    /// Removes the parts that the client has no right to, before the handler runs.
    fn authorize(&mut self, authorizer: &Authorizer, version: i16) -> AuthzResult;

    /// Removes from the response what the client must not see.
    fn filter_response(_response: &mut Self::Response, _rights: &Authorizer, _version: i16) {}

    /// Adds the errors of the removed parts to the response.
    fn merge_denial_errors(_response: &mut Self::Response, _refused: Self::Response) {}
}

macro_rules! define_rules {
    ($($name:ident = $key:literal, $min:literal, $max:literal, $by:ident, $request:ident, $response:ident;)*) => {
        /// Applies the rule of a request.
        pub(crate) fn authorize(request: &mut Request, authorizer: &Authorizer, version: i16) -> AuthzResult {
            match request { $(Request::$name(request) => AuthorizableRequest::authorize(request, authorizer, version),)* }
        }

        /// Applies the rule to a response, and adds the errors of removed parts.
        pub(crate) fn filter_response(response: &mut Response, refused: Option<Response>, authorizer: &Authorizer, version: i16) {
            match (response, refused) { $(
                (Response::$name(response), refused) => {
                    <kafkarium_protocol::messages::$request as AuthorizableRequest>::filter_response(response, authorizer, version);
                    if let Some(Response::$name(refused)) = refused {
                        <kafkarium_protocol::messages::$request as AuthorizableRequest>::merge_denial_errors(response, refused);
                    }
                }
            )* }
        }
    };
}
for_each_api!(define_rules);

/// Removes the refused items of a list and returns them.
fn take_denied_items<T>(list: &mut Vec<T>, is_denied: impl FnMut(&mut T) -> bool) -> Vec<T> {
    list.extract_if(.., is_denied).collect()
}
