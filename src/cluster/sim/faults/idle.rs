//! Injects the faults of an idle seed, which act like a user's commands: a cut link behaves like
//! TCP, and any number of brokers may be down.
//!
//! Invariant: `heal` can always bring back every partition and the quorum. So data is destroyed
//! only while the rest of the cluster is healthy, or if the controller knows another complete
//! replica.
//!
//! Not here: which faults a seed draws (`run/idle/story.rs`).

use super::{FaultPlan, SimDiskFault, SimFault};
use crate::world::connectivity::find_controller;
use crate::world::{ScheduledSimEvent, SimFaultInjector, SimStepOutcome, World};
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::controller::record::PartitionState;
use kafkarium_protocol::ids::BrokerId;
use std::sync::Arc;

/// A fault or a repair in an idle seed.
#[derive(Debug)]
struct IdleFault {
    fault: SimFault,
}

/// Schedules the plan of an idle seed. The disk of a fenced broker may be replaced while other
/// faults last.
pub(crate) fn schedule(plan: &FaultPlan, world: &mut World) {
    for &(at, fault) in &plan.faults {
        world.schedule(at, ScheduledSimEvent::Fault(Arc::new(IdleFault { fault })));
    }
}

impl SimFaultInjector for IdleFault {
    fn inject(&self, world: &mut World) -> SimStepOutcome {
        let fault = &self.fault;
        if let SimFault::Wipe(broker) = *fault
            && is_fenced_disk_redundant(world, broker)
        {
            // This permits no loss: the controller has to elect the other replica.
            return super::inject_or_refuse(world, fault, true, apply);
        }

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

/// The metadata of a controller that has a majority, and has committed all its decisions.
fn settled_metadata(world: &World) -> Option<&MetadataImage> {
    let controller = find_controller(world)?;
    let image: &MetadataImage = controller.metadata_image();
    (controller.quorum().log_end() == image.end_offset).then_some(image)
}

/// Whether a broker is fenced or unregistered, and neither the quorum nor a partition needs its
/// disk.
fn is_fenced_disk_redundant(world: &World, broker: BrokerId) -> bool {
    let Some(image) = settled_metadata(world) else { return false };
    let is_fenced = image.brokers.get(&broker).is_none_or(|registration| registration.fenced);

    is_fenced
        && super::can_elect_without(world, broker)
        && image.partitions().all(|(_, _, state)| can_lead_without(world, image, state, broker))
}

/// Whether every partition can get a leader again after a broker was unregistered. That ends each
/// claim of the broker, except that of the last leader.
pub(crate) fn may_unregister(world: &World, broker: BrokerId) -> bool {
    let Some(image) = settled_metadata(world) else { return false };
    image.partitions().all(|(_, _, state)| {
        let is_last_leader = state.leader == Some(broker) || state.last_known_elr.contains(&broker);
        is_last_leader || can_lead_without(world, image, state, broker)
    })
}

/// Whether a partition has no replica on a broker, or another one that the controller knows to be
/// complete and that still has its disk.
fn can_lead_without(
    world: &World,
    image: &MetadataImage,
    state: &PartitionState,
    broker: BrokerId,
) -> bool {
    let has_its_disk = |id: &BrokerId| {
        let registered = image.brokers.get(id).map(|registration| registration.directory);
        registered == Some(world.nodes[id].config.directory)
    };
    let complete = [&state.isr, &state.elr, &state.last_known_elr, &state.last_in_sync];
    let mut others = complete.into_iter().flatten().filter(|id| **id != broker);
    !state.replicas.contains(&broker) || others.any(has_its_disk)
}
