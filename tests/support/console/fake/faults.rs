//! The links of the scripted cluster: one that is cut one way, one that is slow both ways, one that
//! loses messages; and their details.

use super::NOW_MS;
use kafkarium_base::time::Instant;
use kafkarium_faults::{
    BrokerExit, CLIENTS, Fault, FaultId, FaultSet, LinkFaultTable, LinkFaults, fault_edits,
};
use kafkarium_view::{ActiveFault, BrokerId, LinkTraffic, LinkTrafficTable, NetworkLinkView};
use std::time::Duration;

/// The faults of links.
pub(crate) fn link_faults() -> Vec<ActiveFault> {
    active_faults(&[
        ("link lose clients to 3 5%", 69_000),
        ("link delay 3 4 120ms", 64_000),
        ("link cut 1 to 5", 8_400),
    ])
}

/// The fault of broker 2 after its kill, with an id that no fault of a link has.
pub(crate) fn killed_broker() -> ActiveFault {
    let mut faults = FaultSet::default();
    faults.set_observed(
        vec![Fault::Down(BrokerId(2), BrokerExit::Killed)],
        Instant::from_millis(NOW_MS - 2_400),
    );
    let row = faults.list(&LinkFaultTable::default(), Instant::from_millis(NOW_MS)).remove(0);
    ActiveFault { ids: vec![FaultId(0)], ..row }
}

/// The faults of some commands, each with its age in milliseconds.
fn active_faults(commands: &[(&str, u64)]) -> Vec<ActiveFault> {
    let mut faults = FaultSet::default();
    for (line, ago_ms) in commands {
        let edits = fault_edits(&line.parse().expect("a command")).expect("a fault");
        faults.apply(&edits, Instant::from_millis(NOW_MS - ago_ms));
    }
    faults.list(&LinkFaultTable::default(), Instant::from_millis(NOW_MS))
}

/// The details of a link: the one from 1 to 5 is cut, and so on.
pub(crate) fn link_view(ends: (BrokerId, BrokerId)) -> NetworkLinkView {
    let faults = match (ends.0.0, ends.1.0) {
        (1, 5) => LinkFaults { is_cut: true, ..LinkFaults::default() },
        (3, 4) | (4, 3) => LinkFaults {
            delay: Duration::from_millis(120),
            jitter: Duration::from_millis(40),
            ..LinkFaults::default()
        },
        (-1, 3) => LinkFaults { loss_per_million: 50_000, ..LinkFaults::default() },
        _ => LinkFaults::default(),
    };
    let is_between_brokers = ends.0 != CLIENTS && ends.1 != CLIENTS;
    NetworkLinkView {
        ends,
        faults,
        held: 0,
        since_ms: faults.is_cut.then_some(NOW_MS - 8_400),
        lost: if faults.is_cut { 1_204 } else { 0 },
        carries_records: is_between_brokers,
        carries_fetches: is_between_brokers,
        from_controller: ends.0.0 == 1,
        to_controller: ends.1.0 == 1,
        lag_time_max_ms: 30_000,
    }
}

/// The same traffic on all links between the running brokers and the clients.
pub(crate) fn link_traffic() -> LinkTrafficTable {
    let ends = [BrokerId(1), BrokerId(3), BrokerId(4), BrokerId(5), CLIENTS];
    let traffic = LinkTraffic { messages: Some(31), bytes: 48_200, over_ms: 1_000 };
    let counted = ends.into_iter().flat_map(|from| ends.map(|to| ((from, to), traffic))).collect();
    LinkTrafficTable { counted, is_complete: true }
}
