//! What the coordinators of internal topics share (Kafka's `CoordinatorRuntime`). A key belongs to
//! one partition of a topic, and the broker that leads the partition is its coordinator. This
//! module finds the coordinator of a key, loads a coordinator from its partition when its broker
//! becomes the leader, calls it when a timer is due, notifies it when its records are committed,
//! and unloads it when its broker no longer leads.
//!
//! The keys and the decisions belong to a [`CoordinatorShard`]: `group/shard.rs`, `txn/shard.rs`
//! and `share/shard.rs`.

mod context;
pub(crate) mod deferred_response;
mod driver;
pub(crate) mod fields;
pub(crate) mod host;
mod log;
pub(crate) mod partition;
mod timers;
pub(crate) mod topics;

pub(crate) use context::CoordinatorContext;
pub(crate) use deferred_response::{DeferredResponse, FallibleResponse};
pub(crate) use host::CoordinatorShards;
pub(crate) use partition::CoordinatorPartition;
pub(crate) use timers::TimerQueue;

use crate::controller::image::MetadataImage;
use crate::io::Ctx;
use kafkarium_base::time::Instant;
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use std::fmt::Debug;

/// The rules of one kind of coordinator, and its state for one partition.
pub trait CoordinatorShard: Debug + Clone {
    /// The internal topic with its state.
    const TOPIC: &'static str;
    /// The reason of its timer while it loads, for people.
    const LOADING_REASON: &'static str;
    /// The reason of its timer while a write waits for the high watermark, for people.
    const WRITE_TIMEOUT_REASON: &'static str;
    /// The follow-up of a write.
    type FollowUp: Debug + Clone;
    /// State that the coordinators on a broker share, such as requests to several of them.
    type Shared: Debug + Clone + Default;

    /// A coordinator of a partition that its broker has started to lead, with nothing loaded.
    fn new(
        cx: &Ctx,
        context: &CoordinatorContext,
        partition: CoordinatorPartition<Self::FollowUp>,
    ) -> Self;

    fn partition(&self) -> &CoordinatorPartition<Self::FollowUp>;

    /// Its partition, mutably.
    fn partition_mut(&mut self) -> &mut CoordinatorPartition<Self::FollowUp>;

    /// Applies a batch from the log while it loads.
    fn replay(&mut self, batch: &Batch);

    /// Becomes active, after it has read its log to the end.
    fn activate(&mut self, cx: &mut Ctx, context: &mut CoordinatorContext);

    /// Everything below the high watermark is committed.
    fn commit_up_to(&mut self, cx: &mut Ctx, high_watermark: i64);

    /// A write is committed, has timed out or has failed.
    fn on_write_complete(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        follow_up: Self::FollowUp,
        result: Result<(), ErrorCode>,
    );

    /// Its next own timer, and the reason. Only for active coordinators.
    fn next_due(&self) -> Option<(Instant, &'static str)>;

    fn on_due(&mut self, cx: &mut Ctx, context: &mut CoordinatorContext);

    /// Passes on results and requests after each call.
    fn flush(&mut self, cx: &mut Ctx, context: &mut CoordinatorContext, shared: &mut Self::Shared);

    /// Its broker no longer leads the partition: fails waiting requests, so that clients retry.
    fn unload(self, cx: &mut Ctx, shared: &mut Self::Shared);
}

/// The partition of a key, for a number of partitions: Java's `String.hashCode` without its sign
/// (`GroupCoordinator.partitionFor`, `TransactionStateManager.partitionFor`, `Utils.abs`).
pub fn hash_to_partition(key: &str, partitions: usize) -> i32 {
    let hash = key
        .encode_utf16()
        .fold(0_i32, |hash, unit| hash.wrapping_mul(31).wrapping_add(i32::from(unit)));
    let positive = if hash == i32::MIN { 0 } else { hash.abs() };
    let count = i32::try_from(partitions).unwrap_or(i32::MAX).max(1);
    positive % count
}

/// The partition of a topic for a key, if the topic exists.
pub(crate) fn partition_of(image: &MetadataImage, topic: &str, key: &str) -> Option<PartitionId> {
    let topic = image.topic_by_name(topic)?;
    Some(PartitionId::new(topic.id, hash_to_partition(key, topic.partitions.len())))
}

/// The coordinator of a key, if there is one.
pub(crate) fn coordinator_of(image: &MetadataImage, topic: &str, key: &str) -> Option<BrokerId> {
    image.partition(partition_of(image, topic, key)?)?.leader
}
