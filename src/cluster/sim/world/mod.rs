//! The simulated cluster: brokers, links, disks and clients with one virtual clock. There are no
//! ticks: time jumps to the next event, and events of the same time occur in the order in which
//! they were planned. `Clone` creates a checkpoint.

mod ack_audit;
pub mod chunked_list;
mod clients;
pub(crate) mod clock;
pub(crate) mod connectivity;
pub(crate) mod disk;
mod event_targets;
mod expiry;
mod fault_effects;
mod log_checks;
mod membership;
mod memory_limit;
mod names;
pub(crate) mod network;
mod node;
mod predicate_watch;
mod quotas;
mod reordering;
#[cfg(test)]
mod tests;
pub(crate) mod trace;
mod traffic;
mod wire_capture;

use crate::clients::{SimClient, SimClientId};
use crate::world::disk::DiskCrashOutcome;
use crate::world::network::SimNetwork;
use crate::world::trace::SimTrace;
pub use clock::wall_time;
use kafkarium_base::config::{ClusterConfig, Timing};
use kafkarium_base::mutant::Mutant;
use kafkarium_base::prng::Prng;
use kafkarium_base::time::Instant;
use kafkarium_cluster::ack_audit::{AckAudit, AuditedProducer};
use kafkarium_engine::broker::Broker;
use kafkarium_engine::committed_events::CommittedEventFilter;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::io::{
    Ctx, Effect, Input, LogReader, RequestKey, RequestToken, WriteAndEventSequences,
};
use kafkarium_engine::observe::{BrokerEvent, EventKind};
use kafkarium_faults::{
    BrokerExit, DiskFault, Fault, FaultEdit, FaultSet, Link, LinkDeliveryDecision, LinkFaultTable,
};
use kafkarium_observer::client_counters::RecordDeletion;
use kafkarium_observer::observation::OutageTimes;
use kafkarium_protocol::codec::{RequestHeader, Response};
use kafkarium_protocol::ids::{BrokerId, ConnectionId, DirectoryId, PartitionId};
use kafkarium_protocol::peer::{CausalEventId, PeerMessage};
use kafkarium_view::ledger::LedgerReport;
use kafkarium_workload::ledger::Ledger;
pub use membership::NodeCounts;
use names::{event_counter_name, message_name};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

pub use node::{SimBroker, SimProcessState};
pub use predicate_watch::PredicateWatch;

/// A restart within this time after the last start counts towards a crash loop.
const SHORT_UPTIME: Duration = Duration::from_millis(1_000);
/// So many such starts in a row are a crash loop.
const CRASH_LOOP_STARTS: u32 = 3;

/// How often a store syncs what it has, in milliseconds.
const FLUSH_INTERVAL_MS: u64 = 1_000;
/// The most events in a virtual millisecond: a guard against brokers that keep each other or
/// themselves busy forever.
const STEPS_PER_MS_MAX: u32 = 20_000;
/// Events are numbered from here on; faults have smaller numbers.
const FIRST_EVENT_NUMBER: u64 = 1 << 32;

/// A planned event.
#[derive(Debug, Clone)]
pub enum ScheduledSimEvent {
    /// A broker's timer.
    Wake { broker: BrokerId, incarnation: u32 },
    /// A message arrives.
    Deliver { from: BrokerId, to: BrokerId, incarnation: u32, message: Box<PeerMessage> },
    /// A connection is reset.
    LinkDown { at: BrokerId, incarnation: u32, peer: BrokerId },
    /// A disk has written.
    Persisted { broker: BrokerId, incarnation: u32, seq: u64, sync: bool },
    /// A store syncs what it has.
    Flush { broker: BrokerId, incarnation: u32 },
    /// A store that lagged accepts writes again.
    HasCapacity { broker: BrokerId, incarnation: u32 },
    /// A client's request arrives.
    Request(Box<clients::InFlightSimRequest>),
    /// A broker's response arrives, or the end of a connection.
    Response {
        client: SimClientId,
        connection: ConnectionId,
        attempt: u64,
        response: Option<Box<Response>>,
    },
    /// A client has closed its connection.
    Disconnected { broker: BrokerId, incarnation: u32, connection: ConnectionId },
    /// A client's timer.
    ClientWake { client: SimClientId },
    /// A poll of a client, independent of its timer.
    ClientPoll { client: SimClientId },
    /// A paused client resumes.
    ClientResume { client: SimClientId },
    /// A client's process is paused.
    ClientPause { client: SimClientId },
    /// A planned fault.
    Fault(Arc<dyn SimFaultInjector>),
}

/// A fault in a simulated cluster, or its end. `faults` defines the kinds, and when each is
/// allowed.
pub trait SimFaultInjector: fmt::Debug + Send + Sync {
    /// Injects it, if it is allowed now. Returns the events of the broker concerned.
    fn inject(&self, world: &mut World) -> SimStepOutcome;
}

/// A request that a broker has not answered yet.
#[derive(Debug, Clone)]
struct SimUnansweredRequest {
    client: SimClientId,
    connection: ConnectionId,
    attempt: u64,
    broker: BrokerId,
    header: RequestHeader,
    /// What a response to a Produce guarantees.
    producer: AuditedProducer,
}

/// What a step led to, for the checkers.
#[derive(Debug, Clone, Default)]
pub struct SimStepOutcome {
    /// The broker that took a step.
    pub stepped: Option<BrokerId>,
    pub events: Vec<BrokerEvent>,
    /// The client that was polled.
    pub client: Option<SimClientId>,
    /// The metadata that the broker had applied, if its process ended in the step: others may act
    /// on it already.
    pub last_metadata: Option<Arc<MetadataImage>>,
}

impl SimStepOutcome {
    fn for_client(client: SimClientId) -> SimStepOutcome {
        SimStepOutcome { client: Some(client), ..SimStepOutcome::default() }
    }
}

/// A simulated cluster: brokers, links, disks and clients, with one virtual clock and one event
/// queue.
#[derive(Debug, Clone)]
pub struct World {
    seed: u64,
    /// The virtual time.
    pub now: Instant,
    /// The brokers and the dedicated controllers.
    pub nodes: BTreeMap<BrokerId, SimBroker>,
    /// The links between them.
    pub network: SimNetwork,
    /// The active faults. [`World::apply_faults`] gives a change its effect.
    pub faults: FaultSet,
    /// The messages on links with faults.
    pub links: LinkFaultTable,
    /// Whether clients check the brokers' certificates.
    pub uses_tls: bool,
    /// Whether every client's message also goes through the codec: it changes nothing unless the
    /// codec is wrong.
    pub uses_codec: bool,
    /// One in so many EndTxn requests is late by seconds, and its connection with it; 0 for none.
    pub late_ends_one_in: u64,
    pub clients: BTreeMap<SimClientId, SimClient>,
    /// Events for paused clients.
    deferred: BTreeMap<SimClientId, Vec<ScheduledSimEvent>>,
    /// Acknowledged records, and what the clients read.
    pub ledger: Ledger,
    /// The same for clients that commands started: commands can make them lose records, so no rule
    /// checks them.
    pub command_ledger: Ledger,
    ack_audit: Option<ack_audit::SimAckAudit>,
    /// Whether faults may exceed Kafka's contract, so that records can be lost.
    pub may_lose_records: bool,
    /// How many loads were stopped because the cluster had reached its limit of data.
    pub loads_stopped_when_full: u32,
    /// One line per event.
    pub trace: SimTrace,
    queue: BTreeMap<(Instant, u64), ScheduledSimEvent>,
    last_event_number: u64,
    /// Faults come before other events at the same time, so it does not matter when they were
    /// planned.
    last_fault_number: u64,
    steps_this_ms: u32,
    rng: Prng,
    last_token: u64,
    /// When records of a client arrived last.
    last_write_at: Instant,
    /// How many connections clients have opened.
    connections: u64,
    pending_requests: BTreeMap<RequestToken, SimUnansweredRequest>,
    /// What waits until a link between a broker and its clients is no longer stopped, and since
    /// when.
    stalled_messages: Vec<(Instant, Link, ScheduledSimEvent)>,
    /// Responses to [`World::send_admin_request`], and when each arrived.
    admin_responses: BTreeMap<u64, (Instant, Option<Response>)>,
    /// Messages between brokers that are being overtaken.
    overtaken: Vec<reordering::ReorderedMessage>,
    /// The clients that have failed just now, and when.
    recent_failures: Vec<(Instant, SimClientId)>,
    /// When the last retry storm was noticed.
    storm_at: Option<Instant>,
    last_admin_request: u64,
    /// Events that the observer has not processed yet; `None` without an observer.
    pub observed_events: Option<Vec<BrokerEvent>>,
    /// The same for the records that clients have deleted.
    pub observed_deletions: Option<Vec<RecordDeletion>>,
    /// The outages that the observer has measured, for conditions; `None` without an observer.
    pub observed_outages: Option<OutageTimes>,
    /// The last high watermark of each partition and leader epoch since the observer's last
    /// snapshots. Empty without an observer.
    pub(crate) observed_commits: BTreeMap<(PartitionId, i32), i64>,
    committed_events: CommittedEventFilter,
    /// The newest messages; `None` without an observer.
    pub wire: Option<kafkarium_observer::messages::MessageCaptureRing>,
    /// What clients write and read.
    traffic: traffic::SimClientTrafficCounter,
    /// Connections whose clients have used up a quota.
    quotas: quotas::SimQuotaState,
    /// Events counted by name, to prove that rare ones occur.
    pub counts: BTreeMap<&'static str, u64>,
}

impl World {
    /// The metadata of the broker that has applied most of it; while none runs, what was known
    /// before.
    pub fn newest_image(&self) -> Option<&Arc<MetadataImage>> {
        let running = self
            .nodes
            .values()
            .filter_map(|node| node.broker.as_ref())
            .map(|broker| broker.metadata_image());
        let known = || self.nodes.values().filter_map(|node| node.last_image.as_ref());
        let newest = running.max_by_key(|image| image.end_offset);
        newest.or_else(|| known().max_by_key(|image| image.end_offset))
    }

    /// A cluster of so many brokers with empty disks, none of them started.
    pub fn new(seed: u64, counts: impl Into<NodeCounts>, timing: Timing) -> World {
        let mut rng = Prng::new(seed);
        let nodes = counts.into().build_nodes(timing, &mut rng);
        World {
            seed,
            now: Instant::from_millis(1),
            nodes,
            network: SimNetwork::default(),
            links: LinkFaultTable::default(),
            faults: FaultSet::default(),
            uses_tls: false,
            uses_codec: false,
            late_ends_one_in: 0,
            clients: BTreeMap::new(),
            deferred: BTreeMap::new(),
            ledger: Ledger::default(),
            command_ledger: Ledger::default(),
            ack_audit: None,
            may_lose_records: false,
            loads_stopped_when_full: 0,
            trace: SimTrace::default(),
            queue: BTreeMap::new(),
            last_event_number: FIRST_EVENT_NUMBER,
            last_fault_number: 0,
            steps_this_ms: 0,
            rng: rng.fork("world"),
            last_token: 0,
            last_write_at: Instant::ZERO,
            connections: 0,
            pending_requests: BTreeMap::new(),
            stalled_messages: Vec::new(),
            admin_responses: BTreeMap::new(),
            overtaken: Vec::new(),
            recent_failures: Vec::new(),
            storm_at: None,
            last_admin_request: 0,
            observed_events: None,
            observed_deletions: None,
            observed_outages: None,
            observed_commits: BTreeMap::new(),
            committed_events: CommittedEventFilter::default(),
            wire: None,
            traffic: traffic::SimClientTrafficCounter::default(),
            quotas: quotas::SimQuotaState::default(),
            counts: BTreeMap::new(),
        }
    }

    /// Plants a bug in every broker, or removes it, from its next start on.
    pub(crate) fn plant_mutant(&mut self, mutant: Option<Mutant>) {
        for node in self.nodes.values_mut() {
            node.config.cluster = node.config.cluster.clone().with_mutant(mutant);
            node.disk.mutant = mutant;
        }
    }

    /// Changes the configuration of all brokers, before any of them has started.
    pub(crate) fn configure_brokers(&mut self, change: impl Fn(&mut ClusterConfig)) {
        self.nodes.values_mut().for_each(|node| change(&mut node.config.cluster));
    }

    /// Gives each broker several log directories, before any of them has started.
    pub(crate) fn set_log_dir_count(&mut self, log_dirs: u8) {
        self.configure_brokers(|cluster| cluster.log_dirs = log_dirs);
        self.nodes.values_mut().for_each(|node| node.disk.set_dir_count(log_dirs));
    }

    /// The loads and consumers that commands have started, and that still run.
    pub(crate) fn own_clients(&self) -> Vec<kafkarium_view::OwnClient> {
        self.clients.values().filter_map(|client| client.as_workload()?.to_own_client()).collect()
    }

    /// What the loads have measured, also those that have ended.
    pub(crate) fn load_accounts(&self) -> kafkarium_view::accounts::LoadAccounts {
        self.command_ledger.load_accounts()
    }

    /// See [`Ledger::forget_compacted_records`]. The clients of a seed track no compacted topic.
    fn forget_compacted_records(&mut self) {
        if !self.command_ledger.has_losses_in_gaps() {
            return;
        }
        let Some(image) = self.newest_image().cloned() else { return };
        let Some(node) = self.nodes.values().next() else { return };

        let gaps = self.ack_audit().map(AckAudit::known_gaps).unwrap_or_default();
        let may_be_compacted = gaps.compaction_test(&image, &node.config.cluster);
        self.command_ledger.forget_compacted_records(may_be_compacted);
    }

    /// What became of the records of all clients; `None` if no client ever wrote.
    pub fn ledger_report(&self) -> Option<LedgerReport> {
        match (self.ledger.is_empty(), self.command_ledger.is_empty()) {
            (true, true) => None,
            (false, true) => Some(self.ledger.report()),
            (true, false) => Some(self.command_ledger.report()),
            (false, false) => Some(self.ledger.report().merge(self.command_ledger.report())),
        }
    }

    /// The source of all random choices.
    pub fn seed(&self) -> u64 {
        self.seed
    }

    /// Drops the planned faults and their ends, so that the present faults last.
    pub(crate) fn cancel_planned_faults(&mut self) {
        self.queue.retain(|_, event| !matches!(event, ScheduledSimEvent::Fault(_)));
    }

    /// The simulation's own random generator, for plans.
    pub fn rng(&mut self) -> &mut Prng {
        &mut self.rng
    }

    pub fn schedule(&mut self, at: Instant, event: ScheduledSimEvent) {
        let counter = if matches!(event, ScheduledSimEvent::Fault(_)) {
            &mut self.last_fault_number
        } else {
            &mut self.last_event_number
        };
        *counter += 1;
        self.queue.insert((at.max(self.now), *counter), event);
    }

    /// The messages between nodes that have not arrived yet, each after its time of arrival and its
    /// sender.
    pub(crate) fn messages_in_flight(
        &self,
    ) -> impl Iterator<Item = (Instant, BrokerId, &PeerMessage)> {
        self.queue.iter().filter_map(|((at, _), event)| match event {
            ScheduledSimEvent::Deliver { from, message, .. } => Some((*at, *from, &**message)),
            _ => None,
        })
    }

    /// When the next event happens.
    pub(crate) fn next_event_at(&self) -> Option<Instant> {
        self.queue.first_key_value().map(|((at, _), _)| *at)
    }

    /// Advances time to a moment before which no event is planned.
    pub fn advance_to(&mut self, until: Instant) {
        assert!(
            self.next_event_at().is_none_or(|at| at >= until),
            "nothing that happens is left out"
        );
        self.now = self.now.max(until);
    }

    /// Processes the next event; `None` if there is none.
    pub fn step(&mut self) -> Option<SimStepOutcome> {
        let ((at, _), event) = self.queue.pop_first()?;
        assert!(at >= self.now, "time does not go back");
        let is_same = at.as_millis() == self.now.as_millis();
        self.steps_this_ms = if is_same { self.steps_this_ms + 1 } else { 0 };
        assert!(self.steps_this_ms < STEPS_PER_MS_MAX, "time hardly moves at {at}: {event:?}");
        self.now = at;
        Some(self.process_event(event))
    }

    /// Passes an event to its broker or client. It is deferred while that process is suspended.
    fn process_event(&mut self, event: ScheduledSimEvent) -> SimStepOutcome {
        if let Some(broker) = event.target_broker()
            && self.nodes.get(&broker).is_some_and(|node| node.power == SimProcessState::Suspended)
        {
            let now = self.now;
            self.nodes.get_mut(&broker).expect("a broker").deferred.push((now, event));
            return SimStepOutcome::default();
        }
        if !self.admit_or_defer_client_event(&event) {
            return SimStepOutcome::default();
        }

        match event {
            ScheduledSimEvent::Wake { broker, incarnation } => {
                self.wake_broker(broker, incarnation)
            }
            ScheduledSimEvent::Deliver { from, to, incarnation, message } => {
                let label = message_name(&message);
                self.record_peer_message_arrived(
                    wire_capture::peer_message_key(from, to, &message),
                    to,
                    incarnation,
                );
                self.step_broker(to, incarnation, Input::Peer { from, message: *message }, label)
            }
            ScheduledSimEvent::LinkDown { at, incarnation, peer } => {
                self.step_broker(at, incarnation, Input::LinkDown { peer }, "link down")
            }
            ScheduledSimEvent::Persisted { broker, incarnation, seq, sync } => {
                self.complete_write(broker, incarnation, seq, sync)
            }
            ScheduledSimEvent::Flush { broker, incarnation } => {
                let node = self.nodes.get_mut(&broker).expect("a broker");
                if node.incarnation == incarnation {
                    node.disk.sync_persisted();
                    let at = self.now.plus_millis(FLUSH_INTERVAL_MS);
                    self.schedule(at, ScheduledSimEvent::Flush { broker, incarnation });
                }
                SimStepOutcome::default()
            }
            ScheduledSimEvent::HasCapacity { broker, incarnation } => {
                *self.counts.entry("slow stores caught up").or_default() += 1;
                self.step_broker(broker, incarnation, Input::StoreHasCapacity, "has room again")
            }
            ScheduledSimEvent::Request(sent) => self.deliver_request(*sent),
            ScheduledSimEvent::Disconnected { broker, incarnation, connection } => {
                self.on_client_disconnected(broker, incarnation, connection)
            }
            ScheduledSimEvent::Response { client, connection, attempt, response } => {
                self.deliver_response(client, connection, attempt, response);
                SimStepOutcome::for_client(client)
            }
            ScheduledSimEvent::ClientWake { client } => {
                self.on_client_timer(client);
                SimStepOutcome::for_client(client)
            }
            ScheduledSimEvent::ClientPoll { client } => {
                self.poll_client_by_id(client);
                SimStepOutcome::for_client(client)
            }
            ScheduledSimEvent::ClientPause { client } => {
                *self.counts.entry("pauses of clients").or_default() += 1;
                self.pause_client(client);
                SimStepOutcome::default()
            }
            ScheduledSimEvent::ClientResume { client } => {
                self.resume_client(client);
                SimStepOutcome::for_client(client)
            }
            ScheduledSimEvent::Fault(fault) => fault.inject(self),
        }
    }

    /// The disk has finished the writes of a step. The broker learns of that, or ends if the disk
    /// has refused them.
    fn complete_write(
        &mut self,
        broker: BrokerId,
        incarnation: u32,
        seq: u64,
        sync: bool,
    ) -> SimStepOutcome {
        let node = self.nodes.get_mut(&broker).expect("a broker");
        if node.incarnation != incarnation || node.broker.is_none() {
            // The crash has already decided whether this write survives, and steps are counted from
            // 1 again.
            return SimStepOutcome::default();
        }

        let had_capacity = node.disk.has_write_capacity();
        if let Err(fault) = node.disk.complete_step_writes(seq, sync) {
            return self.on_storage_failed(broker, fault.to_string());
        }

        if !had_capacity && node.disk.has_write_capacity() {
            self.schedule(self.now, ScheduledSimEvent::HasCapacity { broker, incarnation });
        }
        self.step_broker(broker, incarnation, Input::Persisted { seq }, "persisted")
    }

    /// A broker's timer.
    fn wake_broker(&mut self, broker: BrokerId, incarnation: u32) -> SimStepOutcome {
        let node = self.nodes.get_mut(&broker).expect("a broker");
        if node.incarnation != incarnation || node.planned_wake != Some(self.now) {
            // An earlier wake took its place.
            return SimStepOutcome::default();
        }
        node.planned_wake = None;
        let reason =
            node.broker.as_ref().and_then(Broker::next_wake).map_or("wake", |wake| wake.reason);
        self.step_broker(broker, incarnation, Input::Wake, reason)
    }

    /// Gives a broker an input, unless it has restarted since.
    fn step_broker(
        &mut self,
        id: BrokerId,
        incarnation: u32,
        input: Input,
        label: &str,
    ) -> SimStepOutcome {
        let now = self.now;
        let node = self.nodes.get_mut(&id).expect("a broker");
        if node.incarnation != incarnation || node.power != SimProcessState::On {
            return SimStepOutcome::default();
        }

        let wall = node.wall_time(now);
        let Some(broker) = node.broker.as_mut() else { return SimStepOutcome::default() };
        let mut out = Vec::new();
        let cx = Ctx::new(
            id,
            node.clock.local_time(now),
            wall,
            None,
            &mut node.rng,
            &mut node.disk,
            &mut node.seqs,
            &mut out,
        );
        broker.step(cx, input);

        self.trace.add_line(now, format_args!("{id} {label}"));
        self.execute_effects(id, incarnation, out)
    }

    /// Executes the effects of a broker's step in order, and plans its next wake. Returns its
    /// events for the rules.
    fn execute_effects(
        &mut self,
        id: BrokerId,
        incarnation: u32,
        effects: Vec<Effect>,
    ) -> SimStepOutcome {
        let mut outcome = SimStepOutcome { stepped: Some(id), ..SimStepOutcome::default() };
        let mut has_failed = false;
        for effect in effects {
            match effect {
                Effect::Persist { seq, sync } => self.schedule_write(id, incarnation, seq, sync),
                Effect::Send { to, message } => self.send_peer_message(id, to, message),
                Effect::Respond { token, response } => self.send_response(token, response),
                Effect::NoResponse { token } => {
                    if let Some(pending) = self.pending_requests.remove(&token) {
                        self.count_response(
                            id,
                            RequestKey { connection: pending.connection, token },
                            None,
                            &[],
                        );
                    }
                }
                Effect::CloseConnection(connection) => self.close_connection(connection),
                Effect::Mute { connection, milliseconds } => {
                    self.mute_connection(connection, milliseconds)
                }
                Effect::Emit(event) => {
                    self.record_event(id, &event);
                    has_failed |= matches!(event.kind, EventKind::StorageFailed { .. });
                    outcome.events.push(event);
                }
                Effect::ShutdownComplete => {
                    outcome.last_metadata = self.broker_metadata_image(id);
                    self.crash_broker(id, BrokerExit::Stopped, |node, _| {
                        node.disk.close();
                        DiskCrashOutcome::default()
                    });
                    self.reset_client_connections(id);
                }
            }
        }

        if has_failed {
            outcome.last_metadata =
                outcome.last_metadata.or_else(|| self.broker_metadata_image(id));
            // Its only log directory is offline: the process ends, as Kafka's does.
            self.end_process(id, BrokerExit::Crashed);
        }

        self.run_ack_audit_if_due();
        self.schedule_wake(id);
        outcome
    }

    /// Plans when the disk finishes the writes of a step: after a random delay, and never before
    /// those of an earlier step.
    fn schedule_write(&mut self, id: BrokerId, incarnation: u32, seq: u64, sync: bool) {
        let delay_us =
            if sync { self.rng.next_between(300, 3_000) } else { self.rng.next_between(10, 200) };
        let node = self.nodes.get_mut(&id).expect("a broker");
        node.disk.end_step(seq);

        let done = Instant(self.now.0 + delay_us * 1_000) + node.write_delay;
        let at = done.max(Instant(node.disk_busy_until.0 + 1));
        node.disk_busy_until = at;
        self.schedule(at, ScheduledSimEvent::Persisted { broker: id, incarnation, seq, sync });
    }

    /// Passes a broker's event to the counts, the trace, the audit and the observer.
    fn record_event(&mut self, id: BrokerId, event: &BrokerEvent) {
        *self.counts.entry(event_counter_name(&event.kind)).or_default() += 1;
        self.trace.add_event(self.now, id, &event.kind);
        self.audit_event(id, &event.kind);
        self.track_subscriptions(id, &event.kind);

        if let Some(observed) = &mut self.observed_events {
            if let EventKind::HighWatermark { partition, leader_epoch, offset } = event.kind {
                self.observed_commits.insert((partition, leader_epoch), offset);
            }

            // The clock of a broker can drift, so the event gets the simulator's time.
            let event = BrokerEvent { at: self.now, ..event.clone() };
            self.committed_events.accept(event, |event| observed.push(event));
        }
    }

    fn broker_metadata_image(&self, id: BrokerId) -> Option<Arc<MetadataImage>> {
        self.nodes[&id].broker.as_ref().map(|broker| Arc::clone(broker.metadata_image()))
    }

    fn schedule_wake(&mut self, id: BrokerId) {
        let node = self.nodes.get_mut(&id).expect("a broker");
        let Some(wake) = node.broker.as_ref().and_then(Broker::next_wake) else { return };
        let at = node.clock.to_sim_time(wake.at).max(self.now);
        if node.planned_wake.is_none_or(|planned| at < planned) {
            node.planned_wake = Some(at);
            let incarnation = node.incarnation;
            self.schedule(at, ScheduledSimEvent::Wake { broker: id, incarnation });
        }
    }

    /// Sends a message between brokers through the injected faults of its link, which can delay,
    /// hold or lose it.
    fn send_peer_message(&mut self, from: BrokerId, to: BrokerId, message: PeerMessage) {
        let key = self.record_peer_message_sent(from, to, &message);
        if !self.overtaken.is_empty() {
            self.record_overtaking_message((from, to), &message);
        }
        if self.faults.take_peer_drop(from, &message) {
            self.with_capture_ring(|ring, now| ring.record_dropped(key, now, "lost on the link"));
            return;
        }

        match self.links.decide_delivery((from, to), message, self.now, &mut self.rng) {
            LinkDeliveryDecision::Now(message) => {
                self.schedule_delivery(from, to, self.now, message)
            }
            LinkDeliveryDecision::At(at, message) => self.schedule_delivery(from, to, at, message),
            LinkDeliveryDecision::Overtaken(at, message) => {
                self.record_overtaken_message((from, to), at, &message);
                self.schedule_delivery(from, to, at, message);
            }
            LinkDeliveryDecision::Held => self.with_capture_ring(|ring, _| ring.record_held(key)),
            LinkDeliveryDecision::Lost => self
                .with_capture_ring(|ring, now| ring.record_dropped(key, now, "lost on the link")),
        }
    }

    /// Sends a message, which arrives at `not_before` at the earliest.
    pub(super) fn schedule_delivery(
        &mut self,
        from: BrokerId,
        to: BrokerId,
        not_before: Instant,
        message: PeerMessage,
    ) {
        let Some(target) = self.nodes.get(&to) else { return };
        let power = target.power;
        let incarnation = target.incarnation;
        let key = wire_capture::peer_message_key(from, to, &message);
        let Some(arrival) = self.network.reserve_arrival(from, to, self.now, &mut self.rng) else {
            self.with_capture_ring(|ring, now| ring.record_dropped(key, now, "link is cut"));
            return;
        };

        let arrival = arrival.max(not_before);
        self.with_capture_ring(|ring, _| ring.set_arrival_time(key, arrival));

        if power == SimProcessState::Off {
            // The broker is down: the connection is refused.
            let incarnation = self.nodes[&from].incarnation;
            self.with_capture_ring(|ring, now| ring.record_dropped(key, now, "no listener"));
            self.schedule(arrival, ScheduledSimEvent::LinkDown { at: from, incarnation, peer: to });
        } else {
            let message = Box::new(message);
            self.schedule(arrival, ScheduledSimEvent::Deliver { from, to, incarnation, message });
        }
    }

    /// Starts a broker's process from its disk, unless it has one. The broker stays down if its
    /// disk cannot be read.
    pub(crate) fn start_broker(&mut self, id: BrokerId) -> SimStepOutcome {
        let now = self.now;
        let incarnation_id = self.rng.uuid();
        let node = self.nodes.get_mut(&id).expect("a broker");
        if node.power != SimProcessState::Off {
            return SimStepOutcome::default();
        }

        node.incarnation += 1;
        node.power = SimProcessState::On;
        node.short_runs = if now.duration_since(node.started_at) < SHORT_UPTIME {
            node.short_runs + 1
        } else {
            0
        };
        node.started_at = now;
        if node.short_runs == CRASH_LOOP_STARTS {
            *self.counts.entry("crash loops").or_default() += 1;
        }

        node.seqs = WriteAndEventSequences { persist: 0, event: node.seqs.event };
        node.planned_wake = None;
        node.config.incarnation = incarnation_id;
        if node.disk.recover_torn_write() {
            *self.counts.entry("torn tails").or_default() += 1;
        }

        let incarnation = node.incarnation;
        let mut out = Vec::new();
        let wall = node.wall_time(now);
        let cx = Ctx::new(
            id,
            node.clock.local_time(now),
            wall,
            None,
            &mut node.rng,
            &mut node.disk,
            &mut node.seqs,
            &mut out,
        );
        match Broker::recover_from_store(node.config.clone(), cx) {
            Ok(broker) => node.broker = Some(broker),
            Err(error) => {
                node.power = SimProcessState::Off;
                self.trace.add_line(now, format_args!("{id} cannot start: {error}"));
                return SimStepOutcome::default();
            }
        }

        node.disk.mark_opened();
        self.observe_faults();
        self.trace.add_line(now, format_args!("{id} starts"));
        self.schedule(
            now.plus_millis(FLUSH_INTERVAL_MS),
            ScheduledSimEvent::Flush { broker: id, incarnation },
        );
        self.execute_effects(id, incarnation, out)
    }

    /// Removes a broker from the cluster, with its process and its disk.
    pub(crate) fn remove_broker(&mut self, id: BrokerId) {
        self.kill_broker(id);
        self.nodes.remove(&id);
        self.queue.retain(|_, event| !event.involves_broker(id));
        self.links.reset_broker_connections(id);
        self.observe_faults();
    }

    /// The disk refused a write: the broker reports it and ends (KIP-112: its only log directory is
    /// offline).
    fn on_storage_failed(&mut self, id: BrokerId, reason: String) -> SimStepOutcome {
        let now = self.now;
        let node = self.nodes.get_mut(&id).expect("a broker");
        if node.power != SimProcessState::On {
            return SimStepOutcome::default();
        }

        node.seqs.event += 1;
        let event = CausalEventId { broker: id, seq: node.seqs.event };
        let kind = EventKind::StorageFailed { reason };
        let incarnation = node.incarnation;
        self.execute_effects(
            id,
            incarnation,
            vec![Effect::Emit(BrokerEvent { id: event, cause: None, at: now, kind })],
        )
    }

    /// A broker's clock runs faster from now on, by so many parts in a million.
    pub(crate) fn set_clock_drift(&mut self, id: BrokerId, per_million: i64) {
        let now = self.now;
        let node = self.nodes.get_mut(&id).expect("a broker");
        node.clock.set_drift(now, per_million);
        *self.counts.entry("drifting clocks").or_default() += 1;
        // It may be woken too early, which does no harm, but not too late.
        self.schedule_wake(id);
    }

    fn count_lossy_crash(&mut self, outcome: DiskCrashOutcome) {
        if outcome.lost > 0 {
            *self.counts.entry("unsynced suffixes lost").or_default() += 1;
        }
    }

    /// Lets the election timers of all running voters but the leader end at a moment.
    pub(crate) fn align_election_timers(&mut self, at: Instant) {
        let ids: Vec<BrokerId> = self.nodes.keys().copied().collect();
        for id in ids {
            let node = self.nodes.get_mut(&id).expect("a broker");
            let at = node.clock.local_time(at);
            if let Some(broker) = node.broker.as_mut() {
                broker.set_election_timer(at);
                self.schedule_wake(id);
            }
        }
    }

    /// kill −9: the process ends, its peers' connections are reset, what was persisted stays.
    pub(crate) fn kill_broker(&mut self, id: BrokerId) {
        self.end_process(id, BrokerExit::Killed);
    }

    fn end_process(&mut self, id: BrokerId, exit: BrokerExit) {
        self.crash_broker(id, exit, |node, rng| node.disk.on_process_killed(rng));
        self.reset_peer_connections(id);
        self.reset_client_connections(id);
    }

    /// The machine loses power: no connection is reset, and unsynced writes can be lost.
    pub(crate) fn cut_power(&mut self, id: BrokerId, loses_unsynced: bool) {
        self.crash_broker(id, BrokerExit::PowerLost, |node, rng| {
            node.power_losses += 1;
            node.has_lost_records |= node.disk.has_unsynced_data();
            if loses_unsynced {
                node.disk.lose_unsynced_writes()
            } else {
                node.disk.on_power_loss(rng)
            }
        });
    }

    /// Replaces the disk: logs and directory id are new.
    pub(crate) fn wipe_disk(&mut self, id: BrokerId) {
        self.kill_broker(id);
        self.audit_wipe(id);
        let directory = DirectoryId(self.rng.uuid());
        let node = self.nodes.get_mut(&id).expect("a broker");
        node.disk.wipe();
        node.config.directory = directory;
        node.power_losses += 1;
        node.has_lost_records = true;
        for fault in [DiskFault::Full, DiskFault::Failing] {
            self.edit_faults(FaultEdit::Remove(Fault::Disk(id, fault)));
        }
    }

    /// Suspends the process.
    pub(crate) fn suspend_broker(&mut self, id: BrokerId) {
        let node = self.nodes.get_mut(&id).expect("a broker");
        if node.power == SimProcessState::On {
            node.power = SimProcessState::Suspended;
            node.down_since = self.now;
            self.observe_faults();
        }
    }

    /// Resumes the process, which gets the events that waited.
    pub(crate) fn resume_broker(&mut self, id: BrokerId) {
        let node = self.nodes.get_mut(&id).expect("a broker");
        if node.power != SimProcessState::Suspended {
            return;
        }
        node.power = SimProcessState::On;
        node.planned_wake = None;
        for (_, event) in std::mem::take(&mut node.deferred) {
            self.schedule(self.now, event);
        }
        self.observe_faults();
        self.schedule_wake(id);
    }

    /// A controlled shutdown: the broker first hands over its leadership.
    pub(crate) fn stop_broker(&mut self, id: BrokerId) -> SimStepOutcome {
        let incarnation = self.nodes[&id].incarnation;
        self.step_broker(id, incarnation, Input::ControlledShutdown, "controlled shutdown")
    }

    /// Ends a process, if there is one. `disk` decides which writes survive. The caller resets the
    /// connections, if this kind of exit does so.
    fn crash_broker(
        &mut self,
        id: BrokerId,
        exit: BrokerExit,
        disk: impl FnOnce(&mut SimBroker, &mut Prng) -> DiskCrashOutcome,
    ) {
        let node = self.nodes.get_mut(&id).expect("a broker");
        if node.power == SimProcessState::Off {
            return;
        }

        node.power = SimProcessState::Off;
        node.down_since = self.now;
        node.last_exit = exit;
        node.last_image = node.broker.take().map(|broker| Arc::clone(broker.metadata_image()));
        node.deferred.clear();
        node.planned_wake = None;

        let outcome = disk(node, &mut self.rng);
        self.count_lossy_crash(outcome);
        self.drop_requests(id);
        self.links.reset_broker_connections(id);
        self.observe_faults();
    }

    fn reset_peer_connections(&mut self, id: BrokerId) {
        let peers: Vec<(BrokerId, u32)> = self
            .nodes
            .iter()
            .filter(|(peer, _)| **peer != id)
            .map(|(peer, node)| (*peer, node.incarnation))
            .collect();
        for (peer, incarnation) in peers {
            if let Some(at) = self.network.reserve_arrival(id, peer, self.now, &mut self.rng) {
                self.schedule(at, ScheduledSimEvent::LinkDown { at: peer, incarnation, peer: id });
            }
        }
    }
}
