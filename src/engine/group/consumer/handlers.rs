//! The coordinator's loop for consumer groups: requests and timers come in, decisions are appended
//! to the log, and responses wait until they are committed (KIP-848).

use crate::coordinator::CoordinatorContext;
use crate::group::classic::CONSUMER_PROTOCOL_TYPE;
use crate::group::consumer::heartbeat::{self, ConsumerHeartbeatResult, LEAVE_EPOCH};
use crate::group::consumer::image::{ConsumerGroupImage, STATIC_LEAVE_EPOCH};
use crate::group::consumer::record::{MemberReconciliationState, PartitionSet};
use crate::group::consumer::timers::{InMemoryGroupState, MemberTimer};
use crate::group::consumer::update::{
    ConsumerGroupUpdater, ConsumerHeartbeat, GroupCoordinatorError, GroupUpdateEnv,
};
use crate::group::consumer::{classic, classic_conversion, migration};
use crate::group::member::JoinGroupParams;
use crate::group::responses::{self, JoinGroupResult, join_error_response};
use crate::group::session::SyncGroupParams;
use crate::group::shard::GroupShard;
use crate::group::state::RebalanceStart;
use crate::group::{GroupOperationResult, GroupWriteFollowUp, ModernGroupKind};
use crate::io::{Ctx, RequestToken};
use bytes::Bytes;
use kafka_protocol::messages::consumer_group_heartbeat_response::{Assignment, TopicPartitions};
use kafka_protocol::messages::{
    ConsumerGroupHeartbeatResponse, LeaveGroupResponse, SyncGroupResponse,
};
use kafkarium_base::time::Instant;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::messages::to_str_bytes;
use std::borrow::Cow;
use std::sync::Arc;

impl GroupShard {
    /// A consumer group with all appended changes.
    pub fn consumer_group(&self, id: &str) -> Option<&ConsumerGroupImage> {
        if !self.consumers.contains_key(id) {
            return None;
        }
        self.appended.group(id).map(|group| &group.consumer)
    }

    /// The part of a consumer group's state that is not in its records.
    pub(crate) fn consumer_in_memory_state(&self, id: &str) -> Option<&InMemoryGroupState> {
        self.consumers.get(id)
    }

    fn consumer_group_updater<'a>(
        &'a self,
        cx: &Ctx,
        context: &CoordinatorContext<'a>,
        id: &Arc<str>,
    ) -> ConsumerGroupUpdater<'a> {
        let env = GroupUpdateEnv {
            config: context.env.config,
            metadata: context.env.image,
            wall_ms: cx.wall.0,
        };
        let image = match self.appended.group(id) {
            Some(group) => Cow::Borrowed(&group.consumer),
            None => Cow::Owned(ConsumerGroupImage::default()),
        };
        ConsumerGroupUpdater::new(id, env, image)
    }

    fn has_consumer_protocol_member(&self, id: &str) -> bool {
        let image = self.consumer_group(id);
        image.is_some_and(|image| image.members().any(|(_, member)| member.classic.is_none()))
    }

    fn has_metadata_changed(&self, context: &CoordinatorContext, id: &str) -> bool {
        self.consumers
            .get(id)
            .is_none_or(|group| group.has_metadata_changed(context.env.image.end_offset))
    }

    /// Handles a ConsumerGroupHeartbeat.
    pub(crate) fn handle_consumer_heartbeat(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        id: &Arc<str>,
        heartbeat: &ConsumerHeartbeat,
        token: RequestToken,
    ) {
        let result = match heartbeat.epoch {
            LEAVE_EPOCH | STATIC_LEAVE_EPOCH => {
                self.on_consumer_leave(cx, context, id, heartbeat, token)
            }
            _ => self.try_consumer_heartbeat(cx, context, id, heartbeat, token),
        };
        if let Err(error) = result {
            cx.respond(token, heartbeat_error_response(&error));
        }
    }

    /// Handles the heartbeat of a member that joins or stays: writes the group's changes, responds
    /// after their commit, and restarts the member's timers.
    fn try_consumer_heartbeat(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        id: &Arc<str>,
        heartbeat: &ConsumerHeartbeat,
        token: RequestToken,
    ) -> Result<(), GroupCoordinatorError> {
        let has_new_topics = self.has_metadata_changed(context, id);
        let mut update = self.consumer_group_updater(cx, context, id);
        let is_new = update.image().member(&heartbeat.member).is_none();
        if self.shares.contains_key(id) {
            let message = format!("Group {id} is not a consumer group.");
            return Err(GroupCoordinatorError::new(ErrorCode::GroupIdNotFound, message));
        }
        if !self.consumers.contains_key(id) {
            self.upgrade_or_delete_classic(&mut update, id, heartbeat)?;
        }

        let before = update.image().stability_status();
        let has_waited = self
            .consumers
            .get(id)
            .is_some_and(|group| group.is_assignment_unacknowledged(&heartbeat.member));
        let mut result =
            heartbeat::handle_heartbeat(&mut update, heartbeat, has_new_topics, has_waited)?;
        if self
            .consumers
            .get(id)
            .is_some_and(|group| group.has_reconnected(&heartbeat.member, heartbeat.connection))
        {
            // librdkafka waits one heartbeat interval for a response, and then repeats the request
            // unchanged on a new connection. Kafka sends an assignment only once, but its interval
            // is ten times ours.
            result.assignment = Some(result.current.assigned.clone());
        }

        let cause = match (is_new, has_new_topics) {
            (true, _) => format!("{} joined", heartbeat.member),
            (false, false) => format!("{} subscribes to something else", heartbeat.member),
            (false, true) => "subscriptions or topics have changed".to_owned(),
        };
        let after = update.image().stability_status();
        let response = heartbeat_response(context, id, heartbeat, &result);
        let mut outcome =
            GroupOperationResult::respond_after_commit(update.into_records(), token, response);
        outcome.events = after.change_events_from(before, id, &cause);
        if !outcome.records.is_empty()
            && let Some(waiting) = self.classic_groups.get_mut(id)
        {
            // The group becomes a consumer group: classic members with waiting requests have to
            // rejoin.
            waiting.fail_waiting_requests(ErrorCode::RebalanceInProgress, &mut outcome);
        }

        self.apply_operation_result(cx, context, outcome);
        self.record_epoch_change(
            cx,
            context,
            id,
            (before.epoch, after.epoch),
            cause,
            Some(heartbeat),
        );
        self.reset_member_timers(cx, context, id, heartbeat, &result);
        Ok(())
    }

    /// There is no consumer group yet: converts a classic group, or removes it if it is empty.
    fn upgrade_or_delete_classic(
        &self,
        update: &mut ConsumerGroupUpdater,
        id: &Arc<str>,
        heartbeat: &ConsumerHeartbeat,
    ) -> Result<(), GroupCoordinatorError> {
        let group = self.classic_groups.get(id);
        let is_streams = self.streams.contains_key(id);
        if heartbeat.epoch != 0 || is_streams {
            let reason =
                if group.is_some() || is_streams { "is not a consumer group" } else { "not found" };
            return Err(GroupCoordinatorError::new(
                ErrorCode::GroupIdNotFound,
                format!("Group {id} {reason}."),
            ));
        }

        match group {
            Some(group) if group.members().next().is_some() => {
                migration::check_upgrade(group, update.env().config)?;
                migration::upgrade(update, group)
            }
            Some(_) => {
                update.delete_classic_group();
                Ok(())
            }
            None => Ok(()),
        }
    }

    /// Sets a member's timers after a heartbeat.
    fn reset_member_timers(
        &mut self,
        cx: &Ctx,
        context: &CoordinatorContext,
        id: &Arc<str>,
        heartbeat: &ConsumerHeartbeat,
        result: &ConsumerHeartbeatResult,
    ) {
        let found =
            self.appended.group(id).and_then(|group| group.consumer.member(&heartbeat.member));
        let Some(member) = found.cloned() else { return };
        let Some(group) = self.consumers.get_mut(id) else { return };

        group.set_timer(
            &heartbeat.member,
            MemberTimer::Session,
            cx.now.plus_millis(context.consumer_group_timeouts(id).session_timeout_ms),
        );
        group.cancel_timer(&heartbeat.member, MemberTimer::Join);
        group.cancel_timer(&heartbeat.member, MemberTimer::Sync);
        group.set_connection(&heartbeat.member, heartbeat.connection);
        group.set_assignment_unacknowledged(&heartbeat.member, result.is_acquiring);

        if result.current.state == MemberReconciliationState::UnrevokedPartitions {
            let timeout_ms = u64::try_from(member.rebalance_timeout_ms).unwrap_or(0);
            if result.has_state_changed {
                // Each new revocation restarts the rebalance timeout.
                group.cancel_timer(&heartbeat.member, MemberTimer::Revocation);
            }
            group.set_timer_if_absent(
                &heartbeat.member,
                MemberTimer::Revocation,
                cx.now.plus_millis(timeout_ms),
            );
        } else {
            group.cancel_timer(&heartbeat.member, MemberTimer::Revocation);
        }
        self.reschedule_group_timer(id);
    }

    /// Handles the heartbeat of a member that leaves for good, or of a static member that leaves
    /// temporarily.
    fn on_consumer_leave(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        id: &Arc<str>,
        heartbeat: &ConsumerHeartbeat,
        token: RequestToken,
    ) -> Result<(), GroupCoordinatorError> {
        let Some(image) = self.consumer_group(id) else {
            return Err(GroupCoordinatorError::new(
                ErrorCode::GroupIdNotFound,
                format!("Group {id} not found."),
            ));
        };
        let member = heartbeat::find_leaving_member_id(image, heartbeat)?;

        let response = ConsumerGroupHeartbeatResponse::default()
            .with_member_id(Some(to_str_bytes(&heartbeat.member)))
            .with_member_epoch(heartbeat.epoch);
        let follow_ups = vec![GroupWriteFollowUp::Respond { token, response: response.into() }];

        if heartbeat.epoch == STATIC_LEAVE_EPOCH {
            // A static member keeps its partitions until its session expires.
            let mut update = self.consumer_group_updater(cx, context, id);
            heartbeat::leave_temporarily(&mut update, &member);
            let records = update.into_records();
            if let Some(group) = self.consumers.get_mut(id) {
                group.cancel_timer(&member, MemberTimer::Revocation);
            }
            self.apply_operation_result(
                cx,
                context,
                GroupOperationResult { records, follow_ups, ..GroupOperationResult::default() },
            );
        } else {
            let cause = format!("{member} left");
            self.remove_members(cx, context, id, &[member], &cause, follow_ups);
        }
        Ok(())
    }

    /// Removes members. The group becomes a classic one if only classic members are left.
    pub(in crate::group) fn remove_members(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        id: &Arc<str>,
        members: &[Arc<str>],
        cause: &str,
        follow_ups: Vec<GroupWriteFollowUp>,
    ) {
        let mut update = self.consumer_group_updater(cx, context, id);
        let before = update.image().stability_status();
        if migration::should_downgrade(update.image(), members, context.env.config) {
            let records = migration::downgrade_records(id, update, members);
            self.apply_operation_result(
                cx,
                context,
                GroupOperationResult { records, follow_ups, ..GroupOperationResult::default() },
            );
            let cause = format!("{cause}, the last member of the consumer protocol");
            self.with_classic_group(cx, context, id, |group, at, out| {
                group.prepare_rebalance(at, cause, out)
            });
            return;
        }

        heartbeat::fence_members(&mut update, members);
        let after = update.image().stability_status();
        let records = update.into_records();
        let events = after.change_events_from(before, id, cause);
        self.apply_operation_result(
            cx,
            context,
            GroupOperationResult { records, follow_ups, events, ..GroupOperationResult::default() },
        );
        self.record_epoch_change(
            cx,
            context,
            id,
            (before.epoch, after.epoch),
            cause.to_owned(),
            None,
        );
        self.cancel_removed_member_timers(ModernGroupKind::Consumer, id, members);
    }

    /// Records that the topics were checked and the group epoch changed. If the records could not
    /// be written, the next decision has to check the topics again.
    fn record_epoch_change(
        &mut self,
        cx: &Ctx,
        context: &CoordinatorContext,
        id: &str,
        (before, after): (i32, i32),
        cause: String,
        heartbeat: Option<&ConsumerHeartbeat>,
    ) {
        let is_written = self.consumer_group(id).is_some_and(|image| image.epoch() == after);
        if !is_written {
            return;
        }
        let Some(group) = self.consumers.get_mut(id) else { return };

        // With ACLs only a heartbeat resolves regular expressions, so the next one still has to.
        if heartbeat.is_some() || !context.env.config.has_authorizer {
            group.mark_topics_checked(context.env.image.end_offset);
        }
        if after > before {
            group.record_rebalance(RebalanceStart { at: cx.now, generation: before, cause });
        }
    }

    /// Handles a JoinGroup to a consumer group with members.
    pub(in crate::group) fn on_classic_join(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        id: &Arc<str>,
        join: &JoinGroupParams,
    ) {
        let has_new_topics = self.has_metadata_changed(context, id);
        let mut update = self.consumer_group_updater(cx, context, id);
        let before = update.image().stability_status();
        let member = if join.member.is_empty() { &join.new_member } else { &join.member };
        let is_new = update.image().member(member).is_none();
        let joined = classic::check_join(update.image(), join, context.env.config).and_then(
            |subscription| classic::join(&mut update, member, join, &subscription, has_new_topics),
        );
        let current = match joined {
            Ok(current) => current,
            Err(error) => {
                let member_id =
                    if error == ErrorCode::MemberIdRequired { member } else { &join.member };
                cx.respond(join.request.token, join_error_response(join.request, member_id, error));
                return;
            }
        };

        let response = responses::join_response(
            join.request,
            JoinGroupResult {
                generation: current.epoch,
                protocol_type: Some(CONSUMER_PROTOCOL_TYPE),
                protocol: join.protocols.first().map(|(name, _)| &**name),
                member,
                ..JoinGroupResult::default()
            },
        );

        if migration::should_downgrade(update.image(), &[], context.env.config)
            && self.has_consumer_protocol_member(id)
        {
            // A static member rejoined with the classic protocol, and was the last one with the
            // consumer protocol.
            let records = migration::downgrade_records(id, update, &[]);
            let follow_ups = vec![GroupWriteFollowUp::Respond {
                token: join.request.token,
                response: response.into(),
            }];
            self.apply_operation_result(
                cx,
                context,
                GroupOperationResult { records, follow_ups, ..GroupOperationResult::default() },
            );
            let cause =
                format!("{member} joined, and no member uses the consumer protocol any more");
            self.with_classic_group(cx, context, id, |group, at, out| {
                group.prepare_rebalance(at, cause, out)
            });
            return;
        }

        let after = update.image().stability_status();
        let cause = format!("{member} {}", if is_new { "joined" } else { "joined again" });
        let outcome = GroupOperationResult::respond_after_commit(
            update.into_records(),
            join.request.token,
            response,
        );
        self.apply_operation_result(
            cx,
            context,
            GroupOperationResult {
                events: after.change_events_from(before, id, &cause),
                ..outcome
            },
        );
        self.record_epoch_change(cx, context, id, (before.epoch, after.epoch), cause, None);

        if let Some(group) = self.consumers.get_mut(id) {
            group.cancel_timer(member, MemberTimer::Join);
            group.cancel_timer(member, MemberTimer::Revocation);
            group.set_timer(
                member,
                MemberTimer::Session,
                cx.now.plus_millis(join.session_timeout_ms),
            );
            group.set_timer(
                member,
                MemberTimer::Sync,
                cx.now.plus_millis(join.rebalance_timeout_ms),
            );
        }
        self.reschedule_group_timer(id);
    }

    /// Handles a SyncGroup to a consumer group.
    ///
    /// # Errors
    /// The error for the member; otherwise the response is sent.
    pub(crate) fn on_classic_sync(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        id: &Arc<str>,
        sync: &SyncGroupParams,
    ) -> Result<(), ErrorCode> {
        let image = self.consumer_group(id).ok_or(ErrorCode::UnknownMemberId)?;
        let (member, classic_member) = classic::find_classic_member(
            image,
            &sync.member,
            sync.instance.as_deref(),
            sync.generation,
        )?;
        classic::check_sync_protocol(classic_member, sync)?;
        let session = cx.now.plus_millis(non_negative_ms(classic_member.session_timeout_ms));

        if classic::must_rejoin_before_sync(image, &sync.member) {
            let until = cx.now.plus_millis(non_negative_ms(member.rebalance_timeout_ms));
            self.set_member_timer_if_absent(id, &sync.member, MemberTimer::Join, until);
            return Err(ErrorCode::RebalanceInProgress);
        }

        let assigned = image.current_assignment(&sync.member).assigned;
        let assignment = classic_conversion::write_assignment(&assigned, context.env.image);
        let response = responses::sync_response(
            sync.request.version,
            ErrorCode::None,
            sync.protocol_type.as_deref(),
            sync.protocol.as_deref(),
            assignment,
        );

        if let Some(group) = self.consumers.get_mut(id) {
            group.cancel_timer(&sync.member, MemberTimer::Sync);
            group.set_timer(&sync.member, MemberTimer::Session, session);
        }
        self.reschedule_group_timer(id);
        self.apply_operation_result(
            cx,
            context,
            GroupOperationResult::respond_after_commit(Vec::new(), sync.request.token, response),
        );
        Ok(())
    }

    /// Handles a Heartbeat to a consumer group.
    ///
    /// # Errors
    /// The error for the member.
    pub(crate) fn on_classic_heartbeat(
        &mut self,
        cx: &Ctx,
        id: &Arc<str>,
        member: &Arc<str>,
        instance: Option<&str>,
        generation: i32,
    ) -> Result<(), ErrorCode> {
        let image = self.consumer_group(id).ok_or(ErrorCode::UnknownMemberId)?;
        let (consumer_member, classic_member) =
            classic::find_classic_member(image, member, instance, generation)?;
        let session = cx.now.plus_millis(non_negative_ms(classic_member.session_timeout_ms));
        let until = cx.now.plus_millis(non_negative_ms(consumer_member.rebalance_timeout_ms));
        let must_rejoin = classic::must_rejoin(image, member);

        if let Some(group) = self.consumers.get_mut(id) {
            group.set_timer(member, MemberTimer::Session, session);
        }
        if must_rejoin {
            self.set_member_timer_if_absent(id, member, MemberTimer::Join, until);
        }
        self.reschedule_group_timer(id);
        if must_rejoin { Err(ErrorCode::RebalanceInProgress) } else { Ok(()) }
    }

    fn set_member_timer_if_absent(
        &mut self,
        id: &Arc<str>,
        member: &Arc<str>,
        timer: MemberTimer,
        until: Instant,
    ) {
        if let Some(group) = self.consumers.get_mut(id) {
            group.set_timer_if_absent(member, timer, until);
        }
        self.reschedule_group_timer(id);
    }

    /// Handles a LeaveGroup to a consumer group: each member's error, in order. The response waits
    /// for the commit.
    pub(crate) fn on_classic_leave(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        id: &Arc<str>,
        members: &[(Arc<str>, Option<Arc<str>>)],
        build_response: impl FnOnce(&[ErrorCode]) -> (RequestToken, LeaveGroupResponse),
    ) {
        let mut removed: Vec<Arc<str>> = Vec::new();
        let mut errors = Vec::new();
        for (member, instance) in members {
            let found =
                self.consumer_group(id).ok_or(ErrorCode::UnknownMemberId).and_then(|image| {
                    // An administrator names a static member by its instance id alone.
                    let named = match instance {
                        Some(instance) if member.is_empty() => {
                            image.static_member_id(instance).unwrap_or(member)
                        }
                        _ => member,
                    };
                    classic::find_member(image, named, instance.as_deref())
                        .map(|_| Arc::clone(named))
                });
            errors.push(found.as_ref().err().copied().unwrap_or(ErrorCode::None));
            removed.extend(found.ok().filter(|found| !removed.contains(found)));
        }

        let (token, response) = build_response(&errors);
        let follow_ups = vec![GroupWriteFollowUp::Respond { token, response: response.into() }];
        if removed.is_empty() {
            let result = GroupOperationResult { follow_ups, ..GroupOperationResult::default() };
            self.apply_operation_result(cx, context, result);
            return;
        }

        let cause = format!(
            "{} left",
            removed.iter().map(|member| &**member).collect::<Vec<_>>().join(", ")
        );
        self.remove_members(cx, context, id, &removed, &cause, follow_ups);
    }
}

fn non_negative_ms(milliseconds: i32) -> u64 {
    u64::try_from(milliseconds).unwrap_or(0)
}

fn heartbeat_response(
    context: &CoordinatorContext,
    group: &str,
    heartbeat: &ConsumerHeartbeat,
    result: &ConsumerHeartbeatResult,
) -> ConsumerGroupHeartbeatResponse {
    let heartbeat_interval_ms = context.consumer_group_timeouts(group).heartbeat_interval_ms;
    ConsumerGroupHeartbeatResponse::default()
        .with_member_id(Some(to_str_bytes(&heartbeat.member)))
        .with_member_epoch(result.epoch)
        .with_heartbeat_interval_ms(i32::try_from(heartbeat_interval_ms).unwrap_or(i32::MAX))
        .with_assignment(result.assignment.as_ref().map(assignment_to_wire))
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
) -> ConsumerGroupHeartbeatResponse {
    let message = (!error.message.is_empty()).then(|| to_str_bytes(&error.message));
    ConsumerGroupHeartbeatResponse::default()
        .with_error_code(error.error.code())
        .with_error_message(message)
}

/// The response to a rejected SyncGroup.
pub(crate) fn sync_error_response(sync: &SyncGroupParams, error: ErrorCode) -> SyncGroupResponse {
    responses::sync_response(sync.request.version, error, None, None, Bytes::new())
}
