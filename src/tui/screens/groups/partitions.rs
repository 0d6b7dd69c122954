//! Draws the table of a group's partitions. This file has the columns that all kinds of groups share, and the rows of groups that commit offsets. The
//! rows of share groups are in `share_group.rs`.
//!
//! ```text
//! PARTITION   COMMITTED       END    LAG  LAST 60 S    BEHIND BY  READ BY
//! orders-0       12,310    12,873    563  ▁▂▂▃▅▆▇▇▇         12 s  billing-1   ━━━━━━──
//! orders-1       11,002    11,002      0  ▁▁▁▁▁▁▁▁▁          0 s  billing-2   ────────
//! ```
//! Invariant: partitions that do not fit are counted.

use super::GroupsPane;
use super::layout::{self, AssignmentGridLayout};
use crate::glyphs;
use crate::model::Model;
use crate::numbers::{UNKNOWN, format_count, format_offset, format_record_age, mark_lower_bound, pluralize};
use crate::pen::{Pen, truncate_middle, truncate_partition_name, width};
use crate::theme::{ColorRole, ThemeBackgroundRole};
use crate::widgets::sparkline;
use kafkarium_view::{GroupDetail, GroupMember, GroupPartitionView};
use ratatui::layout::Rect;

/// The width of the lag's last minute.
const SPARK_CELLS: u16 = 20;
/// The width of the lag in time.
const BEHIND_CELLS: u16 = 12;

/// The width of the replica that a member reads from.
const REPLICA_CELLS: u16 = 11;

/// A group with this lag needs attention.
pub(super) const LAG_WARNING: u64 = 1_000;

/// The columns that every such table has first.
pub(super) struct GroupPartitionTable<'a> {
    group: &'a GroupDetail,
    area: Rect,
    name_width: u16,
    columns: &'a [(&'static str, u16)],
}

impl<'a> GroupPartitionTable<'a> {
    /// Draws the head. `columns`: their titles and how wide they are, beside the names.
    pub(crate) fn draw_header(
        pen: &mut Pen<'_>,
        group: &'a GroupDetail,
        area: Rect,
        columns: &'a [(&'static str, u16)],
    ) -> GroupPartitionTable<'a> {
        let table = GroupPartitionTable { group, area, name_width: name_width(group), columns };
        let head = pen.theme.fg(ColorRole::Faint);
        pen.draw_text(area.x, area.y, table.name_width, "PARTITION", head);
        let mut end = area.x + table.name_width;
        for (title, cells) in columns {
            end += cells;
            pen.draw_text_right(end - cells, end, area.y, title, head);
        }
        table
    }

    /// Where the columns end.
    pub(crate) fn right_edge(&self) -> u16 {
        self.area.x + self.name_width + self.columns.iter().map(|(_, cells)| cells).sum::<u16>()
    }

    /// Draws the partitions, the largest lag first. `row` draws the values beside a name, `rest` the number of hidden partitions.
    pub(crate) fn draw_rows(
        &self,
        pen: &mut Pen<'_>,
        model: &Model,
        rest: impl Fn(u64) -> String,
        mut row: impl FnMut(&mut Pen<'_>, &GroupPartitionView, u16),
    ) {
        let theme = pen.theme;
        let area = self.area;
        let rows = layout::partitions_by_lag(self.group);
        let available = usize::from(area.height - 1);
        let selected = layout::selected_partition_index(&model.groups, &rows);
        let first = AssignmentGridLayout::first_visible_member(available, selected, rows.len());
        for (at, one) in rows.iter().enumerate().skip(first).take(available) {
            let y = area.y + 1 + (at - first) as u16;
            if at == selected && model.groups.pane == GroupsPane::Partitions {
                pen.draw_selection(area, area.x.saturating_sub(1), y, ThemeBackgroundRole::Raised);
            }
            if available > 1 && at + 1 - first == available && at + 1 < rows.len() {
                pen.draw_text(area.x, y, area.width, &rest((rows.len() - at) as u64), theme.fg(ColorRole::Dim));
                break;
            }
            let name = one.name.to_string();
            let name = truncate_partition_name(&name, self.name_width);
            pen.draw_text(area.x, y, self.name_width, &name, theme.fg(ColorRole::Text));
            row(pen, one, y);
        }
    }

    /// Where each column begins and ends.
    pub(crate) fn column_spans(&self) -> impl Iterator<Item = (u16, u16)> {
        let begin = self.area.x + self.name_width;
        self.columns.iter().scan(begin, |end, (_, cells)| {
            *end += cells;
            Some((*end - cells, *end))
        })
    }
}

/// How wide the names of a group's partitions are.
pub(super) fn name_width(group: &GroupDetail) -> u16 {
    group.partitions.iter().map(|one| width(&one.name.to_string())).max().unwrap_or(9).clamp(9, 28)
}

/// Draws the lag of the group.
pub(super) fn draw_group_lag_table(pen: &mut Pen<'_>, model: &Model, group: &GroupDetail, area: Rect) {
    let theme = pen.theme;
    if area.height < 2 {
        return;
    }
    let table = GroupPartitionTable::draw_header(pen, group, area, &[("COMMITTED", 12), ("END", 12), ("LAG", 10)]);
    let head = theme.fg(ColorRole::Faint);
    let history_at = table.right_edge() + 2;
    // The lag's last minute, the lag in time, and a bar are shown if there is room.
    let has_history = area.right().saturating_sub(history_at) >= 56;
    let behind_at = history_at + SPARK_CELLS;
    let reader_at = if has_history { behind_at + BEHIND_CELLS + 2 } else { history_at };
    if has_history {
        pen.draw_text(history_at, area.y, SPARK_CELLS, "LAST 60 S", head);
        pen.draw_text_right(behind_at, behind_at + BEHIND_CELLS, area.y, "BEHIND BY", head);
    }
    pen.draw_text(reader_at, area.y, 12, "READ BY", head);
    // If one member reads from a follower, the column shows the replica of every member.
    let has_followers = group.partitions.iter().any(|one| one.follower.is_some());
    let replica_at = reader_at + 20;
    let bar_at = replica_at + if has_followers { REPLICA_CELLS } else { 0 };
    if has_followers {
        pen.draw_text(replica_at, area.y, area.right().saturating_sub(replica_at), "REPLICA", head);
    }
    let most = group.partitions.iter().filter_map(GroupPartitionView::lag).max().unwrap_or(0).max(1);
    let rest = |count| format!("and {} with less lag", pluralize(count, "partition"));
    table.draw_rows(pen, model, rest, |pen, one, y| {
        let behind = one.lag();
        let role = if behind.is_some_and(|lag| lag >= LAG_WARNING) { ColorRole::Lag } else { ColorRole::Text };
        let unknown = || UNKNOWN.to_owned();
        let values = [
            (one.committed.map_or_else(unknown, format_offset), theme.fg(ColorRole::Dim)),
            (one.end.map_or_else(unknown, format_offset), theme.fg(ColorRole::Dim)),
            (
                behind.map_or_else(unknown, |lag| mark_lower_bound(format_count(lag), one.is_end_last_known)),
                theme.bold(role),
            ),
        ];
        for ((begin, end), (text, style)) in table.column_spans().zip(values) {
            pen.draw_text_right(begin, end, y, &text, style);
        }
        if has_history {
            sparkline::draw(pen, history_at, y, SPARK_CELLS, &one.lag_history, theme.fg(role.dimmed()));
            pen.draw_text_right(
                behind_at,
                behind_at + BEHIND_CELLS,
                y,
                &format_time_lag(one),
                theme.fg(ColorRole::Text),
            );
        }
        let reader = owner_label(group, one);
        let style = theme.fg(if one.owner.is_some() { ColorRole::Client } else { ColorRole::Dim });
        pen.draw_text(
            reader_at,
            y,
            18.min(area.right().saturating_sub(reader_at)),
            &truncate_middle(&reader, 18),
            style,
        );
        if has_followers && one.owner.is_some() {
            let replica = one.follower.map_or("leader".to_owned(), |follower| format!("broker {follower}"));
            let role = if one.follower.is_some() { ColorRole::Text } else { ColorRole::Dim };
            pen.draw_text(replica_at, y, area.right().saturating_sub(replica_at), &replica, theme.fg(role));
        }
        if let (Some(behind), available @ 8..) = (behind, area.right().saturating_sub(bar_at)) {
            let cells =
                u16::try_from(u128::from(behind) * u128::from(available) / u128::from(most)).unwrap_or(available);
            pen.draw_repeated_glyph(bar_at, y, available, "─", theme.fg(ColorRole::Line));
            pen.draw_repeated_glyph(bar_at, y, cells, glyphs::COMMITTED, theme.fg(role.dimmed()));
        }
    });
}

/// The member that reads a partition.
fn owner_label(group: &GroupDetail, one: &GroupPartitionView) -> String {
    one.owner.and_then(|owner| group.members.get(owner)).map_or("no member".to_owned(), GroupMember::label)
}

/// The lag in time.
pub(super) fn format_time_lag(one: &GroupPartitionView) -> String {
    match one.age {
        None => UNKNOWN.to_owned(),
        Some(_) if one.lag() == Some(0) => "0 s".to_owned(),
        Some(age) => format_record_age(age),
    }
}
