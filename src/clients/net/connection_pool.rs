//! Passes open connections from one step of a command to the next, so that it bootstraps once. A
//! new connection costs two round trips, and more with TLS and a login.
//!
//! Invariants: a connection in the pool has no request in flight, and its cluster id is checked.
//! The pool has at most one for each address, and closes it after [`IDLE_TIMEOUT`].

use crate::address::BrokerAddress;
use crate::connection::NegotiatedBrokerConnection;
use parking_lot::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock};
use std::time::Duration;
use std::{fmt, io};
use tokio::net::TcpStream;
use tokio::runtime::Handle;
use tokio::time::Instant;

/// How long a connection waits for the next step. Over a longer time, it could break unnoticed.
const IDLE_TIMEOUT: Duration = Duration::from_secs(5);

/// The runtime that watches the sockets of all pools. A socket is bound to one runtime, and that of
/// a step ends with the step.
static SOCKET_RUNTIME: LazyLock<io::Result<Handle>> = LazyLock::new(|| {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let handle = runtime.handle().clone();
    let run = move || runtime.block_on(std::future::pending::<()>());
    std::thread::Builder::new().name("sockets".to_owned()).spawn(run)?;
    Ok(handle)
});

struct IdleConnection {
    address: BrokerAddress,
    connection: NegotiatedBrokerConnection,
    expires_at: Instant,
}

/// The idle connections of one [`ConnectionConfig`](crate::config::ConnectionConfig). Clones share
/// them.
#[derive(Clone)]
pub struct ConnectionPool {
    idle: Arc<Mutex<Vec<IdleConnection>>>,
    runtime: Handle,
}

impl fmt::Debug for ConnectionPool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ConnectionPool").finish_non_exhaustive()
    }
}

impl ConnectionPool {
    /// An empty pool; `None` if its thread cannot be started.
    pub fn start() -> Option<ConnectionPool> {
        Some(ConnectionPool {
            idle: Arc::default(),
            runtime: SOCKET_RUNTIME.as_ref().ok()?.clone(),
        })
    }

    /// Makes a socket independent of the runtime that has opened it.
    pub(crate) fn adopt(&self, stream: TcpStream) -> io::Result<TcpStream> {
        let stream = stream.into_std()?;
        let _context = self.runtime.enter();
        TcpStream::from_std(stream)
    }

    /// Removes the connection to an address, and returns it if it is still open.
    pub(crate) fn take(&self, address: &BrokerAddress) -> Option<NegotiatedBrokerConnection> {
        let mut idle = self.idle.lock();
        let index = idle.iter().position(|one| one.address == *address)?;
        let mut connection = idle.swap_remove(index).connection;
        connection.is_reusable().then_some(connection)
    }

    fn put(&self, address: BrokerAddress, connection: NegotiatedBrokerConnection) {
        let expires_at = Instant::now() + IDLE_TIMEOUT;
        let mut idle = self.idle.lock();
        idle.retain(|one| one.address != address);
        idle.push(IdleConnection { address, connection, expires_at });

        let pool = self.clone();
        self.runtime.spawn(async move {
            tokio::time::sleep_until(expires_at).await;
            pool.idle.lock().retain(|one| one.expires_at > expires_at);
        });
    }
}

/// Holds the connection of a task. If the driver has released it, it goes to the pool when the task
/// is dropped.
pub(crate) struct ConnectionLease {
    pub pool: Option<ConnectionPool>,
    pub address: BrokerAddress,
    pub connection: Option<NegotiatedBrokerConnection>,
    pub is_released: Arc<AtomicBool>,
}

impl Drop for ConnectionLease {
    fn drop(&mut self) {
        if self.is_released.load(Ordering::Acquire)
            && let Some(pool) = &self.pool
            && let Some(connection) = self.connection.take()
        {
            pool.put(self.address.clone(), connection);
        }
    }
}
