//! Faults that a host injects into the handling of clients' requests: chosen errors, rebalances and
//! evictions.
//!
//! Invariants: an injected error is in the field where Kafka returns it, in every version. It
//! leaves the state that it stands for in Kafka; `docs/reference/kits.md` has the table.
//!
//! `responses.rs` builds the responses, and `fencing.rs` fences producers. Only the handlers of
//! Fetch, ShareFetch and ShareAcknowledge know the partitions of a session, so they get the error
//! with their request's context.
//!
//! Not here: which request gets an error. The host decides that.

pub(crate) mod error;
pub(crate) mod fencing;
mod responses;
#[cfg(test)]
mod tests;

use crate::access::rules::Authorizer;
use crate::api::admin_handler::ToErrorResponse;
use crate::api::metadata;
use crate::api::request_context::RequestContext;
use crate::broker::Broker;
use crate::controller::image::MetadataImage;
use crate::io::Ctx;
use crate::share::request::InjectedShareErrors;
use crate::share::session::FINAL_EPOCH;
pub use error::{InjectedError, resolve_topic_name};
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafkarium_base::acl::Operation;
use kafkarium_base::groups::NamedMember;
use kafkarium_protocol::api::{ApiKey, for_each_admin_api};
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::messages as wire;
pub(crate) use responses::PendingTopicErrors;
use std::sync::Arc;
use uuid::Uuid;

/// The first version of Metadata with an error for the request (KIP-1102).
const METADATA_ERROR_FROM: i16 = 13;

macro_rules! define_admin_errors {
    ($($name:ident, $by:ident, $request:ident;)*) => {
        fn admin_error_response(request: &Request, version: i16, error: ErrorCode) -> Option<Response> {
            match request {
                $(Request::$name(request) => Some(request.error_response(version, error)),)*
                _ => None,
            }
        }
    };
}
for_each_admin_api!(define_admin_errors);

impl InjectedError {
    /// Whether a request has a part that gets the error at a broker. The partitions of its fetch
    /// session count too.
    pub fn applies_to(&self, broker: &Broker, version: i16, request: &Request) -> bool {
        let image = &*broker.image;
        let matches = |name: &str, id| self.matches_topic(image, name, id);
        let named = |name: &str| matches(name, Uuid::nil());

        match request {
            Request::Produce(request) => {
                request.topic_data.iter().any(|topic| matches(&topic.name, topic.topic_id))
            }
            Request::Fetch(request) => broker.replicas.fetch_reads_topic(request, matches),
            Request::ListOffsets(request) => request.topics.iter().any(|topic| named(&topic.name)),
            Request::Metadata(_) if self.topic.is_none() && self.is_rebootstrap(version) => true,
            Request::Metadata(request) => match metadata::requested_topics(request, version) {
                Some(topics) => {
                    topics.iter().any(|topic| self.matches_metadata_topic(image, topic))
                }
                None => image.topic_ids.keys().any(|name| named(name)),
            },
            Request::OffsetCommit(request) => {
                request.topics.iter().any(|topic| matches(&topic.name, topic.topic_id))
            }
            Request::TxnOffsetCommit(request) => {
                request.topics.iter().any(|topic| named(&topic.name))
            }
            Request::AddPartitionsToTxn(request) => {
                let batched =
                    request.transactions.iter().flat_map(|transaction| &transaction.topics);
                batched.chain(&request.v3_and_below_topics).any(|topic| named(&topic.name))
            }
            Request::ShareFetch(request) if !self.fails_share_request() => {
                let errors = InjectedShareErrors::for_fetch(self.error);
                let mut partitions = request.topics.iter().flat_map(|topic| &topic.partitions);
                let acknowledges =
                    partitions.any(|partition| !partition.acknowledgement_batches.is_empty());
                let reads = request.max_records > 0 && request.share_session_epoch != FINAL_EPOCH;
                (errors.read.is_some() && reads) || (errors.acknowledge.is_some() && acknowledges)
            }
            Request::ShareAcknowledge(request) if !self.fails_share_request() => {
                request.topics.iter().any(|topic| !topic.partitions.is_empty())
            }
            _ => true,
        }
    }

    fn matches_metadata_topic(&self, image: &MetadataImage, topic: &MetadataRequestTopic) -> bool {
        self.matches_topic(image, topic.name.as_ref().map_or("", |name| name), topic.topic_id)
    }

    fn is_rebootstrap(&self, metadata_version: i16) -> bool {
        self.error == ErrorCode::RebootstrapRequired && metadata_version >= METADATA_ERROR_FROM
    }

    fn removes_member(&self) -> bool {
        matches!(
            self.error,
            ErrorCode::UnknownMemberId | ErrorCode::FencedMemberEpoch | ErrorCode::FencedInstanceId
        )
    }

    fn starts_rebalance(&self) -> bool {
        matches!(self.error, ErrorCode::RebalanceInProgress | ErrorCode::IllegalGeneration)
    }
}

/// The group and the member of a request that a member sends to its coordinator.
pub fn group_and_member(request: &Request) -> Option<(&str, &str)> {
    Some(match request {
        Request::JoinGroup(request) => (&request.group_id, &request.member_id),
        Request::SyncGroup(request) => (&request.group_id, &request.member_id),
        Request::Heartbeat(request) => (&request.group_id, &request.member_id),
        Request::OffsetCommit(request) => (&request.group_id, &request.member_id),
        Request::TxnOffsetCommit(request) => (&request.group_id, &request.member_id),
        Request::ConsumerGroupHeartbeat(request) => (&request.group_id, &request.member_id),
        Request::ShareGroupHeartbeat(request) => (&request.group_id, &request.member_id),
        Request::StreamsGroupHeartbeat(request) => (&request.group_id, &request.member_id),
        _ => return None,
    })
}

/// The transactional id of a request that changes a transaction at its coordinator.
pub fn coordinated_transaction(request: &Request) -> Option<&str> {
    Some(match request {
        Request::AddPartitionsToTxn(request) => &request.v3_and_below_transactional_id,
        Request::AddOffsetsToTxn(request) => &request.transactional_id,
        Request::EndTxn(request) => &request.transactional_id,
        _ => return None,
    })
}

/// All groups and members that a request names, also if it has several.
fn named_members(request: &Request) -> Vec<(&str, &str)> {
    match request {
        Request::LeaveGroup(request) => {
            let members =
                request.members.iter().map(|member| &member.member_id).chain([&request.member_id]);
            members.map(|member| (request.group_id.as_str(), member.as_str())).collect()
        }
        Request::OffsetFetch(request) => (request.groups.iter())
            .filter_map(|group| Some((group.group_id.as_str(), group.member_id.as_deref()?)))
            .collect(),
        _ => group_and_member(request).into_iter().collect(),
    }
}

impl Broker {
    /// Handles a request that gets an error. Returns what remains to be handled.
    pub(crate) fn inject_error(
        &mut self,
        cx: &mut Ctx,
        caller: &RequestContext,
        mut request: Request,
        injected: &InjectedError,
    ) -> Option<Request> {
        if let Request::Metadata(request) = request {
            self.fail_metadata(cx, caller, request, injected);
            return None;
        }
        if let Request::OffsetFetch(_) = request {
            self.topic_errors.add_for_offset_fetch(caller, injected);
        }

        // The error leaves the state that it stands for in Kafka.
        self.end_missing_session(cx, caller, &request, injected.error);
        let changes_group = self.change_groups_for_error(cx, &request, injected);
        let fenced = fencing::producers_to_fence(&request, injected.error);

        // An error about the member or the producer cannot spare a topic.
        let for_all_topics = InjectedError { error: injected.error, topic: None };
        let injected = if changes_group || !fenced.is_empty() { &for_all_topics } else { injected };
        let response = match injected.fail_topics(&mut request, &self.image) {
            Some(failed) if responses::needs_handler(&request) => {
                self.topic_errors.add(caller, failed);
                None
            }
            Some(failed) => Some(failed),
            None => injected.fail_request(&request, caller.header.version, &self.image),
        };

        let Some(response) = response else { return Some(request) };
        self.fence_then_respond(cx, caller, fenced, response);
        None
    }

    /// Responds to a Metadata request with the error in each topic that it applies to.
    fn fail_metadata(
        &mut self,
        cx: &mut Ctx,
        caller: &RequestContext,
        mut request: wire::MetadataRequest,
        injected: &InjectedError,
    ) {
        let image = &*self.image;
        let code = injected.error.code();
        if injected.is_rebootstrap(caller.header.version) {
            cx.respond(caller.token, wire::MetadataResponse::default().with_error_code(code));
            return;
        }

        let mut response =
            metadata::build_response(&self.metadata_context(), &caller.header, &request);
        if let Response::Metadata(response) = &mut response {
            let rights =
                Authorizer::for_client(image, &self.config.cluster, caller.client.as_deref());
            for topic in &mut response.topics {
                let name = topic.name.as_ref().map_or("", |name| name);
                // The filter of responses keeps topics with errors, so an error would reveal a
                // hidden topic.
                let is_visible =
                    rights.is_none_or(|rights| rights.allows_topic(Operation::Describe, name));
                if is_visible && injected.matches_topic(image, name, topic.topic_id) {
                    topic.error_code = code;
                    topic.partitions.clear();
                }
            }
        }

        // Kafka returns these two errors while it creates a topic. Any other prevents the creation.
        let allows_creation = matches!(
            injected.error,
            ErrorCode::UnknownTopicOrPartition | ErrorCode::LeaderNotAvailable
        );
        if !allows_creation && let Some(topics) = &mut request.topics {
            topics.retain(|topic| !injected.matches_metadata_topic(image, topic));
        }
        self.auto_create_topics(cx, &caller.header, &request);
        cx.respond(caller.token, response);
    }

    /// Ends the fetch session or share session that an error reports as missing.
    fn end_missing_session(
        &mut self,
        cx: &mut Ctx,
        caller: &RequestContext,
        request: &Request,
        error: ErrorCode,
    ) {
        let member = match (request, error) {
            (Request::Fetch(request), ErrorCode::FetchSessionIdNotFound) => {
                self.replicas.close_own_session(request.session_id, caller.client.as_ref());
                return;
            }
            (Request::ShareFetch(request), ErrorCode::ShareSessionNotFound) => {
                (&request.group_id, &request.member_id)
            }
            (Request::ShareAcknowledge(request), ErrorCode::ShareSessionNotFound) => {
                (&request.group_id, &request.member_id)
            }
            _ => return,
        };

        if let (Some(group), Some(member)) = member {
            let key = (Arc::from(group.as_str()), Arc::from(member.as_str()));
            self.with_share_partition_manager(cx, |shares, cx, context| {
                shares.evict_session(cx, context, &key)
            });
        }
    }

    /// Removes a request's members or starts a rebalance. Returns whether the error stands for one
    /// of these.
    fn change_groups_for_error(
        &mut self,
        cx: &mut Ctx,
        request: &Request,
        injected: &InjectedError,
    ) -> bool {
        if !injected.removes_member() && !injected.starts_rebalance() {
            return false;
        }

        let members = named_members(request);
        for (group, member) in &members {
            let evicted = injected.removes_member().then(|| Arc::from(*member));
            self.force_rebalance(cx, group, evicted.as_slice());
        }
        !members.is_empty()
    }

    /// Ends the wait of the Fetch or ShareFetch requests that an error may apply to.
    pub(crate) fn expire_waiting_fetches(
        &mut self,
        cx: &mut Ctx,
        api: ApiKey,
        injected: &InjectedError,
    ) {
        match api {
            ApiKey::Fetch => self.with_replica_manager(cx, |replicas, cx, rpc, env| {
                let matches = |name: &str, id| injected.matches_topic(env.image, name, id);
                replicas.with_step(cx, rpc, env, |replicas, cx| {
                    replicas.expire_topic_fetches(cx, env, matches)
                });
            }),
            ApiKey::ShareFetch => {
                self.with_share_partition_manager(cx, |shares, cx, context| {
                    shares.expire_fetches(cx, context)
                });
            }
            _ => {}
        }
    }

    /// Removes members from a group that this broker coordinates, and starts a rebalance.
    pub(crate) fn force_rebalance(&mut self, cx: &mut Ctx, group: &str, evicted: &[Arc<str>]) {
        // Another broker may be the coordinator by now.
        let _ = self.with_group_coordinators(cx, |groups, cx, context| {
            groups.with_shard(cx, context, group, |shard, cx, context, id| {
                shard.force_rebalance(cx, context, id, evicted);
            })
        });
    }

    /// The ids of a group's members; `None` unless this broker is its coordinator and has loaded
    /// it.
    pub fn group_member_ids(&self, group: &str) -> Option<Vec<Arc<str>>> {
        let partition = crate::group::partition_of(&self.image, group)?;
        let shard =
            self.groups.shards().find(|shard| shard.id() == partition && shard.is_active())?;
        Some(shard.member_ids(group))
    }

    /// The same members with their names.
    pub fn group_members(&self, group: &str) -> Option<Vec<NamedMember>> {
        let described = self.group_snapshot(group).map(|group| group.members).unwrap_or_default();
        let with_name = |id: Arc<str>| {
            let member = described.iter().find(|member| member.member == id);
            let name = member.map(|member| member.instance.as_ref().unwrap_or(&member.client_id));
            NamedMember { id, name: name.cloned().unwrap_or_default() }
        };
        Some(self.group_member_ids(group)?.into_iter().map(with_name).collect())
    }
}
