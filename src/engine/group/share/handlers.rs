//! The coordinator's loop for share groups: members join, send heartbeats, leave or time out.
//! Responses wait until they are committed (KIP-932).

use crate::coordinator::CoordinatorContext;
use crate::group::consumer::heartbeat::LEAVE_EPOCH;
use crate::group::consumer::record::PartitionSet;
use crate::group::consumer::timers::{InMemoryGroupState, MemberTimer};
use crate::group::consumer::update::GroupCoordinatorError;
use crate::group::shard::GroupShard;
use crate::group::share::image::ShareGroupImage;
use crate::group::share::update::{ShareGroupUpdater, ShareHeartbeat};
use crate::group::state::RebalanceStart;
use crate::group::{GroupOperationResult, GroupWriteFollowUp, ModernGroupKind};
use crate::io::{Ctx, RequestToken};
use crate::share::settings::share_group_config;
use kafka_protocol::messages::ShareGroupHeartbeatResponse;
use kafka_protocol::messages::share_group_heartbeat_response::{Assignment, TopicPartitions};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::messages::to_str_bytes;
use std::sync::Arc;

impl GroupShard {
    /// A share group with all appended changes.
    pub fn share_group(&self, id: &str) -> Option<&ShareGroupImage> {
        if !self.shares.contains_key(id) {
            return None;
        }
        self.appended.group(id).map(|group| &group.share)
    }

    /// The timers and rebalances of a share group.
    pub(crate) fn share_in_memory_state(&self, id: &str) -> Option<&InMemoryGroupState> {
        self.shares.get(id).map(|group| &group.timers)
    }

    pub(super) fn share_group_updater<'a>(
        &self,
        context: &CoordinatorContext<'a>,
        id: &Arc<str>,
    ) -> ShareGroupUpdater<'a> {
        let image = self.appended.group(id).map(|group| group.share.clone()).unwrap_or_default();
        ShareGroupUpdater::new(id, context.env.image, image)
    }

    /// Handles a ShareGroupHeartbeat.
    pub(crate) fn handle_share_heartbeat(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        id: &Arc<str>,
        heartbeat: &ShareHeartbeat,
        token: RequestToken,
    ) {
        let result = match heartbeat.epoch {
            LEAVE_EPOCH => self.on_share_leave(cx, context, id, heartbeat, token),
            _ => self.try_share_heartbeat(cx, context, id, heartbeat, token),
        };
        if let Err(error) = result {
            cx.respond(token, heartbeat_error_response(&error));
        }
    }

    /// Handles the heartbeat of a member that joins or stays: writes the group's changes, responds
    /// after their commit, and requests the states of new share partitions.
    fn try_share_heartbeat(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        id: &Arc<str>,
        heartbeat: &ShareHeartbeat,
        token: RequestToken,
    ) -> Result<(), GroupCoordinatorError> {
        let settings = share_group_config(context.env.image, context.env.config, id);
        let mut update = self.share_group_updater(context, id);
        if !self.shares.contains_key(id) {
            let is_taken = self.has_non_share_group(id);
            if is_taken || heartbeat.epoch != 0 {
                let reason = if is_taken { "is not a share group" } else { "not found" };
                return Err(GroupCoordinatorError::new(
                    ErrorCode::GroupIdNotFound,
                    format!("Group {id} {reason}."),
                ));
            }
            if self.classic_groups.contains_key(id) {
                update.delete_classic_group();
            }
        }

        let before = update.image().stability_status();
        let is_new = update.image().member(&heartbeat.member).is_none();
        let (current, sends_assignment) =
            update.handle_heartbeat(heartbeat, context.env.config.share.max_size)?;
        let missing = if self.is_initializing_share_states(id) {
            Vec::new()
        } else {
            update.mark_partitions_initializing()
        };
        let after = update.image().stability_status();
        let cause = if is_new {
            format!("{} joined", heartbeat.member)
        } else {
            "subscriptions or partitions have changed".to_owned()
        };

        let heartbeat_ms = i32::try_from(settings.heartbeat_interval_ms).unwrap_or(i32::MAX);
        let response = ShareGroupHeartbeatResponse::default()
            .with_member_id(Some(to_str_bytes(&heartbeat.member)))
            .with_member_epoch(current.epoch)
            .with_heartbeat_interval_ms(heartbeat_ms)
            .with_assignment(sends_assignment.then(|| assignment_to_wire(&current.assigned)));
        let outcome =
            GroupOperationResult::respond_after_commit(update.into_records(), token, response);
        self.apply_operation_result(
            cx,
            context,
            GroupOperationResult {
                events: after.change_events_from(before, id, &cause),
                ..outcome
            },
        );
        self.record_share_rebalance(cx, id, (before.epoch, after.epoch), cause);
        self.initialize_share_states(cx, context, id, missing);

        let is_in = self.has_member(ModernGroupKind::Share, id, &heartbeat.member);
        if is_in && let Some(group) = self.shares.get_mut(id) {
            group.timers.set_timer(
                &heartbeat.member,
                MemberTimer::Session,
                cx.now.plus_millis(settings.session_timeout_ms),
            );
        }
        self.reschedule_group_timer(id);
        Ok(())
    }

    /// Whether the name belongs to a group of another type.
    pub(super) fn has_non_share_group(&self, id: &str) -> bool {
        self.consumers.contains_key(id)
            || self.streams.contains_key(id)
            || self
                .classic_groups
                .get(id)
                .is_some_and(|group| group.members().next().is_some() || !self.has_no_offsets(id))
    }

    /// Whether a group has no committed offsets.
    fn has_no_offsets(&self, id: &str) -> bool {
        self.appended.group(id).is_none_or(|group| group.offsets.is_empty())
    }

    fn on_share_leave(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        id: &Arc<str>,
        heartbeat: &ShareHeartbeat,
        token: RequestToken,
    ) -> Result<(), GroupCoordinatorError> {
        let Some(image) = self.share_group(id) else {
            return Err(GroupCoordinatorError::new(
                ErrorCode::GroupIdNotFound,
                format!("Group {id} not found."),
            ));
        };
        if image.member(&heartbeat.member).is_none() {
            let message = format!("Member {} is not a member of the group.", heartbeat.member);
            return Err(GroupCoordinatorError::new(ErrorCode::UnknownMemberId, message));
        }

        let response = ShareGroupHeartbeatResponse::default()
            .with_member_id(Some(to_str_bytes(&heartbeat.member)))
            .with_member_epoch(LEAVE_EPOCH);
        let follow_ups = vec![GroupWriteFollowUp::Respond { token, response: response.into() }];
        let cause = format!("{} left", heartbeat.member);
        self.remove_share_members(
            cx,
            context,
            id,
            &[Arc::clone(&heartbeat.member)],
            &cause,
            follow_ups,
        );
        Ok(())
    }

    pub(in crate::group) fn remove_share_members(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        id: &Arc<str>,
        members: &[Arc<str>],
        cause: &str,
        follow_ups: Vec<GroupWriteFollowUp>,
    ) {
        let mut update = self.share_group_updater(context, id);
        let before = update.image().stability_status();
        update.remove_members(members);
        let after = update.image().stability_status();
        let records = update.into_records();
        let events = after.change_events_from(before, id, cause);

        self.apply_operation_result(
            cx,
            context,
            GroupOperationResult { records, follow_ups, events, ..GroupOperationResult::default() },
        );
        self.record_share_rebalance(cx, id, (before.epoch, after.epoch), cause.to_owned());
        self.cancel_removed_member_timers(ModernGroupKind::Share, id, members);
    }

    fn record_share_rebalance(
        &mut self,
        cx: &Ctx,
        id: &str,
        (before, after): (i32, i32),
        cause: String,
    ) {
        let is_written = self.share_group(id).is_some_and(|image| image.epoch() == after);
        if is_written
            && after > before
            && let Some(group) = self.shares.get_mut(id)
        {
            group.timers.record_rebalance(RebalanceStart { at: cx.now, generation: before, cause });
        }
    }
}

fn assignment_to_wire(partitions: &PartitionSet) -> Assignment {
    let topics = partitions.iter().map(|(topic, numbers)| {
        TopicPartitions::default()
            .with_topic_id(topic.0)
            .with_partitions(numbers.iter().copied().collect())
    });
    Assignment::default().with_topic_partitions(topics.collect())
}

/// The response to a rejected heartbeat.
pub(crate) fn heartbeat_error_response(
    error: &GroupCoordinatorError,
) -> ShareGroupHeartbeatResponse {
    let message = (!error.message.is_empty()).then(|| to_str_bytes(&error.message));
    ShareGroupHeartbeatResponse::default()
        .with_error_code(error.error.code())
        .with_error_message(message)
}
