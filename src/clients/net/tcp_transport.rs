//! [`Transport`] over TCP, for any Kafka-compatible cluster.
//!
//! Invariants: a request that may wait for ZooKeeper is never repeated once it was sent. After a
//! failure, requests for any broker go to one that has just answered. A broker is addressed by its
//! id only if its address is known.
//!
//! Not here: connections (`driver`), and the retries of a command (`kafkarium_admin::retry`).

use crate::config::{ConnectionConfig, is_mutating_request};
use crate::request_batch::{RequestBatch, RequestResult};
use crate::zookeeper::needs_zookeeper;
use crate::{TcpClientDriver, scram_users, wall_ms};
use kafkarium_admin::{AdminError, BrokerResults, TopicLookup, Transport, permissions};
use kafkarium_client::address_rotation::AddressRotation;
use kafkarium_client::metadata::ClientMetadataCache;
use kafkarium_client::sasl::NewScramCredential;
use kafkarium_client::{ClientRequestError, DestinationBroker};
use kafkarium_command::{Reply, ScramUserCommand};
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, TopicId};
use std::collections::BTreeSet;
use std::io;
use std::num::NonZeroU32;
use std::time::{Duration, Instant};
use tokio::runtime::Runtime;

/// The timeout of a response.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(15);
/// The part of it after which a read is given up for the first time, so that a retry fits in.
const FIRST_READ_TIMEOUT: Duration = Duration::from_secs(4);
/// The pause before the first request is repeated.
const BOOTSTRAP_BACKOFF: Duration = Duration::from_millis(100);
/// The pause after the timeout of a command, and the shortest one for a quota.
const LONG_BACKOFF: Duration = Duration::from_millis(250);
/// After this long without a response, other brokers are asked whether its broker is fenced.
const FENCING_CHECK_DELAY: Duration = Duration::from_millis(1_500);
const FENCING_CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// How long brokers get to learn of a new topic, and how often they are asked.
const NEW_TOPIC_TIMEOUT: Duration = Duration::from_secs(2);
const NEW_TOPIC_INTERVAL: Duration = Duration::from_millis(10);
/// The most brokers that are asked for metadata, beside those with a replica of a new topic.
const ASKED_BROKERS_MAX: usize = 9;
/// How long requests may be repeated, unless the caller waits for a failover.
pub const RETRY_TIMEOUT: Duration = Duration::from_secs(10);
/// The same for a command of the user. With Kafka's defaults a failover takes up to 14 s.
const FAILOVER_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a command waits for a cluster that has answered before it reports for what.
const WAIT_NOTICE_DELAY: Duration = Duration::from_secs(2);
/// How long one command may wait for a quota: `default.api.timeout.ms` of Kafka's admin client.
const QUOTA_TIMEOUT: Duration = Duration::from_mins(1);
/// How long the first request is repeated.
const BOOTSTRAP_TIMEOUT: Duration = Duration::from_millis(1_500);
/// The timeout of a response that the command can do without.
const BEST_EFFORT_TIMEOUT: Duration = Duration::from_secs(4);
/// The timeout of a request for the metadata of several brokers.
const BROADCAST_TIMEOUT: Duration = Duration::from_secs(2);
/// The least time for the retries of a step, also late in a long command.
const RETRY_TIME_MIN: Duration = Duration::from_secs(3);
/// Why a transport without the permission to change the cluster does not change a user.
const READ_ONLY_SCRAM_ERROR: &str = "read-only: AlterUserScramCredentials is not sent";

/// The request for the brokers, without topics.
fn brokers_request() -> Request {
    ClientMetadataCache::build_request(Some(&[]), false)
}

fn topic_request(name: &str) -> Request {
    ClientMetadataCache::build_request(Some(&[name.to_owned()]), false)
}

/// Whether a request is a change, which a broker may hold for long. Metadata never is.
fn is_change(request: &Request) -> bool {
    request.api() != ApiKey::Metadata && is_mutating_request(request)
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
    driver: TcpClientDriver<RequestBatch>,
    runtime: Runtime,
    started_at: Instant,
    /// How long one command may repeat requests.
    timeout: Duration,
    may_change: bool,
    /// Whether it continues after the timeout.
    has_endless_retries: bool,
    last_request: Option<Request>,
    /// The receiver of requests for any broker. At first it is a bootstrap server.
    any_broker: DestinationBroker,
    /// Replaces the rotation of the driver, which would leave a broker that answers whenever
    /// another one is down.
    rotation: AddressRotation,
    /// The receiver of a request that has failed since the metadata was last refreshed.
    failed: Option<DestinationBroker>,
    /// Whether a read has used up [`FIRST_READ_TIMEOUT`].
    has_timed_out: bool,
}

impl TcpTransport {
    /// A cluster with plain text, such as our own, at `HOST:PORT`, several separated by commas. It
    /// does not connect yet.
    pub fn new(bootstrap: &str, client_id: &str) -> io::Result<TcpTransport> {
        TcpTransport::from_driver(TcpClientDriver::new(
            RequestBatch::default(),
            bootstrap,
            client_id,
        ))
    }

    /// A transport with this connection configuration. It does not connect yet.
    pub fn from_config(config: ConnectionConfig) -> io::Result<TcpTransport> {
        let may_change = !config.is_read_only;
        let driver = TcpClientDriver::from_config(RequestBatch::default(), config);
        Ok(TcpTransport::from_driver(driver)?.with_changes_allowed(may_change))
    }

    /// This transport, with or without the permission to change users and to remove leftovers.
    pub fn with_changes_allowed(mut self, may_change: bool) -> TcpTransport {
        self.may_change = may_change;
        self
    }

    /// This transport, changed to outlast a failover with Kafka's default timeouts. It still gives
    /// up soon if no broker answers at all.
    pub fn with_failover_timeout(mut self) -> TcpTransport {
        self.timeout = FAILOVER_TIMEOUT;
        self
    }

    /// This transport, changed to wait without a time limit for the replacement of a failed broker.
    pub fn with_endless_retries(mut self) -> TcpTransport {
        self.timeout = RETRY_TIME_MIN;
        self.has_endless_retries = true;
        self
    }

    /// Lets the following requests be repeated for this long from now on.
    pub fn restart_timeout(&mut self, timeout: Duration) {
        self.timeout = self.started_at.elapsed() + timeout;
    }

    fn from_driver(driver: TcpClientDriver<RequestBatch>) -> io::Result<TcpTransport> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let started_at = Instant::now();
        let last_request = None;
        Ok(TcpTransport {
            driver,
            runtime,
            started_at,
            timeout: RETRY_TIMEOUT,
            may_change: true,
            has_endless_retries: false,
            last_request,
            any_broker: DestinationBroker::Any,
            rotation: AddressRotation::default(),
            failed: None,
            has_timed_out: false,
        })
    }

    /// Whether the cluster has refused our credentials.
    pub fn is_auth_failed(&self) -> bool {
        self.driver.is_auth_failed()
    }

    /// Sets a user's password, hashed `iterations` times, and replaces that of its other mechanism.
    pub fn set_scram_password(
        &mut self,
        new: &NewScramCredential,
        iterations: NonZeroU32,
    ) -> Reply {
        self.set_scram_password_for(new, iterations, scram_users::PasswordScope::AllMechanisms)
    }

    /// The same for the mechanisms of a scope.
    pub fn set_scram_password_for(
        &mut self,
        new: &NewScramCredential,
        iterations: NonZeroU32,
        scope: scram_users::PasswordScope,
    ) -> Reply {
        if !self.may_change {
            return Reply::failed(READ_ONLY_SCRAM_ERROR);
        }
        scram_users::run_set_password(new, iterations, scope, self).unwrap_or_else(Reply::failed)
    }

    /// Fails unless a broker has answered, or does so now.
    ///
    /// # Errors
    /// Why no bootstrap server answers.
    pub fn connect(&mut self) -> Result<(), ClientRequestError> {
        if self.driver.client.known_brokers.is_empty() {
            self.bootstrap(&brokers_request())?;
        }
        Ok(())
    }

    /// Leaves the connections in the pool, for another client of the same command. This transport
    /// takes them again when it needs them.
    pub fn release_connections(&mut self) {
        self.driver.release_connections();
        self.runtime.block_on(self.driver.handle_ready_events());
    }

    /// Sends the first Metadata request. If no broker answers soon, there is probably none.
    fn bootstrap(&mut self, request: &Request) -> RequestResult {
        let started_at = Instant::now();
        loop {
            let had_timed_out = self.has_timed_out;
            let result =
                self.send_required(vec![(DestinationBroker::Any, request.clone())]).remove(0);
            self.failed = None;
            let Err(mut error) = result else { return result };

            let is_first_timeout = self.has_timed_out && !had_timed_out;
            let has_time = is_first_timeout || started_at.elapsed() < BOOTSTRAP_TIMEOUT;
            if !error.is_retriable || !has_time {
                error.is_retriable &= self.has_endless_retries;
                error.may_have_arrived = false;
                return Err(error);
            }
            std::thread::sleep(BOOTSTRAP_BACKOFF);
        }
    }

    /// After a failure, asks the other brokers for their metadata. The first to answer gets the
    /// further requests for any broker.
    fn refresh_metadata(&mut self) {
        let Some(failed) = self.failed.take() else { return };
        let listed =
            self.driver.client.listed_brokers.iter().copied().map(DestinationBroker::Broker);
        let mut candidates = Vec::from_iter(listed.take(ASKED_BROKERS_MAX));
        candidates.insert(0, DestinationBroker::Any);
        candidates.retain(|to| *to != failed);

        let requests = candidates.iter().map(|to| (*to, brokers_request()));
        self.start(requests.collect(), BROADCAST_TIMEOUT);
        while self.driver.client.is_waiting() && self.driver.client.first_responder().is_none() {
            self.step(BROADCAST_TIMEOUT);
        }
        self.driver.bootstrap_broker = None;
        self.any_broker = self.driver.client.first_responder().unwrap_or(DestinationBroker::Any);
    }

    /// The receiver of a request, once its address is known.
    fn resolve_target(
        &mut self,
        to: DestinationBroker,
        request: &Request,
    ) -> Result<DestinationBroker, ClientRequestError> {
        self.connect()?;
        if let Some(broker) = self.driver.bootstrap_broker.take()
            && self.any_broker == DestinationBroker::Any
        {
            self.any_broker = DestinationBroker::Broker(broker);
        }
        self.refresh_metadata();

        match to {
            // With KRaft every broker forwards changes, and the controller id is a random broker.
            DestinationBroker::Any if self.driver.may_use_zookeeper && is_change(request) => {
                self.fetch_brokers()?;
                Ok(self.driver.client.controller.map_or(self.any_broker, DestinationBroker::Broker))
            }
            DestinationBroker::Any => Ok(self.any_broker),
            DestinationBroker::Broker(broker) | DestinationBroker::Coordinator(broker) => {
                if !self.driver.client.known_brokers.contains(&broker) {
                    self.fetch_brokers()?;
                }
                if self.driver.client.known_brokers.contains(&broker) {
                    return Ok(to);
                }
                let reason = format!("there is no broker {broker}, or it is not running");
                Err(ClientRequestError::no_such_broker(reason))
            }
        }
    }

    /// Updates the brokers and the controller. An error is that of the request that needs them.
    fn fetch_brokers(&mut self) -> Result<(), ClientRequestError> {
        let result = self.send_required(vec![(self.any_broker, brokers_request())]).remove(0);
        result.map(drop).map_err(|error| ClientRequestError { may_have_arrived: false, ..error })
    }

    /// Sends requests without whose responses the command has to try again.
    fn send_required(&mut self, requests: Vec<(DestinationBroker, Request)>) -> Vec<RequestResult> {
        let receivers = Vec::from_iter(requests.iter().map(|(to, _)| *to));
        let has_change = requests.iter().any(|(_, request)| is_change(request));
        let uses_zookeeper = requests.iter().any(|(_, request)| needs_zookeeper(request));
        let timeout = if has_change || (uses_zookeeper && self.driver.may_use_zookeeper) {
            REQUEST_TIMEOUT
        } else if self.has_timed_out {
            REQUEST_TIMEOUT - FIRST_READ_TIMEOUT
        } else {
            FIRST_READ_TIMEOUT
        };

        let sent_at = Instant::now();
        self.driver.waits_for_setup = true;
        let mut results = self.exchange(requests, timeout);
        self.driver.waits_for_setup = false;

        for (to, result) in receivers.into_iter().zip(&mut results) {
            let Err(error) = result else { continue };
            if !error.kind.is_temporary() {
                continue;
            }

            self.failed = Some(to);
            if to == DestinationBroker::Any {
                self.rotation.advance();
            }
            if error.may_have_arrived {
                self.has_timed_out |= sent_at.elapsed() >= timeout;
            }
        }
        results
    }

    /// Sends requests whose responses the command can do without.
    fn send_optional(&mut self, requests: Vec<(DestinationBroker, Request)>) -> Vec<RequestResult> {
        self.exchange(requests, BEST_EFFORT_TIMEOUT)
    }

    /// Sends requests at the same time, and waits for their results. If an open connection turns
    /// out to be broken, a read gets a new one, because commands do not retry their optional parts.
    fn exchange(
        &mut self,
        requests: Vec<(DestinationBroker, Request)>,
        timeout: Duration,
    ) -> Vec<RequestResult> {
        let sent_at = Instant::now();
        let mut results = self.exchange_once(requests.clone(), timeout);
        if sent_at.elapsed() >= FENCING_CHECK_DELAY {
            return results;
        }

        for ((to, request), result) in requests.into_iter().zip(&mut results) {
            let is_broken =
                matches!(result, Err(error) if error.may_have_arrived && error.is_retriable);
            if is_broken && !is_change(&request) && !needs_zookeeper(&request) {
                *result = self.exchange_once(vec![(to, request)], timeout).remove(0);
            }
        }
        results
    }

    /// A suspended broker closes no connection, so the wait for a broker also ends when the cluster
    /// has fenced it.
    fn exchange_once(
        &mut self,
        requests: Vec<(DestinationBroker, Request)>,
        timeout: Duration,
    ) -> Vec<RequestResult> {
        self.start(requests, timeout);
        let mut next_check_at = Instant::now() + FENCING_CHECK_DELAY;
        while self.driver.client.is_waiting() {
            if Instant::now() >= next_check_at {
                self.driver.client.check_fencing();
                next_check_at = Instant::now() + FENCING_CHECK_INTERVAL;
            }
            self.step(next_check_at.saturating_duration_since(Instant::now()));

            for broker in self.driver.client.take_fenced() {
                let reason =
                    format!("broker {broker} does not answer, and the cluster has fenced it");
                let error = ClientRequestError::connection_failed(reason);
                self.runtime.block_on(self.driver.disconnect(broker, error));
            }
        }
        self.driver.client.take_results()
    }

    fn start(&mut self, requests: Vec<(DestinationBroker, Request)>, timeout: Duration) {
        // A broker may have closed a connection while nothing has read from it.
        self.runtime.block_on(self.driver.handle_ready_events());
        self.driver.rotation = self.rotation.clone();
        if !self.driver.client.known_brokers.is_empty() {
            self.driver.stall.timeout = WAIT_NOTICE_DELAY;
        }
        self.driver.client.start(requests, timeout);
    }

    fn step(&mut self, limit: Duration) {
        self.runtime.block_on(self.driver.step(limit));
    }

    /// Passes requests for brokers of the metadata to `send`, and adds the broker to each result.
    fn send_to_brokers(
        &mut self,
        requests: Vec<(BrokerId, Request)>,
        send: impl FnOnce(&mut Self, Vec<(DestinationBroker, Request)>) -> Vec<RequestResult>,
    ) -> BrokerResults {
        let brokers = Vec::from_iter(requests.iter().map(|(broker, _)| *broker));
        let requests = requests
            .into_iter()
            .map(|(broker, request)| (DestinationBroker::Broker(broker), request));
        brokers.into_iter().zip(send(self, requests.collect())).collect()
    }

    /// Waits for as long as a quota demands. That time does not count for the command's timeout.
    /// False if it is too long.
    fn wait_for_quota(&mut self, throttle_time: Duration) -> bool {
        let pause = throttle_time.max(LONG_BACKOFF);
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

impl Drop for TcpTransport {
    fn drop(&mut self) {
        self.driver.release_connections();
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
        self.connect().is_err() || self.driver.may_use_zookeeper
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

    fn wait_past_timeout(&mut self, error: &AdminError, elapsed: Duration) -> bool {
        let is_final = self.is_auth_failed() || self.driver.other_cluster_error().is_some();
        let has_time =
            self.has_endless_retries || (error.no_response.is_some() && elapsed < RETRY_TIME_MIN);
        if is_final || !has_time {
            return false;
        }
        self.on_retry(error);
        std::thread::sleep(LONG_BACKOFF);
        true
    }

    fn send(
        &mut self,
        to: DestinationBroker,
        request: Request,
    ) -> Result<Response, ClientRequestError> {
        self.last_request = Some(request.clone());
        let is_first = self.driver.client.known_brokers.is_empty();
        if is_first && to == DestinationBroker::Any && request.api() == ApiKey::Metadata {
            return self.bootstrap(&request);
        }

        loop {
            let found = self.resolve_target(to, &request)?;
            match self.send_required(vec![(found, request.clone())]).remove(0) {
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
        let to = self.resolve_target(to, &request)?;
        self.send_optional(vec![(to, request)]).remove(0)
    }

    fn send_all(
        &mut self,
        requests: Vec<(BrokerId, Request)>,
        _: fn(&Response) -> bool,
    ) -> BrokerResults {
        self.last_request = requests.first().map(|(_, request)| request.clone());
        self.send_to_brokers(requests, Self::send_required)
    }

    fn send_all_best_effort(&mut self, requests: Vec<(BrokerId, Request)>) -> BrokerResults {
        self.send_to_brokers(requests, Self::send_optional)
    }

    fn send_to_each(
        &mut self,
        brokers: &[BrokerId],
        request: &Request,
    ) -> Vec<(BrokerId, Response)> {
        let mut requests = Vec::from_iter(brokers.iter().map(|broker| (*broker, request.clone())));
        requests.sort_by_key(|(broker, _)| *broker);

        let results =
            self.send_to_brokers(requests, |this, all| this.exchange(all, BROADCAST_TIMEOUT));
        results.into_iter().filter_map(|(broker, result)| Some((broker, result.ok()?))).collect()
    }

    fn look_up_topic(&mut self, name: &str) -> TopicLookup {
        TopicLookup::request(name, self)
    }

    fn wait_for_new_topic(&mut self, name: &str, id: TopicId, replicas: &[BrokerId]) {
        let deadline = Instant::now() + NEW_TOPIC_TIMEOUT;
        let listed = &self.driver.client.listed_brokers;
        let holders = replicas.iter().filter(|broker| listed.contains(broker));
        let brokers = BTreeSet::from_iter(holders.chain(listed.iter().take(ASKED_BROKERS_MAX)));
        let mut behind =
            Vec::from_iter(brokers.into_iter().copied().map(DestinationBroker::Broker));

        let is_behind = |response: Response| match TopicLookup::from_metadata(&response) {
            TopicLookup::Present { id: known, .. } => known != id,
            found => found == TopicLookup::Absent,
        };
        loop {
            self.start(
                behind.iter().map(|to| (*to, topic_request(name))).collect(),
                NEW_TOPIC_TIMEOUT,
            );
            while self.driver.client.is_waiting() && Instant::now() < deadline {
                self.step(deadline.saturating_duration_since(Instant::now()));
            }

            let results = behind.into_iter().zip(self.driver.client.take_results());
            behind = results
                .filter_map(|(to, result)| result.is_ok_and(is_behind).then_some(to))
                .collect();
            if behind.is_empty() || Instant::now() >= deadline {
                return;
            }
            std::thread::sleep(NEW_TOPIC_INTERVAL);
        }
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
