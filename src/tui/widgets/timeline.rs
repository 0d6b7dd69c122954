//! The timeline: the last events in words, below a title with a time axis that has a tick for each,
//! and a cross for a fault. In the past of a live cluster the axis stays, and a playhead moves on
//! it.
//!
//! ```text
//! Timeline ─ A all  { } event  Space pause ─ −60 s ───────────────✕┴─┃ now
//! 12:04:29.1  kill −9 broker 2
//! 12:04:29.7  the controller fenced broker 2
//! ```
//! Invariant: the cost depends only on the visible events and the width.
//!
//! Not here: the lines of the events (`event_list`).

use super::event_list::{self, EventLine};
use super::sparkline;
use crate::glyphs;
use crate::key_binding::{KeyBindingRequirement, pause_key_hint};
use crate::layout::{ScreenLayout, WidthBreakpoint};
use crate::numbers::{format_bytes, format_count, format_round_duration, pluralize};
use crate::pen::{Pen, longest_fitting, styled, styled_width, width};
use crate::screens::events::OPEN_KEY;
use crate::theme::ColorRole;
use kafkarium_view::{ClusterView, TimeColumns, ViewTimeMode};
use ratatui::layout::Rect;

/// From this height on, the timeline has the histories of stalls and of writes.
pub(crate) const HISTORIES_FROM_ROWS: u16 = 7;
const HISTORY_ROWS: u16 = 2;
/// The share of the width at the left of the axis, for the title and the texts beside charts, and
/// its limit in cells.
const TEXT_PERCENT: u32 = 55;
const TEXT_CELLS_MAX: u32 = 76;
/// The cells at the right of the axis, for the playhead and the word beside it.
const PLAYHEAD_CELLS: u16 = 7;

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
    /// The axis of a timeline in `area`. All areas with the same columns have the same axis.
    pub fn new(area: Rect, view: &ClusterView) -> TimeAxis {
        let x = area.x + (u32::from(area.width) * TEXT_PERCENT / 100).min(TEXT_CELLS_MAX) as u16;
        let end = area.right().saturating_sub(PLAYHEAD_CELLS).max(x + 1);
        TimeAxis {
            x,
            end,
            now_ms: view.timeline.end_ms.max(view.at_ms),
            window_ms: view.timeline.window_ms.max(1),
        }
    }

    pub(crate) fn width(&self) -> u16 {
        self.end - self.x
    }

    /// The times of its columns.
    pub(crate) fn columns(&self) -> TimeColumns {
        TimeColumns::new(self.now_ms, self.window_ms, self.width().into())
    }

    /// The last time of a column; `None` right of the axis.
    pub(crate) fn time_at(&self, x: u16) -> Option<u64> {
        (x < self.end).then(|| self.columns().time_of(x.saturating_sub(self.x).into()).end)
    }

    /// The column of the playhead: the end, or the time in the past that is shown.
    pub(crate) fn playhead_column(&self, view: &ClusterView) -> u16 {
        if view.at_ms >= self.now_ms {
            self.end
        } else {
            self.column_of(view.at_ms).unwrap_or(self.x)
        }
    }

    /// The column of a time, if it is visible.
    pub fn column_of(&self, at_ms: u64) -> Option<u16> {
        Some(self.x + self.columns().index_of(at_ms)? as u16)
    }
}

/// The rows of the timeline.
#[derive(Debug, Clone, Copy)]
pub(crate) struct TimelineArea {
    pub whole: Rect,
    /// Below the axis; without height if there is no room for them.
    histories: Rect,
    pub events: Rect,
}

impl TimelineArea {
    /// The rows that a frame has for it, and the `spare_rows` above them, which only events use.
    pub(crate) fn new(frame: ScreenLayout, spare_rows: u16) -> TimelineArea {
        let own = frame.timeline;
        let whole = Rect { y: own.y - spare_rows, height: own.height + spare_rows, ..own };
        let history_rows = if own.height >= HISTORIES_FROM_ROWS { HISTORY_ROWS } else { 0 };
        let histories = Rect { y: whole.y + 1, height: history_rows, ..whole };
        let event_rows = whole.height.saturating_sub(1 + history_rows);
        let events = Rect { y: histories.bottom(), height: event_rows, ..whole };
        TimelineArea { whole, histories, events }
    }
}

/// Draws the timeline. `selected` is the id of the selected event.
pub(crate) fn draw(
    pen: &mut Pen<'_>,
    frame: &ScreenLayout,
    TimelineArea { whole: area, histories, events }: TimelineArea,
    view: &ClusterView,
    selected: Option<u64>,
    is_focused: bool,
) {
    if area.is_empty() {
        return;
    }
    let axis = TimeAxis::new(area, view);
    let axis_row = Rect { height: 1, ..area };

    event_list::draw(pen, events, view, selected);
    if !histories.is_empty() {
        draw_histories(pen, histories, view, axis);
    }

    // With a single row, the selected event takes the place of the axis.
    match view.timeline.events.iter().find(|event| Some(event.id) == selected && events.is_empty())
    {
        Some(event) => {
            let cells = axis.end - area.x - 1;
            pen.draw_styled(
                area.x + 1,
                axis_row.y,
                cells,
                &EventLine::of(event).pieces(pen.theme, view, cells, true),
            );
        }
        None => {
            let title_end = draw_axis(pen, axis_row, view, axis, is_focused);
            let frame = ScreenLayout { timeline: area, ..*frame };
            draw_title(pen, &frame, title_end, view, selected.is_some(), is_focused);
        }
    }
    let x = pen.draw_text(axis.end, axis_row.y, 1, glyphs::BAR, pen.theme.bold(clock_color(view)));
    let cells = area.right().saturating_sub(x);
    pen.draw_text(
        x,
        axis_row.y,
        cells,
        &format!(" {} ", clock_label(view)),
        pen.theme.badge_style(clock_color(view)),
    );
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

/// Draws the title up to the column `end`, with the keys for time that work now.
fn draw_title(
    pen: &mut Pen<'_>,
    frame: &ScreenLayout,
    end: u16,
    view: &ClusterView,
    has_selection: bool,
    is_focused: bool,
) {
    let theme = pen.theme;
    let area = frame.timeline;
    let mut title = vec![styled(
        " Timeline",
        theme.bold(if is_focused { ColorRole::Focus } else { ColorRole::Text }),
    )];
    if view.timeline.dropped > 0 {
        let dropped = pluralize(view.timeline.dropped.into(), "older event");
        let long = format!("  without {dropped}");
        let short = format!("  {} omitted", format_count(view.timeline.dropped.into()));
        let cells = end.saturating_sub(area.x + styled_width(&title));
        title.push(styled(
            longest_fitting(&[&long, &short], cells).to_owned(),
            theme.fg(ColorRole::Lag),
        ));
    }

    let is_recalled = view.host.can.recall && matches!(view.clock, ViewTimeMode::Rewound { .. });
    let space = if is_recalled { "play" } else { pause_key_hint(view) };
    let keys = [
        (OPEN_KEY, "all", KeyBindingRequirement::Nothing, view.event_list.is_none()),
        ("{ }", "event", KeyBindingRequirement::Nothing, true),
        ("Space", space, KeyBindingRequirement::Pause, true),
        ("- =", "speed", KeyBindingRequirement::Slow, !is_recalled),
        ("End", "live", KeyBindingRequirement::Nothing, has_selection || !is_live(view)),
    ];
    let works = keys.into_iter().filter(|(.., requirement, has_effect)| {
        requirement.is_available(&view.host) && *has_effect
    });
    let mut keys: Vec<_> = works.map(|(key, label, ..)| (key, label)).collect();

    // A timeline of one row belongs to a screen with keys of its own.
    if frame.width == WidthBreakpoint::Narrow || area.height == 1 {
        keys.retain(|(key, _)| *key == OPEN_KEY);
    }
    let start = area.x + styled_width(&title) + 3;
    while !keys.is_empty() && start + pen.keys_width(&keys) >= end {
        keys.pop();
    }

    let rule_end =
        if keys.is_empty() { end } else { pen.draw_keys_right(start, end - 1, area.y, &keys) - 1 };
    pen.draw_titled_rule(area.x, rule_end, area.y, &title, &[]);
}

/// The partitions that were stalled or had no leader, and the rate of writes, each with the value
/// of its highest bar.
fn draw_histories(pen: &mut Pen<'_>, area: Rect, view: &ClusterView, axis: TimeAxis) {
    let theme = pen.theme;
    let stalls: Vec<u64> = view.timeline.stalls.iter().map(|&count| u64::from(count)).collect();
    let writes = &view.timeline.bytes_in;
    let highest = |samples: &[u64]| samples.iter().copied().max().unwrap_or(0);
    let highest_rate = match view.host.attached {
        Some(_) => format!("{} rec/s", format_count(highest(writes))),
        None => format!("{}/s", format_bytes(highest(writes))),
    };

    let histories = [
        (format!("stalled, up to {}", format_count(highest(&stalls))), &stalls, ColorRole::Lag),
        (format!("in, up to {highest_rate}"), writes, ColorRole::SyncLow),
    ];
    for ((label, samples, role), y) in histories.into_iter().zip(area.y..) {
        pen.draw_text_right(area.x, axis.x - 1, y, &label, theme.fg(ColorRole::Dim));
        let top = highest(samples).max(1);
        for (x, value) in (axis.x..axis.end).rev().zip(samples.iter().rev()) {
            let style = theme.fg(if *value == 0 { ColorRole::Line } else { role });
            pen.draw_repeated_glyph(x, y, 1, sparkline::bar_glyph(*value, top), style);
        }
    }
}

/// Draws the length of the axis, its line with a mark for each event, and the playhead. Returns the
/// first column of all that.
pub(crate) fn draw_axis(
    pen: &mut Pen<'_>,
    row: Rect,
    view: &ClusterView,
    axis: TimeAxis,
    is_focused: bool,
) -> u16 {
    let theme = pen.theme;
    let label = format!(" −{} ", format_round_duration(axis.window_ms));
    let label_style = theme.fg(if is_focused { ColorRole::Focus } else { ColorRole::Faint });
    pen.draw_repeated_glyph(axis.x, row.y, axis.width(), "─", theme.fg(ColorRole::Line));
    let events = view.timeline.events.iter().filter(|event| !event_list::is_past_stall(event));
    for column in events.filter_map(|event| axis.column_of(event.at_ms)) {
        pen.draw_text(column, row.y, 1, "┴", theme.fg(ColorRole::Dim));
    }
    let faults = view.timeline.events.iter().filter(|event| event_list::is_fault(event));
    for column in faults.filter_map(|event| axis.column_of(event.at_ms)) {
        pen.draw_text(column, row.y, 1, glyphs::DEAD, theme.bold(ColorRole::Dead));
    }
    pen.draw_text_right(row.x, axis.x, row.y, &label, label_style);
    pen.draw_text(axis.playhead_column(view), row.y, 1, glyphs::BAR, theme.bold(clock_color(view)));
    axis.x.saturating_sub(width(&label))
}
