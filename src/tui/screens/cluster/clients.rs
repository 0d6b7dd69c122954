//! Draws the list of producers and consumer groups, with their errors, and with charts on the axis
//! of the timeline.
//!
//! ```text
//!  Producers and consumer groups ──────────────────────────────────────────── +3 more
//!  demo            writes 3 topics                        200/s         ▆▆▆▆▆▆▆▂▇▆▆
//!  checkout        ▲ NOT_ENOUGH_REPLICAS on invoices-0      0/s         ▆▆▆▆▆▆▆▁▁▁▁
//!  orders-app      reads 3 topics, 2 members             lag 92  ≤ 2 s  ▂▂▂▂▂▂▂▅▂▂▂
//!    orders-app-1  7 partitions
//! ```
//! Invariant: the charts always have the whole axis. Where a row is too narrow, its description is
//! shortened first, and then its name.
//!
//! Not here: which rows there are (`client_rows`), and the scales of the charts (`chart_scale`).

use super::chart_scale::ChartScale;
use super::client_commands::is_client_suspended;
use super::client_rows::{self, ClientItem};
use super::lists::CLIENTS;
use super::state::ClientRow;
use crate::glyphs;
use crate::layout::{ScreenLayout, WidthBreakpoint};
use crate::list::{Cell, Column, Excerpt, GAP, List, ListFocus, NAME_CELLS_MIN};
use crate::model::Model;
use crate::numbers::{format_count, format_record_age, pluralize};
use crate::pen::{
    Pen, longest_fitting, styled, to_single_line, truncate_data, truncate_end, width,
};
use crate::theme::{ColorRole, Theme};
use crate::widgets::mark::group_state_glyph;
use crate::widgets::panel::Panel;
use crate::widgets::timeline::TimeAxis;
use kafkarium_view::{
    AttachedClusterDataKind, ChartSubject, ClientError, ClusterView, DiagnosisCause, GroupLagTrend,
    GroupState, GroupSummary, OwnClient,
};
use ratatui::layout::Rect;
use ratatui::style::Style;
use std::sync::Arc;

const TITLE: &str = "Producers and consumer groups";
/// The cells of the title's row for its margins and the count of the rows.
const COUNT_CELLS: u16 = 16;
const MEMBER_INDENT: &str = "  ";

/// The least widths of the columns of values and of ages.
const VALUE_CELLS: u16 = 9;
const AGE_CELLS: u16 = 7;
/// The descriptions begin in one column, after the names that leave them this many cells.
const DESCRIPTION_CELLS: u16 = 12;
/// A shorter description would say nothing.
const DESCRIPTION_CELLS_MIN: u16 = 5;

/// A row with the cells that decide the widths of the columns.
struct ClientLine<'a> {
    item: ClientItem<'a>,
    name: Cell<'a>,
    value: Cell<'a>,
    age: Cell<'a>,
}

impl<'a> ClientLine<'a> {
    fn new(view: &'a ClusterView, item: ClientItem<'a>) -> ClientLine<'a> {
        ClientLine {
            item,
            name: name_cell(view, item),
            value: value_cell(view, item),
            age: age_cell(view, item),
        }
    }
}

/// The widths of the columns before the axis, in cells.
#[derive(Clone, Copy)]
struct TextWidths {
    name: u16,
    /// The names that the column of the descriptions follows.
    short_name: u16,
    /// From the first name to the end of the values.
    up_to_values: u16,
    /// 0 on a narrow terminal.
    age: u16,
}

impl TextWidths {
    fn new(view: &ClusterView, frame: ScreenLayout, lines: &[ClientLine<'_>]) -> TextWidths {
        let value = lines.iter().map(|line| line.value.width()).fold(VALUE_CELLS, u16::max);
        let age = match frame.width {
            WidthBreakpoint::Narrow => 0,
            _ => lines.iter().map(|line| line.age.width()).fold(AGE_CELLS, u16::max),
        };

        let before_axis = TimeAxis::new(frame.area, view).x - frame.area.x;
        let up_to_values =
            before_axis.saturating_sub(1 + GAP + if age > 0 { age + GAP } else { 0 });
        let name_max = up_to_values.saturating_sub(GAP + value);
        let short_name_max = name_max.saturating_sub(GAP + DESCRIPTION_CELLS);

        // An error or a loss is worth more than the whole name of its client.
        let hides_error = |line: &ClientLine<'_>| {
            let has_error = line.item.unresolved_errors(view).next().is_some();
            line.name.width() > short_name_max && (has_error || line.item.lost(view).is_some())
        };
        let limit = if lines.iter().any(hides_error) { short_name_max } else { name_max };

        let names = || lines.iter().map(|line| line.name.width());
        let name = names().fold(0, u16::max).min(limit).max(NAME_CELLS_MIN.min(name_max));
        let short_names = names().filter(|cells| *cells <= short_name_max);
        let short_name = short_names.fold(NAME_CELLS_MIN.min(short_name_max), u16::max);
        TextWidths { name, short_name, up_to_values, age }
    }
}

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
    let lay_out = |room| {
        let indexes = client_rows::choose_rows(&items, selected, room);
        let lines = Vec::from_iter(indexes.iter().map(|at| ClientLine::new(view, items[*at])));
        (indexes, TextWidths::new(view, frame, &lines), lines)
    };
    let room = usize::from(area.height - 1);
    let (mut indexes, mut widths, mut lines) = lay_out(room);

    // A selected name that is shortened stands whole below the rows, but not in place of its own
    // row or that of the first group.
    if let Some(selected) = selected
        && let name_cells = name_cell(view, items[selected]).width()
        && name_cells > widths.name
    {
        let name_rows = usize::from(name_cells.div_ceil(area.width.saturating_sub(2).max(1)));
        let first_group = items.iter().position(|item| matches!(item, ClientItem::Group(_)));
        let kept = 1 + usize::from(first_group.is_some_and(|index| index != selected));
        (indexes, widths, lines) = lay_out(room.saturating_sub(name_rows).max(kept).min(room));
    }
    let selected_row = indexes.iter().position(|index| Some(*index) == selected);

    // The errors without a row in view share one line: the last row if it has one of them, and
    // else the title.
    let is_hidden =
        |error: &&ClientError| !lines.iter().any(|line| line.item.has_error(view, &error.key));
    let hidden_errors = Vec::from_iter(client_rows::unresolved_errors(view).filter(is_hidden));
    let has_error_row = matches!(lines.last().map(|line| line.item), Some(ClientItem::Error(_)));
    let title_errors = if has_error_row { &[] } else { &hidden_errors[..] };
    let has_only_groups =
        frame.is_lesson_view && items.iter().all(|item| matches!(item, ClientItem::Group(_)));
    let panel = title(pen.theme, model, view, frame, has_only_groups, title_errors);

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
    List::new(columns(view, frame, widths, hidden_errors.len()), lines)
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
    view: &ClusterView,
    frame: ScreenLayout,
    has_only_groups: bool,
    errors: &[&ClientError],
) -> Panel<'a> {
    if let [first, others @ ..] = errors {
        let client = to_single_line(ClientItem::Error(first).name(view));
        let text = format!("{} {client}: {}", glyphs::ATTENTION, error_text(first, others.len()));

        let cells = frame.area.width.saturating_sub(COUNT_CELLS);
        let title = longest_fitting(&[TITLE, "Clients"], cells.saturating_sub(width(&text)));
        let text = truncate_end(&text, cells.saturating_sub(width(title))).into_owned();
        return Panel::new(title).with_details([styled(text, theme.fg(error_role(first)))]);
    }

    let panel = Panel::new(if has_only_groups { "Consumer groups" } else { TITLE });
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

/// The columns, which fill the width. The row of an error also counts the `hidden_errors`.
fn columns<'a>(
    view: &'a ClusterView,
    frame: ScreenLayout,
    widths: TextWidths,
    hidden_errors: usize,
) -> Vec<Column<'a, ClientLine<'a>>> {
    // The descriptions are drawn into the cells that the names and the values leave.
    let value_cells = widths.up_to_values.saturating_sub(widths.name + GAP);
    let mut columns = vec![
        Column::name("", |line: &ClientLine<'a>| line.name.clone()).at_least(widths.name),
        Column::number("", |line: &ClientLine<'a>| line.value.clone()).at_least(value_cells),
    ];
    if widths.age > 0 {
        let ages = Column::number("", |line: &ClientLine<'a>| line.age.clone());
        columns.push(ages.at_least(widths.age));
    }

    let axis = TimeAxis::new(frame.area, view);
    let cells = (frame.area.right() - 1).saturating_sub(axis.x);
    columns.push(Column::picture("", (cells, cells), move |pen, line: &ClientLine<'a>, area| {
        let texts = Rect { x: frame.area.x + 1, width: widths.up_to_values, ..area };
        draw_description(pen, view, line, widths, hidden_errors, texts);
        draw_chart(pen, view, line.item, axis, area.y);
    }));
    columns
}

fn indent(item: ClientItem<'_>) -> &'static str {
    if matches!(item, ClientItem::Member { is_below_group: true, .. }) { MEMBER_INDENT } else { "" }
}

fn name_cell<'a>(view: &'a ClusterView, item: ClientItem<'a>) -> Cell<'a> {
    match item {
        ClientItem::Group(group) => group_cell(group, item.name(view).to_owned()),
        _ => Cell::new(format!("{}{}", indent(item), item.name(view)), ColorRole::Client),
    }
}

/// Draws the row's worst error, its outage, its loss, or else what it does, between its name and
/// its value in `row`.
fn draw_description(
    pen: &mut Pen<'_>,
    view: &ClusterView,
    line: &ClientLine<'_>,
    widths: TextWidths,
    hidden_errors: usize,
    row: Rect,
) {
    let after_name = row.x + line.name.width().min(widths.name) + GAP;
    let column = after_name.max(row.x + widths.short_name + GAP);
    let end = row.right().saturating_sub(line.value.width() + GAP);
    let cells_max = end.saturating_sub(after_name);
    if cells_max < DESCRIPTION_CELLS_MIN {
        return;
    }

    let mut errors = line.item.unresolved_errors(view);
    let (text, style) = if let Some(error) = errors.next() {
        let is_error_row = matches!(line.item, ClientItem::Error(_));
        let other_count = if is_error_row { hidden_errors } else { errors.count() };
        (describe_error(error, other_count, cells_max), error_style(pen.theme, error))
    } else if let Some(text) = describe_outage(view, line.item, cells_max) {
        (text, pen.theme.bold(ColorRole::Lag))
    } else if let Some(lost) = line.item.lost(view) {
        let whole = format!("{} {} lost", glyphs::DEAD, pluralize(lost, "record"));
        let short = format!("{} lost", format_count(lost));
        (longest_fitting(&[&whole, &short], cells_max).to_owned(), pen.theme.bold(ColorRole::Dead))
    } else {
        // The text must not change with the digits of the value.
        let steady_end = end.min(row.right().saturating_sub(VALUE_CELLS + GAP));
        let (text, role) = describe_client(view, line.item, steady_end.saturating_sub(column));
        (text, pen.theme.fg(role))
    };

    // A text that is too long for its column also takes the cells after a short name.
    let start = end.saturating_sub(width(&text)).clamp(after_name, column);
    pen.draw_text(start, row.y, end - start, &text, style);
}

/// What a client does, in `cells` cells if that is possible.
fn describe_client(view: &ClusterView, item: ClientItem<'_>, cells: u16) -> (String, ColorRole) {
    let text = match item {
        ClientItem::Group(group) => return describe_group(group, cells),
        ClientItem::Load(load) => describe_topics("writes", &load.topics, cells),
        ClientItem::Producer(producer) => describe_topics("writes", &producer.topics, cells),
        ClientItem::Member { client, is_below_group } => {
            describe_member(view, client, is_below_group)
        }
        ClientItem::Error(_) => String::new(),
    };
    (text, ColorRole::Dim)
}

/// The outage in a topic of a producer that writes nothing. Its requests may reach no broker, so
/// that it gets no error.
fn describe_outage(view: &ClusterView, item: ClientItem<'_>, cells: u16) -> Option<String> {
    let topics: Vec<&str> = match item {
        ClientItem::Load(load) if !is_client_suspended(view, load) => {
            load.topics.iter().map(String::as_str).collect()
        }
        ClientItem::Producer(producer) => producer.topics.iter().map(AsRef::as_ref).collect(),
        _ => return None,
    };
    if !item.rate()?.is_zero() {
        return None;
    }

    let outages = &view.client_activity.outages;
    let (topic, number) = topics.into_iter().find_map(|topic| outages.get_key_value(topic))?;
    let whole = format!("{topic}-{number} accepts no acks=all");
    let short = format!("{topic}-{number}: no acks=all");
    Some(longest_fitting(&[&whole, &short, "no acks=all"], cells).to_owned())
}

/// An error in at most `cells` cells. Its name is the last part to be shortened.
fn describe_error(error: &ClientError, other_count: usize, cells: u16) -> String {
    let whole = format!("{} {}", glyphs::ATTENTION, error_text(error, other_count));
    let name = format!("{} {}", glyphs::ATTENTION, error.key.kind.name());
    let counted = if other_count == 0 { name.clone() } else { format!("{name}, +{other_count}") };
    truncate_data(longest_fitting(&[&whole, &counted, &name], cells), cells).into_owned()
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

/// Draws the chart of a row on the axis.
fn draw_chart(pen: &mut Pen<'_>, view: &ClusterView, item: ClientItem<'_>, axis: TimeAxis, y: u16) {
    let (subject, role) = match item {
        ClientItem::Load(load) => (ChartSubject::Rate(Arc::clone(&load.name)), ColorRole::SyncLow),
        ClientItem::Producer(producer) => {
            (ChartSubject::Rate(Arc::clone(&producer.application)), ColorRole::SyncLow)
        }
        ClientItem::Group(group) => {
            let role = problem_role(group).unwrap_or(ColorRole::Faint);
            (ChartSubject::Lag(Arc::clone(&group.row.name)), role)
        }
        ClientItem::Member { .. } | ClientItem::Error(_) => return,
    };
    let Some(chart) = view.client_activity.charts.get(&subject) else { return };

    let scale = match item {
        ClientItem::Group(group) => ChartScale::of_lag(chart, group.trend),
        _ => ChartScale::of_rate(chart, axis.columns()),
    };

    // In a view of the past, the columns after the playhead have not happened yet.
    let playhead = axis.playhead_column(view);
    for (x, value) in (axis.x..axis.end).rev().zip(chart.iter().rev()) {
        if let Some(value) = value {
            let style = pen.theme.fg(if x > playhead { ColorRole::Line } else { role });
            pen.draw_repeated_glyph(x, y, 1, scale.bar(*value), style);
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
        None => format!("in group {}", to_single_line(group)),
    }
}

/// The trend of a group's lag or its members, and its topics and state as far as they fit.
fn describe_group(group: &GroupSummary, cells: u16) -> (String, ColorRole) {
    let (trend, role) = describe_trend(group);
    let trend = match group.cause {
        _ if group.row.state == GroupState::NoCoordinator => trend.to_owned(),
        None => trend.to_owned(),
        // Nothing is written to a partition without a leader.
        Some(cause @ DiagnosisCause::NoLeader) => cause.label().to_owned(),
        Some(DiagnosisCause::Rebalances) => format!("{trend} during rebalances"),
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
    (longest_fitting(&texts.map(String::as_str), cells).to_owned(), role)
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
        (GroupLagTrend::StartsOver, _) => ("starts over", ColorRole::Lag),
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

fn error_style(theme: &Theme, error: &ClientError) -> Style {
    if error.has_recovered { theme.fg(ColorRole::Dim) } else { theme.bold(ColorRole::Dead) }
}

/// `NOT_ENOUGH_REPLICAS on orders-1, +2 more`
fn error_text(error: &ClientError, other_count: usize) -> String {
    let text = format!("{} on {}", error.key.kind.name(), to_single_line(&error.location()));
    if other_count == 0 { text } else { format!("{text}, +{other_count} more") }
}

fn error_role(error: &ClientError) -> ColorRole {
    if error.has_recovered { ColorRole::Dim } else { ColorRole::Dead }
}
