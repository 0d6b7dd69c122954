//! The names that a cluster has, for hints and for completion.
//!
//! Invariant: a lookup prints nothing, and its failure is no error of the command.

use super::own_clusters;
use kafkarium_admin::{queries, topic_copy};
use kafkarium_net::config::ConnectionConfig;
use kafkarium_net::tcp_transport::TcpTransport;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::path::{Path, PathBuf};

/// Where the names come from.
#[derive(Clone)]
pub(crate) enum NameSource {
    /// The control socket of a kafkarium cluster.
    Host(PathBuf),
    Brokers(Box<ConnectionConfig>),
}

/// A topic, with the fields that the control socket sends.
#[derive(Deserialize)]
pub(crate) struct KnownTopic {
    pub(crate) name: String,
    pub(crate) partitions: usize,
}

/// The same for a group.
#[derive(Deserialize)]
pub(crate) struct KnownGroup {
    #[serde(rename = "group")]
    pub(crate) name: String,
    #[serde(rename = "type")]
    pub(crate) group_type: String,
}

#[derive(Deserialize)]
struct KnownBroker {
    broker: i32,
}

#[derive(Deserialize)]
struct KnownTransaction {
    transactional_id: String,
}

impl NameSource {
    pub(crate) fn topics(&self) -> Option<Vec<KnownTopic>> {
        match self {
            NameSource::Host(socket) => query(socket, "topic list --internal"),
            NameSource::Brokers(config) => {
                let topics = queries::topics(&mut connect(config)?).ok()?.into_iter();
                Some(
                    topics
                        .map(|one| KnownTopic { name: one.name, partitions: one.partition_count })
                        .collect(),
                )
            }
        }
    }

    pub(crate) fn groups(&self) -> Option<Vec<KnownGroup>> {
        match self {
            NameSource::Host(socket) => query(socket, "group list"),
            NameSource::Brokers(config) => {
                let groups = queries::groups(&mut connect(config)?).ok()?.into_iter();
                Some(
                    groups
                        .map(|one| KnownGroup { name: one.name, group_type: one.group_type })
                        .collect(),
                )
            }
        }
    }

    pub(crate) fn topic_names(&self) -> Option<Vec<String>> {
        Some(self.topics()?.into_iter().map(|topic| topic.name).collect())
    }

    pub(crate) fn group_names(&self) -> Option<Vec<String>> {
        Some(self.groups()?.into_iter().map(|group| group.name).collect())
    }

    pub(crate) fn broker_ids(&self) -> Option<Vec<String>> {
        match self {
            NameSource::Host(socket) => {
                let brokers: Vec<KnownBroker> = query(socket, "broker list")?;
                Some(brokers.iter().map(|one| one.broker.to_string()).collect())
            }
            NameSource::Brokers(config) => {
                let ids = topic_copy::fetch_broker_ids(&mut connect(config)?).ok()?;
                Some(ids.iter().map(ToString::to_string).collect())
            }
        }
    }

    pub(crate) fn transactional_ids(&self) -> Option<Vec<String>> {
        match self {
            NameSource::Host(socket) => {
                let known: Vec<KnownTransaction> = query(socket, "transaction list")?;
                Some(known.into_iter().map(|one| one.transactional_id).collect())
            }
            NameSource::Brokers(config) => queries::transactional_ids(&mut connect(config)?).ok(),
        }
    }
}

fn connect(config: &ConnectionConfig) -> Option<TcpTransport> {
    TcpTransport::from_config(config.clone()).ok()
}

fn query<T: DeserializeOwned>(socket: &Path, line: &str) -> Option<T> {
    serde_json::from_value(own_clusters::query(socket, line)?).ok()
}
