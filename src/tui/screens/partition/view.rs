//! Draws the Partition screen: the replicas of a partition on one axis of offsets.
//!
//! ```text
//! ‹ orders-0 ›  ◆ leader 3  epoch 8  ISR 3, 1  min ISR 2  HW 12,866 +212/s    ■ epoch 7  ■ epoch 8   1 cell = 1 record
//! OFFSET        12,800              12,820              12,840              12,860
//! ◆ broker 3    ▏12,788 ▏12,796  ▏12,805▏12,812 ▏     ▏12,826 ▏     ▏12,840 ▏    ┊    ┃▏            LEO 12,873
//! ◌ broker 2    ▏12,788 ▏12,796  ▏12,805▏12,812 ▏     ▏12,826 ▏     ⇤╱╱╱ 14 to cut ╱╱╱              LEO 12,854 → 12,840
//! ╭─ 1 14 extra ─╮ ╭─ 2 Asks where ─╮ ╭─ 3 Cuts its log ─╮ ╭─ 4 Copies, rejoins ─╮
//! Leader epochs ──────────    Replica sets ──────────    Producers ──────────
//! ```
//! Invariants: drawing and the mouse share [`current_layout`]. Only one range of offsets of one
//! partition is drawn.

use super::layout::{PartitionScreenLayout, current_layout};
use super::{PartitionScreen, tables, tracks, truncation};
use crate::glyphs;
use crate::layout::{ScreenLayout, WidthBreakpoint};
use crate::model::Model;
use crate::numbers::{UNKNOWN, format_count, format_offset, pluralize};
use crate::pen::{Pen, StyledText, styled, styled_width, truncate_partition_name, width};
use crate::theme::{ColorRole, Theme};
use crate::widgets::offset_axis::OffsetAxis;
use kafkarium_command::values::join_ids_with_spaces;
use kafkarium_view::{BrokerId, ClusterView, PartitionDetailView, ViewTimeMode};
use ratatui::layout::{Position, Rect};

/// The target of a click.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PartitionClickTarget {
    Replica(BrokerId),
    /// The steps of a truncation.
    Truncation,
    Tables,
    /// Anything else.
    Nothing,
}

/// The target at a place.
pub(super) fn hit_test(
    model: &Model,
    detail: &PartitionDetailView,
    frame: ScreenLayout,
    at: Position,
) -> PartitionClickTarget {
    let y = at.y;
    let layout = current_layout(model, detail, frame);

    if let Some(track) =
        layout.tracks.iter().find(|track| (track.y..track.y + track.height).contains(&y))
    {
        return PartitionClickTarget::Replica(detail.replicas[track.index].broker);
    }

    let within = |area: Rect| (area.y..area.bottom()).contains(&y);
    if within(layout.truncation) {
        PartitionClickTarget::Truncation
    } else if within(layout.tables) {
        PartitionClickTarget::Tables
    } else {
        PartitionClickTarget::Nothing
    }
}

/// Draws the screen into the frame's body.
pub(super) fn draw(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, frame: ScreenLayout) {
    let Some(detail) = view.partition_detail.as_deref() else {
        draw_empty_state(pen, model, frame.body);
        return;
    };
    let layout = current_layout(model, detail, frame);
    let PartitionScreen { from, per_cell, cells_per_offset, .. } = model.partition;
    let axis = OffsetAxis { x: layout.x, cells: layout.cells, from, per_cell, cells_per_offset };

    draw_summary(pen, detail, &axis, &layout, frame, is_log_unrecorded(view, detail));
    tracks::draw_replica_logs(pen, model, view, detail, &axis, &layout, frame);
    if let Some(truncation) = &detail.truncation
        && layout.truncation.height > 0
    {
        truncation::draw_truncation_steps(
            pen,
            detail,
            truncation,
            model.partition.current_replay_step(model.now_ms),
            layout.truncation,
            frame,
        );
    }
    if !model.is_watching_lesson() {
        tables::draw_partition_tables(pen, view, detail, &model.partition, layout.tables, frame);
    }
}

/// Whether the content of the logs is unknown because it was not recorded at the time that is
/// shown.
fn is_log_unrecorded(view: &ClusterView, detail: &PartitionDetailView) -> bool {
    let has_batches = detail.replicas.iter().any(|replica| replica.batches.is_some());
    !has_batches && view.host.can.recall && matches!(view.clock, ViewTimeMode::Rewound { .. })
}

fn draw_empty_state(pen: &mut Pen<'_>, model: &Model, body: Rect) {
    let theme = pen.theme;
    let text = match &model.cluster.list.selected {
        Some(name) => format!("There is no partition {name}."),
        None => "There is no partition yet.".to_owned(),
    };
    let lines = [
        (text.as_str(), theme.bold(ColorRole::Text)),
        (
            "This screen shows the replicas of one partition beside each other.",
            theme.fg(ColorRole::Dim),
        ),
        ("Choose one on screen 1 with ↵, or type :xray orders-0.", theme.fg(ColorRole::Client)),
    ];
    pen.draw_centered_lines(body, lines);
}

/// `‹ orders-0 ›  ◆ leader 3  epoch 8 …`, with the legend of the colours at the right if there is
/// room.
fn draw_summary(
    pen: &mut Pen<'_>,
    detail: &PartitionDetailView,
    axis: &OffsetAxis,
    layout: &PartitionScreenLayout,
    frame: ScreenLayout,
    is_unrecorded: bool,
) {
    let theme = pen.theme;
    let x = frame.body.x + 1;
    let end = frame.body.right().saturating_sub(1);
    let numbers = summary_pieces(theme, detail, frame);
    let name = detail.name.to_string();
    let name = truncate_partition_name(
        &name,
        (end - x).saturating_sub(styled_width(&numbers) + 4).max(frame.body.width / 3),
    );

    let arrow = |exists: bool| theme.bold(if exists { ColorRole::Focus } else { ColorRole::Line });
    let title = [
        styled("‹ ", arrow(detail.previous.is_some())),
        styled(name, theme.bold(ColorRole::Text)),
        styled(" ›", arrow(detail.next.is_some())),
    ];
    let title_end = pen.draw_styled(x, layout.title, end - x, &title);
    pen.record_key(Rect::new(x - 1, layout.title, 3, 1), "h");
    pen.record_key(Rect::new(title_end - 2, layout.title, 3, 1), "l");
    let free_from = pen.draw_styled(title_end, layout.title, end - title_end, &numbers) + 2;

    let notes = [
        "batches not recorded, because this screen was closed",
        "batches not recorded",
        "not recorded",
    ];
    if is_unrecorded
        && let Some(note) = notes.into_iter().find(|note| free_from + width(note) <= end)
    {
        pen.draw_text_right(free_from, end, layout.title, note, theme.fg(ColorRole::Lag));
        return;
    }

    let mut legend = legend_pieces(theme, detail, axis);
    while !legend.is_empty() && free_from + styled_width(&legend) > end {
        legend.drain(..legend.len().min(2));
    }
    pen.draw_styled_right(free_from, end, layout.title, &legend);
}

/// The leader, epoch, ISR and high watermark of a partition.
fn summary_pieces(
    theme: &Theme,
    detail: &PartitionDetailView,
    frame: ScreenLayout,
) -> Vec<StyledText<'static>> {
    let dim = theme.fg(ColorRole::Dim);
    let strong = theme.bold(ColorRole::Text);
    let is_narrow = frame.width == WidthBreakpoint::Narrow;
    let gap = if is_narrow { "  " } else { "   " };

    let mut pieces = vec![styled(gap, dim)];
    match detail.leader {
        Some(leader) => {
            pieces.push(styled(
                if is_narrow { "◆ " } else { "◆ leader " },
                theme.fg(ColorRole::Lead),
            ));
            pieces.push(styled(leader.to_string(), strong));
        }
        None => {
            pieces.push(styled(format!("{} no leader", glyphs::DEAD), theme.bold(ColorRole::Dead)))
        }
    }

    let in_sync = detail.in_sync();
    let count_style = if in_sync.running < detail.min_isr as usize {
        theme.bold(ColorRole::Dead)
    } else {
        strong
    };
    let isr_style = if in_sync.is_metadata_outdated() { dim } else { count_style };
    let format_or_unknown = |value: Option<i64>| value.map_or(UNKNOWN.to_owned(), format_offset);
    pieces.extend([
        styled(format!("{gap}epoch "), dim),
        styled(detail.leader_epoch.to_string(), strong),
        styled(format!("{gap}ISR "), dim),
        styled(join_ids_with_spaces(&detail.isr), isr_style),
    ]);
    if in_sync.is_metadata_outdated() {
        let source = if is_narrow { "" } else { " in the metadata" };
        pieces.extend([
            styled(source, dim),
            styled(format!(" ({} running)", in_sync.running), count_style),
        ]);
    }
    if !is_narrow {
        let min_isr =
            if detail.min_isr > 0 { detail.min_isr.to_string() } else { UNKNOWN.to_owned() };
        pieces.extend([styled(format!("{gap}min ISR "), dim), styled(min_isr, strong)]);
    }

    pieces.extend([
        styled(format!("{gap}HW "), dim),
        styled(format_or_unknown(detail.high_watermark), strong),
    ]);
    match (detail.stalled_since_ms, detail.records_per_s) {
        (Some(_), _) => {
            pieces.push(styled(format!(" {} stalled", glyphs::HALTED), theme.fg(ColorRole::Lag)))
        }
        (None, Some(rate)) => {
            pieces.push(styled(format!(" +{}/s", rate.format(format_count)), dim))
        }
        (None, None) => {}
    }
    pieces
}

/// The colours of the newest epochs, the hatching and the scale, in pairs of pieces, the least
/// important first.
fn legend_pieces(
    theme: &Theme,
    detail: &PartitionDetailView,
    axis: &OffsetAxis,
) -> Vec<StyledText<'static>> {
    let dim = theme.fg(ColorRole::Dim);
    let scale = match axis.cells_per_offset {
        ..=1 => format!("1 cell = {}", pluralize(axis.per_cell.max(1), "record")),
        wide => format!("1 record = {wide} cells"),
    };

    let mut legend = Vec::new();
    for epoch in tracks::epochs_in_view(detail, axis).into_iter().rev().take(3) {
        legend.push(styled("  ", theme.epoch_style(epoch)));
        legend.push(styled(format!(" epoch {epoch}   "), dim));
    }
    if detail.replicas.iter().any(|replica| replica.diverges_at.is_some()) {
        legend.push(styled("╱╱", theme.fg(ColorRole::Dead)));
        legend.push(styled(" not on the leader   ", dim));
    }
    legend.push(styled(scale, theme.fg(ColorRole::Text)));
    legend
}
