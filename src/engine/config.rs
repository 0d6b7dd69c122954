//! The configuration of one node, which its host passes to it at the start. The settings that all
//! brokers share are in `kafkarium_base::config`.

use crate::access::jwt::JwtValidator;
use kafkarium_base::config::ClusterConfig;
use kafkarium_protocol::ids::{BrokerId, DirectoryId, LogDirNumber};
use std::sync::Arc;

/// The configuration of one node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BrokerConfig {
    pub broker: BrokerId,
    /// Its log directory.
    pub directory: DirectoryId,
    /// A new random id for each start.
    pub incarnation: uuid::Uuid,
    /// The advertised host.
    pub host: String,
    /// The advertised port.
    pub port: u16,
    /// `process.roles=controller`: the node does not register, so it has neither replicas nor
    /// clients.
    pub is_dedicated_controller: bool,
    /// `broker.rack`.
    pub rack: Option<String>,
    /// The voters of a new cluster (id and directory). They apply until the metadata log has
    /// others.
    pub initial_voters: std::collections::BTreeMap<BrokerId, DirectoryId>,
    /// The keys from `sasl.oauthbearer.jwks.endpoint.url`, which the host reads; `None`:
    /// OAUTHBEARER tokens are unsigned.
    pub jwt_validator: Option<Arc<JwtValidator>>,
    /// The configuration that all brokers share.
    pub cluster: ClusterConfig,
}

/// The name of one of a broker's log directories.
pub fn log_dir_path(broker: BrokerId, dir: LogDirNumber) -> String {
    match dir {
        LogDirNumber::FIRST => format!("/kafkarium/broker-{broker}"),
        LogDirNumber(number) => format!("/kafkarium/broker-{broker}/log-dir-{number}"),
    }
}
