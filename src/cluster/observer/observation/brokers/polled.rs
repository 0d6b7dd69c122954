//! The two facts that a client has about a broker: whether it answers, and what the metadata says.
//!
//! Invariant: silence alone is no outage, because the cause may be the link from this machine.

use serde::{Deserialize, Serialize};

/// Whether a broker answers this machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum BrokerContact {
    /// No request to it has a result yet.
    NotYet,
    Answers,
    /// Requests to it time out, or fail on their way.
    Silent,
    /// Its host refuses connections.
    Refuses,
}

/// What the metadata of a cluster says of a broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum BrokerListing {
    /// It is unfenced, and a controller would fence it if it were down.
    Listed,
    /// It is listed, but no broker answers, there is no controller, or none is confirmed and the
    /// broker has long refused connections. Such metadata keeps a dead leader for ever.
    Unconfirmed,
    /// It is fenced, or was removed.
    Omitted,
}

/// What is known of a broker of an attached cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct PolledBrokerStatus {
    pub contact: BrokerContact,
    pub listing: BrokerListing,
}

impl PolledBrokerStatus {
    /// Whether more than its silence shows that it is down.
    pub(crate) fn is_down(self) -> bool {
        match self.contact {
            BrokerContact::Refuses => true,
            BrokerContact::NotYet | BrokerContact::Silent => self.listing == BrokerListing::Omitted,
            BrokerContact::Answers => false,
        }
    }
}
