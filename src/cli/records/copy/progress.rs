//! The progress of a copy: one line that is updated in a terminal, and a line now and then
//! elsewhere.

use crate::cli::common::progress::{
    CliProgressPrinter, format_eta, format_rate, reporting_interval,
};
use kafkarium_client::copying::{PartitionCopySpec, TopicCopier};

/// Prints the progress of a copy to standard error.
pub(crate) struct CopyProgressPrinter {
    timer: CliProgressPrinter,
    /// The offsets that were already copied at the start.
    initial_done: u64,
}

/// The copied and the total offsets of a partition. Without an end offset, the total is the current
/// position.
fn copied_and_total_offsets(copy: &PartitionCopySpec, start: i64) -> (u64, u64) {
    let done = u64::try_from(copy.progress.next_offset - start).unwrap_or(0);
    let all = copy.end.map_or(done, |end| u64::try_from(end - start).unwrap_or(0));
    if copy.is_done() { (all, all) } else { (done, all) }
}

impl CopyProgressPrinter {
    /// Starts before any progress was printed.
    pub(crate) fn new() -> CopyProgressPrinter {
        CopyProgressPrinter {
            timer: CliProgressPrinter::new(reporting_interval()),
            initial_done: u64::MAX,
        }
    }

    /// Prints the progress, if it is time. `start` is the first offset of each partition.
    pub(crate) fn print_if_due(
        &mut self,
        copier: &TopicCopier,
        start: impl Fn(&PartitionCopySpec) -> i64,
        follows: bool,
    ) {
        let copies = || copier.partition_copies().map(|(_, copy)| copy);
        let (done, all) = copies()
            .map(|copy| copied_and_total_offsets(copy, start(copy)))
            .fold((0, 0), |a, b| (a.0 + b.0, a.1 + b.1));
        self.initial_done = self.initial_done.min(done);
        self.timer.print_if_due(|elapsed| {
            let copied: u64 = copies().map(|copy| copy.progress.copied).sum();
            let rate = (done - self.initial_done) as f64 / elapsed.as_secs_f64();
            let left = match all - done {
                0 if follows => "up to date, and following".to_owned(),
                left if rate > 0.0 => format!("about {} left", format_eta(left as f64 / rate)),
                _ => "it has just begun".to_owned(),
            };
            format!(
                "{} %, {copied} records copied, {}, {left}",
                done * 100 / all.max(1),
                format_rate(rate)
            )
        });
    }
}
