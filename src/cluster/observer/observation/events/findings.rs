//! The events for findings that begin or end.
//!
//! Invariants: a finding that another event tells, such as a dead broker, has none. One that
//! returns within [`REPEAT_WINDOW_MS`] continues its series, which has a single line. While the
//! findings are incomplete, none ends.
//!
//! Not here: the findings themselves (`view/assessment`).

use super::super::Observer;
use super::event_ring::{Derivation, DerivedFrom, FindingSeries, NewClusterEvent};
use kafkarium_base::format::format_duration_compact;
use kafkarium_view::assessment::{Finding, Problem};
use kafkarium_view::{
    BrokerState, ClusterProblemDiagnosis, DiagnosisCause as Cause, ExplanationSubject,
    TimelineEventKind,
};
use std::collections::BTreeMap;
use std::sync::Arc;

/// How often the findings are compared, in milliseconds.
const INTERVAL_MS: u64 = 1_000;
/// After a longer time without a look at the cluster, only bounds of an event's time are known. In
/// milliseconds.
const GAP_MS: u64 = 3_000;
/// A finding has ended once it has been absent for this long, in milliseconds.
const ABSENCE_MS: u64 = 2_000;
/// A finding that returns within this time comes and goes, in milliseconds.
const REPEAT_WINDOW_MS: u64 = 120_000;
/// The errors that an outage has given to clients are listed for this long after it, in
/// milliseconds.
const OUTAGE_ERRORS_MS: u64 = 15_000;
/// The most findings that last and have an event.
const ONGOING_MAX: usize = 64;

/// What the observer remembers between two looks for derived events. A recording needs none of it.
#[derive(Debug, Clone, Default)]
pub(crate) struct DerivedEventState {
    /// When the findings were last compared, in milliseconds.
    compared_ms: Option<u64>,
    /// A broker has served clients, so the metadata was current.
    has_started: bool,
    /// Since when each finding with an ongoing event is absent, in milliseconds.
    absent_since_ms: BTreeMap<Arc<str>, u64>,
}

impl DerivedEventState {
    pub(super) fn has_started(&self) -> bool {
        self.has_started
    }

    /// The time of the last look at the cluster, if that is long ago.
    pub(super) fn unobserved_since_ms(&self, now_ms: u64) -> Option<u64> {
        self.compared_ms.filter(|compared_ms| compared_ms + GAP_MS < now_ms)
    }
}

/// Identifies the problem of a finding over time. `None` for the problems that other events tell,
/// and for missing evidence.
pub(in crate::observation) fn finding_key(finding: &Finding) -> Option<Arc<str>> {
    let key = match &finding.problem {
        Problem::GroupLag(lagging) => group_key(&lagging.group),
        Problem::GroupStuck(stuck) => group_key(&stuck.name),
        Problem::CommitBeyondLogEnd(commit) => format!("{} {}", finding.kind(), commit.group),
        Problem::Diagnosed(diagnosis) => return diagnosis_key(diagnosis),
        Problem::ControllerCannotCommit(_)
        | Problem::StaleLeader(_)
        | Problem::UnreadableRecords(_)
        | Problem::Reassigning { .. }
        | Problem::OpenTransaction(_) => finding.kind().to_owned(),

        Problem::Connecting
        | Problem::NoResponse
        | Problem::NoBroker { .. }
        | Problem::RuleBroken(_)
        | Problem::RecordsLost(_)
        | Problem::DiskLoss(_)
        | Problem::UncleanElection(_)
        | Problem::NoController { .. }
        | Problem::NodeDown { .. }
        | Problem::BrokerSilent(_)
        | Problem::NotServing { .. }
        | Problem::NoLeader { .. }
        | Problem::CatchingUp(_)
        | Problem::Stalled { .. }
        | Problem::UnderReplicated { .. }
        | Problem::NoCoordinator(_)
        | Problem::Throttled(_)
        | Problem::Bottleneck { .. }
        | Problem::NoSpareVoter(_)
        | Problem::CommitIntervalUnknown { .. }
        | Problem::NotObserved(_) => return None,
    };
    Some(key.into())
}

/// A group that falls behind and then gets stuck has one problem.
fn group_key(name: &str) -> String {
    format!("group {name}")
}

fn diagnosis_key(diagnosis: &ClusterProblemDiagnosis) -> Option<Arc<str>> {
    match diagnosis.cause {
        Cause::Paused | Cause::LoginFailed | Cause::AccessDenied | Cause::UnsupportedVersion => {
            None
        }
        cause => Some(cause.label().into()),
    }
}

/// Whether a finding is about a disk or a link, whose injected faults have events of their own.
fn is_of_device(finding: &Finding) -> bool {
    let Problem::Diagnosed(diagnosis) = &finding.problem else { return false };
    diagnosis.cause.is_of_replication()
        || matches!(
            diagnosis.cause,
            Cause::DiskFull | Cause::DiskFailed | Cause::ClientLinkDown | Cause::SlowClientLink
        )
}

impl Observer {
    /// Adds the events for the findings that have begun or ended, if that is due.
    pub(in crate::observation) fn record_finding_changes(&mut self) {
        let now_ms = self.timeline.now_ms();
        let state = &mut self.timeline.derived;
        state.has_started |= self.brokers.iter().any(|node| node.state == BrokerState::Running);
        if !state.has_started || state.compared_ms.is_some_and(|at_ms| now_ms < at_ms + INTERVAL_MS)
        {
            return;
        }
        let since_ms = state.unobserved_since_ms(now_ms);
        state.compared_ms = Some(now_ms);

        let findings = self.findings();
        if findings
            .iter()
            .any(|one| matches!(one.problem, Problem::NoResponse | Problem::Connecting))
        {
            return;
        }

        let mut present = BTreeMap::new();
        for finding in &findings {
            if let Some(key) = finding_key(finding) {
                present.entry(key).or_insert(finding);
            }
        }
        self.end_absent_findings(&present, since_ms);

        for (key, finding) in present {
            let ongoing = Vec::from_iter(self.timeline.events().ongoing_findings());
            let is_known = ongoing.iter().any(|(_, series)| series.key == key);
            if !is_known && ongoing.len() < ONGOING_MAX && !self.has_other_event(finding, &findings)
            {
                self.begin_finding(key, finding, since_ms);
            }
        }
    }

    /// Whether the events of a fault, of a failover or of an outage tell a finding this time.
    fn has_other_event(&self, finding: &Finding, findings: &[Finding]) -> bool {
        match (&finding.problem, finding.any_diagnosis().map(|diagnosis| diagnosis.cause)) {
            // An attached cluster has no events for outages.
            (_, Some(Cause::NotEnoughReplicas)) => !self.host.is_attached(),
            (_, Some(Cause::NoLeader)) => true,
            (_, Some(Cause::RequestsFail)) => {
                let now_ms = self.timeline.now_ms();
                let last = self.outages.past().last();
                self.outages.is_any_open()
                    || last.is_some_and(|line| now_ms < line.until_ms + OUTAGE_ERRORS_MS)
            }
            (Problem::UnreadableRecords(_), _) => {
                findings.iter().any(|other| matches!(other.problem, Problem::NodeDown { .. }))
            }
            _ if is_of_device(finding) => {
                self.faults.active().iter().any(|fault| fault.process.is_none())
            }
            _ => false,
        }
    }

    fn begin_finding(&mut self, key: Arc<str>, finding: &Finding, since_ms: Option<u64>) {
        let at_ms = self.timeline.now_ms();
        let events = self.timeline.events_mut();
        let cause = finding.any_diagnosis().map(|diagnosis| diagnosis.cause.label().to_owned());
        let series = match events.last_of_finding(&key, at_ms.saturating_sub(REPEAT_WINDOW_MS)) {
            Some(last) if last.cause == cause => {
                FindingSeries { times: last.times + 1, ..last.clone() }
            }
            _ => FindingSeries { key, cause, first_ms: at_ms, times: 1 },
        };

        let text = finding.sentences().swap_remove(0).trim_end_matches('.').to_owned();
        let (topic, group) = match finding.subject() {
            ExplanationSubject::Partition(name) => (Some(name.topic.to_string()), None),
            ExplanationSubject::Group(name) => (None, Some(name.to_string())),
            _ => (None, None),
        };
        let new = NewClusterEvent {
            is_ongoing: true,
            ..NewClusterEvent::of_observer(events, at_ms, TimelineEventKind::ProblemBegan, text)
        };
        let from = DerivedFrom::Finding(series);
        events.add_derived(&new, Derivation { from, since_ms, topic, group });
    }

    /// Ends the events of the findings that are not `present`. Those are dated back to when they
    /// were first missed.
    fn end_absent_findings(
        &mut self,
        present: &BTreeMap<Arc<str>, &Finding>,
        since_ms: Option<u64>,
    ) {
        let now_ms = self.timeline.now_ms();
        if self.timeline.events().ongoing_findings().next().is_none() {
            return;
        }

        // The findings have only the worst groups.
        let groups = self.coordinators.groups();
        let mut lagging = groups.lagging_group_names(ONGOING_MAX, false, now_ms);
        lagging.retain(|name| !groups.is_idle(name, now_ms));
        let lags = |key: &str| lagging.iter().any(|name| group_key(name) == key);

        let ongoing = self.timeline.events().ongoing_findings();
        let absent = Vec::from_iter(
            ongoing
                .filter(|(_, series)| !present.contains_key(&series.key) && !lags(&series.key))
                .map(|(start, series)| (start.clone(), series.clone())),
        );

        let earlier = std::mem::take(&mut self.timeline.derived.absent_since_ms);
        for (start, series) in absent {
            let at_ms = earlier.get(&series.key).copied().unwrap_or(now_ms);
            if since_ms.is_none() && now_ms < at_ms + ABSENCE_MS {
                self.timeline.derived.absent_since_ms.insert(series.key, at_ms);
                continue;
            }

            let since_ms = since_ms.filter(|since_ms| *since_ms < at_ms);
            let bound = if since_ms.or(start.since_ms).is_some() { "within" } else { "after" };
            let duration = format_duration_compact(at_ms - start.since_ms.unwrap_or(start.at_ms));
            let text = format!("ended {bound} {duration}: {}", start.own_text());
            let events = self.timeline.events_mut();
            let new = NewClusterEvent {
                cause: Some(start.event),
                ..NewClusterEvent::of_observer(events, at_ms, TimelineEventKind::ProblemEnded, text)
            };

            events.end_by_id(start.id, at_ms);
            let from = DerivedFrom::Finding(series);
            let derivation = Derivation { from, since_ms, topic: start.topic, group: start.group };
            events.add_derived(&new, derivation);
        }
    }
}
