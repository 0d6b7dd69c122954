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

const fn status_indicator(role: ColorRole, glyph: &'static str, label: &'static str) -> StatusIndicator {
    StatusIndicator { role, glyph, label }
}

/// The state of a broker. A running broker has the symbol of its fault, but not that of a cut link, which means dead.
pub fn for_broker(card: &BrokerCard) -> StatusIndicator {
    match &card.state {
        BrokerState::Running => match card.faults.iter().find(|chip| chip.kind != FaultKind::Cut) {
            Some(chip) => for_fault(chip.kind),
            None => status_indicator(ColorRole::Sync, glyphs::ALIVE, "up"),
        },
        BrokerState::Starting => status_indicator(ColorRole::Lag, glyphs::STARTING, "starting"),
        BrokerState::Stopping => status_indicator(ColorRole::Lag, glyphs::STARTING, "stopping"),
        BrokerState::Stopped => status_indicator(ColorRole::Dead, glyphs::DEAD, "stopped"),
        BrokerState::Killed => status_indicator(ColorRole::Dead, glyphs::DEAD, "dead"),
        BrokerState::PowerLost => status_indicator(ColorRole::Dead, glyphs::DEAD, "no power"),
        BrokerState::Suspended => status_indicator(ColorRole::Lag, glyphs::HALTED, "suspended"),
        BrokerState::Fenced => status_indicator(ColorRole::Dead, glyphs::FENCED, "fenced"),
        BrokerState::Crashed { .. } => status_indicator(ColorRole::Dead, glyphs::DEAD, "crashed"),
        BrokerState::Silent { .. } => status_indicator(ColorRole::Dead, glyphs::DEAD, "silent"),
    }
}

/// The role of a broker in the quorum; `None` for an observer.
pub fn for_quorum_role(role: QuorumRoleView) -> Option<StatusIndicator> {
    match role {
        QuorumRoleView::Observer => None,
        QuorumRoleView::Voter => Some(status_indicator(ColorRole::Faint, glyphs::VOTER, "voter")),
        QuorumRoleView::Candidate => Some(status_indicator(ColorRole::Lead, glyphs::VOTER, "candidate")),
        QuorumRoleView::Controller => Some(status_indicator(ColorRole::Lead, glyphs::CONTROLLER, "controller")),
    }
}

pub fn for_fault(kind: FaultKind) -> StatusIndicator {
    match kind {
        FaultKind::Down => status_indicator(ColorRole::Dead, glyphs::DEAD, "down"),
        FaultKind::Suspended => status_indicator(ColorRole::Lag, glyphs::HALTED, "suspended"),
        FaultKind::Cut => status_indicator(ColorRole::Dead, glyphs::DEAD, "cut"),
        FaultKind::Slow => status_indicator(ColorRole::Lag, glyphs::SLOW, "slow"),
        FaultKind::Loss => status_indicator(ColorRole::Lag, glyphs::LOSSY, "loses"),
        FaultKind::Disk => status_indicator(ColorRole::Dead, glyphs::ATTENTION, "disk"),
        FaultKind::Clock => status_indicator(ColorRole::Lag, glyphs::ATTENTION, "clock"),
        FaultKind::Access => status_indicator(ColorRole::Dead, glyphs::ATTENTION, "access"),
    }
}

/// The state of a partition.
pub fn for_severity(severity: PartitionSeverity) -> StatusIndicator {
    match severity {
        PartitionSeverity::NoLeader => status_indicator(ColorRole::Dead, glyphs::DEAD, "no leader"),
        PartitionSeverity::Stalled => status_indicator(ColorRole::Lag, glyphs::ATTENTION, "HW stalled"),
        PartitionSeverity::MissingCopy => status_indicator(ColorRole::Lag, glyphs::OUT_OF_SYNC, "under-replicated"),
        PartitionSeverity::Healthy => status_indicator(ColorRole::Sync, glyphs::ALIVE, "all in sync"),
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
        ReplicaStatus::Leader => status_indicator(ColorRole::Lead, glyphs::LEADER, "leader"),
        ReplicaStatus::InSync => status_indicator(ColorRole::Sync, glyphs::ALIVE, "in sync"),
        ReplicaStatus::OutOfSync => status_indicator(ColorRole::Lag, glyphs::OUT_OF_SYNC, "out of sync"),
        ReplicaStatus::CatchingUp => status_indicator(ColorRole::Lag, glyphs::STARTING, "catching up"),
        ReplicaStatus::Truncating => status_indicator(ColorRole::Lag, glyphs::STARTING, "truncating"),
        ReplicaStatus::Dead => status_indicator(ColorRole::Dead, glyphs::DEAD, "dead"),
        ReplicaStatus::LastComplete => status_indicator(ColorRole::Dead, glyphs::LAST_COPY, "eligible leader"),
        ReplicaStatus::Suspended => status_indicator(ColorRole::Lag, glyphs::HALTED, "suspended"),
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
        K::BrokerDied => status_indicator(ColorRole::Dead, glyphs::DEAD, "died"),
        K::GroupRebalances => status_indicator(ColorRole::Lag, glyphs::STARTING, "rebalances"),
        K::GroupStable => status_indicator(ColorRole::Sync, glyphs::ALIVE, "stable"),
        K::BrokerStopped => status_indicator(ColorRole::Dead, glyphs::DEAD, "stopped"),
        K::BrokerStarting => status_indicator(ColorRole::Lag, glyphs::STARTING, "starting"),
        K::BrokerUp => status_indicator(ColorRole::Sync, glyphs::ALIVE, "up"),
        K::Suspended => status_indicator(ColorRole::Lag, glyphs::HALTED, "suspended"),
        K::Resumed => status_indicator(ColorRole::Sync, glyphs::ALIVE, "resumed"),
        K::Fenced => status_indicator(ColorRole::Dead, glyphs::FENCED, "fenced"),
        K::LinkCut => status_indicator(ColorRole::Dead, glyphs::DEAD, "cut"),
        K::LinkSlow => status_indicator(ColorRole::Lag, glyphs::SLOW, "slow link"),
        K::LinkLossy => status_indicator(ColorRole::Lag, glyphs::LOSSY, "lossy link"),
        K::DiskSlow => status_indicator(ColorRole::Lag, glyphs::SLOW, "slow disk"),
        K::DiskFault => status_indicator(ColorRole::Dead, glyphs::ATTENTION, "disk"),
        K::Healed => status_indicator(ColorRole::Sync, glyphs::DONE, "healed"),
        K::LeaderElected => status_indicator(ColorRole::Lead, glyphs::LEADER, "new leaders"),
        K::LeaderLost => status_indicator(ColorRole::Dead, glyphs::DEAD, "no leader"),
        K::CandidateStands => status_indicator(ColorRole::Lead, glyphs::VOTER, "candidate"),
        K::ControllerElected => status_indicator(ColorRole::Lead, glyphs::CONTROLLER, "controller"),
        K::ControllerLost => status_indicator(ColorRole::Dead, glyphs::VOTER, "no controller"),
        K::IsrShrunk => status_indicator(ColorRole::Lag, glyphs::SHRUNK, "ISR shrank"),
        K::IsrExpanded => status_indicator(ColorRole::Sync, glyphs::ATTENTION, "ISR grew"),
        K::HighWatermarkStalled => status_indicator(ColorRole::Lag, glyphs::HALTED, "HW stalled"),
        K::Truncated => status_indicator(ColorRole::Lag, glyphs::CUT, "truncated"),
        K::RecordsLost => status_indicator(ColorRole::Dead, glyphs::ATTENTION, "records lost"),
        K::RuleBroken => status_indicator(ColorRole::Dead, glyphs::ATTENTION, "rule broken"),
        K::TopicChanged => status_indicator(ColorRole::Dim, glyphs::TOPIC, "topic"),
        K::ConfigChanged => status_indicator(ColorRole::Dim, glyphs::TOPIC, "setting"),
        K::Throttled => status_indicator(ColorRole::Lag, glyphs::SLOW, "throttled"),
        K::Clock => status_indicator(ColorRole::Lag, glyphs::HALTED, "clock"),
        K::Access => status_indicator(ColorRole::Dead, glyphs::ATTENTION, "access"),
        K::Mark => status_indicator(ColorRole::Focus, glyphs::SELECTED, "mark"),
    }
}
