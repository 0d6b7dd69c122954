//! The states of the records of share groups, as the partition leaders report them.
//!
//! Invariant: only reports of the current leader are used.

use super::super::ObservedPartitions;
use super::super::partition::{LivenessByBroker, ObservedPartition};
use super::coordinator_snapshots::CoordinatorSnapshots;
use crate::observation::partition::{BrokerAvailability, liveness_of};
use kafkarium_base::groups::{ShareRecordRange, ShareRecordState};
use kafkarium_command::PartitionArg;
use kafkarium_command::predicate::{GroupPredicateValues, ShareRecordCounts};
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::share::snapshot::{SharePartitionProgressSnapshot, SharePartitionSnapshot};
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_view::{PartitionName, SharePartitionView};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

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
    let (stored, reports) = progress_reports(coordinated, partitions, liveness, group);
    let input = ShareLagInput { stored, reports, topics: BTreeSet::new() };

    let lags = input.lags(|id| partitions.get(id)?.high_watermark).into_iter();
    let named = lags.filter_map(|(id, (offsets, lag))| {
        let name = partitions.get(id)?.name.clone();
        Some(SharePartitionLag { name, start: offsets.start, end: offsets.end, lag })
    });

    let mut all: Vec<_> = named.collect();
    all.sort_by(|left, right| left.name.cmp(&right.name));
    all
}

/// What the brokers know of the progress of one share group.
#[derive(Debug)]
pub struct ShareLagInput<'a> {
    /// From its running coordinators.
    pub stored: Vec<&'a SharePartitionProgressSnapshot>,
    /// From the running leaders of its partitions.
    pub reports: Vec<&'a SharePartitionSnapshot>,
    /// The topics to which its members subscribe.
    pub topics: BTreeSet<&'a str>,
}

impl ShareLagInput<'_> {
    /// For each reported partition: from the start offset to the end, and the lag.
    fn lags(
        &self,
        end_of: impl Fn(PartitionId) -> Option<i64>,
    ) -> BTreeMap<PartitionId, (Range<i64>, u64)> {
        let mut lags = BTreeMap::new();
        for progress in &self.stored {
            let Some(end) = end_of(progress.partition) else { continue };
            let lag = u64::try_from(end - progress.start - progress.finished).unwrap_or(0);
            lags.insert(progress.partition, (progress.start..end, lag));
        }

        // The report of a leader replaces the stored progress.
        for report in &self.reports {
            let end = end_of(report.partition);
            let offsets = report.start..share_end_offset(report, end);
            lags.insert(report.partition, (offsets, unfinished_record_count(report, end)));
        }
        lags
    }

    /// Sets the lag for conditions, and the partitions with records that it leaves out.
    /// `offsets_of` returns the readable offsets of a partition, if they are known.
    pub fn apply_to(
        self,
        values: &mut GroupPredicateValues,
        image: &MetadataImage,
        offsets_of: impl Fn(PartitionId) -> Option<Range<i64>>,
    ) {
        let lags = self.lags(|id| Some(offsets_of(id)?.end));
        let sum = lags.values().map(|(_, lag)| *lag).reduce(u64::saturating_add);
        values.lag = sum.and_then(|sum| i64::try_from(sum).ok());

        // A group without members subscribes to nothing, but still has its progress.
        let subscribed = self.topics.iter().filter_map(|name| image.topic_ids.get(*name).copied());
        let topics: BTreeSet<_> = subscribed.chain(lags.keys().map(|id| id.topic)).collect();
        for topic in topics.iter().filter_map(|id| image.topics.get(id)) {
            for &partition in topic.partitions.keys() {
                let id = PartitionId::new(topic.id, partition);
                if !lags.contains_key(&id) && offsets_of(id).is_none_or(|all| !all.is_empty()) {
                    values.uncommitted.push(PartitionArg { topic: topic.name.clone(), partition });
                }
            }
        }
    }
}

/// The progress of a share group as its running coordinators have stored it, and as the current
/// leaders report it.
pub(crate) fn progress_reports<'a>(
    coordinated: &'a CoordinatorSnapshots,
    partitions: &'a ObservedPartitions,
    liveness: &'a LivenessByBroker,
    group: &'a str,
) -> (Vec<&'a SharePartitionProgressSnapshot>, Vec<&'a SharePartitionSnapshot>) {
    let is_up =
        |broker: BrokerId| matches!(liveness_of(liveness, broker), BrokerAvailability::Up { .. });
    let running = coordinated.stored_shares.iter().filter(|(broker, _)| is_up(**broker));
    let stored = running.flat_map(|(_, all)| all.iter()).filter(|one| *one.group == *group);

    let reports = leader_reports(coordinated, partitions, liveness, group);
    (stored.collect(), reports.map(|(report, _)| report).collect())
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
    use kafkarium_protocol::ids::TopicId;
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
