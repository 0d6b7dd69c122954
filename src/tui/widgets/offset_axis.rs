//! The axis of offsets that all replicas of a partition share.
//!
//! Invariants: a cell is `per_cell` offsets everywhere, or, for a short log, an offset is `wide`
//! cells. If the axis follows the end of the log, it moves by a quarter of its length at a time. It
//! never starts below zero.
//!
//! Not here: what is drawn on it.

use kafkarium_view::{PartitionDetailView, ReplicaSyncStatus};

/// The possible numbers of offsets in a cell: 1, 2, 5, 10 … 5 × 10¹¹.
const STEPS: [u64; 36] = build_zoom_steps();
/// The automatic scale shows at least the records that are produced in this time.
const MIN_VISIBLE_MS: u64 = 2_000;

const fn build_zoom_steps() -> [u64; 36] {
    let mut steps = [1; 36];
    let mut at = 0;
    while at < 36 {
        let power = 10_u64.pow(at as u32 / 3);
        steps[at] = match at % 3 {
            0 => power,
            1 => 2 * power,
            _ => 5 * power,
        };
        at += 1;
    }
    steps
}

/// An axis that maps the offsets of a partition to terminal columns.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct OffsetAxis {
    /// The first column.
    pub x: u16,
    pub cells: u16,
    /// The offset of the first cell.
    pub from: i64,
    /// Offsets per cell.
    pub per_cell: u64,
    /// Cells per offset: more than 1 only if `per_cell` is 1.
    pub cells_per_offset: u16,
}

impl OffsetAxis {
    fn offsets_per_cell(&self) -> i64 {
        i64::try_from(self.per_cell.max(1)).unwrap_or(i64::MAX)
    }

    fn cells_per_offset(&self) -> u16 {
        self.cells_per_offset.max(1)
    }

    /// The offset after the last cell.
    pub(crate) fn end_offset(&self) -> i64 {
        self.from.saturating_add(
            self.offsets_per_cell().saturating_mul(i64::from(self.cells / self.cells_per_offset())),
        )
    }

    /// The column after the last cell.
    pub(crate) fn end_column(&self) -> u16 {
        self.x + self.cells
    }

    /// The column of an offset, if it is visible.
    pub(crate) fn column_of(&self, offset: i64) -> Option<u16> {
        let cell = u16::try_from((offset - self.from).div_euclid(self.offsets_per_cell()))
            .ok()?
            .checked_mul(self.cells_per_offset())?;
        (offset >= self.from && cell < self.cells).then(|| self.x + cell)
    }

    /// The visible columns from an offset up to the one before another; empty if there are none.
    pub(crate) fn columns_of(&self, from: i64, to: i64) -> std::ops::Range<u16> {
        let within = |offset: i64, up: i64| {
            let cell = (offset.saturating_sub(self.from).saturating_add(up))
                .div_euclid(self.offsets_per_cell());
            let cell = cell.saturating_mul(i64::from(self.cells_per_offset()));
            self.x + u16::try_from(cell.clamp(0, i64::from(self.cells))).unwrap_or(self.cells)
        };
        // A range includes the cells that it partly covers.
        within(from, 0)..within(to.max(from), self.offsets_per_cell() - 1)
    }

    /// The first offset of a column.
    #[cfg(test)]
    fn offset_at(&self, column: u16) -> i64 {
        self.from.saturating_add(
            self.offsets_per_cell()
                .saturating_mul(i64::from(column.saturating_sub(self.x) / self.cells_per_offset())),
        )
    }

    /// The distance between two marks of the ruler, in offsets: a round number with room for the
    /// label.
    pub(crate) fn tick_interval(&self) -> i64 {
        let available =
            self.per_cell.saturating_mul(16).div_ceil(u64::from(self.cells_per_offset()));
        let step = STEPS.into_iter().find(|step| *step >= available).unwrap_or(available);
        i64::try_from(step).unwrap_or(i64::MAX)
    }
}

/// The next larger step up to `most`; `None`: the automatic scale.
pub(crate) fn zoom_out(now: u64, most: u64) -> Option<u64> {
    STEPS.into_iter().find(|step| *step > now).filter(|step| *step <= most)
}

/// The next smaller step.
pub(crate) fn zoom_in(now: u64) -> u64 {
    STEPS.into_iter().rev().find(|step| *step < now).unwrap_or(1)
}

/// The offsets per cell with which all important points fit: where logs end, diverge and stall, and
/// the records of two seconds. `before` is kept if it fits, so that the scale is stable.
pub(crate) fn auto_offsets_per_cell(view: &PartitionDetailView, cells: u16, before: u64) -> u64 {
    let end = max_log_end(view);
    let of_replica = |replica: &kafkarium_view::ReplicaLogView| match replica.role {
        ReplicaSyncStatus::Dead | ReplicaSyncStatus::Suspended => replica.diverges_at,
        _ => replica.diverges_at.or(replica.log_end),
    };
    let marks = [view.high_watermark, view.last_stable_offset];
    let cut = view.truncation.as_ref().filter(|cut| !cut.is_over).map(|cut| cut.to);
    let lowest = view
        .replicas
        .iter()
        .filter_map(of_replica)
        .chain(marks.into_iter().flatten())
        .chain(cut)
        .min();

    let spread = u64::try_from(end - lowest.unwrap_or(end)).unwrap_or(0);
    let needed =
        spread.max(view.records_per_s.unwrap_or_default().rounded() * MIN_VISIBLE_MS / 1_000);
    let available = u64::from(cells.max(4)) * 2 / 3;

    let serves = |step: u64| available.saturating_mul(step) >= needed;
    let is_far_too_wide = |step: u64| needed.saturating_mul(8) < available.saturating_mul(step);
    if before > 0 && serves(before) && (before == 1 || !is_far_too_wide(before)) {
        return before;
    }
    STEPS.into_iter().find(|step| serves(*step)).unwrap_or(STEPS[35])
}

/// The cells per offset: more than one if the whole log fits with room to grow, so that few records
/// are easy to see.
pub(crate) fn auto_cells_per_offset(view: &PartitionDetailView, cells: u16, per_cell: u64) -> u16 {
    [16, 8, 4, 2]
        .into_iter()
        .find(|wide| per_cell == 1 && is_short_log(view, cells / wide))
        .unwrap_or(1)
}

/// Whether the whole log fits with room to grow, with one cell per offset.
pub(crate) fn is_short_log(view: &PartitionDetailView, cells: u16) -> bool {
    max_log_end(view).saturating_add(2) <= i64::from(cells)
}

/// The start of the axis while it follows the end.
pub(crate) fn start_offset_when_following(
    view: &PartitionDetailView,
    cells: u16,
    per_cell: u64,
) -> i64 {
    let end = max_log_end(view);
    let length = i64::try_from(per_cell.saturating_mul(u64::from(cells))).unwrap_or(i64::MAX / 4);
    let jump = (length / 4).max(1);
    let right = (end / jump + 1).saturating_mul(jump);
    (right - length).max(0)
}

/// The largest log end offset.
pub(crate) fn max_log_end(view: &PartitionDetailView) -> i64 {
    view.replicas
        .iter()
        .filter_map(|replica| replica.log_end)
        .chain(view.high_watermark)
        .max()
        .unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn axis(per_cell: u64) -> OffsetAxis {
        OffsetAxis { x: 10, cells: 100, from: 1_000, per_cell, cells_per_offset: 1 }
    }

    #[test]
    fn offsets_have_columns_and_columns_offsets() {
        let axis = axis(1);
        assert_eq!(
            (
                axis.column_of(1_000),
                axis.column_of(1_099),
                axis.column_of(1_100),
                axis.column_of(999)
            ),
            (Some(10), Some(109), None, None)
        );
        assert_eq!(
            (axis.offset_at(10), axis.offset_at(109), axis.end_offset()),
            (1_000, 1_099, 1_100)
        );
        let coarse = super::tests::axis(20);
        assert_eq!(
            (coarse.column_of(1_019), coarse.column_of(1_020), coarse.offset_at(11)),
            (Some(10), Some(11), 1_020)
        );
    }

    #[test]
    fn a_range_includes_cells_that_it_partly_covers() {
        let axis = axis(10);
        assert_eq!(axis.columns_of(1_000, 1_031), 10..14);
        assert_eq!(axis.columns_of(500, 1_030), 10..13);
        assert_eq!(axis.columns_of(1_990, 9_999), 109..110);
        assert!(axis.columns_of(5_000, 6_000).is_empty());
        assert!(axis.columns_of(0, 900).is_empty());
        assert!(axis.columns_of(1_050, 1_050).is_empty(), "nothing takes no cell");
    }

    #[test]
    fn a_short_log_s_offsets_take_several_cells_each() {
        let axis = OffsetAxis { x: 10, cells: 50, from: 0, per_cell: 1, cells_per_offset: 8 };
        assert_eq!(
            (axis.column_of(0), axis.column_of(5), axis.column_of(6), axis.column_of(7)),
            (Some(10), Some(50), Some(58), None)
        );
        assert_eq!((axis.columns_of(1, 3), axis.columns_of(5, 9)), (18..34, 50..60));
        assert_eq!(
            (axis.offset_at(17), axis.offset_at(18), axis.end_offset(), axis.tick_interval()),
            (0, 1, 6, 2)
        );
    }

    #[test]
    fn steps_are_round_and_marks_leave_room_for_numbers() {
        assert_eq!(&STEPS[..7], &[1, 2, 5, 10, 20, 50, 100]);
        assert_eq!(
            (zoom_out(1, 100), zoom_out(50, 100), zoom_out(100, 100), zoom_in(5), zoom_in(1)),
            (Some(2), Some(100), None, 2, 1)
        );
        assert_eq!((axis(1).tick_interval(), axis(5).tick_interval()), (20, 100));
    }
}
