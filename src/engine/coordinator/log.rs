//! The partitions of internal topics as coordinators see them: changes of the leader and of the
//! high watermark, and reads of the whole log (Kafka's `CoordinatorLoader`).
//!
//! Invariant: records that a coordinator has appended are committed only when the high watermark
//! has passed them. Reads for a coordinator that loads also return uncommitted records.
//!
//! The meaning of the records is unknown here. Appends are in `replica/append.rs`.

use crate::io::Ctx;
use crate::replica::ReplicaManager;
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::PartitionId;

/// What a coordinator needs to know of a partition that this broker leads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct CoordinatorLogInfo {
    pub leader_epoch: i32,
    /// The log start offset.
    pub log_start: i64,
    /// The log end offset.
    pub log_end: i64,
    /// The size of the log, in bytes, with deleted records in its first segment.
    pub size_bytes: u64,
    /// Records below are on every in-sync replica.
    pub high_watermark: i64,
    /// The largest batch that the partition accepts, in bytes.
    pub max_batch_bytes: usize,
}

impl ReplicaManager {
    /// A partition, if this broker leads it.
    pub(crate) fn leader_log_info(&self, id: PartitionId) -> Option<CoordinatorLogInfo> {
        let replica = self.leader_replica(id)?;
        Some(CoordinatorLogInfo {
            leader_epoch: replica.leader_epoch,
            log_start: replica.log.start_offset(),
            log_end: replica.log.end_offset(),
            size_bytes: replica.log.size_bytes(),
            high_watermark: replica.high_watermark,
            max_batch_bytes: usize::try_from(replica.config.max_message_bytes)
                .unwrap_or(usize::MAX),
        })
    }

    /// Reads batches from an offset on, committed or not, for a coordinator that loads.
    ///
    /// # Errors
    /// `NOT_LEADER_OR_FOLLOWER`, or `KAFKA_STORAGE_ERROR` if the read fails.
    pub(crate) fn read_as_coordinator(
        &self,
        cx: &mut Ctx,
        id: PartitionId,
        from: i64,
        max_bytes: usize,
    ) -> Result<Vec<Batch>, ErrorCode> {
        let log = self.partition_log(id).ok_or(ErrorCode::NotLeaderOrFollower)?;
        let read = log.read(cx.log_reader(), from, max_bytes, log.end_offset());
        read.map_err(|error| ReplicaManager::on_read_error(cx, &error))
    }
}
