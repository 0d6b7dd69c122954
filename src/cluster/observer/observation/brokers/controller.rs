//! The active controller, as brokers report it, and the times without one.
//!
//! Not here: the details of the quorum (`quorum_view`).

use super::super::changes::ChangeTracker;
use super::super::timeline::{HostEventDescription, ObservedTimeline};
use super::quorum::ObservedQuorumHistory;
use kafkarium_engine::observe::CausalEventId;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{CommitStall, TimelineEventKind};

/// The leader of the metadata quorum, and the quorum's history.
#[derive(Debug, Clone, Default)]
pub(crate) struct ObservedController {
    active: Option<BrokerId>,
    missing_since_ms: Option<u64>,
    lost_event: Option<CausalEventId>,
    history: ObservedQuorumHistory,
}

impl ObservedController {
    /// A cluster that starts has no controller yet. Whether an attached one has is unknown until a
    /// broker reports it.
    pub(crate) fn new(is_attached: bool) -> ObservedController {
        ObservedController {
            missing_since_ms: (!is_attached).then_some(0),
            ..ObservedController::default()
        }
    }

    /// From the fields of a recording.
    pub(crate) fn restore(
        active: Option<BrokerId>,
        missing_since_ms: Option<u64>,
        lost_event: Option<CausalEventId>,
        history: ObservedQuorumHistory,
    ) -> ObservedController {
        ObservedController { active, missing_since_ms, lost_event, history }
    }

    /// The active controller that can be reached.
    pub(crate) fn active(&self) -> Option<BrokerId> {
        self.active
    }

    /// Since when the quorum is known to have no leader.
    pub(crate) fn missing_since_ms(&self) -> Option<u64> {
        self.missing_since_ms
    }

    /// The event that there is no controller, while there is none.
    pub(crate) fn lost_event(&self) -> Option<CausalEventId> {
        self.lost_event
    }

    pub(crate) fn history(&self) -> &ObservedQuorumHistory {
        &self.history
    }

    pub(crate) fn history_mut(&mut self) -> &mut ObservedQuorumHistory {
        &mut self.history
    }

    /// Whether the time of a fencing can be predicted. An attached cluster does not report when
    /// heartbeats arrived.
    pub(crate) fn can_predict_fencing(&self, is_attached: bool) -> bool {
        self.active.is_some() && !is_attached && self.commit_stall(is_attached).is_none()
    }

    /// The active controller, if it cannot commit. An attached console has no report of it that is
    /// known to be current.
    pub(crate) fn commit_stall(&self, is_attached: bool) -> Option<CommitStall> {
        if is_attached {
            return None;
        }
        let controller = self.active?;
        Some(CommitStall {
            controller,
            since_ms: self.history.commit_stalled_since_ms(controller)?,
        })
    }

    /// Sets the node that leads the quorum by its own report.
    pub(crate) fn set_active(
        &mut self,
        leader: Option<BrokerId>,
        is_attached: bool,
        timeline: &mut ObservedTimeline,
        changes: &mut ChangeTracker,
    ) {
        if leader == self.active {
            return;
        }

        changes.record_state_change();
        let before = std::mem::replace(&mut self.active, leader);
        if leader.is_some() {
            self.record_present(timeline);
        } else if !is_attached {
            // A controller that does not answer an attached console may still lead the quorum.
            self.record_missing(before, timeline, changes);
        }
    }

    /// The quorum has no leader. `before` was the last one, if that is known.
    pub(crate) fn record_missing(
        &mut self,
        before: Option<BrokerId>,
        timeline: &mut ObservedTimeline,
        changes: &mut ChangeTracker,
    ) {
        if self.missing_since_ms.is_some() {
            return;
        }
        self.missing_since_ms = Some(timeline.now_ms());
        changes.record_state_change();

        let Some(before) = before else { return };
        let cause = timeline.events().ongoing_outage_of(before).map(|event| event.event);
        self.lost_event = Some(timeline.record_host_event(HostEventDescription {
            kind: TimelineEventKind::ControllerLost,
            text: format!("no controller: {before} no longer leads"),
            broker: Some(before),
            cause,
            is_ongoing: true,
        }));
    }

    /// There is a controller, even if it is not known which node it is.
    pub(crate) fn record_present(&mut self, timeline: &mut ObservedTimeline) {
        self.missing_since_ms = None;
        if let Some(event) = self.lost_event.take() {
            timeline.end_event(event);
        }
    }
}
