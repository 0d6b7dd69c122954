//! The details of a link: its faults, its traffic, and what uses it.

use super::Observer;
use super::broker::ObservedBroker;
use kafkarium_faults::{CLIENTS, FaultKind, Link, LinkFaults};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{LinkTraffic, NetworkLinkView};

pub(super) fn link_view(observer: &Observer, link: Link) -> NetworkLinkView {
    let (from, to) = link;
    let report = observer.faults.link_report(link);
    let faults = report.map_or(LinkFaults::default(), |report| report.faults);

    // The plan of a simulation can cut links too: only the list of faults has those, and not the
    // report of the link.
    let active = observer.faults.active().iter().filter(|fault| fault.links.contains(&link));
    let is_cut = faults.is_cut || active.clone().any(|fault| fault.kind == FaultKind::LinkCut);

    let follows = |follower: BrokerId, leader: BrokerId| {
        observer
            .partitions
            .iter()
            .any(|one| one.state.leader == Some(leader) && one.state.replicas.contains(&follower))
    };
    NetworkLinkView {
        ends: link,
        faults: LinkFaults { is_cut, ..faults },
        held: report.map_or(0, |report| report.held),
        since_ms: active.map(|fault| fault.since_ms).min(),
        lost: report.map_or(0, |report| report.lost),
        traffic: link_traffic(observer, link),
        carries_records: follows(to, from),
        carries_fetches: follows(from, to),
        from_controller: observer.controller.active() == Some(from),
        to_controller: observer.controller.active() == Some(to),
        lag_time_max_ms: observer.host.setup().cluster.replica_lag_time_max_ms,
    }
}

/// The traffic of a link, if its host counts it. The bytes of clients come from the brokers.
fn link_traffic(observer: &Observer, link: Link) -> Option<LinkTraffic> {
    let rates = |id: BrokerId| observer.brokers.get(id).map(ObservedBroker::byte_rates);
    let of_clients = match link {
        (CLIENTS, broker) => rates(broker).map(|rates| rates.in_per_s),
        (broker, CLIENTS) => rates(broker).map(|rates| rates.out_per_s),
        _ => None,
    };
    match of_clients {
        Some(bytes) => Some(LinkTraffic { messages: None, bytes, over_ms: 1_000 }),
        None => observer.faults.counted_traffic(link),
    }
}
