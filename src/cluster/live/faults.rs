//! The active faults of links, disks and clocks, and the brokers that are down or suspended. The last fault can be
//! undone.
//!
//! Invariants: a fault is listed exactly as long as it is active. `undo` removes the newest one.
//!
//! Not here: the effects of faults (`link.rs`, `store`, `supervisor.rs`).

use kafkarium_command::Command;
use kafkarium_engine::time::Instant;
use kafkarium_observer::command_history::CommandHistoryEntry;
use kafkarium_protocol::ids::BrokerId;
use std::collections::BTreeMap;
use std::time::Duration;

/// How many interventions can be undone.
const UNDO_DEPTH: usize = 100;
/// The most commands that the history keeps.
const HISTORY_MAX: usize = 10_000;

/// The faults of a broker's disk.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LiveDiskFaultState {
    /// Every write takes this much longer.
    pub delay: Duration,
    /// Nothing can be written.
    pub is_full: bool,
    /// Nothing can be read or written.
    pub is_failing: bool,
}

/// The active disk and user faults of a live cluster, its undo stack and its command history.
#[derive(Debug, Default)]
pub struct LiveFaultState {
    disks: BTreeMap<BrokerId, LiveDiskFaultState>,
    /// Users whose clients cannot log in, each with its fault.
    pub users: BTreeMap<String, &'static str>,
    /// When each fault began, by its name.
    since: BTreeMap<String, Instant>,
    undo: Vec<Command>,
    /// What was done, the oldest first.
    history: Vec<CommandHistoryEntry>,
    /// How often everything was healed.
    pub heal_count: u64,
}

impl LiveFaultState {
    /// The faults of a broker's disk.
    pub fn disk_faults(&self, id: BrokerId) -> LiveDiskFaultState {
        self.disks.get(&id).copied().unwrap_or_default()
    }

    /// Changes the faults of a broker's disk, and returns them.
    pub fn update_disk_faults(
        &mut self,
        id: BrokerId,
        change: impl FnOnce(&mut LiveDiskFaultState),
    ) -> LiveDiskFaultState {
        let faults = self.disks.entry(id).or_default();
        change(faults);
        let now = *faults;
        if now == LiveDiskFaultState::default() {
            self.disks.remove(&id);
        }
        now
    }

    /// Every disk with a fault.
    pub fn faulty_disks(&self) -> impl Iterator<Item = (BrokerId, LiveDiskFaultState)> {
        self.disks.iter().map(|(id, faults)| (*id, *faults))
    }

    /// When a fault began; `now` if it is new.
    pub fn get_or_insert_start_time(&mut self, name: &str, now: Instant) -> Instant {
        *self.since.entry(name.to_owned()).or_insert(now)
    }

    /// Forgets the beginnings of faults that have ended.
    pub fn prune_start_times(&mut self, names: &[String]) {
        self.since.retain(|name, _| names.contains(name));
    }

    /// Forgets the undo commands whose effect a command already had.
    pub fn drop_obsolete_undo(&mut self, done: &Command) {
        self.undo.retain(|undo| !done.supersedes_undo(undo));
    }

    /// Adds the command that undoes an intervention.
    pub fn push_undo(&mut self, undo: Command) {
        self.undo.push(undo);
        if self.undo.len() > UNDO_DEPTH {
            self.undo.remove(0);
        }
    }

    /// Removes the command that undoes the last intervention.
    pub fn pop_undo(&mut self) -> Option<Command> {
        self.undo.pop()
    }

    /// Adds a command to the history.
    pub fn record_command(&mut self, entry: CommandHistoryEntry) {
        if self.history.len() < HISTORY_MAX {
            self.history.push(entry);
        }
    }

    /// What was done, the oldest first.
    pub fn command_history(&self) -> &[CommandHistoryEntry] {
        &self.history
    }

    /// The command that undoes the last intervention.
    pub fn peek_undo(&self) -> Option<&Command> {
        self.undo.last()
    }

    /// Forgets what could be undone.
    pub fn clear_undo_stack(&mut self) {
        self.undo.clear();
    }
}
