//! The console in a terminal: reads events, shows the frames of a [`ConsoleModelDriver`], and runs
//! the commands that need a terminal or a file.
//!
//! Invariants: one thread, without async, which waits for each write (`output`). All waiting events
//! are processed before one frame is drawn. The terminal is restored however the loop ends.
//!
//! Not here: the handling of a message (`update`), when a frame is due (`driver`), and drawing
//! (`draw`).

use super::backend::EmojiSafeBackend;
use super::decoder::TerminalEvent;
use super::formats::{self, AsciicastVersion};
use super::recording::{ScreenRecording, TeeStdout, TerminalOutputCapture};
use super::saving::BackgroundSaves;
use super::{events, scores};
use crate::draw::downgrade_for_terminal;
use crate::driver::{ConsoleModelDriver, notice_from_result, render_screenshot, whole_millis};
use crate::headline::sentence::HeadlineSeverity;
use crate::input::{KeyCode, KeyModifiers};
use crate::model::Model;
use crate::msg::{Cmd, Msg};
use crate::pen::Pen;
use crate::saved_lesson::LessonReplayFn;
use crate::screens::error_pages::{self, PortInUseChoice, PortInUseErrorPage};
use crate::screens::learn::LessonScores;
use crate::terminal::{self, TerminalFeatures, UnixSignal, clipboard};
use crate::theme::{self, Theme, ThemeName};
use crate::update::toasts::show_toast;
use crate::update::update;
use kafkarium_text::{FileSizeLimit, read_utf8_file, saved_queries};
use kafkarium_view::{ConsoleBackend, LinkSelection, write_recording_file};
use ratatui::backend::CrosstermBackend;
use ratatui::buffer::Buffer;
use ratatui::layout::{Rect, Size};
use ratatui::{Terminal, TerminalOptions};
use std::io;
use std::mem::ManuallyDrop;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::Receiver;
use std::time::{Duration, Instant};

/// A terminal that takes longer than this to answer a query is remote, in milliseconds.
const REMOTE_LATENCY_MS: u64 = 80;
/// The least time between two frames on a remote terminal.
const REMOTE_FRAME_TIME: Duration = Duration::from_millis(100);
/// How often a console in the background checks whether it has the terminal again. `fg` sends no
/// signal to a running job.
const BACKGROUND_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// How the console is to look and behave.
#[derive(Debug, Clone)]
pub struct ConsoleOptions {
    /// `--theme`. `None`: the environment and the terminal decide.
    pub theme: Option<ThemeName>,
    /// `--ascii`. `None`: the environment and the terminal decide.
    pub ascii: Option<bool>,
    /// Catch the mouse.
    pub mouse: bool,
    /// `--reduced-motion` or `REDUCE_MOTION=1`.
    pub reduced_motion: bool,
    /// Leave the terminal's own background.
    pub keep_background: bool,
    /// Explain glyphs and bars (the first three starts).
    pub legend: bool,
    /// The file with the finished lessons. `None`: they are not saved.
    pub lessons_file: Option<PathBuf>,
    /// How `save` plays a lesson.
    pub replay: LessonReplayFn,
    /// Record from the first frame on.
    pub record: Option<PathBuf>,
    /// The version of recordings that are asciicasts.
    pub asciicast_version: AsciicastVersion,
    /// Begin with the open lesson, or with the list of lessons.
    pub starts_in_lesson: bool,
    /// Begin with the screen that has this name in a link.
    pub screen_name: Option<String>,
    /// Begin with the partition and the broker that a link selects.
    pub selection: LinkSelection,
    /// Begin at this time of a recording, in milliseconds.
    pub starts_at_ms: Option<u64>,
    /// The console quits when this becomes true.
    pub quit_flag: Arc<AtomicBool>,
    /// Begin in presenter mode.
    pub is_presenting: bool,
    /// Show of a lesson only the picture and its caption.
    pub is_picture_only: bool,
    /// The names of the lessons that follow each other.
    pub course: Vec<String>,
    /// The title of the lesson that the caller plays next. The key that continues after the last
    /// page then ends the console.
    pub next_title: Option<String>,
    pub start_message: Option<StartMessage>,
}

/// A message that the console shows when it opens.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StartMessage {
    pub title: String,
    pub text: String,
    /// Whether it stays until `Esc` or the next message, because the user has to copy from it.
    pub stays: bool,
}

impl ConsoleOptions {
    /// Sets how a model presents lessons.
    pub fn apply_presentation(&self, model: &mut Model) {
        model.is_presenting = self.is_presenting || self.is_picture_only;
        model.is_picture_only = self.is_picture_only;
    }
}

impl Default for ConsoleOptions {
    fn default() -> ConsoleOptions {
        ConsoleOptions {
            theme: None,
            ascii: None,
            mouse: true,
            reduced_motion: std::env::var("REDUCE_MOTION").is_ok_and(|value| value == "1"),
            keep_background: false,
            legend: true,
            lessons_file: None,
            replay: |_, _| Err("no simulator is here".to_owned()),
            record: None,
            asciicast_version: AsciicastVersion::default(),
            is_picture_only: false,
            starts_in_lesson: false,
            screen_name: None,
            selection: LinkSelection::default(),
            starts_at_ms: None,
            quit_flag: Arc::default(),
            is_presenting: false,
            course: Vec::new(),
            next_title: None,
            start_message: None,
        }
    }
}

/// Why the console ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConsoleExitReason {
    /// The user left.
    Quit,
    /// SIGTERM or SIGINT.
    Terminated,
    /// SIGHUP, or the terminal cannot be written to any more.
    TerminalGone,
}

/// Runs the console until the user leaves or a signal ends the process.
///
/// # Errors
/// If the terminal cannot be used. One that is closed later is [`ConsoleExitReason::TerminalGone`].
pub fn run_console(
    mut backend: impl ConsoleBackend,
    options: ConsoleOptions,
) -> io::Result<ConsoleExitReason> {
    let signals = terminal::listen_for_signals()?;
    terminal::enter_raw_mode(options.mouse)?;
    let (theme, probe) = detect_theme(&options);

    let result = ConsoleApp::new(theme, probe, options, &mut backend).and_then(|mut console| {
        let exit = console.run(&mut backend, &signals);
        let recorded = console.end_recording();
        recorded.and(exit)
    });

    terminal::restore();
    match result {
        Err(error) if is_terminal_closed(&error) => Ok(ConsoleExitReason::TerminalGone),
        result => result,
    }
}

/// Shows the page for a port in use, and returns the user's choice.
///
/// # Errors
/// When the terminal cannot be used.
pub fn prompt_for_port(
    page: &PortInUseErrorPage,
    options: &ConsoleOptions,
) -> io::Result<PortInUseChoice> {
    let signals = terminal::listen_for_signals()?;
    terminal::enter_raw_mode(false)?;
    let (theme, _) = detect_theme(options);
    let result = port_prompt_loop(page, theme, &signals);
    terminal::restore();
    result
}

/// Draws the page again and again, until a key or a signal makes the choice.
fn port_prompt_loop(
    page: &PortInUseErrorPage,
    mut theme: Theme,
    signals: &Receiver<UnixSignal>,
) -> io::Result<PortInUseChoice> {
    let mut screen = TerminalRenderer::new()?;
    loop {
        screen.draw(|area, buffer| {
            let mut pen = Pen::new(buffer, &theme);
            pen.clear(area, theme::ThemeBackgroundRole::Canvas);
            error_pages::draw_port_in_use(&mut pen, area, page);
            downgrade_for_terminal(&theme, buffer);
        })?;
        if signals
            .try_iter()
            .any(|signal| matches!(signal, UnixSignal::Terminate | UnixSignal::HangUp))
        {
            return Ok(PortInUseChoice::Quit);
        }

        for event in events::read(Duration::from_millis(200))? {
            if let TerminalEvent::Background { is_light } = event {
                theme = theme.with_background(is_light);
            }
            let TerminalEvent::Key(key) = event else { continue };
            let control = key.modifiers.contains(KeyModifiers::CONTROL);
            match (key.code, page.free) {
                _ if key.modifiers.contains(KeyModifiers::AFTER_ESCAPE) => {
                    return Ok(PortInUseChoice::Quit);
                }
                (KeyCode::Enter, Some((first, _))) => return Ok(PortInUseChoice::UseFrom(first)),
                (KeyCode::Char('r'), _) => return Ok(PortInUseChoice::TryAgain),
                (KeyCode::Char('q') | KeyCode::Esc, _) => return Ok(PortInUseChoice::Quit),
                (KeyCode::Char('c'), _) if control => return Ok(PortInUseChoice::Quit),
                _ => {}
            }
        }
    }
}

/// Chooses the theme by the options, the environment, and the terminal's responses to queries.
fn detect_theme(options: &ConsoleOptions) -> (Theme, TerminalFeatures) {
    let variable = |name: &str| std::env::var(name).unwrap_or_default();
    let term = variable("TERM");
    let is_basic = matches!(&term[..], "linux" | "");
    let probe = if is_basic {
        TerminalFeatures::default()
    } else {
        terminal::probe_features(terminal::PROBE_TIMEOUT)
    };

    let locale = [variable("LC_ALL"), variable("LC_CTYPE"), variable("LANG")]
        .into_iter()
        .find(|name| !name.is_empty());
    let utf8 = locale.is_none_or(|name| name.to_lowercase().replace('-', "").contains("utf8"));

    // GNU screen passes COLORTERM on, but reads colours of 24 bits as other attributes.
    let is_gnu_screen =
        !variable("STY").is_empty() || (term.starts_with("screen") && variable("TMUX").is_empty());
    let colorterm = if is_gnu_screen { String::new() } else { variable("COLORTERM") };
    let is_light = probe.is_light.or((term == "linux").then_some(false));
    let theme =
        theme::select_theme(options.theme, &variable("NO_COLOR"), &colorterm, &term, is_light);

    let ascii = options.ascii.unwrap_or(is_basic || !utf8 || probe.wide_glyphs);
    let theme = Theme {
        ascii,
        keep_background: options.keep_background,
        reduced_motion: options.reduced_motion,
        ..theme
    };
    (theme, probe)
}

/// Whether an error means that there is no terminal any more.
fn is_terminal_closed(error: &io::Error) -> bool {
    use io::ErrorKind::{BrokenPipe, UnexpectedEof};
    // A terminal whose other end is closed returns EIO.
    matches!(error.kind(), BrokenPipe | UnexpectedEof)
        || error.raw_os_error() == Some(rustix::io::Errno::IO.raw_os_error())
}

/// A terminal to show frames on.
struct TerminalRenderer {
    /// Its `drop` panics if the terminal is closed: it fails to show the cursor, and prints that
    /// error. [`terminal::restore`] shows the cursor instead, and the two frames are leaked.
    terminal: ManuallyDrop<Terminal<EmojiSafeBackend<TeeStdout>>>,
    capture: TerminalOutputCapture,
}

impl TerminalRenderer {
    fn new() -> io::Result<TerminalRenderer> {
        let capture = TerminalOutputCapture::default();
        let backend = EmojiSafeBackend(CrosstermBackend::new(TeeStdout::new(&capture)));
        let terminal = Terminal::with_options(backend, TerminalOptions::default())?;
        Ok(TerminalRenderer { terminal: ManuallyDrop::new(terminal), capture })
    }

    /// Erases the screen, so that the next frame is drawn in full. `Terminal::clear` would wait for
    /// the cursor's position.
    fn clear(&mut self) -> io::Result<()> {
        let area = self.terminal.size()?.into();
        self.terminal.resize(area)
    }

    fn draw(&mut self, paint: impl FnOnce(Rect, &mut Buffer)) -> io::Result<()> {
        terminal::begin_frame()?;
        self.terminal.draw(|frame| {
            let area = frame.area();
            paint(area, frame.buffer_mut());
        })?;
        terminal::end_frame()
    }
}

/// The console while it runs.
struct ConsoleApp {
    driver: ConsoleModelDriver,
    screen: TerminalRenderer,
    started_at: Instant,
    recording: Option<ScreenRecording>,
    asciicast_version: AsciicastVersion,
    saves: BackgroundSaves,
    quit_flag: Arc<AtomicBool>,
    /// The file for finished lessons. `None`: they are not saved.
    lessons_file: Option<PathBuf>,
    /// What that file contains.
    saved_scores: LessonScores,
    /// The process was stopped, and has not taken over the terminal again.
    was_stopped: bool,
    /// The terminal has responded to the first query in time.
    has_answered_probe: bool,
}

impl ConsoleApp {
    /// Builds the model from the options and the user's saved state, and starts the recording if
    /// the options ask for one.
    fn new(
        theme: Theme,
        probe: TerminalFeatures,
        options: ConsoleOptions,
        backend: &mut impl ConsoleBackend,
    ) -> io::Result<ConsoleApp> {
        let screen = TerminalRenderer::new()?;
        let size = screen.terminal.size()?;
        let mut driver = ConsoleModelDriver::new(backend, theme, size.width, size.height);
        // A remote terminal gets fewer frames, so that keys are not delayed.
        if probe.latency_ms.is_some_and(|echo| echo > REMOTE_LATENCY_MS) {
            driver.frame_time = REMOTE_FRAME_TIME;
        }

        let model = &mut driver.model;
        model.time_zone = kafkarium_view::LocalTimeZone(jiff::tz::TimeZone::system());
        model.mouse = options.mouse;
        model.legend = options.legend;
        options.apply_presentation(model);
        model.learn.course.clone_from(&options.course);
        model.learn.next_title.clone_from(&options.next_title);

        if let Some(StartMessage { title, text, stays }) = options.start_message {
            show_toast(model, HeadlineSeverity::Notice, title, text);
            if stays && let Some(toast) = model.toasts.last_mut() {
                toast.keep_until_dismissed();
            }
        }
        if let Some(at_ms) = options.starts_at_ms {
            model.view = backend.view(&model.view_request());
            crate::update::time::seek_to(model, at_ms);
        }
        if options.starts_in_lesson {
            model.screen = crate::screen::Screen::Learn;
        }
        if let Some(name) = &options.screen_name {
            model.open_named_screen(name);
        }

        model.learn.scores = options.lessons_file.as_deref().map(scores::load).unwrap_or_default();

        let record = options.record.as_deref();
        let recording = record
            .map(|path| {
                ScreenRecording::start(
                    path,
                    options.asciicast_version,
                    (size.width, size.height),
                    &screen.capture,
                    0,
                )
            })
            .transpose()?;
        let saved_scores = model.learn.scores.clone();
        driver.select_linked(backend, &options.selection);

        Ok(ConsoleApp {
            driver,
            screen,
            started_at: Instant::now(),
            recording,
            asciicast_version: options.asciicast_version,
            saves: BackgroundSaves::new(options.replay),
            quit_flag: options.quit_flag,
            lessons_file: options.lessons_file,
            saved_scores,
            was_stopped: false,
            has_answered_probe: probe.latency_ms.is_some(),
        })
    }

    /// Handles signals, input and changes of the cluster, and draws frames, until the console ends.
    fn run(
        &mut self,
        backend: &mut impl ConsoleBackend,
        signals: &Receiver<UnixSignal>,
    ) -> io::Result<ConsoleExitReason> {
        // A query of the terminal has drawn a glyph somewhere, and blank cells of the first frame
        // would not erase it.
        self.screen.clear()?;
        loop {
            for signal in signals.try_iter() {
                match signal {
                    UnixSignal::Terminate => return Ok(ConsoleExitReason::Terminated),
                    UnixSignal::HangUp => return Ok(ConsoleExitReason::TerminalGone),
                    UnixSignal::Continue => self.was_stopped = true,
                    UnixSignal::Resize => self.driver.request_frame(),
                }
            }

            if self.was_stopped && !terminal::is_in_foreground() {
                if self.quit_flag.load(Ordering::Acquire) {
                    return Ok(ConsoleExitReason::Quit);
                }
                std::thread::sleep(BACKGROUND_POLL_INTERVAL);
                continue;
            }
            if std::mem::take(&mut self.was_stopped) {
                self.reenter_terminal()?;
            }

            // All waiting events are handled before the next frame.
            let mut waiting = events::read(self.driver.input_timeout(self.started_at.elapsed()))?;
            while !waiting.is_empty() {
                for event in waiting {
                    self.on_event(backend, event);
                    if self.run_terminal_commands(backend)?
                        || self.quit_flag.load(Ordering::Acquire)
                    {
                        return Ok(ConsoleExitReason::Quit);
                    }
                }
                waiting = if self.was_stopped { Vec::new() } else { events::read(Duration::ZERO)? };
            }
            if self.was_stopped {
                continue;
            }

            while let Some(result) = self.saves.poll() {
                self.driver.dispatch_message(backend, notice_from_result(result));
                self.driver.request_frame();
            }
            self.driver.poll_cluster(backend, self.started_at.elapsed());
            if self.run_terminal_commands(backend)? || self.quit_flag.load(Ordering::Acquire) {
                return Ok(ConsoleExitReason::Quit);
            }

            let now = self.started_at.elapsed();
            if self.driver.is_frame_due(now) {
                self.render(backend, now)?;
            } else if self.driver.is_dot_frame_due(now) {
                self.screen.draw(|_, buffer| self.driver.draw_dot_frame(now, buffer))?;
                self.write_to_recording(|recording, now_ms, _| recording.record_output(now_ms));
            }
        }
    }

    fn on_event(&mut self, backend: &mut impl ConsoleBackend, event: TerminalEvent) {
        self.driver.request_frame();
        let msg = match event {
            TerminalEvent::Key(key) => Msg::Key(key),
            TerminalEvent::Mouse(mouse) => Msg::Mouse(mouse),
            TerminalEvent::Paste(text) => Msg::Paste(text),
            // A slow terminal responds after the query's timeout.
            TerminalEvent::Background { is_light } => {
                self.driver.model.theme = self.driver.model.theme.with_background(is_light);
                return;
            }
            TerminalEvent::CursorColumn(_) => {
                // F3 with a modifier has the same bytes as that response.
                if !self.has_answered_probe {
                    self.driver.frame_time = REMOTE_FRAME_TIME;
                }
                return;
            }
        };
        self.driver.on_input(backend, msg, self.started_at.elapsed());
    }

    fn now_ms(&self) -> u64 {
        whole_millis(self.started_at.elapsed())
    }

    /// Runs the commands that the driver leaves to the terminal, until there are no more. Returns
    /// whether the user quits.
    fn run_terminal_commands(&mut self, backend: &mut impl ConsoleBackend) -> io::Result<bool> {
        while !self.driver.outbox.is_empty() {
            let cmd = self.driver.outbox.remove(0);
            if cmd == Cmd::Quit {
                return Ok(true);
            }
            if let Some(msg) = self.run_terminal_command(backend, cmd)? {
                self.driver.dispatch_message(backend, msg);
            }
        }
        Ok(false)
    }

    /// Runs a command that needs the terminal or a file. An immediate result goes back to the
    /// console.
    fn run_terminal_command(
        &mut self,
        backend: &mut impl ConsoleBackend,
        cmd: Cmd,
    ) -> io::Result<Option<Msg>> {
        let failure = |reason| notice_from_result(Err(reason));

        Ok(Some(match cmd {
            Cmd::Copy(text) => copy_with_notice(&text)?,
            Cmd::CopyFile(path) => match read_utf8_file(&path, FileSizeLimit::SETTINGS) {
                Ok(text) => copy_with_notice(&text)?,
                Err(error) => failure(format!("{}: {error}", path.display())),
            },
            Cmd::Screenshot(path) => self.save_screenshot(&path),
            Cmd::Record(path) => self.toggle_recording(path)?,
            Cmd::SaveRecording(path) => notice_from_result(
                backend.export_recording().and_then(|file| write_recording_file(&path, &file)),
            ),
            Cmd::SaveLesson { name, overwrite } => {
                notice_from_result(self.saves.begin(backend, Path::new(""), &name, overwrite))
            }
            Cmd::SaveQuery { name, sql } => notice_from_result(
                saved_queries::write(&name, &sql).map(|path| format!("Saved {}", path.display())),
            ),
            Cmd::ListQueries => saved_queries::names().map_or_else(failure, Msg::SavedQueries),
            Cmd::OpenQuery(name) => {
                saved_queries::read(&name).map_or_else(failure, Msg::SavedQuery)
            }

            Cmd::Submit(line) => {
                let sent_ms = self.driver.model.now_ms;
                self.write_to_recording(|recording, _, _| recording.record_command(sent_ms, &line));
                return Ok(None);
            }
            Cmd::Mouse(on) => return terminal::set_mouse_capture(on).map(|()| None),
            Cmd::Redraw => return self.screen.clear().map(|()| None),
            Cmd::Suspend => {
                backend.announce_process_stop();
                terminal::suspend_process();
                self.was_stopped = true;
                return Ok(None);
            }
            _ => return Ok(None),
        }))
    }

    fn save_screenshot(&self, path: &Path) -> Msg {
        let name = path.to_string_lossy();
        let written = formats::check_screenshot_name(path).and_then(|()| {
            kafkarium_text::replace_file(path, render_screenshot(&self.driver.model, &name))
                .map(drop)
        });
        notice_from_result(
            written
                .map(|()| format!("Wrote {name}"))
                .map_err(|error| format!("Cannot write {name}: {error}")),
        )
    }

    /// Starts a recording, or ends the present one.
    fn toggle_recording(&mut self, path: Option<PathBuf>) -> io::Result<Msg> {
        let ended = match self.end_recording() {
            Ok(ended) => ended,
            Err(error) => return Ok(notice_from_result(Err(format!("Cannot record to {error}")))),
        };
        let Some(path) = path else {
            return Ok(notice_from_result(match ended {
                Some(path) => Ok(format!("Recorded {}", path.display())),
                None => Err("Nothing is recorded".to_owned()),
            }));
        };

        let area = self.driver.model.area;
        let started = ScreenRecording::start(
            &path,
            self.asciicast_version,
            (area.width, area.height),
            &self.screen.capture,
            self.now_ms(),
        );
        match started {
            Ok(recording) => self.recording = Some(recording),
            Err(error) => return Ok(notice_from_result(Err(format!("Cannot record to {error}")))),
        }

        // The recording has to begin with a whole frame.
        self.screen.clear()?;
        Ok(notice_from_result(Ok(format!("Records to {}; record off ends it", path.display()))))
    }

    /// If the recording cannot be written, it ends with a message, and the console continues.
    fn write_to_recording(
        &mut self,
        write: impl FnOnce(&mut ScreenRecording, u64, &Model) -> io::Result<()>,
    ) {
        let now_ms = self.now_ms();
        let Some(recording) = &mut self.recording else { return };
        if let Err(error) = write(recording, now_ms, &self.driver.model) {
            let path = recording.path().to_owned();
            let error = self.end_recording().err().unwrap_or(error);
            let text = format!("The recording {} ended: {error}", path.display());
            let _ = update(&mut self.driver.model, Msg::Notice { is_ok: false, text });
        }
    }

    /// Ends the recording, and returns its path; `None` without a recording.
    ///
    /// # Errors
    /// If its end cannot be written. An SVG is written only then.
    fn end_recording(&mut self) -> io::Result<Option<PathBuf>> {
        let Some(recording) = self.recording.take() else { return Ok(None) };
        let path = recording.path().to_owned();

        match recording.finish(self.now_ms()) {
            Err(error) if formats::is_svg(&path) => {
                Err(io::Error::other(format!("{}: {error}", path.display())))
            }
            // An asciicast without its last event is valid.
            _ => Ok(Some(path)),
        }
    }

    /// Takes over the terminal again, in any state.
    fn reenter_terminal(&mut self) -> io::Result<()> {
        terminal::enter_raw_mode(self.driver.model.mouse)?;
        self.screen.clear()?;
        self.driver.request_frame();
        Ok(())
    }

    /// Saves the finished lessons whenever they change.
    fn save_lesson_scores(&mut self) {
        let Some(file) = &self.lessons_file else { return };
        let saved = &mut self.saved_scores;
        if *saved != self.driver.model.learn.scores {
            saved.clone_from(&self.driver.model.learn.scores);
            // The console does not fail if it cannot save them.
            let _ = scores::save(file, saved);
        }
    }

    /// Gets a view and draws it.
    fn render(&mut self, backend: &mut impl ConsoleBackend, now: Duration) -> io::Result<()> {
        let Size { width, height } = self.screen.terminal.size()?;
        if (width, height) != (self.driver.model.area.width, self.driver.model.area.height) {
            self.write_to_recording(|recording, now_ms, _| {
                recording.record_resize(now_ms, width, height)
            });
            self.driver.dispatch_message(backend, Msg::Resize(width, height));
        }

        self.driver.refresh_view(backend);
        self.run_terminal_commands(backend)?;
        self.screen.draw(|_, buffer| self.driver.draw_frame(now, buffer))?;

        self.write_to_recording(ScreenRecording::record_frame);
        self.save_lesson_scores();
        self.driver.on_frame_drawn(self.started_at.elapsed());
        Ok(())
    }
}

/// Puts a text on the clipboard, and returns the message about it.
fn copy_with_notice(text: &str) -> io::Result<Msg> {
    // An empty text would only clear the clipboard.
    if text.is_empty() {
        return Ok(notice_from_result(Err("There is nothing to copy".to_owned())));
    }
    let line = truncate_first_line(text);
    Ok(notice_from_result(clipboard::copy(text)?.describe(&line)))
}

fn truncate_first_line(text: &str) -> String {
    let line = text.lines().next().unwrap_or_default();
    crate::pen::truncate_end(line, 60).into_owned()
}
