//! The clients of a simulated cluster: they create topics, write records at a steady rate, and read everything. Each wraps one of the machines of
//! `client/`, which a live host drives over TCP.
//!
//! Invariants: every record has a ledger tag and a unique value. Only guaranteed records are tracked (`acks=all` with an idempotent producer). The
//! number of records in flight is bounded. A client is done when its time is over and all its requests have ended.
//!
//! Not here: connections (`connections`), the path of a message (`world/clients`), and the rules for guarantees (`check`).

mod commanded;
pub mod connections;
mod membership;
mod operating;
mod processing;
mod producing;
mod reading;
mod share_reading;
mod staging;
mod topics;
mod transferring;

pub use commanded::{Commanded, OnceWriter};
pub use membership::{Belief, KnownOffset, Life, Membership, Sharing};
pub use operating::{Duties, Operating};
pub use processing::Done;
pub use producing::{Acked, Load, Producing};
pub use reading::{Piece, Reading, Scope};
pub use share_reading::{ShareLife, ShareReading};
pub use staging::Staging;
pub use topics::{NewTopic, Topics};
pub use transferring::{Leg, Transferring, Transfers};

use crate::client::Machine;
use crate::cluster::hosts::sim::clients::connections::Dialer;
use crate::common::picture::ledger::Ledger;
use crate::engine::time::{Instant, WallTime};
use crate::protocol::ids::BrokerId;
use std::time::Duration;

/// The group of `Staging`: its offsets are committed and deleted at random, and only have to match the log.
pub const LOOSE_GROUP: &str = "loose";

/// The group of the members that a seed draws: its offsets are never reset.
pub const READERS_GROUP: &str = "readers";

/// A client's id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ClientId(pub u32);

/// What a client does.
#[derive(Debug, Clone)]
pub enum Role {
    /// Creates topics.
    Topics(Box<Topics>),
    /// Writes.
    Producing(Box<Producing>),
    /// Writes in transactions.
    Transferring(Box<Transferring>),
    Reading(Box<Reading>),
    /// Was started by a command.
    Commanded(Commanded),
    /// Reads as a member of a group.
    Membership(Box<Membership>),
    /// Reads as a member of a share group.
    ShareReading(Box<ShareReading>),
    /// Commits offsets at random.
    Staging(Box<Staging>),
    /// Moves partitions, and deletes records and topics.
    Operating(Box<Operating>),
}

/// What a client knows of the simulated cluster at its turn.
pub struct Around<'a> {
    /// The virtual time.
    pub now: Instant,
    /// Wall time, for timestamps.
    pub wall: WallTime,
    /// Whether no client writes any more.
    pub is_quiet: bool,
    /// Whether only clients write that process the records of others.
    pub is_source_quiet: bool,
    /// Where it reports acknowledged and read records.
    pub ledger: &'a mut Ledger,
}

/// See the module.
#[derive(Debug, Clone)]
pub struct Client {
    id: ClientId,
    pub role: Role,
    /// Its connections.
    pub dialer: Dialer,
    /// Its process is paused; what arrives waits.
    pub is_paused: bool,
    /// The extra delay of all messages between it and the brokers.
    pub delay: Duration,
    /// It receives no responses, and repeats its requests.
    pub is_deaf: bool,
    pub(super) planned_wake: Option<Instant>,
}

impl Client {
    /// A client that has done nothing yet and knows some brokers.
    pub fn new(id: ClientId, role: Role, bootstrap: Vec<BrokerId>) -> Client {
        Client {
            id,
            role,
            dialer: Dialer::new(bootstrap),
            is_paused: false,
            delay: Duration::ZERO,
            is_deaf: false,
            planned_wake: None,
        }
    }

    pub fn id(&self) -> ClientId {
        self.id
    }

    /// Its client id; clients that a seed draws have none.
    pub fn client_id(&self) -> Option<&str> {
        if let Role::Commanded(commanded) = &self.role { Some(commanded.client_id()) } else { None }
    }

    /// The client of a command, if it is one.
    pub fn commanded(&self) -> Option<&Commanded> {
        if let Role::Commanded(commanded) = &self.role { Some(commanded) } else { None }
    }

    /// The same, to be changed.
    pub fn commanded_mut(&mut self) -> Option<&mut Commanded> {
        if let Role::Commanded(commanded) = &mut self.role { Some(commanded) } else { None }
    }

    /// The producer, if it is one.
    pub fn producing(&self) -> Option<&Producing> {
        match &self.role {
            Role::Producing(producing) => Some(producing),
            _ => None,
        }
    }

    /// The operator, if it is one.
    pub fn operating(&self) -> Option<&Operating> {
        match &self.role {
            Role::Operating(operating) => Some(operating),
            _ => None,
        }
    }

    /// The member of a group, if it is one.
    pub fn membership(&self) -> Option<&Membership> {
        match &self.role {
            Role::Membership(membership) => Some(membership),
            _ => None,
        }
    }

    /// The member of a group, if it is one, to change it.
    pub fn membership_mut(&mut self) -> Option<&mut Membership> {
        match &mut self.role {
            Role::Membership(membership) => Some(membership),
            _ => None,
        }
    }

    /// The member of a share group, if it is one.
    pub fn share_reading(&self) -> Option<&ShareReading> {
        match &self.role {
            Role::ShareReading(reading) => Some(reading),
            _ => None,
        }
    }

    /// Whether it is a member of a group and does not have to leave for good.
    pub fn stays_in_group(&self) -> bool {
        match &self.role {
            Role::Membership(membership) => !membership.is_retired(),
            Role::ShareReading(reading) => !reading.is_retired(),
            _ => false,
        }
    }

    /// Makes it leave its group for good, if it is in one.
    pub fn retire(&mut self) {
        match &mut self.role {
            Role::Membership(membership) => membership.retire(),
            Role::ShareReading(reading) => reading.retire(),
            _ => {}
        }
    }

    /// Whether it processes the records of others.
    pub fn processes(&self) -> bool {
        self.membership().is_some_and(Membership::processes)
    }

    /// Whether a call is its second machine's, which has connections of its own.
    pub(super) fn is_second(&self, call: u64) -> bool {
        self.processes() && Membership::is_second(call)
    }

    /// How long it stalls from now on, if it has just decided to.
    pub(super) fn take_stall(&mut self) -> Option<Duration> {
        match &mut self.role {
            Role::Membership(membership) => membership.take_stall(),
            _ => None,
        }
    }

    /// Whether it writes nothing any more, if it ever did.
    pub fn is_quiet(&self, now: Instant) -> bool {
        match &self.role {
            Role::Topics(_) | Role::Reading(_) | Role::ShareReading(_) | Role::Commanded(_) | Role::Operating(_) => {
                true
            }
            Role::Producing(_) | Role::Transferring(_) | Role::Staging(_) => self.is_done(now),
            Role::Membership(membership) => {
                !membership.processes() || (membership.is_retired() && membership.is_done(now))
            }
        }
    }

    /// A response that no correct cluster returns.
    pub fn violation(&self) -> Option<String> {
        match &self.role {
            Role::Topics(_) | Role::Staging(_) | Role::Commanded(_) | Role::Operating(_) => None,
            Role::Producing(producing) => producing.violation.clone(),
            Role::Transferring(transferring) => transferring.violation(),
            Role::Reading(reading) => reading.violation.clone(),
            Role::Membership(membership) => membership.violation.clone(),
            Role::ShareReading(reading) => reading.violation.clone(),
        }
    }

    /// Ends its time: from now on it only finishes its work.
    pub fn end(&mut self, now: Instant) {
        match &mut self.role {
            Role::Topics(_) | Role::Commanded(_) => {}
            Role::Producing(producing) => producing.load.until = producing.load.until.min(now),
            Role::Transferring(transferring) => {
                transferring.transfers.until = transferring.transfers.until.min(now);
            }
            Role::Reading(reading) => reading.until = reading.until.min(now),
            Role::Staging(staging) => staging.until = staging.until.min(now),
            Role::Operating(operating) => operating.duties.until = operating.duties.until.min(now),
            Role::Membership(membership) => membership.life.until = membership.life.until.min(now),
            Role::ShareReading(reading) => reading.life.until = reading.life.until.min(now),
        }
    }

    /// What it still has to do; `None` when it is done.
    pub fn what_is_missing(&self, now: Instant) -> Option<String> {
        match &self.role {
            Role::Topics(topics) => (!topics.is_done).then(|| "topics to make".to_owned()),
            Role::Producing(producing) => {
                (!producing.is_done(now)).then(|| format!("{} unacknowledged records", producing.unfinished()))
            }
            Role::Transferring(transferring) => {
                (!transferring.is_done(now)).then(|| "a transaction under way".to_owned())
            }
            Role::Reading(reading) => (!reading.is_done).then(|| "records to read".to_owned()),
            // The command that started it ends it.
            Role::Commanded(_) => None,
            Role::Membership(membership) => membership.what_is_missing(now),
            Role::ShareReading(reading) => reading.what_is_missing(now),
            Role::Staging(staging) => (!staging.is_done(now)).then(|| "a commit under way".to_owned()),
            Role::Operating(operating) => operating.what_is_missing(),
        }
    }

    /// Whether it has nothing more to do.
    pub fn is_done(&self, now: Instant) -> bool {
        match &self.role {
            Role::Topics(topics) => topics.is_done,
            Role::Producing(producing) => producing.is_done(now),
            Role::Transferring(transferring) => transferring.is_done(now),
            Role::Reading(reading) => reading.is_done,
            Role::Commanded(commanded) => commanded.is_done(now),
            Role::Membership(membership) => membership.is_done(now),
            Role::ShareReading(reading) => reading.what_is_missing(now).is_none(),
            Role::Staging(staging) => staging.is_done(now),
            Role::Operating(operating) => operating.is_done(),
        }
    }

    /// Its state machine; `None` outside its time.
    pub(super) fn machine(&mut self, now: Instant) -> Option<&mut dyn Machine> {
        match &mut self.role {
            Role::Topics(topics) => Some(&mut topics.machine),
            Role::Producing(producing) => Some(&mut producing.machine),
            Role::Transferring(transferring) => Some(&mut transferring.machine),
            Role::Reading(reading) => {
                (now >= reading.begins_at && !reading.is_done).then_some(&mut reading.machine as &mut dyn Machine)
            }
            Role::Commanded(commanded) => commanded.machine(now),
            Role::Membership(membership) => membership.machine(),
            Role::ShareReading(reading) => reading.machine(),
            Role::Staging(staging) => Some(staging.as_mut()),
            Role::Operating(operating) => Some(operating.as_mut()),
        }
    }

    /// Before its machine's turn.
    pub(super) fn prepare(&mut self, around: &Around) {
        match &mut self.role {
            Role::Topics(topics) => topics.prepare(around.now),
            Role::Producing(producing) => {
                producing.prepare(around.now, around.wall, self.dialer.next_deadline().is_some())
            }
            Role::Transferring(transferring) => transferring.prepare(around.now, around.wall),
            Role::Reading(_) => {}
            Role::Commanded(commanded) => commanded.prepare(around),
            Role::Membership(membership) => membership.prepare(around),
            Role::ShareReading(reading) => reading.prepare(around.now),
            Role::Staging(staging) => staging.prepare(around.now),
            Role::Operating(operating) => operating.prepare(around.now),
        }
    }

    /// After its machine's turn; `note` takes lines for the trace.
    pub(super) fn harvest(&mut self, around: &mut Around, note: &mut dyn FnMut(std::fmt::Arguments)) {
        match &mut self.role {
            Role::Topics(topics) => topics.harvest(around.now),
            Role::Producing(producing) => producing.harvest(around.ledger, note),
            Role::Transferring(transferring) => transferring.harvest(around.now, note),
            Role::Reading(reading) => reading.harvest(around, note),
            Role::Commanded(commanded) => commanded.harvest(around, note),
            Role::Membership(membership) => membership.harvest(around, note),
            Role::ShareReading(reading) => reading.harvest(around, note),
            Role::Staging(_) => {}
            Role::Operating(operating) => operating.harvest(around.now, note),
        }
    }

    /// When it needs its next turn.
    pub(super) fn next_at(&self) -> Option<Instant> {
        match &self.role {
            Role::Topics(topics) => topics.next_at(),
            Role::Producing(producing) => producing.next_at(),
            Role::Transferring(transferring) => transferring.next_at(),
            Role::Reading(reading) => reading.next_at(),
            Role::Commanded(commanded) => commanded.next_at(),
            Role::Membership(membership) => membership.next_at(),
            Role::ShareReading(reading) => reading.next_at(),
            Role::Staging(staging) => staging.next_at(),
            Role::Operating(operating) => operating.next_at(),
        }
    }
}
