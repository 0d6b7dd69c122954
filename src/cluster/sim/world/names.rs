//! The names of events in traces and in the summary of the simulator.

use kafkarium_engine::observe::EventKind;
use kafkarium_protocol::peer::{PeerMessage, PeerMessageBody};

/// Seeds set neither quotas nor ACLs: only commands cause this.
const CLIENTS_LIMITED: &str = "clients limited";

/// A message between brokers as traces name it.
pub(super) fn message_name(message: &PeerMessage) -> &'static str {
    match &message.body {
        PeerMessageBody::Request(request) => request.api_name(),
        PeerMessageBody::Response(response) => response.api_name(),
    }
}

/// An event's name, for counting.
pub(super) fn event_counter_name(kind: &EventKind) -> &'static str {
    match kind {
        EventKind::Started { .. } => "starts",
        EventKind::Registered { .. } => "registrations",
        EventKind::BrokerFenced { .. } => "fencings",
        EventKind::BrokerUnfenced { .. } => "unfencings",
        EventKind::ShutdownBegan => "controlled shutdowns",
        EventKind::QuorumRole { .. } => "quorum role changes",
        EventKind::Voted { .. } => "votes",
        EventKind::MetadataCommitted { .. } => "metadata commits",
        EventKind::DecisionAppended { .. } => "controller decisions",
        EventKind::SnapshotWritten { .. } => "snapshots written",
        EventKind::SnapshotLoaded { .. } => "snapshots loaded",
        EventKind::VotersChanged { .. } => "voter changes",
        EventKind::LeaderElected { .. } => "leader elections",
        EventKind::IsrChanged { shrunk: true, .. } => "ISR shrinks",
        EventKind::IsrChanged { .. } => "ISR expansions",
        EventKind::TopicCreated { .. } => "topics created",
        EventKind::TopicDeleted { .. } => "topics deleted",
        EventKind::KafkaDiffers { .. } => "differences from Kafka",
        EventKind::ReassignmentDone { .. } => "reassignments",
        EventKind::BecameLeader { .. } => "new leaders",
        EventKind::BecameFollower { .. } => "new followers",
        EventKind::Truncated { .. } => "truncations",
        EventKind::LogStartMoved { .. } => "log starts moved",
        EventKind::LogCleaned { .. } => "logs compacted",
        EventKind::NotEnoughReplicas { .. } => "writes refused for want of replicas",
        EventKind::Appended { .. } => "appends",
        EventKind::HighWatermark { .. } => "high watermark moves",
        EventKind::Transaction(_) => "transaction events",
        EventKind::Group(_) => "group events",
        EventKind::ClientThrottled { .. }
        | EventKind::AuthenticationFailed { .. }
        | EventKind::AuthorizationFailed { .. } => CLIENTS_LIMITED,
        EventKind::StorageFailed { .. } => "storage failures",
        EventKind::StoreDamaged { .. } => "damaged stores",
        EventKind::LogDamaged { .. } | EventKind::LeadsWithLoss { .. } => "damaged logs",
        EventKind::LogDirChanged { .. } => "moves between log directories",
        EventKind::LogRepaired { .. } => "logs whole again",
    }
}
