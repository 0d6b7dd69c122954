//! A console without a terminal that plays a lesson.

use super::simulated::refresh_view;
use super::style_grid;
use kafkarium_player::build_interactive_sim;
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_tui::draw::draw_console;
use kafkarium_tui::driver::{CmdDispatchOutcome, execute_on_backend};
use kafkarium_tui::input::{KeyCode, KeyEvent, KeyModifiers};
use kafkarium_tui::model::{Model, Screen};
use kafkarium_tui::msg::{Cmd, Msg};
use kafkarium_tui::screens::learn::PageText;
use kafkarium_tui::theme::{Theme, ThemeName};
use kafkarium_tui::update::update;
use kafkarium_tui::{commands, screenshot};
use kafkarium_view::lesson_model::Lesson;
use kafkarium_view::{ConsoleBackend, LessonState};
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use std::sync::Arc;
use std::time::Duration;

/// A reader of a lesson. The test steps its cluster, so that every picture is the same on every
/// machine.
pub struct LessonConsole {
    pub model: Model,
    pub stage: InteractiveSim,
}

impl LessonConsole {
    pub fn new(name: &str, theme: ThemeName, columns: u16, rows: u16) -> LessonConsole {
        let lesson = kafkarium_lessons::lesson(name).expect("it ships");
        LessonConsole::with_lesson(Arc::clone(lesson), theme, columns, rows)
    }

    pub fn with_lesson(
        lesson: Arc<Lesson>,
        theme: ThemeName,
        columns: u16,
        rows: u16,
    ) -> LessonConsole {
        let stage = build_interactive_sim(lesson);
        let palette = Arc::from(commands::palette_commands(stage.command_docs()));
        let mut model = Model::new(Theme::new(theme), palette, Rect::new(0, 0, columns, rows));
        model.screen = Screen::Learn;
        let mut reader = LessonConsole { model, stage };
        reader.refresh();
        reader
    }

    pub fn refresh(&mut self) {
        refresh_view(&mut self.model, &mut self.stage);
    }

    /// Runs a message's commands for the cluster; returns those for the terminal.
    pub fn send(&mut self, msg: Msg) -> Vec<Cmd> {
        let mut others = Vec::new();
        for cmd in update(&mut self.model, msg) {
            match execute_on_backend(&mut self.stage, cmd) {
                CmdDispatchOutcome::Handled(response) => {
                    if let Some(response) = response {
                        update(&mut self.model, response);
                    }
                }
                CmdDispatchOutcome::Unhandled(cmd) => others.push(cmd),
            }
        }
        self.refresh();
        others
    }

    pub fn press(&mut self, code: KeyCode) {
        self.send(Msg::Key(KeyEvent::new(code, KeyModifiers::NONE)));
    }

    pub fn state(&self) -> LessonState {
        self.model.view.lesson.as_ref().expect("a lesson").state.clone()
    }

    /// Real time passes until the lesson waits again.
    pub fn wait_for_step(&mut self) {
        let started = std::time::Instant::now();
        while matches!(self.state(), LessonState::Running(_)) {
            assert!(started.elapsed() < crate::support::TIMEOUT, "the step does not end");
            self.stage.advance(Duration::from_millis(50));
            self.refresh();
        }
    }

    /// Reads on until the lesson has a certain state.
    pub fn advance_until(&mut self, is_wanted: impl Fn(&LessonState) -> bool) {
        for _ in 0..100 {
            if is_wanted(&self.state()) {
                return;
            }
            self.press(KeyCode::Enter);
            self.wait_for_step();
        }
        panic!("{:?}:\n{}", self.state(), self.snapshot());
    }

    pub fn page(&self) -> PageText {
        PageText::of(&self.model).expect("a page")
    }

    /// Turns to the next page or part, without watching the time between them. False at the end.
    pub fn turn_page(&mut self) -> bool {
        assert!(!matches!(self.state(), LessonState::Broken(_)), "{:?}", self.state());
        if self.state() == LessonState::Finished && !self.page().has_next_part() {
            return false;
        }
        self.press(KeyCode::PageDown);
        while matches!(self.state(), LessonState::Running(_)) {
            self.press(KeyCode::PageDown);
        }
        true
    }

    /// The screens from this page to the end.
    pub fn remaining_pages(&mut self) -> Vec<String> {
        let mut pages = vec![self.text()];
        while self.turn_page() {
            pages.push(self.text());
        }
        pages
    }

    pub fn text(&mut self) -> String {
        screenshot::to_text(&self.buffer())
    }

    pub fn buffer(&mut self) -> Buffer {
        self.refresh();
        let mut buffer = Buffer::empty(self.model.area);
        draw_console(
            &self.model,
            &self.model.view,
            &self.model.theme,
            self.model.area,
            &mut buffer,
        );
        buffer
    }

    pub fn snapshot(&mut self) -> String {
        let buffer = self.buffer();
        format!("{}\n{}", screenshot::to_text(&buffer), style_grid(&buffer))
    }
}
