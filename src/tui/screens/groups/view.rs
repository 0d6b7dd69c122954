//! Draws the Groups screen: the groups, and below them the selected one with its states, members,
//! lag and rebalances.
//!
//! ```text
//!  Groups ─────────────────────────────────────────────────────────────── 1 of 2
//!  GROUP ↑        STATE    MEMBERS    LAG  LAST 60 S
//! ▍● orders-app   stable         2     12  ▁▁▂▁▁▂▁▁
//!  orders-app ───────────────────────────── range   generation 3   ◆ broker 2
//!   Empty  →   Preparing  →   Completing  →   Stable
//!  Members ────────────────────────────────────────────────────────────── 1 of 2
//! ```
//! Invariants: the pane that has the focus gets the height. Only visible groups and the selected
//! one are drawn.

use super::columns::lag_role;
use super::partitions::partition_list;
use super::state::STATE_HEADING;
use super::transactions::transaction_list;
use super::update::{self, GROUPS, MEMBERS, PARTITIONS, TRANSACTIONS};
use super::{GroupsPane, assignment, member, rebalances, share_group};
use crate::glyphs;
use crate::layout::{HeightBreakpoint, ScreenLayout};
use crate::list::{Cell, Column, HostSortKey, List, ListFocus, ListOrder};
use crate::model::Model;
use crate::numbers::{format_count, format_duration, format_lag};
use crate::pen::{Pen, StyledText, styled, styled_width, truncate_middle, width};
use crate::theme::ColorRole;
use crate::widgets::mark::group_state_glyph;
use crate::widgets::panel::{Panel, stack};
use crate::widgets::sparkline;
use kafkarium_view::{
    ClusterView, GroupDetail, GroupRow, GroupSort, GroupState, GroupsViewParameters, Measured,
};
use ratatui::layout::Rect;

/// The panes from top to bottom, as indexes of their areas.
const LIST: usize = 0;
const STATE: usize = 1;
const MEMBER_LIST: usize = 2;
const DETAILS: usize = 3;
const RECORDS: usize = 4;
const REBALANCES: usize = 5;
const TRANSACTION_LIST: usize = 6;
/// The row below the panes of a lesson.
const LEGEND: usize = 7;
const PANE_COUNT: usize = 8;

/// From this height on, the panes without the focus have more than their titles.
const GLIMPSE_FROM_ROWS: u16 = 28;
/// The height of a list that shows a few rows while another one has the focus.
const FEW_ROWS: u16 = 6;

/// A stable group with a consumer that commits nothing.
const STUCK: (&str, ColorRole, &str) = (glyphs::HALTED, ColorRole::Lag, "stuck");

/// The states of a group, in the order in which it passes them.
fn state_sequence(group: &GroupDetail) -> &'static [(GroupState, &'static str, &'static str)] {
    if group.is_share_group() {
        &[
            (GroupState::Empty, "Empty", "no members"),
            (GroupState::Stable, "Stable", "members share the records"),
        ]
    } else if group.is_consumer_protocol {
        &[
            (GroupState::Empty, "Empty", "no members"),
            (GroupState::Assigning, "Assigning", "broker assigns"),
            (GroupState::Reconciling, "Reconciling", "members move"),
            (GroupState::Stable, "Stable", "members are assigned"),
        ]
    } else {
        &[
            (GroupState::Empty, "Empty", "no members"),
            (GroupState::Preparing, "Preparing", "members join"),
            (GroupState::Completing, "Completing", "leader assigns"),
            (GroupState::Stable, "Stable", "members are assigned"),
        ]
    }
}

/// The columns of the groups.
fn group_columns<'a>() -> Vec<Column<'a, &'a GroupRow>> {
    vec![
        Column::name("GROUP", |row: &&'a GroupRow| {
            let (glyph, role, _) = row_state(row);
            Cell::new(&*row.name, ColorRole::Text).with_glyph(glyph, role)
        })
        .sortable_by(HostSortKey::Groups(GroupSort::Name)),
        Column::word(STATE_HEADING, |row: &&GroupRow| {
            let (_, role, word) = row_state(row);
            Cell::new(word, role)
        })
        .at_least(9)
        .sortable_by(HostSortKey::Groups(GroupSort::WorstFirst)),
        Column::number("MEMBERS", |row: &&GroupRow| {
            Cell::measured(row.members, format_count, ColorRole::Text)
        })
        .priority(1)
        .sortable_by(HostSortKey::Groups(GroupSort::Members)),
        Column::number("LAG", |row: &&GroupRow| {
            Cell::measured(row.lag, format_lag, lag_role(row.lag)).bold_if(true)
        })
        .at_least(6)
        .sortable_by(HostSortKey::Groups(GroupSort::Lag)),
        Column::picture("LAST 60 S", (12, 24), |pen, row: &&GroupRow, area| {
            let role = if lag_role(row.lag) == ColorRole::Lag {
                ColorRole::LagLow
            } else {
                ColorRole::SyncLow
            };
            sparkline::draw(pen, area.x, area.y, area.width, &row.lag_history, pen.theme.fg(role));
        })
        .priority(2),
    ]
}

/// A request with only the order in which the host has to sort.
pub(super) fn host_order(order: Option<&ListOrder>) -> GroupsViewParameters {
    let Some(&ListOrder { host_key: Some(HostSortKey::Groups(sort)), is_descending, .. }) = order
    else {
        return GroupsViewParameters::default();
    };

    // The host begins with the largest number.
    let is_reversed = is_descending != matches!(sort, GroupSort::Members | GroupSort::Lag);
    GroupsViewParameters { sort, is_reversed, ..GroupsViewParameters::default() }
}

fn row_state(row: &GroupRow) -> (&'static str, ColorRole, &'static str) {
    let (glyph, role, word) = if row.is_stuck { STUCK } else { group_state_glyph(row.state) };
    // Without a recent description of the group, its state is the last known one.
    let is_old = row.members.value().is_none() && row.state != GroupState::NoCoordinator;
    (glyph, if is_old { ColorRole::Dim } else { role }, word)
}

/// Draws the screen into the frame's body.
pub(super) fn draw(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, frame: ScreenLayout) {
    let Some(groups) = &view.groups else { return };
    let screen = &model.groups;

    let focus = ListFocus::focused_or(screen.pane == GroupsPane::List, ListFocus::Parent);
    let mut list = List::new(group_columns(), &groups.rows)
        .window(groups.first_row, groups.total)
        .interactive(&GROUPS, focus);
    if frame.is_lesson_view {
        list = list.with_cursor(&screen.list, screen.list.index);
    } else {
        list =
            list.with_state(&screen.list, |row| &row.name)
                .titled(Panel::new("Groups").with_note(
                    crate::attached::format_unmeasured_groups(view).unwrap_or_default(),
                ));
    }

    let focus =
        ListFocus::focused_or(screen.pane == GroupsPane::Transactions, ListFocus::Unfocused);
    let transactions = transaction_list(model, groups)
        .interactive(&TRANSACTIONS, focus)
        .titled(Panel::new("Transactions"));

    let mut heights = [0; PANE_COUNT];
    heights[LIST] = list.full_height();
    heights[TRANSACTION_LIST] =
        if groups.transactional_ids > 0 { transactions.full_height() } else { 0 };

    let areas = match update::selected_group(model) {
        Some(group) => {
            list = list.name_shown_elsewhere(width(&group.name) + 2 <= frame.body.width);
            draw_group(pen, model, view, group, frame, heights)
        }
        // An application may have transactions but no group.
        None => stack(
            frame.body,
            [(LIST, FEW_ROWS), (TRANSACTION_LIST, heights[TRANSACTION_LIST]), (LIST, u16::MAX)],
        ),
    };

    if groups.known == 0 {
        draw_empty_state(pen, view, areas[LIST]);
    } else {
        list.draw(pen, areas[LIST]);
    }
    transactions.draw(pen, areas[TRANSACTION_LIST]);
}

/// Draws the panes of the selected group. `heights` has the rows that the other panes can use.
/// Returns the areas of all panes.
fn draw_group(
    pen: &mut Pen<'_>,
    model: &Model,
    view: &ClusterView,
    group: &GroupDetail,
    frame: ScreenLayout,
    mut heights: [u16; PANE_COUNT],
) -> [Rect; PANE_COUNT] {
    let screen = &model.groups;
    let focus = |pane| ListFocus::focused_or(screen.pane == pane, ListFocus::Unfocused);
    let mut members = assignment::member_list(model, view, group)
        .interactive(&MEMBERS, focus(GroupsPane::Members));
    let mut partitions =
        partition_list(model, group).interactive(&PARTITIONS, focus(GroupsPane::Partitions));
    let opened = if screen.is_member_open { update::selected_member(model) } else { None };
    let delivered = partitions
        .selected_row()
        .and_then(|partition| share_group::delivered_list(view, group, &partition.name));
    let rebalances = rebalances::rebalance_list(view, group);

    // A lesson has few rows, and its text says what they show.
    if !frame.is_lesson_view {
        let title = if assignment::has_tasks(group) { "Tasks" } else { "Members" };
        let legend = if group.is_share_group() { share_group::legend(pen) } else { Vec::new() };
        members = members.titled(Panel::new(title).with_note(assignment::legend(group)));
        partitions = partitions.titled(Panel::new("Partitions").with_details(legend));
    }

    heights[MEMBER_LIST] = members.full_height();
    if opened.is_some() {
        heights[DETAILS] = frame.body.height;
    } else {
        heights[DETAILS] = if group.partitions.is_empty() { 0 } else { partitions.full_height() };
        heights[RECORDS] = delivered.as_ref().map_or(0, List::full_height);
        heights[REBALANCES] = rebalances.full_height();
    }
    let has_explanation = group.state == GroupState::Empty;
    heights[STATE] =
        if frame.height == HeightBreakpoint::Short { 2 } else { 3 + u16::from(has_explanation) };

    let steps = match frame.is_lesson_view {
        true => lesson_steps(group, heights, frame.body.height),
        false => steps_for_focus(screen.pane, opened.is_some(), heights, frame.body.height),
    };
    let areas = stack(frame.body, steps);

    if frame.is_lesson_view {
        draw_lesson_legend(pen, group, &areas);
    }

    let summary = [true, false].map(|is_long| group_summary(pen, view, group, is_long, frame));
    let fits = |summary: &Vec<StyledText<'_>>| {
        width(&group.name) + styled_width(summary) + 4 < frame.body.width
    };
    let summary = summary.into_iter().find(fits).unwrap_or_default();
    let state = Panel::new(&*group.name).with_details(summary).draw(pen, areas[STATE]);
    if !state.is_empty() {
        draw_state_machine(pen, view, group, state);
    }

    assignment::draw_members(pen, members, group, areas[MEMBER_LIST]);
    if let Some(member) = opened {
        member::draw_member_details(pen, view, group, member, areas[DETAILS]);
        return areas;
    }
    partitions.draw(pen, areas[DETAILS]);
    if let Some(list) = delivered {
        list.sortable_table(&update::DELIVERED, &screen.delivered).draw(pen, areas[RECORDS]);
    }
    rebalances.draw(pen, areas[REBALANCES]);
    areas
}

/// The order in which the panes get rows: first what each needs to be found, then all for the one
/// with the focus, then a few for the others, and then the rest.
fn steps_for_focus(
    pane: GroupsPane,
    is_member_open: bool,
    heights: [u16; PANE_COUNT],
    rows: u16,
) -> Vec<(usize, u16)> {
    let focused = match pane {
        GroupsPane::List => LIST,
        GroupsPane::Members if !is_member_open => MEMBER_LIST,
        GroupsPane::Members | GroupsPane::Partitions => DETAILS,
        GroupsPane::Transactions => TRANSACTION_LIST,
    };

    let least = [
        (LIST, 3),
        (STATE, 2),
        (MEMBER_LIST, if is_member_open { 2 } else { 1 }),
        (DETAILS, 1),
        (TRANSACTION_LIST, 1),
    ];
    let records = (RECORDS, if pane == GroupsPane::Partitions { FEW_ROWS } else { 0 });
    // A tall terminal shows the first members and partitions, however long the list is.
    let glimpse = [MEMBER_LIST, DETAILS]
        .map(|index| (index, if rows >= GLIMPSE_FROM_ROWS { rows / 7 } else { 0 }));
    let few = [MEMBER_LIST, DETAILS, RECORDS, STATE, LIST].map(|index| (index, FEW_ROWS));
    let rest =
        [(REBALANCES, 1), (TRANSACTION_LIST, 3), (DETAILS, 2 * FEW_ROWS), (REBALANCES, FEW_ROWS)];
    let all = [MEMBER_LIST, DETAILS, RECORDS, LIST, TRANSACTION_LIST, REBALANCES]
        .map(|index| (index, u16::MAX));

    let steps = least
        .into_iter()
        .chain(glimpse)
        .chain([records, (focused, u16::MAX)])
        .chain(few)
        .chain(rest)
        .chain(all);
    // One more row is for the whole name of the selected item.
    let height =
        |index: usize| heights[index].saturating_add((index == focused && index != LIST).into());
    steps.map(|(index, rows)| (index, rows.min(height(index)))).collect()
}

/// The same in a lesson, which shows only its group. Each further pane appears whole or not at all.
fn lesson_steps(group: &GroupDetail, heights: [u16; PANE_COUNT], rows: u16) -> Vec<(usize, u16)> {
    // The partitions name every member that has one, except in a share group.
    let needs_members =
        group.is_share_group() || group.members.iter().any(|member| member.owns.is_empty());
    let [first, second] =
        if needs_members { [MEMBER_LIST, DETAILS] } else { [DETAILS, MEMBER_LIST] };

    let legend_rows = u16::from(!group.members.is_empty());
    let mut steps = vec![(STATE, heights[STATE]), (LEGEND, legend_rows), (first, heights[first])];
    let mut free = steps.iter().fold(rows, |free, (_, height)| free.saturating_sub(*height));
    for index in [second, RECORDS, TRANSACTION_LIST] {
        if heights[index] <= free {
            free -= heights[index];
            steps.push((index, heights[index]));
        }
    }
    steps
}

/// Explains the marks in the panes of a lesson, which have no titles for that. The other pictures
/// of a lesson use the same marks for records.
fn draw_lesson_legend(pen: &mut Pen<'_>, group: &GroupDetail, areas: &[Rect; PANE_COUNT]) {
    let mut pieces = Vec::new();
    if !areas[MEMBER_LIST].is_empty() {
        pieces.extend(assignment::lesson_legend(pen, group));
    }
    if group.is_share_group() && !areas[DETAILS].is_empty() {
        pieces.extend(share_group::legend(pen));
    }

    let row = areas[LEGEND];
    if !row.is_empty() {
        pen.draw_styled(row.x + 1, row.y, row.width.saturating_sub(1), &pieces);
    }
}

/// A command that starts a consumer in a group. For a simulated cluster it works only in the
/// console.
fn example_consume_command(view: &ClusterView) -> String {
    let command = "consume orders --group my-group";
    match view.host.kafka_tool_options(&view.brokers).as_str() {
        "" => format!(":{command}"),
        "localhost:9092" | "127.0.0.1:9092" => format!("kafkarium {command}"),
        server => format!("kafkarium {command} -b {server}"),
    }
}

fn draw_empty_state(pen: &mut Pen<'_>, view: &ClusterView, area: Rect) {
    let theme = pen.theme;
    let command = example_consume_command(view);
    let lines = [
        ("No consumer group yet.", theme.bold(ColorRole::Text)),
        (
            "A group appears as soon as a client joins it or commits an offset:",
            theme.fg(ColorRole::Dim),
        ),
        (command.as_str(), theme.fg(ColorRole::Client)),
    ];
    pen.draw_centered_lines(area, lines);
}

/// The text beside a group's name: its assignor, generation and coordinator. The long form adds the
/// protocol and the previous coordinator.
fn group_summary(
    pen: &Pen<'_>,
    view: &ClusterView,
    group: &GroupDetail,
    is_long: bool,
    frame: ScreenLayout,
) -> Vec<StyledText<'static>> {
    let theme = pen.theme;
    let protocol = match &group.other_kind {
        Some(kind) => format!("{kind} group"),
        None if group.is_streams => "Streams protocol".to_owned(),
        None if group.is_consumer_protocol => "consumer protocol".to_owned(),
        None => "classic protocol".to_owned(),
    };
    let count_word =
        if group.is_consumer_protocol || group.is_share_group() { "epoch" } else { "generation" };

    let mut pieces = Vec::new();
    if is_long {
        pieces.push(styled(format!("{protocol}   "), theme.fg(ColorRole::Dim)));
    }
    if let Some(assignor) = &group.assignor {
        pieces.push(styled(format!("{assignor}   "), theme.fg(ColorRole::Dim)));
    }
    // Only members of a classic group know its generation.
    if group.generation >= 0 {
        pieces.push(styled(
            format!("{count_word} {}   ", group.generation),
            theme.fg(ColorRole::Dim),
        ));
    }

    if view.health.is_only_silent(group.coordinator) {
        let text = format!("coordinator {} does not answer", group.coordinator);
        pieces.push(styled(text, theme.fg(ColorRole::Lag)));
        return pieces;
    }
    if group.state == GroupState::NoCoordinator {
        pieces
            .push(styled(format!("{} no coordinator", glyphs::DEAD), theme.bold(ColorRole::Dead)));
        return pieces;
    }

    // In a lesson, the glyph stands only for the leader of a partition.
    let has_word = is_long || frame.is_lesson_view;
    let glyph = if frame.is_lesson_view { String::new() } else { format!("{} ", glyphs::LEADER) };
    pieces.push(styled(if has_word { "coordinator " } else { "" }, theme.fg(ColorRole::Dim)));
    pieces
        .push(styled(format!("{glyph}broker {}", group.coordinator), theme.bold(ColorRole::Lead)));
    if is_long && let Some(before) = group.coordinator_before {
        pieces.push(styled(format!(" (was {before})"), theme.fg(ColorRole::Dim)));
    }
    pieces
}

/// The states in a row: the present one is highlighted, and the last stable one has its time.
fn draw_state_machine(pen: &mut Pen<'_>, view: &ClusterView, group: &GroupDetail, area: Rect) {
    let theme = pen.theme;
    if let Some(kind) = &group.other_kind
        && !group.knows_more_than_state()
    {
        let (_, role, state) = group_state_glyph(group.state);
        let x = pen.draw_text(
            area.x,
            area.y,
            area.width,
            &format!(" {state} "),
            theme.badge_style(role),
        ) + 1;
        let text = format!("a {kind} group reports no details");
        pen.draw_text(x, area.y, area.right().saturating_sub(x), &text, theme.fg(ColorRole::Dim));
        return;
    }

    let states = state_sequence(group);
    let step = (area.width / states.len() as u16).clamp(8, 32);
    let has_notes = area.height >= 2;
    let stalled = group.stuck_summary(view.at_ms).filter(|stuck| stuck.stalled_ms > 0);
    let stuck_since_ms = stalled.map(|stuck| view.at_ms.saturating_sub(stuck.stalled_ms));
    let is_stuck = stuck_since_ms.is_some();

    for (at, (state, word, note)) in (0..).zip(states) {
        let x = area.x + at * step;
        let is_now = *state == group.state;
        let cells = step.saturating_sub(3);
        let role = if is_now && is_stuck { STUCK.1 } else { group_state_glyph(*state).1 };
        let note = if is_now && is_stuck { &"a member is stuck" } else { note };

        let name =
            if width(word) + 2 > cells { truncate_middle(word, cells) } else { (*word).into() };
        let style = if is_now { theme.badge_style(role) } else { theme.fg(ColorRole::Dim) };
        let after = pen.draw_text(x, area.y, cells, &format!(" {name} "), style);
        if at + 1 < states.len() as u16 && after + 2 <= x + step {
            pen.draw_text(after + 1, area.y, 1, "→", theme.fg(ColorRole::Faint));
        }

        if !has_notes {
            continue;
        }
        let (text, role) = if is_now {
            (present_state_note(view, group, note, stuck_since_ms, step), role)
        } else if *state == GroupState::Stable
            && let Some(until_ms) = group.stable_until_ms
        {
            let ago = format_duration(view.at_ms.saturating_sub(until_ms));
            (format!(" until {ago} ago"), ColorRole::Lag)
        } else {
            (format!(" {note}"), ColorRole::Faint)
        };
        pen.draw_text(x, area.y + 1, step.saturating_sub(1), &text, theme.fg(role));
    }

    if group.state == GroupState::Empty && area.height >= 3 {
        let text = match group.is_share_group() {
            true => "no members: accepted records stay accepted, and new ones wait",
            false => "no members: committed offsets stay, and lag grows with each write",
        };
        pen.draw_text(area.x + 1, area.y + 2, area.width, text, theme.fg(ColorRole::Dim));
    }
}

/// The text below a group's present state: how many members have joined, or else `note` with a
/// duration. It has a short form if the long one needs `cells` or more.
fn present_state_note(
    view: &ClusterView,
    group: &GroupDetail,
    note: &str,
    stuck_since_ms: Option<u64>,
    cells: u16,
) -> String {
    let fitting = |long: String, short| if width(&long) < cells { long } else { short };

    if group.state == GroupState::Preparing
        && let Some(joined) = group.joined_members()
    {
        let progress = format!(" {joined} of {} joined", group.members.len());
        let Some(ends_ms) = group.state_ends_ms else { return progress };
        // It ends earlier if the others join, or their sessions expire.
        let left = Measured::AtMost(ends_ms.saturating_sub(view.at_ms)).format(format_duration);
        return fitting(format!("{progress}, {left} left"), progress);
    }

    let ago = |since_ms: u64| format_duration(view.at_ms.saturating_sub(since_ms));
    fitting(
        format!(" {note}, {}", ago(stuck_since_ms.unwrap_or(group.since_ms))),
        format!(" for {}", ago(group.since_ms)),
    )
}
