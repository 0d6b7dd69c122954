//! The recorded range of a live cluster, and the events before and after the viewed time.
//!
//! Invariant: every time in this range can be requested ([`super::ViewRequest::at_ms`]) and is
//! shown exactly.
//!
//! Not here: the recorded states.

use kafkarium_command::quote_word;
use std::fs::File;
use std::io::{ErrorKind, Write};
use std::path::Path;

/// The recording, as seen from the viewed time. Times are milliseconds of cluster time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct RecordedTimeRange {
    /// The oldest recorded time.
    pub first_ms: u64,
    /// The newest one.
    pub last_ms: u64,
    /// The recorded time before the viewed one.
    pub previous_ms: Option<u64>,
    /// The recorded time after it; `None`: the present is next.
    pub next_ms: Option<u64>,
    /// The last event before the viewed time, by its number, and the first recorded time that shows
    /// it.
    pub event_before: Option<(u64, u64)>,
    /// The first event after the viewed time, and the first recorded time that shows it.
    pub event_after: Option<(u64, u64)>,
}

/// Writes a recording to a new file. Returns a message for the user.
///
/// # Errors
/// If the file exists already, or cannot be written.
pub fn write_recording_file(path: &Path, recording: &[u8]) -> Result<String, String> {
    let shown = path.display();
    let failed = |error| format!("cannot write {shown}: {error}");
    let mut file = match File::create_new(path) {
        Ok(file) => file,
        Err(error) if error.kind() == ErrorKind::AlreadyExists => {
            return Err(format!("{shown} is there already"));
        }
        Err(error) => return Err(failed(error)),
    };

    if let Err(error) = file.write_all(recording) {
        // A partial file would block the next attempt.
        let _ = std::fs::remove_file(path);
        return Err(failed(error));
    }
    Ok(format!("Wrote {shown}; kafkarium open {} shows it.", quote_word(&path.to_string_lossy())))
}
