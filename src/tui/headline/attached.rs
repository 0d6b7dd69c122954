//! The headline of an attached cluster if a broker does not respond.

use super::sentence::{HeadlineSeverity, StatusHeadline, error_span, new_headline, plain_span, strong_span};
use crate::numbers::{format_cluster_time, format_duration, pluralize};
use kafkarium_view::{ClusterView, ExplanationSubject};

/// A broker has not responded since the console attached. When it failed is unknown.
pub(super) fn down_since_attach_headline(view: &ClusterView) -> Option<StatusHeadline> {
    let found = &view.host.attached.as_ref()?.silent_from_start;
    let outage = view.health.last_outage.as_ref().filter(|outage| outage.back_at_ms.is_none())?;
    let broker = outage.broker;
    if !found.contains(&broker) {
        return None;
    }
    let subject = strong_span(format!("Broker {broker} does not answer"));
    let missing = u64::from(view.totals.missing_copy);
    let are = if missing == 1 { "is" } else { "are" };
    let leaderless = pluralize(u64::from(view.totals.no_leader), "partition");
    let (level, follows) = match view.totals.no_leader {
        0 => (
            HeadlineSeverity::Notice,
            plain_span(format!("{} {are} under-replicated.", pluralize(missing, "partition"))),
        ),
        1 => (HeadlineSeverity::Bad, error_span(format!("{leaderless} has no leader."))),
        _ => (HeadlineSeverity::Bad, error_span(format!("{leaderless} have no leader."))),
    };
    let result = new_headline(
        format!("BROKER {broker} DOWN"),
        level,
        [
            vec![subject.clone(), plain_span(".")],
            vec![subject.clone(), plain_span(". "), follows.clone()],
            vec![subject, plain_span(". No response since this console connected. "), follows],
        ],
    );
    Some(result.with_explanation_subject(ExplanationSubject::Broker(broker)))
}

/// No broker has responded for a while.
pub(super) fn unreachable_headline(view: &ClusterView) -> Option<StatusHeadline> {
    let attached = view.host.attached.as_ref().filter(|attached| !attached.connection_errors.is_empty())?;
    let name = &view.host.name;
    if attached.is_login_refused {
        let sentence = vec![error_span(format!("{name} refuses the login."))];
        return Some(new_headline(
            "LOGIN REFUSED",
            HeadlineSeverity::Bad,
            [sentence.clone(), sentence.clone(), sentence],
        ));
    }
    let Some(ago_ms) = attached.last_response_age_ms else {
        let sentence = vec![error_span(format!("No broker answers at {name}."))];
        return Some(new_headline("NO ANSWER", HeadlineSeverity::Bad, [sentence.clone(), sentence.clone(), sentence]));
    };
    let ago = format_duration(ago_ms);
    let from = format_cluster_time(view, view.at_ms.saturating_sub(ago_ms), 0);
    Some(new_headline(
        "NO ANSWER",
        HeadlineSeverity::Bad,
        [
            vec![error_span(format!("Nothing heard for {ago}."))],
            vec![
                error_span(format!("Nothing heard from {name} for {ago}. ")),
                plain_span(format!("This is from {from}.")),
            ],
            vec![
                error_span(format!("Nothing heard from {name} for {ago}. ")),
                plain_span(format!("What you see is from {from}, and may have changed.")),
            ],
        ],
    ))
}
