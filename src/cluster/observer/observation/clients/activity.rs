//! Reads the producers and charts of the first screen.
//!
//! Not here: the groups (`groups/summary`), and how charts are stored (`chart_history`).

use super::super::Observer;
use super::super::outages::ObservedOutages;
use super::ObservedClients;
use super::groups::ObservedGroups;
use crate::chart_history::{ChartHistory, ProducerReading, WaitReading};
use crate::client_counters::TopicTrafficDirection;
use crate::client_identity::ObservedClientKey;
use crate::pipelines::client_traffic::CLIENT_EXPIRY_MS;
use crate::pipelines::{application_of_client, is_default_client_id, is_observer_client};
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_view::{
    ChartSubject, ClientActivity, ClusterView, LISTED_PRODUCERS_MAX, MemberSummary, OwnClient,
    ProducerSummary, Rate, TimeColumns, load_client_id, short_client_id,
};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The last records of a load can reach a broker this long after its end, in milliseconds.
const IN_FLIGHT_MS: u64 = 2_000;
/// The program's own commands get a row once they have written for this many seconds of the last
/// minute, so that a single record moves no rows.
const COMMAND_SECONDS_MIN: usize = 4;

/// The writes of all clients of one application.
#[derive(Default)]
struct ProducerTotals<'a> {
    records_per_s: Rate,
    topics: BTreeSet<&'a str>,
    client_ids: BTreeSet<&'a Arc<str>>,
    chart_names: BTreeSet<Arc<str>>,
}

/// Combines the traffic of clients, the members of groups, and the history of both.
pub(crate) struct ActivityReader<'a> {
    clients: &'a ObservedClients,
    groups: &'a ObservedGroups,
    image: &'a MetadataImage,
    charts: &'a ChartHistory,
    outages: &'a ObservedOutages,
}

impl<'a> ActivityReader<'a> {
    pub(crate) fn new(observer: &'a Observer) -> ActivityReader<'a> {
        ActivityReader {
            clients: &observer.clients,
            groups: observer.coordinators.groups(),
            image: observer.metadata.image(),
            charts: observer.timeline.charts(),
            outages: &observer.outages,
        }
    }

    /// The activity that belongs to the groups, the errors and the timeline of a view, without the
    /// losses.
    pub(crate) fn activity(&self, view: &ClusterView, columns: usize) -> ClientActivity {
        let end_ms = view.timeline.end_ms.max(view.at_ms);
        let columns = TimeColumns::new(end_ms, view.timeline.window_ms, columns);

        let mut others = Vec::from_iter(self.other_producers());
        let omitted_producers = others.len().saturating_sub(LISTED_PRODUCERS_MAX);
        if omitted_producers > 0 {
            others.sort_by_key(|(_, totals)| Reverse(totals.records_per_s));
            others.truncate(LISTED_PRODUCERS_MAX);
            others.sort_by(|(one, _), (other, _)| one.cmp(other));
        }

        let mut charts = BTreeMap::new();
        let mut producers = Vec::new();
        for (application, totals) in others {
            let rates = totals.chart_names.into_iter().map(ChartSubject::Rate);
            let chart = self.charts.combined_chart(rates, columns, u64::saturating_add);
            charts.insert(ChartSubject::Rate(Arc::clone(&application)), chart);
            producers.push(ProducerSummary {
                application,
                client_ids: totals.client_ids.into_iter().cloned().collect(),
                topics: totals.topics.into_iter().map(Arc::from).collect(),
                records_per_s: totals.records_per_s,
            });
        }
        for load in self.clients.running_loads() {
            let chart = self.charts.chart(&ChartSubject::Rate(load.client_id()), columns);
            charts.insert(ChartSubject::Rate(Arc::clone(&load.name)), chart);
        }

        let groups = view.group_summaries.iter().flat_map(|groups| &groups.rows);
        let groups = Vec::from_iter(groups.map(|group| Arc::clone(&group.row.name)));
        let members = self.members(view, &groups);
        for subject in groups.into_iter().map(ChartSubject::Lag) {
            let chart = self.charts.chart(&subject, columns);
            charts.insert(subject, chart);
        }

        let mut outages = BTreeMap::new();
        for outage in self.outages.ongoing().values() {
            outages.entry(Arc::clone(&outage.name.topic)).or_insert(outage.name.partition);
        }

        let failing = view.health.client_errors.iter().map(|error| &error.key.client);
        let applications = failing.map(|id| (Arc::clone(id), self.application_of_id(id))).collect();
        let lost = BTreeMap::new();
        ClientActivity {
            producers,
            omitted_producers,
            members,
            charts,
            outages,
            applications,
            lost,
        }
    }

    /// The application of the clients with an id, as far as the id decides it.
    fn application_of_id(&self, id: &Arc<str>) -> Arc<str> {
        let accounts = self.clients.traffic.accounts().with_client_id(Arc::clone(id));
        let names =
            BTreeSet::from_iter(accounts.filter_map(|one| Some(&one.application.as_ref()?.name)));
        match (names.first(), application_of_client(id)) {
            (Some(name), _) if names.len() == 1 => Arc::clone(name),
            (_, Some(application)) => application.name.into(),
            _ => Arc::clone(id),
        }
    }

    /// The producers that the brokers have counted, by application, without the host's loads.
    fn other_producers(&self) -> BTreeMap<Arc<str>, ProducerTotals<'a>> {
        let mut producers: BTreeMap<_, ProducerTotals<'_>> = BTreeMap::new();
        for (key, client) in self.clients.traffic.clients() {
            for ((topic, direction), stream) in &client.streams {
                // A load that was stopped must not return as another producer.
                let load_seen_ms = self.clients.loads_seen_ms.get(&key.client_id);
                let written_ms = stream.last_transfer_ms().unwrap_or(0);
                let is_load = load_seen_ms.is_some_and(|ms| written_ms <= ms + IN_FLIGHT_MS);

                if *direction == TopicTrafficDirection::Writes
                    && !is_load
                    && (!is_observer_client(&key.client_id)
                        || stream.active_seconds() >= COMMAND_SECONDS_MIN)
                    && let Some(topic) = self.image.topics.get(topic)
                    && let Some((application, chart_name)) = self.names_of(key)
                {
                    let totals = producers.entry(application).or_default();
                    totals.records_per_s += stream.records_per_s();
                    totals.topics.insert(&topic.name);
                    totals.client_ids.insert(&key.client_id);
                    totals.chart_names.insert(chart_name);
                }
            }
        }
        producers
    }

    /// The names of a producer's application and of its charts; `None` while only the search for
    /// its process can name it.
    fn names_of(&self, client: &ObservedClientKey) -> Option<(Arc<str>, Arc<str>)> {
        let Some((key, account)) = self.clients.traffic.accounts().of_client(client) else {
            // An earlier recording has no accounts, and a chart for each client id.
            return Some((
                short_client_id(&client.client_id).into(),
                Arc::clone(&client.client_id),
            ));
        };
        if key.unresolved.is_some() && is_default_client_id(&client.client_id) {
            return None;
        }
        Some((Arc::clone(&account.application.as_ref()?.name), Arc::clone(&account.chart_name)))
    }

    /// The members of these groups that are built in or have an error.
    fn members(&self, view: &ClusterView, groups: &[Arc<str>]) -> Vec<MemberSummary> {
        let is_listed = |client_id: &str| {
            view.own_clients.iter().any(|client| *client.name == *client_id)
                || view.health.client_errors.iter().any(|error| error.key.is_of_client(client_id))
        };

        let members = groups.iter().flat_map(|group| self.groups.member_summaries(group));
        members.filter(|member| is_listed(&member.client_id)).collect()
    }
}

impl ObservedClients {
    fn running_loads(&self) -> impl Iterator<Item = &OwnClient> {
        self.own.iter().filter(|client| client.group.is_none())
    }

    /// What each load and each other producer of the last minute has written, by the name of its
    /// charts.
    pub(crate) fn producer_readings(&self, now_ms: u64) -> Vec<(Arc<str>, ProducerReading)> {
        let mut readings = Vec::from_iter(self.running_loads().map(|load| {
            (load.client_id(), ProducerReading { records: self.records_of_load(load), since_ms: 0 })
        }));

        for (key, account) in self.traffic.accounts().iter() {
            if key.unresolved.is_none()
                && now_ms <= account.written_ms + CLIENT_EXPIRY_MS
                && !self.loads_seen_ms.contains_key(&key.client.client_id)
            {
                let records = account.totals.records();
                let reading = ProducerReading { records, since_ms: account.opened_ms };
                readings.push((Arc::clone(&account.chart_name), reading));
            }
        }
        readings
    }

    /// The waits of all producers whose latency is known, by the name of their charts.
    pub(crate) fn wait_readings(&self) -> Vec<(Arc<str>, WaitReading<'_>)> {
        let mut readings = BTreeMap::new();
        for (key, account) in self.traffic.accounts().iter() {
            if key.unresolved.is_none() && account.timestamp_problem().is_none() {
                let reading = WaitReading { latency: &account.totals.latency, failed: 0 };
                readings.insert(Arc::clone(&account.chart_name), reading);
            }
        }

        // What a load measures replaces the brokers' bound.
        for (name, load) in &self.load_accounts {
            let reading = WaitReading { latency: &load.totals.latency, failed: load.failed };
            readings.insert(load_client_id(name), reading);
        }
        readings.into_iter().collect()
    }
}
