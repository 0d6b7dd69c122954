//! Records the console: copies the output to the terminal, and turns it into events of a [`AsciicastWriter`].
//!
//! Invariants: a recording starts with a complete frame, and each event is a complete frame, so no character is cut. At
//! most one frame is kept in memory, and nothing without a recording. The markers are commands and the scenes of a
//! lesson.
//!
//! Not here: the file format (`asciicast`), and when a frame is drawn (`run`).

use super::asciicast::{self, AsciicastWriter};
use kafkarium_view::ClusterView;
use std::cell::RefCell;
use std::fs::File;
use std::io::{self, BufWriter, Stdout, Write};
use std::path::{Path, PathBuf};
use std::rc::Rc;

/// The output since the last frame, while it is recorded.
type CaptureBuffer = Rc<RefCell<Option<Vec<u8>>>>;

/// The output to the terminal, with a copy for the recording.
pub(crate) struct TeeStdout {
    out: BufWriter<Stdout>,
    captured: CaptureBuffer,
}

/// The reader of the copy.
#[derive(Clone, Default)]
pub(crate) struct TerminalOutputCapture(CaptureBuffer);

impl TeeStdout {
    /// The output to the terminal, which is copied while `capture` is open.
    pub(crate) fn new(capture: &TerminalOutputCapture) -> TeeStdout {
        TeeStdout { out: BufWriter::with_capacity(1 << 16, io::stdout()), captured: Rc::clone(&capture.0) }
    }
}

impl Write for TeeStdout {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let count = self.out.write(bytes)?;
        if let Some(captured) = &mut *self.captured.borrow_mut() {
            captured.extend_from_slice(&bytes[..count]);
        }
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

impl TerminalOutputCapture {
    fn start(&self) {
        *self.0.borrow_mut() = Some(Vec::new());
    }

    fn stop(&self) {
        *self.0.borrow_mut() = None;
    }

    fn take_bytes(&self) -> Vec<u8> {
        self.0.borrow_mut().as_mut().map(std::mem::take).unwrap_or_default()
    }
}

/// A recording of the console that is being made. Times are milliseconds since the console started.
pub(crate) struct ScreenRecording {
    path: PathBuf,
    recorder: AsciicastWriter<File>,
    capture: TerminalOutputCapture,
    /// The last scene of the lesson that has a marker.
    scene: Option<usize>,
}

impl ScreenRecording {
    /// Begins a recording. The next frame has to be a complete one.
    ///
    /// # Errors
    /// If the file cannot be made or written; the reason names it.
    pub(crate) fn start(
        path: &Path,
        size: (u16, u16),
        capture: &TerminalOutputCapture,
        now_ms: u64,
    ) -> io::Result<ScreenRecording> {
        let named = |error: io::Error| io::Error::new(error.kind(), format!("{}: {error}", path.display()));
        let mut recorder = asciicast::create_recording_file(path, size, now_ms).map_err(named)?;
        // The console's cursor is hidden before the recording begins.
        recorder.write_output(now_ms, "\x1b[?25l").map_err(named)?;
        capture.start();
        Ok(ScreenRecording { path: path.to_owned(), recorder, capture: capture.clone(), scene: None })
    }

    /// Where it is written.
    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// Records the frame of a view.
    ///
    /// # Errors
    /// If writing fails, or when the recording is full.
    pub(crate) fn record_frame(&mut self, now_ms: u64, view: &ClusterView) -> io::Result<()> {
        let scene = view.lesson.as_ref().map(|lesson| lesson.scene);
        if let (Some(lesson), true) = (&view.lesson, scene != self.scene) {
            let title = lesson.lesson.scenes.get(lesson.scene).map_or(&lesson.lesson.title, |scene| &scene.title);
            self.recorder.write_marker(now_ms, title)?;
        }
        self.scene = scene;
        let bytes = self.capture.take_bytes();
        self.recorder.write_output(now_ms, &String::from_utf8_lossy(&bytes))
    }

    /// Adds a marker for a command.
    ///
    /// # Errors
    /// If writing fails, or when the recording is full.
    pub(crate) fn record_command(&mut self, now_ms: u64, line: &str) -> io::Result<()> {
        self.recorder.write_marker(now_ms, line)
    }

    /// Records a new size.
    ///
    /// # Errors
    /// If writing fails, or when the recording is full.
    pub(crate) fn record_resize(&mut self, now_ms: u64, columns: u16, rows: u16) -> io::Result<()> {
        self.recorder.write_resize(now_ms, columns, rows)
    }

    /// Ends it.
    ///
    /// # Errors
    /// If writing fails.
    pub(crate) fn finish(mut self, now_ms: u64) -> io::Result<()> {
        self.capture.stop();
        // The player's cursor is visible again, in the last row.
        self.recorder.write_last_output(now_ms, "\x1b[0m\x1b[999;1H\x1b[?25h")?;
        self.recorder.finish(now_ms, 0).map(drop)
    }
}
