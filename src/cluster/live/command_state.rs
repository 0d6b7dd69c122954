//! What a live cluster keeps of earlier commands.

use kafkarium_cluster::execute::AwaitedMetadata;
use kafkarium_faults::UndoStack;
use kafkarium_view::command_history::CommandHistoryEntry;
use parking_lot::Mutex;
use std::sync::Arc;

/// The most commands that the history keeps.
const HISTORY_MAX: usize = 10_000;

/// The undo stack and the command history.
#[derive(Debug, Default)]
pub(crate) struct LiveCommandState {
    pub undo: UndoStack,
    pub awaited: Option<AwaitedMetadata>,
    history: Vec<CommandHistoryEntry>,
    /// How often `heal` has run.
    pub heal_count: u64,
    /// Held while a broker is wiped, removed or started.
    pub lifecycle_lock: Arc<Mutex<()>>,
}

impl LiveCommandState {
    /// Adds a command to the history.
    pub(crate) fn record_command(&mut self, entry: CommandHistoryEntry) {
        if self.history.len() < HISTORY_MAX {
            self.history.push(entry);
        }
    }

    /// What was done, the oldest first.
    pub(crate) fn command_history(&self) -> &[CommandHistoryEntry] {
        &self.history
    }
}
