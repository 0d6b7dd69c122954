//! The thread of one broker: takes inputs from the mailbox, steps the state machine, and executes its effects. It uses
//! no locks and no async code, and waits only for the mailbox.
//!
//! Invariants: effects are executed in order before the next input. After a long step, waiting messages are processed
//! before timers expire. A snapshot or a stop waits for one step at most. A panic ends only this broker, and its
//! message is reported.
//!
//! Not here: starting and ending brokers (`supervisor.rs`).

use crate::cluster::hosts::live::conn::Connection;
use crate::cluster::hosts::live::faults::DiskFaults;
use crate::cluster::hosts::live::history::{Ended, HostFact};
use crate::cluster::hosts::live::host::BrokerHost;
use crate::cluster::hosts::live::mailbox::{Control, End, Item, Mailbox};
use crate::cluster::hosts::live::messages::{ClientAnswer, ClientRequest};
use crate::cluster::hosts::live::receipts::Written;
use crate::cluster::hosts::live::service::Service;
use crate::cluster::hosts::live::status::{Phase, Status};
use crate::cluster::store::{
    BrokerStore, Crash, MemoryStore, Notify, StoreError, StoreNote, StoreOptions, panic_message,
};
use crate::common::picture::tally::Tally;
use crate::engine::broker::Broker;
use crate::engine::config::BrokerConfig;
use crate::engine::io::{Ctx, Effect, Input, LogInfo, LogRead, RequestToken, Sequences};
use crate::engine::observe::{Event, EventKind};
use crate::engine::prng::Prng;
use crate::engine::quota::image::QuotaImage;
use crate::protocol::codec::{Request, RequestHeader, Response};
use crate::protocol::ids::{BrokerId, ConnectionId};
use crate::protocol::peer::EventId;
use std::collections::{HashMap, VecDeque};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{Duration, Instant};

/// How often the broker's own timers are checked, whatever else there is to do.
const LOOK_AT_TIME: Duration = Duration::from_millis(2);

/// Where a broker's store is.
pub enum Home {
    Directory(PathBuf),
    /// In memory, kept by the host.
    Memory(Box<MemoryStore>),
}

/// What a broker starts with.
pub struct LifeSetup {
    /// The broker's configuration.
    pub config: BrokerConfig,
    /// Its store.
    pub home: Home,
    pub options: StoreOptions,
    pub host: Arc<BrokerHost>,
    /// Its mailbox, empty.
    pub mailbox: Arc<Mailbox>,
    /// Its connections.
    pub service: Arc<Service>,
    /// Its state, for other threads.
    pub status: Arc<Status>,
    /// Its counters from before the restart.
    pub seqs: Sequences,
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
pub struct LifeEnd {
    pub how: Ended,
    /// Its store, if that was in memory.
    pub memory: Option<MemoryStore>,
    /// Its counters.
    pub seqs: Sequences,
    /// What is left of its logs.
    pub logs: Vec<LogInfo>,
}

/// Runs a broker. Call on a thread of its own; `ready` is called once it takes part.
pub fn live(setup: LifeSetup, ready: impl FnOnce()) -> LifeEnd {
    let LifeSetup { config, home, options, host, mailbox, service, status, seqs, rng, skew_ms, disk, cause } = setup;
    let notify: Notify = {
        let mailbox = Arc::clone(&mailbox);
        Arc::new(move |note| mailbox.push(Item::Store(note)))
    };
    let opened = catch_unwind(AssertUnwindSafe(|| match home {
        Home::Directory(directory) => BrokerStore::open(&directory, options, notify),
        Home::Memory(store) => Ok(BrokerStore::in_memory(*store, &options, notify)),
    }));
    let opened = opened.unwrap_or_else(|panic| Err(StoreError::Failed { reason: panic_message(panic.as_ref()) }));
    let store = match opened {
        Ok(store) => store,
        Err(error) => {
            let how = crashed(&error);
            host.tell_caused(HostFact::BrokerEnded { broker: config.broker, how: how.clone() }, cause);
            return LifeEnd { how, memory: None, seqs, logs: Vec::new() };
        }
    };
    let control = store.control();
    control.set_disk_delay(disk.delay);
    control.set_disk_full(disk.is_full);
    control.set_disk_failing(disk.is_failing);
    status.set_store(control);
    let id = config.broker;
    let mut life = Life {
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
        awaited: HashMap::new(),
        held: VecDeque::new(),
        effects: Vec::new(),
        written: Written::default(),
        tally: Tally::default(),
        persisted: None,
        failure: None,
        is_done: false,
        quotas: Arc::default(),
    };
    let outcome = catch_unwind(AssertUnwindSafe(|| {
        if let Err(how) = life.begin(config, cause) {
            return how;
        }
        life.host.tell_caused(HostFact::BrokerRunning { broker: life.id }, cause);
        ready();
        let finish = life.run();
        if matches!(finish, Finish::ClientRequest(End::Close)) {
            life.write_down();
        }
        finish
    }));
    let finish = match outcome {
        Ok(finish) => finish,
        Err(panic) => Finish::Crash(panic_message(panic.as_ref())),
    };
    life.end(finish)
}

/// Why the loop ended.
enum Finish {
    ClientRequest(End),
    Done,
    Crash(String),
}

/// A request on its way to the broker.
struct Held {
    token: RequestToken,
    connection: ConnectionId,
    header: RequestHeader,
    request: Request,
}

struct Life {
    id: BrokerId,
    /// `None` only before it has recovered.
    broker: Option<Broker>,
    /// `None` only after its end.
    store: Option<BrokerStore>,
    seqs: Sequences,
    rng: Prng,
    host: Arc<BrokerHost>,
    mailbox: Arc<Mailbox>,
    service: Arc<Service>,
    status: Arc<Status>,
    skew_ms: Arc<AtomicI64>,
    awaited: HashMap<RequestToken, Arc<Connection>>,
    /// Produce requests that wait until the store has room, in order.
    held: VecDeque<Held>,
    effects: Vec<Effect>,
    /// What it has written and not acknowledged yet, while receipts are on.
    written: Written,
    /// What its clients write and read.
    tally: Tally,
    /// Persisted at once, and reported next.
    persisted: Option<u64>,
    failure: Option<String>,
    is_done: bool,
    /// The quotas that its port knows.
    quotas: Arc<QuotaImage>,
}

impl Life {
    fn begin(&mut self, config: BrokerConfig, cause: Option<EventId>) -> Result<(), Finish> {
        self.host.join(self.id, Arc::clone(&self.mailbox));
        let recovered = Broker::recover(config, self.parts(cause).1);
        self.broker = Some(recovered.map_err(|error| Finish::Crash(error.to_string()))?);
        self.carry_out();
        self.settle();
        self.publish();
        Ok(())
    }

    fn run(&mut self) -> Finish {
        let mut items = Vec::new();
        let mut hears_first = false;
        loop {
            let wake = self.broker().next_wake();
            self.mailbox.take(&mut items, wake.map(|wake| wake.at), &self.host.clock);
            let mut looked_at = Instant::now();
            for item in items.drain(..) {
                if let Some(end) = self.listen() {
                    return Finish::ClientRequest(end);
                }
                self.handle(item);
                self.hear_urgent();
                if looked_at.elapsed() >= LOOK_AT_TIME {
                    self.wake_if_due();
                    looked_at = Instant::now();
                }
                if let Some(reason) = self.failure.take() {
                    return Finish::Crash(reason);
                }
                if self.is_done {
                    return Finish::Done;
                }
            }
            if let Some(end) = self.listen() {
                return Finish::ClientRequest(end);
            }
            if !self.host.clock.is_paused() && !self.status.is_suspended() && self.is_due() {
                // Only once: there may always be new inputs.
                hears_first = !hears_first && self.mailbox.has_items();
                if !hears_first {
                    self.step(None, Input::Wake);
                }
            }
            if self.is_done {
                return Finish::Done;
            }
            self.publish();
        }
    }

    /// Stores what the next start would have to find out.
    fn write_down(&mut self) {
        let (broker, cx) = self.parts(None);
        broker.as_mut().expect("recovered before anything else").close(cx);
        self.carry_out();
    }

    /// Processes urgent inputs first.
    fn hear_urgent(&mut self) {
        for item in self.mailbox.take_urgent() {
            self.handle(item);
        }
    }

    fn broker(&self) -> &Broker {
        self.broker.as_ref().expect("recovered before anything else")
    }

    /// Handles snapshots and ends, which wait for nothing.
    fn listen(&mut self) -> Option<End> {
        for control in self.mailbox.take_controls() {
            match control {
                Control::End(end) => return Some(end),
                Control::Look(look) => {
                    if let (Some(broker), Some(store)) = (&self.broker, &self.store) {
                        look(broker, store);
                    }
                }
                Control::Snapshot { scope, reply } => {
                    self.service.add_accounts(self.tally.take(self.host.clock.now()));
                    if let (Some(broker), Some(store)) = (&self.broker, &self.store) {
                        // The caller may have given up.
                        drop(reply.send(broker.snapshot(&scope, store, self.host.clock.now())));
                    }
                }
            }
        }
        None
    }

    fn handle(&mut self, item: Item) {
        match item {
            Item::Request { connection, token, header, mut request } => {
                let is_lost = self.host.takes_client_drop(self.id, false, request.api().name());
                if self.host.wire.is_on() {
                    let asked = ClientRequest { header: &header, request: &request };
                    self.host.wire.request(self.host.clock.now(), self.id, connection.id, asked, is_lost);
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
                    self.tally.asked((id, token), &header, &request, broker.image(), self.host.clock.now());
                }
                self.awaited.insert(token, connection);
                let held = Held { token, connection: id, header, request };
                if matches!(held.request, Request::Produce(_)) && !(self.held.is_empty() && self.has_room()) {
                    self.held.push_back(held);
                } else {
                    self.request(held);
                }
            }
            Item::ConnectionOpened { connection, arrival } => {
                self.step(None, Input::ConnectionOpened { connection, arrival });
            }
            Item::ConnectionClosed(connection) => {
                let id = connection.id;
                for token in connection.awaited() {
                    self.awaited.remove(&token);
                }
                self.held.retain(|held| held.connection != id);
                self.tally.closed(id);
                self.step(None, Input::ConnectionClosed(id));
            }
            Item::Peer { from, message } => {
                if self.host.wire.is_on() {
                    self.host.wire.peer_arrived(self.host.clock.now(), from, self.id, &message);
                }
                self.step(message.cause, Input::Peer { from, message });
            }
            Item::LinkDown { peer, cause } => self.step(cause, Input::LinkDown { peer }),
            Item::Store(StoreNote::Persisted { seq }) => self.step(None, Input::Persisted { seq }),
            Item::Store(StoreNote::HasRoom) => {
                self.step(None, Input::StoreHasRoom);
                while !self.held.is_empty() && self.has_room() {
                    if let Some(held) = self.held.pop_front() {
                        self.request(held);
                    }
                }
            }
            Item::Store(StoreNote::Failed { reason }) => self.storage_failed(reason),
            Item::ControlledShutdown { cause } => self.step(cause, Input::ControlledShutdown),
        }
    }

    fn has_room(&self) -> bool {
        self.store.as_ref().is_some_and(BrokerStore::has_room_for_clients)
    }

    fn request(&mut self, held: Held) {
        let Held { token, connection, header, request } = held;
        let began = self.broker().times_requests().then(Instant::now);
        self.step(None, Input::Request { token, connection, header, request });
        if let (Some(began), Some(broker)) = (began, &mut self.broker) {
            let took = u64::try_from(began.elapsed().as_nanos()).unwrap_or(u64::MAX);
            broker.request_took(self.host.clock.now(), connection, took);
        }
    }

    fn storage_failed(&mut self, reason: String) {
        self.seqs.event += 1;
        let id = EventId { broker: self.id, seq: self.seqs.event };
        let kind = EventKind::StorageFailed { reason: reason.clone() };
        if self.host.history.add_event(Event { id, cause: None, at: self.host.clock.now(), kind }) {
            self.host.history.wake();
        }
        self.failure = Some(reason);
    }

    fn is_due(&self) -> bool {
        let now = self.host.clock.now();
        self.broker().next_wake().is_some_and(|wake| wake.at <= now)
    }

    fn wake_if_due(&mut self) {
        if self.is_due() {
            self.step(None, Input::Wake);
        }
    }

    fn step(&mut self, cause: Option<EventId>, input: Input) {
        let (broker, cx) = self.parts(cause);
        broker.as_mut().expect("recovered before anything else").step(cx, input);
        self.carry_out();
        self.settle();
    }

    /// Reports writes that were persisted at once, until no more follow.
    fn settle(&mut self) {
        while let Some(seq) = self.persisted.take() {
            let (broker, cx) = self.parts(None);
            broker.as_mut().expect("recovered before anything else").step(cx, Input::Persisted { seq });
            self.carry_out();
        }
    }

    /// The broker, and the context of a step.
    fn parts(&mut self, cause: Option<EventId>) -> (&mut Option<Broker>, Ctx<'_>) {
        let clock = &self.host.clock;
        let (now, wall) = (clock.now(), clock.wall(self.skew_ms.load(Ordering::Relaxed)));
        let store = self.store.as_mut().expect("open until the end");
        let cx = Ctx::new(self.id, now, wall, cause, &mut self.rng, store, &mut self.seqs, &mut self.effects);
        (&mut self.broker, cx)
    }

    fn carry_out(&mut self) {
        let mut effects = std::mem::take(&mut self.effects);
        let mut has_told = false;
        for effect in effects.drain(..) {
            match effect {
                Effect::Persist { seq, sync } => {
                    if self.store.as_mut().expect("open until the end").persist(seq, sync) {
                        self.persisted = Some(seq);
                    }
                }
                Effect::Respond { token, response } => self.respond(token, &response),
                Effect::NoResponse { token } => {
                    if let Some(connection) = self.awaited.remove(&token) {
                        self.count(connection.id, token, None);
                        connection.answer(token, None);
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
                    if self.host.receipts.is_on() {
                        self.written.hear(&event.kind);
                    }
                    has_told |= self.host.history.add_event(event);
                }
                Effect::ShutdownComplete => self.is_done = true,
            }
        }
        self.effects = effects;
        if has_told {
            self.host.history.wake();
        }
    }

    fn respond(&mut self, token: RequestToken, response: &Response) {
        let Some(connection) = self.awaited.remove(&token) else { return };
        let is_lost = self.host.takes_client_drop(self.id, true, response.api().name());
        if self.host.wire.is_on()
            && let Some(header) = connection.header_of(token)
        {
            let told = ClientAnswer { header: &header, response };
            self.host.wire.response(self.host.clock.now(), self.id, connection.id, told, is_lost);
        }
        if is_lost {
            // A response that is lost takes its connection with it: nothing after it could arrive.
            return connection.close(true);
        }
        if let (Response::Produce(told), true) = (response, self.host.receipts.is_on())
            && let (Some(broker), Some(store)) = (&self.broker, &self.store)
        {
            self.written.acknowledge(&self.host.receipts, (broker, store), told);
        }
        if matches!(response, Response::SaslAuthenticate(_)) && self.broker().is_logged_in(connection.id) {
            connection.login.complete();
        }
        self.count(connection.id, token, Some(response));
        connection.answer(token, Some(response));
    }

    fn count(&mut self, connection: ConnectionId, token: RequestToken, response: Option<&Response>) {
        if let Some(broker) = &self.broker {
            self.tally.answered((connection, token), response, broker.image(), self.host.clock.now());
        }
    }

    fn close_connection(&self, id: ConnectionId) {
        let connection = self.service.connections().get(&id).cloned();
        if let Some(connection) = connection {
            connection.dismiss();
        }
    }

    fn publish(&mut self) {
        let broker = self.broker();
        if !Arc::ptr_eq(&self.quotas, &broker.image().quotas) {
            let (quotas, windows) = (Arc::clone(&broker.image().quotas), broker.config().cluster.clients.quota);
            self.service.addresses.follow(&quotas, windows);
            self.quotas = quotas;
        }
        let broker = self.broker();
        if self.status.set_running(broker.is_fenced(), broker.is_active_controller()) {
            self.host.history.poke();
        }
    }

    /// Closes the connections. If the end was requested, the caller has reported it.
    fn leave(&self, finish: &Finish) {
        let tell = |how: Ended| Some(self.host.tell(HostFact::BrokerEnded { broker: self.id, how }));
        match finish {
            Finish::ClientRequest(End::PowerLoss) => self.service.fall_silent(),
            Finish::ClientRequest(End::Kill) => self.service.shut(true),
            Finish::ClientRequest(End::Close) => self.service.shut(false),
            Finish::Done => self.service.shut(false),
            Finish::Crash(_) => self.service.shut(true),
        }
        let cause = match finish {
            Finish::ClientRequest(_) => None,
            Finish::Done => tell(Ended::Stopped),
            Finish::Crash(message) => tell(Ended::Crashed { message: message.clone() }),
        };
        self.host.leave(self.id, !matches!(finish, Finish::ClientRequest(End::PowerLoss)), cause);
    }

    /// Ends the broker, as requested or after a failure.
    fn end(mut self, finish: Finish) -> LifeEnd {
        self.leave(&finish);
        self.mailbox.close();
        let store = self.store.take().expect("open until the end");
        let store_logs = store.logs();
        let (how, ended) = match finish {
            Finish::Done | Finish::ClientRequest(End::Close) => {
                (Ended::Stopped, store.close().map(|memory| (store_logs, memory)))
            }
            Finish::ClientRequest(End::Kill) => (Ended::Killed, store.crash(Crash::Kill)),
            Finish::ClientRequest(End::PowerLoss) => (Ended::PowerLost, store.crash(Crash::PowerLoss)),
            Finish::Crash(message) => (Ended::Crashed { message }, store.crash(Crash::Kill)),
        };
        let (how, logs, memory) = match ended {
            Ok((logs, memory)) => (how, logs, memory),
            Err(error) => (crashed(&error), Vec::new(), None),
        };
        self.awaited.clear();
        self.status.set_phase(Phase::Ended(how.clone()));
        LifeEnd { how, memory, seqs: self.seqs, logs }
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

fn crashed(error: &StoreError) -> Ended {
    Ended::Crashed { message: error.to_string() }
}
