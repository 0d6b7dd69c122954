//! Reads the Kafka cluster of a Docker Compose file: its brokers with their ids and ports on the
//! host, its schema registry, and the topics that its helpers create.
//!
//! `project.rs` reads the files, `service.rs` a service, and `images.rs` knows the images.
//! `cluster.rs` chooses the nodes and their ports, and `topics.rs` finds the topics in the commands
//! of services, for which `shell/` evaluates a subset of Bash.
//!
//! Invariants: nothing in a file is executed. A path in a container is read only through a mount.
//! An error in a service that is left out does no harm. No message contains the value of a
//! variable.
//!
//! Not here: the meaning of Kafka's settings (`config`).
#![forbid(unsafe_code)]
// Only the pure core bans clocks, threads and hash tables.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

mod cluster;
mod file;
mod images;
mod project;
mod service;
mod shell;
#[cfg(test)]
mod tests;
mod topics;
mod variables;
mod yaml;

pub use project::{project_file, read_project_text};

use cluster::Cluster;
use images::Node;
use kafkarium_config::options::{ClusterOptions, ImportedRegistry, InitialTopic};
use kafkarium_config::server_config::BrokerSettings;
use service::Service;
use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;

/// Variables by their names.
pub type Variables = BTreeMap<String, String>;

/// Why a compose file gives no cluster.
#[derive(Debug, thiserror::Error)]
pub enum ComposeError {
    /// A file cannot be read.
    #[error("{}: {error}", path.display())]
    Io {
        /// The compose file, or a file that it names.
        path: PathBuf,
        /// The error of the operating system.
        error: io::Error,
    },
    /// The content cannot work. The text has the place and the remedy.
    #[error("{0}")]
    Invalid(String),
}

/// What to read.
#[derive(Default)]
pub struct ComposeRequest<'a> {
    /// Compose files, each merged into the previous ones, or folders with one.
    pub paths: &'a [PathBuf],
    /// A broker of the cluster to take; `None`: the first cluster with ports on the host.
    pub service: Option<&'a str>,
    /// The variables for substitutions. They override those in `.env`.
    pub environment: Variables,
    /// Variables that replace those of each broker. An empty value removes one.
    pub overrides: Variables,
}

/// The cluster of a compose file.
pub struct ComposeCluster {
    /// The settings of its first broker, with the ids and ports of all.
    pub settings: BrokerSettings,
    pub topics: Vec<InitialTopic>,
    pub registry: Option<ImportedRegistry>,
    /// What was taken, and what was left out and needs no action, a sentence each.
    pub taken: Vec<String>,
    /// The sentence on its dedicated controllers.
    pub controllers: Option<String>,
    /// What was left out and may need an action, a sentence each.
    pub left_out: Vec<String>,
    /// Its first broker, if the file starts another cluster by default.
    pub other_service: Option<String>,
}

/// Reads the cluster of a compose file.
///
/// # Errors
/// If a file cannot be read, is no compose file, or has no broker that can run here.
pub fn read_cluster(request: &ComposeRequest<'_>) -> Result<ComposeCluster, ComposeError> {
    let project::Project { name, services, mut profiles, remarks: mut left_out } =
        project::read_services(request.paths, &request.environment)?;
    let invalid = |reason: String| ComposeError::Invalid(format!("{name}: {reason}"));

    let (mut cluster, others) =
        Cluster::choose(detect_nodes(&services, &request.overrides), request.service)
            .map_err(invalid)?;
    let other_service = (!cluster.is_default).then(|| cluster.brokers[0].service.name.clone());
    cluster.retain_active(&mut profiles, request.service);
    check_nodes(&cluster).map_err(invalid)?;
    left_out.extend(cluster.brokers.iter().flat_map(Node::remarks));

    let (nodes, port_remarks) = cluster.layout();
    let ids = cluster
        .brokers
        .iter()
        .zip(&nodes.ids)
        .map(|(node, id)| format!("{id} ({})", node.service.name));
    let mut taken = vec![format!("{name} has {}", enumerate("the broker", ids))];
    taken.extend(port_remarks);
    let controllers = cluster.describe_controllers(&nodes);

    let mut settings = cluster.brokers[0].settings(nodes.clone()).map_err(invalid)?;
    left_out.extend(cluster.merge_settings(&mut settings));

    let is_elsewhere = |host: &str| {
        others.iter().flat_map(Cluster::services).any(|service| service.has_host(host))
    };
    let active = Vec::from_iter(services.iter().filter(|service| service.is_active(&profiles)));
    let found = topics::find_topics(&active, &is_elsewhere, &|service| {
        cluster.services().any(|own| own.name == service.name)
    });
    left_out.extend(found.remarks);

    let registry = images::find_registry(&services, &cluster.brokers, &is_elsewhere);
    let mut used: Vec<&str> =
        cluster.services().map(|service| service.name.as_str()).chain(found.services).collect();
    match &registry {
        Some((service, Some(registry))) => {
            taken.push(format!("{} is a schema registry on port {}", service.name, registry.port));
            used.push(&service.name);
        }
        Some((service, None)) => left_out.push(format!(
            "the schema registry of {} has no port on the host: --schema-registry starts one",
            service.name
        )),
        None => {}
    }

    let registry_port = registry.as_ref().and_then(|(_, registry)| Some(registry.as_ref()?.port));
    let closed = cluster.describe_closed_ports(&nodes, registry_port);
    left_out.extend(closed.for_clients);
    taken.extend(closed.others);

    for other in &others {
        let first = &other.brokers[0].service.name;
        taken.push(format!(
            "{first} is a broker of another cluster: --compose-service {first} starts that one"
        ));
        used.extend(other.services().map(|service| service.name.as_str()));
    }

    // The report also names the services that nothing here replaces.
    let is_unused = |service: &&Service| {
        !used.contains(&service.name.as_str()) && !images::is_zookeeper(service)
    };
    let (unused, inactive): (Vec<_>, Vec<_>) =
        services.iter().filter(is_unused).partition(|service| service.is_active(&profiles));
    for (services, reason) in [(&inactive, " without COMPOSE_PROFILES or replicas"), (&unused, "")]
    {
        if !services.is_empty() {
            let names = services.iter().map(|service| service.name.clone());
            taken.push(format!("not started{reason}: {}", enumerate("the service", names)));
        }
    }
    left_out.extend(cluster.describe_container_access(&unused, &nodes));

    let registry = registry.and_then(|(_, registry)| registry);
    Ok(ComposeCluster {
        settings,
        topics: found.topics,
        registry,
        taken,
        controllers,
        left_out,
        other_service,
    })
}

/// Refuses a cluster with too many brokers, or with a service that Compose would refuse.
fn check_nodes(cluster: &Cluster<'_>) -> Result<(), String> {
    let count = cluster.brokers.len();
    let most = ClusterOptions::MAX_BROKERS;
    if count > usize::from(most) {
        return Err(format!(
            "it has {count} brokers, and a cluster has at most {most}: remove some"
        ));
    }

    match cluster.services().find(|service| !service.errors.is_empty()) {
        Some(service) => Err(format!("{}: {}", service.name, service.errors.join("; "))),
        None => Ok(()),
    }
}

/// The services that run a broker or a controller.
fn detect_nodes<'a>(services: &'a [Service], overrides: &Variables) -> Vec<Node<'a>> {
    let nodes =
        Vec::from_iter(services.iter().filter_map(|service| Node::detect(service, overrides)));
    let are_copies = Vec::from_iter(
        nodes.iter().map(|node| nodes.iter().any(|other| node.copies_variables_of(other))),
    );
    nodes
        .into_iter()
        .zip(are_copies)
        .filter_map(|(node, is_copy)| (!is_copy).then_some(node))
        .collect()
}

/// `the topic a`, `the topics a, b`.
fn enumerate(noun: &str, items: impl Iterator<Item = String>) -> String {
    let items: Vec<String> = items.collect();
    format!("{noun}{} {}", if items.len() == 1 { "" } else { "s" }, items.join(", "))
}
