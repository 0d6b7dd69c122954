//! Draws the console: a pure function from model, view, theme and size to a buffer.
//!
//! ```text
//! kafkarium  local · 5 brokers  y localhost:9092,…                 ● LIVE  12:04:31.520
//! 1 Cluster  2 Partition  3 Wire …
//!  FAILOVER  Broker 2 died 2.4 s ago. 3 partitions got new leaders. +1 more      w why?
//! ▲ ledger  …
//! (screen)
//! Timeline ─────────────────────────────────────────────────────────────────────────────
//! (message)
//! h l broker  K kill  p produce  c consume …                          : command  ? help
//! ```
//! Invariants: there is no other input, and the same input gives the same cells. The reduction to 16 colours and to
//! ASCII comes last, on the finished buffer.

use super::headline::sentence::{HeadlineSeverity, HeadlineTextTone};
use super::headline::{self};
use super::layout::{ScreenLayout, WidthBreakpoint};
use super::model::{ClusterPane, Model, PressedKeyLabel};
use super::numbers::format_count;
use super::overlays::{self, Dialog};
use super::pen::{Pen, StyledText, styled};
use super::screen::Screen;
use super::screens::{FilterPrompt, error_pages, learn, records};
use super::theme::{ColorRole, Theme, ThemeBackgroundRole};
use super::widgets::hints::KeyHintRow;
use super::widgets::{ledger_row, timeline};
use super::{attached, glyphs, header};
use crate::input::KeyCode;
use crate::keymap::key_for_name;
use kafkarium_view::{ClusterView, ViewTimeMode};
use ratatui::buffer::{Buffer, Cell};
use ratatui::layout::Rect;
use ratatui::style::Modifier;

/// Draws everything into `area` of `buffer`.
pub fn draw_console(model: &Model, view: &ClusterView, theme: &Theme, area: Rect, buffer: &mut Buffer) {
    let area = area.intersection(buffer.area);
    let mut pen = Pen { buffer, theme };
    pen.clear(area, ThemeBackgroundRole::Canvas);
    match model.layout_for_view(area, view) {
        None => error_pages::draw_terminal_too_small(&mut pen, area, view.host.can.pause),
        Some(frame) => draw_screen(&mut pen, model, view, frame),
    }
    downgrade_for_terminal(theme, buffer);
}

/// The last pass over a finished buffer: fewer colours, only ASCII.
pub(crate) fn downgrade_for_terminal(theme: &Theme, buffer: &mut Buffer) {
    theme.reduce_colors(buffer);
    if theme.ascii {
        glyphs::replace_non_ascii(buffer);
    }
}

fn draw_screen(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, frame: ScreenLayout) {
    let lesson = view.lesson.as_ref().filter(|_| model.screen == Screen::Learn);
    if let Some(lesson) =
        lesson.filter(|lesson| learn::presenter::is_presented(model, lesson) && model.overlays.is_empty())
    {
        // A cluster that takes no faults offers no keys for them.
        let without_keys = model.is_picture_only.then(|| {
            let mut view = view.clone();
            view.host.can.faults = false;
            view
        });
        return learn::presenter::draw_presenter_mode(
            pen,
            model,
            without_keys.as_ref().unwrap_or(view),
            lesson,
            frame.area,
        );
    }

    if !model.shows_only_lesson_picture() {
        header::draw(pen, model, view, frame);
        match lesson {
            Some(lesson) => learn::draw_headline(pen, lesson, frame),
            None => draw_headline(pen, view, frame),
        }
    }
    if let Some(y) = frame.ledger {
        ledger_row::draw(pen, Rect { y, height: 1, ..frame.area }, view);
        attached::draw_status_row(pen, model, view, frame, y);
    }

    if attached::draw_no_data_page(pen, model, view, frame.body) {
        // The cluster has no data for this screen.
    } else if model.shows_welcome_page() {
        // An empty cluster has no events for a timeline.
        let body = Rect { height: frame.body.height + frame.timeline.height, ..frame.body };
        (model.screen_spec().draw)(pen, model, view, ScreenLayout { body, ..frame });
    } else {
        (model.screen_spec().draw)(pen, model, view, frame);
        // A screen may have drawn below its body.
        pen.clear(frame.timeline, ThemeBackgroundRole::Canvas);
        let is_focused = model.screen == Screen::Cluster && model.cluster.pane == ClusterPane::Timeline;
        timeline::draw(pen, &frame, view, model.cluster.event, is_focused);
    }

    if matches!(view.clock, ViewTimeMode::Rewound { .. }) {
        draw_past_view_marker(pen, frame);
    }
    if let Some(toast) = model.toasts.last() {
        toast.draw(pen, frame.message);
    }
    draw_hints(pen, model, view, frame);
    draw_dialogs(pen, model, view, frame);
}

/// The dialogs above the screen.
fn draw_dialogs(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, frame: ScreenLayout) {
    let top = frame.header + 1;
    let form_beside_records = model.visible_records_screen().and_then(|_| records::form_area(frame));
    for overlay in &model.overlays {
        // A user who produces sees the new record beside the form.
        let is_form = matches!(overlay, Dialog::Form(_));
        if let Some(area) = form_beside_records.filter(|_| is_form) {
            overlay.draw(pen, view, area);
            continue;
        }

        // A form stays open after it has sent something, so the reply has to stay visible.
        let bottom = if is_form { frame.message.y } else { frame.hints };
        let area = Rect { y: top, height: bottom.saturating_sub(top), ..frame.area };
        pen.theme.grey_out(pen.buffer, area);
        overlay.draw(pen, view, area);
    }
    attached::draw_real_cluster_warning(pen, model, view, frame);
}

/// Marks a view of the past at the left edge of everything below the headline.
fn draw_past_view_marker(pen: &mut Pen<'_>, frame: ScreenLayout) {
    let style = pen.theme.bold(ColorRole::Lead);
    for y in frame.body.y..frame.hints {
        // The mark of the selected row stays.
        if pen.buffer.cell((frame.area.x, y)).is_some_and(|cell| cell.symbol() != glyphs::SELECTED) {
            pen.draw_text(frame.area.x, y, 1, glyphs::BAR, style);
        }
    }
}

/// Shows an audience the last key and its meaning.
fn draw_pressed_key(pen: &mut Pen<'_>, pressed: PressedKeyLabel, frame: ScreenLayout) {
    let theme = pen.theme;
    let pieces = [
        styled(format!("   {}   ", pressed.keys), theme.badge_style(ColorRole::Focus)),
        styled(format!("  {}", pressed.help), theme.bold(ColorRole::Text)),
    ];
    pen.draw_styled(frame.area.x + 1, frame.hints, frame.area.width.saturating_sub(2), &pieces);
}

/// The keys of a recording, on every screen: in the past there are no others.
fn draw_playback_hints(pen: &mut Pen<'_>, model: &Model, frame: ScreenLayout) {
    let plays = model.past.is_some_and(|past| past.played_at_ms.is_some());
    let mut keys = vec![
        ("End", "live"),
        ("[ ]", "1 s"),
        (", .", "step"),
        ("{ }", "event"),
        ("Space", if plays { "stop" } else { "play" }),
        ("w", "why?"),
    ];
    keys.extend((frame.width >= WidthBreakpoint::Medium).then_some(("m '", "mark")));
    keys.push(("", "the past is read-only"));
    KeyHintRow::draw_global_keys(pen, frame).draw_keys(pen, &keys);
}

fn headline_color(level: HeadlineSeverity) -> ColorRole {
    match level {
        HeadlineSeverity::Good => ColorRole::Sync,
        HeadlineSeverity::Notice => ColorRole::Lag,
        HeadlineSeverity::Bad => ColorRole::Dead,
        HeadlineSeverity::InProgress => ColorRole::Lead,
        HeadlineSeverity::Unknown => ColorRole::Dim,
    }
}

fn draw_headline(pen: &mut Pen<'_>, view: &ClusterView, frame: ScreenLayout) {
    let theme = pen.theme;
    let y = frame.headline;
    let headline = headline::cluster_headline(view);
    let why_hint = theme.styled_key_hint("w", " why?");
    let end = frame.area.right().saturating_sub(1);
    let x = frame.area.x + u16::from(frame.width != WidthBreakpoint::Narrow);

    let chip = format!(" {} ", headline.chip);
    let at = pen.draw_text(x, y, end.saturating_sub(x), &chip, theme.badge_style(headline_color(headline.level))) + 1;
    // The count of further problems is always shown.
    let more = headline.more_text().map(|more| format!(" {more}")).unwrap_or_default();
    let available = end.saturating_sub(at).saturating_sub(crate::pen::width(&more));

    // On a narrow terminal the sentence comes first and `w why?` only where it leaves room.
    let why_cells = if frame.width == WidthBreakpoint::Narrow { 0 } else { 7 };
    let sentence = headline.longest_fitting(available.saturating_sub(why_cells));
    let pieces: Vec<StyledText<'_>> = sentence
        .iter()
        .map(|(tone, text)| {
            let style = match tone {
                HeadlineTextTone::Plain | HeadlineTextTone::Keys => theme.fg(ColorRole::Text),
                HeadlineTextTone::Strong => theme.bold(ColorRole::Text),
                HeadlineTextTone::Bad => theme.bold(ColorRole::Dead),
                HeadlineTextTone::Waiting => theme.fg(ColorRole::Lag),
            };
            styled(text.as_str(), style)
        })
        .collect();

    let after = pen.draw_styled(at, y, available, &pieces);
    let after = pen.draw_text(after, y, end.saturating_sub(after), &more, theme.bold(ColorRole::Focus));
    pen.draw_styled_right(after + 1, end, y, &why_hint);
}

fn draw_hints(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, frame: ScreenLayout) {
    pen.clear(Rect { y: frame.hints, height: 1, ..frame.area }, ThemeBackgroundRole::Raised);
    if let Some(shown) = model.pressed_key.filter(|_| model.pending_confirm.is_none()) {
        return draw_pressed_key(pen, shown, frame);
    }
    let spec = model.screen_spec();
    match (spec.filter_prompt)(model) {
        Some(filter) => draw_filter_hint(pen, filter, frame),
        None if model.past.is_some() => draw_playback_hints(pen, model, frame),
        None => {
            let frame = draw_lesson_key(pen, model, view, frame);
            (spec.draw_hints)(pen, model, view, frame);
        }
    }
}

/// On the other screens of a lesson, draws the key that returns to it. Returns the layout for the rest of the hint row.
fn draw_lesson_key(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, frame: ScreenLayout) -> ScreenLayout {
    let is_needed = model.screen != Screen::Learn && !model.is_in_page && model.pending_confirm.is_none();
    let Some(lesson) = view.lesson.as_ref().filter(|_| is_needed) else { return frame };
    let label = if lesson.incident.is_some() { " incident" } else { " back to lesson" };
    let hint = pen.theme.styled_key_hint(Screen::Learn.tab_key(), label);
    let x = pen.draw_styled(frame.area.x + 1, frame.hints, frame.area.width, &hint) + 1;
    ScreenLayout { area: Rect { x, width: frame.area.right() - x, ..frame.area }, ..frame }
}

/// The key that the hint row shows at a column: a word in bold, or the first one before a label. It reads the drawn row, so it
/// agrees with every screen.
pub(crate) fn hinted_key_at(model: &Model, frame: ScreenLayout, column: u16) -> Option<KeyCode> {
    let mut buffer = Buffer::empty(frame.area);
    draw_screen(&mut Pen { buffer: &mut buffer, theme: &model.theme }, model, &model.view, frame);
    let cells = Vec::from_iter((frame.area.x..frame.area.right()).map(|x| &buffer[(x, frame.hints)]));

    // A key is recognised by its style.
    let key_color = model.theme.bold(ColorRole::Focus).fg;
    let is_key =
        |cell: &&Cell| cell.modifier.contains(Modifier::BOLD) && key_color.is_none_or(|color| color == cell.fg);
    let text = |cells: &[&Cell]| String::from_iter(cells.iter().map(|cell| cell.symbol()));

    // Within a list such as `h l`, a click on a key means that key, and a click on the label the first one.
    let before = cells.get(..=usize::from(column.checked_sub(frame.area.x)?))?;
    let last = before.iter().rposition(is_key)?;
    let is_on_key = last + 1 == before.len();
    let first = before[..=last]
        .iter()
        .rposition(|cell| !is_key(cell) || is_on_key && cell.symbol() == " ")
        .map_or(0, |index| index + 1);

    // Two blanks end a label.
    if text(&before[last..]).contains("  ") {
        return None;
    }
    match text(&cells[first..]).split_whitespace().next()? {
        "Enter" => Some(KeyCode::Enter),
        name => key_for_name(name),
    }
}

/// The filter while it is typed, with what it finds and what `Esc` does.
fn draw_filter_hint(pen: &mut Pen<'_>, filter: FilterPrompt<'_>, frame: ScreenLayout) {
    let theme = pen.theme;
    let y = frame.hints;
    let end = frame.area.right().saturating_sub(1);
    let at = pen.draw_text(frame.area.x + 1, y, 8, "filter ", theme.fg(ColorRole::Dim));
    let at = pen.draw_text(at, y, 1, "/", theme.bold(ColorRole::Focus));
    let at = overlays::draw_input(pen, at, y, 30.min(end.saturating_sub(at)), filter.input, true);
    let pieces = [
        styled(format!("  {} found   ", format_count(filter.match_count as u64)), theme.fg(ColorRole::Dim)),
        styled("↵", theme.bold(ColorRole::Focus)),
        styled(" keep   ", theme.fg(ColorRole::Dim)),
        styled("Esc", theme.bold(ColorRole::Focus)),
        styled(filter.escape_hint, theme.fg(ColorRole::Dim)),
    ];
    pen.draw_styled(at, y, end.saturating_sub(at), &pieces);
}
