//! The connection of one client: reads requests, and writes responses in the order of the requests.
//!
//! A task reads. The broker's own thread writes small responses if the socket accepts them; otherwise a second task
//! does.
//!
//! Invariants: a connection has at most [`MAX_REQUESTS`] unanswered requests, and reads no more while the client does
//! not take responses. All connections of a broker together use at most the bytes of its budget. Invalid input
//! closes only its own connection, and is reported with the peer and the reason. An idle connection has no buffer and
//! no thread, and uses no CPU time until its idle timeout.
//!
//! Not here: the meaning of requests.

use crate::live::advertised;
use crate::live::client_link::ClientLink;
use crate::live::client_processes::canonical_address;
use crate::live::extra_listener::ListenerEndpoint;
use crate::live::history::HostEvent;
use crate::live::login::{self, LoginState};
use crate::live::mailbox::MailboxItem;
use crate::live::quotas::ChannelMute;
use crate::live::request_metrics::RequestMetrics;
use crate::live::service::Service;
use crate::live::tls::TlsSession;
use bytes::{Buf, Bytes, BytesMut};
use kafkarium_engine::io::RequestToken;
use kafkarium_engine::time::Instant;
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::codec::{EncodeError, EncodedFrame, RequestHeader, Response, encode_response};
use kafkarium_protocol::frame::{FrameSplitter, LENGTH_SIZE};
use kafkarium_protocol::ids::ConnectionId;
use kafkarium_protocol::versions::unsupported_version_response;
use std::collections::VecDeque;
use std::io::{self, IoSlice};
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::sync::{Notify, OwnedSemaphorePermit};

/// Unanswered requests of one connection.
const MAX_REQUESTS: usize = 256;
/// A connection with more unsent bytes of responses reads no more requests.
const MAX_UNSENT_BYTES: usize = 8 * 1024 * 1024;
/// Responses up to this size are written by the thread that made them.
const DIRECT_WRITE_BYTES: usize = 64 * 1024;
/// A frame that claims more than this has to be within the budget before more of it is read.
const LARGE_FRAME_BYTES: usize = 1024 * 1024;
/// What Linux takes in one vectored write.
const MAX_IO_SLICES: usize = 1024;
/// A frame up to this size is copied out of the buffer that it was read into: what is kept of it, in the tail of a log, would keep all of
/// the buffer.
const COPY_BYTES: usize = 4 * 1024;
/// How long a refused client has to read the reason.
const CLOSE_DELAY: Duration = Duration::from_millis(100);
/// A client that announces a frame of more than [`LARGE_FRAME_BYTES`] and sends nothing for this long is disconnected.
const LARGE_FRAME_TIMEOUT: Duration = Duration::from_secs(30);

enum ResponseState {
    Pending,
    Ready(Option<EncodedFrame>),
}

struct ResponseSlot {
    token: RequestToken,
    /// When it arrived, in real time.
    received_at: std::time::Instant,
    /// Its response may be larger than any other.
    is_fetch: bool,
    /// It is a SASL message without a header, and so is its response.
    is_raw: bool,
    header: Option<RequestHeader>,
    reply: ResponseState,
    _bytes: Option<OwnedSemaphorePermit>,
}

#[derive(Default)]
struct ConnectionState {
    slots: VecDeque<ResponseSlot>,
    /// Pieces to be written; the first may be partly written.
    out: VecDeque<Bytes>,
    out_bytes: usize,
    /// Responses that a faulty link delays, in order, with the times at which they have passed it.
    delayed: VecDeque<(Instant, EncodedFrame)>,
    /// When the last request that a faulty link has delayed arrives.
    delayed_until: Instant,
    /// The encoding error that ended the connection.
    encode_error: Option<EncodeError>,
}

impl ConnectionState {
    fn enqueue(&mut self, frame: EncodedFrame) {
        self.out_bytes += frame.size();
        self.out.extend(frame.chunks);
    }

    /// Moves responses that have passed the link to the output.
    fn release_delayed(&mut self, now: Instant) {
        while self.delayed.front().is_some_and(|(at, _)| *at <= now) {
            if let Some((_, frame)) = self.delayed.pop_front() {
                self.enqueue(frame);
            }
        }
    }
}

/// A client's connection.
pub struct Connection {
    pub id: ConnectionId,
    peer: SocketAddr,
    stream: TcpStream,
    link: Arc<ClientLink>,
    /// The listener that the client uses, if that is not the plain one.
    endpoint: Option<ListenerEndpoint>,
    /// TLS, if the listener speaks it.
    tls: Option<Box<TlsSession>>,
    pub login: LoginState,
    requests: Arc<RequestMetrics>,
    mute: ChannelMute,
    state: Mutex<ConnectionState>,
    opened_at: std::time::Instant,
    /// When something was read or written last, in milliseconds since then.
    active_ms: AtomicU64,
    /// There is data to write that the broker's thread could not write.
    write_needed: Notify,
    /// A response was written: there is room for another request.
    response_sent: Notify,
    is_closed: AtomicBool,
    /// Its broker ends it: nothing more is read.
    is_closing: AtomicBool,
    closed: Notify,
}

impl Connection {
    /// A connection that was accepted.
    pub fn new(
        id: ConnectionId,
        peer: SocketAddr,
        stream: TcpStream,
        link: Arc<ClientLink>,
        requests: Arc<RequestMetrics>,
        endpoint: Option<ListenerEndpoint>,
    ) -> Connection {
        Connection {
            id,
            peer,
            stream,
            link,
            tls: endpoint.as_ref().and_then(ListenerEndpoint::tls_session).map(Box::new),
            login: LoginState::new(endpoint.as_ref().is_some_and(ListenerEndpoint::has_login)),
            endpoint,
            requests,
            mute: ChannelMute::default(),
            state: Mutex::default(),
            opened_at: std::time::Instant::now(),
            active_ms: AtomicU64::new(0),
            write_needed: Notify::new(),
            response_sent: Notify::new(),
            is_closed: AtomicBool::new(false),
            is_closing: AtomicBool::new(false),
            closed: Notify::new(),
        }
    }

    fn lock(&self) -> MutexGuard<'_, ConnectionState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn record_activity(&self) {
        let passed = u64::try_from(self.opened_at.elapsed().as_millis()).unwrap_or(u64::MAX);
        self.active_ms.store(passed, Ordering::Relaxed);
    }

    /// Lets delayed responses check the clock again.
    pub fn wake_writer(&self) {
        self.write_needed.notify_one();
    }

    /// The step that the client has to complete before it is served; `None`: there is none left.
    fn pending_step(&self) -> Option<&'static str> {
        if self.tls.as_ref().is_some_and(|tls| tls.is_handshaking()) {
            return Some("TLS handshake");
        }
        self.login.is_pending().then_some("login")
    }

    /// The splitter with the size limit for its next frame.
    fn splitter(&self, service: &Service) -> FrameSplitter {
        if self.login.is_pending() { service.login_splitter } else { service.splitter }
    }

    /// Its two ends, the client's first. `listens` is where its broker does.
    pub fn socket_addrs(&self, listens: SocketAddr) -> (SocketAddr, SocketAddr) {
        (canonical_address(self.peer), canonical_address(self.stream.local_addr().unwrap_or(listens)))
    }

    /// The requests that wait for their answers.
    pub fn in_flight_tokens(&self) -> Vec<RequestToken> {
        self.lock().slots.iter().map(|slot| slot.token).collect()
    }

    /// The header of a request that waits for its answer.
    pub fn header_of(&self, token: RequestToken) -> Option<RequestHeader> {
        let state = self.lock();
        let at = state.slots.binary_search_by_key(&token, |slot| slot.token).ok()?;
        state.slots[at].header.clone()
    }

    /// Answers a request; `None`: it has no response. The connection closes if the version cannot express the response.
    pub fn respond(&self, token: RequestToken, response: Option<&Response>) {
        let endpoint_response = self.endpoint.as_ref().zip(response);
        let renamed = endpoint_response
            .and_then(|(endpoint, response)| advertised::rewrite_addresses(&endpoint.listener, response));
        let response = renamed.as_ref().or(response);
        let mut state = self.lock();
        let Ok(at) = state.slots.binary_search_by_key(&token, |slot| slot.token) else { return };
        let slot = &mut state.slots[at];
        let header = slot.header.take();
        if let Some(header) = &header {
            self.requests.record_response(header.api, slot.received_at);
        }
        let encoded = match slot.is_raw {
            true => Ok(response.and_then(login::raw_response)),
            false => response.zip(header).map(|(response, header)| encode_response(&header, response)).transpose(),
        };
        match encoded {
            Ok(frame) => slot.reply = ResponseState::Ready(frame),
            Err(error) => {
                state.encode_error = Some(error);
                drop(state);
                return self.close(false);
            }
        }
        if at == 0 {
            self.send_ready(state);
        }
    }

    /// Sends the responses that are ready, in the order of the requests.
    fn send_ready(&self, mut state: MutexGuard<'_, ConnectionState>) {
        let was_idle = state.out.is_empty();
        while matches!(state.slots.front(), Some(ResponseSlot { reply: ResponseState::Ready(_), .. })) {
            if let Some(ResponseSlot { reply: ResponseState::Ready(Some(frame)), .. }) = state.slots.pop_front() {
                if self.link.is_faulty() || !state.delayed.is_empty() {
                    let before = state.delayed.back().map_or(Instant::ZERO, |(at, _)| *at);
                    let at = self.link.response_arrival(frame.size()).max(before);
                    state.delayed.push_back((at, frame));
                } else {
                    state.enqueue(frame);
                }
            }
        }
        let mut is_left = !state.out.is_empty();
        if was_idle && is_left && state.out_bytes <= DIRECT_WRITE_BYTES && self.link.may_write() {
            // An error shows again to the task that writes, which closes the connection.
            is_left = !matches!(self.write_some(&mut state), Ok(true));
        }
        is_left |= !state.delayed.is_empty();
        drop(state);
        if is_left {
            self.write_needed.notify_one();
        }
        self.response_sent.notify_one();
    }

    /// Writes what the socket takes. True when nothing is left.
    fn write_some(&self, state: &mut ConnectionState) -> io::Result<bool> {
        while !state.out.is_empty() {
            let slices: Vec<IoSlice> = state.out.iter().take(MAX_IO_SLICES).map(|piece| IoSlice::new(piece)).collect();
            let written = match &self.tls {
                None => self.stream.try_write_vectored(&slices),
                Some(tls) => tls.try_write_vectored(&self.stream, &slices),
            };
            let mut written = match written {
                Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
                Ok(written) => written,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok(false),
                Err(error) => return Err(error),
            };
            self.record_activity();
            state.out_bytes -= written;
            while let Some(piece) = state.out.front_mut() {
                if written < piece.len() {
                    piece.advance(written);
                    break;
                }
                written -= piece.len();
                state.out.pop_front();
            }
        }
        self.tls.as_ref().map_or(Ok(true), |tls| tls.flush(&self.stream))
    }

    /// Reads input into a buffer. `Ok(0)`: the client has ended.
    fn read_some(&self, buffer: &mut BytesMut) -> io::Result<usize> {
        let Some(tls) = &self.tls else { return self.stream.try_read_buf(buffer) };
        let read = tls.try_read(&self.stream, buffer);
        if tls.wants_write() {
            // A part of the TLS handshake.
            self.write_needed.notify_one();
        }
        read
    }

    /// The announcement to the broker before its first request; `None`: there is none.
    fn opened_event(&self) -> Option<MailboxItem> {
        let certificate = self.tls.as_ref().and_then(|tls| tls.client_subject());
        let arrival = self.endpoint.as_ref()?.connection_info(self.peer.ip(), certificate)?;
        Some(MailboxItem::ConnectionOpened { connection: self.id, arrival })
    }

    /// Its client has used up a quota: nothing more is read from it for some milliseconds.
    pub fn mute(&self, milliseconds: u64) {
        self.mute.mute_for(self.link.now(), milliseconds);
    }

    /// Ends the connection after the last response. One that logs in is closed a moment later, as in Kafka
    /// (`connection.failed.authentication.delay.ms`): a client that gets both at once may miss the reason.
    pub fn close_after_response(&self) {
        if self.endpoint.is_none() {
            return self.close(false);
        }
        self.is_closing.store(true, Ordering::SeqCst);
        self.closed.notify_one();
    }

    /// Ends the connection: with a reset, as the end of a process does it, or in the usual way.
    pub fn close(&self, with_reset: bool) {
        if self.is_closed.swap(true, Ordering::SeqCst) {
            return;
        }
        let socket = socket2::SockRef::from(&self.stream);
        if let Some(tls) = self.tls.as_ref().filter(|_| !with_reset) {
            tls.send_close_notify(&self.stream);
        }
        // Errors come from a socket that is already closed.
        if with_reset {
            drop(socket.set_linger(Some(Duration::ZERO)));
        } else {
            drop(socket.shutdown(std::net::Shutdown::Both));
        }
        self.closed.notify_waiters();
        self.closed.notify_one();
        self.write_needed.notify_one();
        self.response_sent.notify_one();
    }

    fn is_closed(&self) -> bool {
        self.is_closed.load(Ordering::SeqCst)
    }

    /// Whether responses have to be written before more requests are read. Otherwise memory fills up if a client does not read, or sends many large requests
    /// behind a Fetch that waits.
    fn is_full(&self, is_fetch: bool) -> bool {
        let state = self.lock();
        state.slots.len() + state.delayed.len() >= MAX_REQUESTS
            || state.out_bytes >= MAX_UNSENT_BYTES
            || is_fetch && state.slots.iter().any(|slot| slot.is_fetch)
    }

    /// When a request arrives that is sent now; `None`: at once.
    fn delayed_arrival(&self, bytes: usize) -> Option<Instant> {
        let mut state = self.lock();
        if state.delayed_until == Instant::ZERO && !self.link.is_faulty() {
            return None;
        }
        let at = self.link.request_arrival(bytes).max(state.delayed_until);
        let is_late = at > self.link.now();
        state.delayed_until = if is_late { at } else { Instant::ZERO };
        is_late.then_some(at)
    }
}

/// Serves a connection until it ends.
pub async fn serve_connection(service: Arc<Service>, connection: Arc<Connection>) {
    service.connections().insert(connection.id, Arc::clone(&connection));
    let writing = write_loop(&connection);
    let reading = read_loop(&service, &connection);
    let is_delayed = || service.gate.is_closed() || connection.link.is_faulty() || !connection.lock().slots.is_empty();
    let outcome = tokio::select! {
        outcome = reading => outcome,
        outcome = writing => outcome.map_err(CloseReason::from),
        () = wait_idle_timeout(&service, &connection) => Ok(()),
        step = login::timed_out(login::TIMEOUT, || connection.pending_step(), is_delayed) => {
            Err(CloseReason::InvalidInput(format!("it has not completed the {step} within {} s", login::TIMEOUT.as_secs())))
        }
        () = connection.closed.notified() => Ok(()),
    };
    if connection.is_closing.load(Ordering::SeqCst) && !connection.is_closed() {
        connection.write_needed.notify_one();
        tokio::select! {
            _ = write_loop(&connection) => {}
            () = connection.closed.notified() => {}
            () = tokio::time::sleep(CLOSE_DELAY) => {}
        }
    }
    service.connections().remove(&connection.id);
    let encode_error = connection.lock().encode_error.take().map(|error| error.to_string());
    let reason = match outcome {
        Err(CloseReason::InvalidInput(reason)) => Some(reason),
        _ => encode_error,
    };
    if let Some(reason) = reason {
        service.host.emit(HostEvent::ClientRefused { peer: connection.peer, reason });
    }
    connection.close(false);
    let delayed_until = connection.lock().delayed_until;
    let is_late = delayed_until > connection.link.now();
    let closed = MailboxItem::ConnectionClosed(connection);
    if is_late {
        service.mailbox.push_at(delayed_until, closed);
    } else {
        service.mailbox.push_all(&mut vec![closed], &service.host.clock);
    }
}

/// Ends when a connection has been idle for too long. It is not idle while its client waits for a response, and time does not count while the broker is paused.
async fn wait_idle_timeout(service: &Service, connection: &Connection) {
    let Some(idle_max) = service.idle_max else { return std::future::pending().await };
    loop {
        let active = connection.opened_at + Duration::from_millis(connection.active_ms.load(Ordering::Relaxed));
        let over = active + idle_max;
        if std::time::Instant::now() < over {
            tokio::time::sleep_until(over.into()).await;
        } else if service.gate.is_closed() || !connection.lock().slots.is_empty() {
            connection.record_activity();
        } else {
            return;
        }
    }
}

/// Why a connection ends before its client wants it to.
enum CloseReason {
    /// A usual error of the network, which is not reported.
    Io,
    /// The input is invalid.
    InvalidInput(String),
}

impl From<io::Error> for CloseReason {
    fn from(error: io::Error) -> CloseReason {
        // An error of TLS.
        if error.kind() == io::ErrorKind::InvalidData {
            CloseReason::InvalidInput(error.to_string())
        } else {
            CloseReason::Io
        }
    }
}

async fn write_loop(connection: &Connection) -> io::Result<()> {
    let link = &connection.link;
    loop {
        connection.write_needed.notified().await;
        if connection.is_closed() {
            return Ok(());
        }
        while link.may_write() {
            let (is_done, next) = {
                let mut state = connection.lock();
                state.release_delayed(link.now());
                (connection.write_some(&mut state)?, state.delayed.front().map(|(at, _)| *at))
            };
            connection.response_sent.notify_one();
            if !is_done {
                connection.stream.writable().await?;
                continue;
            }
            // While time is paused there is no such moment. Resuming it sends a notification.
            let Some(moment) = next.and_then(|at| link.real_deadline(at)) else { break };
            tokio::select! {
                () = tokio::time::sleep_until(moment.into()) => {}
                () = connection.write_needed.notified() => {}
            }
            if connection.is_closed() {
                return Ok(());
            }
        }
    }
}

async fn read_loop(service: &Service, connection: &Arc<Connection>) -> Result<(), CloseReason> {
    let mut buffer = BytesMut::new();
    let mut items = Vec::new();
    let mut claimed = None;
    let mut is_new = true;
    loop {
        while let Some(frame) = connection
            .splitter(service)
            .next_frame(&mut buffer)
            .map_err(|error| CloseReason::InvalidInput(error.to_string()))?
        {
            if connection.mute.is_muted() {
                service.mailbox.push_all(&mut items, &service.host.clock);
                connection.mute.wait_unmuted(&connection.link).await;
            }
            let is_of = |api: ApiKey| frame.starts_with(&api.key().to_be_bytes());
            let is_fetch = is_of(ApiKey::Fetch);
            let bytes = match claimed.take() {
                Some(bytes) => Some(bytes),
                // Records that wait for replication do not delay heartbeats and other small requests.
                None if frame.len() <= COPY_BYTES && !is_of(ApiKey::Produce) => None,
                None => {
                    // Processing the requests that were read makes room.
                    if !service.budget.has_capacity(frame.len()) {
                        service.mailbox.push_all(&mut items, &service.host.clock);
                    }
                    service.budget.acquire(frame.len()).await
                }
            };
            await_responses(service, connection, &mut items, || connection.is_full(is_fetch)).await?;
            handle_frame(service, connection, frame, bytes, &mut items)?;
            // During a login, the response decides the format and the size limit of the next frame.
            let is_undecided = || connection.login.is_pending() && !connection.lock().slots.is_empty();
            await_responses(service, connection, &mut items, is_undecided).await?;
        }
        service.mailbox.push_all(&mut items, &service.host.clock);
        let length = buffer.first_chunk::<LENGTH_SIZE>().map_or(0, |length| u32::from_be_bytes(*length) as usize);
        if claimed.is_none() && length > LARGE_FRAME_BYTES {
            claimed = service.budget.reserve(length).await;
        }
        let capacity = connection.splitter(service).read_capacity(&buffer, claimed.is_some());
        let capacity = capacity.map_err(|error| CloseReason::InvalidInput(error.to_string()))?;
        if buffer.is_empty() {
            // An idle client needs no buffer.
            buffer = BytesMut::new();
        }
        loop {
            service.gate.wait_open().await;
            connection.link.wait_readable().await;
            wait_readable(connection, claimed.is_some()).await?;
            service.gate.wait_open().await;
            connection.link.wait_readable().await;
            buffer.reserve(capacity);
            match connection.read_some(&mut buffer) {
                Ok(0) => return Ok(()),
                Ok(_) => {
                    connection.record_activity();
                    if std::mem::take(&mut is_new) {
                        items.extend(connection.opened_event());
                    }
                    break;
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                Err(error) => return Err(error.into()),
            }
        }
    }
}

/// Passes the requests that were read to the broker, and waits for responses while `has_to_wait`.
async fn await_responses(
    service: &Service,
    connection: &Connection,
    items: &mut Vec<MailboxItem>,
    has_to_wait: impl Fn() -> bool,
) -> Result<(), CloseReason> {
    while has_to_wait() {
        service.mailbox.push_all(items, &service.host.clock);
        connection.response_sent.notified().await;
        if connection.is_closed() {
            return Err(CloseReason::Io);
        }
    }
    Ok(())
}

/// Waits until the client has sent something, with a limit if it owes data.
async fn wait_readable(connection: &Connection, is_owed: bool) -> Result<(), CloseReason> {
    if !is_owed {
        return Ok(connection.stream.readable().await?);
    }
    match tokio::time::timeout(LARGE_FRAME_TIMEOUT, connection.stream.readable()).await {
        Ok(outcome) => Ok(outcome?),
        Err(_) => Err(CloseReason::InvalidInput(format!(
            "nothing came of a long request for {} s",
            LARGE_FRAME_TIMEOUT.as_secs()
        ))),
    }
}

fn handle_frame(
    service: &Service,
    connection: &Arc<Connection>,
    frame: Bytes,
    bytes: Option<OwnedSemaphorePermit>,
    items: &mut Vec<MailboxItem>,
) -> Result<(), CloseReason> {
    let (token, received_at) = (service.host.next_token(), std::time::Instant::now());
    let arrival = connection.delayed_arrival(frame.len());
    let frame = if frame.len() <= COPY_BYTES { Bytes::copy_from_slice(&frame) } else { frame };
    let is_raw = connection.login.is_raw();
    match connection.login.decode(frame) {
        Ok((header, request)) => {
            let header = RequestHeader { client_host: Some(connection.peer.ip()), ..header };
            service.requests.record_request(header.api);
            let is_fetch = header.api == ApiKey::Fetch;
            let (stored_header, reply) = (Some(header.clone()), ResponseState::Pending);
            let slot =
                ResponseSlot { token, received_at, is_fetch, is_raw, header: stored_header, reply, _bytes: bytes };
            connection.lock().slots.push_back(slot);
            let item = MailboxItem::Request { connection: Arc::clone(connection), token, header, request };
            match arrival {
                None => items.push(item),
                Some(at) => {
                    // Earlier requests arrive first.
                    service.mailbox.push_all(items, &service.host.clock);
                    service.mailbox.push_at(at, item);
                }
            }
        }
        Err(error) => {
            let response =
                unsupported_version_response(&error).ok_or_else(|| CloseReason::InvalidInput(error.to_string()))?;
            let mut state = connection.lock();
            let reply = ResponseState::Ready(Some(response));
            state.slots.push_back(ResponseSlot {
                token,
                received_at,
                is_fetch: false,
                is_raw,
                header: None,
                reply,
                _bytes: bytes,
            });
            connection.send_ready(state);
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::live::flow_control::PERMIT_BYTES;
    use crate::live::host::BrokerHost;
    use kafka_protocol::messages::ElectLeadersResponse;
    use kafkarium_protocol::ids::BrokerId;
    use std::io::{Read, Write};
    use std::net::TcpListener;

    fn healthy_link() -> Arc<ClientLink> {
        Arc::new(ClientLink::new(Arc::new(BrokerHost::for_tests()), BrokerId(1)))
    }

    fn test_service(idle_max: Option<Duration>) -> Service {
        let host = Arc::new(BrokerHost::for_tests());
        Service::new(host, Arc::default(), healthy_link(), PERMIT_BYTES, FrameSplitter::default(), idle_max)
    }

    fn pending_slot(token: RequestToken, is_fetch: bool, header: Option<RequestHeader>) -> ResponseSlot {
        ResponseSlot {
            token,
            received_at: std::time::Instant::now(),
            is_fetch,
            is_raw: false,
            header,
            reply: ResponseState::Pending,
            _bytes: None,
        }
    }

    async fn connected() -> (Connection, std::net::TcpStream) {
        let listener = TcpListener::bind("127.0.0.1:0").expect("bound");
        let ours = TcpStream::connect(listener.local_addr().expect("an address")).await.expect("connected");
        let (client, peer) = listener.accept().expect("accepted");
        (Connection::new(ConnectionId(1), peer, ours, healthy_link(), Arc::default(), None), client)
    }

    /// Their answers would wait in memory, each as large as the client likes.
    #[tokio::test]
    async fn only_a_fetch_waits_for_the_response_to_the_previous_fetch() {
        let (connection, _client) = connected().await;
        let token = RequestToken(1);
        let slot = pending_slot(token, true, None);
        connection.lock().slots.push_back(slot);
        assert!(connection.is_full(true) && !connection.is_full(false));
        connection.respond(token, None);
        assert!(!connection.is_full(true));
    }

    #[tokio::test]
    async fn an_exhausted_memory_budget_does_not_block_small_requests() {
        let (connection, mut client) = connected().await;
        let connection = Arc::new(connection);
        let service = test_service(None);
        let _all_there_is = service.budget.acquire(PERMIT_BYTES).await;
        client.write_all(&[0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 9, 0xFF, 0xFF]).expect("written");
        let is_read = async {
            while connection.lock().slots.is_empty() {
                tokio::task::yield_now().await;
            }
        };
        tokio::select! {
            _ = read_loop(&service, &connection) => panic!("the connection stays"),
            result = tokio::time::timeout(Duration::from_secs(30), is_read) => result.expect("it is read"),
        }
    }

    #[tokio::test]
    async fn an_idle_connection_is_closed_unless_a_request_is_in_flight() {
        let (connection, _client) = connected().await;
        let idle_max = Some(Duration::from_millis(1));
        let service = test_service(idle_max);
        let token = RequestToken(1);
        let slot = pending_slot(token, false, None);
        connection.lock().slots.push_back(slot);
        let was_checked = async {
            while connection.active_ms.load(Ordering::Relaxed) == 0 {
                tokio::task::yield_now().await;
            }
        };
        tokio::select! {
            () = wait_idle_timeout(&service, &connection) => panic!("its client waits"),
            () = was_checked => {}
        }
        connection.respond(token, None);
        wait_idle_timeout(&service, &connection).await;
    }

    #[tokio::test]
    async fn a_response_that_cannot_be_encoded_closes_only_its_connection() {
        let (connection, mut client) = connected().await;
        let token = RequestToken(1);
        let header = RequestHeader {
            api: ApiKey::ElectLeaders,
            version: 0,
            correlation_id: 7,
            client_id: None,
            client_host: None,
        };
        let slot = pending_slot(token, false, Some(header));
        connection.lock().slots.push_back(slot);
        let response = Response::ElectLeaders(ElectLeadersResponse::default().with_error_code(7));
        connection.respond(token, Some(&response));
        assert!(connection.is_closed());
        assert_eq!(connection.lock().encode_error.as_ref().map(|error| error.version), Some(0));
        let mut received = Vec::new();
        client.read_to_end(&mut received).expect("closed in the usual way");
        assert!(received.is_empty());
    }
}
