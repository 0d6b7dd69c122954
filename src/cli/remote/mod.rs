//! What the commands for any Kafka-compatible cluster share: its options, the connection, and the
//! explanation of errors.

pub(crate) mod attached;
pub(crate) mod choice;
pub(crate) mod connection;
pub(crate) mod control;
pub(crate) mod execute;
pub(super) mod lookup;
pub(crate) mod name_hints;
pub(super) mod names;
pub(crate) mod node_faults;
pub(crate) mod own_clusters;
pub(crate) mod registry_url;
pub(crate) mod reply;
pub(crate) mod status;
