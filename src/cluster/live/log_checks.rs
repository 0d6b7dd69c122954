//! Answers conditions from the logs of a live cluster, as they are at this moment.
//!
//! Invariant: a broker's thread reads only a few megabytes in one step. The files of a broker that
//! is down are opened only if a fault has damaged them, and once until its next start.
//!
//! Not here: the rules (`cluster/common`), and the passes of the audit (`ack_audit.rs`).

use crate::ack_audit::{AUDIT_TIMEOUT, RESPONSE_TIMEOUT};
use crate::history::BrokerExitReason;
use crate::status::BrokerThreadLifecycleState;
use crate::supervisor::{Supervisor, is_broker_alive};
use kafkarium_cluster::ack_audit::{CheckedLosses, CorruptedBatches, DiskLogs};
use kafkarium_cluster::ledger_catch_up::{self, CommittedLogReader, READ_BYTES_MAX};
use kafkarium_command::PartitionArg;
use kafkarium_command::predicate::{Count, RecordMetric};
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::io::{LogReadError, LogReader};
use kafkarium_engine::log::StoredLog;
use kafkarium_observer::observation::CommittedLog;
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::cluster_api::{ClusterReportScope, ReportItemSelection};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Instant;

/// How often the disks are checked if the metadata changes meanwhile.
const ATTEMPTS_MAX: usize = 3;

/// What is known of a broker's disk since its process has ended.
#[derive(Debug, Clone, Default)]
pub(crate) struct ClosedDisk {
    /// `None` if they cannot be read, or before the first end.
    logs: Option<DiskLogs>,
    /// A fault has damaged the files, so the last process may not have known what is in them.
    is_damaged: bool,
    /// The damaged files have been read since the last change.
    is_read: bool,
}

impl ClosedDisk {
    /// An empty disk.
    pub(crate) fn wiped() -> ClosedDisk {
        ClosedDisk { logs: Some(DiskLogs::default()), ..ClosedDisk::default() }
    }

    /// Takes the logs that a process has left.
    pub(crate) fn on_process_ended(&mut self, logs: &[StoredLog], reason: &BrokerExitReason) {
        let has_store_failed =
            logs.is_empty() && matches!(reason, BrokerExitReason::Crashed { .. });
        self.logs = (!has_store_failed).then(|| DiskLogs::new(logs.iter().cloned()));
        self.is_read = false;
    }

    pub(crate) fn on_damaged(&mut self) {
        self.is_damaged = true;
        self.is_read = false;
    }
}

impl Supervisor {
    /// See `HostQueries::count_in_logs`.
    pub(super) fn count_in_logs(&self, metric: RecordMetric) -> Count {
        if let RecordMetric::Lost(scope) = metric {
            let mut losses = self.check_losses();
            let image = Arc::clone(self.host.lock_observer().observer.metadata_image());
            losses.topics_lacking_earlier_records = self.find_lost_earlier_records(&image);
            return losses.count(scope, self.ledger_report(&image).as_ref());
        }

        if let RecordMetric::LostBy(name) = metric {
            let losses = self.check_losses();
            return losses.count_by(name, self.host.lock_observer().observer.account_reader());
        }

        let ledger = self.workload.with_ledger(|ledger| ledger.clone());
        if ledger.is_empty() {
            return metric.to_count(None);
        }

        let partitions = ReportItemSelection::All;
        self.refresh_scoped_snapshots(&ClusterReportScope {
            partitions,
            ..ClusterReportScope::BROKERS
        });
        let logs = LiveLogReader { supervisor: self, deadline: Instant::now() + AUDIT_TIMEOUT };
        ledger_catch_up::count_in_logs(metric, ledger, 0, &logs)
    }

    /// Checks all acknowledged records, also those of partitions whose leaders do not answer.
    pub(super) fn check_losses(&self) -> CheckedLosses {
        let corrupted = self.host.ack_audit.corrupted_batches();
        let mut attempts_left = ATTEMPTS_MAX;
        loop {
            let (pass, image) = self.audit_acked_records();
            let audit = self.host.ack_audit.lock();
            if let Some(losses) = audit.complete_result(&pass, &image, &corrupted) {
                return losses;
            }

            // The copy comes first: a disk that was read earlier lacks the batches since.
            let copy = audit.clone();
            drop(audit);
            let read_disk = |id| self.read_disk(id, &corrupted);
            let losses = copy.check_disks(pass, (&image, &self.config), &corrupted, read_disk);

            // A replica that has been moved or deleted meanwhile would look like a loss.
            attempts_left -= 1;
            let has_loss = losses.topics.iter().any(|topic| topic.lost > 0);
            if !has_loss || attempts_left == 0 || self.newest_image().end_offset == image.end_offset
            {
                return losses;
            }
        }
    }

    /// The topics that have lost records which were written before this start of the program.
    fn find_lost_earlier_records(&self, image: &MetadataImage) -> BTreeSet<String> {
        let earlier = self.host.ack_audit.lock_earlier_records().clone();
        let is_running = |id| self.lock_brokers().get(&id).is_some_and(is_broker_alive);
        let read_disk = |id| self.read_disk(id, &CorruptedBatches::new());
        earlier.topics_with_losses(image, is_running, read_disk)
    }

    /// The logs of a broker, running or not; `None` if they cannot be read.
    fn read_disk(&self, id: BrokerId, corrupted: &CorruptedBatches) -> Option<DiskLogs> {
        if self.host.with_faults(|faults| faults.disk_faults(id).is_failing) {
            return None;
        }

        let (disk, status) = {
            let mut slots = self.lock_brokers();
            // A broker that was removed has taken its disk with it.
            let Some(slot) = slots.get_mut(&id) else { return Some(DiskLogs::default()) };
            if !is_broker_alive(slot) {
                self.join_thread(slot);
            }
            (slot.closed_disk.clone(), Arc::clone(&slot.status))
        };

        match status.phase() {
            BrokerThreadLifecycleState::Running => {
                let corrupted = corrupted.clone();
                let reply = self.inspect_broker(id, move |broker, store| {
                    DiskLogs::read(store, &corrupted, broker.serves_clients())
                });
                reply?.recv_timeout(AUDIT_TIMEOUT).ok()
            }
            BrokerThreadLifecycleState::Ended(_) if disk.is_damaged && !disk.is_read => {
                let mut logs = None;
                self.inspect_store_if_down(id, |store| {
                    logs = Some(DiskLogs::read(store, corrupted, false));
                });

                if let Some(slot) = self.lock_brokers().get_mut(&id)
                    && Arc::ptr_eq(&slot.status, &status)
                    && slot.closed_disk.is_damaged
                {
                    slot.closed_disk = ClosedDisk { logs: logs.clone(), is_read: true, ..disk };
                }
                logs
            }
            // A start writes no record before its recovery has ended.
            BrokerThreadLifecycleState::Starting | BrokerThreadLifecycleState::Ended(_) => {
                disk.logs
            }
        }
    }
}

/// Reads committed records on the threads of the running brokers.
struct LiveLogReader<'a> {
    supervisor: &'a Supervisor,
    deadline: Instant,
}

impl CommittedLogReader for LiveLogReader<'_> {
    fn committed_log(&self, partition: &PartitionArg) -> Option<CommittedLog> {
        self.supervisor.host.lock_observer().observer.committed_log(partition)
    }

    fn read_batches(
        &self,
        log: &CommittedLog,
        from: i64,
    ) -> Option<Result<Vec<Batch>, LogReadError>> {
        let time_left = self.deadline.checked_duration_since(Instant::now())?;
        let partition = log.partition;
        let reply = self.supervisor.inspect_broker(log.broker, move |broker, store| {
            let log = broker.replica_manager().partition_log(partition)?;
            Some(store.read(log.id(), from, READ_BYTES_MAX))
        });
        reply?.recv_timeout(time_left.max(RESPONSE_TIMEOUT)).ok()?
    }
}
