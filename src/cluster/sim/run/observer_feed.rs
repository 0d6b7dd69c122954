//! The observer of a simulated cluster.
//!
//! Invariants: its input depends only on the run, never on the viewer or the speed, so the same run
//! gives the same views. A clone is the view at a checkpoint. The observer gets no event twice, and
//! a report of all brokers each `SNAPSHOT_INTERVAL_MS` of virtual time.
//!
//! Not here: advancing time (`interactive`), and the resulting view (`observation`).

use crate::check::InvariantViolation;
use crate::world::{SimBroker, SimProcessState, World, wall_time};
use kafkarium_base::time::Instant;
use kafkarium_engine::log::StoredLog;
use kafkarium_engine::observe::{self, BrokerEvent};
use kafkarium_faults::{BrokerExit, FaultCategory};
use kafkarium_observer::messages::MessageCaptureRing;
use kafkarium_observer::observation::active_faults;
use kafkarium_observer::observation::{ClusterTime, ObservedClusterInfo, Observer};
use kafkarium_protocol::ids::{BrokerId, DirectoryId};
use kafkarium_view::{BrokerState, HostCapabilities, ViewTimeMode};
use std::collections::BTreeMap;

/// How often the brokers report their state, in virtual milliseconds.
const SNAPSHOT_INTERVAL_MS: u64 = 100;

/// The last known state of a broker's process.
#[derive(Debug, Clone, PartialEq)]
struct SimBrokerProcessState {
    incarnation: u32,
    power: SimProcessState,
    /// It changes with the disk.
    directory: DirectoryId,
}

impl SimBrokerProcessState {
    fn of(node: &SimBroker) -> SimBrokerProcessState {
        SimBrokerProcessState {
            incarnation: node.incarnation,
            power: node.power,
            directory: node.config.directory,
        }
    }
}

/// Feeds an observer with the events, snapshots and faults of a simulated cluster.
#[derive(Debug, Clone)]
pub(crate) struct SimObserver {
    /// The resulting view.
    pub observer: Observer,
    processes: BTreeMap<BrokerId, SimBrokerProcessState>,
    /// The revision of the faults that the observer has.
    fault_revision: u64,
    next_snapshot: Instant,
}

impl SimObserver {
    /// Starts to observe a cluster, which then records its events.
    pub(crate) fn new(world: &mut World) -> SimObserver {
        world.observed_events = Some(Vec::new());
        world.observed_deletions = Some(Vec::new());
        world.enable_ack_audit();
        world.wire = Some(MessageCaptureRing::default());

        let cluster =
            world.nodes.values().next().expect("a cluster has brokers").config.cluster.clone();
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
                secure: world.uses_tls,
                ..HostCapabilities::default()
            },
            quit_loses: None,
            cluster,
            brokers: world.brokers().map(|(id, node)| (*id, node.config.port)).collect(),
        };

        let mut feed = SimObserver {
            observer: Observer::new(setup),
            processes: BTreeMap::new(),
            fault_revision: 0,
            next_snapshot: Instant::ZERO,
        };
        feed.process_new_events(world);
        feed
    }

    /// Passes on the faults, process changes and events since the last call, and the brokers'
    /// snapshots if those are due.
    pub(crate) fn process_new_events(&mut self, world: &mut World) {
        let events = world.observed_events.as_mut().map(std::mem::take).unwrap_or_default();
        if let Some(deletions) = world.observed_deletions.as_mut().filter(|new| !new.is_empty()) {
            self.observer.record_deletions(std::mem::take(deletions));
        }
        let is_due = world.now >= self.next_snapshot;
        let has_new_faults = world.faults.revision() != self.fault_revision;
        if events.is_empty() && !is_due && !has_new_faults && !self.has_process_changed(world) {
            return;
        }

        self.update_time(world);
        if has_new_faults {
            self.update_faults(world);
        }
        self.report_process_changes(world, &events);

        // Retention alone shows nothing. The observer would keep the cause of each such event, in
        // every checkpoint.
        if !events
            .iter()
            .all(|event| matches!(event.kind, observe::EventKind::LogStartMoved { .. }))
        {
            events.iter().for_each(|event| self.observer.apply_event(event));
        }

        if is_due {
            self.next_snapshot = world.now.plus_millis(SNAPSHOT_INTERVAL_MS);
            self.refresh_snapshots(world);
            self.observer.sample_charts();
            world.observed_commits.clear();
        }
        world.observed_outages = Some(self.observer.outage_times());
    }

    /// Updates everything to this moment, for a view.
    pub(crate) fn refresh_for_view(&mut self, world: &World, clock: ViewTimeMode) {
        let moment = self.cluster_time(world);
        self.observer.set_time(ClusterTime { clock, ..moment });
        self.refresh_snapshots(world);
    }

    /// Reports a violated invariant.
    pub(crate) fn on_violation(&mut self, violation: &InvariantViolation) {
        self.observer.set_machine_notice(Some(format!("{} is broken", violation.rule)));
        self.observer.record_invariant_result(Err(violation.clone()));
    }

    fn cluster_time(&self, world: &World) -> ClusterTime {
        ClusterTime {
            at_ms: world.now.as_millis(),
            wall_ms: wall_time(world.now).0,
            clock: self.observer.time().clock,
        }
    }

    fn update_time(&mut self, world: &World) {
        self.observer.set_time(self.cluster_time(world));
    }

    fn has_process_changed(&self, world: &World) -> bool {
        self.processes.len() != world.nodes.len()
            || world.nodes.iter().any(|(id, node)| {
                self.processes
                    .get(id)
                    .is_none_or(|observed| *observed != SimBrokerProcessState::of(node))
            })
    }

    /// Reports the nodes that were removed or added, and how each process has changed.
    fn report_process_changes(&mut self, world: &World, events: &[BrokerEvent]) {
        let removed: Vec<BrokerId> =
            self.processes.keys().filter(|id| !world.nodes.contains_key(id)).copied().collect();
        for id in removed {
            self.processes.remove(&id);
            self.observer.remove_broker(id);
        }

        for (id, node) in &world.nodes {
            if !self.processes.contains_key(id) {
                if node.config.is_dedicated_controller {
                    self.observer.add_controller_only_node(*id, node.config.rack.clone());
                } else {
                    self.observer.add_broker(*id, node.config.port);
                }
                let observed = SimBrokerProcessState {
                    incarnation: 0,
                    power: SimProcessState::Off,
                    directory: node.config.directory,
                };
                self.processes.insert(*id, observed);
            }

            let stops = |event: &BrokerEvent| {
                event.id.broker == *id && event.kind == observe::EventKind::ShutdownBegan
            };
            if events.iter().any(stops) {
                self.observer.set_broker_state(*id, BrokerState::Stopping, None);
            }
            let disk_error = events.iter().find_map(|event| match &event.kind {
                observe::EventKind::StorageFailed { reason } if event.id.broker == *id => {
                    Some(reason)
                }
                _ => None,
            });
            self.report_process_change(*id, node, disk_error);
        }
    }

    /// Reports how a broker's process has changed since the last time.
    fn report_process_change(
        &mut self,
        id: BrokerId,
        node: &SimBroker,
        disk_error: Option<&String>,
    ) {
        let observed = self.processes.get_mut(&id).expect("every broker was seen");
        if *observed == SimBrokerProcessState::of(node) {
            return;
        }
        let before = std::mem::replace(observed, SimBrokerProcessState::of(node));

        let has_ended = before.power != SimProcessState::Off
            && (node.power == SimProcessState::Off || node.incarnation != before.incarnation);
        if has_ended {
            let exit = match node.last_exit {
                BrokerExit::Crashed => {
                    BrokerState::Crashed { message: disk_error.cloned().unwrap_or_default() }
                }
                BrokerExit::Stopped => BrokerState::Stopped,
                BrokerExit::PowerLost => BrokerState::PowerLost,
                BrokerExit::Killed => BrokerState::Killed,
            };
            self.observer.set_broker_state(id, exit, None);
            self.observer.apply_stored_logs(id, &StoredLog::read_all(&node.disk));
        }

        if node.config.directory != before.directory {
            self.observer.record_disk_replacement(id);
        }
        if node.incarnation != before.incarnation && node.power != SimProcessState::Off {
            self.observer.set_broker_state(id, BrokerState::Starting, None);
            self.observer.set_broker_state(id, BrokerState::Running, None);
        }

        match (before.power, node.power) {
            (_, SimProcessState::Suspended) => {
                self.observer.set_broker_state(id, BrokerState::Suspended, None);
                // Its logs have grown since its last report.
                self.observer.apply_stored_logs(id, &StoredLog::read_all(&node.disk));
            }
            (SimProcessState::Suspended, SimProcessState::On) => {
                self.observer.set_broker_state(id, BrokerState::Running, None);
            }
            _ => {}
        }
    }

    /// Updates the brokers' reports, the faults and the ledger.
    fn refresh_snapshots(&mut self, world: &World) {
        self.observer.set_subscriptions(world.subscriptions().clone());
        for (id, node) in &world.nodes {
            match &node.broker {
                Some(broker) if node.power == SimProcessState::On => {
                    let scope = self.observer.next_snapshot_scope(*id);
                    let mut snapshot = broker.snapshot(&scope, &node.disk, world.now);
                    world.remove_clock_drift(&mut snapshot);
                    self.observer.apply_snapshot(&snapshot);
                }
                _ => {
                    // A fault can change the disk of a broker that is down.
                    self.observer.apply_stored_logs(*id, &StoredLog::read_all(&node.disk));
                    self.observer.read_selected_from_store(*id, &node.disk);
                }
            }
        }

        for image in world.nodes.values().filter_map(|node| node.last_image.as_ref()) {
            self.observer.apply_last_metadata(image);
        }

        for (&(partition, leader_epoch), &offset) in &world.observed_commits {
            self.observer.record_commit(partition, leader_epoch, offset);
        }

        self.observer.set_client_traffic(world.client_traffic());
        self.observer.set_client_errors(world.client_errors().clone());
        self.update_faults(world);
        self.observer.set_links(active_faults::link_reports(&world.links, &BTreeMap::new()));
        self.observer.set_ledger_report(world.ledger_report());
        self.observer.set_own_clients(world.own_clients());
        self.observer.set_load_accounts(world.load_accounts());
        self.observer.set_audit_report(world.audited_losses().cloned());
        self.observer.confirm_audit(|epoch_of| {
            world.ack_audit().is_some_and(|audit| audit.has_checked_epochs(epoch_of))
        });
        self.observer.take_deleted_topics();
    }

    /// Updates the active faults, and records an event for each new one.
    fn update_faults(&mut self, world: &World) {
        self.fault_revision = world.faults.revision();
        let faults = world.faults.list(&world.links, world.now);
        for fault in faults.iter().rev() {
            if let Some(category) = fault.kind.category()
                && !fault.ids.iter().all(|id| self.observer.has_fault_event(*id))
            {
                let brokers: Vec<BrokerId> = fault.badges.iter().map(|(id, _)| *id).collect();
                self.observer.record_fault_event(
                    category,
                    fault.text.clone(),
                    &brokers,
                    fault.ids.clone(),
                );
            }
        }
        self.observer.set_faults(faults);
    }

    /// Records the event of `disk corrupt`.
    pub(crate) fn on_data_corrupted(&mut self, world: &World, id: BrokerId) {
        self.update_time(world);
        self.observer.record_fault_event(
            FaultCategory::DiskFault,
            format!("disk corrupt {id}"),
            &[id],
            Vec::new(),
        );
    }
}
