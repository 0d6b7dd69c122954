//! Reads the terminal's input.
//!
//! Invariant: all pages and queries read through one decoder, because a response can begin on one
//! page and end on the next.
//!
//! Not here: what the bytes mean (`decoder`).

use super::decoder::{InputDecoder, SEQUENCE_TIMEOUT, TerminalEvent};
use parking_lot::{Mutex, MutexGuard};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;
use std::io;
use std::time::{Duration, Instant};

/// For how long after a query its response is expected.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
/// The pause after which a terminal counts as having sent its last mouse report.
const QUIET_TIME: Duration = Duration::from_millis(100);
/// The longest wait for that pause.
const DISCARD_TIME_MAX: Duration = Duration::from_secs(1);

struct InputReader {
    decoder: InputDecoder,
    /// When the last bytes arrived.
    read_at: Option<Instant>,
    /// When the query was sent that has no response yet.
    queried_at: Option<Instant>,
}

impl InputReader {
    /// The time until the decoder's ambiguous bytes count as keys; `None` if it has none.
    fn time_until_timeout(&self) -> Option<Duration> {
        let timeout = self.decoder.timeout()?;
        let expects_response = self.queried_at.is_some_and(|at| at.elapsed() < RESPONSE_TIMEOUT);
        let timeout = if expects_response { timeout.max(SEQUENCE_TIMEOUT) } else { timeout };
        Some(timeout.saturating_sub(self.read_at?.elapsed()))
    }
}

fn lock_reader() -> MutexGuard<'static, InputReader> {
    static READER: Mutex<InputReader> =
        Mutex::new(InputReader { decoder: InputDecoder::new(), read_at: None, queried_at: None });
    READER.lock()
}

/// Notes that the cursor was queried. Until the response, ESC waits longer before it counts as a
/// key.
pub(super) fn expect_response() {
    lock_reader().queried_at = Some(Instant::now());
}

/// Waits for input, at most for `limit`, and returns the events that it completes.
///
/// # Errors
/// `BrokenPipe` if the terminal is gone, and other errors of reading.
pub(super) fn read(limit: Duration) -> io::Result<Vec<TerminalEvent>> {
    let mut reader = lock_reader();
    let limit = reader.time_until_timeout().map_or(limit, |left| left.min(limit));
    if !wait_for_input(limit)? {
        let is_timed_out = reader.time_until_timeout() == Some(Duration::ZERO);
        return Ok(if is_timed_out { reader.decoder.on_timeout() } else { Vec::new() });
    }

    // The process was stopped while it waited, and now runs in the background. Reading would stop
    // it again.
    if !super::is_in_foreground() {
        return Ok(Vec::new());
    }

    let mut bytes = [0; 4_096];
    let count = match rustix::io::read(io::stdin(), &mut bytes) {
        Ok(0) => return Err(io::ErrorKind::BrokenPipe.into()),
        Err(Errno::INTR | Errno::AGAIN) => return Ok(Vec::new()),
        result => result?,
    };
    reader.read_at = Some(Instant::now());

    let events = reader.decoder.decode(&bytes[..count]);
    if events.iter().any(|event| matches!(event, TerminalEvent::CursorColumn(_))) {
        reader.queried_at = None;
    }
    Ok(events)
}

/// Reads and drops input until it pauses. It takes no lock, because it also runs after a panic.
pub(super) fn discard_until_quiet() {
    let started_at = Instant::now();
    let mut bytes = [0; 4_096];
    while started_at.elapsed() < DISCARD_TIME_MAX && wait_for_input(QUIET_TIME).unwrap_or(false) {
        if !matches!(rustix::io::read(io::stdin(), &mut bytes), Ok(1..) | Err(Errno::INTR)) {
            return;
        }
    }
}

/// Whether there are bytes to read within a time. A signal ends the wait.
fn wait_for_input(limit: Duration) -> io::Result<bool> {
    let stdin = io::stdin();
    let limit =
        Timespec { tv_sec: limit.as_secs().cast_signed(), tv_nsec: limit.subsec_nanos().into() };
    let mut fds = [PollFd::new(&stdin, PollFlags::IN)];
    match poll(&mut fds, Some(&limit)) {
        Ok(_) | Err(Errno::INTR) => {}
        Err(error) => return Err(error.into()),
    }

    if fds[0].revents().intersects(PollFlags::HUP | PollFlags::ERR | PollFlags::NVAL) {
        return Err(io::ErrorKind::BrokenPipe.into());
    }
    Ok(fds[0].revents().contains(PollFlags::IN))
}
