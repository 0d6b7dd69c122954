//! The headline of an attached cluster if a broker does not respond.

use super::sentence::{HeadlineSeverity, StatusHeadline, bad, headline, plain, strong};
use crate::numbers::{format_duration, format_time, pluralize};
use kafkarium_observer::view::{ClusterView, ExplainSubject};

/// A broker has not responded since the console attached. When it failed is unknown.
pub(super) fn broker_down_since_attach(view: &ClusterView) -> Option<StatusHeadline> {
    let found = &view.host.attached.as_ref()?.silent_from_start;
    let outage = view.health.last_outage.as_ref().filter(|outage| outage.back_at_ms.is_none())?;
    let broker = outage.broker;
    if !found.contains(&broker) {
        return None;
    }
    let subject = strong(format!("Broker {broker} does not answer"));
    let missing = u64::from(view.totals.missing_copy);
    let are = if missing == 1 { "is" } else { "are" };
    let leaderless = pluralize(u64::from(view.totals.no_leader), "partition");
    let (level, follows) = match view.totals.no_leader {
        0 => (HeadlineSeverity::Notice, plain(format!("{} {are} under-replicated.", pluralize(missing, "partition")))),
        1 => (HeadlineSeverity::Bad, bad(format!("{leaderless} has no leader."))),
        _ => (HeadlineSeverity::Bad, bad(format!("{leaderless} have no leader."))),
    };
    let result = headline(
        format!("BROKER {broker} DOWN"),
        level,
        [
            vec![subject.clone(), plain(".")],
            vec![subject.clone(), plain(". "), follows.clone()],
            vec![subject, plain(". No response since this console connected. "), follows],
        ],
    );
    Some(result.with_subject(ExplainSubject::Broker(broker)))
}

/// No broker has responded for a while.
pub(super) fn cluster_unreachable(view: &ClusterView) -> Option<StatusHeadline> {
    let attached = view.host.attached.as_ref().filter(|attached| !attached.connection_errors.is_empty())?;
    let name = &view.host.name;
    if attached.is_login_refused {
        let sentence = vec![bad(format!("{name} refuses the login."))];
        return Some(headline("LOGIN REFUSED", HeadlineSeverity::Bad, [sentence.clone(), sentence.clone(), sentence]));
    }
    let Some(ago_ms) = attached.last_response_age_ms else {
        let sentence = vec![bad(format!("No broker answers at {name}."))];
        return Some(headline("NO ANSWER", HeadlineSeverity::Bad, [sentence.clone(), sentence.clone(), sentence]));
    };
    let ago = format_duration(ago_ms);
    let from = format_time(view, view.at_ms.saturating_sub(ago_ms), 0);
    Some(headline(
        "NO ANSWER",
        HeadlineSeverity::Bad,
        [
            vec![bad(format!("Nothing heard for {ago}."))],
            vec![bad(format!("Nothing heard from {name} for {ago}. ")), plain(format!("This is from {from}."))],
            vec![
                bad(format!("Nothing heard from {name} for {ago}. ")),
                plain(format!("What you see is from {from}, and may have changed.")),
            ],
        ],
    ))
}
