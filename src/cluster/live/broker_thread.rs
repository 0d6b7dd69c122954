//! The thread of one broker: takes inputs from the mailbox, steps the state machine, and executes its effects. It uses
//! no locks and no async code, and waits only for the mailbox.
//!
//! Invariants: effects are executed in order before the next input. After a long step, waiting messages are processed
//! before timers expire. A snapshot or a stop waits for one step at most. A panic ends only this broker, and its
//! message is reported.
//!
//! Not here: starting and ending brokers (`supervisor.rs`).

use crate::live::ack_audit::UnackedBatches;
use crate::live::conn::Connection;
use crate::live::faults::DiskFaults;
use crate::live::history::{ExitReason, HostEvent};
use crate::live::host::BrokerHost;
use crate::live::mailbox::{ControlMessage, ExitMode, Mailbox, MailboxItem};
use crate::live::service::Service;
use crate::live::status::{BrokerPhase, BrokerStatus};
use crate::live::wire_capture::{CapturedRequest, CapturedResponse};
use kafkarium_engine::broker::Broker;
use kafkarium_engine::config::BrokerConfig;
use kafkarium_engine::io::{Ctx, Effect, Input, LogInfo, LogRead, RequestToken, SequenceCounters};
use kafkarium_engine::observe::{Event, EventKind};
use kafkarium_engine::prng::Prng;
use kafkarium_engine::quota::image::QuotaImage;
use kafkarium_observer::client_counters::ClientCounters;
use kafkarium_protocol::codec::{Request, RequestHeader, Response};
use kafkarium_protocol::ids::{BrokerId, ConnectionId};
use kafkarium_protocol::peer::EventId;
use kafkarium_storage::{
    BrokerStore, CrashKind, MemoryStore, StoreError, StoreEvent, StoreListener, StoreOptions, panic_message,
};
use std::collections::{HashMap, VecDeque};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{Duration, Instant};

/// How often the broker's own timers are checked, whatever else there is to do.
const TIMER_CHECK_INTERVAL: Duration = Duration::from_millis(2);

/// Where a broker's store is.
pub enum StoreLocation {
    Directory(PathBuf),
    /// In memory, kept by the host.
    Memory(Box<MemoryStore>),
}

/// What a broker starts with.
pub struct BrokerSetup {
    /// The broker's configuration.
    pub config: BrokerConfig,
    /// Its store.
    pub location: StoreLocation,
    pub options: StoreOptions,
    pub host: Arc<BrokerHost>,
    /// Its mailbox, empty.
    pub mailbox: Arc<Mailbox>,
    /// Its connections.
    pub service: Arc<Service>,
    /// Its state, for other threads.
    pub status: Arc<BrokerStatus>,
    /// Its counters from before the restart.
    pub seqs: SequenceCounters,
    /// Its randomness.
    pub rng: Prng,
    /// By how much its wall clock is wrong, in milliseconds.
    pub skew_ms: Arc<AtomicI64>,
    /// What is wrong with its disk.
    pub disk: DiskFaults,
    /// The event that started it.
    pub cause: Option<EventId>,
}

/// What an ended broker leaves.
pub struct BrokerExit {
    pub how: ExitReason,
    /// Its store, if that was in memory.
    pub memory: Option<MemoryStore>,
    /// Its counters.
    pub seqs: SequenceCounters,
    /// What is left of its logs.
    pub logs: Vec<LogInfo>,
}

/// Runs a broker. Call on a thread of its own; `ready` is called once it takes part.
pub fn run_broker(setup: BrokerSetup, ready: impl FnOnce()) -> BrokerExit {
    let BrokerSetup { config, location, options, host, mailbox, service, status, seqs, rng, skew_ms, disk, cause } =
        setup;
    let notify: StoreListener = {
        let mailbox = Arc::clone(&mailbox);
        Arc::new(move |note| mailbox.push(MailboxItem::Store(note)))
    };
    let opened = catch_unwind(AssertUnwindSafe(|| match location {
        StoreLocation::Directory(directory) => BrokerStore::open(&directory, options, notify),
        StoreLocation::Memory(store) => Ok(BrokerStore::in_memory(*store, &options, notify)),
    }));
    let opened = opened.unwrap_or_else(|panic| Err(StoreError::Failed { reason: panic_message(panic.as_ref()) }));
    let store = match opened {
        Ok(store) => store,
        Err(error) => {
            let how = crash_reason(&error);
            host.emit_with_cause(HostEvent::BrokerEnded { broker: config.broker, how: how.clone() }, cause);
            return BrokerExit { how, memory: None, seqs, logs: Vec::new() };
        }
    };
    let control = store.control();
    control.set_disk_delay(disk.delay);
    control.set_disk_full(disk.is_full);
    control.set_disk_failing(disk.is_failing);
    status.set_store(control);
    let id = config.broker;
    let mut thread = BrokerThread {
        id,
        broker: None,
        store: Some(store),
        seqs,
        rng,
        host,
        mailbox,
        service,
        status,
        skew_ms,
        in_flight: HashMap::new(),
        blocked: VecDeque::new(),
        effects: Vec::new(),
        written: UnackedBatches::default(),
        tally: ClientCounters::default(),
        persisted: None,
        failure: None,
        is_done: false,
        quotas: Arc::default(),
    };
    let outcome = catch_unwind(AssertUnwindSafe(|| {
        if let Err(how) = thread.recover(config, cause) {
            return how;
        }
        thread.host.emit_with_cause(HostEvent::BrokerRunning { broker: thread.id }, cause);
        ready();
        let finish = thread.run();
        if matches!(finish, ExitCause::Requested(ExitMode::Close)) {
            thread.checkpoint();
        }
        finish
    }));
    let finish = match outcome {
        Ok(finish) => finish,
        Err(panic) => ExitCause::Crash(panic_message(panic.as_ref())),
    };
    thread.exit(finish)
}

/// Why the loop ended.
enum ExitCause {
    Requested(ExitMode),
    ShutdownComplete,
    Crash(String),
}

/// A request on its way to the broker.
struct PendingRequest {
    token: RequestToken,
    connection: ConnectionId,
    header: RequestHeader,
    request: Request,
}

struct BrokerThread {
    id: BrokerId,
    /// `None` only before it has recovered.
    broker: Option<Broker>,
    /// `None` only after its end.
    store: Option<BrokerStore>,
    seqs: SequenceCounters,
    rng: Prng,
    host: Arc<BrokerHost>,
    mailbox: Arc<Mailbox>,
    service: Arc<Service>,
    status: Arc<BrokerStatus>,
    skew_ms: Arc<AtomicI64>,
    in_flight: HashMap<RequestToken, Arc<Connection>>,
    /// Produce requests that wait until the store has room, in order.
    blocked: VecDeque<PendingRequest>,
    effects: Vec<Effect>,
    /// What it has written and not acknowledged yet, while receipts are on.
    written: UnackedBatches,
    /// What its clients write and read.
    tally: ClientCounters,
    /// Persisted at once, and reported next.
    persisted: Option<u64>,
    failure: Option<String>,
    is_done: bool,
    /// The quotas that its port knows.
    quotas: Arc<QuotaImage>,
}

impl BrokerThread {
    fn recover(&mut self, config: BrokerConfig, cause: Option<EventId>) -> Result<(), ExitCause> {
        self.host.add_broker(self.id, Arc::clone(&self.mailbox));
        let recovered = Broker::recover(config, self.broker_and_ctx(cause).1);
        self.broker = Some(recovered.map_err(|error| ExitCause::Crash(error.to_string()))?);
        self.execute_effects();
        self.report_persisted();
        self.publish_status();
        Ok(())
    }

    fn run(&mut self) -> ExitCause {
        let mut items = Vec::new();
        let mut inputs_first = false;
        loop {
            let wake = self.broker().next_wake();
            self.mailbox.receive(&mut items, wake.map(|wake| wake.at), &self.host.clock);
            let mut checked_at = Instant::now();
            for item in items.drain(..) {
                if let Some(end) = self.handle_controls() {
                    return ExitCause::Requested(end);
                }
                self.handle_item(item);
                self.handle_urgent();
                if checked_at.elapsed() >= TIMER_CHECK_INTERVAL {
                    self.wake_if_due();
                    checked_at = Instant::now();
                }
                if let Some(reason) = self.failure.take() {
                    return ExitCause::Crash(reason);
                }
                if self.is_done {
                    return ExitCause::ShutdownComplete;
                }
            }
            if let Some(end) = self.handle_controls() {
                return ExitCause::Requested(end);
            }
            if !self.host.clock.is_paused() && !self.status.is_suspended() && self.is_timer_due() {
                // Only once: there may always be new inputs.
                inputs_first = !inputs_first && self.mailbox.has_items();
                if !inputs_first {
                    self.step(None, Input::Wake);
                }
            }
            if self.is_done {
                return ExitCause::ShutdownComplete;
            }
            self.publish_status();
        }
    }

    /// Stores what the next start would have to find out.
    fn checkpoint(&mut self) {
        let (broker, cx) = self.broker_and_ctx(None);
        broker.as_mut().expect("recovered before anything else").close(cx);
        self.execute_effects();
    }

    /// Processes urgent inputs first.
    fn handle_urgent(&mut self) {
        for item in self.mailbox.take_urgent() {
            self.handle_item(item);
        }
    }

    fn broker(&self) -> &Broker {
        self.broker.as_ref().expect("recovered before anything else")
    }

    /// Handles snapshots and ends, which wait for nothing.
    fn handle_controls(&mut self) -> Option<ExitMode> {
        for control in self.mailbox.take_controls() {
            match control {
                ControlMessage::Exit(end) => return Some(end),
                ControlMessage::Inspect(inspect) => {
                    if let (Some(broker), Some(store)) = (&self.broker, &self.store) {
                        inspect(broker, store);
                    }
                }
                ControlMessage::Snapshot { scope, reply } => {
                    self.service.add_accounts(self.tally.take_reports(self.host.clock.now()));
                    if let (Some(broker), Some(store)) = (&self.broker, &self.store) {
                        // The caller may have given up.
                        drop(reply.send(broker.snapshot(&scope, store, self.host.clock.now())));
                    }
                }
            }
        }
        None
    }

    fn handle_item(&mut self, item: MailboxItem) {
        match item {
            MailboxItem::Request { connection, token, header, mut request } => {
                let is_lost = self.host.should_drop_client_message(self.id, false, request.api().name());
                if self.host.wire.is_enabled() {
                    let captured = CapturedRequest { header: &header, request: &request };
                    self.host.wire.record_request(self.host.clock.now(), self.id, connection.id, captured, is_lost);
                }
                if is_lost {
                    return connection.close(true);
                }
                if matches!(request, Request::SaslAuthenticate(_))
                    && let Some(keys) = self.host.jwks.latest()
                {
                    self.step(None, Input::ProviderKeys(keys));
                }
                scale_waits(&mut request, self.host.clock.speed_permille());
                let id = connection.id;
                if let Some(broker) = &self.broker {
                    self.tally.on_request((id, token), &header, &request, broker.image(), self.host.clock.now());
                }
                self.in_flight.insert(token, connection);
                let pending = PendingRequest { token, connection: id, header, request };
                if matches!(pending.request, Request::Produce(_)) && !(self.blocked.is_empty() && self.has_capacity()) {
                    self.blocked.push_back(pending);
                } else {
                    self.handle_request(pending);
                }
            }
            MailboxItem::ConnectionOpened { connection, arrival } => {
                self.step(None, Input::ConnectionOpened { connection, arrival });
            }
            MailboxItem::ConnectionClosed(connection) => {
                let id = connection.id;
                for token in connection.in_flight_tokens() {
                    self.in_flight.remove(&token);
                }
                self.blocked.retain(|pending| pending.connection != id);
                self.tally.on_connection_closed(id);
                self.step(None, Input::ConnectionClosed(id));
            }
            MailboxItem::Peer { from, message } => {
                if self.host.wire.is_enabled() {
                    self.host.wire.peer_arrived(self.host.clock.now(), from, self.id, &message);
                }
                self.step(message.cause, Input::Peer { from, message });
            }
            MailboxItem::LinkDown { peer, cause } => self.step(cause, Input::LinkDown { peer }),
            MailboxItem::Store(StoreEvent::Persisted { seq }) => self.step(None, Input::Persisted { seq }),
            MailboxItem::Store(StoreEvent::HasCapacity) => {
                self.step(None, Input::StoreHasCapacity);
                while !self.blocked.is_empty() && self.has_capacity() {
                    if let Some(pending) = self.blocked.pop_front() {
                        self.handle_request(pending);
                    }
                }
            }
            MailboxItem::Store(StoreEvent::Failed { reason }) => self.on_storage_failed(reason),
            MailboxItem::ControlledShutdown { cause } => self.step(cause, Input::ControlledShutdown),
        }
    }

    fn has_capacity(&self) -> bool {
        self.store.as_ref().is_some_and(BrokerStore::has_client_capacity)
    }

    fn handle_request(&mut self, pending: PendingRequest) {
        let PendingRequest { token, connection, header, request } = pending;
        let began = self.broker().needs_request_times().then(Instant::now);
        self.step(None, Input::Request { token, connection, header, request });
        if let (Some(began), Some(broker)) = (began, &mut self.broker) {
            let took = u64::try_from(began.elapsed().as_nanos()).unwrap_or(u64::MAX);
            broker.record_request_time(self.host.clock.now(), connection, took);
        }
    }

    fn on_storage_failed(&mut self, reason: String) {
        self.seqs.event += 1;
        let id = EventId { broker: self.id, seq: self.seqs.event };
        let kind = EventKind::StorageFailed { reason: reason.clone() };
        if self.host.history.add_event(Event { id, cause: None, at: self.host.clock.now(), kind }) {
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

    fn step(&mut self, cause: Option<EventId>, input: Input) {
        let (broker, cx) = self.broker_and_ctx(cause);
        broker.as_mut().expect("recovered before anything else").step(cx, input);
        self.execute_effects();
        self.report_persisted();
    }

    /// Reports writes that were persisted at once, until no more follow.
    fn report_persisted(&mut self) {
        while let Some(seq) = self.persisted.take() {
            let (broker, cx) = self.broker_and_ctx(None);
            broker.as_mut().expect("recovered before anything else").step(cx, Input::Persisted { seq });
            self.execute_effects();
        }
    }

    /// The broker, and the context of a step.
    fn broker_and_ctx(&mut self, cause: Option<EventId>) -> (&mut Option<Broker>, Ctx<'_>) {
        let clock = &self.host.clock;
        let (now, wall) = (clock.now(), clock.wall(self.skew_ms.load(Ordering::Relaxed)));
        let store = self.store.as_mut().expect("open until the end");
        let cx = Ctx::new(self.id, now, wall, cause, &mut self.rng, store, &mut self.seqs, &mut self.effects);
        (&mut self.broker, cx)
    }

    fn execute_effects(&mut self) {
        let mut effects = std::mem::take(&mut self.effects);
        let mut has_events = false;
        for effect in effects.drain(..) {
            match effect {
                Effect::Persist { seq, sync } => {
                    if self.store.as_mut().expect("open until the end").persist(seq, sync) {
                        self.persisted = Some(seq);
                    }
                }
                Effect::Respond { token, response } => self.respond(token, &response),
                Effect::NoResponse { token } => {
                    if let Some(connection) = self.in_flight.remove(&token) {
                        self.record_response(connection.id, token, None);
                        connection.respond(token, None);
                    }
                }
                Effect::Send { to, message } => self.host.send(self.id, to, message),
                Effect::CloseConnection(id) => self.close_connection(id),
                Effect::Mute { connection, milliseconds } => {
                    if let Some(connection) = self.service.connections().get(&connection) {
                        connection.mute(milliseconds);
                    }
                }
                Effect::Emit(event) => {
                    if let EventKind::StorageFailed { reason } = &event.kind {
                        self.failure = Some(reason.clone());
                    }
                    if let EventKind::AuthenticationFailed { error, .. } = &event.kind {
                        self.host.jwks.on_login_error(*error);
                    }
                    if self.host.ack_audit.is_enabled() {
                        self.written.on_event(&event.kind);
                    }
                    has_events |= self.host.history.add_event(event);
                }
                Effect::ShutdownComplete => self.is_done = true,
            }
        }
        self.effects = effects;
        if has_events {
            self.host.history.notify_waiters();
        }
    }

    fn respond(&mut self, token: RequestToken, response: &Response) {
        let Some(connection) = self.in_flight.remove(&token) else { return };
        let is_lost = self.host.should_drop_client_message(self.id, true, response.api().name());
        if self.host.wire.is_enabled()
            && let Some(header) = connection.header_of(token)
        {
            let reported = CapturedResponse { header: &header, response };
            self.host.wire.record_response(self.host.clock.now(), self.id, connection.id, reported, is_lost);
        }
        if is_lost {
            // A response that is lost takes its connection with it: nothing after it could arrive.
            return connection.close(true);
        }
        if let (Response::Produce(reported), true) = (response, self.host.ack_audit.is_enabled())
            && let (Some(broker), Some(store)) = (&self.broker, &self.store)
        {
            self.written.acknowledge(&self.host.ack_audit, (broker, store), reported);
        }
        if matches!(response, Response::SaslAuthenticate(_)) && self.broker().is_logged_in(connection.id) {
            connection.login.complete();
        }
        self.record_response(connection.id, token, Some(response));
        connection.respond(token, Some(response));
    }

    fn record_response(&mut self, connection: ConnectionId, token: RequestToken, response: Option<&Response>) {
        if let Some(broker) = &self.broker {
            self.tally.on_response((connection, token), response, broker.image(), self.host.clock.now());
        }
    }

    fn close_connection(&self, id: ConnectionId) {
        let connection = self.service.connections().get(&id).cloned();
        if let Some(connection) = connection {
            connection.close_after_response();
        }
    }

    fn publish_status(&mut self) {
        let broker = self.broker();
        if !Arc::ptr_eq(&self.quotas, &broker.image().quotas) {
            let (quotas, windows) = (Arc::clone(&broker.image().quotas), broker.config().cluster.clients.quota);
            self.service.addresses.update(&quotas, windows);
            self.quotas = quotas;
        }
        let broker = self.broker();
        if self.status.set_running(broker.is_fenced(), broker.is_active_controller()) {
            self.host.history.mark_changed();
        }
    }

    /// Closes the connections. If the end was requested, the caller has reported it.
    fn disconnect(&self, finish: &ExitCause) {
        let report = |how: ExitReason| Some(self.host.emit(HostEvent::BrokerEnded { broker: self.id, how }));
        match finish {
            ExitCause::Requested(ExitMode::PowerLoss) => self.service.fall_silent(),
            ExitCause::Requested(ExitMode::Kill) => self.service.shut(true),
            ExitCause::Requested(ExitMode::Close) => self.service.shut(false),
            ExitCause::ShutdownComplete => self.service.shut(false),
            ExitCause::Crash(_) => self.service.shut(true),
        }
        let cause = match finish {
            ExitCause::Requested(_) => None,
            ExitCause::ShutdownComplete => report(ExitReason::Stopped),
            ExitCause::Crash(message) => report(ExitReason::Crashed { message: message.clone() }),
        };
        self.host.remove_broker(self.id, !matches!(finish, ExitCause::Requested(ExitMode::PowerLoss)), cause);
    }

    /// Ends the broker, as requested or after a failure.
    fn exit(mut self, finish: ExitCause) -> BrokerExit {
        self.disconnect(&finish);
        self.mailbox.close();
        let store = self.store.take().expect("open until the end");
        let store_logs = store.logs();
        let (how, ended) = match finish {
            ExitCause::ShutdownComplete | ExitCause::Requested(ExitMode::Close) => {
                (ExitReason::Stopped, store.close().map(|memory| (store_logs, memory)))
            }
            ExitCause::Requested(ExitMode::Kill) => (ExitReason::Killed, store.crash(CrashKind::Kill)),
            ExitCause::Requested(ExitMode::PowerLoss) => (ExitReason::PowerLost, store.crash(CrashKind::PowerLoss)),
            ExitCause::Crash(message) => (ExitReason::Crashed { message }, store.crash(CrashKind::Kill)),
        };
        let (how, logs, memory) = match ended {
            Ok((logs, memory)) => (how, logs, memory),
            Err(error) => (crash_reason(&error), Vec::new(), None),
        };
        self.in_flight.clear();
        self.status.set_phase(BrokerPhase::Ended(how.clone()));
        BrokerExit { how, memory, seqs: self.seqs, logs }
    }
}

/// Scales a client's waits to real time, however slow the brokers' time is.
fn scale_waits(request: &mut Request, speed_permille: u32) {
    if speed_permille == 1_000 {
        return;
    }
    let scale = |milliseconds: &mut i32| {
        let scaled = i64::from(*milliseconds) * i64::from(speed_permille) / 1_000;
        *milliseconds = i32::try_from(scaled).unwrap_or(i32::MAX);
    };
    match request {
        Request::Fetch(fetch) => scale(&mut fetch.max_wait_ms),
        Request::Produce(produce) => scale(&mut produce.timeout_ms),
        _ => {}
    }
}

fn crash_reason(error: &StoreError) -> ExitReason {
    ExitReason::Crashed { message: error.to_string() }
}
