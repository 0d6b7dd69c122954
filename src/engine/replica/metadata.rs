//! Applies new metadata to the replicas: creates and deletes logs, and makes replicas leaders or
//! followers (Kafka's `ReplicaManager.applyDelta`, `Partition.makeLeader` and `makeFollower`).
//!
//! Invariants: epochs only rise. A new leader adds its epoch to the log, also without records
//! (KAFKA-7415), keeps its own high watermark, and never truncates its log to it (KIP-101). A
//! replica is deleted only by metadata that includes this broker's present registration. A step
//! changes a limited number of partitions.

use super::leader::PartitionLeaderState;
use super::partition::{Replica, ReplicaRoleState};
use super::throttle::is_throttle_relaxed;
use super::timers::ReplicaManagerTimer;
use super::{ReplicaManager, ReplicaManagerContext};
use crate::controller::configs::topic_config_for_broker;
use crate::controller::image::{MetadataDelta, MetadataImage};
use crate::controller::record::{ConfigResource, PartitionState};
use crate::io::Ctx;
use crate::log::PartitionLog;
use crate::observe::EventKind;
use crate::rpc::RpcTracker;
use kafkarium_base::config::TopicConfig;
use kafkarium_base::mutant::Mutant;
use kafkarium_protocol::ids::{PartitionId, TopicId};
use std::collections::BTreeMap;
use std::sync::Arc;

/// How much more work it is to create a log or to change a role than to handle a position or a
/// decision.
const ROLE_WEIGHT: usize = 4;

/// The name and the settings of a topic, which its replicas share.
#[derive(Clone)]
struct ResolvedTopic {
    name: Arc<str>,
    config: Arc<TopicConfig>,
}

/// The configurations of topics, resolved once per portion.
type TopicConfigCache = BTreeMap<TopicId, ResolvedTopic>;

/// Partitions whose replicas have not applied all metadata. Usually the step that receives it
/// applies it all. After a start, or the loss of another broker, there are thousands, and other
/// work must not wait.
#[derive(Debug, Clone, Default)]
pub(super) struct PartitionsAwaitingMetadataUpdate {
    /// The next ones, and whether to check the settings of their topic too.
    queue: BTreeMap<PartitionId, bool>,
    /// Those that came after them.
    next_queue: BTreeMap<PartitionId, bool>,
    /// The ends of the metadata that are reached with `queue` and with `next_queue`.
    queue_end: i64,
    next_queue_end: i64,
    /// The end of the metadata that every replica has applied.
    applied_end: i64,
    is_scheduled: bool,
}

impl PartitionsAwaitingMetadataUpdate {
    /// Queues a partition. With `with_settings`, the settings of its topic are applied again too.
    fn add(&mut self, id: PartitionId, with_settings: bool) {
        *self.next_queue.entry(id).or_default() |= with_settings;
    }

    /// All changes up to an end of the metadata were added.
    fn set_metadata_end(&mut self, end_offset: i64) {
        self.next_queue_end = end_offset;
        self.advance_queue_if_empty();
    }

    /// Once the current queue is done, its metadata counts as applied, and the next queue takes its
    /// place. With two queues, `applied_end` also advances while new metadata keeps arriving.
    fn advance_queue_if_empty(&mut self) {
        if self.queue.is_empty() {
            self.applied_end = self.queue_end;
            self.queue = std::mem::take(&mut self.next_queue);
            self.queue_end = self.next_queue_end;
            if self.queue.is_empty() {
                self.applied_end = self.queue_end;
            }
        }
    }

    /// Takes the next partition, and whether to apply the settings of its topic too.
    fn pop(&mut self) -> Option<(PartitionId, bool)> {
        let (id, with_settings) = self.queue.pop_first()?;
        // Its latest state is applied, so a later entry is done too.
        let later_with_settings = self.next_queue.remove(&id).unwrap_or(false);
        Some((id, with_settings || later_with_settings))
    }

    /// Whether a partition has something to apply.
    pub(crate) fn contains(&self, id: PartitionId) -> bool {
        self.queue.contains_key(&id) || self.next_queue.contains_key(&id)
    }
}

impl ReplicaManager {
    /// Applies changes of the metadata, which `env.image` already has.
    pub(crate) fn apply_metadata(
        &mut self,
        cx: &mut Ctx,
        rpc: &mut RpcTracker,
        env: &ReplicaManagerContext,
        delta: &MetadataDelta,
    ) {
        if !delta.removed_topics.is_empty() {
            self.moves.preferred.retain(|id, _| !delta.removed_topics.contains_key(&id.topic));
        }

        let was_current = self.is_metadata_current;
        self.begin_step(cx, env);
        // Metadata that became current in this step was applied completely.
        if was_current {
            if delta.is_snapshot || !delta.configs.is_empty() {
                self.reconfigure_cleaner(env);
            }
            if delta.is_snapshot {
                self.apply_full_image(cx, env);
            } else {
                self.apply_delta(cx, env, delta);
            }
        }
        if delta.is_snapshot || !delta.configs.is_empty() {
            self.apply_broker_throttle(cx, env);
            self.apply_follower_throttle_rate(cx, env);
        }

        self.finish_step(cx, rpc, env);
    }

    /// The response to this broker's registration may have made the metadata current.
    pub(crate) fn refresh_metadata_status(
        &mut self,
        cx: &mut Ctx,
        rpc: &mut RpcTracker,
        env: &ReplicaManagerContext,
    ) {
        self.begin_step(cx, env);
        self.finish_step(cx, rpc, env);
    }

    /// The end of the metadata that every replica here has applied.
    pub(crate) fn applied_metadata_end(&self, image: &MetadataImage) -> i64 {
        if self.is_metadata_current { self.backlog.applied_end } else { image.end_offset }
    }

    /// Compares all replicas with the complete image: after the start, and when a snapshot has
    /// replaced the image.
    pub(super) fn apply_full_image(&mut self, cx: &mut Ctx, env: &ReplicaManagerContext) {
        self.reconcile_store_damage(cx, env);

        self.add_all_to_backlog();
        for (id, _, state) in env.image.partitions() {
            if state.replicas.contains(&env.broker) {
                self.backlog.add(id, true);
            }
        }

        self.backlog.set_metadata_end(env.image.end_offset);
        self.apply_backlog(cx, env);
    }

    /// Queues the partitions that a change of the metadata concerns, and applies the first portion.
    fn apply_delta(&mut self, cx: &mut Ctx, env: &ReplicaManagerContext, delta: &MetadataDelta) {
        for (topic, image) in &delta.removed_topics {
            for partition in image.partitions.keys() {
                self.backlog.add(PartitionId::new(*topic, *partition), false);
            }
        }

        for resource in &delta.configs {
            match resource {
                ConfigResource::Cluster => self.add_all_to_backlog(),
                ConfigResource::Broker(broker) if *broker == env.broker => {
                    self.add_all_to_backlog()
                }
                ConfigResource::Topic(name) => {
                    let Some(topic) = env.image.topic_by_name(name) else { continue };
                    for partition in topic.partitions.keys() {
                        self.backlog.add(PartitionId::new(topic.id, *partition), true);
                    }
                }
                ConfigResource::Broker(_)
                | ConfigResource::Group(_)
                | ConfigResource::ClientMetrics(_) => {}
            }
        }

        for id in &delta.partitions {
            self.backlog.add(*id, false);
        }

        if !delta.brokers.is_empty() {
            // Brokers joined, left, or may be in sync again: leaders with such a follower check
            // their ISR.
            let has_changed_follower = |leader: &PartitionLeaderState| {
                leader.followers.keys().any(|follower| delta.brokers.contains(follower))
            };
            for (id, replica) in self.partitions.iter() {
                if replica.as_leader().is_some_and(has_changed_follower) {
                    self.backlog.add(*id, false);
                }
            }
        }

        self.backlog.set_metadata_end(env.image.end_offset);
        self.apply_backlog(cx, env);
    }

    /// Queues all replicas of this broker, with the settings of their topics.
    fn add_all_to_backlog(&mut self) {
        for id in self.partitions.keys() {
            self.backlog.add(*id, true);
        }
    }

    /// Applies a portion of the backlog; the rest follows in the next steps.
    fn apply_backlog(&mut self, cx: &mut Ctx, env: &ReplicaManagerContext) {
        let mut configs = TopicConfigCache::new();
        for _ in 0..env.config.partitions_per_step.div_ceil(ROLE_WEIGHT) {
            let Some((id, with_settings)) = self.backlog.pop() else { break };
            self.apply_backlog_entry(cx, env, id, with_settings, &mut configs);
            self.backlog.advance_queue_if_empty();
        }

        if !self.backlog.queue.is_empty()
            && !std::mem::replace(&mut self.backlog.is_scheduled, true)
        {
            self.timers.set(cx.now.just_after(), ReplicaManagerTimer::Metadata);
        }
    }

    /// Continues where the last portion ended.
    pub(super) fn resume_backlog(&mut self, cx: &mut Ctx, env: &ReplicaManagerContext) {
        self.backlog.is_scheduled = false;
        self.apply_backlog(cx, env);
    }

    /// Applies the metadata of a partition, new settings before a new leader: with old settings, or
    /// with a recovered log's defaults, a new leader would commit records that too few replicas
    /// have.
    fn apply_backlog_entry(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        id: PartitionId,
        with_settings: bool,
        configs: &mut TopicConfigCache,
    ) {
        let state = env.image.partition(id).filter(|state| state.replicas.contains(&env.broker));
        let Some(state) = state else {
            self.remove_replica(cx, env, id);
            return;
        };

        if !self.partitions.contains_key(&id) {
            self.create_replica(cx, env, id, configs);
        } else if with_settings {
            self.configure_replica(cx, env, id, configs);
        }
        self.apply_partition_state(cx, env, id, state);

        // Another minimum, or other brokers, may raise the high watermark and let a follower join.
        self.raise_high_watermark(cx, env, id);
        self.maybe_expand_isr(cx, env, id);
    }

    /// Applies leader, replicas and ISR to an existing replica. A new leader epoch gives it a new
    /// role, and a state that is older than its own changes neither.
    fn apply_partition_state(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        id: PartitionId,
        state: &PartitionState,
    ) {
        let replica = self.partitions.get_mut(&id).expect("the replica exists");
        if state.leader_epoch > replica.leader_epoch {
            replica.partition_epoch = state.partition_epoch;
            if state.leader == Some(env.broker) {
                self.become_leader(cx, env, id, state);
            } else {
                self.become_follower(cx, env, id, state);
            }
        } else if state.leader_epoch == replica.leader_epoch
            && state.partition_epoch >= replica.partition_epoch
        {
            let is_newer = state.partition_epoch > replica.partition_epoch;
            if let ReplicaRoleState::Leader(leader) = &mut replica.role {
                // The ISR may be known already from the controller's response, which does not have
                // the replicas.
                leader.set_replicas(env.broker, &state.replicas, cx.now);
                if is_newer {
                    self.apply_isr(cx, env, id, state.partition_epoch, &state.isr, &state.elr);
                }
            } else {
                replica.partition_epoch = state.partition_epoch;
                if state.isr.contains(&env.broker) {
                    self.resume_throttled_fetch(id);
                }
            }
        }

        self.reconcile_damaged_replica(cx, env, id, state);
        self.apply_early_positions(cx, env, id);
    }

    /// Creates an empty replica without a role.
    fn create_replica(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        id: PartitionId,
        configs: &mut TopicConfigCache,
    ) {
        let ResolvedTopic { name, config } = resolve_topic_config(env, id.topic, configs);
        let dir = self.choose_log_dir(env, id);
        let mut log = PartitionLog::create(cx, self.dirs.allocate_log_id(dir), id, &name);
        log.configure(&config);
        self.partitions.insert(id, Replica::new(log, name, config, 0));
        self.mark_for_maintenance(id);
    }

    /// Applies the current settings of its topic to a replica.
    fn configure_replica(
        &mut self,
        cx: &Ctx,
        env: &ReplicaManagerContext,
        id: PartitionId,
        configs: &mut TopicConfigCache,
    ) {
        let ResolvedTopic { name, config } = resolve_topic_config(env, id.topic, configs);
        let Some(replica) = self.partitions.get_mut(&id) else { return };
        let old = &replica.config;
        let may_send_more =
            is_throttle_relaxed(old.leader_throttle.as_ref(), config.leader_throttle.as_ref(), id);
        let may_receive_more = is_throttle_relaxed(
            old.follower_throttle.as_ref(),
            config.follower_throttle.as_ref(),
            id,
        );

        replica.log.configure(&config);
        // Shared with the topic's other partitions.
        replica.topic = name;
        replica.config = config;

        self.mark_for_maintenance(id);
        if may_send_more {
            self.end_throttle_pause(cx);
        }
        if may_receive_more {
            self.reset_follower_throttle();
        }
    }

    /// This broker leads a partition in a new epoch. If it led before, waiting requests continue to
    /// wait: their records stay.
    fn become_leader(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        id: PartitionId,
        state: &PartitionState,
    ) {
        self.stop_fetching(id);
        let replica = self.partitions.get_mut(&id).expect("the replica exists");
        replica.leader = Some(env.broker);
        replica.leader_epoch = state.leader_epoch;

        replica.log.begin_epoch(cx, state.leader_epoch);

        let log_end = replica.log.end_offset();
        let mut leader =
            PartitionLeaderState::new(log_end, env.broker, &state.replicas, &state.isr, cx.now);
        leader.has_eligible_replicas = !state.elr.is_empty();
        leader.stalled_since = (replica.high_watermark < log_end).then_some(cx.now);
        let high_watermark = replica.high_watermark;

        let old_role =
            std::mem::replace(&mut replica.role, ReplicaRoleState::Leader(Box::new(leader)));
        if let ReplicaRoleState::Leader(mut old) = old_role {
            let leader = replica.as_leader_mut().expect("just made");
            leader.waits_replicated.append(&mut old.waits_replicated);
            leader.waits_persisted.append(&mut old.waits_persisted);
            leader.waits_deleted.append(&mut old.waits_deleted);
            // Positions from the old epoch do not count.
            self.deactivate_for_followers(id, old.followers.keys());
        }

        self.track_unpersisted_write(cx, id);
        self.record_coordinator_change(id);
        cx.emit(EventKind::BecameLeader {
            partition: id,
            leader_epoch: state.leader_epoch,
            log_end,
            high_watermark,
        });
        self.notify_watchers(id);
        // A leader without other in-sync replicas commits its records at once.
        self.raise_high_watermark(cx, env, id);
        self.schedule_lag_check(cx, env, id);
    }

    /// This broker follows a leader, or none while no replica can lead.
    fn become_follower(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        id: PartitionId,
        state: &PartitionState,
    ) {
        self.stop_fetching(id);
        let replica = self.partitions.get_mut(&id).expect("the replica exists");
        replica.leader = state.leader;
        replica.leader_epoch = state.leader_epoch;

        if let ReplicaRoleState::Leader(old) =
            std::mem::replace(&mut replica.role, ReplicaRoleState::Follower)
        {
            self.deactivate_for_followers(id, old.followers.keys());
            self.fail_partition_waits(cx, env, id, *old);
        }

        let leader_epoch = state.leader_epoch;
        let leader = state.leader;
        cx.emit(EventKind::BecameFollower { partition: id, leader_epoch, leader });
        self.notify_watchers(id);
        if cx.has_mutant(Mutant::TruncateToHighWatermark) {
            self.truncate_to_high_watermark(cx, id);
        }
        self.record_coordinator_change(id);

        if let Some(leader) = leader {
            if state.is_replica_damaged(env.broker) {
                self.truncate_at_damage(cx, id);
            }
            self.start_fetching(leader, id);
        }
    }

    /// This broker no longer has a replica of a partition.
    fn remove_replica(&mut self, cx: &mut Ctx, env: &ReplicaManagerContext, id: PartitionId) {
        self.clear_damage(cx, id);
        if !self.partitions.contains_key(&id) {
            return;
        }

        self.stop_fetching(id);
        self.notify_watchers(id);
        self.record_coordinator_change(id);
        self.remove_non_current_logs(cx, id);

        let replica = self.partitions.remove(&id).expect("just seen");
        self.maintenance.remove(id, &replica);
        self.checkpoint.remove(replica.log.id());
        self.prepare_log_deletion(cx, replica.log.id());
        replica.log.delete(cx);

        if let ReplicaRoleState::Leader(old) = replica.role {
            self.deactivate_for_followers(id, old.followers.keys());
            self.fail_partition_waits(cx, env, id, *old);
        }
    }
}

/// A topic's name and configuration.
fn resolve_topic_config(
    env: &ReplicaManagerContext,
    topic: TopicId,
    configs: &mut TopicConfigCache,
) -> ResolvedTopic {
    let resolved = configs.entry(topic).or_insert_with(|| {
        let name =
            env.image.topics.get(&topic).map(|topic| topic.name.as_str()).unwrap_or_default();
        let config = topic_config_for_broker(env.image, env.config, env.broker, name);
        ResolvedTopic { name: Arc::from(name), config: Arc::new(config) }
    });
    resolved.clone()
}
