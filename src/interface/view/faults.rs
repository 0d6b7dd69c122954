//! The details of a link, and the traffic of all links, on the Faults screen.
//!
//! Not here: the list of active faults, which every screen needs ([`super::ActiveFault`]).

use super::BrokerId;
use kafkarium_faults::{Link, LinkFaults};
use std::collections::BTreeMap;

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

impl LinkTraffic {
    /// A second without a message.
    const IDLE: LinkTraffic = LinkTraffic { messages: Some(0), bytes: 0, over_ms: 1_000 };

    /// The mean rate of bytes over the period.
    pub fn bytes_per_s(self) -> u64 {
        self.bytes * 1_000 / self.over_ms.max(1)
    }

    /// The mean rate of messages over the period, if they are counted.
    pub fn messages_per_s(self) -> Option<u64> {
        Some(self.messages? * 1_000 / self.over_ms.max(1))
    }
}

/// The traffic of all links. By default none is known.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct LinkTrafficTable {
    /// What the host has counted, by sender and receiver.
    pub counted: BTreeMap<Link, LinkTraffic>,
    /// Whether the host has counted every message, so that all other links are idle.
    pub is_complete: bool,
}

impl LinkTrafficTable {
    /// The traffic of a link; `None` if it is not known.
    pub fn get(&self, link: Link) -> Option<LinkTraffic> {
        match self.counted.get(&link) {
            Some(traffic) => Some(*traffic),
            None => self.is_complete.then_some(LinkTraffic::IDLE),
        }
    }
}
