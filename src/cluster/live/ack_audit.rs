//! Runs the audit of acknowledged records on the threads of live brokers.
//!
//! Not here: the audit itself (`cluster/common/ack_audit.rs`).

use crate::mailbox::PriorityMailboxMessage;
use crate::supervisor::Supervisor;
use kafkarium_cluster::ack_audit::{AckAuditPass, AckAuditRequest, AckAuditResponse};
use kafkarium_engine::broker::Broker;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_storage::BrokerStore;
use kafkarium_view::cluster_api::TopicLedger;
use std::sync::atomic::Ordering;
use std::sync::mpsc::{Receiver, channel};
use std::sync::{Arc, PoisonError};
use std::time::{Duration, Instant};

/// How long one query may check acknowledged records; the next query checks the rest.
pub(super) const AUDIT_TIMEOUT: Duration = Duration::from_secs(5);
/// How long the observer checks between two of its snapshots.
const BACKGROUND_TIMEOUT: Duration = Duration::from_millis(20);
/// A broker that does not answer in this time is busy with something long.
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(500);

impl Supervisor {
    /// Looks for lost records for a moment, if there can be new ones.
    pub(super) fn audit_after_leader_change(&self) {
        let audit = &self.host.ack_audit;
        if audit.has_leader_changed.swap(false, Ordering::Relaxed) && !audit.lock().is_empty() {
            self.audit_acked_records(BACKGROUND_TIMEOUT);
        }
    }

    /// What was acknowledged and what of it is lost, after checking for up to `limit`.
    pub(super) fn audit_acked_records(&self, limit: Duration) -> Vec<TopicLedger> {
        let audit = &self.host.ack_audit;
        let _one_at_a_time = audit.checking.lock().unwrap_or_else(PoisonError::into_inner);

        self.refresh_group_snapshots(Some(Vec::new()));
        let image = Arc::clone(self.host.lock_observer().observer.metadata_image());

        // The snapshots of a large cluster can take longer than the limit, so it begins after them.
        let deadline = Instant::now() + limit;
        let mut pass = AckAuditPass::default();
        loop {
            let requests = audit.lock().next_requests(&mut pass, &image);
            let receivers: Vec<_> = requests
                .into_iter()
                .filter_map(|(leader, request)| self.send_audit_request(leader, request))
                .collect();
            let responses = receivers
                .iter()
                .filter_map(|receiver| receiver.recv_timeout(RESPONSE_TIMEOUT).ok())
                .collect();
            let has_more = audit.lock().apply_responses(&mut pass, responses);

            if !has_more {
                break;
            }
            if Instant::now() >= deadline {
                // The pass is incomplete, so the observer's thread has to continue it.
                audit.has_leader_changed.store(true, Ordering::Relaxed);
                break;
            }
        }

        let losses = audit.lock().losses(&pass, &image);
        self.host.lock_observer().observer.set_audit_report(losses);
        audit.lock().report(&pass, &image)
    }

    /// Asks a leader to check records. Returns the receiver of its response; `None` if the broker
    /// is down.
    fn send_audit_request(
        &self,
        leader: BrokerId,
        request: AckAuditRequest,
    ) -> Option<Receiver<AckAuditResponse>> {
        let (reply, receiver) = channel();
        // The caller may have given up.
        let check = move |broker: &Broker, store: &BrokerStore| {
            drop(reply.send(request.check(broker, store)))
        };

        let slots = self.lock_brokers();
        slots
            .get(&leader)?
            .mailbox
            .send_control(PriorityMailboxMessage::Inspect(Box::new(check)))
            .then_some(receiver)
    }
}
