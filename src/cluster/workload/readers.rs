//! Background consumers: one that reads the records of loads for the ledger, and group members.
//!
//! Invariants: a record counts as processed when a member returns it. A member with a rate limit neither reads nor
//! commits more.
//!
//! Not here: the runtime: `tasks/` over TCP, or the clients of a simulated cluster.

use crate::client::consumer::{Consumer, ConsumerOptions, Start};
use crate::client::metadata::WATCHED_MAX_AGE_MS;
use crate::client::{Answer, Machine, Turn};
use crate::cluster::workload::reading::Reader;
use crate::cluster::workload::{Beat, Pace};
use crate::common::language::values::Rate;
use crate::common::language::{Acknowledgement, Join};
use crate::common::picture::ledger::Ledger;
use crate::common::picture::ledger::follower::Follower;
use crate::engine::time::Instant;
use std::fmt::Arguments;
use std::time::Duration;

/// How long a broker may hold a response, in milliseconds.
const MAX_WAIT_MS: u32 = 500;
/// How often a slow member checks what it may process.
const TICK: Duration = Duration::from_millis(100);

/// Reads some topics for the ledger.
#[derive(Debug, Clone)]
pub struct Following {
    /// What it reads.
    pub topics: Vec<String>,
    /// What it calls itself.
    pub client_id: String,
    machine: Consumer,
    follower: Follower,
}

impl Following {
    /// A reader of partitions of topics (of all if none is named), from some place on.
    pub fn new(topics: Vec<String>, partitions: Vec<i32>, start: Start, client_id: String) -> Following {
        let options = ConsumerOptions {
            start,
            partitions,
            max_wait_ms: MAX_WAIT_MS,
            metadata_max_age_ms: WATCHED_MAX_AGE_MS,
            ..ConsumerOptions::default()
        };
        let machine = Consumer::new(&topics, options);
        Following { topics, client_id, machine, follower: Follower::default() }
    }

    /// Reports its records and positions to the ledger, and errors to `note`.
    pub fn tell(&mut self, now_ms: u64, ledger: &mut Ledger, note: &mut dyn FnMut(Arguments)) {
        let records = self.machine.take_records();
        self.follower.read(ledger, &records);
        for (partition, next, high_watermark) in self.machine.positions() {
            self.follower.stands(ledger, partition, next, high_watermark);
        }
        for error in self.machine.take_errors() {
            note(format_args!("got {error}"));
            if error.contains(" at ") {
                // A batch that cannot be read: what was in it is not known.
                ledger.gap(now_ms);
            }
        }
    }

    /// Whether it has a position in every partition that it knows.
    pub fn is_ready(&self) -> bool {
        self.follower.is_ready(self.machine.positions().count())
    }
}

impl Machine for Following {
    fn turn(&mut self, now_ms: u64) -> Turn {
        self.machine.turn(now_ms)
    }

    fn answer(&mut self, now_ms: u64, call: u64, answer: Answer) {
        self.machine.answer(now_ms, call, answer);
    }
}

/// A member of a group.
#[derive(Debug, Clone)]
pub struct Steady {
    /// What `consume stop` calls it.
    pub name: String,
    pub group: String,
    machine: Reader,
    /// How fast it processes records, if it is slow.
    pace: Option<(Rate, Beat)>,
    leaves: bool,
    last: Instant,
    turn_at: Instant,
    /// How many records it has processed.
    pub records: u64,
}

impl Steady {
    /// A member that is about to join.
    pub fn new(name: &str, group: &str, machine: Reader, now: Instant) -> Steady {
        Steady {
            name: name.to_owned(),
            group: group.to_owned(),
            machine,
            leaves: false,
            pace: None,
            last: now,
            turn_at: now,
            records: 0,
        }
    }

    /// The member that a command wants.
    pub fn of(join: &Join, machine: Reader, now: Instant) -> Steady {
        let group = join.consume.membership.group.clone().unwrap_or_default();
        let mut reader = Steady::new(&join.name, &group, machine, now);
        reader.set_pace(join.rate, now);
        reader
    }

    /// Limits how many records it processes from now on; `None`: no limit.
    pub fn set_pace(&mut self, rate: Option<Rate>, now: Instant) {
        self.pace = rate.map(|rate| (rate, Beat::new(rate.interval())));
        let per_s = |rate: Rate| (1_000 / rate.interval().as_millis().max(1)).try_into().unwrap_or(u32::MAX);
        self.machine.set_pace(rate.map(per_s));
        (self.last, self.turn_at) = (now, now);
    }

    /// How it acknowledges records from now on. False if it is in no share group.
    pub fn set_acknowledgement(&mut self, with: Acknowledgement) -> bool {
        self.machine.set_acknowledgement(with)
    }

    /// Whether it is a member of a share group.
    pub fn is_sharer(&self) -> bool {
        matches!(self.machine, Reader::Sharer(_))
    }

    /// Commits what it has processed and leaves its group.
    pub fn leave(&mut self, now: Instant) {
        self.leaves = true;
        self.machine.leave(now.as_millis());
    }

    /// The generation of its group that it is in, if it is in one.
    pub fn generation(&self) -> Option<i32> {
        self.machine.generation()
    }

    /// Whether it was not asked to leave.
    pub fn runs(&self) -> bool {
        !self.leaves
    }

    /// Whether it has left.
    pub fn is_done(&self) -> bool {
        self.machine.is_gone()
    }

    /// When it wants a turn by itself.
    pub fn next_at(&self) -> Option<Instant> {
        self.pace.is_some().then_some(self.turn_at)
    }

    /// Processes the records that are due; `note` gets the events of its group.
    pub fn process(&mut self, now: Instant, note: &mut dyn FnMut(Arguments)) {
        let limit = match &mut self.pace {
            None => usize::MAX,
            Some((_, beat)) => {
                let due = beat.due(now.since(self.last), Pace::default());
                self.turn_at = now + beat.next(TICK, Pace::default()).max(Duration::from_millis(1));
                usize::try_from(due).unwrap_or(usize::MAX)
            }
        };
        self.last = now;
        for event in self.machine.take_events() {
            note(format_args!("{}: {event}", self.name));
        }
        for error in self.machine.take_errors() {
            note(format_args!("{} got {error}", self.name));
        }
        if limit > 0 {
            self.records += self.machine.take_records(limit).len() as u64;
            self.machine.processed();
        }
    }
}

impl Machine for Steady {
    fn turn(&mut self, now_ms: u64) -> Turn {
        self.machine.turn(now_ms)
    }

    fn answer(&mut self, now_ms: u64, call: u64, answer: Answer) {
        self.machine.answer(now_ms, call, answer);
    }
}
