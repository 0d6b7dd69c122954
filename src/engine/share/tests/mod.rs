//! Brokers with share groups: requests go in as clients send them, and every response is encoded in
//! its version. `failover.rs` tests crashes of leaders and coordinators.

mod failover;
mod injected;
mod offsets;

use crate::test_cluster::TOPIC;
use crate::txn::tests::world::World;
use kafka_protocol::messages as m;
use kafka_protocol::messages::incremental_alter_configs_request as configs;
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{ConnectionId, PartitionId, TopicId};
use kafkarium_protocol::messages::to_str_bytes;
use kafkarium_protocol::records::{self, BatchBuilder};
use std::sync::Arc;

const GROUP: &str = "billing";
/// The kinds of keys of FindCoordinator.
const GROUP_KEY_TYPE: i8 = 0;

/// Records that a member has acquired: first and last offset, and the delivery count.
type AcquiredRanges = Vec<(i64, i64, i16)>;

/// A member of a share group.
struct TestShareMember {
    id: String,
    epoch: i32,
    session_epoch: i32,
    assigned: Vec<PartitionId>,
}

impl TestShareMember {
    fn new(id: &str) -> TestShareMember {
        TestShareMember { id: id.to_owned(), epoch: 0, session_epoch: 0, assigned: Vec::new() }
    }

    fn heartbeat_request(&self) -> m::ShareGroupHeartbeatRequest {
        let topics = (self.epoch == 0).then(|| vec![m::TopicName(to_str_bytes(TOPIC))]);
        m::ShareGroupHeartbeatRequest::default()
            .with_group_id(m::GroupId(to_str_bytes(GROUP)))
            .with_member_id(to_str_bytes(&self.id))
            .with_member_epoch(self.epoch)
            .with_subscribed_topic_names(topics)
    }

    fn heartbeat(&mut self, world: &mut World) -> ErrorCode {
        let coordinator = world.coordinator_for(GROUP_KEY_TYPE, GROUP);
        let response =
            call!(world => coordinator, ShareGroupHeartbeat, 1, self.heartbeat_request());
        if response.error_code != 0 {
            return ErrorCode::from_code(response.error_code);
        }
        self.epoch = response.member_epoch;
        if let Some(assignment) = response.assignment {
            let of = |topic: &m::share_group_heartbeat_response::TopicPartitions| {
                let id = TopicId(topic.topic_id);
                topic
                    .partitions
                    .iter()
                    .map(move |number| PartitionId::new(id, *number))
                    .collect::<Vec<_>>()
            };
            self.assigned = assignment.topic_partitions.iter().flat_map(of).collect();
        }
        ErrorCode::None
    }

    /// Joins, and waits for partitions.
    fn join(&mut self, world: &mut World) {
        for _ in 0..50 {
            assert_eq!(self.heartbeat(world), ErrorCode::None);
            if !self.assigned.is_empty() {
                return;
            }
            world.advance(100);
        }
        panic!("no partitions");
    }

    /// Fetches from a partition, with acknowledgements: first and last offset, and the type.
    fn fetch(
        &mut self,
        world: &mut World,
        number: i32,
        acks: &[(i64, i64, i8)],
    ) -> (ErrorCode, AcquiredRanges) {
        let token = self.begin_fetch(world, number, acks, 100);
        self.fetch_response(world, token)
    }

    fn begin_fetch(
        &mut self,
        world: &mut World,
        number: i32,
        acks: &[(i64, i64, i8)],
        wait_ms: i32,
    ) -> u64 {
        let batch = |(first, last, ack_type): &(i64, i64, i8)| {
            m::share_fetch_request::AcknowledgementBatch::default()
                .with_first_offset(*first)
                .with_last_offset(*last)
                .with_acknowledge_types(vec![*ack_type])
        };
        let partition = m::share_fetch_request::FetchPartition::default()
            .with_partition_index(number)
            .with_acknowledgement_batches(acks.iter().map(batch).collect());
        let topic = m::share_fetch_request::FetchTopic::default()
            .with_topic_id(world.partition(TOPIC, number).topic.0)
            .with_partitions(vec![partition]);
        let mut request = m::ShareFetchRequest::default()
            .with_group_id(Some(m::GroupId(to_str_bytes(GROUP))))
            .with_member_id(Some(to_str_bytes(&self.id)))
            .with_share_session_epoch(self.session_epoch)
            .with_topics(vec![topic]);
        if acks.iter().any(|(.., ack_type)| *ack_type == 4) {
            request.max_bytes = 0;
            request.is_renew_ack = true;
        } else {
            request = request
                .with_max_wait_ms(wait_ms)
                .with_min_bytes(1)
                .with_max_records(100)
                .with_batch_size(100);
        }
        self.session_epoch += 1;
        let leader = world.leader(TOPIC, number);
        world.send_to(leader, 2, Request::ShareFetch(request))
    }

    /// The result of the acknowledgements, and the acquired records.
    fn fetch_response(&mut self, world: &mut World, token: u64) -> (ErrorCode, AcquiredRanges) {
        let Response::ShareFetch(response) = world.wait_for_response(token) else {
            panic!("another API")
        };
        if response.error_code != 0 {
            self.session_epoch = 0;
            return (ErrorCode::from_code(response.error_code), Vec::new());
        }
        let Some(partition) = response.responses.first().map(|topic| &topic.partitions[0]) else {
            return (ErrorCode::None, Vec::new());
        };
        if partition.error_code != 0 {
            return (ErrorCode::from_code(partition.error_code), Vec::new());
        }
        let batches = Batch::parse_all(partition.records.as_ref().expect("never null"))
            .expect("whole batches");
        let acquired = partition.acquired_records.iter();
        let acquired: AcquiredRanges =
            acquired.map(|of| (of.first_offset, of.last_offset, of.delivery_count)).collect();
        for (first, last, _) in &acquired {
            let has = |offset: &i64| {
                let of = batches
                    .iter()
                    .find(|batch| batch.header.next_offset() > *offset)
                    .expect("a batch");
                records::decode(of).expect("readable").iter().any(|record| record.offset == *offset)
            };
            assert!((*first..=*last).all(|offset| has(&offset)), "what is given is sent");
        }
        (ErrorCode::from_code(partition.acknowledge_error_code), acquired)
    }
}

impl World {
    /// A cluster whose share groups start at the first record.
    fn with_shares(brokers: i32) -> World {
        let mut world = World::with_config(brokers, |config| {
            config.share.topic_num_partitions = 2;
            config.share.record_lock_ms = 5_000;
        });
        world.set_group_config("share.auto.offset.reset", "earliest");
        world
    }

    fn set_group_config(&mut self, name: &str, value: &str) {
        let config = configs::AlterableConfig::default()
            .with_name(to_str_bytes(name))
            .with_value(Some(to_str_bytes(value)));
        let resource = configs::AlterConfigsResource::default()
            .with_resource_type(32)
            .with_resource_name(to_str_bytes(GROUP))
            .with_configs(vec![config]);
        let request = m::IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
        let response = call!(self => 1, IncrementalAlterConfigs, 1, request);
        assert_eq!(
            response.responses[0].error_code, 0,
            "{:?}",
            response.responses[0].error_message
        );
        self.advance(200);
    }

    fn coordinator_for(&mut self, kind: i8, key: &str) -> i32 {
        for _ in 0..50 {
            let request = m::FindCoordinatorRequest::default()
                .with_key_type(kind)
                .with_coordinator_keys(vec![to_str_bytes(key)]);
            let broker = self.alive()[0];
            let response = call!(self => broker, FindCoordinator, 6, request);
            if response.coordinators[0].error_code == 0 {
                return response.coordinators[0].node_id.0;
            }
            self.advance(100);
        }
        panic!("no coordinator");
    }

    /// Writes a batch with this many records.
    fn produce_records(&mut self, number: i32, count: usize) {
        let builder =
            (0..count).fold(BatchBuilder::new(), |builder, _| builder.with_keyless_record(1, b"v"));
        let batch = builder.build().expect("a batch").to_bytes();
        let data = m::produce_request::PartitionProduceData::default()
            .with_index(number)
            .with_records(Some(batch));
        let data = m::produce_request::TopicProduceData::default()
            .with_name(m::TopicName(to_str_bytes(TOPIC)))
            .with_partition_data(vec![data]);
        let request = m::ProduceRequest::default()
            .with_acks(-1)
            .with_timeout_ms(5_000)
            .with_topic_data(vec![data]);
        let leader = self.leader(TOPIC, number);
        let response = call!(self => leader, Produce, 9, request);
        assert_eq!(response.responses[0].partition_responses[0].error_code, 0);
    }
}

#[test]
fn members_share_a_partition_and_each_record_goes_to_one_of_them() {
    let mut world = World::with_shares(1);
    let mut a = TestShareMember::new("a");
    let mut b = TestShareMember::new("b");
    a.join(&mut world);
    assert_eq!(a.assigned.len(), 2);
    b.join(&mut world);
    assert_eq!(
        (a.heartbeat(&mut world), a.assigned.len(), b.assigned.len()),
        (ErrorCode::None, 1, 1)
    );
    world.produce_records(0, 3);
    world.produce_records(0, 2);
    assert_eq!(a.fetch(&mut world, 0, &[]), (ErrorCode::None, vec![(0, 4, 1)]));
    assert_eq!(b.fetch(&mut world, 0, &[]), (ErrorCode::None, vec![]));
    // The first accepts some, rejects one and releases one: the other gets that.
    let acks = [(0, 2, 1), (3, 3, 3), (4, 4, 2)];
    let waits = b.begin_fetch(&mut world, 0, &[], 5_000);
    assert_eq!(a.fetch(&mut world, 0, &acks).0, ErrorCode::None);
    let (_, first) = b.fetch_response(&mut world, waits);
    assert_eq!(first, [(4, 4, 2)]);
    assert_eq!(a.fetch(&mut world, 0, &[(4, 4, 1)]).0, ErrorCode::InvalidRecordState);
}

#[test]
fn a_fetch_waits_for_records_and_a_lock_ends() {
    let mut world = World::with_shares(1);
    let mut a = TestShareMember::new("a");
    let mut b = TestShareMember::new("b");
    a.join(&mut world);
    let waits = a.begin_fetch(&mut world, 1, &[], 5_000);
    world.advance(500);
    assert!(!world.responses.contains_key(&waits));
    world.produce_records(1, 2);
    assert_eq!(a.fetch_response(&mut world, waits), (ErrorCode::None, vec![(0, 1, 1)]));
    let waits = b.begin_fetch(&mut world, 1, &[], 9_000);
    world.advance(4_000);
    assert!(!world.responses.contains_key(&waits));
    assert_eq!(b.fetch_response(&mut world, waits), (ErrorCode::None, vec![(0, 1, 2)]));
    assert_eq!(a.fetch(&mut world, 1, &[(0, 1, 1)]).0, ErrorCode::InvalidRecordState);
    // It renews its lock, and has the records when another would have got them.
    world.advance(4_000);
    assert_eq!(b.fetch(&mut world, 1, &[(0, 1, 4)]), (ErrorCode::None, vec![]));
    world.advance(4_000);
    assert_eq!(b.fetch(&mut world, 1, &[(0, 1, 1)]), (ErrorCode::None, vec![]));
}

#[test]
fn a_session_checks_its_epoch_and_releases_its_records_when_it_ends() {
    let mut world = World::with_shares(1);
    let mut a = TestShareMember::new("a");
    let mut b = TestShareMember::new("b");
    a.join(&mut world);
    world.produce_records(0, 2);
    a.session_epoch = 7;
    assert_eq!(a.fetch(&mut world, 0, &[]).0, ErrorCode::ShareSessionNotFound);
    assert_eq!(a.fetch(&mut world, 0, &[]).1, [(0, 1, 1)]);
    a.session_epoch = 5;
    assert_eq!(a.fetch(&mut world, 0, &[]).0, ErrorCode::InvalidShareSessionEpoch);
    a.session_epoch = 1;
    let topic = m::share_acknowledge_request::AcknowledgementBatch::default()
        .with_first_offset(0)
        .with_last_offset(0)
        .with_acknowledge_types(vec![1]);
    let topic = m::share_acknowledge_request::AcknowledgePartition::default()
        .with_acknowledgement_batches(vec![topic]);
    let topic = m::share_acknowledge_request::AcknowledgeTopic::default()
        .with_topic_id(world.partition(TOPIC, 0).topic.0)
        .with_partitions(vec![topic]);
    let last = m::ShareAcknowledgeRequest::default()
        .with_group_id(Some(m::GroupId(to_str_bytes(GROUP))))
        .with_member_id(Some(to_str_bytes("a")))
        .with_share_session_epoch(-1)
        .with_topics(vec![topic]);
    let response = call!(world => 1, ShareAcknowledge, 2, last);
    assert_eq!((response.error_code, response.responses[0].partitions[0].error_code), (0, 0));
    assert_eq!(response.acquisition_lock_timeout_ms, 5_000);
    assert_eq!(b.fetch(&mut world, 0, &[]).1, [(1, 1, 2)], "delivered in vain");
}

/// Some clients fetch on one connection and acknowledge on another, which they close when they do
/// not need it.
#[test]
fn a_session_ends_with_the_connection_that_it_began_on() {
    let mut world = World::with_shares(1);
    let mut a = TestShareMember::new("a");
    let mut b = TestShareMember::new("b");
    a.join(&mut world);
    world.produce_records(0, 2);
    assert_eq!(a.fetch(&mut world, 0, &[]).1, [(0, 1, 1)]);
    world.connection = ConnectionId(2);
    let nothing = m::ShareAcknowledgeRequest::default()
        .with_group_id(Some(m::GroupId(to_str_bytes(GROUP))))
        .with_member_id(Some(to_str_bytes("a")))
        .with_share_session_epoch(1);
    let response = call!(world => 1, ShareAcknowledge, 2, nothing);
    assert_eq!(response.error_code, 0);
    world.close(1, 2);
    world.connection = ConnectionId(3);
    assert_eq!(b.fetch(&mut world, 0, &[]).1, []);
    world.close(1, 1);
    assert_eq!(b.fetch(&mut world, 0, &[]).1, [(0, 1, 2)]);
}

#[test]
fn share_groups_are_listed_with_their_type_and_reject_other_members() {
    let mut world = World::with_shares(1);
    let mut a = TestShareMember::new("a");
    a.join(&mut world);
    let list = m::ListGroupsRequest::default().with_types_filter(vec![to_str_bytes("share")]);
    let response = call!(world => 1, ListGroups, 5, list);
    let listed = &response.groups[0];
    assert_eq!(
        (listed.group_type.as_str(), listed.group_state.as_str(), response.groups.len()),
        ("share", "Stable", 1)
    );
    let describe = m::ShareGroupDescribeRequest::default()
        .with_group_ids(vec![m::GroupId(to_str_bytes(GROUP))]);
    let response = call!(world => 1, ShareGroupDescribe, 1, describe);
    let member = &response.groups[0].members[0];
    assert_eq!((member.member_id.as_str(), member.member_epoch), ("a", a.epoch));
    assert_eq!(member.assignment.topic_partitions[0].partitions, [0, 1]);
    let beat = m::ConsumerGroupHeartbeatRequest::default()
        .with_group_id(m::GroupId(to_str_bytes(GROUP)))
        .with_member_id(to_str_bytes("c"))
        .with_rebalance_timeout_ms(1_000)
        .with_subscribed_topic_names(Some(vec![m::TopicName(to_str_bytes(TOPIC))]))
        .with_topic_partitions(Some(Vec::new()));
    let response = call!(world => 1, ConsumerGroupHeartbeat, 1, beat);
    assert_eq!(response.error_code, ErrorCode::GroupIdNotFound.code());
    // A silent member is out, and its group can be deleted.
    assert_eq!(world.delete_group(), ErrorCode::NonEmptyGroup);
    world.advance(11_000);
    assert_eq!(world.delete_group(), ErrorCode::None);
    assert_eq!(world.delete_group(), ErrorCode::GroupIdNotFound);
    assert!(world.process(1).share_coordinators().shards().all(|shard| shard.states().is_empty()));
    assert_eq!(a.heartbeat(&mut world), ErrorCode::GroupIdNotFound);
}

impl World {
    fn begin_delete_group(&mut self) -> u64 {
        let delete = m::DeleteGroupsRequest::default()
            .with_groups_names(vec![m::GroupId(to_str_bytes(GROUP))]);
        let coordinator = self.coordinator_for(GROUP_KEY_TYPE, GROUP);
        self.send_to(coordinator, 2, Request::DeleteGroups(delete))
    }

    fn delete_group(&mut self) -> ErrorCode {
        let token = self.begin_delete_group();
        let Response::DeleteGroups(response) = self.wait_for_response(token) else {
            panic!("another API")
        };
        ErrorCode::from_code(response.results[0].error_code)
    }

    /// The stored state of a partition.
    fn stored_state(&self, number: i32) -> Option<crate::share::record::StoredShareState> {
        let key =
            crate::share::SharePartitionKey::new(&Arc::from(GROUP), self.partition(TOPIC, number));
        let of = |id: i32| {
            self.process(id)
                .share_coordinators()
                .shards()
                .find_map(|shard| shard.states().get(&key).cloned())
        };
        self.alive().into_iter().find_map(of)
    }
}

#[test]
fn a_member_beyond_its_quota_gets_its_records_and_a_throttle_time() {
    use m::alter_client_quotas_request::{EntityData, EntryData, OpData};
    let mut world = World::with_shares(3);
    let mut a = TestShareMember::new("a");
    a.join(&mut world);
    let entity =
        EntityData::default().with_entity_type(to_str_bytes("client-id")).with_entity_name(None);
    let op = OpData::default().with_key(to_str_bytes("consumer_byte_rate")).with_value(10.0);
    let entry = EntryData::default().with_entity(vec![entity]).with_ops(vec![op]);
    call!(world => 1, AlterClientQuotas, 1, m::AlterClientQuotasRequest::default().with_entries(vec![entry]));
    world.advance(200);
    world.produce_records(0, 50);
    let token = a.begin_fetch(&mut world, 0, &[], 1_000);
    let Response::ShareFetch(response) = world.wait_for_response(token) else {
        panic!("another API")
    };
    assert_eq!(response.responses[0].partitions[0].acquired_records[0].last_offset, 49);
    assert!(response.throttle_time_ms > 10_000, "{}", response.throttle_time_ms);
}
