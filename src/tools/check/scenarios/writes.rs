//! The scenarios in which Produce requests fail or lose their response.

use super::{
    DELAY_MS, OutputTarget, StepResult, has_all_outputs, hold_if, hold_under_load, is_output,
    no_trigger,
};
use crate::diagnosis::dropped_records;
use crate::options::CheckError;
use crate::run::CheckRun;
use crate::traffic::{Action, RequestKind, ServiceRequest};
use kafkarium_protocol::error::ErrorCode;

/// How long a retriable error lasts. That is longer than a few retries with a client's default
/// backoff.
const RETRIABLE_ERROR_MS: u64 = 4_000;
/// How long a final error lasts. Spring's default handler tries a record ten times, with a fetch of
/// 500 ms between them.
const FINAL_ERROR_MS: u64 = 8_000;

pub(super) fn lose_response(run: &mut CheckRun) -> StepResult {
    let Some(first) = hold_under_load(run, is_output, run.stuck_ms())? else { return no_trigger() };
    if matches!(first.kind, RequestKind::Output { acks: 0, .. }) {
        return Ok(Err("with acks=0 there is no response".to_owned()));
    }
    apply_once(run, is_output, Action::LoseResponse)
}

/// Applies a fault to one held request. It waits for a moment first, so that a later request can
/// overtake its retry.
fn apply_once(
    run: &mut CheckRun,
    mut is_target: impl FnMut(&ServiceRequest) -> bool + Send + 'static,
    fault: Action,
) -> StepResult {
    run.run_for(DELAY_MS)?;

    let mut fault = Some(fault);
    run.set_rule(move |request| {
        if fault.is_none() || !is_target(request) {
            return Action::Execute;
        }
        fault.take().unwrap_or(Action::Execute)
    });
    if run.wait_for_trigger(run.stuck_ms())?.is_none() {
        return no_trigger();
    }

    // Further records lead to a commit, and so to the loss of a record whose error was ignored.
    run.run_for(DELAY_MS).map(Ok)
}

/// Fails one request, which shows a changed order, and then all for a while.
pub(super) fn fail_with_retriable_error(run: &mut CheckRun, target: OutputTarget) -> StepResult {
    const ERROR: ErrorCode = ErrorCode::NotEnoughReplicas;
    let started_ms = run.now_ms();
    if let Err(reason) = fail_once(run, &target, ERROR)? {
        return Ok(Err(reason));
    }

    fail_for(run, target, ERROR, RETRIABLE_ERROR_MS)?;
    run.clear_rule();

    // A service that only produces gets time to send the refused records again.
    if run.sources.is_empty() {
        let has_exited = run.interruptions.iter().any(|(at_ms, _)| *at_ms >= started_ms);
        let until = run.now_ms() + run.stuck_ms();
        while !has_exited
            && run.now_ms() < until
            && !dropped_records(&run.traffic(), started_ms..u64::MAX).is_empty()
        {
            run.run_for(DELAY_MS)?;
        }
    }
    Ok(Ok(()))
}

/// Fails one request, which a service may overlook, and then all for a while. Only a first output
/// gets a refused authorization: librdkafka remembers that, and fails the application's next sends
/// before a broker sees them.
pub(super) fn fail_with_final_error(run: &mut CheckRun, target: OutputTarget) -> StepResult {
    // A service without input would exit at such a send, which looks as if it had read the error.
    let error = if target.passes == 0 && !run.sources.is_empty() {
        ErrorCode::TopicAuthorizationFailed
    } else {
        ErrorCode::UnknownServerError
    };

    if let Err(reason) = fail_once(run, &target, error)? {
        return Ok(Err(reason));
    }

    run.clear_rule();
    if run.settle_unless(|run, idle_ms| idle_ms >= FINAL_ERROR_MS + run.startup_ms)?
        && has_all_outputs(run)
    {
        fail_for(run, target.clone(), ErrorCode::UnknownServerError, FINAL_ERROR_MS)?;
        fail_retry_topics(run, target)?;
    }
    Ok(Ok(()))
}

/// A service writes to its retry topics only while an output fails, so both fail together.
fn fail_retry_topics(run: &mut CheckRun, target: OutputTarget) -> Result<(), CheckError> {
    let outputs = run.traffic().output_topics.clone();
    let retry_topics = &run.traffic().written_steps() - &outputs;
    run.clear_rule();
    if retry_topics.is_empty() || !run.settle()? || !has_all_outputs(run) {
        return Ok(());
    }

    run.traffic().output_topics.extend(retry_topics.clone());
    run.traffic().faulted_retry_topics.extend(retry_topics.clone());
    let interruptions = run.interruptions.len();
    run.set_rule(move |request| {
        let RequestKind::Output { partitions, .. } = &request.kind else { return Action::Execute };
        let mut topics = partitions.iter().map(|(partition, _)| partition.topic.to_string());
        topics
            .find(|topic| *topic == target.topic || retry_topics.contains(topic))
            .map_or(Action::Execute, |topic| Action::Fail(ErrorCode::UnknownServerError, topic))
    });

    run.start_load();
    let waited = run.wait(FINAL_ERROR_MS, |run| run.interruptions.len() > interruptions);
    run.traffic().output_topics = outputs;
    waited.map(drop)
}

fn fail_once(run: &mut CheckRun, target: &OutputTarget, error: ErrorCode) -> StepResult {
    let mut held = target.clone();
    let mut failed = OutputTarget { passes: 0, ..target.clone() };
    run.set_rule(move |request| hold_if(held.partition_in(request).is_some()));
    run.start_load();
    if run.wait_for_trigger(run.stuck_ms())?.is_none() {
        return no_trigger();
    }

    apply_once(
        run,
        move |request| failed.partition_in(request).is_some(),
        Action::Fail(error, target.topic.clone()),
    )
}

/// Fails every request to a topic for a time, or until the service exits or has committed past a
/// failed record. A service that has stalled sends none.
fn fail_for(
    run: &mut CheckRun,
    mut target: OutputTarget,
    error: ErrorCode,
    duration_ms: u64,
) -> Result<(), CheckError> {
    let interruptions = run.interruptions.len();
    run.set_rule(move |request| match target.partition_in(request) {
        Some(_) => Action::Fail(error, target.topic.clone()),
        None => Action::Execute,
    });

    run.start_load();
    if run.wait_for_trigger(run.stuck_ms().min(duration_ms + run.startup_ms))?.is_none() {
        return Ok(());
    }

    run.wait(duration_ms, |run| {
        let traffic = run.traffic();
        let now_ms = run.now_ms();
        let mut commits =
            run.ledger.missing(run.scenario).filter_map(|record| record.commit(&traffic));
        run.interruptions.len() > interruptions
            || commits.any(|commit| commit.at_ms + duration_ms / 4 <= now_ms)
    })
    .map(drop)
}
