//! When a command reports its progress, and when it reports that it makes none.
//!
//! Not here: the progress line itself (`output`).

use super::output;
use std::io::{self, IsTerminal};
use std::time::{Duration, Instant};

/// Between two lines on a terminal, and elsewhere.
pub(crate) const TERMINAL_INTERVAL: Duration = Duration::from_secs(1);
const LOG_INTERVAL: Duration = Duration::from_secs(10);
/// After this time without progress a message names the missing response.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);

/// The time between two reports of a command that also reports to pipes and files.
pub(crate) fn reporting_interval() -> Duration {
    if io::stderr().is_terminal() { TERMINAL_INTERVAL } else { LOG_INTERVAL }
}

/// Prints the progress at intervals.
pub(crate) struct CliProgressPrinter {
    began: Instant,
    shown_at: Instant,
    interval: Duration,
}

impl CliProgressPrinter {
    /// Reports at this interval, also to pipes and files.
    pub(crate) fn new(interval: Duration) -> CliProgressPrinter {
        CliProgressPrinter { began: Instant::now(), shown_at: Instant::now(), interval }
    }

    /// Reports at this interval if standard error is a terminal, and never otherwise.
    pub(crate) fn new_terminal_only(interval: Duration) -> CliProgressPrinter {
        CliProgressPrinter::new(if io::stderr().is_terminal() { interval } else { Duration::MAX })
    }

    /// Prints a line if one is due. `line` gets the time since the start.
    pub(crate) fn print_if_due(&mut self, line: impl FnOnce(Duration) -> String) {
        if self.shown_at.elapsed() > self.interval {
            self.shown_at = Instant::now();
            output::print_progress(&line(self.began.elapsed()));
        }
    }
}

/// Prints a message when a counter stops rising, once for each stall.
pub(crate) struct CliStallNotifier {
    /// The start of the message: `Nothing has come`.
    subject: &'static str,
    counter: u64,
    /// When the counter changed last; `None` once the stall is reported.
    changed_at: Option<Instant>,
}

impl CliStallNotifier {
    /// Starts with a counter of zero.
    pub(crate) fn new(subject: &'static str) -> CliStallNotifier {
        CliStallNotifier { subject, counter: 0, changed_at: Some(Instant::now()) }
    }

    /// Takes the counter's value. `reason` returns the last error for the message.
    pub(crate) fn report_if_stalled(&mut self, counter: u64, reason: impl FnOnce() -> Option<String>) {
        if counter != self.counter {
            (self.counter, self.changed_at) = (counter, Some(Instant::now()));
        } else if self.changed_at.take_if(|at| at.elapsed() > STALL_TIMEOUT).is_some() {
            let reason = reason().map(|reason| format!(" ({reason})")).unwrap_or_default();
            output::print_notice(&format!("{} for {} s{reason}; still asking.", self.subject, STALL_TIMEOUT.as_secs()));
        }
    }
}

/// Records per second for progress messages. A build without optimisation is marked, because it is several times
/// slower.
pub(crate) fn format_rate(records_per_s: f64) -> String {
    format!("{records_per_s:.0}/s{}", if cfg!(debug_assertions) { " (debug build)" } else { "" })
}

/// `45 s`, `12 min`, `3 h 5 min`.
pub(crate) fn format_eta(seconds: f64) -> String {
    match seconds {
        ..90.0 => format!("{seconds:.0} s"),
        ..5_400.0 => format!("{:.0} min", seconds / 60.0),
        _ => format!("{:.0} h {:.0} min", (seconds / 3_600.0).floor(), (seconds % 3_600.0) / 60.0),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_eta_is_rounded() {
        assert_eq!([3.4, 89.0, 600.0, 11_100.0].map(format_eta), ["3 s", "89 s", "10 min", "3 h 5 min"]);
    }
}
