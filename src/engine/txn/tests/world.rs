//! Simulated brokers for these tests: messages arrive at once, disks respond at once unless a test delays them, and
//! time jumps from one timer to the next. Requests are those of clients, and every response is encoded in its version.

use crate::broker::Broker;
use crate::config::{BrokerConfig, ClusterConfig, Timing};
use crate::io::{Ctx, Effect, Input, RequestToken};
use crate::testing::Harness;
use kafka_protocol::messages as m;
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::codec::{Request, RequestHeader, Response, decode_response, encode_response};
use kafkarium_protocol::ids::{BrokerId, ConnectionId, DirectoryId, PartitionId};
use kafkarium_protocol::peer::{PeerBody, PeerMessage, PeerRequest, PeerResponse};
use std::collections::{BTreeMap, VecDeque};

pub(crate) const TOPIC: &str = "orders";

/// A broker that is not in the cluster.
const FAKE_PEER: BrokerId = BrokerId(9);

pub(crate) fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

struct Node {
    /// `None` after a crash; the store stays.
    broker: Option<Broker>,
    harness: Harness,
    config: BrokerConfig,
    unpersisted_writes: VecDeque<u64>,
}

/// A cluster of simulated brokers, with their stores and the messages between them.
pub(crate) struct World {
    nodes: BTreeMap<i32, Node>,
    messages: VecDeque<(i32, BrokerId, PeerMessage)>,
    pub(crate) responses: BTreeMap<u64, Response>,
    headers: BTreeMap<u64, RequestHeader>,
    last_token: u64,
    /// The connection of the clients' requests.
    pub(crate) connection: u64,
    /// Requests with transaction markers are lost.
    pub(crate) lose_markers: bool,
    /// Verification requests of leaders to the coordinator are lost.
    pub(crate) lose_verifications: bool,
    /// Delayed requests with markers, while this is `Some`.
    pub(crate) late_markers: Option<Vec<(i32, BrokerId, PeerMessage)>>,
    /// The number of writes that are persisted; `None` for all.
    pub(crate) persist_budget: Option<usize>,
    /// The transaction timeout of the producers.
    pub(crate) transaction_timeout_ms: i32,
    last_incarnation: u128,
    /// The responses to the fake peer.
    peer_responses: Vec<PeerBody>,
}

impl World {
    /// A cluster with a topic of two partitions.
    pub(crate) fn new(brokers: i32) -> World {
        World::with_config(brokers, |_| {})
    }

    pub(crate) fn with_config(brokers: i32, change: impl FnOnce(&mut ClusterConfig)) -> World {
        let count = usize::try_from(brokers).expect("few");
        let mut cluster = ClusterConfig::preset(Timing::Lab, "test", count);
        cluster.offsets_topic_num_partitions = 2;
        cluster.transaction_topic_num_partitions = 2;
        change(&mut cluster);
        let directory = |id: i32| DirectoryId(uuid::Uuid::from_u128(u128::try_from(id).expect("an id")));
        let initial_voters: BTreeMap<_, _> = (1..=brokers).map(|id| (BrokerId(id), directory(id))).collect();
        let mut world = World {
            nodes: BTreeMap::new(),
            messages: VecDeque::new(),
            responses: BTreeMap::new(),
            headers: BTreeMap::new(),
            last_token: 0,
            connection: 1,
            lose_markers: false,
            lose_verifications: false,
            late_markers: None,
            persist_budget: None,
            transaction_timeout_ms: 2_000,
            last_incarnation: 100,
            peer_responses: Vec::new(),
        };
        for id in 1..=brokers {
            let config = BrokerConfig {
                broker: BrokerId(id),
                directory: directory(id),
                incarnation: uuid::Uuid::nil(),
                host: "127.0.0.1".to_owned(),
                port: 9_000 + u16::try_from(id).expect("an id"),
                rack: None,
                initial_voters: initial_voters.clone(),
                cluster: cluster.clone(),
            };
            let harness = Harness::new(id);
            world.nodes.insert(id, Node { broker: None, harness, config, unpersisted_writes: VecDeque::new() });
        }
        for id in 1..=brokers {
            world.start(id);
        }
        world.run_for(3_000);
        let created = m::create_topics_request::CreatableTopic::default()
            .with_name(m::TopicName(text(TOPIC)))
            .with_num_partitions(2)
            .with_replication_factor(i16::try_from(brokers.min(3)).expect("few"));
        let create = m::CreateTopicsRequest::default().with_topics(vec![created]).with_timeout_ms(1_000);
        world.request(1, 7, Request::CreateTopics(create));
        world.run_for(500);
        world
    }

    /// Starts a broker from its store.
    pub(crate) fn start(&mut self, id: i32) {
        self.last_incarnation += 1;
        let last_incarnation = self.last_incarnation;
        let node = self.nodes.get_mut(&id).expect("a broker");
        node.config.incarnation = uuid::Uuid::from_u128(last_incarnation);
        let config = node.config.clone();
        let out = node.run(|cx, broker| *broker = Some(Broker::recover(config, cx).expect("a readable store")));
        self.execute_effects(id, out);
        self.run_until_idle();
    }

    /// Crashes a broker; its store stays.
    pub(crate) fn kill(&mut self, id: i32) {
        let node = self.nodes.get_mut(&id).expect("a broker");
        node.broker = None;
        node.unpersisted_writes.clear();
        self.messages.retain(|(to, from, _)| *to != id && from.0 != id);
        for other in self.alive() {
            self.step(other, Input::LinkDown { peer: BrokerId(id) });
        }
        self.run_until_idle();
    }

    pub(crate) fn alive(&self) -> Vec<i32> {
        self.nodes.iter().filter(|(_, node)| node.broker.is_some()).map(|(id, _)| *id).collect()
    }

    pub(crate) fn broker(&self, id: i32) -> &Broker {
        self.nodes[&id].broker.as_ref().expect("a broker that lives")
    }

    pub(crate) fn image(&self) -> &crate::controller::image::MetadataImage {
        let alive = self.alive();
        let newest = alive.iter().max_by_key(|id| self.broker(**id).image().end_offset).expect("one that lives");
        self.broker(*newest).image()
    }

    pub(crate) fn partition(&self, topic: &str, number: i32) -> PartitionId {
        PartitionId::new(self.image().topic_by_name(topic).expect("the topic").id, number)
    }

    /// The leader of a partition.
    pub(crate) fn leader(&self, topic: &str, number: i32) -> i32 {
        let found = self.image().partition(self.partition(topic, number)).expect("the partition");
        found.leader.expect("a leader").0
    }

    fn step(&mut self, id: i32, input: Input) {
        let node = self.nodes.get_mut(&id).expect("a broker");
        if node.broker.is_none() {
            return;
        }
        let out = node.run(|cx, broker| broker.as_mut().expect("just seen").step(cx, input));
        self.execute_effects(id, out);
    }

    fn execute_effects(&mut self, id: i32, effects: Vec<Effect>) {
        for effect in effects {
            match effect {
                Effect::Persist { seq, .. } => {
                    self.nodes.get_mut(&id).expect("a broker").unpersisted_writes.push_back(seq);
                }
                Effect::Respond { token, response } => {
                    let header = &self.headers[&token.0];
                    let frame = encode_response(header, &response).expect("encodes").to_bytes();
                    let (_, read) = decode_response(header.api, header.version, frame.slice(4..)).expect("readable");
                    assert!(self.responses.insert(token.0, read).is_none(), "one answer a request");
                }
                Effect::Send { to, message } if to == FAKE_PEER => self.peer_responses.push(message.body),
                Effect::Send { to, message } => self.messages.push_back((to.0, BrokerId(id), message)),
                _ => {}
            }
        }
    }

    /// Handles everything that does not have to wait for a timer.
    pub(crate) fn run_until_idle(&mut self) {
        loop {
            if let Some((to, from, message)) = self.messages.pop_front() {
                let is_marker = matches!(&message.body, PeerBody::Request(PeerRequest::WriteTxnMarkers(_)));
                let is_verification = matches!(&message.body, PeerBody::Request(PeerRequest::AddPartitionsToTxn(_)));
                match &mut self.late_markers {
                    Some(late) if is_marker => late.push((to, from, message)),
                    _ if is_marker && self.lose_markers || is_verification && self.lose_verifications => {}
                    _ => self.step(to, Input::Peer { from, message }),
                }
                continue;
            }
            if self.persist_budget == Some(0) {
                return;
            }
            let written = |node: &Node| node.unpersisted_writes.front().copied();
            let Some((id, seq)) = self.nodes.iter().find_map(|(id, node)| Some((*id, written(node)?))) else { return };
            self.persist_budget = self.persist_budget.map(|left| left - 1);
            self.nodes.get_mut(&id).expect("just seen").unpersisted_writes.pop_front();
            self.step(id, Input::Persisted { seq });
        }
    }

    /// Delivers the delayed markers.
    pub(crate) fn deliver_markers(&mut self) {
        self.messages.extend(self.late_markers.take().into_iter().flatten());
        self.run_until_idle();
    }

    /// Advances the time.
    pub(crate) fn run_for(&mut self, milliseconds: u64) {
        self.run_until_idle();
        let now = self.nodes[&1].harness.now;
        let until = now.plus_millis(milliseconds);
        loop {
            let wake = |node: &Node| node.broker.as_ref().and_then(Broker::next_wake).map(|wake| wake.at);
            let next = self.nodes.iter().filter_map(|(id, node)| Some((wake(node)?, *id))).min();
            let Some((at, id)) = next.filter(|(at, _)| *at <= until) else { break };
            let later = at.since(self.nodes[&1].harness.now).as_nanos().div_ceil(1_000_000);
            self.advance_clocks(u64::try_from(later).expect("short"));
            self.step(id, Input::Wake);
            self.run_until_idle();
        }
        let left = until.since(self.nodes[&1].harness.now).as_millis();
        self.advance_clocks(u64::try_from(left).expect("short"));
    }

    fn advance_clocks(&mut self, milliseconds: u64) {
        self.nodes.values_mut().for_each(|node| node.harness.advance(milliseconds));
    }

    /// Sends a request, and returns the number of its response.
    pub(crate) fn send(&mut self, to: i32, version: i16, request: Request) -> u64 {
        self.last_token += 1;
        let token = self.last_token;
        let header = RequestHeader {
            api: request.api(),
            version,
            correlation_id: 1,
            client_id: Some("client".to_owned()),
            client_host: None,
        };
        self.headers.insert(token, header.clone());
        let connection = ConnectionId(self.connection);
        self.step(to, Input::Request { token: RequestToken(token), connection, header, request });
        self.run_until_idle();
        token
    }

    /// Closes a client's connection to a broker.
    pub(crate) fn close(&mut self, to: i32, connection: u64) {
        self.step(to, Input::ConnectionClosed(ConnectionId(connection)));
        self.run_until_idle();
    }

    /// Sends a request to a broker as the fake peer.
    pub(crate) fn request_as_peer(&mut self, to: i32, request: PeerRequest) -> PeerResponse {
        let message = PeerMessage { correlation_id: 1, cause: None, body: PeerBody::Request(request) };
        self.step(to, Input::Peer { from: FAKE_PEER, message });
        self.run_until_idle();
        match self.peer_responses.pop() {
            Some(PeerBody::Response(response)) => response,
            other => panic!("{other:?}"),
        }
    }

    /// Sends a request and waits for its response.
    pub(crate) fn request(&mut self, to: i32, version: i16, request: Request) -> Response {
        let token = self.send(to, version, request);
        self.wait_for_response(token)
    }

    /// Waits for the response to a request.
    pub(crate) fn wait_for_response(&mut self, token: u64) -> Response {
        for _ in 0..500 {
            if let Some(response) = self.responses.remove(&token) {
                return response;
            }
            self.run_for(10);
        }
        panic!("no answer within five seconds");
    }
}

impl Node {
    fn run(&mut self, act: impl FnOnce(Ctx, &mut Option<Broker>)) -> Vec<Effect> {
        let mut out = Vec::new();
        let harness = &mut self.harness;
        let cx = Ctx::new(
            self.config.broker,
            harness.now,
            harness.wall,
            None,
            &mut harness.rng,
            &mut harness.store,
            &mut harness.sequences,
            &mut out,
        );
        act(cx, &mut self.broker);
        out
    }
}
