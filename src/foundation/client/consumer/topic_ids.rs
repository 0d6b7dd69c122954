//! Which topic of a name a consumer reads, when a topic is deleted and created again.
//!
//! Topic ids have no order, so metadata with another id is either news, or the old state of a
//! broker that is cut off. The leaders decide: the consumer keeps an id that they serve, unless no
//! broker names it any more.
//!
//! Invariant: no id is refused for good. A consumer that returns to the previous topic continues
//! at the positions that it had there.

use super::{Consumer, ConsumerPartitionFetchState, ReadGap, StartOffset};
use crate::metadata::TopicPartition;
use kafka_protocol::messages::MetadataResponse;
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::error::ErrorCode;
use std::collections::BTreeMap;
use uuid::Uuid;

/// How long a doubtful id has to last, in milliseconds. Meanwhile the brokers are asked in turn.
const CONFIRMATION_MS: u64 = 2_000;

/// The ids of the topics that have had a name.
#[derive(Debug, Clone, Default)]
pub(super) struct TopicIds {
    current: Uuid,
    previous: Option<Uuid>,
    /// The next offsets in the previous topic, each with the leader epoch of the record before it.
    previous_positions: BTreeMap<TopicPartition, Option<(i64, i32)>>,
    /// Since when every Metadata response has had another id than the current one.
    contradicted_since_ms: Option<u64>,
    /// Since when fetches are refused, because their leader does not know the current id.
    refused_since_ms: Option<u64>,
}

impl Consumer {
    /// The id by which it fetches a topic, or nil. A fetch by name would return the records of a
    /// later topic from the old position. A driver restores the name of a single topic only.
    pub(super) fn fetch_topic_id(&self, topic: &str) -> Uuid {
        match self.topic_ids.get(topic) {
            Some(ids) if self.topics.len() == 1 => ids.current,
            _ => Uuid::nil(),
        }
    }

    /// Notes whether a leader knows the current id, by its result for a fetched partition.
    pub(super) fn note_topic_id_result(&mut self, now_ms: u64, topic: &str, error: ErrorCode) {
        let Some(ids) = self.topic_ids.get_mut(topic) else { return };
        match error {
            ErrorCode::None => ids.refused_since_ms = None,
            ErrorCode::UnknownTopicId
            | ErrorCode::InconsistentTopicId
            | ErrorCode::UnknownTopicOrPartition => {
                ids.refused_since_ms.get_or_insert(now_ms);
            }
            _ => {}
        }
    }

    /// Whether metadata has another id for a topic than the consumer, and may be old.
    pub(super) fn doubts_topic_ids(&mut self, now_ms: u64, response: &Response) -> bool {
        let Response::Metadata(metadata) = response else { return false };
        let has_lasted = |since_ms: u64| now_ms >= since_ms + CONFIRMATION_MS;

        let mut has_doubt = false;
        for topic in metadata.topics.iter().filter(|topic| !topic.topic_id.is_nil()) {
            let Some(name) = topic.name.as_ref().map(|name| name.as_str()) else { continue };
            let is_fetched_by_id = !self.fetch_topic_id(name).is_nil();
            let has_fenced_leader = self.has_unlisted_leader(name, metadata);
            let Some(ids) = self.topic_ids.get_mut(name) else { continue };
            if topic.topic_id == ids.current {
                ids.contradicted_since_ms = None;
                continue;
            }

            let is_refused = if ids.previous == Some(topic.topic_id) {
                // The leaders of a new topic may not know it yet.
                ids.refused_since_ms.is_some_and(has_lasted)
            } else {
                ids.refused_since_ms.is_some() || !is_fetched_by_id || has_fenced_leader
            };
            let is_undisputed = has_lasted(*ids.contradicted_since_ms.get_or_insert(now_ms));
            has_doubt |= !is_refused && !is_undisputed;
        }
        has_doubt
    }

    /// Whether metadata omits a leader of a topic. One that is cut off serves a deleted topic too.
    fn has_unlisted_leader(&self, topic: &str, metadata: &MetadataResponse) -> bool {
        let partitions = self.positions.keys().filter(|at| at.topic == topic);
        let mut leaders = partitions.filter_map(|at| self.metadata.leader(at));
        leaders.any(|leader| metadata.brokers.iter().all(|listed| listed.node_id.0 != leader.0))
    }

    /// Continues at the beginning of each topic whose id has changed, or where it has left it.
    pub(super) fn restart_recreated_topics(&mut self) {
        for topic in &self.topics {
            let Some(current) = self.metadata.topic_id(topic) else { continue };
            let new = TopicIds { current, ..TopicIds::default() };
            let ids = self.topic_ids.entry(topic.clone()).or_insert_with(|| new.clone());
            if ids.current == current {
                continue;
            }

            let mut left = BTreeMap::new();
            for (at, position) in self.positions.iter().filter(|(at, _)| at.topic == *topic) {
                left.insert(at.clone(), position.next.map(|next| (next, position.leader_epoch)));
            }
            self.positions.retain(|at, _| at.topic != *topic);

            let mut starts: BTreeMap<_, _> = left.keys().map(|at| (at.clone(), None)).collect();
            if ids.previous == Some(current) {
                starts.append(&mut ids.previous_positions);
            }
            *ids = TopicIds { previous: Some(ids.current), previous_positions: left, ..new };

            self.gaps.push(ReadGap::TopicRecreated(topic.clone()));
            self.searches.retain(|at, _| at.topic != *topic);
            self.ends.retain(|at, _| at.topic != *topic);
            self.begun.retain(|at| at.topic != *topic);
            self.assignment_count += 1;

            let existing = self.metadata.partitions(topic);
            for (at, start) in starts.into_iter().filter(|(at, _)| existing.contains(at)) {
                let mut position =
                    ConsumerPartitionFetchState::new(StartOffset::Earliest, self.assignment_count);
                if let Some((next, leader_epoch)) = start {
                    position.next = Some(next);
                    position.leader_epoch = leader_epoch;
                }
                self.positions.insert(at, position);
            }
        }
    }

    /// Moves the position in the previous topic back to a record that was fetched and dropped.
    pub(crate) fn rewind_previous_position(&mut self, partition: &TopicPartition, offset: i64) {
        let ids = self.topic_ids.get_mut(&partition.topic);
        if let Some(Some(position)) = ids.and_then(|ids| ids.previous_positions.get_mut(partition))
            && offset < position.0
        {
            *position = (offset, -1);
        }
    }

    /// A partition that is revoked or assigned anew does not return to its earlier position.
    pub(super) fn forget_previous_position(&mut self, partition: &TopicPartition) {
        if let Some(ids) = self.topic_ids.get_mut(&partition.topic) {
            ids.previous_positions.remove(partition);
        }
    }
}
