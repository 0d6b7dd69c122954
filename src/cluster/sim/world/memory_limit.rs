//! Keeps the records that commands write within the memory of a simulated cluster.
//!
//! Invariant: the estimate depends only on the writes, so a run ends its loads at the same step on
//! every machine.

use super::World;
use crate::clients::{SimClient, SimWorkloadClient};
use kafkarium_command::limits::SIMULATED_BYTES;
use std::collections::BTreeMap;

/// The disks are measured whenever a load has sent this many more bytes, because that visits every
/// batch.
const CHECK_INTERVAL_BYTES: u64 = 16 << 20;

/// An estimate of what a client has sent; 0 if it is no load.
pub(super) fn load_bytes(client: &SimClient) -> u64 {
    match client.as_workload() {
        Some(SimWorkloadClient::Load(load)) => load.status.sent.saturating_mul(load.record_bytes()),
        _ => 0,
    }
}

impl World {
    /// The memory of all partitions. The replicas of a partition share their batches, so only the
    /// largest one counts.
    pub(crate) fn stored_bytes(&self) -> u64 {
        let mut largest = BTreeMap::new();
        for (partition, bytes) in
            self.nodes.values().flat_map(|node| node.disk.stored_bytes_by_partition())
        {
            let known = largest.entry(partition).or_insert(0_u64);
            *known = bytes.max(*known);
        }
        largest.values().sum()
    }

    /// Stops a load if the cluster is full. `bytes_before` is its [`load_bytes`] before it sent its
    /// last records.
    pub(super) fn stop_load_if_full(&mut self, client: &mut SimClient, bytes_before: u64) {
        let is_check_due =
            load_bytes(client) / CHECK_INTERVAL_BYTES > bytes_before / CHECK_INTERVAL_BYTES;
        if is_check_due
            && self.stored_bytes() > SIMULATED_BYTES.max
            && let Some(SimWorkloadClient::Load(load)) = client.as_workload_mut()
        {
            load.stop(self.now);
            self.loads_stopped_when_full += 1;
        }
    }
}
