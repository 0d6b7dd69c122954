//! A producer. It is idempotent with `acks=all`, and repeats batches until they are acknowledged or
//! have timed out. It reports the result of every record.
//!
//! Unless `pipelining` is used, records of a partition keep their order: a batch is sent only after
//! the previous one was acknowledged or has timed out. The result of a batch that has timed out is
//! unknown, so an idempotent producer continues with its next epoch, in which the sequence numbers
//! start at 0 (KIP-360, `TransactionManager.bumpIdempotentProducerEpoch`).

mod out_of_order;
mod pipelining;
mod record;

pub use record::{
    BatchDeliveryReport, DeliveryError, DeliveryReport, OutgoingRecord, ProducerRecord,
};

use crate::metadata::{ClientMetadataCache, TopicPartition, partition_for_key, to_topic_name};
use crate::retries::retries_produce;
use crate::throttle::ThrottleDeadlines;
use crate::{
    Client, ClientRequestResult, ClientStateMachineOutput, DestinationBroker, InFlightRequests,
};
use bytes::Bytes;
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::{InitProducerIdRequest, ProduceRequest};
use kafkarium_protocol::batch::{Batch, BatchHeader};
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::frame::MAX_FRAME_BYTES;
use kafkarium_protocol::ids::{BrokerId, ProducerIdAndEpoch};
use kafkarium_protocol::records::{self, BatchBuilder, Compression};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// The most bytes that a request needs for a batch besides its records: its own header, and the
/// names of the client and the topic.
const BATCH_ENVELOPE_BYTES: usize = 1_024;

/// How a producer works.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProducerOptions {
    /// `acks`: 0, 1 or −1.
    pub acks: i16,
    /// `enable.idempotence`. It counts only with `acks=all`.
    pub is_idempotent: bool,
    /// `retries`: how often a batch is sent again; `None`: until its delivery timeout.
    pub retries: Option<u32>,
    /// `max.in.flight.requests.per.connection`. It counts only without idempotence, where a retry
    /// can then change the order of records.
    pub max_in_flight: usize,
    /// The codec.
    pub compression: Compression,
    /// The largest batch before compression, in bytes (`batch.size`).
    pub batch_bytes_max: usize,
    /// After this time without an acknowledgement a record fails, in milliseconds
    /// (`delivery.timeout.ms`).
    pub delivery_timeout_ms: u64,
    /// How long to wait for a response, in milliseconds (`request.timeout.ms`).
    pub request_timeout_ms: u64,
    /// Wait before a repetition, in milliseconds (`retry.backoff.ms`).
    pub retry_backoff_ms: u64,
    /// Whether a topic that is not there may be created by asking for it (if the brokers do that).
    pub creates_topics: bool,
    /// Whether it addresses topics by their first ids (KIP-516), so that no record reaches a later
    /// topic of the same name.
    pub pins_topic_ids: bool,
    /// How often to request metadata, in milliseconds (`metadata.max.age.ms`): topics may have more
    /// partitions.
    pub metadata_max_age_ms: u64,
    /// When a record with `acks=0` counts as sent.
    pub counts_as_sent: CountsAsSent,
}

/// When a request without a response counts as sent, which depends on the driver.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CountsAsSent {
    /// When the driver reports that the socket has taken it.
    WhenWritten,
    /// At once, because the simulated network has no buffer that can be full.
    Immediately,
}

impl Default for ProducerOptions {
    fn default() -> ProducerOptions {
        ProducerOptions {
            acks: -1,
            is_idempotent: true,
            retries: None,
            max_in_flight: 1,
            compression: Compression::None,
            batch_bytes_max: 256 * 1024,
            delivery_timeout_ms: 120_000,
            request_timeout_ms: 5_000,
            retry_backoff_ms: 50,
            creates_topics: true,
            pins_topic_ids: false,
            metadata_max_age_ms: 300_000,
            counts_as_sent: CountsAsSent::WhenWritten,
        }
    }
}

impl ProducerOptions {
    /// Whether a record counts once it is written to the socket.
    pub fn waits_for_socket(&self) -> bool {
        self.acks == 0 && self.counts_as_sent == CountsAsSent::WhenWritten
    }
}

/// A record that is in no batch yet.
#[derive(Debug, Clone)]
struct QueuedRecord {
    number: u64,
    record: OutgoingRecord,
    deadline_ms: u64,
}

/// An encoded batch that is not acknowledged yet.
#[derive(Debug, Clone)]
struct SealedBatch {
    records: Vec<u64>,
    payload_bytes: usize,
    batch: Batch,
    deadline_ms: u64,
    retry_count: u32,
    /// See [`DeliveryReport::may_be_written`].
    may_be_written: bool,
}

impl SealedBatch {
    fn into_report(
        self,
        partition: &TopicPartition,
        outcome: Result<i64, DeliveryError>,
    ) -> BatchDeliveryReport {
        BatchDeliveryReport {
            records: self.records,
            payload_bytes: self.payload_bytes,
            partition: Some(partition.clone()),
            crc: Some(self.batch.header.crc),
            may_be_written: self.may_be_written && outcome.is_err(),
            outcome,
        }
    }
}

/// A partition's records, in order.
#[derive(Debug, Clone, Default)]
struct PartitionSendQueue {
    open: VecDeque<QueuedRecord>,
    sealed: Option<SealedBatch>,
    in_flight: bool,
    /// Further batches, if several requests can be in flight.
    pipeline: pipelining::PipelinedBatches,
    not_before_ms: u64,
    /// The leader has refused the sealed batch as out of order.
    out_of_order: Option<out_of_order::SequenceErrorLeaderCheck>,
    /// The records before the sealed batch are lost (after an unclean election): it has to start a
    /// new sequence.
    is_sequence_lost: bool,
    /// The last error of the sealed batch.
    last_error: Option<ErrorCode>,
    /// The producer id and epoch of the sequences: another one starts at 0.
    producer: Option<ProducerIdAndEpoch>,
    next_sequence: i32,
    /// The largest batch, in bytes, once the partition's leader has found one too large.
    batch_bytes_max: Option<usize>,
}

impl PartitionSendQueue {
    /// The lowest number of its records.
    fn oldest_record(&self) -> Option<u64> {
        let batches = self.sealed.iter().chain(self.pipeline.batches());
        let open = self.open.front().map(|queued| queued.number);
        batches.filter_map(|batch| batch.records.first().copied()).chain(open).min()
    }

    /// Splits the sealed batch into smaller ones (`ProducerBatch.split`). False if that is not
    /// possible.
    fn split_batch(&mut self, partition: &TopicPartition) -> bool {
        let divisible = self.sealed.as_ref().filter(|sealed| sealed.records.len() > 1);
        let Some(Ok(records)) = divisible.map(|sealed| records::decode(&sealed.batch)) else {
            return false;
        };

        let sealed = self.sealed.take().expect("it was just read");
        let records: Vec<OutgoingRecord> = records
            .into_iter()
            .map(|record| OutgoingRecord {
                partition: Some(partition.partition),
                key: record.key,
                value: record.value,
                headers: record.headers,
                timestamp_ms: record.timestamp,
            })
            .collect();

        self.batch_bytes_max =
            Some(records.iter().map(OutgoingRecord::estimated_size).sum::<usize>() / 2);
        self.next_sequence = sealed.batch.header.base_sequence.max(0);
        for (number, record) in sealed.records.into_iter().zip(records).rev() {
            self.open.push_front(QueuedRecord { number, record, deadline_ms: sealed.deadline_ms });
        }
        true
    }

    /// Rewrites the sealed batch as the first one of the producer's next epoch.
    fn reset_sequence(&mut self, producer: Option<ProducerIdAndEpoch>) {
        let (Some(sealed), Some(ProducerIdAndEpoch { id: producer_id, epoch: producer_epoch })) =
            (&mut self.sealed, producer)
        else {
            return;
        };
        let header =
            BatchHeader { producer_id, producer_epoch, base_sequence: 0, ..sealed.batch.header };
        sealed.batch = Batch::from_parts(header, sealed.batch.body().clone());
        self.producer = producer;
        self.next_sequence = header.record_count;
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum ProducerRequestKind {
    Metadata,
    /// The leader according to one broker.
    LeaderCheck(BrokerId),
    /// Finds out whether a disconnected broker answers again.
    Reconnect(BrokerId),
    ProducerId,
    Produce(BrokerId, Vec<TopicPartition>),
}

/// A producer that batches records, retries them, and reports the result of each one.
#[derive(Debug, Clone)]
pub struct Producer {
    options: ProducerOptions,
    metadata: ClientMetadataCache,
    topics: Vec<String>,
    queues: BTreeMap<TopicPartition, PartitionSendQueue>,
    /// Records without a partition yet, each after the index of its topic in `topics`.
    unrouted: VecDeque<(usize, QueuedRecord)>,
    calls: InFlightRequests<ProducerRequestKind>,
    last_record: u64,
    round_robin: i32,
    producer: Option<ProducerIdAndEpoch>,
    /// Why it has no id.
    init_error: Option<ErrorCode>,
    needs_metadata: bool,
    /// The earliest time for the next metadata request: without a leader every response arrives at
    /// once.
    metadata_not_before_ms: u64,
    /// From here on it is too old.
    metadata_until_ms: u64,
    not_before_ms: u64,
    /// The leader has to be requested from every broker.
    needs_leader_check: bool,
    /// The known brokers.
    brokers: Vec<BrokerId>,
    /// The broker of each Produce request in flight.
    busy_brokers: Vec<BrokerId>,
    /// With `acks=0`, the brokers whose connection has closed. Their records wait, as in Kafka's
    /// producer.
    disconnected: BTreeSet<BrokerId>,
    throttled: ThrottleDeadlines,
    deliveries: Vec<BatchDeliveryReport>,
    addresses: Vec<(BrokerId, String, u16)>,
}

impl Producer {
    /// A producer with nothing to send.
    pub fn new(options: ProducerOptions) -> Producer {
        Producer {
            metadata: ClientMetadataCache::new(options.pins_topic_ids),
            options,
            topics: Vec::new(),
            queues: BTreeMap::new(),
            unrouted: VecDeque::new(),
            calls: InFlightRequests::starting_after_id(0),
            last_record: 0,
            round_robin: 0,
            producer: None,
            init_error: None,
            needs_metadata: false,
            metadata_not_before_ms: 0,
            metadata_until_ms: u64::MAX,
            not_before_ms: 0,
            needs_leader_check: false,
            brokers: Vec::new(),
            busy_brokers: Vec::new(),
            disconnected: BTreeSet::new(),
            throttled: ThrottleDeadlines::default(),
            deliveries: Vec::new(),
            addresses: Vec::new(),
        }
    }

    /// Sets [`ProducerOptions::counts_as_sent`], before its first record.
    pub fn set_counts_as_sent(&mut self, counts_as_sent: CountsAsSent) {
        self.options.counts_as_sent = counts_as_sent;
    }

    /// Adds a record, and returns the number for its [`DeliveryReport`].
    pub fn send(&mut self, now_ms: u64, record: ProducerRecord) -> u64 {
        let ProducerRecord { topic, partition, key, value, headers, timestamp_ms } = record;
        self.send_to(
            now_ms,
            &topic,
            OutgoingRecord { partition, key, value, headers, timestamp_ms },
        )
    }

    /// Adds a record for a topic, and returns its number. The numbers count from 1.
    pub fn send_to(&mut self, now_ms: u64, topic: &str, record: OutgoingRecord) -> u64 {
        let known = self.topics.iter().position(|known| known == topic);
        let index = known.unwrap_or(self.topics.len());
        if known.is_none() {
            self.topics.push(topic.to_owned());
            self.needs_metadata = true;
        }

        self.last_record += 1;
        let number = self.last_record;
        let deadline_ms = now_ms + self.options.delivery_timeout_ms;
        self.unrouted.push_back((index, QueuedRecord { number, record, deadline_ms }));
        number
    }

    /// The delivery reports since the last call.
    pub fn take_delivery_reports(&mut self) -> Vec<DeliveryReport> {
        self.take_batch_reports().iter().flat_map(BatchDeliveryReport::per_record).collect()
    }

    /// The same with one report for each batch.
    pub fn take_batch_reports(&mut self) -> Vec<BatchDeliveryReport> {
        std::mem::take(&mut self.deliveries)
    }

    /// The lowest number of a record without a result.
    pub fn oldest_pending_record(&self) -> Option<u64> {
        let unrouted = self.unrouted.front().map(|(_, queued)| queued.number);
        self.queues.values().filter_map(PartitionSendQueue::oldest_record).chain(unrouted).min()
    }

    /// The partitions that have records without a result.
    pub fn pending_partitions(&self) -> impl Iterator<Item = &TopicPartition> {
        let pending = self.queues.iter().filter(|(_, queue)| queue.oldest_record().is_some());
        pending.map(|(partition, _)| partition)
    }

    /// The last error of the first batch that waits for a retry, or of the request for a producer
    /// id.
    pub fn last_error(&self) -> Option<ErrorCode> {
        self.queues.values().find_map(|queue| queue.last_error).or(self.init_error)
    }

    /// It got no producer id. If the error is permanent, no waiting record can be written.
    fn on_producer_id_error(&mut self, now_ms: u64, error: ErrorCode) {
        self.not_before_ms = now_ms + self.options.retry_backoff_ms;
        self.init_error = Some(error);
        if !is_fatal_init_error(error) {
            return;
        }

        let refused = |queued: QueuedRecord, partition| {
            BatchDeliveryReport::unsent(
                vec![queued.number],
                partition,
                DeliveryError::Rejected(error),
            )
        };
        self.deliveries.extend(self.unrouted.drain(..).map(|(_, queued)| refused(queued, None)));
        for (partition, queue) in &mut self.queues {
            self.deliveries
                .extend(queue.open.drain(..).map(|queued| refused(queued, Some(partition))));
        }
    }

    /// Records without a result.
    pub fn pending_count(&self) -> usize {
        self.unrouted.len()
            + self
                .queues
                .values()
                .map(|queue| {
                    queue.open.len()
                        + queue.sealed.as_ref().map_or(0, |sealed| sealed.records.len())
                        + queue.pipeline.record_count()
                })
                .sum::<usize>()
    }

    fn send_request(
        &mut self,
        output: &mut ClientStateMachineOutput,
        to: DestinationBroker,
        request: Request,
        pending: ProducerRequestKind,
        expects_response: bool,
    ) {
        let ProducerOptions { request_timeout_ms, delivery_timeout_ms, .. } = self.options;
        if expects_response {
            self.calls.send(output, to, request, request_timeout_ms, Some(pending));
        } else if self.options.waits_for_socket() {
            // On a slow line, a full socket takes nothing until much of its buffer has drained.
            self.calls.send(output, to, request, delivery_timeout_ms, None);
            self.calls.pending.insert(self.calls.last_id, pending);
        } else {
            self.calls.send(output, to, request, request_timeout_ms, None);
        }
    }

    /// Moves waiting records to the queue of their partition: the requested one, that of their key,
    /// or the next in turn. Records of a topic without metadata keep waiting.
    fn route_to_partitions(&mut self) {
        // The partitions of a topic are looked up once, and not for each record.
        let mut topics = BTreeMap::new();
        for _ in 0..self.unrouted.len() {
            let Some((topic, queued)) = self.unrouted.pop_front() else { break };
            let name = &self.topics[topic];
            let (target, count) = topics.entry(topic).or_insert_with(|| {
                (TopicPartition::new(name, 0), self.metadata.partitions(name).len())
            });
            let count = i32::try_from(*count).expect("fewer than 2^31 partitions");
            if count == 0 {
                self.unrouted.push_back((topic, queued));
                continue;
            }

            target.partition = match (queued.record.partition, &queued.record.key) {
                (Some(partition), _) => partition,
                (None, Some(key)) => partition_for_key(key, count),
                (None, None) => {
                    self.round_robin = self.round_robin.wrapping_add(1) & i32::MAX;
                    self.round_robin % count
                }
            };

            if !(0..count).contains(&target.partition) {
                let error = DeliveryError::NoSuchPartition(name.clone(), target.partition, count);
                self.deliveries.push(BatchDeliveryReport::unsent(
                    vec![queued.number],
                    Some(target),
                    error,
                ));
            } else if let Some(queue) = self.queues.get_mut(target) {
                queue.open.push_back(queued);
            } else {
                self.queues.entry(target.clone()).or_default().open.push_back(queued);
            }
        }
    }

    /// Fails the records that have passed their deadline, except batches in flight. An expired
    /// batch may leave a gap in the sequence numbers, so the producer then takes a new epoch.
    fn expire_records(&mut self, now_ms: u64) {
        let timed_out = |queued: QueuedRecord, partition| {
            BatchDeliveryReport::unsent(
                vec![queued.number],
                partition,
                DeliveryError::TimedOut(None),
            )
        };
        while let Some((_, queued)) =
            self.unrouted.pop_front_if(|(_, queued)| now_ms >= queued.deadline_ms)
        {
            self.deliveries.push(timed_out(queued, None));
        }

        let mut may_have_sequence_gap = false;
        for (partition, queue) in &mut self.queues {
            if !queue.in_flight
                && queue.sealed.as_ref().is_some_and(|sealed| now_ms >= sealed.deadline_ms)
            {
                let sealed = queue.sealed.take().expect("just seen");
                let error = DeliveryError::TimedOut(queue.last_error.take());
                self.deliveries.push(sealed.into_report(partition, Err(error)));
                may_have_sequence_gap |= queue.producer == self.producer;
                queue.select_oldest_retry();
            }
            while let Some(queued) = queue.open.pop_front_if(|queued| now_ms >= queued.deadline_ms)
            {
                self.deliveries.push(timed_out(queued, Some(partition)));
            }
        }

        if may_have_sequence_gap {
            self.bump_epoch();
        }
    }

    /// It is unknown which sequences were written: the next batch of each partition starts a new
    /// one.
    fn bump_epoch(&mut self) {
        let next = |producer: ProducerIdAndEpoch| {
            Some(ProducerIdAndEpoch { epoch: producer.epoch.checked_add(1)?, ..producer })
        };
        self.producer = self.producer.and_then(next);
    }

    fn is_idempotent(&self) -> bool {
        self.options.acks == -1 && self.options.is_idempotent
    }

    /// The leader has lost the producer's state, as a broker before Kafka 2.5 does by retention.
    /// The batch starts a new sequence, unless the broker has no log start offset because it no
    /// longer leads (`TransactionManager.canRetry`).
    fn on_unknown_producer_id(&mut self, partition: &TopicPartition, log_start_offset: i64) {
        let Some(queue) = self.queues.get_mut(partition) else { return };
        queue.last_error = Some(ErrorCode::UnknownProducerId);
        queue.is_sequence_lost = log_start_offset >= 0;
        if queue.is_sequence_lost && queue.producer == self.producer {
            self.bump_epoch();
        }
    }

    fn on_metadata(&mut self, response: &Response) {
        let addresses = self.metadata.update(response);
        self.brokers = addresses.iter().map(|(broker, _, _)| *broker).collect();
        self.addresses.extend(addresses);
    }

    /// Sends batches that are ready: one request per broker, and one batch per partition.
    fn send_batches(&mut self, now_ms: u64, output: &mut ClientStateMachineOutput) {
        let max_in_flight = self.max_in_flight();
        let has_room = |leader: BrokerId| {
            self.busy_brokers.iter().filter(|busy| **busy == leader).count() < max_in_flight
        };

        let mut ready: BTreeMap<BrokerId, Vec<TopicPartition>> = BTreeMap::new();
        for (partition, queue) in &mut self.queues {
            if queue.in_flight || (queue.sealed.is_none() && queue.open.is_empty()) {
                continue;
            }
            if now_ms < queue.not_before_ms {
                output.wake_at(queue.not_before_ms);
                continue;
            }
            let leader = self.metadata.leader(partition);
            if let Some(until_ms) =
                leader.and_then(|leader| self.throttled.throttled_until(now_ms, leader))
            {
                output.wake_at(until_ms);
                continue;
            }
            match leader.filter(|leader| !self.disconnected.contains(leader)) {
                Some(leader) if has_room(leader) => {
                    ready.entry(leader).or_default().push(partition.clone())
                }
                Some(_) => {}
                None => self.needs_metadata = true,
            }
        }

        for (leader, ready) in ready {
            let mut data: BTreeMap<String, Vec<PartitionProduceData>> = BTreeMap::new();
            let mut partitions = Vec::new();
            let mut free_bytes = MAX_FRAME_BYTES;
            for partition in ready {
                match self.seal_batch(&partition) {
                    Some(bytes) if bytes.len() + BATCH_ENVELOPE_BYTES <= free_bytes => {
                        free_bytes -= bytes.len() + BATCH_ENVELOPE_BYTES;
                        let part = PartitionProduceData::default()
                            .with_index(partition.partition)
                            .with_records(Some(bytes));
                        data.entry(partition.topic.clone()).or_default().push(part);
                        partitions.push(partition);
                    }
                    // The next request takes what this partition has left.
                    _ => output.wake_at(now_ms),
                }
            }
            if partitions.is_empty() {
                continue;
            }

            let timeout_ms = i32::try_from(self.options.request_timeout_ms).unwrap_or(i32::MAX);
            let request = ProduceRequest::default()
                .with_acks(self.options.acks)
                .with_timeout_ms(timeout_ms)
                .with_topic_data(
                    data.into_iter()
                        .map(|(name, parts)| {
                            let id = match self.metadata.topic_id(&name) {
                                Some(id) if self.options.pins_topic_ids => id,
                                _ => uuid::Uuid::nil(),
                            };
                            TopicProduceData::default()
                                .with_name(to_topic_name(&name))
                                .with_topic_id(id)
                                .with_partition_data(parts)
                        })
                        .collect(),
                );
            let expects_response = self.options.acks != 0;
            let pending = ProducerRequestKind::Produce(leader, partitions.clone());
            self.send_request(
                output,
                DestinationBroker::Broker(leader),
                Request::Produce(request),
                pending,
                expects_response,
            );

            if expects_response || self.options.waits_for_socket() {
                self.busy_brokers.push(leader);
                for partition in &partitions {
                    let queue = self.queues.get_mut(partition).expect("the partition has a queue");
                    queue.in_flight = true;
                    if max_in_flight > 1 {
                        queue.detach_sent_batch(self.calls.last_id);
                    }
                }
            } else {
                partitions.iter().for_each(|partition| self.complete_batch(partition, Ok(-1)));
            }
        }
    }

    /// The next batch of a partition: the one to repeat, or a new one with waiting records. `None`
    /// if the new one cannot be sent: its records have then failed.
    fn seal_batch(&mut self, partition: &TopicPartition) -> Option<Bytes> {
        let queue = self.queues.get_mut(partition).expect("the partition has a queue");
        if queue.sealed.is_none() {
            if queue.producer != self.producer {
                queue.producer = self.producer;
                queue.next_sequence = 0;
            }
            let mut builder = BatchBuilder::new().with_compression(self.options.compression);
            if let Some(ProducerIdAndEpoch { id, epoch }) = self.producer {
                builder = builder.with_producer(id, epoch, queue.next_sequence);
            }

            let mut records = Vec::new();
            let mut payload_bytes = 0;
            let mut last_deadline_ms = 0;
            let limit = queue.batch_bytes_max.unwrap_or(self.options.batch_bytes_max);
            while let Some(next) = queue.open.pop_front_if(|next| {
                records.is_empty()
                    || builder.uncompressed_size() + next.record.estimated_size() <= limit
            }) {
                let QueuedRecord { number, record, deadline_ms } = next;
                builder.push(
                    record.timestamp_ms,
                    record.key.as_deref(),
                    record.value.as_deref(),
                    &record.headers,
                );
                records.push(number);
                payload_bytes += record.payload_bytes();
                last_deadline_ms = deadline_ms;
            }

            match build_sendable_batch(builder) {
                Ok(batch) => {
                    queue.next_sequence = batch.header.next_sequence();
                    queue.sealed = Some(SealedBatch {
                        records,
                        payload_bytes,
                        batch,
                        deadline_ms: last_deadline_ms,
                        retry_count: 0,
                        may_be_written: false,
                    });
                }
                Err(error) => {
                    let report = BatchDeliveryReport::unsent(records, Some(partition), error);
                    self.deliveries.push(BatchDeliveryReport { payload_bytes, ..report });
                    return None;
                }
            }
        }

        let queue = self.queues.get_mut(partition).expect("the partition has a queue");
        if std::mem::take(&mut queue.is_sequence_lost) {
            queue.reset_sequence(self.producer);
        }
        queue.sealed.as_ref().map(|sealed| sealed.batch.to_bytes())
    }

    fn complete_batch(&mut self, partition: &TopicPartition, outcome: Result<i64, ErrorCode>) {
        let Some(queue) = self.queues.get_mut(partition) else { return };
        queue.in_flight = false;
        queue.last_error = None;
        queue.out_of_order = None;
        let Some(sealed) = queue.sealed.take() else { return };

        let is_current = queue.producer == self.producer;
        self.deliveries
            .push(sealed.into_report(partition, outcome.map_err(DeliveryError::Rejected)));

        match outcome {
            Err(ErrorCode::InvalidProducerEpoch) if is_current => self.producer = None,
            Err(_) if is_current => self.bump_epoch(),
            _ => {}
        }
    }

    /// Notes that the last attempt of a partition's batch may have reached the log.
    fn mark_possibly_written(&mut self, partition: &TopicPartition) {
        if let Some(sealed) = self.queues.get_mut(partition).and_then(|queue| queue.sealed.as_mut())
        {
            sealed.may_be_written = true;
        }
    }

    fn schedule_retry(&mut self, now_ms: u64, partition: &TopicPartition, backoff: bool) {
        let Some(queue) = self.queues.get_mut(partition) else { return };
        queue.in_flight = false;
        queue.not_before_ms = if backoff { now_ms + self.options.retry_backoff_ms } else { now_ms };
        let Some(sealed) = &mut queue.sealed else { return };
        sealed.retry_count += 1;
        if self.options.retries.is_some_and(|retries| sealed.retry_count > retries) {
            let error = queue.last_error.unwrap_or(ErrorCode::NetworkException);
            self.complete_batch(partition, Err(error));
        }
    }

    fn request_reconnects(&mut self, output: &mut ClientStateMachineOutput) {
        for broker in self.disconnected.clone() {
            let kind = ProducerRequestKind::Reconnect(broker);
            if !self.calls.any(|pending| *pending == kind) {
                let request = ClientMetadataCache::build_request(Some(&self.topics), false);
                self.send_request(output, DestinationBroker::Broker(broker), request, kind, true);
            }
        }
    }

    /// Completes or retries the batch in flight of each of `partitions`, which the request had.
    fn on_produce_response(
        &mut self,
        now_ms: u64,
        partitions: &[TopicPartition],
        response: &Response,
    ) {
        let Response::Produce(response) = response else { return };
        for topic in &response.responses {
            for part in &topic.partition_responses {
                let name = self.metadata.topic_name_by_id(topic.topic_id).unwrap_or(&topic.name.0);
                let partition = TopicPartition::new(name, part.index);
                let error = ErrorCode::from_code(part.error_code);
                if can_follow_append(error) {
                    self.mark_possibly_written(&partition);
                }
                match error {
                    ErrorCode::None | ErrorCode::DuplicateSequenceNumber => {
                        self.complete_batch(&partition, Ok(part.base_offset))
                    }
                    error if retries_produce(error) => {
                        let leader = part.current_leader.leader_id.0;
                        let is_hinted = leader >= 0
                            && self.metadata.apply_leader_hint(
                                &partition,
                                BrokerId(leader),
                                part.current_leader.leader_epoch,
                            );
                        self.needs_metadata |= !is_hinted;
                        // A leader that is cut off times out, and still names itself.
                        self.needs_leader_check |= error == ErrorCode::RequestTimedOut;
                        if let Some(queue) = self.queues.get_mut(&partition) {
                            queue.last_error = Some(error);
                        }
                        self.schedule_retry(now_ms, &partition, !is_hinted);
                    }
                    ErrorCode::OutOfOrderSequenceNumber => {
                        self.on_out_of_order(&partition);
                        self.needs_metadata = true;
                        self.schedule_retry(now_ms, &partition, true);
                    }
                    ErrorCode::UnknownProducerId if self.is_idempotent() => {
                        self.on_unknown_producer_id(&partition, part.log_start_offset);
                        self.schedule_retry(now_ms, &partition, true);
                    }
                    ErrorCode::MessageTooLarge
                        if self
                            .queues
                            .get_mut(&partition)
                            .is_some_and(|queue| queue.split_batch(&partition)) =>
                    {
                        self.schedule_retry(now_ms, &partition, false);
                    }
                    error => self.complete_batch(&partition, Err(error)),
                }
            }
        }

        // Partitions that are missing in the response are retried.
        for partition in partitions {
            if self.queues.get(partition).is_some_and(|queue| queue.in_flight) {
                self.mark_possibly_written(partition);
                self.schedule_retry(now_ms, partition, true);
            }
        }
    }
}

impl Client for Producer {
    /// Expires and routes the waiting records, and returns the requests that are due. An idempotent
    /// producer sends no batches until it has a producer id.
    fn poll(&mut self, now_ms: u64) -> ClientStateMachineOutput {
        let mut output = ClientStateMachineOutput {
            addresses: std::mem::take(&mut self.addresses),
            ..ClientStateMachineOutput::default()
        };
        self.expire_records(now_ms);
        self.route_to_partitions();
        if self.pending_count() == 0 {
            return output;
        }

        let has_in_flight = |kind: &ProducerRequestKind| self.calls.any(|pending| pending == kind);
        let has_metadata_request = has_in_flight(&ProducerRequestKind::Metadata);
        let has_id_request = has_in_flight(&ProducerRequestKind::ProducerId);
        let can_send = now_ms >= self.not_before_ms;
        if self.is_idempotent() && self.producer.is_none() {
            if !has_id_request && can_send {
                // The crate's default is an empty name, which brokers refuse: no name is no
                // transactions.
                let request = InitProducerIdRequest::default().with_transactional_id(None);
                let request = Request::InitProducerId(request);
                self.send_request(
                    &mut output,
                    DestinationBroker::Any,
                    request,
                    ProducerRequestKind::ProducerId,
                    true,
                );
            }
        } else {
            self.send_batches(now_ms, &mut output);
        }

        self.request_leader_checks(&mut output);
        self.needs_metadata |= !self.unrouted.is_empty() || now_ms >= self.metadata_until_ms;
        if self.needs_metadata && !has_metadata_request {
            if now_ms >= self.metadata_not_before_ms {
                self.needs_metadata = false;
                let request = ClientMetadataCache::build_request(
                    Some(&self.topics),
                    self.options.creates_topics,
                );
                self.send_request(
                    &mut output,
                    DestinationBroker::Any,
                    request,
                    ProducerRequestKind::Metadata,
                    true,
                );
                self.request_reconnects(&mut output);
            } else {
                output.wake_at(self.metadata_not_before_ms);
            }
        }

        if !can_send {
            output.wake_at(self.not_before_ms);
        }
        output.wake_at(now_ms + 1_000);
        output
    }

    fn on_disconnect(&mut self, broker: BrokerId) {
        if self.options.acks == 0 {
            self.disconnected.insert(broker);
        }
    }

    /// Applies the response to the request `call`, or prepares a retry after its failure.
    fn on_result(&mut self, now_ms: u64, call: u64, result: ClientRequestResult) {
        let Some(pending) = self.calls.pending.remove(&call) else { return };
        match (pending, result) {
            (ProducerRequestKind::Metadata, ClientRequestResult::Response(response)) => {
                self.on_metadata(&response);
                self.metadata_not_before_ms = now_ms + self.options.retry_backoff_ms;
                self.metadata_until_ms = now_ms + self.options.metadata_max_age_ms;
            }
            (ProducerRequestKind::LeaderCheck(broker), ClientRequestResult::Response(response)) => {
                self.on_metadata(&response);
                self.on_leader_check(broker, &response);
            }
            (ProducerRequestKind::Reconnect(broker), ClientRequestResult::Response(response)) => {
                self.on_metadata(&response);
                self.disconnected.remove(&broker);
            }
            (
                ProducerRequestKind::LeaderCheck(_) | ProducerRequestKind::Reconnect(_),
                ClientRequestResult::Failed(_),
            ) => {}
            (ProducerRequestKind::ProducerId, ClientRequestResult::Response(response)) => {
                match *response {
                    Response::InitProducerId(given) if given.error_code == 0 => {
                        self.init_error = None;
                        self.producer = Some(ProducerIdAndEpoch {
                            id: given.producer_id.0,
                            epoch: given.producer_epoch,
                        });
                    }
                    Response::InitProducerId(given) => {
                        self.on_producer_id_error(now_ms, ErrorCode::from_code(given.error_code))
                    }
                    _ => self.not_before_ms = now_ms + self.options.retry_backoff_ms,
                }
            }
            (ProducerRequestKind::Produce(leader, partitions), result) => {
                if let Some(index) = self.busy_brokers.iter().position(|busy| *busy == leader) {
                    self.busy_brokers.swap_remove(index);
                }
                self.for_each_queue(&partitions, |queue| queue.restore_sent_batch(call));

                match result {
                    ClientRequestResult::Response(_) if self.options.acks == 0 => {
                        partitions.iter().for_each(|sent| self.complete_batch(sent, Ok(-1)));
                    }
                    ClientRequestResult::Response(response) => {
                        self.throttled.on_response(now_ms, leader, &response);
                        self.on_produce_response(now_ms, &partitions, &response);
                    }
                    ClientRequestResult::Failed(error) => {
                        // Every other kind of error comes before the request is sent.
                        if error.kind == crate::ClientRequestErrorKind::Connection {
                            partitions
                                .iter()
                                .for_each(|partition| self.mark_possibly_written(partition));
                        }
                        self.needs_metadata = true;
                        partitions
                            .iter()
                            .for_each(|partition| self.schedule_retry(now_ms, partition, true));
                    }
                }
                self.for_each_queue(&partitions, PartitionSendQueue::select_oldest_retry);
            }
            (ProducerRequestKind::Metadata, ClientRequestResult::Failed(_)) => {
                self.needs_metadata = true;
                self.metadata_not_before_ms = now_ms + self.options.retry_backoff_ms;
            }
            (ProducerRequestKind::ProducerId, ClientRequestResult::Failed(_)) => {
                self.not_before_ms = now_ms + self.options.retry_backoff_ms
            }
        }
    }
}

/// Whether a request can hold a batch. A broker answers a longer request only by closing the
/// connection, so it would be repeated until its timeout.
pub fn fits_in_request(batch: &Batch) -> bool {
    batch.size() + BATCH_ENVELOPE_BYTES <= MAX_FRAME_BYTES
}

fn build_sendable_batch(builder: BatchBuilder) -> Result<Batch, DeliveryError> {
    let batch = builder.build().map_err(|error| DeliveryError::Encoding(error.to_string()))?;
    if !fits_in_request(&batch) {
        return Err(DeliveryError::Rejected(ErrorCode::MessageTooLarge));
    }
    Ok(batch)
}

/// Whether this error for a producer id is permanent. All others are temporary, for example during
/// the election of a controller.
fn is_fatal_init_error(error: ErrorCode) -> bool {
    matches!(
        error,
        ErrorCode::ClusterAuthorizationFailed
            | ErrorCode::TransactionalIdAuthorizationFailed
            | ErrorCode::UnsupportedVersion
            | ErrorCode::InvalidRequest
    )
}

/// Whether a leader can return this error for a batch that it has appended.
fn can_follow_append(error: ErrorCode) -> bool {
    matches!(
        error,
        ErrorCode::NotEnoughReplicasAfterAppend
            | ErrorCode::RequestTimedOut
            | ErrorCode::NotLeaderOrFollower
            | ErrorCode::NetworkException
            | ErrorCode::KafkaStorageError
            | ErrorCode::UnknownServerError
    )
}

/// Whether a retry can succeed (Kafka's `RetriableException`s that a producer can get).
pub fn is_retriable(error: ErrorCode) -> bool {
    matches!(
        error,
        ErrorCode::NotLeaderOrFollower
            | ErrorCode::LeaderNotAvailable
            | ErrorCode::UnknownTopicOrPartition
            | ErrorCode::UnknownTopicId
            | ErrorCode::NotEnoughReplicas
            | ErrorCode::NotEnoughReplicasAfterAppend
            | ErrorCode::RequestTimedOut
            | ErrorCode::NetworkException
            | ErrorCode::BrokerNotAvailable
            | ErrorCode::ReplicaNotAvailable
            | ErrorCode::FencedLeaderEpoch
            | ErrorCode::UnknownLeaderEpoch
            | ErrorCode::OffsetNotAvailable
            | ErrorCode::KafkaStorageError
            | ErrorCode::CorruptMessage
            | ErrorCode::NotController
    )
}

#[cfg(test)]
mod tests;
