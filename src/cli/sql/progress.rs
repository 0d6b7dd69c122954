//! The progress of a query: one line that is updated in a terminal, and a line now and then elsewhere.

use crate::cli::copy::format_eta;
use crate::cli::output;
use kafkarium_sql::{QueryMonitor, QueryProgress};
use kafkarium_text::escape;
use std::io::{self, IsTerminal};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, mpsc};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// Between two lines on a terminal, and elsewhere.
pub const TERMINAL_INTERVAL: Duration = Duration::from_secs(1);
pub const LOG_INTERVAL: Duration = Duration::from_secs(10);

/// A thread that prints the progress of a query to standard error.
#[derive(Debug)]
pub struct ProgressTicker {
    screen: Arc<LineState>,
    /// Dropped when it is over.
    stop: mpsc::Sender<()>,
    thread: JoinHandle<()>,
}

#[derive(Debug, Default)]
struct LineState {
    /// Whether the progress line is visible.
    is_shown: Mutex<bool>,
    /// Rows are printed to the same screen, so no progress line follows.
    is_suppressed: AtomicBool,
}

impl LineState {
    fn line(&self) -> MutexGuard<'_, bool> {
        self.is_shown.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn clear(&self) {
        if std::mem::take(&mut *self.line()) {
            escape::progress("");
        }
    }
}

/// How far it has come after so many seconds.
fn format_progress(progress: QueryProgress, seconds: f64) -> String {
    let rate = progress.done as f64 / seconds.max(0.001);
    let left = progress.total.saturating_sub(progress.done);
    let percent = progress.done.min(progress.total) * 100 / progress.total.max(1);
    let when = if rate > 0.0 { format!("about {} left", format_eta(left as f64 / rate)) } else { "waiting".to_owned() };
    format!("{percent} %, {} records read, {}, {when}", progress.read, crate::cli::version::format_rate(rate))
}

impl ProgressTicker {
    /// Tells from now on how a query goes.
    ///
    /// # Errors
    /// If there is no thread for it.
    pub fn start(monitor: Arc<QueryMonitor>) -> io::Result<ProgressTicker> {
        let (stop, ended) = mpsc::channel();
        let screen = Arc::new(LineState::default());
        let (shared, began) = (Arc::clone(&screen), Instant::now());
        let is_terminal = io::stderr().is_terminal();
        let pause = if is_terminal { TERMINAL_INTERVAL } else { LOG_INTERVAL };
        let thread = std::thread::Builder::new().name("progress".to_owned()).spawn(move || {
            while ended.recv_timeout(pause) == Err(mpsc::RecvTimeoutError::Timeout) {
                let progress = monitor.progress();
                if progress.total == 0
                    || progress.done >= progress.total
                    || shared.is_suppressed.load(Ordering::Acquire)
                {
                    continue;
                }
                let line = format_progress(progress, began.elapsed().as_secs_f64());
                if is_terminal {
                    let mut is_shown = shared.line();
                    escape::progress(&line);
                    *is_shown = true;
                } else {
                    output::print_notice(&line);
                }
            }
        })?;
        Ok(ProgressTicker { screen, stop, thread })
    }

    /// Rows are about to be written.
    pub fn clear_for_output(&self) {
        if io::stdout().is_terminal() {
            self.screen.is_suppressed.store(true, Ordering::Release);
        }
        self.screen.clear();
    }

    /// The query is over.
    pub fn stop(self) {
        drop(self.stop);
        // This module only prints the progress line.
        let _ = self.thread.join();
        self.screen.clear();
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
            format!("25 %, 90 records read, {}, about 6 s left", crate::cli::version::format_rate(50.0))
        );
        assert_eq!(
            format_progress(QueryProgress { read: 0, done: 0, total: 400 }, 2.0),
            format!("0 %, 0 records read, {}, waiting", crate::cli::version::format_rate(0.0))
        );
    }
}
