//! Adds the faults of the nemesis and of its scenarios to a running simulation and to its plan.

use crate::faults::{FaultPlan, SimFault};
use crate::world::{ScheduledSimEvent, World};
use kafkarium_base::prng::Prng;
use kafkarium_base::time::Instant;
use kafkarium_engine::controller::record::PartitionState;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use std::sync::Arc;

/// Adds faults to the plan and to the simulated cluster.
pub(crate) struct FaultInjector<'a> {
    pub rng: &'a mut Prng,
    pub world: &'a mut World,
    pub plan: &'a mut FaultPlan,
    pub until: Instant,
}

impl FaultInjector<'_> {
    /// Schedules `fault` in `at_us` microseconds, and `recovery` in `recover_ms` milliseconds.
    pub(crate) fn schedule_with_recovery(
        &mut self,
        at_us: u64,
        fault: SimFault,
        recover_ms: u64,
        recovery: SimFault,
    ) {
        let at = instant_after_micros(self.world.now, at_us);
        if at >= self.until {
            return;
        }
        let recover_at =
            instant_after_micros(self.world.now, recover_ms * 1_000).max(at).min(self.until);
        self.schedule(at, fault);
        self.schedule(recover_at, recovery);
    }

    /// Kills a broker in `at_us` microseconds, and starts it in `start_ms` milliseconds.
    pub(crate) fn kill_and_restart(&mut self, at_us: u64, broker: BrokerId, start_ms: u64) {
        self.schedule_with_recovery(
            at_us,
            SimFault::Kill(broker),
            start_ms,
            SimFault::Start(broker),
        );
    }

    /// Cuts one direction of a link in `at_us` microseconds, and heals only that direction in
    /// `heal_ms` milliseconds.
    pub(crate) fn cut_one_way(&mut self, at_us: u64, from: BrokerId, to: BrokerId, heal_ms: u64) {
        let heal = SimFault::HealOneWay(from, to);
        self.schedule_with_recovery(at_us, SimFault::CutOneWay(from, to), heal_ms, heal);
    }

    pub(crate) fn schedule(&mut self, at: Instant, fault: SimFault) {
        self.world.schedule(at, ScheduledSimEvent::Fault(Arc::new(fault)));
        self.plan.faults.push((at, fault));
    }

    /// The active controller, if there is one now.
    pub(crate) fn controller(&self) -> Option<BrokerId> {
        let is_active = |node: &crate::world::SimBroker| {
            node.broker.as_ref().is_some_and(kafkarium_engine::broker::Broker::is_active_controller)
        };
        self.world.nodes.iter().find(|(_, node)| is_active(node)).map(|(id, _)| *id)
    }

    /// A partition as a broker knows it.
    pub(crate) fn partition_state(
        &self,
        broker: BrokerId,
        partition: PartitionId,
    ) -> Option<PartitionState> {
        self.world.nodes[&broker].broker.as_ref()?.metadata_image().partition(partition).cloned()
    }

    /// A number of milliseconds within a range.
    pub(crate) fn random_ms(&mut self, low: u64, high: u64) -> u64 {
        self.rng.next_between(low, high)
    }
}

/// The time `after_us` microseconds after `now`, rounded to the whole microseconds that a plan file
/// stores.
pub(super) fn instant_after_micros(now: Instant, after_us: u64) -> Instant {
    Instant((now.0 / 1_000 + 1 + after_us) * 1_000)
}
