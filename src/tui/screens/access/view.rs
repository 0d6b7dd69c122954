//! Draws the Access screen: ACLs above, users and quotas below.
//!
//! ```text
//! ╭─ ACLs ───────────────────────────────────────────────────────────── 3 ─╮
//! │   PRINCIPAL    PERMISSION  OPERATION  RESOURCE        HOST             │
//! │   User:app     Allow       Write      topic orders…   any host         │
//! ╰────────────────────────────────────────────────────────────────────────╯
//! ╭─ Users ──────────────────────── 1 ─╮╭─ Quotas ───────────────────── 0 ─╮
//! ```
//! Not here: keys (`update`) and forms (`overlays::fault_form`).

use super::AccessPane;
use super::state::{AccessScreenTableState, AccessTableRow};
use crate::layout::ScreenLayout;
use crate::list::{VisibleListRange, index_at_row, visible_range};
use crate::model::Model;
use crate::numbers::format_count;
use crate::pen::{Pen, styled, truncate_middle, width, wrap};
use crate::screens::FilterPrompt;
use crate::theme::{ColorRole, ThemeBackgroundRole};
use crate::widgets::panel::{border_height, draw_panel, has_borders};
use kafkarium_view::ClusterView;
use ratatui::layout::Rect;

/// Blank cells between two columns.
const GAP: u16 = 2;
/// The narrowest column before the next one is cut.
const MIN_COLUMN_WIDTH: u16 = 4;

/// The title and the headings of a list.
fn title_and_headings(pane: AccessPane) -> (&'static str, &'static [&'static str]) {
    match pane {
        AccessPane::Acls => ("ACLs", &["PRINCIPAL", "PERMISSION", "OPERATION", "RESOURCE", "HOST"]),
        AccessPane::Users => ("Users", &["USER", "LOGS IN BY", "HASHED"]),
        AccessPane::Quotas => ("Quotas", &["WHOSE", "QUOTA", "LIMIT"]),
    }
}

/// The areas of the lists, in the order of [`AccessPane::ALL`].
fn pane_areas(model: &Model, frame: ScreenLayout) -> [Rect; 3] {
    let body = frame.body;
    let rows = |pane| u16::try_from(model.access.table(pane).filtered_rows("").len()).unwrap_or(u16::MAX);
    let needed = rows(AccessPane::Users).max(rows(AccessPane::Quotas)).max(2).saturating_add(border_height(frame) + 1);
    let below = needed.min((body.height / 3).max(border_height(frame) + 3)).min(body.height);
    let above = Rect { height: body.height - below, ..body };
    let half = Rect { y: above.bottom(), height: below, width: body.width / 2, ..body };
    [above, half, Rect { x: half.right(), width: body.width - half.width, ..half }]
}

/// How many rows a list shows.
pub(super) fn visible_row_count(model: &Model, frame: ScreenLayout, pane: AccessPane) -> usize {
    usize::from(pane_areas(model, frame)[pane as usize].height.saturating_sub(border_height(frame) + 1))
}

/// The visible rows of a list, with the selected one among them.
fn visible_range_and_selection(
    table: &AccessScreenTableState,
    rows: &[&AccessTableRow],
    available: usize,
) -> (VisibleListRange, usize) {
    let selected = table.list.selected_index_in(rows.iter().map(|row| &row.remove_command));
    (visible_range(table.list.first, selected, available, rows.len()), selected)
}

/// The list and the row at a cell.
pub(super) fn pane_and_row_at(model: &Model, frame: ScreenLayout, (x, y): (u16, u16)) -> Option<(AccessPane, usize)> {
    let areas = pane_areas(model, frame);
    let at = areas.iter().position(|area| area.contains(ratatui::layout::Position { x, y }))?;
    let pane = AccessPane::ALL[at];
    let table = model.access.table(pane);
    let rows = table.filtered_rows(model.access.filter.active_filter());
    let (shown, _) = visible_range_and_selection(table, &rows, visible_row_count(model, frame, pane));
    // The title and the headings are above the first row.
    let row = usize::from(y.checked_sub(areas[at].y + 2)?);
    Some((pane, index_at_row(row, shown.first, shown.count, rows.len())?))
}

/// Draws the screen into the frame's body.
pub(super) fn draw(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, frame: ScreenLayout) {
    for (pane, area) in AccessPane::ALL.into_iter().zip(pane_areas(model, frame)) {
        let table = model.access.table(pane);
        let rows = table.filtered_rows(model.access.filter.active_filter());
        let (title, headings) = title_and_headings(pane);
        let mut details = vec![styled(format_count(rows.len() as u64), pen.theme.fg(ColorRole::Dim))];
        if !model.access.filter.filter.is_empty() {
            details.push(styled(format!("  /{}", model.access.filter.filter), pen.theme.fg(ColorRole::Focus)));
        }
        let is_loaded = matches!(table.response, Some(Ok(_)));
        let is_focused = model.access.pane == pane;
        let inside = draw_panel(pen, area, title, if is_loaded { &details } else { &[] }, is_focused, frame);
        // A border has a blank beside it already.
        let inside = if has_borders(frame) { inside } else { Rect { width: inside.width.saturating_sub(1), ..inside } };
        match empty_list_text(table, &rows, view, pane) {
            Some((text, role)) => draw_message(pen, &text, role, inside),
            None => draw_list(pen, table, &rows, headings, is_focused, inside),
        }
    }
}

/// The text of a list without rows.
fn empty_list_text(
    table: &AccessScreenTableState,
    rows: &[&AccessTableRow],
    view: &ClusterView,
    pane: AccessPane,
) -> Option<(String, ColorRole)> {
    let all = match &table.response {
        _ if view.host.is_replay() => {
            return Some(("A recording does not include this list.".to_owned(), ColorRole::Dim));
        }
        None => return Some(("Waiting for the cluster.".to_owned(), ColorRole::Dim)),
        Some(Err(reason)) => return Some((reason.clone(), ColorRole::Lag)),
        Some(Ok(all)) => all,
    };
    let text = match (all.is_empty(), rows.is_empty()) {
        (false, false) => return None,
        (false, true) => "Nothing matches: Esc shows all.",
        (true, _) => match pane {
            AccessPane::Acls => {
                "There are no ACLs. Only super users have access, unless allow.everyone.if.no.acl.found is true."
            }
            AccessPane::Users => "No user has a password here.",
            AccessPane::Quotas => "No quota.",
        },
    };
    Some((text.to_owned(), ColorRole::Dim))
}

fn draw_message(pen: &mut Pen<'_>, text: &str, role: ColorRole, area: Rect) {
    let lines = text.lines().flat_map(|line| wrap(line.trim(), area.width));
    for (line, y) in lines.zip(area.y..area.bottom()) {
        pen.draw_text(area.x, y, area.width, &line, pen.theme.fg(role));
    }
}

/// The widths of the columns: those of their texts. If there is no room, the widest columns shrink.
fn column_widths(headings: &[&str], rows: &[&AccessTableRow], available: u16) -> Vec<u16> {
    let cell = |row: &AccessTableRow, at: usize| row.cells.get(at).map_or(0, |cell| width(cell));
    let widest = |at: usize| rows.iter().map(|row| cell(row, at)).chain([width(headings[at])]).max().unwrap_or(0);
    let mut cells: Vec<u16> = (0..headings.len()).map(widest).collect();
    let gaps = GAP * u16::try_from(headings.len().saturating_sub(1)).unwrap_or(0);
    while cells.iter().fold(gaps, |sum, cells| sum.saturating_add(*cells)) > available {
        match cells.iter_mut().max() {
            Some(widest) if *widest > MIN_COLUMN_WIDTH => *widest -= 1,
            _ => break,
        }
    }
    cells
}

fn draw_list(
    pen: &mut Pen<'_>,
    table: &AccessScreenTableState,
    rows: &[&AccessTableRow],
    headings: &[&str],
    is_focused: bool,
    area: Rect,
) {
    let theme = pen.theme;
    let (shown, selected) = visible_range_and_selection(table, rows, usize::from(area.height.saturating_sub(1)));
    let visible = &rows[shown.first..shown.first + shown.count];
    let widths = column_widths(headings, visible, area.width);
    let write = |pen: &mut Pen<'_>, y: u16, texts: &mut dyn Iterator<Item = &str>, style| {
        let mut x = area.x;
        for (text, cells) in texts.zip(&widths) {
            let available = area.right().saturating_sub(x).min(*cells);
            pen.draw_text(x, y, available, &truncate_middle(text, available), style);
            x += cells + GAP;
        }
    };
    write(pen, area.y, &mut headings.iter().copied(), theme.fg(ColorRole::Faint));
    pen.draw_hidden_row_count(area.x, area.bottom().saturating_sub(1), area.width, shown.below);
    for ((index, row), y) in visible.iter().enumerate().zip(area.y + 1..) {
        let is_selected = is_focused && shown.first + index == selected;
        if is_selected {
            pen.draw_selection(area, area.x.saturating_sub(1), y, ThemeBackgroundRole::Selection);
        }
        let role = if row.denies { ColorRole::Dead } else { ColorRole::Text };
        let style = if is_selected { theme.bold(role) } else { theme.fg(role) };
        write(pen, y, &mut row.cells.iter().map(String::as_str), style);
    }
}

/// The filter while it is typed.
pub(super) fn filter_prompt(model: &Model) -> Option<FilterPrompt<'_>> {
    let input = model.access.filter.filter_input.as_ref()?;
    let match_count = model.access.tables.iter().map(|table| table.filtered_rows(input.value()).len()).sum();
    Some(FilterPrompt { input, match_count, escape_hint: " show all" })
}
