//! A controller for tests: its records are applied at once, as if a quorum of one broker had
//! committed them.

use crate::api::admin_handler::ControllerAdminRequestHandler;
use crate::controller::admin::AdminRequestOrigin;
use crate::controller::damaged::OrphanLog;
use crate::controller::image::{BrokerImage, MetadataDelta, MetadataImage};
use crate::controller::record::{MetadataRecord, PartitionState, decode, encode};
use crate::controller::{
    BrokerToControllerRequest, Controller, ControllerDecision, ControllerDecisionContext,
    ControllerDecisionResponse,
};
use kafka_protocol::messages::CreateTopicsRequest;
use kafka_protocol::messages::create_topics_request::{CreatableReplicaAssignment, CreatableTopic};
use kafka_protocol::protocol::StrBytes;
use kafkarium_base::config::{ClusterConfig, Timing};
use kafkarium_base::prng::Prng;
use kafkarium_base::time::Instant;
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::codec::{RequestHeader, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, DirectoryId, PartitionId};
use kafkarium_protocol::peer::*;
use std::collections::BTreeMap;
use uuid::Uuid;

/// A registration in the image.
pub(crate) fn build_broker_image(id: i32) -> BrokerImage {
    BrokerImage {
        broker_epoch: i64::from(id),
        incarnation: Uuid::from_u128(1),
        directory: directory_id(id),
        host: "localhost".to_owned(),
        port: u16::try_from(9_090 + id).expect("a small id"),
        rack: None,
        fenced: false,
        in_controlled_shutdown: false,
        is_controller: true,
    }
}

pub(crate) fn directory_id(id: i32) -> DirectoryId {
    DirectoryId(Uuid::from_u128(1_000 + u128::try_from(id).expect("a positive id")))
}

pub(crate) fn broker_ids(numbers: &[i32]) -> Vec<BrokerId> {
    numbers.iter().copied().map(BrokerId).collect()
}

/// A controller for tests, with its log and clock. Its records are committed at once.
pub(crate) struct ControllerHarness {
    pub controller: Controller,
    pub config: ClusterConfig,
    pub now: Instant,
    pub rng: Prng,
    /// Every record, in order.
    pub log: Vec<MetadataRecord>,
    pub last_decision: ControllerDecision,
    /// The sender of requests.
    pub principal: String,
    incarnations: u128,
}

impl ControllerHarness {
    /// A new cluster without brokers.
    pub(crate) fn new(brokers: usize) -> ControllerHarness {
        let config = ClusterConfig::for_timing(Timing::Lab, "test", brokers);
        let mut rng = Prng::new(7);
        let now = Instant::from_millis(1);

        let mut env = ControllerDecisionContext {
            now,
            wall_ms: 0,
            next_offset: 0,
            epoch: 1,
            rng: &mut rng,
            config: &config,
            high_watermark: 0,
        };
        let (controller, decision) = Controller::activate(MetadataImage::default(), &mut env);

        let last_decision = ControllerDecision::default();
        let principal = "User:app".to_owned();
        let mut harness = ControllerHarness {
            controller,
            config,
            now,
            rng,
            log: Vec::new(),
            last_decision,
            principal,
            incarnations: 0,
        };
        harness.append_decision(decision);
        harness
    }

    /// A cluster of this many unfenced brokers, from 1 up.
    pub(crate) fn with_brokers(brokers: i32) -> ControllerHarness {
        let mut harness =
            ControllerHarness::new(usize::try_from(brokers).expect("a positive number"));
        for id in 1..=brokers {
            harness.start_broker(id, -1);
        }
        harness
    }

    fn run_decision(
        &mut self,
        decide: impl FnOnce(&mut Controller, &mut ControllerDecisionContext) -> ControllerDecision,
    ) {
        let next_offset = self.end_offset();
        let mut env = ControllerDecisionContext {
            now: self.now,
            wall_ms: i64::try_from(self.now.as_millis()).expect("a short time"),
            next_offset,
            epoch: 1,
            rng: &mut self.rng,
            config: &self.config,
            high_watermark: next_offset,
        };
        let decision = decide(&mut self.controller, &mut env);
        self.append_decision(decision);
    }

    fn append_decision(&mut self, decision: ControllerDecision) {
        let base = self.end_offset();
        self.controller.apply_records(base, 1, &decision.records);
        self.log.extend(decision.records.iter().cloned());
        self.last_decision = decision;
    }

    pub(crate) fn end_offset(&self) -> i64 {
        i64::try_from(self.log.len()).expect("a short log")
    }

    pub(crate) fn image(&self) -> &MetadataImage {
        self.controller.image()
    }

    /// The image of a broker that reads the log.
    pub(crate) fn replayed_image(&self) -> MetadataImage {
        let mut image = MetadataImage::default();
        for (offset, record) in (0..).zip(&self.log) {
            let record = decode(&encode(record)).expect("it was just written");
            image.apply(offset, 1, &record, &mut MetadataDelta::default());
        }
        image
    }

    pub(crate) fn send_broker_request(
        &mut self,
        request: &BrokerToControllerRequest,
    ) -> PeerResponse {
        self.run_decision(|controller, env| controller.handle_broker_request(env, request));
        let reply = self.last_decision.reply.clone().expect("a request is answered");
        reply.into_peer_response().expect("a broker is answered")
    }

    pub(crate) fn send_admin_request(
        &mut self,
        api: ApiKey,
        request: &dyn ControllerAdminRequestHandler,
    ) -> Response {
        let header = RequestHeader {
            api,
            version: api.max_version(),
            correlation_id: 1,
            client_id: None,
            client_host: None,
        };
        self.send_admin_with_header(&header, request)
    }

    pub(crate) fn send_admin_with_header(
        &mut self,
        header: &RequestHeader,
        request: &dyn ControllerAdminRequestHandler,
    ) -> Response {
        let principal = self.principal.clone();
        let user = principal.trim_start_matches("User:");
        let client_id = header.client_id.as_deref().unwrap_or_default();
        let requester =
            AdminRequestOrigin { version: header.version, principal: &principal, user, client_id };
        self.run_decision(|controller, env| {
            controller.handle_admin_request(env, requester, request)
        });
        match self.last_decision.reply.clone() {
            Some(ControllerDecisionResponse::Client(response)) => response,
            other => panic!("a client is answered, not {other:?}"),
        }
    }

    /// Replaces the controller by one that continues with its image.
    pub(crate) fn replace_controller(&mut self) {
        let image = self.image().clone();
        self.run_decision(|controller, env| {
            let (other, decision) = Controller::activate(image, env);
            *controller = other;
            decision
        });
    }

    pub(crate) fn tick(&mut self) {
        self.run_decision(Controller::decide_due_work);
    }

    /// Advances the time, and does what is due.
    pub(crate) fn advance_time(&mut self, milliseconds: u64) {
        self.now = self.now.plus_millis(milliseconds);
        self.tick();
    }

    pub(crate) fn register_with_directory(
        &mut self,
        id: i32,
        disk: DirectoryId,
        previous_broker_epoch: i64,
    ) -> RegisterBrokerResponse {
        self.register_with_damage(id, disk, previous_broker_epoch, DamagedReplicas::default())
    }

    pub(crate) fn register_with_damage(
        &mut self,
        id: i32,
        disk: DirectoryId,
        previous_broker_epoch: i64,
        damage: DamagedReplicas,
    ) -> RegisterBrokerResponse {
        self.incarnations += 1;
        let request = RegisterBrokerRequest {
            broker: BrokerId(id),
            incarnation: Uuid::from_u128(self.incarnations),
            directory: disk,
            host: "localhost".to_owned(),
            port: 9_092,
            rack: None,
            previous_broker_epoch,
            is_controller: true,
            damage,
        };
        match self.send_broker_request(&BrokerToControllerRequest::Register(request)) {
            PeerResponse::RegisterBroker(response) => response,
            other => panic!("a registration is answered, not {other:?}"),
        }
    }

    pub(crate) fn register_broker(
        &mut self,
        id: i32,
        previous_broker_epoch: i64,
    ) -> RegisterBrokerResponse {
        self.register_with_directory(id, directory_id(id), previous_broker_epoch)
    }

    pub(crate) fn broker_epoch_of(&self, id: i32) -> i64 {
        self.image().brokers.get(&BrokerId(id)).map_or(-1, |broker| broker.broker_epoch)
    }

    pub(crate) fn send_heartbeat(
        &mut self,
        id: i32,
        applied: i64,
        want_fence: bool,
        want_shut_down: bool,
    ) -> BrokerHeartbeatResponse {
        self.send_heartbeat_with_damage(id, applied, (want_fence, want_shut_down), BTreeMap::new())
    }

    /// A healthy broker reports damaged replicas.
    pub(crate) fn report_damage(&mut self, id: i32, damaged: BTreeMap<PartitionId, i64>) {
        let applied = self.end_offset() - 1;
        self.send_heartbeat_with_damage(id, applied, (false, false), damaged);
    }

    fn send_heartbeat_with_damage(
        &mut self,
        id: i32,
        applied: i64,
        (want_fence, want_shut_down): (bool, bool),
        damaged: BTreeMap<PartitionId, i64>,
    ) -> BrokerHeartbeatResponse {
        let request = BrokerHeartbeatRequest {
            broker: BrokerId(id),
            broker_epoch: self.broker_epoch_of(id),
            current_metadata_offset: applied,
            want_fence,
            want_shut_down,
            damaged,
        };
        match self.send_broker_request(&BrokerToControllerRequest::Heartbeat(request)) {
            PeerResponse::BrokerHeartbeat(response) => response,
            other => panic!("a heartbeat is answered, not {other:?}"),
        }
    }

    /// A heartbeat of a healthy broker that has applied everything.
    pub(crate) fn send_healthy_heartbeat(&mut self, id: i32) -> BrokerHeartbeatResponse {
        let applied = self.end_offset() - 1;
        self.send_heartbeat(id, applied, false, false)
    }

    /// All sessions have expired, and no broker is fenced yet, as when all brokers were killed and
    /// return.
    pub(crate) fn expire_sessions(&mut self) {
        self.now = self.now.plus_millis(self.config.broker_session_timeout_ms);
    }

    /// Recreates topics from a broker's logs.
    pub(crate) fn recreate_orphan_topics(&mut self, broker: i32, orphans: &[OrphanLog]) {
        self.run_decision(|controller, env| {
            controller.restore_topics(env, BrokerId(broker), orphans)
        });
    }

    /// A broker registers and is unfenced.
    pub(crate) fn start_broker(&mut self, id: i32, previous_broker_epoch: i64) {
        assert_eq!(self.register_broker(id, previous_broker_epoch).error, ErrorCode::None);
        assert!(!self.send_healthy_heartbeat(id).is_fenced);
    }

    /// A broker sends no heartbeats for a session, the others do.
    pub(crate) fn expire_broker_session(&mut self, id: i32) {
        let half = self.config.broker_session_timeout_ms / 2 + 1;
        for _ in 0..2 {
            self.now = self.now.plus_millis(half);
            let others: Vec<i32> =
                self.image().brokers.keys().map(|broker| broker.0).filter(|b| *b != id).collect();
            for other in others {
                let is_fenced = self.image().brokers[&BrokerId(other)].fenced;
                if !is_fenced {
                    self.send_healthy_heartbeat(other);
                }
            }
            self.tick();
        }
    }

    /// A topic with these replicas, one list per partition.
    pub(crate) fn create_topic(&mut self, name: &str, replicas: &[&[i32]]) -> PartitionId {
        let assignments = (0..).zip(replicas).map(|(number, replicas)| {
            let replicas =
                replicas.iter().map(|id| kafka_protocol::messages::BrokerId(*id)).collect();
            CreatableReplicaAssignment::default()
                .with_partition_index(number)
                .with_broker_ids(replicas)
        });
        let topic = CreatableTopic::default()
            .with_name(StrBytes::from_string(name.to_owned()).into())
            .with_num_partitions(-1)
            .with_replication_factor(-1)
            .with_assignments(assignments.collect());

        let request = CreateTopicsRequest::default().with_topics(vec![topic]);
        match self.send_admin_request(ApiKey::CreateTopics, &request) {
            Response::CreateTopics(response) => {
                assert_eq!(response.topics[0].error_code, 0, "{response:?}")
            }
            other => panic!("CreateTopics is answered, not {other:?}"),
        }
        PartitionId::new(self.image().topic_ids[name], 0)
    }

    pub(crate) fn partition_state(&self, partition: PartitionId) -> &PartitionState {
        self.image().partition(partition).expect("the partition is there")
    }

    /// The leader requests this ISR, with the right epochs.
    pub(crate) fn request_isr_change(
        &mut self,
        partition: PartitionId,
        isr: &[i32],
    ) -> AlterPartitionResult {
        let state = self.partition_state(partition).clone();
        let leader = state.leader.expect("there is a leader");
        let item = AlterPartitionItem {
            partition,
            leader_epoch: state.leader_epoch,
            partition_epoch: state.partition_epoch,
            new_isr: isr.iter().map(|id| (BrokerId(*id), self.broker_epoch_of(*id))).collect(),
            is_recovering: false,
        };
        self.alter_partition(leader.0, item)
    }

    pub(crate) fn alter_partition(
        &mut self,
        from: i32,
        item: AlterPartitionItem,
    ) -> AlterPartitionResult {
        let broker_epoch = self.broker_epoch_of(from);
        let request =
            AlterPartitionRequest { broker: BrokerId(from), broker_epoch, partitions: vec![item] };
        match self.send_broker_request(&BrokerToControllerRequest::AlterPartition(request)) {
            PeerResponse::AlterPartition(mut response) if response.error.is_none() => {
                response.partitions.remove(0)
            }
            other => panic!("AlterPartition is answered, not {other:?}"),
        }
    }
}
