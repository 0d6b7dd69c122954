//! Assembles the views and reports of an [`Observer`] from its readers.

use super::brokers::{BrokerCardReader, QuorumReader};
use super::clients::{ActivityReader, ApplicationReader, ClientReader};
use super::diagnosis::{ClusterDiagnosisReport, Diagnoser};
use super::explain::Explainer;
use super::health::HealthReader;
use super::links::{link_traffic, link_view};
use super::partitions::detail_view::PartitionDetailReader;
use super::partitions::refusals::mark_full_disks;
use super::report::ReportReader;
use super::{Observer, topics};
use crate::accounts::AccountReader;
use kafkarium_engine::observe::BrokerSnapshotScope;
use kafkarium_view::accounts::ApplicationAccounts;
use kafkarium_view::assessment::Finding;
use kafkarium_view::cluster_api::{ClusterReport, ClusterReportScope, EventPage};
use kafkarium_view::{
    BrokerCard, ClientActivity, ClusterHostView, ClusterView, PartitionDetailRequest,
    PartitionDetailView, PartitionHealthCounts, PipelineGraph, TimelineEventKind, TopicSort,
    ViewChangeLevel, ViewRequest,
};
use std::sync::Arc;

impl Observer {
    /// What has changed since the last view.
    pub fn change_since_last_view(&self) -> ViewChangeLevel {
        self.changes.since_last_view(self.timeline.events().revision)
    }

    /// The cluster at the time that was set last, as far as it is requested.
    pub fn view(&mut self, request: &ViewRequest) -> ClusterView {
        self.changes.mark_shown(self.timeline.events().revision);
        self.planner.set_request(request.clone());

        // These two lists keep their order between views. Everything below them only reads.
        let mut rows = self.partitions.rows(request, self.brokers.liveness(), &self.coverage);
        mark_full_disks(&mut rows.rows, &self.brokers.with_full_disk());
        if let Some(request) = &request.topics {
            self.refresh_topic_order(request.sort);
        }
        let image = self.metadata.image();
        let setup = self.host.setup();
        let mut topics = request.topics.as_ref().map(|request| {
            self.partitions.topics_mut().view(request, image, &setup.cluster, &self.coverage)
        });

        let clients = ClientReader::new(self);
        if let Some(topics) = &mut topics {
            clients.complete_topic_list(topics);
        }
        let diagnoser = Diagnoser::new(self);
        let time = self.timeline.time();
        let brokers = self.broker_cards(request.spark_samples);
        let groups = request.groups.as_ref().map(|request| clients.groups_view(request));
        let lagging = diagnoser.lagging_groups(groups.as_ref());

        let knows_bytes = !self.host.is_attached();
        let totals = PartitionHealthCounts {
            bytes_in_per_s: knows_bytes
                .then(|| brokers.iter().filter_map(|card| card.bytes_in_per_s).sum()),
            bytes_out_per_s: knows_bytes
                .then(|| brokers.iter().filter_map(|card| card.bytes_out_per_s).sum()),
            ..self.partitions.health_counts()
        };

        let mut view = ClusterView {
            at_ms: time.at_ms,
            wall_ms: time.wall_ms,
            wall_clock: Arc::clone(self.timeline.wall_clock()),
            time_zone: request.time_zone.clone(),
            clock: time.clock,
            host: self.cluster_info(),
            totals,
            internal: self.partitions.internal_counts(),
            group_summaries: request.group_summaries.map(|count| {
                diagnoser.group_summaries(count, request.group_summary_order, &lagging)
            }),
            client_activity: ClientActivity::default(),
            rows,
            timeline: self.timeline.view(request.end_ms.unwrap_or(time.at_ms), request),
            health: HealthReader::new(self).health_summary(lagging),
            explanation: request
                .explain
                .as_ref()
                .and_then(|about| Explainer::new(self).explain(about)),
            verdict: self.rules.verdict(),
            ledger: self.ledger.view(self.rules.unknown_since_ms()),
            own_clients: self.clients.own().to_vec(),
            faults: self.faults.active().to_vec(),
            // The player of lessons and the recorder fill these in.
            lesson: None,
            recorded: None,
            groups,
            topics,
            placement: request
                .placement
                .as_ref()
                .map(|request| topics::preview_placement(request, image)),
            wire: None,
            pipelines: request.pipelines.map(|samples| Box::new(clients.pipeline_graph(samples))),
            application: None,
            event_list: request.event_list.as_ref().map(|request| {
                let name_of = |id| self.brokers.name_of(id);
                Box::new(self.timeline.events().list(time.at_ms, request, name_of))
            }),
            quorum: request.quorum.then(|| Box::new(QuorumReader::new(self).quorum_view())),
            partition: request.partition.as_ref().and_then(|name| {
                let id = self.partitions.by_name(&name.topic, name.partition)?.id;
                clients.partition_with_committed_offsets(name, self.losses.offsets_in(id))
            }),
            partition_detail: request
                .partition_detail
                .as_ref()
                .and_then(|request| self.partition_detail_view(request)),
            scene: request
                .scene
                .as_ref()
                .and_then(|name| PartitionDetailReader::new(self).scene_topic_view(name)),
            link: request.link.map(|link| Box::new(link_view(self, link))),
            link_traffic: request.link.map(|_| link_traffic(self)).unwrap_or_default(),
            replica_lag: request.replica_lag.and_then(|id| self.partitions.replica_lag(id)),
            brokers,
            controllers: self.controller_cards(),
        };

        if let Some(columns) = request.client_activity {
            view.client_activity = ActivityReader::new(self).activity(&view, columns);
        }

        let applications = ApplicationReader::new(self);
        view.client_activity.lost = applications.lost_counts();
        view.application =
            request.application.as_ref().map(|page| Box::new(applications.view(page, &view)));
        view
    }

    /// Gives the list of topics the values of an order that it cannot keep up to date itself.
    fn refresh_topic_order(&mut self, sort: TopicSort) {
        let at_ms = self.timeline.time().at_ms;
        if self.partitions.topics_mut().needs_sort_values(sort, at_ms) {
            let values =
                ClientReader::new(self).topic_sort_values(sort, &self.host.setup().cluster);
            self.partitions.topics_mut().set_sort_values(sort, at_ms, values);
        }
    }

    /// The host, and what an attached one does not know.
    pub fn cluster_info(&self) -> ClusterHostView {
        let mut host = self.host.view();
        if let Some(attached) = &mut host.attached {
            attached.missing = self.coverage.refused().to_vec();
            attached.unmeasured_groups = self.coverage.unmeasured_group_count();
            attached.stale_groups =
                self.coordinators.groups().count_old_lags(self.timeline.now_ms());
        }
        host
    }

    /// Every broker, by id, with this many samples of its rates.
    pub fn broker_cards(&self, samples: usize) -> Vec<BrokerCard> {
        BrokerCardReader::new(self).broker_cards(samples)
    }

    /// Every dedicated controller, by id.
    pub fn controller_cards(&self) -> Vec<BrokerCard> {
        BrokerCardReader::new(self).controller_cards()
    }

    /// The details of a partition; `None` if it does not exist.
    pub fn partition_detail_view(
        &self,
        request: &PartitionDetailRequest,
    ) -> Option<Box<PartitionDetailView>> {
        PartitionDetailReader::new(self).partition_detail_view(request)
    }

    /// The applications and their topics, with this many samples in each history.
    pub fn pipeline_graph(&self, samples: usize) -> PipelineGraph {
        ClientReader::new(self).pipeline_graph(samples)
    }

    /// The same without histories, and with a group even if that has no members.
    pub fn pipeline_graph_with(&self, group: Option<&str>) -> PipelineGraph {
        ClientReader::new(self).pipeline_graph_with(group, 0)
    }

    /// The accounts of the applications that have produced.
    pub fn account_reader(&self) -> AccountReader<'_> {
        ApplicationReader::new(self).accounts
    }

    /// What has become of the writes of an application, and how these groups of it read.
    pub fn application_accounts(&self, name: &str, groups: &[Arc<str>]) -> ApplicationAccounts {
        ApplicationReader::new(self).application_accounts(name, groups)
    }

    /// The present findings. They need no partition rows and no timeline.
    pub fn findings(&self) -> Vec<Finding> {
        HealthReader::new(self).findings()
    }

    /// The causes of all present problems.
    pub fn diagnosis_report(&self) -> ClusterDiagnosisReport {
        HealthReader::new(self).diagnosis_report()
    }

    /// The present state. For all partitions or groups it needs a pass over them: with a copy
    /// ([`Observer::clone_for_recording`]) no other reader waits.
    pub fn cluster_report(&self, scope: &ClusterReportScope) -> ClusterReport {
        ReportReader::new(self).cluster_report(scope)
    }

    /// What the snapshot of a broker has to contain for such a report.
    pub fn snapshot_scope_for_report(&self, scope: &ClusterReportScope) -> BrokerSnapshotScope {
        ReportReader::new(self).snapshot_scope_for_report(scope)
    }

    /// The id and the time of the first event that a timeline shows at or after a time. Both times
    /// are milliseconds of cluster time.
    pub fn first_event_from(&self, from_ms: u64) -> Option<(u64, u64)> {
        self.timeline.first_event_from(from_ms)
    }

    /// The events after the one with this number.
    pub fn events_after(&self, after: u64) -> EventPage {
        let mut page = self.timeline.events_after(after);

        let mut events = page.events.iter_mut().map(|event| &mut event.json);
        if let Some(event) =
            events.find(|event| event["event"] == TimelineEventKind::RuleBroken.name())
        {
            event["sentence"] = event["text"].clone();
        }
        page
    }

    /// The events that are kept, oldest first, as objects with `timestamp` in milliseconds since
    /// 1970 UTC, `kind`, `topic`, `partition`, `broker`, `consumer_group` and `text`.
    pub fn event_log_json(&self) -> Vec<serde_json::Value> {
        self.timeline.event_log_json()
    }
}
