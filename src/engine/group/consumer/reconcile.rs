//! One step of a member towards its target assignment (KIP-848; Kafka's
//! `CurrentAssignmentBuilder`): it revokes partitions, then it moves to the target epoch, then it
//! gets the free partitions.
//!
//! Invariant: a partition is assigned to a member only when no other member owns it or still has to
//! revoke it. So no step gives a partition a second owner.

use crate::group::consumer::record::{
    AssignmentEpochs, ConsumerMemberAssignment, MemberReconciliationState, PartitionSet,
    iter_partitions,
};
use kafkarium_protocol::ids::TopicId;
use std::collections::BTreeSet;

/// The input of a step.
pub(crate) struct AssignmentReconciler<'a> {
    pub target_epoch: i32,
    /// The member's target assignment.
    pub target: &'a PartitionSet,
    /// The partitions that the member reports to own; `None` if it reports none.
    pub owned: Option<&'a PartitionSet>,
    /// Whether any member, also this one, owns a partition or has to revoke it.
    pub is_held: &'a dyn Fn(TopicId, i32) -> bool,
}

impl AssignmentReconciler<'_> {
    /// The member's state after the step; unchanged if it has to wait.
    pub(crate) fn reconcile(&self, current: &ConsumerMemberAssignment) -> ConsumerMemberAssignment {
        match current.state {
            MemberReconciliationState::Stable if current.epoch == self.target_epoch => {
                current.clone()
            }
            MemberReconciliationState::UnrevokedPartitions
                if self.still_owns(&current.pending_revocation) =>
            {
                current.clone()
            }
            MemberReconciliationState::Stable
            | MemberReconciliationState::UnreleasedPartitions
            | MemberReconciliationState::UnrevokedPartitions => {
                self.next_assignment(current, current.epoch)
            }
            MemberReconciliationState::Unknown => self.next_assignment(current, self.target_epoch),
        }
    }

    /// Whether the member still owns any of these. If it did not report its partitions, it may.
    fn still_owns(&self, partitions: &PartitionSet) -> bool {
        let Some(owned) = self.owned else { return true };
        partitions
            .iter()
            .any(|(topic, numbers)| owned.get(topic).is_some_and(|has| !has.is_disjoint(numbers)))
    }

    /// A member's next step towards its target: it revokes partitions first, and then gets those
    /// that no other member owns.
    fn next_assignment(
        &self,
        current: &ConsumerMemberAssignment,
        epoch: i32,
    ) -> ConsumerMemberAssignment {
        let retained = intersection(&current.assigned, self.target);
        let to_revoke = difference(&current.assigned, self.target);
        // The member stays in its epoch until it has revoked what it has to.
        if !to_revoke.is_empty() && self.still_owns(&to_revoke) {
            let assignment_epochs = self.assignment_epochs(
                current,
                iter_partitions(&retained).chain(iter_partitions(&to_revoke)),
            );
            return ConsumerMemberAssignment {
                epoch,
                previous_epoch: current.epoch,
                state: MemberReconciliationState::UnrevokedPartitions,
                assigned: retained,
                pending_revocation: to_revoke,
                assignment_epochs,
            };
        }

        let (free, is_waiting) = self
            .unowned_partitions(&difference(self.target, &retained), &current.pending_revocation);
        let mut assigned = retained;
        for (topic, numbers) in free {
            assigned.entry(topic).or_default().extend(numbers);
        }
        ConsumerMemberAssignment {
            epoch: self.target_epoch,
            previous_epoch: current.epoch,
            state: if is_waiting {
                MemberReconciliationState::UnreleasedPartitions
            } else {
                MemberReconciliationState::Stable
            },
            assignment_epochs: self.assignment_epochs(current, iter_partitions(&assigned)),
            assigned,
            pending_revocation: PartitionSet::new(),
        }
    }

    /// The epochs in which the member got its partitions: the target epoch for new ones.
    fn assignment_epochs(
        &self,
        current: &ConsumerMemberAssignment,
        partitions: impl Iterator<Item = (TopicId, i32)>,
    ) -> AssignmentEpochs {
        let mut epochs = AssignmentEpochs::new();
        for (topic, number) in partitions {
            let is_retained =
                current.assigned.get(&topic).is_some_and(|numbers| numbers.contains(&number));
            let epoch = match current.assignment_epochs.get(&(topic, number)) {
                Some(epoch) if is_retained => *epoch,
                _ => self.target_epoch,
            };
            epochs.insert((topic, number), epoch);
        }
        epochs
    }

    /// The missing partitions that no other member owns, and whether there are others.
    fn unowned_partitions(
        &self,
        missing: &PartitionSet,
        revoked: &PartitionSet,
    ) -> (PartitionSet, bool) {
        let mut free = PartitionSet::new();
        let mut is_waiting = false;
        for (topic, numbers) in missing {
            let is_revoked =
                |number| revoked.get(topic).is_some_and(|numbers| numbers.contains(number));
            let (held, found): (BTreeSet<i32>, BTreeSet<i32>) = numbers
                .iter()
                .partition(|number| (self.is_held)(*topic, **number) && !is_revoked(number));
            is_waiting |= !held.is_empty();
            if !found.is_empty() {
                free.insert(*topic, found);
            }
        }
        (free, is_waiting)
    }
}

fn intersection(a: &PartitionSet, b: &PartitionSet) -> PartitionSet {
    let keep = |(topic, numbers): (&TopicId, &BTreeSet<i32>)| {
        let both: BTreeSet<i32> = numbers.intersection(b.get(topic)?).copied().collect();
        (!both.is_empty()).then_some((*topic, both))
    };
    a.iter().filter_map(keep).collect()
}

/// The partitions in the first set that are not in the second.
pub(crate) fn difference(a: &PartitionSet, b: &PartitionSet) -> PartitionSet {
    a.iter()
        .filter_map(|(topic, numbers)| {
            let left: BTreeSet<i32> = match b.get(topic) {
                Some(others) => numbers.difference(others).copied().collect(),
                None => numbers.clone(),
            };
            (!left.is_empty()).then_some((*topic, left))
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use uuid::Uuid;

    const TOPIC: TopicId = TopicId(Uuid::from_u128(1));

    fn partition_set(numbers: &[i32]) -> PartitionSet {
        let numbers: BTreeSet<i32> = numbers.iter().copied().collect();
        if numbers.is_empty() {
            PartitionSet::new()
        } else {
            PartitionSet::from([(TOPIC, numbers)])
        }
    }

    fn stable(epoch: i32, numbers: &[i32]) -> ConsumerMemberAssignment {
        let assignment_epochs = numbers.iter().map(|number| ((TOPIC, *number), epoch)).collect();
        ConsumerMemberAssignment {
            epoch,
            previous_epoch: epoch - 1,
            assigned: partition_set(numbers),
            assignment_epochs,
            ..ConsumerMemberAssignment::default()
        }
    }

    fn epoch_map(epochs: &[(i32, i32)]) -> AssignmentEpochs {
        epochs.iter().map(|(number, epoch)| ((TOPIC, *number), *epoch)).collect()
    }

    fn step(
        current: &ConsumerMemberAssignment,
        target_epoch: i32,
        target: &[i32],
        owned: Option<&[i32]>,
        held: &[i32],
    ) -> ConsumerMemberAssignment {
        let owned = owned.map(partition_set);
        let is_held = |_: TopicId, number: i32| held.contains(&number);
        let target = partition_set(target);
        AssignmentReconciler {
            target_epoch,
            target: &target,
            owned: owned.as_ref(),
            is_held: &is_held,
        }
        .reconcile(current)
    }

    #[test]
    fn a_new_member_gets_free_partitions_and_waits_for_the_rest() {
        let joined = step(&ConsumerMemberAssignment::default(), 3, &[0, 1], Some(&[]), &[1]);
        assert_eq!(
            (joined.epoch, joined.state),
            (3, MemberReconciliationState::UnreleasedPartitions)
        );
        assert_eq!(joined.assigned, partition_set(&[0]));
        assert_eq!(
            step(&joined, 3, &[0, 1], None, &[0, 1]).assigned,
            partition_set(&[0]),
            "still not free"
        );
        let done = step(&joined, 3, &[0, 1], None, &[0]);
        assert_eq!(
            (done.epoch, done.state, done.assigned),
            (3, MemberReconciliationState::Stable, partition_set(&[0, 1]))
        );
    }

    #[test]
    fn revocation_comes_first_and_keeps_the_epoch() {
        let revoking = step(&stable(3, &[0, 1]), 4, &[0, 2], None, &[0, 1]);
        assert_eq!(
            (revoking.epoch, revoking.state),
            (3, MemberReconciliationState::UnrevokedPartitions)
        );
        assert_eq!(
            (&revoking.assigned, &revoking.pending_revocation),
            (&partition_set(&[0]), &partition_set(&[1]))
        );
        // It did not report its partitions, or still owns it.
        assert_eq!(step(&revoking, 4, &[0, 2], None, &[0, 1]), revoking);
        assert_eq!(step(&revoking, 4, &[0, 2], Some(&[0, 1]), &[0, 1]), revoking);
        let done = step(&revoking, 4, &[0, 2], Some(&[0]), &[0, 1]);
        assert_eq!(
            (done.epoch, done.previous_epoch, done.state),
            (4, 3, MemberReconciliationState::Stable)
        );
        assert_eq!(
            (done.assigned, done.pending_revocation),
            (partition_set(&[0, 2]), partition_set(&[]))
        );
        assert_eq!(
            (revoking.assignment_epochs, done.assignment_epochs),
            (epoch_map(&[(0, 3), (1, 3)]), epoch_map(&[(0, 3), (2, 4)]))
        );
    }

    #[test]
    fn a_revoked_partition_that_returns_to_the_target_is_assigned_at_once() {
        let revoking = step(&stable(3, &[0, 1]), 4, &[0], None, &[0, 1]);
        let done = step(&revoking, 5, &[0, 1], Some(&[0]), &[0, 1]);
        assert_eq!(
            (done.epoch, done.state, done.assigned),
            (5, MemberReconciliationState::Stable, partition_set(&[0, 1]))
        );
        assert_eq!(
            done.assignment_epochs,
            epoch_map(&[(0, 3), (1, 5)]),
            "what it read before is over"
        );
    }

    #[test]
    fn a_target_that_changed_meanwhile_is_reached_after_all_revocations() {
        let revoking = step(&stable(3, &[0, 1]), 4, &[0], None, &[0, 1]);
        let again = step(&revoking, 6, &[5], Some(&[0]), &[0, 1]);
        assert_eq!((again.epoch, again.state), (3, MemberReconciliationState::UnrevokedPartitions));
        assert_eq!(
            (again.assigned.clone(), again.pending_revocation.clone()),
            (partition_set(&[]), partition_set(&[0]))
        );
        let done = step(&again, 6, &[5], Some(&[]), &[0]);
        assert_eq!(
            (done.epoch, done.state, done.assigned),
            (6, MemberReconciliationState::Stable, partition_set(&[5]))
        );
    }

    #[test]
    fn a_stable_member_is_unchanged_and_a_rejoining_one_has_revoked_everything() {
        let current = stable(4, &[0]);
        assert_eq!(step(&current, 4, &[0], None, &[0]), current);
        let back = step(&stable(4, &[0, 1]), 5, &[0], Some(&[]), &[0, 1]);
        assert_eq!(
            (back.epoch, back.state, back.assigned),
            (5, MemberReconciliationState::Stable, partition_set(&[0]))
        );
    }
}
