//! A short list of actions: for `x`, and for the brokers of a link.
//!
//! Invariants: `↵` alone changes nothing: actions that only read come first, and for the others the first `↵` shows the
//! effect. The key of an action runs it at once.

use super::{dialog, moved};
use crate::common::language::parse_line;
use crate::common::picture::view::ClusterView;
use crate::sorted::Sorting;
use crate::tui::glyphs;
use crate::tui::list::{ListState, window};
use crate::tui::msg::{Cmd, Forecast, Outcome};
use crate::tui::overlays::palette::weight;
use crate::tui::pen::{Pen, piece, wrap};
use crate::tui::theme::{Ground, Role};
use crossterm::event::{KeyCode, KeyEvent};
use ratatui::layout::Rect;

/// An action.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Item {
    /// Its key in this list (and on the screen).
    pub key: char,
    /// A few words.
    pub text: String,
    /// Its effect, in a few words.
    pub note: String,
    pub cmd: Cmd,
}

impl Item {
    /// Whether it changes neither the cluster nor a file.
    fn only_reads(&self) -> bool {
        match &self.cmd {
            Cmd::Run(line) => parse_line(line).is_ok_and(|command| command.only_reads()),
            _ => true,
        }
    }
}

/// The state of the list.
#[derive(Debug, Clone)]
pub struct Menu {
    title: String,
    items: Vec<Item>,
    list: ListState<()>,
    /// `↵` has shown the effect of the selected entry: the next one runs it.
    is_told: bool,
    forecast: Option<Forecast>,
}

impl Menu {
    /// A list with at least one item.
    pub fn new(title: String, mut items: Vec<Item>) -> Menu {
        items.order_by_key(|item| !item.only_reads());
        Menu { title, items, list: ListState::default(), is_told: false, forecast: None }
    }

    /// Requests the effect of the selected item.
    pub fn asks(&self) -> Vec<Cmd> {
        match self.items.get(self.list.index).map(|item| &item.cmd) {
            Some(Cmd::Run(line)) => vec![Cmd::AskConsequence(line.clone())],
            _ => Vec::new(),
        }
    }

    /// Takes the effect of a line.
    pub fn forecast(&mut self, forecast: Forecast) {
        self.forecast = Some(forecast);
    }

    pub fn key(&mut self, key: &KeyEvent) -> Outcome {
        let key = match key.code {
            KeyCode::Char('j') => KeyEvent::new(KeyCode::Down, key.modifiers),
            KeyCode::Char('k') => KeyEvent::new(KeyCode::Up, key.modifiers),
            _ => *key,
        };
        match key.code {
            KeyCode::Esc => Outcome::close(),
            KeyCode::Enter => match self.items.get(self.list.index) {
                Some(item) if self.is_told || item.only_reads() => Outcome::done(item.cmd.clone()),
                Some(_) => {
                    self.is_told = true;
                    Outcome { close: false, cmds: self.asks() }
                }
                None => Outcome::close(),
            },
            KeyCode::Char(typed) => match self.items.iter().find(|item| item.key == typed) {
                Some(item) => Outcome::done(item.cmd.clone()),
                None => Outcome::stay(),
            },
            KeyCode::Home | KeyCode::End => {
                self.list.index = if key.code == KeyCode::Home { 0 } else { self.items.len().saturating_sub(1) };
                self.is_told = false;
                Outcome { close: false, cmds: self.asks() }
            }
            _ if moved(&mut self.list, self.items.len(), &key) => {
                self.is_told = false;
                Outcome { close: false, cmds: self.asks() }
            }
            _ => Outcome::stay(),
        }
    }

    /// Draws the list.
    pub fn draw(&self, pen: &mut Pen<'_>, _view: &ClusterView, area: Rect) {
        let enter = match self.items.get(self.list.index) {
            Some(item) if item.only_reads() => "show it",
            _ if self.is_told => "do it",
            _ => "what it would do",
        };
        let keys = [("↵", enter), ("↑ ↓", "choose"), ("Esc", "close")];
        let height = self.items.len() as u16 + 8;
        let inside = dialog(pen, area, 76.min(area.width), height, Role::Focus, &self.title, &keys);
        let theme = pen.theme;
        let rows = usize::from(inside.height.saturating_sub(4)).max(1);
        let shown = window(0, self.list.index, rows, self.items.len());
        let mut y = inside.y;
        for (place, item) in self.items.iter().enumerate().skip(shown.first).take(shown.count) {
            if place == self.list.index {
                pen.ground(Rect { y, height: 1, ..inside }, Ground::Sel);
                pen.text(inside.x, y, 1, glyphs::SELECTED, theme.fg(Role::Focus));
            }
            pen.text(inside.x + 2, y, 1, item.key.encode_utf8(&mut [0; 4]), theme.bold(Role::Focus));
            pen.text(inside.x + 5, y, 26, &item.text, theme.fg(Role::Text));
            pen.text(inside.x + 32, y, inside.width.saturating_sub(32), &item.note, theme.fg(Role::Dim));
            y += 1;
        }
        pen.more(inside.x + 5, y, inside.width, shown.below);
        y += u16::from(shown.below > 0);
        let line = match self.items.get(self.list.index).map(|item| &item.cmd) {
            Some(Cmd::Run(line)) => line.as_str(),
            _ => return,
        };
        if self.is_told {
            let again = [
                piece("press ", theme.fg(Role::Dim)),
                piece(glyphs::ENTER, theme.chip(Role::Focus)),
                piece(format!(" again to {line}"), theme.bold(Role::Text)),
            ];
            pen.pieces(inside.x, y + 1, inside.width, &again);
            y += 1;
        }
        let forecast = self.forecast.as_ref().filter(|forecast| forecast.line == line);
        let Some(consequence) = forecast.and_then(|forecast| forecast.consequence.as_ref()) else { return };
        let (role, glyph) = weight(consequence.weight);
        for (row, text) in wrap(&consequence.text, inside.width.saturating_sub(2)).into_iter().take(3).enumerate() {
            let at = y + 1 + row as u16;
            if at < inside.bottom() {
                let mark = if row == 0 { glyph } else { " " };
                pen.pieces(inside.x, at, inside.width, &[piece(format!("{mark} {text}"), theme.fg(role))]);
            }
        }
    }
}
