//! The scenarios in which an instance of the service is killed, stopped, added or suspended.

use super::{COMMIT_INTERVAL_MS, DELAY_MS, FAULT_MS, OutputTarget, StepResult};
use super::{
    has_committed_unfinished, hold_if, hold_under_load, is_output, no_trigger, output_targets,
    publishes_output, wait_for_output, wait_for_work,
};
use crate::options::CheckError;
use crate::run::{CheckRun, Interruption};
use crate::traffic::{Action, RequestKind, ServiceRequest};
use kafkarium_client::metadata::TopicPartition;
use kafkarium_protocol::ids::ConnectionId;
use rustix::process::Signal;
use std::collections::BTreeSet;

/// How long a second instance may take for its first records, besides its start.
const TAKEOVER_MS: u64 = 12_000;
/// The least time for which each of several outputs is held back. It outlasts the common timeout of
/// 10 s.
const SHARED_HOLD_MIN_MS: u64 = 11_000;

/// How long one output is held back. All share `--hold-for`, so that a check of a correct service
/// stays short.
fn hold_limit_ms(run: &CheckRun) -> u64 {
    let total_ms = u64::try_from(run.options.hold_for.as_millis()).unwrap_or(u64::MAX / 4);
    let share_ms = total_ms / output_targets(run).len().max(1) as u64;
    share_ms.max(SHARED_HOLD_MIN_MS.min(total_ms))
}

/// Holds the output of one partition while the others continue, so that a pool of workers can
/// commit past it.
pub(super) fn kill_with_output_held(run: &mut CheckRun, mut target: OutputTarget) -> StepResult {
    let mut held: Option<TopicPartition> = None;
    run.set_rule(move |request| match &request.kind {
        RequestKind::Output { partitions, is_transactional: false, .. } => {
            if held.is_none()
                && let Some(number) = target.partition_in(request)
            {
                held = Some(TopicPartition::new(&target.topic, number));
            }
            hold_if(partitions.iter().any(|(partition, _)| held.as_ref() == Some(partition)))
        }
        kind => hold_if(*kind == RequestKind::EndTransaction),
    });

    run.start_load();
    if !run.wait(run.stuck_ms(), |run| {
        has_committed_unfinished(run) || run.traffic().trigger.is_some()
    })? {
        return no_trigger();
    }

    // A service may wait for its output with a timeout, and commit in spite of it. A held
    // transaction only runs into its own timeout, so it needs no such wait.
    let trigger = run.traffic().trigger.clone();
    let holds_transaction =
        trigger.is_some_and(|request| request.kind == RequestKind::EndTransaction);
    let limit_ms = if holds_transaction { COMMIT_INTERVAL_MS } else { hold_limit_ms(run) };

    // A correct service commits nothing past it, and is killed at the end. The check reads an
    // output a moment after its commit.
    let has_committed = run.wait(limit_ms, |run| {
        let traffic = run.traffic();
        let now_ms = run.now_ms();
        let mut commits =
            run.ledger.missing(run.scenario).filter_map(|record| record.commit(&traffic));
        commits.any(|commit| commit.at_ms + DELAY_MS <= now_ms)
    })?;
    if !has_committed {
        run.held_for_ms =
            Some(run.held_for_ms.map_or(limit_ms, |earlier_ms| earlier_ms.min(limit_ms)));
    }

    // A service that exits at its timeout may be between two starts.
    run.wait(FAULT_MS, |run| run.instances[0].process.is_some())?;
    run.kill(0);
    Ok(Ok(()))
}

/// Writes to a database cannot be held, but the process can.
pub(super) fn kill_at_commit(run: &mut CheckRun) -> StepResult {
    let commit_count = |run: &CheckRun| run.traffic().commits.values().map(Vec::len).sum::<usize>();
    let held_commit =
        hold_under_load(run, |request| request.kind == RequestKind::Commit, COMMIT_INTERVAL_MS)?;
    if held_commit.is_some() {
        let commits = commit_count(run);
        run.signal(0, Signal::STOP);
        run.clear_rule();
        run.wait(FAULT_MS, |run| commit_count(run) > commits)?;
    }

    run.kill(0);
    Ok(Ok(()))
}

pub(super) fn terminate_under_load(run: &mut CheckRun) -> StepResult {
    if !wait_for_work(run, publishes_output)? {
        return no_trigger();
    }

    run.run_for(DELAY_MS)?;
    run.signal(0, Signal::TERM);
    // A service that flushes waits for the brokers.
    run.wait(2 * FAULT_MS, |run| !run.is_stopping(0))?;
    run.clear_rule();
    run.wait_for_shutdown(0).map(Ok)
}

pub(super) fn kill_before_commit(run: &mut CheckRun) -> StepResult {
    let finished = run.ledger.finished_count();
    run.set_rule(|request| hold_if(request.kind == RequestKind::Commit));
    run.start_load();

    // A service that commits first writes nothing while its commit is held.
    let is_triggered = run.wait(run.stuck_ms(), |run| {
        let now_ms = run.now_ms();
        run.ledger.finished_count() > finished
            || run.traffic().trigger.as_ref().is_some_and(|it| it.at_ms + FAULT_MS < now_ms)
    })?;
    if !is_triggered {
        return no_trigger();
    }

    run.kill(0);
    Ok(Ok(()))
}

/// Starts a second instance, and holds its request to join. The requests that `keeps` selects stay
/// held.
fn start_second_instance(
    run: &mut CheckRun,
    keeps: impl Fn(&ServiceRequest) -> bool + Send + 'static,
) -> StepResult {
    let first = run.traffic().connections.clone();
    let ids_of_first = run.traffic().fencing_ids.clone();
    let (sender, requests) = std::sync::mpsc::channel();
    run.set_rule(move |request| {
        let is_new = !first.contains(&request.connection);
        let is_join_or_conflict = match &request.kind {
            // A retry repeats the instance's own id.
            RequestKind::ReusesId(setting, id) => ids_of_first.contains(&(*setting, id.clone())),
            kind => *kind == RequestKind::Join,
        };
        if is_new && is_join_or_conflict {
            // Only the first one is read.
            let _ = sender.send(request.kind.clone());
            return Action::Hold;
        }
        hold_if(keeps(request))
    });

    run.start_instance(false)?;
    let mut request = None;
    run.wait(run.startup_ms + run.stuck_ms().max(run.startup_ms + TAKEOVER_MS), |run| {
        request = requests.try_recv().ok();
        request.is_some() || run.instances[1].process.is_none()
    })?;

    let reason = match request {
        Some(RequestKind::ReusesId(setting, id)) => {
            format!("two instances have the {setting} {id}: use {{instance}}")
        }
        Some(_) => return Ok(Ok(())),
        None => describe_second_exit(run)
            .unwrap_or_else(|| "a second instance does not join the group".to_owned()),
    };

    run.kill(1);
    run.run_for(DELAY_MS)?;
    run.remove_instance();
    Ok(Err(reason))
}

fn describe_second_exit(run: &CheckRun) -> Option<String> {
    let (_, Interruption::Exited(status)) = run.interruptions.last()? else { return None };
    let reason =
        format!("a second instance ends with {status}: use {{instance}} for its port and files");
    run.instances[1].process.is_none().then_some(reason)
}

/// Waits until the service is idle, and stops the second instance.
fn stop_second_instance(run: &mut CheckRun) -> Result<(), CheckError> {
    run.clear_rule();
    run.settle()?;

    run.instances[1].restarts = false;
    if run.instances[1].process.is_some() {
        run.signal(1, Signal::TERM);
        run.wait_for_shutdown(1)?;
    }
    run.remove_instance();

    // The first instance works on while it learns of the rebalance.
    run.start_load();
    run.run_for(DELAY_MS)
}

pub(super) fn add_second_instance(run: &mut CheckRun) -> StepResult {
    let first = run.traffic().connections.clone();
    if let Err(reason) = start_second_instance(run, |_| false)? {
        return Ok(Err(reason));
    }

    // The rebalance meets records that are processed and not committed.
    wait_for_output(run, COMMIT_INTERVAL_MS)?;
    run.clear_rule();
    run.wait(TAKEOVER_MS, |run| {
        !run.traffic().input_readers.is_subset(&first) || run.instances[1].process.is_none()
    })?;

    let applied = describe_second_exit(run).map_or(Ok(()), Err);
    run.instances[1].restarts = applied.is_ok();
    stop_second_instance(run)?;
    Ok(applied)
}

/// Suspends the first instance in the middle of its work, lets a second one take over its
/// partitions, and resumes the first one as a zombie.
pub(super) fn suspend_instance(run: &mut CheckRun) -> StepResult {
    let is_write = |request: &ServiceRequest| {
        is_output(request) || request.kind == RequestKind::AddToTransaction
    };
    if !wait_for_work(run, is_write)? {
        return no_trigger();
    }

    run.signal(0, Signal::STOP);
    run.run_for(DELAY_MS)?;

    // Its requests in flight arrive when it returns.
    let suspended: BTreeSet<ConnectionId> = run.traffic().connections.clone();
    let of_zombie = move |request: &ServiceRequest| suspended.contains(&request.connection);
    let applied = start_second_instance(run, of_zombie.clone())?;
    if applied.is_ok() {
        run.evict_members(|_, _| true);
        run.instances[1].restarts = true;
        run.set_rule(move |request| hold_if(of_zombie(request)));
        let unfinished = run.ledger.records.len();
        run.wait(TAKEOVER_MS, |run| {
            run.ledger.records[..unfinished]
                .iter()
                .all(|it| it.scenario != run.scenario || !it.lacks_output())
        })?;
    }

    let joins = run.traffic().joins.len();
    let interruptions = run.interruptions.len();
    run.add_note("instance 1 continues");
    run.signal(0, Signal::CONT);
    run.clear_rule();
    if applied.is_ok() {
        // It joins again, or it ends because it is fenced.
        run.wait(COMMIT_INTERVAL_MS, |run| {
            run.traffic().joins.len() > joins || run.interruptions.len() > interruptions
        })?;
        stop_second_instance(run)?;
    }
    Ok(applied)
}
