//! Tests offsets that groups commit in transactions.

use super::*;
use crate::group;
use std::assert_matches;

const GROUP: &str = "invoices";

impl World {
    fn group_coordinator(&mut self) -> i32 {
        for _ in 0..100 {
            let any = self.alive()[0];
            let find = m::FindCoordinatorRequest::default().with_key(to_str_bytes(GROUP));
            self.request(any, 3, Request::FindCoordinator(find));
            let known = group::coordinator_of(self.image(), GROUP).map(|broker| broker.0);
            if let Some(known) = known.filter(|known| self.alive().contains(known)) {
                return known;
            }
            self.advance(50);
        }
        panic!("no coordinator");
    }

    pub(super) fn commit_offset(
        &mut self,
        version: i16,
        producer: ProducerIdAndEpoch,
        offset: i64,
    ) -> ErrorCode {
        let coordinator = self.group_coordinator();
        let partition = m::txn_offset_commit_request::TxnOffsetCommitRequestPartition::default()
            .with_committed_offset(offset)
            .with_committed_metadata(Some(to_str_bytes("")));
        let topic = m::txn_offset_commit_request::TxnOffsetCommitRequestTopic::default()
            .with_name(m::TopicName(to_str_bytes(TOPIC)))
            .with_partitions(vec![partition]);
        let commit = m::TxnOffsetCommitRequest::default()
            .with_transactional_id(transactional_id())
            .with_group_id(m::GroupId(to_str_bytes(GROUP)))
            .with_producer_id(m::ProducerId(producer.id))
            .with_producer_epoch(producer.epoch)
            .with_generation_id_or_member_epoch(-1)
            .with_topics(vec![topic]);
        let response = call!(self => coordinator, TxnOffsetCommit, version, commit);
        error(response.topics[0].partitions[0].error_code)
    }

    pub(super) fn add_offsets(&mut self, producer: ProducerIdAndEpoch) -> ErrorCode {
        let coordinator = self.coordinator();
        let add = m::AddOffsetsToTxnRequest::default()
            .with_transactional_id(transactional_id())
            .with_producer_id(m::ProducerId(producer.id))
            .with_producer_epoch(producer.epoch)
            .with_group_id(m::GroupId(to_str_bytes(GROUP)));
        let response = call!(self => coordinator, AddOffsetsToTxn, 3, add);
        error(response.error_code)
    }

    pub(super) fn fetch_offset(&mut self, require_stable: bool) -> Result<i64, ErrorCode> {
        let coordinator = self.group_coordinator();
        let topic = m::offset_fetch_request::OffsetFetchRequestTopics::default()
            .with_name(m::TopicName(to_str_bytes(TOPIC)))
            .with_partition_indexes(vec![0]);
        let group = m::offset_fetch_request::OffsetFetchRequestGroup::default()
            .with_group_id(m::GroupId(to_str_bytes(GROUP)))
            .with_topics(Some(vec![topic]));
        let fetch = m::OffsetFetchRequest::default()
            .with_groups(vec![group])
            .with_require_stable(require_stable);
        let response = call!(self => coordinator, OffsetFetch, 8, fetch);
        let partition = &response.groups[0].topics[0].partitions[0];
        match partition.error_code {
            0 => Ok(partition.committed_offset),
            code => Err(error(code)),
        }
    }
}

#[test]
fn offsets_are_valid_once_their_transaction_has_committed() {
    let mut world = World::new(1);
    world.group_coordinator();
    let producer = world.init();
    assert_eq!(
        world.commit_offset(3, producer, 5),
        ErrorCode::InvalidTxnState,
        "they were not added"
    );
    assert_eq!(world.add_offsets(producer), ErrorCode::None);
    assert_eq!(world.commit_offset(3, producer, 5), ErrorCode::None);
    assert_eq!(world.fetch_offset(false), Ok(-1));
    assert_eq!(world.fetch_offset(true), Err(ErrorCode::UnstableOffsetCommit));
    assert_eq!(world.end_txn(3, producer, true).0, ErrorCode::None);
    world.wait_for_markers();
    assert_eq!(world.fetch_offset(true), Ok(5));
    assert_eq!(world.add_offsets(producer), ErrorCode::None);
    assert_eq!(world.commit_offset(3, producer, 9), ErrorCode::None);
    assert_eq!(world.end_txn(3, producer, false).0, ErrorCode::None);
    world.wait_for_markers();
    assert_eq!(world.fetch_offset(true), Ok(5), "what was aborted never was");
}

#[test]
fn offsets_can_be_added_before_the_offsets_topic_exists() {
    let mut world = World::new(1);
    let producer = world.init();
    assert_eq!(
        world.image().topic_by_name(group::OFFSETS_TOPIC).map(|topic| topic.partitions.len()),
        None
    );
    assert_eq!(world.add_offsets(producer), ErrorCode::None);
    assert_eq!(
        world.commit_offset(3, producer, 5),
        ErrorCode::None,
        "it is the partition that the topic has for it"
    );
    assert_eq!(world.end_txn(3, producer, true).0, ErrorCode::None);
    world.wait_for_markers();
    assert_eq!(world.fetch_offset(true), Ok(5));
}

#[test]
fn offsets_join_a_transaction_of_version_two_by_themselves_and_survive_their_coordinators() {
    let mut world = World::new(3);
    world.group_coordinator();
    let producer = world.init();
    assert_eq!(world.produce(12, producer, 0, 0, "out"), ErrorCode::None);
    assert_eq!(world.commit_offset(5, producer, 5), ErrorCode::None);
    let dead = world.group_coordinator();
    world.kill(dead);
    world.advance(1_500);
    assert_eq!(
        world.fetch_offset(true),
        Err(ErrorCode::UnstableOffsetCommit),
        "the next coordinator has it"
    );
    for _ in 0..50 {
        match world.end_txn(5, producer, true).0 {
            ErrorCode::None => break,
            ErrorCode::CoordinatorLoadInProgress
            | ErrorCode::NotCoordinator
            | ErrorCode::ConcurrentTransactions => {
                world.advance(50);
            }
            other => panic!("{other}"),
        }
    }
    world.wait_for_markers();
    assert_eq!(world.fetch_offset(true), Ok(5));
    assert_eq!(world.read_committed(0).1, ["out"]);
    world.start(dead);
    world.advance(2_000);
    let second = world.group_coordinator();
    world.kill(second);
    world.advance(1_500);
    assert_eq!(world.fetch_offset(true), Ok(5), "reloaded from the log");
}

#[test]
fn a_stable_offset_fetch_never_returns_an_old_offset_while_a_transaction_ends() {
    let mut outcomes = std::collections::BTreeSet::new();
    for writes in 0..8 {
        let mut world = World::new(1);
        world.group_coordinator();
        let producer = world.init();
        assert_eq!(world.commit_offset(5, producer, 5), ErrorCode::None);
        let end = m::EndTxnRequest::default()
            .with_transactional_id(transactional_id())
            .with_producer_id(m::ProducerId(producer.id))
            .with_producer_epoch(producer.epoch)
            .with_committed(true);
        world.persist_budget = Some(writes);
        world.send_to(1, 5, Request::EndTxn(end));
        let found = world.fetch_offset(true);
        assert_matches!(
            found,
            Ok(5) | Err(ErrorCode::UnstableOffsetCommit),
            "{writes} writes: {found:?}"
        );
        outcomes.insert(found.is_ok());
    }
    assert_eq!(outcomes.len(), 2, "before the end, and after it");
}

#[test]
fn an_offset_that_was_deleted_does_not_come_back_with_its_transaction() {
    let mut world = World::new(1);
    let coordinator = world.group_coordinator();
    let producer = world.init();
    assert_eq!(world.add_offsets(producer), ErrorCode::None);
    assert_eq!(world.commit_offset(3, producer, 5), ErrorCode::None);
    let partition = m::offset_delete_request::OffsetDeleteRequestPartition::default();
    let topic = m::offset_delete_request::OffsetDeleteRequestTopic::default()
        .with_name(m::TopicName(to_str_bytes(TOPIC)))
        .with_partitions(vec![partition]);
    let delete = m::OffsetDeleteRequest::default()
        .with_group_id(m::GroupId(to_str_bytes(GROUP)))
        .with_topics(vec![topic]);
    let response = call!(world => coordinator, OffsetDelete, 0, delete);
    assert_eq!((response.error_code, response.topics[0].partitions[0].error_code), (0, 0));
    assert_eq!(world.end_txn(3, producer, true).0, ErrorCode::None);
    world.wait_for_markers();
    assert_eq!(world.fetch_offset(true), Ok(-1));
}

#[test]
fn a_topic_recreated_without_a_coordinator_has_none_of_the_old_offsets() {
    let mut world = World::new(3);
    let dead = world.group_coordinator();
    let producer = world.init();
    assert_eq!(world.commit_offset(5, producer, 5), ErrorCode::None);
    assert_eq!(world.end_txn(5, producer, true).0, ErrorCode::None);
    world.wait_for_markers();
    assert_eq!(world.fetch_offset(true), Ok(5));
    assert!(!world.process(dead).is_active_controller(), "otherwise no topic could be deleted");
    world.kill(dead);
    let any = world.alive()[0];
    let delete =
        m::DeleteTopicsRequest::default().with_topic_names(vec![m::TopicName(to_str_bytes(TOPIC))]);
    let response = call!(world => any, DeleteTopics, 5, delete);
    assert_eq!(response.responses[0].error_code, 0);
    let created = m::create_topics_request::CreatableTopic::default()
        .with_name(m::TopicName(to_str_bytes(TOPIC)))
        .with_num_partitions(2)
        .with_replication_factor(2);
    let create =
        m::CreateTopicsRequest::default().with_topics(vec![created]).with_timeout_ms(1_000);
    let response = call!(world => any, CreateTopics, 7, create);
    assert_eq!(response.topics[0].error_code, 0);
    let leader = |world: &World| group::coordinator_of(world.image(), GROUP).map(|broker| broker.0);
    assert_eq!(leader(&world), Some(dead), "there is no new coordinator yet");
    world.group_coordinator();
    world.advance(500);
    assert_eq!(world.fetch_offset(false), Ok(-1));
}

#[test]
fn a_commit_below_min_isr_fails_and_takes_effect_when_a_replica_returns() {
    let mut world = World::with_config(3, |config| config.min_insync_replicas = 3);
    let coordinator = world.group_coordinator();
    let follower = coordinator % 3 + 1;
    world.advance(500);
    world.kill(follower);
    world.advance(3_000);

    let partition =
        m::offset_commit_request::OffsetCommitRequestPartition::default().with_committed_offset(7);
    let topic = m::offset_commit_request::OffsetCommitRequestTopic::default()
        .with_name(m::TopicName(to_str_bytes(TOPIC)))
        .with_partitions(vec![partition]);
    let commit = m::OffsetCommitRequest::default()
        .with_group_id(m::GroupId(to_str_bytes(GROUP)))
        .with_generation_id_or_member_epoch(-1)
        .with_topics(vec![topic]);
    let token = world.send_to(coordinator, 8, Request::OffsetCommit(commit));

    // The commit waits for `offsets.commit.timeout.ms`.
    world.advance(5_000);
    let Response::OffsetCommit(response) = world.wait_for_response(token) else {
        panic!("another response")
    };
    assert_eq!(
        error(response.topics[0].partitions[0].error_code),
        ErrorCode::CoordinatorNotAvailable
    );
    assert_eq!(world.fetch_offset(false), Ok(-1));

    world.start(follower);
    world.advance(3_000);
    assert_eq!(world.fetch_offset(false), Ok(7));
}
