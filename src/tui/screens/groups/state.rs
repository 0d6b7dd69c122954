//! The state of the Groups screen.

use crate::list::ListState;
use kafkarium_view::{GroupDetail, GroupMember, PartitionName};
use std::sync::Arc;

/// The pane that has the keyboard focus.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum GroupsPane {
    /// The list of groups.
    #[default]
    List,
    /// The members of the group.
    Members,
    /// The lag table.
    Partitions,
}

/// The state of the Groups screen: the selected group, member and partition, and the focused pane.
#[derive(Debug, Clone, Default)]
pub struct GroupsScreen {
    /// The groups.
    pub list: ListState<Arc<str>>,
    /// The groups with the largest lag come first.
    pub by_lag: bool,
    /// The pane that has the keyboard focus.
    pub pane: GroupsPane,
    /// The members by their ids; if the selected one has left, the first is selected. A paused consumer is selected by
    /// its client id, because it loses its member id.
    pub members: ListState<Arc<str>>,
    /// The details of the selected member are shown.
    pub is_member_open: bool,
    /// The partitions of the group, the largest lag first.
    pub partitions: ListState<PartitionName>,
    /// The rows of the paused consumers that the view's group has evicted. Each view replaces them.
    pub evicted: Vec<GroupMember>,
}

impl GroupsScreen {
    /// The place of the selected member.
    pub(crate) fn selected_member_index(&self, detail: &GroupDetail) -> usize {
        let Some(selected) = &self.members.selected else { return 0 };
        let by_id = self.member_rows(detail).position(|member| member.id == *selected);
        by_id.or_else(|| self.member_rows(detail).position(|member| member.client == *selected)).unwrap_or(0)
    }

    pub(crate) fn selected_member<'a>(&'a self, detail: &'a GroupDetail) -> Option<&'a GroupMember> {
        self.member_rows(detail).nth(self.selected_member_index(detail))
    }

    /// The members of the group, and then its evicted consumers.
    pub(crate) fn member_rows<'a>(&'a self, detail: &'a GroupDetail) -> impl Iterator<Item = &'a GroupMember> {
        detail.members.iter().chain(&self.evicted)
    }
}
