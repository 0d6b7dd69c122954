//! Tests the death of coordinators and leaders.

use super::*;
use kafkarium_protocol::peer::{PeerRequest, PeerResponse, TxnMarker, WriteTxnMarkersRequest};

/// The state of all transactional ids on their coordinators.
fn states(world: &World) -> Vec<crate::txn::snapshot::TransactionalIdSnapshot> {
    world
        .alive()
        .into_iter()
        .flat_map(|id| world.process(id).transaction_coordinators().snapshot())
        .collect()
}

#[test]
fn an_open_transaction_continues_under_the_next_coordinator() {
    let mut world = World::new(3);
    let producer = world.init();
    assert_eq!(world.produce(12, producer, 0, 0, "a"), ErrorCode::None);
    let before = states(&world);
    let dead = world.coordinator();
    world.kill(dead);
    world.advance(1_500);
    let next = world.coordinator();
    assert!(next != dead);
    assert_eq!(states(&world), before, "the next coordinator has the same state");
    assert_eq!(world.produce(12, producer, 0, 1, "b"), ErrorCode::None);
    assert_eq!(world.end_txn(5, producer, true).0, ErrorCode::None);
    world.wait_for_markers();
    assert_eq!(world.read_committed(0).1, ["a", "b"]);
}

#[test]
fn the_next_coordinator_finishes_what_was_decided() {
    for commits in [true, false] {
        let mut world = World::new(3);
        let producer = world.init();
        let coordinator = world.coordinator();
        for partition in [0, 1] {
            assert_eq!(world.produce(12, producer, partition, 0, "a"), ErrorCode::None);
        }
        // The other replicas get the decision; then the coordinator crashes before any other leader
        // has its markers.
        let end = m::EndTxnRequest::default()
            .with_transactional_id(transactional_id())
            .with_producer_id(m::ProducerId(producer.id))
            .with_producer_epoch(producer.epoch)
            .with_committed(commits);
        world.fixture.lose_markers = true;
        let response = call!(world => coordinator, EndTxn, 5, end);
        assert_eq!(response.error_code, 0);
        assert!(world.status().is_prepared());
        // A partition that the coordinator leads gets its marker from both coordinators.
        let ends = [0, 1].map(|partition| {
            (partition, 2 + i64::from(world.leader(TOPIC, partition) == coordinator))
        });
        world.kill(coordinator);
        world.fixture.lose_markers = false;
        world.advance(1_500);
        world.wait_for_markers();
        let expected: &[&str] = if commits { &["a"] } else { &[] };
        for (partition, end) in ends {
            assert_eq!(
                world.read_committed(partition),
                (end, expected.iter().map(ToString::to_string).collect())
            );
        }
    }
}

#[test]
fn markers_reach_a_partition_whose_leader_was_dead_when_the_transaction_ended() {
    let mut world = World::new(3);
    let producer = world.init();
    let coordinator = world.coordinator();
    let partition = [0, 1]
        .into_iter()
        .find(|number| world.leader(TOPIC, *number) != coordinator)
        .expect("one of two");
    assert_eq!(world.produce(12, producer, partition, 0, "a"), ErrorCode::None);
    let leader = world.leader(TOPIC, partition);
    world.kill(leader);
    assert_eq!(world.end_txn(5, producer, true).0, ErrorCode::None);
    world.advance(1_500);
    world.wait_for_markers();
    assert_eq!(world.read_committed(partition), (2, vec!["a".to_owned()]));
    world.start(leader);
    world.advance(2_000);
    let dead =
        world.alive().into_iter().find(|id| *id != leader && *id != coordinator).expect("three");
    world.kill(dead);
    world.advance(1_500);
    assert_eq!(world.read_committed(partition).1, ["a"]);
}

/// `Partition.fetchOffsetForTimestamp` waits for the high watermark, not for transactions.
#[test]
fn read_committed_gets_the_end_offset_while_a_transaction_of_an_older_epoch_is_open() {
    let mut world = World::new(3);
    let producer = world.init();
    assert_eq!(world.produce(12, producer, 0, 0, "a"), ErrorCode::None);
    let dead = world.leader(TOPIC, 0);
    world.kill(dead);
    world.advance(1_500);
    let leader = world.leader(TOPIC, 0);
    assert!(leader != dead);
    let latest = m::list_offsets_request::ListOffsetsPartition::default()
        .with_timestamp(-1)
        .with_current_leader_epoch(-1);
    let topic = m::list_offsets_request::ListOffsetsTopic::default()
        .with_name(m::TopicName(to_str_bytes(TOPIC)))
        .with_partitions(vec![latest]);
    let request = m::ListOffsetsRequest::default()
        .with_replica_id(m::BrokerId(-1))
        .with_isolation_level(1)
        .with_topics(vec![topic]);
    let response = call!(world => leader, ListOffsets, 7, request);
    let found = &response.topics[0].partitions[0];
    assert_eq!((error(found.error_code), found.offset), (ErrorCode::None, 0));
}

#[test]
fn the_marker_of_a_coordinator_that_was_replaced_is_refused() {
    let mut world = World::new(1);
    let producer = world.init();
    assert_eq!(world.produce(12, producer, 0, 0, "a"), ErrorCode::None);
    let write = |world: &mut World, epoch: i16, coordinator_epoch: i32| {
        let topic = m::write_txn_markers_request::WritableTxnMarkerTopic::default()
            .with_name(m::TopicName(to_str_bytes(TOPIC)))
            .with_partition_indexes(vec![0, 7]);
        let marker = m::write_txn_markers_request::WritableTxnMarker::default()
            .with_producer_id(m::ProducerId(producer.id))
            .with_producer_epoch(epoch)
            .with_coordinator_epoch(coordinator_epoch)
            .with_topics(vec![topic]);
        let request = m::WriteTxnMarkersRequest::default().with_markers(vec![marker]);
        let response = call!(world => 1, WriteTxnMarkers, 1, request);
        let results = &response.markers[0].topics[0].partitions;
        assert_eq!(error(results[1].error_code), ErrorCode::UnknownTopicOrPartition);
        error(results[0].error_code)
    };
    assert_eq!(write(&mut world, 0, 5), ErrorCode::None, "an administrator may end it");
    assert_eq!(world.read_committed(0), (2, vec![]));
    assert_eq!(write(&mut world, 0, 4), ErrorCode::TransactionCoordinatorFenced);
    assert_eq!(write(&mut world, -1, 6), ErrorCode::InvalidProducerEpoch);
}

#[test]
fn a_restarted_broker_has_its_transactions_as_they_were() {
    let mut world = World::new(1);
    world.fixture.transaction_timeout_ms = 60_000;
    let producer = world.init();
    assert_eq!(world.produce(12, producer, 0, 0, "a"), ErrorCode::None);
    let (_, second) = world.end_txn(5, producer, true);
    world.wait_for_markers();
    assert_eq!(world.produce(12, second, 1, 0, "b"), ErrorCode::None);
    let mut before = states(&world);
    world.kill(1);
    world.start(1);
    world.advance(3_000);
    assert_eq!(world.coordinator(), 1);
    assert_eq!(world.read_committed(1), (0, vec![]), "it is still open");
    // A field that only a repeated InitProducerId needs is not written
    // (`TransactionMetadata.lastProducerEpoch`).
    before[0].state.last_producer_epoch = -1;
    assert_eq!(states(&world), before);
    assert_eq!(world.end_txn(5, second, true).0, ErrorCode::None);
    world.wait_for_markers();
    assert_eq!(world.read_committed(1), (2, vec!["b".to_owned()]));
}

#[test]
fn a_marker_that_comes_late_or_twice_ends_nothing_of_the_next_transaction() {
    let mut world = World::new(1);
    world.fixture.transaction_timeout_ms = 60_000;
    let first = world.init();
    assert_eq!(world.produce(12, first, 0, 0, "a"), ErrorCode::None);
    let (_, second) = world.end_txn(5, first, true);
    world.wait_for_markers();
    let marker = TxnMarker {
        producer_id: first.id,
        producer_epoch: second.epoch,
        commits: true,
        coordinator_epoch: 0,
        transaction_version: 2,
        partitions: vec![(std::sync::Arc::from(TOPIC), 0)],
    };
    let write = |world: &mut World| {
        let markers = vec![marker.clone()];
        match world
            .request_as_peer(
                1,
                FAKE_PEER,
                PeerRequest::WriteTxnMarkers(WriteTxnMarkersRequest { markers }),
            )
            .expect("a response")
        {
            PeerResponse::WriteTxnMarkers(response) => response.results[0][0],
            other => panic!("{other:?}"),
        }
    };
    assert_eq!(
        write(&mut world),
        ErrorCode::None,
        "nothing is open: a coordinator that lost the response"
    );
    assert_eq!(world.produce(12, second, 0, 0, "b"), ErrorCode::None);
    assert_eq!(write(&mut world), ErrorCode::InvalidProducerEpoch);
    assert_eq!(
        world.read_committed(0),
        (3, vec!["a".to_owned()]),
        "the second is open, and stays so"
    );
    assert_eq!(world.end_txn(5, second, false).0, ErrorCode::None);
    world.wait_for_markers();
    assert_eq!(world.read_committed(0), (5, vec!["a".to_owned()]));
}
