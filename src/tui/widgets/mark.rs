//! The role, the symbol and the word for each state.
//!
//! Invariant: every state has a symbol and a word, so no state depends on colour alone.

use crate::glyphs;
use crate::numbers::{format_count, pluralize};
use crate::theme::ColorRole;
use kafkarium_observer::view::{
    BrokerCard, BrokerState, CollapsedPartitions, FaultKind, PartitionSeverity, QuorumRoleView, ReplicaStatus,
    TimelineEventKind,
};

/// The look and name of a state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StatusIndicator {
    pub role: ColorRole,
    pub glyph: &'static str,
    pub label: &'static str,
}

const fn mark(role: ColorRole, glyph: &'static str, label: &'static str) -> StatusIndicator {
    StatusIndicator { role, glyph, label }
}

/// The state of a broker. A running broker has the symbol of its fault, but not that of a cut link, which means dead.
pub fn for_broker(card: &BrokerCard) -> StatusIndicator {
    match &card.state {
        BrokerState::Running => match card.faults.iter().find(|chip| chip.kind != FaultKind::Cut) {
            Some(chip) => for_fault(chip.kind),
            None => mark(ColorRole::Sync, glyphs::ALIVE, "up"),
        },
        BrokerState::Starting => mark(ColorRole::Lag, glyphs::STARTING, "starting"),
        BrokerState::Stopping => mark(ColorRole::Lag, glyphs::STARTING, "stopping"),
        BrokerState::Stopped => mark(ColorRole::Dead, glyphs::DEAD, "stopped"),
        BrokerState::Killed => mark(ColorRole::Dead, glyphs::DEAD, "dead"),
        BrokerState::PowerLost => mark(ColorRole::Dead, glyphs::DEAD, "no power"),
        BrokerState::Suspended => mark(ColorRole::Lag, glyphs::HALTED, "suspended"),
        BrokerState::Fenced => mark(ColorRole::Dead, glyphs::FENCED, "fenced"),
        BrokerState::Crashed { .. } => mark(ColorRole::Dead, glyphs::DEAD, "crashed"),
        BrokerState::Silent { .. } => mark(ColorRole::Dead, glyphs::DEAD, "silent"),
    }
}

/// The role of a broker in the quorum; `None` for an observer.
pub fn for_quorum_role(role: QuorumRoleView) -> Option<StatusIndicator> {
    match role {
        QuorumRoleView::Observer => None,
        QuorumRoleView::Voter => Some(mark(ColorRole::Faint, glyphs::VOTER, "voter")),
        QuorumRoleView::Candidate => Some(mark(ColorRole::Lead, glyphs::VOTER, "candidate")),
        QuorumRoleView::Controller => Some(mark(ColorRole::Lead, glyphs::CONTROLLER, "controller")),
    }
}

pub fn for_fault(kind: FaultKind) -> StatusIndicator {
    match kind {
        FaultKind::Down => mark(ColorRole::Dead, glyphs::DEAD, "down"),
        FaultKind::Suspended => mark(ColorRole::Lag, glyphs::HALTED, "suspended"),
        FaultKind::Cut => mark(ColorRole::Dead, glyphs::DEAD, "cut"),
        FaultKind::Slow => mark(ColorRole::Lag, glyphs::SLOW, "slow"),
        FaultKind::Loss => mark(ColorRole::Lag, glyphs::LOSSY, "loses"),
        FaultKind::Disk => mark(ColorRole::Dead, glyphs::ATTENTION, "disk"),
        FaultKind::Clock => mark(ColorRole::Lag, glyphs::ATTENTION, "clock"),
        FaultKind::Access => mark(ColorRole::Dead, glyphs::ATTENTION, "access"),
    }
}

/// The state of a partition.
pub fn for_severity(severity: PartitionSeverity) -> StatusIndicator {
    match severity {
        PartitionSeverity::NoLeader => mark(ColorRole::Dead, glyphs::DEAD, "no leader"),
        PartitionSeverity::Stalled => mark(ColorRole::Lag, glyphs::ATTENTION, "HW stalled"),
        PartitionSeverity::MissingCopy => mark(ColorRole::Lag, glyphs::OUT_OF_SYNC, "under-replicated"),
        PartitionSeverity::Healthy => mark(ColorRole::Sync, glyphs::ALIVE, "all in sync"),
    }
}

/// `50 partitions, 31 under-replicated`: the text of a topic with a single row.
pub fn format_folded_topic(folded: CollapsedPartitions) -> String {
    let (short, all) =
        (for_severity(PartitionSeverity::MissingCopy).label, for_severity(PartitionSeverity::Healthy).label);
    let how = if folded.under_replicated == 0 {
        all.to_owned()
    } else {
        format!("{} {short}", format_count(folded.under_replicated.into()))
    };
    format!("{}, {how}", pluralize(folded.partitions.into(), "partition"))
}

pub fn for_replica(role: ReplicaStatus) -> StatusIndicator {
    match role {
        ReplicaStatus::Leader => mark(ColorRole::Lead, glyphs::LEADER, "leader"),
        ReplicaStatus::InSync => mark(ColorRole::Sync, glyphs::ALIVE, "in sync"),
        ReplicaStatus::OutOfSync => mark(ColorRole::Lag, glyphs::OUT_OF_SYNC, "out of sync"),
        ReplicaStatus::CatchingUp => mark(ColorRole::Lag, glyphs::STARTING, "catching up"),
        ReplicaStatus::Truncating => mark(ColorRole::Lag, glyphs::STARTING, "truncating"),
        ReplicaStatus::Dead => mark(ColorRole::Dead, glyphs::DEAD, "dead"),
        ReplicaStatus::LastComplete => mark(ColorRole::Dead, glyphs::LAST_COPY, "eligible leader"),
        ReplicaStatus::Suspended => mark(ColorRole::Lag, glyphs::HALTED, "suspended"),
    }
}

/// The lane in the timeline.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TimelineLane {
    /// What was done to the cluster.
    Faults,
    /// What the cluster did.
    Control,
}

/// The lane of an event.
pub fn timeline_lane(kind: TimelineEventKind) -> TimelineLane {
    use TimelineEventKind as K;
    match kind {
        K::BrokerDied
        | K::BrokerStopped
        | K::Suspended
        | K::Resumed
        | K::LinkCut
        | K::LinkSlow
        | K::LinkLossy
        | K::DiskSlow
        | K::DiskFault
        | K::Healed
        | K::Clock
        | K::Access
        | K::Mark => TimelineLane::Faults,
        K::BrokerStarting
        | K::BrokerUp
        | K::Fenced
        | K::LeaderElected
        | K::LeaderLost
        | K::CandidateStands
        | K::ControllerElected
        | K::ControllerLost
        | K::IsrShrunk
        | K::IsrExpanded
        | K::HighWatermarkStalled
        | K::Truncated
        | K::RecordsLost
        | K::RuleBroken
        | K::TopicChanged
        | K::ConfigChanged
        | K::GroupRebalances
        | K::GroupStable
        | K::Throttled => TimelineLane::Control,
    }
}

/// The importance of an event among others of the same time.
pub fn event_priority(kind: TimelineEventKind) -> u8 {
    use TimelineEventKind as K;
    match kind {
        K::RecordsLost | K::BrokerDied => 9,
        K::LeaderLost | K::ControllerLost => 8,
        K::LeaderElected | K::ControllerElected => 7,
        K::Fenced | K::Truncated => 6,
        K::BrokerUp | K::GroupRebalances => 5,
        K::IsrShrunk | K::IsrExpanded => 4,
        K::HighWatermarkStalled | K::BrokerStarting => 1,
        _ => 3,
    }
}

/// The look and name of an event.
pub fn for_event(kind: TimelineEventKind) -> StatusIndicator {
    use TimelineEventKind as K;
    match kind {
        K::BrokerDied => mark(ColorRole::Dead, glyphs::DEAD, "died"),
        K::GroupRebalances => mark(ColorRole::Lag, glyphs::STARTING, "rebalances"),
        K::GroupStable => mark(ColorRole::Sync, glyphs::ALIVE, "stable"),
        K::BrokerStopped => mark(ColorRole::Dead, glyphs::DEAD, "stopped"),
        K::BrokerStarting => mark(ColorRole::Lag, glyphs::STARTING, "starting"),
        K::BrokerUp => mark(ColorRole::Sync, glyphs::ALIVE, "up"),
        K::Suspended => mark(ColorRole::Lag, glyphs::HALTED, "suspended"),
        K::Resumed => mark(ColorRole::Sync, glyphs::ALIVE, "resumed"),
        K::Fenced => mark(ColorRole::Dead, glyphs::FENCED, "fenced"),
        K::LinkCut => mark(ColorRole::Dead, glyphs::DEAD, "cut"),
        K::LinkSlow => mark(ColorRole::Lag, glyphs::SLOW, "slow link"),
        K::LinkLossy => mark(ColorRole::Lag, glyphs::LOSSY, "lossy link"),
        K::DiskSlow => mark(ColorRole::Lag, glyphs::SLOW, "slow disk"),
        K::DiskFault => mark(ColorRole::Dead, glyphs::ATTENTION, "disk"),
        K::Healed => mark(ColorRole::Sync, glyphs::DONE, "healed"),
        K::LeaderElected => mark(ColorRole::Lead, glyphs::LEADER, "new leaders"),
        K::LeaderLost => mark(ColorRole::Dead, glyphs::DEAD, "no leader"),
        K::CandidateStands => mark(ColorRole::Lead, glyphs::VOTER, "candidate"),
        K::ControllerElected => mark(ColorRole::Lead, glyphs::CONTROLLER, "controller"),
        K::ControllerLost => mark(ColorRole::Dead, glyphs::VOTER, "no controller"),
        K::IsrShrunk => mark(ColorRole::Lag, glyphs::SHRUNK, "ISR shrank"),
        K::IsrExpanded => mark(ColorRole::Sync, glyphs::ATTENTION, "ISR grew"),
        K::HighWatermarkStalled => mark(ColorRole::Lag, glyphs::HALTED, "HW stalled"),
        K::Truncated => mark(ColorRole::Lag, glyphs::CUT, "truncated"),
        K::RecordsLost => mark(ColorRole::Dead, glyphs::ATTENTION, "records lost"),
        K::RuleBroken => mark(ColorRole::Dead, glyphs::ATTENTION, "rule broken"),
        K::TopicChanged => mark(ColorRole::Dim, glyphs::TOPIC, "topic"),
        K::ConfigChanged => mark(ColorRole::Dim, glyphs::TOPIC, "setting"),
        K::Throttled => mark(ColorRole::Lag, glyphs::SLOW, "throttled"),
        K::Clock => mark(ColorRole::Lag, glyphs::HALTED, "clock"),
        K::Access => mark(ColorRole::Dead, glyphs::ATTENTION, "access"),
        K::Mark => mark(ColorRole::Focus, glyphs::SELECTED, "mark"),
    }
}
