//! Tests Fetch and its sessions, ListOffsets, DeleteRecords, and the APIs that describe, one rule
//! at a time.

use super::*;
use kafka_protocol::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsTopic,
};
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic, ForgottenTopic};
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::offset_for_leader_epoch_request::{
    OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use kafkarium_protocol::fetch::{ClientFetchResponse, FetchReplyPartition};

/// A fetch of some partitions from an offset each, by name; waits for a byte, up to half a second.
fn fetch_request(session: (i32, i32), partitions: &[(i32, i64)]) -> m::FetchRequest {
    let partition = |(number, offset): &(i32, i64)| {
        FetchPartition::default()
            .with_partition(*number)
            .with_fetch_offset(*offset)
            .with_current_leader_epoch(-1)
            .with_last_fetched_epoch(-1)
            .with_partition_max_bytes(1 << 20)
    };
    let topic = FetchTopic::default()
        .with_topic(topic_name())
        .with_partitions(partitions.iter().map(partition).collect());
    m::FetchRequest::default()
        .with_session_id(session.0)
        .with_session_epoch(session.1)
        .with_max_wait_ms(500)
        .with_min_bytes(1)
        .with_max_bytes(1 << 25)
        .with_topics(if partitions.is_empty() { Vec::new() } else { vec![topic] })
}

const NO_SESSION: (i32, i32) = (0, -1);

impl World {
    fn fetch_response(&mut self, token: u64) -> Option<ClientFetchResponse> {
        match self.responses.remove(&token)? {
            Response::Fetch(reply) => Some(reply),
            other => panic!("{:?} is no response to Fetch", other.api()),
        }
    }

    /// A fetch that is answered at once.
    fn fetch_now(&mut self, broker: i32, request: m::FetchRequest) -> ClientFetchResponse {
        let token = self.submit(broker, 12, Request::Fetch(request.with_max_wait_ms(0)));
        self.fetch_response(token).expect("an immediate response")
    }

    pub(super) fn fetch_one(&mut self, broker: i32, offset: i64) -> FetchReplyPartition {
        self.fetch_now(broker, fetch_request(NO_SESSION, &[(0, offset)]))
            .topics
            .remove(0)
            .partitions
            .remove(0)
    }

    fn list_offset(&mut self, broker: i32, version: i16, timestamp: i64) -> (ErrorCode, i64) {
        let partition = ListOffsetsPartition::default()
            .with_partition_index(0)
            .with_timestamp(timestamp)
            .with_current_leader_epoch(-1);
        let topic =
            ListOffsetsTopic::default().with_name(topic_name()).with_partitions(vec![partition]);
        let request = m::ListOffsetsRequest::default()
            .with_replica_id(m::BrokerId(-1))
            .with_topics(vec![topic]);
        let token = self.submit(broker, version, Request::ListOffsets(request));
        let Some(Response::ListOffsets(response)) = self.responses.remove(&token) else {
            panic!("an immediate response")
        };
        let result = &response.topics[0].partitions[0];
        (ErrorCode::from_code(result.error_code), result.offset)
    }

    fn delete_records(&mut self, broker: i32, offset: i64) -> u64 {
        let partition =
            DeleteRecordsPartition::default().with_partition_index(0).with_offset(offset);
        let topic =
            DeleteRecordsTopic::default().with_name(topic_name()).with_partitions(vec![partition]);
        let request =
            m::DeleteRecordsRequest::default().with_timeout_ms(5_000).with_topics(vec![topic]);
        self.submit(broker, 2, Request::DeleteRecords(request))
    }

    fn delete_response(&mut self, token: u64) -> Option<(ErrorCode, i64)> {
        let Some(Response::DeleteRecords(response)) = self.responses.remove(&token) else {
            return None;
        };
        let result = &response.topics[0].partitions[0];
        Some((ErrorCode::from_code(result.error_code), result.low_watermark))
    }
}

fn partition_indexes(reply: &ClientFetchResponse) -> Vec<i32> {
    reply
        .topics
        .iter()
        .flat_map(|topic| topic.partitions.iter().map(|partition| partition.partition))
        .collect()
}

#[test]
fn a_consumer_sees_nothing_at_or_above_the_high_watermark() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    world.produce(1, -1, &["a", "b"]);
    world.run_until_idle();
    world.slow_disks.insert(BrokerId(2));
    world.produce(1, -1, &["c"]);
    world.run_until_idle();
    let result = world.fetch_one(1, 0);
    assert_eq!((result.records.len(), result.high_watermark, world.replica(1).log_end), (1, 2, 3));
    let result = world.fetch_one(1, 2);
    assert_eq!((result.error, result.records.len()), (ErrorCode::None, 0));
    assert_eq!(world.fetch_one(1, 4).error, ErrorCode::OffsetOutOfRange);
    assert_eq!(world.fetch_one(1, -1).error, ErrorCode::OffsetOutOfRange);
}

#[test]
fn an_invalid_fetch_is_rejected_and_a_partition_is_returned_once() {
    let mut world = World::with_topic(1, &[1]);
    world.produce(1, -1, &["a"]);
    world.run_until_idle();
    let twice = world.fetch_now(1, fetch_request(NO_SESSION, &[(0, 1), (0, 0)]));
    assert_eq!(
        (partition_indexes(&twice), twice.topics[0].partitions[0].records.len()),
        (vec![0], 1),
        "the last entry for a partition counts"
    );
    let plain = || fetch_request(NO_SESSION, &[(0, 0)]);
    for wrong in [plain().with_isolation_level(7), plain().with_max_bytes(-1)] {
        let refused = world.fetch_now(1, wrong);
        let errors = (refused.error, refused.topics[0].partitions[0].error);
        assert_eq!(errors, (ErrorCode::InvalidRequest, ErrorCode::InvalidRequest));
    }
    let unknown = world.fetch_now(1, fetch_request(NO_SESSION, &[(9, 0)]));
    assert_eq!(
        unknown.topics[0].partitions[0].aborted,
        Some(Vec::new()),
        "a list, as Kafka has it"
    );
    assert_eq!(
        world.fetch_now(1, fetch_request((0, -5), &[(0, 0)])).error,
        ErrorCode::FetchSessionIdNotFound
    );
}

#[test]
fn a_fetch_waits_for_its_bytes_or_its_time_and_a_new_record_ends_the_wait() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    let token = world.submit(1, 12, Request::Fetch(fetch_request(NO_SESSION, &[(0, 0)])));
    world.advance(100);
    assert_eq!(world.fetch_response(token), None);
    world.produce(1, -1, &["a"]);
    world.run_until_idle();
    let reply = world.fetch_response(token).expect("a response without further waiting");
    assert_eq!(reply.topics[0].partitions[0].records.len(), 1);
    let token = world.submit(
        1,
        12,
        Request::Fetch(fetch_request(NO_SESSION, &[(0, 1)]).with_min_bytes(100_000)),
    );
    world.produce(1, -1, &["b"]);
    world.advance(499);
    assert_eq!(world.fetch_response(token), None, "one record is not enough");
    world.advance(2);
    assert_eq!(
        world.fetch_response(token).expect("its time is over").topics[0].partitions[0]
            .records
            .len(),
        1
    );
    assert_eq!(world.process(1).replicas.parked_request_count(), 0);
}

#[test]
fn a_session_returns_only_changed_partitions() {
    let mut world = World::with_topic(1, &[1]);
    for partition in 1..5 {
        world.create_partition(PartitionId::new(TOPIC, partition), &[1]);
    }
    world.run_until_idle();
    let first =
        world.fetch_now(1, fetch_request((0, 0), &[(0, 0), (1, 0), (2, 0), (3, 0), (4, 0)]));
    assert_eq!(partition_indexes(&first), [0, 1, 2, 3, 4]);
    let id = first.session_id;
    assert_ne!(id, 0);
    let idle = world.fetch_now(1, fetch_request((id, 1), &[]));
    assert_eq!((idle.session_id, partition_indexes(&idle)), (id, vec![]));
    let node = world.process_mut(1);
    assert!(
        node.replicas.client_fetches.session_mut(id).expect("the session").set.dirty.is_empty(),
        "no partition is dirty"
    );
    let token = world.submit(1, 12, Request::Fetch(fetch_request((id, 2), &[])));
    world.produce(1, -1, &["a"]);
    world.run_until_idle();
    let reply = world.fetch_response(token).expect("a response");
    assert_eq!(partition_indexes(&reply), [0]);
    let again = world.fetch_now(1, fetch_request((id, 3), &[]));
    assert_eq!(
        partition_indexes(&again),
        [0],
        "a fetch without a new offset returns the records again"
    );
    let after = world.fetch_now(1, fetch_request((id, 4), &[(0, 1)]));
    assert_eq!(partition_indexes(&after), [0_i32; 0]);
}

#[test]
fn a_fetch_that_has_used_up_its_time_responds_and_continues_with_the_next_partition() {
    let mut world = World::with_topic(1, &[1]);
    world.create_partition(PartitionId::new(TOPIC, 1), &[1]);
    world.run_until_idle();
    for partition in [0, 0, 1, 1] {
        let batch = BatchBuilder::new().with_keyless_record(1, b"a").build().expect("a batch");
        let data = m::produce_request::PartitionProduceData::default()
            .with_index(partition)
            .with_records(Some(batch.to_bytes()));
        let topic = m::produce_request::TopicProduceData::default()
            .with_name(topic_name())
            .with_partition_data(vec![data]);
        let request = m::ProduceRequest::default().with_acks(1).with_topic_data(vec![topic]);
        world.submit(1, 9, Request::Produce(request));
    }
    world.run_until_idle();
    world.store_mut(1).has_slow_reads = true;

    let mut fetch = |session, partitions: &[(i32, i64)]| {
        let request = fetch_request(session, partitions).with_min_bytes(1 << 20);
        let token = world.submit(1, 12, Request::Fetch(request));
        let reply = world.fetch_response(token).expect("it does not wait for min_bytes");
        let batches = reply.topics[0].partitions.iter().flat_map(|result| {
            result.records.iter().map(|batch| (result.partition, batch.header.base_offset))
        });
        (reply.session_id, batches.collect::<Vec<_>>())
    };
    let (id, first) = fetch((0, 0), &[(0, 0), (1, 0)]);
    assert_eq!(first, [(0, 0)]);
    assert_eq!(fetch((id, 1), &[(0, 1)]).1, [(1, 0)]);
    assert_eq!(fetch((id, 2), &[(1, 1)]).1, [(0, 1)]);
    assert_eq!(fetch((id, 3), &[(0, 2)]).1, [(1, 1)]);
}

#[test]
fn a_session_can_be_changed_and_closed_and_refuses_what_does_not_fit() {
    let mut world = World::with_topic(1, &[1]);
    world.create_partition(PartitionId::new(TOPIC, 1), &[1]);
    world.run_until_idle();
    let id = world.fetch_now(1, fetch_request((0, 0), &[(0, 0)])).session_id;
    let forget = ForgottenTopic::default().with_topic(topic_name()).with_partitions(vec![0]);
    let changed = fetch_request((id, 1), &[(1, 0)]).with_forgotten_topics_data(vec![forget]);
    world.fetch_now(1, changed);
    world.produce(1, -1, &["a"]);
    world.run_until_idle();
    assert_eq!(
        partition_indexes(&world.fetch_now(1, fetch_request((id, 2), &[]))),
        [0_i32; 0],
        "partition 0 was forgotten"
    );
    assert_eq!(
        world.fetch_now(1, fetch_request((id, 7), &[])).error,
        ErrorCode::InvalidFetchSessionEpoch
    );
    assert_eq!(
        world.fetch_now(1, fetch_request((id ^ 1, 1), &[])).error,
        ErrorCode::FetchSessionIdNotFound
    );
    let token =
        world.submit(1, 13, Request::Fetch(fetch_request((id, 3), &[]).with_max_wait_ms(0)));
    assert_eq!(
        world.fetch_response(token).expect("a response").error,
        ErrorCode::FetchSessionTopicIdError
    );
    world.fetch_now(1, fetch_request((id, -1), &[(0, 0)]));
    assert_eq!(
        world.fetch_now(1, fetch_request((id, 3), &[])).error,
        ErrorCode::FetchSessionIdNotFound
    );
    let replica = &world.process(1).replicas.partitions.get(&P0).expect("a replica");
    assert!(replica.readers.is_empty(), "no watcher is left");
}

#[test]
fn the_number_of_sessions_is_limited_and_only_an_old_one_is_evicted() {
    let mut world = World::with_topic(1, &[1]);
    world.config.fetch_session_slots = 2;
    let first = world.fetch_now(1, fetch_request((0, 0), &[(0, 0)])).session_id;
    world.advance(1);
    world.fetch_now(1, fetch_request((0, 0), &[(0, 0)]));
    assert_eq!(
        world.fetch_now(1, fetch_request((0, 0), &[(0, 0)])).session_id,
        0,
        "both are in use"
    );
    world.advance(121_000);
    assert_ne!(world.fetch_now(1, fetch_request((0, 0), &[(0, 0)])).session_id, 0);
    assert_eq!(
        world.fetch_now(1, fetch_request((first, 1), &[])).error,
        ErrorCode::FetchSessionIdNotFound
    );
    assert_eq!(world.process(1).replicas.client_fetches.session_count(), 2);
}

#[test]
fn partitions_rotate_when_a_response_is_full() {
    let mut world = World::with_topic(1, &[1]);
    world.create_partition(PartitionId::new(TOPIC, 1), &[1]);
    world.run_until_idle();
    for number in 0..2 {
        let data = PartitionProduceData::default()
            .with_index(number)
            .with_records(Some(batch(&["value"]).to_bytes()));
        let topic =
            TopicProduceData::default().with_name(topic_name()).with_partition_data(vec![data]);
        world.submit(
            1,
            9,
            Request::Produce(
                m::ProduceRequest::default().with_acks(1).with_topic_data(vec![topic]),
            ),
        );
    }
    world.run_until_idle();
    let small =
        |session, partitions: &[(i32, i64)]| fetch_request(session, partitions).with_max_bytes(1);
    let first = world.fetch_now(1, small((0, 0), &[(0, 0), (1, 0)]));
    let with_records = |reply: &ClientFetchResponse| -> Vec<i32> {
        let partitions = reply.topics.iter().flat_map(|topic| &topic.partitions);
        partitions
            .filter(|partition| !partition.records.is_empty())
            .map(|partition| partition.partition)
            .collect()
    };
    assert_eq!(with_records(&first), [0], "one whole batch, however small the limit");
    let second = world.fetch_now(1, small((first.session_id, 1), &[]));
    assert_eq!(with_records(&second), [1]);
}

#[test]
fn a_parked_fetch_fails_at_once_when_the_leader_changes() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    world.advance(200);
    let request = fetch_request(NO_SESSION, &[(0, 0)]);
    let old_client = world.submit(1, 10, Request::Fetch(request.clone()));
    let mut fenced = request;
    fenced.topics[0].partitions[0].current_leader_epoch = 0;
    let new_client = world.submit(1, 12, Request::Fetch(fenced));
    world.elect(2, &[1, 2, 3]);
    let reply = world.fetch_response(old_client).expect("a response");
    assert_eq!(reply.topics[0].partitions[0].error, ErrorCode::NotLeaderOrFollower);
    let reply = world.fetch_response(new_client).expect("a response");
    let result = &reply.topics[0].partitions[0];
    assert_eq!(result.error, ErrorCode::FencedLeaderEpoch);
    assert_eq!(
        result.current_leader.map(|hint| (hint.broker, hint.epoch)),
        Some((Some(BrokerId(2)), 1))
    );
    assert_eq!(reply.node_endpoints[0].broker, BrokerId(2));
}

#[test]
fn a_session_survives_the_removal_and_return_of_a_partition() {
    let mut world = World::with_topic(2, &[1, 2]);
    world.set_config("min.insync.replicas", "1");
    let id = world.fetch_now(1, fetch_request((0, 0), &[(0, 0)])).session_id;
    world.change_partition(P0, |state| {
        state.replicas = ids(&[2]);
        state.isr = ids(&[2]);
        state.leader = Some(BrokerId(2));
    });
    world.run_until_idle();
    let reply = world.fetch_now(1, fetch_request((id, 1), &[]));
    assert_eq!(reply.topics[0].partitions[0].error, ErrorCode::NotLeaderOrFollower);
    world.change_partition(P0, |state| {
        state.replicas = ids(&[1]);
        state.isr = ids(&[1]);
        state.leader = Some(BrokerId(1));
    });
    world.run_until_idle();
    world.fetch_now(1, fetch_request((id, 2), &[]));
    let token = world.submit(1, 12, Request::Fetch(fetch_request((id, 3), &[])));
    world.produce(1, -1, &["a"]);
    world.run_until_idle();
    assert_eq!(partition_indexes(&world.fetch_response(token).expect("a response")), [0]);
}

#[test]
fn a_follower_serves_up_to_its_high_watermark_and_returns_an_error_above_it() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    world.produce(1, -1, &["a"]);
    world.run_until_idle();
    assert_eq!((world.replica(2).log_end, world.replica(2).high_watermark), (1, 0));
    assert_eq!(world.fetch_one(2, 1).error, ErrorCode::OffsetNotAvailable);
    let token = world.submit(2, 12, Request::Fetch(fetch_request(NO_SESSION, &[(0, 0)])));
    world.advance(world.config.replica_fetch_wait_max_ms + 1);
    let reply = world.fetch_response(token).expect("its high watermark has moved");
    assert_eq!(reply.topics[0].partitions[0].records.len(), 1);
    assert_eq!(world.fetch_one(2, 1).error, ErrorCode::None);
    let token = world.submit(2, 10, Request::Fetch(fetch_request(NO_SESSION, &[(0, 0)])));
    let reply = world.fetch_response(token).expect("a response");
    assert_eq!(
        reply.topics[0].partitions[0].error,
        ErrorCode::NotLeaderOrFollower,
        "old clients go to the leader"
    );
}

#[test]
fn a_client_with_a_rack_is_sent_to_the_replica_in_it() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    world.produce(1, -1, &["a"]);
    world.run_until_idle();
    let in_rack = |rack: &'static str| {
        fetch_request(NO_SESSION, &[(0, 0)]).with_rack_id(StrBytes::from_static_str(rack))
    };
    let reply = world.fetch_now(1, in_rack("rack-3"));
    assert_eq!(
        reply.topics[0].partitions[0].preferred_read_replica, None,
        "without replica.selector.class"
    );
    world.config.clients.selects_by_rack = true;
    let reply = world.fetch_now(1, in_rack("rack-3"));
    let result = &reply.topics[0].partitions[0];
    assert_eq!((result.preferred_read_replica, result.records.len()), (Some(BrokerId(3)), 0));
    for rack in ["rack-1", "elsewhere"] {
        let reply = world.fetch_now(1, in_rack(rack));
        assert_eq!(reply.topics[0].partitions[0].records.len(), 1);
    }
    world.set_fenced(3, true);
    assert_eq!(
        world.fetch_now(1, in_rack("rack-3")).topics[0].partitions[0].preferred_read_replica,
        None
    );
}

#[test]
fn a_follower_with_readers_gets_the_high_watermark_at_once() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    world.config.clients.selects_by_rack = true;
    world.produce(1, -1, &["a"]);
    world.run_until_idle();
    assert_eq!(
        (world.replica(2).high_watermark, world.replica(3).high_watermark),
        (0, 0),
        "with the next records"
    );
    let from_rack =
        fetch_request(NO_SESSION, &[(0, 0)]).with_rack_id(StrBytes::from_static_str("rack-3"));
    let reply = world.fetch_now(1, from_rack);
    assert_eq!(reply.topics[0].partitions[0].preferred_read_replica, Some(BrokerId(3)));
    world.run_until_idle();
    assert_eq!((world.replica(2).high_watermark, world.replica(3).high_watermark), (0, 1));
    for end in 2..5 {
        let token = world.submit(3, 12, Request::Fetch(fetch_request(NO_SESSION, &[(0, end - 1)])));
        world.produce(1, -1, &["b"]);
        world.run_until_idle();
        assert_eq!(world.replica(3).high_watermark, end);
        assert_eq!(
            world.fetch_response(token).expect("a reader waited for it").topics[0].partitions[0]
                .records
                .len(),
            1
        );
    }
}

#[test]
fn offsets_do_not_go_backwards_while_a_new_leader_learns_its_high_watermark() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    let produced = world.produce(1, -1, &["a", "b"]);
    world.run_until_idle();
    assert_eq!(error_code(world.produce_response(produced)), Some(ErrorCode::None));
    assert_eq!(world.list_offset(1, 7, -1), (ErrorCode::None, 2));
    world.cut(2, 3);
    world.kill(1);
    world.elect(2, &[2, 3]);
    assert_eq!(world.replica(2).high_watermark, 0);
    assert_eq!(world.list_offset(2, 7, -1), (ErrorCode::OffsetNotAvailable, -1));
    assert_eq!(world.list_offset(2, 4, -1), (ErrorCode::LeaderNotAvailable, -1));
    assert_eq!(world.list_offset(2, 7, NOW_MS), (ErrorCode::OffsetNotAvailable, -1));
    world.cut_links.clear();
    world.advance(1_000);
    assert_eq!(world.list_offset(2, 7, -1), (ErrorCode::None, 2));
}

#[test]
fn offsets_are_found_by_time_and_by_name() {
    let mut world = World::with_topic(2, &[1, 2]);
    for offset in [10, 30, 20] {
        let batch = BatchBuilder::new()
            .with_keyless_record(NOW_MS + offset, b"v")
            .build()
            .expect("a batch");
        world.produce_batch(1, -1, 1_000, &batch);
        world.run_until_idle();
    }
    assert_eq!(world.list_offset(1, 7, -2), (ErrorCode::None, 0));
    assert_eq!(world.list_offset(1, 7, -1), (ErrorCode::None, 3));
    assert_eq!(world.list_offset(1, 7, -3), (ErrorCode::None, 1));
    assert_eq!(world.list_offset(1, 8, -4), (ErrorCode::None, 0));
    assert_eq!(world.list_offset(1, 9, -5), (ErrorCode::None, -1));
    assert_eq!(world.list_offset(1, 7, NOW_MS + 15), (ErrorCode::None, 1));
    assert_eq!(world.list_offset(1, 7, NOW_MS + 31), (ErrorCode::None, -1));
    assert_eq!(world.list_offset(1, 7, -9).0, ErrorCode::UnsupportedVersion);
    assert_eq!(world.list_offset(2, 7, -1).0, ErrorCode::NotLeaderOrFollower);
}

#[test]
fn deleting_records_waits_for_the_in_sync_replicas_to_follow() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    for value in ["a", "b", "c"] {
        world.produce(1, -1, &[value]);
        world.run_until_idle();
    }
    world.advance(300);
    world.cut(1, 3);
    let token = world.delete_records(1, 2);
    world.run_until_idle();
    assert_eq!(
        (world.delete_response(token), world.replica(1).log_start, world.replica(2).log_start),
        (None, 2, 2)
    );
    world.cut_links.clear();
    world.advance(900);
    assert_eq!(world.delete_response(token), Some((ErrorCode::None, 2)));
    assert_eq!(world.replica(3).log_start, 2);
    let token = world.delete_records(1, -1);
    world.run_until_idle();
    assert_eq!(
        world.delete_response(token),
        Some((ErrorCode::None, 3)),
        "without waiting for a fetch to time out"
    );
    let token = world.delete_records(1, 9);
    assert_eq!(world.delete_response(token), Some((ErrorCode::OffsetOutOfRange, -1)));
    assert_eq!(world.fetch_one(1, 0).error, ErrorCode::OffsetOutOfRange);
    let token = world.delete_records(2, 1);
    assert_eq!(world.delete_response(token), Some((ErrorCode::NotLeaderOrFollower, -1)));
}

/// Three records with timestamps of 1970.
fn produce_old_records(world: &mut World) {
    for value in ["a", "b", "c"] {
        let old = BatchBuilder::new()
            .with_keyless_record(1_000, value.as_bytes())
            .build()
            .expect("a batch");
        world.produce_batch(1, -1, 1_000, &old);
        world.run_until_idle();
    }
}

#[test]
fn deleting_records_that_retention_has_removed_completes_at_once() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    world.set_config("retention.ms", "1000");
    produce_old_records(&mut world);
    // Each replica checks by itself, at the same time: none learns of it from another first.
    world.advance(1_100);
    assert_eq!([1, 2, 3].map(|broker| world.replica(broker).log_start), [3; 3]);
    for offset in [2, 3, -1] {
        let token = world.delete_records(1, offset);
        assert_eq!(world.delete_response(token), Some((ErrorCode::None, 3)), "{offset}");
    }
}

#[test]
fn without_a_configured_retention_kafkas_check_interval_applies() {
    let mut world = World::with_topic(1, &[1]);
    produce_old_records(&mut world);
    world.advance(29_000);
    assert_eq!(world.replica(1).log_start, 0);
    world.advance(1_000);
    assert_eq!(world.replica(1).log_start, 3, "the first retention check");
    produce_old_records(&mut world);
    world.advance(200_000);
    assert_eq!(world.replica(1).log_start, 3, "the next is after 5 min");
    world.set_config("retention.bytes", "1000000");
    world.advance(1_000);
    assert_eq!(world.replica(1).log_start, 6, "a configured retention applies soon");
}

#[test]
fn a_consumer_can_request_the_end_offset_of_an_epoch() {
    let mut world = World::with_topic(3, &[1, 2, 3]);
    world.produce(1, -1, &["a", "b"]);
    world.run_until_idle();
    world.elect(2, &[1, 2, 3]);
    let mut end_of_epoch = |current: i32, epoch: i32| {
        let partition = OffsetForLeaderPartition::default()
            .with_current_leader_epoch(current)
            .with_leader_epoch(epoch);
        let topic = OffsetForLeaderTopic::default()
            .with_topic(topic_name())
            .with_partitions(vec![partition]);
        let request = m::OffsetForLeaderEpochRequest::default().with_topics(vec![topic]);
        let token = world.submit(2, 4, Request::OffsetForLeaderEpoch(request));
        let Some(Response::OffsetForLeaderEpoch(response)) = world.responses.remove(&token) else {
            panic!("a response")
        };
        let end = &response.topics[0].partitions[0];
        (ErrorCode::from_code(end.error_code), end.leader_epoch, end.end_offset)
    };
    assert_eq!(end_of_epoch(1, 0), (ErrorCode::None, 0, 2));
    assert_eq!(end_of_epoch(-1, 1), (ErrorCode::None, 1, 2));
    assert_eq!(end_of_epoch(0, 0), (ErrorCode::FencedLeaderEpoch, -1, -1));
    assert_eq!(end_of_epoch(5, 0), (ErrorCode::UnknownLeaderEpoch, -1, -1));
}

#[test]
fn records_of_internal_topics_cannot_be_deleted() {
    let mut world = World::with_topic(1, &[1]);
    let name = m::TopicName(StrBytes::from_static_str("__consumer_offsets"));
    let topic = DeleteRecordsTopic::default()
        .with_name(name)
        .with_partitions(vec![DeleteRecordsPartition::default()]);
    let request =
        m::DeleteRecordsRequest::default().with_timeout_ms(5_000).with_topics(vec![topic]);
    let token = world.submit(1, 2, Request::DeleteRecords(request));
    assert_eq!(world.delete_response(token), Some((ErrorCode::InvalidTopicException, -1)));
}

#[test]
fn producers_and_log_directories_are_described() {
    let mut world = World::with_topic(1, &[1]);
    let batch = BatchBuilder::new()
        .with_producer(7, 3, 0)
        .with_keyless_record(NOW_MS, b"v")
        .with_keyless_record(NOW_MS, b"w")
        .build()
        .expect("a batch");
    world.produce_batch(1, 1, 1_000, &batch);
    world.run_until_idle();
    let topic = m::describe_producers_request::TopicRequest::default()
        .with_name(topic_name())
        .with_partition_indexes(vec![0, 1]);
    let request = m::DescribeProducersRequest::default().with_topics(vec![topic]);
    let token = world.submit(1, 0, Request::DescribeProducers(request));
    let Some(Response::DescribeProducers(response)) = world.responses.remove(&token) else {
        panic!("a response")
    };
    let [known, unknown] = response.topics[0].partitions.as_slice() else {
        panic!("two partitions")
    };
    let producer = &known.active_producers[0];
    assert_eq!(
        (producer.producer_id.0, producer.producer_epoch, producer.last_sequence),
        (7, 3, 1)
    );
    assert_eq!(ErrorCode::from_code(unknown.error_code), ErrorCode::UnknownTopicOrPartition);
    assert!(known.error_message.is_none() && unknown.error_message.is_some());
    let token = world.submit(
        1,
        4,
        Request::DescribeLogDirs(m::DescribeLogDirsRequest::default().with_topics(None)),
    );
    let Some(Response::DescribeLogDirs(response)) = world.responses.remove(&token) else {
        panic!("a response")
    };
    let described = &response.results[0].topics[0];
    let size = i64::try_from(batch.size()).expect("small");
    assert_eq!(
        (described.name.as_str(), described.partitions[0].partition_size),
        (TOPIC_NAME, size)
    );
    assert_eq!(
        (world.process(1).replicas.bytes_in(), world.process(1).replicas.bytes_out()),
        (size.unsigned_abs(), 0)
    );
    world.fetch_one(1, 0);
    assert_eq!(world.process(1).replicas.bytes_out(), size.unsigned_abs());
}

#[test]
fn a_follower_describes_its_producers_too() {
    let mut world = World::with_topic(2, &[1, 2]);
    let batch = BatchBuilder::new()
        .with_producer(7, 3, 0)
        .with_keyless_record(NOW_MS, b"v")
        .build()
        .expect("a batch");
    world.produce_batch(1, -1, 1_000, &batch);
    world.run_until_idle();
    let topic = m::describe_producers_request::TopicRequest::default()
        .with_name(topic_name())
        .with_partition_indexes(vec![0]);
    let request = m::DescribeProducersRequest::default().with_topics(vec![topic]);
    let token = world.submit(2, 0, Request::DescribeProducers(request));
    let Some(Response::DescribeProducers(response)) = world.responses.remove(&token) else {
        panic!("a response")
    };
    let described = &response.topics[0].partitions[0];
    assert_eq!(
        (ErrorCode::from_code(described.error_code), described.active_producers.len()),
        (ErrorCode::None, 1)
    );
}

#[test]
fn a_replica_is_already_in_the_only_directory_of_its_broker() {
    use kafka_protocol::messages::alter_replica_log_dirs_request::{
        AlterReplicaLogDir, AlterReplicaLogDirTopic,
    };
    let mut world = World::with_topic(3, &[1, 2]);
    world.run_until_idle();
    let mut move_to = |broker, path: &'static str, topic: &'static str| {
        let name = m::TopicName(StrBytes::from_static_str(topic));
        let topic = AlterReplicaLogDirTopic::default().with_name(name).with_partitions(vec![0]);
        let dir = AlterReplicaLogDir::default()
            .with_path(StrBytes::from_static_str(path))
            .with_topics(vec![topic]);
        let request = m::AlterReplicaLogDirsRequest::default().with_dirs(vec![dir]);
        let token = world.submit(broker, 2, Request::AlterReplicaLogDirs(request));
        let Some(Response::AlterReplicaLogDirs(response)) = world.responses.remove(&token) else {
            panic!("a response")
        };
        response.results[0].partitions[0].error_code
    };
    assert_eq!(move_to(1, "/kafkarium/broker-1", TOPIC_NAME), 0);
    assert_eq!(move_to(2, "/kafkarium/broker-2", TOPIC_NAME), 0);
    assert_eq!(
        move_to(3, "/kafkarium/broker-3", TOPIC_NAME),
        ErrorCode::ReplicaNotAvailable.code()
    );
    assert_eq!(
        move_to(1, "/kafkarium/broker-1", "others"),
        ErrorCode::UnknownTopicOrPartition.code()
    );
    assert_eq!(move_to(1, "/elsewhere", TOPIC_NAME), ErrorCode::LogDirNotFound.code());
}
