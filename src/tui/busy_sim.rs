//! What the console keeps while a simulated cluster computes: its progress, and the requests that
//! wait for it.
//!
//! Invariants: requests run in the order in which the user has made them, each on the result of
//! those before it. Meanwhile the console shows its last view.
//!
//! Not here: running them (`driver`).

use crate::msg::Cmd;
use kafkarium_view::SimProgress;
use std::collections::VecDeque;
use std::mem::discriminant;
use std::time::Duration;

/// The most requests that wait.
const QUEUED_MAX: usize = 256;
/// Work other than a command is announced after this time, so that the header does not flicker.
const ANNOUNCED_AFTER: Duration = Duration::from_millis(500);

/// A simulated cluster that takes no request now.
#[derive(Debug, Clone)]
pub(crate) struct BusySim {
    pub(crate) progress: SimProgress,
    /// Oldest first.
    pub(crate) queued: VecDeque<Cmd>,
}

/// The queue of a [`BusySim`] has no room for a request.
#[derive(Debug)]
pub(crate) struct QueueFull;

impl BusySim {
    pub(crate) fn new(progress: SimProgress) -> BusySim {
        BusySim { progress, queued: VecDeque::new() }
    }

    /// Adds a request, and removes the earlier ones whose response it would replace.
    pub(crate) fn enqueue(&mut self, cmd: Cmd) -> Result<(), QueueFull> {
        match cmd {
            Cmd::RequestForecast(_) | Cmd::Complete(_) => {
                self.queued.retain(|earlier| discriminant(earlier) != discriminant(&cmd));
            }
            _ if only_reads(&cmd) => self.queued.retain(|earlier| *earlier != cmd),
            _ => {}
        }

        if self.queued.len() == QUEUED_MAX {
            return if only_reads(&cmd) { Ok(()) } else { Err(QueueFull) };
        }
        self.queued.push_back(cmd);
        Ok(())
    }

    /// Whether a command runs or waits, so that the effects that were predicted are out of date.
    pub(crate) fn is_changing(&self) -> bool {
        self.progress.is_command || self.queued.iter().any(|cmd| !only_reads(cmd))
    }

    /// Whether the header shows the progress.
    pub(crate) fn is_announced(&self) -> bool {
        self.progress.is_command || self.progress.elapsed >= ANNOUNCED_AFTER
    }

    /// Whether the user has asked for a file that is not written yet.
    pub(crate) fn has_unwritten_file(&self) -> bool {
        self.queued.iter().any(|cmd| matches!(cmd, Cmd::SaveLesson { .. } | Cmd::Screenshot(_)))
    }
}

/// Whether a request is one that the console makes by itself, to fill in what it shows.
pub(crate) fn only_reads(cmd: &Cmd) -> bool {
    matches!(
        cmd,
        Cmd::RequestForecast(_)
            | Cmd::Complete(_)
            | Cmd::RequestTopics(_)
            | Cmd::RequestEncodings(_)
            | Cmd::Query(_)
    )
}

/// Whether the result of a request is the same before and after the commands that wait.
pub(crate) fn is_independent_of_cluster(cmd: &Cmd) -> bool {
    matches!(cmd, Cmd::Copy(_) | Cmd::CopyFile(_) | Cmd::Mouse(_) | Cmd::Redraw | Cmd::Suspend)
}
