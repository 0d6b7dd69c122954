//! Tracks what has changed since the last view, so that a console draws only when it has to.

use kafkarium_view::ViewChangeLevel;

/// Two counters that rise with the changes of an observer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ChangeCounts {
    /// Changes of a state on the screen.
    pub(crate) states: u64,
    /// Changes of a number.
    pub(crate) numbers: u64,
}

/// The changes so far, and those that the last view has shown. The event ring counts its own
/// changes, which callers pass in.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ChangeTracker {
    current: ChangeCounts,
    /// Its states include the changes of events.
    shown: ChangeCounts,
}

impl Default for ChangeTracker {
    fn default() -> ChangeTracker {
        // No count reaches these, so the first view is always due.
        let shown = ChangeCounts { states: u64::MAX, numbers: u64::MAX };
        ChangeTracker { current: ChangeCounts { states: 0, numbers: 0 }, shown }
    }
}

impl ChangeTracker {
    /// From the fields of a recording.
    pub(crate) fn restore(current: ChangeCounts, shown: ChangeCounts) -> ChangeTracker {
        ChangeTracker { current, shown }
    }

    pub(crate) fn current(&self) -> ChangeCounts {
        self.current
    }

    pub(crate) fn shown(&self) -> ChangeCounts {
        self.shown
    }

    pub(crate) fn record_state_change(&mut self) {
        self.current.states += 1;
    }

    pub(crate) fn record_number_change(&mut self) {
        self.current.numbers += 1;
    }

    pub(crate) fn mark_shown(&mut self, event_changes: u64) {
        self.shown = ChangeCounts { states: self.current.states + event_changes, ..self.current };
    }

    pub(crate) fn since_last_view(&self, event_changes: u64) -> ViewChangeLevel {
        if self.shown.states != self.current.states + event_changes {
            ViewChangeLevel::State
        } else if self.shown.numbers != self.current.numbers {
            ViewChangeLevel::Progress
        } else {
            ViewChangeLevel::Nothing
        }
    }
}
