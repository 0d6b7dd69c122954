//! The headline of a healthy cluster: its load. A fault without a symptom does not change it.

use crate::headline::sentence::{
    StatusHeadline, key_hint_span, new_headline, plain_span, strong_span,
};
use crate::numbers::{format_count, pluralize};
use kafkarium_view::{BrokerId, BrokerState, ClusterView, ExplanationSubject};

/// The rate of an attached cluster is known after this time, in milliseconds.
const MEASURED_MS: u64 = 12_000;

/// The broker that has just returned and leads nothing yet, if a preferred election would change
/// that.
pub(super) fn rejoined_broker_without_leadership(view: &ClusterView) -> Option<BrokerId> {
    let back = view
        .health
        .last_outage
        .as_ref()
        .filter(|outage| outage.back_at_ms.is_some() && outage.elected > 0)?;
    let card = view.nodes().find(|card| card.id == back.broker)?;
    (view.health.awaits_preferred_election && card.state == BrokerState::Running).then_some(card.id)
}

/// Nothing is wrong.
pub(crate) fn healthy_headline(view: &ClusterView) -> StatusHeadline {
    let partitions = pluralize(u64::from(view.user_totals().partitions), "partition");
    let rate = view.user_totals().records_in_per_s.format(format_count);
    let unit = if rate == "1" { "record/s" } else { "records/s" };

    if let Some(back) = rejoined_broker_without_leadership(view) {
        return new_headline(
            "HEALTHY",
            [
                vec![strong_span(format!("All in sync. Broker {back} is back and leads none."))],
                vec![
                    strong_span(format!("All in sync. Broker {back} is back, and only follows. ")),
                    key_hint_span(":elect preferred changes that."),
                ],
                vec![
                    strong_span(format!(
                        "{partitions}, all replicas in sync. Broker {back} is back, and only \
                         follows. "
                    )),
                    key_hint_span(":elect preferred gives it its leaders back."),
                ],
            ],
        )
        .with_explanation_subject(ExplanationSubject::Broker(back));
    }

    if view.user_totals().records_in_per_s.is_zero() {
        // The rate of an attached cluster is known when its offsets have risen twice.
        let is_measured = view.host.attached.is_none() || view.at_ms >= MEASURED_MS;
        let writes = if is_measured { "No records arrive now." } else { "" };
        let sentence =
            vec![strong_span(format!("{partitions}, all replicas in sync. ")), plain_span(writes)];
        return new_headline("HEALTHY", [sentence.clone(), sentence.clone(), sentence]);
    }

    let short = vec![plain_span(format!("{partitions} in sync, {rate} {unit} in."))];
    let long = vec![plain_span(format!("{partitions}, all replicas in sync. {rate} {unit} in."))];
    new_headline("HEALTHY", [short, long.clone(), long])
}
