//! The names of the internal topics in which coordinators store their state.

/// The topic with the state of groups.
pub const OFFSETS_TOPIC: &str = "__consumer_offsets";

/// The topic with the state of transactional ids.
pub const TRANSACTIONS_TOPIC: &str = "__transaction_state";

/// The topic with the state of share partitions.
pub const SHARE_TOPIC: &str = "__share_group_state";
