//! Applies the host's changes of brokers, and derives the states of brokers, controller and
//! partitions from them.

use super::super::describe::describe_process_state;
use super::super::event_ring::{EventDetail, NewClusterEvent};
use super::super::partitions::write_obstacle::is_down;
use super::super::{DiskUsage, Observer};
use kafkarium_engine::observe::CausalEventId;
use kafkarium_faults::FaultCategory;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{BrokerState, TimelineEventKind};

impl Observer {
    /// Adds a broker. It is down until its host reports otherwise.
    pub fn add_broker(&mut self, broker: BrokerId, port: u16) {
        self.brokers.add(broker, port, self.timeline.now_ms());
        self.apply_liveness_to_partitions();
    }

    /// Removes a broker permanently.
    pub fn remove_broker(&mut self, broker: BrokerId) {
        self.brokers.remove(broker, &mut self.timeline);
        self.apply_liveness_to_partitions();
    }

    /// Sets the size of a broker's store.
    pub fn set_disk_usage(&mut self, broker: BrokerId, disk: DiskUsage) {
        if self.brokers.set_disk_usage(broker, disk) {
            self.changes.record_state_change();
        }
    }

    /// Records that a broker that is down has got an empty disk.
    pub fn record_disk_replacement(&mut self, broker: BrokerId) -> CausalEventId {
        self.brokers.record_disk_replacement(broker, self.timeline.now_ms());
        self.clear_replicas(broker);

        let text = format!("broker {broker}'s disk replaced");
        self.record_fault_event(FaultCategory::DiskFault, text, &[broker], Vec::new())
    }

    /// The host changed the state of a broker's process, or the process ended by itself. The
    /// returned id is the cause in the broker's steps and messages that follow.
    pub fn set_broker_state(
        &mut self,
        id: BrokerId,
        state: BrokerState,
        cause: Option<CausalEventId>,
    ) -> CausalEventId {
        let at_ms = self.timeline.now_ms();
        let events = self.timeline.events_mut();
        let event = events.allocate_host_event_id();

        // A `suspend` can reach a hosted process while it ends.
        let is_too_late = state == BrokerState::Suspended
            && !self.host.is_attached()
            && self.brokers.get(id).is_some_and(|broker| broker.host_state.is_dead());
        if is_too_late {
            return event;
        }

        let Some(broker) = self.brokers.get(id).filter(|broker| {
            broker.host_state != state
                || broker.state_event.is_none()
                || broker.has_unreported_death()
        }) else {
            // It is not new, or the broker is not known. Other events can still name this one as
            // their cause.
            events.link_cause(event, cause);
            return event;
        };

        let name = broker.name();
        let description = match (&broker.host_state, &state) {
            (BrokerState::Suspended, BrokerState::Running) => {
                Some((TimelineEventKind::Resumed, format!("{name} resumed")))
            }
            _ if broker.is_mere_silence(&state) => {
                Some((TimelineEventKind::BrokerSilent, format!("{name} {}", state.description())))
            }
            (_, BrokerState::Silent { .. })
                if broker.has_unreported_death() && !self.brokers.refusing().contains(&id) =>
            {
                let text = format!("{name} does not answer, and the cluster no longer lists it");
                Some((TimelineEventKind::BrokerDied, text))
            }
            _ => describe_process_state(name, &state),
        };
        // Without another cause, the end of a start, stop or suspension is caused by its beginning.
        let previous_event = broker.state_event;
        let completes_previous = matches!(state, BrokerState::Running | BrokerState::Stopped)
            || broker.has_unreported_death();
        let has_ended = state.is_dead() && !broker.is_mere_silence(&state);
        let cause = if completes_previous { cause.or(previous_event) } else { cause };

        // The event of the last broker of a rack names the rack.
        let goes_down = (has_ended || state == BrokerState::Suspended)
            && (!is_down(broker.availability()) || broker.has_unreported_death());
        let racks = self.brokers.down_racks(self.metadata.image(), Some(id));
        let description = match racks.iter().find(|rack| goes_down && rack.brokers.contains(&id)) {
            Some(rack) => description.map(|(kind, text)| (kind, rack.event_text(&text))),
            None => description,
        };

        self.brokers.set_process_state(
            id,
            state.clone(),
            description.is_some().then_some(event),
            events.since_ms,
            at_ms,
        );
        if has_ended {
            self.controller.history_mut().end_term(id, at_ms);
        }

        match description {
            Some((kind, text)) => {
                if let Some(previous_event) = previous_event {
                    events.end_for_event(previous_event, at_ms);
                }
                let is_ongoing = state.is_dead()
                    || matches!(state, BrokerState::Suspended | BrokerState::Starting);
                let entry = events.add_or_merge(NewClusterEvent {
                    event,
                    cause,
                    at_ms,
                    kind,
                    text,
                    broker: Some(id),
                    partition: None,
                    is_ongoing,
                });
                events.set_detail(entry, EventDetail::of_process_state(&state));
            }
            // The process is up, but the start lasts until the controller unfences the broker.
            None => events.link_cause(event, cause),
        }

        if state == BrokerState::Starting {
            self.reset_replica_roles(id);

            // An attached cluster has no event that says when the groups are loaded.
            if !self.host.is_attached() {
                self.coordinators.on_broker_start(id);
            }
        }
        self.refresh_brokers();
        event
    }

    /// Updates the brokers' states, the controller and what depends on them.
    pub(in crate::observation) fn refresh_brokers(&mut self) {
        if self.brokers.update_states(
            self.metadata.image(),
            &self.partitions,
            &mut self.timeline,
            self.host.is_attached(),
        ) {
            self.changes.record_state_change();
        }
        // The availability of a broker that stops can change without its state.
        self.apply_liveness_to_partitions();

        let leader = self.brokers.quorum_leader();
        self.controller.set_active(
            leader,
            self.host.is_attached(),
            &mut self.timeline,
            &mut self.changes,
        );
        self.revert_uncommitted_elections();
    }
}
