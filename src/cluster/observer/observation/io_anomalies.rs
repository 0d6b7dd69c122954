//! Finds slow disks and faulty links in the measurements of brokers.
//!
//! Invariants: a link is judged only while the processes at both ends run, and only by messages
//! that were sent since then. So a dead or suspended broker never looks like a faulty link. A
//! recording has the anomalies, not the measurements. The delays of a busy machine are no anomalies
//! of disks or links.
//!
//! Not here: whether an anomaly has a symptom (`diagnosis/cluster`).

use kafkarium_engine::io_metrics::{BrokerIoMetrics, PeerMessageArrivalMetrics};
use kafkarium_engine::observe::BrokerSnapshot;
use kafkarium_faults::Link;
use kafkarium_protocol::ids::BrokerId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A write or a message is slow from this duration on, in milliseconds.
const SLOW_MS: u64 = 100;
/// A link is silent if a message has not arrived after this time, in milliseconds. It is shorter
/// than a stall of a high watermark.
const SILENT_MS: u64 = 200;
/// How long a measurement describes the present, in milliseconds.
const CURRENT_MS: u64 = 3_000;
/// A link loses messages if this many are missing within [`CURRENT_MS`] of each other: a reset
/// loses one.
const LOST_MIN: u64 = 2;
/// A link to clients is down once a frame has waited on it for this long, in milliseconds.
const CLIENT_FRAME_TIMEOUT_MS: u64 = 1_000;

/// Where a live host has seen delays. A broker cannot tell a slow disk or link from a thread that
/// waits for a processor, but its host can. All times are milliseconds of cluster time.
#[derive(Debug, Clone, Default)]
pub struct HostDelays {
    /// When the machine last held up the process.
    pub machine_ms: Option<u64>,
    /// When each link last delayed, held or lost a message.
    pub links: BTreeMap<Link, u64>,
    /// Until when the host has delayed the writes of each broker.
    pub disks: BTreeMap<BrokerId, u64>,
}

impl HostDelays {
    /// Whether the machine explains an anomaly, and the device does not.
    fn is_caused_by_machine(&self, device: MonitoredDiskOrLink, anomaly: MeasuredAnomaly) -> bool {
        let is_since_start = |at_ms: Option<&u64>| at_ms.is_some_and(|at| *at >= anomaly.since_ms);
        match (device, anomaly.kind) {
            (_, DiskOrNetworkAnomalyKind::Loss(_)) => false,
            // A link within the process takes no time of its own.
            (MonitoredDiskOrLink::Link(from, to), _) => {
                !is_since_start(self.links.get(&(from, to)))
            }
            // Cluster time leaves out most of a stall, so none explains a write of seconds.
            (MonitoredDiskOrLink::Disk(id), DiskOrNetworkAnomalyKind::Slow(took_ms)) => {
                let is_busy = self.machine_ms.is_some_and(|at| at + CURRENT_MS >= anomaly.since_ms);
                is_busy && took_ms < CURRENT_MS && !is_since_start(self.disks.get(&id))
            }
            _ => false,
        }
    }
}

/// A disk, or one direction of a link.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum MonitoredDiskOrLink {
    Disk(BrokerId),
    /// Sender and receiver.
    Link(BrokerId, BrokerId),
    /// The network from clients to a broker.
    ClientLink(BrokerId),
}

impl MonitoredDiskOrLink {
    pub(crate) fn involves(self, id: BrokerId) -> bool {
        match self {
            MonitoredDiskOrLink::Disk(broker) | MonitoredDiskOrLink::ClientLink(broker) => {
                broker == id
            }
            MonitoredDiskOrLink::Link(from, to) => from == id || to == id,
        }
    }
}

/// What is not normal about a disk or a link.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum DiskOrNetworkAnomalyKind {
    /// Nothing arrives.
    Silent,
    /// This many messages were lost lately.
    Loss(u64),
    /// A write or a message takes this many milliseconds.
    Slow(u64),
}

/// A measurement of a disk or link that is not normal.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct DiskOrNetworkAnomaly {
    pub(crate) kind: DiskOrNetworkAnomalyKind,
    pub(crate) since_ms: u64,
    /// When it last had a symptom, and the symptom in a sentence.
    pub(crate) symptom: Option<(u64, String)>,
}

/// An anomaly in one report.
#[derive(Debug, Clone, Copy)]
struct MeasuredAnomaly {
    kind: DiskOrNetworkAnomalyKind,
    since_ms: u64,
}

/// A write, or the transit of a message. The longer one is the greater.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct TimedOperation {
    took_ms: u64,
    started_ms: u64,
}

impl TimedOperation {
    fn between(started_ms: u64, ended_ms: u64) -> TimedOperation {
        TimedOperation { took_ms: ended_ms.saturating_sub(started_ms), started_ms }
    }

    fn slowness(self) -> Option<MeasuredAnomaly> {
        let kind = DiskOrNetworkAnomalyKind::Slow(self.took_ms);
        (self.took_ms >= SLOW_MS).then_some(MeasuredAnomaly { kind, since_ms: self.started_ms })
    }
}

/// The last measurements of a running broker.
#[derive(Debug, Clone)]
struct BrokerIoReport {
    /// The time of its first report since its process started or resumed.
    running_since_ms: u64,
    metrics: BrokerIoMetrics,
}

/// The progress of one direction of a link.
#[derive(Debug, Clone, Copy, Default)]
struct ObservedLinkDeliveryState {
    /// The send time of a message that has not arrived, nor has a later one.
    undelivered_since_ms: Option<u64>,
    /// The receiver's count of missing messages before the present series of losses, and now.
    missing: Option<(u64, u64)>,
    /// When the last loss was noticed, and the one before it.
    last_loss_ms: u64,
    previous_loss_ms: u64,
    /// When the newest received message was sent.
    last_sent_ms: u64,
}

/// Compares the measurements of brokers, and keeps the anomalies that last.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct BrokerIoAnomalyDetector {
    anomalies: BTreeMap<MonitoredDiskOrLink, DiskOrNetworkAnomaly>,
    #[serde(skip)]
    reports: BTreeMap<BrokerId, BrokerIoReport>,
    #[serde(skip)]
    links: BTreeMap<Link, ObservedLinkDeliveryState>,
    /// `None` unless the host is live.
    #[serde(skip)]
    host_delays: Option<HostDelays>,
    /// When the machine last delayed the process, or one of its brokers.
    #[serde(skip)]
    machine_delay_ms: Option<u64>,
}

impl BrokerIoAnomalyDetector {
    /// A copy without the measurements, which only later reports need.
    pub(crate) fn clone_for_recording(&self) -> BrokerIoAnomalyDetector {
        BrokerIoAnomalyDetector {
            anomalies: self.anomalies.clone(),
            machine_delay_ms: self.machine_delay_ms,
            ..BrokerIoAnomalyDetector::default()
        }
    }

    /// Sets the delays with which the next snapshots are compared.
    pub(crate) fn set_host_delays(&mut self, delays: HostDelays) {
        self.machine_delay_ms = self.machine_delay_ms.max(delays.machine_ms);
        self.host_delays = Some(HostDelays { machine_ms: self.machine_delay_ms, ..delays });
    }

    /// Whether the machine's last delay was around the time at which a problem began.
    pub(crate) fn has_machine_delay_near(&self, since_ms: u64) -> bool {
        self.machine_delay_ms.is_some_and(|at_ms| at_ms.abs_diff(since_ms) < CURRENT_MS)
    }

    /// Drops everything about a broker whose process has changed its state.
    pub(crate) fn forget_broker(&mut self, id: BrokerId) {
        self.reports.remove(&id);
        self.links.retain(|(from, to), _| *from != id && *to != id);
        self.anomalies.retain(|device, _| !device.involves(id));
    }

    /// Judges the disk of a running broker, and the links to it. A sender repeats a request after
    /// `request_timeout_ms`.
    pub(crate) fn apply_snapshot(
        &mut self,
        snapshot: &BrokerSnapshot,
        request_timeout_ms: u64,
        is_throttled: impl Fn(Link) -> bool,
    ) {
        let id = snapshot.broker;
        let now_ms = snapshot.at.as_millis();
        let metrics = &snapshot.io;
        let before = self.reports.remove(&id);
        let running_since_ms = before.as_ref().map_or(now_ms, |before| before.running_since_ms);
        self.set_anomaly(
            MonitoredDiskOrLink::Disk(id),
            detect_disk_anomaly(metrics, running_since_ms, now_ms),
        );

        let mut judged = Vec::with_capacity(self.reports.len());
        for (from, sender) in &self.reports {
            let valid_since_ms = running_since_ms.max(sender.running_since_ms);
            let Some(sent_ms) = sender.metrics.sent.get(&id).map(|stamp| stamp.sent_at_ms) else {
                continue;
            };
            // A link that the sender no longer uses may have healed.
            let is_used =
                sent_ms >= valid_since_ms && now_ms < sent_ms + request_timeout_ms + CURRENT_MS;
            let progress = self.links.entry((*from, id)).or_default();
            let mut anomaly = progress.detect_anomaly(
                is_used.then_some(sent_ms),
                metrics.received.get(from),
                valid_since_ms,
                now_ms,
            );

            // While the opposite direction is down, heartbeats lack a connection. Their absence is
            // no fault of this direction, as long as other messages arrive.
            let opposite = self.anomalies.get(&MonitoredDiskOrLink::Link(id, *from));
            if let (Some(opposite), Some(received)) = (opposite, metrics.received.get(from))
                && opposite.kind == DiskOrNetworkAnomalyKind::Silent
                && received.newest.sent_at_ms >= opposite.since_ms + SILENT_MS
                && now_ms < received.arrived_at_ms + CURRENT_MS
            {
                progress.missing = None;
                anomaly.take_if(|found| !matches!(found.kind, DiskOrNetworkAnomalyKind::Slow(_)));
            }

            // Brokers count whole messages, so they cannot tell a link that is down from one that
            // still passes the bytes of a large message.
            if let Some(MeasuredAnomaly { kind: DiskOrNetworkAnomalyKind::Silent, since_ms }) =
                anomaly
                && is_throttled((*from, id))
            {
                anomaly = TimedOperation::between(since_ms, now_ms).slowness();
            }
            judged.push((MonitoredDiskOrLink::Link(*from, id), anomaly));
        }

        judged.into_iter().for_each(|(device, anomaly)| self.set_anomaly(device, anomaly));
        self.reports.insert(id, BrokerIoReport { running_since_ms, metrics: metrics.clone() });
    }

    /// Judges the network between clients and a broker by the oldest frame that has not arrived.
    pub(crate) fn judge_client_link(
        &mut self,
        broker: BrokerId,
        undelivered_since_ms: Option<u64>,
        now_ms: u64,
    ) {
        let silent_since_ms =
            undelivered_since_ms.filter(|since_ms| now_ms >= since_ms + CLIENT_FRAME_TIMEOUT_MS);
        let anomaly = silent_since_ms
            .map(|since_ms| MeasuredAnomaly { kind: DiskOrNetworkAnomalyKind::Silent, since_ms });
        self.set_anomaly(MonitoredDiskOrLink::ClientLink(broker), anomaly);
    }

    /// Notes what users notice of an anomaly now.
    pub(crate) fn record_symptom(
        &mut self,
        device: MonitoredDiskOrLink,
        symptom: String,
        now_ms: u64,
    ) {
        if let Some(anomaly) = self.anomalies.get_mut(&device) {
            anomaly.symptom = Some((now_ms, symptom));
        }
    }

    pub(super) fn anomalies(&self) -> &BTreeMap<MonitoredDiskOrLink, DiskOrNetworkAnomaly> {
        &self.anomalies
    }

    /// Sets the anomaly of a device with its start, or ends it.
    fn set_anomaly(&mut self, device: MonitoredDiskOrLink, anomaly: Option<MeasuredAnomaly>) {
        let delays = self.host_delays.as_ref();
        match anomaly {
            Some(measured)
                if delays.is_some_and(|all| all.is_caused_by_machine(device, measured)) =>
            {
                // A slow write is no evidence of its own, or one stall would hide a slow disk for
                // ever.
                if matches!(device, MonitoredDiskOrLink::Link(..)) {
                    self.machine_delay_ms = self.machine_delay_ms.max(Some(measured.since_ms));
                }
                self.anomalies.remove(&device);
            }
            Some(MeasuredAnomaly { kind, since_ms }) => {
                // An anomaly that continues keeps its start and its symptom.
                let known = self.anomalies.entry(device).or_insert(DiskOrNetworkAnomaly {
                    kind,
                    since_ms,
                    symptom: None,
                });
                known.kind = kind;
            }
            None => {
                self.anomalies.remove(&device);
            }
        }
    }

    /// Whether messages between two brokers do not arrive, in either direction.
    pub(crate) fn is_link_silent(&self, one: BrokerId, other: BrokerId) -> bool {
        let directions =
            [MonitoredDiskOrLink::Link(one, other), MonitoredDiskOrLink::Link(other, one)];
        directions
            .iter()
            .filter_map(|device| self.anomalies.get(device))
            .any(|one| one.kind == DiskOrNetworkAnomalyKind::Silent)
    }

    /// How long a link has delivered none of the messages that were sent over it, in milliseconds;
    /// `None` unless it is silent.
    pub(crate) fn silent_ms(&self, (from, to): Link, now_ms: u64) -> Option<u64> {
        let anomaly = self.anomalies.get(&MonitoredDiskOrLink::Link(from, to))?;
        let since_ms = self.links.get(&(from, to))?.undelivered_since_ms?;
        (anomaly.kind == DiskOrNetworkAnomalyKind::Silent).then(|| now_ms.saturating_sub(since_ms))
    }

    /// The last measurements of each running broker.
    pub(super) fn broker_metrics(&self) -> impl Iterator<Item = (BrokerId, &BrokerIoMetrics)> {
        self.reports.iter().map(|(id, report)| (*id, &report.metrics))
    }
}

fn detect_disk_anomaly(
    metrics: &BrokerIoMetrics,
    valid_since_ms: u64,
    now_ms: u64,
) -> Option<MeasuredAnomaly> {
    let pending = metrics.oldest_pending_write_ms.map(|started_ms| (started_ms, now_ms));
    let last = metrics.last_write_ms.filter(|(_, ended_ms)| now_ms < ended_ms + CURRENT_MS);
    let writes =
        pending.into_iter().chain(last).filter(|(started_ms, _)| *started_ms >= valid_since_ms);
    writes
        .map(|(started_ms, ended_ms)| TimedOperation::between(started_ms, ended_ms))
        .max()?
        .slowness()
}

/// The longest transit that describes the present.
fn slowest_transit(
    received: &PeerMessageArrivalMetrics,
    valid_since_ms: u64,
    now_ms: u64,
) -> Option<TimedOperation> {
    let newest = (received.newest.sent_at_ms, received.arrived_at_ms);
    let newest = Some(newest).filter(|(_, arrived_ms)| now_ms < arrived_ms + CURRENT_MS);

    // On a throttled link, the next response with records takes as long again.
    let fetch_response = received.last_fetch_response_ms.filter(|(sent_ms, arrived_ms)| {
        *sent_ms >= valid_since_ms
            && now_ms < arrived_ms + CURRENT_MS + arrived_ms.saturating_sub(*sent_ms)
    });

    let transits = newest.into_iter().chain(fetch_response);
    transits.map(|(sent_ms, arrived_ms)| TimedOperation::between(sent_ms, arrived_ms)).max()
}

impl ObservedLinkDeliveryState {
    /// Judges whether a link is silent, loses messages or is slow. `sent_ms` is the time of the
    /// sender's last message, or `None` if the link is unused. Losses and transit times count only
    /// from `valid_since_ms` on.
    fn detect_anomaly(
        &mut self,
        sent_ms: Option<u64>,
        received: Option<&PeerMessageArrivalMetrics>,
        valid_since_ms: u64,
        now_ms: u64,
    ) -> Option<MeasuredAnomaly> {
        let is_undelivered =
            |sent_ms: &u64| received.is_none_or(|received| received.newest.sent_at_ms < *sent_ms);
        let oldest_ms = sent_ms.and(self.undelivered_since_ms).filter(is_undelivered);
        self.undelivered_since_ms = oldest_ms.or(sent_ms.filter(is_undelivered));

        let received = received.filter(|received| received.newest.sent_at_ms >= valid_since_ms);
        let lost = received.map_or(0, |received| self.count_recent_losses(received, now_ms));
        let transit = received
            .and_then(|received| slowest_transit(received, valid_since_ms, now_ms))
            .unwrap_or_default();

        // On a slow link, messages are in flight for as long as the last one took.
        let overdue_ms = self
            .undelivered_since_ms
            .filter(|sent_ms| now_ms >= sent_ms + SILENT_MS + 2 * transit.took_ms);
        match overdue_ms {
            Some(sent_ms) if lost < LOST_MIN || now_ms >= sent_ms + CURRENT_MS => {
                Some(MeasuredAnomaly { kind: DiskOrNetworkAnomalyKind::Silent, since_ms: sent_ms })
            }
            // One gap can be as old as the last use of its connection. Only another one shows that
            // the link still loses messages.
            _ if lost >= LOST_MIN
                && self.previous_loss_ms > 0
                && now_ms < self.previous_loss_ms + CURRENT_MS =>
            {
                Some(MeasuredAnomaly {
                    kind: DiskOrNetworkAnomalyKind::Loss(lost),
                    since_ms: self.last_loss_ms,
                })
            }
            _ => transit.slowness(),
        }
    }

    /// The messages that were lost since the link last lost none for a while.
    fn count_recent_losses(&mut self, received: &PeerMessageArrivalMetrics, now_ms: u64) -> u64 {
        let missing = received.missing;
        // A loss shows only with the next message. After a long pause, it may be as old as the
        // pause.
        let previous_sent_ms =
            std::mem::replace(&mut self.last_sent_ms, received.newest.sent_at_ms);
        if received.newest.sent_at_ms > previous_sent_ms + CURRENT_MS {
            self.missing = None;
        }

        let (mut before, known) = self.missing.unwrap_or((missing, missing));
        if missing > known {
            self.previous_loss_ms = std::mem::replace(&mut self.last_loss_ms, now_ms);
        } else if now_ms >= self.last_loss_ms + CURRENT_MS {
            before = missing;
        }

        self.missing = Some((before, missing));
        missing.saturating_sub(before)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LINK: Link = (BrokerId(1), BrokerId(2));

    /// Whether a disk and a link are blamed for an operation that began after 10 s.
    fn blamed(delays: &HostDelays, took_ms: u64) -> [bool; 2] {
        [MonitoredDiskOrLink::Disk(LINK.0), MonitoredDiskOrLink::Link(LINK.0, LINK.1)].map(
            |device| {
                let mut detector = BrokerIoAnomalyDetector::default();
                detector.set_host_delays(delays.clone());
                detector
                    .set_anomaly(device, TimedOperation { took_ms, started_ms: 10_000 }.slowness());

                let is_blamed = detector.anomalies().contains_key(&device);
                assert!(is_blamed || detector.has_machine_delay_near(10_000));
                is_blamed
            },
        )
    }

    #[test]
    fn a_stall_of_the_machine_blames_no_disk_or_link() {
        let stalled = HostDelays { machine_ms: Some(10_150), ..HostDelays::default() };
        assert_eq!(blamed(&stalled, 150), [false, false]);

        let healed = HostDelays {
            links: [(LINK, 9_000)].into(),
            disks: [(LINK.0, 9_000)].into(),
            ..stalled
        };
        assert_eq!(blamed(&healed, 150), [false, false]);
    }

    #[test]
    fn a_stall_of_the_machine_hides_no_slow_disk_or_link() {
        let stalled_at = |at_ms| HostDelays { machine_ms: Some(at_ms), ..HostDelays::default() };
        assert_eq!(blamed(&stalled_at(1_000), 150), [true, false]);
        assert_eq!(blamed(&stalled_at(10_150), 5_000), [true, false]);

        let faulty = HostDelays {
            links: [(LINK, 10_000)].into(),
            disks: [(LINK.0, u64::MAX)].into(),
            ..stalled_at(10_150)
        };
        assert_eq!(blamed(&faulty, 150), [true, true]);
    }
}
