//! The assignor of Streams groups (KIP-1071; Kafka's `StickyTaskAssignor`): members keep their
//! tasks as far as the distribution is fair, and a task of a removed member goes to a member with
//! its state.
//!
//! Active tasks are distributed first, so that each member gets the same number, and about the same
//! of each subtopology. Then each task with state gets its standbys, never two copies in one
//! process.
//!
//! Not here: client tags (racks of standbys) and warm-up tasks, which Kafka 4.2 does not have
//! either.

use crate::group::streams::record::{SubtopologyTasks, TasksByRole};
use crate::group::streams::topics::ConfiguredTopology;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A task: its subtopology and its number.
type TaskId = (Arc<str>, i32);

/// A member that can get tasks.
#[derive(Debug, Clone)]
pub(crate) struct TaskAssignorMember {
    pub member: Arc<str>,
    pub process: Arc<str>,
    /// Its previous target.
    pub target: TasksByRole,
}

/// How many tasks a member may keep: its share of those that are left, over the members that do not
/// have theirs yet.
struct MemberTaskQuota {
    tasks: usize,
    members: usize,
}

impl MemberTaskQuota {
    fn per_member(&self) -> usize {
        self.tasks.div_ceil(self.members.max(1))
    }

    /// Records a member's new number of tasks.
    fn track_task_count(&mut self, count: usize) {
        if count == self.per_member() {
            self.members = self.members.saturating_sub(1);
            self.tasks = self.tasks.saturating_sub(count);
        }
    }
}

/// The assignment so far.
struct StreamsAssignorState<'a> {
    candidates: &'a [TaskAssignorMember],
    assigned: Vec<TasksByRole>,
    /// How many tasks each member has.
    counts: Vec<usize>,
    /// How many members each process has, how many tasks, and which.
    processes: BTreeMap<&'a str, (usize, usize, BTreeSet<TaskId>)>,
}

impl<'a> StreamsAssignorState<'a> {
    fn new(candidates: &'a [TaskAssignorMember]) -> StreamsAssignorState<'a> {
        let mut processes: BTreeMap<&str, (usize, usize, BTreeSet<TaskId>)> = BTreeMap::new();
        for candidate in candidates {
            processes.entry(&candidate.process).or_default().0 += 1;
        }
        let assigned = vec![TasksByRole::default(); candidates.len()];
        StreamsAssignorState { candidates, assigned, counts: vec![0; candidates.len()], processes }
    }

    fn assign_task(&mut self, index: usize, task: &TaskId, is_active: bool) -> usize {
        let tasks = &mut self.assigned[index];
        let to: &mut SubtopologyTasks =
            if is_active { &mut tasks.active } else { &mut tasks.standby };
        to.entry(Arc::clone(&task.0)).or_default().insert(task.1);
        self.counts[index] += 1;
        let process = self
            .processes
            .get_mut(&*self.candidates[index].process)
            .expect("every process is there");
        process.1 += 1;
        process.2.insert(task.clone());
        self.counts[index]
    }

    /// The member with the fewest tasks of the process that has the fewest for its size, among
    /// those that do not have the task.
    fn least_loaded_member(&self, task: &TaskId) -> Option<usize> {
        let free =
            |index: &usize| !self.processes[&*self.candidates[*index].process].2.contains(task);
        (0..self.candidates.len()).filter(free).min_by_key(|index| {
            let (members, tasks, _) = &self.processes[&*self.candidates[*index].process];
            // The average number of tasks per member of a process, in millionths, to avoid
            // fractions.
            (tasks * 1_000_000 / members, self.counts[*index], *index)
        })
    }

    fn member_process_has_task(&self, index: usize, task: &TaskId) -> bool {
        self.processes[&*self.candidates[index].process].2.contains(task)
    }
}

fn contains_task(tasks: &SubtopologyTasks, (subtopology, number): &TaskId) -> bool {
    tasks.get(subtopology).is_some_and(|numbers| numbers.contains(number))
}

/// Computes each member's target.
pub(crate) fn assign(
    candidates: &[TaskAssignorMember],
    topology: &ConfiguredTopology,
    standbys: usize,
) -> BTreeMap<Arc<str>, TasksByRole> {
    let mut state = StreamsAssignorState::new(candidates);
    let tasks = topology
        .tasks
        .iter()
        .flat_map(|(id, count)| (0..*count).map(|number| (Arc::clone(id), number)));
    let mut tasks: Vec<TaskId> = tasks.collect();
    // In this order a member that has too many tasks keeps some of each subtopology.
    tasks.sort_by_key(|(_, number)| *number);
    assign_active(&mut state, &tasks);
    tasks.retain(|(id, _)| topology.stateful.contains(id));
    assign_standby(&mut state, &tasks, standbys);
    candidates.iter().map(|candidate| Arc::clone(&candidate.member)).zip(state.assigned).collect()
}

/// Gives each task to a member that has its state and is below its quota, or else to the least
/// loaded one.
fn assign_active(state: &mut StreamsAssignorState, tasks: &[TaskId]) {
    let mut quota = MemberTaskQuota { tasks: tasks.len(), members: state.candidates.len() };
    let mut left: Vec<&TaskId> = tasks.iter().collect();

    // A task first stays on the member that runs it, and else goes to a member that has its state.
    let holds: [fn(&TaskAssignorMember, &TaskId) -> bool; 2] = [
        |candidate, task| contains_task(&candidate.target.active, task),
        |candidate, task| {
            contains_task(&candidate.target.standby, task)
                || contains_task(&candidate.target.warmup, task)
        },
    ];
    for holds in holds {
        left.retain(|task| {
            let known =
                (0..state.candidates.len()).filter(|index| holds(&state.candidates[*index], task));
            let known = known
                .filter(|index| state.counts[*index] < quota.per_member())
                .min_by_key(|index| state.counts[*index]);
            let Some(index) = known else { return true };
            quota.track_task_count(state.assign_task(index, task, true));
            false
        });
    }

    left.sort();
    for task in left {
        if let Some(index) = state.least_loaded_member(task) {
            state.assign_task(index, task, true);
        }
    }
}

/// Gives each task up to `standbys` standby replicas, in processes that do not have the task yet.
fn assign_standby(state: &mut StreamsAssignorState, tasks: &[TaskId], standbys: usize) {
    let total = state.counts.iter().sum::<usize>() + tasks.len() * standbys;
    let mut quota = MemberTaskQuota { tasks: total, members: state.candidates.len() };
    state.counts.iter().for_each(|count| quota.track_task_count(*count));

    // All members with state keep it before any gets a new standby, which could use up its quota.
    let mut left = Vec::new();
    for task in tasks.iter().rev().flat_map(|task| std::iter::repeat_n(task, standbys)) {
        let was_active =
            |index: &usize| contains_task(&state.candidates[*index].target.active, task);
        let has_state = |index: &usize| {
            was_active(index) || contains_task(&state.candidates[*index].target.standby, task)
        };
        let known = (0..state.candidates.len())
            .filter(has_state)
            .filter(|index| {
                !state.member_process_has_task(*index, task)
                    && state.counts[*index] < quota.per_member()
            })
            .min_by_key(|index| (!was_active(index), state.counts[*index]));
        match known {
            Some(index) => quota.track_task_count(state.assign_task(index, task, false)),
            None => left.push(task),
        }
    }

    left.sort();
    for task in left.into_iter().rev() {
        // There may be fewer processes than copies.
        if let Some(index) = state.least_loaded_member(task) {
            state.assign_task(index, task, false);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::group::streams::record::tests::tasks;

    fn topology(all: &[(&str, i32)], stateful: &[&str]) -> ConfiguredTopology {
        ConfiguredTopology {
            tasks: all.iter().map(|(id, count)| (Arc::from(*id), *count)).collect(),
            stateful: stateful.iter().map(|id| Arc::from(*id)).collect(),
            ..ConfiguredTopology::default()
        }
    }

    fn candidate(member: &str, process: &str, target: TasksByRole) -> TaskAssignorMember {
        TaskAssignorMember { member: Arc::from(member), process: Arc::from(process), target }
    }

    fn active(all: &[(&str, &[i32])]) -> TasksByRole {
        TasksByRole { active: tasks(all), ..TasksByRole::default() }
    }

    fn count(set: &TasksByRole) -> (usize, usize) {
        let count = |tasks: &SubtopologyTasks| tasks.values().map(BTreeSet::len).sum();
        (count(&set.active), count(&set.standby))
    }

    #[test]
    fn members_keep_their_quota_and_a_new_member_gets_the_rest() {
        let four = topology(&[("0", 4)], &["0"]);
        let old = [
            candidate("a", "p", active(&[("0", &[0, 1])])),
            candidate("b", "q", active(&[("0", &[2, 3])])),
        ];
        let same = assign(&old, &four, 0);
        assert_eq!((&same["a"], &same["b"]), (&old[0].target, &old[1].target));
        let with_third = [&old[..], &[candidate("c", "r", TasksByRole::default())]].concat();
        let shared = assign(&with_third, &four, 0);
        assert_eq!(["a", "b", "c"].map(|member| count(&shared[member]).0), [2, 1, 1]);
        assert!(contains_task(
            &old[1].target.active,
            &(Arc::from("0"), *shared["b"].active["0"].first().expect("a task"))
        ));
    }

    #[test]
    fn tasks_with_state_and_without_are_balanced_on_their_own() {
        let both = topology(&[("0", 2), ("1", 2)], &["1"]);
        let members = [
            candidate("a", "p", TasksByRole::default()),
            candidate("b", "q", TasksByRole::default()),
        ];
        let shared = assign(&members, &both, 0);
        for member in ["a", "b"] {
            assert_eq!(
                (shared[member].active["0"].len(), shared[member].active["1"].len()),
                (1, 1)
            );
        }
    }

    #[test]
    fn standbys_are_in_other_processes_and_take_over() {
        let two = topology(&[("0", 2)], &["0"]);
        let members = [("a", "p"), ("b", "p"), ("c", "q")]
            .map(|(member, process)| candidate(member, process, TasksByRole::default()));
        let shared = assign(&members, &two, 1);
        let process_has = |process: &str, number: i32| {
            let of = members.iter().filter(|member| *member.process == *process);
            let id = (Arc::from("0"), number);
            of.filter(|one| {
                contains_task(&shared[&one.member].active, &id)
                    || contains_task(&shared[&one.member].standby, &id)
            })
            .count()
        };
        for number in 0..2 {
            assert_eq!((process_has("p", number), process_has("q", number)), (1, 1));
        }
        let target = |member: &str| shared[member].clone();
        let left = [candidate("c", "q", target("c"))];
        assert_eq!(count(&assign(&left, &two, 1)["c"]), (2, 0), "there is no other process");
        let with_new =
            [candidate("c", "q", target("c")), candidate("d", "r", TasksByRole::default())];
        let taken = assign(&with_new, &two, 0);
        assert_eq!((count(&taken["c"]).0, count(&taken["d"]).0), (1, 1));
    }

    #[test]
    fn a_member_that_has_all_tasks_keeps_some_of_each_subtopology() {
        let both = topology(&[("0", 4), ("1", 4)], &[]);
        let all = active(&[("0", &[0, 1, 2, 3]), ("1", &[0, 1, 2, 3])]);
        let shared = assign(
            &[candidate("a", "p", all), candidate("b", "q", TasksByRole::default())],
            &both,
            0,
        );
        assert_eq!(shared["a"], active(&[("0", &[0, 1]), ("1", &[0, 1])]));
    }

    #[test]
    fn a_balanced_assignment_stays_whichever_tasks_have_state() {
        let both = topology(&[("0", 2), ("1", 2)], &["1"]);
        let old = [
            candidate("a", "p", active(&[("0", &[0, 1])])),
            candidate("b", "q", active(&[("1", &[0, 1])])),
        ];
        let same = assign(&old, &both, 0);
        assert_eq!((&same["a"], &same["b"]), (&old[0].target, &old[1].target));
    }

    #[test]
    fn a_second_assignment_moves_no_active_task_and_leaves_no_task_without_its_standbys() {
        for (members, count, standbys) in [(2, 3, 1), (3, 7, 1), (4, 6, 2), (5, 12, 2)] {
            let topology = topology(&[("0", count), ("1", count)], &["1"]);
            let names = &["a", "b", "c", "d", "e"][..members];
            let fresh: Vec<_> =
                names.iter().map(|name| candidate(name, name, TasksByRole::default())).collect();
            let first = assign(&fresh, &topology, standbys);
            let again: Vec<_> =
                names.iter().map(|name| candidate(name, name, first[*name].clone())).collect();
            let second = assign(&again, &topology, standbys);
            assert!(
                names.iter().all(|name| first[*name].active == second[*name].active),
                "{members} members"
            );
            let copies: usize = second.values().map(|set| self::count(set).1).sum();
            assert_eq!(copies, usize::try_from(count).expect("small") * standbys);
        }
    }
}
