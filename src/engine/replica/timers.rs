//! The timers of all replicas in one ordered set, so that finding the next one does not depend on the number of
//! partitions. An obsolete timer expires without an effect.

use crate::io::Wake;
use crate::time::Instant;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use std::collections::BTreeSet;

/// A timer of the replica manager.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ReplicaTimer {
    /// A parked Produce or DeleteRecords has waited long enough.
    Parked(u64),
    /// A client's parked Fetch has waited long enough.
    ClientFetch(u64),
    /// A follower's parked Fetch has waited long enough.
    PeerFetch(BrokerId),
    /// A throttled follower may receive more.
    Throttle(BrokerId),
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

impl ReplicaTimer {
    /// The reason, for people.
    fn reason(self) -> &'static str {
        match self {
            ReplicaTimer::Parked(_) => "a parked request times out",
            ReplicaTimer::ClientFetch(_) => "a consumer's fetch has waited long enough",
            ReplicaTimer::PeerFetch(_) => "a follower's fetch has waited long enough",
            ReplicaTimer::Throttle(_) => "a throttled follower may have more",
            ReplicaTimer::FetchPartition(..) | ReplicaTimer::Fetcher(_) => "a follower fetches again after an error",
            ReplicaTimer::Lag(_) => "a leader looks for followers that lag",
            ReplicaTimer::Isr(_) | ReplicaTimer::AlterPartition => "a leader asks again for a change of its ISR",
            ReplicaTimer::Metadata => "more metadata is applied",
            ReplicaTimer::Checkpoint => "high watermarks are written down",
            ReplicaTimer::LogCheckpoints => "what logs know is written down",
            ReplicaTimer::Retention | ReplicaTimer::OwnRetention => "old records are looked for",
            ReplicaTimer::Cleaner => "a log is compacted",
            ReplicaTimer::Moves => "a log moves to another directory",
            ReplicaTimer::Producers => "forgotten producers are looked for",
        }
    }
}

/// All timers that are set.
#[derive(Debug, Clone, Default)]
pub(crate) struct ReplicaTimerQueue {
    set: BTreeSet<(Instant, ReplicaTimer)>,
}

impl ReplicaTimerQueue {
    pub fn set(&mut self, at: Instant, timer: ReplicaTimer) {
        self.set.insert((at, timer));
    }

    /// Removes one.
    pub fn cancel(&mut self, at: Instant, timer: ReplicaTimer) {
        self.set.remove(&(at, timer));
    }

    /// The next one that is due.
    pub fn pop_due(&mut self, now: Instant) -> Option<ReplicaTimer> {
        let &(at, timer) = self.set.first()?;
        if at > now {
            return None;
        }
        self.set.pop_first();
        Some(timer)
    }

    /// When the next one is due.
    pub fn next_wake(&self) -> Option<Wake> {
        self.set.first().map(|(at, timer)| Wake { at: *at, reason: timer.reason() })
    }
}
