//! The state of the Groups screen.

use crate::list::ListState;
use kafkarium_observer::view::{GroupDetail, PartitionName};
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
    /// The members by their ids; if the selected one has left, the first is selected.
    pub members: ListState<Arc<str>>,
    /// The details of the selected member are shown.
    pub is_member_open: bool,
    /// The partitions of the group, the largest lag first.
    pub partitions: ListState<PartitionName>,
    /// The consumers that were paused here and not resumed.
    pub paused: Vec<Arc<str>>,
}

impl GroupsScreen {
    /// The place of the selected member.
    pub fn selected_member_index(&self, detail: &GroupDetail) -> usize {
        self.members.selected_index_in(detail.members.iter().map(|member| &member.id))
    }
}
