//! Tables about a partition: leader epochs of each replica, the sets of replicas, producers with
//! their transactions.
//!
//! Invariant: a list that is cut names its length.

use super::state::PartitionScreen;
use crate::glyphs;
use crate::layout::{ScreenLayout, WidthBreakpoint};
use crate::list::{Cell, Column, List, ListCursor, ListSpec};
use crate::numbers::{UNKNOWN, format_offset};
use crate::pen::{Pen, width, wrap};
use crate::theme::ColorRole;
use crate::widgets::panel::Panel;
use kafkarium_command::values::join_ids_with_spaces;
use kafkarium_view::{
    BrokerId, ClusterView, PartitionDetailView, PartitionWriteState, ProducerDetailView,
    ReplicaLogView,
};
use ratatui::layout::{Margin, Rect};
use std::collections::BTreeSet;

/// The number of tables, for steps through them if not all fit.
pub(crate) const PANES: u8 = 3;

static PRODUCERS: ListSpec =
    ListSpec::without_selection(|model| Some(&mut model.partition.producers));

/// Draws as many of the three as fit, starting with the one that the user has chosen.
pub(super) fn draw_partition_tables(
    pen: &mut Pen<'_>,
    view: &ClusterView,
    detail: &PartitionDetailView,
    screen: &PartitionScreen,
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

    let first =
        if widths.len() == usize::from(PANES) { 0 } else { usize::from(screen.pane % PANES) };
    let mut x = area.x;
    for (index, width) in widths.into_iter().enumerate() {
        let table = Rect { x, width, ..area }.outer(Margin::new(1, 0));
        match (first + index) % usize::from(PANES) {
            0 => draw_epochs(pen, detail, table),
            1 => draw_replica_sets(pen, view, detail, table),
            _ => draw_producers(pen, detail, &screen.producers, table),
        }
        x += width + 2;
    }
}

/// The start of each epoch on each replica, the newest epoch first. Differences from the leader are
/// marked.
fn draw_epochs(pen: &mut Pen<'_>, detail: &PartitionDetailView, area: Rect) {
    let Some(leader) = detail.leader_replica().or(detail.replicas.first()) else { return };
    let epochs: BTreeSet<i32> = detail
        .replicas
        .iter()
        .flat_map(|replica| replica.epochs.iter())
        .map(|(epoch, _)| *epoch)
        .collect();

    let mut columns = vec![Column::picture("EPOCH", (5, 5), |pen, epoch: &i32, area| {
        pen.draw_text(
            area.x,
            area.y,
            area.width,
            &format!("{epoch:^5}"),
            pen.theme.epoch_style(*epoch),
        );
    })];
    for (replica, priority) in detail.replicas.iter().zip(1..=u8::MAX) {
        let cell = move |epoch: &i32| epoch_start_cell(replica, leader, *epoch);
        columns.push(Column::number(format!("broker {}", replica.broker), cell).priority(priority));
    }

    let reason = if detail.is_attached {
        "only brokers exchange them"
    } else {
        "no broker has reported yet"
    };
    List::new(columns, epochs.into_iter().rev())
        .titled(Panel::new("Leader epochs").with_note("start offset per replica"))
        .if_empty(reason, ColorRole::Dim)
        .draw(pen, area);
}

fn epoch_start_cell(
    replica: &ReplicaLogView,
    leader: &ReplicaLogView,
    epoch: i32,
) -> Cell<'static> {
    let own = epoch_start(&replica.epochs, epoch);
    let of_leader = epoch_start(&leader.epochs, epoch);
    let diverges =
        replica.diverges_at.is_some_and(|at| of_leader.or(own).is_some_and(|start| start >= at));

    match own {
        _ if replica.epochs.is_empty() => Cell::new(UNKNOWN, ColorRole::Faint),
        Some(start) if own == of_leader => Cell::new(format_offset(start), ColorRole::Text),
        Some(start) if diverges => Cell::new(format_offset(start), ColorRole::Dead)
            .with_glyph(glyphs::DEAD, ColorRole::Dead),
        Some(start) => Cell::new(format_offset(start), ColorRole::Dim),
        None if diverges => Cell::new("missing", ColorRole::Dead).bold_if(true),
        None => Cell::new("not yet", ColorRole::Faint),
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
    fn of_brokers(
        label: &'static str,
        brokers: &[BrokerId],
        role: ColorRole,
        note: &str,
    ) -> ReplicaSetRow {
        let value =
            if brokers.is_empty() { UNKNOWN.to_owned() } else { join_ids_with_spaces(brokers) };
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
    let mut nearest: Vec<BrokerId> =
        detail.follower_readers.iter().map(|reader| reader.broker).collect();
    nearest.sort();
    nearest.dedup();
    if !nearest.is_empty() {
        let mut readers: Vec<&str> =
            detail.follower_readers.iter().map(|reader| &*reader.client).collect();
        readers.dedup();
        let note = format!("read by {}", readers.join(", "));
        let row = ReplicaSetRow::of_brokers("Nearest", &nearest, ColorRole::Text, &note);
        rows.push(ReplicaSetRow { note_role: ColorRole::Client, ..row });
    }

    let elr_note = if detail.elr.is_empty() { "" } else { "may lead (KIP-966)" };
    rows.push(ReplicaSetRow::of_brokers("ELR", &detail.elr, ColorRole::Text, elr_note));

    let (note, note_role) = match detail.writes {
        _ if view.awaits_prediction() => (String::new(), ColorRole::Dim),
        PartitionWriteState::NoLeader => (format!("{} no leader", glyphs::DEAD), ColorRole::Dead),
        PartitionWriteState::NotEnoughReplicas => {
            (format!("{} refuses acks=all", glyphs::DEAD), ColorRole::Dead)
        }
        PartitionWriteState::DiskFull => (format!("{} disk full", glyphs::DEAD), ColorRole::Dead),
        PartitionWriteState::Stalled { .. } => {
            (format!("{} acks=all waits", glyphs::HALTED), ColorRole::Lag)
        }
        PartitionWriteState::Unknown => {
            ("needs DescribeConfigs on the topic".to_owned(), ColorRole::Dim)
        }
        PartitionWriteState::Accepted => {
            (format!("{} writes accepted", glyphs::DONE), ColorRole::Sync)
        }
    };
    let value = if detail.min_isr > 0 { detail.min_isr.to_string() } else { UNKNOWN.to_owned() };
    rows.push(ReplicaSetRow { label: "min ISR", value, role: ColorRole::Text, note, note_role });
    rows
}

/// Draws a row for each set of replicas, with its value and a note.
fn draw_replica_sets(
    pen: &mut Pen<'_>,
    view: &ClusterView,
    detail: &PartitionDetailView,
    area: Rect,
) {
    const LABEL_CELLS: u16 = 11;
    let theme = pen.theme;
    let area = Panel::new("Replica sets").draw(pen, area);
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
        let style =
            if row.value == UNKNOWN { theme.fg(ColorRole::Faint) } else { theme.bold(row.role) };
        let after_value =
            pen.draw_text(value_x, y, area.width.saturating_sub(LABEL_CELLS), &row.value, style);

        // A long note ends at a word.
        let x = after_value.max(value_x + value_cells) + 2;
        let cells = area.right().saturating_sub(x);
        pen.draw_text(
            x,
            y,
            cells,
            wrap(&row.note, cells).first().map_or("", String::as_str),
            theme.fg(row.note_role),
        );
    }
}

/// The producers and their transactions.
fn draw_producers(
    pen: &mut Pen<'_>,
    detail: &PartitionDetailView,
    cursor: &ListCursor,
    area: Rect,
) {
    let number =
        |heading, value: fn(&ProducerDetailView) -> Option<i64>, format: fn(i64) -> String| {
            Column::number(heading, move |producer: &&ProducerDetailView| {
                Cell::number(value(producer), format, ColorRole::Text)
            })
            .sortable()
        };
    let plain = |number: i64| number.to_string();
    let columns = vec![
        number("ID", |producer| Some(producer.state.summary.producer_id), plain),
        number("EPOCH", |producer| Some(producer.state.summary.producer_epoch.into()), plain),
        number(
            "SEQUENCE",
            |producer| Some(producer.state.summary.last_sequence.into()).filter(|last| *last >= 0),
            plain,
        ),
        number("OFFSET", |producer| producer.state.last_offset, format_offset),
        Column::text("TRANSACTION", 12, |producer: &&ProducerDetailView| {
            transaction_cell(producer)
        }),
    ];

    let empty_text = match detail.producer_count {
        Some(_) => "None is idempotent, so a retry may write a record twice.",
        None => "no leader has reported them",
    };
    let total = detail.producer_count.unwrap_or(0).max(detail.producers.len());
    List::new(columns, &detail.producers)
        .sortable_table(&PRODUCERS, cursor)
        .window(0, if detail.producers.is_empty() { 0 } else { total })
        .titled(Panel::new("Producers"))
        .if_empty(empty_text, ColorRole::Dim)
        .draw(pen, area);
}

fn transaction_cell(producer: &ProducerDetailView) -> Cell<'static> {
    match (&producer.transactional_id, producer.state.summary.transaction_start_offset()) {
        (Some(id), Some(first)) => {
            Cell::new(format!("open from {}: {id}", format_offset(first)), ColorRole::Lag)
        }
        (None, Some(first)) => {
            Cell::new(format!("open from {}", format_offset(first)), ColorRole::Lag)
        }
        (Some(id), None) => Cell::new(format!("none open: {id}"), ColorRole::Dim),
        (None, None) => Cell::new("– idempotent", ColorRole::Dim),
    }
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
