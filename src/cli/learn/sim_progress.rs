//! Reports the progress of a lesson's line while the simulator computes it.
//!
//! Not here: when a report is due (`progress`).

use crate::cli::common::output;
use crate::cli::common::progress::{CliProgressPrinter, format_eta, reporting_interval};
use kafkarium_base::time::Instant;
use std::cell::RefCell;

thread_local! {
    /// The running line, and its printer. A timeline can be copied, so it takes a function without
    /// state.
    static RUNNING: RefCell<Option<(String, CliProgressPrinter)>> = const { RefCell::new(None) };
}

/// Runs a line. [`report`] prints its progress meanwhile.
pub(crate) fn while_running<T>(line: &str, run: impl FnOnce() -> T) -> T {
    RUNNING.set(Some((line.to_owned(), CliProgressPrinter::new(reporting_interval()))));
    let result = run();
    RUNNING.set(None);
    output::clear_progress();
    result
}

/// Prints the simulated time, if a report is due.
pub(crate) fn report(now: Instant) {
    RUNNING.with_borrow_mut(|running| {
        let Some((line, printer)) = running else { return };
        printer.print_if_due(|elapsed| {
            let simulated = format_eta(now.as_millis() as f64 / 1_000.0);
            format!(
                "Simulating {line}: at {simulated} of cluster time, after {}",
                format_eta(elapsed.as_secs_f64())
            )
        });
    });
}
