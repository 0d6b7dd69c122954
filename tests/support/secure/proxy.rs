//! A proxy for our brokers with TLS and SASL: it requires a login as Kafka's brokers do, and
//! forwards everything else. It can also be a slow line.
//!
//! As in Kafka, only ApiVersions is answered before the login, and a client without a new login
//! after its session's end is disconnected (KIP-368).

use super::scram::{SaslReply, SaslServer};
use bytes::{Buf, BufMut, Bytes, BytesMut};
use kafka_protocol::messages::api_versions_response::ApiVersion;
use kafka_protocol::messages::{
    SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest, SaslHandshakeResponse,
};
use kafka_protocol::protocol::{Decodable, Encodable, StrBytes};
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::codec::{self, RequestHeader, Response};
use parking_lot::Mutex;
use rustls::ServerConfig;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Runtime;
use tokio::time::Instant;
use tokio_rustls::TlsAcceptor;

const SASL_HANDSHAKE: i16 = 17;
const SASL_AUTHENTICATE: i16 = 36;
/// A client that is held up by other work is not cut off so soon after its session's end.
const SESSION_GRACE: Duration = Duration::from_secs(5);
/// What is longer is no request.
const FRAME_BYTES_MAX: usize = 64 << 20;

/// The SASL login that the proxy requires.
#[derive(Debug, Clone)]
pub struct SaslConfig {
    /// The mechanisms that are offered.
    pub mechanisms: &'static [&'static str],
    /// The name.
    pub user: &'static str,
    /// Its password, or the token that is good.
    pub secret: &'static str,
    /// How long a login is good for.
    pub session: Option<Duration>,
}

/// The configuration of a proxy.
#[derive(Clone, Default)]
pub struct ProxyConfig {
    /// TLS, with these certificates.
    pub tls: Option<Arc<ServerConfig>>,
    /// A login.
    pub sasl: Option<SaslConfig>,
    /// How many bytes a second pass, in each direction, over all connections.
    pub bytes_per_s: Option<u64>,
}

/// What the proxy has counted.
#[derive(Debug, Default)]
pub struct ProxyStats {
    /// Connections.
    pub connections: AtomicUsize,
    /// Logins that were accepted, and those that were not.
    pub accepted: AtomicUsize,
    pub rejected: AtomicUsize,
    /// The most logins on one connection.
    pub max_logins_per_connection: AtomicUsize,
}

/// A proxy in front of a broker that adds TLS, a SASL login and a bandwidth limit.
pub struct SecureProxy {
    pub port: u16,
    pub stats: Arc<ProxyStats>,
    _runtime: Runtime,
}

pub struct ProxyState {
    settings: ProxyConfig,
    broker: u16,
    port: u16,
    stats: Arc<ProxyStats>,
    /// Until when the line is busy, inwards and outwards.
    busy_until: [Mutex<Instant>; 2],
}

pub type Reader = Box<dyn AsyncRead + Send + Unpin>;
pub type Writer = Arc<tokio::sync::Mutex<Box<dyn AsyncWrite + Send + Unpin>>>;

impl SecureProxy {
    /// Stands before the broker on this port of 127.0.0.1.
    pub fn start(broker: u16, settings: ProxyConfig) -> SecureProxy {
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(2)
            .enable_all()
            .build()
            .expect("a runtime");
        let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).expect("a free port");
        let port = listener.local_addr().expect("an address").port();
        let stats = Arc::new(ProxyStats::default());
        let busy_until = [Mutex::new(Instant::now()), Mutex::new(Instant::now())];
        let shared =
            Arc::new(ProxyState { settings, broker, port, stats: Arc::clone(&stats), busy_until });
        runtime.spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                shared.stats.connections.fetch_add(1, Ordering::SeqCst);
                let shared = Arc::clone(&shared);
                // However it ends, the client sees it.
                tokio::spawn(async move { serve(stream, &shared).await });
            }
        });
        SecureProxy { port, stats, _runtime: runtime }
    }

    /// Where clients find it.
    pub fn address(&self) -> String {
        format!("localhost:{}", self.port)
    }
}

async fn serve(stream: TcpStream, shared: &Arc<ProxyState>) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let (mut reader, writer): (Reader, Box<dyn AsyncWrite + Send + Unpin>) =
        match &shared.settings.tls {
            Some(config) => {
                let (reader, writer) =
                    tokio::io::split(TlsAcceptor::from(Arc::clone(config)).accept(stream).await?);
                (Box::new(reader), Box::new(writer))
            }
            None => {
                let (reader, writer) = stream.into_split();
                (Box::new(reader), Box::new(writer))
            }
        };
    let writer: Writer = Arc::new(tokio::sync::Mutex::new(writer));
    let (mut from_broker, mut to_broker) =
        TcpStream::connect(("127.0.0.1", shared.broker)).await?.into_split();
    let in_flight = Arc::new(Mutex::new(std::collections::VecDeque::<RequestHeader>::new()));
    let pending = Arc::clone(&in_flight);
    let back = Arc::clone(&writer);
    let outwards = Arc::clone(shared);
    let responder = tokio::spawn(async move {
        while let Ok(frame) = read_frame(&mut from_broker, None).await {
            let header = pending.lock().pop_front().expect("an answer to a question");
            let frame = if is_rewritten(header.api) {
                rewrite_response(&header, frame, &outwards)
            } else {
                frame
            };
            if write_frame(&mut *back.lock().await, &frame, Some(&*outwards)).await.is_err() {
                return;
            }
        }
    });
    let ended = handle_requests(&mut reader, &writer, &mut to_broker, &in_flight, shared).await;
    responder.abort();
    let _ = writer.lock().await.shutdown().await;
    ended
}

/// What clients learn other addresses and other APIs from.
fn is_rewritten(api: ApiKey) -> bool {
    matches!(
        api,
        ApiKey::ApiVersions | ApiKey::Metadata | ApiKey::DescribeCluster | ApiKey::FindCoordinator
    )
}

async fn handle_requests(
    reader: &mut Reader,
    writer: &Writer,
    to_broker: &mut (impl AsyncWrite + Unpin),
    in_flight: &Mutex<std::collections::VecDeque<RequestHeader>>,
    shared: &ProxyState,
) -> io::Result<()> {
    let mut login: Option<SaslServer> = None;
    let mut logins = 0;
    let mut until = None;
    loop {
        let frame = read_frame(reader, Some(shared)).await?;
        let key = frame.slice(..2).get_i16();
        let version = frame.slice(2..4).get_i16();
        let id = frame.slice(4..8).get_i32();
        if let Some(sasl) = &shared.settings.sasl {
            let body =
                frame.slice(8 + 2 + usize::try_from(frame.slice(8..10).get_i16()).unwrap_or(0)..);
            if key == SASL_HANDSHAKE {
                let mechanism = SaslHandshakeRequest::decode(&mut body.clone(), version)
                    .map_err(io::Error::other)?
                    .mechanism;
                let is_offered = sasl.mechanisms.contains(&&*mechanism);
                let offered =
                    sasl.mechanisms.iter().map(|name| StrBytes::from_static_str(name)).collect();
                let response = SaslHandshakeResponse::default().with_mechanisms(offered);
                let response = response.with_error_code(if is_offered { 0 } else { 33 });
                login = is_offered.then(|| SaslServer::new(&mechanism, sasl.user, sasl.secret));
                write_response(writer, id, &response, version, shared).await?;
                continue;
            }
            if key == SASL_AUTHENTICATE {
                let auth_bytes = SaslAuthenticateRequest::decode(&mut body.clone(), version)
                    .map_err(io::Error::other)?
                    .auth_bytes;
                let verdict = login.as_mut().expect("a handshake came first").evaluate(&auth_bytes);
                let mut response = SaslAuthenticateResponse::default();
                match &verdict {
                    SaslReply::Challenge(next) => response = response.with_auth_bytes(next.clone()),
                    SaslReply::Accepted(last) => {
                        logins += 1;
                        shared.stats.accepted.fetch_add(1, Ordering::SeqCst);
                        shared.stats.max_logins_per_connection.fetch_max(logins, Ordering::SeqCst);
                        until =
                            sasl.session.map(|session| Instant::now() + session + SESSION_GRACE);
                        let lifetime_ms = sasl.session.map_or(0, |session| {
                            i64::try_from(session.as_millis()).expect("short")
                        });
                        response = response
                            .with_auth_bytes(last.clone())
                            .with_session_lifetime_ms(lifetime_ms);
                    }
                    SaslReply::Rejected => {
                        shared.stats.rejected.fetch_add(1, Ordering::SeqCst);
                        let message = StrBytes::from_static_str(
                            "Authentication failed: Invalid username or password",
                        );
                        response = response.with_error_code(58).with_error_message(Some(message));
                    }
                }
                write_response(writer, id, &response, version, shared).await?;
                if matches!(verdict, SaslReply::Rejected) {
                    return Ok(());
                }
                continue;
            }
            let is_over = until.is_some_and(|until| Instant::now() > until);
            if (logins == 0 && key != ApiKey::ApiVersions.key()) || is_over {
                return Ok(());
            }
        }
        let api = ApiKey::from_key(key).expect("an API that we serve");
        let header =
            RequestHeader { api, version, correlation_id: id, client_id: None, client_host: None };
        in_flight.lock().push_back(header);
        write_frame(to_broker, &frame, None).await?;
    }
}

/// An answer in which the broker is where the front is, and serves SASL.
fn rewrite_response(header: &RequestHeader, frame: Bytes, shared: &ProxyState) -> Bytes {
    let (_, mut response) =
        codec::decode_response(header.api, header.version, frame).expect("our broker's answer");
    let host = StrBytes::from_static_str("localhost");
    let port = i32::from(shared.port);
    match &mut response {
        Response::ApiVersions(response) if shared.settings.sasl.is_some() => {
            let sasl = [(SASL_HANDSHAKE, 1), (SASL_AUTHENTICATE, 2)];
            let sasl = sasl.map(|(key, newest)| {
                ApiVersion::default().with_api_key(key).with_max_version(newest)
            });
            response.api_keys.extend(sasl);
        }
        Response::Metadata(response) => {
            response
                .brokers
                .iter_mut()
                .for_each(|broker| (broker.host, broker.port) = (host.clone(), port));
        }
        Response::DescribeCluster(response) => {
            response
                .brokers
                .iter_mut()
                .for_each(|broker| (broker.host, broker.port) = (host.clone(), port));
        }
        Response::FindCoordinator(response) if header.version < 4 => {
            (response.host, response.port) = (host, port)
        }
        Response::FindCoordinator(response) => {
            response
                .coordinators
                .iter_mut()
                .for_each(|found| (found.host, found.port) = (host.clone(), port));
        }
        _ => {}
    }
    codec::encode_response(header, &response).expect("it was one").to_bytes().slice(4..)
}

async fn write_response(
    writer: &Writer,
    id: i32,
    response: &impl Encodable,
    version: i16,
    shared: &ProxyState,
) -> io::Result<()> {
    let mut frame = BytesMut::new();
    frame.put_i32(id);
    // `SaslAuthenticate` has tagged fields from version 2 on, which none of our clients speaks.
    assert!(version < 2, "and so has its header");
    response.encode(&mut frame, version).map_err(io::Error::other)?;
    write_frame(&mut *writer.lock().await, &frame, Some(shared)).await
}

async fn read_frame(
    reader: &mut (impl AsyncRead + Unpin),
    line: Option<&ProxyState>,
) -> io::Result<Bytes> {
    let length = usize::try_from(reader.read_i32().await?).map_err(io::Error::other)?;
    if length > FRAME_BYTES_MAX {
        return Err(io::ErrorKind::InvalidData.into());
    }
    let mut frame = vec![0; length];
    for piece in frame.chunks_mut(8_192) {
        reader.read_exact(piece).await?;
        throttle(line, 0, piece.len()).await;
    }
    Ok(frame.into())
}

async fn write_frame(
    writer: &mut (impl AsyncWrite + Unpin + ?Sized),
    frame: &[u8],
    line: Option<&ProxyState>,
) -> io::Result<()> {
    writer.write_all(&i32::try_from(frame.len()).expect("small").to_be_bytes()).await?;
    for piece in frame.chunks(8_192) {
        throttle(line, 1, piece.len()).await;
        writer.write_all(piece).await?;
        writer.flush().await?;
    }
    writer.flush().await
}

/// Waits as long as so many bytes take on the line, after those that are on it already.
async fn throttle(line: Option<&ProxyState>, direction: usize, bytes: usize) {
    let Some((line, rate)) = line.and_then(|line| Some((line, line.settings.bytes_per_s?))) else {
        return;
    };
    let until = {
        let mut busy_until = line.busy_until[direction].lock();
        *busy_until =
            busy_until.max(Instant::now()) + Duration::from_secs_f64(bytes as f64 / rate as f64);
        *busy_until
    };
    tokio::time::sleep_until(until).await;
}
