//! The coordinator's loop for Streams groups: requests and timers come in, decisions are appended
//! to the log, and responses wait until they are committed.

use crate::controller::configs::{ResolvedStreamsConfig, streams_group_settings};
use crate::coordinator::CoordinatorContext;
use crate::group::consumer::image::STATIC_LEAVE_EPOCH;
use crate::group::consumer::record::MemberReconciliationState;
use crate::group::consumer::timers::{InMemoryGroupState, MemberTimer};
use crate::group::consumer::update::{GroupCoordinatorError, GroupUpdateEnv};
use crate::group::shard::GroupShard;
use crate::group::state::{ClassicGroupState, RebalanceStart};
use crate::group::streams::image::StreamsGroupImage;
use crate::group::streams::rebalance_timeout_ms;
use crate::group::streams::record::{SubtopologyTasks, TasksByRole};
use crate::group::streams::topics::{ConfiguredTopology, summarize};
use crate::group::streams::update::{
    StreamsGroupUpdater, StreamsHeartbeat, StreamsHeartbeatResult,
};
use crate::group::{GroupOperationResult, GroupWriteFollowUp, ModernGroupKind};
use crate::io::{Ctx, RequestToken};
use kafka_protocol::messages::create_topics_request::CreatableTopic;
use kafka_protocol::messages::streams_group_heartbeat_response::{
    Endpoint, EndpointToPartitions, Status, TaskIds, TopicPartition,
};
use kafkarium_base::time::Instant;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::messages::{StreamsGroupHeartbeatResponse, to_str_bytes};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The epoch of a member that leaves.
pub(crate) const LEAVE_EPOCH: i32 = -1;
/// The statuses that are not about topics (`StreamsGroupHeartbeatResponse.Status`).
const STALE_TOPOLOGY: i8 = 0;
const SHUTDOWN_APPLICATION: i8 = 4;
const ASSIGNMENT_DELAYED: i8 = 5;

impl GroupShard {
    /// A Streams group with all appended changes.
    pub fn streams_group(&self, id: &str) -> Option<&StreamsGroupImage> {
        if !self.streams.contains_key(id) {
            return None;
        }
        self.appended.group(id).map(|group| &group.streams)
    }

    /// The timers and rebalances of a Streams group.
    pub(crate) fn streams_in_memory_state(&self, id: &str) -> Option<&InMemoryGroupState> {
        self.streams.get(id).map(|group| &group.timers)
    }

    fn streams_group_updater<'a>(
        &'a self,
        cx: &Ctx,
        context: &CoordinatorContext<'a>,
        id: &Arc<str>,
    ) -> StreamsGroupUpdater<'a> {
        let env = GroupUpdateEnv {
            config: context.env.config,
            metadata: context.env.image,
            wall_ms: cx.wall.0,
        };
        let image = match self.appended.group(id) {
            Some(group) => Cow::Borrowed(&group.streams),
            None => Cow::Owned(StreamsGroupImage::default()),
        };
        StreamsGroupUpdater::new(id, env, group_settings(context, id).standbys, image)
    }

    /// Handles a StreamsGroupHeartbeat. Returns the missing topics, if the member may create them
    /// all.
    pub(crate) fn handle_streams_heartbeat(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        id: &Arc<str>,
        heartbeat: &StreamsHeartbeat,
        token: RequestToken,
    ) -> Vec<CreatableTopic> {
        let result = match heartbeat.epoch {
            LEAVE_EPOCH | STATIC_LEAVE_EPOCH => {
                self.on_streams_leave(cx, context, id, heartbeat, token).map(|()| Vec::new())
            }
            _ => self.try_streams_heartbeat(cx, context, id, heartbeat, token),
        };
        result.unwrap_or_else(|error| {
            cx.respond(token, heartbeat_error_response(&error));
            Vec::new()
        })
    }

    /// Until when a new group assigns no tasks, so that more members can join
    /// (`group.streams.initial.rebalance.delay.ms`).
    fn streams_initial_delay_end(
        &self,
        cx: &Ctx,
        context: &CoordinatorContext,
        id: &Arc<str>,
    ) -> Option<Instant> {
        let known = self
            .streams
            .get(id)
            .and_then(|group| group.initial_delay_until)
            .filter(|until| *until > cx.now);
        let is_empty = self.streams_group(id).is_none_or(|image| image.members().len() == 0);
        let delay_ms = group_settings(context, id).initial_delay_ms;
        known.or_else(|| (is_empty && delay_ms > 0).then(|| cx.now.plus_millis(delay_ms)))
    }

    fn check_streams_group(
        &self,
        context: &CoordinatorContext,
        id: &Arc<str>,
        heartbeat: &StreamsHeartbeat,
    ) -> Result<(), GroupCoordinatorError> {
        let other = self
            .classic_groups
            .get(id)
            .filter(|group| group.state() != ClassicGroupState::Empty || heartbeat.epoch != 0);
        let image = self.streams_group(id);
        if other.is_some() || self.consumer_group(id).is_some() || self.shares.contains_key(id) {
            return Err(GroupCoordinatorError::new(
                ErrorCode::GroupIdNotFound,
                format!("Group {id} is not a streams group."),
            ));
        }
        if image.is_none() && heartbeat.epoch != 0 {
            return Err(GroupCoordinatorError::new(
                ErrorCode::GroupIdNotFound,
                format!("Streams group {id} not found."),
            ));
        }

        let max_size = context.env.config.streams.max_size;
        let is_full = image.is_some_and(|image| {
            image.members().len() >= max_size && !has_sender(image, heartbeat)
        });
        if heartbeat.epoch == 0 && is_full {
            let message = format!(
                "The streams group has reached its maximum capacity of {max_size} members."
            );
            return Err(GroupCoordinatorError::new(ErrorCode::GroupMaxSizeReached, message));
        }
        Ok(())
    }

    /// Handles the heartbeat of a member that joins or stays: writes the group's changes, responds
    /// after their commit, and restarts the member's timers. Returns the topics to create.
    fn try_streams_heartbeat(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        id: &Arc<str>,
        heartbeat: &StreamsHeartbeat,
        token: RequestToken,
    ) -> Result<Vec<CreatableTopic>, GroupCoordinatorError> {
        self.check_streams_group(context, id, heartbeat)?;

        let metadata_end = context.env.image.end_offset;
        // The topology is resolved again only if the metadata has changed.
        let cached_topology =
            self.streams.get(id).filter(|group| !group.timers.has_metadata_changed(metadata_end));
        let cached_topology = cached_topology.and_then(|group| group.topology.clone());
        let initial_delay_until = self.streams_initial_delay_end(cx, context, id);
        let mut update = self.streams_group_updater(cx, context, id);
        if self.classic_groups.contains_key(id) {
            update.delete_classic_group();
        }
        if initial_delay_until.is_some() {
            update.delay_assignment();
        }

        let before = update.image().stability_status();
        let result = update.handle_heartbeat(heartbeat, cached_topology)?;
        let after = update.image().stability_status();

        let settings = group_settings(context, id);
        let response =
            self.streams_heartbeat_response(&settings, id, heartbeat, &result, update.image());
        let outcome =
            GroupOperationResult::respond_after_commit(update.into_records(), token, response);
        let events =
            after.change_events_from(before, id, &format!("{} sent a heartbeat", heartbeat.member));
        self.apply_operation_result(cx, context, GroupOperationResult { events, ..outcome });

        let cause = match heartbeat.epoch {
            0 => format!("{} joined", heartbeat.member),
            _ => "its members, topology or topics have changed".to_owned(),
        };
        self.record_streams_rebalance(cx, id, (before.epoch, after.epoch), cause);

        let is_written = self.streams_group(id).is_some_and(|image| image.epoch() == after.epoch);
        let session_deadline = cx.now.plus_millis(settings.timeouts.session_timeout_ms);
        let revocation_timeout_ms = self
            .streams_group(id)
            .and_then(|image| image.member(&heartbeat.member).map(|one| rebalance_timeout_ms(one)));
        if let Some(group) = self.streams.get_mut(id) {
            if is_written {
                group.timers.mark_topics_checked(metadata_end);
                group.topology = Some(Arc::clone(&result.topology));
            }
            group.initial_delay_until = initial_delay_until;
            group.record_shutdown_request(heartbeat);
            group.endpoint_epoch += i32::from(result.moves_endpoint);
            group.timers.set_timer(&heartbeat.member, MemberTimer::Session, session_deadline);

            // Each new revocation restarts the rebalance timeout.
            if result.has_new_revocation {
                group.timers.cancel_timer(&heartbeat.member, MemberTimer::Revocation);
            }
            if result.current.state == MemberReconciliationState::UnrevokedPartitions {
                let until = cx.now.plus_millis(revocation_timeout_ms.unwrap_or(0));
                group.timers.set_timer_if_absent(&heartbeat.member, MemberTimer::Revocation, until);
            }
        }

        self.cancel_removed_member_timers(ModernGroupKind::Streams, id, result.replaced.as_slice());
        Ok(if result.unauthorized_topics.is_empty() {
            result.topology.missing.clone()
        } else {
            Vec::new()
        })
    }

    /// The response with the group's statuses, and with the tasks and the endpoints if they have
    /// changed.
    fn streams_heartbeat_response(
        &self,
        settings: &ResolvedStreamsConfig,
        id: &Arc<str>,
        heartbeat: &StreamsHeartbeat,
        result: &StreamsHeartbeatResult,
        image: &StreamsGroupImage,
    ) -> StreamsGroupHeartbeatResponse {
        let group = self.streams.get(id);
        let mut status: Vec<Status> = Vec::new();
        let mut add_status = |code: i8, detail: &str| {
            status.push(
                Status::default().with_status_code(code).with_status_detail(to_str_bytes(detail)),
            )
        };

        if result.is_stale {
            let own = image.member(&heartbeat.member).map_or(0, |member| member.topology_epoch);
            let newest = image.topology().map_or(0, |topology| topology.epoch);
            let detail = format!(
                "The member's topology epoch {own} is behind the group's topology epoch {newest}."
            );
            add_status(STALE_TOPOLOGY, &detail);
        }
        if result.is_delayed {
            add_status(
                ASSIGNMENT_DELAYED,
                "Assignment delayed due to the configured initial rebalance delay.",
            );
        }
        if let Some((code, detail)) =
            result.topology.status.as_ref().map(|topic_status| topic_status.code_and_detail())
        {
            add_status(code, &format!("{detail}{}", creation_failure(heartbeat, result)));
        }

        let requester = heartbeat.shuts_down.then_some(&heartbeat.member);
        if let Some(member) = group.and_then(|group| group.shut_down_by.as_ref()).or(requester) {
            let what =
                "encountered a fatal error and requested a shutdown for the entire application.";
            add_status(SHUTDOWN_APPLICATION, &format!("Streams group member {member} {what}"));
        }

        let tasks = |tasks: &SubtopologyTasks| result.has_new_tasks.then(|| tasks_to_wire(tasks));
        let endpoint_epoch =
            group.map_or(0, |group| group.endpoint_epoch) + i32::from(result.moves_endpoint);
        let endpoints = || partitions_by_endpoint(image, &result.topology);
        StreamsGroupHeartbeatResponse::default()
            .with_member_id(to_str_bytes(&heartbeat.member))
            .with_member_epoch(result.current.epoch)
            .with_heartbeat_interval_ms(
                i32::try_from(settings.timeouts.heartbeat_interval_ms).unwrap_or(i32::MAX),
            )
            // Null would mean that the statuses are unchanged.
            .with_status(Some(status))
            .with_active_tasks(tasks(&result.current.assigned.active))
            .with_standby_tasks(tasks(&result.current.assigned.standby))
            .with_warmup_tasks(tasks(&result.current.assigned.warmup))
            .with_endpoint_information_epoch(endpoint_epoch)
            .with_partitions_by_user_endpoint(
                (endpoint_epoch != heartbeat.endpoint_epoch).then(endpoints),
            )
    }

    /// Handles the heartbeat of a member that leaves for good, or of a static member that leaves
    /// temporarily.
    fn on_streams_leave(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        id: &Arc<str>,
        heartbeat: &StreamsHeartbeat,
        token: RequestToken,
    ) -> Result<(), GroupCoordinatorError> {
        let Some(image) = self.streams_group(id) else {
            return Err(GroupCoordinatorError::new(
                ErrorCode::GroupIdNotFound,
                format!("Streams group {id} not found."),
            ));
        };
        heartbeat.check_instance(image)?;
        if image.member(&heartbeat.member).is_none() {
            let message = format!("Member {} is not a member of group {id}.", heartbeat.member);
            return Err(GroupCoordinatorError::new(ErrorCode::UnknownMemberId, message));
        }

        if let Some(group) = self.streams.get_mut(id) {
            group.record_shutdown_request(heartbeat);
        }
        let member_id = to_str_bytes(&heartbeat.member);
        let response = StreamsGroupHeartbeatResponse::default()
            .with_member_id(member_id)
            .with_member_epoch(heartbeat.epoch)
            .with_status(Some(Vec::new()));

        if heartbeat.epoch == STATIC_LEAVE_EPOCH {
            let mut update = self.streams_group_updater(cx, context, id);
            update.leave_temporarily(&heartbeat.member);
            let outcome =
                GroupOperationResult::respond_after_commit(update.into_records(), token, response);
            self.apply_operation_result(cx, context, outcome);
            if let Some(group) = self.streams.get_mut(id) {
                group.timers.cancel_timer(&heartbeat.member, MemberTimer::Revocation);
            }
            return Ok(());
        }

        let follow_ups = vec![GroupWriteFollowUp::Respond { token, response: response.into() }];
        let cause = format!("{} left", heartbeat.member);
        self.remove_streams_members(
            cx,
            context,
            id,
            &[Arc::clone(&heartbeat.member)],
            &cause,
            follow_ups,
        );
        Ok(())
    }

    pub(in crate::group) fn remove_streams_members(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        id: &Arc<str>,
        members: &[Arc<str>],
        cause: &str,
        follow_ups: Vec<GroupWriteFollowUp>,
    ) {
        let mut update = self.streams_group_updater(cx, context, id);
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
        self.record_streams_rebalance(cx, id, (before.epoch, after.epoch), cause.to_owned());

        let is_empty = self.streams_group(id).is_none_or(|image| image.members().len() == 0);
        if is_empty && let Some(group) = self.streams.get_mut(id) {
            // A shutdown request ends with its group.
            group.shut_down_by = None;
        }
        self.cancel_removed_member_timers(ModernGroupKind::Streams, id, members);
    }

    /// Records a new group epoch for observers, if its records were written.
    fn record_streams_rebalance(
        &mut self,
        cx: &Ctx,
        id: &str,
        (before, after): (i32, i32),
        cause: String,
    ) {
        let is_written = self.streams_group(id).is_some_and(|image| image.epoch() == after);
        if is_written
            && after > before
            && let Some(group) = self.streams.get_mut(id)
        {
            group.timers.record_rebalance(RebalanceStart { at: cx.now, generation: before, cause });
        }
    }
}

/// Whether the group has the sender of a heartbeat, by its member id or instance id.
fn has_sender(image: &StreamsGroupImage, heartbeat: &StreamsHeartbeat) -> bool {
    let instance =
        heartbeat.instance.as_ref().and_then(|instance| image.static_member_id(instance));
    instance.is_some() || image.member(&heartbeat.member).is_some()
}

/// Why the missing internal topics are not created, as an addition to their status
/// (`KafkaApis.handleStreamsGroupHeartbeat`).
fn creation_failure(heartbeat: &StreamsHeartbeat, result: &StreamsHeartbeatResult) -> String {
    if !result.unauthorized_topics.is_empty() {
        return format!(
            "; Unauthorized to CREATE on topics {}.",
            result.unauthorized_topics.join(", ")
        );
    }
    let missing = result.topology.missing.iter().map(|topic| topic.name.as_str());
    let errors: Vec<String> = missing
        .filter_map(|name| Some(format!("{name} ({})", heartbeat.creation_errors.get(name)?)))
        .collect();
    if errors.is_empty() {
        String::new()
    } else {
        format!("; Creation failed: {}.", summarize(&errors, "more"))
    }
}

/// The settings of a group.
fn group_settings(context: &CoordinatorContext, id: &str) -> ResolvedStreamsConfig {
    streams_group_settings(context.env.image, context.env.config, id)
}

/// Tasks in the form of the protocol.
fn tasks_to_wire(tasks: &SubtopologyTasks) -> Vec<TaskIds> {
    let ids = |(id, numbers): (&Arc<str>, &BTreeSet<i32>)| {
        TaskIds::default()
            .with_subtopology_id(to_str_bytes(id))
            .with_partitions(numbers.iter().copied().collect())
    };
    tasks.iter().map(ids).collect()
}

/// The partitions that tasks read: in each source topic of their subtopology, the one with the
/// task's number.
pub(crate) fn task_partitions<'a>(
    image: &StreamsGroupImage,
    partitions_in: impl Fn(&str) -> Option<i32>,
    sets: impl IntoIterator<Item = &'a SubtopologyTasks>,
) -> BTreeMap<Arc<str>, BTreeSet<i32>> {
    let mut partitions: BTreeMap<Arc<str>, BTreeSet<i32>> = BTreeMap::new();
    let subtopologies =
        image.topology().map(|topology| topology.subtopologies.as_slice()).unwrap_or_default();
    for (id, numbers) in sets.into_iter().flat_map(|tasks| tasks.iter()) {
        let Some(one) = subtopologies.iter().find(|one| one.subtopology_id.as_str() == &**id)
        else {
            continue;
        };

        let repartition = one.repartition_source_topics.iter().map(|info| &info.name);
        for topic in one.source_topics.iter().chain(repartition) {
            let count = partitions_in(topic).unwrap_or(0);
            let there = numbers.iter().copied().filter(|number| *number < count);
            partitions.entry(Arc::from(topic.as_str())).or_default().extend(there);
        }
    }
    partitions
}

/// The partitions of each process that answers interactive queries.
fn partitions_by_endpoint(
    image: &StreamsGroupImage,
    topology: &ConfiguredTopology,
) -> Vec<EndpointToPartitions> {
    image
        .members()
        .filter_map(|(id, member)| {
            let (host, port) = member.endpoint.as_ref()?;
            let TasksByRole { active, standby, warmup } = image.current_assignment(id).assigned;
            Some(
                EndpointToPartitions::default()
                    .with_user_endpoint(
                        Endpoint::default().with_host(to_str_bytes(host)).with_port(*port),
                    )
                    .with_active_partitions(task_partitions_to_wire(image, topology, &[&active]))
                    .with_standby_partitions(task_partitions_to_wire(
                        image,
                        topology,
                        &[&standby, &warmup],
                    )),
            )
        })
        .collect()
}

/// The partitions that some tasks read, in the form of the protocol.
fn task_partitions_to_wire(
    image: &StreamsGroupImage,
    topology: &ConfiguredTopology,
    sets: &[&SubtopologyTasks],
) -> Vec<TopicPartition> {
    let found = task_partitions(
        image,
        |topic| topology.partitions.get(topic).copied(),
        sets.iter().copied(),
    );
    found
        .into_iter()
        .map(|(topic, numbers)| {
            TopicPartition::default()
                .with_topic(to_str_bytes(&topic).into())
                .with_partitions(numbers.iter().copied().collect())
        })
        .collect()
}

/// The response to a rejected heartbeat.
pub(crate) fn heartbeat_error_response(
    error: &GroupCoordinatorError,
) -> StreamsGroupHeartbeatResponse {
    StreamsGroupHeartbeatResponse::default()
        .with_error_code(error.error.code())
        .with_error_message((!error.message.is_empty()).then(|| to_str_bytes(&error.message)))
        .with_status(Some(Vec::new()))
}
