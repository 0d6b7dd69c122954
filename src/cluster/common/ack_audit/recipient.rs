//! Which producer gets the acknowledgement of a batch, in the four bytes that the audit has for it.

use kafkarium_command::Acks;
use kafkarium_protocol::codec::Request;
use kafkarium_protocol::ids::ConnectionId;

/// The lowest bits of a recipient have the `acks` of this program's producers.
const ACKS_BITS: u32 = 2;
const OWN_ACKS_1: u32 = 1;
const OWN_ACKS_ALL: u32 = 2;

/// The sender of a request, and what its response guarantees.
#[derive(Debug, Clone, Copy)]
pub struct AuditedProducer {
    pub(super) acks: Acks,
    pub(super) recipient: AckRecipient,
}

impl AuditedProducer {
    /// The sender of a request on a connection. `is_own`: it is a client of this program.
    pub fn of_request(
        request: &Request,
        connection: ConnectionId,
        is_own: bool,
    ) -> AuditedProducer {
        let has_acks_1 = matches!(request, Request::Produce(produce) if produce.acks == 1);
        let (acks, own_acks) =
            if has_acks_1 { (Acks::Leader, OWN_ACKS_1) } else { (Acks::All, OWN_ACKS_ALL) };

        // After a billion connections, the producers of lost records are unknown.
        let shifted =
            u32::try_from(connection.0).ok().and_then(|id| id.checked_mul(1 << ACKS_BITS));
        let recipient = AckRecipient(shifted.unwrap_or(0) | if is_own { own_acks } else { 0 });
        AuditedProducer { acks, recipient }
    }
}

/// The connection on which a batch was acknowledged, and its `acks` if the producer is one of this
/// program.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct AckRecipient(u32);

impl AckRecipient {
    pub(super) const UNKNOWN: AckRecipient = AckRecipient(0);

    /// Both hosts number the connections of producers from 1.
    pub(super) fn connection(self) -> Option<ConnectionId> {
        let id = self.0 >> ACKS_BITS;
        (id > 0).then_some(ConnectionId(id.into()))
    }

    pub(super) fn own_acks(self) -> Option<Acks> {
        match self.0 & (OWN_ACKS_1 | OWN_ACKS_ALL) {
            OWN_ACKS_1 => Some(Acks::Leader),
            OWN_ACKS_ALL => Some(Acks::All),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafka_protocol::messages::ProduceRequest;

    #[test]
    fn a_recipient_keeps_its_connection_if_that_fits_and_its_own_acks() {
        let request = Request::Produce(ProduceRequest::default().with_acks(1));
        let read_back = |connection, is_own| {
            let producer = AuditedProducer::of_request(&request, ConnectionId(connection), is_own);
            (producer.recipient.connection().map(|id| id.0), producer.recipient.own_acks())
        };

        assert_eq!(read_back(7, false), (Some(7), None));
        assert_eq!(read_back((1 << 30) - 1, true), (Some((1 << 30) - 1), Some(Acks::Leader)));
        assert_eq!(read_back((1 << 30) + 7, true), (None, Some(Acks::Leader)));
    }
}
