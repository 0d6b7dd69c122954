//! Consume, process, produce: results and offsets are written in one transaction (KIP-98, KIP-447).
//!
//! Invariants: the next records are taken only after the previous transaction has ended. After an
//! abort the member repeats the records of partitions that it still owns. If the end of a
//! transaction is unknown, it restarts from the committed offsets. It starts nothing before it
//! knows its revoked partitions, as `onPartitionsRevoked` runs before `poll` returns in a new
//! generation.

use crate::clients::pair::merge_outputs;
use bytes::Bytes;
use kafkarium_base::time::WallTime;
use kafkarium_client::consumer::ConsumerRecord;
use kafkarium_client::group::GroupConsumer;
use kafkarium_client::member::{GroupMemberClientEvent, OffsetAndEpoch};
use kafkarium_client::metadata::TopicPartition;
use kafkarium_client::producer::ProducerRecord;
use kafkarium_client::transaction::{
    TransactionInput, TransactionOutcome, TransactionRecordsAndOffsets, TransactionalProducer,
    TxnGroupOffsets, TxnProducerOptions,
};
use kafkarium_client::{Client, ClientRequestResult, ClientStateMachineOutput};
use std::collections::BTreeMap;

/// The most records that one transaction processes.
const RECORDS_MAX: usize = 40;

/// The result of a record, as it is read back.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct SimProcessedRecordId {
    /// The record's partition.
    pub partition: i32,
    pub offset: i64,
}

impl SimProcessedRecordId {
    fn encode(self) -> Bytes {
        Bytes::from(format!("done {} {}", self.partition, self.offset))
    }

    /// Reads a result; `None` for anything else.
    pub fn decode(value: &[u8]) -> Option<SimProcessedRecordId> {
        let mut fields = std::str::from_utf8(value).ok()?.strip_prefix("done ")?.split(' ');
        Some(SimProcessedRecordId {
            partition: fields.next()?.parse().ok()?,
            offset: fields.next()?.parse().ok()?,
        })
    }
}

/// A member of a group and its producer, as one client.
#[derive(Debug, Clone)]
pub(super) struct SimTransactionalProcessor {
    pub(super) consumer: GroupConsumer,
    producer: TransactionalProducer,
    group: String,
    output: (String, i32),
    /// Records taken and not committed yet.
    batch: Vec<ConsumerRecord>,
    /// The input of the open transaction.
    attempt: Option<TransactionInput>,
    /// The input of the transaction that has just committed.
    committed: Option<TransactionInput>,
    /// Events of the membership that were not returned yet.
    events: Vec<GroupMemberClientEvent>,
    must_restart: bool,
}

impl SimTransactionalProcessor {
    pub(super) fn new(
        consumer: GroupConsumer,
        options: TxnProducerOptions,
        group: String,
        output: (String, i32),
    ) -> SimTransactionalProcessor {
        let producer = TransactionalProducer::new(options);
        SimTransactionalProcessor {
            consumer,
            producer,
            group,
            output,
            batch: Vec::new(),
            attempt: None,
            committed: None,
            events: Vec::new(),
            must_restart: false,
        }
    }

    /// What has just been committed: the generation, and the next offset of each partition.
    pub(super) fn take_committed_offsets(
        &mut self,
    ) -> Option<(i32, BTreeMap<TopicPartition, OffsetAndEpoch>)> {
        self.committed.take().map(|input| (input.generation, input.positions))
    }

    /// Whether no records and no transaction are in progress.
    pub(super) fn is_idle(&self) -> bool {
        self.batch.is_empty() && !self.producer.has_transaction()
    }

    /// Events of the membership since the last call, and whether the client has to restart because
    /// of them.
    pub(super) fn take_events(&mut self) -> (Vec<GroupMemberClientEvent>, bool) {
        self.process_group_events();
        (std::mem::take(&mut self.events), std::mem::take(&mut self.must_restart))
    }

    /// Drops the records of revoked partitions, which another member processes, and notes whether
    /// the client has to restart.
    fn process_group_events(&mut self) {
        if self.consumer.member().is_outside_group() {
            self.producer.on_member_removed();
        }

        let events = self.consumer.take_events();
        for event in &events {
            self.batch.retain(|read| !event.revokes(&read.partition));
            if let Some(input) = &mut self.attempt
                && self.producer.has_transaction()
            {
                self.must_restart |= input.needs_restart_after(event, self.consumer.member());
            }
        }
        self.events.extend(events);
    }

    /// Takes records. Returns their number.
    pub(super) fn take_input_records(&mut self) -> usize {
        if !self.is_idle() {
            return 0;
        }
        self.batch = self.consumer.take_records(RECORDS_MAX);
        self.batch.len()
    }

    /// Begins a transaction with its records, if it is a member and none is open.
    pub(super) fn begin_transaction(&mut self, wall: WallTime) {
        self.process_group_events();
        if self.must_restart || self.batch.is_empty() || self.producer.has_transaction() {
            return;
        }
        let member = self.consumer.member();
        let Some(generation) = member.owned_partitions_generation() else { return };

        let (output_topic, output_partitions) = &self.output;
        let mut records = Vec::new();
        for read in &self.batch {
            let done = SimProcessedRecordId {
                partition: read.partition.partition,
                offset: read.record.offset,
            };
            let to =
                (i64::from(done.partition) + done.offset).rem_euclid(i64::from(*output_partitions));
            records.push(ProducerRecord {
                topic: output_topic.clone(),
                partition: Some(i32::try_from(to).expect("a few partitions")),
                value: Some(done.encode()),
                timestamp_ms: wall.0,
                ..ProducerRecord::default()
            });
        }

        let input = TransactionInput::new(generation, &self.batch);
        let offsets = TxnGroupOffsets {
            group: self.group.clone(),
            member_id: member.id().to_owned(),
            instance_id: member.instance_id().map(str::to_owned),
            generation,
            positions: input.positions.clone(),
        };
        self.attempt = Some(input);
        self.producer.begin(TransactionRecordsAndOffsets {
            records,
            offsets: Some(offsets),
            commits: true,
        });
    }

    /// Handles a transaction's end. Returns whether the outcome is unknown: then the client
    /// restarts.
    pub(super) fn handle_transaction_outcome(
        &mut self,
        trace: &mut dyn FnMut(std::fmt::Arguments),
    ) -> bool {
        match self.producer.take_outcome() {
            None => false,
            Some(TransactionOutcome::Committed(_)) => {
                trace(format_args!("has processed {} records", self.batch.len()));
                self.batch.clear();
                self.committed = self.attempt.take();
                false
            }
            Some(TransactionOutcome::Aborted) => {
                trace(format_args!("processes {} records again", self.batch.len()));
                false
            }
            Some(TransactionOutcome::Unknown(error)) => {
                trace(format_args!("does not know what it has processed: {error}"));
                true
            }
        }
    }
}

impl Client for SimTransactionalProcessor {
    fn poll(&mut self, now_ms: u64) -> ClientStateMachineOutput {
        merge_outputs(self.consumer.poll(now_ms), self.producer.poll(now_ms))
    }

    fn on_result(&mut self, now_ms: u64, call: u64, result: ClientRequestResult) {
        if call.is_multiple_of(2) {
            self.consumer.on_result(now_ms, call / 2, result);
        } else {
            self.producer.on_result(now_ms, call / 2, result);
        }
    }
}
