//! The positions of the panels of the Faults screen. Drawing and clicks share them.

use crate::layout::{ScreenLayout, WidthBreakpoint};
use kafkarium_view::ClusterView;
use ratatui::layout::Rect;

/// The rows that the panel of a link needs, with its title and a blank row.
const LINK_ROWS: u16 = 8;

/// The title of the matrix and the headings of its columns.
const MATRIX_HEADING_ROWS: u16 = 2;

/// The rows of a broker's actions, with their title and a blank row.
const BROKER_ROWS: u16 = 10;

/// The areas of the panels.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct FaultsLayout {
    /// The matrix, with its title.
    pub links: Rect,
    /// The selected link; without rows if there is no room.
    pub link: Rect,
    /// The actions on the broker.
    pub broker: Rect,
    /// The list of active faults.
    pub active: Rect,
    /// Whether the broker and the faults are beside the links.
    pub is_wide: bool,
}

impl FaultsLayout {
    /// Places the panes in one column on a narrow terminal, and otherwise in two.
    pub(super) fn new(frame: ScreenLayout, view: &ClusterView) -> FaultsLayout {
        // The clients are an end of links too.
        let ends = u16::try_from(view.nodes().count()).unwrap_or(u16::MAX).saturating_add(1);
        if frame.width < WidthBreakpoint::Medium {
            FaultsLayout::one_column(frame.body, ends)
        } else {
            FaultsLayout::two_columns(frame.body, ends)
        }
    }

    /// From top to bottom: a matrix of `ends` rows, the link, the broker and the active faults.
    fn one_column(body: Rect, ends: u16) -> FaultsLayout {
        let rows_max = body.height.saturating_sub(9).max(MATRIX_HEADING_ROWS + 2);
        let links = Rect { height: (MATRIX_HEADING_ROWS + ends).min(rows_max), ..body };
        let link = Rect {
            y: links.bottom(),
            height: 2.min(body.bottom().saturating_sub(links.bottom())),
            ..body
        };

        let rest = body.bottom().saturating_sub(link.bottom());
        let broker = Rect { y: link.bottom(), height: rest.min((rest / 2).clamp(3, 5)), ..body };
        let active = Rect { y: broker.bottom(), height: rest - broker.height, ..body };
        FaultsLayout { links, link, broker, active, is_wide: false }
    }

    /// The matrix and the link at the left, the broker and the active faults at the right.
    fn two_columns(body: Rect, ends: u16) -> FaultsLayout {
        let right = (body.width / 3).clamp(40, 54);
        let left = Rect { width: body.width - right - 1, ..body };
        let side = Rect { x: left.right() + 1, width: right, ..body };

        // A blank row follows the matrix if there is room.
        let rows_max = body.height.saturating_sub(LINK_ROWS).max(6).min(body.height);
        let links = Rect { height: (MATRIX_HEADING_ROWS + ends + 1).min(rows_max), ..left };
        let link = Rect { y: links.bottom(), height: body.height - links.height, ..left };

        let upper = (BROKER_ROWS + u16::from(body.height > BROKER_ROWS + 10))
            .min((body.height * 2 / 3).max(body.height.saturating_sub(8)));
        let broker = Rect { height: upper, ..side };
        let active = Rect { y: broker.bottom(), height: side.height - upper, ..side };
        FaultsLayout { links, link, broker, active, is_wide: true }
    }
}
