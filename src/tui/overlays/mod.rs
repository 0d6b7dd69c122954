//! Dialogs above a screen, a file for each: state, keys, drawing.
//!
//! Invariants: the top dialog gets all keys. `Esc` closes it and changes nothing. A dialog greys out the body, but not
//! the header and the hints. Its last row has its own keys.

pub(crate) mod confirm;
pub(crate) mod explain;
pub(crate) mod fault_form;
mod fields;
pub(crate) mod form;
pub(crate) mod group_reset;
pub mod help;
mod masking;
pub(crate) mod menu;
pub(crate) mod palette;
pub(crate) mod tail;
pub mod toast;

use super::list::{ListState, SelectionMove};
use super::msg::DialogResponse;
use super::pen::{Pen, StyledText, styled};
use super::theme::{ColorRole, Theme, ThemeBackgroundRole};
use crate::input::{KeyCode, KeyEvent};
use kafkarium_view::{ClusterView, ExplanationSubject};
use ratatui::layout::Rect;
use tui_input::Input;

/// The screen around a dialog when it gets a key: the scroll range of a text depends on it.
#[derive(Debug, Clone, Copy)]
pub struct DialogContext<'a> {
    pub terminal: Rect,
    /// The view on the screen.
    pub view: &'a ClusterView,
    /// Colours.
    pub theme: &'a Theme,
}

impl DialogContext<'_> {
    /// The area for dialogs: the body between header and hints.
    fn body_area(&self) -> Rect {
        let Rect { x, y, width, height } = self.terminal;
        Rect { x, y: y + 1, width, height: height.saturating_sub(2) }
    }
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
    /// Produce, consume, new topic.
    Form(Box<form::TopicActionForm>),
    /// Faults of a link, a disk or a clock; an ACL, a quota, a password.
    Fault(Box<fault_form::CommandForm>),
    /// The offsets of a group.
    GroupReset(Box<group_reset::GroupResetForm>),
    /// `x`, and the choice of a link to cut.
    Menu(menu::ActionMenu),
    /// A question before something that cannot be undone.
    Confirm(confirm::ConfirmDialog),
    /// Records of a topic as they come.
    Tail(Box<tail::TopicTailDialog>),
    /// The output of a command.
    Output(confirm::CommandOutputDialog),
}

impl Dialog {
    /// A key for this dialog.
    pub(crate) fn on_key(&mut self, key: &KeyEvent, context: DialogContext<'_>) -> DialogResponse {
        match self {
            Dialog::Palette(palette) => palette.on_key(key),
            Dialog::Help(help) => help.on_key(key, context),
            Dialog::Explain(about, scroll) => explain::on_key(about, scroll, key, context),
            Dialog::Form(form) => form.on_key(key),
            Dialog::Fault(form) => form.on_key(key),
            Dialog::GroupReset(form) => form.on_key(key),
            Dialog::Menu(menu) => menu.on_key(key),
            Dialog::Confirm(confirm) => confirm.on_key(key),
            Dialog::Tail(tail) => tail.on_key(key),
            Dialog::Output(output) => output.on_key(key, context.terminal.width),
        }
    }

    pub(crate) fn on_paste(&mut self, text: &str) -> DialogResponse {
        let line = join_lines(text);
        match self {
            Dialog::Palette(palette) => palette.on_paste(&line),
            Dialog::Form(form) => form.on_paste(text),
            Dialog::Fault(form) => form.on_paste(&line),
            Dialog::GroupReset(form) => form.on_paste(&line),
            Dialog::Confirm(confirm) => {
                confirm.on_paste(&line);
                DialogResponse::stay_open()
            }
            _ => DialogResponse::stay_open(),
        }
    }

    /// Draws the dialog over `area`, the body between header and hints.
    pub fn draw(&self, pen: &mut Pen<'_>, view: &ClusterView, area: Rect) {
        match self {
            Dialog::Palette(palette) => palette.draw(pen, area),
            Dialog::Help(help) => help.draw(pen, view, area),
            Dialog::Explain(about, scroll) => explain::draw_explanation(pen, about, *scroll, view, area),
            Dialog::Form(form) => form.draw(pen, view, area),
            Dialog::Fault(form) => form.draw(pen, area),
            Dialog::GroupReset(form) => form.draw(pen, area),
            Dialog::Menu(menu) => menu.draw(pen, view, area),
            Dialog::Confirm(confirm) => confirm.draw(pen, area),
            Dialog::Tail(tail) => tail.draw(pen, view, area),
            Dialog::Output(output) => output.draw(pen, area),
        }
    }
}

/// A dialog of about `width` × `height` in the middle of `area`, emptied, framed, with its keys in the last row.
/// Returns the inside above the keys, one column away from the border.
pub(crate) fn draw_dialog_frame(
    pen: &mut Pen<'_>,
    area: Rect,
    width: u16,
    height: u16,
    role: ColorRole,
    title: &str,
    keys: &[(&str, &str)],
) -> Rect {
    let theme = pen.theme;
    let width = width.min(area.width);
    let height = height.min(area.height);
    let rect = Rect { x: area.x + (area.width - width) / 2, y: area.y + (area.height - height) / 2, width, height };
    pen.clear(rect, ThemeBackgroundRole::Raised);
    let inside = pen.draw_border(rect, theme.fg(role), false, &[styled(title, theme.bold(role))], &[]);
    let inside = Rect { x: inside.x + 1, width: inside.width.saturating_sub(2), ..inside };
    if inside.height < 2 {
        return inside;
    }
    let mut pieces: Vec<StyledText<'_>> = Vec::new();
    for (key, label) in keys {
        pieces.extend(theme.styled_key_hint(*key, format!(" {label}   ")));
    }
    pen.draw_styled(inside.x, inside.bottom() - 1, inside.width, &pieces);
    Rect { height: inside.height - 1, ..inside }
}

/// Pasted text with uniform line ends: terminals have three kinds. Other control characters are removed.
fn normalize_newlines(text: &str) -> String {
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    text.chars().filter(|character| !character.is_control() || ['\n', '\t'].contains(character)).collect()
}

/// Pasted text for a field of one line: a line end becomes a blank.
fn join_lines(text: &str) -> String {
    normalize_newlines(text).trim_end_matches('\n').replace(['\n', '\t'], " ")
}

/// The symbol for a line end in a field.
const LINE_END: char = '¶';

/// Draws a one-line text field with its cursor. Returns the column after the field.
pub(crate) fn draw_input(pen: &mut Pen<'_>, x: u16, y: u16, cells: u16, input: &Input, focused: bool) -> u16 {
    let theme = pen.theme;
    // The shown text is as long as the real one, so that the cursor is at its place.
    let printable = |character: char| match character {
        '\n' => LINE_END,
        other if other.is_control() => ' ',
        other => other,
    };
    let printable: String = input.value().chars().map(printable).collect();
    let input = &Input::new(printable).with_cursor(input.cursor());
    if focused {
        pen.set_background(Rect { x, y, width: cells, height: 1 }, ThemeBackgroundRole::Selection);
    }
    let inner = cells.saturating_sub(1);
    let scroll = input.visual_scroll(usize::from(inner));
    let mut skipped = 0;
    let shown: String = input
        .value()
        .chars()
        .skip_while(|character| {
            let skip = skipped < scroll;
            skipped += unicode_width::UnicodeWidthChar::width(*character).unwrap_or(0);
            skip
        })
        .collect();
    pen.draw_clipped(x, y, inner, &shown, theme.bold(ColorRole::Text));
    if focused {
        let at = x + u16::try_from(input.visual_cursor().max(scroll) - scroll).unwrap_or(inner).min(inner);
        let style = theme.fg(ColorRole::Text).add_modifier(ratatui::style::Modifier::REVERSED);
        pen.buffer.set_style(Rect { x: at, y, width: 1, height: 1 }.intersection(pen.buffer.area), style);
    }
    x + cells
}

/// The scroll position of a text after a key, if the key scrolls; `visible_rows` lines are visible.
pub(crate) fn scroll_for_key(now: usize, key: &KeyEvent, lines: usize, visible_rows: usize) -> Option<usize> {
    let positions = lines.saturating_sub(visible_rows) + 1;
    Some(SelectionMove::from_pager_key(key.code)?.target_index(
        now.min(positions - 1),
        positions,
        visible_rows.saturating_sub(1).max(1),
    ))
}

/// Moves the selection of a dialog's list. Returns whether the key does that.
pub(crate) fn move_selection_for_key(list: &mut ListState<()>, total: usize, key: &KeyEvent) -> bool {
    let to = SelectionMove::from_dialog_key(key.code);
    to.into_iter().for_each(|to| list.move_selection(to, total, 10, |_| Some(())));
    to.is_some()
}

/// `j` and `k` as the arrow keys, in a dialog without a text field.
fn vim_keys_as_arrows(key: &KeyEvent) -> KeyEvent {
    match key.code {
        KeyCode::Char('j') => KeyEvent::new(KeyCode::Down, key.modifiers),
        KeyCode::Char('k') => KeyEvent::new(KeyCode::Up, key.modifiers),
        _ => *key,
    }
}
