//! The state of the Wire screen.

use crate::list::ListState;

/// The state of the Wire screen: the selected message and field, and the filter.
#[derive(Debug, Clone, Default)]
pub struct WireScreen {
    /// The messages by their ids; without a selection the newest is shown.
    pub list: ListState<u64>,
    /// Heartbeats and empty fetches are shown too.
    pub shows_routine: bool,
    /// The fields of the message get the keys, not the list.
    pub is_detail_focused: bool,
    /// The fields of the message, by index.
    pub fields: ListState<()>,
}
