//! `status`: the health of the cluster in a few lines.

use super::{BrokerInfo, Host};
use crate::racks;
use kafkarium_command::Reply;
use kafkarium_command::predicate::ClusterMetric;
use kafkarium_command::values::pluralize;
use kafkarium_observer::cluster_api::ReportScope;
use kafkarium_observer::view::BrokerState;
use serde_json::json;

/// Adds the address of the HTTP API.
pub fn with_http_url(status: Reply, url: Option<&str>) -> Reply {
    match (status, url) {
        (Reply::Done { text, mut data }, Some(url)) => {
            data["http"] = json!(url);
            Reply::Done { text: format!("{text}\nHTTP: {url}"), data }
        }
        (status, _) => status,
    }
}

/// Brokers, partitions, faults, and the state of our own records.
pub(super) fn execute_status(host: &mut impl Host) -> Reply {
    let brokers = host.list_brokers();
    let partitions = host.metadata_image().map_or(0, |image| image.partitions().count());
    let (controller, [leaderless, out_of_sync, faults], ledger) =
        host.query_cluster(&ReportScope::BROKERS, |cluster| {
            let counts = |wanted: [ClusterMetric; 3]| wanted.map(|what| cluster.cluster_metric(what).unwrap_or(0));
            let ledger = cluster.cluster_metric(ClusterMetric::Acked).map(|acked| {
                (acked, counts([ClusterMetric::Lost, ClusterMetric::Duplicated, ClusterMetric::Reordered]))
            });
            (
                cluster.controller().flatten(),
                counts([ClusterMetric::Leaderless, ClusterMetric::UnderReplicated, ClusterMetric::Faults]),
                ledger,
            )
        });
    let is_up = |broker: &&BrokerInfo| broker.state == BrokerState::Running;
    let up = brokers.iter().filter(is_up).count();
    let mut lines = vec![match controller {
        Some(id) => format!("{up} of {} brokers are up, {id} is the controller", brokers.len()),
        None => format!("{up} of {} brokers are up, there is no controller", brokers.len()),
    }];
    let racks = racks::describe(brokers.iter().map(|broker| (broker.id, broker.rack.as_deref())));
    lines.extend(racks.as_ref().map(|(text, _)| text.clone()));
    let others = brokers.iter().filter(|broker| !is_up(broker));
    lines.extend(others.map(|broker| format!("broker {}: {}", broker.id, broker.state.description())));
    // If no broker answers, the partitions are not known.
    let is_known = brokers.iter().any(|broker| broker.state.is_responsive());
    lines.extend(is_known.then(|| {
        let partitions = pluralize(partitions, "partition");
        format!("{partitions}, {leaderless} without a leader, {out_of_sync} under-replicated")
    }));
    lines.push(match faults {
        0 => "no active fault".to_owned(),
        1 => "1 active fault: `heal` ends it".to_owned(),
        faults => format!("{faults} active faults: `heal` ends them"),
    });
    lines.extend(ledger.map(|(acked, [lost, duplicated, reordered])| {
        format!("{acked} records acknowledged, {lost} lost, {duplicated} read twice, {reordered} out of order")
    }));
    let states = brokers.iter().map(|broker| (broker.id.to_string(), json!(broker.state.name())));
    let data = json!({
        "racks": racks.map(|(_, data)| data),
        "brokers": states.collect::<serde_json::Map<_, _>>(),
        "controller": controller.map(|id| id.0),
        "partitions": is_known.then(|| {
            json!({ "all": partitions, "leaderless": leaderless, "under_replicated": out_of_sync })
        }),
        "faults": faults,
        "records": ledger.map(|(acked, [lost, duplicated, reordered])| {
            json!({ "acked": acked, "lost": lost, "duplicated": duplicated, "reordered": reordered })
        }),
    });
    Reply::with_data(lines.join("\n"), data)
}
