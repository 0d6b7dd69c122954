//! Liveness: after the last fault the cluster recovers within bounded virtual time
//! (`EventuallyUnfenced`, `EventuallyMetadataConverges`,
//! `EventuallyAcknowledgedValueFullyReplicated`, `EventuallyWriteIsAcceptedOrRejected` of the
//! KIP-966 model): every broker runs and is unfenced, all have applied the same metadata, no
//! partition moves, each has a leader and all replicas in sync without lag, every high watermark
//! equals the log end offset, no transaction is open, and no request is unanswered.
//!
//! First this is checked while one broker stays down: every partition that can have a leader has
//! one and makes progress.

use super::{InvariantViolation, list_or_none};
use crate::clients::{OwnedPartitions, SimClient, SimClientId, SimClientRole, SimGroupMember};
use crate::world::{SimBroker, SimProcessState, World};
use kafkarium_client::metadata::TopicPartition;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::controller::record::PartitionState;
use kafkarium_engine::io::LogReader;
use kafkarium_engine::observe::{BrokerSnapshotScope, ReplicaRole};
use kafkarium_engine::share::{ShareCoordinators, SharePartitionKey};
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use std::sync::Arc;

/// The rule's name.
const RULE: &str = "Liveness";

/// What the cluster lacks to make progress while a broker is down; `None` if nothing. Partitions
/// that only this broker can lead wait for it, and so do their clients.
pub(crate) fn find_blocker_with_broker_down(
    world: &World,
    down: BrokerId,
) -> Option<InvariantViolation> {
    if let Some(missing) = find_metadata_blocker(world, Some(down)) {
        return Some(missing);
    }

    let image = Arc::clone(any_metadata_image(world)?);
    if !image.brokers.get(&down).is_none_or(|broker| broker.fenced) {
        return Some(blocker(format!("broker {down} is not fenced, although it is down")));
    }
    if let Some(missing) = find_partition_blocker(world, &image, Some(down)) {
        return Some(missing);
    }

    if needs_down_broker(&image, Some(down)) {
        return None;
    }
    // An operator waits for a broker that is down, if it is a preferred leader.
    let works = |role: &SimClientRole| {
        !matches!(role, SimClientRole::Consumer(_) | SimClientRole::Operator(_))
    };
    find_client_blocker(world, works).or_else(|| find_group_blocker(world))
}

/// Whether a partition waits for the broker that is down: its transactions, clients and groups can
/// wait too.
fn needs_down_broker(image: &MetadataImage, down: Option<BrokerId>) -> bool {
    down.is_some_and(|down| {
        image.partitions().any(|(_, _, state)| is_only_leader_candidate(state, down))
    })
}

/// Whether no other broker is in a partition's ISR or ELR.
fn is_only_leader_candidate(state: &PartitionState, down: BrokerId) -> bool {
    state.isr.iter().chain(&state.elr).all(|id| *id == down)
}

/// The violation that the run reports if the cluster is still in this state at its deadline.
fn blocker(what: String) -> InvariantViolation {
    InvariantViolation::new(RULE, what)
}

fn any_metadata_image(world: &World) -> Option<&Arc<MetadataImage>> {
    world.nodes.values().find_map(|node| Some(node.broker.as_ref()?.metadata_image()))
}

/// What the cluster lacks until it has recovered; `None` if nothing. Members read as long as they
/// stay: first their groups become stable, then they leave.
pub(crate) fn find_recovery_blocker(world: &mut World) -> Option<InvariantViolation> {
    let reads = |role: &SimClientRole| matches!(role, SimClientRole::Consumer(_));
    let missing = find_metadata_blocker(world, None)
        .or_else(|| find_client_blocker(world, |role| !reads(role)));
    if let Some(missing) = missing.or_else(|| find_group_blocker(world)) {
        return Some(missing);
    }

    if world.has_recent_writes() {
        return Some(blocker("records are still arriving".to_owned()));
    }
    if let Some(missing) = find_share_group_blocker(world) {
        return Some(missing);
    }

    if world.stop_group_members() {
        return Some(blocker("members are to leave".to_owned()));
    }

    let image = Arc::clone(any_metadata_image(world)?);
    find_client_blocker(world, reads)
        .or_else(|| find_partition_blocker(world, &image, None))
        .or_else(|| find_broker_blocker(world, &image))
}

fn find_metadata_blocker(world: &World, down: Option<BrokerId>) -> Option<InvariantViolation> {
    let mut end = None;
    for (id, node) in world.nodes.iter().filter(|(id, _)| Some(**id) != down) {
        // A broker that was asked to stop may have stopped only now. It has to run again.
        let (Some(broker), SimProcessState::On) = (&node.broker, node.power) else {
            return Some(blocker(format!("broker {id} does not run")));
        };
        if broker.is_fenced() {
            return Some(blocker(format!("broker {id} is fenced")));
        }

        let applied = broker.metadata_image().end_offset;
        if *end.get_or_insert(applied) != applied {
            return Some(blocker(format!("broker {id} has not applied the same metadata")));
        }
    }
    None
}

/// Readers continue as long as a client writes.
fn find_client_blocker(
    world: &World,
    is_selected: impl Fn(&SimClientRole) -> bool,
) -> Option<InvariantViolation> {
    let selected = |(_, client): &(&SimClientId, &SimClient)| is_selected(&client.role);
    world.clients.iter().filter(selected).find_map(|(id, client)| {
        let what = client.describe_pending_work(world.now)?;
        Some(blocker(format!("client {} has {what}", id.0)))
    })
}

/// Every partition that a group reads has an owner (`EventuallyConverges` of the KIP-848 model).
fn find_group_blocker(world: &World) -> Option<InvariantViolation> {
    let image = any_metadata_image(world)?;
    let staying = |membership: &&SimGroupMember| !membership.must_leave();
    for membership in world.clients.values().filter_map(SimClient::as_group_member).filter(staying)
    {
        let group = &membership.config.group;
        let others = world
            .clients
            .values()
            .filter_map(|client| client.as_group_member()?.owned_partitions());
        let of_group: Vec<OwnedPartitions> =
            others.filter(|ownership| ownership.group == group).collect();

        for name in &membership.config.topics {
            let Some(topic) = image.topic_by_name(name) else {
                return Some(blocker(format!("there is no topic {name}")));
            };
            for partition in 0..topic.partitions.len() {
                let number = i32::try_from(partition).expect("a few partitions");
                let topic_partition = TopicPartition::new(name, number);
                if !of_group.iter().any(|ownership| ownership.owned.contains(&topic_partition)) {
                    return Some(blocker(format!("no member owns {topic_partition} in {group}")));
                }
            }
        }
    }
    None
}

/// Every share group is done with all records: its stored start offset is the log end offset.
fn find_share_group_blocker(world: &World) -> Option<InvariantViolation> {
    let image = any_metadata_image(world)?;
    let staying = world.clients.values().filter(|client| client.is_staying_in_group());
    for config in staying.filter_map(|client| Some(&client.as_share_member()?.config)) {
        let Some(topic) = image.topic_by_name(&config.topic) else {
            return Some(blocker(format!("there is no {}", config.topic)));
        };

        for (partition, _, _) in image.partitions().filter(|(_, of, _)| of.name == topic.name) {
            let key = SharePartitionKey::new(&Arc::from(config.group.as_str()), partition);
            let coordinator = ShareCoordinators::coordinator_of(image, &key.coordinator_key());
            let coordinator = coordinator.and_then(|id| world.nodes[&id].broker.as_ref());
            let mut shards =
                coordinator.into_iter().flat_map(|broker| broker.share_coordinators().shards());
            let stored = shards.find_map(|shard| Some(shard.states().get(&key)?.start_offset));

            let leader = image.partition(partition).and_then(|state| state.leader);
            let end = leader
                .and_then(|id| Some(world.nodes[&id].disk.partition_log(partition)?.end_offset));

            if stored.is_none() || stored != end {
                let group = &config.group;
                let name = &config.topic;
                let partition = partition.partition;
                let [stored, end] = [stored, end].map(list_or_none);
                let what = format!(
                    "{group} has the start offset {stored} in {name}-{partition}, which ends at \
                     {end}"
                );
                return Some(blocker(what));
            }
        }
    }
    None
}

/// Describes the first partition that lacks a leader, still moves, or has a replica that is not
/// caught up. The broker that is `down`, and the partitions that only it can lead, are left out.
fn find_partition_blocker(
    world: &World,
    image: &MetadataImage,
    down: Option<BrokerId>,
) -> Option<InvariantViolation> {
    let may_be_open = needs_down_broker(image, down);
    for (partition, topic, state) in image.partitions() {
        if down.is_some_and(|down| is_only_leader_candidate(state, down)) {
            continue;
        }

        let name = format!("{}-{}", topic.name, partition.partition);
        let Some(leader) = state.leader else {
            return Some(blocker(format!("{name} has no leader")));
        };
        if state.is_reassigning() && !down.is_some_and(|down| state.replicas.contains(&down)) {
            let adding = list_or_none(&state.adding);
            let removing = list_or_none(&state.removing);
            let what = format!("{name} is still moving: it adds {adding} and removes {removing}");
            return Some(blocker(what));
        }

        let live: Vec<BrokerId> =
            state.replicas.iter().copied().filter(|id| Some(*id) != down).collect();
        if !live.iter().all(|id| state.isr.contains(id)) || state.isr.len() != live.len() {
            let isr = list_or_none(&state.isr);
            let live = list_or_none(&live);
            let what = format!("{name} has the ISR {isr}, but its running replicas are {live}");
            return Some(blocker(what));
        }

        let end =
            |id: &BrokerId| world.nodes[id].disk.partition_log(partition).map(|log| log.end_offset);
        let ends: Vec<Option<i64>> = live.iter().map(end).collect();
        if ends.array_windows().any(|[a, b]| a != b) {
            let ends = list_or_none(ends.into_iter().map(list_or_none));
            let what = format!("the replicas of {name} end at different offsets: {ends}");
            return Some(blocker(what));
        }

        if let Some(missing) =
            unsettled_leader_reason(&world.nodes[&leader], partition, &name, may_be_open)
        {
            return Some(missing);
        }
    }
    None
}

/// Describes what a leader still has to do: take over, commit its log, or end a transaction. With
/// `may_be_open`, a transaction is allowed to stay open.
fn unsettled_leader_reason(
    leader: &SimBroker,
    partition: PartitionId,
    name: &str,
    may_be_open: bool,
) -> Option<InvariantViolation> {
    let scope =
        BrokerSnapshotScope { partitions: Some(vec![partition]), ..BrokerSnapshotScope::default() };
    let replica = leader.broker.as_ref()?.replica_manager().snapshot(&scope).pop()?;
    if replica.role != ReplicaRole::Leader {
        return Some(blocker(format!("the leader of {name} does not know yet that it is")));
    }

    let high_watermark = replica.high_watermark;
    let end = replica.log_end;
    if high_watermark < end {
        return Some(blocker(format!(
            "the high watermark of {name} stands at {high_watermark} of {end}"
        )));
    }

    // Its producer has ended each transaction, or its coordinator after the timeout.
    let stable = replica.last_stable_offset;
    (stable < end && !may_be_open).then(|| {
        blocker(format!("{name} has an open transaction: what is stable ends at {stable} of {end}"))
    })
}

fn find_broker_blocker(world: &World, image: &MetadataImage) -> Option<InvariantViolation> {
    for (id, node) in &world.nodes {
        let expected =
            image.partitions().filter(|(_, _, state)| state.replicas.contains(id)).count();
        if node.disk.log_summaries().len() != 1 + expected {
            return Some(blocker(format!("broker {id} has logs it should not have")));
        }

        let broker = node.broker.as_ref()?;
        let parked = broker.replica_manager().parked_request_count()
            + broker.share_partition_manager().parked_request_count();
        if parked > 0 {
            return Some(blocker(format!("{parked} requests wait on broker {id}")));
        }
    }
    None
}
