//! Limits the bytes per second that a leader sends to replicas that are not in sync, while
//! partitions move (KIP-73).
//!
//! Invariants: in-sync replicas are never throttled. As in Kafka, a write can still wait for a
//! throttled replica that keeps up and may join the ISR. A batch is never split, and a longer pause
//! follows if it exceeds the limit. The rate applies to all partitions of the broker together.
//! Raising or removing a throttle ends the pause.
//!
//! Not here: the limit of what a follower receives (`follower_throttle.rs`).

use super::timers::ReplicaManagerTimer;
use super::{ReplicaManager, ReplicaManagerContext};
use crate::controller::configs::{LEADER_THROTTLE_RATE, throttle_rate};
use crate::io::Ctx;
use kafkarium_base::config::ThrottledReplicas;
use kafkarium_base::mutant::Mutant;
use kafkarium_base::time::Instant;
use kafkarium_protocol::ids::{BrokerId, PartitionId};

/// The time that the throttled bytes of a broker take at its rate, in one direction.
#[derive(Debug, Clone, Default)]
pub(super) struct ReplicationThrottle {
    /// When the bytes so far are within the rate again.
    pub throttled_until: Instant,
    /// The rate from which the pause was computed, in bytes per second.
    rate: u64,
}

impl ReplicationThrottle {
    /// Extends the pause by the time that these bytes take at a rate, in bytes per second.
    pub(super) fn charge(&mut self, now: Instant, bytes: usize, rate: u64) {
        let duration_ms = (bytes as u64).saturating_mul(1_000) / rate.max(1);
        self.throttled_until = self.throttled_until.max(now).plus_millis(duration_ms);
        self.rate = rate;
    }

    /// Whether the pause lasts, and applies at this rate. `None` means no limit.
    pub(super) fn is_paused(&self, now: Instant, rate: Option<u64>) -> bool {
        self.throttled_until > now && rate.is_some_and(|rate| rate <= self.rate)
    }
}

/// The limit for a partition's replicas that are not in sync, in bytes per second; `None` for no
/// limit.
pub(super) fn partition_throttle_rate(
    throttle: Option<&ThrottledReplicas>,
    id: PartitionId,
) -> Option<u64> {
    let throttle = throttle?;
    let is_throttled =
        throttle.partitions.as_ref().is_none_or(|throttled| throttled.contains(&id.partition));
    is_throttled.then_some(throttle.rate)
}

/// Whether a change of the settings has raised or removed a partition's limit.
pub(super) fn is_throttle_relaxed(
    before: Option<&ThrottledReplicas>,
    after: Option<&ThrottledReplicas>,
    id: PartitionId,
) -> bool {
    let Some(old_rate) = partition_throttle_rate(before, id) else { return false };
    partition_throttle_rate(after, id).is_none_or(|rate| rate > old_rate)
}

impl ReplicaManager {
    /// The limit for a partition's records to a follower, in bytes per second; `None` for no limit.
    pub(super) fn throttle_rate_limit(&self, id: PartitionId, follower: BrokerId) -> Option<u64> {
        let replica = self.partitions.get(&id)?;
        let rate = partition_throttle_rate(replica.config.leader_throttle.as_ref(), id)?;
        let is_in_sync = replica.as_leader()?.isr.contains(&follower);
        (!is_in_sync).then_some(rate)
    }

    /// Whether nothing may be sent to throttled replicas now. If so, the follower is checked again
    /// later.
    pub(super) fn defer_if_throttled(&mut self, cx: &Ctx, follower: BrokerId) -> bool {
        let is_exceeded = self.throttle.throttled_until > cx.now;
        if is_exceeded {
            self.timers.set(self.throttle.throttled_until, ReplicaManagerTimer::Throttle(follower));
        }
        is_exceeded
    }

    /// Counts bytes sent to a throttled replica.
    pub(super) fn charge_throttle(&mut self, cx: &Ctx, bytes: usize, rate: u64) {
        self.throttle.charge(cx.now, bytes, rate);
    }

    /// The settings of this broker may have changed: ends the pause if its rate is higher or gone.
    /// No replica notices that after the throttled partitions have moved away.
    pub(super) fn apply_broker_throttle(&mut self, cx: &Ctx, env: &ReplicaManagerContext) {
        let rate = throttle_rate(env.image, env.config, env.broker, LEADER_THROTTLE_RATE);
        if !self.throttle.is_paused(cx.now, rate) {
            self.end_throttle_pause(cx);
        }
    }

    /// Ends the pause, and lets all followers continue.
    pub(super) fn end_throttle_pause(&mut self, cx: &Ctx) {
        if cx.has_mutant(Mutant::ThrottlePauseKept) {
            return;
        }
        if self.throttle.throttled_until <= cx.now {
            return;
        }

        let until = std::mem::replace(&mut self.throttle.throttled_until, cx.now);
        for follower in Vec::from_iter(self.follower_sessions.keys().copied()) {
            self.timers.cancel(until, ReplicaManagerTimer::Throttle(follower));
            self.unthrottle_follower(follower);
        }
    }

    /// A partition's ISR has changed: followers that have joined it do not wait for the pause.
    pub(super) fn release_unthrottled_followers(&mut self, id: PartitionId) {
        let Some(leader) = self.partitions.get(&id).and_then(|replica| replica.as_leader()) else {
            return;
        };

        for follower in &leader.isr {
            if let Some(session) = self.follower_sessions.get_mut(follower)
                && session.release_throttled(id)
            {
                self.touched_followers.insert(*follower);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_above_the_rate_delay_the_next_response() {
        let mut throttle = ReplicationThrottle::default();
        let at = Instant::from_millis;
        throttle.charge(at(5_000), 1_000, 1_000);
        assert_eq!(throttle.throttled_until, at(6_000));
        throttle.charge(at(5_500), 500, 1_000);
        assert_eq!(throttle.throttled_until, at(6_500), "for all together");
        throttle.charge(at(9_000), 10, 1_000);
        assert_eq!(throttle.throttled_until, at(9_010), "what was not used is not saved");
    }
}
