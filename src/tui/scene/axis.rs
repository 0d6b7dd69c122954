//! Which offsets of a partition the cells of a row stand for.
//!
//! ```text
//! ■ ■ ■ ■ ■ ■ +120   ■ ■ □
//! ■ ■ ■ ■ ■ ■ 123 missing
//! ```
//! Invariants: an offset is in the same column on every broker. All records of a cell are on the
//! same replicas, and all or none of them are committed, so no scale hides a record that only one
//! replica has. A replica that is far behind keeps its last records in view.

use super::SceneInput;
use crate::pen::{to_single_line, width};
use kafkarium_view::{
    PartitionDetailView, Rate, SCENE_DIFFERING_VALUES_MAX, SceneLayer, TruncationStage,
};
use std::collections::BTreeSet;
use std::ops::Range;

/// A cell stands for so many records that a row takes at least this long to fill, in seconds.
const ROW_SECONDS_MIN: u64 = 1;
/// The columns of `+1,234`, with a blank.
const GAP_COLUMNS: u16 = 7;
/// The least cells at each side of a gap.
const SECTION_CELLS_MIN: usize = 2;
/// At a higher rate, in records a second, values would vanish before they are read.
const VALUES_RATE_MAX: u64 = 2;

/// How many records a cell stands for in rows of so many columns.
pub(super) fn records_per_cell(input: &SceneInput<'_>, columns: u16) -> i64 {
    let cells = u64::from((columns / 2).max(10));
    let Some(script) = input.script else {
        // The scale is 1, or the next power of ten above what a cell needs.
        let needed = peak_records_per_s(input) * ROW_SECONDS_MIN / cells;
        return needed.checked_ilog10().map_or(1, |digits| 10_i64.pow(digits + 1));
    };

    // The whole log of a lesson fits, so that it only ever grows.
    let needed =
        (script.planned_writes().records / input.topic.partition_count as u64).div_ceil(cells);
    let scales = (0..9).flat_map(|power| [1, 2, 3, 5].map(|factor| factor * 10_i64.pow(power)));
    scales
        .reduce(|scale, next| if scale.unsigned_abs() >= needed { scale } else { next })
        .unwrap_or(1)
}

/// The highest rate of a shown partition. It includes the topic's peak of the last minute, which
/// keeps the scale during a failover.
fn peak_records_per_s(input: &SceneInput<'_>) -> u64 {
    let topics = input.view.pipelines.iter().flat_map(|graph| &graph.topics);
    let history = topics
        .filter(|topic| topic.name == input.options.partition.topic)
        .flat_map(|one| &one.history);
    let past_peak = history.max().map(|rate| rate / input.topic.partition_count as u64);
    input
        .partitions()
        .filter_map(|(_, partition)| partition.records_per_s.map(Rate::rounded))
        .chain(past_peak)
        .max()
        .unwrap_or(0)
}

/// What a cell shows of its records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum AxisCellKind {
    Symbol,
    SymbolAndValue,
    /// Only their number.
    Gap,
}

pub(super) struct AxisCell {
    pub offsets: Range<i64>,
    pub kind: AxisCellKind,
    /// With the space after it.
    columns: u16,
}

/// The cells of a partition's rows, without holes between their offsets.
pub(super) struct OffsetAxis {
    cells: Vec<AxisCell>,
    /// The first offset that any replica has.
    start: i64,
    /// The offsets that begin a cell at any scale.
    splits: BTreeSet<i64>,
    records_per_cell: i64,
    /// The columns of a cell without a value, with the space after it.
    pitch: u16,
    /// The columns of all cells, with the space after the last.
    columns: u16,
}

impl OffsetAxis {
    /// Divides the newest offsets of a partition into the cells that fit into `columns`.
    pub(super) fn new(
        input: &SceneInput<'_>,
        partition: &PartitionDetailView,
        columns: u16,
        records_per_cell: i64,
    ) -> OffsetAxis {
        let ends = partition.replicas.iter().filter_map(|replica| replica.log_end);
        let end =
            ends.chain(truncated_offsets(partition).map(|offsets| offsets.end)).max().unwrap_or(0);
        let start = partition.replicas.iter().map(|replica| replica.log_start).min().unwrap_or(0);

        let mut splits: BTreeSet<i64> = significant_offsets(partition).collect();
        if input.has_layer(SceneLayer::Epoch) {
            let epochs = partition.replicas.iter().flat_map(|replica| replica.epochs.iter());
            splits.extend(epochs.map(|(_, first)| *first));
        }
        let pitch = if has_inline_offsets(input) {
            label_column(input) + width(&end.to_string()) + 1
        } else {
            2
        };
        let mut axis = OffsetAxis {
            cells: Vec::new(),
            start,
            splits,
            records_per_cell,
            pitch,
            columns: columns + 1,
        };

        // A long diverged log does not push the leader's records out of view.
        let count = (axis.columns / pitch).max(1);
        let leader_end = partition.log_end().unwrap_or(end);
        let end = end.min(leader_end + i64::from(count / 2) * records_per_cell);

        let first =
            if input.script.is_some() { start } else { axis.first_offset_in_steps(end, count) };
        axis.cells = axis.last_cells(first..end, count.into());
        if !axis.keep_short_logs_in_view(partition, leader_end, end) {
            axis.add_values(input, partition);
        }
        axis
    }

    /// Outside a lesson the row moves by a third at a time: if it moved by one cell, a full row
    /// would never change. It leaves room for the cells that a high watermark and a log end usually
    /// split off.
    fn first_offset_in_steps(&self, end: i64, count: u16) -> i64 {
        let scale = self.records_per_cell;
        let whole_cells = i64::from(if scale > 1 { count.saturating_sub(2).max(1) } else { count });
        let step = i64::from(count / 3).max(1);

        let first_cell = self.start / scale;
        let end_cell = (end + scale - 1) / scale;
        let excess_cells = (end_cell - first_cell - whole_cells).max(0);
        let skipped_cells = (excess_cells + step - 1) / step * step;
        ((first_cell + skipped_cells) * scale).max(self.start)
    }

    /// Up to `count` cells at the end of a range.
    fn last_cells(&self, range: Range<i64>, count: usize) -> Vec<AxisCell> {
        let mut cells = Vec::new();
        let mut end = range.end;
        while end > range.start && cells.len() < count {
            let whole = (end - 1) / self.records_per_cell * self.records_per_cell;
            let split = self.splits.range(..end).next_back().copied().unwrap_or(0);
            let start = whole.max(split).max(range.start);
            cells.push(AxisCell {
                offsets: start..end,
                kind: AxisCellKind::Symbol,
                columns: self.pitch,
            });
            end = start;
        }
        cells.reverse();
        cells
    }

    /// If the newest records push a shorter log out of view, gives it two thirds of the row, with a
    /// gap after it. Returns whether it has done so.
    fn keep_short_logs_in_view(
        &mut self,
        partition: &PartitionDetailView,
        leader_end: i64,
        end: i64,
    ) -> bool {
        let cells_beside = |gaps: usize| {
            usize::from(self.columns.saturating_sub(gaps as u16 * GAP_COLUMNS) / self.pitch)
        };
        let mut short_ends = BTreeSet::new();
        for replica in &partition.replicas {
            let Some(log_end) = replica.log_end else { continue };
            let in_view = self.cells.partition_point(|cell| cell.offsets.start < log_end);
            let has_hidden_records = replica.log_start < log_end.min(self.first());
            let is_far_behind = log_end < leader_end
                && self.cells.len() - in_view
                    > cells_beside(1) / 3 + usize::from(GAP_COLUMNS / self.pitch);
            if has_hidden_records && (is_far_behind || in_view == 0) {
                short_ends.insert(log_end);
            }
        }

        let mut free = cells_beside(short_ends.len());
        if short_ends.is_empty() || free < (short_ends.len() + 1) * SECTION_CELLS_MIN {
            return false;
        }

        let share = (free * 2 / 3 / short_ends.len()).max(SECTION_CELLS_MIN);
        let mut cells: Vec<AxisCell> = Vec::new();
        for section_end in short_ends.into_iter().chain([end]) {
            let previous_end = cells.last().map(|cell| cell.offsets.end);
            let count = if section_end == end { free } else { share };
            let section = self.last_cells(previous_end.unwrap_or(self.start)..section_end, count);
            if let (Some(from), Some(next)) = (previous_end, section.first())
                && from < next.offsets.start
            {
                cells.push(AxisCell {
                    offsets: from..next.offsets.start,
                    kind: AxisCellKind::Gap,
                    columns: GAP_COLUMNS,
                });
            }
            free -= section.len();
            cells.extend(section);
        }
        self.cells = cells;
        true
    }

    /// Widens cells for their values: first those in which the logs differ, then the newest.
    /// Outside a lesson, all have their values or none.
    fn add_values(&mut self, input: &SceneInput<'_>, partition: &PartitionDetailView) {
        let planned = input.script.map(|script| script.planned_writes());
        let is_stream = match planned {
            Some(planned) => planned.peak_rate > VALUES_RATE_MAX,
            None => partition.records_per_s.is_some_and(|rate| rate.rounded() > VALUES_RATE_MAX),
        };
        if is_stream || has_inline_offsets(input) {
            return;
        }

        let shared_ends =
            partition.replicas.iter().filter_map(|replica| replica.diverges_at.or(replica.log_end));
        let shared_end = shared_ends.min().unwrap_or(0);
        let shared = self.cells.partition_point(|cell| cell.offsets.start < shared_end);

        // In a lesson's long log, the oldest cells give way to the values of a few records that
        // differ, but not to those that all replicas share.
        let planned_records =
            planned.map_or(0, |planned| planned.records) / input.topic.partition_count as u64;
        let few = SCENE_DIFFERING_VALUES_MAX.unsigned_abs();
        let is_long = planned_records.max(self.cells.len() as u64) > few;
        let has_few_differing = (self.cells.len() - shared) as u64 <= few;
        let giving_way = if input.script.is_some() && is_long && has_few_differing {
            shared.saturating_sub(SECTION_CELLS_MIN)
        } else {
            0
        };

        // Where cells stand for several records, a single one would have its value only briefly.
        let shared_cells = 0..if self.records_per_cell == 1 { shared } else { 0 };
        let mut used = self.cells.len() as u16 * self.pitch;
        let mut widened = Vec::new();
        for index in (shared..self.cells.len()).chain(shared_cells.rev()) {
            let cell = &self.cells[index];
            let values = partition.replicas.iter().filter_map(|replica| {
                input.topic.values.get(&(
                    partition.name.partition,
                    replica.broker,
                    cell.offsets.start,
                ))
            });
            let Some(longest) = values.map(|value| width(&to_single_line(value))).max() else {
                continue;
            };

            let extra = label_column(input) + longest;
            let given_way = if index < shared { 0 } else { giving_way as u16 * self.pitch };
            if used + extra <= self.columns + given_way
                && cell.offsets.end == cell.offsets.start + 1
            {
                used += extra;
                widened.push((index, extra));
            } else if input.script.is_none() {
                // Without a script, some values would come and go whenever a load stalls.
                return;
            }
        }

        for (index, extra) in widened {
            self.cells[index].columns += extra;
            self.cells[index].kind = AxisCellKind::SymbolAndValue;
        }
        while self.cells.len() > 1
            && self.cells.iter().map(|cell| cell.columns).sum::<u16>() > self.columns
        {
            self.cells.remove(0);
        }
    }

    /// The first offset in view.
    pub(super) fn first(&self) -> i64 {
        self.cells.first().map_or(self.start, |cell| cell.offsets.start)
    }

    /// Each cell after its column in the row.
    pub(super) fn cells(&self) -> impl Iterator<Item = (u16, &AxisCell)> {
        self.cells
            .iter()
            .scan(0, |next, cell| Some((std::mem::replace(next, *next + cell.columns), cell)))
    }

    /// The column of an offset, if a cell begins or ends at it.
    pub(super) fn column_of(&self, offset: i64) -> Option<u16> {
        if offset == self.first() {
            return Some(0);
        }
        let (column, cell) = self.cells().find(|(_, cell)| cell.offsets.end == offset)?;
        Some(column + cell.columns)
    }
}

/// Whether each record has its offset beside it, because the scene has no row for them.
pub(super) fn has_inline_offsets(input: &SceneInput<'_>) -> bool {
    // A lesson's text is about the values, so they come first.
    let has_values = input.script.is_some()
        && input.geometry.partitions.len() == 1
        && !input.topic.values.is_empty();
    input.has_layer(SceneLayer::Offsets) && input.geometry.offsets.is_empty() && !has_values
}

/// The first column of a cell after its symbol and the digit of its epoch.
pub(super) fn label_column(input: &SceneInput<'_>) -> u16 {
    1 + u16::from(input.reserves_layer(SceneLayer::Epoch))
}

/// The offsets at which the replicas of a partition begin to differ, or its records are no longer
/// committed.
fn significant_offsets(partition: &PartitionDetailView) -> impl Iterator<Item = i64> {
    let of_replicas = partition
        .replicas
        .iter()
        .flat_map(|replica| [replica.log_end, replica.diverges_at, Some(replica.committed_end)])
        .flatten();
    let truncated =
        truncated_offsets(partition).into_iter().flat_map(|offsets| [offsets.start, offsets.end]);
    of_replicas.chain(partition.high_watermark).chain(truncated)
}

/// The offsets that a replica has just truncated.
pub(super) fn truncated_offsets(partition: &PartitionDetailView) -> Option<Range<i64>> {
    let truncation = partition.truncation.as_ref()?;
    (truncation.stage == TruncationStage::Truncated).then_some(truncation.to..truncation.from)
}
