//! Standard output for the records of `consume`.
//!
//! Invariant: a member of a group does not block on a full pipe, so its heartbeats go on. It takes
//! records only while the pipe has room, so that it holds few that it can neither print nor commit.

use kafkarium_text::escape::{self, TerminalSanitizingWriter};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;
use std::io::{self, IsTerminal, Stdout, Write};
use std::time::{Duration, Instant};

/// The bytes that are gathered for a write that may block.
const BUFFER_BYTES: usize = 64 << 10;
/// The bytes that a writable pipe takes without blocking: a page on Linux, else POSIX's minimum.
const PIPE_BYTES: usize = if cfg!(target_os = "linux") { 4_096 } else { 512 };
/// How long a member waits for the pipe between two flushes.
const WAIT_MAX: Duration = Duration::from_millis(50);

/// Buffers whole records, and writes them to standard output.
pub(super) struct RecordOutput {
    /// The text of the records. The printer appends to it.
    pub(super) buffer: Vec<u8>,
    /// How many of those bytes are written.
    written: usize,
    stream: TerminalSanitizingWriter<Stdout>,
    may_block: bool,
    /// The most bytes of one write.
    write_bytes_max: usize,
    /// When it stops waiting for the pipe, until the next flush.
    wait_until: Option<Instant>,
}

impl RecordOutput {
    pub(super) fn new(may_block: bool) -> RecordOutput {
        // A character that is split between two writes to a terminal would be escaped.
        let writes_all = may_block || io::stdout().is_terminal();
        RecordOutput {
            buffer: Vec::new(),
            written: 0,
            stream: escape::sanitized_stdout(),
            may_block,
            write_bytes_max: if writes_all { usize::MAX } else { PIPE_BYTES },
            wait_until: None,
        }
    }

    /// Ends the line of a record.
    pub(super) fn end_record(&mut self) -> io::Result<()> {
        self.buffer.push(b'\n');
        if self.may_block && self.buffer.len() >= BUFFER_BYTES {
            self.write_buffer()?;
        }
        Ok(())
    }

    /// Whether another record can be written without a wait, unless it is a large one.
    pub(super) fn has_room(&mut self) -> io::Result<bool> {
        if (1..PIPE_BYTES / 2).contains(&self.buffer.len()) {
            return Ok(true);
        }
        Ok(self.write_buffer()? && self.wait_until_writable()?)
    }

    /// Writes what the pipe takes, and returns whether that was everything.
    pub(super) fn flush(&mut self) -> io::Result<bool> {
        let result = self.write_buffer();
        self.wait_until = None;
        result
    }

    fn write_buffer(&mut self) -> io::Result<bool> {
        while self.written < self.buffer.len() {
            if !self.wait_until_writable()? {
                return Ok(false);
            }

            let rest = &self.buffer[self.written..];
            let piece = &rest[..rest.len().min(self.write_bytes_max)];
            self.stream.write_all(piece)?;
            self.stream.flush()?;
            self.written += piece.len();
        }

        self.buffer.clear();
        self.written = 0;
        Ok(true)
    }

    /// Returns whether it may write now. A closed pipe counts, because the write reports it.
    fn wait_until_writable(&mut self) -> io::Result<bool> {
        if self.may_block {
            return Ok(true);
        }

        let now = Instant::now();
        let left = self.wait_until.get_or_insert(now + WAIT_MAX).saturating_duration_since(now);
        let timeout = Timespec::try_from(left).map_err(io::Error::other)?;
        match poll(&mut [PollFd::new(self.stream.get_ref(), PollFlags::OUT)], Some(&timeout)) {
            Ok(0) | Err(Errno::INTR) => Ok(false),
            Ok(_) => Ok(true),
            Err(error) => Err(error.into()),
        }
    }
}
