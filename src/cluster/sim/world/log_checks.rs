//! Answers conditions from the logs of a simulated cluster, as they are at this moment.
//!
//! Invariant: a check takes no virtual time and changes nothing, not even the cached counts.
//!
//! Not here: the rules (`cluster/common`), and the cached counts (`ack_audit.rs`).

use super::disk::DiskFailureMode;
use super::{SimBroker, World};
use kafkarium_cluster::ack_audit::{CheckedLosses, CorruptedBatches, DiskLogs};
use kafkarium_cluster::ledger_catch_up::{self, CommittedLogReader, READ_BYTES_MAX};
use kafkarium_command::predicate::{Count, PredicateResult, RecordMetric};
use kafkarium_command::{ClusterPredicate, PartitionArg};
use kafkarium_engine::broker::Broker;
use kafkarium_engine::io::{LogReadError, LogReader};
use kafkarium_engine::log::StoredLog;
use kafkarium_observer::observation::CommittedLog;
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use std::collections::BTreeMap;

impl SimBroker {
    fn has_readable_disk(&self) -> bool {
        self.disk.fault() != Some(DiskFailureMode::Failing)
    }

    fn has_finished_start(&self) -> bool {
        self.broker.as_ref().is_some_and(Broker::serves_clients)
    }
}

impl World {
    /// Evaluates a condition, and reads the logs if it counts lost, duplicated or reordered
    /// records.
    pub fn check_predicate(&self, predicate: &ClusterPredicate) -> PredicateResult {
        match predicate.metric_counted_in_logs() {
            Some(metric) => predicate.evaluate_with_logs(self, self.count_in_logs(metric)),
            None => predicate.explain_on(self),
        }
    }

    /// See `HostQueries::count_in_logs`.
    pub(crate) fn count_in_logs(&self, metric: RecordMetric) -> Count {
        let ledger = self.ledger_report();
        if let RecordMetric::Lost(scope) = metric {
            return self.check_losses().unwrap_or_default().count(scope, ledger.as_ref());
        }
        if let RecordMetric::LostBy(name) = metric {
            let losses = self.check_losses().unwrap_or_default();
            let count = self.read_accounts(|accounts| losses.count_by(name, accounts));
            return count.unwrap_or_else(|| metric.to_count(None));
        }
        if ledger.is_none() {
            return metric.to_count(None);
        }

        // A rule of the simulator checks the records of a seed's clients.
        let counts = self.ledger.counts();
        let of_seed =
            if metric == RecordMetric::Reordered { counts.reordered } else { counts.duplicated };
        let logs = SimLogReader::new(self);
        ledger_catch_up::count_in_logs(metric, self.command_ledger.clone(), of_seed, &logs)
    }

    /// Checks all acknowledged records on a copy of the audit; `None` if there is no audit.
    fn check_losses(&self) -> Option<CheckedLosses> {
        let image = self.newest_image()?;
        let config = &self.nodes.values().next()?.config.cluster;
        let mut audit = self.ack_audit()?.clone();
        let pass = Self::run_audit_pass(&mut audit, &self.nodes, image);

        let corrupted: CorruptedBatches =
            self.nodes.values().flat_map(|node| node.disk.corrupted_batches()).collect();
        let read_disk = |id| {
            // A broker that was removed has taken its disk with it.
            let Some(node) = self.nodes.get(&id) else { return Some(DiskLogs::default()) };
            let is_serving = node.has_finished_start();
            node.has_readable_disk().then(|| DiskLogs::read(&node.disk, &corrupted, is_serving))
        };
        Some(audit.check_disks(pass, (image, config), &corrupted, read_disk))
    }
}

/// Reads committed records from the simulated disks, also from those of brokers that are down.
struct SimLogReader<'a> {
    world: &'a World,
    logs: BTreeMap<(PartitionId, BrokerId), StoredLog>,
}

impl SimLogReader<'_> {
    fn new(world: &World) -> SimLogReader<'_> {
        let mut logs = BTreeMap::new();
        for (id, node) in world.nodes.iter().filter(|(_, node)| node.has_readable_disk()) {
            let stored = StoredLog::read_all(&node.disk);
            logs.extend(stored.into_iter().map(|log| ((log.partition, *id), log)));
        }
        SimLogReader { world, logs }
    }
}

impl CommittedLogReader for SimLogReader<'_> {
    fn committed_log(&self, named: &PartitionArg) -> Option<CommittedLog> {
        let image = self.world.newest_image()?;
        let partition = PartitionId::new(*image.topic_ids.get(&named.topic)?, named.partition);
        let state = image.partition(partition)?;
        let commits = self.world.committed_epochs(partition)?;

        let replicas = state.replicas.iter().filter_map(|&broker| {
            let log = self.logs.get(&(partition, broker))?;
            let offsets = log.start_offset..commits.end_in_log(&log.epochs, log.end_offset);
            Some(CommittedLog { broker, partition, offsets, epochs: log.epochs.clone() })
        });
        let leads = |id| state.leader == Some(id) && self.world.nodes[&id].has_finished_start();
        replicas.max_by_key(|log| (leads(log.broker), log.offsets.end))
    }

    fn read_batches(
        &self,
        log: &CommittedLog,
        from: i64,
    ) -> Option<Result<Vec<Batch>, LogReadError>> {
        let stored = self.logs.get(&(log.partition, log.broker))?;
        Some(self.world.nodes[&log.broker].disk.read(stored.log, from, READ_BYTES_MAX))
    }
}
