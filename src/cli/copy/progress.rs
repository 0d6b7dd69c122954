//! The progress of a copy: one line that is updated in a terminal, and a line now and then elsewhere.

use crate::cli::output;
use crate::client::copying::Lane;
use crate::cluster::workload::transfer::copy::Sight;
use crate::common::escape;
use std::io::{self, IsTerminal};
use std::time::{Duration, Instant};

/// Between two lines on a terminal, and elsewhere.
const ON_TERMINAL: Duration = Duration::from_secs(1);
const ELSEWHERE: Duration = Duration::from_secs(10);
/// After this time without progress a message names the missing response.
const SILENT_FOR: Duration = Duration::from_secs(30);

/// See the module.
pub struct Progress {
    began: Instant,
    shown_at: Instant,
    is_shown: bool,
    /// Offsets gone through when it began.
    begun_at: u64,
    /// Bytes received and offsets gone through last, and since when.
    last: (u64, u64, Instant),
    is_silent: bool,
}

/// How much of a lane is done, and of how much, in offsets. What has no end counts as far as it has come.
fn passed(lane: &Lane, start: i64) -> (u64, u64) {
    let done = u64::try_from(lane.progress.next - start).unwrap_or(0);
    let all = lane.end.map_or(done, |end| u64::try_from(end - start).unwrap_or(0));
    if lane.is_done() { (all, all) } else { (done, all) }
}

/// `45 s`, `12 min`, `3 h 5 min`.
pub fn span(seconds: f64) -> String {
    match seconds {
        ..90.0 => format!("{seconds:.0} s"),
        ..5_400.0 => format!("{:.0} min", seconds / 60.0),
        _ => format!("{:.0} h {:.0} min", (seconds / 3_600.0).floor(), (seconds % 3_600.0) / 60.0),
    }
}

impl Progress {
    /// Nothing was shown yet.
    pub fn new() -> Progress {
        let now = Instant::now();
        let last = (0, 0, now);
        Progress { began: now, shown_at: now, is_shown: false, begun_at: u64::MAX, last, is_silent: false }
    }

    /// Clears the progress line before other output.
    pub fn make_way(&mut self) {
        if std::mem::take(&mut self.is_shown) {
            escape::progress("");
        }
    }

    /// Prints the progress, if it is time. `start` is the first offset of each lane.
    pub fn see(&mut self, sight: Sight<'_>, start: impl Fn(&Lane) -> i64, follows: bool) {
        let lanes = || sight.copying.lanes().map(|(_, lane)| lane);
        let (done, all) = lanes().map(|lane| passed(lane, start(lane))).fold((0, 0), |a, b| (a.0 + b.0, a.1 + b.1));
        self.begun_at = self.begun_at.min(done);
        if (sight.received, done) != (self.last.0, self.last.1) {
            self.last = (sight.received, done, Instant::now());
            self.is_silent = false;
        } else if self.last.2.elapsed() > SILENT_FOR && !self.is_silent {
            self.is_silent = true;
            self.make_way();
            let trouble = sight.trouble.map(|reason| format!(" ({reason})")).unwrap_or_default();
            output::narrate(&format!("Nothing has come for {} s{trouble}; still asking.", SILENT_FOR.as_secs()));
        }
        let is_terminal = io::stderr().is_terminal();
        if self.shown_at.elapsed() < if is_terminal { ON_TERMINAL } else { ELSEWHERE } {
            return;
        }
        self.shown_at = Instant::now();
        let copied: u64 = lanes().map(|lane| lane.progress.copied).sum();
        let rate = (done - self.begun_at) as f64 / self.began.elapsed().as_secs_f64();
        let left = match all - done {
            0 if follows => "up to date, and following".to_owned(),
            left if rate > 0.0 => format!("about {} left", span(left as f64 / rate)),
            _ => "it has just begun".to_owned(),
        };
        let percent = done * 100 / all.max(1);
        let line = format!("{percent} %, {copied} records copied, {}, {left}", crate::cli::version::rate(rate));
        if is_terminal {
            self.is_shown = true;
            escape::progress(&line);
        } else {
            output::narrate(&line);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_is_as_exact_as_an_estimate_can_be() {
        assert_eq!([3.4, 89.0, 600.0, 11_100.0].map(span), ["3 s", "89 s", "10 min", "3 h 5 min"]);
    }
}
