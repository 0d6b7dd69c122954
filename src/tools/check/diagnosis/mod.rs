//! Finds the cause of each missing, repeated and reordered output in the service's requests.
//!
//! Invariants: the report is a pure function of the [`Evidence`]. A missing output belongs to the
//! scenario that wrote its input, and a duplicate to the scenario in which the service wrote it.

mod coverage;
mod duplicates;
mod losses;
#[cfg(test)]
mod tests;

pub(crate) use losses::dropped_records;

use crate::client::ClientLibrary;
use crate::ledger::RecordLedger;
use crate::options::{Guarantee, Scenario};
use crate::record::{InputRecord, NO_TOPIC};
use crate::remedy::{CommitTiming, remedy};
use crate::report::{Cause, CheckReport, Finding, ScenarioResult, Verdict};
use crate::run::{CheckRun, Interruption};
use crate::traffic::{Traffic, WriteAttempt, WriteOutcome};
use kafkarium_base::format::format_counted_noun;
use kafkarium_protocol::error::ErrorCode;
use std::collections::{BTreeMap, BTreeSet};

/// How many keys a finding names.
const KEYS_SHOWN: usize = 5;
/// Clients commit every 5 s by default, and Kafka Streams every 30 s: a shorter run without a
/// commit shows nothing.
const COMMIT_INTERVAL_MS: u64 = 6_000;
const STREAMS_COMMIT_INTERVAL_MS: u64 = 35_000;

/// A service that has made no progress.
#[derive(Debug, Clone)]
pub(crate) struct Stall {
    /// When the check gave up waiting.
    pub at_ms: u64,
    /// The inputs without an output at that time.
    pub keys: Vec<String>,
    /// Whether it works after a restart.
    pub has_recovered: bool,
}

/// What happened in a scenario.
#[derive(Debug, Clone)]
pub(crate) struct ScenarioRecord {
    pub scenario: Scenario,
    pub start_ms: u64,
    pub end_ms: u64,
    /// Why it does not apply.
    pub skipped: Option<String>,
    pub stall: Option<Stall>,
    /// The last exception that the service has printed in it.
    pub exception: Option<String>,
    /// For a service that only produces: its lost records at the end of the scenario.
    pub lost_so_far: u64,
}

impl ScenarioRecord {
    pub(crate) fn new(scenario: Scenario, start_ms: u64) -> ScenarioRecord {
        ScenarioRecord {
            scenario,
            start_ms,
            end_ms: start_ms,
            skipped: None,
            stall: None,
            exception: None,
            lost_so_far: 0,
        }
    }

    /// Whether the service does not work at its end.
    pub(crate) fn is_stuck(&self) -> bool {
        self.stall.as_ref().is_some_and(|stall| !stall.has_recovered)
    }
}

/// The id and epoch of an idempotent producer, and a partition with the sequence number of a
/// record.
type RecordSequence = (i64, i16, i32, i64);

/// A record in a write of the service.
#[derive(Debug, Clone, Copy)]
pub(crate) struct OutputAttempt {
    /// Its index in [`Traffic::writes`].
    pub write: usize,
    pub sequence: Option<RecordSequence>,
}

/// Everything that a check has seen, as plain data. Times are milliseconds of cluster time.
pub(crate) struct Evidence {
    /// The service's group, client id or program.
    pub service: String,
    pub library: Option<ClientLibrary>,
    pub guarantee: Guarantee,
    /// The scenarios that fail although they only warn.
    pub strict: Vec<Scenario>,
    /// Whether every scenario has to be checked for a pass: the user has named them, or the check
    /// is interrupted.
    pub needs_all: bool,
    /// False for a service that only produces.
    pub has_input: bool,
    /// The first is the run without faults.
    pub scenarios: Vec<ScenarioRecord>,
    pub ledger: RecordLedger,
    pub traffic: Traffic,
    /// The attempts to write the outputs of each input, by its index.
    pub attempts: BTreeMap<usize, Vec<OutputAttempt>>,
    pub interruptions: Vec<(u64, Interruption)>,
    pub stuck_ms: u64,
    pub startup_ms: u64,
    pub held_for_ms: Option<u64>,
    pub last_output: Vec<String>,
}

impl Evidence {
    /// Ends a run, and takes what it has seen.
    pub(crate) fn collect(mut run: CheckRun, scenarios: Vec<ScenarioRecord>) -> Evidence {
        // Decoding can ask the schema registry, which needs the brokers: they must not wait for
        // this lock meanwhile.
        let traffic = run.take_traffic();
        let options = run.options;
        let attempts =
            if run.sources.is_empty() { BTreeMap::new() } else { output_attempts(&run, &traffic) };

        let of_command = options.command.iter().find_map(|word| ClientLibrary::from_command(word));
        Evidence {
            service: traffic
                .group
                .as_ref()
                .or(traffic.client_id.as_ref())
                .unwrap_or(&options.command[0])
                .clone(),
            library: options.client.or(traffic.library.max(run.log.framework()).max(of_command)),
            guarantee: options.guarantee,
            strict: options.strict.clone(),
            needs_all: !options.scenarios.is_empty(),
            has_input: !run.sources.is_empty(),
            scenarios,
            traffic,
            attempts,
            stuck_ms: run.stuck_ms(),
            startup_ms: run.startup_ms,
            held_for_ms: run.held_for_ms,
            last_output: [run.log.last_lines(), run.command_errors.last_lines()].concat(),
            ledger: std::mem::take(&mut run.ledger),
            interruptions: std::mem::take(&mut run.interruptions),
        }
    }

    fn is_checked(&self, topic: &str) -> bool {
        self.ledger.specification.as_ref().is_some_and(|known| known.checked.contains(topic))
    }
}

/// The records in the service's output writes, by the index of the input that each one names.
fn output_attempts(run: &CheckRun, traffic: &Traffic) -> BTreeMap<usize, Vec<OutputAttempt>> {
    let mut attempts: BTreeMap<usize, Vec<OutputAttempt>> = BTreeMap::new();
    for write in traffic.output_writes() {
        for (number, record) in (0..).zip(write.decode()) {
            let sequence = match &write.batch {
                Some(batch) if write.is_idempotent => Some((
                    batch.header.producer_id,
                    batch.header.producer_epoch,
                    write.partition,
                    i64::from(batch.header.base_sequence) + number,
                )),
                _ => None,
            };

            let attempt = OutputAttempt { write: write.index, sequence };
            for index in run.ledger.inputs_of(&run.options.matcher.to_text(&record)) {
                attempts.entry(index).or_default().push(attempt);
            }
        }
    }
    attempts
}

/// The cause for one record: when it happened, and what the service did.
struct Explanation {
    cause: Cause,
    at_ms: u64,
    detail: String,
}

/// The records that went wrong in one scenario for one cause.
struct AffectedRecords {
    /// That of the first record.
    explanation: Explanation,
    count: u64,
    /// At most [`KEYS_SHOWN`].
    keys: Vec<String>,
}

struct Diagnosis<'a> {
    evidence: &'a Evidence,
    findings: BTreeMap<(Scenario, Cause), AffectedRecords>,
    duplicates: BTreeMap<Scenario, u64>,
}

/// Whether the log may have the records of a write.
fn may_be_stored(write: &WriteAttempt) -> bool {
    use ErrorCode::{NotEnoughReplicasAfterAppend, NotLeaderOrFollower, RequestTimedOut};
    matches!(
        write.outcome,
        WriteOutcome::Acknowledged
            | WriteOutcome::Unanswered
            | WriteOutcome::Failed(
                NotEnoughReplicasAfterAppend | NotLeaderOrFollower | RequestTimedOut
            )
    )
}

impl<'a> Diagnosis<'a> {
    /// The attempts to write the outputs of an input to a topic, in their order.
    fn attempts(
        &self,
        index: usize,
        topic: &'a str,
    ) -> impl Iterator<Item = (&'a WriteAttempt, Option<RecordSequence>)> + use<'a> {
        let evidence = self.evidence;
        let attempts = evidence.attempts.get(&index).into_iter().flatten();
        attempts
            .map(|it| (&evidence.traffic.writes[it.write], it.sequence))
            .filter(move |(write, _)| write.topic == topic)
    }

    fn scenario_at(&self, at_ms: u64) -> Scenario {
        let has_run =
            |record: &&ScenarioRecord| record.start_ms <= at_ms && record.end_ms > record.start_ms;
        self.evidence
            .scenarios
            .iter()
            .rev()
            .find(has_run)
            .map_or(Scenario::NoFaults, |record| record.scenario)
    }

    /// Adds `count` records to the finding for their scenario and cause.
    fn add(&mut self, scenario: Scenario, explanation: Explanation, key: Option<&str>, count: u64) {
        let entry = self.findings.entry((scenario, explanation.cause));
        let affected = entry.or_insert(AffectedRecords { explanation, count: 0, keys: Vec::new() });

        affected.count += count;
        if let Some(key) = key
            && affected.keys.len() < KEYS_SHOWN
        {
            affected.keys.push(key.to_owned());
        }
    }

    /// The longest time between two interruptions of the service.
    fn longest_uptime_ms(&self) -> u64 {
        let interruptions = self.evidence.interruptions.iter().map(|(at_ms, _)| *at_ms);
        let times: Vec<u64> = [self.evidence.scenarios[0].start_ms]
            .into_iter()
            .chain(interruptions)
            .chain(self.evidence.scenarios.last().map(|it| it.end_ms))
            .collect();
        times.array_windows().map(|[earlier, later]| later - earlier).max().unwrap_or(0)
    }

    /// Reports a service that has run long enough for a commit, and has made none.
    fn find_missing_commits(&mut self) {
        let has_none = !self.evidence.traffic.has_plain_commits
            && !self.evidence.traffic.is_share_consumer
            && self.evidence.traffic.commits.is_empty()
            && !self.evidence.traffic.output_topics.is_empty()
            && !self.evidence.traffic.input_topics.is_empty();
        let is_streams = self.evidence.traffic.library == Some(ClientLibrary::Streams);
        let interval_ms = if is_streams { STREAMS_COMMIT_INTERVAL_MS } else { COMMIT_INTERVAL_MS };

        if has_none
            && !self.evidence.scenarios.iter().any(|scenario| scenario.stall.is_some())
            && self.longest_uptime_ms() > self.evidence.startup_ms + interval_ms
        {
            let detail = format!(
                "{} reads but commits nothing, so each start repeats or skips records.",
                self.evidence.service
            );
            self.add(
                Scenario::NoFaults,
                Explanation { cause: Cause::NoCommits, at_ms: 0, detail },
                None,
                0,
            );
        }
    }

    /// What is wrong with the output, as a sentence. `first` is the first of the records.
    fn describe_symptom(&self, cause: Cause, count: u64, first: Option<&InputRecord>) -> String {
        let records = format_counted_noun(count as usize, "record");
        let (has, is) = if count == 1 { ("has", "is") } else { ("have", "are") };

        let known = self.evidence.ledger.specification.as_ref().zip(first);
        let mut topics: BTreeSet<&str> =
            known.iter().flat_map(|(known, first)| known.missing_topics(first)).collect();
        let is_partial = first.is_some_and(|first| {
            topics.iter().any(|topic| first.outputs_in(topic).next().is_some())
        });

        if topics.is_empty() {
            topics.extend(self.evidence.traffic.output_topics.iter().map(String::as_str));
        }
        topics.remove(NO_TOPIC);
        let place = if topics.is_empty() {
            String::new()
        } else {
            format!(" in {}", Vec::from_iter(topics).join(" or "))
        };

        if !self.evidence.has_input {
            return match cause {
                Cause::Stuck => format!("No new record arrives{place}. "),
                Cause::NoIdempotence => format!("{records} {is} twice{place}. "),
                _ => format!("{records} {is} lost{place}. "),
            };
        }

        let inputs = Vec::from_iter(self.evidence.traffic.input_topics.iter().map(String::as_str))
            .join(" or ");
        let input = if inputs.is_empty() { "the input" } else { &inputs };
        match cause {
            Cause::NoCommits => String::new(),
            Cause::Reordered => format!("{records} of {input} {is} out of order{place}. "),
            Cause::ReadUncommitted => {
                format!("{records} of an aborted transaction {has} an output{place}. ")
            }
            _ if cause.is_stall() => format!("{records} of {input} {is} not processed. "),
            _ if cause.is_loss() && is_partial => {
                format!("{records} of {input} {has} too few outputs{place}. ")
            }
            _ if cause.is_loss() => format!("{records} of {input} {has} no output{place}. "),
            _ => format!("{records} of {input} {has} a second output{place}. "),
        }
    }

    /// Whether a finding fails the check, or is only a warning.
    fn is_failure(&self, scenario: Scenario, cause: Cause) -> bool {
        if scenario.only_warns() && !self.evidence.strict.contains(&scenario) {
            return false;
        }

        let is_exactly_once = self.evidence.guarantee == Guarantee::ExactlyOnce;
        cause.is_loss()
            || cause.is_stall()
            || cause == Cause::RepeatedInput
            || (is_exactly_once && cause != Cause::NoCommits)
    }

    fn findings(&self) -> Vec<Finding> {
        self.findings
            .iter()
            .map(|(&(scenario, cause), affected)| self.finding(scenario, cause, affected))
            .collect()
    }

    /// Builds a finding of the report. Its symptom and remedy are those of its first record.
    fn finding(&self, scenario: Scenario, cause: Cause, affected: &AffectedRecords) -> Finding {
        let evidence = self.evidence;
        let AffectedRecords { explanation, count, keys } = affected;
        let records = &evidence.ledger.records;
        let first_index = records.iter().position(|record| keys.first() == Some(&record.key));
        let first = first_index.map(|index| &records[index]);
        let timing = first_index.map_or(CommitTiming::Other, |index| self.commit_timing(index));

        let exception = match evidence.scenarios.iter().find(|it| it.scenario == scenario) {
            Some(record) if cause.is_loss() || cause.is_stall() => record.exception.clone(),
            _ => None,
        };

        Finding {
            scenario,
            cause,
            is_failure: self.is_failure(scenario, cause),
            records: *count,
            keys: keys.clone(),
            evidence: self.describe_symptom(cause, *count, first) + &explanation.detail,
            remedy: remedy(cause, timing, evidence.library, &evidence.traffic),
            exception,
            at_ms: explanation.at_ms,
        }
    }

    /// The verdict and the counts of one scenario. `findings` are those of all scenarios.
    fn scenario_result(&self, record: &ScenarioRecord, findings: &[Finding]) -> ScenarioResult {
        let own = || findings.iter().filter(|finding| finding.scenario == record.scenario);
        let (verdict, reason) = match coverage::find_situation(self.evidence, record, findings) {
            _ if own().any(|finding| finding.is_failure) => {
                (Verdict::Failed, record.skipped.clone())
            }
            Ok(situation) => (situation.into_verdict(), None),
            Err(reason) => (Verdict::NotChecked, Some(reason)),
        };

        let written = self.evidence.traffic.output_writes().filter(|it| {
            it.outcome == WriteOutcome::Acknowledged
                && self.scenario_at(it.at_ms) == record.scenario
        });
        let records = match self.evidence.has_input {
            true => self.evidence.ledger.of_scenario(record.scenario).count() as u64,
            false => written.map(|write| write.record_count() as u64).sum(),
        };

        ScenarioResult {
            name: record.scenario,
            description: record.scenario.description(),
            verdict,
            reason,
            records,
            missing: own()
                .filter(|finding| {
                    finding.cause.is_loss() || (finding.cause.is_stall() && record.is_stuck())
                })
                .map(|finding| finding.records)
                .sum(),
            duplicates: self.duplicates.get(&record.scenario).copied().unwrap_or(0),
            stalled: own().any(|finding| finding.cause.is_stall()),
            duration_ms: record.end_ms - record.start_ms,
        }
    }
}

/// Finds all causes, and decides the verdicts. Nothing is diagnosed if the run without faults,
/// which is the first scenario, has failed.
pub(crate) fn build_report(evidence: &Evidence) -> CheckReport {
    let mut diagnosis =
        Diagnosis { evidence, findings: BTreeMap::new(), duplicates: BTreeMap::new() };
    if evidence.scenarios[0].skipped.is_none() {
        if !evidence.has_input {
            diagnosis.find_producer_losses();
            diagnosis.find_producer_duplicates();
        }
        diagnosis.find_missing_commits();
        diagnosis.find_missing();
        diagnosis.find_duplicates();
        diagnosis.find_reordered();
        diagnosis.find_aborted_inputs();
    }

    let findings = diagnosis.findings();
    let results: Vec<_> = evidence
        .scenarios
        .iter()
        .map(|record| diagnosis.scenario_result(record, &findings))
        .collect();

    let has_checked_a_fault = results[1..].iter().any(|result| result.verdict == Verdict::Passed);
    let lacks_scenario =
        evidence.needs_all && results.iter().any(|result| result.verdict == Verdict::NotChecked);
    let has_baseline = results[0].verdict == Verdict::Passed;
    let verdict = if findings.iter().any(|finding| finding.is_failure) {
        Verdict::Failed
    } else if has_baseline && !lacks_scenario && (has_checked_a_fault || results.len() == 1) {
        Verdict::Passed
    } else {
        Verdict::NotChecked
    };

    CheckReport {
        verdict,
        service: evidence.service.clone(),
        client: evidence.library.map(ClientLibrary::name),
        expect: evidence.guarantee,
        stuck_after_ms: evidence.stuck_ms,
        held_for_ms: evidence.held_for_ms,
        learned: evidence.ledger.specification.iter().flat_map(|known| known.describe()).collect(),
        unchecked: if has_baseline { coverage::unchecked_parts(evidence) } else { Vec::new() },
        scenarios: results,
        findings,
        last_output: evidence.last_output.clone(),
    }
}
