//! The observer of a simulated cluster.
//!
//! Invariants: its input depends only on the run, never on the viewer or the speed, so the same run gives the same
//! views. A clone is the view at a checkpoint. The observer gets each event once, and a report of all brokers each
//! `SNAPSHOT_INTERVAL_MS` of virtual time.
//!
//! Not here: advancing time (`interactive`), and the resulting view (`observation`).

use crate::sim::check::InvariantViolation;
use crate::sim::world::disk::DiskFailureMode;
use crate::sim::world::{SimBroker, SimProcessState, World, wall_time};
use kafkarium_engine::observe::{self, BrokerEvent};
use kafkarium_engine::replica::moves::current_logs;
use kafkarium_engine::time::{Instant, format_duration};
use kafkarium_observer::messages::MessageCaptureRing;
use kafkarium_observer::observation::active_faults::{self, ActiveFaultDescription};
use kafkarium_observer::observation::{
    ClusterTime, DisplayedFault, HostEventDescription, ObservedClusterInfo, Observer,
};
use kafkarium_observer::view::{BrokerState, FaultGlyphKind, HostCapabilities, TimelineEventKind, ViewTimeMode};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::peer::CausalEventId;
use std::collections::BTreeMap;

/// How often the brokers report their state, in virtual milliseconds.
const SNAPSHOT_INTERVAL_MS: u64 = 100;

/// The last known state of a broker's process.
#[derive(Debug, Clone)]
struct SimBrokerProcessState {
    incarnation: u32,
    power: SimProcessState,
    power_losses: u32,
    /// It is in controlled shutdown.
    is_stopping: bool,
}

/// When an active fault began, and the event that reports it.
#[derive(Debug, Clone)]
struct SimFaultStart {
    since: Instant,
    event: Option<CausalEventId>,
}

/// Feeds an observer with the events, snapshots and faults of a simulated cluster.
#[derive(Debug, Clone)]
pub struct SimObserver {
    /// The resulting view.
    pub observer: Observer,
    processes: BTreeMap<BrokerId, SimBrokerProcessState>,
    active_faults: BTreeMap<String, SimFaultStart>,
    next_snapshot: Instant,
}

impl SimObserver {
    /// Starts to observe a cluster, which then records its events.
    pub fn new(world: &mut World) -> SimObserver {
        world.observed_events = Some(Vec::new());
        world.wire = Some(MessageCaptureRing::default());
        let cluster = world.nodes.values().next().expect("a cluster has brokers").config.cluster.clone();
        let setup = ObservedClusterInfo {
            name: "simulated".to_owned(),
            bootstrap_servers: String::new(),
            can: HostCapabilities {
                pause: true,
                slow: true,
                step: true,
                rewind: true,
                faults: true,
                demo: true,
                secure: world.expired_certs.is_some(),
                ..HostCapabilities::default()
            },
            quit_loses: None,
            utc_offset_s: 0,
            cluster,
            brokers: world.nodes.iter().map(|(id, node)| (*id, node.config.port)).collect(),
        };
        let mut feed = SimObserver {
            observer: Observer::new(setup),
            processes: BTreeMap::new(),
            active_faults: BTreeMap::new(),
            next_snapshot: Instant::ZERO,
        };
        feed.process_new_events(world);
        feed
    }

    /// Processes new events.
    pub fn process_new_events(&mut self, world: &mut World) {
        let events = world.observed_events.as_mut().map(std::mem::take).unwrap_or_default();
        let is_due = world.now >= self.next_snapshot;
        if events.is_empty() && !is_due && !self.has_process_changed(world) {
            return;
        }
        self.update_time(world);
        self.report_process_changes(world, &events);
        for event in &events {
            self.observer.apply_event(event);
        }
        if is_due {
            self.next_snapshot = world.now.plus_millis(SNAPSHOT_INTERVAL_MS);
            self.refresh_snapshots(world);
        }
    }

    /// Updates everything to this moment, for a view.
    pub fn refresh_for_view(&mut self, world: &World, clock: ViewTimeMode) {
        let moment = self.cluster_time(world);
        self.observer.set_time(ClusterTime { clock, ..moment });
        self.refresh_snapshots(world);
    }

    /// Reports a violated invariant.
    pub fn on_violation(&mut self, violation: &InvariantViolation) {
        self.observer.set_machine_notice(Some(format!("{} is broken", violation.rule)));
        self.observer.record_invariant_result(Err(violation.clone()));
    }

    fn cluster_time(&self, world: &World) -> ClusterTime {
        ClusterTime { at_ms: world.now.as_millis(), wall_ms: wall_time(world.now).0, clock: self.observer.time().clock }
    }

    fn update_time(&mut self, world: &World) {
        self.observer.set_time(self.cluster_time(world));
    }

    fn has_process_changed(&self, world: &World) -> bool {
        self.processes.len() != world.nodes.len()
            || world.nodes.iter().any(|(id, node)| {
                self.processes
                    .get(id)
                    .is_none_or(|observed| (observed.incarnation, observed.power) != (node.incarnation, node.power))
            })
    }

    fn report_process_changes(&mut self, world: &World, events: &[BrokerEvent]) {
        let removed: Vec<BrokerId> =
            self.processes.keys().filter(|id| !world.nodes.contains_key(id)).copied().collect();
        for id in removed {
            self.processes.remove(&id);
            self.observer.remove_broker(id);
        }
        for (id, node) in &world.nodes {
            if !self.processes.contains_key(id) {
                self.observer.add_broker(*id, node.config.port);
                let observed = SimBrokerProcessState {
                    incarnation: 0,
                    power: SimProcessState::Off,
                    power_losses: 0,
                    is_stopping: false,
                };
                self.processes.insert(*id, observed);
            }
            let stops = |event: &BrokerEvent| event.id.broker == *id && event.kind == observe::EventKind::ShutdownBegan;
            if events.iter().any(stops) {
                self.processes.get_mut(id).expect("was added").is_stopping = true;
                self.observer.set_broker_state(*id, BrokerState::Stopping, None);
            }
            let disk_error = events.iter().find_map(|event| match &event.kind {
                observe::EventKind::StorageFailed { reason } if event.id.broker == *id => Some(reason),
                _ => None,
            });
            self.report_process_change(*id, node, disk_error);
        }
    }

    /// Reports how a broker's process has changed since the last time.
    fn report_process_change(&mut self, id: BrokerId, node: &SimBroker, disk_error: Option<&String>) {
        let observed = self.processes.get_mut(&id).expect("every broker was seen");
        if (observed.incarnation, observed.power) == (node.incarnation, node.power) {
            return;
        }
        let before = std::mem::replace(
            observed,
            SimBrokerProcessState {
                incarnation: node.incarnation,
                power: node.power,
                power_losses: node.power_losses,
                is_stopping: observed.is_stopping
                    && node.power != SimProcessState::Off
                    && node.incarnation == observed.incarnation,
            },
        );
        let has_ended = before.power != SimProcessState::Off
            && (node.power == SimProcessState::Off || node.incarnation != before.incarnation);
        if has_ended {
            let exit = match disk_error {
                Some(error) => BrokerState::Crashed { message: error.clone() },
                None if before.is_stopping => BrokerState::Stopped,
                None if node.power_losses > before.power_losses => BrokerState::PowerLost,
                None => BrokerState::Killed,
            };
            self.observer.set_broker_state(id, exit, None);
            self.observer.apply_stored_log_offsets(id, &current_logs(&node.disk));
        }
        if node.incarnation != before.incarnation && node.power != SimProcessState::Off {
            self.observer.set_broker_state(id, BrokerState::Starting, None);
            self.observer.set_broker_state(id, BrokerState::Running, None);
        }
        match (before.power, node.power) {
            (_, SimProcessState::Suspended) => _ = self.observer.set_broker_state(id, BrokerState::Suspended, None),
            (SimProcessState::Suspended, SimProcessState::On) => {
                _ = self.observer.set_broker_state(id, BrokerState::Running, None)
            }
            _ => {}
        }
    }

    /// Updates the brokers' reports, the faults and the ledger.
    fn refresh_snapshots(&mut self, world: &World) {
        for (id, node) in &world.nodes {
            match &node.broker {
                Some(broker) if node.power == SimProcessState::On => {
                    let scope = self.observer.next_snapshot_scope(*id);
                    self.observer.apply_snapshot(&broker.snapshot(&scope, &node.disk, world.now));
                }
                _ => self.observer.read_selected_from_store(*id, &node.disk),
            }
        }
        self.observer.set_client_traffic(world.client_traffic());
        let faults = self.update_faults(world);
        self.observer.set_faults(faults);
        self.observer.set_links(active_faults::link_reports(&world.links, &BTreeMap::new()));
        self.observer.set_ledger_report(world.ledger_report());
        self.observer.take_deleted_topics();
    }

    /// The active faults, newest first. Reports new ones, and those that have ended.
    fn update_faults(&mut self, world: &World) -> Vec<DisplayedFault> {
        let found = find_active_faults(world);
        let ended: Vec<String> =
            self.active_faults.keys().filter(|text| !found.iter().any(|found| found.text == **text)).cloned().collect();
        for text in ended {
            if let Some(event) = self.active_faults.remove(&text).and_then(|active_faults| active_faults.event) {
                self.observer.end_host_event(event);
            }
        }
        for found in &found {
            if self.active_faults.contains_key(&found.text) {
                continue;
            }
            let event = fault_event_kind(found).map(|kind| {
                let text = found.text.clone();
                let brokers = found.brokers();
                let broker = brokers.first().copied().filter(|_| brokers.len() == 1);
                self.observer.record_host_event(HostEventDescription {
                    kind,
                    text,
                    broker,
                    cause: None,
                    is_ongoing: true,
                })
            });
            self.active_faults.insert(found.text.clone(), SimFaultStart { since: world.now, event });
        }
        active_faults::to_displayed_faults(found, |text| {
            self.active_faults.get(text).map_or(0, |active_faults| active_faults.since.as_millis())
        })
    }
}

/// The event for the start of a fault; stopped and suspended brokers have their own.
fn fault_event_kind(fault: &ActiveFaultDescription) -> Option<TimelineEventKind> {
    match fault.kind {
        FaultGlyphKind::Down | FaultGlyphKind::Suspended => None,
        FaultGlyphKind::Cut => Some(TimelineEventKind::LinkCut),
        FaultGlyphKind::Slow if fault.text.starts_with("disk") => Some(TimelineEventKind::DiskSlow),
        FaultGlyphKind::Slow => Some(TimelineEventKind::LinkSlow),
        FaultGlyphKind::Loss => Some(TimelineEventKind::LinkLossy),
        FaultGlyphKind::Disk => Some(TimelineEventKind::DiskFault),
        FaultGlyphKind::Clock => Some(TimelineEventKind::Clock),
        FaultGlyphKind::Access => Some(TimelineEventKind::Access),
    }
}

/// The active faults.
pub(super) fn find_active_faults(world: &World) -> Vec<ActiveFaultDescription> {
    let mut found = broker_faults(world);
    found.extend(link_faults(world));
    found
}

fn broker_faults(world: &World) -> Vec<ActiveFaultDescription> {
    let mut found = Vec::new();
    for (id, node) in &world.nodes {
        match node.power {
            SimProcessState::Off => {
                found.push(ActiveFaultDescription::new(
                    FaultGlyphKind::Down,
                    format!("broker {id} is down"),
                    &format!("start {id}"),
                ));
            }
            SimProcessState::Suspended => {
                let undo = format!("resume {id}");
                found.push(ActiveFaultDescription::new(
                    FaultGlyphKind::Suspended,
                    format!("broker {id} suspended"),
                    &undo,
                ));
            }
            SimProcessState::On => {}
        }
        if world.expired_certs.as_ref().is_some_and(|expired| expired.contains(id)) {
            let text = format!("certificate of {id} expired");
            found.push(
                ActiveFaultDescription::new(FaultGlyphKind::Access, text, &format!("cert renew {id}"))
                    .with_broker_label(*id, "expired"),
            );
        }
        if node.skew_ms != 0 {
            let by = active_faults::format_signed_ms(node.skew_ms);
            let undo = format!("clock skew {id} +0s");
            found.push(
                ActiveFaultDescription::new(FaultGlyphKind::Clock, format!("clock of {id} {by}"), &undo)
                    .with_broker_label(*id, &by),
            );
        }
        let undo = format!("disk heal {id}");
        if let Some(fault) = node.disk.fault() {
            let how = match fault {
                DiskFailureMode::Full => "full",
                DiskFailureMode::Failing => "failing",
            };
            found.push(
                ActiveFaultDescription::new(FaultGlyphKind::Disk, format!("disk of {id} {how}"), &undo)
                    .with_broker_label(*id, how),
            );
        }
        if !node.write_delay.is_zero() {
            let by = active_faults::format_delay(node.write_delay);
            found.push(
                ActiveFaultDescription::new(FaultGlyphKind::Slow, format!("disk of {id} {by}"), &undo)
                    .with_broker_label(*id, &by),
            );
        }
    }
    found
}

/// Faults of links, by commands or by the plan.
fn link_faults(world: &World) -> Vec<ActiveFaultDescription> {
    let mut found = active_faults::describe_link_faults(&world.links, world.now);
    for ((from, to), link) in world.network.faulty_links() {
        let undo = format!("link heal {from} to {to}");
        found.push(if link.is_cut {
            let text = format!("link {from} → {to} cut");
            ActiveFaultDescription::new(FaultGlyphKind::Cut, text, &undo)
                .with_links(vec![(from, to)])
                .with_broker_label(from, &format!("cut {to}"))
                .with_broker_label(to, &format!("cut {from}"))
        } else {
            let by = format!("+{}", format_duration(link.delay_us_max / 1_000));
            ActiveFaultDescription::new(FaultGlyphKind::Slow, format!("link {from} → {to} {by}"), &undo)
                .with_links(vec![(from, to)])
                .with_broker_label(from, &by)
        });
    }
    found
}
