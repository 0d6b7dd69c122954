//! The ids, listeners and ports of the nodes of a cluster, as plain data.
//!
//! Not here: where the nodes come from (`compose`, `files.rs`), and the listeners' security
//! (`listeners.rs`).

use kafkarium_net::client_config::SecurityProtocol;
use kafkarium_protocol::ids::BrokerId;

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
