//! Transactions through the APIs, on one broker and on three. `world.rs` is the cluster,
//! `failover.rs` tests failovers, `offsets.rs` offsets that groups commit in transactions, and
//! `random.rs` random histories.

mod failover;
mod injected;
mod offsets;
mod random;
pub(crate) mod world;

use crate::test_cluster::TOPIC;
use crate::txn::coordinator_of;
use crate::txn::metadata::TransactionStatus;
use kafka_protocol::messages as m;
use kafka_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::ProducerIdAndEpoch;
use kafkarium_protocol::messages::to_str_bytes;
use kafkarium_protocol::records::{self, BatchBuilder};
use world::{FAKE_PEER, World};

const ID: &str = "payments";

fn transactional_id() -> m::TransactionalId {
    m::TransactionalId(to_str_bytes(ID))
}

fn error(code: i16) -> ErrorCode {
    ErrorCode::from_code(code)
}

impl World {
    /// Waits for a coordinator, and returns its broker.
    fn coordinator(&mut self) -> i32 {
        for _ in 0..100 {
            let any = self.alive()[0];
            let find =
                m::FindCoordinatorRequest::default().with_key(to_str_bytes(ID)).with_key_type(1);
            let found = call!(self => any, FindCoordinator, 3, find);
            let known = coordinator_of(self.image(), ID).map(|broker| broker.0);
            if found.error_code == 0 && known.is_some_and(|known| self.alive().contains(&known)) {
                return known.expect("just seen");
            }
            self.advance(50);
        }
        panic!("no coordinator");
    }

    fn try_init_producer(
        &mut self,
        expected: Option<ProducerIdAndEpoch>,
    ) -> Result<ProducerIdAndEpoch, ErrorCode> {
        let coordinator = self.coordinator();
        let current = expected.unwrap_or(ProducerIdAndEpoch { id: -1, epoch: -1 });
        let init = m::InitProducerIdRequest::default()
            .with_transactional_id(Some(transactional_id()))
            .with_transaction_timeout_ms(self.fixture.transaction_timeout_ms)
            .with_producer_id(m::ProducerId(current.id))
            .with_producer_epoch(current.epoch);
        let response = call!(self => coordinator, InitProducerId, 4, init);
        match response.error_code {
            0 => Ok(ProducerIdAndEpoch {
                id: response.producer_id.0,
                epoch: response.producer_epoch,
            }),
            code => Err(error(code)),
        }
    }

    /// Initializes a producer, with as many retries as necessary.
    fn init(&mut self) -> ProducerIdAndEpoch {
        for _ in 0..100 {
            match self.try_init_producer(None) {
                Ok(producer) => return producer,
                Err(
                    ErrorCode::CoordinatorLoadInProgress
                    | ErrorCode::ConcurrentTransactions
                    | ErrorCode::NotCoordinator
                    | ErrorCode::CoordinatorNotAvailable,
                ) => self.advance(20),
                Err(other) => panic!("{other}"),
            }
        }
        panic!("no producer");
    }

    fn add_partitions(&mut self, producer: ProducerIdAndEpoch, partitions: &[i32]) -> ErrorCode {
        let token = self.send_add_partitions(producer, partitions);
        self.add_partitions_result(token)
    }

    fn send_add_partitions(&mut self, producer: ProducerIdAndEpoch, partitions: &[i32]) -> u64 {
        let coordinator = self.coordinator();
        let topic = AddPartitionsToTxnTopic::default()
            .with_name(m::TopicName(to_str_bytes(TOPIC)))
            .with_partitions(partitions.to_vec());
        let add = m::AddPartitionsToTxnRequest::default()
            .with_v3_and_below_transactional_id(transactional_id())
            .with_v3_and_below_producer_id(m::ProducerId(producer.id))
            .with_v3_and_below_producer_epoch(producer.epoch)
            .with_v3_and_below_topics(vec![topic]);
        self.send_to(coordinator, 3, Request::AddPartitionsToTxn(add))
    }

    fn add_partitions_result(&mut self, token: u64) -> ErrorCode {
        let Response::AddPartitionsToTxn(response) = self.wait_for_response(token) else {
            panic!("a response")
        };
        error(
            response.results_by_topic_v3_and_below[0].results_by_partition[0].partition_error_code,
        )
    }

    fn end_txn(
        &mut self,
        version: i16,
        producer: ProducerIdAndEpoch,
        commits: bool,
    ) -> (ErrorCode, ProducerIdAndEpoch) {
        let coordinator = self.coordinator();
        let end = m::EndTxnRequest::default()
            .with_transactional_id(transactional_id())
            .with_producer_id(m::ProducerId(producer.id))
            .with_producer_epoch(producer.epoch)
            .with_committed(commits);
        let response = call!(self => coordinator, EndTxn, version, end);
        (
            error(response.error_code),
            ProducerIdAndEpoch { id: response.producer_id.0, epoch: response.producer_epoch },
        )
    }

    fn produce(
        &mut self,
        version: i16,
        producer: ProducerIdAndEpoch,
        partition: i32,
        sequence: i32,
        value: &str,
    ) -> ErrorCode {
        let token = self.send_batch(version, producer, partition, sequence, value);
        self.produce_result(token)
    }

    fn send_batch(
        &mut self,
        version: i16,
        producer: ProducerIdAndEpoch,
        partition: i32,
        sequence: i32,
        value: &str,
    ) -> u64 {
        let leader = self.leader(TOPIC, partition);
        let batch = BatchBuilder::new()
            .with_producer(producer.id, producer.epoch, sequence)
            .mark_transactional()
            .with_keyless_record(1_704_067_200_000, value.as_bytes())
            .build()
            .expect("a batch");
        let data = m::produce_request::PartitionProduceData::default()
            .with_index(partition)
            .with_records(Some(batch.to_bytes()));
        let data = m::produce_request::TopicProduceData::default()
            .with_name(m::TopicName(to_str_bytes(TOPIC)))
            .with_partition_data(vec![data]);
        let produce = m::ProduceRequest::default()
            .with_transactional_id(Some(transactional_id()))
            .with_acks(-1)
            .with_timeout_ms(1_000)
            .with_topic_data(vec![data]);
        self.send_to(leader, version, Request::Produce(produce))
    }

    fn produce_result(&mut self, token: u64) -> ErrorCode {
        let Response::Produce(response) = self.wait_for_response(token) else {
            panic!("a response")
        };
        error(response.responses[0].partition_responses[0].error_code)
    }

    /// A partition for a consumer with read_committed: the last stable offset, and the values that
    /// it does not skip.
    fn read_committed(&mut self, partition: i32) -> (i64, Vec<String>) {
        let leader = self.leader(TOPIC, partition);
        let requested = m::fetch_request::FetchPartition::default()
            .with_partition(partition)
            .with_fetch_offset(0)
            .with_partition_max_bytes(1 << 20);
        let requested = m::fetch_request::FetchTopic::default()
            .with_topic(m::TopicName(to_str_bytes(TOPIC)))
            .with_partitions(vec![requested]);
        let fetch = m::FetchRequest::default()
            .with_max_bytes(1 << 20)
            .with_isolation_level(1)
            .with_session_epoch(-1)
            .with_topics(vec![requested]);
        let response = call!(self => leader, Fetch, 11, fetch);
        let part = &response.topics[0].partitions[0];
        assert!(part.error.is_none(), "{:?}", part.error);
        let mut aborted = part.aborted.clone().unwrap_or_default();
        aborted.sort_by_key(|transaction| transaction.first_offset);
        let mut skipped = std::collections::BTreeSet::new();
        let mut values = Vec::new();
        let batches: Vec<Batch> = part.records.clone();
        for batch in batches {
            let producer = batch.header.producer_id;
            let header = batch.header;
            for found in aborted.iter().filter(|found| found.first_offset <= header.last_offset()) {
                if header.base_offset <= found.first_offset || !header.is_control() {
                    skipped.insert(found.producer_id);
                }
            }
            aborted.retain(|found| found.first_offset > header.last_offset());
            if header.is_control() {
                skipped.remove(&producer);
            } else if !(header.is_transactional() && skipped.contains(&producer)) {
                let read = records::decode(&batch).expect("records");
                let value = |record: records::Record| record.value.expect("a value");
                values.extend(
                    read.into_iter().map(|r| String::from_utf8(value(r).to_vec()).expect("text")),
                );
            }
        }
        (part.last_stable_offset, values)
    }

    fn status(&mut self) -> TransactionStatus {
        let coordinator = self.coordinator();
        let shards = self.process(coordinator).transaction_coordinators().shards();
        shards
            .into_iter()
            .find_map(|shard| shard.committed_state(ID).map(|state| state.status))
            .expect("a known id")
    }

    /// Waits until a transaction's markers are all written.
    fn wait_for_markers(&mut self) {
        for _ in 0..500 {
            let coordinator = self.coordinator();
            let found = self.process(coordinator).transaction_coordinators().snapshot();
            if found.iter().any(|known| &*known.id == ID && !known.is_open()) {
                return;
            }
            self.advance(10);
        }
        panic!("the transaction hangs");
    }
}

#[test]
fn version_one_commits_and_aborts_and_readers_of_committed_records_see_the_difference() {
    let mut world = World::new(1);
    let producer = world.init();
    assert_eq!(producer.epoch, 0);
    assert_eq!(world.add_partitions(producer, &[0, 1]), ErrorCode::None);
    assert_eq!(world.produce(9, producer, 0, 0, "a"), ErrorCode::None);
    assert_eq!(world.produce(9, producer, 1, 0, "b"), ErrorCode::None);
    assert_eq!(world.read_committed(0), (0, vec![]), "nothing is decided");
    assert_eq!(world.end_txn(3, producer, true).0, ErrorCode::None);
    world.wait_for_markers();
    assert_eq!(world.read_committed(0), (2, vec!["a".to_owned()]), "a record and a marker");
    assert_eq!(world.read_committed(1), (2, vec!["b".to_owned()]));
    assert_eq!(world.add_partitions(producer, &[0]), ErrorCode::None);
    assert_eq!(world.produce(9, producer, 0, 1, "c"), ErrorCode::None);
    assert_eq!(world.end_txn(3, producer, false).0, ErrorCode::None);
    world.wait_for_markers();
    assert_eq!(world.read_committed(0), (4, vec!["a".to_owned()]), "what was aborted is skipped");
    assert_eq!(world.status(), TransactionStatus::CompleteAbort);
    assert_eq!(world.end_txn(3, producer, true).0, ErrorCode::InvalidTxnState);
}

#[test]
fn a_leader_rejects_records_of_an_unverified_transaction() {
    let mut world = World::new(1);
    let producer = world.init();
    assert_eq!(
        world.produce(9, producer, 0, 0, "a"),
        ErrorCode::InvalidTxnState,
        "the partition was not added"
    );
    assert_eq!(world.produce(11, producer, 0, 0, "a"), ErrorCode::TransactionAbortable);
    let unknown = ProducerIdAndEpoch { id: producer.id + 1, epoch: 0 };
    assert_eq!(world.produce(11, unknown, 0, 0, "a"), ErrorCode::InvalidProducerIdMapping);
    assert_eq!(world.add_partitions(producer, &[0]), ErrorCode::None);
    assert_eq!(world.produce(11, producer, 0, 0, "a"), ErrorCode::None);
    assert_eq!(
        world.add_partitions(producer, &[0, 9]),
        ErrorCode::OperationNotAttempted,
        "all partitions or none"
    );
}

#[test]
fn records_of_a_transaction_are_taken_while_its_next_partition_is_added() {
    let mut world = World::new(1);
    let producer = world.init();
    assert_eq!(world.add_partitions(producer, &[0]), ErrorCode::None);
    world.persist_budget = Some(0);
    let added = world.send_add_partitions(producer, &[1]);
    let written = world.send_batch(9, producer, 0, 0, "a");
    assert!(!world.responses.contains_key(&added), "it is not committed yet");
    world.persist_budget = None;
    assert_eq!(world.produce_result(written), ErrorCode::None);
    assert_eq!(world.add_partitions_result(added), ErrorCode::None);
}

#[test]
fn no_record_overtakes_one_whose_verification_failed() {
    let mut world = World::new(3);
    let producer = world.init();
    let coordinator = world.coordinator();
    let partition =
        (0..2).find(|number| world.leader(TOPIC, *number) != coordinator).expect("two leaders");
    assert_eq!(world.add_partitions(producer, &[partition]), ErrorCode::None);
    // The leader's verification request for the first batch is lost, but not the one for the
    // second.
    world.fixture.lose_verifications = true;
    assert_eq!(world.produce(9, producer, partition, 0, "a"), ErrorCode::NotEnoughReplicas);
    world.fixture.lose_verifications = false;
    assert_eq!(
        world.produce(9, producer, partition, 1, "b"),
        ErrorCode::NotEnoughReplicas,
        "it would be the first"
    );
    assert_eq!(world.produce(9, producer, partition, 0, "a"), ErrorCode::None);
    assert_eq!(world.produce(9, producer, partition, 1, "b"), ErrorCode::None);
}

#[test]
fn version_two_adds_partitions_by_itself_and_bumps_the_epoch_at_each_end() {
    let mut world = World::new(1);
    let first = world.init();
    assert_eq!(world.produce(12, first, 0, 0, "a"), ErrorCode::None);
    assert_eq!(world.status(), TransactionStatus::Ongoing);
    let (result, second) = world.end_txn(5, first, true);
    assert_eq!((result, second), (ErrorCode::None, ProducerIdAndEpoch { epoch: 1, ..first }));
    world.wait_for_markers();
    assert_eq!(
        world.end_txn(5, first, true),
        (ErrorCode::None, second),
        "the response was lost, and is repeated"
    );
    assert_eq!(world.produce(12, first, 0, 1, "late"), ErrorCode::InvalidProducerEpoch);
    assert_eq!(world.produce(12, second, 0, 0, "b"), ErrorCode::None);
    assert_eq!(
        world.end_txn(5, first, true).0,
        ErrorCode::ProducerFenced,
        "a late end ends nothing of what follows"
    );
    assert_eq!(world.read_committed(0), (2, vec!["a".to_owned()]));
    let (result, third) = world.end_txn(5, second, false);
    assert_eq!((result, third.epoch), (ErrorCode::None, 2));
    world.wait_for_markers();
    assert_eq!(world.read_committed(0), (4, vec!["a".to_owned()]));
    assert_eq!(
        world.end_txn(5, third, false).1.epoch,
        3,
        "nothing was begun, and the epoch is another all the same"
    );
}

#[test]
fn a_transaction_can_begin_while_the_previous_markers_are_in_flight() {
    let mut world = World::new(3);
    let first = world.init();
    let coordinator = world.coordinator();
    let partition =
        (0..2).find(|number| world.leader(TOPIC, *number) != coordinator).expect("two leaders");
    assert_eq!(world.produce(12, first, partition, 0, "a"), ErrorCode::None);
    world.fixture.late_markers = Some(Vec::new());
    let (result, second) = world.end_txn(5, first, true);
    assert_eq!(result, ErrorCode::None);
    // The coordinator is busy, so the leader will repeat its verification request; the marker ends
    // the guard of the first one.
    let token = world.send_batch(12, second, partition, 0, "b");
    assert_eq!(world.fixture.late_markers.as_ref().map(Vec::len), Some(1));
    world.deliver_markers();
    assert_eq!(world.produce_result(token), ErrorCode::None);
    assert_eq!(world.end_txn(5, second, true).0, ErrorCode::None);
    world.wait_for_markers();
    assert_eq!(world.read_committed(partition).1, ["a", "b"]);
}

#[test]
fn a_restarted_producer_aborts_the_transaction_of_its_predecessor() {
    let mut world = World::new(1);
    let zombie = world.init();
    assert_eq!(world.add_partitions(zombie, &[0]), ErrorCode::None);
    assert_eq!(world.produce(9, zombie, 0, 0, "left"), ErrorCode::None);
    assert_eq!(
        world.try_init_producer(None),
        Err(ErrorCode::ConcurrentTransactions),
        "it is aborted first"
    );
    let next = world.init();
    assert_eq!((next.id, next.epoch), (zombie.id, 2));
    assert_eq!(world.read_committed(0), (2, vec![]));
    assert_eq!(world.produce(9, zombie, 0, 1, "late"), ErrorCode::InvalidProducerEpoch);
    assert_eq!(world.end_txn(3, zombie, true).0, ErrorCode::ProducerFenced);
    assert_eq!(world.add_partitions(next, &[0]), ErrorCode::None);
    assert_eq!(world.produce(9, next, 0, 0, "new"), ErrorCode::None);
    assert_eq!(world.end_txn(3, next, true).0, ErrorCode::None);
    world.wait_for_markers();
    assert_eq!(world.read_committed(0).1, ["new"]);
}

#[test]
fn a_timed_out_transaction_is_aborted_and_an_idle_id_expires() {
    let mut world =
        World::with_config(1, |cluster| cluster.transactional_id_expiration_ms = 10_000);
    let producer = world.init();
    assert_eq!(world.produce(12, producer, 0, 0, "a"), ErrorCode::None);
    world.advance(1_500);
    assert_eq!(world.status(), TransactionStatus::Ongoing);
    world.advance(1_500);
    assert_eq!(world.status(), TransactionStatus::CompleteAbort);
    assert_eq!(world.read_committed(0), (2, vec![]));
    assert_eq!(world.end_txn(5, producer, true).0, ErrorCode::ProducerFenced);
    world.advance(12_000);
    assert!(world.process(1).transaction_coordinators().snapshot().is_empty());
    assert_eq!(world.end_txn(5, producer, true).0, ErrorCode::InvalidProducerIdMapping);
}

#[test]
fn transactions_are_listed_and_described() {
    let mut world = World::new(1);
    let producer = world.init();
    assert_eq!(world.add_partitions(producer, &[1]), ErrorCode::None);
    let describe = m::DescribeTransactionsRequest::default().with_transactional_ids(vec![
        transactional_id(),
        m::TransactionalId(to_str_bytes("nobody")),
    ]);
    let response = call!(world => 1, DescribeTransactions, 0, describe);
    let one = &response.transaction_states[0];
    assert_eq!(
        (&*one.transaction_state, one.producer_id.0, one.transaction_timeout_ms),
        ("Ongoing", producer.id, 2_000)
    );
    assert_eq!((one.topics[0].topic.as_str(), &one.topics[0].partitions[..]), (TOPIC, &[1][..]));
    assert_eq!(
        error(response.transaction_states[1].error_code),
        ErrorCode::TransactionalIdNotFound
    );
    let list = |world: &mut World, request: m::ListTransactionsRequest| {
        let response = call!(world => 1, ListTransactions, 2, request);
        let ids =
            response.transaction_states.iter().map(|state| state.transactional_id.to_string());
        (ids.collect::<Vec<_>>(), response.unknown_state_filters.len())
    };
    let ours = vec![ID.to_owned()];
    let all = || m::ListTransactionsRequest::default();
    assert_eq!(list(&mut world, all()), (ours.clone(), 0));
    assert_eq!(
        list(
            &mut world,
            all().with_state_filters(vec![to_str_bytes("Ongoing"), to_str_bytes("What")])
        ),
        (ours.clone(), 1)
    );
    assert_eq!(
        list(&mut world, all().with_state_filters(vec![to_str_bytes("Empty")])),
        (vec![], 0)
    );
    assert_eq!(
        list(&mut world, all().with_producer_id_filters(vec![m::ProducerId(77)])),
        (vec![], 0)
    );
    assert_eq!(list(&mut world, all().with_duration_filter(60_000)), (vec![], 0));
    let named = |pattern: &str| all().with_transactional_id_pattern(Some(to_str_bytes(pattern)));
    assert_eq!(list(&mut world, named("other|pay[a-z]*-?[0-9]*")), (ours, 0));
    assert_eq!(list(&mut world, named("pa")), (vec![], 0));
    let response = call!(world => 1, ListTransactions, 2, named("pay("));
    assert_eq!(error(response.error_code), ErrorCode::InvalidRegularExpression);
}
