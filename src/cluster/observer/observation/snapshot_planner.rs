//! Decides what the next snapshot of a broker contains, and which offsets an attached cluster is
//! asked for.
//!
//! Invariant: the cost of a snapshot has a limit. In a large cluster it has what is in view, what
//! needs attention, and the rest in turn.

use super::coordinators::ObservedCoordinators;
use super::groups::ObservedGroupLookups;
use super::partitions::ObservedPartitions;
use kafkarium_engine::observe::PartitionOffsetRange;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_view::{
    GroupDetail, PartitionDetailRequest, PartitionName, SceneTopicView, ViewRequest,
};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Up to this many partitions, every snapshot has all of them.
const FULL_SNAPSHOT_MAX: usize = 600;
/// With more partitions, every snapshot has at most this many that need attention.
pub(super) const ATTENTION_MAX: usize = 200;
/// With more partitions, every snapshot also has this many others, in turn.
pub(super) const ROUND_ROBIN_PARTITIONS: usize = 1_000;
/// Up to this many partitions of users' topics, an attached cluster is asked for all, in view or
/// not.
const POLL_ALL_MAX: usize = 300;

/// Whether every snapshot has all partitions.
pub(super) fn is_small_cluster(partitions: &ObservedPartitions) -> bool {
    partitions.len() <= FULL_SNAPSHOT_MAX
}

/// What the console has in view, and whose turn it is among the rest.
#[derive(Debug, Clone, Default)]
pub(crate) struct SnapshotPlanner {
    last_request: ViewRequest,
    /// Where the next snapshot of each broker continues with the partitions that are not in view.
    partition_cursors: BTreeMap<BrokerId, usize>,
    /// How many snapshots of each broker were made since the last one with all groups.
    rounds: BTreeMap<BrokerId, usize>,
}

impl SnapshotPlanner {
    pub(crate) fn last_request(&self) -> &ViewRequest {
        &self.last_request
    }

    pub(crate) fn set_request(&mut self, request: ViewRequest) {
        self.last_request = request;
    }

    pub(crate) fn select_partition(&mut self, request: Option<&PartitionDetailRequest>) {
        self.last_request.partition_detail = request.cloned();
    }

    /// The range of a log that is in view in detail, if its partition exists.
    pub(crate) fn detail_range(
        &self,
        partitions: &ObservedPartitions,
    ) -> Option<PartitionOffsetRange> {
        let request = self.last_request.partition_detail.as_ref()?;
        let partition =
            partitions.by_name(&request.partition.topic, request.partition.partition)?;
        Some(PartitionOffsetRange { partition: partition.id, from: request.from, to: request.to })
    }

    /// The partitions of a broker's next snapshot; `None`: all.
    pub(crate) fn next_partitions(
        &mut self,
        broker: BrokerId,
        partitions: &ObservedPartitions,
    ) -> Option<Vec<PartitionId>> {
        if is_small_cluster(partitions) {
            return None;
        }

        let ids = partitions.ids();
        let cursor = self.partition_cursors.entry(broker).or_default();
        let first = *cursor % ids.len();
        *cursor = first + ROUND_ROBIN_PARTITIONS;
        let in_turn =
            ids.iter().copied().cycle().skip(first).take(ROUND_ROBIN_PARTITIONS.min(ids.len()));

        let in_view = partitions.ids_in_window(&self.last_request);
        let worst = partitions.unhealthy().take(ATTENTION_MAX);
        // A short transaction must not seem to last until the next turn of its partition.
        let blocked = partitions.blocked_by_transactions(0).map(|(partition, _)| partition.id);
        let worst = worst.chain(blocked.take(ATTENTION_MAX));
        let in_detail = self.detail_range(partitions).map(|range| range.partition);
        Some(sorted_distinct(in_view.chain(worst).chain(in_turn).chain(in_detail)))
    }

    /// The groups of a broker's next snapshot; `None`: all. If there are many, it has those in
    /// view, and from time to time all: the more there are, the less often, so that the cost stays
    /// the same.
    pub(crate) fn next_groups(
        &mut self,
        broker: BrokerId,
        coordinators: &ObservedCoordinators,
        lookups: &dyn ObservedGroupLookups,
    ) -> Option<Vec<Arc<str>>> {
        let groups = coordinators.groups();
        let entries = groups.len() + coordinators.snapshots().transactional_id_count();
        let rounds_per_full_snapshot = entries.div_ceil(FULL_SNAPSHOT_MAX).max(1);
        let round = self.rounds.entry(broker).or_default();
        *round = (*round + 1) % rounds_per_full_snapshot;
        if *round == 0 {
            return None;
        }

        let Some(request) = &self.last_request.groups else { return Some(Vec::new()) };
        let view = groups.view(request, lookups);
        let in_detail = view.detail.map(|detail| detail.name);
        Some(sorted_distinct(view.rows.into_iter().map(|row| row.name).chain(in_detail)))
    }

    /// The partitions whose offsets to request from an attached cluster. `group` and `scene` are
    /// those of the last request, and `others` are needed in any case.
    pub(crate) fn partitions_to_poll(
        &self,
        partitions: &ObservedPartitions,
        group: Option<&GroupDetail>,
        scene: Option<&SceneTopicView>,
        others: impl Iterator<Item = PartitionId>,
    ) -> Vec<PartitionId> {
        let of_users = || partitions.iter().filter(|partition| !partition.name.is_internal());
        let are_few = of_users().take(POLL_ALL_MAX + 1).count() <= POLL_ALL_MAX;
        let all_of_users =
            of_users().take(if are_few { POLL_ALL_MAX } else { 0 }).map(|partition| partition.id);

        let request = &self.last_request;
        let mut names: Vec<&PartitionName> =
            request.selected.iter().chain(&request.partition).collect();
        names.extend(request.partition_detail.iter().map(|detail| &detail.partition));
        names.extend(
            scene.iter().flat_map(|scene| &scene.partitions).map(|(partition, _)| &partition.name),
        );
        names.extend(
            group.iter().flat_map(|group| &group.partitions).map(|partition| &partition.name),
        );
        let named = names
            .into_iter()
            .filter_map(|name| Some(partitions.by_name(&name.topic, name.partition)?.id));

        let in_view = partitions.ids_in_window(request);
        let worst = partitions.unhealthy().take(ATTENTION_MAX);
        sorted_distinct(all_of_users.chain(in_view).chain(worst).chain(named).chain(others))
    }
}

fn sorted_distinct<T: Ord>(items: impl Iterator<Item = T>) -> Vec<T> {
    let mut items: Vec<T> = items.collect();
    items.sort();
    items.dedup();
    items
}
