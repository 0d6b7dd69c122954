//! The connection of one client: its requests in flight, and their responses in the order of the
//! requests.
//!
//! The broker's own thread writes small responses if the socket accepts them; otherwise a task does
//! (`connection_tasks.rs`).
//!
//! Invariants: a connection has at most [`MAX_REQUESTS`] unanswered requests, and reads no more
//! while the client does not take responses.
//!
//! Not here: the meaning of requests.

use crate::advertised;
use crate::client_link::BrokerClientNetworkLink;
use crate::extra_listener::ExtraListenerEndpoint;
use crate::login::{self, BrokerConnectionSaslState};
use crate::procfs::canonical_address;
use crate::quotas::ConnectionMuteDeadline;
use crate::request_metrics::RequestMetrics;
use crate::tls::TlsSession;
use bytes::{Buf, Bytes, BytesMut};
use kafkarium_base::time::Instant;
use kafkarium_engine::io::RequestToken;
use kafkarium_protocol::codec::{
    EncodedKafkaFrame, RequestHeader, Response, ResponseEncodeError, encode_response,
};
use kafkarium_protocol::ids::ConnectionId;
use parking_lot::{Mutex, MutexGuard};
use std::collections::VecDeque;
use std::io::{self, IoSlice};
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::sync::{Notify, OwnedSemaphorePermit};

/// Unanswered requests of one connection.
const MAX_REQUESTS: usize = 256;
/// A connection with more unsent bytes of responses reads no more requests.
const MAX_UNSENT_BYTES: usize = 8 * 1024 * 1024;
/// Responses up to this size are written by the thread that made them.
const DIRECT_WRITE_BYTES: usize = 64 * 1024;
/// What Linux takes in one vectored write.
const MAX_IO_SLICES: usize = 1024;

pub(super) enum ResponseReadiness {
    Pending,
    /// `None`: the request has no response.
    Ready(Option<EncodedKafkaFrame>),
}

/// A request's place in the order of the responses.
pub(super) struct ResponseSlot {
    pub(super) token: RequestToken,
    /// When it arrived, in real time.
    pub(super) received_at: std::time::Instant,
    /// Its response may be larger than any other.
    pub(super) is_fetch: bool,
    /// It is a SASL message without a header, and so is its response.
    pub(super) is_raw: bool,
    /// The header of the request, until its response is encoded.
    pub(super) header: Option<RequestHeader>,
    pub(super) reply: ResponseReadiness,
    /// The request's share of the broker's memory budget, which is freed with the slot.
    pub(super) _bytes: Option<OwnedSemaphorePermit>,
}

/// A response that a faulty link delays.
pub(super) struct DelayedResponse {
    /// When it has passed the link.
    pub(super) arrives_at: Instant,
    frame: EncodedKafkaFrame,
}

/// How a connection ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CloseMode {
    /// With a TCP reset, as when a process is killed.
    Reset,
    /// With `close_notify` if it uses TLS, and a shutdown of the socket.
    Graceful,
}

/// The responses of a connection. Each moves from `slots` to `out`, through `delayed` if the link
/// has a fault.
#[derive(Default)]
pub(super) struct ResponseQueue {
    pub(super) slots: VecDeque<ResponseSlot>,
    /// Pieces to be written; the first may be partly written.
    out: VecDeque<Bytes>,
    out_bytes: usize,
    /// In the order of the requests.
    pub(super) delayed: VecDeque<DelayedResponse>,
    /// When the last request that a faulty link has delayed arrives; zero if none is delayed.
    pub(super) delayed_until: Instant,
    /// The encoding error that ended the connection.
    pub(super) encode_error: Option<ResponseEncodeError>,
}

impl ResponseQueue {
    fn enqueue(&mut self, frame: EncodedKafkaFrame) {
        self.out_bytes += frame.size();
        self.out.extend(frame.chunks);
    }

    /// Moves responses that have passed the link to the output.
    pub(super) fn release_delayed(&mut self, now: Instant) {
        while let Some(delayed) = self.delayed.pop_front_if(|delayed| delayed.arrives_at <= now) {
            self.enqueue(delayed.frame);
        }
    }

    /// Removes bytes that the socket has taken from the output.
    fn consume_written(&mut self, mut written: usize) {
        self.out_bytes -= written;
        while let Some(piece) = self.out.front_mut() {
            if written < piece.len() {
                piece.advance(written);
                break;
            }
            written -= piece.len();
            self.out.pop_front();
        }
    }
}

/// A client's connection.
pub(crate) struct ClientConnection {
    pub id: ConnectionId,
    pub(super) peer: SocketAddr,
    /// The client's address for ACLs and quotas.
    pub(super) client_host: IpAddr,
    /// The client id of its first request.
    pub(super) client_id: OnceLock<String>,
    pub(super) stream: TcpStream,
    pub(super) link: Arc<BrokerClientNetworkLink>,
    /// The listener that the client uses, if that is not the plain one.
    pub(super) endpoint: Option<ExtraListenerEndpoint>,
    /// TLS, if the listener speaks it.
    pub(super) tls: Option<Box<TlsSession>>,
    pub login: BrokerConnectionSaslState,
    metrics: Arc<RequestMetrics>,
    pub(super) mute: ConnectionMuteDeadline,
    state: Mutex<ResponseQueue>,
    pub(super) opened_at: std::time::Instant,
    /// When something was read or written last, in milliseconds since then.
    pub(super) active_ms: AtomicU64,
    /// There is data to write that the broker's thread could not write.
    pub(super) write_needed: Notify,
    /// A response was written: there is room for another request.
    pub(super) response_sent: Notify,
    pub(super) is_closed: AtomicBool,
    /// Its broker ends it: nothing more is read.
    pub(super) is_closing: AtomicBool,
    pub(super) closed: Notify,
}

impl ClientConnection {
    /// A connection that was accepted.
    pub(crate) fn new(
        id: ConnectionId,
        peer: SocketAddr,
        client_host: IpAddr,
        stream: TcpStream,
        link: Arc<BrokerClientNetworkLink>,
        metrics: Arc<RequestMetrics>,
        endpoint: Option<ExtraListenerEndpoint>,
    ) -> ClientConnection {
        ClientConnection {
            id,
            peer,
            client_host,
            client_id: OnceLock::new(),
            stream,
            link,
            tls: endpoint.as_ref().and_then(ExtraListenerEndpoint::new_tls_session).map(Box::new),
            login: BrokerConnectionSaslState::new(
                endpoint.as_ref().is_some_and(ExtraListenerEndpoint::uses_sasl),
            ),
            endpoint,
            metrics,
            mute: ConnectionMuteDeadline::default(),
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

    pub(super) fn lock_response_queue(&self) -> MutexGuard<'_, ResponseQueue> {
        self.state.lock()
    }

    /// Restarts the idle timeout.
    pub(super) fn record_activity(&self) {
        let open_ms = u64::try_from(self.opened_at.elapsed().as_millis()).unwrap_or(u64::MAX);
        self.active_ms.store(open_ms, Ordering::Relaxed);
    }

    /// Lets delayed responses check the clock again.
    pub(crate) fn wake_writer(&self) {
        self.write_needed.notify_one();
    }

    /// Whether it uses TLS, and the handshake is not complete.
    pub(super) fn is_handshaking(&self) -> bool {
        self.tls.as_ref().is_some_and(|tls| tls.is_handshaking())
    }

    /// The step that the client has to complete before it is served; `None`: there is none left.
    pub(super) fn pending_setup_step(&self) -> Option<&'static str> {
        if self.is_handshaking() {
            return Some("TLS handshake");
        }
        self.login.is_pending().then_some("login")
    }

    /// Its two ends, the client's first. `listen_addr` stands in for the broker's end if the socket
    /// does not report it.
    pub(crate) fn socket_addrs(&self, listen_addr: SocketAddr) -> (SocketAddr, SocketAddr) {
        (
            canonical_address(self.peer),
            canonical_address(self.stream.local_addr().unwrap_or(listen_addr)),
        )
    }

    /// The requests that wait for their answers.
    pub(crate) fn in_flight_tokens(&self) -> Vec<RequestToken> {
        self.lock_response_queue().slots.iter().map(|slot| slot.token).collect()
    }

    /// The header of a request that waits for its answer.
    pub(crate) fn in_flight_header(&self, token: RequestToken) -> Option<RequestHeader> {
        let state = self.lock_response_queue();
        let index = state.slots.binary_search_by_key(&token, |slot| slot.token).ok()?;
        state.slots[index].header.clone()
    }

    /// Answers a request; `None`: it has no response. The connection closes if the version cannot
    /// express the response.
    pub(crate) fn respond(&self, token: RequestToken, response: Option<&Response>) {
        let rewritten = match (&self.endpoint, response) {
            (Some(endpoint), Some(response)) => {
                advertised::rewrite_addresses(&endpoint.listener, response)
            }
            _ => None,
        };
        let response = rewritten.as_ref().or(response);

        // The tokens of a connection increase, so the slots are sorted.
        let mut state = self.lock_response_queue();
        let Ok(index) = state.slots.binary_search_by_key(&token, |slot| slot.token) else { return };
        let slot = &mut state.slots[index];
        let header = slot.header.take();
        if let Some(header) = &header {
            self.metrics.record_response(header.api, slot.received_at);
        }

        let encoded = if slot.is_raw {
            Ok(response.and_then(login::encode_raw_sasl_response))
        } else {
            response
                .zip(header)
                .map(|(response, header)| encode_response(&header, response))
                .transpose()
        };
        match encoded {
            Ok(frame) => slot.reply = ResponseReadiness::Ready(frame),
            Err(error) => {
                state.encode_error = Some(error);
                drop(state);
                self.close(CloseMode::Graceful);
                return;
            }
        }

        // Any other response waits for those of earlier requests.
        if index == 0 {
            self.send_ready_responses(state);
        }
    }

    /// Sends the responses that are ready, in the order of the requests.
    pub(super) fn send_ready_responses(&self, mut state: MutexGuard<'_, ResponseQueue>) {
        let was_idle = state.out.is_empty();
        let is_ready = |slot: &mut ResponseSlot| matches!(slot.reply, ResponseReadiness::Ready(_));
        while let Some(slot) = state.slots.pop_front_if(is_ready) {
            if let ResponseReadiness::Ready(Some(frame)) = slot.reply {
                self.pass_to_link(&mut state, frame);
            }
        }
        self.link.on_response_queued();

        // Writing here saves the switch to the writing task. Large responses are left to it, so
        // that the broker goes on.
        let mut needs_writer = !state.out.is_empty();
        if was_idle
            && needs_writer
            && state.out_bytes <= DIRECT_WRITE_BYTES
            && self.link.is_writable()
        {
            // An error shows again to the task that writes, which closes the connection.
            needs_writer = !matches!(self.write_some(&mut state), Ok(true));
        }
        needs_writer |= !state.delayed.is_empty();
        drop(state);

        if needs_writer {
            self.write_needed.notify_one();
        }
        self.response_sent.notify_one();
    }

    /// Adds a response to the output, or to the delayed ones. It never overtakes those, even after
    /// the fault has ended.
    fn pass_to_link(&self, state: &mut ResponseQueue, frame: EncodedKafkaFrame) {
        if self.link.is_faulty() || !state.delayed.is_empty() {
            let previous_arrival =
                state.delayed.back().map_or(Instant::ZERO, |delayed| delayed.arrives_at);
            let arrives_at = self.link.response_arrival_time(frame.size()).max(previous_arrival);
            state.delayed.push_back(DelayedResponse { arrives_at, frame });
        } else {
            state.enqueue(frame);
        }
    }

    /// Writes what the socket takes. True when nothing is left.
    pub(super) fn write_some(&self, state: &mut ResponseQueue) -> io::Result<bool> {
        while !state.out.is_empty() {
            let slices: Vec<IoSlice> =
                state.out.iter().take(MAX_IO_SLICES).map(|piece| IoSlice::new(piece)).collect();
            let written = match &self.tls {
                None => self.stream.try_write_vectored(&slices),
                Some(tls) => tls.try_write_vectored(&self.stream, &slices),
            };
            let written = match written {
                Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
                Ok(written) => written,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok(false),
                Err(error) => return Err(error),
            };

            self.record_activity();
            state.consume_written(written);
        }

        // TLS may still have encrypted bytes that the socket did not take.
        self.tls.as_ref().map_or(Ok(true), |tls| tls.flush(&self.stream))
    }

    /// Reads input into a buffer. `Ok(0)`: the client has ended.
    pub(super) fn read_some(&self, buffer: &mut BytesMut) -> io::Result<usize> {
        let Some(tls) = &self.tls else { return self.stream.try_read_buf(buffer) };
        let read = tls.try_read(&self.stream, buffer);
        if tls.wants_write() {
            // A part of the TLS handshake.
            self.write_needed.notify_one();
        }
        read
    }

    /// Its client has used up a quota: nothing more is read from it for some milliseconds.
    pub(crate) fn mute(&self, milliseconds: u64) {
        self.mute.mute_for(self.link.now(), milliseconds);
    }

    /// Ends the connection after the last response. One that logs in is closed a moment later, as
    /// in Kafka (`connection.failed.authentication.delay.ms`): a client that gets both at once may
    /// miss the reason.
    pub(crate) fn close_after_response(&self) {
        if self.endpoint.is_none() {
            self.close(CloseMode::Graceful);
            return;
        }
        self.is_closing.store(true, Ordering::SeqCst);
        self.closed.notify_one();
    }

    /// Ends the connection, and wakes the tasks that wait on it. Does nothing the second time.
    pub(crate) fn close(&self, mode: CloseMode) {
        if self.is_closed.swap(true, Ordering::SeqCst) {
            return;
        }

        // Errors come from a socket that is already closed.
        let socket = socket2::SockRef::from(&self.stream);
        match mode {
            // Without a time to linger, the kernel sends a reset when the socket is dropped.
            CloseMode::Reset => drop(socket.set_linger(Some(Duration::ZERO))),
            CloseMode::Graceful => {
                if let Some(tls) = &self.tls {
                    tls.send_close_notify(&self.stream);
                }
                drop(socket.shutdown(std::net::Shutdown::Both));
            }
        }

        // `notify_one` leaves a permit for a task that does not wait yet.
        self.closed.notify_waiters();
        self.closed.notify_one();
        self.write_needed.notify_one();
        self.response_sent.notify_one();
    }

    pub(super) fn is_closed(&self) -> bool {
        self.is_closed.load(Ordering::SeqCst)
    }

    /// Whether responses have to be written before more requests are read. Otherwise memory fills
    /// up if a client does not read, or sends many large requests behind a Fetch that waits.
    pub(super) fn needs_backpressure(&self, is_fetch: bool) -> bool {
        let state = self.lock_response_queue();
        let has_too_many_requests = state.slots.len() + state.delayed.len() >= MAX_REQUESTS;
        let has_too_much_output = state.out_bytes >= MAX_UNSENT_BYTES;
        has_too_many_requests
            || has_too_much_output
            || (is_fetch && state.slots.iter().any(|slot| slot.is_fetch))
    }

    /// When a request arrives that is sent now; `None`: at once.
    pub(super) fn schedule_arrival(&self, bytes: usize) -> Option<Instant> {
        let mut state = self.lock_response_queue();
        if state.delayed_until == Instant::ZERO && !self.link.is_faulty() {
            return None;
        }

        // A request does not overtake a delayed one, even after the fault has ended.
        let at = self.link.request_arrival_time(bytes).max(state.delayed_until);
        let is_late = at > self.link.now();
        state.delayed_until = if is_late { at } else { Instant::ZERO };
        is_late.then_some(at)
    }
}
