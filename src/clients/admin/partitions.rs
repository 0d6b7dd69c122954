//! Reassignments and elections.
//!
//! Invariant: the first error is returned with the name of its partition. Completed changes of
//! other partitions stay.
//!
//! Not here: the placement of replicas and its output (`reassignment`).

use super::{
    AdminError, TIMEOUT_MS, Transport, check_change_error, check_error, format_counted_noun,
    send_change, send_request, to_wire_broker_id, with_retries,
};
use kafka_protocol::messages::MetadataRequest;
use kafka_protocol::messages::alter_partition_reassignments_request::{
    ReassignablePartition, ReassignableTopic,
};
use kafka_protocol::messages::elect_leaders_request::TopicPartitions;
use kafka_protocol::messages::list_partition_reassignments_response::OngoingTopicReassignment;
use kafka_protocol::messages::{
    AlterPartitionReassignmentsRequest, ElectLeadersRequest, ListPartitionReassignmentsRequest,
};
use kafkarium_base::format::format_internal_note;
use kafkarium_client::DestinationBroker;
use kafkarium_client::metadata::{ClientMetadataCache, to_topic_name};
use kafkarium_command::{PartitionArg, Reply};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::topic_names::is_internal;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Kafka's `ElectionType`.
pub(super) const PREFERRED: i8 = 0;
pub(super) const UNCLEAN: i8 = 1;
/// How often an unclean election is requested while it waits for the fencing of a leader.
const FENCING_POLL_INTERVAL: Duration = Duration::from_millis(100);

fn group_by_topic(partitions: &[PartitionArg]) -> BTreeMap<&str, Vec<i32>> {
    let mut topics: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
    for partition in partitions {
        topics.entry(&partition.topic).or_default().push(partition.partition);
    }
    topics
}

/// Partitions that the cluster refuses to move, and why.
pub(super) type RejectedMoves = BTreeMap<PartitionArg, String>;

/// The same in a sentence; `None` without any.
pub(super) fn rejection_summary(rejected: &RejectedMoves) -> Option<String> {
    let reason = rejected.values().next()?;
    Some(match rejected.len() {
        1 => format!("Refused: {reason}."),
        number => format!(
            "{} are refused, one of them: {reason}.",
            format_counted_noun(number, "partition")
        ),
    })
}

/// Begins to move each partition to these brokers, or cancels its move if there are none. Returns
/// the refused partitions.
///
/// # Errors
/// If none begins to move.
pub(super) fn alter_reassignments(
    moves: &[(&PartitionArg, Option<&[BrokerId]>)],
    transport: &mut dyn Transport,
) -> Result<RejectedMoves, AdminError> {
    let mut topics: BTreeMap<&str, Vec<ReassignablePartition>> = BTreeMap::new();
    for (partition, to) in moves {
        let replicas = to.map(|to| to.iter().copied().map(to_wire_broker_id).collect());
        let part = ReassignablePartition::default()
            .with_partition_index(partition.partition)
            .with_replicas(replicas);
        topics.entry(&partition.topic).or_default().push(part);
    }
    let topics = topics.into_iter().map(|(name, parts)| {
        ReassignableTopic::default().with_name(to_topic_name(name)).with_partitions(parts)
    });

    let request = AlterPartitionReassignmentsRequest::default()
        .with_timeout_ms(TIMEOUT_MS)
        .with_topics(topics.collect());
    let mut may_have_changed = false;
    let response = send_to_controller(
        transport,
        |transport, to| {
            let result = send_change!(transport, to, AlterPartitionReassignments, request.clone());
            result.inspect_err(|error| may_have_changed |= error.may_have_changed)
        },
        |response| response.error_code,
    )?;
    check_change_error("reassign", response.error_code, response.error_message.as_ref())?;

    let mut rejected = RejectedMoves::new();
    let mut first = None;
    for topic in &response.responses {
        for part in &topic.partitions {
            let partition =
                PartitionArg { topic: topic.name.0.to_string(), partition: part.partition_index };
            if let Err(error) = check_change_error(
                &partition.to_string(),
                part.error_code,
                part.error_message.as_ref(),
            ) {
                rejected.insert(partition, error.reason.clone());
                first.get_or_insert(error);
            }
        }
    }

    match first {
        Some(error) if rejected.len() == moves.len() => Err(AdminError {
            may_have_changed: may_have_changed || error.may_have_changed,
            ..error
        }),
        _ => Ok(rejected),
    }
}

/// The moves that one request has begun or cancelled.
#[derive(Default)]
pub(super) struct RequestedMoves {
    pub(super) accepted: Vec<PartitionArg>,
    pub(super) rejected: RejectedMoves,
    /// The new replicas; `None` if the moves are cancelled.
    pub(super) to: Option<Vec<BrokerId>>,
}

/// Begins moves to `to`; without it, cancels moves.
pub(super) fn start_or_cancel_moves(
    partitions: &[PartitionArg],
    to: Option<&Vec<BrokerId>>,
    transport: &mut dyn Transport,
) -> Result<RequestedMoves, AdminError> {
    let moves: Vec<_> =
        partitions.iter().map(|partition| (partition, to.map(Vec::as_slice))).collect();
    let rejected = alter_reassignments(&moves, transport)?;
    let accepted = partitions.iter().filter(|one| !rejected.contains_key(one)).cloned().collect();

    Ok(RequestedMoves { accepted, rejected, to: to.cloned() })
}

/// The moves in progress.
pub(super) fn list_reassignments(
    transport: &mut dyn Transport,
) -> Result<Vec<OngoingTopicReassignment>, AdminError> {
    let request =
        ListPartitionReassignmentsRequest::default().with_timeout_ms(TIMEOUT_MS).with_topics(None);
    let response = send_to_controller(
        transport,
        |transport, to| send_request!(transport, to, ListPartitionReassignments, request.clone()),
        |response| response.error_code,
    )?;
    check_error("reassign list", response.error_code, response.error_message.as_ref())?;
    Ok(response.topics)
}

/// Sends a request that only the controller handles. With KRaft any broker forwards it, and with
/// ZooKeeper the others return NOT_CONTROLLER. Then it goes to the controller that the metadata
/// names. The request has to be safe to repeat.
fn send_to_controller<T>(
    transport: &mut dyn Transport,
    mut send: impl FnMut(&mut dyn Transport, DestinationBroker) -> Result<T, AdminError>,
    error_code: impl Fn(&T) -> i16,
) -> Result<T, AdminError> {
    let response = with_retries(transport, |transport| send(transport, DestinationBroker::Any))?;
    if ErrorCode::from_code(error_code(&response)) != ErrorCode::NotController {
        return Ok(response);
    }

    let request = MetadataRequest::default().with_topics(Some(Vec::new()));
    let controller =
        send_request!(transport, DestinationBroker::Any, Metadata, request)?.controller_id;
    if controller.0 < 0 {
        return Ok(response);
    }

    send(transport, DestinationBroker::Broker(super::from_wire_broker_id(controller)))
}

/// The partitions that move.
pub(super) fn fetch_moving_partitions(
    transport: &mut dyn Transport,
) -> Result<BTreeSet<PartitionArg>, AdminError> {
    let topics = list_reassignments(transport)?.into_iter();
    let named = topics.flat_map(|topic| {
        let name = topic.name.0.to_string();
        let partition = move |number| PartitionArg { topic: name.clone(), partition: number };
        topic.partitions.into_iter().map(move |part| partition(part.partition_index))
    });
    Ok(named.collect())
}

/// Elects leaders; no partitions means all.
///
/// For the controller, a broker that has just failed still leads until its session expires. An
/// unclean election waits for that.
pub(super) fn elect_leaders(
    partitions: &[PartitionArg],
    kind: i8,
    transport: &mut dyn Transport,
) -> Result<Election, AdminError> {
    let mut elected = Vec::new();
    let unchanged = loop {
        // This comes first: if the fencing came between the election and this check, neither would
        // notice it.
        let waiting =
            if kind == UNCLEAN { find_silent_leaders(partitions, transport)? } else { Vec::new() };
        let elected_before = elected.len();
        let unchanged = request_elections(partitions, kind, &mut elected, transport)?;

        let Some((name, leader)) = waiting.into_iter().find(|(name, _)| !elected.contains(name))
        else {
            break unchanged.saturating_sub(elected_before);
        };
        if !transport.wait_before_retry(FENCING_POLL_INTERVAL) {
            return Err(AdminError::new(format!(
                "{name}: its leader {leader} does not answer, but the controller has not fenced \
                 it, so it elects no other"
            )));
        }
    };

    Ok(Election { elected, unchanged })
}

/// The result of `elect`.
pub(super) struct Election {
    /// The names of the partitions with a new leader.
    elected: Vec<String>,
    /// The number of the others.
    unchanged: usize,
}

impl From<Election> for Reply {
    fn from(Election { elected, unchanged }: Election) -> Reply {
        let topics = elected.iter().filter_map(|name| Some(name.rsplit_once('-')?.0));
        let internal = topics.filter(|topic| is_internal(topic)).count();
        let message = |note: &str| match elected.len() {
            0 => "no election was needed".to_owned(),
            number if number <= 5 => format!("{}: new leader.", elected.join(", ")),
            number => {
                format!("{}{note} have new leaders.", format_counted_noun(number, "partition"))
            }
        };
        Reply::success_with_data(message(""), json!({"elected": elected, "unchanged": unchanged}))
            .with_detailed_text(message(&format_internal_note(internal)))
    }
}

/// The names of the partitions whose leader in the metadata does not answer, each with that leader.
fn find_silent_leaders(
    partitions: &[PartitionArg],
    transport: &mut dyn Transport,
) -> Result<Vec<(String, BrokerId)>, AdminError> {
    let topics: Vec<String> = group_by_topic(partitions).into_keys().map(str::to_owned).collect();
    let leaders = super::topics::fetch_leaders(&topics, transport)?;

    let mut answers = BTreeMap::new();
    let mut silent = Vec::new();
    for (partition, leader) in
        leaders.into_iter().filter(|(partition, _)| partitions.contains(partition))
    {
        let has_answered = *answers.entry(leader).or_insert_with(|| {
            let request = ClientMetadataCache::build_request(Some(&[]), false);
            transport.send_best_effort(DestinationBroker::Broker(leader), request).is_ok()
        });
        silent.extend((!has_answered).then(|| (partition.to_string(), leader)));
    }
    Ok(silent)
}

/// Sends one ElectLeaders request. Adds the partitions with a new leader to `elected`, and returns
/// the number of the others.
fn request_elections(
    partitions: &[PartitionArg],
    kind: i8,
    elected: &mut Vec<String>,
    transport: &mut dyn Transport,
) -> Result<usize, AdminError> {
    let topics = group_by_topic(partitions).into_iter().map(|(name, numbers)| {
        TopicPartitions::default().with_topic(to_topic_name(name)).with_partitions(numbers)
    });
    let topics: Vec<_> = topics.collect();
    let request = ElectLeadersRequest::default()
        .with_election_type(kind)
        .with_timeout_ms(TIMEOUT_MS)
        .with_topic_partitions((!topics.is_empty()).then_some(topics));
    let response = send_to_controller(
        transport,
        |transport, to| send_change!(transport, to, ElectLeaders, request.clone()),
        |response| {
            // With ZooKeeper, each partition has the error.
            let first = response
                .replica_election_results
                .iter()
                .flat_map(|topic| &topic.partition_result)
                .next();
            first.map_or(response.error_code, |partition| partition.error_code)
        },
    )?;
    check_change_error("elect", response.error_code, None)?;

    let mut unchanged = 0;
    for topic in &response.replica_election_results {
        for part in &topic.partition_result {
            let name = format!("{}-{}", topic.topic.0, part.partition_id);
            if ErrorCode::from_code(part.error_code) == ErrorCode::ElectionNotNeeded {
                unchanged += 1;
                continue;
            }
            check_change_error(&name, part.error_code, part.error_message.as_ref())?;
            elected.push(name);
        }
    }
    Ok(unchanged)
}
