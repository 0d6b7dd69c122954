//! The simulated cluster: brokers, links, disks and clients with one virtual clock. There are no ticks: time jumps to the next event, and events of
//! the same time occur in the order in which they were planned. `Clone` creates a checkpoint.

pub mod chunks;
mod clients;
pub mod clock;
pub mod disk;
mod messages;
mod names;
pub mod network;
mod node;
mod overtaken;
mod quotas;
#[cfg(test)]
mod tests;
pub mod trace;
mod traffic;

use crate::cluster::hosts::racks::Racks;
use crate::cluster::hosts::sim::clients::{Client, ClientId};
use crate::cluster::hosts::sim::world::disk::Wreck;
use crate::cluster::hosts::sim::world::network::Network;
use crate::cluster::hosts::sim::world::trace::Trace;
use crate::common::link::{Fate, Link, Links};
use crate::common::picture::ledger::{Ledger, Report};
use crate::engine::broker::Broker;
use crate::engine::config::{BrokerConfig, ClusterConfig, Timing};
use crate::engine::controller::image::MetadataImage;
use crate::engine::io::{Ctx, Effect, Input, LogRead, RequestToken, Sequences};
use crate::engine::mutant::Mutant;
use crate::engine::observe::{Event, EventKind};
use crate::engine::prng::Prng;
use crate::engine::time::{Instant, WallTime};
use crate::protocol::codec::{RequestHeader, Response};
use crate::protocol::ids::{BrokerId, ConnectionId, DirectoryId};
use crate::protocol::peer::{EventId, PeerMessage};
use crate::sorted::{LargeMap, SortedMap, SortedSet};
use names::{event_name, message_name};
use node::config_of;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

pub use node::{Node, Power};

/// A broker that starts again within this time after its last start has restarted in vain.
const SHORT_LIFE: Duration = Duration::from_millis(1_000);
/// So many such starts in a row are a crash loop.
const LIVES_IN_A_LOOP: u32 = 3;

/// Wall time at the start of every simulation, in milliseconds: some day in 2026.
const WALL_START_MS: i64 = 1_790_000_000_000;
/// How often a store syncs what it has, in milliseconds.
const FLUSH_INTERVAL_MS: u64 = 1_000;
/// The most events in a virtual millisecond: a guard against brokers that keep each other or themselves busy forever.
const STEPS_IN_A_MILLISECOND_MAX: u32 = 20_000;
/// Events are numbered from here on; faults have smaller numbers.
const FIRST_PLANNED: u64 = 1 << 32;

/// A planned event.
#[derive(Debug, Clone)]
pub enum Happening {
    /// A broker's timer.
    Wake { broker: BrokerId, life: u32 },
    /// A message arrives.
    Deliver { from: BrokerId, to: BrokerId, life: u32, message: Box<PeerMessage> },
    /// A connection is reset.
    LinkDown { at: BrokerId, life: u32, peer: BrokerId },
    /// A disk has written.
    Persisted { broker: BrokerId, life: u32, seq: u64, sync: bool },
    /// A store syncs what it has.
    Flush { broker: BrokerId, life: u32 },
    /// A store that lagged accepts writes again.
    HasRoom { broker: BrokerId, life: u32 },
    /// A client's request arrives.
    Request(Box<clients::Sent>),
    /// A broker's response arrives, or the end of a connection.
    Response { client: ClientId, connection: ConnectionId, attempt: u64, response: Option<Box<Response>> },
    /// A client has closed its connection.
    Disconnected { broker: BrokerId, life: u32, connection: ConnectionId },
    /// A client's timer.
    ClientWake { client: ClientId },
    /// A client's turn, independent of its timer.
    ClientTurn { client: ClientId },
    /// A paused client resumes.
    ClientResume { client: ClientId },
    /// A client's process is paused.
    ClientPause { client: ClientId },
    /// A planned fault.
    Fault(Arc<dyn Fault>),
}

/// A fault in a simulated cluster, or its end. `faults` defines the kinds, and when each is allowed.
pub trait Fault: fmt::Debug + Send + Sync {
    /// Injects it, if it is allowed now. Returns the events of the broker concerned.
    fn inflict(&self, world: &mut World) -> StepOutcome;
}

/// A request that a broker has not answered yet.
#[derive(Debug, Clone)]
struct Asked {
    client: ClientId,
    connection: ConnectionId,
    attempt: u64,
    broker: BrokerId,
    header: RequestHeader,
}

/// What a step led to, for the checkers.
#[derive(Debug, Clone, Default)]
pub struct StepOutcome {
    /// The broker that took a step.
    pub stepped: Option<BrokerId>,
    pub events: Vec<Event>,
    /// The client that took a turn.
    pub client: Option<ClientId>,
    /// The metadata that the broker had applied, if its process ended in the step: others may act on it already.
    pub last_metadata: Option<Arc<MetadataImage>>,
}

impl StepOutcome {
    fn of_client(client: ClientId) -> StepOutcome {
        StepOutcome { client: Some(client), ..StepOutcome::default() }
    }
}

/// See the module.
#[derive(Debug, Clone)]
pub struct World {
    seed: u64,
    /// The virtual time.
    pub now: Instant,
    /// The brokers.
    pub nodes: SortedMap<BrokerId, Node>,
    /// The links between them.
    pub network: Network,
    /// Faults of links, as on a live host.
    pub links: Links,
    /// The brokers whose certificate has expired. `None`: clients connect without TLS.
    pub expired: Option<SortedSet<BrokerId>>,
    /// Whether every client's message also goes through the codec: it changes nothing unless the codec is wrong.
    pub has_codec: bool,
    /// One in so many EndTxn requests is late by seconds, and its connection with it; 0 for none.
    pub late_ends_one_in: u64,
    pub clients: LargeMap<ClientId, Client>,
    /// Events for paused clients.
    missed: LargeMap<ClientId, Vec<Happening>>,
    /// Acknowledged records, and what the clients read.
    pub ledger: Ledger,
    /// The same for clients that commands started: commands can make them lose records, so no rule checks them.
    pub commanded_ledger: Ledger,
    /// Whether faults may exceed Kafka's contract, so that records can be lost.
    pub may_lose_records: bool,
    /// One line per event.
    pub trace: Trace,
    queue: LargeMap<(Instant, u64), Happening>,
    planned: u64,
    /// Faults come before other events at the same time, so it does not matter when they were planned.
    faults_planned: u64,
    steps_at_once: u32,
    rng: Prng,
    tokens: u64,
    /// When records of a client arrived last.
    written_at: Instant,
    /// How many connections clients have opened.
    connections: u64,
    waiting: LargeMap<RequestToken, Asked>,
    /// What waits until a link between a broker and its clients is no longer stopped.
    stopped: Vec<(Link, Happening)>,
    /// Responses to [`World::ask`].
    answers: LargeMap<u64, Option<Response>>,
    /// Messages between brokers that are being overtaken.
    overtaken: Vec<overtaken::Overtaken>,
    /// The clients that have failed just now, and when.
    failed: Vec<(Instant, ClientId)>,
    /// When the last retry storm was noticed.
    storm_at: Option<Instant>,
    asked: u64,
    /// Events that the observer has not processed yet; `None` without an observer.
    pub told: Option<Vec<Event>>,
    /// The newest messages; `None` without an observer.
    pub wire: Option<crate::common::picture::messages::Ring>,
    /// What clients write and read.
    traffic: traffic::Traffic,
    /// Connections whose clients have used up a quota.
    muted: quotas::Muted,
    /// Events counted by name, to prove that rare ones occur.
    pub counts: SortedMap<&'static str, u64>,
}

impl World {
    /// The metadata of the broker that has applied most of it; while none runs, what was known before.
    pub fn newest_image(&self) -> Option<&Arc<MetadataImage>> {
        let running = self.nodes.values().filter_map(|node| node.broker.as_ref()).map(|broker| broker.image());
        let known = || self.nodes.values().filter_map(|node| node.last_image.as_ref());
        let newest = running.max_by_key(|image| image.end_offset);
        newest.or_else(|| known().max_by_key(|image| image.end_offset))
    }

    /// A cluster of so many brokers with empty disks, none of them started.
    pub fn new(seed: u64, brokers: i32, timing: Timing) -> World {
        let mut rng = Prng::new(seed);
        let count = usize::try_from(brokers).expect("a few brokers");
        let mut ids = rng.fork("ids");
        let directories: SortedMap<BrokerId, DirectoryId> =
            (1..=brokers).map(|id| (BrokerId(id), DirectoryId(ids.uuid()))).collect();
        let voters: SortedMap<BrokerId, DirectoryId> = directories
            .iter()
            .take(if brokers == 1 { 1 } else { 3 })
            .map(|(id, directory)| (*id, *directory))
            .collect();
        let cluster = ClusterConfig::preset(timing, "simulated", count);
        let mut nodes = SortedMap::new();
        for (broker, directory) in directories {
            let config = config_of(broker, directory, ids.uuid(), voters.clone(), cluster.clone());
            let node = Node::new(config, rng.fork("broker"));
            nodes.insert(broker, node);
        }
        World {
            seed,
            now: Instant::from_millis(1),
            nodes,
            network: Network::default(),
            links: Links::default(),
            expired: None,
            has_codec: false,
            late_ends_one_in: 0,
            clients: LargeMap::new(),
            missed: LargeMap::new(),
            ledger: Ledger::default(),
            commanded_ledger: Ledger::default(),
            may_lose_records: false,
            trace: Trace::default(),
            queue: LargeMap::new(),
            planned: FIRST_PLANNED,
            faults_planned: 0,
            steps_at_once: 0,
            rng: rng.fork("world"),
            tokens: 0,
            written_at: Instant::ZERO,
            connections: 0,
            waiting: LargeMap::new(),
            stopped: Vec::new(),
            answers: LargeMap::new(),
            overtaken: Vec::new(),
            failed: Vec::new(),
            storm_at: None,
            asked: 0,
            told: None,
            wire: None,
            traffic: traffic::Traffic::default(),
            muted: quotas::Muted::default(),
            counts: SortedMap::new(),
        }
    }

    /// Plants a bug in every broker, or removes it, from its next start on.
    pub fn plant(&mut self, mutant: Option<Mutant>) {
        for node in self.nodes.values_mut() {
            node.config.cluster = node.config.cluster.clone().with_mutant(mutant);
            node.disk.mutant = mutant;
        }
    }

    /// Changes the configuration of all brokers, before any of them has started.
    pub fn configure(&mut self, change: impl Fn(&mut ClusterConfig)) {
        self.nodes.values_mut().for_each(|node| change(&mut node.config.cluster));
    }

    /// Gives the brokers racks, before any of them has started; consumers read from the replica in theirs.
    pub fn set_racks(&mut self, racks: &Racks) {
        for (place, node) in self.nodes.values_mut().enumerate() {
            node.config.rack = racks.of(place).cloned();
            node.config.cluster.clients.selects_by_rack = node.config.rack.is_some();
        }
    }

    /// Gives each broker several log directories, before any of them has started.
    pub fn set_log_dirs(&mut self, log_dirs: u8) {
        self.configure(|cluster| cluster.log_dirs = log_dirs);
        self.nodes.values_mut().for_each(|node| node.disk.set_dirs(log_dirs));
    }

    /// What became of the records of all clients; `None` if no client ever wrote.
    pub fn account(&self) -> Option<Report> {
        match (self.ledger.is_empty(), self.commanded_ledger.is_empty()) {
            (true, true) => None,
            (false, true) => Some(self.ledger.report()),
            (true, false) => Some(self.commanded_ledger.report()),
            (false, false) => Some(self.ledger.report().with(self.commanded_ledger.report())),
        }
    }

    /// The source of all random choices.
    pub fn seed(&self) -> u64 {
        self.seed
    }

    /// The simulation's own random generator, for plans.
    pub fn rng(&mut self) -> &mut Prng {
        &mut self.rng
    }

    pub fn plan(&mut self, at: Instant, what: Happening) {
        let counter = if matches!(what, Happening::Fault(_)) { &mut self.faults_planned } else { &mut self.planned };
        *counter += 1;
        self.queue.insert((at.max(self.now), *counter), what);
    }

    /// When the next event happens.
    pub fn next_at(&self) -> Option<Instant> {
        self.queue.first_key_value().map(|((at, _), _)| *at)
    }

    /// Advances time to a moment before which no event is planned.
    pub fn pass(&mut self, until: Instant) {
        assert!(self.next_at().is_none_or(|at| at >= until), "nothing that happens is left out");
        self.now = self.now.max(until);
    }

    /// Processes the next event; `None` if there is none.
    pub fn step(&mut self) -> Option<StepOutcome> {
        let ((at, _), what) = self.queue.pop_first()?;
        assert!(at >= self.now, "time does not go back");
        let is_same = at.as_millis() == self.now.as_millis();
        self.steps_at_once = if is_same { self.steps_at_once + 1 } else { 0 };
        assert!(self.steps_at_once < STEPS_IN_A_MILLISECOND_MAX, "time hardly moves at {at}: {what:?}");
        self.now = at;
        Some(self.happen(what))
    }

    fn happen(&mut self, what: Happening) -> StepOutcome {
        if let Some(broker) = what.broker()
            && self.nodes.get(&broker).is_some_and(|node| node.power == Power::Suspended)
        {
            let now = self.now;
            self.nodes.get_mut(&broker).expect("a broker").missed.push((now, what));
            return StepOutcome::default();
        }
        if !self.is_client_awake(&what) {
            return StepOutcome::default();
        }
        match what {
            Happening::Wake { broker, life } => self.wake_broker(broker, life),
            Happening::Deliver { from, to, life, message } => {
                let label = message_name(&message);
                self.peer_arrived(messages::peer_key(from, to, &message), to, life);
                self.input(to, life, Input::Peer { from, message: *message }, label)
            }
            Happening::LinkDown { at, life, peer } => self.input(at, life, Input::LinkDown { peer }, "link down"),
            Happening::Persisted { broker, life, seq, sync } => {
                let node = self.nodes.get_mut(&broker).expect("a broker");
                if node.life != life || node.broker.is_none() {
                    // The crash has already decided whether this write survives, and steps are counted from 1 again.
                    return StepOutcome::default();
                }
                let had_room = node.disk.has_room();
                match node.disk.finish(seq, sync) {
                    Ok(()) => {}
                    Err(fault) => return self.storage_failed(broker, fault.to_string()),
                }
                if !had_room && node.disk.has_room() {
                    self.plan(self.now, Happening::HasRoom { broker, life });
                }
                self.input(broker, life, Input::Persisted { seq }, "persisted")
            }
            Happening::Flush { broker, life } => {
                let node = self.nodes.get_mut(&broker).expect("a broker");
                if node.life == life {
                    node.disk.flush();
                    let at = self.now.plus_millis(FLUSH_INTERVAL_MS);
                    self.plan(at, Happening::Flush { broker, life });
                }
                StepOutcome::default()
            }
            Happening::HasRoom { broker, life } => {
                *self.counts.entry("slow stores caught up").or_default() += 1;
                self.input(broker, life, Input::StoreHasRoom, "has room again")
            }
            Happening::Request(sent) => self.client_request(*sent),
            Happening::Disconnected { broker, life, connection } => self.disconnected(broker, life, connection),
            Happening::Response { client, connection, attempt, response } => {
                self.client_answer(client, connection, attempt, response);
                StepOutcome::of_client(client)
            }
            Happening::ClientWake { client } => {
                self.client_wake(client);
                StepOutcome::of_client(client)
            }
            Happening::ClientTurn { client } => {
                self.client_turn(client);
                StepOutcome::of_client(client)
            }
            Happening::ClientPause { client } => {
                *self.counts.entry("pauses of clients").or_default() += 1;
                self.pause_client(client);
                StepOutcome::default()
            }
            Happening::ClientResume { client } => {
                self.resume_client(client);
                StepOutcome::of_client(client)
            }
            Happening::Fault(fault) => fault.inflict(self),
        }
    }

    /// A broker's timer.
    fn wake_broker(&mut self, broker: BrokerId, life: u32) -> StepOutcome {
        let node = self.nodes.get_mut(&broker).expect("a broker");
        if node.life != life || node.planned_wake != Some(self.now) {
            // An earlier wake took its place.
            return StepOutcome::default();
        }
        node.planned_wake = None;
        let why = node.broker.as_ref().and_then(Broker::next_wake).map_or("wake", |wake| wake.why);
        self.input(broker, life, Input::Wake, why)
    }

    /// Gives a broker an input, unless it has restarted since.
    fn input(&mut self, id: BrokerId, life: u32, input: Input, label: &str) -> StepOutcome {
        let now = self.now;
        let node = self.nodes.get_mut(&id).expect("a broker");
        if node.life != life || node.power != Power::On {
            return StepOutcome::default();
        }
        let wall = node.wall(now);
        let Some(broker) = node.broker.as_mut() else { return StepOutcome::default() };
        let mut out = Vec::new();
        let cx =
            Ctx::new(id, node.clock.local(now), wall, None, &mut node.rng, &mut node.disk, &mut node.seqs, &mut out);
        broker.step(cx, input);
        self.trace.line(now, format_args!("{id} {label}"));
        self.carry_out(id, life, out)
    }

    fn carry_out(&mut self, id: BrokerId, life: u32, effects: Vec<Effect>) -> StepOutcome {
        let mut outcome = StepOutcome { stepped: Some(id), ..StepOutcome::default() };
        let mut has_failed = false;
        for effect in effects {
            match effect {
                Effect::Persist { seq, sync } => {
                    let delay_us = if sync { self.rng.range(300, 3_000) } else { self.rng.range(10, 200) };
                    let node = self.nodes.get_mut(&id).expect("a broker");
                    node.disk.end_step(seq);
                    let done = Instant(self.now.0 + delay_us * 1_000) + node.write_delay;
                    let at = done.max(Instant(node.disk_busy_until.0 + 1));
                    node.disk_busy_until = at;
                    self.plan(at, Happening::Persisted { broker: id, life, seq, sync });
                }
                Effect::Send { to, message } => self.send(id, to, message),
                Effect::Respond { token, response } => self.respond(token, response),
                Effect::NoResponse { token } => {
                    if let Some(asked) = self.waiting.remove(&token) {
                        self.count_answer(id, (asked.connection, token), None);
                    }
                }
                Effect::CloseConnection(connection) => self.close_connection(connection),
                Effect::Mute { connection, milliseconds } => self.mute(connection, milliseconds),
                Effect::Emit(event) => {
                    *self.counts.entry(event_name(&event.kind)).or_default() += 1;
                    self.trace.event(self.now, id, &event.kind);
                    has_failed |= matches!(event.kind, EventKind::StorageFailed { .. });
                    if let Some(told) = self.told.as_mut().filter(|_| event.kind.is_fact()) {
                        told.push(event.clone());
                    }
                    outcome.events.push(event);
                }
                Effect::ShutdownComplete => {
                    outcome.last_metadata = self.metadata_of(id);
                    self.power_down(id, |node, _| {
                        node.disk.close();
                        Wreck::default()
                    });
                    self.reset_clients(id);
                }
            }
        }
        if has_failed {
            outcome.last_metadata = outcome.last_metadata.or_else(|| self.metadata_of(id));
            // Its only log directory is offline: the process ends, as Kafka's does.
            self.kill(id);
        }
        self.plan_wake(id);
        outcome
    }

    fn metadata_of(&self, id: BrokerId) -> Option<Arc<MetadataImage>> {
        self.nodes[&id].broker.as_ref().map(|broker| Arc::clone(broker.image()))
    }

    fn plan_wake(&mut self, id: BrokerId) {
        let node = self.nodes.get_mut(&id).expect("a broker");
        let Some(wake) = node.broker.as_ref().and_then(Broker::next_wake) else { return };
        let at = node.clock.moment(wake.at).max(self.now);
        if node.planned_wake.is_none_or(|planned| at < planned) {
            node.planned_wake = Some(at);
            let life = node.life;
            self.plan(at, Happening::Wake { broker: id, life });
        }
    }

    fn send(&mut self, from: BrokerId, to: BrokerId, message: PeerMessage) {
        let key = self.peer_sent(from, to, &message);
        if !self.overtaken.is_empty() {
            self.note_overtaking((from, to), &message);
        }
        match self.links.send((from, to), message, self.now, &mut self.rng) {
            Fate::Now(message) => self.transmit(from, to, self.now, message),
            Fate::At(at, message) => self.transmit(from, to, at, message),
            Fate::Overtaken(at, message) => {
                self.note_overtaken((from, to), at, &message);
                self.transmit(from, to, at, message);
            }
            Fate::Held => self.on_wire(|ring, _| ring.held(key)),
            Fate::Lost => self.on_wire(|ring, now| ring.dropped(key, now, "lost on the link")),
        }
    }

    /// Sends a message, which arrives at `not_before` at the earliest.
    pub(super) fn transmit(&mut self, from: BrokerId, to: BrokerId, not_before: Instant, message: PeerMessage) {
        let Some(target) = self.nodes.get(&to) else { return };
        let (power, life) = (target.power, target.life);
        let key = messages::peer_key(from, to, &message);
        let Some(arrival) = self.network.send(from, to, self.now, &mut self.rng) else {
            return self.on_wire(|ring, now| ring.dropped(key, now, "link is cut"));
        };
        let arrival = arrival.max(not_before);
        self.on_wire(|ring, _| ring.arrives(key, arrival));
        if power == Power::Off {
            // The broker is down: the connection is refused.
            let life = self.nodes[&from].life;
            self.on_wire(|ring, now| ring.dropped(key, now, "no listener"));
            return self.plan(arrival, Happening::LinkDown { at: from, life, peer: to });
        }
        self.plan(arrival, Happening::Deliver { from, to, life, message: Box::new(message) });
    }

    /// Starts a broker's process.
    pub fn start(&mut self, id: BrokerId) -> StepOutcome {
        let now = self.now;
        let incarnation = self.rng.uuid();
        let node = self.nodes.get_mut(&id).expect("a broker");
        if node.power != Power::Off {
            return StepOutcome::default();
        }
        node.life += 1;
        node.power = Power::On;
        node.short_lives = if now.since(node.started_at) < SHORT_LIFE { node.short_lives + 1 } else { 0 };
        node.started_at = now;
        if node.short_lives == LIVES_IN_A_LOOP {
            *self.counts.entry("crash loops").or_default() += 1;
        }
        node.seqs = Sequences { persist: 0, event: node.seqs.event };
        node.planned_wake = None;
        node.config.incarnation = incarnation;
        if node.disk.recover() {
            *self.counts.entry("torn tails").or_default() += 1;
        }
        let life = node.life;
        let mut out = Vec::new();
        let wall = node.wall(now);
        let cx =
            Ctx::new(id, node.clock.local(now), wall, None, &mut node.rng, &mut node.disk, &mut node.seqs, &mut out);
        match Broker::recover(node.config.clone(), cx) {
            Ok(broker) => node.broker = Some(broker),
            Err(error) => {
                node.power = Power::Off;
                self.trace.line(now, format_args!("{id} cannot start: {error}"));
                return StepOutcome::default();
            }
        }
        node.disk.opened();
        self.trace.line(now, format_args!("{id} starts"));
        self.plan(now.plus_millis(FLUSH_INTERVAL_MS), Happening::Flush { broker: id, life });
        self.carry_out(id, life, out)
    }

    /// Adds a broker with an empty disk and without a process; it is no voter.
    pub fn add_broker(&mut self) -> BrokerId {
        let last = self.nodes.keys().next_back().copied().expect("a cluster has brokers");
        let id = BrokerId(last.0 + 1);
        let pattern = &self.nodes[&last].config;
        let (voters, cluster) = (pattern.initial_voters.clone(), pattern.cluster.clone());
        let mut rng = self.rng.fork("new broker");
        let rack = Racks::for_another(self.nodes.values().map(|node| node.config.rack.as_ref()));
        let config = BrokerConfig { rack, ..config_of(id, DirectoryId(rng.uuid()), rng.uuid(), voters, cluster) };
        self.nodes.insert(id, Node::new(config, rng));
        id
    }

    /// Removes a broker from the cluster, with its process and its disk.
    pub fn remove_broker(&mut self, id: BrokerId) {
        self.kill(id);
        self.nodes.remove(&id);
        self.queue.retain(|_, what| !what.is_about(id));
        self.links.reset(id);
    }

    /// The disk refused a write: the broker reports it and ends (KIP-112: its only log directory is offline).
    fn storage_failed(&mut self, id: BrokerId, reason: String) -> StepOutcome {
        let now = self.now;
        let node = self.nodes.get_mut(&id).expect("a broker");
        if node.power != Power::On {
            return StepOutcome::default();
        }
        node.seqs.event += 1;
        let event = EventId { broker: id, seq: node.seqs.event };
        let kind = EventKind::StorageFailed { reason };
        let life = node.life;
        self.carry_out(id, life, vec![Effect::Emit(Event { id: event, cause: None, at: now, kind })])
    }

    /// A broker's clock runs faster from now on, by so many parts in a million.
    pub fn set_drift(&mut self, id: BrokerId, per_million: i64) {
        let now = self.now;
        let node = self.nodes.get_mut(&id).expect("a broker");
        node.clock.set_drift(now, per_million);
        *self.counts.entry("drifting clocks").or_default() += 1;
        // It may be woken too early, which does no harm, but not too late.
        self.plan_wake(id);
    }

    fn note_wreck(&mut self, wreck: Wreck) {
        if wreck.lost > 0 {
            *self.counts.entry("unsynced suffixes lost").or_default() += 1;
        }
    }

    /// Lets the election timers of all running voters but the leader end at a moment.
    pub fn align_elections(&mut self, at: Instant) {
        let ids: Vec<BrokerId> = self.nodes.keys().copied().collect();
        for id in ids {
            let node = self.nodes.get_mut(&id).expect("a broker");
            let at = node.clock.local(at);
            if let Some(broker) = node.broker.as_mut() {
                broker.set_election_timer(at);
                self.plan_wake(id);
            }
        }
    }

    /// kill −9: the process ends, its peers' connections are reset, what was persisted stays.
    pub fn kill(&mut self, id: BrokerId) {
        self.power_down(id, |node, rng| node.disk.kill(rng));
        self.reset_connections(id);
        self.reset_clients(id);
    }

    /// The machine loses power: no connection is reset, and unsynced writes can be lost.
    pub fn power_loss(&mut self, id: BrokerId) {
        self.power_down(id, |node, rng| {
            node.power_losses += 1;
            node.has_lost_records |= node.disk.has_unsynced_data();
            node.disk.power_loss(rng)
        });
    }

    /// Replaces the disk: logs and directory id are new.
    pub fn wipe(&mut self, id: BrokerId) {
        self.kill(id);
        let directory = DirectoryId(self.rng.uuid());
        let node = self.nodes.get_mut(&id).expect("a broker");
        node.disk.wipe();
        node.config.directory = directory;
        node.power_losses += 1;
        node.has_lost_records = true;
    }

    /// Suspends the process.
    pub fn suspend(&mut self, id: BrokerId) {
        let node = self.nodes.get_mut(&id).expect("a broker");
        if node.power == Power::On {
            node.power = Power::Suspended;
        }
    }

    /// Resumes the process, which gets the events that waited.
    pub fn resume(&mut self, id: BrokerId) {
        let node = self.nodes.get_mut(&id).expect("a broker");
        if node.power != Power::Suspended {
            return;
        }
        node.power = Power::On;
        node.planned_wake = None;
        for (_, what) in std::mem::take(&mut node.missed) {
            self.plan(self.now, what);
        }
        self.plan_wake(id);
    }

    /// A controlled shutdown: the broker first hands over its leadership.
    pub fn stop(&mut self, id: BrokerId) -> StepOutcome {
        let life = self.nodes[&id].life;
        self.input(id, life, Input::ControlledShutdown, "controlled shutdown")
    }

    fn power_down(&mut self, id: BrokerId, disk: impl FnOnce(&mut Node, &mut Prng) -> Wreck) {
        let node = self.nodes.get_mut(&id).expect("a broker");
        if node.power == Power::Off {
            return;
        }
        node.power = Power::Off;
        node.last_image = node.broker.take().map(|broker| Arc::clone(broker.image()));
        node.missed.clear();
        node.planned_wake = None;
        let wreck = disk(node, &mut self.rng);
        self.note_wreck(wreck);
        self.drop_requests(id);
    }

    fn reset_connections(&mut self, id: BrokerId) {
        let peers: Vec<(BrokerId, u32)> =
            self.nodes.iter().filter(|(peer, _)| **peer != id).map(|(peer, node)| (*peer, node.life)).collect();
        for (peer, life) in peers {
            if let Some(at) = self.network.send(id, peer, self.now, &mut self.rng) {
                self.plan(at, Happening::LinkDown { at: peer, life, peer: id });
            }
        }
    }
}

impl Happening {
    /// The broker whose process has to run for this.
    fn broker(&self) -> Option<BrokerId> {
        match self {
            Happening::Wake { broker, .. }
            | Happening::Deliver { to: broker, .. }
            | Happening::LinkDown { at: broker, .. }
            | Happening::Disconnected { broker, .. } => Some(*broker),
            Happening::Request(sent) => Some(sent.broker()),
            // A suspended process's disk continues; its answer waits with the rest.
            Happening::Persisted { broker, .. } | Happening::HasRoom { broker, .. } => Some(*broker),
            _ => None,
        }
    }

    /// Whether it is obsolete without a broker.
    fn is_about(&self, id: BrokerId) -> bool {
        match self {
            Happening::Wake { broker, .. }
            | Happening::Persisted { broker, .. }
            | Happening::Flush { broker, .. }
            | Happening::HasRoom { broker, .. }
            | Happening::Disconnected { broker, .. } => *broker == id,
            Happening::Deliver { from: one, to: other, .. } | Happening::LinkDown { at: one, peer: other, .. } => {
                *one == id || *other == id
            }
            // A connection to a removed broker is refused.
            Happening::Request(_)
            | Happening::Response { .. }
            | Happening::ClientWake { .. }
            | Happening::ClientTurn { .. }
            | Happening::ClientPause { .. }
            | Happening::ClientResume { .. }
            | Happening::Fault(_) => false,
        }
    }

    /// The client whose process has to run for this.
    fn client(&self) -> Option<ClientId> {
        match self {
            Happening::Response { client, .. }
            | Happening::ClientWake { client }
            | Happening::ClientTurn { client } => Some(*client),
            _ => None,
        }
    }
}

/// Wall time at a moment of the virtual clock.
pub fn wall(now: Instant) -> WallTime {
    WallTime(WALL_START_MS + i64::try_from(now.as_millis()).expect("a run shorter than a million years"))
}
