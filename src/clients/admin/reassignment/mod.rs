//! Commands that move partitions: `drain`, `spread`, `topic replicate`, `reassign start`, `topic`
//! and `cancel`. [`placement`](kafkarium_command::placement) chooses the new replicas, and Kafka's
//! reassignment moves them.
//!
//! Invariant: work that remains after the reply to a command belongs to a
//! [`ReassignmentStateMachine`], which the process that runs the command has to drive. Without it,
//! moves in progress complete by themselves. The same command waits for them, and starts the rest.
//!
//! Not here: the requests (`partitions`), and the progress of moves (`progress`).

mod cordons;
mod drain;
mod progress;
mod reassigner;
mod results;
#[cfg(test)]
mod tests;
mod throttle;

pub use cordons::is_cordoned;
pub(super) use progress::list_ongoing_reassignments;
pub use reassigner::{
    ReassignmentOutcome, ReassignmentProgress, ReassignmentRunner, ReassignmentStateMachine,
};

use super::partitions::{self, RunningMoves};
use super::{
    AdminError, Transport, fetch_metadata, from_wire_broker_id, from_wire_broker_ids, with_retries,
};
use drain::BrokerDrain;
use kafka_protocol::messages::metadata_response::MetadataResponsePartition;
use kafkarium_command::placement::{
    ClusterReplicaPlacement, CurrentPartitionPlacement, PlacementError, ReassignmentGoal,
    ReassignmentPlan,
};
use kafkarium_command::{Command, PartitionArg, ReassignCommand, ReassignOptions, Reply};
use kafkarium_protocol::error::ErrorCode;
use results::Moves;
use std::collections::BTreeSet;

/// What a command has done, and the work that remains.
type StartedReassignment<'a> = (Moves<'a>, Option<ReassignmentStateMachine>);

/// Runs a command that moves partitions or cancels moves. `None`: it is another one. The caller has
/// to drive the reassigner until it has ended.
pub fn start_command(
    command: &Command,
    transport: &mut dyn Transport,
) -> Option<(Reply, Option<ReassignmentStateMachine>)> {
    let goal = ReassignmentGoal::from_command(command);
    let mut earlier_throttles = None;
    let started = match (command, &goal) {
        (Command::Reassign(ReassignCommand::Cancel { partitions }), _) => {
            with_retries(transport, |transport| cancel(partitions, transport))
        }
        (_, Some((goal, options))) => {
            if !options.plan {
                earlier_throttles = describe_earlier_throttles(transport);
            }
            with_retries(transport, |transport| start_moves(goal, options, transport))
        }
        _ if command.reassign_options().is_some() => {
            Err(AdminError::new("name the brokers by their ids"))
        }
        _ => return None,
    };

    Some(match started {
        Ok((moves, reassigner)) => {
            (moves.to_reply(earlier_throttles, reassigner.as_ref()), reassigner)
        }
        Err(error) => (error.into_reply(transport), None),
    })
}

/// Plans the moves to a goal, and starts them unless this is a dry run. Returns what has happened,
/// and the reassigner that has to be polled for the rest, if any.
fn start_moves<'a>(
    goal: &'a ReassignmentGoal<'a>,
    options: &ReassignOptions,
    transport: &mut dyn Transport,
) -> Result<StartedReassignment<'a>, AdminError> {
    // Explicit moves without a throttle or batches need no plan.
    let is_plain = options.throttle.is_none() && options.batch.is_none();
    if let ReassignmentGoal::Explicit { partitions, to } = goal
        && is_plain
        && !options.plan
    {
        let moves = partitions::start_or_cancel_moves(partitions, Some(to), transport)?;
        return Ok((Moves::Requested(moves), None));
    }

    let omits_sizes = matches!(
        goal,
        ReassignmentGoal::Drain { .. } | ReassignmentGoal::Spread { over: Some(_), .. }
    );
    let mut layout = fetch_placement(transport)?;
    layout.cordoned = cordons::fetch_cordoned_brokers(layout.brokers.keys().copied(), transport);
    let mut plan = layout.plan(goal, options)?;
    if options.plan || !omits_sizes {
        fetch_sizes(&mut plan, transport);
    }
    if let Some(rate) = plan.throttle
        && plan.new_replica_count() > 0
        && layout.partitions.iter().any(CurrentPartitionPlacement::is_moving)
    {
        let present = throttle::fetch(transport).or_else(|error| match error {
            error if error.may_wait_for_zookeeper => Err(error),
            error => error.default_unless_retriable(),
        })?;
        plan.replaced_rate = present.rate_replaced_by(rate);
    }

    match goal {
        _ if options.plan => Ok((Moves::Planned(plan), None)),
        ReassignmentGoal::Drain { brokers, only_leaders } => {
            let drain = BrokerDrain { brokers, only_leaders: *only_leaders, waits: is_plain };
            drain.start(&layout, plan, transport)
        }
        _ => {
            partitions::try_elect_preferred(&plan.elections, transport);
            let reassigner = start_plan(&plan, transport)?;
            Ok((Moves::Started(goal, plan), reassigner))
        }
    }
}

/// Starts the first moves of a plan. Returns their reassigner, unless there are none.
fn start_plan(
    plan: &ReassignmentPlan,
    transport: &mut dyn Transport,
) -> Result<Option<ReassignmentStateMachine>, AdminError> {
    let has_moves = !plan.moves.is_empty();
    has_moves.then(|| ReassignmentStateMachine::new(plan).try_poll(transport)).transpose()
}

/// The current replicas of the cluster, without sizes and cordons.
fn fetch_placement(transport: &mut dyn Transport) -> Result<ClusterReplicaPlacement, AdminError> {
    let running = partitions::fetch_running_moves(transport)?;
    let found = fetch_metadata(None, transport)?;

    let mut partitions: Vec<CurrentPartitionPlacement> = Vec::new();
    for topic in found.topics {
        let name = topic.name.map(|name| name.0.to_string()).unwrap_or_default();
        partitions.extend(topic.partitions.iter().map(|part| to_placement(&name, part, &running)));
    }
    partitions.sort_by(|a, b| a.partition.cmp(&b.partition));
    let brokers = found.brokers.into_iter();
    let brokers = brokers.map(|broker| {
        (from_wire_broker_id(broker.node_id), broker.rack.map(|rack| rack.to_string()))
    });
    Ok(ClusterReplicaPlacement {
        brokers: brokers.collect(),
        cordoned: BTreeSet::new(),
        partitions,
    })
}

/// The placement of a partition. The metadata of a broker can lag behind the start of a move, so
/// the replicas of a moving partition are those that the controller reports.
fn to_placement(
    name: &str,
    part: &MetadataResponsePartition,
    running: &RunningMoves,
) -> CurrentPartitionPlacement {
    let partition = PartitionArg { topic: name.to_owned(), partition: part.partition_index };
    let (replicas, adding, removing) = match running.get(&partition) {
        Some(running) => (running.target(), running.adding.clone(), running.removing.clone()),
        None => (from_wire_broker_ids(&part.replica_nodes), Vec::new(), Vec::new()),
    };

    CurrentPartitionPlacement {
        partition,
        replicas,
        adding,
        removing,
        in_sync: from_wire_broker_ids(&part.isr_nodes),
        leader: Some(from_wire_broker_id(part.leader_id)).filter(|leader| leader.0 >= 0),
        size_bytes: None,
    }
}

impl From<PlacementError> for AdminError {
    fn from(error: PlacementError) -> AdminError {
        match error {
            PlacementError::UnknownTopic(_) | PlacementError::UnknownPartition(_) => {
                AdminError::from_code_and_reason(
                    ErrorCode::UnknownTopicOrPartition,
                    error.to_string(),
                )
            }
            PlacementError::Impossible(reason) => AdminError::new(reason),
        }
    }
}

/// Adds the sizes of the partitions that are copied to a plan.
fn fetch_sizes(plan: &mut ReassignmentPlan, transport: &mut dyn Transport) {
    let leader_replica = |current: &CurrentPartitionPlacement| {
        current.leader.map(|leader| (leader, current.partition.clone()))
    };
    let copied = plan.moves.iter().filter(|planned| planned.added_replicas().next().is_some());
    let wanted = copied.filter_map(|planned| leader_replica(&planned.current));
    let sizes = progress::fetch_replica_sizes(&wanted.collect(), transport);

    for planned in &mut plan.moves {
        let leader = leader_replica(&planned.current);
        planned.current.size_bytes = leader.and_then(|leader| sizes.get(&leader).copied());
    }
}

/// A sentence about throttles that are set although nothing moves. They may slow the next move.
fn describe_earlier_throttles(transport: &mut dyn Transport) -> Option<String> {
    if !partitions::fetch_running_moves(transport).ok()?.is_empty() {
        return None;
    }

    let earlier = throttle::fetch(transport).ok()?;
    (!earlier.is_empty()).then(|| format!("Earlier {}, and cancels all moves.", earlier.describe()))
}

/// A note about throttles that an earlier move has left, for other commands; `None`: there are
/// none, or we may not read them.
pub fn fetch_stale_throttles_note(transport: &mut dyn Transport) -> Option<String> {
    if transport.may_use_zookeeper() {
        return None;
    }

    let found = throttle::fetch_stale_lists(transport).ok().filter(|found| !found.is_empty())?;
    Some(format!("no partition moves, but {}", found.describe()))
}

/// Cancels the moves of some partitions, or all. The reassigner then removes their throttles.
fn cancel(
    named: &[PartitionArg],
    transport: &mut dyn Transport,
) -> Result<StartedReassignment<'static>, AdminError> {
    let all;
    let selected = if named.is_empty() {
        all = Vec::from_iter(partitions::fetch_running_moves(transport)?.into_keys());
        &all
    } else {
        named
    };

    let moves = match selected {
        [] => partitions::RequestedMoves::default(),
        selected => partitions::start_or_cancel_moves(selected, None, transport)?,
    };
    let cancelled = if named.is_empty() { named } else { &moves.accepted };
    let cleanup = ReassignmentStateMachine::new_cleanup_only(cancelled);
    Ok((Moves::Requested(moves), transport.allows_cleanup().then_some(cleanup)))
}
