//! Reads the listeners that the settings of a node declare, also in the forms of earlier versions.
//!
//! Not here: the ports and the security that they get at a start (`listeners.rs`).

use super::listeners::{ADVERTISED, CONTROLLER_NAMES, LISTENERS, PROTOCOLS, listener_protocol};
use super::nodes::DeclaredListener;
use super::settings::{BrokerSetting, BrokerSettings};
use kafkarium_base::config_table::split_list;

/// Kafka's default port.
const DEFAULT_PORT: u16 = 9092;
/// The name that all images give the controller's listener.
const CONTROLLER: &str = "CONTROLLER";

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

        for (list, [host_key, port_key]) in [
            (LISTENERS, ["host.name", "port"]),
            (ADVERTISED, ["advertised.host.name", "advertised.port"]),
        ] {
            let plain = split_listeners(self.value(LISTENERS).unwrap_or("PLAINTEXT://"))
                .find(|(name, ..)| name == "PLAINTEXT");
            let plain_port = plain.map(|(.., port)| port.unwrap_or(default_port));
            let applies = self.get(list).is_none() && plain_port.is_some();

            let mut take_usable = |key| {
                let setting = self.take(key)?;
                if applies && is_usable(&setting) {
                    return Some(setting);
                }
                self.ignore(&setting);
                None
            };
            let host = take_usable(host_key);
            let port = take_usable(port_key);
            let Some(first) = host.as_ref().or(port.as_ref()) else { continue };
            let origin = first.origin.clone();

            let port = match port {
                Some(port) => port.value,
                None => plain_port.unwrap_or(default_port).to_string(),
            };
            let value = format!(
                "PLAINTEXT://{}:{}",
                host.as_ref().map_or("", |host| host.value.trim()),
                port.trim()
            );
            self.add(BrokerSetting { key: list.to_owned(), value, origin });
        }
    }
}
