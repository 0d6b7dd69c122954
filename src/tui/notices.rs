//! The rows above the key bar: the newest message, and below it one row for the filter that is typed, the effect of a key, or the
//! key that an audience sees.
//!
//! Invariant: they cover nothing, because the layout makes room for them ([`height`]).

use crate::model::{Model, PendingKeyConfirm, PressedKeyLabel};
use crate::numbers::format_count;
use crate::overlays::palette::severity_color_and_glyph;
use crate::pen::{Pen, styled, truncate_at_word_boundary, width};
use crate::text_input::draw_input;
use crate::theme::{ColorRole, ThemeBackgroundRole};
use kafkarium_view::CommandEffectSeverity;
use ratatui::layout::{Margin, Rect};
use tui_input::Input;

/// The width of the field for a filter.
const FILTER_CELLS: u16 = 30;

fn has_last_row(model: &Model) -> bool {
    model.filter_input.is_some() || model.pending_confirm.is_some() || model.pressed_key.is_some()
}

/// The rows that are needed on a terminal of this width.
pub(crate) fn height(model: &Model, columns: u16) -> u16 {
    model.toasts.last().map_or(0, |toast| toast.height(columns)) + u16::from(has_last_row(model))
}

pub(crate) fn draw(pen: &mut Pen<'_>, model: &Model, area: Rect) {
    pen.clear(area, ThemeBackgroundRole::Raised);
    let toast_area = Rect { height: area.height - u16::from(has_last_row(model)), ..area };
    if let Some(toast) = model.toasts.last() {
        toast.draw(pen, toast_area, model.overlays.is_empty() && !model.is_typing());
    }

    let row = Rect { y: toast_area.bottom(), height: 1, ..area }.inner(Margin::new(1, 0));
    if let Some(filter) = &model.filter_input {
        draw_filter(pen, model, &filter.input, row);
    } else if let Some(pending) = &model.pending_confirm {
        draw_preview(pen, pending, row);
    } else if let Some(pressed) = model.pressed_key {
        draw_pressed_key(pen, pressed, row);
    }
}

fn draw_filter(pen: &mut Pen<'_>, model: &Model, input: &Input, row: Rect) {
    let dim = pen.theme.fg(ColorRole::Dim);
    let x = pen.draw_text(row.x, row.y, row.width, "filter /", dim);
    let x = draw_input(pen, x, row.y, FILTER_CELLS.min(row.right() - x), input, true);

    // A list shows the number of its matches in its title.
    let found =
        (model.screen_spec().match_count)(model).map(|count| format!("  {} found ", format_count(count as u64)));
    pen.draw_text(x, row.y, row.right() - x, &format!("{}  ! inverts", found.unwrap_or_default()), dim);
}

/// `press K to kill 3  ▲ Leaves 1 of 3 voters: no controller until one returns.  u undoes it`
fn draw_preview(pen: &mut Pen<'_>, pending: &PendingKeyConfirm, row: Rect) {
    let theme = pen.theme;
    let (severity, effect) = match &pending.forecast.effect {
        Some(effect) => (effect.severity, effect.text.as_str()),
        None => (CommandEffectSeverity::Harmless, ""),
    };
    let is_refused = severity == CommandEffectSeverity::Refused;
    let (role, glyph) = severity_color_and_glyph(severity);
    let effect = if effect.is_empty() { String::new() } else { format!("{glyph} {effect}") };

    // Nothing has happened yet: the next press does it, unless it is refused.
    let (press, to) = if is_refused { ("", "") } else { ("press ", " to") };
    let action = format!("{to} {}  ", pending.forecast.line);
    let fits = width(press) + width(pending.key) + width(&action) + width(&effect) <= row.width;
    let head = [
        styled(if fits { press } else { "" }, theme.fg(ColorRole::Dim)),
        styled(pending.key, theme.badge_style(ColorRole::Focus)),
        styled(action, theme.bold(ColorRole::Text)),
    ];
    let mut x = pen.draw_styled(row.x, row.y, row.width, &head);
    pen.record_key(Rect { width: x - row.x, ..row }, pending.key);

    let cells = row.right() - x;
    x = pen.draw_text(x, row.y, cells, &truncate_at_word_boundary(&effect, cells), theme.fg(role));
    if is_refused {
        return;
    }
    if pending.branches {
        x = pen.draw_text(x, row.y, row.right() - x, "  starts a new history", theme.fg(ColorRole::Lead));
    }
    let undo = "  u undoes it";
    if pending.forecast.undo.is_some() && x + width(undo) <= row.right() {
        pen.draw_text(x, row.y, width(undo), undo, theme.fg(ColorRole::Dim));
    }
}

/// Shows an audience the last key and its meaning.
fn draw_pressed_key(pen: &mut Pen<'_>, pressed: PressedKeyLabel, row: Rect) {
    let pieces = [
        styled(format!("   {}   ", pressed.keys), pen.theme.badge_style(ColorRole::Focus)),
        styled(format!("  {}", pressed.help), pen.theme.bold(ColorRole::Text)),
    ];
    pen.draw_styled(row.x, row.y, row.width, &pieces);
}
