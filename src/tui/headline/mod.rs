//! The headline: one sentence with the most important state and its reason, computed from the view by a pure function.
//!
//! Invariants: each headline has three versions, written by hand, of at most 55, 95 and 135 columns with names of usual length, and the longest that
//! fits is shown. It has the subject first, one cause and one effect, in the present tense. It words the first finding of the assessment, and
//! decides nothing about health.
//!
//! Not here: the chain of causes, which `w` requests from the host.

mod attached;
mod diagnosis;
mod disk;
pub mod sentence;
#[cfg(test)]
mod tests;

use super::numbers::{format_bytes, format_count, format_duration, format_offset, pluralize};
use super::screen::Screen;
use super::screens::cluster::headline as cluster;
use super::screens::groups::headline as groups;
use super::screens::quorum::headline as quorum;
use super::screens::wire::headline as wire;
use kafkarium_view::assessment::{Finding, FindingLevel, Problem, Remedy, assess};
use kafkarium_view::{
    AttachedClusterDataKind, BrokerCard, BrokerCatchUpView, BrokerId, BrokerState, ClusterView, DiagnosisCause,
    ExplanationSubject, LostRecords, NodeName, ObservedInvariantViolation, OutageSummary, PartitionCount,
    PartitionSeverity, UnhealthyPartition,
};
use sentence::{
    HeadlineSeverity, HeadlineTextTone, StatusHeadline, StyledSentence, error_span, key_hint_span, new_headline,
    plain_span, strong_span, waiting_span,
};

/// How long the failure of a broker counts as recent, and is shown as a failover.
const RECENT_MS: u64 = 30_000;

/// The headline of the cluster.
pub fn cluster_headline(view: &ClusterView) -> StatusHeadline {
    if let Some(incident) = view.lesson.as_ref().filter(|lesson| lesson.conceals_cause()) {
        let sentence = vec![strong_span(format!("{}.", incident.lesson.title)), key_hint_span(" 9 returns to it.")];
        return new_headline("INCIDENT", HeadlineSeverity::Bad, [sentence.clone(), sentence.clone(), sentence]);
    }
    let mut selected = diagnosis::with_pause(select_headline(view), view);
    if view.host.attached.is_some() {
        // The keys that heal a fault work only on the user's own cluster.
        selected.variants.iter_mut().for_each(|sentence| sentence.retain(|(tone, _)| *tone != HeadlineTextTone::Keys));
    }
    selected
}

fn select_headline(view: &ClusterView) -> StatusHeadline {
    let findings = assess(view);
    let is_pause = |finding: &Finding| finding.any_diagnosis().is_some_and(|one| one.cause == DiagnosisCause::Paused);
    let first = findings.iter().find(|finding| finding.level() != FindingLevel::Unknown && !is_pause(finding));
    let unknown = findings.iter().find(|finding| finding.level() == FindingLevel::Unknown);
    screen_subject_headline(view, first)
        .or_else(|| first.map(|finding| finding_headline(view, finding)))
        .or_else(|| empty_cluster_headline(view))
        // In reverse order: the view of a lesson also has messages, and their headline comes last.
        .or_else(|| Screen::ALL.into_iter().rev().find_map(|screen| (screen.spec().headline)(view)))
        .or_else(|| unknown.map(|finding| finding_headline(view, finding)))
        .unwrap_or_else(|| cluster::healthy_headline(view))
}

/// The state of what the screen shows, unless the `first` finding is more important.
fn screen_subject_headline(view: &ClusterView, first: Option<&Finding>) -> Option<StatusHeadline> {
    let alarm = first.filter(|finding| finding.level() == FindingLevel::Alarm).map(|finding| &finding.problem);
    let step = || wire::paused_headline(view).map(|one| one.with_explanation_subject(ExplanationSubject::Clock));
    let selection = || {
        step()
            .or_else(|| diagnosis::selected_group_lag_headline(view))
            .or_else(|| groups::selected_group_headline(view))
    };
    let election =
        || quorum::new_controller_headline(view).map(|one| one.with_explanation_subject(ExplanationSubject::Quorum));
    match alarm {
        None => selection().or_else(election).or_else(|| quorum::no_spare_voter_headline(view)),
        Some(Problem::Diagnosed(diagnosis)) if diagnosis.cause == DiagnosisCause::DiskFull => step(),
        Some(Problem::Diagnosed(_) | Problem::NoLeader { .. } | Problem::StaleLeader(_) | Problem::GroupLag(_)) => {
            selection().or_else(election)
        }
        Some(Problem::NoController { .. }) => selection(),
        Some(_) => None,
    }
}

fn finding_headline(view: &ClusterView, finding: &Finding) -> StatusHeadline {
    let with_suspects = |headline| diagnosis::with_suspected_causes(headline, finding);
    let headline = match &finding.problem {
        Problem::NoResponse => attached::unreachable_headline(view),
        Problem::NoBroker { starting: 0, .. } => all_down_headline(view),
        Problem::NoBroker { starting, last } => {
            starting_headline(view, finding, *starting, last.and_then(|node| view.node(node.id)))
        }
        Problem::RuleBroken(broken) => invariant_violation_headline(view, broken),
        Problem::RecordsLost(lost) => records_lost_headline(lost),
        Problem::DiskLoss(loss) if loss.is_permanent => disk::permanent_loss_headline(loss),
        Problem::DiskLoss(loss) => disk::repairable_loss_headline(loss),
        Problem::UncleanElection(election) if election.lost_offsets > 0 => sentences_headline("RECORDS LOST", finding),
        Problem::UncleanElection(_) => sentences_headline("UNCLEAN", finding),
        Problem::NoController { .. } if !finding.is_certain => sentences_headline("NO CONTROLLER", finding),
        Problem::NoController { since_ms, election } => quorum::problem_headline(view, *since_ms, election.as_ref()),
        Problem::NodeDown { node, outage, .. } => node_down_headline(view, finding, *node, outage.as_ref()),
        Problem::NotServing { is_fenced, .. } => {
            sentences_headline(if *is_fenced { "FENCED" } else { "STARTING" }, finding)
        }
        Problem::NoLeader { partition, count } => leaderless_headline(view, finding, partition, *count),
        Problem::StaleLeader(_) => sentences_headline("ZOMBIE LEADER", finding),
        Problem::CatchingUp(one) => catch_up_headline(one, finding.is_certain),
        Problem::Stalled { partition, .. } => with_suspects(stalled_headline(view, partition)),
        Problem::UnderReplicated { count, .. } => with_suspects(under_replicated_headline(view, *count)),
        Problem::Reassigning(_) => reassignment_headline(view),
        Problem::Diagnosed(one) => diagnosis::diagnosis_headline(view, one, severity_of(finding)),
        Problem::GroupLag(lagging) => diagnosis::group_lag_headline(lagging),
        Problem::GroupStuck(stuck) => groups::stuck_group_headline(stuck),
        Problem::NotObserved(AttachedClusterDataKind::Quorum) => attached::unknown_quorum_headline(view),
        Problem::NotObserved(_) | Problem::CommitIntervalUnknown { .. } => sentences_headline("UNKNOWN", finding),
    };
    headline.with_explanation_subject(finding.subject())
}

fn severity_of(finding: &Finding) -> HeadlineSeverity {
    if finding.level() == FindingLevel::Alarm { HeadlineSeverity::Bad } else { HeadlineSeverity::Notice }
}

/// A headline from the sentences of a finding.
fn sentences_headline(chip: &str, finding: &Finding) -> StatusHeadline {
    let severity = severity_of(finding);
    let first =
        if severity == HeadlineSeverity::Bad { error_span(finding.symptom()) } else { strong_span(finding.symptom()) };
    new_headline(chip, severity, with_reasons(first, finding))
}

/// A sentence alone, with the finding's first reason, and also with its remedy.
fn with_reasons(first: (HeadlineTextTone, String), finding: &Finding) -> [StyledSentence; 3] {
    let further = finding.reasons().into_iter().take(1).chain(finding.remedy_sentence());
    let all: StyledSentence = [first].into_iter().chain(further.map(|text| plain_span(format!(" {text}")))).collect();
    [1, 2, 3].map(|count| all.iter().take(count).cloned().collect())
}

/// The key that brings a broker back. It cannot start while its disk accepts no writes.
fn broker_recovery_key_hint(view: &ClusterView, broker: BrokerId) -> &'static str {
    match view.node(broker) {
        Some(card) if card.state == BrokerState::Suspended => "S resumes it",
        Some(card) if card.cannot_start() => "H heals its disk",
        _ => "R starts it",
    }
}

fn starting_headline(
    view: &ClusterView,
    finding: &Finding,
    count: usize,
    first: Option<&BrokerCard>,
) -> StatusHeadline {
    let since = format_duration(view.at_ms.saturating_sub(first.map_or(0, |card| card.since_ms)));
    let subject = format!("{} starting for {since}", pluralize(count as u64, "broker"));
    let short = strong_span(format!("{subject}."));
    if let Some(cause) = finding.cause.as_ref().filter(|cause| cause.remedy != Remedy::None) {
        return new_headline("NO CONTROLLER", HeadlineSeverity::Bad, with_reasons(short, cause));
    }
    let with_end = |end: &str| vec![strong_span(format!("{subject}: ")), plain_span(end)];
    let medium = with_end("logs are read, then a controller is elected.");
    let long = with_end("each reads its log, then they elect a controller and register. Clients can connect already.");
    new_headline("STARTING", HeadlineSeverity::Notice, [vec![short], medium, long])
}

fn all_down_headline(view: &ClusterView) -> StatusHeadline {
    let frozen = view.brokers.iter().filter(|card| card.state == BrokerState::Suspended).count();
    let key = match frozen {
        _ if view.brokers.iter().any(BrokerCard::cannot_start) => "H heals",
        0 => "R starts",
        all if all == view.brokers.len() => "S resumes",
        _ => "R starts or S resumes",
    };
    new_headline(
        "NO BROKER",
        HeadlineSeverity::Bad,
        [
            vec![error_span("No broker answers."), key_hint_span(format!(" {key} it."))],
            vec![
                error_span("No broker answers"),
                plain_span(", so nothing can be read or written."),
                key_hint_span(format!(" {key} it, u undoes.")),
            ],
            vec![
                error_span("No broker answers"),
                plain_span(", so no client can produce or consume. Their logs are kept. "),
                key_hint_span(format!("{key} it, u undoes{}.", if key == "H heals" { "" } else { ", H heals" })),
            ],
        ],
    )
}

/// Worse than lost records: the cluster has broken one of its guarantees.
fn invariant_violation_headline(view: &ClusterView, broken: &ObservedInvariantViolation) -> StatusHeadline {
    let ago = format_duration(view.at_ms.saturating_sub(broken.at_ms));
    let rule = || error_span(format!("{} does not hold", broken.rule));
    new_headline(
        "RULE BROKEN",
        HeadlineSeverity::Bad,
        [
            vec![rule(), plain_span(".")],
            vec![rule(), plain_span(format!(": it broke {ago} ago."))],
            vec![rule(), plain_span(format!(": {}.", broken.what))],
        ],
    )
}

fn records_lost_headline(lost: &LostRecords) -> StatusHeadline {
    let records = pluralize(lost.count, "acknowledged record");
    let were = if lost.count == 1 { "is" } else { "are" };
    let offsets = if lost.first_offset == lost.last_offset {
        format!("offset {}", format_offset(lost.first_offset))
    } else {
        format!("offsets {} to {}", format_offset(lost.first_offset), format_offset(lost.last_offset))
    };
    new_headline(
        "RECORDS LOST",
        HeadlineSeverity::Bad,
        [
            vec![error_span(format!("{records} lost")), plain_span(format!(" in {}.", lost.name))],
            vec![
                error_span(format!("{records} {were} lost")),
                plain_span(format!(" in {}: {}.", lost.name, lost.rule)),
            ],
            vec![
                error_span(format!("{records} {were} lost")),
                plain_span(format!(" in {}, {offsets}: {}.", lost.name, lost.rule)),
            ],
        ],
    )
}

fn outage_phrases(state: &BrokerState) -> (&'static str, &'static str) {
    match state {
        BrokerState::Suspended => ("was suspended", "has been suspended for"),
        BrokerState::Stopped | BrokerState::Stopping => ("was stopped", "has been stopped for"),
        BrokerState::PowerLost => ("lost power", "has had no power for"),
        BrokerState::Crashed { .. } => ("crashed", "has been down since it crashed,"),
        BrokerState::Silent { .. } => ("stopped answering", "has not answered for"),
        _ => ("died", "has been down for"),
    }
}

fn node_down_headline(
    view: &ClusterView,
    finding: &Finding,
    node: NodeName,
    outage: Option<&OutageSummary>,
) -> StatusHeadline {
    if let Some(diagnosis) = finding.diagnosis.as_ref().filter(|one| one.cause != DiagnosisCause::BrokerDown) {
        return diagnosis::cause_headline(diagnosis, HeadlineSeverity::Bad, broker_recovery_key_hint(view, node.id));
    }
    let Some(outage) = outage.filter(|_| !node.is_dedicated_controller) else {
        return sentences_headline(&format!("{node} down").to_uppercase(), finding);
    };
    if view.host.attached.as_ref().is_some_and(|attached| attached.silent_from_start.contains(&node.id)) {
        return attached::down_since_attach_headline(view, node.id);
    }
    let ago_ms = view.at_ms.saturating_sub(outage.at_ms);
    let waiting = view.user_totals().no_leader > 0 && outage.elected == 0;
    match outage.fence_at_ms {
        Some(fence_at) if fence_at > view.at_ms && waiting => awaiting_fencing_headline(view, outage, fence_at),
        _ if ago_ms < RECENT_MS && (outage.elected > 0 || view.user_totals().no_leader > 0) => {
            failover_headline(view, outage)
        }
        _ => still_down_headline(view, outage),
    }
}

fn awaiting_fencing_headline(view: &ClusterView, outage: &OutageSummary, fence_at: u64) -> StatusHeadline {
    let silent = format_duration(view.at_ms.saturating_sub(outage.at_ms));
    let in_ms = format_duration(fence_at - view.at_ms);
    let count = view.partition_count(PartitionSeverity::NoLeader).shortened();
    let leaderless = count.with_verb("has", "have");
    let broker = outage.broker;
    new_headline(
        format!("BROKER {broker} DOWN"),
        HeadlineSeverity::Bad,
        [
            vec![error_span(format!("No heartbeat for {silent}. ")), strong_span(count.with_verb("waits.", "wait."))],
            vec![
                error_span(format!("No heartbeat for {silent}. ")),
                strong_span(format!("{leaderless} no leader; ")),
                plain_span(format!("new ones in {in_ms}.")),
            ],
            vec![
                error_span(format!("No heartbeat for {silent}. ")),
                strong_span(format!("{leaderless} no leader; ")),
                plain_span(format!("the controller elects when the session times out, in {in_ms}.")),
            ],
        ],
    )
}

fn failover_headline(view: &ClusterView, outage: &OutageSummary) -> StatusHeadline {
    let ago = format_duration(view.at_ms.saturating_sub(outage.at_ms));
    let (died, _) = outage_phrases(&outage.state);
    let subject = format!("Broker {} {died} {ago} ago. ", outage.broker);
    let elected = pluralize(u64::from(outage.elected), "partition");
    let took = format_duration(outage.took_ms);
    let worst = |severity| view.health.worst.iter().find(|worst| worst.severity == severity);
    let offline = worst(PartitionSeverity::NoLeader);
    let stalled = worst(PartitionSeverity::Stalled);
    let mut short = vec![strong_span(subject.clone())];
    let new_leaders = pluralize(u64::from(outage.elected), "new leader");
    short.push(match (outage.elected, view.user_totals().no_leader) {
        (_, 0) => plain_span(format!("{new_leaders}.")),
        (0, leaderless) => error_span(format!("{leaderless} without a leader.")),
        (elected, leaderless) => plain_span(format!("{elected} elected, {leaderless} offline.")),
    });
    let mut medium = vec![strong_span(subject.clone())];
    let mut long = medium.clone();
    if outage.elected > 0 {
        let have = if outage.elected == 1 { "has a new leader" } else { "have new leaders" };
        let end = if offline.is_some() { ", " } else { "." };
        medium.push(plain_span(format!("{elected} {have}{end}")));
        let verb = if outage.elected == 1 { "got a new leader" } else { "got new leaders" };
        long.push(plain_span(format!("{elected} {verb} in {took}. ")));
    }
    let cells = |sentence: &StyledSentence| sentence.iter().map(|(_, text)| super::pen::width(text)).sum::<u16>();
    let is_lossless = outage.elected > 0 && outage.is_clean && view.user_totals().no_leader == 0;
    if is_lossless && view.host.attached.is_none() {
        // The reason comes first if it fits, and other effects are left out.
        let short_end = vec![strong_span(subject), plain_span(format!("{new_leaders}, nothing lost."))];
        if cells(&short_end) <= 55 {
            short = short_end;
        }
        let reason = "Each was in sync, so no acknowledged record is lost. ";
        for (sentence, most, end) in [(&mut medium, 95, " Nothing acknowledged is lost."), (&mut long, 135, reason)] {
            if cells(sentence) + super::pen::width(end) <= most {
                sentence.push(plain_span(end));
            }
        }
    }
    if let Some(offline) = offline {
        match (outage.elected, view.user_totals().no_leader) {
            (0, leaderless @ 2..) => {
                medium.push(strong_span(format!("{leaderless} partitions have no leader.")));
                long.push(error_span(format!("{leaderless} partitions have no leader. ")));
            }
            (elected, _) => {
                // The partitions with a new leader come first.
                let lacks = if elected > 0 { "has none" } else { "has no leader" };
                medium.push(strong_span(format!("{} {lacks}.", offline.name)));
                long.extend(leaderless_partition_clause(offline, lacks));
            }
        }
    }
    if let Some(stalled) = stalled {
        let clause = format_stalled_clause(stalled);
        // With long names the least important fact is left out.
        if cells(&long) + super::pen::width(&clause) <= 135 {
            long.push(waiting_span(clause));
        }
    }
    new_headline("FAILOVER", HeadlineSeverity::Bad, [short, medium, long])
}

/// A partition without a leader, and the reason. `lacks` is the verb.
fn leaderless_partition_clause(offline: &UnhealthyPartition, lacks: &str) -> StyledSentence {
    match offline.waits_for {
        Some(broker) => {
            vec![
                error_span(format!("{} {lacks}", offline.name)),
                plain_span(format!(": only {broker} had every record. ")),
            ]
        }
        None => vec![error_span(format!("{} {lacks}. ", offline.name))],
    }
}

fn format_stalled_clause(stalled: &UnhealthyPartition) -> String {
    match stalled.waits_for {
        Some(broker) => format!("{} waits for {broker}.", stalled.name),
        None => format!("{} waits.", stalled.name),
    }
}

fn still_down_headline(view: &ClusterView, outage: &OutageSummary) -> StatusHeadline {
    let ago = format_duration(view.at_ms.saturating_sub(outage.at_ms));
    let (died, has_been) = outage_phrases(&outage.state);
    let missing = view.partition_count(PartitionSeverity::MissingCopy).shortened().with_verb("is", "are");
    let broker = outage.broker;
    let key = broker_recovery_key_hint(view, broker);
    let level = if view.user_totals().no_leader > 0 { HeadlineSeverity::Bad } else { HeadlineSeverity::Notice };
    let mut long = vec![
        strong_span(format!("Broker {broker} {has_been} {ago}. ")),
        plain_span(format!("{missing} under-replicated; each has a leader. ")),
    ];
    if let Some(worst) = view.health.worst.first().filter(|worst| worst.severity != PartitionSeverity::MissingCopy) {
        long[1] = plain_span(format!("{missing} under-replicated. "));
        match worst.severity {
            PartitionSeverity::NoLeader => long.extend(leaderless_partition_clause(worst, "has no leader")),
            _ => long.push(waiting_span(format!("{} ", format_stalled_clause(worst)))),
        }
    }
    long.push(key_hint_span(format!("{key}.")));
    // A worse state than under-replicated replaces it if both do not fit.
    if long.iter().map(|(_, text)| super::pen::width(text)).sum::<u16>() > 135 {
        long.remove(1);
    }
    new_headline(
        format!("BROKER {broker} DOWN"),
        level,
        [
            vec![strong_span(format!("Broker {broker} {died} {ago} ago. ")), key_hint_span(format!("{key}."))],
            vec![
                strong_span(format!("Broker {broker} {has_been} {ago}. ")),
                plain_span(format!("{missing} under-replicated.")),
                key_hint_span(format!(" {key}.")),
            ],
            long,
        ],
    )
}

fn leaderless_headline(
    view: &ClusterView,
    finding: &Finding,
    partition: &UnhealthyPartition,
    count: PartitionCount,
) -> StatusHeadline {
    let ago = format_duration(view.at_ms.saturating_sub(partition.since_ms));
    let count = count.shortened();
    let subject = match (count.user + count.internal).saturating_sub(1) {
        0 => format!("{} has", partition.name),
        others => format!("{} and {} more have", partition.name, format_count(others.into())),
    };
    let [short, _, long] = with_reasons(error_span(format!("{subject} no leader.")), finding);
    let [_, medium, _] = with_reasons(error_span(format!("{subject} had no leader for {ago}.")), finding);
    new_headline("NO LEADER", HeadlineSeverity::Bad, [short, medium, long])
}

fn catch_up_headline(one: &BrokerCatchUpView, is_certain: bool) -> StatusHeadline {
    let fetches = if is_certain { "fetches" } else { "has to fetch" };
    let BrokerCatchUpView { broker, replicas, records, truncated } = *one;
    let behind = format_count(records);
    let replicas = pluralize(u64::from(replicas), "replica");
    let fetches_clause = match truncated {
        0 => format!("It {fetches} what it missed: "),
        _ => format!("It truncated {} and {fetches} what it missed: ", pluralize(truncated, "unreplicated record")),
    };
    new_headline(
        "CATCHING UP",
        HeadlineSeverity::Notice,
        [
            vec![
                strong_span(format!("Broker {broker} is back, ")),
                plain_span(format!("with a lag of {behind} records.")),
            ],
            vec![
                strong_span(format!("Broker {broker} is back ")),
                plain_span(format!("and {fetches} what it missed: {behind} records in {replicas}.")),
            ],
            vec![
                strong_span(format!("Broker {broker} is back. ")),
                plain_span(format!("{fetches_clause}{behind} records in {replicas}. Then it joins the ISR.")),
            ],
        ],
    )
}

fn stalled_headline(view: &ClusterView, worst: &UnhealthyPartition) -> StatusHeadline {
    let ago = format_duration(view.at_ms.saturating_sub(worst.since_ms));
    let name = &worst.name;
    let others = u64::from(view.user_totals().stalled.saturating_sub(1));
    let more = if others > 0 { format!(" {} more stall.", format_count(others)) } else { String::new() };
    let blocker = worst.waits_for.map(|broker| format!("broker {broker}"));
    let blocker = blocker.as_deref().unwrap_or("a replica in the ISR");
    new_headline(
        "STALLED",
        HeadlineSeverity::Notice,
        [
            vec![waiting_span(format!("{name} waits for {blocker}."))],
            vec![
                waiting_span(format!("{name}'s high watermark has stood for {ago}: ")),
                plain_span(format!("it waits for {blocker}.{more}")),
            ],
            vec![
                waiting_span(format!("{name}'s high watermark has stood for {ago}: ")),
                plain_span(format!("{blocker} is in the ISR and lacks the records, so acks=all waits.{more}")),
            ],
        ],
    )
}

/// The reassignments, and their progress.
fn reassignment_headline(view: &ClusterView) -> StatusHeadline {
    let totals = view.user_totals();

    let reassignments = pluralize(u64::from(totals.moving), "reassignment");
    let copied = totals.moving_copied;
    let total = totals.moving_bytes;
    let subject = || strong_span(format!("{reassignments} in progress"));
    if total == 0 {
        let sentence = vec![subject(), plain_span(".")];
        return new_headline("REASSIGNING", HeadlineSeverity::Notice, [sentence.clone(), sentence.clone(), sentence]);
    }
    let percent = copied.saturating_mul(100) / total;
    let progress = format!("{} of {}", format_bytes(copied), format_bytes(total));
    new_headline(
        "REASSIGNING",
        HeadlineSeverity::Notice,
        [
            vec![subject(), plain_span(format!(": {percent} % copied."))],
            vec![subject(), plain_span(format!(": {percent} % copied, {progress}."))],
            vec![
                subject(),
                plain_span(format!(": {percent} % copied, {progress}. ")),
                key_hint_span(":reassign cancel cancels them."),
            ],
        ],
    )
}

fn under_replicated_headline(view: &ClusterView, count: PartitionCount) -> StatusHeadline {
    let partitions = count.shortened().with_verb("is", "are");
    let (short, long) = match excessive_consumer_lag(view) {
        0 => (
            "They can be written and read.".to_owned(),
            "They can be written and read; one more loss may stop them.".to_owned(),
        ),
        behind => {
            let behind = format_count(behind);
            (
                format!("Consumers have a lag of {behind} records."),
                format!("Producers can write; consumers have a lag of {behind} records."),
            )
        }
    };
    new_headline(
        "UNDER-REPLICATED",
        HeadlineSeverity::Notice,
        [
            vec![waiting_span(format!("{partitions} under-replicated."))],
            vec![waiting_span(format!("{partitions} under-replicated. ")), plain_span(short)],
            vec![waiting_span(format!("{partitions} under-replicated. ")), plain_span(long)],
        ],
    )
}

/// Acknowledged records that the program's own consumers have not read, if there are more than usual.
fn excessive_consumer_lag(view: &ClusterView) -> u64 {
    /// Records of this time may still be in flight.
    const SECONDS: u64 = 5;
    let behind = view.ledger.map_or(0, |ledger| ledger.acked.saturating_sub(ledger.readable));
    if behind > (view.user_totals().records_in_per_s * SECONDS).max(100) { behind } else { 0 }
}

fn empty_cluster_headline(view: &ClusterView) -> Option<StatusHeadline> {
    if !view.health.no_topics {
        return None;
    }
    let brokers = view.brokers.iter().filter(|card| card.state.is_responsive()).count() as u64;
    let are = if brokers == 1 { "is" } else { "are" };
    let subject = pluralize(brokers, "broker");
    let sentence = vec![strong_span(format!("{subject} {are} up and there is nothing in them yet."))];
    let short = vec![strong_span(format!("{subject} {are} up, with nothing in them yet."))];
    Some(new_headline("READY", HeadlineSeverity::Good, [short, sentence.clone(), sentence]))
}
