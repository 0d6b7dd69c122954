//! The list of a group's members, with a mark for each of their partitions, or for each task of a
//! Kafka Streams group (KIP-1071).
//!
//! ```text
//! MEMBER           ACTIVITY          0_0 0_1 1_0 1_1
//! ● totals-1 3f2c  seen 0.4 s ago    ■■■ □□□ ■■■ ·
//! ● totals-2 a409  seen 1.1 s ago    □□□ ■■■ ·   ■■■
//! ```
//! Invariant: partitions and tasks without a mark are counted.

use super::member::member_activity;
use super::paused::{is_evicted, is_paused};
use crate::glyphs;
use crate::list::{Cell, Column, List, shorten_names};
use crate::model::Model;
use crate::numbers::{format_count, pluralize};
use crate::pen::{Pen, StyledText, styled, width};
use crate::theme::ColorRole;
use kafkarium_view::{ClusterView, GroupDetail, GroupMember, GroupState, PartitionName};
use ratatui::layout::Rect;
use std::borrow::Cow;
use std::sync::Arc;

/// A member reads a partition, or processes the records of a task.
const ACTIVE: &str = "■";
/// It gives the partition back or pauses during a rebalance, or it replicates the state of a task.
const PASSIVE: &str = "□";
/// It will get the partition, or the task once it has the state.
const PENDING: &str = "▢";
/// The least width of the marks, and the cells that count those without room.
const MARKS_CELLS_MIN: u16 = 32;
const COUNT_CELLS: u16 = 7;
/// The most marks in one column.
const MARK_CELLS_MAX: u16 = 8;

/// What has a column of marks.
enum Assigned<'a> {
    Partitions(&'a GroupDetail),
    /// The tasks of all members, by subtopology and partition.
    Tasks(Vec<&'a str>),
}

/// How the columns of marks share a width.
#[derive(Debug, Clone, Copy)]
struct MarkGrid {
    /// The width of a column, and the same with its gap.
    cells: u16,
    step: u16,
    /// How many have a column.
    shown: usize,
}

impl<'a> Assigned<'a> {
    fn of(group: &'a GroupDetail) -> Assigned<'a> {
        if !has_tasks(group) {
            return Assigned::Partitions(group);
        }

        let mut names: Vec<&str> = group
            .members
            .iter()
            .flat_map(|member| &member.tasks)
            .map(|task| split_task_role(task).0)
            .collect();
        names.sort_by_cached_key(|name| {
            let (subtopology, partition) = name.rsplit_once('_').unwrap_or((name, ""));
            (subtopology, partition.parse::<i32>().unwrap_or(0))
        });
        names.dedup();
        Assigned::Tasks(names)
    }

    fn count(&self) -> usize {
        match self {
            Assigned::Partitions(group) => group.partitions.len(),
            Assigned::Tasks(names) => names.len(),
        }
    }

    /// The heading of a column: the name of a task, or the number of a partition.
    fn heading(&self, index: usize) -> Cow<'a, str> {
        match self {
            Assigned::Partitions(group) => {
                group.partitions[index].name.partition.to_string().into()
            }
            Assigned::Tasks(names) => names[index].into(),
        }
    }

    /// The widths of a column with which its heading fits: the least and the most useful one.
    fn headed_widths(&self) -> [u16; 2] {
        let least = (0..self.count()).map(|index| width(&self.heading(index))).fold(2, u16::max);
        [least, least.max(MARK_CELLS_MAX)]
    }

    /// The width of all columns if each is this wide.
    fn total_width(&self, cells: u16) -> u16 {
        u16::try_from(self.count()).unwrap_or(u16::MAX).saturating_mul(cells + 1)
    }

    /// Columns with headings where they fit, else single marks.
    fn grid(&self, available: u16) -> MarkGrid {
        let [least, most] = self.headed_widths();
        match (least..=most).rev().find(|cells| self.total_width(*cells) <= available) {
            Some(cells) => MarkGrid { cells, step: cells + 1, shown: self.count() },
            None if self.count() <= available.into() => {
                MarkGrid { cells: 1, step: 1, shown: self.count() }
            }
            None => {
                MarkGrid { cells: 1, step: 1, shown: available.saturating_sub(COUNT_CELLS).into() }
            }
        }
    }

    fn mark(&self, member: &GroupMember, index: usize) -> (&'static str, ColorRole) {
        match self {
            Assigned::Partitions(group) => {
                partition_mark(group, member, &group.partitions[index].name)
            }
            Assigned::Tasks(names) => task_mark(member, names[index]),
        }
    }

    fn draw_marks(&self, pen: &mut Pen<'_>, member: &GroupMember, area: Rect) {
        let grid = self.grid(area.width);
        for (index, x) in (0..grid.shown).zip((area.x..).step_by(grid.step.into())) {
            let (glyph, role) = self.mark(member, index);
            let cells = if glyph == glyphs::MISSING { 1 } else { grid.cells };
            pen.draw_repeated_glyph(x, area.y, cells, glyph, pen.theme.fg(role));
        }
    }

    fn draw_headings(&self, pen: &mut Pen<'_>, area: Rect, has_topic_row: bool) {
        let faint = pen.theme.fg(ColorRole::Faint);
        let grid = self.grid(area.width);
        if has_topic_row && let Assigned::Partitions(group) = self {
            draw_topic_names(pen, group, grid, Rect { y: area.y - 1, ..area });
        }

        if grid.cells > 1 {
            for (index, x) in (0..grid.shown).zip((area.x..).step_by(grid.step.into())) {
                pen.draw_text(x, area.y, grid.cells, &self.heading(index), faint);
            }
            return;
        }

        let all = pluralize(
            self.count() as u64,
            if matches!(self, Assigned::Tasks(_)) { "task" } else { "partition" },
        );
        let text = if grid.shown < self.count() {
            format!("{} of {all}", format_count(grid.shown as u64))
        } else {
            all
        };
        pen.draw_text(area.x, area.y, area.width, &text, faint);
    }
}

/// Whether there are tasks to show.
pub(super) fn has_tasks(group: &GroupDetail) -> bool {
    group.is_streams && group.members.iter().any(|member| !member.tasks.is_empty())
}

/// What the marks mean.
pub(super) fn legend(group: &GroupDetail) -> String {
    if group.members.is_empty() {
        String::new()
    } else if has_tasks(group) {
        format!("{ACTIVE} active  {PASSIVE} standby  {PENDING} warm-up")
    } else if group.is_share_group() {
        format!("{ACTIVE} reads")
    } else {
        format!("{ACTIVE} reads  {PASSIVE} pauses or gives back  {PENDING} will read")
    }
}

/// The same for a lesson, with only the marks that the members have, in their colours.
pub(super) fn lesson_legend(pen: &Pen<'_>, group: &GroupDetail) -> Vec<StyledText<'static>> {
    let meanings = if has_tasks(group) {
        [(ACTIVE, "active"), (PASSIVE, "standby"), (PENDING, "warm-up")]
    } else {
        [(ACTIVE, "reads the partition"), (PASSIVE, "pauses or gives back"), (PENDING, "will read")]
    };
    let assigned = Assigned::of(group);
    let marks_of = |member| (0..assigned.count()).map(move |index| (member, index));
    let marks = group.members.iter().flat_map(marks_of);
    let marks = Vec::from_iter(marks.map(|(member, index)| assigned.mark(member, index)));

    let mut pieces = Vec::new();
    for (glyph, meaning) in meanings {
        let Some((_, role)) = marks.iter().find(|(mark, _)| *mark == glyph) else { continue };
        pieces.push(styled(format!("{glyph} "), pen.theme.fg(*role)));
        pieces.push(styled(format!("{meaning}  "), pen.theme.fg(ColorRole::Dim)));
    }
    pieces
}

/// The members of a group and then its evicted consumers, as the user has filtered and sorted them.
pub(super) fn member_list<'a>(
    model: &'a Model,
    view: &'a ClusterView,
    group: &'a GroupDetail,
) -> List<'a, &'a GroupMember> {
    let screen = &model.groups;
    let assigned = Assigned::of(group);
    let [least, most] = assigned.headed_widths().map(|cells| assigned.total_width(cells));
    let has_paused = !screen.evicted.is_empty()
        || group.members.iter().any(|member| is_paused(view, group, member));
    let knows_activity = has_paused || group.members.iter().all(GroupMember::has_session);

    let mut columns = vec![
        Column::name("MEMBER", move |member: &&GroupMember| {
            let (glyph, role, _) = member_activity(view, group, member);
            Cell::new(member.label(), ColorRole::Client).with_glyph(glyph, role)
        })
        .sortable(),
    ];
    if knows_activity {
        columns.push(
            Column::word("ACTIVITY", move |member: &&GroupMember| {
                let (_, role, activity) = member_activity(view, group, member);
                Cell::new(activity, if role == ColorRole::Sync { ColorRole::Dim } else { role })
            })
            .at_least(if has_paused { 0 } else { 18 })
            .priority((!has_paused).into()),
        );
    }

    columns.push(
        Column::picture("", (MARKS_CELLS_MIN, most), move |pen, member: &&GroupMember, area| {
            if is_evicted(group, member) {
                pen.draw_text(
                    area.x,
                    area.y,
                    area.width,
                    "evicted from the group",
                    pen.theme.fg(ColorRole::Lag),
                );
            } else {
                assigned.draw_marks(pen, member, area);
            }
        })
        .preferring(least.min(3 * MARKS_CELLS_MIN)),
    );

    let empty_text =
        if group.knows_more_than_state() { "no members" } else { "its members are not known" };
    List::new(columns, group.members.iter().chain(&screen.evicted))
        .arranged(&screen.members, |member| member_key(model, member))
        .if_empty(empty_text, ColorRole::Dim)
        .with_top_margin((!has_tasks(group)).into())
}

/// What identifies a member's row: its member id, or its client id if it is selected by that.
pub(super) fn member_key(model: &Model, member: &GroupMember) -> Arc<str> {
    let is_selected_by_client = model.groups.members.selected.as_ref() == Some(&member.client);
    Arc::clone(if is_selected_by_client { &member.client } else { &member.id })
}

/// Draws the list of [`member_list`] with the headings of its marks.
pub(super) fn draw_members(
    pen: &mut Pen<'_>,
    list: List<'_, &GroupMember>,
    group: &GroupDetail,
    area: Rect,
) {
    // Members matter more than the names of their topics.
    let has_topic_row = !has_tasks(group) && area.height >= list.full_height().min(6);
    let headings = list.with_top_margin(has_topic_row.into()).draw(pen, area);
    if let Some(marks) = headings.last().filter(|marks| !marks.is_empty()) {
        Assigned::of(group).draw_headings(pen, *marks, has_topic_row);
    }
}

/// The names of the topics, each above its partitions.
fn draw_topic_names(pen: &mut Pen<'_>, group: &GroupDetail, grid: MarkGrid, row: Rect) {
    let topics: Vec<_> = group.partitions[..grid.shown]
        .chunk_by(|one, other| one.name.topic == other.name.topic)
        .collect();
    let names: Vec<Cow<'_, str>> =
        topics.iter().map(|partitions| Cow::from(&*partitions[0].name.topic)).collect();

    let mut x = row.x;
    for (index, partitions) in topics.iter().enumerate() {
        let span = partitions.len() as u16 * grid.step;
        let cells = if index + 1 == topics.len() { row.right() - x } else { span - 1 };
        if cells >= 3 {
            pen.draw_text(
                x,
                row.y,
                cells,
                &shorten_names(names.clone(), cells)[index],
                pen.theme.fg(ColorRole::Faint),
            );
        }
        x += span;
    }
}

fn partition_mark(
    group: &GroupDetail,
    member: &GroupMember,
    name: &PartitionName,
) -> (&'static str, ColorRole) {
    let is_paused = !group.reads_during_rebalance
        && matches!(group.state, GroupState::Preparing | GroupState::Completing);
    if member.revoking.contains(name) {
        (PASSIVE, ColorRole::Lag)
    } else if member.owns.contains(name) {
        (if is_paused { PASSIVE } else { ACTIVE }, ColorRole::Sync)
    } else if member.pending_assignment.contains(name) {
        (PENDING, ColorRole::Lag)
    } else {
        (glyphs::MISSING, ColorRole::Faint)
    }
}

/// The name of a task, and its role: `0_1 standby`.
fn split_task_role(task: &str) -> (&str, &str) {
    task.split_once(' ').unwrap_or((task, ""))
}

fn task_mark(member: &GroupMember, task: &str) -> (&'static str, ColorRole) {
    match member.tasks.iter().map(|own| split_task_role(own)).find(|(name, _)| *name == task) {
        None => (glyphs::MISSING, ColorRole::Faint),
        Some((_, "standby")) => (PASSIVE, ColorRole::Sync),
        Some((_, "warm-up")) => (PENDING, ColorRole::Lag),
        Some(_) => (ACTIVE, ColorRole::Sync),
    }
}
