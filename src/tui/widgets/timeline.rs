//! The timeline: events on a time axis, in several rows if there is room. In the past of a live cluster the axis stays,
//! and a playhead moves on it.
//!
//! ```text
//! Timeline ───────────────────────────────────────────── 60 s window  { } event  Space pause
//! Faults            ≈ broker 5 disk +200 ms ───────────────────────── kill −9 broker 2 ✕──┃
//! Control                                 ▼ clicks-1 ISR 2,5 → 2    fenced 2, 3 leaders ⊘◆┃
//! HW stalls   ▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂▇▇▇▇┃
//! MB/s in     ▃▃▃▂▂▂▃▃▃▃▃▃▂▂▂▂▂▃▃▃▃▃▃▃▃▃▃▃▂▂▂▂▂▂▃▃▃▃▃▃▃▃▃▃▃▃▂▂▂▂▂▂▂▃▃▃▃▃▃▃▃▃▃▃▂▂┃
//!             ⊥ −60 s ────────── ⊥ −40 s ────────── ⊥ −20 s ──────────────────────── now
//! ```
//! Invariants: the symbol of an event is at its time, also if its text does not fit. The newest events get their text
//! first. The cost depends only on the visible events and the width.

use super::mark::{self, Lane};
use super::{hints, spark};
use crate::common::picture::view::{ClockMode, ClusterView, TimelineEvent};
use crate::sorted::Sorting;
use crate::tui::keymap::Need;
use crate::tui::layout::{Frame, Width};
use crate::tui::numbers::{happened, round_span, span_ms};
use crate::tui::pen::{Pen, Piece, piece, pieces_width, width};
use crate::tui::{glyphs, theme::Role};
use ratatui::layout::Rect;
use ratatui::style::Modifier;
use std::ops::Range;

/// The time axis: its columns and their times.
#[derive(Debug, Clone, Copy)]
pub struct Axis {
    /// First column.
    pub x: u16,
    /// Column of the playhead: the first one after the axis.
    pub end: u16,
    now_ms: u64,
    window_ms: u64,
}

impl Axis {
    /// The axis of a timeline in `area`.
    pub fn of(area: Rect, view: &ClusterView) -> Axis {
        let labelled = area.height > 1;
        let x = area.x + if labelled { 12 } else { 7 };
        let end = area.right().saturating_sub(if area.width >= 140 { 10 } else { 6 }).max(x + 1);
        Axis { x, end, now_ms: view.timeline.end_ms.max(view.at_ms), window_ms: view.timeline.window_ms.max(1) }
    }

    fn cells(&self) -> u16 {
        self.end - self.x
    }

    /// The last time of a column; `None` right of the axis.
    pub fn moment(&self, x: u16) -> Option<u64> {
        let from_right = (self.end - 1).checked_sub(x.max(self.x))?;
        let ago = (u64::from(from_right) * self.window_ms).div_ceil(u64::from(self.cells()));
        Some(self.now_ms.saturating_sub(ago))
    }

    /// The column of the playhead: the end, or the time in the past that is shown.
    fn playhead(&self, view: &ClusterView) -> u16 {
        if view.at_ms >= self.now_ms { self.end } else { self.column(view.at_ms).unwrap_or(self.x) }
    }

    /// The column of a time, if it is visible.
    pub fn column(&self, at_ms: u64) -> Option<u16> {
        let ago = self.now_ms.saturating_sub(at_ms);
        let from_right = u128::from(ago) * u128::from(self.cells()) / u128::from(self.window_ms);
        (from_right < u128::from(self.cells())).then(|| self.end - 1 - from_right as u16)
    }
}

/// Draws the timeline. `cursor` is the selected event.
pub fn draw(pen: &mut Pen<'_>, frame: &Frame, view: &ClusterView, cursor: Option<u64>, focused: bool) {
    let area = frame.timeline;
    let axis = Axis::of(area, view);
    let chosen = cursor.and_then(|id| view.timeline.events.iter().find(|event| event.id == id));
    match area.height {
        0 => {}
        1..4 => single(pen, area, view, axis, chosen, focused),
        height => {
            title(pen, frame, view, chosen, focused);
            let lanes: &[Lane] = &[Lane::Faults, Lane::Control];
            for (offset, lane) in (1..).zip(lanes) {
                lane_row(pen, area, area.y + offset, view, axis, *lane, cursor);
            }
            if height >= 6 {
                strips(pen, area, view, axis);
            }
            axis_row(pen, area.bottom() - 1, view, axis, area);
            let playhead = pen.theme.bold(clock_role(view));
            for y in area.y + 1..area.bottom() {
                pen.text(axis.playhead(view), y, 1, glyphs::BAR, playhead);
            }
        }
    }
}

fn live(view: &ClusterView) -> bool {
    matches!(view.clock, ClockMode::Live { .. })
}

fn clock_role(view: &ClusterView) -> Role {
    match view.clock {
        ClockMode::Live { .. } => Role::Sync,
        ClockMode::Rewound { .. } if view.host.can.recall => Role::Lead,
        ClockMode::Paused { .. } | ClockMode::Rewound { .. } => Role::Lag,
    }
}

fn now_word(view: &ClusterView) -> &'static str {
    match view.clock {
        ClockMode::Live { .. } => "now",
        ClockMode::Paused { .. } => "held",
        ClockMode::Rewound { .. } => "past",
    }
}

fn title(pen: &mut Pen<'_>, frame: &Frame, view: &ClusterView, chosen: Option<&TimelineEvent>, focused: bool) {
    let theme = pen.theme;
    let area = frame.timeline;
    let name = theme.bold(if focused { Role::Focus } else { Role::Text });
    let mut left = vec![piece(" ", name), piece("Timeline", name)];
    if let Some(event) = chosen {
        left.extend(sentence(pen, view, event));
    }
    if view.timeline.dropped > 0 {
        left.push(piece(format!("  {} facts not shown", view.timeline.dropped), theme.fg(Role::Lag)));
    }
    let mut facts = vec![piece(format!("{} window", round_span(view.timeline.window_ms)), theme.fg(Role::Dim))];
    let recalled = view.host.can.recall && matches!(view.clock, ClockMode::Rewound { .. });
    let space = if recalled { "play" } else { hints::space(view) };
    let keys = [
        ("{ }", "event", Need::Nothing, true),
        ("Space", space, Need::Pause, true),
        ("- =", "speed", Need::Slow, !recalled),
        ("End", "live", Need::Nothing, chosen.is_some() || !live(view)),
    ];
    for (key, word, need, means_something) in keys {
        if need.met(&view.host) && means_something {
            facts.push(piece(format!("  {key}"), theme.bold(Role::Focus)));
            facts.push(piece(format!(" {word}"), theme.fg(Role::Dim)));
        }
    }
    if pieces_width(&left) + pieces_width(&facts) + 4 > area.width {
        facts.truncate(1);
    }
    let end = area.right().saturating_sub(u16::from(frame.width >= Width::Medium));
    pen.rule(area.x, end, area.y, &left, &facts);
}

/// The selected event, as a sentence with its time.
pub fn sentence(pen: &Pen<'_>, view: &ClusterView, event: &TimelineEvent) -> Vec<Piece<'static>> {
    let theme = pen.theme;
    let mark = mark::event(event.kind);
    let moment = happened(view, event);
    let distance = match view.at_ms.checked_sub(event.at_ms) {
        Some(ago) => format!("  {} ago", span_ms(ago)),
        None => format!("  {} later", span_ms(event.at_ms - view.at_ms)),
    };
    vec![
        piece(format!("  {moment} "), theme.fg(Role::Dim)),
        piece(format!("{} ", mark.glyph), theme.bold(mark.role)),
        piece(event.text.clone(), theme.fg(Role::Text)),
        piece(distance, theme.fg(Role::Dim)),
    ]
}

/// One lane: symbols at their times, texts if there is room, and lines for events that last.
fn lane_row(pen: &mut Pen<'_>, area: Rect, y: u16, view: &ClusterView, axis: Axis, lane: Lane, cursor: Option<u64>) {
    let theme = pen.theme;
    let label = match lane {
        Lane::Faults => "Faults",
        Lane::Control => "Control",
    };
    pen.text(area.x + 1, y, 10, label, theme.fg(Role::Dim));
    let mut taken = vec![false; usize::from(axis.cells())];
    let playhead = axis.playhead(view);
    if let Some(cell) = taken.get_mut(usize::from(playhead - axis.x)) {
        *cell = true;
    }
    let mut events: Vec<(&TimelineEvent, u16)> = view
        .timeline
        .events
        .iter()
        .filter(|event| mark::lane(event.kind) == lane)
        .filter_map(|event| match axis.column(event.at_ms) {
            Some(column) => Some((event, column)),
            None => event.ongoing.then_some((event, axis.x)),
        })
        .collect();
    // Of events at the same time, the most important one has the cell and the text.
    events.order_by_key(|(event, _)| (cursor == Some(event.id), mark::weight(event.kind), event.at_ms));
    for (event, column) in events.iter().rev() {
        let place = usize::from(column - axis.x);
        if taken[place] {
            continue;
        }
        taken[place] = true;
        let mark = mark::event(event.kind);
        let is_later = event.at_ms > view.at_ms;
        let mut style = if is_later { theme.fg(Role::Faint) } else { theme.bold(mark.role) };
        if cursor == Some(event.id) {
            style = style.add_modifier(Modifier::REVERSED);
        }
        pen.text(*column, y, 1, mark.glyph, style);
    }
    // Symbols with at most one cell between them are a group.
    let joins = |place: usize| taken[place] || (place > 0 && taken[place - 1] && taken.get(place + 1) == Some(&true));
    let mut untold: Vec<bool> = (0..taken.len()).map(joins).collect();
    for (event, column) in events.iter().rev() {
        let place = usize::from(column - axis.x);
        if untold[place] {
            let from = untold[..place].iter().rposition(|glyph| !glyph).map_or(0, |before| before + 1);
            let to = untold[place..].iter().position(|glyph| !glyph).map_or(untold.len(), |after| place + after);
            untold[from..to].fill(false);
            place_text(pen, y, axis, &mut taken, event, from..to, event.at_ms > view.at_ms);
        }
    }
    for (event, column) in events.iter().rev() {
        let until = match event.until_ms {
            Some(until) => axis.column(until).unwrap_or(axis.x),
            None if event.ongoing => axis.end,
            None => continue,
        };
        let style = theme.fg(mark::event(event.kind).role.low());
        for x in column + 1..until {
            let place = usize::from(x - axis.x);
            if !taken[place] {
                taken[place] = true;
                pen.text(x, y, 1, "─", style);
            }
        }
    }
}

/// Writes an event's text left or right of its group of symbols, if it fits between the others.
fn place_text(
    pen: &mut Pen<'_>,
    y: u16,
    axis: Axis,
    taken: &mut [bool],
    event: &TimelineEvent,
    glyphs: Range<usize>,
    is_later: bool,
) {
    let theme = pen.theme;
    let mark = mark::event(event.kind);
    let style = match mark.role {
        _ if is_later => theme.fg(Role::Faint),
        Role::Dead if event.ongoing => theme.bold(Role::Dead),
        _ => theme.fg(Role::Dim),
    };
    let free = |from: usize, to: usize| to <= taken.len() && from < to && taken[from..to].iter().all(|taken| !taken);
    // The text, or else only the kind of the event.
    let place = [event.text.as_str(), mark.word].into_iter().find_map(|text| {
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
    pen.text(axis.x + from as u16, y, width(text), text, style);
    let (from, to) = (from.saturating_sub(1), (to + 1).min(taken.len()));
    taken[from..to].fill(true);
}

fn strips(pen: &mut Pen<'_>, area: Rect, view: &ClusterView, axis: Axis) {
    let theme = pen.theme;
    let (stalls_y, bytes_y) = (area.y + 3, area.y + 4);
    pen.text(area.x + 1, stalls_y, 10, "HW stalls", theme.fg(Role::Dim));
    let stalls: Vec<u64> = view.timeline.stalls.iter().map(|&count| u64::from(count)).collect();
    let most = stalls.iter().copied().max().unwrap_or(0);
    let style = |value: u64| match value {
        0 => theme.fg(Role::Line),
        _ if most > 2 && value * 2 > most => theme.fg(Role::Dead),
        _ => theme.fg(Role::LagLow),
    };
    spark::strip(pen, axis.x, stalls_y, axis.cells(), &stalls, |value| Some(style(value)));
    let unit = if view.host.attached.is_some() { "records/s" } else { "MB/s in" };
    pen.text(area.x + 1, bytes_y, 10, unit, theme.fg(Role::Dim));
    let style = theme.fg(Role::SyncLow);
    spark::strip(pen, axis.x, bytes_y, axis.cells(), &view.timeline.bytes_in, |_| Some(style));
}

fn axis_row(pen: &mut Pen<'_>, y: u16, view: &ClusterView, axis: Axis, area: Rect) {
    let theme = pen.theme;
    let line = theme.fg(Role::Line);
    pen.repeat(axis.x, y, axis.cells(), "─", line);
    let ticks = if axis.cells() >= 90 { 6 } else { 3 };
    for tick in (1..=ticks).rev() {
        let ago = axis.window_ms * tick / ticks;
        let x = axis.end - (u64::from(axis.cells()) * tick / ticks) as u16;
        let text = format!("⊥ −{} ", round_span(ago));
        pen.text(x, y, axis.end.saturating_sub(x), &text, theme.fg(Role::Faint));
    }
    let chip = theme.chip(clock_role(view));
    let word = format!(" {} ", now_word(view));
    pen.text(axis.end + 1, y, area.right().saturating_sub(axis.end + 1), &word, chip);
}

/// All lanes in one row.
fn single(
    pen: &mut Pen<'_>,
    area: Rect,
    view: &ClusterView,
    axis: Axis,
    chosen: Option<&TimelineEvent>,
    focused: bool,
) {
    let theme = pen.theme;
    let y = area.y;
    let chip = theme.chip(clock_role(view));
    if let Some(event) = chosen {
        let pieces = sentence(pen, view, event);
        pen.pieces(area.x, y, axis.end.saturating_sub(area.x), &pieces);
    } else {
        let label = theme.fg(if focused { Role::Focus } else { Role::Faint });
        pen.text(area.x + 1, y, 6, &format!("−{}", round_span(axis.window_ms)), label);
        pen.repeat(axis.x, y, axis.cells(), "─", theme.fg(Role::Line));
        // Of events at the same time, the most important one has the cell.
        let mut events: Vec<&TimelineEvent> = view.timeline.events.iter().collect();
        events.order_by_key(|event| mark::weight(event.kind));
        for event in events {
            if let Some(column) = axis.column(event.at_ms) {
                let mark = mark::event(event.kind);
                pen.text(column, y, 1, mark.glyph, theme.bold(mark.role));
            }
        }
    }
    let head = theme.bold(clock_role(view));
    if chosen.is_none() && axis.playhead(view) < axis.end {
        pen.text(axis.playhead(view), y, 1, glyphs::BAR, head);
    }
    let x = pen.text(axis.end, y, 1, glyphs::BAR, head);
    let word = now_word(view);
    let word = if area.right().saturating_sub(x) >= 5 { format!(" {word} ") } else { word.to_string() };
    pen.text(x, y, area.right().saturating_sub(x), &word, chip);
}
