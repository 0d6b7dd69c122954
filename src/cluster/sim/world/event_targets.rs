//! The broker or client that a planned event concerns.
//!
//! Not here: what an event does (`world`).

use super::ScheduledSimEvent;
use crate::clients::SimClientId;
use kafkarium_protocol::ids::BrokerId;

impl ScheduledSimEvent {
    /// The broker whose process has to run for this.
    pub(super) fn target_broker(&self) -> Option<BrokerId> {
        match self {
            Self::Wake { broker, .. }
            | Self::Deliver { to: broker, .. }
            | Self::LinkDown { at: broker, .. }
            | Self::Disconnected { broker, .. } => Some(*broker),
            Self::Request(sent) => Some(sent.broker()),
            // A suspended process's disk continues; its completion event waits with the rest.
            Self::Persisted { broker, .. } | Self::HasCapacity { broker, .. } => Some(*broker),
            _ => None,
        }
    }

    /// Whether the event is obsolete once this broker is removed.
    pub(super) fn involves_broker(&self, id: BrokerId) -> bool {
        match self {
            Self::Wake { broker, .. }
            | Self::Persisted { broker, .. }
            | Self::Flush { broker, .. }
            | Self::HasCapacity { broker, .. }
            | Self::Disconnected { broker, .. } => *broker == id,
            Self::Deliver { from: one, to: other, .. }
            | Self::LinkDown { at: one, peer: other, .. } => *one == id || *other == id,
            // A connection to a removed broker is refused.
            Self::Request(_)
            | Self::Response { .. }
            | Self::ClientWake { .. }
            | Self::ClientPoll { .. }
            | Self::ClientPause { .. }
            | Self::ClientResume { .. }
            | Self::Fault(_) => false,
        }
    }

    /// The client whose process has to run for this.
    pub(super) fn target_client(&self) -> Option<SimClientId> {
        match self {
            Self::Response { client, .. }
            | Self::ClientWake { client }
            | Self::ClientPoll { client } => Some(*client),
            _ => None,
        }
    }
}
