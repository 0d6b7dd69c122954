//! A recorded state of an observer: its content, its size, and a view of it.
//!
//! Invariants: consecutive states share everything that has not changed. Events and sparklines are not copied, but
//! taken from the present up to the viewed time. A view of the past has everything that a view of the present has,
//! except what brokers return on demand (the details of a log): that is known only for the partition that was selected.
//!
//! Not here: which states are kept, and for how long (`recorder`).

use super::super::groups::ObservedGroups;
use super::super::{ClusterTime, Observer, STRIP_EVERY_MS};
use crate::meter::TimeSeriesRing;
use crate::rules::ObservedInvariantCheckers;
use kafkarium_engine::controller::image::{MetadataImage, TopicImage};
use kafkarium_view::{
    AttachedClusterStatus, ClusterHostView, ClusterView, HostCapabilities, Timeline, ViewRequest, ViewTimeMode,
};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The approximate sizes of an entry in a map of the metadata, and of a partition in a topic.
const ENTRY_BYTES: usize = 64;
const STATE_BYTES: usize = 240;
/// The minimum capacity of a small map.
const MAP_CAPACITY_MIN: usize = 11;

impl Observer {
    /// A copy without what the present lends (`Observer::view_past`), and without what only later reports need.
    pub fn clone_for_recording(&self) -> Observer {
        Observer {
            setup: Arc::clone(&self.setup),
            is_attached: self.is_attached,
            time: self.time,
            wall_clock: Arc::clone(&self.wall_clock),
            brokers: self.brokers.clone(),
            liveness: self.liveness.clone(),
            image: Arc::clone(&self.image),
            image_from: self.image_from,
            partitions: self.partitions.clone_for_recording(),
            coordinated: self.coordinated.clone(),
            events: self.events.clone_ongoing(),
            stalls: TimeSeriesRing::new(STRIP_EVERY_MS, 1),
            bytes_in: TimeSeriesRing::new(STRIP_EVERY_MS, 1),
            faults: self.faults.clone(),
            fault_events: Vec::new(),
            links: self.links.clone(),
            ledger: self.ledger.clone(),
            audit: self.audit.clone(),
            notice: self.notice.clone(),
            http_url: self.http_url.clone(),
            settings: self.settings.clone(),
            unknown_since_ms: self.unknown_since_ms,
            // Rules are not checked there.
            rules: ObservedInvariantCheckers::default(),
            broken: self.broken.clone(),
            controller: self.controller,
            no_controller_since_ms: self.no_controller_since_ms,
            controller_lost: self.controller_lost,
            ahead: BTreeMap::new(),
            deleted_topics: Vec::new(),
            groups: self.groups.clone_for_recording(),
            flows: self.flows.clone(),
            client_errors: self.client_errors.clone(),
            quorum: self.quorum.clone(),
            xray: self.xray.clone(),
            disk_losses: self.disk_losses.clone(),
            unclean_elections: self.unclean_elections.clone(),
            failovers: self.failovers,
            is_without_quotas: self.is_without_quotas,
            refusing_brokers: self.refusing_brokers.clone(),
            io: self.io.clone_for_recording(),
            revision: self.revision,
            progress: self.progress,
            shown: self.shown,
            last_request: ViewRequest::default(),
            offsets_reported_at: None,
            partition_cursors: BTreeMap::new(),
            rounds: BTreeMap::new(),
        }
    }

    /// Adapts an observer from a file: the name and the capabilities of its host no longer apply.
    pub fn adapt_for_replay(&mut self, name: &str, can: HostCapabilities) {
        let setup = Arc::make_mut(&mut self.setup);
        setup.name = name.to_owned();
        setup.can = can;
        setup.quit_loses = None;
        self.notice = None;
        self.http_url = None;
    }

    pub fn cluster_info(&self) -> ClusterHostView {
        ClusterHostView {
            name: self.setup.name.clone(),
            bootstrap_servers: self.setup.bootstrap_servers.clone(),
            http: self.http_url.clone(),
            settings: self.settings.clone(),
            can: self.setup.can,
            notice: self.notice.clone(),
            quit_loses: self.setup.quit_loses.clone(),
            world: None,
            // The host of an attached cluster adds the details.
            attached: self.is_attached.then(AttachedClusterStatus::default),
        }
    }

    /// An empty observer of the same cluster, which the first recorded state is compared with.
    pub(crate) fn empty_clone(&self) -> Observer {
        let setup = Arc::unwrap_or_clone(Arc::clone(&self.setup));
        let blank = Observer::new(setup);
        Observer { groups: ObservedGroups::default(), ..blank }
    }

    /// The events in the requested window before a time.
    pub(crate) fn timeline(&self, end_ms: u64, request: &ViewRequest) -> Timeline {
        let most = |samples: &[u32]| samples.iter().copied().max().unwrap_or(0);
        let mean = |samples: &[u64]| samples.iter().sum::<u64>() / (samples.len() as u64).max(1);
        let window_ms = request.window_ms;
        let columns = request.strip_samples;
        Timeline {
            end_ms,
            stalls: self.stalls.downsample_until(end_ms, window_ms, columns, most),
            bytes_in: self.bytes_in.downsample_until(end_ms, window_ms, columns, mean),
            ..self.events.timeline(end_ms, window_ms)
        }
    }

    /// A view of a past state.
    pub(crate) fn view_past(&mut self, past: &mut Observer, request: &ViewRequest) -> ClusterView {
        // The present counts as shown although it is not: it is drawn when the user returns to it.
        self.shown = (self.revision + self.events.revision, self.progress);
        let behind_ms = self.time.at_ms.saturating_sub(past.time.at_ms);
        past.time = ClusterTime { clock: ViewTimeMode::Rewound { behind_ms }, ..past.time };
        self.swap_event_history(past);
        let view = past.view(request);
        self.swap_event_history(past);
        view
    }

    fn swap_event_history(&mut self, past: &mut Observer) {
        self.events.swap_history(&mut past.events);
        std::mem::swap(&mut self.wall_clock, &mut past.wall_clock);
        std::mem::swap(&mut self.stalls, &mut past.stalls);
        std::mem::swap(&mut self.bytes_in, &mut past.bytes_in);
    }

    /// Its approximate size in memory, without the data that it shares with another. The sizes of strings and small maps are estimates.
    pub(crate) fn unshared_bytes(&self, other: &Observer) -> usize {
        let brokers: usize =
            self.brokers.values().map(|broker| broker.unshared_bytes(other.brokers.get(&broker.id))).sum();
        let brokers = brokers
            + (self.brokers.len().next_multiple_of(MAP_CAPACITY_MIN) - self.brokers.len())
                * size_of::<super::super::ObservedBroker>();
        let links =
            self.links.len().next_multiple_of(MAP_CAPACITY_MIN) * size_of::<super::super::impact::ObservedLink>();
        let small = (self.liveness.len() + self.faults.len() * 4) * ENTRY_BYTES + links;
        size_of::<Observer>()
            + brokers
            + small
            + self.partitions.unshared_bytes(&other.partitions)
            + self.coordinated.unshared_bytes(&other.coordinated)
            + self.events.ongoing_unshared_bytes(&other.events)
            + self.groups.unshared_bytes(&other.groups)
            + self.flows.unshared_bytes(&other.flows)
            + self.client_errors.unshared_bytes(&other.client_errors)
            + self.quorum.unshared_bytes(&other.quorum)
            + self.xray.unshared_bytes(&other.xray)
            + image_unshared_bytes(&self.image, &other.image)
    }
}

fn image_unshared_bytes(image: &Arc<MetadataImage>, other: &Arc<MetadataImage>) -> usize {
    if Arc::ptr_eq(image, other) {
        return 0;
    }
    let entries = image.topics.len() + image.topic_ids.len() + image.configs.len() * 4 + image.brokers.len() * 8;
    let is_own =
        |(id, topic): &(&_, &Arc<TopicImage>)| !other.topics.get(*id).is_some_and(|known| Arc::ptr_eq(known, topic));
    let topics: usize = image.topics.iter().filter(is_own).map(|(_, topic)| topic.partitions.len() * STATE_BYTES).sum();
    size_of::<MetadataImage>() + entries * ENTRY_BYTES + topics
}
