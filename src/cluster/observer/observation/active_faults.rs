//! The active faults in the observer: their badges, the events that last as long as they do, and
//! the state of links.

use super::timeline::{HostEventDescription, ObservedTimeline};
use crate::meter::RateMeter;
use kafkarium_engine::observe::CausalEventId;
use kafkarium_faults::{
    ActiveFault, CLIENTS, FaultCategory, FaultId, FaultKind, Link, LinkFaultTable, LinkFaults,
};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{FaultBadge, LinkTraffic, TimelineEventKind};
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// The present state of a link, as its host reports it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NetworkLinkReport {
    /// Sender and receiver.
    pub link: Link,
    /// The faults that are set on it.
    pub faults: LinkFaults,
    /// How many messages it holds.
    pub held: usize,
    /// Messages that were lost on it since it was last healthy.
    pub lost: u64,
    /// Messages and bytes that were sent on it so far; `None` if they are not counted.
    pub passed: Option<(u64, u64)>,
}

/// The last report of a link, and its rates.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct ObservedLink {
    report: NetworkLinkReport,
    messages: RateMeter,
    bytes: RateMeter,
}

/// An event that ends with the last of some faults.
#[derive(Debug, Clone)]
struct OngoingFaultEvent {
    event: CausalEventId,
    faults: Vec<FaultId>,
}

impl OngoingFaultEvent {
    fn reports(&self, fault: FaultId) -> bool {
        self.faults.contains(&fault)
    }
}

pub(super) fn fault_event_kind(category: FaultCategory) -> TimelineEventKind {
    match category {
        FaultCategory::LinkCut => TimelineEventKind::LinkCut,
        FaultCategory::LinkSlow => TimelineEventKind::LinkSlow,
        FaultCategory::LinkLossy => TimelineEventKind::LinkLossy,
        FaultCategory::DiskSlow => TimelineEventKind::DiskSlow,
        FaultCategory::DiskFault => TimelineEventKind::DiskFault,
        FaultCategory::Clock => TimelineEventKind::Clock,
        FaultCategory::Access => TimelineEventKind::Access,
        FaultCategory::Consumer => TimelineEventKind::Suspended,
    }
}

/// The badges of a fault, each with its broker.
pub(super) fn fault_badges(fault: &ActiveFault) -> impl Iterator<Item = (BrokerId, FaultBadge)> {
    fault
        .badges
        .iter()
        .map(|(id, text)| (*id, FaultBadge { kind: fault.kind.glyph(), text: text.clone() }))
}

/// The faults that the host has injected, and its reports of links.
#[derive(Debug, Clone, Default)]
pub(crate) struct ObservedFaults {
    /// The newest first.
    active: Vec<ActiveFault>,
    ongoing_events: Vec<OngoingFaultEvent>,
    /// The faults that an ongoing event reports.
    reported: BTreeSet<FaultId>,
    links: BTreeMap<Link, ObservedLink>,
}

impl ObservedFaults {
    /// From the fields of a recording.
    pub(crate) fn restore(
        active: Vec<ActiveFault>,
        links: BTreeMap<Link, ObservedLink>,
    ) -> ObservedFaults {
        ObservedFaults { active, links, ..ObservedFaults::default() }
    }

    /// A copy without what only the end of a fault needs.
    pub(crate) fn clone_for_recording(&self) -> ObservedFaults {
        ObservedFaults::restore(self.active.clone(), self.links.clone())
    }

    /// The active faults, the newest first.
    pub(crate) fn active(&self) -> &[ActiveFault] {
        &self.active
    }

    pub(crate) fn links(&self) -> &BTreeMap<Link, ObservedLink> {
        &self.links
    }

    pub(crate) fn link_report(&self, link: Link) -> Option<&NetworkLinkReport> {
        self.links.get(&link).map(|observed| &observed.report)
    }

    /// Whether a link has a limited throughput, and no fault that stops or loses messages.
    pub(crate) fn is_throttled(&self, link: Link) -> bool {
        let Some(NetworkLinkReport { faults, .. }) = self.link_report(link) else { return false };
        faults.bytes_per_s.is_some()
            && !faults.is_cut
            && !faults.is_held
            && faults.loss_per_million == 0
    }

    /// The traffic of a link, if its host counts it.
    pub(crate) fn counted_traffic(&self, link: Link) -> Option<LinkTraffic> {
        let link = self.links.get(&link).filter(|link| link.report.passed.is_some())?;
        Some(LinkTraffic {
            messages: Some(link.messages.rate().rounded()),
            bytes: link.bytes.rate().rounded(),
            over_ms: 1_000,
        })
    }

    /// Replaces the active faults, and ends the events of all others. Returns whether they have
    /// changed.
    pub(crate) fn set_active(
        &mut self,
        faults: Vec<ActiveFault>,
        timeline: &mut ObservedTimeline,
    ) -> bool {
        let by_id: BTreeMap<FaultId, &ActiveFault> =
            faults.iter().flat_map(|fault| fault.ids.iter().map(move |id| (*id, fault))).collect();

        let has_ended =
            |event: &mut OngoingFaultEvent| !event.faults.iter().any(|id| by_id.contains_key(id));
        let count_before = self.ongoing_events.len();
        for ended in self.ongoing_events.extract_if(.., has_ended) {
            timeline.end_event(ended.event);
        }
        if self.ongoing_events.len() < count_before {
            let ongoing = self.ongoing_events.iter();
            self.reported = ongoing.flat_map(|event| &event.faults).copied().collect();
        }

        for ongoing in &self.ongoing_events {
            // In the order of the list, where both directions of a link can share a row.
            let reported = ongoing.faults.iter().filter_map(|id| by_id.get(id));
            let mut of_links = Vec::from_iter(reported.filter(|fault| !fault.links.is_empty()));
            of_links.sort_by_key(|fault| Reverse((fault.since_ms, fault.ids[0])));
            of_links.dedup_by_key(|fault| fault.ids[0]);
            if !of_links.is_empty() {
                let links = of_links.iter().flat_map(|fault| fault.links.iter().copied());
                timeline.events_mut().add_links(ongoing.event, links);
            }
        }

        let has_changed = faults != self.active;
        self.active = faults;
        has_changed
    }

    /// Records the start of faults. The event lasts as long as one of them; without faults it has
    /// no duration.
    pub(crate) fn record_start(
        &mut self,
        category: FaultCategory,
        text: String,
        brokers: &[BrokerId],
        faults: Vec<FaultId>,
        timeline: &mut ObservedTimeline,
    ) -> CausalEventId {
        let is_ongoing = !faults.is_empty();
        let broker = if let [only] = brokers { Some(*only) } else { None };
        let kind = fault_event_kind(category);
        let event = timeline.record_host_event(HostEventDescription {
            kind,
            text,
            broker,
            cause: None,
            is_ongoing,
        });

        if is_ongoing {
            self.reported.extend(&faults);
            self.ongoing_events.push(OngoingFaultEvent { event, faults });
        }
        event
    }

    /// Whether an ongoing event reports this fault.
    pub(crate) fn has_event(&self, fault: FaultId) -> bool {
        self.reported.contains(&fault)
    }

    /// The event that reports an active fault.
    pub(crate) fn event_of(&self, fault: &ActiveFault) -> Option<CausalEventId> {
        let mut ongoing = self.ongoing_events.iter();
        Some(ongoing.rfind(|event| fault.ids.iter().any(|id| event.reports(*id)))?.event)
    }

    /// Whether a fault lets no message pass: it cuts its links, or holds or loses every message.
    fn stops_messages(&self, fault: &ActiveFault) -> bool {
        const EVERY_PACKET: u32 = 1_000_000;

        match fault.kind {
            FaultKind::LinkCut | FaultKind::LinkHold => true,
            FaultKind::LinkLoss => {
                let mut reports = fault.links.iter().filter_map(|link| self.link_report(*link));
                reports.any(|report| report.faults.loss_per_million >= EVERY_PACKET)
            }
            _ => false,
        }
    }

    /// The oldest active fault that stops the messages between two nodes, in either direction. One
    /// of them can be [`CLIENTS`].
    pub(crate) fn cut_between(&self, one: BrokerId, other: BrokerId) -> Option<&ActiveFault> {
        self.active.iter().rfind(|fault| {
            (fault.links.contains(&(one, other)) || fault.links.contains(&(other, one)))
                && self.stops_messages(fault)
        })
    }

    /// The brokers that a fault separates from their clients.
    pub(crate) fn brokers_without_clients(&self) -> BTreeSet<BrokerId> {
        let faults = self.active.iter().filter(|fault| self.stops_messages(fault));
        let links = faults.flat_map(|fault| &fault.links);
        let broker_of = |link: &Link| match *link {
            (CLIENTS, broker) | (broker, CLIENTS) => Some(broker),
            _ => None,
        };
        links.filter_map(broker_of).collect()
    }

    /// Whether one direction of a link is cut.
    pub(crate) fn is_cut(&self, link: Link) -> bool {
        self.link_report(link).is_some_and(|report| report.faults.is_cut)
    }

    /// Sets the faults and the traffic of links.
    pub(crate) fn set_links(&mut self, reports: Vec<NetworkLinkReport>, at_ms: u64) {
        let mut before = std::mem::take(&mut self.links);

        for report in reports {
            let (mut messages, mut bytes) = before
                .remove(&report.link)
                .map(|observed| (observed.messages, observed.bytes))
                .unwrap_or_default();
            if let Some(passed) = report.passed {
                messages.record(at_ms, passed.0);
                bytes.record(at_ms, passed.1);
            }
            self.links.insert(report.link, ObservedLink { report, messages, bytes });
        }
    }
}

/// The faults and the traffic of every link that has a fault or is counted.
pub fn link_reports(
    links: &LinkFaultTable,
    passed: &BTreeMap<Link, (u64, u64)>,
) -> Vec<NetworkLinkReport> {
    let known: BTreeSet<Link> =
        links.faulty_links().map(|(link, _)| link).chain(passed.keys().copied()).collect();
    let report = |link: Link| NetworkLinkReport {
        link,
        faults: links.faults(link),
        held: links.held_message_count(link),
        lost: links.lost_message_count(link),
        passed: passed.get(&link).copied(),
    };
    known.into_iter().map(report).collect()
}
