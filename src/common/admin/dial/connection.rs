//! A connection to a broker: opens it step by step, and exchanges requests and responses.
//!
//! Invariants: the first request is ApiVersions, then follows the login. Every later request has the newest version
//! that both sides support. Before a session expires, the client logs in again, and sends no other request meanwhile
//! (KIP-368).
//!
//! Not here: which connections exist, and timeouts.

use super::access::Access;
use super::account;
use super::address::Address;
use super::{FromConnection, Order, older, tls};
use crate::client::consumer::validation;
use crate::client::login::{Login, Refusal, Session};
use crate::client::{Answer, newest_version};
use crate::protocol::api::ApiKey;
use crate::protocol::codec::{self, Request, RequestHeader, Response};
use crate::sorted::SortedMap;
use bytes::{Bytes, BytesMut};
use kafka_protocol::messages::ApiVersionsRequest;
use kafka_protocol::protocol::StrBytes;
use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;
use tokio::time::Instant;

/// The timeout of a connection attempt.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// The timeout of each later step: a handshake over a slow line to another continent takes a while.
const STEP_TIMEOUT: Duration = Duration::from_secs(10);
/// After this long without success, the next of several addresses is tried in parallel.
const HEAD_START: Duration = Duration::from_secs(1);
/// The largest response that is read, in bytes.
const RESPONSE_BYTES_MAX: usize = 256 * 1024 * 1024;
/// The slowest line for which a request gets extra time, in bytes per millisecond: a broker answers only after the request has arrived.
const SLOWEST_BYTES_PER_MS: u64 = 50;
/// The most extra time for that, in milliseconds: a lost connection to a broker has to be noticed.
const SENDING_MS_MAX: u64 = 10_000;
/// How [`tls::meaning`] begins if the other side rejects our certificate.
const OURS_REFUSED: &str = "it rejects the client certificate";
/// The key of `SaslAuthenticate`, which our own brokers do not serve.
const SASL_AUTHENTICATE: i16 = 36;
/// A session is renewed after this part of its lifetime (Kafka's clients do it between 85 and 95 %).
const RENEWED_AFTER: f64 = 0.85;

/// The steps to a response from a broker, in their order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Step {
    /// Resolve its name.
    Name,
    /// Connect to its port.
    Port,
    /// Set up TLS, with the required certificates.
    Tls,
    /// Exchange Kafka's protocol versions.
    Protocol,
    Login,
    /// Send requests.
    Talk,
}

/// How a connection ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    /// The other side closed the connection.
    Closed,
    /// The broker refused our credentials: an immediate retry would only lock the account.
    Refused,
    /// Anything else.
    Other,
}

/// Which step failed, and why.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Trouble {
    pub step: Step,
    /// What kind of end it was.
    pub cause: Cause,
    /// Why, in words, without the broker's address.
    pub reason: String,
}

impl Trouble {
    fn new(step: Step, reason: impl fmt::Display) -> Trouble {
        Trouble { step, cause: Cause::Other, reason: reason.to_string() }
    }

    fn io(step: Step, error: &io::Error) -> Trouble {
        if let Some(cause) = tls::cause(error) {
            return Trouble::new(Step::Tls, tls::meaning(cause, "it").unwrap_or_else(|| cause.to_string()));
        }
        match error.kind() {
            io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset | io::ErrorKind::BrokenPipe => {
                Trouble { cause: Cause::Closed, ..Trouble::new(step, "it closed the connection") }
            }
            _ => Trouble::new(step, error),
        }
    }

    fn refusal(refusal: &Refusal) -> Trouble {
        let cause = if matches!(refusal, Refusal::Broken(_)) { Cause::Other } else { Cause::Refused };
        Trouble { cause, ..Trouble::new(Step::Login, refusal) }
    }

    /// The error as a client with this access has to read it: without a client certificate, the broker cannot have rejected one. Before TLS 1.3 Java's
    /// brokers report that all the same.
    pub(in crate::common::admin) fn seen_by(self, access: &Access) -> Trouble {
        if access.shows_certificate || !self.reason.starts_with(OURS_REFUSED) {
            return self;
        }
        Trouble { reason: "it requires a client certificate: ssl.keystore.location".to_owned(), ..self }
    }

    /// The same error with another reason, if the other side closed the connection.
    fn if_closed(self, reason: &str) -> Trouble {
        if self.cause == Cause::Closed { Trouble { reason: reason.to_owned(), ..self } } else { self }
    }
}

impl fmt::Display for Trouble {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.reason)
    }
}

/// The activity on a connection, by which a timeout distinguishes a slow response from none.
#[derive(Debug, Default)]
pub struct Pulse {
    /// Bytes of responses received so far.
    received: AtomicU64,
    /// The moment from which silence counts, in milliseconds of the driver's clock.
    heard_ms: AtomicU64,
}

impl Pulse {
    /// Bytes received so far.
    pub fn received(&self) -> u64 {
        self.received.load(Ordering::Relaxed)
    }

    /// When the last byte came, or when our last request arrives at the latest, in milliseconds of the driver's clock.
    pub fn heard_ms(&self) -> u64 {
        self.heard_ms.load(Ordering::Relaxed)
    }
}

/// A pulse, and its clock.
#[derive(Debug, Clone)]
pub struct Watch {
    /// Its activity.
    pub pulse: Arc<Pulse>,
    /// When the clock began.
    pub began: Instant,
}

impl Watch {
    /// A watch that no driver reads.
    pub fn idle() -> Watch {
        Watch { pulse: Arc::default(), began: Instant::now() }
    }

    fn now_ms(&self) -> u64 {
        u64::try_from(self.began.elapsed().as_millis()).expect("less than 584 million years")
    }

    fn received(&self, bytes: usize) {
        self.pulse.received.fetch_add(bytes as u64, Ordering::Relaxed);
        self.pulse.heard_ms.fetch_max(self.now_ms(), Ordering::Relaxed);
    }

    fn sending(&self, bytes: usize) {
        let arrives_ms = self.now_ms() + (bytes as u64 / SLOWEST_BYTES_PER_MS).min(SENDING_MS_MAX);
        self.pulse.heard_ms.fetch_max(arrives_ms, Ordering::Relaxed);
    }
}

/// The versions of each API that a broker knows, by key.
pub type Versions = SortedMap<i16, (i16, i16)>;

/// Resolves the name of a broker.
pub async fn resolve(address: &Address) -> Result<Vec<SocketAddr>, Trouble> {
    let asked = tokio::net::lookup_host((address.host.as_str(), address.port));
    let found = tokio::time::timeout(STEP_TIMEOUT, asked).await;
    let found =
        found.map_err(|_| Trouble::new(Step::Name, format!("the name lookup of {} timed out", address.host)))?;
    let found: Vec<SocketAddr> = found.map_err(|error| Trouble::new(Step::Name, error))?.collect();
    if found.is_empty() { Err(Trouble::new(Step::Name, "it has no address")) } else { Ok(found) }
}

/// Connects to the first of these addresses that answers.
pub async fn connect(addresses: &[SocketAddr]) -> Result<TcpStream, Trouble> {
    let stream = tokio::time::timeout(CONNECT_TIMEOUT, TcpStream::connect(addresses)).await;
    let stream = stream.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()));
    stream.and_then(|stream| stream.set_nodelay(true).map(|()| stream)).map_err(|error| Trouble::new(Step::Port, error))
}

/// A connection in both directions, encrypted or not.
pub struct Line {
    reader: Box<dyn AsyncRead + Send + Unpin>,
    writer: Box<dyn AsyncWrite + Send + Unpin>,
    watch: Watch,
    /// Its version of TLS and cipher suite, if it is encrypted.
    pub encryption: Option<String>,
}

/// Limits the time of a step.
async fn in_time<T>(step: Step, work: impl Future<Output = io::Result<T>>) -> Result<T, Trouble> {
    let outcome = tokio::time::timeout(STEP_TIMEOUT, work).await;
    let silent = || Trouble::new(step, format!("no answer within {} s", STEP_TIMEOUT.as_secs()));
    outcome.map_err(|_| silent())?.map_err(|error| Trouble::io(step, &error))
}

impl Line {
    /// Makes a line of a connection, with TLS if the cluster requires it.
    pub async fn secured(stream: TcpStream, address: &Address, access: &Access, watch: Watch) -> Result<Line, Trouble> {
        let Some(tls) = &access.tls else {
            let (reader, writer) = stream.into_split();
            return Ok(Line { reader: Box::new(reader), writer: Box::new(writer), watch, encryption: None });
        };
        let stream = in_time(Step::Tls, tls.secure(stream, &address.host)).await?;
        let (_, session) = stream.get_ref();
        let version = session.protocol_version().map(|version| format!("{version:?}").replace('_', "."));
        let suite = session.negotiated_cipher_suite().map(|suite| format!("{:?}", suite.suite()));
        let encryption = Some([version, suite].into_iter().flatten().collect::<Vec<_>>().join(", "));
        let (reader, writer) = tokio::io::split(stream);
        Ok(Line { reader: Box::new(reader), writer: Box::new(writer), watch, encryption })
    }

    /// Sends a frame and returns the response, without its length.
    async fn exchange(&mut self, frame: &[u8]) -> io::Result<Bytes> {
        self.writer.write_all(frame).await?;
        self.writer.flush().await?;
        read_frame(&mut self.reader, &self.watch).await
    }

    /// Asks for the versions that the other side supports, in version 0, which every broker answers.
    pub async fn versions(&mut self, client_id: &str) -> Result<Versions, Trouble> {
        let header = header(ApiKey::ApiVersions, 0, 0, client_id);
        let request = Request::ApiVersions(ApiVersionsRequest::default());
        let frame = codec::encode_request(&header, &request).map_err(|error| Trouble::new(Step::Protocol, error))?;
        let answer = in_time(Step::Protocol, self.exchange(&frame.to_bytes())).await;
        let frame = match self.encryption {
            Some(_) => answer?,
            // As servers do that expect TLS.
            None => answer.map_err(|trouble| {
                trouble.if_closed("it closed the connection at our first word: it may speak TLS there")
            })?,
        };
        match codec::decode_response(ApiKey::ApiVersions, 0, frame) {
            Ok((_, Response::ApiVersions(response))) => {
                let versions: Versions =
                    response.api_keys.iter().map(|api| (api.api_key, (api.min_version, api.max_version))).collect();
                match versions.contains_key(&ApiKey::Metadata.key()) {
                    true => Ok(versions),
                    false => {
                        Err(Trouble::new(Step::Protocol, "it serves no clients: this seems to be a controller's port"))
                    }
                }
            }
            Ok(_) => Err(Trouble::new(Step::Protocol, "no ApiVersions")),
            Err(error) => Err(Trouble::new(Step::Protocol, error)),
        }
    }

    /// Logs in, if the cluster requires it.
    pub async fn login(&mut self, access: &Access, versions: &Versions) -> Result<Option<Session>, Trouble> {
        let Some(mut login) = begin_login(access, versions).await? else { return Ok(None) };
        for number in 0.. {
            let frame = in_time(Step::Login, self.exchange(&login.request(number))).await?;
            match login.answer(frame) {
                Ok(None) => {}
                Ok(session) => {
                    access.account.iter().for_each(|account| account.accepted());
                    return Ok(session);
                }
                Err(refusal) => return Err(refused(access, &refusal).await),
            }
        }
        unreachable!("an exchange has an end")
    }
}

/// Gets the token for a login before a connection is opened: that can take longer than a broker waits for the login.
pub async fn prefetch_token(access: &Access) -> Result<(), Trouble> {
    let Some(account) = &access.account else { return Ok(()) };
    account.credentials().await.map(drop).map_err(|reason| Trouble::new(Step::Login, reason))
}

async fn begin_login(access: &Access, versions: &Versions) -> Result<Option<Login>, Trouble> {
    let Some(account) = &access.account else { return Ok(None) };
    if let Some(reason) = account.given_up() {
        return Err(Trouble { cause: Cause::Refused, ..Trouble::new(Step::Login, reason) });
    }
    let credentials = account.credentials().await.map_err(|reason| Trouble::new(Step::Login, reason))?;
    let newest = versions.get(&SASL_AUTHENTICATE).map_or(0, |(_, newest)| *newest);
    let login = Login::new(account.mechanism, &credentials, &account::nonce(), &access.client_id, newest);
    login.map(Some).map_err(|refusal| Trouble::refusal(&refusal))
}

async fn refused(access: &Access, refusal: &Refusal) -> Trouble {
    let trouble = Trouble::refusal(refusal);
    if let Some(account) = access.account.as_ref().filter(|_| trouble.cause == Cause::Refused) {
        account.refused(&trouble.reason).await;
    }
    trouble
}

fn header(api: ApiKey, version: i16, correlation_id: i32, client_id: &str) -> RequestHeader {
    RequestHeader { api, version, correlation_id, client_id: Some(client_id.to_owned()), client_host: None }
}

/// What to do with the response to a request.
enum Expected {
    /// Give it to the machine. An API, its version, and a name that an older version does not repeat.
    Call(u64, ApiKey, i16, Option<StrBytes>),
    /// Continue the renewal of the login.
    Login(oneshot::Sender<Bytes>),
}

/// Requests that wait for their response on a connection, in order of correlation id.
type Waiting = Arc<Mutex<SortedMap<i32, Expected>>>;

fn expect(waiting: &Waiting, correlation_id: i32, expected: Expected) {
    waiting.lock().unwrap_or_else(PoisonError::into_inner).insert(correlation_id, expected);
}

/// A connection to a broker after all steps.
pub(super) struct Opened {
    line: Line,
    versions: Versions,
    session: Option<Session>,
}

/// Takes all steps to a broker.
async fn open(address: &Address, access: &Access, watch: Watch) -> Result<Opened, Trouble> {
    let addresses = resolve(address).await?;
    prefetch_token(access).await?;
    let stream = connect(&addresses).await?;
    let mut line = Line::secured(stream, address, access, watch).await.map_err(|trouble| trouble.seen_by(access))?;
    let versions = line.versions(&access.client_id).await.map_err(|trouble| trouble.seen_by(access))?;
    let session = line.login(access, &versions).await?;
    Ok(Opened { line, versions, session })
}

impl Opened {
    /// The versions of an API that the broker knows.
    pub(super) fn versions_of(&self, key: i16) -> Option<(i16, i16)> {
        self.versions.get(&key).copied()
    }

    /// Sends a frame and returns the response, without its length.
    pub(super) async fn exchange(&mut self, frame: &[u8]) -> Result<Bytes, Trouble> {
        in_time(Step::Talk, self.line.exchange(frame)).await
    }
}

/// Connects to the first of these addresses that accepts us. While one is silent, the next is tried in parallel. If all fail, returns the first error.
pub(super) async fn open_first(
    addresses: Vec<Address>,
    access: &Arc<Access>,
    watch: &Watch,
) -> (Address, Result<Opened, Trouble>) {
    let mut left = addresses.into_iter();
    let mut attempts = JoinSet::new();
    let mut first_end: Option<(Address, Trouble)> = None;
    loop {
        let next = left.next();
        let is_last = next.is_none();
        if let Some(address) = next {
            let (access, watch) = (Arc::clone(access), watch.clone());
            attempts.spawn(async move {
                let outcome = open(&address, &access, watch).await;
                (address, outcome)
            });
        }
        let ended = match is_last {
            true => attempts.join_next().await,
            false => match tokio::time::timeout(HEAD_START, attempts.join_next()).await {
                Ok(ended) => ended,
                Err(_) => continue,
            },
        };
        match ended {
            Some(Ok((address, Err(trouble)))) if trouble.cause != Cause::Refused => {
                first_end.get_or_insert((address, trouble));
            }
            Some(Ok(ended)) => return ended,
            Some(Err(broken)) => std::panic::resume_unwind(broken.into_panic()),
            None => {
                let (address, trouble) = first_end.expect("there is an address, and every attempt has failed");
                return (address, Err(trouble));
            }
        }
    }
}

/// Exchanges requests and responses until one side closes the connection.
pub(super) async fn converse(
    opened: Opened,
    access: &Access,
    orders: mpsc::UnboundedReceiver<Order>,
    tell: &mpsc::UnboundedSender<FromConnection>,
    watch: Watch,
) -> Result<(), Trouble> {
    // Only responses after the setup count as received.
    watch.pulse.received.store(0, Ordering::Relaxed);
    let waiting = Waiting::default();
    let Opened { line: Line { reader, writer, .. }, versions, session } = opened;
    let writing = Writing {
        writer,
        access,
        versions,
        waiting: &waiting,
        tell,
        watch: &watch,
        number: 0,
        renew_at: renewal(session),
    };
    let mut answered = 0;
    let outcome = tokio::select! {
        result = writing.run(orders) => result,
        result = read_answers(reader, &waiting, tell, &watch, &mut answered) => result,
    };
    match answered == 0 && access.account.is_none() {
        // Without a login, a listener that requires one answers only ApiVersions.
        true => outcome
            .map_err(|trouble| trouble.if_closed("it closed the connection before it answered: it may want a login")),
        false => outcome,
    }
}

fn renewal(session: Option<Session>) -> Option<Instant> {
    let lifetime = Duration::from_millis(session?.lifetime_ms?);
    Some(Instant::now() + lifetime.mul_f64(RENEWED_AFTER))
}

/// The sending half of a connection.
struct Writing<'a> {
    writer: Box<dyn AsyncWrite + Send + Unpin>,
    access: &'a Access,
    versions: Versions,
    waiting: &'a Waiting,
    tell: &'a mpsc::UnboundedSender<FromConnection>,
    watch: &'a Watch,
    /// The last correlation id.
    number: i32,
    /// From here on the session is renewed before the next request.
    renew_at: Option<Instant>,
}

impl Writing<'_> {
    async fn run(mut self, mut orders: mpsc::UnboundedReceiver<Order>) -> Result<(), Trouble> {
        while let Some(order) = orders.recv().await {
            if self.renew_at.is_some_and(|at| Instant::now() >= at) {
                self.renew().await?;
            }
            self.send(order).await.map_err(|error| Trouble::io(Step::Talk, &error))?;
        }
        // An orderly shutdown: the last request arrives before it.
        self.writer.shutdown().await.map_err(|error| Trouble::io(Step::Talk, &error))
    }

    async fn send(&mut self, order: Order) -> io::Result<()> {
        let api = order.request.api();
        let version = self.versions.get(&api.key()).and_then(|&(min, max)| {
            let version = max.min(newest_version(api));
            (version >= min.max(api.min_version())).then_some(version)
        });
        let encoded = match version {
            Some(version) => {
                self.number = self.number.wrapping_add(1);
                let header = header(api, version, self.number, &self.access.client_id);
                let (older, name) = older::request(&order.request, version).unzip();
                let request = older.as_ref().unwrap_or(&order.request);
                let frame = codec::encode_request(&header, request).map_err(|error| error.to_string());
                frame.map(|frame| (version, name, frame))
            }
            None => Err(format!("the cluster does not serve {} in a version that we know", api.name())),
        };
        match encoded {
            Ok((version, name, frame)) => {
                if order.expects_answer {
                    expect(self.waiting, self.number, Expected::Call(order.call, api, version, name));
                }
                self.watch.sending(frame.pieces.iter().map(Bytes::len).sum());
                for piece in &frame.pieces {
                    self.writer.write_all(piece).await?;
                }
                self.writer.flush().await?;
            }
            Err(reason) => {
                let answer = match &order.request {
                    // Consumers continue without it.
                    Request::OffsetForLeaderEpoch(request) => Answer::Response(Box::new(validation::refusal(request))),
                    _ => Answer::Failed(reason),
                };
                let _ = self.tell.send(FromConnection::Answer { call: order.call, answer });
            }
        }
        Ok(())
    }

    /// Logs in again. Responses to earlier requests may still arrive meanwhile.
    async fn renew(&mut self) -> Result<(), Trouble> {
        let Some(mut login) = begin_login(self.access, &self.versions).await? else { return Ok(()) };
        loop {
            self.number = self.number.wrapping_add(1);
            let (answer, answered) = oneshot::channel();
            expect(self.waiting, self.number, Expected::Login(answer));
            let asked = async {
                self.writer.write_all(&login.request(self.number)).await?;
                self.writer.flush().await?;
                answered.await.map_err(|_| io::ErrorKind::UnexpectedEof.into())
            };
            // No timeout here: a broker may hold an earlier response for minutes.
            let frame = asked.await.map_err(|error| Trouble::io(Step::Login, &error))?;
            match login.answer(frame) {
                Ok(None) => {}
                Ok(session) => {
                    self.renew_at = renewal(session);
                    return Ok(());
                }
                Err(refusal) => return Err(refused(self.access, &refusal).await),
            }
        }
    }
}

async fn read_answers(
    mut reader: Box<dyn AsyncRead + Send + Unpin>,
    waiting: &Waiting,
    tell: &mpsc::UnboundedSender<FromConnection>,
    watch: &Watch,
    answered: &mut u64,
) -> Result<(), Trouble> {
    let broken = |reason: &str| Trouble::new(Step::Talk, reason);
    loop {
        let frame = read_frame(&mut reader, watch).await.map_err(|error| Trouble::io(Step::Talk, &error))?;
        let id = codec::response_correlation_id(&frame).ok_or_else(|| broken("an answer that is cut short"))?;
        let expected = waiting.lock().unwrap_or_else(PoisonError::into_inner).remove(&id);
        let (call, api, version, name) = match expected {
            Some(Expected::Call(call, api, version, name)) => (call, api, version, name),
            Some(Expected::Login(login)) => {
                let _ = login.send(frame);
                continue;
            }
            None => return Err(broken("an answer to no question")),
        };
        *answered += 1;
        let answer = match codec::decode_response(api, version, frame) {
            Ok((_, response)) => Answer::Response(Box::new(match name {
                Some(name) => older::response(response, name),
                None => response,
            })),
            Err(error) => Answer::Failed(error.to_string()),
        };
        if tell.send(FromConnection::Answer { call, answer }).is_err() {
            return Ok(());
        }
    }
}

/// The next frame, without its length.
async fn read_frame(reader: &mut (impl AsyncRead + Unpin), watch: &Watch) -> io::Result<Bytes> {
    let mut prefix = [0; 4];
    reader.read_exact(&mut prefix).await?;
    watch.received(prefix.len());
    let length = match prefix {
        // The first bytes of a TLS alert, and of a web server's response.
        [0x15, 3, ..] => {
            return Err(io::Error::other("it speaks TLS there: security.protocol=SSL, or SASL_SSL with a login"));
        }
        [b'H', b'T', b'T', b'P'] => return Err(io::Error::other("it is a web server")),
        prefix => usize::try_from(i32::from_be_bytes(prefix)).map_err(|_| io::ErrorKind::InvalidData)?,
    };
    if length > RESPONSE_BYTES_MAX {
        return Err(io::Error::other(format!("a response of {length} bytes")));
    }
    let mut frame = BytesMut::with_capacity(length);
    let mut rest = reader.take(length as u64);
    while frame.len() < length {
        match rest.read_buf(&mut frame).await? {
            0 => return Err(io::ErrorKind::UnexpectedEof.into()),
            bytes => watch.received(bytes),
        }
    }
    Ok(frame.freeze())
}
