//! Writes to the terminal, in a way that a signal can end.
//!
//! A terminal that takes no output, as after a dropped ssh connection, blocks a write for ever, and
//! signal handlers restart it. So another thread writes, and the console waits for it.
//!
//! Invariant: the console gives the terminal up only after a signal has asked the process to end.
//!
//! Not here: what is written.

use parking_lot::{Mutex, MutexGuard};
use rustix::fs::{OFlags, fcntl_getfl, fcntl_setfl};
use rustix::io::Errno;
use std::io::{self, Write};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::time::Duration;

/// How long a write may take once the process has to end.
const WRITE_TIMEOUT: Duration = Duration::from_secs(3);

static IS_ENDING: AtomicBool = AtomicBool::new(false);

/// The output to the terminal. All handles share one buffer, which `flush` writes.
pub(super) struct TerminalOutput;

struct OutputState {
    pending: Vec<u8>,
    /// `None` before the first write.
    writer: Option<WriterThread>,
    /// The writer is blocked, and the console no longer waits for it.
    is_given_up: bool,
}

/// The channels to the thread that writes.
struct WriterThread {
    requests: Sender<Vec<u8>>,
    results: Receiver<io::Result<()>>,
}

fn lock_state() -> MutexGuard<'static, OutputState> {
    static STATE: Mutex<OutputState> =
        Mutex::new(OutputState { pending: Vec::new(), writer: None, is_given_up: false });
    STATE.lock()
}

/// Notes that a signal has asked the process to end, so that a blocked write fails.
pub(super) fn limit_writes() {
    IS_ENDING.store(true, Ordering::Release);
}

impl Write for TerminalOutput {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        lock_state().pending.extend_from_slice(bytes);
        Ok(bytes.len())
    }

    /// Fails with `BrokenPipe` if the terminal is given up.
    fn flush(&mut self) -> io::Result<()> {
        let mut state = lock_state();
        let bytes = std::mem::take(&mut state.pending);
        if state.is_given_up {
            return Err(io::ErrorKind::BrokenPipe.into());
        }

        io::stdout().flush()?;
        let writer = match state.writer.take() {
            Some(writer) => writer,
            None => WriterThread::start()?,
        };
        state.writer.insert(writer).write(bytes).unwrap_or_else(|| {
            state.is_given_up = true;
            fail_later_writes();
            Err(io::ErrorKind::BrokenPipe.into())
        })
    }
}

impl WriterThread {
    fn start() -> io::Result<WriterThread> {
        let (requests, requested) = channel::<Vec<u8>>();
        let (written, results) = channel();
        let write = move || requested.iter().try_for_each(|bytes| written.send(write_all(&bytes)));
        std::thread::Builder::new().name("console output".into()).spawn(write)?;
        Ok(WriterThread { requests, results })
    }

    /// The result of a write; `None` if it is blocked although the process has to end.
    fn write(&self, bytes: Vec<u8>) -> Option<io::Result<()>> {
        self.requests.send(bytes).ok()?;
        loop {
            match self.results.recv_timeout(WRITE_TIMEOUT) {
                Err(RecvTimeoutError::Timeout) if !IS_ENDING.load(Ordering::Acquire) => {}
                result => return result.ok(),
            }
        }
    }
}

/// Writes without the lock of standard output, which a blocked write would keep.
fn write_all(mut bytes: &[u8]) -> io::Result<()> {
    while !bytes.is_empty() {
        match rustix::io::write(io::stdout(), bytes) {
            Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
            Ok(count) => bytes = &bytes[count..],
            Err(Errno::INTR) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}

/// Lets the program's last messages fail, which the same terminal would block. Standard error
/// shares this mode if it is that terminal.
fn fail_later_writes() {
    if let Ok(flags) = fcntl_getfl(io::stdout()) {
        let _ = fcntl_setfl(io::stdout(), flags | OFlags::NONBLOCK);
    }
}
