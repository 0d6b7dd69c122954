//! Reassignments and elections.
//!
//! Invariant: an error has the name of its partition. Completed changes of other partitions stay,
//! and are reported.
//!
//! Not here: the placement of replicas and its output (`reassignment`).

use super::{
    AdminError, TIMEOUT_MS, Transport, check_change_error, check_error, format_counted_noun,
    from_wire_broker_ids, send_change, send_request, to_wire_broker_id, unpack_response,
    with_retries,
};
use kafka_protocol::messages::MetadataRequest;
use kafka_protocol::messages::alter_partition_reassignments_request::{
    ReassignablePartition, ReassignableTopic,
};
use kafka_protocol::messages::elect_leaders_request::TopicPartitions;
use kafka_protocol::messages::{
    AlterPartitionReassignmentsRequest, ElectLeadersRequest, ElectLeadersResponse,
    ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse,
};
use kafkarium_base::format::format_internal_note;
use kafkarium_client::DestinationBroker;
use kafkarium_client::metadata::{ClientMetadataCache, to_topic_name};
use kafkarium_command::placement::{describe_cordons, format_partition_names};
use kafkarium_command::{PartitionArg, Reply};
use kafkarium_protocol::codec::Request;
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
/// the refused partitions. The reason of a refusal names the `cordoned` brokers of its move.
///
/// # Errors
/// If none begins to move.
pub(super) fn alter_reassignments(
    moves: &[(&PartitionArg, Option<&[BrokerId]>)],
    cordoned: &BTreeSet<BrokerId>,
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

    let targets = BTreeMap::from_iter(moves.iter().copied());
    let mut rejected = RejectedMoves::new();
    let mut first = None;
    for topic in &response.responses {
        for part in &topic.partitions {
            let partition =
                PartitionArg { topic: topic.name.0.to_string(), partition: part.partition_index };
            if let Err(mut error) = check_change_error(
                &partition.to_string(),
                part.error_code,
                part.error_message.as_ref(),
            ) {
                let to = targets.get(&partition).copied().flatten().unwrap_or_default();
                explain_cordon(&mut error, to, cordoned);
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

/// Adds to the refusal of the replicas `to` that some of them are on cordoned brokers. Kafka checks
/// every broker of an assignment, also one that has its replica already.
fn explain_cordon(error: &mut AdminError, to: &[BrokerId], cordoned: &BTreeSet<BrokerId>) {
    let kept = BTreeSet::from_iter(to.iter().copied().filter(|id| cordoned.contains(id)));
    if error.code == Some(ErrorCode::InvalidReplicaAssignment) && !kept.is_empty() {
        error.reason = format!(
            "{}; {}, and Kafka refuses even a new order of replicas that include such a broker. \
             Move those replicas away, or remove cordoned.log.dirs",
            error.reason.trim_end_matches('.'),
            describe_cordons(&kept)
        );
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
    let rejected = alter_reassignments(&moves, &BTreeSet::new(), transport)?;
    let accepted = partitions.iter().filter(|one| !rejected.contains_key(one)).cloned().collect();

    Ok(RequestedMoves { accepted, rejected, to: to.cloned() })
}

/// A move in progress.
#[derive(Debug)]
pub(super) struct RunningMove {
    /// The old and the new replicas.
    pub(super) replicas: Vec<BrokerId>,
    pub(super) adding: Vec<BrokerId>,
    pub(super) removing: Vec<BrokerId>,
}

impl RunningMove {
    /// The replicas at its end.
    pub(super) fn target(&self) -> Vec<BrokerId> {
        self.replicas.iter().filter(|broker| !self.removing.contains(broker)).copied().collect()
    }
}

/// The moves in progress, by their partitions.
pub(super) type RunningMoves = BTreeMap<PartitionArg, RunningMove>;

/// The moves in progress.
pub(super) fn fetch_running_moves(
    transport: &mut dyn Transport,
) -> Result<RunningMoves, AdminError> {
    list_moves(transport, |transport, to, request| {
        send_request!(transport, to, ListPartitionReassignments, request)
    })
}

/// The same for a command that can do without them: none if the first attempt fails.
pub(super) fn fetch_running_moves_best_effort(transport: &mut dyn Transport) -> RunningMoves {
    let moves = list_moves(transport, |transport, to, request| {
        let result = transport.send_best_effort(to, Request::ListPartitionReassignments(request));
        let result = result.map_err(|error| AdminError::new(error.message));
        unpack_response!(ListPartitionReassignments, result)
    });
    moves.unwrap_or_default()
}

fn list_moves(
    transport: &mut dyn Transport,
    send: impl Fn(
        &mut dyn Transport,
        DestinationBroker,
        ListPartitionReassignmentsRequest,
    ) -> Result<ListPartitionReassignmentsResponse, AdminError>,
) -> Result<RunningMoves, AdminError> {
    let request =
        ListPartitionReassignmentsRequest::default().with_timeout_ms(TIMEOUT_MS).with_topics(None);
    let response = send_to_controller(
        transport,
        |transport, to| send(transport, to, request.clone()),
        |response| response.error_code,
    )?;
    check_error("reassign list", response.error_code, response.error_message.as_ref())?;

    let mut moves = RunningMoves::new();
    for topic in &response.topics {
        for part in &topic.partitions {
            let partition =
                PartitionArg { topic: topic.name.0.to_string(), partition: part.partition_index };
            let running = RunningMove {
                replicas: from_wire_broker_ids(&part.replicas),
                adding: from_wire_broker_ids(&part.adding_replicas),
                removing: from_wire_broker_ids(&part.removing_replicas),
            };
            moves.insert(partition, running);
        }
    }
    Ok(moves)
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

/// Runs `elect`; no partitions means all. A failure says which leaders have changed in spite of it.
pub(super) fn elect(partitions: &[PartitionArg], kind: i8, transport: &mut dyn Transport) -> Reply {
    let mut election = Election::default();
    match with_retries(transport, |transport| election.run(partitions, kind, transport)) {
        Ok(()) => election.into_reply(),
        Err(error) => election.add_to_failure(error.into_reply(transport)),
    }
}

/// Asks once for the election of preferred leaders, where the caller can do without them.
pub(super) fn try_elect_preferred(partitions: &[PartitionArg], transport: &mut dyn Transport) {
    if !partitions.is_empty() {
        let _ = Election::default().run(partitions, PREFERRED, transport);
    }
}

/// What the requests of `elect` have done so far.
#[derive(Default)]
struct Election {
    /// The names of the partitions with a new leader.
    elected: Vec<String>,
    /// The names of those that the last request has refused.
    refused: Vec<String>,
    /// The number of the others.
    unchanged: usize,
}

impl Election {
    /// Elects leaders.
    ///
    /// For the controller, a broker that has just failed still leads until its session expires. An
    /// unclean election waits for that.
    fn run(
        &mut self,
        partitions: &[PartitionArg],
        kind: i8,
        transport: &mut dyn Transport,
    ) -> Result<(), AdminError> {
        loop {
            // This comes first: if the fencing came between the election and this check, neither
            // would notice it.
            let waiting = match kind {
                UNCLEAN => find_silent_leaders(partitions, transport)?,
                _ => Vec::new(),
            };
            self.record(&request_elections(partitions, kind, transport)?)?;

            let is_waiting = |(name, _): &(String, BrokerId)| !self.elected.contains(name);
            let Some((name, leader)) = waiting.into_iter().find(is_waiting) else { return Ok(()) };
            if !transport.wait_before_retry(FENCING_POLL_INTERVAL) {
                return Err(AdminError::new(format!(
                    "{name}: its leader {leader} does not answer, but the controller has not fenced \
                     it, so it elects no other"
                )));
            }
        }
    }

    /// Adds the results of a request, and returns the error of the first partition that it refuses.
    fn record(&mut self, response: &ElectLeadersResponse) -> Result<(), AdminError> {
        let elected_before = self.elected.len();
        let mut not_needed = 0_usize;
        let mut first_error = None;
        self.refused.clear();
        for topic in &response.replica_election_results {
            for part in &topic.partition_result {
                let name = format!("{}-{}", topic.topic.0, part.partition_id);
                match check_change_error(&name, part.error_code, part.error_message.as_ref()) {
                    Ok(()) => self.elected.push(name),
                    Err(error) if error.code == Some(ErrorCode::ElectionNotNeeded) => {
                        not_needed += 1;
                    }
                    Err(error) => {
                        first_error.get_or_insert(error);
                        self.refused.push(name);
                    }
                }
            }
        }

        self.unchanged = not_needed.saturating_sub(elected_before);
        first_error.map_or(Ok(()), Err)
    }

    fn into_reply(self) -> Reply {
        let Election { elected, unchanged, .. } = self;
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
            .notice_if(elected.is_empty())
    }

    /// Adds the partitions with a new leader, if there are any, and the refused ones to a failure.
    fn add_to_failure(self, failure: Reply) -> Reply {
        let Election { elected, refused, unchanged } = self;
        if elected.is_empty() {
            return failure;
        }

        let mut sentence =
            format!("the leader of {} has changed", format_partition_names(&elected));
        if !refused.is_empty() {
            sentence += &format!(", but not that of {}", format_partition_names(&refused));
        }
        let data = json!({"elected": elected, "unchanged": unchanged, "refused": refused});
        failure.with_partial_result(&sentence, String::new(), data)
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

/// Sends one ElectLeaders request.
fn request_elections(
    partitions: &[PartitionArg],
    kind: i8,
    transport: &mut dyn Transport,
) -> Result<ElectLeadersResponse, AdminError> {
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
    Ok(response)
}
