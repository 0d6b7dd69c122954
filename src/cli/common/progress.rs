//! When a command reports its progress, and when it reports that it makes none.
//!
//! Not here: the progress line itself (`output`).

use super::output;
use kafkarium_net::stall::STALL_TIMEOUT;
use std::io::{self, IsTerminal};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};

/// Between two lines on a terminal, and elsewhere.
pub(crate) const TERMINAL_INTERVAL: Duration = Duration::from_secs(1);
const LOG_INTERVAL: Duration = Duration::from_secs(10);
/// The beginning of the line that says what a command waits for.
pub(crate) const WAIT_NOTICE: &str = "Waiting: ";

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

/// Prints what a command waits for.
pub(crate) fn print_wait(reason: &str) {
    output::print_notice(&format!("{WAIT_NOTICE}{reason}"));
}

/// Runs a blocking call, and prints the reason once if the call takes long.
pub(crate) fn with_wait_notice<T>(
    reason: impl FnOnce() -> String + Send,
    call: impl FnOnce() -> T,
) -> T {
    std::thread::scope(|scope| {
        let (_running, ended) = mpsc::channel::<()>();
        scope.spawn(move || {
            if ended.recv_timeout(STALL_TIMEOUT) == Err(RecvTimeoutError::Timeout) {
                print_wait(&reason());
            }
        });
        call()
    })
}

/// Records per second for progress messages. A build without optimisation is marked, because it is
/// several times slower.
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
        assert_eq!(
            [3.4, 89.0, 600.0, 11_100.0].map(format_eta),
            ["3 s", "89 s", "10 min", "3 h 5 min"]
        );
    }
}
