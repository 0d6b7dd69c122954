//! Records the messages of a simulated cluster while the Wire screen is open.
//!
//! Invariants: it uses no random numbers and plans nothing, so a run is the same with and without a viewer.
//!
//! Commands for single messages change the plan of future deliveries; a message keeps its place on its connection.
//!
//! Not here: the ring buffer (`picture::messages`).

use super::clients::{InFlightRequest, correlation_id};
use super::{SimEvent, World};
use crate::sim::clients::SimClientId;
use kafkarium_command::{MessageCommand, values};
use kafkarium_engine::time::Instant;
use kafkarium_observer::messages::{MessageBody, MessageKey, MessageRing, MessageRole};
use kafkarium_observer::view::{WireEnd, WireState};
use kafkarium_protocol::codec::{RequestHeader, Response};
use kafkarium_protocol::ids::{BrokerId, ConnectionId};
use kafkarium_protocol::peer::{PeerBody, PeerMessage};

/// The key of a message between brokers.
pub(super) fn peer_key(from: BrokerId, to: BrokerId, message: &PeerMessage) -> MessageKey {
    let direction =
        if matches!(message.body, PeerBody::Response(_)) { MessageRole::Response } else { MessageRole::Request };
    MessageKey::Peer(from, to, message.correlation_id, direction)
}

/// The path of a message: messages on it keep their order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum MessageStream {
    Peers(BrokerId, BrokerId),
    Client(ConnectionId, MessageRole),
}

impl MessageStream {
    fn from_key(key: MessageKey) -> MessageStream {
        match key {
            MessageKey::Peer(from, to, ..) => MessageStream::Peers(from, to),
            MessageKey::Client(connection, _, direction) => MessageStream::Client(connection, direction),
        }
    }
}

/// The message that an event delivers.
fn message_key(event: &SimEvent) -> Option<MessageKey> {
    match event {
        SimEvent::Deliver { from, to, message, .. } => Some(peer_key(*from, *to, message)),
        SimEvent::Request(sent) => Some(sent.key()),
        SimEvent::Response { connection, attempt, response: Some(_), .. } => {
            Some(MessageKey::Client(*connection, *attempt, MessageRole::Response))
        }
        _ => None,
    }
}

impl World {
    /// Delivers, drops or delays a message that is under way. Returns the result as text.
    ///
    /// # Errors
    /// If it is not under way, with the reason.
    pub fn apply_message_command(&mut self, command: &MessageCommand) -> Result<String, String> {
        let (MessageCommand::Deliver { id } | MessageCommand::Drop { id } | MessageCommand::Delay { id, .. }) = command;
        let found = self.wire.as_ref().and_then(|ring| ring.find(*id));
        let (key, state) = found.ok_or_else(|| format!("no message {id} is known: the Wire screen shows them"))?;
        let (api, route) = self.wire.as_ref().and_then(|ring| ring.api_and_route(*id)).expect("it was found");
        match state {
            WireState::Delivered(_) => return Err(format!("{api} {route} has arrived already")),
            WireState::Dropped(_, reason) => return Err(format!("{api} {route} never arrives: {reason}")),
            WireState::Held => {
                return Err(format!("the link holds {api} {route}: `link release` or `heal` lets it go"));
            }
            WireState::InFlight(_) => {}
        }
        let planned = self.queue.iter().find(|(_, event)| message_key(event) == Some(key)).map(|(planned, _)| *planned);
        let planned = planned.ok_or_else(|| format!("{api} {route} waits for its receiver, which is suspended"))?;
        let stream = MessageStream::from_key(key);
        Ok(match command {
            MessageCommand::Deliver { .. } => {
                self.reschedule_in_stream(stream, |at| at <= planned, self.now);
                format!("{api} {route} arrives now.")
            }
            MessageCommand::Drop { .. } => {
                self.queue.remove(&planned);
                self.with_wire(|ring, now| ring.record_dropped(key, now, "dropped"));
                format!("{api} {route} is dropped.")
            }
            MessageCommand::Delay { by, .. } => {
                let later = planned.0 + *by;
                self.reschedule_in_stream(stream, |at| at >= planned && at.0 < later, later);
                self.queue_behind(stream, later);
                format!("{api} {route} arrives {} later.", values::duration_argument(*by))
            }
        })
    }

    /// Moves messages of a stream to another time of arrival, in the same order.
    fn reschedule_in_stream(
        &mut self,
        stream: MessageStream,
        is_selected: impl Fn((Instant, u64)) -> bool,
        to: Instant,
    ) {
        let in_stream = |event: &SimEvent| message_key(event).filter(|key| MessageStream::from_key(*key) == stream);
        let selected: Vec<((Instant, u64), MessageKey)> = self
            .queue
            .iter()
            .filter(|(planned, _)| is_selected(**planned))
            .filter_map(|(planned, event)| Some((*planned, in_stream(event)?)))
            .collect();
        for (planned, key) in selected {
            let event = self.queue.remove(&planned).expect("just seen");
            self.schedule(to, event);
            self.with_wire(|ring, _| ring.set_arrival_time(key, to));
        }
    }

    /// Later messages do not overtake delayed ones.
    fn queue_behind(&mut self, stream: MessageStream, at: Instant) {
        match stream {
            MessageStream::Peers(from, to) => self.links.queue_behind((from, to), at),
            MessageStream::Client(connection, _) => {
                let open = self.clients.values_mut().find_map(|client| {
                    let route = client.connections.key_of(connection)?;
                    client.connections.connection(route)
                });
                if let Some(open) = open {
                    open.queue_behind(at);
                }
            }
        }
    }

    /// Calls `record` with the ring of captured messages, if there is one.
    pub(super) fn with_wire<R>(&mut self, record: impl FnOnce(&mut MessageRing, Instant) -> R) {
        let now = self.now;
        if let Some(ring) = self.wire.as_mut() {
            record(ring, now);
        }
    }

    /// A broker sends another a message.
    pub(super) fn record_peer_sent(&mut self, from: BrokerId, to: BrokerId, message: &PeerMessage) -> MessageKey {
        let key = peer_key(from, to, message);
        let body = || MessageBody::Peer(message.clone());
        self.with_wire(|ring, now| ring.record_sent(now, key, WireEnd::Broker(from), WireEnd::Broker(to), body()));
        key
    }

    /// A message arrives at a broker, unless that has restarted since.
    pub(super) fn record_peer_arrived(&mut self, key: MessageKey, to: BrokerId, incarnation: u32) {
        let is_there = self.nodes.get(&to).is_some_and(|node| node.incarnation == incarnation && node.broker.is_some());
        self.with_wire(|ring, now| match is_there {
            true => ring.record_delivered(key, now),
            false => ring.record_dropped(key, now, "connection reset"),
        });
    }

    fn client_end(&self, client: SimClientId, name: Option<&str>) -> WireEnd {
        let name = name.or_else(|| self.clients.get(&client).and_then(|client| client.client_id()));
        WireEnd::Client(match name {
            Some(name) => name.into(),
            None if client.0 == u32::MAX => "admin".into(),
            None => format!("client {}", client.0).into(),
        })
    }

    /// A client sends a request, which arrives at a moment, or waits on a stopped link.
    pub(super) fn record_request_sent(&mut self, name: Option<&str>, sent: &InFlightRequest, arrives: Option<Instant>) {
        if self.wire.is_none() {
            return;
        }
        let (client, broker, key, header, request) = sent.wire_parts();
        let from = self.client_end(client, name);
        let header = RequestHeader { client_id: name.map(str::to_owned), ..header };
        self.with_wire(|ring, now| {
            ring.record_sent(now, key, from, WireEnd::Broker(broker), MessageBody::Request(header, request.clone()));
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
    ) -> MessageKey {
        let key = MessageKey::Client(connection, attempt, MessageRole::Response);
        if self.wire.is_some() {
            let to = self.client_end(client, None);
            let header = RequestHeader { correlation_id: correlation_id(attempt), ..header.clone() };
            let body = MessageBody::Response(header, response.clone());
            self.with_wire(|ring, now| ring.record_sent(now, key, WireEnd::Broker(broker), to, body));
        }
        key
    }
}
