//! The positions of the panes of the Groups screen.
//!
//! Invariants: drawing and clicks use the same function.

use super::{GroupsPane, GroupsScreen};
use crate::layout::{HeightBreakpoint, ScreenLayout, WidthBreakpoint};
use crate::list::{VisibleListRange, visible_range};
use crate::pen::width;
use kafkarium_base::groups::{ShareRecordRange, ShareRecordState};
use kafkarium_view::{GroupDetail, GroupPartitionView, GroupsScreenData, PartitionName, SharePartitionView};
use ratatui::layout::{Position, Rect};
use std::sync::Arc;

/// The width of a member's activity.
pub(super) const ACTIVITY_CELLS: u16 = 22;

/// The width of the list beside the details.
pub(super) const LIST_CELLS: u16 = 40;

/// The most rows for delivered records. More are shown only if there is nothing else.
const RECORD_ROWS_MAX: u16 = 8;

/// The panes, with their borders; those without room have no height.
#[derive(Debug, Clone, Copy)]
pub(super) struct GroupsLayout {
    /// The list of groups.
    pub(super) list: Rect,
    /// The state of the group.
    pub(super) state: Rect,
    pub(super) members: Rect,
    /// Its partitions.
    pub(super) lags: Rect,
    /// Its last rebalances.
    pub(super) rebalances: Rect,
    /// The details of a member, which replace other panes.
    pub(super) member: Rect,
}

impl GroupsLayout {
    /// The position of each pane.
    pub(super) fn new(
        screen: &GroupsScreen,
        groups: &GroupsScreenData,
        group: &GroupDetail,
        frame: ScreenLayout,
    ) -> GroupsLayout {
        if has_side_list(frame) {
            GroupsLayout::with_borders(screen, group, frame)
        } else {
            GroupsLayout::without_borders(screen, groups, group, frame)
        }
    }

    /// With borders, the list at the left.
    fn with_borders(screen: &GroupsScreen, group: &GroupDetail, frame: ScreenLayout) -> GroupsLayout {
        let list = Rect { width: LIST_CELLS.min(frame.body.width / 3), ..frame.body };
        let x = list.right() + 1;
        let area = Rect { x, width: frame.body.right().saturating_sub(x), ..frame.body };
        let members = u16::try_from(screen.member_rows(group).count()).unwrap_or(u16::MAX);
        let partitions = u16::try_from(group.partitions.len()).unwrap_or(u16::MAX);
        let state_rows = 5.min(area.height);
        let left = area.height.saturating_sub(state_rows);
        let member_rows = members.saturating_add(4).min(left * 2 / 5).max(4.min(left));
        // The records of a share group need more room than its rebalances, which rarely move partitions.
        let rebalance_rows = if left >= if group.is_share_group() { 26 } else { 18 } { 7 } else { 0 };
        let lag_rows = partitions
            .saturating_add(3 + share_records_height(group))
            .min(left.saturating_sub(member_rows + rebalance_rows));
        let state = Rect { height: state_rows, ..area };
        let members_area = Rect { y: state.bottom(), height: member_rows, ..area };
        let rest = |y: u16| Rect { y, height: area.bottom().saturating_sub(y), ..area };
        let nothing = Rect { height: 0, ..area };
        if screen.is_member_open {
            return GroupsLayout {
                list,
                state,
                members: members_area,
                lags: nothing,
                rebalances: nothing,
                member: rest(members_area.bottom()),
            };
        }
        let lags = if lag_rows >= 4 { Rect { y: members_area.bottom(), height: lag_rows, ..area } } else { nothing };
        let below = rest(members_area.bottom() + lags.height);
        let rebalances = if below.height >= 3 { below } else { nothing };
        GroupsLayout { list, state, members: members_area, lags, rebalances, member: nothing }
    }

    /// Without borders, the list above.
    fn without_borders(
        screen: &GroupsScreen,
        groups: &GroupsScreenData,
        group: &GroupDetail,
        frame: ScreenLayout,
    ) -> GroupsLayout {
        let rows =
            (narrow_list_height(frame) + 1).min(u16::try_from(groups.total).unwrap_or(u16::MAX).saturating_add(1));
        let all_lags = u16::try_from(group.partitions.len()).unwrap_or(u16::MAX).saturating_add(1);
        // In a lesson, a list of one group gives its rows to the group. The rule and the state take two.
        let is_crowded = shows_members_first(group) || all_lags.saturating_add(rows + 2) > frame.body.height;
        let rows = if frame.is_lesson_view && groups.total == 1 && is_crowded { 0 } else { rows };
        let list = Rect { x: frame.body.x + 1, width: frame.body.width.saturating_sub(2), height: rows, ..frame.body };
        let state_rows = if frame.height == HeightBreakpoint::Short { 1 } else { 2 };
        // The rule with the group's name is between them.
        let state = Rect { y: list.bottom() + 1, height: state_rows, ..list };
        let rest = |y: u16| Rect { y, height: frame.body.bottom().saturating_sub(y), ..list };
        let nothing = Rect { height: 0, ..list };
        let below = rest(state.bottom());
        if screen.is_member_open {
            return GroupsLayout { list, state, members: nothing, lags: nothing, rebalances: nothing, member: below };
        }
        let head = AssignmentGridLayout::new(screen, group, below).header_height();
        let all_members = u16::try_from(screen.member_rows(group).count()).unwrap_or(u16::MAX).saturating_add(head);
        // Two halves of a lesson's few rows show nothing. The lags name every member that has a partition.
        let members = match frame.is_lesson_view && all_members.saturating_add(all_lags) > below.height {
            true if shows_members_first(group) => all_members.min(below.height),
            true => 0,
            false if frame.is_lesson_view => all_members,
            false => all_members.min(below.height / 2),
        };
        let members_area = Rect { height: members, ..below };
        let mut lags = rest(members_area.bottom());
        // The rebalances get the rows that the partitions leave, if a title and one of them fit.
        let needed = all_lags.max(2).saturating_add(share_records_height(group));
        if !frame.is_lesson_view && lags.height.saturating_sub(needed) >= 2 {
            lags.height = needed;
        }
        GroupsLayout { list, state, members: members_area, lags, rebalances: rest(lags.bottom()), member: nothing }
    }

    /// What is inside of a pane's border, if it has one.
    fn inner_area(frame: ScreenLayout, area: Rect) -> Rect {
        if !has_side_list(frame) || area.height < 2 {
            return area;
        }
        let x = area.x + 2;
        let y = area.y + 1;
        Rect { x, y, width: area.width.saturating_sub(4), height: area.height - 2 }
    }
}

/// Whether a member has no partition, and so is missing in the table of lags.
fn shows_members_first(group: &GroupDetail) -> bool {
    group.members.iter().any(|member| member.owns.is_empty())
}

/// The columns of the members' matrix.
#[derive(Debug, Clone, Copy)]
pub(super) struct AssignmentGridLayout {
    /// How wide members' names are.
    pub(super) name_cells: u16,
    /// The column with the activity of a member, if there is room.
    pub(super) activity_x: Option<u16>,
    /// Where the first partition's column begins.
    pub(super) x: u16,
    /// How wide a column is.
    pub(super) cells: u16,
    /// What is between two columns.
    pub(super) gap: u16,
    /// How many partitions have a column.
    pub(super) shown: usize,
    /// The columns are headed by full names.
    pub(super) is_named: bool,
    /// The topics have their own row above the numbers.
    pub(super) has_topics: bool,
}

impl AssignmentGridLayout {
    /// The columns in an area.
    pub(super) fn new(screen: &GroupsScreen, group: &GroupDetail, area: Rect) -> AssignmentGridLayout {
        let longest_name = screen.member_rows(group).map(|member| width(&member.label())).max().unwrap_or(8);
        let name_cells = longest_name.clamp(8, (area.width / 3).max(8));
        let after = area.x + name_cells + 2;
        let activity_x = (area.width >= 90).then_some(after);
        let x = if activity_x.is_some() { after + ACTIVITY_CELLS } else { after };
        let available = area.right().saturating_sub(x);
        let count = group.partitions.len();
        let longest = group.partitions.iter().map(|one| width(&one.name.to_string())).max().unwrap_or(6);
        // Full names where they fit, else the numbers alone, else single marks.
        let is_short = group.partitions.iter().all(|one| one.name.partition < 100);
        let fits = |cells: u16| usize::from(available / (cells + 1)) >= count && (cells != 2 || is_short);
        let cells = [longest, 4, 2, 1].into_iter().find(|cells| fits(*cells)).unwrap_or(1);
        let gap = u16::from(cells > 1);
        let is_named = cells == longest;
        let shown = count.min((available / (cells + gap)).into());
        AssignmentGridLayout {
            name_cells,
            activity_x,
            x,
            cells,
            gap,
            shown,
            is_named,
            has_topics: !is_named && area.height >= 3,
        }
    }

    /// The rows above the first member.
    pub(super) fn header_height(self) -> u16 {
        1 + u16::from(self.has_topics)
    }

    /// The first visible member of this many rows, so that the selected one is among them.
    pub(super) fn first_visible_member(rows: usize, selected: usize, total: usize) -> usize {
        (selected + 1).saturating_sub(rows.saturating_sub(1).max(1)).min(total.saturating_sub(rows))
    }
}

/// The rows of the lag table, the largest lag first.
pub(super) fn partitions_by_lag(group: &GroupDetail) -> Vec<&GroupPartitionView> {
    let mut rows: Vec<_> = group.partitions.iter().collect();
    rows.sort_by_key(|one| std::cmp::Reverse(one.lag()));
    rows
}

/// The index of the selected partition in the lag table.
pub(super) fn selected_partition_index(screen: &GroupsScreen, rows: &[&GroupPartitionView]) -> usize {
    screen.partitions.selected_index_in(rows.iter().map(|one| &one.name))
}

/// The selected partition, or the one with the largest lag.
pub(super) fn selected_partition(screen: &GroupsScreen, group: &GroupDetail) -> Option<PartitionName> {
    let rows = partitions_by_lag(group);
    rows.get(selected_partition_index(screen, &rows)).map(|one| one.name.clone())
}

/// The target of a click.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum GroupsClickTarget {
    /// A group, by its index.
    Group(usize),
    /// A member, by its id.
    Member(Arc<str>),
    /// A row of the lag table.
    Partition(PartitionName),
    /// A pane, beside its rows.
    Pane(GroupsPane),
    /// Anything else.
    Nothing,
}

/// The target at a cell.
pub(super) fn hit_test(
    screen: &GroupsScreen,
    groups: &GroupsScreenData,
    frame: ScreenLayout,
    (x, y): (u16, u16),
) -> GroupsClickTarget {
    let Some(group) = &groups.detail else { return GroupsClickTarget::Nothing };
    let areas = GroupsLayout::new(screen, groups, group, frame);
    let at = Position { x, y };
    if areas.list.contains(at) {
        let inside = GroupsLayout::inner_area(frame, areas.list);
        let available = usize::from(inside.height.saturating_sub(1));
        let shown = visible_groups(groups, available);
        let row = y.checked_sub(inside.y + 1).map(usize::from).filter(|row| *row < shown.count);
        let index = row.map(|row| shown.first + row);
        return index
            .filter(|index| *index < groups.total)
            .map_or(GroupsClickTarget::Pane(GroupsPane::List), GroupsClickTarget::Group);
    }
    if areas.members.contains(at) {
        let inside = GroupsLayout::inner_area(frame, areas.members);
        let head = AssignmentGridLayout::new(screen, group, inside).header_height();
        let rows = usize::from(inside.height.saturating_sub(head));
        let first = AssignmentGridLayout::first_visible_member(
            rows,
            screen.selected_member_index(group),
            screen.member_rows(group).count(),
        );
        let row = y.checked_sub(inside.y + head).map(usize::from);
        let member = row.and_then(|row| screen.member_rows(group).nth(first + row));
        return member.map_or(GroupsClickTarget::Pane(GroupsPane::Members), |member| {
            GroupsClickTarget::Member(Arc::clone(&member.id))
        });
    }
    if areas.lags.contains(at) {
        let inside = GroupsLayout::inner_area(frame, areas.lags);
        let all = partitions_by_lag(group);
        let rows = usize::from(inside.height.saturating_sub(1));
        let first = AssignmentGridLayout::first_visible_member(rows, selected_partition_index(screen, &all), all.len());
        let row = y.checked_sub(inside.y + 1).map(usize::from);
        let partition = row.and_then(|row| all.get(first + row));
        return partition.map_or(GroupsClickTarget::Pane(GroupsPane::Partitions), |one| {
            GroupsClickTarget::Partition(one.name.clone())
        });
    }
    if areas.member.contains(at) { GroupsClickTarget::Pane(GroupsPane::Members) } else { GroupsClickTarget::Nothing }
}

pub(super) fn has_side_list(frame: ScreenLayout) -> bool {
    frame.width >= WidthBreakpoint::Medium
}

/// If there is no room beside the details, the list is above them.
pub(super) fn narrow_list_height(frame: ScreenLayout) -> u16 {
    if frame.body.height >= 18 { 4 } else { 2 }
}

/// The visible groups, with the selected one among them.
pub(super) fn visible_groups(groups: &GroupsScreenData, available: usize) -> VisibleListRange {
    visible_range(groups.first_row, groups.selected_index, available, groups.total)
}

/// The rows that are needed below the partitions.
fn share_records_height(group: &GroupDetail) -> u16 {
    let most = group.shared.iter().map(|share| in_flight_ranges(share).len()).max().unwrap_or(0);
    let rows = u16::try_from(most).unwrap_or(u16::MAX).min(RECORD_ROWS_MAX);
    if rows > 0 { rows + 2 + 3_u16.saturating_sub(u16::try_from(group.partitions.len()).unwrap_or(3)) } else { 0 }
}

/// The records that a member has, or that were delivered before.
pub(super) fn in_flight_ranges(share: &SharePartitionView) -> Vec<&ShareRecordRange> {
    let is_listed = |range: &&ShareRecordRange| match range.state {
        ShareRecordState::Available => range.deliveries > 0,
        ShareRecordState::Acquired => true,
        ShareRecordState::Acknowledged => false,
        // An offset that was never delivered has no record.
        ShareRecordState::Archived => range.deliveries > 0,
    };
    share.ranges.iter().filter(is_listed).collect()
}
