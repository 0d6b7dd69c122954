//! The events for what users and clients change: settings, the number of partitions, and records
//! that they delete. The engine has no events for the first two, and one event for both deleted
//! and expired records.
//!
//! Invariants: retention has no event. Secret values are hidden. What a start replays of the
//! metadata log is no change.

use super::super::Observer;
use super::event_ring::{Derivation, DerivedFrom, NewClusterEvent};
use super::metadata_text::{describe_config_owner, describe_config_value};
use crate::client_counters::RecordDeletion;
use kafkarium_base::format::{format_counted_noun, format_thousands};
use kafkarium_engine::controller::image::{MetadataDelta, MetadataImage};
use kafkarium_engine::controller::record::ConfigResource;
use kafkarium_view::{PartitionName, TimelineEventKind, is_internal};
use std::collections::{BTreeMap, BTreeSet};

/// The most changes of one kind in two states of the metadata that get an event each.
const CHANGES_MAX: usize = 100;
/// The most characters of a value.
const VALUE_CHARS_MAX: usize = 60;

/// A difference between two states of the metadata.
struct MetadataChange {
    text: String,
    topic: Option<String>,
    group: Option<String>,
}

/// The topics that have got more partitions.
fn added_partitions(
    before: &MetadataImage,
    after: &MetadataImage,
    delta: &MetadataDelta,
) -> Vec<MetadataChange> {
    let mut changes = Vec::new();
    for id in BTreeSet::from_iter(delta.partitions.iter().map(|partition| partition.topic)) {
        let (Some(old), Some(new)) = (before.topics.get(&id), after.topics.get(&id)) else {
            continue;
        };
        if new.partitions.len() > old.partitions.len() {
            let count = format_counted_noun(new.partitions.len(), "partition");
            let text = format!("topic {} has {count}, up from {}", new.name, old.partitions.len());
            changes.push(MetadataChange { text, topic: Some(new.name.clone()), group: None });
        }
    }
    changes
}

/// The settings of a resource that differ; `None` if none does, or if it is a new or deleted topic.
fn changed_settings(
    before: &MetadataImage,
    after: &MetadataImage,
    resource: &ConfigResource,
) -> Option<MetadataChange> {
    let (topic, group) = match resource {
        ConfigResource::Topic(name)
            if before.topic_ids.get(name)? != after.topic_ids.get(name)? =>
        {
            return None;
        }
        ConfigResource::Topic(name) => (Some(name.clone()), None),
        ConfigResource::Group(name) => (None, Some(name.clone())),
        _ => (None, None),
    };

    let none = BTreeMap::new();
    let [old, new] = [before, after].map(|image| image.configs.get(resource).unwrap_or(&none));
    let shown = |key, value: Option<&String>| match value {
        Some(value) => shorten(describe_config_value(resource, key, value)),
        None => "default".to_owned(),
    };

    let mut settings = Vec::new();
    for key in BTreeSet::from_iter(old.keys().chain(new.keys())) {
        let from = old.get(key);
        let to = new.get(key);
        if from != to {
            settings.push(format!("{key} {} → {}", shown(key, from), shown(key, to)));
        }
    }
    if settings.is_empty() {
        return None;
    }

    let text = format!("{}: {}", describe_config_owner(resource), settings.join(", "));
    Some(MetadataChange { text, topic, group })
}

fn shorten(value: &str) -> String {
    match value.char_indices().nth(VALUE_CHARS_MAX) {
        Some((end, _)) => format!("{}…", &value[..end]),
        None => value.to_owned(),
    }
}

impl Observer {
    /// Adds the events for the difference between the present metadata and a newer one.
    pub(in crate::observation) fn record_metadata_changes(
        &mut self,
        after: &MetadataImage,
        delta: &MetadataDelta,
    ) {
        if !self.timeline.derived.has_started() {
            return;
        }

        let before = self.metadata.image();
        let grown = added_partitions(before, after, delta);
        // The metadata of an attached cluster has only the settings that were requested so far, and
        // its host reports their changes.
        let mut settings = Vec::new();
        if !self.host.is_attached() {
            settings.extend(
                delta.configs.iter().filter_map(|one| changed_settings(before, after, one)),
            );
        }

        self.add_metadata_changes(TimelineEventKind::TopicChanged, grown, "have more partitions");
        self.add_metadata_changes(
            TimelineEventKind::ConfigChanged,
            settings,
            "have other settings",
        );
    }

    /// `what` ends the sentence about the changes beyond the limit.
    fn add_metadata_changes(
        &mut self,
        kind: TimelineEventKind,
        mut changes: Vec<MetadataChange>,
        what: &str,
    ) {
        if changes.len() > CHANGES_MAX {
            let text = format!("{} others {what} too", changes.len() - CHANGES_MAX + 1);
            changes.truncate(CHANGES_MAX - 1);
            changes.push(MetadataChange { text, topic: None, group: None });
        }

        let at_ms = self.timeline.now_ms();
        let since_ms = self.timeline.derived.unobserved_since_ms(at_ms);
        let events = self.timeline.events_mut();
        for MetadataChange { text, topic, group } in changes {
            let new = NewClusterEvent::of_observer(events, at_ms, kind, text);
            events.add_derived(
                &new,
                Derivation { from: DerivedFrom::Metadata, since_ms, topic, group },
            );
        }
    }

    /// Adds the events for records that a client has deleted.
    pub fn record_deletions(&mut self, deletions: Vec<RecordDeletion>) {
        let events = self.timeline.events_mut();
        for RecordDeletion { partition, topic, log_start, at } in deletions {
            // Kafka Streams deletes what it has read of its repartition topics, in place of a
            // retention.
            if log_start <= 0 || is_internal(&topic) || topic.ends_with("-repartition") {
                continue;
            }

            let name = PartitionName::new(&topic, partition.partition);
            let text = format!(
                "{name}: the records before offset {} were deleted",
                format_thousands(log_start)
            );
            let kind = TimelineEventKind::RecordsDeleted;
            let new = NewClusterEvent {
                partition: Some((partition, name)),
                ..NewClusterEvent::of_observer(events, at.as_millis(), kind, text)
            };
            let from = DerivedFrom::Deletion { topic };
            events.add_derived(&new, Derivation { from, since_ms: None, topic: None, group: None });
        }
    }
}
