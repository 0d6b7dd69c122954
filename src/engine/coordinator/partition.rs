//! A partition of an internal topic in its coordinator: the loaded offset, and uncommitted writes.
//!
//! Invariants: a coordinator decides nothing before it has read its partition to the end. A write
//! ends once: when it is committed, after a timeout, or when this broker is no longer the leader.
//! After a timeout it can still be committed later.

use crate::coordinator::topics::OFFSETS_TOPIC;
use crate::coordinator::{CoordinatorContext, CoordinatorShard};
use crate::io::Ctx;
use crate::replica::append::BelowMinIsr;
use kafkarium_base::mutant::Mutant;
use kafkarium_base::time::Instant;
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::PartitionId;
use std::collections::VecDeque;

/// The pause after a failed read of the log, in milliseconds.
const LOAD_RETRY_MS: u64 = 1_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ShardLoadState {
    /// Reads the log: the next offset, and the time of the next step.
    Loading { from: i64, at: Instant },
    /// Has read the log up to this offset.
    Loaded { end: i64 },
}

#[derive(Debug, Clone)]
struct UncommittedWrite<A> {
    /// The high watermark that commits it.
    end: i64,
    /// When the write times out.
    deadline: Instant,
    follow_up: A,
}

/// A partition of an internal topic in its coordinator: how far it is loaded, and the writes that
/// wait for their commit.
#[derive(Debug, Clone)]
pub struct CoordinatorPartition<A> {
    id: PartitionId,
    leader_epoch: i32,
    load_state: ShardLoadState,
    writes: VecDeque<UncommittedWrite<A>>,
}

impl<A> CoordinatorPartition<A> {
    /// A partition whose log is to be read from an offset on.
    pub(super) fn new(
        cx: &Ctx,
        id: PartitionId,
        leader_epoch: i32,
        log_start: i64,
    ) -> CoordinatorPartition<A> {
        CoordinatorPartition {
            id,
            leader_epoch,
            load_state: ShardLoadState::Loading { from: log_start, at: cx.now },
            writes: VecDeque::new(),
        }
    }

    pub fn id(&self) -> PartitionId {
        self.id
    }

    /// The leader epoch of this broker.
    pub fn leader_epoch(&self) -> i32 {
        self.leader_epoch
    }

    /// The leader epoch has risen while this broker remained the leader.
    pub(super) fn set_leader_epoch(&mut self, leader_epoch: i32) {
        self.leader_epoch = leader_epoch;
    }

    /// Whether the log is read to its end.
    pub fn is_loaded(&self) -> bool {
        matches!(self.load_state, ShardLoadState::Loaded { .. })
    }

    /// Whether a record with this end offset was in the log before the coordinator became active.
    pub(crate) fn is_in_loaded_range(&self, end: i64) -> bool {
        matches!(self.load_state, ShardLoadState::Loaded { end: loaded } if end <= loaded)
    }

    /// Appends all records or none. Returns the high watermark that commits them.
    ///
    /// # Errors
    /// As [`ReplicaManager::append_as_coordinator`](crate::replica::ReplicaManager).
    pub fn append(
        &self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        batches: Vec<Batch>,
        below_min_isr: BelowMinIsr,
    ) -> Result<i64, ErrorCode> {
        context.replicas.append_as_coordinator(
            cx,
            context.env,
            self.id,
            self.leader_epoch,
            batches,
            below_min_isr,
        )
    }

    /// Adds a follow-up for a write. It runs when the high watermark reaches `end`, or at the
    /// deadline.
    pub(crate) fn add_commit_follow_up(&mut self, end: i64, deadline: Instant, follow_up: A) {
        self.writes.push_back(UncommittedWrite { end, deadline, follow_up });
    }

    /// The follow-ups of all waiting writes, for a coordinator that is unloaded.
    pub(crate) fn take_all_follow_ups(&mut self) -> Vec<A> {
        self.take_follow_ups_while(|_| true)
    }

    fn take_follow_ups_while(&mut self, is_done: impl Fn(&UncommittedWrite<A>) -> bool) -> Vec<A> {
        let mut done = Vec::new();
        while let Some(write) = self.writes.pop_front_if(|write| is_done(write)) {
            done.push(write.follow_up);
        }
        done
    }
}

/// When the next timer of a coordinator expires, and why.
pub(super) fn next_shard_timer<C: CoordinatorShard>(
    coordinator: &C,
) -> Option<(Instant, &'static str)> {
    let partition = coordinator.partition();
    match partition.load_state {
        ShardLoadState::Loading { at, .. } => Some((at, C::LOADING_REASON)),
        ShardLoadState::Loaded { .. } => {
            let write =
                partition.writes.front().map(|write| (write.deadline, C::WRITE_TIMEOUT_REASON));
            [write, coordinator.next_due()].into_iter().flatten().min()
        }
    }
}

/// Replays as much of the log as the step may still load, and activates the coordinator at the
/// log's end. Its timer stays due, so it continues in the next step. A read that fails is repeated
/// after a pause.
pub(super) fn load_next_chunk<C: CoordinatorShard>(
    coordinator: &mut C,
    cx: &mut Ctx,
    context: &mut CoordinatorContext,
) {
    let id = coordinator.partition().id;
    let ShardLoadState::Loading { from, .. } = coordinator.partition().load_state else {
        return;
    };
    let Some(log) = context.replicas.leader_log_info(id) else { return };

    let mut next = from.max(log.log_start);
    let max_bytes = cx.load_bytes_left;
    if max_bytes == 0 && next < log.log_end {
        return;
    }

    let mut resume_at = cx.now;
    match context.replicas.read_as_coordinator(cx, id, next, max_bytes) {
        Ok(mut batches) => {
            cx.load_bytes_left = max_bytes.saturating_sub(batches.iter().map(Batch::size).sum());
            if cx.has_mutant(Mutant::CoordinatorLoadsHalf) && C::TOPIC == OFFSETS_TOPIC {
                batches.truncate(batches.len().div_ceil(2));
                next = log.log_end;
            }
            for batch in &batches {
                coordinator.replay(batch);
                next = next.max(batch.header.next_offset());
            }
            if batches.is_empty() {
                next = log.log_end;
            }
        }
        Err(_) => resume_at = cx.now.plus_millis(LOAD_RETRY_MS),
    }

    coordinator.partition_mut().load_state = ShardLoadState::Loading { from: next, at: resume_at };
    coordinator.commit_up_to(cx, log.high_watermark);
    if next >= log.log_end {
        coordinator.partition_mut().load_state = ShardLoadState::Loaded { end: log.log_end };
        coordinator.activate(cx, context);
    }
}

/// The high watermark may have moved: runs the follow-ups of committed writes.
pub(super) fn complete_committed_writes<C: CoordinatorShard>(
    coordinator: &mut C,
    cx: &mut Ctx,
    context: &mut CoordinatorContext,
    high_watermark: i64,
) {
    coordinator.commit_up_to(cx, high_watermark);
    for follow_up in
        coordinator.partition_mut().take_follow_ups_while(|write| write.end <= high_watermark)
    {
        coordinator.on_write_complete(cx, context, follow_up, Ok(()));
    }
}

/// Handles expired timers.
pub(super) fn run_shard_timers<C: CoordinatorShard>(
    coordinator: &mut C,
    cx: &mut Ctx,
    context: &mut CoordinatorContext,
) {
    let now = cx.now;
    match coordinator.partition().load_state {
        ShardLoadState::Loading { at, .. } if at > now => return,
        ShardLoadState::Loading { .. } => load_next_chunk(coordinator, cx, context),
        ShardLoadState::Loaded { .. } => {
            for follow_up in
                coordinator.partition_mut().take_follow_ups_while(|write| write.deadline <= now)
            {
                coordinator.on_write_complete(
                    cx,
                    context,
                    follow_up,
                    Err(ErrorCode::RequestTimedOut),
                );
            }
            coordinator.on_due(cx, context);
        }
    }

    if coordinator.partition().is_loaded()
        && let Some(log) = context.replicas.leader_log_info(coordinator.partition().id)
    {
        complete_committed_writes(coordinator, cx, context, log.high_watermark);
    }
}
