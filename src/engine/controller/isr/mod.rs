//! AlterPartition: a leader requests another ISR (KIP-497, KIP-841, KIP-903).
//!
//! The order of the checks is Kafka's (`ReplicationControlManager.validateAlterPartitionData`) and
//! matters: a leader with newer metadata than this controller has to find another controller, and
//! one with older metadata has to update first.

use crate::controller::brokers::check_broker_epoch;
use crate::controller::decision_builder::ControllerDecisionBuilder;
use crate::controller::record::PartitionState;
use crate::mutate::Mutate;
use kafkarium_base::mutant::Mutant;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::peer::{
    AlterPartitionItem, AlterPartitionRequest, AlterPartitionResponse, AlterPartitionResult,
};

/// The broker epoch that a leader sends for a member of the ISR whose epoch it does not know.
const UNKNOWN_BROKER_EPOCH: i64 = -1;

/// Decides a leader's request for new ISRs, each partition on its own.
pub(super) fn alter_partitions(
    draft: &mut ControllerDecisionBuilder,
    request: &AlterPartitionRequest,
) -> AlterPartitionResponse {
    if let Err(error) = check_broker_epoch(draft.image, request.broker, request.broker_epoch) {
        return AlterPartitionResponse { error, partitions: Vec::new() };
    }
    let partitions = request
        .partitions
        .iter()
        .map(|item| alter_partition(draft, request.broker, item))
        .collect();
    AlterPartitionResponse { error: ErrorCode::None, partitions }
}

/// Gives a partition the ISR that the broker `from` requests, and returns the partition's state
/// afterwards.
fn alter_partition(
    draft: &mut ControllerDecisionBuilder,
    from: BrokerId,
    item: &AlterPartitionItem,
) -> AlterPartitionResult {
    let Some(topic) = draft.image.topics.get(&item.partition.topic) else {
        return error_result(item, ErrorCode::UnknownTopicId);
    };
    let Some(partition) = draft.partition(item.partition) else {
        return error_result(item, ErrorCode::UnknownTopicOrPartition);
    };
    if let Err(error) = validate_alter_partition(draft, partition, from, item) {
        return error_result(item, error);
    }

    let rules = draft.election_rules(&topic.name);
    let unchanged = partition.clone();
    let changed = draft.change_partition(item.partition, rules, |change| {
        let isr = item.new_isr.iter().map(|(member, _)| *member).collect();
        change.on_leader_request(isr, item.is_recovering);
    });

    let after = changed.unwrap_or(&unchanged);
    // The ISR completed a reassignment that removed the leader, which has to learn of the new one.
    let error =
        if after.leader == Some(from) { ErrorCode::None } else { ErrorCode::NewLeaderElected };
    AlterPartitionResult {
        partition: item.partition,
        error,
        leader: after.leader,
        leader_epoch: after.leader_epoch,
        isr: after.isr.clone(),
        elr: after.elr.clone(),
        partition_epoch: after.partition_epoch,
        is_recovering: after.is_recovering,
    }
}

fn error_result(item: &AlterPartitionItem, error: ErrorCode) -> AlterPartitionResult {
    AlterPartitionResult {
        partition: item.partition,
        error,
        leader: None,
        leader_epoch: -1,
        isr: Vec::new(),
        elr: Vec::new(),
        partition_epoch: -1,
        is_recovering: false,
    }
}

/// Whether the broker `from` leads the partition in its current state, and may have the ISR that it
/// requests.
fn validate_alter_partition(
    draft: &ControllerDecisionBuilder,
    partition: &PartitionState,
    from: BrokerId,
    item: &AlterPartitionItem,
) -> Result<(), ErrorCode> {
    // The leader has seen metadata that this controller lacks, so there is a newer controller.
    if item.leader_epoch > partition.leader_epoch
        || item.partition_epoch > partition.partition_epoch
    {
        return Err(ErrorCode::NotController);
    }

    let checked = require_current_leader(partition, from, item);
    let checked = draft.config.mutate(Mutant::StaleAlterPartition, checked, || Ok(()));
    checked?;

    let includes_leader = item.new_isr.iter().any(|(member, _)| *member == from);
    if !is_valid_isr(&partition.replicas, &item.new_isr) || !includes_leader {
        return Err(ErrorCode::InvalidRequest);
    }
    // A recovering leader is alone in its ISR, and only an election can start a recovery.
    if item.is_recovering && (item.new_isr.len() > 1 || !partition.is_recovering) {
        return Err(ErrorCode::InvalidRequest);
    }

    let are_all_eligible = item
        .new_isr
        .iter()
        .all(|&(member, broker_epoch)| may_join_isr(draft, member, broker_epoch));
    if are_all_eligible { Ok(()) } else { Err(ErrorCode::IneligibleReplica) }
}

/// Whether a request comes from the partition's leader, and is based on its current state.
fn require_current_leader(
    partition: &PartitionState,
    from: BrokerId,
    item: &AlterPartitionItem,
) -> Result<(), ErrorCode> {
    if item.leader_epoch < partition.leader_epoch {
        return Err(ErrorCode::FencedLeaderEpoch);
    }
    if partition.leader != Some(from) {
        return Err(ErrorCode::InvalidRequest);
    }
    if item.partition_epoch < partition.partition_epoch {
        return Err(ErrorCode::InvalidUpdateVersion);
    }
    Ok(())
}

/// Whether a broker is active, and has not registered again since the leader saw it with
/// `broker_epoch` (KIP-903).
fn may_join_isr(draft: &ControllerDecisionBuilder, member: BrokerId, broker_epoch: i64) -> bool {
    let Some(registration) = draft.image.brokers.get(&member) else { return false };
    let is_active = draft.is_broker_active(member);
    let is_active = draft.config.mutate(Mutant::FencedReplicaJoinsIsr, is_active, || true);

    let is_current =
        broker_epoch == UNKNOWN_BROKER_EPOCH || broker_epoch == registration.broker_epoch;
    let is_current = draft.config.mutate(Mutant::StaleBrokerEpochJoinsIsr, is_current, || true);

    is_active && is_current
}

/// Whether an ISR has at least one member, only replicas, and each of them once.
fn is_valid_isr(replicas: &[BrokerId], isr: &[(BrokerId, i64)]) -> bool {
    for (index, (member, _)) in isr.iter().enumerate() {
        let is_repeated = isr[..index].iter().any(|(earlier, _)| earlier == member);
        if is_repeated || !replicas.contains(member) {
            return false;
        }
    }
    !isr.is_empty()
}

#[cfg(test)]
mod tests;
