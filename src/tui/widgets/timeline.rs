//! The timeline: events on a time axis, in several rows if there is room. In the past of a live cluster the axis stays,
//! and a playhead moves on it.
//!
//! ```text
//! Timeline ───────────────────────────────────────────── 60 s window  { } event  Space pause
//! Faults            ≈ broker 5 disk +200 ms ───────────────────────── kill −9 broker 2 ✕──┃
//! Control                                 ▼ clicks-1 ISR 2,5 → 2    fenced 2, 3 leaders ⊘◆┃
//! Stalls      ▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▇▇▇▇┃
//! MB/s in     ▃▃▃▂▂▂▃▃▃▃▃▃▂▂▂▂▂▃▃▃▃▃▃▃▃▃▃▃▂▂▂▂▂▂▃▃▃▃▃▃▃▃▃▃▃▃▂▂▂▂▂▂▂▃▃▃▃▃▃▃▃▃▃▃▂▂┃
//!             ⊥ −60 s ────────── ⊥ −40 s ────────── ⊥ −20 s ──────────────────────── now
//! ```
//! Invariants: the symbol of an event is at its time, also if its text does not fit. The newest events get their text
//! first. The cost depends only on the visible events and the width.

use super::mark::{self, TimelineLane};
use super::sparkline;
use crate::glyphs;
use crate::key_binding::{KeyBindingRequirement, pause_key_hint};
use crate::layout::{ScreenLayout, WidthBreakpoint};
use crate::numbers::{format_duration, format_event_time, format_round_duration};
use crate::pen::{Pen, StyledText, styled, styled_width, width};
use crate::theme::ColorRole;
use kafkarium_view::{ClusterView, TimelineEvent, ViewTimeMode};
use ratatui::layout::Rect;
use ratatui::style::Modifier;
use std::ops::Range;

/// The time axis: its columns and their times.
#[derive(Debug, Clone, Copy)]
pub struct TimeAxis {
    /// First column.
    pub x: u16,
    /// Column of the playhead: the first one after the axis.
    pub end: u16,
    now_ms: u64,
    window_ms: u64,
}

impl TimeAxis {
    /// The axis of a timeline in `area`.
    pub fn new(area: Rect, view: &ClusterView) -> TimeAxis {
        let labelled = area.height > 1;
        let x = area.x + if labelled { 12 } else { 7 };
        let end = area.right().saturating_sub(if area.width >= 140 { 10 } else { 6 }).max(x + 1);
        TimeAxis { x, end, now_ms: view.timeline.end_ms.max(view.at_ms), window_ms: view.timeline.window_ms.max(1) }
    }

    fn width(&self) -> u16 {
        self.end - self.x
    }

    /// The last time of a column; `None` right of the axis.
    pub(crate) fn time_at(&self, x: u16) -> Option<u64> {
        let from_right = (self.end - 1).checked_sub(x.max(self.x))?;
        let ago = (u64::from(from_right) * self.window_ms).div_ceil(u64::from(self.width()));
        Some(self.now_ms.saturating_sub(ago))
    }

    /// The column of the playhead: the end, or the time in the past that is shown.
    fn playhead_column(&self, view: &ClusterView) -> u16 {
        if view.at_ms >= self.now_ms { self.end } else { self.column_of(view.at_ms).unwrap_or(self.x) }
    }

    /// The column of a time, if it is visible.
    pub fn column_of(&self, at_ms: u64) -> Option<u16> {
        let ago = self.now_ms.saturating_sub(at_ms);
        let from_right = u128::from(ago) * u128::from(self.width()) / u128::from(self.window_ms);
        (from_right < u128::from(self.width())).then(|| self.end - 1 - from_right as u16)
    }
}

/// Draws the timeline. `cursor` is the selected event.
pub(crate) fn draw(pen: &mut Pen<'_>, frame: &ScreenLayout, view: &ClusterView, cursor: Option<u64>, focused: bool) {
    let area = frame.timeline;
    let axis = TimeAxis::new(area, view);
    let chosen = cursor.and_then(|id| view.timeline.events.iter().find(|event| event.id == id));
    match area.height {
        0 => {}
        1..4 => draw_single_row(pen, area, view, axis, chosen, focused),
        height => {
            draw_title(pen, frame, view, chosen, focused);
            let lanes: &[TimelineLane] = &[TimelineLane::Faults, TimelineLane::Control];
            for (offset, lane) in (1..).zip(lanes) {
                draw_lane(pen, area, area.y + offset, view, axis, *lane, cursor);
            }
            if height >= 6 {
                draw_metrics(pen, area, view, axis);
            }
            draw_axis(pen, area.bottom() - 1, view, axis, area);
            let playhead = pen.theme.bold(clock_color(view));
            for y in area.y + 1..area.bottom() {
                pen.draw_text(axis.playhead_column(view), y, 1, glyphs::BAR, playhead);
            }
        }
    }
}

fn is_live(view: &ClusterView) -> bool {
    matches!(view.clock, ViewTimeMode::Live { .. })
}

fn clock_color(view: &ClusterView) -> ColorRole {
    match view.clock {
        ViewTimeMode::Live { .. } => ColorRole::Sync,
        ViewTimeMode::Rewound { .. } if view.host.can.recall => ColorRole::Lead,
        ViewTimeMode::Paused { .. } | ViewTimeMode::Rewound { .. } => ColorRole::Lag,
    }
}

fn clock_label(view: &ClusterView) -> &'static str {
    match view.clock {
        ViewTimeMode::Live { .. } => "now",
        ViewTimeMode::Paused { .. } => "held",
        ViewTimeMode::Rewound { .. } => "past",
    }
}

fn draw_title(
    pen: &mut Pen<'_>,
    frame: &ScreenLayout,
    view: &ClusterView,
    chosen: Option<&TimelineEvent>,
    focused: bool,
) {
    let theme = pen.theme;
    let area = frame.timeline;
    let name = theme.bold(if focused { ColorRole::Focus } else { ColorRole::Text });
    let mut left = vec![styled(" ", name), styled("Timeline", name)];
    if let Some(event) = chosen {
        left.extend(describe_event(pen, view, event));
    }
    if view.timeline.dropped > 0 {
        left.push(styled(format!("  {} facts not shown", view.timeline.dropped), theme.fg(ColorRole::Lag)));
    }
    let mut details =
        vec![styled(format!("{} window", format_round_duration(view.timeline.window_ms)), theme.fg(ColorRole::Dim))];
    let recalled = view.host.can.recall && matches!(view.clock, ViewTimeMode::Rewound { .. });
    let space = if recalled { "play" } else { pause_key_hint(view) };
    let keys = [
        ("{ }", "event", KeyBindingRequirement::Nothing, true),
        ("Space", space, KeyBindingRequirement::Pause, true),
        ("- =", "speed", KeyBindingRequirement::Slow, !recalled),
        ("End", "live", KeyBindingRequirement::Nothing, chosen.is_some() || !is_live(view)),
    ];
    for (key, word, need, means_something) in keys {
        if need.is_available(&view.host) && means_something {
            details.extend(theme.styled_key_hint(format!("  {key}"), format!(" {word}")));
        }
    }
    if styled_width(&left) + styled_width(&details) + 4 > area.width {
        details.truncate(1);
    }
    let end = area.right().saturating_sub(u16::from(frame.width >= WidthBreakpoint::Medium));
    pen.draw_titled_rule(area.x, end, area.y, &left, &details);
}

/// The selected event, as a sentence with its time.
pub(crate) fn describe_event(pen: &Pen<'_>, view: &ClusterView, event: &TimelineEvent) -> Vec<StyledText<'static>> {
    let theme = pen.theme;
    let mark = mark::event_indicator(event.kind);
    let moment = format_event_time(view, event);
    let distance = match view.at_ms.checked_sub(event.at_ms) {
        Some(ago) => format!("  {} ago", format_duration(ago)),
        None => format!("  {} later", format_duration(event.at_ms - view.at_ms)),
    };
    vec![
        styled(format!("  {moment} "), theme.fg(ColorRole::Dim)),
        styled(format!("{} ", mark.glyph), theme.bold(mark.role)),
        styled(event.text.clone(), theme.fg(ColorRole::Text)),
        styled(distance, theme.fg(ColorRole::Dim)),
    ]
}

/// One lane: symbols at their times, texts if there is room, and lines for events that last.
fn draw_lane(
    pen: &mut Pen<'_>,
    area: Rect,
    y: u16,
    view: &ClusterView,
    axis: TimeAxis,
    lane: TimelineLane,
    cursor: Option<u64>,
) {
    let theme = pen.theme;
    let label = match lane {
        TimelineLane::Faults => "Faults",
        TimelineLane::Control => "Control",
    };
    pen.draw_text(area.x + 1, y, 10, label, theme.fg(ColorRole::Dim));
    let mut taken = vec![false; usize::from(axis.width())];
    let playhead = axis.playhead_column(view);
    if let Some(cell) = taken.get_mut(usize::from(playhead - axis.x)) {
        *cell = true;
    }
    let mut events: Vec<(&TimelineEvent, u16)> = view
        .timeline
        .events
        .iter()
        .filter(|event| mark::timeline_lane(event.kind) == lane)
        .filter_map(|event| match axis.column_of(event.at_ms) {
            Some(column) => Some((event, column)),
            None => event.ongoing.then_some((event, axis.x)),
        })
        .collect();
    // Of events at the same time, the most important one has the cell and the text.
    events.sort_by_key(|(event, _)| (cursor == Some(event.id), mark::event_priority(event.kind), event.at_ms));
    for (event, column) in events.iter().rev() {
        let index = usize::from(column - axis.x);
        if taken[index] {
            continue;
        }
        taken[index] = true;
        let mark = mark::event_indicator(event.kind);
        let is_later = event.at_ms > view.at_ms;
        let mut style = if is_later { theme.fg(ColorRole::Faint) } else { theme.bold(mark.role) };
        if cursor == Some(event.id) {
            style = style.add_modifier(Modifier::REVERSED);
        }
        pen.draw_text(*column, y, 1, mark.glyph, style);
    }
    // Symbols with at most one cell between them are a group.
    let joins = |index: usize| taken[index] || (index > 0 && taken[index - 1] && taken.get(index + 1) == Some(&true));
    let mut unlabelled: Vec<bool> = (0..taken.len()).map(joins).collect();
    for (event, column) in events.iter().rev() {
        let index = usize::from(column - axis.x);
        if unlabelled[index] {
            let from = unlabelled[..index].iter().rposition(|glyph| !glyph).map_or(0, |before| before + 1);
            let to =
                unlabelled[index..].iter().position(|glyph| !glyph).map_or(unlabelled.len(), |after| index + after);
            unlabelled[from..to].fill(false);
            draw_event_text(pen, y, axis, &mut taken, event, from..to, event.at_ms > view.at_ms);
        }
    }
    draw_event_durations(pen, y, axis, &mut taken, &events);
}

/// Draws a line from each event to its end, in the cells that are not taken.
fn draw_event_durations(
    pen: &mut Pen<'_>,
    y: u16,
    axis: TimeAxis,
    taken: &mut [bool],
    events: &[(&TimelineEvent, u16)],
) {
    let theme = pen.theme;
    for (event, column) in events.iter().rev() {
        let until = match event.until_ms {
            Some(until) => axis.column_of(until).unwrap_or(axis.x),
            None if event.ongoing => axis.end,
            None => continue,
        };
        let style = theme.fg(mark::event_indicator(event.kind).role.dimmed());
        for x in column + 1..until {
            let index = usize::from(x - axis.x);
            if !taken[index] {
                taken[index] = true;
                pen.draw_text(x, y, 1, "─", style);
            }
        }
    }
}

/// Writes an event's text left or right of its group of symbols, if it fits between the others.
fn draw_event_text(
    pen: &mut Pen<'_>,
    y: u16,
    axis: TimeAxis,
    taken: &mut [bool],
    event: &TimelineEvent,
    glyphs: Range<usize>,
    is_later: bool,
) {
    let theme = pen.theme;
    let mark = mark::event_indicator(event.kind);
    let style = match mark.role {
        _ if is_later => theme.fg(ColorRole::Faint),
        ColorRole::Dead if event.ongoing => theme.bold(ColorRole::Dead),
        _ => theme.fg(ColorRole::Dim),
    };
    let free = |from: usize, to: usize| to <= taken.len() && from < to && taken[from..to].iter().all(|taken| !taken);
    // The text, or else only the kind of the event.
    let place = [event.text.as_str(), mark.label].into_iter().find_map(|text| {
        let cells = usize::from(width(text));
        let right = (glyphs.end + 1, glyphs.end + 1 + cells);
        let left = (glyphs.start.saturating_sub(cells + 1), glyphs.start.saturating_sub(1));
        let left_fits = glyphs.start > cells && free(left.0, left.1 + 1);
        let right_fits = free(glyphs.end, right.1 + 1);
        // The text of a lasting event starts at its symbol, others end there.
        let place = match (left_fits, right_fits) {
            (_, true) if event.ongoing && glyphs.start < taken.len() / 2 => right,
            (true, _) => left,
            (false, true) => right,
            (false, false) => return None,
        };
        Some((text, place))
    });
    let Some((text, (from, to))) = place else { return };
    pen.draw_text(axis.x + from as u16, y, width(text), text, style);
    let from = from.saturating_sub(1);
    let to = (to + 1).min(taken.len());
    taken[from..to].fill(true);
}

fn draw_metrics(pen: &mut Pen<'_>, area: Rect, view: &ClusterView, axis: TimeAxis) {
    let theme = pen.theme;
    let stalls_y = area.y + 3;
    let bytes_y = area.y + 4;
    pen.draw_text(area.x + 1, stalls_y, 10, "Stalls", theme.fg(ColorRole::Dim));
    let stalls: Vec<u64> = view.timeline.stalls.iter().map(|&count| u64::from(count)).collect();
    let most = stalls.iter().copied().max().unwrap_or(0);
    let style = |value: u64| match value {
        0 => theme.fg(ColorRole::Line),
        _ if most > 2 && value * 2 > most => theme.fg(ColorRole::Dead),
        _ => theme.fg(ColorRole::LagLow),
    };
    sparkline::draw_resampled(pen, axis.x, stalls_y, axis.width(), &stalls, |value| Some(style(value)));
    let unit = if view.host.attached.is_some() { "records/s" } else { "MB/s in" };
    pen.draw_text(area.x + 1, bytes_y, 10, unit, theme.fg(ColorRole::Dim));
    let style = theme.fg(ColorRole::SyncLow);
    sparkline::draw_resampled(pen, axis.x, bytes_y, axis.width(), &view.timeline.bytes_in, |_| Some(style));
}

fn draw_axis(pen: &mut Pen<'_>, y: u16, view: &ClusterView, axis: TimeAxis, area: Rect) {
    let theme = pen.theme;
    let line = theme.fg(ColorRole::Line);
    pen.draw_repeated_glyph(axis.x, y, axis.width(), "─", line);
    let ticks = if axis.width() >= 90 { 6 } else { 3 };
    for tick in (1..=ticks).rev() {
        let ago = axis.window_ms * tick / ticks;
        let x = axis.end - (u64::from(axis.width()) * tick / ticks) as u16;
        let text = format!("⊥ −{} ", format_round_duration(ago));
        pen.draw_text(x, y, axis.end.saturating_sub(x), &text, theme.fg(ColorRole::Faint));
    }
    let chip = theme.badge_style(clock_color(view));
    let word = format!(" {} ", clock_label(view));
    pen.draw_text(axis.end + 1, y, area.right().saturating_sub(axis.end + 1), &word, chip);
}

/// All lanes in one row.
fn draw_single_row(
    pen: &mut Pen<'_>,
    area: Rect,
    view: &ClusterView,
    axis: TimeAxis,
    chosen: Option<&TimelineEvent>,
    focused: bool,
) {
    let theme = pen.theme;
    let y = area.y;
    let chip = theme.badge_style(clock_color(view));
    if let Some(event) = chosen {
        let pieces = describe_event(pen, view, event);
        pen.draw_styled(area.x, y, axis.end.saturating_sub(area.x), &pieces);
    } else {
        let label = theme.fg(if focused { ColorRole::Focus } else { ColorRole::Faint });
        pen.draw_text(area.x + 1, y, 6, &format!("−{}", format_round_duration(axis.window_ms)), label);
        pen.draw_repeated_glyph(axis.x, y, axis.width(), "─", theme.fg(ColorRole::Line));
        // Of events at the same time, the most important one has the cell.
        let mut events: Vec<&TimelineEvent> = view.timeline.events.iter().collect();
        events.sort_by_key(|event| mark::event_priority(event.kind));
        for event in events {
            if let Some(column) = axis.column_of(event.at_ms) {
                let mark = mark::event_indicator(event.kind);
                pen.draw_text(column, y, 1, mark.glyph, theme.bold(mark.role));
            }
        }
    }
    let head = theme.bold(clock_color(view));
    if chosen.is_none() && axis.playhead_column(view) < axis.end {
        pen.draw_text(axis.playhead_column(view), y, 1, glyphs::BAR, head);
    }
    let x = pen.draw_text(axis.end, y, 1, glyphs::BAR, head);
    let word = clock_label(view);
    let word = if area.right().saturating_sub(x) >= 5 { format!(" {word} ") } else { word.to_string() };
    pen.draw_text(x, y, area.right().saturating_sub(x), &word, chip);
}
