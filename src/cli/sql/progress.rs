//! The progress of a query: one line that is updated in a terminal, and a line now and then elsewhere.

use crate::cli::copy::span;
use crate::cli::output;
use crate::cluster::sql::{Progress, Sight};
use crate::common::escape;
use std::io::{self, IsTerminal};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, mpsc};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// Between two lines on a terminal, and elsewhere.
pub const ON_TERMINAL: Duration = Duration::from_secs(1);
pub const ELSEWHERE: Duration = Duration::from_secs(10);

/// See the module.
#[derive(Debug)]
pub struct Ticker {
    screen: Arc<Screen>,
    /// Dropped when it is over.
    end: mpsc::Sender<()>,
    thread: JoinHandle<()>,
}

#[derive(Debug, Default)]
struct Screen {
    /// Whether the progress line is visible.
    is_shown: Mutex<bool>,
    /// Rows are printed to the same screen, so no progress line follows.
    is_taken: AtomicBool,
}

impl Screen {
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
fn sentence(seen: Progress, seconds: f64) -> String {
    let rate = seen.done as f64 / seconds.max(0.001);
    let left = seen.total.saturating_sub(seen.done);
    let percent = seen.done.min(seen.total) * 100 / seen.total.max(1);
    let when = if rate > 0.0 { format!("about {} left", span(left as f64 / rate)) } else { "waiting".to_owned() };
    format!("{percent} %, {} records read, {}, {when}", seen.read, crate::cli::version::rate(rate))
}

impl Ticker {
    /// Tells from now on how a query goes.
    ///
    /// # Errors
    /// If there is no thread for it.
    pub fn begin(sight: Arc<Sight>) -> io::Result<Ticker> {
        let (end, ended) = mpsc::channel();
        let screen = Arc::new(Screen::default());
        let (shared, began) = (Arc::clone(&screen), Instant::now());
        let is_terminal = io::stderr().is_terminal();
        let pause = if is_terminal { ON_TERMINAL } else { ELSEWHERE };
        let thread = std::thread::Builder::new().name("progress".to_owned()).spawn(move || {
            while ended.recv_timeout(pause) == Err(mpsc::RecvTimeoutError::Timeout) {
                let seen = sight.progress();
                if seen.total == 0 || seen.done >= seen.total || shared.is_taken.load(Ordering::Acquire) {
                    continue;
                }
                let line = sentence(seen, began.elapsed().as_secs_f64());
                if is_terminal {
                    let mut is_shown = shared.line();
                    escape::progress(&line);
                    *is_shown = true;
                } else {
                    output::narrate(&line);
                }
            }
        })?;
        Ok(Ticker { screen, end, thread })
    }

    /// Rows are about to be written.
    pub fn make_way(&self) {
        if io::stdout().is_terminal() {
            self.screen.is_taken.store(true, Ordering::Release);
        }
        self.screen.clear();
    }

    /// The query is over.
    pub fn end(self) {
        drop(self.end);
        // This module only prints the progress line.
        let _ = self.thread.join();
        self.screen.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_says_how_long_it_takes() {
        let seen = Progress { read: 90, done: 100, total: 400 };
        assert_eq!(
            sentence(seen, 2.0),
            format!("25 %, 90 records read, {}, about 6 s left", crate::cli::version::rate(50.0))
        );
        assert_eq!(
            sentence(Progress { read: 0, done: 0, total: 400 }, 2.0),
            format!("0 %, 0 records read, {}, waiting", crate::cli::version::rate(0.0))
        );
    }
}
