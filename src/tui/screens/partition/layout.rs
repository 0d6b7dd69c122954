//! The positions of the parts of the Partition screen. Drawing and clicks share them.

use crate::layout::{HeightBreakpoint, ScreenLayout, WidthBreakpoint};
use crate::model::Model;
use kafkarium_view::PartitionDetailView;
use ratatui::layout::Rect;

/// The rows of the screen on the smallest terminal.
const MIN_ROWS: u16 = 12;

/// Beside a lesson, a table is left out if it has fewer rows.
const MIN_TABLE_ROWS: u16 = 5;

/// A replica's rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ReplicaRowSpan {
    /// Its index in [`PartitionDetailView::replicas`].
    pub index: usize,
    /// Its first row.
    pub y: u16,
    /// How many rows it has.
    pub height: u16,
}

/// The areas of the screen.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct PartitionScreenLayout {
    /// Row of the summary.
    pub title: u16,
    /// Row of the ruler's numbers.
    pub ruler: u16,
    /// Row of the ruler's marks.
    pub marks: Option<u16>,
    /// The visible replicas.
    pub tracks: Vec<ReplicaRowSpan>,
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

/// The heights of the truncation's steps and of the tables, at least. Beside a lesson the logs get
/// all rows.
fn bottom_panel_heights(has_truncation: bool, frame: ScreenLayout) -> (u16, u16) {
    let (truncation, tables) = match frame.height {
        // Two rows of text below each sketch.
        _ if frame.is_lesson_view => (6, 0),
        HeightBreakpoint::Short => (5, 4),
        HeightBreakpoint::Middle => (6, 6),
        HeightBreakpoint::Tall => (8, 6),
    };
    let has_tables = frame.body.height >= MIN_ROWS;
    (if has_truncation { truncation } else { 0 }, if has_tables { tables } else { 0 })
}

/// The width of the replicas' names.
pub(super) fn name_width(frame: ScreenLayout) -> u16 {
    match frame.width {
        WidthBreakpoint::Narrow if frame.body.width < 90 => 15,
        WidthBreakpoint::Narrow | WidthBreakpoint::Medium => 17,
        WidthBreakpoint::Full => 20,
        WidthBreakpoint::Wide => 22,
    }
}

/// The layout for this many replicas. `selected` stays visible.
pub(super) fn layout(
    frame: ScreenLayout,
    replicas: usize,
    selected: usize,
    has_truncation: bool,
) -> PartitionScreenLayout {
    let body = frame.body;
    let is_short = frame.height == HeightBreakpoint::Short;
    let log_end_cells = match frame.width {
        // A lesson and the smallest terminals need the room for the logs.
        WidthBreakpoint::Narrow if frame.is_lesson_view || body.width < 70 => 0,
        WidthBreakpoint::Narrow => 11,
        WidthBreakpoint::Medium => 20,
        WidthBreakpoint::Full => 23,
        WidthBreakpoint::Wide => 26,
    };

    let title = body.y;
    let ruler = if frame.height == HeightBreakpoint::Tall { body.y + 2 } else { body.y + 1 };
    let marks = (!is_short).then_some(ruler + 1);
    let top = marks.unwrap_or(ruler) + 1;

    let gap = u16::from(!is_short || frame.is_lesson_view);
    let has_truncation = has_truncation && body.height >= MIN_ROWS;
    let (truncation_height, least_tables) = bottom_panel_heights(has_truncation, frame);
    // Below the replicas: the names of the lines, the steps and the tables, each after a gap.
    let below = 1
        + truncation_height
        + gap * u16::from(has_truncation)
        + least_tables
        + gap * u16::from(least_tables > 0);
    let available = body.bottom().saturating_sub(top + below).max(2);
    let tracks =
        place_replicas(frame, Rect { y: top, height: available, ..body }, gap, replicas, selected);

    let watermark_row = tracks.last().map_or(top, |track| track.y + track.height);
    let truncation_y = watermark_row + 1 + gap;
    let truncation =
        Rect { x: body.x, y: truncation_y, width: body.width, height: truncation_height };
    let tables_y = if has_truncation { truncation.bottom() + gap } else { watermark_row + 1 + gap };
    let left_over = body.bottom().saturating_sub(tables_y);
    let tables_height =
        if frame.is_lesson_view && left_over < MIN_TABLE_ROWS { 0 } else { left_over };

    let x = body.x + name_width(frame);
    let right = body.right().saturating_sub(log_end_cells);
    PartitionScreenLayout {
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
        tables: Rect {
            x: body.x + 1,
            y: tables_y,
            width: body.width.saturating_sub(2),
            height: tables_height,
        },
    }
}

/// The rows of the replicas that fit into an area, each as high as possible, with `gap` rows
/// between them if there is room.
fn place_replicas(
    frame: ScreenLayout,
    area: Rect,
    gap: u16,
    replicas: usize,
    selected: usize,
) -> Vec<ReplicaRowSpan> {
    let count = u16::try_from(replicas.max(1)).unwrap_or(u16::MAX);
    let tallest = match frame.height {
        _ if frame.is_lesson_view => 5,
        HeightBreakpoint::Short => 2,
        HeightBreakpoint::Middle => 3,
        HeightBreakpoint::Tall => 4,
    };

    // Without gaps rather than with one row for each replica, which has no room for its state.
    let with_gaps = (2..=tallest).rev().map(|height| (height, gap));
    let without_gaps = (1..=tallest).rev().map(|height| (height, 0));
    let fits = |(height, gap): &(u16, u16)| count.saturating_mul(height + gap) <= area.height + gap;
    let (height, gap) = with_gaps.chain(without_gaps).find(fits).unwrap_or((1, 0));

    let visible = usize::from(((area.height + gap) / (height + gap)).max(1)).min(replicas.max(1));
    let first = (selected + 1).saturating_sub(visible).min(replicas.saturating_sub(visible));
    (first..replicas.min(first + visible))
        .zip(0_u16..)
        .map(|(index, row)| ReplicaRowSpan { index, y: area.y + row * (height + gap), height })
        .collect()
}

/// The present layout.
pub(super) fn current_layout(
    model: &Model,
    detail: &PartitionDetailView,
    frame: ScreenLayout,
) -> PartitionScreenLayout {
    let selected = selected_replica_index(model, detail).unwrap_or(0);
    let has_truncation = detail.truncation.is_some() && !model.is_watching_lesson();
    layout(frame, detail.replicas.len(), selected, has_truncation)
}

/// The replica on the selected broker.
pub(super) fn selected_replica_index(model: &Model, detail: &PartitionDetailView) -> Option<usize> {
    let broker = model.cluster.broker?;
    detail.replicas.iter().position(|replica| replica.broker == broker)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::layout::TimelineHeight;

    fn frame(columns: u16, rows: u16) -> ScreenLayout {
        ScreenLayout::new(Rect::new(0, 0, columns, rows), TimelineHeight::Less)
            .expect("large enough")
    }

    #[test]
    fn nothing_overlaps_at_any_size() {
        for (columns, rows) in [(60, 16), (80, 24), (100, 30), (120, 36), (160, 45), (200, 60)] {
            for (replicas, has_truncation) in
                [(1, false), (3, true), (3, false), (5, true), (9, true)]
            {
                let frame = frame(columns, rows);
                let layout = layout(frame, replicas, replicas - 1, has_truncation);
                let context = format!("{columns}x{rows} {replicas} {layout:?}");
                assert!(
                    layout
                        .tracks
                        .array_windows()
                        .all(|[upper, lower]| upper.y + upper.height <= lower.y),
                    "{context}"
                );
                assert_eq!(
                    layout.tracks.last().expect("one at least").index,
                    replicas - 1,
                    "{context}"
                );
                assert!(layout.watermark_row >= layout.tracks.last().expect("one").y, "{context}");
                assert!(
                    layout.truncation.y > layout.watermark_row
                        && layout.tables.y > layout.watermark_row,
                    "{context}"
                );
                assert!(
                    layout.tables.bottom() <= frame.body.bottom().max(layout.tables.y),
                    "{context}"
                );
                assert!(layout.cells >= 40, "{context}");
            }
        }
    }

    #[test]
    fn beside_a_lesson_the_replicas_get_all_rows() {
        let layout = |rows, has_truncation| {
            super::layout(
                ScreenLayout::for_lesson_pane(Rect::new(65, 6, 95, rows)),
                3,
                0,
                has_truncation,
            )
        };
        let large = layout(21, false);
        let small = layout(16, false);
        let with_strip = layout(21, true);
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
        assert_eq!(
            (small.tracks.len(), small.tracks[0].height, small.truncation.height),
            (3, 2, 5)
        );
        assert!(small.tables.height >= 4, "{small:?}");
    }
}
