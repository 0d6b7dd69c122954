//! Renews the locks of the records that a member holds for long (KIP-1222).
//!
//! Invariant: a request has either renewals or other acknowledgements. A leader takes those of a
//! partition all or not at all, and a group can forbid renewals.

use super::{AcknowledgeType, PendingShareAck, ShareConsumer, is_part_of};
use crate::ClientStateMachineOutput;
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::ids::BrokerId;
use std::collections::BTreeMap;

/// The first version of ShareAcknowledge with renewals.
const RENEWAL_VERSION: i16 = 2;

/// Whether the acknowledgements of a request renew locks.
pub(super) fn is_renewal(acks: &[PendingShareAck]) -> bool {
    acks.first().is_some_and(|(_, ack_type)| *ack_type == AcknowledgeType::Renew)
}

impl ShareConsumer {
    pub(super) fn note_renewal_support(
        &mut self,
        broker: BrokerId,
        versions: &BTreeMap<i16, (i16, i16)>,
    ) {
        match versions.get(&ApiKey::ShareAcknowledge.key()) {
            Some((_, RENEWAL_VERSION..)) => self.renewing_brokers.insert(broker),
            _ => self.renewing_brokers.remove(&broker),
        };
    }

    /// Until when the member certainly holds a lock that it has requested at a time. Clocks differ,
    /// so that is nine tenths of the lock's duration.
    pub(super) fn lock_end_ms(&self, requested_ms: u64) -> u64 {
        requested_ms + self.lock_ms * 9 / 10
    }

    /// Renews the locks in the session with a broker once half of their time is left. Returns
    /// whether it has sent that request.
    pub(super) fn renew_locks_if_due(
        &mut self,
        now_ms: u64,
        output: &mut ClientStateMachineOutput,
        broker: BrokerId,
    ) -> bool {
        if !self.renews_locks || !self.renewing_brokers.contains(&broker) {
            return false;
        }

        let session = &self.sessions[&broker];
        let locked = self
            .unacknowledged
            .iter()
            .filter(|range| range.session == session.number && now_ms < range.locked_until_ms);
        let Some(first_end_ms) = locked.clone().map(|range| range.locked_until_ms).min() else {
            return false;
        };
        let due_ms = first_end_ms.saturating_sub(self.lock_ms / 2).max(session.renew_not_before_ms);
        if now_ms < due_ms {
            output.wake_at(due_ms);
            return false;
        }

        let renewals = locked.map(|range| (range.clone(), AcknowledgeType::Renew)).collect();
        self.send_acknowledge(now_ms, output, broker, renewals, false);
        true
    }

    /// Extends the locks whose renewal from `requested_ms` a leader has confirmed. The others get a
    /// later attempt, so that acknowledgements have their turn.
    pub(super) fn on_renewal_response(
        &mut self,
        now_ms: u64,
        broker: BrokerId,
        requested_ms: u64,
        confirmed: &[PendingShareAck],
    ) {
        let locked_until_ms = self.lock_end_ms(requested_ms);
        let acknowledged = self.pending_acks.iter_mut().map(|(range, _)| range);
        for range in self.unacknowledged.iter_mut().chain(acknowledged) {
            if confirmed.iter().any(|(renewed, _)| is_part_of(range, renewed)) {
                range.locked_until_ms = locked_until_ms;
            }
        }

        if let Some(session) = self.sessions.get_mut(&broker) {
            session.renew_not_before_ms = now_ms + self.lock_ms / 4;
        }
    }
}
