//! The classic group protocol (`ConsumerCoordinator`, and KIP-429 for cooperative rebalancing):
//! JoinGroup, SyncGroup, Heartbeat, LeaveGroup.
//!
//! Invariants: a member sends JoinGroup only after it has given up its revoked partitions. A
//! response for an older generation changes nothing. The leader joins again when the partitions of
//! its topics change, as in Kafka. In the cooperative protocol a static leader that restarts joins
//! again too, and in the eager ones if a topic changed before it was back, unlike Kafka's. A
//! static member that may have missed a generation loses its partitions.
//!
//! Not here: changes of the subscription.

use super::assignor::{ClientAssignorMember, ClientSideAssignor, GroupAssignment};
use super::coordinator::CoordinatorResponseStatus;
use super::{GroupMember, GroupMemberClientEvent, GroupMemberRequestKind, RETRY_BACKOFF_MS};
use crate::metadata::{ClientMetadataCache, TopicPartition};
use crate::{ClientStateMachineOutput, ConsumerError, DestinationBroker};
use kafka_protocol::messages::join_group_request::JoinGroupRequestProtocol;
use kafka_protocol::messages::leave_group_request::MemberIdentity;
use kafka_protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use kafka_protocol::messages::{
    DescribeGroupsRequest, GroupId, HeartbeatRequest, JoinGroupRequest, JoinGroupResponse,
    LeaveGroupRequest, SyncGroupRequest,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::consumer_protocol::{
    ConsumerSubscription, decode_assignment, decode_subscription, encode_assignment,
    encode_subscription,
};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::messages::to_str_bytes;
use std::collections::{BTreeMap, BTreeSet};

/// The protocol type of the group.
const PROTOCOL_TYPE: &str = "consumer";
/// The state of a group whose members have their assignments.
const STABLE: &str = "Stable";
/// How often a leader checks whether a missing topic was created, in milliseconds.
pub(super) const MISSING_TOPIC_MS: u64 = 1_000;

/// Where a member is between two generations.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
enum ClientClassicRebalancePhase {
    /// It has to send a JoinGroup, or waits for the response.
    #[default]
    Joining,
    /// It is the leader, and needs the topics' partitions.
    Assigning(Vec<ClientAssignorMember>),
    /// It has to send a SyncGroup, or waits for the response.
    Syncing(GroupAssignment),
    /// It is a member.
    Stable,
    /// It commits processed offsets before it rejoins, until a time in milliseconds at most.
    Releasing { until_ms: u64 },
}

/// The topics and partition counts for which the leader computed the assignment.
#[derive(Debug, Clone, PartialEq, Eq)]
struct LastAssignmentTopicMetadata {
    topics: Vec<String>,
    /// The partitions of existing topics; `None` as long as they are unknown, because the
    /// assignment is from before a restart.
    partitions: Option<BTreeMap<String, i32>>,
    check_at_ms: u64,
}

/// A member's state in the classic protocol.
#[derive(Debug, Clone, Default)]
pub(super) struct ClientClassicMemberState {
    phase: ClientClassicRebalancePhase,
    assignor: Option<ClientSideAssignor>,
    heartbeat_at_ms: u64,
    watched: Option<LastAssignmentTopicMetadata>,
    rejoin_reason: &'static str,
    /// It took over an assignment that may be the first half of a cooperative rebalance.
    must_assign: bool,
    /// The generation of its last assignment.
    assigned_generation: i32,
    /// The last generation in which it has certainly taken part.
    joined_generation: i32,
}

impl ClientClassicMemberState {
    /// A generation is stored only with its assignment, so the next coordinator may use the numbers
    /// of later ones again, without this member.
    pub(super) fn on_coordinator_lost(&mut self) {
        self.joined_generation = self.assigned_generation;
    }
}

impl GroupMember {
    /// Sends the next request of the group protocol, if one is due.
    pub(super) fn poll_classic(&mut self, now_ms: u64, output: &mut ClientStateMachineOutput) {
        if let ClientClassicRebalancePhase::Releasing { until_ms } = self.classic.phase
            && self.commit_before_revocation(now_ms, until_ms, output)
        {
            self.finish_revocation();
        }

        if now_ms < self.not_before_ms {
            output.wake_at(self.not_before_ms);
            return;
        }

        match &self.classic.phase {
            ClientClassicRebalancePhase::Joining => self.send_unless_in_flight(
                output,
                GroupMemberRequestKind::Join,
                GroupMember::build_join_request,
            ),
            ClientClassicRebalancePhase::Assigning(candidates) => {
                let topics: Vec<String> = subscribed_topics(candidates);
                if !self.has_in_flight(|pending| *pending == GroupMemberRequestKind::Topics) {
                    self.send_request(
                        output,
                        DestinationBroker::Any,
                        ClientMetadataCache::build_request(Some(&topics), false),
                        GroupMemberRequestKind::Topics,
                    );
                }
            }
            ClientClassicRebalancePhase::Syncing(_) => self.send_unless_in_flight(
                output,
                GroupMemberRequestKind::Sync,
                GroupMember::build_sync_request,
            ),
            ClientClassicRebalancePhase::Stable => {
                self.send_classic_heartbeat(now_ms, output);
                self.poll_watched_topics(now_ms, output);
            }
            ClientClassicRebalancePhase::Releasing { .. } => {
                self.send_classic_heartbeat(now_ms, output)
            }
        }
    }

    /// Whether the coordinator accepts its commits and heartbeats.
    pub(super) fn is_in_classic_generation(&self) -> bool {
        matches!(
            self.classic.phase,
            ClientClassicRebalancePhase::Stable | ClientClassicRebalancePhase::Releasing { .. }
        )
    }

    pub(super) fn send_unless_in_flight(
        &mut self,
        output: &mut ClientStateMachineOutput,
        pending: GroupMemberRequestKind,
        request: impl Fn(&GroupMember) -> Request,
    ) {
        if let Some(coordinator) = self.coordinator
            && !self.has_in_flight(|other| *other == pending)
        {
            let request = request(self);
            self.send_request(
                output,
                DestinationBroker::Coordinator(coordinator),
                request,
                pending,
            );
        }
    }

    pub(super) fn wire_group_id(&self) -> GroupId {
        GroupId(to_str_bytes(&self.options.group))
    }

    pub(super) fn wire_instance_id(&self) -> Option<StrBytes> {
        self.options.instance_id.as_deref().map(to_str_bytes)
    }

    /// A JoinGroup that offers each assignor with the same subscription.
    fn build_join_request(&self) -> Request {
        let is_cooperative = self.options.is_cooperative();
        let owned = |partition: &TopicPartition| (partition.topic.clone(), partition.partition);
        let subscription = ConsumerSubscription {
            topics: self.options.topics.clone(),
            owned: if is_cooperative { self.owned.iter().map(owned).collect() } else { Vec::new() },
            generation: self.generation,
        };
        let metadata = encode_subscription(&subscription);
        let protocols = self.options.assignors.iter().map(|assignor| {
            JoinGroupRequestProtocol::default()
                .with_name(to_str_bytes(assignor.name()))
                .with_metadata(metadata.clone())
        });

        let milliseconds = |value: u32| i32::try_from(value).unwrap_or(i32::MAX);
        let reason = (!self.classic.rejoin_reason.is_empty())
            .then(|| to_str_bytes(self.classic.rejoin_reason));
        Request::JoinGroup(
            JoinGroupRequest::default()
                .with_group_id(self.wire_group_id())
                .with_session_timeout_ms(milliseconds(self.options.session_timeout_ms))
                .with_rebalance_timeout_ms(milliseconds(self.options.rebalance_timeout_ms))
                .with_member_id(to_str_bytes(&self.member_id))
                .with_group_instance_id(self.wire_instance_id())
                .with_protocol_type(to_str_bytes(PROTOCOL_TYPE))
                .with_protocols(protocols.collect())
                .with_reason(reason),
        )
    }

    pub(super) fn on_join_response(&mut self, now_ms: u64, response: Option<Response>) {
        let Some(Response::JoinGroup(response)) = response else { return };
        if self.classic.phase != ClientClassicRebalancePhase::Joining {
            return;
        }
        if ErrorCode::from_code(response.error_code) == ErrorCode::MemberIdRequired {
            // KIP-394: so that a lost response leaves no member without a client.
            self.member_id = response.member_id.to_string();
            return;
        }
        if self.handle_response_status(
            now_ms,
            CoordinatorResponseStatus::from_code(response.error_code),
        ) {
            self.member_id = response.member_id.to_string();
            if !self.owned.is_empty() && self.may_have_missed_generation(&response) {
                // It stays in this phase and joins again, because its request has claimed them.
                self.classic.rejoin_reason = "it has missed a generation and lost its partitions";
                self.lose_partitions();
                return;
            }

            self.generation = response.generation_id;
            self.classic.joined_generation = response.generation_id;
            self.enter_sync_phase(&response);
        }
    }

    /// Whether other members may have had its partitions, and committed higher offsets.
    ///
    /// A static member that is late for a rebalance stays in the group with its old subscription
    /// (`GroupMetadataManager.completeClassicGroupJoin`). A heartbeat would then get
    /// `ILLEGAL_GENERATION`, but a JoinGroup has no generation that the coordinator could check.
    fn may_have_missed_generation(&self, response: &JoinGroupResponse) -> bool {
        // A group of KIP-848 has no leader. Its epochs can jump, and it waits for each revocation.
        let is_classic_group = !response.leader.is_empty();
        is_classic_group
            && self.options.instance_id.is_some()
            && response.generation_id > self.classic.joined_generation.saturating_add(1)
    }

    /// Continues after a successful JoinGroup. The group's leader assigns the partitions first, and
    /// the other members send SyncGroup at once.
    fn enter_sync_phase(&mut self, response: &JoinGroupResponse) {
        let name = response.protocol_name.as_deref().unwrap_or_default();
        let Some(assignor) = ClientSideAssignor::from_name(name) else {
            self.fail(ConsumerError::other(format!(
                "{}: the assignor {name} is not known here",
                self.options.group
            )));
            return;
        };

        self.classic.assignor = Some(assignor);
        self.classic.watched = None;
        self.classic.must_assign = false;
        let leads = response.leader.as_str() == self.member_id;
        if !leads {
            self.classic.phase = ClientClassicRebalancePhase::Syncing(GroupAssignment::new());
            return;
        }

        let mut candidates = Vec::new();
        for member in &response.members {
            // A member with an unreadable subscription gets no partitions.
            let subscription = decode_subscription(member.metadata.clone()).unwrap_or_default();
            let instance_id = member.group_instance_id.as_ref().map(ToString::to_string);
            candidates.push(ClientAssignorMember {
                member_id: member.member_id.to_string(),
                instance_id,
                subscription,
            });
        }

        if response.skip_assignment {
            // A static leader that has restarted: the group keeps its assignment, but a member has
            // to watch the topics (KIP-814).
            self.classic.phase = ClientClassicRebalancePhase::Syncing(GroupAssignment::new());
            self.classic.watched = Some(LastAssignmentTopicMetadata {
                topics: subscribed_topics(&candidates),
                partitions: None,
                check_at_ms: 0,
            });
            // Before its restart it may have lost partitions of this generation without reporting
            // it: then no member has them, and no other would notice. A rebalance interrupts no
            // member in the cooperative protocol.
            self.classic.must_assign = self.options.is_cooperative();
        } else {
            self.classic.phase = ClientClassicRebalancePhase::Assigning(candidates);
        }
    }

    pub(super) fn on_topic_metadata(&mut self, now_ms: u64, response: Option<Response>) {
        let ClientClassicRebalancePhase::Assigning(candidates) = &self.classic.phase else {
            return;
        };
        let (Some(response), Some(assignor)) = (response, self.classic.assignor) else {
            self.not_before_ms = now_ms + RETRY_BACKOFF_MS;
            return;
        };

        let topics = subscribed_topics(candidates);
        let partitions = self.read_partition_counts(&topics, &response);
        let ClientClassicRebalancePhase::Assigning(candidates) =
            std::mem::take(&mut self.classic.phase)
        else {
            return;
        };
        self.classic.phase =
            ClientClassicRebalancePhase::Syncing(assignor.assign(&candidates, &partitions));

        let check_at_ms = now_ms + self.topic_watch_interval_ms(&topics, &partitions);
        self.classic.watched =
            Some(LastAssignmentTopicMetadata { topics, partitions: Some(partitions), check_at_ms });
    }

    /// The number of partitions of each existing topic.
    fn read_partition_counts(
        &mut self,
        topics: &[String],
        response: &Response,
    ) -> BTreeMap<String, i32> {
        let mut metadata = ClientMetadataCache::default();
        self.addresses.extend(metadata.update(response));
        let count =
            |topic: &String| i32::try_from(metadata.partitions(topic).len()).unwrap_or(i32::MAX);
        topics
            .iter()
            .map(|topic| (topic.clone(), count(topic)))
            .filter(|(_, count)| *count > 0)
            .collect()
    }

    fn topic_watch_interval_ms(
        &self,
        topics: &[String],
        partitions: &BTreeMap<String, i32>,
    ) -> u64 {
        let is_complete = topics.iter().all(|topic| partitions.contains_key(topic));
        let age_ms = self.options.metadata_max_age_ms;
        if is_complete { age_ms } else { age_ms.min(MISSING_TOPIC_MS) }
    }

    /// A SyncGroup, with the assignments of all members if this one has computed them.
    fn build_sync_request(&self) -> Request {
        let assigned = match &self.classic.phase {
            ClientClassicRebalancePhase::Syncing(assignments) => assignments.iter().collect(),
            _ => Vec::new(),
        };
        let assignments = assigned.into_iter().map(|(member, partitions)| {
            let partitions = partitions
                .iter()
                .map(|assigned| (assigned.topic.clone(), assigned.partition))
                .collect();
            SyncGroupRequestAssignment::default()
                .with_member_id(to_str_bytes(member))
                .with_assignment(encode_assignment(&partitions))
        });

        Request::SyncGroup(
            SyncGroupRequest::default()
                .with_group_id(self.wire_group_id())
                .with_generation_id(self.generation)
                .with_member_id(to_str_bytes(&self.member_id))
                .with_group_instance_id(self.wire_instance_id())
                .with_protocol_type(Some(to_str_bytes(PROTOCOL_TYPE)))
                .with_protocol_name(
                    self.classic.assignor.map(|assignor| to_str_bytes(assignor.name())),
                )
                .with_assignments(assignments.collect()),
        )
    }

    pub(super) fn on_sync_response(&mut self, now_ms: u64, response: Option<Response>) {
        if !matches!(self.classic.phase, ClientClassicRebalancePhase::Syncing(_)) {
            return;
        }
        let Some(Response::SyncGroup(response)) = response else {
            // Other members may lack their assignment, so it requests a new generation.
            self.classic.phase = ClientClassicRebalancePhase::Joining;
            return;
        };

        let outcome = CoordinatorResponseStatus::from_code(response.error_code);
        if outcome != CoordinatorResponseStatus::Success {
            self.classic.phase = ClientClassicRebalancePhase::Joining;
        }
        if !self.handle_response_status(now_ms, outcome) {
            return;
        }

        match decode_assignment(response.assignment) {
            Some(assigned) => {
                let partition =
                    |(topic, partition): (String, i32)| TopicPartition { topic, partition };
                self.apply_assignment(now_ms, assigned.into_iter().map(partition).collect());
            }
            None => self.fail(ConsumerError::other(format!(
                "{}: the leader's assignment cannot be read",
                self.options.group
            ))),
        }
    }

    /// Takes a new assignment: revokes partitions that are not in it, and then joins again so that
    /// other members get them (KIP-429).
    fn apply_assignment(&mut self, now_ms: u64, assigned: BTreeSet<TopicPartition>) {
        self.classic.phase = ClientClassicRebalancePhase::Stable;
        self.classic.rejoin_reason = "";
        self.classic.assigned_generation = self.generation;
        self.classic.joined_generation = self.generation;
        self.classic.heartbeat_at_ms = now_ms + u64::from(self.options.heartbeat_interval_ms);
        self.commit_at_ms = self.next_commit_ms(now_ms);

        let revoked: BTreeSet<TopicPartition> = self.owned.difference(&assigned).cloned().collect();
        let added = assigned.difference(&self.owned).cloned();
        self.awaiting_offsets.extend(added);
        self.awaiting_offsets.retain(|partition| assigned.contains(partition));
        self.events.push(GroupMemberClientEvent::Joined {
            generation: self.generation,
            partitions: assigned.len(),
        });
        self.owned = assigned;

        if !revoked.is_empty() {
            // The member owns these partitions until their revocation is complete.
            self.owned.extend(revoked.iter().cloned());
            self.revoke(revoked);
            self.classic.rejoin_reason = "it has revoked partitions for other members";
            self.classic.phase = ClientClassicRebalancePhase::Releasing {
                until_ms: self.revocation_deadline_ms(now_ms),
            };
        } else if std::mem::take(&mut self.classic.must_assign) {
            self.classic.rejoin_reason = "the leader has rejoined and has to assign again";
            self.classic.phase = ClientClassicRebalancePhase::Releasing {
                until_ms: self.revocation_deadline_ms(now_ms),
            };
        }
    }

    /// The group rebalances: in the eager protocol all partitions are revoked before the member
    /// joins again, in the cooperative one none.
    pub(super) fn rejoin(&mut self, now_ms: u64) {
        match self.classic.phase {
            ClientClassicRebalancePhase::Stable => {
                if !self.options.is_cooperative() {
                    self.revoke(self.owned.clone());
                }
                self.classic.phase = ClientClassicRebalancePhase::Releasing {
                    until_ms: self.revocation_deadline_ms(now_ms),
                };
            }
            ClientClassicRebalancePhase::Joining => self.not_before_ms = now_ms + RETRY_BACKOFF_MS,
            // It is on its way there.
            ClientClassicRebalancePhase::Assigning(_)
            | ClientClassicRebalancePhase::Syncing(_)
            | ClientClassicRebalancePhase::Releasing { .. } => {}
        }
    }

    /// Forgets the revoked partitions, and joins again at once.
    pub(super) fn finish_revocation(&mut self) {
        self.clear_revoked();
        self.classic.phase = ClientClassicRebalancePhase::Joining;
    }

    /// Whether it is between two generations and commits processed offsets.
    pub(super) fn is_revoking_before_rejoin(&self) -> bool {
        matches!(self.classic.phase, ClientClassicRebalancePhase::Releasing { .. })
    }

    /// It has lost its partitions, and rejoins like a new member.
    pub(super) fn rejoin_as_new(&mut self, now_ms: u64) {
        self.lose_partitions();
        self.not_before_ms = now_ms + RETRY_BACKOFF_MS;
        self.classic.phase = ClientClassicRebalancePhase::Joining;
    }

    fn send_classic_heartbeat(&mut self, now_ms: u64, output: &mut ClientStateMachineOutput) {
        if now_ms < self.classic.heartbeat_at_ms {
            output.wake_at(self.classic.heartbeat_at_ms);
            return;
        }
        let pending = GroupMemberRequestKind::Heartbeat { generation: self.generation };
        self.send_unless_in_flight(output, pending, |member| {
            Request::Heartbeat(
                HeartbeatRequest::default()
                    .with_group_id(member.wire_group_id())
                    .with_generation_id(member.generation)
                    .with_member_id(to_str_bytes(&member.member_id))
                    .with_group_instance_id(member.wire_instance_id()),
            )
        });
    }

    pub(super) fn on_classic_heartbeat_response(
        &mut self,
        now_ms: u64,
        generation: i32,
        response: Option<Response>,
    ) {
        if generation != self.generation || !self.is_in_classic_generation() {
            return;
        }
        let Some(Response::Heartbeat(response)) = response else { return };
        self.classic.heartbeat_at_ms = now_ms + u64::from(self.options.heartbeat_interval_ms);
        let outcome = CoordinatorResponseStatus::from_code(response.error_code);
        if outcome == CoordinatorResponseStatus::Rejoin && self.classic.rejoin_reason.is_empty() {
            self.classic.rejoin_reason = "the group is rebalancing";
        }
        self.handle_response_status(now_ms, outcome);
    }

    fn poll_watched_topics(&mut self, now_ms: u64, output: &mut ClientStateMachineOutput) {
        let Some(watched) = &self.classic.watched else { return };
        if now_ms < watched.check_at_ms {
            output.wake_at(watched.check_at_ms);
            return;
        }

        if watched.partitions.is_none() {
            self.send_unless_in_flight(
                output,
                GroupMemberRequestKind::DescribeGroup { generation: self.generation },
                |member| {
                    Request::DescribeGroups(
                        DescribeGroupsRequest::default().with_groups(vec![member.wire_group_id()]),
                    )
                },
            );
            return;
        }

        let pending = GroupMemberRequestKind::Watch { generation: self.generation };
        if !self.has_in_flight(|other| *other == pending) {
            let request = ClientMetadataCache::build_request(Some(&watched.topics), false);
            self.send_request(output, DestinationBroker::Any, request, pending);
        }
    }

    /// A static leader that has restarted finds out which partitions existed when they were
    /// assigned: all that some member has. A topic that changed before it was back would else stay
    /// without a reader.
    pub(super) fn on_group_described(
        &mut self,
        now_ms: u64,
        generation: i32,
        response: Option<Response>,
    ) {
        if generation != self.generation
            || self.classic.phase != ClientClassicRebalancePhase::Stable
        {
            return;
        }
        let Some(Response::DescribeGroups(response)) = response else { return };
        let (Some(group), Some(watched)) = (response.groups.first(), &mut self.classic.watched)
        else {
            return;
        };

        match CoordinatorResponseStatus::from_code(group.error_code) {
            CoordinatorResponseStatus::Success if group.group_state.as_str() == STABLE => {
                let assigned = group
                    .members
                    .iter()
                    .filter_map(|member| decode_assignment(member.member_assignment.clone()));
                let assigned: BTreeSet<(String, i32)> = assigned.flatten().collect();
                let mut partitions = BTreeMap::new();
                for (topic, _) in assigned {
                    *partitions.entry(topic).or_insert(0) += 1;
                }
                watched.partitions = Some(partitions);
            }
            CoordinatorResponseStatus::NotCoordinator => self.mark_coordinator_unknown(now_ms),
            CoordinatorResponseStatus::Fatal(_) => {
                self.classic.rejoin_reason =
                    "the leader came back and may not know what the others have";
                self.rejoin(now_ms);
            }
            _ => watched.check_at_ms = now_ms + RETRY_BACKOFF_MS,
        }
    }

    pub(super) fn on_watched_topics_metadata(
        &mut self,
        now_ms: u64,
        generation: i32,
        response: Option<Response>,
    ) {
        if generation != self.generation
            || self.classic.phase != ClientClassicRebalancePhase::Stable
        {
            return;
        }

        let Some(mut watched) = self.classic.watched.take() else { return };
        if let Some(response) = response {
            let found = self.read_partition_counts(&watched.topics, &response);
            let has_changed = watched.partitions.as_ref().is_some_and(|before| *before != found);
            watched.check_at_ms = now_ms + self.topic_watch_interval_ms(&watched.topics, &found);
            watched.partitions = Some(found);
            if has_changed {
                self.classic.rejoin_reason = "topics have other partitions than before";
                self.rejoin(now_ms);
            }
        } else {
            watched.check_at_ms = now_ms + RETRY_BACKOFF_MS;
        }
        self.classic.watched = Some(watched);
    }

    pub(super) fn build_leave_request(&self) -> Request {
        let own = MemberIdentity::default()
            .with_member_id(to_str_bytes(&self.member_id))
            .with_reason(Some(to_str_bytes("the consumer is being closed")));
        Request::LeaveGroup(
            LeaveGroupRequest::default()
                .with_group_id(self.wire_group_id())
                .with_members(vec![own]),
        )
    }
}

fn subscribed_topics(candidates: &[ClientAssignorMember]) -> Vec<String> {
    let subscribed: BTreeSet<&String> =
        candidates.iter().flat_map(|candidate| &candidate.subscription.topics).collect();
    subscribed.into_iter().cloned().collect()
}
