//! The loop of plain mode: reads commands, and prints text.
//!
//! Invariants: the next line is read only after the reply to the last one, so a script in a pipe
//! runs in order. Replies are printed completely, changes at a limited rate ([`PlainModeReporter`])
//! unless a script drives a simulation. A script fails if it neither confirms nor declines a
//! command that asks. A session with input from a pipe ends after the last reply; without any input
//! it runs until a signal.
//!
//! Not here: the texts.

use super::asciicast::{self, AsciicastWriter};
use super::formats::{self, AsciicastVersion};
use super::saving;
use crate::commands::{self, ConsoleOnlyCommand};
use crate::driver::{ConsoleModelDriver, render_screenshot, whole_millis};
use crate::headline;
use crate::msg::Msg;
use crate::plain::incident::{IncidentLine, IncidentPrinter};
use crate::plain::{PlainModeReporter, sentences, symbols_to_words};
use crate::saved_lesson::LessonReplayFn;
use crate::theme::{Theme, ThemeName};
use crate::update::update;
use kafkarium_command::placement::format_kafka_reassign_flags;
use kafkarium_command::{Command, ConsoleCommandOutcome, TopicCommand, parse_line, redact_line};
use kafkarium_view::FaultPrompt;
use kafkarium_view::write_recording_file;
use kafkarium_view::{
    ClusterView, CommandEffectSeverity, ConsoleBackend, DeleteCommandPreview, EventListRequest,
    ExplanationSubject, GroupsViewParameters, LessonState, PartitionName, SqlQueryState,
    SubmittedCommandId, ViewChangeLevel, ViewRequest,
};
use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, BufRead, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, sync_channel};
use std::time::{Duration, Instant};

/// How often input and replies are checked.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The timeout for the data of an attached cluster that a line needs.
const VIEW_TIMEOUT: Duration = Duration::from_secs(5);
/// How often changes are printed.
const REPORT_INTERVAL: Duration = Duration::from_millis(250);
/// A longer line is cut.
const LINE_BYTES_MAX: u64 = 64 << 10;
/// The most lines that wait to run.
const QUEUED_LINES_MAX: usize = 64;
/// The most partitions or groups in one list.
const LIST_ROWS_MAX: usize = 40;
/// The size of the terminal in a recording or screenshot of plain mode.
const SCREEN_SIZE: (u16, u16) = (120, 36);
/// How long a session waits for further lines, in total, before it reports
/// [`PlainInputEvent::Idle`]. Lines that were written together arrive within this time.
const IDLE_AFTER: Duration = Duration::from_millis(200);

/// A moment in the input of a session. Each is reported once at most.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PlainInputEvent {
    /// The first line has arrived, and runs next.
    FirstLine,
    /// The first lines have run and the session waits for more, or the input has ended without any.
    Idle,
}

/// The input of a session.
pub struct PlainModeInput<'a, R> {
    pub reader: R,
    /// Whether a user types the lines. Then more commands need a confirmation than in a script.
    pub is_interactive: bool,
    /// The session continues when this returns.
    pub on_event: &'a dyn Fn(PlainInputEvent),
}

/// Runs plain mode until its input ends, `quit` is read, or `is_ending` is set. Returns whether a
/// command failed.
///
/// # Errors
/// If writing to `out` fails, also because of a closed pipe.
pub fn run_plain_mode(
    backend: &mut impl ConsoleBackend,
    input: PlainModeInput<'_, impl BufRead + Send + 'static>,
    out: impl Write,
    (record, asciicast_version): (Option<&Path>, AsciicastVersion),
    replay: LessonReplayFn,
    is_ending: &AtomicBool,
) -> io::Result<bool> {
    let PlainModeInput { reader, is_interactive, on_event } = input;
    let lines = spawn_line_reader(reader)?;
    let mut session = PlainModeSession {
        backend,
        replay,
        out: PlainModeOutput {
            out,
            asciicast_version,
            recorder: None,
            has_recording_failed: false,
            started_at: Instant::now(),
        },
        reporter: PlainModeReporter::default(),
        incident: IncidentPrinter::default(),
        is_checking_repair: false,
        pending_command: None,
        confirmation: None,
        fault_prompt: None,
        is_interactive,
        reported_at: None,
        has_quit: false,
        has_failed: false,
        line_count: 0,
    };

    if let Some(path) = record {
        session.start_recording(path)?;
    }
    let result = session.run(&lines, on_event, is_ending);
    session.out.finish_recording();

    // A signal or a closed output in the middle of a script must not look like its end.
    let is_script = !is_interactive && !session.has_quit;
    if is_script
        && (session.pending_command.is_some() || lines.try_iter().any(|line| !line.is_empty()))
    {
        let cause = result.map_or_else(|error| error.to_string(), |()| "interrupted".to_owned());
        let begun = session.line_count;
        let reason = format!("{cause} before the end of the input; commands begun: {begun}");
        return Err(io::Error::new(io::ErrorKind::Interrupted, reason));
    }
    result.map(|()| session.has_failed || session.out.has_recording_failed)
}

/// Reads lines on its own thread, because the session waits for the cluster too.
fn spawn_line_reader(mut input: impl BufRead + Send + 'static) -> io::Result<Receiver<String>> {
    let (send, lines) = sync_channel(QUEUED_LINES_MAX);
    std::thread::Builder::new().name("lines".to_owned()).spawn(move || {
        loop {
            let mut bytes = Vec::new();
            match input.by_ref().take(LINE_BYTES_MAX).read_until(b'\n', &mut bytes) {
                Ok(count) if count > 0 => {}
                // The end of the input, or a closed terminal: no further line follows.
                _ => return,
            }
            if send.send(String::from_utf8_lossy(&bytes).trim().to_owned()).is_err() {
                return;
            }
        }
    })?;
    Ok(lines)
}

/// The output, with its recording.
struct PlainModeOutput<W> {
    out: W,
    recorder: Option<(PathBuf, AsciicastWriter<File>)>,
    /// Whether a write error has ended a recording early.
    has_recording_failed: bool,
    asciicast_version: AsciicastVersion,
    started_at: Instant,
}

impl<W: Write> PlainModeOutput<W> {
    fn now_ms(&self) -> u64 {
        whole_millis(self.started_at.elapsed())
    }

    fn print_lines(&mut self, lines: &[String]) -> io::Result<()> {
        for line in lines {
            writeln!(self.out, "{}", symbols_to_words(line))?;
        }
        self.out.flush()?;
        let text: String =
            lines.iter().map(|line| format!("{}\r\n", symbols_to_words(line))).collect();
        self.write_to_recording(|recorder, now_ms| recorder.write_output(now_ms, &text))
    }

    fn print_line(&mut self, line: impl Into<String>) -> io::Result<()> {
        self.print_lines(&[line.into()])
    }

    /// If the recording cannot be written, it ends, but the session continues.
    fn write_to_recording(
        &mut self,
        write: impl FnOnce(&mut AsciicastWriter<File>, u64) -> io::Result<()>,
    ) -> io::Result<()> {
        let now_ms = self.now_ms();
        let Some((path, recorder)) = &mut self.recorder else { return Ok(()) };
        if let Err(error) = write(recorder, now_ms) {
            let ended = format!("The recording {} ended: {error}", path.display());
            self.recorder = None;
            self.has_recording_failed = true;
            writeln!(self.out, "{}", symbols_to_words(&ended))?;
        }
        Ok(())
    }

    fn finish_recording(&mut self) {
        let now_ms = self.now_ms();
        if let Some((_, recorder)) = self.recorder.take() {
            // A recording without its last event is valid.
            let _ = recorder.finish(now_ms, 0);
        }
    }
}

/// A destructive line that waits for its confirmation.
struct CommandAwaitingConfirmation {
    line: String,
    expected: String,
    /// The cluster would refuse it: a script without a confirmation has failed.
    would_fail: bool,
}

struct PlainModeSession<'a, P, W> {
    backend: &'a mut P,
    replay: LessonReplayFn,
    out: PlainModeOutput<W>,
    reporter: PlainModeReporter,
    /// The page of the incident that a class shares, if the cluster runs one.
    incident: IncidentPrinter,
    /// The next line waits for the check of its repair.
    is_checking_repair: bool,
    /// The command whose reply the next line waits for.
    pending_command: Option<SubmittedCommandId>,
    /// The line that waits for a confirmation.
    confirmation: Option<CommandAwaitingConfirmation>,
    /// The cluster's name, and the fault that waits for it.
    fault_prompt: Option<(String, FaultPrompt)>,
    /// A user types the lines.
    is_interactive: bool,
    reported_at: Option<Instant>,
    has_quit: bool,
    has_failed: bool,
    /// The lines of the input that it has begun, without empty ones.
    line_count: u64,
}

impl<P: ConsoleBackend, W: Write> PlainModeSession<'_, P, W> {
    /// Prints the summary, handles lines, replies and changes until the session ends, and prints
    /// the verdict on the records.
    fn run(
        &mut self,
        lines: &Receiver<String>,
        on_event: &dyn Fn(PlainInputEvent),
        is_ending: &AtomicBool,
    ) -> io::Result<()> {
        let view = self.backend.view(&ViewRequest::default());
        if !self.is_interactive && view.host.world.is_some() {
            // The limit counts real time, in which a script runs through simulated minutes.
            self.reporter.remove_rate_limit();
        }
        let summary = self.reporter.report_summary(&view);
        self.out.print_lines(&summary)?;
        self.print_incident(&view)?;

        let mut had_lines = false;
        let mut has_ended = false;
        let mut waited = Duration::ZERO;
        while !is_ending.load(Ordering::Acquire) && !self.has_quit {
            if self.pending_command.is_some() || self.is_checking_repair || has_ended {
                self.backend.await_reply(POLL_INTERVAL);
            } else {
                let waiting_since = Instant::now();
                let received = lines.recv_timeout(POLL_INTERVAL);
                if had_lines && waited < IDLE_AFTER {
                    // Any longer time is that of a busy machine, and not of the input.
                    waited += waiting_since.elapsed().min(POLL_INTERVAL);
                    if waited >= IDLE_AFTER {
                        on_event(PlainInputEvent::Idle);
                    }
                }

                match received {
                    Ok(line) => {
                        if !had_lines {
                            on_event(PlainInputEvent::FirstLine);
                        }
                        had_lines = true;
                        self.line_count += u64::from(!line.is_empty());
                        self.on_line(&line)?;
                    }
                    Err(RecvTimeoutError::Timeout) => {}
                    Err(RecvTimeoutError::Disconnected) => {
                        if !had_lines {
                            on_event(PlainInputEvent::Idle);
                        }
                        has_ended = true;
                    }
                }
            }

            self.print_replies()?;
            self.print_changes(false)?;
            self.answer_fault_prompt(lines, is_ending)?;
            if has_ended && had_lines && self.pending_command.is_none() {
                break;
            }
        }

        if let Some(CommandAwaitingConfirmation { line, expected, .. }) = self.confirmation.take() {
            // A script has to see that the command did not run.
            self.has_failed = true;
            self.out.print_line(format!("No answer, so nothing was changed: {line}"))?;
            if !self.is_interactive {
                self.out.print_line(confirmation_advice(&expected))?;
            }
        }

        self.print_changes(true)?;
        let view = self.backend.view(&ViewRequest::default());
        let omitted = self.reporter.report_suppressed(&view);
        self.out.print_lines(omitted.as_slice())?;

        let ledger_line = view.ledger.as_ref().map(sentences::describe_ledger);
        let loses = view.host.quit_loses.clone();
        self.out.print_lines(
            &ledger_line.into_iter().chain(loses).chain(["Left.".to_owned()]).collect::<Vec<_>>(),
        )
    }

    /// Prints the changes, if it is time or `at_once` is set.
    fn print_changes(&mut self, at_once: bool) -> io::Result<()> {
        let is_time = self.reported_at.is_none_or(|at| at.elapsed() >= REPORT_INTERVAL);
        if !is_time && !at_once {
            return Ok(());
        }
        self.reported_at = Some(Instant::now());

        // Countdowns and ages change the headline without an event.
        if self.backend.poll_change() == ViewChangeLevel::Nothing
            && !self.reporter.has_suppressed_changes()
            && !at_once
        {
            return Ok(());
        }

        let view = self.backend.view(&ViewRequest::default());
        let prompt = view.host.attached.as_ref().and_then(|attached| attached.fault_prompt.clone());
        self.fault_prompt = prompt.map(|prompt| (view.host.name.clone(), prompt));

        let now_ms = self.out.now_ms();
        let changes = self.reporter.report_changes(&view, now_ms);
        if !changes.is_empty() {
            self.out.print_lines(&changes)?;
        }
        self.print_incident(&view)
    }

    /// Asks for the name of an attached cluster before its first fault. The next line is the
    /// answer.
    fn answer_fault_prompt(
        &mut self,
        lines: &Receiver<String>,
        is_ending: &AtomicBool,
    ) -> io::Result<()> {
        let Some((name, prompt)) = self.fault_prompt.take() else { return Ok(()) };
        self.out.print_line(format!(
            "{} runs your node command on the real servers of {name}. Type {name} to do it, no to \
             leave it.",
            prompt.line
        ))?;

        let answer = loop {
            match lines.recv_timeout(POLL_INTERVAL) {
                Err(RecvTimeoutError::Timeout) if !is_ending.load(Ordering::Acquire) => {}
                Ok(line) if self.skips_as_answer(&line, &name) => {}
                answer => break answer.ok(),
            }
        };
        self.backend.confirm_faults(answer.as_ref() == Some(&name));

        if !self.is_interactive && answer.is_none_or(|answer| answer != name && answer != "no") {
            return self.report_unconfirmed(&prompt.line, &name);
        }
        Ok(())
    }

    /// Whether a question stays open after a line: in a script, after empty lines and comments.
    fn skips_as_answer(&self, line: &str, expected: &str) -> bool {
        !self.is_interactive && line != expected && (line.is_empty() || line.starts_with('#'))
    }

    /// Fails a script whose next line has neither confirmed nor declined a command.
    fn report_unconfirmed(&mut self, command: &str, expected: &str) -> io::Result<()> {
        self.report_failure(&format!("`{command}` did not run. {}", confirmation_advice(expected)))
    }

    fn print_incident(&mut self, view: &ClusterView) -> io::Result<()> {
        let Some(page) = view.lesson.as_ref().filter(|lesson| lesson.incident.is_some()) else {
            return Ok(());
        };
        self.is_checking_repair =
            page.conceals_cause() && matches!(page.state, LessonState::Running(_));
        let paragraphs = self.incident.new_paragraphs(page);
        self.out.print_lines(
            &paragraphs
                .iter()
                .flat_map(|text| text.split('\n'))
                .map(str::to_owned)
                .collect::<Vec<_>>(),
        )
    }

    /// Handles an answer, `hint` or `check`. False if the line is none of them.
    fn on_incident_line(&mut self, line: &str) -> io::Result<bool> {
        let view = self.backend.view(&ViewRequest::default());
        let Some(page) = &view.lesson else { return Ok(false) };

        match IncidentLine::parse(line, page) {
            IncidentLine::Other => return Ok(false),
            IncidentLine::Message(text) => self.out.print_line(text)?,
            IncidentLine::Actions(_) if line == "restart" => {
                self.out.print_line("Real brokers cannot go back.")?
            }
            IncidentLine::Actions(_) if line == "check" && view.host.attached.is_some() => {
                self.out.print_line("The teacher checks the repair.")?;
            }
            IncidentLine::Actions(actions) => {
                for action in actions {
                    self.backend.apply_lesson_action(action);
                    self.print_changes(true)?;
                }
            }
        }
        Ok(true)
    }

    fn print_replies(&mut self) -> io::Result<()> {
        for mut reply in self.backend.take_replies() {
            if let ConsoleCommandOutcome::Failed { reason, .. } = &mut reply.outcome
                && let Some(error) = self.backend.complete_line(&reply.line).error
            {
                *reason = error;
            }

            // Earlier changes are printed before the reply.
            self.print_changes(true)?;
            self.out.print_lines(&sentences::format_reply(&reply))?;
            self.has_failed |= !matches!(reply.outcome, ConsoleCommandOutcome::Done { .. });
            if self.pending_command == Some(reply.id) {
                self.pending_command = None;
            }
        }
        Ok(())
    }

    /// Handles a typed line: a confirmation, an answer in an incident, a command of plain mode, or
    /// else a command of the cluster.
    fn on_line(&mut self, line: &str) -> io::Result<()> {
        let line = &*redact_line(line.trim_start_matches(':').trim());
        if self.confirmation.as_ref().is_some_and(|open| self.skips_as_answer(line, &open.expected))
        {
            return Ok(());
        }
        if let Some(pending) = self.confirmation.take() {
            if line == pending.expected {
                return self.submit_command(&pending.line);
            }

            // Any other line cancels the command. Unless it only declines, it then runs as usual.
            if self.is_interactive || line == "no" {
                self.has_failed |= pending.would_fail;
                self.out.print_line("Left as it was.")?;
            } else {
                self.report_unconfirmed(&pending.line, &pending.expected)?;
            }
            if matches!(line, "" | "no") {
                return Ok(());
            }
        }

        if line.is_empty()
            || line.starts_with('#')
            || (self.incident.has_printed() && self.on_incident_line(line)?)
        {
            return Ok(());
        }

        let (verb, rest) =
            line.split_once(' ').map_or((line, ""), |(verb, rest)| (verb, rest.trim()));
        let plain = ViewRequest { row_count: LIST_ROWS_MAX, ..ViewRequest::default() };
        match verb {
            "quit" | "q" | "exit" => {
                self.has_quit = true;
                Ok(())
            }
            "help" | "?" => {
                let help = sentences::format_help(self.backend.command_docs(), rest);
                self.out.print_lines(&help)
            }
            "status" if rest.is_empty() => self.print_view(&plain, sentences::describe_status),
            "brokers" if rest.is_empty() => {
                self.print_view(&plain, sentences::describe_name_and_addresses)
            }
            "partitions" => {
                let opened = Some(BTreeSet::new());
                self.print_view(
                    &ViewRequest { filter: rest.to_owned(), opened, ..plain },
                    sentences::describe_partitions,
                )
            }
            "groups" if rest.is_empty() => {
                let groups = Some(GroupsViewParameters {
                    row_count: LIST_ROWS_MAX,
                    ..GroupsViewParameters::default()
                });
                let describe = |view: &ClusterView| {
                    view.groups.as_ref().map(sentences::describe_groups).unwrap_or_default()
                };
                self.print_view(&ViewRequest { groups, ..plain }, describe)
            }
            "events" => {
                let lesson = &self.backend.view(&plain).lesson;
                let event_list = Some(EventListRequest {
                    filter: rest.trim_matches(['\'', '"']).to_owned(),
                    row_count: usize::MAX,
                    conceals_causes: lesson.as_ref().is_some_and(|one| one.conceals_cause()),
                    ..EventListRequest::default()
                });
                self.print_view(&ViewRequest { event_list, ..plain }, sentences::describe_events)
            }
            "why" => {
                // Without an argument: the subject of the headline.
                let subject = match rest {
                    "" => headline::cluster_headline(&self.backend.view(&plain)).subject,
                    _ => parse_explain_subject(rest),
                };
                let subject = Some(subject);
                self.print_view(&ViewRequest { explain: subject, ..plain }, |view| {
                    sentences::format_explanation(view, view.explanation.as_ref())
                })
            }

            "screenshot" if rest.is_empty() => self.report_failure("screenshot needs a file."),
            "screenshot" => self.save_screenshot(Path::new(rest)),
            "record" => self.run_record_command(rest),
            "keep" if !rest.is_empty() => {
                let result = self
                    .backend
                    .export_recording()
                    .and_then(|file| write_recording_file(Path::new(rest), &file));
                self.report_result(result)
            }
            "save" => self.save_lesson(line),
            "sql" if !rest.is_empty() => self.run_sql(rest),
            "learn" => self.out.print_line(
                "kafkarium play NAME prints a lesson in lines like these; kafkarium lessons lists \
                 them.",
            ),
            verb if sentences::is_screen_command(verb) => {
                self.out.print_line(format!("{verb} changes a screen, and there is none here."))
            }
            _ => self.run_command(line),
        }
    }

    /// Prints the result of a command that plain mode runs itself.
    fn report_result(&mut self, result: Result<String, String>) -> io::Result<()> {
        match result {
            Ok(message) => self.out.print_line(message),
            Err(reason) => self.report_failure(&reason),
        }
    }

    /// Prints why a command has failed, and records the failure for the exit code.
    fn report_failure(&mut self, reason: &str) -> io::Result<()> {
        self.has_failed = true;
        self.out.print_line(format!("Failed: {reason}"))
    }

    fn print_view(
        &mut self,
        request: &ViewRequest,
        format: impl FnOnce(&ClusterView) -> Vec<String>,
    ) -> io::Result<()> {
        self.print_changes(true)?;
        let view = self.await_view(request);
        self.out.print_lines(&format(&view))
    }

    /// The requested view. An attached cluster is queried for it, so it may take a moment.
    fn await_view(&mut self, request: &ViewRequest) -> Arc<ClusterView> {
        let until = Instant::now() + VIEW_TIMEOUT;
        let mut view = self.backend.view(request);
        while view.host.attached.as_ref().is_some_and(|attached| attached.is_loading)
            && Instant::now() < until
        {
            std::thread::sleep(POLL_INTERVAL);
            view = self.backend.view(request);
        }
        view
    }

    /// Runs an SQL query, and prints its first result.
    fn run_sql(&mut self, query: &str) -> io::Result<()> {
        self.backend.reader().set_sql_query(Some(query));
        let result = loop {
            match self.backend.reader().sql_state() {
                None => break None,
                Some(SqlQueryState { result: Some(result), .. }) => break Some(result),
                Some(_) => std::thread::sleep(POLL_INTERVAL),
            }
        };
        self.backend.reader().set_sql_query(None);

        match result {
            Some(result) => {
                self.has_failed |= !result.problem.is_empty();
                self.out.print_lines(&sentences::format_sql_result(&result))
            }
            None => self
                .report_failure("SQL does not work on this cluster: no client can connect to it."),
        }
    }

    /// Runs a command of the cluster. It prints the effect first, and a destructive command needs a
    /// confirmation.
    fn run_command(&mut self, line: &str) -> io::Result<()> {
        let command = parse_line(line).ok();
        let is_destructive = command.as_ref().is_some_and(Command::is_destructive);
        let mut preview = self.backend.preview_deletion(line);
        let mut needs_confirmation = is_destructive || (self.is_interactive && preview.is_some());

        let attached = self.backend.view(&ViewRequest::default()).host.attached.clone();
        let is_read_only = attached.as_ref().is_some_and(|attached| !attached.may_change);
        if needs_confirmation
            && attached.is_some()
            && !is_read_only
            && let Some(command) = &command
        {
            self.await_preview(command);
        }
        if needs_confirmation && preview.is_some() {
            // The users of the topic or group are known by now.
            preview = self.backend.preview_deletion(line);
            needs_confirmation = is_destructive || preview.is_some();
        }

        let mut would_fail = false;
        if let Some(effect) = self.backend.predict_effect(line)
            && effect.severity > CommandEffectSeverity::Harmless
        {
            would_fail = effect.severity == CommandEffectSeverity::Refused;
            self.out.print_line(format!("What it means: {}", effect.text))?;
            if let Some(command) = &command {
                self.print_kafka_reassign_command(command)?;
            }
        }

        // A read-only cluster refuses the change, so there is nothing to confirm.
        let is_refused = is_read_only && preview.is_some();
        match command {
            Some(command) if needs_confirmation && !is_refused => {
                self.ask_for_confirmation(&command, preview, would_fail)
            }
            _ => self.submit_command(line),
        }
    }

    /// If a command moves replicas, prints the call of Kafka's tool that does the same.
    fn print_kafka_reassign_command(&mut self, command: &Command) -> io::Result<()> {
        let Some(moving) = command.reassign_options().filter(|moving| !moving.plan) else {
            return Ok(());
        };

        let options = format_kafka_reassign_flags(moving.throttle.map(|rate| rate.0.0));
        let view = self.backend.view(&ViewRequest::default());
        let server = view.host.kafka_tool_options(&view.brokers);
        let server = if server.is_empty() { "SERVER" } else { &server };
        self.out.print_line(format!(
            "Same as kafka-reassign-partitions.sh --bootstrap-server {server} {options}"
        ))
    }

    /// Holds a command back until the next line confirms it. With the `preview` of an attached
    /// cluster, that line has to be the name in the preview, and otherwise `yes`.
    fn ask_for_confirmation(
        &mut self,
        command: &Command,
        preview: Option<DeleteCommandPreview>,
        would_fail: bool,
    ) -> io::Result<()> {
        let expected = preview.as_ref().map_or("yes", |preview| &preview.name).to_owned();
        self.confirmation =
            Some(CommandAwaitingConfirmation { line: command.to_string(), expected, would_fail });

        let Some(preview) = preview else {
            return self.out.print_line(format!(
                "{command} cannot be undone. Type yes to do it, no to leave it."
            ));
        };

        let mut lines = preview.users;
        if !preview.effect.is_empty() {
            lines.insert(0, preview.effect);
        }
        lines.push(format!("Sends {} to {}.", preview.request, preview.to));
        if !preview.same_as.is_empty() {
            lines.push(format!("Same as {}", preview.same_as));
        }
        lines.push(format!("It cannot be undone. Type {} to do it, no to leave it.", preview.name));
        self.out.print_lines(&lines)
    }

    /// Waits until an attached cluster has reported what a command destroys, and its users.
    fn await_preview(&mut self, command: &Command) {
        let topic = match command {
            Command::Topic(TopicCommand::Empty { name }) => name.clone(),
            Command::Topic(TopicCommand::Delete { names, .. }) => names[0].clone(),
            Command::Topic(TopicCommand::DeleteRecords { target, .. }) => {
                target.partition.topic.clone()
            }
            _ => String::new(),
        };

        let opened = (!topic.is_empty()).then(BTreeSet::new);
        self.await_view(&ViewRequest {
            row_count: LIST_ROWS_MAX,
            filter: topic,
            opened,
            ..ViewRequest::default()
        });
    }

    fn submit_command(&mut self, line: &str) -> io::Result<()> {
        self.out.write_to_recording(|recorder, now_ms| recorder.write_marker(now_ms, line))?;
        self.pending_command = Some(self.backend.submit_command(line));
        Ok(())
    }

    fn save_screenshot(&mut self, path: &Path) -> io::Result<()> {
        let name = path.to_string_lossy();
        let mut model = ConsoleModelDriver::new(
            self.backend,
            Theme::new(ThemeName::Dark),
            SCREEN_SIZE.0,
            SCREEN_SIZE.1,
        )
        .model;

        // The first view can move the window of the list, which then needs a second one.
        for _ in 0..2 {
            let view = self.backend.view(&model.view_request());
            let _ = update(&mut model, Msg::View(view));
        }

        match formats::check_screenshot_name(path).and_then(|()| {
            kafkarium_text::replace_file(path, render_screenshot(&model, &name)).map(drop)
        }) {
            Ok(()) => self.out.print_line(format!("Wrote {name}.")),
            Err(error) => self.report_failure(&format!("{name}: {error}")),
        }
    }

    fn save_lesson(&mut self, line: &str) -> io::Result<()> {
        let result = match commands::parse_console_command(line) {
            Some(Ok(ConsoleOnlyCommand::Save { name: Some(name), overwrite })) => {
                saving::save_lesson(self.backend, self.replay, Path::new(""), &name, overwrite)
            }
            Some(Err(reason)) => Err(reason),
            _ => Err("save needs a name: save lost-leader".to_owned()),
        };
        self.report_result(result)
    }

    fn run_record_command(&mut self, rest: &str) -> io::Result<()> {
        match rest {
            "" => self.report_failure("record needs a file, or off."),
            "off" if self.out.recorder.is_none() => self.out.print_line("Nothing is recorded."),
            "off" => {
                self.out.finish_recording();
                self.out.print_line("The recording has ended.")
            }
            _ => match self.start_recording(Path::new(rest)) {
                Ok(()) => self.out.print_line(format!("Records to {rest}.")),
                Err(error) => self.report_failure(&error.to_string()),
            },
        }
    }

    fn start_recording(&mut self, path: &Path) -> io::Result<()> {
        self.out.finish_recording();
        let recorder = asciicast::create_recording_file(
            path,
            self.out.asciicast_version,
            SCREEN_SIZE,
            self.out.now_ms(),
        )
        .map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", path.display())))?;
        self.out.recorder = Some((path.to_owned(), recorder));
        Ok(())
    }
}

/// How a script confirms a command, whose question `expected` answers.
fn confirmation_advice(expected: &str) -> String {
    format!("To confirm it, write {expected} on the line after it.")
}

/// The subject of a `why`: `2` and `broker 2`, `orders-0`, or a group's name.
fn parse_explain_subject(text: &str) -> ExplanationSubject {
    let number = text.strip_prefix("broker ").unwrap_or(text).trim();
    if let Ok(broker) = number.parse() {
        return ExplanationSubject::Broker(kafkarium_view::BrokerId(broker));
    }
    if let Some(group) = text.strip_prefix("group ") {
        return ExplanationSubject::Group(group.trim().into());
    }
    let partition =
        text.rsplit_once('-').and_then(|(topic, partition)| Some((topic, partition.parse().ok()?)));
    match partition {
        Some((topic, partition)) => {
            ExplanationSubject::Partition(PartitionName::new(topic, partition))
        }
        None => ExplanationSubject::Group(text.into()),
    }
}
