//! The state of the Wire screen.

use crate::list::{ListCursor, ListState};
use crate::model::Model;
use kafkarium_view::{NetworkMessageRow, NetworkMessagesView};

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
    pub fields: ListCursor,
}

/// The shown message: the selected one, else the host's choice, else the newest.
pub(super) fn selected_message<'a>(
    model: &Model,
    wire: &'a NetworkMessagesView,
) -> Option<&'a NetworkMessageRow> {
    let find = |id: u64| wire.messages.iter().find(|message| message.id == id);
    let detailed = || wire.detail.as_ref().and_then(|detail| find(detail.id));
    model.wire.list.selected.and_then(find).or_else(detailed).or(wire.messages.last())
}
