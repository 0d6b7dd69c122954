//! Standard output for a process that has to end on request, even if no program reads the pipe: a
//! full pipe blocks a normal write.
//!
//! Invariants: output arrives in order. A writer blocks only while too much is unread, and no
//! longer once the process is ending. The thread that writes may stay blocked in the pipe; it ends
//! with the process.

use parking_lot::{Condvar, Mutex};
use std::io::{self, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// The capacity of the buffer, in bytes.
const BUFFER_MAX: usize = 1 << 20;
/// How often a blocked writer checks whether the process is ending.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How long the last output waits for a reader.
const DRAIN_TIMEOUT: Duration = Duration::from_millis(300);

#[derive(Default)]
struct PendingCliOutput {
    pending: Vec<u8>,
    is_writing: bool,
    /// Why nothing can be written any more.
    error: Option<io::ErrorKind>,
    is_closed: bool,
}

#[derive(Default)]
struct SharedOutputBuffer {
    state: Mutex<PendingCliOutput>,
    changed: Condvar,
}

/// A writer with a buffer and a thread of its own, so that a full pipe cannot keep the process from
/// ending.
pub(crate) struct BackgroundOutputWriter {
    shared: Arc<SharedOutputBuffer>,
    shutdown: Arc<AtomicBool>,
}

impl BackgroundOutputWriter {
    /// Starts the thread that writes the buffer to `out`. `shutdown` ends the waits of writers.
    ///
    /// # Errors
    /// If the operating system gives no thread.
    pub(crate) fn spawn(
        out: impl Write + Send + 'static,
        shutdown: Arc<AtomicBool>,
    ) -> io::Result<BackgroundOutputWriter> {
        let shared = Arc::<SharedOutputBuffer>::default();
        let writing = Arc::clone(&shared);
        std::thread::Builder::new()
            .name("output".to_owned())
            .spawn(move || write_loop(&writing, out))?;
        Ok(BackgroundOutputWriter { shared, shutdown })
    }

    /// Whether something can be written at once. False when the pipe is closed.
    pub(crate) fn has_capacity(&self) -> bool {
        let state = self.shared.state.lock();
        state.error.is_none() && state.pending.len() < BUFFER_MAX
    }

    /// Writes without waiting, whether or not there is space: for callers that have checked it, and
    /// for single messages.
    pub(crate) fn push(&self, bytes: &[u8]) {
        let mut state = self.shared.state.lock();
        if state.error.is_none() {
            state.pending.extend_from_slice(bytes);
            self.shared.changed.notify_all();
        }
    }
}

fn write_loop(shared: &SharedOutputBuffer, mut out: impl Write) {
    let mut state = shared.state.lock();
    loop {
        if !state.pending.is_empty() {
            let waiting = std::mem::take(&mut state.pending);
            state.is_writing = true;
            // The write may block, so the lock is released for it.
            drop(state);
            let written = out.write_all(&waiting).and_then(|()| out.flush());
            state = shared.state.lock();
            state.is_writing = false;
            state.error = written.err().map(|error| error.kind());
            shared.changed.notify_all();
        }

        if state.error.is_some() || (state.is_closed && state.pending.is_empty()) {
            return;
        }
        if state.pending.is_empty() {
            shared.changed.wait(&mut state);
        }
    }
}

impl Write for BackgroundOutputWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut state = self.shared.state.lock();
        while state.error.is_none() && state.pending.len() >= BUFFER_MAX {
            if self.shutdown.load(Ordering::Acquire) {
                // A process that ends may drop this first.
                return Ok(bytes.len());
            }
            self.shared.changed.wait_for(&mut state, POLL_INTERVAL);
        }
        if let Some(kind) = state.error {
            return Err(kind.into());
        }
        state.pending.extend_from_slice(bytes);
        self.shared.changed.notify_all();
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.shared.state.lock().error.map_or(Ok(()), |kind| Err(kind.into()))
    }
}

impl Drop for BackgroundOutputWriter {
    fn drop(&mut self) {
        let until = Instant::now() + DRAIN_TIMEOUT;
        let mut state = self.shared.state.lock();
        state.is_closed = true;
        self.shared.changed.notify_all();
        while state.error.is_none() && (state.is_writing || !state.pending.is_empty()) {
            let left = until.saturating_duration_since(Instant::now());
            if left.is_zero() && self.shutdown.load(Ordering::Acquire) {
                return;
            }
            self.shared.changed.wait_for(&mut state, left.max(POLL_INTERVAL));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Read;
    use std::os::unix::net::UnixStream;

    const TEST_TIMEOUT: Duration = Duration::from_mins(1);

    /// The end that is written, and the end that is read.
    fn socket_pair() -> (UnixStream, UnixStream) {
        let (ours, theirs) = UnixStream::pair().expect("a pair of sockets");
        ours.set_write_timeout(Some(TEST_TIMEOUT)).expect("a limit");
        theirs.set_read_timeout(Some(TEST_TIMEOUT)).expect("a limit");
        (ours, theirs)
    }

    #[test]
    fn all_output_arrives() {
        let (ours, mut theirs) = socket_pair();
        let mut output = BackgroundOutputWriter::spawn(ours, Arc::default()).expect("a thread");
        let reading = std::thread::spawn(move || {
            let mut read = Vec::new();
            theirs.read_to_end(&mut read).map(|_| read)
        });
        let line = [b'x'; 10_000];
        for _ in 0..300 {
            output.write_all(&line).expect("the reader frees capacity");
        }
        drop(output);
        assert_eq!(reading.join().expect("read").expect("to the end").len(), 3_000_000);
    }

    #[test]
    fn an_ending_process_does_not_wait_for_a_reader() {
        let (ours, theirs) = socket_pair();
        let shutdown = Arc::new(AtomicBool::new(false));
        let mut output =
            BackgroundOutputWriter::spawn(ours, Arc::clone(&shutdown)).expect("a thread");
        while output.has_capacity() {
            output.write_all(&[b'x'; 100_000]).expect("kept");
        }
        shutdown.store(true, Ordering::Release);
        output.write_all(&[b'x'; 100_000]).expect("it goes on");

        let shared = Arc::clone(&output.shared);
        drop(output);
        assert!(shared.state.lock().error.is_none(), "it has waited for the socket's timeout");
        drop(theirs);
    }

    #[test]
    fn a_closed_pipe_is_reported() {
        let (ours, theirs) = socket_pair();
        drop(theirs);
        let mut output = BackgroundOutputWriter::spawn(ours, Arc::default()).expect("a thread");
        let deadline = Instant::now() + TEST_TIMEOUT;
        let kind = loop {
            assert!(Instant::now() < deadline, "no write has failed");
            if let Err(error) = output.write_all(b"x") {
                break error.kind();
            }
        };
        assert!(kind == io::ErrorKind::BrokenPipe && !output.has_capacity());
    }
}
