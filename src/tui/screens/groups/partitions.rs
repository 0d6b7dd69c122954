//! The list of a group's partitions. The columns of share groups are in `share_group.rs`.
//!
//! ```text
//! PARTITION  COMMITTED     END  LAG ↓  LAST 60 S  BEHIND BY  READ BY
//! orders-0      12,310  12,873    563  ▁▂▂▃▅▆▇▇▇       12 s  billing-1  ▆▆▆▆▆▆──
//! orders-1      11,002  11,002      0  ▁▁▁▁▁▁▁▁▁        0 s  billing-2  ────────
//! ```

use super::columns::{PartitionColumn, lag_column, lag_role, name_column};
use super::share_group;
use crate::glyphs;
use crate::list::{Cell, Column, List};
use crate::model::Model;
use crate::numbers::{format_offset, format_record_age};
use crate::pen::Pen;
use crate::theme::ColorRole;
use crate::widgets::{lag_bar, sparkline};
use kafkarium_view::{GroupDetail, GroupMember, GroupPartitionView, Measured};
use ratatui::layout::Rect;

/// The partitions of a group, as the user has filtered and sorted them.
pub(super) fn partition_list<'a>(
    model: &'a Model,
    group: &'a GroupDetail,
) -> List<'a, &'a GroupPartitionView> {
    let columns =
        if group.is_share_group() { share_group::columns(group) } else { lag_columns(group) };
    let list = List::new(columns, &group.partitions);

    // In a lesson, each partition keeps its row from page to page.
    if model.is_watching_lesson() {
        return list;
    }
    list.arranged(&model.groups.partitions, |partition| partition.name.clone())
}

/// The name, the offsets, and the lag in records and in time.
pub(super) fn offset_columns<'a>() -> Vec<PartitionColumn<'a>> {
    vec![
        name_column().sortable(),
        Column::number("COMMITTED", |partition: &&GroupPartitionView| {
            Cell::number(partition.committed, format_offset, ColorRole::Dim)
        })
        .sortable(),
        Column::number("END", |partition: &&GroupPartitionView| {
            Cell::measured(partition.end, |end| format_offset(end.cast_signed()), ColorRole::Dim)
        })
        .at_least(7)
        .priority(2)
        .sortable(),
        lag_column().sortable(),
        Column::number("BEHIND BY", |partition: &&GroupPartitionView| {
            Cell::new(format_time_lag(partition), ColorRole::Text)
                .sorted_as(partition.age_ms.value().map(i128::from))
        })
        .priority(4)
        .sortable(),
    ]
}

/// The columns of a consumer group's partitions: offsets, lag, and the member that reads each.
fn lag_columns(group: &GroupDetail) -> Vec<PartitionColumn<'_>> {
    let mut columns = offset_columns();
    columns.push(Column::picture("LAST 60 S", (20, 20), draw_lag_history).priority(5));
    columns.push(
        Column::name("READ BY", |partition: &&GroupPartitionView| owner_cell(group, partition))
            .preferring(24)
            .priority(1),
    );

    // If one member reads from a follower, the column shows the replica of every member.
    if group.partitions.iter().any(|partition| partition.follower.is_some()) {
        columns.push(
            Column::word("REPLICA", |partition: &&GroupPartitionView| replica_cell(partition))
                .priority(3),
        );
    }

    let draw_bar = |pen: &mut Pen<'_>, partition: &&GroupPartitionView, area: Rect| {
        let Some(lag) = partition.lag().value() else { return };
        let cells = lag_bar::length(lag, area.width);
        pen.draw_repeated_glyph(area.x, area.y, area.width, "─", pen.theme.fg(ColorRole::Line));
        pen.draw_repeated_glyph(
            area.x,
            area.y,
            cells,
            glyphs::LAG,
            pen.theme.fg(lag_role(partition.lag()).dimmed()),
        );
    };
    columns.push(Column::picture("", (8, 40), draw_bar).priority(6));
    columns
}

fn draw_lag_history(pen: &mut Pen<'_>, partition: &&GroupPartitionView, area: Rect) {
    let style = pen.theme.fg(lag_role(partition.lag()).dimmed());
    sparkline::draw(pen, area.x, area.y, area.width, &partition.lag_history, style);
}

/// The member that reads a partition.
fn owner_cell(group: &GroupDetail, partition: &GroupPartitionView) -> Cell<'static> {
    match partition.owner.and_then(|owner| group.members.get(owner)).map(GroupMember::label) {
        Some(label) => Cell::new(label, ColorRole::Client),
        None => Cell::new("no member", ColorRole::Dim),
    }
}

fn replica_cell(partition: &GroupPartitionView) -> Cell<'static> {
    match (partition.owner, partition.follower) {
        (None, _) => Cell::new("", ColorRole::Dim),
        (Some(_), None) => Cell::new("leader", ColorRole::Dim),
        (Some(_), Some(follower)) => Cell::new(format!("broker {follower}"), ColorRole::Text),
    }
}

/// The lag in time.
fn format_time_lag(partition: &GroupPartitionView) -> String {
    if partition.lag() == Measured::Current(0) {
        "0 s".to_owned()
    } else {
        format_record_age(partition.age_ms)
    }
}
