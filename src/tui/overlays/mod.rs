//! Dialogs above a screen, a file for each: state, keys, drawing. All that have fields are one
//! [`form::Form`].
//!
//! Invariants: the top dialog gets all keys, and the key bar shows them. `Esc` closes it and
//! changes nothing. Everything that it offers can be clicked.

pub(crate) mod confirm;
pub(crate) mod explain;
pub mod form;
pub(crate) mod forms;
pub mod help;
mod masking;
pub(crate) mod menu;
pub(crate) mod output;
pub(crate) mod palette;
pub mod toast;

use super::list::{SelectionMove, draw_scrollbar};
use super::msg::DialogResponse;
use super::pen::{KEY_GAP, KeyLabel, Pen, StyledText, styled, truncate_partition_name, width};
use super::regions::Target;
use super::theme::{ColorRole, Theme, ThemeBackgroundRole};
use crate::input::{KeyCode, KeyEvent};
use kafkarium_view::{ClusterView, ExplanationSubject};
use ratatui::layout::{Margin, Rect};
use std::ops::Range;

/// The cells that the border of a dialog and its padding take of its width, and of its height.
const FRAME_COLUMNS: u16 = 4;
const FRAME_ROWS: u16 = 2;

/// The screen around a dialog when it gets a key: the scroll range of a text depends on it.
#[derive(Debug, Clone, Copy)]
pub struct DialogContext<'a> {
    /// The area for dialogs.
    pub area: Rect,
    /// The view on the screen.
    pub view: &'a ClusterView,
    /// Colours.
    pub theme: &'a Theme,
}

/// A dialog.
#[derive(Debug, Clone)]
pub enum Dialog {
    /// `:`
    Palette(Box<palette::CommandPalette>),
    /// `?`
    Help(help::HelpDialog),
    /// `w`: its subject, and the scroll position.
    Explain(ExplanationSubject, usize),
    Form(Box<form::Form>),
    /// `x`, and the choice of a link to cut.
    Menu(menu::ActionMenu),
    /// A question before something that cannot be undone.
    Confirm(confirm::ConfirmDialog),
    /// The output of a command.
    Output(output::CommandOutputDialog),
}

impl Dialog {
    /// Its keys for the key bar.
    pub(crate) fn keys(&self, view: &ClusterView) -> Vec<KeyLabel<'static>> {
        match self {
            Dialog::Palette(palette) => palette.keys(),
            Dialog::Help(help) => help.keys(),
            Dialog::Explain(..) => explain::keys(view),
            Dialog::Form(form) => form.keys(),
            Dialog::Menu(menu) => menu.keys(),
            Dialog::Confirm(confirm) => confirm.keys(),
            Dialog::Output(_) => vec![("y", "copy"), ("Esc", "close")],
        }
    }

    /// Whether a text field has the focus.
    pub(crate) fn is_typing(&self) -> bool {
        match self {
            Dialog::Palette(_) | Dialog::Help(_) => true,
            Dialog::Form(form) => form.is_typing(),
            Dialog::Confirm(confirm) => confirm.typed_name.is_some(),
            Dialog::Explain(..) | Dialog::Menu(_) | Dialog::Output(_) => false,
        }
    }

    /// The move of a key in the dialog's list, if it has one.
    pub(crate) fn list_move(&self, key: &KeyEvent) -> Option<SelectionMove> {
        match self {
            Dialog::Palette(palette) => palette.list_move(key),
            Dialog::Menu(_) => SelectionMove::from_pager_key(vim_keys_as_arrows(key).code),
            _ => None,
        }
    }

    /// A key for this dialog.
    pub(crate) fn on_key(&mut self, key: &KeyEvent, context: DialogContext<'_>) -> DialogResponse {
        match self {
            Dialog::Palette(palette) => palette.on_key(key),
            Dialog::Help(help) => help.on_key(key, context),
            Dialog::Explain(about, scroll) => explain::on_key(about, scroll, key, context),
            Dialog::Form(form) => form.on_key(key),
            Dialog::Menu(menu) => menu.on_key(key),
            Dialog::Confirm(confirm) => confirm.on_key(key),
            Dialog::Output(output) => output.on_key(key, context.area),
        }
    }

    pub(crate) fn on_paste(&mut self, text: &str) -> DialogResponse {
        match self {
            Dialog::Palette(palette) => return palette.on_paste(&join_lines(text)),
            Dialog::Form(form) => return form.on_paste(text),
            Dialog::Confirm(confirm) => confirm.on_paste(&join_lines(text)),
            Dialog::Help(help) => help.on_paste(&join_lines(text)),
            Dialog::Explain(..) | Dialog::Menu(_) | Dialog::Output(_) => {}
        }
        DialogResponse::stay_open()
    }

    /// Draws the dialog over `area`.
    pub fn draw(&self, pen: &mut Pen<'_>, view: &ClusterView, area: Rect) {
        match self {
            Dialog::Palette(palette) => palette.draw(pen, area),
            Dialog::Help(help) => help.draw(pen, view, area),
            Dialog::Explain(about, scroll) => {
                explain::draw_explanation(pen, about, *scroll, view, area)
            }
            Dialog::Form(form) => form.draw(pen, view, area),
            Dialog::Menu(menu) => menu.draw(pen, area),
            Dialog::Confirm(confirm) => confirm.draw(pen, area),
            Dialog::Output(output) => output.draw(pen, area),
        }
    }
}

/// The place of a dialog of at most `width` × `height` in the middle of `area`.
fn dialog_rect(area: Rect, width: u16, height: u16) -> Rect {
    let width = width.min(area.width);
    let height = height.min(area.height);
    Rect {
        x: area.x + (area.width - width) / 2,
        y: area.y + (area.height - height) / 2,
        width,
        height,
    }
}

/// Empties the place of a dialog and frames it. Returns the inside, one column away from the
/// border.
fn draw_dialog_frame(pen: &mut Pen<'_>, rect: Rect, role: ColorRole, title: &str) -> Rect {
    let theme = pen.theme;
    pen.clear(rect, ThemeBackgroundRole::Raised);
    pen.record(rect, || Target::Dialog);

    let title = truncate_partition_name(title, rect.width.saturating_sub(FRAME_COLUMNS));
    pen.draw_border(rect, theme.fg(role), false, &[styled(title, theme.bold(role))], &[])
        .inner(Margin::new(1, 0))
}

/// `[ ↵ Create ]`
struct Button<'a> {
    key: &'a str,
    label: &'a str,
    role: ColorRole,
}

impl Button<'_> {
    /// The button that changes nothing.
    fn safe(label: &str) -> Button<'_> {
        Button { key: "Esc", label, role: ColorRole::Focus }
    }
}

/// Draws buttons at the right end of a row. Returns where they begin.
fn draw_buttons(pen: &mut Pen<'_>, row: Rect, buttons: &[Button<'_>]) -> u16 {
    let theme = pen.theme;
    let mut start = row.right();
    let mut end = row.right();
    for Button { key, label, role } in buttons.iter().rev() {
        let pieces = [
            styled("[ ", theme.fg(ColorRole::Dim)),
            styled(*key, theme.bold(*role)),
            styled(
                format!(" {label}"),
                theme.fg(if *role == ColorRole::Dim { *role } else { ColorRole::Text }),
            ),
            styled(" ]", theme.fg(ColorRole::Dim)),
        ];
        start = pen.draw_styled_right(row.x, end, row.y, &pieces);
        pen.record_key(Rect { x: start, width: end - start, ..row }, key);
        end = start.saturating_sub(KEY_GAP).max(row.x);
    }
    start
}

/// Draws the lines of a dialog from a scroll position on, with a scrollbar, and the number of
/// further lines on the border below. Returns the lines that are visible.
fn draw_scrolled_lines(
    pen: &mut Pen<'_>,
    inside: Rect,
    lines: &[Vec<StyledText<'_>>],
    scroll: usize,
) -> Range<usize> {
    // The terminal may have become larger since the last key.
    let rows = usize::from(inside.height).min(lines.len());
    let first = scroll.min(lines.len() - rows);
    let visible = first..first + rows;
    for (y, line) in (inside.y..).zip(&lines[visible.clone()]) {
        pen.draw_styled(inside.x, y, inside.width, line);
    }
    if rows == lines.len() {
        return visible;
    }

    draw_scrollbar(pen, Rect { x: inside.right(), width: 1, ..inside }, &visible, lines.len());
    let position = format!(" lines {}–{} of {} ", visible.start + 1, visible.end, lines.len());
    let x = pen.draw_text_right(
        inside.x,
        inside.right(),
        inside.bottom(),
        &position,
        pen.theme.fg(ColorRole::Dim),
    );

    let mut keys = Vec::from_iter((visible.start > 0).then_some(("PgUp", "back")));
    keys.extend((visible.end < lines.len()).then_some(("PgDn", "more")));
    let cells = pen.keys_width(&keys) + width("  ");
    if inside.x + cells <= x {
        pen.draw_repeated_glyph(
            inside.x,
            inside.bottom(),
            cells,
            " ",
            pen.theme.fg(ColorRole::Dim),
        );
        pen.draw_keys(inside.x + 1, inside.bottom(), cells, &keys);
    }
    visible
}

/// Pasted text with uniform line ends: terminals have three kinds. Other control characters are
/// removed.
fn normalize_newlines(text: &str) -> String {
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    text.chars()
        .filter(|character| !character.is_control() || ['\n', '\t'].contains(character))
        .collect()
}

/// Pasted text for a field of one line: a line end becomes a blank.
fn join_lines(text: &str) -> String {
    normalize_newlines(text).trim_end_matches('\n').replace(['\n', '\t'], " ")
}

/// The scroll position of a text after a key, if the key scrolls; `visible_rows` lines are visible.
fn scroll_for_key(now: usize, key: &KeyEvent, lines: usize, visible_rows: u16) -> Option<usize> {
    let visible_rows = usize::from(visible_rows);
    let positions = lines.saturating_sub(visible_rows) + 1;
    let page = visible_rows.saturating_sub(1).max(1);
    Some(SelectionMove::from_pager_key(key.code)?.target_index(
        now.min(positions - 1),
        positions,
        page,
    ))
}

/// `j` and `k` as the arrow keys, in a dialog without a text field.
fn vim_keys_as_arrows(key: &KeyEvent) -> KeyEvent {
    match key.code {
        KeyCode::Char('j') => KeyEvent::new(KeyCode::Down, key.modifiers),
        KeyCode::Char('k') => KeyEvent::new(KeyCode::Up, key.modifiers),
        _ => *key,
    }
}
