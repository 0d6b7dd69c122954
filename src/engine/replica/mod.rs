//! The replicas on a broker: leaders and followers, the high watermark, ISR changes, and the
//! requests that wait for them (Kafka's `ReplicaManager`).
//!
//! Invariants:
//! - After a restart, the broker uses its logs only when it has applied metadata that contains its
//!   new registration. Older metadata can name leaders, ISRs and replicas that no longer exist.
//! - A leader's high watermark, a follower's fetch position and every acknowledgement of records
//!   use persisted offsets.
//! - A step costs as much as it changes: sets of touched partitions and of timers select the work,
//!   never a scan of all partitions (`replica_map.rs` counts). Only rare events scan all
//!   partitions. After a start, a snapshot, or a change of a broker or of its settings, they are
//!   processed in portions. A damaged read, an evicted fetch session and an exceeded memory limit
//!   take one step.
//!
//! Not here: the choice of leaders and ISRs (the controller decides), and the records (in the
//! logs).

pub(crate) mod append;
mod change_notifications;
pub(crate) mod checkpoint;
mod cleaner;
pub(crate) mod damaged;
mod due_work;
pub(crate) mod follower;
pub(crate) mod follower_sessions;
mod follower_throttle;
pub(crate) mod isr;
pub(crate) mod leader;
mod log_dirs;
mod maintenance;
pub(crate) mod markers;
mod metadata;
pub mod moves;
pub(crate) mod partition;
pub(crate) mod purgatory;
pub(crate) mod rejected_batches;
mod replica_map;
pub(crate) mod session;
mod snapshot;
mod throttle;
mod timers;
pub(crate) mod verification;
mod watermark;

#[cfg(test)]
mod tests;

use crate::controller::image::MetadataImage;
use crate::data_loss::StoreDataLoss;
use crate::io::{Ctx, LogReadError, StoreLogSummary};
use crate::log::PartitionLog;
use crate::log::future_marker::current_logs;
use crate::observe::EventKind;
use crate::rpc::{PeerRequestResult, RpcTracker};
use crate::txn::markers::TxnMarkerId;
use kafka_protocol::messages::TopicName;
use kafkarium_base::config::{ClusterConfig, TopicConfig};
use kafkarium_base::time::{Instant, Wake};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{
    BrokerId, ConnectionId, CurrentLeaderHint, LogId, PartitionId, TopicId,
};
use leader::IsrCheckContext;
use partition::Replica;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use timers::{ReplicaManagerTimer, ReplicaTimerQueue, nonzero_interval_ms};

/// An unknown leader epoch. A request with it is not fenced (KIP-320).
const NO_LEADER_EPOCH: i32 = -1;

/// The longest time until old records are first looked for (`log.initial.task.delay.ms`).
const FIRST_RETENTION_CHECK_MS: u64 = 30_000;

/// The state of the broker that the replica manager reads: configuration, epoch, metadata and
/// controller.
pub struct ReplicaManagerContext<'a> {
    /// What all brokers have in common.
    pub config: &'a ClusterConfig,
    pub broker: BrokerId,
    /// Its broker epoch, once it is registered.
    pub broker_epoch: Option<i64>,
    /// The metadata applied.
    pub image: &'a MetadataImage,
    /// The active controller, which may be this broker itself.
    pub controller: Option<BrokerId>,
    /// Whether it is fenced.
    pub is_fenced: bool,
}

impl ReplicaManagerContext<'_> {
    /// The pause after a failed request: `replica.fetch.backoff.ms`, but never 0.
    fn fetch_backoff_ms(&self) -> u64 {
        nonzero_interval_ms(self.config.replica_fetch_backoff_ms)
    }

    /// How long a leader may hold an idle fetch: `replica.fetch.wait.max.ms`, but never 0.
    fn fetch_wait_max_ms(&self) -> u64 {
        nonzero_interval_ms(self.config.replica_fetch_wait_max_ms)
    }
}

/// A step that wrote to a replica's log.
#[derive(Debug, Clone, Copy)]
struct UnpersistedWrite {
    /// The step's persist sequence number.
    seq: u64,
    partition: PartitionId,
}

/// All replicas on a broker, with their fetchers, fetch sessions and waiting requests (Kafka's
/// `ReplicaManager`).
#[derive(Debug, Clone, Default)]
pub struct ReplicaManager {
    partitions: replica_map::LocalReplicaMap,
    dirs: log_dirs::LogDirAllocator,
    /// The replicas that move to another log directory.
    pub(crate) moves: moves::LogDirMoves,
    backlog: metadata::PartitionsAwaitingMetadataUpdate,
    /// The applied metadata has this broker's latest registration.
    is_metadata_current: bool,
    controller: Option<BrokerId>,
    /// Steps that wrote to logs and are not known to be safe yet, in order.
    unpersisted_writes: VecDeque<UnpersistedWrite>,
    timers: ReplicaTimerQueue,
    maintenance: maintenance::LogMaintenanceSchedule,
    cleaner: cleaner::LogCleaner,
    /// The fetches of this broker, by the leader that they go to.
    fetchers: BTreeMap<BrokerId, follower::ReplicaFetcher>,
    /// Leaders whose fetcher may have something to send at the end of this step.
    touched_fetchers: BTreeSet<BrokerId>,
    /// The fetches of other brokers, by the follower that they come from.
    follower_sessions: BTreeMap<BrokerId, follower_sessions::FollowerFetchSession>,
    /// Followers whose waiting fetch may be answered at the end of this step.
    touched_followers: BTreeSet<BrokerId>,
    /// The limit of what this broker sends to throttled replicas.
    throttle: throttle::ReplicationThrottle,
    follower_throttle: follower_throttle::FollowerThrottle,
    client_fetches: session::BrokerFetchSessionManager,
    purgatory: purgatory::Purgatory,
    rejected: rejected_batches::RetriableBatchRejections,
    /// Replicas that have lost records.
    pub(crate) damages: damaged::DamagedReplicaTracker,
    isr_changes: isr::AlterPartitionManager,
    checkpoint: checkpoint::HighWatermarkCheckpoint,
    /// Partitions of internal topics with changes that their coordinator does not know yet.
    coordinator_changes: BTreeSet<PartitionId>,
    /// Partitions that share groups read and that have changed.
    share_changes: BTreeSet<PartitionId>,
    /// The results of transaction markers.
    marker_results: Vec<(TxnMarkerId, ErrorCode)>,
    bytes_in: u64,
    records_in: u64,
    bytes_out: u64,
}

/// Which replica may answer a request about a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RequiredReplicaRole {
    /// Only its leader.
    Leader,
    AnyReplica,
}

impl ReplicaManager {
    /// Loads the replicas whose logs a store has, with their losses. They stay idle until the
    /// metadata gives them a role.
    ///
    /// # Errors
    /// If the store cannot be read. A damaged log is no error.
    pub fn recover(cx: &mut Ctx, losses: StoreDataLoss) -> Result<ReplicaManager, LogReadError> {
        let dirs = log_dirs::LogDirAllocator::recover(cx.log_reader());
        let damages = damaged::DamagedReplicaTracker::from_losses(cx, losses);
        let checkpoint = checkpoint::HighWatermarkCheckpoint::recover(cx.log_reader());
        let mut replicas =
            ReplicaManager { dirs, damages, checkpoint, ..ReplicaManager::default() };
        replicas.migrate_legacy_checkpoint(cx);

        // Future and replaced logs also occupy an id and a directory.
        let is_data = |info: &StoreLogSummary| info.log != LogId::METADATA;
        for info in cx.log_reader().log_summaries().into_iter().filter(is_data) {
            replicas.dirs.add_log(info.log);
        }
        let current = current_logs(cx.log_reader());
        replicas.recover_moves(cx, &current);

        // The settings of the topics arrive later, with the metadata.
        let config = Arc::new(TopicConfig::default());
        for info in current.into_iter().filter(is_data) {
            let high_watermark = replicas.checkpoint.get(info.log).unwrap_or(info.start_offset);
            let id = info.partition;
            let topic = Arc::from(info.topic.as_str());
            let log = replicas.damages.recover_log(cx, &info, &config)?;
            if high_watermark > log.end_offset() {
                // The log has lost its end. With the stored value, the records that replace it
                // would count as committed after the next crash.
                replicas.checkpoint.set_and_write(cx, info.log, log.end_offset());
            }
            replicas
                .partitions
                .insert(id, Replica::new(log, topic, Arc::clone(&config), high_watermark));
        }

        Ok(replicas)
    }

    /// Lets a request change replicas, and then handles the consequences: responses, requests to
    /// other brokers, timers.
    pub(crate) fn with_step(
        &mut self,
        cx: &mut Ctx,
        rpc: &mut RpcTracker,
        env: &ReplicaManagerContext,
        change: impl FnOnce(&mut ReplicaManager, &mut Ctx),
    ) {
        self.begin_step(cx, env);
        change(self, cx);
        self.finish_step(cx, rpc, env);
    }

    /// A leader's response to a fetch, or its failure.
    pub(crate) fn on_fetch_result(
        &mut self,
        cx: &mut Ctx,
        rpc: &mut RpcTracker,
        env: &ReplicaManagerContext,
        result: PeerRequestResult,
    ) {
        self.begin_step(cx, env);
        self.handle_fetch_result(cx, rpc, env, result);
        self.finish_step(cx, rpc, env);
    }

    /// Everything written up to a step is safe now.
    pub(crate) fn on_persisted(
        &mut self,
        cx: &mut Ctx,
        rpc: &mut RpcTracker,
        env: &ReplicaManagerContext,
        seq: u64,
    ) {
        self.begin_step(cx, env);

        while let Some(write) = self.unpersisted_writes.pop_front_if(|write| write.seq <= seq) {
            let id = write.partition;
            let Some(replica) = self.partitions.get_mut(&id) else { continue };

            replica.log.on_persisted(write.seq);
            if replica.is_leader() {
                self.complete_persisted_waits(cx, env, id);
                self.raise_high_watermark(cx, env, id);
            } else {
                self.on_follower_persisted(id);
            }
        }

        self.on_moves_persisted(cx, seq);
        self.enforce_memory_limit(cx, env);
        self.finish_step(cx, rpc, env);
    }

    /// The store takes writes again: the fetchers, which paused while it was full, continue.
    pub(crate) fn on_store_writable(
        &mut self,
        cx: &mut Ctx,
        rpc: &mut RpcTracker,
        env: &ReplicaManagerContext,
    ) {
        self.begin_step(cx, env);
        self.touched_fetchers.extend(self.fetchers.keys().copied());
        self.finish_step(cx, rpc, env);
    }

    /// Runs the timers that are due.
    pub(crate) fn on_wake(
        &mut self,
        cx: &mut Ctx,
        rpc: &mut RpcTracker,
        env: &ReplicaManagerContext,
    ) {
        self.begin_step(cx, env);
        while let Some(timer) = self.timers.pop_due(cx.now) {
            self.on_timer(cx, env, timer);
        }
        self.finish_step(cx, rpc, env);
    }

    /// When the next timer is due.
    pub fn next_wake(&self) -> Option<Wake> {
        self.timers.next_wake()
    }

    /// In a controlled shutdown: writes all checkpoints now, so that the next start has nothing to
    /// read again.
    pub(crate) fn on_shutdown(&mut self, cx: &mut Ctx) {
        self.checkpoint_high_watermarks(cx);
        self.write_log_checkpoints(cx, usize::MAX);
    }

    /// How many replicas were accessed since the last call.
    #[cfg(test)]
    fn take_access_count(&self) -> usize {
        self.partitions.take_access_count()
    }

    /// Whether the applied metadata has this broker's latest registration.
    pub(crate) fn is_metadata_current(&self) -> bool {
        self.is_metadata_current
    }

    /// A client has disconnected: removes its waiting requests. Its fetch sessions stay, as in
    /// Kafka.
    pub fn on_connection_closed(&mut self, connection: ConnectionId) {
        for parked in self.purgatory.request_ids_for(connection) {
            self.cancel_parked_request(parked);
        }
        self.cancel_connection_fetches(connection);
    }

    /// Bytes of records received from clients since the start.
    pub fn bytes_in(&self) -> u64 {
        self.bytes_in
    }

    /// Records received from clients since the start.
    pub fn records_in(&self) -> u64 {
        self.records_in
    }

    /// Bytes of records sent to clients since the start.
    pub fn bytes_out(&self) -> u64 {
        self.bytes_out
    }

    /// How many requests of clients wait.
    pub fn parked_request_count(&self) -> usize {
        self.purgatory.len() + self.client_fetches.parked_count()
    }

    /// Runs a timer that is due.
    fn on_timer(&mut self, cx: &mut Ctx, env: &ReplicaManagerContext, timer: ReplicaManagerTimer) {
        match timer {
            ReplicaManagerTimer::Parked(parked) => self.expire_parked_request(cx, env, parked),
            ReplicaManagerTimer::ClientFetch(parked) => self.expire_client_fetch(cx, env, parked),
            ReplicaManagerTimer::PeerFetch(peer) => self.expire_follower_fetch(cx, peer),
            ReplicaManagerTimer::Throttle(peer) => self.unthrottle_follower(peer),
            ReplicaManagerTimer::FollowerThrottle => self.end_follower_pause(),
            ReplicaManagerTimer::FetchPartition(leader, id) => self.resume_fetching(leader, id),
            ReplicaManagerTimer::Fetcher(leader) => {
                self.touched_fetchers.insert(leader);
            }
            ReplicaManagerTimer::Lag(id) => self.on_lag_timer(cx, env, id),
            ReplicaManagerTimer::Isr(id) => self.maybe_change_isr(cx, env, id),
            ReplicaManagerTimer::AlterPartition => self.isr_changes.end_backoff(),
            ReplicaManagerTimer::Metadata => self.resume_backlog(cx, env),
            ReplicaManagerTimer::Checkpoint => self.checkpoint_high_watermarks(cx),
            ReplicaManagerTimer::LogCheckpoints => {
                self.write_log_checkpoints(cx, env.config.partitions_per_step)
            }
            ReplicaManagerTimer::Retention => self.run_retention(cx, env, false),
            ReplicaManagerTimer::OwnRetention => self.run_retention(cx, env, true),
            ReplicaManagerTimer::Producers => self.expire_producers(cx, env),
            ReplicaManagerTimer::Cleaner => self.run_cleaner_step(cx, env),
            ReplicaManagerTimer::Moves => self.run_log_move_step(cx, env),
        }
    }

    /// Before every input: checks whether the metadata has become current, and whether the
    /// controller has changed.
    fn begin_step(&mut self, cx: &mut Ctx, env: &ReplicaManagerContext) {
        if self.controller != env.controller {
            self.controller = env.controller;
            self.isr_changes.on_controller_changed();
        }

        if !self.is_metadata_current && env.broker_epoch.is_some() {
            let registered_epoch =
                env.image.brokers.get(&env.broker).map(|registered| registered.broker_epoch);
            if registered_epoch == env.broker_epoch {
                self.is_metadata_current = true;
                self.complete_log_recovery(cx, env);
                self.start_maintenance_timers(cx.now, env.config);
                self.back_off_cleaner(cx.now, env);
                self.apply_full_image(cx, env);
                self.resume_moves(cx);
            }
        }
    }

    /// Schedules the first round of each regular task. Each round schedules the next one.
    fn start_maintenance_timers(&mut self, now: Instant, config: &ClusterConfig) {
        let first_retention_ms = config.retention_check_interval_ms.min(FIRST_RETENTION_CHECK_MS);
        for (delay_ms, timer) in [
            (first_retention_ms, ReplicaManagerTimer::Retention),
            (config.own_retention_check_interval_ms, ReplicaManagerTimer::OwnRetention),
            (config.producer_id_expiration_check_interval_ms, ReplicaManagerTimer::Producers),
            (maintenance::LOG_CHECKPOINT_INTERVAL_MS, ReplicaManagerTimer::LogCheckpoints),
        ] {
            self.timers.set(now.plus_millis(delay_ms), timer);
        }
    }

    /// After every input: handles what was touched, in an order in which each step sees the
    /// previous ones.
    fn finish_step(&mut self, cx: &mut Ctx, rpc: &mut RpcTracker, env: &ReplicaManagerContext) {
        self.complete_ready_client_fetches(cx, env);
        self.respond_to_ready_followers(cx);
        // The reads for these responses may have found damage.
        self.record_damaged_ranges(cx, env);

        self.send_fetches(cx, rpc, env);
        self.send_isr_changes(cx, rpc, env);
        self.write_checkpoint_if_urgent(cx);
    }

    /// A step wrote to a replica's log, which has to learn when that is safe.
    pub(crate) fn track_unpersisted_write(&mut self, cx: &Ctx, id: PartitionId) {
        let seq = cx.persist_seq();
        if let Some(replica) = self.partitions.get_mut(&id)
            && replica.last_write_seq != seq
        {
            replica.last_write_seq = seq;
            self.unpersisted_writes.push_back(UnpersistedWrite { seq, partition: id });
            self.maintenance.mark_log_changed(id, replica);
        }
    }

    /// The store could not read a log. If a part of it is damaged, this replica leaves the ISR;
    /// otherwise the broker stops.
    pub(crate) fn on_read_error(cx: &mut Ctx, error: &LogReadError) -> ErrorCode {
        match error.damaged {
            Some(_) => cx.record_damaged_read(error.clone()),
            None => cx.emit(EventKind::StorageFailed { reason: error.to_string() }),
        }
        ErrorCode::KafkaStorageError
    }

    /// The replica that may answer a request, by Kafka's order of checks
    /// (`Partition.checkCurrentLeaderEpoch`, then leadership).
    ///
    /// # Errors
    /// `UNKNOWN_TOPIC_OR_PARTITION`, `NOT_LEADER_OR_FOLLOWER`, `FENCED_LEADER_EPOCH` or
    /// `UNKNOWN_LEADER_EPOCH`; `KAFKA_STORAGE_ERROR` of a follower that lacks records.
    pub(crate) fn find_serving_replica(
        &self,
        env: &ReplicaManagerContext,
        id: PartitionId,
        current_leader_epoch: i32,
        required_role: RequiredReplicaRole,
    ) -> Result<&Replica, ErrorCode> {
        if env.image.partition(id).is_none() {
            return Err(ErrorCode::UnknownTopicOrPartition);
        }
        if !self.is_metadata_current {
            return Err(ErrorCode::NotLeaderOrFollower);
        }

        let replica = self.partitions.get(&id).ok_or(ErrorCode::NotLeaderOrFollower)?;
        replica.check_leader_epoch(current_leader_epoch)?;
        if replica.leader_epoch < 0
            || (required_role == RequiredReplicaRole::Leader && !replica.is_leader())
        {
            return Err(ErrorCode::NotLeaderOrFollower);
        }

        if !replica.is_leader() && self.damages.is_damaged(id) {
            // A reader would skip the missing records.
            return Err(ErrorCode::KafkaStorageError);
        }
        Ok(replica)
    }

    /// Forgets all producers, for the mutant that does not rebuild them.
    pub(crate) fn clear_producers(&mut self) {
        self.partitions.iter_mut().for_each(|(_, replica)| replica.log.clear_producers());
    }

    /// A partition's log.
    pub fn partition_log(&self, id: PartitionId) -> Option<&PartitionLog> {
        self.partitions.get(&id).map(|replica| &replica.log)
    }

    /// A replica, if it leads its partition.
    pub(crate) fn leader_replica(&self, id: PartitionId) -> Option<&Replica> {
        self.partitions.get(&id).filter(|replica| self.is_metadata_current && replica.is_leader())
    }

    /// A replica, to change it.
    pub(crate) fn replica_mut(&mut self, id: PartitionId) -> Option<&mut Replica> {
        self.partitions.get_mut(&id)
    }

    /// All replicas, in the order of their partitions.
    pub(crate) fn replicas(&self) -> impl Iterator<Item = (PartitionId, &Replica)> {
        self.partitions.iter().map(|(id, replica)| (*id, replica))
    }

    /// A client's fetch session.
    pub(crate) fn client_session_mut(&mut self, id: i32) -> Option<&mut session::FetchSession> {
        self.client_fetches.session_mut(id)
    }

    /// Counts a batch of records from a client.
    pub(super) fn count_records_in(&mut self, bytes: usize, records: i32) {
        self.bytes_in += u64::try_from(bytes).expect("a size fits 64 bits");
        self.records_in += u64::try_from(records).unwrap_or(0);
    }

    /// Counts bytes of sent records.
    pub(crate) fn count_bytes_out(&mut self, bytes: usize) {
        self.bytes_out += u64::try_from(bytes).expect("a size fits 64 bits");
    }

    /// The context for the ISR checks of one partition.
    fn isr_context<'a>(
        env: &ReplicaManagerContext<'a>,
        config: &'a TopicConfig,
        now: Instant,
    ) -> IsrCheckContext<'a> {
        IsrCheckContext {
            image: env.image,
            config,
            now,
            lag_time_max_ms: env.config.replica_lag_time_max_ms,
            mutant: env.config.mutant(),
        }
    }
}

/// The topic of a request, by id or else by name.
///
/// # Errors
/// `UNKNOWN_TOPIC_ID` or `UNKNOWN_TOPIC_OR_PARTITION`.
pub(crate) fn resolve_topic_id(
    image: &MetadataImage,
    name: &TopicName,
    id: uuid::Uuid,
) -> Result<TopicId, ErrorCode> {
    let id = TopicId(id);
    if id.is_none() {
        return image
            .topic_ids
            .get(name.as_str())
            .copied()
            .ok_or(ErrorCode::UnknownTopicOrPartition);
    }
    if image.topics.contains_key(&id) { Ok(id) } else { Err(ErrorCode::UnknownTopicId) }
}

/// The leader of a partition, for an error after which a client would ask for it (KIP-951); `None`
/// if the metadata does not have the partition.
pub(crate) fn leader_hint(image: &MetadataImage, id: PartitionId) -> Option<CurrentLeaderHint> {
    image
        .partition(id)
        .map(|state| CurrentLeaderHint { broker: state.leader, epoch: state.leader_epoch })
}
