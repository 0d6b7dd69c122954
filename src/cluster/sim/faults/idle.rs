//! Injects the faults of an idle seed, which act like a user's commands: a cut link behaves like
//! TCP, and any number of brokers may be down.
//!
//! Invariant: data is destroyed only while the rest of the cluster is healthy, so that `heal` can
//! always bring back every partition and the quorum.
//!
//! Not here: which faults a seed draws (`run/idle/story.rs`).

use super::{FaultPlan, SimDiskFault, SimFault};
use crate::world::{ScheduledSimEvent, SimFaultInjector, SimStepOutcome, World};
use std::sync::Arc;

/// A fault or a repair in an idle seed.
#[derive(Debug)]
struct IdleFault(SimFault);

/// Schedules the plan of an idle seed.
pub(crate) fn schedule(plan: &FaultPlan, world: &mut World) {
    for (at, fault) in &plan.faults {
        world.schedule(*at, ScheduledSimEvent::Fault(Arc::new(IdleFault(*fault))));
    }
}

impl SimFaultInjector for IdleFault {
    fn inject(&self, world: &mut World) -> SimStepOutcome {
        let fault = &self.0;
        let destroys_data = match *fault {
            SimFault::Wipe(_)
            | SimFault::Disk(_, SimDiskFault::Damage(..) | SimDiskFault::DamageTail) => true,
            SimFault::PowerLoss(broker) => super::has_unsynced_data(world, broker),
            _ => false,
        };
        let is_allowed = !destroys_data || super::is_allowed(world, fault);

        // Later faults may take the other replicas away, which exceeds Kafka's contract.
        world.may_lose_records |= destroys_data && is_allowed;
        super::inject_or_refuse(world, fault, is_allowed, apply)
    }
}

/// Makes a fault take effect. Other seeds lose the messages of a cut link for good.
fn apply(world: &mut World, fault: &SimFault) -> SimStepOutcome {
    if matches!(fault, SimFault::Cut(..) | SimFault::CutOneWay(..) | SimFault::Isolate(_)) {
        super::apply_as_command(world, fault);
        return SimStepOutcome::default();
    }
    super::apply_fault(world, fault)
}
