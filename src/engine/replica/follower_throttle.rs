//! Limits the bytes per second that a broker receives for its replicas that are not in sync, from
//! all leaders together (`follower.replication.throttled.rate`, KIP-73).
//!
//! A broker that has received too much pauses: it leaves its throttled partitions out of its
//! fetches until the bytes are within the rate again
//! (`ReplicaFetcherThread.shouldFollowerThrottle`).
//!
//! Invariants: a replica never waits if it is in the ISR or has reached its leader's high
//! watermark, and neither do the other partitions of a fetch. A single leader that keeps the same
//! rate causes no pause. Raising or removing a throttle ends the pause.
//!
//! Not here: the limit of what a leader sends (`throttle.rs`).

use super::partition::Replica;
use super::throttle::{ReplicationThrottle, partition_throttle_rate};
use super::timers::ReplicaManagerTimer;
use super::{ReplicaManager, ReplicaManagerContext};
use crate::controller::configs::{FOLLOWER_THROTTLE_RATE, throttle_rate};
use crate::io::Ctx;
use kafkarium_base::time::Instant;
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::ids::PartitionId;
use kafkarium_protocol::peer::ReplicaFetchResult;
use std::collections::BTreeSet;

/// How much earlier than the rate allows records may arrive without a pause, in milliseconds. A
/// throttled leader sends on time, but the delay of its responses varies.
const EARLY_ARRIVAL_MS_MAX: u64 = 1_000;

/// What a broker has received for its throttled replicas.
#[derive(Debug, Clone, Default)]
pub(super) struct FollowerThrottle {
    received: ReplicationThrottle,
    /// The end of the pause, for which a timer is set; `None` if there is no pause.
    paused_until: Option<Instant>,
    /// The throttled replicas that had reached the high watermark in their leader's last response.
    caught_up: BTreeSet<PartitionId>,
}

impl FollowerThrottle {
    /// A partition is no longer fetched from its leader.
    pub(super) fn forget_partition(&mut self, id: PartitionId) {
        self.caught_up.remove(&id);
    }
}

/// The limit for a follower's fetches of a partition, in bytes per second; `None` if the partition
/// is not throttled on this broker, or the replica is in the ISR.
pub(super) fn follower_throttle_rate(
    env: &ReplicaManagerContext,
    replica: &Replica,
    id: PartitionId,
) -> Option<u64> {
    let rate = partition_throttle_rate(replica.config.follower_throttle.as_ref(), id)?;
    let is_in_sync = env.image.partition(id)?.isr.contains(&env.broker);
    (!is_in_sync).then_some(rate)
}

impl ReplicaManager {
    /// Whether a partition has to wait for the end of the pause.
    pub(super) fn must_pause_fetching(&self, env: &ReplicaManagerContext, id: PartitionId) -> bool {
        let throttle = &self.follower_throttle;
        if throttle.paused_until.is_none() || throttle.caught_up.contains(&id) {
            return false;
        }

        let Some(replica) = self.partitions.get(&id) else { return false };
        follower_throttle_rate(env, replica, id).is_some()
    }

    /// Counts the records that a throttled replica has just appended. If they came too early, that
    /// begins a pause or extends it.
    pub(super) fn charge_follower_throttle(
        &mut self,
        cx: &Ctx,
        env: &ReplicaManagerContext,
        response: &ReplicaFetchResult,
    ) {
        let id = response.partition;
        let throttle = &mut self.follower_throttle;
        throttle.caught_up.remove(&id);

        let Some(replica) = self.partitions.get(&id) else { return };
        let Some(rate) = follower_throttle_rate(env, replica, id) else { return };
        if replica.log.end_offset() >= response.high_watermark {
            throttle.caught_up.insert(id);
        }
        if response.batches.is_empty() {
            return;
        }

        let is_early = throttle.received.throttled_until > cx.now.plus_millis(EARLY_ARRIVAL_MS_MAX);
        throttle.received.charge(cx.now, response.batches.iter().map(Batch::size).sum(), rate);
        if !is_early && throttle.paused_until.is_none() {
            return;
        }

        let until = throttle.received.throttled_until;
        match throttle.paused_until.replace(until) {
            Some(earlier) => self.timers.cancel(earlier, ReplicaManagerTimer::FollowerThrottle),
            None => self.hold_back_throttled_fetches(env),
        }
        self.timers.set(until, ReplicaManagerTimer::FollowerThrottle);
    }

    /// Ends the pause, if there is one, and fetches the throttled partitions again.
    pub(super) fn end_follower_pause(&mut self) {
        if let Some(until) = self.follower_throttle.paused_until.take() {
            self.timers.cancel(until, ReplicaManagerTimer::FollowerThrottle);
            self.resume_throttled_fetches();
        }
    }

    /// A throttle was raised or removed: the bytes that were received under it no longer count.
    pub(super) fn reset_follower_throttle(&mut self) {
        self.follower_throttle.received = ReplicationThrottle::default();
        self.end_follower_pause();
    }

    /// The settings of this broker may have changed: resets the throttle if its rate is higher or
    /// gone. No replica notices that after the throttled partitions have moved away.
    pub(super) fn apply_follower_throttle_rate(&mut self, cx: &Ctx, env: &ReplicaManagerContext) {
        let rate = throttle_rate(env.image, env.config, env.broker, FOLLOWER_THROTTLE_RATE);
        if !self.follower_throttle.received.is_paused(cx.now, rate) {
            self.reset_follower_throttle();
        }
    }
}
