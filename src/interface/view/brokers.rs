//! Brokers in the console.
//!
//! Invariant: an unknown value is `None`, never zero: an attached cluster does not report how many
//! bytes a broker receives.
//!
//! Not here: the display.

use super::{BrokerId, Rate};
use crate::ClusterView;
use kafkarium_faults::FaultGlyphKind;
use serde::{Deserialize, Serialize};
use std::fmt;

#[derive(Debug, Clone, PartialEq)]
pub struct BrokerCard {
    pub id: BrokerId,
    /// The port for clients.
    pub port: u16,
    /// Its rack, if it is set (`broker.rack`).
    pub rack: Option<String>,
    /// What it is doing.
    pub state: BrokerState,
    /// Since when it is in this state.
    pub since_ms: u64,
    /// The cause of this state, in a few words: `kill −9`, `you suspended it`. May be empty.
    pub cause: String,
    /// When the controller fenced it, or will if nothing changes (session timeout). `None`: not
    /// fenced, not about to be.
    pub fenced_at_ms: Option<u64>,
    /// While the controller is about to fence it: the time of its last heartbeat.
    pub last_heartbeat_ms: Option<u64>,
    /// Its role in the metadata quorum.
    pub quorum: QuorumRoleView,
    /// Partitions it leads.
    pub leaders: u32,
    /// Replicas it hosts, led ones included.
    pub replicas: u32,
    /// Bytes a second in from producers.
    pub bytes_in_per_s: Option<u64>,
    /// Bytes a second out to consumers.
    pub bytes_out_per_s: Option<u64>,
    /// Records a second appended by the partitions it leads.
    pub records_in_per_s: Rate,
    /// Past values of `bytes_in_per_s`, or of `records_in_per_s` where bytes are not known, oldest
    /// first.
    pub in_history: Vec<u64>,
    /// Past values of `bytes_out_per_s`, oldest first.
    pub out_history: Vec<u64>,
    /// Bytes of its store on disk, or in memory.
    pub disk_bytes: Option<u64>,
    /// How full its disk or its limit is, in thousandths; `None` without a limit.
    pub disk_used_permille: Option<u16>,
    /// Faults that act on it alone.
    pub faults: Vec<FaultBadge>,
    /// What it waits for next: `election timeout in 120 ms`.
    pub next_wake: Option<NextBrokerTimer>,
}

/// What a broker is doing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum BrokerState {
    /// Up and serving.
    Running,
    /// Coming up: recovering its log or registering.
    Starting,
    /// In a controlled shutdown.
    Stopping,
    /// Stopped cleanly.
    Stopped,
    /// Ended like `kill −9`.
    Killed,
    /// Its machine lost power: what had not been synced is gone.
    PowerLost,
    /// Frozen with its sockets open.
    Suspended,
    /// Up, and fenced by the controller.
    Fenced,
    /// It failed on its own.
    Crashed {
        /// The failed assertion, or the error of the disk.
        message: String,
    },
    /// Seen from outside: it does not answer. Whether its process runs is unknown.
    Silent {
        /// The error of the last attempt: `connection refused`.
        reason: String,
    },
    /// Seen from outside: a dedicated controller while there is no active one, which alone reports
    /// the others.
    Unknown,
}

impl BrokerCard {
    /// Whether a start would fail: the disk fault that ended the broker is still active.
    pub fn cannot_start(&self) -> bool {
        self.state.is_dead() && self.faults.iter().any(|chip| chip.kind == FaultGlyphKind::Disk)
    }
}

impl BrokerState {
    /// The reason of [`BrokerState::Silent`] for a broker that cannot be asked, because its address
    /// is unknown.
    pub const NOT_LISTED: &str = "the metadata does not list it";

    /// Its name for programs, without the reason of a crash.
    pub fn name(&self) -> String {
        let name = match self {
            BrokerState::Running => "Running",
            BrokerState::Starting => "Starting",
            BrokerState::Stopping => "Stopping",
            BrokerState::Stopped => "Stopped",
            BrokerState::Killed => "Killed",
            BrokerState::PowerLost => "PowerLost",
            BrokerState::Suspended => "Suspended",
            BrokerState::Fenced => "Fenced",
            BrokerState::Crashed { .. } => "Crashed",
            BrokerState::Silent { .. } => "Silent",
            BrokerState::Unknown => "Unknown",
        };
        name.to_owned()
    }

    /// In a few words, with the reason of a crash.
    pub fn description(&self) -> String {
        match self {
            BrokerState::Crashed { message } => format!("crashed: {message}"),
            BrokerState::PowerLost => "without power".to_owned(),
            BrokerState::Silent { reason } => BrokerState::describe_silence(reason),
            BrokerState::Unknown => "unknown, because no controller reports it".to_owned(),
            other => other.name().to_lowercase(),
        }
    }

    /// What is known of a silent broker, as the predicate of a sentence.
    pub fn describe_silence(reason: &str) -> String {
        let state =
            if reason == BrokerState::NOT_LISTED { "is fenced or down" } else { "does not answer" };
        format!("{state}: {reason}")
    }

    /// Whether clients can get an answer from it.
    pub fn is_responsive(&self) -> bool {
        matches!(self, BrokerState::Running | BrokerState::Fenced | BrokerState::Stopping)
    }

    /// Whether its process has ended, as far as is known.
    pub fn is_dead(&self) -> bool {
        use BrokerState::{Crashed, Killed, PowerLost, Silent, Stopped};
        matches!(self, Killed | PowerLost | Stopped | Crashed { .. } | Silent { .. })
    }
}

/// A broker's role in the metadata quorum.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum QuorumRoleView {
    /// Reads the metadata log only.
    #[default]
    Observer,
    /// May vote.
    Voter,
    /// Asks for votes.
    Candidate,
    /// The active controller.
    Controller,
}

/// What a broker waits for next.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NextBrokerTimer {
    pub at_ms: u64,
    /// The reason, as in `Wake.why`: `election timeout`.
    pub why: String,
}

/// A fault shown on the broker it acts on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaultBadge {
    pub kind: FaultGlyphKind,
    /// A few words: `+200 ms`, `disk full`, `cut from 3`.
    pub text: String,
}

/// A node in a text: `broker 2` or `controller 101`. The alternate form `{:#}` starts a sentence.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct NodeName {
    pub id: BrokerId,
    pub is_dedicated_controller: bool,
}

impl fmt::Display for NodeName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let is_capitalized = f.alternate();
        let noun = match (self.is_dedicated_controller, is_capitalized) {
            (true, false) => "controller",
            (true, true) => "Controller",
            (false, false) => "broker",
            (false, true) => "Broker",
        };
        write!(f, "{noun} {}", self.id)
    }
}

impl ClusterView {
    /// The brokers, then the dedicated controllers.
    pub fn nodes(&self) -> impl Iterator<Item = &BrokerCard> + Clone {
        self.brokers.iter().chain(&self.controllers)
    }

    /// A broker or a dedicated controller.
    pub fn node(&self, id: BrokerId) -> Option<&BrokerCard> {
        self.nodes().find(|card| card.id == id)
    }

    /// An unknown node counts as a broker.
    pub fn node_name(&self, id: BrokerId) -> NodeName {
        NodeName { id, is_dedicated_controller: self.controllers.iter().any(|card| card.id == id) }
    }
}
