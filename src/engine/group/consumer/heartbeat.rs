//! ConsumerGroupHeartbeat as a decision (KIP-848; Kafka's
//! `GroupMetadataManager.consumerGroupHeartbeat`): a member joins, reports its subscription and its
//! partitions, and leaves.
//!
//! Invariants: a request with another epoch than the member's is fenced, unless it joins or leaves,
//! or the last response was lost. A heartbeat replaces a static member only if that member has left
//! or uses the classic protocol.
//!
//! Deviation from Kafka: a member that sends a heartbeat before it has taken over its new
//! partitions has not revoked them (`is_acquiring`).

use crate::group::consumer::image::{ConsumerGroupImage, STATIC_LEAVE_EPOCH};
use crate::group::consumer::reconcile::difference;
use crate::group::consumer::record::{
    ConsumerGroupMember, ConsumerGroupRecord, ConsumerMemberAssignment, MemberReconciliationState,
    PartitionSet, iter_partitions,
};
use crate::group::consumer::update::{
    ConsumerGroupUpdater, ConsumerHeartbeat, GroupCoordinatorError,
};
use kafkarium_protocol::error::ErrorCode;
use std::sync::Arc;

/// The epoch of a member that leaves for good.
pub(crate) const LEAVE_EPOCH: i32 = -1;

/// The content of a heartbeat response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ConsumerHeartbeatResult {
    pub epoch: i32,
    /// Its new assignment, if that has changed.
    pub assignment: Option<PartitionSet>,
    /// Its state in the coordinator.
    pub current: ConsumerMemberAssignment,
    /// Whether its state has changed.
    pub has_state_changed: bool,
    /// Whether it has not taken over its assignment yet, so that its next step has to wait.
    pub is_acquiring: bool,
}

/// A member joins or sends a heartbeat. `has_waited`: its last heartbeat came before it had taken
/// over its assignment.
///
/// # Errors
/// The error for the client.
pub(crate) fn handle_heartbeat(
    update: &mut ConsumerGroupUpdater,
    heartbeat: &ConsumerHeartbeat,
    has_new_topics: bool,
    has_waited: bool,
) -> Result<ConsumerHeartbeatResult, GroupCoordinatorError> {
    let config = update.env().config;
    let max_size = config.group_consumer_max_size;
    if heartbeat.epoch == 0
        && !update.image().has_capacity_for(
            &heartbeat.member,
            heartbeat.instance.as_deref(),
            max_size,
        )
    {
        let message =
            format!("The consumer group has reached its maximum capacity of {max_size} members.");
        return Err(GroupCoordinatorError::new(ErrorCode::GroupMaxSizeReached, message));
    }
    validate_member(update, heartbeat)?;

    let before = update.image().current_assignment(&heartbeat.member);
    let has_changed =
        update.update_member(&heartbeat.member, updated_member(update.image(), heartbeat));
    if has_changed || has_new_topics {
        update.refresh_subscriptions(has_changed, Some(heartbeat))?;
    }
    update.update_target_assignment();

    let is_acquiring = !has_waited
        && heartbeat.acknowledged_partitions().is_some_and(|owned| {
            let target = update.image().target_assignment(&heartbeat.member);
            is_assignment_unacknowledged(&before, &target, owned)
        });
    let current = if is_acquiring {
        before.clone()
    } else {
        update.reconcile_member(&heartbeat.member, heartbeat.owned.as_ref())
    };

    let sends_assignment =
        heartbeat.epoch == 0 || heartbeat.has_all_fields() || current.assigned != before.assigned;
    let assignment = sends_assignment.then(|| current.assigned.clone());
    let has_state_changed = current != before;
    Ok(ConsumerHeartbeatResult {
        epoch: current.epoch,
        assignment,
        current,
        has_state_changed,
        is_acquiring,
    })
}

/// Whether partitions to revoke are missing only because the member has not taken them over yet.
/// The Java client first acknowledges the partitions whose topic names it knows, maybe none. It
/// takes over the others when it has the names. Kafka's coordinator considers them revoked by then,
/// so that for a moment two members read them.
fn is_assignment_unacknowledged(
    current: &ConsumerMemberAssignment,
    target: &PartitionSet,
    owned: &PartitionSet,
) -> bool {
    let to_revoke = difference(&current.assigned, target);
    current.state != MemberReconciliationState::UnrevokedPartitions
        && difference(&to_revoke, owned) == to_revoke
        && !to_revoke.is_empty()
}

/// Checks a member's id and epoch. A static member may replace one that has left.
fn validate_member(
    update: &mut ConsumerGroupUpdater,
    heartbeat: &ConsumerHeartbeat,
) -> Result<(), GroupCoordinatorError> {
    let joins = heartbeat.epoch == 0;
    let Some(instance) = &heartbeat.instance else {
        if joins {
            return Ok(());
        }
        if update.image().member(&heartbeat.member).is_none() {
            return Err(unknown_member_error(&heartbeat.member));
        }
        return check_epoch(
            &update.image().current_assignment(&heartbeat.member),
            heartbeat.epoch,
            heartbeat.owned.as_ref(),
        );
    };

    let holder = update.image().static_member_id(instance).cloned();
    match holder {
        None if joins => Ok(()),
        None => Err(unknown_instance_error(instance)),
        Some(holder) if holder == heartbeat.member && joins => Ok(()),
        Some(holder) if joins => {
            let is_classic =
                update.image().member(&holder).is_some_and(|member| member.classic.is_some());
            if !is_classic && !may_be_replaced(&update.image().current_assignment(&holder)) {
                return Err(unreleased_instance_error(&holder, &heartbeat.member, instance));
            }
            update.replace_static_member(&holder, &heartbeat.member);
            Ok(())
        }
        Some(holder) => {
            check_instance_owner(&holder, &heartbeat.member, instance)?;
            check_epoch(
                &update.image().current_assignment(&holder),
                heartbeat.epoch,
                heartbeat.owned.as_ref(),
            )
        }
    }
}

/// A static member can be replaced only after it has left temporarily.
fn may_be_replaced(holder: &ConsumerMemberAssignment) -> bool {
    holder.epoch == STATIC_LEAVE_EPOCH
}

fn unknown_member_error(member: &str) -> GroupCoordinatorError {
    GroupCoordinatorError::new(
        ErrorCode::UnknownMemberId,
        format!("Member {member} is not a member of the group."),
    )
}

pub(in crate::group) fn unreleased_instance_error(
    holder: &str,
    member: &str,
    instance: &str,
) -> GroupCoordinatorError {
    let message = format!(
        "Static member {member} with instance id {instance} cannot join the group because the \
         instance id is owned by {holder} member."
    );
    GroupCoordinatorError::new(ErrorCode::UnreleasedInstanceId, message)
}

pub(in crate::group) fn unknown_instance_error(instance: &str) -> GroupCoordinatorError {
    GroupCoordinatorError::new(
        ErrorCode::UnknownMemberId,
        format!("Instance id {instance} is unknown."),
    )
}

pub(in crate::group) fn check_instance_owner(
    holder: &Arc<str>,
    member: &Arc<str>,
    instance: &str,
) -> Result<(), GroupCoordinatorError> {
    if holder == member {
        return Ok(());
    }
    let message = format!(
        "Static member {member} with instance id {instance} was fenced by member {holder}."
    );
    Err(GroupCoordinatorError::new(ErrorCode::FencedInstanceId, message))
}

/// Checks a member's epoch. The previous epoch is valid if all owned partitions are still assigned:
/// then the response with the new epoch was lost.
fn check_epoch(
    current: &ConsumerMemberAssignment,
    epoch: i32,
    owned: Option<&PartitionSet>,
) -> Result<(), GroupCoordinatorError> {
    let fenced = |which| Err(fenced_epoch_error(which, epoch, current.epoch));

    if epoch > current.epoch {
        return fenced("greater");
    }
    let has_lost_response = || {
        epoch == current.previous_epoch
            && owned.is_some_and(|owned| difference(owned, &current.assigned).is_empty())
    };
    if epoch < current.epoch && !has_lost_response() {
        return fenced("smaller");
    }
    Ok(())
}

fn fenced_epoch_error(which: &str, epoch: i32, known_epoch: i32) -> GroupCoordinatorError {
    let message = format!(
        "The consumer group member has a {which} member epoch ({epoch}) than the one known by the \
         group coordinator ({known_epoch}). The member must abandon all its partitions and rejoin."
    );
    GroupCoordinatorError::new(ErrorCode::FencedMemberEpoch, message)
}

/// The member with the changes of a heartbeat.
fn updated_member(
    image: &ConsumerGroupImage,
    heartbeat: &ConsumerHeartbeat,
) -> ConsumerGroupMember {
    let mut member =
        image.member(&heartbeat.member).map(|member| (**member).clone()).unwrap_or_default();
    if image.member(&heartbeat.member).is_none() {
        member.rebalance_timeout_ms = -1;
    }

    member.client_id = Arc::clone(&heartbeat.client_id);
    member.client_host = Arc::clone(&heartbeat.client_host);
    member.classic = None;

    // A field that the heartbeat omits is unchanged.
    if let Some(instance) = &heartbeat.instance {
        member.instance = Some(Arc::clone(instance));
    }
    if let Some(rack) = &heartbeat.rack {
        member.rack = Some(Arc::clone(rack));
    }
    if let Some(rebalance_timeout_ms) = heartbeat.rebalance_timeout_ms {
        member.rebalance_timeout_ms = rebalance_timeout_ms;
    }
    if let Some(topics) = &heartbeat.topics {
        member.topics.clone_from(topics);
    }
    if let Some(regex) = &heartbeat.regex {
        member.regex = Some(Arc::clone(regex)).filter(|regex| !regex.is_empty());
    }
    if let Some(assignor) = &heartbeat.assignor {
        member.assignor = Some(Arc::clone(assignor));
    }
    member
}

/// The member that a request to leave means.
///
/// # Errors
/// `UNKNOWN_MEMBER_ID` or `FENCED_INSTANCE_ID`.
pub(crate) fn find_leaving_member_id(
    image: &ConsumerGroupImage,
    heartbeat: &ConsumerHeartbeat,
) -> Result<Arc<str>, GroupCoordinatorError> {
    match &heartbeat.instance {
        None if image.member(&heartbeat.member).is_some() => Ok(Arc::clone(&heartbeat.member)),
        None => Err(unknown_member_error(&heartbeat.member)),
        Some(instance) => {
            let holder =
                image.static_member_id(instance).ok_or_else(|| unknown_instance_error(instance))?;
            check_instance_owner(holder, &heartbeat.member, instance)?;
            Ok(Arc::clone(holder))
        }
    }
}

/// A static member leaves temporarily: it keeps its partitions until its session expires.
pub(crate) fn leave_temporarily(update: &mut ConsumerGroupUpdater, id: &Arc<str>) {
    let current = update.image().current_assignment(id);
    // When it rejoins it may commit with any epoch, so its partitions count as assigned since
    // epoch 0.
    let assignment_epochs =
        iter_partitions(&current.assigned).map(|partition| (partition, 0)).collect();
    let current = ConsumerMemberAssignment {
        epoch: STATIC_LEAVE_EPOCH,
        pending_revocation: PartitionSet::new(),
        assignment_epochs,
        ..current
    };
    update.push_record(ConsumerGroupRecord::Current(Arc::clone(id), Some(current)));
}

/// Removes members and their assignments, and raises the group epoch.
pub(crate) fn fence_members(update: &mut ConsumerGroupUpdater, ids: &[Arc<str>]) {
    for id in ids {
        update.remove_member(id);
    }
    // This cannot fail: the remaining expressions were valid when members sent them.
    let _ = update.refresh_subscriptions(true, None);
}
