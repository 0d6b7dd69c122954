//! The replicas by partition. In tests it counts the accesses, to prove that idle partitions cost
//! nothing.

use super::partition::Replica;
use kafkarium_protocol::ids::PartitionId;
use std::collections::BTreeMap;

/// The replicas of a broker by partition. In tests it counts the accesses.
#[derive(Debug, Clone, Default)]
pub(crate) struct LocalReplicaMap {
    replicas: BTreeMap<PartitionId, Replica>,
    #[cfg(test)]
    accesses: std::cell::Cell<usize>,
}

impl LocalReplicaMap {
    #[cfg(test)]
    fn count_accesses(&self, replicas: usize) {
        self.accesses.set(self.accesses.get() + replicas);
    }

    #[cfg(not(test))]
    #[expect(clippy::unused_self, reason = "only tests count")]
    fn count_accesses(&self, _replicas: usize) {}

    /// How many replicas were accessed since the last call.
    #[cfg(test)]
    pub(crate) fn take_access_count(&self) -> usize {
        self.accesses.take()
    }

    /// A partition's replica.
    pub(crate) fn get(&self, id: &PartitionId) -> Option<&Replica> {
        self.count_accesses(1);
        self.replicas.get(id)
    }

    /// A partition's replica, to change it.
    pub(crate) fn get_mut(&mut self, id: &PartitionId) -> Option<&mut Replica> {
        self.count_accesses(1);
        self.replicas.get_mut(id)
    }

    /// Whether a partition has a replica here.
    pub(crate) fn contains_key(&self, id: &PartitionId) -> bool {
        self.count_accesses(1);
        self.replicas.contains_key(id)
    }

    /// Adds a partition's replica.
    pub(crate) fn insert(&mut self, id: PartitionId, replica: Replica) {
        self.count_accesses(1);
        self.replicas.insert(id, replica);
    }

    /// Removes a partition's replica.
    pub(crate) fn remove(&mut self, id: &PartitionId) -> Option<Replica> {
        self.count_accesses(1);
        self.replicas.remove(id)
    }

    /// All replicas. Frequent operations must not use this.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&PartitionId, &Replica)> {
        self.count_accesses(self.replicas.len());
        self.replicas.iter()
    }

    /// All replicas, to change them. Frequent operations must not use this.
    pub(crate) fn iter_mut(&mut self) -> impl Iterator<Item = (&PartitionId, &mut Replica)> {
        self.count_accesses(self.replicas.len());
        self.replicas.iter_mut()
    }

    /// The partitions, in order.
    pub(crate) fn keys(&self) -> impl Iterator<Item = &PartitionId> {
        self.count_accesses(self.replicas.len());
        self.replicas.keys()
    }
}
