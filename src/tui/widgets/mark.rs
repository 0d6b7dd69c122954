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
    match kind {
        K::BrokerSilent => new_indicator(ColorRole::Lag, glyphs::ATTENTION, "silent"),
        K::BrokerDied => new_indicator(ColorRole::Dead, glyphs::DEAD, "down"),
        K::GroupRebalances => new_indicator(ColorRole::Lag, glyphs::STARTING, "rebalances"),
        K::GroupStable => new_indicator(ColorRole::Sync, glyphs::ALIVE, "stable"),
        K::BrokerStopped => new_indicator(ColorRole::Dead, glyphs::DEAD, "stopped"),
        K::BrokerStarting => new_indicator(ColorRole::Lag, glyphs::STARTING, "starting"),
        K::BrokerUp => new_indicator(ColorRole::Sync, glyphs::ALIVE, "up"),
        K::Suspended => new_indicator(ColorRole::Lag, glyphs::HALTED, "suspended"),
        K::Resumed => new_indicator(ColorRole::Sync, glyphs::ALIVE, "resumed"),
        K::Fenced => new_indicator(ColorRole::Dead, glyphs::FENCED, "fenced"),
        K::LinkCut => new_indicator(ColorRole::Dead, glyphs::DEAD, "cut"),
        K::LinkSlow => new_indicator(ColorRole::Lag, glyphs::SLOW, "slow link"),
        K::LinkLossy => new_indicator(ColorRole::Lag, glyphs::LOSSY, "lossy link"),
        K::DiskSlow => new_indicator(ColorRole::Lag, glyphs::SLOW, "slow disk"),
        K::DiskFault => new_indicator(ColorRole::Dead, glyphs::ATTENTION, "disk"),
        K::Healed => new_indicator(ColorRole::Sync, glyphs::DONE, "healed"),
        K::LeaderElected => new_indicator(ColorRole::Lead, glyphs::LEADER, "new leaders"),
        K::LeaderLost => new_indicator(ColorRole::Dead, glyphs::DEAD, "no leader"),
        K::CandidateStands => new_indicator(ColorRole::Lead, glyphs::VOTER, "candidate"),
        K::ControllerElected => new_indicator(ColorRole::Lead, glyphs::CONTROLLER, "controller"),
        K::ControllerLost => new_indicator(ColorRole::Dead, glyphs::VOTER, "no controller"),
        K::IsrShrunk => new_indicator(ColorRole::Lag, glyphs::SHRUNK, "ISR shrank"),
        K::IsrExpanded => new_indicator(ColorRole::Sync, glyphs::ATTENTION, "ISR grew"),
        K::HighWatermarkStalled => new_indicator(ColorRole::Lag, glyphs::HALTED, "stalled"),
        K::WritesUnavailable => new_indicator(ColorRole::Lag, glyphs::HALTED, "no writes"),
        K::Truncated => new_indicator(ColorRole::Lag, glyphs::CUT, "truncated"),
        K::RecordsLost => new_indicator(ColorRole::Dead, glyphs::ATTENTION, "records lost"),
        K::RuleBroken => new_indicator(ColorRole::Dead, glyphs::ATTENTION, "rule broken"),
        K::TopicChanged => new_indicator(ColorRole::Dim, glyphs::TOPIC, "topic"),
        K::ConfigChanged => new_indicator(ColorRole::Dim, glyphs::TOPIC, "setting"),
        K::Throttled => new_indicator(ColorRole::Lag, glyphs::SLOW, "throttled"),
        K::Clock => new_indicator(ColorRole::Lag, glyphs::HALTED, "clock"),
        K::KafkaDiffers => new_indicator(ColorRole::Lag, glyphs::ATTENTION, "Kafka differs"),
        K::Access => new_indicator(ColorRole::Dead, glyphs::ATTENTION, "access"),
        K::Mark => new_indicator(ColorRole::Focus, glyphs::SELECTED, "mark"),
    }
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
