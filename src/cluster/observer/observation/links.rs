//! The faults of a link and what uses it, and the traffic of all links.

use super::Observer;
use kafkarium_faults::{CLIENTS, FaultKind, Link, LinkFaults};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{LinkTraffic, LinkTrafficTable, NetworkLinkView};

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
        carries_records: follows(to, from),
        carries_fetches: follows(from, to),
        from_controller: observer.controller.active() == Some(from),
        to_controller: observer.controller.active() == Some(to),
        lag_time_max_ms: observer.host.setup().cluster.replica_lag_time_max_ms,
    }
}

/// The traffic of the links that the host counts. The bytes of clients come from the brokers.
pub(super) fn link_traffic(observer: &Observer) -> LinkTrafficTable {
    let mut table = LinkTrafficTable::default();
    if observer.host.is_attached() {
        return table;
    }

    for &link in observer.faults.links().keys() {
        if let Some(traffic) = observer.faults.counted_traffic(link) {
            table.counted.insert(link, traffic);
        }
    }
    // A host that counts messages reports a link from its first message on.
    table.is_complete = !table.counted.is_empty();

    let in_one_second = |bytes| LinkTraffic { messages: None, bytes, over_ms: 1_000 };
    for broker in observer.brokers.iter() {
        let rates = broker.byte_rates();
        table.counted.insert((CLIENTS, broker.id), in_one_second(rates.in_per_s));
        table.counted.insert((broker.id, CLIENTS), in_one_second(rates.out_per_s));
    }
    table
}
