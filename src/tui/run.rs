//! The loop around the pure console: passes input, replies and views in, and draws and sends commands.
//!
//! Invariants: one thread, without async. All waiting events are processed before one frame is drawn. A frame is drawn
//! only after a change: at most 30 per second, 10 if only offsets and rates have changed, 4 for the clock alone, none
//! while the cluster is paused. The terminal is restored however the loop ends.
//!
//! Not here: the handling of a message (`update`), and drawing (`draw`).

use super::draw::{draw, post_process};
use super::model::Model;
use super::msg::{Cmd, CommandForecast, Msg, TOPICS_MAX};
use super::pen::Pen;
use super::recording::{OutputCapture, ScreenRecording, TeeStdout};
use super::saving::{self, ReplayFn};
use super::screens::error_pages::{self, PortChoice, PortInUse};
use super::screens::learn::scores::{self, LessonScores};
use super::terminal::{self, Clipboard, Signal, TerminalProbe};
use super::theme::{self, Theme, ThemeName};
use super::update::update;
use super::{commands, screenshot};
use crossterm::event::{self, Event, KeyCode, KeyEventKind, KeyModifiers, MouseEventKind};
use kafkarium_observer::observation::file::write_new_file;
use kafkarium_observer::view::{ClockMode, ConsoleBackend, LessonAction, SqlState, TailId, ViewChange, ViewRequest};
use kafkarium_text::saved_queries;
use ratatui::backend::CrosstermBackend;
use ratatui::buffer::Buffer;
use ratatui::layout::{Rect, Size};
use ratatui::{Terminal, TerminalOptions};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::Receiver;
use std::time::{Duration, Instant};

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
    /// The file with the lines of earlier runs, the oldest first. `None`: they are not saved.
    pub history_file: Option<PathBuf>,
    /// The file with the finished lessons. `None`: they are not saved.
    pub lessons_file: Option<PathBuf>,
    /// How `save` plays a demo.
    pub replay: ReplayFn,
    /// Record from the first frame on.
    pub record: Option<PathBuf>,
    /// Begin with the open lesson, or with the list of lessons.
    pub starts_in_lesson: bool,
    /// Begin in presenter mode.
    pub is_presenting: bool,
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
            history_file: None,
            lessons_file: None,
            replay: |_, _| Err("no simulator is here".to_owned()),
            record: None,
            starts_in_lesson: false,
            is_presenting: false,
        }
    }
}

/// Why the console ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ExitReason {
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
/// If the terminal cannot be used. One that is closed later is [`ExitReason::TerminalGone`].
pub fn run(mut backend: impl ConsoleBackend, options: ConsoleOptions) -> io::Result<ExitReason> {
    let signals = terminal::signal_receiver()?;
    terminal::enter(options.mouse)?;
    let (theme, probe) = detect_theme(&options);
    let history_file = options.history_file.clone();
    let result = Console::new(theme, probe, options, &backend).and_then(|mut console| {
        let exit = console.run(&mut backend, &signals);
        console.end_recording();
        if let Some(file) = history_file {
            // The program does not fail if it cannot save the history.
            let _ = std::fs::write(file, console.model.history.join("\n"));
        }
        exit
    });
    terminal::restore();
    match result {
        Err(error) if is_terminal_closed(&error) => Ok(ExitReason::TerminalGone),
        result => result,
    }
}

/// Shows the page for a port in use, and returns the user's choice.
///
/// # Errors
/// When the terminal cannot be used.
pub fn prompt_for_port(page: &PortInUse, options: &ConsoleOptions) -> io::Result<PortChoice> {
    let signals = terminal::signal_receiver()?;
    terminal::enter(false)?;
    let (theme, _) = detect_theme(options);
    let result = port_prompt_loop(page, &theme, &signals);
    terminal::restore();
    result
}

fn port_prompt_loop(page: &PortInUse, theme: &Theme, signals: &Receiver<Signal>) -> io::Result<PortChoice> {
    let mut screen = TerminalScreen::new()?;
    loop {
        screen.draw(|area, buffer| {
            let mut pen = Pen { buffer, theme };
            pen.clear(area, theme::Background::Canvas);
            error_pages::draw_port_in_use(&mut pen, area, page);
            post_process(theme, buffer);
        })?;
        if matches!(signals.try_recv(), Ok(Signal::Terminate | Signal::HangUp)) {
            return Ok(PortChoice::Quit);
        }
        if !terminal::wait_for_input(Duration::from_millis(200))? {
            continue;
        }
        if let Event::Key(key) = event::read()? {
            let control = key.modifiers.contains(KeyModifiers::CONTROL);
            match (key.code, page.free) {
                (KeyCode::Enter, Some((first, _))) => return Ok(PortChoice::UseFrom(first)),
                (KeyCode::Char('r'), _) => return Ok(PortChoice::TryAgain),
                (KeyCode::Char('q') | KeyCode::Esc, _) => return Ok(PortChoice::Quit),
                (KeyCode::Char('c'), _) if control => return Ok(PortChoice::Quit),
                _ => {}
            }
        }
    }
}

/// Chooses the theme by the options, the environment, and the terminal's responses to queries.
fn detect_theme(options: &ConsoleOptions) -> (Theme, TerminalProbe) {
    let variable = |name: &str| std::env::var(name).unwrap_or_default();
    let term = variable("TERM");
    let is_basic = matches!(&term[..], "linux" | "dumb" | "");
    let probe = if is_basic { TerminalProbe::default() } else { terminal::probe() };
    let locale = [variable("LC_ALL"), variable("LC_CTYPE"), variable("LANG")].into_iter().find(|name| !name.is_empty());
    let utf8 = locale.is_none_or(|name| name.to_lowercase().replace('-', "").contains("utf8"));
    let light = probe.light.unwrap_or(false);
    let theme = theme::select_theme(options.theme, &variable("NO_COLOR"), &variable("COLORTERM"), &term, light);
    let ascii = options.ascii.unwrap_or(is_basic || !utf8 || probe.wide_glyphs);
    let theme =
        Theme { ascii, keep_background: options.keep_background, reduced_motion: options.reduced_motion, ..theme };
    (theme, probe)
}

/// Whether an error means that there is no terminal any more.
fn is_terminal_closed(error: &io::Error) -> bool {
    use io::ErrorKind::{BrokenPipe, UnexpectedEof};
    // A terminal whose other end is closed returns EIO.
    matches!(error.kind(), BrokenPipe | UnexpectedEof) || error.raw_os_error() == Some(5)
}

/// A terminal to show frames on.
struct TerminalScreen {
    terminal: Terminal<CrosstermBackend<TeeStdout>>,
    capture: OutputCapture,
}

impl TerminalScreen {
    fn new() -> io::Result<TerminalScreen> {
        let capture = OutputCapture::default();
        let backend = CrosstermBackend::new(TeeStdout::new(&capture));
        let terminal = Terminal::with_options(backend, TerminalOptions::default())?;
        Ok(TerminalScreen { terminal, capture })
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
struct Console {
    model: Model,
    screen: TerminalScreen,
    started_at: Instant,
    /// The least time between two frames.
    frame_time: Duration,
    drawn_at: Option<Instant>,
    /// The kind of change that the next frame has to show.
    pending_change: ViewChange,
    /// There was input since the last frame, so the next one comes sooner.
    has_input: bool,
    event_at: Option<Instant>,
    last_request: Option<ViewRequest>,
    tail: Option<TailId>,
    /// The last state of the SQL query that the console got.
    sql: SqlState,
    late_filter: LateResponseFilter,
    recording: Option<ScreenRecording>,
    replay: ReplayFn,
    /// The file for finished lessons, and what it contains.
    lessons: (Option<PathBuf>, LessonScores),
}

const PROGRESS_FRAME: Duration = Duration::from_millis(100);
const CLOCK_FRAME: Duration = Duration::from_millis(250);
/// How long a change flashes.
const FLASH_TIME: Duration = Duration::from_millis(600);
/// How often the console checks the cluster for changes.
const POLL_INTERVAL: Duration = Duration::from_millis(33);

impl Console {
    fn new(
        theme: Theme,
        probe: TerminalProbe,
        options: ConsoleOptions,
        backend: &impl ConsoleBackend,
    ) -> io::Result<Console> {
        let screen = TerminalScreen::new()?;
        let size = screen.terminal.size()?;
        let commands = Arc::from(commands::palette_commands(backend.commands()));
        let mut model = Model::new(theme, commands, Rect::new(0, 0, size.width, size.height));
        model.mouse = options.mouse;
        model.legend = options.legend;
        model.is_presenting = options.is_presenting;
        if options.starts_in_lesson {
            model.screen = super::model::Screen::Learn;
        }
        model.learn.scores = options.lessons_file.as_deref().map(scores::load).unwrap_or_default();
        model.history = options.history_file.as_deref().map(read_history).unwrap_or_default();
        // A terminal that takes 80 ms to answer is far away: fewer frames, so that keys are not delayed.
        let far = probe.echo_ms.is_some_and(|echo| echo > 80);
        let record = options.record.as_deref();
        let recording = record
            .map(|path| ScreenRecording::start(path, (size.width, size.height), &screen.capture, 0))
            .transpose()?;
        let lessons = (options.lessons_file, model.learn.scores.clone());
        Ok(Console {
            model,
            screen,
            started_at: Instant::now(),
            frame_time: Duration::from_millis(if far { 100 } else { 33 }),
            drawn_at: None,
            pending_change: ViewChange::State,
            has_input: false,
            event_at: None,
            last_request: None,
            tail: None,
            sql: SqlState::default(),
            late_filter: LateResponseFilter::default(),
            recording,
            replay: options.replay,
            lessons,
        })
    }

    fn run(&mut self, backend: &mut impl ConsoleBackend, signals: &Receiver<Signal>) -> io::Result<ExitReason> {
        // A query of the terminal has drawn a glyph somewhere, and blank cells of the first frame would not erase it.
        self.screen.terminal.clear()?;
        loop {
            if terminal::wait_for_input(self.input_timeout())? {
                // All waiting events are handled before the next frame.
                loop {
                    let event = event::read()?;
                    if let Some(exit) = self.on_event(backend, event)? {
                        return Ok(exit);
                    }
                    if !terminal::wait_for_input(Duration::ZERO)? {
                        break;
                    }
                }
            }
            for signal in signals.try_iter() {
                match signal {
                    Signal::Terminate => return Ok(ExitReason::Terminated),
                    Signal::HangUp => return Ok(ExitReason::TerminalGone),
                    Signal::Continue => self.reenter_terminal()?,
                }
            }
            if let Some(exit) = self.poll_cluster(backend)? {
                return Ok(exit);
            }
            if self.is_frame_due() {
                self.render(backend)?;
            }
        }
    }

    /// How long to wait for input.
    fn input_timeout(&self) -> Duration {
        if self.pending_change == ViewChange::Nothing { POLL_INTERVAL } else { POLL_INTERVAL.min(self.time_left()) }
    }

    /// The time until the next frame may be drawn.
    fn time_left(&self) -> Duration {
        let Some(drawn_at) = self.drawn_at else { return Duration::ZERO };
        let least = match self.pending_change {
            _ if self.has_input => self.frame_time / 4,
            ViewChange::State => self.frame_time,
            _ => PROGRESS_FRAME,
        };
        least.saturating_sub(drawn_at.elapsed())
    }

    fn is_frame_due(&self) -> bool {
        self.pending_change != ViewChange::Nothing && self.time_left().is_zero()
    }

    fn on_event(&mut self, backend: &mut impl ConsoleBackend, event: Event) -> io::Result<Option<ExitReason>> {
        if matches!(&event, Event::Mouse(mouse) if mouse.kind == MouseEventKind::Moved) {
            return Ok(None);
        }
        self.pending_change = ViewChange::State;
        let msg = match event {
            Event::Key(key) if key.kind == KeyEventKind::Release => return Ok(None),
            Event::Key(key) if self.late_filter.consumes(&key, self.started_at.elapsed()) => return Ok(None),
            Event::Key(key) => Msg::Key(key),
            Event::Mouse(mouse) => Msg::Mouse(mouse),
            Event::Paste(text) => Msg::Paste(text),
            // The next frame looks for the size.
            Event::Resize(..) | Event::FocusGained | Event::FocusLost => return Ok(None),
        };
        self.has_input = true;
        self.tick(backend)?;
        self.dispatch(backend, msg)
    }

    fn tick(&mut self, backend: &mut impl ConsoleBackend) -> io::Result<Option<ExitReason>> {
        let now_ms = self.now_ms();
        self.dispatch(backend, Msg::Tick(now_ms))
    }

    fn now_ms(&self) -> u64 {
        u64::try_from(self.started_at.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    /// Passes a message to the console, and runs its commands until there are no more.
    fn dispatch(&mut self, backend: &mut impl ConsoleBackend, msg: Msg) -> io::Result<Option<ExitReason>> {
        let mut queue = vec![msg];
        while let Some(msg) = queue.pop() {
            for cmd in update(&mut self.model, msg) {
                if cmd == Cmd::Quit {
                    return Ok(Some(ExitReason::Quit));
                }
                queue.extend(self.execute(backend, cmd)?);
            }
        }
        Ok(None)
    }

    /// Runs a command of the console. An immediate result goes back to the console.
    fn execute(&mut self, backend: &mut impl ConsoleBackend, cmd: Cmd) -> io::Result<Option<Msg>> {
        if let (Cmd::Lesson(LessonAction::Open(_) | LessonAction::Leave), Some(tail)) = (&cmd, self.tail) {
            // It reads the cluster that the user leaves.
            backend.close_tail(tail);
            self.tail = None;
        }
        if let Cmd::Submit(line) = &cmd {
            self.with_recording(|recording, now_ms| recording.record_command(now_ms, line));
        }
        let cmd = match execute_on_backend(backend, cmd) {
            BackendResult::Handled(msg) => return Ok(msg),
            BackendResult::Unhandled(Cmd::CopyFile(path)) => match std::fs::read_to_string(&path) {
                Ok(text) => Cmd::Copy(text),
                Err(error) => {
                    let text = format!("{}: {error}", path.display());
                    return Ok(Some(Msg::Notice { is_ok: false, text }));
                }
            },
            BackendResult::Unhandled(cmd) => cmd,
        };
        match cmd {
            Cmd::OpenTail(topic, from) => {
                if let Some(old) = self.tail.replace(backend.open_tail(&topic, from)) {
                    backend.close_tail(old);
                }
            }
            Cmd::Read(request) => {
                if let Some(old) = self.tail.replace(backend.open_reader(&request)) {
                    backend.close_tail(old);
                }
            }
            Cmd::CloseTail | Cmd::StopReading => {
                if let Some(tail) = self.tail.take() {
                    backend.close_tail(tail);
                }
            }
            // An empty text would only clear the clipboard.
            Cmd::Copy(text) if text.is_empty() => {
                return Ok(Some(Msg::Notice { is_ok: false, text: "There is nothing to copy".to_owned() }));
            }
            Cmd::Copy(text) => {
                let line = first_line(&text);
                let (is_ok, text) = match terminal::copy_to_clipboard(&text)? {
                    Clipboard::Terminal => (true, format!("Copied {line}")),
                    Clipboard::Tmux => (true, format!("Copied {line} to tmux: its prefix and ] pastes it")),
                    Clipboard::None => (false, format!("This terminal has no clipboard. To copy by hand: {line}")),
                };
                return Ok(Some(Msg::Notice { is_ok, text }));
            }
            Cmd::Screenshot(path) => return Ok(Some(self.screenshot(&path))),
            Cmd::Record(path) => return self.record(path).map(Some),
            Cmd::SaveRecording(path) => {
                return Ok(Some(notice(backend.recording().and_then(|file| write_new_file(&path, &file)))));
            }
            Cmd::SaveLesson { name, overwrite } => {
                return Ok(Some(notice(saving::save_lesson(backend, self.replay, Path::new(""), &name, overwrite))));
            }
            Cmd::Mouse(on) => terminal::set_mouse_capture(on)?,
            Cmd::Redraw => self.screen.terminal.clear()?,
            Cmd::Suspend => {
                terminal::suspend_process();
                self.reenter_terminal()?;
            }
            _ => {}
        }
        Ok(None)
    }

    fn screenshot(&self, path: &Path) -> Msg {
        let mut buffer = Buffer::empty(self.model.area);
        draw(&self.model, &self.model.view, &self.model.theme, self.model.area, &mut buffer);
        let name = path.to_string_lossy();
        match std::fs::write(path, screenshot::render_by_extension(&buffer, &name)) {
            Ok(()) => Msg::Notice { is_ok: true, text: format!("Wrote {name}") },
            Err(error) => Msg::Notice { is_ok: false, text: format!("Cannot write {name}: {error}") },
        }
    }

    /// Starts a recording, or ends the present one.
    fn record(&mut self, path: Option<PathBuf>) -> io::Result<Msg> {
        let ended = self.end_recording();
        let area = self.model.area;
        Ok(match (path, ended) {
            (None, Some(path)) => Msg::Notice { is_ok: true, text: format!("Recorded {}", path.display()) },
            (None, None) => Msg::Notice { is_ok: false, text: "Nothing is recorded".to_owned() },
            (Some(path), _) => {
                match ScreenRecording::start(&path, (area.width, area.height), &self.screen.capture, self.now_ms()) {
                    Ok(recording) => {
                        self.recording = Some(recording);
                        self.screen.terminal.clear()?;
                        Msg::Notice { is_ok: true, text: format!("Records to {}; record off ends it", path.display()) }
                    }
                    Err(error) => Msg::Notice { is_ok: false, text: format!("Cannot record to {error}") },
                }
            }
        })
    }

    /// If the recording cannot be written, it ends with a message, and the console continues.
    fn with_recording(&mut self, write: impl FnOnce(&mut ScreenRecording, u64) -> io::Result<()>) {
        let now_ms = self.now_ms();
        let Some(recording) = &mut self.recording else { return };
        if let Err(error) = write(recording, now_ms) {
            let text = format!("The recording {} ended: {error}", recording.path().display());
            self.end_recording();
            let _ = update(&mut self.model, Msg::Notice { is_ok: false, text });
        }
    }

    /// Ends the recording, and returns its path.
    fn end_recording(&mut self) -> Option<PathBuf> {
        let recording = self.recording.take()?;
        let path = recording.path().to_owned();
        // A recording without its last event is valid.
        let _ = recording.finish(self.now_ms());
        Some(path)
    }

    /// Takes over the terminal again, in any state.
    fn reenter_terminal(&mut self) -> io::Result<()> {
        terminal::enter(self.model.mouse)?;
        self.screen.terminal.clear()?;
        self.pending_change = ViewChange::State;
        Ok(())
    }

    /// Handles replies, records and changes of the cluster.
    fn poll_cluster(&mut self, backend: &mut impl ConsoleBackend) -> io::Result<Option<ExitReason>> {
        for reply in backend.replies() {
            self.pending_change = ViewChange::State;
            if let Some(exit) = self.dispatch(backend, Msg::Reply(reply))? {
                return Ok(Some(exit));
            }
        }
        if let (Some(tail), capacity @ 1..) = (self.tail, self.model.tail_capacity()) {
            let batch = backend.poll_tail(tail, capacity);
            if !batch.records.is_empty() || batch.skipped > 0 {
                self.pending_change = self.pending_change.max(ViewChange::Progress);
            }
            self.dispatch(backend, Msg::Tail(batch))?;
        }
        if let Some(state) = backend.sql().filter(|state| !self.sql.shows_same_as(state)) {
            self.pending_change = self.pending_change.max(ViewChange::Progress);
            self.sql = state.clone();
            self.dispatch(backend, Msg::Sql(state))?;
        }
        if let Some((line, reply)) = backend.poll_query() {
            self.pending_change = self.pending_change.max(ViewChange::Progress);
            self.dispatch(backend, Msg::QueryReply(line, reply))?;
        }
        let change = backend.changed();
        if change == ViewChange::State {
            self.event_at = Some(Instant::now());
        }
        self.pending_change = self.pending_change.max(change).max(self.animation_change());
        if self.last_request.as_ref() != Some(&self.model.view_request()) {
            self.pending_change = ViewChange::State;
        }
        let shown = (self.model.toasts.len(), self.model.echo);
        let exit = self.tick(backend)?;
        if (self.model.toasts.len(), self.model.echo) != shown {
            self.pending_change = ViewChange::State;
        }
        Ok(exit)
    }

    /// Saves the finished lessons whenever they change.
    fn save_lessons(&mut self) {
        let (Some(file), saved) = &mut self.lessons else { return };
        if *saved != self.model.learn.scores {
            saved.clone_from(&self.model.learn.scores);
            // The console does not fail if it cannot save them.
            let _ = scores::save(file, saved);
        }
    }

    /// Changes that do not come from the cluster: flashes and the clock. There are none while time is paused.
    fn animation_change(&self) -> ViewChange {
        let live = matches!(self.model.view.clock, ClockMode::Live { .. });
        let flashes = self.event_at.is_some_and(|at| at.elapsed() < FLASH_TIME) && !self.model.theme.reduced_motion;
        let clock = self.drawn_at.is_none_or(|at| at.elapsed() >= CLOCK_FRAME);
        if live && (flashes || clock) { ViewChange::Progress } else { ViewChange::Nothing }
    }

    /// Gets a view and draws it.
    fn render(&mut self, backend: &mut impl ConsoleBackend) -> io::Result<()> {
        let Size { width, height } = self.screen.terminal.size()?;
        if (width, height) != (self.model.area.width, self.model.area.height) {
            self.with_recording(|recording, now_ms| recording.record_resize(now_ms, width, height));
            self.dispatch(backend, Msg::Resize(width, height))?;
        }
        // A view can move the window, which needs another view: two are always enough.
        for _ in 0..2 {
            let request = self.model.view_request();
            let view = backend.view(&request);
            self.last_request = Some(request);
            self.dispatch(backend, Msg::View(view))?;
            if self.last_request.as_ref() == Some(&self.model.view_request()) {
                break;
            }
        }
        let model = &self.model;
        self.screen.draw(|area, buffer| draw(model, &model.view, &model.theme, area, buffer))?;
        let view = Arc::clone(&self.model.view);
        self.with_recording(|recording, now_ms| recording.record_frame(now_ms, &view));
        self.save_lessons();
        (self.pending_change, self.has_input) = (ViewChange::Nothing, false);
        self.drawn_at = Some(Instant::now());
        Ok(())
    }
}

/// The result of a command that may be for the cluster.
pub enum BackendResult {
    /// It was for the cluster. This is the immediate result.
    Handled(Option<Msg>),
    /// It is for the terminal.
    Unhandled(Cmd),
}

/// Runs a command on the cluster.
pub fn execute_on_backend(backend: &mut impl ConsoleBackend, cmd: Cmd) -> BackendResult {
    BackendResult::Handled(match cmd {
        Cmd::Submit(line) => {
            backend.submit(&line);
            None
        }
        Cmd::Produce(draft) => {
            backend.produce(&draft);
            None
        }
        Cmd::RequestForecast(line) => {
            let consequence = backend.predict_effect(&line);
            let undo = backend.undo_of(&line);
            let preview = backend.preview(&line);
            Some(Msg::Forecast(CommandForecast { line, consequence, undo, preview }))
        }
        Cmd::Complete(line) => {
            let completion = backend.complete(&line);
            Some(Msg::Completion { line, completion })
        }
        Cmd::Lesson(action) => {
            let switches_cluster = matches!(action, LessonAction::Open(_) | LessonAction::Leave);
            backend.lesson_action(action);
            switches_cluster.then(|| Msg::ClusterSwitched(commands::palette_commands(backend.commands()).into()))
        }
        Cmd::Refresh => {
            backend.refresh();
            None
        }
        Cmd::RunSql(query) => {
            backend.set_sql_query(query.as_deref());
            None
        }
        Cmd::Query(line) => {
            backend.send_query(&line);
            None
        }
        Cmd::SetPassword(new) => match backend.set_password(&new) {
            Some(_) => None,
            None => Some(notice(Err("this cluster keeps no passwords".to_owned()))),
        },
        Cmd::SaveQuery { name, sql } => {
            Some(notice(saved_queries::write(&name, &sql).map(|path| format!("Saved {}", path.display()))))
        }
        Cmd::ListQueries => Some(saved_queries::names().map_or_else(|reason| notice(Err(reason)), Msg::SavedQueries)),
        Cmd::OpenQuery(name) => {
            Some(saved_queries::read(&name).map_or_else(|reason| notice(Err(reason)), Msg::SavedQuery))
        }
        Cmd::RequestTopics(containing) => Some(Msg::Topics(backend.topics(&containing, TOPICS_MAX))),
        other => return BackendResult::Unhandled(other),
    })
}

fn read_history(file: &Path) -> Vec<String> {
    let text = std::fs::read_to_string(file).unwrap_or_default();
    text.lines().filter(|line| !line.is_empty()).map(str::to_string).collect()
}

/// A message with the result, or with the reason of a failure.
fn notice(result: Result<String, String>) -> Msg {
    let is_ok = result.is_ok();
    Msg::Notice { is_ok, text: result.unwrap_or_else(|reason| reason) }
}

fn first_line(text: &str) -> String {
    let line = text.lines().next().unwrap_or_default();
    if line.chars().count() > 60 { line.chars().take(59).chain(['…']).collect() } else { line.to_string() }
}

/// Drops a late response of the terminal to a query: `Alt-]` up to its end, in the first seconds.
#[derive(Debug, Default)]
struct LateResponseFilter {
    is_in_response: bool,
}

impl LateResponseFilter {
    fn consumes(&mut self, key: &event::KeyEvent, age: Duration) -> bool {
        if age > Duration::from_secs(3) {
            return false;
        }
        let alt = key.modifiers.contains(KeyModifiers::ALT);
        if !self.is_in_response {
            self.is_in_response = alt && key.code == KeyCode::Char(']');
            return self.is_in_response;
        }
        let bell = key.code == KeyCode::Char('g') && key.modifiers.contains(KeyModifiers::CONTROL);
        let end = alt && key.code == KeyCode::Char('\\');
        self.is_in_response = !(bell || end);
        true
    }
}

/// The screen of a model as the content of a file, for the README. It needs no terminal.
pub fn render_screenshot(
    backend: &mut impl ConsoleBackend,
    theme: Theme,
    columns: u16,
    rows: u16,
    file_name: &str,
) -> String {
    let commands = Arc::from(commands::palette_commands(backend.commands()));
    let mut model = Model::new(theme, commands, Rect::new(0, 0, columns, rows));
    for _ in 0..2 {
        let view = backend.view(&model.view_request());
        let _ = update(&mut model, Msg::View(view));
    }
    let mut buffer = Buffer::empty(model.area);
    draw(&model, &model.view, &model.theme, model.area, &mut buffer);
    screenshot::render_by_extension(&buffer, file_name)
}
