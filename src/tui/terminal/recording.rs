//! Records the console: copies the output to the terminal, and turns it into events of an
//! [`AsciicastWriter`], or into an animated SVG.
//!
//! Invariants: a recording starts with a complete frame, and each event is a complete frame, so no
//! character is cut. An asciicast keeps at most one frame in memory. The markers are commands and
//! the scenes of a lesson.
//!
//! Not here: the file format (`asciicast`), and when a frame is drawn (`run`).

use super::animation::Animation;
use super::asciicast::{self, AsciicastWriter};
use super::formats::{self, AsciicastVersion};
use super::output::TerminalOutput;
use crate::draw::draw_for_file;
use crate::model::Model;
use crate::screenshot::Frame;
use crate::theme::Theme;
use std::cell::RefCell;
use std::fs::File;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::rc::Rc;

/// The least time between two frames of an SVG, in milliseconds.
const SVG_FRAME_MS: u64 = 250;
/// The longest SVG of the console, in milliseconds. It is in memory until it ends.
const SVG_DURATION_MAX_MS: u64 = 300_000;

/// The output since the last frame, while it is recorded.
type CaptureBuffer = Rc<RefCell<Option<Vec<u8>>>>;

/// The output to the terminal, with a copy for the recording.
pub(crate) struct TeeStdout {
    captured: CaptureBuffer,
}

/// The reader of the copy.
#[derive(Clone, Default)]
pub(crate) struct TerminalOutputCapture(CaptureBuffer);

impl TeeStdout {
    /// The output to the terminal, which is copied while `capture` is open.
    pub(crate) fn new(capture: &TerminalOutputCapture) -> TeeStdout {
        TeeStdout { captured: Rc::clone(&capture.0) }
    }
}

impl Write for TeeStdout {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let count = TerminalOutput.write(bytes)?;
        if let Some(captured) = &mut *self.captured.borrow_mut() {
            captured.extend_from_slice(&bytes[..count]);
        }
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        TerminalOutput.flush()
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

/// An animated SVG that is being recorded.
struct SvgRecording {
    animation: Animation,
    started_ms: u64,
    /// The last frame and when it appeared. It is added when its duration is known.
    shown: Option<(Frame, Theme, u64)>,
}

impl SvgRecording {
    fn record_frame(&mut self, now_ms: u64, model: &Model) -> io::Result<()> {
        if now_ms - self.started_ms > SVG_DURATION_MAX_MS {
            return Err(io::Error::other("an SVG of the console takes at most five minutes"));
        }

        // A frame that follows too soon replaces the previous one.
        let since_ms = match &self.shown {
            Some((.., since_ms)) if now_ms < since_ms + SVG_FRAME_MS => *since_ms,
            _ => self.add_shown_frame(now_ms).map(|()| now_ms)?,
        };
        self.shown = Some((draw_for_file(model, true), model.theme, since_ms));
        Ok(())
    }

    fn add_shown_frame(&mut self, now_ms: u64) -> io::Result<()> {
        let Some((frame, theme, since_ms)) = self.shown.take() else { return Ok(()) };
        self.animation.add_frame(&frame, &theme, (now_ms - since_ms).clamp(1, SVG_DURATION_MAX_MS))
    }
}

enum RecordingEncoder {
    Asciicast(AsciicastWriter<File>),
    Svg(Box<SvgRecording>),
}

/// A recording of the console that is being made. Times are milliseconds since the console started.
pub(crate) struct ScreenRecording {
    path: PathBuf,
    encoder: RecordingEncoder,
    capture: TerminalOutputCapture,
    /// The last scene of the lesson that has a marker.
    scene: Option<usize>,
}

impl ScreenRecording {
    /// Begins a recording in the format that its name has. The next frame has to be a complete one.
    ///
    /// # Errors
    /// If the file cannot be made or written; the reason names it.
    pub(crate) fn start(
        path: &Path,
        version: AsciicastVersion,
        size: (u16, u16),
        capture: &TerminalOutputCapture,
        now_ms: u64,
    ) -> io::Result<ScreenRecording> {
        let named =
            |error: io::Error| io::Error::new(error.kind(), format!("{}: {error}", path.display()));

        let encoder = if formats::is_svg(path) {
            formats::check_recording_name(path).map_err(named)?;

            // The user learns now, and not after the demo, that the file cannot be written.
            let is_new = path.symlink_metadata().is_err();
            File::options().create(true).append(true).open(path).map_err(named)?;
            // An SVG is written when the recording ends, and a kill before that must not leave an
            // empty one.
            if is_new {
                std::fs::remove_file(path).map_err(named)?;
            }
            RecordingEncoder::Svg(Box::new(SvgRecording {
                animation: Animation::svg(),
                started_ms: now_ms,
                shown: None,
            }))
        } else {
            let mut writer =
                asciicast::create_recording_file(path, version, size, now_ms).map_err(named)?;
            // The console's cursor is hidden before the recording begins.
            writer.write_output(now_ms, "\x1b[?25l").map_err(named)?;
            capture.start();
            RecordingEncoder::Asciicast(writer)
        };

        Ok(ScreenRecording {
            path: path.to_owned(),
            encoder,
            capture: capture.clone(),
            scene: None,
        })
    }

    /// Where it is written.
    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// Records the frame that was just drawn.
    ///
    /// # Errors
    /// If writing fails, or when the recording is full.
    pub(crate) fn record_frame(&mut self, now_ms: u64, model: &Model) -> io::Result<()> {
        let writer = match &mut self.encoder {
            RecordingEncoder::Asciicast(writer) => writer,
            RecordingEncoder::Svg(svg) => return svg.record_frame(now_ms, model),
        };

        let scene = model.view.lesson.as_ref().map(|lesson| lesson.scene);
        if let (Some(lesson), true) = (&model.view.lesson, scene != self.scene) {
            let title = lesson
                .lesson
                .scenes
                .get(lesson.scene)
                .map_or(&lesson.lesson.title, |scene| &scene.title);
            writer.write_marker(now_ms, title)?;
        }
        self.scene = scene;

        self.record_output(now_ms)
    }

    /// Adds what the terminal has got since the last frame to an asciicast. An SVG has only the
    /// frames of [`Self::record_frame`].
    ///
    /// # Errors
    /// If writing fails, or when the recording is full.
    pub(crate) fn record_output(&mut self, now_ms: u64) -> io::Result<()> {
        let RecordingEncoder::Asciicast(writer) = &mut self.encoder else { return Ok(()) };
        writer.write_output(now_ms, &String::from_utf8_lossy(&self.capture.take_bytes()))
    }

    /// Adds a marker for a command.
    ///
    /// # Errors
    /// If writing fails, or when the recording is full.
    pub(crate) fn record_command(&mut self, now_ms: u64, line: &str) -> io::Result<()> {
        match &mut self.encoder {
            RecordingEncoder::Asciicast(writer) => writer.write_marker(now_ms, line),
            RecordingEncoder::Svg(_) => Ok(()),
        }
    }

    /// Records a new size. An SVG has the size of its last frame.
    ///
    /// # Errors
    /// If writing fails, or when the recording is full.
    pub(crate) fn record_resize(&mut self, now_ms: u64, columns: u16, rows: u16) -> io::Result<()> {
        match &mut self.encoder {
            RecordingEncoder::Asciicast(writer) => writer.write_resize(now_ms, columns, rows),
            RecordingEncoder::Svg(_) => Ok(()),
        }
    }

    /// Ends it.
    ///
    /// # Errors
    /// If writing fails.
    pub(crate) fn finish(self, now_ms: u64) -> io::Result<()> {
        self.capture.stop();

        match self.encoder {
            RecordingEncoder::Asciicast(mut writer) => {
                // The player's cursor is visible again, in the last row.
                writer.write_last_output(now_ms, "\x1b[0m\x1b[999;1H\x1b[?25h")?;
                writer.finish(now_ms, 0).map(drop)
            }
            RecordingEncoder::Svg(mut svg) => {
                svg.add_shown_frame(now_ms)?;
                kafkarium_text::replace_file(&self.path, svg.animation.finish()).map(drop)
            }
        }
    }
}
