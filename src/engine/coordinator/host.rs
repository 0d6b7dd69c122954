//! The coordinators of one kind on a broker: one for each partition of their topic that the broker
//! leads.

use crate::controller::image::MetadataImage;
use crate::coordinator::{
    CoordinatorContext, CoordinatorPartition, CoordinatorShard, TimerQueue, coordinator_of,
    partition, partition_of,
};
use crate::io::Ctx;
use kafkarium_base::time::Wake;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A broker's coordinators of one kind: one for each partition of their internal topic that the
/// broker leads.
#[derive(Debug, Clone)]
pub struct CoordinatorShards<C: CoordinatorShard> {
    shards: BTreeMap<i32, C>,
    timers: TimerQueue<i32>,
    pub(crate) shared: C::Shared,
}

impl<C: CoordinatorShard> Default for CoordinatorShards<C> {
    fn default() -> CoordinatorShards<C> {
        CoordinatorShards {
            shards: BTreeMap::new(),
            timers: TimerQueue::default(),
            shared: C::Shared::default(),
        }
    }
}

impl<C: CoordinatorShard> CoordinatorShards<C> {
    /// The partition of a key, if the topic exists.
    pub fn partition_of(image: &MetadataImage, key: &str) -> Option<PartitionId> {
        partition_of(image, C::TOPIC, key)
    }

    /// The coordinator of a key, if there is one.
    pub fn coordinator_of(image: &MetadataImage, key: &str) -> Option<BrokerId> {
        coordinator_of(image, C::TOPIC, key)
    }

    /// The coordinator of a key, if it is on this broker and has loaded.
    ///
    /// # Errors
    /// `NOT_COORDINATOR`, or `COORDINATOR_LOAD_IN_PROGRESS`.
    pub(crate) fn shard_for_key(
        &mut self,
        context: &CoordinatorContext,
        key: &str,
    ) -> Result<&mut C, ErrorCode> {
        let id = Self::partition_of(context.env.image, key).ok_or(ErrorCode::NotCoordinator)?;
        let shard = self.shard_for_partition(id).ok_or(ErrorCode::NotCoordinator)?;
        if shard.partition().is_loaded() {
            Ok(shard)
        } else {
            Err(ErrorCode::CoordinatorLoadInProgress)
        }
    }

    /// The coordinator of a partition, if it is on this broker, loaded or not.
    pub(crate) fn shard_for_partition(&mut self, id: PartitionId) -> Option<&mut C> {
        self.shards.get_mut(&id.partition).filter(|shard| shard.partition().id() == id)
    }

    /// All coordinators, by partition.
    pub fn shards(&self) -> impl Iterator<Item = &C> {
        self.shards.values()
    }

    /// The next timer of a coordinator.
    pub fn next_wake(&self) -> Option<Wake> {
        let (at, number) = self.timers.earliest()?;
        let (_, reason) = self.shards.get(number).and_then(partition::next_shard_timer)?;
        Some(Wake { at: *at, reason })
    }

    /// Calls the coordinator of a key, then settles it.
    ///
    /// # Errors
    /// As [`CoordinatorShards::shard_for_key`].
    pub(crate) fn with_shard<R>(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        key: &str,
        action: impl FnOnce(&mut C, &mut Ctx, &mut CoordinatorContext, &Arc<str>) -> R,
    ) -> Result<R, ErrorCode> {
        let shard = self.shard_for_key(context, key)?;
        let number = shard.partition().id().partition;
        let result = action(shard, cx, context, &Arc::from(key));
        self.flush_shard(cx, context, number);
        Ok(result)
    }

    /// Calls the coordinator of a partition, if it is on this broker, then flushes it.
    pub(crate) fn with_partition_shard(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        number: i32,
        action: impl FnOnce(&mut C, &mut Ctx, &mut CoordinatorContext),
    ) {
        if let Some(shard) = self.shards.get_mut(&number) {
            action(shard, cx, context);
            self.flush_shard(cx, context, number);
        }
    }

    /// Calls each loaded coordinator, then flushes it.
    pub(crate) fn for_each_shard(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        mut action: impl FnMut(&mut C, &mut Ctx, &mut CoordinatorContext),
    ) {
        for number in self.shards.keys().copied().collect::<Vec<_>>() {
            if let Some(shard) =
                self.shards.get_mut(&number).filter(|shard| shard.partition().is_loaded())
            {
                action(shard, cx, context);
                self.flush_shard(cx, context, number);
            }
        }
    }

    /// Loads, unloads or notifies coordinators after changes of leadership or high watermarks.
    pub(crate) fn on_partitions_changed(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        changed: &BTreeSet<PartitionId>,
    ) {
        for &id in changed {
            let is_ours =
                context.env.image.topics.get(&id.topic).is_some_and(|topic| topic.name == C::TOPIC);
            let log = if is_ours { context.replicas.leader_log_info(id) } else { None };

            if let Some(existing) = self.shards.get(&id.partition) {
                let is_same_topic = existing.partition().id() == id;
                let has_lost_leadership = is_same_topic && log.is_none();
                // If a new topic has the same name, its coordinator replaces the old one.
                let is_replaced = !is_same_topic && log.is_some();
                if has_lost_leadership || is_replaced {
                    self.unload(cx, id.partition);
                }
            }

            let Some(log) = log else { continue };
            let shard = self.shards.entry(id.partition).or_insert_with(|| {
                let partition = CoordinatorPartition::new(cx, id, log.leader_epoch, log.log_start);
                C::new(cx, context, partition)
            });
            shard.partition_mut().set_leader_epoch(log.leader_epoch);

            // A long log waits for its timer, and leaves this step to the short ones.
            let is_empty = log.log_start == log.log_end;
            if is_empty || log.size_bytes <= cx.load_bytes_left as u64 {
                partition::load_next_chunk(shard, cx, context);
            }
            partition::complete_committed_writes(shard, cx, context, log.high_watermark);
            self.flush_shard(cx, context, id.partition);
        }
    }

    fn unload(&mut self, cx: &mut Ctx, number: i32) {
        if let Some(shard) = self.shards.remove(&number) {
            shard.unload(cx, &mut self.shared);
        }
        self.timers.set(&number, None);
    }

    /// Handles expired timers.
    pub(crate) fn on_wake(&mut self, cx: &mut Ctx, context: &mut CoordinatorContext) {
        while let Some(number) = self.timers.first_expired_key(cx.now) {
            self.timers.set(&number, None);
            let Some(shard) = self.shards.get_mut(&number) else { continue };
            partition::run_shard_timers(shard, cx, context);

            let is_loading = !shard.partition().is_loaded();
            self.flush_shard(cx, context, number);
            if is_loading {
                // The step has loaded its share, and requests come before the next one.
                break;
            }
        }
    }

    /// After each call of a coordinator: passes on its results and requests, and sets its timer.
    pub(crate) fn flush_shard(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        number: i32,
    ) {
        let Some(shard) = self.shards.get_mut(&number) else { return };
        shard.flush(cx, context, &mut self.shared);
        let due = partition::next_shard_timer(shard);
        self.timers.set(&number, due.map(|(at, _)| at));
    }
}
