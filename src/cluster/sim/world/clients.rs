//! The simulated network between clients and brokers: requests, responses, and connections that
//! open and close.
//!
//! A connection keeps its order, and closes when its broker's process ends. A machine without power
//! sends nothing, so clients wait for their timeouts.
//!
//! Not here: the clients (`clients`), and their side of the connections (`clients/connections`).

use super::{
    ScheduledSimEvent, SimProcessState, SimStepOutcome, SimUnansweredRequest, World, wall_time,
};
use crate::clients::connections::{API_VERSIONS_CALL_ID, SimConnection, SimConnectionKey};
use crate::clients::{ClientContext, SimClient, SimClientId};
use kafka_protocol::messages::ApiVersionsRequest;
use kafkarium_base::injectable::ChosenError;
use kafkarium_base::time::Instant;
use kafkarium_client::versions::newest_version;
use kafkarium_client::{ClientRequestError, ClientRequestResult, OutgoingClientRequest};
use kafkarium_cluster::ack_audit::AuditedProducer;
use kafkarium_command::client_faults::matches_id;
use kafkarium_engine::injection::InjectedError;
use kafkarium_engine::io::{Input, RequestKey, RequestToken};
use kafkarium_faults::{CLIENTS, Link};
use kafkarium_observer::client_errors::CERTIFICATE_EXPIRED;
use kafkarium_observer::messages::{InFlightMessageKey, RpcDirection};
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::codec::{self, Request, RequestHeader, Response};
use kafkarium_protocol::ids::{BrokerId, ConnectionId};
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

/// So many clients that fail within so much time are a retry storm.
const STORM_CLIENTS_MIN: usize = 8;
const STORM_WINDOW: Duration = Duration::from_millis(20);
/// After this pause a new storm begins.
const STORM_GAP: Duration = Duration::from_millis(500);

/// The client of requests from outside the simulation ([`World::send_admin_request`]).
pub(super) const ADMIN_CLIENT: SimClientId = SimClientId(u32::MAX);
/// The connection of requests from outside.
pub(super) const ADMIN_CONNECTION: ConnectionId = ConnectionId(0);
/// How long a request from outside is in flight, in nanoseconds.
const ADMIN_DELAY_NS: u64 = 100_000;
/// How long it takes to refuse a connection, in nanoseconds.
const CONNECTION_REFUSED_NS: u64 = 100_000;
/// How late a request is that arrives after its client has repeated it, in milliseconds.
const LATE_MS_MIN: u64 = 1_500;
const LATE_MS_MAX: u64 = 4_000;
/// Consumers have read new records within this time, in milliseconds.
const READ_AFTER_MS: u64 = 500;
/// The version of ApiVersions that all brokers support.
const API_VERSIONS_VERSION: i16 = 0;

/// A client's request in flight to a simulated broker.
#[derive(Debug, Clone)]
pub struct InFlightSimRequest {
    client: SimClientId,
    connection: ConnectionId,
    broker: BrokerId,
    /// The broker's start that the connection was opened to.
    incarnation: u32,
    attempt: u64,
    version: i16,
    request: Request,
}

impl InFlightSimRequest {
    pub(super) fn broker(&self) -> BrokerId {
        self.broker
    }

    pub(super) fn message_key(&self) -> InFlightMessageKey {
        InFlightMessageKey::Client(self.connection, self.attempt, RpcDirection::Request)
    }

    /// Its data for the ring of messages.
    pub(super) fn fields_for_capture(
        &self,
    ) -> (SimClientId, BrokerId, InFlightMessageKey, RequestHeader, &Request) {
        let api = self.request.api();
        let version = self.version;
        let correlation_id = to_correlation_id(self.attempt);
        let header =
            RequestHeader { api, version, correlation_id, client_id: None, client_host: None };
        (self.client, self.broker, self.message_key(), header, &self.request)
    }
}

impl World {
    /// Adds a client, which begins at once.
    pub(crate) fn add_client(&mut self, client: SimClient) {
        let id = client.id();
        self.clients.insert(id, client);
        self.schedule(self.now, ScheduledSimEvent::ClientPoll { client: id });
    }

    /// Ends a client's process, and closes its connections.
    pub(crate) fn remove_client(&mut self, id: SimClientId) -> Option<SimClient> {
        let mut client = self.clients.remove(&id)?;
        self.deferred.remove(&id);
        self.close_client_connections(&mut client);
        Some(client)
    }

    /// The id for a new client.
    pub(crate) fn next_client_id(&self) -> SimClientId {
        self.clients.keys().next_back().map_or(SimClientId(0), |last| SimClientId(last.0 + 1))
    }

    /// Schedules a poll of a client at once, after a command has changed it.
    pub(crate) fn poll_client_soon(&mut self, id: SimClientId) {
        self.schedule(self.now, ScheduledSimEvent::ClientPoll { client: id });
    }

    /// Pauses a client's process; messages to it wait.
    pub(crate) fn pause_client(&mut self, id: SimClientId) {
        if let Some(client) = self.clients.get_mut(&id) {
            client.is_paused = true;
        }
    }

    /// Resumes a client's process, which gets the messages that waited.
    pub(crate) fn resume_client(&mut self, id: SimClientId) {
        let Some(client) = self.clients.get_mut(&id) else { return };
        client.is_paused = false;
        client.planned_wake = None;
        for event in self.deferred.remove(&id).unwrap_or_default() {
            self.schedule(self.now, event);
        }
        self.schedule(self.now, ScheduledSimEvent::ClientPoll { client: id });
    }

    /// Whether records are still on their way, or have arrived so recently that consumers may lack
    /// them. Records that a client has given up, or that need no response, can arrive after its
    /// end.
    pub(crate) fn has_recent_writes(&self) -> bool {
        let writes = |event: &ScheduledSimEvent| match event {
            ScheduledSimEvent::Request(sent) => matches!(sent.request, Request::Produce(_)),
            _ => false,
        };
        let stopped = self.stalled_messages.iter().map(|(_, _, event)| event);
        self.now < self.last_write_at.plus_millis(READ_AFTER_MS)
            || self.queue.values().chain(stopped).any(writes)
    }

    /// Makes members leave their groups for good. Returns whether there were any.
    pub(crate) fn stop_group_members(&mut self) -> bool {
        let mut retired = Vec::new();
        for client in self.clients.values_mut().filter(|client| client.is_staying_in_group()) {
            client.leave_permanently();
            retired.push(client.id());
        }

        for client in &retired {
            self.schedule(self.now, ScheduledSimEvent::ClientPoll { client: *client });
        }
        !retired.is_empty()
    }

    /// Returns whether the event's client runs. If the client is paused, this defers the event.
    pub(super) fn admit_or_defer_client_event(&mut self, event: &ScheduledSimEvent) -> bool {
        let Some(client) = event.target_client().and_then(|id| self.clients.get_mut(&id)) else {
            return true;
        };
        if client.is_paused {
            self.deferred.entry(client.id()).or_default().push(event.clone());
        }
        !client.is_paused
    }

    /// A request arrives at its broker. It waits if its connection is muted, is refused if the
    /// process has ended since the connection was opened, and is lost if a fault drops it.
    pub(super) fn deliver_request(&mut self, sent: InFlightSimRequest) -> SimStepOutcome {
        if let Some(until) = self.muted_until(sent.connection) {
            self.schedule(until, ScheduledSimEvent::Request(Box::new(sent)));
            return SimStepOutcome::default();
        }

        let key = sent.message_key();
        let InFlightSimRequest { client, connection, broker, attempt, .. } = sent;
        let has_listener = self.nodes.get(&broker).is_some_and(|node| {
            !node.config.is_dedicated_controller
                && node.incarnation == sent.incarnation
                && node.power != SimProcessState::Off
        });
        if !has_listener {
            let at = Instant(self.now.0 + CONNECTION_REFUSED_NS);
            self.with_capture_ring(|ring, now| ring.record_dropped(key, now, "no listener"));
            self.schedule(
                at,
                ScheduledSimEvent::Response { client, connection, attempt, response: None },
            );
            return SimStepOutcome::default();
        }

        let label = sent.request.api().name();
        if self.faults.take_drop(broker, false, label) {
            self.trace.add_line(self.now, format_args!("{broker} never gets {label}"));
            self.with_capture_ring(|ring, now| ring.record_dropped(key, now, "dropped"));
            return SimStepOutcome::default();
        }

        self.with_capture_ring(|ring, now| ring.record_delivered(key, now));
        let pool = self.clients.get(&client).map(|client| &client.connections);
        if pool.is_some_and(|pool| pool.has_newer_connection(broker, connection)) {
            *self.counts.entry("clients' requests overtaken").or_default() += 1;
        }
        if matches!(sent.request, Request::Produce(_)) {
            self.last_write_at = self.now;
        }
        self.execute_request(sent)
    }

    /// Passes a request to its broker, with an injected error if one applies, and remembers where
    /// the response has to go.
    fn execute_request(&mut self, sent: InFlightSimRequest) -> SimStepOutcome {
        let InFlightSimRequest {
            client,
            connection,
            broker,
            incarnation,
            attempt,
            version,
            request,
        } = sent;
        let label = request.api().name();

        self.last_token += 1;
        let token = RequestToken(self.last_token);
        let correlation_id = i32::try_from(self.last_token % 1_000_000).expect("six digits");
        let client_id = self.clients.get(&client).and_then(SimClient::client_id).map(str::to_owned);
        let header = RequestHeader {
            api: request.api(),
            version,
            correlation_id,
            client_id,
            client_host: Some(Ipv4Addr::LOCALHOST.into()),
        };
        let request = if self.uses_codec { request_round_trip(&header, &request) } else { request };
        if client != ADMIN_CLIENT {
            self.count_request(broker, RequestKey { connection, token }, &header, &request);
        }

        // Every simulated client is one of this program.
        let producer = AuditedProducer::of_request(&request, connection, true);
        self.pending_requests.insert(
            token,
            SimUnansweredRequest {
                client,
                connection,
                attempt,
                broker,
                header: header.clone(),
                producer,
            },
        );

        let mut error = None;
        if let Some(running) = &self.nodes[&broker].broker {
            let applies = |chosen: &ChosenError| {
                InjectedError::from(chosen).applies_to(running, version, &request)
            };
            let chosen =
                self.faults.take_error((broker, &header), applies, self.now, &mut self.rng);
            error = chosen.as_ref().map(InjectedError::from);
        }

        let input = Input::from_request(RequestKey { connection, token }, header, request, error);
        let outcome = self.step_broker(broker, incarnation, input, label);
        self.record_request_time(broker, connection);
        outcome
    }

    /// Sends a broker's response to its client, unless a fault drops it. Faults of links do not
    /// apply to requests from outside.
    pub(super) fn send_response(&mut self, token: RequestToken, response: Response) {
        let Some(pending) = self.pending_requests.remove(&token) else { return };
        let SimUnansweredRequest { client, connection, attempt, broker, header, producer } =
            pending;
        self.track_deleted_offsets(broker, &response);
        let key =
            self.record_response_sent((client, connection, attempt), broker, &header, &response);

        if self.faults.take_drop(broker, true, header.api.name()) {
            self.with_capture_ring(|ring, now| ring.record_dropped(key, now, "dropped"));
            self.trace.add_line(
                self.now,
                format_args!("{broker} answers {} to nobody", header.api.name()),
            );
            return;
        }

        // Only a response that is sent acknowledges records.
        let repeated = self.audit_response(broker, &response, producer);
        self.count_response(broker, RequestKey { connection, token }, Some(&response), &repeated);
        let response =
            if self.uses_codec { response_round_trip(&header, &response) } else { response };

        let mut at = self.random_arrival_time();
        if let Some(client) = self.clients.get(&client) {
            if client.drops_responses {
                self.with_capture_ring(|ring, now| {
                    ring.record_dropped(key, now, "client hears nothing")
                });
                return;
            }
            at = at + client.delay;
        }

        let bytes = || {
            frame_len(
                codec::encode_response(&header, &response).map(|frame| frame.to_bytes().len()),
            )
        };
        let link = (broker, CLIENTS);
        let at = if client == ADMIN_CLIENT {
            at
        } else {
            self.arrival_time_with_faults(link, at, bytes)
        };
        let is_stopped = client != ADMIN_CLIENT && self.links.faults(link).is_blocked();
        self.with_capture_ring(|ring, _| {
            if is_stopped { ring.record_held(key) } else { ring.set_arrival_time(key, at) }
        });

        let event = ScheduledSimEvent::Response {
            client,
            connection,
            attempt,
            response: Some(Box::new(response)),
        };
        if client == ADMIN_CLIENT {
            self.schedule(at, event)
        } else {
            self.send_over_link(link, at, event)
        }
    }

    /// Drops the requests to a broker whose process has ended. Requests from outside learn it here,
    /// clients by a reset.
    pub(super) fn drop_requests(&mut self, id: BrokerId) {
        let dropped: Vec<RequestToken> = self
            .pending_requests
            .iter()
            .filter(|(_, pending)| pending.broker == id)
            .map(|(token, _)| *token)
            .collect();

        for token in dropped {
            let pending = self.pending_requests.remove(&token).expect("just seen");
            if pending.client == ADMIN_CLIENT {
                let connection = pending.connection;
                let attempt = pending.attempt;
                self.schedule(
                    self.now,
                    ScheduledSimEvent::Response {
                        client: ADMIN_CLIENT,
                        connection,
                        attempt,
                        response: None,
                    },
                );
            }
        }
    }

    /// Resets the clients' connections to a process that ends.
    pub(super) fn reset_client_connections(&mut self, id: BrokerId) {
        let mut reset = Vec::new();
        for client in self.clients.values() {
            let here = client.connections.connections().filter(|(route, _)| route.broker == id);
            reset.extend(here.map(|(_, connection)| (client.id(), connection.id)));
        }
        for (client, connection) in reset {
            self.reset_connection(id, client, connection);
        }
    }

    /// A broker closes a client's connection.
    pub(super) fn close_connection(&mut self, connection: ConnectionId) {
        let owner_of =
            |client: &SimClient| Some((client.id(), client.connections.key_of(connection)?.broker));
        if let Some((client, broker)) = self.clients.values().find_map(owner_of) {
            self.reset_connection(broker, client, connection);
        }
    }

    /// Resets the connections of the clients whose ids match a pattern, at one broker or at all.
    /// Returns their number.
    pub(crate) fn disconnect_clients(&mut self, pattern: &str, broker: Option<BrokerId>) -> usize {
        let mut reset = Vec::new();
        for client in self
            .clients
            .values()
            .filter(|client| matches_id(pattern, client.client_id().unwrap_or("")))
        {
            let open = client
                .connections
                .connections()
                .filter(|(route, _)| broker.is_none_or(|id| id == route.broker));
            reset
                .extend(open.map(|(route, connection)| (route.broker, client.id(), connection.id)));
        }

        for (broker, client, connection) in &reset {
            self.reset_connection(*broker, *client, *connection);
        }
        reset.len()
    }

    /// Notifies a broker that requests of an API fail from now on.
    pub(crate) fn start_injection(
        &mut self,
        broker: BrokerId,
        api: ApiKey,
        error: InjectedError,
    ) -> SimStepOutcome {
        let input = Input::InjectionStarted { api, error };
        self.step_broker(broker, self.nodes[&broker].incarnation, input, "injection starts")
    }

    /// Starts a rebalance of a group at its coordinator, without the evicted members.
    pub(crate) fn force_rebalance(
        &mut self,
        coordinator: BrokerId,
        group: &str,
        evicted: Vec<Arc<str>>,
    ) -> SimStepOutcome {
        let input = Input::Rebalance { group: group.to_owned(), evicted };
        self.step_broker(
            coordinator,
            self.nodes[&coordinator].incarnation,
            input,
            "forced rebalance",
        )
    }

    fn reset_connection(
        &mut self,
        broker: BrokerId,
        client: SimClientId,
        connection: ConnectionId,
    ) {
        let at = self.random_arrival_time();
        let event = ScheduledSimEvent::Response {
            client,
            connection,
            attempt: API_VERSIONS_CALL_ID,
            response: None,
        };
        self.send_over_link((broker, CLIENTS), at, event);
    }

    /// Sends a message between a broker and a client. On a stopped link it waits, as in a TCP
    /// connection.
    fn send_over_link(&mut self, link: Link, at: Instant, event: ScheduledSimEvent) {
        if self.links.faults(link).is_blocked() {
            self.traffic.errors.record_undelivered(link, self.now);
            self.stalled_messages.push((self.now, link, event));
        } else {
            self.schedule(at, event);
        }
    }

    /// When a message arrives over a link with faults that would arrive at `base_arrival` without
    /// them.
    fn arrival_time_with_faults(
        &mut self,
        link: Link,
        base_arrival: Instant,
        bytes: impl FnOnce() -> u64,
    ) -> Instant {
        let bytes = if self.links.faults(link).bytes_per_s.is_some() { bytes() } else { 0 };
        let late = self
            .links
            .reserve_arrival(link, bytes, self.now, &mut self.rng)
            .duration_since(self.now);
        self.traffic.errors.record_transit(link, self.now, self.now + late);
        base_arrival + late
    }

    /// Sends the messages that waited for a link, if it is open again.
    pub(crate) fn send_stalled_messages(&mut self, link: Link) {
        if self.links.faults(link).is_blocked() {
            return;
        }

        self.traffic.errors.record_delivered(link);
        let released: Vec<_> =
            self.stalled_messages.extract_if(.., |(_, stopped, _)| *stopped == link).collect();
        for (_, _, event) in released {
            self.schedule(self.now, event);
        }
    }

    /// When a message between a client and a broker arrives.
    fn random_arrival_time(&mut self) -> Instant {
        Instant(self.now.0 + self.rng.next_between(20, 200) * 1_000)
    }

    /// A response arrives, or the end of a connection.
    pub(super) fn deliver_response(
        &mut self,
        id: SimClientId,
        connection: ConnectionId,
        attempt: u64,
        response: Option<Box<Response>>,
    ) {
        let key = InFlightMessageKey::Client(connection, attempt, RpcDirection::Response);
        self.with_capture_ring(|ring, now| ring.record_delivered(key, now));
        if id == ADMIN_CLIENT {
            self.admin_responses.insert(attempt, (self.now, response.map(|response| *response)));
            return;
        }

        let Some(mut client) = self.clients.remove(&id) else { return };
        // Messages on a connection that the client has closed are ignored.
        if let Some(route) = client.connections.key_of(connection) {
            match response {
                None => self.fail_connection(&mut client, route, "connection reset"),
                Some(response) if attempt == API_VERSIONS_CALL_ID => {
                    for call in client.connections.on_api_versions(route, &response) {
                        self.send_negotiated_request(&mut client, route, call);
                    }
                }
                Some(response) => {
                    let now = self.now;
                    for (call, response) in client.connections.on_response(route, attempt, response)
                    {
                        client.on_result(now, call, ClientRequestResult::Response(response));
                    }
                }
            }
            self.poll_client(&mut client);
        }
        self.clients.insert(id, client);
    }

    /// A client's timer.
    pub(super) fn on_client_timer(&mut self, id: SimClientId) {
        let now = self.now;
        let Some(client) =
            self.clients.get_mut(&id).filter(|client| client.planned_wake == Some(now))
        else {
            return;
        };
        client.planned_wake = None;
        self.poll_client_by_id(id);
    }

    /// Polls the client with this id.
    pub(super) fn poll_client_by_id(&mut self, id: SimClientId) {
        let Some(mut client) = self.clients.remove(&id) else { return };
        self.poll_client(&mut client);
        self.clients.insert(id, client);
    }

    /// Runs a client once: fails its requests that have timed out, gives it work, polls it, sends
    /// its new requests, and plans its next poll. The caller has taken it out of `clients`.
    fn poll_client(&mut self, client: &mut SimClient) {
        let now = self.now;
        let id = client.id();
        while let Some(route) = client.connections.timed_out_connection(now) {
            self.fail_connection(client, route, "no answer in time");
        }

        let is_quiet = self.clients.values().all(|other| other.has_stopped_writing(now));
        let is_source_quiet = self
            .clients
            .values()
            .all(|other| other.is_processor() || other.has_stopped_writing(now));
        let ledger = if client.as_workload().is_some() {
            &mut self.command_ledger
        } else {
            &mut self.ledger
        };
        let mut cx = ClientContext { now, wall: wall_time(now), is_quiet, is_source_quiet, ledger };

        let sent_bytes = super::memory_limit::load_bytes(client);
        client.feed_client(&cx);
        let output = client
            .state_machine_mut(now)
            .map(|inner| inner.poll(now.as_millis()))
            .unwrap_or_default();
        let trace = &mut self.trace;
        client.collect_results(&mut cx, &mut |line| {
            trace.add_line(now, format_args!("client {} {line}", id.0))
        });

        self.forget_compacted_records();
        self.stop_load_if_full(client, sent_bytes);
        if let Some(pause) = client.take_stall_duration() {
            client.is_paused = true;
            self.schedule(now + pause, ScheduledSimEvent::ClientResume { client: id });
        }

        client.connections.add_addresses(output.addresses);
        let mut has_failed = false;
        for call in output.requests {
            has_failed |= !self.send_or_queue_request(client, call);
        }
        // Unsent requests keep the connections open, also those without a response.
        if client.state_machine_mut(now).is_none()
            && !client.connections.has_calls_awaiting_versions()
        {
            self.close_client_connections(client);
        }

        let requested_wake =
            output.wake_at_ms.map(|at_ms| Instant::from_millis(at_ms.max(now.as_millis() + 1)));
        let retry = has_failed.then(|| now.plus_millis(1));
        let wakes = [
            requested_wake,
            retry,
            client.connections.next_deadline(),
            client.next_wake().filter(|at| *at > now),
        ];
        self.schedule_client_wake(client, wakes.into_iter().flatten().min());
    }

    fn schedule_client_wake(&mut self, client: &mut SimClient, at: Option<Instant>) {
        let Some(at) = at.filter(|at| client.planned_wake.is_none_or(|planned| *at < planned))
        else {
            return;
        };
        client.planned_wake = Some(at);
        self.schedule(at, ScheduledSimEvent::ClientWake { client: client.id() });
    }

    /// Sends a call, or lets it wait for its connection. Returns false if it has failed at once.
    fn send_or_queue_request(
        &mut self,
        client: &mut SimClient,
        call: OutgoingClientRequest,
    ) -> bool {
        let now = self.now;
        let route = client
            .connections
            .connection_key_for_request(call.to, client.is_producer_request_id(call.id));
        let Some(route) = route.filter(|route| self.nodes.contains_key(&route.broker)) else {
            if route.is_some() {
                // Nothing listens at the address of a removed broker.
                client.connections.on_connect_failed();
            }
            fail_call(client, now, call.id, "the address is not known");
            return false;
        };

        if client.connections.connection(route).is_none() {
            if self.faults.is_cert_expired(route.broker) {
                let name = client.client_id().unwrap_or(kafkarium_view::UNNAMED_CLIENT);
                self.traffic.errors.record_failed_handshake(
                    name,
                    route.broker,
                    CERTIFICATE_EXPIRED,
                    now,
                );
                let reason = format!("broker {}: its certificate has expired", route.broker);
                client.connections.on_connect_failed();
                fail_call(client, now, call.id, &reason);
                return false;
            }
            self.open_connection(client, route);
        }

        if client.connections.enqueue_request(now, route, &call) {
            return self.send_negotiated_request(client, route, call);
        }
        true
    }

    /// Opens a connection, and sends ApiVersions on it. Above the connection quota, the broker
    /// closes it after a delay instead.
    fn open_connection(&mut self, client: &mut SimClient, route: SimConnectionKey) {
        self.connections += 1;
        let id = ConnectionId(self.connections);
        let incarnation = self.nodes[&route.broker].incarnation;
        client.connections.insert(route, SimConnection::new(id, incarnation));

        if let Some(held_ms) = self.throttle_new_connection(route.broker) {
            let closed = ScheduledSimEvent::Response {
                client: client.id(),
                connection: id,
                attempt: API_VERSIONS_CALL_ID,
                response: None,
            };
            self.schedule(self.now.plus_millis(held_ms), closed);
        } else {
            let request = Request::ApiVersions(ApiVersionsRequest::default());
            self.send_request(client, route, API_VERSIONS_CALL_ID, API_VERSIONS_VERSION, request);
        }
    }

    /// Sends a call in the version that both sides support; false if there is none.
    fn send_negotiated_request(
        &mut self,
        client: &mut SimClient,
        route: SimConnectionKey,
        call: OutgoingClientRequest,
    ) -> bool {
        let id = call.id;
        let api = call.request.api();
        let connection = client.connections.connection(route);
        let Some((version, request)) = connection.and_then(|open| open.negotiate(call)) else {
            client.connections.cancel_request(route, id);
            fail_call(client, self.now, id, &format!("{} is not served", api.name()));
            return false;
        };

        self.send_request(client, route, id, version, request);
        true
    }

    /// Plans the arrival of a request, after the delays of its link and after the earlier requests
    /// on its connection.
    fn send_request(
        &mut self,
        client: &mut SimClient,
        route: SimConnectionKey,
        attempt: u64,
        version: i16,
        request: Request,
    ) {
        let link = (CLIENTS, route.broker);
        let header = RequestHeader {
            api: request.api(),
            version,
            correlation_id: 0,
            client_id: None,
            client_host: None,
        };
        let bytes = || {
            frame_len(codec::encode_request(&header, &request).map(|frame| frame.to_bytes().len()))
        };

        let is_end = matches!(request, Request::EndTxn(_)) && self.late_ends_one_in > 0;
        let is_late = is_end && self.rng.chance(1, self.late_ends_one_in);
        let late_ms = if is_late { self.rng.next_between(LATE_MS_MIN, LATE_MS_MAX) } else { 0 };
        let base_arrival = self.random_arrival_time().plus_millis(late_ms) + client.delay;
        let base_arrival = self.arrival_time_with_faults(link, base_arrival, bytes);

        let id = client.id();
        let connection =
            client.connections.connection(route).expect("a connection that was opened");
        let at = connection.schedule_arrival(base_arrival);
        let incarnation = connection.incarnation;
        let sent = InFlightSimRequest {
            client: id,
            connection: connection.id,
            broker: route.broker,
            incarnation,
            attempt,
            version,
            request,
        };

        let arrives = if self.links.faults(link).is_blocked() { None } else { Some(at) };
        self.record_request_sent(client.client_id(), &sent, arrives);
        self.send_over_link(link, at, ScheduledSimEvent::Request(Box::new(sent)));
    }

    /// Closes a connection: every call on it fails.
    fn fail_connection(&mut self, client: &mut SimClient, route: SimConnectionKey, reason: &str) {
        let now = self.now;
        let Some((mut connection, calls)) = client.connections.close(route) else { return };
        client.on_disconnect(now, route.broker);
        if !calls.is_empty() {
            self.record_client_failure(client.id());
        }
        for call in calls {
            fail_call(client, now, call, reason);
        }

        // The broker notices it after all earlier messages.
        let at = connection.schedule_arrival(Instant(now.0 + CONNECTION_REFUSED_NS) + client.delay);
        let incarnation = connection.incarnation;
        let connection = connection.id;
        self.send_over_link(
            (CLIENTS, route.broker),
            at,
            ScheduledSimEvent::Disconnected { broker: route.broker, incarnation, connection },
        );
    }

    /// Records that a client has to retry: many at once are a storm.
    fn record_client_failure(&mut self, client: SimClientId) {
        let now = self.now;
        self.recent_failures
            .retain(|(at, other)| now.duration_since(*at) < STORM_WINDOW && *other != client);
        self.recent_failures.push((now, client));
        if self.recent_failures.len() < STORM_CLIENTS_MIN {
            return;
        }
        // A storm that continues counts once.
        if self.storm_at.is_none_or(|at| now.duration_since(at) >= STORM_GAP) {
            *self.counts.entry("retry storms").or_default() += 1;
        }
        self.storm_at = Some(now);
    }

    fn close_client_connections(&mut self, client: &mut SimClient) {
        let open: Vec<SimConnectionKey> =
            client.connections.connections().map(|(route, _)| route).collect();
        for route in open {
            self.fail_connection(client, route, "the client has ended");
        }
    }

    /// Sends a broker a request from outside. [`World::take_admin_response`] returns the response.
    pub fn send_admin_request(&mut self, broker: BrokerId, request: Request) -> u64 {
        self.last_admin_request += 1;
        let version = newest_version(&request);
        let at = Instant(self.now.0 + ADMIN_DELAY_NS);
        let incarnation = self.nodes.get(&broker).map_or(0, |node| node.incarnation);
        let connection = ADMIN_CONNECTION;
        let attempt = self.last_admin_request;

        let sent = InFlightSimRequest {
            client: ADMIN_CLIENT,
            connection,
            broker,
            incarnation,
            attempt,
            version,
            request,
        };
        self.record_request_sent(None, &sent, Some(at));
        self.schedule(at, ScheduledSimEvent::Request(Box::new(sent)));
        attempt
    }

    /// The response to [`World::send_admin_request`]; `Some(None)` if the connection was closed
    /// instead.
    pub fn take_admin_response(&mut self, request_id: u64) -> Option<Option<Response>> {
        self.admin_responses.remove(&request_id).map(|(_, response)| response)
    }
}

/// Ends a client's call with the error of a failed connection.
fn fail_call(client: &mut SimClient, now: Instant, call: u64, reason: &str) {
    let error = ClientRequestError::connection_failed(reason);
    client.on_result(now, call, ClientRequestResult::Failed(error));
}

/// How many bytes a frame has; 0 if it cannot be encoded.
fn frame_len<E>(length: Result<usize, E>) -> u64 {
    length.ok().and_then(|length| u64::try_from(length).ok()).unwrap_or_default()
}

/// A request after it was encoded and decoded.
fn request_round_trip(header: &RequestHeader, request: &Request) -> Request {
    let frame = codec::encode_request(header, request)
        .expect("the requests of our own clients can be encoded");
    codec::decode_request(frame.to_bytes().slice(4..)).expect("what was written can be read").1
}

/// A response after it was encoded and decoded.
fn response_round_trip(header: &RequestHeader, response: &Response) -> Response {
    let frame = codec::encode_response(header, response)
        .expect("a response can be encoded in the version of its request");
    let frame = frame.to_bytes().slice(4..);
    codec::decode_response(header.api, header.version, frame)
        .expect("what was written can be read")
        .1
}

/// The number of a request on its connection as a correlation id. The simulation's own request
/// numbers depend on all clients.
pub(super) fn to_correlation_id(attempt: u64) -> i32 {
    i32::try_from(attempt % 1_000_000).expect("six digits")
}
