//! The clusters that this user runs, and their brokers as their control sockets report them.
//!
//! Not here: which of them a command goes to (`choice`).

use crate::cli::common::runtime::new_runtime;
use crate::cli::common::{output, progress};
use crate::cli::exit::{CliError, ExitStatus};
use kafkarium_cluster::control_socket::{ControlSocketClient, unreadable_reply_error};
use kafkarium_cluster::execute::{HostIdentity, HostKind};
use kafkarium_command::CommandReplyJson;
use kafkarium_config::data_dir;
use kafkarium_live::procfs;
use kafkarium_net::address::format_host_port;
use kafkarium_view::BrokerState;
use serde::Deserialize;
use serde_json::Value;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::time::Duration;

const ALL_DOWN: &str = "no broker of your cluster runs: `kafkarium heal` starts them";
/// A process that a shell has suspended accepts a connection and never answers.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// The beginning of the line that names the cluster of a command.
pub(crate) const CLUSTER_NOTICE: &str = "Cluster: ";

/// Names the cluster on standard error, before a command deletes something there.
pub(crate) fn print_cluster(cluster: &str) {
    output::print_notice(&format!("{CLUSTER_NOTICE}{cluster}"));
}

/// A kafkarium cluster with a control socket.
#[derive(Debug, Clone)]
pub(super) struct OwnCluster {
    pub(super) socket: PathBuf,
    /// Requested only if a command needs them.
    ports: OnceLock<Result<BrokerPorts, PortsError>>,
}

/// Why the ports of a cluster are unknown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum PortsError {
    NoAnswer,
    UnreadableReply,
}

impl OwnCluster {
    pub(super) fn at(socket: PathBuf) -> OwnCluster {
        OwnCluster { socket, ports: OnceLock::new() }
    }

    /// All that this user runs.
    pub(super) fn running() -> Vec<OwnCluster> {
        data_dir::running_control_sockets().into_iter().map(OwnCluster::at).collect()
    }

    /// The cluster that runs on a data folder. The error ends with `hint` if there is none.
    pub(super) fn in_folder(folder: &Path, hint: &str) -> Result<OwnCluster, CliError> {
        let reason = format!("no kafkarium runs on {}{hint}", folder.display());
        let socket = data_dir::control_socket_of(folder);
        socket.map(OwnCluster::at).ok_or(CliError::new(ExitStatus::Unreachable, reason))
    }

    /// The cluster that `KAFKARIUM_SOCKET` names, or else `KAFKARIUM_DATA`.
    ///
    /// # Errors
    /// If no cluster runs in the named folder.
    pub(super) fn of_variables() -> Result<Option<OwnCluster>, CliError> {
        let variable =
            |name| std::env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
        if let Some(socket) = variable("KAFKARIUM_SOCKET") {
            return Ok(Some(OwnCluster::at(socket)));
        }

        let hint = ", which KAFKARIUM_DATA names: start one, or unset the variable";
        variable("KAFKARIUM_DATA").map(|folder| OwnCluster::in_folder(&folder, hint)).transpose()
    }

    /// `None` if no cluster answers at the socket, or its reply cannot be read.
    pub(super) fn ports(&self) -> Option<&BrokerPorts> {
        self.fetch_ports().as_ref().ok()
    }

    fn fetch_ports(&self) -> &Result<BrokerPorts, PortsError> {
        self.ports.get_or_init(|| BrokerPorts::fetch(&self.socket))
    }

    /// Fails if the cluster reports its ports in a reply that cannot be read.
    pub(super) fn check_readable(&self) -> Result<(), CliError> {
        match self.fetch_ports() {
            Err(PortsError::UnreadableReply) => Err(self.unreadable_reply_error()),
            Ok(_) | Err(PortsError::NoAnswer) => Ok(()),
        }
    }

    /// The error for a reply of this cluster that cannot be read.
    pub(super) fn unreadable_reply_error(&self) -> CliError {
        CliError::new(ExitStatus::Unreachable, unreadable_reply_error(&self.socket).to_string())
    }

    pub(super) fn is_simulated(&self) -> bool {
        self.ports().is_some_and(|ports| ports.is_simulated)
    }

    /// The id that its brokers report to clients, if the host knows it.
    pub(super) fn cluster_id(&self) -> Option<&str> {
        self.ports()?.cluster_id.as_deref()
    }

    /// Whether one of the bootstrap servers is a broker of this cluster.
    pub(super) fn has_any(&self, servers: &str) -> bool {
        self.ports().is_some_and(|ports| ports.has_any(servers))
    }

    /// Whether its process listens on a port, if only with a further listener. Only Linux shows it.
    pub(super) fn has_listener_on(&self, port: u16) -> bool {
        let Some(pid) = self.process_id() else { return false };
        let mut listeners = procfs::tcp_sockets();
        listeners.retain(|socket| socket.is_listening && socket.local.port() == port);

        // Another program can have the same port on another address.
        let is_own = |inode| procfs::sockets_of_process(pid).any(|own| own == inode);
        !listeners.is_empty() && listeners.iter().all(|socket| is_own(socket.inode))
    }

    fn process_id(&self) -> Option<u32> {
        let runtime = new_runtime().ok()?;
        let stream = runtime.block_on(tokio::net::UnixStream::connect(&self.socket)).ok()?;
        stream.peer_cred().ok()?.pid()?.try_into().ok()
    }

    /// Where the cluster is, for messages.
    pub(super) fn describe(&self) -> String {
        match self.ports() {
            Some(_) if self.is_simulated() => format!("simulated, at {}", self.socket.display()),
            Some(ports) => ports.servers(),
            None => self.socket.display().to_string(),
        }
    }

    /// The ports for Kafka's clients.
    ///
    /// # Errors
    /// If the cluster does not answer, its reply cannot be read, or it is simulated.
    pub(super) fn client_ports(&self) -> Result<&BrokerPorts, CliError> {
        self.check_readable()?;

        let socket = self.socket.display();
        let reason = match self.ports() {
            Some(ports) if !self.is_simulated() => return Ok(ports),
            Some(_) => format!(
                "the cluster at {socket} is simulated, and has no ports: use `kafkarium ctl`"
            ),
            None => format!("no kafkarium answers at {socket}"),
        };
        Err(CliError::new(ExitStatus::Unreachable, reason))
    }
}

/// The ports of a cluster's brokers.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct BrokerPorts {
    /// A simulated cluster has no ports, whichever it reports.
    is_simulated: bool,
    cluster_id: Option<String>,
    /// Their address, unless `localhost` reaches them.
    host: Option<IpAddr>,
    running: Vec<u16>,
    /// These listen, but may not answer.
    unready: Vec<u16>,
    down: Vec<u16>,
}

impl BrokerPorts {
    /// Requests them from the cluster at the socket.
    fn fetch(socket: &Path) -> Result<BrokerPorts, PortsError> {
        let host = data_dir::listen_address_of(socket)
            .filter(|ip| !ip.is_unspecified() && *ip != Ipv4Addr::LOCALHOST);
        let mut ports = BrokerPorts { host, ..BrokerPorts::default() };
        let reason = || format!("the kafkarium at {} has not answered", socket.display());
        let reply = progress::with_wait_notice(reason, || {
            query_within(socket, "broker list", ANSWER_TIMEOUT)
        });
        let reply = match reply {
            Some(Ok(reply)) if reply.ok => reply,
            Some(Err(error)) if error.kind() == io::ErrorKind::InvalidData => {
                return Err(PortsError::UnreadableReply);
            }
            _ => return Err(PortsError::NoAnswer),
        };

        // An attached cluster may not know any broker yet.
        let brokers = reply.data.as_array().ok_or(PortsError::UnreadableReply)?;
        if let Some(first) = brokers.first() {
            let identity =
                HostIdentity::deserialize(first).map_err(|_| PortsError::UnreadableReply)?;
            ports.is_simulated = identity.host_kind == HostKind::Simulated;
            ports.cluster_id = identity.cluster_id;
        }
        if ports.is_simulated {
            return Ok(ports);
        }

        for broker in brokers {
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
        Ok(ports)
    }

    /// The bootstrap servers without the dead brokers, whose ports another cluster may have taken.
    ///
    /// # Errors
    /// If all are dead.
    pub(super) fn live_servers(&self) -> Result<String, CliError> {
        let servers = BrokerPorts { down: Vec::new(), ..self.clone() }.servers();
        if servers.is_empty() {
            Err(CliError::new(ExitStatus::Unreachable, ALL_DOWN))
        } else {
            Ok(servers)
        }
    }

    /// Whether a broker listens on this port of `localhost`.
    pub(super) fn listens_on(&self, port: u16) -> bool {
        self.has_any(&format!("localhost:{port}")) && !self.has_dead_broker_on(port)
    }

    pub(super) fn has_dead_broker_on(&self, port: u16) -> bool {
        self.down.contains(&port)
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
    fn has_any(&self, servers: &str) -> bool {
        self.all().any(|port| match self.host {
            Some(ip) if ip != Ipv6Addr::LOCALHOST => {
                addresses_of(servers).any(|server| server == self.address(*port))
            }
            _ => names_port(servers, *port),
        })
    }
}

/// The data of a command's reply, if the command succeeds.
pub(crate) fn query(socket: &Path, line: &str) -> Option<Value> {
    let reply = ControlSocketClient::connect(socket).ok()?.execute(line).ok()?;
    reply.ok.then(|| reply.data.into_value())
}

/// The reply to a command or the error of the socket, if either comes in time.
pub(crate) fn query_within(
    socket: &Path,
    line: &str,
    timeout: Duration,
) -> Option<io::Result<CommandReplyJson>> {
    let socket = socket.to_owned();
    let line = line.to_owned();
    super::lookup::look_up_within(timeout, move || {
        Some(ControlSocketClient::connect(&socket).and_then(|mut client| client.execute(&line)))
    })
}

/// `HOST:PORT` of each bootstrap server, without a protocol such as `SSL://`.
fn addresses_of(servers: &str) -> impl Iterator<Item = &str> {
    servers.split(',').filter_map(|server| server.trim().rsplit("://").next())
}

fn names_port(servers: &str, port: u16) -> bool {
    let mut addresses = addresses_of(servers).filter_map(|server| server.rsplit_once(':'));
    addresses.any(|(host, number)| {
        ["localhost", "127.0.0.1", "[::1]"].contains(&host) && number.parse() == Ok(port)
    })
}

/// Adds a line for each of the user's clusters that the unreachable `servers` may mean.
pub(crate) fn with_running_brokers(reason: String, servers: &str, is_default: bool) -> String {
    let hint = |ports: &BrokerPorts| {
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

    let running = OwnCluster::running();
    let meant = running
        .iter()
        .filter_map(OwnCluster::ports)
        .filter(|ports| !ports.is_simulated && (is_default || ports.has_any(servers)));
    [reason].into_iter().chain(meant.filter_map(hint)).collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// A cluster with one running and one dead broker.
    pub(crate) fn cluster(running: u16, down: u16) -> OwnCluster {
        let ports =
            BrokerPorts { running: vec![running], down: vec![down], ..BrokerPorts::default() };
        OwnCluster { socket: running.to_string().into(), ports: Ok(ports).into() }
    }

    #[test]
    fn the_same_port_of_another_host_is_not_ours() {
        assert!(cluster(9093, 9092).has_any("prod:1,localhost:9092"));
        assert!(cluster(9093, 9092).has_any("SSL://localhost:9093"));
        assert!(!cluster(9093, 9092).has_any("prod:9092"));
    }
}
