//! Runs the audit of acknowledged records on simulated brokers, and keeps what their leaders have
//! committed.
//!
//! Invariant: it only reads brokers, so it changes no run.
//!
//! Not here: the audit itself (`cluster/common/ack_audit`), and conditions (`log_checks.rs`).

use super::{SimBroker, SimProcessState, World};
use kafkarium_cluster::ack_audit::AuditedProducer;
use kafkarium_cluster::ack_audit::{
    AckAudit, AckAuditPass, AckAuditPendingBatches, concerns_audit, requires_audit,
};
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::log::StoredLog;
use kafkarium_engine::observe::EventKind;
use kafkarium_observer::observation::CommittedEpochs;
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_view::ledger::LedgerReport;
use std::collections::BTreeMap;

/// How many batches the audit keeps. Each checkpoint of a run has a copy.
const TRACKED_MAX: usize = 4_096;

/// The audit of a simulated cluster, and its last result.
#[derive(Debug, Clone)]
pub(super) struct SimAckAudit {
    audit: AckAudit,
    pending: BTreeMap<BrokerId, AckAuditPendingBatches>,
    /// The result may have changed since the last pass.
    is_due: bool,
    losses: Option<LedgerReport>,
    commits: BTreeMap<PartitionId, CommittedEpochs>,
}

impl World {
    /// Compares acknowledgements with the logs from now on. A seed that no one observes has its
    /// rules instead.
    pub(crate) fn enable_ack_audit(&mut self) {
        let mut audit = AckAudit::new(TRACKED_MAX);
        audit.has_missed_acks = self.ledger_report().is_some_and(|report| report.counts.acked > 0);
        self.ack_audit.get_or_insert(SimAckAudit {
            audit,
            pending: BTreeMap::new(),
            is_due: false,
            losses: None,
            commits: BTreeMap::new(),
        });
    }

    /// The losses of all producers; `None` if they are not known.
    pub(crate) fn audited_losses(&self) -> Option<&LedgerReport> {
        self.ack_audit.as_ref()?.losses.as_ref()
    }

    pub(crate) fn ack_audit(&self) -> Option<&AckAudit> {
        Some(&self.ack_audit.as_ref()?.audit)
    }

    /// What the leaders of a partition have committed; `None` if nothing is known.
    pub(crate) fn committed_epochs(&self, id: PartitionId) -> Option<&CommittedEpochs> {
        self.ack_audit.as_ref()?.commits.get(&id)
    }

    pub(super) fn audit_event(&mut self, id: BrokerId, event: &EventKind) {
        let Some(state) = &mut self.ack_audit else { return };
        state.is_due |= requires_audit(event);
        if concerns_audit(event) {
            state.audit.on_event(event);
        }

        let Some(broker) = &self.nodes[&id].broker else { return };
        state.pending.entry(id).or_default().on_event(event, broker.metadata_image());
        match *event {
            // Logs that have the epoch of the last committed record agree up to that record.
            EventKind::HighWatermark { partition, leader_epoch, offset } => {
                let log = broker.replica_manager().partition_log(partition);
                let epoch = log.and_then(|log| log.epoch_at(offset - 1)).unwrap_or(leader_epoch);
                state.commits.entry(partition).or_default().record(epoch, offset);
            }
            EventKind::TopicDeleted { .. } => {
                let image = broker.metadata_image();
                state.commits.retain(|id, _| image.partition(*id).is_some());
            }
            _ => {}
        }
    }

    /// Called before a disk is wiped.
    pub(super) fn audit_wipe(&mut self, id: BrokerId) {
        if let Some(state) = &mut self.ack_audit {
            state.audit.forget_expired(&StoredLog::read_all(&self.nodes[&id].disk));
        }
    }

    /// Returns the partitions whose batch was acknowledged before.
    pub(super) fn audit_response(
        &mut self,
        id: BrokerId,
        response: &Response,
        producer: AuditedProducer,
    ) -> Vec<PartitionId> {
        let Response::Produce(response) = response else { return Vec::new() };
        let newest_offset = self.newest_image().map_or(0, |image| image.end_offset);
        let node = &self.nodes[&id];
        let (Some(state), Some(broker)) = (&mut self.ack_audit, &node.broker) else {
            return Vec::new();
        };
        let repeated = state.pending.entry(id).or_default().acknowledge(
            &mut state.audit,
            (broker, &node.disk),
            response,
            producer,
        );
        // A broker with old metadata may no longer be the leader.
        state.is_due |=
            state.losses.is_none() || broker.metadata_image().end_offset < newest_offset;
        repeated
    }

    pub(super) fn run_ack_audit_if_due(&mut self) {
        if self.ack_audit.as_ref().is_none_or(|state| !state.is_due) {
            return;
        }
        let (Some(image), Some(state)) = (self.newest_image().cloned(), &mut self.ack_audit) else {
            return;
        };

        let pass = Self::run_audit_pass(&mut state.audit, &self.nodes, &image);
        state.is_due = false;
        state.losses = state.audit.losses(&pass, &image);
    }

    /// Runs a whole pass on the leaders that run.
    pub(super) fn run_audit_pass(
        audit: &mut AckAudit,
        nodes: &BTreeMap<BrokerId, SimBroker>,
        image: &MetadataImage,
    ) -> AckAuditPass {
        let mut pass = AckAuditPass::default();
        loop {
            let requests = audit.next_requests(&mut pass, image);
            let responses = requests.into_iter().filter_map(|(leader, request)| {
                let node = nodes.get(&leader).filter(|node| node.power == SimProcessState::On)?;
                Some(request.check(node.broker.as_ref()?, &node.disk))
            });
            if !audit.apply_responses(&mut pass, responses.collect()) {
                return pass;
            }
        }
    }
}
