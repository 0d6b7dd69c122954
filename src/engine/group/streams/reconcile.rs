//! One step of a member towards its target assignment (KIP-1071; Kafka's
//! `CurrentAssignmentBuilder`): it revokes tasks, then it moves to the target epoch, then it gets
//! the free tasks.
//!
//! Invariant: an active task is assigned to a member only when no other member runs it or still has
//! to revoke it. No step gives a process a second copy of a task. A member that moves to another
//! process keeps its tasks until it revokes them.

use crate::group::consumer::record::MemberReconciliationState;
use crate::group::streams::image::StreamsGroupImage;
use crate::group::streams::record::{
    StreamsAssignment, StreamsTaskRole, SubtopologyTasks, TasksByRole,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The tasks that other members run or have to revoke.
#[derive(Debug, Default)]
pub(crate) struct OtherMembersTasks {
    /// Active tasks, wherever they run.
    active: BTreeSet<(Arc<str>, i32)>,
    /// Tasks of any role in the member's own process.
    same_process: BTreeSet<(Arc<str>, i32)>,
}

impl OtherMembersTasks {
    /// The tasks of all other members in a group.
    pub(crate) fn collect(
        image: &StreamsGroupImage,
        member: &str,
        process: &str,
    ) -> OtherMembersTasks {
        let mut others = OtherMembersTasks::default();
        for (id, current) in image.current_assignments().filter(|(id, _)| ***id != *member) {
            let is_same_process = image.member(id).is_some_and(|other| *other.process == *process);
            for set in [&current.assigned, &current.pending_revocation] {
                others.active.extend(iter_tasks(&set.active));
                if is_same_process {
                    others.same_process.extend(
                        StreamsTaskRole::ALL
                            .iter()
                            .flat_map(|role| iter_tasks(set.tasks_for(*role))),
                    );
                }
            }
        }
        others
    }

    fn conflicts_with(&self, role: StreamsTaskRole, task: &(Arc<str>, i32)) -> bool {
        self.same_process.contains(task)
            || (role == StreamsTaskRole::Active && self.active.contains(task))
    }
}

/// Iterates over tasks as pairs of subtopology and number.
pub(crate) fn iter_tasks(tasks: &SubtopologyTasks) -> impl Iterator<Item = (Arc<str>, i32)> {
    tasks
        .iter()
        .flat_map(|(id, numbers)| numbers.iter().map(move |number| (Arc::clone(id), *number)))
}

fn filter_tasks(
    tasks: &SubtopologyTasks,
    keep: impl Fn(&Arc<str>, i32) -> bool,
) -> SubtopologyTasks {
    let some = tasks.iter().map(|(id, numbers)| {
        let retained: BTreeSet<i32> =
            numbers.iter().copied().filter(|number| keep(id, *number)).collect();
        (Arc::clone(id), retained)
    });
    some.filter(|(_, numbers)| !numbers.is_empty()).collect()
}

fn contains_task(tasks: &SubtopologyTasks, id: &str, number: i32) -> bool {
    tasks.get(id).is_some_and(|numbers| numbers.contains(&number))
}

/// Whether a member still owns any of these. If it did not report its tasks, it may.
fn still_owns(owned: Option<&TasksByRole>, tasks: &TasksByRole) -> bool {
    let Some(owned) = owned else { return true };
    StreamsTaskRole::ALL.iter().any(|role| {
        iter_tasks(tasks.tasks_for(*role))
            .any(|(id, number)| contains_task(owned.tasks_for(*role), &id, number))
    })
}

/// Returns a member's assignment after one step towards `target`: it revokes tasks first, and then
/// gets those that do not conflict with `others`. `owned` is what the member has reported. The
/// assignment is unchanged if the member has to wait.
pub(crate) fn reconcile_step(
    current: &StreamsAssignment,
    target_epoch: i32,
    target: &TasksByRole,
    owned: Option<&TasksByRole>,
    others: &OtherMembersTasks,
) -> StreamsAssignment {
    match current.state {
        MemberReconciliationState::Stable if current.epoch == target_epoch => {
            return current.clone();
        }
        MemberReconciliationState::UnrevokedPartitions
            if still_owns(owned, &current.pending_revocation) =>
        {
            return current.clone();
        }
        _ => {}
    }

    let retained = TasksByRole::from_fn(|role| {
        filter_tasks(current.assigned.tasks_for(role), |id, number| {
            contains_task(target.tasks_for(role), id, number)
        })
    });
    let to_revoke = TasksByRole::from_fn(|role| {
        filter_tasks(current.assigned.tasks_for(role), |id, number| {
            !contains_task(target.tasks_for(role), id, number)
        })
    });

    if !to_revoke.is_empty() && still_owns(owned, &to_revoke) {
        // The new epoch confirms the previous revocation. The target has changed since then, so it
        // stays below its epoch.
        let has_revoked = current.state == MemberReconciliationState::UnrevokedPartitions;
        return StreamsAssignment {
            assignment_epochs: assignment_epochs(current, target_epoch, &[&retained, &to_revoke]),
            epoch: current.epoch + i32::from(has_revoked),
            previous_epoch: current.epoch,
            state: MemberReconciliationState::UnrevokedPartitions,
            assigned: retained,
            pending_revocation: to_revoke,
        };
    }

    let mut is_waiting = false;
    let assigned = TasksByRole::from_fn(|role| {
        let available = filter_tasks(target.tasks_for(role), |id, number| {
            contains_task(retained.tasks_for(role), id, number)
                || !others.conflicts_with(role, &(Arc::clone(id), number))
        });
        is_waiting |= available != *target.tasks_for(role);
        available
    });

    StreamsAssignment {
        assignment_epochs: assignment_epochs(current, target_epoch, &[&assigned]),
        epoch: target_epoch,
        previous_epoch: current.epoch,
        state: if is_waiting {
            MemberReconciliationState::UnreleasedPartitions
        } else {
            MemberReconciliationState::Stable
        },
        assigned,
        pending_revocation: TasksByRole::default(),
    }
}

/// The epochs in which a member got the active tasks of `sets`: the target epoch for new ones.
fn assignment_epochs(
    current: &StreamsAssignment,
    target_epoch: i32,
    sets: &[&TasksByRole],
) -> BTreeMap<(Arc<str>, i32), i32> {
    let mut epochs = BTreeMap::new();
    for task in sets.iter().flat_map(|set| iter_tasks(&set.active)) {
        let is_retained = contains_task(&current.assigned.active, &task.0, task.1);
        let epoch = match current.assignment_epochs.get(&task) {
            Some(epoch) if is_retained => *epoch,
            _ => target_epoch,
        };
        epochs.insert(task, epoch);
    }
    epochs
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::group::streams::record::tests::tasks;

    fn active(numbers: &[i32]) -> TasksByRole {
        let all: &[(&str, &[i32])] = if numbers.is_empty() { &[] } else { &[("0", numbers)] };
        TasksByRole { active: tasks(all), ..TasksByRole::default() }
    }

    fn others(active: &[i32], same_process: &[i32]) -> OtherMembersTasks {
        let task = |number: &i32| (Arc::from("0"), *number);
        OtherMembersTasks {
            active: active.iter().map(task).collect(),
            same_process: same_process.iter().map(task).collect(),
        }
    }

    #[test]
    fn revocation_comes_first() {
        let joined = reconcile_step(
            &StreamsAssignment::default(),
            1,
            &active(&[0, 1]),
            Some(&active(&[])),
            &others(&[], &[]),
        );
        assert_eq!(
            (joined.epoch, joined.state, &joined.assigned),
            (1, MemberReconciliationState::Stable, &active(&[0, 1]))
        );
        let revoking = reconcile_step(&joined, 2, &active(&[0]), None, &others(&[], &[]));
        assert_eq!(
            (revoking.epoch, revoking.state),
            (1, MemberReconciliationState::UnrevokedPartitions)
        );
        assert_eq!(
            (&revoking.assigned, &revoking.pending_revocation),
            (&active(&[0]), &active(&[1]))
        );
        assert_eq!(
            reconcile_step(&revoking, 2, &active(&[0]), Some(&active(&[0, 1])), &others(&[], &[])),
            revoking
        );
        let done =
            reconcile_step(&revoking, 2, &active(&[0]), Some(&active(&[0])), &others(&[], &[]));
        assert_eq!(
            (done.epoch, done.previous_epoch, done.state),
            (2, 1, MemberReconciliationState::Stable)
        );
        assert_eq!(done.assignment_epochs, [((Arc::from("0"), 0), 1)].into());
    }

    #[test]
    fn a_task_is_assigned_when_no_other_member_runs_it_and_the_process_has_no_copy() {
        let waiting = reconcile_step(
            &StreamsAssignment::default(),
            3,
            &active(&[0, 1, 2]),
            Some(&active(&[])),
            &others(&[0], &[1]),
        );
        assert_eq!(
            (waiting.epoch, waiting.state, &waiting.assigned),
            (3, MemberReconciliationState::UnreleasedPartitions, &active(&[2]))
        );
        let done = reconcile_step(&waiting, 3, &active(&[0, 1, 2]), None, &others(&[], &[]));
        assert_eq!(
            (done.state, done.assigned),
            (MemberReconciliationState::Stable, active(&[0, 1, 2]))
        );
        let standby = TasksByRole { standby: tasks(&[("0", &[0])]), ..TasksByRole::default() };
        let same_process = reconcile_step(
            &StreamsAssignment::default(),
            1,
            &standby,
            Some(&active(&[])),
            &others(&[0], &[]),
        );
        assert_eq!(
            same_process.state,
            MemberReconciliationState::Stable,
            "another process runs it"
        );
    }
}
