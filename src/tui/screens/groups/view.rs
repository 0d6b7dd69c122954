//! Draws the Groups screen: the groups, and the selected one with its states, members, lag and rebalances.
//!
//! ```text
//! ╭─ Groups ──────────── 2 ─╮ ╭─ orders-app ── classic · range · generation 3 · coordinator ◆ 2 ─╮
//! │ GROUP       STATE   LAG │ │  Empty → Preparing → Completing → ●Stable                        │
//! │▍● orders-app stable  12 │ ╰──────────────────────────────────────────────────────────────────╯
//! │ ○ reports    empty 1.2M │ ╭─ Assignment ─────────────────────────────────────────────────╮
//! │                         │ │             orders-0 orders-1 orders-2                           │
//! │                         │ │ app-1       ■■■■■■■■ ■■■■■■■■    ·                               │
//! ╰─────────────────────────╯ ╰──────────────────────────────────────────────────────────────────╯
//! ```
//! Invariants: only visible groups and the selected one are drawn. Members and partitions that do not fit are counted.

use super::layout::{
    AssignmentGridLayout, GroupsLayout, LIST_CELLS, has_side_list, narrow_list_height, visible_groups,
};
use super::partitions::LAG_WARNING;
use super::{GroupsPane, keys, member, partitions, share_group, tasks, transactions};
use crate::glyphs;
use crate::key_binding::ScreenKeymap;
use crate::layout::ScreenLayout;
use crate::model::Model;
use crate::numbers::{LOADING, UNKNOWN, format_count, format_duration, format_lag, mark_lower_bound, pluralize};
use crate::pen::{Pen, StyledText, styled, truncate_at_word_boundary, truncate_middle, width};
use crate::screens::FilterPrompt;
use crate::theme::{ColorRole, ThemeBackgroundRole};
use crate::widgets::hints::KeyHintRow;
use crate::widgets::sparkline;
use kafkarium_view::{
    ClusterView, GroupDetail, GroupMember, GroupRebalance, GroupRow, GroupState, GroupsScreenData, PartitionName,
    RebalanceOutcome, shorten_member_ids,
};
use ratatui::layout::Rect;

/// A member reads a partition.
const ASSIGNED: &str = "■";
/// It gives the partition back, or pauses while the group rebalances.
const REVOKING: &str = "□";
/// It will get the partition.
const PENDING: &str = "▢";

/// A stable group with a consumer that commits nothing.
const STUCK: (&str, ColorRole, &str) = (glyphs::HALTED, ColorRole::Lag, "stuck");

/// The symbol, role and word of a state.
pub(crate) fn state_glyph(state: GroupState) -> (&'static str, ColorRole, &'static str) {
    match state {
        GroupState::Empty => (glyphs::OUT_OF_SYNC, ColorRole::Dim, "empty"),
        GroupState::Preparing => (glyphs::STARTING, ColorRole::Lag, "joining"),
        GroupState::Completing => (glyphs::STARTING, ColorRole::Lag, "syncing"),
        GroupState::Assigning => (glyphs::STARTING, ColorRole::Lag, "assigning"),
        GroupState::Reconciling => (glyphs::STARTING, ColorRole::Lag, "moving"),
        GroupState::Stable => (glyphs::ALIVE, ColorRole::Sync, "stable"),
        GroupState::NoCoordinator => (glyphs::DEAD, ColorRole::Dead, "waits"),
    }
}

/// The states of a group, in the order in which it passes them.
fn state_sequence(group: &GroupDetail) -> &'static [(GroupState, &'static str, &'static str)] {
    if group.is_share_group() {
        &[(GroupState::Empty, "Empty", "no members"), (GroupState::Stable, "Stable", "members share the records")]
    } else if group.is_consumer_protocol {
        &[
            (GroupState::Empty, "Empty", "no members"),
            (GroupState::Assigning, "Assigning", "broker assigns"),
            (GroupState::Reconciling, "Reconciling", "members move"),
            (GroupState::Stable, "Stable", "all members read"),
        ]
    } else {
        &[
            (GroupState::Empty, "Empty", "no members"),
            (GroupState::Preparing, "Preparing", "members join"),
            (GroupState::Completing, "Completing", "leader assigns"),
            (GroupState::Stable, "Stable", "all members read"),
        ]
    }
}

/// The number of groups in the list.
pub(super) fn list_capacity(frame: ScreenLayout) -> u16 {
    if has_side_list(frame) { frame.body.height.saturating_sub(3) } else { narrow_list_height(frame) }
}

/// Draws the screen into the frame's body.
pub(super) fn draw(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, frame: ScreenLayout) {
    let Some(groups) = &view.groups else { return };
    let Some(detail) = &groups.detail else {
        draw_empty_state(pen, view, groups, frame.body);
        // An application may have transactions but no group.
        let rows = transactions::max_list_height(groups);
        if rows > 0 && frame.body.height >= 2 * rows + 12 {
            let y = frame.body.bottom() - rows;
            transactions::draw_transaction_list(
                pen,
                groups,
                Rect { x: frame.body.x + 1, y, width: LIST_CELLS, height: rows },
            );
        }
        return;
    };
    let areas = GroupsLayout::new(&model.groups, groups, detail, frame);
    if has_side_list(frame) {
        let details = [styled(format_group_count(model, groups), pen.theme.fg(ColorRole::Dim))];
        let inside = pen.draw_pane_border(areas.list, "Groups", &details, model.groups.pane == GroupsPane::List);
        // The groups come first, and the transactions get the rows below.
        let free = inside.height.saturating_sub(1 + u16::try_from(groups.rows.len()).unwrap_or(u16::MAX));
        let below = transactions::max_list_height(groups).min(free);
        let list = inside.height - below;
        draw_list(pen, model, groups, Rect { height: list, ..inside });
        if below > 1 {
            transactions::draw_transaction_list(pen, groups, Rect { y: inside.y + list, height: below, ..inside });
        }
        draw_panels(pen, model, view, detail, areas);
    } else {
        if areas.list.height > 0 {
            draw_list(pen, model, groups, areas.list);
        }
        draw_narrow_detail(pen, model, view, detail, areas);
    }
}

/// The number of groups, or the filter with the number of matches.
fn format_group_count(model: &Model, groups: &GroupsScreenData) -> String {
    if groups.total == groups.known {
        return format_count(groups.known as u64);
    }
    let filter = model.groups.list.active_filter();
    format!(
        "/{} {} of {}",
        truncate_middle(filter, 12),
        format_count(groups.total as u64),
        format_count(groups.known as u64)
    )
}

/// A command that starts a consumer in a group. For a simulated cluster it works only in the console.
fn example_consume_command(view: &ClusterView) -> String {
    let command = "consume orders --group my-group";
    match view.host.kafka_tool_options().as_str() {
        "" => format!(":{command}"),
        "localhost:9092" | "127.0.0.1:9092" => format!("kafkarium {command}"),
        server => format!("kafkarium {command} -b {server}"),
    }
}

fn draw_empty_state(pen: &mut Pen<'_>, view: &ClusterView, groups: &GroupsScreenData, body: Rect) {
    let theme = pen.theme;
    if groups.known > 0 {
        let text = format!("None of {} matches: Esc shows all.", pluralize(groups.known as u64, "group"));
        let x = body.x + body.width.saturating_sub(width(&text)) / 2;
        pen.draw_text(x, body.y + body.height / 2, body.width, &text, theme.bold(ColorRole::Text));
        return;
    }
    let reader = example_consume_command(view);
    let lines = [
        ("No consumer group yet.", theme.bold(ColorRole::Text)),
        ("A group appears as soon as a client joins it or commits an offset:", theme.fg(ColorRole::Dim)),
        (reader.as_str(), theme.fg(ColorRole::Client)),
    ];
    pen.draw_centered_lines(body, lines);
}

fn draw_list(pen: &mut Pen<'_>, model: &Model, groups: &GroupsScreenData, area: Rect) {
    let theme = pen.theme;
    // An old lag has its age.
    let has_ages = area.width > LIST_CELLS && groups.rows.iter().any(|row| row.stale_lag.is_some());
    let state_at = area.x + area.width.saturating_sub(if has_ages { 29 } else { 17 }).max(10);
    let available = usize::from(area.height.saturating_sub(1));
    let heading = match groups.total {
        total @ 2.. if available < 2 => format!("GROUP {} of {total}", groups.selected_index + 1),
        _ => "GROUP".to_owned(),
    };
    pen.draw_text(area.x + 2, area.y, 20, &heading, theme.fg(ColorRole::Faint));
    pen.draw_text(state_at, area.y, 10, "STATE", theme.fg(ColorRole::Faint));
    let order = if model.groups.by_lag { "▼ LAG" } else { "LAG" };
    pen.draw_text_right(area.x, area.right(), area.y, order, theme.fg(ColorRole::Faint));
    let shown = visible_groups(groups, available);
    let rows = groups.rows.iter().zip(groups.first_row..).skip_while(|(_, at)| *at < shown.first).take(shown.count);
    for (y, (row, at)) in (area.y + 1..).zip(rows) {
        draw_list_row(pen, row, at == groups.selected_index, Rect { y, height: 1, ..area }, state_at);
    }
    if shown.below > 0 {
        return pen.draw_hidden_row_count(area.x + 3, area.bottom().saturating_sub(1), area.width, shown.below);
    }
    draw_lag_histories(pen, groups, shown.first.saturating_sub(groups.first_row), area);
}

/// The lag of the last minute below the list, where there is room.
fn draw_lag_histories(pen: &mut Pen<'_>, groups: &GroupsScreenData, skip: usize, area: Rect) {
    let theme = pen.theme;
    let mut y = area.y + 1 + u16::try_from(groups.rows.len() - skip).unwrap_or(u16::MAX).min(area.height) + 1;
    if y + 2 > area.bottom() {
        return;
    }
    pen.draw_titled_rule(area.x, area.right(), y, &[styled("Lag, 60 s", theme.bold(ColorRole::Text))], &[]);
    for row in groups.rows.iter().skip(skip) {
        y += 1;
        if y >= area.bottom() {
            return;
        }
        let cells = area.width / 2;
        pen.draw_text(
            area.x,
            y,
            cells.saturating_sub(1),
            &truncate_middle(&row.name, cells.saturating_sub(1)),
            theme.fg(ColorRole::Dim),
        );
        let role = if row.lag.is_some_and(|lag| lag >= LAG_WARNING) { ColorRole::LagLow } else { ColorRole::SyncLow };
        sparkline::draw(pen, area.x + cells, y, area.width - cells, &row.lag_history, theme.fg(role));
    }
}

fn draw_list_row(pen: &mut Pen<'_>, row: &GroupRow, is_selected: bool, area: Rect, state_at: u16) {
    let theme = pen.theme;
    let y = area.y;
    if is_selected {
        pen.draw_selection(area, area.x, y, ThemeBackgroundRole::Raised);
    }
    let (glyph, role, word) = if row.is_stuck { STUCK } else { state_glyph(row.state) };
    // Without a recent description of the group, its state is the last known one.
    let role = if row.members.is_none() && row.state != GroupState::NoCoordinator { ColorRole::Dim } else { role };
    pen.draw_text(area.x + 1, y, 1, glyph, theme.bold(role));
    let cells = state_at.saturating_sub(area.x + 4);
    let style = if is_selected { theme.bold(ColorRole::Text) } else { theme.fg(ColorRole::Text) };
    pen.draw_text(area.x + 3, y, cells, &truncate_middle(&row.name, cells), style);
    let end = area.right();
    let unknown = if row.is_lag_awaited { LOADING } else { UNKNOWN };
    let stale =
        row.stale_lag.map(|stale| format!("{}, {} ago", format_lag(stale.records), format_duration(stale.age_ms)));
    let lag = row.lag.map(|lag| mark_lower_bound(format_lag(lag), row.is_lag_lower_bound));
    let lag_text = lag.or(stale).unwrap_or_else(|| unknown.to_owned());
    let style =
        theme.bold(if row.lag.is_some_and(|lag| lag >= LAG_WARNING) { ColorRole::Lag } else { ColorRole::Text });
    let from = pen.draw_text_right(state_at, end, y, &lag_text, style);
    let cells = from.saturating_sub(state_at + 1);
    // The glyph shows the state too.
    if row.stale_lag.is_none() || width(word) <= cells {
        pen.draw_text(state_at, y, cells, word, theme.fg(role));
    }
}

/// The detail with borders: state, members, lag, rebalances, or the selected member.
fn draw_panels(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, group: &GroupDetail, areas: GroupsLayout) {
    let theme = pen.theme;
    let on_members = model.groups.pane == GroupsPane::Members;
    let on_lags = model.groups.pane == GroupsPane::Partitions;
    let details = group_summary(pen, group, areas.state.width >= 90);
    let inside = pen.draw_pane_border(areas.state, &group.name, &details, false);
    draw_state_machine(pen, view, group, inside);
    let has_tasks = tasks::has_tasks(group);
    let legend = match has_tasks {
        true => tasks::legend(),
        false if group.is_share_group() => format!("{ASSIGNED} reads"),
        false => format!("{ASSIGNED} reads  {REVOKING} pauses or gives back  {PENDING} will read"),
    };
    let legend = [styled(legend, theme.fg(ColorRole::Dim))];
    let inside =
        pen.draw_pane_border(areas.members, if has_tasks { "Tasks" } else { "Assignment" }, &legend, on_members);
    draw_assignment(pen, model, view, group, inside);
    if areas.lags.height > 0 && group.is_share_group() {
        let details = share_group::legend(pen);
        let inside = pen.draw_pane_border(areas.lags, "Records", &details, on_lags);
        share_group::draw_share_partitions(pen, model, view, group, inside);
    } else if areas.lags.height > 0 {
        let details = [styled("committed → end", theme.fg(ColorRole::Dim))];
        let inside = pen.draw_pane_border(areas.lags, "Lag per partition", &details, on_lags);
        partitions::draw_group_lag_table(pen, model, group, inside);
    }
    if areas.rebalances.height > 0 {
        let inside = pen.draw_pane_border(
            areas.rebalances,
            "Rebalances",
            &[styled("newest first", theme.fg(ColorRole::Dim))],
            false,
        );
        draw_rebalances(pen, view, group, inside);
    }
    if let Some(member) = model.groups.selected_member(group).filter(|_| areas.member.height > 2) {
        let inside = pen.draw_pane_border(
            areas.member,
            &member.label(),
            &[styled("Esc closes", theme.fg(ColorRole::Dim))],
            false,
        );
        member::draw_member_details(pen, view, group, member, inside);
    }
}

/// The detail without borders, for a narrow terminal.
fn draw_narrow_detail(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, group: &GroupDetail, areas: GroupsLayout) {
    let details = group_summary(pen, group, false);
    let opened = model.groups.selected_member(group).filter(|_| areas.member.height > 0);
    let name = opened.map_or_else(|| group.name.to_string(), |member| format!("{}: {}", group.name, member.label()));
    let title = [styled(name, pen.theme.bold(ColorRole::Text))];
    pen.draw_titled_rule(areas.list.x, areas.list.right(), areas.list.bottom(), &title, &details);
    draw_state_machine(pen, view, group, areas.state);
    draw_assignment(pen, model, view, group, areas.members);
    if group.is_share_group() {
        share_group::draw_share_partitions(pen, model, view, group, areas.lags);
    } else {
        partitions::draw_group_lag_table(pen, model, group, areas.lags);
    }
    if areas.rebalances.height > 0 {
        let area = areas.rebalances;
        let title = [styled("Rebalances", pen.theme.bold(ColorRole::Text))];
        pen.draw_titled_rule(
            area.x,
            area.right(),
            area.y,
            &title,
            &[styled("newest first", pen.theme.fg(ColorRole::Dim))],
        );
        draw_rebalances(pen, view, group, Rect { y: area.y + 1, height: area.height - 1, ..area });
    }
    if let Some(member) = opened {
        member::draw_member_details(pen, view, group, member, areas.member);
    }
}

fn group_summary(pen: &Pen<'_>, group: &GroupDetail, is_long: bool) -> Vec<StyledText<'static>> {
    let theme = pen.theme;
    let protocol = match &group.other_kind {
        Some(kind) => format!("{kind} group"),
        None if group.is_streams => "Streams protocol".to_owned(),
        None if group.is_consumer_protocol => "consumer protocol".to_owned(),
        None => "classic protocol".to_owned(),
    };
    let count_word = if group.is_consumer_protocol || group.is_share_group() { "epoch" } else { "generation" };
    let mut pieces = Vec::new();
    if is_long {
        pieces.push(styled(format!("{protocol}   "), theme.fg(ColorRole::Dim)));
    }
    if let Some(assignor) = &group.assignor {
        pieces.push(styled(format!("{assignor}   "), theme.fg(ColorRole::Dim)));
    }
    // Only members of a classic group know its generation.
    if group.generation >= 0 {
        pieces.push(styled(format!("{count_word} {}   ", group.generation), theme.fg(ColorRole::Dim)));
    }
    let is_gone = group.state == GroupState::NoCoordinator;
    pieces.push(styled(if is_long { "coordinator " } else { "" }, theme.fg(ColorRole::Dim)));
    let (glyph, role) = if is_gone { (glyphs::DEAD, ColorRole::Dead) } else { (glyphs::LEADER, ColorRole::Lead) };
    pieces.push(styled(format!("{glyph} broker {}", group.coordinator), theme.bold(role)));
    if let Some(before) = group.coordinator_before.filter(|_| is_long) {
        pieces.push(styled(format!(" (was {before})"), theme.fg(ColorRole::Dim)));
    }
    pieces
}

/// The states in a row: the present one is highlighted, and the last stable one has its time.
fn draw_state_machine(pen: &mut Pen<'_>, view: &ClusterView, group: &GroupDetail, area: Rect) {
    let theme = pen.theme;
    if let Some(kind) = group.other_kind.as_ref().filter(|_| !group.knows_more_than_state()) {
        let (_, role, state) = state_glyph(group.state);
        let x = pen.draw_text(area.x, area.y, area.width, &format!(" {state} "), theme.badge_style(role)) + 1;
        let text = format!("a {kind} group reports no details");
        pen.draw_text(x, area.y, area.right().saturating_sub(x), &text, theme.fg(ColorRole::Dim));
        return;
    }
    let states = state_sequence(group);
    let step = (area.width / states.len() as u16).max(8);
    let has_notes = area.height >= 2;
    let stuck_since_ms = group.stuck_summary(view.at_ms).map(|stuck| view.at_ms.saturating_sub(stuck.stalled_ms));
    let is_stuck = stuck_since_ms.is_some();
    for (at, (state, word, note)) in (0..).zip(states) {
        let x = area.x + at * step;
        let is_now = *state == group.state;
        let cells = step.saturating_sub(3);
        let role = if is_now && is_stuck { STUCK.1 } else { state_glyph(*state).1 };
        let note = if is_now && is_stuck { &"a member is stuck" } else { note };
        let name = if width(word) + 2 > cells { truncate_middle(word, cells) } else { (*word).into() };
        let after = if is_now {
            pen.draw_text(x, area.y, cells, &format!(" {name} "), theme.badge_style(role))
        } else {
            pen.draw_text(x, area.y, cells, &format!(" {name} "), theme.fg(ColorRole::Dim))
        };
        if at + 1 < states.len() as u16 && after + 2 <= x + step {
            pen.draw_text(after + 1, area.y, 1, "→", theme.fg(ColorRole::Faint));
        }
        if !has_notes {
            continue;
        }
        let ago = |since: u64| format_duration(view.at_ms.saturating_sub(since));
        let (text, style) = match (is_now, *state, group.stable_until_ms) {
            (true, GroupState::Preparing, _) => {
                let joined = group.members.iter().filter(|member| member.last_request_ms.is_none()).count();
                let left = group.state_ends_ms.map(|ends| format_duration(ends.saturating_sub(view.at_ms)));
                let left = left.map_or_else(String::new, |left| format!(", {left} left"));
                let long = format!(" {joined} of {} joined{left}", group.members.len());
                let short = format!(" {joined} of {} joined", group.members.len());
                (if width(&long) < step { long } else { short }, theme.fg(role))
            }
            (true, ..) => {
                let long = format!(" {note}, {}", ago(stuck_since_ms.unwrap_or(group.since_ms)));
                let text = if width(&long) < step { long } else { format!(" for {}", ago(group.since_ms)) };
                (text, theme.fg(role))
            }
            (false, GroupState::Stable, Some(until)) => {
                (format!(" until {} ago", ago(until)), theme.fg(ColorRole::Lag))
            }
            _ => (format!(" {note}"), theme.fg(ColorRole::Faint)),
        };
        pen.draw_text(x, area.y + 1, step.saturating_sub(1), &text, style);
    }
    if group.state == GroupState::NoCoordinator && area.height >= 3 {
        let gone = format!("Its coordinator, broker {}, is gone.", group.coordinator);
        let short = format!("{gone} Its members wait for a new one.");
        let long = format!("{gone} Its members wait until its partition of __consumer_offsets has a new leader.");
        let text = crate::pen::longest_fitting(&[&long, &short, &gone], area.width);
        pen.draw_text(area.x, area.y + 2, area.width, text, theme.fg(ColorRole::Dead));
    } else if group.state == GroupState::Empty && area.height >= 3 {
        let text = match group.is_share_group() {
            true => "no members: accepted records stay accepted, and new ones wait",
            false => "no members: committed offsets stay, and lag grows with each write",
        };
        pen.draw_text(area.x + 1, area.y + 2, area.width, text, theme.fg(ColorRole::Dim));
    }
}

/// Members and partitions, with a symbol for each assignment.
fn draw_assignment(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, group: &GroupDetail, area: Rect) {
    let theme = pen.theme;
    if area.height == 0 {
        return;
    }
    if group.members.is_empty() && model.groups.evicted.is_empty() {
        let text = if group.knows_more_than_state() { "no members" } else { "its members are not known" };
        pen.draw_text(area.x, area.y, area.width, text, theme.fg(ColorRole::Dim));
        return;
    }
    let grid = AssignmentGridLayout::new(&model.groups, group, area);
    if tasks::has_tasks(group) {
        return tasks::draw_task_assignment(pen, model, view, group, (grid, grid.header_height()), area);
    }
    let area = if grid.has_topics {
        draw_topic_names(pen, group, grid.x, area.y, grid.cells + grid.gap, grid.shown);
        Rect { y: area.y + 1, height: area.height - 1, ..area }
    } else {
        area
    };
    for (at, partition) in (0..).zip(group.partitions.iter().take(grid.shown)).filter(|_| grid.cells > 1) {
        let at = grid.x + at * (grid.cells + grid.gap);
        let name = &partition.name;
        let text = if grid.is_named { name.to_string() } else { name.partition.to_string() };
        pen.draw_text(at, area.y, grid.cells, &text, theme.fg(ColorRole::Faint));
    }
    let count = group.partitions.len();
    if grid.cells == 1 || grid.shown < count {
        let all = pluralize(count as u64, "partition");
        let text = if grid.shown < count { format!("{} of {all}", grid.shown) } else { all };
        pen.draw_text(area.x, area.y, grid.name_cells + 2, &text, theme.fg(ColorRole::Faint));
    }
    let is_paused =
        !group.reads_during_rebalance && matches!(group.state, GroupState::Preparing | GroupState::Completing);
    let rows = Rect { y: area.y + 1, height: area.height.saturating_sub(1), ..area };
    member::draw_member_rows(pen, model, view, group, grid, rows, |pen, member, y| {
        for (at, partition) in (0..).zip(group.partitions.iter().take(grid.shown)) {
            let (glyph, role) = assignment_glyph(member, &partition.name, is_paused);
            let marks = if glyph == glyphs::MISSING { 1 } else { grid.cells.min(8) };
            pen.draw_repeated_glyph(grid.x + at * (grid.cells + grid.gap), y, marks, glyph, theme.fg(role));
        }
    });
}

/// The names of the topics, each above its first partition, if there is room before the next one.
fn draw_topic_names(pen: &mut Pen<'_>, group: &GroupDetail, x: u16, y: u16, step: u16, shown: usize) {
    let mut at = 0;
    for same in group.partitions[..shown].chunk_by(|left, right| left.name.topic == right.name.topic) {
        let cells = (same.len() as u16 * step).saturating_sub(1);
        pen.draw_text(
            x + at * step,
            y,
            cells,
            &truncate_middle(&same[0].name.topic, cells),
            pen.theme.fg(ColorRole::Faint),
        );
        at += same.len() as u16;
    }
}

fn assignment_glyph(member: &GroupMember, name: &PartitionName, is_paused: bool) -> (&'static str, ColorRole) {
    if member.revoking.contains(name) {
        (REVOKING, ColorRole::Lag)
    } else if is_paused && member.owns.contains(name) {
        (REVOKING, ColorRole::Sync)
    } else if member.owns.contains(name) {
        (ASSIGNED, ColorRole::Sync)
    } else if member.pending_assignment.contains(name) {
        (PENDING, ColorRole::Lag)
    } else {
        (glyphs::MISSING, ColorRole::Faint)
    }
}

fn draw_rebalances(pen: &mut Pen<'_>, view: &ClusterView, group: &GroupDetail, area: Rect) {
    let theme = pen.theme;
    if group.rebalances.is_empty() {
        pen.draw_text(area.x, area.y, area.width, "none since this coordinator took over", theme.fg(ColorRole::Dim));
        return;
    }
    let head = theme.fg(ColorRole::Faint);
    // A single row shows the newest rebalance.
    let heading_rows = u16::from(area.height > 1);
    if heading_rows > 0 {
        pen.draw_text(area.x + 2, area.y, 12, "WHEN", head);
        pen.draw_text(area.x + 16, area.y, 6, "GEN", head);
        pen.draw_text(area.x + 24, area.y, 6, "WHY", head);
    }
    let has_effect = area.width >= 100;
    let effect_at = area.right().saturating_sub(EFFECT_CELLS);
    if has_effect && heading_rows > 0 {
        pen.draw_text(effect_at, area.y, 10, "MEMBERS", head);
        pen.draw_text(effect_at + 16, area.y, 10, "EFFECT", head);
    }
    for (at, rebalance) in group.rebalances.iter().take(usize::from(area.height - heading_rows)).enumerate() {
        let y = area.y + heading_rows + at as u16;
        let is_now = at == 0
            && rebalance.effect.is_none()
            && !matches!(group.state, GroupState::Stable | GroupState::Empty | GroupState::NoCoordinator);
        let (glyph, role) = if is_now { (glyphs::STARTING, ColorRole::Lag) } else { (glyphs::ALIVE, ColorRole::Sync) };
        pen.draw_text(area.x, y, 1, glyph, theme.fg(role));
        let when = if is_now {
            "now".to_owned()
        } else {
            format!("{} ago", format_duration(view.at_ms.saturating_sub(rebalance.at_ms)))
        };
        pen.draw_text(area.x + 2, y, 13, &when, theme.fg(ColorRole::Text));
        let result =
            generation_after_rebalance(group, at).map_or(UNKNOWN.to_owned(), |generation| generation.to_string());
        pen.draw_text(area.x + 16, y, 7, &result, theme.fg(ColorRole::Dim));
        let style = if is_now { theme.fg(ColorRole::Lag) } else { theme.fg(ColorRole::Text) };
        // Ids are long, and present members have a shorter name.
        let cause = group.members.iter().fold(rebalance.cause.clone(), |cause, member| {
            if member.id.is_empty() { cause } else { cause.replace(&*member.id, &member.label()) }
        });
        let available = if has_effect { effect_at.saturating_sub(area.x + 26) } else { area.width.saturating_sub(24) };
        pen.draw_text(
            area.x + 24,
            y,
            available,
            &truncate_at_word_boundary(&shorten_member_ids(&cause), available),
            style,
        );
        if has_effect {
            let (members, effect) = describe_rebalance(view, group, rebalance, is_now);
            pen.draw_text(effect_at, y, 15, &members, theme.fg(if is_now { ColorRole::Lag } else { ColorRole::Text }));
            pen.draw_text(effect_at + 16, y, EFFECT_CELLS - 16, &effect, theme.fg(ColorRole::Dim));
        }
    }
}

/// The generation after a rebalance; none if it is in progress, if another one interrupted it, or if only the coordinator has moved.
fn generation_after_rebalance(group: &GroupDetail, at: usize) -> Option<i32> {
    let ended = group.rebalances[at].generation?;
    let next = group.rebalances[..at].iter().rev().find_map(|later| later.generation).unwrap_or(group.generation);
    (next > ended).then_some(ended + 1)
}

/// The width of a rebalance's effect.
const EFFECT_CELLS: u16 = 50;

/// The members in a rebalance, and its effect.
fn describe_rebalance(
    view: &ClusterView,
    group: &GroupDetail,
    rebalance: &GroupRebalance,
    is_now: bool,
) -> (String, String) {
    let count = |members: usize| pluralize(members as u64, "member");
    match rebalance.effect {
        Some(RebalanceOutcome { took_ms, moved, members }) => {
            let moved = match moved {
                0 => "moved nothing".to_owned(),
                moved => format!("moved {}", pluralize(moved as u64, "partition")),
            };
            let took = took_ms.map(|took_ms| format!("took {}, ", format_duration(took_ms)));
            (count(members), took.unwrap_or_default() + &moved)
        }
        None if is_now => {
            let joined = group.members.iter().filter(|member| member.last_request_ms.is_none()).count();
            let members = match group.state {
                GroupState::Preparing => format!("{joined} of {} joined", group.members.len()),
                _ => count(group.members.len()),
            };
            let how = if group.reads_during_rebalance { "in progress for" } else { "reading paused for" };
            (members, format!("{how} {}", format_duration(view.at_ms.saturating_sub(rebalance.at_ms))))
        }
        None => (String::new(), "interrupted by the next one".to_owned()),
    }
}

/// The filter while it is typed.
pub(super) fn filter_prompt(model: &Model) -> Option<FilterPrompt<'_>> {
    let match_count = model.view.groups.as_ref().map_or(0, |groups| groups.total);
    Some(FilterPrompt {
        input: model.groups.list.filter_input.as_ref()?,
        match_count,
        escape_hint: " show all   ! inverts",
    })
}

/// The hint row of this screen.
pub(super) fn draw_hints(pen: &mut Pen<'_>, model: &Model, _: &ClusterView, frame: ScreenLayout) {
    KeyHintRow::draw_global_keys(pen, frame).draw_keys(pen, &ScreenKeymap(keys::KEYS).hints(model));
}
