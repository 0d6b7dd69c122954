//! What every plan keeps, on seeded clusters with dead brokers, racks and moves in progress.

use super::*;
use proptest::prelude::*;
use proptest::sample::subsequence;
use proptest::test_runner::RngSeed;

const BROKERS: [i32; 6] = [1, 2, 3, 4, 5, 6];

/// A cluster, and the racks of all its brokers, which a plan knows only for those that run.
#[derive(Debug)]
struct SeededCluster {
    layout: ClusterReplicaPlacement,
    racks: BTreeMap<BrokerId, Option<String>>,
}

/// One to three different brokers in any order.
fn some_brokers() -> impl Strategy<Value = Vec<BrokerId>> {
    subsequence(BROKERS.map(BrokerId).to_vec(), 1..=3).prop_shuffle()
}

fn clusters() -> impl Strategy<Value = SeededCluster> {
    let racks = prop::option::of(prop::collection::vec("[abc]", BROKERS.len()));
    let dead = subsequence(BROKERS.map(BrokerId).to_vec(), 0..=2);
    let partition = (some_brokers(), prop::option::weighted(0.2, some_brokers()));

    (racks, dead, prop::collection::vec(partition, 1..16)).prop_map(|(racks, dead, partitions)| {
        let rack = |index: usize| racks.as_ref().map(|racks| racks[index].clone());
        let racks: BTreeMap<_, _> =
            BROKERS.iter().enumerate().map(|(index, id)| (BrokerId(*id), rack(index))).collect();
        let without = |all: &[BrokerId], excluded: &[BrokerId]| -> Vec<BrokerId> {
            all.iter().filter(|id| !excluded.contains(id)).copied().collect()
        };

        let place = |((from, to), number): ((Vec<_>, Option<Vec<_>>), i32)| {
            let replicas = to.unwrap_or_else(|| from.clone());
            let in_sync = without(&from, &dead);
            CurrentPartitionPlacement {
                partition: PartitionArg {
                    topic: format!("t{}", number / 8),
                    partition: number % 8,
                },
                adding: without(&replicas, &from),
                removing: without(&from, &replicas),
                leader: in_sync.last().copied(),
                replicas,
                in_sync,
                size_bytes: None,
            }
        };
        let mut brokers = racks.clone();
        brokers.retain(|id, _| !dead.contains(id));
        let partitions = partitions.into_iter().zip(0..).map(place).collect();
        let layout = ClusterReplicaPlacement { brokers, cordoned: BTreeSet::new(), partitions };
        SeededCluster { layout, racks }
    })
}

/// The plan for a goal, checked for what all goals but explicit replicas have in common. `None` if
/// the goal is impossible.
fn checked_plan(cluster: &SeededCluster, goal: &ReassignmentGoal<'_>) -> Option<ReassignmentPlan> {
    let plan = cluster.layout.plan(goal, &ReassignOptions::default()).ok()?;
    for PartitionMove { current, to } in &plan.moves {
        assert!(!current.is_moving() || *to == current.replicas, "{current:?} is redirected");
        assert_eq!(BTreeSet::from_iter(to).len(), to.len(), "{to:?} has a broker twice");
        assert!(!plan.moving_elsewhere.contains(&current.partition));
    }
    Some(plan)
}

/// Whether a move puts new replicas only on running brokers.
fn adds_only_running_brokers(cluster: &SeededCluster, planned: &PartitionMove) -> bool {
    let mut new = planned.to.iter().filter(|id| !planned.current.replicas.contains(id));
    new.all(|id| cluster.layout.brokers.contains_key(id))
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::with_cases(1_000)
    })]

    #[test]
    fn a_drain_removes_only_drained_replicas(
        cluster in clusters(),
        drained in some_brokers(),
        only_leaders: bool,
    ) {
        let goal = ReassignmentGoal::Drain { brokers: &drained, only_leaders };
        let Some(plan) = checked_plan(&cluster, &goal) else { return Ok(()) };

        for planned @ PartitionMove { current, to } in &plan.moves {
            let mut removed = current.replicas.iter().filter(|id| !to.contains(id));
            prop_assert!(removed.all(|id| drained.contains(id) && !only_leaders));
            prop_assert_eq!(to.len(), current.replicas.len());
            prop_assert!(adds_only_running_brokers(&cluster, planned));
        }

        // A drained replica stays only if no broker can take it, or if the plan names it.
        for current in &cluster.layout.partitions {
            let planned = plan.moves.iter().find(|planned| planned.current == *current);
            let after = planned.map_or(&current.replicas, |planned| &planned.to);
            let mut running = cluster.layout.brokers.keys();
            prop_assert!(
                only_leaders
                    || !after.iter().any(|id| drained.contains(id))
                    || running.all(|id| drained.contains(id) || after.contains(id))
                    || plan.moving_elsewhere.contains(&current.partition)
            );
        }
    }

    #[test]
    fn a_spread_never_lowers_the_number_of_racks(cluster in clusters()) {
        let goal = ReassignmentGoal::Spread { topics: &[], over: None };
        let plan = checked_plan(&cluster, &goal).expect("some brokers run");

        let racks = |replicas: &[BrokerId]| {
            BTreeSet::from_iter(replicas.iter().map(|id| &cluster.racks[id])).len()
        };
        for planned @ PartitionMove { current, to } in &plan.moves {
            prop_assert!(racks(to) >= racks(&current.replicas));
            prop_assert_eq!(to.len(), current.replicas.len());
            prop_assert!(adds_only_running_brokers(&cluster, planned));
        }
    }

    #[test]
    fn other_goals_are_reached_or_name_the_moves_in_their_way(
        cluster in clusters(),
        over in subsequence(BROKERS.map(BrokerId).to_vec(), 3..=5),
        count in 1..=4_usize,
    ) {
        let topics = ["t0".to_owned()];
        let spread = ReassignmentGoal::Spread { topics: &topics, over: Some(over.clone()) };
        for goal in [spread, ReassignmentGoal::ReplicationFactor { topic: "t0", count }] {
            let Some(plan) = checked_plan(&cluster, &goal) else { continue };

            for current in cluster.layout.topic_partitions("t0").expect("it exists") {
                let planned = plan.moves.iter().find(|planned| planned.current == *current);
                let after = planned.map_or(&current.replicas, |planned| &planned.to);
                let is_reached = match goal {
                    ReassignmentGoal::Spread { .. } => after.iter().all(|id| over.contains(id)),
                    _ => after.len() == count,
                };
                prop_assert!(is_reached || plan.moving_elsewhere.contains(&current.partition));
            }
        }
    }
}
