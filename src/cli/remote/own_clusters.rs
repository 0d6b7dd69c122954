//! Chooses the cluster of a command among those that this user runs, and finds its brokers through
//! its control socket.
//!
//! Invariants: a command never falls back to another cluster than the one that is named. Another
//! program that listens on the default port stays the default.

use crate::cli::common::{output, progress};
use crate::cli::exit::{CliError, ExitStatus};
use kafkarium_cluster::control_socket::ControlSocketClient;
use kafkarium_command::CommandReplyJson;
use kafkarium_config::data_dir;
use kafkarium_net::address::format_host_port;
use kafkarium_view::BrokerState;
use serde::Deserialize;
use serde_json::Value;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, TcpStream};
use std::path::{Path, PathBuf};
use std::sync::mpsc;
use std::time::Duration;

const DEFAULT_PORT: u16 = 9092;
const ALL_DOWN: &str = "no broker of your cluster runs: `kafkarium heal` starts them";
/// A process that a shell has suspended accepts a connection and never answers.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// The beginning of the line that names the cluster of a command.
pub(crate) const CLUSTER_NOTICE: &str = "Cluster: ";

/// Names the cluster on standard error, before a command deletes something there.
pub(crate) fn print_cluster(cluster: &str) {
    output::print_notice(&format!("{CLUSTER_NOTICE}{cluster}"));
}

/// The control socket of the cluster that `--socket`, `--data` or their variables name, in this
/// order. `None`: none is named.
///
/// # Errors
/// If no cluster runs in the named folder.
pub(crate) fn named_cluster(
    socket: Option<&Path>,
    data: Option<&Path>,
) -> Result<Option<PathBuf>, CliError> {
    let variable =
        |name| std::env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
    let socket_of = |folder: &Path, hint: &str| {
        let reason = format!("no kafkarium runs on {}{hint}", folder.display());
        data_dir::control_socket_of(folder)
            .map(Some)
            .ok_or(CliError::new(ExitStatus::Unreachable, reason))
    };

    match (socket, data, variable("KAFKARIUM_SOCKET"), variable("KAFKARIUM_DATA")) {
        (Some(socket), ..) => Ok(Some(socket.to_owned())),
        (_, Some(folder), ..) => socket_of(folder, ""),
        (_, _, None, Some(folder)) => {
            socket_of(&folder, ", which KAFKARIUM_DATA names: start one, or unset the variable")
        }
        (_, _, socket, _) => Ok(socket),
    }
}

/// The ports of a cluster's brokers.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct BrokerPorts {
    /// Their address, unless `localhost` reaches them.
    host: Option<IpAddr>,
    running: Vec<u16>,
    /// These listen, but may not answer.
    unready: Vec<u16>,
    down: Vec<u16>,
}

impl BrokerPorts {
    /// `None` if no cluster answers at the socket.
    pub(crate) fn fetch(socket: &Path) -> Option<BrokerPorts> {
        let host = data_dir::listen_address_of(socket)
            .filter(|ip| !ip.is_unspecified() && *ip != Ipv4Addr::LOCALHOST);
        let mut ports = BrokerPorts { host, ..BrokerPorts::default() };
        let reason = || format!("the kafkarium at {} has not answered", socket.display());
        let reply = progress::with_wait_notice(reason, || {
            query_within(socket, "broker list", ANSWER_TIMEOUT)
        })?;

        for broker in reply.data.as_array()? {
            let Some(port) = broker["port"].as_u64().and_then(|port| u16::try_from(port).ok())
            else {
                continue;
            };
            // The name of a state without fields is also its JSON.
            match BrokerState::deserialize(&broker["state"]) {
                Ok(BrokerState::Running | BrokerState::Fenced) => ports.running.push(port),
                Ok(state) if !state.is_dead() => ports.unready.push(port),
                _ => ports.down.push(port),
            }
        }
        Some(ports)
    }

    /// Whether no broker has a port.
    pub(crate) fn is_simulated(&self) -> bool {
        self.all().next().is_none()
    }

    /// The ports of running brokers come first.
    fn all(&self) -> impl Iterator<Item = &u16> {
        self.running.iter().chain(&self.unready).chain(&self.down)
    }

    fn address(&self, port: u16) -> String {
        format_host_port(&self.host.map_or("localhost".to_owned(), |ip| ip.to_string()), port)
    }

    /// The bootstrap servers.
    pub(crate) fn servers(&self) -> String {
        self.all().map(|port| self.address(*port)).collect::<Vec<_>>().join(",")
    }

    /// Whether one of the bootstrap servers is a broker of this cluster.
    pub(crate) fn has_any(&self, servers: &str) -> bool {
        self.all().any(|port| match self.host {
            Some(ip) if ip != Ipv6Addr::LOCALHOST => {
                servers.split(',').any(|server| server.trim() == self.address(*port))
            }
            _ => names_port(servers, *port),
        })
    }
}

/// The data of a command's reply, if the command succeeds.
pub(crate) fn query(socket: &Path, line: &str) -> Option<Value> {
    let reply = ControlSocketClient::connect(socket).ok()?.execute(line).ok()?;
    reply.ok.then_some(reply.data)
}

/// The reply to a command, if it comes in time.
pub(crate) fn query_within(
    socket: &Path,
    line: &str,
    timeout: Duration,
) -> Option<CommandReplyJson> {
    let socket = socket.to_owned();
    let line = line.to_owned();
    let (sender, receiver) = mpsc::channel();
    let ask = move || {
        sender
            .send(
                ControlSocketClient::connect(&socket).and_then(|mut client| client.execute(&line)),
            )
            .is_ok()
    };

    std::thread::Builder::new().spawn(ask).ok()?;
    receiver.recv_timeout(timeout).ok()?.ok()
}

fn names_port(servers: &str, port: u16) -> bool {
    let mut addresses = servers.split(',').filter_map(|server| server.trim().rsplit_once(':'));
    addresses.any(|(host, number)| {
        ["localhost", "127.0.0.1", "[::1]"].contains(&host) && number.parse() == Ok(port)
    })
}

fn fetch_all() -> Vec<BrokerPorts> {
    data_dir::running_control_sockets()
        .iter()
        .filter_map(|socket| BrokerPorts::fetch(socket))
        .collect()
}

/// The bootstrap servers of a command that has none. `None`: the default address.
///
/// # Errors
/// If a variable names a cluster without a running broker.
pub(crate) fn find_servers() -> Result<Option<String>, CliError> {
    let Some(socket) = named_cluster(None, None)? else {
        let is_default_taken = || TcpStream::connect(("localhost", DEFAULT_PORT)).is_ok();
        return Ok(choose(&fetch_all(), is_default_taken).map(BrokerPorts::servers));
    };
    let unreachable = |reason| CliError::new(ExitStatus::Unreachable, reason);
    let ports = BrokerPorts::fetch(&socket)
        .ok_or_else(|| unreachable(format!("no kafkarium answers at {}", socket.display())))?;
    if ports.is_simulated() {
        let reason = format!(
            "the cluster at {} is simulated, and has no ports: use `kafkarium ctl`",
            socket.display()
        );
        return Err(unreachable(reason));
    }

    // Another cluster may have taken the ports of dead brokers.
    let servers = BrokerPorts { down: Vec::new(), ..ports }.servers();
    if servers.is_empty() { Err(unreachable(ALL_DOWN.to_owned())) } else { Ok(Some(servers)) }
}

/// The cluster with the default port, or else the only one.
fn choose(
    clusters: &[BrokerPorts],
    is_default_taken: impl FnOnce() -> bool,
) -> Option<&BrokerPorts> {
    let has_default_port = |ports: &&BrokerPorts| {
        ports.has_any(&format!("localhost:{DEFAULT_PORT}")) && !ports.down.contains(&DEFAULT_PORT)
    };
    if let Some(cluster) = clusters.iter().find(has_default_port) {
        return Some(cluster);
    }

    let cluster = match clusters {
        [only] => only,
        _ => clusters.iter().find(|ports| ports.down.contains(&DEFAULT_PORT))?,
    };
    // Another program on the default port stays the default.
    if is_default_taken() { None } else { Some(cluster) }
}

/// Adds a line for each of the user's clusters that the unreachable `servers` may mean.
pub(crate) fn with_running_brokers(reason: String, servers: &str, is_default: bool) -> String {
    let hint = |ports: BrokerPorts| {
        if ports.running.is_empty() {
            return Some(ALL_DOWN.to_owned());
        }
        // If a named broker runs, the cause is not its address.
        if ports.running.iter().any(|port| names_port(servers, *port)) {
            return None;
        }
        let port = &ports.running[0];
        Some(format!(
            "a broker of your cluster runs at another address: use -b {}",
            ports.address(*port)
        ))
    };

    let meant = fetch_all().into_iter().filter(|ports| is_default || ports.has_any(servers));
    [reason].into_iter().chain(meant.filter_map(hint)).collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ports(running: u16, down: u16) -> BrokerPorts {
        BrokerPorts { running: vec![running], down: vec![down], ..BrokerPorts::default() }
    }

    #[test]
    fn the_default_port_decides_between_clusters() {
        for (clusters, is_taken, expected) in [
            (vec![], false, None),
            (vec![ports(7001, 7000)], false, Some(7001)),
            (vec![ports(7001, 7000)], true, None),
            (vec![ports(9093, 9092)], true, None),
            (vec![ports(7001, 7000), ports(8001, 8000)], false, None),
            (vec![ports(7001, 7000), ports(9093, 9092)], false, Some(9093)),
            (vec![ports(9093, 9092), ports(9092, 9091)], true, Some(9092)),
        ] {
            assert_eq!(
                choose(&clusters, || is_taken).map(|ports| ports.running[0]),
                expected,
                "{clusters:?}"
            );
        }
    }

    #[test]
    fn the_same_port_of_another_host_is_not_ours() {
        assert!(ports(9093, 9092).has_any("prod:1,localhost:9092"));
        assert!(!ports(9093, 9092).has_any("prod:9092"));
    }
}
