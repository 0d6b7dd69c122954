//! Tests the state of a transaction after an injected error.

use super::*;
use ErrorCode::{InvalidProducerEpoch, ProducerFenced};
use kafkarium_protocol::api::ApiKey;

/// Three brokers, and a transaction with a record in a partition that its coordinator does not
/// lead.
fn open_transaction() -> (World, ProducerIdAndEpoch, i32) {
    let mut world = World::new(3);
    world.fixture.transaction_timeout_ms = 60_000;
    let producer = world.init();
    let partition = i32::from(world.leader(TOPIC, 0) == world.coordinator());
    assert_ne!(world.leader(TOPIC, partition), world.coordinator());
    assert_eq!(world.produce(12, producer, partition, 0, "a"), ErrorCode::None);
    (world, producer, partition)
}

#[test]
fn a_fencing_error_of_any_api_aborts_the_transaction() {
    use ApiKey::{
        AddOffsetsToTxn, AddPartitionsToTxn, EndTxn, InitProducerId, Produce, TxnOffsetCommit,
    };
    for api in
        [Produce, TxnOffsetCommit, AddPartitionsToTxn, AddOffsetsToTxn, EndTxn, InitProducerId]
    {
        for injected in [ProducerFenced, InvalidProducerEpoch] {
            let (mut world, producer, partition) = open_transaction();
            world.fail_next(api, injected);
            let returned = match api {
                Produce => world.produce(12, producer, partition, 1, "b"),
                TxnOffsetCommit => world.commit_offset(5, producer, 7),
                AddPartitionsToTxn => world.add_partitions(producer, &[0]),
                AddOffsetsToTxn => world.add_offsets(producer),
                EndTxn => world.end_txn(5, producer, true).0,
                _ => world.try_init_producer(Some(producer)).expect_err("the injected error"),
            };
            assert_eq!(
                (returned, world.status()),
                (injected, TransactionStatus::CompleteAbort),
                "{api:?}"
            );
            assert_eq!(world.read_committed(partition), (2, vec![]));
            assert_eq!(world.end_txn(5, producer, true).0, ProducerFenced);
            assert_eq!(world.try_init_producer(Some(producer)).is_ok(), injected != ProducerFenced);
        }
    }
}

#[test]
fn a_producer_without_a_transaction_is_fenced_and_its_successor_is_not() {
    for injected in [ProducerFenced, InvalidProducerEpoch] {
        let mut world = World::new(1);
        let old = world.init();
        world.fail_next(ApiKey::Produce, injected);
        assert_eq!(world.produce(12, old, 0, 0, "a"), injected);
        assert_eq!(world.produce(12, old, 1, 0, "b"), InvalidProducerEpoch);
        let new = world.init();
        assert_eq!(world.produce(12, new, 0, 0, "c"), ErrorCode::None);
        world.fail_next(ApiKey::EndTxn, injected);
        assert_eq!(
            world.end_txn(1, old, true).0,
            InvalidProducerEpoch,
            "the only code of this version"
        );
        assert_eq!(world.end_txn(5, new, true).0, ErrorCode::None);
    }
}

#[test]
fn fencing_outlasts_the_coordinator_and_the_connection() {
    let (mut world, producer, partition) = open_transaction();
    let coordinator = world.coordinator();
    let leader = world.leader(TOPIC, partition);
    world.kill(coordinator);
    world.fail_next(ApiKey::Produce, ProducerFenced);
    let token = world.send_batch(12, producer, partition, 1, "b");
    world.close(leader, 1);
    world.advance(15_000);
    assert_eq!(world.status(), TransactionStatus::CompleteAbort);
    assert!(!world.responses.contains_key(&token) && world.process(leader).fences.is_empty());
}

#[test]
fn the_error_is_returned_although_the_coordinator_cannot_commit() {
    let mut world = World::new(1);
    let producer = world.init();
    world.persist_budget = Some(0);
    world.fail_next(ApiKey::Produce, ProducerFenced);
    let token = world.send_batch(12, producer, 0, 0, "a");
    world.advance(14_000);
    assert!(!world.responses.contains_key(&token));
    assert_eq!(world.produce_result(token), ProducerFenced);
    assert!(world.process(1).fences.is_empty());
}

#[test]
fn a_failed_commit_starts_no_transaction_and_unstable_offsets_are_errors_of_partitions() {
    let mut world = World::new(1);
    let producer = world.init();
    world.fail_next(ApiKey::TxnOffsetCommit, ErrorCode::GroupAuthorizationFailed);
    assert_eq!(world.commit_offset(5, producer, 7), ErrorCode::GroupAuthorizationFailed);
    assert_eq!((world.status(), world.fetch_offset(true)), (TransactionStatus::Empty, Ok(-1)));
    world.fail_next(ApiKey::OffsetFetch, ErrorCode::UnstableOffsetCommit);
    assert_eq!(world.fetch_offset(true), Err(ErrorCode::UnstableOffsetCommit));
}
