//! Keeps a client in the cluster of its bootstrap servers. Behind a tunnel or a mapped port, an
//! advertised address can belong to a broker of another cluster.
//!
//! Invariant: only a bootstrap server changes the expected id, so a client follows a cluster that
//! is replaced there.

use crate::address::BrokerAddress;
use kafkarium_protocol::codec::Response;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The last cluster id that a bootstrap server has reported, and that server. Clones share it.
#[derive(Debug, Clone, Default)]
pub struct ClusterIdentity(Arc<Mutex<Option<(String, BrokerAddress)>>>);

impl ClusterIdentity {
    fn lock(&self) -> MutexGuard<'_, Option<(String, BrokerAddress)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn is_known(&self) -> bool {
        self.lock().is_some()
    }

    /// Takes the id from a response of a bootstrap server, if it has one.
    pub(crate) fn update(&self, server: &BrokerAddress, response: &Response) {
        if let Some(id) = cluster_id(response) {
            *self.lock() = Some((id.to_owned(), server.clone()));
        }
    }

    /// Compares the response of a broker at an advertised address.
    ///
    /// # Errors
    /// The reason, if it has another id.
    pub(crate) fn verify(&self, response: &Response) -> Result<(), String> {
        match (cluster_id(response), &*self.lock()) {
            (Some(found), Some((expected, server))) if found != expected => Err(format!(
                "it is a broker of another cluster ({found}) than the bootstrap server {server} \
                 ({expected}), which advertises this address: check advertised.listeners, or the \
                 tunnel"
            )),
            _ => Ok(()),
        }
    }
}

fn cluster_id(response: &Response) -> Option<&str> {
    let Response::Metadata(metadata) = response else { return None };
    metadata.cluster_id.as_deref().filter(|id| !id.is_empty())
}
