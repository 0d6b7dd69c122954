//! The events of all brokers and of the host in one order, each with its cause.
//!
//! Invariants: at most [`KEPT`] events are kept. The oldest are dropped first, and counted. The id of an event does not
//! change. Progress (appends, high watermarks) is in snapshots, not here.
//!
//! Not here: the format of events.

use crate::engine::observe::{Event, EventKind};
use crate::engine::time::Instant;
use crate::protocol::ids::BrokerId;
use crate::protocol::peer::EventId;
use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// How many facts are kept.
pub const KEPT: usize = 20_000;

/// How a broker ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Ended {
    /// Cleanly.
    Stopped,
    /// As `kill -9`.
    Killed,
    /// By the loss of power.
    PowerLost,
    /// On its own.
    Crashed {
        /// The failed assertion, or what the disk said.
        message: String,
    },
}

/// What a fault or intervention acts on, for its glyph and lane.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(missing_docs, reason = "the names say it")]
pub enum FaultSort {
    LinkCut,
    LinkSlow,
    LinkLossy,
    DiskSlow,
    DiskFault,
    Clock,
    Access,
}

/// What the host itself did or saw.
#[derive(Debug, Clone, PartialEq)]
#[expect(missing_docs, reason = "the fields are named for what they hold")]
pub enum HostFact {
    /// A broker's process starts.
    BrokerStarting { broker: BrokerId },
    /// A broker takes part.
    BrokerRunning { broker: BrokerId },
    /// A broker begins its controlled shutdown.
    BrokerStopping { broker: BrokerId },
    /// A broker's process has ended.
    BrokerEnded { broker: BrokerId, how: Ended },
    /// A broker is frozen.
    Suspended { broker: BrokerId },
    /// A suspended broker continues.
    Resumed { broker: BrokerId },
    /// A broker's disk was replaced by an empty one.
    Wiped { broker: BrokerId },
    /// A fault begins. `text` is its command; a link's fault has the brokers at both ends.
    FaultBegan { sort: FaultSort, text: String, brokers: Vec<BrokerId> },
    /// A fault has ended.
    FaultEnded { text: String, broker: Option<BrokerId> },
    /// The machine was stalled; the brokers' time was paused meanwhile.
    MachineStalled { by: Duration },
    /// Time is paused or resumed.
    Paused { is_paused: bool },
    /// Time has another speed.
    Speed { permille: u32 },
    /// A client was disconnected: its request is invalid, or the requested version cannot express the response.
    ClientRefused { peer: SocketAddr, reason: String },
    /// Something that the operator should know. `serve` also prints it to standard error.
    Warning { text: String },
}

#[derive(Debug, Clone, PartialEq)]
pub enum FactKind {
    /// An event of a broker.
    Broker(EventKind),
    /// An event of the host.
    Host(HostFact),
}

/// Something that has happened.
#[derive(Debug, Clone, PartialEq)]
pub struct Fact {
    /// Its place in the order, from 1.
    pub number: u64,
    /// Its id; the host's own have [`EventId::HOST`] as their broker.
    pub id: EventId,
    /// What caused it, if known.
    pub cause: Option<EventId>,
    /// When, in cluster time.
    pub at: Instant,
    pub kind: FactKind,
}

#[derive(Debug, Default)]
struct Kept {
    facts: VecDeque<Fact>,
    last_number: u64,
    /// Rises with every fact and every change that a caller may wait for.
    changes: u64,
}

/// See the module.
#[derive(Debug, Default)]
pub struct History {
    kept: Mutex<Kept>,
    changed: Condvar,
}

impl History {
    fn lock(&self) -> MutexGuard<'_, Kept> {
        self.kept.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds an event of a broker, unless it is progress. Returns whether it is a fact: then [`History::wake`] has to follow, once for many.
    #[must_use]
    pub fn add_event(&self, event: Event) -> bool {
        let is_fact = event.kind.is_fact();
        if is_fact {
            self.add(event.id, event.cause, event.at, FactKind::Broker(event.kind));
        }
        is_fact
    }

    /// Wakes callers that wait for changes.
    pub fn wake(&self) {
        self.changed.notify_all();
    }

    /// Adds an event of the host, with an id that the observer gave.
    pub fn add_host(&self, id: EventId, at: Instant, cause: Option<EventId>, fact: HostFact) {
        self.add(id, cause, at, FactKind::Host(fact));
        self.wake();
    }

    fn add(&self, id: EventId, cause: Option<EventId>, at: Instant, kind: FactKind) {
        let mut kept = self.lock();
        kept.last_number += 1;
        let number = kept.last_number;
        kept.facts.push_back(Fact { number, id, cause, at, kind });
        if kept.facts.len() > KEPT {
            kept.facts.pop_front();
        }
        kept.changes += 1;
    }

    /// Reports a change that is no fact, but that a caller may wait for.
    pub fn poke(&self) {
        self.lock().changes += 1;
        self.wake();
    }

    /// The number of changes, to be compared.
    pub fn changes(&self) -> u64 {
        self.lock().changes
    }

    /// Waits until something has changed since `seen`, or for `limit`. Returns the new number.
    pub fn wait(&self, seen: u64, limit: Duration) -> u64 {
        let kept = self.lock();
        let waited = self.changed.wait_timeout_while(kept, limit, |kept| kept.changes == seen);
        waited.unwrap_or_else(PoisonError::into_inner).0.changes
    }

    /// Facts after a number, oldest first, and whether some in between are no longer kept.
    pub fn after(&self, number: u64) -> (Vec<Fact>, bool) {
        let kept = self.lock();
        let first = kept.facts.front().map_or(number + 1, |fact| fact.number);
        let from = usize::try_from((number + 1).saturating_sub(first)).unwrap_or(usize::MAX);
        (kept.facts.iter().skip(from).cloned().collect(), first > number + 1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_no_longer_kept_is_said_so() {
        let history = History::default();
        for seq in 1..=3 {
            let id = EventId { broker: EventId::HOST, seq };
            history.add_host(id, Instant::ZERO, None, HostFact::Paused { is_paused: true });
        }
        let (facts, has_gap) = history.after(1);
        assert_eq!((facts.iter().map(|fact| fact.number).collect::<Vec<_>>(), has_gap), (vec![2, 3], false));
        for seq in 4..=3 + KEPT as u64 {
            let id = EventId { broker: EventId::HOST, seq };
            history.add_host(id, Instant::ZERO, None, HostFact::Paused { is_paused: false });
        }
        let (facts, has_gap) = history.after(1);
        assert!(has_gap && facts.len() == KEPT);
        assert_eq!(history.after(facts[KEPT - 1].number), (Vec::new(), false));
    }
}
