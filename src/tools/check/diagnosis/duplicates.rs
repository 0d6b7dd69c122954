//! Explains outputs that are repeated or out of order, or whose input was aborted.

use super::{Diagnosis, Explanation, may_be_stored};
use crate::options::{Guarantee, Scenario};
use crate::record::{Delivery, InputKind, InputRecord, Output};
use crate::report::Cause;
use crate::traffic::{WriteAttempt, WriteOutcome};
use kafkarium_protocol::records::Record;
use std::collections::BTreeSet;
use std::ops::Range;

impl Diagnosis<'_> {
    fn no_idempotence(&self, write: &WriteAttempt) -> Explanation {
        let detail = format!(
            "Broker {} wrote them, and {} got no acknowledgement. Its producer is not idempotent, \
             so its retry wrote them again.",
            write.broker, self.evidence.service
        );
        Explanation { cause: Cause::NoIdempotence, at_ms: write.at_ms, detail }
    }

    /// Why the service wrote an output at `at_ms` that it had written at `first_ms`. `first` is
    /// that earlier write, if the recorded requests have it.
    fn explain_duplicate(
        &self,
        first: Option<&WriteAttempt>,
        first_ms: u64,
        at_ms: u64,
    ) -> Explanation {
        let service = &self.evidence.service;

        // The first writer may have run on, while another instance ended.
        let has_ended = first.is_none_or(|write| {
            self.evidence
                .traffic
                .closed
                .get(&write.connection)
                .is_some_and(|closed| *closed <= at_ms)
        });

        // A zombie is suspended before either write, so the search covers its whole scenario.
        let is_zombie = self.scenario_at(at_ms) == Scenario::Zombie;
        let since_ms = if is_zombie {
            self.evidence
                .scenarios
                .iter()
                .find(|it| it.scenario == Scenario::Zombie)
                .map_or(0, |it| it.start_ms)
        } else {
            first_ms
        };
        let interruption = self
            .evidence
            .interruptions
            .iter()
            .find(|(at, _)| (since_ms..=at_ms).contains(at) && (has_ended || is_zombie));
        let has_rejoined =
            self.evidence.traffic.joins.iter().any(|join_ms| (first_ms..=at_ms).contains(join_ms));

        let (cause, detail) = match (interruption, first) {
            (Some(_), Some(write))
                if write.is_transactional && self.evidence.traffic.has_plain_commits =>
            {
                (
                    Cause::OffsetsOutsideTransaction,
                    format!(
                        "{service} committed their transaction, and was interrupted before its \
                         separate commit of the offsets."
                    ),
                )
            }
            (Some(_), Some(write)) if write.is_transactional && is_zombie => (
                Cause::UnfencedZombie,
                format!(
                    "An instance of {service} committed its transaction after another one had \
                     taken over its partitions."
                ),
            ),
            (Some(_), _) => (
                Cause::NoTransaction,
                format!(
                    "{service} was interrupted between their outputs and its commit, so it \
                     processed them again."
                ),
            ),
            (None, Some(write))
                if write.outcome != WriteOutcome::Acknowledged && !write.is_idempotent =>
            {
                return self.no_idempotence(write);
            }
            _ if has_rejoined && self.scenario_at(at_ms) == Scenario::SecondInstance => (
                Cause::NoCommitOnRevocation,
                format!(
                    "{service} had not committed them when a rebalance revoked their partitions, \
                     so they were read again."
                ),
            ),
            // A commit fails without a coordinator, and a client that restarts its consumer makes
            // none.
            _ if has_rejoined => (
                Cause::NoTransaction,
                format!(
                    "{service} lost its partitions between their outputs and its commit, so it \
                     processed them again."
                ),
            ),
            // The response was lost with its connection.
            (None, Some(write)) if has_ended && !write.is_idempotent => {
                return self.no_idempotence(write);
            }
            _ => (
                Cause::WrittenTwice,
                format!("{service} sent them again, without a restart or a rebalance."),
            ),
        };

        Explanation { cause, at_ms: interruption.map_or(at_ms, |(at_ms, _)| *at_ms), detail }
    }

    /// Counts a duplicate. One that follows an interruption is a finding only if the service has to
    /// process each record exactly once.
    fn add_duplicate(&mut self, scenario: Scenario, explanation: Explanation, key: Option<&str>) {
        *self.duplicates.entry(scenario).or_default() += 1;

        let is_after_kill = matches!(
            explanation.cause,
            Cause::NoTransaction | Cause::OffsetsOutsideTransaction | Cause::UnfencedZombie
        );
        if !is_after_kill || self.evidence.guarantee == Guarantee::ExactlyOnce {
            self.add(scenario, explanation, key, 1);
        }
    }

    /// Finds and explains the outputs that an input has beyond its expected ones.
    pub(super) fn find_duplicates(&mut self) {
        let Some(known) = &self.evidence.ledger.specification else { return };

        let records = self.evidence.ledger.records.iter().enumerate();
        for (index, record) in records.filter(|(_, it)| it.kind != InputKind::Malformed) {
            for topic in &known.checked {
                let (expected, repeated) = known.expected_and_repeated(record, topic);
                let outputs: Vec<&Output> = record.outputs_in(topic).collect();

                if record.kind == InputKind::Repeated && repeated > 0 {
                    let detail = format!(
                        "{} processes an input again that it has processed before.",
                        self.evidence.service
                    );
                    let explanation = Explanation {
                        cause: Cause::RepeatedInput,
                        at_ms: outputs[outputs.len() - 1].at_ms,
                        detail,
                    };
                    self.add_duplicate(record.scenario, explanation, Some(&record.key));
                    continue;
                }

                for number in outputs.len() - repeated..outputs.len() {
                    let earlier = number.saturating_sub(expected)..number;
                    let (explanation, at_ms) = self.explain_output(index, topic, &outputs, earlier);
                    self.add_duplicate(self.scenario_at(at_ms), explanation, Some(&record.key));
                }
            }
        }
    }

    /// Explains the output after `earlier`, which repeats one of those. Also returns when it was
    /// written.
    fn explain_output(
        &self,
        index: usize,
        topic: &str,
        outputs: &[&Output],
        earlier: Range<usize>,
    ) -> (Explanation, u64) {
        // The broker drops the retry of an idempotent producer.
        let mut sequences = BTreeSet::new();
        let mut writes = Vec::new();
        for (write, sequence) in self.attempts(index, topic) {
            if !may_be_stored(write) {
                continue;
            }
            if let Some(sequence) = sequence
                && !sequences.insert(sequence)
            {
                continue;
            }
            writes.push(write);
        }

        // Without a write for each output, only the times at which the check read them are known.
        let Some(lost_count) = writes.len().checked_sub(outputs.len()) else {
            let at_ms = outputs[earlier.end].at_ms;
            return (self.explain_duplicate(None, outputs[earlier.start].at_ms, at_ms), at_ms);
        };

        let writes = &writes[lost_count..];
        let unanswered =
            writes[earlier.clone()].iter().rfind(|it| it.outcome != WriteOutcome::Acknowledged);
        let first = *unanswered.unwrap_or(&writes[earlier.start]);
        let at_ms = writes[earlier.end].at_ms;
        (self.explain_duplicate(Some(first), first.at_ms, at_ms), at_ms)
    }

    /// Finds outputs whose retry was overtaken by a later record of the same input partition.
    pub(super) fn find_reordered(&mut self) {
        let evidence = self.evidence;
        for topic in &evidence.traffic.output_topics {
            for &index in evidence.attempts.keys() {
                if let Some(explanation) = self.explain_reordering(index, topic) {
                    let record = &evidence.ledger.records[index];
                    self.add(record.scenario, explanation, Some(&record.key), 1);
                }
            }
        }
    }

    /// Why the output of the input at `index` is behind that of a later input in `topic`; `None`
    /// unless a retry has put it there.
    fn explain_reordering(&self, index: usize, topic: &str) -> Option<Explanation> {
        let evidence = self.evidence;
        let records = &evidence.ledger.records;
        let position = |record: &InputRecord| record.outputs_in(topic).next()?.position;
        let first_write = |index: usize| self.attempts(index, topic).next().map(|(write, _)| write);

        let record = &records[index];
        let first = first_write(index)?;
        let (last, _) = self.attempts(index, topic).last()?;
        let (partition, offset) = position(record)?;
        let WriteOutcome::Failed(error) = first.outcome else { return None };

        // Input commands run at the same time, and so have no order.
        let has_order = matches!(record.delivery, Delivery::Written(_));
        if first.is_idempotent || !has_order {
            return None;
        }

        let is_same_process = !evidence
            .interruptions
            .iter()
            .any(|(at_ms, _)| (first.at_ms..=last.at_ms).contains(at_ms));
        let has_overtaken = |later: usize| {
            records[later].source == record.source
                && position(&records[later]).is_some_and(|(later_partition, later_offset)| {
                    later_partition == partition && later_offset < offset
                })
                && first_write(later).is_some_and(|write| write.index >= first.index)
        };
        if !is_same_process || !(index + 1..records.len()).any(has_overtaken) {
            return None;
        }

        let detail = format!(
            "Their Produce failed with {error}. The producer of {} is not idempotent, so later \
             records overtook its retry.",
            evidence.service
        );
        Some(Explanation { cause: Cause::Reordered, at_ms: first.at_ms, detail })
    }

    /// Finds the records of aborted transactions that have an output.
    pub(super) fn find_aborted_inputs(&mut self) {
        for record in
            self.evidence.ledger.records.iter().filter(|record| record.kind == InputKind::Aborted)
        {
            if let Some(output) =
                record.outputs.iter().find(|output| self.evidence.is_checked(&output.topic))
            {
                let detail = format!(
                    "{} reads records whether their transaction commits or not.",
                    self.evidence.service
                );
                let explanation =
                    Explanation { cause: Cause::ReadUncommitted, at_ms: output.at_ms, detail };
                self.add(record.scenario, explanation, Some(&record.key), 1);
            }
        }
    }

    /// For a service that only produces: its requests show the retry of a write whose response was
    /// lost.
    pub(super) fn find_producer_duplicates(&mut self) {
        let identity = |record: Record| (record.timestamp, record.key, record.value);
        let is_lost_response = |write: &&WriteAttempt| {
            write.outcome == WriteOutcome::Unanswered
                && !write.is_idempotent
                && self.scenario_at(write.at_ms) == Scenario::LostResponse
        };
        let Some(lost) = self.evidence.traffic.output_writes().find(is_lost_response) else {
            return;
        };

        let retries = self
            .evidence
            .traffic
            .output_writes()
            .filter(|it| it.at_ms >= lost.at_ms && it.outcome == WriteOutcome::Acknowledged);
        let retries =
            retries.filter(|write| self.scenario_at(write.at_ms) == Scenario::LostResponse);
        let stored: BTreeSet<_> = retries.flat_map(WriteAttempt::decode).map(identity).collect();

        for _ in lost.decode().into_iter().map(identity).filter(|record| stored.contains(record)) {
            self.add_duplicate(Scenario::LostResponse, self.no_idempotence(lost), None);
        }
    }
}
