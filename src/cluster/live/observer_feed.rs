//! Feeds the observer of a live cluster with snapshots of its brokers, stores and clients.
//!
//! Not here: events (`live_observer.rs`), and the resulting view (`observation`).

use crate::client_processes::{ClientActivity, ClientProcessResolver};
use crate::client_reports::HandedOverReports;
use crate::history::HostHistoryEvent;
use crate::live_observer::LiveObserver;
use crate::mailbox::PriorityMailboxMessage;
use crate::socket_server::SocketServer;
use crate::status::BrokerThreadLifecycleState;
use crate::supervisor::{Supervisor, is_broker_alive};
use kafkarium_config::options::Durability;
use kafkarium_engine::broker::Broker;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::io::LogReader;
use kafkarium_engine::log::StoredLog;
use kafkarium_engine::observe::BrokerSnapshotScope;
use kafkarium_observer::client_counters::ConnectionTrafficReport;
use kafkarium_observer::observation::{DiskUsage, Observer, active_faults};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_storage::{BrokerStore, inspect_closed_store};
use kafkarium_view::cluster_api::ClusterReportScope;
use kafkarium_view::{PartitionDetailRequest, PartitionDetailView};
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::sync::mpsc::channel;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// How often it is checked whether the observer has fallen behind.
const CATCH_UP_INTERVAL: Duration = Duration::from_millis(500);
/// The observer has fallen behind if it lacks more events than this.
const UNOBSERVED_EVENTS_MAX: u64 = 5_000;
/// How long a command waits for a running broker to read from its store.
const STORE_READ_TIMEOUT: Duration = Duration::from_secs(5);

/// Feeds the observer of a cluster that no console or command watches, before events or first
/// fetches are dropped, and while the process of a new producer can still be found, and after a
/// change of settings. After a gap in the events, losses would be unknown for good.
#[derive(Default)]
pub(super) struct ObserverCatchUp {
    checked_at: Option<Instant>,
    refresh: Option<JoinHandle<()>>,
}

impl ObserverCatchUp {
    /// Begins a refresh if one is needed. That has its own thread, because it waits for brokers.
    pub(super) fn on_tick(&mut self, supervisor: &Arc<Supervisor>) {
        let is_running = self.refresh.as_ref().is_some_and(|thread| !thread.is_finished());
        if is_running || self.checked_at.is_some_and(|at| at.elapsed() < CATCH_UP_INTERVAL) {
            return;
        }
        self.checked_at = Some(Instant::now());

        let host = &supervisor.host;
        let now = host.clock.now();
        let is_behind = host.has_unobserved_change.swap(false, Ordering::Relaxed)
            || host.history.unobserved_count() > UNOBSERVED_EVENTS_MAX
            || host.lock_subscriptions().awaits_start_offsets(now)
            || !host.client_reports.is_empty()
            || supervisor.awaits_client_processes();
        // The silence of a link and the outage of a partition are measured over time, so a later
        // `status` could not find them alone.
        let has_faulty_link = host.with_link_faults(|links| links.faulty_links().next().is_some());
        let is_measuring = has_faulty_link || host.lock_observer().observer.has_open_outage();
        if is_behind || is_measuring {
            let supervisor = Arc::clone(supervisor);
            let refresh = move || {
                if is_measuring {
                    supervisor.refresh_group_snapshots(Some(Vec::new()));
                } else {
                    supervisor.refresh_scoped_snapshots(&ClusterReportScope::BROKERS);
                }
            };
            // Without a thread, the next check tries again.
            self.refresh = std::thread::Builder::new().name("observer".into()).spawn(refresh).ok();
        }
    }
}

/// What the host knows about the brokers' stores without asking the brokers.
#[derive(Default)]
struct StoreStates {
    /// What is left of the logs of each broker that is down.
    dead_logs: Vec<(BrokerId, Arc<[StoredLog]>)>,
    /// The metadata of the brokers that have ended since the last refresh.
    last_images: Vec<Arc<MetadataImage>>,
    /// The disk of each broker whose store is open.
    disks: Vec<(BrokerId, DiskUsage)>,
}

impl Supervisor {
    /// Passes snapshots of all brokers to the observer: in a large cluster of what is in view, and
    /// of the rest in turn. Takes as long as the slowest broker's step, 200 ms at most.
    pub(super) fn refresh_snapshots(&self) {
        self.refresh_snapshots_with(Observer::next_snapshot_scope);
    }

    /// Passes snapshots of all brokers to the observer, with these groups; `None`: with all.
    pub(super) fn refresh_group_snapshots(&self, groups: Option<Vec<Arc<str>>>) {
        self.refresh_snapshots_with(|observer, id| BrokerSnapshotScope {
            groups: groups.clone(),
            ..observer.next_snapshot_scope(id)
        });
    }

    /// Passes snapshots of all brokers to the observer, with everything that a report of this scope
    /// counts.
    pub(super) fn refresh_scoped_snapshots(&self, report_scope: &ClusterReportScope) {
        let scope = self.host.lock_observer().observer.snapshot_scope_for_report(report_scope);
        self.refresh_snapshots_with(|_, _| scope.clone());

        // A group may have committed offsets in further partitions, whose ends its lag needs.
        let wider = self.host.lock_observer().observer.snapshot_scope_for_report(report_scope);
        if scope.partitions.is_some() && wider != scope {
            self.refresh_snapshots_with(|_, _| wider.clone());
        }
    }

    /// The replicas of a partition in detail. A copy of the observer gets them, so that a console
    /// keeps its own selection.
    pub(super) fn read_partition_detail(
        &self,
        request: &PartitionDetailRequest,
    ) -> Option<Box<PartitionDetailView>> {
        self.refresh_scoped_snapshots(&ClusterReportScope::BROKERS);
        let mut observer = self.host.lock_observer().observer.clone_for_recording();
        observer.select_partition_for_report(request);
        let range = observer.refresh_detail_range()?;

        let scope = BrokerSnapshotScope {
            partitions: Some(vec![range.partition]),
            log_range: Some(range),
            groups: Some(Vec::new()),
        };
        let replicas = observer.metadata_image().partition(range.partition)?.replicas.clone();
        let scopes = self.lock_brokers().keys().map(|id| (*id, scope.clone())).collect();
        observer.apply_snapshots(&self.fetch_snapshots(&scopes));

        for id in replicas {
            self.inspect_store_if_down(id, |store| observer.read_selected_from_store(id, store));
        }
        observer.partition_detail_view(request)
    }

    /// Reads from the store of a broker: on its thread while it runs, and else from a copy.
    pub(super) fn read_store<T: Send + 'static>(
        &self,
        id: BrokerId,
        read: impl FnOnce(&dyn LogReader) -> T + Send + 'static,
    ) -> Option<T> {
        let (reply, receiver) = channel();
        // The caller may have given up.
        let respond = move |store: &dyn LogReader| drop(reply.send(read(store)));

        let slots = self.lock_brokers();
        if let Some(slot) = slots.get(&id).filter(|slot| is_broker_alive(slot)) {
            let inspect = move |_: &Broker, store: &BrokerStore| respond(store);
            slot.mailbox.send_control(PriorityMailboxMessage::Inspect(Box::new(inspect)));
            drop(slots);
        } else {
            drop(slots);
            self.inspect_store_if_down(id, respond);
        }
        receiver.recv_timeout(STORE_READ_TIMEOUT).ok()
    }

    /// Calls `inspect` if a broker is down and its store can be read.
    pub(super) fn inspect_store_if_down(&self, id: BrokerId, inspect: impl FnOnce(&dyn LogReader)) {
        let slots = self.lock_brokers();
        let Some(slot) = slots.get(&id).filter(|slot| !is_broker_alive(slot)) else { return };
        if self.options.durability == Durability::Memory {
            if let Some(store) = &slot.memory {
                inspect(store);
            }
            return;
        }
        drop(slots);

        // A disk that was replaced has no folder yet.
        let directory = self.broker_directory(id);
        if directory.exists()
            && let Err(error) = inspect_closed_store(&directory, self.config.log_dirs, inspect)
        {
            self.emit(HostHistoryEvent::Warning {
                text: format!("the logs of broker {id} cannot be read: {error}"),
            });
        }
    }

    /// Brings the observer up to date. `scope` chooses what the snapshot of each broker contains.
    fn refresh_snapshots_with(
        &self,
        scope: impl Fn(&mut Observer, BrokerId) -> BrokerSnapshotScope,
    ) {
        // This lock is held to the end, so there is one refresh at a time.
        let mut client_processes = self.client_processes.lock();

        // The observer is not locked while the brokers answer, because their threads may need that
        // lock.
        let ids: Vec<BrokerId> = self.lock_brokers().keys().copied().collect();
        let scopes = {
            let mut observed = self.host.lock_observer();
            ids.into_iter().map(|id| (id, scope(&mut observed.observer, id))).collect()
        };
        let snapshots = self.fetch_snapshots(&scopes);
        let HandedOverReports { reports, has_gap } = self.host.client_reports.take();
        let activity = self.find_client_processes(reports, &mut client_processes);
        self.external_clients
            .store(self.count_external_clients(&client_processes), Ordering::Relaxed);
        let stores = self.store_states();
        self.observe_process_faults();
        let traffic = self.host.link_traffic();
        let links =
            self.host.with_link_faults(|links| active_faults::link_reports(links, &traffic));
        let images = snapshots.iter().map(|snapshot| &snapshot.image).chain(&stores.last_images);
        let newest_image = images.max_by_key(|image| (image.epoch, image.end_offset));
        let ledger = match newest_image {
            Some(image) => self.ledger_report(image),
            None => self.workload.ledger_report(|_, _| false),
        };
        let own_clients = self.workload.own_clients();
        let load_accounts = self.workload.with_ledger(|ledger| ledger.load_accounts());

        let mut observed = self.host.lock_observer();
        observed.observe_new_events(&self.host.clock, &self.host.history, newest_image);
        observed.observer.set_subscriptions(self.host.lock_subscriptions().clone());
        observed.observer.set_host_delays(self.host.delays());
        for snapshot in &snapshots {
            observed.observer.apply_snapshot(snapshot);
        }
        for image in &stores.last_images {
            observed.observer.apply_last_metadata(image);
        }
        for replica in self.host.ack_audit.take_last_replicas() {
            let committed = |(_, start): &&(i32, i64)| *start < replica.high_watermark;
            if let Some((epoch, _)) = replica.epochs.iter().rfind(committed) {
                observed.observer.record_commit(replica.partition, *epoch, replica.high_watermark);
            }
        }

        let process_of = |connection| client_processes.process_of(connection);
        for report in activity.resolved {
            let process = process_of(report.connection);
            observed.observer.assign_client_process(report, process);
        }
        observed.observer.apply_client_counts(&activity.new, process_of);
        if has_gap {
            observed.observer.record_missed_client_counts();
        }
        observed.observer.set_client_errors(self.host.lock_client_errors().clone());
        // A report that waits for the search of its process may have a first fetch.
        if !client_processes.has_pending_reports() {
            let now = self.host.clock.now();
            self.host
                .lock_subscriptions()
                .keep_start_offsets(observed.observer.client_traffic(), now);
        }

        observed.report_dead_logs(stores.dead_logs);
        let LiveObserver { observer, recorder, .. } = &mut *observed;
        for (id, usage) in stores.disks {
            observer.set_disk_usage(id, usage);
        }

        // Read under the observer's lock: an older list would end the event of a new fault.
        observer.set_faults(self.host.list_faults());
        observer.set_links(links);
        observer.set_own_clients(own_clients);
        observer.set_load_accounts(load_accounts);
        observer.sample_charts();

        // The ledger still counts the records of deleted topics, until the workload is told below.
        let deleted_topics = observer.take_deleted_topics();
        if deleted_topics.is_empty() {
            observer.set_ledger_report(ledger);
        }
        if let Some(recorder) = recorder {
            recorder.record_if_due(observer);
        }
        drop(observed);

        for topic in &deleted_topics {
            self.workload.on_topic_deleted(topic);
        }
    }

    /// Collects the disk usage of the stores, and what ended brokers have left of logs and
    /// metadata.
    fn store_states(&self) -> StoreStates {
        let memory_limit = self.memory_limit_per_broker();
        let limit = if self.options.durability == Durability::Memory { memory_limit } else { None };

        let mut states = StoreStates::default();
        for (id, slot) in self.lock_brokers().iter() {
            if matches!(slot.status.phase(), BrokerThreadLifecycleState::Ended(_))
                && !slot.logs.is_empty()
            {
                states.dead_logs.push((*id, Arc::clone(&slot.logs)));
            }
            states.last_images.extend(slot.status.take_last_image());

            if let Some(store) = slot.status.storage_fault_control() {
                let usage = DiskUsage {
                    bytes: store.store_size_bytes(),
                    limit,
                    is_full: store.disk_shortage().is_some(),
                };
                states.disks.push((*id, usage));
            }
        }
        states
    }

    /// The socket server of each broker, with the address of its first port.
    fn socket_servers(&self) -> Vec<(Arc<SocketServer>, SocketAddr)> {
        let slots = self.lock_brokers();
        slots.values().filter_map(|slot| Some((slot.service.clone()?, slot.address?))).collect()
    }

    /// Whether reports wait for the search of their processes. During a refresh, none does.
    pub(super) fn awaits_client_processes(&self) -> bool {
        self.client_processes.try_lock().is_some_and(|resolver| resolver.has_pending_reports())
    }

    /// Searches the processes of the connections in new reports, and in those that wait.
    fn find_client_processes(
        &self,
        activity: Vec<ConnectionTrafficReport>,
        client_processes: &mut ClientProcessResolver,
    ) -> ClientActivity {
        if activity.is_empty() && !client_processes.has_pending_reports() {
            return ClientActivity::default();
        }

        let mut addrs = BTreeMap::new();
        for (service, address) in &self.socket_servers() {
            for (id, connection) in service.lock_connections().iter() {
                addrs.insert(*id, connection.socket_addrs(*address));
            }
        }
        client_processes.resolve_reports(activity, &addrs)
    }

    /// How many other programs are connected to brokers: processes of this machine, and other
    /// machines.
    fn count_external_clients(&self, client_processes: &ClientProcessResolver) -> usize {
        let mut processes = BTreeSet::new();
        let mut machines = BTreeSet::new();
        for (service, address) in &self.socket_servers() {
            for (id, connection) in service.lock_connections().iter() {
                let (client, broker) = connection.socket_addrs(*address);
                match client_processes.process_of(*id) {
                    Some(process) => {
                        processes.insert(process.pid);
                    }
                    None if client.ip() != broker.ip() => {
                        machines.insert(client.ip());
                    }
                    None => {}
                }
            }
        }
        processes.len() + machines.len()
    }
}
