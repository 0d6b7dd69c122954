//! The coordinator's loop for Streams groups: requests and timers come in, decisions are appended to the log, and
//! responses wait until they are committed.

use crate::engine::controller::configs::{StreamsSettings, streams_group_settings};
use crate::engine::coordinator::Turn;
use crate::engine::group::answers::text;
use crate::engine::group::classic::GroupState;
use crate::engine::group::consumer::draft::{Refusal, World};
use crate::engine::group::consumer::group::{ConsumerGroup, MemberTimer};
use crate::engine::group::consumer::record::MemberState;
use crate::engine::group::record::GroupRecord;
use crate::engine::group::shard::Shard;
use crate::engine::group::streams::draft::{Draft, Heartbeat, Told};
use crate::engine::group::streams::image::{StreamsImage, StreamsState};
use crate::engine::group::streams::record::{StreamsMember, StreamsRecord, TaskSet, Tasks};
use crate::engine::group::streams::topics::Configured;
use crate::engine::group::{After, Outcome};
use crate::engine::io::{Ctx, RequestToken};
use crate::engine::observe::GroupEvent;
use crate::engine::time::Instant;
use crate::protocol::error::ErrorCode;
use crate::protocol::messages::StreamsGroupHeartbeatResponse;
use crate::protocol::messages::streams::{Endpoint, EndpointToPartitions, Status, TaskIds, TopicPartition};
use crate::sorted::{SortedMap, SortedSet};
use kafka_protocol::messages::create_topics_request::CreatableTopic;
use std::borrow::Cow;
use std::sync::Arc;

/// The epoch of a member that leaves.
pub const LEAVES: i32 = -1;
/// How long to wait before another attempt to remove a member whose tombstones could not be written, in milliseconds.
const RETRY_MS: u64 = 500;
/// The statuses that are not about topics (`StreamsGroupHeartbeatResponse.Status`).
const STALE_TOPOLOGY: i8 = 0;
const SHUTDOWN_APPLICATION: i8 = 4;
const ASSIGNMENT_DELAYED: i8 = 5;

/// The part of a Streams group's state that is not in its records. It is lost with the coordinator.
#[derive(Debug, Clone, Default)]
pub struct StreamsGroup {
    /// Its members' timers, and when the topics were last checked.
    pub timers: ConsumerGroup,
    /// The result of the last check of the topics.
    topology: Option<Arc<Configured>>,
    /// The first member that requested a shutdown of the application.
    shut_down_by: Option<Arc<str>>,
    /// When the initial rebalance delay of a new group ends.
    waits_until: Option<Instant>,
    /// Rises when the tasks of a member with an endpoint change.
    endpoint_epoch: i32,
}

impl StreamsGroup {
    /// The group of an image: its members' sessions start now.
    pub fn load(image: &StreamsImage, now: Instant, session_timeout_ms: u64) -> StreamsGroup {
        let mut group = StreamsGroup::default();
        for (id, member) in image.members() {
            group.timers.set(id, MemberTimer::Session, now.plus_millis(session_timeout_ms));
            if image.current(id).state == MemberState::UnrevokedPartitions {
                group.timers.set(id, MemberTimer::Revocation, now.plus_millis(timeout_of(member)));
            }
        }
        group
    }

    /// Notes a member's request to shut down the application. It may send that when it leaves.
    fn note_shutdown(&mut self, beat: &Heartbeat) {
        if beat.shuts_down {
            self.shut_down_by.get_or_insert_with(|| Arc::clone(&beat.member));
        }
    }
}

fn timeout_of(member: &StreamsMember) -> u64 {
    u64::try_from(member.rebalance_timeout_ms).unwrap_or(0)
}

impl Shard {
    /// A Streams group with all appended changes.
    pub fn streams_group(&self, id: &str) -> Option<&StreamsImage> {
        if !self.streams.contains_key(id) {
            return None;
        }
        self.appended.group(id).map(|group| &group.streams)
    }

    /// The timers and rebalances of a Streams group.
    pub fn streams_timers(&self, id: &str) -> Option<&ConsumerGroup> {
        self.streams.get(id).map(|group| &group.timers)
    }

    fn streams_draft<'a>(&'a self, cx: &Ctx, turn: &Turn<'a>, id: &Arc<str>) -> Draft<'a> {
        let world = World { config: turn.env.config, metadata: turn.env.image, wall_ms: cx.wall.0 };
        let image = match self.appended.group(id) {
            Some(group) => Cow::Borrowed(&group.streams),
            None => Cow::Owned(StreamsImage::default()),
        };
        Draft::new(id, world, settings(turn, id).standbys, image)
    }

    /// Handles a StreamsGroupHeartbeat. Returns the missing topics, if the member may create them all.
    pub(in crate::engine) fn streams_heartbeat(
        &mut self,
        cx: &mut Ctx,
        turn: &mut Turn,
        id: &Arc<str>,
        beat: &Heartbeat,
        token: RequestToken,
    ) -> Vec<CreatableTopic> {
        let result = match beat.epoch {
            LEAVES => self.streams_member_leaves(cx, turn, id, beat, token).map(|()| Vec::new()),
            _ => self.streams_member_shows_itself(cx, turn, id, beat, token),
        };
        result.unwrap_or_else(|refusal| {
            cx.respond(token, refused(&refusal));
            Vec::new()
        })
    }

    /// Until when a new group assigns no tasks, so that more members can join (`group.streams.initial.rebalance.delay.ms`).
    fn waits_for_members(&self, cx: &Ctx, turn: &Turn, id: &Arc<str>) -> Option<Instant> {
        let known = self.streams.get(id).and_then(|group| group.waits_until).filter(|until| *until > cx.now);
        let is_empty = self.streams_group(id).is_none_or(|image| image.members().len() == 0);
        let delay_ms = settings(turn, id).initial_delay_ms;
        known.or_else(|| (is_empty && delay_ms > 0).then(|| cx.now.plus_millis(delay_ms)))
    }

    fn check_streams_group(&self, turn: &Turn, id: &Arc<str>, beat: &Heartbeat) -> Result<(), Refusal> {
        let other = self.groups.get(id).filter(|group| group.state() != GroupState::Empty || beat.epoch != 0);
        let image = self.streams_group(id);
        if other.is_some() || self.consumer_group(id).is_some() || self.shares.contains_key(id) {
            return Err(Refusal::new(ErrorCode::GroupIdNotFound, format!("Group {id} is not a streams group.")));
        }
        if image.is_none() && beat.epoch != 0 {
            return Err(Refusal::new(ErrorCode::GroupIdNotFound, format!("Streams group {id} not found.")));
        }
        let most = turn.env.config.streams.max_size;
        let is_full = image.is_some_and(|image| image.members().len() >= most && image.member(&beat.member).is_none());
        if beat.epoch == 0 && is_full {
            let message = format!("The streams group has reached its maximum capacity of {most} members.");
            return Err(Refusal::new(ErrorCode::GroupMaxSizeReached, message));
        }
        Ok(())
    }

    fn streams_member_shows_itself(
        &mut self,
        cx: &mut Ctx,
        turn: &mut Turn,
        id: &Arc<str>,
        beat: &Heartbeat,
        token: RequestToken,
    ) -> Result<Vec<CreatableTopic>, Refusal> {
        self.check_streams_group(turn, id, beat)?;
        let metadata_end = turn.env.image.end_offset;
        let known = self.streams.get(id).filter(|group| !group.timers.has_new_topics(metadata_end));
        let known = known.and_then(|group| group.topology.clone());
        let waits_until = self.waits_for_members(cx, turn, id);
        let mut draft = self.streams_draft(cx, turn, id);
        if self.groups.contains_key(id) {
            draft.end_classic();
        }
        if waits_until.is_some() {
            draft.delay();
        }
        let before = (draft.image().epoch(), draft.image().state());
        let told = draft.beat(beat, known)?;
        let after = (draft.image().epoch(), draft.image().state(), draft.image().members().len());
        let settings = settings(turn, id);
        let answer = self.streams_answer(&settings, id, beat, &told, draft.image());
        let mut outcome = Outcome {
            records: draft.into_records(),
            after: vec![After::Answer { token, answer: answer.into() }],
            waits_for_earlier: true,
            ..Outcome::default()
        };
        tell(&mut outcome, id, before, after, &format!("{} showed itself", beat.member));
        self.carry_out(cx, turn, outcome);
        let is_written = self.streams_group(id).is_some_and(|image| image.epoch() == after.0);
        let session = cx.now.plus_millis(settings.timeouts.session_timeout_ms);
        let revocation = self.streams_group(id).and_then(|image| image.member(&beat.member).map(|one| timeout_of(one)));
        if let Some(group) = self.streams.get_mut(id) {
            if is_written {
                group.timers.has_looked(metadata_end);
                group.topology = Some(Arc::clone(&told.topology));
            }
            group.waits_until = waits_until;
            group.note_shutdown(beat);
            group.endpoint_epoch += i32::from(told.moves_endpoint);
            group.timers.set(&beat.member, MemberTimer::Session, session);
            if told.current.state == MemberState::UnrevokedPartitions {
                let until = cx.now.plus_millis(revocation.unwrap_or(0));
                group.timers.set_if_absent(&beat.member, MemberTimer::Revocation, until);
            } else {
                group.timers.clear(&beat.member, MemberTimer::Revocation);
            }
        }
        self.arm(id);
        Ok(if told.unauthorized_topics.is_empty() { told.topology.missing.clone() } else { Vec::new() })
    }

    fn streams_answer(
        &self,
        settings: &StreamsSettings,
        id: &Arc<str>,
        beat: &Heartbeat,
        told: &Told,
        image: &StreamsImage,
    ) -> StreamsGroupHeartbeatResponse {
        let group = self.streams.get(id);
        let mut status: Vec<Status> = Vec::new();
        let mut say = |code: i8, detail: &str| status.push(Status { status_code: code, status_detail: text(detail) });
        if told.is_stale {
            say(STALE_TOPOLOGY, "The member's topology epoch is behind the group's topology epoch.");
        }
        if told.is_delayed {
            say(ASSIGNMENT_DELAYED, "Assignment delayed due to the configured initial rebalance delay.");
        }
        if let Some((code, detail)) = told.topology.obstacle.as_ref().map(|obstacle| obstacle.status()) {
            match told.unauthorized_topics.as_slice() {
                [] => say(code, detail),
                topics => say(code, &format!("{detail}; Unauthorized to CREATE on topics {}.", topics.join(", "))),
            }
        }
        let asked_now = beat.shuts_down.then_some(&beat.member);
        if let Some(member) = group.and_then(|group| group.shut_down_by.as_ref()).or(asked_now) {
            let what = "encountered a fatal error and requested a shutdown for the entire application.";
            say(SHUTDOWN_APPLICATION, &format!("Streams group member {member} {what}"));
        }
        let tasks = |tasks: &Tasks| told.has_new_tasks.then(|| task_ids(tasks));
        let endpoint_epoch = group.map_or(0, |group| group.endpoint_epoch) + i32::from(told.moves_endpoint);
        let endpoints = || endpoints(image, &told.topology);
        StreamsGroupHeartbeatResponse {
            member_id: text(&beat.member),
            member_epoch: told.current.epoch,
            heartbeat_interval_ms: i32::try_from(settings.timeouts.heartbeat_interval_ms).unwrap_or(i32::MAX),
            status: (!status.is_empty()).then_some(status),
            active_tasks: tasks(&told.current.assigned.active),
            standby_tasks: tasks(&told.current.assigned.standby),
            warmup_tasks: tasks(&told.current.assigned.warmup),
            endpoint_information_epoch: endpoint_epoch,
            partitions_by_user_endpoint: (endpoint_epoch != beat.endpoint_epoch).then(endpoints),
            ..StreamsGroupHeartbeatResponse::default()
        }
    }

    fn streams_member_leaves(
        &mut self,
        cx: &mut Ctx,
        turn: &mut Turn,
        id: &Arc<str>,
        beat: &Heartbeat,
        token: RequestToken,
    ) -> Result<(), Refusal> {
        let Some(image) = self.streams_group(id) else {
            return Err(Refusal::new(ErrorCode::GroupIdNotFound, format!("Streams group {id} not found.")));
        };
        if image.member(&beat.member).is_none() {
            let message = format!("Member {} is not a member of group {id}.", beat.member);
            return Err(Refusal::new(ErrorCode::UnknownMemberId, message));
        }
        if let Some(group) = self.streams.get_mut(id) {
            group.note_shutdown(beat);
        }
        let member_id = text(&beat.member);
        let response = StreamsGroupHeartbeatResponse { member_id, member_epoch: LEAVES, ..Default::default() };
        let after = vec![After::Answer { token, answer: response.into() }];
        self.remove_streams_member(cx, turn, id, &beat.member, &format!("{} left", beat.member), after);
        Ok(())
    }

    fn remove_streams_member(
        &mut self,
        cx: &mut Ctx,
        turn: &mut Turn,
        id: &Arc<str>,
        member: &Arc<str>,
        cause: &str,
        after: Vec<After>,
    ) {
        let mut draft = self.streams_draft(cx, turn, id);
        let before = (draft.image().epoch(), draft.image().state());
        draft.remove(&[Arc::clone(member)]);
        let now = (draft.image().epoch(), draft.image().state(), draft.image().members().len());
        let mut outcome = Outcome { records: draft.into_records(), after, ..Outcome::default() };
        tell(&mut outcome, id, before, now, cause);
        self.carry_out(cx, turn, outcome);
        let is_in = self.streams_group(id).is_some_and(|image| image.member(member).is_some());
        if let Some(group) = self.streams.get_mut(id).filter(|_| !is_in) {
            group.timers.forget(member);
            if now.2 == 0 {
                // A shutdown request ends with its group.
                group.shut_down_by = None;
            }
        }
        self.arm(id);
    }

    /// Handles expired timers of a Streams group's members.
    pub(in crate::engine::group) fn on_streams_due(&mut self, cx: &mut Ctx, turn: &mut Turn, id: &Arc<str>) {
        while let Some((member, lateness)) = self.streams.get_mut(id).and_then(|group| group.timers.take_due(cx.now)) {
            let is_in = |shard: &Shard| shard.streams_group(id).is_some_and(|image| image.member(&member).is_some());
            if !is_in(self) {
                continue;
            }
            let cause = format!("{member} {}", lateness.cause());
            self.remove_streams_member(cx, turn, id, &member, &cause, Vec::new());
            if is_in(self)
                && let Some(group) = self.streams.get_mut(id)
            {
                group.timers.set(&member, lateness, cx.now.plus_millis(RETRY_MS));
            }
        }
        self.arm(id);
    }

    /// The tombstones of an empty Streams group that another group replaces.
    pub(in crate::engine::group) fn ends_of_streams_group(&self, id: &Arc<str>) -> Vec<GroupRecord> {
        let image = self.appended.group(id).map(|group| &group.streams).filter(|image| !image.is_blank());
        let of_streams = |record: StreamsRecord| GroupRecord::Streams { group: Arc::clone(id), record };
        image.map(StreamsImage::tombstones).unwrap_or_default().into_iter().map(of_streams).collect()
    }
}

/// The settings of a group.
fn settings(turn: &Turn, id: &str) -> StreamsSettings {
    streams_group_settings(turn.env.image, turn.env.config, id)
}

/// Tasks in the form of the protocol.
pub fn task_ids(tasks: &Tasks) -> Vec<TaskIds> {
    let ids = |(id, numbers): (&Arc<str>, &SortedSet<i32>)| TaskIds {
        subtopology_id: text(id),
        partitions: numbers.iter().copied().collect(),
    };
    tasks.iter().map(ids).collect()
}

/// The partitions that tasks read: in each source topic of their subtopology, the one with the task's number.
pub fn partitions_of<'a>(
    image: &StreamsImage,
    partitions_in: impl Fn(&str) -> Option<i32>,
    sets: impl IntoIterator<Item = &'a Tasks>,
) -> SortedMap<Arc<str>, SortedSet<i32>> {
    let mut partitions: SortedMap<Arc<str>, SortedSet<i32>> = SortedMap::new();
    let subtopologies = image.topology().map(|topology| topology.subtopologies.as_slice()).unwrap_or_default();
    for (id, numbers) in sets.into_iter().flat_map(|tasks| tasks.iter()) {
        let Some(one) = subtopologies.iter().find(|one| one.subtopology_id.as_str() == &**id) else { continue };
        let between = one.repartition_source_topics.iter().map(|info| &info.name);
        for topic in one.source_topics.iter().chain(between) {
            let count = partitions_in(topic).unwrap_or(0);
            let there = numbers.iter().copied().filter(|number| *number < count);
            partitions.entry(Arc::from(topic.as_str())).or_default().extend(there);
        }
    }
    partitions
}

/// The partitions of each process that answers interactive queries.
fn endpoints(image: &StreamsImage, topology: &Configured) -> Vec<EndpointToPartitions> {
    let told = |sets: &[&Tasks]| {
        let found = partitions_of(image, |topic| topology.partitions.get(topic).copied(), sets.iter().copied());
        let one = |(topic, numbers): (Arc<str>, SortedSet<i32>)| TopicPartition {
            topic: text(&topic),
            partitions: numbers.iter().copied().collect(),
        };
        found.into_iter().map(one).collect()
    };
    let endpoint = |(id, member): (&Arc<str>, &Arc<StreamsMember>)| {
        let (host, port) = member.endpoint.as_ref()?;
        let TaskSet { active, standby, warmup } = image.current(id).assigned;
        Some(EndpointToPartitions {
            user_endpoint: Endpoint { host: text(host), port: *port },
            active_partitions: told(&[&active]),
            standby_partitions: told(&[&standby, &warmup]),
        })
    };
    image.members().filter_map(endpoint).collect()
}

/// Adds events for a change of epoch and state.
fn tell(
    outcome: &mut Outcome,
    id: &Arc<str>,
    before: (i32, StreamsState),
    (epoch, state, members): (i32, StreamsState, usize),
    cause: &str,
) {
    let group = id.to_string();
    if epoch > before.0 {
        let (group, cause) = (group.clone(), cause.to_owned());
        outcome.events.push(GroupEvent::Rebalancing { group, generation: before.0, cause });
    }
    match state {
        StreamsState::Stable if (epoch, state) != before => {
            outcome.events.push(GroupEvent::Stable { group, generation: epoch, members });
        }
        StreamsState::Empty if state != before.1 => {
            outcome.events.push(GroupEvent::Empty { group, generation: epoch });
        }
        _ => {}
    }
}

/// The response to a rejected heartbeat.
pub fn refused(refusal: &Refusal) -> StreamsGroupHeartbeatResponse {
    StreamsGroupHeartbeatResponse {
        error_code: refusal.error.code(),
        error_message: Some(text(&refusal.message)).filter(|_| !refusal.message.is_empty()),
        ..StreamsGroupHeartbeatResponse::default()
    }
}
