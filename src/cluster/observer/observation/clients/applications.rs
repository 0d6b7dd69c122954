//! Reads the accounts and the page of an application.
//!
//! Not here: how the accounts of its clients are summed (`observer/accounts`).

use super::super::Observer;
use super::super::timeline::ObservedTimeline;
use super::ClientReader;
use crate::accounts::AccountReader;
use crate::chart_history::RETENTION_MS;
use kafkarium_view::accounts::{
    ApplicationAccounts, ApplicationRequest, ApplicationView, GroupAccount, HighestLag, LagSum,
    RebalanceReport,
};
use kafkarium_view::{
    ChartSubject, ClusterView, GroupDetail, GroupPartitionView, Measured, PipelineApplication,
    TimeColumns, load_client_id,
};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Combines the accounts of producers, the groups, and the history of both.
pub(crate) struct ApplicationReader<'a> {
    pub(crate) accounts: AccountReader<'a>,
    clients: ClientReader<'a>,
    timeline: &'a ObservedTimeline,
}

impl<'a> ApplicationReader<'a> {
    pub(crate) fn new(observer: &'a Observer) -> ApplicationReader<'a> {
        let is_attached = observer.host.is_attached();
        let has_leader = |id| {
            let partition = observer.partitions.get(id);
            partition.is_some_and(|one| one.reachable_leader(observer.brokers.liveness()).is_some())
        };

        let accounts = AccountReader {
            accounts: (!is_attached).then(|| observer.clients.traffic().accounts()),
            loads: observer.clients.load_accounts(),
            audit: observer.ledger.audit(),
            image: observer.metadata.image(),
            loss_doubt: loss_doubt(observer),
            has_leader: Box::new(has_leader),
        };
        let clients = ClientReader::new(observer);
        ApplicationReader { accounts, clients, timeline: &observer.timeline }
    }

    /// How many acknowledged records each application has lost, if it has lost any.
    pub(crate) fn lost_counts(&self) -> BTreeMap<Arc<str>, u64> {
        let mut counts = BTreeMap::new();
        for (name, losses) in self.accounts.losses_by_application() {
            counts.insert(name, losses.iter().map(|loss| loss.records).sum());
        }
        counts
    }

    /// The names of the charts of an application's producers.
    pub(crate) fn chart_names(&self, name: &str) -> BTreeSet<Arc<str>> {
        let clients = self.accounts.clients().filter(|(_, account)| account.belongs_to(name));
        let load = self.accounts.loads.contains_key(name).then(|| load_client_id(name));
        clients.map(|(_, account)| Arc::clone(&account.chart_name)).chain(load).collect()
    }

    /// What has become of the writes of an application, and how these groups of it read.
    pub(crate) fn application_accounts(
        &self,
        name: &str,
        groups: &[Arc<str>],
    ) -> ApplicationAccounts {
        let lookups = self.clients.group_lookups();
        let details = groups.iter().filter_map(|group| self.clients.groups.detail(group, &lookups));
        ApplicationAccounts {
            producer: self.accounts.account(name),
            consumer_groups: details.map(|detail| self.group_account(&detail)).collect(),
            wall_ms: self.timeline.time().wall_ms,
        }
    }

    /// The page of an application, with charts on the axis of the timeline of `view`.
    pub(crate) fn view(&self, request: &ApplicationRequest, view: &ClusterView) -> ApplicationView {
        let name = &request.name;
        let graph = self.clients.pipeline_graph_with(Some(name), 0);
        let application = graph.application(name).cloned().unwrap_or_else(|| PipelineApplication {
            name: Arc::clone(name),
            ..PipelineApplication::default()
        });

        let end_ms = view.timeline.end_ms.max(view.at_ms);
        let columns = TimeColumns::new(end_ms, view.timeline.window_ms, request.columns);
        let charts = self.timeline.charts();
        let producers = self.chart_names(name);
        let rates = producers.iter().cloned().map(ChartSubject::Rate);
        let latencies = producers.iter().cloned().map(ChartSubject::Latency);
        let lags = application.groups.iter().cloned().map(ChartSubject::Lag);

        ApplicationView {
            rate_chart: charts.combined_chart(rates, columns, u64::saturating_add),
            latency_chart: charts.combined_chart(latencies, columns, u64::max),
            lag_chart: charts.combined_chart(lags, columns, u64::saturating_add),
            accounts: self.application_accounts(name, &application.groups),
            bottleneck: graph.bottleneck.filter(|slowest| slowest.application == *name),
            application,
        }
    }

    fn group_account(&self, group: &GroupDetail) -> GroupAccount {
        // The members of a share group share its partitions, and so have no lag of their own.
        let members = if group.is_share_group() { &[][..] } else { &group.members };
        let mut owned = vec![Vec::new(); members.len()];
        for partition in &group.partitions {
            if let Some(partitions) = partition.owner.and_then(|index| owned.get_mut(index)) {
                partitions.push(partition);
            }
        }
        let by_member = members.iter().zip(owned);
        let lag_by_member = by_member
            .map(|(member, partitions)| sum_lag(group.member_name(member).into(), partitions))
            .collect();

        let by_topic = group.partitions.chunk_by(|one, next| one.name.topic == next.name.topic);
        let lag_by_topic = by_topic
            .map(|partitions| {
                sum_lag(Arc::clone(&partitions[0].name.topic), Vec::from_iter(partitions))
            })
            .collect();

        let rebalances = group.rebalances.iter().map(|rebalance| RebalanceReport {
            wall_ms: self.timeline.to_wall_ms(rebalance.at_ms),
            cause: group.describe_cause(rebalance),
            took_ms: rebalance.effect.and_then(|effect| effect.took_ms),
        });
        GroupAccount {
            name: Arc::clone(&group.name),
            lag_by_member,
            lag_by_topic,
            highest_lag: self.highest_lag(&group.name),
            rebalances: rebalances.collect(),
        }
    }

    /// The highest sample of a group's lag, and the time at which it was first reached.
    fn highest_lag(&self, group: &Arc<str>) -> Option<HighestLag> {
        let now_ms = self.timeline.now_ms();
        let subject = ChartSubject::Lag(Arc::clone(group));
        let lags =
            self.timeline.charts().values(&subject, now_ms.saturating_sub(RETENTION_MS), now_ms);

        let highest = lags.min_by_key(|lag| Reverse(lag.value))?;
        Some(HighestLag {
            records: highest.value,
            wall_ms: self.timeline.to_wall_ms(highest.from_ms),
        })
    }
}

fn sum_lag(name: Arc<str>, partitions: Vec<&GroupPartitionView>) -> LagSum {
    let lag = match partitions.as_slice() {
        [] => Measured::Current(0),
        partitions => Measured::sum(partitions.iter().map(|partition| partition.lag())),
    };
    LagSum { name, partitions: partitions.len(), lag }
}

/// Why the host may not have found all lost records yet.
fn loss_doubt(observer: &Observer) -> Option<&'static str> {
    if !observer.host.is_attached() {
        let is_due = observer.elections.has_unaudited;
        return is_due.then_some("the logs have not been checked since the last election");
    }

    // Only the readers of the loads check the logs of an attached cluster.
    let counts = observer.ledger.report().map(|report| report.counts).unwrap_or_default();
    if observer.ledger.awaits_log_end {
        Some("a leader has not returned the end of its log")
    } else if counts.unavailable > 0 || observer.partitions.health_counts().no_leader > 0 {
        Some("a partition has no leader")
    } else {
        counts.unknown_since_ms.map(|_| "its reader has missed some records")
    }
}
