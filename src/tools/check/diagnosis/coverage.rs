//! What a check has shown: whether the situation of each scenario arose, and which parts of the
//! service no scenario has reached.
//!
//! Invariant: only [`find_situation`] makes a [`Situation`], and a scenario passes only with one.

use super::{Evidence, ScenarioRecord, dropped_records};
use crate::limits::{COMMIT_INTERVAL_MS, TARGET_TOPICS_MAX};
use crate::options::Scenario;
use crate::record::NO_TOPIC;
use crate::report::{Finding, Verdict};
use crate::run::Interruption;
use crate::traffic::{WriteOutcome, is_internal_topic};
use kafkarium_protocol::error::ErrorCode;
use std::collections::BTreeSet;

/// The proof that the recorded requests show the situation of a scenario.
pub(super) struct Situation(());

impl Situation {
    /// The verdict of a scenario without a failure.
    pub(super) fn into_verdict(self) -> Verdict {
        Verdict::Passed
    }
}

/// Looks for the situation of a scenario.
///
/// # Errors
/// What has not happened, and what helps.
pub(super) fn find_situation(
    evidence: &Evidence,
    record: &ScenarioRecord,
    findings: &[Finding],
) -> Result<Situation, String> {
    if let Some(reason) = &record.skipped {
        return Err(reason.clone());
    }

    // A finding proves the situation, whatever the requests show.
    let has_effect = findings.iter().any(|finding| {
        finding.scenario == record.scenario && (finding.is_failure || record.scenario.only_warns())
    });
    match requirements(evidence, record).into_iter().find(|it| !it.is_met && !has_effect) {
        Some(unmet) => Err(unmet.reason.to_owned()),
        None => Ok(Situation(())),
    }
}

/// Something that has to have happened in a scenario.
struct Requirement {
    is_met: bool,
    /// What to report if it has not happened.
    reason: &'static str,
}

/// The requirements of a scenario, of which the first unmet one is reported.
fn requirements(evidence: &Evidence, record: &ScenarioRecord) -> Vec<Requirement> {
    use WriteOutcome::{Acknowledged, Failed, Held, Unanswered};
    const NO_WRITE: &str =
        "no write met the fault: --writes names the topics, and --stuck-after waits longer";

    let traffic = &evidence.traffic;
    let times_ms = record.start_ms..record.end_ms + 1;
    let writes = || traffic.output_writes().filter(|write| times_ms.contains(&write.at_ms));
    let has_write = |outcome| writes().any(|write| write.outcome == outcome);
    let interruptions =
        || evidence.interruptions.iter().filter(|(at_ms, _)| times_ms.contains(at_ms));
    let time_of =
        |kind: Interruption| interruptions().find(|(_, how)| *how == kind).map(|(at_ms, _)| *at_ms);
    let outputs = || evidence.ledger.of_scenario(record.scenario).flat_map(|input| &input.outputs);
    let has_join = traffic.joins.iter().any(|at_ms| times_ms.contains(at_ms));

    let mut all = Vec::new();
    let mut require = |is_met, reason| all.push(Requirement { is_met, reason });
    match record.scenario {
        Scenario::NoFaults => return Vec::new(),
        Scenario::LeaderDies => require(writes().next().is_some(), NO_WRITE),
        Scenario::LostResponse => require(has_write(Unanswered), NO_WRITE),
        Scenario::RetriableError => {
            require(has_write(Failed(ErrorCode::NotEnoughReplicas)), NO_WRITE)
        }
        Scenario::FinalError => {
            let has_failed = has_write(Failed(ErrorCode::TopicAuthorizationFailed))
                || has_write(Failed(ErrorCode::UnknownServerError));
            require(has_failed, NO_WRITE);

            let shows_reaction = evidence.has_input
                || interruptions().next().is_some()
                || dropped_records(traffic, times_ms.clone()).is_empty();
            require(
                shows_reaction,
                "it neither sent the refused records again nor exited, so it may not have noticed \
                 the error: --send shows what it accepts",
            );
        }
        Scenario::KillAfterCommit => {
            require(
                !traffic.output_topics.is_empty(),
                "a write to a database cannot be held back, so an early commit would not show",
            );
            // A transaction holds its output back for as long as its end is held.
            let has_held_transaction = writes().any(|write| write.is_transactional)
                && traffic.held_transaction_ends.values().any(|at_ms| times_ms.contains(at_ms));
            require(
                has_write(Held) || has_held_transaction,
                "no output was held back at the kill: --writes names the topics",
            );
            require(
                time_of(Interruption::Killed)
                    .is_some_and(|kill_ms| could_commit(evidence, record.start_ms, kill_ms)),
                "no commit came before the kill: let the service commit at least every 5 s for \
                 the check",
            );
        }
        Scenario::Sigterm => require(
            time_of(Interruption::Terminated).is_some(),
            "the service did not run at the signal",
        ),
        Scenario::KillBeforeCommit => {
            let has_output_before = |kill_ms| {
                outputs().any(|output| output.at_ms <= kill_ms)
                    || had_uncommitted_output(evidence, kill_ms)
            };
            require(
                time_of(Interruption::Killed).is_some_and(has_output_before),
                "no output came while its commit was held back",
            );
        }
        Scenario::SecondInstance | Scenario::Zombie => {
            require(has_join, "no other instance joined the group: use {instance}")
        }
        // A request has triggered these, or the check has written their input itself.
        Scenario::CoordinatorDies | Scenario::RollingRestart | Scenario::Outage => {}
        Scenario::AbortedInput
        | Scenario::RepeatedInput
        | Scenario::NewPartitions
        | Scenario::BadRecord => {}
    }

    require(
        outputs().next().is_some() || has_write(Acknowledged),
        "the service finished no record in it: raise --stuck-after",
    );
    all
}

/// Whether a record had an output and no commit at a kill. The held commit can be the last one of
/// the previous scenario, and the output of an open transaction is only in the requests.
fn had_uncommitted_output(evidence: &Evidence, kill_ms: u64) -> bool {
    let traffic = &evidence.traffic;
    evidence.ledger.records.iter().enumerate().any(|(index, input)| {
        let sent = evidence
            .attempts
            .get(&index)
            .into_iter()
            .flatten()
            .map(|attempt| traffic.writes[attempt.write].at_ms);
        sent.chain(input.outputs.iter().map(|output| output.at_ms)).any(|at_ms| at_ms <= kill_ms)
            && input.commit(traffic).is_none_or(|commit| commit.at_ms > kill_ms)
    })
}

/// Whether an early commit would have come before a kill. A correct service commits nothing while
/// its output is held back, so it is enough that it commits in time without faults.
fn could_commit(evidence: &Evidence, start_ms: u64, kill_ms: u64) -> bool {
    let traffic = &evidence.traffic;
    let has_commit = traffic
        .commits
        .values()
        .flatten()
        .any(|commit| (start_ms..=kill_ms).contains(&commit.at_ms));
    let is_timely = evidence
        .ledger
        .of_scenario(Scenario::NoFaults)
        .filter(|input| !input.outputs.is_empty())
        .all(|input| {
            input
                .commit(traffic)
                .is_some_and(|commit| commit.at_ms <= input.outputs[0].at_ms + COMMIT_INTERVAL_MS)
        });

    has_commit || is_timely || traffic.input_topics.is_empty() || traffic.is_share_consumer
}

/// The parts of a service that no scenario has reached, a phrase each.
pub(super) fn unchecked_parts(evidence: &Evidence) -> Vec<String> {
    let traffic = &evidence.traffic;
    let written: BTreeSet<&String> = traffic.writes.iter().map(|write| &write.topic).collect();
    let faulted: BTreeSet<&String> = traffic
        .output_topics
        .iter()
        .take(TARGET_TOPICS_MAX)
        .chain(&traffic.faulted_retry_topics)
        .collect();

    let has_input = |topic: &String| {
        evidence
            .ledger
            .records
            .iter()
            .any(|input| *input.source.topic == **topic && !input.outputs.is_empty())
    };
    let is_unused = |topic: &&String| !written.contains(topic) && !is_internal_topic(topic);
    let without_input = traffic.fetched.keys().filter(is_unused).filter(|topic| !has_input(topic));
    let only_requested = traffic
        .wanted_topics
        .keys()
        .filter(is_unused)
        .filter(|topic| !traffic.fetched.contains_key(*topic));

    let mut parts = Vec::new();
    if evidence.is_checked(NO_TOPIC) {
        parts.push("an early commit before a write to the database".to_owned());
    }
    if !evidence.has_input {
        parts.push("records that it has not sent when it is killed (--send)".to_owned());
    }
    if let Some(topics) = join_topics(without_input) {
        parts.push(format!("what it does with the records of {topics} (--reads, --value)"));
    }
    if let Some(topics) = join_topics(written.difference(&faulted).copied()) {
        parts.push(format!("failed writes to {topics}"));
    }
    if let Some(topics) = join_topics(only_requested) {
        parts.push(format!("its use of {topics} (--value)"));
    }
    parts
}

/// The names with commas between them; `None` if there are none.
fn join_topics<'a>(topics: impl Iterator<Item = &'a String>) -> Option<String> {
    let topics: Vec<&str> = topics.map(String::as_str).collect();
    (!topics.is_empty()).then(|| topics.join(", "))
}
