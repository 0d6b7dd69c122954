//! What coordinators report: their groups and transactional ids, and the records of share groups.
//!
//! Invariant: a broker that is down coordinates nothing; the new coordinator reports its groups
//! again.
//!
//! Not here: members, offsets and lag (`groups`), and the lists that each broker last reported
//! (`coordinator_snapshots`).

use super::super::coverage::Coverage;
use super::super::partition::{BrokerAvailability, LivenessByBroker, is_broker_up};
use super::super::partitions::ObservedPartitions;
use super::coordinator_snapshots::CoordinatorSnapshots;
use super::groups::{ObservedGroupLookups, ObservedGroups};
use super::shares;
use crate::pipelines::client_traffic::ObservedClientTraffic;
use kafkarium_engine::group::OFFSETS_TOPIC;
use kafkarium_engine::observe::{BrokerSnapshot, CausalEventId};
use kafkarium_engine::share::SHARE_TOPIC;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::PartitionName;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A new coordinator has loaded and reported its groups within this time, unless it has a problem,
/// in milliseconds.
const COORDINATOR_MOVE_MS: u64 = 500;

/// Everything that coordinators report: groups with their histories, transactional ids, and the
/// records of share groups.
#[derive(Debug, Clone, Default)]
pub(crate) struct ObservedCoordinators {
    snapshots: CoordinatorSnapshots,
    groups: ObservedGroups,
    /// When the offsets of groups were reported, in milliseconds; `None` if every snapshot has
    /// them.
    offsets_reported_at: Option<BTreeMap<Arc<str>, u64>>,
}

impl ObservedCoordinators {
    /// From the fields of a recording.
    pub(crate) fn restore(
        snapshots: CoordinatorSnapshots,
        groups: ObservedGroups,
    ) -> ObservedCoordinators {
        ObservedCoordinators { snapshots, groups, ..ObservedCoordinators::default() }
    }

    /// A copy without the data that only the next report needs.
    pub(crate) fn clone_for_recording(&self) -> ObservedCoordinators {
        ObservedCoordinators::restore(self.snapshots.clone(), self.groups.clone_for_recording())
    }

    /// Their approximate size in memory, without the data that they share with others.
    pub(crate) fn unshared_bytes(&self, other: &ObservedCoordinators) -> usize {
        self.snapshots.unshared_bytes(&other.snapshots) + self.groups.unshared_bytes(&other.groups)
    }

    pub(crate) fn snapshots(&self) -> &CoordinatorSnapshots {
        &self.snapshots
    }

    pub(crate) fn groups(&self) -> &ObservedGroups {
        &self.groups
    }

    pub(crate) fn groups_mut(&mut self) -> &mut ObservedGroups {
        &mut self.groups
    }

    pub(crate) fn group_lookups<'a>(
        &'a self,
        partitions: &'a ObservedPartitions,
        liveness: &'a LivenessByBroker,
        coverage: &'a Coverage,
        now_ms: u64,
    ) -> GroupObservationInputs<'a> {
        GroupObservationInputs {
            now_ms,
            partitions,
            liveness,
            coverage,
            offsets_reported_at: self.offsets_reported_at.as_ref(),
            coordinated: &self.snapshots,
        }
    }

    pub(crate) fn set_offsets_reported_at(&mut self, reported: BTreeMap<Arc<str>, u64>) {
        self.offsets_reported_at = Some(reported);
    }

    pub(crate) fn set_ends_reported_at(&mut self, reported: BTreeMap<BrokerId, u64>) {
        self.groups.set_ends_reported_at(reported);
    }

    pub(crate) fn record_rebalance_event(&mut self, group: &str, event: CausalEventId) {
        self.groups.record_rebalance_event(group, event);
    }

    pub(crate) fn record_load(&mut self, partition: i32, broker: BrokerId, at_ms: u64) {
        self.groups.record_load(partition, broker, at_ms);
    }

    /// Stores the lists of a snapshot. [`Self::update_groups`] follows once the partitions are up
    /// to date.
    pub(crate) fn apply_snapshot(
        &mut self,
        snapshot: &BrokerSnapshot,
        partitions: &ObservedPartitions,
    ) {
        self.snapshots.apply_snapshot(snapshot, partitions);
    }

    /// Notes that a broker starts again, and has yet to load its groups.
    pub(crate) fn on_broker_start(&mut self, broker: BrokerId) {
        self.groups.mark_unloaded(broker);
    }

    /// Updates the states and lags of the groups in a snapshot.
    pub(crate) fn update_groups(
        &mut self,
        snapshot: &BrokerSnapshot,
        partitions: &ObservedPartitions,
        liveness: &LivenessByBroker,
        coverage: &Coverage,
        traffic: &ObservedClientTraffic,
    ) {
        let lookups = GroupObservationInputs {
            now_ms: snapshot.at.as_millis(),
            partitions,
            liveness,
            coverage,
            offsets_reported_at: self.offsets_reported_at.as_ref(),
            coordinated: &self.snapshots,
        };
        let requested = snapshot.requested_groups.as_deref();
        self.groups.apply_snapshots(
            snapshot.broker,
            snapshot.at.as_millis(),
            &snapshot.groups,
            requested,
            &lookups,
        );

        for group in &snapshot.groups {
            let uncommitted = self.groups.find_uncommitted(&group.group, partitions, traffic);
            self.groups.set_uncommitted(&group.group, &uncommitted);
            self.groups.observe_isolation(&group.group, traffic);
        }
    }
}

/// The data that groups need from partitions and coordinators.
pub(crate) struct GroupObservationInputs<'a> {
    now_ms: u64,
    partitions: &'a ObservedPartitions,
    liveness: &'a LivenessByBroker,
    coverage: &'a Coverage,
    offsets_reported_at: Option<&'a BTreeMap<Arc<str>, u64>>,
    coordinated: &'a CoordinatorSnapshots,
}

impl ObservedGroupLookups for GroupObservationInputs<'_> {
    fn now_ms(&self) -> u64 {
        self.now_ms
    }

    fn high_watermark(&self, topic: &str, partition: i32) -> Option<i64> {
        self.partitions.by_name(topic, partition)?.high_watermark
    }

    fn has_current_high_watermark(&self, topic: &str, partition: i32) -> bool {
        self.partitions
            .by_name(topic, partition)
            .is_none_or(|known| known.has_current_high_watermark())
    }

    fn log_start(&self, topic: &str, partition: i32) -> Option<i64> {
        let partition = self.partitions.by_name(topic, partition)?;
        self.coverage.log_start(partition, partition.state.leader?)
    }

    fn coverage(&self) -> Option<&Coverage> {
        self.coverage.is_polled().then_some(self.coverage)
    }

    fn awaits_high_watermark(&self, topic: &str, partition: i32) -> bool {
        if !self.coverage.is_polled() {
            return false;
        }
        let Some(known) = self.partitions.by_name(topic, partition) else { return false };

        // Until a leader has taken over, the last known one is a lower bound.
        let is_old =
            self.coverage.has_old_high_watermark(known) && known.has_current_high_watermark();
        (known.high_watermark.is_none() || is_old)
            && known.reachable_leader(self.liveness).is_some()
    }

    fn transactional_end(&self, topic: &str, partition: i32) -> Option<i64> {
        let partition = self.partitions.by_name(topic, partition)?;
        partition.replica_report(partition.state.leader?)?.transactional_end
    }

    fn open_transaction_offset(&self, topic: &str, partition: i32) -> Option<i64> {
        self.partitions.by_name(topic, partition)?.open_transaction_offset
    }

    fn led_since_ms(&self, topic: &str, partition: i32) -> Option<u64> {
        let partition = self.partitions.by_name(topic, partition)?;
        // A leader that resumes keeps its epoch, but the severity of its partitions changes.
        let since_ms = partition.leader_since_ms.max(partition.severity_since_ms);
        partition.has_current_high_watermark().then_some(since_ms)
    }

    fn coordinator(&self, partition: i32) -> Option<BrokerId> {
        if let Some(broker) = pseudo_partition_broker(partition) {
            // A broker that is cut off still answers for its groups, but the metadata lets it lead
            // nothing.
            let is_replaced = self.partitions.by_name(OFFSETS_TOPIC, 0).is_some()
                && self.partitions.broker_partition_counts(broker).leaders == 0;
            let is_up = matches!(self.liveness.get(&broker), Some(BrokerAvailability::Up { .. }));
            return (is_up && !is_replaced).then_some(broker);
        }
        self.partitions.by_name(OFFSETS_TOPIC, partition)?.reachable_leader(self.liveness)
    }

    fn is_coordinated_by(&self, partition: i32, broker: BrokerId) -> bool {
        let is_moving = || {
            self.partitions
                .by_name(OFFSETS_TOPIC, partition)
                .is_some_and(|known| self.now_ms < known.leader_since_ms + COORDINATOR_MOVE_MS)
                && is_broker_up(self.liveness, broker)
        };
        self.coordinator(partition).is_some_and(|coordinator| coordinator == broker || is_moving())
    }

    fn offsets_reported_ms(&self, group: &str) -> Option<u64> {
        self.offsets_reported_at.map(|reported| reported.get(group).copied().unwrap_or(0))
    }

    fn lacks_share_coordinator(&self) -> bool {
        let lacks_leader =
            |name: &PartitionName| !self.has_current_high_watermark(&name.topic, name.partition);
        self.partitions.names_in_topic(SHARE_TOPIC).any(lacks_leader)
    }

    fn share_partition_lags(&self, group: &str) -> Vec<shares::SharePartitionLag> {
        shares::share_partition_lags(self.coordinated, self.partitions, self.liveness, group)
    }
}

/// `no members`, `1 member`, `2 members`.
pub(crate) fn format_member_count(count: usize) -> String {
    match count {
        0 => "no members".to_owned(),
        1 => "1 member".to_owned(),
        count => format!("{count} members"),
    }
}

/// A negative partition number of `__consumer_offsets`, for everything that a broker coordinates.
/// An attached cluster reports the coordinator, but not always its partition: services hide that
/// topic.
pub fn coordinator_pseudo_partition(broker: BrokerId) -> i32 {
    -1 - broker.0
}

/// The broker of such a number.
fn pseudo_partition_broker(partition: i32) -> Option<BrokerId> {
    (partition < 0).then_some(BrokerId(-1 - partition))
}
