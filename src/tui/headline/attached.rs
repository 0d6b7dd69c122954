//! The headline of an attached cluster if a broker does not answer.

use super::sentence::{Headline, HeadlineLevel, bad, headline, plain, strong};
use crate::numbers::{format_span, format_time, plural};
use kafkarium_observer::view::{ClusterView, ExplainSubject};

/// A broker has not answered since the console attached. When it failed is unknown.
pub(super) fn down_since_attach(view: &ClusterView) -> Option<Headline> {
    let found = &view.host.attached.as_ref()?.silent_from_start;
    let death = view.health.last_outage.as_ref().filter(|death| death.back_at_ms.is_none())?;
    let broker = death.broker;
    if !found.contains(&broker) {
        return None;
    }
    let subject = strong(format!("Broker {broker} does not answer"));
    let missing = u64::from(view.totals.missing_copy);
    let are = if missing == 1 { "is" } else { "are" };
    let leaderless = plural(u64::from(view.totals.no_leader), "partition");
    let (mood, follows) = match view.totals.no_leader {
        0 => (HeadlineLevel::Notice, plain(format!("{} {are} under-replicated.", plural(missing, "partition")))),
        1 => (HeadlineLevel::Bad, bad(format!("{leaderless} has no leader."))),
        _ => (HeadlineLevel::Bad, bad(format!("{leaderless} have no leader."))),
    };
    let result = headline(
        format!("BROKER {broker} DOWN"),
        mood,
        [
            vec![subject.clone(), plain(".")],
            vec![subject.clone(), plain(". "), follows.clone()],
            vec![subject, plain(". No response since this console connected. "), follows],
        ],
    );
    Some(result.about(ExplainSubject::Broker(broker)))
}

/// No broker has answered for a while.
pub(super) fn no_response(view: &ClusterView) -> Option<Headline> {
    let attached = view.host.attached.as_ref().filter(|attached| !attached.connection_errors.is_empty())?;
    let name = &view.host.name;
    if attached.is_login_refused {
        let sentence = vec![bad(format!("{name} refuses the login."))];
        return Some(headline("LOGIN REFUSED", HeadlineLevel::Bad, [sentence.clone(), sentence.clone(), sentence]));
    }
    let Some(ago_ms) = attached.last_response_age_ms else {
        let sentence = vec![bad(format!("No broker answers at {name}."))];
        return Some(headline("NO ANSWER", HeadlineLevel::Bad, [sentence.clone(), sentence.clone(), sentence]));
    };
    let ago = format_span(ago_ms);
    let from = format_time(view, view.at_ms.saturating_sub(ago_ms), 0);
    Some(headline(
        "NO ANSWER",
        HeadlineLevel::Bad,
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
