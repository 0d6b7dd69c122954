//! The details of a link on the Faults screen.
//!
//! Not here: the list of active faults, which every screen needs ([`super::ActiveFault`]).

use super::BrokerId;
use kafkarium_faults::LinkFaults;

/// One direction of a link.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NetworkLinkView {
    /// Sender and receiver.
    pub ends: (BrokerId, BrokerId),
    /// The faults that are set on it.
    pub faults: LinkFaults,
    /// How many messages it holds.
    pub held: usize,
    /// Since when it has a fault.
    pub since_ms: Option<u64>,
    /// Messages that were lost on it since then.
    pub lost: u64,
    /// Its traffic; `None` if the host does not count it.
    pub traffic: Option<LinkTraffic>,
    /// The receiver replicates a partition that the sender leads: records pass here.
    pub carries_records: bool,
    /// The sender replicates a partition that the receiver leads: fetch requests pass here.
    pub carries_fetches: bool,
    /// The sender is the active controller: metadata passes here.
    pub from_controller: bool,
    /// The receiver is the active controller: heartbeats pass here.
    pub to_controller: bool,
    /// `replica.lag.time.max.ms`.
    pub lag_time_max_ms: u64,
}

/// What passes over a link.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct LinkTraffic {
    /// Messages; `None` where only bytes are counted.
    pub messages: Option<u64>,
    /// Their bytes, as they would be on a wire.
    pub bytes: u64,
    /// The period that they were counted over, up to now.
    pub over_ms: u64,
}
