//! ElectionSafety: an epoch has at most one leader, in the metadata quorum and in every partition
//! (Raft, figure 3; `NeverTwoLeadersInSameEpoch` of the KRaft models).

use super::{InvariantViolation, forget_old_epochs, retain_existing_topics};
use kafkarium_engine::controller::image::MetadataImage;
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
    pub fn check_event(
        &mut self,
        broker: BrokerId,
        kind: &EventKind,
    ) -> Result<(), InvariantViolation> {
        let (partition, epoch) = match *kind {
            EventKind::QuorumRole { to: QuorumRole::Leader, epoch, .. } => {
                (PartitionId::METADATA, epoch)
            }
            EventKind::BecameLeader { partition, leader_epoch, .. } => (partition, leader_epoch),
            _ => return Ok(()),
        };

        let leader = *self.known.entry((partition, epoch)).or_insert(broker);
        forget_old_epochs(&mut self.known, (partition, epoch));
        if leader == broker {
            return Ok(());
        }

        let what = format!("{leader} and {broker} both lead {partition} in epoch {epoch}");
        Err(InvariantViolation::new(RULE, what))
    }

    pub(super) fn forget_deleted_topics(&mut self, image: &MetadataImage) {
        retain_existing_topics(&mut self.known, image);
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
        let one = BrokerId(1);
        let other = BrokerId(2);
        assert_eq!(leaders.check_event(one, &leads(3)), Ok(()));
        assert_eq!(leaders.check_event(other, &leads(4)), Ok(()));
        assert_eq!(leaders.check_event(one, &leads(3)), Ok(()));
        assert_eq!(leaders.check_event(other, &leads(3)).map_err(|wrong| wrong.rule), Err(RULE));
    }

    #[test]
    fn memory_is_bounded_however_often_leaders_change() {
        let mut leaders = ElectionSafetyChecker::default();
        (0..10_000).for_each(|epoch| {
            leaders.check_event(BrokerId(epoch % 3), &leads(epoch)).expect("one each")
        });
        assert!(leaders.known.len() <= 65, "{}", leaders.known.len());
    }

    #[test]
    fn deleted_topics_are_forgotten_and_the_quorum_is_not() {
        let mut checker = ElectionSafetyChecker::default();
        checker.check_event(BrokerId(1), &leads(1)).expect("the first leader");
        let partition =
            PartitionId::new(kafkarium_protocol::ids::TopicId(uuid::Uuid::from_u128(100)), 0);
        let led =
            EventKind::BecameLeader { partition, leader_epoch: 0, log_end: 0, high_watermark: 0 };
        checker.check_event(BrokerId(1), &led).expect("the first leader");
        checker.forget_deleted_topics(&MetadataImage::default());
        assert_eq!(checker.known.keys().collect::<Vec<_>>(), [&(PartitionId::METADATA, 1)]);
    }
}
