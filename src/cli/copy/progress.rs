//! The progress of a copy: one line that is updated in a terminal, and a line now and then elsewhere.

use crate::cli::progress::{ProgressTimer, StallDetector, format_eta, format_rate, report_interval};
use kafkarium_client::copying::PartitionCopy;
use kafkarium_workload::transfer::copy::CopyStatus;

/// Prints the progress of a copy to standard error.
pub struct CopyProgressLine {
    timer: ProgressTimer,
    stall: StallDetector,
    /// Offsets gone through when it began.
    initial_done: u64,
}

/// How much of a lane is done, and of how much, in offsets. What has no end counts as far as it has come.
fn offsets_done(lane: &PartitionCopy, start: i64) -> (u64, u64) {
    let done = u64::try_from(lane.progress.next - start).unwrap_or(0);
    let all = lane.end.map_or(done, |end| u64::try_from(end - start).unwrap_or(0));
    if lane.is_done() { (all, all) } else { (done, all) }
}

impl CopyProgressLine {
    /// Nothing was shown yet.
    pub fn new() -> CopyProgressLine {
        let (timer, stall) = (ProgressTimer::new(report_interval()), StallDetector::new("Nothing has come"));
        CopyProgressLine { timer, stall, initial_done: u64::MAX }
    }

    /// Prints the progress, if it is time. `start` is the first offset of each lane.
    pub fn update(&mut self, status: CopyStatus<'_>, start: impl Fn(&PartitionCopy) -> i64, follows: bool) {
        let lanes = || status.copying.copies().map(|(_, lane)| lane);
        let (done, all) =
            lanes().map(|lane| offsets_done(lane, start(lane))).fold((0, 0), |a, b| (a.0 + b.0, a.1 + b.1));
        self.initial_done = self.initial_done.min(done);
        self.stall.update(status.received + done, || status.last_error.map(str::to_owned));
        self.timer.update(|elapsed| {
            let copied: u64 = lanes().map(|lane| lane.progress.copied).sum();
            let rate = (done - self.initial_done) as f64 / elapsed.as_secs_f64();
            let left = match all - done {
                0 if follows => "up to date, and following".to_owned(),
                left if rate > 0.0 => format!("about {} left", format_eta(left as f64 / rate)),
                _ => "it has just begun".to_owned(),
            };
            format!("{} %, {copied} records copied, {}, {left}", done * 100 / all.max(1), format_rate(rate))
        });
    }
}
