//! Which nodes run and reach each other, and which controller can therefore decide.

use super::{SimProcessState, World};
use kafkarium_engine::broker::Broker;
use kafkarium_protocol::ids::BrokerId;

/// The broker of a node whose process runs.
pub(crate) fn running(world: &World, id: BrokerId) -> Option<&Broker> {
    let node = world.nodes.get(&id).filter(|node| node.power == SimProcessState::On)?;
    node.broker.as_ref()
}

/// Whether both nodes run, and neither direction between them is cut.
pub(crate) fn are_connected(world: &World, one: BrokerId, other: BrokerId) -> bool {
    let is_open = |link| !world.links.faults(link).is_blocked();
    running(world, one).is_some()
        && running(world, other).is_some()
        && is_open((one, other))
        && is_open((other, one))
}

/// Whether a node is a voter that is connected to a majority. A voter with another disk, or with a
/// damaged metadata log, has no vote.
pub(crate) fn reaches_majority(world: &World, id: BrokerId) -> bool {
    let Some(broker) = running(world, id) else { return false };
    let voters = broker.quorum().voters();
    let has_vote = |voter: BrokerId| {
        running(world, voter).is_some_and(|other| {
            voters.get(&voter) == Some(&other.config().directory) && !other.quorum().is_recovering()
        })
    };

    let connected = voters.keys().filter(|voter| are_connected(world, id, **voter));
    has_vote(id) && connected.filter(|voter| has_vote(**voter)).count() > voters.len() / 2
}

/// The active controller that is connected to a majority. One that only receives fetches may still
/// believe that it is active.
pub(crate) fn find_controller(world: &World) -> Option<&Broker> {
    let with_majority = world.nodes.keys().filter(|id| reaches_majority(world, **id));
    let active = with_majority
        .filter_map(|id| running(world, *id))
        .filter(|broker| broker.is_active_controller());
    active.max_by_key(|broker| broker.quorum().epoch())
}
