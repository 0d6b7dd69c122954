//! Groups as their coordinators describe them: state, members, subscriptions and committed offsets.
//!
//! Invariants: details that only a request for one group returns keep their last value. A rebalance between two
//! responses follows from the assignments, and from the epoch if the protocol has one. The classic protocol reports its
//! generation only to members: it is [`UNTOLD`] unless a reader of this program is one.

use super::{Seen, to_describe_cluster};
use crate::common::admin::rights::{Resource, Right};
use crate::common::picture::observation::coordinated_by;
use crate::common::picture::view::{OTHER_KINDS, Part};
use crate::engine::group::classic::{GroupState, Rebalance};
use crate::engine::group::consumer::image::ConsumerState;
use crate::engine::group::consumer::record::MemberState;
use crate::engine::group::record::CommittedOffset;
use crate::engine::group::snapshot::{ConsumerSnapshot, GroupSnapshot, MemberProgress, MemberSnapshot};
use crate::engine::time::Instant;
use crate::protocol::consumer_protocol::{decode_assignment, decode_subscription};
use crate::protocol::error::ErrorCode;
use crate::protocol::ids::{BrokerId, TopicId};
use crate::sorted::{SortedMap, Sorting};
use kafka_protocol::messages::{
    ConsumerGroupDescribeResponse, DescribeGroupsResponse, ListGroupsResponse, OffsetFetchResponse,
    consumer_group_describe_response as newer, describe_groups_response as classic,
};
use std::sync::Arc;

/// An unknown generation.
const UNTOLD: i32 = -1;
/// How many rebalances are remembered of each group.
const REBALANCES_MAX: usize = 16;
/// What would show a group.
const REMEDY: &str = "Describe on the groups shows them";
/// The protocol type whose assignments can be read.
const CONSUMER: &str = "consumer";
/// The state of a group that does not exist, as older brokers say.
const DEAD: &str = "Dead";

/// Which request describes a group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(in super::super) enum GroupKind {
    /// DescribeGroups.
    Classic,
    /// ConsumerGroupDescribe (KIP-848).
    Consumer,
    /// Share and streams groups: nothing that is spoken here.
    Other,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(in super::super) struct GroupSeen {
    pub(in super::super) told: GroupSnapshot,
    pub(in super::super) kind: GroupKind,
    /// When it was described last.
    pub(in super::super) described_ms: Option<u64>,
    /// ... and when before its newest rebalance.
    pub(in super::super) looked_before_ms: Option<u64>,
    /// When its committed offsets were last received.
    pub(in super::super) offsets_ms: Option<u64>,
}

/// The states of a classic group, and of the newer protocol those that are nearest.
fn state(name: &str) -> GroupState {
    match name {
        "PreparingRebalance" | "Assigning" => GroupState::PreparingRebalance,
        "CompletingRebalance" | "Reconciling" => GroupState::CompletingRebalance,
        "Stable" => GroupState::Stable,
        _ => GroupState::Empty,
    }
}

fn consumer_state(name: &str) -> ConsumerState {
    match name {
        "Assigning" => ConsumerState::Assigning,
        "Reconciling" => ConsumerState::Reconciling,
        "Stable" => ConsumerState::Stable,
        _ => ConsumerState::Empty,
    }
}

fn new_group(name: &Arc<str>, broker: BrokerId) -> GroupSnapshot {
    GroupSnapshot {
        group: Arc::clone(name),
        partition: coordinated_by(broker),
        state: GroupState::Empty,
        state_ends_at: None,
        consumer: None,
        protocol_type: None,
        protocol: None,
        generation: UNTOLD,
        leader: None,
        members: Vec::new(),
        offsets: SortedMap::new(),
        rebalances: Vec::new(),
    }
}

fn classic_member(told: &classic::DescribedGroupMember, is_consumers: bool) -> MemberSnapshot {
    let subscribes = decode_subscription(told.member_metadata.clone()).filter(|_| is_consumers);
    let mut subscribes: Vec<Arc<str>> =
        subscribes.into_iter().flat_map(|told| told.topics).map(|topic| Arc::from(topic.as_str())).collect();
    subscribes.order();
    MemberSnapshot {
        member: Arc::from(told.member_id.as_str()),
        instance: told.group_instance_id.as_ref().map(|id| Arc::from(id.as_str())),
        client_id: Arc::from(told.client_id.as_str()),
        host: Arc::from(told.client_host.as_str()),
        subscribes,
        expires_at: None,
        session_timeout_ms: 0,
        rebalance_timeout_ms: 0,
        owns: if is_consumers {
            decode_assignment(told.member_assignment.clone()).unwrap_or_default()
        } else {
            Vec::new()
        },
        progress: None,
        tasks: Vec::new(),
    }
}

fn consumer_member(told: &newer::Member) -> MemberSnapshot {
    let places = |assignment: &newer::Assignment| -> Vec<(String, i32)> {
        let of = |topic: &newer::TopicPartitions| {
            let name = topic.topic_name.0.to_string();
            topic.partitions.iter().map(|number| (name.clone(), *number)).collect::<Vec<_>>()
        };
        assignment.topic_partitions.iter().flat_map(of).collect()
    };
    let (owns, target) = (places(&told.assignment), places(&told.target_assignment));
    let gives_back: Vec<(String, i32)> = owns.iter().filter(|place| !target.contains(place)).cloned().collect();
    let state = match (gives_back.is_empty(), target.iter().all(|place| owns.contains(place))) {
        (false, _) => MemberState::UnrevokedPartitions,
        (true, false) => MemberState::UnreleasedPartitions,
        (true, true) => MemberState::Stable,
    };
    let topics = told.subscribed_topic_names.iter().map(|topic| Arc::from(topic.0.as_str()));
    let regex = told.subscribed_topic_regex.as_ref().map(|regex| Arc::from(regex.as_str()));
    MemberSnapshot {
        member: Arc::from(told.member_id.as_str()),
        instance: told.instance_id.as_ref().map(|id| Arc::from(id.as_str())),
        client_id: Arc::from(told.client_id.as_str()),
        host: Arc::from(told.client_host.as_str()),
        subscribes: topics.chain(regex).collect(),
        expires_at: None,
        session_timeout_ms: 0,
        rebalance_timeout_ms: 0,
        owns,
        tasks: Vec::new(),
        // The member type of the newer protocol's own description: 0 speaks the classic one.
        progress: Some(MemberProgress {
            epoch: told.member_epoch,
            state,
            gives_back,
            target,
            is_classic: told.member_type == 0,
        }),
    }
}

/// The cause of a rebalance between two responses: members that joined or left; `None`: the assignment is the same.
fn cause(before: &GroupSnapshot, after: &GroupSnapshot) -> Option<String> {
    let has =
        |group: &GroupSnapshot, member: &MemberSnapshot| group.members.iter().any(|one| one.member == member.member);
    let joined: Vec<&str> =
        after.members.iter().filter(|member| !has(before, member)).map(|member| &*member.client_id).collect();
    let left: Vec<&str> =
        before.members.iter().filter(|member| !has(after, member)).map(|member| &*member.client_id).collect();
    let names = |names: &[&str], verb: &str| match names {
        [] => None,
        [name] => Some(format!("{name} {verb}")),
        names => Some(format!("{} members {verb}", names.len())),
    };
    let moved: Vec<String> = [names(&joined, "joined"), names(&left, "left")].into_iter().flatten().collect();
    if !moved.is_empty() {
        return Some(moved.join(", "));
    }
    let reads = |member: &MemberSnapshot| (Arc::clone(&member.member), member.owns.clone());
    let is_same = before.members.iter().map(reads).eq(after.members.iter().map(reads));
    (!is_same).then(|| "the group has rebalanced".to_owned())
}

impl Seen {
    /// Records an error about a group. Returns true if there is none.
    fn check_group(&mut self, name: &str, code: i16) -> bool {
        if ErrorCode::from_code(code) == ErrorCode::TopicAuthorizationFailed {
            // A group of the newer protocol needs Describe on all topics that it reads (KIP-848). The error does not name the topics.
            return self.check(Part::Groups, code, "Describe on the topics that they read shows them");
        }
        let right = || Right::new("Describe", Resource::Group(name.to_owned()));
        self.check_right(Part::Groups, code, right, REMEDY)
    }

    /// Takes in which groups a broker coordinates.
    pub(in super::super) fn take_groups(&mut self, broker: BrokerId, response: &ListGroupsResponse) {
        if !self.check_right(Part::Groups, response.error_code, to_describe_cluster, REMEDY) {
            return;
        }
        self.shown(Part::Groups);
        self.news.insert(broker);
        let mut told = SortedMap::new();
        for listed in &response.groups {
            let name: Arc<str> = Arc::from(listed.group_id.as_str());
            let kind = match listed.group_type.as_str() {
                "consumer" => GroupKind::Consumer,
                kind if OTHER_KINDS.contains(&kind) => GroupKind::Other,
                _ => GroupKind::Classic,
            };
            // The previous coordinator may have described it already.
            let known = self.groups.values_mut().find_map(|groups| groups.remove(&name));
            let mut group = known.unwrap_or_else(|| GroupSeen {
                told: new_group(&name, broker),
                kind,
                described_ms: None,
                looked_before_ms: None,
                offsets_ms: None,
            });
            group.told.partition = coordinated_by(broker);
            if !listed.group_state.is_empty() {
                group.told.state = state(&listed.group_state);
                if let Some(consumer) = &mut group.told.consumer {
                    consumer.state = consumer_state(&listed.group_state);
                }
            }
            // Without a type, only a description shows the kind.
            if !listed.group_type.is_empty() {
                group.kind = kind;
            }
            if kind == GroupKind::Other {
                group.told.protocol_type = Some(Arc::from(listed.group_type.as_str()));
            }
            told.insert(name, group);
        }
        self.groups.insert(broker, told);
    }

    /// Takes in descriptions of classic groups.
    pub(in super::super) fn take_classic_groups(
        &mut self,
        now_ms: u64,
        broker: BrokerId,
        response: &DescribeGroupsResponse,
    ) {
        for told in &response.groups {
            let name = told.group_id.0.as_str();
            let is_missing = ErrorCode::from_code(told.error_code) == ErrorCode::GroupIdNotFound
                || told.error_code == 0 && told.group_state.as_str() == DEAD;
            if is_missing {
                if let Some(group) = self.groups.get_mut(&broker).and_then(|groups| groups.get_mut(name)) {
                    group.kind = GroupKind::Consumer;
                }
                continue;
            }
            if !self.check_group(name, told.error_code) {
                continue;
            }
            let is_consumers = told.protocol_type.as_str() == CONSUMER;
            let members = told.members.iter().map(|member| classic_member(member, is_consumers)).collect();
            self.describe(now_ms, broker, name, |known| GroupSnapshot {
                state: state(&told.group_state),
                consumer: None,
                protocol_type: Some(Arc::from(told.protocol_type.as_str())),
                protocol: Some(Arc::from(told.protocol_data.as_str()))
                    .filter(|protocol: &Arc<str>| !protocol.is_empty()),
                members,
                ..known
            });
        }
    }

    /// Takes in descriptions of groups of the newer protocol.
    pub(in super::super) fn take_consumer_groups(
        &mut self,
        now_ms: u64,
        broker: BrokerId,
        response: &ConsumerGroupDescribeResponse,
    ) {
        for told in &response.groups {
            if ErrorCode::from_code(told.error_code) == ErrorCode::GroupIdNotFound
                || !self.check_group(told.group_id.as_str(), told.error_code)
            {
                continue;
            }
            let members = told.members.iter().map(consumer_member).collect();
            self.describe(now_ms, broker, told.group_id.0.as_str(), |known| GroupSnapshot {
                state: state(&told.group_state),
                consumer: Some(ConsumerSnapshot {
                    state: consumer_state(&told.group_state),
                    epoch: told.group_epoch,
                    target_epoch: told.assignment_epoch,
                }),
                protocol_type: Some(Arc::from(CONSUMER)),
                protocol: Some(Arc::from(told.assignor_name.as_str())),
                generation: told.group_epoch,
                members,
                ..known
            });
        }
    }

    /// Takes in generations of classic groups, which only members receive.
    pub(in super::super) fn take_generations(&mut self, told: &SortedMap<String, i32>) {
        for (broker, groups) in &mut self.groups {
            for (name, group) in groups.iter_mut().filter(|(_, group)| group.told.consumer.is_none()) {
                let generation = told.get(&**name).copied().unwrap_or(UNTOLD);
                if std::mem::replace(&mut group.told.generation, generation) != generation {
                    self.news.insert(*broker);
                }
            }
        }
    }

    fn describe(
        &mut self,
        now_ms: u64,
        broker: BrokerId,
        name: &str,
        describe: impl FnOnce(GroupSnapshot) -> GroupSnapshot,
    ) {
        let Some(group) = self.groups.get_mut(&broker).and_then(|groups| groups.get_mut(name)) else { return };
        let before = group.told.clone();
        let mut after = describe(before.clone());
        if group.described_ms.is_some()
            && let Some(cause) = cause(&before, &after)
        {
            after.rebalances.push(Rebalance { at: Instant::from_millis(now_ms), generation: before.generation, cause });
            let beyond = after.rebalances.len().saturating_sub(REBALANCES_MAX);
            after.rebalances.drain(..beyond);
            group.looked_before_ms = group.described_ms;
        }
        group.told = after;
        group.described_ms = Some(now_ms);
        self.news.insert(broker);
    }

    /// Takes in committed offsets. Clusters before 3.0 return one group without its name: `asked` has it.
    pub(in super::super) fn take_committed(
        &mut self,
        now_ms: u64,
        broker: BrokerId,
        asked: &[Arc<str>],
        response: &OffsetFetchResponse,
    ) {
        let committed = |offset: i64, leader_epoch: i32| CommittedOffset {
            offset,
            leader_epoch,
            metadata: Arc::from(""),
            committed_at_ms: 0,
            expires_at_ms: None,
            topic_id: TopicId::NONE,
        };
        let mut all = Vec::new();
        for group in &response.groups {
            // The group is gone, or another request returns the offsets of its kind.
            let is_missing = ErrorCode::from_code(group.error_code) == ErrorCode::GroupIdNotFound;
            if is_missing || !self.check_group(group.group_id.as_str(), group.error_code) {
                continue;
            }
            let topic = |topic: &kafka_protocol::messages::offset_fetch_response::OffsetFetchResponseTopics| {
                let told = topic.partitions.iter().filter(|told| told.committed_offset >= 0);
                let told = told
                    .map(|told| (told.partition_index, committed(told.committed_offset, told.committed_leader_epoch)));
                (Arc::from(topic.name.0.as_str()), told.collect::<SortedMap<_, _>>())
            };
            all.push((
                Arc::from(group.group_id.0.as_str()),
                group.topics.iter().map(topic).collect::<SortedMap<_, _>>(),
            ));
        }
        if let ([name], true) = (asked, response.groups.is_empty())
            && self.check_group(name, response.error_code)
        {
            let topic = |topic: &kafka_protocol::messages::offset_fetch_response::OffsetFetchResponseTopic| {
                let told = topic.partitions.iter().filter(|told| told.committed_offset >= 0);
                let told = told
                    .map(|told| (told.partition_index, committed(told.committed_offset, told.committed_leader_epoch)));
                (Arc::from(topic.name.0.as_str()), told.collect::<SortedMap<_, _>>())
            };
            all.push((Arc::clone(name), response.topics.iter().map(topic).collect()));
        }
        for (name, mut offsets) in all {
            offsets.retain(|_, partitions| !partitions.is_empty());
            if let Some(group) = self.groups.get_mut(&broker).and_then(|groups| groups.get_mut(&name)) {
                (group.told.offsets, group.offsets_ms) = (offsets, Some(now_ms));
                self.news.insert(broker);
            }
        }
    }

    /// The coordinator of a group, once it is known.
    pub(in super::super) fn coordinator(&self, name: &str) -> Option<BrokerId> {
        self.groups.iter().find(|(_, groups)| groups.contains_key(name)).map(|(broker, _)| *broker)
    }

    /// A group of any coordinator.
    pub(in super::super) fn group(&self, name: &str) -> Option<&GroupSeen> {
        self.groups.values().find_map(|groups| groups.get(name))
    }
}
