//! The active faults in the observer: their badges, the events that last as long as they do, and the state of links.

use super::{HostEventDescription, NetworkLinkReport, Observer};
use kafkarium_engine::observe::CausalEventId;
use kafkarium_faults::{ActiveFault, FaultCategory, FaultId, Link, LinkFaultTable};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{FaultBadge, TimelineEventKind};
use std::collections::{BTreeMap, BTreeSet};

/// An event that ends with the last of some faults.
#[derive(Debug, Clone)]
pub(super) struct OngoingFaultEvent {
    event: CausalEventId,
    faults: Vec<FaultId>,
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
    fault.badges.iter().map(|(id, text)| (*id, FaultBadge { kind: fault.kind.glyph(), text: text.clone() }))
}

impl Observer {
    /// Sets the active faults, the newest first, and ends the events of all others.
    pub fn set_faults(&mut self, faults: Vec<ActiveFault>) {
        let active: BTreeSet<&FaultId> = faults.iter().flat_map(|fault| &fault.ids).collect();
        for ended in self.fault_events.extract_if(.., |event| !event.faults.iter().any(|id| active.contains(id))) {
            self.events.end_for_event(ended.event, self.time.at_ms);
        }
        if faults == self.faults {
            return;
        }
        for broker in self.brokers.values_mut() {
            let badges = faults.iter().flat_map(fault_badges).filter(|(id, _)| *id == broker.id);
            broker.chips = badges.map(|(_, badge)| badge).collect();
        }
        self.faults = faults;
        self.revision += 1;
    }

    /// Records the start of faults. The event lasts as long as one of them; without faults it has no duration.
    pub fn record_fault_event(
        &mut self,
        category: FaultCategory,
        text: String,
        brokers: &[BrokerId],
        faults: Vec<FaultId>,
    ) -> CausalEventId {
        let is_ongoing = !faults.is_empty();
        let broker = brokers.first().copied().filter(|_| brokers.len() == 1);
        let kind = fault_event_kind(category);
        let event = self.record_host_event(HostEventDescription { kind, text, broker, cause: None, is_ongoing });
        if is_ongoing {
            self.fault_events.push(OngoingFaultEvent { event, faults });
        }
        event
    }

    /// Whether an ongoing event reports this fault.
    pub fn has_fault_event(&self, fault: FaultId) -> bool {
        self.fault_events.iter().any(|event| event.faults.contains(&fault))
    }

    /// Records that a broker that is down has got an empty disk.
    pub fn record_disk_replacement(&mut self, broker: BrokerId) -> CausalEventId {
        if let Some(outage) = self.brokers.get_mut(&broker).and_then(|broker| broker.outage.as_mut()) {
            outage.disk_replaced_at_ms = Some(self.time.at_ms);
        }
        self.record_fault_event(
            FaultCategory::DiskFault,
            format!("broker {broker}'s disk replaced"),
            &[broker],
            Vec::new(),
        )
    }
}

/// The faults and the traffic of every link that has a fault or is counted.
pub fn link_reports(links: &LinkFaultTable, passed: &BTreeMap<Link, (u64, u64)>) -> Vec<NetworkLinkReport> {
    let known: BTreeSet<Link> = links.faulty_links().map(|(link, _)| link).chain(passed.keys().copied()).collect();
    let report = |link: Link| NetworkLinkReport {
        link,
        faults: links.faults(link),
        held: links.held_message_count(link),
        lost: links.lost_message_count(link),
        passed: passed.get(&link).copied(),
    };
    known.into_iter().map(report).collect()
}
