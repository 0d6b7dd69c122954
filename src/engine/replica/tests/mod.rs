//! The replica manager in a small cluster: a simulated network, disks that persist on command, and
//! a scripted controller. `scenarios.rs` has a scenario for each rule, and `random.rs` random ones
//! from seeds.

mod consumers;
mod damaged;
mod dirs;
mod isr;
mod many_partitions;
mod random;
mod scenarios;

use super::{ReplicaManager, ReplicaManagerContext};
use crate::api::produce;
use crate::api::request_context::RequestContext;
use crate::controller::image::{BrokerImage, MetadataDelta, MetadataImage, TopicImage};
use crate::controller::record::{ConfigResource, PartitionState};
use crate::data_loss::StoreDataLoss;
use crate::io::{Ctx, Input};
use crate::observe::{BrokerSnapshotScope, EventKind, ReplicaStateReport};
use crate::replica::verification::TxnVerificationResults;
use crate::rpc::{RpcPurpose, RpcTracker};
use crate::test_cluster::{Envelope, Fixture, TestCluster, rpc_results};
use crate::testing::MemoryStore;
use kafka_protocol::messages as m;
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::produce_response::PartitionProduceResponse;
use kafka_protocol::protocol::StrBytes;
use kafkarium_base::time::{Instant, Wake};
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, ConnectionId, PartitionId, TopicId};
use kafkarium_protocol::peer::{
    AlterPartitionItem, AlterPartitionResponse, AlterPartitionResult, PeerMessage, PeerMessageBody,
    PeerRequest, PeerResponse,
};
use kafkarium_protocol::records::BatchBuilder;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The controller is not one of the brokers.
const CONTROLLER: BrokerId = BrokerId(99);
const TOPIC: TopicId = TopicId(uuid::Uuid::from_u128(7));
/// The brokers' wall time at their first start.
const NOW_MS: i64 = crate::testing::START_WALL_MS + 10_000;
const TOPIC_NAME: &str = "orders";
const P0: PartitionId = PartitionId { topic: TOPIC, partition: 0 };

/// A running broker.
#[derive(Clone)]
struct QuorumProcess {
    replicas: ReplicaManager,
    rpc: RpcTracker,
    image: Arc<MetadataImage>,
    broker_epoch: i64,
}

/// Runs the replica manager alone, with a scripted controller.
#[derive(Clone, Default)]
struct ReplicaFixture {
    /// The controller's metadata.
    image: MetadataImage,
    /// Brokers that receive no metadata.
    without_metadata: BTreeSet<BrokerId>,
    /// The controller's error for AlterPartition, instead of a decision.
    isr_error: Option<ErrorCode>,
}

type World = TestCluster<ReplicaFixture>;

fn ids(numbers: &[i32]) -> Vec<BrokerId> {
    numbers.iter().copied().map(BrokerId).collect()
}

/// A batch of records with a value each.
fn batch(values: &[&str]) -> Batch {
    let builder = values.iter().fold(BatchBuilder::new(), |builder, value| {
        builder.with_keyless_record(NOW_MS, value.as_bytes())
    });
    builder.build().expect("a batch")
}

fn topic_name() -> m::TopicName {
    m::TopicName(StrBytes::from_static_str(TOPIC_NAME))
}

impl Fixture for ReplicaFixture {
    type QuorumProcess = QuorumProcess;

    /// A broker starts (again), registers and is unfenced.
    fn start(world: &mut World, id: BrokerId) {
        let BrokerId(broker) = id;
        let broker_epoch = world.fixture.image.end_offset + 100;
        world.fixture.image.end_offset += 1;
        let registration = BrokerImage {
            broker_epoch,
            incarnation: uuid::Uuid::from_u128(u128::from(broker_epoch.unsigned_abs())),
            directory: world.node(id).directory,
            host: format!("host-{broker}"),
            port: 9092,
            rack: Some(format!("rack-{broker}")),
            fenced: false,
            in_controlled_shutdown: false,
            is_controller: false,
        };
        world.fixture.image.brokers.insert(id, registration);
        world.recover(id, broker_epoch, Arc::default());
        world.publish(MetadataDelta { brokers: [id].into(), ..MetadataDelta::default() });
        world.catch_up_metadata(broker);
    }

    fn on_input(world: &mut World, id: BrokerId, input: Input) {
        let now = world.now;
        for result in rpc_results(&mut world.process_mut(id).rpc, now, &input) {
            world.step(id, |replicas, cx, rpc, env| match result.request.purpose {
                RpcPurpose::ReplicaFetch | RpcPurpose::ReplicaFetchProbe => {
                    replicas.on_fetch_result(cx, rpc, env, result)
                }
                RpcPurpose::AlterPartition => {
                    replicas.on_alter_partition_result(cx, rpc, env, result)
                }
                other => panic!("replicas do not send {other:?}"),
            });
        }
        world.step(id, |replicas, cx, rpc, env| match input {
            Input::Wake => replicas.on_wake(cx, rpc, env),
            Input::Persisted { seq } => replicas.on_persisted(cx, rpc, env, seq),
            Input::Peer {
                from,
                message: PeerMessage { correlation_id, body: PeerMessageBody::Request(request), .. },
            } => {
                let PeerRequest::ReplicaFetch(fetch) = request else { panic!("no broker here handles {request:?}") };
                replicas.on_follower_fetch(cx, rpc, env, from, correlation_id, fetch);
            }
            Input::Request { token, connection, header, request } => {
                let caller = RequestContext { token, connection, header, client: None, login: None, injected: None };
                handle_request(replicas, cx, rpc, env, &caller, request);
            }
            _ => {}
        });
    }

    fn next_wake(process: &QuorumProcess) -> Option<Wake> {
        Wake::earlier(process.replicas.next_wake(), process.rpc.next_wake())
    }

    fn intercept(world: &mut World, (from, to, message): Envelope) -> Option<Envelope> {
        if to != CONTROLLER {
            return Some((from, to, message));
        }
        world.handle_alter_partition(from, message);
        None
    }
}

fn handle_request(
    replicas: &mut ReplicaManager,
    cx: &mut Ctx,
    rpc: &mut RpcTracker,
    env: &ReplicaManagerContext,
    caller: &RequestContext,
    request: Request,
) {
    match request {
        // No coordinator is asked.
        Request::Produce(request) => replicas.with_step(cx, rpc, env, |replicas, cx| {
            produce::append_records(
                replicas,
                cx,
                env,
                caller,
                request,
                &TxnVerificationResults::default(),
            );
        }),
        Request::Fetch(request) => replicas.handle_request(cx, rpc, env, caller, &request),
        Request::ListOffsets(request) => replicas.handle_request(cx, rpc, env, caller, &request),
        Request::DeleteRecords(request) => replicas.handle_request(cx, rpc, env, caller, &request),
        Request::OffsetForLeaderEpoch(request) => {
            replicas.handle_request(cx, rpc, env, caller, &request)
        }
        Request::DescribeProducers(request) => {
            replicas.handle_request(cx, rpc, env, caller, &request)
        }
        Request::DescribeLogDirs(request) => {
            replicas.handle_request(cx, rpc, env, caller, &request)
        }
        Request::AlterReplicaLogDirs(request) => {
            replicas.handle_request(cx, rpc, env, caller, &request)
        }
        other => panic!("{} is none of the replicas'", other.api().name()),
    }
}

impl World {
    /// This many brokers, registered and unfenced, without topics.
    fn new(brokers: i32) -> World {
        let mut world = World::stopped(brokers, 0);
        world.now = Instant::from_millis(10_000);
        world.start_all();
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
        let topic = self.fixture.image.topics.entry(id.topic).or_insert_with(|| {
            Arc::new(TopicImage {
                name: TOPIC_NAME.to_owned(),
                id: id.topic,
                partitions: BTreeMap::new(),
            })
        });
        self.fixture.image.topic_ids.insert(TOPIC_NAME.to_owned(), id.topic);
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
        Arc::make_mut(topic).partitions.insert(id.partition, Arc::new(state));
        self.publish(MetadataDelta { partitions: [id].into(), ..MetadataDelta::default() });
    }

    fn state(&self, id: PartitionId) -> &PartitionState {
        self.fixture.image.partition(id).expect("the partition exists")
    }

    /// The controller changes a partition.
    fn change_partition(&mut self, id: PartitionId, change: impl FnOnce(&mut PartitionState)) {
        let topic =
            Arc::make_mut(self.fixture.image.topics.get_mut(&id.topic).expect("the topic exists"));
        let state =
            Arc::make_mut(topic.partitions.get_mut(&id.partition).expect("the partition exists"));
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
        self.fixture
            .image
            .configs
            .entry(resource.clone())
            .or_default()
            .insert(key.to_owned(), value.to_owned());
        self.publish(MetadataDelta { configs: [resource].into(), ..MetadataDelta::default() });
        self.run_until_idle();
    }

    /// Another leader and another `min.insync.replicas` in one change of the metadata.
    fn elect_with_min_isr(&mut self, leader: i32, isr: &[i32], min_insync_replicas: &str) {
        self.fixture.without_metadata.extend(self.nodes.keys());
        self.set_config("min.insync.replicas", min_insync_replicas);
        self.elect(leader, isr);
        self.fixture.without_metadata.clear();
        let configs = [ConfigResource::Topic(TOPIC_NAME.to_owned())].into();
        self.publish(MetadataDelta {
            configs,
            partitions: [P0].into(),
            ..MetadataDelta::default()
        });
    }

    fn set_fenced(&mut self, broker: i32, fenced: bool) {
        self.fixture.image.brokers.get_mut(&BrokerId(broker)).expect("registered").fenced = fenced;
        self.publish(MetadataDelta {
            brokers: [BrokerId(broker)].into(),
            ..MetadataDelta::default()
        });
    }

    /// All brokers that receive metadata apply the change.
    fn publish(&mut self, delta: MetadataDelta) {
        self.fixture.image.end_offset += 1;
        let image = Arc::new(self.fixture.image.clone());
        for id in self.ids() {
            if self.is_up(id) && !self.fixture.without_metadata.contains(&id) {
                self.process_mut(id).image = Arc::clone(&image);
                self.step(id, |replicas, cx, rpc, env| {
                    replicas.apply_metadata(cx, rpc, env, &delta)
                });
            }
        }
    }

    /// A broker receives all metadata that it has missed.
    fn catch_up_metadata(&mut self, broker: i32) {
        let id = BrokerId(broker);
        self.fixture.without_metadata.remove(&id);
        if self.is_up(id) {
            self.process_mut(id).image = Arc::new(self.fixture.image.clone());
            let delta = MetadataDelta { is_snapshot: true, ..MetadataDelta::default() };
            self.step(id, |replicas, cx, rpc, env| replicas.apply_metadata(cx, rpc, env, &delta));
        }
    }

    /// Creates a broker's process from its store, without a registration.
    fn recover(&mut self, id: BrokerId, broker_epoch: i64, image: Arc<MetadataImage>) {
        self.with_node(id, |node, _, _| {
            let replicas = node
                .harness
                .step(|cx| ReplicaManager::recover(cx, StoreDataLoss::read(cx.log_reader())));
            let replicas = replicas.expect("a readable store");
            node.process =
                Some(QuorumProcess { replicas, rpc: RpcTracker::default(), image, broker_epoch });
        });
    }

    /// A broker dies, and loses what was not safe.
    fn power_loss(&mut self, broker: i32) {
        let ops = self.node(broker).persisted_ops;
        self.power_loss_after(broker, ops);
        self.kill(broker);
    }

    fn step<T>(
        &mut self,
        id: BrokerId,
        run: impl FnOnce(&mut ReplicaManager, &mut Ctx, &mut RpcTracker, &ReplicaManagerContext) -> T,
    ) -> T {
        self.with_node(id, |node, _, config| {
            let QuorumProcess { replicas, rpc, image, broker_epoch } =
                node.process.as_mut().expect("it runs");
            let broker_epoch = Some(*broker_epoch);
            let controller = Some(CONTROLLER);
            let env = ReplicaManagerContext {
                config,
                broker: id,
                broker_epoch,
                image,
                controller,
                is_fenced: false,
            };
            node.harness.step(|cx| run(replicas, cx, rpc, &env))
        })
    }

    /// The controller decides an AlterPartition (`ReplicationControlManager.alterPartition`).
    fn handle_alter_partition(&mut self, from: BrokerId, message: PeerMessage) {
        let PeerMessageBody::Request(PeerRequest::AlterPartition(request)) = message.body else {
            return;
        };
        let registered =
            self.fixture.image.brokers.get(&request.broker).map(|broker| broker.broker_epoch);
        let mut results = Vec::new();
        for item in &request.partitions {
            let error = self
                .fixture
                .isr_error
                .unwrap_or_else(|| self.validate_isr_change(request.broker, item));
            if error.is_none() {
                self.change_partition(item.partition, |state| {
                    state.isr = item.new_isr.iter().map(|(id, _)| *id).collect();
                    state.damaged.retain(|damaged| !state.isr.contains(&damaged.broker));
                    if !state.adding.is_empty()
                        && state.adding.iter().all(|id| state.isr.contains(id))
                    {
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
                elr: state.elr.clone(),
                partition_epoch: state.partition_epoch,
                is_recovering: false,
            });
        }
        let error = if registered == Some(request.broker_epoch) {
            ErrorCode::None
        } else {
            ErrorCode::StaleBrokerEpoch
        };
        let response = AlterPartitionResponse { error, partitions: results };
        let body = PeerMessageBody::Response(PeerResponse::AlterPartition(response));
        let reply = PeerMessage::new(message.correlation_id, body);
        self.messages.push_back((CONTROLLER, from, reply));
    }

    fn validate_isr_change(&self, sender: BrokerId, item: &AlterPartitionItem) -> ErrorCode {
        let state = self.state(item.partition);
        let is_stale = |(id, epoch): &(BrokerId, i64)| {
            !self.fixture.image.is_broker_active(*id)
                || (*epoch != -1 && self.fixture.image.brokers[id].broker_epoch != *epoch)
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

    fn produce_batch(&mut self, broker: i32, acks: i16, timeout_ms: i32, batch: &Batch) -> u64 {
        let data =
            PartitionProduceData::default().with_index(0).with_records(Some(batch.to_bytes()));
        let topic =
            TopicProduceData::default().with_name(topic_name()).with_partition_data(vec![data]);
        let request = m::ProduceRequest::default()
            .with_acks(acks)
            .with_timeout_ms(timeout_ms)
            .with_topic_data(vec![topic]);
        self.submit(broker, 9, Request::Produce(request))
    }

    fn produce(&mut self, broker: i32, acks: i16, values: &[&str]) -> u64 {
        self.produce_batch(broker, acks, 30_000, &batch(values))
    }

    /// The response to a produce request, if there is one.
    fn produce_response(&mut self, token: u64) -> Option<PartitionProduceResponse> {
        match self.responses.remove(&token)? {
            Response::Produce(mut response) => response.responses.pop()?.partition_responses.pop(),
            other => panic!("{:?} is no response to Produce", ApiKey::name(other.api())),
        }
    }

    fn find_replica(&self, broker: i32) -> Option<ReplicaStateReport> {
        let scope =
            BrokerSnapshotScope { partitions: Some(vec![P0]), ..BrokerSnapshotScope::default() };
        self.process(broker).replicas.snapshot(&scope).pop()
    }

    fn replica(&self, broker: i32) -> ReplicaStateReport {
        self.find_replica(broker).expect("a replica")
    }

    fn has_replica(&self, broker: i32) -> bool {
        self.find_replica(broker).is_some()
    }

    /// The batches of a broker's replica.
    fn log(&self, broker: i32) -> Vec<Batch> {
        let id = self.replica(broker).log;
        self.store(broker).batches(id).to_vec()
    }

    fn isr(&self) -> BTreeSet<i32> {
        self.state(P0).isr.iter().map(|id| id.0).collect()
    }
}

fn error_code(response: Option<PartitionProduceResponse>) -> Option<ErrorCode> {
    response.map(|response| ErrorCode::from_code(response.error_code))
}
