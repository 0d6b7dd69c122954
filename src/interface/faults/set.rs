//! The active faults of a cluster, and their changes.
//!
//! Invariant: a fault keeps its id until it ends, and has the same id after an `undo` has restored
//! it.

use crate::{
    ConsumerFault, DiskFault, Fault, FaultTarget, Link, LinkFault, LinkFaults, LoginFault,
};
use kafkarium_base::time::Instant;
use kafkarium_command::values::RecordRate;
use kafkarium_protocol::ids::BrokerId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::time::Duration;

/// The number of a fault in its cluster. Later faults have higher numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct FaultId(pub u64);

/// A fault in a [`FaultSet`], with its counters.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FaultEntry {
    pub id: FaultId,
    pub fault: Fault,
    pub(crate) since: Instant,
    /// How many more messages it acts on; `None`: no limit.
    pub(crate) remaining: Option<u32>,
    /// When it ends by itself; `None`: never.
    until: Option<Instant>,
    /// The host causes the effect by other means, and only lists it here: see
    /// [`FaultSet::set_observed`].
    pub is_observed: bool,
    /// The group of the consumer that it acts on: see [`FaultSet::set_consumer_group`].
    pub(crate) group: Option<String>,
}

impl FaultEntry {
    /// Whether it has neither used up its messages nor expired.
    pub(crate) fn is_active(&self, now: Instant) -> bool {
        self.remaining != Some(0) && self.until.is_none_or(|until| now < until)
    }
}

/// One step of a command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FaultEdit {
    /// Begins a fault, in place of an earlier value.
    Set(Fault),
    /// Ends this fault, whatever its present value is.
    Remove(Fault),
    /// Ends all faults of a target.
    Heal(FaultTarget),
}

impl FaultEdit {
    pub fn target(&self) -> FaultTarget {
        match self {
            FaultEdit::Set(fault) | FaultEdit::Remove(fault) => fault.target(),
            FaultEdit::Heal(target) => target.clone(),
        }
    }

    /// Whether the edit ends or replaces an active fault.
    pub fn ends(&self, active: &Fault) -> bool {
        match self {
            FaultEdit::Set(fault) => fault.replaces(active),
            FaultEdit::Remove(fault) => fault == active || fault.replaces(active),
            FaultEdit::Heal(target) => active.target() == *target,
        }
    }
}

/// The difference that edits have made.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FaultChange {
    pub began: Vec<FaultEntry>,
    pub ended: Vec<FaultEntry>,
}

impl FaultChange {
    pub fn is_empty(&self) -> bool {
        self.began.is_empty() && self.ended.is_empty()
    }

    /// The targets whose faults have changed.
    pub fn targets(&self) -> BTreeSet<FaultTarget> {
        self.began.iter().chain(&self.ended).map(|entry| entry.fault.target()).collect()
    }
}

/// The combined faults of a disk.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct DiskFaults {
    /// Each write takes this much longer.
    pub delay: Duration,
    /// Writes fail.
    pub is_full: bool,
    /// Reads and writes fail.
    pub is_failing: bool,
}

/// The combined faults of a background consumer.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ConsumerFaults {
    pub is_paused: bool,
    /// `None`: the rate that it was started with.
    pub rate: Option<RecordRate>,
}

/// The active faults of a cluster.
#[derive(Debug, Clone, Default)]
pub struct FaultSet {
    /// In the order in which they were set last. Rules that have expired stay until the next edit.
    pub(crate) entries: Vec<FaultEntry>,
    last_id: u64,
    revision: u64,
}

impl FaultSet {
    /// The active faults, the oldest first.
    pub fn active(&self, now: Instant) -> impl Iterator<Item = &FaultEntry> {
        self.entries.iter().filter(move |entry| entry.is_active(now))
    }

    /// A number that rises with each edit.
    pub fn revision(&self) -> u64 {
        self.revision
    }

    /// Applies the edits of one command.
    pub fn apply(&mut self, edits: &[FaultEdit], now: Instant) -> FaultChange {
        self.revision += 1;
        self.entries.retain(|entry| entry.is_active(now));

        let mut change = FaultChange::default();
        for edit in edits {
            match edit {
                FaultEdit::Set(fault) => self.set_fault(fault, now, &mut change),
                FaultEdit::Remove(_) | FaultEdit::Heal(_) => {
                    change
                        .ended
                        .extend(self.entries.extract_if(.., |entry| edit.ends(&entry.fault)));
                }
            }
        }
        change
    }

    /// Begins a fault in place of its earlier value, and adds the difference to `change`.
    fn set_fault(&mut self, fault: &Fault, now: Instant, change: &mut FaultChange) {
        let index = self
            .entries
            .iter()
            .position(|entry| !entry.is_observed && fault.replaces(&entry.fault));
        if let Some(index) = index {
            let previous = self.entries.remove(index);
            if previous.fault == *fault {
                // A repeated fault is no change. It keeps its id, and becomes the newest.
                self.entries.push(previous);
                return;
            }
            change.ended.push(previous);
        }

        if !fault.is_zero() {
            let entry = self.new_entry(fault.clone(), now);
            self.entries.push(entry.clone());
            change.began.push(entry);
        }
    }

    /// Removes the faults that a change began, and restores the values before it. A newer value
    /// stays.
    pub fn revert(&mut self, change: &FaultChange, now: Instant) -> FaultChange {
        self.revision += 1;
        self.entries.retain(|entry| entry.is_active(now));

        let began_with_change =
            |entry: &FaultEntry| change.began.iter().any(|began| began.id == entry.id);
        let ended = self.entries.extract_if(.., |entry| began_with_change(entry)).collect();

        let has_newer_value =
            |old: &FaultEntry| self.injected().any(|fault| fault.replaces(&old.fault));
        let restored = change.ended.iter().filter(|old| !has_newer_value(old));
        let began: Vec<FaultEntry> =
            restored.map(|old| FaultEntry { since: now, ..old.clone() }).collect();
        self.entries.extend_from_slice(&began);
        FaultChange { began, ended }
    }

    /// Replaces the faults that the host finds in its own state: processes that are down or
    /// suspended, which can happen without a command, and the network of a simulator's plan.
    pub fn set_observed(&mut self, faults: Vec<Fault>, now: Instant) {
        self.revision += 1;
        self.entries.retain(|entry| !entry.is_observed || faults.contains(&entry.fault));

        // A fault that was observed before keeps its id and its start.
        for fault in faults {
            if !self.entries.iter().any(|entry| entry.is_observed && entry.fault == fault) {
                let entry = FaultEntry { is_observed: true, ..self.new_entry(fault, now) };
                self.entries.push(entry);
            }
        }
    }

    /// An entry with the next id, and with the limits that the fault has of its own.
    fn new_entry(&mut self, fault: Fault, now: Instant) -> FaultEntry {
        self.last_id += 1;
        let (remaining, lasts) = match &fault {
            Fault::DropMessages { count, .. } => (Some(*count), None),
            Fault::FailRequests(args) => (args.request_limit(), args.lasts),
            _ => (None, None),
        };
        let until = lasts.map(|lasts| now + lasts);

        FaultEntry {
            id: FaultId(self.last_id),
            fault,
            since: now,
            remaining,
            until,
            is_observed: false,
            group: None,
        }
    }

    /// The faults whose effect a host takes from this set, in the order in which they were set
    /// last.
    pub fn injected(&self) -> impl DoubleEndedIterator<Item = &Fault> {
        self.entries.iter().filter(|entry| !entry.is_observed).map(|entry| &entry.fault)
    }

    /// The combined faults of one direction of a link.
    pub fn link_faults(&self, link: Link) -> LinkFaults {
        let mut faults = LinkFaults::default();
        for fault in self.injected() {
            if let Fault::Link(other, fault) = fault
                && *other == link
            {
                match *fault {
                    LinkFault::Cut => faults.is_cut = true,
                    LinkFault::Delay { by, jitter } => {
                        faults = LinkFaults { delay: by, jitter, ..faults }
                    }
                    LinkFault::Lose(share) => faults.loss_per_million = share.per_million,
                    LinkFault::Reorder(share) => faults.reordered_per_million = share.per_million,
                    LinkFault::Hold => faults.is_held = true,
                    LinkFault::Throttle(rate) => faults.bytes_per_s = Some(rate.0.0),
                }
            }
        }
        faults
    }

    /// The combined faults of a broker's disk.
    pub fn disk_faults(&self, broker: BrokerId) -> DiskFaults {
        let mut faults = DiskFaults::default();
        for fault in self.injected() {
            if let Fault::Disk(other, fault) = fault
                && *other == broker
            {
                match *fault {
                    DiskFault::Slow(delay) => faults.delay = delay,
                    DiskFault::Full => faults.is_full = true,
                    DiskFault::Failing => faults.is_failing = true,
                }
            }
        }
        faults
    }

    /// The combined faults of a background consumer.
    pub fn consumer_faults(&self, name: &str) -> ConsumerFaults {
        let mut faults = ConsumerFaults::default();
        for fault in self.injected() {
            if let Fault::Consumer(other, fault) = fault
                && other == name
            {
                match *fault {
                    ConsumerFault::Paused => faults.is_paused = true,
                    ConsumerFault::Slow(rate) => faults.rate = Some(rate),
                }
            }
        }
        faults
    }

    /// The names of the background consumers that have a fault.
    pub fn faulty_consumers(&self) -> BTreeSet<String> {
        let name = |fault: &Fault| {
            if let Fault::Consumer(name, _) = fault { Some(name.clone()) } else { None }
        };
        self.injected().filter_map(name).collect()
    }

    /// Adds a consumer's group to its faults. No command names the group, and the coordinator
    /// forgets a paused member.
    pub fn set_consumer_group(&mut self, name: &str, group: &str) {
        for entry in &mut self.entries {
            if matches!(&entry.fault, Fault::Consumer(other, _) if other == name) {
                entry.group = Some(group.to_owned());
            }
        }
    }

    /// How far a broker's wall clock is ahead.
    pub fn clock_skew_ms(&self, broker: BrokerId) -> i64 {
        let skew_ms = self.injected().find_map(|fault| match fault {
            Fault::ClockSkew(other, skew_ms) if *other == broker => Some(*skew_ms),
            _ => None,
        });
        skew_ms.unwrap_or(0)
    }

    pub fn is_cert_expired(&self, broker: BrokerId) -> bool {
        self.injected().any(|fault| *fault == Fault::CertExpired(broker))
    }

    pub fn login_fault(&self, user: &str) -> Option<LoginFault> {
        self.injected().find_map(|fault| match fault {
            Fault::Login(other, fault) if other == user => Some(*fault),
            _ => None,
        })
    }
}
