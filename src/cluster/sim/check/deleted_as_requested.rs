//! DeletedAsAsked: the log start offset rises only after DeleteRecords or by a topic's retention,
//! and never beyond the high watermark; a topic disappears only if a client deleted it. The
//! simulated operator remembers its requests. Not checked after commands of a user.
//!
//! Not here: whether deleted records stay deleted. A broker that was down can become the leader as
//! the last one with all records, and then they are back, as in Kafka, whose leader waits only for
//! live replicas (KIP-107).

use crate::check::{CommittedBatchHistory, InvariantViolation};
use crate::clients::{SimAdminClient, SimClient};
use crate::world::{SimStepOutcome, World};
use kafkarium_engine::observe::EventKind;
use kafkarium_protocol::ids::{BrokerId, PartitionId};

const RULE: &str = "DeletedAsAsked";

pub(super) fn check(
    history: &CommittedBatchHistory,
    world: &World,
    outcome: &SimStepOutcome,
) -> Result<(), InvariantViolation> {
    let Some(id) = outcome.stepped else { return Ok(()) };
    for event in &outcome.events {
        match event.kind {
            EventKind::LogStartMoved { partition, .. }
            | EventKind::BecameLeader { partition, .. } => {
                check_start_offset(history, world, id, partition)?;
            }
            _ => {}
        }
    }
    Ok(())
}

/// Checks the log start offset of every replica, and that only deleted topics are gone.
pub(super) fn check_final(
    history: &CommittedBatchHistory,
    world: &World,
) -> Result<(), InvariantViolation> {
    let operator = find_admin_client(world);
    let Some(image) =
        world.nodes.values().find_map(|node| Some(node.broker.as_ref()?.metadata_image()))
    else {
        return Ok(());
    };

    for (partition, _) in history.partitions() {
        for id in world.nodes.keys() {
            check_start_offset(history, world, *id, *partition)?;
        }

        let is_gone = image.partition(*partition).is_none();
        let may_be_deleted = |name| operator.is_some_and(|one| one.may_have_deleted_topic(name));
        if is_gone && !history.names_of_topic(partition.topic).any(may_be_deleted) {
            return Err(InvariantViolation::new(
                RULE,
                format!("{partition} is gone, and its topic was not deleted"),
            ));
        }
    }
    Ok(())
}

fn find_admin_client(world: &World) -> Option<&SimAdminClient> {
    world.clients.values().find_map(SimClient::as_admin)
}

fn check_start_offset(
    history: &CommittedBatchHistory,
    world: &World,
    id: BrokerId,
    partition: PartitionId,
) -> Result<(), InvariantViolation> {
    let Some(log) = world.nodes[&id].disk.partition_log(partition) else { return Ok(()) };
    let requested = find_admin_client(world)
        .map_or(0, |operator| operator.max_log_start_offset(&log.topic, partition.partition));
    let allowed = requested.min(history.end_offset(partition));
    if log.start_offset <= allowed {
        return Ok(());
    }

    let topic = &log.topic;
    let number = partition.partition;
    let start = log.start_offset;
    let what = format!(
        "{topic}-{number} begins at {start} on broker {id}: {allowed} was asked for at most and \
         is committed"
    );
    Err(InvariantViolation::new(RULE, what))
}
