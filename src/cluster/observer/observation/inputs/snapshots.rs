//! Requests the snapshots of brokers, and passes their contents to the parts of the observer.
//!
//! Not here: events ([`Observer::apply_event`]), and the resulting state of the cluster
//! (`Observer::refresh_brokers`).

use super::super::Observer;
use super::super::diagnosis::Diagnoser;
use super::super::snapshot_planner::is_small_cluster;
use kafkarium_base::time::Instant;
use kafkarium_engine::io::LogReader;
use kafkarium_engine::observe::{BrokerSnapshot, BrokerSnapshotScope, PartitionOffsetRange};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::PartitionDetailRequest;

impl Observer {
    /// What the next snapshot of a broker should contain: everything if that is little; else the
    /// partitions in view, those that need attention, and some of the others in turn.
    pub fn next_snapshot_scope(&mut self, broker: BrokerId) -> BrokerSnapshotScope {
        let log_range = self.refresh_detail_range();
        let lookups = self.coordinators.group_lookups(
            &self.partitions,
            self.brokers.liveness(),
            &self.coverage,
            self.timeline.now_ms(),
        );
        BrokerSnapshotScope {
            groups: self.planner.next_groups(broker, &self.coordinators, &lookups),
            partitions: self.planner.next_partitions(broker, &self.partitions),
            log_range,
        }
    }

    /// Sets the partition in detail before a round of snapshots, so that these include it.
    pub fn select_partition(&mut self, request: Option<&PartitionDetailRequest>) {
        self.planner.select_partition(request);
    }

    /// The same for a copy of the observer, which must not show what brokers have reported for a
    /// console's earlier range.
    pub fn select_partition_for_report(&mut self, request: &PartitionDetailRequest) {
        self.log_details.clear_reports();
        self.select_partition(Some(request));
    }

    /// The range of a log that brokers report in detail. Details of other partitions are ignored
    /// from now on.
    pub fn refresh_detail_range(&mut self) -> Option<PartitionOffsetRange> {
        let range = self.planner.detail_range(&self.partitions);
        self.log_details.select(range.map(|range| range.partition));
        range
    }

    /// Reads the selected range of a log from the store of a broker that does not answer. Without a
    /// selection it costs nothing, and each range is read once.
    pub fn read_selected_from_store(&mut self, broker: BrokerId, store: &dyn LogReader) {
        if let Some(range) = self.refresh_detail_range() {
            self.log_details.read_from_store(broker, range, store);
        }
    }

    /// Takes in the snapshot of a broker.
    pub fn apply_snapshot(&mut self, snapshot: &BrokerSnapshot) {
        self.apply_snapshots(std::slice::from_ref(snapshot));
    }

    /// Applies the snapshots of several brokers of the same time, and then updates the state of
    /// partitions once.
    pub fn apply_snapshots(&mut self, snapshots: &[BrokerSnapshot]) {
        let mut applied = Vec::new();
        for snapshot in snapshots {
            if self.apply_broker_snapshot(snapshot) {
                applied.push(snapshot);
            }
        }
        if applied.is_empty() {
            return;
        }

        let now_ms = self.timeline.now_ms();
        for (id, rates) in self.partitions.measure_rates(now_ms) {
            self.update_partition(id, |partition| {
                partition.set_rates(rates);
                Some(())
            });
        }
        self.refresh_brokers();

        // The lag of a group needs the high watermarks from the snapshots of all brokers.
        for snapshot in applied {
            self.coordinators.update_groups(
                snapshot,
                &self.partitions,
                self.brokers.liveness(),
                &self.coverage,
                self.clients.traffic(),
            );
        }
        if self.host.is_attached() {
            let now = Instant::from_millis(now_ms);
            self.coordinators.groups_mut().observe_subscriptions(self.metadata.image(), now);
        }

        self.brokers.judge_client_links(self.clients.errors(), now_ms);
        for (device, symptom) in Diagnoser::new(self).io_symptoms() {
            self.brokers.io_mut().record_symptom(device, symptom, now_ms);
        }
    }

    /// Applies the snapshot of a broker. False if it does not count.
    fn apply_broker_snapshot(&mut self, snapshot: &BrokerSnapshot) -> bool {
        self.changes.record_number_change();
        let Some(broker) = self.brokers.get(snapshot.broker) else { return false };
        if broker.host_state.is_dead() {
            // It was in flight when the broker ended.
            return false;
        }
        let is_running = broker.host_state.is_responsive();

        self.brokers.apply_snapshot(snapshot);
        self.coordinators.apply_snapshot(snapshot, &self.partitions);
        self.controller.history_mut().apply_snapshot(snapshot, self.metadata.image());
        self.log_details.apply_snapshot(snapshot);

        // The host of an attached cluster sets the metadata itself, and has no measurements.
        if !self.host.is_attached() {
            self.rules.check_snapshot(snapshot, &mut self.timeline);
            if self.metadata.should_adopt(
                snapshot,
                &self.brokers,
                self.controller.active(),
                self.timeline.now_ms(),
            ) {
                self.metadata.set_source(snapshot.broker);
                self.replace_image(&snapshot.image);
            }
            if is_running {
                let timeout_ms = self.host.setup().cluster.peer_request_timeout_ms;
                self.brokers
                    .io_mut()
                    .apply_snapshot(snapshot, timeout_ms, |link| self.faults.is_throttled(link));
            }
        }

        // The replicas come last, because new metadata adds their partitions.
        self.apply_replica_reports(snapshot);
        true
    }

    fn apply_replica_reports(&mut self, snapshot: &BrokerSnapshot) {
        let at_ms = snapshot.at.as_millis();
        for replica in &snapshot.replicas {
            self.elections.measure_unclean(snapshot.broker, replica);
            self.end_outage_on_commit(snapshot.broker, replica);
            self.partitions.count_records(self.timeline.now_ms(), snapshot.broker, replica);
            if let Some(update) =
                self.partitions.compute_replica_update(at_ms, snapshot.broker, replica)
            {
                self.update_partition(replica.partition, |partition| {
                    partition.apply_replica_update(update);
                    Some(())
                });
            }
        }

        // Only a snapshot with all replicas shows the size of the broker's logs.
        if is_small_cluster(&self.partitions) && !self.host.is_attached() {
            let bytes = snapshot.replicas.iter().map(|replica| replica.size_bytes).sum();
            self.brokers.set_log_bytes(snapshot.broker, bytes);
        }
    }
}
