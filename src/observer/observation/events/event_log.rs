//! Every single event with its topic, partition or group, for queries by these. The timeline combines similar events.
//!
//! Invariant: at most [`CAPACITY`] are kept; the oldest are dropped first.
//!
//! Not here: causes and durations (`event_ring`).

use super::super::Observer;
use crate::event_buffer::RecentEventBuffer;
use crate::view::{PartitionName, TimelineEventKind as TimelineKind, to_wall_ms};
use kafkarium_engine::observe::{EventKind, GroupCoordinatorEvent};
use kafkarium_protocol::ids::BrokerId;
use serde_json::{Value, json};

/// How many events are kept.
const CAPACITY: usize = 10_000;

#[derive(Debug, Clone)]
struct ObservedEventLogEntry {
    at_ms: u64,
    kind: TimelineKind,
    text: String,
    broker: Option<BrokerId>,
    partition: Option<PartitionName>,
    /// The topic, if it is about all partitions.
    topic: Option<String>,
    group: Option<String>,
}

/// The latest events, one entry each, with their topic, partition or group.
#[derive(Debug, Clone, Default)]
pub(crate) struct ObservedEventLog(RecentEventBuffer<ObservedEventLogEntry, CAPACITY>);

impl ObservedEventLog {
    pub(super) fn add(
        &mut self,
        at_ms: u64,
        kind: TimelineKind,
        text: String,
        broker: Option<BrokerId>,
        partition: Option<PartitionName>,
    ) {
        self.0.push(ObservedEventLogEntry { at_ms, kind, text, broker, partition, topic: None, group: None });
    }

    /// Adds the topic or group of this event to the last entry, which was made from it.
    pub(crate) fn set_last_topic_or_group(&mut self, event: &EventKind) {
        let Some(last) = self.0.newest_mut() else { return };
        match event {
            EventKind::TopicCreated { topic, .. } | EventKind::TopicDeleted { topic } => {
                last.topic = Some(topic.clone());
            }
            EventKind::Group(
                GroupCoordinatorEvent::Rebalancing { group, .. } | GroupCoordinatorEvent::Stable { group, .. },
            ) => {
                last.group = Some(group.clone());
            }
            _ => {}
        }
    }
}

impl Observer {
    /// The events that are kept, oldest first, as objects with `timestamp` in milliseconds since 1970 UTC, `kind`, `topic`, `partition`, `broker`,
    /// `consumer_group` and `text`.
    pub fn event_log_json(&self) -> Vec<Value> {
        let now = (self.time.at_ms, self.time.wall_ms);
        let mut entries: Vec<&ObservedEventLogEntry> = self.events.log.0.iter().collect();
        // Events of the host arrive at once, and those of brokers a little later.
        entries.sort_by_key(|entry| entry.at_ms);
        let row = |entry: &&ObservedEventLogEntry| {
            let of_partition = entry.partition.as_ref().map(|name| &*name.topic);
            json!({
                "timestamp": to_wall_ms(now, entry.at_ms),
                "kind": entry.kind.name(),
                "topic": entry.topic.as_deref().or(of_partition),
                "partition": entry.partition.as_ref().map(|name| name.partition),
                "broker": entry.broker.map(|broker| broker.0),
                "consumer_group": entry.group,
                "text": entry.text,
            })
        };
        entries.iter().map(row).collect()
    }
}
