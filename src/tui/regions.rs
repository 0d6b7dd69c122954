//! What the mouse can hit: each part of the screen records its area while it is drawn, so that
//! clicks need no second layout.
//!
//! Invariant: a region covers those that were recorded before it.

use crate::input::KeyEvent;
use crate::list::spec::DrawnList;
use crate::list::state::ListOrder;
use kafkarium_view::BrokerId;
use ratatui::layout::{Position, Rect};
use std::fmt::Debug;

/// What a click on a region means.
#[derive(Debug, Clone)]
pub enum Target {
    /// A key for whatever has the focus.
    Key(KeyEvent),
    /// A key of the screen, by its name in the tables: a tab, or an entry of the help. It closes
    /// what is in the way.
    ScreenKey(&'static str),
    /// A key of the screen for a broker, which a click selects first.
    BrokerKey(BrokerId, &'static str),
    /// A whole list. Its rows, headings and scrollbar follow it.
    List(DrawnList),
    /// A list without a selection, which can only be sorted. Its headings follow it.
    Table(DrawnList),
    /// A row of a list, by its index.
    Row(usize),
    /// The heading of a column, with the order that it starts with.
    Heading(ListOrder),
    Scrollbar,
    /// Everything beside a dialog.
    Backdrop,
    /// A place in a dialog that does nothing.
    Dialog,
    Form(FormPart),
}

/// A part of a form that can be clicked. Fields are named by their index.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FormPart {
    Field(usize),
    /// A field, and the index of one of its options.
    Option(usize, usize),
    /// A value for the field with the focus.
    Suggestion(String),
}

/// The regions of one frame, in the order in which they were drawn.
#[derive(Debug, Clone, Default)]
pub struct Regions(pub Vec<(Rect, Target)>);

impl Regions {
    /// The regions that no dialog covers, the topmost first.
    pub fn reachable(&self) -> impl Iterator<Item = &(Rect, Target)> {
        let backdrop = self.0.iter().rposition(|(_, target)| matches!(target, Target::Backdrop));
        self.0[backdrop.unwrap_or(0)..].iter().rev()
    }

    pub(crate) fn target_at(&self, at: Position) -> Option<&Target> {
        self.reachable().find(|(area, _)| area.contains(at)).map(|(_, target)| target)
    }

    fn lists(&self) -> impl Iterator<Item = (Rect, &DrawnList)> {
        self.reachable().filter_map(|(area, target)| match target {
            Target::List(list) => Some((*area, list)),
            _ => None,
        })
    }

    pub(crate) fn list_at(&self, at: Position) -> Option<&DrawnList> {
        self.lists().find(|(area, _)| area.contains(at)).map(|(_, list)| list)
    }

    fn tables(&self) -> impl Iterator<Item = (Rect, &DrawnList)> {
        self.reachable().filter_map(|(area, target)| match target {
            Target::Table(table) => Some((*area, table)),
            _ => None,
        })
    }

    pub(crate) fn table_at(&self, at: Position) -> Option<&DrawnList> {
        self.tables().find(|(area, _)| area.contains(at)).map(|(_, table)| table)
    }

    /// The list that keys sort: the one with the focus, or else a table without a selection.
    pub(crate) fn list_to_sort(&self) -> Option<&DrawnList> {
        self.focused_list().or_else(|| self.tables().next().map(|(_, table)| table))
    }

    /// The list that gets the keys.
    pub fn focused_list(&self) -> Option<&DrawnList> {
        self.lists().map(|(_, list)| list).find(|list| list.is_focused)
    }
}
