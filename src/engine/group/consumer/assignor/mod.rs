//! The assignors of consumer groups (KIP-848). `uniform` balances the partitions and lets members
//! keep theirs; `range` gives each member adjacent partitions, the same numbers in all topics.
//!
//! Invariants: every partition of a subscribed topic is assigned to exactly one member, which
//! subscribes to the topic. The result depends only on the arguments. With `uniform`, members with
//! the same subscription differ by at most one partition.
//!
//! They ignore racks.

use crate::group::consumer::record::PartitionSet;
use kafkarium_base::config::ServerSideAssignor;
use kafkarium_protocol::ids::TopicId;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Computes each member's target. `counts` has the number of partitions of every subscribed topic.
pub(crate) fn assign_partitions(
    assignor: ServerSideAssignor,
    members: &[ConsumerGroupAssignorMember],
    counts: &BTreeMap<TopicId, i32>,
) -> BTreeMap<Arc<str>, PartitionSet> {
    match assignor {
        ServerSideAssignor::Range => assign_range(members, counts),
        ServerSideAssignor::Uniform
            if members.array_windows().all(|[a, b]| a.topics == b.topics) =>
        {
            assign_uniform_homogeneous(members, counts)
        }
        ServerSideAssignor::Uniform => assign_uniform_heterogeneous(members, counts),
    }
}

/// A member that can get partitions.
#[derive(Debug, Clone)]
pub(crate) struct ConsumerGroupAssignorMember {
    pub member: Arc<str>,
    /// Its `group.instance.id`, if it is a static member.
    pub instance: Option<Arc<str>>,
    /// The existing topics that it subscribes to.
    pub topics: BTreeSet<TopicId>,
    /// Its previous target.
    pub target: PartitionSet,
}

type TopicIdPartition = (TopicId, i32);

/// All partitions, in order.
fn all_partitions(counts: &BTreeMap<TopicId, i32>) -> impl Iterator<Item = TopicIdPartition> {
    counts.iter().flat_map(|(topic, count)| (0..*count).map(|number| (*topic, number)))
}

/// The partitions of a member's previous target that it can keep, in order, without those that
/// other members keep.
fn retained_partitions(
    member: &ConsumerGroupAssignorMember,
    counts: &BTreeMap<TopicId, i32>,
    free: &BTreeSet<TopicIdPartition>,
) -> Vec<TopicIdPartition> {
    let is_valid = |(topic, number): &TopicIdPartition| {
        member.topics.contains(topic) && counts.get(topic).is_some_and(|count| number < count)
    };
    let had = member
        .target
        .iter()
        .flat_map(|(topic, numbers)| numbers.iter().map(|number| (*topic, *number)));
    had.filter(|partition| is_valid(partition) && free.contains(partition)).collect()
}

fn group_by_topic(
    assigned: BTreeMap<Arc<str>, BTreeSet<TopicIdPartition>>,
) -> BTreeMap<Arc<str>, PartitionSet> {
    assigned.into_iter().map(|(member, ids)| (member, to_partition_set(ids))).collect()
}

/// Groups partitions by their topic.
pub(in crate::group) fn to_partition_set(ids: BTreeSet<(TopicId, i32)>) -> PartitionSet {
    let mut partitions = PartitionSet::new();
    for (topic, number) in ids {
        partitions.entry(topic).or_default().insert(number);
    }
    partitions
}

/// For equal subscriptions: members get equally many partitions, or one more if they had most
/// before.
fn assign_uniform_homogeneous(
    members: &[ConsumerGroupAssignorMember],
    counts: &BTreeMap<TopicId, i32>,
) -> BTreeMap<Arc<str>, PartitionSet> {
    let Some(first) = members.first() else { return BTreeMap::new() };
    let mut free: BTreeSet<TopicIdPartition> =
        all_partitions(counts).filter(|(topic, _)| first.topics.contains(topic)).collect();
    let min_quota = free.len() / members.len();
    let extra = free.len() % members.len();

    // Each member first keeps the partitions that it has.
    let mut holdings: Vec<(&ConsumerGroupAssignorMember, Vec<TopicIdPartition>)> = Vec::new();
    for candidate in members {
        let has = retained_partitions(candidate, counts, &free);
        for partition in &has {
            free.remove(partition);
        }
        holdings.push((candidate, has));
    }

    // Those that have most may keep one more than the others, and release the rest.
    holdings.sort_by(|(a, has_a), (b, has_b)| {
        has_b.len().cmp(&has_a.len()).then_with(|| a.member.cmp(&b.member))
    });
    let mut assigned: BTreeMap<Arc<str>, BTreeSet<TopicIdPartition>> = BTreeMap::new();
    for (rank, (candidate, has)) in holdings.iter_mut().enumerate() {
        let quota = min_quota + usize::from(rank < extra);
        free.extend(has.split_off(quota.min(has.len())));
        assigned.insert(Arc::clone(&candidate.member), has.iter().copied().collect());
    }

    // The free partitions fill the remaining quotas.
    let mut free = free.into_iter();
    for (rank, (candidate, has)) in holdings.iter().enumerate() {
        let missing = min_quota + usize::from(rank < extra) - has.len();
        assigned
            .entry(Arc::clone(&candidate.member))
            .or_default()
            .extend(free.by_ref().take(missing));
    }
    group_by_topic(assigned)
}

/// For different subscriptions: each partition goes to the subscriber with the fewest, and moves
/// while that improves the balance.
fn assign_uniform_heterogeneous(
    members: &[ConsumerGroupAssignorMember],
    counts: &BTreeMap<TopicId, i32>,
) -> BTreeMap<Arc<str>, PartitionSet> {
    let mut subscribers: BTreeMap<TopicId, Vec<&Arc<str>>> = BTreeMap::new();
    for candidate in members {
        for topic in &candidate.topics {
            subscribers.entry(*topic).or_default().push(&candidate.member);
        }
    }

    // Each member first keeps the partitions that it has.
    let mut free: BTreeSet<TopicIdPartition> =
        all_partitions(counts).filter(|(topic, _)| subscribers.contains_key(topic)).collect();
    let mut assigned: BTreeMap<Arc<str>, BTreeSet<TopicIdPartition>> = BTreeMap::new();
    let mut owners: BTreeMap<TopicIdPartition, Arc<str>> = BTreeMap::new();
    for candidate in members {
        let has = retained_partitions(candidate, counts, &free);
        for partition in &has {
            free.remove(partition);
            owners.insert(*partition, Arc::clone(&candidate.member));
        }
        assigned.insert(Arc::clone(&candidate.member), has.into_iter().collect());
    }

    // Starts with topics that have few subscribers, because their partitions have the least choice.
    let mut waiting: Vec<TopicIdPartition> = free.into_iter().collect();
    waiting.sort_unstable_by_key(|(topic, number)| (subscribers[topic].len(), *topic, *number));
    for partition in waiting {
        let to = least_loaded(&assigned, &subscribers[&partition.0]);
        owners.insert(partition, Arc::clone(&to));
        assigned.entry(to).or_default().insert(partition);
    }

    // This ends, because each move reduces the sum of the squares of the loads.
    let mut has_moved = true;
    while has_moved {
        has_moved = false;
        for (partition, owner) in &mut owners {
            let to = least_loaded(&assigned, &subscribers[&partition.0]);
            if assigned[&to].len() + 1 < assigned[owner].len() {
                assigned.entry(Arc::clone(owner)).or_default().remove(partition);
                assigned.entry(Arc::clone(&to)).or_default().insert(*partition);
                *owner = to;
                has_moved = true;
            }
        }
    }
    group_by_topic(assigned)
}

/// The subscriber with the fewest partitions; of equal ones, the first by id.
fn least_loaded(
    assigned: &BTreeMap<Arc<str>, BTreeSet<TopicIdPartition>>,
    subscribers: &[&Arc<str>],
) -> Arc<str> {
    let load = |member: &&&Arc<str>| (assigned[&***member].len(), Arc::clone(member));
    subscribers
        .iter()
        .min_by_key(load)
        .map(|member| Arc::clone(member))
        .expect("a member subscribes")
}

/// Gives each subscriber of a topic a range of adjacent partitions, in the order of instance or
/// member ids. The first ones get one more. So subscribers of the same topics get the same
/// partition numbers in each.
fn assign_range(
    members: &[ConsumerGroupAssignorMember],
    counts: &BTreeMap<TopicId, i32>,
) -> BTreeMap<Arc<str>, PartitionSet> {
    let mut sorted: Vec<&ConsumerGroupAssignorMember> = members.iter().collect();
    // Static members come first, so that a new member id does not move partitions.
    sorted.sort_by_key(|candidate| {
        (candidate.instance.is_none(), &candidate.instance, &candidate.member)
    });

    let mut assigned: BTreeMap<Arc<str>, BTreeSet<TopicIdPartition>> =
        members.iter().map(|candidate| (Arc::clone(&candidate.member), BTreeSet::new())).collect();
    for (topic, count) in counts {
        let subscribers: Vec<&&ConsumerGroupAssignorMember> =
            sorted.iter().filter(|candidate| candidate.topics.contains(topic)).collect();
        let Ok(size) = i32::try_from(subscribers.len()) else { continue };
        if size == 0 {
            continue;
        }

        let mut numbers = 0..*count;
        for (candidate, rank) in subscribers.iter().zip(0_i32..) {
            let quota = count / size + i32::from(rank < count % size);
            let ids = numbers
                .by_ref()
                .take(usize::try_from(quota).unwrap_or(0))
                .map(|number| (*topic, number));
            assigned.entry(Arc::clone(&candidate.member)).or_default().extend(ids);
        }
    }
    group_by_topic(assigned)
}

#[cfg(test)]
mod tests;
