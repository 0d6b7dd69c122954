//! The data that a broker's store has lost. When the store is opened, it writes a marker for each
//! loss, with a reserved name. The engine repairs the loss, and then removes the marker.
//!
//! Invariants: a partition's marker stays until its data was fetched from another replica, until
//! the replica is deleted, or until this broker leads with the rest because no other replica is
//! left. Markers survive restarts, so a half-finished repair never counts as complete. A replica
//! with a marker counts as incomplete for ISR, eligible leaders and votes.
//!
//! Not here: how a store detects a loss (`storage`), and single batches that turn out to be damaged
//! when they are read ([`crate::io::LogReadError`]).

use crate::io::{Ctx, LOSS_META_PREFIX, LogReader, StorageOp};
use crate::observe::EventKind;
use bytes::Bytes;
use kafkarium_protocol::ids::{PartitionId, TopicId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const VALUES_KEY: &str = "lost/values";
const STORE_KEY: &str = "lost/everything";

/// The missing part of a log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LostLogRange {
    /// The first missing offset, which is the recovered log end offset.
    pub from: i64,
    /// The offset after the last known missing one; `None` if the log's former end is unknown.
    pub until: Option<i64>,
    /// Whether data is certainly missing: a damaged write may also belong to another log.
    pub is_certain: bool,
    /// The cause for people, with file and position.
    #[serde(rename = "why")]
    pub reason: String,
}

/// All losses that a store has recorded.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StoreDataLoss {
    /// By partition, with the metadata log. A log can be missing completely.
    pub partitions: BTreeMap<PartitionId, LostLogRange>,
    /// Why named values may be outdated (votes, high watermarks, epochs).
    pub values: Option<String>,
    /// Why nothing in the store could be read, not even the list of its content.
    pub everything: Option<String>,
}

impl StoreDataLoss {
    /// Reads the loss markers of a store. An unreadable marker counts as a loss of unknown extent.
    pub fn read(read: &dyn LogReader) -> StoreDataLoss {
        let mut losses = StoreDataLoss::default();
        for key in read.meta_keys(LOSS_META_PREFIX) {
            let value = read.meta_value(&key).unwrap_or_default();
            let text = || String::from_utf8_lossy(&value).into_owned();
            match (key.as_str(), parse_loss_key(&key)) {
                (VALUES_KEY, _) => losses.values = Some(text()),
                (_, Some(partition)) => {
                    let loss = serde_json::from_slice(&value).unwrap_or_else(|_| LostLogRange {
                        from: 0,
                        until: None,
                        is_certain: false,
                        reason: text(),
                    });
                    losses.partitions.insert(partition, loss);
                }
                _ => losses.everything = Some(text()),
            }
        }
        losses
    }

    /// Whether nothing was lost.
    pub fn is_empty(&self) -> bool {
        *self == StoreDataLoss::default()
    }

    /// Emits the losses that concern the complete store.
    pub(crate) fn emit_events(&self, cx: &mut Ctx) {
        for (everything, reason) in [(false, &self.values), (true, &self.everything)] {
            if let Some(reason) = reason {
                cx.emit(EventKind::StoreDamaged { everything, reason: reason.clone() });
            }
        }
    }

    /// The writes that store the loss markers.
    pub fn to_ops(&self) -> Vec<StorageOp> {
        let marker = |key: &str, reason: &String| StorageOp::PutMeta {
            key: key.to_owned(),
            value: Bytes::from(reason.clone()),
        };
        let of_partitions = self.partitions.iter().map(|(partition, loss)| {
            let value = serde_json::to_vec(loss).expect("nothing in it that JSON cannot hold");
            StorageOp::PutMeta { key: loss_key(*partition), value: Bytes::from(value) }
        });
        let values = self.values.iter().map(|reason| marker(VALUES_KEY, reason));
        let everything = self.everything.iter().map(|reason| marker(STORE_KEY, reason));
        of_partitions.chain(values).chain(everything).collect()
    }
}

/// Removes the loss marker of a partition that is complete again, or leads with its remaining
/// records.
pub(crate) fn clear_partition_loss_op(partition: PartitionId) -> StorageOp {
    StorageOp::DeleteMeta { key: loss_key(partition) }
}

/// Removes the loss marker for named values after the broker has caught up.
pub(crate) fn clear_meta_loss_op() -> StorageOp {
    StorageOp::DeleteMeta { key: VALUES_KEY.to_owned() }
}

/// Removes the loss marker for the complete store after all partitions in the metadata were
/// checked.
pub(crate) fn clear_store_loss_op() -> StorageOp {
    StorageOp::DeleteMeta { key: STORE_KEY.to_owned() }
}

/// The key of a partition's loss marker.
pub fn loss_key(partition: PartitionId) -> String {
    format!("{LOSS_META_PREFIX}{}/{}", partition.topic, partition.partition)
}

fn parse_loss_key(key: &str) -> Option<PartitionId> {
    let (topic, partition) = key.strip_prefix(LOSS_META_PREFIX)?.split_once('/')?;
    Some(PartitionId::new(TopicId(uuid::Uuid::parse_str(topic).ok()?), partition.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::io::LogStore;
    use crate::testing::MemoryStore;

    #[test]
    fn a_loss_marker_is_read_until_it_is_cleared() {
        let loss = LostLogRange {
            from: 7,
            until: Some(9),
            is_certain: true,
            reason: "a bad byte".to_owned(),
        };
        let orders = PartitionId::new(TopicId(uuid::Uuid::from_u128(7)), 3);
        let losses = StoreDataLoss {
            partitions: BTreeMap::from([(orders, loss.clone()), (PartitionId::METADATA, loss)]),
            values: Some("the same".to_owned()),
            everything: Some("no table".to_owned()),
        };
        let mut store = MemoryStore::new();
        losses.to_ops().into_iter().for_each(|op| store.write(op));
        assert_eq!(StoreDataLoss::read(&store), losses);
        for op in [
            clear_partition_loss_op(orders),
            clear_partition_loss_op(PartitionId::METADATA),
            clear_meta_loss_op(),
            clear_store_loss_op(),
        ] {
            store.write(op);
        }
        assert!(StoreDataLoss::read(&store).is_empty());
    }
}
