//! [`BrowserSession`]: the console, its simulated cluster and its lessons on one thread.
//!
//! Invariant: virtual time passes only in requests, and at most [`CATCH_UP_MAX`] of real time
//! counts in one. So a page that sends none is paused. A long command runs one slice in each.
//!
//! Not here: the cells of the terminal (`screen`), the drawing (`scene`), the first screen
//! (`start`) and the buttons (`page_state`).

use crate::messages::{
    CommandFieldMode, LinkTarget, PageEffect, PageInput, PagePicture, PageRequest, PageResponse,
    PageState, SceneFrame, StartChoice, Viewport,
};
use crate::output::wide_output;
use crate::page_state::{command_field_mode, is_counting_hands, page_state};
use crate::reload_state::{OwnLesson, ReloadState, record_answer};
use crate::scene::scene_frame;
use crate::screen::TerminalScreen;
use crate::start::{self, SlowMotion};
use crate::{checks, panic_link};
use kafkarium_command::WEB_PAGE;
use kafkarium_player::{
    LessonBackend, QuizAnswers, RunLinkReplay, fill_in_outputs, parse_lesson, simulator_refusal,
};
use kafkarium_sim::interactive::{InteractiveSim, RunLink, SimOrigin};
use kafkarium_text::TextFile;
use kafkarium_tui::commands::palette_commands;
use kafkarium_tui::driver::{
    ConsoleModelDriver, notice_from_result, render_screenshot, whole_millis,
};
use kafkarium_tui::input::{
    KeyCode, KeyEvent, KeyModifiers, MouseButton, MouseEvent, MouseEventKind,
};
use kafkarium_tui::keymap::key_for_name;
use kafkarium_tui::modal_keys;
use kafkarium_tui::model::START_NAME;
use kafkarium_tui::msg::{Cmd, Msg};
use kafkarium_tui::saved_lesson::LessonDraft;
use kafkarium_tui::scene::SceneOptions;
use kafkarium_tui::screen::Screen;
use kafkarium_tui::screens::learn::lesson_scene_options;
use kafkarium_tui::theme::{ColorDepth, Theme, ThemeName};
use kafkarium_view::lesson_model::Lesson;
use kafkarium_view::{
    ConsoleBackend, LessonReaderAction, LinkSelection, PartitionDetailRequest, PartitionName,
    ViewRequest, ViewTimeMode,
};
use ratatui::layout::Rect;
use std::sync::Arc;
use std::time::Duration;

const CATCH_UP_MAX: Duration = Duration::from_millis(200);
/// The time between two frames of a scene in which time passes. Its dots move without any change of
/// the cluster.
const SCENE_FRAME_TIME: Duration = Duration::from_millis(66);
/// The most columns and rows.
const SIZE_MAX: u16 = 500;
/// The largest lesson of a user, in bytes. The page reads no more of a larger file.
const FILE_BYTES_MAX: u64 = 256 << 10;
/// The first button kills the leader of its first partition.
const DEMO_TOPIC: &str = "orders";
/// Commands of the program that start or reach real brokers.
const REAL_BROKER_COMMANDS: [&str; 4] = ["kafkarium", "attach", "serve", "up"];

/// The state of one page.
pub struct BrowserSession {
    driver: ConsoleModelDriver,
    backend: LessonBackend<InteractiveSim, InteractiveSim>,
    /// The link that is being opened. Meanwhile the console takes no input.
    opening: Option<RunLinkReplay>,
    /// The lesson of that link, while `opening` is the user's cluster below it.
    opening_lesson: Option<RunLinkReplay>,
    /// The screen that the link names.
    opening_screen: Option<String>,
    /// What the link selects.
    opening_selection: LinkSelection,
    /// The lesson that the user has played from its first page, before a reload or Back.
    played_lesson: Option<String>,
    /// The predictions in the open lesson.
    answers: QuizAnswers,
    /// `Some` while the first screen is open.
    start: Option<SlowMotion>,
    viewport: Viewport,
    screen: TerminalScreen,
    /// The time of the last request.
    now: Duration,
    seed: u64,
    /// What the page has.
    sent_state: PageState,
    sent_scene: Option<SceneFrame>,
    drawn_at: Duration,
    /// The address may be out of date.
    has_input: bool,
    /// How many inputs of an incident the address has.
    address_inputs: usize,
    /// Back or Forward is being followed: the user's cluster stays, and the history gets no entry.
    is_following_history: bool,
    /// Whether the last command came from the command field, and not from a button.
    is_command_typed: bool,
    effects: Vec<PageEffect>,
}

impl Default for BrowserSession {
    /// A cluster without topics, until [`PageInput::Open`] replaces it.
    fn default() -> BrowserSession {
        let empty = RunLink { commands: Vec::new(), ..RunLink::demo(1) };
        let backend = LessonBackend::with_base(RunLinkReplay::new(empty).finish());
        let theme = Theme::new(ThemeName::Dark).with_color_depth(ColorDepth::TrueColor);
        let mut driver = ConsoleModelDriver::new(&backend, theme, 80, 24);
        driver.model.is_in_page = true;

        BrowserSession {
            driver,
            backend,
            opening: None,
            opening_lesson: None,
            opening_screen: None,
            opening_selection: LinkSelection::default(),
            played_lesson: None,
            answers: QuizAnswers::new(),
            start: None,
            viewport: Viewport {
                columns: 80,
                rows: 24,
                scene_columns: 80,
                scene_rows: 18,
                ..Viewport::default()
            },
            screen: TerminalScreen::default(),
            now: Duration::ZERO,
            seed: 1,
            sent_state: PageState::default(),
            sent_scene: None,
            drawn_at: Duration::ZERO,
            has_input: false,
            address_inputs: 0,
            is_following_history: false,
            is_command_typed: false,
            effects: Vec::new(),
        }
    }
}

impl BrowserSession {
    /// Advances time, applies the input, and draws a frame if one is due.
    pub fn handle(&mut self, request: PageRequest) -> PageResponse {
        let now = Duration::from_millis(request.now_ms);
        let real = now.saturating_sub(std::mem::replace(&mut self.now, now)).min(CATCH_UP_MAX);
        self.backend.active_sim().defers_long_commands = true;
        let is_behind = self.opening.is_none() && self.backend.active_sim().advance(real);

        let is_tick = matches!(request.input, PageInput::Tick);
        self.apply_input(request.input);
        self.continue_opening();

        let mut response = PageResponse::default();
        if self.opening.is_none() {
            self.driver.poll_cluster(&mut self.backend, now);
            self.run_page_commands();

            let is_frame_due = match self.time_until_scene_frame() {
                Some(left) => left.is_zero(),
                None => self.driver.is_frame_due(now),
            };
            if !is_tick || is_frame_due {
                self.draw(&mut response);
            }

            self.update_links();
            self.is_following_history = false;
            let wait = self.time_until_scene_frame().unwrap_or(self.driver.input_timeout(now));
            response.wait_ms = if is_behind { 0 } else { whole_millis(wait) };
        }

        PageResponse { effects: std::mem::take(&mut self.effects), ..response }
    }

    /// `None` unless a scene moves.
    fn time_until_scene_frame(&self) -> Option<Duration> {
        let model = &self.driver.model;
        let is_live = matches!(model.view.clock, ViewTimeMode::Live { .. });
        let is_moving =
            is_live && self.sent_state.picture == PagePicture::Scene && !model.theme.reduced_motion;
        is_moving.then(|| (self.drawn_at + SCENE_FRAME_TIME).saturating_sub(self.now))
    }

    /// Applies one input of the page. While a link is being opened, the user's input is dropped.
    fn apply_input(&mut self, input: PageInput) {
        match input {
            PageInput::Tick => {}
            PageInput::Open { fragment, seed, scores, reload_state } => {
                self.seed = u64::from(seed % 10_000);
                self.driver.model.learn.scores = serde_json::from_str(&scores).unwrap_or_default();
                self.open_page(&fragment, ReloadState::from_json(&reload_state));
            }
            PageInput::Viewport(viewport) => self.set_viewport(viewport),
            PageInput::CheckLessons => {
                self.effects.push(PageEffect::Report { lines: checks::check_lessons() })
            }
            PageInput::RunSeed { seed } => {
                self.effects.push(PageEffect::Report { lines: vec![checks::seed_hash(seed)] })
            }
            PageInput::History { fragment, reload_state } => {
                self.follow_history(fragment.as_deref(), ReloadState::from_json(&reload_state));
            }

            _ if self.opening.is_some() => {}
            PageInput::Key { name, control, alt, shift } => {
                self.press(&name, modifiers(control, alt, shift))
            }
            PageInput::LessonKey { name } => self.press_lesson_key(&name),
            PageInput::Text { text } => self.type_text(&text),
            PageInput::Paste { text } => self.send(Msg::Paste(text)),
            PageInput::Mouse { button, column, row } => {
                if let Some(event) = mouse_event(button, column, row) {
                    self.send(Msg::Mouse(event));
                }
            }
            PageInput::Line { line } => self.run_line(line),
            PageInput::FieldEdit { deleted, inserted } => self.edit_field(deleted, inserted),
            PageInput::FieldSubmit { text } => self.submit_field(text),
            PageInput::EndCommand => self.backend.end_command(),
            PageInput::ShareLink => self.share_link(),
            PageInput::OpenScreen { name } => self.switch_screen(&name),
            PageInput::Start { choice } => self.start(choice),
            PageInput::Search { text } => self.driver.model.learn.search(&text),
            PageInput::File { name, size, text } => match read_lesson(&name, size, &text) {
                Ok(lesson) => self.open_file(Arc::new(lesson)),
                Err(text) => self.warn(text),
            },
        }
    }

    fn warn(&mut self, text: impl Into<String>) {
        self.effects.push(PageEffect::Warning { text: text.into() });
    }

    /// Ends a long command at once, before the page needs its cluster between two commands.
    fn finish_command(&mut self) {
        self.backend.end_command();
        while self.backend.active_sim().progress().is_some() {
            self.backend.active_sim().advance(Duration::ZERO);
        }
    }

    /// Does what one of the page's buttons for getting started offers.
    fn start(&mut self, choice: StartChoice) {
        let line = match choice {
            StartChoice::KillBroker => {
                // The buttons of the screen then act on the dead broker.
                let partition = PartitionName::new(DEMO_TOPIC, 0);
                let line = format!("kill leader of {partition}");
                let partition_detail = Some(PartitionDetailRequest { partition, from: 0, to: 0 });
                let view =
                    self.backend.view(&ViewRequest { partition_detail, ..ViewRequest::default() });
                if let Some(leader) =
                    view.partition_detail.as_ref().and_then(|detail| detail.leader)
                {
                    self.driver.model.cluster.broker = Some(leader);
                }
                line
            }
            StartChoice::FirstLesson => format!("learn {}", kafkarium_lessons::lessons()[0].name),
            StartChoice::FirstIncident => {
                format!("learn {}", kafkarium_lessons::incidents()[0].name)
            }
            StartChoice::Scene => {
                self.has_input = true;
                self.open_screen(START_NAME);
                return;
            }
        };

        self.run_line(line);
    }

    /// Closes dialogs and text fields, which would take what a button sends.
    fn close_dialogs(&mut self) {
        self.driver.model.overlays.clear();
        self.driver.model.pending_confirm = None;
        if modal_keys(&self.driver.model).is_some() {
            self.press("Esc", KeyModifiers::NONE);
        }
    }

    fn run_line(&mut self, line: String) {
        self.close_dialogs();
        self.is_command_typed = false;
        self.send(Msg::Line(line));
    }

    fn type_text(&mut self, text: &str) {
        for character in text.chars() {
            self.press(&character.to_string(), KeyModifiers::NONE);
        }
    }

    /// Repeats an edit of the command field in the console's field. A phone has no other keyboard.
    fn edit_field(&mut self, deleted: u16, inserted: String) {
        match command_field_mode(&self.driver.model) {
            // The dialog has closed meanwhile, and letters would be keys of the screen.
            CommandFieldMode::Command | CommandFieldMode::Keys => {}
            CommandFieldMode::Choice { .. } => {
                self.type_text(&String::from_iter(inserted.chars().next()))
            }
            CommandFieldMode::Text { .. } => {
                for _ in 0..deleted {
                    self.press("Backspace", KeyModifiers::NONE);
                }
                if is_counting_hands(&self.driver.model) {
                    self.type_text(&String::from_iter(
                        inserted.chars().filter(char::is_ascii_digit),
                    ));
                } else if !inserted.is_empty() {
                    self.send(Msg::Paste(inserted));
                }
            }
        }
    }

    fn submit_field(&mut self, text: String) {
        let has_text = !text.trim().is_empty();
        match command_field_mode(&self.driver.model) {
            CommandFieldMode::Command | CommandFieldMode::Keys if has_text => {
                self.run_line(text);
                self.is_command_typed = true;
            }
            CommandFieldMode::Command => {}
            _ => self.press("↵", KeyModifiers::NONE),
        }
    }

    fn share_link(&mut self) {
        if self.driver.model.can_end_command() {
            self.warn("There is no link while a command computes: wait for it, or end it.");
            return;
        }

        let link = self.backend.active_sim().run_link();
        let effect = match link.and_then(|link| self.with_screen(link).to_checked_string()) {
            Ok(fragment) => PageEffect::ShareLink { fragment, target: self.link_target() },
            Err(error) => PageEffect::Warning { text: format!("There is no link: {error}.") },
        };
        self.effects.push(effect);
    }

    /// What the link of the visible cluster opens.
    fn link_target(&self) -> LinkTarget {
        match &self.driver.model.view.lesson {
            None => LinkTarget::Moment,
            Some(lesson) if lesson.incident.is_some() => LinkTarget::IncidentStart,
            Some(_) => LinkTarget::LessonPage,
        }
    }

    /// Opens a screen as its tab does.
    fn switch_screen(&mut self, name: &str) {
        let Some(&screen) = Screen::ALL.iter().find(|screen| screen.name() == name) else { return };
        self.close_dialogs();
        self.leave_start();
        self.has_input = true;

        // The key of a tab is a digit.
        if is_counting_hands(&self.driver.model) {
            self.press("Esc", KeyModifiers::NONE);
        }
        if screen != self.driver.model.screen {
            self.press(screen.tab_key(), KeyModifiers::NONE);
        }
    }

    fn open_file(&mut self, lesson: Arc<Lesson>) {
        self.finish_command();
        panic_link::set(None);
        self.set_address(String::new());

        self.driver.close_tails(&mut self.backend);
        self.backend.open_lesson(lesson, false).expect("it needs no thread");
        self.on_cluster_switched(Screen::Learn);
        self.has_input = true;
    }

    /// Shows the lesson or the screen of an earlier address. The user's cluster stays as it is now.
    fn follow_history(&mut self, fragment: Option<&str>, state: ReloadState) {
        self.finish_command();
        self.answers = state.answers;
        self.played_lesson = state.played_lesson;
        self.opening = None;
        self.opening_lesson = None;
        self.is_following_history = true;
        self.has_input = true;
        self.close_dialogs();
        self.leave_start();

        if let Some(link) = self.link_of_own_lesson(state.own_lesson) {
            self.open_link(link);
            return;
        }

        match fragment {
            None | Some("") => self.return_to_cluster(START_NAME),
            Some(fragment) if is_lesson_link(fragment) => {
                let link = self.parse_link(fragment);
                self.open_link(link);
            }
            Some(fragment) => {
                // A run that has outgrown the limits of a link does not parse.
                let screen = fragment.split('&').find_map(|field| field.strip_prefix("screen="));
                self.return_to_cluster(screen.unwrap_or(Screen::Cluster.name()));
            }
        }
    }

    /// Leaves an open lesson, and shows a screen of the user's cluster.
    fn return_to_cluster(&mut self, screen: &str) {
        if self.backend.active_sim().lesson_view().is_some() {
            self.driver.close_tails(&mut self.backend);
            self.backend.apply_lesson_action(LessonReaderAction::Leave);
            self.on_cluster_switched(Screen::Cluster);
        }
        self.open_screen(screen);
    }

    /// Opens the screen that a link names.
    fn open_screen(&mut self, name: &str) {
        self.close_dialogs();
        if !self.driver.model.open_named_screen(name) {
            self.warn("The link names a screen that does not exist.");
        } else if name == START_NAME && self.backend.active_sim().lesson_view().is_none() {
            self.start.get_or_insert_default();
        }
    }

    /// The console takes over the cluster of the first screen.
    fn leave_start(&mut self) {
        if let Some(mut slow_motion) = self.start.take() {
            slow_motion.set(self.backend.base_sim(), false);
            self.driver.model.cluster.shows_scene = false;
        }
    }

    /// Opens the address with which the page was loaded. A lesson opens on top of the cluster that
    /// the user had before a reload, or else of a demo cluster.
    fn open_page(&mut self, fragment: &str, state: ReloadState) {
        self.driver.model.is_presenting = state.is_presenting;
        self.driver.model.learn.is_large = state.is_large;
        self.answers = state.answers;
        self.played_lesson = state.played_lesson;

        let had_lesson = state.own_lesson.is_some();
        let link = match self.link_of_own_lesson(state.own_lesson) {
            Some(link) => link,
            None if had_lesson => self.link_of_own_cluster(state.cluster.as_deref()),
            None => self.parse_link(fragment),
        };
        let is_lesson = link.origin.is_lesson();
        self.open_link(link);

        if is_lesson {
            let cluster = self.link_of_own_cluster(state.cluster.as_deref());
            self.opening_lesson = self.opening.replace(RunLinkReplay::new(cluster));
        }
    }

    /// The link of the lesson of the user's own that was open; `None` if there is none, or it
    /// cannot be opened again. The page says what is lost.
    fn link_of_own_lesson(&mut self, lesson: Option<OwnLesson>) -> Option<RunLink> {
        let (link, warning) = match lesson?.to_link() {
            Ok((link, warning)) => (Some(link), warning),
            Err(warning) => (None, Some(warning)),
        };
        self.effects.extend(warning.map(|text| PageEffect::Warning { text }));
        link
    }

    /// The cluster that was below a lesson, or else a demo cluster.
    fn link_of_own_cluster(&mut self, stored: Option<&str>) -> RunLink {
        match stored.map(str::parse) {
            Some(Ok(link)) => link,
            Some(Err(error)) => {
                self.warn(format!(
                    "Your cluster was not kept, and a new one replaces it: {error}."
                ));
                RunLink::demo(self.seed)
            }
            None => RunLink::demo(self.seed),
        }
    }

    /// Without a link, or with an invalid one, the page shows its first screen.
    fn parse_link(&mut self, fragment: &str) -> RunLink {
        match fragment.parse() {
            _ if fragment.is_empty() => start::link(),
            Ok(link) => link,
            Err(error) => {
                self.warn(format!("The link cannot be opened: {error}."));
                start::link()
            }
        }
    }

    fn open_link(&mut self, link: RunLink) {
        self.opening_screen.clone_from(&link.screen);
        self.opening_selection.clone_from(&link.selection);
        panic_link::set(Some(link.clone()));
        self.opening = Some(RunLinkReplay::new(link).with_answers(self.answers.clone()));
    }

    /// Replays a further part of the link that is being opened, and shows its cluster at the end.
    fn continue_opening(&mut self) {
        let Some(mut replay) = self.opening.take() else { return };
        if !replay.advance() {
            self.effects.push(PageEffect::Progress { percent: replay.percent_done() });
            self.opening = Some(replay);
            return;
        }

        if let Some(lesson) = self.opening_lesson.take() {
            self.set_base_sim(replay.finish());
            self.opening = Some(lesson);
            return;
        }

        self.effects.extend(replay.warning().map(|text| PageEffect::Warning { text }));
        let sim = replay.finish();
        self.driver.close_tails(&mut self.backend);
        if let Some(view) = sim.lesson_view() {
            self.backend.open_lesson_sim(sim).expect("it needs no thread");
            self.on_cluster_switched(Screen::Learn);
            self.driver.model.learn.has_seen_start =
                self.played_lesson.as_ref() == Some(&view.lesson.name);
        } else {
            self.set_base_sim(sim);
            self.on_cluster_switched(Screen::Cluster);
        }

        if let Some(name) = self.opening_screen.take() {
            self.open_screen(&name);
        }
        self.driver.select_linked(&mut self.backend, &self.opening_selection);
        panic_link::follow(self.backend.active_sim());
    }

    fn set_base_sim(&mut self, mut sim: InteractiveSim) {
        sim.before_command = panic_link::add_command;
        self.backend = LessonBackend::with_base(sim);
    }

    fn on_cluster_switched(&mut self, screen: Screen) {
        self.driver.model.screen = screen;
        self.driver.model.overlays.clear();
        let commands = palette_commands(self.backend.command_docs()).into();
        self.driver.dispatch_message(&mut self.backend, Msg::ClusterSwitched(commands));
        self.driver.request_frame();
    }

    fn set_viewport(&mut self, viewport: Viewport) {
        let before = std::mem::replace(&mut self.viewport, viewport);
        let theme = &mut self.driver.model.theme;
        // Otherwise the user's `theme` and `motion` stay.
        if before.is_light != viewport.is_light {
            theme.name = if viewport.is_light { ThemeName::Light } else { ThemeName::Dark };
        }
        if before.reduces_motion != viewport.reduces_motion {
            theme.reduced_motion = viewport.reduces_motion;
        }
    }

    fn press(&mut self, name: &str, modifiers: KeyModifiers) {
        let code = match name {
            "Backspace" => Some(KeyCode::Backspace),
            "Delete" => Some(KeyCode::Delete),
            "Tab" if modifiers.contains(KeyModifiers::SHIFT) => Some(KeyCode::BackTab),
            name => {
                key_for_name(name).or_else(|| name.strip_prefix('F')?.parse().ok().map(KeyCode::F))
            }
        };

        if let Some(code) = code {
            if self.driver.model.overlays.is_empty() {
                self.leave_start();
            }
            self.send(Msg::Key(KeyEvent::new(code, modifiers)));
        }
    }

    fn press_lesson_key(&mut self, name: &str) {
        self.close_dialogs();
        let model = &mut self.driver.model;
        let screen = std::mem::replace(&mut model.screen, Screen::Learn);
        // A toast would take the key.
        model.toasts.clear();
        self.press(name, KeyModifiers::NONE);
        // The page shows an incident's text beside every screen.
        if self.backend.active_sim().lesson_view().is_some_and(|lesson| lesson.conceals_cause()) {
            self.driver.model.screen = screen;
        }
    }

    fn send(&mut self, msg: Msg) {
        self.backend.incident_seed = Some((self.seed + whole_millis(self.now)) % 10_000);
        self.driver.on_input(&mut self.backend, msg, self.now);
        self.has_input = true;
    }

    /// Runs the commands that the driver leaves to its front end.
    fn run_page_commands(&mut self) {
        while !self.driver.outbox.is_empty() {
            let cmd = self.driver.outbox.remove(0);
            if let Some(result) = self.run_page_command(cmd) {
                self.driver.dispatch_message(&mut self.backend, notice_from_result(result));
            }
        }
    }

    /// Turns a command into an effect for the page. Returns the message for the user, if any.
    fn run_page_command(&mut self, cmd: Cmd) -> Option<Result<String, String>> {
        let (effect, message) = match cmd {
            Cmd::Copy(text) => {
                match text.strip_prefix(WEB_PAGE).and_then(|rest| rest.strip_prefix('#')) {
                    Some(fragment) => {
                        self.driver.model.overlays.clear();
                        let link = fragment.parse().map(|link| self.with_screen(link).to_string());
                        let fragment = link.unwrap_or_else(|_| fragment.to_owned());
                        (PageEffect::ShareLink { fragment, target: self.link_target() }, None)
                    }
                    None => (PageEffect::Copy { text }, Some("Copied.".to_owned())),
                }
            }
            Cmd::Screenshot(path) => {
                let name = path.to_string_lossy().into_owned();
                let text = render_screenshot(&self.driver.model, &name);
                let message = format!("Wrote {name}");
                (PageEffect::Download { name, text }, Some(message))
            }
            Cmd::SaveLesson { name, .. } => {
                let file = format!("{name}.md");
                match LessonDraft::new(&self.backend, &name, &file) {
                    Ok(draft) => {
                        let (text, message) = draft.complete(fill_in_outputs);
                        (PageEffect::Download { name: file, text }, Some(message))
                    }
                    Err(reason) => return Some(Err(reason)),
                }
            }
            Cmd::Submit(line) if needs_real_brokers(&line) => (PageEffect::ExplainInstall, None),
            Cmd::Submit(_) => {
                // A key that confirms its own question takes effect in a later request.
                self.has_input = true;
                return None;
            }
            Cmd::ExplainRealBrokers | Cmd::Record(_) | Cmd::SaveRecording(_) => {
                (PageEffect::ExplainInstall, None)
            }
            Cmd::Quit => return Some(Ok("Close the tab to leave.".to_owned())),
            Cmd::Redraw => {
                self.screen.invalidate();
                return None;
            }
            _ => return None,
        };

        self.effects.push(effect);
        message.map(Ok)
    }

    /// Refreshes the view, and adds to the response what has changed of the terminal, the scene and
    /// the state of the page.
    fn draw(&mut self, response: &mut PageResponse) {
        let area = self.driver.model.area;
        let columns = self.viewport.columns.clamp(1, SIZE_MAX);
        let rows = self.viewport.rows.clamp(1, SIZE_MAX);
        if (columns, rows) != (area.width, area.height) {
            self.driver.dispatch_message(&mut self.backend, Msg::Resize(columns, rows));
        }

        self.driver.refresh_view(&mut self.backend);
        if self.driver.model.screen != Screen::Cluster {
            self.leave_start();
        }
        self.run_page_commands();

        let model = &self.driver.model;
        let scene = self.scene_options();
        if let Some(slow_motion) = &mut self.start {
            slow_motion.set(self.backend.base_sim(), start::is_failover(&model.view));
        }

        let picture = match &scene {
            Some(_) => PagePicture::Scene,
            None if wide_output(model).is_some() => PagePicture::Output,
            None if !model.overlays.is_empty() => PagePicture::Console,
            None if model.shows_only_lesson_picture() => PagePicture::LessonCells,
            None if model.screen == Screen::Learn && model.view.lesson.is_none() => {
                PagePicture::LessonList
            }
            None => PagePicture::Console,
        };
        if matches!(picture, PagePicture::Console | PagePicture::LessonCells) {
            response.frame = self.screen.draw(model);
        }

        let columns = self.viewport.scene_columns.min(SIZE_MAX);
        let rows = self.viewport.scene_rows.min(SIZE_MAX);
        let scene =
            scene.map(|options| scene_frame(model, &options, Rect::new(0, 0, columns, rows)));
        if scene != self.sent_scene {
            response.scene.clone_from(&scene);
            self.sent_scene = scene;
        }

        let start =
            self.start.as_ref().map(|slow_motion| start::controls(&model.view, slow_motion));
        let state = page_state(model, picture, start, self.is_command_typed);
        if state != self.sent_state {
            self.sent_state = state.clone();
            response.state = Some(state);
        }

        self.driver.on_frame_drawn(self.now);
        self.drawn_at = self.now;
    }

    /// What the drawing shows; `None` if the page shows something else.
    fn scene_options(&self) -> Option<SceneOptions> {
        let model = &self.driver.model;
        if !model.overlays.is_empty() {
            return None;
        }

        match self.start {
            Some(_) => model
                .scene_options()
                .map(|options| SceneOptions { selected_broker: None, ..options }),
            None if model.shows_only_lesson_picture() => lesson_scene_options(model),
            None => None,
        }
    }

    /// Adds the visible screen and the selection to a link, unless the link opens those anyway.
    fn with_screen(&self, link: RunLink) -> RunLink {
        let model = &self.driver.model;
        let usual = if link.origin.is_lesson() { Screen::Learn } else { Screen::Cluster };
        let name = if self.start.is_some() { START_NAME.to_owned() } else { model.screen_name() };
        let is_usual = name.eq_ignore_ascii_case(usual.name());
        RunLink { screen: (!is_usual).then_some(name), selection: model.link_selection(), ..link }
    }

    /// After an input, updates what a panic and a reload return to.
    fn update_links(&mut self) {
        let sim = self.backend.active_sim();
        // How far a long command gets is not known yet, so a reload returns to its start.
        if sim.progress().is_some() {
            panic_link::set_time(sim.timeline().now());
            self.has_input = true;
            return;
        }

        let inputs = sim.incident_inputs();
        let has_progress =
            std::mem::replace(&mut self.address_inputs, inputs.len()) != inputs.len();
        if !std::mem::take(&mut self.has_input) && !has_progress {
            panic_link::set_time(sim.timeline().now());
            return;
        }
        panic_link::follow(sim);

        self.update_address();
        self.update_reload_state();
    }

    /// The address names the run, the screen and the progress in an incident.
    fn update_address(&mut self) {
        let sim = self.backend.active_sim();
        let Some(link) = address_link(sim) else {
            self.set_address(String::new());
            return;
        };
        // A user's lesson gets into an address only on request, and that address stays.
        if matches!(link.origin, SimOrigin::Lesson { text: Some(_), .. }) {
            return;
        }

        let inputs = sim.incident_inputs().to_vec();
        let link = self.with_screen(link);

        let fragment = if inputs.is_empty() {
            link.to_string()
        } else {
            // Progress beyond the limits of a link is not kept.
            let with_progress = RunLink { inputs, ..link.clone() };
            with_progress.to_checked_string().unwrap_or_else(|_| link.to_string())
        };
        self.set_address(fragment);
    }

    fn update_reload_state(&mut self) {
        let model = &self.driver.model;
        let mut state = ReloadState {
            is_presenting: model.is_presenting,
            is_large: model.learn.is_large,
            ..ReloadState::default()
        };

        let sim = self.backend.active_sim();
        match sim.lesson_view().zip(sim.lesson_page()) {
            Some((view, page)) => {
                record_answer(&mut self.answers, &view);
                state.answers = self.answers.clone();
                state.own_lesson = OwnLesson::of(&view.lesson, page);
                state.played_lesson = model.learn.has_seen_start.then(|| view.lesson.name.clone());
                state.cluster = address_link(self.backend.base_sim()).map(|link| link.to_string());
            }
            None => self.answers.clear(),
        }
        self.effects.push(PageEffect::ReloadState { json: state.to_json() });
    }

    fn set_address(&mut self, fragment: String) {
        self.effects
            .push(PageEffect::Address { fragment, is_from_history: self.is_following_history });
    }
}

/// The link of a run for an address, which has the moment only while time is paused.
fn address_link(sim: &InteractiveSim) -> Option<RunLink> {
    let mut link = sim.run_link().ok()?;
    if !sim.is_paused() {
        link.until = None;
    }
    Some(link)
}

fn needs_real_brokers(line: &str) -> bool {
    line.split(' ').next().is_some_and(|verb| REAL_BROKER_COMMANDS.contains(&verb))
}

fn is_lesson_link(fragment: &str) -> bool {
    fragment.parse::<RunLink>().is_ok_and(|link| link.origin.is_lesson())
}

/// Parses a user's file. The error names the file, and the line if there is one.
fn read_lesson(name: &str, size: u64, text: &str) -> Result<Lesson, String> {
    if size > FILE_BYTES_MAX {
        return Err(format!("{name}: a lesson has at most {} KiB", FILE_BYTES_MAX >> 10));
    }

    let file = TextFile::new(text);
    if let Some(index) = file.text.lines().position(|line| line.contains('\u{FFFD}')) {
        let line = index + 1;
        return Err(format!("{name}: line {line} is not UTF-8 text: save the file as UTF-8"));
    }

    let lesson = parse_lesson(name, &file.text).map_err(|error| error.to_string())?;
    simulator_refusal(&lesson).map_or(Ok(lesson), |error| Err(error.to_string()))
}

fn modifiers(control: bool, alt: bool, shift: bool) -> KeyModifiers {
    let held =
        [(control, KeyModifiers::CONTROL), (alt, KeyModifiers::ALT), (shift, KeyModifiers::SHIFT)];
    held.into_iter().filter_map(|(is_held, modifier)| is_held.then_some(modifier)).collect()
}

/// Decodes the button of an xterm mouse report: 4, 8 and 16 are Shift, Alt and Control, 32 is
/// motion, and 64 is the wheel.
fn mouse_event(button: u16, column: u16, row: u16) -> Option<MouseEvent> {
    let kind = match button & !(4 | 8 | 16) {
        0 => MouseEventKind::Down(MouseButton::Left),
        2 => MouseEventKind::Down(MouseButton::Right),
        32 => MouseEventKind::Drag(MouseButton::Left),
        64 => MouseEventKind::ScrollUp,
        65 => MouseEventKind::ScrollDown,
        _ => return None,
    };
    Some(MouseEvent {
        kind,
        column,
        row,
        modifiers: modifiers(button & 16 != 0, button & 8 != 0, button & 4 != 0),
    })
}
