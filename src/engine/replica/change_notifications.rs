//! Changes of partitions of internal topics for their coordinators, and of other partitions for the
//! share groups that read them.

use super::{ReplicaManager, ReplicaManagerContext};
use crate::io::Ctx;
use crate::replica::session::PartitionChangeSubscriber;
use crate::rpc::RpcTracker;
use kafkarium_protocol::ids::PartitionId;
use std::collections::BTreeSet;

impl ReplicaManager {
    /// Coordinators have run: sends what they wrote to waiting followers.
    pub(crate) fn flush_coordinator_writes(
        &mut self,
        cx: &mut Ctx,
        rpc: &mut RpcTracker,
        env: &ReplicaManagerContext,
    ) {
        self.finish_step(cx, rpc, env);
    }

    /// Records a change of a partition for its coordinator.
    pub(super) fn record_coordinator_change(&mut self, id: PartitionId) {
        if self.partitions.get(&id).is_some_and(|replica| replica.is_internal) {
            self.coordinator_changes.insert(id);
        }
    }

    /// The partitions whose leadership or high watermark has changed since the last call.
    pub(crate) fn take_coordinator_changes(&mut self) -> BTreeSet<PartitionId> {
        std::mem::take(&mut self.coordinator_changes)
    }

    /// Share groups start or stop watching a partition.
    pub(crate) fn set_share_group_watch(&mut self, id: PartitionId, is_read: bool) {
        let Some(replica) = self.partitions.get_mut(&id) else { return };
        if is_read {
            replica.readers.insert(PartitionChangeSubscriber::Shares);
        } else {
            replica.readers.remove(&PartitionChangeSubscriber::Shares);
        }
    }

    /// The partitions that share groups read and that have changed since the last call.
    pub(crate) fn take_changed_share_partitions(&mut self) -> BTreeSet<PartitionId> {
        std::mem::take(&mut self.share_changes)
    }

    /// Whether there are changes that coordinators do not know.
    pub(crate) fn has_coordinator_changes(&self) -> bool {
        !self.coordinator_changes.is_empty()
    }
}
