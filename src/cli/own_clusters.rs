//! Finds the brokers of the clusters that this user runs, through their control sockets.
//!
//! Invariant: another program that listens on the default port stays the default.

use kafkarium_cluster::control_socket::ControlSocketClient;
use kafkarium_config::data_dir;
use kafkarium_view::BrokerState;
use serde::Deserialize;
use serde_json::Value;
use std::net::TcpStream;
use std::path::Path;
use std::sync::mpsc;
use std::time::Duration;

const DEFAULT_PORT: u16 = 9092;
/// A process that a shell has suspended accepts a connection and never answers.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// The ports of a cluster's brokers.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct BrokerPorts {
    running: Vec<u16>,
    /// These listen, but may not answer.
    unready: Vec<u16>,
    down: Vec<u16>,
}

impl BrokerPorts {
    /// `None` if no cluster answers at the socket.
    pub(super) fn fetch(socket: &Path) -> Option<BrokerPorts> {
        let (socket, (sender, receiver)) = (socket.to_owned(), mpsc::channel());
        let ask = move || sender.send(query(&socket, "broker list")).is_ok();
        std::thread::Builder::new().spawn(ask).ok()?;
        let mut ports = BrokerPorts::default();
        for broker in receiver.recv_timeout(ANSWER_TIMEOUT).ok()??.as_array()? {
            let port = u16::try_from(broker["port"].as_u64()?).ok()?;
            // The name of a state without fields is also its JSON.
            match BrokerState::deserialize(&broker["state"]) {
                Ok(BrokerState::Running | BrokerState::Fenced) => ports.running.push(port),
                Ok(state) if !state.is_dead() => ports.unready.push(port),
                _ => ports.down.push(port),
            }
        }
        Some(ports)
    }

    /// The ports of running brokers come first.
    fn all(&self) -> impl Iterator<Item = &u16> {
        self.running.iter().chain(&self.unready).chain(&self.down)
    }

    /// Whether one of the bootstrap servers is a broker of this cluster.
    pub(super) fn has_any(&self, servers: &str) -> bool {
        self.all().any(|port| names_port(servers, *port))
    }
}

/// The data of a command's reply, if the command succeeds.
pub(super) fn query(socket: &Path, line: &str) -> Option<Value> {
    let reply = ControlSocketClient::connect(socket).ok()?.execute(line).ok()?;
    reply.ok.then_some(reply.data)
}

fn names_port(servers: &str, port: u16) -> bool {
    let mut addresses = servers.split(',').filter_map(|server| server.trim().rsplit_once(':'));
    addresses.any(|(host, number)| ["localhost", "127.0.0.1", "[::1]"].contains(&host) && number.parse() == Ok(port))
}

fn fetch_all() -> Vec<BrokerPorts> {
    data_dir::running_control_sockets().iter().filter_map(|socket| BrokerPorts::fetch(socket)).collect()
}

/// The bootstrap servers of a command that names no cluster. `None`: the default address.
pub(super) fn find_servers() -> Option<String> {
    let clusters = fetch_all();
    let chosen = choose(&clusters, || TcpStream::connect(("localhost", DEFAULT_PORT)).is_ok())?;
    Some(chosen.all().map(|port| format!("localhost:{port}")).collect::<Vec<_>>().join(","))
}

/// The cluster with the default port, or else the only one.
fn choose(clusters: &[BrokerPorts], is_default_taken: impl FnOnce() -> bool) -> Option<&BrokerPorts> {
    let listens = |ports: &&BrokerPorts| ports.running.contains(&DEFAULT_PORT) || ports.unready.contains(&DEFAULT_PORT);
    clusters.iter().find(listens).or_else(|| {
        let only = clusters.first().filter(|_| clusters.len() == 1);
        clusters.iter().find(|ports| ports.down.contains(&DEFAULT_PORT)).or(only).filter(|_| !is_default_taken())
    })
}

/// Adds a line for each of the user's clusters that the unreachable `servers` may mean.
pub(super) fn with_running_brokers(reason: String, servers: &str, is_default: bool) -> String {
    let hint = |ports: BrokerPorts| {
        if ports.running.is_empty() {
            return Some("no broker of your cluster runs: `kafkarium heal` starts them".to_owned());
        }
        // If a named broker runs, the cause is not its address.
        let port = ports.running.first().filter(|_| !ports.running.iter().any(|port| names_port(servers, *port)))?;
        Some(format!("a broker of your cluster runs at another address: use -b localhost:{port}"))
    };
    let meant = fetch_all().into_iter().filter(|ports| is_default || ports.has_any(servers));
    [reason].into_iter().chain(meant.filter_map(hint)).collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ports(running: u16, down: u16) -> BrokerPorts {
        BrokerPorts { running: vec![running], unready: Vec::new(), down: vec![down] }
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
            assert_eq!(choose(&clusters, || is_taken).map(|ports| ports.running[0]), expected, "{clusters:?}");
        }
    }

    #[test]
    fn the_same_port_of_another_host_is_not_ours() {
        assert!(ports(9093, 9092).has_any("prod:1,localhost:9092"));
        assert!(!ports(9093, 9092).has_any("prod:9092"));
    }
}
