//! Records the messages of a simulated cluster while the Wire screen is open.
//!
//! Invariants: it uses no random numbers and plans nothing, so a run is the same with and without a
//! viewer.
//!
//! Commands for single messages change the plan of future deliveries; a message keeps its place on
//! its connection.
//!
//! Not here: the ring buffer (`observer::messages`).

use super::clients::{ADMIN_CLIENT, InFlightSimRequest, to_correlation_id};
use super::{ScheduledSimEvent, World};
use crate::clients::SimClientId;
use kafkarium_base::time::Instant;
use kafkarium_command::{InFlightMessageCommand, values};
use kafkarium_observer::messages::{
    CapturedMessageBody, InFlightMessageKey, MessageCaptureRing, RpcDirection,
};
use kafkarium_protocol::codec::{RequestHeader, Response};
use kafkarium_protocol::ids::{BrokerId, ConnectionId};
use kafkarium_protocol::peer::{PeerMessage, PeerMessageBody};
use kafkarium_view::{CapturedMessageEndpoint, NetworkMessageState};

/// The key of a message between brokers.
pub(super) fn peer_message_key(
    from: BrokerId,
    to: BrokerId,
    message: &PeerMessage,
) -> InFlightMessageKey {
    let direction = if matches!(message.body, PeerMessageBody::Response(_)) {
        RpcDirection::Response
    } else {
        RpcDirection::Request
    };
    InFlightMessageKey::Peer(from, to, message.correlation_id, direction)
}

/// The path of a message: messages on it keep their order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum SimMessageRoute {
    Peers(BrokerId, BrokerId),
    Client(ConnectionId, RpcDirection),
}

impl SimMessageRoute {
    fn from_key(key: InFlightMessageKey) -> SimMessageRoute {
        match key {
            InFlightMessageKey::Peer(from, to, ..) => SimMessageRoute::Peers(from, to),
            InFlightMessageKey::Client(connection, _, direction) => {
                SimMessageRoute::Client(connection, direction)
            }
        }
    }
}

/// The message that an event delivers.
fn message_key(event: &ScheduledSimEvent) -> Option<InFlightMessageKey> {
    match event {
        ScheduledSimEvent::Deliver { from, to, message, .. } => {
            Some(peer_message_key(*from, *to, message))
        }
        ScheduledSimEvent::Request(sent) => Some(sent.message_key()),
        ScheduledSimEvent::Response { connection, attempt, response: Some(_), .. } => {
            Some(InFlightMessageKey::Client(*connection, *attempt, RpcDirection::Response))
        }
        _ => None,
    }
}

impl World {
    /// Delivers, drops or delays a message that is in flight. Returns the result as text.
    ///
    /// # Errors
    /// If it is not in flight, with the reason.
    pub(crate) fn apply_message_command(
        &mut self,
        command: &InFlightMessageCommand,
    ) -> Result<String, String> {
        let (InFlightMessageCommand::Deliver { id }
        | InFlightMessageCommand::Drop { id }
        | InFlightMessageCommand::Delay { id, .. }) = command;
        let found = self.wire.as_ref().and_then(|ring| ring.key_and_state(*id));
        let (key, state) =
            found.ok_or_else(|| format!("no message {id} is known: the Wire screen shows them"))?;
        let (api, route) =
            self.wire.as_ref().and_then(|ring| ring.api_and_route(*id)).expect("it was found");

        match state {
            NetworkMessageState::Delivered(_) => {
                return Err(format!("{api} {route} has arrived already"));
            }
            NetworkMessageState::Dropped(_, reason) => {
                return Err(format!("{api} {route} never arrives: {reason}"));
            }
            NetworkMessageState::Held => {
                return Err(format!(
                    "the link holds {api} {route}: `link release` or `heal` lets it go"
                ));
            }
            NetworkMessageState::InFlight(_) => {}
        }

        let planned = self
            .queue
            .iter()
            .find(|(_, event)| message_key(event) == Some(key))
            .map(|(planned, _)| *planned);
        let planned = planned
            .ok_or_else(|| format!("{api} {route} waits for its receiver, which is suspended"))?;

        let stream = SimMessageRoute::from_key(key);
        Ok(match command {
            InFlightMessageCommand::Deliver { .. } => {
                self.reschedule_messages(stream, |at| at <= planned, self.now);
                format!("{api} {route} arrives now.")
            }
            InFlightMessageCommand::Drop { .. } => {
                self.queue.remove(&planned);
                self.with_capture_ring(|ring, now| ring.record_dropped(key, now, "dropped"));
                format!("{api} {route} is dropped.")
            }
            InFlightMessageCommand::Delay { by, .. } => {
                let later = planned.0 + *by;
                self.reschedule_messages(stream, |at| at >= planned && at.0 < later, later);
                self.delay_later_messages(stream, later);
                format!("{api} {route} arrives {} later.", values::format_duration_arg(*by))
            }
        })
    }

    /// Moves messages of a stream to another time of arrival, in the same order.
    fn reschedule_messages(
        &mut self,
        stream: SimMessageRoute,
        is_selected: impl Fn((Instant, u64)) -> bool,
        to: Instant,
    ) {
        let in_stream = |event: &ScheduledSimEvent| {
            message_key(event).filter(|key| SimMessageRoute::from_key(*key) == stream)
        };
        let selected: Vec<((Instant, u64), InFlightMessageKey)> = self
            .queue
            .iter()
            .filter(|(planned, _)| is_selected(**planned))
            .filter_map(|(planned, event)| Some((*planned, in_stream(event)?)))
            .collect();

        for (planned, key) in selected {
            let event = self.queue.remove(&planned).expect("just seen");
            self.schedule(to, event);
            self.with_capture_ring(|ring, _| ring.set_arrival_time(key, to));
        }
    }

    /// Later messages do not overtake delayed ones.
    fn delay_later_messages(&mut self, stream: SimMessageRoute, at: Instant) {
        match stream {
            SimMessageRoute::Peers(from, to) => self.links.delay_later_messages((from, to), at),
            SimMessageRoute::Client(connection, _) => {
                let open = self.clients.values_mut().find_map(|client| {
                    let route = client.connections.key_of(connection)?;
                    client.connections.connection(route)
                });
                if let Some(open) = open {
                    open.delay_arrivals_until(at);
                }
            }
        }
    }

    /// Calls `record` with the ring of captured messages, if there is one.
    pub(super) fn with_capture_ring<R>(
        &mut self,
        record: impl FnOnce(&mut MessageCaptureRing, Instant) -> R,
    ) {
        let now = self.now;
        if let Some(ring) = self.wire.as_mut() {
            record(ring, now);
        }
    }

    /// A broker sends another a message.
    pub(super) fn record_peer_message_sent(
        &mut self,
        from: BrokerId,
        to: BrokerId,
        message: &PeerMessage,
    ) -> InFlightMessageKey {
        let key = peer_message_key(from, to, message);
        let body = || CapturedMessageBody::Peer(message.clone());
        self.with_capture_ring(|ring, now| {
            ring.record_sent(
                now,
                key,
                CapturedMessageEndpoint::Broker(from),
                CapturedMessageEndpoint::Broker(to),
                body(),
            )
        });
        key
    }

    /// A message arrives at a broker, unless that has restarted since.
    pub(super) fn record_peer_message_arrived(
        &mut self,
        key: InFlightMessageKey,
        to: BrokerId,
        incarnation: u32,
    ) {
        let is_running = self
            .nodes
            .get(&to)
            .is_some_and(|node| node.incarnation == incarnation && node.broker.is_some());
        self.with_capture_ring(|ring, now| {
            if is_running {
                ring.record_delivered(key, now)
            } else {
                ring.record_dropped(key, now, "connection reset")
            }
        });
    }

    fn client_endpoint(&self, client: SimClientId, name: Option<&str>) -> CapturedMessageEndpoint {
        let name = name.or_else(|| self.clients.get(&client).and_then(|client| client.client_id()));
        CapturedMessageEndpoint::Client(match name {
            Some(name) => name.into(),
            None if client == ADMIN_CLIENT => "admin".into(),
            None => format!("client {}", client.0).into(),
        })
    }

    /// A client sends a request, which arrives at a moment, or waits on a stopped link.
    pub(super) fn record_request_sent(
        &mut self,
        name: Option<&str>,
        sent: &InFlightSimRequest,
        arrives: Option<Instant>,
    ) {
        if self.wire.is_none() {
            return;
        }

        let (client, broker, key, header, request) = sent.fields_for_capture();
        let from = self.client_endpoint(client, name);
        let header = RequestHeader { client_id: name.map(str::to_owned), ..header };
        self.with_capture_ring(|ring, now| {
            ring.record_sent(
                now,
                key,
                from,
                CapturedMessageEndpoint::Broker(broker),
                CapturedMessageBody::Request(header, request.clone()),
            );
            match arrives {
                Some(at) => ring.set_arrival_time(key, at),
                None => ring.record_held(key),
            }
        });
    }

    /// A broker responds to a client.
    pub(super) fn record_response_sent(
        &mut self,
        (client, connection, attempt): (SimClientId, ConnectionId, u64),
        broker: BrokerId,
        header: &RequestHeader,
        response: &Response,
    ) -> InFlightMessageKey {
        let key = InFlightMessageKey::Client(connection, attempt, RpcDirection::Response);
        if self.wire.is_some() {
            let to = self.client_endpoint(client, None);
            let header =
                RequestHeader { correlation_id: to_correlation_id(attempt), ..header.clone() };
            let body = CapturedMessageBody::Response(header, response.clone());
            self.with_capture_ring(|ring, now| {
                ring.record_sent(now, key, CapturedMessageEndpoint::Broker(broker), to, body)
            });
        }
        key
    }
}
