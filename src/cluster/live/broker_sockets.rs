//! Binds the ports of all listeners of the brokers, and describes a port that is in use.
//!
//! Not here: one socket (`ports.rs`), and accepting connections (`acceptor.rs`).

use crate::acceptor::BrokerSockets;
use crate::extra_listener::{ExtraListener, ExtraListenerEndpoint};
use crate::ports::{self, BoundPort};
use crate::roster::ClusterMembershipFile;
use crate::start_error::ClusterStartError;
use kafkarium_config::options::{ClusterOptions, port_at};
use kafkarium_protocol::ids::BrokerId;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

/// A suggested port is below this many tens, which leaves ports above it for the other brokers.
const SUGGESTED_PORT_TENS_MAX: u16 = 6_500;

/// Binds every port before a broker starts. Returns the ports that are kept for brokers, too.
pub(crate) fn bind_all_ports(
    options: &ClusterOptions,
    manifest: &ClusterMembershipFile,
    extra_listeners: &[Arc<ExtraListener>],
) -> Result<(Vec<BrokerSockets>, Vec<ports::ReservedPort>), ClusterStartError> {
    let port_count = manifest.brokers().len();
    let mut sockets = Vec::new();
    let mut reserved_ports = Vec::new();
    for (index, member) in (0..).zip(manifest.brokers()) {
        let takes_any = port_at(options.first_port, &options.ports, index) == 0;
        let mut address = SocketAddr::new(options.listen, member.port);
        if takes_any && let Some(port) = ports::reserve_port(address, options.adds_ipv6_loopback) {
            address = port.address;
            reserved_ports.push(port);
        }

        let bound = match BoundPort::listen(address, options.adds_ipv6_loopback) {
            // It is the broker's previous port, and no option asks for it.
            Err(error) if error.kind() == io::ErrorKind::AddrInUse && takes_any => {
                BoundPort::listen(SocketAddr::new(options.listen, 0), options.adds_ipv6_loopback)
            }
            bound => bound,
        };
        let first = bound.map_err(|error| bind_error(member.id, address, port_count, error))?;

        let others = bind_extra_listeners(extra_listeners, options, member.id)?;
        sockets.push(BrokerSockets { first, others });
    }
    Ok((sockets, reserved_ports))
}

/// Binds a broker's ports of the listeners beside the plain one.
pub(crate) fn bind_extra_listeners(
    extra_listeners: &[Arc<ExtraListener>],
    options: &ClusterOptions,
    broker: BrokerId,
) -> Result<Vec<(BoundPort, ExtraListenerEndpoint)>, ClusterStartError> {
    extra_listeners
        .iter()
        .map(|extra| Ok((extra.bind(options, broker)?, extra.for_broker(broker))))
        .collect()
}

/// Describes why a broker's port cannot be bound. If it is in use, the error suggests `port_count`
/// consecutive free ports.
pub(crate) fn bind_error(
    broker: BrokerId,
    address: SocketAddr,
    port_count: usize,
    error: io::Error,
) -> ClusterStartError {
    if error.kind() != io::ErrorKind::AddrInUse {
        return ClusterStartError::Listen { address, error };
    }

    let count = u16::try_from(port_count).unwrap_or(1);
    let is_free = |first: &u16| {
        let range = *first..first.saturating_add(count);
        range.into_iter().all(|port| ports::bind(SocketAddr::new(address.ip(), port)).is_ok())
    };
    // In steps of ten, and with the last digit of 9092: easy to remember and to type.
    let mut candidates =
        (address.port() / 10 + 1..SUGGESTED_PORT_TENS_MAX).map(|tens| tens * 10 + 2);
    let free = candidates.find(is_free).unwrap_or(0);
    ClusterStartError::PortInUse { broker, address, port_count, free }
}
