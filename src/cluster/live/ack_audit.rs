//! Runs the passes of the audit of acknowledged records on the threads of live brokers.
//!
//! Not here: the audit itself (`cluster/common/ack_audit`), and conditions (`log_checks.rs`).

use crate::mailbox::PriorityMailboxMessage;
use crate::supervisor::Supervisor;
use kafkarium_cluster::ack_audit::AckAuditPass;
use kafkarium_engine::broker::Broker;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_storage::BrokerStore;
use kafkarium_view::ledger::LedgerReport;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};

/// How long one query may read logs; the next query reads the rest.
pub(super) const AUDIT_TIMEOUT: Duration = Duration::from_secs(5);
/// How long the observer checks between two of its snapshots.
const BACKGROUND_TIMEOUT: Duration = Duration::from_millis(20);
/// A broker that does not answer in this time is busy with something long.
pub(super) const RESPONSE_TIMEOUT: Duration = Duration::from_millis(500);

impl Supervisor {
    /// Looks for lost records for a moment, if there can be new ones or a pass is unfinished.
    pub(super) fn continue_background_audit(&self) {
        let audit = &self.host.ack_audit;
        let mut unfinished = audit.unfinished_pass.lock();
        if audit.is_due.swap(false, Ordering::Relaxed) && !audit.lock().is_empty() {
            *unfinished = Some((AckAuditPass::default(), self.newest_image()));
        }

        if let Some((pass, image)) = &mut *unfinished
            && self.continue_pass(pass, image, BACKGROUND_TIMEOUT)
        {
            *unfinished = None;
        }

        self.confirm_audit();
    }

    /// Lets the observer note if the logs of all present leaders have been checked.
    pub(super) fn confirm_audit(&self) {
        let audit = &self.host.ack_audit;
        let mut observed = self.host.lock_observer();
        observed.observer.confirm_audit(|epoch_of| audit.lock().has_checked_epochs(epoch_of));
    }

    /// Runs a new pass for up to [`AUDIT_TIMEOUT`], and returns it with its metadata.
    pub(super) fn audit_acked_records(&self) -> (AckAuditPass, Arc<MetadataImage>) {
        let audit = &self.host.ack_audit;
        let mut unfinished = audit.unfinished_pass.lock();

        let image = self.newest_image();
        let mut pass = AckAuditPass::default();
        let has_ended = self.continue_pass(&mut pass, &image, AUDIT_TIMEOUT);
        *unfinished = (!has_ended).then(|| (pass.clone(), Arc::clone(&image)));
        (pass, image)
    }

    /// The metadata after a round of snapshots.
    pub(super) fn newest_image(&self) -> Arc<MetadataImage> {
        self.refresh_group_snapshots(Some(Vec::new()));
        Arc::clone(self.host.lock_observer().observer.metadata_image())
    }

    /// Continues a pass for up to `limit`, and gives the observer its result so far. Returns
    /// whether the pass has ended.
    fn continue_pass(
        &self,
        pass: &mut AckAuditPass,
        image: &MetadataImage,
        limit: Duration,
    ) -> bool {
        let audit = &self.host.ack_audit;
        let deadline = Instant::now() + limit;
        let mut has_more = true;
        while has_more && Instant::now() < deadline {
            let requests = audit.lock().next_requests(pass, image);
            let receivers: Vec<_> = requests
                .into_iter()
                .filter_map(|(leader, request)| {
                    self.inspect_broker(leader, move |broker, store| request.check(broker, store))
                })
                .collect();
            let responses = receivers
                .iter()
                .filter_map(|receiver| receiver.recv_timeout(RESPONSE_TIMEOUT).ok())
                .collect();
            has_more = audit.lock().apply_responses(pass, responses);
        }

        let losses = audit.lock().losses(pass, image);
        self.host.lock_observer().observer.set_audit_report(losses);
        !has_more
    }

    /// The report of the ledger, without the gaps that compaction explains.
    pub(super) fn ledger_report(&self, image: &MetadataImage) -> Option<LedgerReport> {
        // Brokers wait for the audit's lock, which must not wait for that of the ledger.
        let gaps = self.host.ack_audit.lock().known_gaps();
        self.workload.ledger_report(gaps.compaction_test(image, &self.config))
    }

    /// Calls `inspect` on a broker's thread. Returns the receiver of its result; `None` if the
    /// broker is down.
    pub(super) fn inspect_broker<T: Send + 'static>(
        &self,
        id: BrokerId,
        inspect: impl FnOnce(&Broker, &BrokerStore) -> T + Send + 'static,
    ) -> Option<Receiver<T>> {
        let (reply, receiver) = channel();
        // The caller may have given up.
        let answer =
            move |broker: &Broker, store: &BrokerStore| drop(reply.send(inspect(broker, store)));

        let slots = self.lock_brokers();
        slots
            .get(&id)?
            .mailbox
            .send_control(PriorityMailboxMessage::Inspect(Box::new(answer)))
            .then_some(receiver)
    }
}
