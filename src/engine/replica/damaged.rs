//! Replicas that have lost records: those that the store recorded when it was opened, and batches
//! that turn out to be damaged when they are read.
//!
//! Invariants: a loss is recorded in the store before anything else, and its marker stays until the
//! replica is in sync again, is deleted, or leads because no other replica is left. A damaged
//! replica does not drop the readable records after the damage before the metadata shows that it is
//! out of ISR and ELR, unless they diverge from the leader's. A new leader epoch invalidates its
//! former positions. A damaged replica that does not lead answers no client.
//!
//! Not here: the choice of another leader (`controller/last_resort.rs`), and the metadata log
//! (`quorum/recovering_voter.rs`).

use super::{NO_LEADER_EPOCH, ReplicaManager, ReplicaManagerContext};
use crate::controller::damaged::OrphanLog;
use crate::controller::image::MetadataImage;
use crate::controller::record::PartitionState;
use crate::data_loss::{self, LostLogRange, StoreDataLoss};
use crate::io::{Ctx, LogReadError, StoreLogSummary};
use crate::log::{PartitionLog, damaged};
use crate::observe::{EventKind, TruncationReason};
use kafkarium_base::config::TopicConfig;
use kafkarium_base::mutant::Mutant;
use kafkarium_protocol::ids::PartitionId;
use kafkarium_protocol::peer::DamagedReplicas;
use std::collections::BTreeMap;
use std::ops::Range;

/// How many damaged parts are removed from a log before it counts as unreadable.
const DAMAGED_RANGES_MAX: usize = 10_000;

/// A replica that lacks records.
#[derive(Debug, Clone)]
struct DamagedReplica {
    loss: LostLogRange,
    /// The unreadable parts that are still in the log.
    ranges: Vec<Range<i64>>,
    /// The metadata shows it too: from then on, a replica in the ISR is complete.
    is_in_metadata: bool,
    /// The log was truncated at the damage, to be fetched again.
    is_truncated: bool,
}

impl DamagedReplica {
    fn new(loss: LostLogRange) -> DamagedReplica {
        DamagedReplica { loss, ranges: Vec::new(), is_in_metadata: false, is_truncated: false }
    }
}

/// The losses of the replicas on this broker.
#[derive(Debug, Clone, Default)]
pub(crate) struct DamagedReplicaTracker {
    replicas: BTreeMap<PartitionId, DamagedReplica>,
    /// Why nothing in the store could be read.
    store_loss_reason: Option<String>,
    has_new_damage: bool,
}

impl DamagedReplicaTracker {
    /// The losses that the store has recorded.
    pub(crate) fn from_losses(cx: &mut Ctx, losses: StoreDataLoss) -> DamagedReplicaTracker {
        let mut damages = DamagedReplicaTracker {
            store_loss_reason: losses.everything,
            ..DamagedReplicaTracker::default()
        };
        for (id, loss) in
            losses.partitions.into_iter().filter(|(id, _)| *id != PartitionId::METADATA)
        {
            if cx.has_mutant(Mutant::NoteRemovedTooEarly) {
                cx.write(data_loss::clear_partition_loss_op(id));
            }
            emit_log_damaged(cx, id, &loss);
            damages.replicas.insert(id, DamagedReplica::new(loss));
        }
        damages
    }

    /// Recovers a log. Records and removes what cannot be read.
    ///
    /// # Errors
    /// If the disk fails.
    pub(crate) fn recover_log(
        &mut self,
        cx: &mut Ctx,
        info: &StoreLogSummary,
        config: &TopicConfig,
    ) -> Result<PartitionLog, LogReadError> {
        let mut removed_ranges = 0;
        loop {
            let error = match PartitionLog::recover(info, cx.log_reader(), config) {
                Ok(log) => return Ok(log),
                Err(error) => error,
            };

            let range = error
                .damaged
                .clone()
                .filter(|range| !range.is_empty() && removed_ranges < DAMAGED_RANGES_MAX);
            let Some(range) = range else { return Err(error) };

            removed_ranges += 1;
            self.record_damage(cx, info.partition, &range, &error.reason);
            damaged::remove_damaged_range(cx, info, &range);
        }
    }

    /// Records that a range of a log cannot be read.
    fn record_damage(&mut self, cx: &mut Ctx, id: PartitionId, range: &Range<i64>, reason: &str) {
        let loss = LostLogRange {
            from: range.start,
            until: Some(range.end),
            is_certain: true,
            reason: reason.to_owned(),
        };
        emit_log_damaged(cx, id, &loss);

        // A replica has one loss, which spans all of its damaged ranges. An unknown end stays
        // unknown.
        let damaged = self.replicas.entry(id).or_insert_with(|| DamagedReplica::new(loss.clone()));
        damaged.loss.from = damaged.loss.from.min(loss.from);
        damaged.loss.until =
            damaged.loss.until.zip(loss.until).map(|(known, found)| known.max(found));
        damaged.loss.is_certain = true;

        let losses = StoreDataLoss {
            partitions: BTreeMap::from([(id, damaged.loss.clone())]),
            ..StoreDataLoss::default()
        };
        for op in losses.to_ops() {
            cx.write(op);
        }
    }

    /// All losses, for a registration.
    pub(crate) fn all_losses(&self) -> DamagedReplicas {
        let partitions = self.replicas.iter().map(|(id, damaged)| (*id, damaged.loss.from));
        DamagedReplicas {
            partitions: partitions.collect(),
            everything: self.store_loss_reason.is_some(),
        }
    }

    /// The losses that the metadata does not have, for a heartbeat.
    pub(crate) fn unreported_losses(&self) -> BTreeMap<PartitionId, i64> {
        let unreported = self.replicas.iter().filter(|(_, damaged)| !damaged.is_in_metadata);
        unreported.map(|(id, damaged)| (*id, damaged.loss.from)).collect()
    }

    /// Whether a replica lacks records.
    pub(crate) fn is_damaged(&self, id: PartitionId) -> bool {
        self.replicas.contains_key(&id)
    }

    /// Whether something was found since the last call.
    pub(crate) fn take_has_new_damage(&mut self) -> bool {
        std::mem::take(&mut self.has_new_damage)
    }
}

fn emit_log_damaged(cx: &mut Ctx, partition: PartitionId, loss: &LostLogRange) {
    let LostLogRange { from, until, is_certain, reason } = loss.clone();
    cx.emit(EventKind::LogDamaged { partition, from, until, is_certain, reason });
}

impl ReplicaManager {
    /// After every input: records the unreadable ranges of logs, for a report to the controller.
    pub(super) fn record_damaged_ranges(&mut self, cx: &mut Ctx, env: &ReplicaManagerContext) {
        for error in cx.take_damaged_reads() {
            let found = self
                .partitions
                .iter()
                .find(|(_, replica)| replica.log.id() == error.log)
                .map(|(id, _)| *id);
            let (Some(id), Some(range)) = (found, error.damaged) else { continue };
            let known = self.damages.replicas.get(&id);
            if known.is_some_and(|damaged| damaged.ranges.contains(&range)) {
                continue;
            }

            self.damages.record_damage(cx, id, &range, &error.reason);
            let damaged = self.damages.replicas.get_mut(&id).expect("just found");
            damaged.ranges.push(range);
            damaged.is_in_metadata = false;
            damaged.is_truncated = false;
            self.damages.has_new_damage = true;

            if env.image.partition(id).is_some_and(|state| is_damaged_leader(env, state)) {
                self.accept_data_loss(cx, id);
            }
            if cx.has_mutant(Mutant::DamagedReplicaBeginsAtOnce) {
                self.truncate_at_damage(cx, id);
            }
        }
    }

    /// Compares the losses with the complete metadata, and drops those of replicas that this broker
    /// no longer has. If nothing in the store could be read, every replica is damaged: records each
    /// one separately.
    pub(super) fn reconcile_store_damage(&mut self, cx: &mut Ctx, env: &ReplicaManagerContext) {
        let is_removed = |id: &PartitionId| {
            env.image.partition(*id).is_none_or(|state| !state.replicas.contains(&env.broker))
        };
        let removed: Vec<PartitionId> =
            self.damages.replicas.keys().copied().filter(is_removed).collect();
        for id in removed {
            self.clear_damage(cx, id);
        }

        let Some(reason) = self.damages.store_loss_reason.take() else { return };
        let mut losses = StoreDataLoss::default();
        for (id, _, _) in
            env.image.partitions().filter(|(_, _, state)| state.is_replica_damaged(env.broker))
        {
            self.damages.replicas.entry(id).or_insert_with(|| {
                let loss =
                    LostLogRange { from: 0, until: None, is_certain: true, reason: reason.clone() };
                emit_log_damaged(cx, id, &loss);
                losses.partitions.insert(id, loss.clone());
                DamagedReplica::new(loss)
            });
        }

        // The loss of the store is cleared last, so that a crash in between forgets nothing.
        for op in losses.to_ops() {
            cx.write(op);
        }
        cx.write(data_loss::clear_store_loss_op());
    }

    /// Applies a partition's metadata to its damaged replica, which may now be the leader, or in
    /// sync again.
    pub(super) fn reconcile_damaged_replica(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        id: PartitionId,
        state: &PartitionState,
    ) {
        let Some(damaged) = self.damages.replicas.get_mut(&id) else { return };
        if is_damaged_leader(env, state) {
            self.accept_data_loss(cx, id);
        } else if state.is_replica_damaged(env.broker) {
            damaged.is_in_metadata = true;
        } else if damaged.is_in_metadata && state.isr.contains(&env.broker) {
            self.clear_damage(cx, id);
            cx.emit(EventKind::LogRepaired { partition: id });
        }
    }

    /// No other replica is left: removes what cannot be read, and reports what is missing.
    fn accept_data_loss(&mut self, cx: &mut Ctx, id: PartitionId) {
        let (Some(damaged), Some(replica)) =
            (self.damages.replicas.get(&id), self.partitions.get_mut(&id))
        else {
            return;
        };
        for range in &damaged.ranges {
            replica.log.remove_damaged_range(cx, range);
        }

        let LostLogRange { from, until, is_certain, .. } = damaged.loss;
        cx.emit(EventKind::LeadsWithLoss { partition: id, from, until, is_certain });
        self.clear_damage(cx, id);
        self.track_unpersisted_write(cx, id);
        self.notify_watchers(id);
    }

    /// Another replica leads, and this one is in neither ISR nor ELR: everything from the damage on
    /// is fetched again.
    pub(super) fn truncate_at_damage(&mut self, cx: &mut Ctx, id: PartitionId) {
        let (Some(damaged), Some(replica)) =
            (self.damages.replicas.get_mut(&id), self.partitions.get_mut(&id))
        else {
            return;
        };
        let from = damaged.loss.from;
        let was_truncated = std::mem::replace(&mut damaged.is_truncated, true);
        damaged.ranges.clear();

        if was_truncated || from >= replica.log.end_offset() {
            return;
        }
        if replica.log.truncate(cx, from, TruncationReason::Damaged).is_err() {
            // The log cannot be read for the truncation, so all of it is fetched again.
            let start_offset = replica.log.start_offset();
            replica.log.reset_to_offset(cx, start_offset, TruncationReason::Damaged);
        }
        self.on_log_truncated(cx, id);
    }

    /// Logs whose partitions the metadata does not know.
    pub(crate) fn orphan_logs(&self, image: &MetadataImage) -> Vec<OrphanLog> {
        // Logs of removed partitions that are about to be deleted do not count.
        let is_orphan =
            |id: PartitionId| image.partition(id).is_none() && !self.backlog.contains(id);
        self.replicas()
            .filter(|(id, _)| is_orphan(*id))
            .map(|(partition, replica)| OrphanLog {
                partition,
                topic: replica.topic.to_string(),
                leader_epoch: replica.log.last_epoch().unwrap_or(NO_LEADER_EPOCH),
            })
            .collect()
    }

    /// Nothing is missing any more, or it is not needed.
    pub(super) fn clear_damage(&mut self, cx: &mut Ctx, id: PartitionId) {
        if self.damages.replicas.remove(&id).is_some() {
            cx.write(data_loss::clear_partition_loss_op(id));
        }
        self.resume_cleaning(cx, id);
    }
}

/// Whether this broker leads with a damaged replica, which the controller allows only if no other
/// is left.
fn is_damaged_leader(env: &ReplicaManagerContext, state: &PartitionState) -> bool {
    state.leader == Some(env.broker) && state.is_replica_damaged(env.broker)
}
