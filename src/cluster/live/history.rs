//! The events of all brokers and of the host in one order, each with its cause.
//!
//! Invariants: at most [`EVENTS_MAX`] events are kept. The oldest are dropped first, and counted.
//! The id of an event does not change. Progress (appends, high watermarks) is in snapshots, not
//! here. The observer still gets up to [`OVERFLOW_MAX`] dropped events.
//!
//! Not here: the format of events.

use kafkarium_base::time::Instant;
use kafkarium_engine::committed_events::CommittedEventFilter;
use kafkarium_engine::observe::{BrokerEvent, EventKind};
use kafkarium_faults::{BrokerExit, FaultCategory, FaultId};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::peer::CausalEventId;
use kafkarium_storage::DiskShortage;
use kafkarium_view::event_buffer::{NumberedEvent, RecentEventBuffer};
use parking_lot::{Condvar, Mutex};
use std::collections::VecDeque;
use std::net::SocketAddr;
use std::time::Duration;

/// How many events are kept.
pub(crate) const EVENTS_MAX: usize = 20_000;
/// How many older events are kept until the observer has them. The creation of one large topic can
/// have more than [`EVENTS_MAX`].
const OVERFLOW_MAX: usize = 100_000;

/// How a broker ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BrokerExitReason {
    /// Cleanly.
    Stopped,
    /// As `kill -9`.
    Killed,
    /// By the loss of power.
    PowerLost,
    /// On its own.
    Crashed {
        /// The failed assertion, or the disk's error.
        message: String,
    },
}

impl BrokerExitReason {
    pub(super) fn to_exit(&self) -> BrokerExit {
        match self {
            BrokerExitReason::Stopped => BrokerExit::Stopped,
            BrokerExitReason::Killed => BrokerExit::Killed,
            BrokerExitReason::PowerLost => BrokerExit::PowerLost,
            BrokerExitReason::Crashed { .. } => BrokerExit::Crashed,
        }
    }
}

/// What the host itself did or saw.
#[derive(Debug, Clone, PartialEq)]
#[expect(missing_docs, reason = "the fields are named for what they hold")]
pub enum HostHistoryEvent {
    /// A broker's process starts.
    BrokerStarting { broker: BrokerId },
    /// A broker takes part.
    BrokerRunning { broker: BrokerId },
    /// A broker begins its controlled shutdown.
    BrokerStopping { broker: BrokerId },
    /// A broker's process has ended.
    BrokerEnded { broker: BrokerId, reason: BrokerExitReason },
    /// A broker is frozen.
    Suspended { broker: BrokerId },
    /// A suspended broker continues.
    Resumed { broker: BrokerId },
    /// A broker's disk was replaced by an empty one.
    Wiped { broker: BrokerId },
    /// A broker refuses Produce requests, because its real disk has only the reserve left.
    DiskFull { broker: BrokerId, shortage: DiskShortage },
    /// It accepts them again.
    DiskHasSpace { broker: BrokerId },
    /// A fault begins. `text` is its command; a link's fault has the brokers at both ends.
    FaultBegan { category: FaultCategory, text: String, brokers: Vec<BrokerId>, ids: Vec<FaultId> },
    /// A fault has ended.
    FaultEnded { text: String, broker: Option<BrokerId> },
    /// The machine was stalled; the brokers' time was paused meanwhile.
    MachineStalled { by: Duration },
    /// A broker has not returned to its timers in `count` periods with a total of `duration`. The
    /// clock has waited for it, within its limits.
    BrokerBusy { broker: BrokerId, duration: Duration, count: u32 },
    /// Time is paused or resumed.
    Paused { is_paused: bool },
    /// Time has another speed.
    Speed { permille: u32 },
    /// A client was disconnected: its request is invalid, or the requested version cannot express
    /// the response.
    ClientRefused { peer: SocketAddr, reason: String },
    /// Something that the operator should know. `serve` also prints it to standard error.
    Warning { text: String },
    /// Something that was done to a client.
    Note { text: String },
}

/// What a [`ClusterEvent`] reports.
#[derive(Debug, Clone, PartialEq)]
pub enum BrokerOrHostEvent {
    /// An event of a broker.
    Broker(EventKind),
    /// An event of the host.
    Host(HostHistoryEvent),
}

impl HostHistoryEvent {
    /// Whether it changes the cluster, and is more than a report.
    pub(crate) fn is_intervention(&self) -> bool {
        !matches!(
            self,
            HostHistoryEvent::MachineStalled { .. }
                | HostHistoryEvent::BrokerBusy { .. }
                | HostHistoryEvent::ClientRefused { .. }
                | HostHistoryEvent::Note { .. }
                | HostHistoryEvent::Warning { .. }
        )
    }
}

/// An event of a broker or of the host, with its id, cause and time.
#[derive(Debug, Clone, PartialEq)]
pub struct ClusterEvent {
    /// Its place in the order, from 1.
    pub number: u64,
    /// Its id; the host's own have [`CausalEventId::HOST`] as their broker.
    pub id: CausalEventId,
    /// What caused it, if known.
    pub cause: Option<CausalEventId>,
    /// When, in cluster time.
    pub at: Instant,
    pub kind: BrokerOrHostEvent,
}

impl NumberedEvent for ClusterEvent {
    fn number(&self) -> u64 {
        self.number
    }
}

#[derive(Debug, Default)]
struct KeptEvents {
    recent: RecentEventBuffer<ClusterEvent, EVENTS_MAX>,
    /// The events right before those, as far as the observer lacks them.
    overflow: VecDeque<ClusterEvent>,
    /// The number of the last event that the observer has.
    last_observed: u64,
}

impl KeptEvents {
    fn last_number(&self) -> u64 {
        self.recent.last_number()
    }

    fn push(&mut self, event: ClusterEvent) {
        let dropped = self.recent.push(event);
        self.overflow.extend(dropped.filter(|dropped| dropped.number > self.last_observed));
        if self.overflow.len() > OVERFLOW_MAX {
            self.overflow.pop_front();
        }
    }
}

#[derive(Debug, Default)]
struct LiveEventHistoryState {
    events: KeptEvents,
    committed: CommittedEventFilter,
    /// Rises with every event and every change that a caller may wait for.
    version: u64,
}

/// The recent events of all brokers and of the host, in one order.
#[derive(Debug, Default)]
pub(crate) struct LiveClusterEventHistory {
    buffer: Mutex<LiveEventHistoryState>,
    changed: Condvar,
}

impl LiveClusterEventHistory {
    /// Adds an event of a broker, unless it is progress or a decision that is not committed yet.
    /// Returns whether an event was added: then [`LiveClusterEventHistory::notify_waiters`] has to
    /// follow, once for many.
    #[must_use]
    pub(crate) fn add_broker_event(&self, event: BrokerEvent) -> bool {
        // Every write reports these, so they take no lock.
        if matches!(event.kind, EventKind::Appended { .. } | EventKind::HighWatermark { .. }) {
            return false;
        }

        let mut state = self.buffer.lock();
        let LiveEventHistoryState { events, committed, version } = &mut *state;
        let version_before = *version;
        committed.accept(event, |BrokerEvent { id, cause, at, kind }| {
            let number = events.last_number() + 1;
            events.push(ClusterEvent {
                number,
                id,
                cause,
                at,
                kind: BrokerOrHostEvent::Broker(kind),
            });
            *version += 1;
        });
        *version != version_before
    }

    /// Wakes callers that wait for changes.
    pub(crate) fn notify_waiters(&self) {
        self.changed.notify_all();
    }

    /// Adds an event of the host, with an id that the observer gave.
    pub(crate) fn add_host_event(
        &self,
        id: CausalEventId,
        at: Instant,
        cause: Option<CausalEventId>,
        event: HostHistoryEvent,
    ) {
        let mut state = self.buffer.lock();
        let number = state.events.last_number() + 1;
        state.events.push(ClusterEvent {
            number,
            id,
            cause,
            at,
            kind: BrokerOrHostEvent::Host(event),
        });
        state.version += 1;
        drop(state);

        self.notify_waiters();
    }

    /// Reports a change that is no event, but that a caller may wait for.
    pub(crate) fn mark_changed(&self) {
        self.buffer.lock().version += 1;
        self.notify_waiters();
    }

    /// The number of changes, to be compared.
    pub(crate) fn change_count(&self) -> u64 {
        self.buffer.lock().version
    }

    /// Waits until something has changed since `last_version`, or for `limit`. Returns the new
    /// number.
    pub(crate) fn wait_for_change(&self, last_version: u64, limit: Duration) -> u64 {
        let mut buffer = self.buffer.lock();
        self.changed.wait_while_for(&mut buffer, |buffer| buffer.version == last_version, limit);
        buffer.version
    }

    /// Events after a number, oldest first, and whether some in between are no longer kept.
    pub(crate) fn events_after(&self, number: u64) -> (Vec<ClusterEvent>, bool) {
        let buffer = self.buffer.lock();
        let events = buffer.events.recent.events_after(number).cloned().collect();
        let has_gap = buffer.events.recent.missed_count_after(number) > 0;
        (events, has_gap)
    }

    /// The same for the events that the observer lacks.
    pub(crate) fn unobserved_events(&self) -> (Vec<ClusterEvent>, bool) {
        let KeptEvents { recent, overflow, last_observed } = &self.buffer.lock().events;
        let events: Vec<ClusterEvent> =
            overflow.iter().chain(recent.events_after(*last_observed)).cloned().collect();
        let has_gap = events.first().is_some_and(|first| first.number > last_observed + 1);
        (events, has_gap)
    }

    pub(crate) fn unobserved_count(&self) -> u64 {
        let events = &self.buffer.lock().events;
        events.last_number() - events.last_observed
    }

    /// Notes that the observer has the events up to this number.
    pub(crate) fn mark_observed(&self, number: u64) {
        let events = &mut self.buffer.lock().events;
        events.last_observed = number;
        events.overflow.retain(|event| event.number > number);
        events.overflow.shrink_to_fit();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_observer_gets_dropped_events_up_to_a_limit() {
        let history = LiveClusterEventHistory::default();
        let unobserved_after = |count| {
            for _ in 0..count {
                let id = CausalEventId { broker: CausalEventId::HOST, seq: 1 };
                let event = HostHistoryEvent::Paused { is_paused: true };
                history.add_host_event(id, Instant::ZERO, None, event);
            }
            let (events, has_gap) = history.unobserved_events();
            (events.len(), has_gap)
        };

        let limit = EVENTS_MAX + OVERFLOW_MAX;
        assert_eq!(unobserved_after(limit), (limit, false));
        assert_eq!(unobserved_after(1), (limit, true));
        history.mark_observed(limit as u64);
        assert_eq!(unobserved_after(1), (2, false));
    }

    #[test]
    fn dropped_events_are_reported_as_a_gap() {
        let history = LiveClusterEventHistory::default();
        for seq in 1..=3 {
            let id = CausalEventId { broker: CausalEventId::HOST, seq };
            history.add_host_event(
                id,
                Instant::ZERO,
                None,
                HostHistoryEvent::Paused { is_paused: true },
            );
        }
        let (events, has_gap) = history.events_after(1);
        assert_eq!(
            (events.iter().map(|event| event.number).collect::<Vec<_>>(), has_gap),
            (vec![2, 3], false)
        );
        for seq in 4..=3 + EVENTS_MAX as u64 {
            let id = CausalEventId { broker: CausalEventId::HOST, seq };
            history.add_host_event(
                id,
                Instant::ZERO,
                None,
                HostHistoryEvent::Paused { is_paused: false },
            );
        }
        let (events, has_gap) = history.events_after(1);
        assert!(has_gap && events.len() == EVENTS_MAX);
        assert_eq!(history.events_after(events[EVENTS_MAX - 1].number), (Vec::new(), false));
    }
}
