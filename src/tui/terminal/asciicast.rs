//! Writes what a terminal shows as an asciicast: a header, then one event per line.
//!
//! Invariants: every event is written at once and complete, so a recording that ends early is
//! valid, and none is kept in memory. Times are whole milliseconds, so errors do not add up. A
//! recording ends at [`SIZE_MAX`].
//!
//! Not here: what is recorded, and when.

use super::formats::{self, AsciicastVersion};
use serde_json::json;
use std::io::{self, Write};

/// The largest size of a recording, in bytes.
pub(crate) const SIZE_MAX: u64 = 1 << 30;

/// The longest pause that a player keeps, in seconds. Without a limit in the header, agg cuts each
/// pause to five seconds.
const IDLE_TIME_LIMIT_S: u64 = 3_600;

/// The header of a recording.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct AsciicastHeader {
    pub version: AsciicastVersion,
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
    version: AsciicastVersion,
    started_ms: u64,
    last_ms: u64,
    written: u64,
}

impl<W: Write> AsciicastWriter<W> {
    /// Begins a recording.
    ///
    /// # Errors
    /// If writing fails.
    pub(crate) fn start(
        out: W,
        header: &AsciicastHeader,
        now_ms: u64,
    ) -> io::Result<AsciicastWriter<W>> {
        let AsciicastHeader { version, columns, rows, timestamp_s, title } = header;
        let line = match version {
            AsciicastVersion::V2 => json!({
                "version": 2,
                "width": columns,
                "height": rows,
                "env": { "TERM": "xterm-256color" },
                "timestamp": timestamp_s,
                "idle_time_limit": IDLE_TIME_LIMIT_S,
                "title": title,
            }),
            AsciicastVersion::V3 => json!({
                "version": 3,
                "term": { "cols": columns, "rows": rows, "type": "xterm-256color" },
                "timestamp": timestamp_s,
                "idle_time_limit": IDLE_TIME_LIMIT_S,
                "title": title,
            }),
        };

        let mut recorder = AsciicastWriter {
            out,
            version: *version,
            started_ms: now_ms,
            last_ms: now_ms,
            written: 0,
        };
        recorder.write_json_line(&line)?;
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
        if self.version == AsciicastVersion::V3 {
            self.write_event(now_ms, "x", &status.to_string())?;
        }
        Ok(self.out)
    }

    fn write_if_not_full(&mut self, now_ms: u64, code: &str, data: &str) -> io::Result<()> {
        if self.written >= SIZE_MAX {
            return Err(io::Error::other("the recording has reached 1 GiB"));
        }
        self.write_event(now_ms, code, data)
    }

    fn write_event(&mut self, now_ms: u64, code: &str, data: &str) -> io::Result<()> {
        // Version 2 counts from the start of the recording, and version 3 from the previous event.
        let since_ms =
            if self.version == AsciicastVersion::V2 { self.started_ms } else { self.last_ms };
        self.last_ms = self.last_ms.max(now_ms);
        let interval_ms = self.last_ms - since_ms;
        // Formatted by hand: a double would print 0.033 as 0.033000000000000002.
        let data = serde_json::Value::from(data);
        let line =
            format!("[{}.{:03}, \"{code}\", {data}]\n", interval_ms / 1_000, interval_ms % 1_000);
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
    version: AsciicastVersion,
    size: (u16, u16),
    now_ms: u64,
) -> io::Result<AsciicastWriter<std::fs::File>> {
    formats::check_recording_name(path)?;
    if formats::is_svg(path) {
        return Err(io::Error::new(
            io::ErrorKind::InvalidInput,
            "lines are recorded as an asciicast (.cast); an SVG needs the console in a terminal",
        ));
    }

    let since_1970 =
        std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap_or_default();
    let header = AsciicastHeader {
        version,
        columns: size.0,
        rows: size.1,
        timestamp_s: since_1970.as_secs(),
        title: format!("kafkarium {}", env!("CARGO_PKG_VERSION")),
    };
    // An earlier recording stays if not even the header fits on the disk.
    let AsciicastWriter { out, version, started_ms, last_ms, written } =
        AsciicastWriter::start(Vec::new(), &header, now_ms)?;
    Ok(AsciicastWriter {
        out: kafkarium_text::replace_file(path, out)?,
        version,
        started_ms,
        last_ms,
        written,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::Value;

    #[test]
    fn every_line_is_an_event_and_times_are_intervals() {
        let title = AsciicastHeader {
            version: AsciicastVersion::V3,
            columns: 80,
            rows: 24,
            timestamp_s: 1_700_000_000,
            title: "a \"title\"".into(),
        };
        let mut recorder = AsciicastWriter::start(Vec::new(), &title, 10_000).expect("written");
        recorder.write_output(10_033, "\x1b[2Jéé\r\n").expect("written");
        recorder.write_output(10_040, "").expect("nothing to write");
        recorder.write_marker(11_500, "kill 2").expect("written");
        recorder
            .write_resize(11_400, 100, 30)
            .expect("a clock that goes back is taken to stand still");
        let bytes = recorder.finish(12_000, 0).expect("written");
        let text = String::from_utf8(bytes).expect("UTF-8");
        let lines: Vec<Value> =
            text.lines().map(|line| serde_json::from_str(line).expect("JSON")).collect();
        assert_eq!(lines[0]["version"], 3);
        assert_eq!(
            (&lines[0]["term"]["cols"], &lines[0]["term"]["rows"]),
            (&80.into(), &24.into())
        );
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
    fn version_2_counts_from_the_start_and_has_no_exit() {
        let header = AsciicastHeader {
            version: AsciicastVersion::V2,
            columns: 80,
            rows: 24,
            timestamp_s: 0,
            title: String::new(),
        };
        let mut recorder = AsciicastWriter::start(Vec::new(), &header, 10_000).expect("written");
        recorder.write_output(10_500, "a").expect("written");
        recorder.write_output(12_000, "b").expect("written");

        let text = String::from_utf8(recorder.finish(13_000, 0).expect("written")).expect("UTF-8");
        let lines: Vec<Value> =
            text.lines().map(|line| serde_json::from_str(line).expect("JSON")).collect();
        assert_eq!([&lines[0]["version"], &lines[0]["width"], &lines[0]["height"]], [2, 80, 24]);
        assert_eq!(lines[1..], [json!([0.5, "o", "a"]), json!([2.0, "o", "b"])]);
    }

    #[test]
    fn a_full_recording_is_an_error() {
        let title = AsciicastHeader {
            version: AsciicastVersion::V3,
            columns: 80,
            rows: 24,
            timestamp_s: 0,
            title: String::new(),
        };
        let mut recorder = AsciicastWriter::start(io::sink(), &title, 0).expect("written");
        recorder.written = SIZE_MAX;
        assert!(recorder.write_output(1, "x").is_err());
    }
}
