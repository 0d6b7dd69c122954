//! A recorded state of an observer: its content, its size, and a view of it.
//!
//! Invariants: consecutive states share everything that has not changed. Events and sparklines are
//! not copied, but taken from the present up to the viewed time. A view of the past has everything
//! that a view of the present has, except what brokers return on demand (the details of a log):
//! that is known only for the partition that was selected.
//!
//! Not here: which states are kept, and for how long (`recorder`).

use super::super::Observer;
use super::super::active_faults::ObservedLink;
use super::super::snapshot_planner::SnapshotPlanner;
use kafkarium_engine::controller::image::{MetadataImage, TopicImage};
use kafkarium_view::{ClusterView, HostCapabilities, ViewRequest};
use std::sync::Arc;

/// The approximate sizes of an entry in a map of the metadata, and of a partition in a topic.
const ENTRY_BYTES: usize = 64;
const STATE_BYTES: usize = 240;
/// The minimum capacity of a small map.
const MAP_CAPACITY_MIN: usize = 11;

impl Observer {
    /// A copy without what the present lends (`Observer::view_past`), and without what only later
    /// reports need.
    pub fn clone_for_recording(&self) -> Observer {
        Observer {
            host: self.host.clone(),
            timeline: self.timeline.clone_for_recording(),
            brokers: self.brokers.clone_for_recording(),
            controller: self.controller.clone(),
            metadata: self.metadata.clone_for_recording(),
            partitions: self.partitions.clone_for_recording(),
            elections: self.elections.clone_for_recording(),
            log_details: self.log_details.clone(),
            coordinators: self.coordinators.clone_for_recording(),
            clients: self.clients.clone_for_recording(),
            coverage: self.coverage.clone(),
            faults: self.faults.clone_for_recording(),
            ledger: self.ledger.clone(),
            losses: self.losses.clone(),
            outages: self.outages.clone_for_recording(),
            rules: self.rules.clone_for_recording(),
            planner: SnapshotPlanner::default(),
            changes: self.changes,
        }
    }

    /// Adapts an observer from a file: the name and the capabilities of its host no longer apply.
    pub fn adapt_for_replay(&mut self, name: &str, can: HostCapabilities) {
        self.host.adapt_for_replay(name, can);
    }

    /// An empty observer of the same cluster, which the first recorded state is compared with.
    pub(crate) fn empty_clone(&self) -> Observer {
        Observer::empty(Arc::clone(self.host.setup()), false)
    }

    /// A view of a past state.
    pub(crate) fn view_past(&mut self, past: &mut Observer, request: &ViewRequest) -> ClusterView {
        // The present counts as shown although it is not: it is drawn when the user returns to it.
        self.changes.mark_shown(self.timeline.events().revision);
        past.timeline.mark_rewound(self.timeline.now_ms());

        self.timeline.swap_history(&mut past.timeline);
        let view = past.view(request);
        self.timeline.swap_history(&mut past.timeline);
        view
    }

    /// Its approximate size in memory, without the data that it shares with another. The sizes of
    /// strings and small maps are estimates.
    pub(crate) fn unshared_bytes(&self, other: &Observer) -> usize {
        let brokers: usize = self
            .brokers
            .iter()
            .map(|broker| broker.unshared_bytes(other.brokers.get(broker.id)))
            .sum();
        let links = self.faults.links().len().next_multiple_of(MAP_CAPACITY_MIN)
            * size_of::<ObservedLink>();
        let small_entries =
            (self.brokers.liveness().len() + self.faults.active().len() * 4) * ENTRY_BYTES;

        size_of::<Observer>()
            + brokers
            + links
            + small_entries
            + self.partitions.unshared_bytes(&other.partitions)
            + self.coordinators.unshared_bytes(&other.coordinators)
            + self.timeline.events().ongoing_unshared_bytes(other.timeline.events())
            + self.outages.unshared_bytes(&other.outages)
            + self.clients.unshared_bytes(&other.clients)
            + self.coverage.unshared_bytes(&other.coverage)
            + self.controller.history().unshared_bytes(other.controller.history())
            + self.log_details.unshared_bytes(&other.log_details)
            + image_unshared_bytes(self.metadata.image(), other.metadata.image())
    }
}

fn image_unshared_bytes(image: &Arc<MetadataImage>, other: &Arc<MetadataImage>) -> usize {
    if Arc::ptr_eq(image, other) {
        return 0;
    }

    let entries = image.topics.len()
        + image.topic_ids.len()
        + image.configs.len() * 4
        + image.brokers.len() * 8;

    let is_own = |(id, topic): &(&_, &Arc<TopicImage>)| {
        !other.topics.get(*id).is_some_and(|known| Arc::ptr_eq(known, topic))
    };
    let topics: usize = image
        .topics
        .iter()
        .filter(is_own)
        .map(|(_, topic)| topic.partitions.len() * STATE_BYTES)
        .sum();
    size_of::<MetadataImage>() + entries * ENTRY_BYTES + topics
}
