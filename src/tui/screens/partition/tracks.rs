//! The replicas' logs on one axis: batches coloured by leader epoch, the high watermark, the last
//! stable offset, and records that will be truncated.
//!
//! Invariants: a column is the same offset in every row. The colour is the epoch of the first
//! offset in a cell, and unknown epochs have none.

use super::layout::{PartitionScreenLayout, ReplicaRowSpan, name_width, selected_replica_index};
use crate::glyphs;
use crate::layout::ScreenLayout;
use crate::model::Model;
use crate::numbers::{UNKNOWN, format_lag, format_lag_time, format_offset, pluralize};
use crate::pen::{Pen, StyledText, styled, styled_width, truncate_middle, width};
use crate::theme::ColorRole;
use crate::widgets::mark;
use crate::widgets::offset_axis::OffsetAxis;
use kafkarium_view::Measured;
use kafkarium_view::{
    BrokerState, ClusterView, PartitionDetailView, PartitionWriteState, ReplicaLogView,
    ReplicaSyncStatus, TruncationStage,
};
use ratatui::layout::Rect;
use ratatui::style::Modifier;
use std::collections::BTreeSet;
use std::ops::Range;

/// Last stable offset.
const LSO: &str = "┊";
/// The point of a truncation.
const CUT_POINT: &str = "⇤";
/// For records that were deleted by compaction.
const COMPACTED: &str = " compacted ";
/// For a replica whose log was not read before its broker died.
const NOT_READ_LABEL: &str = "not read since it died";
/// For a dead broker of an attached cluster, whose logs can never be read from outside.
const LAST_REPORTED_LABEL: &str = "as last reported";
/// Between batches.
const BORDER: &str = "▏";
/// A batch with fewer cells has no offset written on it.
const NUMBERED_BATCH_CELLS: usize = 4;

/// Consecutive offsets of a replica that have the same leader epoch.
#[derive(Debug, Clone, Copy)]
struct EpochSpan {
    epoch: i32,
    from: i64,
    /// The offset after the last.
    to: i64,
}

/// The visible leader epochs, in order.
pub(super) fn epochs_in_view(detail: &PartitionDetailView, axis: &OffsetAxis) -> Vec<i32> {
    let spans = detail.replicas.iter().flat_map(|replica| epoch_spans(replica, axis));
    let epochs: BTreeSet<i32> = spans.map(|span| span.epoch).collect();
    epochs.into_iter().collect()
}

/// The visible ranges of a replica, one for each epoch and without compacted offsets.
fn epoch_spans(replica: &ReplicaLogView, axis: &OffsetAxis) -> Vec<EpochSpan> {
    let visible_from = replica.log_start.max(axis.from);
    let visible_to = replica.log_end.unwrap_or(0).min(axis.end_offset());

    // An epoch ends where the next one starts.
    let mut spans = Vec::new();
    for (index, &(epoch, start)) in replica.epochs.iter().enumerate() {
        let end = replica.epochs.get(index + 1).map_or(i64::MAX, |(_, next_start)| *next_start);
        spans.push(EpochSpan { epoch, from: start.max(visible_from), to: end.min(visible_to) });
    }
    spans.retain(|span| span.from < span.to);

    for (gap_from, gap_to) in replica.compacted_ranges() {
        for span in std::mem::take(&mut spans) {
            if span.from < gap_to && gap_from < span.to {
                spans.push(EpochSpan { to: span.to.min(gap_from), ..span });
                spans.push(EpochSpan { from: span.from.max(gap_to), ..span });
            } else {
                spans.push(span);
            }
        }
        spans.retain(|span| span.from < span.to);
    }
    spans
}

/// The offsets that compaction has removed.
fn draw_compacted_offsets(
    pen: &mut Pen<'_>,
    replica: &ReplicaLogView,
    track: &ReplicaRowSpan,
    axis: &OffsetAxis,
) {
    let end = replica.log_end.unwrap_or(0);
    for (from, to) in replica.compacted_ranges() {
        let columns = axis.columns_of(from.max(axis.from), to.min(end));
        let cells = columns.end.saturating_sub(columns.start);
        for y in track.y..track.y + track.height {
            pen.draw_repeated_glyph(columns.start, y, cells, "·", pen.theme.fg(ColorRole::Faint));
        }
        if cells > width(COMPACTED) + 1 {
            pen.draw_text(
                columns.start + 1,
                track.y + track.height / 2,
                cells,
                COMPACTED,
                pen.theme.fg(ColorRole::Dim),
            );
        }
    }
}

/// Draws the ruler, the name and log of each replica, and over them the watermarks and the records
/// to truncate.
pub(super) fn draw_replica_logs(
    pen: &mut Pen<'_>,
    model: &Model,
    view: &ClusterView,
    detail: &PartitionDetailView,
    axis: &OffsetAxis,
    layout: &PartitionScreenLayout,
    frame: ScreenLayout,
) {
    draw_offset_ruler(pen, axis, layout, frame);

    let is_watched = model.is_watching_lesson();
    let selected = if is_watched { None } else { selected_replica_index(model, detail) };
    let replay_step = model.partition.current_replay_step(model.now_ms);
    for track in &layout.tracks {
        let replica = &detail.replicas[track.index];
        draw_replica_name(pen, view, detail, replica, track, selected == Some(track.index), frame);
        let dead_label =
            if view.host.attached.is_some() { LAST_REPORTED_LABEL } else { NOT_READ_LABEL };
        draw_log(pen, replica, track, axis, dead_label);
        draw_compacted_offsets(pen, replica, track, axis);
        draw_missing_records(pen, detail, replica, track, axis);
        if layout.right < frame.body.right() {
            draw_log_end(pen, view, detail, replica, track, layout);
        }
    }

    // The lines cover the logs, and the hatching covers the lines.
    draw_watermarks(pen, detail, axis, layout);
    for track in &layout.tracks {
        let replica = &detail.replicas[track.index];
        let Some(mut range) = hatched_range(detail, replica, replay_step) else { continue };
        // A lesson may ask what becomes of these records.
        if is_watched && replica.diverges_at.is_some() {
            range.word = "only here";
        }
        draw_divergent_tail(pen, replica, track, axis, range);
    }

    // Numbers come last and only into free cells, because a part of one reads as another number.
    for track in &layout.tracks {
        let replica = &detail.replicas[track.index];
        draw_batch_offsets(pen, replica, track, axis);
        draw_missing_label(pen, detail, replica, lag_time(view, replica), track, axis);
    }

    if layout.hidden > 0 {
        let text = format!("+{} more replicas  j k", layout.hidden);
        pen.draw_text(
            frame.body.x + 1,
            layout.watermark_row,
            layout.x - frame.body.x,
            &text,
            pen.theme.fg(ColorRole::Dim),
        );
    }
}

fn draw_offset_ruler(
    pen: &mut Pen<'_>,
    axis: &OffsetAxis,
    layout: &PartitionScreenLayout,
    frame: ScreenLayout,
) {
    let theme = pen.theme;
    pen.draw_text(frame.body.x + 1, layout.ruler, 8, "OFFSET", theme.fg(ColorRole::Faint));
    let interval = axis.tick_interval();
    if let Some(y) = layout.marks {
        pen.draw_repeated_glyph(axis.x, y, axis.cells, "─", theme.fg(ColorRole::Line));
    }

    let mut at = axis.from.div_euclid(interval) * interval;
    while at < axis.end_offset() {
        if let Some(column) = axis.column_of(at) {
            if let Some(y) = layout.marks {
                pen.draw_text(column, y, 1, "┬", theme.fg(ColorRole::Line));
            }
            let text = format_offset(at);
            if column + width(&text) <= axis.end_column() {
                pen.draw_text(column, layout.ruler, 20, &text, theme.fg(ColorRole::Dim));
            }
        }
        at = at.saturating_add(interval);
    }
}

/// The name and state of a replica.
fn draw_replica_name(
    pen: &mut Pen<'_>,
    view: &ClusterView,
    detail: &PartitionDetailView,
    replica: &ReplicaLogView,
    track: &ReplicaRowSpan,
    is_selected: bool,
    frame: ScreenLayout,
) {
    let theme = pen.theme;
    let mark = mark::replica_indicator(replica.role);
    let card = view.brokers.iter().find(|card| card.id == replica.broker);

    let has_cut = !replica.in_isr && truncated_range(detail, replica).is_some();
    let is_stale_leader = replica.role != ReplicaSyncStatus::Leader
        && replica.diverges_at.is_some()
        && card.is_some_and(|card| card.state.is_responsive());
    let word = match (replica.role, card.map(|card| &card.state)) {
        _ if is_stale_leader
            && is_before_truncation_stage(detail, TruncationStage::FindingDivergence) =>
        {
            "cut off"
        }
        (ReplicaSyncStatus::Dead | ReplicaSyncStatus::LastComplete, _) => mark.label,
        (_, Some(BrokerState::Starting)) => "starting",
        _ if replica.diverges_at.is_some() => "truncating",
        _ if has_cut => "truncated",
        _ => mark.label,
    };

    let x = frame.body.x;
    let cells = name_width(frame) - 4;
    // `eligible leader` becomes `eligible` if there is no room.
    let fitted = |cells: u16| {
        if width(word) <= cells { word } else { word.split(' ').next().unwrap_or(word) }
    };
    if is_selected {
        for y in track.y..track.y + track.height {
            pen.draw_text(x, y, 1, glyphs::SELECTED, theme.fg(ColorRole::Focus));
        }
    }

    pen.draw_text(x + 1, track.y, 1, mark.glyph, theme.bold(mark.role));
    pen.draw_text(
        x + 3,
        track.y,
        cells,
        &format!("broker {}", replica.broker),
        theme.bold(mark.role),
    );
    if track.height > 1 {
        pen.draw_text(x + 3, track.y + 1, cells, fitted(cells), theme.fg(ColorRole::Dim));
    }

    // Further rows have notes.
    let is_preferred = detail.replicas.first().is_some_and(|first| first.broker == replica.broker);
    let rack = card.and_then(|card| card.rack.as_ref()).map(|rack| format!("rack {rack}"));
    let readers: Vec<&str> = detail
        .follower_readers
        .iter()
        .filter(|one| one.broker == replica.broker)
        .map(|one| &*one.client)
        .collect();
    let read = match readers[..] {
        [] => None,
        [reader] => Some(format!("read by {reader}")),
        _ => Some(format!("read by {}", pluralize(readers.len() as u64, "client"))),
    };
    let notes = is_preferred.then(|| "preferred".to_owned()).into_iter().chain(rack).chain(read);
    for (note, y) in notes.zip(track.y + 2..track.y + track.height) {
        pen.draw_text(x + 3, y, cells, &truncate_middle(&note, cells), theme.fg(ColorRole::Faint));
    }
}

fn is_before_truncation_stage(detail: &PartitionDetailView, stage: TruncationStage) -> bool {
    detail.truncation.as_ref().is_some_and(|truncation| truncation.stage < stage)
}

/// The range that a replica has just truncated.
fn truncated_range(detail: &PartitionDetailView, replica: &ReplicaLogView) -> Option<(i64, i64)> {
    let truncation = detail.truncation.as_ref()?;
    let has_truncated =
        truncation.broker == replica.broker && truncation.stage == TruncationStage::Truncated;
    has_truncated.then_some((truncation.to, truncation.from))
}

/// The visible log: a colour for each leader epoch, and a line for each batch.
/// `dead_label` is written on a dead broker's log whose epochs are unknown.
fn draw_log(
    pen: &mut Pen<'_>,
    replica: &ReplicaLogView,
    track: &ReplicaRowSpan,
    axis: &OffsetAxis,
    dead_label: &str,
) {
    let theme = pen.theme;
    let rows = track.y..track.y + track.height;
    let end = replica.log_end.unwrap_or(0);

    // Offsets before the first known epoch are grey.
    let unknown_style = theme.badge_style(ColorRole::Faint);
    let unknown_end = replica.epochs.first().map_or(end, |(_, start)| end.min(*start));
    for column in axis.columns_of(replica.log_start, unknown_end) {
        for y in rows.clone() {
            pen.draw_text(column, y, 1, " ", unknown_style);
        }
    }
    if replica.epochs.is_empty()
        && matches!(replica.role, ReplicaSyncStatus::Dead | ReplicaSyncStatus::LastComplete)
    {
        let columns = axis.columns_of(replica.log_start, end);
        let available = columns.end.saturating_sub(columns.start + 1);
        pen.draw_text(
            columns.start + 1,
            track.y + track.height / 2,
            available,
            dead_label,
            unknown_style,
        );
    }

    let spans = epoch_spans(replica, axis);
    for span in &spans {
        let columns = axis.columns_of(span.from, span.to);
        let cells = columns.end.saturating_sub(columns.start);
        for y in rows.clone() {
            pen.draw_repeated_glyph(columns.start, y, cells, " ", theme.epoch_style(span.epoch));
        }
    }
    draw_batches(pen, replica, track, axis);

    // The second row names the epochs.
    if track.height < 2 {
        return;
    }
    for span in &spans {
        let columns = axis.columns_of(span.from, span.to);
        let available = columns.end.saturating_sub(columns.start + 1);
        let long = format!("epoch {}", span.epoch);
        let text = if available > width(&long) { long } else { format!("e{}", span.epoch) };
        if available >= width(&text) {
            let style = theme.epoch_style(span.epoch).add_modifier(Modifier::BOLD);
            pen.draw_text(columns.start + 1, track.y + 1, available, &text, style);
        }
    }
}

/// The border of each batch, and a word on those that end a transaction.
fn draw_batches(
    pen: &mut Pen<'_>,
    replica: &ReplicaLogView,
    track: &ReplicaRowSpan,
    axis: &OffsetAxis,
) {
    let end = replica.log_end.unwrap_or(0);
    let batches = replica.batches.as_deref().unwrap_or_default();
    let mut is_previous_wide = true;
    for batch in batches.iter().filter(|batch| batch.base_offset < end) {
        let Some(column) = axis.column_of(batch.base_offset) else { continue };
        let cells = axis.columns_of(batch.base_offset, (batch.last_offset + 1).min(end)).len();

        // Borders between batches of less than two cells would be misleading. If each record has
        // several cells, the borders need more room.
        let is_wide = match axis.cells_per_offset {
            ..=1 => cells >= 2 && axis.column_of(batch.last_offset) != Some(column),
            _ => cells >= 4,
        };
        let has_border = is_wide || is_previous_wide;
        is_previous_wide = is_wide;
        if !has_border {
            continue;
        }

        let style = pen.theme.epoch_style(batch.leader_epoch);
        for y in track.y..track.y + track.height {
            pen.draw_text(column, y, 1, BORDER, style);
        }
        let available = u16::try_from(cells).unwrap_or(0).saturating_sub(1);
        if batch.is_control && track.height > 2 && available >= 1 {
            pen.draw_text(column + 1, track.y + 2, available, "end", style);
        }
    }
}

/// How many of the first cells in some columns of a row have this symbol.
fn leading_cells_with(pen: &Pen<'_>, columns: Range<u16>, y: u16, symbol: &str) -> u16 {
    let has_symbol = |x: &u16| pen.buffer.cell((*x, y)).is_some_and(|cell| cell.symbol() == symbol);
    columns.take_while(has_symbol).count() as u16
}

/// The first offset of each batch that has room for all its digits.
fn draw_batch_offsets(
    pen: &mut Pen<'_>,
    replica: &ReplicaLogView,
    track: &ReplicaRowSpan,
    axis: &OffsetAxis,
) {
    let end = replica.log_end.unwrap_or(0);
    let batches = replica.batches.as_deref().unwrap_or_default();
    for batch in batches.iter().filter(|batch| batch.base_offset >= axis.from) {
        let columns = axis.columns_of(batch.base_offset, (batch.last_offset + 1).min(end));
        if columns.len() < NUMBERED_BATCH_CELLS {
            continue;
        }

        let x = columns.start + 1;
        let text = format_offset(batch.base_offset);
        if width(&text) <= leading_cells_with(pen, x..columns.end, track.y, " ") {
            pen.draw_text(
                x,
                track.y,
                width(&text),
                &text,
                pen.theme.epoch_style(batch.leader_epoch),
            );
        }
    }
}

/// The columns of the records that a replica lacks, if it is down or out of sync.
fn missing_columns(
    detail: &PartitionDetailView,
    replica: &ReplicaLogView,
    axis: &OffsetAxis,
) -> Option<Range<u16>> {
    let keeps_up = replica.in_isr && replica.role.is_running();
    if keeps_up || replica.behind == 0 || replica.diverges_at.is_some() {
        return None;
    }

    // A cell with records of both kinds belongs to the log.
    let columns =
        axis.columns_of(0, replica.log_end?).end..axis.columns_of(0, detail.log_end()?).end;
    (!columns.is_empty()).then_some(columns)
}

/// Marks the records that a replica lacks, as the scene does.
fn draw_missing_records(
    pen: &mut Pen<'_>,
    detail: &PartitionDetailView,
    replica: &ReplicaLogView,
    track: &ReplicaRowSpan,
    axis: &OffsetAxis,
) {
    let Some(columns) = missing_columns(detail, replica, axis) else { return };
    let style = pen.theme.fg(ColorRole::Faint);
    for y in track.y..track.y + track.height {
        pen.draw_repeated_glyph(
            columns.start,
            y,
            columns.end - columns.start,
            glyphs::MISSING,
            style,
        );
    }
}

/// The time since a replica was last caught up, if it lags.
fn lag_time(view: &ClusterView, replica: &ReplicaLogView) -> Option<String> {
    format_lag_time(replica.last_caught_up?.lag_ms(view.at_ms))
}

/// Says where such a replica's log ends, which may be far to the left of the axis, how many records
/// it lacks, and for what `time`.
fn draw_missing_label(
    pen: &mut Pen<'_>,
    detail: &PartitionDetailView,
    replica: &ReplicaLogView,
    time: Option<String>,
    track: &ReplicaRowSpan,
    axis: &OffsetAxis,
) {
    let Some(columns) = missing_columns(detail, replica, axis) else { return };
    let Some(end) = replica.log_end.map(format_offset) else { return };
    let arrow = glyphs::ARROW_LEFT;
    let records = pluralize(replica.behind, "record");
    let caught_up = time.map_or_else(String::new, |time| format!(", last caught up {time} ago"));
    let labels = [
        format!("{arrow} its log ends at {end}, and lacks {records}{caught_up} "),
        format!("{arrow} its log ends at {end}, and lacks {records} "),
        format!("{arrow} ends at {end}, lacks {records} "),
        format!("{arrow} ends at {end} "),
    ];

    // A watermark can cross the range, so the label takes the first place where it fits.
    let y = track.y + (track.height - 1) / 2;
    for label in labels {
        let cells = width(&label);
        let fits = |x: &u16| leading_cells_with(pen, *x..columns.end, y, glyphs::MISSING) >= cells;
        if let Some(x) = columns.clone().find(fits) {
            pen.draw_text(x, y, cells, &label, pen.theme.fg(ColorRole::Lag));
            return;
        }
    }
}

/// The end of a log that is hatched.
#[derive(Debug, Clone, Copy)]
struct HatchedRange {
    from: i64,
    /// The offset after the last.
    to: i64,
    /// What follows the number of its records.
    word: &'static str,
}

/// The records of a replica that will be truncated, or were just truncated. During a replay, those
/// of its step.
fn hatched_range(
    detail: &PartitionDetailView,
    replica: &ReplicaLogView,
    replay_step: Option<u8>,
) -> Option<HatchedRange> {
    if let Some(step) = replay_step {
        let truncation =
            detail.truncation.as_ref().filter(|truncation| truncation.broker == replica.broker)?;
        let word = match step {
            1 => "extra",
            2 => "asked for",
            3 => "cut",
            _ => return None,
        };
        return Some(HatchedRange { from: truncation.to, to: truncation.from, word });
    }

    if let Some((from, to)) = replica.diverges_at.zip(replica.log_end) {
        return Some(HatchedRange { from, to, word: "to cut" });
    }
    let (from, to) = truncated_range(detail, replica)?;
    Some(HatchedRange { from, to, word: "cut" })
}

/// Draws the [`hatched_range`] of a replica, with the number of its records.
fn draw_divergent_tail(
    pen: &mut Pen<'_>,
    replica: &ReplicaLogView,
    track: &ReplicaRowSpan,
    axis: &OffsetAxis,
    range: HatchedRange,
) {
    let theme = pen.theme;
    let HatchedRange { from, to, word } = range;
    let columns = axis.columns_of(from, to);
    let cells = columns.end.saturating_sub(columns.start);
    if cells == 0 {
        return;
    }

    // Records that were fetched since are drawn normally, and only the last row shows the
    // truncation.
    let has_regrown =
        replica.diverges_at.is_none() && replica.log_end.is_some_and(|end| end > from);
    if has_regrown && track.height == 1 {
        return;
    }
    let top = if has_regrown { track.y + track.height - 1 } else { track.y };
    for y in top..track.y + track.height {
        pen.clear(
            Rect { x: columns.start, y, width: cells, height: 1 },
            crate::theme::ThemeBackgroundRole::Canvas,
        );
        pen.draw_repeated_glyph(columns.start, y, cells, glyphs::CUT, theme.fg(ColorRole::Dead));
        pen.draw_text(columns.start, y, 1, CUT_POINT, theme.bold(ColorRole::Dead));
    }

    let chip = format!(" {} {word} ", format_offset(to - from));
    let middle = track.y + track.height.saturating_sub(2).max(u16::from(track.height > 1));
    let y = middle.max(top);
    // Beside the range, over the text of newer records.
    let beside = columns.end + u16::from(!has_regrown);
    let x = if cells >= width(&chip) + 2 { columns.start + 2 } else { beside };
    if x + width(&chip) <= axis.end_column() {
        pen.draw_text(x, y, width(&chip), &chip, theme.badge_style(ColorRole::Dead));
    } else {
        pen.draw_text_right(axis.x, columns.start, y, &chip, theme.badge_style(ColorRole::Dead));
    }
}

/// The high watermark and, with an open transaction, the last stable offset, through all rows, with
/// their names below.
fn draw_watermarks(
    pen: &mut Pen<'_>,
    detail: &PartitionDetailView,
    axis: &OffsetAxis,
    layout: &PartitionScreenLayout,
) {
    let theme = pen.theme;
    let top = layout.marks.unwrap_or(layout.ruler + 1);
    let high_watermark = detail.high_watermark;
    let stable = detail
        .last_stable_offset
        .filter(|stable| high_watermark.is_some_and(|high| *stable < high));

    let draw_line = |pen: &mut Pen<'_>, at: Option<i64>, glyph: &str| {
        let column = at.and_then(|at| axis.column_of(at))?;
        for y in top..layout.watermark_row {
            let style = theme.bold(ColorRole::Text);
            pen.draw_text(column, y, 1, glyph, style);
        }
        Some(column)
    };
    let stable_at = draw_line(pen, stable, LSO);
    let high_at = draw_line(pen, high_watermark, glyphs::BAR);

    // The label of the high watermark is at the right of its line if it fits there.
    let y = layout.watermark_row;
    let mut free_until = axis.end_column();
    if let (Some(high), Some(column)) = (high_watermark, high_at) {
        let label = format!(" HW {}", format_offset(high));
        pen.draw_text(column, y, 1, glyphs::BAR, theme.bold(ColorRole::Text));
        let available = pen.buffer.area.right().saturating_sub(column + 1);
        if width(&label) <= available {
            pen.draw_text(column + 1, y, available, &label, theme.bold(ColorRole::Text));
            free_until = column;
        } else {
            let label = format!("HW {} ", format_offset(high));
            free_until = pen
                .draw_text_right(axis.x, column, y, &label, theme.bold(ColorRole::Text))
                .saturating_sub(1);
        }
    }

    // The label of the last stable offset is at the left of its line, with the longest explanation
    // that fits.
    let (Some(stable), Some(column)) = (stable, stable_at) else { return };
    let owner = detail
        .producers
        .iter()
        .find(|producer| producer.state.summary.transaction_start_offset().is_some());
    let owner = owner.map(|producer| match &producer.transactional_id {
        Some(id) => id.to_string(),
        None => producer.state.summary.producer_id.to_string(),
    });
    let owner = owner.map_or(String::new(), |owner| format!(": transaction {owner} is open"));
    let label = format!("LSO {} ", format_offset(stable));
    let dim = theme.fg(ColorRole::Dim);
    let line = theme.fg(ColorRole::Line);

    for before in [
        format!("readers with read_committed stop at the LSO{owner} "),
        "open transaction ".to_owned(),
        String::new(),
    ] {
        let pieces: [StyledText<'_>; 4] = [
            styled(before, dim),
            styled("─", line),
            styled(label.as_str(), theme.fg(ColorRole::Text)),
            styled("┘", theme.fg(ColorRole::Text)),
        ];
        let cells = styled_width(&pieces);
        if column + 1 >= axis.x + cells && column < free_until {
            pen.draw_styled(column + 1 - cells, y, cells, &pieces);
            pen.draw_repeated_glyph(
                column + 1,
                y,
                free_until.saturating_sub(column + 1),
                "─",
                line,
            );
            return;
        }
    }
}

/// The log end offset, and its meaning.
fn draw_log_end(
    pen: &mut Pen<'_>,
    view: &ClusterView,
    detail: &PartitionDetailView,
    replica: &ReplicaLogView,
    track: &ReplicaRowSpan,
    layout: &PartitionScreenLayout,
) {
    let theme = pen.theme;
    let x = layout.right + 1;
    let cells = pen.buffer.area.right().saturating_sub(x + 1);
    if cells < 8 {
        return;
    }

    let end = replica.log_end.map_or(UNKNOWN.to_owned(), format_offset);
    let mut first =
        vec![styled("LEO ", theme.fg(ColorRole::Dim)), styled(end, theme.bold(ColorRole::Text))];
    if let Some(at) = replica.diverges_at {
        first.push(styled(format!(" → {}", format_offset(at)), theme.fg(ColorRole::Dead)));
    }
    if styled_width(&first) > cells {
        first.remove(0);
    }
    // A replica with a single row shows its lag, from which its log end follows.
    let is_leader = replica.role == ReplicaSyncStatus::Leader;
    if track.height > 1 || is_leader {
        pen.draw_styled(x, track.y, cells, &first);
    }
    if track.height < 2 && is_leader {
        return;
    }

    let (role, text) = match replica.role {
        ReplicaSyncStatus::Leader if view.awaits_prediction() => {
            (ColorRole::Lead, "leader".to_owned())
        }
        ReplicaSyncStatus::Leader => match detail.writes {
            PartitionWriteState::NoLeader | PartitionWriteState::Unknown => {
                (ColorRole::Lead, "leader".to_owned())
            }
            PartitionWriteState::NotEnoughReplicas => {
                (ColorRole::Dead, "refuses acks=all".to_owned())
            }
            PartitionWriteState::DiskFull => (ColorRole::Dead, "disk full".to_owned()),
            PartitionWriteState::Stalled { .. } => (ColorRole::Lag, "acks=all waits".to_owned()),
            PartitionWriteState::Accepted => (ColorRole::Lead, "accepts writes".to_owned()),
        },
        _ if replica.log_end.is_none() => (ColorRole::Dim, "unknown".to_owned()),
        // A lag is the distance to the longest log, which may be that of a broker that has not
        // reported it.
        _ if detail.leader.is_none()
            && detail.replicas.iter().any(|other| other.log_end.is_none()) =>
        {
            (
                ColorRole::Dim,
                format!("lag {}", Measured::AtLeast(replica.behind).format(format_lag)),
            )
        }
        ReplicaSyncStatus::Dead | ReplicaSyncStatus::LastComplete => {
            (ColorRole::Dim, format!("lag {}, down", format_lag(replica.behind)))
        }
        _ if replica.diverges_at.is_some() => {
            (ColorRole::Lag, format!("lag {} after cut", format_lag(replica.behind)))
        }
        ReplicaSyncStatus::InSync if replica.behind == 0 => (ColorRole::Sync, "lag 0".to_owned()),
        ReplicaSyncStatus::InSync => {
            (ColorRole::Sync, format!("lag {}", format_lag(replica.behind)))
        }
        _ => (ColorRole::Lag, format!("lag {}", format_lag(replica.behind))),
    };

    // The time decides the ISR, so it is the last to give way. Beside it, the first column says
    // whether the broker is down.
    let records = format_lag(replica.behind);
    let forms = match lag_time(view, replica) {
        Some(time) if replica.log_end.is_none() => vec![format!("lag {time}"), time],
        Some(time) => vec![
            format!("{text}, {time}"),
            format!("lag {records}, {time}"),
            format!("{records}, {}", time.replace(' ', "")),
            time,
        ],
        None if is_leader => vec![text],
        None => vec![text, format!("lag {records}")],
    };
    let text = forms.into_iter().find(|form| width(form) <= cells).unwrap_or_default();
    pen.draw_text(x, track.y + u16::from(track.height > 1), cells, &text, theme.fg(role));

    if track.height > 2 && replica.log_start > 0 {
        pen.draw_text(
            x,
            track.y + 2,
            cells,
            &format!("from {}", format_offset(replica.log_start)),
            theme.fg(ColorRole::Faint),
        );
    }
}
