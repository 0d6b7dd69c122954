//! Elections that a client requests or that are due: ElectLeaders (preferred, unclean), the balance
//! of preferred leaders, and unclean elections if the configuration allows them.
//!
//! As in Kafka's KRaft controller, the balance considers every partition and ignores the percentage
//! (`leader.imbalance.per.broker.percentage` can be read, but has no effect).

use crate::controller::alter_configs::ApiError;
use crate::controller::decision_builder::ControllerDecisionBuilder;
use crate::controller::partition_change::LeaderElectionType;
use kafka_protocol::messages::elect_leaders_response::{PartitionResult, ReplicaElectionResult};
use kafka_protocol::messages::{ElectLeadersRequest, ElectLeadersResponse, TopicName};
use kafka_protocol::protocol::StrBytes;
use kafkarium_base::config::ClusterConfig;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::PartitionId;

/// The most elections in one decision (`QuorumController.MAX_ELECTIONS_PER_IMBALANCE`).
const MAX_ELECTIONS: usize = 1_000;

const DEFAULT_UNCLEAN_ELECTION_INTERVAL_MS: u64 = 300_000;

// The election types of ElectLeaders.
const PREFERRED_ELECTION: i8 = 0;
const UNCLEAN_ELECTION: i8 = 1;

/// How often leaderless partitions are checked, in milliseconds
/// (`unclean.leader.election.interval.ms`).
pub(super) fn unclean_election_interval_ms(config: &ClusterConfig) -> u64 {
    let configured = config.properties.get("unclean.leader.election.interval.ms");
    configured.and_then(|value| value.parse().ok()).unwrap_or(DEFAULT_UNCLEAN_ELECTION_INTERVAL_MS)
}

/// ElectLeaders (key 43): for the requested partitions, or for all.
pub(super) fn elect_leaders(
    draft: &mut ControllerDecisionBuilder,
    version: i16,
    request: &ElectLeadersRequest,
) -> ElectLeadersResponse {
    let election = match request.election_type {
        PREFERRED_ELECTION => LeaderElectionType::Preferred,
        UNCLEAN_ELECTION => LeaderElectionType::Unclean,
        _ => return unknown_type_response(version, request),
    };

    let Some(requested) = &request.topic_partitions else {
        let results = elect_all_partition_leaders(draft, election);
        return ElectLeadersResponse::default().with_replica_election_results(results);
    };

    let mut results = Vec::with_capacity(requested.len());
    for topic in requested {
        let mut partitions = Vec::with_capacity(topic.partitions.len());
        for number in &topic.partitions {
            let outcome = elect_partition_leader(draft, topic.topic.0.as_str(), *number, election);
            partitions.push(partition_result(*number, outcome));
        }
        results.push(topic_result(topic.topic.clone(), partitions));
    }
    ElectLeadersResponse::default().with_replica_election_results(results)
}

/// Refuses an unknown election type. The response and each partition have the error; version 0 has
/// only the latter.
fn unknown_type_response(version: i16, request: &ElectLeadersRequest) -> ElectLeadersResponse {
    let error = ErrorCode::InvalidRequest;
    let requested = request.topic_partitions.as_deref().unwrap_or_default();
    let outcome = || Err((error, format!("Unknown election type {}.", request.election_type)));
    let partitions = |numbers: &[i32]| {
        numbers.iter().map(|number| partition_result(*number, outcome())).collect()
    };
    let topics = requested
        .iter()
        .map(|topic| topic_result(topic.topic.clone(), partitions(&topic.partitions)));

    let response = ElectLeadersResponse::default().with_replica_election_results(topics.collect());
    response.with_error_code(if version >= 1 { error.code() } else { 0 })
}

/// Holds the election in every partition. The results omit partitions that need no election.
fn elect_all_partition_leaders(
    draft: &mut ControllerDecisionBuilder,
    election: LeaderElectionType,
) -> Vec<ReplicaElectionResult> {
    let image = draft.image;
    let mut results = Vec::new();
    for (name, id) in &image.topic_ids {
        let mut partitions = Vec::new();
        for number in image.topics[id].partitions.keys() {
            let outcome = elect_partition_leader(draft, name, *number, election);
            if !matches!(outcome, Err((ErrorCode::ElectionNotNeeded, _))) {
                partitions.push(partition_result(*number, outcome));
            }
        }
        results.push(topic_result(TopicName(StrBytes::from_string(name.clone())), partitions));
    }
    results
}

/// Holds an election in one partition. It is an error if the partition needs none, or no suitable
/// replica is available.
fn elect_partition_leader(
    draft: &mut ControllerDecisionBuilder,
    topic: &str,
    number: i32,
    election: LeaderElectionType,
) -> Result<(), ApiError> {
    let unknown = |what: String| (ErrorCode::UnknownTopicOrPartition, what);
    let Some(id) = draft.image.topic_ids.get(topic) else {
        return Err(unknown(format!("No such topic as {topic}")));
    };
    let id = PartitionId::new(*id, number);
    let Some(partition) = draft.partition(id) else {
        return Err(unknown(format!("No such partition as {topic}-{number}")));
    };

    let is_needed = match election {
        LeaderElectionType::Preferred => {
            partition.leader.is_none() || partition.leader != partition.preferred_leader()
        }
        _ => partition.leader.is_none(),
    };
    if !is_needed {
        return Err((
            ErrorCode::ElectionNotNeeded,
            "Leader election not needed for topic partition.".to_owned(),
        ));
    }

    let rules = draft.election_rules(topic);
    if draft.change_partition(id, rules, |change| change.on_election_requested(election)).is_some()
    {
        return Ok(());
    }
    Err(match election {
        LeaderElectionType::Preferred => (
            ErrorCode::PreferredLeaderNotAvailable,
            "The preferred leader was not available.".to_owned(),
        ),
        _ => (
            ErrorCode::EligibleLeadersNotAvailable,
            "Eligible topic partition leaders are not available.".to_owned(),
        ),
    })
}

fn partition_result(number: i32, outcome: Result<(), ApiError>) -> PartitionResult {
    let result = PartitionResult::default().with_partition_id(number);
    match outcome {
        Ok(()) => result,
        Err((error, message)) => result
            .with_error_code(error.code())
            .with_error_message(Some(StrBytes::from_string(message))),
    }
}

fn topic_result(topic: TopicName, partitions: Vec<PartitionResult>) -> ReplicaElectionResult {
    ReplicaElectionResult::default().with_topic(topic).with_partition_result(partitions)
}

/// Elects the preferred leaders that are in sync. Returns whether all are done; if not, call it
/// again at once.
pub(super) fn elect_preferred_leaders(draft: &mut ControllerDecisionBuilder) -> bool {
    let image = draft.image;
    let mut elections = 0;
    for topic in image.topics.values() {
        for number in topic.partitions.keys() {
            let id = PartitionId::new(topic.id, *number);
            let Some(partition) = draft.partition(id) else { continue };

            // A preferred leader that is not in sync or not active cannot lead.
            let preferred = partition.preferred_leader();
            let can_lead = preferred.is_some_and(|replica| {
                partition.isr.contains(&replica) && draft.is_broker_active(replica)
            });
            if !can_lead || partition.leader == preferred {
                continue;
            }

            if elections == MAX_ELECTIONS {
                return false;
            }
            let rules = draft.election_rules(&topic.name);
            if draft
                .change_partition(id, rules, |change| {
                    change.on_election_requested(LeaderElectionType::Preferred);
                })
                .is_some()
            {
                elections += 1;
            }
        }
    }
    true
}

#[cfg(test)]
mod tests;
