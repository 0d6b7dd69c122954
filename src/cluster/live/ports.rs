//! A broker's port: bound once until the cluster ends, and used again when the broker restarts.
//!
//! Invariant: ports are bound before any broker starts, so a port in use is reported first.

use socket2::{Domain, Protocol, Socket, Type};
use std::io;
use std::net::{SocketAddr, TcpListener as StdListener};

/// Connections that the kernel keeps until they are accepted.
const BACKLOG: i32 = 1024;

/// Binds a port; 0 takes a free one. A dead broker's port can be bound again after `SocketServer::wait_ports_closed`.
///
/// # Errors
/// The error of the operating system, above all `AddrInUse`.
pub fn bind(address: SocketAddr) -> io::Result<StdListener> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP))?;
    socket.set_reuse_address(true)?;
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    socket.listen(BACKLOG)?;
    Ok(socket.into())
}

/// A port that a broker keeps while it is down, so that a program that asks for a free port gets another one. Nothing listens there, so clients are refused.
#[derive(Debug)]
pub struct ReservedPort {
    _socket: Socket,
    pub address: SocketAddr,
}

/// Keeps a port, 0 a free one, before a broker listens on it. `None` if the operating system would then refuse the broker.
pub fn reserve_port(address: SocketAddr) -> Option<ReservedPort> {
    if !cfg!(target_os = "linux") {
        return None;
    }
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP)).ok()?;
    socket.set_reuse_address(true).ok()?;
    socket.bind(&address.into()).ok()?;
    let address = socket.local_addr().ok()?.as_socket()?;
    Some(ReservedPort { _socket: socket, address })
}
