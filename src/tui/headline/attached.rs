//! The headline of an attached cluster if a broker does not respond.

use super::sentence::{
    HeadlineSpan, StatusHeadline, error_span, fit_sentences, new_headline, plain_span, strong_span,
};
use crate::numbers::{format_cluster_time, format_duration, pluralize};
use kafkarium_view::{BrokerState, ClusterView, NodeName, SilentBroker};

/// A broker does not answer, and its cluster lists it.
pub(super) fn silent_broker_headline(silent: SilentBroker) -> StatusHeadline {
    let short = format!("Broker {} does not answer this machine", silent.broker);
    let medium = format!("{short}; the cluster still lists it.");
    let long = SilentBroker { leaders: silent.leaders.shortened(), ..silent }.sentence();
    let variants = [format!("{short}."), medium, long].map(|text| vec![strong_span(text)]);
    new_headline("UNREACHABLE", variants)
}

/// A broker has not responded since the console attached. When it failed is unknown.
pub(super) fn down_since_attach_headline(
    node: NodeName,
    state: &BrokerState,
    effects: &[HeadlineSpan],
) -> StatusHeadline {
    let is_unlisted =
        matches!(state, BrokerState::Silent { reason } if reason == BrokerState::NOT_LISTED);
    let subject = strong_span(format!(
        "{node:#} {}.",
        if is_unlisted { "is fenced or down" } else { "does not answer" }
    ));
    let further = [effects, &[plain_span("That began before this console connected.")]].concat();
    new_headline(format!("{node} down").to_uppercase(), fit_sentences(subject, &further, None))
}

/// No broker has responded for a while.
pub(super) fn unreachable_headline(view: &ClusterView) -> StatusHeadline {
    let attached = view.host.attached.clone().unwrap_or_default();
    let name = &view.host.name;

    if attached.is_login_refused {
        let sentence = vec![error_span(format!("{name} refuses the login."))];
        return new_headline("LOGIN REFUSED", [sentence.clone(), sentence.clone(), sentence]);
    }
    let Some(ago_ms) = attached.last_response_age_ms else {
        let sentence = vec![error_span(format!("No broker answers at {name}."))];
        return new_headline("NO ANSWER", [sentence.clone(), sentence.clone(), sentence]);
    };

    let ago = format_duration(ago_ms);
    let from = format_cluster_time(view, view.at_ms.saturating_sub(ago_ms), 0);
    new_headline(
        "NO ANSWER",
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
    )
}

/// No problem is observed, and the cluster has not described its quorum.
pub(super) fn unknown_quorum_headline(view: &ClusterView) -> StatusHeadline {
    if view.host.attached.as_ref().is_some_and(|attached| attached.is_controller_silent) {
        let sentence = |rest: &str| {
            vec![strong_span("DescribeQuorum times out. "), plain_span(rest.to_owned())]
        };
        let long =
            sentence("There may be no controller, or the brokers have not found the new one yet.");
        return new_headline("QUORUM UNKNOWN", [sentence(""), long.clone(), long]);
    }

    let partitions = pluralize(u64::from(view.user_totals().partitions), "partition");
    let sentence = |state: &str| {
        vec![strong_span(format!("{partitions}{state}. ")), plain_span("The quorum is unknown.")]
    };
    let long = sentence(", all replicas in sync");
    new_headline("IN SYNC", [sentence(" in sync"), long.clone(), long])
}

/// No problem is observed, and the cluster names only the leaders of its partitions.
pub(super) fn unknown_replicas_headline(view: &ClusterView) -> StatusHeadline {
    let partitions = pluralize(u64::from(view.user_totals().partitions), "partition");
    let sentence = vec![
        strong_span(format!("{partitions} with a leader. ")),
        plain_span("Replicas are not reported."),
    ];
    new_headline("ONLINE", [sentence.clone(), sentence.clone(), sentence])
}
