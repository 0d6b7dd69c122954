//! OneOwnerPerPartition: two members of a group never own the same partition in the same generation
//! or epoch; and of two members whose state the coordinator confirms, only one owns it
//! (`NoDoubleClientAssignment` of the KIP-848 model). A removed member that does not know it yet
//! has an older generation, and cannot commit.

use crate::check::InvariantViolation;
use crate::clients::{OwnedPartitions, SimClient, SimGroupMember};
use crate::world::World;
use kafkarium_engine::group;

const RULE: &str = "OneOwnerPerPartition";

/// Compares the partitions that a client owns with those of all others.
pub(super) fn check(world: &World, client: &SimClient) -> Result<(), InvariantViolation> {
    let Some(one) = client.as_group_member().and_then(SimGroupMember::owned_partitions) else {
        return Ok(());
    };

    let others = world.clients.values().filter(|other| other.id() != client.id());
    let ownerships = others.filter_map(|other| other.as_group_member()?.owned_partitions());
    for other in ownerships.filter(|other| other.group == one.group) {
        let Some(partition) = one.owned.intersection(other.owned).next() else { continue };
        let is_same = one.generation == other.generation && !one.is_mixed;
        if is_same || (is_confirmed_owner(world, &one) && is_confirmed_owner(world, &other)) {
            let what = format!(
                "{partition} is owned in {} by {} in generation {} and by {} in {}",
                one.group, one.member, one.generation, other.member, other.generation
            );
            return Err(InvariantViolation::new(RULE, what));
        }
    }
    Ok(())
}

/// Whether the coordinator in the newest metadata has a consumer group's member in the epoch that
/// the member believes.
fn is_confirmed_owner(world: &World, ownership: &OwnedPartitions) -> bool {
    let images =
        world.nodes.values().filter_map(|node| Some(node.broker.as_ref()?.metadata_image()));
    let Some(newest) = images.max_by_key(|image| image.end_offset) else { return false };
    let coordinator = group::coordinator_of(newest, ownership.group)
        .and_then(|id| world.nodes[&id].broker.as_ref());
    let Some(coordinator) = coordinator else { return false };

    let shards = coordinator.group_coordinators().shards().filter(|shard| shard.is_active());
    let found = shards.filter_map(|shard| shard.appended_image().group(ownership.group)).next();
    found.is_some_and(|found| {
        let consumers = &found.consumer;
        consumers.member(ownership.member).is_some()
            && consumers.member_epoch(ownership.member) == ownership.generation
    })
}
