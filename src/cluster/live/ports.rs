//! A broker's port: bound once until the cluster ends, and used again when the broker restarts.
//!
//! Invariant: ports are bound before any broker starts, so a port in use is reported first.

use socket2::{Domain, Protocol, Socket, Type};
use std::io;
use std::net::{SocketAddr, TcpListener as StdListener, TcpStream};
use std::time::Duration;

/// Connections that the kernel keeps until they are accepted.
const BACKLOG: i32 = 1024;
/// A listener on this machine accepts a connection within this time.
const PROBE_TIMEOUT: Duration = Duration::from_millis(100);

/// Binds a port, without blocking for connections; 0 takes a free one. A dead broker's port can be
/// bound again after `SocketServer::wait_ports_closed`.
///
/// # Errors
/// The error of the operating system, above all `AddrInUse`.
pub fn bind(address: SocketAddr) -> io::Result<StdListener> {
    // With SO_REUSEADDR, macOS binds 127.0.0.1:9092 while another program, such as Docker, listens
    // on 0.0.0.0:9092.
    if !cfg!(target_os = "linux") && has_listener(address) {
        return Err(io::ErrorKind::AddrInUse.into());
    }

    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP))?;
    socket.set_reuse_address(true)?;
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    socket.listen(BACKLOG)?;
    Ok(socket.into())
}

/// Whether a program accepts connections at an address of this machine.
fn has_listener(address: SocketAddr) -> bool {
    address.port() != 0 && TcpStream::connect_timeout(&address, PROBE_TIMEOUT).is_ok()
}

/// A port that a broker keeps while it is down, so that a program that asks for a free port gets
/// another one. Nothing listens there, so clients are refused.
#[derive(Debug)]
pub(crate) struct ReservedPort {
    _socket: Socket,
    pub address: SocketAddr,
}

/// Keeps a port, 0 a free one, before a broker listens on it. `None` if the operating system would
/// then refuse the broker.
pub(crate) fn reserve_port(address: SocketAddr) -> Option<ReservedPort> {
    if !cfg!(target_os = "linux") {
        return None;
    }
    let socket =
        Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP)).ok()?;
    socket.set_reuse_address(true).ok()?;
    socket.bind(&address.into()).ok()?;
    let address = socket.local_addr().ok()?.as_socket()?;
    Some(ReservedPort { _socket: socket, address })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_port_with_a_listener_is_in_use() {
        let any_port = SocketAddr::from(([127, 0, 0, 1], 0));
        let listener = bind(any_port).expect("a free port");
        let address = listener.local_addr().expect("an address");
        assert!(has_listener(address) && !has_listener(any_port));
        assert_eq!(bind(address).expect_err("in use").kind(), io::ErrorKind::AddrInUse);
        assert!(reserve_port(any_port).is_none_or(|reserved| !has_listener(reserved.address)));
    }
}
