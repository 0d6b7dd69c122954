//! Explains missing outputs, and a service that makes no progress.

use super::{Diagnosis, Evidence, Explanation, ScenarioRecord, Stall};
use crate::options::Scenario;
use crate::record::{Delivery, InputRecord};
use crate::remedy::CommitTiming;
use crate::report::Cause;
use crate::run::Interruption;
use crate::traffic::{Commit, Traffic, WriteAttempt, WriteOutcome};
use kafkarium_base::format::format_counted_noun;
use kafkarium_client::metadata::TopicPartition;
use kafkarium_client::producer::is_retriable;
use kafkarium_protocol::error::ErrorCode;
use std::collections::BTreeSet;
use std::ops::Range;

/// A commit this long after a write without a response may follow a timeout of the service.
const TIMEOUT_MIN_MS: u64 = 900;

/// The records of output topics that were refused within a time, and that no later write has
/// stored: a write for each.
///
/// A retry of the application may have a new value, so a key that was never acknowledged before
/// identifies a record too.
pub(crate) fn dropped_records(traffic: &Traffic, times_ms: Range<u64>) -> Vec<&WriteAttempt> {
    let is_refused = |write: &&WriteAttempt| {
        times_ms.contains(&write.at_ms)
            && matches!(
                write.outcome,
                WriteOutcome::Failed(
                    ErrorCode::NotEnoughReplicas
                        | ErrorCode::TopicAuthorizationFailed
                        | ErrorCode::UnknownServerError
                )
            )
    };

    let mut earlier_keys = BTreeSet::new();
    let mut later_keys = BTreeSet::new();
    let mut stored = BTreeSet::new();
    for write in traffic.writes.iter().filter(|write| super::may_be_stored(write)) {
        for record in write.decode() {
            if write.at_ms < times_ms.start {
                earlier_keys.extend(record.key);
            } else {
                later_keys.extend(record.key.clone());
                stored.insert((record.key, record.value));
            }
        }
    }

    let mut dropped = Vec::new();
    for write in traffic.output_writes().filter(is_refused) {
        for record in write.decode() {
            let has_key = record
                .key
                .as_ref()
                .is_some_and(|key| later_keys.contains(key) && !earlier_keys.contains(key));
            // A record that is refused again counts once.
            if !has_key && stored.insert((record.key, record.value)) {
                dropped.push(write);
            }
        }
    }
    dropped
}

impl<'a> Diagnosis<'a> {
    /// The last write that could have been the missing output of a record.
    fn last_attempt(&self, index: usize) -> Option<&'a WriteAttempt> {
        let record = &self.evidence.ledger.records[index];
        let known = self.evidence.ledger.specification.as_ref()?;
        let topic = *known.missing_topics(record).first()?;
        let writes = || self.attempts(index, topic).map(|(write, _)| write);

        // Of several outputs, the others have succeeded.
        let is_failed = |write: &&WriteAttempt| {
            known.most_outputs(topic) > 1 && write.outcome != WriteOutcome::Acknowledged
        };
        let has_other_output = record.outputs_in(topic).next().is_some();
        writes()
            .filter(is_failed)
            .last()
            .or(writes().last().filter(|write| !has_other_output || write.acks >= 0))
    }

    /// What the service did around its commit past a record.
    pub(super) fn commit_timing(&self, index: usize) -> CommitTiming {
        let Evidence { ledger, traffic, interruptions, attempts, .. } = self.evidence;
        let record = &ledger.records[index];
        let (Delivery::Written(_), Some(commit)) = (record.delivery, record.commit(traffic)) else {
            return CommitTiming::Other;
        };

        let first_write =
            attempts.get(&index).and_then(|all| all.first()).map(|it| &traffic.writes[it.write]);
        let has_waited = first_write.is_some_and(|write| {
            write.outcome == WriteOutcome::Held && write.at_ms + TIMEOUT_MIN_MS <= commit.at_ms
        });

        // The order of events decides and not their times, because a busy machine stretches a
        // shutdown.
        let next_interruption = interruptions.iter().find(|(at_ms, _)| *at_ms >= commit.at_ms);
        if let Some((end_ms, Interruption::Exited(_))) = next_interruption
            && !traffic
                .output_writes()
                .any(|write| !commit.follows(write) && write.at_ms <= *end_ms)
        {
            let has_left =
                traffic.leaves.iter().any(|at_ms| (commit.at_ms..=*end_ms).contains(at_ms));
            return if has_left { CommitTiming::AtClose } else { CommitTiming::BeforeExit };
        }

        if has_waited { CommitTiming::AfterWait } else { CommitTiming::Other }
    }

    /// Whether an acknowledged write has the sequence number that an earlier write had for another
    /// input.
    fn has_reused_sequence(&self, index: usize, write: &WriteAttempt) -> bool {
        let attempts = &self.evidence.attempts;
        let writes = &self.evidence.traffic.writes;
        let sequence =
            attempts[&index].iter().find(|it| it.write == write.index).and_then(|it| it.sequence);
        let mut others = attempts
            .iter()
            .filter(|(other, _)| **other != index)
            .flat_map(|(_, attempts)| attempts);

        write.outcome == WriteOutcome::Acknowledged
            && sequence.is_some()
            && others.any(|it| {
                it.write < write.index
                    && it.sequence == sequence
                    && writes[it.write].topic == write.topic
            })
    }

    fn weak_acks(&self, write: &WriteAttempt) -> Explanation {
        let service = &self.evidence.service;
        let broker = write.broker;
        let detail = match write.acks {
            0 => format!(
                "{service} writes with acks=0, so it does not learn that broker {broker} lost \
                 them."
            ),
            _ => format!(
                "{service} writes with acks=1. Broker {broker} acknowledged them, and went down \
                 before a follower had them."
            ),
        };
        Explanation { cause: Cause::WeakAcks, at_ms: write.at_ms, detail }
    }

    /// The causes that do not depend on commits and restarts.
    fn explain_by_last_attempt(
        &self,
        index: usize,
        scenario: &ScenarioRecord,
        last: Option<&WriteAttempt>,
    ) -> Option<Explanation> {
        let record = &self.evidence.ledger.records[index];
        let service = &self.evidence.service;
        let partition = format!("{}-{}", record.source.topic, record.source.partition);

        if scenario.scenario == Scenario::NewPartitions && last.is_none() {
            let detail = match self.evidence.traffic.fetched.get(&*record.source.topic) {
                Some(fetched) if fetched.contains(&record.source.partition) => {
                    "starts to read it at its end"
                }
                _ => "does not read it, also after a restart",
            };
            let detail = format!("{partition} is new, and {service} {detail}.");
            return Some(Explanation {
                cause: Cause::UnreadPartition,
                at_ms: scenario.start_ms,
                detail,
            });
        }

        let is_weak = |write: &&WriteAttempt| {
            write.acks == 0 || (write.acks == 1 && write.outcome == WriteOutcome::Acknowledged)
        };
        if let Some(write) = last.filter(is_weak)
            && write.outcome != WriteOutcome::Held
        {
            return Some(self.weak_acks(write));
        }

        if let Some(write) = last.filter(|write| self.has_reused_sequence(index, write)) {
            let detail = format!(
                "After a lost response, the idempotent producer of {service} gave them the \
                 sequence numbers of other records, so broker {} took them for a retry.",
                write.broker
            );
            return Some(Explanation { cause: Cause::ReusedSequence, at_ms: write.at_ms, detail });
        }
        None
    }

    /// Why the input at `index` lacks an output. The order of three events decides: the failure of
    /// its last write, the commit past it, and the end of the process.
    fn explain_missing(&self, index: usize, scenario: &ScenarioRecord) -> Explanation {
        let record = &self.evidence.ledger.records[index];
        let service = &self.evidence.service;
        let last = self.last_attempt(index);
        let commit = record.commit(&self.evidence.traffic);
        let partition = format!("{}-{}", record.source.topic, record.source.partition);
        if let Some(explanation) = self.explain_by_last_attempt(index, scenario, last) {
            return explanation;
        }

        // An idempotent producer still retries such a write when a later scenario ends its process.
        let is_transient =
            |error| is_retriable(error) || error == ErrorCode::OutOfOrderSequenceNumber;
        let is_retried = last.is_some_and(|write| {
            write.is_idempotent
                && matches!(write.outcome, WriteOutcome::Failed(error) if is_transient(error))
        });
        let end_ms = if is_retried { u64::MAX } else { scenario.end_ms };
        let interruptions = || {
            self.evidence
                .interruptions
                .iter()
                .filter(|(at_ms, _)| (scenario.start_ms..=end_ms).contains(at_ms))
        };
        let process_end = commit.and_then(|commit| {
            interruptions()
                .find(|(at_ms, how)| *at_ms >= commit.at_ms && *how != Interruption::Suspended)
        });

        let failure = last.and_then(|write| match write.outcome {
            WriteOutcome::Failed(error) => Some((write.at_ms, error)),
            _ => None,
        });
        // A process that has ended before the commit has not ignored its error: its successor has
        // skipped the record.
        let failure = failure.filter(|(failed_ms, _)| {
            let is_between = |at_ms: u64| {
                commit.is_some_and(|commit| *failed_ms <= at_ms && at_ms < commit.at_ms)
            };
            !interruptions()
                .any(|(at_ms, how)| matches!(how, Interruption::Exited(_)) && is_between(*at_ms))
        });

        let timing = self.commit_timing(index);
        let ignored = |(at_ms, error)| self.ignored_error(at_ms, error);
        let was_sent = commit.zip(last).is_some_and(|(commit, write)| commit.follows(write));
        match (commit.zip(process_end), failure) {
            // The write failed, and the service committed on its way out.
            (Some((commit, (_, Interruption::Exited(status)))), Some((failed_ms, error)))
                if matches!(timing, CommitTiming::AtClose | CommitTiming::BeforeExit)
                    && !is_retried =>
            {
                let (cause, at_ms, when) = match timing {
                    CommitTiming::AtClose => {
                        (Cause::CommitBeforeOutput, commit.at_ms, " as it closed its consumer")
                    }
                    _ => (Cause::IgnoredError, failed_ms, ""),
                };
                let detail = format!(
                    "Their Produce failed with {error}. {service} committed offset {} of \
                     {partition}{when}, and ended with {status}.",
                    commit.offset
                );
                Explanation { cause, at_ms, detail }
            }

            // The service committed after a write that had failed for good.
            (Some(_), Some(failure)) if was_sent && !is_retried => ignored(failure),
            // The process ended between the commit and the output.
            (Some((commit, (_, how))), _) => {
                let is_after_sigterm = interruptions()
                    .any(|(at_ms, how)| *how == Interruption::Terminated && *at_ms <= commit.at_ms);
                self.explain_early_commit(record, commit, how, was_sent, is_after_sigterm)
            }
            (None, Some(failure)) => ignored(failure),
            (None, None) if scenario.scenario == Scenario::Outage && commit.is_some() => {
                let detail = format!(
                    "{service} gave up on them while the brokers were down, and continued."
                );
                Explanation { cause: Cause::IgnoredError, at_ms: scenario.start_ms, detail }
            }
            (None, None) => {
                let skipped = match record.delivery {
                    Delivery::Written(offset) => format!("offset {offset} of {partition}"),
                    _ => "them".to_owned(),
                };
                let restart = interruptions().next().map(|(at_ms, _)| *at_ms);
                let when = if restart.is_some() { " after its restart" } else { "" };
                let detail =
                    format!("{service} skipped {skipped}{when}, and processed later records.");
                Explanation {
                    cause: Cause::SkippedInput,
                    at_ms: restart.unwrap_or(scenario.start_ms),
                    detail,
                }
            }
        }
    }

    /// Explains a record that the service committed without its output before the process ended.
    /// `was_sent` is whether a write of the output came before the commit.
    fn explain_early_commit(
        &self,
        record: &InputRecord,
        commit: Commit,
        process_end: &Interruption,
        was_sent: bool,
        is_after_sigterm: bool,
    ) -> Explanation {
        let service = &self.evidence.service;
        let partition = format!("{}-{}", record.source.topic, record.source.partition);
        let committed = match record.delivery {
            Delivery::Accepted(_) => "accepted them".to_owned(),
            _ => format!("committed offset {} of {partition}", commit.offset),
        };

        if is_after_sigterm {
            let detail = format!(
                "After SIGTERM, {service} {committed}, and ended before their outputs were \
                 acknowledged."
            );
            return Explanation { cause: Cause::ShutdownWithoutFlush, at_ms: commit.at_ms, detail };
        }

        let before = if was_sent {
            "before their outputs were acknowledged"
        } else {
            "before it wrote their outputs"
        };
        let then = match process_end {
            Interruption::Exited(status) => format!("then ended with {status}"),
            Interruption::Terminated => "then got SIGTERM".to_owned(),
            Interruption::Killed | Interruption::Suspended => "was then killed".to_owned(),
        };
        let detail = format!("{service} {committed} {before}, and {then}.");
        Explanation { cause: Cause::CommitBeforeOutput, at_ms: commit.at_ms, detail }
    }

    /// Whether the service would read a record again after a restart: it waits for a batch to fill,
    /// or in a retry topic.
    fn is_pending(&self, index: usize) -> bool {
        let Evidence { ledger, traffic, attempts, .. } = self.evidence;
        let record = &ledger.records[index];

        let is_passed = ledger.records[index..].iter().any(|later| {
            later.source == record.source && later.is_finished && !later.outputs.is_empty()
        });
        let is_open = record.commit(traffic).is_none()
            && traffic.commits.contains_key(&record.source)
            && !attempts.contains_key(&index)
            && !is_passed;

        let waits_in_step = record
            .outputs
            .iter()
            .filter(|output| {
                traffic.is_step(&output.topic) && !traffic.output_topics.contains(&output.topic)
            })
            .any(|output| {
                output.position.is_some_and(|(partition, offset)| {
                    traffic
                        .commit_past(&TopicPartition::new(&output.topic, partition), offset)
                        .is_none()
                })
            });

        is_open || waits_in_step
    }

    /// Reports a stall, and the records that are still missing after the restart.
    pub(super) fn find_missing(&mut self) {
        for scenario in &self.evidence.scenarios[1..] {
            let records = self.evidence.ledger.records.iter().enumerate();
            let missing: Vec<_> = records
                .filter(|(index, it)| {
                    it.scenario == scenario.scenario
                        && it.lacks_output()
                        && !self.is_pending(*index)
                })
                .collect();

            if let Some(stall) = &scenario.stall
                && (scenario.scenario != Scenario::NewPartitions || !stall.has_recovered)
            {
                let explanation = self.explain_stall(scenario, stall);
                self.add(
                    scenario.scenario,
                    explanation,
                    stall.keys.first().map(String::as_str),
                    stall.keys.len() as u64,
                );
            }
            if scenario.is_stuck() {
                continue;
            }

            let explained: Vec<_> = missing
                .iter()
                .map(|(index, record)| (self.explain_missing(*index, scenario), record))
                .collect();

            // An error also fails the batches that waited behind its own, which no broker has seen.
            let has_error =
                explained.iter().any(|(explanation, _)| explanation.cause == Cause::IgnoredError);

            // The skipped records come last, because a finding keeps its first explanation.
            let (skipped, others): (Vec<_>, Vec<_>) =
                explained.into_iter().partition(|(it, _)| it.cause == Cause::SkippedInput);
            for (mut explanation, record) in others.into_iter().chain(skipped) {
                if has_error && explanation.cause == Cause::SkippedInput {
                    explanation.cause = Cause::IgnoredError;
                }
                self.add(scenario.scenario, explanation, Some(&record.key), 1);
            }
        }
    }

    /// Describes a service without progress: whether it exits, and whether a restart helps.
    fn explain_stall(&self, scenario: &ScenarioRecord, stall: &Stall) -> Explanation {
        let times_ms = scenario.start_ms..=stall.at_ms;
        let interruptions = self.evidence.interruptions.iter();
        let exits = interruptions.filter(|(at_ms, how)| {
            times_ms.contains(at_ms) && matches!(how, Interruption::Exited(_))
        });
        let state = match exits.count() {
            0 => "it does not exit".to_owned(),
            count => format!("it has exited {}", format_counted_noun(count, "time")),
        };

        let service = &self.evidence.service;
        let seconds = self.evidence.stuck_ms / 1_000;
        let after = if stall.has_recovered {
            "It continues after a restart."
        } else {
            "A restart does not help."
        };

        let (cause, detail) = match scenario.scenario {
            Scenario::BadRecord => (
                Cause::BlockedByRecord,
                format!("{service} does not get past a record that it cannot parse, and {state}."),
            ),
            Scenario::NewPartitions => (
                Cause::Stuck,
                format!("{service} makes no progress with the new partition, and {state}."),
            ),
            _ => (
                Cause::Stuck,
                format!(
                    "The cluster is healthy. {service} has made no progress for {seconds} s, and \
                     {state}. {after}"
                ),
            ),
        };
        Explanation { cause, at_ms: scenario.start_ms, detail }
    }

    /// For a service that only produces: the cluster's ledger has its losses, and its requests show
    /// what it has dropped.
    pub(super) fn find_producer_losses(&mut self) {
        let mut lost_before = 0;
        for scenario in &self.evidence.scenarios {
            let mut writes = self
                .evidence
                .traffic
                .output_writes()
                .filter(|write| write.at_ms >= scenario.start_ms);
            let lost = scenario.lost_so_far.saturating_sub(lost_before);
            lost_before += lost;

            // The ledger knows nothing of writes without an acknowledgement, and this leader had no
            // follower.
            let is_unacknowledged =
                |write: &WriteAttempt| write.acks == 0 && scenario.scenario == Scenario::LeaderDies;
            if let Some(write) = writes.next()
                && scenario.skipped.is_none()
                && (lost > 0 || is_unacknowledged(write))
            {
                let count =
                    if write.acks == 0 { lost.max(write.record_count() as u64) } else { lost };
                self.add(scenario.scenario, self.weak_acks(write), None, count);
            }

            // A service that exits has not ignored the error.
            let times_ms = scenario.start_ms..scenario.end_ms;
            if scenario.scenario == Scenario::RetriableError
                && scenario.skipped.is_none()
                && !self.evidence.interruptions.iter().any(|(at_ms, _)| times_ms.contains(at_ms))
            {
                for write in dropped_records(&self.evidence.traffic, times_ms) {
                    self.add(
                        scenario.scenario,
                        self.ignored_error(write.at_ms, ErrorCode::NotEnoughReplicas),
                        None,
                        1,
                    );
                }
            }
        }
    }

    fn ignored_error(&self, at_ms: u64, error: ErrorCode) -> Explanation {
        let service = &self.evidence.service;
        let detail =
            format!("Their Produce failed with {error}. {service} gave up on them, and continued.");
        Explanation { cause: Cause::IgnoredError, at_ms, detail }
    }
}
