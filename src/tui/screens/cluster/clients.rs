//! Draws the list of producers and consumer groups, with their errors, and with charts on the axis
//! of the timeline.
//!
//! ```text
//!  Producers and consumer groups ───────────────────────────────────────────── 4 of 7
//!  demo            writes 3 topics                        200/s         ▇▇▇▇▇▇▇▄▇▇▇
//!  checkout        ▲ NOT_ENOUGH_REPLICAS on invoices-0      0/s         ▇▇▇▇▇▇▇▁▁▁▁
//!  orders-app      reads 3 topics, 2 members             lag 92  ≤ 2 s  ▂▂▂▂▂▂▂▅▂▂▂
//!    orders-app-1  7 partitions
//! ```
//! Invariant: a long text hides the oldest columns of the charts, and never moves the others.
//!
//! Not here: which rows there are (`client_rows`).

use super::client_commands::is_client_suspended;
use super::client_rows::{self, ClientItem};
use super::lists::CLIENTS;
use super::state::ClientRow;
use crate::glyphs;
use crate::layout::{ScreenLayout, WidthBreakpoint};
use crate::list::{Cell, Column, Excerpt, GAP, List, ListFocus, NAME_CELLS_MIN};
use crate::model::Model;
use crate::numbers::{format_count, format_record_age, pluralize};
use crate::pen::{Pen, longest_fitting, styled, to_single_line, truncate_end, width};
use crate::theme::{ColorRole, Theme};
use crate::widgets::mark::group_state_glyph;
use crate::widgets::panel::Panel;
use crate::widgets::sparkline::bar_glyph;
use crate::widgets::timeline::{PLAYHEAD_CELLS, TimeAxis};
use kafkarium_view::{
    AttachedClusterDataKind, ChartSubject, ClientError, ClusterView, DiagnosisCause, GroupLagTrend,
    GroupState, GroupSummary, OwnClient,
};
use ratatui::layout::Rect;
use std::sync::Arc;

const TITLE: &str = "Producers and consumer groups";
/// The cells of the title's row for its margins and the count of the rows.
const COUNT_CELLS: u16 = 16;
const MEMBER_INDENT: &str = "  ";

/// The least widths of the columns.
const DESCRIPTION_CELLS: u16 = 15;
const VALUE_CELLS: u16 = 9;
const AGE_CELLS: u16 = 7;
const CHART_CELLS: u16 = 8;

/// The chart of a group that keeps up has room for this many times its usual lag. So the records
/// between two commits are a low line, and do not look like a problem.
const USUAL_LAG_FACTOR: u64 = 4;

/// Draws the list with its title.
pub(super) fn draw(
    pen: &mut Pen<'_>,
    model: &Model,
    view: &ClusterView,
    frame: ScreenLayout,
    area: Rect,
) {
    if area.is_empty() {
        return;
    }

    let items = client_rows::items(model, view, frame);
    let focused = model.cluster.focused_client_row();
    let selected = focused.and_then(|row| items.iter().position(|item| item.row() == *row));
    let indexes = client_rows::choose_rows(&items, selected, usize::from(area.height - 1));
    let rows = Vec::from_iter(indexes.iter().map(|index| items[*index]));
    let selected_row = indexes.iter().position(|index| Some(*index) == selected);

    // The errors without a row in view share one line: the last row if it has one of them, and
    // else the title.
    let is_hidden = |error: &&ClientError| !rows.iter().any(|row| row.has_error(view, &error.key));
    let hidden_errors = Vec::from_iter(view.health.client_errors.iter().filter(is_hidden));
    let has_error_row = matches!(rows.last(), Some(ClientItem::Error(_)));
    let title_errors = if has_error_row { &[] } else { &hidden_errors[..] };
    let panel = title(pen.theme, model, frame, title_errors);

    let mut missing = view.host.attached.iter().flat_map(|attached| &attached.missing);
    let is_denied = missing.any(|missing| missing.kind == AttachedClusterDataKind::Groups);
    let empty_text =
        if is_denied { "The consumer groups are not visible." } else { "No consumer group yet." };

    let omitted_groups = view.group_summaries.as_ref().map_or(0, |all| all.total - all.rows.len());
    let excerpt = Excerpt {
        indexes,
        total: items.len(),
        omitted: omitted_groups + view.client_activity.omitted_producers,
        orders: focused.map(client_rows::orders).unwrap_or_default(),
    };
    List::new(columns(view, frame, &rows, hidden_errors.len()), rows)
        .excerpt(excerpt)
        .titled(panel)
        .if_empty(empty_text, ColorRole::Faint)
        .with_selection(selected_row.unwrap_or(0))
        .interactive(&CLIENTS, ListFocus::focused_or(selected.is_some(), ListFocus::Unfocused))
        .draw(pen, area);
}

/// The title, with the first of some errors, or else with the order that the user has chosen.
fn title<'a>(
    theme: &Theme,
    model: &Model,
    frame: ScreenLayout,
    errors: &[&ClientError],
) -> Panel<'a> {
    if let [first, others @ ..] = errors {
        let client = to_single_line(ClientItem::Error(first).name());
        let text = format!("{} {client}: {}", glyphs::ATTENTION, error_text(first, others.len()));

        let cells = frame.area.width.saturating_sub(COUNT_CELLS);
        let title = longest_fitting(&[TITLE, "Clients"], cells.saturating_sub(width(&text)));
        let text = truncate_end(&text, cells.saturating_sub(width(title))).into_owned();
        return Panel::new(title).with_details([styled(text, theme.fg(error_role(first)))]);
    }

    let panel = Panel::new(if frame.is_lesson_view { "Consumer groups" } else { TITLE });
    let focused = model.cluster.focused_client_row();
    let is_sortable = !matches!(focused, None | Some(ClientRow::Error(_)));
    let panel = panel.with_keys(is_sortable.then_some(("s", "sort")));

    let order = match focused {
        Some(row) if row.is_producer() => &model.cluster.producers.order,
        _ => &model.cluster.groups.order,
    };
    let Some(order) = order else { return panel };
    let arrow = if order.is_descending { "↓" } else { "↑" };
    panel.with_note(format!("by {} {arrow}", order.heading))
}

/// The columns for these rows. The row of an error also counts the `hidden_errors`.
fn columns<'a>(
    view: &'a ClusterView,
    frame: ScreenLayout,
    rows: &[ClientItem<'a>],
    hidden_errors: usize,
) -> Vec<Column<'a, ClientItem<'a>>> {
    let axis = TimeAxis::new(frame.area, view);
    let has_age = frame.width > WidthBreakpoint::Narrow;

    // The description gets the cells that the other columns leave before the axis.
    let name_cells = rows.iter().map(|row| width(indent(*row)).saturating_add(width(row.name())));
    let name_cells = name_cells.fold(NAME_CELLS_MIN, u16::max);
    let other_cells = 1 + 3 * GAP + VALUE_CELLS + if has_age { AGE_CELLS + GAP } else { 0 };
    let text_cells = (axis.x - frame.area.x).saturating_sub(other_cells);
    let cells = text_cells.saturating_sub(name_cells).max(DESCRIPTION_CELLS);

    let mut columns = vec![
        Column::name("", |item| name_cell(*item)),
        Column::text("", cells, move |item| description_cell(view, *item, cells, hidden_errors)),
        Column::number("", |item| value_cell(view, *item)).at_least(VALUE_CELLS),
    ];
    if has_age {
        columns.push(Column::number("", |item| age_cell(view, *item)).at_least(AGE_CELLS));
    }

    let shared_lag = highest_shared_lag(view, rows);

    // The column only reserves the least width. A chart takes all cells up to the end of the axis.
    let reserved = CHART_CELLS + PLAYHEAD_CELLS - 1;
    columns.push(Column::picture("", (reserved, reserved), move |pen, item, area| {
        draw_chart(pen, view, *item, axis, shared_lag, area);
    }));
    columns
}

fn indent(item: ClientItem<'_>) -> &'static str {
    if matches!(item, ClientItem::Member { is_below_group: true, .. }) { MEMBER_INDENT } else { "" }
}

fn name_cell(item: ClientItem<'_>) -> Cell<'_> {
    match item {
        ClientItem::Group(group) => group_cell(group, item.name().to_owned()),
        _ => Cell::new(format!("{}{}", indent(item), item.name()), ColorRole::Client),
    }
}

/// The row's worst error, or else what it does. Only a problem takes more than `cells`.
fn description_cell<'a>(
    view: &'a ClusterView,
    item: ClientItem<'a>,
    cells: u16,
    hidden_errors: usize,
) -> Cell<'a> {
    let mut errors = item.errors(view);
    let text = match (item, errors.next()) {
        (ClientItem::Error(error), _) => return error_cell(error, hidden_errors),
        (_, Some(error)) => return error_cell(error, errors.count()),
        (ClientItem::Group(group), None) => return describe_group(group, cells),
        (ClientItem::Load(load), None) => describe_topics("writes", &load.topics, cells),
        (ClientItem::Producer(one), None) => describe_topics("writes", &one.topics, cells),
        (ClientItem::Member { client, is_below_group }, None) => {
            describe_member(view, client, is_below_group)
        }
    };
    Cell::new(text, ColorRole::Dim)
}

/// The rate of a producer, the lag of a group, or how often an error has occurred.
fn value_cell<'a>(view: &ClusterView, item: ClientItem<'_>) -> Cell<'a> {
    match item {
        ClientItem::Load(client) | ClientItem::Member { client, .. }
            if is_client_suspended(view, client) =>
        {
            Cell::new("suspended", ColorRole::Lag)
        }
        ClientItem::Group(group) => {
            group_cell(group, format!("lag {}", group.waiting().format(format_count)))
        }
        ClientItem::Error(error) => Cell::new(pluralize(error.count, "time"), ColorRole::Dim),
        _ => {
            let rate = item.rate().map(|rate| format!("{}/s", rate.format(format_count)));
            Cell::new(rate.unwrap_or_default(), ColorRole::Text)
        }
    }
}

/// The age of the oldest record that waits for a group, or of an error.
fn age_cell<'a>(view: &ClusterView, item: ClientItem<'_>) -> Cell<'a> {
    let text = match item {
        ClientItem::Group(group) if group.age_ms.value().is_some() => {
            format_record_age(group.age_ms)
        }
        ClientItem::Error(error) => {
            format!("{} s ago", view.at_ms.saturating_sub(error.last_ms) / 1_000)
        }
        _ => String::new(),
    };
    Cell::new(text, ColorRole::Dim)
}

/// The top of the scale that the groups which do not keep up share, so that a higher bar is worse.
fn highest_shared_lag(view: &ClusterView, rows: &[ClientItem<'_>]) -> u64 {
    let charts = rows.iter().filter_map(|row| match row {
        ClientItem::Group(group) if group.trend < GroupLagTrend::KeepsUp => {
            view.client_activity.charts.get(&ChartSubject::Lag(Arc::clone(&group.row.name)))
        }
        _ => None,
    });
    charts.flatten().flatten().copied().max().unwrap_or(0)
}

/// Draws the columns of a row's chart from the start of `area` to the end of the axis.
fn draw_chart(
    pen: &mut Pen<'_>,
    view: &ClusterView,
    item: ClientItem<'_>,
    axis: TimeAxis,
    shared_lag: u64,
    area: Rect,
) {
    let (subject, role) = match item {
        ClientItem::Load(load) => (ChartSubject::Rate(load.client_id()), ColorRole::SyncLow),
        ClientItem::Producer(producer) => {
            (ChartSubject::Rate(Arc::clone(&producer.client_id)), ColorRole::SyncLow)
        }
        ClientItem::Group(group) => {
            let role = problem_role(group).unwrap_or(ColorRole::Faint);
            (ChartSubject::Lag(Arc::clone(&group.row.name)), role)
        }
        ClientItem::Member { .. } | ClientItem::Error(_) => return,
    };
    let Some(chart) = view.client_activity.charts.get(&subject) else { return };

    let mut values = Vec::from_iter(chart.iter().flatten().copied());
    values.sort_unstable();
    let Some(&highest) = values.last() else { return };
    let top = match item {
        ClientItem::Group(group) if group.trend >= GroupLagTrend::KeepsUp => {
            highest.max(values[values.len() / 2].saturating_mul(USUAL_LAG_FACTOR))
        }
        ClientItem::Group(_) => shared_lag,
        _ => highest,
    };

    // In a view of the past, the columns after the playhead have not happened yet.
    let playhead = axis.playhead_column(view);
    for (x, value) in (area.x.max(axis.x)..axis.end).rev().zip(chart.iter().rev()) {
        if let Some(value) = value {
            let style = pen.theme.fg(if x > playhead { ColorRole::Line } else { role });
            pen.draw_repeated_glyph(x, area.y, 1, bar_glyph(*value, top.max(1)), style);
        }
    }
}

/// `writes orders, clicks`, or `writes 2 topics` if that does not fit.
fn describe_topics(verb: &str, topics: &[impl AsRef<str>], cells: u16) -> String {
    let names = Vec::from_iter(topics.iter().map(AsRef::as_ref));
    let named = format!("{verb} {}", names.join(", "));
    if (1..=2).contains(&names.len()) && width(&named) <= cells {
        return named;
    }
    format!("{verb} {}", pluralize(names.len() as u64, "topic"))
}

fn describe_member(view: &ClusterView, client: &OwnClient, is_below_group: bool) -> String {
    let group = client.group.as_deref().unwrap_or_default();
    let mut members = view.client_activity.members.iter();
    match members.find(|one| one.client_id == client.name && *one.group == *group) {
        Some(member) => pluralize(member.partitions as u64, "partition"),
        None if is_below_group => "no assignment".to_owned(),
        None => format!("in group {group}"),
    }
}

/// The trend of a group's lag or its members, and its topics and state as far as they fit.
fn describe_group<'a>(group: &GroupSummary, cells: u16) -> Cell<'a> {
    let (trend, role) = describe_trend(group);
    let trend = match group.cause {
        _ if group.row.state == GroupState::NoCoordinator => trend.to_owned(),
        None => trend.to_owned(),
        // Nothing is written to a partition without a leader.
        Some(cause @ DiagnosisCause::NoLeader) => cause.label().to_owned(),
        Some(cause) => format!("{trend}: {}", cause.label()),
    };
    let members = match group.row.members.current() {
        Some(count) => pluralize(count, "member"),
        None => format!("members: {}", group.row.members.format(format_count)),
    };

    let (short, long) = if trend.is_empty() {
        let long = format!("{members}, {}", group_state_glyph(group.row.state).2);
        (members, long)
    } else if group.row.state == GroupState::Empty {
        (trend.clone(), trend)
    } else {
        let long = format!("{members}, {trend}");
        (trend, long)
    };

    let topics = describe_topics("reads", &group.topics, cells.saturating_sub(width(&short) + 2));
    let topics = if group.topics.is_empty() { String::new() } else { format!("{topics}, ") };
    let texts = [&format!("{topics}{long}"), &format!("{topics}{short}"), &long, &short];
    Cell::new(longest_fitting(&texts.map(String::as_str), cells).to_owned(), role)
}

/// A text in the colour of the group's problem.
fn group_cell<'a>(group: &GroupSummary, text: String) -> Cell<'a> {
    let problem = problem_role(group);
    Cell::new(text, problem.unwrap_or(ColorRole::Text)).bold_if(problem.is_some())
}

/// The role of a group's problem, if it has one.
fn problem_role(group: &GroupSummary) -> Option<ColorRole> {
    Some(describe_trend(group).1).filter(|role| matches!(role, ColorRole::Lag | ColorRole::Dead))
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

fn error_cell<'a>(error: &ClientError, other_count: usize) -> Cell<'a> {
    let text = format!("{} {}", glyphs::ATTENTION, error_text(error, other_count));
    Cell::new(text, error_role(error)).bold_if(!error.has_recovered)
}

/// `NOT_ENOUGH_REPLICAS on orders-1, +2 more`
fn error_text(error: &ClientError, other_count: usize) -> String {
    let text = format!("{} on {}", error.key.kind.name(), error.location());
    if other_count == 0 { text } else { format!("{text}, +{other_count} more") }
}

fn error_role(error: &ClientError) -> ColorRole {
    if error.has_recovered { ColorRole::Dim } else { ColorRole::Dead }
}
