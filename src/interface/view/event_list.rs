//! The list of all events that the observer keeps, of which a view has a window.

use crate::search::matches_filter;
use crate::{TimelineEvent, TimelineEventKind};

/// Which events a view lists.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct EventListRequest {
    /// Words that an event has in its text, its kind or its broker; a leading `!` inverts.
    pub filter: String,
    /// The index of the first row, counted from the newest event.
    pub first_row: usize,
    pub row_count: usize,
    /// The id of the selected event.
    pub selected: Option<u64>,
    /// Leaves out the events that would give away the cause of an incident.
    pub conceals_causes: bool,
}

impl EventListRequest {
    /// Whether it lists an event. `texts` returns its text and the name of its broker.
    pub fn includes(&self, kind: TimelineEventKind, texts: impl FnOnce() -> [String; 2]) -> bool {
        if self.conceals_causes && kind.reveals_cause() {
            return false;
        }
        if self.filter.is_empty() {
            return true;
        }

        let [text, broker] = texts();
        matches_filter(&self.filter, &[&text, &broker, kind.label(), kind.name()])
    }
}

/// A window of the events up to the time of a view, the newest first.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct EventList {
    /// How many events match the filter.
    pub total: usize,
    /// The index of the first of the `rows` among those.
    pub first_row: usize,
    pub rows: Vec<TimelineEvent>,
    /// The selected event with its index, if it matches the filter.
    pub selected: Option<(usize, TimelineEvent)>,
    /// Older events are no longer kept.
    pub is_truncated: bool,
}

impl TimelineEventKind {
    /// A word or two for people.
    pub fn label(self) -> &'static str {
        use TimelineEventKind as Kind;
        match self {
            Kind::BrokerSilent => "silent",
            Kind::BrokerDied => "down",
            Kind::GroupRebalances => "rebalances",
            Kind::GroupStable => "stable",
            Kind::BrokerStopped => "stopped",
            Kind::BrokerStarting => "starting",
            Kind::BrokerUp => "up",
            Kind::Suspended => "suspended",
            Kind::Resumed => "resumed",
            Kind::Fenced => "fenced",
            Kind::LinkCut => "cut",
            Kind::LinkSlow => "slow link",
            Kind::LinkLossy => "lossy link",
            Kind::DiskSlow => "slow disk",
            Kind::DiskFault => "disk",
            Kind::Healed => "healed",
            Kind::LeaderElected => "new leaders",
            Kind::LeaderLost => "no leader",
            Kind::CandidateStands => "candidate",
            Kind::ControllerElected => "controller",
            Kind::ControllerLost => "no controller",
            Kind::IsrShrunk => "ISR shrank",
            Kind::IsrExpanded => "ISR grew",
            Kind::HighWatermarkStalled => "stalled",
            Kind::WritesUnavailable => "no writes",
            Kind::Truncated => "truncated",
            Kind::RecordsLost => "records lost",
            Kind::RuleBroken => "rule broken",
            Kind::TopicChanged => "topic",
            Kind::ConfigChanged => "setting",
            Kind::Throttled => "throttled",
            Kind::Clock => "clock",
            Kind::KafkaDiffers => "Kafka differs",
            Kind::Access => "access",
            Kind::Mark => "mark",
            Kind::RecordsDeleted => "deleted",
            Kind::ProblemBegan => "problem",
            Kind::ProblemEnded => "problem ended",
        }
    }
}
