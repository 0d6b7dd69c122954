//! The headline: the first finding of the assessment in a sentence, and the number of further
//! problems. It is a pure function of the view.
//!
//! Invariants: each headline has three versions, of at most 55, 95 and 135 columns with names of
//! usual length, and the longest that fits is shown. It decides nothing about health: its colour is
//! the level of a finding, and only this file sets it. A screen may prefer its own subject, but
//! never to a worse finding.
//!
//! Not here: the chain of causes, which `w` requests from the host.

mod attached;
mod diagnosis;
mod losses;
mod nodes;
mod partitions;
mod racks;
pub mod sentence;
#[cfg(test)]
pub(crate) mod tests;

use super::numbers::pluralize;
use super::screen::Screen;
use super::screens::cluster::headline as cluster;
use super::screens::groups::headline as groups;
use super::screens::quorum::headline as quorum;
use super::screens::wire::headline as wire;
use kafkarium_view::assessment::{
    Finding, FindingGroup, FindingLevel, Problem, assess, describe_root_cause, group_findings,
    root_cause, without_internal_partitions,
};
use kafkarium_view::{
    AttachedClusterDataKind, ClusterView, DiagnosisCause, ExplanationSubject, StuckReason,
};
use sentence::{
    HeadlineSeverity, HeadlineSpan, HeadlineTextTone, StatusHeadline, error_span, fit_sentences,
    key_hint_span, new_headline, plain_span, strong_span,
};

/// A finding in the headline, with what its words may use.
#[derive(Clone, Copy)]
struct ShownFinding<'a> {
    view: &'a ClusterView,
    finding: &'a Finding,
    /// The group that it is in.
    group: &'a FindingGroup<'a>,
    all: &'a [Finding],
}

impl<'a> ShownFinding<'a> {
    fn root_cause(self) -> Option<ShownFinding<'a>> {
        Some(ShownFinding { finding: root_cause(self.finding, self.all)?, ..self })
    }

    fn root_cause_span(self) -> Option<HeadlineSpan> {
        Some(plain_span(describe_root_cause(self.root_cause()?.finding, self.all)))
    }
}

/// The headline of the cluster.
pub fn cluster_headline(view: &ClusterView) -> StatusHeadline {
    if let Some(incident) = view.lesson.as_ref().filter(|lesson| lesson.conceals_cause()) {
        let sentence = vec![
            strong_span(format!("{}.", incident.lesson.title)),
            key_hint_span(" 9 returns to it."),
        ];
        let headline = new_headline("INCIDENT", [sentence.clone(), sentence.clone(), sentence]);
        return StatusHeadline { level: HeadlineSeverity::Bad, ..headline };
    }

    // Users pause real brokers to look at a problem, so a pause is added to the headline instead of
    // replacing it.
    let (pauses, findings): (Vec<Finding>, Vec<Finding>) =
        assess(view).into_iter().partition(is_pause);
    let mut headline = select_headline(view, &findings);
    if let Some(pause) = pauses.first() {
        headline =
            StatusHeadline { level: severity_of(pause), ..diagnosis::with_pause(headline, pause) };
    }

    if view.host.attached.is_some() || view.host.is_locked_by_lesson() {
        // The keys that heal a fault work only on a cluster that is the user's own to change.
        for sentence in &mut headline.variants {
            sentence.retain(|(tone, _)| *tone != HeadlineTextTone::Keys);
        }
    }
    headline
}

/// The level and the summary of every problem, the worst first; none if the headline has them all
/// and no rack is down.
pub(crate) fn list_problems(view: &ClusterView) -> Vec<(FindingLevel, String)> {
    if cluster_headline(view).more_count == 0 && view.down_racks().is_empty() {
        return Vec::new();
    }
    problems(&without_internal_partitions(assess(view)))
        .iter()
        .map(|group| (group.first().level(), racks::summary_with_racks(view, group)))
        .collect()
}

/// The groups of findings, without those that only lack evidence.
fn problems(findings: &[Finding]) -> Vec<FindingGroup<'_>> {
    let mut groups = group_findings(findings);
    groups.retain(|group| group.first().level() != FindingLevel::Unknown);
    groups
}

fn is_pause(finding: &Finding) -> bool {
    finding.any_diagnosis().is_some_and(|one| one.cause == DiagnosisCause::Paused)
}

fn select_headline(view: &ClusterView, findings: &[Finding]) -> StatusHeadline {
    let problems = problems(findings);
    let worst = problems.first().map(FindingGroup::first);

    match choose_subject(view, findings, worst) {
        Some(Subject::Activity(headline)) => {
            let level = worst.map_or(HeadlineSeverity::InProgress, severity_of);
            StatusHeadline { level, more_count: problems.len(), ..headline }
        }
        Some(Subject::Finding(finding)) => {
            let group =
                problems.iter().find(|group| group.contains(finding)).unwrap_or(&problems[0]);
            let shown = ShownFinding { view, finding, group, all: findings };
            let headline = racks::with_down_racks(finding_headline(shown), shown);
            StatusHeadline { more_count: problems.len() - 1, ..headline }
        }
        None => calm_headline(view, findings),
    }
}

/// What a headline is about.
enum Subject<'a> {
    Finding(&'a Finding),
    /// Something that a screen shows and that is no problem: a step of the simulation, a rebalance,
    /// or an election that is over.
    Activity(StatusHeadline),
}

/// The subject of the screen, unless the `worst` finding is worse.
fn choose_subject<'a>(
    view: &ClusterView,
    findings: &'a [Finding],
    worst: Option<&'a Finding>,
) -> Option<Subject<'a>> {
    if worst.is_some_and(|worst| {
        matches!(worst.problem, Problem::NoResponse | Problem::NoBroker { .. })
    }) {
        return worst.map(Subject::Finding);
    }
    // Users step through the messages of a failure too, and need to read which one is next.
    if let Some(step) = wire::paused_headline(view) {
        return Some(Subject::Activity(step.with_explanation_subject(ExplanationSubject::Clock)));
    }

    let has_alarm = worst.is_some_and(|worst| worst.level() == FindingLevel::Alarm);
    let may_lead = |finding: &&Finding| !has_alarm || finding.level() == FindingLevel::Alarm;
    let preferred = |is_of_screen: &dyn Fn(&Finding) -> bool| {
        findings.iter().filter(may_lead).find(|finding| is_of_screen(finding)).map(Subject::Finding)
    };

    let selected_group = view.groups.as_ref().and_then(|groups| groups.detail.as_ref());
    let selected_group = selected_group.map(|group| ExplanationSubject::Group(group.name.clone()));
    let is_broker_down = worst.is_some_and(|worst| {
        matches!(worst.problem, Problem::NodeDown { .. } | Problem::BrokerSilent(_))
    });
    if !is_broker_down
        && let Some(subject) = preferred(&|finding| Some(finding.subject()) == selected_group)
    {
        return Some(subject);
    }

    if !has_alarm
        && let Some(activity) =
            groups::rebalance_headline(view).or_else(|| quorum::new_controller_headline(view))
    {
        return Some(Subject::Activity(activity));
    }

    let is_of_screen = |finding: &Finding| match finding.problem {
        Problem::Bottleneck { .. } | Problem::Throttled(_) => {
            view.pipelines_for_findings().is_some()
        }
        Problem::NoSpareVoter(_) => view.quorum.is_some(),
        _ => false,
    };
    preferred(&is_of_screen).or(worst.map(Subject::Finding))
}

/// No problem is known. The `findings` are those of missing evidence.
fn calm_headline(view: &ClusterView, findings: &[Finding]) -> StatusHeadline {
    // In reverse order: the view of a lesson also has messages, and their headline comes last.
    let of_screen =
        || Screen::ALL.iter().copied().rev().find_map(|screen| (screen.spec().headline)(view));
    let unknown = || {
        let finding = findings.first()?;
        let group = FindingGroup { findings: vec![finding] };
        Some(finding_headline(ShownFinding { view, finding, group: &group, all: findings }))
    };

    let is_connecting = findings.iter().any(|finding| finding.problem == Problem::Connecting);
    let known = if is_connecting { None } else { empty_cluster_headline(view).or_else(of_screen) };
    let headline = known.or_else(unknown).unwrap_or_else(|| cluster::healthy_headline(view));
    StatusHeadline {
        level: findings.first().map_or(HeadlineSeverity::Good, severity_of),
        ..headline
    }
}

/// The colour of a finding.
fn severity_of(finding: &Finding) -> HeadlineSeverity {
    match (finding.level(), &finding.problem) {
        // The cluster ends these itself within moments.
        (_, Problem::NoController { election: Some(election), .. })
            if election.reachable >= election.needed =>
        {
            HeadlineSeverity::InProgress
        }
        (_, Problem::NoBroker { starting: 1.., .. })
            if nodes::missing_majority(finding).is_none() =>
        {
            HeadlineSeverity::InProgress
        }
        (FindingLevel::Alarm, _) => HeadlineSeverity::Bad,
        (FindingLevel::Notice, _) => HeadlineSeverity::Notice,
        (FindingLevel::Unknown, _) => HeadlineSeverity::Unknown,
    }
}

/// Words a finding, and gives the headline its colour and its subject.
fn finding_headline(shown: ShownFinding<'_>) -> StatusHeadline {
    let ShownFinding { view, finding, .. } = shown;
    let headline = match &finding.problem {
        Problem::Connecting => sentences_headline("CONNECTING", shown),
        Problem::BrokerSilent(silent) => attached::silent_broker_headline(*silent),
        Problem::NoResponse => attached::unreachable_headline(view),
        Problem::NoBroker { starting: 0, .. } => nodes::all_down_headline(view),
        Problem::NoBroker { starting, last } => nodes::starting_headline(shown, *starting, *last),
        Problem::NoController { .. } if !finding.is_certain => {
            sentences_headline("NO CONTROLLER", shown)
        }
        Problem::NoController { since_ms, election } => {
            quorum::problem_headline(view, *since_ms, election.as_ref())
        }
        Problem::ControllerCannotCommit(_) => sentences_headline("CANNOT COMMIT", shown),
        Problem::NoSpareVoter(_) => sentences_headline("NO SPARE VOTER", shown),
        Problem::NodeDown { .. } => nodes::node_down_headline(shown),
        Problem::NotServing { is_fenced: true, .. } => sentences_headline("FENCED", shown),
        Problem::NotServing { .. } if !finding.is_certain => {
            sentences_headline("CONNECTING", shown)
        }
        Problem::NotServing { .. } => sentences_headline("STARTING", shown),
        Problem::CatchingUp(one) => nodes::catch_up_headline(one, finding.is_certain),

        Problem::RuleBroken(broken) => losses::invariant_violation_headline(view, broken),
        Problem::RecordsLost(lost) => losses::records_lost_headline(lost),
        Problem::DiskLoss(loss) if loss.is_permanent => losses::permanent_loss_headline(loss),
        Problem::DiskLoss(loss) => losses::repairable_loss_headline(loss),
        Problem::UncleanElection(election) if election.lost_offsets > 0 => {
            sentences_headline("RECORDS LOST", shown)
        }
        Problem::UncleanElection(_) => sentences_headline("UNCLEAN", shown),

        Problem::NoLeader { .. } => partitions::leaderless_headline(shown),
        Problem::StaleLeader(_) => sentences_headline("ZOMBIE LEADER", shown),
        Problem::Stalled { partition, count } => {
            partitions::stalled_headline(shown, partition, count.shortened())
        }
        Problem::UnreadableRecords(_) => sentences_headline("NOT READABLE", shown),
        Problem::UnderReplicated { .. } => partitions::under_replicated_headline(shown),
        Problem::Reassigning { blocked: Some(_), .. } => sentences_headline("REASSIGNING", shown),
        Problem::Reassigning { .. } => partitions::reassignment_headline(view),

        Problem::Diagnosed(one) => diagnosis::diagnosis_headline(shown, one),
        Problem::GroupLag(lagging) => diagnosis::group_lag_headline(lagging),
        Problem::GroupStuck(stuck) => match stuck.reason {
            StuckReason::NoCommit => diagnosis::stuck_group_headline(stuck),
            StuckReason::NeverCommitted => sentences_headline("COMMITS NOTHING", shown),
            StuckReason::Unassigned => sentences_headline("UNASSIGNED", shown),
            StuckReason::StartsOver { .. } => sentences_headline("STARTS OVER", shown),
        },
        Problem::NoCoordinator(_) => sentences_headline("NO COORDINATOR", shown),
        Problem::CommitBeyondLogEnd(_) => sentences_headline("OFFSET AHEAD", shown),
        Problem::OpenTransaction(_) => sentences_headline("OPEN TRANSACTION", shown),
        Problem::Bottleneck { .. } => sentences_headline("SLOW", shown),
        Problem::Throttled(_) => sentences_headline("QUOTA", shown),

        Problem::NotObserved(AttachedClusterDataKind::Quorum) => {
            attached::unknown_quorum_headline(view)
        }
        Problem::NotObserved(AttachedClusterDataKind::Replicas) => {
            attached::unknown_replicas_headline(view)
        }
        Problem::NotObserved(_) | Problem::CommitIntervalUnknown { .. } => {
            sentences_headline("UNKNOWN", shown)
        }
    };

    // A headline that words the root cause has that as its subject.
    let subject = match headline.subject {
        ExplanationSubject::Headline => finding.subject(),
        ref root => root.clone(),
    };
    StatusHeadline { level: severity_of(finding), subject, ..headline }
}

/// A headline from the sentences of a finding: its symptom, its root cause, its reasons and its
/// remedy, as far as they fit.
fn sentences_headline(chip: &str, shown: ShownFinding<'_>) -> StatusHeadline {
    let finding = shown.finding;
    let own = finding.reasons().into_iter().chain(finding.remedy_sentence()).map(plain_span);
    let further: Vec<HeadlineSpan> = shown.root_cause_span().into_iter().chain(own).collect();
    new_headline(chip, fit_sentences(symptom_span(finding), &further, None))
}

fn symptom_span(finding: &Finding) -> HeadlineSpan {
    emphasized_span(finding, finding.short_symptom())
}

/// A text in the tone of a finding's level.
fn emphasized_span(finding: &Finding, text: impl Into<String>) -> HeadlineSpan {
    if finding.level() == FindingLevel::Alarm { error_span(text) } else { strong_span(text) }
}

fn empty_cluster_headline(view: &ClusterView) -> Option<StatusHeadline> {
    if !view.health.no_topics {
        return None;
    }

    let brokers = view.brokers.iter().filter(|card| card.state.is_responsive()).count() as u64;
    let are = if brokers == 1 { "is" } else { "are" };
    let subject = pluralize(brokers, "broker");
    let sentence =
        vec![strong_span(format!("{subject} {are} up and there is nothing in them yet."))];
    let short = vec![strong_span(format!("{subject} {are} up, with nothing in them yet."))];
    Some(new_headline("READY", [short, sentence.clone(), sentence]))
}
