//! The matrix of links: a row sends to a column. A cell has the link's fault, or else its traffic.
//!
//! Invariants: the selected link is visible. A cell names its fault in text, not only by colour.

use super::FaultsPane;
use crate::glyphs;
use crate::model::Model;
use crate::numbers::{UNKNOWN, format_bytes};
use crate::pen::{Pen, styled, truncate_middle, width};
use crate::theme::{ColorRole, ThemeBackgroundRole};
use crate::widgets::panel::{Panel, inside};
use kafkarium_faults::{CLIENTS, Link};
use kafkarium_view::{
    ActiveFault, BrokerId, BrokerState, ClusterView, FaultGlyphKind, LinkTraffic,
};
use ratatui::layout::Rect;
use ratatui::style::Style;
use std::ops::Range;

/// The narrowest and the widest column of the matrix, with its gutter.
const COLUMN_CELLS_MIN: u16 = 9;
const COLUMN_CELLS_MAX: u16 = 17;
/// The rule and the mark of the selection, before the text of a cell.
const GUTTER_CELLS: u16 = 2;
/// The least width of the senders' names.
const NAME_CELLS_MIN: u16 = 10;

/// The position of each link.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct LinkMatrixLayout {
    /// The headings and the rows.
    area: Rect,
    /// All ends of links, visible or not.
    ends: Vec<BrokerId>,
    /// The indices of the visible senders in `ends`.
    rows: Range<usize>,
    /// The indices of the visible receivers in `ends`.
    columns: Range<usize>,
    /// The width of the senders' names.
    name_cells: u16,
    /// The width of a column, with its gutter.
    column_cells: u16,
}

impl LinkMatrixLayout {
    /// Fits as many senders and receivers as possible into a panel, including the selected ones.
    pub(super) fn new(model: &Model, view: &ClusterView, panel: Rect) -> LinkMatrixLayout {
        let area = inside(panel);
        let ends = link_endpoints(view);
        let name_widths = ends.iter().map(|end| width(&endpoint_name(view, *end)) + 1);
        let name_cells = name_widths.fold(NAME_CELLS_MIN, u16::max);

        let available = area.width.saturating_sub(name_cells);
        let end_count = u16::try_from(ends.len()).unwrap_or(u16::MAX);
        let column_cells = (available / end_count).clamp(COLUMN_CELLS_MIN, COLUMN_CELLS_MAX);

        let (from, to) = selected_endpoints(model).unzip();
        let rows = visible_range(&ends, from, area.height.saturating_sub(1));
        let columns = visible_range(&ends, to, available / column_cells);
        LinkMatrixLayout { area, ends, rows, columns, name_cells, column_cells }
    }

    /// The visible senders, each with its row of the terminal.
    fn senders(&self) -> impl Iterator<Item = (BrokerId, u16)> {
        self.ends[self.rows.clone()].iter().copied().zip(self.area.y + 1..)
    }

    /// The visible receivers, each with its cell in a row of the terminal.
    fn receivers(&self, y: u16) -> impl Iterator<Item = (BrokerId, Rect)> {
        let starts = (self.area.x + self.name_cells..).step_by(self.column_cells.into());
        let cells = starts.map(move |x| Rect::new(x, y, self.column_cells, 1));
        self.ends[self.columns.clone()].iter().copied().zip(cells)
    }

    /// The link at a cell of the terminal.
    pub(super) fn link_at(&self, x: u16, y: u16) -> Option<Link> {
        let (from, _) = self.senders().find(|(_, row)| *row == y)?;
        let (to, _) = self.receivers(y).find(|(_, cell)| cell.contains((x, y).into()))?;
        Some((from, to))
    }

    /// `↓ 3 more  → 2 more`: the ends that do not fit.
    fn hidden_ends_summary(&self) -> String {
        let sides = [
            ("←", self.columns.start),
            ("↑", self.rows.start),
            ("↓", self.ends.len() - self.rows.end),
            ("→", self.ends.len() - self.columns.end),
        ];
        let hidden = sides.into_iter().filter(|(_, count)| *count > 0);
        Vec::from_iter(hidden.map(|(arrow, count)| format!("{arrow} {count} more"))).join("  ")
    }
}

/// The first range of at most `count` ends that includes the selected one.
fn visible_range(ends: &[BrokerId], selected: Option<BrokerId>, count: u16) -> Range<usize> {
    let count = usize::from(count).min(ends.len());
    let index = ends.iter().position(|end| Some(*end) == selected).unwrap_or(0);
    let first = (index + 1).saturating_sub(count);
    first..first + count
}

/// Draws a row for each sender and a column for each receiver. The title counts the hidden ones.
pub(super) fn draw_link_matrix(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, panel: Rect) {
    let theme = pen.theme;
    let grid = LinkMatrixLayout::new(model, view, panel);
    let area = Panel::new("Links")
        .with_note("a row sends to a column")
        .with_status(vec![styled(grid.hidden_ends_summary(), theme.fg(ColorRole::Text))])
        .focused(model.faults.pane == FaultsPane::Links)
        .draw(pen, panel);
    if area.is_empty() {
        return;
    }

    let text_cells = grid.column_cells - GUTTER_CELLS;
    pen.draw_text(area.x, area.y, grid.name_cells, "FROM", theme.fg(ColorRole::Dim));
    for (to, cell) in grid.receivers(area.y) {
        let style = endpoint_style(pen, view, to);
        draw_cell(pen, cell, &column_heading(view, to, text_cells), style);
    }

    let selected = selected_endpoints(model);
    for (from, y) in grid.senders() {
        let style = endpoint_style(pen, view, from);
        pen.draw_text(area.x, y, grid.name_cells, &endpoint_name(view, from), style);

        for (to, cell) in grid.receivers(y) {
            if selected == Some((from, to)) {
                let marked = Rect { x: cell.x + 1, width: cell.width - 1, ..cell };
                pen.set_background(marked, ThemeBackgroundRole::Raised);
                pen.draw_text(marked.x, y, 1, glyphs::SELECTED, theme.fg(ColorRole::Focus));
            }
            let (text, style) = link_label(pen, view, (from, to));
            draw_cell(pen, cell, &text, style);
        }
    }
}

/// Draws the rule and the text of a cell. A text loses its spaces before it is cut.
fn draw_cell(pen: &mut Pen<'_>, cell: Rect, text: &str, style: Style) {
    pen.draw_text(cell.x, cell.y, 1, "│", pen.theme.fg(ColorRole::Line));

    let cells = cell.width - GUTTER_CELLS;
    let excess = width(text).saturating_sub(cells);
    let text = text.replacen(' ', "", excess.into());
    pen.draw_text(cell.x + GUTTER_CELLS, cell.y, cells, &truncate_middle(&text, cells), style);
}

/// The style of an end's name, which shows whether it runs.
fn endpoint_style(pen: &Pen<'_>, view: &ClusterView, end: BrokerId) -> Style {
    if is_down(view, end) {
        pen.theme.fg(ColorRole::Dead)
    } else if is_suspended(view, end) {
        pen.theme.fg(ColorRole::Lag)
    } else {
        pen.theme.bold(ColorRole::Text)
    }
}

/// The longest that fits of `controller 101`, `ctrl 101` and `101`.
fn column_heading(view: &ClusterView, end: BrokerId, cells: u16) -> String {
    let name = endpoint_name(view, end);
    let abbreviated = name.replace("controller", "ctrl");
    let fitting = [name, abbreviated].into_iter().find(|text| width(text) <= cells);
    fitting.unwrap_or_else(|| end.to_string())
}

/// The text of a link's cell: its newest fault, with `+` if it has more, or else its traffic.
fn link_label(pen: &Pen<'_>, view: &ClusterView, link: Link) -> (String, Style) {
    let theme = pen.theme;
    let mut faults = view.faults.iter().filter(|fault| fault.links.contains(&link));
    if let Some(newest) = faults.next() {
        let (text, role) = fault_label(newest);
        let more = if faults.next().is_some() { " +" } else { "" };
        return (format!("{text}{more}"), theme.bold(role));
    }

    if !is_link(view, link) {
        return (String::new(), Style::default());
    }
    if dead_end(view, link).is_some() {
        return (format!("{} down", glyphs::DEAD), theme.fg(ColorRole::Dead));
    }

    let Some(rate) = view.link_traffic.get(link).map(LinkTraffic::bytes_per_s) else {
        return (UNKNOWN.to_owned(), theme.fg(ColorRole::Dim));
    };
    let role = if rate == 0 { ColorRole::Dim } else { ColorRole::Text };
    (format!("{}/s", format_bytes(rate)), theme.fg(role))
}

/// `✕ cut`, `≈ +120ms`: a link's fault without the link's name.
fn fault_label(fault: &ActiveFault) -> (String, ColorRole) {
    let (glyph, role) = fault_glyph(fault.kind.glyph());
    (format!("{glyph} {}", fault.label), role)
}

/// The ends of links: the brokers, the dedicated controllers, and the clients.
pub(super) fn link_endpoints(view: &ClusterView) -> Vec<BrokerId> {
    view.nodes().map(|card| card.id).chain([CLIENTS]).collect()
}

/// The selected link, its sender first.
pub(super) fn selected_endpoints(model: &Model) -> Option<(BrokerId, BrokerId)> {
    let ends = link_endpoints(&model.view);
    let has = |end: Option<BrokerId>| end.filter(|end| ends.contains(end));
    let [first, second, ..] = ends[..] else { return None };
    Some((has(model.faults.from).unwrap_or(first), has(model.faults.to).unwrap_or(second)))
}

/// `broker 3`, `controller 101` or `clients`.
pub(super) fn endpoint_name(view: &ClusterView, end: BrokerId) -> String {
    if end == CLIENTS { "clients".to_owned() } else { view.node_name(end).to_string() }
}

/// Whether two ends can exchange messages. A dedicated controller has no port for clients.
pub(super) fn is_link(view: &ClusterView, link: Link) -> bool {
    match link {
        (from, to) if from == to => false,
        (CLIENTS, node) | (node, CLIENTS) => !view.node_name(node).is_dedicated_controller,
        _ => true,
    }
}

/// The first end of a link that is down.
pub(super) fn dead_end(view: &ClusterView, (from, to): Link) -> Option<BrokerId> {
    [from, to].into_iter().find(|end| is_down(view, *end))
}

/// The symbol and role of a kind of fault.
pub(super) fn fault_glyph(kind: FaultGlyphKind) -> (&'static str, ColorRole) {
    match kind {
        FaultGlyphKind::Down
        | FaultGlyphKind::Cut
        | FaultGlyphKind::Disk
        | FaultGlyphKind::Access => (glyphs::DEAD, ColorRole::Dead),
        FaultGlyphKind::Suspended => (glyphs::HALTED, ColorRole::Lag),
        FaultGlyphKind::Slow | FaultGlyphKind::Clock => (glyphs::SLOW, ColorRole::Lag),
        FaultGlyphKind::Loss => (glyphs::LOSSY, ColorRole::Lag),
    }
}

/// Whether an end is down.
pub(super) fn is_down(view: &ClusterView, end: BrokerId) -> bool {
    view.nodes().any(|card| card.id == end && card.state.is_dead())
}

/// Whether an end is suspended.
fn is_suspended(view: &ClusterView, end: BrokerId) -> bool {
    view.nodes().any(|card| card.id == end && card.state == BrokerState::Suspended)
}
