//! Consume, process, produce: results and offsets are written in one transaction (KIP-98, KIP-447).
//!
//! Invariants: the next records are taken only after the previous transaction has ended. After an
//! abort the member repeats the records of partitions that it still owns. If the end of a
//! transaction is unknown, it restarts from the committed offsets. The amount of unprocessed data
//! is bounded.
//!
//! Not here: the processing of a record.

use kafkarium_client::consumer::{ConsumerOptions, ConsumerRecord, OffsetResetStrategy, ReadGap};
use kafkarium_client::group::GroupConsumer;
use kafkarium_client::member::{GroupMemberClientEvent, GroupMemberClientOptions};
use kafkarium_client::metadata::TopicPartition;
use kafkarium_client::producer::ProducerRecord;
use kafkarium_client::transaction::{
    TransactionInput, TransactionOutcome, TransactionalProducer, TxnGroupOffsets,
    TxnProducerOptions,
};
use kafkarium_net::TcpClientDriver;
use kafkarium_net::config::ConnectionConfig;
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::records::BatchBuilder;
use kafkarium_tasks::transfer::{CopyOrResendOutcome, outcome_after_abort};
use kafkarium_workload::any_consumer::LEAVE_TIMEOUT_MS;
use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

/// Records and bytes that are processed in one transaction.
const RECORDS_MAX: usize = 5_000;
const BYTES_MAX: usize = 4 << 20;
/// Bytes that are read ahead.
const READ_AHEAD_BYTES: usize = 32 << 20;
/// A batch that is written, in bytes before compression, unless one record is larger
/// (`max.message.bytes`).
const BATCH_BYTES: usize = 512 << 10;
/// A process that is killed leaves a transaction open, and the next one has to wait for its
/// timeout, in milliseconds.
const TRANSACTION_TIMEOUT_MS: i32 = 15_000;
/// The session timeout of a member, in milliseconds.
const SESSION_TIMEOUT_MS: u32 = 10_000;
/// How long one poll may wait.
const POLL_TIMEOUT: Duration = Duration::from_millis(250);

/// The group membership and the offsets of the open transaction.
#[derive(Debug)]
struct SqlProcessorTransaction {
    member: String,
    input: TransactionInput,
    started_at: Instant,
}

/// The outcome of one poll.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum StreamQueryPollResult {
    Continue,
    /// A transaction with this many records of the stream is committed.
    Committed(usize),
    /// It has to restart from the committed offsets, for this reason.
    Restart(String),
}

/// A group consumer with the transactional producer that writes its results.
pub(crate) struct SqlTransactionalProcessor {
    group: String,
    source: TcpClientDriver<GroupConsumer>,
    target: TcpClientDriver<TransactionalProducer>,
    /// Read, and not processed yet.
    waiting: VecDeque<ConsumerRecord>,
    waiting_bytes: usize,
    /// Processed, and not committed yet.
    batch: Vec<ConsumerRecord>,
    attempt: Option<SqlProcessorTransaction>,
}

fn record_size(record: &ConsumerRecord) -> usize {
    let len_of = |bytes: &Option<bytes::Bytes>| bytes.as_ref().map_or(0, bytes::Bytes::len);
    len_of(&record.record.key) + len_of(&record.record.value) + 64
}

/// The batches of one partition while they are built.
struct PartitionBatches {
    full: Vec<Batch>,
    open: BatchBuilder,
    open_bytes: usize,
}

/// Groups records into batches of up to [`BATCH_BYTES`] for each partition, in their order.
fn build_batches(
    records: &[ProducerRecord],
) -> Result<BTreeMap<TopicPartition, Vec<Batch>>, String> {
    let mut partitions = BTreeMap::new();
    let build = |builder: BatchBuilder| builder.build().map_err(|error| error.to_string());
    for record in records {
        let at = TopicPartition::new(&record.topic, record.partition.expect("it was given one"));
        let batches = partitions.entry(at).or_insert_with(|| PartitionBatches {
            full: Vec::new(),
            open: BatchBuilder::new(),
            open_bytes: 0,
        });
        if batches.open_bytes > 0 && batches.open_bytes + record.estimated_size() > BATCH_BYTES {
            batches.full.push(build(std::mem::take(&mut batches.open))?);
            batches.open_bytes = 0;
        }

        batches.open_bytes += record.estimated_size();
        batches.open.push(
            record.timestamp_ms,
            record.key.as_deref(),
            record.value.as_deref(),
            &record.headers,
        );
    }

    let mut finished = BTreeMap::new();
    for (partition, PartitionBatches { mut full, open, .. }) in partitions {
        full.push(build(open)?);
        finished.insert(partition, full);
    }
    Ok(finished)
}

impl SqlTransactionalProcessor {
    /// Joins a group that reads a topic. `transactional_id` belongs to this process: a later
    /// producer with it aborts the open transaction.
    pub(crate) fn open(
        config: &ConnectionConfig,
        topic: &str,
        group: &str,
        reset: OffsetResetStrategy,
        transactional_id: &str,
    ) -> SqlTransactionalProcessor {
        let member = GroupMemberClientOptions {
            session_timeout_ms: SESSION_TIMEOUT_MS,
            heartbeat_interval_ms: SESSION_TIMEOUT_MS / 10,
            auto_commit_interval_ms: None,
            ..GroupMemberClientOptions::new(group, &[topic.to_owned()])
        };
        let consumer_options = ConsumerOptions {
            read_committed: true,
            follows: true,
            reports_gaps: true,
            reset,
            ..ConsumerOptions::default()
        };
        let producer_options = TxnProducerOptions {
            transactional_id: transactional_id.to_owned(),
            transaction_timeout_ms: TRANSACTION_TIMEOUT_MS,
            request_timeout_ms: 10_000,
            retry_backoff_ms: 20,
        };

        SqlTransactionalProcessor {
            group: group.to_owned(),
            source: TcpClientDriver::from_config(
                GroupConsumer::new(member, consumer_options),
                config.clone(),
            ),
            target: TcpClientDriver::from_config(
                TransactionalProducer::new(producer_options).with_transactions_v1(),
                config.clone(),
            ),
            waiting: VecDeque::new(),
            waiting_bytes: 0,
            batch: Vec::new(),
            attempt: None,
        }
    }

    /// Waits for the consumer or the producer, and handles rebalances, new records and the end of
    /// the open transaction.
    ///
    /// # Errors
    /// A permanent error.
    pub(crate) async fn poll(&mut self) -> Result<StreamQueryPollResult, String> {
        let in_transaction = self.target.client.has_transaction();
        self.source.client.set_paused(self.waiting_bytes > READ_AHEAD_BYTES);
        tokio::select! {
            () = self.source.step(POLL_TIMEOUT) => {}
            () = self.target.step(POLL_TIMEOUT), if in_transaction => {}
        }
        if let Some(error) = self.source.other_cluster_error().or(self.target.other_cluster_error())
        {
            return Err(error.to_string());
        }

        let events = self.source.client.take_events();
        if self.handle_rebalance(&events) {
            return Ok(StreamQueryPollResult::Restart(
                "partitions came back while what was made of them was under way".to_owned(),
            ));
        }

        let mut errors = self.source.client.take_errors();
        errors.extend(self.source.client.member().fatal_error().cloned());
        if let Some(error) = errors.into_iter().next() {
            return Err(error.message);
        }

        let records = self.source.client.take_records(usize::MAX);
        self.waiting_bytes += records.iter().map(record_size).sum::<usize>();
        self.waiting.extend(records);

        self.send_offsets();
        self.handle_transaction_outcome()
    }

    /// Drops records of partitions that were given up. Returns whether the processor has to
    /// restart, by [`TransactionInput::needs_restart_after`].
    fn handle_rebalance(&mut self, events: &[GroupMemberClientEvent]) -> bool {
        if self.source.client.member().is_outside_group() {
            self.target.client.on_member_removed();
        }

        let mut must_restart = false;
        for event in events {
            self.waiting.retain(|read| !event.revokes(&read.partition));
            self.batch.retain(|read| !event.revokes(&read.partition));
            if let Some(attempt) = &mut self.attempt
                && self.target.client.has_transaction()
            {
                must_restart |=
                    attempt.input.needs_restart_after(event, self.source.client.member());
            }
        }

        if !events.is_empty() {
            self.waiting_bytes = self.waiting.iter().map(record_size).sum();
        }
        must_restart
    }

    /// Sends the offsets of the group, once everything is written.
    fn send_offsets(&mut self) {
        if self.target.client.written_base_offsets().is_none() {
            return;
        }
        let Some(attempt) = &self.attempt else { return };
        self.target.client.set_offsets_to_commit(TxnGroupOffsets {
            group: self.group.clone(),
            member_id: attempt.member.clone(),
            instance_id: None,
            generation: attempt.input.generation,
            positions: attempt.input.positions.clone(),
        });
    }

    /// Returns how to go on if the open transaction has ended. Fails after an abort that a retry
    /// cannot fix.
    fn handle_transaction_outcome(&mut self) -> Result<StreamQueryPollResult, String> {
        let Some(outcome) = self.target.client.take_outcome() else {
            return Ok(StreamQueryPollResult::Continue);
        };
        let attempt = self.attempt.take().expect("a transaction was under way");

        match outcome {
            TransactionOutcome::Committed(_) => {
                let count = self.batch.len();
                self.batch.clear();
                Ok(StreamQueryPollResult::Committed(count))
            }
            TransactionOutcome::Unknown(error) => {
                Ok(StreamQueryPollResult::Restart(error.to_string()))
            }
            TransactionOutcome::Aborted => {
                match outcome_after_abort(
                    self.target.client.last_abort_reason(),
                    attempt.started_at.elapsed(),
                ) {
                    CopyOrResendOutcome::Failed(reason) => Err(reason),
                    // Records of partitions that it still owns are tried again.
                    _ => Ok(StreamQueryPollResult::Continue),
                }
            }
        }
    }

    /// The records to process now: those of a transaction that was aborted, or new ones. Empty
    /// while it has to wait.
    pub(crate) fn next_batch(&mut self) -> &[ConsumerRecord] {
        if self.target.client.has_transaction()
            || self.source.client.member().owned_partitions_generation().is_none()
        {
            return &[];
        }

        let mut bytes = self.batch.iter().map(record_size).sum::<usize>();
        while self.batch.len() < RECORDS_MAX && bytes < BYTES_MAX {
            let Some(read) = self.waiting.pop_front() else { break };
            bytes += record_size(&read);
            self.waiting_bytes = self.waiting_bytes.saturating_sub(record_size(&read));
            self.batch.push(read);
        }
        &self.batch
    }

    /// Writes the results of the records that were taken last.
    ///
    /// # Errors
    /// If no batch can be made of it.
    pub(crate) fn write_results(&mut self, records: &[ProducerRecord]) -> Result<(), String> {
        let member = self.source.client.member();
        // The group may have removed it meanwhile: then the records come again.
        let Some(generation) = member.owned_partitions_generation() else { return Ok(()) };

        self.attempt = Some(SqlProcessorTransaction {
            member: member.id().to_owned(),
            input: TransactionInput::new(generation, &self.batch),
            started_at: Instant::now(),
        });

        self.target.client.begin_with_batches(build_batches(records)?);
        Ok(())
    }

    /// The gaps since the last call. It drops the waiting records of a topic that was replaced.
    pub(crate) fn take_gaps(&mut self) -> Vec<ReadGap> {
        let gaps = self.source.client.take_gaps();
        if gaps.iter().any(|gap| matches!(gap, ReadGap::TopicRecreated(_))) {
            self.waiting.clear();
            self.waiting_bytes = 0;
        }
        gaps
    }

    /// Whether a transaction is in progress.
    pub(crate) fn has_open_transaction(&self) -> bool {
        self.target.client.has_transaction()
    }

    /// Leaves the group.
    pub(crate) async fn leave_group(&mut self) {
        let now_ms = self.source.now_ms();
        self.source.client.leave(now_ms, LEAVE_TIMEOUT_MS);
        while !self.source.client.member().has_left_or_failed()
            && self.source.other_cluster_error().is_none()
        {
            self.source.step(POLL_TIMEOUT).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn batches_stay_within_the_size_limit() {
        let record = |partition, record_size| ProducerRecord {
            topic: "t".to_owned(),
            partition: Some(partition),
            value: Some(vec![b'v'; record_size].into()),
            ..ProducerRecord::default()
        };
        let made = build_batches(&[
            record(0, 300 << 10),
            record(1, 5),
            record(0, 300 << 10),
            record(0, 700 << 10),
        ])
        .expect("batches");
        let counts: Vec<Vec<i32>> = made
            .values()
            .map(|batches| batches.iter().map(|batch| batch.header.record_count).collect())
            .collect();
        assert_eq!(counts, [vec![1, 1, 1], vec![1]]);
    }
}
