//! The thread of one broker: takes inputs from the mailbox, steps the state machine, and executes
//! its effects. It uses no locks and no async code, and waits only for the mailbox.
//!
//! Invariants: effects are executed in order before the next input. After a long step, waiting
//! messages are processed before timers expire. A snapshot or a stop waits for one step at most. A
//! panic ends only this broker, and its message is reported. The host knows how long the thread has
//! left its timers, so that the clock can wait for it (`busy_brokers.rs`).
//!
//! Not here: starting and ending brokers (`supervisor.rs`).

use crate::busy_brokers::REVIEWED_STEP_MIN;
use crate::clock::NORMAL_SPEED;
use crate::connection::{ClientConnection, CloseMode};
use crate::history::{BrokerExitReason, HostHistoryEvent};
use crate::host::LiveHostState;
use crate::interceptor::{InterceptedRequest, RequestAction};
use crate::mailbox::{
    BrokerMailbox, BrokerMailboxItem, BrokerTerminationRequest, PriorityMailboxMessage,
};
use crate::slow_elections::TimedVote;
use crate::socket_server::SocketServer;
use crate::status::{BrokerThreadLifecycleState, SharedBrokerStatus};
use crate::wire_capture::{CapturedRequest, CapturedResponse};
use kafka_protocol::messages::DescribeLogDirsResponse;
use kafkarium_base::prng::Prng;
use kafkarium_cluster::ack_audit::AckAuditPendingBatches;
use kafkarium_cluster::ack_audit::AuditedProducer;
use kafkarium_engine::broker::Broker;
use kafkarium_engine::config::BrokerConfig;
use kafkarium_engine::injection::InjectedError;
use kafkarium_engine::io::{Ctx, Effect, Input, RequestKey, RequestToken, WriteAndEventSequences};
use kafkarium_engine::log::StoredLog;
use kafkarium_engine::observe::{BrokerEvent, EventKind, FencingReason, QuorumRole};
use kafkarium_engine::quota::image::QuotaImage;
use kafkarium_faults::DiskFaults;
use kafkarium_observer::client_counters::{ClientTrafficCounters, ResponseContext};
use kafkarium_protocol::codec::{Request, RequestHeader, Response};
use kafkarium_protocol::ids::{BrokerId, ConnectionId, PartitionId};
use kafkarium_protocol::peer::CausalEventId;
use kafkarium_storage::{
    BrokerStore, CrashKind, MemoryStore, StorageThreadEvent, StoreError, StoreEventCallback,
    StoreOptions, files, panic_message,
};
use kafkarium_view::is_own_client_id;
use std::collections::{HashMap, VecDeque};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{Duration, Instant};

/// How often the broker's own timers are checked, whatever else there is to do.
const TIMER_CHECK_INTERVAL: Duration = Duration::from_millis(2);

/// Where a broker's store is.
pub(crate) enum StoreLocation {
    Directory(PathBuf),
    /// In memory, kept by the host.
    Memory(Box<MemoryStore>),
}

/// What limits the size of a broker's logs.
enum StoreCapacity {
    /// The disk that holds this folder.
    Disk(PathBuf),
    /// The limit of a store in memory, in bytes. Without one it is the machine's memory.
    Memory(Option<u64>),
}

/// The size of a store's disk or memory, and what is left of it.
struct StoreSpace {
    total_bytes: u64,
    usable_bytes: u64,
}

impl StoreCapacity {
    fn of(location: &StoreLocation) -> StoreCapacity {
        match location {
            StoreLocation::Directory(directory) => StoreCapacity::Disk(directory.clone()),
            StoreLocation::Memory(memory) => StoreCapacity::Memory(memory.max_bytes()),
        }
    }

    /// The total and the usable bytes; `None` if they are unknown. The disk's reserve is not
    /// usable.
    fn space(&self, store: &BrokerStore) -> Option<StoreSpace> {
        match self {
            StoreCapacity::Disk(directory) => {
                let usable_bytes = store.fault_control().usable_bytes().min()?;
                let total_bytes = files::disk_space(directory).total_bytes;
                (total_bytes < u64::MAX).then_some(StoreSpace { total_bytes, usable_bytes })
            }
            StoreCapacity::Memory(Some(limit)) => {
                let usable_bytes = limit.saturating_sub(store.fault_control().store_size_bytes());
                Some(StoreSpace { total_bytes: *limit, usable_bytes })
            }
            #[cfg(target_os = "linux")]
            StoreCapacity::Memory(None) => {
                let machine = rustix::system::sysinfo();
                let total_bytes = machine.totalram.saturating_mul(machine.mem_unit.into());
                let usable_bytes = machine.freeram.saturating_mul(machine.mem_unit.into());
                Some(StoreSpace { total_bytes, usable_bytes })
            }
            #[cfg(not(target_os = "linux"))]
            StoreCapacity::Memory(None) => None,
        }
    }

    /// Adds the total and the usable bytes to a response (KIP-827), because the engine does not
    /// know them.
    fn add_to(&self, response: &mut DescribeLogDirsResponse, store: &BrokerStore) {
        let Some(space) = self.space(store) else { return };
        for dir in &mut response.results {
            dir.total_bytes = i64::try_from(space.total_bytes).unwrap_or(i64::MAX);
            dir.usable_bytes = i64::try_from(space.usable_bytes).unwrap_or(i64::MAX);
        }
    }
}

/// What a broker starts with.
pub(crate) struct BrokerThreadSetup {
    /// The broker's configuration.
    pub config: BrokerConfig,
    /// Its store.
    pub location: StoreLocation,
    pub options: StoreOptions,
    pub host: Arc<LiveHostState>,
    /// Its mailbox, empty.
    pub mailbox: Arc<BrokerMailbox>,
    /// Its connections.
    pub service: Arc<SocketServer>,
    /// Its state, for other threads.
    pub status: Arc<SharedBrokerStatus>,
    /// Its counters from before the restart.
    pub seqs: WriteAndEventSequences,
    /// Its randomness.
    pub rng: Prng,
    /// By how much its wall clock is wrong, in milliseconds.
    pub skew_ms: Arc<AtomicI64>,
    /// What is wrong with its disk.
    pub disk: DiskFaults,
    /// The event that started it.
    pub cause: Option<CausalEventId>,
}

/// What the thread of a broker returns when it ends.
pub(crate) struct BrokerThreadResult {
    pub reason: BrokerExitReason,
    /// Its store, if that was in memory.
    pub memory: Option<MemoryStore>,
    /// Its counters.
    pub seqs: WriteAndEventSequences,
    /// What is left of its logs.
    pub logs: Vec<StoredLog>,
}

/// Runs a broker. Call on a thread of its own; `ready` is called once it takes part.
pub(crate) fn run_broker(setup: BrokerThreadSetup, ready: impl FnOnce()) -> BrokerThreadResult {
    let BrokerThreadSetup {
        config,
        location,
        options,
        host,
        mailbox,
        service,
        status,
        seqs,
        rng,
        skew_ms,
        disk,
        cause,
    } = setup;

    let capacity = StoreCapacity::of(&location);
    let store = match open_store(location, options, Arc::clone(&mailbox)) {
        Ok(store) => store,
        Err(error) => {
            let reason = crash_reason(&error);
            let ended =
                HostHistoryEvent::BrokerEnded { broker: config.broker, reason: reason.clone() };
            host.emit_with_cause(ended, cause);
            return BrokerThreadResult { reason, memory: None, seqs, logs: Vec::new() };
        }
    };

    // The faults of a disk outlast a restart of its broker.
    let control = store.fault_control();
    control.set_disk_delay(disk.delay);
    control.set_disk_full(disk.is_full);
    control.set_disk_failing(disk.is_failing);
    status.set_store_fault_control(control);

    let mut thread = BrokerThread {
        id: config.broker,
        broker: None,
        store: Some(store),
        capacity,
        seqs,
        rng,
        host,
        mailbox,
        service,
        status,
        skew_ms,
        in_flight: HashMap::new(),
        held: Vec::new(),
        blocked_produces: VecDeque::new(),
        effects: Vec::new(),
        unacked: AckAuditPendingBatches::default(),
        client_counters: ClientTrafficCounters::default(),
        persisted: None,
        is_disk_full: false,
        failure: None,
        is_done: false,
        quotas: Arc::default(),
    };

    // A panic, such as a failed assertion of the engine, is a crash of this broker only.
    let outcome = catch_unwind(AssertUnwindSafe(|| {
        if let Err(reason) = thread.recover(config, cause) {
            return reason;
        }
        thread.host.emit_with_cause(HostHistoryEvent::BrokerRunning { broker: thread.id }, cause);
        ready();

        let exit = thread.run();
        if matches!(exit, BrokerLoopExit::Requested(BrokerTerminationRequest::Close)) {
            thread.close_broker();
        }
        exit
    }));
    let exit = outcome.unwrap_or_else(|panic| BrokerLoopExit::Crash(panic_message(panic.as_ref())));
    thread.exit(exit)
}

/// Opens a broker's store, which reports its events to the mailbox. A panic over damaged files is
/// an error.
fn open_store(
    location: StoreLocation,
    options: StoreOptions,
    mailbox: Arc<BrokerMailbox>,
) -> Result<BrokerStore, StoreError> {
    let notify: StoreEventCallback =
        Arc::new(move |event| mailbox.push(BrokerMailboxItem::Store(event)));
    let opened = catch_unwind(AssertUnwindSafe(|| match location {
        StoreLocation::Directory(directory) => BrokerStore::open(&directory, options, notify),
        StoreLocation::Memory(store) => Ok(BrokerStore::in_memory(*store, &options, notify)),
    }));
    opened.unwrap_or_else(|panic| Err(StoreError::Failed { reason: panic_message(panic.as_ref()) }))
}

/// Why the loop ended.
enum BrokerLoopExit {
    Requested(BrokerTerminationRequest),
    ShutdownComplete,
    Crash(String),
}

/// A client's request that the broker has not handled yet.
struct BrokerQueuedRequest {
    token: RequestToken,
    connection: Arc<ClientConnection>,
    header: RequestHeader,
    request: Request,
    /// The error that the broker has to return for it.
    error: Option<InjectedError>,
}

/// A request that the broker has accepted, and not answered yet.
struct InFlightRequest {
    connection: Arc<ClientConnection>,
    /// What the response guarantees, for the audit. It has a meaning only for a Produce request.
    producer: AuditedProducer,
}

/// A running broker, with its store and its clients' requests.
struct BrokerThread {
    id: BrokerId,
    /// `None` only before it has recovered.
    broker: Option<Broker>,
    /// `None` only after its end.
    store: Option<BrokerStore>,
    capacity: StoreCapacity,
    seqs: WriteAndEventSequences,
    rng: Prng,
    host: Arc<LiveHostState>,
    mailbox: Arc<BrokerMailbox>,
    service: Arc<SocketServer>,
    status: Arc<SharedBrokerStatus>,
    skew_ms: Arc<AtomicI64>,
    in_flight: HashMap<RequestToken, InFlightRequest>,
    /// Requests that the interceptor holds, and later ones of their connections, in order.
    held: Vec<BrokerQueuedRequest>,
    /// Produce requests that wait until the store has capacity, in order.
    blocked_produces: VecDeque<BrokerQueuedRequest>,
    /// The effects of the current step. The vector is kept to save allocations.
    effects: Vec<Effect>,
    /// What it has written and not acknowledged yet.
    unacked: AckAuditPendingBatches,
    /// What its clients write and read.
    client_counters: ClientTrafficCounters,
    /// The sequence number of a write that was persisted at once, until the broker gets it as its
    /// next input.
    persisted: Option<u64>,
    /// Whether the last event reported a full disk.
    is_disk_full: bool,
    /// Why the store has failed. The loop then ends with a crash.
    failure: Option<String>,
    /// Whether the controlled shutdown is complete.
    is_done: bool,
    /// The quotas that its port knows.
    quotas: Arc<QuotaImage>,
}

impl BrokerThread {
    /// Joins the other brokers, and builds the broker's state from its store.
    fn recover(
        &mut self,
        config: BrokerConfig,
        cause: Option<CausalEventId>,
    ) -> Result<(), BrokerLoopExit> {
        self.host.add_broker(self.id, Arc::clone(&self.mailbox));
        let (_, cx) = self.broker_and_ctx(cause);
        let recovered = Broker::recover_from_store(config, cx);
        self.broker = Some(recovered.map_err(|error| BrokerLoopExit::Crash(error.to_string()))?);
        self.host.ack_audit.on_broker_recovered(self.broker());

        self.execute_effects();
        self.report_persisted_writes();
        self.publish_status();
        Ok(())
    }

    /// Handles batches of inputs and the timers, until the broker ends.
    fn run(&mut self) -> BrokerLoopExit {
        let mut items = Vec::new();
        let mut is_timer_deferred = false;
        // Finding it visits every timer of the broker, so it is kept until the next step.
        let mut wake_at = self.broker().next_wake().map(|wake| wake.at);
        self.mark_timers_checked();
        loop {
            self.mailbox.receive(&mut items, wake_at, &self.host.clock);

            let mut checked_at = Instant::now();
            for item in items.drain(..) {
                if let Some(end) = self.handle_control_messages() {
                    return BrokerLoopExit::Requested(end);
                }
                self.handle_mailbox_item(item);
                self.handle_urgent_inputs();

                // A long batch must not delay the broker's heartbeats.
                if checked_at.elapsed() >= TIMER_CHECK_INTERVAL {
                    self.wake_if_due();
                    checked_at = self.mark_timers_checked();
                }

                if let Some(reason) = self.failure.take() {
                    return BrokerLoopExit::Crash(reason);
                }
                if self.is_done {
                    return BrokerLoopExit::ShutdownComplete;
                }
            }

            if let Some(end) = self.handle_control_messages() {
                return BrokerLoopExit::Requested(end);
            }

            wake_at = self.broker().next_wake().map(|wake| wake.at);
            let is_timer_due = wake_at.is_some_and(|at| at <= self.host.clock.now());
            let may_wake =
                is_timer_due && !self.host.clock.is_paused() && !self.status.is_suspended();

            // Waiting inputs come first, because one of them may be the message that the timer
            // waits for. The timer is deferred only once: there may always be new inputs.
            is_timer_deferred = may_wake && !is_timer_deferred && self.mailbox.has_items();
            if !is_timer_deferred {
                if may_wake {
                    self.step(None, Input::Wake);
                    wake_at = self.broker().next_wake().map(|wake| wake.at);
                }
                self.mark_timers_checked();
            }
            if self.is_done {
                return BrokerLoopExit::ShutdownComplete;
            }

            self.publish_status();
        }
    }

    /// Reports to the host that the broker has returned to its timers. Returns the real time.
    fn mark_timers_checked(&self) -> Instant {
        let now = Instant::now();
        if self.mailbox.mark_timers_checked(now) >= REVIEWED_STEP_MIN {
            self.host.review_busy_brokers();
        }
        now
    }

    /// Stores what the next start would have to find out.
    fn close_broker(&mut self) {
        let (broker, cx) = self.broker_and_ctx(None);
        broker.as_mut().expect("recovered before anything else").prepare_clean_shutdown(cx);
        self.execute_effects();
    }

    /// Handles the inputs that overtake the rest of a batch.
    fn handle_urgent_inputs(&mut self) {
        for item in self.mailbox.take_urgent() {
            self.handle_mailbox_item(item);
        }
    }

    fn broker(&self) -> &Broker {
        self.broker.as_ref().expect("recovered before anything else")
    }

    /// Handles the messages that bypass the queue. Returns the request to end the broker, if there
    /// is one.
    fn handle_control_messages(&mut self) -> Option<BrokerTerminationRequest> {
        for control in self.mailbox.take_control_messages() {
            match control {
                PriorityMailboxMessage::Exit(end) => return Some(end),
                PriorityMailboxMessage::Inspect(inspect) => {
                    if let (Some(broker), Some(store)) = (&self.broker, &self.store) {
                        inspect(broker, store);
                    }
                }
                PriorityMailboxMessage::Snapshot { scope, reply } => {
                    self.hand_over_client_reports();

                    if let (Some(broker), Some(store)) = (&self.broker, &self.store) {
                        // The caller may have given up.
                        drop(reply.send(broker.snapshot(&scope, store, self.host.clock.now())));
                    }
                }
            }
        }
        None
    }

    /// Passes one item of the mailbox to the engine, or to its handler on this thread.
    fn handle_mailbox_item(&mut self, item: BrokerMailboxItem) {
        match item {
            BrokerMailboxItem::Request { connection, token, header, request } => {
                self.on_request_arrived(BrokerQueuedRequest {
                    token,
                    connection,
                    header,
                    request,
                    error: None,
                });
            }
            BrokerMailboxItem::RetryHeldRequests => {
                for pending in std::mem::take(&mut self.held) {
                    self.offer_to_interceptor(pending);
                }
            }

            BrokerMailboxItem::InjectionStarted { api, error } => {
                self.step(None, Input::InjectionStarted { api, error })
            }
            BrokerMailboxItem::Rebalance { group, evicted, done } => {
                self.step(None, Input::Rebalance { group, evicted });
                // The caller may have given up.
                let _ = done.send(());
            }

            BrokerMailboxItem::ConnectionOpened { connection, info } => {
                self.step(None, Input::ConnectionOpened { connection, info });
            }
            BrokerMailboxItem::ConnectionClosed(connection) => {
                self.on_connection_closed(&connection)
            }

            BrokerMailboxItem::Peer { from, message } => {
                if self.host.wire.is_enabled() {
                    self.host.wire.record_peer_arrived(
                        self.host.clock.now(),
                        from,
                        self.id,
                        &message,
                    );
                }
                self.step(message.cause, Input::Peer { from, message });
            }
            BrokerMailboxItem::LinkDown { peer, cause } => {
                self.step(cause, Input::LinkDown { peer })
            }

            BrokerMailboxItem::Store(StorageThreadEvent::Persisted { seq }) => {
                self.step(None, Input::Persisted { seq })
            }
            BrokerMailboxItem::Store(StorageThreadEvent::HasCapacity) => {
                self.on_store_has_capacity()
            }
            BrokerMailboxItem::Store(StorageThreadEvent::DiskSpaceChanged) => {
                self.report_disk_space()
            }
            BrokerMailboxItem::Store(StorageThreadEvent::Failed { reason }) => {
                self.on_storage_failed(reason)
            }

            BrokerMailboxItem::ControlledShutdown { cause } => {
                self.step(cause, Input::ControlledShutdown)
            }
        }
    }

    /// Forgets the requests of a connection, wherever they wait.
    fn on_connection_closed(&mut self, connection: &ClientConnection) {
        let id = connection.id;
        for token in connection.in_flight_tokens() {
            self.in_flight.remove(&token);
        }
        self.blocked_produces.retain(|pending| pending.connection.id != id);
        self.held.retain(|pending| pending.connection.id != id);

        self.host.client_reports.add(self.client_counters.on_connection_closed(id));
        self.step(None, Input::ConnectionClosed(id));
    }

    /// Handles the blocked Produce requests, until they have used up the store's capacity again.
    fn on_store_has_capacity(&mut self) {
        self.step(None, Input::StoreHasCapacity);
        while !self.blocked_produces.is_empty() && self.has_store_capacity() {
            if let Some(pending) = self.blocked_produces.pop_front() {
                self.handle_request(pending);
            }
        }
    }

    /// The first stage of a request: a fault may drop it, together with its connection.
    fn on_request_arrived(&mut self, pending: BrokerQueuedRequest) {
        let BrokerQueuedRequest { connection, header, request, .. } = &pending;
        let is_lost = self.host.take_request_drop(self.id, request.api().name());
        if self.host.wire.is_enabled() {
            let captured = CapturedRequest { header, request };
            self.host.wire.record_request(
                self.host.clock.now(),
                self.id,
                connection.id,
                captured,
                is_lost,
            );
        }
        if is_lost {
            connection.close(CloseMode::Reset);
            return;
        }

        self.host.lock_request_counts().record(header);
        self.offer_to_interceptor(pending);
    }

    /// The second stage of a request: the interceptor may answer, hold, discard or fail it, and so
    /// may an injected error.
    fn offer_to_interceptor(&mut self, mut pending: BrokerQueuedRequest) {
        let interceptor = self.host.interceptor.get();
        if let Some(response) =
            interceptor.and_then(|interceptor| interceptor.own_response(&pending.request))
        {
            pending.connection.respond(pending.token, Some(&response));
            return;
        }

        let action = match interceptor {
            None => RequestAction::Execute,
            // The requests of a connection keep their order.
            Some(_) if self.held.iter().any(|held| held.connection.id == pending.connection.id) => {
                RequestAction::Hold
            }
            Some(interceptor) => interceptor.on_request(&InterceptedRequest {
                at_ms: self.host.clock.now().as_millis(),
                broker: self.id,
                connection: pending.connection.id,
                token: pending.token,
                header: &pending.header,
                request: &pending.request,
                image: self.broker().metadata_image(),
            }),
        };

        match action {
            RequestAction::Hold => {
                self.held.push(pending);
                return;
            }
            RequestAction::Discard => {
                pending.connection.close(CloseMode::Reset);
                return;
            }
            RequestAction::Fail(error) => pending.error = Some(error),
            RequestAction::Execute => {
                pending.error =
                    self.host.take_injected_error(self.broker(), &pending.header, &pending.request);
            }
        }
        self.accept_request(pending);
    }

    /// The third stage of a request: it is counted and in flight. A Produce request waits while the
    /// store has no capacity.
    fn accept_request(&mut self, mut pending: BrokerQueuedRequest) {
        let BrokerQueuedRequest { token, connection, header, request, .. } = &mut pending;
        // A token is checked with the identity provider's latest keys.
        if matches!(request, Request::SaslAuthenticate(_))
            && let Some(keys) = self.host.jwks.latest_validator()
        {
            self.step(None, Input::ProviderKeys(keys));
        }
        scale_client_waits(request, self.host.clock.speed_permille());

        if let Some(broker) = &self.broker {
            let now = self.host.clock.now();
            self.client_counters.on_request(
                RequestKey { connection: connection.id, token: *token },
                header,
                request,
                broker.metadata_image(),
                now,
            );
        }
        let is_own = header.client_id.as_deref().is_some_and(is_own_client_id);
        let producer = AuditedProducer::of_request(request, connection.id, is_own);
        self.in_flight
            .insert(*token, InFlightRequest { connection: Arc::clone(connection), producer });

        // A Produce request does not overtake blocked ones, which would reorder a producer's
        // batches.
        let is_blocked = matches!(request, Request::Produce(_))
            && !(self.blocked_produces.is_empty() && self.has_store_capacity());
        if is_blocked {
            self.blocked_produces.push_back(pending);
        } else {
            self.handle_request(pending);
        }
    }

    /// Whether the interceptor lets a response pass.
    fn intercept_response(&self, token: RequestToken, response: Option<&Response>) -> bool {
        let interceptor = self.host.interceptor.get();
        interceptor.is_none_or(|interceptor| {
            interceptor.on_response(self.host.clock.now().as_millis(), token, response)
        })
    }

    fn has_store_capacity(&self) -> bool {
        self.store.as_ref().is_some_and(BrokerStore::has_client_write_capacity)
    }

    /// Passes a request to the broker, and measures the time of that step if the broker needs it.
    fn handle_request(&mut self, pending: BrokerQueuedRequest) {
        let BrokerQueuedRequest { token, connection, header, request, error } = pending;
        let connection = connection.id;
        let started_at = self.broker().needs_request_times().then(Instant::now);
        self.step(
            None,
            Input::from_request(RequestKey { connection, token }, header, request, error),
        );
        if let (Some(started_at), Some(broker)) = (started_at, &mut self.broker) {
            let elapsed_ns = u64::try_from(started_at.elapsed().as_nanos()).unwrap_or(u64::MAX);
            broker.record_request_time(self.host.clock.now(), connection, elapsed_ns);
        }
    }

    /// Emits an event when the first log directory is full, and when the last one has space again.
    fn report_disk_space(&mut self) {
        let shortage = self.store.as_ref().and_then(|store| store.fault_control().disk_shortage());
        let was_full = std::mem::replace(&mut self.is_disk_full, shortage.is_some());
        if was_full != self.is_disk_full {
            self.host.emit(match shortage {
                Some(shortage) => HostHistoryEvent::DiskFull { broker: self.id, shortage },
                None => HostHistoryEvent::DiskHasSpace { broker: self.id },
            });
        }
    }

    /// Reports a failure of the store's thread as an event of this broker, and lets the loop end
    /// with a crash.
    fn on_storage_failed(&mut self, reason: String) {
        self.seqs.event += 1;
        let id = CausalEventId { broker: self.id, seq: self.seqs.event };
        let kind = EventKind::StorageFailed { reason: reason.clone() };
        if self.host.history.add_broker_event(BrokerEvent {
            id,
            cause: None,
            at: self.host.clock.now(),
            kind,
        }) {
            self.host.history.notify_waiters();
        }

        self.failure = Some(reason);
    }

    fn is_timer_due(&self) -> bool {
        let now = self.host.clock.now();
        self.broker().next_wake().is_some_and(|wake| wake.at <= now)
    }

    fn wake_if_due(&mut self) {
        if self.is_timer_due() {
            self.step(None, Input::Wake);
        }
    }

    /// Gives the broker one input, and executes all that follows from it.
    fn step(&mut self, cause: Option<CausalEventId>, input: Input) {
        let (broker, cx) = self.broker_and_ctx(cause);
        broker.as_mut().expect("recovered before anything else").step(cx, input);
        self.execute_effects();
        self.report_persisted_writes();
    }

    /// Reports writes that were persisted at once, until no more follow.
    fn report_persisted_writes(&mut self) {
        while let Some(seq) = self.persisted.take() {
            let (broker, cx) = self.broker_and_ctx(None);
            broker
                .as_mut()
                .expect("recovered before anything else")
                .step(cx, Input::Persisted { seq });
            self.execute_effects();
        }
    }

    /// The broker, and the context of a step.
    fn broker_and_ctx(&mut self, cause: Option<CausalEventId>) -> (&mut Option<Broker>, Ctx<'_>) {
        let clock = &self.host.clock;
        let now = clock.now();
        let wall = clock.wall_time(self.skew_ms.load(Ordering::Relaxed));
        let store = self.store.as_mut().expect("open until the end");
        let cx = Ctx::new(
            self.id,
            now,
            wall,
            cause,
            &mut self.rng,
            store,
            &mut self.seqs,
            &mut self.effects,
        );
        (&mut self.broker, cx)
    }

    /// Executes the effects of the last step, in order.
    fn execute_effects(&mut self) {
        let mut effects = std::mem::take(&mut self.effects);
        let mut has_events = false;
        for effect in effects.drain(..) {
            match effect {
                Effect::Persist { seq, sync } => {
                    let is_persisted =
                        self.store.as_mut().expect("open until the end").persist(seq, sync);
                    if is_persisted {
                        self.persisted = Some(seq);
                    }
                }
                Effect::Respond { token, mut response } => {
                    if let (Response::DescribeLogDirs(described), Some(store)) =
                        (&mut response, &self.store)
                    {
                        self.capacity.add_to(described, store);
                    }
                    if let (Response::OffsetDelete(_), Some(broker)) = (&response, &self.broker) {
                        self.host.lock_subscriptions().on_offsets_deleted(broker);
                    }
                    self.respond(token, &response);
                }
                Effect::NoResponse { token } => {
                    if let Some(InFlightRequest { connection, .. }) = self.in_flight.remove(&token)
                    {
                        self.intercept_response(token, None);
                        self.record_response(connection.id, token, None, &[]);
                        connection.respond(token, None);
                    }
                }
                Effect::Send { to, message } => self.host.send_to_peer(self.id, to, message),
                Effect::CloseConnection(id) => self.close_connection(id),
                Effect::Mute { connection, milliseconds } => {
                    if let Some(connection) = self.service.lock_connections().get(&connection) {
                        connection.mute(milliseconds);
                    }
                }
                Effect::Emit(event) => {
                    self.on_broker_event(&event.kind);
                    has_events |= self.host.history.add_broker_event(event);
                }
                Effect::ShutdownComplete => self.is_done = true,
            }
        }

        self.effects = effects;
        if has_events {
            self.host.history.notify_waiters();
        }
    }

    /// Passes an event to the parts of the host that react to it.
    fn on_broker_event(&mut self, kind: &EventKind) {
        if let EventKind::StorageFailed { reason } = kind {
            self.failure = Some(reason.clone());
        }
        if let EventKind::AuthenticationFailed { error, .. } = kind {
            self.host.jwks.on_login_error(*error);
        }
        if let (EventKind::Voted { epoch, .. }, Some(store)) = (kind, &self.store) {
            let clock = &self.host.clock;
            let real_ms = store.fault_control().last_sync_ms();
            self.host.record_vote(TimedVote {
                epoch: *epoch,
                at_ms: clock.now().as_millis(),
                sync_ms: real_ms * u64::from(clock.speed_permille()) / u64::from(NORMAL_SPEED),
                election_timeout_ms: self.broker().config().cluster.quorum_election_timeout_ms,
            });
        }

        if let Some(broker) = &self.broker {
            if let EventKind::QuorumRole { to: QuorumRole::Leader, .. }
            | EventKind::BrokerFenced { reason: FencingReason::SessionExpired, .. } = kind
            {
                self.host.record_election(&broker.config().cluster);
            }
            self.unacked.on_event(kind, broker.metadata_image());
        }
        if let (EventKind::Group(event), Some(broker)) = (kind, &self.broker) {
            let now = self.host.clock.now();
            self.host.lock_subscriptions().on_event(event, broker, now);
        }
        self.host.ack_audit.on_event(kind);
    }

    /// Sends a response, unless its connection has closed, or a fault or the interceptor drops it.
    fn respond(&mut self, token: RequestToken, response: &Response) {
        let Some(InFlightRequest { connection, producer }) = self.in_flight.remove(&token) else {
            return;
        };

        let is_lost = self.host.take_response_drop(self.id, response.api().name())
            || !self.intercept_response(token, Some(response));
        if self.host.wire.is_enabled()
            && let Some(header) = connection.in_flight_header(token)
        {
            let captured = CapturedResponse { header: &header, response };
            self.host.wire.record_response(
                self.host.clock.now(),
                self.id,
                connection.id,
                captured,
                is_lost,
            );
        }
        if is_lost {
            // A response that is lost takes its connection with it: nothing after it could arrive.
            connection.close(CloseMode::Reset);
            return;
        }

        // Only a response that is sent acknowledges records.
        let mut repeated = Vec::new();
        if let Response::Produce(produced) = response
            && let (Some(broker), Some(store)) = (&self.broker, &self.store)
        {
            repeated = self.unacked.acknowledge(
                &mut self.host.ack_audit.lock(),
                (broker, store),
                produced,
                producer,
            );
        }
        if matches!(response, Response::SaslAuthenticate(_))
            && self.broker().is_logged_in(connection.id)
        {
            connection.login.complete();
        }

        self.record_response(connection.id, token, Some(response), &repeated);
        connection.respond(token, Some(response));
    }

    /// Counts a response and its errors in the statistics of its client. `repeated` are the
    /// partitions whose batch was acknowledged before.
    fn record_response(
        &mut self,
        connection: ConnectionId,
        token: RequestToken,
        response: Option<&Response>,
        repeated: &[PartitionId],
    ) {
        let Some(broker) = &self.broker else { return };
        let now = self.host.clock.now();
        let wall_ms = self.host.clock.wall_time(0).0;
        let image = broker.metadata_image();
        let cx = ResponseContext { broker: self.id, image, now, wall_ms, repeated };

        let counted =
            self.client_counters.on_response(RequestKey { connection, token }, response, cx);
        for error in counted.errors {
            self.host.lock_client_errors().record(error, now);
        }
        if let Some(
            Response::AlterConfigs(_)
            | Response::IncrementalAlterConfigs(_)
            | Response::CreatePartitions(_),
        ) = response
        {
            self.host.has_unobserved_change.store(true, Ordering::Relaxed);
        }
        if !counted.deletions.is_empty() {
            self.host.lock_observer().observer.record_deletions(counted.deletions);
        }
        // The host can find the process of a producer only while its connection is open.
        if counted.is_first_write {
            self.host.client_reports.add(self.client_counters.take_report(connection, now));
        }
    }

    fn hand_over_client_reports(&mut self) {
        self.host.client_reports.add(self.client_counters.take_reports(self.host.clock.now()));
    }

    fn close_connection(&self, id: ConnectionId) {
        let connection = self.service.lock_connections().get(&id).cloned();
        if let Some(connection) = connection {
            connection.close_after_response();
        }
    }

    /// Passes changed quotas to the broker's ports, and its state to other threads.
    fn publish_status(&mut self) {
        let broker = self.broker();
        if !Arc::ptr_eq(&self.quotas, &broker.metadata_image().quotas) {
            let quotas = Arc::clone(&broker.metadata_image().quotas);
            let windows = broker.config().cluster.clients.quota;
            self.service.connection_limiter.update(&quotas, windows);
            self.quotas = quotas;
        }

        let broker = self.broker();
        let has_changed =
            self.status.set_running(broker.is_fenced_or_starting(), broker.is_active_controller());
        if has_changed {
            self.host.history.mark_changed();
        }
    }

    /// Closes the connections to clients and to other brokers. Reports the end, unless it was
    /// requested: then the supervisor has reported it.
    fn close_connections(&self, exit: &BrokerLoopExit) {
        match exit {
            BrokerLoopExit::Requested(BrokerTerminationRequest::PowerLoss) => {
                self.service.stop_io()
            }
            BrokerLoopExit::Requested(BrokerTerminationRequest::Kill) => {
                self.service.shut_down(CloseMode::Reset)
            }
            BrokerLoopExit::Requested(BrokerTerminationRequest::Close) => {
                self.service.shut_down(CloseMode::Graceful)
            }
            BrokerLoopExit::ShutdownComplete => self.service.shut_down(CloseMode::Graceful),
            BrokerLoopExit::Crash(_) => self.service.shut_down(CloseMode::Reset),
        }

        let report = |reason| {
            Some(self.host.emit(HostHistoryEvent::BrokerEnded { broker: self.id, reason }))
        };
        let cause = match exit {
            BrokerLoopExit::Requested(_) => None,
            BrokerLoopExit::ShutdownComplete => report(BrokerExitReason::Stopped),
            BrokerLoopExit::Crash(message) => {
                report(BrokerExitReason::Crashed { message: message.clone() })
            }
        };
        let has_power =
            !matches!(exit, BrokerLoopExit::Requested(BrokerTerminationRequest::PowerLoss));
        self.host.remove_broker(self.id, has_power, cause);
    }

    /// Ends the broker, as requested or after a failure.
    fn exit(mut self, loop_exit: BrokerLoopExit) -> BrokerThreadResult {
        self.hand_over_client_reports();
        self.close_connections(&loop_exit);
        self.mailbox.close();
        if let Some(broker) = &self.broker {
            self.status.set_last_image(Arc::clone(broker.metadata_image()));
            self.host.ack_audit.on_broker_ended(broker);
        }

        let store = self.store.take().expect("open until the end");
        let (reason, ended) = match loop_exit {
            BrokerLoopExit::ShutdownComplete
            | BrokerLoopExit::Requested(BrokerTerminationRequest::Close) => {
                let logs = StoredLog::read_all(&store);
                (BrokerExitReason::Stopped, store.close().map(|memory| (logs, memory)))
            }
            BrokerLoopExit::Requested(BrokerTerminationRequest::Kill) => {
                (BrokerExitReason::Killed, crash_store(store, CrashKind::Kill))
            }
            BrokerLoopExit::Requested(BrokerTerminationRequest::PowerLoss) => {
                (BrokerExitReason::PowerLost, crash_store(store, CrashKind::PowerLoss))
            }
            BrokerLoopExit::Crash(message) => {
                (BrokerExitReason::Crashed { message }, crash_store(store, CrashKind::Kill))
            }
        };
        let (reason, logs, memory) = match ended {
            Ok((logs, memory)) => (reason, logs, memory),
            Err(error) => (crash_reason(&error), Vec::new(), None),
        };

        self.in_flight.clear();
        self.status.set_phase(BrokerThreadLifecycleState::Ended(reason.clone()));
        BrokerThreadResult { reason, memory, seqs: self.seqs, logs }
    }
}

/// Ends a store at once. Returns what is left of its logs, and the store if it is in memory.
fn crash_store(
    store: BrokerStore,
    kind: CrashKind,
) -> Result<(Vec<StoredLog>, Option<MemoryStore>), StoreError> {
    let mut logs = StoredLog::read_all(&store);
    let (left, memory) = store.crash(kind)?;
    if let Some(memory) = memory {
        return Ok((StoredLog::read_all(&memory), Some(memory)));
    }

    // A store on a disk cannot be read any more. Its logs have lost their last batches.
    let ends: HashMap<_, _> = left.iter().map(|log| (log.log, log.end_offset)).collect();
    for log in &mut logs {
        log.truncate(ends.get(&log.log).copied().unwrap_or(log.end_offset));
    }
    Ok((logs, None))
}

/// Scales a client's waits to real time, however slow the brokers' time is.
fn scale_client_waits(request: &mut Request, speed_permille: u32) {
    if speed_permille == NORMAL_SPEED {
        return;
    }

    let scale = |milliseconds: &mut i32| {
        let scaled = i64::from(*milliseconds) * i64::from(speed_permille) / i64::from(NORMAL_SPEED);
        *milliseconds = i32::try_from(scaled).unwrap_or(i32::MAX);
    };
    match request {
        Request::Fetch(fetch) => scale(&mut fetch.max_wait_ms),
        Request::Produce(produce) => scale(&mut produce.timeout_ms),
        _ => {}
    }
}

fn crash_reason(error: &StoreError) -> BrokerExitReason {
    BrokerExitReason::Crashed { message: error.to_string() }
}
