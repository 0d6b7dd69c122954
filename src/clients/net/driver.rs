//! [`TcpClientDriver`]: runs a state machine of `client/` over TCP.
//!
//! There is one connection per broker, and another one to a group's coordinator. If a request times
//! out, its connection is closed, because a broker that is cut off sends no error. A response that
//! arrives slowly does not time out. At the start, an address that does not answer delays the
//! others by one second.

use crate::address::BrokerAddress;
use crate::config::{self, ConnectionConfig};
use crate::connection::{
    self, ApiVersionRanges, ClientTransportEvent, ConnectionActivityTracker, ConnectionCloseReason,
    ConnectionReceiveActivity, ConnectionSetupStep, ConnectionTarget, UnsentClientRequest,
};
use crate::connection_pool::ConnectionLease;
use crate::stall::{self, STALL_TIMEOUT, StallDetector};
use crate::zookeeper::{self, ZooKeeperBroker};
use crate::zookeeper_sender;
use kafkarium_client::address_rotation::AddressRotation;
use kafkarium_client::{
    Client, ClientRequestError, ClientRequestErrorKind, ClientRequestResult, DestinationBroker,
    OutgoingClientRequest,
};
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::codec::Request;
use kafkarium_protocol::ids::BrokerId;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::Instant;

/// How long the last requests may take to be written before the connections close.
const WRITE_TIMEOUT: Duration = Duration::from_secs(5);
/// The pause after a broker refused our credentials: accounts are locked after a few wrong
/// passwords.
const AUTH_FAILURE_BACKOFF: Duration = Duration::from_secs(10);
/// How often a driver that reports stalls looks for a broker that does not answer.
const STALL_CHECK_INTERVAL: Duration = Duration::from_millis(250);

struct ClientConnectionTaskHandle {
    connection_id: u64,
    requests: mpsc::UnboundedSender<UnsentClientRequest>,
    in_flight: VecDeque<u64>,
    task: tokio::task::JoinHandle<()>,
    activity: Arc<ConnectionReceiveActivity>,
    /// The address and the API versions of its broker, once requests can be written.
    opened: Option<(BrokerAddress, ApiVersionRanges)>,
    /// Whether the connection goes to the pool when its task is dropped.
    is_released: Arc<AtomicBool>,
}

/// The timeout of a request.
struct RequestDeadline {
    at: Instant,
    /// How long a broker may be silent.
    timeout: Duration,
    destination: ConnectionTarget,
    api: ApiKey,
    sent_at: Instant,
}

/// A request that is sent through [`zookeeper_sender`]. Its timeout closes no connection.
struct DivertedRequest {
    sent_at: Instant,
    wait_reason: String,
    task: tokio::task::AbortHandle,
}

/// Runs a client state machine against a cluster over TCP.
pub struct TcpClientDriver<M> {
    pub client: M,
    config: Arc<ConnectionConfig>,
    addresses: BTreeMap<BrokerId, BrokerAddress>,
    connections: BTreeMap<ConnectionTarget, ClientConnectionTaskHandle>,
    deadlines: BTreeMap<u64, RequestDeadline>,
    diverted: BTreeMap<u64, DivertedRequest>,
    /// Whether any broker that has answered may use ZooKeeper.
    pub(crate) may_use_zookeeper: bool,
    /// The timeout of requests that can wait for ZooKeeper, in place of the client's own.
    pub zookeeper_timeout: Option<Duration>,
    started_at: Instant,
    pub(crate) rotation: AddressRotation,
    /// The broker that has taken over the connection to the bootstrap server.
    pub(crate) bootstrap_broker: Option<BrokerId>,
    last_connection_id: u64,
    event_receiver: mpsc::UnboundedReceiver<ClientTransportEvent>,
    event_sender: mpsc::UnboundedSender<ClientTransportEvent>,
    last_failure: Option<ClientRequestError>,
    /// Whether the timeout of a request begins only when its connection is open. Each step of the
    /// setup has a timeout of its own.
    pub(crate) waits_for_setup: bool,
    /// No request is sent before this moment, and why.
    auth_backoff: Option<(Instant, ClientRequestError)>,
    /// Bytes that came on connections that have ended.
    received_bytes: u64,
    pub(crate) stall: StallDetector,
    last_step_at: Instant,
    /// Since when steps follow each other without a long pause.
    running_since: Instant,
}

impl<M: Client> TcpClientDriver<M> {
    /// A driver for a cluster with plain text, such as our own: `HOST:PORT`, several separated by
    /// commas. With an invalid address, every request fails.
    pub fn new(client: M, bootstrap: &str, client_id: &str) -> TcpClientDriver<M> {
        let config = ConnectionConfig::plaintext(bootstrap, client_id).unwrap_or_else(|_| {
            ConnectionConfig::from_addresses(
                vec![BrokerAddress { host: bootstrap.to_owned(), port: 0 }],
                client_id,
            )
        });
        TcpClientDriver::from_config(client, config)
    }

    /// A driver with this connection configuration. It does not connect yet.
    pub fn from_config(client: M, config: ConnectionConfig) -> TcpClientDriver<M> {
        let (event_sender, event_receiver) = mpsc::unbounded_channel();
        TcpClientDriver {
            client,
            config: Arc::new(config),
            addresses: BTreeMap::new(),
            connections: BTreeMap::new(),
            deadlines: BTreeMap::new(),
            diverted: BTreeMap::new(),
            may_use_zookeeper: false,
            zookeeper_timeout: None,
            started_at: Instant::now(),
            rotation: AddressRotation::default(),
            bootstrap_broker: None,
            last_connection_id: 0,
            event_receiver,
            event_sender,
            last_failure: None,
            waits_for_setup: false,
            auth_backoff: None,
            received_bytes: 0,
            stall: StallDetector::default(),
            last_step_at: Instant::now(),
            running_since: Instant::now(),
        }
    }

    /// Closes all connections, and begins again with another client. Only the clock continues.
    pub fn restart(&mut self, client: M, config: ConnectionConfig) {
        let started_at = self.started_at;
        *self = TcpClientDriver::from_config(client, config);
        self.started_at = started_at;
    }

    /// The access to the cluster.
    pub fn config(&self) -> &ConnectionConfig {
        &self.config
    }

    /// The client's clock, in milliseconds.
    pub fn now_ms(&self) -> u64 {
        u64::try_from(self.started_at.elapsed().as_millis()).expect("less than 584 million years")
    }

    /// Bytes received from brokers, including those of incomplete responses.
    pub fn received_bytes(&self) -> u64 {
        self.received_bytes
            + self
                .connections
                .values()
                .map(|connection| connection.activity.received_bytes())
                .sum::<u64>()
    }

    /// Bytes received on the connections that are still being set up.
    pub fn setup_bytes(&self) -> u64 {
        let opening = self.connections.values().filter(|connection| connection.opened.is_none());
        opening.map(|connection| connection.activity.received_bytes()).sum()
    }

    /// Whether a login waits for its token.
    pub fn awaits_token(&self) -> bool {
        self.connections.values().any(|connection| connection.activity.awaits_token())
    }

    /// Whether a broker has refused our credentials.
    pub fn is_auth_failed(&self) -> bool {
        self.auth_backoff.is_some()
    }

    /// Closes the connection to a broker, which fails its requests.
    pub(crate) async fn disconnect(&mut self, broker: BrokerId, error: ClientRequestError) {
        self.handle_ready_events().await;
        self.close_connection(&ConnectionTarget::Broker(broker), error);
    }

    /// Handles what has happened on the connections since the last step, without waiting.
    pub(crate) async fn handle_ready_events(&mut self) {
        // The first turn of the runtime polls the sockets, and the second runs their tasks.
        tokio::task::yield_now().await;
        tokio::task::yield_now().await;
        while let Ok(event) = self.event_receiver.try_recv() {
            self.handle_event(event);
        }
    }

    /// Why the last connection failed, for error messages.
    pub fn last_connection_failure(&self) -> Option<&str> {
        self.last_failure.as_ref().map(|error| error.message.as_str())
    }

    /// The same, if it has failed because its broker is in another cluster. No retry solves that.
    pub fn other_cluster_error(&self) -> Option<&ClientRequestError> {
        self.last_failure
            .as_ref()
            .filter(|error| error.kind == ClientRequestErrorKind::OtherCluster)
    }

    /// The last error of a broker or of a connection, for the message of a timeout.
    pub fn last_error(&self) -> Option<&str> {
        self.stall.last_error()
    }

    /// Records why a request has failed, and reports it if the client is stalled.
    pub(crate) fn record_error(&mut self, sent_at: Instant, error: String) {
        let reason = self.stall.on_error(sent_at.max(self.running_since), Instant::now(), error);
        if let Some((on_stall, reason)) = self.config.on_stall.zip(reason) {
            on_stall(reason);
        }
    }

    /// Records the oldest request whose broker has sent nothing for long.
    fn record_missing_response(&mut self) {
        let now = Instant::now();
        // No response is read while the caller blocks, for example on a full pipe.
        if now - self.last_step_at > STALL_TIMEOUT / 2 {
            self.running_since = now;
        }
        self.last_step_at = now;

        let missing = self.deadlines.values().find_map(|request| {
            let activity = Duration::from_millis(
                self.connections.get(&request.destination)?.activity.last_activity_ms(),
            );
            let since = request.sent_at.max(self.running_since).max(self.started_at + activity);
            (now >= since + self.stall.timeout)
                .then(|| (since, self.describe_missing_response(request)))
        });
        let diverted =
            self.diverted.values().find(|request| now >= request.sent_at + self.stall.timeout);
        let diverted = diverted.map(|request| (request.sent_at, request.wait_reason.clone()));
        if let Some((since, error)) = missing.or(diverted) {
            self.record_error(since, error);
        }
    }

    fn describe_missing_response(&self, request: &RequestDeadline) -> String {
        if self.awaits_token() {
            return "the token for the login has not arrived yet".to_owned();
        }

        let peer = match &request.destination {
            ConnectionTarget::Broker(id) | ConnectionTarget::Coordinator(id) => {
                format!("broker {id}")
            }
            ConnectionTarget::Bootstrap(_) => self.config.bootstrap_servers(),
        };
        match request.api {
            ApiKey::JoinGroup => format!(
                "{peer} has not answered JoinGroup: the group may wait for its other members"
            ),
            api => format!("{peer} has not answered {}", api.name()),
        }
    }

    /// Polls the client, then waits for a response, the client's next timer or `limit`. The future
    /// is cancel-safe: no response is lost.
    pub async fn step(&mut self, limit: Duration) {
        self.record_missing_response();
        let limit =
            if self.config.on_stall.is_some() { limit.min(STALL_CHECK_INTERVAL) } else { limit };

        let now_ms = self.now_ms();
        let output = self.client.poll(now_ms);
        for (broker, host, port) in output.addresses {
            self.addresses.insert(broker, BrokerAddress { host, port });
        }
        if let Some(reason) = output.wait_reason {
            self.record_error(Instant::now(), reason);
        }

        let has_requests = !output.requests.is_empty();
        let mut has_failed = false;
        for call in output.requests {
            has_failed |= !self.dispatch_request(call);
        }
        if has_failed {
            // The machine can continue with the error at once.
            tokio::task::yield_now().await;
            return;
        }

        let mut until = Instant::now() + limit;
        if let Some(at_ms) = output.wake_at_ms {
            let earliest_ms = if has_requests { now_ms } else { now_ms + 1 };
            until = until.min(self.started_at + Duration::from_millis(at_ms.max(earliest_ms)));
        }
        if let Some(deadline) = self.deadlines.values().map(|deadline| deadline.at).min() {
            until = until.min(deadline);
        }

        if let Ok(Some(event)) = tokio::time::timeout_at(until, self.event_receiver.recv()).await {
            self.handle_event(event);
            while let Ok(event) = self.event_receiver.try_recv() {
                self.handle_event(event);
            }
        }
        self.expire_requests();
    }

    /// Closes each connection once its requests are written, or after a few seconds: requests
    /// without a response would be lost otherwise.
    pub async fn flush_and_close(&mut self) {
        let until = Instant::now() + WRITE_TIMEOUT;
        for connection in std::mem::take(&mut self.connections).into_values() {
            drop(connection.requests);
            let task = connection.task.abort_handle();
            if tokio::time::timeout_at(until, connection.task).await.is_err() {
                task.abort();
            }
        }
    }

    fn resolve_target(&mut self, to: DestinationBroker) -> ConnectionTarget {
        match to {
            DestinationBroker::Broker(broker) => {
                self.reuse_bootstrap_connection(broker);
                ConnectionTarget::Broker(broker)
            }
            DestinationBroker::Coordinator(broker) => ConnectionTarget::Coordinator(broker),
            DestinationBroker::Any => {
                let bootstrap_count = self.config.addresses.len();
                let index = self.rotation.next_index(bootstrap_count + self.addresses.len());
                let known = index
                    .checked_sub(bootstrap_count)
                    .and_then(|index| self.addresses.keys().nth(index));
                known.map_or(ConnectionTarget::Bootstrap(index), |broker| {
                    ConnectionTarget::Broker(*broker)
                })
            }
        }
    }

    /// Makes an idle connection to a bootstrap server that of a broker with the same address. Only
    /// clients with a pool do so, because the others run long enough to need both.
    fn reuse_bootstrap_connection(&mut self, broker: BrokerId) {
        let target = ConnectionTarget::Broker(broker);
        if self.config.pool.is_none() || self.connections.contains_key(&target) {
            return;
        }

        let Some(entry) = self.connections.last_entry() else { return };
        let Some((address, versions)) = &entry.get().opened else { return };
        if matches!(entry.key(), ConnectionTarget::Bootstrap(_))
            && entry.get().in_flight.is_empty()
            && self.addresses.get(&broker) == Some(address)
        {
            self.client.on_api_versions(broker, versions);
            let connection = entry.remove();
            self.connections.insert(target, connection);
            self.bootstrap_broker = Some(broker);
        }
    }

    /// Ends the tasks of the idle connections, and leaves these in the pool once the runtime has
    /// dropped the tasks.
    pub(crate) fn release_connections(&mut self) {
        self.connections.retain(|_, connection| {
            let is_idle = connection.in_flight.is_empty();
            if is_idle {
                connection.is_released.store(true, Ordering::Release);
                connection.task.abort();
            }
            !is_idle
        });
    }

    /// Sends a call. False if it has failed at once.
    fn dispatch_request(&mut self, call: OutgoingClientRequest) -> bool {
        if let Some((_, error)) =
            self.auth_backoff.as_ref().filter(|(until, _)| Instant::now() < *until)
        {
            self.fail_request(call.id, error.clone());
            return false;
        }
        if self.config.is_read_only && config::is_mutating_request(&call.request) {
            let api = call.request.api().name();
            let message = format!("the cluster is read-only in clusters.toml: {api} was not sent");
            self.fail_request(
                call.id,
                ClientRequestError::new(ClientRequestErrorKind::ReadOnly, message),
            );
            return false;
        }

        let destination = self.resolve_target(call.to);
        if !self.connections.contains_key(&destination) {
            let addresses: Vec<BrokerAddress> = match &destination {
                ConnectionTarget::Broker(broker) | ConnectionTarget::Coordinator(broker) => {
                    self.addresses.get(broker).cloned().into_iter().collect()
                }
                ConnectionTarget::Bootstrap(first) => {
                    let bootstrap = self.config.addresses.iter();
                    bootstrap.clone().skip(*first).chain(bootstrap.take(*first)).cloned().collect()
                }
            };
            if addresses.is_empty() {
                self.fail_request(
                    call.id,
                    ClientRequestError::connection_failed(format!(
                        "the address of {destination} is unknown"
                    )),
                );
                return false;
            }
            self.connect(destination.clone(), addresses);
        }

        let connection = self.connections.get_mut(&destination).expect("just opened");
        connection.in_flight.push_back(call.id);
        let timeout = Duration::from_millis(call.timeout_ms);
        let sent_at = Instant::now();
        let api = call.request.api();
        self.deadlines.insert(
            call.id,
            RequestDeadline { at: sent_at + timeout, timeout, destination, api, sent_at },
        );

        let queued = UnsentClientRequest {
            call: call.id,
            request: call.request,
            expects_response: call.expects_response,
        };
        // A connection that has just closed reports this in its own message.
        let _ = connection.requests.send(queued);
        true
    }

    /// Starts the task of a connection to the first reachable address. Requests can be queued at
    /// once, and the task reports the opening and the end as events.
    fn connect(&mut self, destination: ConnectionTarget, addresses: Vec<BrokerAddress>) {
        self.last_connection_id += 1;
        let connection_id = self.last_connection_id;
        let (requests, receiver) = mpsc::unbounded_channel();
        let event_sender = self.event_sender.clone();
        let config = Arc::clone(&self.config);
        let at = destination.clone();
        let tracker =
            ConnectionActivityTracker { activity: Arc::default(), started_at: self.started_at };
        let activity = Arc::clone(&tracker.activity);
        let is_released = Arc::<AtomicBool>::default();
        let is_lease_released = Arc::clone(&is_released);

        let task = tokio::spawn(async move {
            let (address, opened) =
                connection::open_first_reachable(addresses, &config, &tracker).await;
            let ended = match opened {
                Ok(opened) => {
                    let _ = event_sender.send(ClientTransportEvent::Opened {
                        destination: at,
                        address: address.clone(),
                        versions: opened.versions.clone(),
                    });
                    let mut lease = ConnectionLease {
                        pool: config.pool.clone(),
                        address: address.clone(),
                        connection: None,
                        is_released: is_lease_released,
                    };
                    connection::run_connection(
                        lease.connection.insert(opened),
                        &address,
                        &config,
                        receiver,
                        &event_sender,
                        tracker,
                    )
                    .await
                }
                Err(error) => Err(error),
            };

            let was_open = ended
                .as_ref()
                .err()
                .is_none_or(|error| error.step == ConnectionSetupStep::Requests);
            let error = match ended {
                Ok(()) => ClientRequestError::connection_failed(format!(
                    "{address}: the connection has ended"
                )),
                Err(error) => {
                    let kind = match error.kind {
                        ConnectionCloseReason::AuthFailed => ClientRequestErrorKind::Authentication,
                        ConnectionCloseReason::NoToken => ClientRequestErrorKind::NoToken,
                        ConnectionCloseReason::OtherCluster => ClientRequestErrorKind::OtherCluster,
                        ConnectionCloseReason::Refused => ClientRequestErrorKind::ConnectionRefused,
                        _ => ClientRequestErrorKind::Connection,
                    };
                    ClientRequestError::new(kind, format!("{address}: {error}"))
                }
            };
            let _ =
                event_sender.send(ClientTransportEvent::Closed { connection_id, error, was_open });
        });

        self.connections.insert(
            destination,
            ClientConnectionTaskHandle {
                connection_id,
                requests,
                in_flight: VecDeque::new(),
                task,
                activity,
                opened: None,
                is_released,
            },
        );
    }

    /// Takes a request from its connection, and sends it on the one for ZooKeeper's requests.
    fn divert_request(&mut self, call: u64, request: Request, broker: ZooKeeperBroker) {
        let Some(deadline) = self.deadlines.remove(&call) else { return };
        if let Some(connection) = self.connections.get_mut(&deadline.destination) {
            connection.in_flight.retain(|waiting| *waiting != call);
        }

        let api = deadline.api.name();
        let wait_reason =
            format!("{} has not answered {api}: ZooKeeper may be down", broker.address);
        let timed_out = ClientRequestError::connection_failed(&wait_reason);
        let timeout = self.zookeeper_timeout.unwrap_or(deadline.timeout);
        let config = Arc::clone(&self.config);
        let events = self.event_sender.clone();
        let task = tokio::spawn(async move {
            let response = zookeeper_sender::send(&config, &broker, request);
            let result = tokio::time::timeout(timeout, response).await;
            let mut result = result.unwrap_or(ClientRequestResult::Failed(timed_out));
            if let ClientRequestResult::Failed(error) = &mut result
                && error.may_have_arrived
            {
                error.is_retriable = false;
                error.may_wait_for_zookeeper = true;
            }
            let _ = events.send(ClientTransportEvent::Completed { call, result });
        });

        let task = task.abort_handle();
        self.diverted
            .insert(call, DivertedRequest { sent_at: deadline.sent_at, wait_reason, task });
    }

    /// Applies what the task of a connection reports, and passes results on to the client.
    fn handle_event(&mut self, event: ClientTransportEvent) {
        match event {
            ClientTransportEvent::Opened { destination, address, versions } => {
                self.may_use_zookeeper |= zookeeper::may_use_zookeeper(&versions);
                if let Some(connection) = self.connections.get_mut(&destination) {
                    connection.opened = Some((address, versions.clone()));
                }
                if let ConnectionTarget::Broker(broker) = destination {
                    self.client.on_api_versions(broker, &versions);
                }
            }
            ClientTransportEvent::Diverted { call, request, broker } => {
                self.divert_request(call, *request, broker)
            }
            ClientTransportEvent::Completed { call, result } => self.complete_request(call, result),
            ClientTransportEvent::Closed { connection_id, error, was_open } => {
                if error.kind == ClientRequestErrorKind::Authentication {
                    self.auth_backoff =
                        Some((Instant::now() + AUTH_FAILURE_BACKOFF, error.clone()));
                }

                // A newer connection to the same destination stays open.
                let closed =
                    self.connections.iter().find(|(_, one)| one.connection_id == connection_id);
                if let Some(destination) = closed.map(|(destination, _)| destination.clone()) {
                    let error = ClientRequestError { may_have_arrived: was_open, ..error };
                    self.close_connection(&destination, error);
                }
            }
        }
    }

    /// Passes the result of a request to the client, unless the request has already ended.
    fn complete_request(&mut self, call: u64, result: ClientRequestResult) {
        let was_diverted = self.diverted.remove(&call).is_some();
        if was_diverted {
            self.client.on_result(self.now_ms(), call, result);
            return;
        }

        self.auth_backoff = None;
        let Some(RequestDeadline { destination, sent_at, .. }) = self.deadlines.remove(&call)
        else {
            return;
        };
        if let ClientRequestResult::Response(response) = &result
            && let Some(error) = stall::describe_error(response)
        {
            self.record_error(sent_at, error);
        }

        if let Some(connection) = self.connections.get_mut(&destination) {
            connection.in_flight.retain(|waiting| *waiting != call);
        }
        self.client.on_result(self.now_ms(), call, result);
    }

    fn close_connection(&mut self, destination: &ConnectionTarget, error: ClientRequestError) {
        let Some(connection) = self.connections.remove(destination) else { return };
        connection.task.abort();
        let may_have_arrived = error.may_have_arrived && connection.opened.is_some();
        let error = ClientRequestError { may_have_arrived, ..error };
        self.received_bytes += connection.activity.received_bytes();
        self.rotation.on_connection_closed();
        if let ConnectionTarget::Broker(broker) = destination {
            self.client.on_disconnect(*broker);
        }
        for call in connection.in_flight {
            self.fail_request(call, error.clone());
        }
        self.last_failure = Some(error);
    }

    fn fail_request(&mut self, call: u64, error: ClientRequestError) {
        let sent_at =
            self.deadlines.remove(&call).map_or_else(Instant::now, |request| request.sent_at);
        self.record_error(sent_at, error.message.clone());
        let now_ms = self.now_ms();
        self.client.on_result(now_ms, call, ClientRequestResult::Failed(error));
    }

    fn expire_requests(&mut self) {
        let now = Instant::now();
        let now_ms = self.now_ms();
        let mut expired = Vec::new();
        // A deadline counts from the last byte that the broker sent, so a slow response does not
        // time out.
        for deadline in self.deadlines.values_mut().filter(|deadline| deadline.at <= now) {
            let last_activity_ms = match self.connections.get(&deadline.destination) {
                // The source of tokens has a timeout of its own.
                Some(connection) if connection.activity.awaits_token() => now_ms,
                Some(connection) if self.waits_for_setup && connection.opened.is_none() => now_ms,
                Some(connection) => connection.activity.last_activity_ms(),
                None => 0,
            };
            deadline.at =
                self.started_at + Duration::from_millis(last_activity_ms) + deadline.timeout;
            if deadline.at <= now {
                expired.push(deadline.destination.clone());
            }
        }

        for destination in expired {
            self.close_connection(
                &destination,
                ClientRequestError::connection_failed("no answer in time"),
            );
        }
    }
}

impl<M> Drop for TcpClientDriver<M> {
    fn drop(&mut self) {
        for connection in self.connections.values() {
            connection.task.abort();
        }
        for request in self.diverted.values() {
            request.task.abort();
        }
    }
}
