//! Paused background consumers on the Groups screen.
//!
//! Invariant: only the faults of the view decide which consumer is paused. It has a row as long as
//! it is paused, also after its group has evicted it.

use super::GroupsScreen;
use kafkarium_view::{ClusterView, FaultKind, GroupDetail, GroupMember};
use std::sync::Arc;

/// The paused consumers of one group, or of all, the newest first.
pub(crate) fn paused_consumers<'a>(
    view: &'a ClusterView,
    group: Option<&'a str>,
) -> impl Iterator<Item = &'a str> {
    view.faults
        .iter()
        .filter(|fault| fault.kind == FaultKind::ConsumerPaused)
        .filter_map(|fault| fault.consumer.as_ref())
        .filter(move |consumer| group.is_none_or(|group| consumer.group == group))
        .map(|consumer| consumer.name.as_str())
}

pub(super) fn is_paused(view: &ClusterView, group: &GroupDetail, member: &GroupMember) -> bool {
    paused_consumers(view, Some(&group.name)).any(|name| *name == *member.client)
}

/// Whether a row is that of a consumer that the group no longer has.
pub(super) fn is_evicted(group: &GroupDetail, row: &GroupMember) -> bool {
    group.members.iter().all(|member| member.client != row.client)
}

/// Lists the evicted consumers of a new view, and lets the selection follow a paused one.
pub(super) fn update_rows(screen: &mut GroupsScreen, view: &ClusterView, group: &GroupDetail) {
    let rows = paused_consumers(view, Some(&group.name)).map(new_row);
    screen.evicted = rows.filter(|row| is_evicted(group, row)).collect();
    screen.evicted.sort_by(|one, other| one.client.cmp(&other.client));
    let selected =
        group.members.iter().find(|member| Some(&member.id) == screen.members.selected.as_ref());
    if let Some(member) = selected.filter(|member| is_paused(view, group, member))
        && group.members.iter().filter(|other| other.client == member.client).count() == 1
    {
        screen.members.selected = Some(Arc::clone(&member.client));
    }
}

/// The row of a consumer of which only the name is known.
fn new_row(name: &str) -> GroupMember {
    GroupMember {
        id: name.into(),
        client: name.into(),
        // Its label is then the name alone.
        instance: Some(name.into()),
        last_request_ms: None,
        session_timeout_ms: 0,
        host: Arc::default(),
        subscribes: Vec::new(),
        rebalance_timeout_ms: 0,
        epoch: None,
        owns: Vec::new(),
        revoking: Vec::new(),
        pending_assignment: Vec::new(),
        measured: Default::default(),
        throttle_ms: 0,
        tasks: Vec::new(),
    }
}
