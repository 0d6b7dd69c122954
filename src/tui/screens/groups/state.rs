//! The state of the Groups screen.

use crate::list::{HostSortKey, ListCursor, ListState};
use kafkarium_view::{GroupMember, GroupRanks, GroupSort, PartitionName};
use std::sync::Arc;

/// The heading of the order that the screen starts with: the worst group first.
pub(super) const STATE_HEADING: &str = "STATE";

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
    Transactions,
}

/// The state of the Groups screen: the selected group, member and partition, and the focused pane.
#[derive(Debug, Clone)]
pub struct GroupsScreen {
    /// The groups.
    pub list: ListState<Arc<str>>,
    /// Their order when it was frozen.
    pub ranks: Option<Arc<GroupRanks>>,
    /// The pane that has the keyboard focus.
    pub pane: GroupsPane,
    /// The members by their ids. A paused consumer is selected by its client id, because it loses
    /// its member id.
    pub members: ListState<Arc<str>>,
    /// The details of the selected member are shown.
    pub is_member_open: bool,
    /// The partitions of the group, at first with the largest lag at the top.
    pub partitions: ListState<PartitionName>,
    /// The order of a share group's delivered records.
    pub delivered: ListCursor,
    /// The transactional ids.
    pub transactions: ListState<Arc<str>>,
    /// The rows of the paused consumers that the view's group has evicted. Each view replaces them.
    pub evicted: Vec<GroupMember>,
}

impl Default for GroupsScreen {
    fn default() -> GroupsScreen {
        GroupsScreen {
            list: ListState::sorted_by(
                STATE_HEADING,
                false,
                Some(HostSortKey::Groups(GroupSort::WorstFirst)),
            ),
            ranks: None,
            pane: GroupsPane::List,
            members: ListState::default(),
            is_member_open: false,
            partitions: ListState::sorted_by("LAG", true, None),
            delivered: ListCursor::default(),
            transactions: ListState::default(),
            evicted: Vec::new(),
        }
    }
}

impl GroupsScreen {
    /// Forgets what was selected in the previous group.
    pub(super) fn reset_details(&mut self) {
        let GroupsScreen { members, partitions, .. } = GroupsScreen::default();
        self.members = members;
        self.partitions = partitions;
        self.is_member_open = false;
        self.evicted.clear();
    }
}
