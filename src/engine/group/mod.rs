//! Group coordination (KIP-62 and later): a broker coordinates the groups whose partition of
//! `__consumer_offsets` it leads. There is one [`GroupShard`] per partition, hosted by
//! `engine/coordinator/`.
//!
//! A decision uses the image, and creates records and a response. The records go through the
//! replicated log. Only `GroupShardImage::apply_record` changes the durable state: on an active
//! coordinator, on one that loads, and after a failover. The response waits until the records are
//! committed.
//!
//! Offsets in a transaction wait in the image for the transaction marker, which the coordinator
//! writes itself.
//!
//! A group is a classic one (`classic.rs` and related files) or a consumer group (KIP-848,
//! `consumer/`), and can change from one to the other while its members run. Or it is a share group
//! (KIP-932, `share/`), or one of Kafka Streams (KIP-1071, `streams/`), and stays one. `modern.rs`
//! has the state that these three types share.

pub mod classic;
pub mod consumer;
pub mod image;
pub(crate) mod member;
mod membership;
pub mod modern;
pub mod offsets;
pub(crate) mod outcome;
mod rebalance;
pub mod record;
mod report;
pub(crate) mod responses;
pub(crate) mod session;
pub(crate) mod shard;
pub(crate) mod share;
pub(crate) mod shared_state;
pub mod snapshot;
pub(crate) mod state;
pub(crate) mod streams;

#[cfg(test)]
pub(crate) mod tests;

use crate::controller::configs::{GroupHeartbeatTimeouts, consumer_group_timeouts};
use crate::controller::image::MetadataImage;
pub use crate::coordinator::hash_to_partition;
pub use crate::coordinator::topics::OFFSETS_TOPIC;
use crate::coordinator::{CoordinatorContext, CoordinatorShards};
use crate::io::Ctx;
use crate::txn::markers::TxnMarkerId;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_protocol::peer::TxnMarker;
pub(crate) use outcome::{GroupOperationResult, GroupWriteFollowUp};
use shard::GroupShard;

/// All coordinators of groups on a broker.
pub type GroupCoordinators = CoordinatorShards<GroupShard>;

/// The partition of a group, if the topic exists.
pub fn partition_of(image: &MetadataImage, group: &str) -> Option<PartitionId> {
    GroupCoordinators::partition_of(image, group)
}

/// The coordinator of a group, if there is one.
pub fn coordinator_of(image: &MetadataImage, group: &str) -> Option<BrokerId> {
    GroupCoordinators::coordinator_of(image, group)
}

/// The type of a group whose coordinator computes the assignment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ModernGroupKind {
    Consumer,
    Share,
    Streams,
}

impl CoordinatorContext<'_> {
    /// The timeouts of a consumer group.
    pub(crate) fn consumer_group_timeouts(&self, group: &str) -> GroupHeartbeatTimeouts {
        consumer_group_timeouts(self.env.image, self.env.config, group)
    }
}

impl GroupCoordinators {
    /// The coordinator of a group, once it has all committed state that clients may have seen.
    ///
    /// # Errors
    /// As [`CoordinatorShards::shard_for_key`].
    pub(crate) fn shard_for_read(
        &mut self,
        context: &CoordinatorContext,
        group: &str,
    ) -> Result<&GroupShard, ErrorCode> {
        let may_be_stale = self.shared.may_be_stale();
        let shard = self.shard_for_key(context, group)?;
        if shard.has_caught_up() && !may_be_stale {
            Ok(shard)
        } else {
            Err(ErrorCode::CoordinatorLoadInProgress)
        }
    }

    /// The committed state of a group of one type, for a description.
    ///
    /// # Errors
    /// The error code, with a message if the group does not exist or has another type.
    pub(crate) fn group_for_read(
        &mut self,
        context: &CoordinatorContext,
        kind: ModernGroupKind,
        id: &str,
    ) -> Result<&image::CoordinatorGroupImage, (ErrorCode, Option<String>)> {
        let shard = match self.shard_for_read(context, id) {
            _ if id.is_empty() => return Err((ErrorCode::InvalidGroupId, None)),
            found => found.map_err(|error| (error, None))?,
        };

        let reason = match (shard.committed_image().group(id), kind) {
            (Some(group), ModernGroupKind::Consumer) if group.consumer.exists() => {
                return Ok(group);
            }
            (Some(group), ModernGroupKind::Share) if group.share.exists() => return Ok(group),
            (Some(group), ModernGroupKind::Streams) if group.streams.exists() => return Ok(group),
            (None, _) if shard.classic_group(id).is_none() => "not found",
            (_, ModernGroupKind::Consumer) => "is not a consumer group",
            (_, ModernGroupKind::Share) => "is not a share group",
            (_, ModernGroupKind::Streams) => "is not a streams group",
        };
        Err((ErrorCode::GroupIdNotFound, Some(format!("Group {id} {reason}."))))
    }

    /// Ends a producer's transaction in a partition. The result appears in
    /// [`shared_state::CrossShardGroupState::marker_results`].
    ///
    /// # Errors
    /// If the marker cannot be written.
    pub(crate) fn write_marker(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        id: PartitionId,
        marker: &TxnMarker,
        slot: TxnMarkerId,
    ) -> Result<(), ErrorCode> {
        let shard = self.shard_for_partition(id).ok_or(ErrorCode::NotLeaderOrFollower)?;
        let written = shard.write_txn_marker(cx, context, marker, slot);
        self.flush_shard(cx, context, id.partition);
        written
    }
}
