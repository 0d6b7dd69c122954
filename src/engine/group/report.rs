//! Builds the snapshots of the groups that a broker coordinates. Every kind of group gets the same
//! form, which `snapshot.rs` defines.

use crate::controller::configs::{consumer_group_timeouts, streams_group_settings};
use crate::controller::image::MetadataImage;
use crate::group::GroupCoordinators;
use crate::group::classic::{CONSUMER_PROTOCOL_TYPE, ClassicGroup};
use crate::group::consumer::image::{ConsumerGroupImage, ConsumerGroupState};
use crate::group::consumer::record::{
    ConsumerGroupMember, MemberReconciliationState, PartitionSet,
};
use crate::group::consumer::timers::MemberTimer;
use crate::group::consumer::update;
use crate::group::image::CommittedOffsetMap;
use crate::group::member::ClassicGroupMember;
use crate::group::shard::GroupShard;
use crate::group::share::assignor;
use crate::group::share::image::ShareGroupImage;
use crate::group::snapshot::{
    ConsumerGroupSnapshot, GroupMemberSnapshot, GroupSnapshot, MemberReconciliation,
};
use crate::group::state::{ClassicGroupState, RebalanceStart};
use crate::group::streams::handlers::task_partitions;
use crate::group::streams::image::{StreamsGroupImage, StreamsGroupState};
use crate::group::streams::reconcile::iter_tasks;
use crate::group::streams::record::TasksByRole;
use crate::share::settings::share_group_config;
use kafkarium_base::config::ClusterConfig;
use kafkarium_base::groups::{SHARE_GROUP_TYPE, STREAMS_GROUP_TYPE};
use kafkarium_protocol::consumer_protocol::{decode_assignment, decode_subscription};
use std::sync::Arc;

impl GroupCoordinators {
    /// The groups that this broker coordinates, by partition; classic ones first.
    pub fn snapshot(&self, metadata: &MetadataImage, config: &ClusterConfig) -> Vec<GroupSnapshot> {
        let classic = |shard| {
            GroupShard::visible_classic_groups(shard)
                .map(move |group| classic_snapshot(shard, group))
        };
        let consumers = |shard| {
            let groups = GroupShard::committed_consumer_groups(shard);
            groups.map(move |(id, group)| consumer_snapshot(shard, id, group, metadata, config))
        };
        let shares = |shard| {
            let groups = GroupShard::committed_share_groups(shard);
            groups.map(move |(id, group)| share_snapshot(shard, id, group, metadata, config))
        };
        let streams = |shard| {
            let groups = GroupShard::committed_streams_groups(shard);
            groups.map(move |(id, group)| streams_snapshot(shard, id, group, metadata, config))
        };
        let modern = |shard| consumers(shard).chain(shares(shard)).chain(streams(shard));
        self.shards().flat_map(|shard| classic(shard).chain(modern(shard))).collect()
    }

    /// The snapshot of one group.
    pub fn group_snapshot(
        &self,
        name: &str,
        metadata: &MetadataImage,
        config: &ClusterConfig,
    ) -> Option<GroupSnapshot> {
        self.shards().find_map(|shard| match shard.visible_classic_group(name) {
            Some(group) => Some(classic_snapshot(shard, group)),
            None => {
                let image = shard.committed_image().group(name)?;
                let id = Arc::from(name);
                if image.share.exists() {
                    return Some(share_snapshot(shard, &id, &image.share, metadata, config));
                }
                if image.streams.exists() {
                    return Some(streams_snapshot(shard, &id, &image.streams, metadata, config));
                }
                image
                    .consumer
                    .exists()
                    .then(|| consumer_snapshot(shard, &id, &image.consumer, metadata, config))
            }
        })
    }
}

/// Partitions with their topics' names.
fn named_partitions(metadata: &MetadataImage, partitions: &PartitionSet) -> Vec<(String, i32)> {
    let mut all = Vec::new();
    for (topic, numbers) in partitions {
        let Some(topic) = metadata.topics.get(topic) else { continue };
        all.extend(numbers.iter().map(|number| (topic.name.clone(), *number)));
    }
    all
}

/// A share group in the form that all groups have. It has no offsets, and its members have nothing
/// to reconcile.
fn share_snapshot(
    shard: &GroupShard,
    id: &Arc<str>,
    group: &ShareGroupImage,
    metadata: &MetadataImage,
    config: &ClusterConfig,
) -> GroupSnapshot {
    let timers = shard.share_in_memory_state(id);
    let session_timeout_ms = share_group_config(metadata, config, id).session_timeout_ms;

    let members: Vec<GroupMemberSnapshot> = group
        .members()
        .map(|(id, member)| {
            let current = group.current_assignment(id);
            let owns = named_partitions(metadata, &current.assigned);
            GroupMemberSnapshot {
                tasks: Vec::new(),
                member: Arc::clone(id),
                instance: None,
                client_id: Arc::clone(&member.client_id),
                host: Arc::clone(&member.client_host),
                subscribes: member.topics.iter().cloned().collect(),
                rebalance_timeout_ms: 0,
                expires_at: timers
                    .and_then(|timers| timers.timer_deadline(id, MemberTimer::Session)),
                session_timeout_ms,
                progress: Some(MemberReconciliation {
                    epoch: current.epoch,
                    state: MemberReconciliationState::Stable,
                    pending_revocation: Vec::new(),
                    target: owns.clone(),
                    is_classic: false,
                }),
                owns,
            }
        })
        .collect();

    let is_committed = |rebalance: &&RebalanceStart| rebalance.generation < group.epoch();
    GroupSnapshot {
        group: Arc::clone(id),
        partition: shard.id().partition,
        state: if members.is_empty() {
            ClassicGroupState::Empty
        } else {
            ClassicGroupState::Stable
        },
        state_ends_at: None,
        consumer: None,
        protocol_type: Some(Arc::from(SHARE_GROUP_TYPE)),
        protocol: Some(Arc::from(assignor::ASSIGNOR_NAME)),
        generation: group.epoch(),
        leader: None,
        members,
        offsets: CommittedOffsetMap::default(),
        rebalances: timers
            .into_iter()
            .flat_map(|timers| timers.recent_rebalances())
            .filter(is_committed)
            .cloned()
            .collect(),
    }
}

/// A consumer group (KIP-848) in the form that all groups have, with the nearest classic state.
fn consumer_snapshot(
    shard: &GroupShard,
    id: &Arc<str>,
    group: &ConsumerGroupImage,
    metadata: &MetadataImage,
    config: &ClusterConfig,
) -> GroupSnapshot {
    let with_topic_names = |partitions: &PartitionSet| named_partitions(metadata, partitions);
    let timers = shard.consumer_in_memory_state(id);
    let timeouts = consumer_group_timeouts(metadata, config, id);
    let classic_timeout_ms = |member: &ConsumerGroupMember| {
        u64::try_from(member.classic.as_ref()?.session_timeout_ms).ok()
    };

    let state = group.state();
    // An uncommitted rebalance would look like the cause of the previous state.
    let is_committed = |rebalance: &&RebalanceStart| rebalance.generation < group.epoch();
    GroupSnapshot {
        group: Arc::clone(id),
        partition: shard.id().partition,
        state: match state {
            ConsumerGroupState::Empty => ClassicGroupState::Empty,
            ConsumerGroupState::Assigning => ClassicGroupState::PreparingRebalance,
            ConsumerGroupState::Reconciling => ClassicGroupState::CompletingRebalance,
            ConsumerGroupState::Stable => ClassicGroupState::Stable,
        },
        state_ends_at: None,
        consumer: Some(ConsumerGroupSnapshot {
            state,
            epoch: group.epoch(),
            target_epoch: group.target_epoch(),
        }),
        protocol_type: Some(Arc::from(CONSUMER_PROTOCOL_TYPE)),
        protocol: Some(Arc::from(update::select_assignor(group, config).name())),
        generation: group.epoch(),
        leader: None,
        members: group
            .members()
            .map(|(id, member)| {
                let current = group.current_assignment(id);
                GroupMemberSnapshot {
                    member: Arc::clone(id),
                    instance: member.instance.clone(),
                    client_id: Arc::clone(&member.client_id),
                    host: Arc::clone(&member.client_host),
                    subscribes: member.topics.iter().chain(&member.regex).cloned().collect(),
                    rebalance_timeout_ms: u64::try_from(member.rebalance_timeout_ms).unwrap_or(0),
                    expires_at: timers
                        .and_then(|timers| timers.timer_deadline(id, MemberTimer::Session)),
                    session_timeout_ms: classic_timeout_ms(member)
                        .unwrap_or(timeouts.session_timeout_ms),
                    owns: with_topic_names(&current.assigned),
                    progress: Some(MemberReconciliation {
                        epoch: current.epoch,
                        state: current.state,
                        pending_revocation: with_topic_names(&current.pending_revocation),
                        target: with_topic_names(&group.target_assignment(id)),
                        is_classic: member.classic.is_some(),
                    }),
                    tasks: Vec::new(),
                }
            })
            .collect(),
        offsets: shard
            .committed_image()
            .group(id)
            .map(|image| image.offsets.clone())
            .unwrap_or_default(),
        rebalances: timers
            .into_iter()
            .flat_map(|timers| timers.recent_rebalances())
            .filter(is_committed)
            .cloned()
            .collect(),
    }
}

/// A Streams group in the form that all groups have. Its members own the partitions of their active
/// tasks.
fn streams_snapshot(
    shard: &GroupShard,
    id: &Arc<str>,
    group: &StreamsGroupImage,
    metadata: &MetadataImage,
    config: &ClusterConfig,
) -> GroupSnapshot {
    let read = |tasks: &TasksByRole| active_partitions(group, metadata, tasks);

    let timers = shard.streams_in_memory_state(id);
    let timeouts = streams_group_settings(metadata, config, id).timeouts;
    let topics = group.topology().into_iter().flat_map(|topology| &topology.subtopologies);
    let topics: Vec<Arc<str>> =
        topics.flat_map(|one| &one.source_topics).map(|topic| Arc::from(topic.as_str())).collect();

    let (state, nearest) = match group.state() {
        StreamsGroupState::Empty => (ConsumerGroupState::Empty, ClassicGroupState::Empty),
        StreamsGroupState::NotReady | StreamsGroupState::Assigning => {
            (ConsumerGroupState::Assigning, ClassicGroupState::PreparingRebalance)
        }
        StreamsGroupState::Reconciling => {
            (ConsumerGroupState::Reconciling, ClassicGroupState::CompletingRebalance)
        }
        StreamsGroupState::Stable => (ConsumerGroupState::Stable, ClassicGroupState::Stable),
    };
    let is_committed = |rebalance: &&RebalanceStart| rebalance.generation < group.epoch();
    GroupSnapshot {
        group: Arc::clone(id),
        partition: shard.id().partition,
        state: nearest,
        state_ends_at: None,
        consumer: Some(ConsumerGroupSnapshot {
            state,
            epoch: group.epoch(),
            target_epoch: group.target_epoch(),
        }),
        protocol_type: Some(Arc::from(STREAMS_GROUP_TYPE)),
        protocol: Some(Arc::from("sticky")),
        generation: group.epoch(),
        leader: None,
        members: group
            .members()
            .map(|(id, member)| {
                let current = group.current_assignment(id);
                GroupMemberSnapshot {
                    member: Arc::clone(id),
                    instance: member.instance.clone(),
                    client_id: Arc::clone(&member.client_id),
                    host: Arc::clone(&member.client_host),
                    subscribes: topics.clone(),
                    rebalance_timeout_ms: u64::try_from(member.rebalance_timeout_ms).unwrap_or(0),
                    expires_at: timers
                        .and_then(|timers| timers.timer_deadline(id, MemberTimer::Session)),
                    session_timeout_ms: timeouts.session_timeout_ms,
                    owns: read(&current.assigned),
                    tasks: task_names(&current.assigned),
                    progress: Some(MemberReconciliation {
                        epoch: current.epoch,
                        state: current.state,
                        pending_revocation: read(&current.pending_revocation),
                        target: read(&group.target_assignment(id)),
                        is_classic: false,
                    }),
                }
            })
            .collect(),
        offsets: shard
            .committed_image()
            .group(id)
            .map(|image| image.offsets.clone())
            .unwrap_or_default(),
        rebalances: timers
            .into_iter()
            .flat_map(|timers| timers.recent_rebalances())
            .filter(is_committed)
            .cloned()
            .collect(),
    }
}

/// The partitions that the active ones of these tasks read.
fn active_partitions(
    group: &StreamsGroupImage,
    metadata: &MetadataImage,
    tasks: &TasksByRole,
) -> Vec<(String, i32)> {
    let count = |topic: &str| i32::try_from(metadata.topic_by_name(topic)?.partitions.len()).ok();
    let mut partitions = Vec::new();
    for (topic, numbers) in task_partitions(group, count, [&tasks.active]) {
        partitions.extend(numbers.into_iter().map(|number| (topic.to_string(), number)));
    }
    partitions
}

/// The tasks as `SUBTOPOLOGY_PARTITION`, with the role of those that are not active.
fn task_names(tasks: &TasksByRole) -> Vec<String> {
    let roles = [(&tasks.active, ""), (&tasks.standby, " standby"), (&tasks.warmup, " warm-up")];
    roles
        .into_iter()
        .flat_map(|(tasks, role)| iter_tasks(tasks).map(move |(id, n)| format!("{id}_{n}{role}")))
        .collect()
}

/// The topics that a consumer named under the protocol that it likes best.
fn subscribed_topics(member: &ClassicGroupMember) -> Vec<Arc<str>> {
    let subscription = member
        .protocols
        .first()
        .and_then(|(_, subscription)| decode_subscription(subscription.clone()));
    let mut topics: Vec<Arc<str>> = subscription
        .into_iter()
        .flat_map(|subscription| subscription.topics)
        .map(Arc::from)
        .collect();
    topics.sort();
    topics
}

fn classic_snapshot(shard: &GroupShard, group: &ClassicGroup) -> GroupSnapshot {
    let is_consumers = group.protocol_type().is_some_and(|kind| **kind == *CONSUMER_PROTOCOL_TYPE);
    GroupSnapshot {
        group: Arc::clone(group.id()),
        partition: shard.id().partition,
        state: group.state(),
        state_ends_at: group.state_ends_at(),
        consumer: None,
        protocol_type: group.protocol_type().cloned(),
        protocol: group.protocol().cloned(),
        generation: group.generation(),
        leader: group.leader().cloned(),
        members: group
            .members()
            .map(|member| classic_member_snapshot(member, is_consumers))
            .collect(),
        offsets: shard
            .committed_image()
            .group(group.id())
            .map(|image| image.offsets.clone())
            .unwrap_or_default(),
        rebalances: group.recent_rebalances().cloned().collect(),
    }
}

fn classic_member_snapshot(member: &ClassicGroupMember, is_consumers: bool) -> GroupMemberSnapshot {
    GroupMemberSnapshot {
        member: Arc::clone(&member.id),
        instance: member.instance.clone(),
        client_id: Arc::clone(&member.client_id),
        host: Arc::clone(&member.client_host),
        subscribes: if is_consumers { subscribed_topics(member) } else { Vec::new() },
        rebalance_timeout_ms: member.rebalance_timeout_ms,
        expires_at: if member.has_waiting_request() { None } else { member.expires_at },
        session_timeout_ms: member.session_timeout_ms,
        owns: if is_consumers {
            decode_assignment(member.assignment.clone()).unwrap_or_default()
        } else {
            Vec::new()
        },
        progress: None,
        tasks: Vec::new(),
    }
}
