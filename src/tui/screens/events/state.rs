//! The state of the list of events.

use crate::list::ListState;
use crate::model::Model;
use crate::screen::Screen;

#[derive(Debug, Clone)]
pub struct EventListPage {
    /// By the ids of the events. Until the user moves, the newest one is selected.
    pub(super) list: ListState<u64>,
    /// The screen from which it was opened.
    pub(super) opened_from: Screen,
}

impl Model {
    /// The list of events, if it is on the screen.
    pub(crate) fn event_list_page(&self) -> Option<&EventListPage> {
        if self.screen == Screen::Cluster { self.cluster.event_list.as_ref() } else { None }
    }
}
