//! Passes what a host reports to the parts of the [`Observer`], in the order that they depend on
//! each other. This file has the inputs that concern one or two parts: time, addresses, faults,
//! clients and the ledger.
//!
//! Not here: the events of brokers (`events/describe`), and the inputs that only an attached
//! cluster has (`attached`).

mod brokers;
mod metadata;
mod outages;
pub(super) mod partitions;
mod snapshots;

use super::clients::ClientReader;
use super::{HostDelays, HostEventDescription, NetworkLinkReport, Observer};
use crate::client_counters::ConnectionTrafficReport;
use crate::client_errors::{ClientErrorLog, SERIES_GAP_MS};
use crate::pipelines::client_traffic::{LocalProcess, ObservedClientTraffic};
use crate::rules::InvariantViolation;
use crate::subscriptions::GroupSubscriptions;
use kafkarium_engine::observe::CausalEventId;
use kafkarium_faults::{ActiveFault, FaultCategory, FaultId};
use kafkarium_protocol::ids::{BrokerId, ConnectionId};
use kafkarium_view::accounts::LoadAccounts;
use kafkarium_view::ledger::LedgerReport;
use kafkarium_view::{ClusterTime, ViewTimeMode};
use std::collections::BTreeSet;
use std::mem::discriminant;
use std::path::Path;

/// A longer time that was not observed makes ages lower bounds, in milliseconds.
const TIME_GAP_MS: u64 = 3_000;

/// Whether the wall clock has moved without the cluster's clock, as while the machine sleeps. A
/// pause or another speed is no jump.
fn has_wall_clock_jumped(before: ClusterTime, now: ClusterTime) -> bool {
    let ViewTimeMode::Live { speed_permille } = now.clock else { return false };
    let expected_ms =
        now.at_ms.saturating_sub(before.at_ms) * 1_000 / u64::from(speed_permille.max(1));
    before.clock == now.clock
        && now.wall_ms.abs_diff(before.wall_ms).abs_diff(expected_ms) > TIME_GAP_MS
}

impl Observer {
    /// Sets the time of all data that is passed in from now on. Called before each round of
    /// snapshots.
    pub fn set_time(&mut self, moment: ClusterTime) {
        if discriminant(&moment.clock) != discriminant(&self.timeline.time().clock) {
            self.changes.record_state_change();
        }

        let is_attached = self.host.is_attached();
        let totals = self.partitions.health_counts();
        let input_rate = if is_attached {
            totals.records_in_per_s.to_sample()
        } else {
            self.brokers.bytes_in_per_s()
        };
        self.timeline.advance(moment, totals.no_leader + totals.stalled, input_rate);
        self.outages.report_overdue(moment.at_ms, self.timeline.events_mut());

        self.brokers.sample_rates(moment.at_ms, &self.partitions, is_attached);
        self.partitions.topics_mut().sample_rates(moment.at_ms);

        // Otherwise the next snapshot does this.
        if !self.brokers.iter().any(|node| node.host_state.is_responsive()) {
            self.revert_uncommitted_elections();
        }
    }

    /// The same for a cluster whose time can stop or be slow while the wall clock runs.
    pub fn set_real_time(&mut self, moment: ClusterTime) {
        let before = self.timeline.time();
        let has_jumped = has_wall_clock_jumped(before, moment);
        if has_jumped {
            self.coordinators.groups_mut().mark_ages_as_bounds();
        }
        if has_jumped || moment.at_ms > before.at_ms + TIME_GAP_MS {
            self.partitions.observed_since_ms = moment.at_ms;
        }

        self.timeline.track_wall_clock(moment);
        self.set_time(moment);
    }

    /// Sets the addresses for clients.
    pub fn set_bootstrap_servers(&mut self, servers: String) {
        self.host.set_bootstrap_servers(servers);
        self.changes.record_state_change();
    }

    /// Sets the URL of the HTTP interface.
    pub fn set_http_url(&mut self, url: &str) {
        self.host.set_http_url(url);
        self.changes.record_state_change();
    }

    /// Sets the folder with the settings for secured clients.
    pub fn set_settings_dir(&mut self, folder: &Path) {
        self.host.set_settings_dir(folder);
        self.changes.record_state_change();
    }

    /// Sets a notice about this machine that the user must know: `machine stalled 1.2 s`.
    pub fn set_machine_notice(&mut self, notice: Option<String>) {
        if self.host.notice() != notice.as_deref() {
            self.host.set_notice(notice);
            self.changes.record_state_change();
        }
    }

    /// Sets where a live host has seen delays. Called before each round of snapshots.
    pub fn set_host_delays(&mut self, delays: HostDelays) {
        self.brokers.io_mut().set_host_delays(delays);
    }

    /// Adds an event of the host. The returned id is the cause of what follows.
    pub fn record_host_event(&mut self, note: HostEventDescription) -> CausalEventId {
        self.timeline.record_host_event(note)
    }

    /// Events are missing: from here on, losses and violations may have gone unseen.
    pub fn record_event_gap(&mut self) {
        self.rules.record_event_gap(&mut self.timeline);
    }

    /// Stores the result of a rule. Only the first violation counts: most of the others follow from
    /// it.
    pub fn record_invariant_result(&mut self, result: Result<(), InvariantViolation>) {
        self.rules.record_result(result, &mut self.timeline);
    }

    /// Sets the active faults, the newest first, and ends the events of all others.
    pub fn set_faults(&mut self, mut faults: Vec<ActiveFault>) {
        // The list of faults does not know which nodes are dedicated controllers.
        for fault in &mut faults {
            if let Some(id) = fault.process {
                fault.text = format!("{} {}", self.brokers.name_of(id), fault.label);
            }
        }

        let without_clients = self.faults.brokers_without_clients();
        if self.faults.set_active(faults, &mut self.timeline) {
            self.track_client_links(&without_clients);
            self.brokers.set_fault_badges(self.faults.active());
            self.changes.record_state_change();
        }
    }

    /// Records the start of faults. The event lasts as long as one of them; without faults it has
    /// no duration.
    pub fn record_fault_event(
        &mut self,
        category: FaultCategory,
        text: String,
        brokers: &[BrokerId],
        faults: Vec<FaultId>,
    ) -> CausalEventId {
        self.faults.record_start(category, text, brokers, faults, &mut self.timeline)
    }

    /// Sets the faults and the traffic of links.
    pub fn set_links(&mut self, reports: Vec<NetworkLinkReport>) {
        let without_clients = self.faults.brokers_without_clients();
        self.faults.set_links(reports, self.timeline.now_ms());
        self.track_client_links(&without_clients);
    }

    /// Applies the brokers' counts of their clients since the last call. `process_of` finds the
    /// process of a connection.
    pub fn apply_client_counts(
        &mut self,
        connections: &[ConnectionTrafficReport],
        process_of: impl Fn(ConnectionId) -> Option<LocalProcess>,
    ) {
        let has_fault = !self.faults.active().is_empty() || !self.outages.ongoing().is_empty();
        let groups = self.coordinators.groups();
        let traffic = self.clients.traffic_mut();
        traffic.forget_deleted_groups(groups.len(), |group| groups.contains(group));
        traffic.apply_counts(connections, process_of, &self.timeline.time(), has_fault);
        traffic.name_producers(self.metadata.image(), || groups.pipeline_groups_without_lag());
    }

    /// Some counts of clients are missing, so the accounts of producers are lower bounds.
    pub fn record_missed_client_counts(&mut self) {
        self.clients.traffic_mut().record_missed_reports();
    }

    /// Applies the result of the search for the process of a report that is counted already.
    pub fn assign_client_process(
        &mut self,
        report: ConnectionTrafficReport,
        process: Option<LocalProcess>,
    ) {
        self.clients.traffic_mut().assign_process(report, process, self.timeline.now_ms());
    }

    /// Replaces the counts of clients by those of another observer.
    pub fn set_client_traffic(&mut self, traffic: ObservedClientTraffic) {
        *self.clients.traffic_mut() = traffic;
    }

    /// What clients have written and read.
    pub fn client_traffic(&self) -> &ObservedClientTraffic {
        self.clients.traffic()
    }

    /// Replaces the subscriptions of groups by the host's newest.
    pub fn set_subscriptions(&mut self, subscriptions: GroupSubscriptions) {
        self.coordinators.groups_mut().set_subscriptions(subscriptions);
    }

    /// Replaces the errors of clients by the host's newest.
    pub fn set_client_errors(&mut self, errors: ClientErrorLog) {
        // The ages of listed errors change too.
        if errors
            .series
            .last()
            .is_some_and(|last| self.timeline.now_ms() < last.last_ms + 2 * SERIES_GAP_MS)
        {
            self.changes.record_number_change();
        }
        self.clients.set_errors(errors);
    }

    /// Sets the newest report of the ledger.
    pub fn set_ledger_report(&mut self, mut report: Option<LedgerReport>) {
        if let Some(report) = &mut report {
            // A recording needs only these results.
            let readable_in = std::mem::take(&mut report.readable_in);
            report.counts.unavailable = self.partitions.count_unavailable(&readable_in);
            report.has_deleted_records = self.partitions.has_deleted_records(&readable_in);

            let topics = BTreeSet::from_iter(readable_in.keys().map(|partition| &partition.topic));
            report.readable_topics = topics.into_iter().cloned().collect();
        }

        if report.as_ref() != self.ledger.report() {
            self.ledger.set_report(report);
            self.on_ledger_change();
        }
    }

    /// Sets the loads and consumers that the host runs.
    pub fn set_own_clients(&mut self, clients: Vec<kafkarium_view::OwnClient>) {
        self.clients.set_own(clients, self.timeline.now_ms());
    }

    /// Sets what the loads have measured, also those that have ended.
    pub fn set_load_accounts(&mut self, accounts: LoadAccounts) {
        self.clients.set_load_accounts(accounts);
    }

    /// Adds the present rates, waits and lags to their charts, and the events of findings, if that
    /// is due. Called after each round of snapshots.
    pub fn sample_charts(&mut self) {
        self.record_finding_changes();

        let now_ms = self.timeline.now_ms();
        if !self.timeline.charts().is_sample_due(now_ms) {
            return;
        }

        let producers = self.clients.producer_readings(now_ms);
        let lags = self.coordinators.groups().current_lags(
            now_ms,
            self.host.is_attached(),
            &ClientReader::new(self).group_lookups(),
        );
        self.timeline.charts_mut().sample_waits(now_ms, self.clients.wait_readings());
        self.timeline.charts_mut().sample(now_ms, producers, lags);
    }

    /// Sets the losses of all producers, which include those of the ledger.
    pub fn set_audit_report(&mut self, report: Option<LedgerReport>) {
        if report.as_ref() != self.ledger.audit() {
            self.ledger.set_audit(report);
            self.on_ledger_change();
        }
    }

    fn on_ledger_change(&mut self) {
        if self.losses.update(&self.ledger, &self.partitions) {
            self.on_records_lost();
        }
        self.changes.record_number_change();
    }

    /// The topics that were deleted since the last call.
    pub fn take_deleted_topics(&mut self) -> Vec<String> {
        self.metadata.take_deleted_topics()
    }
}
