//! Draws the Partition screen: the replicas of a partition on one axis of offsets.
//!
//! ```text
//! ‹ orders-0 ›  ◆ leader 3  epoch 8  ISR 3, 1  min ISR 2  HW 12,866 +212/s    ■ epoch 7  ■ epoch 8   1 cell = 1 record
//! OFFSET        12,800              12,820              12,840              12,860
//! ◆ broker 3    ▏788    ▏796     ▏805   ▏812    ▏820  ▏826    ▏834  ▏840    ▏847 ┊    ┃▏869         LEO 12,873
//! ◌ broker 2    ▏788    ▏796     ▏805   ▏812    ▏820  ▏826    ▏834  ⇤╱╱╱ 14 to cut ╱╱╱              LEO 12,854 → 12,840
//! ╭─ 1 14 extra ─╮ ╭─ 2 Asks where ─╮ ╭─ 3 Cuts its log ─╮ ╭─ 4 Copies, rejoins ─╮
//! Leader epochs ──────────    Replica sets ──────────    Producers ──────────
//! ```
//! Invariants: drawing and the mouse share [`layout`]. Only one range of offsets of one partition is drawn.

use super::{PartitionScreen, keys, tables, tracks, truncation};
use crate::draw::draw_confirm_hint;
use crate::glyphs;
use crate::keymap::KeyTable;
use crate::layout::{FrameLayout, HeightClass, WidthClass};
use crate::model::Model;
use crate::numbers::{UNKNOWN, format_count, format_offset, plural};
use crate::pen::{Pen, StyledText, styled, styled_width, truncate_middle, width};
use crate::theme::ColorRole;
use crate::widgets::hints::HintRow;
use crate::widgets::offset_axis::OffsetAxis;
use kafkarium_observer::view::{BrokerId, ClockMode, ClusterView, PartitionDetailView, Truncation};
use ratatui::layout::Rect;

/// The rows of the screen on the smallest terminal.
const MIN_ROWS: u16 = 12;
/// Beside a lesson, a table is left out if it has fewer rows.
const MIN_TABLE_ROWS: u16 = 5;

/// A replica's rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ReplicaTrack {
    /// Its index in [`PartitionDetailView::replicas`].
    pub index: usize,
    /// Its first row.
    pub y: u16,
    /// How many rows it has.
    pub height: u16,
}

/// The areas of the screen.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct PartitionLayout {
    /// Row of the facts.
    pub title: u16,
    /// Row of the ruler's numbers.
    pub ruler: u16,
    /// Row of the ruler's marks.
    pub marks: Option<u16>,
    /// The visible replicas.
    pub tracks: Vec<ReplicaTrack>,
    /// Replicas that do not fit.
    pub hidden: usize,
    /// The axis, without its content.
    pub x: u16,
    pub cells: u16,
    /// The column of the numbers at the right.
    pub right: u16,
    /// The row with the names of the lines.
    pub watermark_row: u16,
    /// The steps of a truncation.
    pub truncation: Rect,
    pub tables: Rect,
}

/// The heights of the truncation's steps and of the tables, at least. Beside a lesson the logs get all rows.
fn lower_heights(has_truncation: bool, frame: FrameLayout) -> (u16, u16) {
    let (strip, tables) = match frame.height {
        // Two rows of text below each sketch.
        _ if frame.is_lesson_view => (6, 0),
        HeightClass::Short => (5, 4),
        HeightClass::Middle => (6, 6),
        HeightClass::Tall => (8, 6),
    };
    let has_tables = frame.body.height >= MIN_ROWS;
    (if has_truncation { strip } else { 0 }, if has_tables { tables } else { 0 })
}

/// The width of the replicas' names.
pub(super) fn name_width(frame: FrameLayout) -> u16 {
    match frame.width {
        WidthClass::Narrow if frame.body.width < 90 => 15,
        WidthClass::Narrow | WidthClass::Medium => 17,
        WidthClass::Full => 20,
        WidthClass::Wide => 22,
    }
}

/// The layout for this many replicas. `selected` stays visible.
pub(super) fn layout(frame: FrameLayout, replicas: usize, selected: usize, has_truncation: bool) -> PartitionLayout {
    let body = frame.body;
    let is_short = frame.height == HeightClass::Short;
    let at_right = match frame.width {
        WidthClass::Narrow => 0,
        WidthClass::Medium => 20,
        WidthClass::Full => 23,
        WidthClass::Wide => 26,
    };
    let title = body.y;
    let ruler = if frame.height == HeightClass::Tall { body.y + 2 } else { body.y + 1 };
    let marks = (!is_short).then_some(ruler + 1);
    let top = marks.unwrap_or(ruler) + 1;
    let gap = u16::from(!is_short || frame.is_lesson_view);
    let has_truncation = has_truncation && body.height >= MIN_ROWS;
    let (strip_height, least_tables) = lower_heights(has_truncation, frame);
    // Below the replicas: the names of the lines, the steps and the tables, each after a gap.
    let below = 1 + strip_height + gap * u16::from(has_truncation) + least_tables + gap * u16::from(least_tables > 0);
    let available = body.bottom().saturating_sub(top + below).max(2);
    let count = u16::try_from(replicas.max(1)).unwrap_or(u16::MAX);
    let tallest = match frame.height {
        _ if frame.is_lesson_view => 5,
        HeightClass::Short => 2,
        HeightClass::Middle => 3,
        HeightClass::Tall => 4,
    };
    // Without gaps rather than with one row for each replica, which has no room for its state.
    let shapes = (2..=tallest).rev().map(|height| (height, gap)).chain((1..=tallest).rev().map(|height| (height, 0)));
    let fits = |(height, gap): &(u16, u16)| count.saturating_mul(height + gap) <= available + gap;
    let (height, between) = shapes.into_iter().find(fits).unwrap_or((1, 0));
    let in_view = usize::from(((available + between) / (height + between)).max(1)).min(replicas.max(1));
    let first = (selected + 1).saturating_sub(in_view).min(replicas.saturating_sub(in_view));
    let tracks: Vec<ReplicaTrack> = (first..replicas.min(first + in_view))
        .zip(0_u16..)
        .map(|(index, row)| ReplicaTrack { index, y: top + row * (height + between), height })
        .collect();
    let watermark_row = tracks.last().map_or(top, |track| track.y + track.height);
    let strip_y = watermark_row + 1 + gap;
    let truncation = Rect { x: body.x, y: strip_y, width: body.width, height: strip_height };
    let tables_y = if has_truncation { truncation.bottom() + gap } else { watermark_row + 1 + gap };
    let left_over = body.bottom().saturating_sub(tables_y);
    let tables_height = if frame.is_lesson_view && left_over < MIN_TABLE_ROWS { 0 } else { left_over };
    let x = body.x + name_width(frame);
    let right = body.right().saturating_sub(at_right);
    PartitionLayout {
        title,
        ruler,
        marks,
        hidden: replicas.saturating_sub(tracks.len()),
        tracks,
        x,
        cells: right.saturating_sub(x + 1),
        right,
        watermark_row,
        truncation,
        tables: Rect { x: body.x + 1, y: tables_y, width: body.width.saturating_sub(2), height: tables_height },
    }
}

/// The present layout.
pub(super) fn current_layout(model: &Model, xray: &PartitionDetailView, frame: FrameLayout) -> PartitionLayout {
    let selected = selected_replica(model, xray).unwrap_or(0);
    layout(frame, xray.replicas.len(), selected, xray.truncation.is_some())
}

/// The replica on the selected broker.
pub(super) fn selected_replica(model: &Model, xray: &PartitionDetailView) -> Option<usize> {
    let broker = model.cluster.broker?;
    xray.replicas.iter().position(|replica| replica.broker == broker)
}

/// The target of a click.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Hit {
    Replica(BrokerId),
    /// The partition before.
    Previous,
    /// The partition after.
    Next,
    /// The steps of a truncation.
    Truncation,
    Tables,
    /// Anything else.
    Nothing,
}

/// The target at a place.
pub(super) fn hit_test(model: &Model, xray: &PartitionDetailView, frame: FrameLayout, (x, y): (u16, u16)) -> Hit {
    let layout = current_layout(model, xray, frame);
    let name_end = frame.body.x + 3 + width(&xray.name.to_string());
    if y == layout.title {
        return match x {
            x if x < frame.body.x + 3 => Hit::Previous,
            x if x >= name_end && x < name_end + 3 => Hit::Next,
            _ => Hit::Nothing,
        };
    }
    if let Some(track) = layout.tracks.iter().find(|track| (track.y..track.y + track.height).contains(&y)) {
        return Hit::Replica(xray.replicas[track.index].broker);
    }
    let within = |area: Rect| (area.y..area.bottom()).contains(&y);
    match () {
        () if within(layout.truncation) => Hit::Truncation,
        () if within(layout.tables) => Hit::Tables,
        () => Hit::Nothing,
    }
}

/// Draws the screen into the frame's body.
pub(super) fn draw(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, frame: FrameLayout) {
    let Some(xray) = view.partition_detail.as_deref() else {
        draw_empty_state(pen, model, frame.body);
        return;
    };
    let layout = current_layout(model, xray, frame);
    let PartitionScreen { from, per_cell, cells_per_offset, .. } = model.partition;
    let axis = OffsetAxis { x: layout.x, cells: layout.cells, from, per_cell, cells_per_offset };
    draw_summary(pen, xray, &axis, &layout, frame, is_not_recorded(view, xray));
    tracks::draw(pen, model, view, xray, &axis, &layout, frame);
    if let Some(truncation) = xray.truncation.as_ref().filter(|_| layout.truncation.height > 0) {
        truncation::draw(pen, xray, truncation, model.partition.replay_step(model.now_ms), layout.truncation, frame);
    }
    tables::draw(pen, xray, model.partition.pane, layout.tables, frame);
}

/// Whether the content of the logs is unknown because it was not recorded at the time that is shown.
fn is_not_recorded(view: &ClusterView, xray: &PartitionDetailView) -> bool {
    let has_batches = xray.replicas.iter().any(|replica| replica.batches.is_some());
    !has_batches && view.host.can.recall && matches!(view.clock, ClockMode::Rewound { .. })
}

fn draw_empty_state(pen: &mut Pen<'_>, model: &Model, body: Rect) {
    let theme = pen.theme;
    let text = match &model.cluster.list.selected {
        Some(name) => format!("There is no partition {name}."),
        None => "There is no partition yet.".to_owned(),
    };
    let lines = [
        (text.as_str(), theme.bold(ColorRole::Text)),
        ("This screen shows the replicas of one partition beside each other.", theme.fg(ColorRole::Dim)),
        ("1 and ↵ choose one, :xray orders-0 goes to it", theme.fg(ColorRole::Client)),
    ];
    let mut y = body.y + body.height.saturating_sub(5) / 2;
    for (text, style) in lines {
        let x = body.x + body.width.saturating_sub(width(text)) / 2;
        pen.text(x, y, body.width, text, style);
        y += 2;
    }
}

pub(super) fn join_brokers(brokers: &[BrokerId]) -> String {
    let ids: Vec<String> = brokers.iter().map(ToString::to_string).collect();
    if ids.is_empty() { "none".to_owned() } else { ids.join(", ") }
}

/// `‹ orders-0 ›  ◆ leader 3  epoch 8 …`, with the legend of the colours at the right if there is room.
fn draw_summary(
    pen: &mut Pen<'_>,
    xray: &PartitionDetailView,
    axis: &OffsetAxis,
    layout: &PartitionLayout,
    frame: FrameLayout,
    is_unknown: bool,
) {
    let theme = pen.theme;
    let (dim, strong) = (theme.fg(ColorRole::Dim), theme.bold(ColorRole::Text));
    let is_narrow = frame.width == WidthClass::Narrow;
    let gap = if is_narrow { "  " } else { "   " };
    let arrow = |there: bool| theme.bold(if there { ColorRole::Focus } else { ColorRole::Line });
    let name = xray.name.to_string();
    let mut pieces: Vec<StyledText<'_>> = vec![
        styled("‹ ", arrow(xray.previous.is_some())),
        styled(truncate_middle(&name, frame.body.width / 3).into_owned(), strong),
        styled(" ›", arrow(xray.next.is_some())),
        styled(gap, dim),
    ];
    match xray.leader {
        Some(leader) => {
            pieces.push(styled(if is_narrow { "◆ " } else { "◆ leader " }, theme.fg(ColorRole::Lead)));
            pieces.push(styled(leader.to_string(), strong));
        }
        None => pieces.push(styled(format!("{} no leader", glyphs::DEAD), theme.bold(ColorRole::Dead))),
    }
    let is_below = xray.isr.len() < xray.min_isr as usize;
    let isr = if is_below { theme.bold(ColorRole::Dead) } else { strong };
    let told = |value: Option<i64>| value.map_or(UNKNOWN.to_owned(), format_offset);
    pieces.extend([
        styled(format!("{gap}epoch "), dim),
        styled(xray.leader_epoch.to_string(), strong),
        styled(format!("{gap}ISR "), dim),
        styled(join_brokers(&xray.isr), isr),
    ]);
    if !is_narrow {
        let least = if xray.min_isr > 0 { xray.min_isr.to_string() } else { UNKNOWN.to_owned() };
        pieces.extend([styled(format!("{gap}min ISR "), dim), styled(least, strong)]);
    }
    pieces.extend([styled(format!("{gap}HW "), dim), styled(told(xray.high_watermark), strong)]);
    match (xray.stalled_since_ms, xray.records_per_s) {
        (Some(_), _) => pieces.push(styled(format!(" {} stalled", glyphs::HALTED), theme.fg(ColorRole::Lag))),
        (None, Some(rate)) => pieces.push(styled(format!(" +{}/s", format_count(rate)), dim)),
        (None, None) => {}
    }
    let x = frame.body.x + 1;
    let end = frame.body.right().saturating_sub(1);
    let after = pen.styled_text(x, layout.title, end.saturating_sub(x), &pieces);
    if is_unknown {
        let role = theme.fg(ColorRole::Lag);
        for text in
            ["batches were not in view at this moment: not recorded", "not in view then: not recorded", "not recorded"]
        {
            if after + 2 + width(text) <= end {
                pen.text_right(after + 2, end, layout.title, text, role);
                return;
            }
        }
    }
    let scale = match axis.cells_per_offset {
        ..=1 => format!("1 cell = {}", plural(axis.per_cell.max(1), "record")),
        wide => format!("1 record = {wide} cells"),
    };
    let mut legend: Vec<StyledText<'_>> = Vec::new();
    let mut epochs: Vec<i32> = tracks::epochs_in_view(xray, axis);
    epochs.reverse();
    epochs.truncate(3);
    for epoch in epochs {
        legend.push(styled("  ", theme.epoch(epoch)));
        legend.push(styled(format!(" epoch {epoch}   "), dim));
    }
    if xray.replicas.iter().any(|replica| replica.diverges_at.is_some()) {
        legend.push(styled("╱╱", theme.fg(ColorRole::Dead)));
        legend.push(styled(" will be removed   ", dim));
    }
    legend.push(styled(scale, theme.fg(ColorRole::Text)));
    while !legend.is_empty() && after + 2 + styled_width(&legend) > end {
        legend.drain(..legend.len().min(2));
    }
    pen.styled_text_right(after + 2, end, layout.title, &legend);
}

/// The hint row of this screen.
pub(super) fn draw_hints(pen: &mut Pen<'_>, model: &Model, _: &ClusterView, frame: FrameLayout) {
    let row = HintRow::begin(pen, frame);
    match &model.pending_confirm {
        Some(armed) => draw_confirm_hint(pen, armed, row.x, row.until, row.y),
        None => row.draw_keys(pen, &KeyTable(keys::KEYS).hints(model)),
    }
}

/// `14 records`.
pub(super) fn format_record_count(truncation: &Truncation) -> String {
    plural(truncation.records(), "record")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::layout::TimelineShare;

    fn frame(columns: u16, rows: u16) -> FrameLayout {
        FrameLayout::new(Rect::new(0, 0, columns, rows), TimelineShare::Less).expect("large enough")
    }

    #[test]
    fn nothing_overlaps_at_any_size() {
        for (columns, rows) in [(60, 16), (80, 24), (100, 30), (120, 36), (160, 45), (200, 60)] {
            for (replicas, has_truncation) in [(1, false), (3, true), (3, false), (5, true), (9, true)] {
                let frame = frame(columns, rows);
                let layout = layout(frame, replicas, replicas - 1, has_truncation);
                let context = format!("{columns}x{rows} {replicas} {layout:?}");
                assert!(layout.tracks.windows(2).all(|pair| pair[0].y + pair[0].height <= pair[1].y), "{context}");
                assert_eq!(layout.tracks.last().expect("one at least").index, replicas - 1, "{context}");
                assert!(layout.watermark_row >= layout.tracks.last().expect("one").y, "{context}");
                assert!(
                    layout.truncation.y > layout.watermark_row && layout.tables.y > layout.watermark_row,
                    "{context}"
                );
                assert!(layout.tables.bottom() <= frame.body.bottom().max(layout.tables.y), "{context}");
                assert!(layout.cells >= 40, "{context}");
            }
        }
    }

    #[test]
    fn beside_a_lesson_the_replicas_get_all_rows() {
        let layout =
            |rows, has_truncation| super::layout(FrameLayout::within(Rect::new(65, 6, 95, rows)), 3, 0, has_truncation);
        let (large, small, with_strip) = (layout(21, false), layout(16, false), layout(21, true));
        assert_eq!((large.tracks[0].height, large.tables.height), (5, 0));
        assert_eq!((small.tracks[0].height, small.tables.height), (3, 0));
        assert_eq!((with_strip.tracks[0].height, with_strip.truncation.height), (3, 6));
        assert!(with_strip.truncation.bottom() <= 6 + 21);
    }

    #[test]
    fn the_screenshot_size_shows_all_parts() {
        let layout = layout(frame(160, 45), 3, 0, true);
        assert_eq!((layout.tracks.len(), layout.tracks[0].height, layout.hidden), (3, 4, 0));
        assert!(layout.tables.height >= 7, "{layout:?}");
        let small = super::layout(frame(80, 24), 3, 0, true);
        assert_eq!((small.tracks.len(), small.tracks[0].height, small.truncation.height), (3, 2, 5));
        assert!(small.tables.height >= 4, "{small:?}");
    }
}
