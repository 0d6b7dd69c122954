//! The replicas' logs on one axis: batches coloured by leader epoch, the high watermark, the last stable offset, and
//! records that will be truncated.
//!
//! Invariants: a column is the same offset in every row. The colour is the epoch of the first offset in a cell, and
//! unknown epochs have none.

use super::layout::{PartitionScreenLayout, ReplicaRowSpan, name_width, selected_replica_index};
use crate::glyphs;
use crate::layout::{ScreenLayout, WidthBreakpoint};
use crate::model::Model;
use crate::numbers::{UNKNOWN, format_lag, format_offset, pluralize};
use crate::pen::{Pen, StyledText, styled, styled_width, truncate_middle, width};
use crate::theme::ColorRole;
use crate::widgets::large_text::{LARGE_LETTER_CELLS, draw_large_text};
use crate::widgets::mark;
use crate::widgets::offset_axis::OffsetAxis;
use kafkarium_view::{
    BrokerState, ClusterView, PartitionDetailView, PartitionWriteState, ReplicaLogView, ReplicaSyncStatus,
    TruncationStage,
};
use ratatui::layout::Rect;
use ratatui::style::Modifier;
use std::collections::BTreeSet;
use std::ops::Range;

/// Last stable offset.
const LSO: &str = "┊";
/// The point of a truncation.
const CUT_POINT: &str = "⇤";
/// For records that only a dead broker has.
const ONLY_HERE_LABEL: &str = "only here";
/// For records that only other replicas have.
const NOTHING_HERE_LABEL: &str = "nothing here";
/// For records that were deleted by compaction.
const COMPACTED: &str = " compacted ";
/// For a replica whose log was not read before its broker died.
const NOT_READ_LABEL: &str = "not read since it died";
/// For a dead broker of an attached cluster, whose logs can never be read from outside.
const LAST_REPORTED_LABEL: &str = "as last reported";
/// Between batches.
const BORDER: &str = "▏";

/// The visible leader epochs, in order.
pub(super) fn epochs_in_view(detail: &PartitionDetailView, axis: &OffsetAxis) -> Vec<i32> {
    let mut epochs = BTreeSet::new();
    for replica in &detail.replicas {
        epochs.extend(epoch_spans(replica, axis).into_iter().map(|(epoch, ..)| epoch));
    }
    epochs.into_iter().collect()
}

/// The visible ranges of a replica, one for each epoch and without compacted offsets: epoch, first offset, and the offset after the last.
fn epoch_spans(replica: &ReplicaLogView, axis: &OffsetAxis) -> Vec<(i32, i64, i64)> {
    let end = replica.log_end.unwrap_or(0).min(axis.end_offset());
    let first = replica.log_start.max(axis.from);
    let ends = replica.epochs.iter().skip(1).map(|(_, start)| *start).chain([i64::MAX]);
    let spans =
        replica.epochs.iter().zip(ends).map(|((epoch, start), until)| (*epoch, (*start).max(first), until.min(end)));
    let mut spans: Vec<(i32, i64, i64)> = spans.filter(|(_, from, to)| from < to).collect();
    for (gap, after) in replica.compacted_ranges() {
        let around = |(epoch, from, to): (i32, i64, i64)| [(epoch, from, to.min(gap)), (epoch, from.max(after), to)];
        let is_touched = |(_, from, to): &(i32, i64, i64)| *from < after && gap < *to;
        let cut = |span| if is_touched(&span) { around(span).to_vec() } else { vec![span] };
        spans = spans.into_iter().flat_map(cut).filter(|(_, from, to)| from < to).collect();
    }
    spans
}

/// The offsets that compaction has removed.
fn draw_compacted_offsets(pen: &mut Pen<'_>, replica: &ReplicaLogView, track: &ReplicaRowSpan, axis: &OffsetAxis) {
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
    // Beside a lesson there is no selected replica.
    let selected = selected_replica_index(model, detail).filter(|_| !frame.is_lesson_view);
    let frame_shown = model.partition.current_replay_step(model.now_ms);
    for track in &layout.tracks {
        let replica = &detail.replicas[track.index];
        draw_replica_name(pen, view, detail, replica, track, selected == Some(track.index), frame);
        let dead = if view.host.attached.is_some() { LAST_REPORTED_LABEL } else { NOT_READ_LABEL };
        draw_log(pen, replica, track, axis, dead);
        draw_compacted_offsets(pen, replica, track, axis);
        draw_log_end(pen, view, detail, replica, track, layout);
        if frame.is_lesson_view && track.height > 2 {
            draw_annotations(pen, detail, replica, track, axis);
        }
    }
    draw_watermarks(pen, detail, axis, layout);
    for track in &layout.tracks {
        draw_divergent_tail(pen, detail, &detail.replicas[track.index], track, axis, frame_shown);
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

fn draw_offset_ruler(pen: &mut Pen<'_>, axis: &OffsetAxis, layout: &PartitionScreenLayout, frame: ScreenLayout) {
    let theme = pen.theme;
    pen.draw_text(frame.body.x + 1, layout.ruler, 8, "OFFSET", theme.fg(ColorRole::Faint));
    let every = axis.tick_interval();
    if let Some(y) = layout.marks {
        pen.draw_repeated_glyph(axis.x, y, axis.cells, "─", theme.fg(ColorRole::Line));
    }
    let mut at = axis.from.div_euclid(every) * every;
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
        at = at.saturating_add(every);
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
    let has_cut = replica.role != ReplicaSyncStatus::InSync && truncated_range(detail, replica).is_some();
    let is_cutting = replica.diverges_at.is_some() || has_cut;
    let is_stale_leader = replica.role != ReplicaSyncStatus::Leader
        && replica.diverges_at.is_some()
        && card.is_some_and(|card| card.state.is_responsive());
    let word = match (replica.role, card.map(|card| &card.state)) {
        _ if is_stale_leader && is_before_truncation_stage(detail, TruncationStage::FindingDivergence) => "cut off",
        (ReplicaSyncStatus::Dead | ReplicaSyncStatus::LastComplete, _) => mark.label,
        (_, Some(BrokerState::Starting)) => "starting",
        _ if is_cutting => "truncating",
        _ => mark.label,
    };
    let x = frame.body.x;
    let cells = name_width(frame) - 4;
    // `eligible leader` becomes `eligible` if there is no room.
    let fitted = |cells: u16| if width(word) <= cells { word } else { word.split(' ').next().unwrap_or(word) };
    if is_selected {
        for y in track.y..track.y + track.height {
            pen.draw_text(x, y, 1, glyphs::SELECTED, theme.fg(ColorRole::Focus));
        }
    }
    if frame.is_lesson_view && track.height >= LARGE_LETTER_CELLS && frame.width >= WidthBreakpoint::Full {
        let number = replica.broker.to_string();
        let after = x + 2 + LARGE_LETTER_CELLS * width(&number);
        let area = Rect { x: x + 1, y: track.y, width: after - x, height: LARGE_LETTER_CELLS };
        draw_large_text(pen, area, &[number], theme.bold(mark.role));
        pen.draw_text(after, track.y + 1, 1, mark.glyph, theme.bold(mark.role));
        pen.draw_text(
            after + 2,
            track.y + 1,
            cells,
            fitted((x + 3 + cells).saturating_sub(after + 2)),
            theme.fg(ColorRole::Dim),
        );
        return;
    }
    pen.draw_text(x + 1, track.y, 1, mark.glyph, theme.bold(mark.role));
    pen.draw_text(x + 3, track.y, cells, &format!("broker {}", replica.broker), theme.bold(mark.role));
    if track.height > 1 {
        pen.draw_text(x + 3, track.y + 1, cells, fitted(cells), theme.fg(ColorRole::Dim));
    }
    let is_preferred = detail.replicas.first().is_some_and(|first| first.broker == replica.broker);
    let rack = card.and_then(|card| card.rack.as_ref()).map(|rack| format!("rack {rack}"));
    let readers: Vec<&str> =
        detail.follower_readers.iter().filter(|one| one.broker == replica.broker).map(|one| &*one.client).collect();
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
    let is_it = truncation.broker == replica.broker && truncation.stage == TruncationStage::Truncated;
    is_it.then_some((truncation.to, truncation.from))
}

/// The visible log: a colour for each leader epoch, a line and three digits for each batch. `dead`: the text for a dead broker.
fn draw_log(pen: &mut Pen<'_>, replica: &ReplicaLogView, track: &ReplicaRowSpan, axis: &OffsetAxis, dead: &str) {
    let theme = pen.theme;
    let rows = track.y..track.y + track.height;
    let known = epoch_spans(replica, axis);
    let end = replica.log_end.unwrap_or(0);
    let unknown_end = if replica.epochs.is_empty() { end } else { replica.epochs[0].1.min(end) };
    for column in axis.columns_of(replica.log_start, unknown_end) {
        for y in rows.clone() {
            pen.draw_text(column, y, 1, " ", theme.badge_style(ColorRole::Faint));
        }
    }
    if replica.epochs.is_empty() && matches!(replica.role, ReplicaSyncStatus::Dead | ReplicaSyncStatus::LastComplete) {
        let columns = axis.columns_of(replica.log_start, end);
        let available = columns.end.saturating_sub(columns.start + 1);
        let style = theme.badge_style(ColorRole::Faint);
        pen.draw_text(columns.start + 1, track.y + track.height / 2, available, dead, style);
    }
    for (epoch, from, to) in &known {
        let columns = axis.columns_of(*from, *to);
        let cells = columns.end.saturating_sub(columns.start);
        for y in rows.clone() {
            pen.draw_repeated_glyph(columns.start, y, cells, " ", theme.epoch_style(*epoch));
        }
    }
    let heads = replica.batches.as_deref().unwrap_or_default();
    // A batch has a border if it has at least two cells, because narrower ones would be misleading. If each record has
    // several cells, the borders need more room.
    let mut was_wide = true;
    for head in heads.iter().filter(|head| head.base_offset < end) {
        let Some(column) = axis.column_of(head.base_offset) else { continue };
        let cells = axis.columns_of(head.base_offset, (head.last_offset + 1).min(end)).len();
        let is_wide = match axis.cells_per_offset {
            ..=1 => cells >= 2 && axis.column_of(head.last_offset) != Some(column),
            _ => cells >= 4,
        };
        if !std::mem::replace(&mut was_wide, is_wide) && !is_wide {
            continue;
        }
        let style = theme.epoch_style(head.leader_epoch);
        for y in rows.clone() {
            pen.draw_text(column, y, 1, BORDER, style);
        }
        let available = u16::try_from(cells).unwrap_or(0).saturating_sub(1);
        if available >= 3 {
            let digits = match head.base_offset {
                ..1_000 => head.base_offset.to_string(),
                offset => format!("{:03}", offset % 1_000),
            };
            pen.draw_text(column + 1, track.y, available, &digits, style);
        }
        if head.is_control && track.height > 2 && available >= 1 {
            pen.draw_text(column + 1, track.y + 2, available, "end", style);
        }
    }
    if track.height > 1 {
        for (epoch, from, to) in &known {
            let columns = axis.columns_of(*from, *to);
            let available = columns.end.saturating_sub(columns.start + 1);
            let long = format!("epoch {epoch}");
            let text = if available > width(&long) { long } else { format!("e{epoch}") };
            if available >= width(&text) {
                let style = theme.epoch_style(*epoch).add_modifier(Modifier::BOLD);
                pen.draw_text(columns.start + 1, track.y + 1, available, &text, style);
            }
        }
    }
}

/// Describes the records of a replica with a text on its log, for the reader of a lesson who sees the diagram for the first time.
fn draw_annotations(
    pen: &mut Pen<'_>,
    detail: &PartitionDetailView,
    replica: &ReplicaLogView,
    track: &ReplicaRowSpan,
    axis: &OffsetAxis,
) {
    let theme = pen.theme;
    let (Some(_), Some(end), None) = (detail.leader, replica.log_end, replica.diverges_at) else { return };
    if truncated_range(detail, replica).is_some() {
        // `tail` describes the truncated records.
        return;
    }
    let y = track.y + track.height - 1 - track.height / 5;
    let is_leader = detail.leader == Some(replica.broker);
    let texts = match is_leader {
        true => vec![format!("written by broker {}", replica.broker), format!("written by {}", replica.broker)],
        false => vec!["same records".to_owned()],
    };
    let high_watermark = detail.high_watermark.and_then(|high| axis.column_of(high));
    // The text ends at the line of the high watermark.
    let up_to_line = |columns: Range<u16>| match high_watermark {
        Some(high) if high > columns.start && high < columns.end => columns.start..high,
        _ => columns,
    };
    let known = epoch_spans(replica, axis).into_iter().rev();
    let known = known.map(|(epoch, from, to)| (epoch, up_to_line(axis.columns_of(from, to))));
    let known: Vec<_> = known.filter(|(epoch, _)| !is_leader || *epoch == detail.leader_epoch).collect();
    let fitting = texts.iter().find_map(|text| {
        let (epoch, columns) = known.iter().find(|(_, columns)| columns.len() > usize::from(width(text)))?;
        Some((text, *epoch, columns.start + 1))
    });
    if let Some((text, epoch, x)) = fitting {
        pen.draw_text(x, y, width(text), text, theme.epoch_style(epoch));
    }
    if detail.log_end() == Some(0) && is_leader {
        pen.draw_text(axis.x + 2, y, axis.cells, "no records yet", theme.fg(ColorRole::Dim));
        return;
    }
    let is_behind = detail.replicas.iter().any(|other| other.log_end.is_some_and(|other| other > end));
    let Some(column) = axis.column_of(end).filter(|_| is_behind) else { return };
    let cells = width(NOTHING_HERE_LABEL);
    let x = match high_watermark {
        Some(high) if (column + 1..column + 2 + cells).contains(&high) => high + 2,
        _ => column + 2,
    };
    if x + cells <= axis.end_column() {
        pen.draw_text(x, y, cells, NOTHING_HERE_LABEL, theme.fg(ColorRole::Dim));
    }
}

/// The first offset of the records that only a dead broker has.
fn first_unreplicated_offset(detail: &PartitionDetailView, replica: &ReplicaLogView) -> Option<i64> {
    let is_dead = matches!(replica.role, ReplicaSyncStatus::Dead | ReplicaSyncStatus::LastComplete);
    let others = detail.replicas.iter().filter(|other| other.broker != replica.broker);
    let ends: Option<Vec<i64>> = others.map(|other| other.log_end).collect();
    ends?.into_iter().max().filter(|from| is_dead && replica.log_end > Some(*from))
}

/// Records that will be truncated, were just truncated, or are out of reach: hatched, with their number.
fn draw_divergent_tail(
    pen: &mut Pen<'_>,
    detail: &PartitionDetailView,
    replica: &ReplicaLogView,
    track: &ReplicaRowSpan,
    axis: &OffsetAxis,
    shown: Option<u8>,
) {
    let theme = pen.theme;
    let now = replica.diverges_at.and_then(|at| Some((at, replica.log_end?, "to cut")));
    let done = truncated_range(detail, replica).map(|(to, from)| (to, from, "cut"));
    let alone =
        first_unreplicated_offset(detail, replica).and_then(|from| Some((from, replica.log_end?, ONLY_HERE_LABEL)));
    let replayed = detail.truncation.as_ref().filter(|cut| shown.is_some() && cut.broker == replica.broker);
    let replayed = replayed.and_then(|cut| match shown? {
        1 => Some((cut.to, cut.from, "extra")),
        2 => Some((cut.to, cut.from, "asked for")),
        3 => Some((cut.to, cut.from, "cut")),
        _ => None,
    });
    let Some((from, to, word)) = (if shown.is_some() { replayed } else { now.or(done).or(alone) }) else { return };
    let mut columns = axis.columns_of(from, to);
    if word == ONLY_HERE_LABEL && detail.high_watermark.and_then(|high| axis.column_of(high)) == Some(columns.start) {
        // The line of the high watermark passes all replicas.
        columns.start += 1;
    }
    let cells = columns.end.saturating_sub(columns.start);
    if cells == 0 {
        return;
    }
    // Records that were fetched since are drawn normally, and only the last row shows the truncation.
    let has_regrown =
        word != ONLY_HERE_LABEL && replica.diverges_at.is_none() && replica.log_end.is_some_and(|end| end > from);
    if has_regrown && track.height == 1 {
        return;
    }
    let top = if has_regrown { track.y + track.height - 1 } else { track.y };
    for y in top..track.y + track.height {
        pen.clear(Rect { x: columns.start, y, width: cells, height: 1 }, crate::theme::ThemeBackgroundRole::Canvas);
        pen.draw_repeated_glyph(columns.start, y, cells, glyphs::CUT, theme.fg(ColorRole::Dead));
        if word != ONLY_HERE_LABEL {
            pen.draw_text(columns.start, y, 1, CUT_POINT, theme.bold(ColorRole::Dead));
        }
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

/// The high watermark and, with an open transaction, the last stable offset, through all rows, with their names below.
fn draw_watermarks(pen: &mut Pen<'_>, detail: &PartitionDetailView, axis: &OffsetAxis, layout: &PartitionScreenLayout) {
    let theme = pen.theme;
    let top = layout.marks.unwrap_or(layout.ruler + 1);
    let high_watermark = detail.high_watermark;
    let stable = detail.last_stable_offset.filter(|stable| high_watermark.is_some_and(|high| *stable < high));
    let drawn = |pen: &mut Pen<'_>, at: Option<i64>, glyph: &str| {
        let column = at.and_then(|at| axis.column_of(at))?;
        for y in top..layout.watermark_row {
            let style = theme.bold(ColorRole::Text);
            pen.draw_text(column, y, 1, glyph, style);
        }
        Some(column)
    };
    let stable_at = drawn(pen, stable, LSO);
    let high_at = drawn(pen, high_watermark, glyphs::BAR);
    let y = layout.watermark_row;
    let mut end = axis.end_column();
    if let (Some(high), Some(column)) = (high_watermark, high_at) {
        let label = format!(" HW {}", format_offset(high));
        pen.draw_text(column, y, 1, glyphs::BAR, theme.bold(ColorRole::Text));
        let available = pen.buffer.area.right().saturating_sub(column + 1);
        if width(&label) <= available {
            pen.draw_text(column + 1, y, available, &label, theme.bold(ColorRole::Text));
            end = column;
        } else {
            end = pen
                .draw_text_right(
                    axis.x,
                    column,
                    y,
                    &format!("HW {} ", format_offset(high)),
                    theme.bold(ColorRole::Text),
                )
                .saturating_sub(1);
        }
    }
    let (Some(stable), Some(column)) = (stable, stable_at) else { return };
    let owner = detail.producers.iter().find(|producer| producer.state.summary.transaction_start_offset().is_some());
    let owner = owner.map(|producer| match &producer.transactional_id {
        Some(id) => id.to_string(),
        None => producer.state.summary.producer_id.to_string(),
    });
    let owner = owner.map_or(String::new(), |owner| format!(": transaction {owner} is open"));
    let label = format!("LSO {} ", format_offset(stable));
    let dim = theme.fg(ColorRole::Dim);
    let line = theme.fg(ColorRole::Line);
    for before in
        [format!("readers with read_committed stop at the LSO{owner} "), "open transaction ".to_owned(), String::new()]
    {
        let pieces: [StyledText<'_>; 4] = [
            styled(before, dim),
            styled("─", line),
            styled(label.as_str(), theme.fg(ColorRole::Text)),
            styled("┘", theme.fg(ColorRole::Text)),
        ];
        let cells = styled_width(&pieces);
        if column + 1 >= axis.x + cells && column < end {
            pen.draw_styled(column + 1 - cells, y, cells, &pieces);
            pen.draw_repeated_glyph(column + 1, y, end.saturating_sub(column + 1), "─", line);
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
    let mut first = vec![styled("LEO ", theme.fg(ColorRole::Dim)), styled(end, theme.bold(ColorRole::Text))];
    if let Some(at) = replica.diverges_at {
        first.push(styled(format!(" → {}", format_offset(at)), theme.fg(ColorRole::Dead)));
    }
    if styled_width(&first) > cells {
        first.remove(0);
    }
    pen.draw_styled(x, track.y, cells, &first);
    if track.height < 2 {
        return;
    }
    let (role, text) = match replica.role {
        ReplicaSyncStatus::Leader if view.awaits_prediction() => (ColorRole::Lead, "leader".to_owned()),
        ReplicaSyncStatus::Leader => match detail.writes {
            PartitionWriteState::NoLeader | PartitionWriteState::Unknown => (ColorRole::Lead, "leader".to_owned()),
            PartitionWriteState::NotEnoughReplicas => (ColorRole::Dead, "refuses acks=all".to_owned()),
            PartitionWriteState::DiskFull => (ColorRole::Dead, "disk full".to_owned()),
            PartitionWriteState::Stalled { .. } => (ColorRole::Lag, "acks=all waits".to_owned()),
            PartitionWriteState::Accepted => (ColorRole::Lead, "accepts writes".to_owned()),
        },
        _ if replica.log_end.is_none() => (ColorRole::Dim, "unknown".to_owned()),
        ReplicaSyncStatus::Dead | ReplicaSyncStatus::LastComplete => {
            (ColorRole::Dim, format!("lag {}, down", format_lag(replica.behind)))
        }
        _ if replica.diverges_at.is_some() => (ColorRole::Lag, format!("lag {} after cut", format_lag(replica.behind))),
        ReplicaSyncStatus::InSync if replica.behind == 0 => (ColorRole::Sync, "lag 0".to_owned()),
        ReplicaSyncStatus::InSync => (ColorRole::Sync, format!("lag {}", format_lag(replica.behind))),
        _ => (ColorRole::Lag, format!("lag {}", format_lag(replica.behind))),
    };
    pen.draw_text(x, track.y + 1, cells, &text, theme.fg(role));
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
