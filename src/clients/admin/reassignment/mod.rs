//! Commands that move partitions: `drain`, `spread`, `topic replicate`, `reassign start`, `topic`
//! and `cancel`. [`placement`](kafkarium_command::placement) chooses the new replicas, and Kafka's
//! reassignment moves them.
//!
//! Invariants: before replicas of a drained broker are copied, in-sync replicas elsewhere take over
//! as leaders. Work that remains after the reply to a command belongs to a
//! [`ReassignmentStateMachine`], which the process that runs the command has to drive. Without it,
//! moves in progress complete by themselves, and the same command starts the rest.
//!
//! Not here: the requests (`partitions`), and the progress of moves (`progress`).

mod progress;
mod reassigner;
mod results;
#[cfg(test)]
mod tests;
mod throttle;

pub(super) use progress::list_ongoing_reassignments;
pub use reassigner::{
    ReassignmentOutcome, ReassignmentProgress, ReassignmentRunner, ReassignmentStateMachine,
};

use super::{AdminError, Transport, fetch_metadata, from_wire_broker_id, partitions, with_retries};
use kafka_protocol::messages::metadata_response::MetadataResponsePartition;
use kafkarium_command::placement::{
    ClusterReplicaPlacement, CurrentPartitionPlacement, PlacementError, ReassignmentGoal,
    ReassignmentPlan,
};
use kafkarium_command::{Command, PartitionArg, ReassignCommand, ReassignOptions, Reply};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use results::{DrainProgress, Moves};
use std::collections::BTreeMap;
use std::time::Duration;

/// Pause between two checks whether moves have ended.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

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
    let (layout, moves) = plan_moves(goal, options.plan || !omits_sizes, transport)?;
    let plan = ReassignmentPlan::new(moves, options).with_detected_obstacles(&layout);
    match goal {
        _ if options.plan => return Ok((Moves::Planned(plan), None)),
        ReassignmentGoal::Drain { brokers, only_leaders } => {
            let drain =
                BrokerDrainOptions { brokers, only_leaders: *only_leaders, waits: is_plain };
            return drain.start_drain(&layout, plan, transport);
        }
        ReassignmentGoal::Spread { topics, over: None } => {
            elect_preferred_leaders(&layout, topics, transport)
        }
        _ => {}
    }

    let reassigner = if plan.moves.is_empty() {
        None
    } else {
        Some(ReassignmentStateMachine::new(&plan).try_poll(transport)?)
    };
    Ok((Moves::Started(goal, plan), reassigner))
}

/// The current replicas of the cluster, without sizes.
fn fetch_placement(transport: &mut dyn Transport) -> Result<ClusterReplicaPlacement, AdminError> {
    let mut leaving: BTreeMap<PartitionArg, Vec<BrokerId>> = BTreeMap::new();
    for topic in partitions::list_reassignments(transport)? {
        for part in topic.partitions {
            let partition =
                PartitionArg { topic: topic.name.0.to_string(), partition: part.partition_index };
            leaving.insert(
                partition,
                part.removing_replicas.into_iter().map(from_wire_broker_id).collect(),
            );
        }
    }

    let found = fetch_metadata(None, transport)?;

    let mut partitions: Vec<CurrentPartitionPlacement> = Vec::new();
    for topic in found.topics {
        let name = topic.name.map(|name| name.0.to_string()).unwrap_or_default();
        partitions
            .extend(topic.partitions.into_iter().map(|part| to_placement(&name, part, &leaving)));
    }
    partitions.sort_by(|a, b| a.partition.cmp(&b.partition));
    let brokers = found.brokers.into_iter();
    let brokers = brokers.map(|broker| {
        (from_wire_broker_id(broker.node_id), broker.rack.map(|rack| rack.to_string()))
    });
    Ok(ClusterReplicaPlacement { brokers: brokers.collect(), partitions })
}

/// The placement of a partition, without the replicas that a move in progress removes.
fn to_placement(
    name: &str,
    part: MetadataResponsePartition,
    leaving: &BTreeMap<PartitionArg, Vec<BrokerId>>,
) -> CurrentPartitionPlacement {
    let partition = PartitionArg { topic: name.to_owned(), partition: part.partition_index };
    let leaves = leaving.get(&partition).map_or(&[][..], Vec::as_slice);

    let replica_ids = part
        .replica_nodes
        .into_iter()
        .map(from_wire_broker_id)
        .filter(|replica| !leaves.contains(replica));
    let in_sync = part
        .isr_nodes
        .into_iter()
        .map(from_wire_broker_id)
        .filter(|replica| !leaves.contains(replica));
    let leader = Some(from_wire_broker_id(part.leader_id)).filter(|leader| leader.0 >= 0);

    CurrentPartitionPlacement {
        replicas: replica_ids.collect(),
        in_sync: in_sync.collect(),
        leader,
        size_bytes: None,
        partition,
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

/// The moves for a command, with the sizes of the partitions if requested.
fn plan_moves(
    goal: &ReassignmentGoal<'_>,
    with_sizes: bool,
    transport: &mut dyn Transport,
) -> Result<(ClusterReplicaPlacement, Vec<kafkarium_command::placement::PartitionMove>), AdminError>
{
    let layout = fetch_placement(transport)?;
    let mut moves = layout.plan_moves(goal)?;
    if with_sizes {
        let leaders = moves.iter().filter(|planned| planned.added_replicas().next().is_some());
        let wanted = leaders.filter_map(|planned| {
            Some((planned.current.leader?, planned.current.partition.clone()))
        });
        let sizes = progress::fetch_replica_sizes(&wanted.collect(), transport);
        for planned in &mut moves {
            let leader = planned.current.leader;
            planned.current.size_bytes = leader.and_then(|leader| {
                sizes.get(&(leader, planned.current.partition.clone())).copied()
            });
        }
    }
    Ok((layout, moves))
}

/// A sentence about throttles that are set although nothing moves. They may slow the next move.
fn describe_earlier_throttles(transport: &mut dyn Transport) -> Option<String> {
    if !partitions::fetch_moving_partitions(transport).ok()?.is_empty() {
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

    let topics = throttle::fetch_stale_throttled_topics(transport)
        .ok()
        .filter(|topics| !topics.is_empty())?;
    let found = throttle::ConfiguredReplicationThrottles { topics, ..Default::default() };
    Some(format!("no partition moves, but {}", found.describe()))
}

/// Elects preferred leaders, so that shares of leaders are equal, also after earlier moves without
/// a reassigner.
fn elect_preferred_leaders(
    layout: &ClusterReplicaPlacement,
    topics: &[String],
    transport: &mut dyn Transport,
) {
    let misplaced: Vec<PartitionArg> = layout
        .partitions
        .iter()
        .filter(|held| topics.is_empty() || topics.contains(&held.partition.topic))
        .filter(|held| has_other_leader(held))
        .map(|held| held.partition.clone())
        .collect();
    if !misplaced.is_empty() {
        let _ = partitions::elect_leaders(&misplaced, partitions::PREFERRED, transport);
    }
}

/// Whether the preferred replica of a partition is in sync, and another one leads.
fn has_other_leader(held: &CurrentPartitionPlacement) -> bool {
    let preferred = held.replicas.first();
    held.leader.is_some()
        && held.leader.as_ref() != preferred
        && preferred.is_some_and(|preferred| held.in_sync.contains(preferred))
}

/// Cancels the moves of some partitions, or all. Throttles are removed as soon as nothing moves.
fn cancel(
    named: &[PartitionArg],
    transport: &mut dyn Transport,
) -> Result<StartedReassignment<'static>, AdminError> {
    let all;
    let selected = if named.is_empty() {
        all = partitions::fetch_moving_partitions(transport)?.into_iter().collect::<Vec<_>>();
        &all
    } else {
        named
    };

    let moves = match selected {
        [] => partitions::RequestedMoves::default(),
        selected => partitions::start_or_cancel_moves(selected, None, transport)?,
    };
    Ok((
        Moves::Requested(moves),
        transport.allows_cleanup().then(ReassignmentStateMachine::new_cleanup_only),
    ))
}

/// `drain`: removes leaders, and unless `only_leaders` replicas too, from brokers that keep
/// running.
struct BrokerDrainOptions<'a> {
    brokers: &'a [BrokerId],
    only_leaders: bool,
    /// Whether the reply waits for the replicas too, as long as there is time.
    waits: bool,
}

impl BrokerDrainOptions<'_> {
    /// Starts the moves of a drain, and waits until the drained brokers lead nothing. Returns the
    /// progress, and the reassigner if it still has work.
    fn start_drain(
        &self,
        layout: &ClusterReplicaPlacement,
        plan: ReassignmentPlan,
        transport: &mut dyn Transport,
    ) -> Result<StartedReassignment<'static>, AdminError> {
        if plan.batch_size < plan.moves.len() {
            // All leaders move at once; the replicas then move in batches.
            let leaders = layout.plan_moves(&ReassignmentGoal::Drain {
                brokers: self.brokers,
                only_leaders: true,
            })?;
            let moves: Vec<_> = leaders
                .iter()
                .map(|one| (&one.current.partition, Some(one.to.as_slice())))
                .collect();
            if !moves.is_empty() {
                partitions::alter_reassignments(&moves, transport)?;
            }
            self.move_leaders_away(layout, transport);
        }

        let mut reassigner = if plan.moves.is_empty() {
            None
        } else {
            Some(ReassignmentStateMachine::new(&plan).try_poll(transport)?)
        };
        self.move_leaders_away(layout, transport);

        let is_touched = |held: &&CurrentPartitionPlacement| {
            held.replicas.iter().any(|replica| self.brokers.contains(replica))
        };
        let touched = layout.partitions.iter().filter(is_touched).count();
        let leaves = |to: &[BrokerId]| !to.iter().any(|replica| self.brokers.contains(replica));
        let moved = plan.moves.iter().filter(|planned| leaves(&planned.to)).count();
        let progress = self.wait_until_drained((moved, touched - moved), transport)?;
        // A reassigner with throttles has to stay until they are removed.
        reassigner.take_if(|reassigner| {
            progress.copies == 0
                && reassigner.rejection_summary().is_none()
                && !reassigner.has_set_throttles()
        });
        Ok((Moves::Drained(progress), reassigner))
    }

    /// Elects the preferred leaders of their partitions, which are other brokers now.
    fn move_leaders_away(&self, layout: &ClusterReplicaPlacement, transport: &mut dyn Transport) {
        let led = layout
            .partitions
            .iter()
            .filter(|held| held.leader.is_some_and(|leader| self.brokers.contains(&leader)));
        let led: Vec<PartitionArg> = led.map(|held| held.partition.clone()).collect();
        if !led.is_empty() {
            // Partitions without another possible leader are counted below.
            let _ = partitions::elect_leaders(&led, partitions::PREFERRED, transport);
        }
    }

    /// Returns the progress, after waiting if required. `planned`: the partitions that move, and
    /// those that stay.
    fn wait_until_drained(
        &self,
        planned: (usize, usize),
        transport: &mut dyn Transport,
    ) -> Result<DrainProgress, AdminError> {
        let drained = self.brokers;
        let (moved, kept) = planned;
        let (leads, copies) = loop {
            let held = fetch_placement(transport)?;
            let is_led = |held: &&CurrentPartitionPlacement| {
                held.leader.is_some_and(|leader| drained.contains(&leader))
            };
            let leads = held.partitions.iter().filter(is_led).count();
            let in_progress = partitions::list_reassignments(transport)?;
            let parts = in_progress.iter().flat_map(|topic| &topic.partitions);
            let copies = parts
                .filter(|part| {
                    part.removing_replicas
                        .iter()
                        .any(|id| drained.contains(&from_wire_broker_id(*id)))
                })
                .count();
            let is_settled = leads == 0 && (copies == 0 || !self.waits);
            if is_settled || !transport.wait_before_retry(POLL_INTERVAL) {
                break (leads, if self.waits { copies } else { moved });
            }
        };

        Ok(DrainProgress {
            brokers: drained.to_vec(),
            only_leaders: self.only_leaders,
            leads,
            moved,
            copies,
            kept,
        })
    }
}
