//! The lag of a replica in time, which decides whether it stays in the ISR.

use crate::{Measured, PartitionName};
use serde::{Deserialize, Serialize};

/// When a follower that lags last had all records of its leader (Kafka's `lastCaughtUpTimeMs`). The
/// earlier time is the lesser one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct LastCaughtUp {
    pub at_ms: u64,
    /// A leader has reported the time. Otherwise the follower was first seen to lag then.
    pub is_exact: bool,
}

impl LastCaughtUp {
    /// How long ago that was, in milliseconds.
    pub fn lag_ms(self, now_ms: u64) -> Measured {
        let lag_ms = now_ms.saturating_sub(self.at_ms);
        if self.is_exact { Measured::Current(lag_ms) } else { Measured::AtLeast(lag_ms) }
    }
}

/// The replicas of one broker that have a lag in time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BrokerReplicaLag {
    /// Their number.
    pub replicas: u32,
    /// The one that has not been caught up for longest.
    pub partition: PartitionName,
    pub last_caught_up: LastCaughtUp,
}
