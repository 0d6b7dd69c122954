//! What keys and the mouse know of a list: its connection to the model, and how it was drawn.

use super::{ListCursor, ListOrder};
use crate::model::Model;
use crate::msg::Cmd;
use ratatui::layout::Rect;

/// Connects a list to the model.
#[derive(Debug)]
pub(crate) struct ListSpec {
    /// Its scroll position, filter and order; `None` if it has none, or is closed.
    pub cursor: fn(&mut Model) -> Option<&mut ListCursor>,
    /// Gives the list the focus, and selects the item at an index.
    pub select: fn(&mut Model, usize) -> Vec<Cmd>,
}

impl ListSpec {
    /// Connects a table whose cursor has only an order.
    pub(crate) const fn without_selection(
        cursor: fn(&mut Model) -> Option<&mut ListCursor>,
    ) -> ListSpec {
        ListSpec { cursor, select: |_, _| Vec::new() }
    }
}

/// A list as it was drawn, for keys and the mouse.
#[derive(Debug, Clone)]
pub struct DrawnList {
    pub(super) spec: &'static ListSpec,
    pub is_focused: bool,
    /// The area of its rows.
    pub rows: Rect,
    /// The index of the first visible row.
    pub first: usize,
    pub selected: usize,
    pub total: usize,
    /// The order that each sortable column starts with, from left to right.
    pub(super) orders: Vec<ListOrder>,
}
