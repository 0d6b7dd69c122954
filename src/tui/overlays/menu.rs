//! A short list of actions: for `x`, and for the brokers of a link.
//!
//! Invariants: `↵` alone changes nothing: actions that only read come first, and for the others the first `↵` shows the
//! effect. The key of an action runs it at once.

use super::{draw_dialog_frame, move_selection_for_key, vim_keys_as_arrows};
use crate::glyphs;
use crate::input::{KeyCode, KeyEvent};
use crate::list::{ListState, visible_range};
use crate::msg::{Cmd, CommandEffectPreview, DialogResponse};
use crate::overlays::palette::severity_color_and_glyph;
use crate::pen::{Pen, styled, wrap};
use crate::theme::{ColorRole, ThemeBackgroundRole};
use kafkarium_command::parse_line;
use kafkarium_view::ClusterView;
use ratatui::layout::Rect;

/// An action.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MenuItem {
    /// Its key in this list (and on the screen).
    pub key: char,
    /// A few words.
    pub text: String,
    /// Its effect, in a few words.
    pub note: String,
    pub cmd: Cmd,
}

impl MenuItem {
    /// Whether it changes neither the cluster nor a file.
    fn is_read_only(&self) -> bool {
        match &self.cmd {
            Cmd::Run(line) => parse_line(line).is_ok_and(|command| command.is_read_only()),
            _ => true,
        }
    }
}

/// The state of the list.
#[derive(Debug, Clone)]
pub struct ActionMenu {
    title: String,
    items: Vec<MenuItem>,
    list: ListState<()>,
    /// `↵` has shown the effect of the selected entry: the next one runs it.
    is_effect_shown: bool,
    forecast: Option<CommandEffectPreview>,
}

impl ActionMenu {
    /// A list with at least one item.
    pub fn new(title: String, mut items: Vec<MenuItem>) -> ActionMenu {
        items.sort_by_key(|item| !item.is_read_only());
        ActionMenu { title, items, list: ListState::default(), is_effect_shown: false, forecast: None }
    }

    /// Requests the effect of the selected item.
    pub(crate) fn request_preview(&self) -> Vec<Cmd> {
        match self.items.get(self.list.index).map(|item| &item.cmd) {
            Some(Cmd::Run(line)) => vec![Cmd::RequestForecast(line.clone())],
            _ => Vec::new(),
        }
    }

    /// Takes the effect of a line.
    pub(crate) fn set_preview(&mut self, forecast: CommandEffectPreview) {
        self.forecast = Some(forecast);
    }

    pub(crate) fn on_key(&mut self, key: &KeyEvent) -> DialogResponse {
        let key = vim_keys_as_arrows(key);
        match key.code {
            KeyCode::Esc => DialogResponse::close(),
            KeyCode::Enter => match self.items.get(self.list.index) {
                Some(item) if self.is_effect_shown || item.is_read_only() => {
                    DialogResponse::close_with(item.cmd.clone())
                }
                Some(_) => {
                    self.is_effect_shown = true;
                    DialogResponse { close: false, cmds: self.request_preview() }
                }
                None => DialogResponse::close(),
            },
            KeyCode::Char(typed) => match self.items.iter().find(|item| item.key == typed) {
                Some(item) => DialogResponse::close_with(item.cmd.clone()),
                None => DialogResponse::stay_open(),
            },
            KeyCode::Home | KeyCode::End => {
                self.list.index = if key.code == KeyCode::Home { 0 } else { self.items.len().saturating_sub(1) };
                self.is_effect_shown = false;
                DialogResponse { close: false, cmds: self.request_preview() }
            }
            _ if move_selection_for_key(&mut self.list, self.items.len(), &key) => {
                self.is_effect_shown = false;
                DialogResponse { close: false, cmds: self.request_preview() }
            }
            _ => DialogResponse::stay_open(),
        }
    }

    /// Draws the list.
    pub fn draw(&self, pen: &mut Pen<'_>, _view: &ClusterView, area: Rect) {
        let enter = match self.items.get(self.list.index) {
            Some(item) if item.is_read_only() => "show it",
            _ if self.is_effect_shown => "do it",
            _ => "what it would do",
        };
        let keys = [("↵", enter), ("↑ ↓", "choose"), ("Esc", "close")];
        let height = self.items.len() as u16 + 8;
        let inside = draw_dialog_frame(pen, area, 76.min(area.width), height, ColorRole::Focus, &self.title, &keys);
        let theme = pen.theme;
        let rows = usize::from(inside.height.saturating_sub(4)).max(1);
        let shown = visible_range(0, self.list.index, rows, self.items.len());
        let mut y = inside.y;
        for (index, item) in self.items.iter().enumerate().skip(shown.first).take(shown.count) {
            if index == self.list.index {
                pen.draw_selection(inside, inside.x, y, ThemeBackgroundRole::Selection);
            }
            pen.draw_text(inside.x + 2, y, 1, item.key.encode_utf8(&mut [0; 4]), theme.bold(ColorRole::Focus));
            pen.draw_text(inside.x + 5, y, 26, &item.text, theme.fg(ColorRole::Text));
            pen.draw_text(inside.x + 32, y, inside.width.saturating_sub(32), &item.note, theme.fg(ColorRole::Dim));
            y += 1;
        }
        pen.draw_hidden_row_count(inside.x + 5, y, inside.width, shown.below);
        y += u16::from(shown.below > 0);
        let line = match self.items.get(self.list.index).map(|item| &item.cmd) {
            Some(Cmd::Run(line)) => line.as_str(),
            _ => return,
        };
        if self.is_effect_shown {
            let again = [
                styled("press ", theme.fg(ColorRole::Dim)),
                styled(glyphs::ENTER, theme.badge_style(ColorRole::Focus)),
                styled(format!(" again to run: {line}"), theme.bold(ColorRole::Text)),
            ];
            pen.draw_styled(inside.x, y + 1, inside.width, &again);
            y += 1;
        }
        let forecast = self.forecast.as_ref().filter(|forecast| forecast.line == line);
        let Some(consequence) = forecast.and_then(|forecast| forecast.effect.as_ref()) else { return };
        let (role, glyph) = severity_color_and_glyph(consequence.severity);
        for (row, text) in wrap(&consequence.text, inside.width.saturating_sub(2)).into_iter().take(3).enumerate() {
            let at = y + 1 + row as u16;
            if at < inside.bottom() {
                let mark = if row == 0 { glyph } else { " " };
                pen.draw_styled(inside.x, at, inside.width, &[styled(format!("{mark} {text}"), theme.fg(role))]);
            }
        }
    }
}
