//! The columns that the partitions of every kind of group have.

use crate::list::{Cell, Column};
use crate::numbers::format_count;
use crate::theme::ColorRole;
use kafkarium_view::{GroupPartitionView, Measured};

/// A group with this lag needs attention.
const LAG_WARNING: u64 = 1_000;

pub(super) type PartitionColumn<'a> = Column<'a, &'a GroupPartitionView>;

/// The colour of a lag.
pub(super) fn lag_role(lag: Measured) -> ColorRole {
    if lag.value() >= Some(LAG_WARNING) { ColorRole::Lag } else { ColorRole::Text }
}

pub(super) fn name_column<'a>() -> PartitionColumn<'a> {
    Column::name("PARTITION", |partition: &&GroupPartitionView| {
        Cell::new(partition.name.to_string(), ColorRole::Text)
    })
}

pub(super) fn lag_column<'a>() -> PartitionColumn<'a> {
    Column::number("LAG", |partition: &&GroupPartitionView| {
        Cell::measured(partition.lag(), format_count, lag_role(partition.lag())).bold_if(true)
    })
    .at_least(6)
}
