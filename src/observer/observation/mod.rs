//! Turns snapshots and events of brokers, and the actions of the host, into what the console draws.
//!
//! A host owns one [`Observer`] and feeds it: the time ([`Observer::set_time`]) a few dozen times per second, a snapshot of each broker
//! ([`Observer::apply_snapshot`]) a few times per second, every event ([`Observer::apply_event`]), and its own actions ([`Observer::set_broker_state`],
//! [`Observer::record_host_event`], [`Observer::set_faults`]). It gets a [`ClusterView`] from [`Observer::view`], and also effects of commands, completions,
//! conditions, and the brokers that an argument such as `leader of orders-0` means.
//!
//! Invariants: snapshots determine what is shown; events add times and reasons. The cost of a view depends on its window, not on the size of the
//! cluster. A dead broker keeps its last state, marked as old. Memory is bounded by ring buffers.
//!
//! Not here: threads and clocks (the host passes the time), and drawing (`tui`).

pub mod active_faults;
mod attached;
mod brokers;
mod clients;
mod diagnosis;
mod events;
mod explain;
mod forecast;
mod health;
mod impact;
mod metadata;
mod partitions;
mod queries;
mod recording;
mod report;
mod rule_checks;
mod shared_map;
mod snapshots;
#[cfg(test)]
mod tests;

pub use crate::pipelines::client_traffic;
pub use clients::{groups, shares};
pub use kafkarium_view::ClusterTime;
use kafkarium_view::cluster_api::FailoverCounts;
pub use recording::{file, recorder};

use brokers::{broker, disk_loss, quorum};
use clients::coordinators;
use events::{describe, event_ring, metadata_text};
use partitions::{detail, partition, topics};

pub use attached::{AttachedGroupLag, coordinator_pseudo_partition};
pub use broker::DiskUsage;
pub use diagnosis::ClusterDiagnosisReport;
pub use impact::NetworkLinkReport;

use crate::client_errors::ClientErrorLog;
use crate::meter::TimeSeriesRing;
use crate::rules::ObservedInvariantCheckers;
use broker::ObservedBroker;
use client_traffic::ObservedClientTraffic;
use coordinators::CoordinatorSnapshots;
use event_ring::{EventDetail, EventRing, NewClusterEvent};
use impact::ObservedLink;
use kafkarium_base::config::ClusterConfig;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::observe::{BrokerSnapshotScope, CausalEventId};
use kafkarium_faults::Link;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_view::ledger::LedgerReport;
use kafkarium_view::{
    ActiveFault, BrokerState, ClusterView, HealthSummary, HostCapabilities, LedgerView, ObservedInvariantViolation,
    PartitionHealthCounts, PartitionSeverity, TimelineEventKind, ViewChangeLevel, ViewRequest, WallClockHistory,
};
use partition::{BrokerAvailability, LivenessByBroker, ObservedPartition};
use partitions::{ObservedPartitions, PartitionSeverityChange};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The topic that stores groups.
const GROUPS_TOPIC: &str = "__consumer_offsets";
/// The interval between samples of the strips, in milliseconds.
const STRIP_EVERY_MS: u64 = 250;
/// How many of them are kept: an hour.
const STRIP_LENGTH: usize = 14_400;
/// Up to this many partitions, every snapshot has all of them.
const FULL_SNAPSHOT_MAX: usize = 600;
/// With more partitions, every snapshot has at most this many that need attention.
const ATTENTION_MAX: usize = 200;
/// How far an event can be ahead of the metadata, in milliseconds. A decision that is not committed by then came from a controller
/// that had already been replaced.
const UNCOMMITTED_MAX_MS: u64 = 1_000;
/// With more partitions, every snapshot also has this many others, in turn.
const ROUND_ROBIN_PARTITIONS: usize = 1_000;

/// The fixed data of an observer.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ObservedClusterInfo {
    /// `local`, or the name of the attached cluster.
    pub name: String,
    /// `HOST:PORT,…` for clients.
    pub bootstrap_servers: String,
    /// What the host can do.
    pub can: HostCapabilities,
    /// What is lost when the user quits, as a sentence.
    pub quit_loses: Option<String>,
    /// The offset of the user's time zone from UTC, in seconds.
    pub utc_offset_s: i32,
    /// The configuration that all brokers share.
    pub cluster: ClusterConfig,
    /// The brokers and their ports for clients.
    pub brokers: Vec<(BrokerId, u16)>,
}

/// An event of the host: an action of it, or something that happened to it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HostEventDescription {
    pub kind: TimelineEventKind,
    /// One line: `link 1 ⇄ 3 cut`.
    pub text: String,
    pub broker: Option<BrokerId>,
    pub cause: Option<CausalEventId>,
    /// It has a duration, as the event of a fault does.
    pub is_ongoing: bool,
}

/// The data that groups need from partitions and coordinators.
struct GroupObservationInputs<'a> {
    partitions: &'a ObservedPartitions,
    liveness: &'a LivenessByBroker,
    offsets_reported_at: Option<&'a BTreeMap<Arc<str>, u64>>,
    coordinated: &'a CoordinatorSnapshots,
}

impl groups::ObservedGroupLookups for GroupObservationInputs<'_> {
    fn high_watermark(&self, topic: &str, partition: i32) -> Option<i64> {
        self.partitions.by_name(topic, partition)?.high_watermark
    }

    fn log_start(&self, topic: &str, partition: i32) -> Option<i64> {
        let partition = self.partitions.by_name(topic, partition)?;
        Some(partition.replica_report(partition.state.leader?)?.log_start)
    }

    fn coordinator(&self, partition: i32) -> Option<BrokerId> {
        if let Some(broker) = attached::pseudo_partition_broker(partition) {
            return matches!(self.liveness.get(&broker), Some(BrokerAvailability::Up { .. })).then_some(broker);
        }
        self.partitions.by_name(GROUPS_TOPIC, partition)?.reachable_leader(self.liveness)
    }

    fn offsets_reported_ms(&self, group: &str) -> Option<u64> {
        self.offsets_reported_at.map(|reported| reported.get(group).copied().unwrap_or(0))
    }

    fn share_partition_lags(&self, group: &str) -> Vec<shares::SharePartitionLag> {
        shares::share_partition_lags(self.coordinated, self.partitions, self.liveness, group)
    }
}

/// Builds the observed state of a cluster from the brokers' snapshots and events and the host's actions, and produces
/// the console's views. A clone continues independently.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Observer {
    #[serde(with = "crate::once")]
    setup: Arc<ObservedClusterInfo>,
    /// It observes an attached cluster: no bytes, no rules, no exact times.
    #[serde(rename = "is_outside")]
    is_attached: bool,
    #[serde(rename = "moment")]
    time: ClusterTime,
    #[serde(default, with = "crate::once")]
    wall_clock: Arc<WallClockHistory>,
    brokers: BTreeMap<BrokerId, ObservedBroker>,
    #[serde(rename = "lives")]
    liveness: LivenessByBroker,
    #[serde(with = "crate::once")]
    image: Arc<MetadataImage>,
    image_from: Option<BrokerId>,
    partitions: ObservedPartitions,
    coordinated: CoordinatorSnapshots,
    #[serde(rename = "facts")]
    events: EventRing,
    stalls: TimeSeriesRing<u32>,
    bytes_in: TimeSeriesRing<u64>,
    #[serde(with = "recording::stored_faults")]
    faults: Vec<ActiveFault>,
    #[serde(skip)]
    fault_events: Vec<active_faults::OngoingFaultEvent>,
    links: BTreeMap<Link, ObservedLink>,
    ledger: Option<LedgerReport>,
    /// The losses of all producers, if the host has checked them. Only `lost` of its counts is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    audit: Option<LedgerReport>,
    notice: Option<String>,
    /// The URL of the HTTP interface.
    #[serde(rename = "http")]
    http_url: Option<String>,
    /// The folder with the settings for secured clients.
    #[serde(skip)]
    settings: Option<PathBuf>,
    unknown_since_ms: Option<u64>,
    #[serde(skip)]
    rules: ObservedInvariantCheckers,
    /// The first violation of a rule that was seen, and its event.
    broken: Option<(CausalEventId, ObservedInvariantViolation)>,
    controller: Option<BrokerId>,
    no_controller_since_ms: Option<u64>,
    /// The event that there is no controller, while there is none.
    controller_lost: Option<CausalEventId>,
    /// Partitions with an event that is newer than the metadata, and since when.
    #[serde(skip)]
    ahead: BTreeMap<PartitionId, u64>,
    #[serde(skip)]
    deleted_topics: Vec<String>,
    groups: groups::ObservedGroups,
    /// The clients that write and read.
    #[serde(default)]
    flows: ObservedClientTraffic,
    #[serde(default)]
    client_errors: ClientErrorLog,
    quorum: quorum::ObservedQuorumHistory,
    xray: detail::PartitionDetailTracker,
    disk_losses: disk_loss::ObservedDiskRecordLosses,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    unclean_elections: BTreeMap<PartitionId, health::ObservedUncleanElection>,
    #[serde(skip)]
    failovers: FailoverCounts,
    /// An attached cluster has reported that it has no client quota.
    #[serde(default)]
    is_without_quotas: bool,
    /// The brokers of an attached cluster whose host refuses connections, which proves that the link to it works.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    refusing_brokers: Vec<BrokerId>,
    /// The disks and links whose measurements are not normal.
    #[serde(default)]
    io: diagnosis::BrokerIoAnomalyDetector,
    /// Rises with every change of a state on the screen.
    revision: u64,
    /// Rises with every change of a number.
    progress: u64,
    shown: (u64, u64),
    #[serde(skip)]
    last_request: ViewRequest,
    /// When the offsets of groups were reported, in milliseconds; `None` if every snapshot has them.
    #[serde(skip)]
    offsets_reported_at: Option<BTreeMap<Arc<str>, u64>>,
    /// Where the next snapshot of each broker continues with the partitions that are not in view.
    #[serde(skip)]
    partition_cursors: BTreeMap<BrokerId, usize>,
    /// How many snapshots of each broker were made since the last one with all groups.
    #[serde(skip)]
    rounds: BTreeMap<BrokerId, usize>,
}

impl Observer {
    /// An observer that knows only which brokers there are.
    pub fn new(setup: ObservedClusterInfo) -> Observer {
        let brokers: BTreeMap<BrokerId, ObservedBroker> =
            setup.brokers.iter().map(|(id, port)| (*id, ObservedBroker::new(*id, *port, 0))).collect();
        let liveness = brokers.iter().map(|(id, broker)| (*id, broker.availability())).collect();
        Observer {
            setup: Arc::new(setup),
            is_attached: false,
            time: ClusterTime::default(),
            wall_clock: Arc::default(),
            brokers,
            liveness,
            image: Arc::default(),
            image_from: None,
            partitions: ObservedPartitions::default(),
            coordinated: CoordinatorSnapshots::default(),
            events: EventRing::default(),
            stalls: TimeSeriesRing::new(STRIP_EVERY_MS, STRIP_LENGTH),
            bytes_in: TimeSeriesRing::new(STRIP_EVERY_MS, STRIP_LENGTH),
            faults: Vec::new(),
            fault_events: Vec::new(),
            links: BTreeMap::new(),
            ledger: None,
            audit: None,
            notice: None,
            http_url: None,
            settings: None,
            unknown_since_ms: None,
            rules: ObservedInvariantCheckers::default(),
            broken: None,
            controller: None,
            no_controller_since_ms: Some(0),
            controller_lost: None,
            ahead: BTreeMap::new(),
            deleted_topics: Vec::new(),
            groups: groups::ObservedGroups::default(),
            client_errors: ClientErrorLog::default(),
            flows: ObservedClientTraffic::default(),
            quorum: quorum::ObservedQuorumHistory::default(),
            xray: detail::PartitionDetailTracker::default(),
            disk_losses: disk_loss::ObservedDiskRecordLosses::default(),
            io: diagnosis::BrokerIoAnomalyDetector::default(),
            unclean_elections: BTreeMap::new(),
            failovers: FailoverCounts::default(),
            is_without_quotas: false,
            refusing_brokers: Vec::new(),
            revision: 0,
            progress: 0,
            shown: (u64::MAX, u64::MAX),
            last_request: ViewRequest::default(),
            offsets_reported_at: None,
            partition_cursors: BTreeMap::new(),
            rounds: BTreeMap::new(),
        }
    }

    /// Sets the time of all data that is passed in from now on. Called before each round of snapshots.
    pub fn set_time(&mut self, moment: ClusterTime) {
        if std::mem::discriminant(&moment.clock) != std::mem::discriminant(&self.time.clock) {
            self.revision += 1;
        }
        self.time = moment;
        let totals = self.partitions.health_counts();
        let at_ms = moment.at_ms;
        self.stalls.push(at_ms, totals.no_leader + totals.stalled);
        let bytes_in = self.brokers.values().map(|broker| broker.byte_rates().0).sum();
        self.bytes_in.push(at_ms, if self.is_attached { totals.records_in_per_s } else { bytes_in });
        for broker in self.brokers.values_mut() {
            let records = self.is_attached.then(|| self.partitions.broker_partition_counts(broker.id).records_per_s);
            broker.sample_rates(at_ms, records);
        }
        self.partitions.topics_mut().sample_rates(at_ms);
    }

    /// The same for a cluster whose time can stop or be slow while the wall clock runs.
    pub fn set_real_time(&mut self, moment: ClusterTime) {
        if self.wall_clock.has_changed(moment) {
            Arc::make_mut(&mut self.wall_clock).record_change(moment, self.time.at_ms);
        }
        self.set_time(moment);
    }

    /// Converts cluster time to milliseconds since 1970 UTC.
    fn to_wall_ms(&self, at_ms: u64) -> i64 {
        self.wall_clock.to_wall_ms((self.time.at_ms, self.time.wall_ms), at_ms)
    }

    /// The time that was set last.
    pub fn time(&self) -> ClusterTime {
        self.time
    }

    /// Adds a broker. It is down until its host reports otherwise.
    pub fn add_broker(&mut self, broker: BrokerId, port: u16) {
        self.brokers.entry(broker).or_insert_with(|| ObservedBroker::new(broker, port, self.time.at_ms));
        self.apply_liveness_to_partitions();
    }

    /// Removes a broker permanently.
    pub fn remove_broker(&mut self, broker: BrokerId) {
        self.io.forget_broker(broker);
        if let Some(entry) = self.brokers.remove(&broker).and_then(|broker| broker.state_event) {
            self.events.end_for_event(entry, self.time.at_ms);
        }
        self.apply_liveness_to_partitions();
    }

    /// Sets the addresses for clients.
    pub fn set_bootstrap_servers(&mut self, servers: String) {
        Arc::make_mut(&mut self.setup).bootstrap_servers = servers;
        self.revision += 1;
    }

    /// Sets the URL of the HTTP interface.
    pub fn set_http_url(&mut self, url: &str) {
        self.http_url = Some(url.to_owned());
        self.revision += 1;
    }

    /// Sets the folder with the settings for secured clients.
    pub fn set_settings_dir(&mut self, folder: &Path) {
        self.settings = Some(folder.to_owned());
        self.revision += 1;
    }

    /// The URL of the HTTP interface.
    pub fn http_url(&self) -> Option<&str> {
        self.http_url.as_deref()
    }

    /// Sets a notice about this machine that the user must know: `machine stalled 1.2 s`.
    pub fn set_machine_notice(&mut self, notice: Option<String>) {
        if self.notice != notice {
            self.notice = notice;
            self.revision += 1;
        }
    }

    /// Sets the size of a broker's store.
    pub fn set_disk_usage(&mut self, broker: BrokerId, disk: DiskUsage) {
        if let Some(broker) = self.brokers.get_mut(&broker) {
            let was_full = broker.disk.replace(disk).is_some_and(|known| known.is_full);
            self.revision += u64::from(was_full != disk.is_full);
        }
    }

    /// Sets the newest report of the ledger.
    pub fn set_ledger_report(&mut self, mut report: Option<LedgerReport>) {
        if let Some(report) = &mut report {
            // A recording needs only the sum.
            report.counts.unavailable = self.count_unavailable(&std::mem::take(&mut report.readable_in));
        }
        if report != self.ledger {
            self.update_ledgers(|observer| observer.ledger = report);
        }
    }

    /// Sets the losses of all producers, which include those of the ledger.
    pub fn set_audit_report(&mut self, report: Option<LedgerReport>) {
        if report != self.audit {
            self.update_ledgers(|observer| observer.audit = report);
        }
    }

    fn update_ledgers(&mut self, update: impl FnOnce(&mut Observer)) {
        let lost = |observer: &Observer| observer.loss_report().map_or(0, |report| report.counts.lost);
        let before = lost(self);
        update(self);
        if lost(self) > before {
            self.on_records_lost(self.loss_report().cloned().as_ref());
        }
        self.progress += 1;
    }

    /// The report with the most lost records. Either one may be the newer.
    fn loss_report(&self) -> Option<&LedgerReport> {
        self.audit.iter().chain(&self.ledger).max_by_key(|report| report.counts.lost)
    }

    /// The host changed the state of a broker's process, or the process ended by itself. The returned id is the cause in the broker's
    /// steps and messages that follow.
    pub fn set_broker_state(
        &mut self,
        id: BrokerId,
        state: BrokerState,
        cause: Option<CausalEventId>,
    ) -> CausalEventId {
        let at_ms = self.time.at_ms;
        let event = self.events.allocate_host_event_id();
        let Some(broker) =
            self.brokers.get_mut(&id).filter(|broker| broker.host_state != state || broker.state_event.is_none())
        else {
            // It is not new, or the broker is not known. Other events can still name this one as their cause.
            self.events.link_cause(event, cause);
            return event;
        };
        let before = broker.state_event;
        let name = broker.name();
        let line = match (&broker.host_state, &state) {
            (BrokerState::Suspended, BrokerState::Running) => {
                Some((TimelineEventKind::Resumed, format!("{name} resumed")))
            }
            _ => describe::describe_process_state(name, &state),
        };
        // Without another cause, the end of a start, stop or suspension is caused by its beginning.
        let follows = matches!(state, BrokerState::Running | BrokerState::Stopped);
        let cause = cause.or(before.filter(|_| follows));
        broker.set_process_state(at_ms, state.clone(), line.is_some().then_some(event));
        self.io.forget_broker(id);
        if state.is_dead() {
            self.quorum.end_term(id, at_ms);
        }
        match line {
            Some((kind, text)) => {
                if let Some(before) = before {
                    self.events.end_for_event(before, at_ms);
                }
                let is_ongoing = state.is_dead() || matches!(state, BrokerState::Suspended | BrokerState::Starting);
                let entry = self.events.add_or_merge(NewClusterEvent {
                    event,
                    cause,
                    at_ms,
                    kind,
                    text,
                    broker: Some(id),
                    partition: None,
                    is_ongoing,
                });
                self.events.set_detail(entry, EventDetail::of_process_state(&state));
            }
            // The process is up, but the start lasts until the controller unfences the broker.
            None => self.events.link_cause(event, cause),
        }
        self.refresh_brokers();
        event
    }

    /// Adds an event of the host. The returned id is the cause of what follows.
    pub fn record_host_event(&mut self, note: HostEventDescription) -> CausalEventId {
        let event = self.events.allocate_host_event_id();
        let HostEventDescription { kind, text, broker, cause, is_ongoing } = note;
        let at_ms = self.time.at_ms;
        self.events.add_or_merge(NewClusterEvent {
            event,
            cause,
            at_ms,
            kind,
            text,
            broker,
            partition: None,
            is_ongoing,
        });
        event
    }

    /// What the next snapshot of a broker should contain: everything if that is little; else the partitions in view, those that need
    /// attention, and some of the others in turn.
    pub fn next_snapshot_scope(&mut self, broker: BrokerId) -> BrokerSnapshotScope {
        let log_range = self.refresh_detail_range();
        let groups = self.next_snapshot_groups(broker);
        if self.is_small_cluster() {
            return BrokerSnapshotScope { partitions: None, log_range, groups };
        }
        let ids = self.partitions.ids();
        let cursor = self.partition_cursors.entry(broker).or_default();
        let from = *cursor % ids.len();
        *cursor = from + ROUND_ROBIN_PARTITIONS;
        let rotating = ids.iter().copied().cycle().skip(from).take(ROUND_ROBIN_PARTITIONS.min(ids.len()));
        let window = self.partitions.ids_in_window(&self.last_request);
        let mut partitions: Vec<PartitionId> = window
            .chain(self.partitions.unhealthy().take(ATTENTION_MAX))
            .chain(rotating)
            .chain(log_range.map(|range| range.partition))
            .collect();
        partitions.sort();
        partitions.dedup();
        BrokerSnapshotScope { partitions: Some(partitions), log_range, groups }
    }

    /// Whether every snapshot has all partitions.
    fn is_small_cluster(&self) -> bool {
        self.partitions.len() <= FULL_SNAPSHOT_MAX
    }

    /// All groups if they are few. Otherwise those in view, and from time to time all: the more there are, the less often, so that the cost stays the same.
    fn next_snapshot_groups(&mut self, broker: BrokerId) -> Option<Vec<Arc<str>>> {
        let every = (self.groups.len() + self.coordinated.transactional_id_count()).div_ceil(FULL_SNAPSHOT_MAX).max(1);
        let round = self.rounds.entry(broker).or_default();
        *round = (*round + 1) % every;
        if *round == 0 {
            return None;
        }
        let in_view =
            self.last_request.groups.as_ref().map(|request| self.groups.view(request, &self.group_data_source()));
        let names = in_view.into_iter().flat_map(|view| {
            let detail = view.detail.map(|detail| detail.name);
            view.rows.into_iter().map(|row| row.name).chain(detail)
        });
        let mut names: Vec<_> = names.collect();
        names.sort();
        names.dedup();
        Some(names)
    }

    fn group_data_source(&self) -> GroupObservationInputs<'_> {
        let Observer { partitions, liveness, offsets_reported_at, coordinated, .. } = self;
        GroupObservationInputs { offsets_reported_at: offsets_reported_at.as_ref(), partitions, liveness, coordinated }
    }

    /// Sets when the offsets of the groups in the next snapshot were reported, in milliseconds, if that was before it.
    pub fn set_offsets_reported_at(&mut self, reported: BTreeMap<Arc<str>, u64>) {
        self.offsets_reported_at = Some(reported);
    }

    /// Changes a partition, and updates what depends on it.
    fn update_partition<T>(
        &mut self,
        id: PartitionId,
        change: impl FnOnce(&mut ObservedPartition) -> Option<T>,
    ) -> Option<T> {
        let (changed, transition) = self.partitions.update(id, self.time.at_ms, &self.liveness, change)?;
        if transition.from != transition.to {
            self.on_severity_change(id, transition);
        }
        Some(changed)
    }

    fn on_severity_change(&mut self, id: PartitionId, transition: PartitionSeverityChange) {
        self.revision += 1;
        let at_ms = self.time.at_ms;
        if transition.from == PartitionSeverity::Stalled {
            self.events.end_for_partition(TimelineEventKind::HighWatermarkStalled, id, at_ms);
        }
        let Some(partition) = self.partitions.get(id) else { return };
        if transition.to == PartitionSeverity::Stalled {
            let waits_for = partition.blocking_broker(transition.to, &self.liveness);
            let fault = waits_for.and_then(|broker| self.events.ongoing_outage_of(broker)).map(|entry| entry.event);
            let text = match waits_for {
                Some(broker) if partition.state.leader == Some(broker) => {
                    format!("{}'s high watermark waits for the disk of its leader {broker}", partition.name)
                }
                Some(broker) => format!("{}'s high watermark waits for {broker}", partition.name),
                None => format!("{}'s high watermark does not advance", partition.name),
            };
            let new = NewClusterEvent {
                event: self.events.allocate_host_event_id(),
                cause: fault.or(partition.isr_change.map(|reported| reported.event)),
                at_ms: partition.severity_since_ms,
                kind: TimelineEventKind::HighWatermarkStalled,
                text,
                broker: waits_for,
                partition: Some((id, partition.name.clone())),
                is_ongoing: true,
            };
            self.events.add_or_merge(new);
        }
    }

    /// Updates the brokers' states, the controller and what depends on them.
    fn refresh_brokers(&mut self) {
        let at_ms = self.time.at_ms;
        let image = Arc::clone(&self.image);
        let mut is_changed = false;
        for broker in self.brokers.values_mut() {
            if broker.update_state(at_ms, &image) {
                is_changed = true;
                if broker.state == BrokerState::Running
                    && let Some(start) = broker.state_event
                {
                    self.events.end_for_event(start, at_ms);
                }
            }
            if broker.is_back
                && broker.state == BrokerState::Running
                && self.partitions.broker_partition_counts(broker.id).lagging == 0
                && broker.snapshot_at_ms > broker.since_ms
            {
                broker.is_back = false;
                is_changed = true;
            }
        }
        if is_changed {
            self.revision += 1;
            self.apply_liveness_to_partitions();
        }
        self.update_controller();
        self.revert_uncommitted_elections();
    }

    /// Takes back elections that were reported and never committed.
    fn revert_uncommitted_elections(&mut self) {
        let at_ms = self.time.at_ms;
        for (id, since_ms) in self.ahead.clone() {
            let committed = self.image.topics.get(&id.topic).and_then(|topic| topic.partitions.get(&id.partition));
            let reported = self.partitions.get(id).map(|partition| partition.state.leader_epoch);
            match (committed.cloned(), reported) {
                // Nodes that have ended since their last report may know a new topic.
                (None, _) if self.controller.is_none() || since_ms + UNCOMMITTED_MAX_MS > at_ms => continue,
                (Some(committed), Some(reported)) if reported > committed.leader_epoch => {
                    if since_ms + UNCOMMITTED_MAX_MS > at_ms {
                        continue;
                    }
                    if committed.leader.is_some() {
                        self.events.end_for_partition(TimelineEventKind::LeaderLost, id, at_ms);
                    }
                    self.update_partition(id, |partition| {
                        partition.revert_to_committed(committed);
                        Some(())
                    });
                    self.revision += 1;
                }
                _ => {}
            }
            self.ahead.remove(&id);
        }
    }

    /// Updates the partitions after a change of the brokers' states.
    fn apply_liveness_to_partitions(&mut self) {
        let liveness: LivenessByBroker = self.brokers.iter().map(|(id, broker)| (*id, broker.availability())).collect();
        if liveness == self.liveness {
            return;
        }
        let before = std::mem::replace(&mut self.liveness, liveness);
        let ids: Vec<BrokerId> = before.keys().chain(self.liveness.keys()).copied().collect();
        let changed: Vec<BrokerId> = ids.into_iter().filter(|id| before.get(id) != self.liveness.get(id)).collect();
        let hosted =
            |partition: &&ObservedPartition| partition.state.replicas.iter().any(|broker| changed.contains(broker));
        let ids: Vec<PartitionId> = self.partitions.iter().filter(hosted).map(|partition| partition.id).collect();
        for id in ids {
            self.update_partition(id, |_| Some(()));
        }
    }

    /// The topics that were deleted since the last call.
    pub fn take_deleted_topics(&mut self) -> Vec<String> {
        std::mem::take(&mut self.deleted_topics)
    }

    /// The metadata that the views show.
    pub fn metadata_image(&self) -> &Arc<MetadataImage> {
        &self.image
    }

    /// What has changed since the last view.
    pub fn change_since_last_view(&self) -> ViewChangeLevel {
        if self.shown.0 != self.revision + self.events.revision {
            ViewChangeLevel::State
        } else if self.shown.1 != self.progress {
            ViewChangeLevel::Progress
        } else {
            ViewChangeLevel::Nothing
        }
    }

    /// The cluster at the time that was set last, as far as it is requested.
    pub fn view(&mut self, request: &ViewRequest) -> ClusterView {
        self.shown = (self.revision + self.events.revision, self.progress);
        self.last_request = request.clone();
        let now_ms = self.time.at_ms;
        let brokers = self.broker_cards(request.spark_samples);
        let groups = request.groups.as_ref().map(|request| self.groups_view(request));
        let lagging = self.lagging_group_for(groups.as_ref());
        let timeline = self.timeline(request.end_ms.unwrap_or(now_ms), request);
        ClusterView {
            at_ms: now_ms,
            wall_ms: self.time.wall_ms,
            wall_clock: Arc::clone(&self.wall_clock),
            utc_offset_s: self.setup.utc_offset_s,
            clock: self.time.clock,
            host: self.cluster_info(),
            totals: PartitionHealthCounts {
                bytes_in_per_s: (!self.is_attached)
                    .then(|| brokers.iter().filter_map(|card| card.bytes_in_per_s).sum()),
                bytes_out_per_s: (!self.is_attached)
                    .then(|| brokers.iter().filter_map(|card| card.bytes_out_per_s).sum()),
                ..self.partitions.health_counts()
            },
            internal: self.partitions.internal_counts(),
            group_summaries: request.group_summaries.map(|count| self.group_summaries(count, lagging.as_ref())),
            rows: self.partitions.rows(request, &self.liveness),
            timeline,
            health: HealthSummary { lagging, ..self.health_summary() },
            explanation: request.explain.as_ref().and_then(|about| self.explain(about)),
            verdict: self.invariant_verdict(),
            ledger: self.ledger.as_ref().map(|report| LedgerView {
                lost: self.loss_report().unwrap_or(report).counts.lost,
                unknown_since_ms: self.unknown_since_ms.or(report.counts.unknown_since_ms),
                ..report.counts
            }),
            faults: self.faults.clone(),
            // The player of lessons and the recorder fill these in.
            lesson: None,
            recorded: None,
            groups,
            topics: (request.topics.as_ref())
                .map(|request| self.partitions.topics_mut().view(request, &self.image, &self.setup.cluster)),
            placement: request.placement.as_ref().map(|request| topics::preview_placement(request, &self.image)),
            wire: None,
            pipelines: request.pipelines.map(|samples| Box::new(self.pipeline_graph(samples))),
            quorum: request.quorum.then(|| Box::new(self.quorum_view())),
            partition: request.partition.as_ref().and_then(|name| self.partition_with_committed_offsets(name)),
            partition_detail: request.partition_detail.as_ref().and_then(|request| self.partition_detail_view(request)),
            scene: request.scene.as_ref().and_then(|name| self.scene_topic_view(name)),
            link_faults: request.faults.as_ref().map(|request| Box::new(self.faults_view(request))),
            brokers,
            controllers: self.controller_cards(),
        }
    }
}
