//! The loop around the pure console, without terminal and clock: passes input, replies and views to
//! `update`, runs its commands on the cluster, and decides when a frame is due. Times are durations
//! since the console started.
//!
//! Invariant: a frame is due only after a change: at most 30 per second, 10 if only offsets and
//! rates have changed, 4 for the clock alone, none while the cluster is paused. While the dots of
//! the scene move, cheaper frames between these make 20 per second. No call waits for a simulated
//! cluster that computes: its requests are queued (`busy_sim`).
//!
//! Not here: waiting, showing a frame, and commands that need a terminal or a file (the front end,
//! such as `terminal`).

use crate::busy_sim::{BusySim, is_independent_of_cluster, only_reads};
use crate::commands;
use crate::dot_animation::{DOT_FRAME_TIME, DotAnimation};
use crate::draw::{draw_console, draw_for_file};
use crate::held_key::HeldKeyFilter;
use crate::model::Model;
use crate::msg::{Cmd, CommandEffectPreview, Msg, TOPICS_MAX};
use crate::theme::Theme;
use crate::update::side_effects::with_side_effect;
use crate::update::{encodings, update};
use kafkarium_view::{
    ConsoleBackend, LessonReaderAction, LinkSelection, SimProgress, SqlQueryState, TailDirection,
    TailId, TailUpdate, ViewChangeLevel, ViewRequest, ViewTimeMode,
};
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use std::collections::BTreeMap;
use std::time::Duration;

/// The least time between two frames if only offsets and rates have changed.
const PROGRESS_FRAME_TIME: Duration = Duration::from_millis(100);
/// The same if only the clock has changed.
const CLOCK_FRAME_TIME: Duration = Duration::from_millis(250);
/// How long a change flashes.
const FLASH_TIME: Duration = Duration::from_millis(600);
/// How often the console checks the cluster for changes.
const POLL_INTERVAL: Duration = Duration::from_millis(33);
/// The message for a command that finds the queue of a simulated cluster full.
const QUEUE_FULL_ERROR: &str =
    "Too many commands wait for the simulator, so this one does not run.";

/// Drives a model with the input of a front end and the changes of a cluster.
pub struct ConsoleModelDriver {
    pub model: Model,
    /// The least time between two frames.
    pub frame_time: Duration,
    /// The commands for the front end, which takes them after each call. A [`Cmd::Submit`] has been
    /// sent: a recording marks it.
    pub outbox: Vec<Cmd>,
    drawn_at: Option<Duration>,
    /// The kind of change that the next frame has to show.
    pending_change: ViewChangeLevel,
    /// There was input since the last frame, so the next one comes sooner.
    has_input: bool,
    /// When the cluster's state has last changed.
    event_at: Option<Duration>,
    last_request: Option<ViewRequest>,
    tails: OpenTails,
    /// The last state of the SQL query that the console got.
    sql: SqlQueryState,
    held_key: HeldKeyFilter,
    /// The dots of the last frame, if it has a scene that can move.
    animation: Option<DotAnimation>,
}

impl ConsoleModelDriver {
    /// A console for a screen of this size. Its first frame is due.
    pub fn new(
        backend: &impl ConsoleBackend,
        theme: Theme,
        columns: u16,
        rows: u16,
    ) -> ConsoleModelDriver {
        let commands = commands::palette_commands(backend.command_docs()).into();
        ConsoleModelDriver {
            model: Model::new(theme, commands, Rect::new(0, 0, columns, rows)),
            frame_time: Duration::from_millis(33),
            outbox: Vec::new(),
            drawn_at: None,
            pending_change: ViewChangeLevel::State,
            has_input: false,
            event_at: None,
            last_request: None,
            tails: OpenTails::default(),
            sql: SqlQueryState::default(),
            held_key: HeldKeyFilter::default(),
            animation: None,
        }
    }

    /// How long to wait for input.
    pub fn input_timeout(&self, now: Duration) -> Duration {
        let deadlines = [self.next_dot_frame_at(), self.held_key.deadline()];
        let waits = deadlines.into_iter().flatten().map(|at| at.saturating_sub(now));
        waits.chain(self.time_until_frame(now)).fold(POLL_INTERVAL, Duration::min)
    }

    /// The time until the next frame may be drawn; `None` if nothing has changed.
    fn time_until_frame(&self, now: Duration) -> Option<Duration> {
        let min_interval = match self.pending_change {
            ViewChangeLevel::Nothing => return None,
            _ if self.has_input => self.frame_time / 4,
            ViewChangeLevel::State => self.frame_time,
            _ => PROGRESS_FRAME_TIME,
        };
        Some(self.drawn_at.map_or(Duration::ZERO, |at| (at + min_interval).saturating_sub(now)))
    }

    pub fn is_frame_due(&self, now: Duration) -> bool {
        self.time_until_frame(now) == Some(Duration::ZERO)
    }

    fn next_dot_frame_at(&self) -> Option<Duration> {
        self.animation.as_ref()?.next_frame_at()
    }

    /// Whether it is time for [`Self::draw_dot_frame`].
    pub fn is_dot_frame_due(&self, now: Duration) -> bool {
        self.next_dot_frame_at().is_some_and(|at| at <= now)
    }

    /// Draws the model, and begins to move the dots of its scene unless the terminal is too slow.
    pub fn draw_frame(&mut self, now: Duration, buffer: &mut Buffer) {
        let model = &self.model;
        let previous = self.animation.take();
        if self.frame_time <= DOT_FRAME_TIME && !model.is_waiting_for_sim() {
            self.animation = DotAnimation::start(model, previous.as_ref(), now, buffer);
        }
        if self.animation.is_none() {
            draw_console(model, &model.view, &model.theme, buffer.area, buffer);
        }
    }

    /// Draws the last frame again with its dots moved on. It needs no new view.
    pub fn draw_dot_frame(&mut self, now: Duration, buffer: &mut Buffer) {
        match &mut self.animation {
            Some(animation) if animation.fits(buffer) => animation.draw(&self.model, now, buffer),
            _ => self.draw_frame(now, buffer),
        }
    }

    /// Requests a frame although the model is the same: the screen has another size, or has lost
    /// its content.
    pub fn request_frame(&mut self) {
        self.pending_change = ViewChangeLevel::State;
    }

    /// Handles a key, a mouse event or pasted text. The second press of a key that confirms takes
    /// effect in a later [`Self::poll_cluster`], because the key may be held down.
    pub fn on_input(&mut self, backend: &mut impl ConsoleBackend, msg: Msg, now: Duration) {
        for msg in self.held_key.on_input(&self.model, msg, now) {
            self.apply_input(backend, msg, now);
        }
    }

    fn apply_input(&mut self, backend: &mut impl ConsoleBackend, msg: Msg, now: Duration) {
        self.pending_change = ViewChangeLevel::State;
        self.has_input = true;

        // A key that is typed ahead acts on the first screen, or on the one that the keys before it
        // have opened, although no frame has shown it yet.
        if self.last_request.as_ref() != Some(&self.model.view_request()) {
            self.refresh_view(backend);
        }
        self.dispatch_message(backend, Msg::Tick(whole_millis(now)));
        self.dispatch_message(backend, msg);
    }

    /// Passes a message to the console, and runs its commands until there are no more.
    pub fn dispatch_message(&mut self, backend: &mut impl ConsoleBackend, msg: Msg) {
        let mut queue = vec![msg];
        while let Some(msg) = queue.pop() {
            for cmd in update(&mut self.model, msg) {
                if cmd == Cmd::Quit {
                    self.outbox.push(cmd);
                    return;
                }
                queue.extend(self.execute_command(backend, cmd));
            }
        }
    }

    /// Keeps a simulated cluster from computing until the backend's `release`. Returns false, and
    /// notes its progress, if it is busy.
    fn try_hold(&mut self, backend: &mut impl ConsoleBackend) -> bool {
        let Err(progress) = backend.try_hold() else { return true };
        self.model.busy_sim.get_or_insert_with(|| BusySim::new(progress)).progress = progress;
        self.pending_change = self.pending_change.max(ViewChangeLevel::Progress);
        false
    }

    /// Reads from the cluster; `None` while a simulated one is busy.
    fn read<B: ConsoleBackend, T>(
        &mut self,
        backend: &mut B,
        read: impl FnOnce(&Self, &mut B) -> T,
    ) -> Option<T> {
        if !self.try_hold(backend) {
            return None;
        }
        let result = read(self, backend);
        backend.release();
        Some(result)
    }

    /// Runs a command of the console, or queues it while a simulated cluster is busy. An immediate
    /// result goes back to the console.
    fn execute_command(&mut self, backend: &mut impl ConsoleBackend, cmd: Cmd) -> Option<Msg> {
        if cmd == Cmd::EndCommand {
            backend.end_command();
            return None;
        }
        if is_independent_of_cluster(&cmd) {
            self.outbox.push(cmd);
            return None;
        }
        if !self.model.is_waiting_for_sim() && self.try_hold(backend) {
            let result = self.execute_while_held(backend, cmd);
            backend.release();
            return result;
        }

        let is_refused = self.model.busy_sim.as_mut()?.enqueue(cmd).is_err();
        is_refused.then(|| notice_from_result(Err(QUEUE_FULL_ERROR.to_owned())))
    }

    /// Runs the requests that have waited for a simulated cluster, up to the first that can keep it
    /// busy again.
    fn run_queued(&mut self, backend: &mut impl ConsoleBackend) {
        if !self.model.is_waiting_for_sim() || !self.refresh_view(backend) {
            return;
        }
        self.pending_change = ViewChangeLevel::State;
        let Some(BusySim { progress, mut queued }) = self.model.busy_sim.take() else { return };

        while let Some(cmd) = queued.pop_front() {
            let is_last = !only_reads(&cmd);
            if let Some(msg) = self.execute_command(backend, cmd) {
                self.dispatch_message(backend, msg);
            }
            if is_last || self.model.is_waiting_for_sim() {
                break;
            }
        }

        // What has followed from a request stays ahead of the later ones.
        if !queued.is_empty() {
            let ended = SimProgress { is_command: false, can_be_ended: false, ..progress };
            let busy = self.model.busy_sim.get_or_insert_with(|| BusySim::new(ended));
            busy.queued.append(&mut queued);
        }
    }

    fn execute_while_held(&mut self, backend: &mut impl ConsoleBackend, cmd: Cmd) -> Option<Msg> {
        match &cmd {
            // The tail reads the cluster that the user leaves.
            Cmd::Lesson(LessonReaderAction::Open(_) | LessonReaderAction::Leave) => {
                self.close_tails(backend);
            }
            Cmd::Submit(_) => {
                self.outbox.push(cmd.clone());
                // A key that is typed ahead needs the view of a simulated cluster after this line,
                // for example to find the next event.
                if self.model.view.host.world.is_some() {
                    self.last_request = None;
                }
            }
            _ => {}
        }

        match execute_on_backend(backend, cmd) {
            CmdDispatchOutcome::Handled(msg) => return msg,
            CmdDispatchOutcome::Unhandled(cmd) => {
                self.outbox.extend(self.tails.execute(backend, cmd))
            }
        }
        None
    }

    /// Selects what a link names, in place of what a new cluster or a lesson selects by itself.
    pub fn select_linked(&mut self, backend: &mut impl ConsoleBackend, selection: &LinkSelection) {
        if *selection == LinkSelection::default() {
            return;
        }

        self.refresh_view(backend);
        let cluster = &mut self.model.cluster;
        cluster.broker = selection.broker.or(cluster.broker);
        if let Some(partition) = &selection.partition {
            cluster.list.select_item(partition.clone());
            cluster.is_chosen = true;
        }
    }

    /// Stops reading records, before the backend changes to another cluster.
    pub fn close_tails(&mut self, backend: &mut impl ConsoleBackend) {
        self.tails.execute(backend, Cmd::CloseTail);
    }

    /// Handles replies, records and changes of the cluster. To be called after all waiting input.
    pub fn poll_cluster(&mut self, backend: &mut impl ConsoleBackend, now: Duration) {
        if let Some(key) = self.held_key.poll(&self.model, now) {
            self.apply_input(backend, key, now);
        }

        for reply in self.read(backend, |_, backend| backend.take_replies()).unwrap_or_default() {
            self.pending_change = ViewChangeLevel::State;
            self.dispatch_message(backend, Msg::Reply(reply));
        }
        self.run_queued(backend);

        for direction in TailDirection::BOTH {
            let polled = self.read(backend, |driver, backend| {
                driver.tails.poll(backend, &driver.model, direction)
            });
            let Some(batch) = polled.flatten() else { continue };
            if !batch.records.is_empty() || batch.read > 0 || !batch.start_offsets.is_empty() {
                self.pending_change = self.pending_change.max(ViewChangeLevel::Progress);
            }
            self.dispatch_message(backend, Msg::Tail(batch));
        }

        if let Some(state) =
            backend.reader().sql_state().filter(|state| !self.sql.shows_same_as(state))
        {
            self.pending_change = self.pending_change.max(ViewChangeLevel::Progress);
            self.sql = state.clone();
            self.dispatch_message(backend, Msg::Sql(state));
        }

        let polled = self.read(backend, |_, backend| backend.reader().poll_read_only_reply());
        if let Some((line, reply)) = polled.flatten() {
            self.pending_change = self.pending_change.max(ViewChangeLevel::Progress);
            self.dispatch_message(backend, Msg::QueryReply(line, reply));
        }

        if let Some(request) = encodings::pending_request(&self.model)
            && let Some(msg) = self.execute_command(backend, Cmd::RequestEncodings(request))
        {
            self.pending_change = ViewChangeLevel::State;
            self.dispatch_message(backend, msg);
        }

        let change = self
            .read(backend, |_, backend| backend.poll_change())
            .unwrap_or(ViewChangeLevel::Progress);
        if change == ViewChangeLevel::State {
            self.event_at = Some(now);
        }
        self.pending_change = self.pending_change.max(change).max(self.pending_animation(now));

        // The model needs other data than the last view has.
        let needs_view = self.last_request.as_ref() != Some(&self.model.view_request());
        if needs_view && !self.model.is_waiting_for_sim() {
            self.pending_change = ViewChangeLevel::State;
        }

        // Notices expire with a tick.
        let notices = |model: &Model| {
            (model.toasts.len(), model.pressed_key, model.pending_confirm.is_some())
        };
        let before_tick = notices(&self.model);
        self.dispatch_message(backend, Msg::Tick(whole_millis(now)));
        if notices(&self.model) != before_tick {
            self.pending_change = ViewChangeLevel::State;
        }
    }

    /// Changes that do not come from the cluster: flashes and the clock. There are none while time
    /// is paused.
    fn pending_animation(&self, now: Duration) -> ViewChangeLevel {
        let is_live = matches!(self.model.view.clock, ViewTimeMode::Live { .. });
        let is_flashing = self.event_at.is_some_and(|at| now < at + FLASH_TIME)
            && !self.model.theme.reduced_motion;
        let is_clock_due = self.drawn_at.is_none_or(|at| now >= at + CLOCK_FRAME_TIME);
        if is_live && (is_flashing || is_clock_due) {
            ViewChangeLevel::Progress
        } else {
            ViewChangeLevel::Nothing
        }
    }

    /// Gets the view for the next frame. Returns false if a simulated cluster is busy, so that the
    /// last view stays.
    pub fn refresh_view(&mut self, backend: &mut impl ConsoleBackend) -> bool {
        // A view can move the window, which needs another view: two are always enough.
        for _ in 0..2 {
            let request = self.model.view_request();
            let Some(view) = self.read(backend, |_, backend| backend.view(&request)) else {
                return false;
            };
            self.last_request = Some(request);
            self.dispatch_message(backend, Msg::View(view));
            if self.last_request.as_ref() == Some(&self.model.view_request()) {
                break;
            }
        }
        true
    }

    /// The front end has shown a frame.
    pub fn on_frame_drawn(&mut self, now: Duration) {
        self.pending_change = ViewChangeLevel::Nothing;
        self.has_input = false;
        self.drawn_at = Some(now);
    }
}

/// The tails that a console has open, at most one in each direction.
#[derive(Debug, Default)]
pub struct OpenTails(BTreeMap<TailDirection, TailId>);

impl OpenTails {
    /// Runs a command that opens or closes tails. Returns any other one.
    pub fn execute(&mut self, backend: &mut impl ConsoleBackend, cmd: Cmd) -> Option<Cmd> {
        let closed = match cmd {
            Cmd::Read(request) => Vec::from_iter(
                self.0.insert(request.direction, backend.reader().open_tail_reader(&request)),
            ),
            Cmd::StopReading(direction) => Vec::from_iter(self.0.remove(&direction)),
            Cmd::CloseTail => std::mem::take(&mut self.0).into_values().collect(),
            other => return Some(other),
        };
        for tail in closed {
            backend.reader().close_tail(tail);
        }
        None
    }

    /// As many records of the tail in a direction as the model takes, and its state; `None` if it
    /// is not open.
    pub fn poll(
        &self,
        backend: &mut impl ConsoleBackend,
        model: &Model,
        direction: TailDirection,
    ) -> Option<TailUpdate> {
        let tail = *self.0.get(&direction)?;
        Some(TailUpdate {
            direction,
            ..backend.reader().poll_tail(tail, model.remaining_tail_capacity(direction))
        })
    }
}

/// A time in whole milliseconds.
pub fn whole_millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

/// The result of a command that may be for the cluster.
pub enum CmdDispatchOutcome {
    /// It was for the cluster. This is the immediate result.
    Handled(Option<Msg>),
    /// It is for the terminal.
    Unhandled(Cmd),
}

/// Runs a command on the cluster, or hands it back if it is for the front end.
pub fn execute_on_backend(backend: &mut impl ConsoleBackend, cmd: Cmd) -> CmdDispatchOutcome {
    CmdDispatchOutcome::Handled(match cmd {
        Cmd::Submit(line) => {
            backend.submit_command(&line);
            None
        }
        Cmd::Produce(draft) => Some(Msg::WriteStarted(backend.produce(&draft), Box::new(draft))),

        Cmd::RequestForecast(line) => Some(Msg::Forecast(forecast(backend, line))),
        Cmd::RequestKeyForecast(command) => {
            let forecast = forecast(backend, command.line.clone());
            Some(Msg::KeyForecast(command, forecast))
        }
        Cmd::RepeatClockKey(key) => Some(Msg::ClockKey(key)),
        Cmd::CheckSideEffect(change) => {
            let preview = backend.preview_deletion(&change.line);
            Some(Msg::SideEffect(change, preview.filter(|preview| !preview.effect.is_empty())))
        }

        Cmd::Complete(line) => {
            let completion = backend.complete_line(&line);
            Some(Msg::Completion { line, completion })
        }
        Cmd::Lesson(action) => {
            let switches_cluster =
                matches!(action, LessonReaderAction::Open(_) | LessonReaderAction::Leave);
            backend.apply_lesson_action(action);
            switches_cluster.then(|| {
                Msg::ClusterSwitched(commands::palette_commands(backend.command_docs()).into())
            })
        }

        Cmd::Refresh => {
            backend.request_refresh();
            None
        }
        Cmd::ConfirmFaults(is_confirmed) => {
            backend.confirm_faults(is_confirmed);
            None
        }
        Cmd::RunSql(query) => {
            backend.reader().set_sql_query(query.as_deref());
            None
        }
        Cmd::Query(line) => {
            backend.reader().submit_read_only(&line);
            None
        }

        Cmd::SetPassword(new) => match backend.set_password(&new) {
            Some(_) => None,
            None => Some(notice_from_result(Err("this cluster keeps no passwords".to_owned()))),
        },
        Cmd::SaveRecords(request) => {
            Some(notice_from_result(match backend.reader().save_records(&request) {
                Some(_) => Ok(request.progress_text()),
                None => Err("no client can connect to this cluster".to_owned()),
            }))
        }
        Cmd::RequestEncodings(request) => {
            backend.reader().poll_encodings(&request).map(|found| Msg::Encodings(request, found))
        }
        Cmd::RequestTopics(containing) => {
            Some(Msg::Topics(backend.topics(&containing, TOPICS_MAX)))
        }

        other => return CmdDispatchOutcome::Unhandled(other),
    })
}

/// The effect that the cluster predicts for a line.
fn forecast(backend: &impl ConsoleBackend, line: String) -> CommandEffectPreview {
    let mut effect = backend.predict_effect(&line);
    let undo = backend.inverse_command(&line);
    let preview = backend.preview_deletion(&line);
    if let Some(preview) = preview.as_ref().filter(|preview| !preview.effect.is_empty()) {
        effect = Some(with_side_effect(effect, &preview.effect));
    }
    CommandEffectPreview { line, effect, undo, preview }
}

/// A message with the result, or with the reason of a failure.
pub fn notice_from_result(result: Result<String, String>) -> Msg {
    let is_ok = result.is_ok();
    Msg::Notice { is_ok, text: result.unwrap_or_else(|reason| reason) }
}

/// The screen of a model.
pub fn render_frame(model: &Model) -> Buffer {
    let mut buffer = Buffer::empty(model.area);
    draw_console(model, &model.view, &model.theme, model.area, &mut buffer);
    buffer
}

/// The screen of a model as the content of a file with this name.
pub fn render_screenshot(model: &Model, file_name: &str) -> String {
    draw_for_file(model, file_name.ends_with(".svg")).render_by_extension(&model.theme, file_name)
}
