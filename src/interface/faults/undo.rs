//! The commands that `undo` can revert.
//!
//! Invariant: `undo` restores the faults from before the last command, except those that a later
//! command has healed.

use crate::{Fault, FaultChange, FaultEdit, FaultSet, fault_edits};
use kafkarium_base::time::Instant;
use kafkarium_command::Command;

/// How many commands `undo` can revert.
const DEPTH_MAX: usize = 1_000;

/// A command that can be reverted.
#[derive(Debug, Clone)]
pub enum UndoEntry {
    /// A command that has set faults.
    Faults { command: Command, change: FaultChange },
    /// The opposite of any other command: `start 2` after `kill 2`.
    Opposite(Command),
}

/// What `undo` has to do.
#[derive(Debug)]
pub enum UndoAction<'a> {
    /// Run a command.
    Execute(Box<Command>),
    /// Revert the change of a command, because no single command has this effect.
    Revert(&'a Command, &'a FaultChange),
}

impl UndoEntry {
    /// Prefers the opposite command, which users and saved lessons can repeat, if it has the right
    /// effect.
    pub fn action(&self, faults: &FaultSet, now: Instant) -> UndoAction<'_> {
        let (command, change) = match self {
            UndoEntry::Opposite(opposite) => {
                return UndoAction::Execute(Box::new(opposite.clone()));
            }
            UndoEntry::Faults { command, change } => (command, change),
        };

        // The opposite command may end more than this one began, or not restore an earlier value.
        // So both ways are tried on copies.
        if let Some(opposite) = command.undo_command()
            && let Some(edits) = fault_edits(&opposite)
        {
            let mut healed = faults.clone();
            healed.apply(&edits, now);
            let mut reverted = faults.clone();
            reverted.revert(change, now);
            if healed.entries == reverted.entries {
                return UndoAction::Execute(Box::new(opposite));
            }
        }
        UndoAction::Revert(command, change)
    }
}

/// The commands that can be reverted, the newest last.
#[derive(Debug, Clone, Default)]
pub struct UndoStack(Vec<UndoEntry>);

impl UndoStack {
    /// Records a successful command that has edited faults. One that heals is not recorded: the
    /// stack forgets the healed faults.
    pub fn record_edits(&mut self, command: &Command, edits: &[FaultEdit], change: FaultChange) {
        if edits.iter().any(|edit| matches!(edit, FaultEdit::Set(_))) {
            return self.push(UndoEntry::Faults { command: command.clone(), change });
        }
        self.forget_healed(edits);
    }

    /// Forgets the faults that these edits have ended, and the values before them.
    pub fn forget_healed(&mut self, edits: &[FaultEdit]) {
        let is_healed = |fault: &Fault| edits.iter().any(|edit| edit.ends(fault));
        self.0.retain_mut(|entry| {
            let UndoEntry::Faults { command, change } = entry else { return true };
            change.began.retain(|entry| !is_healed(&entry.fault));
            change.ended.retain(|entry| !is_healed(&entry.fault));
            if !change.is_empty() {
                return true;
            }

            // A command that has repeated a fault has an empty change from the start. It stays
            // until that fault is healed.
            let mut own_edits = fault_edits(command).into_iter().flatten();
            !own_edits.any(|edit| matches!(&edit, FaultEdit::Set(fault) if is_healed(fault)))
        });
    }

    /// Records any other successful command.
    pub fn record_command(&mut self, command: &Command) {
        self.0.retain(|entry| !matches!(entry, UndoEntry::Opposite(opposite) if command.supersedes_undo(opposite)));

        // These end a pause or a suspension, which `undo` does not bring back.
        if !matches!(command, Command::Run { .. } | Command::Resume { .. })
            && let Some(opposite) = command.undo_command()
        {
            self.push(UndoEntry::Opposite(opposite));
        }
    }

    /// Adds an entry. If the stack is full, it forgets the oldest.
    pub fn push(&mut self, entry: UndoEntry) {
        if self.0.len() == DEPTH_MAX {
            self.0.remove(0);
        }
        self.0.push(entry);
    }

    pub fn pop(&mut self) -> Option<UndoEntry> {
        self.0.pop()
    }

    /// Removes the newest entry that does not merely stop a reader, or stop or resume a load.
    pub fn pop_fault(&mut self) -> Option<UndoEntry> {
        let is_about_client = |entry: &UndoEntry| {
            matches!(
                entry,
                UndoEntry::Opposite(
                    Command::Produce(_)
                        | Command::Consume(kafkarium_command::ConsumeCommand::Stop { .. })
                )
            )
        };
        let index = self.0.iter().rposition(|entry| !is_about_client(entry))?;
        Some(self.0.remove(index))
    }

    pub fn clear(&mut self) {
        self.0.clear();
    }
}
