//! Writes existing batches in transactions: they stay as they are, compressed or not, and get only
//! a new header.
//!
//! The group's offsets are added after all batches are written, because they can depend on the
//! offsets of these batches.

use super::{
    ProducerTransactionProgress, TransactionRecordsAndOffsets, TransactionalProducer,
    TxnGroupOffsets, TxnPartitionBatches,
};
use crate::metadata::TopicPartition;
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::ids::ProducerIdAndEpoch;
use std::collections::BTreeMap;

impl TransactionalProducer {
    /// Starts a transaction that writes these batches, in order within a partition, and then waits
    /// for [`set_offsets_to_commit`](Self::set_offsets_to_commit). It commits.
    ///
    /// # Panics
    /// If another transaction has not ended.
    pub fn begin_with_batches(&mut self, batches: BTreeMap<TopicPartition, Vec<Batch>>) {
        assert!(!self.has_transaction(), "one transaction at a time");
        batches.keys().for_each(|partition| self.track_topic(&partition.topic));
        let transaction =
            TransactionRecordsAndOffsets { records: Vec::new(), offsets: None, commits: true };
        let awaits_offsets = true;
        let are_offsets_committed = false;
        self.active = Some(ProducerTransactionProgress {
            raw_batches: batches,
            awaits_offsets,
            are_offsets_committed,
            ..ProducerTransactionProgress::new(transaction)
        });
    }

    /// The first offset of each batch in the current transaction, when all are written and it waits
    /// for [`set_offsets_to_commit`](Self::set_offsets_to_commit).
    pub fn written_base_offsets(&self) -> Option<BTreeMap<TopicPartition, Vec<i64>>> {
        let active = self.active.as_ref().filter(|active| active.awaits_offsets)?;
        // Before the first turn the batches are not prepared.
        let is_split = active.raw_batches.len() == active.parts.len();
        let is_written = is_split && active.parts.values().all(|part| part.is_written());
        is_written.then(|| {
            active.parts.iter().map(|(at, part)| (at.clone(), part.base_offsets.clone())).collect()
        })
    }

    /// Sets the group's offsets for the current transaction, which can then end.
    ///
    /// # Panics
    /// If no transaction waits for offsets.
    pub fn set_offsets_to_commit(&mut self, offsets: TxnGroupOffsets) {
        let active = self
            .active
            .as_mut()
            .filter(|active| active.awaits_offsets)
            .expect("a transaction waits for offsets");
        active.awaits_offsets = false;
        active.transaction.offsets = Some(offsets);
    }
}

/// The batches with a producer id and epoch, and sequence numbers from the first one on.
pub(super) fn with_producer_and_sequences(
    raw_batches: &BTreeMap<TopicPartition, Vec<Batch>>,
    ProducerIdAndEpoch { id, epoch }: ProducerIdAndEpoch,
) -> BTreeMap<TopicPartition, TxnPartitionBatches> {
    let mut parts = BTreeMap::new();
    for (partition, batches) in raw_batches {
        let mut sequence = 0;
        let mut stamped = Vec::with_capacity(batches.len());
        for batch in batches {
            stamped.push(batch.with_transactional_producer(id, epoch, sequence));
            sequence += batch.header.last_offset_delta + 1;
        }
        parts.insert(partition.clone(), TxnPartitionBatches::new(stamped));
    }
    parts
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metadata::to_topic_name;
    use crate::transaction::{OffsetAndEpoch, TransactionOutcome, TxnProducerOptions};
    use crate::{Client, ClientRequestResult, OutgoingClientRequest};
    use kafka_protocol::messages as m;
    use kafka_protocol::messages::find_coordinator_response::Coordinator;
    use kafka_protocol::messages::metadata_response::{
        MetadataResponsePartition, MetadataResponseTopic,
    };
    use kafka_protocol::messages::produce_response::{
        PartitionProduceResponse, TopicProduceResponse,
    };
    use kafkarium_protocol::codec::{Request, Response};
    use kafkarium_protocol::error::ErrorCode;
    use kafkarium_protocol::records::BatchBuilder;

    /// A broker that leads and coordinates everything, and accepts batches only in the order of
    /// their sequence numbers.
    #[derive(Default)]
    struct FakeBroker {
        /// The first offset of each batch, by its first sequence number.
        log: BTreeMap<i32, i64>,
        next: i32,
        /// The number of batches that it accepts before it refuses one, once.
        refuses_after: Option<usize>,
        requested: Vec<&'static str>,
    }

    impl FakeBroker {
        fn handle_produce(&mut self, request: &m::ProduceRequest) -> Response {
            let records = request.topic_data[0].partition_data[0].records.clone().expect("records");
            let header = Batch::parse(&records, 0).expect("a batch").header;
            assert!(
                header.is_transactional() && (header.producer_id, header.producer_epoch) == (7, 1)
            );
            let error = match self.refuses_after {
                _ if self.log.contains_key(&header.base_sequence) => ErrorCode::None,
                _ if header.base_sequence != self.next => ErrorCode::OutOfOrderSequenceNumber,
                Some(0) => {
                    self.refuses_after = None;
                    ErrorCode::NotEnoughReplicas
                }
                left => {
                    self.refuses_after = left.map(|left| left - 1);
                    self.log.insert(self.next, 100 + i64::from(self.next));
                    self.next += header.record_count;
                    ErrorCode::None
                }
            };
            let base_offset = self.log.get(&header.base_sequence).copied().unwrap_or(-1);
            let part = PartitionProduceResponse::default()
                .with_error_code(error.code())
                .with_base_offset(base_offset);
            let topic = TopicProduceResponse::default().with_partition_responses(vec![part]);
            Response::Produce(m::ProduceResponse::default().with_responses(vec![topic]))
        }

        fn handle(&mut self, request: &Request) -> Response {
            self.requested.push(request.api().name());
            match request {
                Request::Metadata(_) => {
                    let part = MetadataResponsePartition::default().with_leader_id(m::BrokerId(1));
                    let topic =
                        MetadataResponseTopic::default().with_name(Some(to_topic_name("copy")));
                    let topics = vec![topic.with_partitions(vec![part])];
                    Response::Metadata(m::MetadataResponse::default().with_topics(topics))
                }
                Request::FindCoordinator(_) => {
                    let found = Coordinator::default().with_node_id(m::BrokerId(1));
                    Response::FindCoordinator(
                        m::FindCoordinatorResponse::default().with_coordinators(vec![found]),
                    )
                }
                Request::InitProducerId(_) => {
                    let given =
                        m::InitProducerIdResponse::default().with_producer_id(m::ProducerId(7));
                    Response::InitProducerId(given.with_producer_epoch(1))
                }
                Request::Produce(request) => self.handle_produce(request),
                Request::AddPartitionsToTxn(_) => {
                    Response::AddPartitionsToTxn(m::AddPartitionsToTxnResponse::default())
                }
                Request::AddOffsetsToTxn(_) => {
                    Response::AddOffsetsToTxn(m::AddOffsetsToTxnResponse::default())
                }
                Request::TxnOffsetCommit(_) => {
                    Response::TxnOffsetCommit(m::TxnOffsetCommitResponse::default())
                }
                Request::EndTxn(_) => Response::EndTxn(m::EndTxnResponse::default()),
                other => panic!("{other:?}"),
            }
        }
    }

    #[test]
    fn batches_are_pipelined_and_resent_from_the_rejected_one() {
        let options = TxnProducerOptions {
            transactional_id: "copy".to_owned(),
            transaction_timeout_ms: 60_000,
            request_timeout_ms: 1_000,
            retry_backoff_ms: 10,
        };
        let mut producer = TransactionalProducer::new(options).with_transactions_v1();
        let batch = |number: i64| {
            let records = (0..3)
                .fold(BatchBuilder::new(), |batch, _| batch.with_keyless_record(number, b"v"));
            records.build().expect("a batch")
        };
        let at = TopicPartition::new("copy", 0);
        producer.begin_with_batches([(at.clone(), (0..9).map(batch).collect())].into());
        let mut broker = FakeBroker { refuses_after: Some(2), ..FakeBroker::default() };
        let mut most = 0;
        for now_ms in 0..200 {
            let calls: Vec<OutgoingClientRequest> = producer.poll(now_ms).requests;
            most = most.max(
                calls.iter().filter(|call| matches!(call.request, Request::Produce(_))).count(),
            );
            for call in calls {
                let response = broker.handle(&call.request);
                producer.on_result(
                    now_ms,
                    call.id,
                    ClientRequestResult::Response(Box::new(response)),
                );
            }
            if let Some(written_offsets) = producer.written_base_offsets() {
                assert_eq!(
                    written_offsets,
                    [(at.clone(), (0..9).map(|number| 100 + 3 * number).collect())].into()
                );
                let positions =
                    [(at.clone(), OffsetAndEpoch { offset: 5, leader_epoch: -1 })].into();
                let group = "copy".to_owned();
                let member_id = String::new();
                producer.set_offsets_to_commit(TxnGroupOffsets {
                    group,
                    member_id,
                    instance_id: None,
                    generation: -1,
                    positions,
                });
            }
        }
        assert_eq!((most, broker.log.len(), producer.last_unexpected_error()), (5, 9, None));
        assert_eq!(producer.take_outcome(), Some(TransactionOutcome::Committed(vec![(at, 100)])));
        let index_of =
            |name: &str| broker.requested.iter().position(|requested| *requested == name);
        assert!(
            index_of("AddPartitionsToTxn") < index_of("Produce")
                && index_of("AddOffsetsToTxn") < index_of("TxnOffsetCommit")
        );
    }
}
