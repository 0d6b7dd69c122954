//! A short list of actions: for `x`, and for the brokers of a link.
//!
//! Invariants: `↵` alone changes nothing: actions that only read come first, and for the others the
//! first `↵` or click shows the effect. The key of an action runs it at once.

use super::{Dialog, FRAME_COLUMNS, FRAME_ROWS, dialog_rect, draw_dialog_frame};
use crate::glyphs::ENTER;
use crate::input::{KeyCode, KeyEvent};
use crate::list::{Cell, Column, List, ListCursor, ListFocus, ListSpec};
use crate::model::Model;
use crate::msg::{Cmd, CommandEffectPreview, DialogResponse};
use crate::pen::{KeyLabel, Pen, styled};
use crate::theme::ColorRole;
use crate::widgets::command_effect::effect_lines;
use kafkarium_command::parse_line;
use ratatui::layout::Rect;

const CELLS_MAX: u16 = 84;
/// The rows below the list, for the effect of the selected action.
const EFFECT_ROWS: u16 = 4;

/// An action.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MenuItem {
    /// Its key in this list (and on the screen).
    pub key: Option<char>,
    /// A few words.
    pub text: String,
    /// Its effect, in a few words.
    pub note: String,
    pub cmd: Cmd,
}

impl MenuItem {
    /// An action that runs a line of the command language.
    pub(crate) fn command(
        key: char,
        text: impl Into<String>,
        note: &str,
        line: String,
    ) -> MenuItem {
        MenuItem { key: Some(key), text: text.into(), note: note.to_owned(), cmd: Cmd::Run(line) }
    }

    /// Whether it changes neither the cluster nor a file. A key of the screen asks by itself.
    pub(crate) fn is_read_only(&self) -> bool {
        match &self.cmd {
            Cmd::Run(line) => parse_line(line).is_ok_and(|command| command.is_read_only()),
            _ => true,
        }
    }
}

/// Actions, and what they act on.
#[derive(Debug, Clone, Default)]
pub struct Actions {
    pub title: String,
    pub items: Vec<MenuItem>,
}

/// The state of the list.
#[derive(Debug, Clone)]
pub struct ActionMenu {
    actions: Actions,
    cursor: ListCursor,
    /// `↵` has asked for the effect of the selected entry. Once that is shown, the next one runs
    /// it.
    is_effect_requested: bool,
    forecast: Option<CommandEffectPreview>,
}

static LIST: ListSpec = ListSpec {
    cursor: |model| Some(&mut open_menu(model)?.cursor),
    select: |model, index| open_menu(model).map(|menu| menu.select(index)).unwrap_or_default(),
};

fn open_menu(model: &mut Model) -> Option<&mut ActionMenu> {
    match model.overlays.last_mut() {
        Some(Dialog::Menu(menu)) => Some(menu),
        _ => None,
    }
}

impl ActionMenu {
    /// A list with at least one item.
    pub fn new(mut actions: Actions) -> ActionMenu {
        actions.items.sort_by_key(|item| !item.is_read_only());
        ActionMenu {
            actions,
            cursor: ListCursor::default(),
            is_effect_requested: false,
            forecast: None,
        }
    }

    pub fn items(&self) -> &[MenuItem] {
        &self.actions.items
    }

    fn selected(&self) -> &MenuItem {
        &self.items()[self.cursor.index]
    }

    fn select(&mut self, index: usize) -> Vec<Cmd> {
        self.is_effect_requested &= index == self.cursor.index;
        self.cursor.index = index;
        self.request_preview()
    }

    /// Requests the effect of the selected item.
    pub(crate) fn request_preview(&self) -> Vec<Cmd> {
        match &self.selected().cmd {
            Cmd::Run(line) => vec![Cmd::RequestForecast(line.clone())],
            _ => Vec::new(),
        }
    }

    /// Takes the effect of a line.
    pub(crate) fn set_preview(&mut self, forecast: CommandEffectPreview) {
        self.forecast = Some(forecast);
    }

    /// Whether the user has asked for the effect of the selected entry, and the cluster has
    /// responded.
    fn is_effect_shown(&self) -> bool {
        let forecast = self.forecast.as_ref().map(|forecast| &forecast.line);
        self.is_effect_requested
            && matches!(&self.selected().cmd, Cmd::Run(line) if Some(line) == forecast)
    }

    pub(crate) fn keys(&self) -> Vec<KeyLabel<'static>> {
        let enter = match self.selected() {
            item if item.is_read_only() => "choose",
            _ if self.is_effect_shown() => "do it",
            _ => "what it would do",
        };
        vec![(ENTER, enter), ("Esc", "close")]
    }

    /// The selected command, if its effect is shown and the key would run it.
    pub(crate) fn command_confirmed_by(&self, key: &KeyEvent) -> Option<&Cmd> {
        (key.code == KeyCode::Enter && self.is_effect_shown()).then(|| &self.selected().cmd)
    }

    pub(crate) fn on_key(&mut self, key: &KeyEvent) -> DialogResponse {
        match key.code {
            KeyCode::Esc => DialogResponse::close(),
            KeyCode::Enter if self.is_effect_shown() || self.selected().is_read_only() => {
                DialogResponse::close_with(self.selected().cmd.clone())
            }
            KeyCode::Enter => {
                self.is_effect_requested = true;
                self.forecast = None;
                DialogResponse { close: false, cmds: self.request_preview() }
            }
            KeyCode::Char(typed) => {
                match self.items().iter().find(|item| item.key == Some(typed)) {
                    Some(item) => DialogResponse::close_with(item.cmd.clone()),
                    None => DialogResponse::stay_open(),
                }
            }
            _ => DialogResponse::stay_open(),
        }
    }

    /// Draws the items, and below them the predicted effect of the selected command.
    pub fn draw(&self, pen: &mut Pen<'_>, area: Rect) {
        let theme = pen.theme;
        let columns = vec![
            Column::text("", 12, |item: &&MenuItem| {
                Cell::new(item.text.as_str(), ColorRole::Text)
                    .with_glyph(format!("{} ", item.key.unwrap_or(' ')), ColorRole::Focus)
            })
            .preferring(36),
            Column::text("", 12, |item: &&MenuItem| Cell::new(item.note.as_str(), ColorRole::Dim))
                .priority(1),
        ];
        let list = List::new(columns, self.items()).with_cursor(&self.cursor, self.cursor.index);

        let rect = dialog_rect(
            area,
            CELLS_MAX,
            list.full_height().saturating_add(EFFECT_ROWS + FRAME_ROWS),
        );
        let inside = draw_dialog_frame(pen, rect, ColorRole::Focus, &self.actions.title);
        let rows = inside.height.saturating_sub(EFFECT_ROWS).max(1);
        let list_area = Rect { x: inside.x - 1, width: inside.width + 2, height: rows, ..inside };
        list.interactive(&LIST, ListFocus::Focused).draw(pen, list_area);

        let Cmd::Run(line) = &self.selected().cmd else { return };
        let mut lines = vec![Vec::new()];
        if self.is_effect_shown() {
            lines[0] = vec![
                styled("press ", theme.fg(ColorRole::Dim)),
                styled(ENTER, theme.badge_style(ColorRole::Focus)),
                styled(format!(" again to run: {line}"), theme.bold(ColorRole::Text)),
            ];
            pen.record_key(Rect { y: list_area.bottom(), height: 1, ..inside }, ENTER);
        }
        let forecast = self.forecast.iter().filter(|forecast| forecast.line == *line);
        lines.extend(
            forecast.flat_map(|forecast| effect_lines(theme, forecast, rect.width - FRAME_COLUMNS)),
        );
        for (line, y) in lines.iter().zip(list_area.bottom()..inside.bottom()) {
            pen.draw_styled(inside.x, y, inside.width, line);
        }
    }
}
