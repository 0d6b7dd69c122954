//! HighWatermarkMonotonic: within a leader epoch the high watermark never decreases, and it never
//! exceeds the log end offset, on a leader or on a follower.

use super::{InvariantViolation, forget_old_epochs, retain_existing_topics};
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::observe::{EventKind, ReplicaRole, ReplicaStateReport};
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use std::collections::BTreeMap;

pub const RULE: &str = "HighWatermarkMonotonic";

/// The last high watermark of each leader epoch.
#[derive(Debug, Clone, Default)]
pub struct HighWatermarkChecker {
    last: BTreeMap<(PartitionId, i32), i64>,
}

impl HighWatermarkChecker {
    /// Checks the high watermark of a leader.
    ///
    /// # Errors
    /// If it was higher before in this epoch.
    pub fn check_leader(
        &mut self,
        leader: BrokerId,
        partition: PartitionId,
        leader_epoch: i32,
        offset: i64,
    ) -> Result<(), InvariantViolation> {
        let last = self.last.entry((partition, leader_epoch)).or_insert(offset);
        if offset < *last {
            let what = format!(
                "{partition} in epoch {leader_epoch} on broker {leader}: from {last} back to \
                 {offset}"
            );
            return Err(InvariantViolation::new(RULE, what));
        }
        *last = offset;
        forget_old_epochs(&mut self.last, (partition, leader_epoch));
        Ok(())
    }

    /// Checks the snapshot of a replica.
    ///
    /// # Errors
    /// If its high watermark is beyond its log end, or lower than before in the same epoch.
    pub fn check_replica(
        &mut self,
        broker: BrokerId,
        replica: &ReplicaStateReport,
    ) -> Result<(), InvariantViolation> {
        check_within_log(broker, replica)?;
        if replica.role != ReplicaRole::Leader {
            return Ok(());
        }
        self.check_leader(broker, replica.partition, replica.leader_epoch, replica.high_watermark)
    }

    pub(super) fn forget_deleted_topics(&mut self, image: &MetadataImage) {
        retain_existing_topics(&mut self.last, image);
    }
}

/// Checks that a replica's high watermark is not beyond its log end.
///
/// # Errors
/// If it is.
pub fn check_within_log(
    broker: BrokerId,
    replica: &ReplicaStateReport,
) -> Result<(), InvariantViolation> {
    let partition = replica.partition;
    let offset = replica.high_watermark;
    let end = replica.log_end;
    if offset <= end {
        return Ok(());
    }
    let what = format!("{partition} on broker {broker}: {offset} is beyond the log end {end}");
    Err(InvariantViolation::new(RULE, what))
}

/// Checks that a leader epoch does not begin with a high watermark beyond the log end.
///
/// # Errors
/// If it does.
pub fn check_epoch_start(broker: BrokerId, kind: &EventKind) -> Result<(), InvariantViolation> {
    match kind {
        EventKind::BecameLeader { partition, leader_epoch, log_end, high_watermark }
            if high_watermark > log_end =>
        {
            let what = format!(
                "{partition} in epoch {leader_epoch} on broker {broker}: begins at \
                 {high_watermark}, beyond the log end {log_end}"
            );
            Err(InvariantViolation::new(RULE, what))
        }
        _ => Ok(()),
    }
}
