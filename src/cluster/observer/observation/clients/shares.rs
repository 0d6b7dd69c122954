//! The states of the records of share groups, as the partition leaders report them.
//!
//! Invariant: only reports of the current leader are used.

use super::super::ObservedPartitions;
use super::super::partition::{LivenessByBroker, ObservedPartition};
use super::coordinator_snapshots::CoordinatorSnapshots;
use crate::observation::partition::{BrokerAvailability, liveness_of};
use kafkarium_base::groups::{ShareRecordRange, ShareRecordState};
use kafkarium_command::predicate::ShareRecordCounts;
use kafkarium_engine::share::snapshot::SharePartitionSnapshot;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{PartitionName, SharePartitionView};
use std::collections::BTreeMap;

/// The partitions that a share group reads, by name.
pub(super) fn share_partitions(
    coordinated: &CoordinatorSnapshots,
    partitions: &ObservedPartitions,
    liveness: &LivenessByBroker,
    group: &str,
) -> Vec<SharePartitionView> {
    let reports = leader_reports(coordinated, partitions, liveness, group);
    let mut all: Vec<_> = reports
        .map(|(report, partition)| {
            to_share_partition(report, partition.name.clone(), partition.high_watermark)
        })
        .collect();
    all.sort_by(|left, right| left.name.cmp(&right.name));
    all
}

/// The lag of a share group in one partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct SharePartitionLag {
    pub(crate) name: PartitionName,
    /// The share-partition start offset.
    pub(crate) start: i64,
    /// The high watermark.
    pub(crate) end: i64,
    /// The records that are neither acknowledged nor archived (KIP-1226).
    pub(crate) lag: u64,
}

/// The lag of a share group in each partition: as its leader reports it, or else as its coordinator
/// has stored it.
pub(crate) fn share_partition_lags(
    coordinated: &CoordinatorSnapshots,
    partitions: &ObservedPartitions,
    liveness: &LivenessByBroker,
    group: &str,
) -> Vec<SharePartitionLag> {
    let mut lags = BTreeMap::new();

    let is_up =
        |broker: BrokerId| matches!(liveness_of(liveness, broker), BrokerAvailability::Up { .. });
    let stored = coordinated
        .stored_shares
        .iter()
        .filter(|(broker, _)| is_up(**broker))
        .flat_map(|(_, all)| all.iter());
    for progress in stored.filter(|progress| *progress.group == *group) {
        let Some(partition) = partitions.get(progress.partition) else { continue };
        let Some(end) = partition.high_watermark else { continue };
        let lag = u64::try_from(end - progress.start - progress.finished).unwrap_or(0);
        lags.insert(
            &partition.name,
            SharePartitionLag { name: partition.name.clone(), start: progress.start, end, lag },
        );
    }

    // The report of a leader replaces the stored progress.
    for (report, partition) in leader_reports(coordinated, partitions, liveness, group) {
        let end = share_end_offset(report, partition.high_watermark);
        let lag = unfinished_record_count(report, partition.high_watermark);
        lags.insert(
            &partition.name,
            SharePartitionLag { name: partition.name.clone(), start: report.start, end, lag },
        );
    }

    lags.into_values().collect()
}

/// The reports of the current leaders about a share group.
fn leader_reports<'a>(
    coordinated: &'a CoordinatorSnapshots,
    partitions: &'a ObservedPartitions,
    liveness: &'a LivenessByBroker,
    group: &'a str,
) -> impl Iterator<Item = (&'a SharePartitionSnapshot, &'a ObservedPartition)> {
    let all = coordinated
        .shares
        .iter()
        .flat_map(|(broker, known)| known.iter().map(move |one| (*broker, one)));
    all.filter(move |(_, one)| *one.group == *group).filter_map(move |(broker, one)| {
        let partition = partitions.get(one.partition)?;
        (partition.reachable_leader(liveness) == Some(broker)).then_some((one, partition))
    })
}

/// The number of records in each state over all partitions; `None` if none is known.
pub fn sum_share_stats(partitions: &[SharePartitionView]) -> Option<ShareRecordCounts> {
    let sum = |count: fn(&SharePartitionView) -> u64| {
        i64::try_from(partitions.iter().map(count).sum::<u64>()).unwrap_or(i64::MAX)
    };
    (!partitions.is_empty()).then(|| ShareRecordCounts {
        available: sum(|one| one.available),
        acquired: sum(|one| one.acquired),
        acknowledged: sum(|one| one.acknowledged),
        archived: sum(|one| one.archived),
    })
}

/// The offset after the last record, as the leader or the partition's high watermark reports it.
fn share_end_offset(snapshot: &SharePartitionSnapshot, high_watermark: Option<i64>) -> i64 {
    high_watermark.unwrap_or(snapshot.end).max(snapshot.end)
}

/// The records that are available or acquired.
fn unfinished_record_count(snapshot: &SharePartitionSnapshot, high_watermark: Option<i64>) -> u64 {
    let is_done = |range: &&ShareRecordRange| {
        matches!(range.state, ShareRecordState::Acknowledged | ShareRecordState::Archived)
    };
    let done: i64 =
        snapshot.ranges.iter().filter(is_done).map(|range| range.last + 1 - range.first).sum();
    u64::try_from(share_end_offset(snapshot, high_watermark) - snapshot.start - done).unwrap_or(0)
}

/// A partition as its leader reports it.
pub fn to_share_partition(
    snapshot: &SharePartitionSnapshot,
    name: PartitionName,
    high_watermark: Option<i64>,
) -> SharePartitionView {
    let end = share_end_offset(snapshot, high_watermark);
    let mut ranges = snapshot.ranges.clone();
    let next = ranges.last().map_or(snapshot.start, |range| range.last + 1);
    if next < end {
        // These records were not delivered yet.
        ranges.push(ShareRecordRange {
            first: next,
            last: end - 1,
            state: ShareRecordState::Available,
            deliveries: 0,
            member: None,
            until: None,
        });
    }

    let count = |state: ShareRecordState| {
        let of_state = ranges.iter().filter(|range| range.state == state);
        of_state.map(|range| u64::try_from(range.last + 1 - range.first).unwrap_or(0)).sum()
    };
    SharePartitionView {
        name,
        start: snapshot.start,
        end,
        available: count(ShareRecordState::Available),
        acquired: count(ShareRecordState::Acquired),
        acknowledged: snapshot.acknowledged,
        archived: snapshot.archived,
        delivery_limit: snapshot.delivery_limit,
        ranges,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_protocol::ids::{PartitionId, TopicId};
    use std::sync::Arc;

    #[test]
    fn undelivered_records_are_available() {
        let range = |first, last, state| ShareRecordRange {
            first,
            last,
            state,
            deliveries: 1,
            member: None,
            until: None,
        };
        let snapshot = SharePartitionSnapshot {
            group: Arc::from("billing"),
            partition: PartitionId::new(TopicId(uuid::Uuid::nil()), 0),
            start: 10,
            end: 20,
            acknowledged: 105,
            archived: 2,
            delivery_limit: 5,
            ranges: vec![
                range(10, 11, ShareRecordState::Acquired),
                range(12, 16, ShareRecordState::Acknowledged),
                range(17, 17, ShareRecordState::Archived),
                range(18, 19, ShareRecordState::Available),
            ],
        };
        let one = to_share_partition(&snapshot, PartitionName::new("orders", 0), Some(25));
        assert_eq!((one.available, one.acquired, one.acknowledged, one.archived), (7, 2, 105, 2));
        let last = one.ranges.last().map(|of| (of.first, of.last, of.state));
        assert_eq!(last, Some((20, 24, ShareRecordState::Available)));
        let behind = to_share_partition(&snapshot, PartitionName::new("orders", 0), None);
        assert_eq!((behind.end, behind.available), (20, 2));
        assert_eq!(
            (
                unfinished_record_count(&snapshot, Some(25)),
                unfinished_record_count(&snapshot, None)
            ),
            (9, 4)
        );
    }
}
