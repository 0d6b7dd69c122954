//! The assignors of classic groups, which run in the group's leader (`RangeAssignor`,
//! `RoundRobinAssignor`, `CooperativeStickyAssignor`).
//!
//! Invariants: a partition is assigned to one member at most, which has to subscribe to the topic.
//! Every partition of a subscribed topic is assigned, unless cooperative-sticky has to revoke it
//! first: it never assigns a partition that another member still owns (KIP-429). A claim counts
//! only if its member subscribes to the topic, and no claim has a later generation. Range and round
//! robin return the same assignments as Kafka's. Cooperative-sticky is as balanced as Kafka's and
//! moves as few partitions, but can choose different ones.
//!
//! Not here: racks.

use crate::metadata::TopicPartition;
use kafkarium_protocol::consumer_protocol::ConsumerSubscription;
use std::collections::{BTreeMap, BTreeSet};

/// An assignor, with its name in the protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::VariantArray)]
pub enum ClientSideAssignor {
    /// Of each topic, a member gets partitions that follow one another.
    Range,
    /// Distributes the partitions of all topics in turn.
    RoundRobin,
    /// Members keep their partitions as far as the distribution is balanced; only partitions that
    /// move are interrupted.
    CooperativeSticky,
}

impl ClientSideAssignor {
    /// All of them.
    pub const ALL: &[ClientSideAssignor] = <ClientSideAssignor as strum::VariantArray>::VARIANTS;

    /// Its name on the wire.
    pub fn name(self) -> &'static str {
        match self {
            ClientSideAssignor::Range => "range",
            ClientSideAssignor::RoundRobin => "roundrobin",
            ClientSideAssignor::CooperativeSticky => "cooperative-sticky",
        }
    }

    /// The assignor with a name.
    pub fn from_name(name: &str) -> Option<ClientSideAssignor> {
        ClientSideAssignor::ALL.iter().copied().find(|assignor| assignor.name() == name)
    }

    /// Whether members keep their partitions during a rebalance.
    pub(crate) fn is_cooperative(self) -> bool {
        self == ClientSideAssignor::CooperativeSticky
    }

    /// Assigns the partitions of topics (with their numbers) to members. The result contains every
    /// member.
    pub fn assign(
        self,
        members: &[ClientAssignorMember],
        partitions: &BTreeMap<String, i32>,
    ) -> GroupAssignment {
        let mut members: Vec<&ClientAssignorMember> = members.iter().collect();
        members.sort_by(|a, b| a.sort_key().cmp(&b.sort_key()));
        match self {
            ClientSideAssignor::Range => assign_range(&members, partitions),
            ClientSideAssignor::RoundRobin => assign_round_robin(&members, partitions),
            ClientSideAssignor::CooperativeSticky => assign_sticky(&members, partitions),
        }
    }
}

/// A member of a group with its subscription, as the input of an assignor.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClientAssignorMember {
    /// Its id.
    pub member_id: String,
    /// Its `group.instance.id`, if it is static.
    pub instance_id: Option<String>,
    /// The member's subscription.
    pub subscription: ConsumerSubscription,
}

impl ClientAssignorMember {
    /// Kafka's order of members: static ones first, by instance; others by id.
    fn sort_key(&self) -> (bool, &str) {
        (self.instance_id.is_none(), self.instance_id.as_deref().unwrap_or(&self.member_id))
    }

    fn subscribes_to(&self, topic: &str) -> bool {
        self.subscription.topics.iter().any(|subscribed| subscribed == topic)
    }
}

/// The assignment of each member, by its id.
pub type GroupAssignment = BTreeMap<String, Vec<TopicPartition>>;

fn empty_assignments(members: &[&ClientAssignorMember]) -> GroupAssignment {
    members.iter().map(|subscriber| (subscriber.member_id.clone(), Vec::new())).collect()
}

fn assign_to_member(assignments: &mut GroupAssignment, member: &str, partition: TopicPartition) {
    assignments.get_mut(member).expect("every member is there").push(partition);
}

fn assign_range(
    members: &[&ClientAssignorMember],
    partitions: &BTreeMap<String, i32>,
) -> GroupAssignment {
    let mut assignments = empty_assignments(members);
    for (topic, count) in partitions {
        let candidates: Vec<_> =
            members.iter().filter(|subscriber| subscriber.subscribes_to(topic)).collect();
        let Ok(candidate_count) = i32::try_from(candidates.len()) else { continue };
        if candidate_count == 0 {
            continue;
        }

        let per_member = count / candidate_count;
        let extra = count % candidate_count;
        let mut next = 0;
        for (index, candidate) in (0..).zip(candidates) {
            let end = next + per_member + i32::from(index < extra);
            (next..end).for_each(|number| {
                assign_to_member(
                    &mut assignments,
                    &candidate.member_id,
                    TopicPartition::new(topic, number),
                )
            });
            next = end;
        }
    }
    assignments
}

fn assign_round_robin(
    members: &[&ClientAssignorMember],
    partitions: &BTreeMap<String, i32>,
) -> GroupAssignment {
    let mut assignments = empty_assignments(members);
    let mut cycle = members.iter().cycle();
    for (topic, count) in partitions {
        if !members.iter().any(|subscriber| subscriber.subscribes_to(topic)) {
            continue;
        }
        for number in 0..*count {
            let candidate = cycle
                .find(|subscriber| subscriber.subscribes_to(topic))
                .expect("a member subscribes to the topic");
            assign_to_member(
                &mut assignments,
                &candidate.member_id,
                TopicPartition::new(topic, number),
            );
        }
    }
    assignments
}

/// The partitions of each member, by its index in Kafka's order.
type PartitionsByMember = Vec<BTreeSet<TopicPartition>>;

fn assign_sticky(
    members: &[&ClientAssignorMember],
    partitions: &BTreeMap<String, i32>,
) -> GroupAssignment {
    let owned = current_owners(members, partitions);
    let mut loads: PartitionsByMember = vec![BTreeSet::new(); members.len()];
    for (partition, owner) in &owned {
        if let PartitionOwnerClaim::One { index, .. } = owner {
            loads[*index].insert(partition.clone());
        }
    }
    assign_unowned(members, partitions, &owned, &mut loads);
    balance(members, &mut loads);

    let mut assignments = empty_assignments(members);
    for (subscriber, load) in members.iter().zip(loads) {
        for partition in load {
            // The present owner has to revoke it first; then there is another rebalance.
            let is_held = match owned.get(&partition) {
                Some(PartitionOwnerClaim::One { index, .. }) => {
                    members[*index].member_id != subscriber.member_id
                }
                Some(PartitionOwnerClaim::Disputed { .. }) => true,
                None => false,
            };
            if !is_held {
                assign_to_member(&mut assignments, &subscriber.member_id, partition);
            }
        }
    }
    assignments
}

/// The present owner of a partition, as members report it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum PartitionOwnerClaim {
    One {
        index: usize,
        generation: i32,
    },
    /// Two members claim it in the same generation: both have to revoke it.
    Disputed {
        generation: i32,
    },
}

/// Claims to existing partitions whose topics their owners still subscribe to; the latest
/// generation counts.
fn current_owners(
    members: &[&ClientAssignorMember],
    partitions: &BTreeMap<String, i32>,
) -> BTreeMap<TopicPartition, PartitionOwnerClaim> {
    let mut owned: BTreeMap<TopicPartition, PartitionOwnerClaim> = BTreeMap::new();
    for (index, subscriber) in members.iter().enumerate() {
        let generation = subscriber.subscription.generation;
        for (topic, number) in &subscriber.subscription.owned {
            let is_there = partitions.get(topic).is_some_and(|count| (0..*count).contains(number));
            if !is_there || !subscriber.subscribes_to(topic) {
                continue;
            }

            let mine = PartitionOwnerClaim::One { index, generation };
            let known = owned.entry(TopicPartition::new(topic, *number)).or_insert(mine);
            let (PartitionOwnerClaim::One { generation: theirs, .. }
            | PartitionOwnerClaim::Disputed { generation: theirs }) = *known;
            if generation > theirs {
                *known = mine;
            } else if generation == theirs && *known != mine {
                *known = PartitionOwnerClaim::Disputed { generation };
            }
        }
    }
    owned
}

/// Partitions without an owner go to the member with the fewest, those with the fewest subscribers
/// first.
fn assign_unowned(
    members: &[&ClientAssignorMember],
    partitions: &BTreeMap<String, i32>,
    owned: &BTreeMap<TopicPartition, PartitionOwnerClaim>,
    loads: &mut PartitionsByMember,
) {
    let mut free: Vec<(usize, TopicPartition)> = Vec::new();
    for (topic, count) in partitions {
        let candidates =
            members.iter().filter(|subscriber| subscriber.subscribes_to(topic)).count();
        for partition in (0..*count).map(|number| TopicPartition::new(topic, number)) {
            if candidates > 0
                && !matches!(owned.get(&partition), Some(PartitionOwnerClaim::One { .. }))
            {
                free.push((candidates, partition));
            }
        }
    }

    free.sort_unstable();
    for (_, partition) in free {
        let candidates =
            (0..members.len()).filter(|index| members[*index].subscribes_to(&partition.topic));
        let candidate = candidates
            .min_by_key(|index| loads[*index].len())
            .expect("a member subscribes to the topic");
        loads[candidate].insert(partition);
    }
}

/// Moves partitions from a member to one that has at least two fewer, until there is none. It ends,
/// because each move reduces the sum of the squares of the loads.
fn balance(members: &[&ClientAssignorMember], loads: &mut PartitionsByMember) {
    while let Some((from, to, partition)) = next_move(members, loads) {
        loads[from].remove(&partition);
        loads[to].insert(partition);
    }
}

fn next_move(
    members: &[&ClientAssignorMember],
    loads: &PartitionsByMember,
) -> Option<(usize, usize, TopicPartition)> {
    let mut donors: Vec<usize> = (0..members.len()).collect();
    donors.sort_by_key(|index| std::cmp::Reverse(loads[*index].len()));
    for from in donors {
        let mut candidates: Vec<usize> =
            (0..members.len()).filter(|to| loads[*to].len() + 2 <= loads[from].len()).collect();
        candidates.sort_by_key(|index| loads[*index].len());
        for to in candidates {
            // The last one, so that a member keeps its first partitions.
            if let Some(partition) = loads[from]
                .iter()
                .rev()
                .find(|partition| members[to].subscribes_to(&partition.topic))
            {
                return Some((from, to, partition.clone()));
            }
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn subscriber(
        member: &str,
        topics: &[&str],
        owned: &[(&str, i32)],
        generation: i32,
    ) -> ClientAssignorMember {
        let subscription = ConsumerSubscription {
            topics: topics.iter().map(|topic| (*topic).to_owned()).collect(),
            owned: owned.iter().map(|(topic, number)| ((*topic).to_owned(), *number)).collect(),
            generation,
        };
        ClientAssignorMember { member_id: member.to_owned(), instance_id: None, subscription }
    }

    fn counts(topics: &[(&str, i32)]) -> BTreeMap<String, i32> {
        topics.iter().map(|(topic, count)| ((*topic).to_owned(), *count)).collect()
    }

    fn names(assignments: &GroupAssignment, member: &str) -> Vec<String> {
        assignments[member].iter().map(ToString::to_string).collect()
    }

    #[test]
    fn range_gives_the_first_members_one_more_of_every_topic() {
        let members =
            [subscriber("b", &["t", "u"], &[], -1), subscriber("a", &["t", "u"], &[], -1)];
        let shared = ClientSideAssignor::Range.assign(&members, &counts(&[("t", 3), ("u", 3)]));
        assert_eq!(names(&shared, "a"), ["t-0", "t-1", "u-0", "u-1"]);
        assert_eq!(names(&shared, "b"), ["t-2", "u-2"]);
    }

    #[test]
    fn static_members_come_first_by_their_instance() {
        let mut members = [subscriber("a", &["t"], &[], -1), subscriber("z", &["t"], &[], -1)];
        members[1].instance_id = Some("one".to_owned());
        let shared = ClientSideAssignor::Range.assign(&members, &counts(&[("t", 1)]));
        assert_eq!((names(&shared, "a").len(), names(&shared, "z").len()), (0, 1));
    }

    #[test]
    fn round_robin_continues_across_topics_and_skips_members_without_the_topic() {
        // The third example of Kafka's RoundRobinAssignor.
        let members = [
            subscriber("c0", &["t0"], &[], -1),
            subscriber("c1", &["t0", "t1"], &[], -1),
            subscriber("c2", &["t0", "t1", "t2"], &[], -1),
        ];
        let shared = ClientSideAssignor::RoundRobin
            .assign(&members, &counts(&[("t0", 1), ("t1", 2), ("t2", 3)]));
        assert_eq!(names(&shared, "c0"), ["t0-0"]);
        assert_eq!(names(&shared, "c1"), ["t1-0"]);
        assert_eq!(names(&shared, "c2"), ["t1-1", "t2-0", "t2-1", "t2-2"]);
    }

    #[test]
    fn sticky_gives_a_newcomer_nothing_that_is_still_owned() {
        let owned = [("t", 0), ("t", 1), ("t", 2), ("t", 3)];
        let first = [subscriber("a", &["t"], &owned, 4), subscriber("b", &["t"], &[], -1)];
        let shared = ClientSideAssignor::CooperativeSticky.assign(&first, &counts(&[("t", 4)]));
        assert_eq!(
            (names(&shared, "a"), names(&shared, "b").len()),
            (vec!["t-0".to_owned(), "t-1".to_owned()], 0)
        );
        let then = [subscriber("a", &["t"], &owned[..2], 5), subscriber("b", &["t"], &[], 5)];
        let shared = ClientSideAssignor::CooperativeSticky.assign(&then, &counts(&[("t", 4)]));
        assert_eq!(names(&shared, "b"), ["t-2", "t-3"]);
    }

    #[test]
    fn the_newest_generation_wins_an_ownership_conflict() {
        let members = [
            subscriber("old", &["t"], &[("t", 0), ("t", 1)], 3),
            subscriber("new", &["t"], &[("t", 0)], 4),
        ];
        let shared = ClientSideAssignor::CooperativeSticky.assign(&members, &counts(&[("t", 2)]));
        assert_eq!(
            (names(&shared, "old"), names(&shared, "new")),
            (vec!["t-1".to_owned()], vec!["t-0".to_owned()])
        );
    }

    #[test]
    fn a_partition_with_two_owners_is_revoked_from_both() {
        let members =
            [subscriber("a", &["t"], &[("t", 0)], 4), subscriber("b", &["t"], &[("t", 0)], 4)];
        let shared = ClientSideAssignor::CooperativeSticky.assign(&members, &counts(&[("t", 1)]));
        assert!(shared.values().all(Vec::is_empty), "{shared:?}");
    }

    /// Usually two rounds are enough: one revokes, the next assigns. If subscriptions differ, that
    /// can give another member too many.
    const ROUNDS_MAX: usize = 4;

    proptest! {
        #[test]
        fn sticky_settles_balanced_and_with_one_owner_each(
            subscribed in proptest::collection::vec(proptest::collection::btree_set(0..3_usize, 1..=3), 1..7),
            had in proptest::collection::vec((0..7_usize, 0..3_usize, 0..8_i32), 0..24),
        ) {
            let topics = ["t0", "t1", "t2"];
            let partitions = counts(&[("t0", 5), ("t1", 8), ("t2", 3)]);
            let mut members: Vec<ClientAssignorMember> = subscribed
                .iter()
                .enumerate()
                .map(|(index, subscribed)| {
                    let subscribed: Vec<&str> = subscribed.iter().map(|topic| topics[*topic]).collect();
                    subscriber(&format!("m{index}"), &subscribed, &[], 1)
                })
                .collect();
            let mut taken = BTreeSet::new();
            for (member, topic, number) in had {
                let member = member % members.len();
                if taken.insert((topic, number)) {
                    members[member].subscription.owned.push((topics[topic].to_owned(), number));
                }
            }
            let expected: i32 = partitions
                .iter()
                .filter(|(topic, _)| members.iter().any(|subscriber| subscriber.subscribes_to(topic)))
                .map(|(_, count)| count)
                .sum();
            let expected = usize::try_from(expected).expect("positive");
            let given = |shared: &GroupAssignment| shared.values().map(Vec::len).sum::<usize>();
            let mut last = BTreeMap::new();
            for round in 0..ROUNDS_MAX {
                if given(&last) == expected {
                    break;
                }
                let shared = ClientSideAssignor::CooperativeSticky.assign(&members, &partitions);
                let mut owners: BTreeMap<&TopicPartition, &str> = BTreeMap::new();
                for (member, given) in &shared {
                    for partition in given {
                        prop_assert!(owners.insert(partition, member).is_none(), "{partition} has two owners");
                        let owned_by_other = members.iter().any(|other| other.member_id != *member
                            && other.subscribes_to(&partition.topic)
                            && other.subscription.owned.contains(&(partition.topic.clone(), partition.partition)));
                        prop_assert!(!owned_by_other, "{partition} was not given up in round {round}");
                    }
                }
                for subscriber in &mut members {
                    let given = &shared[&subscriber.member_id];
                    subscriber.subscription.owned =
                        given.iter().map(|partition| (partition.topic.clone(), partition.partition)).collect();
                    subscriber.subscription.generation += 1;
                }
                last = shared;
            }
            prop_assert_eq!(given(&last), expected);
            for (member, extra) in &last {
                for other in &members {
                    let could_move = extra.iter().any(|partition| other.subscribes_to(&partition.topic));
                    prop_assert!(!could_move || last[&other.member_id].len() + 2 > extra.len(), "{} has too many", member);
                }
            }
        }
    }
}
