//! The tasks of a Kafka Streams group (KIP-1071): a row for each member, a column for each task, and a symbol for its role.
//!
//! ```text
//!                0_0 0_1 1_0 1_1
//! totals-1 3f2c  ■■■ □□□ ■■■  ·
//! totals-2 a409  □□□ ■■■  ·  ■■■
//! ```
//! Invariants: there are as many rows above the first member as in the matrix of other groups, so that a click finds
//! the same member. Tasks that do not fit are counted.

use super::layout::AssignmentGridLayout;
use super::member;
use crate::glyphs;
use crate::model::Model;
use crate::numbers::pluralize;
use crate::pen::{Pen, width};
use crate::theme::ColorRole;
use kafkarium_view::{ClusterView, GroupDetail, GroupMember};
use ratatui::layout::Rect;

/// A task that processes records.
const ACTIVE: &str = "■";
/// A task that replicates the state of an active one.
const STANDBY: &str = "□";
/// A task that becomes active once it has the state.
const WARM_UP: &str = "▢";

/// What the marks mean.
pub(super) fn legend() -> String {
    format!("{ACTIVE} active  {STANDBY} standby  {WARM_UP} warm-up")
}

/// Whether there are tasks to show.
pub(super) fn has_tasks(group: &GroupDetail) -> bool {
    group.is_streams && group.members.iter().any(|member| !member.tasks.is_empty())
}

/// The name of a task, and its role: `0_1 standby`.
fn split_task_role(task: &str) -> (&str, &str) {
    task.split_once(' ').unwrap_or((task, ""))
}

/// The tasks of all members, by subtopology and partition.
fn task_names(group: &GroupDetail) -> Vec<&str> {
    let mut names: Vec<&str> =
        group.members.iter().flat_map(|member| &member.tasks).map(|task| split_task_role(task).0).collect();
    let number = |name: &str| {
        let (subtopology, partition) = name.rsplit_once('_').unwrap_or((name, ""));
        (subtopology.to_owned(), partition.parse::<i32>().unwrap_or(0))
    };
    names.sort_by_cached_key(|name| number(name));
    names.dedup();
    names
}

fn task_glyph(member: &GroupMember, task: &str) -> (&'static str, ColorRole) {
    let found = member.tasks.iter().map(|own| split_task_role(own)).find(|(name, _)| *name == task);
    match found {
        None => (glyphs::MISSING, ColorRole::Faint),
        Some((_, "standby")) => (STANDBY, ColorRole::Sync),
        Some((_, "warm-up")) => (WARM_UP, ColorRole::Lag),
        Some(_) => (ACTIVE, ColorRole::Sync),
    }
}

/// Draws them, below as many heading rows as the matrix of other groups has.
pub(super) fn draw_task_assignment(
    pen: &mut Pen<'_>,
    model: &Model,
    view: &ClusterView,
    group: &GroupDetail,
    (grid, head_rows): (AssignmentGridLayout, u16),
    area: Rect,
) {
    let theme = pen.theme;
    let tasks = task_names(group);
    let available = area.right().saturating_sub(grid.x);
    let longest = tasks.iter().map(|task| width(task)).max().unwrap_or(3);
    let is_named = usize::from(available / (longest + 1)) >= tasks.len();
    let (cells, step) = if is_named { (longest, longest + 1) } else { (1, 1) };
    let shown = tasks.len().min(usize::from(available / step));
    let head = area.y + head_rows - 1;
    if is_named {
        for (at, task) in (0..).zip(&tasks) {
            pen.draw_text(grid.x + at * step, head, cells, task, theme.fg(ColorRole::Faint));
        }
    }
    let count = pluralize(tasks.len() as u64, "task");
    let heading = if shown < tasks.len() { format!("{shown} of {count}") } else { count };
    pen.draw_text(area.x, head, grid.name_cells + 2, &heading, theme.fg(ColorRole::Faint));
    let rows = Rect { y: head + 1, height: area.height.saturating_sub(head_rows), ..area };
    member::draw_member_rows(pen, model, view, group, grid, rows, |pen, member, y| {
        for (at, task) in (0..).zip(tasks.iter().take(shown)) {
            let (glyph, role) = task_glyph(member, task);
            let marks = if glyph == glyphs::MISSING { 1 } else { cells };
            pen.draw_repeated_glyph(grid.x + at * step, y, marks, glyph, theme.fg(role));
        }
    });
}
