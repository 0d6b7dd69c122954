//! The links of the scripted cluster: one that is cut one way, one that is slow both ways, one that loses messages; and their details.

use super::NOW_MS;
use kafkarium_base::time::Instant;
use kafkarium_faults::{BrokerExit, CLIENTS, Fault, FaultId, FaultSet, LinkFaultTable, LinkFaults, fault_edits};
use kafkarium_view::{
    ActiveFault, BrokerId, CommandEffectSeverity, CommandForecast, CommandForecastItem, FaultsScreenDataRequest,
    FaultsScreenDataResponse, LinkReplicationStats, LinkTraffic, NetworkLinkView, PredictedFaultEffectKind,
};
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
    faults.set_observed(vec![Fault::Down(BrokerId(2), BrokerExit::Killed)], Instant::from_millis(NOW_MS - 2_400));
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

/// The details that the screen requests.
pub(crate) fn view(request: FaultsScreenDataRequest) -> Box<FaultsScreenDataResponse> {
    Box::new(FaultsScreenDataResponse { link: request.link.map(link_view), impact: request.line.map(forecast) })
}

/// The details of a link: the one from 1 to 5 is cut, and so on.
fn link_view(ends: (BrokerId, BrokerId)) -> NetworkLinkView {
    let faults = match (ends.0.0, ends.1.0) {
        (1, 5) => LinkFaults { is_cut: true, ..LinkFaults::default() },
        (3, 4) | (4, 3) => {
            LinkFaults { delay: Duration::from_millis(120), jitter: Duration::from_millis(40), ..LinkFaults::default() }
        }
        (-1, 3) => LinkFaults { loss_per_million: 50_000, ..LinkFaults::default() },
        _ => LinkFaults::default(),
    };
    let copies = |partitions, in_sync, behind| LinkReplicationStats { partitions, in_sync, behind };
    NetworkLinkView {
        ends,
        faults,
        held: 0,
        since_ms: faults.is_cut.then_some(NOW_MS - 8_400),
        lost: if faults.is_cut { 1_204 } else { 0 },
        traffic: (ends.0.0 != 2).then_some(LinkTraffic { messages: Some(31), bytes: 48_200, over_ms: 1_000 }),
        copies: if ends.0 == CLIENTS || ends.1 == CLIENTS { copies(0, 0, 0) } else { copies(4, 3, 120) },
        reverse_copies: if ends.0 == CLIENTS || ends.1 == CLIENTS { copies(0, 0, 0) } else { copies(2, 2, 0) },
        from_controller: ends.0.0 == 1,
        to_controller: ends.1.0 == 1,
        leaves_isr_at_ms: faults.is_cut.then_some(NOW_MS + 21_600),
        lag_time_max_ms: 30_000,
    }
}

/// The effect of a line; broker 5 has not reported anything.
fn forecast(line: String) -> CommandForecast {
    let point = |kind, count: Option<u64>, text: &str| CommandForecastItem { kind, count, text: text.to_owned() };
    let points = match line.as_str() {
        "kill 5" => vec![point(PredictedFaultEffectKind::Unknown, None, "not known: no broker has reported yet")],
        "start 2" => {
            vec![point(
                PredictedFaultEffectKind::Other(CommandEffectSeverity::Notice),
                None,
                "It copies what it missed in 11 partitions.",
            )]
        }
        _ => vec![
            point(PredictedFaultEffectKind::NewLeader, Some(8), "partitions elect a new leader"),
            point(
                PredictedFaultEffectKind::Offline,
                Some(2),
                "partitions lose their last in-sync copy: orders-0 and 1 more",
            ),
            point(PredictedFaultEffectKind::BelowMin, Some(5), "partitions drop below min ISR: writes refused"),
            point(PredictedFaultEffectKind::AtRisk, Some(31), "records are not copied yet: lost if acks=1"),
            point(PredictedFaultEffectKind::NoQuorum, None, "quorum keeps 1 of 3 voters: no controller"),
        ],
    };
    CommandForecast { line, points }
}
