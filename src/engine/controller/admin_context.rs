//! What the controller gives to the handler of an admin request.

use crate::controller::brokers::BrokerHeartbeatSessions;
use crate::controller::decision_builder::ControllerDecisionBuilder;
use crate::quota::mutations::PartitionMutationBudget;
use kafkarium_base::prng::Prng;

/// What the controller uses to decide a client's request.
pub(crate) struct ControllerAdminDecisionContext<'a, 'i> {
    /// The decision in progress.
    pub(super) draft: &'a mut ControllerDecisionBuilder<'i>,
    /// Which brokers are alive.
    pub(super) sessions: &'a mut BrokerHeartbeatSessions,
    /// Randomness: topic ids, placement.
    pub(super) rng: &'a mut Prng,
    /// How many partitions may be created and deleted for the client.
    pub(super) mutation_budget: PartitionMutationBudget<'a>,
    /// The version of request and response.
    pub(super) version: i16,
    pub(super) principal: &'a str,
    /// Wall time, in milliseconds.
    pub(super) wall_ms: i64,
}
