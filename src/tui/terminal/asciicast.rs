//! Writes what a terminal shows as an asciicast v3: a header, then one event per line.
//!
//! Invariants: every event is written at once and complete, so a recording that ends early is valid, and none is kept
//! in memory. Times are whole milliseconds between events, so errors do not add up. A recording ends at [`SIZE_MAX`].
//!
//! Not here: what is recorded, and when.

use serde_json::json;
use std::io::{self, Write};

/// The largest size of a recording, in bytes.
pub(crate) const SIZE_MAX: u64 = 1 << 30;

/// The header of a recording.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct AsciicastHeader {
    /// Columns of the terminal at the beginning.
    pub columns: u16,
    pub rows: u16,
    /// When it begins, in seconds since 1970 UTC.
    pub timestamp_s: u64,
    /// A few words.
    pub title: String,
}

/// A recording that is being written. Times are milliseconds on any clock that does not go back.
#[derive(Debug)]
pub(crate) struct AsciicastWriter<W> {
    out: W,
    last_ms: u64,
    written: u64,
}

impl<W: Write> AsciicastWriter<W> {
    /// Begins a recording.
    ///
    /// # Errors
    /// If writing fails.
    pub(crate) fn start(out: W, header: &AsciicastHeader, now_ms: u64) -> io::Result<AsciicastWriter<W>> {
        let mut recorder = AsciicastWriter { out, last_ms: now_ms, written: 0 };
        recorder.write_json_line(&json!({
            "version": 3,
            "term": { "cols": header.columns, "rows": header.rows, "type": "xterm-256color" },
            "timestamp": header.timestamp_s,
            "title": header.title,
        }))?;
        Ok(recorder)
    }

    /// Records output to the terminal.
    ///
    /// # Errors
    /// If writing fails, or when the recording is full.
    pub(crate) fn write_output(&mut self, now_ms: u64, text: &str) -> io::Result<()> {
        if text.is_empty() { Ok(()) } else { self.write_if_not_full(now_ms, "o", text) }
    }

    /// Records the last output, even if the recording is full.
    ///
    /// # Errors
    /// If writing fails.
    pub(crate) fn write_last_output(&mut self, now_ms: u64, text: &str) -> io::Result<()> {
        self.write_event(now_ms, "o", text)
    }

    /// Adds a marker with a label.
    ///
    /// # Errors
    /// If writing fails, or when the recording is full.
    pub(crate) fn write_marker(&mut self, now_ms: u64, label: &str) -> io::Result<()> {
        self.write_if_not_full(now_ms, "m", label)
    }

    /// Records a new size of the terminal.
    ///
    /// # Errors
    /// If writing fails, or when the recording is full.
    pub(crate) fn write_resize(&mut self, now_ms: u64, columns: u16, rows: u16) -> io::Result<()> {
        self.write_if_not_full(now_ms, "r", &format!("{columns}x{rows}"))
    }

    /// Ends the recording with the program's exit status.
    ///
    /// # Errors
    /// If writing fails.
    pub(crate) fn finish(mut self, now_ms: u64, status: u8) -> io::Result<W> {
        self.write_event(now_ms, "x", &status.to_string())?;
        Ok(self.out)
    }

    fn write_if_not_full(&mut self, now_ms: u64, code: &str, data: &str) -> io::Result<()> {
        if self.written >= SIZE_MAX {
            return Err(io::Error::other("the recording has reached 1 GiB"));
        }
        self.write_event(now_ms, code, data)
    }

    fn write_event(&mut self, now_ms: u64, code: &str, data: &str) -> io::Result<()> {
        let interval_ms = now_ms.saturating_sub(self.last_ms);
        self.last_ms = self.last_ms.max(now_ms);
        // Formatted by hand: a double would print 0.033 as 0.033000000000000002.
        let data = serde_json::Value::from(data);
        let line = format!("[{}.{:03}, \"{code}\", {data}]\n", interval_ms / 1_000, interval_ms % 1_000);
        self.write(line.as_bytes())
    }

    fn write_json_line(&mut self, value: &serde_json::Value) -> io::Result<()> {
        self.write(format!("{value}\n").as_bytes())
    }

    fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.written += bytes.len() as u64;
        self.out.write_all(bytes)?;
        self.out.flush()
    }
}

/// A recording in a file.
///
/// # Errors
/// If the file cannot be made or written.
pub(crate) fn create_recording_file(
    path: &std::path::Path,
    size: (u16, u16),
    now_ms: u64,
) -> io::Result<AsciicastWriter<std::fs::File>> {
    let since_1970 = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap_or_default();
    let header = AsciicastHeader {
        columns: size.0,
        rows: size.1,
        timestamp_s: since_1970.as_secs(),
        title: format!("kafkarium {}", env!("CARGO_PKG_VERSION")),
    };
    // An earlier recording stays if not even the header fits on the disk.
    let AsciicastWriter { out, last_ms, written } = AsciicastWriter::start(Vec::new(), &header, now_ms)?;
    Ok(AsciicastWriter { out: kafkarium_text::replace_file(path, out)?, last_ms, written })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::Value;

    #[test]
    fn every_line_is_an_event_and_times_are_intervals() {
        let title = AsciicastHeader { columns: 80, rows: 24, timestamp_s: 1_700_000_000, title: "a \"title\"".into() };
        let mut recorder = AsciicastWriter::start(Vec::new(), &title, 10_000).expect("written");
        recorder.write_output(10_033, "\x1b[2Jéé\r\n").expect("written");
        recorder.write_output(10_040, "").expect("nothing to write");
        recorder.write_marker(11_500, "kill 2").expect("written");
        recorder.write_resize(11_400, 100, 30).expect("a clock that goes back is taken to stand still");
        let bytes = recorder.finish(12_000, 0).expect("written");
        let text = String::from_utf8(bytes).expect("UTF-8");
        let lines: Vec<Value> = text.lines().map(|line| serde_json::from_str(line).expect("JSON")).collect();
        assert_eq!(lines[0]["version"], 3);
        assert_eq!((&lines[0]["term"]["cols"], &lines[0]["term"]["rows"]), (&80.into(), &24.into()));
        assert_eq!(lines[0]["title"], "a \"title\"");
        assert_eq!(
            lines[1..],
            [
                json!([0.033, "o", "\x1b[2Jéé\r\n"]),
                json!([1.467, "m", "kill 2"]),
                json!([0.0, "r", "100x30"]),
                json!([0.5, "x", "0"])
            ]
        );
    }

    #[test]
    fn a_full_recording_is_an_error() {
        let title = AsciicastHeader { columns: 80, rows: 24, timestamp_s: 0, title: String::new() };
        let mut recorder = AsciicastWriter::start(io::sink(), &title, 0).expect("written");
        recorder.written = SIZE_MAX;
        assert!(recorder.write_output(1, "x").is_err());
    }
}
