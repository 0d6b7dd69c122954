//! Share sessions: the partitions that a member reads from a broker, so that it need not name them
//! in every request (Kafka's `ShareSession`). A session ends with its connection, which releases
//! the member's records.

use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{ConnectionId, PartitionId};
use std::collections::BTreeSet;

/// The epoch that starts a session.
pub(crate) const INITIAL_EPOCH: i32 = 0;
/// The epoch that ends a session.
pub(crate) const FINAL_EPOCH: i32 = -1;

/// The partitions that a member of a share group reads from this broker, and the epoch of its next
/// request.
#[derive(Debug, Clone)]
pub(crate) struct ShareSession {
    /// The connection that it began on. Some clients acknowledge on another one, and close that
    /// when it is idle.
    pub connection: ConnectionId,
    next_epoch: i32,
    partitions: BTreeSet<PartitionId>,
    rotation: usize,
    /// The fetch that waits.
    pub parked: Option<u64>,
}

impl ShareSession {
    /// A session that has just started.
    pub(crate) fn new(connection: ConnectionId) -> ShareSession {
        ShareSession {
            connection,
            next_epoch: 1,
            partitions: BTreeSet::new(),
            rotation: 0,
            parked: None,
        }
    }

    /// Continues the session with its next request.
    ///
    /// # Errors
    /// `INVALID_SHARE_SESSION_EPOCH` if the epoch is not the next one.
    pub(crate) fn advance_epoch(&mut self, epoch: i32) -> Result<(), ErrorCode> {
        if epoch != self.next_epoch {
            return Err(ErrorCode::InvalidShareSessionEpoch);
        }
        self.next_epoch = self.next_epoch.checked_add(1).unwrap_or(1);
        Ok(())
    }

    /// Adds a partition.
    pub(crate) fn add_partition(&mut self, id: PartitionId) {
        self.partitions.insert(id);
    }

    /// It does not read a partition any more.
    pub(crate) fn remove_partition(&mut self, id: PartitionId) {
        self.partitions.remove(&id);
    }

    /// All partitions, with another one first each time.
    pub(crate) fn rotated_partitions(&mut self) -> Vec<PartitionId> {
        let mut order: Vec<PartitionId> = self.partitions.iter().copied().collect();
        if !order.is_empty() {
            self.rotation %= order.len();
            order.rotate_left(self.rotation);
            self.rotation += 1;
        }
        order
    }
}
