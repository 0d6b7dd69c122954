//! The details of a group member: its client, its last heartbeat, and its partitions.
//!
//! Invariants: what Kafka does not report to clients is left out. Partitions that do not fit
//! are counted.

use super::partitions::offset_columns;
use super::paused::{is_evicted, is_paused};
use crate::glyphs;
use crate::list::{Cell, Column, List};
use crate::numbers::{UNKNOWN, format_count, format_duration, pluralize};
use crate::pen::{Pen, truncate_middle};
use crate::theme::ColorRole;
use crate::widgets::panel::Panel;
use kafkarium_view::Measured;
use kafkarium_view::{
    ClusterView, GroupDetail, GroupMember, GroupPartitionView, GroupState, labeled_client_metrics,
};
use ratatui::layout::Rect;

/// How wide the names of fields are.
const LABEL_CELLS: u16 = 13;

/// Draws the properties of a member, and its partitions in the rows that are left.
pub(super) fn draw_member_details(
    pen: &mut Pen<'_>,
    view: &ClusterView,
    group: &GroupDetail,
    member: &GroupMember,
    panel: Rect,
) {
    let area = Panel::new(member.label()).with_keys([("Esc", "close")]).draw(pen, panel);
    let fields = member_properties(view, group, member);

    // Two columns only where one would be too long, since they are narrower.
    let columns = if area.width >= 140 || fields.len() >= usize::from(area.height) { 2 } else { 1 };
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
        pen.draw_text(
            x + LABEL_CELLS,
            y,
            available,
            &truncate_middle(text, available),
            pen.theme.fg(*role),
        );
    }

    let y = area.y + rows;
    draw_partitions(
        pen,
        group,
        member,
        Rect { y, height: area.bottom().saturating_sub(y), ..panel },
    );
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

    let mut fields = Vec::new();
    if !word.is_empty() {
        fields.push(("doing", word, role));
    }
    if member.has_session() {
        fields.push(("session", format_session_timeout(view, member), ColorRole::Text));
    }
    fields.extend([
        ("client", member.client.to_string(), ColorRole::Client),
        (
            "host",
            if member.host.is_empty() { unknown() } else { member.host.to_string() },
            ColorRole::Text,
        ),
        (
            "subscribes",
            if topics.is_empty() { unknown() } else { topics.join(", ") },
            ColorRole::Text,
        ),
        ("member id", member.id.to_string(), ColorRole::Dim),
        (
            "instance",
            member.instance.as_deref().map_or_else(unknown, str::to_owned),
            ColorRole::Text,
        ),
        ("protocol", format!("{protocol}, {assignor}"), ColorRole::Text),
    ]);

    if let Some(epoch) = member.epoch {
        let target =
            group.target_epoch.map_or_else(String::new, |target| format!(", target {target}"));
        fields.push((
            "epoch",
            format!("{epoch} of the group's {}{target}", group.generation),
            ColorRole::Text,
        ));
    } else if group.generation >= 0 {
        fields.push(("generation", group.generation.to_string(), ColorRole::Text));
    }

    if group.is_streams {
        let tasks =
            if member.tasks.is_empty() { "none".to_owned() } else { member.tasks.join(", ") };
        fields.push(("tasks", tasks, ColorRole::Text));
    }
    if member.has_session() {
        let timeout = format_duration(member.rebalance_timeout_ms);
        fields.push(("rebalance", format!("may take {timeout}"), ColorRole::Text));
    }

    if member.throttle_ms > 0 {
        let is_concealed = view.lesson.as_ref().is_some_and(|lesson| lesson.conceals_cause());
        let reason = if is_concealed { "" } else { ": it has used up a quota" };
        let text = format!("up to {} after a request{reason}", format_duration(member.throttle_ms));
        fields.push(("throttled", text, ColorRole::Lag));
    }
    fields.extend(
        labeled_client_metrics(&member.measured)
            .into_iter()
            .map(|(name, value)| (name, value, ColorRole::Text)),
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
    format!(
        "{timeout}, seen {} ago, expires in {}",
        format_duration(silent_ms),
        format_duration(left_ms)
    )
}

/// Its partitions with offsets and lag; those that it will give back or get have a word.
fn draw_partitions(pen: &mut Pen<'_>, group: &GroupDetail, member: &GroupMember, area: Rect) {
    let owns = |partition: &&GroupPartitionView| member.owns.contains(&partition.name);
    let lag = Measured::sum(group.partitions.iter().filter(owns).map(GroupPartitionView::lag));
    let title = format!(
        "Reads {}, lag {}",
        pluralize(member.owns.len() as u64, "partition"),
        lag.format(format_count)
    );

    let mut columns = offset_columns();
    columns.push(Column::word("", |partition: &&GroupPartitionView| match partition.follower {
        _ if member.revoking.contains(&partition.name) => {
            Cell::new("gives it back", ColorRole::Lag)
        }
        _ if member.pending_assignment.contains(&partition.name) => {
            Cell::new("will read it", ColorRole::Lag)
        }
        Some(follower) => Cell::new(format!("from broker {follower}, in its rack"), ColorRole::Dim),
        None => Cell::new("", ColorRole::Dim),
    }));
    let rows = group
        .partitions
        .iter()
        .filter(|partition| owns(partition) || member.pending_assignment.contains(&partition.name));
    List::new(columns, rows).titled(Panel::new(title)).draw(pen, area);
}

/// The activity of a member: symbol, role, and words with the time since its last request.
/// There are no words if that is not reported.
pub(super) fn member_activity(
    view: &ClusterView,
    group: &GroupDetail,
    member: &GroupMember,
) -> (&'static str, ColorRole, String) {
    if is_paused(view, group, member) {
        return (glyphs::HALTED, ColorRole::Lag, "paused".to_owned());
    }
    if !member.has_session() {
        return (glyphs::ALIVE, ColorRole::Sync, String::new());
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
        return (
            glyphs::SLOW,
            ColorRole::Lag,
            format!("throttled {}", format_duration(member.throttle_ms)),
        );
    }

    match group.state {
        GroupState::Preparing => (glyphs::STARTING, ColorRole::Lag, "has not joined".to_owned()),
        GroupState::Completing => (glyphs::ALIVE, ColorRole::Sync, "joined".to_owned()),
        _ => (glyphs::ALIVE, ColorRole::Sync, format!("seen {ago} ago")),
    }
}
