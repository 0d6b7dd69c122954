//! The scenarios with unusual input, whose findings are warnings.

use super::{COMMIT_INTERVAL_MS, StepResult, no_trigger};
use crate::options::CheckError;
use crate::record::InputKind;
use crate::run::CheckRun;
use kafkarium_client::metadata::TopicPartition;
use kafkarium_command::quote_word;

/// The time without progress that is enough for a warning, besides the service's start.
const WARNING_TIMEOUT_MS: u64 = 10_000;
/// A service that exits this often is in a crash loop.
const EXITS_MAX: usize = 3;

/// Waits until the service has caught up, but not for the whole timeout unless the scenario can
/// fail it.
pub(super) fn settle(run: &mut CheckRun) -> Result<bool, CheckError> {
    let is_strict = run.options.strict.contains(&run.scenario);
    let interruptions = run.interruptions.len();
    run.settle_unless(|run, idle_ms| {
        let exits = run.interruptions.len() - interruptions;
        !is_strict && (exits >= EXITS_MAX || idle_ms >= WARNING_TIMEOUT_MS + run.startup_ms)
    })
}

/// Writes records again after their outputs, as a producer upstream does after its own restart.
pub(super) fn repeat_input(run: &mut CheckRun) -> StepResult {
    let indexes = run.feed(InputKind::Repeated, true)?;
    let is_finished =
        |run: &mut CheckRun| indexes.iter().all(|index| run.ledger.records[*index].is_finished);
    if !run.wait(run.stuck_ms(), |run| is_finished(run) && !run.is_sending())? {
        return no_trigger();
    }

    indexes.iter().try_for_each(|index| run.send(*index))?;
    run.wait(run.stuck_ms(), |run| !run.is_sending())?;
    Ok(Ok(()))
}

/// Writes to a new partition before the service knows of it. Clients refresh their metadata only
/// every few minutes, so a restart takes the place of that wait.
pub(super) fn add_partition(run: &mut CheckRun) -> StepResult {
    let topic = run.sources[0].topic.to_string();
    let count =
        run.partitions().iter().filter(|partition| *partition.topic == *topic).count() as i32;
    run.execute(&format!("topic alter --partitions {} -- {}", count + 1, quote_word(&topic)))?;

    let added = TopicPartition::new(&topic, count);
    run.wait(run.stuck_ms(), |run| !run.is_sending())?;
    run.restart_producer();
    run.feed_one(&added, InputKind::Plain, true)?;
    run.wait(run.stuck_ms(), |run| !run.is_sending())?;

    run.kill(0);
    let is_fetched = |run: &mut CheckRun| {
        run.traffic().fetched.get(&topic).is_some_and(|it| it.contains(&count))
    };
    run.wait(2 * run.startup_ms + COMMIT_INTERVAL_MS, is_fetched)?;
    run.sources.push(added);
    Ok(Ok(()))
}

pub(super) fn write_malformed_record(run: &mut CheckRun) -> StepResult {
    run.feed_one(&run.sources[0].clone(), InputKind::Malformed, true)?;
    Ok(Ok(()))
}
