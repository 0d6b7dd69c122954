//! The log of one replica: its offsets, leader epochs and producers. The store has the bytes; the
//! state here answers without reading them.
//!
//! Invariants: `start_offset <= persisted_end <= end_offset`. The epoch cache has every epoch in
//! the log's batches. The state that is rebuilt from the store (a checkpoint and the batch headers
//! after it) has the offsets, the epochs of records, and the producers of a running broker.
//! Producers can differ after an expiry, and after the loss of a batch or a checkpoint.
//!
//! Not here: high watermark, ISR and leadership (`replica/`), coordinators of transactions
//! (`txn/`).

mod append;
mod cleaner;
pub(crate) mod damaged;
mod epochs;
pub(crate) mod future_marker;
mod partition_log;
mod producer_state;
mod read;
mod recovery;
mod retention;
mod segments;
mod stored;
mod time_index;
mod transactions;

#[cfg(test)]
mod model_tests;
#[cfg(test)]
mod testing;

pub use crate::observe::CleanerStats;
pub use append::{AppendError, InvalidRecordError, LogAppendInfo};
pub use cleaner::{CleaningPass, CleaningPriority, CleaningStepResult};
pub use partition_log::PartitionLog;
pub use producer_state::is_commit_marker;
pub use read::TimestampAndOffset;
pub use stored::StoredLog;
pub use transactions::AbortedTransaction;
