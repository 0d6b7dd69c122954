//! The role, the symbol and the word for each state.
//!
//! Invariant: every state has a symbol and a word, so no state depends on colour alone.

use crate::glyphs;
use crate::numbers::{format_count, pluralize};
use crate::theme::ColorRole;
use kafkarium_view::{
    BrokerCard, BrokerState, CollapsedPartitions, FaultGlyphKind, GroupState, PartitionSeverity,
    QuorumRoleView, ReplicaSyncStatus, TimelineEventKind,
};

/// The look and name of a state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct StatusIndicator {
    pub role: ColorRole,
    pub glyph: &'static str,
    pub label: &'static str,
}

const fn new_indicator(
    role: ColorRole,
    glyph: &'static str,
    label: &'static str,
) -> StatusIndicator {
    StatusIndicator { role, glyph, label }
}

/// The state of a broker. A running broker has the symbol of its fault, but not that of a cut link,
/// which means dead.
pub(crate) fn broker_indicator(card: &BrokerCard) -> StatusIndicator {
    match &card.state {
        BrokerState::Running => {
            match card.faults.iter().find(|chip| chip.kind != FaultGlyphKind::Cut) {
                Some(chip) => fault_indicator(chip.kind),
                None => new_indicator(ColorRole::Sync, glyphs::ALIVE, "up"),
            }
        }
        BrokerState::Starting => new_indicator(ColorRole::Lag, glyphs::STARTING, "starting"),
        BrokerState::Stopping => new_indicator(ColorRole::Lag, glyphs::STARTING, "stopping"),
        BrokerState::Stopped => new_indicator(ColorRole::Dead, glyphs::DEAD, "stopped"),
        BrokerState::Killed => new_indicator(ColorRole::Dead, glyphs::DEAD, "dead"),
        BrokerState::PowerLost => new_indicator(ColorRole::Dead, glyphs::DEAD, "no power"),
        BrokerState::Suspended => new_indicator(ColorRole::Lag, glyphs::HALTED, "suspended"),
        BrokerState::Fenced => new_indicator(ColorRole::Dead, glyphs::FENCED, "fenced"),
        BrokerState::Crashed { .. } => new_indicator(ColorRole::Dead, glyphs::DEAD, "crashed"),
        BrokerState::Silent { .. } => new_indicator(ColorRole::Dead, glyphs::DEAD, "silent"),
        BrokerState::Unknown => new_indicator(ColorRole::Dim, "?", "unknown"),
    }
}

/// The role of a broker in the quorum; `None` for an observer.
pub(crate) fn quorum_role_indicator(role: QuorumRoleView) -> Option<StatusIndicator> {
    match role {
        QuorumRoleView::Observer => None,
        QuorumRoleView::Voter => Some(new_indicator(ColorRole::Faint, glyphs::VOTER, "voter")),
        QuorumRoleView::Candidate => {
            Some(new_indicator(ColorRole::Lead, glyphs::VOTER, "candidate"))
        }
        QuorumRoleView::Controller => {
            Some(new_indicator(ColorRole::Lead, glyphs::CONTROLLER, "controller"))
        }
    }
}

pub(crate) fn fault_indicator(kind: FaultGlyphKind) -> StatusIndicator {
    match kind {
        FaultGlyphKind::Down => new_indicator(ColorRole::Dead, glyphs::DEAD, "down"),
        FaultGlyphKind::Suspended => new_indicator(ColorRole::Lag, glyphs::HALTED, "suspended"),
        FaultGlyphKind::Cut => new_indicator(ColorRole::Dead, glyphs::DEAD, "cut"),
        FaultGlyphKind::Slow => new_indicator(ColorRole::Lag, glyphs::SLOW, "slow"),
        FaultGlyphKind::Loss => new_indicator(ColorRole::Lag, glyphs::LOSSY, "lossy"),
        FaultGlyphKind::Disk => new_indicator(ColorRole::Dead, glyphs::ATTENTION, "disk"),
        FaultGlyphKind::Clock => new_indicator(ColorRole::Lag, glyphs::ATTENTION, "clock"),
        FaultGlyphKind::Access => new_indicator(ColorRole::Dead, glyphs::ATTENTION, "access"),
    }
}

/// The state of a partition.
pub(crate) fn partition_health_indicator(severity: PartitionSeverity) -> StatusIndicator {
    match severity {
        PartitionSeverity::NoLeader => new_indicator(ColorRole::Dead, glyphs::DEAD, "no leader"),
        PartitionSeverity::Stalled => new_indicator(ColorRole::Lag, glyphs::ATTENTION, "stalled"),
        PartitionSeverity::MissingCopy => {
            new_indicator(ColorRole::Lag, glyphs::OUT_OF_SYNC, "under-replicated")
        }
        PartitionSeverity::Healthy => new_indicator(ColorRole::Sync, glyphs::ALIVE, "all in sync"),
    }
}

/// `50 partitions, 31 under-replicated`: the text of a topic with a single row.
pub(crate) fn format_collapsed_topic(folded: CollapsedPartitions) -> String {
    let short = partition_health_indicator(PartitionSeverity::MissingCopy).label;
    let all = partition_health_indicator(PartitionSeverity::Healthy).label;
    let how = if folded.under_replicated == 0 {
        all.to_owned()
    } else {
        format!("{} {short}", format_count(folded.under_replicated.into()))
    };
    format!("{}, {how}", pluralize(folded.partitions.into(), "partition"))
}

pub(crate) fn replica_indicator(role: ReplicaSyncStatus) -> StatusIndicator {
    match role {
        ReplicaSyncStatus::Leader => new_indicator(ColorRole::Lead, glyphs::LEADER, "leader"),
        ReplicaSyncStatus::InSync => new_indicator(ColorRole::Sync, glyphs::ALIVE, "in sync"),
        ReplicaSyncStatus::OutOfSync => {
            new_indicator(ColorRole::Lag, glyphs::OUT_OF_SYNC, "out of sync")
        }
        ReplicaSyncStatus::CatchingUp => {
            new_indicator(ColorRole::Lag, glyphs::STARTING, "catching up")
        }
        ReplicaSyncStatus::Starting => new_indicator(ColorRole::Lag, glyphs::STARTING, "starting"),
        ReplicaSyncStatus::StaleLeader => {
            new_indicator(ColorRole::Dead, glyphs::LEADER, "zombie leader")
        }
        ReplicaSyncStatus::Truncating => {
            new_indicator(ColorRole::Lag, glyphs::STARTING, "truncating")
        }
        ReplicaSyncStatus::Dead => new_indicator(ColorRole::Dead, glyphs::DEAD, "dead"),
        ReplicaSyncStatus::LastComplete => {
            new_indicator(ColorRole::Dead, glyphs::LAST_COPY, "eligible leader")
        }
        ReplicaSyncStatus::Suspended => new_indicator(ColorRole::Lag, glyphs::HALTED, "suspended"),
    }
}

/// The look and name of an event.
pub(crate) fn event_indicator(kind: TimelineEventKind) -> StatusIndicator {
    use TimelineEventKind as K;
    let (role, glyph) = match kind {
        K::BrokerSilent => (ColorRole::Lag, glyphs::ATTENTION),
        K::BrokerDied => (ColorRole::Dead, glyphs::DEAD),
        K::GroupRebalances => (ColorRole::Lag, glyphs::STARTING),
        K::GroupStable => (ColorRole::Sync, glyphs::ALIVE),
        K::BrokerStopped => (ColorRole::Dead, glyphs::DEAD),
        K::BrokerStarting => (ColorRole::Lag, glyphs::STARTING),
        K::BrokerUp => (ColorRole::Sync, glyphs::ALIVE),
        K::Suspended => (ColorRole::Lag, glyphs::HALTED),
        K::Resumed => (ColorRole::Sync, glyphs::ALIVE),
        K::Fenced => (ColorRole::Dead, glyphs::FENCED),
        K::LinkCut => (ColorRole::Dead, glyphs::DEAD),
        K::LinkSlow => (ColorRole::Lag, glyphs::SLOW),
        K::LinkLossy => (ColorRole::Lag, glyphs::LOSSY),
        K::DiskSlow => (ColorRole::Lag, glyphs::SLOW),
        K::DiskFault => (ColorRole::Dead, glyphs::ATTENTION),
        K::Healed => (ColorRole::Sync, glyphs::DONE),
        K::LeaderElected => (ColorRole::Lead, glyphs::LEADER),
        K::LeaderLost => (ColorRole::Dead, glyphs::DEAD),
        K::CandidateStands => (ColorRole::Lead, glyphs::VOTER),
        K::ControllerElected => (ColorRole::Lead, glyphs::CONTROLLER),
        K::ControllerLost => (ColorRole::Dead, glyphs::VOTER),
        K::IsrShrunk => (ColorRole::Lag, glyphs::SHRUNK),
        K::IsrExpanded => (ColorRole::Sync, glyphs::ATTENTION),
        K::HighWatermarkStalled => (ColorRole::Lag, glyphs::HALTED),
        K::WritesUnavailable => (ColorRole::Lag, glyphs::HALTED),
        K::Truncated => (ColorRole::Lag, glyphs::CUT),
        K::RecordsLost => (ColorRole::Dead, glyphs::ATTENTION),
        K::RuleBroken => (ColorRole::Dead, glyphs::ATTENTION),
        K::TopicChanged => (ColorRole::Dim, glyphs::TOPIC),
        K::ConfigChanged => (ColorRole::Dim, glyphs::TOPIC),
        K::Throttled => (ColorRole::Lag, glyphs::SLOW),
        K::Clock => (ColorRole::Lag, glyphs::HALTED),
        K::KafkaDiffers => (ColorRole::Lag, glyphs::ATTENTION),
        K::Access => (ColorRole::Dead, glyphs::ATTENTION),
        K::Mark => (ColorRole::Focus, glyphs::SELECTED),
        K::RecordsDeleted => (ColorRole::Dim, glyphs::CUT),
        K::ProblemBegan => (ColorRole::Lag, glyphs::ATTENTION),
        K::ProblemEnded => (ColorRole::Sync, glyphs::DONE),
    };
    new_indicator(role, glyph, kind.label())
}

/// The symbol, role and word of a group's state.
pub(crate) fn group_state_glyph(state: GroupState) -> (&'static str, ColorRole, &'static str) {
    match state {
        GroupState::Empty => (glyphs::OUT_OF_SYNC, ColorRole::Dim, "empty"),
        GroupState::Preparing => (glyphs::STARTING, ColorRole::Lag, "joining"),
        GroupState::Completing => (glyphs::STARTING, ColorRole::Lag, "syncing"),
        GroupState::Assigning => (glyphs::STARTING, ColorRole::Lag, "assigning"),
        GroupState::Reconciling => (glyphs::STARTING, ColorRole::Lag, "moving"),
        GroupState::Stable => (glyphs::ALIVE, ColorRole::Sync, "stable"),
        GroupState::NoCoordinator => (glyphs::DEAD, ColorRole::Dead, "waits"),
    }
}
