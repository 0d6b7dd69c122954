//! Headlines of the Wire screen: the messages in flight while time is paused, and the traffic of a
//! healthy cluster.
//!
//! Not here: problems of the cluster, which come first unless the user steps through messages.

use super::messages::{format_endpoint, in_flight_messages};
use crate::headline::sentence::{
    StatusHeadline, key_hint_span, new_headline, plain_span, strong_span,
};
use crate::numbers::{format_duration, pluralize};
use kafkarium_view::{ClusterView, NetworkMessageState, NetworkMessagesView, ViewTimeMode};

/// Time is paused, and the user steps through messages.
pub(crate) fn paused_headline(view: &ClusterView) -> Option<StatusHeadline> {
    let wire = view.wire.as_ref()?;
    if !view.host.can.step || matches!(view.clock, ViewTimeMode::Live { .. }) {
        return None;
    }

    let messages = in_flight_messages(wire);
    let many = pluralize(messages.len() as u64, "message");
    let Some(next) = messages.first() else {
        let long = "Time is paused, and no message shown is in flight. ";
        return Some(new_headline(
            "STEP",
            [
                vec![strong_span("Paused, nothing in flight. "), key_hint_span(". steps.")],
                vec![
                    strong_span("Time is paused, nothing is in flight. "),
                    key_hint_span(". steps to the next message."),
                ],
                vec![
                    strong_span(long),
                    key_hint_span(". steps to the arrival of the next message, Space runs."),
                ],
            ],
        ));
    };

    let what = if next.is_response { format!("{} answer", next.api) } else { next.api.to_owned() };
    let receiver = format_endpoint(view, &next.to);
    if next.state == NetworkMessageState::Held {
        return Some(new_headline(
            "STEP",
            [
                vec![strong_span(format!("Links hold {many}. ")), key_hint_span("x releases.")],
                vec![
                    strong_span(format!("Time is paused, and links hold {many}. ")),
                    key_hint_span("x releases them."),
                ],
                vec![
                    strong_span(format!("Time is paused, and links hold {many}. ")),
                    plain_span(format!("The first: {what} to {receiver}. ")),
                    key_hint_span("x releases it, H heals all."),
                ],
            ],
        ));
    }

    Some(new_headline(
        "STEP",
        [
            vec![
                strong_span(format!("{many} in flight. ")),
                key_hint_span(format!(". delivers {what}.")),
            ],
            vec![
                strong_span(format!("Time is paused with {many} in flight. ")),
                key_hint_span(". delivers the next: "),
                plain_span(format!("{what} to {receiver}.")),
            ],
            vec![
                strong_span(format!("Time is paused with {many} in flight. ")),
                key_hint_span(". delivers the next one: "),
                plain_span(format!("{} reaches {receiver}.", next.summary)),
            ],
        ],
    ))
}

/// Time runs, and nothing is wrong.
pub(crate) fn healthy_headline(view: &ClusterView) -> Option<StatusHeadline> {
    let wire = view.wire.as_ref()?;
    let first = wire.messages.first()?;
    let last = wire.messages.last()?;
    let many = pluralize(wire.messages.len() as u64, "message");
    let span = format_duration(last.sent_us.saturating_sub(first.sent_us) / 1_000);
    let losses = format_dropped_count(wire);
    let stops = if view.host.can.step { "b stops it at the next such message, " } else { "" };

    Some(new_headline(
        "MESSAGES",
        [
            vec![strong_span(format!("{many} in {span}, {losses}."))],
            vec![
                strong_span(format!("{many} in the last {span}, {losses}. ")),
                key_hint_span("Space stops them."),
            ],
            vec![
                strong_span(format!("{many} in the last {span}, {losses}. ")),
                key_hint_span(format!("Space stops time, {stops}/ filters.")),
            ],
        ],
    ))
}

fn format_dropped_count(wire: &NetworkMessagesView) -> String {
    let lost = wire
        .messages
        .iter()
        .filter(|message| matches!(message.state, NetworkMessageState::Dropped(..)))
        .count();
    let failed = wire.messages.iter().filter(|message| message.error.is_some()).count();
    match (lost, failed) {
        (0, 0) => "none lost, no error".to_owned(),
        (0, failed) => format!("none lost, {}", pluralize(failed as u64, "error")),
        (lost, 0) => format!("{lost} lost"),
        (lost, failed) => format!("{lost} lost, {}", pluralize(failed as u64, "error")),
    }
}
