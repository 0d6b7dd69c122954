//! Several `server.properties`: one for each node, as tutorials have them, or parts of the settings
//! of one node.
//!
//! Invariants: files with different node ids are different nodes, and a file without an id applies
//! to all. No two listeners get the same port.

use super::nodes::{ClusterNodes, DeclaredListener, PublishedListener};
use super::settings::BrokerSettings;
use crate::StartMessages;
use crate::options::ClusterOptions;
use kafkarium_base::config_table::split_list;
use kafkarium_protocol::ids::BrokerId;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// Words of the settings that differ between the nodes of any cluster.
const NODE_WORDS: [&str; 12] = [
    "dir",
    "dirs",
    "host",
    "id",
    "jmx",
    "listener",
    "listeners",
    "opts",
    "port",
    "rack",
    "roles",
    "ssl",
];
/// The advertised hosts that lead a client on this machine to a listener on loopback.
const LOCAL_HOSTS: [&str; 4] = ["", "0.0.0.0", "127.0.0.1", "localhost"];

/// The settings of one file.
struct PropertiesFile {
    name: String,
    id: Option<BrokerId>,
    settings: BrokerSettings,
}

/// A broker or a dedicated controller, with the settings of all its files.
struct ConfiguredNode {
    id: BrokerId,
    /// The first file with its id.
    file_name: String,
    settings: BrokerSettings,
    listeners: Vec<DeclaredListener>,
}

impl ConfiguredNode {
    fn has_role(&self, role: &str) -> bool {
        // A node of a cluster with ZooKeeper has no roles.
        split_list(self.settings.value("process.roles").unwrap_or("broker")).any(|own| own == role)
    }
}

/// Reads the files of `--config`. `add_overrides` adds what overrides the files of each node. The
/// result has the settings of the first broker, and the ids and ports of all. What differs from the
/// files is added to `messages`.
///
/// # Errors
/// Why a file cannot be read, or why the nodes form no cluster.
pub fn read_config_files(
    paths: &[PathBuf],
    add_overrides: impl Fn(&mut BrokerSettings),
    options: &ClusterOptions,
    messages: &mut StartMessages,
) -> Result<BrokerSettings, String> {
    let files = paths.iter().map(|path| read_file(path)).collect::<Result<Vec<_>, _>>()?;
    let ids: BTreeSet<BrokerId> = files.iter().filter_map(|file| file.id).collect();
    if ids.len() < 2 {
        let mut settings = merge(files.iter(), messages);
        add_overrides(&mut settings);
        return Ok(settings);
    }

    let mut nodes = Vec::new();
    for id in ids {
        let mut settings =
            merge(files.iter().filter(|file| file.id.is_none_or(|own| own == id)), messages);
        add_overrides(&mut settings);
        let file_name = files
            .iter()
            .find(|file| file.id == Some(id))
            .expect("the id is of a file")
            .name
            .clone();
        nodes.push(ConfiguredNode {
            id,
            file_name,
            listeners: settings.client_listeners(),
            settings,
        });
    }
    join_nodes(&nodes, options, messages)
}

fn read_file(path: &Path) -> Result<PropertiesFile, String> {
    let mut settings = BrokerSettings::default();
    settings.add_file(path)?;

    // With `broker.id=-1`, ZooKeeper assigns an id.
    let id =
        settings.value("node.id").or(settings.value("broker.id")).and_then(|id| id.parse().ok());
    Ok(PropertiesFile {
        name: path.display().to_string(),
        id: id.filter(|id| *id >= 0).map(BrokerId),
        settings,
    })
}

/// The settings of one node's files, of which a later one overrides the earlier ones.
fn merge<'a>(
    files: impl Iterator<Item = &'a PropertiesFile>,
    messages: &mut StartMessages,
) -> BrokerSettings {
    let mut merged = BrokerSettings::default();
    for file in files {
        let is_replaced =
            |key: &&str| merged.value(key).is_some_and(|old| file.settings.value(key) != Some(old));
        let replaced: Vec<&str> = file.settings.keys().filter(is_replaced).collect();
        let remark =
            format!("{} overrides an earlier --config in {}", file.name, replaced.join(", "));
        if replaced.contains(&"listeners") {
            messages.warnings.push(format!(
                "{remark}: for a broker of its own, each file needs another node.id"
            ));
        } else if !replaced.is_empty() && !messages.notices.contains(&remark) {
            messages.notices.push(remark);
        }

        merged.extend(&file.settings);
    }
    merged
}

/// The settings of the first broker, for a cluster of these nodes.
fn join_nodes(
    nodes: &[ConfiguredNode],
    options: &ClusterOptions,
    messages: &mut StartMessages,
) -> Result<BrokerSettings, String> {
    let brokers: Vec<&ConfiguredNode> =
        nodes.iter().filter(|node| node.has_role("broker")).collect();
    let first = brokers
        .first()
        .ok_or("no file of --config has the role broker: add the file of a broker")?;
    let names: Vec<String> =
        nodes.iter().map(|node| format!("{} ({})", node.id, node.file_name)).collect();
    messages.notices.push(format!("--config has the nodes {}", names.join(", ")));

    for node in nodes {
        let keys =
            node.settings.differing_keys(&first.settings, node.has_role("broker")).join(", ");
        if !keys.is_empty() {
            let warning = format!(
                "{} gets these settings from {}, and not its own: {keys}",
                node.file_name, first.file_name
            );
            messages.warnings.push(warning);
        }
    }

    let mut settings = first.settings.clone();
    let racks: Vec<&str> =
        brokers.iter().filter_map(|node| node.settings.value("broker.rack")).collect();
    if !racks.is_empty() {
        settings.add_value("broker.rack", &racks.join(","), "broker.rack");
    }
    settings.set_nodes(ClusterNodes {
        ids: brokers.iter().map(|node| node.id).collect(),
        controllers: nodes
            .iter()
            .filter(|node| node.has_role("controller"))
            .map(|node| node.id)
            .collect(),
        listeners: assign_ports(&brokers, options, messages),
    });
    Ok(settings)
}

/// Gives each broker the listeners of the first, on the ports of its own file.
fn assign_ports(
    brokers: &[&ConfiguredNode],
    options: &ClusterOptions,
    messages: &mut StartMessages,
) -> Vec<PublishedListener> {
    let first = brokers[0];
    let declared_ports: BTreeSet<u16> =
        brokers.iter().flat_map(|node| &node.listeners).map(|own| own.port).collect();

    let mut taken = BTreeSet::new();
    let mut published = Vec::new();
    for listener in &first.listeners {
        let name = &listener.name;
        let host = if listener.advertised_host == "127.0.0.1" { "127.0.0.1" } else { "localhost" };
        let mut ports = Vec::new();
        for node in brokers {
            let own = node.listeners.iter().find(|own| own.name == *name).unwrap_or(listener);
            // Files for several machines have the same port.
            let is_free = |port: &u16| {
                !taken.contains(port) && (*port == own.port || !declared_ports.contains(port))
            };
            let port = match own.port {
                0 => 0,
                declared => (declared..=u16::MAX).find(is_free).unwrap_or(0),
            };
            taken.insert(port);
            ports.push(port);

            let is_as_declared = port == own.advertised_port
                && (LOCAL_HOSTS.contains(&own.advertised_host.as_str())
                    || options.advertise.is_some());
            if !is_as_declared {
                messages.warnings.push(format!(
                    "{}: {name} is advertised as {}:{port}, not {}:{}; --listen and --advertise \
                     set the host of all brokers",
                    node.file_name,
                    options.advertise.as_deref().unwrap_or(host),
                    own.advertised_host,
                    own.advertised_port
                ));
            }
        }
        published.push(PublishedListener { name: name.clone(), host: host.to_owned(), ports });
    }

    for node in brokers {
        for own in node
            .listeners
            .iter()
            .filter(|own| published.iter().all(|listener| listener.name != own.name))
        {
            let DeclaredListener { name, port, .. } = own;
            let remedy = format!("add the listener to {}", first.file_name);
            messages.warnings.push(format!(
                "{}: the port {port} of {name} is not opened: {remedy}",
                node.file_name
            ));
        }
    }
    published
}

impl BrokerSettings {
    /// The settings in which a node differs from the first broker, whose settings all nodes get.
    /// Ids, ports and paths do not count.
    pub fn differing_keys<'a>(
        &'a self,
        first: &'a BrokerSettings,
        is_broker: bool,
    ) -> Vec<&'a str> {
        // A controller need not repeat the settings of brokers.
        let mut keys: BTreeSet<&str> = self.keys().collect();
        if is_broker {
            keys.extend(first.keys());
        }

        let is_per_node = |key: &str| {
            key == "create.topics" || key.split('.').any(|word| NODE_WORDS.contains(&word))
        };
        keys.into_iter()
            .filter(|key| self.value(key) != first.value(key) && !is_per_node(key))
            .collect()
    }
}
