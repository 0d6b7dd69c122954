//! [`Transport`] over TCP, for any Kafka-compatible cluster.
//!
//! Invariants: a request that changes something is sent once. A request that only reads is repeated
//! until a broker answers or the timeout has passed. A broker is addressed by its id only if its
//! address is known.
//!
//! Not here: connections (`driver`).

use crate::config::ConnectionConfig;
use crate::{TcpClientDriver, scram_users, wall_ms};
use kafkarium_admin::{AdminError, Transport, permissions};
use kafkarium_client::metadata::ClientMetadataCache;
use kafkarium_client::sasl::NewScramCredential;
use kafkarium_client::{
    Client, ClientRequestError, ClientRequestErrorKind, ClientRequestResult,
    ClientStateMachineOutput, DestinationBroker, OutgoingClientRequest,
};
use kafkarium_command::{Reply, ScramUserCommand};
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::num::NonZeroU32;
use std::time::{Duration, Instant};
use tokio::runtime::Runtime;

/// The timeout of a response, in milliseconds.
const REQUEST_TIMEOUT_MS: u64 = 15_000;
/// Pause before a request is repeated, in milliseconds.
const RETRY_BACKOFF_MS: u64 = 100;
/// Pause before a change is sent to another controller.
const CONTROLLER_BACKOFF: Duration = Duration::from_millis(250);
/// How long one command may repeat requests.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(10);
/// How long one command may wait for a quota: `default.api.timeout.ms` of Kafka's admin client.
const QUOTA_TIMEOUT: Duration = Duration::from_secs(60);
/// How long the first request is repeated.
const BOOTSTRAP_TIMEOUT: Duration = Duration::from_millis(1_500);
/// The timeout of a response that the command can do without, in milliseconds, and how long it is
/// repeated.
const BEST_EFFORT_TIMEOUT_MS: u64 = 4_000;
const BEST_EFFORT_RETRY_TIME: Duration = Duration::from_millis(1_000);
/// The timeout of a request that goes to several brokers, in milliseconds.
const BROADCAST_TIMEOUT_MS: u64 = 2_000;
/// The least time for a single request.
const RETRY_TIME_MIN: Duration = Duration::from_secs(3);
/// Why a transport without the permission to change the cluster does not change a user.
const READ_ONLY_SCRAM_ERROR: &str = "read-only: AlterUserScramCredentials is not sent";

/// A request for several brokers, which is sent once to each.
#[derive(Default)]
struct Broadcast {
    unsent: Vec<(BrokerId, Request)>,
    in_flight: BTreeMap<u64, BrokerId>,
    responses: Vec<(BrokerId, Response)>,
}

/// One request at a time, as a state machine for the driver.
#[derive(Default)]
struct SequentialRequestClient {
    pending: Option<(DestinationBroker, Request)>,
    request_id: u64,
    is_in_flight: bool,
    retry_until_ms: u64,
    /// The timeout of the response.
    timeout_ms: u64,
    not_before_ms: u64,
    outcome: Option<Result<Response, ClientRequestError>>,
    addresses: Vec<(BrokerId, String, u16)>,
    known_brokers: BTreeSet<BrokerId>,
    controller: Option<BrokerId>,
    broadcast: Broadcast,
}

impl SequentialRequestClient {
    /// Notes the addresses in a Metadata response.
    fn learn_brokers(&mut self, response: &Response) {
        let found = ClientMetadataCache::default().update(response);
        self.known_brokers.extend(found.iter().map(|(broker, ..)| *broker));
        self.addresses.extend(found);
    }
}

impl Client for SequentialRequestClient {
    /// Sends the requests of a broadcast, and the pending request unless it is in flight or waits
    /// for a retry.
    fn poll(&mut self, now_ms: u64) -> ClientStateMachineOutput {
        let mut output = ClientStateMachineOutput {
            addresses: std::mem::take(&mut self.addresses),
            ..ClientStateMachineOutput::default()
        };
        for (broker, request) in self.broadcast.unsent.drain(..) {
            self.request_id += 1;
            self.broadcast.in_flight.insert(self.request_id, broker);
            output.requests.push(OutgoingClientRequest {
                id: self.request_id,
                to: DestinationBroker::Broker(broker),
                request,
                timeout_ms: BROADCAST_TIMEOUT_MS,
                expects_response: true,
            });
        }

        if self.is_in_flight {
            return output;
        }
        let Some((to, request)) = &self.pending else { return output };
        if now_ms < self.not_before_ms {
            output.wake_at_ms = Some(self.not_before_ms);
            return output;
        }

        self.request_id += 1;
        self.is_in_flight = true;
        let request = request.clone();
        output.requests.push(OutgoingClientRequest {
            id: self.request_id,
            to: *to,
            request,
            timeout_ms: self.timeout_ms,
            expects_response: true,
        });
        output
    }

    /// Collects a response to a broadcast, or ends the pending request. A failed request stays
    /// pending for a retry while there is time, unless it has reached another cluster.
    fn on_result(&mut self, now_ms: u64, call: u64, result: ClientRequestResult) {
        if let Some(broker) = self.broadcast.in_flight.remove(&call) {
            if let ClientRequestResult::Response(response) = result {
                // The brokers may know one that the first has not listed.
                self.learn_brokers(&response);
                self.broadcast.responses.push((broker, *response));
            }
            return;
        }
        if call != self.request_id {
            return;
        }

        self.is_in_flight = false;
        match result {
            ClientRequestResult::Response(response) => {
                self.learn_brokers(&response);
                if let Response::Metadata(metadata) = &*response {
                    self.controller = Some(BrokerId(metadata.controller_id.0))
                        .filter(|id| self.known_brokers.contains(id));
                }
                self.pending = None;
                self.outcome = Some(Ok(*response));
            }
            ClientRequestResult::Failed(error)
                if now_ms < self.retry_until_ms
                    && error.kind != ClientRequestErrorKind::OtherCluster =>
            {
                self.not_before_ms = now_ms + RETRY_BACKOFF_MS
            }
            ClientRequestResult::Failed(reason) => {
                self.pending = None;
                self.outcome = Some(Err(reason));
            }
        }
    }
}

/// Whether a request changes nothing, so that it can be repeated.
fn is_read_only_api(api: ApiKey) -> bool {
    matches!(
        api,
        ApiKey::Metadata
            | ApiKey::ListOffsets
            | ApiKey::DescribeConfigs
            | ApiKey::DescribeLogDirs
            | ApiKey::DescribeQuorum
            | ApiKey::DescribeCluster
            | ApiKey::ListPartitionReassignments
            | ApiKey::DescribeAcls
            | ApiKey::DescribeUserScramCredentials
            | ApiKey::DescribeClientQuotas
    )
}

/// How long to wait before a request is repeated, if `controller_mutation_rate` has refused all of
/// its topics (KIP-599).
fn mutation_throttle_time(response: &Response) -> Option<Duration> {
    let (error_codes, throttle_time_ms): (Vec<i16>, i32) = match response {
        Response::CreateTopics(body) => {
            (body.topics.iter().map(|topic| topic.error_code).collect(), body.throttle_time_ms)
        }
        Response::CreatePartitions(body) => {
            (body.results.iter().map(|topic| topic.error_code).collect(), body.throttle_time_ms)
        }
        Response::DeleteTopics(body) => {
            (body.responses.iter().map(|topic| topic.error_code).collect(), body.throttle_time_ms)
        }
        _ => return None,
    };

    let is_throttled =
        |code: &i16| ErrorCode::from_code(*code) == ErrorCode::ThrottlingQuotaExceeded;
    let is_refused = !error_codes.is_empty() && error_codes.iter().all(is_throttled);
    is_refused.then(|| Duration::from_millis(throttle_time_ms.max(0).unsigned_abs().into()))
}

/// A connection to a cluster over TCP.
pub struct TcpTransport {
    driver: TcpClientDriver<SequentialRequestClient>,
    runtime: Runtime,
    started_at: Instant,
    /// How long one command may repeat requests.
    timeout: Duration,
    may_change: bool,
    /// Whether it continues after the timeout.
    has_endless_retries: bool,
    last_request: Option<Request>,
}

impl TcpTransport {
    /// A cluster with plain text, such as our own, at `HOST:PORT`, several separated by commas. It
    /// does not connect yet.
    pub fn new(bootstrap: &str, client_id: &str) -> io::Result<TcpTransport> {
        TcpTransport::from_driver(TcpClientDriver::new(
            SequentialRequestClient::default(),
            bootstrap,
            client_id,
        ))
    }

    /// A transport with this connection configuration. It does not connect yet.
    pub fn from_config(config: ConnectionConfig) -> io::Result<TcpTransport> {
        let may_change = !config.is_read_only;
        Ok(TcpTransport {
            may_change,
            ..TcpTransport::from_driver(TcpClientDriver::from_config(
                SequentialRequestClient::default(),
                config,
            ))?
        })
    }

    /// This transport, with or without the permission to change users and to remove leftovers.
    pub fn with_changes_allowed(self, may_change: bool) -> TcpTransport {
        TcpTransport { may_change, ..self }
    }

    /// This transport, changed to wait without a time limit for the replacement of a failed broker.
    pub fn with_endless_retries(self) -> TcpTransport {
        TcpTransport { timeout: RETRY_TIME_MIN, has_endless_retries: true, ..self }
    }

    fn from_driver(driver: TcpClientDriver<SequentialRequestClient>) -> io::Result<TcpTransport> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let started_at = Instant::now();
        let last_request = None;
        Ok(TcpTransport {
            driver,
            runtime,
            started_at,
            timeout: COMMAND_TIMEOUT,
            may_change: true,
            has_endless_retries: false,
            last_request,
        })
    }

    /// Whether the cluster has refused our credentials.
    pub fn is_auth_failed(&self) -> bool {
        self.driver.is_auth_failed()
    }

    /// Sets a user's password, hashed `iterations` times.
    pub fn set_scram_password(
        &mut self,
        new: &NewScramCredential,
        iterations: NonZeroU32,
    ) -> Reply {
        if !self.may_change {
            return Reply::failed(READ_ONLY_SCRAM_ERROR);
        }
        scram_users::run_set_password(new, iterations, self)
    }

    fn request_with_retries(
        &mut self,
        to: DestinationBroker,
        request: Request,
    ) -> Result<Response, ClientRequestError> {
        let left = self
            .timeout
            .saturating_sub(self.started_at.elapsed())
            .clamp(RETRY_TIME_MIN, self.timeout);
        // If no broker has ever answered, there is probably none.
        let left =
            if self.driver.client.known_brokers.is_empty() { BOOTSTRAP_TIMEOUT } else { left };
        self.request_with_time_limits(to, request, left, REQUEST_TIMEOUT_MS)
    }

    /// Sends a request, repeats it for `retry_time`, and waits `timeout_ms` for each response.
    fn request_with_time_limits(
        &mut self,
        to: DestinationBroker,
        request: Request,
        retry_time: Duration,
        timeout_ms: u64,
    ) -> Result<Response, ClientRequestError> {
        let reads = is_read_only_api(request.api());
        let now_ms = self.driver.now_ms();
        let retry_ms = u64::try_from(retry_time.as_millis()).expect("seconds");

        let client = &mut self.driver.client;
        client.timeout_ms = timeout_ms;
        client.retry_until_ms = if reads { now_ms + retry_ms } else { 0 };
        client.not_before_ms = 0;
        client.pending = Some((to, request));
        client.outcome = None;

        let driver = &mut self.driver;
        self.runtime.block_on(async {
            loop {
                driver.step(Duration::from_millis(REQUEST_TIMEOUT_MS)).await;
                if let Some(outcome) = driver.client.outcome.take() {
                    return outcome;
                }
            }
        })
    }

    /// The broker for a request, once its address is known.
    fn resolve_target(
        &mut self,
        to: DestinationBroker,
        api: ApiKey,
    ) -> Result<DestinationBroker, ClientRequestError> {
        let needs_controller = to == DestinationBroker::Any && !is_read_only_api(api);
        let known = &self.driver.client.known_brokers;
        let is_known = match to {
            DestinationBroker::Any => !known.is_empty(),
            DestinationBroker::Broker(broker) | DestinationBroker::Coordinator(broker) => {
                known.contains(&broker)
            }
        };

        // The controller may have moved since the last time.
        if !is_known || needs_controller {
            self.request_with_retries(
                DestinationBroker::Any,
                ClientMetadataCache::build_request(Some(&[]), false),
            )?;
        }

        let client = &self.driver.client;
        match to {
            DestinationBroker::Broker(broker) | DestinationBroker::Coordinator(broker)
                if !client.known_brokers.contains(&broker) =>
            {
                Err(ClientRequestError::connection_failed(format!(
                    "there is no broker {broker}, or it is not running"
                )))
            }
            // Brokers with KRaft forward changes to the controller, older ones do not.
            DestinationBroker::Any if needs_controller => {
                Ok(client.controller.map_or(to, DestinationBroker::Broker))
            }
            _ => Ok(to),
        }
    }

    /// Waits for as long as a quota demands. That time does not count for the command's timeout.
    /// False if it is too long.
    fn wait_for_quota(&mut self, throttle_time: Duration) -> bool {
        let pause = throttle_time.max(CONTROLLER_BACKOFF);
        if self.started_at.elapsed() + pause > QUOTA_TIMEOUT {
            return false;
        }

        self.driver.record_error(
            Instant::now().into(),
            "controller_mutation_rate delays the change".to_owned(),
        );
        std::thread::sleep(pause);
        self.timeout += pause;
        true
    }
}

impl Transport for TcpTransport {
    fn run_scram_command(&mut self, command: &ScramUserCommand) -> Reply {
        if !self.may_change && *command != ScramUserCommand::List {
            return Reply::failed(READ_ONLY_SCRAM_ERROR);
        }
        scram_users::run_credential_command(command, self)
    }

    fn wall_ms(&self) -> Option<i64> {
        Some(wall_ms())
    }

    fn may_use_zookeeper(&mut self) -> bool {
        self.resolve_target(DestinationBroker::Any, ApiKey::Metadata).is_err()
            || self.driver.may_use_zookeeper
    }

    fn allows_cleanup(&self) -> bool {
        self.may_change
    }

    fn kafka_tool_options(&self) -> Option<String> {
        Some(self.driver.config().kafka_tool_options())
    }

    fn explain_denial(&self, error: ErrorCode, message: &str) -> Option<String> {
        let right = permissions::denied_acl(self.last_request.as_ref()?, error, message)?;
        Some(self.driver.config().denial_message(&right))
    }

    fn on_retry(&mut self, error: &AdminError) {
        self.driver.record_error(Instant::now().into(), error.reason.clone());
    }

    fn wait_past_timeout(&mut self, error: &AdminError) -> bool {
        // A retry cannot solve these.
        let is_final = self.is_auth_failed()
            || self.driver.other_cluster_error().is_some()
            || matches!(
                error.no_response,
                Some(ClientRequestErrorKind::UnsupportedApi | ClientRequestErrorKind::ReadOnly)
            );
        if is_final || !self.has_endless_retries {
            return false;
        }
        self.on_retry(error);
        std::thread::sleep(CONTROLLER_BACKOFF);
        true
    }

    fn send(
        &mut self,
        to: DestinationBroker,
        request: Request,
    ) -> Result<Response, ClientRequestError> {
        self.last_request = Some(request.clone());
        let changes = to == DestinationBroker::Any && !is_read_only_api(request.api());

        loop {
            let found = self.resolve_target(to, request.api())?;
            match self.request_with_retries(found, request.clone()) {
                // Until its session ends, a cluster names a controller that has just failed. That
                // one did not get the request, so another one may.
                Err(_)
                    if changes
                        && self.driver.was_unreachable()
                        && self.wait_before_retry(CONTROLLER_BACKOFF) => {}
                Ok(response)
                    if mutation_throttle_time(&response)
                        .is_some_and(|time| self.wait_for_quota(time)) => {}
                outcome => return outcome,
            }
        }
    }

    fn send_best_effort(
        &mut self,
        to: DestinationBroker,
        request: Request,
    ) -> Result<Response, ClientRequestError> {
        let to = self.resolve_target(to, request.api())?;
        self.request_with_time_limits(to, request, BEST_EFFORT_RETRY_TIME, BEST_EFFORT_TIMEOUT_MS)
    }

    fn send_to_each(
        &mut self,
        brokers: &[BrokerId],
        request: &Request,
    ) -> Vec<(BrokerId, Response)> {
        let driver = &mut self.driver;
        driver.client.broadcast.unsent =
            brokers.iter().map(|broker| (*broker, request.clone())).collect();

        // A broker that is down is no reason to leave the one that answers requests for any broker.
        let rotation = driver.rotation.clone();
        self.runtime.block_on(async {
            while !driver.client.broadcast.unsent.is_empty()
                || !driver.client.broadcast.in_flight.is_empty()
            {
                driver.step(Duration::from_millis(BROADCAST_TIMEOUT_MS)).await;
            }
        });
        driver.rotation = rotation;

        let mut responses = std::mem::take(&mut driver.client.broadcast.responses);
        responses.sort_by_key(|(broker, _)| *broker);
        responses
    }

    fn wait_before_retry(&mut self, pause: Duration) -> bool {
        let time_left = self.started_at.elapsed() + pause < self.timeout
            && self.driver.other_cluster_error().is_none();
        if time_left {
            std::thread::sleep(pause);
        }
        time_left
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use kafka_protocol::messages::api_versions_response::ApiVersion;
    use kafka_protocol::messages::metadata_response::{
        MetadataResponseBroker, MetadataResponseTopic,
    };
    use kafka_protocol::messages::{
        ApiVersionsResponse, BrokerId as WireBrokerId, MetadataResponse, TopicName,
    };
    use kafka_protocol::protocol::StrBytes;
    use kafkarium_command::parse_line;
    use kafkarium_protocol::codec;
    use std::io::{Read, Write};
    use std::net::{TcpListener, TcpStream};
    use std::sync::Arc;
    use std::sync::atomic::{AtomicU16, Ordering};

    /// A broker that knows one topic, and answers only ApiVersions and Metadata. With a `dead_port`
    /// port, where nothing listens, the first Metadata names a controller there.
    fn serve_fake_broker(mut stream: TcpStream, port: u16, dead_port: &AtomicU16) {
        let mut length = [0_u8; 4];
        while stream.read_exact(&mut length).is_ok() {
            let mut frame = vec![0_u8; usize::try_from(u32::from_be_bytes(length)).expect("small")];
            stream.read_exact(&mut frame).expect("a whole frame");
            let (header, request) = codec::decode_request(Bytes::from(frame)).expect("a request");
            let response = match request {
                Request::ApiVersions(_) => {
                    let api = |api: ApiKey| {
                        ApiVersion::default()
                            .with_api_key(api.key())
                            .with_max_version(api.max_version())
                    };
                    let keys = [ApiKey::ApiVersions, ApiKey::Metadata].map(api).to_vec();
                    Response::ApiVersions(ApiVersionsResponse::default().with_api_keys(keys))
                }
                Request::Metadata(_) => {
                    let start_fake_broker = |id, port| {
                        MetadataResponseBroker::default()
                            .with_node_id(WireBrokerId(id))
                            .with_host(StrBytes::from_static_str("127.0.0.1"))
                            .with_port(i32::from(port))
                    };
                    let dead_port =
                        Some(dead_port.swap(0, Ordering::Relaxed)).filter(|port| *port > 0);
                    let brokers = [start_fake_broker(1, port)]
                        .into_iter()
                        .chain(dead_port.map(|port| start_fake_broker(2, port)))
                        .collect();
                    let name = TopicName(StrBytes::from_static_str("orders"));
                    let topic = MetadataResponseTopic::default().with_name(Some(name));
                    Response::Metadata(
                        MetadataResponse::default()
                            .with_brokers(brokers)
                            .with_controller_id(WireBrokerId(if dead_port.is_some() {
                                2
                            } else {
                                1
                            }))
                            .with_topics(vec![topic]),
                    )
                }
                other => panic!("{other:?}"),
            };
            let frame = codec::encode_response(&header, &response).expect("encodes");
            stream.write_all(&frame.to_bytes()).expect("written");
        }
    }

    fn run(line: &str, bootstrap: &str) -> Reply {
        let mut transport = TcpTransport::new(bootstrap, "test").expect("a runtime");
        kafkarium_admin::run(&parse_line(line).expect("a command"), &mut transport)
            .expect("for any cluster")
    }

    fn port_of(listener: &TcpListener) -> u16 {
        listener.local_addr().expect("an address").port()
    }

    fn start_fake_broker(dead_port: u16) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").expect("bound");
        let port = port_of(&listener);
        let dead_port = Arc::new(AtomicU16::new(dead_port));
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let dead_port = Arc::clone(&dead_port);
                std::thread::spawn(move || serve_fake_broker(stream, port, &dead_port));
            }
        });
        format!("127.0.0.1:{port}")
    }

    #[test]
    fn an_undelivered_change_is_sent_to_the_next_controller() {
        // The listener is closed again at once.
        let dead_port = port_of(&TcpListener::bind("127.0.0.1:0").expect("bound"));
        let Reply::Failed { reason, .. } =
            run("topic delete orders", &start_fake_broker(dead_port))
        else {
            panic!("done")
        };
        assert!(reason.contains("does not serve DeleteTopics"), "another one was asked: {reason}");
    }

    #[test]
    fn a_silent_address_delays_only_briefly() {
        let silent = TcpListener::bind("127.0.0.1:0").expect("bound");
        let addresses = format!("127.0.0.1:{},{}", port_of(&silent), start_fake_broker(0));
        assert!(
            matches!(run("topic list", &addresses), Reply::Done { text, .. } if text.contains("orders"))
        );
    }

    #[test]
    fn a_remote_cluster_is_queried_over_tcp() {
        let bootstrap = start_fake_broker(0);
        assert!(
            matches!(run("topic list", &bootstrap), Reply::Done { text, .. } if text.contains("orders"))
        );
        let Reply::Failed { reason, .. } = run("config describe broker 7", &bootstrap) else {
            panic!("done")
        };
        assert_eq!(reason, "there is no broker 7, or it is not running");
        let Reply::Failed { reason, .. } = run("topic delete orders", &bootstrap) else {
            panic!("done")
        };
        assert!(reason.contains("does not serve DeleteTopics"), "{reason}");
    }
}
