//! The states of a share group's partitions: created before the partitions are assigned, changed or
//! deleted by administrators while the group has no members, and deleted with the group. Share
//! coordinators store these states; this module decides the requests to them, and handles the
//! responses.

use crate::coordinator::CoordinatorContext;
use crate::group::record::GroupRecord;
use crate::group::shard::GroupShard;
use crate::group::share::record::{
    ShareGroupRecord, ShareGroupTopicPartitions, ShareOnlyRecord, ShareStateTopics,
};
use crate::group::{GroupOperationResult, GroupWriteFollowUp};
use crate::io::Ctx;
use crate::observe::GroupCoordinatorEvent;
use crate::share::state_client::{ShareStateOperationPurpose, ShareStateRequestBatch};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{PartitionId, TopicId};
use kafkarium_protocol::share_state::{NO_START_OFFSET, ShareStateOperation, ShareStateRequest};
use std::collections::BTreeSet;
use std::sync::Arc;

impl GroupShard {
    pub(super) fn is_initializing_share_states(&self, id: &str) -> bool {
        self.shares.get(id).is_some_and(|group| group.is_initializing)
    }

    /// Starts work when the group's records are committed
    /// (`GroupCoordinatorService.persisterInitialize`). A coordinator that was replaced does not
    /// know it: its late requests would change states in use.
    fn queue_share_operation(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        records: Vec<GroupRecord>,
        operation: ShareStateRequestBatch,
    ) {
        let follow_ups = vec![GroupWriteFollowUp::ShareWork(Box::new(operation))];
        self.apply_operation_result(
            cx,
            context,
            GroupOperationResult {
                records,
                follow_ups,
                waits_for_earlier: true,
                ..GroupOperationResult::default()
            },
        );
    }

    /// Asks share coordinators to initialize states.
    pub(super) fn initialize_share_states(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        id: &Arc<str>,
        missing: Vec<PartitionId>,
    ) {
        let Some(state_epoch) = self.share_group(id).map(|image| image.epoch()) else { return };
        let Some(group) = self.shares.get_mut(id) else { return };
        if missing.is_empty() {
            return;
        }

        group.is_initializing = true;
        let op = ShareStateOperation::Initialize { state_epoch, start_offset: NO_START_OFFSET };
        let requests = missing
            .into_iter()
            .map(|partition| share_state_request(id, partition, op.clone()))
            .collect();
        let kind = ShareStateOperationPurpose::Initialize { group: Arc::clone(id) };
        self.queue_share_operation(
            cx,
            context,
            Vec::new(),
            ShareStateRequestBatch { kind, requests },
        );
    }

    /// Records that the `initialized` partitions of the group `id` have a state now. The next
    /// heartbeat requests the states that are still missing again.
    pub(crate) fn on_share_states_initialized(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        id: &Arc<str>,
        initialized: &[PartitionId],
    ) {
        if let Some(group) = self.shares.get_mut(id) {
            group.is_initializing = false;
        }
        if self.share_group(id).is_none() {
            return;
        }

        let mut update = self.share_group_updater(context, id);
        let mut states = update.image().state_partition_metadata();
        for partition in initialized {
            let Some(topic) = context.env.image.topics.get(&partition.topic) else { continue };
            if let Some(initializing) = states.initializing.get_mut(&partition.topic) {
                initializing.partitions.remove(&partition.partition);
            }
            let empty_topic = || ShareGroupTopicPartitions {
                name: Arc::from(topic.name.as_str()),
                partitions: BTreeSet::new(),
            };
            states
                .initialized
                .entry(partition.topic)
                .or_insert_with(empty_topic)
                .partitions
                .insert(partition.partition);
        }

        update.set_state_partition_metadata(states);
        self.apply_operation_result(
            cx,
            context,
            GroupOperationResult {
                records: update.into_records(),
                ..GroupOperationResult::default()
            },
        );
    }

    /// The states of some topics were deleted, or their deletion failed.
    pub(crate) fn on_share_states_deleted(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        id: &Arc<str>,
        deleted: &BTreeSet<TopicId>,
    ) {
        if self.share_group(id).is_none() {
            return;
        }

        let mut update = self.share_group_updater(context, id);
        let mut states = update.image().state_partition_metadata();
        let is_left = |topic: &TopicId, _: &mut ShareGroupTopicPartitions| !deleted.contains(topic);
        states.initialized.retain(is_left);
        states.initializing.retain(is_left);
        update.set_state_partition_metadata(states);
        self.apply_operation_result(
            cx,
            context,
            GroupOperationResult {
                records: update.into_records(),
                ..GroupOperationResult::default()
            },
        );
    }

    /// Checks that administrators may change a share group: it exists and has no members.
    ///
    /// # Errors
    /// `GROUP_ID_NOT_FOUND` or `NON_EMPTY_GROUP`.
    pub(crate) fn check_share_group_empty(&self, id: &str) -> Result<(), ErrorCode> {
        let image = self.share_group(id).ok_or(ErrorCode::GroupIdNotFound)?;
        if image.members().len() == 0 { Ok(()) } else { Err(ErrorCode::NonEmptyGroup) }
    }

    /// Checks that administrators may set a share group's offsets: it has no members. It need not
    /// exist yet.
    ///
    /// # Errors
    /// `GROUP_ID_NOT_FOUND` if the name belongs to a group of another type, or `NON_EMPTY_GROUP`.
    pub(crate) fn check_share_offsets_alterable(&self, id: &str) -> Result<(), ErrorCode> {
        match self.share_group(id) {
            None if !self.has_non_share_group(id) => Ok(()),
            _ => self.check_share_group_empty(id),
        }
    }

    /// Sets the start offsets of the share group `id`: marks the partitions as initializing, and
    /// queues the requests that replace their states at the share coordinators. `kind` says what
    /// happens with the results.
    pub(crate) fn set_share_offsets(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        id: &Arc<str>,
        offsets: &[(PartitionId, i64)],
        kind: ShareStateOperationPurpose,
    ) {
        if offsets.is_empty() {
            self.queue_share_operation(
                cx,
                context,
                Vec::new(),
                ShareStateRequestBatch { kind, requests: Vec::new() },
            );
            return;
        }

        let mut update = self.share_group_updater(context, id);
        if self.classic_groups.contains_key(id) {
            update.delete_classic_group();
        }
        let mut states = update.image().state_partition_metadata();
        for (partition, _) in offsets {
            let Some(topic) = context.env.image.topics.get(&partition.topic) else { continue };
            let empty_topic = || ShareGroupTopicPartitions {
                name: Arc::from(topic.name.as_str()),
                partitions: BTreeSet::new(),
            };
            states
                .initializing
                .entry(partition.topic)
                .or_insert_with(empty_topic)
                .partitions
                .insert(partition.partition);
        }

        update.set_state_partition_metadata(states);

        // This removes no member, but raises the group epoch. A share coordinator replaces an
        // existing state only for a higher epoch.
        update.remove_members(&[]);

        let state_epoch = update.image().epoch();
        let requests = offsets
            .iter()
            .map(|(partition, start_offset)| {
                share_state_request(
                    id,
                    *partition,
                    ShareStateOperation::Initialize { state_epoch, start_offset: *start_offset },
                )
            })
            .collect();
        self.queue_share_operation(
            cx,
            context,
            update.into_records(),
            ShareStateRequestBatch { kind, requests },
        );
    }

    /// Deletes the states of a share group in some topics. Writes its record about states again,
    /// which only a coordinator that was not replaced can commit.
    pub(crate) fn delete_share_states(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        id: &Arc<str>,
        is_selected: impl Fn(TopicId) -> bool,
        kind: ShareStateOperationPurpose,
    ) {
        let Some(image) = self.share_group(id) else { return };
        let states =
            image.partitions_with_state().into_iter().filter(|state| is_selected(state.topic));
        let requests: Vec<ShareStateRequest> = states
            .map(|state| share_state_request(id, state, ShareStateOperation::Delete))
            .collect();

        let record =
            ShareGroupRecord::Own(ShareOnlyRecord::States(Some(image.state_partition_metadata())));
        let record =
            (!requests.is_empty()).then(|| GroupRecord::Share { group: Arc::clone(id), record });
        self.queue_share_operation(
            cx,
            context,
            record.into_iter().collect(),
            ShareStateRequestBatch { kind, requests },
        );
    }

    /// The states of a share group are deleted: deletes the group too.
    pub(crate) fn finish_share_group_deletion(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        id: &Arc<str>,
        (request, index): (u64, usize),
        error: ErrorCode,
    ) {
        let error = self.check_share_group_empty(id).err().unwrap_or(error);
        if !error.is_none() {
            self.deletion_results.push((request, index, error));
            return;
        }

        let of_share = |record| GroupRecord::Share { group: Arc::clone(id), record };
        let records = self.share_group(id).map(|image| image.tombstones()).unwrap_or_default();
        let outcome = GroupOperationResult {
            records: records.into_iter().map(of_share).collect(),
            follow_ups: vec![GroupWriteFollowUp::GroupDeleted { request, index }],
            events: vec![GroupCoordinatorEvent::Deleted { group: id.to_string() }],
            ..GroupOperationResult::default()
        };
        self.apply_operation_result(cx, context, outcome);
    }

    /// Removes the states of deleted topics.
    pub(in crate::group) fn remove_deleted_topic_states(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
    ) {
        let ids: Vec<Arc<str>> = self.shares.keys().cloned().collect();
        for id in ids {
            let Some(image) = self.share_group(&id) else { continue };
            let states = image.state_partition_metadata();
            let all = |topics: &ShareStateTopics| topics.keys().copied().collect::<Vec<TopicId>>();
            let known = all(&states.initialized).into_iter().chain(all(&states.initializing));
            let deleted: BTreeSet<TopicId> =
                known.filter(|topic| !context.env.image.topics.contains_key(topic)).collect();
            if !deleted.is_empty() {
                self.on_share_states_deleted(cx, context, &id, &deleted);
            }
        }
    }
}

fn share_state_request(
    group: &Arc<str>,
    partition: PartitionId,
    op: ShareStateOperation,
) -> ShareStateRequest {
    ShareStateRequest { group: Arc::clone(group), partition, op }
}
