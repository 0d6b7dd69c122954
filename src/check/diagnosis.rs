//! Finds the cause of each missing, repeated and reordered output in the service's requests.
//!
//! Invariant: a missing output belongs to the scenario that wrote its input, and a duplicate to the scenario in which
//! the service wrote it.

use crate::ledger::{InputRecord, PARTITIONS};
use crate::options::{Guarantee, OutputSource, Scenario};
use crate::remedy::{ClientLibrary, remedy};
use crate::report::{Cause, CheckReport, Finding, ScenarioResult, Verdict};
use crate::run::{CheckRun, Interruption};
use crate::traffic::{Traffic, WriteAttempt, WriteOutcome};
use kafkarium_client::producer::is_retriable;
use kafkarium_command::values::format_counted_noun;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::records::{self, Record};
use std::collections::{BTreeMap, BTreeSet};

/// How many keys a finding names.
const KEYS_SHOWN: usize = 5;
/// Clients commit every 5 s by default, and Kafka Streams every 30 s: a shorter run without a commit shows nothing.
const COMMIT_INTERVAL_MS: u64 = 6_000;
const STREAMS_COMMIT_INTERVAL_MS: u64 = 35_000;

/// What happened in a scenario.
pub(crate) struct ScenarioRecord {
    pub scenario: Scenario,
    pub start_ms: u64,
    pub end_ms: u64,
    /// Why it does not apply.
    pub skipped: Option<String>,
    pub is_stuck: bool,
    /// For a service that only produces: its lost records at the end of the scenario.
    pub lost_so_far: u64,
}

impl ScenarioRecord {
    pub(crate) fn new(scenario: Scenario, start_ms: u64) -> ScenarioRecord {
        ScenarioRecord { scenario, start_ms, end_ms: start_ms, skipped: None, is_stuck: false, lost_so_far: 0 }
    }
}

/// The cause for one record: when it happened, and what the service did.
struct Explanation {
    cause: Cause,
    at_ms: u64,
    detail: String,
}

struct Diagnosis<'a> {
    run: &'a CheckRun<'a>,
    traffic: &'a Traffic,
    scenarios: &'a [ScenarioRecord],
    service: String,
    /// The writes to the output topic, by the index of their input.
    attempts: BTreeMap<usize, Vec<&'a WriteAttempt>>,
    /// The records of each finding, with the explanation of the first one.
    findings: BTreeMap<(Scenario, Cause), (Explanation, u64, Vec<String>)>,
    duplicates: BTreeMap<Scenario, u64>,
}

fn decode(write: &WriteAttempt) -> Vec<Record> {
    write.batch.as_ref().and_then(|batch| records::decode(batch).ok()).unwrap_or_default()
}

/// Whether the log may have the records of a write.
fn may_be_stored(write: &WriteAttempt) -> bool {
    use ErrorCode::{NotEnoughReplicasAfterAppend, NotLeaderOrFollower, RequestTimedOut};
    matches!(
        write.outcome,
        WriteOutcome::Acknowledged
            | WriteOutcome::Unanswered
            | WriteOutcome::Failed(NotEnoughReplicasAfterAppend | NotLeaderOrFollower | RequestTimedOut)
    )
}

impl<'a> Diagnosis<'a> {
    fn output_writes(&self) -> impl Iterator<Item = &'a WriteAttempt> + use<'a> {
        let topic = self.run.options.writes();
        self.traffic.writes.iter().filter(move |write| Some(&*write.topic) == topic)
    }

    fn scenario_at(&self, at_ms: u64) -> Scenario {
        let has_run = |record: &&ScenarioRecord| record.start_ms <= at_ms && record.end_ms > record.start_ms;
        self.scenarios.iter().rev().find(has_run).map_or(Scenario::NoFaults, |record| record.scenario)
    }

    fn add(&mut self, scenario: Scenario, explanation: Explanation, key: Option<&str>, count: u64) {
        let (_, records, keys) =
            self.findings.entry((scenario, explanation.cause)).or_insert((explanation, 0, Vec::new()));
        *records += count;
        keys.extend(key.filter(|_| keys.len() < KEYS_SHOWN).map(str::to_owned));
    }

    fn weak_acks(&self, write: &WriteAttempt) -> Explanation {
        let (service, broker) = (&self.service, write.broker);
        let detail = match write.acks {
            0 => format!("{service} writes with acks=0, so it does not learn that broker {broker} lost them."),
            _ => format!(
                "{service} writes with acks=1. Broker {broker} acknowledged them, and went down before a follower had them."
            ),
        };
        Explanation { cause: Cause::WeakAcks, at_ms: write.at_ms, detail }
    }

    fn no_idempotence(&self, write: &WriteAttempt) -> Explanation {
        let detail = format!(
            "Broker {} wrote them, and {} got no acknowledgement. Its producer is not idempotent, so its retry wrote them again.",
            write.broker, self.service
        );
        Explanation { cause: Cause::NoIdempotence, at_ms: write.at_ms, detail }
    }

    fn explain_missing(&self, index: usize, scenario: &ScenarioRecord) -> Explanation {
        let (record, service) = (&self.run.ledger.records[index], &self.service);
        let last = self.attempts.get(&index).and_then(|attempts| attempts.last());
        let partition = format!("{}-{}", self.run.options.reads.as_deref().unwrap_or_default(), record.partition);
        let commit = self.traffic.commit_past(record.partition, record.offset);
        // An idempotent producer still retries such a write when a later scenario ends its process.
        let is_transient = |error| is_retriable(error) || error == ErrorCode::OutOfOrderSequenceNumber;
        let is_retried = last.is_some_and(|write| {
            write.is_idempotent && matches!(write.outcome, WriteOutcome::Failed(error) if is_transient(error))
        });
        let end_ms = if is_retried { u64::MAX } else { scenario.end_ms };
        let interruptions =
            || self.run.interruptions.iter().filter(|(at_ms, _)| (scenario.start_ms..=end_ms).contains(at_ms));
        let end = commit.and_then(|commit| {
            interruptions().find(|(at_ms, how)| *at_ms >= commit.at_ms && *how != Interruption::Suspended)
        });
        let is_weak =
            |write: &&&WriteAttempt| write.acks == 0 || write.acks == 1 && write.outcome == WriteOutcome::Acknowledged;
        if let Some(write) = last.filter(is_weak).filter(|write| write.outcome != WriteOutcome::Held) {
            return self.weak_acks(write);
        }
        let failure = last.and_then(|write| match write.outcome {
            WriteOutcome::Failed(error) => Some((write.at_ms, error)),
            _ => None,
        });
        let ignored = |(at_ms, error)| {
            let detail =
                format!("Their Produce failed with {error}. {service} did not send them again, and continued.");
            Explanation { cause: Cause::IgnoredError, at_ms, detail }
        };
        let was_sent = commit.zip(last).is_some_and(|(commit, write)| commit.follows(write));
        match (commit.zip(end), failure) {
            (Some(_), Some(failure)) if was_sent && !is_retried => ignored(failure),
            (Some((commit, (_, how))), _) => {
                let committed = format!("committed offset {} of {partition}", commit.offset);
                if interruptions().any(|(at_ms, how)| *how == Interruption::Terminated && *at_ms <= commit.at_ms) {
                    let detail = format!(
                        "After SIGTERM, {service} {committed}, and ended before their outputs were acknowledged."
                    );
                    return Explanation { cause: Cause::ShutdownWithoutFlush, at_ms: commit.at_ms, detail };
                }
                let before =
                    if was_sent { "before their outputs were acknowledged" } else { "before it wrote their outputs" };
                let then = match how {
                    Interruption::Exited(status) => format!("then ended with {status}"),
                    Interruption::Terminated => "then got SIGTERM".to_owned(),
                    Interruption::Killed | Interruption::Suspended => "was then killed".to_owned(),
                };
                let detail = format!("{service} {committed} {before}, and {then}.");
                Explanation { cause: Cause::CommitBeforeOutput, at_ms: commit.at_ms, detail }
            }
            (None, Some(failure)) => ignored(failure),
            (None, None) => {
                let offset = record.offset.unwrap_or_default();
                let restart = interruptions().next().map(|(at_ms, _)| *at_ms);
                let when = if restart.is_some() { " after its restart" } else { "" };
                let detail =
                    format!("{service} skipped offset {offset} of {partition}{when}, and processed later records.");
                Explanation { cause: Cause::SkippedInput, at_ms: restart.unwrap_or(scenario.start_ms), detail }
            }
        }
    }

    fn find_missing(&mut self) {
        for scenario in &self.scenarios[1..] {
            let records = self.run.ledger.records.iter().enumerate();
            let missing: Vec<_> =
                records.filter(|(_, it)| it.scenario == scenario.scenario && it.lacks_output()).collect();
            if scenario.is_stuck {
                let exits = self
                    .run
                    .interruptions
                    .iter()
                    .filter(|(at_ms, how)| *at_ms >= scenario.start_ms && matches!(how, Interruption::Exited(_)));
                let state = match exits.count() {
                    0 => "it does not exit".to_owned(),
                    count => format!("it has exited {}", format_counted_noun(count, "time")),
                };
                let seconds = self.run.stuck_ms() / 1_000;
                let detail = format!(
                    "The cluster is healthy. {} has made no progress for {seconds} s, and {state}.",
                    self.service
                );
                let explanation = Explanation { cause: Cause::Stuck, at_ms: scenario.start_ms, detail };
                self.add(scenario.scenario, explanation, missing.first().map(|(_, it)| &*it.key), missing.len() as u64);
                continue;
            }
            let explained: Vec<_> =
                missing.iter().map(|(index, record)| (self.explain_missing(*index, scenario), record)).collect();
            // An error also fails the batches that waited behind its own, which no broker has seen.
            let has_error = explained.iter().any(|(explanation, _)| explanation.cause == Cause::IgnoredError);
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

    /// Why the service wrote an output at `at_ms` that it had written at `first_ms`.
    fn explain_duplicate(&self, first: Option<&WriteAttempt>, first_ms: u64, at_ms: u64) -> Explanation {
        let service = &self.service;
        // The first writer may have run on, while another instance ended.
        let has_ended =
            first.is_none_or(|write| self.traffic.closed.get(&write.connection).is_some_and(|closed| *closed <= at_ms));
        let is_zombie = self.scenario_at(at_ms) == Scenario::Zombie;
        let since_ms = if is_zombie {
            self.scenarios.iter().find(|it| it.scenario == Scenario::Zombie).map_or(0, |it| it.start_ms)
        } else {
            first_ms
        };
        let interruption =
            self.run.interruptions.iter().find(|(at, _)| (since_ms..=at_ms).contains(at) && (has_ended || is_zombie));
        let has_rejoined = self.traffic.joins.iter().any(|join_ms| (first_ms..=at_ms).contains(join_ms));
        let (cause, detail) = match (interruption, first) {
            (Some(_), Some(write)) if write.is_transactional && self.traffic.has_plain_commits => (
                Cause::OffsetsOutsideTransaction,
                format!(
                    "{service} committed their transaction, and was interrupted before its separate commit of the offsets."
                ),
            ),
            (Some(_), Some(write)) if write.is_transactional && is_zombie => (
                Cause::UnfencedZombie,
                format!(
                    "An instance of {service} committed its transaction after another one had taken over its partitions."
                ),
            ),
            (Some(_), _) => (
                Cause::NoTransaction,
                format!("{service} was interrupted between their outputs and its commit, so it processed them again."),
            ),
            (None, Some(write)) if write.outcome != WriteOutcome::Acknowledged && !write.is_idempotent => {
                return self.no_idempotence(write);
            }
            _ if has_rejoined && self.scenario_at(at_ms) == Scenario::SecondInstance => (
                Cause::NoCommitOnRevocation,
                format!(
                    "{service} had not committed them when a rebalance revoked their partitions, so they were read again."
                ),
            ),
            // A commit fails without a coordinator, and a client that restarts its consumer makes none.
            _ if has_rejoined => (
                Cause::NoTransaction,
                format!(
                    "{service} lost its partitions between their outputs and its commit, so it processed them again."
                ),
            ),
            // The response was lost with its connection.
            (None, Some(write)) if has_ended && !write.is_idempotent => return self.no_idempotence(write),
            _ => (Cause::WrittenTwice, format!("{service} sent them again, without a restart or a rebalance.")),
        };
        Explanation { cause, at_ms: interruption.map_or(at_ms, |(at_ms, _)| *at_ms), detail }
    }

    fn add_duplicate(&mut self, scenario: Scenario, explanation: Explanation, key: Option<&str>) {
        *self.duplicates.entry(scenario).or_default() += 1;
        let is_after_kill = matches!(
            explanation.cause,
            Cause::NoTransaction | Cause::OffsetsOutsideTransaction | Cause::UnfencedZombie
        );
        if !is_after_kill || self.run.options.guarantee == Guarantee::ExactlyOnce {
            self.add(scenario, explanation, key, 1);
        }
    }

    fn find_duplicates(&mut self) {
        for (index, record) in self.run.ledger.records.iter().enumerate().filter(|(_, it)| it.outputs.len() > 1) {
            let mut writes: Vec<_> =
                self.attempts.get(&index).into_iter().flatten().copied().filter(|it| may_be_stored(it)).collect();
            // The broker drops the retry of an idempotent producer.
            let sequence =
                |write: &WriteAttempt| write.batch.as_ref().map(|it| (it.header.producer_id, it.header.base_sequence));
            writes.dedup_by(|retry, write| write.is_idempotent && sequence(retry) == sequence(write));
            let first = writes.len().checked_sub(record.outputs.len());
            for number in 1..record.outputs.len() {
                let (write, first_ms, at_ms) =
                    match first.map(|first| (writes[first + number - 1], writes[first + number])) {
                        Some((write, again)) => (Some(write), write.at_ms, again.at_ms),
                        None => (None, record.outputs[number - 1].at_ms, record.outputs[number].at_ms),
                    };
                self.add_duplicate(
                    self.scenario_at(at_ms),
                    self.explain_duplicate(write, first_ms, at_ms),
                    Some(&record.key),
                );
            }
        }
    }

    /// Finds outputs whose retry was overtaken by a later record of the same input partition.
    fn find_reordered(&mut self) {
        let records = &self.run.ledger.records;
        let position = |record: &InputRecord| record.outputs.first().and_then(|output| output.position);
        let mut found = Vec::new();
        for (index, attempts) in &self.attempts {
            let (record, first) = (&records[*index], attempts[0]);
            let (WriteOutcome::Failed(error), false, Some((partition, offset))) =
                (first.outcome, first.is_idempotent, position(record))
            else {
                continue;
            };
            let is_before = |later: &InputRecord| position(later).is_some_and(|it| it.0 == partition && it.1 < offset);
            let later = self.attempts.range(index + 1..).filter(|(_, writes)| writes[0].index >= first.index);
            let is_same_process = attempts.last().is_some_and(|last| {
                !self.run.interruptions.iter().any(|(at_ms, _)| (first.at_ms..=last.at_ms).contains(at_ms))
            });
            if is_same_process
                && later.map(|(index, _)| &records[*index]).any(|it| it.partition == record.partition && is_before(it))
            {
                let detail = format!(
                    "Their Produce failed with {error}. The producer of {} is not idempotent, so later records overtook its retry.",
                    self.service
                );
                found.push((Explanation { cause: Cause::Reordered, at_ms: first.at_ms, detail }, record));
            }
        }
        for (explanation, record) in found {
            self.add(record.scenario, explanation, Some(&record.key), 1);
        }
    }

    fn find_aborted_inputs(&mut self) {
        for record in self.run.ledger.records.iter().filter(|record| record.is_aborted) {
            if let Some(output) = record.outputs.first() {
                let detail = format!("{} reads records whether their transaction commits or not.", self.service);
                let explanation = Explanation { cause: Cause::ReadUncommitted, at_ms: output.at_ms, detail };
                self.add(record.scenario, explanation, Some(&record.key), 1);
            }
        }
    }

    /// For a service that only produces: the ledger has its losses, and its requests show its duplicates.
    fn find_producer_faults(&mut self) {
        let mut lost_before = 0;
        for scenario in self.scenarios {
            let mut writes = self.output_writes().filter(|write| write.at_ms >= scenario.start_ms);
            let lost = scenario.lost_so_far.saturating_sub(lost_before);
            lost_before += lost;
            // The ledger knows nothing of writes without an acknowledgement, and this leader had no follower.
            let is_unacknowledged =
                |write: &&WriteAttempt| write.acks == 0 && scenario.scenario == Scenario::LeaderDies;
            if let Some(write) =
                writes.next().filter(|write| scenario.skipped.is_none() && (lost > 0 || is_unacknowledged(write)))
            {
                self.add(
                    scenario.scenario,
                    self.weak_acks(write),
                    None,
                    lost.max(decode(write).len() as u64 * u64::from(write.acks == 0)),
                );
            }
        }
        let identity = |record: Record| (record.timestamp, record.key, record.value);
        let is_lost_response = |write: &&WriteAttempt| {
            write.outcome == WriteOutcome::Unanswered
                && !write.is_idempotent
                && self.scenario_at(write.at_ms) == Scenario::LostResponse
        };
        let Some(lost) = self.output_writes().find(is_lost_response) else { return };
        let retries =
            self.output_writes().filter(|it| it.at_ms >= lost.at_ms && it.outcome == WriteOutcome::Acknowledged);
        let retries = retries.filter(|write| self.scenario_at(write.at_ms) == Scenario::LostResponse);
        let stored: BTreeSet<_> = retries.flat_map(decode).map(identity).collect();
        for _ in decode(lost).into_iter().map(identity).filter(|record| stored.contains(record)) {
            self.add_duplicate(Scenario::LostResponse, self.no_idempotence(lost), None);
        }
    }

    /// The longest time between two interruptions of the service.
    fn longest_uptime_ms(&self) -> u64 {
        let interruptions = self.run.interruptions.iter().map(|(at_ms, _)| *at_ms);
        let times: Vec<u64> =
            [self.scenarios[0].start_ms].into_iter().chain(interruptions).chain([self.run.now_ms()]).collect();
        times.windows(2).map(|pair| pair[1] - pair[0]).max().unwrap_or(0)
    }

    fn find_missing_commits(&mut self) {
        let has_none = !self.traffic.has_plain_commits
            && !self.traffic.is_share_consumer
            && self.traffic.commits.is_empty()
            && self.run.options.writes().is_some();
        let is_streams = self.traffic.library == Some(ClientLibrary::Streams);
        let interval_ms = if is_streams { STREAMS_COMMIT_INTERVAL_MS } else { COMMIT_INTERVAL_MS };
        if has_none
            && !self.scenarios.iter().any(|scenario| scenario.is_stuck)
            && self.longest_uptime_ms() > self.run.startup_ms + interval_ms
        {
            let detail = format!("{} reads but commits nothing, so each start repeats or skips records.", self.service);
            self.add(Scenario::NoFaults, Explanation { cause: Cause::NoCommits, at_ms: 0, detail }, None, 0);
        }
    }

    /// What is wrong with the output, as a sentence.
    fn describe_symptom(&self, cause: Cause, count: u64) -> String {
        let options = self.run.options;
        let records = format_counted_noun(count as usize, "record");
        let (has, is) = if count == 1 { ("has", "is") } else { ("have", "are") };
        let place = options.writes().map(|topic| format!(" in {topic}")).unwrap_or_default();
        let Some(input) = &options.reads else {
            return match cause {
                Cause::Stuck => format!("No new record arrives{place}. "),
                Cause::NoIdempotence => format!("{records} {is} twice{place}. "),
                _ => format!("{records} {is} lost{place}. "),
            };
        };
        match cause {
            Cause::NoCommits => String::new(),
            Cause::Reordered => format!("{records} of {input} {is} out of order{place}. "),
            Cause::ReadUncommitted => format!("{records} of an aborted transaction {has} an output{place}. "),
            _ if cause <= Cause::Stuck => format!("{records} of {input} {has} no output{place}. "),
            _ => format!("{records} of {input} {has} a second output{place}. "),
        }
    }

    fn findings(&self) -> Vec<Finding> {
        let is_strict = self.run.options.guarantee == Guarantee::ExactlyOnce;
        let finding =
            |(&(scenario, cause), (first, records, keys)): (&(Scenario, Cause), &(Explanation, u64, Vec<String>))| {
                Finding {
                    scenario,
                    cause,
                    is_failure: cause <= Cause::Stuck || is_strict && cause != Cause::NoCommits,
                    records: *records,
                    keys: keys.clone(),
                    evidence: self.describe_symptom(cause, *records) + &first.detail,
                    remedy: remedy(cause, self.traffic.library),
                    at_ms: first.at_ms,
                }
            };
        self.findings.iter().map(finding).collect()
    }

    fn scenario_result(&self, record: &ScenarioRecord, findings: &[Finding]) -> ScenarioResult {
        let own = || findings.iter().filter(|finding| finding.scenario == record.scenario);
        let verdict = match &record.skipped {
            _ if own().any(|finding| finding.is_failure) => Verdict::Failed,
            Some(_) => Verdict::NotChecked,
            None => Verdict::Passed,
        };
        let written = self
            .output_writes()
            .filter(|it| it.outcome == WriteOutcome::Acknowledged && self.scenario_at(it.at_ms) == record.scenario);
        let records = match self.run.options.reads {
            Some(_) => self.run.ledger.of_scenario(record.scenario).count() as u64,
            None => written
                .flat_map(|write| &write.batch)
                .map(|batch| batch.header.record_count.unsigned_abs())
                .map(u64::from)
                .sum(),
        };
        ScenarioResult {
            name: record.scenario,
            description: record.scenario.description(),
            verdict,
            reason: record.skipped.clone(),
            records,
            missing: own().filter(|finding| finding.cause <= Cause::Stuck).map(|finding| finding.records).sum(),
            duplicates: self.duplicates.get(&record.scenario).copied().unwrap_or(0),
            duration_ms: record.end_ms - record.start_ms,
        }
    }
}

pub(crate) fn build_report(run: &CheckRun, scenarios: &[ScenarioRecord]) -> CheckReport {
    // Decoding can ask the schema registry, which needs the brokers: they must not wait for this lock meanwhile.
    let traffic = run.take_traffic();
    let service = traffic.group.as_ref().or(traffic.client_id.as_ref()).unwrap_or(&run.options.command[0]).clone();
    let (attempts, findings, duplicates) = Default::default();
    let mut diagnosis = Diagnosis { run, traffic: &traffic, scenarios, service, attempts, findings, duplicates };
    if scenarios[0].skipped.is_none() {
        if run.options.reads.is_some() {
            for write in diagnosis.output_writes() {
                let key =
                    |record: Record| run.options.matcher.input_key(record.key.as_deref(), record.value.as_deref());
                for index in decode(write).into_iter().filter_map(|record| run.ledger.index_of(&key(record)?)) {
                    diagnosis.attempts.entry(index).or_default().push(write);
                }
            }
            diagnosis.find_missing_commits();
        } else {
            diagnosis.find_producer_faults();
        }
        diagnosis.find_missing();
        diagnosis.find_duplicates();
        diagnosis.find_reordered();
        diagnosis.find_aborted_inputs();
    }
    let findings = diagnosis.findings();
    let results: Vec<_> = scenarios.iter().map(|record| diagnosis.scenario_result(record, &findings)).collect();
    let has_checked_a_fault = results[1..].iter().any(|result| result.verdict == Verdict::Passed);
    let verdict = match results[0].verdict {
        _ if findings.iter().any(|finding| finding.is_failure) => Verdict::Failed,
        Verdict::Passed if has_checked_a_fault || results.len() == 1 => Verdict::Passed,
        _ => Verdict::NotChecked,
    };
    CheckReport {
        verdict,
        service: diagnosis.service,
        client: traffic.library.map(ClientLibrary::name),
        expect: run.options.guarantee,
        stuck_after_ms: run.stuck_ms(),
        scenarios: results,
        findings,
        last_output: [run.tail.lines(), run.query_errors.lines()].concat(),
    }
}

/// What was seen of a service that does not work without faults.
pub(crate) fn describe_failed_start(run: &CheckRun) -> String {
    let exit = run.interruptions.iter().rev().find_map(|(_, how)| match how {
        Interruption::Exited(status) => Some(format!("; it ended with {status}")),
        _ => None,
    });
    describe_progress(run, &run.traffic()) + &exit.unwrap_or_default()
}

fn describe_progress(run: &CheckRun, traffic: &Traffic) -> String {
    let list = |topics: BTreeSet<&str>| match topics.is_empty() {
        true => "nothing".to_owned(),
        false => topics.into_iter().collect::<Vec<_>>().join(", "),
    };
    let written = list(traffic.writes.iter().map(|write| &*write.topic).collect());
    let output = run.options.writes().unwrap_or_default();
    if traffic.connections.is_empty() {
        return "no client connected: pass $KAFKA_BOOTSTRAP_SERVERS or {bootstrap} to the service, or use --port"
            .to_owned();
    }
    let Some(input) = &run.options.reads else {
        return format!("it connects, and writes {written} instead of {output}");
    };
    let Some(partitions) = traffic.fetched.get(input) else {
        return match traffic.fetched.is_empty() {
            true => format!("it connects, and does not read {input}"),
            false => {
                format!("it reads {} instead of {input}", list(traffic.fetched.keys().map(String::as_str).collect()))
            }
        };
    };
    let reads = if traffic.commits.is_empty() { "it reads but commits nothing" } else { "it reads and commits" };
    let (finished, all) = (run.ledger.finished_count(), run.ledger.records.len());
    match (&run.ledger.unmatched, &run.options.output) {
        _ if finished > 0 && partitions.len() < PARTITIONS as usize => {
            format!("it reads only {} of the {PARTITIONS} partitions of {input}", partitions.len())
        }
        _ if finished > 0 => format!("{reads}, and {} of {all} records have no output", all - finished),
        (Some((_, key)), _) => {
            let (found, expected) = (key.as_deref().unwrap_or("none"), &run.ledger.records[0].key);
            let found: String = found.chars().take(60).collect();
            format!(
                "its outputs name no input: expected a key such as {expected}, found {found}; --match names a field"
            )
        }
        (None, OutputSource::Command(_)) => format!("{reads}, and --finished prints no key"),
        (None, _) if traffic.writes.iter().any(|write| write.topic == output) => {
            format!("{reads}, and its writes to {output} fail or stay in an open transaction")
        }
        (None, _) if traffic.writes.is_empty() => format!("{reads}, and writes nothing: --value sets its input"),
        (None, _) => format!("{reads}, and writes to {written} instead of {output}"),
    }
}
