//! Reads the producers and charts of the first screen.
//!
//! Not here: the groups (`groups/summary`), and how charts are stored (`chart_history`).

use super::super::Observer;
use super::super::outages::ObservedOutages;
use super::ObservedClients;
use super::groups::ObservedGroups;
use crate::chart_history::{ChartHistory, ProducerReading};
use crate::client_counters::TopicTrafficDirection;
use crate::pipelines::is_observer_client;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_view::{
    ChartSubject, ClientActivity, ClusterView, LISTED_PRODUCERS_MAX, MemberSummary, OwnClient,
    ProducerSummary, Rate, TimeColumns,
};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The last records of a load can reach a broker this long after its end, in milliseconds.
const IN_FLIGHT_MS: u64 = 2_000;
/// The program's own commands get a row once they have written for this many seconds of the last
/// minute, so that a single record moves no rows.
const COMMAND_SECONDS_MIN: usize = 4;

/// The writes of all clients with one client id.
#[derive(Default)]
struct ProducerTotals<'a> {
    records_per_s: Rate,
    topics: BTreeSet<&'a str>,
    last_write_ms: u64,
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

    /// What each load and each other producer has written, by client id.
    pub(crate) fn producer_readings(&self) -> Vec<(Arc<str>, ProducerReading)> {
        let loads = self.loads().map(|load| {
            let records = self.clients.records_of_load(load);
            (load.client_id(), ProducerReading { records, since_ms: 0 })
        });
        let others = self.other_producers().into_keys();
        loads
            .chain(others.map(|id| (Arc::clone(id), self.clients.traffic.written_by(id))))
            .collect()
    }

    /// The activity that belongs to the groups, the errors and the timeline of a view.
    pub(crate) fn activity(&self, view: &ClusterView, columns: usize) -> ClientActivity {
        let mut others = Vec::from_iter(self.other_producers());
        let omitted_producers = others.len().saturating_sub(LISTED_PRODUCERS_MAX);
        if omitted_producers > 0 {
            others.sort_by_key(|(_, totals)| Reverse(totals.records_per_s));
            others.truncate(LISTED_PRODUCERS_MAX);
            others.sort_by_key(|(id, _)| *id);
        }
        let producers = Vec::from_iter(others.into_iter().map(|(id, totals)| ProducerSummary {
            client_id: Arc::clone(id),
            topics: totals.topics.into_iter().map(Arc::from).collect(),
            records_per_s: totals.records_per_s,
        }));

        let groups = view.group_summaries.iter().flat_map(|groups| &groups.rows);
        let groups = Vec::from_iter(groups.map(|group| Arc::clone(&group.row.name)));
        let members = self.members(view, &groups);

        let other_ids = producers.iter().map(|producer| Arc::clone(&producer.client_id));
        let rates = self.loads().map(OwnClient::client_id).chain(other_ids).map(ChartSubject::Rate);
        let end_ms = view.timeline.end_ms.max(view.at_ms);
        let columns = TimeColumns::new(end_ms, view.timeline.window_ms, columns);
        let mut charts = BTreeMap::new();
        for subject in rates.chain(groups.into_iter().map(ChartSubject::Lag)) {
            let chart = self.charts.chart(&subject, columns);
            charts.insert(subject, chart);
        }

        let mut outages = BTreeMap::new();
        for outage in self.outages.ongoing().values() {
            outages.entry(Arc::clone(&outage.name.topic)).or_insert(outage.name.partition);
        }

        ClientActivity { producers, omitted_producers, members, charts, outages }
    }

    fn loads(&self) -> impl Iterator<Item = &OwnClient> {
        self.clients.own.iter().filter(|client| client.group.is_none())
    }

    /// The producers that the brokers have counted, by client id, without the host's loads.
    fn other_producers(&self) -> BTreeMap<&'a Arc<str>, ProducerTotals<'a>> {
        let mut producers: BTreeMap<_, ProducerTotals<'_>> = BTreeMap::new();
        for (key, client) in self.clients.traffic.clients() {
            for ((topic, direction), stream) in &client.streams {
                if *direction == TopicTrafficDirection::Writes
                    && (!is_observer_client(&key.client_id)
                        || stream.active_seconds() >= COMMAND_SECONDS_MIN)
                    && let Some(topic) = self.image.topics.get(topic)
                {
                    let totals = producers.entry(&key.client_id).or_default();
                    totals.records_per_s += stream.records_per_s();
                    totals.topics.insert(&topic.name);
                    totals.last_write_ms =
                        totals.last_write_ms.max(stream.last_transfer_ms().unwrap_or(0));
                }
            }
        }

        // A load that was stopped must not return as another producer.
        producers.retain(|id, totals| {
            let seen_ms = self.clients.loads_seen_ms.get(*id);
            seen_ms.is_none_or(|seen_ms| totals.last_write_ms > seen_ms + IN_FLIGHT_MS)
        });
        producers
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
