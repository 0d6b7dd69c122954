//! Draws the rows of the Cluster screen below the partitions: consumer groups, and the errors that clients receive.
//!
//! ```text
//!  GROUP        STATE     MEMBERS  READS     LAG IN RECORDS
//!  reports      empty           0  clicks    ▁▂▃▄▅▆▇  4,163    24 s  grows: no member
//!
//!  CLIENT       ERROR                   ON        LAST
//!  shop         NOT_LEADER_OR_FOLLOWER  orders-1  2 s ago, 3 times; it has recovered
//! ```

use super::layout::ClusterLayout;
use super::state::ClientRow;
use crate::model::Model;
use crate::numbers::{UNKNOWN, format_count, format_record_age, mark_lower_bound, pluralize};
use crate::pen::{Pen, longest_fitting, truncate_end, truncate_middle, width};
use crate::screens::groups::state_glyph;
use crate::theme::{ColorRole, ThemeBackgroundRole};
use crate::widgets::sparkline;
use kafkarium_view::{
    AttachedClusterDataKind, ClientError, ClusterView, GroupLagTrend, GroupState, GroupSummary, short_client_id,
};
use ratatui::layout::Rect;
use ratatui::style::Style;

/// The visible groups, each with its row.
fn visible_groups<'a>(layout: &ClusterLayout, view: &'a ClusterView) -> impl Iterator<Item = (u16, &'a GroupSummary)> {
    (layout.groups.y + 1..layout.groups.bottom()).zip(view.group_summaries.iter().flat_map(|groups| &groups.rows))
}

/// The visible errors, each with its row.
fn visible_errors<'a>(layout: &ClusterLayout, view: &'a ClusterView) -> impl Iterator<Item = (u16, &'a ClientError)> {
    (layout.errors.y + u16::from(layout.errors.height > 1)..layout.errors.bottom()).zip(&view.health.client_errors)
}

/// The rows that can be selected, each with its position.
pub(super) fn selectable_rows(layout: &ClusterLayout, view: &ClusterView) -> Vec<(u16, ClientRow)> {
    let groups = visible_groups(layout, view).map(|(y, group)| (y, ClientRow::Group(group.row.name.clone())));
    groups.chain(visible_errors(layout, view).map(|(y, error)| (y, ClientRow::Error(error.key.clone())))).collect()
}

pub(super) fn draw(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, layout: &ClusterLayout) {
    if let Some(selected) = model.cluster.focused_client_row()
        && let Some((y, _)) = selectable_rows(layout, view).into_iter().find(|(_, row)| row == selected)
    {
        pen.draw_selection(layout.table, layout.table.x, y, ThemeBackgroundRole::Selection);
    }
    if !layout.groups.is_empty() {
        draw_groups(pen, view, layout);
    }
    if !layout.errors.is_empty() {
        draw_errors(pen, view, layout);
    }
}

/// Writes the cells of a row from left to right, two blanks apart. It skips a cell without width.
struct RowWriter<'p, 'b> {
    pen: &'p mut Pen<'b>,
    x: u16,
    y: u16,
    end: u16,
}

impl<'p, 'b> RowWriter<'p, 'b> {
    fn new(pen: &'p mut Pen<'b>, area: Rect, y: u16) -> RowWriter<'p, 'b> {
        RowWriter { pen, x: area.x + 1, y, end: area.right().saturating_sub(1) }
    }

    fn remaining(&self) -> u16 {
        self.end.saturating_sub(self.x)
    }

    fn left(&mut self, cells: u16, text: &str, style: Style) {
        let cells = cells.min(self.remaining());
        if cells > 0 {
            self.pen.draw_text(self.x, self.y, cells, &truncate_middle(text, cells), style);
            self.x += cells + 2;
        }
    }

    /// A number is never shortened in its middle.
    fn right(&mut self, cells: u16, text: &str, style: Style) {
        let cells = cells.min(self.remaining());
        self.left(cells, &format!("{:>1$}", truncate_end(text, cells), usize::from(cells)), style);
    }

    /// Words that take the rest of the row.
    fn rest(&mut self, text: &str, style: Style) {
        self.pen.draw_text(self.x, self.y, self.remaining(), text, style);
    }
}

/// The widths of the groups' columns, in cells. A column without room has 0.
struct GroupColumns {
    name: u16,
    state: u16,
    topics: u16,
    /// The sparkline of the lag.
    history: u16,
    age: u16,
}

impl GroupColumns {
    const MEMBERS: u16 = 7;
    const LAG: u16 = 8;

    fn new(total: u16) -> GroupColumns {
        GroupColumns {
            name: (total / 5).min(40),
            state: if total >= 90 { 9 } else { 0 },
            topics: if total >= 112 { total / 8 } else { 0 },
            history: if total >= 126 { 12 } else { 6 },
            age: if total >= 80 { 8 } else { 0 },
        }
    }
}

fn draw_groups(pen: &mut Pen<'_>, view: &ClusterView, layout: &ClusterLayout) {
    let theme = pen.theme;
    let area = layout.groups;
    let faint = theme.fg(ColorRole::Faint);
    let dim = theme.fg(ColorRole::Dim);
    let columns = GroupColumns::new(area.width);

    let mut row = RowWriter::new(pen, area, area.y);
    let total = view.group_summaries.as_ref().map_or(0, |groups| groups.total);
    if total == 0 {
        let mut missing = view.host.attached.iter().flat_map(|attached| &attached.missing);
        let is_denied = missing.any(|missing| missing.kind == AttachedClusterDataKind::Groups);
        return row
            .rest(if is_denied { "The consumer groups are not visible." } else { "No consumer group yet." }, faint);
    }

    row.left(columns.name, "GROUP", faint);
    row.left(columns.state, "STATE", faint);
    row.left(GroupColumns::MEMBERS, "MEMBERS", faint);
    row.left(columns.topics, "READS", faint);
    row.right(columns.history + GroupColumns::LAG, "LAG IN RECORDS", faint);
    row.right(columns.age, "AGE", faint);
    if let hidden @ 1.. = total - visible_groups(layout, view).count() {
        row.right(row.remaining(), &format!("{} more", format_count(hidden as u64)), dim);
    }

    for (y, group) in visible_groups(layout, view) {
        draw_group(RowWriter::new(pen, area, y), &columns, group);
    }
}

fn draw_group(mut row: RowWriter<'_, '_>, columns: &GroupColumns, group: &GroupSummary) {
    let theme = row.pen.theme;
    let dim = theme.fg(ColorRole::Dim);
    let (trend, role) = describe_trend(group);
    let is_problem = matches!(role, ColorRole::Lag | ColorRole::Dead);
    let strong = if is_problem { theme.bold(role) } else { theme.fg(ColorRole::Text) };
    let unknown = if group.row.is_lag_awaited { "…" } else { UNKNOWN };

    row.left(columns.name, &group.row.name, strong);
    let (_, _, state) = state_glyph(group.row.state);
    row.left(columns.state, state, dim);
    let members = group.row.members.map_or_else(|| unknown.to_owned(), |count| count.to_string());
    row.right(GroupColumns::MEMBERS, &members, dim);

    let all_topics = group.topics.join(", ");
    match &group.topics[..] {
        [first, others @ ..] if width(&all_topics) > columns.topics && !others.is_empty() => {
            row.left(columns.topics, &format!("{first} +{}", others.len()), dim)
        }
        _ => row.left(columns.topics, &all_topics, dim),
    }

    // The lag of a group that keeps up only follows its commits.
    let samples = if group.trend < GroupLagTrend::KeepsUp { &group.row.lag_history[..] } else { &[] };
    let style = theme.fg(if is_problem { role } else { ColorRole::Faint });
    sparkline::draw(row.pen, row.x, row.y, columns.history.min(row.remaining()), samples, style);
    row.x += columns.history;

    let lag = group.waiting_records.filter(|_| !group.row.is_lag_awaited).or(group.row.lag);
    let lag = lag.map(|lag| mark_lower_bound(format_count(lag), group.row.is_lag_lower_bound));
    row.right(GroupColumns::LAG, lag.as_deref().unwrap_or(unknown), strong);
    row.right(columns.age, &group.age.map(format_record_age).unwrap_or_default(), dim);
    let with_cause = group.cause.map_or_else(|| trend.to_owned(), |cause| format!("{trend}: {}", cause.label()));
    row.rest(longest_fitting(&[&with_cause, trend], row.remaining()), theme.fg(role));
}

fn describe_trend(group: &GroupSummary) -> (&'static str, ColorRole) {
    match (group.trend, group.row.state) {
        (GroupLagTrend::RecordsDeleted, _) => ("records deleted", ColorRole::Dead),
        (GroupLagTrend::Grows, _) => ("grows", ColorRole::Lag),
        (_, GroupState::NoCoordinator) => ("no coordinator", ColorRole::Dead),
        (GroupLagTrend::Stuck, _) => ("no commits", ColorRole::Lag),
        (GroupLagTrend::NoMember, _) => ("no member", ColorRole::Lag),
        (GroupLagTrend::Idle, _) => ("idle", ColorRole::Dim),
        (_, GroupState::Preparing | GroupState::Completing | GroupState::Assigning | GroupState::Reconciling) => {
            ("rebalances", ColorRole::Text)
        }
        (GroupLagTrend::Behind, _) => ("lags", ColorRole::Text),
        (GroupLagTrend::CatchesUp, _) => ("catches up", ColorRole::Text),
        (GroupLagTrend::NoCommitYet, _) => ("no commit yet", ColorRole::Dim),
        (GroupLagTrend::AwaitsCommit, _) => ("awaits a commit", ColorRole::Dim),
        (GroupLagTrend::KeepsUp, _) if group.row.lag.is_some() => ("keeps up", ColorRole::Dim),
        (GroupLagTrend::KeepsUp | GroupLagTrend::Unknown, _) => ("", ColorRole::Dim),
    }
}

fn draw_errors(pen: &mut Pen<'_>, view: &ClusterView, layout: &ClusterLayout) {
    let theme = pen.theme;
    let area = layout.errors;

    let widest =
        |cells: fn(&ClientError) -> u16| visible_errors(layout, view).map(|(_, error)| cells(error)).max().unwrap_or(0);
    let client = widest(|error| width(short_client_id(&error.key.client))).min(area.width / 5).max(6);
    let name = widest(|error| width(error.key.kind.name()));
    let location = widest(|error| width(&error.location())).min(area.width / 4);

    // The first row ends with the number of errors that have no row.
    let hidden = view.health.client_errors.len() - visible_errors(layout, view).count();
    let more = if hidden > 0 { format!("  {hidden} more") } else { String::new() };
    let first_end = pen.draw_text_right(area.x, area.right() - 1, area.y, &more, theme.fg(ColorRole::Dim));
    if area.height > 1 {
        let mut row = RowWriter { end: first_end, ..RowWriter::new(pen, area, area.y) };
        for (cells, heading) in [(client, "CLIENT"), (name, "ERROR"), (location, "ON"), (4, "LAST")] {
            row.left(cells, heading, theme.fg(ColorRole::Faint));
        }
    }

    for (y, error) in visible_errors(layout, view) {
        let mut row = RowWriter::new(pen, area, y);
        if y == area.y {
            row.end = first_end;
        }
        row.left(client, short_client_id(&error.key.client), theme.fg(ColorRole::Client));
        let style = if error.has_recovered { theme.fg(ColorRole::Dim) } else { theme.bold(ColorRole::Dead) };
        row.left(name, error.key.kind.name(), style);
        row.left(location, &error.location(), theme.fg(ColorRole::Text));

        let age = format!("{} s ago", view.at_ms.saturating_sub(error.last_ms) / 1_000);
        let counted = format!("{age}, {}", pluralize(error.count, "time"));
        let long = format!("{counted}{}", if error.has_recovered { "; it has recovered" } else { "" });
        row.rest(longest_fitting(&[&long, &counted, &age, ""], row.remaining()), theme.fg(ColorRole::Dim));
    }
}
