//! The matrix of links: the broker of the row sends to the broker of the column.
//!
//! Invariants: the selected link is visible. A cell names its fault in text, not only by colour.

use crate::glyphs;
use crate::model::Model;
use crate::numbers::format_duration;
use crate::pen::{Pen, truncate_middle, width};
use crate::theme::{ColorRole, ThemeBackgroundRole};
use kafkarium_faults::CLIENTS;
use kafkarium_view::{ActiveFault, BrokerId, BrokerState, ClusterView, FaultGlyphKind};
use ratatui::layout::Rect;

/// The narrowest and the widest column of the matrix.
const COLUMN_CELLS_MIN: u16 = 8;
const COLUMN_CELLS_MAX: u16 = 14;
/// How wide the names of the senders are.
const NAME_CELLS: u16 = 11;

/// The position of each link.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct LinkMatrixLayout {
    area: Rect,
    from: Vec<BrokerId>,
    to: Vec<BrokerId>,
    /// The width and the height of a link's cell, with its gap.
    step: u16,
    rows: u16,
    more: HiddenEnds,
}

/// The sides of the matrix on which further ends do not fit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct HiddenEnds {
    left: bool,
    right: bool,
    above: bool,
    below: bool,
}

impl LinkMatrixLayout {
    /// Fits as many senders and receivers as possible into an area, including the selected ones.
    pub(super) fn new(model: &Model, view: &ClusterView, area: Rect) -> LinkMatrixLayout {
        let ends = link_endpoints(view);
        let chosen = selected_endpoints(model);
        let count = ends.len();
        let index = |end: BrokerId| ends.iter().position(|other| *other == end).unwrap_or(0);

        let available = area.width.saturating_sub(NAME_CELLS);
        let fit = usize::from((available / COLUMN_CELLS_MIN).max(1)).min(count.max(1));
        let step = (available / u16::try_from(fit).unwrap_or(1).max(1)).clamp(2, COLUMN_CELLS_MAX);
        let left = chosen.map_or(0, |(_, to)| (index(to) + 1).saturating_sub(fit));

        let height = area.height.saturating_sub(1);
        let rows = (height / u16::try_from(count).unwrap_or(u16::MAX).max(1)).clamp(1, 3);
        let shown = usize::from(height / rows);
        let above = chosen.map_or(0, |(from, _)| (index(from) + 1).saturating_sub(shown));

        LinkMatrixLayout {
            area,
            from: ends.iter().skip(above).take(shown).copied().collect(),
            to: ends.iter().skip(left).take(fit).copied().collect(),
            step,
            rows,
            more: HiddenEnds {
                left: left > 0,
                right: left + fit < count,
                above: above > 0,
                below: above + shown < count,
            },
        }
    }

    /// The cell of a link, by row and column.
    fn cell_area(&self, row: usize, column: usize) -> Rect {
        let step = |index: usize, cells: u16| {
            u16::try_from(index).unwrap_or(u16::MAX).saturating_mul(cells)
        };
        Rect {
            x: self.area.x + NAME_CELLS + step(column, self.step),
            y: self.area.y + 1 + step(row, self.rows),
            width: self.step - 1,
            height: self.rows.min(2),
        }
    }

    /// The link at a cell of the terminal.
    pub(super) fn link_at(&self, x: u16, y: u16) -> Option<(BrokerId, BrokerId)> {
        let column = x.checked_sub(self.area.x + NAME_CELLS)? / self.step;
        let row = y.checked_sub(self.area.y + 1)? / self.rows;
        Some((*self.from.get(usize::from(row))?, *self.to.get(usize::from(column))?))
    }
}

/// Draws a row for each sender and a column for each receiver, and marks where more are hidden.
pub(super) fn draw_link_matrix(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, area: Rect) {
    if area.height < 2 {
        return;
    }

    let theme = pen.theme;
    let grid = LinkMatrixLayout::new(model, view, area);
    let chosen = selected_endpoints(model);
    let HiddenEnds { left, right, above, below } = grid.more;
    let corner = if left { "FROM  ‹ TO" } else { "FROM  TO ▸" };
    pen.draw_text(area.x, area.y, NAME_CELLS, corner, theme.fg(ColorRole::Faint));

    let style = |end: BrokerId| {
        if is_down(view, end) {
            theme.fg(ColorRole::Dead)
        } else if is_suspended(view, end) {
            theme.fg(ColorRole::Lag)
        } else {
            theme.bold(ColorRole::Text)
        }
    };
    for (column, to) in grid.to.iter().enumerate() {
        let cell = grid.cell_area(0, column);
        pen.draw_text(cell.x, area.y, cell.width, &endpoint_name(*to, grid.step > 10), style(*to));
    }
    if right {
        pen.draw_text(area.right().saturating_sub(1), area.y, 1, "›", theme.fg(ColorRole::Faint));
    }

    for (row, from) in grid.from.iter().enumerate() {
        let y = grid.cell_area(row, 0).y;
        pen.draw_text(area.x, y, NAME_CELLS, &endpoint_name(*from, true), style(*from));
        let is_edge = (row == 0 && above) || (row + 1 == grid.from.len() && below);
        if is_edge {
            pen.draw_text(area.x + NAME_CELLS - 2, y, 1, "…", theme.fg(ColorRole::Faint));
        }

        for (column, to) in grid.to.iter().enumerate() {
            let cell = grid.cell_area(row, column);
            if chosen == Some((*from, *to)) {
                pen.set_background(
                    Rect { x: cell.x - 1, width: cell.width + 1, ..cell },
                    ThemeBackgroundRole::Raised,
                );
                for y in cell.y..cell.bottom() {
                    pen.draw_text(cell.x - 1, y, 1, glyphs::SELECTED, theme.fg(ColorRole::Focus));
                }
            }
            draw_link_cell(pen, view, (*from, *to), cell);
        }
    }
}

/// One cell: the fault of the link from `link.0` to `link.1`, and in a second row another fault or
/// the time.
fn draw_link_cell(pen: &mut Pen<'_>, view: &ClusterView, link: (BrokerId, BrokerId), cell: Rect) {
    let theme = pen.theme;
    if link.0 == link.1 {
        pen.draw_text(cell.x, cell.y, cell.width, "╲", theme.fg(ColorRole::Faint));
        return;
    }

    let mut faults = view.faults.iter().filter(|fault| fault.links.contains(&link));
    let Some(first) = faults.next() else {
        let is_dead = is_down(view, link.0) || is_down(view, link.1);
        let (text, role) = if is_dead {
            (glyphs::DEAD, ColorRole::DeadLow)
        } else {
            (glyphs::MISSING, ColorRole::Dim)
        };
        pen.draw_text(cell.x, cell.y, cell.width, text, theme.fg(role));
        return;
    };

    let (text, role) = fault_label(first);
    // A narrow cell has no room for the space.
    let text = if width(&text) > cell.width { text.replacen(' ', "", 1) } else { text };
    pen.draw_text(
        cell.x,
        cell.y,
        cell.width,
        &truncate_middle(&text, cell.width),
        theme.bold(role),
    );

    if cell.height > 1 {
        let ago = format_duration(view.at_ms.saturating_sub(first.since_ms));
        let second = faults.next().map(|fault| fault_label(fault).0).unwrap_or(ago);
        pen.draw_text(
            cell.x,
            cell.y + 1,
            cell.width,
            &truncate_middle(&second, cell.width),
            theme.fg(ColorRole::Dim),
        );
    } else if faults.next().is_some() && width(&text) + 1 < cell.width {
        pen.draw_text(cell.x + cell.width - 1, cell.y, 1, "+", theme.bold(role));
    }
}

/// `✕ cut`, `≈ +120ms`: a link's fault without the link's name.
fn fault_label(fault: &ActiveFault) -> (String, ColorRole) {
    let (glyph, role) = fault_glyph(fault.kind.glyph());
    (format!("{glyph} {}", fault.label), role)
}

/// The ends of links: the brokers in order, then the clients.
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

/// `3`, `clients`: an end of a link as the matrix names it.
pub(super) fn endpoint_name(end: BrokerId, is_long: bool) -> String {
    match (end == CLIENTS, is_long) {
        (true, _) => "clients".to_owned(),
        (false, true) => format!("broker {end}"),
        (false, false) => end.to_string(),
    }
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
pub(super) fn is_suspended(view: &ClusterView, end: BrokerId) -> bool {
    view.nodes().any(|card| card.id == end && card.state == BrokerState::Suspended)
}
