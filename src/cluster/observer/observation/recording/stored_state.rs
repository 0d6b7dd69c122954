//! The fields of one state in the file of a recording, and their conversion from and to the parts
//! of an [`Observer`].
//!
//! Invariants: the names of these fields never change, whichever part has their values. Writing
//! borrows the values, and an `Arc` keeps its address, by which `crate::once` recognises it.

use super::super::active_faults::{ObservedFaults, ObservedLink};
use super::super::brokers::controller::ObservedController;
use super::super::brokers::quorum::ObservedQuorumHistory;
use super::super::brokers::{ObservedBrokers, ObservedNodes};
use super::super::changes::{ChangeCounts, ChangeTracker};
use super::super::clients::ObservedClients;
use super::super::coordinators::ObservedCoordinators;
use super::super::coverage::Coverage;
use super::super::detail::PartitionDetailTracker;
use super::super::disk_loss::ObservedDiskRecordLosses;
use super::super::event_ring::EventRing;
use super::super::groups::ObservedGroups;
use super::super::host_info::HostInfo;
use super::super::ledger::ObservedLedger;
use super::super::losses::{Loss, ObservedLosses};
use super::super::metadata::ObservedMetadata;
use super::super::outages::{ObservedOutages, OngoingOutages, PastOutages};
use super::super::partition::LivenessByBroker;
use super::super::partitions::ObservedPartitions;
use super::super::partitions::elections::{ObservedElections, ObservedUncleanElection};
use super::super::rule_checks::RuleChecks;
use super::super::snapshot_planner::SnapshotPlanner;
use super::super::timeline::ObservedTimeline;
use super::super::{ObservedClusterInfo, Observer};
use crate::chart_history::ChartHistory;
use crate::client_errors::ClientErrorLog;
use crate::meter::TimeSeriesRing;
use crate::observation::clients::coordinator_snapshots::CoordinatorSnapshots;
use crate::observation::io_anomalies::BrokerIoAnomalyDetector;
use crate::pipelines::client_traffic::ObservedClientTraffic;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::observe::CausalEventId;
use kafkarium_faults::{ActiveFault, Link};
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_view::accounts::LoadAccounts;
use kafkarium_view::ledger::LedgerReport;
use kafkarium_view::{ClusterTime, ObservedInvariantViolation, WallClockHistory};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A state as it is stored. A new field needs `#[serde(default)]`.
#[derive(Serialize, Deserialize)]
struct StoredState<'a> {
    #[serde(with = "crate::once")]
    setup: Arc<ObservedClusterInfo>,
    #[serde(rename = "is_outside")]
    is_attached: bool,
    #[serde(rename = "moment")]
    time: ClusterTime,
    #[serde(default, with = "crate::once")]
    wall_clock: Arc<WallClockHistory>,
    brokers: Cow<'a, ObservedNodes>,
    #[serde(rename = "lives")]
    liveness: Cow<'a, LivenessByBroker>,
    #[serde(with = "crate::once")]
    image: Arc<MetadataImage>,
    image_from: Option<BrokerId>,
    partitions: Cow<'a, ObservedPartitions>,
    coordinated: Cow<'a, CoordinatorSnapshots>,
    #[serde(rename = "facts")]
    events: Cow<'a, EventRing>,
    stalls: Cow<'a, TimeSeriesRing<u32>>,
    bytes_in: Cow<'a, TimeSeriesRing<u64>>,
    #[serde(default, skip_serializing_if = "ChartHistory::is_empty")]
    charts: Cow<'a, ChartHistory>,
    #[serde(with = "super::stored_faults")]
    faults: Cow<'a, [ActiveFault]>,
    links: Cow<'a, BTreeMap<Link, ObservedLink>>,
    ledger: Option<Cow<'a, LedgerReport>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    audit: Option<Cow<'a, LedgerReport>>,
    #[serde(default, skip_serializing_if = "Option::is_none", with = "crate::once::option")]
    newest_loss: Option<Arc<Loss>>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty", with = "crate::once")]
    outages: OngoingOutages,
    #[serde(default, skip_serializing_if = "Vec::is_empty", with = "crate::once")]
    past_outages: PastOutages,
    notice: Option<Cow<'a, str>>,
    #[serde(rename = "http")]
    http_url: Option<Cow<'a, str>>,
    unknown_since_ms: Option<u64>,
    broken: Option<(CausalEventId, ObservedInvariantViolation)>,
    controller: Option<BrokerId>,
    no_controller_since_ms: Option<u64>,
    controller_lost: Option<CausalEventId>,
    groups: Cow<'a, ObservedGroups>,
    #[serde(default, rename = "flows")]
    client_traffic: Cow<'a, ObservedClientTraffic>,
    #[serde(default)]
    client_errors: Cow<'a, ClientErrorLog>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty", with = "crate::once::values")]
    load_accounts: LoadAccounts,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    coverage: Option<Cow<'a, Coverage>>,
    quorum: Cow<'a, ObservedQuorumHistory>,
    #[serde(rename = "xray")]
    log_details: Cow<'a, PartitionDetailTracker>,
    disk_losses: Cow<'a, ObservedDiskRecordLosses>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    unclean_elections: Cow<'a, BTreeMap<PartitionId, ObservedUncleanElection>>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    has_unaudited_election: bool,
    #[serde(default)]
    is_without_quotas: bool,
    #[serde(default, skip_serializing_if = "<[_]>::is_empty")]
    refusing_brokers: Cow<'a, [BrokerId]>,
    #[serde(default)]
    io: Cow<'a, BrokerIoAnomalyDetector>,
    #[serde(rename = "revision")]
    state_changes: u64,
    #[serde(rename = "progress")]
    number_changes: u64,
    /// These two counts at the last view.
    shown: (u64, u64),
}

impl<'a> StoredState<'a> {
    /// Borrows the values to store from the parts of an observer.
    fn new(observer: &'a Observer) -> StoredState<'a> {
        // Without `..`, a new part does not compile until it is stored or left out here.
        let Observer {
            host,
            timeline,
            brokers,
            controller,
            metadata,
            partitions,
            elections,
            log_details,
            coordinators,
            clients,
            coverage,
            faults,
            ledger,
            losses,
            outages,
            rules,
            planner: _,
            changes,
        } = observer;

        StoredState {
            setup: Arc::clone(host.setup()),
            is_attached: host.is_attached(),
            time: timeline.time(),
            wall_clock: Arc::clone(timeline.wall_clock()),
            brokers: Cow::Borrowed(brokers.by_id()),
            liveness: Cow::Borrowed(brokers.liveness()),
            image: Arc::clone(metadata.image()),
            image_from: metadata.source(),
            partitions: Cow::Borrowed(partitions),
            coordinated: Cow::Borrowed(coordinators.snapshots()),
            events: Cow::Borrowed(timeline.events()),
            stalls: Cow::Borrowed(timeline.stalls()),
            bytes_in: Cow::Borrowed(timeline.bytes_in()),
            charts: Cow::Borrowed(timeline.charts()),
            faults: Cow::Borrowed(faults.active()),
            links: Cow::Borrowed(faults.links()),
            ledger: ledger.report().map(Cow::Borrowed),
            audit: ledger.audit().map(Cow::Borrowed),
            newest_loss: losses.to_stored(),
            outages: Arc::clone(outages.ongoing()),
            past_outages: Arc::clone(outages.past()),
            notice: host.notice().map(Cow::Borrowed),
            http_url: host.http_url().map(Cow::Borrowed),
            unknown_since_ms: rules.unknown_since_ms(),
            broken: rules.violation_event().zip(rules.verdict().broken),
            controller: controller.active(),
            no_controller_since_ms: controller.missing_since_ms(),
            controller_lost: controller.lost_event(),
            groups: Cow::Borrowed(coordinators.groups()),
            client_traffic: Cow::Borrowed(clients.traffic()),
            client_errors: Cow::Borrowed(clients.errors()),
            load_accounts: clients.load_accounts().clone(),
            coverage: coverage.is_polled().then_some(Cow::Borrowed(coverage)),
            quorum: Cow::Borrowed(controller.history()),
            log_details: Cow::Borrowed(log_details),
            disk_losses: Cow::Borrowed(brokers.disk_losses()),
            unclean_elections: Cow::Borrowed(elections.unclean()),
            has_unaudited_election: elections.has_unaudited,
            is_without_quotas: clients.is_without_quotas(),
            refusing_brokers: Cow::Borrowed(brokers.refusing()),
            io: Cow::Borrowed(brokers.io()),
            state_changes: changes.current().states,
            number_changes: changes.current().numbers,
            shown: (changes.shown().states, changes.shown().numbers),
        }
    }

    /// Rebuilds the parts of an observer from the stored values.
    fn into_observer(self) -> Observer {
        Observer {
            host: HostInfo::restore(
                self.setup,
                self.is_attached,
                self.notice.map(Cow::into_owned),
                self.http_url.map(Cow::into_owned),
            ),
            timeline: ObservedTimeline::restore(
                self.time,
                self.wall_clock,
                self.events.into_owned(),
                self.stalls.into_owned(),
                self.bytes_in.into_owned(),
                self.charts.into_owned(),
            ),
            brokers: ObservedBrokers::restore(
                self.brokers.into_owned(),
                self.liveness.into_owned(),
                self.refusing_brokers.into_owned(),
                self.disk_losses.into_owned(),
                self.io.into_owned(),
            ),
            controller: ObservedController::restore(
                self.controller,
                self.no_controller_since_ms,
                self.controller_lost,
                self.quorum.into_owned(),
            ),
            metadata: ObservedMetadata::restore(self.image, self.image_from),
            partitions: self.partitions.into_owned(),
            elections: ObservedElections::restore(
                self.unclean_elections.into_owned(),
                self.has_unaudited_election,
            ),
            log_details: self.log_details.into_owned(),
            coordinators: ObservedCoordinators::restore(
                self.coordinated.into_owned(),
                self.groups.into_owned(),
            ),
            clients: ObservedClients::restore(
                self.client_traffic.into_owned(),
                self.client_errors.into_owned(),
                self.is_without_quotas,
                self.load_accounts,
            ),
            coverage: self.coverage.map(Cow::into_owned).unwrap_or_default(),
            faults: ObservedFaults::restore(self.faults.into_owned(), self.links.into_owned()),
            ledger: ObservedLedger::restore(
                self.ledger.map(Cow::into_owned),
                self.audit.map(Cow::into_owned),
            ),
            losses: ObservedLosses::restore(self.newest_loss),
            outages: ObservedOutages::restore(self.outages, self.past_outages),
            rules: RuleChecks::restore(self.broken, self.unknown_since_ms),
            planner: SnapshotPlanner::default(),
            changes: ChangeTracker::restore(
                ChangeCounts { states: self.state_changes, numbers: self.number_changes },
                ChangeCounts { states: self.shown.0, numbers: self.shown.1 },
            ),
        }
    }
}

impl Serialize for Observer {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        StoredState::new(self).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Observer {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Observer, D::Error> {
        StoredState::deserialize(deserializer).map(StoredState::into_observer)
    }
}
