//! The assignor of share groups (Kafka's `SimpleAssignor`).
//!
//! Every partition has about the same number of members, and every member about the same number of
//! partitions. With fewer members than partitions each partition has one member; otherwise members
//! share partitions. Members keep their partitions as far as possible.

use crate::group::consumer::assignor::to_partition_set;
use crate::group::consumer::record::{PartitionSet, iter_partitions};
use kafkarium_protocol::ids::TopicId;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub(crate) const ASSIGNOR_NAME: &str = "simple";

/// A member that can get partitions.
#[derive(Debug, Clone)]
pub(crate) struct ShareAssignorMember {
    pub member: Arc<str>,
    /// The existing topics that it subscribes to.
    pub topics: BTreeSet<TopicId>,
    /// Its previous target.
    pub target: PartitionSet,
}

type TopicIdPartition = (TopicId, i32);

/// Computes each member's target from the partitions that can be assigned.
pub(crate) fn assign(
    members: &[ShareAssignorMember],
    partitions: &PartitionSet,
) -> BTreeMap<Arc<str>, PartitionSet> {
    let mut assigned: Vec<BTreeSet<TopicIdPartition>> = vec![BTreeSet::new(); members.len()];
    let is_uniform = members.array_windows().all(|[a, b]| a.topics == b.topics);
    // With different subscriptions, each topic is shared separately.
    let sets: Vec<Vec<TopicIdPartition>> = if is_uniform {
        vec![iter_partitions(partitions).collect()]
    } else {
        partitions
            .iter()
            .map(|(id, numbers)| numbers.iter().map(|number| (*id, *number)).collect())
            .collect()
    };

    for ids in sets {
        let reads = |member: &ShareAssignorMember| {
            ids.iter().all(|(topic, _)| member.topics.contains(topic))
        };
        let subscribed: Vec<TopicIdPartition> = if is_uniform {
            ids.iter()
                .copied()
                .filter(|(topic, _)| {
                    members.first().is_some_and(|first| first.topics.contains(topic))
                })
                .collect()
        } else {
            ids.clone()
        };
        let readers: Vec<usize> =
            (0..members.len()).filter(|index| is_uniform || reads(&members[*index])).collect();
        distribute_partitions(members, &readers, &subscribed, &mut assigned);
    }

    members
        .iter()
        .zip(assigned)
        .map(|(member, ids)| (Arc::clone(&member.member), to_partition_set(ids)))
        .collect()
}

/// Adds the partitions `ids` to `assigned`, spread evenly over `readers`, which are indexes into
/// `members` and `assigned`. A member's rank is its position in `readers`.
fn distribute_partitions(
    members: &[ShareAssignorMember],
    readers: &[usize],
    ids: &[TopicIdPartition],
    assigned: &mut [BTreeSet<TopicIdPartition>],
) {
    if readers.is_empty() || ids.is_empty() {
        return;
    }
    // Each partition gets `sharing` members, and these places are spread evenly over the members.
    let sharing = readers.len().div_ceil(ids.len());
    let total = sharing * ids.len();
    let quota = |rank: usize| {
        (total * (rank + 1)).div_ceil(readers.len()) - (total * rank).div_ceil(readers.len())
    };

    // Members first keep their previous partitions, up to their quota.
    let mut holders: BTreeMap<TopicIdPartition, BTreeSet<usize>> =
        ids.iter().map(|partition| (*partition, BTreeSet::new())).collect();
    let mut loads = vec![0_usize; readers.len()];
    for (rank, index) in readers.iter().enumerate() {
        for partition in iter_partitions(&members[*index].target) {
            let Some(ranks) = holders.get_mut(&partition).filter(|ranks| ranks.len() < sharing)
            else {
                continue;
            };
            if loads[rank] < quota(rank) && ranks.insert(rank) {
                loads[rank] += 1;
            }
        }
    }

    for ranks in holders.values_mut() {
        while ranks.len() < sharing {
            let free = (0..readers.len()).filter(|rank| !ranks.contains(rank));
            // The member below its quota with the fewest partitions is next; of equal ones the
            // first.
            let Some(next) =
                free.min_by_key(|rank| (loads[*rank] >= quota(*rank), loads[*rank], *rank))
            else {
                break;
            };
            ranks.insert(next);
            loads[next] += 1;
        }
    }

    // The partitions left may belong to these members already. A member without any gets one
    // anyway.
    for rank in (0..readers.len()).filter(|rank| loads[*rank] == 0) {
        if let Some(ranks) = holders.values_mut().min_by_key(|ranks| ranks.len()) {
            ranks.insert(rank);
        }
    }

    for (partition, ranks) in holders {
        for rank in ranks {
            assigned[readers[rank]].insert(partition);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use uuid::Uuid;

    fn topic(number: u128) -> TopicId {
        TopicId(Uuid::from_u128(number))
    }

    fn candidate(name: &str, topics: &[u128], target: &PartitionSet) -> ShareAssignorMember {
        let topics = topics.iter().map(|number| topic(*number)).collect();
        ShareAssignorMember { member: Arc::from(name), topics, target: target.clone() }
    }

    fn partitions(of: &[(u128, i32)]) -> PartitionSet {
        of.iter().map(|(number, count)| (topic(*number), (0..*count).collect())).collect()
    }

    fn loads(assigned: &BTreeMap<Arc<str>, PartitionSet>) -> Vec<usize> {
        assigned.values().map(|of| iter_partitions(of).count()).collect()
    }

    #[test]
    fn all_partitions_are_read_and_members_share_them_when_there_are_more_of_them() {
        for (members, count, expected) in [
            (1, 4, vec![4]),
            (3, 6, vec![2, 2, 2]),
            (3, 1, vec![1, 1, 1]),
            (2, 3, vec![2, 1]),
            (4, 2, vec![1, 1, 1, 1]),
        ] {
            let none = PartitionSet::new();
            let all: Vec<ShareAssignorMember> =
                (0..members).map(|number| candidate(&number.to_string(), &[1], &none)).collect();
            let assigned = assign(&all, &partitions(&[(1, count)]));
            assert_eq!(loads(&assigned), expected, "{members} members, {count} partitions");
            let read: BTreeSet<TopicIdPartition> =
                assigned.values().flat_map(iter_partitions).collect();
            assert_eq!(i32::try_from(read.len()), Ok(count));
        }
    }

    #[test]
    fn members_keep_their_partitions_and_get_only_subscribed_topics() {
        let none = PartitionSet::new();
        let first = assign(
            &[candidate("a", &[1], &none), candidate("b", &[1], &none)],
            &partitions(&[(1, 4)]),
        );
        let again: Vec<ShareAssignorMember> =
            first.iter().map(|(name, target)| candidate(name, &[1], target)).collect();
        assert_eq!(assign(&again, &partitions(&[(1, 4)])), first);
        let mixed = [candidate("a", &[1, 2], &none), candidate("b", &[2], &none)];
        let assigned = assign(&mixed, &partitions(&[(1, 2), (2, 2)]));
        assert_eq!(iter_partitions(&assigned["a"]).filter(|(id, _)| *id == topic(1)).count(), 2);
        assert_eq!(loads(&assigned), [3, 1]);
    }
}
