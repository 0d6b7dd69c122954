//! Runs the audit of acknowledged records on simulated brokers.
//!
//! Invariant: it only reads brokers, so it changes no run.
//!
//! Not here: the audit itself (`cluster/common/ack_audit.rs`).

use super::{SimProcessState, World};
use kafkarium_cluster::ack_audit::AuditedProducer;
use kafkarium_cluster::ack_audit::{
    AckAudit, AckAuditPass, AckAuditPendingBatches, is_leader_change,
};
use kafkarium_engine::observe::EventKind;
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::ids::BrokerId;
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
}

impl World {
    /// Compares acknowledgements with the logs from now on. A seed that no one observes has its
    /// rules instead.
    pub(crate) fn enable_ack_audit(&mut self) {
        let audit = AckAudit::new(TRACKED_MAX);
        self.ack_audit.get_or_insert(SimAckAudit {
            audit,
            pending: BTreeMap::new(),
            is_due: false,
            losses: None,
        });
    }

    /// The losses of all producers; `None` if they are not known.
    pub(crate) fn audited_losses(&self) -> Option<&LedgerReport> {
        self.ack_audit.as_ref()?.losses.as_ref()
    }

    pub(super) fn audit_event(&mut self, id: BrokerId, event: &EventKind) {
        let Some(state) = &mut self.ack_audit else { return };
        state.is_due |= is_leader_change(event);
        if let Some(broker) = &self.nodes[&id].broker {
            state.pending.entry(id).or_default().on_event(event, broker.metadata_image());
        }
    }

    pub(super) fn audit_response(
        &mut self,
        id: BrokerId,
        response: &Response,
        producer: AuditedProducer,
    ) {
        let Response::Produce(response) = response else { return };
        let newest_offset = self.newest_image().map_or(0, |image| image.end_offset);
        let node = &self.nodes[&id];
        let (Some(state), Some(broker)) = (&mut self.ack_audit, &node.broker) else { return };
        state.pending.entry(id).or_default().acknowledge(
            &mut state.audit,
            (broker, &node.disk),
            response,
            producer,
        );
        // A broker with old metadata may no longer be the leader.
        state.is_due |=
            state.losses.is_none() || broker.metadata_image().end_offset < newest_offset;
    }

    pub(super) fn run_ack_audit_if_due(&mut self) {
        if self.ack_audit.as_ref().is_none_or(|state| !state.is_due) {
            return;
        }
        let (Some(image), Some(state)) = (self.newest_image().cloned(), &mut self.ack_audit) else {
            return;
        };

        let mut pass = AckAuditPass::default();
        while state.is_due {
            let responses = state.audit.next_requests(&mut pass, &image).into_iter().filter_map(
                |(leader, request)| {
                    let node =
                        self.nodes.get(&leader).filter(|node| node.power == SimProcessState::On)?;
                    Some(request.check(node.broker.as_ref()?, &node.disk))
                },
            );
            state.is_due = state.audit.apply_responses(&mut pass, responses.collect());
        }
        state.losses = state.audit.losses(&pass, &image);
    }
}
