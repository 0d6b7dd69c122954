//! The details of a group member: its client, its last heartbeat, and its partitions.
//!
//! Invariants: a value that the coordinator does not report is a dash. Partitions that do not fit are counted.

use super::GroupsPane;
use super::layout::{ACTIVITY_CELLS, AssignmentGridLayout};
use super::partitions::format_time_lag;
use super::paused::{is_evicted, is_paused};
use crate::glyphs;
use crate::model::Model;
use crate::numbers::{UNKNOWN, format_count, format_duration, format_offset, pluralize};
use crate::pen::{Pen, truncate_middle, truncate_partition_name, width};
use crate::theme::{ColorRole, ThemeBackgroundRole};
use kafkarium_view::{ClusterView, GroupDetail, GroupMember, GroupPartitionView, GroupState, labeled_client_metrics};
use ratatui::layout::Rect;

/// How wide the names of fields are.
const LABEL_CELLS: u16 = 13;

pub(super) fn draw_member_details(
    pen: &mut Pen<'_>,
    view: &ClusterView,
    group: &GroupDetail,
    member: &GroupMember,
    area: Rect,
) {
    let fields = member_properties(view, group, member);
    // Two columns where two fit.
    let columns = if area.width >= 90 { 2 } else { 1 };
    let rows = u16::try_from(fields.len()).unwrap_or(u16::MAX).div_ceil(columns);
    let cells = area.width / columns;
    for (at, (word, text, role)) in (0..).zip(&fields) {
        let x = area.x + at / rows * cells;
        let y = area.y + at % rows;
        if y >= area.bottom() {
            continue;
        }
        pen.draw_text(x, y, LABEL_CELLS, word, pen.theme.fg(ColorRole::Faint));
        let available = cells.saturating_sub(LABEL_CELLS + 2);
        pen.draw_text(x + LABEL_CELLS, y, available, &truncate_middle(text, available), pen.theme.fg(*role));
    }
    let y = area.y + rows;
    if y + 1 < area.bottom() {
        draw_partitions(pen, group, member, Rect { y, height: area.bottom() - y, ..area });
    }
}

/// The known properties of the member, the most interesting first.
fn member_properties(
    view: &ClusterView,
    group: &GroupDetail,
    member: &GroupMember,
) -> Vec<(&'static str, String, ColorRole)> {
    let unknown = || UNKNOWN.to_owned();
    let (_, role, word) = member_activity(view, group, member);
    if is_evicted(group, member) {
        return vec![
            ("doing", word, role),
            ("session", "expired".to_owned(), ColorRole::Text),
            ("client", member.client.to_string(), ColorRole::Client),
        ];
    }
    let assignor = group.assignor.as_deref().unwrap_or(UNKNOWN);
    let protocol = match (group.is_share_group(), group.is_streams, group.is_consumer_protocol) {
        (true, ..) => "share (KIP-932)",
        (_, true, _) => "streams (KIP-1071)",
        (.., true) => "consumer (KIP-848)",
        _ => "classic",
    };
    let topics: Vec<&str> = member.subscribes.iter().map(|topic| &**topic).collect();
    let mut fields = vec![
        ("doing", word, role),
        ("session", format_session_timeout(view, member), ColorRole::Text),
        ("client", member.client.to_string(), ColorRole::Client),
        ("host", if member.host.is_empty() { unknown() } else { member.host.to_string() }, ColorRole::Text),
        ("subscribes", if topics.is_empty() { unknown() } else { topics.join(", ") }, ColorRole::Text),
        ("member id", member.id.to_string(), ColorRole::Dim),
        ("instance", member.instance.as_deref().map_or_else(unknown, str::to_owned), ColorRole::Text),
        ("protocol", format!("{protocol}, {assignor}"), ColorRole::Text),
    ];
    fields.push(match (member.epoch, group.target_epoch) {
        (Some(epoch), target) => {
            let target = target.map_or_else(String::new, |target| format!(", target {target}"));
            ("epoch", format!("{epoch} of the group's {}{target}", group.generation), ColorRole::Text)
        }
        (None, _) => ("generation", group.generation.to_string(), ColorRole::Text),
    });
    if group.is_streams {
        let tasks = if member.tasks.is_empty() { "none".to_owned() } else { member.tasks.join(", ") };
        fields.push(("tasks", tasks, ColorRole::Text));
    }
    fields.push(("rebalance", format!("may take {}", format_duration(member.rebalance_timeout_ms)), ColorRole::Text));
    if member.throttle_ms > 0 {
        let is_concealed = view.lesson.as_ref().is_some_and(|lesson| lesson.conceals_cause());
        let reason = if is_concealed { "" } else { ": it has used up a quota" };
        let text = format!("up to {} after a request{reason}", format_duration(member.throttle_ms));
        fields.push(("throttled", text, ColorRole::Lag));
    }
    fields.extend(
        labeled_client_metrics(&member.measured).into_iter().map(|(name, value)| (name, value, ColorRole::Text)),
    );
    fields
}

/// The session timeout, and the time that is left of it.
fn format_session_timeout(view: &ClusterView, member: &GroupMember) -> String {
    let timeout = format_duration(member.session_timeout_ms);
    let Some(seen_ms) = member.last_request_ms else {
        return format!("{timeout}; its pending request counts as a heartbeat");
    };
    let silent_ms = view.at_ms.saturating_sub(seen_ms);
    let left_ms = member.session_timeout_ms.saturating_sub(silent_ms);
    format!("{timeout}, seen {} ago, expires in {}", format_duration(silent_ms), format_duration(left_ms))
}

/// Its partitions with offsets and lag; those that it will give back or get have a word.
fn draw_partitions(pen: &mut Pen<'_>, group: &GroupDetail, member: &GroupMember, area: Rect) {
    let theme = pen.theme;
    let is_assigned =
        |one: &&GroupPartitionView| member.owns.contains(&one.name) || member.pending_assignment.contains(&one.name);
    let rows: Vec<&GroupPartitionView> = group.partitions.iter().filter(is_assigned).collect();
    let read = rows.iter().filter(|one| member.owns.contains(&one.name));
    let behind: u64 = read.filter_map(|one| one.lag()).sum();
    let title = format!("Reads {}, lag {}", pluralize(member.owns.len() as u64, "partition"), format_count(behind));
    pen.draw_heading(area, area.y, title, &[]);
    let names = rows.iter().map(|one| width(&one.name.to_string())).max().unwrap_or(9).clamp(9, 28);
    let head = ["COMMITTED", "END", "LAG", "BEHIND BY"];
    let available = usize::from(area.height.saturating_sub(2));
    let y = area.y + 1;
    pen.draw_text(area.x, y, names, "PARTITION", theme.fg(ColorRole::Faint));
    let end = |column: u16| area.x + names + (column + 1) * 12;
    for (column, word) in (0..).zip(head) {
        pen.draw_text_right(end(column) - 11, end(column), y, word, theme.fg(ColorRole::Faint));
    }
    for (at, one) in (0..).zip(rows.iter().take(available)) {
        let y = y + 1 + at;
        if rows.len() > available && usize::from(at) + 1 == available {
            let more = format!("and {}", pluralize((rows.len() - usize::from(at)) as u64, "more partition"));
            pen.draw_text(area.x, y, area.width, &more, theme.fg(ColorRole::Dim));
            break;
        }
        let name = one.name.to_string();
        pen.draw_text(area.x, y, names, &truncate_partition_name(&name, names), theme.fg(ColorRole::Text));
        let unknown = || UNKNOWN.to_owned();
        let values = [
            one.committed.map_or_else(unknown, format_offset),
            one.end.map_or_else(unknown, format_offset),
            one.lag().map_or_else(unknown, format_count),
            format_time_lag(one),
        ];
        for (column, text) in (0..).zip(values) {
            pen.draw_text_right(end(column) - 11, end(column), y, &text, theme.fg(ColorRole::Text));
        }
        let (word, role) = if member.revoking.contains(&one.name) {
            ("gives it back".to_owned(), ColorRole::Lag)
        } else if member.pending_assignment.contains(&one.name) {
            ("will read it".to_owned(), ColorRole::Lag)
        } else if let Some(follower) = one.follower {
            (format!("from broker {follower}, in its rack"), ColorRole::Dim)
        } else {
            (String::new(), ColorRole::Dim)
        };
        pen.draw_text(end(3) + 2, y, area.right().saturating_sub(end(3) + 2), &word, theme.fg(role));
    }
}

/// Draws a row for each member that fits, with its name and activity. `draw_marks` draws its assignment in a row.
pub(super) fn draw_member_rows(
    pen: &mut Pen<'_>,
    model: &Model,
    view: &ClusterView,
    group: &GroupDetail,
    grid: AssignmentGridLayout,
    area: Rect,
    draw_marks: impl Fn(&mut Pen<'_>, &GroupMember, u16),
) {
    let theme = pen.theme;
    let rows = usize::from(area.height);
    let selected = model.groups.selected_member_index(group);
    let count = model.groups.member_rows(group).count();
    let first = AssignmentGridLayout::first_visible_member(rows, selected, count);
    for (y, (at, member)) in (area.y..).zip(model.groups.member_rows(group).enumerate().skip(first).take(rows)) {
        if at + 1 - first == rows && at + 1 < count {
            let more = format!("and {}", pluralize((count - at) as u64, "more member"));
            pen.draw_text(area.x, y, area.width, &more, theme.fg(ColorRole::Dim));
            break;
        }
        if at == selected && model.groups.pane == GroupsPane::Members {
            pen.draw_selection(area, area.x.saturating_sub(1), y, ThemeBackgroundRole::Raised);
        }
        let label = member.label();
        pen.draw_text(
            area.x,
            y,
            grid.name_cells,
            &truncate_middle(&label, grid.name_cells),
            theme.bold(ColorRole::Client),
        );
        if let Some(activity_x) = grid.activity_x {
            let (glyph, role, word) = member_activity(view, group, member);
            let at = pen.draw_text(activity_x, y, 2, &format!("{glyph} "), theme.fg(role));
            let role = if role == ColorRole::Sync { ColorRole::Dim } else { role };
            pen.draw_text(at, y, ACTIVITY_CELLS - 3, &word, theme.fg(role));
        }
        let note = match (at >= group.members.len(), grid.activity_x) {
            (true, Some(_)) => "evicted from the group".to_owned(),
            (true, None) => format!("{} paused, evicted from the group", glyphs::HALTED),
            (false, None) if is_paused(view, group, member) => {
                format!("{} paused, still has {}", glyphs::HALTED, pluralize(member.owns.len() as u64, "partition"))
            }
            (false, _) => {
                draw_marks(pen, member, y);
                continue;
            }
        };
        pen.draw_text(grid.x, y, area.right().saturating_sub(grid.x), &note, theme.fg(ColorRole::Lag));
    }
}

/// The activity of a member: symbol, role, and words with the time since its last request.
pub(super) fn member_activity(
    view: &ClusterView,
    group: &GroupDetail,
    member: &GroupMember,
) -> (&'static str, ColorRole, String) {
    if is_paused(view, group, member) {
        return (glyphs::HALTED, ColorRole::Lag, "paused".to_owned());
    }
    let Some(seen_ms) = member.last_request_ms else {
        return (glyphs::ALIVE, ColorRole::Sync, "joined, waits".to_owned());
    };
    let ago_ms = view.at_ms.saturating_sub(seen_ms);
    let ago = format_duration(ago_ms);
    if group.state == GroupState::NoCoordinator {
        return (glyphs::STARTING, ColorRole::Lag, format!("unheard for {ago}"));
    }
    // Clients send three heartbeats per session timeout (`heartbeat.interval.ms`), or more.
    if ago_ms > member.session_timeout_ms / 2 {
        return (glyphs::STARTING, ColorRole::Lag, format!("silent for {ago}"));
    }
    if member.throttle_ms > 0 && group.state == GroupState::Stable {
        return (glyphs::SLOW, ColorRole::Lag, format!("throttled {}", format_duration(member.throttle_ms)));
    }
    match group.state {
        GroupState::Preparing => (glyphs::STARTING, ColorRole::Lag, "has not joined".to_owned()),
        GroupState::Completing => (glyphs::ALIVE, ColorRole::Sync, "joined".to_owned()),
        _ => (glyphs::ALIVE, ColorRole::Sync, format!("seen {ago} ago")),
    }
}
