//! The state of transactions for people.

use crate::txn::TransactionCoordinators;
use crate::txn::metadata::{TransactionMetadata, TransactionStatus};
use std::sync::Arc;

/// One transactional id, as its coordinator has it committed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TransactionalIdSnapshot {
    /// The transactional id.
    pub id: Arc<str>,
    /// Its partition of `__transaction_state`.
    pub partition: i32,
    pub state: TransactionMetadata,
}

impl TransactionalIdSnapshot {
    /// Whether a transaction of it is open or ends.
    pub fn is_open(&self) -> bool {
        self.state.status == TransactionStatus::Ongoing || self.state.status.is_prepared()
    }
}

impl TransactionCoordinators {
    /// The transactional ids that are coordinated here, by partition and name.
    pub fn snapshot(&self) -> Vec<TransactionalIdSnapshot> {
        let mut snapshots = Vec::new();
        for shard in self.shards() {
            let partition = shard.partition_id().partition;
            for (id, state) in shard.committed_states() {
                let id = Arc::clone(id);
                snapshots.push(TransactionalIdSnapshot { id, partition, state: state.clone() });
            }
        }
        snapshots
    }
}
