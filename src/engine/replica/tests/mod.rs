//! The replica manager in a small cluster: a simulated network, disks that persist on command, and a scripted controller. `scenarios.rs` has a
//! scenario for each rule, and `random.rs` random ones from seeds.

mod consumers;
mod damaged;
mod dirs;
mod isr;
mod many_partitions;
mod random;
mod scenarios;

use super::{ReplicaEnv, ReplicaManager};
use crate::api::{RequestContext, produce};
use crate::config::{ClusterConfig, Timing};
use crate::controller::image::{BrokerImage, MetadataDelta, MetadataImage, TopicImage};
use crate::controller::record::{ConfigResource, PartitionState};
use crate::data_loss::StoreLosses;
use crate::io::{Ctx, Effect, RequestToken, Wake};
use crate::observe::{Event, EventKind, ReplicaSnapshot, SnapshotScope};
use crate::replica::verification::VerificationResults;
use crate::rpc::{Rpc, RpcPurpose, RpcResult};
use crate::testing::{Harness, MemoryStore};
use crate::time::Instant;
use kafka_protocol::messages as m;
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::produce_response::PartitionProduceResponse;
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::codec::{Request, RequestHeader, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, ConnectionId, DirectoryId, PartitionId, TopicId};
use kafkarium_protocol::peer::{
    AlterPartitionItem, AlterPartitionResponse, AlterPartitionResult, PeerBody, PeerMessage, PeerRequest, PeerResponse,
};
use kafkarium_protocol::records::BatchBuilder;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

/// The controller is not one of the brokers.
const CONTROLLER: BrokerId = BrokerId(99);
const TOPIC: TopicId = TopicId(uuid::Uuid::from_u128(7));
/// The brokers' wall time.
const NOW_MS: i64 = 1_704_067_200_000;
const TOPIC_NAME: &str = "orders";
const P0: PartitionId = PartitionId { topic: TOPIC, partition: 0 };

/// One broker.
#[derive(Debug, Clone)]
struct Node {
    harness: Harness,
    replicas: ReplicaManager,
    rpc: Rpc,
    image: Arc<MetadataImage>,
    broker_epoch: i64,
    is_up: bool,
    /// Writes that are not reported as safe yet: sequence number and number of operations.
    unpersisted_writes: VecDeque<(u64, usize)>,
    persisted_ops: usize,
    responses: BTreeMap<u64, Response>,
    done_without_response: BTreeSet<u64>,
    events: Vec<Event>,
}

#[derive(Debug, Clone)]
struct World {
    config: ClusterConfig,
    nodes: BTreeMap<BrokerId, Node>,
    /// The controller's metadata.
    image: MetadataImage,
    messages: VecDeque<(BrokerId, BrokerId, PeerMessage)>,
    /// Links that drop messages, by sender and receiver.
    cut: BTreeSet<(BrokerId, BrokerId)>,
    /// Brokers that receive no metadata.
    without_metadata: BTreeSet<BrokerId>,
    /// Brokers whose disks do not respond.
    slow_disks: BTreeSet<BrokerId>,
    /// The controller's error for AlterPartition, instead of a decision.
    isr_error: Option<ErrorCode>,
    last_token: u64,
    now: Instant,
}

fn ids(numbers: &[i32]) -> Vec<BrokerId> {
    numbers.iter().copied().map(BrokerId).collect()
}

/// A batch of records with a value each.
fn batch(values: &[&str]) -> Batch {
    let builder = values.iter().fold(BatchBuilder::new(), |builder, value| builder.value(NOW_MS, value.as_bytes()));
    builder.build().expect("a batch")
}

fn topic_name() -> m::TopicName {
    m::TopicName(StrBytes::from_static_str(TOPIC_NAME))
}

impl World {
    /// This many brokers, registered and unfenced, without topics.
    fn new(brokers: i32) -> World {
        let mut world = World {
            config: ClusterConfig::preset(Timing::Lab, "test", usize::try_from(brokers).expect("a few")),
            nodes: BTreeMap::new(),
            image: MetadataImage::default(),
            messages: VecDeque::new(),
            cut: BTreeSet::new(),
            without_metadata: BTreeSet::new(),
            slow_disks: BTreeSet::new(),
            isr_error: None,
            last_token: 0,
            now: Instant::from_millis(10_000),
        };
        for number in 1..=brokers {
            let id = BrokerId(number);
            let mut harness = Harness::new(number);
            harness.now = world.now;
            world.nodes.insert(
                id,
                Node {
                    harness,
                    replicas: ReplicaManager::default(),
                    rpc: Rpc::default(),
                    image: Arc::default(),
                    broker_epoch: -1,
                    is_up: false,
                    unpersisted_writes: VecDeque::new(),
                    persisted_ops: 0,
                    responses: BTreeMap::new(),
                    done_without_response: BTreeSet::new(),
                    events: Vec::new(),
                },
            );
            world.start(number);
        }
        world
    }

    /// A topic with one partition: replicas in order, the first leads, all are in sync.
    fn with_topic(brokers: i32, replicas: &[i32]) -> World {
        let mut world = World::new(brokers);
        world.create_partition(P0, replicas);
        world.run_until_idle();
        world
    }

    fn create_partition(&mut self, id: PartitionId, replicas: &[i32]) {
        let topic = self.image.topics.entry(id.topic).or_insert_with(|| {
            Arc::new(TopicImage { name: TOPIC_NAME.to_owned(), id: id.topic, partitions: BTreeMap::new() })
        });
        self.image.topic_ids.insert(TOPIC_NAME.to_owned(), id.topic);
        let replicas = ids(replicas);
        let state = PartitionState {
            isr: replicas.clone(),
            elr: Vec::new(),
            last_known_elr: Vec::new(),
            adding: Vec::new(),
            removing: Vec::new(),
            leader: replicas.first().copied(),
            leader_epoch: 0,
            partition_epoch: 0,
            is_recovering: false,
            last_in_sync: Vec::new(),
            damaged: Vec::new(),
            replicas,
        };
        Arc::make_mut(topic).partitions.insert(id.partition, state);
        self.publish(MetadataDelta { partitions: [id].into(), ..MetadataDelta::default() });
    }

    fn state(&self, id: PartitionId) -> &PartitionState {
        self.image.partition(id).expect("the partition exists")
    }

    /// The controller changes a partition.
    fn change_partition(&mut self, id: PartitionId, change: impl FnOnce(&mut PartitionState)) {
        let topic = Arc::make_mut(self.image.topics.get_mut(&id.topic).expect("the topic exists"));
        let state = topic.partitions.get_mut(&id.partition).expect("the partition exists");
        let old_leader = state.leader;
        change(state);
        state.partition_epoch += 1;
        if state.leader != old_leader {
            state.leader_epoch += 1;
        }
        self.publish(MetadataDelta { partitions: [id].into(), ..MetadataDelta::default() });
    }

    /// Another leader, with an ISR.
    fn elect(&mut self, leader: i32, isr: &[i32]) {
        self.change_partition(P0, |state| {
            state.leader = Some(BrokerId(leader));
            state.isr = ids(isr);
        });
        self.run_until_idle();
    }

    fn set_config(&mut self, key: &str, value: &str) {
        let resource = ConfigResource::Topic(TOPIC_NAME.to_owned());
        self.image.configs.entry(resource.clone()).or_default().insert(key.to_owned(), value.to_owned());
        self.publish(MetadataDelta { configs: [resource].into(), ..MetadataDelta::default() });
        self.run_until_idle();
    }

    /// Another leader and another `min.insync.replicas` in one change of the metadata.
    fn elect_with_min_isr(&mut self, leader: i32, isr: &[i32], min_insync_replicas: &str) {
        self.without_metadata.extend(self.nodes.keys());
        self.set_config("min.insync.replicas", min_insync_replicas);
        self.elect(leader, isr);
        self.without_metadata.clear();
        let configs = [ConfigResource::Topic(TOPIC_NAME.to_owned())].into();
        self.publish(MetadataDelta { configs, partitions: [P0].into(), ..MetadataDelta::default() });
    }

    fn set_fenced(&mut self, broker: i32, fenced: bool) {
        self.image.brokers.get_mut(&BrokerId(broker)).expect("registered").fenced = fenced;
        self.publish(MetadataDelta { brokers: [BrokerId(broker)].into(), ..MetadataDelta::default() });
    }

    /// All brokers that receive metadata apply the change.
    fn publish(&mut self, delta: MetadataDelta) {
        self.image.end_offset += 1;
        let image = Arc::new(self.image.clone());
        let receivers: Vec<BrokerId> = self
            .nodes
            .iter()
            .filter(|(id, node)| node.is_up && !self.without_metadata.contains(id))
            .map(|(id, _)| *id)
            .collect();
        for id in receivers {
            self.nodes.get_mut(&id).expect("a broker").image = Arc::clone(&image);
            self.step(id, |replicas, cx, rpc, env| replicas.apply_metadata(cx, rpc, env, &delta));
        }
    }

    /// A broker receives all metadata that it has missed.
    fn catch_up_metadata(&mut self, broker: i32) {
        let id = BrokerId(broker);
        self.without_metadata.remove(&id);
        let image = Arc::new(self.image.clone());
        let node = self.nodes.get_mut(&id).expect("a broker");
        if node.is_up {
            node.image = image;
            let delta = MetadataDelta { is_snapshot: true, ..MetadataDelta::default() };
            self.step(id, |replicas, cx, rpc, env| replicas.apply_metadata(cx, rpc, env, &delta));
        }
    }

    /// A broker starts (again), registers and is unfenced.
    fn start(&mut self, broker: i32) {
        let id = BrokerId(broker);
        let broker_epoch = self.image.end_offset + 100;
        self.image.end_offset += 1;
        self.image.brokers.insert(
            id,
            BrokerImage {
                broker_epoch,
                incarnation: uuid::Uuid::from_u128(u128::from(broker_epoch.unsigned_abs())),
                directory: DirectoryId(uuid::Uuid::from_u128(u128::from(broker.unsigned_abs()))),
                host: format!("host-{broker}"),
                port: 9092,
                rack: Some(format!("rack-{broker}")),
                fenced: false,
                in_controlled_shutdown: false,
                is_controller: false,
            },
        );
        let node = self.nodes.get_mut(&id).expect("a broker");
        node.replicas =
            node.harness.step(|cx| ReplicaManager::recover(cx, StoreLosses::read(cx.log()))).expect("a readable store");
        node.rpc = Rpc::default();
        node.is_up = true;
        node.broker_epoch = broker_epoch;
        node.harness.now = self.now;
        self.publish(MetadataDelta { brokers: [id].into(), ..MetadataDelta::default() });
        self.catch_up_metadata(broker);
    }

    /// A broker dies. With `power_lost` it loses what was not safe, else all that it wrote stays.
    fn kill(&mut self, broker: i32, power_lost: bool) {
        let id = BrokerId(broker);
        let node = self.nodes.get_mut(&id).expect("a broker");
        node.is_up = false;
        if power_lost {
            node.harness.store = MemoryStore::replayed(&node.harness.store.ops()[..node.persisted_ops]);
        }
        node.unpersisted_writes.clear();
        node.persisted_ops = node.harness.store.ops().len();
        node.responses.clear();
        self.messages.retain(|(from, to, _)| *from != id && *to != id);
        self.slow_disks.remove(&id);
        for other in self.nodes.keys().copied().collect::<Vec<_>>() {
            if self.nodes[&other].is_up {
                for result in self.nodes.get_mut(&other).expect("a broker").rpc.fail_peer(id) {
                    self.on_result(other, result);
                }
            }
        }
    }

    fn on_result(&mut self, id: BrokerId, result: RpcResult) {
        self.step(id, |replicas, cx, rpc, env| match result.request.purpose {
            RpcPurpose::ReplicaFetch => replicas.on_fetch_result(cx, rpc, env, result),
            RpcPurpose::AlterPartition => replicas.on_alter_partition_result(cx, rpc, env, result),
            other => panic!("replicas do not ask for {other:?}"),
        });
    }

    fn step<T>(
        &mut self,
        id: BrokerId,
        run: impl FnOnce(&mut ReplicaManager, &mut Ctx, &mut Rpc, &ReplicaEnv) -> T,
    ) -> T {
        let config = &self.config;
        let node = self.nodes.get_mut(&id).expect("a broker");
        let Node { harness, replicas, rpc, image, broker_epoch, .. } = node;
        harness.now = self.now;
        let env = ReplicaEnv {
            config,
            broker: id,
            broker_epoch: Some(*broker_epoch),
            image,
            controller: Some(CONTROLLER),
            is_fenced: false,
        };
        let result = harness.step(|cx| run(replicas, cx, rpc, &env));
        for effect in node.harness.take_effects() {
            match effect {
                Effect::Persist { seq, .. } => node.unpersisted_writes.push_back((seq, node.harness.store.ops().len())),
                Effect::Send { to, message } => self.messages.push_back((id, to, message)),
                Effect::Respond { token, response } => {
                    assert!(node.responses.insert(token.0, response).is_none(), "a request is answered once");
                }
                Effect::NoResponse { token } => {
                    node.done_without_response.insert(token.0);
                }
                Effect::Emit(event) => node.events.push(event),
                Effect::CloseConnection(_) | Effect::Mute { .. } | Effect::ShutdownComplete => {}
            }
        }
        result
    }

    /// Reports a broker's writes as safe.
    fn persist(&mut self, broker: i32) {
        let id = BrokerId(broker);
        while let Some((seq, ops)) = self.nodes.get_mut(&id).and_then(|node| node.unpersisted_writes.pop_front()) {
            self.nodes.get_mut(&id).expect("a broker").persisted_ops = ops;
            self.step(id, |replicas, cx, rpc, env| replicas.on_persisted(cx, rpc, env, seq));
        }
    }

    fn deliver(&mut self, from: BrokerId, to: BrokerId, message: PeerMessage) {
        if self.cut.contains(&(from, to)) {
            return;
        }
        if to == CONTROLLER {
            self.handle_alter_partition(from, message);
            return;
        }
        if !self.nodes.get(&to).is_some_and(|node| node.is_up) {
            return;
        }
        match message.body {
            PeerBody::Request(PeerRequest::ReplicaFetch(fetch)) => self.step(to, |replicas, cx, rpc, env| {
                replicas.on_peer_fetch(cx, rpc, env, from, message.correlation_id, fetch);
            }),
            PeerBody::Response(response) => {
                let request = self.nodes.get_mut(&to).expect("a broker").rpc.take_request(from, message.correlation_id);
                if let Some(request) = request {
                    self.on_result(to, RpcResult { request, outcome: Ok(response) });
                }
            }
            PeerBody::Request(other) => panic!("nobody here answers {other:?}"),
        }
    }

    /// The controller decides an AlterPartition (`ReplicationControlManager.alterPartition`).
    fn handle_alter_partition(&mut self, from: BrokerId, message: PeerMessage) {
        let PeerBody::Request(PeerRequest::AlterPartition(request)) = message.body else { return };
        let registered = self.image.brokers.get(&request.broker).map(|broker| broker.broker_epoch);
        let mut results = Vec::new();
        for item in &request.partitions {
            let error = self.isr_error.unwrap_or_else(|| self.validate_isr_change(request.broker, item));
            if error.is_none() {
                self.change_partition(item.partition, |state| {
                    state.isr = item.new_isr.iter().map(|(id, _)| *id).collect();
                    state.damaged.retain(|damaged| !state.isr.contains(&damaged.broker));
                    if !state.adding.is_empty() && state.adding.iter().all(|id| state.isr.contains(id)) {
                        let removing = std::mem::take(&mut state.removing);
                        state.adding.clear();
                        state.replicas.retain(|id| !removing.contains(id));
                        state.isr.retain(|id| !removing.contains(id));
                    }
                });
            }
            let state = self.state(item.partition);
            results.push(AlterPartitionResult {
                partition: item.partition,
                error,
                leader: state.leader,
                leader_epoch: state.leader_epoch,
                isr: state.isr.clone(),
                partition_epoch: state.partition_epoch,
                is_recovering: false,
            });
        }
        let error =
            if registered == Some(request.broker_epoch) { ErrorCode::None } else { ErrorCode::StaleBrokerEpoch };
        let response = AlterPartitionResponse { error, partitions: results };
        let body = PeerBody::Response(PeerResponse::AlterPartition(response));
        let reply = PeerMessage { correlation_id: message.correlation_id, cause: None, body };
        self.messages.push_back((CONTROLLER, from, reply));
    }

    fn validate_isr_change(&self, sender: BrokerId, item: &AlterPartitionItem) -> ErrorCode {
        let state = self.state(item.partition);
        let is_stale = |(id, epoch): &(BrokerId, i64)| {
            !self.image.is_active(*id) || (*epoch != -1 && self.image.brokers[id].broker_epoch != *epoch)
        };
        if item.leader_epoch < state.leader_epoch {
            ErrorCode::FencedLeaderEpoch
        } else if state.leader != Some(sender) {
            ErrorCode::InvalidRequest
        } else if item.partition_epoch != state.partition_epoch {
            ErrorCode::InvalidUpdateVersion
        } else if item.new_isr.iter().any(is_stale) {
            ErrorCode::IneligibleReplica
        } else {
            ErrorCode::None
        }
    }

    /// Delivers and persists until nothing moves. Time is paused.
    fn run_until_idle(&mut self) {
        loop {
            let mut has_moved = false;
            for id in self.nodes.keys().copied().collect::<Vec<_>>() {
                let node = &self.nodes[&id];
                if node.is_up && !self.slow_disks.contains(&id) && !node.unpersisted_writes.is_empty() {
                    self.persist(id.0);
                    has_moved = true;
                }
            }
            while let Some((from, to, message)) = self.messages.pop_front() {
                self.deliver(from, to, message);
                has_moved = true;
            }
            if !has_moved {
                return;
            }
        }
    }

    /// Advances the time, with everything that is due.
    fn advance(&mut self, milliseconds: u64) {
        let until = self.now.plus_millis(milliseconds);
        self.run_until_idle();
        loop {
            let due = |node: &Node| Wake::earlier(node.replicas.next_wake(), node.rpc.next_wake()).map(|wake| wake.at);
            let next = self.nodes.values().filter(|node| node.is_up).filter_map(due).min();
            let Some(at) = next.filter(|at| *at <= until) else { break };
            self.now = self.now.max(at);
            for id in self.nodes.keys().copied().collect::<Vec<_>>() {
                if self.nodes[&id].is_up {
                    for result in self.nodes.get_mut(&id).expect("a broker").rpc.expire(self.now) {
                        self.on_result(id, result);
                    }
                    self.step(id, |replicas, cx, rpc, env| replicas.on_wake(cx, rpc, env));
                }
            }
            self.run_until_idle();
        }
        self.now = until;
    }

    /// A client's request; its response is found by the returned number.
    fn request(&mut self, broker: i32, version: i16, request: Request) -> u64 {
        self.last_token += 1;
        let token = RequestToken(self.last_token);
        let header =
            RequestHeader { api: request.api(), version, correlation_id: 0, client_id: None, client_host: None };
        let caller = RequestContext { token, connection: ConnectionId(1), header, client: None, login: None };
        self.step(BrokerId(broker), |replicas, cx, rpc, env| match request {
            // No coordinator is asked.
            Request::Produce(request) => replicas.run_step(cx, rpc, env, |replicas, cx| {
                produce::append_records(replicas, cx, env, &caller, request, &VerificationResults::default());
            }),
            Request::Fetch(request) => replicas.handle_request(cx, rpc, env, &caller, &request),
            Request::ListOffsets(request) => replicas.handle_request(cx, rpc, env, &caller, &request),
            Request::DeleteRecords(request) => replicas.handle_request(cx, rpc, env, &caller, &request),
            Request::OffsetForLeaderEpoch(request) => replicas.handle_request(cx, rpc, env, &caller, &request),
            Request::DescribeProducers(request) => replicas.handle_request(cx, rpc, env, &caller, &request),
            Request::DescribeLogDirs(request) => replicas.handle_request(cx, rpc, env, &caller, &request),
            Request::AlterReplicaLogDirs(request) => replicas.handle_request(cx, rpc, env, &caller, &request),
            other => panic!("{} is none of the replicas'", other.api().name()),
        });
        token.0
    }

    fn response(&mut self, broker: i32, token: u64) -> Option<Response> {
        self.nodes.get_mut(&BrokerId(broker)).expect("a broker").responses.remove(&token)
    }

    fn produce_batch(&mut self, broker: i32, acks: i16, timeout_ms: i32, batch: &Batch) -> u64 {
        let data = PartitionProduceData::default().with_index(0).with_records(Some(batch.to_bytes()));
        let topic = TopicProduceData::default().with_name(topic_name()).with_partition_data(vec![data]);
        let request =
            m::ProduceRequest::default().with_acks(acks).with_timeout_ms(timeout_ms).with_topic_data(vec![topic]);
        self.request(broker, 9, Request::Produce(request))
    }

    fn produce(&mut self, broker: i32, acks: i16, values: &[&str]) -> u64 {
        self.produce_batch(broker, acks, 30_000, &batch(values))
    }

    /// The response to a produce request, if there is one.
    fn produce_response(&mut self, broker: i32, token: u64) -> Option<PartitionProduceResponse> {
        match self.response(broker, token)? {
            Response::Produce(mut response) => response.responses.pop()?.partition_responses.pop(),
            other => panic!("{:?} is no answer to Produce", ApiKey::name(other.api())),
        }
    }

    fn replica(&self, broker: i32) -> ReplicaSnapshot {
        let node = &self.nodes[&BrokerId(broker)];
        let scope = SnapshotScope { partitions: Some(vec![P0]), ..SnapshotScope::default() };
        node.replicas.snapshot(&scope).pop().expect("a replica")
    }

    fn has_replica(&self, broker: i32) -> bool {
        let node = &self.nodes[&BrokerId(broker)];
        !node.replicas.snapshot(&SnapshotScope { partitions: Some(vec![P0]), ..SnapshotScope::default() }).is_empty()
    }

    /// The batches of a broker's replica.
    fn log(&self, broker: i32) -> Vec<Batch> {
        let id = self.replica(broker).log;
        self.nodes[&BrokerId(broker)].harness.store.batches(id).to_vec()
    }

    fn events(&self, broker: i32) -> impl Iterator<Item = &EventKind> {
        self.nodes[&BrokerId(broker)].events.iter().map(|event| &event.kind)
    }

    fn cut(&mut self, a: i32, b: i32) {
        self.cut.extend([(BrokerId(a), BrokerId(b)), (BrokerId(b), BrokerId(a))]);
    }

    fn isr(&self) -> BTreeSet<i32> {
        self.state(P0).isr.iter().map(|id| id.0).collect()
    }
}

fn error_code(response: Option<PartitionProduceResponse>) -> Option<ErrorCode> {
    response.map(|response| ErrorCode::from_code(response.error_code))
}
