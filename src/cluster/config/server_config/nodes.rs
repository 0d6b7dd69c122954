//! The listeners that the settings of a node declare, and the ids and ports of all nodes of a
//! cluster.
//!
//! Not here: where the nodes come from (`compose`), and the listeners' security (`listeners.rs`).

use super::listeners::{ADVERTISED, CONTROLLER_NAMES, LISTENERS, PROTOCOLS, listener_protocol};
use super::settings::{BrokerSetting, BrokerSettings};
use kafkarium_base::config_table::split_list;
use kafkarium_net::client_config::SecurityProtocol;
use kafkarium_protocol::ids::BrokerId;

/// Kafka's default port.
const DEFAULT_PORT: u16 = 9092;
/// The name that all images give the controller's listener.
const CONTROLLER: &str = "CONTROLLER";

/// The nodes of a cluster, as its clients on this machine see them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterNodes {
    /// The ids of the brokers, in rising order.
    pub ids: Vec<BrokerId>,
    /// The ids of the controllers, dedicated or not; empty: the default.
    pub controllers: Vec<BrokerId>,
    /// The listeners that get ports. The others are left out.
    pub listeners: Vec<PublishedListener>,
}

/// A listener with a port on this machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PublishedListener {
    pub name: String,
    /// The advertised host, without brackets.
    pub host: String,
    /// The port of each broker, in the order of their ids; 0: a free one.
    pub ports: Vec<u16>,
}

/// A listener for clients, as the settings of a node declare it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeclaredListener {
    pub name: String,
    /// `None`: the settings name none.
    pub protocol: Option<SecurityProtocol>,
    /// The port that it binds.
    pub port: u16,
    /// Without brackets; empty if there is none.
    pub advertised_host: String,
    pub advertised_port: u16,
}

/// The name, host and port of each listener in a list. A port is `None` if it is no number.
fn split_listeners(list: &str) -> impl Iterator<Item = (String, &str, Option<u16>)> {
    split_list(list).filter_map(|listener| {
        let (name, address) = listener.split_once("://")?;
        let (host, port) = address.rsplit_once(':').unwrap_or((address, ""));
        Some((name.to_ascii_uppercase(), host.trim_matches(['[', ']']), port.parse().ok()))
    })
}

impl BrokerSettings {
    /// The listeners for clients. Unlike a start, it accepts hosts that only a container can
    /// resolve or fill in.
    pub fn client_listeners(&mut self) -> Vec<DeclaredListener> {
        self.complete_listeners(DEFAULT_PORT);
        let controllers = self.value(CONTROLLER_NAMES).unwrap_or_default().to_ascii_uppercase();
        let advertised: Vec<_> =
            split_listeners(self.value(ADVERTISED).unwrap_or_default()).collect();
        let own = split_listeners(self.value(LISTENERS).unwrap_or("PLAINTEXT://:9092"));
        let declare = |(name, host, port): (String, &str, Option<u16>)| {
            let public = advertised.iter().find(|(other, ..)| *other == name);
            let advertised_port = public.and_then(|(.., port)| *port);
            let port = port.or(advertised_port).unwrap_or(DEFAULT_PORT);
            DeclaredListener {
                protocol: listener_protocol(&name, self.value(PROTOCOLS)).ok(),
                port,
                advertised_host: public.map_or(host, |(_, host, _)| host).to_owned(),
                advertised_port: advertised_port.unwrap_or(port),
                name,
            }
        };
        own.filter(|(name, ..)| !split_list(&controllers).any(|one| one == name))
            .map(declare)
            .collect()
    }

    /// The names of all listeners that the settings declare.
    pub(super) fn listener_names(&self) -> Vec<String> {
        split_listeners(self.value(LISTENERS).unwrap_or_default()).map(|(name, ..)| name).collect()
    }

    /// Adds the settings about listeners that follow from others.
    pub(super) fn complete_listeners(&mut self, default_port: u16) {
        self.convert_host_and_port(default_port);
        let is_in_map = listener_protocol(CONTROLLER, self.value(PROTOCOLS)).is_ok();
        let quorum =
            ["process.roles", "controller.quorum.voters", "controller.quorum.bootstrap.servers"];
        // With ZooKeeper it can be a listener like any other.
        if !is_in_map || quorum.iter().any(|key| self.get(key).is_some()) {
            self.add_default(CONTROLLER_NAMES, CONTROLLER);
        }
    }

    /// Converts `host.name`, `port`, `advertised.host.name` and `advertised.port`, which Kafka had
    /// until version 3.
    fn convert_host_and_port(&mut self, default_port: u16) {
        // Applications have a variable `KAFKA_PORT` too, and Kubernetes sets it to a URL.
        let describes_node = self.describes_node();
        let is_usable = |setting: &BrokerSetting| {
            (describes_node || !setting.is_imported())
                && (!setting.key.ends_with("port") || setting.value.trim().parse::<u16>().is_ok())
        };
        for (list, keys) in [
            (LISTENERS, ["host.name", "port"]),
            (ADVERTISED, ["advertised.host.name", "advertised.port"]),
        ] {
            let plain = split_listeners(self.value(LISTENERS).unwrap_or("PLAINTEXT://"))
                .find(|one| one.0 == "PLAINTEXT");
            let plain_port = plain.map(|(.., port)| port.unwrap_or(default_port));
            let applies = self.get(list).is_none() && plain_port.is_some();
            let [host, port] = keys.map(|key| match self.take(key) {
                Some(setting) if !(applies && is_usable(&setting)) => {
                    self.ignore(&setting);
                    None
                }
                taken => taken,
            });
            let Some(origin) =
                host.as_ref().or(port.as_ref()).map(|setting| setting.origin.clone())
            else {
                continue;
            };
            let port = port
                .map_or_else(|| plain_port.unwrap_or(default_port).to_string(), |port| port.value);
            let value = format!(
                "PLAINTEXT://{}:{}",
                host.as_ref().map_or("", |host| host.value.trim()),
                port.trim()
            );
            self.add(BrokerSetting { key: list.to_owned(), value, origin });
        }
    }
}
