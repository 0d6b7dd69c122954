//! Replicas that have lost records because of a bad disk or a damaged file: they leave ISR and ELR
//! as after an unclean shutdown, and can lead only if there is no complete replica.
//!
//! Invariants: the partition's state names a damaged replica, so that the next controller knows it
//! too. That lasts until the replica is in sync again or is removed, or until its broker registers
//! without reporting the damage. A replica that is known to have every committed record takes
//! precedence, and the controller waits for it unless an unclean election is allowed.
//!
//! Kafka has offline log directories (KIP-112), but no replicas that report missing records, and no
//! leader of last resort except the last leader (KIP-966).

use crate::controller::decision_builder::ControllerDecisionBuilder;
use crate::controller::record::{DamagedReplica, MetadataRecord, PartitionState};
use crate::observe::EventKind;
use kafkarium_base::mutant::Mutant;
use kafkarium_protocol::ids::{BrokerId, PartitionId, TopicId};
use kafkarium_protocol::peer::DamagedReplicas;
use std::collections::{BTreeMap, BTreeSet};

/// The end offset of a damaged replica that has no known records.
const NO_RECORDS: i64 = -1;

/// A broker registers and reports all that its store has lost. It already counts as absent.
pub(super) fn on_broker_registered(
    draft: &mut ControllerDecisionBuilder,
    broker: BrokerId,
    damage: &DamagedReplicas,
) {
    if draft.config.has_mutant(Mutant::DamagedReplicaKeepsPlace) {
        return;
    }

    draft.set_broker_active(broker, false);

    // The report is complete, so a damaged replica that it does not name counts as undamaged again.
    let unlisted_end_offset = damage.everything.then_some(NO_RECORDS);
    let image = draft.image;
    for (id, _, state) in
        image.partitions().filter(|(_, _, state)| state.replicas.contains(&broker))
    {
        let end_offset = damage.partitions.get(&id).copied().or(unlisted_end_offset);
        if end_offset.is_some() || state.is_replica_damaged(broker) {
            set_replica_damage(draft, broker, id, end_offset, false);
        }
    }
}

/// A running broker has found damaged replicas. They restart in a new leader epoch, so that their
/// fetches in this one no longer count.
pub(super) fn on_damage_reported(
    draft: &mut ControllerDecisionBuilder,
    broker: BrokerId,
    damaged: &BTreeMap<PartitionId, i64>,
) {
    if draft.config.has_mutant(Mutant::DamagedReplicaKeepsPlace) {
        return;
    }

    for (id, end_offset) in damaged {
        // The broker repeats this until it has read the new state: the replica restarts only once.
        let reported = DamagedReplica { broker, end_offset: *end_offset };
        let is_new = |state: &PartitionState| {
            state.replicas.contains(&broker) && !state.damaged.contains(&reported)
        };
        if draft.partition(*id).is_some_and(is_new) {
            set_replica_damage(draft, broker, *id, Some(*end_offset), true);
        }
    }
}

/// Marks a replica as damaged from `end_offset` on, which removes it from ISR and ELR. `None` marks
/// it as undamaged.
fn set_replica_damage(
    draft: &mut ControllerDecisionBuilder,
    broker: BrokerId,
    id: PartitionId,
    end_offset: Option<i64>,
    is_broker_running: bool,
) {
    let Some(topic) = draft.image.topics.get(&id.topic) else { return };
    let rules = draft.election_rules(&topic.name);

    draft.change_partition(id, rules, |change| {
        let Some(end_offset) = end_offset else { return change.on_replica_intact(broker) };
        change.on_replica_damaged(DamagedReplica { broker, end_offset });
        if is_broker_running {
            change.on_replica_restarted();
        }
    });
}

/// A log on a broker whose partition the metadata does not know.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct OrphanLog {
    pub partition: PartitionId,
    /// The name of the topic.
    pub topic: String,
    /// The last leader epoch in it; −1 if there is none.
    pub leader_epoch: i32,
}

/// Recreates the topics that the metadata log has lost, if their names are free: otherwise their
/// logs would be deleted. The broker that has the logs leads them as soon as it is unfenced.
/// Partitions are numbered without gaps, so one that is missing below its last log starts empty.
pub(super) fn recreate_orphan_topics(
    draft: &mut ControllerDecisionBuilder,
    broker: BrokerId,
    orphans: &[OrphanLog],
) {
    let mut topics: BTreeMap<TopicId, Vec<&OrphanLog>> = BTreeMap::new();
    for log in orphans.iter().filter(|log| !draft.image.topic_ids.contains_key(&log.topic)) {
        topics.entry(log.partition.topic).or_default().push(log);
    }

    let mut names = BTreeSet::new();
    for (id, logs) in topics {
        let name = logs[0].topic.clone();
        if draft.image.topics.contains_key(&id) || !names.insert(name.clone()) {
            continue;
        }

        draft.push_record(MetadataRecord::Topic { name: name.clone(), id });
        let last_epochs: BTreeMap<i32, i32> =
            logs.iter().map(|log| (log.partition.partition, log.leader_epoch)).collect();
        let partitions = last_epochs.last_key_value().map_or(0, |(last, _)| last + 1);
        for partition in 0..partitions {
            // The broker is the leader of last resort, in an epoch above all those in its log.
            let state = PartitionState {
                isr: Vec::new(),
                last_known_elr: vec![broker],
                leader: None,
                leader_epoch: last_epochs.get(&partition).map_or(0, |epoch| epoch + 1),
                ..PartitionState::new(vec![broker], vec![broker])
            };
            draft.push_record(MetadataRecord::Partition { topic: id, partition, state });
        }
        draft.emit_event(EventKind::TopicCreated { topic: name, id, partitions });
    }
}

#[cfg(test)]
mod tests;
