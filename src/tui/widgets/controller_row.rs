//! The dedicated controllers in one row: `controllers  ★ 101 active  ● 102 standby  ✕ 103 dead`.

use super::{fault_summary, mark};
use crate::glyphs;
use crate::pen::{Pen, width};
use crate::theme::ColorRole;
use kafkarium_view::{BrokerCard, BrokerId, BrokerState, ClusterView, QuorumRoleView};
use ratatui::layout::Rect;

const LABEL: &str = " controllers ";
const CELL_WIDTH_MAX: u16 = 21;

/// The place and the text of one controller.
pub(crate) struct ControllerCell {
    pub id: BrokerId,
    pub area: Rect,
    pub text: String,
    pub role: ColorRole,
}

/// The glyph, the words and the colour of a controller's state. Faults get a text of at most
/// `cells` cells.
fn describe(
    view: &ClusterView,
    card: &BrokerCard,
    cells: u16,
) -> (&'static str, String, ColorRole) {
    let state = mark::broker_indicator(card);
    let (glyph, word, role) = match card.quorum {
        _ if card.state != BrokerState::Running => {
            return (state.glyph, state.label.to_owned(), state.role);
        }
        QuorumRoleView::Controller => (glyphs::CONTROLLER, "active", ColorRole::Lead),
        QuorumRoleView::Candidate => (glyphs::STARTING, "candidate", ColorRole::Lag),
        QuorumRoleView::Voter => (glyphs::ALIVE, "standby", ColorRole::Dim),
        QuorumRoleView::Observer => (glyphs::ALIVE, "observer", ColorRole::Lag),
    };
    if view.lesson.is_some() && fault_summary::is_far_end_of_cut(view, card) {
        return (glyph, word.to_owned(), role);
    }
    let (words, role) =
        fault_summary::in_one_line(view, card, cells).unwrap_or_else(|| (word.to_owned(), role));
    (glyph, words, role)
}

/// Cells of equal width, so that a change of state moves nothing. A narrow cell has no word.
pub(crate) fn cells(
    row: Rect,
    view: &ClusterView,
    selected: Option<BrokerId>,
) -> impl Iterator<Item = ControllerCell> {
    let cell_width = (row.width / (view.controllers.len() as u16).max(1)).min(CELL_WIDTH_MAX);
    (0..).zip(&view.controllers).map(move |(index, card)| {
        let id = card.id;
        let (glyph, word, role) =
            describe(view, card, cell_width.saturating_sub(width(&id.to_string()) + 4));
        let name =
            if selected == Some(id) { format!("{glyph}[{id}]") } else { format!("{glyph} {id} ") };
        let text = if width(&name) + width(&word) < cell_width {
            name + &word
        } else {
            name.trim_end().to_owned()
        };
        ControllerCell {
            id,
            area: Rect { x: row.x + index * cell_width, width: cell_width, ..row },
            text,
            role,
        }
    })
}

fn after_label(row: Rect) -> Rect {
    let label = (width(LABEL) + 1).min(row.width);
    Rect { x: row.x + label, width: row.width - label, ..row }
}

/// Draws nothing in a cluster without dedicated controllers.
pub(crate) fn draw(pen: &mut Pen<'_>, row: Rect, view: &ClusterView, selected: Option<BrokerId>) {
    if row.is_empty() || view.controllers.is_empty() {
        return;
    }
    let theme = pen.theme;
    pen.draw_text(row.x, row.y, row.width, LABEL, theme.fg(ColorRole::Dim));
    for cell in cells(after_label(row), view, selected) {
        let style = if selected == Some(cell.id) {
            theme.bold(ColorRole::Focus)
        } else {
            theme.fg(cell.role)
        };
        pen.draw_text(cell.area.x, row.y, cell.area.width, &cell.text, style);
    }
}

/// The controller that [`draw`] has in a column.
pub(crate) fn controller_at(row: Rect, view: &ClusterView, x: u16) -> Option<BrokerId> {
    cells(after_label(row), view, None)
        .find(|cell| cell.area.contains((x, row.y).into()))
        .map(|cell| cell.id)
}
