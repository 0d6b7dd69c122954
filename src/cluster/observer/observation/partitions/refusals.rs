//! Marks the rows of partitions whose leader has a full disk.

use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{PartitionRow, WriteRefusal};

/// Gives a refusal to the rows that one of the `full` brokers leads, unless they have one.
pub(in crate::observation) fn mark_full_disks(rows: &mut [PartitionRow], full: &[BrokerId]) {
    for row in rows {
        let mut has_full_leader = row.leader.is_some_and(|leader| full.contains(&leader));
        for (broker, counts) in row.summary.iter_mut().flat_map(|summary| &mut summary.brokers) {
            if counts.leaders > 0 && full.contains(broker) {
                counts.refusal.get_or_insert(WriteRefusal::DiskFull);
                has_full_leader = true;
            }
        }

        if has_full_leader {
            row.refusal.get_or_insert(WriteRefusal::DiskFull);
        }
    }
}
