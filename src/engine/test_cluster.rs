//! The cluster of the engine's tests: brokers with stores in memory, one clock, a network and
//! disks.
//!
//! A [`Fixture`] names the code that runs on each broker: a whole [`Broker`], or one part of it.
//! Time jumps from one timer to the next. Messages arrive and disks respond without delay, unless
//! the cluster has a [`Latency`].
//!
//! Not here: the requests and checks of an area, which its tests add in an `impl` of their own.

use crate::broker::Broker;
use crate::config::BrokerConfig;
use crate::injection::error::InjectedError;
use crate::io::{Effect, Input, LogReader, RequestKey, RequestToken};
use crate::observe::{BrokerEvent, EventKind};
use crate::quorum::VoterSet;
use crate::rpc::{PeerRequestResult, RpcTracker};
use crate::testing::{MemoryStore, START_WALL_MS, StepHarness};
use kafka_protocol::messages as m;
use kafkarium_base::config::{ClusterConfig, Timing};
use kafkarium_base::prng::Prng;
use kafkarium_base::time::{Instant, Wake, WallTime};
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::codec::{
    Request, RequestHeader, Response, decode_response, encode_response,
};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, ConnectionId, DirectoryId, LogId};
use kafkarium_protocol::messages::to_str_bytes;
use kafkarium_protocol::peer::{PeerMessage, PeerMessageBody, PeerRequest, PeerResponse};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use uuid::Uuid;

/// The topic of most tests.
pub(crate) const TOPIC: &str = "orders";

/// The correlation id of [`TestCluster::request_as_peer`]. No [`RpcTracker`] uses it.
const TEST_CORRELATION_ID: u64 = 0;

/// Sends a request with the area's `request`, to the broker after `=>` if it has several, and
/// returns the response as the type of its API.
macro_rules! call {
    ($cluster:expr $(=> $to:expr)?, $api:ident, $version:expr, $request:expr) => {
        match $cluster.request($($to,)? $version, kafkarium_protocol::codec::Request::$api($request)) {
            kafkarium_protocol::codec::Response::$api(response) => response,
            other => panic!("{other:?}"),
        }
    };
}

/// The code under test, and the state that the tests of one area add to the cluster.
pub(crate) trait Fixture: Default {
    /// The state of a running broker.
    type QuorumProcess;
    /// Whether each response is encoded in its version, and decoded again.
    const ENCODES_RESPONSES: bool = false;

    /// Creates the process of a broker from its store.
    fn start(cluster: &mut TestCluster<Self>, id: BrokerId);

    /// Passes an input to a running broker.
    fn on_input(cluster: &mut TestCluster<Self>, id: BrokerId, input: Input);

    fn next_wake(process: &Self::QuorumProcess) -> Option<Wake>;

    /// Receives each message before its receiver does. Returns it, unless the fixture consumes it.
    fn intercept(_: &mut TestCluster<Self>, envelope: Envelope) -> Option<Envelope> {
        Some(envelope)
    }
}

/// A fixture that runs whole brokers.
pub(crate) trait BrokerFixture: Default {
    /// Works like [`Fixture::intercept`].
    fn intercept(&mut self, envelope: Envelope) -> Option<Envelope> {
        Some(envelope)
    }
}

impl<F: BrokerFixture> Fixture for F {
    type QuorumProcess = Broker;
    const ENCODES_RESPONSES: bool = true;

    fn start(cluster: &mut TestCluster<F>, id: BrokerId) {
        let config = cluster.broker_config(id);
        cluster.with_node(id, |node, _, _| {
            node.process = Some(
                node.harness
                    .with_ctx(|cx| Broker::recover_from_store(config, cx))
                    .expect("a readable store"),
            );
        });
        cluster.run_until_idle();
    }

    fn on_input(cluster: &mut TestCluster<F>, id: BrokerId, input: Input) {
        cluster.with_node(id, |BrokerNode { harness, process, .. }, _, _| {
            harness.with_ctx(|cx| process.as_mut().expect("it runs").step(cx, input));
        });
    }

    fn next_wake(broker: &Broker) -> Option<Wake> {
        broker.next_wake()
    }

    fn intercept(cluster: &mut TestCluster<F>, envelope: Envelope) -> Option<Envelope> {
        BrokerFixture::intercept(&mut cluster.fixture, envelope)
    }
}

/// Names a broker: its id, or just the number.
pub(crate) trait NodeId: Copy {
    fn id(self) -> BrokerId;
}

impl NodeId for BrokerId {
    fn id(self) -> BrokerId {
        self
    }
}

impl NodeId for i32 {
    fn id(self) -> BrokerId {
        BrokerId(self)
    }
}

/// A message after its sender and its receiver.
pub(crate) type Envelope = (BrokerId, BrokerId, PeerMessage);

/// A broker and its disk.
#[derive(Clone)]
pub(crate) struct BrokerNode<P> {
    pub harness: StepHarness,
    /// `None` after a crash; the store stays.
    pub process: Option<P>,
    pub directory: DirectoryId,
    /// Rises with each start and each loss of data, so that earlier writes do not complete.
    incarnation: u64,
    /// Writes that are not reported as safe yet.
    unpersisted_writes: VecDeque<UncommittedWrite>,
    /// The number of the store's operations that were reported as safe.
    pub persisted_ops: usize,
    /// The number of operations up to the last completed sync, and the end of the metadata log
    /// then.
    pub synced_ops: usize,
    pub synced_end: i64,
    pub events: Vec<BrokerEvent>,
}

#[derive(Clone)]
struct UncommittedWrite {
    incarnation: u64,
    seq: u64,
    /// The number of the store's operations.
    ops: usize,
    /// The end of the metadata log, if the write is synced.
    synced_end: Option<i64>,
}

/// Random delays and losses.
#[derive(Clone)]
pub(crate) struct Latency {
    pub rng: Prng,
    /// Messages lost, in percent.
    pub loss_percent: u64,
    /// The longest delay of a message and of a persist, in microseconds.
    pub delay_us: u64,
    pub persist_us: u64,
}

#[derive(Clone)]
enum Delayed {
    Message(Box<Envelope>),
    Write(BrokerId, UncommittedWrite),
}

/// Brokers, with their stores and the messages between them.
#[derive(Clone)]
pub(crate) struct TestCluster<F: Fixture> {
    pub fixture: F,
    pub config: ClusterConfig,
    pub nodes: BTreeMap<BrokerId, BrokerNode<F::QuorumProcess>>,
    initial_voters: VoterSet,
    pub now: Instant,
    /// The number of timers and delayed events so far.
    pub steps: u64,
    /// Messages that arrive next.
    pub messages: VecDeque<Envelope>,
    /// Links that drop messages, by sender and receiver.
    pub cut_links: BTreeSet<(BrokerId, BrokerId)>,
    /// Brokers whose disks do not respond.
    pub slow_disks: BTreeSet<BrokerId>,
    /// The number of writes that are persisted; `None` for all.
    pub persist_budget: Option<usize>,
    pub latency: Option<Latency>,
    /// Ordered by their time, then by their number.
    delayed: BTreeMap<(Instant, u64), Delayed>,
    delayed_count: u64,
    /// The connection of the clients' requests.
    pub connection: ConnectionId,
    /// The headers of all requests. A token is an index.
    headers: Vec<RequestHeader>,
    pub responses: BTreeMap<u64, Response>,
    pub done_without_response: BTreeSet<u64>,
    pub closed: Vec<ConnectionId>,
    /// The durations for which connections were muted, in milliseconds.
    pub muted: Vec<u64>,
    peer_response: Option<PeerResponse>,
    /// The error for the next request of an API.
    pub injected: Option<(ApiKey, InjectedError)>,
}

fn directory(id: BrokerId, generation: u64) -> DirectoryId {
    DirectoryId(Uuid::from_u128(u128::from(id.0.unsigned_abs()) * 1000 + u128::from(generation)))
}

/// The results of the requests in flight that an input ends, for fixtures that run a part of a
/// broker.
pub(crate) fn rpc_results(
    rpc: &mut RpcTracker,
    now: Instant,
    input: &Input,
) -> Vec<PeerRequestResult> {
    match input {
        Input::Wake => rpc.expire(now),
        Input::LinkDown { peer } => rpc.fail_requests_to(*peer),
        Input::Peer {
            from,
            message: PeerMessage { correlation_id, body: PeerMessageBody::Response(response), .. },
        } => {
            let request = rpc.take_request(*from, *correlation_id);
            request
                .map(|request| PeerRequestResult { request, outcome: Ok(response.clone()) })
                .into_iter()
                .collect()
        }
        _ => Vec::new(),
    }
}

impl<F: Fixture> TestCluster<F> {
    /// This many voters and observers, none of them running.
    pub(crate) fn stopped(voters: i32, observers: i32) -> Self {
        let node = |id: BrokerId| BrokerNode {
            harness: StepHarness::new(id.0),
            process: None,
            directory: directory(id, 0),
            incarnation: 0,
            unpersisted_writes: VecDeque::new(),
            persisted_ops: 0,
            synced_ops: 0,
            synced_end: 0,
            events: Vec::new(),
        };

        TestCluster {
            fixture: F::default(),
            config: ClusterConfig::for_timing(
                Timing::Lab,
                "test",
                usize::try_from(voters).expect("a few"),
            ),
            nodes: (1..=voters + observers).map(BrokerId).map(|id| (id, node(id))).collect(),
            initial_voters: (1..=voters).map(BrokerId).map(|id| (id, directory(id, 0))).collect(),
            now: Instant::ZERO,
            steps: 0,
            messages: VecDeque::new(),
            cut_links: BTreeSet::new(),
            slow_disks: BTreeSet::new(),
            persist_budget: None,
            latency: None,
            delayed: BTreeMap::new(),
            delayed_count: 0,
            connection: ConnectionId(1),
            headers: Vec::new(),
            responses: BTreeMap::new(),
            done_without_response: BTreeSet::new(),
            closed: Vec::new(),
            muted: Vec::new(),
            peer_response: None,
            injected: None,
        }
    }

    pub(crate) fn ids(&self) -> Vec<BrokerId> {
        self.nodes.keys().copied().collect()
    }

    pub(crate) fn is_up(&self, id: impl NodeId) -> bool {
        self.nodes.get(&id.id()).is_some_and(|node| node.process.is_some())
    }

    pub(crate) fn node(&mut self, id: impl NodeId) -> &mut BrokerNode<F::QuorumProcess> {
        self.nodes.get_mut(&id.id()).expect("a broker of this cluster")
    }

    pub(crate) fn process(&self, id: impl NodeId) -> &F::QuorumProcess {
        self.nodes[&id.id()].process.as_ref().expect("it runs")
    }

    pub(crate) fn process_mut(&mut self, id: impl NodeId) -> &mut F::QuorumProcess {
        self.node(id).process.as_mut().expect("it runs")
    }

    pub(crate) fn store(&self, id: impl NodeId) -> &MemoryStore {
        &self.nodes[&id.id()].harness.store
    }

    pub(crate) fn store_mut(&mut self, id: impl NodeId) -> &mut MemoryStore {
        &mut self.node(id).harness.store
    }

    pub(crate) fn events(&self, id: impl NodeId) -> impl Iterator<Item = &EventKind> {
        self.nodes[&id.id()].events.iter().map(|event| &event.kind)
    }

    pub(crate) fn broker_config(&self, id: BrokerId) -> BrokerConfig {
        let node = &self.nodes[&id];
        BrokerConfig {
            is_dedicated_controller: false,
            broker: id,
            directory: node.directory,
            incarnation: Uuid::from_u64_pair(u64::from(id.0.unsigned_abs()), node.incarnation),
            host: "127.0.0.1".to_owned(),
            port: 9_091 + u16::try_from(id.0).expect("an id"),
            rack: None,
            initial_voters: self.initial_voters.clone(),
            jwt_validator: None,
            cluster: self.config.clone(),
        }
    }

    /// Starts a broker from its store.
    pub(crate) fn start(&mut self, id: impl NodeId) {
        assert!(!self.is_up(id), "{} runs already", id.id());
        self.node(id).incarnation += 1;
        F::start(self, id.id());
    }

    pub(crate) fn start_all(&mut self) {
        for id in self.ids() {
            if !self.is_up(id) {
                self.start(id);
            }
        }
    }

    /// Ends a process; the disk keeps everything. The others see their connections reset.
    pub(crate) fn kill(&mut self, id: impl NodeId) {
        let peer = id.id();
        let node = self.node(id);
        node.process = None;
        node.unpersisted_writes.clear();
        node.persisted_ops = node.harness.store.ops().len();
        self.messages.retain(|(from, to, _)| *from != peer && *to != peer);
        self.slow_disks.remove(&peer);
        for other in self.ids() {
            self.input(other, Input::LinkDown { peer });
        }
    }

    /// Ends a process silently, and leaves only the first operations of its store.
    pub(crate) fn power_loss_after(&mut self, id: impl NodeId, ops: usize) {
        let node = self.node(id);
        node.process = None;
        node.incarnation += 1;
        node.harness.store = MemoryStore::from_ops(&node.harness.store.ops()[..ops]);
    }

    /// Replaces a stopped broker's disk.
    pub(crate) fn wipe(&mut self, id: BrokerId) {
        assert!(!self.is_up(id));
        self.power_loss_after(id, 0);
        let node = self.node(id);
        node.persisted_ops = 0;
        node.synced_ops = 0;
        node.synced_end = 0;
        node.directory = directory(id, node.incarnation);
    }

    /// Cuts the link between two brokers in both directions.
    pub(crate) fn cut(&mut self, a: impl NodeId, b: impl NodeId) {
        self.cut_links.extend([(a.id(), b.id()), (b.id(), a.id())]);
    }

    pub(crate) fn isolate(&mut self, id: BrokerId) {
        self.ids().into_iter().for_each(|other| self.cut(id, other));
    }

    /// Ends all faults of the network.
    pub(crate) fn heal(&mut self) {
        self.cut_links.clear();
        if let Some(latency) = &mut self.latency {
            latency.loss_percent = 0;
        }
    }

    /// Passes an input to a broker, if it runs.
    pub(crate) fn input(&mut self, id: impl NodeId, input: Input) {
        if self.is_up(id) {
            F::on_input(self, id.id(), input);
        }
    }

    /// Runs code on a broker at the cluster's time, and executes its effects.
    pub(crate) fn with_node<T>(
        &mut self,
        id: BrokerId,
        run: impl FnOnce(&mut BrokerNode<F::QuorumProcess>, &mut F, &ClusterConfig) -> T,
    ) -> T {
        let node = self.nodes.get_mut(&id).expect("a broker of this cluster");
        node.harness.now = self.now;
        node.harness.wall = WallTime(START_WALL_MS + self.now.as_millis().cast_signed());
        let result = run(node, &mut self.fixture, &self.config);
        for effect in node.harness.take_effects() {
            self.execute_effect(id, effect);
        }
        result
    }

    /// Does what a host would do for an effect of a broker, or records it for the test.
    fn execute_effect(&mut self, id: BrokerId, effect: Effect) {
        match effect {
            Effect::Persist { seq, sync } => self.enqueue_write(id, seq, sync),
            Effect::Send { to, message } => match message.body {
                PeerMessageBody::Response(response)
                    if message.correlation_id == TEST_CORRELATION_ID =>
                {
                    self.peer_response = Some(response);
                }
                _ => self.enqueue_message(id, to, message),
            },
            Effect::Respond { token, mut response } => {
                if F::ENCODES_RESPONSES {
                    let header = &self.headers[usize::try_from(token.0).expect("an index")];
                    let frame = encode_response(header, &response).expect("encodes").to_bytes();
                    (_, response) = decode_response(header.api, header.version, frame.slice(4..))
                        .expect("readable");
                }
                assert!(
                    self.responses.insert(token.0, response).is_none(),
                    "a request gets one response"
                );
            }
            Effect::NoResponse { token } => self.done_without_response.extend([token.0]),
            Effect::CloseConnection(connection) => self.closed.push(connection),
            Effect::Mute { milliseconds, .. } => self.muted.push(milliseconds),
            Effect::Emit(event) => self.node(id).events.push(event),
            Effect::ShutdownComplete => {}
        }
    }

    fn enqueue_message(&mut self, from: BrokerId, to: BrokerId, message: PeerMessage) {
        let Some(latency) = &mut self.latency else {
            self.messages.push_back((from, to, message));
            return;
        };
        let delay_us = latency.rng.next_below(latency.delay_us.max(1));
        if latency.rng.next_below(100) >= latency.loss_percent
            && !self.cut_links.contains(&(from, to))
        {
            self.delay(delay_us, self.now, Delayed::Message(Box::new((from, to, message))));
        }
    }

    /// Queues the completion of a broker's writes so far, after a random delay if there is latency.
    fn enqueue_write(&mut self, id: BrokerId, seq: u64, sync: bool) {
        let node = self.nodes.get_mut(&id).expect("a broker of this cluster");
        let store = &node.harness.store;
        let end = || {
            store
                .log_summaries()
                .iter()
                .find(|info| info.log == LogId::METADATA)
                .map_or(0, |info| info.end_offset)
        };
        let incarnation = node.incarnation;
        let ops = store.ops().len();
        let write = UncommittedWrite { incarnation, seq, ops, synced_end: sync.then(end) };

        let Some(latency) = &mut self.latency else {
            node.unpersisted_writes.push_back(write);
            return;
        };

        let delay_us = latency.rng.next_below(latency.persist_us.max(1));
        // A disk completes writes in order.
        let last = self
            .delayed
            .iter()
            .rfind(|(_, event)| matches!(event, Delayed::Write(writer, _) if *writer == id));
        self.delay(delay_us, last.map_or(self.now, |((at, _), _)| *at), Delayed::Write(id, write));
    }

    /// Schedules an event 50 microseconds after its delay, but not before `earliest`.
    fn delay(&mut self, delay_us: u64, earliest: Instant, event: Delayed) {
        self.delayed_count += 1;
        let at = Instant(self.now.0 + (50 + delay_us) * 1_000).max(earliest);
        self.delayed.insert((at, self.delayed_count), event);
    }

    fn complete_write(&mut self, id: BrokerId, write: &UncommittedWrite) {
        let node = self.node(id);
        if node.incarnation != write.incarnation {
            return;
        }
        node.persisted_ops = write.ops;
        if let Some(end) = write.synced_end {
            node.synced_ops = write.ops;
            node.synced_end = end;
        }
        self.input(id, Input::Persisted { seq: write.seq });
    }

    /// Reports a broker's writes as safe. Returns whether there were any.
    pub(crate) fn persist(&mut self, id: impl NodeId) -> bool {
        let mut has_persisted = false;
        while self.persist_budget != Some(0)
            && let Some(write) = self.node(id).unpersisted_writes.pop_front()
        {
            self.persist_budget = self.persist_budget.map(|left| left - 1);
            self.complete_write(id.id(), &write);
            has_persisted = true;
        }
        has_persisted
    }

    /// Delivers the next message. Returns whether there was one.
    pub(crate) fn deliver_next(&mut self) -> bool {
        self.messages.pop_front().map(|envelope| self.deliver(envelope)).is_some()
    }

    pub(crate) fn deliver(&mut self, (from, to, message): Envelope) {
        if !self.cut_links.contains(&(from, to))
            && let Some((from, to, message)) = F::intercept(self, (from, to, message))
        {
            self.input(to, Input::Peer { from, message });
        }
    }

    /// Persists and delivers until nothing moves. Time is paused.
    pub(crate) fn run_until_idle(&mut self) {
        let mut has_moved = true;
        while std::mem::take(&mut has_moved) {
            for id in self.ids() {
                has_moved |= !self.slow_disks.contains(&id) && self.persist(id);
            }
            while self.deliver_next() {
                has_moved = true;
            }
        }
    }

    /// Runs the next delayed event or timer up to `limit`. If there is none, advances to `limit`
    /// and returns false.
    pub(crate) fn run_next(&mut self, limit: Instant) -> bool {
        let due = |node: &BrokerNode<F::QuorumProcess>| {
            Some(F::next_wake(node.process.as_ref()?)?.at.max(self.now))
        };
        let wakes = self.nodes.iter().filter_map(|(id, node)| Some((due(node)?, Some(*id))));
        // A delayed event precedes a timer of the same time.
        let delayed = self.delayed.keys().next().map(|(at, _)| (*at, None));
        let Some((at, woken)) = wakes.chain(delayed).min().filter(|(at, _)| *at <= limit) else {
            self.now = limit;
            return false;
        };

        self.now = at;
        self.steps += 1;
        match woken {
            Some(id) => self.input(id, Input::Wake),
            None => match self.delayed.pop_first().expect("there is one").1 {
                Delayed::Message(envelope) => self.deliver(*envelope),
                Delayed::Write(id, write) => self.complete_write(id, &write),
            },
        }
        self.run_until_idle();
        true
    }

    /// Advances the time, with everything that is due.
    pub(crate) fn advance(&mut self, milliseconds: u64) {
        let limit = self.now.plus_millis(milliseconds);
        self.run_until_idle();
        while self.run_next(limit) {}
    }

    /// Injects an error into the next request of an API.
    pub(crate) fn fail_next(&mut self, api: ApiKey, error: ErrorCode) {
        self.injected = Some((api, InjectedError { error, topic: None }));
    }

    /// Passes a client's request to a broker, and runs nothing else. Returns the number of its
    /// response.
    pub(crate) fn submit(&mut self, to: impl NodeId, version: i16, request: Request) -> u64 {
        let token = RequestToken(self.headers.len() as u64);
        let client_id = Some("client".to_owned());
        let header = RequestHeader {
            api: request.api(),
            version,
            correlation_id: 1,
            client_id,
            client_host: None,
        };
        self.headers.push(header.clone());
        let error = self.injected.take_if(|(api, _)| *api == header.api).map(|(_, error)| error);
        self.input(
            to,
            Input::from_request(
                RequestKey { connection: self.connection, token },
                header,
                request,
                error,
            ),
        );
        token.0
    }

    /// Sends a client's request, and runs everything that does not wait for a timer. Returns the
    /// number of its response.
    pub(crate) fn send_to(&mut self, to: impl NodeId, version: i16, request: Request) -> u64 {
        let token = self.submit(to, version, request);
        self.run_until_idle();
        token
    }

    /// Waits for the response to a request.
    pub(crate) fn wait_for_response(&mut self, token: u64) -> Response {
        for _ in 0..500 {
            if let Some(response) = self.responses.remove(&token) {
                return response;
            }
            self.advance(10);
        }
        panic!("no response within five seconds");
    }

    /// Sends a request in the name of another broker. Returns the response, if it comes before any
    /// time passes.
    pub(crate) fn request_as_peer(
        &mut self,
        to: impl NodeId,
        from: BrokerId,
        request: PeerRequest,
    ) -> Option<PeerResponse> {
        let message = PeerMessage::new(TEST_CORRELATION_ID, PeerMessageBody::Request(request));
        self.peer_response = None;
        F::on_input(self, to.id(), Input::Peer { from, message });
        self.run_until_idle();
        self.peer_response.take()
    }

    /// Requests [`TOPIC`] with two partitions from broker 1. Returns the number of the response.
    pub(crate) fn send_create_topic(&mut self) -> u64 {
        let topic = m::create_topics_request::CreatableTopic::default()
            .with_name(m::TopicName(to_str_bytes(TOPIC)))
            .with_num_partitions(2)
            .with_replication_factor(i16::try_from(self.nodes.len().min(3)).expect("a few"));
        let create =
            m::CreateTopicsRequest::default().with_topics(vec![topic]).with_timeout_ms(1_000);
        self.send_to(1, 7, Request::CreateTopics(create))
    }
}
