//! A connection to a broker: opens it step by step, and exchanges requests and responses.
//!
//! Invariants: the first request is ApiVersions, then follows the login. Every later request has
//! the newest version that both sides support. Before a session expires, the client logs in again,
//! and sends no other request meanwhile (KIP-368). Once the cluster's id is known, no change is
//! sent and no response is passed on until the broker's id has been compared with it.
//!
//! Not here: which connections exist, and timeouts.

use super::account::SaslAccount;
use super::address::BrokerAddress;
use super::config::{ConnectionConfig, is_mutating_request};
use super::zookeeper::{ZooKeeperBroker, may_use_zookeeper, needs_zookeeper};
use super::{account, tls};
use bytes::{Bytes, BytesMut};
use kafka_protocol::messages::{ApiVersionsRequest, ProduceResponse};
use kafka_protocol::protocol::StrBytes;
use kafkarium_client::consumer::validation;
use kafkarium_client::login::{LoginError, SaslClientExchange, SaslSessionLifetime};
use kafkarium_client::metadata::ClientMetadataCache;
use kafkarium_client::sasl::SaslCredentials;
use kafkarium_client::versions::{downgrade_request, negotiate_version, upgrade_response};
use kafkarium_client::{ClientRequestError, ClientRequestErrorKind, ClientRequestResult};
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::codec::{self, Request, RequestHeader, Response};
use kafkarium_protocol::ids::BrokerId;
use parking_lot::Mutex;
use socket2::{SockRef, TcpKeepalive};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::task::{Context, Waker};
use std::time::Duration;
use std::{fmt, io};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinSet;
use tokio::time::Instant;

/// The timeout of a connection attempt.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// The timeout of each later step: a handshake over a slow line to another continent takes a while.
const STEP_TIMEOUT: Duration = Duration::from_secs(10);
/// After this long without success, the next of several addresses is tried in parallel.
const NEXT_ADDRESS_DELAY: Duration = Duration::from_secs(1);
/// The silence after which TCP checks that a broker's host is still there. Nothing else ends a
/// connection that waits for ZooKeeper.
const KEEPALIVE_TIME: Duration = Duration::from_mins(1);
/// The largest response that is read, in bytes.
const RESPONSE_BYTES_MAX: usize = 256 * 1024 * 1024;
/// The slowest line for which a request gets extra time, in bytes per millisecond: a broker answers
/// only after the request has arrived.
const SLOWEST_BYTES_PER_MS: u64 = 50;
/// The most extra time for that, in milliseconds: a lost connection to a broker has to be noticed.
const SEND_GRACE_MS_MAX: u64 = 10_000;
/// The key of `SaslAuthenticate`, which our own brokers do not serve.
const SASL_AUTHENTICATE: i16 = 36;
/// A session is renewed after this part of its lifetime (Kafka's clients do it between 85 and 95
/// %).
const REAUTH_FRACTION: f64 = 0.85;

/// The target of a connection: a broker, a coordinator, or a bootstrap address.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ConnectionTarget {
    Broker(BrokerId),
    Coordinator(BrokerId),
    Bootstrap(usize),
}

impl std::fmt::Display for ConnectionTarget {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Broker(broker) | Self::Coordinator(broker) => write!(f, "broker {broker}"),
            Self::Bootstrap(_) => f.write_str("the bootstrap server"),
        }
    }
}

/// A message from a connection to the driver.
pub(super) enum ClientTransportEvent {
    Opened {
        destination: ConnectionTarget,
        address: BrokerAddress,
        versions: ApiVersionRanges,
    },
    Completed {
        call: u64,
        result: ClientRequestResult,
    },
    /// The request was not sent, because it has to pass through [`super::zookeeper_sender`].
    Diverted {
        call: u64,
        request: Box<Request>,
        broker: ZooKeeperBroker,
    },
    /// `was_open`: requests may have been sent on it.
    Closed {
        connection_id: u64,
        error: ClientRequestError,
        was_open: bool,
    },
}

/// A request that waits for the task of its connection.
pub(super) struct UnsentClientRequest {
    pub call: u64,
    pub request: Request,
    pub expects_response: bool,
}

/// The steps to a response from a broker, in their order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ConnectionSetupStep {
    /// Resolve its name.
    Resolve,
    /// Connect to its port.
    Connect,
    /// Set up TLS, with the required certificates.
    Tls,
    /// Exchange Kafka's protocol versions.
    ApiVersions,
    Login,
    /// Send requests.
    Requests,
}

/// How a connection ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ConnectionCloseReason {
    /// Nothing listens on the port.
    Refused,
    /// The other side closed the connection.
    Closed,
    /// The broker refused our credentials: an immediate retry would only lock the account.
    AuthFailed,
    /// The source of tokens has failed, so no broker was asked.
    NoToken,
    /// The other side rejected our certificate.
    ClientCertRejected,
    /// The broker has another cluster id than the expected one.
    OtherCluster,
    /// Anything else.
    Other,
}

/// Which step failed, and why.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ConnectError {
    pub step: ConnectionSetupStep,
    /// What kind of end it was.
    pub kind: ConnectionCloseReason,
    /// Why, in words, without the broker's address.
    pub reason: String,
}

impl ConnectError {
    fn new(step: ConnectionSetupStep, reason: impl fmt::Display) -> ConnectError {
        ConnectError { step, kind: ConnectionCloseReason::Other, reason: reason.to_string() }
    }

    fn from_io(step: ConnectionSetupStep, error: &io::Error) -> ConnectError {
        let kind = if tls::is_client_certificate_rejection(error) {
            ConnectionCloseReason::ClientCertRejected
        } else {
            ConnectionCloseReason::Other
        };

        if let Some(cause) = tls::underlying_tls_error(error) {
            let reason = tls::explain_tls_error(cause, "it").unwrap_or_else(|| cause.to_string());
            return ConnectError { step: ConnectionSetupStep::Tls, kind, reason };
        }

        match error.kind() {
            io::ErrorKind::UnexpectedEof
            | io::ErrorKind::ConnectionReset
            | io::ErrorKind::BrokenPipe => ConnectError {
                kind: ConnectionCloseReason::Closed,
                ..ConnectError::new(step, "it closed the connection")
            },
            io::ErrorKind::ConnectionRefused => ConnectError {
                kind: ConnectionCloseReason::Refused,
                ..ConnectError::new(step, error)
            },
            _ => ConnectError { step, kind, reason: error.to_string() },
        }
    }

    fn from_login_error(login_error: &LoginError) -> ConnectError {
        let kind = if matches!(login_error, LoginError::InvalidResponse(_)) {
            ConnectionCloseReason::Other
        } else {
            ConnectionCloseReason::AuthFailed
        };
        ConnectError { kind, ..ConnectError::new(ConnectionSetupStep::Login, login_error) }
    }

    /// The error as it applies to this configuration: without a client certificate, the broker
    /// cannot have rejected one. Before TLS 1.3 Java's brokers report that all the same.
    pub(crate) fn clarify_cert_error(self, config: &ConnectionConfig) -> ConnectError {
        if config.has_client_certificate || self.kind != ConnectionCloseReason::ClientCertRejected {
            return self;
        }
        ConnectError {
            reason: "it requires a client certificate: ssl.keystore.location".to_owned(),
            ..self
        }
    }

    /// The same error with another reason, if the other side closed the connection.
    fn with_reason_if_closed(self, reason: &str) -> ConnectError {
        if self.kind == ConnectionCloseReason::Closed {
            ConnectError { reason: reason.to_owned(), ..self }
        } else {
            self
        }
    }
}

impl fmt::Display for ConnectError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.reason)
    }
}

/// The activity on a connection, by which a timeout distinguishes a slow response from none.
#[derive(Debug, Default)]
pub(crate) struct ConnectionReceiveActivity {
    /// Bytes of responses received so far.
    received_bytes: AtomicU64,
    /// The moment from which silence counts, in milliseconds of the driver's clock.
    last_activity_ms: AtomicU64,
    /// How many attempts to log in are waiting for a token.
    token_waits: AtomicU32,
}

impl ConnectionReceiveActivity {
    /// Bytes received so far.
    pub(crate) fn received_bytes(&self) -> u64 {
        self.received_bytes.load(Ordering::Relaxed)
    }

    /// When the last byte came, or when our last request arrives at the latest, in milliseconds of
    /// the driver's clock.
    pub(crate) fn last_activity_ms(&self) -> u64 {
        self.last_activity_ms.load(Ordering::Relaxed)
    }

    /// Whether the connection waits for a token. That says nothing about the broker, so no request
    /// times out meanwhile.
    pub(crate) fn awaits_token(&self) -> bool {
        self.token_waits.load(Ordering::Acquire) > 0
    }
}

/// Records the activity of a connection against the driver's clock.
#[derive(Debug, Clone)]
pub(crate) struct ConnectionActivityTracker {
    pub activity: Arc<ConnectionReceiveActivity>,
    /// When the clock began.
    pub started_at: Instant,
}

impl ConnectionActivityTracker {
    /// A tracker that no driver reads.
    pub(crate) fn without_driver() -> ConnectionActivityTracker {
        ConnectionActivityTracker { activity: Arc::default(), started_at: Instant::now() }
    }

    fn now_ms(&self) -> u64 {
        u64::try_from(self.started_at.elapsed().as_millis()).expect("less than 584 million years")
    }

    fn record_received(&self, bytes: usize) {
        self.activity.received_bytes.fetch_add(bytes as u64, Ordering::Relaxed);
        self.activity.last_activity_ms.fetch_max(self.now_ms(), Ordering::Relaxed);
    }

    /// Gets the credentials for a login. The broker's silence counts only from then on.
    async fn await_credentials(
        &self,
        account: &SaslAccount,
    ) -> Result<SaslCredentials, ConnectError> {
        let _wait = TokenWait::begin(self);
        account.credentials().await.map_err(|reason| ConnectError {
            kind: ConnectionCloseReason::NoToken,
            ..ConnectError::new(ConnectionSetupStep::Login, reason)
        })
    }

    fn record_sent(&self, bytes: usize) {
        let arrives_ms =
            self.now_ms() + (bytes as u64 / SLOWEST_BYTES_PER_MS).min(SEND_GRACE_MS_MAX);
        self.activity.last_activity_ms.fetch_max(arrives_ms, Ordering::Relaxed);
    }
}

/// Marks a connection as waiting for a token until it is dropped, which also happens if another
/// address wins the race to connect.
struct TokenWait<'a>(&'a ConnectionActivityTracker);

impl TokenWait<'_> {
    fn begin(tracker: &ConnectionActivityTracker) -> TokenWait<'_> {
        tracker.activity.token_waits.fetch_add(1, Ordering::AcqRel);
        TokenWait(tracker)
    }
}

impl Drop for TokenWait<'_> {
    fn drop(&mut self) {
        self.0.record_received(0);
        self.0.activity.token_waits.fetch_sub(1, Ordering::AcqRel);
    }
}

/// The versions of each API that a broker knows, by key.
pub(crate) type ApiVersionRanges = BTreeMap<i16, (i16, i16)>;

/// Resolves the name of a broker.
pub(crate) async fn resolve_broker_address(
    address: &BrokerAddress,
) -> Result<Vec<SocketAddr>, ConnectError> {
    let future = tokio::net::lookup_host((address.host.as_str(), address.port));
    let found = tokio::time::timeout(STEP_TIMEOUT, future).await;
    let found = found.map_err(|_| {
        ConnectError::new(
            ConnectionSetupStep::Resolve,
            format!("the name lookup of {} timed out", address.host),
        )
    })?;
    let mut found: Vec<SocketAddr> =
        found.map_err(|error| ConnectError::new(ConnectionSetupStep::Resolve, error))?.collect();

    // Commands reach the user's own cluster by this name, and another program may have its port on
    // `::1`. Java's clients prefer IPv4 too.
    if address.host == "localhost" {
        found.sort_by_key(SocketAddr::is_ipv6);
    }

    if found.is_empty() {
        Err(ConnectError::new(ConnectionSetupStep::Resolve, "it has no address"))
    } else {
        Ok(found)
    }
}

/// Connects to the first of these addresses that answers.
pub(crate) async fn connect_tcp(addresses: &[SocketAddr]) -> Result<TcpStream, ConnectError> {
    let stream = tokio::time::timeout(CONNECT_TIMEOUT, TcpStream::connect(addresses)).await;
    let stream = stream.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()));
    stream
        .and_then(|stream| stream.set_nodelay(true).map(|()| stream))
        .map_err(|error| ConnectError::from_io(ConnectionSetupStep::Connect, &error))
}

/// A connection in both directions, encrypted or not.
pub(crate) struct ClientSocketStream {
    reader: Box<dyn AsyncRead + Send + Unpin>,
    writer: Box<dyn AsyncWrite + Send + Unpin>,
    tracker: ConnectionActivityTracker,
    /// Its version of TLS and cipher suite, if it is encrypted.
    pub encryption: Option<String>,
}

/// Limits the time of a step.
async fn with_step_timeout<T>(
    step: ConnectionSetupStep,
    work: impl Future<Output = io::Result<T>>,
) -> Result<T, ConnectError> {
    let outcome = tokio::time::timeout(STEP_TIMEOUT, work).await;
    let silent =
        || ConnectError::new(step, format!("no answer within {} s", STEP_TIMEOUT.as_secs()));
    outcome.map_err(|_| silent())?.map_err(|error| ConnectError::from_io(step, &error))
}

impl ClientSocketStream {
    /// Wraps a TCP stream, with TLS if the cluster requires it.
    pub(crate) async fn from_tcp_stream(
        stream: TcpStream,
        address: &BrokerAddress,
        config: &ConnectionConfig,
        tracker: ConnectionActivityTracker,
    ) -> Result<ClientSocketStream, ConnectError> {
        let Some(tls) = &config.tls else {
            let (reader, writer) = stream.into_split();
            return Ok(ClientSocketStream {
                reader: Box::new(reader),
                writer: Box::new(writer),
                tracker,
                encryption: None,
            });
        };

        let stream =
            with_step_timeout(ConnectionSetupStep::Tls, tls.handshake(stream, &address.host))
                .await?;

        let (_, session) = stream.get_ref();
        let version =
            session.protocol_version().map(|version| format!("{version:?}").replace('_', "."));
        let suite = session.negotiated_cipher_suite().map(|suite| format!("{:?}", suite.suite()));
        let encryption =
            Some([version, suite].into_iter().flatten().collect::<Vec<_>>().join(", "));
        let (reader, writer) = tokio::io::split(stream);
        Ok(ClientSocketStream {
            reader: Box::new(reader),
            writer: Box::new(writer),
            tracker,
            encryption,
        })
    }

    /// Sends a frame and returns the response, without its length.
    async fn exchange(&mut self, frame: &[u8]) -> io::Result<Bytes> {
        self.writer.write_all(frame).await?;
        self.writer.flush().await?;
        read_frame(&mut self.reader, &self.tracker).await
    }

    /// Asks for the versions that the other side supports, in version 0, which every broker
    /// answers.
    pub(crate) async fn request_api_versions(
        &mut self,
        client_id: &str,
    ) -> Result<ApiVersionRanges, ConnectError> {
        let header = request_header(ApiKey::ApiVersions, 0, 0, client_id);
        let request = Request::ApiVersions(ApiVersionsRequest::default());
        let frame = codec::encode_request(&header, &request)
            .map_err(|error| ConnectError::new(ConnectionSetupStep::ApiVersions, error))?;
        let result =
            with_step_timeout(ConnectionSetupStep::ApiVersions, self.exchange(&frame.to_bytes()))
                .await;

        let frame = match self.encryption {
            Some(_) => result?,
            // Servers that expect TLS close the connection at this point.
            None => result.map_err(|failure| {
                failure.with_reason_if_closed(
                    "it closed the connection at the first request: it may speak TLS there",
                )
            })?,
        };

        match codec::decode_response(ApiKey::ApiVersions, 0, frame) {
            Ok((_, Response::ApiVersions(response))) => {
                let versions: ApiVersionRanges = response
                    .api_keys
                    .iter()
                    .map(|api| (api.api_key, (api.min_version, api.max_version)))
                    .collect();
                if versions.contains_key(&ApiKey::Metadata.key()) {
                    Ok(versions)
                } else {
                    Err(ConnectError::new(
                        ConnectionSetupStep::ApiVersions,
                        "it serves no clients: this seems to be a controller's port",
                    ))
                }
            }
            Ok(_) => Err(ConnectError::new(
                ConnectionSetupStep::ApiVersions,
                "its response is not one to ApiVersions",
            )),
            Err(error) => Err(ConnectError::new(ConnectionSetupStep::ApiVersions, error)),
        }
    }

    /// Logs in, if the cluster requires it.
    pub(crate) async fn login(
        &mut self,
        config: &ConnectionConfig,
        versions: &ApiVersionRanges,
    ) -> Result<Option<SaslSessionLifetime>, ConnectError> {
        let Some(mut login) = begin_login(config, versions, &self.tracker).await? else {
            return Ok(None);
        };

        for correlation_id in 0.. {
            let frame = with_step_timeout(
                ConnectionSetupStep::Login,
                self.exchange(&login.next_request(correlation_id)),
            )
            .await?;
            match login.on_response(frame) {
                Ok(None) => {}
                Ok(session) => {
                    config.account.iter().for_each(|account| account.on_login_success());
                    return Ok(session);
                }
                Err(login_error) => return Err(on_login_error(config, &login_error).await),
            }
        }
        unreachable!("an exchange has an end")
    }
}

/// Gets the token for a login before a connection is opened: that can take longer than a broker
/// waits for the login.
pub(crate) async fn prefetch_token(
    config: &ConnectionConfig,
    tracker: &ConnectionActivityTracker,
) -> Result<(), ConnectError> {
    let Some(account) = &config.account else { return Ok(()) };
    tracker.await_credentials(account).await.map(drop)
}

async fn begin_login(
    config: &ConnectionConfig,
    versions: &ApiVersionRanges,
    tracker: &ConnectionActivityTracker,
) -> Result<Option<SaslClientExchange>, ConnectError> {
    let Some(account) = &config.account else { return Ok(None) };
    if let Some(reason) = account.lockout_reason() {
        return Err(ConnectError {
            kind: ConnectionCloseReason::AuthFailed,
            ..ConnectError::new(ConnectionSetupStep::Login, reason)
        });
    }

    let credentials = tracker.await_credentials(account).await?;
    let newest = versions.get(&SASL_AUTHENTICATE).map_or(0, |(_, newest)| *newest);
    let login = SaslClientExchange::new(
        account.mechanism,
        &credentials,
        &account::random_nonce(),
        &config.client_id,
        newest,
    );
    login.map(Some).map_err(|login_error| ConnectError::from_login_error(&login_error))
}

async fn on_login_error(config: &ConnectionConfig, login_error: &LoginError) -> ConnectError {
    let failure = ConnectError::from_login_error(login_error);
    if failure.kind == ConnectionCloseReason::AuthFailed
        && let Some(account) = &config.account
    {
        account.on_login_failure(&failure.reason).await;
    }
    failure
}

fn request_header(
    api: ApiKey,
    version: i16,
    correlation_id: i32,
    client_id: &str,
) -> RequestHeader {
    RequestHeader {
        api,
        version,
        correlation_id,
        client_id: Some(client_id.to_owned()),
        client_host: None,
    }
}

/// What to do with the response to a request.
enum ReceivedResponseDestination {
    /// Pass it to the client. An API, its version, and a name that an older version does not
    /// repeat.
    Request(u64, ApiKey, i16, Option<StrBytes>),
    /// Continue the renewal of the login.
    Login(oneshot::Sender<Bytes>),
    /// Only compare the cluster id. It is Metadata in this version.
    ClusterIdCheck(i16),
}

/// Whether the broker of a connection is known to be in the expected cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ClusterIdCheck {
    NotRequested,
    Requested,
    Passed,
}

/// Requests that wait for their response on a connection, in order of correlation id.
type InFlightRequests = Arc<Mutex<BTreeMap<i32, ReceivedResponseDestination>>>;

fn register_in_flight(
    in_flight: &InFlightRequests,
    correlation_id: i32,
    pending: ReceivedResponseDestination,
) {
    in_flight.lock().insert(correlation_id, pending);
}

/// A connection to a broker that has negotiated versions and logged in.
pub(super) struct NegotiatedBrokerConnection {
    broker_stream: ClientSocketStream,
    pub(super) versions: ApiVersionRanges,
    /// The broker, if requests that wait for ZooKeeper must not be sent on this connection.
    pub(super) diverts_to: Option<ZooKeeperBroker>,
    /// From here on the session is renewed before the next request.
    reauth_at: Option<Instant>,
    id_check: watch::Sender<ClusterIdCheck>,
}

impl NegotiatedBrokerConnection {
    /// Whether another client can use it: its cluster id is checked, and the broker has neither
    /// closed it nor sent anything.
    pub(super) fn is_reusable(&mut self) -> bool {
        let read = std::pin::pin!(self.broker_stream.reader.read_u8());
        let is_silent = read.poll(&mut Context::from_waker(Waker::noop())).is_pending();
        is_silent && *self.id_check.borrow() == ClusterIdCheck::Passed
    }
}

/// Takes a connection to a broker from the pool, or opens one: TCP, TLS, ApiVersions and the login.
pub(super) async fn open(
    address: &BrokerAddress,
    config: &ConnectionConfig,
    tracker: ConnectionActivityTracker,
) -> Result<NegotiatedBrokerConnection, ConnectError> {
    if let Some(idle) = config.pool.as_ref().and_then(|pool| pool.take(address)) {
        return Ok(idle);
    }

    let addresses = resolve_broker_address(address).await?;
    prefetch_token(config, &tracker).await?;
    let stream = connect_tcp(&addresses).await?;
    let socket_error = |error| ConnectError::from_io(ConnectionSetupStep::Connect, &error);
    let peer = stream.peer_addr().map_err(socket_error)?;
    let keepalive = TcpKeepalive::new().with_time(KEEPALIVE_TIME);
    SockRef::from(&stream).set_tcp_keepalive(&keepalive).map_err(socket_error)?;
    let stream = match &config.pool {
        Some(pool) => pool.adopt(stream).map_err(socket_error)?,
        None => stream,
    };

    let mut broker_stream = ClientSocketStream::from_tcp_stream(stream, address, config, tracker)
        .await
        .map_err(|failure| failure.clarify_cert_error(config))?;

    let versions = broker_stream
        .request_api_versions(&config.client_id)
        .await
        .map_err(|failure| failure.clarify_cert_error(config))?;
    let session = broker_stream.login(config, &versions).await?;

    let diverts_to =
        may_use_zookeeper(&versions).then(|| ZooKeeperBroker { address: address.clone(), peer });
    Ok(NegotiatedBrokerConnection {
        broker_stream,
        versions,
        diverts_to,
        reauth_at: reauth_deadline(session),
        id_check: watch::Sender::new(ClusterIdCheck::NotRequested),
    })
}

/// Connects to the first of these addresses that accepts us. While one is silent, the next is tried
/// in parallel. If all fail, returns the first error.
pub(super) async fn open_first_reachable(
    addresses: Vec<BrokerAddress>,
    config: &Arc<ConnectionConfig>,
    tracker: &ConnectionActivityTracker,
) -> (BrokerAddress, Result<NegotiatedBrokerConnection, ConnectError>) {
    let mut remaining = addresses.into_iter();
    let mut attempts = JoinSet::new();
    let mut first_error: Option<(BrokerAddress, ConnectError)> = None;
    loop {
        let next = remaining.next();
        let are_all_started = next.is_none();
        if let Some(address) = next {
            let config = Arc::clone(config);
            let tracker = tracker.clone();
            attempts.spawn(async move {
                let outcome = open(&address, &config, tracker).await;
                (address, outcome)
            });
        }

        let ended = if are_all_started {
            attempts.join_next().await
        } else {
            match tokio::time::timeout(NEXT_ADDRESS_DELAY, attempts.join_next()).await {
                Ok(ended) => ended,
                Err(_) => continue,
            }
        };

        // After a refused login no other address is tried, so that the account is not locked.
        match ended {
            Some(Ok((address, Err(failure))))
                if failure.kind != ConnectionCloseReason::AuthFailed =>
            {
                first_error.get_or_insert((address, failure));
            }
            Some(Ok(ended)) => return ended,
            Some(Err(broken)) if broken.is_panic() => {
                std::panic::resume_unwind(broken.into_panic())
            }
            // Only a runtime that shuts down cancels an attempt, and it drops this task too.
            Some(Err(_)) => std::future::pending().await,
            None => {
                let (address, failure) =
                    first_error.expect("there is an address, and every attempt has failed");
                return (address, Err(failure));
            }
        }
    }
}

/// Exchanges requests and responses until one side closes the connection.
pub(super) async fn run_connection(
    connection: &mut NegotiatedBrokerConnection,
    address: &BrokerAddress,
    config: &ConnectionConfig,
    requests: mpsc::UnboundedReceiver<UnsentClientRequest>,
    events: &mpsc::UnboundedSender<ClientTransportEvent>,
    tracker: ConnectionActivityTracker,
) -> Result<(), ConnectError> {
    // Only responses after the setup count as received.
    tracker.activity.received_bytes.store(0, Ordering::Relaxed);
    let in_flight = InFlightRequests::default();
    let NegotiatedBrokerConnection {
        broker_stream: ClientSocketStream { reader, writer, .. },
        versions,
        diverts_to,
        reauth_at,
        id_check,
    } = connection;
    let id_check = &*id_check;
    let request_writer = ConnectionWriteHalf {
        writer,
        config,
        versions,
        diverts_to: diverts_to.clone(),
        in_flight: &in_flight,
        id_check,
        events,
        tracker: &tracker,
        correlation_id: 0,
        reauth_at,
    };

    let mut has_response = false;
    let bootstrap_server = config.addresses.contains(address).then_some(address);
    let check_response = |response: &Response| {
        has_response = true;
        if matches!(response, Response::Metadata(_)) {
            config.identity.verify(response, bootstrap_server)?;
            id_check.send_replace(ClusterIdCheck::Passed);
        }
        Ok(())
    };
    let mut outcome = tokio::select! {
        result = request_writer.run(requests) => result,
        result = read_responses(reader, &in_flight, events, &tracker, check_response) => result,
    };

    // Changes have waited for the check, so the broker has received none.
    if let Err(failure) = &mut outcome
        && *id_check.borrow() == ClusterIdCheck::Requested
    {
        failure.step = ConnectionSetupStep::Connect;
    }

    // A host's own clients go on to its other brokers if the port of a dead one was taken.
    if let Err(failure) = &mut outcome
        && failure.kind == ConnectionCloseReason::OtherCluster
        && bootstrap_server.is_some()
        && config.identity.is_hosted()
    {
        failure.kind = ConnectionCloseReason::Refused;
    }

    if has_response || config.account.is_some() {
        return outcome;
    }
    // Without a login, a listener that requires one answers only ApiVersions.
    outcome.map_err(|failure| {
        failure.with_reason_if_closed(
            "it closed the connection before it answered: it may require a login",
        )
    })
}

fn reauth_deadline(session: Option<SaslSessionLifetime>) -> Option<Instant> {
    let lifetime = Duration::from_millis(session?.lifetime_ms?);
    Some(Instant::now() + lifetime.mul_f64(REAUTH_FRACTION))
}

/// The sending half of a connection.
struct ConnectionWriteHalf<'a> {
    writer: &'a mut Box<dyn AsyncWrite + Send + Unpin>,
    config: &'a ConnectionConfig,
    versions: &'a ApiVersionRanges,
    diverts_to: Option<ZooKeeperBroker>,
    in_flight: &'a InFlightRequests,
    id_check: &'a watch::Sender<ClusterIdCheck>,
    events: &'a mpsc::UnboundedSender<ClientTransportEvent>,
    tracker: &'a ConnectionActivityTracker,
    /// The last correlation id.
    correlation_id: i32,
    reauth_at: &'a mut Option<Instant>,
}

impl ConnectionWriteHalf<'_> {
    async fn run(
        mut self,
        mut requests: mpsc::UnboundedReceiver<UnsentClientRequest>,
    ) -> Result<(), ConnectError> {
        while let Some(queued) = requests.recv().await {
            if self.reauth_at.is_some_and(|at| Instant::now() >= at) {
                self.reauthenticate().await?;
            }
            self.check_cluster_id(&queued.request).await?;
            self.send(queued)
                .await
                .map_err(|error| ConnectError::from_io(ConnectionSetupStep::Requests, &error))?;
        }
        // An orderly shutdown: the last request arrives before it.
        self.writer
            .shutdown()
            .await
            .map_err(|error| ConnectError::from_io(ConnectionSetupStep::Requests, &error))
    }

    /// Asks for the broker's cluster id before `next` is sent, unless it has been compared.
    ///
    /// Only a request with an effect waits for the result. Responses keep their order, so the
    /// connection to another cluster ends before a read gets one.
    async fn check_cluster_id(&mut self, next: &Request) -> Result<(), ConnectError> {
        let state = *self.id_check.borrow();
        if state == ClusterIdCheck::Passed || self.config.identity.id().is_none() {
            return Ok(());
        }

        // FindCoordinator can create an internal topic, and ZooKeeper can block a broker's thread.
        let has_effect = is_mutating_request(next)
            || next.api() == ApiKey::FindCoordinator
            || needs_zookeeper(next);
        let returns_id = next.api() == ApiKey::Metadata && !has_effect;
        let step = ConnectionSetupStep::Connect;
        if state == ClusterIdCheck::NotRequested && !returns_id {
            with_step_timeout(step, self.request_cluster_id()).await?;
        }

        if has_effect {
            let mut states = self.id_check.subscribe();
            let passed = async {
                let state = states.wait_for(|state| *state == ClusterIdCheck::Passed).await;
                state.map(drop).map_err(io::Error::other)
            };
            with_step_timeout(step, passed).await?;
        }
        Ok(())
    }

    /// Sends a Metadata request without topics, whose response no client gets.
    async fn request_cluster_id(&mut self) -> io::Result<()> {
        let api = ApiKey::Metadata;
        let version =
            self.versions.get(&api.key()).map_or(0, |(_, newest)| *newest).min(api.max_version());
        // Versions below 4 cannot express `false`, and without topics nothing is created.
        let request = ClientMetadataCache::build_request(Some(&[]), version < 4);

        self.correlation_id = self.correlation_id.wrapping_add(1);
        let header = request_header(api, version, self.correlation_id, &self.config.client_id);
        let frame = codec::encode_request(&header, &request)
            .map_err(|error| io::Error::other(error.to_string()))?;

        let destination = ReceivedResponseDestination::ClusterIdCheck(version);
        register_in_flight(self.in_flight, self.correlation_id, destination);
        self.id_check.send_replace(ClusterIdCheck::Requested);
        self.writer.write_all(&frame.to_bytes()).await?;
        self.writer.flush().await
    }

    /// Writes a request in the newest version that both sides support, unless it is diverted. A
    /// request that cannot be encoded fails alone; an error is one of the socket.
    async fn send(&mut self, queued: UnsentClientRequest) -> io::Result<()> {
        if let Some(broker) = &self.diverts_to
            && needs_zookeeper(&queued.request)
        {
            let request = Box::new(queued.request);
            let broker = broker.clone();
            let _ = self.events.send(ClientTransportEvent::Diverted {
                call: queued.call,
                request,
                broker,
            });
            return Ok(());
        }

        let api = queued.request.api();
        let version = negotiate_version(&queued.request, self.versions);
        let encoded = match version {
            Some(version) => {
                self.correlation_id = self.correlation_id.wrapping_add(1);
                let header =
                    request_header(api, version, self.correlation_id, &self.config.client_id);
                let (older, name) = downgrade_request(&queued.request, version).unzip();
                let request = older.as_ref().unwrap_or(&queued.request);
                let frame = codec::encode_request(&header, request).map_err(|error| {
                    ClientRequestError::new(
                        ClientRequestErrorKind::UnsupportedField,
                        error.to_string(),
                    )
                });
                frame.map(|frame| (version, name, frame))
            }
            None => {
                let message =
                    format!("the cluster does not serve {} in a version that we know", api.name());
                Err(ClientRequestError::new(ClientRequestErrorKind::UnsupportedApi, message))
            }
        };

        match encoded {
            Ok((version, name, frame)) => {
                if queued.expects_response {
                    register_in_flight(
                        self.in_flight,
                        self.correlation_id,
                        ReceivedResponseDestination::Request(queued.call, api, version, name),
                    );
                }
                self.tracker.record_sent(frame.chunks.iter().map(Bytes::len).sum());
                for piece in &frame.chunks {
                    self.writer.write_all(piece).await?;
                }
                self.writer.flush().await?;

                // As in Kafka's NetworkClient, a Produce with acks=0 ends once it is written.
                if !queued.expects_response {
                    let empty = Response::Produce(ProduceResponse::default());
                    let result = ClientRequestResult::Response(Box::new(empty));
                    let completed = ClientTransportEvent::Completed { call: queued.call, result };
                    let _ = self.events.send(completed);
                }
            }
            Err(reason) => {
                let result = match &queued.request {
                    // Consumers continue without it.
                    Request::OffsetForLeaderEpoch(request) => ClientRequestResult::Response(
                        Box::new(validation::build_unsupported_response(request)),
                    ),
                    _ => ClientRequestResult::Failed(reason),
                };
                let _ =
                    self.events.send(ClientTransportEvent::Completed { call: queued.call, result });
            }
        }
        Ok(())
    }

    /// Logs in again. Responses to earlier requests may still arrive meanwhile.
    async fn reauthenticate(&mut self) -> Result<(), ConnectError> {
        let Some(mut login) = begin_login(self.config, self.versions, self.tracker).await? else {
            return Ok(());
        };
        loop {
            self.correlation_id = self.correlation_id.wrapping_add(1);
            let (sender, receiver) = oneshot::channel();
            register_in_flight(
                self.in_flight,
                self.correlation_id,
                ReceivedResponseDestination::Login(sender),
            );

            let future = async {
                self.writer.write_all(&login.next_request(self.correlation_id)).await?;
                self.writer.flush().await?;
                receiver.await.map_err(|_| io::ErrorKind::UnexpectedEof.into())
            };
            // No timeout here: a broker may hold an earlier response for minutes.
            let frame = future
                .await
                .map_err(|error| ConnectError::from_io(ConnectionSetupStep::Login, &error))?;

            match login.on_response(frame) {
                Ok(None) => {}
                Ok(session) => {
                    *self.reauth_at = reauth_deadline(session);
                    return Ok(());
                }
                // A broker refuses a token of another principal only on this connection (KIP-368),
                // so a new one is opened at once.
                Err(login_error)
                    if self
                        .config
                        .account
                        .as_ref()
                        .is_some_and(|account| account.uses_tokens()) =>
                {
                    return Err(ConnectError::new(ConnectionSetupStep::Login, login_error));
                }
                Err(login_error) => return Err(on_login_error(self.config, &login_error).await),
            }
        }
    }
}

/// Passes each response to its request or to the login, by its correlation id. It ends when the
/// connection fails, `check_response` finds another cluster, or the driver is gone.
async fn read_responses(
    reader: &mut Box<dyn AsyncRead + Send + Unpin>,
    in_flight: &InFlightRequests,
    events: &mpsc::UnboundedSender<ClientTransportEvent>,
    tracker: &ConnectionActivityTracker,
    mut check_response: impl FnMut(&Response) -> Result<(), String>,
) -> Result<(), ConnectError> {
    let broken = |reason: &str| ConnectError::new(ConnectionSetupStep::Requests, reason);
    let other_cluster = |reason: String| ConnectError {
        kind: ConnectionCloseReason::OtherCluster,
        ..broken(&reason)
    };

    loop {
        let frame = read_frame(reader, tracker)
            .await
            .map_err(|error| ConnectError::from_io(ConnectionSetupStep::Requests, &error))?;
        let id = codec::response_correlation_id(&frame)
            .ok_or_else(|| broken("its response is truncated"))?;

        let pending = in_flight.lock().remove(&id);
        let (call, api, version, name) = match pending {
            Some(ReceivedResponseDestination::Request(call, api, version, name)) => {
                (call, api, version, name)
            }
            Some(ReceivedResponseDestination::Login(login)) => {
                let _ = login.send(frame);
                continue;
            }
            Some(ReceivedResponseDestination::ClusterIdCheck(version)) => {
                let (_, response) = codec::decode_response(ApiKey::Metadata, version, frame)
                    .map_err(|error| broken(&error.to_string()))?;
                check_response(&response).map_err(other_cluster)?;
                continue;
            }
            None => return Err(broken("its response has an unknown correlation id")),
        };

        let result = match codec::decode_response(api, version, frame) {
            Ok((_, response)) => ClientRequestResult::Response(Box::new(match name {
                Some(name) => upgrade_response(response, name),
                None => response,
            })),
            Err(error) => ClientRequestResult::Failed(ClientRequestError::connection_failed(
                error.to_string(),
            )),
        };

        if let ClientRequestResult::Response(response) = &result {
            check_response(response).map_err(other_cluster)?;
        }
        if events.send(ClientTransportEvent::Completed { call, result }).is_err() {
            return Ok(());
        }
    }
}

/// The next frame, without its length.
async fn read_frame(
    reader: &mut (impl AsyncRead + Unpin),
    tracker: &ConnectionActivityTracker,
) -> io::Result<Bytes> {
    let mut prefix = [0; 4];
    reader.read_exact(&mut prefix).await?;
    tracker.record_received(prefix.len());
    let length = match prefix {
        // The first bytes of a TLS alert, and of a web server's response.
        [0x15, 3, ..] => {
            return Err(io::Error::other(
                "it speaks TLS there: security.protocol=SSL, or SASL_SSL with a login",
            ));
        }
        [b'H', b'T', b'T', b'P'] => return Err(io::Error::other("it is a web server")),
        prefix => {
            usize::try_from(i32::from_be_bytes(prefix)).map_err(|_| io::ErrorKind::InvalidData)?
        }
    };

    if length > RESPONSE_BYTES_MAX {
        return Err(io::Error::other(format!("its response of {length} bytes is too large")));
    }
    let mut frame = BytesMut::with_capacity(length);
    let mut rest = reader.take(length as u64);
    while frame.len() < length {
        match rest.read_buf(&mut frame).await? {
            0 => return Err(io::ErrorKind::UnexpectedEof.into()),
            bytes => tracker.record_received(bytes),
        }
    }
    Ok(frame.freeze())
}
