//! The data of the Faults screen: the details of a link, and the effects of a command.
//!
//! Invariant: an unknown value is `None` or a [`PredictedFaultEffectKind::Unknown`], never zero.
//!
//! Not here: the list of active faults, which every screen needs ([`super::ActiveFault`]).

use super::{BrokerId, CommandEffectSeverity};
use kafkarium_faults::LinkFaults;

/// The link and the forecast that the console requests.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct FaultsScreenDataRequest {
    /// The link to show: sender and receiver; [`CLIENTS`](kafkarium_faults::CLIENTS) means the clients.
    pub link: Option<(BrokerId, BrokerId)>,
    /// The line of the command language whose effects to predict.
    pub line: Option<String>,
}

/// See [`FaultsScreenDataRequest`].
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct FaultsScreenDataResponse {
    /// The requested link.
    pub link: Option<NetworkLinkView>,
    /// The effects of the requested line.
    pub impact: Option<CommandForecast>,
}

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
    /// Partitions that the sender leads and the receiver replicates: their records pass here.
    pub copies: LinkReplicationStats,
    /// Partitions that the receiver leads and the sender replicates: the fetch requests pass here.
    pub reverse_copies: LinkReplicationStats,
    /// The sender is the active controller: metadata passes here.
    pub from_controller: bool,
    /// The receiver is the active controller: heartbeats pass here.
    pub to_controller: bool,
    /// When the follower leaves the ISR if nothing changes, on a link that no longer replicates anything.
    pub leaves_isr_at_ms: Option<u64>,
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

/// Partitions that one end of a link replicates from the other.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct LinkReplicationStats {
    pub partitions: u32,
    /// Of those, how many replicas are in sync.
    pub in_sync: u32,
    /// Records that the replicas lack.
    pub behind: u64,
}

/// The effects of a command, the worst last.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct CommandForecast {
    /// The requested line.
    pub line: String,
    /// Never empty.
    pub points: Vec<CommandForecastItem>,
}

/// One effect of a command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CommandForecastItem {
    /// What kind of thing.
    pub kind: PredictedFaultEffectKind,
    /// How many, where it counts something.
    pub count: Option<u64>,
    /// The rest of the sentence: `partitions elect a new leader`.
    pub text: String,
}

/// Kinds of effect, for their glyph.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PredictedFaultEffectKind {
    /// Partitions get another leader.
    NewLeader,
    /// Partitions are left without a leader.
    Offline,
    /// Partitions refuse writes.
    BelowMin,
    /// Partitions have one replica fewer.
    FewerReplicas,
    /// Records may be lost.
    AtRisk,
    /// An effect on the quorum, which still works.
    Quorum,
    /// The quorum can no longer decide.
    NoQuorum,
    /// Any other effect, with its severity.
    Other(CommandEffectSeverity),
    /// It is not known.
    Unknown,
}
