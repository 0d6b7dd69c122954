//! Limits the bytes per second that a leader sends to replicas that are not in sync, while
//! partitions move (KIP-73).
//!
//! Invariants: in-sync replicas are never throttled, so no write waits for a move. A batch is never
//! split, and a longer pause follows if it exceeds the limit. The rate applies to all partitions of
//! the broker together.
//!
//! Not here: the followers' throttle, `follower.replication.throttled.rate`, which would have no
//! further effect.

use super::ReplicaManager;
use super::timers::ReplicaManagerTimer;
use crate::io::Ctx;
use kafkarium_base::time::Instant;
use kafkarium_protocol::ids::{BrokerId, PartitionId};

/// When the broker may send to throttled replicas again.
#[derive(Debug, Clone, Default)]
pub(super) struct ReplicationThrottle {
    throttled_until: Instant,
}

impl ReplicationThrottle {
    /// Extends the pause by the time that these bytes take at a rate, in bytes per second.
    fn charge(&mut self, now: Instant, bytes: usize, rate: u64) {
        let duration_ms = (bytes as u64).saturating_mul(1_000) / rate.max(1);
        self.throttled_until = self.throttled_until.max(now).plus_millis(duration_ms);
    }
}

impl ReplicaManager {
    /// The limit for a partition's records to a follower, in bytes per second; `None` for no limit.
    pub(super) fn throttle_rate_limit(&self, id: PartitionId, follower: BrokerId) -> Option<u64> {
        let replica = self.partitions.get(&id)?;
        let throttle = replica.config.leader_throttle.as_ref()?;
        let is_throttled =
            throttle.partitions.as_ref().is_none_or(|throttled| throttled.contains(&id.partition));
        let is_in_sync = replica.as_leader()?.isr.contains(&follower);
        (is_throttled && !is_in_sync).then_some(throttle.rate)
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
