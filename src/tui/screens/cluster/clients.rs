//! Draws the rows of the Cluster screen below the partitions: the console's own clients, consumer
//! groups, and the errors that clients receive.
//!
//! ```text
//!  GROUP        STATE     MEMBERS  READS     LAG IN RECORDS
//!  reports      empty           0  clicks    ▁▂▃▄▅▆▇  4,163    24 s  grows: no member
//!
//!  CLIENT       ERROR                   ON        LAST
//!  shop         NOT_LEADER_OR_FOLLOWER  orders-1  2 s ago, 3 times
//! ```

use super::layout::ClusterLayout;
use super::lists::{ERRORS, GROUPS, OWN_CLIENTS};
use super::own_clients;
use super::state::ClientRow;
use crate::list::{Cell, Column, HostSortKey, List, ListFocus, ListOrder, ListSpec};
use crate::model::Model;
use crate::numbers::{format_count, format_record_age, pluralize};
use crate::pen::Pen;
use crate::theme::ColorRole;
use crate::widgets::mark::group_state_glyph;
use crate::widgets::sparkline;
use kafkarium_view::{
    AttachedClusterDataKind, ClientError, ClusterView, DiagnosisCause, GroupLagTrend, GroupState,
    GroupSummary, GroupSummaryOrder, GroupSummarySort, short_client_id,
};
use ratatui::layout::Rect;

pub(super) fn groups(view: &ClusterView) -> &[GroupSummary] {
    view.group_summaries.as_ref().map_or(&[], |groups| &groups.rows)
}

/// The console's clients, the groups and the errors, each with the number of its rows that keys
/// reach. A list without room is empty.
fn lists(layout: &ClusterLayout, model: &Model) -> [(Vec<ClientRow>, usize); 3] {
    let view = &model.view;
    let own = own_clients::rows(model, view);
    let groups = groups(view).iter().map(|group| ClientRow::Group(group.row.name.clone()));
    let errors = view.health.client_errors.iter().map(|error| ClientRow::Error(error.key.clone()));
    let below_heading = |area: Rect| usize::from(area.height - u16::from(area.height > 1));

    // Only the console's clients scroll.
    let own_count = if layout.own_clients.is_empty() { 0 } else { own.len() };
    [
        (own, own_count),
        (groups.collect(), below_heading(layout.groups)),
        (errors.collect(), below_heading(layout.errors)),
    ]
    .map(|(rows, count)| (if count == 0 { Vec::new() } else { rows }, count))
}

/// All rows of the list that a row is or was in.
pub(super) fn rows_beside(
    row: &ClientRow,
    layout: &ClusterLayout,
    model: &Model,
) -> Vec<ClientRow> {
    let [(own, _), (groups, _), (errors, _)] = lists(layout, model);
    match row {
        ClientRow::Load(_) | ClientRow::Consumer(_) => own,
        ClientRow::Group(_) => groups,
        ClientRow::Error(_) => errors,
    }
}

/// The rows that keys move through. They include the selected one, if others have overtaken it.
pub(super) fn selectable_rows(layout: &ClusterLayout, model: &Model) -> Vec<ClientRow> {
    let mut selectable = Vec::new();
    for (rows, count) in lists(layout, model) {
        let selected = rows.iter().position(|row| Some(row) == model.cluster.focused_client_row());
        selectable.extend(rows.into_iter().take(count.max(selected.map_or(0, |index| index + 1))));
    }
    selectable
}

/// Draws the three lists below the partitions: the console's clients, the groups, and the errors.
pub(super) fn draw(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, layout: &ClusterLayout) {
    let (selected_group, selected_error) = match model.cluster.focused_client_row() {
        Some(ClientRow::Group(name)) => {
            (groups(view).iter().position(|group| group.row.name == *name), None)
        }
        Some(ClientRow::Error(key)) => {
            (None, view.health.client_errors.iter().position(|error| error.key == *key))
        }
        Some(ClientRow::Load(_) | ClientRow::Consumer(_)) | None => (None, None),
    };

    let selected_client = own_clients::rows(model, view)
        .iter()
        .position(|row| Some(row) == model.cluster.focused_client_row());
    draw_list(
        pen,
        own_clients::list(model, view),
        &OWN_CLIENTS,
        selected_client,
        layout.own_clients,
    );

    let mut missing = view.host.attached.iter().flat_map(|attached| &attached.missing);
    let is_denied = missing.any(|missing| missing.kind == AttachedClusterDataKind::Groups);
    let empty_text =
        if is_denied { "The consumer groups are not visible." } else { "No consumer group yet." };

    let total = view.group_summaries.as_ref().map_or(0, |groups| groups.total);
    let shown = groups(view)
        .iter()
        .take(usize::from(layout.groups.height).max(selected_group.map_or(0, |index| index + 1)));
    let list = List::new(group_columns(), shown)
        .window(0, total)
        .showing_order(&model.cluster.groups)
        .if_empty(empty_text, ColorRole::Faint);
    draw_list(pen, list, &GROUPS, selected_group, layout.groups);

    draw_list(
        pen,
        List::new(error_columns(view), &view.health.client_errors),
        &ERRORS,
        selected_error,
        layout.errors,
    );
}

fn draw_list<T>(
    pen: &mut Pen<'_>,
    list: List<'_, T>,
    spec: &'static ListSpec,
    selected: Option<usize>,
    area: Rect,
) {
    let focus = ListFocus::focused_or(selected.is_some(), ListFocus::Unfocused);
    list.with_selection(selected.unwrap_or(0)).interactive(spec, focus).draw(pen, area);
}

/// The role of a group's problem, if it has one.
fn problem_role(group: &GroupSummary) -> Option<ColorRole> {
    Some(describe_trend(group).1).filter(|role| matches!(role, ColorRole::Lag | ColorRole::Dead))
}

/// The order in which the host has to sort the groups. By their state, the worst comes first.
pub(super) fn host_order(order: &ListOrder) -> GroupSummaryOrder {
    let Some(HostSortKey::GroupSummaries(sort)) = order.host_key else {
        return GroupSummaryOrder::default();
    };
    GroupSummaryOrder { sort, is_descending: order.is_descending }
}

/// The columns of the groups.
fn group_columns<'a>() -> Vec<Column<'a, &'a GroupSummary>> {
    let strong = |group: &GroupSummary, text: String| {
        Cell::new(text, problem_role(group).unwrap_or(ColorRole::Text))
            .bold_if(problem_role(group).is_some())
    };

    vec![
        Column::name("GROUP", move |group: &&GroupSummary| {
            strong(group, group.row.name.to_string())
        })
        .preferring(44)
        .sortable_by(HostSortKey::GroupSummaries(GroupSummarySort::Name)),
        Column::word("STATE", |group: &&GroupSummary| {
            Cell::new(group_state_glyph(group.row.state).2, ColorRole::Dim)
        })
        .at_least(9)
        .priority(4)
        .sortable_by(HostSortKey::GroupSummaries(GroupSummarySort::WorstFirst)),
        Column::number("MEMBERS", |group: &&GroupSummary| {
            Cell::measured(group.row.members, format_count, ColorRole::Dim)
        })
        .priority(1)
        .sortable_by(HostSortKey::GroupSummaries(GroupSummarySort::Members)),
        Column::text("READS", 10, |group: &&GroupSummary| {
            Cell::new(format_topics(group), ColorRole::Dim)
        })
        .preferring(20)
        .priority(5),
        Column::picture("", (6, 12), draw_lag_history).preferring(6).priority(3),
        Column::number("LAG IN RECORDS", move |group: &&GroupSummary| {
            strong(group, group.waiting().format(format_count))
        })
        .sortable_by(HostSortKey::GroupSummaries(GroupSummarySort::Lag)),
        Column::number("AGE", |group: &&GroupSummary| {
            Cell::new(
                if group.age_ms.value().is_some() {
                    format_record_age(group.age_ms)
                } else {
                    String::new()
                },
                ColorRole::Dim,
            )
        })
        .at_least(7)
        .priority(2)
        .sortable_by(HostSortKey::GroupSummaries(GroupSummarySort::Age)),
        Column::text("", 15, |group: &&GroupSummary| {
            let (trend, role) = describe_trend(group);
            match group.cause {
                _ if group.row.state == GroupState::NoCoordinator => Cell::new(trend, role),
                None => Cell::new(trend, role),
                // Nothing is written to a partition without a leader.
                Some(cause @ DiagnosisCause::NoLeader) => Cell::new(cause.label(), role),
                Some(cause) => Cell::new(format!("{trend}: {}", cause.label()), role),
            }
        })
        .preferring(22),
    ]
}

/// `orders, clicks`, or `orders and 7 more`
fn format_topics(group: &GroupSummary) -> String {
    match &group.topics[..] {
        [first, others @ ..] if others.len() > 1 => format!("{first} and {} more", others.len()),
        topics => topics.join(", "),
    }
}

fn draw_lag_history(pen: &mut Pen<'_>, group: &&GroupSummary, area: Rect) {
    // The lag of a group that keeps up only follows its commits.
    if group.trend < GroupLagTrend::KeepsUp {
        let style = pen.theme.fg(problem_role(group).unwrap_or(ColorRole::Faint));
        sparkline::draw(pen, area.x, area.y, area.width, &group.row.lag_history, style);
    }
}

fn describe_trend(group: &GroupSummary) -> (&'static str, ColorRole) {
    match (group.trend, group.row.state) {
        (GroupLagTrend::RecordsDeleted, _) => ("records deleted", ColorRole::Dead),
        _ if group.cause == Some(DiagnosisCause::BrokerUnreachable) => {
            ("no answer", ColorRole::Dim)
        }
        (_, GroupState::NoCoordinator) => ("no coordinator", ColorRole::Dead),
        (GroupLagTrend::Grows, _) => ("grows", ColorRole::Lag),
        (GroupLagTrend::Stuck, _) => ("no commits", ColorRole::Lag),
        (GroupLagTrend::NoMember, _) => ("no member", ColorRole::Lag),
        (GroupLagTrend::Idle, _) => ("idle", ColorRole::Dim),
        (
            _,
            GroupState::Preparing
            | GroupState::Completing
            | GroupState::Assigning
            | GroupState::Reconciling,
        ) => ("rebalances", ColorRole::Text),
        (GroupLagTrend::Behind, _) => ("lags", ColorRole::Text),
        (GroupLagTrend::CatchesUp, _) => ("catches up", ColorRole::Text),
        (GroupLagTrend::NoCommitYet, _) => ("no commit yet", ColorRole::Dim),
        (GroupLagTrend::AwaitsCommit, _) => ("awaits a commit", ColorRole::Dim),
        (GroupLagTrend::KeepsUp | GroupLagTrend::Unknown, _) => ("", ColorRole::Dim),
    }
}

fn error_columns<'a>(view: &'a ClusterView) -> Vec<Column<'a, &'a ClientError>> {
    vec![
        Column::text("CLIENT", 6, |error: &&'a ClientError| {
            Cell::new(short_client_id(&error.key.client), ColorRole::Client)
        })
        .preferring(16),
        Column::word("ERROR", |error: &&ClientError| {
            let role = if error.has_recovered { ColorRole::Dim } else { ColorRole::Dead };
            Cell::new(error.key.kind.name(), role).bold_if(!error.has_recovered)
        }),
        Column::name("ON", |error: &&ClientError| Cell::new(error.location(), ColorRole::Text))
            .at_least(6)
            .preferring(24),
        Column::text("LAST", 8, |error: &&ClientError| {
            let age_s = view.at_ms.saturating_sub(error.last_ms) / 1_000;
            Cell::new(format!("{age_s} s ago, {}", pluralize(error.count, "time")), ColorRole::Dim)
        })
        .priority(1),
    ]
}
