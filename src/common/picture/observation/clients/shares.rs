//! The states of the records of share groups, as the partition leaders report them.
//!
//! Invariant: only reports of the current leader are used.

use super::super::partition::{Lives, Partition};
use super::super::{Observer, Partitions};
use super::coordinated::Coordinated;
use crate::common::language::predicate::SharedFacts;
use crate::common::picture::view::{GroupPartition, GroupsView, PartitionName, SharedPartition};
use crate::engine::share::snapshot::{SharePartitionSnapshot, ShareRecordState, ShareStretch};
use crate::sorted::Sorting;

impl Observer {
    /// Adds the records of share groups to the groups in view.
    pub(super) fn tell_shares(&self, view: &mut GroupsView) {
        if self.coordinated.shares.values().all(|known| known.is_empty()) {
            return;
        }
        let Some(detail) = view.detail.as_mut().filter(|detail| detail.is_share()) else { return };
        detail.shared = shared_by(&self.coordinated, &self.partitions, &self.lives, &detail.name);
        for one in &detail.shared {
            // It may have no reader at the moment.
            if !detail.partitions.iter().any(|partition| partition.name == one.name) {
                detail.partitions.push(blank(one.name.clone()));
            }
        }
        detail.partitions.order_by(|left, right| left.name.cmp(&right.name));
    }

    /// The facts about a share group for predicates; `None` if no leader reports it.
    pub(in super::super) fn shared_facts(&self, group: &str) -> Option<SharedFacts> {
        facts_of(&shared_by(&self.coordinated, &self.partitions, &self.lives, group))
    }
}

/// The partitions that a share group reads, by name.
fn shared_by(coordinated: &Coordinated, partitions: &Partitions, lives: &Lives, group: &str) -> Vec<SharedPartition> {
    let reports = reports(coordinated, partitions, lives, group);
    let mut all: Vec<_> = reports.map(|(one, of)| shared(one, of.name.clone(), of.high_watermark)).collect();
    all.order_by(|left, right| left.name.cmp(&right.name));
    all
}

/// The lag of a share group in records; `None` if no leader reports it.
pub(in super::super) fn lag_of(
    coordinated: &Coordinated,
    partitions: &Partitions,
    lives: &Lives,
    group: &str,
) -> Option<u64> {
    let unfinished = |(one, of): (&SharePartitionSnapshot, &Partition)| unfinished(one, of.high_watermark);
    reports(coordinated, partitions, lives, group).map(unfinished).reduce(|sum, more| sum + more)
}

/// The reports of the current leaders about a share group.
fn reports<'a>(
    coordinated: &'a Coordinated,
    partitions: &'a Partitions,
    lives: &'a Lives,
    group: &'a str,
) -> impl Iterator<Item = (&'a SharePartitionSnapshot, &'a Partition)> {
    let all = coordinated.shares.iter().flat_map(|(broker, known)| known.iter().map(move |one| (*broker, one)));
    all.filter(move |(_, one)| *one.group == *group).filter_map(move |(broker, one)| {
        let partition = partitions.get(one.partition)?;
        (partition.leader(lives) == Some(broker)).then_some((one, partition))
    })
}

fn blank(name: PartitionName) -> GroupPartition {
    let (committed, end, owner, behind_ms) = (None, None, None, None);
    let (follower, lag_history) = (None, Vec::new());
    GroupPartition { name, committed, end, owner, follower, behind_ms, stands_ms: 0, lag_history }
}

/// The number of records in each state over all partitions; `None` if none is known.
pub fn facts_of(partitions: &[SharedPartition]) -> Option<SharedFacts> {
    let sum =
        |of: fn(&SharedPartition) -> u64| i64::try_from(partitions.iter().map(of).sum::<u64>()).unwrap_or(i64::MAX);
    (!partitions.is_empty()).then(|| SharedFacts {
        available: sum(|one| one.available),
        acquired: sum(|one| one.acquired),
        acknowledged: sum(|one| one.acknowledged),
        archived: sum(|one| one.archived),
    })
}

/// The offset after the last record, as the leader or the partition's high watermark reports it.
fn end_of(told: &SharePartitionSnapshot, high_watermark: Option<i64>) -> i64 {
    high_watermark.unwrap_or(told.end).max(told.end)
}

/// The records that are available or acquired.
fn unfinished(told: &SharePartitionSnapshot, high_watermark: Option<i64>) -> u64 {
    let is_done = |of: &&ShareStretch| matches!(of.state, ShareRecordState::Acknowledged | ShareRecordState::Archived);
    let done: i64 = told.stretches.iter().filter(is_done).map(|of| of.last + 1 - of.first).sum();
    u64::try_from(end_of(told, high_watermark) - told.start - done).unwrap_or(0)
}

/// A partition as its leader reports it.
pub fn shared(told: &SharePartitionSnapshot, name: PartitionName, high_watermark: Option<i64>) -> SharedPartition {
    let end = end_of(told, high_watermark);
    let mut stretches = told.stretches.clone();
    let next = stretches.last().map_or(told.start, |of| of.last + 1);
    if next < end {
        // These records were not delivered yet.
        let (state, deliveries, member, until) = (ShareRecordState::Available, 0, None, None);
        stretches.push(ShareStretch { first: next, last: end - 1, state, deliveries, member, until });
    }
    let count = |state: ShareRecordState| {
        let of_state = stretches.iter().filter(|of| of.state == state);
        of_state.map(|of| u64::try_from(of.last + 1 - of.first).unwrap_or(0)).sum()
    };
    SharedPartition {
        name,
        start: told.start,
        end,
        available: count(ShareRecordState::Available),
        acquired: count(ShareRecordState::Acquired),
        acknowledged: told.acknowledged,
        archived: told.archived,
        delivery_limit: told.delivery_limit,
        stretches,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocol::ids::{PartitionId, TopicId};
    use std::sync::Arc;

    #[test]
    fn records_that_nobody_was_given_yet_are_available() {
        let stretch =
            |first, last, state| ShareStretch { first, last, state, deliveries: 1, member: None, until: None };
        let told = SharePartitionSnapshot {
            group: Arc::from("billing"),
            partition: PartitionId::new(TopicId(uuid::Uuid::nil()), 0),
            start: 10,
            end: 20,
            acknowledged: 105,
            archived: 2,
            delivery_limit: 5,
            stretches: vec![
                stretch(10, 11, ShareRecordState::Acquired),
                stretch(12, 16, ShareRecordState::Acknowledged),
                stretch(17, 17, ShareRecordState::Archived),
                stretch(18, 19, ShareRecordState::Available),
            ],
        };
        let one = shared(&told, PartitionName::new("orders", 0), Some(25));
        assert_eq!((one.available, one.acquired, one.acknowledged, one.archived), (7, 2, 105, 2));
        let last = one.stretches.last().map(|of| (of.first, of.last, of.state));
        assert_eq!(last, Some((20, 24, ShareRecordState::Available)));
        let behind = shared(&told, PartitionName::new("orders", 0), None);
        assert_eq!((behind.end, behind.available), (20, 2));
        assert_eq!((unfinished(&told, Some(25)), unfinished(&told, None)), (9, 4));
    }
}
