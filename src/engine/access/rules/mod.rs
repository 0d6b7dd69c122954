//! The operations that each request needs, and the errors of a client without them (`KafkaApis`, `ControllerApis`).
//!
//! A request has up to three checks. [`Guarded::admit`] runs before the handler: it refuses the request, or removes the parts that the client has
//! no right to. [`Guarded::review`] removes from the response what the client must not see. [`Guarded::join`] adds the errors of the removed parts.
//! A handler checks rights itself only for topics that the request does not name: those of a session, a regular expression or a group's topology.
//!
//! Invariants: an API without a rule does not compile. A topic that a rule cannot resolve does not reach a handler that runs later or on another
//! broker, because that handler may resolve it.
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

use crate::engine::access::acl::{AccessDecision, CLUSTER, Operation, ResourceType, WILDCARD};
use crate::engine::access::login::Client;
use crate::engine::access::refusals::Refusal;
use crate::engine::config::ClusterConfig;
use crate::engine::controller::image::MetadataImage;
use crate::protocol::api::for_each_api;
use crate::protocol::codec::{Request, Response};
use crate::protocol::ids::TopicId;
use std::cell::RefCell;
use uuid::Uuid;

/// The rights of a client.
#[derive(Clone, Copy)]
pub(in crate::engine) struct Rights<'a> {
    /// The metadata, with the ACLs.
    pub image: &'a MetadataImage,
    /// The configuration of the authorizer.
    pub config: &'a ClusterConfig,
    pub client: &'a Client,
    /// Stores the last right that the client lacked; `None` if that is not needed.
    pub lacking: Option<&'a RefCell<Option<Refusal>>>,
}

impl<'a> Rights<'a> {
    /// The rights of a handler's client; `None` if its access is not limited.
    pub fn of(image: &'a MetadataImage, config: &'a ClusterConfig, client: Option<&'a Client>) -> Option<Rights<'a>> {
        Some(Rights { image, config, client: client?, lacking: None })
    }

    /// Whether it may perform an operation on a resource.
    pub fn may(&self, operation: Operation, on: ResourceType, name: &str) -> bool {
        let verdict = self.image.access.acls.decide(&self.config.access, self.client.who(), operation, (on, name));
        if !verdict.is_allowed() {
            self.lacks(operation, on, name, matches!(verdict, AccessDecision::Denied(_)));
        }
        verdict.is_allowed()
    }

    fn lacks(&self, operation: Operation, resource: ResourceType, name: &str, is_denied: bool) {
        if let Some(lacking) = self.lacking {
            lacking.replace(Some(Refusal { operation, resource, name: name.to_owned(), is_denied }));
        }
    }

    /// Whether it may perform an operation on the cluster.
    pub fn may_cluster(&self, operation: Operation) -> bool {
        self.may(operation, ResourceType::Cluster, CLUSTER)
    }

    /// Whether it may perform an operation on a topic.
    pub fn may_topic(&self, operation: Operation, name: &str) -> bool {
        self.may(operation, ResourceType::Topic, name)
    }

    /// Whether it may read a topic that is given by name or id. True for an unknown id, so the caller has to look the
    /// topic up in the same metadata.
    pub fn may_read(&self, name: &str, id: Uuid) -> bool {
        self.topic_name(name, id).is_none_or(|name| self.may_topic(Operation::Read, name))
    }

    /// Whether it may perform an operation on a group.
    pub fn may_group(&self, operation: Operation, id: &str) -> bool {
        self.may(operation, ResourceType::Group, id)
    }

    /// Whether it may perform an operation on a transactional id.
    pub fn may_transaction(&self, operation: Operation, id: &str) -> bool {
        self.may(operation, ResourceType::TransactionalId, id)
    }

    /// Whether it may perform an operation on at least one topic.
    pub fn may_any_topic(&self, operation: Operation) -> bool {
        let on = ResourceType::Topic;
        let may = self.image.access.acls.decide_any(&self.config.access, self.client.who(), operation, on);
        if !may {
            self.lacks(operation, on, WILDCARD, false);
        }
        may
    }

    /// The allowed ones of some operations, as a bit field (`AuthHelper.authorizedOperations`).
    pub fn operations(&self, all: i32, on: ResourceType, name: &str) -> i32 {
        let bit = |operation: &Operation| 1_i32 << operation.code();
        let of_these = Operation::ALL.iter().filter(|operation| all & bit(operation) != 0);
        of_these.filter(|operation| self.may(**operation, on, name)).map(bit).sum()
    }

    /// The name of a topic that is given by name or id; `None` if the id is unknown.
    pub fn topic_name(&self, name: &'a str, id: Uuid) -> Option<&'a str> {
        if id.is_nil() { Some(name) } else { self.image.topics.get(&TopicId(id)).map(|topic| topic.name.as_str()) }
    }
}

/// The result for a request.
pub(in crate::engine) enum Admission {
    /// The request is allowed.
    Whole,
    /// The rest of it is allowed; this response is joined later.
    Partly(Response),
    /// The request is refused with this response.
    Refused(Response),
}

impl Admission {
    /// Allows a request, or refuses it.
    fn only_if<A: Into<Response>>(may: bool, refusal: impl FnOnce() -> A) -> Admission {
        if may { Admission::Whole } else { Admission::Refused(refusal().into()) }
    }

    /// Allows a request without its refused parts.
    fn but_for<T, A: Into<Response>>(refused: Vec<T>, answer: impl FnOnce(Vec<T>) -> A) -> Admission {
        if refused.is_empty() { Admission::Whole } else { Admission::Partly(answer(refused).into()) }
    }
}

/// A request with a rule.
pub(in crate::engine) trait Guarded {
    /// Its response.
    type Answer;

    /// Removes the parts that the client has no right to, before the handler runs.
    fn admit(&mut self, rights: &Rights, version: i16) -> Admission;

    /// Removes from the response what the client must not see.
    fn review(_answer: &mut Self::Answer, _rights: &Rights, _version: i16) {}

    /// Adds the errors of the removed parts to the response.
    fn join(_answer: &mut Self::Answer, _refused: Self::Answer) {}
}

macro_rules! define_rules {
    ($($name:ident = $key:literal, $min:literal, $max:literal, $by:ident, $request:ident, $response:ident;)*) => {
        /// Applies the rule of a request.
        pub(in crate::engine) fn admit(request: &mut Request, rights: &Rights, version: i16) -> Admission {
            match request { $(Request::$name(request) => Guarded::admit(request, rights, version),)* }
        }

        /// Applies the rule to a response, and adds the errors of removed parts.
        pub(in crate::engine) fn review(answer: &mut Response, refused: Option<Response>, rights: &Rights, version: i16) {
            match (answer, refused) { $(
                (Response::$name(answer), refused) => {
                    <crate::protocol::messages::$request as Guarded>::review(answer, rights, version);
                    if let Some(Response::$name(refused)) = refused {
                        <crate::protocol::messages::$request as Guarded>::join(answer, refused);
                    }
                }
            )* }
        }
    };
}
for_each_api!(define_rules);

/// Removes the refused items of a list and returns them.
fn take_out<T>(list: &mut Vec<T>, is_refused: impl FnMut(&mut T) -> bool) -> Vec<T> {
    list.extract_if(.., is_refused).collect()
}
