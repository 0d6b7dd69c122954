//! The effects of a command as a list, and the details of a link, from the same snapshots on every host.
//!
//! Invariants: the effects are counted, never estimated. A broker without a recent report is listed as such, so a short
//! list means few effects, not missing data.
//!
//! Not here: the short prediction (`forecast`), and the display.

use super::Observer;
use super::broker::ObservedBroker;
use super::forecast::OutageForecast;
use crate::observation::ObservedClusterInfo;
use crate::observation::active_faults::ObservedFaults;
use crate::observation::broker_resolver::BrokerResolver;
use crate::observation::brokers::ObservedBrokers;
use crate::observation::brokers::controller::ObservedController;
use crate::observation::forecast::Forecaster;
use crate::observation::metadata::ObservedMetadata;
use crate::observation::partitions::ObservedPartitions;
use kafkarium_command::values::format_duration_arg;
use kafkarium_command::{BrokerSelector, Command, DiskFaultCommand, parse_line};
use kafkarium_faults::{CLIENTS, Link, LinkFaults};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{
    ClusterTime, CommandEffectSeverity, CommandForecast, CommandForecastItem, FaultKind, FaultsScreenDataRequest,
    FaultsScreenDataResponse, LinkReplicationStats, LinkTraffic, NetworkLinkView, PredictedFaultEffectKind,
};
use std::time::Duration;

/// The maximum age of a broker's report that counts as present, in milliseconds.
const FRESH_MS: u64 = 2_000;

/// How a broker is lost.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum BrokerOutageCause {
    /// At once, and other brokers notice.
    Killed,
    /// At once: data that was not synced is lost.
    PowerLoss,
    /// By a controlled shutdown: its leaders move first.
    ControlledShutdown,
    /// Its process remains, but does not answer.
    Suspended,
}

fn impact_item(
    kind: PredictedFaultEffectKind,
    count: impl Into<Option<u64>>,
    text: impl Into<String>,
) -> CommandForecastItem {
    CommandForecastItem { kind, count: count.into(), text: text.into() }
}

/// `partition gets`, `partitions get`.
fn format_partition_phrase(count: usize, one: &str, more: &str) -> String {
    if count == 1 { format!("partition {one}") } else { format!("partitions {more}") }
}

/// `: orders-0`, `: orders-0 and 3 more`.
fn format_names_suffix(names: &[String]) -> String {
    match names {
        [] => String::new(),
        [only] => format!(": {only}"),
        [first, others @ ..] => format!(": {first} and {} more", others.len()),
    }
}

/// Builds the data of the Faults screen.
pub(crate) struct FaultImpactReader<'a> {
    setup: &'a ObservedClusterInfo,
    time: ClusterTime,
    brokers: &'a ObservedBrokers,
    controller: &'a ObservedController,
    metadata: &'a ObservedMetadata,
    partitions: &'a ObservedPartitions,
    faults: &'a ObservedFaults,
    resolver: BrokerResolver<'a>,
    forecaster: Forecaster<'a>,
}

impl<'a> FaultImpactReader<'a> {
    pub(crate) fn new(observer: &'a Observer) -> FaultImpactReader<'a> {
        FaultImpactReader {
            setup: observer.host.setup(),
            time: observer.timeline.time(),
            brokers: &observer.brokers,
            controller: &observer.controller,
            metadata: &observer.metadata,
            partitions: &observer.partitions,
            faults: &observer.faults,
            resolver: BrokerResolver::new(observer),
            forecaster: Forecaster::new(observer),
        }
    }

    /// The data of the Faults screen.
    pub(super) fn faults_view(&self, request: &FaultsScreenDataRequest) -> FaultsScreenDataResponse {
        let impact = |line: &String| CommandForecast { line: line.clone(), points: self.command_impact_items(line) };
        FaultsScreenDataResponse {
            link: request.link.filter(|(from, to)| from != to).map(|link| self.link_view(link)),
            impact: request.line.as_ref().map(impact),
        }
    }

    fn command_impact_items(&self, line: &str) -> Vec<CommandForecastItem> {
        let Ok(command) = parse_line(line) else {
            return vec![impact_item(PredictedFaultEffectKind::Unknown, None, "not known")];
        };
        let effect = self.forecaster.predict_effect(&command);
        let is_refused = effect.as_ref().is_some_and(|effect| effect.severity == CommandEffectSeverity::Refused);

        // A command that takes brokers down gets a list of effects, and any other its short prediction.
        let outage = match &command {
            Command::Kill { who: selector }
            | Command::Disk(DiskFaultCommand::Full { who: selector } | DiskFaultCommand::Fail { who: selector })
            | Command::Wipe { who: selector } => Some((selector, BrokerOutageCause::Killed)),
            Command::Powerloss { who: selector, .. } => Some((selector, BrokerOutageCause::PowerLoss)),
            Command::Suspend { who: selector } => Some((selector, BrokerOutageCause::Suspended)),
            Command::Stop { who: selector } | Command::Restart { who: selector } => {
                Some((selector, BrokerOutageCause::ControlledShutdown))
            }
            _ => None,
        };
        let down = outage.and_then(|(selector, cause)| Some((self.resolve_live_brokers(selector)?, cause)));
        match (down, effect) {
            (Some((down, cause)), _) if !is_refused => self.outage_impact_items(&down, cause),
            (_, Some(effect)) => vec![impact_item(PredictedFaultEffectKind::Other(effect.severity), None, effect.text)],
            (_, None) => vec![impact_item(PredictedFaultEffectKind::Unknown, None, "not known")],
        }
    }

    /// The brokers that an argument means, if all of them are up.
    fn resolve_live_brokers(&self, selector: &BrokerSelector) -> Option<Vec<BrokerId>> {
        let brokers = self.resolver.resolve_brokers(selector).ok()?;
        let is_down = |id: &BrokerId| self.brokers.get(*id).is_none_or(|broker| broker.state.is_dead());
        (!brokers.iter().any(is_down)).then_some(brokers)
    }

    fn outage_impact_items(&self, down: &[BrokerId], cause: BrokerOutageCause) -> Vec<CommandForecastItem> {
        let impact = self.forecaster.outage_impact(down);
        let mut items = partition_impact_items(&impact, cause);
        items.extend(self.quorum_impact_item(down));

        match cause {
            BrokerOutageCause::PowerLoss => {
                items.push(impact_item(
                    PredictedFaultEffectKind::Unknown,
                    None,
                    "data that it has not synced is lost; the amount is unknown",
                ));
            }
            BrokerOutageCause::Suspended => {
                let session = Duration::from_millis(self.setup.cluster.broker_session_timeout_ms);
                let text = format!("no broker notices: it is fenced after {}", format_duration_arg(session));
                items.push(impact_item(PredictedFaultEffectKind::Other(CommandEffectSeverity::Notice), None, text));
            }
            BrokerOutageCause::Killed | BrokerOutageCause::ControlledShutdown => {}
        }

        items.extend(self.missing_data_items(down, &impact));
        if items.is_empty() {
            items.push(impact_item(
                PredictedFaultEffectKind::Other(CommandEffectSeverity::Harmless),
                None,
                "no partition needs it",
            ));
        }
        items
    }

    fn quorum_impact_item(&self, down: &[BrokerId]) -> Option<CommandForecastItem> {
        let (up, voters, needed) = self.forecaster.voter_counts_without(down);
        let (up_now, ..) = self.forecaster.voter_counts_without(&[]);
        let had_quorum = up_now >= needed;
        if had_quorum && up < needed && voters > 0 {
            let text = format!("no controller: quorum keeps {up} of {voters}");
            return Some(impact_item(PredictedFaultEffectKind::NoQuorum, None, text));
        }

        let moves = self.controller.active().is_some_and(|controller| down.contains(&controller));
        moves.then(|| {
            impact_item(PredictedFaultEffectKind::Quorum, None, format!("controller moves; {up} of {voters} voters up"))
        })
    }

    /// What is not known, and why.
    fn missing_data_items(&self, down: &[BrokerId], impact: &OutageForecast) -> Vec<CommandForecastItem> {
        if self.metadata.image().brokers.is_empty() {
            return vec![impact_item(PredictedFaultEffectKind::Unknown, None, "not known: no broker has reported yet")];
        }

        let mut items = Vec::new();
        if impact.unreported > 0 {
            let text = format!(
                "{} of which it has reported nothing: not known",
                format_partition_phrase(impact.unreported, "", "").trim_end()
            );
            items.push(impact_item(PredictedFaultEffectKind::Unknown, impact.unreported as u64, text));
        }

        for broker in down.iter().filter_map(|id| self.brokers.get(*id)) {
            let age_ms = self.time.at_ms.saturating_sub(broker.snapshot_at_ms);
            if age_ms > FRESH_MS {
                let text = format!(
                    "{} has reported nothing for {}: the rest is not known",
                    broker.id,
                    format_duration_arg(Duration::from_secs(age_ms / 1_000))
                );
                items.push(impact_item(PredictedFaultEffectKind::Unknown, None, text));
            }
        }
        items
    }

    fn link_view(&self, link: Link) -> NetworkLinkView {
        let (from, to) = link;
        let report = self.faults.link_report(link);
        let faults = report.map_or(LinkFaults::default(), |report| report.faults);
        let copies = self.link_replication_stats(from, to);
        let reverse_copies = self.link_replication_stats(to, from);

        // A fetch needs both directions, so a follower leaves the ISR if either one has stopped.
        let has_replicas_in_sync = copies.in_sync > 0 || reverse_copies.in_sync > 0;
        let stopped_ms = [link, (to, from)].into_iter().filter_map(|link| self.stopped_since_ms(link)).min();
        let lag_time_max_ms = self.setup.cluster.replica_lag_time_max_ms;
        let leaves_isr_at_ms = stopped_ms.filter(|_| has_replicas_in_sync).map(|since_ms| since_ms + lag_time_max_ms);

        NetworkLinkView {
            ends: link,
            faults: LinkFaults { is_cut: faults.is_cut || self.has_cut_fault(link), ..faults },
            held: report.map_or(0, |report| report.held),
            since_ms: self.faulty_since_ms(link),
            lost: report.map_or(0, |report| report.lost),
            traffic: self.link_traffic(link),
            copies,
            reverse_copies,
            from_controller: self.controller.active() == Some(from),
            to_controller: self.controller.active() == Some(to),
            leaves_isr_at_ms,
            lag_time_max_ms,
        }
    }

    /// The plan of a simulation can cut links too: only the list of faults has those, and not the report of the link.
    fn has_cut_fault(&self, link: Link) -> bool {
        self.faults.active().iter().any(|fault| fault.kind == FaultKind::LinkCut && fault.links.contains(&link))
    }

    /// The start of the oldest active fault of a link.
    fn faulty_since_ms(&self, link: Link) -> Option<u64> {
        self.faults.active().iter().filter(|fault| fault.links.contains(&link)).map(|fault| fault.since_ms).min()
    }

    /// The same, if the link is cut or holds its messages.
    fn stopped_since_ms(&self, link: Link) -> Option<u64> {
        let is_held = self.faults.link_report(link).is_some_and(|report| report.faults.is_held);
        self.faulty_since_ms(link).filter(|_| is_held || self.has_cut_fault(link))
    }

    /// The traffic of a link, if its host counts it. The bytes of clients come from the brokers.
    fn link_traffic(&self, link: Link) -> Option<LinkTraffic> {
        let rates = |id: BrokerId| self.brokers.get(id).map(ObservedBroker::byte_rates);
        let of_clients = match link {
            (CLIENTS, broker) => rates(broker).map(|rates| rates.in_per_s),
            (broker, CLIENTS) => rates(broker).map(|rates| rates.out_per_s),
            _ => None,
        };
        if let Some(bytes) = of_clients {
            return Some(LinkTraffic { messages: None, bytes, over_ms: 1_000 });
        }
        self.faults.counted_traffic(link)
    }

    /// Partitions that one broker leads and another replicates.
    fn link_replication_stats(&self, leader: BrokerId, follower: BrokerId) -> LinkReplicationStats {
        let mut copies = LinkReplicationStats::default();
        if leader == CLIENTS || follower == CLIENTS {
            return copies;
        }

        for partition in self.partitions.iter() {
            let state = &partition.state;
            if state.leader != Some(leader) || !state.replicas.contains(&follower) {
                continue;
            }
            copies.partitions += 1;
            copies.in_sync += u32::from(state.isr.contains(&follower));
            copies.behind += partition.replica_lag(follower);
        }
        copies
    }
}

fn partition_impact_items(impact: &OutageForecast, cause: BrokerOutageCause) -> Vec<CommandForecastItem> {
    let mut items = Vec::new();
    let until = if cause == BrokerOutageCause::ControlledShutdown { " until it is back" } else { "" };

    if impact.moved > 0 {
        let text = match cause {
            BrokerOutageCause::ControlledShutdown => {
                format_partition_phrase(impact.moved, "moves its leader first", "move their leaders first")
            }
            _ => format_partition_phrase(impact.moved, "gets a new leader", "get a new leader"),
        };
        items.push(impact_item(PredictedFaultEffectKind::NewLeader, impact.moved as u64, text));
    }

    if !impact.leaderless.is_empty() {
        let count = impact.leaderless.len();
        let text = format_partition_phrase(count, "loses its last in-sync replica", "lose their last in-sync replica");
        items.push(impact_item(
            PredictedFaultEffectKind::Offline,
            count as u64,
            format!("{text}{}", format_names_suffix(&impact.leaderless)),
        ));
    }

    if !impact.below_min_isr.is_empty() {
        let count = impact.below_min_isr.len();
        let text = format_partition_phrase(count, "drops below min ISR", "drop below min ISR");
        items.push(impact_item(
            PredictedFaultEffectKind::BelowMin,
            count as u64,
            format!("{text}: writes refused{until}"),
        ));
    }

    if impact.fewer_in_sync > 0 {
        let text = format_partition_phrase(impact.fewer_in_sync, "is", "are");
        items.push(impact_item(
            PredictedFaultEffectKind::FewerReplicas,
            impact.fewer_in_sync as u64,
            format!("{text} under-replicated{until}"),
        ));
    }

    if impact.at_risk > 0 && cause != BrokerOutageCause::ControlledShutdown {
        let text = if impact.at_risk == 1 {
            "record not replicated yet: at risk"
        } else {
            "records not replicated yet: at risk"
        };
        items.push(impact_item(PredictedFaultEffectKind::AtRisk, impact.at_risk, text));
    }
    items
}
