//! The headline: one sentence with the most important state and its reason, computed from the view by a pure function.
//!
//! Invariants: each headline has three versions, written by hand, of at most 55, 95 and 135 columns with names of usual length, and the longest that
//! fits is shown. It has the subject first, one cause and one effect, in the present tense. The most severe state wins.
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
use kafkarium_view::{
    BrokerCard, BrokerCatchUpView, BrokerId, BrokerState, ClusterView, ExplanationSubject, OutageSummary,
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
    let with_subject = |candidate: Option<StatusHeadline>, about: ExplanationSubject| {
        candidate.map(|candidate| candidate.with_explanation_subject(about))
    };
    let with_suspects = |headline| diagnosis::with_suspected_causes(headline, view);
    let of_quorum = |candidate| with_subject(candidate, ExplanationSubject::Quorum);
    attached::unreachable_headline(view)
        .or_else(|| all_down_headline(view))
        .or_else(|| invariant_violation_headline(view))
        .or_else(|| records_lost_headline(view))
        .or_else(|| disk::permanent_loss_headline(view))
        .or_else(|| with_subject(wire::paused_headline(view), ExplanationSubject::Clock))
        .or_else(|| diagnosis::full_disk_headline(view))
        .or_else(|| diagnosis::group_lag_headline(view, false))
        .or_else(|| groups::selected_group_headline(view))
        .or_else(|| of_quorum(quorum::problem_headline(view)))
        .or_else(|| of_quorum(quorum::new_controller_headline(view)))
        .or_else(|| diagnosis::outage_cause_headline(view))
        .or_else(|| diagnosis::refused_writes_headline(view))
        .or_else(|| quorum::no_spare_voter_headline(view))
        .or_else(|| attached::down_since_attach_headline(view))
        .or_else(|| broker_down_headline(view))
        .or_else(|| diagnosis::disk_or_link_headline(view))
        .or_else(|| with_subject(leaderless_headline(view), worst_partition_subject(view, PartitionSeverity::NoLeader)))
        .or_else(|| {
            with_subject(catch_up_headline(view), worst_partition_subject(view, PartitionSeverity::MissingCopy))
        })
        .or_else(|| {
            with_subject(
                stalled_headline(view).map(with_suspects),
                worst_partition_subject(view, PartitionSeverity::Stalled),
            )
        })
        .or_else(|| diagnosis::client_problem_headline(view))
        .or_else(|| diagnosis::group_lag_headline(view, true))
        .or_else(|| groups::find_stuck_headline(view))
        .or_else(|| disk::repairable_loss_headline(view))
        .or_else(|| reassignment_headline(view))
        .or_else(|| {
            with_subject(
                under_replicated_headline(view).map(with_suspects),
                worst_partition_subject(view, PartitionSeverity::MissingCopy),
            )
        })
        .or_else(|| empty_cluster_headline(view))
        // In reverse order: the view of a lesson also has messages, and their headline comes last.
        .or_else(|| Screen::ALL.into_iter().rev().find_map(|screen| (screen.spec().headline)(view)))
        .unwrap_or_else(|| cluster::healthy_headline(view))
}

/// The worst partition of this severity, which the headline names.
fn worst_partition_subject(view: &ClusterView, severity: PartitionSeverity) -> ExplanationSubject {
    let worst = view.health.worst.iter().find(|worst| worst.severity == severity);
    worst.map_or(ExplanationSubject::Headline, |worst| ExplanationSubject::Partition(worst.name.clone()))
}

/// The key that brings a broker back. It cannot start while its disk accepts no writes.
fn broker_recovery_key_hint(view: &ClusterView, broker: BrokerId) -> &'static str {
    match view.brokers.iter().find(|card| card.id == broker) {
        Some(card) if card.state == BrokerState::Suspended => "S resumes it",
        Some(card) if card.cannot_start() => "H heals its disk",
        _ => "R starts it",
    }
}

fn all_down_headline(view: &ClusterView) -> Option<StatusHeadline> {
    let brokers = view.brokers.len() as u64;
    if brokers > 0 && view.brokers.iter().any(|card| card.state.is_responsive()) {
        return None;
    }
    if let Some(starting) = view.brokers.iter().find(|card| card.state == BrokerState::Starting) {
        let since = format_duration(view.at_ms.saturating_sub(starting.since_ms));
        let subject = pluralize(brokers, "broker");
        return Some(new_headline(
            "STARTING",
            HeadlineSeverity::Notice,
            [
                vec![strong_span(format!("{subject} starting for {since}."))],
                vec![
                    strong_span(format!("{subject} starting for {since}: ")),
                    plain_span("logs are read, then a controller is elected."),
                ],
                vec![
                    strong_span(format!("{subject} starting for {since}: ")),
                    plain_span(
                        "each reads its log, then they elect a controller and register. Clients can connect already.",
                    ),
                ],
            ],
        )
        .with_explanation_subject(ExplanationSubject::Broker(starting.id)));
    }
    let frozen = view.brokers.iter().filter(|card| card.state == BrokerState::Suspended).count();
    let key = match frozen {
        _ if view.brokers.iter().any(BrokerCard::cannot_start) => "H heals",
        0 => "R starts",
        all if all == view.brokers.len() => "S resumes",
        _ => "R starts or S resumes",
    };
    // The broker that failed last.
    let last = view.brokers.iter().max_by_key(|card| card.since_ms);
    Some(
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
        .with_explanation_subject(
            last.map_or(ExplanationSubject::Headline, |card| ExplanationSubject::Broker(card.id)),
        ),
    )
}

/// Worse than lost records: the cluster has broken one of its guarantees.
fn invariant_violation_headline(view: &ClusterView) -> Option<StatusHeadline> {
    let broken = view.verdict.broken.as_ref()?;
    let ago = format_duration(view.at_ms.saturating_sub(broken.at_ms));
    let rule = || error_span(format!("{} does not hold", broken.rule));
    Some(new_headline(
        "RULE BROKEN",
        HeadlineSeverity::Bad,
        [
            vec![rule(), plain_span(".")],
            vec![rule(), plain_span(format!(" since {ago} ago."))],
            vec![rule(), plain_span(format!(": {}.", broken.what))],
        ],
    ))
}

fn records_lost_headline(view: &ClusterView) -> Option<StatusHeadline> {
    let lost = view.health.lost.as_ref()?;
    let records = pluralize(lost.count, "acknowledged record");
    let were = if lost.count == 1 { "is" } else { "are" };
    let offsets = if lost.first_offset == lost.last_offset {
        format!("offset {}", format_offset(lost.first_offset))
    } else {
        format!("offsets {} to {}", format_offset(lost.first_offset), format_offset(lost.last_offset))
    };
    Some(new_headline(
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
    ))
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

fn broker_down_headline(view: &ClusterView) -> Option<StatusHeadline> {
    let outage = view.health.last_outage.as_ref().filter(|outage| outage.back_at_ms.is_none())?;
    let ago_ms = view.at_ms.saturating_sub(outage.at_ms);
    let waiting = view.user_totals().no_leader > 0 && outage.elected == 0;
    let selected = match outage.fence_at_ms {
        Some(fence_at) if fence_at > view.at_ms && waiting => awaiting_fencing_headline(view, outage, fence_at),
        _ if ago_ms < RECENT_MS && (outage.elected > 0 || view.user_totals().no_leader > 0) => {
            failover_headline(view, outage)
        }
        _ => still_down_headline(view, outage),
    };
    Some(selected.with_explanation_subject(ExplanationSubject::Broker(outage.broker)))
}

fn awaiting_fencing_headline(view: &ClusterView, outage: &OutageSummary, fence_at: u64) -> StatusHeadline {
    let silent = format_duration(view.at_ms.saturating_sub(outage.at_ms));
    let in_ms = format_duration(fence_at - view.at_ms);
    let leaderless = pluralize(u64::from(view.user_totals().no_leader), "partition");
    let have = if view.user_totals().no_leader == 1 { "has" } else { "have" };
    let broker = outage.broker;
    new_headline(
        format!("BROKER {broker} DOWN"),
        HeadlineSeverity::Bad,
        [
            vec![error_span(format!("No heartbeat for {silent}. ")), strong_span(format!("{leaderless} wait."))],
            vec![
                error_span(format!("No heartbeat for {silent}. ")),
                strong_span(format!("{leaderless} {have} no leader; ")),
                plain_span(format!("new ones in {in_ms}.")),
            ],
            vec![
                error_span(format!("No heartbeat for {silent}. ")),
                strong_span(format!("{leaderless} {have} no leader; ")),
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
        (_, leaderless) => plain_span(format!("{new_leaders}, {leaderless} gone.")),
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
    if is_lossless && view.ledger.is_none_or(|ledger| ledger.lost == 0) {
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
    let missing = pluralize(u64::from(view.user_totals().missing_copy), "partition");
    let are = if view.user_totals().missing_copy == 1 { "is" } else { "are" };
    let broker = outage.broker;
    let key = broker_recovery_key_hint(view, broker);
    let level = if view.user_totals().no_leader > 0 { HeadlineSeverity::Bad } else { HeadlineSeverity::Notice };
    let mut long = vec![
        strong_span(format!("Broker {broker} {has_been} {ago}. ")),
        plain_span(format!("{missing} {are} under-replicated; each has a leader. ")),
    ];
    if let Some(worst) = view.health.worst.first().filter(|worst| worst.severity != PartitionSeverity::MissingCopy) {
        long[1] = plain_span(format!("{missing} {are} under-replicated. "));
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
                plain_span(format!("{missing} {are} under-replicated.")),
                key_hint_span(format!(" {key}.")),
            ],
            long,
        ],
    )
}

fn leaderless_headline(view: &ClusterView) -> Option<StatusHeadline> {
    let worst = view.health.worst.iter().find(|worst| worst.severity == PartitionSeverity::NoLeader)?;
    let ago = format_duration(view.at_ms.saturating_sub(worst.since_ms));
    let others = u64::from(view.user_totals().no_leader.saturating_sub(1));
    let and = if others > 0 { format!(" and {} more", format_count(others)) } else { String::new() };
    let have = if others > 0 { "have" } else { "has" };
    let name = &worst.name;
    let (short_reason, long_reason) = match worst.waits_for {
        Some(broker) => (
            format!(" Only broker {broker} has every record."),
            format!(" Only broker {broker} has every record; nothing can be read or written until it is back."),
        ),
        None => (String::new(), " No client can write or read it until a replica is back.".to_string()),
    };
    Some(new_headline(
        "NO LEADER",
        HeadlineSeverity::Bad,
        [
            vec![error_span(format!("{name}{and} {have} no leader"))],
            vec![error_span(format!("{name}{and} {have} had no leader for {ago}.")), plain_span(short_reason)],
            vec![error_span(format!("{name}{and} {have} had no leader for {ago}.")), plain_span(long_reason)],
        ],
    ))
}

fn catch_up_headline(view: &ClusterView) -> Option<StatusHeadline> {
    let BrokerCatchUpView { broker, replicas, records, truncated } = view.health.catching_up.first()?.clone();
    let behind = format_count(records);
    let replicas = pluralize(u64::from(replicas), "replica");
    let cut_clause = match truncated {
        0 => String::new(),
        1 => "It truncated 1 unreplicated record and fetches what it missed: ".to_string(),
        _ => format!("It truncated {} unreplicated records and fetches what it missed: ", format_count(truncated)),
    };
    let fetches_clause = if truncated == 0 { "It fetches what it missed: " } else { &cut_clause };
    Some(new_headline(
        "CATCHING UP",
        HeadlineSeverity::Notice,
        [
            vec![
                strong_span(format!("Broker {broker} is back, ")),
                plain_span(format!("with a lag of {behind} records.")),
            ],
            vec![
                strong_span(format!("Broker {broker} is back ")),
                plain_span(format!("and fetches what it missed: {behind} records in {replicas}.")),
            ],
            vec![
                strong_span(format!("Broker {broker} is back. ")),
                plain_span(format!("{fetches_clause}{behind} records in {replicas}. Then it joins the ISR.")),
            ],
        ],
    ))
}

fn stalled_headline(view: &ClusterView) -> Option<StatusHeadline> {
    let worst = view.health.worst.iter().find(|worst| worst.severity == PartitionSeverity::Stalled)?;
    let ago = format_duration(view.at_ms.saturating_sub(worst.since_ms));
    let name = &worst.name;
    let others = u64::from(view.user_totals().stalled.saturating_sub(1));
    let more = if others > 0 { format!(" {} more stall.", format_count(others)) } else { String::new() };
    let blocker = worst.waits_for.map(|broker| format!("broker {broker}"));
    let blocker = blocker.as_deref().unwrap_or("a replica in the ISR");
    Some(new_headline(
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
    ))
}

/// The reassignments, and their progress.
fn reassignment_headline(view: &ClusterView) -> Option<StatusHeadline> {
    let totals = view.user_totals();
    if totals.moving == 0 {
        return None;
    }
    let reassignments = pluralize(u64::from(totals.moving), "reassignment");
    let (copied, total) = (totals.moving_copied, totals.moving_bytes);
    let subject = || strong_span(format!("{reassignments} in progress"));
    if total == 0 {
        let sentence = vec![subject(), plain_span(".")];
        return Some(new_headline(
            "REASSIGNING",
            HeadlineSeverity::Notice,
            [sentence.clone(), sentence.clone(), sentence],
        ));
    }
    let percent = copied.saturating_mul(100) / total;
    let progress = format!("{} of {}", format_bytes(copied), format_bytes(total));
    Some(new_headline(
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
    ))
}

fn under_replicated_headline(view: &ClusterView) -> Option<StatusHeadline> {
    if view.user_totals().missing_copy == 0 {
        return None;
    }
    let partitions = pluralize(u64::from(view.user_totals().missing_copy), "partition");
    let are = if view.user_totals().missing_copy == 1 { "is" } else { "are" };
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
    Some(new_headline(
        "UNDER-REPLICATED",
        HeadlineSeverity::Notice,
        [
            vec![waiting_span(format!("{partitions} {are} under-replicated."))],
            vec![waiting_span(format!("{partitions} {are} under-replicated. ")), plain_span(short)],
            vec![waiting_span(format!("{partitions} {are} under-replicated. ")), plain_span(long)],
        ],
    ))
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
