//! The run without faults: starts the service, finds its topics, and learns its outputs.

use super::{COMMIT_INTERVAL_MS, DELAY_MS, StepResult};
use crate::ledger::PARTITIONS;
use crate::options::{CheckError, Guarantee, InputSource, OutputSource};
use crate::record::{Delivery, InputKind, InputRecord, NO_TOPIC};
use crate::run::{CheckRun, Interruption};
use crate::specification::{LearningError, Specification};
use crate::traffic::{Traffic, is_dead_letter_name, is_internal_topic};
use kafkarium_client::metadata::TopicPartition;
use std::collections::BTreeSet;

/// A service that exits this often before its first output does not start.
const EXITS_MAX: usize = 3;
/// The least records of each partition, and of each value.
const ROUNDS_MIN: usize = 5;
const SAMPLES_MIN: usize = 2;
/// After this time without news, the service has fetched all its topics or has written all outputs.
const QUIET_MS: u64 = 1_500;
/// The most partitions of a topic that get input.
const SOURCES_MAX: usize = 6;

/// Starts the service, sends it samples, and stores the [`Specification`] of their outputs in the
/// ledger. The inner error is the reason why the service cannot be checked.
pub(super) fn run_without_faults(run: &mut CheckRun) -> StepResult {
    let started_ms = run.now_ms();
    run.start_instance(true)?;
    let is_ready = match &run.options.source {
        InputSource::Command(_) => wait_for_input_command(run)?,
        InputSource::Topics(_) | InputSource::None => wait_for_requests(run)?,
    };
    if !is_ready {
        return Ok(Err(describe_failure(run, None)));
    }
    run.startup_ms = run.now_ms() - started_ms;

    if run.options.source == InputSource::Topics(Vec::new()) {
        find_producer_topics(run);
    }
    if !matches!(run.options.source, InputSource::Command(_)) {
        select_sources(run)?;
    }
    if run.sources.is_empty() {
        return Ok(if run.settle()? { Ok(()) } else { Err(describe_failure(run, None)) });
    }

    write_samples(run)?;
    let known = match wait_for_outputs(run)? {
        Ok(known) => known,
        Err(error) => return Ok(Err(describe_failure(run, Some(error)))),
    };
    if !known.is_exact() && run.options.guarantee == Guarantee::ExactlyOnce {
        let reason = "the number of outputs varies for one value, so a duplicate would not show: \
                      use --expect at-least-once";
        return Ok(Err(reason.to_owned()));
    }
    if let Some(reason) = describe_missing_work(run, &known) {
        return Ok(Err(reason));
    }

    // From here on, only the topics whose records have outputs get input.
    let input = &run.options.input;
    run.sources.retain(|source| {
        (0..input.of_topic(&source.topic).count()).any(|it| known.has_outputs(&source.topic, it))
    });
    run.traffic().output_topics =
        known.checked.iter().filter(|topic| *topic != NO_TOPIC).cloned().collect();
    run.ledger.set_specification(known);
    add_steps(run);
    Ok(Ok(()))
}

/// Why the outputs are not those of the service's work; `None` if they are.
fn describe_missing_work(run: &CheckRun, known: &Specification) -> Option<String> {
    if matches!(run.options.output, OutputSource::Command(..)) && !known.checked.contains(NO_TOPIC)
    {
        return Some(describe_failure(run, Some(LearningError::NoOutputs)));
    }

    let named = run.options.named_outputs();
    let is_for_failures =
        |topic: &String| is_dead_letter_name(topic) || topic.to_lowercase().contains("retry");
    let is_confirmed = !named.is_empty() && named.iter().all(is_for_failures);
    if is_confirmed || !known.checked.iter().all(is_for_failures) {
        return None;
    }

    Some(format!(
        "every input goes to {}, so the service's work has not run: give it a valid input with \
         --value. If that topic holds no dead letters, name it with --writes",
        list(&known.checked)
    ))
}

/// A topic that the service writes and reads gets the faults of an output, and no further input
/// from the check.
fn add_steps(run: &mut CheckRun) {
    let mut steps = run.traffic().written_steps();
    if run.sources.iter().all(|source| steps.contains(&*source.topic)) {
        steps.retain(|topic| !run.traffic().input_topics.contains(topic));
    }

    run.sources.retain(|source| !steps.contains(&*source.topic));
    let mut traffic = run.traffic();
    traffic.input_topics.retain(|topic| !steps.contains(topic));
    traffic.output_topics.extend(steps);
}

fn keeps_exiting(run: &CheckRun) -> bool {
    run.interruptions.len() >= EXITS_MAX
}

/// Sends records until the service accepts one.
fn wait_for_input_command(run: &mut CheckRun) -> Result<bool, CheckError> {
    run.sources = (0..PARTITIONS).map(|number| TopicPartition::new(NO_TOPIC, number)).collect();

    let until = run.now_ms() + run.stuck_ms();
    while run.now_ms() < until && !keeps_exiting(run) {
        let index = run.feed_one(&run.sources[0].clone(), InputKind::Plain, false)?;
        run.wait(run.stuck_ms(), |run| !run.is_sending())?;
        if matches!(run.ledger.records[index].delivery, Delivery::Accepted(_)) {
            return Ok(true);
        }
        run.run_for(DELAY_MS)?;
    }
    Ok(false)
}

/// The topics that the service fetches and may get input from. Topics for retries and dead letters
/// get theirs from the service.
fn fetched_inputs(traffic: &Traffic) -> BTreeSet<String> {
    let is_for_failures = |topic: &str| {
        let topic = topic.to_lowercase();
        topic.split(['-', '.', '_']).skip(1).any(|word| ["retry", "dlt", "dlq"].contains(&word))
    };
    let is_input = |topic: &&String| {
        !is_internal_topic(topic)
            && !is_for_failures(topic)
            && !traffic.output_topics.contains(*topic)
    };
    traffic.fetched.keys().filter(is_input).cloned().collect()
}

fn written_topics(traffic: &Traffic) -> BTreeSet<String> {
    let topics: BTreeSet<&String> = traffic.writes.iter().map(|write| &write.topic).collect();
    topics.into_iter().filter(|topic| !is_internal_topic(topic)).cloned().collect()
}

/// Waits until the service fetches its input, or writes. Input begins only then, because it may
/// start at the end of a topic.
fn wait_for_requests(run: &mut CheckRun) -> Result<bool, CheckError> {
    // Topics with records from `--init` are tables.
    let tables = run
        .partitions()
        .into_iter()
        .filter(|it| it.high_watermark > Some(0))
        .map(|it| it.topic.to_string());
    let tables: BTreeSet<String> = tables.collect();

    let is_ready = |run: &CheckRun| {
        let mut traffic = run.traffic();
        match &run.options.source {
            InputSource::Topics(named) if !named.is_empty() => {
                named.iter().all(|it| traffic.fetched.contains_key(it))
            }
            InputSource::Topics(_) => {
                traffic.fetched.retain(|topic, _| !tables.contains(topic));
                traffic.input_topics = fetched_inputs(&traffic);
                !traffic.input_topics.is_empty()
                    || (!written_topics(&traffic).is_empty() && traffic.joins.is_empty())
            }
            InputSource::None | InputSource::Command(_) => !traffic.writes.is_empty(),
        }
    };

    run.wait(run.stuck_ms(), |run| is_ready(run) || keeps_exiting(run))?;
    if is_ready(run) && run.options.source == InputSource::Topics(Vec::new()) {
        // A service can write heartbeats before it subscribes.
        run.wait(COMMIT_INTERVAL_MS, |run| {
            is_ready(run) && !run.traffic().input_topics.is_empty()
        })?;
        run.wait(run.stuck_ms(), |run| is_ready(run) || keeps_exiting(run))?;
        // It may have further consumers.
        run.run_for(QUIET_MS)?;
    }
    Ok(is_ready(run))
}

/// A service that writes without any input only produces.
fn find_producer_topics(run: &CheckRun) {
    let mut traffic = run.traffic();
    if traffic.input_topics.is_empty() && traffic.output_topics.is_empty() {
        traffic.output_topics = written_topics(&traffic);
    }
}

/// Takes the partitions of the input topics, and waits until the service fetches them all.
fn select_sources(run: &mut CheckRun) -> Result<(), CheckError> {
    let topics = run.traffic().input_topics.clone();
    let partitions = run
        .partitions()
        .into_iter()
        .filter(|it| topics.contains(&*it.topic) && it.partition < SOURCES_MAX as i32);
    run.sources = partitions.map(|it| TopicPartition::new(&it.topic, it.partition)).collect();
    run.wait(COMMIT_INTERVAL_MS, |run| unfetched_count(run) == 0).map(drop)
}

fn unfetched_count(run: &CheckRun) -> usize {
    let traffic = run.traffic();
    let is_fetched = |it: &&TopicPartition| {
        traffic.fetched.get(&*it.topic).is_some_and(|all| all.contains(&it.partition))
    };
    run.sources.len() - run.sources.iter().filter(is_fetched).count()
}

fn write_samples(run: &mut CheckRun) -> Result<(), CheckError> {
    let rounds = run.sources.iter().map(|source| {
        let partitions = run.sources.iter().filter(|other| other.topic == source.topic).count();
        (SAMPLES_MIN * run.options.input.of_topic(&source.topic).count()).div_ceil(partitions)
    });

    for _ in 0..rounds.max().unwrap_or(0).max(ROUNDS_MIN) {
        run.feed(InputKind::Plain, false)?;
        run.wait(run.stuck_ms(), |run| !run.is_sending())?;
    }
    Ok(())
}

fn samples<'a>(run: &'a CheckRun) -> Vec<&'a InputRecord> {
    run.ledger.records.iter().filter(|record| record.delivery != Delivery::Refused).collect()
}

fn learn(run: &CheckRun) -> Result<Specification, LearningError> {
    // Topics count beside a database, unless their irregular outputs would hide a missing row.
    if matches!(&run.options.output, OutputSource::Command(_, named) if named.is_empty())
        && let Ok(all) = Specification::learn(&samples(run), |_| true)
        && all.is_exact()
        && all.checked.contains(NO_TOPIC)
    {
        return Ok(all);
    }

    Specification::learn(&samples(run), |topic| match &run.options.output {
        OutputSource::Command(_, named) => {
            topic == NO_TOPIC || named.iter().any(|name| name == topic)
        }
        OutputSource::Topics(named) => named.is_empty() || named.iter().any(|name| name == topic),
    })
}

/// Waits until no more outputs come. A record without any has to be committed first, or quiet for
/// the whole timeout.
fn wait_for_outputs(
    run: &mut CheckRun,
) -> Result<Result<Specification, LearningError>, CheckError> {
    let mut count = 0;
    let mut progress_ms = run.now_ms();
    loop {
        run.run_for(DELAY_MS)?;
        if run.ledger.output_count != count {
            count = run.ledger.output_count;
            progress_ms = run.now_ms();
        }

        let learned = learn(run);
        let quiet_ms = run.now_ms() - progress_ms;
        let traffic = run.traffic();
        let is_processed = samples(run)
            .iter()
            .all(|record| record.is_finished || record.commit(&traffic).is_some());
        drop(traffic);

        let has_all_topics = |known: &Specification| {
            run.options.named_outputs().iter().all(|it| known.checked.contains(it))
        };
        // What is irregular or missing may only be late.
        let wait_ms = match &learned {
            Ok(known) if is_processed && known.is_exact() && has_all_topics(known) => QUIET_MS,
            Ok(_) if is_processed => COMMIT_INTERVAL_MS,
            _ => u64::MAX,
        };

        if quiet_ms >= wait_ms.min(run.stuck_ms()) || keeps_exiting(run) {
            let is_blocked = keeps_exiting(run)
                || (!run.traffic().input_topics.is_empty() && unfetched_count(run) > 0);
            let without_output = samples(run).iter().filter(|record| !record.is_finished).count();
            if learned.is_ok() && is_blocked && without_output > 0 {
                return Ok(Err(LearningError::Irregular { without_output }));
            }
            return Ok(learned);
        }
    }
}

/// What was seen of a service that does not work without faults.
fn describe_failure(run: &CheckRun, error: Option<LearningError>) -> String {
    let exit = run.interruptions.iter().rev().find_map(|(_, how)| match how {
        Interruption::Exited(status) => Some(format!("; it ended with {status}")),
        _ => None,
    });
    let failure = match error {
        Some(error) => describe_outputs(run, error),
        None => describe_start(run),
    };
    failure + &exit.unwrap_or_default()
}

fn list<'a>(topics: impl IntoIterator<Item = &'a String>) -> String {
    let topics: Vec<&str> = topics.into_iter().map(String::as_str).collect();
    if topics.is_empty() { "nothing".to_owned() } else { topics.join(", ") }
}

/// How far a service that never became ready has come, and which option helps.
fn describe_start(run: &CheckRun) -> String {
    const ADDRESS: &str =
        "pass $KAFKA_BOOTSTRAP_SERVERS or {bootstrap} to the service, or use --port";
    let traffic = run.traffic();
    let seconds = run.stuck_ms() / 1_000;
    let unread = list(
        run.options.named_inputs().iter().filter(|topic| !traffic.fetched.contains_key(*topic)),
    );

    match &run.options.source {
        InputSource::Command(_) => {
            format!("the command of --send has not succeeded within {seconds} s (--stuck-after)")
        }
        _ if traffic.connections.is_empty() && run.interruptions.is_empty() => {
            format!(
                "no client connected within {seconds} s. If the service starts slowly, raise \
                 --stuck-after; otherwise {ADDRESS}"
            )
        }
        _ if traffic.connections.is_empty() => format!("no client connected: {ADDRESS}"),
        InputSource::None => {
            format!(
                "it connects, and writes {} instead of {}",
                list(&written_topics(&traffic)),
                list(&traffic.output_topics)
            )
        }
        InputSource::Topics(named) if named.is_empty() => {
            format!(
                "it connects, and neither reads nor writes within {seconds} s: name its topics \
                 with --reads, or its input with --send"
            )
        }
        InputSource::Topics(_) if traffic.fetched.is_empty() => {
            format!("it connects, and does not read {unread} within {seconds} s (--stuck-after)")
        }
        InputSource::Topics(_) => {
            format!("it reads {} instead of {unread}", list(traffic.fetched.keys()))
        }
    }
}

/// Why nothing could be learned from the outputs of a running service, and which option helps.
fn describe_outputs(run: &CheckRun, error: LearningError) -> String {
    let unfetched = unfetched_count(run);
    let all = samples(run).len();
    let traffic = run.traffic();
    let reads = match (traffic.input_topics.is_empty(), traffic.commits.is_empty()) {
        (true, _) => "it accepts input",
        (false, true) => "it reads but commits nothing",
        (false, false) => "it reads and commits",
    };

    let named = run.options.named_outputs();
    let written = written_topics(&traffic);
    let has_database = matches!(run.options.output, OutputSource::Command(..));
    let is_checked = |topic: &String| {
        if has_database { topic == NO_TOPIC } else { named.is_empty() || named.contains(topic) }
    };

    match (error, run.ledger.unmatched.iter().find(|(topic, _)| is_checked(topic))) {
        (LearningError::Irregular { .. }, _)
            if unfetched > 0 && !traffic.input_topics.is_empty() =>
        {
            let count = run.sources.len();
            let inputs = list(&traffic.input_topics);
            format!("it reads only {} of the {count} partitions of {inputs}", count - unfetched)
        }
        (LearningError::Irregular { without_output }, _) => format!(
            "{reads}, and {without_output} of {all} records have no output, although others with \
             the same value have one. An aggregation or a sample is not checked; for a filter, \
             give --input values that decide it"
        ),
        (LearningError::NoOutputs, Some((_, found))) => format!(
            "its outputs name no input: expected a key such as {}, found {found}. An aggregation \
             is not checked; otherwise put {{key}} into a field that the service copies, with \
             --value or --match",
            run.ledger.records[0].key
        ),
        _ if has_database => {
            format!("{reads}, and --finished prints no key: --value sets its input")
        }
        _ if written.is_empty() => {
            format!(
                "{reads}, and writes nothing: --value sets its input, --writes creates its topic, \
                 --init fills its tables, and --finished reads a database"
            )
        }
        _ if written.iter().any(is_checked) => {
            format!(
                "{reads}, and its writes to {} fail or stay in an open transaction",
                list(written.iter().filter(|it| is_checked(it)))
            )
        }
        _ => format!(
            "{reads}, and writes to {} instead of {}: --value sets its input",
            list(&written),
            list(named)
        ),
    }
}
