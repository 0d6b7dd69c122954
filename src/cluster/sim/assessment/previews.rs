//! Tries the previews of commands on copies of the cluster: each predicted outcome has to be true
//! once the copy has settled.

use super::history::RunHistory;
use super::predictions::copy_of;
use super::truth::{PartitionTruth, Truth};
use crate::clients::SimClientRole;
use crate::run::SimRun;
use crate::world::SimProcessState;
use kafkarium_base::prng::Prng;
use kafkarium_command::parse_line;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{PartitionName, PredictedOutcome};

/// How long a copy runs beyond the session timeout of a broker, in virtual milliseconds: for
/// elections, and their commits.
const SETTLE_MS: u64 = 5_000;

/// A command that makes sense for a random node in its present state.
pub(super) fn choose_command(rng: &mut Prng, truth: &Truth) -> String {
    let ids = Vec::from_iter(truth.nodes.keys().copied());
    let id = *rng.choose(&ids).expect("a cluster has nodes");
    let other = *rng.choose(&ids).expect("a cluster has nodes");
    if truth.nodes[&id].power == SimProcessState::Off {
        return format!("start {id}");
    }

    match rng.next_below(10) {
        0 => format!("suspend {id}"),
        1 => format!("stop {id}"),
        2 => "elect preferred".to_owned(),
        3 if other != id => format!("link cut {id} {other}"),
        4 if other != id => format!("link cut {id} to {other}"),
        // The command is refused if one of its nodes is down.
        5 if other != id && truth.nodes[&other].power != SimProcessState::Off => {
            format!("kill {id} {other}")
        }
        _ => format!("kill {id}"),
    }
}

/// Runs a command on a copy. The history has one sample, from when the copy has settled.
pub(super) fn run_on_copy(run: &SimRun, line: &str) -> RunHistory {
    let mut copy = copy_of(run);

    // A preview is about one command, so the seed's operator must not move partitions meanwhile.
    for client in copy.run_mut().world.clients.values_mut() {
        if let SimClientRole::Operator(operator) = &mut client.role {
            operator.stop();
        }
    }

    // The reply does not matter: a start without a controller times out, and has its effect.
    _ = copy.execute(parse_line(line).expect("the command is valid"));

    let world = &mut copy.run_mut().world;
    let config = &world.nodes.values().next().expect("a cluster has nodes").config.cluster;
    let until = world.now.plus_millis(config.broker_session_timeout_ms + SETTLE_MS);
    while world.now < until && world.step().is_some() {}

    let mut history = RunHistory::default();
    history.sample(world, true);
    history
}

/// Whether an outcome holds in the settled copy (`after`). `before` is the cluster at the time of
/// the preview.
pub(super) fn has_come_true(outcome: &PredictedOutcome, before: &Truth, after: &Truth) -> bool {
    let all_are = |names: &[PartitionName],
                   holds: &dyn Fn(&PartitionName, PartitionTruth<'_>) -> bool| {
        // A workload may have deleted the topic.
        names.iter().all(|name| {
            after.partition(name).first().is_none_or(|partition| holds(name, *partition))
        })
    };
    let is_fenced = |id: &BrokerId| after.fencing(*id).next() == Some(true);

    match outcome {
        PredictedOutcome::QuorumLost { .. } | PredictedOutcome::QuorumMissing => {
            after.controller.is_none()
        }
        PredictedOutcome::NotServing(ids) => !ids.iter().any(|id| after.is_observable(*id)),
        PredictedOutcome::NoLeader(names) => all_are(names, &|_, one| acting_leader(one).is_none()),
        PredictedOutcome::BelowMinIsr(names) => {
            all_are(names, &|_, one| acting_leader(one).is_some() && one.is_below_min_isr())
        }
        PredictedOutcome::WritesStop(names) => all_are(names, &|_, one| blocks_writes(one)),
        PredictedOutcome::Fenced(ids) => ids.iter().all(is_fenced),
        PredictedOutcome::NewLeaders(names) => all_are(names, &|name, one| {
            let former = before.partition(name).first().and_then(|former| former.leader);
            acting_leader(one).is_some_and(|leader| Some(leader) != former)
        }),
        PredictedOutcome::ControllerMoves(former) => {
            after.controller.is_some_and(|controller| controller != *former)
        }
        PredictedOutcome::UnderReplicated(names) => {
            all_are(names, &|_, one| one.state.is_under_replicated())
        }
    }
}

/// The leader, if it serves clients and knows of its election. A controller can end between the
/// commit of an election and the next fetch of the metadata.
fn acting_leader(partition: PartitionTruth<'_>) -> Option<BrokerId> {
    match partition.leader_state() {
        Some(_) => partition.serving_leader(),
        None => None,
    }
}

/// Whether a write with `acks=all` is refused, or waits for a replica that cannot fetch it.
fn blocks_writes(partition: PartitionTruth<'_>) -> bool {
    let Some(leader) = acting_leader(partition) else { return true };
    let cannot_fetch = |id: &BrokerId| {
        !partition.truth.is_observable(*id) || partition.truth.is_link_blocked(leader, *id)
    };
    partition.is_below_min_isr() || partition.state.isr.iter().any(cannot_fetch)
}
