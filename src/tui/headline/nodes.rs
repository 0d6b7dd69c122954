//! Headlines about brokers and dedicated controllers that are down, start, or catch up.

use super::sentence::{
    HeadlineSpan, HeadlineTextTone, StatusHeadline, error_span, fit_sentences, new_headline,
    plain_span, strong_span,
};
use super::{ShownFinding, attached, diagnosis, symptom_span};
use crate::numbers::{format_duration, pluralize};
use kafkarium_base::format::format_duration_range;
use kafkarium_view::assessment::{Finding, Problem, Remedy, describe_root_cause, nodes_down_with};
use kafkarium_view::{
    BrokerCard, BrokerCatchUpView, BrokerId, BrokerState, ClusterView, NodeName, OutageSummary,
    PartitionSeverity, QuorumRoleView, TimelineEventKind,
};

/// How long the failure of a broker counts as recent, and is shown as a failover.
const RECENT_MS: u64 = 30_000;

/// How to bring a broker back. It cannot start while its disk accepts no writes.
///
/// `R` and `S` act on the selection, or have another meaning on some screens, so this names the
/// command.
fn recovery_hint(view: &ClusterView, broker: BrokerId) -> String {
    match view.node(broker) {
        Some(card) if card.state == BrokerState::Suspended => format!("Type :resume {broker}."),
        Some(card) if card.cannot_start() => "H heals its disk.".to_owned(),
        _ => format!("Type :start {broker}."),
    }
}

/// The cause of a start that cannot end, because voters are down.
pub(super) fn missing_majority(no_broker: &Finding) -> Option<&Finding> {
    no_broker.cause.as_deref().filter(|cause| match &cause.problem {
        Problem::NoController { election: Some(election), .. } => {
            cause.remedy != Remedy::None && election.up < election.needed
        }
        _ => false,
    })
}

/// No broker serves clients, and `count` of them start.
pub(super) fn starting_headline(
    shown: ShownFinding<'_>,
    count: usize,
    first: Option<NodeName>,
) -> StatusHeadline {
    let view = shown.view;
    let since_ms = first.and_then(|node| view.node(node.id)).map_or(0, |card| card.since_ms);
    let since = format_duration(view.at_ms.saturating_sub(since_ms));
    let have = if count == 1 { "has" } else { "have" };
    let subject = strong_span(format!(
        "{} {have} been starting for {since}.",
        pluralize(count as u64, "broker")
    ));

    if let Some(cause) = missing_majority(shown.finding) {
        let further =
            cause.remedy_sentence().into_iter().chain(cause.reasons().into_iter().take(1));
        let further: Vec<HeadlineSpan> = further.map(plain_span).chain([subject]).collect();
        let subject = error_span("No broker can start without a quorum.");
        return new_headline("NO CONTROLLER", fit_sentences(subject, &further, None));
    }

    let further = [plain_span("Logs are read, then a controller is elected.")];
    new_headline("STARTING", fit_sentences(subject, &further, None))
}

pub(super) fn all_down_headline(view: &ClusterView) -> StatusHeadline {
    let keys = match &view.brokers[..] {
        [only] if only.cannot_start() => "H heals the broker's disk.",
        [_] => "H brings the broker back.",
        _ => "H brings them all back.",
    };
    let further = [plain_span("Clients can neither produce nor consume.")];
    new_headline("NO BROKER", fit_sentences(error_span("No broker answers."), &further, Some(keys)))
}

/// `died 2.4 s ago`, or after a while `has been down for 2 m 14 s`.
fn format_outage(view: &ClusterView, outage: &OutageSummary) -> String {
    let (happened, has_lasted) = match outage.state {
        BrokerState::Suspended => ("was suspended", "has been suspended"),
        BrokerState::Stopped | BrokerState::Stopping => ("was stopped", "has been stopped"),
        BrokerState::PowerLost => ("lost power", "has had no power"),
        BrokerState::Crashed { .. } => ("crashed", "has been down"),
        BrokerState::Silent { .. } => ("stopped answering", "has not answered"),
        _ => ("died", "has been down"),
    };

    let ago_ms = view.at_ms.saturating_sub(outage.at_ms);
    let ago = format_duration_range(
        ago_ms,
        view.at_ms.saturating_sub(outage.earliest_ms.unwrap_or(outage.at_ms)),
    );
    if ago_ms < RECENT_MS {
        format!("{happened} {ago} ago")
    } else {
        format!("{has_lasted} for {ago}")
    }
}

/// The headline of a [`Problem::NodeDown`], with the effects in its group.
pub(super) fn node_down_headline(shown: ShownFinding<'_>) -> StatusHeadline {
    let ShownFinding { view, finding, all, .. } = shown;
    let Problem::NodeDown { node, state, outage } = &finding.problem else {
        return super::sentences_headline("DOWN", shown);
    };
    let keys = &recovery_hint(view, node.id);
    if let Some(diagnosis) = &finding.diagnosis
        && finding.plainly_down_node().is_none()
    {
        return diagnosis::cause_headline(shown, diagnosis, keys);
    }

    let mut effects = effect_spans(shown);
    if node.is_dedicated_controller {
        effects.splice(0..0, active_controller_span(view, *node));
    }

    if let down @ [_, _, ..] = &nodes_down_with(finding, all)[..] {
        let role = if node.is_dedicated_controller { "CONTROLLERS" } else { "BROKERS" };
        let subject = strong_span(describe_root_cause(finding, all));
        return new_headline(
            format!("{} {role} DOWN", down.len()),
            fit_sentences(subject, &effects, Some("H brings them back.")),
        );
    }

    if view
        .host
        .attached
        .as_ref()
        .is_some_and(|attached| attached.silent_from_start.contains(&node.id))
    {
        return attached::down_since_attach_headline(*node, state, &effects);
    }

    let subject = match outage {
        Some(outage) if !node.is_dedicated_controller => match failover_headline(shown, outage) {
            Some(headline) => return headline,
            None => strong_span(format!("{node:#} {}.", format_outage(view, outage))),
        },
        _ => symptom_span(finding),
    };
    let mut variants = fit_sentences(subject, &effects, Some(keys));

    // The label says that it is down, so a narrow headline has only what that means for the quorum.
    if node.is_dedicated_controller
        && let Some((_, active)) = active_controller_span(view, *node)
    {
        [variants[0], _, _] = fit_sentences(strong_span(active), &[], Some(keys));
    }
    new_headline(format!("{node} down").to_uppercase(), variants)
}

/// The symptoms of what follows from the nodes that are down, the worst first.
fn effect_spans(shown: ShownFinding<'_>) -> Vec<HeadlineSpan> {
    let effects =
        shown.group.findings.iter().filter(|one| !matches!(one.problem, Problem::NodeDown { .. }));
    let mut spans: Vec<HeadlineSpan> = effects.map(|one| plain_span(one.short_symptom())).collect();
    // Partitions without a leader have a finding for each set of candidates.
    spans.dedup();
    spans
}

/// The controller that is active while another one is down.
fn active_controller_span(view: &ClusterView, down: NodeName) -> Option<HeadlineSpan> {
    let is_active = |card: &&BrokerCard| {
        card.quorum == QuorumRoleView::Controller && card.state.is_responsive()
    };
    let active = view.node_name(view.nodes().find(is_active)?.id);

    let down_since_ms = view.node(down.id)?.since_ms;
    let mut events = view.timeline.events.iter();
    let has_taken_over = events.any(|event| {
        event.kind == TimelineEventKind::ControllerElected && event.at_ms >= down_since_ms
    });
    Some(plain_span(format!(
        "{active:#} {}.",
        if has_taken_over { "has taken over" } else { "is active" }
    )))
}

/// The headline while the controller is about to replace the leaders of a broker, or has just done
/// so. `None` if nothing fails over.
pub(super) fn failover_headline(
    shown: ShownFinding<'_>,
    outage: &OutageSummary,
) -> Option<StatusHeadline> {
    let view = shown.view;
    if outage.elected == 0 {
        let fence_at_ms =
            outage.fence_at_ms.filter(|at_ms| *at_ms > view.at_ms && view.totals.no_leader > 0)?;
        return Some(awaiting_fencing_headline(view, outage, fence_at_ms));
    }
    if view.at_ms >= outage.at_ms + RECENT_MS {
        return None;
    }

    let subject = strong_span(format!("Broker {} {}.", outage.broker, format_outage(view, outage)));
    let partitions = pluralize(u64::from(outage.elected), "partition");
    let new_leaders = if outage.elected == 1 { "a new leader" } else { "new leaders" };
    let took =
        format_duration_range(outage.took_at_least_ms.unwrap_or(outage.took_ms), outage.took_ms);
    let elected = plain_span(format!("{partitions} got {new_leaders} in {took}."));

    let leaderless = shown.all.iter().find(|one| matches!(one.problem, Problem::NoLeader { .. }));
    let is_lossless = outage.is_clean
        && leaderless.is_none()
        && view.host.attached.is_none()
        && !view.health.has_unaudited_election
        && view.health.lost.is_none();
    let further: Vec<HeadlineSpan> = match leaderless {
        Some(leaderless) => {
            let remedies = shown.group.remedy_sentences().into_iter().map(plain_span);
            [symptom_span(leaderless), elected].into_iter().chain(remedies).collect()
        }
        None if is_lossless => vec![elected, plain_span("Nothing acknowledged is lost.")],
        None => vec![elected],
    };

    let [mut short, medium, long] = fit_sentences(subject, &further, None);
    match leaderless {
        // The harm matters more than its cause.
        Some(leaderless) if short.get(1).is_none_or(|(tone, _)| *tone != HeadlineTextTone::Bad) => {
            short = vec![symptom_span(leaderless)]
        }
        None => {
            short.truncate(1);
            let new_leaders = pluralize(u64::from(outage.elected), "new leader");
            short.push(plain_span(format!(
                " {new_leaders}{}.",
                if is_lossless { ", nothing lost" } else { "" }
            )));
        }
        _ => {}
    }
    Some(new_headline("FAILOVER", [short, medium, long]))
}

fn awaiting_fencing_headline(
    view: &ClusterView,
    outage: &OutageSummary,
    fence_at_ms: u64,
) -> StatusHeadline {
    let silent = error_span(format!(
        "No heartbeat for {}. ",
        format_duration(view.at_ms.saturating_sub(outage.at_ms))
    ));
    let left = format_duration(fence_at_ms - view.at_ms);
    let count = view.partition_count(PartitionSeverity::NoLeader).shortened();
    let leaderless = strong_span(format!("{} no leader. ", count.with_verb("has", "have")));

    let short = vec![silent.clone(), strong_span(count.with_verb("waits.", "wait."))];
    let medium =
        vec![silent.clone(), leaderless.clone(), plain_span(format!("The election is in {left}."))];
    let long = vec![
        silent,
        leaderless,
        plain_span(format!("The controller elects when the session times out, in {left}.")),
    ];
    new_headline(format!("BROKER {} DOWN", outage.broker), [short, medium, long])
}

/// A broker is back, and its replicas are still out of sync.
pub(super) fn catch_up_headline(one: &BrokerCatchUpView, is_certain: bool) -> StatusHeadline {
    let fetches = if is_certain { "fetches" } else { "has to fetch" };
    let BrokerCatchUpView { broker, replicas, records, truncated, .. } = *one;
    let behind = pluralize(records, "record");
    let replicas = pluralize(u64::from(replicas), "replica");

    // Without a lag, only the change of the ISR is left. A paused simulation can stay there.
    if records == 0 && truncated == 0 {
        let text = vec![
            strong_span(format!("Broker {broker} is back, ")),
            plain_span(format!("with {replicas} outside the ISR.")),
        ];
        return new_headline("CATCHING UP", [text.clone(), text.clone(), text]);
    }

    let fetches_clause = match truncated {
        0 => format!("It {fetches} what it missed: "),
        _ => format!(
            "It truncated {} and {fetches} what it missed: ",
            pluralize(truncated, "unreplicated record")
        ),
    };

    new_headline(
        "CATCHING UP",
        [
            vec![
                strong_span(format!("Broker {broker} is back, ")),
                plain_span(format!("with a lag of {behind}.")),
            ],
            vec![
                strong_span(format!("Broker {broker} is back ")),
                plain_span(format!("and {fetches} what it missed: {behind} in {replicas}.")),
            ],
            vec![
                strong_span(format!("Broker {broker} is back. ")),
                plain_span(format!("{fetches_clause}{behind} in {replicas}.")),
            ],
        ],
    )
}
