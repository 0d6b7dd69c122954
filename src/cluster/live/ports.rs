//! A broker's port: bound once until the cluster ends, and used again when the broker restarts.
//!
//! Invariant: ports are bound before any broker starts, so a port in use is reported first.

use socket2::{Domain, Protocol, Socket, Type};
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener as StdListener, TcpStream};
use std::time::Duration;

/// Connections that the kernel keeps until they are accepted.
const BACKLOG: i32 = 1024;
/// A listener on this machine accepts a connection within this time.
const PROBE_TIMEOUT: Duration = Duration::from_millis(100);
/// How many free ports of 127.0.0.1 are tried to find one that is free on `::1` too.
const FREE_PORT_ATTEMPTS: u32 = 8;

/// The sockets of one port: that of its address, and possibly one on `::1`.
#[derive(Debug)]
pub struct BoundPort {
    /// The address of the first socket. Its port is never 0.
    pub address: SocketAddr,
    sockets: Vec<Socket>,
    /// Whether another program has the port on `::1`.
    is_taken_on_ipv6: bool,
}

impl BoundPort {
    /// Listens on a port; 0 takes a free one. With `adds_ipv6_loopback`, an address that serves
    /// 127.0.0.1 gets the same port on `::1`, if the machine has that address and the port is free
    /// there.
    ///
    /// # Errors
    /// The error of the operating system for `address`, above all `AddrInUse`.
    pub fn listen(address: SocketAddr, adds_ipv6_loopback: bool) -> io::Result<BoundPort> {
        BoundPort::open(address, adds_ipv6_loopback, |address| bind(address).map(Socket::from))
    }

    fn open(
        requested: SocketAddr,
        adds_ipv6_loopback: bool,
        open_socket: fn(SocketAddr) -> io::Result<Socket>,
    ) -> io::Result<BoundPort> {
        let serves_localhost =
            matches!(requested.ip(), IpAddr::V4(Ipv4Addr::LOCALHOST | Ipv4Addr::UNSPECIFIED));
        let mut attempts_left = if requested.port() == 0 { FREE_PORT_ATTEMPTS } else { 1 };
        loop {
            let first = open_socket(requested)?;
            let address = first.local_addr()?.as_socket().ok_or(io::ErrorKind::InvalidData)?;
            let mut port = BoundPort { address, sockets: vec![first], is_taken_on_ipv6: false };

            if adds_ipv6_loopback && serves_localhost {
                match open_socket((Ipv6Addr::LOCALHOST, address.port()).into()) {
                    Ok(second) => port.sockets.push(second),
                    // Machines without IPv6 return various other errors.
                    Err(error) => port.is_taken_on_ipv6 = error.kind() == io::ErrorKind::AddrInUse,
                }
            }

            attempts_left -= 1;
            if !port.is_taken_on_ipv6 || attempts_left == 0 {
                return Ok(port);
            }
        }
    }

    /// The warning that another program has this port on `::1`, if one has.
    pub fn warning(&self) -> Option<String> {
        let port = self.address.port();
        self.is_taken_on_ipv6.then(|| {
            format!(
                "another program has port {port} on ::1, so localhost:{port} may reach it: connect \
                 to 127.0.0.1:{port}"
            )
        })
    }

    /// Its sockets, beginning with that of its address.
    pub fn into_listeners(self) -> Vec<StdListener> {
        self.sockets.into_iter().map(StdListener::from).collect()
    }
}

/// Listens on one address, without blocking for connections; port 0 takes a free one. A dead
/// broker's port can be bound again after `SocketServer::wait_ports_closed`.
///
/// # Errors
/// The error of the operating system, above all `AddrInUse`.
pub fn bind(address: SocketAddr) -> io::Result<StdListener> {
    // With SO_REUSEADDR, macOS binds 127.0.0.1:9092 while another program, such as Docker, listens
    // on 0.0.0.0:9092.
    if !cfg!(target_os = "linux") && has_listener(address) {
        return Err(io::ErrorKind::AddrInUse.into());
    }

    let socket = bind_without_listening(address)?;
    socket.set_nonblocking(true)?;
    socket.listen(BACKLOG)?;
    Ok(socket.into())
}

fn bind_without_listening(address: SocketAddr) -> io::Result<Socket> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP))?;
    socket.set_reuse_address(true)?;
    socket.bind(&address.into())?;
    Ok(socket)
}

/// Whether a program listens at an address. It does not listen itself, so a server can start there
/// at the same moment.
pub fn is_port_taken(address: SocketAddr) -> bool {
    if cfg!(target_os = "linux") {
        bind_without_listening(address).is_err_and(|error| error.kind() == io::ErrorKind::AddrInUse)
    } else {
        has_listener(address)
    }
}

/// Whether a program accepts connections at an address of this machine.
fn has_listener(address: SocketAddr) -> bool {
    address.port() != 0 && TcpStream::connect_timeout(&address, PROBE_TIMEOUT).is_ok()
}

/// A port that a broker keeps while it is down, so that a program that asks for a free port gets
/// another one. Nothing listens there, so clients are refused.
#[derive(Debug)]
pub(crate) struct ReservedPort {
    _sockets: Vec<Socket>,
    pub address: SocketAddr,
}

/// Keeps a port, 0 a free one, before a broker listens on it. `None` if the operating system would
/// then refuse the broker.
pub(crate) fn reserve_port(address: SocketAddr, adds_ipv6_loopback: bool) -> Option<ReservedPort> {
    if !cfg!(target_os = "linux") {
        return None;
    }
    let port = BoundPort::open(address, adds_ipv6_loopback, bind_without_listening).ok()?;
    Some(ReservedPort { _sockets: port.sockets, address: port.address })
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
        assert!(is_port_taken(address) && !is_port_taken(any_port));
        assert_eq!(bind(address).expect_err("in use").kind(), io::ErrorKind::AddrInUse);
        assert!(
            reserve_port(any_port, true).is_none_or(|reserved| !has_listener(reserved.address))
        );
    }
}
