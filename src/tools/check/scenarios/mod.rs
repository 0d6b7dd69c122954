//! The scenarios, and their order.
//!
//! Invariants: a scenario begins with a healthy cluster and one idle instance. A request of the
//! service triggers its fault. A second instance is stopped only while it is idle, because it may
//! keep unsent output in a store of its own.

mod baseline;
mod brokers;
mod inputs;
mod processes;
mod writes;

use crate::diagnosis::{self, Evidence, ScenarioRecord, Stall};
use crate::limits::{COMMIT_INTERVAL_MS, TARGET_TOPICS_MAX};
use crate::options::{CheckError, CheckOptions, Guarantee, InputSource, Scenario};
use crate::record::Delivery;
use crate::report::CheckReport;
use crate::run::CheckRun;
use crate::traffic::{Action, RequestKind, ServiceRequest};
use kafkarium_live::LiveCluster;
use kafkarium_view::cluster_api::ClusterApi;
use std::sync::atomic::AtomicBool;

/// How long a request is delayed so that later ones can follow it.
const DELAY_MS: u64 = 300;
/// How long a fault lasts that no request of the service ends.
const FAULT_MS: u64 = 1_000;

/// `Err` with the reason if a scenario does not apply to the service.
type Applied = Result<(), String>;
type RequestFilter = fn(&ServiceRequest) -> bool;
type StepResult = Result<Applied, CheckError>;

/// Checks a service on a new cluster of three brokers. `on_progress` gets each scenario when it
/// begins, and `None` when the check waits for late outputs.
///
/// # Errors
/// If the service cannot be started, or the cluster fails. When `cancel` becomes true, the report
/// has the finished scenarios.
pub fn run_check(
    cluster: &LiveCluster,
    api: &dyn ClusterApi,
    options: &CheckOptions,
    cancel: &AtomicBool,
    on_progress: &dyn Fn(Option<Scenario>),
) -> Result<CheckReport, CheckError> {
    let mut run = CheckRun::new(cluster, api, options, cancel)?;
    let mut records: Vec<ScenarioRecord> = Vec::new();
    let mut is_interrupted = false;

    for scenario in select_scenarios(options) {
        let mut record = ScenarioRecord::new(scenario, run.now_ms());
        record.skipped = if is_interrupted {
            Some(CheckError::Interrupted.to_string())
        } else {
            reason_to_skip(&run, scenario, &records)
        };

        if record.skipped.is_none() {
            on_progress(Some(scenario));
            run.begin(scenario);
            match play(&mut run, &mut record) {
                Err(CheckError::Cluster { reason, .. }) => {
                    record.skipped =
                        Some(format!("the check's own cluster failed at a step: {reason}"));
                    // The next scenario shows whether the cluster has recovered.
                    run.clear_rule();
                    let _ = run.execute("heal");
                    run.is_cluster_down = false;
                }
                Err(CheckError::Interrupted) => {
                    is_interrupted = true;
                    abandon(&mut run, &mut record);
                }
                result => result?,
            }
            record.exception = run.log.take_exception();
        }

        record.end_ms = run.now_ms();
        records.push(record);
    }

    // A duplicate in another partition can become readable after the last record.
    match wait_for_late_outputs(&mut run, &records, on_progress)
        .and_then(|()| run.run_for(FAULT_MS))
    {
        Err(CheckError::Interrupted) => {}
        result => result?,
    }

    // A consumer that has started late was taken for a service that only produces.
    let has_missed_input = run.sources.is_empty()
        && options.source != InputSource::None
        && !run.traffic().joins.is_empty();

    // An input command that still runs has promised nothing.
    let in_flight =
        run.ledger.records.iter_mut().filter(|record| record.delivery == Delivery::InFlight);
    for record in in_flight {
        record.delivery = Delivery::Refused;
    }

    let mut evidence = Evidence::collect(run, records);
    evidence.needs_all |= is_interrupted || has_missed_input;
    Ok(diagnosis::build_report(&evidence))
}

/// Ends a scenario before the service had the time for its outputs.
fn abandon(run: &mut CheckRun, record: &mut ScenarioRecord) {
    record.skipped = Some(CheckError::Interrupted.to_string());
    let open = run
        .ledger
        .records
        .iter_mut()
        .filter(|input| input.scenario == record.scenario && input.lacks_output());
    for input in open {
        input.delivery = Delivery::Refused;
    }
}

/// Injects a fault, and waits until the service has recovered. A stuck service is restarted.
fn play(run: &mut CheckRun, record: &mut ScenarioRecord) -> Result<(), CheckError> {
    let scenario = record.scenario;
    if scenario == Scenario::NoFaults {
        record.skipped = baseline::run_without_faults(run)?.err();
        return Ok(());
    }

    run.wait_for_replicas()?;
    if (Scenario::FinalError..=Scenario::Zombie).contains(&scenario) || scenario >= Scenario::Outage
    {
        wait_for_first_commits(run)?;
    }

    let sources = run.sources.clone();
    record.skipped = inject(run, scenario)?.err();
    run.clear_rule();

    let settle =
        |run: &mut CheckRun| if scenario.only_warns() { inputs::settle(run) } else { run.settle() };
    let is_working = settle(run)?;
    run.sources = sources;

    if !is_working {
        let keys = run.ledger.missing(scenario).map(|record| record.key.clone()).collect();
        let at_ms = run.now_ms();
        let mut has_recovered = false;
        if scenario != Scenario::BadRecord {
            run.kill(0);
            has_recovered = settle(run)?;
        }
        record.stall = Some(Stall { at_ms, keys, has_recovered });
    }

    // A service that only produces has no inputs to miss, so the cluster counts its losses.
    if run.sources.is_empty() {
        run.wait_for_partitions(|partition| partition.leader.is_some())?;
        let ledgers = run.api.topic_ledgers().unwrap_or_default();
        let outputs = run.traffic().output_topics.clone();
        record.lost_so_far =
            ledgers.iter().filter(|it| outputs.contains(&*it.topic)).map(|it| it.lost).sum();
    }
    Ok(())
}

fn has_all_outputs(run: &mut CheckRun) -> bool {
    run.ledger.missing(run.scenario).next().is_none()
}

/// Waits until no output is missing, or one is missing for the whole timeout and so fails the
/// check.
fn wait_for_late_outputs(
    run: &mut CheckRun,
    records: &[ScenarioRecord],
    on_progress: &dyn Fn(Option<Scenario>),
) -> Result<(), CheckError> {
    let is_decided = |run: &mut CheckRun| {
        let mut failing = records[1..]
            .iter()
            .filter(|it| !it.scenario.only_warns() || run.options.strict.contains(&it.scenario));
        let first = failing.find(|record| run.ledger.missing(record.scenario).next().is_some());
        first.is_none_or(|record| {
            record.is_stuck() || run.now_ms() >= record.end_ms + run.stuck_ms()
        })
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
        _ if options.skipped.contains(scenario) => false,
        _ if !options.scenarios.is_empty() => options.scenarios.contains(scenario),
        Scenario::AbortedInput => options.guarantee == Guarantee::ExactlyOnce,
        _ => true,
    })
}

/// Why a scenario does not apply to the service, or cannot run after the `earlier` ones, of which
/// the first is the run without faults.
fn reason_to_skip(
    run: &CheckRun,
    scenario: Scenario,
    earlier: &[ScenarioRecord],
) -> Option<String> {
    use Scenario::{
        CoordinatorDies, FinalError, KillAfterCommit, LeaderDies, LostResponse, Outage,
        RetriableError,
    };
    use Scenario::{RepeatedInput, RollingRestart, SecondInstance, Sigterm, Zombie};

    let is_about_writes =
        matches!(scenario, LeaderDies | LostResponse | RetriableError | FinalError);
    let needs_no_input =
        is_about_writes || matches!(scenario, CoordinatorDies | RollingRestart | Outage);
    let needs_no_topic =
        needs_no_input || matches!(scenario, KillAfterCommit | Sigterm | RepeatedInput);
    let has_input_command = matches!(run.options.source, InputSource::Command(_));

    let reason = match scenario {
        Scenario::NoFaults => return None,
        _ if earlier[0].skipped.is_some() => "the run without faults has failed",
        _ if earlier.iter().any(ScenarioRecord::is_stuck) => {
            "the service is stuck, also after a restart"
        }
        _ if !run.writes_topics() && is_about_writes => {
            "the service has no output topic: --writes names one"
        }
        _ if (run.sources.is_empty() && !needs_no_input)
            || (has_input_command && !needs_no_topic) =>
        {
            "the service has no input topic: --reads names one"
        }
        SecondInstance | Zombie if run.traffic().members.is_empty() => "the service joins no group",
        Zombie => {
            return earlier
                .iter()
                .find(|record| record.scenario == SecondInstance)?
                .skipped
                .clone();
        }
        _ => return None,
    };
    Some(reason.to_owned())
}

/// Runs the steps of a scenario. The inner error is the reason why its fault could not be applied.
fn inject(run: &mut CheckRun, scenario: Scenario) -> StepResult {
    match scenario {
        Scenario::NoFaults => Ok(Ok(())),
        Scenario::LeaderDies => brokers::kill_leaders(run),
        Scenario::LostResponse => writes::lose_response(run),
        Scenario::RetriableError => for_each_target(run, writes::fail_with_retriable_error),
        Scenario::FinalError => for_each_target(run, writes::fail_with_final_error),
        Scenario::KillAfterCommit if run.writes_topics() => {
            for_each_target(run, processes::kill_with_output_held)
        }
        Scenario::KillAfterCommit => processes::kill_at_commit(run),
        Scenario::Sigterm => processes::terminate_under_load(run),
        Scenario::KillBeforeCommit => processes::kill_before_commit(run),
        Scenario::SecondInstance => processes::add_second_instance(run),
        Scenario::Zombie => processes::suspend_instance(run),
        Scenario::CoordinatorDies => brokers::kill_coordinators(run),
        Scenario::RollingRestart => brokers::restart_brokers(run),
        Scenario::Outage => brokers::stop_cluster(run),
        Scenario::AbortedInput => run.feed_aborted().map(Ok),
        Scenario::RepeatedInput => inputs::repeat_input(run),
        Scenario::NewPartitions => inputs::add_partition(run),
        Scenario::BadRecord => inputs::write_malformed_record(run),
    }
}

/// The output at which a fault begins.
#[derive(Debug, Clone)]
struct OutputTarget {
    topic: String,
    /// How many records of the topic pass first.
    passes: usize,
}

impl OutputTarget {
    /// The first partition of the topic in a request, once the records before it have passed.
    fn partition_in(&mut self, request: &ServiceRequest) -> Option<i32> {
        let RequestKind::Output { partitions, .. } = &request.kind else { return None };
        let of_topic =
            || partitions.iter().filter(|(partition, _)| *partition.topic == *self.topic);
        let partition = of_topic().next()?.0.partition;

        let records = of_topic().map(|(_, count)| count).sum();
        let left = self.passes.checked_sub(records);
        self.passes = left.unwrap_or(0);
        left.is_none().then_some(partition)
    }
}

/// The first output in each topic, and the last of several. A service may watch its first write,
/// and ignore a later one.
fn output_targets(run: &CheckRun) -> Vec<OutputTarget> {
    let topics = run.traffic().output_topics.clone();
    let mut targets = Vec::new();
    for topic in topics.into_iter().take(TARGET_TOPICS_MAX) {
        let outputs =
            run.ledger.specification.as_ref().map_or(1, |known| known.most_outputs(&topic));
        targets.push(OutputTarget { topic: topic.clone(), passes: 0 });
        if outputs > 1 {
            targets.push(OutputTarget { topic, passes: outputs - 1 });
        }
    }
    targets
}

/// Repeats a fault for each of the [`output_targets`], until one has an effect.
fn for_each_target(
    run: &mut CheckRun,
    step: fn(&mut CheckRun, OutputTarget) -> StepResult,
) -> StepResult {
    let targets = output_targets(run);
    let mut applied = Ok(());
    for (number, target) in targets.into_iter().enumerate() {
        if number > 0 && (applied.is_err() || !run.settle()? || !has_all_outputs(run)) {
            break;
        }
        applied = step(run, target)?;
        run.clear_rule();
    }
    Ok(applied)
}

/// Until a group has an offset for each partition, a restart follows `auto.offset.reset`. That is
/// no steady state.
fn wait_for_first_commits(run: &mut CheckRun) -> Result<(), CheckError> {
    let first_ms = run
        .ledger
        .records
        .iter()
        .flat_map(|record| &record.outputs)
        .map(|output| output.at_ms)
        .min();
    let left_ms = (first_ms.unwrap_or(0) + COMMIT_INTERVAL_MS).saturating_sub(run.now_ms());

    let has_commits = |run: &mut CheckRun| {
        let traffic = run.traffic();
        traffic.input_topics.is_empty()
            || run.sources.iter().all(|source| traffic.commit_past(source, 0).is_some())
    };
    run.wait(left_ms, has_commits).map(drop)
}

fn hold_if(is_held: bool) -> Action {
    if is_held { Action::Hold } else { Action::Execute }
}

fn is_output(request: &ServiceRequest) -> bool {
    matches!(request.kind, RequestKind::Output { .. })
}

/// Whether a request makes output readable.
fn publishes_output(request: &ServiceRequest) -> bool {
    matches!(
        request.kind,
        RequestKind::Output { is_transactional: false, .. } | RequestKind::EndTransaction
    )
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

/// Starts the load, and waits until the service is at work: until a request is held, or without
/// output topics until it has a new output. Returns false after the timeout.
fn wait_for_work(run: &mut CheckRun, is_held: RequestFilter) -> Result<bool, CheckError> {
    if run.writes_topics() {
        let trigger = hold_under_load(run, is_held, run.stuck_ms())?;
        Ok(trigger.is_some())
    } else {
        wait_for_output(run, run.stuck_ms())
    }
}

/// Whether the service has committed a record of this scenario that lacks an output.
fn has_committed_unfinished(run: &CheckRun) -> bool {
    let traffic = run.traffic();
    run.ledger.missing(run.scenario).any(|record| record.commit(&traffic).is_some())
}

fn no_trigger() -> StepResult {
    Ok(Err("the service sent no request that triggers it".to_owned()))
}
