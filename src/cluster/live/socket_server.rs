//! What the connections of one broker share: its mailbox, its limits, and its ports.
//!
//! Not here: reading and writing (`connection.rs`).

use crate::client_link::BrokerClientNetworkLink;
use crate::connection::{ClientConnection, CloseMode};
use crate::flow_control::{RequestMemoryPool, SocketReadPause};
use crate::host::LiveHostState;
use crate::mailbox::BrokerMailbox;
use crate::quotas::ConnectionRateLimiter;
use crate::request_metrics::RequestMetrics;
use kafkarium_base::config::ClusterConfig;
use kafkarium_protocol::frame::FrameSplitter;
use kafkarium_protocol::ids::ConnectionId;
use parking_lot::{Mutex, MutexGuard};
use std::collections::HashMap;
use std::sync::Arc;
use std::sync::mpsc::Receiver;
use std::time::Duration;
use tokio::task::AbortHandle;

/// A busy runtime closes a port within this time.
const CLOSE_TIME: Duration = Duration::from_secs(5);
/// Kafka's default for `sasl.server.max.receive.size`.
const LOGIN_FRAME_BYTES: usize = 512 * 1024;

/// The splitter for the frames of a client that has not logged in.
pub(crate) fn login_frame_splitter(config: &ClusterConfig) -> FrameSplitter {
    let limit =
        config.properties.get("sasl.server.max.receive.size").and_then(|bytes| bytes.parse().ok());
    FrameSplitter::new(limit.unwrap_or(LOGIN_FRAME_BYTES))
}

/// The ports and connections of one broker, with its mailbox and its limits.
pub(crate) struct SocketServer {
    pub host: Arc<LiveHostState>,
    /// The broker's mailbox.
    pub mailbox: Arc<BrokerMailbox>,
    /// Its connections' budget.
    pub budget: RequestMemoryPool,
    /// Whether it reads requests.
    pub read_gate: SocketReadPause,
    /// The link between it and its clients.
    pub link: Arc<BrokerClientNetworkLink>,
    /// The longest frame it takes.
    pub splitter: FrameSplitter,
    /// The same before a client has logged in (`sasl.server.max.receive.size`).
    pub login_splitter: FrameSplitter,
    /// An idle connection is closed after this time (`connections.max.idle.ms`); `None`: never.
    pub idle_max: Option<Duration>,
    /// How many connections each address may open.
    pub connection_limiter: ConnectionRateLimiter,
    /// Counts of its clients' requests.
    pub request_metrics: Arc<RequestMetrics>,
    connections: Mutex<HashMap<ConnectionId, Arc<ClientConnection>>>,
    acceptors: Mutex<Vec<AcceptorTask>>,
}

/// The task that accepts connections on a port.
struct AcceptorTask {
    task: AbortHandle,
    /// Its sender is dropped with the socket.
    closed: Receiver<()>,
}

impl SocketServer {
    /// What a broker's connections share until it ends.
    pub(crate) fn new(
        host: Arc<LiveHostState>,
        mailbox: Arc<BrokerMailbox>,
        link: Arc<BrokerClientNetworkLink>,
        budget_bytes: usize,
        login_splitter: FrameSplitter,
        idle_max: Option<Duration>,
    ) -> SocketServer {
        SocketServer {
            host,
            mailbox,
            link,
            budget: RequestMemoryPool::new(budget_bytes),
            read_gate: SocketReadPause::default(),
            splitter: FrameSplitter::default(),
            login_splitter,
            idle_max,
            connection_limiter: ConnectionRateLimiter::default(),
            request_metrics: Arc::default(),
            connections: Mutex::default(),
            acceptors: Mutex::default(),
        }
    }

    /// The connections, to look at or change.
    pub(crate) fn lock_connections(
        &self,
    ) -> MutexGuard<'_, HashMap<ConnectionId, Arc<ClientConnection>>> {
        self.connections.lock()
    }

    /// Reads the faults of the link to the clients again.
    pub(crate) fn reload_link_faults(&self) {
        self.link.reload_faults();
        self.wake_writers();
    }

    /// Lets delayed responses check the clock again.
    pub(crate) fn wake_writers(&self) {
        for connection in self.lock_connections().values() {
            connection.wake_writer();
        }
    }

    /// Adds a task that accepts on a port, to be ended with the rest. `closed` is disconnected when
    /// the port is closed.
    pub(crate) fn add_acceptor(&self, task: AbortHandle, closed: Receiver<()>) {
        self.acceptors.lock().push(AcceptorTask { task, closed });
    }

    /// Waits until the ports of a service that was shut are closed: the runtime does that in its
    /// own time.
    pub(crate) fn wait_ports_closed(&self) {
        for AcceptorTask { task, closed } in std::mem::take(&mut *self.acceptors.lock()) {
            // A thread that has panicked has not closed its ports.
            task.abort();
            // Nothing is ever sent: it ends with the sender, or the port is reported as in use.
            let _ = closed.recv_timeout(CLOSE_TIME);
        }
    }

    /// Closes the ports and every connection.
    pub(crate) fn shut_down(&self, mode: CloseMode) {
        for acceptor in self.acceptors.lock().iter() {
            acceptor.task.abort();
        }

        let connections: Vec<_> = self.lock_connections().values().cloned().collect();
        for connection in connections {
            connection.close(mode);
        }
    }

    /// Stops reading and writing, like a machine without power. Its clients do not notice.
    pub(crate) fn stop_io(&self) {
        self.read_gate.set_closed(true);
    }
}
