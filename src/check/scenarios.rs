//! The steps of each scenario, and their order.
//!
//! Invariants: a scenario begins with a healthy cluster and one idle instance. A request of the service triggers its
//! fault. A second instance is stopped only while it is idle, because it may keep unsent output in a store of its own.

use crate::diagnosis::{self, ScenarioRecord};
use crate::ledger::PARTITIONS;
use crate::options::{CheckError, CheckOptions, Guarantee, Scenario};
use crate::report::CheckReport;
use crate::run::{CheckRun, Interruption};
use crate::traffic::{Action, RequestKind, ServiceRequest, WriteOutcome};
use kafkarium_live::LiveCluster;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, ConnectionId};
use kafkarium_view::cluster_api::ClusterApi;
use rustix::process::Signal;
use std::collections::BTreeSet;
use std::sync::atomic::AtomicBool;

const BROKERS: [BrokerId; 3] = [BrokerId(1), BrokerId(2), BrokerId(3)];
/// Longer than the clients' default interval of automatic commits, 5 s, and than their heartbeat interval.
const COMMIT_INTERVAL_MS: u64 = 6_500;
/// How long a request is delayed so that later ones can follow it.
const DELAY_MS: u64 = 300;
/// How long a fault lasts that no request of the service ends.
const FAULT_MS: u64 = 1_000;
/// How long a second instance may take for its first records, besides its start.
const TAKEOVER_MS: u64 = 12_000;
/// A service that exits this often before its first output does not start.
const EXITS_MAX: usize = 3;
/// How often a leader is killed at most, if the service writes without `acks=all`.
const LEADER_KILLS_MAX: usize = 3;
/// How many records each partition gets in the run without faults.
const BASELINE_ROUNDS: usize = 5;

/// `Err` with the reason if a scenario does not apply to the service.
type Applied = Result<(), String>;
type RequestFilter = fn(&ServiceRequest) -> bool;
type StepResult = Result<Applied, CheckError>;

/// Checks a service on a new cluster of three brokers. `on_progress` gets each scenario when it begins, and `None` when
/// the check waits for late outputs.
///
/// # Errors
/// If the service cannot be started, the cluster fails, or `cancel` becomes true.
pub fn run_check(
    cluster: &LiveCluster,
    api: &dyn ClusterApi,
    options: &CheckOptions,
    cancel: &AtomicBool,
    on_progress: &dyn Fn(Option<Scenario>),
) -> Result<CheckReport, CheckError> {
    let mut run = CheckRun::new(cluster, options, cancel)?;
    let mut records: Vec<ScenarioRecord> = Vec::new();
    for scenario in select_scenarios(options) {
        let mut record = ScenarioRecord::new(scenario, run.now_ms());
        record.skipped = reason_to_skip(&run, scenario, &records);
        if record.skipped.is_none() {
            on_progress(Some(scenario));
            run.begin(scenario);
            record.skipped = inject(&mut run, scenario)?.err();
            run.clear_rule();
            let has_started = scenario != Scenario::NoFaults || record.skipped.is_none();
            record.is_stuck = has_started && !run.settle()?;
            if options.reads.is_none() && has_started {
                record.lost_so_far = count_lost_writes(&mut run, api)?;
            }
            if scenario == Scenario::NoFaults
                && has_started
                && (record.is_stuck || !run.wait(run.stuck_ms(), has_all_outputs)?)
            {
                (record.is_stuck, record.skipped) = (false, Some(diagnosis::describe_failed_start(&run)));
            }
        }
        record.end_ms = run.now_ms();
        records.push(record);
    }
    wait_for_late_outputs(&mut run, &records, on_progress)?;
    Ok(diagnosis::build_report(&run, &records))
}

fn has_all_outputs(run: &mut CheckRun) -> bool {
    run.ledger.missing(run.scenario).next().is_none()
}

/// Waits until no output is missing, or one is missing for the whole timeout and so fails the check.
fn wait_for_late_outputs(
    run: &mut CheckRun,
    records: &[ScenarioRecord],
    on_progress: &dyn Fn(Option<Scenario>),
) -> Result<(), CheckError> {
    let is_decided = |run: &mut CheckRun| {
        let first = records[1..].iter().find(|record| run.ledger.missing(record.scenario).next().is_some());
        first.is_none_or(|record| record.is_stuck || run.now_ms() >= record.end_ms + run.stuck_ms())
    };
    if !is_decided(run) {
        on_progress(None);
        run.wait(run.stuck_ms(), is_decided)?;
    }
    Ok(())
}

fn select_scenarios(options: &CheckOptions) -> impl Iterator<Item = Scenario> {
    Scenario::ALL.into_iter().map(|(scenario, ..)| scenario).filter(|scenario| match scenario {
        Scenario::NoFaults => true,
        _ if !options.scenarios.is_empty() => options.scenarios.contains(scenario),
        Scenario::AbortedInput => options.guarantee == Guarantee::ExactlyOnce,
        _ => true,
    })
}

fn reason_to_skip(run: &CheckRun, scenario: Scenario, earlier: &[ScenarioRecord]) -> Option<String> {
    use Scenario::{CoordinatorDies, FinalError, LeaderDies, LostResponse, RetriableError, RollingRestart, Zombie};
    let is_about_writes = matches!(scenario, LeaderDies | LostResponse | RetriableError);
    let second_instance = earlier.iter().find(|record| record.scenario == Scenario::SecondInstance);
    Some(match scenario {
        Scenario::NoFaults => return None,
        _ if earlier[0].skipped.is_some() => "the run without faults has failed".to_owned(),
        _ if earlier.iter().any(|record| record.is_stuck) => "the service is stuck".to_owned(),
        _ if run.options.writes().is_none() && (is_about_writes || scenario == FinalError) => {
            "the service has no output topic".to_owned()
        }
        _ if run.options.reads.is_none()
            && !is_about_writes
            && !matches!(scenario, CoordinatorDies | RollingRestart) =>
        {
            "the service has no input topic".to_owned()
        }
        Scenario::SecondInstance | Zombie if run.traffic().members.is_empty() => {
            "the service joins no group".to_owned()
        }
        Zombie => return second_instance?.skipped.clone(),
        _ => return None,
    })
}

fn inject(run: &mut CheckRun, scenario: Scenario) -> StepResult {
    if scenario != Scenario::NoFaults {
        run.execute("wait under-replicated = 0 --within 60s")?;
    }
    if (Scenario::FinalError..=Scenario::Zombie).contains(&scenario) {
        wait_for_first_commits(run)?;
    }
    match scenario {
        Scenario::NoFaults => start_service(run),
        Scenario::LeaderDies => kill_leaders(run),
        Scenario::LostResponse => apply_to_next_output(run, Action::LoseResponse),
        Scenario::RetriableError => apply_to_next_output(run, Action::Fail(ErrorCode::NotEnoughReplicas)),
        Scenario::FinalError => apply_to_next_output(run, Action::Fail(ErrorCode::TopicAuthorizationFailed)),
        Scenario::KillAfterCommit => kill_after_commit(run),
        Scenario::Sigterm => terminate_under_load(run),
        Scenario::KillBeforeCommit => kill_before_commit(run),
        Scenario::SecondInstance => add_second_instance(run),
        Scenario::Zombie => suspend_instance(run),
        Scenario::CoordinatorDies => kill_coordinators(run),
        Scenario::RollingRestart => restart_brokers(run),
        Scenario::AbortedInput => run.feed_aborted().map(Ok),
    }
}

/// Starts the service. Input begins when it fetches, because it may start at the end of the topic.
fn start_service(run: &mut CheckRun) -> StepResult {
    let started_ms = run.now_ms();
    run.start_instance(true)?;
    let fetched =
        |run: &CheckRun| run.options.reads.as_ref().map(|it| run.traffic().fetched.get(it).map_or(0, BTreeSet::len));
    let is_ready = |run: &CheckRun| fetched(run).map_or_else(|| !run.traffic().writes.is_empty(), |count| count > 0);
    let keeps_exiting = |run: &CheckRun| run.interruptions.len() >= EXITS_MAX;
    run.wait(run.stuck_ms(), |run| is_ready(run) || keeps_exiting(run))?;
    if !is_ready(run) {
        return Ok(Err(diagnosis::describe_failed_start(run)));
    }
    run.startup_ms = run.now_ms() - started_ms;
    if run.options.reads.is_some() {
        run.wait(COMMIT_INTERVAL_MS, |run| fetched(run) == Some(PARTITIONS as usize))?;
        (0..BASELINE_ROUNDS).try_for_each(|_| run.feed())?;
        if !run.wait(run.stuck_ms(), |run| run.ledger.finished_count() > 0 || keeps_exiting(run))?
            || run.ledger.finished_count() == 0
        {
            return Ok(Err(diagnosis::describe_failed_start(run)));
        }
    }
    Ok(Ok(()))
}

/// Until a group has an offset for each partition, a restart follows `auto.offset.reset`. That is no steady state.
fn wait_for_first_commits(run: &mut CheckRun) -> Result<(), CheckError> {
    let first_ms = run.ledger.records.iter().flat_map(|record| &record.outputs).map(|output| output.at_ms).min();
    let left_ms = (first_ms.unwrap_or(0) + COMMIT_INTERVAL_MS).saturating_sub(run.now_ms());
    run.wait(left_ms, |run| (0..PARTITIONS).all(|partition| run.traffic().commit_past(partition, Some(0)).is_some()))
        .map(drop)
}

fn hold_if(is_held: bool) -> Action {
    if is_held { Action::Hold } else { Action::Execute }
}

fn is_output(request: &ServiceRequest) -> bool {
    matches!(request.kind, RequestKind::Output { .. })
}

/// Whether a request makes output readable.
fn publishes_output(request: &ServiceRequest) -> bool {
    matches!(request.kind, RequestKind::Output { is_transactional: false, .. } | RequestKind::EndTransaction)
}

/// Starts the load, and holds the requests of a kind from the first one on.
fn hold_under_load(
    run: &mut CheckRun,
    is_held: RequestFilter,
    limit_ms: u64,
) -> Result<Option<ServiceRequest>, CheckError> {
    run.set_rule(move |request| hold_if(is_held(request)));
    run.start_load();
    run.wait_for_trigger(limit_ms)
}

/// Starts the load, and waits for a new output.
fn wait_for_output(run: &mut CheckRun, limit_ms: u64) -> Result<bool, CheckError> {
    let finished = run.ledger.finished_count();
    run.start_load();
    run.wait(limit_ms, |run| run.ledger.finished_count() > finished)
}

fn no_trigger() -> StepResult {
    Ok(Err("the service sent no request that triggers it".to_owned()))
}

/// Without `acks=all`, a service can keep its output by chance: it misses the acknowledgement, or reads the input again after a
/// rebalance. Such an attempt shows nothing, so it is repeated.
fn kill_leaders(run: &mut CheckRun) -> StepResult {
    let applied = kill_leader(run)?;
    let is_weak =
        run.traffic().writes.iter().any(|write| write.acks >= 0 && Some(&*write.topic) == run.options.writes());
    for _ in 1..LEADER_KILLS_MAX {
        if applied.is_err() || !is_weak || run.options.reads.is_none() || !run.settle()? || !has_all_outputs(run) {
            break;
        }
        run.execute("wait under-replicated = 0 --within 60s")?;
        if kill_leader(run)?.is_err() {
            break;
        }
    }
    Ok(applied)
}

fn kill_leader(run: &mut CheckRun) -> StepResult {
    let trigger = hold_under_load(run, is_output, run.stuck_ms())?;
    let Some(ServiceRequest { kind: RequestKind::Output { partition, .. }, broker, at_ms, .. }) = trigger else {
        return no_trigger();
    };
    let followers: Vec<String> = BROKERS.iter().filter(|id| **id != broker).map(ToString::to_string).collect();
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
    let partition = format!("{}-{partition}", run.options.writes().unwrap_or_default());
    for line in [
        format!("kill {broker}"),
        format!("link heal {link}"),
        format!("wait leader {partition} != {broker} --within 60s"),
        "wait leaderless = 0 --within 60s".to_owned(),
        format!("start {broker}"),
    ] {
        run.execute(&line)?;
    }
    Ok(Ok(()))
}

/// Applies a fault to one Produce request. It waits for a moment first, so that a later request can overtake its retry.
fn apply_to_next_output(run: &mut CheckRun, fault: Action) -> StepResult {
    let Some(first) = hold_under_load(run, is_output, run.stuck_ms())? else { return no_trigger() };
    if fault == Action::LoseResponse && matches!(first.kind, RequestKind::Output { acks: 0, .. }) {
        return Ok(Err("with acks=0 there is no response".to_owned()));
    }
    run.run_for(DELAY_MS)?;
    let mut fault = Some(fault);
    run.set_rule(move |request| fault.take_if(|_| is_output(request)).unwrap_or(Action::Execute));
    if run.wait_for_trigger(run.stuck_ms())?.is_none() {
        return no_trigger();
    }
    // Further records lead to a commit, and so to the loss of a record whose error was ignored.
    run.run_for(DELAY_MS).map(Ok)
}

fn kill_after_commit(run: &mut CheckRun) -> StepResult {
    let is_committed = |run: &mut CheckRun| {
        let traffic = run.traffic();
        run.ledger.missing(run.scenario).any(|record| traffic.commit_past(record.partition, record.offset).is_some())
    };
    if run.options.writes().is_some() {
        run.set_rule(|request| hold_if(publishes_output(request)));
        run.start_load();
        if !run.wait(run.stuck_ms(), |run| is_committed(run) || run.traffic().trigger.is_some())? {
            return no_trigger();
        }
        // A correct service commits nothing now, and is killed without a commit.
        run.wait(COMMIT_INTERVAL_MS, is_committed)?;
    } else if hold_under_load(run, |request| request.kind == RequestKind::Commit, COMMIT_INTERVAL_MS)?.is_some() {
        // Writes to a database cannot be held, but the process can.
        let commits = run.traffic().commits.len();
        run.signal(0, Signal::STOP);
        run.clear_rule();
        run.wait(FAULT_MS, |run| run.traffic().commits.len() > commits)?;
    }
    run.kill(0);
    Ok(Ok(()))
}

fn terminate_under_load(run: &mut CheckRun) -> StepResult {
    let is_triggered = match run.options.writes() {
        Some(_) => hold_under_load(run, publishes_output, run.stuck_ms())?.is_some(),
        None => wait_for_output(run, run.stuck_ms())?,
    };
    if !is_triggered {
        return no_trigger();
    }
    run.run_for(DELAY_MS)?;
    run.signal(0, Signal::TERM);
    // A service that flushes waits for the brokers.
    run.wait(2 * FAULT_MS, |run| !run.is_stopping(0))?;
    run.clear_rule();
    run.wait_for_shutdown(0).map(Ok)
}

fn kill_before_commit(run: &mut CheckRun) -> StepResult {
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

/// Starts a second instance, and holds its request to join. The requests that `keeps` selects stay held.
fn start_second_instance(run: &mut CheckRun, keeps: impl Fn(&ServiceRequest) -> bool + Send + 'static) -> StepResult {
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
    run.wait(run.startup_ms * 2 + TAKEOVER_MS, |run| {
        request = requests.try_recv().ok();
        request.is_some() || run.instances[1].process.is_none()
    })?;
    let reason = match request {
        Some(RequestKind::ReusesId(setting, id)) => format!("two instances have the {setting} {id}: use {{instance}}"),
        Some(_) => return Ok(Ok(())),
        None => describe_second_exit(run).unwrap_or_else(|| "a second instance does not join the group".to_owned()),
    };
    run.kill(1);
    run.run_for(DELAY_MS)?;
    run.remove_instance();
    Ok(Err(reason))
}

fn describe_second_exit(run: &CheckRun) -> Option<String> {
    let (_, Interruption::Exited(status)) = run.interruptions.last()? else { return None };
    let reason = format!("a second instance ends with {status}: use {{instance}} for its port and files");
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

fn add_second_instance(run: &mut CheckRun) -> StepResult {
    let first = run.traffic().connections.clone();
    if let Err(reason) = start_second_instance(run, |_| false)? {
        return Ok(Err(reason));
    }
    // The rebalance meets records that are processed and not committed.
    wait_for_output(run, COMMIT_INTERVAL_MS)?;
    run.clear_rule();
    run.wait(TAKEOVER_MS, |run| !run.traffic().input_readers.is_subset(&first) || run.instances[1].process.is_none())?;
    let applied = describe_second_exit(run).map_or(Ok(()), Err);
    run.instances[1].restarts = applied.is_ok();
    stop_second_instance(run)?;
    Ok(applied)
}

fn suspend_instance(run: &mut CheckRun) -> StepResult {
    let is_write = |request: &ServiceRequest| is_output(request) || request.kind == RequestKind::AddToTransaction;
    let is_triggered = match run.options.writes() {
        Some(_) => hold_under_load(run, is_write, run.stuck_ms())?.is_some(),
        None => wait_for_output(run, run.stuck_ms())?,
    };
    if !is_triggered {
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
            run.ledger.records[..unfinished].iter().all(|it| it.scenario != run.scenario || !it.lacks_output())
        })?;
    }
    let (joins, interruptions) = (run.traffic().joins.len(), run.interruptions.len());
    run.cluster.add_note("instance 1 continues".to_owned());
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

fn kill_coordinators(run: &mut CheckRun) -> StepResult {
    let of_group = |request: &ServiceRequest| matches!(request.kind, RequestKind::Commit | RequestKind::Heartbeat);
    let of_transaction = |request: &ServiceRequest| request.kind == RequestKind::EndTransaction;
    let traffic = run.traffic();
    let coordinators: [(bool, RequestFilter); 2] = [
        (!traffic.members.is_empty() || traffic.has_plain_commits, of_group),
        (traffic.uses_transactions(), of_transaction),
    ];
    drop(traffic);
    let mut applied = Err("the service uses no coordinator".to_owned());
    for (_, is_trigger) in coordinators.into_iter().filter(|(is_used, _)| *is_used) {
        run.execute("wait under-replicated = 0 --within 60s")?;
        let Some(ServiceRequest { broker, .. }) = hold_under_load(run, is_trigger, 2 * COMMIT_INTERVAL_MS)? else {
            continue;
        };
        run.execute(&format!("kill {broker}"))?;
        run.clear_rule();
        run.run_for(FAULT_MS)?;
        run.execute("wait leaderless = 0 --within 60s")?;
        run.execute(&format!("start {broker}"))?;
        applied = Ok(());
    }
    Ok(applied)
}

fn restart_brokers(run: &mut CheckRun) -> StepResult {
    if run.options.reads.is_some() && !wait_for_output(run, run.stuck_ms())? {
        return no_trigger();
    }
    for broker in BROKERS {
        run.execute(&format!("restart {broker}"))?;
        run.execute("wait under-replicated = 0 --within 60s")?;
    }
    Ok(Ok(()))
}

/// The acknowledged records of the output topic that are lost, by the ledger.
fn count_lost_writes(run: &mut CheckRun, api: &dyn ClusterApi) -> Result<u64, CheckError> {
    run.execute("wait leaderless = 0 --within 60s")?;
    let topics = api.topic_ledgers().unwrap_or_default();
    Ok(topics.iter().filter(|it| Some(&*it.topic) == run.options.writes()).map(|it| it.lost).sum())
}
