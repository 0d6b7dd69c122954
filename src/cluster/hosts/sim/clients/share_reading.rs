//! A member of a share group (KIP-932) that leaves, loses its connections, or is replaced by another member while it
//! still holds records. It accepts most records and releases some. For others it sends no acknowledgement, or one that
//! is too late.
//!
//! Invariant: after a certain time it stays and accepts every record, so that the group reaches the end.
//!
//! Not here: the guarantees of share groups (`check/share_groups`).

use super::{Around, ClientId};
use crate::client::Machine;
use crate::client::share::{Delivered, Fate, Settled, ShareConsumer, ShareOptions, Word};
use crate::engine::prng::Prng;
use crate::engine::time::Instant;

/// The longest wait of a fetch, in milliseconds.
const WAIT_MS: u32 = 300;
/// A client repeats an unanswered request after this time, in milliseconds.
const REQUEST_TIMEOUT_MS: u64 = 1_500;
/// It gets about so many records at once.
const RECORDS_MAX: i32 = 20;
/// A member that left returns after this time, in milliseconds.
const RETURN_MS: u64 = 400;
/// Longer than any run, in milliseconds.
const NEVER_MS: u64 = 1 << 40;

/// The settings of a share group's member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShareLife {
    pub group: String,
    /// The topic that it reads.
    pub topic: String,
    /// How long it processes records at most, in milliseconds.
    pub work_ms: u64,
    /// Whether it fetches more records before it has acknowledged all.
    pub reads_ahead: bool,
    /// How long it holds a record at most, in milliseconds, before others get it.
    pub lock_ms: u64,
    /// It is a member for about this long, in milliseconds; `None`: it stays.
    pub stint_ms: Option<u64>,
    /// When it first joins.
    pub from: Instant,
    /// From then on it stays.
    pub until: Instant,
}

/// See the module.
#[derive(Debug, Clone)]
pub struct ShareReading {
    /// Its settings.
    pub life: ShareLife,
    client: ClientId,
    rng: Prng,
    machine: Option<ShareConsumer>,
    last_call: u64,
    lives: u32,
    /// When it joins or leaves next.
    turns_at: Instant,
    is_retired: bool,
    /// Its planned acknowledgements, with times.
    plans: Vec<(Instant, Delivered, Word)>,
    pub(super) violation: Option<String>,
    /// All deliveries to it, in order.
    pub delivered: Vec<Delivered>,
    /// Results of its acknowledgements, in order.
    pub settled: Vec<Settled>,
}

impl ShareReading {
    /// A member that has not joined yet.
    pub fn new(client: ClientId, life: ShareLife, rng: Prng) -> ShareReading {
        let turns_at = life.from;
        ShareReading {
            life,
            client,
            rng,
            machine: None,
            last_call: 0,
            lives: 0,
            turns_at,
            is_retired: false,
            plans: Vec::new(),
            violation: None,
            delivered: Vec::new(),
            settled: Vec::new(),
        }
    }

    /// The records it has not acknowledged.
    pub fn held(&self) -> &[Delivered] {
        self.machine.as_ref().map_or(&[], ShareConsumer::held)
    }

    /// Makes it leave its group for good.
    pub fn retire(&mut self) {
        self.is_retired = true;
    }

    /// Whether it has to leave for good.
    pub fn is_retired(&self) -> bool {
        self.is_retired
    }

    /// What it still has to do. Only the brokers know whether its group is done with all records.
    pub(super) fn what_is_missing(&self, now: Instant) -> Option<String> {
        if self.is_retired {
            return self.machine.is_some().then(|| format!("to leave {}", self.life.group));
        }
        (now < self.life.until).then(|| "time left as a member of a share group".to_owned())
    }

    pub(super) fn machine(&mut self) -> Option<&mut dyn Machine> {
        self.machine.as_mut().map(|machine| machine as &mut dyn Machine)
    }

    pub(super) fn next_at(&self) -> Option<Instant> {
        if self.is_retired {
            return None;
        }
        let turn = (self.machine.is_none() || self.turns_at < self.life.until).then_some(self.turns_at);
        self.plans.iter().map(|(at, ..)| *at).chain(turn).min()
    }

    pub(super) fn prepare(&mut self, now: Instant) {
        if self.is_retired {
            if let Some(machine) = &mut self.machine {
                machine.leave();
            }
            return;
        }
        if self.turns_at <= now {
            self.come_or_go(now);
        }
        let due: Vec<(Instant, Delivered, Word)> = self.plans.extract_if(.., |(at, ..)| *at <= now).collect();
        let Some(machine) = &mut self.machine else { return };
        for (_, of, word) in due {
            machine.acknowledge(&of, word);
        }
        machine.set_full(!self.life.reads_ahead && !self.plans.is_empty());
    }

    fn come_or_go(&mut self, now: Instant) {
        let stint_ms = self.life.stint_ms.map_or(NEVER_MS, |stint_ms| self.rng.range(stint_ms / 2, stint_ms * 2));
        self.turns_at = now.plus_millis(stint_ms);
        let is_over = now >= self.life.until;
        match &mut self.machine {
            None => self.begin(),
            Some(_) if is_over => self.turns_at = now.plus_millis(NEVER_MS),
            Some(machine) => match self.rng.below(3) {
                0 => machine.leave(),
                // Its connections end, and it returns soon.
                1 => self.end(now),
                // Another member takes over its connections without a leave.
                _ => {
                    self.end(now);
                    self.turns_at = now.plus_millis(stint_ms);
                    self.begin();
                }
            },
        }
    }

    fn begin(&mut self) {
        self.lives += 1;
        let options = ShareOptions {
            group: self.life.group.clone(),
            member: format!("{}-{}-{}", self.life.group, self.client.0, self.lives),
            topics: vec![self.life.topic.clone()],
            max_wait_ms: WAIT_MS,
            request_timeout_ms: REQUEST_TIMEOUT_MS,
            max_records: RECORDS_MAX,
            keeps_records: false,
        };
        self.machine = Some(ShareConsumer::new(options, self.last_call));
    }

    fn end(&mut self, now: Instant) {
        if let Some(machine) = self.machine.take() {
            self.last_call = machine.last_call();
            self.settled.extend(machine.abandon(now.as_millis()));
        }
        self.plans.clear();
        self.turns_at = now.plus_millis(RETURN_MS);
    }

    pub(super) fn harvest(&mut self, around: &Around, note: &mut dyn FnMut(std::fmt::Arguments)) {
        let now = around.now;
        let Some(machine) = &mut self.machine else { return };
        let (delivered, settled, errors) = (machine.take_delivered(), machine.take_settled(), machine.take_errors());
        let is_gone = machine.is_gone();
        if let Some(error) = errors.into_iter().next() {
            self.violation.get_or_insert(format!("a member of a share group got {error}"));
        }
        for Settled { of, word, fate, .. } in &settled {
            let outcome = match fate {
                Fate::Kept => "stored",
                Fate::Void => "rejected",
                Fate::Unknown => "unknown",
            };
            let (first, last, partition, kind) = (of.first, of.last, &of.partition, *word as i8);
            note(format_args!("acknowledges {first} to {last} of {partition} with type {kind}: {outcome}"));
        }
        self.settled.extend(settled);
        for of in &delivered {
            note(format_args!("is given {} to {} of {} for the {}. time", of.first, of.last, of.partition, of.count));
            self.decide(now, of);
        }
        self.delivered.extend(delivered);
        if is_gone {
            self.end(now);
        }
    }

    /// Plans its acknowledgement of new records.
    fn decide(&mut self, now: Instant, of: &Delivered) {
        if now >= self.life.until {
            return self.plans.push((now.plus_millis(1), of.clone(), Word::Accept));
        }
        let at = now.plus_millis(self.rng.range(1, self.life.work_ms));
        match self.rng.below(20) {
            // No acknowledgement: others get them after the lock.
            0 => {}
            1 => {
                let late = now.plus_millis(self.rng.range(self.life.lock_ms, 2 * self.life.lock_ms));
                self.plans.push((late, of.clone(), Word::Accept));
            }
            2 => self.plans.push((at, of.clone(), Word::Release)),
            3 if of.first < of.last => {
                let middle = of.first + (of.last - of.first) / 2;
                self.plans.push((at, Delivered { last: middle, ..of.clone() }, Word::Accept));
                self.plans.push((at, Delivered { first: middle + 1, ..of.clone() }, Word::Release));
            }
            _ => self.plans.push((at, of.clone(), Word::Accept)),
        }
    }
}
