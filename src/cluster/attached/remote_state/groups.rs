//! Groups as their coordinators describe them: state, members, subscriptions and committed offsets.
//!
//! Invariants: details that only a request for one group returns keep their last value. A rebalance
//! counts once, when a description first shows it. The classic protocol reports its generation only
//! to members: it is [`UNKNOWN_GENERATION`] unless a reader of this program is one.

use super::share_and_streams_groups::PolledShareProgress;
use super::{PolledClusterState, cluster_describe_acl};
use kafka_protocol::messages::offset_fetch_response::{
    OffsetFetchResponseTopic, OffsetFetchResponseTopics,
};
use kafka_protocol::messages::{
    ConsumerGroupDescribeResponse, DescribeGroupsResponse, ListGroupsResponse, OffsetFetchResponse,
    consumer_group_describe_response as newer, describe_groups_response as classic,
};
use kafkarium_admin::permissions::{RequiredAcl, RequiredAclResource};
use kafkarium_base::groups::{SHARE_GROUP_TYPE, STREAMS_GROUP_TYPE};
use kafkarium_base::time::Instant;
use kafkarium_client::metadata::TopicPartition;
use kafkarium_engine::group::classic::{ClassicGroupState, RebalanceStart};
use kafkarium_engine::group::consumer::image::ConsumerGroupState;
use kafkarium_engine::group::consumer::record::MemberReconciliationState;
use kafkarium_engine::group::record::CommittedOffset;
use kafkarium_engine::group::snapshot::{
    ConsumerGroupSnapshot, GroupMemberSnapshot, GroupSnapshot, MemberReconciliation,
};
use kafkarium_observer::observation::coordinator_pseudo_partition;
use kafkarium_protocol::consumer_protocol::{decode_assignment, decode_subscription};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, TopicId};
use kafkarium_view::AttachedClusterDataKind;
use std::collections::BTreeMap;
use std::sync::Arc;

const UNKNOWN_GENERATION: i32 = -1;
/// How many rebalances are remembered of each group.
const REBALANCES_MAX: usize = 16;
/// The hint about the ACL that makes groups visible.
const PERMISSION_HINT: &str = "Describe on the groups shows them";
/// The protocol type whose assignments can be read.
const CONSUMER_PROTOCOL_TYPE: &str = "consumer";
/// The state of a group that does not exist, as older brokers say.
const DEAD: &str = "Dead";
/// The type of a member of a consumer group that uses the classic protocol.
const CLASSIC_MEMBER_TYPE: i8 = 0;

/// The name of a topic, and a group's offset for each of its partitions that has one.
type TopicOffsets = (Arc<str>, BTreeMap<i32, CommittedOffset>);

/// Which request describes a group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum DescribedGroupType {
    /// DescribeGroups.
    Classic,
    /// ConsumerGroupDescribe (KIP-848).
    Consumer,
    /// ShareGroupDescribe (KIP-932).
    Share,
    /// StreamsGroupDescribe (KIP-1071).
    Streams,
}

impl DescribedGroupType {
    /// Whether OffsetFetch returns its positions.
    pub(crate) fn commits_offsets(self) -> bool {
        self != DescribedGroupType::Share
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct AttachedClusterGroup {
    pub(crate) snapshot: GroupSnapshot,
    pub(crate) kind: DescribedGroupType,
    /// When it was described last.
    pub(crate) described_ms: Option<u64>,
    /// Its state in that description. The list of groups also sets the state of the snapshot.
    described_state: ClassicGroupState,
    /// When it was last described before its newest rebalance.
    pub(crate) before_rebalance_ms: Option<u64>,
    /// When its committed offsets were last received.
    pub(crate) offsets_ms: Option<u64>,
    /// When they were last requested for this group alone.
    pub(crate) offsets_requested_ms: Option<u64>,
    /// The progress behind the offsets of a share group.
    pub(super) share_progress: BTreeMap<TopicPartition, PolledShareProgress>,
}

/// The states of a classic group, and of the newer protocol those that are nearest.
pub(super) fn parse_group_state(name: &str) -> ClassicGroupState {
    match name {
        "PreparingRebalance" | "Assigning" | "NotReady" => ClassicGroupState::PreparingRebalance,
        "CompletingRebalance" | "Reconciling" => ClassicGroupState::CompletingRebalance,
        "Stable" => ClassicGroupState::Stable,
        _ => ClassicGroupState::Empty,
    }
}

fn parse_consumer_state(name: &str) -> ConsumerGroupState {
    match name {
        "Assigning" => ConsumerGroupState::Assigning,
        "Reconciling" => ConsumerGroupState::Reconciling,
        "Stable" => ConsumerGroupState::Stable,
        _ => ConsumerGroupState::Empty,
    }
}

pub(super) fn new_committed_offset(offset: i64, leader_epoch: i32) -> CommittedOffset {
    let metadata = Arc::from("");
    let topic_id = TopicId::NONE;
    CommittedOffset {
        offset,
        leader_epoch,
        metadata,
        committed_at_ms: 0,
        expires_at_ms: None,
        topic_id,
    }
}

/// The offsets of a topic in a response to OffsetFetch for several groups.
fn batched_topic_offsets(topic: &OffsetFetchResponseTopics) -> TopicOffsets {
    let committed = topic.partitions.iter().filter(|one| one.committed_offset >= 0);
    let offsets = committed.map(|one| {
        let offset = new_committed_offset(one.committed_offset, one.committed_leader_epoch);
        (one.partition_index, offset)
    });
    (Arc::from(topic.name.0.as_str()), offsets.collect())
}

/// The same in a response for a single group, which has types of its own.
fn single_topic_offsets(topic: &OffsetFetchResponseTopic) -> TopicOffsets {
    let committed = topic.partitions.iter().filter(|one| one.committed_offset >= 0);
    let offsets = committed.map(|one| {
        let offset = new_committed_offset(one.committed_offset, one.committed_leader_epoch);
        (one.partition_index, offset)
    });
    (Arc::from(topic.name.0.as_str()), offsets.collect())
}

fn empty_group_snapshot(name: &Arc<str>, broker: BrokerId) -> GroupSnapshot {
    GroupSnapshot {
        group: Arc::clone(name),
        partition: coordinator_pseudo_partition(broker),
        state: ClassicGroupState::Empty,
        state_ends_at: None,
        consumer: None,
        protocol_type: None,
        protocol: None,
        generation: UNKNOWN_GENERATION,
        leader: None,
        members: Vec::new(),
        offsets: BTreeMap::new(),
        rebalances: Vec::new(),
    }
}

/// A member of a classic group. Only in a group of consumers can its subscription and assignment be
/// decoded.
fn classic_member_snapshot(
    reported: &classic::DescribedGroupMember,
    is_consumers: bool,
) -> GroupMemberSnapshot {
    let mut subscribes: Vec<Arc<str>> = Vec::new();
    if is_consumers
        && let Some(subscription) = decode_subscription(reported.member_metadata.clone())
    {
        subscribes.extend(subscription.topics.iter().map(|topic| Arc::from(topic.as_str())));
        subscribes.sort();
    }

    GroupMemberSnapshot {
        member: Arc::from(reported.member_id.as_str()),
        instance: reported.group_instance_id.as_ref().map(|id| Arc::from(id.as_str())),
        client_id: Arc::from(reported.client_id.as_str()),
        host: Arc::from(reported.client_host.as_str()),
        subscribes,
        expires_at: None,
        session_timeout_ms: 0,
        rebalance_timeout_ms: 0,
        owns: if is_consumers {
            decode_assignment(reported.member_assignment.clone()).unwrap_or_default()
        } else {
            Vec::new()
        },
        progress: None,
        tasks: Vec::new(),
    }
}

/// A member of a group of the newer protocol. Its state follows from the difference between its
/// assignment and its target.
fn consumer_member_snapshot(reported: &newer::Member) -> GroupMemberSnapshot {
    let partitions_of = |assignment: &newer::Assignment| -> Vec<(String, i32)> {
        let of = |topic: &newer::TopicPartitions| {
            let name = topic.topic_name.0.to_string();
            topic.partitions.iter().map(|number| (name.clone(), *number)).collect::<Vec<_>>()
        };
        assignment.topic_partitions.iter().flat_map(of).collect()
    };
    let owns = partitions_of(&reported.assignment);
    let target = partitions_of(&reported.target_assignment);

    let pending_revocation: Vec<(String, i32)> =
        owns.iter().filter(|partition| !target.contains(partition)).cloned().collect();
    let state = if !pending_revocation.is_empty() {
        MemberReconciliationState::UnrevokedPartitions
    } else if target.iter().all(|partition| owns.contains(partition)) {
        MemberReconciliationState::Stable
    } else {
        MemberReconciliationState::UnreleasedPartitions
    };

    let topics = reported.subscribed_topic_names.iter().map(|topic| Arc::from(topic.0.as_str()));
    let regex = reported.subscribed_topic_regex.as_ref().map(|regex| Arc::from(regex.as_str()));
    GroupMemberSnapshot {
        member: Arc::from(reported.member_id.as_str()),
        instance: reported.instance_id.as_ref().map(|id| Arc::from(id.as_str())),
        client_id: Arc::from(reported.client_id.as_str()),
        host: Arc::from(reported.client_host.as_str()),
        subscribes: topics.chain(regex).collect(),
        expires_at: None,
        session_timeout_ms: 0,
        rebalance_timeout_ms: 0,
        owns,
        tasks: Vec::new(),
        progress: Some(MemberReconciliation {
            epoch: reported.member_epoch,
            state,
            pending_revocation,
            target,
            is_classic: reported.member_type == CLASSIC_MEMBER_TYPE,
        }),
    }
}

fn member_name(member: &GroupMemberSnapshot) -> &str {
    if member.client_id.is_empty() { "a member" } else { &member.client_id }
}

/// What identifies a member. A static one gets a new member id with each restart, and keeps its
/// partitions without a rebalance (KIP-345).
fn member_identity(member: &GroupMemberSnapshot) -> &str {
    member.instance.as_deref().unwrap_or(&member.member)
}

/// The partitions of each member of a group.
fn assignments(group: &GroupSnapshot) -> BTreeMap<&str, &[(String, i32)]> {
    group.members.iter().map(|member| (member_identity(member), member.owns.as_slice())).collect()
}

/// Whether a rebalance has begun between two descriptions of a group. `state_before` is from the
/// first one.
fn has_new_rebalance(
    state_before: ClassicGroupState,
    before: &GroupSnapshot,
    after: &GroupSnapshot,
    kind: DescribedGroupType,
) -> bool {
    use ClassicGroupState::{CompletingRebalance, PreparingRebalance};

    // The members of the newer protocol reach the assignment of one epoch in several steps.
    if let (Some(before), Some(after)) = (&before.consumer, &after.consumer) {
        return after.epoch > before.epoch;
    }

    let old = assignments(before);
    let new = assignments(after);
    let has_other_members = !old.keys().eq(new.keys());
    if matches!(kind, DescribedGroupType::Share | DescribedGroupType::Streams) {
        return has_other_members;
    }

    match (state_before, after.state) {
        // Members that join or leave meanwhile take part in the same rebalance.
        (PreparingRebalance, _) => false,
        (_, PreparingRebalance) => true,
        (CompletingRebalance, _) => has_other_members,
        (_, CompletingRebalance) => true,
        _ => old != new,
    }
}

/// The cause of a rebalance between two descriptions: the members that have joined or left.
fn rebalance_cause(before: &GroupSnapshot, after: &GroupSnapshot) -> String {
    let has = |group: &GroupSnapshot, member: &GroupMemberSnapshot| {
        group.members.iter().any(|one| member_identity(one) == member_identity(member))
    };
    let joined: Vec<&str> =
        after.members.iter().filter(|member| !has(before, member)).map(member_name).collect();
    let left: Vec<&str> =
        before.members.iter().filter(|member| !has(after, member)).map(member_name).collect();

    let names = |names: &[&str], verb: &str| match names {
        [] => None,
        [name] => Some(format!("{name} {verb}")),
        names => Some(format!("{} members {verb}", names.len())),
    };
    let moved: Vec<String> =
        [names(&joined, "joined"), names(&left, "left")].into_iter().flatten().collect();
    if moved.is_empty() { "the group has rebalanced".to_owned() } else { moved.join(", ") }
}

impl PolledClusterState {
    /// Records an error about a group. Returns true if there is none.
    pub(super) fn check_group_success(&mut self, name: &str, code: i16) -> bool {
        if ErrorCode::from_code(code) == ErrorCode::TopicAuthorizationFailed {
            // A group of the newer protocol needs Describe on all topics that it reads (KIP-848).
            // The error does not name the topics.
            return self.check_success(
                AttachedClusterDataKind::Groups,
                code,
                "Describe on the topics that they read shows them",
            );
        }
        let right = || RequiredAcl::new("Describe", RequiredAclResource::Group(name.to_owned()));
        self.check_success_with_acl(AttachedClusterDataKind::Groups, code, right, PERMISSION_HINT)
    }

    /// Stores which groups a broker coordinates.
    pub(crate) fn on_list_groups(&mut self, broker: BrokerId, response: &ListGroupsResponse) {
        if !self.check_success_with_acl(
            AttachedClusterDataKind::Groups,
            response.error_code,
            cluster_describe_acl,
            PERMISSION_HINT,
        ) {
            return;
        }
        self.mark_data_available(AttachedClusterDataKind::Groups);
        self.updated_brokers.insert(broker);

        let mut reported = BTreeMap::new();
        for listed in &response.groups {
            let name: Arc<str> = Arc::from(listed.group_id.as_str());
            let kind = match listed.group_type.as_str() {
                "consumer" => DescribedGroupType::Consumer,
                SHARE_GROUP_TYPE => DescribedGroupType::Share,
                STREAMS_GROUP_TYPE => DescribedGroupType::Streams,
                _ => DescribedGroupType::Classic,
            };

            // The previous coordinator may have described it already.
            let known = self.groups.values_mut().find_map(|groups| groups.remove(&name));
            let mut group = known.unwrap_or_else(|| AttachedClusterGroup {
                snapshot: empty_group_snapshot(&name, broker),
                kind,
                described_ms: None,
                described_state: ClassicGroupState::Empty,
                before_rebalance_ms: None,
                offsets_ms: None,
                offsets_requested_ms: None,
                share_progress: BTreeMap::new(),
            });
            group.snapshot.partition = coordinator_pseudo_partition(broker);

            // A group is downgraded when only classic members are left (KIP-848).
            if !listed.group_type.is_empty() && kind != DescribedGroupType::Consumer {
                group.snapshot.consumer = None;
            }
            if !listed.group_state.is_empty() {
                group.snapshot.state = parse_group_state(&listed.group_state);
                if let Some(consumer) = &mut group.snapshot.consumer {
                    consumer.state = parse_consumer_state(&listed.group_state);
                }
            }

            // Without a type, only a description shows the kind.
            if !listed.group_type.is_empty() {
                group.kind = kind;
            }
            if matches!(kind, DescribedGroupType::Share | DescribedGroupType::Streams) {
                group.snapshot.protocol_type = Some(Arc::from(listed.group_type.as_str()));
            } else if !listed.protocol_type.is_empty() {
                // It shows that an empty group has had members, also without a description.
                group.snapshot.protocol_type = Some(Arc::from(listed.protocol_type.as_str()));
            }
            reported.insert(name, group);
        }
        self.groups.insert(broker, reported);
    }

    /// Stores descriptions of classic groups.
    pub(crate) fn on_describe_groups(
        &mut self,
        now_ms: u64,
        broker: BrokerId,
        response: &DescribeGroupsResponse,
    ) {
        for reported in &response.groups {
            let name = reported.group_id.0.as_str();
            let is_missing = ErrorCode::from_code(reported.error_code)
                == ErrorCode::GroupIdNotFound
                || (reported.error_code == 0 && reported.group_state.as_str() == DEAD);
            if is_missing {
                // A listed group that this request does not find may use the newer protocol.
                if let Some(group) = self.group_mut(broker, name) {
                    group.kind = DescribedGroupType::Consumer;
                }
                continue;
            }
            if !self.check_group_success(name, reported.error_code) {
                continue;
            }

            let is_consumers = reported.protocol_type.as_str() == CONSUMER_PROTOCOL_TYPE;
            let members = reported
                .members
                .iter()
                .map(|member| classic_member_snapshot(member, is_consumers))
                .collect();
            self.update_group(now_ms, broker, name, |known| GroupSnapshot {
                state: parse_group_state(&reported.group_state),
                consumer: None,
                protocol_type: Some(Arc::from(reported.protocol_type.as_str())),
                protocol: Some(Arc::from(reported.protocol_data.as_str()))
                    .filter(|protocol: &Arc<str>| !protocol.is_empty()),
                members,
                ..known
            });
        }
    }

    /// Stores descriptions of groups of the newer protocol.
    pub(crate) fn on_describe_consumer_groups(
        &mut self,
        now_ms: u64,
        broker: BrokerId,
        response: &ConsumerGroupDescribeResponse,
    ) {
        for reported in &response.groups {
            // Kafka 3.9 has the API, and refuses it while the protocol is turned off.
            let is_missing = matches!(
                ErrorCode::from_code(reported.error_code),
                ErrorCode::GroupIdNotFound | ErrorCode::UnsupportedVersion
            );
            if is_missing
                || !self.check_group_success(reported.group_id.as_str(), reported.error_code)
            {
                continue;
            }

            let members = reported.members.iter().map(consumer_member_snapshot).collect();
            self.update_group(now_ms, broker, reported.group_id.0.as_str(), |known| {
                GroupSnapshot {
                    state: parse_group_state(&reported.group_state),
                    consumer: Some(ConsumerGroupSnapshot {
                        state: parse_consumer_state(&reported.group_state),
                        epoch: reported.group_epoch,
                        target_epoch: reported.assignment_epoch,
                    }),
                    protocol_type: Some(Arc::from(CONSUMER_PROTOCOL_TYPE)),
                    protocol: Some(Arc::from(reported.assignor_name.as_str())),
                    generation: reported.group_epoch,
                    members,
                    ..known
                }
            });
        }
    }

    /// Stores generations of classic groups, which only members receive.
    pub(crate) fn set_generations(&mut self, reported: &BTreeMap<String, i32>) {
        for (broker, groups) in &mut self.groups {
            for (name, group) in
                groups.iter_mut().filter(|(_, group)| group.snapshot.consumer.is_none())
            {
                let generation = reported.get(&**name).copied().unwrap_or(UNKNOWN_GENERATION);
                if std::mem::replace(&mut group.snapshot.generation, generation) != generation {
                    self.updated_brokers.insert(*broker);
                }
            }
        }
    }

    /// Replaces the snapshot of a listed group by what `describe` makes of it, and notes a
    /// rebalance that has begun since its last description.
    pub(super) fn update_group(
        &mut self,
        now_ms: u64,
        broker: BrokerId,
        name: &str,
        describe: impl FnOnce(GroupSnapshot) -> GroupSnapshot,
    ) {
        let Some(group) = self.group_mut(broker, name) else { return };

        let before = group.snapshot.clone();
        let mut after = describe(before.clone());
        if group.described_ms.is_some()
            && has_new_rebalance(group.described_state, &before, &after, group.kind)
        {
            let cause = rebalance_cause(&before, &after);
            after.rebalances.push(RebalanceStart {
                at: Instant::from_millis(now_ms),
                generation: before.generation,
                cause,
            });
            let excess = after.rebalances.len().saturating_sub(REBALANCES_MAX);
            after.rebalances.drain(..excess);
            group.before_rebalance_ms = group.described_ms;
        }

        group.described_state = after.state;
        group.snapshot = after;
        group.described_ms = Some(now_ms);
        self.updated_brokers.insert(broker);
    }

    /// Stores committed offsets. Clusters before 3.0 return one group without its name: `requested`
    /// has it.
    pub(crate) fn on_offset_fetch(
        &mut self,
        now_ms: u64,
        broker: BrokerId,
        requested: &[Arc<str>],
        response: &OffsetFetchResponse,
    ) {
        for group in &response.groups {
            // The group is gone, or another request returns the offsets of its kind.
            let is_missing = ErrorCode::from_code(group.error_code) == ErrorCode::GroupIdNotFound;
            if is_missing || !self.check_group_success(group.group_id.as_str(), group.error_code) {
                continue;
            }
            let offsets = group.topics.iter().map(batched_topic_offsets).collect();
            self.set_committed_offsets(now_ms, broker, group.group_id.as_str(), offsets);
        }

        if response.groups.is_empty()
            && let [name] = requested
            && self.check_group_success(name, response.error_code)
        {
            let offsets = response.topics.iter().map(single_topic_offsets).collect();
            self.set_committed_offsets(now_ms, broker, name, offsets);
        }
    }

    /// Replaces the offsets of a group that the broker has listed. Topics without any are left out.
    fn set_committed_offsets(
        &mut self,
        now_ms: u64,
        broker: BrokerId,
        name: &str,
        mut offsets: BTreeMap<Arc<str>, BTreeMap<i32, CommittedOffset>>,
    ) {
        let Some(group) = self.group_mut(broker, name) else { return };

        offsets.retain(|_, partitions| !partitions.is_empty());
        group.snapshot.offsets = offsets;
        group.offsets_ms = Some(now_ms);
        self.updated_brokers.insert(broker);
    }

    /// A group that this broker has listed.
    pub(crate) fn group_mut(
        &mut self,
        broker: BrokerId,
        name: &str,
    ) -> Option<&mut AttachedClusterGroup> {
        self.groups.get_mut(&broker)?.get_mut(name)
    }

    /// The coordinator of a group, once it is known.
    pub(crate) fn group_coordinator(&self, name: &str) -> Option<BrokerId> {
        self.groups.iter().find(|(_, groups)| groups.contains_key(name)).map(|(broker, _)| *broker)
    }

    /// A group of any coordinator.
    pub(crate) fn group(&self, name: &str) -> Option<&AttachedClusterGroup> {
        self.groups.values().find_map(|groups| groups.get(name))
    }
}
