//! The parts of a broker that its coordinators work with.

use crate::producer_ids::ProducerIdManager;
use crate::replica::{ReplicaManager, ReplicaManagerContext};

/// What a coordinator can use in one step.
pub struct CoordinatorContext<'a> {
    pub(crate) replicas: &'a mut ReplicaManager,
    /// The broker's metadata and configuration.
    pub(crate) env: &'a ReplicaManagerContext<'a>,
    /// The source of producer ids.
    pub(crate) producer_ids: &'a mut ProducerIdManager,
}
