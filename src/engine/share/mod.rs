//! Share groups (KIP-932), as far as they concern records: their members read the same partitions,
//! each record is given to one of them at a time, and each record is acknowledged on its own. Group
//! membership is in `group/share/`.
//!
//! - [`in_flight`], `partition`, `session`, `request`, `leader`, `fetch`: the leader of a partition
//!   gives its records out and takes acknowledgements.
//! - [`record`], [`shard`]: the coordinator of a share partition stores in `__share_group_state`
//!   the states of its records. There is one [`shard::ShareCoordinatorShard`] per partition of that
//!   topic, hosted by `engine/coordinator/`.
//! - `state_client`, `state_operations`: leaders, group coordinators and administrators send
//!   requests to these coordinators.
//!
//! Invariants: an acknowledgement that changes the state of a record succeeds only when its
//! coordinator has committed it. The renewal of a lock is not stored. A leader in an older epoch,
//! or one that knows an older state, cannot write.

pub(crate) mod fetch;
pub(crate) mod in_flight;
pub(crate) mod leader;
pub(crate) mod partition;
pub(crate) mod record;
mod report;
pub(crate) mod request;
pub(crate) mod session;
pub(crate) mod settings;
pub(crate) mod shard;
pub mod snapshot;
pub(crate) mod state_client;
pub(crate) mod state_operations;

#[cfg(test)]
mod tests;

use crate::coordinator::CoordinatorShards;
pub use crate::coordinator::topics::SHARE_TOPIC;
use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{PartitionId, TopicId};
use std::sync::Arc;
use uuid::Uuid;

/// Whether an error is temporary, so that a retry can succeed.
fn is_retriable(error: ErrorCode) -> bool {
    matches!(
        error,
        ErrorCode::NotCoordinator
            | ErrorCode::CoordinatorNotAvailable
            | ErrorCode::CoordinatorLoadInProgress
            | ErrorCode::NetworkException
    )
}

/// All coordinators of share partitions on a broker.
pub type ShareCoordinators = CoordinatorShards<shard::ShareCoordinatorShard>;

/// One partition as one group reads it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct SharePartitionKey {
    pub partition: PartitionId,
    pub group: Arc<str>,
}

impl SharePartitionKey {
    /// A partition as a group reads it.
    pub fn new(group: &Arc<str>, partition: PartitionId) -> SharePartitionKey {
        SharePartitionKey { partition, group: Arc::clone(group) }
    }

    /// The key for its coordinator (`SharePartitionKey.asCoordinatorKey`).
    pub fn coordinator_key(&self) -> String {
        let topic = BASE64_URL_SAFE_NO_PAD.encode(self.partition.topic.0.as_bytes());
        format!("{}:{topic}:{}", self.group, self.partition.partition)
    }

    /// Reads such a key. A group's name may contain colons.
    pub fn parse(name: &str) -> Option<SharePartitionKey> {
        let (rest, partition) = name.rsplit_once(':')?;
        let (group, topic) = rest.rsplit_once(':')?;
        let topic = Uuid::from_slice(&BASE64_URL_SAFE_NO_PAD.decode(topic).ok()?).ok()?;
        let partition = partition.parse().ok().filter(|number: &i32| *number >= 0)?;
        let key = SharePartitionKey {
            partition: PartitionId::new(TopicId(topic), partition),
            group: Arc::from(group),
        };
        Some(key).filter(|key| !key.group.is_empty())
    }
}
