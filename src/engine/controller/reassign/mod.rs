//! Reassignment of partitions (KIP-455): AlterPartitionReassignments, ListPartitionReassignments.
//!
//! Invariants: new replicas are added first. Old ones are removed last, when the new ones are in
//! sync (`PartitionReassignmentReplicas`). A reassignment can be cancelled until then, if an old
//! replica is in sync. No old replica is removed before.

use super::partition_change::{PartitionElectionRules, original_replicas};
use crate::controller::alter_configs::ApiError;
use crate::controller::decision_builder::ControllerDecisionBuilder;
use crate::controller::image::{MetadataImage, TopicImage};
use crate::controller::record::PartitionState;
use crate::controller::topics::validate_replica_assignment;
use kafka_protocol::messages::alter_partition_reassignments_request::ReassignablePartition;
use kafka_protocol::messages::alter_partition_reassignments_response::{
    ReassignablePartitionResponse, ReassignableTopicResponse,
};
use kafka_protocol::messages::list_partition_reassignments_response::{
    OngoingPartitionReassignment, OngoingTopicReassignment,
};
use kafka_protocol::messages::{
    AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse,
    ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse, TopicName,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, PartitionId};

/// AlterPartitionReassignments (key 45): each partition on its own.
pub(super) fn alter_reassignments(
    draft: &mut ControllerDecisionBuilder,
    version: i16,
    request: &AlterPartitionReassignmentsRequest,
) -> AlterPartitionReassignmentsResponse {
    // Version 0 has no such flag, and always allows it.
    let may_change_factor = version < 1 || request.allow_replication_factor_change;

    let mut responses = Vec::with_capacity(request.topics.len());
    for topic in &request.topics {
        let mut partitions = Vec::with_capacity(topic.partitions.len());
        for requested in &topic.partitions {
            let outcome =
                reassign_partition(draft, topic.name.0.as_str(), requested, may_change_factor);
            let response = ReassignablePartitionResponse::default()
                .with_partition_index(requested.partition_index);
            partitions.push(match outcome {
                Ok(()) => response.with_error_message(None),
                Err((error, message)) => response
                    .with_error_code(error.code())
                    .with_error_message(Some(StrBytes::from_string(message))),
            });
        }
        responses.push(
            ReassignableTopicResponse::default()
                .with_name(topic.name.clone())
                .with_partitions(partitions),
        );
    }

    let response = AlterPartitionReassignmentsResponse::default()
        .with_error_message(None)
        .with_responses(responses);
    if version < 1 {
        response
    } else {
        response.with_allow_replication_factor_change(may_change_factor)
    }
}

/// Starts or replaces the reassignment of one partition. A request without replicas cancels it.
fn reassign_partition(
    draft: &mut ControllerDecisionBuilder,
    topic: &str,
    requested: &ReassignablePartition,
    may_change_factor: bool,
) -> Result<(), ApiError> {
    let number = requested.partition_index;
    let unknown = |message| Err((ErrorCode::UnknownTopicOrPartition, message));
    let Some(topic_id) = draft.image.topic_ids.get(topic) else {
        return unknown(format!("Unable to find a topic named {topic}."));
    };
    let id = PartitionId::new(*topic_id, number);
    let Some(before) = draft.partition(id).cloned() else {
        return unknown(format!("Unable to find partition {topic}:{number}."));
    };

    let Some(target) = &requested.replicas else {
        return cancel_reassignment(draft, topic, id, &before);
    };
    let target: Vec<BrokerId> = target.iter().map(|replica| BrokerId::from(*replica)).collect();
    validate_replica_assignment(draft, &target, None)?;
    let original: Vec<BrokerId> = original_replicas(&before);
    if !may_change_factor && target.len() != original.len() {
        let message = format!(
            "The replication factor is changed from {} to {}",
            original.len(),
            target.len()
        );
        return Err((ErrorCode::InvalidReplicationFactor, message));
    }

    // As on Kafka, this starts no unclean election: it could choose a new replica, which is empty.
    let rules = PartitionElectionRules { unclean_election: false, ..draft.election_rules(topic) };
    draft.change_partition(id, rules, |change| change.on_reassignment_started(&target));
    Ok(())
}

/// Returns a partition to the replicas that it had before its reassignment.
fn cancel_reassignment(
    draft: &mut ControllerDecisionBuilder,
    topic: &str,
    id: PartitionId,
    before: &PartitionState,
) -> Result<(), ApiError> {
    if !before.is_reassigning() {
        let message = "No partition reassignment is in progress.";
        return Err((ErrorCode::NoReassignmentInProgress, message.to_owned()));
    }

    let rules = draft.election_rules(topic);
    let replicas = original_replicas(before);
    let keeps_isr_member = before.isr.iter().any(|member| replicas.contains(member));
    // This also applies if some that stay are eligible but none is in sync: if they turn out to be
    // unclean, the last leader is needed.
    if !keeps_isr_member && !rules.unclean_election {
        let number = id.partition;
        let message = format!(
            "Unable to revert partition assignment for {topic}:{number} because it would require \
             an unclean leader election."
        );
        return Err((ErrorCode::InvalidReplicaAssignment, message));
    }

    draft.change_partition(id, rules, |change| change.on_reassignment_cancelled());
    Ok(())
}

/// ListPartitionReassignments (key 46): of the requested partitions, or of all.
pub(super) fn list_reassignments(
    image: &MetadataImage,
    request: &ListPartitionReassignmentsRequest,
) -> ListPartitionReassignmentsResponse {
    let topics: Vec<OngoingTopicReassignment> = match &request.topics {
        None => {
            let all = image.topic_ids.values().map(|id| &image.topics[id]);
            all.filter_map(|topic| topic_reassignments(topic, topic.partitions.keys().copied()))
                .collect()
        }
        Some(requested) => requested
            .iter()
            .filter_map(|requested| {
                let topic = image.topic_by_name(requested.name.0.as_str())?;
                topic_reassignments(topic, requested.partition_indexes.iter().copied())
            })
            .collect(),
    };
    ListPartitionReassignmentsResponse::default().with_error_message(None).with_topics(topics)
}

/// The reassignments in progress among these partitions of a topic; `None` if there is none.
fn topic_reassignments(
    topic: &TopicImage,
    numbers: impl Iterator<Item = i32>,
) -> Option<OngoingTopicReassignment> {
    let to_wire = |replicas: &[BrokerId]| {
        replicas.iter().map(|replica| (*replica).into()).collect::<Vec<_>>()
    };

    let mut partitions = Vec::new();
    for number in numbers {
        let Some(partition) =
            topic.partitions.get(&number).filter(|partition| partition.is_reassigning())
        else {
            continue;
        };
        let ongoing = OngoingPartitionReassignment::default()
            .with_partition_index(number)
            .with_replicas(to_wire(&partition.replicas))
            .with_adding_replicas(to_wire(&partition.adding))
            .with_removing_replicas(to_wire(&partition.removing));
        partitions.push(ongoing);
    }
    if partitions.is_empty() {
        return None;
    }

    let name = TopicName(StrBytes::from_string(topic.name.clone()));
    Some(OngoingTopicReassignment::default().with_name(name).with_partitions(partitions))
}

#[cfg(test)]
mod tests;
