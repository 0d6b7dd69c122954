//! The coordinator of one partition of `__share_group_state`, on the broker that leads it (Kafka's
//! `ShareCoordinatorShard`).
//!
//! Invariants: a decision is appended first, and applied then. A successful response is sent only
//! when everything that it depends on is committed, including the writes of an earlier coordinator.
//! The epochs of a share partition only rise, until its state is deleted. A partition has no state
//! unless the metadata of its coordinator had the partition when the state began.

use crate::coordinator::deferred_response::map_write_error;
use crate::coordinator::{CoordinatorContext, CoordinatorPartition, CoordinatorShard};
use crate::io::Ctx;
use crate::mutate::Mutate;
use crate::replica::append::BelowMinIsr;
use crate::share::record::{ShareStateRecord, StoredShareState, merge_state_batches};
use crate::share::snapshot::SharePartitionProgressSnapshot;
use crate::share::{SHARE_TOPIC, ShareCoordinators, SharePartitionKey};
use kafkarium_base::mutant::Mutant;
use kafkarium_base::time::Instant;
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_protocol::records::{self, BatchBuilder};
use kafkarium_protocol::share_state::{
    NO_START_OFFSET, ShareStateOperation, ShareStateRequest, ShareStateResponse,
};
use std::collections::BTreeMap;

/// The source of a request to a coordinator.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ShareStateRequestOrigin {
    /// Another broker, with the number of its message.
    Peer(BrokerId, u64),
    /// This broker, with the number of its call.
    Local(u64),
}

/// A response with its receiver.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OutgoingShareResponse {
    pub requester: ShareStateRequestOrigin,
    pub response: ShareStateResponse,
}

/// State that the share coordinators on a broker share: responses that are ready.
#[derive(Debug, Clone, Default)]
pub struct ShareCoordinatorResponseQueue {
    /// The responses.
    pub ready: Vec<OutgoingShareResponse>,
}

/// The share coordinator of one partition of `__share_group_state`, with the stored states of its
/// share partitions.
#[derive(Debug, Clone)]
pub struct ShareCoordinatorShard {
    partition: CoordinatorPartition<OutgoingShareResponse>,
    states: BTreeMap<SharePartitionKey, StoredShareState>,
    /// The high watermark that commits all writes.
    end: i64,
    ready: Vec<OutgoingShareResponse>,
}

impl ShareCoordinators {
    /// The progress in each share partition that is coordinated here and was read.
    pub(crate) fn stored_progress(&self) -> Vec<SharePartitionProgressSnapshot> {
        let states = self
            .shards()
            .flat_map(|shard| &shard.states)
            .filter(|(_, state)| state.start_offset >= 0);
        states
            .map(|(key, state)| SharePartitionProgressSnapshot {
                group: key.group.clone(),
                partition: key.partition,
                start: state.start_offset,
                finished: state.complete_count.max(0).into(),
            })
            .collect()
    }

    /// Handles a request about a share partition. [`ShareCoordinatorResponseQueue`] gets the
    /// response, at once or after the commit.
    pub(crate) fn operation(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        requester: ShareStateRequestOrigin,
        request: &ShareStateRequest,
    ) {
        let key = SharePartitionKey::new(&request.group, request.partition);
        let handled =
            self.with_shard(cx, context, &key.coordinator_key(), |shard, cx, context, _| {
                shard.handle_request(cx, context, requester, &key, request);
            });
        if let Err(error) = handled {
            self.shared.ready.push(OutgoingShareResponse {
                requester,
                response: ShareStateResponse::from_error(request.api_name(), error),
            });
        }
    }
}

impl ShareCoordinatorShard {
    pub fn partition_id(&self) -> PartitionId {
        self.partition.id()
    }

    /// The stored states, by share partition.
    pub fn states(&self) -> &BTreeMap<SharePartitionKey, StoredShareState> {
        &self.states
    }

    /// Reads or changes the state of a share partition. A successful response waits until all
    /// writes so far are committed.
    fn handle_request(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        requester: ShareStateRequestOrigin,
        key: &SharePartitionKey,
        request: &ShareStateRequest,
    ) {
        let api_name = request.api_name();
        let error_response = |error| OutgoingShareResponse {
            requester,
            response: ShareStateResponse::from_error(api_name, error),
        };

        // The sender may know a new topic before this broker, which would remove its state as that
        // of a deleted topic.
        let begins = matches!(request.op, ShareStateOperation::Initialize { .. });
        if begins && context.env.image.partition(key.partition).is_none() {
            self.ready.push(error_response(ErrorCode::UnknownTopicOrPartition));
            return;
        }

        let decided = match state_change_for_request(self.states.get(key), &request.op, cx.wall.0) {
            Ok(decided) => decided,
            Err(error) => {
                self.ready.push(error_response(error));
                return;
            }
        };
        if let Some(value) = decided
            && let Err(error) =
                self.write(cx, context, vec![ShareStateRecord { key: key.clone(), value }])
        {
            self.ready.push(error_response(map_write_error(error)));
            return;
        }

        let mut response = ShareStateResponse::from_error(api_name, ErrorCode::None);
        if let Some(state) = self.states.get(key) {
            response.state_epoch = state.state_epoch;
            response.number = state.snapshot_epoch;
            response.leader_epoch = state.leader_epoch;
            response.start_offset = state.start_offset;
            response.complete_count = state.complete_count;
            if matches!(request.op, ShareStateOperation::Read { .. }) {
                response.batches.clone_from(&state.batches);
            }
        }

        let addressed = OutgoingShareResponse { requester, response };
        let high_watermark = context
            .replicas
            .leader_log_info(self.partition_id())
            .map_or(0, |log| log.high_watermark);
        let is_committed = high_watermark >= self.end;
        let is_committed = cx.mutate(Mutant::ShareStateAnsweredAtOnce, is_committed, || true);
        if is_committed {
            self.ready.push(addressed);
        } else {
            let deadline = cx.now.plus_millis(context.env.config.offsets_commit_timeout_ms);
            self.partition.add_commit_follow_up(self.end, deadline, addressed);
        }
    }

    /// Appends states or tombstones, and applies them.
    fn write(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        written: Vec<ShareStateRecord>,
    ) -> Result<(), ErrorCode> {
        let mut builder = BatchBuilder::new();
        for record in &written {
            builder.push(
                cx.wall.0,
                Some(&record.encode_key()),
                record.encode_value().as_deref(),
                &[],
            );
        }
        let batch = builder.build().map_err(|_| ErrorCode::UnknownServerError)?;

        self.end = self.partition.append(cx, context, vec![batch], BelowMinIsr::Append)?;
        written.into_iter().for_each(|record| self.apply(record));
        Ok(())
    }

    /// Applies a record. Only this changes a state: in an active coordinator, while one loads, and
    /// after a failover.
    fn apply(&mut self, record: ShareStateRecord) {
        match record.value {
            Some(state) => self.states.insert(record.key, state),
            None => self.states.remove(&record.key),
        };
    }

    /// Removes the states of deleted topics.
    pub(crate) fn remove_deleted_topics(&mut self, cx: &mut Ctx, context: &mut CoordinatorContext) {
        let is_deleted =
            |key: &&SharePartitionKey| !context.env.image.topics.contains_key(&key.partition.topic);
        let tombstones: Vec<ShareStateRecord> = self
            .states
            .keys()
            .filter(is_deleted)
            .map(|key| ShareStateRecord { key: key.clone(), value: None })
            .collect();
        if !tombstones.is_empty() {
            // If this write fails, the next coordinator repeats it when it becomes active.
            let _ = self.write(cx, context, tombstones);
        }
    }
}

/// The change that a request makes to the state `before`: `None` for no change, `Some(None)` for a
/// tombstone, or else the new state. A request with an outdated epoch is an error.
fn state_change_for_request(
    before: Option<&StoredShareState>,
    operation: &ShareStateOperation,
    wall_ms: i64,
) -> Result<Option<Option<StoredShareState>>, ErrorCode> {
    match *operation {
        ShareStateOperation::Initialize { state_epoch, start_offset } => match before {
            Some(before) if state_epoch < before.state_epoch => Err(ErrorCode::FencedStateEpoch),
            // A repeated request does not reset the state.
            Some(before) if state_epoch == before.state_epoch => Ok(None),
            _ => Ok(Some(Some(StoredShareState {
                snapshot_epoch: 0,
                state_epoch,
                leader_epoch: before.map_or(0, |before| before.leader_epoch),
                start_offset,
                // With a start offset the lag is known at once (`ShareGroupOffset.fromRequest`).
                complete_count: if start_offset < 0 { -1 } else { 0 },
                created_at_ms: wall_ms,
                written_at_ms: wall_ms,
                batches: Vec::new(),
            }))),
        },
        ShareStateOperation::Read { leader_epoch } => {
            let before = before.ok_or(ErrorCode::InvalidRequest)?;
            if leader_epoch < before.leader_epoch {
                return Err(ErrorCode::FencedLeaderEpoch);
            }
            let is_new = leader_epoch > before.leader_epoch;
            Ok(is_new
                .then(|| Some(StoredShareState { leader_epoch, ..next_snapshot(before, wall_ms) })))
        }
        ShareStateOperation::Write {
            number,
            state_epoch,
            leader_epoch,
            start_offset,
            complete_count,
            ref batches,
        } => {
            let before = before.ok_or(ErrorCode::InvalidRequest)?;
            if leader_epoch >= 0 && leader_epoch < before.leader_epoch {
                return Err(ErrorCode::FencedLeaderEpoch);
            }
            if state_epoch >= 0 && state_epoch < before.state_epoch {
                return Err(ErrorCode::FencedStateEpoch);
            }
            if batches.iter().any(|batch| batch.first < 0 || batch.last < batch.first) {
                return Err(ErrorCode::InvalidRequest);
            }

            let number = number.unwrap_or(before.snapshot_epoch.wrapping_add(1));
            // Each write contains the whole state, so late or repeated ones are ignored. The
            // numbers wrap around.
            if number.wrapping_sub(before.snapshot_epoch) <= 0 {
                return Ok(None);
            }
            let start_offset =
                if start_offset == NO_START_OFFSET { before.start_offset } else { start_offset };
            Ok(Some(Some(StoredShareState {
                snapshot_epoch: number,
                leader_epoch: leader_epoch.max(before.leader_epoch),
                start_offset,
                complete_count,
                batches: merge_state_batches(&before.batches, batches, start_offset),
                ..next_snapshot(before, wall_ms)
            })))
        }
        ShareStateOperation::Delete => Ok(before.map(|_| None)),
        ShareStateOperation::Summary | ShareStateOperation::HighWatermark => Ok(None),
    }
}

/// The same state as the next snapshot.
fn next_snapshot(before: &StoredShareState, wall_ms: i64) -> StoredShareState {
    StoredShareState {
        snapshot_epoch: before.snapshot_epoch.wrapping_add(1),
        written_at_ms: wall_ms,
        ..before.clone()
    }
}

impl CoordinatorShard for ShareCoordinatorShard {
    const TOPIC: &'static str = SHARE_TOPIC;
    const LOADING_REASON: &'static str = "a share coordinator loads";
    const WRITE_TIMEOUT_REASON: &'static str = "the write of a share partition's state times out";
    type FollowUp = OutgoingShareResponse;
    type Shared = ShareCoordinatorResponseQueue;

    fn new(
        _cx: &Ctx,
        _context: &CoordinatorContext,
        partition: CoordinatorPartition<OutgoingShareResponse>,
    ) -> ShareCoordinatorShard {
        ShareCoordinatorShard { partition, states: BTreeMap::new(), end: 0, ready: Vec::new() }
    }

    fn partition(&self) -> &CoordinatorPartition<OutgoingShareResponse> {
        &self.partition
    }

    fn partition_mut(&mut self) -> &mut CoordinatorPartition<OutgoingShareResponse> {
        &mut self.partition
    }

    fn replay(&mut self, batch: &Batch) {
        self.end = self.end.max(batch.header.next_offset());
        if batch.header.is_control() {
            return;
        }
        let Ok(found) = records::iter_records(batch) else { return };
        for record in found.map_while(Result::ok) {
            let Some(key) = record.key else { continue };
            // Skips records that cannot be read: no share partition here could use them.
            if let Ok(Some(read)) = ShareStateRecord::decode(&key, record.value.as_deref()) {
                self.apply(read);
            }
        }
    }

    fn activate(&mut self, cx: &mut Ctx, context: &mut CoordinatorContext) {
        self.remove_deleted_topics(cx, context);
    }

    fn commit_up_to(&mut self, _cx: &mut Ctx, _high_watermark: i64) {}

    fn on_write_complete(
        &mut self,
        _cx: &mut Ctx,
        _context: &mut CoordinatorContext,
        after: OutgoingShareResponse,
        result: Result<(), ErrorCode>,
    ) {
        self.ready.push(match result {
            Ok(()) => after,
            Err(error) => OutgoingShareResponse {
                response: ShareStateResponse::from_error(
                    after.response.api_name,
                    map_write_error(error),
                ),
                requester: after.requester,
            },
        });
    }

    fn next_due(&self) -> Option<(Instant, &'static str)> {
        None
    }

    fn on_due(&mut self, _cx: &mut Ctx, _context: &mut CoordinatorContext) {}

    fn flush(
        &mut self,
        _cx: &mut Ctx,
        _context: &mut CoordinatorContext,
        shared: &mut ShareCoordinatorResponseQueue,
    ) {
        shared.ready.append(&mut self.ready);
    }

    fn unload(mut self, _cx: &mut Ctx, shared: &mut ShareCoordinatorResponseQueue) {
        shared.ready.append(&mut self.ready);
        for OutgoingShareResponse { requester, response } in self.partition.take_all_follow_ups() {
            let response =
                ShareStateResponse::from_error(response.api_name, ErrorCode::NotCoordinator);
            shared.ready.push(OutgoingShareResponse { requester, response });
        }
    }
}
