//! The state of the audit of acknowledged records, which the threads of all brokers share.
//!
//! Not here: the passes that look for lost records (`ack_audit.rs`).

use kafkarium_cluster::ack_audit::{
    AckAudit, AckAuditPass, CorruptedBatches, EarlierRecords, concerns_audit, requires_audit,
};
use kafkarium_engine::broker::Broker;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::observe::{BrokerSnapshotScope, EventKind, ReplicaStateReport};
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// This many fingerprints are kept, over all partitions, and as many again until the next clean-up:
/// 48 MiB.
const TRACKED_MAX: usize = 1 << 20;
/// The most damaged batches that conditions read.
const CORRUPTED_MAX: usize = 1_000;

/// The audit that all brokers of a cluster add to.
#[derive(Debug)]
pub(crate) struct SharedAckAudit {
    audit: Mutex<AckAudit>,
    /// A leader may have lost records since the last pass in the background has begun.
    pub(super) is_due: AtomicBool,
    /// The pass that the observer's thread continues, with its metadata. It is locked during every
    /// pass, so there is one at a time.
    pub(super) unfinished_pass: Mutex<Option<(AckAuditPass, Arc<MetadataImage>)>>,
    corrupted: Mutex<CorruptedBatches>,
    earlier_records: Mutex<EarlierRecords>,
    /// The replicas of the brokers that have ended since the observer's last refresh, by broker.
    /// Their high watermarks can be higher than any that the observer has seen.
    last_replicas: Mutex<BTreeMap<BrokerId, Vec<ReplicaStateReport>>>,
}

impl Default for SharedAckAudit {
    fn default() -> SharedAckAudit {
        SharedAckAudit {
            audit: Mutex::new(AckAudit::new(TRACKED_MAX)),
            is_due: AtomicBool::new(false),
            unfinished_pass: Mutex::default(),
            corrupted: Mutex::default(),
            earlier_records: Mutex::default(),
            last_replicas: Mutex::default(),
        }
    }
}

impl SharedAckAudit {
    /// Handles an event of any broker.
    pub(crate) fn on_event(&self, event: &EventKind) {
        if EarlierRecords::is_concerned_by(event) {
            self.lock_earlier_records().on_event(event);
        }
        if concerns_audit(event) {
            self.lock().on_event(event);
        }
        if requires_audit(event) {
            self.is_due.store(true, Ordering::Relaxed);
        }
    }

    /// Notes the records that a broker has found on its disk.
    pub(crate) fn on_broker_recovered(&self, broker: &Broker) {
        let replicas = || broker.replica_manager().snapshot(&BrokerSnapshotScope::default());
        self.lock_earlier_records().on_recovered(broker.config().broker, replicas);
    }

    pub(crate) fn lock_earlier_records(&self) -> MutexGuard<'_, EarlierRecords> {
        self.earlier_records.lock()
    }

    /// Notes that `disk corrupt` has damaged a batch.
    pub(crate) fn on_batch_corrupted(&self, id: PartitionId, base_offset: i64) {
        let mut corrupted = self.corrupted.lock();
        if corrupted.len() == CORRUPTED_MAX {
            corrupted.pop_first();
        }
        corrupted.insert((id, base_offset));
    }

    pub(crate) fn corrupted_batches(&self) -> CorruptedBatches {
        self.corrupted.lock().clone()
    }

    /// Keeps the replicas of a broker that ends. One that has not served has learned of no commit.
    pub(crate) fn on_broker_ended(&self, broker: &Broker) {
        if broker.serves_clients() {
            let replicas = broker.replica_manager().snapshot(&BrokerSnapshotScope::default());
            let mut last = self.last_replicas.lock();
            last.insert(broker.config().broker, replicas);
        }
    }

    pub(crate) fn take_last_replicas(&self) -> Vec<ReplicaStateReport> {
        let mut last = self.last_replicas.lock();
        std::mem::take(&mut *last).into_values().flatten().collect()
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, AckAudit> {
        self.audit.lock()
    }
}
