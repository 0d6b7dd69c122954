//! What a service prints: all of it in a file, and its last lines and exception in memory.

use crate::client::ClientLibrary;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::fs::File;
use std::io::{BufRead, BufReader, Read, Write};
use std::sync::Arc;

/// How many lines are kept in memory, and the length at which a line is split, in bytes.
const LINES_KEPT: usize = 20;
const LINE_BYTES_MAX: u64 = 500;
/// How much of an exception is quoted.
const EXCEPTION_CHARS_MAX: usize = 200;
/// The most bytes in the file.
const FILE_BYTES_MAX: usize = 256 << 20;

#[derive(Default)]
struct LogState {
    file: Option<File>,
    file_bytes: usize,
    last_lines: VecDeque<String>,
    exception: Option<String>,
    framework: Option<ClientLibrary>,
}

/// The output of several processes.
#[derive(Clone, Default)]
pub(crate) struct ServiceLog(Arc<Mutex<LogState>>);

impl ServiceLog {
    pub(crate) fn with_file(file: File) -> ServiceLog {
        ServiceLog(Arc::new(Mutex::new(LogState { file: Some(file), ..LogState::default() })))
    }

    pub(crate) fn last_lines(&self) -> Vec<String> {
        self.0.lock().last_lines.iter().cloned().collect()
    }

    /// The last line with an exception since the previous call.
    pub(crate) fn take_exception(&self) -> Option<String> {
        self.0.lock().exception.take()
    }

    /// The framework that its lines name.
    pub(crate) fn framework(&self) -> Option<ClientLibrary> {
        self.0.lock().framework
    }

    /// Adds a line of the check to the file.
    pub(crate) fn add_note(&self, text: &str) {
        self.0.lock().write(format!("--- kafkarium check: {text}\n").as_bytes());
    }

    /// Adds the lines of a process to the log, until its output is closed.
    pub(crate) fn read_lines(&self, output: impl Read) {
        let mut output = BufReader::new(output);
        let mut line = Vec::new();
        while (&mut output)
            .take(LINE_BYTES_MAX)
            .read_until(b'\n', &mut line)
            .is_ok_and(|length| length > 0)
        {
            let mut state = self.0.lock();
            let text = String::from_utf8_lossy(&line).trim_end().to_owned();
            state.write(&line);

            state.framework = state.framework.or_else(|| ClientLibrary::from_output(&text));
            if names_exception(&text) {
                state.exception =
                    Some(without_colors(text.trim()).chars().take(EXCEPTION_CHARS_MAX).collect());
            }

            if state.last_lines.len() == LINES_KEPT {
                state.last_lines.pop_front();
            }
            state.last_lines.push_back(text);
            line.clear();
        }
    }
}

impl LogState {
    /// A full disk ends the file, and not the check.
    fn write(&mut self, bytes: &[u8]) {
        self.file_bytes += bytes.len();
        if let Some(file) = &mut self.file
            && (file.write_all(bytes).is_err() || self.file_bytes > FILE_BYTES_MAX)
        {
            self.file = None;
        }
    }
}

/// A line without the escape sequences that loggers use for colours.
fn without_colors(line: &str) -> String {
    let mut parts = line.split("\x1b[");
    let first = parts.next().unwrap_or_default();
    [first]
        .into_iter()
        .chain(parts.map(|part| part.split_once('m').map_or(part, |(_, text)| text)))
        .collect()
}

/// Whether a line is the message of an exception or a panic, and not a frame or the source code of
/// its stack trace.
fn names_exception(line: &str) -> bool {
    let is_frame = line.starts_with([' ', '\t']) && !line.trim_start().starts_with('|');
    let ends_with_name = ["Exception", "Error"].iter().any(|name| line.ends_with(name));
    !is_frame
        && (ends_with_name
            || ["Exception:", "Error:", "panic:", "panicked at"].iter().any(|it| line.contains(it)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_exception_is_found_without_its_frames() {
        for (output, expected) in [
            (
                "Traceback:\n  File \"a.py\"\n    except KeyError:\nKeyError: 'id'\nbye\n",
                Some("KeyError: 'id'"),
            ),
            (
                "a.BException: x\n\tat a.B\nCaused by: c.DException: y\n\tat c.D\n",
                Some("Caused by: c.DException: y"),
            ),
            ("\x1b[38;5;3m[Nest]\x1b[39m Error: reset\n", Some("[Nest] Error: reset")),
            ("panic: no database\n\ngoroutine 1\n", Some("panic: no database")),
            ("started without an error\n", None),
        ] {
            let log = ServiceLog::default();
            log.read_lines(output.as_bytes());
            assert_eq!((log.take_exception().as_deref(), log.take_exception()), (expected, None));
        }
    }
}
