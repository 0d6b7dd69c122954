//! Accepts connections on a broker's ports.
//!
//! Invariant: while a broker is suspended, only the kernel accepts connections, as for a stopped
//! process.
//!
//! Not here: connections (`connection.rs`).

use crate::connection::ClientConnection;
use crate::connection_tasks::serve_connection;
use crate::extra_listener::ExtraListenerEndpoint;
use crate::history::HostHistoryEvent;
use crate::ports::BoundPort;
use crate::socket_server::SocketServer;
use kafkarium_protocol::ids::ConnectionId;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Shutdown, SocketAddr, TcpListener as StdListener};
use std::sync::Arc;
use std::sync::mpsc::{Sender, channel};
use std::time::Duration;
use tokio::net::TcpListener;

/// After running out of files: long enough for some to be closed.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(50);

/// The bound ports of a broker.
pub(crate) struct BrokerSockets {
    /// The one that the cluster knows.
    pub first: BoundPort,
    /// Those of its other listeners.
    pub others: Vec<(BoundPort, ExtraListenerEndpoint)>,
}

impl BrokerSockets {
    /// A warning for each port that another program has on `::1`.
    pub(crate) fn warnings(&self) -> impl Iterator<Item = String> {
        let others = self.others.iter().map(|(port, _)| port);
        std::iter::once(&self.first).chain(others).filter_map(BoundPort::warning)
    }
}

/// A port that accepts connections. The order of the fields matters: when `_open` is dropped, the
/// port can be bound again.
struct ListeningSocket {
    listener: TcpListener,
    /// The address of its [`BoundPort`].
    address: SocketAddr,
    /// Never sends. Its drop disconnects the receiver that [`SocketServer::wait_ports_closed`]
    /// waits on.
    _open: Sender<()>,
}

impl Drop for ListeningSocket {
    /// A process that another thread is starting has a copy of the socket until its `exec`. Closing
    /// ours would leave that copy listening, and the broker could not start again. On Linux,
    /// `shutdown` ends the listening of all copies; macOS refuses it.
    fn drop(&mut self) {
        drop(socket2::SockRef::from(&self.listener).shutdown(Shutdown::Both));
    }
}

/// The address by which ACLs and quotas know a client of the port at `port`.
///
/// An IPv4 port has its second socket on `::1` only so that `localhost` reaches it. A rule for
/// 127.0.0.1 has to hold whichever of the two addresses the client's resolver prefers.
fn client_host(port: SocketAddr, peer: SocketAddr) -> IpAddr {
    if port.is_ipv4() && peer.is_ipv6() { Ipv4Addr::LOCALHOST.into() } else { peer.ip() }
}

/// Accepts and serves on a socket of the port at `address`, until the socket server is shut down.
/// `endpoint`: the listener that it is, if that is not the plain one. Call it inside the runtime.
///
/// # Errors
/// If the runtime cannot watch the socket.
pub(crate) fn start_accepting(
    port: StdListener,
    address: SocketAddr,
    service: &Arc<SocketServer>,
    endpoint: Option<ExtraListenerEndpoint>,
) -> io::Result<()> {
    let (open, closed) = channel();
    let port = ListeningSocket { listener: TcpListener::from_std(port)?, address, _open: open };
    let task = tokio::spawn(accept_loop(port, Arc::clone(service), endpoint));
    service.add_acceptor(task.abort_handle(), closed);
    Ok(())
}

/// Accepts connections on a port, and starts a task for each one that the limit of open files and
/// the quota of its address admit.
async fn accept_loop(
    port: ListeningSocket,
    service: Arc<SocketServer>,
    endpoint: Option<ExtraListenerEndpoint>,
) {
    let is_secured = endpoint.as_ref().is_some_and(|endpoint| endpoint.listener.is_secured());
    loop {
        service.read_gate.wait_open().await;
        let Ok((stream, peer)) = port.listener.accept().await else {
            // An error of one connection, or too many open files.
            tokio::time::sleep(ACCEPT_BACKOFF).await;
            continue;
        };

        let Some(permit) = service.host.connection_limit.try_acquire(is_secured) else {
            let reason =
                "too many connections for the files that may be open (ulimit -n)".to_owned();
            service.host.emit(HostHistoryEvent::ClientRefused { peer, reason });
            if let Some(text) = service.host.connection_limit.take_rejection_warning() {
                service.host.emit(HostHistoryEvent::Warning { text });
            }
            continue;
        };

        // A connection above the quota of its address is never served: it is held for the delay,
        // and then closed.
        let host = client_host(port.address, peer);
        if let Some(delay) =
            service.connection_limiter.record_connection(service.host.clock.now(), host)
        {
            tokio::spawn(async move {
                tokio::time::sleep(delay).await;
                drop((stream, permit));
            });
            continue;
        }

        // Small responses must not wait for larger ones.
        drop(stream.set_nodelay(true));
        // This detects a client whose machine is gone, also while it waits for a response.
        drop(socket2::SockRef::from(&stream).set_keepalive(true));

        let id = ConnectionId(service.host.next_unique_id());
        let link = Arc::clone(&service.link);
        let metrics = Arc::clone(&service.request_metrics);
        let connection = Arc::new(ClientConnection::new(
            id,
            peer,
            host,
            stream,
            link,
            metrics,
            endpoint.clone(),
        ));
        let serving = serve_connection(Arc::clone(&service), connection);
        tokio::spawn(async move {
            serving.await;
            drop(permit);
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client_link::BrokerClientNetworkLink;
    use crate::connection::CloseMode;
    use crate::flow_control::PERMIT_BYTES;
    use crate::host::LiveHostState;
    use crate::ports::{bind, reserve_port};
    use kafkarium_protocol::frame::FrameSplitter;
    use kafkarium_protocol::ids::BrokerId;
    use std::net::SocketAddr;

    #[test]
    fn the_port_of_a_closed_server_can_be_bound_at_once() {
        let Some(reserved) = reserve_port(SocketAddr::from(([127, 0, 0, 1], 0)), false) else {
            return;
        };
        let runtime = tokio::runtime::Runtime::new().expect("a runtime");
        let _inside = runtime.enter();
        let host = Arc::new(LiveHostState::for_tests());
        let link = Arc::new(BrokerClientNetworkLink::new(Arc::clone(&host), BrokerId(1)));
        let service = Arc::new(SocketServer::new(
            host,
            Arc::default(),
            link,
            PERMIT_BYTES,
            FrameSplitter::default(),
            None,
        ));

        // A process that is being started has such a copy.
        let mut copies = Vec::new();
        for round in 0..100 {
            let port = bind(reserved.address).expect("nobody listens there");
            if round % 10 == 0 {
                copies.push(port.try_clone().expect("a copy of the socket"));
            }
            start_accepting(port, reserved.address, &service, None).expect("it accepts");
            service.shut_down(CloseMode::Reset);
            service.wait_ports_closed();
        }
    }
}
