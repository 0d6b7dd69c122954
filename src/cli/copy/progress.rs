//! The progress of a copy: one line that is updated in a terminal, and a line now and then elsewhere.

use crate::cli::output;
use kafkarium_client::copying::PartitionCopy;
use kafkarium_text::escape;
use kafkarium_workload::transfer::copy::CopyStatus;
use std::io::{self, IsTerminal};
use std::time::{Duration, Instant};

/// Between two lines on a terminal, and elsewhere.
const TERMINAL_INTERVAL: Duration = Duration::from_secs(1);
const LOG_INTERVAL: Duration = Duration::from_secs(10);
/// After this time without progress a message names the missing response.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);

/// Prints the progress of a copy to standard error.
pub struct CopyProgressLine {
    began: Instant,
    shown_at: Instant,
    is_shown: bool,
    /// Offsets gone through when it began.
    initial_done: u64,
    /// Bytes received and offsets gone through last, and since when.
    last: (u64, u64, Instant),
    is_silent: bool,
}

/// How much of a lane is done, and of how much, in offsets. What has no end counts as far as it has come.
fn offsets_done(lane: &PartitionCopy, start: i64) -> (u64, u64) {
    let done = u64::try_from(lane.progress.next - start).unwrap_or(0);
    let all = lane.end.map_or(done, |end| u64::try_from(end - start).unwrap_or(0));
    if lane.is_done() { (all, all) } else { (done, all) }
}

/// `45 s`, `12 min`, `3 h 5 min`.
pub fn format_eta(seconds: f64) -> String {
    match seconds {
        ..90.0 => format!("{seconds:.0} s"),
        ..5_400.0 => format!("{:.0} min", seconds / 60.0),
        _ => format!("{:.0} h {:.0} min", (seconds / 3_600.0).floor(), (seconds % 3_600.0) / 60.0),
    }
}

impl CopyProgressLine {
    /// Nothing was shown yet.
    pub fn new() -> CopyProgressLine {
        let now = Instant::now();
        let last = (0, 0, now);
        CopyProgressLine { began: now, shown_at: now, is_shown: false, initial_done: u64::MAX, last, is_silent: false }
    }

    /// Clears the progress line before other output.
    pub fn clear_for_output(&mut self) {
        if std::mem::take(&mut self.is_shown) {
            escape::progress("");
        }
    }

    /// Prints the progress, if it is time. `start` is the first offset of each lane.
    pub fn update(&mut self, status: CopyStatus<'_>, start: impl Fn(&PartitionCopy) -> i64, follows: bool) {
        let lanes = || status.copying.copies().map(|(_, lane)| lane);
        let (done, all) =
            lanes().map(|lane| offsets_done(lane, start(lane))).fold((0, 0), |a, b| (a.0 + b.0, a.1 + b.1));
        self.initial_done = self.initial_done.min(done);
        if (status.received, done) != (self.last.0, self.last.1) {
            self.last = (status.received, done, Instant::now());
            self.is_silent = false;
        } else if self.last.2.elapsed() > STALL_TIMEOUT && !self.is_silent {
            self.is_silent = true;
            self.clear_for_output();
            let last_error = status.last_error.map(|reason| format!(" ({reason})")).unwrap_or_default();
            output::print_notice(&format!(
                "Nothing has come for {} s{last_error}; still asking.",
                STALL_TIMEOUT.as_secs()
            ));
        }
        let is_terminal = io::stderr().is_terminal();
        if self.shown_at.elapsed() < if is_terminal { TERMINAL_INTERVAL } else { LOG_INTERVAL } {
            return;
        }
        self.shown_at = Instant::now();
        let copied: u64 = lanes().map(|lane| lane.progress.copied).sum();
        let rate = (done - self.initial_done) as f64 / self.began.elapsed().as_secs_f64();
        let left = match all - done {
            0 if follows => "up to date, and following".to_owned(),
            left if rate > 0.0 => format!("about {} left", format_eta(left as f64 / rate)),
            _ => "it has just begun".to_owned(),
        };
        let percent = done * 100 / all.max(1);
        let line = format!("{percent} %, {copied} records copied, {}, {left}", crate::cli::version::format_rate(rate));
        if is_terminal {
            self.is_shown = true;
            escape::progress(&line);
        } else {
            output::print_notice(&line);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_is_as_exact_as_an_estimate_can_be() {
        assert_eq!([3.4, 89.0, 600.0, 11_100.0].map(format_eta), ["3 s", "89 s", "10 min", "3 h 5 min"]);
    }
}
