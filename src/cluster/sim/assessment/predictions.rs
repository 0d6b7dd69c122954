//! Tries what a console predicts on a copy of the cluster: that a remedy ends its problem, and that
//! a replica drops some records.

use super::history::RunHistory;
use super::truth::{Truth, newest_metadata, shared_end};
use crate::faults::links::heal_all;
use crate::run::SimRun;
use crate::run::timeline::SimTimeline;
use crate::world::World;
use kafkarium_command::parse_line;
use kafkarium_engine::observe::{EventKind, TruncationReason};
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_view::assessment::{Finding, Problem, Remedy};

/// How long a prediction may take to come true, and how often that is checked, in virtual
/// milliseconds.
const TIMEOUT_MS: u64 = 30_000;
const CHECK_INTERVAL_MS: u64 = 100;

/// A console's statement that a replica will drop its records from an offset on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct PredictedTruncation {
    pub(super) partition: PartitionId,
    pub(super) broker: BrokerId,
    pub(super) offset: i64,
}

/// A copy of a run in which no further fault happens.
pub(super) fn copy_of(run: &SimRun) -> SimTimeline {
    let mut copy = run.clone().into_interactive();
    copy.world.cancel_planned_faults();
    copy.world.observed_events = None;
    SimTimeline::new(copy)
}

pub(super) fn bring_back(world: &mut World, id: BrokerId) {
    world.resume_broker(id);
    world.start_broker(id);
}

/// Applies the remedies of a finding and of its cause, and returns whether its problem ends.
pub(super) fn remedy_works(run: &SimRun, finding: &Finding) -> bool {
    let has_ended = |truth: &Truth| match &finding.problem {
        Problem::NoController { .. } => truth.controller.is_some(),
        Problem::NoLeader { partition, .. } => truth
            .partition(&partition.name)
            .first()
            .is_none_or(|one| one.serving_leader().is_some()),
        Problem::NodeDown { node, .. } => truth.runs(node.id),
        _ => false,
    };

    let mut copy = copy_of(run);
    let mut started = Vec::new();
    for remedy in finding.cause.iter().map(|cause| &cause.remedy).chain([&finding.remedy]) {
        match remedy {
            Remedy::Start(nodes) => started.extend(nodes.iter().map(|node| node.id)),
            Remedy::ElectUnclean(name) => {
                _ = copy.execute(
                    parse_line(&format!("elect unclean {name}")).expect("the command is valid"),
                )
            }
            Remedy::Wait | Remedy::None => {}
        }
    }

    let mut history = RunHistory::default();
    let world = &mut copy.run_mut().world;
    for _ in 0..TIMEOUT_MS / CHECK_INTERVAL_MS {
        // A broker that resumes may complete a shutdown.
        started.iter().for_each(|id| bring_back(world, *id));
        history.sample(world, true);
        if has_ended(history.now()) {
            return true;
        }

        let until = world.now.plus_millis(CHECK_INTERVAL_MS);
        while world.now < until && world.step().is_some() {}
    }
    false
}

/// Heals the cluster, starts every node, and watches how far the replica truncates its log. An
/// error says what it did instead.
pub(super) fn try_truncation(run: &SimRun, predicted: PredictedTruncation) -> Result<(), String> {
    let PredictedTruncation { partition, broker, offset } = predicted;
    let mut copy = copy_of(run);
    let world = &mut copy.run_mut().world;
    let log_end = |world: &World| {
        world.nodes[&broker].disk.partition_log(partition).map_or(0, |log| log.end_offset)
    };
    let leader_epoch =
        |world: &World| Some(newest_metadata(world)?.partition(partition)?.leader_epoch);

    let first_epoch = leader_epoch(world);
    let first_end = log_end(world);
    let mut lowest_end = first_end;
    let mut previous_end = first_end;
    let mut has_other_cause = false;

    heal_all(world);
    let nodes: Vec<BrokerId> = world.nodes.keys().copied().collect();
    for _ in 0..TIMEOUT_MS / CHECK_INTERVAL_MS {
        nodes.iter().for_each(|id| bring_back(world, *id));
        let until = world.now.plus_millis(CHECK_INTERVAL_MS);
        while world.now < until
            && let Some(outcome) = world.step()
        {
            lowest_end = lowest_end.min(log_end(world));

            // A log that restarts at the leader's start offset drops all of those records, and
            // others too. It has no event if it was empty by then.
            let log = world.nodes[&broker].disk.partition_log(partition);
            if log.is_some_and(|log| log.start_offset > previous_end) {
                has_other_cause = true;
                lowest_end = 0;
            }
            previous_end = log_end(world);

            for event in outcome.events {
                match event.kind {
                    EventKind::Truncated { partition: id, reason, .. }
                        if (id, event.id.broker) == (partition, broker) =>
                    {
                        has_other_cause |= reason != TruncationReason::DivergingEpoch
                    }
                    EventKind::LogDamaged { partition: id, .. } => {
                        has_other_cause |= id == partition
                    }
                    _ => {}
                }
            }
        }

        if has_rejoined(world, partition, broker) {
            break;
        }
    }

    // The prediction is for the present leader. Another one can have more records, or fewer.
    let has_new_leader = leader_epoch(world) > first_epoch;
    if lowest_end == offset || has_new_leader || (lowest_end < offset && has_other_cause) {
        return Ok(());
    }
    Err(format!("drops {} records, and not {}", first_end - lowest_end, first_end - offset))
}

/// Whether a replica runs, and has no record that the leader lacks.
fn has_rejoined(world: &World, partition: PartitionId, broker: BrokerId) -> bool {
    let Some(state) = newest_metadata(world).and_then(|image| image.partition(partition)) else {
        return true;
    };

    let log_of = |id: BrokerId| world.nodes[&id].disk.partition_log(partition);
    let own_end = log_of(broker).map_or(0, |log| log.end_offset);
    let serves =
        |id: BrokerId| world.nodes[&id].broker.as_ref().is_some_and(|one| one.serves_clients());
    let matches_leader =
        |leader| serves(leader) && *shared_end(log_of(broker), log_of(leader)).end() == own_end;

    !state.replicas.contains(&broker)
        || (serves(broker)
            && state.isr.contains(&broker)
            && state.leader.is_some_and(matches_leader))
}
