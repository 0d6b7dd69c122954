//! Checks the rules of replication against the brokers' reports.
//!
//! Invariant: after a gap in the reports the result is “unknown since then”, never “all hold”. A
//! rule that was broken stays broken.

use super::timeline::{HostEventDescription, ObservedTimeline};
use crate::rules::{InvariantViolation, ObservedInvariantCheckers};
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::observe::{BrokerEvent, BrokerSnapshot, CausalEventId};
use kafkarium_view::{InvariantVerdict, ObservedInvariantViolation, TimelineEventKind};

/// The checkers of the rules, and their result so far.
#[derive(Debug, Clone, Default)]
pub(crate) struct RuleChecks {
    checkers: ObservedInvariantCheckers,
    /// The first violation that was seen, and its event.
    broken: Option<(CausalEventId, ObservedInvariantViolation)>,
    unknown_since_ms: Option<u64>,
}

impl RuleChecks {
    /// From the fields of a recording.
    pub(crate) fn restore(
        broken: Option<(CausalEventId, ObservedInvariantViolation)>,
        unknown_since_ms: Option<u64>,
    ) -> RuleChecks {
        RuleChecks { checkers: ObservedInvariantCheckers::default(), broken, unknown_since_ms }
    }

    /// A copy with only the result, because a recorded state checks nothing.
    pub(crate) fn clone_for_recording(&self) -> RuleChecks {
        RuleChecks::restore(self.broken.clone(), self.unknown_since_ms)
    }

    /// The event that reports the first violation.
    pub(crate) fn violation_event(&self) -> Option<CausalEventId> {
        self.broken.as_ref().map(|(event, _)| *event)
    }

    /// The time of the first gap in the events.
    pub(crate) fn unknown_since_ms(&self) -> Option<u64> {
        self.unknown_since_ms
    }

    pub(crate) fn verdict(&self) -> InvariantVerdict {
        InvariantVerdict {
            broken: self.broken.as_ref().map(|(_, violation)| violation.clone()),
            unknown_since_ms: self.unknown_since_ms,
        }
    }

    pub(crate) fn check_event(&mut self, event: &BrokerEvent, timeline: &mut ObservedTimeline) {
        let result = self.checkers.check_event(event);
        self.record_result(result, timeline);
    }

    pub(crate) fn check_snapshot(
        &mut self,
        snapshot: &BrokerSnapshot,
        timeline: &mut ObservedTimeline,
    ) {
        let result = self.checkers.check_snapshot(snapshot);
        self.record_result(result, timeline);
    }

    pub(crate) fn forget_deleted_topics(&mut self, image: &MetadataImage) {
        self.checkers.forget_deleted_topics(image);
    }

    /// Events are missing: from here on, losses and violations may have gone unseen.
    pub(crate) fn record_event_gap(&mut self, timeline: &mut ObservedTimeline) {
        if self.unknown_since_ms.is_some() {
            return;
        }

        self.unknown_since_ms = Some(timeline.now_ms());
        timeline.record_host_event(HostEventDescription {
            kind: TimelineEventKind::Clock,
            text: "events were missed: what is said of records and rules is unknown from here"
                .to_owned(),
            broker: None,
            cause: None,
            is_ongoing: false,
        });
    }

    /// Stores the result of a rule. Only the first violation counts: most of the others follow from
    /// it.
    pub(crate) fn record_result(
        &mut self,
        result: Result<(), InvariantViolation>,
        timeline: &mut ObservedTimeline,
    ) {
        let Err(InvariantViolation { rule, what }) = result else {
            return;
        };
        if self.broken.is_some() {
            return;
        }

        let event = timeline.record_host_event(HostEventDescription {
            kind: TimelineEventKind::RuleBroken,
            text: format!("{rule} is broken: {what}"),
            broker: None,
            cause: None,
            is_ongoing: false,
        });
        self.broken =
            Some((event, ObservedInvariantViolation { rule, what, at_ms: timeline.now_ms() }));
    }
}
