//! Members of a consumer group that use the classic protocol, after an upgrade or before a
//! downgrade (KIP-848; Kafka's `classicGroupJoinToConsumerGroup` and similar methods). Their
//! generation is their epoch. They join again whenever a member with the consumer protocol would
//! get a new assignment.

use crate::group::classic::CONSUMER_PROTOCOL_TYPE;
use crate::group::consumer::classic_conversion::to_topic_ids;
use crate::group::consumer::image::ConsumerGroupImage;
use crate::group::consumer::record::{
    ClassicMemberMetadata, ConsumerGroupMember, ConsumerMemberAssignment, MemberReconciliationState,
};
use crate::group::consumer::update::ConsumerGroupUpdater;
use crate::group::member::JoinGroupParams;
use crate::group::session::SyncGroupParams;
use kafkarium_base::config::ClusterConfig;
use kafkarium_protocol::consumer_protocol::{ConsumerSubscription, decode_subscription};
use kafkarium_protocol::error::ErrorCode;
use std::sync::Arc;

/// From this version on, a client gets a member id before it joins (KIP-394).
const MEMBER_ID_REQUIRED_FROM: i16 = 4;

/// Checks whether a client may join with its protocols, and returns its subscription.
///
/// # Errors
/// `GROUP_MAX_SIZE_REACHED`, `INCONSISTENT_GROUP_PROTOCOL` or `MEMBER_ID_REQUIRED`.
pub(crate) fn check_join(
    image: &ConsumerGroupImage,
    join: &JoinGroupParams,
    config: &ClusterConfig,
) -> Result<ConsumerSubscription, ErrorCode> {
    let max_size = config.group_consumer_max_size;
    if !image.has_capacity_for(&join.member, join.instance.as_deref(), max_size) {
        return Err(ErrorCode::GroupMaxSizeReached);
    }

    let others = || image.members().filter_map(|(_, member)| member.classic.as_ref());
    let all_support = |name: &Arc<str>| {
        others().all(|classic| classic.protocols.iter().any(|(other, _)| other == name))
    };
    if *join.protocol_type != *CONSUMER_PROTOCOL_TYPE
        || !join.protocols.iter().any(|(name, _)| all_support(name))
    {
        return Err(ErrorCode::InconsistentGroupProtocol);
    }

    if join.member.is_empty()
        && join.instance.is_none()
        && join.request.version >= MEMBER_ID_REQUIRED_FROM
    {
        return Err(ErrorCode::MemberIdRequired);
    }

    let first = join.protocols.first().ok_or(ErrorCode::InconsistentGroupProtocol)?;
    decode_subscription(first.1.clone()).ok_or(ErrorCode::InconsistentGroupProtocol)
}

/// A member joins or rejoins, with `id` as its new id.
///
/// # Errors
/// `UNKNOWN_MEMBER_ID`, `FENCED_INSTANCE_ID`, or the error of a regular expression in the group.
pub(crate) fn join(
    update: &mut ConsumerGroupUpdater,
    id: &Arc<str>,
    join: &JoinGroupParams,
    subscription: &ConsumerSubscription,
    has_new_topics: bool,
) -> Result<ConsumerMemberAssignment, ErrorCode> {
    if let Some(instance) = &join.instance {
        match update.image().static_member_id(instance).cloned() {
            Some(holder) if join.member.is_empty() => update.replace_static_member(&holder, id),
            Some(holder) if holder != *id => return Err(ErrorCode::FencedInstanceId),
            None if !join.member.is_empty() => return Err(ErrorCode::UnknownMemberId),
            _ => {}
        }
    }

    let clamp = |milliseconds: u64| i32::try_from(milliseconds).unwrap_or(i32::MAX);
    let member = ConsumerGroupMember {
        instance: join.instance.clone(),
        rack: None,
        client_id: Arc::clone(&join.client_id),
        client_host: Arc::clone(&join.client_host),
        topics: subscription.topics.iter().map(|topic| Arc::from(topic.as_str())).collect(),
        regex: None,
        rebalance_timeout_ms: clamp(join.rebalance_timeout_ms),
        assignor: None,
        classic: Some(ClassicMemberMetadata {
            session_timeout_ms: clamp(join.session_timeout_ms),
            protocols: join.protocols.clone(),
        }),
    };

    let has_changed = update.update_member(id, member);
    if has_changed || has_new_topics {
        update.refresh_subscriptions(has_changed, None).map_err(|rejection| rejection.error)?;
    }
    update.update_target_assignment();
    let owned = to_topic_ids(&subscription.owned, update.env().metadata);
    Ok(update.reconcile_member(id, Some(&owned)))
}

/// The member that sends a request of the classic protocol.
///
/// # Errors
/// `UNKNOWN_MEMBER_ID`, also for a member of the consumer protocol, `FENCED_INSTANCE_ID` or
/// `ILLEGAL_GENERATION`.
pub(crate) fn find_classic_member<'a>(
    image: &'a ConsumerGroupImage,
    id: &str,
    instance: Option<&str>,
    generation: i32,
) -> Result<(&'a ConsumerGroupMember, &'a ClassicMemberMetadata), ErrorCode> {
    let member = find_member(image, id, instance)?;
    let found = (member, member.classic.as_ref().ok_or(ErrorCode::UnknownMemberId)?);
    if image.member_epoch(id) == generation { Ok(found) } else { Err(ErrorCode::IllegalGeneration) }
}

/// A member of either protocol by its id, and its `group.instance.id` if that is given.
///
/// # Errors
/// `UNKNOWN_MEMBER_ID` or `FENCED_INSTANCE_ID`.
pub(crate) fn find_member<'a>(
    image: &'a ConsumerGroupImage,
    id: &str,
    instance: Option<&str>,
) -> Result<&'a ConsumerGroupMember, ErrorCode> {
    if let Some(instance) = instance {
        let holder = image.static_member_id(instance).ok_or(ErrorCode::UnknownMemberId)?;
        if **holder != *id {
            return Err(ErrorCode::FencedInstanceId);
        }
    }
    image.member(id).map(|member| &**member).ok_or(ErrorCode::UnknownMemberId)
}

/// Checks the protocol in a member's SyncGroup against the chosen one.
///
/// # Errors
/// `INCONSISTENT_GROUP_PROTOCOL`.
pub(crate) fn check_sync_protocol(
    classic: &ClassicMemberMetadata,
    sync: &SyncGroupParams,
) -> Result<(), ErrorCode> {
    let chosen = classic.protocols.first().map(|(name, _)| name);
    let has_other_type =
        sync.protocol_type.as_deref().is_some_and(|kind| *kind != *CONSUMER_PROTOCOL_TYPE);
    let has_other_name = sync.protocol.is_some() && sync.protocol.as_ref() != chosen;
    if has_other_type || has_other_name {
        Err(ErrorCode::InconsistentGroupProtocol)
    } else {
        Ok(())
    }
}

/// Whether a member has to rejoin before SyncGroup. One that revokes partitions has already
/// rejoined.
pub(crate) fn must_rejoin_before_sync(image: &ConsumerGroupImage, id: &str) -> bool {
    let current = image.current_assignment(id);
    image.epoch() > current.epoch && current.state != MemberReconciliationState::UnrevokedPartitions
}

/// Whether a member has to rejoin: the group has changed, it has to revoke partitions, or awaited
/// ones are free.
pub(crate) fn must_rejoin(image: &ConsumerGroupImage, id: &str) -> bool {
    let current = image.current_assignment(id);

    current.epoch < image.epoch()
        || current.state == MemberReconciliationState::UnrevokedPartitions
        || (current.state == MemberReconciliationState::UnreleasedPartitions
            && !awaits_held_partitions(image, id, &current))
}

/// Whether another member still holds a partition of this member's target.
fn awaits_held_partitions(
    image: &ConsumerGroupImage,
    id: &str,
    current: &ConsumerMemberAssignment,
) -> bool {
    let missing = super::reconcile::difference(&image.target_assignment(id), &current.assigned);
    let mut partitions =
        missing.iter().flat_map(|(topic, numbers)| numbers.iter().map(|number| (*topic, *number)));
    partitions.any(|(topic, number)| image.partition_owner(topic, number).is_some())
}
