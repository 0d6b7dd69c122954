//! What the connections of one broker share: its mailbox, its limits, and its ports.
//!
//! Not here: reading and writing (`conn.rs`).

use crate::live::client_link::ClientLink;
use crate::live::conn::Connection;
use crate::live::flow_control::{MemoryBudget, ReadGate};
use crate::live::host::BrokerHost;
use crate::live::mailbox::Mailbox;
use crate::live::quotas::ConnectionThrottle;
use crate::live::request_metrics::RequestMetrics;
use kafkarium_engine::config::ClusterConfig;
use kafkarium_observer::client_counters::ConnectionReport;
use kafkarium_protocol::frame::FrameSplitter;
use kafkarium_protocol::ids::ConnectionId;
use std::collections::HashMap;
use std::sync::mpsc::Receiver;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::task::AbortHandle;

/// A busy runtime closes a port within this time.
const CLOSE_TIME: Duration = Duration::from_secs(5);
/// Kafka's default for `sasl.server.max.receive.size`.
const LOGIN_FRAME_BYTES: usize = 512 * 1024;

/// The splitter for the frames of a client that has not logged in.
pub fn login_splitter(config: &ClusterConfig) -> FrameSplitter {
    let limit = config.properties.get("sasl.server.max.receive.size").and_then(|bytes| bytes.parse().ok());
    FrameSplitter::new(limit.unwrap_or(LOGIN_FRAME_BYTES))
}

/// What all connections of a broker share.
pub struct Service {
    pub host: Arc<BrokerHost>,
    /// The broker's mailbox.
    pub mailbox: Arc<Mailbox>,
    /// Its connections' budget.
    pub budget: MemoryBudget,
    /// Whether it reads requests.
    pub gate: ReadGate,
    /// The link between it and its clients.
    pub link: Arc<ClientLink>,
    /// The longest frame it takes.
    pub splitter: FrameSplitter,
    /// The same before a client has logged in (`sasl.server.max.receive.size`).
    pub login_splitter: FrameSplitter,
    /// An idle connection is closed after this time (`connections.max.idle.ms`); `None`: never.
    pub idle_max: Option<Duration>,
    /// How many connections each address may open.
    pub addresses: ConnectionThrottle,
    /// Counts of its clients' requests.
    pub requests: Arc<RequestMetrics>,
    /// What its clients did, for [`Service::take_accounts`].
    accounts: Mutex<Vec<ConnectionReport>>,
    connections: Mutex<HashMap<ConnectionId, Arc<Connection>>>,
    /// The tasks that accept on its ports; the other end of each channel is dropped with the socket.
    accepting: Mutex<Vec<(AbortHandle, Receiver<()>)>>,
}

impl Service {
    /// What a broker's connections share until it ends.
    pub fn new(
        host: Arc<BrokerHost>,
        mailbox: Arc<Mailbox>,
        link: Arc<ClientLink>,
        budget_bytes: usize,
        login_splitter: FrameSplitter,
        idle_max: Option<Duration>,
    ) -> Service {
        Service {
            host,
            mailbox,
            link,
            budget: MemoryBudget::new(budget_bytes),
            gate: ReadGate::default(),
            splitter: FrameSplitter::default(),
            login_splitter,
            idle_max,
            addresses: ConnectionThrottle::default(),
            requests: Arc::default(),
            accounts: Mutex::default(),
            connections: Mutex::default(),
            accepting: Mutex::default(),
        }
    }

    /// The connections, to look at or change.
    pub fn connections(&self) -> MutexGuard<'_, HashMap<ConnectionId, Arc<Connection>>> {
        self.connections.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds what its clients did.
    pub fn add_accounts(&self, mut accounts: Vec<ConnectionReport>) {
        self.accounts.lock().unwrap_or_else(PoisonError::into_inner).append(&mut accounts);
    }

    /// What its clients did since the last call.
    pub fn take_accounts(&self) -> Vec<ConnectionReport> {
        std::mem::take(&mut *self.accounts.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Reads the faults of the link to the clients again.
    pub fn look_at_link(&self) {
        self.link.reload_faults();
        self.poke();
    }

    /// Lets delayed responses check the clock again.
    pub fn poke(&self) {
        for connection in self.connections().values() {
            connection.wake_writer();
        }
    }

    /// Adds a task that accepts on a port, to be ended with the rest. `closed` is disconnected when the port is closed.
    pub fn accept_with(&self, task: AbortHandle, closed: Receiver<()>) {
        self.accepting().push((task, closed));
    }

    fn accepting(&self) -> MutexGuard<'_, Vec<(AbortHandle, Receiver<()>)>> {
        self.accepting.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits until the ports of a service that was shut are closed: the runtime does that in its own time.
    pub fn await_closed(&self) {
        for (_, closed) in std::mem::take(&mut *self.accepting()) {
            // Nothing is ever sent: it ends with the sender, or the port is reported as in use.
            let _ = closed.recv_timeout(CLOSE_TIME);
        }
    }

    /// Closes the ports and every connection: with resets, as the end of a process does it, or in the usual way.
    pub fn shut(&self, with_resets: bool) {
        for (task, _) in self.accepting().iter() {
            task.abort();
        }
        let connections: Vec<_> = self.connections().values().cloned().collect();
        for connection in connections {
            connection.close(with_resets);
        }
    }

    /// Stops reading and writing, like a machine without power. Its clients do not notice.
    pub fn fall_silent(&self) {
        self.gate.set_closed(true);
    }
}
