//! The logs of a scene, as rows of records with their labels.
//!
//! Not here: which offsets a cell stands for (`axis`).

use super::axis::{
    AxisCellKind, OffsetAxis, has_inline_offsets, label_column, records_per_cell, truncated_offsets,
};
use super::brokers::WIDE_BROKER;
use super::{Scene, SceneInput, SceneLogRange, SceneShape, SceneSymbol, row_inside, skip_columns};
use crate::glyphs;
use crate::numbers::format_count;
use crate::pen::{to_single_line, truncate_partition_name, width};
use crate::theme::ColorRole;
use kafkarium_view::{PartitionDetailView, ReplicaLogView, ReplicaSyncStatus, SceneLayer};
use ratatui::layout::{Position, Rect};
use std::ops::Range;

/// The columns of the tags `ISR` and `epoch 12`, each with a blank.
const ISR_TAG_COLUMNS: u16 = 4;
const EPOCH_TAG_COLUMNS: u16 = 9;
/// The columns of a broker's name and state.
const TITLE_COLUMNS: u16 = 21;

/// Adds the logs. Returns how many records a cell stands for.
pub(super) fn add_logs(scene: &mut Scene, input: &SceneInput<'_>) -> i64 {
    let (Some((_, first)), [_, ..]) = (input.geometry.brokers.first(), input.geometry.partitions)
    else {
        return 1;
    };
    let columns = LogColumns::new(input, *first);
    let scale = records_per_cell(input, columns.records.width);

    for (index, partition) in input.partitions() {
        let axis = OffsetAxis::new(input, partition, columns.records.width, scale);
        for replica in &partition.replicas {
            let Some(row) = input.geometry.row(replica.broker, index) else { continue };
            add_labels(scene, input, partition, replica, &columns, row.y);
            add_records(
                scene,
                input,
                partition,
                replica,
                &axis,
                Rect { y: row.y, ..columns.records },
            );
        }
        if input.has_layer(SceneLayer::Offsets) && !input.geometry.offsets.is_empty() {
            add_offset_row(scene, &axis, Rect { y: input.geometry.offsets.y, ..columns.records });
        }
    }
    scale
}

/// The columns of a log's row.
struct LogColumns {
    /// The leader's mark, and the name of the partition if there are several.
    name: Rect,
    records: Rect,
    /// The layers ISR and epoch.
    tags: Rect,
    /// How many rows the tags are above the log. Those of a single log are in the top border.
    tags_raised_by: u16,
}

impl LogColumns {
    fn new(input: &SceneInput<'_>, broker: Rect) -> LogColumns {
        // Without a box, the broker's name and state are in the same row.
        let has_box = input.geometry.has_boxes;
        let title_width = if broker.width >= WIDE_BROKER { TITLE_COLUMNS } else { 12 };
        let inside = row_inside(broker, broker.y, 1);
        let row = if has_box { inside } else { skip_columns(inside, title_width) };

        let longest_name =
            input.partitions().map(|(_, partition)| width(&partition.name.to_string())).max();
        let has_names = input.geometry.partitions.len() > 1;
        let name_width =
            if has_names { 2 + longest_name.unwrap_or(0).min(row.width / 3) } else { 1 };
        let name = Rect { width: name_width.min(row.width), ..row };
        let rest = skip_columns(row, name_width + 2);

        let tags_width = ISR_TAG_COLUMNS * u16::from(input.reserves_layer(SceneLayer::Isr))
            + EPOCH_TAG_COLUMNS * u16::from(input.reserves_layer(SceneLayer::Epoch));
        let border = row_inside(broker, broker.y, 0);
        if has_box && !has_names && border.width > TITLE_COLUMNS + tags_width {
            let tags = skip_columns(border, border.width - tags_width - 1);
            return LogColumns { name, records: rest, tags, tags_raised_by: broker.height / 2 };
        }

        let records =
            Rect { width: rest.width.saturating_sub(tags_width).max(rest.width.min(4)), ..rest };
        let tags = skip_columns(Rect { width: rest.width + 1, ..rest }, records.width);
        LogColumns { name, records, tags, tags_raised_by: 0 }
    }
}

/// Adds the first offset of each cell that has room for it.
fn add_offset_row(scene: &mut Scene, axis: &OffsetAxis, row: Rect) {
    const LABEL: &str = "offset";
    scene.add_text(
        Rect { x: row.x - width(LABEL) - 2, width: width(LABEL), ..row },
        LABEL,
        ColorRole::Dim,
        false,
    );

    // An empty log shows the offset of its first record.
    let later = axis.cells().skip(1).map(|(column, cell)| (column, cell.offsets.start));
    let mut free_from = 0;
    for (column, offset) in [(0, axis.first())].into_iter().chain(later) {
        let text = offset.to_string();
        if column >= free_from && column + width(&text) <= row.width {
            scene.add_text(skip_columns(row, column), &text, ColorRole::Dim, false);
            free_from = column + width(&text) + 1;
        }
    }
}

/// Adds what stands beside a replica's log: the leader's mark, the name of the partition, and the
/// tags for the ISR and the epoch.
fn add_labels(
    scene: &mut Scene,
    input: &SceneInput<'_>,
    partition: &PartitionDetailView,
    replica: &ReplicaLogView,
    columns: &LogColumns,
    y: u16,
) {
    let is_up = input.is_responsive(replica.broker);
    let dim = if is_up { ColorRole::Dim } else { ColorRole::Faint };

    if partition.leader == Some(replica.broker) {
        let log = Some(SceneLogRange {
            broker: replica.broker,
            partition: partition.name.partition,
            offsets: 0..0,
        });
        let role = if is_up { ColorRole::Lead } else { ColorRole::Faint };
        scene.shapes.push(SceneShape::Symbol {
            at: (columns.name.x, y).into(),
            symbol: SceneSymbol::Leader,
            role,
            log,
        });
    }

    let name = skip_columns(Rect { y, ..columns.name }, 2);
    let is_selected = is_up && partition.name == input.options.partition;
    let role = if is_selected { ColorRole::Text } else { dim };
    scene.add_text(
        name,
        &truncate_partition_name(&partition.name.to_string(), name.width),
        role,
        is_selected,
    );

    let mut tags = Rect { y: y - columns.tags_raised_by, ..columns.tags };
    if input.has_layer(SceneLayer::Isr) {
        if replica.in_isr {
            scene.add_text(tags, " ISR ", ColorRole::Sync, false);
        } else if partition.elr.contains(&replica.broker) {
            scene.add_text(tags, " ELR ", ColorRole::Lag, false);
        }
    }
    if input.reserves_layer(SceneLayer::Isr) {
        tags = skip_columns(tags, ISR_TAG_COLUMNS);
    }
    if let Some(epoch) = replica.leader_epoch
        && input.has_layer(SceneLayer::Epoch)
    {
        scene.add_text(tags, &format!(" epoch {epoch} "), dim, false);
    }
}

/// The symbol of a replica's cell with these offsets, and those of them that it stands for.
fn cell_content(
    partition: &PartitionDetailView,
    replica: &ReplicaLogView,
    cell: &Range<i64>,
) -> Option<(SceneSymbol, Range<i64>)> {
    let part_in_cell = |log: Range<i64>| {
        Some(log.start.max(cell.start)..log.end.min(cell.end)).filter(|part| !part.is_empty())
    };
    if let Some(offsets) = part_in_cell(replica.log_start..replica.log_end?) {
        let is_diverged = replica.diverges_at.is_some_and(|offset| offset < offsets.end);
        let is_committed = replica.committed_end >= offsets.end;
        let symbol = if is_committed { SceneSymbol::Committed } else { SceneSymbol::Uncommitted };
        return Some((if is_diverged { SceneSymbol::Diverged } else { symbol }, offsets));
    }

    let has_truncated =
        partition.truncation.as_ref().is_some_and(|truncation| truncation.broker == replica.broker);
    if has_truncated && let Some(offsets) = truncated_offsets(partition).and_then(part_in_cell) {
        return Some((SceneSymbol::Cross, offsets));
    }

    // An in-sync replica lacks new records for a moment all the time.
    if replica.in_isr {
        return None;
    }
    let missing = part_in_cell(replica.log_end?..known_log_end(partition)?)?;
    Some((SceneSymbol::Missing, missing))
}

/// The end of the records that are known to exist. An attached console has only the last known log
/// of a silent broker, which may have lost records since.
fn known_log_end(partition: &PartitionDetailView) -> Option<i64> {
    let is_silent = |replica: &&ReplicaLogView| {
        matches!(replica.role, ReplicaSyncStatus::Dead | ReplicaSyncStatus::LastComplete)
    };
    let end = partition.log_end()?;
    let current = partition.replicas.iter().filter(|one| !partition.is_attached || !is_silent(one));
    current.filter_map(|replica| replica.log_end).max().map(|highest| highest.min(end))
}

/// Adds a replica's log to a row: a symbol with its labels for each cell of the axis, and the
/// leader's high watermark.
fn add_records(
    scene: &mut Scene,
    input: &SceneInput<'_>,
    partition: &PartitionDetailView,
    replica: &ReplicaLogView,
    axis: &OffsetAxis,
    row: Rect,
) {
    let Some(log_end) = replica.log_end else {
        scene.add_text(row, "not known", ColorRole::Faint, false);
        return;
    };

    if axis.first().min(log_end) > replica.log_start {
        scene.add_text(Rect::new(row.x - 1, row.y, 1, 1), "…", ColorRole::Faint, false);
    }
    if log_end <= axis.first() && axis.first() > replica.log_start {
        add_log_before_axis(scene, partition, replica, row);
        return;
    }

    let is_dead = input.card(replica.broker).is_none_or(|card| card.state.is_dead());
    let has_watermark =
        input.has_layer(SceneLayer::HighWatermark) && partition.leader == Some(replica.broker);

    // An old leader does not know yet that its uncommitted records will be truncated.
    let is_old_leader = input.script.is_some() && input.is_old_leader(partition, replica.broker);

    for (column, cell) in axis.cells() {
        let place = skip_columns(row, column);
        if cell.kind == AxisCellKind::Gap && log_end <= cell.offsets.start {
            add_missing_count(scene, partition, replica, place);
            break;
        }

        let Some((symbol, offsets)) = cell_content(partition, replica, &cell.offsets) else {
            continue;
        };
        let symbol = match symbol {
            _ if cell.kind == AxisCellKind::Gap => SceneSymbol::Gap,
            SceneSymbol::Diverged if is_old_leader && offsets.start >= replica.committed_end => {
                SceneSymbol::Uncommitted
            }
            symbol => symbol,
        };
        let role = if is_dead && symbol != SceneSymbol::Diverged {
            ColorRole::Faint
        } else {
            symbol.role()
        };

        // The texts beside the symbol. The last digit of a row is in the margin of the box.
        let first = offsets.start;
        let is_record = matches!(
            symbol,
            SceneSymbol::Committed | SceneSymbol::Uncommitted | SceneSymbol::Diverged
        );
        if is_record
            && input.has_layer(SceneLayer::Epoch)
            && let Some(epoch) = replica.epoch_at(first)
        {
            let digit = glyphs::EPOCH_DIGITS[epoch.rem_euclid(10) as usize];
            scene.add_text(Rect { x: place.x + 1, width: 1, ..place }, digit, role, false);
        }
        let label = skip_columns(place, label_column(input));
        let value = input.topic.values.get(&(partition.name.partition, replica.broker, first));
        match (cell.kind, value) {
            (AxisCellKind::Gap, _) => {
                scene.add_text(
                    skip_columns(place, 1),
                    &format_count(offsets.end.abs_diff(first)),
                    role,
                    false,
                );
            }
            (AxisCellKind::SymbolAndValue, Some(value)) if is_record => {
                scene.add_text(skip_columns(label, 1), &to_single_line(value), role, false);
            }
            _ if has_inline_offsets(input) && symbol != SceneSymbol::Missing => {
                scene.add_text(label, &first.to_string(), role, false);
            }
            _ => {}
        }

        let log = Some(SceneLogRange {
            broker: replica.broker,
            partition: partition.name.partition,
            offsets,
        });
        scene.shapes.push(SceneShape::Symbol { at: place.as_position(), symbol, role, log });
    }

    if has_watermark
        && let Some(column) = partition.high_watermark.and_then(|offset| axis.column_of(offset))
    {
        scene.add_symbol(
            Position::new(row.x + column - 1, row.y),
            SceneSymbol::HighWatermark,
            ColorRole::Text,
        );
    }
}

/// Describes a log that is empty or has no room for cells: the records that only it has, and those
/// that it lacks.
fn add_log_before_axis(
    scene: &mut Scene,
    partition: &PartitionDetailView,
    replica: &ReplicaLogView,
    mut row: Rect,
) {
    if let Some((from, to)) = replica.diverges_at.zip(replica.log_end) {
        let text = format!("{} only here", format_count(to.abs_diff(from)));
        row = skip_columns(scene.add_text(row, &text, ColorRole::Dead, false), 2);
    }
    add_missing_count(scene, partition, replica, row);
}

fn add_missing_count(
    scene: &mut Scene,
    partition: &PartitionDetailView,
    replica: &ReplicaLogView,
    row: Rect,
) {
    if replica.behind > 0 && partition.leader != Some(replica.broker) {
        scene.add_text(
            row,
            &format!("{} missing", format_count(replica.behind)),
            ColorRole::Lag,
            false,
        );
    }
}
