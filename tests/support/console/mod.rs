//! Consoles without a terminal. The one in this file shows a scripted cluster, and the modules have
//! the others.

pub mod demo;
pub mod driven;
pub mod fake;
pub mod lesson;
pub mod simulated;

use fake::{FakeCluster, Scenario};
use kafkarium_tui::draw::draw_console;
use kafkarium_tui::driver::{CmdDispatchOutcome, execute_on_backend};
use kafkarium_tui::input::{KeyCode, KeyEvent, KeyModifiers};
use kafkarium_tui::model::Model;
use kafkarium_tui::msg::{Cmd, Msg};
use kafkarium_tui::theme::{Theme, ThemeName};
use kafkarium_tui::update::update;
use kafkarium_tui::{commands, screenshot};
use kafkarium_view::{ClusterView, ConsoleBackend};
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::style::{Color, Modifier};
use std::collections::BTreeMap;
use std::fmt::Write;
use std::sync::Arc;

/// A console without a terminal.
pub struct FakeConsole {
    pub model: Model,
    pub cluster: FakeCluster,
    /// What it asked of the terminal.
    pub terminal_cmds: Vec<Cmd>,
}

impl FakeConsole {
    pub fn new(scene: Scenario, theme: Theme, columns: u16, rows: u16) -> FakeConsole {
        let cluster = FakeCluster::new(scene);
        let commands = Arc::from(commands::palette_commands(cluster.command_docs()));
        let model = Model::new(theme, commands, Rect::new(0, 0, columns, rows));
        let mut console = FakeConsole { model, cluster, terminal_cmds: Vec::new() };
        console.refresh();
        console
    }

    pub fn dark(scene: Scenario, columns: u16, rows: u16) -> FakeConsole {
        FakeConsole::new(scene, Theme::new(ThemeName::Dark), columns, rows)
    }

    /// Asks for pictures until the window is stable.
    pub fn refresh(&mut self) {
        for _ in 0..3 {
            let view = self.cluster.view(&self.model.view_request());
            self.send(Msg::View(view));
        }
    }

    pub fn send(&mut self, msg: Msg) {
        let mut queue = vec![msg];
        while let Some(msg) = queue.pop() {
            for cmd in update(&mut self.model, msg) {
                match execute_on_backend(&mut self.cluster, cmd) {
                    CmdDispatchOutcome::Handled(response) => queue.extend(response),
                    CmdDispatchOutcome::Unhandled(cmd) => self.terminal_cmds.push(cmd),
                }
            }
        }
        for reply in self.cluster.take_replies() {
            self.send(Msg::Reply(reply));
        }
    }

    pub fn press(&mut self, code: KeyCode) {
        self.send(Msg::Key(KeyEvent::new(code, KeyModifiers::NONE)));
        self.refresh();
    }

    /// Selects a partition on the Cluster screen, and expands its topic.
    pub fn select(&mut self, topic: &str, partition: i32) {
        self.model.cluster.expanded_topics.insert(topic.into());
        self.model.cluster.list.selected =
            Some(kafkarium_view::PartitionName::new(topic, partition));
        self.refresh();
    }

    /// Presses one key a character.
    pub fn keys(&mut self, text: &str) {
        for character in text.chars() {
            self.press(KeyCode::Char(character));
        }
    }

    pub fn buffer(&self) -> Buffer {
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

    pub fn text(&self) -> String {
        screenshot::to_text(&self.buffer())
    }

    /// Its text, and the styles of its cells.
    pub fn snapshot(&self) -> String {
        format!("{}\n{}", self.text(), style_grid(&self.buffer()))
    }
}

/// Asserts that a screen has some texts.
#[track_caller]
pub fn assert_shows(screen: &str, texts: &[&str]) {
    for text in texts {
        assert!(screen.contains(text), "“{text}” is missing in\n{screen}");
    }
}

/// Every cell's style as a grid of letters, with the meaning of each letter. `.` is plain text on
/// the canvas.
pub fn style_grid(buffer: &Buffer) -> String {
    let mut letters: BTreeMap<String, char> = BTreeMap::new();
    let mut order = Vec::new();
    let names = ('a'..='z').chain('A'..='Z').chain('0'..='9').chain('α'..='ω');
    let mut free = names.collect::<Vec<_>>().into_iter();
    let mut grid = String::new();
    for row in buffer.area.rows() {
        let mut line = String::new();
        for position in row.positions() {
            let cell = &buffer[position];
            let style = if cell.symbol() == " " && !cell.modifier.contains(Modifier::REVERSED) {
                format!("on {}", hex(cell.bg))
            } else {
                format!("{} on {} {:?}", hex(cell.fg), hex(cell.bg), cell.modifier)
            };
            let letter = *letters.entry(style.clone()).or_insert_with(|| {
                let letter = if order.is_empty() { '.' } else { free.next().unwrap_or('?') };
                order.push((letter, style));
                letter
            });
            line.push(letter);
        }
        grid.push_str(line.trim_end_matches('.'));
        grid.push('\n');
    }
    for (letter, style) in order {
        let _ = writeln!(grid, "{letter} {style}");
    }
    grid
}

fn hex(color: Color) -> String {
    match color {
        Color::Rgb(red, green, blue) => format!("{red:02x}{green:02x}{blue:02x}"),
        other => other.to_string(),
    }
}

pub fn theme(name: ThemeName) -> Theme {
    Theme::new(name)
}

pub fn dark() -> Theme {
    theme(ThemeName::Dark)
}

pub fn faults_console(theme: Theme, columns: u16, rows: u16, keys: &str) -> FakeConsole {
    let mut console = FakeConsole::new(Scenario::Failover, theme, columns, rows);
    console.cluster.link_faults = true;
    console.keys("7");
    console.keys(keys);
    console
}

pub fn patch_view(console: &mut FakeConsole, change: impl FnOnce(&mut ClusterView)) {
    let mut view = ClusterView::clone(&console.model.view);
    change(&mut view);
    console.model.view = Arc::new(view);
}

pub fn partition_console(scene: Scenario, theme: Theme, columns: u16, rows: u16) -> FakeConsole {
    let mut console = FakeConsole::new(scene, theme, columns, rows);
    console.select("orders", 0);
    console.press(KeyCode::Enter);
    console.refresh();
    console
}
