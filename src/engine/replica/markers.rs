//! Transaction markers that a partition leader writes: they are appended like a coordinator's
//! records, and acknowledged when the high watermark has passed them.

use super::purgatory::{
    DelayedOperationResponse, ParkedRequestPartition, PurgatoryCondition, ResponseIndex,
};
use super::{NO_LEADER_EPOCH, ReplicaManager, ReplicaManagerContext, RequiredReplicaRole};
use crate::io::Ctx;
use crate::mutate::Mutate;
use crate::replica::append::BelowMinIsr;
use crate::rpc::RpcTracker;
use crate::txn::markers::{TxnMarkerId, marker_batch};
use crate::txn::metadata::EPOCH_BUMP_VERSION;
use kafkarium_base::log_summary::DescribedProducerState;
use kafkarium_base::mutant::Mutant;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::PartitionId;
use kafkarium_protocol::peer::TxnMarker;

impl ReplicaManager {
    /// Writes a marker; [`ReplicaManager::take_marker_results`] returns the result.
    ///
    /// # Errors
    /// If it cannot be written: `UNKNOWN_TOPIC_OR_PARTITION`, `NOT_LEADER_OR_FOLLOWER`,
    /// `NOT_ENOUGH_REPLICAS`, `INVALID_PRODUCER_EPOCH`, `TRANSACTION_COORDINATOR_FENCED`, or why
    /// the log refuses.
    pub(crate) fn write_marker(
        &mut self,
        cx: &mut Ctx,
        rpc: &mut RpcTracker,
        env: &ReplicaManagerContext,
        id: PartitionId,
        marker: &TxnMarker,
        target: TxnMarkerId,
    ) -> Result<(), ErrorCode> {
        let offset = self.append_marker(cx, env, id, marker)?;
        if cx.has_mutant(Mutant::MarkerAnsweredAtOnce) {
            self.marker_results.push((target, ErrorCode::None));
            return Ok(());
        }

        let wait = ParkedRequestPartition {
            at: ResponseIndex::default(),
            partition: id,
            offset,
            wait_for: PurgatoryCondition::Replicated,
            is_done: false,
        };
        let deadline = cx.now.plus_millis(env.config.peer_request_timeout_ms);
        let pending = DelayedOperationResponse::Marker { target, error: ErrorCode::None };
        self.park_request(cx, None, Some(deadline), pending, vec![wait]);

        self.complete_replicated_waits(cx, env, id);
        self.flush_coordinator_writes(cx, rpc, env);
        Ok(())
    }

    /// Appends a marker. Returns the offset after it.
    ///
    /// # Errors
    /// As [`ReplicaManager::write_marker`].
    pub(crate) fn append_marker(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        id: PartitionId,
        marker: &TxnMarker,
    ) -> Result<i64, ErrorCode> {
        let replica =
            self.find_serving_replica(env, id, NO_LEADER_EPOCH, RequiredReplicaRole::Leader)?;
        let leader_epoch = replica.leader_epoch;

        // Version 2 bumps the epoch before the marker: one in the epoch of an open transaction is
        // late, and must not end a later one (KIP-890). Without an open transaction it is a
        // repetition (KAFKA-19999).
        let is_late = marker.transaction_version >= EPOCH_BUMP_VERSION
            && replica.log.has_open_transaction(marker.producer_id, marker.producer_epoch);
        let is_late = cx.mutate(Mutant::MarkerRepetitionRefused, is_late, || {
            let has_reached_marker_epoch = |known: DescribedProducerState| {
                known.producer_id == marker.producer_id
                    && known.producer_epoch >= marker.producer_epoch
            };
            is_late || replica.log.producers().any(has_reached_marker_epoch)
        });
        if is_late {
            return Err(ErrorCode::InvalidProducerEpoch);
        }

        let batch = marker_batch(marker, cx.wall.0);
        let end = self.append_as_coordinator(
            cx,
            env,
            id,
            leader_epoch,
            vec![batch],
            BelowMinIsr::Refuse,
        )?;
        self.replica_mut(id).expect("just written to").end_verification(marker.producer_id);
        Ok(end)
    }

    /// The results of markers since the last call.
    pub(crate) fn take_marker_results(&mut self) -> Vec<(TxnMarkerId, ErrorCode)> {
        std::mem::take(&mut self.marker_results)
    }
}
