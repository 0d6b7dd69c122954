//! The connections of a simulated client, like `net/driver.rs` over TCP: one to each broker,
//! another one to a coordinator, and those of its producer, if it has one. The first request on
//! each is ApiVersions. A request without a response in time closes its connection. Responses
//! arrive in the order of the requests.
//!
//! Invariant: every request ends exactly once, with a response or with the end of its connection.
//!
//! Not here: the network (`world/clients`), and the requests (`clients`).

use kafka_protocol::protocol::StrBytes;
use kafkarium_base::time::Instant;
use kafkarium_client::address_rotation::AddressRotation;
use kafkarium_client::versions::{downgrade_request, negotiate_version, upgrade_response};
use kafkarium_client::{DestinationBroker, OutgoingClientRequest};
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::ids::{BrokerId, ConnectionId};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// The call id of ApiVersions: clients count their calls from 1.
pub(crate) const API_VERSIONS_CALL_ID: u64 = 0;

/// Where a call goes: to a broker, or to it as a coordinator, on another connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct SimConnectionKey {
    pub broker: BrokerId,
    kind: SimConnectionKind,
}

/// Which of a client's connections to a broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum SimConnectionKind {
    /// For all other requests.
    Plain,
    /// For requests to a coordinator.
    Coordinator,
    /// For the producer of a client that also consumes, which has its own connections.
    Second,
}

/// A connection to a broker.
#[derive(Debug, Clone)]
pub struct SimConnection {
    /// Its id at the broker.
    pub id: ConnectionId,
    /// The broker's start that it belongs to: a restarted broker does not know it.
    pub incarnation: u32,
    /// The broker's API versions, once it has responded.
    versions: Option<BTreeMap<i16, (i16, i16)>>,
    /// Calls that wait for the versions.
    queued: Vec<OutgoingClientRequest>,
    /// Calls in the order they were sent, with responses that arrived before their turn.
    in_flight: VecDeque<(u64, Option<Box<Response>>)>,
    /// The names that the responses to these calls do not repeat.
    omitted_names: BTreeMap<u64, StrBytes>,
    /// A message does not overtake the one before it.
    last_arrival: Instant,
}

impl SimConnection {
    /// A connection that is being opened.
    pub fn new(id: ConnectionId, incarnation: u32) -> SimConnection {
        SimConnection {
            id,
            incarnation,
            versions: None,
            queued: Vec::new(),
            in_flight: VecDeque::new(),
            omitted_names: BTreeMap::new(),
            last_arrival: Instant::ZERO,
        }
    }

    /// When a message arrives: at `earliest`, but not before the previous one.
    pub(crate) fn schedule_arrival(&mut self, earliest: Instant) -> Instant {
        self.last_arrival = earliest.max(Instant(self.last_arrival.0 + 1));
        self.last_arrival
    }

    /// Later messages do not arrive before this moment.
    pub(crate) fn delay_arrivals_until(&mut self, at: Instant) {
        self.last_arrival = self.last_arrival.max(at);
    }

    /// The request of a call in the newest version that both sides support, if there is one.
    pub(crate) fn negotiate(&mut self, call: OutgoingClientRequest) -> Option<(i16, Request)> {
        let version = negotiate_version(&call.request, self.versions.as_ref()?)?;
        let Some((converted, name)) = downgrade_request(&call.request, version) else {
            return Some((version, call.request));
        };

        self.omitted_names.insert(call.id, name);
        Some((version, converted))
    }
}

/// A client's connections.
#[derive(Debug, Clone)]
pub struct SimConnectionPool {
    bootstrap: Vec<BrokerId>,
    addresses: BTreeSet<BrokerId>,
    connections: BTreeMap<SimConnectionKey, SimConnection>,
    deadlines: BTreeMap<u64, (Instant, SimConnectionKey)>,
    rotation: AddressRotation,
}

impl SimConnectionPool {
    /// A client that knows these brokers' addresses.
    pub fn new(bootstrap: Vec<BrokerId>) -> SimConnectionPool {
        SimConnectionPool {
            bootstrap,
            addresses: BTreeSet::new(),
            connections: BTreeMap::new(),
            deadlines: BTreeMap::new(),
            rotation: AddressRotation::default(),
        }
    }

    /// Adds addresses from a client's metadata.
    pub(crate) fn add_addresses(&mut self, addresses: Vec<(BrokerId, String, u16)>) {
        self.addresses.extend(addresses.into_iter().map(|(broker, _, _)| broker));
    }

    /// Where a call goes; `None` if the broker's address is not known.
    pub(crate) fn connection_key_for_request(
        &mut self,
        to: DestinationBroker,
        is_second: bool,
    ) -> Option<SimConnectionKey> {
        let plain = if is_second { SimConnectionKind::Second } else { SimConnectionKind::Plain };
        let (broker, kind) = match to {
            DestinationBroker::Any => {
                return self.next_broker().map(|broker| SimConnectionKey { broker, kind: plain });
            }
            DestinationBroker::Broker(broker) => (broker, plain),
            DestinationBroker::Coordinator(broker) => (broker, SimConnectionKind::Coordinator),
        };
        self.addresses.contains(&broker).then_some(SimConnectionKey { broker, kind })
    }

    fn next_broker(&mut self) -> Option<BrokerId> {
        let index = self.rotation.next_index(self.bootstrap.len() + self.addresses.len());
        let known = index
            .checked_sub(self.bootstrap.len())
            .and_then(|index| self.addresses.iter().nth(index));
        known.or(self.bootstrap.get(index)).copied()
    }

    /// The connection to a broker.
    pub fn connection(&mut self, key: SimConnectionKey) -> Option<&mut SimConnection> {
        self.connections.get_mut(&key)
    }

    /// The plain connection to a broker, if there is one.
    pub(crate) fn main_connection(&self, broker: BrokerId) -> Option<&SimConnection> {
        self.connections.get(&SimConnectionKey { broker, kind: SimConnectionKind::Plain })
    }

    /// All connections with their routes.
    pub fn connections(&self) -> impl Iterator<Item = (SimConnectionKey, &SimConnection)> {
        self.connections.iter().map(|(key, connection)| (*key, connection))
    }

    /// A connection could not be opened, so the next request to any broker tries another address.
    pub(crate) fn on_connect_failed(&mut self) {
        self.rotation.on_connection_closed();
    }

    /// Adds a new connection.
    pub fn insert(&mut self, key: SimConnectionKey, connection: SimConnection) {
        self.connections.insert(key, connection);
    }

    /// The route of an open connection.
    pub(crate) fn key_of(&self, id: ConnectionId) -> Option<SimConnectionKey> {
        self.connections().find(|(_, connection)| connection.id == id).map(|(key, _)| key)
    }

    /// Whether a connection to a broker was closed and replaced by a newer one.
    pub(crate) fn has_newer_connection(&self, broker: BrokerId, than: ConnectionId) -> bool {
        let here = || {
            self.connections().filter(|(key, _)| key.broker == broker).map(|(_, other)| other.id)
        };
        here().all(|other| other != than) && here().any(|other| other > than)
    }

    /// Adds a call to a connection. Returns whether it can be sent now; else it waits for the
    /// versions.
    pub(crate) fn enqueue_request(
        &mut self,
        now: Instant,
        key: SimConnectionKey,
        call: &OutgoingClientRequest,
    ) -> bool {
        let connection = self.connections.get_mut(&key).expect("a call goes to an open connection");
        if call.expects_response {
            connection.in_flight.push_back((call.id, None));
            self.deadlines.insert(call.id, (now.plus_millis(call.timeout_ms), key));
        }
        if connection.versions.is_none() {
            connection.queued.push(call.clone());
        }
        connection.versions.is_some()
    }

    /// Whether calls wait for the versions.
    pub(crate) fn has_calls_awaiting_versions(&self) -> bool {
        self.connections.values().any(|connection| !connection.queued.is_empty())
    }

    /// Stores the versions. Returns the calls that waited for them.
    pub(crate) fn on_api_versions(
        &mut self,
        key: SimConnectionKey,
        response: &Response,
    ) -> Vec<OutgoingClientRequest> {
        let Some(connection) = self.connections.get_mut(&key) else { return Vec::new() };
        let Response::ApiVersions(response) = response else { return Vec::new() };
        let range = |api: &kafka_protocol::messages::api_versions_response::ApiVersion| {
            (api.api_key, (api.min_version, api.max_version))
        };
        connection.versions = Some(response.api_keys.iter().map(range).collect());
        std::mem::take(&mut connection.queued)
    }

    /// Adds a response. Returns the responses that are due now, in order.
    pub fn on_response(
        &mut self,
        key: SimConnectionKey,
        call: u64,
        response: Box<Response>,
    ) -> Vec<(u64, Box<Response>)> {
        let Some(connection) = self.connections.get_mut(&key) else { return Vec::new() };
        if let Some((_, slot)) =
            connection.in_flight.iter_mut().find(|(waiting, _)| *waiting == call)
        {
            *slot = Some(match connection.omitted_names.remove(&call) {
                Some(name) => Box::new(upgrade_response(*response, name)),
                None => response,
            });
        }

        let mut ready = Vec::new();
        while let Some((call, response)) =
            connection.in_flight.pop_front_if(|(_, response)| response.is_some())
        {
            self.deadlines.remove(&call);
            ready.extend(response.map(|response| (call, response)));
        }
        ready
    }

    /// Removes a call that cannot be sent.
    pub(crate) fn cancel_request(&mut self, key: SimConnectionKey, call: u64) {
        self.deadlines.remove(&call);
        if let Some(connection) = self.connections.get_mut(&key) {
            connection.in_flight.retain(|(waiting, _)| *waiting != call);
        }
    }

    /// Removes a connection. Returns it with the calls that failed.
    pub fn close(&mut self, key: SimConnectionKey) -> Option<(SimConnection, Vec<u64>)> {
        let connection = self.connections.remove(&key)?;
        self.rotation.on_connection_closed();
        let calls: Vec<u64> = connection.in_flight.iter().map(|(call, _)| *call).collect();
        for call in &calls {
            self.deadlines.remove(call);
        }
        Some((connection, calls))
    }

    /// The route of a call that has timed out.
    pub(crate) fn timed_out_connection(&self, now: Instant) -> Option<SimConnectionKey> {
        self.deadlines.values().find(|(deadline, _)| *deadline <= now).map(|(_, key)| *key)
    }

    /// When the next call times out.
    pub(crate) fn next_deadline(&self) -> Option<Instant> {
        self.deadlines.values().map(|(deadline, _)| *deadline).min()
    }
}
