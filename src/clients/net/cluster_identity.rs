//! Keeps a client in the cluster with which it began. A tunnel can be pointed at another cluster,
//! and an advertised address or the port of a dead broker can belong to one.
//!
//! Invariants: the expected id never changes, so a client that follows a new cluster needs a new
//! [`ClusterIdentity`]. A broker that reports no id counts as one of the same cluster.
//!
//! Not here: when a connection asks for the id (`connection`).

use crate::address::BrokerAddress;
use kafkarium_protocol::codec::Response;
use std::sync::{Arc, OnceLock};

/// The id of the cluster that clients belong to. Unless it is given, it is the first one that a
/// bootstrap server reports. Clones share it.
#[derive(Debug, Clone, Default)]
pub struct ClusterIdentity(Arc<OnceLock<ExpectedCluster>>);

#[derive(Debug)]
struct ExpectedCluster {
    id: String,
    source: IdSource,
}

/// Where an expected id comes from.
#[derive(Debug, PartialEq, Eq)]
enum IdSource {
    BootstrapServer(BrokerAddress),
    ControlSocket,
    /// This process runs the brokers.
    Host,
}

impl ClusterIdentity {
    /// The identity of a cluster whose control socket has reported its id.
    pub fn of_control_socket(id: &str) -> ClusterIdentity {
        ClusterIdentity::given(id, IdSource::ControlSocket)
    }

    /// The identity of the cluster that this process hosts.
    pub fn of_host(id: &str) -> ClusterIdentity {
        ClusterIdentity::given(id, IdSource::Host)
    }

    fn given(id: &str, source: IdSource) -> ClusterIdentity {
        ClusterIdentity(Arc::new(ExpectedCluster { id: id.to_owned(), source }.into()))
    }

    /// Whether this process hosts the cluster, so that it cannot have been replaced.
    pub(crate) fn is_hosted(&self) -> bool {
        self.0.get().is_some_and(|expected| expected.source == IdSource::Host)
    }

    /// The cluster id, once it is known.
    pub fn id(&self) -> Option<&str> {
        self.0.get().map(|expected| expected.id.as_str())
    }

    /// Compares the id in a response. `bootstrap_server` is the broker's address, unless that is
    /// only an advertised one.
    ///
    /// # Errors
    /// The reason, if it has another id.
    pub(crate) fn verify(
        &self,
        response: &Response,
        bootstrap_server: Option<&BrokerAddress>,
    ) -> Result<(), String> {
        let Some(found) = cluster_id(response) else { return Ok(()) };
        if let Some(server) = bootstrap_server {
            let source = IdSource::BootstrapServer(server.clone());
            self.0.get_or_init(|| ExpectedCluster { id: found.to_owned(), source });
        }
        let Some(ExpectedCluster { id, source }) = self.0.get() else { return Ok(()) };
        if id == found {
            return Ok(());
        }

        Err(match source {
            IdSource::ControlSocket | IdSource::Host => {
                format!("it is a broker of another cluster ({found}) than your kafkarium ({id})")
            }
            IdSource::BootstrapServer(server) if bootstrap_server.is_none() => format!(
                "it is a broker of another cluster ({found}) than the bootstrap server {server} \
                 ({id}), which advertises this address: the cluster was replaced, or \
                 advertised.listeners or a tunnel is wrong"
            ),
            IdSource::BootstrapServer(_) => format!(
                "it is a broker of another cluster ({found}) than the one with which this client \
                 began ({id}), so nothing was changed there"
            ),
        })
    }
}

fn cluster_id(response: &Response) -> Option<&str> {
    let Response::Metadata(metadata) = response else { return None };
    kafkarium_client::metadata::cluster_id(metadata)
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafka_protocol::messages::MetadataResponse;
    use kafka_protocol::protocol::StrBytes;

    #[test]
    fn the_first_id_of_a_bootstrap_server_stays_and_an_unknown_id_is_no_change() {
        let identity = ClusterIdentity::default();
        let server = BrokerAddress { host: "tunnel".to_owned(), port: 9092 };

        for (id, bootstrap_server, is_accepted) in [
            (None, Some(&server), true),
            (Some("advertised"), None, true),
            (Some("redpanda.initializing"), Some(&server), true),
            (Some("staging"), Some(&server), true),
            (None, Some(&server), true),
            (Some(""), None, true),
            (Some("redpanda.initializing"), None, true),
            (Some("production"), Some(&server), false),
            (Some("production"), None, false),
            (Some("staging"), None, true),
        ] {
            let metadata =
                MetadataResponse::default().with_cluster_id(id.map(StrBytes::from_static_str));
            let result = identity.verify(&Response::Metadata(metadata), bootstrap_server);
            assert_eq!(result.is_ok(), is_accepted, "{id:?} at {bootstrap_server:?}");
        }
    }
}
