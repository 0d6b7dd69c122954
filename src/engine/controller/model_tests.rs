//! Tests random histories of a cluster after every single record: LeaderInIsr, ValidIsrAndElr, no
//! fenced broker in an ISR, rising epochs, and a replay with the same image.

use crate::api::admin_handler::ControllerAdminRequestHandler;
use crate::controller::configs;
use crate::controller::harness::{ControllerHarness, directory_id};
use crate::controller::image::{MetadataDelta, MetadataImage};
use crate::controller::record::{MetadataRecord, PartitionState};
use crate::testing::proptest_config;
use kafka_protocol::messages::alter_partition_reassignments_request::{
    ReassignablePartition, ReassignableTopic,
};
use kafka_protocol::messages::create_partitions_request::CreatePartitionsTopic;
use kafka_protocol::messages::create_topics_request::CreatableTopic;
use kafka_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use kafka_protocol::messages::{
    AlterPartitionReassignmentsRequest, BrokerId as WireBrokerId, CreatePartitionsRequest,
    CreateTopicsRequest, DeleteTopicsRequest, ElectLeadersRequest, IncrementalAlterConfigsRequest,
    TopicName, UnregisterBrokerRequest,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::ids::{BrokerId, DirectoryId, PartitionId};
use kafkarium_protocol::messages::to_str_bytes;
use kafkarium_protocol::peer::AlterPartitionItem;
use proptest::collection::vec;
use proptest::prelude::*;
use uuid::Uuid;

const BROKERS: i32 = 4;

/// How a broker's last process ended.
#[derive(Debug, Clone, Copy)]
enum ShutdownKind {
    Clean,
    Unclean,
    Wiped(u8),
}

#[derive(Debug, Clone)]
enum ModelStep {
    Register(i32, ShutdownKind),
    Heartbeat { broker: i32, is_caught_up: bool, want_fence: bool, want_shut_down: bool },
    Advance(u64),
    AlterPartition { pick: usize, members: u8, leader_epoch: i32, partition_epoch: i32 },
    CreateTopic { name: u8, partitions: i32, factor: i16 },
    DeleteTopic(u8),
    AddPartitions(u8, i32),
    Elect(i8),
    Reassign { pick: usize, to: Vec<i32> },
    CancelReassignment(usize),
    SetTopicConfig { name: u8, key: &'static str, value: &'static str },
    SetMinIsr(&'static str),
    Unregister(i32),
}

fn step() -> impl Strategy<Value = ModelStep> {
    let broker = 1..=BROKERS;
    let shutdown = prop_oneof![
        4 => Just(ShutdownKind::Clean),
        2 => Just(ShutdownKind::Unclean),
        1 => any::<u8>().prop_map(ShutdownKind::Wiped),
    ];
    let heartbeat = (
        broker.clone(),
        prop::bool::weighted(0.9),
        prop::bool::weighted(0.1),
        prop::bool::weighted(0.15),
    );
    let alter = (
        any::<usize>(),
        any::<u8>(),
        prop_oneof![8 => Just(0), 1 => -1..=1],
        prop_oneof![8 => Just(0), 1 => -1..=1],
    );
    let min_isr = prop_oneof![Just("1"), Just("2"), Just("3")];
    prop_oneof![
        4 => (broker.clone(), shutdown).prop_map(|(broker, shutdown)| ModelStep::Register(broker, shutdown)),
        12 => heartbeat.prop_map(|(broker, is_caught_up, want_fence, want_shut_down)| {
            ModelStep::Heartbeat { broker, is_caught_up, want_fence, want_shut_down }
        }),
        6 => prop_oneof![4 => 1_u64..400, 1 => Just(700), 1 => Just(301_000)].prop_map(ModelStep::Advance),
        10 => alter.prop_map(|(pick, members, leader_epoch, partition_epoch)| {
            ModelStep::AlterPartition { pick, members, leader_epoch, partition_epoch }
        }),
        4 => (0..3_u8, 1..4_i32, 1..5_i16)
            .prop_map(|(name, partitions, factor)| ModelStep::CreateTopic { name, partitions, factor }),
        1 => (0..3_u8).prop_map(ModelStep::DeleteTopic),
        1 => (0..3_u8, 1..6_i32).prop_map(|(name, count)| ModelStep::AddPartitions(name, count)),
        2 => (0..2_i8).prop_map(ModelStep::Elect),
        4 => (any::<usize>(), Just((1..=BROKERS).collect::<Vec<_>>()).prop_shuffle(), 1..=4_usize).prop_map(
            |(pick, mut to, length)| { to.truncate(length); ModelStep::Reassign { pick, to } }
        ),
        1 => any::<usize>().prop_map(ModelStep::CancelReassignment),
        2 => (0..3_u8, min_isr.clone())
            .prop_map(|(name, value)| ModelStep::SetTopicConfig { name, key: "min.insync.replicas", value }),
        1 => (0..3_u8, prop_oneof![Just("true"), Just("false")])
            .prop_map(|(name, value)| ModelStep::SetTopicConfig { name, key: "unclean.leader.election.enable", value }),
        1 => min_isr.prop_map(ModelStep::SetMinIsr),
        1 => broker.prop_map(ModelStep::Unregister),
    ]
}

fn topic_name(number: u8) -> TopicName {
    TopicName(StrBytes::from_string(format!("topic{number}")))
}

fn set_config_request(
    kind: i8,
    name: StrBytes,
    key: &str,
    value: &str,
) -> IncrementalAlterConfigsRequest {
    let config = AlterableConfig::default()
        .with_name(to_str_bytes(key))
        .with_value(Some(to_str_bytes(value)));
    let resource = AlterConfigsResource::default()
        .with_resource_type(kind)
        .with_resource_name(name)
        .with_configs(vec![config]);
    IncrementalAlterConfigsRequest::default().with_resources(vec![resource])
}

struct ControllerModel {
    cluster: ControllerHarness,
    disks: Vec<DirectoryId>,
    /// The image after each record, and what was true before it.
    checked: MetadataImage,
    checked_records: usize,
}

impl ControllerModel {
    fn new() -> ControllerModel {
        let cluster = ControllerHarness::new(3);
        let disks = (0..=BROKERS).map(directory_id).collect();
        ControllerModel { cluster, disks, checked: MetadataImage::default(), checked_records: 0 }
    }

    fn partition(&self, pick: usize) -> Option<(PartitionId, String, PartitionState)> {
        let image = self.cluster.image();
        let all: Vec<_> = image
            .partitions()
            .map(|(id, topic, state)| (id, topic.name.clone(), state.clone()))
            .collect();
        (!all.is_empty()).then(|| all[pick % all.len()].clone())
    }

    fn apply(&mut self, step: &ModelStep) {
        match step {
            ModelStep::Register(broker, shutdown) => self.register(*broker, *shutdown),
            ModelStep::Heartbeat { broker, is_caught_up, want_fence, want_shut_down } => {
                let applied = if *is_caught_up { self.cluster.end_offset() - 1 } else { 0 };
                self.cluster.send_heartbeat(*broker, applied, *want_fence, *want_shut_down);
            }
            ModelStep::Advance(milliseconds) => self.cluster.advance_time(*milliseconds),
            ModelStep::AlterPartition { pick, members, leader_epoch, partition_epoch } => {
                self.alter_partition(*pick, *members, *leader_epoch, *partition_epoch);
            }
            ModelStep::Reassign { pick, to } => {
                let to = to.iter().map(|id| WireBrokerId(*id)).collect();
                self.reassign(*pick, Some(to));
            }
            ModelStep::CancelReassignment(pick) => self.reassign(*pick, None),
            other => self.admin(other),
        }
    }

    fn register(&mut self, broker: i32, shutdown: ShutdownKind) {
        let index = usize::try_from(broker).expect("a positive id");
        let previous = match shutdown {
            ShutdownKind::Clean => self.cluster.broker_epoch_of(broker),
            ShutdownKind::Unclean => -1,
            ShutdownKind::Wiped(salt) => {
                self.disks[index] =
                    DirectoryId(Uuid::from_u128(u128::from(salt) << 32 | u128::from(index as u32)));
                -1
            }
        };
        self.cluster.register_with_directory(broker, self.disks[index], previous);
    }

    fn alter_partition(
        &mut self,
        pick: usize,
        members: u8,
        leader_epoch: i32,
        partition_epoch: i32,
    ) {
        let Some((partition, _, state)) = self.partition(pick) else { return };
        let Some(leader) = state.leader else { return };
        let is_in_isr = |replica: &BrokerId| *replica == leader || members & (1 << replica.0) != 0;
        let new_isr: Vec<(BrokerId, i64)> = state
            .replicas
            .iter()
            .filter(|replica| is_in_isr(replica))
            .map(|id| (*id, self.cluster.broker_epoch_of(id.0)))
            .collect();
        let item = AlterPartitionItem {
            partition,
            leader_epoch: state.leader_epoch + leader_epoch,
            partition_epoch: state.partition_epoch + partition_epoch,
            is_recovering: state.is_recovering && new_isr.len() == 1,
            new_isr,
        };
        self.cluster.alter_partition(leader.0, item);
    }

    fn reassign(&mut self, pick: usize, to: Option<Vec<WireBrokerId>>) {
        let Some((partition, name, _)) = self.partition(pick) else { return };
        let requested = ReassignablePartition::default()
            .with_partition_index(partition.partition)
            .with_replicas(to);
        let topic = ReassignableTopic::default()
            .with_name(TopicName(to_str_bytes(&name)))
            .with_partitions(vec![requested]);
        let request = AlterPartitionReassignmentsRequest::default().with_topics(vec![topic]);
        self.cluster.send_admin_request(ApiKey::AlterPartitionReassignments, &request);
    }

    fn admin(&mut self, step: &ModelStep) {
        let (api, request): (ApiKey, Box<dyn ControllerAdminRequestHandler>) = match step {
            ModelStep::CreateTopic { name, partitions, factor } => {
                let topic = CreatableTopic::default()
                    .with_name(topic_name(*name))
                    .with_num_partitions(*partitions)
                    .with_replication_factor(*factor);
                let request = CreateTopicsRequest::default().with_topics(vec![topic]);
                (ApiKey::CreateTopics, Box::new(request))
            }
            ModelStep::DeleteTopic(name) => {
                let topic =
                    kafka_protocol::messages::delete_topics_request::DeleteTopicState::default()
                        .with_name(Some(topic_name(*name)));
                let request = DeleteTopicsRequest::default().with_topics(vec![topic]);
                (ApiKey::DeleteTopics, Box::new(request))
            }
            ModelStep::AddPartitions(name, count) => {
                let topic = CreatePartitionsTopic::default()
                    .with_name(topic_name(*name))
                    .with_count(*count)
                    .with_assignments(None);
                let request = CreatePartitionsRequest::default().with_topics(vec![topic]);
                (ApiKey::CreatePartitions, Box::new(request))
            }
            ModelStep::Elect(kind) => {
                let request = ElectLeadersRequest::default()
                    .with_election_type(*kind)
                    .with_topic_partitions(None);
                (ApiKey::ElectLeaders, Box::new(request))
            }
            ModelStep::SetTopicConfig { name, key, value } => (
                ApiKey::IncrementalAlterConfigs,
                Box::new(set_config_request(2, topic_name(*name).0, key, value)),
            ),
            ModelStep::SetMinIsr(value) => (
                ApiKey::IncrementalAlterConfigs,
                Box::new(set_config_request(4, to_str_bytes(""), "min.insync.replicas", value)),
            ),
            ModelStep::Unregister(broker) => {
                let request =
                    UnregisterBrokerRequest::default().with_broker_id(WireBrokerId(*broker));
                (ApiKey::UnregisterBroker, Box::new(request))
            }
            other => unreachable!("{other:?} is no admin's"),
        };
        self.cluster.send_admin_request(api, &*request);
    }

    /// Applies the new records one by one, and checks each state.
    fn check(&mut self) {
        for (offset, record) in (0_i64..).zip(self.cluster.log.clone()).skip(self.checked_records) {
            if let MetadataRecord::PartitionChange { topic, partition, state } = &record {
                let before = self
                    .checked
                    .partition(PartitionId::new(*topic, *partition))
                    .expect("it was there");
                assert_epochs(before, state);
            }
            self.checked.apply(offset, 1, &record, &mut MetadataDelta::default());
            let touched = matches!(
                record,
                MetadataRecord::Partition { .. }
                    | MetadataRecord::PartitionChange { .. }
                    | MetadataRecord::BrokerRegistrationChange { .. }
                    | MetadataRecord::RegisterBroker { .. }
                    | MetadataRecord::UnregisterBroker { .. }
                    | MetadataRecord::Config { .. }
            );
            if touched {
                assert_partitions(&self.checked, &self.cluster);
            }
        }
        self.checked_records = self.cluster.log.len();
        assert_eq!(&self.checked, self.cluster.image(), "ReplayEqualsLive");
    }

    /// Lets the controller finish its sweeps, as far as no time has to pass.
    fn finish_sweeps(&mut self) {
        while self
            .cluster
            .controller
            .next_wake()
            .is_some_and(|wake| wake.at <= self.cluster.now.just_after())
        {
            self.cluster.now = self.cluster.now.just_after();
            self.cluster.tick();
            self.check();
        }
        assert_no_electable_leader(&self.checked);
    }
}

fn assert_epochs(before: &PartitionState, after: &PartitionState) {
    assert_eq!(after.partition_epoch, before.partition_epoch + 1);
    let lost_replica = before.replicas.iter().any(|replica| !after.replicas.contains(replica));
    let raise = i32::from(before.leader != after.leader || lost_replica);
    assert_eq!(after.leader_epoch, before.leader_epoch + raise, "{before:?} -> {after:?}");
}

fn assert_partitions(image: &MetadataImage, cluster: &ControllerHarness) {
    for (id, topic, state) in image.partitions() {
        let context = format!("{id}: {state:?}");
        let distinct =
            |list: &[BrokerId]| list.iter().enumerate().all(|(i, id)| !list[..i].contains(id));
        assert!(
            distinct(&state.replicas) && distinct(&state.isr) && distinct(&state.elr),
            "{context}"
        );
        assert!(
            state.isr.iter().chain(&state.elr).all(|member| state.replicas.contains(member)),
            "{context}"
        );
        assert!(
            state.leader.is_none_or(|leader| state.isr.contains(&leader)),
            "LeaderInIsr {context}"
        );
        assert!(
            state.isr.iter().all(|member| !state.elr.contains(member)),
            "ValidIsrAndElr {context}"
        );
        let min_isr = configs::min_insync_replicas(image, &cluster.config, &topic.name);
        let is_enough = state.isr.len() >= state.effective_min_isr(min_isr);
        assert!(!is_enough || state.elr.is_empty(), "ValidIsrAndElr, minimum {min_isr}: {context}");
        let is_fenced =
            |broker: &BrokerId| image.brokers.get(broker).is_none_or(|broker| broker.fenced);
        assert!(!state.isr.iter().any(is_fenced), "ValidControllerState {context}");
        assert!(state.adding.iter().all(|replica| state.replicas.contains(replica)), "{context}");
        assert!(state.removing.iter().all(|replica| state.replicas.contains(replica)), "{context}");
        assert!(!state.is_recovering || state.isr.len() <= 1, "{context}");
    }
}

/// Once everything is decided, a partition is leaderless only if no active replica may lead it
/// cleanly.
fn assert_no_electable_leader(image: &MetadataImage) {
    for (id, _, state) in image.partitions().filter(|(_, _, state)| state.leader.is_none()) {
        let candidates = if state.isr.is_empty() { &state.elr } else { &state.isr };
        let candidate = candidates.iter().find(|candidate| image.is_broker_active(**candidate));
        assert_eq!(candidate, None, "{id} has no leader: {state:?}");
    }
}

proptest! {
    #![proptest_config(proptest_config(400))]

    #[test]
    #[ignore = "slow"]
    fn whatever_happens_the_invariants_hold_after_every_record(
        steps in vec(step(), 1..90),
        portion in prop_oneof![Just(1), Just(2), Just(500)],
        settles in prop::bool::weighted(0.7),
    ) {
        let mut model = ControllerModel::new();
        model.cluster.config.partitions_per_step = portion;
        for broker in 1..=3 {
            model.cluster.start_broker(broker, -1);
        }
        model.check();
        for step in &steps {
            model.apply(step);
            model.check();
            if settles {
                model.finish_sweeps();
            }
        }
        model.finish_sweeps();
    }
}

/// A late heartbeat of its old process let a broker lead while it was still leaving its partitions.
#[test]
fn a_broker_that_registers_again_stays_fenced_while_it_leaves_the_isrs() {
    let mut model = ControllerModel::new();
    model.cluster.config.partitions_per_step = 1;
    for broker in 1..=3 {
        model.cluster.start_broker(broker, -1);
    }
    let heartbeat = |want_fence| ModelStep::Heartbeat {
        broker: 2,
        is_caught_up: true,
        want_fence,
        want_shut_down: false,
    };
    let steps = [
        ModelStep::Advance(700),
        heartbeat(false),
        ModelStep::CreateTopic { name: 0, partitions: 2, factor: 1 },
        heartbeat(true),
        ModelStep::Advance(1),
        ModelStep::Register(2, ShutdownKind::Unclean),
        heartbeat(false),
    ];
    for step in &steps {
        model.apply(step);
        model.check();
    }
    assert!(model.cluster.image().brokers[&BrokerId(2)].fenced);
    model.apply(&ModelStep::Reassign { pick: 0, to: vec![1] });
    model.finish_sweeps();
}
