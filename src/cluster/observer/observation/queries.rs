//! Answers questions about the newest state: which brokers a BROKER argument means, whether a
//! condition is true, which names exist.
//!
//! Invariants: an unknown value is `None`, never a guess. A leader that does not answer counts as
//! no leader.
//!
//! Not here: waiting for a condition (the host asks again).

use super::broker::ObservedBroker;
use super::broker_resolver::BrokerResolver;
use super::clients::ClientReader;
use super::clients::shares::{self, ShareLagInput};
use super::forecast::Forecaster;
use super::{CommittedLog, Observer};
use kafkarium_base::config::TopicConfig;
use kafkarium_base::config_table;
use kafkarium_command::predicate::{
    ClusterMetric, ClusterPredicateValueSource, GroupPredicateValues,
    OUTDATED_ISR_SESSION_TIMEOUTS, PartitionMetric, PipelinePredicateDirection, ReplicaListKind,
};
use kafkarium_command::{
    BrokerSelector, Command, CommandCompletionSource, CompletionCandidate, PartitionArg,
    TopicCommand,
};
use kafkarium_engine::controller::configs::topic_config;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::controller::record::PartitionState;
use kafkarium_faults::FaultId;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_view::ledger::lost_with_acks;
use kafkarium_view::{
    BrokerState, ClusterTime, GroupState, NodeName, PartitionSeverity, PredictedCommandEffect,
    TopicSummary,
};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The maximum number of completions of one kind.
const VALUES_MAX: usize = 200;

/// Whether the metadata shows a partition as complete although its ISR lists a broker that is
/// `down`.
pub fn has_outdated_isr(state: &PartitionState, down: &[BrokerId]) -> bool {
    !state.is_under_replicated() && state.isr.iter().any(|id| down.contains(id))
}

impl Observer {
    pub fn partition_id(&self, named: &PartitionArg) -> Option<PartitionId> {
        self.partitions.by_name(&named.topic, named.partition).map(|partition| partition.id)
    }

    /// The brokers of an attached cluster that count as down although ISRs may list them. It is
    /// empty while there is a controller, which would fence a broker that is down. If it does not,
    /// only this client may be cut off from that broker.
    pub fn down_brokers_without_controller(&self) -> Vec<BrokerId> {
        if self.active_controller().is_some() {
            return Vec::new();
        }

        let is_down = |broker: &&ObservedBroker| broker.state.is_dead() && !broker.is_unreachable();
        self.brokers.iter().filter(is_down).map(|broker| broker.id).collect()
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
        BrokerResolver::new(self).resolve_brokers(selector)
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

impl ClusterPredicateValueSource for Observer {
    fn leader(&self, partition: &PartitionArg) -> Option<Option<BrokerId>> {
        Some(self.partitions.find(partition)?.active_leader(self.brokers.liveness()))
    }

    fn controller(&self) -> Option<Option<BrokerId>> {
        Some(self.controller.active())
    }

    fn replica_list(
        &self,
        list: ReplicaListKind,
        partition: &PartitionArg,
    ) -> Option<Vec<BrokerId>> {
        let state = &self.partitions.find(partition)?.state;
        Some(match list {
            ReplicaListKind::Isr => state.isr.clone(),
            ReplicaListKind::Elr => state.elr.clone(),
            ReplicaListKind::Replicas => state.replicas.clone(),
        })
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
        let replica = || {
            known.replica_report(on.or_else(|| known.reachable_leader(self.brokers.liveness()))?)
        };
        match (metric, on) {
            (PartitionMetric::LeaderEpoch, None) => Some(i64::from(known.state.leader_epoch)),
            (PartitionMetric::LeaderEpoch, Some(_)) => Some(i64::from(replica()?.leader_epoch)),
            (PartitionMetric::HighWatermark, None) => known.high_watermark,
            (PartitionMetric::HighWatermark, Some(_)) => Some(replica()?.high_watermark),
            (PartitionMetric::LogEndOffset, _) => Some(replica()?.log_end),
            (PartitionMetric::LogStartOffset, _) => Some(replica()?.log_start),
            (PartitionMetric::MinIsr, _) => {
                (!self.host.is_attached()).then_some(i64::from(known.min_isr))
            }
        }
    }

    fn cluster_metric(&self, metric: ClusterMetric) -> Option<u64> {
        let totals = self.partitions.health_counts();
        // After a gap in the events, the counts of records are unknown.
        let has_gap = self.rules.unknown_since_ms().is_some();
        let report = if has_gap { None } else { self.ledger.report() };
        let counts = || report.map(|report| report.counts);

        Some(match metric {
            ClusterMetric::Alive => self.brokers.serving_count() as u64,
            ClusterMetric::UnderReplicated => u64::from(self.partitions.under_replicated_count()),
            ClusterMetric::Leaderless => u64::from(totals.no_leader),
            ClusterMetric::Faults => self.faults.active().len() as u64,
            ClusterMetric::QuorumEpoch => {
                let epochs =
                    self.brokers.iter().filter_map(|broker| Some(broker.quorum.as_ref()?.epoch));
                u64::try_from(epochs.max()?).ok()?
            }
            ClusterMetric::Acked => counts()?.acked,
            ClusterMetric::Readable => counts()?.readable,
            ClusterMetric::Lost | ClusterMetric::LostWithAcks(_) if has_gap => return None,
            ClusterMetric::Lost => self.ledger.loss_report()?.counts.lost,
            ClusterMetric::LostWithAcks(acks) => lost_with_acks(acks, report, self.ledger.audit())?,
            ClusterMetric::Duplicated => counts()?.duplicated,
            ClusterMetric::Reordered => counts()?.reordered,
        })
    }

    fn why_losses_are_unknown(&self) -> Option<&'static str> {
        if self.rules.unknown_since_ms().is_some() {
            Some("some events of the brokers were dropped")
        } else if self.host.is_attached() {
            Some("an attached cluster counts only those of `produce --rate`, and none has run")
        } else {
            None
        }
    }

    fn why_losses_are_incomplete(&self) -> Option<&'static str> {
        self.ledger.awaits_log_end.then_some("a leader has not returned the end of its log")
    }

    fn why_isrs_may_be_outdated(&self) -> Option<&'static str> {
        if !self.host.is_attached() {
            return None;
        }

        let down = self.down_brokers_without_controller();
        let is_outdated = !down.is_empty()
            && self.partitions.iter().any(|partition| has_outdated_isr(&partition.state, &down));
        is_outdated.then_some("no controller can remove a dead broker from the ISRs")
    }

    fn partitions_with_outdated_isr(&self) -> Vec<(&str, i32)> {
        let session_ms = self.host.setup().cluster.broker_session_timeout_ms;
        let is_long_down = |broker: &&ObservedBroker| {
            (broker.state.is_dead() || broker.state == BrokerState::Suspended)
                && self.timeline.now_ms()
                    >= broker.since_ms + OUTDATED_ISR_SESSION_TIMEOUTS * session_ms
        };
        let down: Vec<_> = self.brokers.iter().filter(is_long_down).map(|one| one.id).collect();

        // A broker that does not answer an attached console may still replicate.
        if down.is_empty() || self.host.is_attached() {
            return Vec::new();
        }

        let outdated = self.partitions.iter().filter(|one| has_outdated_isr(&one.state, &down));
        outdated.map(|partition| (&*partition.name.topic, partition.name.partition)).collect()
    }

    fn metadata_leader(&self, partition: &PartitionArg) -> Option<BrokerId> {
        self.partitions.find(partition)?.state.leader
    }

    fn counted_partitions(&self, metric: ClusterMetric) -> Vec<(&str, i32)> {
        let counted = self.partitions.iter().filter(|partition| match metric {
            ClusterMetric::UnderReplicated => partition.state.is_under_replicated(),
            ClusterMetric::Leaderless => partition.active_leader(self.brokers.liveness()).is_none(),
            _ => false,
        });
        counted.map(|partition| (&*partition.name.topic, partition.name.partition)).collect()
    }

    fn select_brokers(&self, selector: &BrokerSelector) -> Option<Vec<BrokerId>> {
        self.resolve_brokers(selector).ok()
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
        if self.host.is_attached() && self.group_lag(group).is_pending() {
            stats.lag = None;
        }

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
