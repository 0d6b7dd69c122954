//! Committed offsets: checks commits and deletions, and finds expired offsets (Kafka's
//! `OffsetMetadataManager` and `ClassicGroup.validateOffsetCommit`). The shard executes the
//! decisions.

use crate::controller::image::MetadataImage;
use crate::group::classic::{CONSUMER_PROTOCOL_TYPE, ClassicGroup};
use crate::group::consumer::image::ConsumerGroupImage;
use crate::group::image::CoordinatorGroupImage;
use crate::group::record::{CommittedOffset, GroupRecord};
use crate::group::state::ClassicGroupState;
use crate::group::streams::image::StreamsGroupImage;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::TopicId;
use std::sync::Arc;

/// From this version on, OffsetCommit can return `GROUP_ID_NOT_FOUND`.
const NOT_FOUND_FROM: i16 = 9;

/// From this version on, OffsetCommit can contain a member epoch (KIP-848).
const MEMBER_EPOCHS_FROM: i16 = 9;

/// The member that commits offsets, as its request identifies it.
#[derive(Debug, Clone)]
pub struct CommittingMember {
    /// The member id; empty for a client outside the group.
    pub member: Arc<str>,
    /// Its `group.instance.id`, if it is a static member.
    pub instance: Option<Arc<str>>,
    /// Its generation or member epoch; negative for a client outside the group.
    pub generation: i32,
    /// The request's version.
    pub version: i16,
}

/// The rules of a classic group. If the group does not exist, only clients without a generation may
/// commit: administrators, and consumers that assign themselves partitions.
///
/// # Errors
/// `ILLEGAL_GENERATION`, `GROUP_ID_NOT_FOUND`, `UNKNOWN_MEMBER_ID`, `FENCED_INSTANCE_ID` or
/// `REBALANCE_IN_PROGRESS`.
pub(super) fn check_classic_commit(
    group: Option<&ClassicGroup>,
    committer: &CommittingMember,
) -> Result<(), ErrorCode> {
    let Some(group) = group else {
        return match committer.generation {
            generation if generation < 0 => Ok(()),
            _ if committer.version >= NOT_FOUND_FROM => Err(ErrorCode::GroupIdNotFound),
            _ => Err(ErrorCode::IllegalGeneration),
        };
    };

    if committer.generation < 0 && group.state() == ClassicGroupState::Empty {
        return Ok(());
    }
    if committer.generation < 0 && committer.member.is_empty() && committer.instance.is_none() {
        return Err(ErrorCode::UnknownMemberId);
    }
    group.check_member(&committer.member, committer.instance.as_deref())?;
    if committer.generation != group.generation() {
        return Err(ErrorCode::IllegalGeneration);
    }

    // The member has joined this generation but has no assignment yet, so it has to rejoin first.
    if group.state() == ClassicGroupState::CompletingRebalance {
        return Err(ErrorCode::RebalanceInProgress);
    }
    Ok(())
}

/// The rules for a commit in a transaction. The producer may also commit without being a member,
/// and while the group rebalances.
///
/// # Errors
/// `ILLEGAL_GENERATION`, `UNKNOWN_MEMBER_ID` or `FENCED_INSTANCE_ID`.
pub(super) fn check_transactional_commit(
    group: Option<&ClassicGroup>,
    committer: &CommittingMember,
) -> Result<(), ErrorCode> {
    let is_member =
        committer.generation >= 0 || !committer.member.is_empty() || committer.instance.is_some();
    match group {
        None if committer.generation < 0 => Ok(()),
        None => Err(ErrorCode::IllegalGeneration),
        Some(group) if committer.generation < 0 && group.state() == ClassicGroupState::Empty => {
            Ok(())
        }
        Some(_) if !is_member => Ok(()),
        Some(group) => {
            group.check_member(&committer.member, committer.instance.as_deref())?;
            if committer.generation == group.generation() {
                Ok(())
            } else {
                Err(ErrorCode::IllegalGeneration)
            }
        }
    }
}

/// Checks whether an administrator may delete a topic's offsets: no member may be subscribed to the
/// topic.
///
/// # Errors
/// `NON_EMPTY_GROUP` (for the whole request) or `GROUP_SUBSCRIBED_TO_TOPIC`.
pub(crate) fn validate_offset_delete(group: &ClassicGroup, topic: &str) -> Result<(), ErrorCode> {
    if group.state() == ClassicGroupState::Empty {
        return Ok(());
    }
    if group.protocol_type().is_none_or(|kind| **kind != *CONSUMER_PROTOCOL_TYPE) {
        return Err(ErrorCode::NonEmptyGroup);
    }
    if group.is_subscribed_to(topic) { Err(ErrorCode::GroupSubscribedToTopic) } else { Ok(()) }
}

/// Whether an offset was committed for a deleted topic, even if a new topic has the same name
/// (`OffsetMetadataManager.isMismatchedTopicId`).
pub(crate) fn has_mismatched_topic_id(
    image: &MetadataImage,
    topic: &str,
    offset: &CommittedOffset,
) -> bool {
    !offset.topic_id.is_none() && image.topic_ids.get(topic) != Some(&offset.topic_id)
}

/// The tombstone of an offset.
pub(crate) fn offset_tombstone(group: &Arc<str>, topic: &Arc<str>, partition: i32) -> GroupRecord {
    GroupRecord::Offset {
        group: Arc::clone(group),
        topic: Arc::clone(topic),
        partition,
        value: None,
    }
}

/// The tombstones of all state of a group.
pub(crate) fn group_tombstones(
    group: &Arc<str>,
    image: Option<&CoordinatorGroupImage>,
) -> Vec<GroupRecord> {
    let offsets = image.into_iter().flat_map(|image| &image.offsets);
    let mut records: Vec<GroupRecord> = offsets
        .flat_map(|(topic, partitions)| {
            partitions.keys().map(|partition| offset_tombstone(group, topic, *partition))
        })
        .collect();

    let consumer = image.map(|image| &image.consumer).filter(|consumer| consumer.exists());
    let of_consumer = |record| GroupRecord::Consumer { group: Arc::clone(group), record };
    let streams = image.map(|image| &image.streams).filter(|streams| streams.exists());
    let of_streams = |record| GroupRecord::Streams { group: Arc::clone(group), record };
    match (consumer, streams) {
        (Some(consumer), _) => records.extend(consumer.tombstones().into_iter().map(of_consumer)),
        (None, Some(streams)) => records.extend(streams.tombstones().into_iter().map(of_streams)),
        (None, None) => records.push(GroupRecord::Group { group: Arc::clone(group), value: None }),
    }
    records
}

/// Checks a commit to a consumer group (`ConsumerGroup.validateOffsetCommit`). Members commit with
/// their epoch, and members of the classic protocol with their generation. Clients outside the
/// group may commit while it is empty. With an older epoch, a member may commit for partitions that
/// it has had since then (KIP-1251). Transactions and generations do not allow that, because
/// another member may have read the partition meanwhile.
///
/// # Errors
/// `UNKNOWN_MEMBER_ID`, `UNSUPPORTED_VERSION`, `STALE_MEMBER_EPOCH` or `ILLEGAL_GENERATION`.
pub(super) fn check_consumer_commit(
    group: &ConsumerGroupImage,
    committer: &CommittingMember,
    is_transactional: bool,
    mut partitions: impl Iterator<Item = (TopicId, i32)>,
) -> Result<(), ErrorCode> {
    if committer.generation < 0 && group.member_count() == 0 {
        return Ok(());
    }
    let is_anonymous =
        committer.generation < 0 && committer.member.is_empty() && committer.instance.is_none();
    if is_transactional && is_anonymous {
        return Ok(());
    }

    let member = group.member(&committer.member).ok_or(ErrorCode::UnknownMemberId)?;
    let is_classic = member.classic.is_some();
    if !is_transactional && !is_classic && committer.version < MEMBER_EPOCHS_FROM {
        return Err(ErrorCode::UnsupportedVersion);
    }

    let epoch = group.member_epoch(&committer.member);
    let was_assigned = |partition| {
        group
            .partition_assignment_epoch(&committer.member, partition)
            .is_some_and(|assigned_in| assigned_in <= committer.generation)
    };
    let may_be_late = !is_classic && !is_transactional && committer.generation < epoch;
    if committer.generation == epoch || (may_be_late && partitions.all(was_assigned)) {
        return Ok(());
    }
    // Transactional requests only know generations.
    let is_stale = !is_classic && !is_transactional;
    Err(if is_stale { ErrorCode::StaleMemberEpoch } else { ErrorCode::IllegalGeneration })
}

/// The rules of a Streams group (`StreamsGroup.validateOffsetCommit`). A member commits with its
/// epoch. With an older one it may commit for tasks that it has had since then, also in a
/// transaction: a commit can cross the heartbeat that raises the epoch, and Kafka Streams abandons
/// all its tasks if a transactional commit fails.
///
/// # Errors
/// `UNKNOWN_MEMBER_ID`, `UNSUPPORTED_VERSION`, `STALE_MEMBER_EPOCH` or `ILLEGAL_GENERATION`.
pub(super) fn check_streams_commit<'a>(
    group: &StreamsGroupImage,
    committer: &CommittingMember,
    is_transactional: bool,
    mut partitions: impl Iterator<Item = (&'a str, i32)>,
) -> Result<(), ErrorCode> {
    let is_anonymous =
        committer.generation < 0 && committer.member.is_empty() && committer.instance.is_none();
    if committer.generation < 0
        && (group.members().len() == 0 || (is_transactional && is_anonymous))
    {
        return Ok(());
    }

    group.member(&committer.member).ok_or(ErrorCode::UnknownMemberId)?;
    if !is_transactional && committer.version < MEMBER_EPOCHS_FROM {
        return Err(ErrorCode::UnsupportedVersion);
    }

    let current = group.current_assignment(&committer.member);
    let was_assigned = |(topic, number)| {
        group
            .subtopologies_reading(topic)
            .filter_map(|id| current.assignment_epochs.get(&(Arc::from(id), number)))
            .any(|epoch| *epoch <= committer.generation)
    };
    if committer.generation == current.epoch
        || (committer.generation < current.epoch && partitions.all(was_assigned))
    {
        return Ok(());
    }
    Err(if is_transactional { ErrorCode::IllegalGeneration } else { ErrorCode::StaleMemberEpoch })
}

/// Checks whether a member may fetch its group's committed offsets (OffsetFetch from version 9 on).
/// A request without a member id may. A share group has no committed offsets, and responds as an
/// unknown group does.
///
/// # Errors
/// `UNKNOWN_MEMBER_ID`, `STALE_MEMBER_EPOCH` or `ILLEGAL_GENERATION`.
pub(crate) fn validate_fetch(
    group: &CoordinatorGroupImage,
    member: Option<&str>,
    epoch: i32,
) -> Result<(), ErrorCode> {
    let Some(member) = member.filter(|member| !member.is_empty() || epoch >= 0) else {
        return Ok(());
    };

    let (own_epoch, is_classic) = if group.consumer.exists() {
        let found = group.consumer.member(member).ok_or(ErrorCode::UnknownMemberId)?;
        (group.consumer.member_epoch(member), found.classic.is_some())
    } else if group.streams.exists() {
        group.streams.member(member).ok_or(ErrorCode::UnknownMemberId)?;
        (group.streams.current_assignment(member).epoch, false)
    } else {
        return Ok(());
    };

    match (own_epoch == epoch, is_classic) {
        (true, _) => Ok(()),
        (false, true) => Err(ErrorCode::IllegalGeneration),
        (false, false) => Err(ErrorCode::StaleMemberEpoch),
    }
}

/// The tombstones of a consumer group's expired state: offsets of topics without subscription,
/// counted from their commit, and the group itself when it has neither members nor offsets.
pub(crate) fn expired_consumer_tombstones(
    group: &Arc<str>,
    image: &CoordinatorGroupImage,
    wall_ms: i64,
    retention_ms: i64,
) -> Vec<GroupRecord> {
    let mut records = Vec::new();
    let mut is_any_left = false;
    for (topic, partitions) in &image.offsets {
        for (number, offset) in partitions {
            let is_expired = is_due(offset, offset.committed_at_ms, wall_ms, retention_ms)
                && !image.consumer.is_subscribed_to(topic)
                && !image.streams.is_subscribed_to(topic);
            if is_expired {
                records.push(offset_tombstone(group, topic, *number));
            } else {
                is_any_left = true;
            }
        }
    }

    if !is_any_left && image.consumer.member_count() == 0 && image.streams.members().len() == 0 {
        let of_streams = |record| GroupRecord::Streams { group: Arc::clone(group), record };
        if image.streams.exists() {
            records.extend(image.streams.tombstones().into_iter().map(of_streams));
        }
        if image.consumer.has_no_records() {
            return records;
        }
        let of_consumer = |record| GroupRecord::Consumer { group: Arc::clone(group), record };
        records.extend(image.consumer.tombstones().into_iter().map(of_consumer));
    }
    records
}

/// Whether an offset has reached its own expiry time, or else the retention since `since_ms`.
fn is_due(offset: &CommittedOffset, since_ms: i64, wall_ms: i64, retention_ms: i64) -> bool {
    match offset.expires_at_ms {
        Some(expires_at_ms) => wall_ms >= expires_at_ms,
        None => wall_ms.saturating_sub(since_ms) >= retention_ms,
    }
}

/// The tombstones of state that expired by `offsets.retention.minutes` (KIP-211). Offsets of an
/// empty group count from when it became empty, those of a group without members ever from their
/// commit, and those of topics without subscription too. A group with neither members nor offsets
/// is removed.
pub(crate) fn expired_classic_tombstones(
    group: &ClassicGroup,
    image: Option<&CoordinatorGroupImage>,
    wall_ms: i64,
    retention_ms: i64,
) -> Vec<GroupRecord> {
    let mut records = Vec::new();
    let mut is_any_left = false;
    for (topic, partitions) in image.into_iter().flat_map(|image| &image.offsets) {
        for (partition, offset) in partitions {
            let since_ms = retention_start_ms(group, topic, offset);
            if since_ms.is_some_and(|since_ms| is_due(offset, since_ms, wall_ms, retention_ms)) {
                records.push(offset_tombstone(group.id(), topic, *partition));
            } else {
                is_any_left = true;
            }
        }
    }

    if !is_any_left && group.state() == ClassicGroupState::Empty && group.has_no_pending_members() {
        records.push(GroupRecord::Group { group: Arc::clone(group.id()), value: None });
    }
    records
}

/// The time from which the retention of an offset counts, or `None` while the group may need it.
fn retention_start_ms(group: &ClassicGroup, topic: &str, offset: &CommittedOffset) -> Option<i64> {
    match (group.state(), group.protocol_type()) {
        (_, None) => Some(offset.committed_at_ms),
        (ClassicGroupState::Empty, Some(_)) => {
            Some(group.state_since_ms().unwrap_or(offset.committed_at_ms))
        }
        (ClassicGroupState::Stable, Some(kind)) if **kind == *CONSUMER_PROTOCOL_TYPE => {
            let is_unused = !group.subscribed_topics()?.contains(topic);
            is_unused.then_some(offset.committed_at_ms)
        }
        _ => None,
    }
}
