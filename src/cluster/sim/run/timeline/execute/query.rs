//! The facts for conditions and selectors in a simulated cluster, at the present moment.
//!
//! Invariants: metadata is that of the broker that has applied most of it, or had before the last
//! one stopped. The functions are those of a live cluster (`engine/controller/partition_health.rs`,
//! `engine/group/offsets.rs`, `observer/pipelines`). The state of records comes from their
//! consumers.

use super::STARTUP_TIMEOUT_MS;
use crate::world::{SimBroker, SimProcessState, World, wall_time};
use kafkarium_base::config::{ClusterConfig, TopicConfig};
use kafkarium_command::predicate::{
    ClusterFacts, Count, DownRule, GroupPredicateValues, NodeActivity, NodeFacts, PartitionFacts,
    PartitionMetric, PipelinePredicateDirection, ProducerFacts, RecordMetric, down_brokers,
};
use kafkarium_command::{CoordinatorLookup, PartitionArg};
use kafkarium_engine::broker::Broker;
use kafkarium_engine::controller::configs::{min_insync_replicas, topic_config};
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::controller::record::PartitionState;
use kafkarium_engine::group;
use kafkarium_engine::group::snapshot::GroupSnapshot;
use kafkarium_engine::observe::BrokerSnapshotScope;
use kafkarium_engine::share::snapshot::SharePartitionSnapshot;
use kafkarium_engine::txn::TransactionCoordinators;
use kafkarium_observer::accounts::AccountReader;
use kafkarium_observer::observation::groups::{
    ReadableRecords, UncommittedPartitions, group_predicate_stats, group_state,
};
use kafkarium_observer::observation::shares::{self, ShareLagInput};
use kafkarium_observer::observation::{ClusterTime, partition_facts, producer_facts};
use kafkarium_observer::pipelines::{PipelineConsumerGroup, PipelineGraphInput, build_pipelines};
use kafkarium_observer::subscriptions::topics_of_members;
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_view::ledger::count_records;
use kafkarium_view::{BrokerState, PartitionName, PipelineGraph, SharePartitionView, ViewTimeMode};
use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

/// The metadata of the broker that has applied most of it; while none runs, what was known before.
pub(crate) fn newest_image(world: &World) -> Option<&Arc<MetadataImage>> {
    world.newest_image()
}

impl World {
    /// Whether a broker runs and serves clients.
    pub(crate) fn is_serving(&self, id: BrokerId) -> bool {
        let runs = |node: &&SimBroker| node.power == SimProcessState::On;
        self.nodes
            .get(&id)
            .filter(runs)
            .and_then(|node| node.broker.as_ref())
            .is_some_and(Broker::serves_clients)
    }

    /// The brokers that have been down for so long that an ISR which has them is outdated.
    pub(crate) fn long_down_brokers(&self) -> Vec<BrokerId> {
        down_brokers(self, DownRule::AfterTwoSessions)
    }

    fn facts_of<'a>(&self, name: (&'a str, i32), state: &'a PartitionState) -> PartitionFacts<'a> {
        let min_isr = newest_image(self).zip(self.cluster_config()).map(|(image, config)| {
            state.effective_min_isr(min_insync_replicas(image, config, name.0))
        });
        partition_facts(name, state, serving_leader(self, state), min_isr)
    }

    /// Reads the accounts of the producers; `None` before there is any metadata.
    pub(crate) fn read_accounts<T>(&self, read: impl FnOnce(AccountReader) -> T) -> Option<T> {
        let image = newest_image(self)?;
        let has_leader =
            |id| image.partition(id).is_some_and(|state| serving_leader(self, state).is_some());

        let traffic = self.client_traffic();
        let loads = self.load_accounts();
        Some(read(AccountReader {
            accounts: Some(traffic.accounts()),
            loads: &loads,
            audit: self.audited_losses(),
            image,
            loss_doubt: None,
            has_leader: Box::new(has_leader),
        }))
    }

    fn cluster_config(&self) -> Option<&ClusterConfig> {
        Some(&self.nodes.values().next()?.config.cluster)
    }
}

/// A partition's leader, if it serves clients.
pub(super) fn serving_leader(world: &World, state: &PartitionState) -> Option<BrokerId> {
    state.reachable_leader(|broker| world.is_serving(broker))
}

/// The state of a broker's process. Only an observer knows how a process has ended.
pub(super) fn broker_state(world: &World, id: BrokerId) -> Option<BrokerState> {
    let node = world.nodes.get(&id)?;
    let is_fenced = || {
        newest_image(world)
            .and_then(|image| image.brokers.get(&id))
            .is_none_or(|known| known.fenced)
    };
    Some(match node.power {
        SimProcessState::Off => BrokerState::Killed,
        SimProcessState::Suspended => BrokerState::Suspended,
        SimProcessState::On if node.config.is_dedicated_controller => BrokerState::Running,
        SimProcessState::On if !world.is_serving(id) => BrokerState::Starting,
        SimProcessState::On if is_fenced() => BrokerState::Fenced,
        SimProcessState::On => BrokerState::Running,
    })
}

pub(super) fn resolve_partition_id(world: &World, partition: &PartitionArg) -> Option<PartitionId> {
    let image = newest_image(world)?;
    let id = PartitionId::new(*image.topic_ids.get(&partition.topic)?, partition.partition);
    image.partition(id).map(|_| id)
}

/// The coordinator of a group: the leader of its partition.
fn group_coordinator(world: &World, group: &str) -> Option<BrokerId> {
    let image = newest_image(world)?;
    serving_leader(world, image.partition(group::partition_of(image, group)?)?)
}

/// What the group coordinator and the transaction coordinator know of a name.
fn look_up_coordinators(world: &World, name: &str) -> [CoordinatorLookup; 2] {
    let look_up = |partition: Option<PartitionId>, knows: &dyn Fn(&Broker) -> bool| {
        let Some(state) = partition.and_then(|id| newest_image(world)?.partition(id)) else {
            return CoordinatorLookup::NoTopic;
        };
        let leader = serving_leader(world, state)
            .and_then(|id| Some((id, world.nodes[&id].broker.as_ref()?)));
        match leader {
            Some((id, broker)) if knows(broker) => CoordinatorLookup::Known(id),
            Some((id, _)) => CoordinatorLookup::Unknown(id),
            None => CoordinatorLookup::NoLeader,
        }
    };
    let knows_transaction = |broker: &Broker| {
        broker
            .transaction_coordinators()
            .shards()
            .any(|shard| shard.latest_states().any(|(id, _)| **id == *name))
    };

    let image = newest_image(world);
    [
        look_up(image.and_then(|image| group::partition_of(image, name)), &|broker| {
            broker.group_snapshot(name).is_some()
        }),
        look_up(
            image.and_then(|image| TransactionCoordinators::partition_of(image, name)),
            &knows_transaction,
        ),
    ]
}

/// What clients do with topics. It includes the `requested` group even if that has no members.
pub(super) fn build_pipeline_graph(world: &World, requested: Option<&str>) -> PipelineGraph {
    let Some(image) = newest_image(world) else { return PipelineGraph::default() };

    let mut groups = Vec::new();
    for (id, broker) in
        world.nodes.iter().filter_map(|(id, node)| Some((*id, node.broker.as_ref()?)))
    {
        let snapshots = broker.group_coordinators().snapshot(image, &broker.config().cluster);
        let coordinated =
            snapshots.iter().filter(|group| group::coordinator_of(image, &group.group) == Some(id));

        groups.extend(coordinated.map(|group| {
            let mut input = PipelineConsumerGroup::from_snapshot(group, |topic, partition| {
                world.partition_metric(
                    PartitionMetric::HighWatermark,
                    &PartitionArg { topic: topic.to_owned(), partition },
                    None,
                )
            });
            input.mark_lower_bounds(&find_uncommitted(world, group).topics());
            let shared = share_partition_views(world, &group.group);
            input.add_share_lags(
                shared.iter().map(|one| (&one.name.topic, one.available + one.acquired)),
            );
            input
        }));
    }

    groups.sort_by(|one, other| one.name.cmp(&other.name));
    PipelineConsumerGroup::include_requested(&mut groups, requested);

    let moment = ClusterTime {
        at_ms: world.now.as_millis(),
        wall_ms: wall_time(world.now).0,
        clock: ViewTimeMode::default(),
    };
    build_pipelines(&PipelineGraphInput {
        moment,
        flows: &world.client_traffic(),
        image,
        groups: &groups,
        topic: &|_| None,
        samples: 0,
    })
}

/// The offsets that a lag counts in the leader's log. They end at the high watermark, or at what
/// earlier leaders have committed there if that is more.
fn readable_offsets(world: &World, id: PartitionId) -> Option<Range<i64>> {
    let leader = world.nodes.get(&newest_image(world)?.partition(id)?.leader?)?;
    let scope =
        BrokerSnapshotScope { partitions: Some(vec![id]), ..BrokerSnapshotScope::default() };
    let replica = leader.broker.as_ref()?.replica_manager().snapshot(&scope).pop()?;

    let commits = world.committed_epochs(id);
    let committed = commits.map_or(0, |all| all.end_in_log(&replica.epochs, replica.log_end));
    Some(replica.log_start..replica.high_watermark.max(committed))
}

/// Sets the lag of a share group, as the leaders and the coordinators report it.
fn add_share_lag(world: &World, group: &GroupSnapshot, values: &mut GroupPredicateValues) {
    let Some(image) = newest_image(world) else { return };
    let serving = world.nodes.iter().filter(|(id, _)| world.is_serving(**id));
    let brokers = serving.filter_map(|(_, node)| node.broker.as_ref());
    let stored: Vec<_> = brokers.flat_map(Broker::stored_share_progress).collect();
    let reports = share_leader_reports(world, &group.group);

    let input = ShareLagInput {
        stored: stored.iter().filter(|progress| progress.group == group.group).collect(),
        reports: reports.iter().collect(),
        topics: topics_of_members(group),
    };
    input.apply_to(values, image, |id| {
        // Without a leader, the last high watermark counts.
        readable_offsets(world, id).or_else(|| Some(0..world.committed_epochs(id)?.newest_end()))
    });
}

fn find_uncommitted(world: &World, group: &GroupSnapshot) -> UncommittedPartitions {
    let records_of = |topic: &str, partition| {
        let name = PartitionArg { topic: topic.to_owned(), partition };
        let partition = resolve_partition_id(world, &name)?;
        Some(ReadableRecords { partition, offsets: readable_offsets(world, partition) })
    };

    // A condition is evaluated after every event, and most need no copy of the traffic.
    let traffic = LazyCell::new(|| world.client_traffic());
    UncommittedPartitions::find(group, world.subscriptions(), || &*traffic, records_of)
}

/// The reports of the serving leaders about a share group.
fn share_leader_reports(world: &World, group: &str) -> Vec<SharePartitionSnapshot> {
    let leader_of = |id| serving_leader(world, newest_image(world)?.partition(id)?);

    let mut reports = Vec::new();
    for (id, node) in &world.nodes {
        let all = node.broker.iter().flat_map(|broker| broker.share_partition_snapshots(group));
        reports.extend(all.filter(|report| leader_of(report.partition) == Some(*id)));
    }
    reports
}

/// The partitions that a share group reads, as their leaders report them.
fn share_partition_views(world: &World, group: &str) -> Vec<SharePartitionView> {
    let Some(image) = newest_image(world) else { return Vec::new() };
    let shared = |one: SharePartitionSnapshot| {
        let topic = image.topics.get(&one.partition.topic)?;
        let partition =
            PartitionArg { topic: topic.name.clone(), partition: one.partition.partition };
        let name = PartitionName::new(&partition.topic, partition.partition);
        Some(shares::to_share_partition(
            &one,
            name,
            world.partition_metric(PartitionMetric::HighWatermark, &partition, None),
        ))
    };
    share_leader_reports(world, group).into_iter().filter_map(shared).collect()
}

impl ClusterFacts for World {
    fn session_timeout_ms(&self) -> u64 {
        self.cluster_config().map_or(0, |config| config.broker_session_timeout_ms)
    }

    fn node_facts(&self) -> Vec<NodeFacts<'_>> {
        let facts = self.nodes.iter().map(|(id, node)| NodeFacts {
            id: *id,
            rack: node.config.rack.as_deref(),
            activity: match node.power {
                SimProcessState::Off => NodeActivity::Ended,
                SimProcessState::Suspended => NodeActivity::Suspended,
                _ if node.config.is_dedicated_controller || self.is_serving(*id) => {
                    NodeActivity::Responsive
                }
                SimProcessState::On => NodeActivity::Starting,
            },
            down_for_ms: self.now.as_millis().saturating_sub(node.down_since.as_millis()),
            is_only_listed: false,
        });
        facts.collect()
    }

    /// A live cluster's `start` ends when the broker serves. Here time is paused meanwhile, so one
    /// that starts counts for as long as a start can take.
    fn alive_count(&self) -> usize {
        let is_alive = |(id, node): &(&BrokerId, &SimBroker)| match broker_state(self, **id) {
            Some(BrokerState::Starting) => {
                self.now < node.started_at.plus_millis(STARTUP_TIMEOUT_MS)
            }
            state => state == Some(BrokerState::Running),
        };
        self.brokers().filter(is_alive).count()
    }

    /// Before the metadata has voters, they are those with which the cluster was made.
    fn voters(&self) -> Vec<BrokerId> {
        match newest_image(self) {
            Some(image) if !image.voters.is_empty() => image.voters.keys().copied().collect(),
            _ => {
                let ids = self.nodes.keys().copied();
                ids.filter(|id| self.nodes[id].config.initial_voters.contains_key(id)).collect()
            }
        }
    }

    fn controller(&self) -> Option<BrokerId> {
        let active = self
            .nodes
            .iter()
            .filter(|(_, node)| node.power == SimProcessState::On)
            .filter_map(|(id, node)| {
                let broker = node.broker.as_ref().filter(|broker| broker.is_active_controller())?;
                Some((broker.metadata_image().end_offset, *id))
            });
        active.max().map(|(_, id)| id)
    }

    fn quorum_epoch(&self) -> Option<i32> {
        self.nodes.values().filter_map(|node| Some(node.broker.as_ref()?.quorum().epoch())).max()
    }

    fn look_up_coordinators(&self, name: &str) -> [CoordinatorLookup; 2] {
        look_up_coordinators(self, name)
    }

    fn fault_count(&self) -> usize {
        self.faults.list(&self.links, self.now).len()
    }

    fn partition_facts(&self, partition: &PartitionArg) -> Option<PartitionFacts<'_>> {
        let topic = newest_image(self)?.topic_by_name(&partition.topic)?;
        let state = topic.partition(partition.partition)?;
        Some(self.facts_of((&topic.name, partition.partition), state))
    }

    fn all_partitions(&self) -> Box<dyn Iterator<Item = PartitionFacts<'_>> + '_> {
        let partitions = newest_image(self).into_iter().flat_map(|image| image.partitions());
        Box::new(
            partitions.map(|(id, topic, state)| self.facts_of((&topic.name, id.partition), state)),
        )
    }

    /// A value of the replica `on` a broker, or else of the leader's. Without a broker, the leader
    /// epoch is that of the metadata.
    fn partition_metric(
        &self,
        metric: PartitionMetric,
        partition: &PartitionArg,
        on: Option<BrokerId>,
    ) -> Option<i64> {
        let id = resolve_partition_id(self, partition)?;
        let state = newest_image(self)?.partition(id)?;
        let node = || self.nodes.get(&on.or(state.leader)?);
        let replica = || {
            let scope = BrokerSnapshotScope {
                partitions: Some(vec![id]),
                ..BrokerSnapshotScope::default()
            };
            node()?.broker.as_ref()?.replica_manager().snapshot(&scope).into_iter().next()
        };

        match metric {
            PartitionMetric::MinIsr => self.partition_facts(partition)?.min_isr?.try_into().ok(),
            PartitionMetric::LeaderEpoch if on.is_none() => Some(i64::from(state.leader_epoch)),
            PartitionMetric::LeaderEpoch => {
                replica().map(|replica| i64::from(replica.leader_epoch))
            }
            PartitionMetric::HighWatermark => replica().map(|replica| replica.high_watermark),
            // A replica that was never written to has no log yet.
            _ if !state.replicas.contains(&node()?.config.broker) => None,
            PartitionMetric::LogEndOffset => {
                Some(node()?.disk.partition_log(id).map_or(0, |log| log.end_offset))
            }
            PartitionMetric::LogStartOffset => {
                Some(node()?.disk.partition_log(id).map_or(0, |log| log.start_offset))
            }
        }
    }

    fn topic_config(&self, topic: &str) -> Option<TopicConfig> {
        Some(topic_config(newest_image(self)?, self.cluster_config()?, topic))
    }

    fn producer_names(&self) -> BTreeSet<Arc<str>> {
        self.read_accounts(|accounts| accounts.names()).unwrap_or_default()
    }

    fn producer_facts(&self, name: &str) -> Option<ProducerFacts> {
        let account = self.read_accounts(|accounts| accounts.account(name))??;
        Some(producer_facts(account, wall_time(self.now).0))
    }

    fn longest_outage_ms(&self, topic: &str) -> Count {
        let id = newest_image(self).and_then(|image| image.topic_ids.get(topic));
        match (&self.observed_outages, id) {
            (Some(outages), Some(id)) => {
                Count::Exact(outages.longest_ms(*id, self.now.as_millis()))
            }
            (Some(_), None) => Count::unknown("there is no such topic"),
            (None, _) => Count::unknown("nothing observes this run"),
        }
    }

    fn record_count(&self, metric: RecordMetric) -> Count {
        count_records(metric, self.ledger_report().as_ref(), self.audited_losses())
    }

    fn reprocessed_records(&self, group: &str) -> Option<u64> {
        self.command_ledger.processed.reprocessed().get(group).copied()
    }

    fn request_count(&self, client: &str, api: ApiKey) -> Option<u64> {
        Some(self.request_counts().sum(client, api))
    }

    fn applications_using_topic(
        &self,
        access: PipelinePredicateDirection,
        topic: &str,
    ) -> Option<Vec<String>> {
        newest_image(self)?.topic_by_name(topic)?;
        Some(build_pipeline_graph(self, None).applications_accessing(access, topic))
    }

    fn group_metrics(&self, name: &str) -> Option<GroupPredicateValues> {
        let broker = self.nodes.get(&group_coordinator(self, name)?)?.broker.as_ref()?;
        let snapshot = broker.group_snapshot(name)?;
        let end = |topic: &str, partition| {
            let partition = PartitionArg { topic: topic.to_owned(), partition };
            self.leader(&partition)??;
            Some(readable_offsets(self, resolve_partition_id(self, &partition)?)?.end)
        };

        let mut values = group_predicate_stats(&snapshot, group_state(&snapshot), end)?;
        find_uncommitted(self, &snapshot).apply_to(&mut values);
        if values.is_share_group {
            add_share_lag(self, &snapshot, &mut values);
            values.share_stats = shares::sum_share_stats(&share_partition_views(self, name));
        }
        Some(values)
    }
}
