//! The progress of a query: one line that is updated in a terminal, and a line now and then
//! elsewhere.

use crate::cli::common::output;
use crate::cli::common::progress::{format_eta, format_rate, reporting_interval};
use kafkarium_sql::{QueryProgress, SqlQueryProgressHandle};
use std::io::{self, IsTerminal};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;
use std::time::Instant;

/// A thread that prints the progress of a query to standard error.
#[derive(Debug)]
pub(crate) struct QueryProgressPrinter {
    /// Rows are printed to the same screen, so no progress line follows.
    is_suppressed: Arc<AtomicBool>,
    /// Dropping it stops the thread.
    stop: mpsc::Sender<()>,
    thread: JoinHandle<()>,
}

/// Formats the progress of a query after this many seconds.
fn format_progress(progress: QueryProgress, seconds: f64) -> String {
    let rate = progress.done as f64 / seconds.max(0.001);
    let left = progress.total.saturating_sub(progress.done);
    let percent = progress.percent();
    let when = if rate > 0.0 {
        format!("about {} left", format_eta(left as f64 / rate))
    } else {
        "waiting".to_owned()
    };
    format!("{percent} %, {} records read, {}, {when}", progress.read, format_rate(rate))
}

impl QueryProgressPrinter {
    /// Starts to print the progress of a query.
    ///
    /// # Errors
    /// If there is no thread for it.
    pub(crate) fn start(monitor: Arc<SqlQueryProgressHandle>) -> io::Result<QueryProgressPrinter> {
        let (stop, ended) = mpsc::channel();
        let is_suppressed = Arc::new(AtomicBool::new(false));
        let suppressed = Arc::clone(&is_suppressed);
        let started_at = Instant::now();
        let thread = std::thread::Builder::new().name("progress".to_owned()).spawn(move || {
            while ended.recv_timeout(reporting_interval()) == Err(mpsc::RecvTimeoutError::Timeout) {
                let progress = monitor.progress();
                if progress.done < progress.total && !suppressed.load(Ordering::Acquire) {
                    output::print_progress(&format_progress(
                        progress,
                        started_at.elapsed().as_secs_f64(),
                    ));
                }
            }
        })?;
        Ok(QueryProgressPrinter { is_suppressed, stop, thread })
    }

    /// Clears the progress line before rows are written.
    pub(crate) fn clear_for_output(&self) {
        if io::stdout().is_terminal() {
            self.is_suppressed.store(true, Ordering::Release);
        }
        output::clear_progress();
    }

    /// Stops the thread at the end of the query.
    pub(crate) fn stop(self) {
        drop(self.stop);
        // This module only prints the progress line.
        let _ = self.thread.join();
        output::clear_progress();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_line_estimates_the_remaining_time() {
        let progress = QueryProgress { read: 90, done: 100, total: 400 };
        assert_eq!(
            format_progress(progress, 2.0),
            format!("25 %, 90 records read, {}, about 6 s left", format_rate(50.0))
        );
        assert_eq!(
            format_progress(QueryProgress { read: 0, done: 0, total: 400 }, 2.0),
            format!("0 %, 0 records read, {}, waiting", format_rate(0.0))
        );
    }
}
