//! The scenarios in which brokers die.

use super::{COMMIT_INTERVAL_MS, DELAY_MS, FAULT_MS, RequestFilter, StepResult};
use super::{
    has_all_outputs, hold_under_load, is_output, no_trigger, wait_for_output, wait_for_work,
};
use crate::options::CheckError;
use crate::run::CheckRun;
use crate::traffic::{RequestKind, ServiceRequest, WriteOutcome};
use kafkarium_protocol::ids::BrokerId;

const BROKERS: [BrokerId; 3] = [BrokerId(1), BrokerId(2), BrokerId(3)];
/// How often a leader is killed at most, if the service writes without `acks=all`.
const LEADER_KILLS_MAX: usize = 3;
/// How long all brokers are down. Most limits on the number of retries end sooner.
const OUTAGE_MS: u64 = 5_000;
/// The longest pause of a client before it connects again: twice librdkafka's
/// `reconnect.backoff.max.ms`.
const RECONNECT_MS: u64 = 20_000;

fn wait_for_new_leaders(run: &mut CheckRun, dead: BrokerId) -> Result<(), CheckError> {
    run.wait_for_partitions(|partition| partition.leader.is_some_and(|leader| leader != dead.0))
}

/// Without `acks=all`, a service can keep its output by chance: it misses the acknowledgement, or
/// reads the input again after a rebalance. Such an attempt shows nothing, so it is repeated.
pub(super) fn kill_leaders(run: &mut CheckRun) -> StepResult {
    let applied = kill_leader(run)?;
    let is_weak = run.traffic().output_writes().any(|write| write.acks >= 0);

    for _ in 1..LEADER_KILLS_MAX {
        if applied.is_err()
            || !is_weak
            || run.sources.is_empty()
            || !run.settle()?
            || !has_all_outputs(run)
        {
            break;
        }
        run.wait_for_replicas()?;
        if kill_leader(run)?.is_err() {
            break;
        }
    }
    Ok(applied)
}

/// Cuts a leader off from its followers, lets it take a write of the service, and kills it. It
/// starts again when other brokers lead its partitions.
fn kill_leader(run: &mut CheckRun) -> StepResult {
    let Some(ServiceRequest { broker, at_ms, .. }) =
        hold_under_load(run, is_output, run.stuck_ms())?
    else {
        return no_trigger();
    };

    let followers: Vec<String> =
        BROKERS.iter().filter(|id| **id != broker).map(ToString::to_string).collect();
    let link = format!("{broker} {}", followers.join(","));
    run.execute(&format!("link cut {link}"))?;
    run.clear_rule();

    // With acks=all there is no acknowledgement.
    run.wait(FAULT_MS, |run| {
        let traffic = run.traffic();
        let mut writes = traffic.writes.iter().rev().take_while(|write| write.at_ms >= at_ms);
        writes.any(|write| write.broker == broker && write.outcome == WriteOutcome::Acknowledged)
    })?;
    // The acknowledgement has to arrive before the connection's reset.
    run.run_for(DELAY_MS)?;

    run.execute(&format!("kill {broker}"))?;
    run.execute(&format!("link heal {link}"))?;
    wait_for_new_leaders(run, broker)?;
    run.execute(&format!("start {broker}"))?;
    Ok(Ok(()))
}

/// Kills the group coordinator and then the transaction coordinator, each while it holds a request
/// of the service. One that the service does not use is left out.
pub(super) fn kill_coordinators(run: &mut CheckRun) -> StepResult {
    let of_group = |request: &ServiceRequest| {
        matches!(request.kind, RequestKind::Commit | RequestKind::Heartbeat)
    };
    let of_transaction = |request: &ServiceRequest| request.kind == RequestKind::EndTransaction;
    let traffic = run.traffic();
    let coordinators: [(bool, RequestFilter); 2] = [
        (!traffic.members.is_empty() || traffic.has_plain_commits, of_group),
        (traffic.uses_transactions(), of_transaction),
    ];
    drop(traffic);

    let mut applied = Err("the service uses no coordinator".to_owned());
    for (_, is_trigger) in coordinators.into_iter().filter(|(is_used, _)| *is_used) {
        run.wait_for_replicas()?;
        let Some(ServiceRequest { broker, .. }) =
            hold_under_load(run, is_trigger, 2 * COMMIT_INTERVAL_MS)?
        else {
            continue;
        };

        run.execute(&format!("kill {broker}"))?;
        run.clear_rule();
        run.run_for(FAULT_MS)?;
        wait_for_new_leaders(run, broker)?;
        run.execute(&format!("start {broker}"))?;
        applied = Ok(());
    }
    Ok(applied)
}

pub(super) fn restart_brokers(run: &mut CheckRun) -> StepResult {
    if !run.sources.is_empty() && !wait_for_output(run, run.stuck_ms())? {
        return no_trigger();
    }

    for broker in BROKERS {
        run.execute(&format!("restart {broker}"))?;
        run.wait_for_replicas()?;
    }
    Ok(Ok(()))
}

/// Kills all brokers while the service writes, and starts them again.
pub(super) fn stop_cluster(run: &mut CheckRun) -> StepResult {
    if !wait_for_work(run, is_output)? {
        return no_trigger();
    }

    run.run_for(DELAY_MS)?;
    run.is_cluster_down = true;
    BROKERS.iter().try_for_each(|broker| run.execute(&format!("kill {broker}")))?;
    run.clear_rule();
    run.run_for(OUTAGE_MS)?;

    run.execute("heal")?;
    run.wait_for_replicas()?;
    run.is_cluster_down = false;

    // The timeout for a stuck service begins when its client has connected again.
    let started_ms = run.now_ms();
    let mut is_working = false;
    while !is_working && run.now_ms() < started_ms + RECONNECT_MS {
        is_working = run.settle_unless(|run, _| run.now_ms() >= started_ms + RECONNECT_MS)?;
    }
    Ok(Ok(()))
}
