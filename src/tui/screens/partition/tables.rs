//! Tables about a partition: leader epochs of each replica, the sets of replicas, producers with their transactions.
//!
//! Invariant: a list that is cut names its length.

use crate::glyphs;
use crate::layout::{ScreenLayout, WidthBreakpoint};
use crate::numbers::{UNKNOWN, format_offset, pluralize};
use crate::pen::{Pen, styled, truncate_middle, width, wrap};
use crate::theme::ColorRole;
use kafkarium_view::{
    BrokerId, ClusterView, PartitionDetailView, PartitionWriteState, ProducerDetailView, ReplicaLogView,
    ReplicaSyncStatus,
};
use ratatui::layout::Rect;

/// The number of tables, for steps through them if not all fit.
pub(crate) const PANES: u8 = 3;

/// Draws as many of the three as fit, starting with `pane`.
pub(super) fn draw_partition_tables(
    pen: &mut Pen<'_>,
    view: &ClusterView,
    detail: &PartitionDetailView,
    pane: u8,
    area: Rect,
    frame: ScreenLayout,
) {
    if area.height < 2 {
        return;
    }

    let widths: Vec<u16> = match frame.width {
        WidthBreakpoint::Narrow => vec![area.width],
        WidthBreakpoint::Medium => vec![area.width / 2 - 1, area.width - area.width / 2 - 1],
        WidthBreakpoint::Full | WidthBreakpoint::Wide => {
            vec![area.width * 3 / 10, area.width / 4, area.width - area.width * 11 / 20 - 4]
        }
    };

    let first = if widths.len() == usize::from(PANES) { 0 } else { usize::from(pane % PANES) };
    let mut x = area.x;
    for (index, width) in widths.into_iter().enumerate() {
        let table = Rect { x, width, ..area };
        match (first + index) % usize::from(PANES) {
            0 => draw_epochs(pen, detail, table),
            1 => draw_replica_sets(pen, view, detail, table),
            _ => draw_producers(pen, detail, table),
        }
        x += width + 2;
    }
}

fn draw_heading(pen: &mut Pen<'_>, area: Rect, title: &str, details: &str) -> Rect {
    let theme = pen.theme;
    let details = [styled(details.to_owned(), theme.fg(ColorRole::Dim))];
    pen.draw_heading(area, area.y, title.to_owned(), &details);
    Rect { y: area.y + 1, height: area.height - 1, ..area }
}

/// The start of each epoch on each replica. Differences from the leader are marked.
fn draw_epochs(pen: &mut Pen<'_>, detail: &PartitionDetailView, area: Rect) {
    let theme = pen.theme;
    let area = draw_heading(pen, area, "Leader epochs", "start offset per replica");
    let Some(of_leader) = detail.leader_replica().or(detail.replicas.first()) else { return };

    let mut epochs: Vec<i32> =
        detail.replicas.iter().flat_map(|replica| replica.epochs.iter().map(|(epoch, _)| *epoch)).collect();
    epochs.sort();
    epochs.dedup();
    if epochs.is_empty() {
        let reason = if detail.is_attached { "only brokers exchange them" } else { "no broker has reported yet" };
        pen.draw_text(area.x, area.y, area.width, reason, theme.fg(ColorRole::Dim));
        return;
    }

    let column = 12.min(area.width.saturating_sub(8) / u16::try_from(detail.replicas.len()).unwrap_or(1).max(1)).max(9);
    let visible_replicas = usize::from(area.width.saturating_sub(7) / column);
    pen.draw_text(area.x, area.y, 6, "EPOCH", theme.fg(ColorRole::Faint));
    for (replica, index) in detail.replicas.iter().take(visible_replicas).zip(0_u16..) {
        let end = area.x + 7 + (index + 1) * column;
        pen.draw_text_right(
            area.x,
            end.saturating_sub(1),
            area.y,
            &format!("broker {}", replica.broker),
            theme.fg(ColorRole::Faint),
        );
    }

    // The newest epochs that fit.
    let has_note = area.height >= 6;
    let rows = usize::from(area.height.saturating_sub(1 + 2 * u16::from(has_note)));
    let shown = &epochs[epochs.len().saturating_sub(rows)..];
    for (epoch, y) in shown.iter().zip(area.y + 1..) {
        pen.draw_text(area.x, y, 5, &format!("{epoch:^5}"), theme.epoch_style(*epoch));
        let leader_start = epoch_start(&of_leader.epochs, *epoch);
        let mut differs = false;
        for (replica, index) in detail.replicas.iter().take(visible_replicas).zip(0_u16..) {
            let end = (area.x + 7 + (index + 1) * column).saturating_sub(1);
            let own = epoch_start(&replica.epochs, *epoch);
            let diverges = replica.diverges_at.is_some_and(|at| leader_start.or(own).is_some_and(|start| start >= at));
            let (text, style) = match own {
                _ if replica.epochs.is_empty() => (UNKNOWN.to_owned(), theme.fg(ColorRole::Faint)),
                Some(start) if own == leader_start => (format_offset(start), theme.fg(ColorRole::Text)),
                Some(start) if diverges => (format_offset(start), theme.bold(ColorRole::Dead)),
                Some(start) => (format_offset(start), theme.fg(ColorRole::Dim)),
                None if diverges => ("missing".to_owned(), theme.bold(ColorRole::Dead)),
                None => ("not yet".to_owned(), theme.fg(ColorRole::Faint)),
            };
            differs |= diverges && own != leader_start;
            pen.draw_text_right(area.x + 6, end, y, &text, style);
        }

        if differs {
            let x = area.x + 7 + column * u16::try_from(visible_replicas.min(detail.replicas.len())).unwrap_or(1);
            if x + 9 <= area.right() {
                pen.draw_text(x, y, 9, "◂ differs", theme.fg(ColorRole::Dead));
            }
        }
    }

    if has_note {
        let text = "Equal starts mean equal records.";
        let y = area.y + 2 + u16::try_from(shown.len()).unwrap_or(0);
        pen.draw_text(area.x, y, area.width, text, theme.fg(ColorRole::Dim));
    }
}

fn epoch_start(epochs: &[(i32, i64)], epoch: i32) -> Option<i64> {
    epochs.iter().find(|(known, _)| *known == epoch).map(|(_, start)| *start)
}

/// A row of the table of replica sets.
struct ReplicaSetRow {
    label: &'static str,
    value: String,
    role: ColorRole,
    note: String,
    note_role: ColorRole,
}

impl ReplicaSetRow {
    fn of_brokers(label: &'static str, brokers: &[BrokerId], role: ColorRole, note: &str) -> ReplicaSetRow {
        let value = if brokers.is_empty() { UNKNOWN.to_owned() } else { format_broker_ids(brokers) };
        ReplicaSetRow { label, value, role, note: note.to_owned(), note_role: ColorRole::Dim }
    }
}

/// All replicas, those in sync, and the possible leaders.
fn replica_set_rows(view: &ClusterView, detail: &PartitionDetailView) -> Vec<ReplicaSetRow> {
    let all: Vec<BrokerId> = detail.replicas.iter().map(|replica| replica.broker).collect();
    let preferred = all.first().map_or(String::new(), |first| format!("preferred {first}"));
    let mut rows = vec![
        ReplicaSetRow::of_brokers("Replicas", &all, ColorRole::Text, &preferred),
        ReplicaSetRow::of_brokers("ISR", &detail.isr, ColorRole::Sync, ""),
    ];

    // Without racks no consumer uses the nearest replica.
    let mut nearest: Vec<BrokerId> = detail.follower_readers.iter().map(|reader| reader.broker).collect();
    nearest.sort();
    nearest.dedup();
    if !nearest.is_empty() {
        let mut readers: Vec<&str> = detail.follower_readers.iter().map(|reader| &*reader.client).collect();
        readers.dedup();
        let note = format!("read by {}", readers.join(", "));
        let row = ReplicaSetRow::of_brokers("Nearest", &nearest, ColorRole::Text, &note);
        rows.push(ReplicaSetRow { note_role: ColorRole::Client, ..row });
    }

    let out_of_sync = detail.replicas.iter().filter(|replica| !replica.in_isr);
    let (down, rejoining): (Vec<_>, Vec<_>) = out_of_sync.partition(|replica| is_down(replica.role));
    let needs = match rejoining.iter().map(|replica| replica.behind).max() {
        None => "none".to_owned(),
        Some(0) => "controller decides".to_owned(),
        Some(most) => format!("needs {}", pluralize(most, "record")),
    };
    let brokers = |replicas: &[&ReplicaLogView]| Vec::from_iter(replicas.iter().map(|replica| replica.broker));
    rows.push(ReplicaSetRow::of_brokers("Rejoining", &brokers(&rejoining), ColorRole::Lag, &needs));
    rows.push(ReplicaSetRow::of_brokers("Down", &brokers(&down), ColorRole::Dead, ""));

    let elr_note = if detail.elr.is_empty() { "none needed" } else { "complete, may lead (KIP-966)" };
    rows.push(ReplicaSetRow::of_brokers("ELR", &detail.elr, ColorRole::Text, elr_note));

    let (note, note_role) = match detail.writes {
        _ if view.awaits_prediction() => (String::new(), ColorRole::Dim),
        PartitionWriteState::NoLeader => (format!("{} no leader", glyphs::DEAD), ColorRole::Dead),
        PartitionWriteState::NotEnoughReplicas => (format!("{} refuses acks=all", glyphs::DEAD), ColorRole::Dead),
        PartitionWriteState::DiskFull => (format!("{} disk full", glyphs::DEAD), ColorRole::Dead),
        PartitionWriteState::Stalled { .. } => (format!("{} acks=all waits", glyphs::HALTED), ColorRole::Lag),
        PartitionWriteState::Unknown => ("needs DescribeConfigs on the topic".to_owned(), ColorRole::Dim),
        PartitionWriteState::Accepted => (format!("{} writes accepted", glyphs::DONE), ColorRole::Sync),
    };
    let value = if detail.min_isr > 0 { detail.min_isr.to_string() } else { UNKNOWN.to_owned() };
    rows.push(ReplicaSetRow { label: "min ISR", value, role: ColorRole::Text, note, note_role });
    rows
}

fn draw_replica_sets(pen: &mut Pen<'_>, view: &ClusterView, detail: &PartitionDetailView, area: Rect) {
    const LABEL_CELLS: u16 = 11;
    let theme = pen.theme;
    let area = draw_heading(pen, area, "Replica sets", "");
    let mut rows = replica_set_rows(view, detail);
    let value_cells = rows.iter().map(|row| width(&row.value)).max().unwrap_or(0).max(3);

    // If there is no room, rows without a value are left out first.
    while rows.len() > usize::from(area.height)
        && let Some(empty) = rows.iter().position(|row| row.value == UNKNOWN)
    {
        rows.remove(empty);
    }

    let value_x = area.x + LABEL_CELLS;
    for (row, y) in rows.iter().zip(area.y..area.bottom()) {
        pen.draw_text(area.x, y, LABEL_CELLS - 1, row.label, theme.fg(ColorRole::Dim));
        let style = if row.value == UNKNOWN { theme.fg(ColorRole::Faint) } else { theme.bold(row.role) };
        let after_value = pen.draw_text(value_x, y, area.width.saturating_sub(LABEL_CELLS), &row.value, style);

        // A long note ends at a word.
        let x = after_value.max(value_x + value_cells) + 2;
        let cells = area.right().saturating_sub(x);
        pen.draw_text(x, y, cells, wrap(&row.note, cells).first().map_or("", String::as_str), theme.fg(row.note_role));
    }
}

fn is_down(role: ReplicaSyncStatus) -> bool {
    matches!(role, ReplicaSyncStatus::Dead | ReplicaSyncStatus::LastComplete | ReplicaSyncStatus::Suspended)
}

/// The producers and their transactions.
fn draw_producers(pen: &mut Pen<'_>, detail: &PartitionDetailView, area: Rect) {
    let theme = pen.theme;
    let count = detail.producer_count.filter(|count| *count > 0).map(|count| pluralize(count as u64, "producer"));
    let area = draw_heading(pen, area, "Producers", count.as_deref().unwrap_or_default());
    if detail.producers.is_empty() {
        let text = match detail.producer_count {
            Some(_) => "None is idempotent, so a retry may write a record twice.",
            None => "no leader has reported them",
        };
        pen.draw_text(area.x, area.y, area.width, text, theme.fg(ColorRole::Dim));
        return;
    }

    let heads = [("ID", 0), ("EPOCH", 9), ("LAST SEQ", 16), ("OFFSET", 26), ("TRANSACTION", 37)];
    for (head, at) in heads {
        pen.draw_text(area.x + at, area.y, area.width.saturating_sub(at), head, theme.fg(ColorRole::Faint));
    }

    for (producer, y) in detail.producers.iter().zip(area.y + 1..area.bottom()) {
        let known = &producer.state.summary;
        pen.draw_text(area.x, y, 9, &known.producer_id.to_string(), theme.bold(ColorRole::Text));
        pen.draw_text(area.x + 9, y, 6, &known.producer_epoch.to_string(), theme.fg(ColorRole::Text));
        let sequence = if known.last_sequence < 0 { UNKNOWN.to_owned() } else { known.last_sequence.to_string() };
        pen.draw_text(area.x + 16, y, 9, &sequence, theme.fg(ColorRole::Text));
        let at = producer.state.last_offset.map_or(UNKNOWN.to_owned(), format_offset);
        pen.draw_text(area.x + 26, y, 10, &at, theme.fg(ColorRole::Text));
        let cells = area.width.saturating_sub(37);
        let (text, role) = transaction_status(producer, cells);
        pen.draw_text(area.x + 37, y, cells, &text, theme.fg(role));
    }
}

fn transaction_status(producer: &ProducerDetailView, cells: u16) -> (String, ColorRole) {
    let id = producer.transactional_id.as_ref().map(|id| truncate_middle(id, cells / 2).into_owned());
    match (id, producer.state.summary.transaction_start_offset()) {
        (Some(id), Some(first)) => (format!("{id} open, first {}", format_offset(first)), ColorRole::Lag),
        (None, Some(first)) => (format!("open, first {}", format_offset(first)), ColorRole::Lag),
        (Some(id), None) => (format!("{id}, none open"), ColorRole::Dim),
        (None, None) => ("– idempotent".to_owned(), ColorRole::Dim),
    }
}

pub(super) fn format_broker_ids(brokers: &[BrokerId]) -> String {
    let ids: Vec<String> = brokers.iter().map(ToString::to_string).collect();
    if ids.is_empty() { "none".to_owned() } else { ids.join(", ") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_epoch_has_one_start() {
        let epochs = [(6, 604), (7, 772)];
        assert_eq!((epoch_start(&epochs, 7), epoch_start(&epochs, 8)), (Some(772), None));
    }
}
