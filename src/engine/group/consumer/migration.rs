//! Converts a classic group to a consumer group when the first member with the consumer protocol
//! joins, and back when the last one leaves (KIP-848, `group.consumer.migration.policy`). Between
//! these, a consumer group has members with both protocols.
//!
//! Invariant: members keep their partitions. The records of both groups change in one append.

use crate::group::classic::{CONSUMER_PROTOCOL_TYPE, ClassicGroup};
use crate::group::consumer::classic_conversion::{read_assignment, to_topic_ids, write_assignment};
use crate::group::consumer::image::ConsumerGroupImage;
use crate::group::consumer::record::{
    ClassicMemberMetadata, ConsumerGroupMember, ConsumerGroupRecord, ConsumerMemberAssignment,
    GroupEpoch, MemberReconciliationState, iter_partitions,
};
use crate::group::consumer::update::{ConsumerGroupUpdater, GroupCoordinatorError};
use crate::group::member::ClassicGroupMember;
use crate::group::record::{ClassicGroupMemberRecord, ClassicGroupMetadata, GroupRecord};
use bytes::Bytes;
use kafkarium_base::config::{ClusterConfig, GroupMigrationPolicy};
use kafkarium_protocol::consumer_protocol::{decode_subscription, has_user_data};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::TopicId;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The assignors of Kafka's clients.
const ASSIGNORS: [&str; 4] = ["range", "roundrobin", "sticky", "cooperative-sticky"];

/// Checks whether a classic group with members may become a consumer group.
///
/// # Errors
/// `GROUP_ID_NOT_FOUND`: no consumer group has that name.
pub(crate) fn check_upgrade(
    group: &ClassicGroup,
    config: &ClusterConfig,
) -> Result<(), GroupCoordinatorError> {
    let policy = config.group_consumer_migration_policy;
    let is_allowed =
        matches!(policy, GroupMigrationPolicy::Bidirectional | GroupMigrationPolicy::Upgrade)
            && group.protocol_type().is_some_and(|kind| **kind == *CONSUMER_PROTOCOL_TYPE)
            && group.members().count() <= config.group_consumer_max_size;
    if is_allowed {
        return Ok(());
    }
    Err(GroupCoordinatorError::new(
        ErrorCode::GroupIdNotFound,
        format!("Group {} is not a consumer group.", group.id()),
    ))
}

/// Converts a classic group. Its members keep their partitions in the consumer group.
///
/// # Errors
/// `GROUP_ID_NOT_FOUND` if a member's subscription cannot be read, or if a custom assignor gave it
/// data, which the coordinator's assignors ignore (`ConsumerGroup.fromClassicGroup`).
pub(crate) fn upgrade(
    update: &mut ConsumerGroupUpdater,
    group: &ClassicGroup,
) -> Result<(), GroupCoordinatorError> {
    // librdkafka sends data with `cooperative-sticky`, too.
    let is_custom = group.protocol().is_none_or(|name| !ASSIGNORS.contains(&&**name));
    if is_custom && group.members().any(|member| has_user_data(member.assignment.clone())) {
        let message = format!(
            "Cannot upgrade the classic group {} to consumer group because its members use a \
             custom assignor. Switch them to one of Kafka's first.",
            group.id()
        );
        return Err(GroupCoordinatorError::new(ErrorCode::GroupIdNotFound, message));
    }

    update.delete_classic_group();
    let epoch = group.generation();
    update.push_record(ConsumerGroupRecord::Epoch(Some(GroupEpoch { epoch, metadata_hash: 0 })));

    // A partition that is in any member's assignment must not get a second owner below.
    let assignments =
        group.members().map(|member| read_assignment(&member.assignment, update.env().metadata));
    let mut taken: BTreeSet<(TopicId, i32)> = assignments
        .flat_map(|assignments| iter_partitions(&assignments).collect::<Vec<_>>())
        .collect();
    for member in group.members() {
        let metadata = group
            .protocol()
            .map(|protocol| member.protocol_metadata(protocol))
            .filter(|metadata| !metadata.is_empty());
        let metadata = metadata
            .or_else(|| member.protocols.first().map(|(_, metadata)| metadata.clone()))
            .unwrap_or_default();
        let subscription = decode_subscription(metadata).ok_or_else(|| {
            let message = format!(
                "Cannot upgrade the classic group {} to consumer group because the embedded \
                 consumer protocol is malformed.",
                group.id()
            );
            GroupCoordinatorError::new(ErrorCode::GroupIdNotFound, message)
        })?;

        let mut assigned = read_assignment(&member.assignment, update.env().metadata);
        // A cooperative member reads the partitions that it owned until it rejoins, whatever its
        // new assignment is.
        for (topic, number) in
            iter_partitions(&to_topic_ids(&subscription.owned, update.env().metadata))
        {
            if taken.insert((topic, number)) {
                assigned.entry(topic).or_default().insert(number);
            }
        }

        let current = ConsumerMemberAssignment {
            epoch,
            previous_epoch: epoch,
            state: MemberReconciliationState::Stable,
            assignment_epochs: iter_partitions(&assigned)
                .map(|partition| (partition, epoch))
                .collect(),
            assigned: assigned.clone(),
            ..ConsumerMemberAssignment::default()
        };
        let converted = ConsumerGroupMember {
            instance: member.instance.clone(),
            rack: None,
            client_id: Arc::clone(&member.client_id),
            client_host: Arc::clone(&member.client_host),
            topics: subscription.topics.iter().map(|topic| Arc::from(topic.as_str())).collect(),
            regex: None,
            rebalance_timeout_ms: clamp_to_i32(member.rebalance_timeout_ms),
            assignor: None,
            classic: Some(classic_member_metadata(member)),
        };

        update.push_record(ConsumerGroupRecord::Member(Arc::clone(&member.id), Some(converted)));
        update.push_record(ConsumerGroupRecord::Target(Arc::clone(&member.id), Some(assigned)));
        update.push_record(ConsumerGroupRecord::Current(Arc::clone(&member.id), Some(current)));
    }
    update.push_record(ConsumerGroupRecord::TargetEpoch(Some(epoch)));
    Ok(())
}

fn clamp_to_i32(milliseconds: u64) -> i32 {
    i32::try_from(milliseconds).unwrap_or(i32::MAX)
}

fn classic_member_metadata(member: &ClassicGroupMember) -> ClassicMemberMetadata {
    ClassicMemberMetadata {
        session_timeout_ms: clamp_to_i32(member.session_timeout_ms),
        protocols: member.protocols.clone(),
    }
}

/// Whether a consumer group becomes a classic one without some of its members: others are left, and
/// all of them use the classic protocol.
pub(crate) fn should_downgrade(
    image: &ConsumerGroupImage,
    without: &[Arc<str>],
    config: &ClusterConfig,
) -> bool {
    let policy = config.group_consumer_migration_policy;
    let mut left = image.members().filter(|(id, _)| !without.contains(id)).peekable();
    let is_allowed =
        matches!(policy, GroupMigrationPolicy::Bidirectional | GroupMigrationPolicy::Downgrade);
    is_allowed
        && left.peek().is_some()
        && image.member_count() - without.len() <= config.group_max_size
        && left.all(|(_, member)| member.classic.is_some())
}

/// The records that convert a consumer group to a classic group of the remaining members.
pub(crate) fn downgrade_records(
    group: &Arc<str>,
    update: ConsumerGroupUpdater,
    without: &[Arc<str>],
) -> Vec<GroupRecord> {
    let image = update.image().clone();
    let env = update.env();
    let mut records = update.into_records();
    let consumer = |record| GroupRecord::Consumer { group: Arc::clone(group), record };
    records.extend(image.tombstones().into_iter().map(consumer));

    let remaining: Vec<(&Arc<str>, &ConsumerGroupMember, &ClassicMemberMetadata)> = image
        .members()
        .filter(|(id, _)| !without.contains(id))
        .filter_map(|(id, member)| Some((id, &**member, member.classic.as_ref()?)))
        .collect();
    let protocol = common_protocol(&remaining);
    let members = remaining.iter().map(|(id, member, classic)| {
        let supported = classic.protocols.iter().find(|(name, _)| Some(name) == protocol.as_ref());
        ClassicGroupMemberRecord {
            member: Arc::clone(id),
            instance: member.instance.clone(),
            client_id: Arc::clone(&member.client_id),
            client_host: Arc::clone(&member.client_host),
            rebalance_timeout_ms: member.rebalance_timeout_ms,
            session_timeout_ms: classic.session_timeout_ms,
            subscription: supported.map(|(_, metadata)| metadata.clone()).unwrap_or_default(),
            assignment: write_assignment(&image.current_assignment(id).assigned, env.metadata),
        }
    });

    let value = ClassicGroupMetadata {
        protocol_type: Arc::from(CONSUMER_PROTOCOL_TYPE),
        generation: image.epoch(),
        protocol: protocol.clone(),
        leader: remaining.first().map(|(id, _, _)| Arc::clone(id)),
        state_since_ms: Some(env.wall_ms),
        members: members.collect(),
    };
    records.push(GroupRecord::Group { group: Arc::clone(group), value: Some(value) });
    records
}

/// The first protocol of the first member that all members support.
fn common_protocol(
    members: &[(&Arc<str>, &ConsumerGroupMember, &ClassicMemberMetadata)],
) -> Option<Arc<str>> {
    let supports = |classic: &ClassicMemberMetadata, name: &Arc<str>| {
        classic.protocols.iter().any(|(other, _)| other == name)
    };
    let (_, _, first) = members.first()?;
    let names = first.protocols.iter().map(|(name, _): &(Arc<str>, Bytes)| name);
    names
        .into_iter()
        .find(|name| members.iter().all(|(_, _, classic)| supports(classic, name)))
        .cloned()
}
