//! Tests assignments of small groups by hand, and the invariants on random ones.

use super::*;
use kafkarium_base::prng::Prng;
use std::collections::{BTreeMap, BTreeSet};
use uuid::Uuid;

fn topic(number: u8) -> TopicId {
    TopicId(Uuid::from_u128(u128::from(number)))
}

fn candidate(member: &str, topics: &[u8], target: &[(u8, &[i32])]) -> ConsumerGroupAssignorMember {
    ConsumerGroupAssignorMember {
        member: Arc::from(member),
        instance: None,
        topics: topics.iter().map(|number| topic(*number)).collect(),
        target: target
            .iter()
            .map(|(number, has)| (topic(*number), has.iter().copied().collect()))
            .collect(),
    }
}

fn counts(all: &[(u8, i32)]) -> BTreeMap<TopicId, i32> {
    all.iter().map(|(number, count)| (topic(*number), *count)).collect()
}

fn assigned_numbers(
    assignment: &BTreeMap<Arc<str>, PartitionSet>,
    member: &str,
    of: u8,
) -> Vec<i32> {
    assignment[member].get(&topic(of)).into_iter().flatten().copied().collect()
}

#[test]
fn uniform_moves_no_more_than_it_has_to() {
    let members =
        [candidate("a", &[1], &[(1, &[0, 1, 2])]), candidate("b", &[1], &[(1, &[3, 4, 5])])];
    let same = assign_partitions(ServerSideAssignor::Uniform, &members, &counts(&[(1, 6)]));
    assert_eq!(
        (assigned_numbers(&same, "a", 1), assigned_numbers(&same, "b", 1)),
        (vec![0, 1, 2], vec![3, 4, 5])
    );
    let mut more = members.to_vec();
    more.push(candidate("0", &[1], &[]));
    let three = assign_partitions(ServerSideAssignor::Uniform, &more, &counts(&[(1, 6)]));
    assert_eq!(
        (assigned_numbers(&three, "a", 1), assigned_numbers(&three, "b", 1)),
        (vec![0, 1], vec![3, 4])
    );
    assert_eq!(assigned_numbers(&three, "0", 1), [2, 5]);
    // The member with one partition more keeps it.
    let uneven = [candidate("a", &[1], &[(1, &[0])]), candidate("b", &[1], &[(1, &[1, 2])])];
    let retained = assign_partitions(ServerSideAssignor::Uniform, &uneven, &counts(&[(1, 3)]));
    assert_eq!(
        (assigned_numbers(&retained, "a", 1), assigned_numbers(&retained, "b", 1)),
        (vec![0], vec![1, 2])
    );
}

#[test]
fn uniform_drops_topics_and_partitions_that_no_longer_exist() {
    let members =
        [candidate("a", &[1], &[(1, &[0, 7]), (2, &[0])]), candidate("b", &[1], &[(1, &[0])])];
    let found = assign_partitions(ServerSideAssignor::Uniform, &members, &counts(&[(1, 2)]));
    assert_eq!(
        (assigned_numbers(&found, "a", 1), assigned_numbers(&found, "b", 1)),
        (vec![0], vec![1])
    );
    assert!(!found["a"].contains_key(&topic(2)));
}

#[test]
fn range_assigns_adjacent_partitions_with_the_same_numbers_in_each_topic() {
    let members =
        [candidate("b", &[1, 2], &[]), candidate("a", &[1, 2], &[]), candidate("c", &[2], &[])];
    let found = assign_partitions(ServerSideAssignor::Range, &members, &counts(&[(1, 3), (2, 3)]));
    assert_eq!(
        (assigned_numbers(&found, "a", 1), assigned_numbers(&found, "b", 1)),
        (vec![0, 1], vec![2])
    );
    assert_eq!(
        (assigned_numbers(&found, "a", 2), assigned_numbers(&found, "b", 2)),
        (vec![0], vec![1])
    );
    assert_eq!(assigned_numbers(&found, "c", 2), [2]);
    let mut statics = members.to_vec();
    statics[0].instance = Some(Arc::from("0"));
    let found = assign_partitions(ServerSideAssignor::Range, &statics, &counts(&[(1, 3)]));
    assert_eq!(
        (assigned_numbers(&found, "b", 1), assigned_numbers(&found, "a", 1)),
        (vec![0, 1], vec![2])
    );
}

#[test]
fn no_members_or_no_topics_give_an_empty_assignment() {
    for assignor in [ServerSideAssignor::Uniform, ServerSideAssignor::Range] {
        assert!(assign_partitions(assignor, &[], &counts(&[(1, 3)])).is_empty());
        let found = assign_partitions(assignor, &[candidate("a", &[], &[])], &counts(&[]));
        assert!(found["a"].is_empty());
        assert_eq!(ServerSideAssignor::from_name(assignor.name()), Some(assignor));
    }
}

/// Each partition has one owner, which subscribes to it; with `even`, members differ by one at
/// most.
fn assert_valid(
    members: &[ConsumerGroupAssignorMember],
    counts: &BTreeMap<TopicId, i32>,
    found: &BTreeMap<Arc<str>, PartitionSet>,
    even: bool,
) {
    let mut owners: BTreeMap<TopicIdPartition, &str> = BTreeMap::new();
    for candidate in members {
        for (topic, numbers) in &found[&candidate.member] {
            assert!(candidate.topics.contains(topic) && !numbers.is_empty());
            for number in numbers {
                assert!(*number < counts[topic]);
                assert_eq!(owners.insert((*topic, *number), &candidate.member), None, "twice");
            }
        }
    }
    let is_subscribed =
        |topic: &TopicId| members.iter().any(|candidate| candidate.topics.contains(topic));
    let expected = all_partitions(counts).filter(|(topic, _)| is_subscribed(topic)).count();
    assert_eq!(owners.len(), expected, "all of them");
    if !even {
        return;
    }

    let load = |candidate: &ConsumerGroupAssignorMember| {
        found[&candidate.member].values().map(BTreeSet::len).sum::<usize>()
    };
    for a in members {
        for b in members.iter().filter(|b| b.topics == a.topics) {
            assert!(load(a) <= load(b) + 1);
        }
    }
}

#[test]
fn random_groups_get_complete_balanced_and_stable_assignments() {
    let mut rng = Prng::new(848);
    for _ in 0..300 {
        let counts: BTreeMap<TopicId, i32> = (1..=3)
            .map(|number| (topic(number), i32::try_from(rng.next_below(9)).expect("small")))
            .collect();
        let is_mixed = rng.next_below(2) == 0;
        let mut members: Vec<ConsumerGroupAssignorMember> = (0..=rng.next_below(6))
            .map(|number| {
                let mut topics: Vec<u8> = Vec::new();
                for topic in 1..=3 {
                    if !is_mixed || rng.next_below(2) == 0 {
                        topics.push(topic);
                    }
                }
                candidate(&format!("m{number}"), &topics, &[(1, &[0, 1, 2]), (2, &[8])])
            })
            .collect();
        for assignor in [ServerSideAssignor::Uniform, ServerSideAssignor::Range] {
            let found = assign_partitions(assignor, &members, &counts);
            assert_valid(&members, &counts, &found, assignor == ServerSideAssignor::Uniform);
            for candidate in &mut members {
                candidate.target = found[&candidate.member].clone();
            }
            assert_eq!(
                assign_partitions(assignor, &members, &counts),
                found,
                "nothing has changed, nothing moves"
            );
        }
    }
}
