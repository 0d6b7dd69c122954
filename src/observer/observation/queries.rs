//! Answers questions about the newest state: which brokers a BROKER argument means, whether a condition is true, which
//! names exist.
//!
//! Invariants: an unknown value is `None`, never a guess. A leader that does not answer counts as no leader.
//!
//! Not here: waiting for a condition (the host asks again).

use super::Observer;
use super::attached::AttachedGroupLag;
use super::partition::ObservedPartition;
use kafkarium_base::config::TopicConfig;
use kafkarium_base::config_table;
use kafkarium_command::predicate::{
    ClusterMetric, ClusterPredicateValueSource, GroupPredicateValues, PartitionMetric, PipelinePredicateDirection,
    ReplicaListKind,
};
use kafkarium_command::values::KeyValueArg;
use kafkarium_command::{
    BrokerSelector, CommandCompletionSource, CompletionCandidate, CoordinatorLookup, PartitionArg, TopicCommand,
    choose_coordinator,
};
use kafkarium_engine::controller::configs::topic_config;
use kafkarium_engine::controller::record::ConfigResource;
use kafkarium_engine::group::partition_of;
use kafkarium_engine::txn::TransactionCoordinators;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_view::is_internal;
use kafkarium_view::{
    BrokerState, GroupState, PartitionCommittedOffsetsView, PartitionName, PartitionSeverity, TopicSummary,
};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The maximum number of completions of one kind.
const VALUES_MAX: usize = 200;

/// The maximum number of groups that are listed as readers of a partition.
const READERS_MAX: usize = 100;

impl Observer {
    /// A partition with its replicas, and the groups that read it.
    pub(super) fn partition_with_committed_offsets(
        &self,
        name: &PartitionName,
    ) -> Option<PartitionCommittedOffsetsView> {
        let row = self.partitions.by_name(&name.topic, name.partition)?.row(&self.liveness);
        Some(PartitionCommittedOffsetsView {
            row,
            groups: self.groups.committed_offsets_in_partition(name, READERS_MAX),
        })
    }

    pub fn partition_id(&self, named: &PartitionArg) -> Option<PartitionId> {
        self.partitions.by_name(&named.topic, named.partition).map(|partition| partition.id)
    }

    /// The brokers that a BROKER argument means now. An error is a sentence.
    pub fn resolve_brokers(&self, selector: &BrokerSelector) -> Result<Vec<BrokerId>, String> {
        match selector {
            BrokerSelector::Ids(ids) => match ids.iter().find(|id| !self.brokers.contains_key(id)) {
                Some(unknown) => Err(format!("there is no broker {unknown}")),
                None => Ok(ids.clone()),
            },
            BrokerSelector::LeaderOf(partition) => {
                let known =
                    self.find_partition(partition).ok_or_else(|| format!("there is no partition {partition}"))?;
                known
                    .reachable_leader(&self.liveness)
                    .map(|leader| vec![leader])
                    .ok_or_else(|| format!("{partition} has no leader"))
            }
            BrokerSelector::Controller => {
                self.controller.map(|broker| vec![broker]).ok_or_else(|| "there is no controller now".to_owned())
            }
            BrokerSelector::CoordinatorOf(name) => self.find_coordinator(name).map(|broker| vec![broker]),
            BrokerSelector::Rack(rack) => rack.select(self.brokers.keys().map(|id| (*id, self.node_rack(*id)))),
            BrokerSelector::ReplicasOf(replicas, partition) => replicas.select(partition, self),
            BrokerSelector::Nodes => Ok(self.brokers.keys().copied().collect()),
            BrokerSelector::Controllers => Ok(self.voters()),
            BrokerSelector::Killed => {
                let down = self.brokers.values().filter(|broker| broker.host_state.is_dead());
                Ok(down.map(|broker| broker.id).collect())
            }
        }
    }

    fn find_coordinator(&self, name: &str) -> Result<BrokerId, String> {
        let look_up = |partition: Option<PartitionId>, is_known: bool| {
            let Some(partition) = partition.and_then(|id| self.partitions.get(id)) else {
                return CoordinatorLookup::NoTopic;
            };
            match partition.reachable_leader(&self.liveness) {
                Some(leader) if is_known => CoordinatorLookup::Known(leader),
                Some(leader) => CoordinatorLookup::Unknown(leader),
                None => CoordinatorLookup::NoLeader,
            }
        };
        let is_transactional_id = self.coordinated.transaction(&self.liveness, name).is_some();

        let group = look_up(partition_of(&self.image, name), self.groups.contains(name));
        let transaction = look_up(TransactionCoordinators::partition_of(&self.image, name), is_transactional_id);
        choose_coordinator(name, group, transaction)
    }

    pub(super) fn find_partition(&self, partition: &PartitionArg) -> Option<&ObservedPartition> {
        self.partitions.by_name(&partition.topic, partition.partition)
    }

    /// The commands that create the users' topics as they are, by name.
    pub fn topic_create_commands(&self) -> Vec<TopicCommand> {
        let own = self.image.topic_ids.keys().filter(|name| !is_internal(name));
        let commands = own.filter_map(|name| {
            let states = &self.image.topic_by_name(name)?.partitions;
            // A partition has more replicas during a reassignment.
            let replicas = states.values().map(|state| state.replicas.len()).min()?;
            let config = self.image.configs.get(&ConfigResource::Topic(name.clone())).into_iter().flatten();
            Some(TopicCommand::Create {
                name: name.clone(),
                partitions: i32::try_from(states.len()).ok(),
                replicas: i16::try_from(replicas).ok(),
                assignment: None,
                if_not_exists: false,
                config: config.map(|(key, value)| KeyValueArg { key: key.clone(), value: value.clone() }).collect(),
            })
        });
        commands.collect()
    }

    /// At most `limit` topics whose name contains `containing`, by name, internal ones last.
    pub fn topic_summaries(&self, containing: &str, limit: usize) -> Vec<TopicSummary> {
        let found = |name: &&String| name.contains(containing);
        let own = self.image.topic_ids.keys().filter(|name| !is_internal(name));
        let internal = self.image.topic_ids.keys().filter(|name| is_internal(name));
        let summary = |name: &String| {
            let partitions = self.image.topic_by_name(name).map(|topic| &topic.partitions);
            let replicas =
                partitions.and_then(|partitions| partitions.values().map(|state| state.replicas.len()).max());
            TopicSummary {
                name: Arc::from(name.as_str()),
                partitions: u32::try_from(partitions.map_or(0, |partitions| partitions.len())).unwrap_or(u32::MAX),
                replicas: u32::try_from(replicas.unwrap_or(0)).unwrap_or(u32::MAX),
                internal: is_internal(name),
            }
        };
        own.chain(internal).filter(found).take(limit).map(summary).collect()
    }
}

impl ClusterPredicateValueSource for Observer {
    fn leader(&self, partition: &PartitionArg) -> Option<Option<BrokerId>> {
        Some(self.find_partition(partition)?.reachable_leader(&self.liveness))
    }

    fn controller(&self) -> Option<Option<BrokerId>> {
        Some(self.controller)
    }

    fn replica_list(&self, list: ReplicaListKind, partition: &PartitionArg) -> Option<Vec<BrokerId>> {
        let state = &self.find_partition(partition)?.state;
        Some(match list {
            ReplicaListKind::Isr => state.isr.clone(),
            ReplicaListKind::Elr => state.elr.clone(),
            ReplicaListKind::Replicas => state.replicas.clone(),
        })
    }

    fn partition_metric(
        &self,
        measure: PartitionMetric,
        partition: &PartitionArg,
        on: Option<BrokerId>,
    ) -> Option<i64> {
        let known = self.find_partition(partition)?;
        let replica = || known.replica_report(on.or_else(|| known.reachable_leader(&self.liveness))?);
        match (measure, on) {
            (PartitionMetric::LeaderEpoch, None) => Some(i64::from(known.state.leader_epoch)),
            (PartitionMetric::LeaderEpoch, Some(_)) => Some(i64::from(replica()?.leader_epoch)),
            (PartitionMetric::HighWatermark, None) => known.high_watermark,
            (PartitionMetric::HighWatermark, Some(_)) => Some(replica()?.high_watermark),
            (PartitionMetric::LogEndOffset, _) => Some(replica()?.log_end),
            (PartitionMetric::LogStartOffset, _) => Some(replica()?.log_start),
            (PartitionMetric::MinIsr, _) => (!self.is_attached).then_some(i64::from(known.min_isr)),
        }
    }

    fn cluster_metric(&self, count: ClusterMetric) -> Option<u64> {
        let totals = self.partitions.health_counts();
        let counts = || self.ledger.as_ref().filter(|_| self.unknown_since_ms.is_none()).map(|report| report.counts);
        Some(match count {
            ClusterMetric::Alive => self.serving_broker_count() as u64,
            ClusterMetric::UnderReplicated => u64::from(self.partitions.under_replicated_count()),
            ClusterMetric::Leaderless => u64::from(totals.no_leader),
            ClusterMetric::Faults => self.faults.len() as u64,
            ClusterMetric::QuorumEpoch => {
                let epochs = self.brokers.values().filter_map(|broker| Some(broker.quorum.as_ref()?.epoch));
                u64::try_from(epochs.max()?).ok()?
            }
            ClusterMetric::Acked => counts()?.acked,
            ClusterMetric::Readable => counts()?.readable,
            ClusterMetric::Lost => self.loss_report().filter(|_| self.unknown_since_ms.is_none())?.counts.lost,
            ClusterMetric::LostWithAcks(acks) => counts().and(self.ledger.as_ref())?.lost_with(acks),
            ClusterMetric::Duplicated => counts()?.duplicated,
            ClusterMetric::Reordered => counts()?.reordered,
        })
    }

    fn select_brokers(&self, selector: &BrokerSelector) -> Option<Vec<BrokerId>> {
        self.resolve_brokers(selector).ok()
    }

    fn topic_config(&self, topic: &str) -> Option<TopicConfig> {
        (!self.is_attached).then(|| topic_config(&self.image, &self.setup.cluster, topic))
    }

    fn applications_using_topic(&self, access: PipelinePredicateDirection, topic: &str) -> Option<Vec<String>> {
        self.image.topic_by_name(topic)?;
        Some(self.pipeline_graph(0).applications_accessing(access, topic))
    }

    fn group_metrics(&self, group: &str) -> Option<GroupPredicateValues> {
        // Clients learn the end of a partition from its leader.
        let end = |topic: &str, partition| {
            let known = self.partitions.by_name(topic, partition)?;
            known.reachable_leader(&self.liveness).and(known.high_watermark)
        };
        let stats = self.groups.predicate_stats(group, &self.group_data_source(), end)?;
        let is_awaited = self.is_attached && self.group_lag(group) == AttachedGroupLag::Pending;
        let stats = GroupPredicateValues { lag: stats.lag.filter(|_| !is_awaited), ..stats };
        Some(stats.with_share_stats(self.share_group_stats(group)))
    }
}

impl CommandCompletionSource for Observer {
    fn broker_candidates(&self) -> Vec<CompletionCandidate> {
        let value = |broker: &super::ObservedBroker| {
            let leaders = self.partitions.broker_partition_counts(broker.id).leaders;
            let note = match &broker.state {
                BrokerState::Running if broker.is_controller_only => "dedicated controller".to_owned(),
                BrokerState::Running if self.controller == Some(broker.id) => format!("controller, leads {leaders}"),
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
            };
            CompletionCandidate { text: broker.id.to_string(), note, is_rejected: false }
        };
        self.brokers.values().filter(|broker| !(broker.is_controller_only && self.is_attached)).map(value).collect()
    }

    fn topic_candidates(&self, start: &str) -> Vec<CompletionCandidate> {
        let names = self.image.topic_ids.range(start.to_owned()..).map(|(name, _)| name);
        let value = |name: &String| {
            let partitions = self.image.topic_by_name(name).map_or(0, |topic| topic.partitions.len());
            let note = format!("{partitions} partition{}", if partitions == 1 { "" } else { "s" });
            CompletionCandidate { text: name.clone(), note, is_rejected: false }
        };
        names.take_while(|name| name.starts_with(start)).take(VALUES_MAX).map(value).collect()
    }

    fn partition_candidates(&self, start: &str) -> Vec<CompletionCandidate> {
        let names = self.partitions.names_with_prefix(start).take(VALUES_MAX);
        let value = |name: &kafkarium_view::PartitionName| {
            let known = self.partitions.by_name(&name.topic, name.partition);
            let leader = known.and_then(|known| known.reachable_leader(&self.liveness));
            let is_stalled = known.is_some_and(|known| known.counted.severity == PartitionSeverity::Stalled);
            let note = match leader {
                Some(leader) if is_stalled => format!("led by {leader}, stalled"),
                Some(leader) => format!("led by {leader}"),
                None => "no leader".to_owned(),
            };
            CompletionCandidate { text: name.to_string(), note, is_rejected: false }
        };
        names.map(value).filter(|value| value.text.starts_with(start)).collect()
    }

    fn group_candidates(&self, start: &str) -> Vec<CompletionCandidate> {
        let word = |state: GroupState| match state {
            GroupState::Empty => "empty",
            GroupState::Stable => "stable",
            GroupState::NoCoordinator => "without a coordinator",
            GroupState::Preparing | GroupState::Completing | GroupState::Assigning | GroupState::Reconciling => {
                "rebalancing"
            }
        };
        let value = |(name, state): (&Arc<str>, GroupState)| CompletionCandidate {
            text: name.to_string(),
            note: word(state).to_owned(),
            is_rejected: false,
        };
        self.groups.with_prefix(start).take(VALUES_MAX).map(value).collect()
    }

    fn transactional_id_candidates(&self, start: &str) -> Vec<CompletionCandidate> {
        self.coordinated.transactional_id_completions(&self.liveness, start, VALUES_MAX)
    }

    fn setting_candidates(&self, start: &str) -> Vec<CompletionCandidate> {
        let defs = config_table::TOPIC_CONFIGS.iter().chain(config_table::BROKER_CONFIGS);
        let names: BTreeSet<&str> = defs.map(|def| def.name).filter(|name| name.starts_with(start)).collect();
        let value = |name: &str| CompletionCandidate { text: name.to_owned(), ..CompletionCandidate::default() };
        names.into_iter().map(value).collect()
    }
}
