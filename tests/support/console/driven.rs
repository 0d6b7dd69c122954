//! A console with the loop of a terminal, on a clock that the test advances.

use super::dark;
use kafkarium_tui::driver::ConsoleModelDriver;
use kafkarium_tui::input::KeyCode;
use kafkarium_tui::msg::Msg;
use kafkarium_view::ConsoleBackend;
use std::time::Duration;

pub struct DrivenConsole<B> {
    pub backend: B,
    pub driver: ConsoleModelDriver,
    /// The time since the console started.
    pub now: Duration,
}

impl<B: ConsoleBackend> DrivenConsole<B> {
    pub fn new(mut backend: B) -> DrivenConsole<B> {
        let mut driver = ConsoleModelDriver::new(&backend, dark(), 120, 36);
        driver.refresh_view(&mut backend);
        DrivenConsole { backend, driver, now: Duration::ZERO }
    }

    pub fn press(&mut self, code: KeyCode) {
        self.driver.on_input(&mut self.backend, Msg::Key(code.into()), self.now);
    }

    /// Presses one key a character, without a pause between them.
    pub fn keys(&mut self, text: &str) {
        text.chars().for_each(|character| self.press(KeyCode::Char(character)));
    }

    /// Lets time pass without input.
    pub fn wait(&mut self, milliseconds: u64) {
        self.now += Duration::from_millis(milliseconds);
        self.driver.poll_cluster(&mut self.backend, self.now);
    }
}
