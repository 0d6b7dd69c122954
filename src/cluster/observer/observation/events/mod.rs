//! Events with their causes, as text.
//!
//! Not here: their effects on partitions and brokers, and chains of causes (`explain`).

mod changes;
pub(super) mod describe;
pub(super) mod event_log;
pub(super) mod event_ring;
pub(super) mod findings;
pub(super) mod metadata_text;
