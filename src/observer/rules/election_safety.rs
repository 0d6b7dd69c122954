//! ElectionSafety: an epoch has at most one leader, in the metadata quorum and in every partition (Raft, figure 3;
//! `NeverTwoLeadersInSameEpoch` of the KRaft models).

use super::{InvariantViolation, forget_old_epochs};
use kafkarium_engine::observe::{EventKind, QuorumRole};
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use std::collections::BTreeMap;

pub const RULE: &str = "ElectionSafety";

/// The leader of each epoch.
#[derive(Debug, Clone, Default)]
pub struct ElectionSafetyChecker {
    known: BTreeMap<(PartitionId, i32), BrokerId>,
}

impl ElectionSafetyChecker {
    /// Checks an event of a broker.
    ///
    /// # Errors
    /// If another broker leads in the same epoch.
    pub fn check_event(&mut self, broker: BrokerId, kind: &EventKind) -> Result<(), InvariantViolation> {
        let (partition, epoch) = match *kind {
            EventKind::QuorumRole { to: QuorumRole::Leader, epoch, .. } => (PartitionId::METADATA, epoch),
            EventKind::BecameLeader { partition, leader_epoch, .. } => (partition, leader_epoch),
            _ => return Ok(()),
        };
        let leader = *self.known.entry((partition, epoch)).or_insert(broker);
        forget_old_epochs(&mut self.known, (partition, epoch));
        if leader == broker {
            return Ok(());
        }
        let what = format!("{leader} and {broker} both lead {partition} in epoch {epoch}");
        Err(InvariantViolation { rule: RULE, what })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn leads(epoch: i32) -> EventKind {
        let partition = PartitionId::METADATA;
        EventKind::BecameLeader { partition, leader_epoch: epoch, log_end: 0, high_watermark: 0 }
    }

    #[test]
    fn two_leaders_of_one_epoch_are_detected_also_with_a_late_event() {
        let mut leaders = ElectionSafetyChecker::default();
        let (one, other) = (BrokerId(1), BrokerId(2));
        assert_eq!(leaders.check_event(one, &leads(3)), Ok(()));
        assert_eq!(leaders.check_event(other, &leads(4)), Ok(()));
        assert_eq!(leaders.check_event(one, &leads(3)), Ok(()));
        assert_eq!(leaders.check_event(other, &leads(3)).map_err(|wrong| wrong.rule), Err(RULE));
    }

    #[test]
    fn memory_is_bounded_however_often_leaders_change() {
        let mut leaders = ElectionSafetyChecker::default();
        (0..10_000).for_each(|epoch| leaders.check_event(BrokerId(epoch % 3), &leads(epoch)).expect("one each"));
        assert!(leaders.known.len() <= 65, "{}", leaders.known.len());
    }
}
