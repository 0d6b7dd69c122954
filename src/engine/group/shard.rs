//! The coordinator of one partition of `__consumer_offsets`, on the broker that leads it (Kafka's
//! `GroupCoordinatorShard` and `CoordinatorRuntime`).
//!
//! Invariants:
//! - A decision is appended first, and applied then. Only [`GroupShardImage::apply_change`] changes
//!   the two images. The members and the rebalance of a classic group change in memory first.
//! - A write succeeds only when the high watermark has passed it. Responses take offsets and the
//!   state of consumer, share and Streams groups only from committed records. Errors, and responses
//!   about the members of a classic group, can depend on uncommitted state.
//! - A write can be committed after its timeout. Then the images have it, as in every later
//!   coordinator.

use crate::controller::configs::streams_group_settings;
use crate::controller::image::TopicImage;
use crate::coordinator::deferred_response::map_write_error;
use crate::coordinator::{CoordinatorContext, CoordinatorPartition, CoordinatorShard, TimerQueue};
use crate::group::classic::ClassicGroup;
use crate::group::consumer::image::{ConsumerGroupImage, ConsumerGroupState};
use crate::group::consumer::record::ConsumerGroupRecord;
use crate::group::consumer::timers::InMemoryGroupState;
use crate::group::image::{CoordinatorGroupImage, GroupImageChange, GroupShardImage};
use crate::group::member::JoinGroupParams;
use crate::group::outcome::{ClassicGroupEnv, GroupOperationResult, GroupWriteFollowUp};
use crate::group::record::{CommittedOffset, GroupRecord};
use crate::group::share::ShareGroupRuntime;
use crate::group::share::image::ShareGroupImage;
use crate::group::share::record::ShareGroupRecord;
use crate::group::shared_state::CrossShardGroupState;
use crate::group::state::ClassicGroupState;
use crate::group::streams::StreamsGroupTransientState;
use crate::group::streams::image::StreamsGroupImage;
use crate::group::streams::record::StreamsGroupRecord;
use crate::group::{ModernGroupKind, OFFSETS_TOPIC, offsets, responses};
use crate::io::Ctx;
use crate::log::is_commit_marker;
use crate::mutate::Mutate;
use crate::observe::{EventKind, FailoverDifference, GroupCoordinatorEvent};
use crate::replica::append::BelowMinIsr;
use crate::share::settings::share_group_config;
use crate::share::state_client::{ShareStateOperationPurpose, ShareStateRequestBatch};
use crate::txn::markers::TxnMarkerId;
use crate::txn::metadata::NO_PRODUCER;
use kafkarium_base::config::ClusterConfig;
use kafkarium_base::mutant::Mutant;
use kafkarium_base::time::{Instant, WallTime};
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{PartitionId, ProducerIdAndEpoch};
use kafkarium_protocol::peer::TxnMarker;
use kafkarium_protocol::records::{self, BatchBuilder};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

/// The group coordinator of one partition of `__consumer_offsets` (Kafka's
/// `GroupCoordinatorShard`).
#[derive(Debug, Clone)]
pub struct GroupShard {
    partition: CoordinatorPartition<Vec<GroupWriteFollowUp>>,
    /// The state from the complete log, for decisions.
    pub(super) appended: GroupShardImage,
    /// The state up to the high watermark, for responses to clients.
    committed: GroupShardImage,
    /// Changes that are in `appended` but not in `committed` yet, with the high watermark that
    /// commits them.
    uncommitted: VecDeque<(i64, GroupImageChange)>,
    pub(super) classic_groups: BTreeMap<Arc<str>, ClassicGroup>,
    /// Classic groups whose tombstone is not committed yet, as they were before it.
    removed_classic_groups: BTreeMap<Arc<str>, ClassicGroup>,
    /// Consumer groups; their names do not occur in `classic_groups`.
    pub(super) consumers: BTreeMap<Arc<str>, InMemoryGroupState>,
    /// Share groups; their names do not occur in the other maps.
    pub(super) shares: BTreeMap<Arc<str>, ShareGroupRuntime>,
    /// Streams groups; their names do not occur in the other maps.
    pub(super) streams: BTreeMap<Arc<str>, StreamsGroupTransientState>,
    due: TimerQueue<Arc<str>>,
    retention_at: Instant,
    /// Groups of DeleteGroups requests that are done: request, index in it, error.
    pub(super) deletion_results: Vec<(u64, usize, ErrorCode)>,
    /// Requests for the coordinators of share partitions.
    pub(super) share_operations: Vec<(ShareStateRequestBatch, Result<(), ErrorCode>)>,
    /// The results of transaction markers.
    marker_results: Vec<(TxnMarkerId, ErrorCode)>,
}

impl GroupShard {
    pub fn id(&self) -> PartitionId {
        self.partition.id()
    }

    /// Whether it has loaded its partition.
    pub fn is_active(&self) -> bool {
        self.partition.is_loaded()
    }

    /// Whether `committed` has everything that an earlier coordinator may have returned. A new
    /// leader's high watermark may be behind the one that clients have seen, after a fetch or after
    /// a start from a checkpoint (KIP-207 has the same rule for ListOffsets).
    pub(crate) fn has_caught_up(&self) -> bool {
        self.is_active()
            && self
                .uncommitted
                .front()
                .is_none_or(|(end, _)| !self.partition.is_in_loaded_range(*end))
    }

    /// The committed state, for responses.
    pub(crate) fn committed_image(&self) -> &GroupShardImage {
        &self.committed
    }

    /// The state from the complete log.
    pub fn appended_image(&self) -> &GroupShardImage {
        &self.appended
    }

    pub fn classic_group(&self, group: &str) -> Option<&ClassicGroup> {
        self.classic_groups.get(group)
    }

    /// A classic group as it is listed and described. A group that changes its protocol has the
    /// former one until that change is committed, so it is neither missing nor listed twice.
    pub(crate) fn visible_classic_group(&self, id: &str) -> Option<&ClassicGroup> {
        let group = self.classic_groups.get(id).or_else(|| self.removed_classic_groups.get(id))?;
        let is_classic = self.committed.group(id).is_none_or(CoordinatorGroupImage::is_classic);
        is_classic.then_some(group)
    }

    /// All groups that [`GroupShard::visible_classic_group`] returns.
    pub(crate) fn visible_classic_groups(&self) -> impl Iterator<Item = &ClassicGroup> {
        let removed =
            self.removed_classic_groups.keys().filter(|id| !self.classic_groups.contains_key(*id));
        self.classic_groups.keys().chain(removed).filter_map(|id| self.visible_classic_group(id))
    }

    /// All committed consumer groups, by name.
    pub(crate) fn committed_consumer_groups(
        &self,
    ) -> impl Iterator<Item = (&Arc<str>, &ConsumerGroupImage)> {
        self.committed
            .groups()
            .map(|(id, group)| (id, &group.consumer))
            .filter(|(_, group)| group.exists())
    }

    /// All committed share groups, by name.
    pub(crate) fn committed_share_groups(
        &self,
    ) -> impl Iterator<Item = (&Arc<str>, &ShareGroupImage)> {
        self.committed
            .groups()
            .map(|(id, group)| (id, &group.share))
            .filter(|(_, group)| group.exists())
    }

    /// All committed Streams groups, by name.
    pub(crate) fn committed_streams_groups(
        &self,
    ) -> impl Iterator<Item = (&Arc<str>, &StreamsGroupImage)> {
        self.committed
            .groups()
            .map(|(id, group)| (id, &group.streams))
            .filter(|(_, group)| group.exists())
    }

    /// Whether a group with this name exists that is not a classic one.
    pub(crate) fn has_non_classic_group(&self, id: &str) -> bool {
        self.consumer_group(id).is_some()
            || self.share_group(id).is_some()
            || self.streams_group(id).is_some()
    }

    fn apply_uncommitted(&mut self, end: i64, change: GroupImageChange) {
        self.appended.apply_change(&change);
        self.uncommitted.push_back((end, change));
    }

    /// Runs an action on a classic group and applies its outcome.
    pub(crate) fn with_classic_group<R>(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        id: &Arc<str>,
        action: impl FnOnce(&mut ClassicGroup, &ClassicGroupEnv, &mut GroupOperationResult) -> R,
    ) -> Option<R> {
        let mut outcome = GroupOperationResult::default();
        let env = classic_env(cx, context);
        let result = self.classic_groups.get_mut(id).map(|group| action(group, &env, &mut outcome));
        self.reschedule_group_timer(id);
        self.apply_operation_result(cx, context, outcome);
        result
    }

    /// Sets the timer of a group to its next due time.
    pub(super) fn reschedule_group_timer(&mut self, id: &Arc<str>) {
        let classic = self.classic_groups.get(id).and_then(ClassicGroup::next_due);
        let deadline = classic
            .or_else(|| self.consumers.get(id).and_then(InMemoryGroupState::next_due))
            .or_else(|| self.shares.get(id).and_then(|group| group.timers.next_due()))
            .or_else(|| self.streams.get(id).and_then(|group| group.timers.next_due()));
        self.due.set(id, deadline);
    }

    /// Applies an outcome: emits its events, sends its responses and appends its records. Its
    /// follow-ups wait for the commit.
    pub(crate) fn apply_operation_result(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        outcome: GroupOperationResult,
    ) {
        let mut queue = VecDeque::from([outcome]);
        while let Some(outcome) = queue.pop_front() {
            for event in outcome.events {
                cx.emit(EventKind::Group(event));
            }
            for (token, response) in outcome.responses {
                cx.respond(token, response);
            }

            let awaited_end = if !outcome.records.is_empty() {
                let appended_end =
                    self.append(cx, context, outcome.records, outcome.producer).map(Some);
                cx.mutate(Mutant::CommitAnsweredAtOnce, appended_end, || appended_end.and(Ok(None)))
            } else if outcome.waits_for_earlier {
                Ok(self.uncommitted.back().map(|&(end, _)| end))
            } else {
                Ok(None)
            };

            if let Ok(Some(end)) = awaited_end {
                let deadline = cx.now.plus_millis(context.env.config.offsets_commit_timeout_ms);
                self.partition.add_commit_follow_up(end, deadline, outcome.follow_ups);
                continue;
            }

            // Nothing has to be committed, or the write has failed, so the follow-ups run at once.
            let result = awaited_end.and(Ok(()));
            for after in outcome.follow_ups {
                queue.push_back(self.run_follow_up(cx, context, after, result));
            }
        }
    }

    /// Appends records and applies them. Returns the high watermark that commits them.
    fn append(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        records: Vec<GroupRecord>,
        producer: Option<ProducerIdAndEpoch>,
    ) -> Result<i64, ErrorCode> {
        let limit = context
            .replicas
            .leader_log_info(self.id())
            .ok_or(ErrorCode::NotLeaderOrFollower)?
            .max_batch_bytes;
        let batches = build_batches(&records, producer, cx.wall.0, limit)?;
        let end = self.partition.append(cx, context, batches, BelowMinIsr::Append)?;

        self.apply_appended(cx, end, records.clone(), producer);
        records.iter().for_each(|record| self.update_in_memory_groups(cx, context, record));
        Ok(end)
    }

    /// Applies records that end at `end` before they are committed. Those of a producer wait for
    /// the end of its transaction.
    fn apply_appended(
        &mut self,
        cx: &Ctx,
        end: i64,
        records: Vec<GroupRecord>,
        producer: Option<ProducerIdAndEpoch>,
    ) {
        if cx.has_mutant(Mutant::StagedOffsetWins)
            && producer.is_none()
            && records.iter().all(is_offset_commit)
        {
            // Treats it as committed in a transaction of its own that is no later than any other.
            let producer_id = NO_PRODUCER;
            let staged = GroupImageChange::InTransaction { producer_id, end: i64::MIN, records };
            let ended = GroupImageChange::TransactionEnded { producer_id, commits: true };
            self.apply_uncommitted(end, staged);
            self.apply_uncommitted(end, ended);
            return;
        }

        let change = match producer {
            Some(producer) => {
                GroupImageChange::InTransaction { producer_id: producer.id, end, records }
            }
            None => GroupImageChange::Plain(records),
        };
        self.apply_uncommitted(end, change);
    }

    /// Creates or removes a group for an appended record.
    fn update_in_memory_groups(
        &mut self,
        cx: &Ctx,
        context: &CoordinatorContext,
        record: &GroupRecord,
    ) {
        let id = record.group_id();
        match record {
            GroupRecord::Group { value: None, .. } => {
                self.removed_classic_groups.extend(self.classic_groups.remove_entry(id));
            }
            GroupRecord::Group { value: Some(metadata), .. }
                if !self.classic_groups.contains_key(id) =>
            {
                self.classic_groups
                    .insert(Arc::clone(id), ClassicGroup::load(Arc::clone(id), metadata, cx.now));
            }
            GroupRecord::Consumer { record: ConsumerGroupRecord::Epoch(None), .. } => {
                self.consumers.remove(id);
            }
            GroupRecord::Consumer { record: ConsumerGroupRecord::Epoch(Some(_)), .. }
                if !self.consumers.contains_key(id) =>
            {
                let session_timeout_ms = context.consumer_group_timeouts(id).session_timeout_ms;
                let image =
                    self.appended.group(id).map(|group| group.consumer.clone()).unwrap_or_default();
                self.consumers.insert(
                    Arc::clone(id),
                    InMemoryGroupState::load(&image, cx.now, session_timeout_ms),
                );
            }
            GroupRecord::Share { record: ShareGroupRecord::Epoch(None), .. } => {
                self.shares.remove(id);
            }
            GroupRecord::Share { record: ShareGroupRecord::Epoch(Some(_)), .. }
                if !self.shares.contains_key(id) =>
            {
                let session_timeout_ms =
                    share_group_config(context.env.image, context.env.config, id)
                        .session_timeout_ms;
                let image =
                    self.appended.group(id).map(|group| group.share.clone()).unwrap_or_default();
                self.shares.insert(
                    Arc::clone(id),
                    ShareGroupRuntime::load(&image, cx.now, session_timeout_ms),
                );
            }
            GroupRecord::Streams { record: StreamsGroupRecord::Epoch(None), .. } => {
                self.streams.remove(id);
            }
            GroupRecord::Streams { record: StreamsGroupRecord::Epoch(Some(_)), .. }
                if !self.streams.contains_key(id) =>
            {
                self.streams.insert(Arc::clone(id), StreamsGroupTransientState::default());
            }
            GroupRecord::Offset { value: Some(_), .. } if !self.has_group(id) => {
                self.classic_groups.insert(Arc::clone(id), ClassicGroup::new(Arc::clone(id)));
            }
            _ => return,
        }

        self.reschedule_group_timer(&Arc::clone(id));
    }

    fn has_group(&self, id: &str) -> bool {
        let is_modern = self.consumers.contains_key(id)
            || self.shares.contains_key(id)
            || self.streams.contains_key(id);
        is_modern || self.classic_groups.contains_key(id)
    }

    /// Ends a producer's transaction in this partition. The result follows when the marker is
    /// committed.
    ///
    /// # Errors
    /// If the marker cannot be written.
    pub(super) fn write_txn_marker(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        marker: &TxnMarker,
        slot: TxnMarkerId,
    ) -> Result<(), ErrorCode> {
        if !self.is_active() {
            return Err(ErrorCode::CoordinatorLoadInProgress);
        }
        let appended = context.replicas.append_marker(cx, context.env, self.id(), marker);
        if cx.has_mutant(Mutant::OffsetsMarkerAnsweredAtOnce) {
            if let Ok(end) = appended {
                self.apply_uncommitted(
                    end,
                    GroupImageChange::TransactionEnded {
                        producer_id: marker.producer_id,
                        commits: marker.commits,
                    },
                );
            }
            self.marker_results.push((slot, ErrorCode::None));
            return Ok(());
        }

        let end = appended?;
        let commits = marker.commits;
        let commits = cx.mutate(Mutant::AbortedOffsetsCount, commits, || true);
        self.apply_uncommitted(
            end,
            GroupImageChange::TransactionEnded { producer_id: marker.producer_id, commits },
        );

        let deadline = cx.now.plus_millis(context.env.config.offsets_commit_timeout_ms);
        self.partition.add_commit_follow_up(
            end,
            deadline,
            vec![GroupWriteFollowUp::MarkerWritten(slot)],
        );
        Ok(())
    }

    /// Handles what depends on a write that is committed or has failed.
    fn run_follow_up(
        &mut self,
        cx: &Ctx,
        context: &CoordinatorContext,
        follow_up: GroupWriteFollowUp,
        result: Result<(), ErrorCode>,
    ) -> GroupOperationResult {
        let mut out = GroupOperationResult::default();
        let result = result.map_err(map_write_error);
        let env = classic_env(cx, context);

        let touched = match follow_up {
            GroupWriteFollowUp::Respond { token, response: deferred } => {
                out.respond(token, deferred.into_response(result));
                None
            }
            GroupWriteFollowUp::SendAssignments { group: id, generation, assignment } => {
                if let Some(group) = self.classic_groups.get_mut(&id) {
                    group.on_assignment_committed(
                        &env,
                        generation,
                        result.map(|()| assignment),
                        &mut out,
                    );
                }
                Some(id)
            }
            GroupWriteFollowUp::StaticMemberReplaced {
                group: id,
                old,
                new,
                token,
                response: deferred,
            } => {
                if let Some(group) = self.classic_groups.get_mut(&id) {
                    group.on_member_replacement_written(
                        &env,
                        (&old, &new),
                        (token, deferred),
                        result,
                        &mut out,
                    );
                }
                Some(id)
            }
            GroupWriteFollowUp::GroupDeleted { request, index } => {
                self.deletion_results.push((
                    request,
                    index,
                    result.err().unwrap_or(ErrorCode::None),
                ));
                None
            }
            GroupWriteFollowUp::MarkerWritten(index) => {
                self.marker_results.push((index, result.err().unwrap_or(ErrorCode::None)));
                None
            }
            GroupWriteFollowUp::ShareWork(work) => {
                self.share_operations.push((*work, result));
                None
            }
        };

        if let Some(id) = touched {
            self.reschedule_group_timer(&id);
        }
        out
    }

    /// Handles a JoinGroup. Creates an unknown group if the client has no member id yet.
    pub(crate) fn join(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        id: &Arc<str>,
        join: JoinGroupParams,
    ) {
        if self.consumer_group(id).is_some_and(|image| image.member_count() > 0) {
            self.on_classic_join(cx, context, id, &join);
            return;
        }
        if self.streams_group(id).is_some_and(|image| image.members().len() > 0) {
            let rejection = responses::join_error_response(
                join.request,
                &join.member,
                ErrorCode::InconsistentGroupProtocol,
            );
            cx.respond(join.request.token, rejection);
            return;
        }

        if !self.classic_groups.contains_key(id) {
            let rejection = if self.shares.contains_key(id) {
                Err(ErrorCode::InconsistentGroupProtocol)
            } else if join.member.is_empty() {
                let group = ClassicGroup::new(Arc::clone(id));
                // An empty group of another type gives up its name.
                let mut records = self.replaced_group_tombstones(id);
                records.push(group.to_record(&BTreeMap::new()));
                match self.append(cx, context, records, None) {
                    Ok(_) => {
                        self.classic_groups.insert(Arc::clone(id), group);
                        Ok(())
                    }
                    Err(error) => Err(map_write_error(error)),
                }
            } else {
                Err(ErrorCode::UnknownMemberId)
            };
            if let Err(error) = rejection {
                cx.respond(
                    join.request.token,
                    responses::join_error_response(join.request, &join.member, error),
                );
                return;
            }
        }

        self.with_classic_group(cx, context, id, |group, env, out| group.join(env, join, out));
    }

    /// Deletes a group. The DeleteGroups request gets its result when the deletion is committed.
    pub(crate) fn delete_group(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        id: &Arc<str>,
        (request, index): (u64, usize),
    ) {
        if self.shares.contains_key(id) {
            match self.check_share_group_empty(id) {
                Ok(()) => {
                    let kind = ShareStateOperationPurpose::DeleteGroup {
                        group: Arc::clone(id),
                        index: (request, index),
                    };
                    self.delete_share_states(cx, context, id, |_| true, kind);
                }
                Err(error) => self.deletion_results.push((request, index, error)),
            }
            return;
        }

        let is_empty = match (self.classic_groups.get(id), self.consumer_group(id)) {
            (Some(group), _) => Some(group.state() == ClassicGroupState::Empty),
            (None, Some(group)) => Some(group.state() == ConsumerGroupState::Empty),
            (None, None) => self.streams_group(id).map(|group| group.members().len() == 0),
        };
        let rejection = match is_empty {
            None => Some(ErrorCode::GroupIdNotFound),
            Some(false) => Some(ErrorCode::NonEmptyGroup),
            Some(true) => None,
        };
        if let Some(error) = rejection {
            self.deletion_results.push((request, index, error));
            return;
        }

        let image = self.appended.group(id);
        let outcome = GroupOperationResult {
            records: self
                .txn_offset_tombstones(id)
                .chain(offsets::group_tombstones(id, image))
                .collect(),
            follow_ups: vec![GroupWriteFollowUp::GroupDeleted { request, index }],
            events: vec![GroupCoordinatorEvent::Deleted { group: id.to_string() }],
            ..GroupOperationResult::default()
        };
        self.apply_operation_result(cx, context, outcome);
    }

    /// The tombstones of a group's offsets in open transactions.
    fn txn_offset_tombstones(&self, id: &str) -> impl Iterator<Item = GroupRecord> {
        let pending = self
            .appended
            .txn_offsets()
            .map(|(key, _)| key)
            .filter(move |(group, _, _)| **group == *id);
        pending.map(|(group, topic, partition)| offsets::offset_tombstone(group, topic, *partition))
    }

    /// Removes the offsets of deleted topics, even if new topics have their names. `removed` has
    /// the names of topics that were just deleted: offsets without a topic id belong to those.
    pub(crate) fn remove_deleted_topic_offsets(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        removed: &BTreeSet<String>,
    ) {
        let image = context.env.image;
        let is_deleted = |topic: &Arc<str>, offset: &CommittedOffset| {
            offsets::has_mismatched_topic_id(image, topic, offset)
                || (offset.topic_id.is_none()
                    && (removed.contains(&**topic) || !image.topic_ids.contains_key(&**topic)))
        };

        let pending =
            self.appended.txn_offsets().filter(|((_, topic, _), offset)| is_deleted(topic, offset));
        let mut records: Vec<GroupRecord> = pending
            .map(|((group, topic, partition), _)| {
                offsets::offset_tombstone(group, topic, *partition)
            })
            .collect();
        for (group, image) in self.appended.groups() {
            for (topic, partitions) in &image.offsets {
                let stale = partitions.iter().filter(|(_, offset)| is_deleted(topic, offset));
                records.extend(
                    stale.map(|(partition, _)| offsets::offset_tombstone(group, topic, *partition)),
                );
            }
        }

        self.apply_operation_result(
            cx,
            context,
            GroupOperationResult { records, ..GroupOperationResult::default() },
        );
        self.remove_deleted_topic_states(cx, context);
    }

    /// Reports each deleted topic whose offsets a new coordinator finds, because Kafka's would keep
    /// them. The event names a partition of the new topic of that name, or else this coordinator's
    /// own.
    fn report_deleted_topic_offsets(&self, cx: &mut Ctx, context: &CoordinatorContext) {
        let image = context.env.image;
        let mut partitions = BTreeSet::new();
        for (topic, committed) in self.appended.groups().flat_map(|(_, group)| &group.offsets) {
            let stale = committed
                .iter()
                .find(|(_, offset)| offsets::has_mismatched_topic_id(image, topic, offset));
            let Some((number, _)) = stale else { continue };
            let successor = image.topic_ids.get(&**topic).map(|id| PartitionId::new(*id, *number));
            partitions
                .insert(successor.filter(|id| image.partition(*id).is_some()).unwrap_or(self.id()));
        }

        for partition in partitions {
            cx.emit(EventKind::KafkaDiffers {
                partition,
                difference: FailoverDifference::DeletedTopicOffsetsRemoved,
            });
        }
    }

    /// Writes the tombstones for what has expired after `offsets.retention.minutes`.
    fn expire_offsets(&mut self, cx: &mut Ctx, context: &mut CoordinatorContext) {
        let records = self.expired_tombstones(cx.wall, context.env.config);
        self.apply_operation_result(
            cx,
            context,
            GroupOperationResult { records, ..GroupOperationResult::default() },
        );
    }

    /// The tombstones for the offsets and groups that have expired by now.
    pub(crate) fn expired_tombstones(
        &self,
        wall: WallTime,
        config: &ClusterConfig,
    ) -> Vec<GroupRecord> {
        let minutes = i64::try_from(config.offsets_retention_minutes).unwrap_or(i64::MAX);
        let retention_ms = minutes.saturating_mul(60_000);

        // The offsets of a group with open transactions are not known yet.
        let mut records = Vec::new();
        for group in self.classic_groups.values() {
            if !self.appended.has_txn_offsets(group.id()) {
                let image = self.appended.group(group.id());
                records.extend(offsets::expired_classic_tombstones(
                    group,
                    image,
                    wall.0,
                    retention_ms,
                ));
            }
        }

        let modern = self.consumers.keys().chain(self.streams.keys());
        for id in modern.filter(|id| !self.appended.has_txn_offsets(id)) {
            let image = self.appended.group(id);
            records.extend(image.into_iter().flat_map(|image| {
                offsets::expired_consumer_tombstones(id, image, wall.0, retention_ms)
            }));
        }
        records
    }
}

fn load_classic_group(id: &Arc<str>, image: &CoordinatorGroupImage, now: Instant) -> ClassicGroup {
    match &image.metadata {
        Some(metadata) => ClassicGroup::load(Arc::clone(id), metadata, now),
        None => ClassicGroup::new(Arc::clone(id)),
    }
}

impl CoordinatorShard for GroupShard {
    const TOPIC: &'static str = OFFSETS_TOPIC;
    const LOADING_REASON: &'static str = "a group coordinator loads";
    const WRITE_TIMEOUT_REASON: &'static str = "a group's write times out";
    type FollowUp = Vec<GroupWriteFollowUp>;
    type Shared = CrossShardGroupState;

    fn new(
        cx: &Ctx,
        context: &CoordinatorContext,
        partition: CoordinatorPartition<Vec<GroupWriteFollowUp>>,
    ) -> GroupShard {
        GroupShard {
            partition,
            appended: GroupShardImage::default(),
            committed: GroupShardImage::default(),
            uncommitted: VecDeque::new(),
            classic_groups: BTreeMap::new(),
            removed_classic_groups: BTreeMap::new(),
            consumers: BTreeMap::new(),
            shares: BTreeMap::new(),
            streams: BTreeMap::new(),
            due: TimerQueue::default(),
            retention_at: cx
                .now
                .plus_millis(context.env.config.offsets_retention_check_interval_ms),
            deletion_results: Vec::new(),
            share_operations: Vec::new(),
            marker_results: Vec::new(),
        }
    }

    fn partition(&self) -> &CoordinatorPartition<Vec<GroupWriteFollowUp>> {
        &self.partition
    }

    fn partition_mut(&mut self) -> &mut CoordinatorPartition<Vec<GroupWriteFollowUp>> {
        &mut self.partition
    }

    fn replay(&mut self, batch: &Batch) {
        let producer_id = batch.header.producer_id;
        let end = batch.header.next_offset();
        if batch.header.is_control() {
            if let Some(commits) = is_commit_marker(batch) {
                self.apply_uncommitted(
                    end,
                    GroupImageChange::TransactionEnded { producer_id, commits },
                );
            }
            return;
        }

        let Ok(found) = records::iter_records(batch) else { return };
        let records: Vec<GroupRecord> =
            found.map_while(Result::ok).filter_map(decode_record).collect();

        let is_in_transaction = batch.header.is_transactional();
        let change = if is_in_transaction {
            GroupImageChange::InTransaction { producer_id, end, records }
        } else {
            GroupImageChange::Plain(records)
        };
        self.apply_uncommitted(end, change);
    }

    /// Builds the in-memory state of each group from the replayed log, and starts its timers.
    fn activate(&mut self, cx: &mut Ctx, context: &mut CoordinatorContext) {
        for (id, image) in self.appended.groups() {
            if image.consumer.exists() {
                let session_timeout_ms = context.consumer_group_timeouts(id).session_timeout_ms;
                let group = InMemoryGroupState::load(&image.consumer, cx.now, session_timeout_ms);
                self.consumers.insert(Arc::clone(id), group);
                continue;
            }
            if image.share.exists() {
                let session_timeout_ms =
                    share_group_config(context.env.image, context.env.config, id)
                        .session_timeout_ms;
                let group = ShareGroupRuntime::load(&image.share, cx.now, session_timeout_ms);
                self.shares.insert(Arc::clone(id), group);
                continue;
            }
            if image.streams.exists() {
                let session_timeout_ms =
                    streams_group_settings(context.env.image, context.env.config, id)
                        .timeouts
                        .session_timeout_ms;
                self.streams.insert(
                    Arc::clone(id),
                    StreamsGroupTransientState::load(&image.streams, cx.now, session_timeout_ms),
                );
                continue;
            }
            self.classic_groups.insert(Arc::clone(id), load_classic_group(id, image, cx.now));
        }

        // A classic group stays visible until its removal is committed.
        for (id, image) in self.committed.groups() {
            if image.is_classic() && !self.classic_groups.contains_key(id) {
                let group = load_classic_group(id, image, cx.now);
                self.removed_classic_groups.insert(Arc::clone(id), group);
            }
        }

        // A group may have nothing but offsets in an open transaction.
        let pending = self.appended.txn_offsets().map(|((id, _, _), _)| id);
        for id in pending
            .filter(|id| !self.consumers.contains_key(*id) && !self.streams.contains_key(*id))
        {
            self.classic_groups
                .entry(Arc::clone(id))
                .or_insert_with(|| ClassicGroup::new(Arc::clone(id)));
        }

        let all = self
            .classic_groups
            .keys()
            .chain(self.consumers.keys())
            .chain(self.shares.keys())
            .chain(self.streams.keys());
        let all: Vec<Arc<str>> = all.cloned().collect();
        all.iter().for_each(|id| self.reschedule_group_timer(id));
        let groups = all.len();
        cx.emit(EventKind::Group(GroupCoordinatorEvent::CoordinatorLoaded {
            partition: self.id(),
            groups,
        }));

        // Topics may have been deleted while no coordinator was active.
        self.report_deleted_topic_offsets(cx, context);
        self.remove_deleted_topic_offsets(cx, context, &BTreeSet::new());
    }

    /// Applies the changes up to the high watermark to the committed state.
    fn commit_up_to(&mut self, _cx: &mut Ctx, high_watermark: i64) {
        while let Some((_, change)) =
            self.uncommitted.pop_front_if(|(end, _)| *end <= high_watermark)
        {
            self.committed.apply_change(&change);
        }
        self.removed_classic_groups.retain(|id, _| {
            !self.uncommitted.is_empty()
                && self.committed.group(id).is_some_and(CoordinatorGroupImage::is_classic)
        });
    }

    fn on_write_complete(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        after: Vec<GroupWriteFollowUp>,
        result: Result<(), ErrorCode>,
    ) {
        for after in after {
            let outcome = self.run_follow_up(cx, context, after, result);
            self.apply_operation_result(cx, context, outcome);
        }
    }

    fn next_due(&self) -> Option<(Instant, &'static str)> {
        let group = self.due.earliest().map(|(at, _)| (*at, "a group's session or rebalance"));
        let retention = Some((self.retention_at, "expired offsets are looked for"));
        [group, retention].into_iter().flatten().min()
    }

    fn on_due(&mut self, cx: &mut Ctx, context: &mut CoordinatorContext) {
        while let Some(id) = self.due.first_expired_key(cx.now) {
            if self.consumers.contains_key(&id) {
                self.run_member_timers(cx, context, ModernGroupKind::Consumer, &id);
            } else if self.shares.contains_key(&id) {
                self.run_member_timers(cx, context, ModernGroupKind::Share, &id);
            } else if self.streams.contains_key(&id) {
                self.run_member_timers(cx, context, ModernGroupKind::Streams, &id);
            } else {
                self.with_classic_group(cx, context, &id, |group, env, out| group.on_due(env, out));
            }
        }
        if self.retention_at <= cx.now {
            self.retention_at =
                cx.now.plus_millis(context.env.config.offsets_retention_check_interval_ms);
            self.expire_offsets(cx, context);
        }
    }

    fn flush(
        &mut self,
        cx: &mut Ctx,
        _context: &mut CoordinatorContext,
        shared: &mut CrossShardGroupState,
    ) {
        shared.marker_results.append(&mut self.marker_results);
        shared.share_operations.append(&mut self.share_operations);
        shared.finish_group_deletions(cx, std::mem::take(&mut self.deletion_results));
    }

    /// Fails everything that waits for this coordinator with `NOT_COORDINATOR`.
    fn unload(mut self, cx: &mut Ctx, shared: &mut CrossShardGroupState) {
        let id = self.id();
        let error = ErrorCode::NotCoordinator;
        let mut out = GroupOperationResult::default();
        for follow_up in self.partition.take_all_follow_ups().into_iter().flatten() {
            match follow_up {
                GroupWriteFollowUp::Respond { token, response: deferred } => {
                    out.respond(token, deferred.into_response(Err(error)))
                }
                GroupWriteFollowUp::GroupDeleted { request, index } => {
                    self.deletion_results.push((request, index, error))
                }
                GroupWriteFollowUp::MarkerWritten(index) => {
                    self.marker_results.push((index, error))
                }
                GroupWriteFollowUp::ShareWork(work) => {
                    self.share_operations.push((*work, Err(error)))
                }
                // These requests wait as members of their groups, which answer them.
                GroupWriteFollowUp::SendAssignments { .. }
                | GroupWriteFollowUp::StaticMemberReplaced { .. } => {}
            }
        }

        for group in self.classic_groups.values_mut() {
            group.fail_waiting_requests(error, &mut out);
        }
        for (token, response) in out.responses {
            cx.respond(token, response);
        }

        cx.emit(EventKind::Group(GroupCoordinatorEvent::CoordinatorUnloaded { partition: id }));
        shared.finish_group_deletions(cx, self.deletion_results);
        shared.marker_results.extend(self.marker_results);
        shared.share_operations.extend(self.share_operations);
    }
}

/// The content of a record; `None` if it cannot be read, since no group here could use it.
fn decode_record(record: records::Record) -> Option<GroupRecord> {
    let key = record.key?;
    GroupRecord::decode(&key, record.value.as_deref()).ok().flatten()
}

/// Checks a commit by the rules of the group's type. Share groups have no committed offsets
/// (`ShareGroup.validateOffsetCommit`).
///
/// # Errors
/// Those of the rules.
pub(crate) fn validate_commit<'a>(
    shard: &GroupShard,
    group: &str,
    committer: &offsets::CommittingMember,
    is_transactional: bool,
    partitions: impl Iterator<Item = (&'a TopicImage, i32)>,
) -> Result<(), ErrorCode> {
    if let Some(consumers) = shard.consumer_group(group) {
        let partitions = partitions.map(|(topic, number)| (topic.id, number));
        offsets::check_consumer_commit(consumers, committer, is_transactional, partitions)
    } else if let Some(streams) = shard.streams_group(group) {
        let partitions = partitions.map(|(topic, number)| (topic.name.as_str(), number));
        offsets::check_streams_commit(streams, committer, is_transactional, partitions)
    } else if shard.share_group(group).is_some() {
        Err(ErrorCode::GroupIdNotFound)
    } else if is_transactional {
        offsets::check_transactional_commit(shard.classic_group(group), committer)
    } else {
        offsets::check_classic_commit(shard.classic_group(group), committer)
    }
}

fn is_offset_commit(record: &GroupRecord) -> bool {
    matches!(record, GroupRecord::Offset { value: Some(_), .. })
}

fn classic_env<'a>(cx: &Ctx, context: &CoordinatorContext<'a>) -> ClassicGroupEnv<'a> {
    ClassicGroupEnv { now: cx.now, wall_ms: cx.wall.0, config: context.env.config }
}

/// Splits records into batches that the log accepts: one, or more if one would be too large.
fn build_batches(
    records: &[GroupRecord],
    producer: Option<ProducerIdAndEpoch>,
    wall_ms: i64,
    limit: usize,
) -> Result<Vec<Batch>, ErrorCode> {
    let mut batches = Vec::new();
    let empty = match producer {
        Some(ProducerIdAndEpoch { id, epoch }) => {
            BatchBuilder::new().with_producer(id, epoch, -1).mark_transactional()
        }
        None => BatchBuilder::new(),
    };
    let mut builder = empty.clone();

    for record in records {
        let key = record.encode_key();
        let value = record.encode_value();
        let size = key.len() + value.as_ref().map_or(0, bytes::Bytes::len);
        if !builder.is_empty() && builder.uncompressed_size() + size > limit / 2 {
            batches.push(std::mem::replace(&mut builder, empty.clone()));
        }
        builder.push(wall_ms, Some(&key), value.as_deref(), &[]);
    }

    batches.push(builder);
    batches
        .into_iter()
        .map(|builder| builder.build().map_err(|_| ErrorCode::UnknownServerError))
        .collect()
}
