//! The tasks that read the requests of a client's connection, and write the responses that the broker's thread could not.
//!
//! Invariants: all connections of a broker together use at most the bytes of its budget. Invalid input closes only its own
//! connection, and is reported with the peer and the reason. An idle connection has no buffer and no thread, and uses no CPU
//! time until its idle timeout.

use crate::connection::{ClientConnection, ResponseReadiness, ResponseSlot};
use crate::history::HostHistoryEvent;
use crate::login::{self};
use crate::mailbox::BrokerMailboxItem;
use crate::socket_server::SocketServer;
use bytes::{Bytes, BytesMut};
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::codec::RequestHeader;
use kafkarium_protocol::frame::{FrameSplitter, LENGTH_SIZE};
use kafkarium_protocol::versions::unsupported_version_response;
use std::io::{self};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::sync::OwnedSemaphorePermit;

/// A frame that claims more than this has to be within the budget before more of it is read.
const LARGE_FRAME_BYTES: usize = 1024 * 1024;

/// A frame up to this size is copied out of the buffer that it was read into: what is kept of it, in the tail of a log, would keep all of
/// the buffer.
const COPY_BYTES: usize = 4 * 1024;

/// How long a refused client has to read the reason.
const CLOSE_DELAY: Duration = Duration::from_millis(100);

/// A client that announces a frame of more than [`LARGE_FRAME_BYTES`] and sends nothing for this long is disconnected.
const LARGE_FRAME_TIMEOUT: Duration = Duration::from_secs(30);

/// Serves a connection until it ends.
pub(crate) async fn serve_connection(service: Arc<SocketServer>, connection: Arc<ClientConnection>) {
    service.lock_connections().insert(connection.id, Arc::clone(&connection));
    let writing = write_loop(&connection);
    let reading = read_loop(&service, &connection);
    let is_delayed = || {
        service.read_gate.is_closed()
            || service.host.startup_gate.is_closed()
            || connection.link.is_faulty()
            || !connection.lock_response_queue().slots.is_empty()
    };
    let outcome = tokio::select! {
        outcome = reading => outcome,
        outcome = writing => outcome.map_err(ClientDisconnectReason::from),
        () = wait_idle_timeout(&service, &connection) => Ok(()),
        step = login::wait_login_timeout(login::TIMEOUT, || connection.pending_setup_step(), is_delayed) => {
            Err(ClientDisconnectReason::InvalidInput(format!("it has not completed the {step} within {} s", login::TIMEOUT.as_secs())))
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
    service.lock_connections().remove(&connection.id);
    let encode_error = connection.lock_response_queue().encode_error.take().map(|error| error.to_string());
    let reason = match outcome {
        Err(ClientDisconnectReason::InvalidInput(reason)) => Some(reason),
        _ => encode_error,
    };
    if let Some(reason) = reason {
        if connection.is_handshaking() {
            let client = connection.peer.ip().to_canonical().to_string();
            let now = service.host.clock.now();
            service.host.lock_client_errors().record_failed_handshake(&client, service.link.broker, &reason, now);
        }
        service.host.emit(HostHistoryEvent::ClientRefused { peer: connection.peer, reason });
    }
    connection.close(false);
    if let Some(interceptor) = service.host.interceptor.get() {
        interceptor.on_connection_closed(service.host.clock.now().as_millis(), connection.id);
    }
    let delayed_until = connection.lock_response_queue().delayed_until;
    let is_late = delayed_until > connection.link.now();
    let closed = BrokerMailboxItem::ConnectionClosed(connection);
    if is_late {
        service.mailbox.push_delayed(delayed_until, closed);
    } else {
        service.mailbox.push_all(&mut vec![closed], &service.host.clock);
    }
}

/// Ends when a connection has been idle for too long. It is not idle while its client waits for a response, and time does not count while the broker is paused.
async fn wait_idle_timeout(service: &SocketServer, connection: &ClientConnection) {
    let Some(idle_max) = service.idle_max else { return std::future::pending().await };
    loop {
        let active = connection.opened_at + Duration::from_millis(connection.active_ms.load(Ordering::Relaxed));
        let over = active + idle_max;
        if std::time::Instant::now() < over {
            tokio::time::sleep_until(over.into()).await;
        } else if service.read_gate.is_closed() || !connection.lock_response_queue().slots.is_empty() {
            connection.record_activity();
        } else {
            return;
        }
    }
}

/// Why a connection ends before its client wants it to.
enum ClientDisconnectReason {
    /// A usual error of the network, which is not reported.
    Io,
    /// The input is invalid.
    InvalidInput(String),
}

impl From<io::Error> for ClientDisconnectReason {
    fn from(error: io::Error) -> ClientDisconnectReason {
        // An error of TLS.
        if error.kind() == io::ErrorKind::InvalidData {
            ClientDisconnectReason::InvalidInput(error.to_string())
        } else {
            ClientDisconnectReason::Io
        }
    }
}

async fn write_loop(connection: &ClientConnection) -> io::Result<()> {
    let link = &connection.link;
    loop {
        connection.write_needed.notified().await;
        if connection.is_closed() {
            return Ok(());
        }
        while link.is_writable() {
            let (is_done, next) = {
                let mut state = connection.lock_response_queue();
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

async fn read_loop(service: &SocketServer, connection: &Arc<ClientConnection>) -> Result<(), ClientDisconnectReason> {
    let mut buffer = BytesMut::new();
    let mut items = Vec::new();
    let mut announced = None;
    let mut is_new = true;
    service.host.startup_gate.wait_admitted(&connection.stream).await;
    loop {
        while let Some(frame) = connection
            .current_frame_splitter(service)
            .next_frame(&mut buffer)
            .map_err(|error| ClientDisconnectReason::InvalidInput(error.to_string()))?
        {
            if connection.mute.is_muted() {
                service.mailbox.push_all(&mut items, &service.host.clock);
                connection.mute.wait_unmuted(&connection.link).await;
            }
            let is_of = |api: ApiKey| frame.starts_with(&api.key().to_be_bytes());
            let is_fetch = is_of(ApiKey::Fetch);
            let bytes = match announced.take() {
                Some(bytes) => Some(bytes),
                // Records that wait for replication do not delay heartbeats and other small requests.
                None if frame.len() <= COPY_BYTES && !is_of(ApiKey::Produce) => None,
                None => {
                    // Processing the requests that were read frees capacity.
                    if !service.budget.has_capacity(frame.len()) {
                        service.mailbox.push_all(&mut items, &service.host.clock);
                    }
                    service.budget.acquire(frame.len()).await
                }
            };
            submit_and_await_responses(service, connection, &mut items, || connection.needs_backpressure(is_fetch))
                .await?;
            handle_frame(service, connection, frame, bytes, &mut items)?;
            // During a login, the response decides the format and the size limit of the next frame.
            let is_undecided = || connection.login.is_pending() && !connection.lock_response_queue().slots.is_empty();
            submit_and_await_responses(service, connection, &mut items, is_undecided).await?;
        }
        service.mailbox.push_all(&mut items, &service.host.clock);
        let length = buffer.first_chunk::<LENGTH_SIZE>().map_or(0, |length| u32::from_be_bytes(*length) as usize);
        if announced.is_none() && length > LARGE_FRAME_BYTES {
            announced = service.budget.reserve_for_frame(length).await;
        }
        let capacity = connection.current_frame_splitter(service).next_read_size(&buffer, announced.is_some());
        let capacity = capacity.map_err(|error| ClientDisconnectReason::InvalidInput(error.to_string()))?;
        if buffer.is_empty() {
            // An idle client needs no buffer.
            buffer = BytesMut::new();
        }
        loop {
            service.read_gate.wait_open().await;
            wait_readable(connection, announced.is_some()).await?;
            service.read_gate.wait_open().await;
            connection.link.wait_readable().await;
            buffer.reserve(capacity);
            match connection.read_some(&mut buffer) {
                Ok(0) => return Ok(()),
                Ok(_) => {
                    connection.record_activity();
                    if std::mem::take(&mut is_new) {
                        items.extend(connection.opened_mailbox_item());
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
async fn submit_and_await_responses(
    service: &SocketServer,
    connection: &ClientConnection,
    items: &mut Vec<BrokerMailboxItem>,
    has_to_wait: impl Fn() -> bool,
) -> Result<(), ClientDisconnectReason> {
    while has_to_wait() {
        service.mailbox.push_all(items, &service.host.clock);
        connection.response_sent.notified().await;
        if connection.is_closed() {
            return Err(ClientDisconnectReason::Io);
        }
    }
    Ok(())
}

/// Waits until the client has sent something, with a timeout if a frame is incomplete.
async fn wait_readable(connection: &ClientConnection, expects_data: bool) -> Result<(), ClientDisconnectReason> {
    if !expects_data {
        return Ok(connection.stream.readable().await?);
    }
    match tokio::time::timeout(LARGE_FRAME_TIMEOUT, connection.stream.readable()).await {
        Ok(outcome) => Ok(outcome?),
        Err(_) => Err(ClientDisconnectReason::InvalidInput(format!(
            "nothing came of a long request for {} s",
            LARGE_FRAME_TIMEOUT.as_secs()
        ))),
    }
}

fn handle_frame(
    service: &SocketServer,
    connection: &Arc<ClientConnection>,
    frame: Bytes,
    bytes: Option<OwnedSemaphorePermit>,
    items: &mut Vec<BrokerMailboxItem>,
) -> Result<(), ClientDisconnectReason> {
    let token = service.host.next_request_token();
    let received_at = std::time::Instant::now();
    let arrival = connection.schedule_arrival(frame.len());
    let frame = if frame.len() <= COPY_BYTES { Bytes::copy_from_slice(&frame) } else { frame };
    let is_raw = connection.login.expects_raw_sasl();
    match connection.login.decode_request(frame) {
        Ok((header, request)) => {
            let header = RequestHeader { client_host: Some(connection.peer.ip()), ..header };
            service.request_metrics.record_request(header.api);
            connection.client_id.get_or_init(|| header.client_id.clone().unwrap_or_default());
            let is_fetch = header.api == ApiKey::Fetch;
            let stored_header = Some(header.clone());
            let reply = ResponseReadiness::Pending;
            let slot =
                ResponseSlot { token, received_at, is_fetch, is_raw, header: stored_header, reply, _bytes: bytes };
            connection.lock_response_queue().slots.push_back(slot);
            let item = BrokerMailboxItem::Request { connection: Arc::clone(connection), token, header, request };
            match arrival {
                None => items.push(item),
                Some(at) => {
                    // Earlier requests arrive first.
                    service.mailbox.push_all(items, &service.host.clock);
                    service.mailbox.push_delayed(at, item);
                }
            }
        }
        Err(error) => {
            let response = unsupported_version_response(&error)
                .ok_or_else(|| ClientDisconnectReason::InvalidInput(error.to_string()))?;
            let mut state = connection.lock_response_queue();
            let reply = ResponseReadiness::Ready(Some(response));
            state.slots.push_back(ResponseSlot {
                token,
                received_at,
                is_fetch: false,
                is_raw,
                header: None,
                reply,
                _bytes: bytes,
            });
            connection.send_ready_responses(state);
        }
    }
    Ok(())
}

impl ClientConnection {
    /// The announcement to the broker before its first request; `None`: there is none.
    fn opened_mailbox_item(&self) -> Option<BrokerMailboxItem> {
        let certificate = self.tls.as_ref().and_then(|tls| tls.client_subject());
        let arrival = self.endpoint.as_ref()?.connection_info(self.peer.ip(), certificate)?;
        Some(BrokerMailboxItem::ConnectionOpened { connection: self.id, arrival })
    }

    /// The splitter with the size limit for its next frame.
    fn current_frame_splitter(&self, service: &SocketServer) -> FrameSplitter {
        if self.login.is_pending() { service.login_splitter } else { service.splitter }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client_link::BrokerClientNetworkLink;
    use crate::flow_control::PERMIT_BYTES;
    use crate::host::LiveHostState;
    use kafka_protocol::messages::ElectLeadersResponse;
    use kafkarium_engine::io::RequestToken;
    use kafkarium_protocol::codec::{RequestHeader, Response};
    use kafkarium_protocol::ids::{BrokerId, ConnectionId};
    use std::io::{Read, Write};
    use std::net::TcpListener;
    use tokio::net::TcpStream;

    fn healthy_link() -> Arc<BrokerClientNetworkLink> {
        Arc::new(BrokerClientNetworkLink::new(Arc::new(LiveHostState::for_tests()), BrokerId(1)))
    }

    fn test_service(idle_max: Option<Duration>) -> SocketServer {
        let host = Arc::new(LiveHostState::for_tests());
        SocketServer::new(host, Arc::default(), healthy_link(), PERMIT_BYTES, FrameSplitter::default(), idle_max)
    }

    fn pending_slot(token: RequestToken, is_fetch: bool, header: Option<RequestHeader>) -> ResponseSlot {
        ResponseSlot {
            token,
            received_at: std::time::Instant::now(),
            is_fetch,
            is_raw: false,
            header,
            reply: ResponseReadiness::Pending,
            _bytes: None,
        }
    }

    async fn connected() -> (ClientConnection, std::net::TcpStream) {
        let listener = TcpListener::bind("127.0.0.1:0").expect("bound");
        let ours = TcpStream::connect(listener.local_addr().expect("an address")).await.expect("connected");
        let (client, peer) = listener.accept().expect("accepted");
        (ClientConnection::new(ConnectionId(1), peer, ours, healthy_link(), Arc::default(), None), client)
    }

    /// Their responses would wait in memory, each as large as the client likes.
    #[tokio::test]
    async fn only_a_fetch_waits_for_the_response_to_the_previous_fetch() {
        let (connection, _client) = connected().await;
        let token = RequestToken(1);
        let slot = pending_slot(token, true, None);
        connection.lock_response_queue().slots.push_back(slot);
        assert!(connection.needs_backpressure(true) && !connection.needs_backpressure(false));
        connection.respond(token, None);
        assert!(!connection.needs_backpressure(true));
    }

    #[tokio::test]
    async fn an_exhausted_memory_budget_does_not_block_small_requests() {
        let (connection, mut client) = connected().await;
        let connection = Arc::new(connection);
        let service = test_service(None);
        let _all_there_is = service.budget.acquire(PERMIT_BYTES).await;
        client.write_all(&[0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 9, 0xFF, 0xFF]).expect("written");
        let is_read = async {
            while connection.lock_response_queue().slots.is_empty() {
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
        connection.lock_response_queue().slots.push_back(slot);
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
        connection.lock_response_queue().slots.push_back(slot);
        let response = Response::ElectLeaders(ElectLeadersResponse::default().with_error_code(7));
        connection.respond(token, Some(&response));
        assert!(connection.is_closed());
        assert_eq!(connection.lock_response_queue().encode_error.as_ref().map(|error| error.version), Some(0));
        let mut received = Vec::new();
        client.read_to_end(&mut received).expect("closed in the usual way");
        assert!(received.is_empty());
    }
}
