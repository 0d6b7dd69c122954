//! The timers of all replicas in one ordered set, so that finding the next one does not depend on
//! the number of partitions. An obsolete timer expires without an effect.

use kafkarium_base::time::{Instant, Wake};
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use std::collections::BTreeSet;

/// What an interval that is set to 0 lasts, in milliseconds.
const ZERO_INTERVAL_MS: u64 = 10;

/// The length of an interval that can be set to 0. With 0 itself, its timer would be due again at
/// the instant at which it has fired, and the broker would do nothing else.
pub(super) fn nonzero_interval_ms(interval_ms: u64) -> u64 {
    if interval_ms == 0 { ZERO_INTERVAL_MS } else { interval_ms }
}

/// A timer of the replica manager.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ReplicaManagerTimer {
    /// A parked Produce or DeleteRecords has waited long enough.
    Parked(u64),
    /// A client's parked Fetch has waited long enough.
    ClientFetch(u64),
    /// A follower's parked Fetch has waited long enough.
    PeerFetch(BrokerId),
    /// A throttled follower may receive more.
    Throttle(BrokerId),
    /// This broker may fetch its throttled replicas again.
    FollowerThrottle,
    /// A partition may be fetched again after an error.
    FetchPartition(BrokerId, PartitionId),
    /// A leader may be asked again after an error.
    Fetcher(BrokerId),
    /// A leader checks its followers' lag.
    Lag(PartitionId),
    /// A change of an ISR that the controller refused may be proposed again.
    Isr(PartitionId),
    /// AlterPartition may be sent again after an error.
    AlterPartition,
    /// More of the metadata is applied.
    Metadata,
    /// The high watermarks are written.
    Checkpoint,
    /// Changed logs write their checkpoints.
    LogCheckpoints,
    /// Old records are looked for.
    Retention,
    /// The same for topics with a retention of their own.
    OwnRetention,
    /// Inactive producers are removed.
    Producers,
    /// A log is compacted, or looked for.
    Cleaner,
    /// A log is copied to another log directory.
    Moves,
}

impl ReplicaManagerTimer {
    /// The reason, for people.
    fn reason(self) -> &'static str {
        match self {
            ReplicaManagerTimer::Parked(_) => "a parked request times out",
            ReplicaManagerTimer::ClientFetch(_) => "a consumer's fetch has waited long enough",
            ReplicaManagerTimer::PeerFetch(_) => "a follower's fetch has waited long enough",
            ReplicaManagerTimer::Throttle(_) => "a throttled follower may have more",
            ReplicaManagerTimer::FollowerThrottle => "a throttled follower fetches again",
            ReplicaManagerTimer::FetchPartition(..) | ReplicaManagerTimer::Fetcher(_) => {
                "a follower fetches again after an error"
            }
            ReplicaManagerTimer::Lag(_) => "a leader looks for followers that lag",
            ReplicaManagerTimer::Isr(_) | ReplicaManagerTimer::AlterPartition => {
                "a leader asks again for a change of its ISR"
            }
            ReplicaManagerTimer::Metadata => "more metadata is applied",
            ReplicaManagerTimer::Checkpoint => "high watermarks are written down",
            ReplicaManagerTimer::LogCheckpoints => "what logs know is written down",
            ReplicaManagerTimer::Retention | ReplicaManagerTimer::OwnRetention => {
                "old records are looked for"
            }
            ReplicaManagerTimer::Cleaner => "a log is compacted",
            ReplicaManagerTimer::Moves => "a log moves to another directory",
            ReplicaManagerTimer::Producers => "forgotten producers are looked for",
        }
    }
}

/// All timers that are set.
#[derive(Debug, Clone, Default)]
pub(crate) struct ReplicaTimerQueue {
    set: BTreeSet<(Instant, ReplicaManagerTimer)>,
}

impl ReplicaTimerQueue {
    /// Sets a timer. The same timer may be set for several times.
    pub(crate) fn set(&mut self, at: Instant, timer: ReplicaManagerTimer) {
        self.set.insert((at, timer));
    }

    /// Removes the timer that was set for this time.
    pub(crate) fn cancel(&mut self, at: Instant, timer: ReplicaManagerTimer) {
        self.set.remove(&(at, timer));
    }

    /// The next one that is due.
    pub(crate) fn pop_due(&mut self, now: Instant) -> Option<ReplicaManagerTimer> {
        let &(at, timer) = self.set.first()?;
        if at > now {
            return None;
        }
        self.set.pop_first();
        Some(timer)
    }

    /// When the next one is due.
    pub(crate) fn next_wake(&self) -> Option<Wake> {
        self.set.first().map(|(at, timer)| Wake { at: *at, reason: timer.reason() })
    }
}
