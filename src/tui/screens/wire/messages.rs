//! What the headline and the panes of the Wire screen share: the names of a message's ends, and the
//! order of the messages in flight.

use kafkarium_view::{
    CapturedMessageEndpoint, ClusterView, NetworkMessageRow, NetworkMessageState,
    NetworkMessagesView,
};

/// `orders-app`, `broker 2` or `controller 101`.
pub(super) fn format_endpoint(view: &ClusterView, end: &CapturedMessageEndpoint) -> String {
    match end {
        CapturedMessageEndpoint::Client(name) => name.to_string(),
        CapturedMessageEndpoint::Broker(id) => view.node_name(*id).to_string(),
    }
}

/// The sender and the receiver: `orders-app → broker 2`.
pub(super) fn format_route(view: &ClusterView, message: &NetworkMessageRow) -> String {
    format!("{} → {}", format_endpoint(view, &message.from), format_endpoint(view, &message.to))
}

/// The messages in flight, in the order of arrival; those that a link holds come last.
pub(super) fn in_flight_messages(wire: &NetworkMessagesView) -> Vec<&NetworkMessageRow> {
    let mut messages: Vec<&NetworkMessageRow> =
        wire.messages.iter().filter(|message| message.state.is_in_flight()).collect();
    let arrives = |message: &NetworkMessageRow| match message.state {
        NetworkMessageState::InFlight(Some(at_us)) => at_us,
        _ => u64::MAX,
    };
    messages.sort_by_key(|message| (arrives(message), message.id));
    messages
}
