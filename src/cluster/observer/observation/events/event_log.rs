//! The events of the ring as rows for queries: one row for each event, also if the timeline
//! combines them.

use super::super::timeline::ObservedTimeline;
use serde_json::{Value, json};

impl ObservedTimeline {
    /// The events that are kept, oldest first, as objects with `timestamp` in milliseconds since
    /// 1970 UTC, `kind`, `topic`, `partition`, `broker`, `consumer_group` and `text`.
    pub(crate) fn event_log_json(&self) -> Vec<Value> {
        let mut events: Vec<_> = self.events().single_events().collect();
        // Events of the host arrive at once, and those of brokers a little later.
        events.sort_by_key(|event| (event.at_ms, event.arrival));

        let rows = events.into_iter().map(|event| {
            let of_partition = event.partition.as_ref().map(|name| &*name.topic);
            json!({
                "timestamp": self.to_wall_ms(event.at_ms),
                "kind": event.kind.name(),
                "topic": event.topic.as_deref().or(of_partition),
                "partition": event.partition.as_ref().map(|name| name.partition),
                "broker": event.broker.map(|broker| broker.0),
                "consumer_group": event.group,
                "text": event.text(),
            })
        });
        rows.collect()
    }
}
