//! The tasks that read the requests of a client's connection, and write the responses that the
//! broker's thread could not.
//!
//! Invariants: all connections of a broker together use at most the bytes of its budget. Invalid
//! input closes only its own connection, and is reported with the peer and the reason. An idle
//! connection has no buffer and no thread, and uses no CPU time until its idle timeout.

use crate::connection::{ClientConnection, CloseMode, ResponseReadiness, ResponseSlot};
use crate::history::HostHistoryEvent;
use crate::login;
use crate::mailbox::BrokerMailboxItem;
use crate::socket_server::SocketServer;
use bytes::{Bytes, BytesMut};
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::codec::{RequestDecodeError, RequestHeader, peek_client_id};
use kafkarium_protocol::frame::{FrameSplitter, LENGTH_SIZE};
use kafkarium_protocol::versions::unsupported_version_response;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::sync::OwnedSemaphorePermit;

/// A frame that claims more than this has to be within the budget before more of it is read.
const LARGE_FRAME_BYTES: usize = 1024 * 1024;

/// A frame up to this size is copied out of the buffer that it was read into: what is kept of it,
/// in the tail of a log, would keep all of the buffer.
const COPY_BYTES: usize = 4 * 1024;

/// How long a refused client has to read the reason.
const CLOSE_DELAY: Duration = Duration::from_millis(100);

/// A client that announces a frame of more than [`LARGE_FRAME_BYTES`] and sends nothing for this
/// long is disconnected.
const LARGE_FRAME_TIMEOUT: Duration = Duration::from_secs(30);

/// Serves a connection until it ends.
pub(crate) async fn serve_connection(
    service: Arc<SocketServer>,
    connection: Arc<ClientConnection>,
) {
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

    // The broker ends the connection: its last response, which has the reason, is still written.
    if connection.is_closing.load(Ordering::SeqCst) && !connection.is_closed() {
        connection.write_needed.notify_one();
        tokio::select! {
            _ = write_loop(&connection) => {}
            () = connection.closed.notified() => {}
            () = tokio::time::sleep(CLOSE_DELAY) => {}
        }
    }

    service.lock_connections().remove(&connection.id);
    report_refusal(&service, &connection, outcome);
    connection.close(CloseMode::Graceful);
    if let Some(interceptor) = service.host.interceptor.get() {
        interceptor.on_connection_closed(service.host.clock.now().as_millis(), connection.id);
    }

    // The broker learns of the end only after the requests that the link still delays.
    let delayed_until = connection.lock_response_queue().delayed_until;
    let is_late = delayed_until > connection.link.now();
    let closed = BrokerMailboxItem::ConnectionClosed(connection);
    if is_late {
        service.mailbox.push_delayed(delayed_until, closed);
    } else {
        service.mailbox.push_all(&mut vec![closed], &service.host.clock);
    }
}

/// Reports a connection that has ended over invalid input, or over a response that cannot be
/// encoded.
fn report_refusal(
    service: &SocketServer,
    connection: &ClientConnection,
    outcome: Result<(), ClientDisconnectReason>,
) {
    let encode_error =
        connection.lock_response_queue().encode_error.take().map(|error| error.to_string());
    let reason = match outcome {
        Err(ClientDisconnectReason::InvalidInput(reason)) => Some(reason),
        _ => encode_error,
    };
    let Some(reason) = reason else { return };

    if connection.is_handshaking() {
        let client = connection.client_host.to_canonical().to_string();
        let now = service.host.clock.now();
        service.host.lock_client_errors().record_failed_handshake(
            &client,
            service.link.broker,
            &reason,
            now,
        );
    }
    service.host.emit(HostHistoryEvent::ClientRefused { peer: connection.peer, reason });
}

/// Ends when a connection has been idle for too long. It is not idle while its client waits for a
/// response, and time does not count while the broker is paused.
async fn wait_idle_timeout(service: &SocketServer, connection: &ClientConnection) {
    let Some(idle_max) = service.idle_max else { return std::future::pending().await };
    loop {
        let active_at = connection.opened_at
            + Duration::from_millis(connection.active_ms.load(Ordering::Relaxed));
        let deadline = active_at + idle_max;
        if std::time::Instant::now() < deadline {
            tokio::time::sleep_until(deadline.into()).await;
        } else if service.read_gate.is_closed()
            || !connection.lock_response_queue().slots.is_empty()
        {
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
    /// The client repeats invalid input that has been reported.
    AlreadyReported,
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

/// Writes the responses that the broker's thread has left, and delayed ones when they are due,
/// until the connection is closed.
async fn write_loop(connection: &ClientConnection) -> io::Result<()> {
    let link = &connection.link;
    loop {
        connection.write_needed.notified().await;
        if connection.is_closed() {
            return Ok(());
        }

        while link.is_writable() {
            let (is_done, next_arrival) = {
                let mut state = connection.lock_response_queue();
                state.release_delayed(link.now());
                let is_done = connection.write_some(&mut state)?;
                (is_done, state.delayed.front().map(|delayed| delayed.arrives_at))
            };
            connection.response_sent.notify_one();
            if !is_done {
                connection.stream.writable().await?;
                continue;
            }

            // Wait for the next delayed response. While time is paused it has no deadline, and
            // resuming sends a notification.
            let Some(moment) = next_arrival.and_then(|at| link.real_deadline(at)) else { break };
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

/// Reads requests and passes them to the broker, until the client ends the connection.
async fn read_loop(
    service: &SocketServer,
    connection: &Arc<ClientConnection>,
) -> Result<(), ClientDisconnectReason> {
    let mut buffer = BytesMut::new();
    // The requests of one read go to the mailbox together. They have to be submitted before every
    // wait.
    let mut items = Vec::new();
    // The memory for a large frame that is not complete yet.
    let mut reservation = None;
    let mut is_first_read = true;

    service.host.startup_gate.wait_admitted(&connection.stream).await;
    loop {
        while let Some(frame) =
            connection
                .current_frame_splitter(service)
                .next_frame(&mut buffer)
                .map_err(|error| ClientDisconnectReason::InvalidInput(error.to_string()))?
        {
            if connection.mute.is_muted() {
                service.mailbox.push_all(&mut items, &service.host.clock);
                connection.mute.wait_unmuted(&connection.link).await;
            }

            let permit = match reservation.take() {
                Some(permit) => Some(permit),
                None => acquire_frame_memory(service, &frame, &mut items).await,
            };
            let is_fetch = is_request_of(ApiKey::Fetch, &frame);
            let needs_backpressure = || connection.needs_backpressure(is_fetch);
            submit_and_await_responses(service, connection, &mut items, needs_backpressure).await?;

            handle_frame(service, connection, frame, permit, &mut items)?;

            // During a login, the response decides the format and the size limit of the next frame.
            let is_undecided = || {
                connection.login.is_pending() && !connection.lock_response_queue().slots.is_empty()
            };
            submit_and_await_responses(service, connection, &mut items, is_undecided).await?;
        }
        service.mailbox.push_all(&mut items, &service.host.clock);

        // What is left in the buffer is the beginning of the next frame.
        let announced_bytes = buffer
            .first_chunk::<LENGTH_SIZE>()
            .map_or(0, |length| u32::from_be_bytes(*length) as usize);
        if reservation.is_none() && announced_bytes > LARGE_FRAME_BYTES {
            reservation = service.budget.reserve_for_frame(announced_bytes).await;
        }
        let read_size = connection
            .current_frame_splitter(service)
            .next_read_size(&buffer, reservation.is_some());
        let read_size =
            read_size.map_err(|error| ClientDisconnectReason::InvalidInput(error.to_string()))?;
        if buffer.is_empty() {
            // An idle client needs no buffer.
            buffer = BytesMut::new();
        }

        if read_more(service, connection, &mut buffer, read_size, reservation.is_some()).await? == 0
        {
            return Ok(());
        }
        connection.record_activity();

        // Not earlier, because the client's certificate is known only after the TLS handshake.
        if std::mem::take(&mut is_first_read) {
            items.extend(connection.opened_mailbox_item());
        }
    }
}

/// Whether a frame begins with the key of this API.
fn is_request_of(api: ApiKey, frame: &[u8]) -> bool {
    frame.starts_with(&api.key().to_be_bytes())
}

/// Waits for a frame's share of the broker's memory budget; `None` if it needs none. `items` are
/// the requests that were read and not submitted yet.
async fn acquire_frame_memory(
    service: &SocketServer,
    frame: &[u8],
    items: &mut Vec<BrokerMailboxItem>,
) -> Option<OwnedSemaphorePermit> {
    // Records that wait for replication do not delay heartbeats and other small requests.
    if frame.len() <= COPY_BYTES && !is_request_of(ApiKey::Produce, frame) {
        return None;
    }

    // Processing the requests that were read frees capacity.
    if !service.budget.has_capacity(frame.len()) {
        service.mailbox.push_all(items, &service.host.clock);
    }
    service.budget.acquire(frame.len()).await
}

/// Waits for input and appends it to `buffer`, which first gets space for `read_size` bytes.
/// Returns the number of new bytes, 0 if the client has ended.
async fn read_more(
    service: &SocketServer,
    connection: &ClientConnection,
    buffer: &mut BytesMut,
    read_size: usize,
    is_in_large_frame: bool,
) -> Result<usize, ClientDisconnectReason> {
    loop {
        service.read_gate.wait_open().await;
        wait_readable(connection, is_in_large_frame).await?;
        // The broker may have been suspended during that wait.
        service.read_gate.wait_open().await;
        connection.link.wait_readable().await;

        buffer.reserve(read_size);
        match connection.read_some(buffer) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
            read => return Ok(read?),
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

/// Waits until the client has sent something. In a large frame there is a timeout, because memory
/// is reserved for it.
async fn wait_readable(
    connection: &ClientConnection,
    is_in_large_frame: bool,
) -> Result<(), ClientDisconnectReason> {
    if !is_in_large_frame {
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

/// Why a request that cannot be decoded ends its connection. A client with an unsupported version
/// reconnects and sends it again, so that is counted with the errors of clients, and reported once.
fn refuse_request(
    service: &SocketServer,
    connection: &ClientConnection,
    frame: &[u8],
    error: &RequestDecodeError,
) -> ClientDisconnectReason {
    if let RequestDecodeError::UnsupportedVersion { api, version, .. } = *error {
        let client = peek_client_id(frame)
            .filter(|id| !id.is_empty())
            .unwrap_or_else(|| connection.client_host.to_canonical().to_string());
        let now = service.host.clock.now();
        let mut errors = service.host.lock_client_errors();
        if !errors.record_unsupported_version(&client, api, version, now) {
            return ClientDisconnectReason::AlreadyReported;
        }
    }
    ClientDisconnectReason::InvalidInput(error.to_string())
}

/// Decodes a request, reserves the slot of its response, and adds it to `items`, or to the mailbox
/// if the link delays it. `permit` is its share of the memory budget.
fn handle_frame(
    service: &SocketServer,
    connection: &Arc<ClientConnection>,
    frame: Bytes,
    permit: Option<OwnedSemaphorePermit>,
    items: &mut Vec<BrokerMailboxItem>,
) -> Result<(), ClientDisconnectReason> {
    let token = service.host.next_request_token();
    let received_at = std::time::Instant::now();
    let arrival = connection.schedule_arrival(frame.len());
    let frame = if frame.len() <= COPY_BYTES { Bytes::copy_from_slice(&frame) } else { frame };
    // Before decoding, which changes it for the next frame.
    let is_raw = connection.login.expects_raw_sasl();

    let (header, request) = match connection.login.decode_request(frame.clone()) {
        Ok(decoded) => decoded,
        Err(error) => {
            // ApiVersions in an unsupported version has a response, which needs no broker. Anything
            // else ends the connection.
            let response = unsupported_version_response(&error)
                .ok_or_else(|| refuse_request(service, connection, &frame, &error))?;
            let reply = ResponseReadiness::Ready(Some(response));
            let slot = ResponseSlot {
                token,
                received_at,
                is_fetch: false,
                is_raw,
                header: None,
                reply,
                _bytes: permit,
            };
            let mut state = connection.lock_response_queue();
            state.slots.push_back(slot);
            connection.send_ready_responses(state);
            return Ok(());
        }
    };
    let header = RequestHeader { client_host: Some(connection.client_host), ..header };
    service.request_metrics.record_request(header.api);
    connection.client_id.get_or_init(|| header.client_id.clone().unwrap_or_default());

    let slot = ResponseSlot {
        token,
        received_at,
        is_fetch: header.api == ApiKey::Fetch,
        is_raw,
        header: Some(header.clone()),
        reply: ResponseReadiness::Pending,
        _bytes: permit,
    };
    connection.lock_response_queue().slots.push_back(slot);

    let item =
        BrokerMailboxItem::Request { connection: Arc::clone(connection), token, header, request };
    match arrival {
        None => items.push(item),
        Some(at) => {
            // Earlier requests arrive first.
            service.mailbox.push_all(items, &service.host.clock);
            service.mailbox.push_delayed(at, item);
        }
    }
    Ok(())
}

impl ClientConnection {
    /// The announcement to the broker before its first request; `None`: there is none.
    fn opened_mailbox_item(&self) -> Option<BrokerMailboxItem> {
        let certificate = self.tls.as_ref().and_then(|tls| tls.client_subject());
        let info = self.endpoint.as_ref()?.connection_info(self.client_host, certificate)?;
        Some(BrokerMailboxItem::ConnectionOpened { connection: self.id, info })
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

    const TEST_TIMEOUT: Duration = Duration::from_mins(1);

    fn healthy_link() -> Arc<BrokerClientNetworkLink> {
        Arc::new(BrokerClientNetworkLink::new(Arc::new(LiveHostState::for_tests()), BrokerId(1)))
    }

    fn test_service(idle_max: Option<Duration>) -> SocketServer {
        let host = Arc::new(LiveHostState::for_tests());
        SocketServer::new(
            host,
            Arc::default(),
            healthy_link(),
            PERMIT_BYTES,
            FrameSplitter::default(),
            idle_max,
        )
    }

    fn pending_slot(
        token: RequestToken,
        is_fetch: bool,
        header: Option<RequestHeader>,
    ) -> ResponseSlot {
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
        let ours = TcpStream::connect(listener.local_addr().expect("an address"))
            .await
            .expect("connected");
        let (client, peer) = listener.accept().expect("accepted");
        client.set_read_timeout(Some(TEST_TIMEOUT)).expect("a limit");
        (
            ClientConnection::new(
                ConnectionId(1),
                peer,
                peer.ip(),
                ours,
                healthy_link(),
                Arc::default(),
                None,
            ),
            client,
        )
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
            result = tokio::time::timeout(TEST_TIMEOUT, is_read) => result.expect("it is read"),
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
            result = tokio::time::timeout(TEST_TIMEOUT, was_checked) => result.expect("checked"),
        }
        connection.respond(token, None);
        let idle = wait_idle_timeout(&service, &connection);
        tokio::time::timeout(TEST_TIMEOUT, idle).await.expect("it is closed");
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
        assert_eq!(
            connection.lock_response_queue().encode_error.as_ref().map(|error| error.version),
            Some(0)
        );
        let mut received = Vec::new();
        client.read_to_end(&mut received).expect("closed in the usual way");
        assert!(received.is_empty());
    }
}
