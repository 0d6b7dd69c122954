//! Keeps the verdicts on one console. The files beside it compare each part of what it shows with
//! the truth.
//!
//! Invariants: a console has one tolerance for its findings and one for its values, whatever their
//! kind. Values are compared, never texts.

use super::conditions::is_silent;
use super::console::ConsoleOutput;
use super::history::{Period, RunHistory};
use super::truth::{PartitionTruth, Truth};
use super::{COMPLETE, VALUES_TRUE};
use crate::world::World;
use kafkarium_observer::rules::InvariantViolation;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::PartitionName;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{Debug, Display};
use std::sync::Arc;

/// What a console can observe, and how late. Times are in milliseconds.
#[derive(Debug, Clone, Copy)]
pub(super) struct Tolerances {
    pub(super) is_hosted: bool,
    /// A finding has to have been true within this time, and what is true for this long has to be
    /// shown.
    pub(super) finding_ms: u64,
    /// A value has to have been true within this time.
    pub(super) value_ms: u64,
    /// The time between two views.
    pub(super) view_interval_ms: u64,
}

/// All false or missing statements of one kind.
#[derive(Debug)]
pub(super) struct Mistake {
    rule: &'static str,
    pub(super) kind: &'static str,
    count: u64,
    first_at_ms: u64,
    first: String,
}

/// The verdicts on a console so far.
#[derive(Debug, Default)]
pub(super) struct Verdicts {
    /// How many statements of each kind were judged.
    pub(super) counts: BTreeMap<&'static str, u64>,
    /// In the order in which they were found.
    pub(super) mistakes: Vec<Mistake>,
    /// How long the console has left out a subject that was on its screen, by kind and subject, in
    /// milliseconds.
    omitted_ms: BTreeMap<(&'static str, String), u64>,
    /// The ids of the events whose time is judged.
    pub(super) judged_events: BTreeSet<u64>,
    /// The groups that had a coordinator and an offset at the time of a view.
    pub(super) observable_groups: BTreeSet<Arc<str>>,
}

impl Verdicts {
    /// Counts a statement, and keeps it if it is the first false one of its kind.
    pub(super) fn record(
        &mut self,
        rule: &'static str,
        kind: &'static str,
        at_ms: u64,
        false_statement: Option<impl FnOnce() -> String>,
    ) {
        *self.counts.entry(kind).or_default() += 1;
        let Some(describe) = false_statement else { return };
        match self.mistakes.iter_mut().find(|known| known.kind == kind) {
            Some(known) => known.count += 1,
            None => self.mistakes.push(Mistake {
                rule,
                kind,
                count: 1,
                first_at_ms: at_ms,
                first: describe(),
            }),
        }
    }

    /// The rule that was broken first, with a line for each kind of mistake.
    pub(super) fn violation(&self) -> Option<InvariantViolation> {
        let line = |Mistake { kind, count, first_at_ms, first, .. }: &Mistake| {
            format!("{kind} ({count} in all), at {first_at_ms} ms: {first}")
        };
        let what = self.mistakes.iter().map(line).collect::<Vec<_>>().join("\n");
        self.mistakes.first().map(|first| InvariantViolation::new(first.rule, what))
    }
}

/// An attached console reads the metadata and asks each broker with separate requests, and each
/// response has the tolerance. So it can combine a partition of one moment with the state of a
/// broker at another. For a hosted console, the sets are empty.
#[derive(Debug, Clone)]
pub(super) struct BrokerEvidence {
    answered: BTreeSet<BrokerId>,
    unanswered: BTreeSet<BrokerId>,
    silent: BTreeSet<BrokerId>,
    /// Those that the console may count as alive only because the metadata lists them.
    listed: BTreeSet<BrokerId>,
}

impl BrokerEvidence {
    /// What the console may know of each broker now.
    pub(super) fn new(history: &RunHistory, tolerances: Tolerances) -> BrokerEvidence {
        let lately = history.last(tolerances.finding_ms);
        let ever = |holds: &dyn Fn(&Truth, BrokerId) -> bool| -> BTreeSet<BrokerId> {
            if tolerances.is_hosted {
                return BTreeSet::new();
            }
            history.now().brokers().filter(|id| lately.any(|truth| holds(truth, *id))).collect()
        };

        // The metadata counts while a broker answers, until the controller is known to be missing.
        // That takes a timeout of its own, which begins again when the first broker returns.
        let answered = ever(&|truth, id| truth.is_observable(id));
        let may_trust_metadata = !answered.is_empty()
            && history.last(2 * tolerances.finding_ms).any(|truth| {
                truth.reaches_controller() || !truth.brokers().any(|id| truth.is_observable(id))
            });

        BrokerEvidence {
            listed: ever(&|truth, id| {
                may_trust_metadata && truth.fencing(id).any(|fenced| !fenced)
            }),
            answered,
            unanswered: ever(&|truth, id| !truth.is_observable(id)),
            silent: ever(&is_silent),
        }
    }

    /// Whether the console may count a broker as alive, by its responses or by the metadata.
    pub(super) fn may_answer(&self, truth: &Truth, id: BrokerId) -> bool {
        truth.is_observable(id) || self.answered.contains(&id) || self.may_be_listed(id)
    }

    pub(super) fn may_be_listed(&self, id: BrokerId) -> bool {
        self.listed.contains(&id)
    }

    /// Whether a partition has no leader that answers, and none that the metadata vouches for.
    pub(super) fn must_lack_leader(&self, partition: PartitionTruth<'_>) -> bool {
        partition.observable_leader().is_none()
            && partition.leader.is_none_or(|leader| !self.may_be_listed(leader))
    }

    pub(super) fn may_not_answer(&self, truth: &Truth, id: BrokerId) -> bool {
        !truth.is_observable(id) || self.unanswered.contains(&id)
    }

    /// Whether an attached console may have no response of the broker, or no address.
    pub(super) fn may_be_silent(&self, id: BrokerId) -> bool {
        self.silent.contains(&id)
    }

    /// Whether a partition may have no leader that answers.
    pub(super) fn may_lack_leader(&self, partition: PartitionTruth<'_>) -> bool {
        partition.leader.is_none_or(|leader| self.may_not_answer(partition.truth, leader))
    }
}

/// Judges one output of a console.
pub(super) struct Judge<'a> {
    pub(super) world: &'a World,
    pub(super) history: &'a RunHistory,
    pub(super) tolerances: Tolerances,
    pub(super) verdicts: &'a mut Verdicts,
    pub(super) brokers: BrokerEvidence,
}

impl<'a> Judge<'a> {
    pub(super) fn judge(&mut self, output: &ConsoleOutput) {
        self.judge_findings(&output.findings);
        self.judge_findings(&output.status_findings);
        self.require_findings(&output.findings);

        // Such a console says that every value is old, which is only true while it reaches no
        // broker.
        if let Some(errors) =
            output.view.host.attached.as_ref().map(|attached| &attached.connection_errors)
            && !errors.is_empty()
        {
            self.check("mark of old values", "the console", errors, self.had_no_broker());
            return;
        }

        self.judge_nodes(&output.view);
        self.judge_partitions(output);
        self.judge_scene(output);
        self.judge_groups(output);
        self.judge_times(&output.view);
    }

    pub(super) fn now(&self) -> &'a Truth {
        self.history.now()
    }

    /// The period in which a finding has to have been true.
    pub(super) fn lately(&self) -> Period<'a> {
        self.history.last(self.tolerances.finding_ms)
    }

    /// The period in which a value has to have been true.
    pub(super) fn just_now(&self) -> Period<'a> {
        self.history.last(self.tolerances.value_ms)
    }

    /// The period in which a value that is marked as old has to have been true.
    pub(super) fn ever(&self) -> Period<'a> {
        self.history.period(0, u64::MAX)
    }

    /// Records the verdict on a value.
    pub(super) fn check(
        &mut self,
        kind: &'static str,
        subject: impl Display,
        shown: impl Debug,
        is_true: bool,
    ) {
        let describe = || format!("{subject} shows {shown:?}");
        self.verdicts.record(
            VALUES_TRUE,
            kind,
            self.history.now().at_ms,
            (!is_true).then_some(describe),
        );
    }

    /// Requires that the console shows something once it has been true for the tolerance.
    pub(super) fn require(
        &mut self,
        kind: &'static str,
        subject: impl Display,
        is_shown: bool,
        holds: impl Fn(&Truth) -> bool,
    ) {
        if is_shown || !holds(self.now()) {
            let is_other =
                |(known, of): &(&str, String)| *known != kind || *of != subject.to_string();
            self.verdicts.omitted_ms.retain(|key, _| is_other(key));
            return;
        }

        let omitted_ms = self.verdicts.omitted_ms.entry((kind, subject.to_string())).or_default();
        *omitted_ms += self.tolerances.view_interval_ms;
        if *omitted_ms > self.tolerances.finding_ms && self.lately().all(holds) {
            self.verdicts.record(
                COMPLETE,
                kind,
                self.history.now().at_ms,
                Some(|| subject.to_string()),
            );
        }
    }
}

/// Whether a count of the chosen partitions was true in a period.
pub(super) fn is_true_count(
    period: Period<'_>,
    shown: u32,
    is_chosen: impl Fn(&PartitionName) -> bool,
    may_count: impl Fn(PartitionTruth<'_>) -> bool,
    must_count: impl Fn(PartitionTruth<'_>) -> bool,
) -> bool {
    let shown = shown as usize;
    let mut ever = BTreeSet::new();
    let mut has_lower = false;

    // A console combines what it has heard from each broker, so the partitions need not have
    // counted at the same moment.
    for truth in period.samples() {
        let names: Vec<PartitionName> =
            truth.partition_names().into_iter().filter(&is_chosen).collect();
        has_lower = has_lower
            || names.iter().filter(|name| truth.must_be(name, &must_count)).count() <= shown;
        ever.extend(names.into_iter().filter(|name| truth.may_be(name, &may_count)));
        if has_lower && ever.len() >= shown {
            return true;
        }
    }
    false
}
