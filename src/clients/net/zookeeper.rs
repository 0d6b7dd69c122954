//! Which requests a broker answers from ZooKeeper, and the queues in which they wait.
//!
//! Not here: sending them (`zookeeper_sender.rs`).

use crate::address::BrokerAddress;
use kafkarium_client::ClientRequestResult;
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::codec::Request;
use kafkarium_protocol::requests::TOPIC_RESOURCE;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::sync::{mpsc, oneshot};

/// Whether a broker with these API versions may use ZooKeeper. With KRaft it has DescribeQuorum.
pub fn may_use_zookeeper(versions: &BTreeMap<i16, (i16, i16)>) -> bool {
    !versions.contains_key(&ApiKey::DescribeQuorum.key())
}

/// Whether a request thread of such a broker waits for ZooKeeper (`ZkAdminManager`,
/// `ZkConfigRepository` and `AclAuthorizer`). A broker has its own settings and the ACLs in memory,
/// and passes elections and reassignments to the controller's thread.
pub(crate) fn needs_zookeeper(request: &Request) -> bool {
    if let Request::DescribeConfigs(describe) = request {
        return describe.resources.iter().any(|resource| resource.resource_type == TOPIC_RESOURCE);
    }

    matches!(
        request.api(),
        ApiKey::DescribeClientQuotas
            | ApiKey::DescribeUserScramCredentials
            | ApiKey::CreateTopics
            | ApiKey::DeleteTopics
            | ApiKey::CreatePartitions
            | ApiKey::AlterConfigs
            | ApiKey::IncrementalAlterConfigs
            | ApiKey::AlterClientQuotas
            | ApiKey::AlterUserScramCredentials
            | ApiKey::CreateAcls
            | ApiKey::DeleteAcls
    )
}

/// A broker that may use ZooKeeper.
#[derive(Debug, Clone)]
pub(crate) struct ZooKeeperBroker {
    pub address: BrokerAddress,
    /// What identifies it, because a bootstrap server can have another name than it advertises.
    pub peer: SocketAddr,
}

/// A request that waits for its turn, and where its result goes.
pub(crate) struct QueuedRequest {
    pub request: Request,
    pub result: oneshot::Sender<ClientRequestResult>,
}

/// The connections for those requests, by broker. Clones share them.
#[derive(Debug, Clone, Default)]
pub struct ZooKeeperConnections(
    pub(crate) Arc<Mutex<BTreeMap<SocketAddr, mpsc::Sender<QueuedRequest>>>>,
);
