//! The state of brokers, their disks, the controller and the metadata quorum.
//!
//! Not here: their replicas (`partitions`), and the groups that they coordinate (`clients`).

pub(super) mod broker;
mod cards;
pub(super) mod controller;
pub(super) mod disk_loss;
pub(super) mod polled;
pub(super) mod quorum;
mod quorum_view;
mod racks;

pub(super) use cards::BrokerCardReader;
pub(super) use quorum_view::QuorumReader;

use super::active_faults::fault_badges;
use super::partition::{BrokerAvailability, LivenessByBroker, ObservedPartition};
use super::partitions::ObservedPartitions;
use super::timeline::ObservedTimeline;
use crate::client_errors::ClientErrorLog;
use crate::observation::io_anomalies::BrokerIoAnomalyDetector;
use broker::{DiskUsage, ObservedBroker};
use disk_loss::ObservedDiskRecordLosses;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::observe::{BrokerSnapshot, CausalEventId, QuorumRole};
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_view::{ActiveFault, BrokerState, NodeName, PartitionSeverity, PartitionWriteState};
use std::collections::BTreeMap;

/// Boxed, because a map has room for eleven values, and each recorded state has a copy.
pub(crate) type ObservedNodes = BTreeMap<BrokerId, Box<ObservedBroker>>;

/// All brokers and dedicated controllers, with the measurements and losses of their disks and
/// links. A change of an unknown node is ignored.
#[derive(Debug, Clone)]
pub(crate) struct ObservedBrokers {
    nodes: ObservedNodes,
    /// The availability of the nodes that the partitions were last updated with.
    liveness: LivenessByBroker,
    /// The brokers of an attached cluster whose host refuses connections, which proves that the
    /// link to it works.
    refusing: Vec<BrokerId>,
    disk_losses: ObservedDiskRecordLosses,
    io: BrokerIoAnomalyDetector,
}

impl ObservedBrokers {
    /// Brokers that are starting, each with its port for clients.
    pub(crate) fn new(ports: &[(BrokerId, u16)]) -> ObservedBrokers {
        let nodes: ObservedNodes = ports
            .iter()
            .map(|(id, port)| (*id, Box::new(ObservedBroker::new(*id, *port, 0))))
            .collect();
        ObservedBrokers {
            liveness: nodes.iter().map(|(id, node)| (*id, node.availability())).collect(),
            nodes,
            refusing: Vec::new(),
            disk_losses: ObservedDiskRecordLosses::default(),
            io: BrokerIoAnomalyDetector::default(),
        }
    }

    /// From the fields of a recording.
    pub(crate) fn restore(
        nodes: ObservedNodes,
        liveness: LivenessByBroker,
        refusing: Vec<BrokerId>,
        disk_losses: ObservedDiskRecordLosses,
        io: BrokerIoAnomalyDetector,
    ) -> ObservedBrokers {
        ObservedBrokers { nodes, liveness, refusing, disk_losses, io }
    }

    /// A copy without the measurements of disks and links.
    pub(crate) fn clone_for_recording(&self) -> ObservedBrokers {
        ObservedBrokers {
            nodes: self.nodes.clone(),
            liveness: self.liveness.clone(),
            refusing: self.refusing.clone(),
            disk_losses: self.disk_losses.clone(),
            io: self.io.clone_for_recording(),
        }
    }

    pub(crate) fn by_id(&self) -> &ObservedNodes {
        &self.nodes
    }

    pub(crate) fn get(&self, id: BrokerId) -> Option<&ObservedBroker> {
        self.nodes.get(&id).map(Box::as_ref)
    }

    pub(crate) fn contains(&self, id: BrokerId) -> bool {
        self.nodes.contains_key(&id)
    }

    /// All nodes, by id.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &ObservedBroker> {
        self.nodes.values().map(Box::as_ref)
    }

    pub(crate) fn ids(&self) -> impl Iterator<Item = BrokerId> {
        self.nodes.keys().copied()
    }

    pub(crate) fn liveness(&self) -> &LivenessByBroker {
        &self.liveness
    }

    pub(crate) fn is_up(&self, id: BrokerId) -> bool {
        matches!(self.liveness.get(&id), Some(BrokerAvailability::Up { .. }))
    }

    /// The brokers of an attached cluster whose last connection was refused.
    pub(crate) fn refusing(&self) -> &[BrokerId] {
        &self.refusing
    }

    pub(crate) fn disk_losses(&self) -> &ObservedDiskRecordLosses {
        &self.disk_losses
    }

    /// The disks and links whose measurements are not normal.
    pub(crate) fn io(&self) -> &BrokerIoAnomalyDetector {
        &self.io
    }

    /// An unknown node counts as a broker.
    pub(crate) fn name_of(&self, id: BrokerId) -> NodeName {
        NodeName {
            id,
            is_dedicated_controller: self.get(id).is_some_and(|node| node.is_controller_only),
        }
    }

    pub(crate) fn rack_of<'a>(&'a self, id: BrokerId, image: &'a MetadataImage) -> Option<&'a str> {
        match image.brokers.get(&id) {
            Some(registered) => registered.rack.as_deref(),
            None => self.get(id)?.rack.as_deref(),
        }
    }

    /// How many brokers are running and unfenced.
    pub(crate) fn serving_count(&self) -> usize {
        self.iter()
            .filter(|node| node.state == BrokerState::Running && !node.is_controller_only)
            .count()
    }

    /// Whether a broker has finished its start, and answers clients.
    pub(crate) fn has_serving_broker(&self) -> bool {
        self.iter().any(|node| !node.is_controller_only && self.is_up(node.id))
    }

    /// The running brokers whose disk has no space for records.
    pub(crate) fn with_full_disk(&self) -> Vec<BrokerId> {
        self.iter().filter(|node| node.has_full_disk()).map(|node| node.id).collect()
    }

    /// Bytes a second from producers to all brokers.
    pub(crate) fn bytes_in_per_s(&self) -> u64 {
        self.iter().map(|node| node.byte_rates().in_per_s).sum()
    }

    /// The voters of the quorum, by the metadata or, before there is any, by the broker with the
    /// newest log.
    pub(crate) fn voters(&self, image: &MetadataImage) -> Vec<BrokerId> {
        if !image.voters.is_empty() {
            return image.voters.keys().copied().collect();
        }

        let known = self.iter().filter_map(|broker| broker.quorum.as_ref());
        known
            .max_by_key(|quorum| (quorum.epoch, quorum.log_end))
            .map(|quorum| quorum.voters.clone())
            .unwrap_or_default()
    }

    /// The running node that reports that it leads the quorum. A replaced leader may not know it
    /// yet, so the highest epoch counts.
    pub(crate) fn quorum_leader(&self) -> Option<BrokerId> {
        let claimed_epoch = |node: &ObservedBroker| {
            let quorum = node.quorum.as_ref()?;
            (quorum.role == QuorumRole::Leader).then_some((quorum.epoch, node.id))
        };
        self.iter()
            .filter(|node| node.is_in_quorum())
            .filter_map(claimed_epoch)
            .max()
            .map(|(_, id)| id)
    }

    /// What happens to a write with `acks=all` to a partition.
    pub(crate) fn write_state_of(&self, partition: &ObservedPartition) -> PartitionWriteState {
        let ObservedPartition { min_isr, counted, .. } = partition;
        let Some(leader) = counted.leader else { return PartitionWriteState::NoLeader };
        if partition.is_below_min_isr() {
            PartitionWriteState::NotEnoughReplicas
        } else if self.get(leader).is_some_and(ObservedBroker::has_full_disk) {
            PartitionWriteState::DiskFull
        } else if counted.severity == PartitionSeverity::Stalled {
            PartitionWriteState::Stalled {
                waits_for: partition.blocking_broker(counted.severity, self.liveness()),
            }
        } else if *min_isr == 0 || !self.is_up(leader) {
            PartitionWriteState::Unknown
        } else {
            PartitionWriteState::Accepted
        }
    }
}

/// Changes by the host.
impl ObservedBrokers {
    pub(crate) fn add(&mut self, id: BrokerId, port: u16, at_ms: u64) {
        self.nodes.entry(id).or_insert_with(|| Box::new(ObservedBroker::new(id, port, at_ms)));
    }

    pub(crate) fn add_controller_only(&mut self, id: BrokerId, rack: Option<String>, at_ms: u64) {
        let node =
            self.nodes.entry(id).or_insert_with(|| Box::new(ObservedBroker::new(id, 0, at_ms)));
        node.is_controller_only = true;
        node.rack = rack;
    }

    /// Removes a node, and ends the event of its last state.
    pub(crate) fn remove(&mut self, id: BrokerId, timeline: &mut ObservedTimeline) {
        self.io.forget_broker(id);
        if let Some(event) = self.nodes.remove(&id).and_then(|node| node.state_event) {
            timeline.end_event(event);
        }
    }

    /// Sets the port for clients, which makes the node a broker.
    pub(crate) fn set_port(&mut self, id: BrokerId, port: u16) {
        if let Some(node) = self.nodes.get_mut(&id) {
            node.port = port;
            node.is_controller_only = false;
        }
    }

    /// Returns whether that changes anything.
    pub(crate) fn set_polled_status(
        &mut self,
        id: BrokerId,
        status: polled::PolledBrokerStatus,
        quorum: Option<kafkarium_engine::observe::QuorumNodeStatus>,
    ) -> bool {
        self.nodes.get_mut(&id).is_some_and(|node| node.set_polled_status(status, quorum))
    }

    pub(crate) fn set_refusing(&mut self, brokers: Vec<BrokerId>) {
        self.refusing = brokers;
    }

    pub(crate) fn set_process_state(
        &mut self,
        id: BrokerId,
        state: BrokerState,
        event: Option<CausalEventId>,
        earliest_ms: Option<u64>,
        at_ms: u64,
    ) {
        if let Some(node) = self.nodes.get_mut(&id) {
            node.set_process_state(earliest_ms, at_ms, state, event);
            self.io.forget_broker(id);
        }
    }

    /// Sets the size of a store. Returns whether its disk has become full, or has space again.
    pub(crate) fn set_disk_usage(&mut self, id: BrokerId, disk: DiskUsage) -> bool {
        let Some(node) = self.nodes.get_mut(&id) else { return false };
        let was_full = node.disk.replace(disk).is_some_and(|known| known.is_full);
        was_full != disk.is_full
    }

    /// Returns whether they have changed.
    pub(crate) fn set_failed_log_dirs(&mut self, id: BrokerId, paths: &[String]) -> bool {
        let node = self.nodes.get_mut(&id).filter(|node| node.failed_log_dirs != paths);
        node.map(|node| node.failed_log_dirs = paths.to_vec()).is_some()
    }

    pub(crate) fn set_cordoned(&mut self, id: BrokerId, is_cordoned: bool) {
        if let Some(node) = self.nodes.get_mut(&id) {
            node.is_cordoned = is_cordoned;
        }
    }

    /// Returns whether they have changed.
    pub(crate) fn set_stale_leaderships(
        &mut self,
        id: BrokerId,
        partitions: Vec<PartitionId>,
    ) -> bool {
        let node = self.nodes.get_mut(&id).filter(|node| node.stale_leaderships != partitions);
        node.map(|node| node.stale_leaderships = partitions).is_some()
    }

    pub(crate) fn record_disk_replacement(&mut self, id: BrokerId, at_ms: u64) {
        if let Some(outage) = self.nodes.get_mut(&id).and_then(|node| node.outage.as_mut()) {
            outage.disk_replaced_at_ms = Some(at_ms);
        }
    }

    pub(crate) fn set_fault_badges(&mut self, faults: &[ActiveFault]) {
        for node in self.nodes.values_mut() {
            let badges = faults.iter().flat_map(fault_badges).filter(|(id, _)| *id == node.id);
            node.chips = badges.map(|(_, badge)| badge).collect();
        }
    }

    /// Adds a sample to the histories of each node. An attached cluster does not report bytes, so
    /// its samples count records.
    pub(crate) fn sample_rates(
        &mut self,
        at_ms: u64,
        partitions: &ObservedPartitions,
        is_attached: bool,
    ) {
        for node in self.nodes.values_mut() {
            let records_per_s = is_attached
                .then(|| partitions.broker_partition_counts(node.id).records_per_s.to_sample());
            node.sample_rates(at_ms, records_per_s);
        }
    }
}

/// Changes by snapshots and events.
impl ObservedBrokers {
    /// Applies what a node reports of itself and, if it is the controller, of the sessions of
    /// brokers.
    pub(crate) fn apply_snapshot(&mut self, snapshot: &BrokerSnapshot) {
        if let Some(node) = self.nodes.get_mut(&snapshot.broker) {
            node.apply_snapshot(snapshot);
        }

        for (id, ends_at) in &snapshot.sessions {
            if let Some(node) = self.nodes.get_mut(id) {
                node.session_ends_ms = Some(ends_at.as_millis());
            }
        }
    }

    pub(crate) fn set_log_bytes(&mut self, id: BrokerId, bytes: u64) {
        if let Some(node) = self.nodes.get_mut(&id) {
            node.set_log_bytes(bytes);
        }
    }

    /// Updates the displayed states, and ends the event of a start that is complete. Returns
    /// whether a state has changed.
    pub(crate) fn update_states(
        &mut self,
        image: &MetadataImage,
        partitions: &ObservedPartitions,
        timeline: &mut ObservedTimeline,
        is_attached: bool,
    ) -> bool {
        let mut has_changed = false;
        for node in self.nodes.values_mut() {
            if node.update_state(timeline.now_ms(), image, is_attached) {
                has_changed = true;
                if node.state == BrokerState::Running
                    && let Some(start) = node.state_event
                {
                    timeline.end_event(start);
                }
            }

            // Only a snapshot from after its return shows that it has caught up.
            if node.is_back
                && node.state == BrokerState::Running
                && partitions.broker_partition_counts(node.id).lagging == 0
                && node.snapshot_at_ms > node.since_ms
            {
                node.is_back = false;
                has_changed = true;
            }
            node.record_repair_steps(
                timeline.now_ms(),
                partitions.broker_partition_counts(node.id).lagging_records,
            );
        }
        has_changed
    }

    /// Derives [`Self::liveness`] from the states. Returns the nodes whose availability has
    /// changed, which includes new and removed ones.
    pub(crate) fn update_liveness(&mut self) -> Vec<BrokerId> {
        let liveness = self.iter().map(|node| (node.id, node.availability())).collect();
        let before = std::mem::replace(&mut self.liveness, liveness);

        let ids = before.keys().chain(self.liveness.keys()).copied();
        ids.filter(|id| before.get(id) != self.liveness.get(id)).collect()
    }

    pub(crate) fn record_fenced(&mut self, id: BrokerId, event: CausalEventId, at_ms: u64) {
        if let Some(node) = self.nodes.get_mut(&id) {
            node.fenced_at_ms = Some(at_ms);
            node.fencing = Some(event);
        }
    }

    pub(crate) fn record_unfenced(&mut self, id: BrokerId) {
        if let Some(node) = self.nodes.get_mut(&id) {
            node.fenced_at_ms = None;
            node.fencing = None;
        }
    }

    pub(crate) fn record_disk_error(&mut self, id: BrokerId, error: String) {
        if let Some(node) = self.nodes.get_mut(&id) {
            node.disk_error = Some(error);
        }
    }

    pub(crate) fn record_truncation(&mut self, id: BrokerId, records: u64) {
        if let Some(node) = self.nodes.get_mut(&id) {
            node.truncated_records += records;
        }
    }

    /// Records that a partition that a broker led has another leader.
    pub(crate) fn record_leader_change(
        &mut self,
        former_leader: BrokerId,
        earliest_ms: Option<u64>,
        at_ms: u64,
    ) {
        if let Some(node) = self.nodes.get_mut(&former_leader) {
            node.record_leader_change(earliest_ms, at_ms);
        }
    }

    /// After an unclean election, no outage so far counts as one without a loss.
    pub(crate) fn record_unclean_election(&mut self) {
        for outage in self.nodes.values_mut().filter_map(|node| node.outage.as_mut()) {
            outage.was_unclean = true;
        }
    }

    pub(crate) fn disk_losses_mut(&mut self) -> &mut ObservedDiskRecordLosses {
        &mut self.disk_losses
    }

    pub(crate) fn io_mut(&mut self) -> &mut BrokerIoAnomalyDetector {
        &mut self.io
    }

    /// Finds the brokers whose frames from or to clients do not arrive.
    pub(crate) fn judge_client_links(&mut self, errors: &ClientErrorLog, now_ms: u64) {
        for node in self.nodes.values() {
            let undelivered_since_ms = if node.state.is_responsive() {
                errors.undelivered_since_ms(node.id)
            } else {
                None
            };
            self.io.judge_client_link(node.id, undelivered_since_ms, now_ms);
        }
    }
}
