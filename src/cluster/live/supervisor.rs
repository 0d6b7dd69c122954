//! Owns the brokers of a live cluster: starts, stops, kills, suspends and resumes them, and drives
//! the clock.
//!
//! Invariants: a broker runs once at a time. It keeps its id, port, log directory and event ids
//! when it restarts; only a wipe replaces the directory. A command returns after its change is
//! complete.
//!
//! Not here: the command language (`execute.rs`), faults of links, disks and clocks
//! (`fault_injection.rs`), views (`observer_feed.rs`).

use crate::acceptor::{self, BrokerSockets};
use crate::allocator::release_free_memory;
use crate::backend::ObserverThread;
use crate::broker_sockets::{bind_all_ports, bind_error, bind_extra_listeners};
use crate::broker_thread::{BrokerThreadResult, BrokerThreadSetup, StoreLocation, run_broker};
use crate::client_link::BrokerClientNetworkLink;
use crate::client_processes::ClientProcessResolver;
use crate::clock::TICK_INTERVAL;
use crate::command_state::LiveCommandState;
use crate::connection::CloseMode;
use crate::extra_listener::ExtraListener;
use crate::history::{BrokerExitReason, HostHistoryEvent};
use crate::host::LiveHostState;
use crate::log_checks::ClosedDisk;
use crate::mailbox::{
    BrokerMailbox, BrokerMailboxItem, BrokerTerminationRequest, PriorityMailboxMessage,
};
use crate::ports::BoundPort;
use crate::roster::{self, ClusterMembershipFile, ManifestBroker};
use crate::socket_server::{SocketServer, login_frame_splitter};
use crate::start_error::ClusterStartError;
use crate::status::{BrokerThreadLifecycleState, SharedBrokerStatus};
use crate::stored_settings::NamedSettings;
use crate::{folder_differences, jwks, login, ports};
use kafkarium_base::config::ClusterConfig;
use kafkarium_base::prng::Prng;
use kafkarium_base::static_config::set_static_config;
use kafkarium_base::time::Instant;
use kafkarium_command::racks::Racks;
use kafkarium_command::values::KeyValueArg;
use kafkarium_config::StartMessages;
use kafkarium_config::data_dir::DataDir;
use kafkarium_config::options::{ClusterOptions, DataDirLocation, Durability};
use kafkarium_config::security::state::{
    ClusterSecrets, SECURE_DEFAULTS, add_anonymous_super_user, check_forgotten_secure,
};
use kafkarium_engine::access::jwt::JwtValidator;
use kafkarium_engine::config::BrokerConfig;
use kafkarium_engine::controller::timeouts::align_timeouts;
use kafkarium_engine::io::WriteAndEventSequences;
use kafkarium_engine::log::StoredLog;
use kafkarium_engine::observe::{BrokerSnapshot, BrokerSnapshotScope};
use kafkarium_net::address::format_host_port;
use kafkarium_observer::observation::{ObservedClusterInfo, Observer};
use kafkarium_protocol::ids::{BrokerId, DirectoryId};
use kafkarium_protocol::peer::CausalEventId;
use kafkarium_storage::{MemoryStore, StoreOptions};
use kafkarium_tasks::WorkloadTasks;
use kafkarium_view::HostCapabilities;
use parking_lot::{Condvar, Mutex, MutexGuard};
use std::collections::BTreeMap;
use std::hash::{BuildHasher, Hasher};
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, channel};
use std::sync::{Arc, Weak};
use std::thread::JoinHandle;
use std::time::Duration;

/// A controlled shutdown that takes longer (no controller answers) becomes a plain one.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5);
/// Bytes of requests that one broker's connections may hold together.
const REQUEST_MEMORY_BYTES: usize = 64 * 1024 * 1024;
/// Kafka's default for `connections.max.idle.ms`.
const IDLE_MAX_MS: i64 = 600_000;
/// A broker's thread that does not answer a snapshot in this time is busy with something long.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_millis(200);
/// How often a condition is checked while no change is reported.
const CONDITION_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A broker or a dedicated controller, running or not.
pub(super) struct BrokerHandle {
    pub(super) member: ManifestBroker,
    /// `None` for a dedicated controller.
    pub(super) address: Option<SocketAddr>,
    pub(super) status: Arc<SharedBrokerStatus>,
    pub(super) mailbox: Arc<BrokerMailbox>,
    pub(super) service: Option<Arc<SocketServer>>,
    thread: Option<JoinHandle<BrokerThreadResult>>,
    /// Its store while it is down, in mode `memory`.
    pub(super) memory: Option<MemoryStore>,
    seqs: WriteAndEventSequences,
    pub(super) skew_ms: Arc<AtomicI64>,
    /// When its state changed last.
    pub(super) since: Instant,
    /// What is left of its logs, while it is down.
    pub(super) logs: Arc<[StoredLog]>,
    pub(super) closed_disk: ClosedDisk,
}

/// The shared state of a live cluster.
pub struct Supervisor {
    pub(super) host: Arc<LiveHostState>,
    pub(super) options: ClusterOptions,
    pub(super) start_messages: StartMessages,
    /// Free ports that its brokers were given.
    reserved_ports: Mutex<Vec<ports::ReservedPort>>,
    /// The listeners beside the plain one.
    pub(super) extra_listeners: Vec<Arc<ExtraListener>>,
    /// The CA, and the users that may log in; `None`: nothing of the cluster is secured.
    pub(super) security: Option<ClusterSecrets>,
    pub(super) config: ClusterConfig,
    /// The cleanup policy of an earlier start, which existing topics get as their own.
    pub(super) remembered_policy: Option<KeyValueArg>,
    /// The identity provider's keys at the start; `None`: OAUTHBEARER tokens are unsigned.
    pub(super) jwt_validator: Option<Arc<JwtValidator>>,
    pub(super) commands: Mutex<LiveCommandState>,
    pub(super) slots: Mutex<BTreeMap<BrokerId, BrokerHandle>>,
    /// The processes of clients. Locked while all brokers are asked for snapshots.
    pub(super) client_processes: Mutex<ClientProcessResolver>,
    /// How many other programs were connected then.
    pub(super) external_clients: AtomicUsize,
    /// The thread that does that regularly, while a caller needs it.
    pub(super) observer_thread: Mutex<Weak<ObserverThread>>,
    /// Held while a broker is added: its id is the next one.
    add_broker_lock: Mutex<()>,
    /// The cluster's own clients.
    pub(super) workload: WorkloadTasks,
    manifest: Mutex<ClusterMembershipFile>,
    rng: Mutex<Prng>,
    runtime: tokio::runtime::Runtime,
    ticker: Mutex<Option<JoinHandle<()>>>,
    /// Whether the ticker has to end.
    is_ticker_stopped: Mutex<bool>,
    ticker_wake: Condvar,
    is_stopped: AtomicBool,
    /// Whether users and the commands of `--init` are still missing.
    pub(super) is_initializing: AtomicBool,
    data: DataDir,
}

impl Supervisor {
    /// Starts all brokers of a data folder, or those of the options in an empty one. Returns once
    /// all have been started.
    ///
    /// # Errors
    /// If a port is in use, a setting is wrong, or the folder cannot be used. Nothing runs then.
    pub fn start(
        mut options: ClusterOptions,
        mut messages: StartMessages,
        mut data: DataDir,
    ) -> Result<Arc<Supervisor>, ClusterStartError> {
        let mut rng = Prng::new(std::hash::RandomState::new().build_hasher().finish());

        check_forgotten_secure(data.folder(), &options).map_err(ClusterStartError::Unsecured)?;

        let keeps_files = options.durability != Durability::Memory;
        data.upgrade_for_log_dirs(options.log_dirs.unwrap_or(1))?;
        let mut manifest =
            ClusterMembershipFile::open(data.folder(), keeps_files, &options, &mut rng)?;
        if keeps_files && !manifest.controllers().is_empty() {
            data.upgrade_for_dedicated_controllers()?;
        }
        // Without the id, the cluster is still found by its folder.
        let _ = data.record_cluster(manifest.cluster_id(), options.listen);

        folder_differences::report(&manifest, &options, &mut messages);
        options.brokers = u8::try_from(manifest.brokers().len()).unwrap_or(u8::MAX);
        let owners = manifest.owners().admit(
            &mut options,
            manifest.retention(),
            data.folder(),
            &mut messages,
        );
        let is_new_cluster = manifest.earlier_brokers().is_empty();
        let retention = manifest.retention().apply(&mut options, is_new_cluster, &mut messages);

        let mut config = cluster_config(&options, &manifest)?;
        config.new_topic_configs = retention.new_topic_configs;
        let security =
            ClusterSecrets::open(data.folder(), &options).map_err(ClusterStartError::Security)?;
        let token_key = security.as_ref().and_then(ClusterSecrets::token_key);
        config.clients.tokens.key = config.clients.tokens.key.or_else(|| token_key.cloned());
        let jwt_validator = jwks::load_initial_keys(&config)?;
        config.clients.random_key = login::random_key();

        let authority = security.as_ref().map(ClusterSecrets::authority);
        let extra_listeners =
            ExtraListener::from_options(&options, &manifest.port_order(), authority);
        let (sockets, reserved_ports) = bind_all_ports(&options, &manifest, &extra_listeners)?;
        messages.warnings.extend(sockets.iter().flat_map(BrokerSockets::warnings));
        messages.warnings.extend(options.exposed_plaintext_warning());
        // Only now: a start that is refused must not add a broker, or change what the next one
        // deletes.
        manifest.record_start(retention.stored, owners)?;

        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .thread_name("sockets")
            .enable_all()
            .build()?;
        let session_timeout_ms = kafkarium_workload::demo::session_timeout_ms(&config);
        let observer = Observer::new(observer_config(&options, &config));
        let host = Arc::new(LiveHostState::new(rng.fork("links"), observer));
        host.clock.set_speed(options.speed.permille);
        // `LiveCluster::update_stored_settings` may have something to change.
        let has_other_settings = manifest.named_settings() != Some(NamedSettings::of(&options));
        if options.holds_clients || has_other_settings {
            host.startup_gate.close();
        }

        let supervisor = Arc::new(Supervisor {
            host,
            config,
            remembered_policy: retention.remembered_policy,
            jwt_validator,
            commands: Mutex::default(),
            slots: Mutex::default(),
            client_processes: Mutex::default(),
            external_clients: AtomicUsize::new(0),
            observer_thread: Mutex::default(),
            add_broker_lock: Mutex::default(),
            workload: WorkloadTasks::new(runtime.handle().clone(), "", session_timeout_ms),
            manifest: Mutex::new(manifest),
            rng: Mutex::new(rng),
            runtime,
            ticker: Mutex::default(),
            is_ticker_stopped: Mutex::new(false),
            ticker_wake: Condvar::new(),
            is_stopped: AtomicBool::new(false),
            is_initializing: AtomicBool::new(false),
            data,
            options,
            start_messages: messages,
            reserved_ports: Mutex::new(reserved_ports),
            extra_listeners,
            security,
        });

        supervisor.start_ticker()?;
        supervisor.spawn_all_nodes(sockets)?;
        supervisor.publish_addresses();
        supervisor.write_client_configs().map_err(ClusterStartError::Security)?;
        Ok(supervisor)
    }

    pub(super) fn lock_brokers(&self) -> MutexGuard<'_, BTreeMap<BrokerId, BrokerHandle>> {
        self.slots.lock()
    }

    pub(super) fn lock_commands(&self) -> MutexGuard<'_, LiveCommandState> {
        self.commands.lock()
    }

    pub(super) fn lock_manifest(&self) -> MutexGuard<'_, ClusterMembershipFile> {
        self.manifest.lock()
    }

    /// The brokers, without dedicated controllers.
    pub(super) fn broker_ids(&self) -> Vec<BrokerId> {
        self.lock_manifest().brokers().iter().map(|member| member.id).collect()
    }

    /// The cluster's data folder.
    pub fn data_dir(&self) -> &DataDir {
        &self.data
    }

    /// Starts the thread that ticks the clock, and reports stalls of the machine and busy brokers.
    fn start_ticker(self: &Arc<Self>) -> io::Result<()> {
        let weak = Arc::downgrade(self);
        let ticker = std::thread::Builder::new().name("ticker".to_owned()).spawn(move || {
            let mut catch_up = crate::observer_feed::ObserverCatchUp::default();
            let mut demo_retention = crate::demo_retention::DemoRetention::default();
            while let Some(supervisor) = weak.upgrade() {
                if !supervisor.wait_for_tick() {
                    return;
                }
                if let Some(by) = supervisor.host.clock.detect_stall() {
                    supervisor.host.emit(HostHistoryEvent::MachineStalled { by });
                }
                supervisor.host.review_busy_brokers();
                catch_up.on_tick(&supervisor);
                demo_retention.on_tick(&supervisor);
            }
        })?;
        *self.ticker.lock() = Some(ticker);
        Ok(())
    }

    /// Waits for [`TICK_INTERVAL`]. Returns false as soon as the ticker has to end.
    fn wait_for_tick(&self) -> bool {
        let mut is_stopped = self.is_ticker_stopped.lock();
        self.ticker_wake.wait_while_for(&mut is_stopped, |is_stopped| !*is_stopped, TICK_INTERVAL);
        !*is_stopped
    }

    fn stop_ticker(&self) {
        *self.is_ticker_stopped.lock() = true;
        self.ticker_wake.notify_all();

        // The ticker itself may drop the last handle, and a thread cannot join itself.
        let ticker = self.ticker.lock().take();
        if let Some(ticker) =
            ticker.filter(|ticker| ticker.thread().id() != std::thread::current().id())
        {
            drop(ticker.join());
        }
    }

    /// Each broker's share of the limit for stores in memory, in bytes.
    pub(super) fn memory_limit_per_broker(&self) -> Option<u64> {
        self.options.memory_limit.map(|limit| limit.0 / u64::from(self.options.brokers.max(1)))
    }

    /// Starts the nodes of the manifest. `sockets` are those of its brokers.
    fn spawn_all_nodes(&self, sockets: Vec<BrokerSockets>) -> io::Result<()> {
        let controllers = self.lock_manifest().controllers().to_vec();
        let brokers = self.lock_manifest().brokers().to_vec();

        for member in controllers {
            self.register_and_spawn_broker(member, None)?;
        }
        for (member, ports) in brokers.into_iter().zip(sockets) {
            self.register_and_spawn_broker(member, Some(ports))?;
        }
        Ok(())
    }

    /// Adds a node to this host, and starts it. A dedicated controller has no ports.
    fn register_and_spawn_broker(
        &self,
        mut member: ManifestBroker,
        ports: Option<BrokerSockets>,
    ) -> io::Result<()> {
        let address = ports.as_ref().map(|ports| ports.first.address);
        member.port = address.map_or(0, |address| address.port());
        self.lock_manifest().set_port(member.id, member.port);

        let limit = self.memory_limit_per_broker();
        let slot = BrokerHandle {
            address,
            status: Arc::default(),
            mailbox: Arc::default(),
            service: None,
            thread: None,
            memory: (self.options.durability == Durability::Memory)
                .then(|| MemoryStore::new(limit)),
            seqs: WriteAndEventSequences {
                persist: 0,
                event: CausalEventId::initial_seq(member.id),
            },
            skew_ms: Arc::default(),
            since: self.host.clock.now(),
            logs: Arc::default(),
            closed_disk: ClosedDisk::default(),
            member,
        };

        let id = slot.member.id;
        match self.client_address(&slot) {
            Some((_, port)) => self.host.lock_observer().observer.add_broker(id, port),
            None => self
                .host
                .lock_observer()
                .observer
                .add_controller_only_node(id, slot.member.rack.clone()),
        }

        let mut slots = self.lock_brokers();
        slots.insert(id, slot);
        self.spawn_broker(slots.get_mut(&id).expect("just put in"), ports)
    }

    /// Starts a broker's thread.
    fn spawn_broker(
        &self,
        slot: &mut BrokerHandle,
        ports: Option<BrokerSockets>,
    ) -> io::Result<()> {
        let id = slot.member.id;
        let cause = self.host.emit(HostHistoryEvent::BrokerStarting { broker: id });
        // Nothing that the previous run has left in these may reach the new one.
        slot.status = Arc::default();
        slot.mailbox = Arc::default();
        slot.logs = Arc::default();

        let splitter = login_frame_splitter(&self.config);
        let link = Arc::new(BrokerClientNetworkLink::new(Arc::clone(&self.host), id));
        let host = Arc::clone(&self.host);
        let mailbox = Arc::clone(&slot.mailbox);
        let idle_limit = idle_timeout(&self.config);
        let service = Arc::new(SocketServer::new(
            host,
            mailbox,
            link,
            REQUEST_MEMORY_BYTES,
            splitter,
            idle_limit,
        ));
        service.read_gate.set_closed(self.host.clock.is_paused());
        slot.service = Some(Arc::clone(&service));
        slot.since = self.host.clock.now();

        let mut rng = self.rng.lock();
        let setup = BrokerThreadSetup {
            config: self.broker_config(&slot.member, &mut rng),
            location: match slot.memory.take() {
                Some(store) => StoreLocation::Memory(Box::new(store)),
                None => StoreLocation::Directory(self.broker_directory(id)),
            },
            options: self.store_options(),
            host: Arc::clone(&self.host),
            mailbox: Arc::clone(&slot.mailbox),
            service: Arc::clone(&service),
            status: Arc::clone(&slot.status),
            seqs: slot.seqs.clone(),
            rng: rng.fork("broker"),
            skew_ms: Arc::clone(&slot.skew_ms),
            disk: self.host.with_faults(|faults| faults.disk_faults(id)),
            cause: Some(cause),
        };
        drop(rng);

        let runtime = self.runtime.handle().clone();
        let status = Arc::clone(&slot.status);
        let host = Arc::clone(&self.host);
        let thread = std::thread::Builder::new().name(format!("broker-{id}")).spawn(move || {
            let end = run_broker(setup, move || {
                if let Some(ports) = ports {
                    let _inside = runtime.enter();
                    accept_on_all_ports(ports, &service);
                }
            });
            status.set_phase(BrokerThreadLifecycleState::Ended(end.reason.clone()));
            host.history.mark_changed();
            release_free_memory();
            end
        })?;
        slot.thread = Some(thread);
        Ok(())
    }

    /// `HOST:PORT,…` as a client wants it.
    pub fn bootstrap_servers(&self) -> String {
        let addresses: Vec<_> =
            self.lock_brokers().values().filter_map(|slot| self.client_address(slot)).collect();
        let servers: Vec<_> =
            addresses.iter().map(|(host, port)| format_host_port(host, *port)).collect();
        servers.join(",")
    }

    /// A broker's address for clients without a login. An internal listener is shown only if there
    /// is no other plain one.
    pub(super) fn client_address(&self, slot: &BrokerHandle) -> Option<(String, u16)> {
        let own = slot.address?;

        let plain = self.extra_listeners.iter().filter(|listener| !listener.is_secured());
        let is_local = |listener: &ExtraListener| {
            listener.options().is_some_and(|options| options.advertises_loopback())
        };
        // The first that advertises loopback, or else the first.
        let preferred = plain.min_by_key(|listener| !is_local(listener));

        match preferred {
            Some(listener) if self.options.is_plain_listener_internal => {
                Some((listener.host.clone(), listener.advertised_port_of(slot.member.id)))
            }
            _ => Some((self.options.advertised_host(), own.port())),
        }
    }

    /// The addresses for the cluster's own clients, whatever is advertised.
    pub(super) fn internal_bootstrap_servers(&self) -> String {
        self.internal_bootstrap_preferring(None)
    }

    /// The same, with one broker first: a broker that is cut off could return old metadata.
    pub(super) fn internal_bootstrap_preferring(&self, first: Option<BrokerId>) -> String {
        let ip = if self.options.listen.is_unspecified() {
            Ipv4Addr::LOCALHOST.into()
        } else {
            self.options.listen
        };
        let mut ports: Vec<(BrokerId, u16)> = self
            .lock_brokers()
            .iter()
            .filter_map(|(id, slot)| Some((*id, slot.address?.port())))
            .collect();
        ports.sort_by_key(|(id, _)| Some(*id) != first);

        let addresses = ports.into_iter().map(|(_, port)| SocketAddr::new(ip, port).to_string());
        addresses.collect::<Vec<_>>().join(",")
    }

    /// Passes the brokers' current addresses to the observer and to the cluster's own clients.
    fn publish_addresses(&self) {
        let servers = self.bootstrap_servers();
        self.host.lock_observer().observer.set_bootstrap_servers(servers);
        self.workload
            .set_bootstrap_servers(&self.internal_bootstrap_servers(), self.cluster_identity());
    }

    fn broker_config(&self, member: &ManifestBroker, rng: &mut Prng) -> BrokerConfig {
        let manifest = self.lock_manifest();
        BrokerConfig {
            broker: member.id,
            directory: member.directory,
            incarnation: rng.uuid(),
            host: self.options.advertised_host(),
            port: member.port,
            is_dedicated_controller: manifest
                .controllers()
                .iter()
                .any(|controller| controller.id == member.id),
            rack: member.rack.clone(),
            initial_voters: manifest.initial_voters().clone(),
            jwt_validator: self.jwt_validator.clone(),
            cluster: self.config.clone(),
        }
    }

    fn store_options(&self) -> StoreOptions {
        let manifest = self.lock_manifest();
        StoreOptions {
            durability: self.options.durability,
            log_dirs: self.config.log_dirs,
            brokers_on_disk: u8::try_from(manifest.brokers().len() + manifest.controllers().len())
                .unwrap_or(u8::MAX),
            data_folder: Some(self.data.folder().to_owned()),
            cold_read_bytes: Arc::clone(&self.host.cold_read_bytes),
            ..StoreOptions::default()
        }
    }

    pub(super) fn broker_directory(&self, id: BrokerId) -> PathBuf {
        roster::broker_directory(self.data.folder(), id)
    }

    /// Waits for a thread that ends and for its ports to close, and keeps what the thread returns.
    pub(super) fn join_thread(&self, slot: &mut BrokerHandle) {
        let Some(thread) = slot.thread.take() else { return };
        match thread.join() {
            Ok(BrokerThreadResult { memory, seqs, logs, reason }) => {
                slot.memory = memory;
                slot.seqs = seqs;
                slot.closed_disk.on_process_ended(&logs, &reason);
                slot.logs = logs.into();
                slot.status.set_phase(BrokerThreadLifecycleState::Ended(reason));
            }
            Err(_) => {
                slot.closed_disk = ClosedDisk::default();
                let message = "its thread ended without a result".to_owned();
                slot.status.set_phase(BrokerThreadLifecycleState::Ended(
                    BrokerExitReason::Crashed { message },
                ));
            }
        }

        // A client that connects after the command is refused. Without power, the port stays open
        // and silent.
        let has_power = !matches!(
            slot.status.phase(),
            BrokerThreadLifecycleState::Ended(BrokerExitReason::PowerLost)
        );
        if has_power && let Some(service) = &slot.service {
            service.wait_ports_closed();
        }

        slot.since = self.host.clock.now();
        self.host.history.mark_changed();
    }

    /// Ends a broker as `kill -9` does. False if it is down.
    pub(crate) fn kill_broker(&self, id: BrokerId) -> bool {
        self.end_broker(id, BrokerTerminationRequest::Kill, BrokerExitReason::Killed)
    }

    /// Simulates a power loss. False if the broker is down.
    pub(crate) fn cut_power(&self, id: BrokerId) -> bool {
        self.end_broker(id, BrokerTerminationRequest::PowerLoss, BrokerExitReason::PowerLost)
    }

    /// Ends a broker without a controlled shutdown, and waits for its thread. False if it is down.
    fn end_broker(
        &self,
        id: BrokerId,
        mode: BrokerTerminationRequest,
        reason: BrokerExitReason,
    ) -> bool {
        let mut slots = self.lock_brokers();
        let Some(slot) = slots.get_mut(&id).filter(|slot| is_broker_alive(slot)) else {
            return false;
        };
        let cause = self.host.emit(HostHistoryEvent::BrokerEnded { broker: id, reason });

        // Clients and other brokers are cut off from here, because the broker's thread may be in a
        // long step.
        if let Some(service) = &slot.service {
            match mode {
                BrokerTerminationRequest::Kill => service.shut_down(CloseMode::Reset),
                BrokerTerminationRequest::PowerLoss => service.stop_io(),
                BrokerTerminationRequest::Close => service.shut_down(CloseMode::Graceful),
            }
        }
        let has_power = mode != BrokerTerminationRequest::PowerLoss;
        self.host.remove_broker(id, has_power, Some(cause));

        slot.mailbox.send_control(PriorityMailboxMessage::Exit(mode));
        self.join_thread(slot);
        true
    }

    /// Stops a broker by a controlled shutdown, and returns when it has ended. False if it is down.
    pub(crate) fn stop_broker(&self, id: BrokerId) -> bool {
        let status = {
            let slots = self.lock_brokers();
            let Some(slot) = slots.get(&id).filter(|slot| is_broker_alive(slot)) else {
                return false;
            };
            let cause = self.host.emit(HostHistoryEvent::BrokerStopping { broker: id });
            slot.mailbox.push(BrokerMailboxItem::ControlledShutdown { cause: Some(cause) });
            Arc::clone(&slot.status)
        };

        let has_ended = || matches!(status.phase(), BrokerThreadLifecycleState::Ended(_));
        if !self.wait_until(SHUTDOWN_TIMEOUT, has_ended) {
            return self.end_broker(id, BrokerTerminationRequest::Close, BrokerExitReason::Stopped);
        }

        // The broker may have restarted meanwhile. Waiting for its new thread here would block its
        // end.
        if let Some(slot) =
            self.lock_brokers().get_mut(&id).filter(|slot| Arc::ptr_eq(&slot.status, &status))
        {
            self.join_thread(slot);
        }
        true
    }

    /// Suspends a broker. False if it is down or suspended.
    pub(crate) fn suspend_broker(&self, id: BrokerId) -> bool {
        let mut slots = self.lock_brokers();
        let Some(slot) =
            slots.get_mut(&id).filter(|slot| is_broker_alive(slot) && !slot.status.is_suspended())
        else {
            return false;
        };

        slot.status.set_suspended(true);
        slot.since = self.host.clock.now();
        if let Some(service) = &slot.service {
            service.read_gate.set_closed(true);
        }
        slot.mailbox.set_suspended(true);
        self.host.emit(HostHistoryEvent::Suspended { broker: id });
        true
    }

    /// Resumes a suspended broker. False if it is not suspended.
    pub(crate) fn resume_broker(&self, id: BrokerId) -> bool {
        let mut slots = self.lock_brokers();
        let Some(slot) =
            slots.get_mut(&id).filter(|slot| is_broker_alive(slot) && slot.status.is_suspended())
        else {
            return false;
        };

        self.host.emit(HostHistoryEvent::Resumed { broker: id });
        slot.status.set_suspended(false);
        slot.since = self.host.clock.now();
        if let Some(service) = &slot.service {
            service.read_gate.set_closed(self.host.clock.is_paused());
        }
        slot.mailbox.set_suspended(false);
        true
    }

    /// Restarts a broker that is down. False if it is running.
    ///
    /// # Errors
    /// If its port was taken meanwhile.
    pub(crate) fn start_stopped_broker(&self, id: BrokerId) -> Result<bool, ClusterStartError> {
        let mut slots = self.lock_brokers();
        let port_count = self.broker_ids().len();
        let Some(slot) = slots.get_mut(&id).filter(|slot| !is_broker_alive(slot)) else {
            return Ok(false);
        };

        self.join_thread(slot);
        if let Some(service) = slot.service.take() {
            // Clients of a machine without power see the reset when the machine is back.
            service.shut_down(CloseMode::Reset);
            service.read_gate.set_closed(false);
            service.wait_ports_closed();
        }

        let Some(address) = slot.address else {
            self.spawn_broker(slot, None)?;
            return Ok(true);
        };
        let first = BoundPort::listen(address, self.options.adds_ipv6_loopback)
            .map_err(|error| bind_error(id, address, port_count, error))?;
        self.spawn_broker(slot, Some(self.bind_other_ports(id, first)?))?;
        Ok(true)
    }

    /// Completes the ports of a broker that starts in a running cluster, and emits their warnings.
    fn bind_other_ports(
        &self,
        id: BrokerId,
        first: BoundPort,
    ) -> Result<BrokerSockets, ClusterStartError> {
        let others = bind_extra_listeners(&self.extra_listeners, &self.options, id)?;
        let sockets = BrokerSockets { first, others };
        sockets.warnings().for_each(self.host.warning_sink());
        Ok(sockets)
    }

    fn random_directory_id(&self) -> DirectoryId {
        DirectoryId(self.rng.lock().uuid())
    }

    /// Replaces a dead broker's disk by an empty one, with a new directory id.
    ///
    /// # Errors
    /// If it is running, or the files cannot be removed.
    pub(crate) fn wipe_disk(&self, id: BrokerId) -> io::Result<()> {
        let mut slots = self.lock_brokers();
        let Some(slot) = slots.get_mut(&id).filter(|slot| !is_broker_alive(slot)) else {
            return Err(io::Error::other(format!("broker {id} lives")));
        };
        self.join_thread(slot);

        let directory = self.random_directory_id();
        self.lock_manifest().replace_disk(id, directory).map_err(io::Error::other)?;
        if let Some(memory) = &mut slot.memory {
            *memory = MemoryStore::new(memory.max_bytes());
        }

        self.host.ack_audit.lock().forget_expired(&slot.logs);
        slot.closed_disk = ClosedDisk::wiped();
        slot.member.directory = directory;
        slot.logs = Arc::default();
        self.host.emit(HostHistoryEvent::Wiped { broker: id });
        Ok(())
    }

    /// Adds a broker with the next id and starts it.
    ///
    /// # Errors
    /// If there are as many as there can be, or no port is free.
    pub(crate) fn add_broker(&self) -> Result<BrokerId, ClusterStartError> {
        let _one_at_a_time = self.add_broker_lock.lock();

        let last = self
            .lock_brokers()
            .values()
            .filter_map(|slot| Some((slot.member.id, slot.address?.port())))
            .max();
        let (last_id, last_port) = last.unwrap_or((BrokerId(0), self.options.first_port));
        // A dedicated controller may have the next id.
        let unused = (last_id.0..=i32::MAX)
            .skip(1)
            .map(BrokerId)
            .find(|id| !self.lock_brokers().contains_key(id));
        let id = unused.ok_or_else(|| io::Error::other("there is no higher broker id"))?;
        if self.broker_ids().len() >= usize::from(ClusterOptions::MAX_BROKERS) {
            let reason =
                format!("there are {} brokers, the most there can be", ClusterOptions::MAX_BROKERS);
            return Err(ClusterStartError::Thread(io::Error::other(reason)));
        }

        let directory = self.random_directory_id();
        let first = self.bind_port_after(last_port)?;
        let ports = self.bind_other_ports(id, first)?;

        let rack = Racks::least_used(
            self.lock_manifest().brokers().iter().map(|member| member.rack.as_ref()),
        );
        let member = ManifestBroker { id, port: ports.first.address.port(), directory, rack };
        self.lock_manifest().add(member.clone())?;

        self.register_and_spawn_broker(member, Some(ports))?;
        self.publish_addresses();
        Ok(id)
    }

    /// Binds the port of a new broker: the next one if the brokers' ports are consecutive and it is
    /// free, or else any.
    fn bind_port_after(&self, last_port: u16) -> io::Result<BoundPort> {
        let adds_ipv6 = self.options.adds_ipv6_loopback;
        let any_port = SocketAddr::new(self.options.listen, 0);
        let has_consecutive_ports = self.options.first_port != 0 && self.options.ports.is_empty();

        let mut address = any_port;
        if has_consecutive_ports {
            address.set_port(last_port.saturating_add(1));
        } else if let Some(port) = ports::reserve_port(any_port, adds_ipv6) {
            address = port.address;
            self.reserved_ports.lock().push(port);
        }
        BoundPort::listen(address, adds_ipv6).or_else(|_| BoundPort::listen(any_port, adds_ipv6))
    }

    /// Removes a broker that is down, with its files. False if it is running or not known.
    ///
    /// # Errors
    /// If the files cannot be removed.
    pub(crate) fn remove_broker(&self, id: BrokerId) -> Result<bool, ClusterStartError> {
        let mut slots = self.lock_brokers();
        let Some(slot) = slots.get_mut(&id).filter(|slot| !is_broker_alive(slot)) else {
            return Ok(false);
        };

        self.join_thread(slot);
        if let Some(service) = slot.service.take() {
            service.shut_down(CloseMode::Reset);
            // The next broker may get its port.
            service.wait_ports_closed();
        }

        slots.remove(&id);
        // Replacing the disk deletes the files, in a way that the next start completes if it is
        // interrupted.
        let directory = self.random_directory_id();
        self.lock_manifest().replace_disk(id, directory)?;
        drop(slots);
        self.lock_manifest().remove(id)?;

        self.host.lock_observer().observer.remove_broker(id);
        self.publish_addresses();
        self.host.history.mark_changed();
        Ok(true)
    }

    /// Pauses or resumes time. False if nothing changes.
    pub(crate) fn set_time_paused(&self, is_paused: bool) -> bool {
        if !self.host.clock.set_paused(is_paused) {
            return false;
        }

        for slot in self.lock_brokers().values() {
            // Resuming time must not let a broker read that is suspended or without power.
            let is_halted = matches!(slot.status.phase(), BrokerThreadLifecycleState::Ended(_))
                || slot.status.is_suspended();
            if !is_halted && let Some(service) = &slot.service {
                service.read_gate.set_closed(is_paused);
            }
        }

        self.host.emit(HostHistoryEvent::Paused { is_paused });
        self.update_workload_speed();
        self.wake_all();
        true
    }

    /// Lets every timer check the clock again, after time was paused, resumed or changed its speed.
    fn wake_all(&self) {
        self.host.wake_all();
        for service in self.lock_brokers().values().filter_map(|slot| slot.service.as_ref()) {
            service.wake_writers();
        }
    }

    /// Adapts the cluster's own loads to its time.
    fn update_workload_speed(&self) {
        let clock = &self.host.clock;
        self.workload.set_clock_speed(if clock.is_paused() { 0 } else { clock.speed_permille() });
    }

    /// Sets the speed of time, in thousandths.
    pub(crate) fn set_speed(&self, permille: u32) {
        self.host.clock.set_speed(permille);
        self.host.emit(HostHistoryEvent::Speed { permille });
        self.update_workload_speed();
        self.wake_all();
    }

    /// The snapshots of all running brokers, requested at once. Brokers that are busy for long are
    /// left out.
    pub(super) fn fetch_snapshots(
        &self,
        scopes: &BTreeMap<BrokerId, BrokerSnapshotScope>,
    ) -> Vec<BrokerSnapshot> {
        let mut receivers: Vec<Receiver<BrokerSnapshot>> = Vec::new();
        for (id, slot) in self.lock_brokers().iter() {
            if slot.status.phase() != BrokerThreadLifecycleState::Running {
                continue;
            }
            let (reply, receiver) = channel();
            let scope = scopes.get(id).cloned().unwrap_or_default();
            if slot.mailbox.send_control(PriorityMailboxMessage::Snapshot { scope, reply }) {
                receivers.push(receiver);
            }
        }

        // All brokers share one timeout.
        let until = std::time::Instant::now() + SNAPSHOT_TIMEOUT;
        let time_left = || until.saturating_duration_since(std::time::Instant::now());
        receivers
            .into_iter()
            .filter_map(|receiver| receiver.recv_timeout(time_left()).ok())
            .collect()
    }

    /// Waits until a condition holds, and checks it after every change. Returns whether it holds in
    /// time.
    pub fn wait_until(&self, limit: Duration, is_true: impl Fn() -> bool) -> bool {
        let until = std::time::Instant::now() + limit;
        let mut version = self.host.history.change_count();
        loop {
            if is_true() {
                return true;
            }

            let left = until.saturating_duration_since(std::time::Instant::now());
            if left.is_zero() {
                return false;
            }
            // Some conditions change without an event.
            version = self.host.history.wait_for_change(version, left.min(CONDITION_POLL_INTERVAL));
        }
    }

    /// Stops everything: every broker flushed and marked as clean. Does nothing the second time.
    pub fn shut_down(&self) {
        if self.is_stopped.swap(true, Ordering::SeqCst) {
            return;
        }

        self.workload.stop_demo_and_wait();
        self.workload.shut_down();

        // This works while time is paused, too. All are ended at once, then each is waited for.
        for slot in self.lock_brokers().values() {
            slot.mailbox
                .send_control(PriorityMailboxMessage::Exit(BrokerTerminationRequest::Close));
        }
        for slot in self.lock_brokers().values_mut() {
            // It may have started since.
            slot.mailbox
                .send_control(PriorityMailboxMessage::Exit(BrokerTerminationRequest::Close));
            self.join_thread(slot);
            if let Some(service) = slot.service.take() {
                service.shut_down(CloseMode::Graceful);
            }
        }

        self.stop_ticker();
    }

    /// Reports an event of the host.
    pub(super) fn emit(&self, event: HostHistoryEvent) -> CausalEventId {
        self.host.emit(event)
    }
}

impl Drop for Supervisor {
    fn drop(&mut self) {
        self.shut_down();
    }
}

/// Accepts connections on all ports of a broker. Call it inside the runtime.
///
/// # Panics
/// If the runtime cannot watch a port. On the broker's thread, that is a crash of the broker.
fn accept_on_all_ports(ports: BrokerSockets, service: &Arc<SocketServer>) {
    let others = ports.others.into_iter().map(|(port, endpoint)| (port, Some(endpoint)));
    for (port, endpoint) in std::iter::once((ports.first, None)).chain(others) {
        let address = port.address;
        for listener in port.into_listeners() {
            if let Err(error) =
                acceptor::start_accepting(listener, address, service, endpoint.clone())
            {
                panic!("cannot accept connections: {error}");
            }
        }
    }
}

/// Whether a broker starts, runs or is suspended.
pub(super) fn is_broker_alive(slot: &BrokerHandle) -> bool {
    slot.thread.is_some() && !matches!(slot.status.phase(), BrokerThreadLifecycleState::Ended(_))
}

/// The brokers' settings: the defaults, then those of a secure cluster, then the user's.
fn cluster_config(
    options: &ClusterOptions,
    manifest: &ClusterMembershipFile,
) -> Result<ClusterConfig, ClusterStartError> {
    let brokers = manifest.brokers().len();
    let mut config =
        ClusterConfig::for_live_brokers(options.timing, manifest.cluster_id(), brokers);
    config.log_dirs = manifest.log_dir_count();
    // With racks, consumers read from the replica in theirs.
    config.clients.selects_by_rack = manifest.brokers().iter().any(|member| member.rack.is_some());

    let secure_defaults = if options.is_secure { &SECURE_DEFAULTS[..] } else { &[] };
    let secure_defaults = secure_defaults
        .iter()
        .map(|(key, value)| KeyValueArg { key: (*key).to_owned(), value: (*value).to_owned() });
    for setting in secure_defaults.chain(options.settings.iter().cloned()) {
        set_static_config(&mut config, &setting.key, &setting.value).map_err(|error| {
            ClusterStartError::Setting { name: setting.key.clone(), reason: error.to_string() }
        })?;
    }

    add_anonymous_super_user(options, &mut config.access.super_users)
        .map_err(ClusterStartError::Settings)?;
    let is_set = |name: &str| options.settings.iter().any(|setting| setting.key.trim() == name);
    align_timeouts(&mut config, is_set)
        .map_err(|error| ClusterStartError::Settings(error.to_string()))?;
    Ok(config)
}

fn observer_config(options: &ClusterOptions, config: &ClusterConfig) -> ObservedClusterInfo {
    let capabilities = HostCapabilities {
        pause: true,
        slow: true,
        recall: true,
        faults: true,
        demo: true,
        sql: true,
        secure: options.is_secure || !options.listeners.is_empty(),
        ..HostCapabilities::default()
    };
    let quit_loses = match (options.durability, &options.data_location) {
        (Durability::Memory, _) => Some("The records of this run are in memory only.".to_owned()),
        (_, DataDirLocation::Ephemeral) => Some("The records of this run are not kept.".to_owned()),
        _ => None,
    };

    ObservedClusterInfo {
        name: "local".to_owned(),
        bootstrap_servers: String::new(),
        can: capabilities,
        quit_loses,
        cluster: config.clone(),
        brokers: Vec::new(),
    }
}

/// `connections.max.idle.ms`: ten minutes by default, and no limit if it is negative.
fn idle_timeout(config: &ClusterConfig) -> Option<Duration> {
    let configured = config
        .properties
        .get("connections.max.idle.ms")
        .and_then(|value| value.parse::<i64>().ok());
    let idle_max_ms = u64::try_from(configured.unwrap_or(IDLE_MAX_MS)).ok()?;
    Some(Duration::from_millis(idle_max_ms.max(1)))
}
