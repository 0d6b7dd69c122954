//! Groups the nodes of a compose file into clusters, and gives a cluster the ids and ports that
//! clients on the host expect.
//!
//! Invariant: no two listeners get the same port.

use crate::images::Node;
use crate::service::{PortMapping, Service};
use kafkarium_base::config::{DEDICATED_CONTROLLERS_MAX, dedicated_controller_ids};
use kafkarium_config::server_config::{
    BrokerSettings, ClusterNodes, DeclaredListener, PublishedListener,
};
use kafkarium_protocol::ids::BrokerId;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// The names by which containers reach their host.
const HOST_ALIASES: [&str; 2] = ["host.docker.internal", "host.containers.internal"];
/// How far above the last port of the brokers the suggested port for containers is.
const CONTAINER_PORT_OFFSET: u16 = 100;

/// The sentences on published ports that are not opened.
#[derive(Default)]
pub(crate) struct ClosedPorts {
    /// Those that lead to a listener for clients.
    pub for_clients: Vec<String>,
    /// Those of JMX, the controller and the like.
    pub others: Vec<String>,
}

/// Groups the nodes that share a host of their quorum.
fn group_by_quorum(nodes: Vec<Node<'_>>) -> Vec<Vec<Node<'_>>> {
    let mut groups: Vec<Vec<Node>> = Vec::new();
    for node in nodes {
        let shares_quorum =
            |other: &Node| other.quorum.iter().any(|host| node.quorum.contains(host));
        // Services with the same id are alternatives, as in two profiles.
        let has_same_id = |other: &Node| node.id.is_some() && other.id == node.id;
        let accepts = |group: &&mut Vec<Node>| {
            group.iter().any(shares_quorum) && !group.iter().any(has_same_id)
        };

        match groups.iter_mut().find(accepts) {
            Some(group) => group.push(node),
            None => groups.push(vec![node]),
        }
    }
    groups
}

/// Nodes that share their controllers or their ZooKeeper.
pub(crate) struct Cluster<'a> {
    /// In the order of their ids, each of which is known.
    pub brokers: Vec<Node<'a>>,
    /// The nodes that are only controllers.
    controllers: Vec<Node<'a>>,
    /// Whether the file starts it without `--compose-service`.
    pub is_default: bool,
}

impl<'a> Cluster<'a> {
    /// The cluster that has a service, or else the first one with a port on the host, and the other
    /// clusters.
    ///
    /// # Errors
    /// If there is no such cluster.
    pub(crate) fn choose(
        nodes: Vec<Node<'a>>,
        service: Option<&str>,
    ) -> Result<(Cluster<'a>, Vec<Cluster<'a>>), String> {
        let mut clusters: Vec<Cluster> =
            group_by_quorum(nodes).into_iter().filter_map(Cluster::new).collect();
        if clusters.is_empty() {
            let reason = "no service is a Kafka broker: name the file that has one, or start \
                          without --compose";
            return Err(reason.to_owned());
        }

        let default_index = clusters.iter().position(Cluster::has_host_ports).unwrap_or(0);
        clusters[default_index].is_default = true;
        let Some(name) = service else { return Ok((clusters.remove(default_index), clusters)) };

        let has_service = |cluster: &Cluster| cluster.services().any(|own| own.name == name);
        let Some(index) = clusters.iter().position(has_service) else {
            let brokers = clusters.iter().flat_map(|cluster| &cluster.brokers);
            let names: Vec<&str> = brokers.map(|node| node.service.name.as_str()).collect();
            return Err(format!("{name} is no broker: write one of {}", names.join(", ")));
        };
        Ok((clusters.remove(index), clusters))
    }

    /// A cluster of these nodes, in which each without an id gets a free one; `None` if none is a
    /// broker.
    fn new(nodes: Vec<Node<'a>>) -> Option<Cluster<'a>> {
        let mut taken: BTreeSet<i32> = nodes.iter().filter_map(|node| node.id).collect();
        let (mut brokers, mut controllers): (Vec<_>, Vec<_>) =
            nodes.into_iter().partition(|node| node.is_broker);

        for node in brokers.iter_mut().filter(|node| node.id.is_none()) {
            node.id = (node.first_generated_id()..).find(|id| taken.insert(*id));
        }
        for node in controllers.iter_mut().filter(|node| node.id.is_none()) {
            node.id = dedicated_controller_ids().map(|id| id.0).find(|id| taken.insert(*id));
        }

        brokers.sort_by_key(|node| node.id);
        (!brokers.is_empty()).then_some(Cluster { brokers, controllers, is_default: false })
    }

    /// Removes the nodes that Compose does not start. A named service activates its profiles, and
    /// so does the first broker if none is active.
    pub(crate) fn retain_active(&mut self, profiles: &mut Vec<String>, named: Option<&str>) {
        profiles.extend(
            self.services()
                .filter(|service| Some(&*service.name) == named)
                .flat_map(|service| service.profiles.clone()),
        );

        let has_active =
            |profiles: &[String]| self.brokers.iter().any(|node| node.service.is_active(profiles));
        if !has_active(profiles) {
            profiles.extend(self.brokers[0].service.profiles.clone());
        }
        if has_active(profiles) {
            self.brokers.retain(|node| node.service.is_active(profiles));
            self.controllers.retain(|node| node.service.is_active(profiles));
        }
    }

    /// Adds the racks and topics of all brokers to the settings of the first. Returns a remark for
    /// each node whose other settings differ.
    pub(crate) fn merge_settings(&self, settings: &mut BrokerSettings) -> Vec<String> {
        let all =
            Vec::from_iter(self.brokers.iter().chain(&self.controllers).map(Node::own_settings));
        for (key, separator) in [("broker.rack", ","), ("create.topics", " ")] {
            let values =
                Vec::from_iter(all[..self.brokers.len()].iter().filter_map(|own| own.value(key)))
                    .join(separator);
            if !values.is_empty() && settings.value(key) != Some(&values) {
                settings.add_value(key, &values, key);
            }
        }

        let first = &self.brokers[0].service.name;
        let mut remarks = Vec::new();
        for (index, (service, own)) in self.services().zip(&all).enumerate() {
            let is_broker = index < self.brokers.len();
            let keys = own.differing_keys(&all[0], is_broker).join(", ");
            if !keys.is_empty() {
                let name = &service.name;
                remarks.push(format!(
                    "{name} gets these settings from {first}, and not its own: {keys}"
                ));
            }
        }
        remarks
    }

    /// What the containers of other services need to reach these brokers, if any of them names one.
    pub(crate) fn describe_container_access(
        &self,
        others: &[&Service],
        nodes: &ClusterNodes,
    ) -> Option<String> {
        let names_broker = |text: &String| {
            let addresses =
                text.split(|letter: char| !letter.is_alphanumeric() && !"-_.:".contains(letter));
            addresses.filter_map(|address| address.split_once(':')).any(|(host, _)| {
                self.services().any(|service| service.has_host(host))
                    || HOST_ALIASES.contains(&host)
            })
        };
        let clients = others.iter().filter(|service| {
            service.variables().values().chain(&service.command_line()).any(names_broker)
        });
        let clients = Vec::from_iter(clients.map(|service| service.name.as_str())).join(", ");
        if clients.is_empty() {
            return None;
        }

        // Without a listener that advertises the host to containers, an option has to add one.
        let declared =
            nodes.listeners.iter().find(|listener| HOST_ALIASES.contains(&&*listener.host));
        let last_port = nodes.listeners.iter().flat_map(|listener| &listener.ports).max()?;
        let (host, port) = match declared {
            Some(listener) => (listener.host.as_str(), listener.ports[0]),
            None => (HOST_ALIASES[0], last_port.saturating_add(CONTAINER_PORT_OFFSET)),
        };
        let option = if declared.is_some() {
            String::new()
        } else {
            format!(" --also-advertise {host}:{port}")
        };

        Some(format!(
            "the containers of {clients} need --listen 0.0.0.0{option}, the bootstrap server \
             {host}:{port}, and on Linux extra_hosts: [\"{host}:host-gateway\"]"
        ))
    }

    pub(crate) fn services(&self) -> impl Iterator<Item = &'a Service> {
        self.brokers.iter().chain(&self.controllers).map(|node| node.service)
    }

    fn has_host_ports(&self) -> bool {
        self.brokers
            .iter()
            .any(|node| node.listeners.iter().any(|listener| host_port(node, listener).is_some()))
    }

    /// The voters, in rising order. A dedicated controller stands in for each server of ZooKeeper.
    fn controller_ids(&self) -> Vec<BrokerId> {
        let nodes = || self.brokers.iter().chain(&self.controllers);
        let mut ids: BTreeSet<BrokerId> = nodes()
            .filter(|node| node.is_controller)
            .filter_map(|node| node.id.map(BrokerId))
            .collect();

        if ids.is_empty() {
            let servers: BTreeSet<&String> = nodes()
                .filter(|node| node.uses_zookeeper())
                .flat_map(|node| &node.quorum)
                .collect();
            ids.extend(
                dedicated_controller_ids()
                    .filter(|id| nodes().all(|node| node.id != Some(id.0)))
                    .take(servers.len()),
            );
        }
        ids.into_iter().take(DEDICATED_CONTROLLERS_MAX.into()).collect()
    }

    /// The sentence on its dedicated controllers, if it has any.
    pub(crate) fn describe_controllers(&self, nodes: &ClusterNodes) -> Option<String> {
        let ids: Vec<String> = nodes
            .controllers
            .iter()
            .filter(|id| !nodes.ids.contains(id))
            .map(BrokerId::to_string)
            .collect();
        let names = crate::enumerate("the dedicated controller", ids.iter().cloned());
        Some(match ids.len() {
            0 => return None,
            _ if !self.controllers.is_empty() => format!("it has {names}"),
            1 => format!("{names} stands in for ZooKeeper"),
            _ => format!("{names} stand in for ZooKeeper"),
        })
    }

    /// The indexes of those listeners of the first broker that get ports on this machine.
    fn choose_listeners(&self, remarks: &mut Vec<String>) -> Vec<usize> {
        let first = &self.brokers[0];
        let is_published =
            |index: &usize| self.brokers.iter().any(|node| self.host_port(node, *index).is_some());
        let mut chosen: Vec<usize> = (0..first.listeners.len()).filter(is_published).collect();
        if chosen.is_empty() {
            let for_host =
                first.listeners.iter().position(|listener| is_loopback(&listener.advertised_host));
            if !first.listeners.is_empty() {
                chosen.push(for_host.unwrap_or(0));
            }
            remarks.push(
                "no broker has a port on the host, so a listener takes its advertised port"
                    .to_owned(),
            );
        }

        // The console shows the first listener without TLS and login.
        chosen.sort_by_key(|index| !is_loopback(&first.listeners[*index].advertised_host));
        chosen
    }

    /// The port of each broker, for each of the `chosen` listeners. The published ports are
    /// assigned first. A broker without one gets the next free port from its advertised one on.
    fn assign_ports(&self, chosen: &[usize]) -> Vec<Vec<u16>> {
        let mut taken = BTreeSet::new();
        let mut published = BTreeMap::new();
        for &index in chosen {
            for (position, node) in self.brokers.iter().enumerate() {
                if let Some(port) = self.host_port(node, index)
                    && taken.insert(port)
                {
                    published.insert((index, position), port);
                }
            }
        }

        let mut assigned = Vec::new();
        for &index in chosen {
            let mut ports = Vec::new();
            for (position, node) in self.brokers.iter().enumerate() {
                if let Some(port) = published.get(&(index, position)) {
                    ports.push(*port);
                    continue;
                }

                let own = self.listener(node, index).unwrap_or(&self.brokers[0].listeners[index]);
                let mut candidates = own.advertised_port.max(1)..=u16::MAX;
                let port = candidates.find(|port| !taken.contains(port)).unwrap_or(0);
                taken.insert(port);
                ports.push(port);
            }
            assigned.push(ports);
        }
        assigned
    }

    /// Its ids and ports, and what differs from the file.
    pub(crate) fn layout(&self) -> (ClusterNodes, Vec<String>) {
        let first = &self.brokers[0];
        let mut remarks = Vec::new();
        let chosen = self.choose_listeners(&mut remarks);

        let mut listeners = Vec::new();
        for (index, ports) in chosen.iter().zip(self.assign_ports(&chosen)) {
            let DeclaredListener { name, advertised_host, .. } = &first.listeners[*index];

            // Beside a listener for this machine, such a name is meant for containers.
            let is_for_containers = HOST_ALIASES.contains(&advertised_host.as_str())
                && is_loopback(&first.listeners[chosen[0]].advertised_host);
            let host = if advertised_host == "127.0.0.1" || is_for_containers {
                advertised_host
            } else {
                "localhost"
            };
            listeners.push(PublishedListener { name: name.clone(), host: host.to_owned(), ports });
        }

        let internal = (0..).zip(&first.listeners).filter(|(index, _)| !chosen.contains(index));
        let internal: Vec<String> = internal
            .map(|(_, one)| {
                format!("{}://{}:{}", one.name, one.advertised_host, one.advertised_port)
            })
            .collect();
        if !internal.is_empty() {
            remarks.push(format!(
                "only for containers: {}",
                crate::enumerate("the listener", internal.into_iter())
            ));
        }

        let ids = self.brokers.iter().filter_map(|node| node.id.map(BrokerId)).collect();
        (ClusterNodes { ids, controllers: self.controller_ids(), listeners }, remarks)
    }

    /// Names every port that a node publishes on the host, unless a listener or the schema registry
    /// has it.
    pub(crate) fn describe_closed_ports(
        &self,
        nodes: &ClusterNodes,
        registry_port: Option<u16>,
    ) -> ClosedPorts {
        let is_open = |port: u16| {
            registry_port == Some(port)
                || nodes.listeners.iter().any(|listener| listener.ports.contains(&port))
        };

        let first = &self.brokers[0];
        let mut closed = ClosedPorts::default();
        let mut unused = Vec::new();
        for node in self.brokers.iter().chain(&self.controllers) {
            let service = &node.service.name;
            let mut mappings = node.service.ports.clone();
            if node.service.uses_host_network {
                mappings = node
                    .listeners
                    .iter()
                    .map(|own| PortMapping { host: own.port, container: own.port })
                    .collect();
            }

            for PortMapping { host, container } in
                mappings.into_iter().filter(|mapping| !is_open(mapping.host))
            {
                let Some(listener) =
                    node.listeners.iter().find(|own| node.is_broker && own.port == container)
                else {
                    unused.push(format!("{host} ({service})"));
                    continue;
                };

                let name = &listener.name;
                let reason = match host_port(node, listener).filter(|port| is_open(*port)) {
                    Some(port) => format!("{name} has one port here, so use {port}"),
                    None => format!(
                        "all brokers get the listeners of {}, so add {name} there",
                        first.service.name
                    ),
                };
                closed
                    .for_clients
                    .push(format!("the port {host} of {service} is not opened: {reason}"));
            }
        }

        if !unused.is_empty() {
            let ports = crate::enumerate("the port", unused.into_iter());
            closed
                .others
                .push(format!("not opened, because no listener for clients is behind it: {ports}"));
        }
        closed
    }

    /// A node's listener that corresponds to one of the first broker: by its name, or else by its
    /// place.
    fn listener<'b>(&self, node: &'b Node, index: usize) -> Option<&'b DeclaredListener> {
        let DeclaredListener { name, protocol, .. } = &self.brokers[0].listeners[index];
        let by_place = node.listeners.get(index).filter(|listener| listener.protocol == *protocol);
        node.listeners.iter().find(|listener| listener.name == *name).or(by_place)
    }

    fn host_port(&self, node: &Node, index: usize) -> Option<u16> {
        host_port(node, self.listener(node, index)?)
    }
}

/// The port of the host that leads to a listener. Of several, it is the advertised one.
fn host_port(node: &Node, listener: &DeclaredListener) -> Option<u16> {
    node.service
        .host_ports(listener.port)
        .into_iter()
        .min_by_key(|port| *port != listener.advertised_port)
}

fn is_loopback(host: &str) -> bool {
    host == "localhost" || host.parse().is_ok_and(|address: IpAddr| address.is_loopback())
}
