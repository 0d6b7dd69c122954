//! Answers questions about the newest state: the facts for conditions and selectors, and which
//! names exist.
//!
//! Invariants: an unknown value is `None`, never a guess. A leader that does not answer counts as
//! no leader.
//!
//! Not here: the rules that judge these facts (`command/predicate`), and waiting for a condition.

use super::broker::ObservedBroker;
use super::clients::ClientReader;
use super::clients::shares::{self, ShareLagInput};
use super::forecast::Forecaster;
use super::partition::ObservedPartition;
use super::{CommittedLog, Observer};
use kafkarium_base::config::TopicConfig;
use kafkarium_base::config_table;
use kafkarium_command::predicate::{
    ClusterFacts, Count, GroupPredicateValues, NodeActivity, NodeFacts, PartitionFacts,
    PartitionMetric, PartitionProblem, PipelinePredicateDirection, ProducerFacts, RecordMetric,
};
use kafkarium_command::{
    BrokerSelector, Command, CommandCompletionSource, CompletionCandidate, CoordinatorLookup,
    PartitionArg, TopicCommand, resolve_brokers,
};
use kafkarium_engine::controller::configs::topic_config;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::controller::record::PartitionState;
use kafkarium_engine::group;
use kafkarium_engine::txn::TransactionCoordinators;
use kafkarium_faults::FaultId;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_view::accounts::{ProducerAccount, UnknownLatency};
use kafkarium_view::ledger::count_records;
use kafkarium_view::{
    BrokerState, ClusterTime, GroupState, NodeName, PartitionSeverity, PredictedCommandEffect,
    TopicSummary,
};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The maximum number of completions of one kind.
const VALUES_MAX: usize = 200;

const EVENTS_DROPPED: &str = "some events of the brokers were dropped";

/// The facts of a partition with this state, whose `leader` serves clients.
pub fn partition_facts<'a>(
    (topic, number): (&'a str, i32),
    state: &'a PartitionState,
    leader: Option<BrokerId>,
    min_isr: Option<usize>,
) -> PartitionFacts<'a> {
    PartitionFacts {
        topic,
        number,
        leader,
        metadata_leader: state.leader,
        replicas: &state.replicas,
        isr: &state.isr,
        elr: &state.elr,
        is_under_replicated: state.is_under_replicated(),
        min_isr,
    }
}

/// The facts of a producer at `wall_ms`, in milliseconds since 1970 UTC.
pub fn producer_facts(account: ProducerAccount, wall_ms: i64) -> ProducerFacts {
    const MEASURED_BY_BROKERS: &str = "brokers do not see what a client gives up or still holds, \
                                       so compare `outage TOPIC` instead";

    let waited_ms =
        account.waiting.map(|waiting| u64::try_from(wall_ms - waiting.since_wall_ms).unwrap_or(0));
    let longest_latency_ms = match (account.latency, waited_ms) {
        (Ok(latency), _) => Count::Exact(latency.longest_ms.max(waited_ms.unwrap_or(0)))
            .at_least_if(latency.lower_bound.then_some(MEASURED_BY_BROKERS)),
        (Err(UnknownLatency::NothingAcknowledged), Some(waited_ms)) => Count::Exact(waited_ms),
        (Err(reason), _) => Count::unknown(reason.to_string()),
    };
    ProducerFacts {
        acked: account.acknowledged,
        lost: account.lost,
        failed: account.failed,
        longest_latency_ms,
    }
}

impl Observer {
    pub fn partition_id(&self, named: &PartitionArg) -> Option<PartitionId> {
        self.partitions.by_name(&named.topic, named.partition).map(|partition| partition.id)
    }

    fn facts_of<'a>(&self, partition: &'a ObservedPartition) -> PartitionFacts<'a> {
        let topic = &*partition.name.topic;
        let knows_settings =
            !self.host.is_attached() || self.coverage.topic_settings(topic).is_some();
        partition_facts(
            (topic, partition.name.partition),
            &partition.state,
            partition.active_leader(self.brokers.liveness()),
            knows_settings.then_some(partition.min_isr as usize),
        )
    }

    /// The time that was set last.
    pub fn time(&self) -> ClusterTime {
        self.timeline.time()
    }

    /// The URL of the HTTP interface.
    pub fn http_url(&self) -> Option<&str> {
        self.host.http_url()
    }

    /// The metadata that the views show.
    pub fn metadata_image(&self) -> &Arc<MetadataImage> {
        self.metadata.image()
    }

    /// A broker or a dedicated controller, as people call it.
    pub fn node_name(&self, id: BrokerId) -> NodeName {
        self.brokers.name_of(id)
    }

    /// The active controller that can be reached.
    pub fn active_controller(&self) -> Option<BrokerId> {
        self.controller.active()
    }

    /// The running brokers whose disk has no space for records.
    pub fn brokers_with_full_disk(&self) -> Vec<BrokerId> {
        self.brokers.with_full_disk()
    }

    /// Whether the count of lost records waits for the end of a leader's log.
    pub fn awaits_log_end(&self) -> bool {
        self.ledger.awaits_log_end
    }

    /// Whether an ongoing event reports this fault.
    pub fn has_fault_event(&self, fault: FaultId) -> bool {
        self.faults.has_event(fault)
    }

    /// Whether clients have been counted for long enough to know their rates.
    pub fn has_client_rates(&self) -> bool {
        self.clients.has_rates(self.timeline.now_ms())
    }

    /// The brokers that a BROKER argument means now. An error is a sentence.
    pub fn resolve_brokers(&self, selector: &BrokerSelector) -> Result<Vec<BrokerId>, String> {
        resolve_brokers(self, selector)
    }

    /// The replica from which the committed records of a partition can be read; `None` if none
    /// runs.
    pub fn committed_log(&self, partition: &PartitionArg) -> Option<CommittedLog> {
        let has_process = |id| {
            self.brokers.get(id).is_some_and(|broker| {
                broker.state.is_responsive() || broker.state == BrokerState::Suspended
            })
        };
        self.partitions.find(partition)?.committed_log(has_process)
    }

    /// Notes that the audit has caught up with the elections if `has_checked` returns true. That
    /// gets the leader epoch of each partition.
    pub fn confirm_audit(
        &mut self,
        has_checked: impl FnOnce(&dyn Fn(PartitionId) -> Option<i32>) -> bool,
    ) {
        let epoch_of = |id| Some(self.partitions.get(id)?.state.leader_epoch);
        if self.elections.has_unaudited && has_checked(&epoch_of) {
            self.elections.has_unaudited = false;
            self.changes.record_state_change();
        }
    }

    /// The lag of a share group, as the leaders and the coordinators report it.
    fn add_share_lag(&self, group: &str, values: &mut GroupPredicateValues) {
        let groups = self.coordinators.groups();
        let (stored, reports) = shares::progress_reports(
            self.coordinators.snapshots(),
            &self.partitions,
            self.brokers.liveness(),
            group,
        );
        let offsets_of = |id| {
            let partition = self.partitions.get(id)?;
            let log = partition.last_leader.and_then(|leader| partition.replica_report(leader));
            Some(log.map_or(0, |log| log.log_start)..partition.lag_end_offset()?)
        };

        let input = ShareLagInput { stored, reports, topics: groups.subscribed_topics(group) };
        input.apply_to(values, self.metadata.image(), offsets_of);
    }

    /// The effect of a command now. `None`: none worth a mention.
    pub fn predict_effect(&self, command: &Command) -> Option<PredictedCommandEffect> {
        Forecaster::new(self).predict_effect(command)
    }

    /// The commands that create the users' topics as they are, by name.
    pub fn topic_create_commands(&self) -> Vec<TopicCommand> {
        self.metadata.topic_create_commands()
    }

    /// At most `limit` topics whose name contains `containing`, by name, internal ones last.
    pub fn topic_summaries(&self, containing: &str, limit: usize) -> Vec<TopicSummary> {
        self.metadata.topic_summaries(containing, limit)
    }
}

impl ClusterFacts for Observer {
    fn is_attached(&self) -> bool {
        self.host.is_attached()
    }

    fn session_timeout_ms(&self) -> u64 {
        self.host.setup().cluster.broker_session_timeout_ms
    }

    fn node_facts(&self) -> Vec<NodeFacts<'_>> {
        let facts = |node: &ObservedBroker| NodeFacts {
            id: node.id,
            rack: self.brokers.rack_of(node.id, self.metadata.image()),
            activity: match &node.host_state {
                BrokerState::Suspended => NodeActivity::Suspended,
                state if state.is_dead() => NodeActivity::Ended,
                _ if node.state.is_responsive() => NodeActivity::Responsive,
                _ => NodeActivity::Starting,
            },
            down_for_ms: self.timeline.now_ms().saturating_sub(node.since_ms),
            is_only_listed: node.is_unreachable(),
        };
        self.brokers.iter().map(facts).collect()
    }

    fn alive_count(&self) -> usize {
        self.brokers.serving_count()
    }

    fn voters(&self) -> Vec<BrokerId> {
        self.brokers.voters(self.metadata.image())
    }

    fn controller(&self) -> Option<BrokerId> {
        self.controller.active()
    }

    fn quorum_epoch(&self) -> Option<i32> {
        self.brokers.iter().filter_map(|broker| Some(broker.quorum.as_ref()?.epoch)).max()
    }

    fn look_up_coordinators(&self, name: &str) -> [CoordinatorLookup; 2] {
        let liveness = self.brokers.liveness();
        let look_up = |partition: Option<PartitionId>, is_known: bool| {
            let Some(partition) = partition.and_then(|id| self.partitions.get(id)) else {
                return CoordinatorLookup::NoTopic;
            };
            match partition.reachable_leader(liveness) {
                Some(leader) if is_known => CoordinatorLookup::Known(leader),
                Some(leader) => CoordinatorLookup::Unknown(leader),
                None => CoordinatorLookup::NoLeader,
            }
        };

        let image = self.metadata.image();
        let transaction = self.coordinators.snapshots().transaction(liveness, name);
        [
            look_up(group::partition_of(image, name), self.coordinators.groups().contains(name)),
            look_up(TransactionCoordinators::partition_of(image, name), transaction.is_some()),
        ]
    }

    fn fault_count(&self) -> usize {
        self.faults.active().len()
    }

    fn partition_facts(&self, partition: &PartitionArg) -> Option<PartitionFacts<'_>> {
        Some(self.facts_of(self.partitions.find(partition)?))
    }

    fn all_partitions(&self) -> Box<dyn Iterator<Item = PartitionFacts<'_>> + '_> {
        Box::new(self.partitions.iter().map(|partition| self.facts_of(partition)))
    }

    fn tally(&self, problem: PartitionProblem) -> Option<u64> {
        match problem {
            PartitionProblem::Leaderless => Some(self.partitions.health_counts().no_leader.into()),
            PartitionProblem::UnderReplicated => {
                Some(self.partitions.under_replicated_count().into())
            }
            // The observer's own count leaves out the partitions without a leader.
            PartitionProblem::UnderMinIsr => None,
        }
    }

    fn partition_metric(
        &self,
        metric: PartitionMetric,
        partition: &PartitionArg,
        on: Option<BrokerId>,
    ) -> Option<i64> {
        // Only the leader tells a client its high watermark.
        if self.host.is_attached()
            && metric == PartitionMetric::HighWatermark
            && on.is_some()
            && on != self.leader(partition)?
        {
            return None;
        }

        let known = self.partitions.find(partition)?;
        // A host also knows the log of a leader that is down, but not its high watermark.
        let (leader, has_high_watermark) = if self.host.is_attached() {
            (known.reachable_leader(self.brokers.liveness()), true)
        } else {
            let node = known.state.leader.and_then(|id| self.brokers.get(id));
            (known.state.leader, node.is_some_and(|node| !node.host_state.is_dead()))
        };

        let replica = || known.replica_report(on.or(leader)?);
        match (metric, on) {
            (PartitionMetric::LeaderEpoch, None) => Some(i64::from(known.state.leader_epoch)),
            (PartitionMetric::LeaderEpoch, Some(_)) => Some(i64::from(replica()?.leader_epoch)),
            (PartitionMetric::HighWatermark, None) if !has_high_watermark => None,
            (PartitionMetric::HighWatermark, _) if self.coverage.is_polled() => {
                known.shown_high_watermark(self.brokers.liveness(), &self.coverage)
            }
            (PartitionMetric::HighWatermark, None) => known.high_watermark,
            (PartitionMetric::HighWatermark, Some(_)) => Some(replica()?.high_watermark),
            (PartitionMetric::LogEndOffset, _) => {
                self.coverage.log_end(known, on.or(leader)?, self.brokers.liveness())
            }
            (PartitionMetric::LogStartOffset, _) => self.coverage.log_start(known, on.or(leader)?),
            (PartitionMetric::MinIsr, _) => {
                (!self.host.is_attached()).then_some(i64::from(known.min_isr))
            }
        }
    }

    fn record_count(&self, metric: RecordMetric) -> Count {
        if self.rules.unknown_since_ms().is_some() {
            return Count::unknown(EVENTS_DROPPED);
        }

        match count_records(metric, self.ledger.report(), self.ledger.audit()) {
            Count::Unknown(_) if self.host.is_attached() && self.ledger.report().is_none() => {
                Count::unknown(
                    "an attached cluster counts only those of `produce --rate`, and none has run",
                )
            }
            count => count.at_least_if(
                (metric.is_loss() && self.ledger.awaits_log_end)
                    .then_some("a leader has not returned the end of its log"),
            ),
        }
    }

    fn producer_names(&self) -> BTreeSet<Arc<str>> {
        self.account_reader().names()
    }

    fn producer_facts(&self, name: &str) -> Option<ProducerFacts> {
        Some(producer_facts(self.account_reader().account(name)?, self.time().wall_ms))
    }

    fn longest_outage_ms(&self, topic: &str) -> Count {
        if self.host.is_attached() {
            return Count::unknown("the polls of an attached cluster do not show its outages");
        }

        let Some(id) = self.metadata.image().topic_ids.get(topic) else {
            return Count::unknown("there is no such topic");
        };
        let longest_ms = self.outage_times().longest_ms(*id, self.timeline.now_ms());
        Count::Exact(longest_ms).at_least_if(self.rules.unknown_since_ms().map(|_| EVENTS_DROPPED))
    }

    fn topic_config(&self, topic: &str) -> Option<TopicConfig> {
        (!self.host.is_attached())
            .then(|| topic_config(self.metadata.image(), &self.host.setup().cluster, topic))
    }

    fn applications_using_topic(
        &self,
        access: PipelinePredicateDirection,
        topic: &str,
    ) -> Option<Vec<String>> {
        // No request shows who writes.
        if self.host.is_attached() && access == PipelinePredicateDirection::Write {
            return None;
        }

        self.metadata.image().topic_by_name(topic)?;
        Some(self.pipeline_graph(0).applications_accessing(access, topic))
    }

    fn reprocessed_records(&self, group: &str) -> Option<u64> {
        self.ledger.report()?.reprocessed.get(group).copied()
    }

    fn group_metrics(&self, group: &str) -> Option<GroupPredicateValues> {
        // Clients learn the end of a partition from its leader.
        let end = |topic: &str, partition| {
            let known = self.partitions.by_name(topic, partition)?;
            known.reachable_leader(self.brokers.liveness()).and(known.lag_end_offset())
        };

        let clients = ClientReader::new(self);
        let mut stats =
            self.coordinators.groups().predicate_stats(group, &clients.group_lookups(), end)?;

        self.coordinators
            .groups()
            .find_uncommitted(group, &self.partitions, self.clients.traffic())
            .apply_to(&mut stats);
        if stats.is_share_group && !self.host.is_attached() {
            self.add_share_lag(group, &mut stats);
        }
        Some(GroupPredicateValues { share_stats: clients.share_group_stats(group), ..stats })
    }
}

impl CommandCompletionSource for Observer {
    fn broker_candidates(&self) -> Vec<CompletionCandidate> {
        let candidate = |broker: &ObservedBroker| {
            let leaders = self.partitions.broker_partition_counts(broker.id).leaders;
            let note = match &broker.state {
                BrokerState::Running if broker.is_controller_only => {
                    "dedicated controller".to_owned()
                }
                BrokerState::Running if self.controller.active() == Some(broker.id) => {
                    format!("controller, leads {leaders}")
                }
                BrokerState::Running => format!("leads {leaders}"),
                BrokerState::Starting => "starting".to_owned(),
                BrokerState::Stopping => "stopping".to_owned(),
                BrokerState::Stopped => "stopped".to_owned(),
                BrokerState::Killed => "killed".to_owned(),
                BrokerState::PowerLost => "without power".to_owned(),
                BrokerState::Suspended => "suspended".to_owned(),
                BrokerState::Fenced => "fenced".to_owned(),
                BrokerState::Crashed { .. } => "crashed".to_owned(),
                BrokerState::Silent { .. } => "does not answer".to_owned(),
                BrokerState::Unknown => "unknown".to_owned(),
            };
            CompletionCandidate { text: broker.id.to_string(), note, is_rejected: false }
        };

        self.brokers
            .iter()
            .filter(|broker| !(broker.is_controller_only && self.host.is_attached()))
            .map(candidate)
            .collect()
    }

    fn topic_candidates(&self, start: &str) -> Vec<CompletionCandidate> {
        let names = self.metadata.image().topic_ids.range(start.to_owned()..).map(|(name, _)| name);
        let candidate = |name: &String| {
            let partitions =
                self.metadata.image().topic_by_name(name).map_or(0, |topic| topic.partitions.len());
            let note = format!("{partitions} partition{}", if partitions == 1 { "" } else { "s" });
            CompletionCandidate { text: name.clone(), note, is_rejected: false }
        };
        names.take_while(|name| name.starts_with(start)).take(VALUES_MAX).map(candidate).collect()
    }

    fn partition_candidates(&self, start: &str) -> Vec<CompletionCandidate> {
        let names = self.partitions.names_with_prefix(start).take(VALUES_MAX);
        let candidate = |name: &kafkarium_view::PartitionName| {
            let known = self.partitions.by_name(&name.topic, name.partition);
            let leader = known.and_then(|known| known.active_leader(self.brokers.liveness()));
            let is_stalled =
                known.is_some_and(|known| known.counted.severity == PartitionSeverity::Stalled);
            let note = match leader {
                Some(leader) if is_stalled => format!("led by {leader}, stalled"),
                Some(leader) => format!("led by {leader}"),
                None => "no leader".to_owned(),
            };
            CompletionCandidate { text: name.to_string(), note, is_rejected: false }
        };
        names.map(candidate).filter(|candidate| candidate.text.starts_with(start)).collect()
    }

    fn group_candidates(&self, start: &str) -> Vec<CompletionCandidate> {
        let describe = |state: GroupState| match state {
            GroupState::Empty => "empty",
            GroupState::Stable => "stable",
            GroupState::NoCoordinator => "without a coordinator",
            GroupState::Preparing
            | GroupState::Completing
            | GroupState::Assigning
            | GroupState::Reconciling => "rebalancing",
        };
        let candidate = |(name, state): (&Arc<str>, GroupState)| CompletionCandidate {
            text: name.to_string(),
            note: describe(state).to_owned(),
            is_rejected: false,
        };
        self.coordinators.groups().with_prefix(start).take(VALUES_MAX).map(candidate).collect()
    }

    fn load_candidates(&self) -> Vec<CompletionCandidate> {
        let loads = self.clients.own().iter().filter(|client| client.group.is_none());
        loads
            .map(|load| CompletionCandidate {
                text: load.name.to_string(),
                ..CompletionCandidate::default()
            })
            .collect()
    }

    fn consumer_candidates(&self) -> Vec<CompletionCandidate> {
        let candidate = |client: &kafkarium_view::OwnClient| {
            let note = format!("in {}", client.group.as_ref()?);
            Some(CompletionCandidate { text: client.name.to_string(), note, is_rejected: false })
        };
        self.clients.own().iter().filter_map(candidate).collect()
    }

    fn transactional_id_candidates(&self, start: &str) -> Vec<CompletionCandidate> {
        self.coordinators.snapshots().transactional_id_completions(
            self.brokers.liveness(),
            start,
            VALUES_MAX,
        )
    }

    fn setting_candidates(&self, start: &str) -> Vec<CompletionCandidate> {
        let defs = config_table::TOPIC_CONFIGS.iter().chain(config_table::BROKER_CONFIGS);
        let names: BTreeSet<&str> =
            defs.map(|def| def.name).filter(|name| name.starts_with(start)).collect();
        let candidate = |name: &str| CompletionCandidate {
            text: name.to_owned(),
            ..CompletionCandidate::default()
        };
        names.into_iter().map(candidate).collect()
    }
}
