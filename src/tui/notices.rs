//! The rows above the key bar: the newest message, the steps of a failover, the key that an
//! audience sees, and one row for the filter that is typed or the effect of a key.
//!
//! Invariant: they cover nothing, because the layout makes room for them ([`height`]).

use crate::model::{ClusterPane, Model, PendingKeyConfirm, PressedKeyLabel};
use crate::numbers::format_count;
use crate::pen::{Pen, styled, truncate_at_word_boundary, width};
use crate::screen::Screen;
use crate::text_input::draw_input;
use crate::theme::{ColorRole, ThemeBackgroundRole};
use crate::update::kill_preview;
use crate::widgets::command_effect::severity_color_and_glyph;
use crate::widgets::failover_row;
use kafkarium_command::split_words;
use kafkarium_view::{CommandEffectSeverity, FailoverSteps};
use ratatui::layout::{Margin, Rect};
use tui_input::Input;

/// The width of the field for a filter.
const FILTER_CELLS: u16 = 30;
/// A lower terminal has no row for the steps of a failover.
const FAILOVER_FROM_ROWS: u16 = 20;
/// From this height on, the timeline lists events beside those steps and the effect of `K`.
const SPARE_ROW_FROM_ROWS: u16 = 30;

fn has_last_row(model: &Model) -> bool {
    model.filter_input.is_some() || model.pending_confirm.is_some() || kill_preview::is_shown(model)
}

/// The failover that the screen follows. A timeline with the focus gets its row back, unless
/// it has led to the past and has a row to spare.
fn failover(model: &Model) -> Option<&FailoverSteps> {
    let has_spare_row = model.area.height >= SPARE_ROW_FROM_ROWS || !kill_preview::is_shown(model);
    let has_row =
        model.cluster.pane != ClusterPane::Timeline || (model.view.is_past() && has_spare_row);
    let is_cluster = model.screen == Screen::Cluster && has_row;
    let is_records =
        model.visible_records_screen().is_some_and(|records| !records.detail.is_expanded);
    let is_shown = (is_cluster || is_records)
        && model.overlays.is_empty()
        && !model.is_in_page
        && model.area.height >= FAILOVER_FROM_ROWS;
    if is_shown { model.view.health.failover.as_ref() } else { None }
}

/// Removes a message that the row of the failover repeats. On a small terminal, it would take the
/// last row of the timeline.
pub(crate) fn drop_repeated_toast(model: &mut Model) {
    if let Some(toast) = model.toasts.last()
        && toast.body.is_empty()
        && failover(model).is_some_and(|steps| failover_row::repeats(steps, &toast.title))
    {
        model.toasts.pop();
    }
}

/// The rows below the message.
fn single_rows(model: &Model) -> u16 {
    [failover(model).is_some(), model.pressed_key.is_some(), has_last_row(model)]
        .into_iter()
        .map(u16::from)
        .sum()
}

/// The rows that are needed on a terminal of this width.
pub(crate) fn height(model: &Model, columns: u16) -> u16 {
    model.toasts.last().map_or(0, |toast| toast.height(columns)) + single_rows(model)
}

pub(crate) fn draw(pen: &mut Pen<'_>, model: &Model, area: Rect) {
    pen.clear(area, ThemeBackgroundRole::Raised);
    let toast_area = Rect { height: area.height - single_rows(model), ..area };
    if let Some(toast) = model.toasts.last() {
        toast.draw(pen, toast_area, model.overlays.is_empty() && !model.is_typing());
    }

    let mut row = Rect { y: toast_area.bottom(), height: 1, ..area }.inner(Margin::new(1, 0));
    if let Some(steps) = failover(model) {
        failover_row::draw(pen, row, steps, model.view.host.attached.is_some());
        row.y += 1;
    }
    if let Some(pressed) = model.pressed_key {
        draw_pressed_key(pen, pressed, row);
        row.y += 1;
    }

    // While the user types, `K` is a letter.
    let kill_effect = if model.is_typing() { None } else { kill_preview::effect(model) };
    if let Some(filter) = &model.filter_input {
        draw_filter(pen, model, &filter.input, row);
    } else if let Some(pending) = model.pending_confirm.as_ref().or(kill_effect) {
        draw_preview(pen, pending, row);
    }
}

fn draw_filter(pen: &mut Pen<'_>, model: &Model, input: &Input, row: Rect) {
    let dim = pen.theme.fg(ColorRole::Dim);
    let x = pen.draw_text(row.x, row.y, row.width, "filter /", dim);
    let x = draw_input(pen, x, row.y, FILTER_CELLS.min(row.right() - x), input, true);

    // A list shows the number of its matches in its title.
    let found = (model.screen_spec().match_count)(model)
        .map(|count| format!("  {} found ", format_count(count as u64)));
    pen.draw_text(
        x,
        row.y,
        row.right() - x,
        &format!("{}  ! inverts", found.unwrap_or_default()),
        dim,
    );
}

/// `press K to kill 3  ▲ Leaves 1 of 3 voters: no controller.  u undoes it`
fn draw_preview(pen: &mut Pen<'_>, pending: &PendingKeyConfirm, row: Rect) {
    let theme = pen.theme;
    let (severity, texts) = match &pending.forecast.effect {
        Some(effect) => (effect.severity, effect.texts()),
        None => (CommandEffectSeverity::Harmless, Vec::new()),
    };
    let is_refused = severity == CommandEffectSeverity::Refused;
    let (role, glyph) = severity_color_and_glyph(severity);

    // Nothing has happened yet: the next press does it, unless it is refused.
    let (press, to) = if is_refused { ("", "") } else { ("press ", " to") };
    let action = format!("{to} {}  ", format_action(&pending.forecast.line));
    let room = row.width.saturating_sub(width(pending.key) + width(&action));

    // An effect that does not fit gets a shorter sentence.
    let texts = texts.iter().filter(|text| !text.is_empty());
    let forms = Vec::from_iter(texts.map(|text| format!("{glyph} {text}")));
    let effect = forms.iter().find(|form| width(form) <= room).or(forms.first());
    let effect = effect.map_or("", String::as_str);

    let fits = width(press) + width(effect) <= room;
    let head = [
        styled(if fits { press } else { "" }, theme.fg(ColorRole::Dim)),
        styled(pending.key, theme.badge_style(ColorRole::Focus)),
        styled(action, theme.bold(ColorRole::Text)),
    ];
    let mut x = pen.draw_styled(row.x, row.y, row.width, &head);
    pen.record_key(Rect { width: x - row.x, ..row }, pending.key);

    let cells = row.right() - x;
    x = pen.draw_text(x, row.y, cells, &truncate_at_word_boundary(effect, cells), theme.fg(role));
    if is_refused {
        return;
    }
    if pending.branches {
        x = pen.draw_text(
            x,
            row.y,
            row.right() - x,
            "  starts a new history",
            theme.fg(ColorRole::Lead),
        );
    }
    let undo = "  u undoes it";
    if pending.forecast.undo.is_some() && x + width(undo) <= row.right() {
        pen.draw_text(x, row.y, width(undo), undo, theme.fg(ColorRole::Dim));
    }
}

/// A command as the end of `press K to …`. Those on the console's own clients do not begin with
/// their verb.
fn format_action(line: &str) -> String {
    let words = split_words(line).unwrap_or_default();
    match Vec::from_iter(words.iter().map(String::as_str))[..] {
        ["consume", verb @ ("kill" | "pause"), name] => format!("{verb} {name}"),
        ["produce", name, "--kill"] => format!("kill {name}"),
        _ => line.to_owned(),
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
