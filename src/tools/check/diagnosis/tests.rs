//! A table of small histories, each with the cause that it has to get.

use super::*;
use crate::input::OutputText;
use crate::record::{Delivery, InputKind, Output};
use crate::specification::Specification;
use crate::traffic::{Commit, LastRequest};
use kafkarium_client::metadata::TopicPartition;
use kafkarium_engine::io::RequestToken;
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::ids::{BrokerId, ConnectionId};
use kafkarium_protocol::records::BatchBuilder;

/// The time between two events, and the start of the scenario.
const STEP_MS: u64 = 1_000;

fn add_output(ledger: &mut RecordLedger, index: usize, topic: &str, at_ms: u64) {
    let key = ledger.records[index].key.clone();
    let position = Some((0, ledger.output_count as i64));
    let output = Output { at_ms, topic: topic.to_owned(), position, ..Output::default() };
    ledger.add_output(&OutputText { id: key.clone(), all: key }, &output);
}

/// A service that has one invoice for each order in the run without faults. The scenario has the
/// orders `a` and `b`.
fn evidence_at_start(scenario: Scenario, guarantee: Guarantee) -> Evidence {
    let mut ledger = RecordLedger::new(0);
    let orders = TopicPartition::new("orders", 0);
    let kind = match scenario {
        Scenario::AbortedInput => InputKind::Aborted,
        Scenario::RepeatedInput => InputKind::Repeated,
        _ => InputKind::Plain,
    };
    let records =
        [(Scenario::NoFaults, InputKind::Plain), (scenario, kind), (scenario, InputKind::Plain)];
    for (offset, (scenario, kind)) in (0..).zip(records) {
        let index = ledger.add(scenario, orders.clone(), 0, kind);
        ledger.records[index].delivery = Delivery::Written(offset);
    }
    add_output(&mut ledger, 0, "invoices", 0);
    ledger
        .set_specification(Specification::learn(&[&ledger.records[0]], |_| true).expect("learned"));
    let mut traffic = Traffic::default();
    traffic.input_topics = ["orders".to_owned()].into();
    traffic.output_topics = ["invoices".to_owned()].into();
    traffic.commits.insert(orders, vec![Commit { at_ms: 0, offset: 1, writes_before: 0 }]);
    let record = |scenario, start_ms, end_ms| ScenarioRecord {
        end_ms,
        ..ScenarioRecord::new(scenario, start_ms)
    };
    Evidence {
        service: "billing".to_owned(),
        library: None,
        guarantee,
        strict: Vec::new(),
        needs_all: false,
        has_input: true,
        scenarios: vec![
            record(Scenario::NoFaults, 0, STEP_MS),
            record(scenario, STEP_MS, 100 * STEP_MS),
        ],
        ledger,
        traffic,
        attempts: BTreeMap::new(),
        interruptions: Vec::new(),
        stuck_ms: 30_000,
        startup_ms: 0,
        held_for_ms: None,
        last_output: Vec::new(),
    }
}

fn batch_with_key(key: &str) -> Batch {
    let mut builder = BatchBuilder::new();
    builder.push(0, Some(key.as_bytes()), Some(b"invoice"), &[]);
    builder.build().expect("a batch")
}

/// A write of an order's invoice: `a ok acks=1`. `ok` and `unanswered` store it, unless it is
/// `lost`.
fn add_write(evidence: &mut Evidence, at_ms: u64, words: &[&str]) {
    let input = if words[0] == "a" { 1 } else { 2 };
    let has = |word| words.contains(&word);
    let outcome = match words[1] {
        "ok" => WriteOutcome::Acknowledged,
        "unanswered" => WriteOutcome::Unanswered,
        "held" => WriteOutcome::Held,
        "refused" => WriteOutcome::Failed(ErrorCode::NotEnoughReplicas),
        _ => WriteOutcome::Failed(ErrorCode::TopicAuthorizationFailed),
    };
    let index = evidence.traffic.writes.len();
    let topic = if has("dead-letter") { "dead" } else { "invoices" };
    evidence.traffic.writes.push(WriteAttempt {
        index,
        at_ms,
        broker: BrokerId(1),
        connection: ConnectionId(evidence.interruptions.len() as u64),
        topic: topic.to_owned(),
        partition: 0,
        acks: if has("acks=1") { 1 } else { -1 },
        is_idempotent: has("txn") || has("idempotent"),
        is_transactional: has("txn"),
        batch: Some(batch_with_key(words[0])),
        outcome,
    });
    evidence
        .attempts
        .entry(input)
        .or_default()
        .push(OutputAttempt { write: index, sequence: has("sequence=0").then_some((0, 0, 0, 0)) });
    if matches!(outcome, WriteOutcome::Acknowledged | WriteOutcome::Unanswered) && !has("lost") {
        add_output(&mut evidence.ledger, input, topic, at_ms);
    }
}

/// The evidence after some events, which commas separate.
fn evidence_after(scenario: Scenario, guarantee: Guarantee, history: &str) -> Evidence {
    let mut evidence = evidence_at_start(scenario, guarantee);
    for (at_ms, event) in (2..).map(|step| step * STEP_MS).zip(history.split(", ")) {
        let traffic = &mut evidence.traffic;
        let mut interruption = None;
        match event {
            "commit" => {
                let commit = Commit { at_ms, offset: 3, writes_before: traffic.writes.len() };
                traffic.commits.values_mut().for_each(|commits| commits.push(commit));
            }
            "plain commits" => traffic.has_plain_commits = true,
            "no commits" => traffic.commits.clear(),
            "held end" => _ = traffic.held_transaction_ends.insert(RequestToken(at_ms), at_ms),
            "transactional id" => {
                let last = LastRequest { at_ms, connection: ConnectionId(0) };
                traffic.transactional_ids.insert("billing".to_owned(), last);
            }
            "leave" => traffic.leaves.push(at_ms),
            "join" => traffic.joins.push(at_ms),
            "kill" => interruption = Some(Interruption::Killed),
            "sigterm" => interruption = Some(Interruption::Terminated),
            "suspend" => interruption = Some(Interruption::Suspended),
            "exit" => interruption = Some(Interruption::Exited("exit code 1".to_owned())),
            "stall" | "stall for good" => {
                let keys =
                    evidence.ledger.missing(scenario).map(|record| record.key.clone()).collect();
                evidence.scenarios[1].stall =
                    Some(Stall { at_ms, keys, has_recovered: event == "stall" });
            }
            "only produces" => {
                (evidence.has_input, evidence.ledger) = (false, RecordLedger::new(0))
            }
            "resets" => traffic.has_reset_to_latest = true,
            "reads dead letters" => evidence.ledger.add_step("dead"),
            "strict" => evidence.strict.push(scenario),
            _ => add_write(&mut evidence, at_ms, &event.split(' ').collect::<Vec<_>>()),
        }
        if let Some(interruption) = interruption {
            evidence
                .traffic
                .closed
                .insert(ConnectionId(evidence.interruptions.len() as u64), at_ms);
            evidence.interruptions.push((at_ms, interruption));
        }
    }
    if !evidence.has_input {
        evidence.attempts.clear();
    }
    evidence
}

#[test]
fn each_history_gets_its_cause_and_its_verdict() {
    use Cause::*;
    use Guarantee::{AtLeastOnce, ExactlyOnce};
    use Verdict::{Failed, Passed};
    let table: &[(Scenario, Guarantee, &str, &[Cause], Verdict)] = &[
        (Scenario::LeaderDies, AtLeastOnce, "a unanswered lost, a ok, b ok, commit", &[], Passed),
        (
            Scenario::LeaderDies,
            AtLeastOnce,
            "a ok acks=1 lost, b ok acks=1, commit",
            &[WeakAcks],
            Failed,
        ),
        (
            Scenario::LostResponse,
            AtLeastOnce,
            "a unanswered sequence=0, b ok sequence=0 lost",
            &[ReusedSequence],
            Failed,
        ),
        (Scenario::FinalError, AtLeastOnce, "a denied, b ok, commit", &[IgnoredError], Failed),
        (
            Scenario::FinalError,
            AtLeastOnce,
            "a denied, commit, exit, b ok",
            &[IgnoredError],
            Failed,
        ),
        (
            Scenario::FinalError,
            AtLeastOnce,
            "a denied, commit, leave, exit, b ok",
            &[CommitBeforeOutput],
            Failed,
        ),
        (
            Scenario::FinalError,
            AtLeastOnce,
            "a denied, commit, b ok, leave, exit",
            &[IgnoredError],
            Failed,
        ),
        (
            Scenario::FinalError,
            AtLeastOnce,
            "a denied, exit, b ok, commit",
            &[SkippedInput],
            Failed,
        ),
        (Scenario::FinalError, AtLeastOnce, "a denied, exit, a ok, b ok, commit", &[], Passed),
        (
            Scenario::RetriableError,
            AtLeastOnce,
            "a refused, a refused, a refused, commit, b ok",
            &[IgnoredError],
            Failed,
        ),
        (
            Scenario::RetriableError,
            AtLeastOnce,
            "a refused, a ok dead-letter, b ok, commit",
            &[],
            Passed,
        ),
        (Scenario::Outage, AtLeastOnce, "a held, commit, b ok", &[IgnoredError], Failed),
        (
            Scenario::KillAfterCommit,
            AtLeastOnce,
            "commit, a held, kill, b ok",
            &[CommitBeforeOutput],
            Failed,
        ),
        (
            Scenario::KillAfterCommit,
            AtLeastOnce,
            "a held, b ok, commit, kill",
            &[CommitBeforeOutput],
            Failed,
        ),
        (
            Scenario::Sigterm,
            AtLeastOnce,
            "a held, sigterm, commit, exit, b ok",
            &[ShutdownWithoutFlush],
            Failed,
        ),
        (Scenario::KillBeforeCommit, AtLeastOnce, "kill, b ok, commit", &[SkippedInput], Failed),
        (Scenario::FinalError, AtLeastOnce, "a denied, stall, kill, a ok, b ok", &[Stuck], Failed),
        (Scenario::FinalError, AtLeastOnce, "a denied, stall for good", &[Stuck], Failed),
        (
            Scenario::FinalError,
            AtLeastOnce,
            "a denied, commit, stall, kill, b ok",
            &[IgnoredError, Stuck],
            Failed,
        ),
        (Scenario::LostResponse, AtLeastOnce, "a unanswered, a ok, b ok", &[NoIdempotence], Passed),
        (Scenario::LostResponse, ExactlyOnce, "a unanswered, a ok, b ok", &[NoIdempotence], Failed),
        (
            Scenario::SecondInstance,
            AtLeastOnce,
            "a ok, join, a ok, b ok",
            &[NoCommitOnRevocation],
            Passed,
        ),
        (Scenario::KillBeforeCommit, AtLeastOnce, "a ok, kill, a ok, b ok", &[], Passed),
        (
            Scenario::KillBeforeCommit,
            ExactlyOnce,
            "a ok, kill, a ok, b ok",
            &[NoTransaction],
            Failed,
        ),
        (
            Scenario::KillBeforeCommit,
            ExactlyOnce,
            "plain commits, a ok txn, kill, a ok txn, b ok txn",
            &[OffsetsOutsideTransaction],
            Failed,
        ),
        (
            Scenario::Zombie,
            ExactlyOnce,
            "suspend, a ok txn, a ok txn, b ok txn",
            &[UnfencedZombie],
            Failed,
        ),
        (
            Scenario::RollingRestart,
            AtLeastOnce,
            "a ok idempotent, a ok idempotent, b ok",
            &[WrittenTwice],
            Passed,
        ),
        (Scenario::RetriableError, AtLeastOnce, "a refused, b ok, a ok", &[Reordered], Passed),
        (Scenario::AbortedInput, ExactlyOnce, "b ok", &[], Passed),
        (Scenario::AbortedInput, ExactlyOnce, "a ok, b ok", &[ReadUncommitted], Failed),
        (Scenario::RollingRestart, ExactlyOnce, "no commits, a ok, b ok", &[NoCommits], Passed),
        (Scenario::RepeatedInput, ExactlyOnce, "a ok, a ok, b ok", &[RepeatedInput], Passed),
        (
            Scenario::RepeatedInput,
            AtLeastOnce,
            "strict, a ok, a ok, b ok",
            &[RepeatedInput],
            Failed,
        ),
        (Scenario::NewPartitions, AtLeastOnce, "kill, b ok, commit", &[UnreadPartition], Passed),
        (
            Scenario::NewPartitions,
            AtLeastOnce,
            "strict, kill, b ok, stall",
            &[UnreadPartition],
            Failed,
        ),
        (
            Scenario::BadRecord,
            AtLeastOnce,
            "exit, exit, exit, stall for good",
            &[BlockedByRecord],
            Passed,
        ),
        (Scenario::BadRecord, AtLeastOnce, "strict, stall for good", &[BlockedByRecord], Failed),
        (
            Scenario::RetriableError,
            AtLeastOnce,
            "a refused, b ok, only produces",
            &[IgnoredError],
            Failed,
        ),
        (
            Scenario::RetriableError,
            AtLeastOnce,
            "a refused, a refused, b ok, a ok, only produces",
            &[],
            Passed,
        ),
        (
            Scenario::RetriableError,
            AtLeastOnce,
            "a refused, exit, b ok, only produces",
            &[],
            Passed,
        ),
        (
            Scenario::LostResponse,
            AtLeastOnce,
            "a unanswered, a ok, only produces",
            &[NoIdempotence],
            Passed,
        ),
    ];
    for (scenario, guarantee, history, causes, verdict) in table {
        let report = build_report(&evidence_after(*scenario, *guarantee, history));
        let found: Vec<Cause> = report.findings.iter().map(|finding| finding.cause).collect();
        assert_eq!(
            (&found[..], report.verdict),
            (*causes, *verdict),
            "{}: {history}",
            scenario.name()
        );
    }
}

#[test]
fn a_stall_that_a_restart_ends_has_no_missing_records() {
    let report = build_report(&evidence_after(
        Scenario::FinalError,
        Guarantee::AtLeastOnce,
        "a denied, stall, a ok, b ok",
    ));
    assert_eq!((report.scenarios[1].stalled, report.scenarios[1].missing), (true, 0));
    let evidence = &report.findings[0].evidence;
    assert!(
        evidence.starts_with("2 records of orders are not processed.")
            && evidence.ends_with("after a restart."),
        "{evidence}"
    );
}

#[test]
fn a_scenario_passes_only_if_its_situation_arose() {
    use Verdict::{Failed, NotChecked, Passed};
    for (scenario, history, verdict) in [
        (Scenario::LostResponse, "a ok, b ok, commit", NotChecked),
        (Scenario::RetriableError, "a ok, b ok, commit", NotChecked),
        (Scenario::FinalError, "a denied, b ok, only produces", NotChecked),
        (Scenario::FinalError, "a denied, exit, b ok, only produces", Passed),
        (
            Scenario::FinalError,
            "a denied, a ok dead-letter, reads dead letters, b ok, commit",
            Failed,
        ),
        (Scenario::KillAfterCommit, "a held, kill, a ok, b ok, commit", Passed),
        (Scenario::KillAfterCommit, "no commits, a held, kill, a ok, b ok", NotChecked),
        (Scenario::KillAfterCommit, "transactional id, a ok, kill, b ok, commit", NotChecked),
        (
            Scenario::KillAfterCommit,
            "a ok txn lost, held end, kill, a ok txn, b ok txn, commit",
            Passed,
        ),
        (Scenario::KillBeforeCommit, "kill, a ok, b ok, commit", NotChecked),
        (Scenario::Zombie, "suspend, a ok, b ok, commit", NotChecked),
        // The order `b` waits in an open batch.
        (Scenario::RollingRestart, "a ok", Passed),
        (Scenario::RollingRestart, "a ok, commit", Failed),
    ] {
        let report = build_report(&evidence_after(scenario, Guarantee::AtLeastOnce, history));
        assert_eq!(
            (report.verdict, report.scenarios[1].reason.is_some()),
            (verdict, verdict == NotChecked),
            "{history}"
        );
    }
}

#[test]
fn advice_needs_its_evidence_and_a_topic_without_faults_is_named() {
    let report = |history| {
        build_report(&evidence_after(Scenario::KillBeforeCommit, Guarantee::AtLeastOnce, history))
    };
    assert_eq!(report("kill, b ok, commit").findings[0].remedy, "");
    assert!(report("kill, resets, b ok, commit").findings[0].remedy.contains("earliest"));
    assert_eq!(report("a ok dead-letter, kill, b ok").unchecked, ["failed writes to dead"]);
}

#[test]
fn the_finding_fits_what_the_service_did_around_its_commit() {
    for (scenario, history, expected, unexpected) in [
        (
            Scenario::FinalError,
            "a denied, commit, leave, exit, b ok",
            "automatic commits, close()",
            "continued",
        ),
        (
            Scenario::FinalError,
            "a denied, commit, exit, b ok",
            "and ended with exit code 1",
            "continued",
        ),
        (
            Scenario::FinalError,
            "a denied, b ok, commit",
            "gave up on them, and continued",
            "close()",
        ),
        (Scenario::KillAfterCommit, "a held, commit, kill, b ok", "timeout", "close()"),
        (
            Scenario::KillAfterCommit,
            "commit, a held, kill, b ok",
            "Commit after the output",
            "timeout",
        ),
    ] {
        let report = build_report(&evidence_after(scenario, Guarantee::AtLeastOnce, history));
        let text = format!("{} {}", report.findings[0].evidence, report.findings[0].remedy);
        assert!(text.contains(expected) && !text.contains(unexpected), "{history}: {text}");
    }
}
