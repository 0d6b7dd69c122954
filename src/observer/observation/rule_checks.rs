//! Checks the rules of replication against the brokers' reports.
//!
//! Invariant: after a gap in the reports the result is “unknown since then”, never “all hold”. A rule that was broken
//! stays broken.

use super::{HostEventDescription, Observer};
use crate::rules::InvariantViolation;
use kafkarium_view::{InvariantVerdict, ObservedInvariantViolation, TimelineEventKind};

impl Observer {
    /// Events are missing: from here on, losses and violations may have gone unseen.
    pub fn record_event_gap(&mut self) {
        if self.unknown_since_ms.is_some() {
            return;
        }
        self.unknown_since_ms = Some(self.time.at_ms);
        self.record_host_event(HostEventDescription {
            kind: TimelineEventKind::Clock,
            text: "events were missed: what is said of records and rules is unknown from here".to_owned(),
            broker: None,
            cause: None,
            is_ongoing: false,
        });
    }

    /// Stores the result of a rule. Only the first violation counts: most of the others follow from it.
    pub fn record_invariant_result(&mut self, result: Result<(), InvariantViolation>) {
        let Err(InvariantViolation { rule, what: description }) = result else { return };
        if self.broken.is_some() {
            return;
        }
        let event = self.record_host_event(HostEventDescription {
            kind: TimelineEventKind::RuleBroken,
            text: format!("{rule} is broken: {description}"),
            broker: None,
            cause: None,
            is_ongoing: false,
        });
        self.broken = Some((event, ObservedInvariantViolation { rule, what: description, at_ms: self.time.at_ms }));
    }

    /// The result of the rules.
    pub(super) fn invariant_verdict(&self) -> InvariantVerdict {
        InvariantVerdict {
            broken: self.broken.as_ref().map(|(_, broken)| broken.clone()),
            unknown_since_ms: self.unknown_since_ms,
        }
    }
}
