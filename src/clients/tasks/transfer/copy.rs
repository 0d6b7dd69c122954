//! Copies records: reads from one cluster, and writes to the other in transactions.
//!
//! Invariant: the amount of data between reading and writing is bounded, however slow the other
//! cluster is.

use super::reader::PartitionReader;
use super::{
    CopyOrResendOutcome, DRAIN_TIMEOUT, POLL_TIMEOUT, new_transfer_producer, outcome_after_abort,
};
use crate::filtering::RecordSelector;
use crate::retention_guard::RetentionGuard;
use kafkarium_admin::groups::topic_lock::MemberIdAndGeneration;
use kafkarium_admin::permissions::is_authorization_error;
use kafkarium_client::consumer::{
    Consumer, ConsumerOptions, ConsumerRecord, OffsetResetStrategy, StartOffset,
};
use kafkarium_client::copying::TopicCopier;
use kafkarium_client::metadata::TopicPartition;
use kafkarium_client::transaction::{TransactionOutcome, TransactionalProducer, TxnGroupOffsets};
use kafkarium_net::config::ConnectionConfig;
use kafkarium_net::topic_lock::GroupBackedTopicLock;
use kafkarium_net::{TcpClientDriver, wall_ms};
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::records;
use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// Bytes that are read ahead of what is written.
const READ_AHEAD_BYTES: usize = 32 << 20;
/// What a transaction takes at first, at least and at most, in bytes.
const TXN_BYTES_INITIAL: usize = 4 << 20;
const TXN_BYTES_MIN: usize = 256 << 10;
const TXN_BYTES_MAX: usize = 16 << 20;
/// A transaction that took less could have been larger, and one that took more should have been
/// smaller: it has to end in time.
const FAST_TXN: Duration = Duration::from_secs(1);
const SLOW_TXN: Duration = Duration::from_secs(5);
/// How long records wait for more before they are written.
const LINGER: Duration = Duration::from_millis(100);

/// What to copy, and how.
#[derive(Debug, Clone)]
pub struct TopicCopyOptions {
    /// How the source cluster is reached.
    pub from: ConnectionConfig,
    /// How the target cluster is reached.
    pub to: ConnectionConfig,
    /// The group there whose committed offsets are its progress.
    pub group: String,
    /// The producer's name there.
    pub transactional_id: String,
    /// Which records are copied.
    pub selector: Arc<RecordSelector>,
    /// The guards of the target topics that refuse old records, by their names.
    pub retention_guards: BTreeMap<String, RetentionGuard>,
}

/// Copies until everything is done, it fails, or `is_ending` becomes true. What it writes is
/// committed only while its `lock` holds. `on_progress` is called after every poll.
pub async fn run_copy(
    options: &TopicCopyOptions,
    copier: &mut TopicCopier,
    lock: &GroupBackedTopicLock,
    is_ending: &AtomicBool,
    on_progress: &mut dyn FnMut(&TopicCopier),
) -> CopyOrResendOutcome {
    let mut source = open_source(copier, options.from.clone());
    let mut target = TcpClientDriver::from_config(
        new_transfer_producer(&options.transactional_id),
        options.to.clone(),
    );

    let mut transaction_bytes = TXN_BYTES_INITIAL;
    let mut started_at = Instant::now();
    let mut interrupted_at = None;
    let mut oversized = None;
    loop {
        let had_transaction = target.client.has_transaction();
        if !had_transaction && (copier.is_done() || interrupted_at.is_some()) {
            return if copier.is_done() {
                CopyOrResendOutcome::Done
            } else {
                CopyOrResendOutcome::Interrupted
            };
        }

        let has_capacity = copier.buffered_bytes() < READ_AHEAD_BYTES;
        let mut failure = None;
        tokio::select! {
            result = source.step(), if has_capacity => failure = result.err(),
            () = target.step(POLL_TIMEOUT), if had_transaction => {}
            else => tokio::time::sleep(LINGER).await,
        }

        pass_batches_to_copier(source.consumer(), copier);
        if let Some(error) = target.other_cluster_error() {
            return CopyOrResendOutcome::Failed(error.to_string());
        }
        if let Some(error) = failure {
            return match error.code() {
                // A new run finds out which records are gone, or that the topic was created again.
                Some(ErrorCode::OffsetOutOfRange) => CopyOrResendOutcome::Aborted(error.to_text()),
                Some(code) if is_authorization_error(code) => {
                    CopyOrResendOutcome::Denied(error.to_text())
                }
                _ => CopyOrResendOutcome::Failed(error.to_text()),
            };
        }

        if let Err(end) = advance_transaction(
            &mut target.client,
            copier,
            (&options.group, lock),
            started_at.elapsed(),
        ) {
            let is_too_large =
                target.client.last_abort_reason() == Some(ErrorCode::MessageTooLarge);
            return match oversized {
                Some(reason) if is_too_large => CopyOrResendOutcome::Failed(reason),
                _ => end,
            };
        }

        // The size of the next transaction follows from the duration of the last one.
        if had_transaction && !target.client.has_transaction() {
            let took = started_at.elapsed();
            if took < FAST_TXN {
                transaction_bytes = (transaction_bytes * 2).min(TXN_BYTES_MAX);
            } else if took > SLOW_TXN {
                transaction_bytes = (transaction_bytes / 2).max(TXN_BYTES_MIN);
            }
            started_at = Instant::now();
        }

        if is_ending.load(Ordering::Acquire)
            && interrupted_at.get_or_insert_with(Instant::now).elapsed() > DRAIN_TIMEOUT
        {
            return CopyOrResendOutcome::Interrupted;
        }

        let has_gathered = copier.buffered_bytes() >= transaction_bytes
            || started_at.elapsed() > LINGER
            || copier.is_fully_fetched();
        if interrupted_at.is_none() && has_gathered && !target.client.has_transaction() {
            match prepare_transaction(options, copier, transaction_bytes) {
                Ok(Some(batches)) => {
                    oversized = describe_oversized_batch(&batches, copier);
                    target.client.begin_with_batches(batches);
                    started_at = Instant::now();
                }
                Ok(None) => {}
                Err(reason) => return CopyOrResendOutcome::Failed(reason),
            }
        }
        on_progress(copier);
    }
}

/// The batches of the next transaction, with about this many bytes. After an error the copy has to
/// end, because the copier has passed records that it has not written.
fn prepare_transaction(
    options: &TopicCopyOptions,
    copier: &mut TopicCopier,
    bytes: usize,
) -> Result<Option<BTreeMap<TopicPartition, Vec<Batch>>>, String> {
    let failure = OnceCell::new();
    let matches = |read: &ConsumerRecord| {
        // A registry that has failed is not waited for again.
        failure.get().is_none()
            && options.selector.matches(read).unwrap_or_else(|error| {
                failure.get_or_init(|| error);
                false
            })
    };
    let filter: Option<&dyn Fn(&ConsumerRecord) -> bool> =
        if options.selector.is_match_all() { None } else { Some(&matches) };

    let transaction = copier.next_transaction(bytes, filter)?;
    if let Some(error) = failure.get() {
        return Err(error.to_string());
    }

    for (to, batches) in transaction.iter().flatten() {
        if let Some(guard) = options.retention_guards.get(&to.topic) {
            batches.iter().try_for_each(|batch| check_timestamps(batch, guard))?;
        }
    }
    Ok(transaction)
}

/// Checks each record of a batch, whose header has only the first and the latest timestamp.
fn check_timestamps(batch: &Batch, guard: &RetentionGuard) -> Result<(), String> {
    let now_ms = wall_ms();
    for record in records::iter_records(batch).map_err(|error| error.to_string())? {
        guard.check(record.map_err(|error| error.to_string())?.timestamp, now_ms)?;
    }
    Ok(())
}

/// The error for a batch that is larger than its topic allows. Such a batch has a single record.
fn describe_oversized_batch(
    batches: &BTreeMap<TopicPartition, Vec<Batch>>,
    copier: &TopicCopier,
) -> Option<String> {
    copier.partition_copies().find_map(|(from, copy)| {
        let size = batches
            .get(&copy.to)?
            .iter()
            .map(Batch::size)
            .max()
            .filter(|size| *size > copy.bytes_max)?;
        let topic = &copy.to.topic;
        let limit = copy.bytes_max;
        Some(format!(
            "{}: a record of {from} needs {size} bytes, and the target's {topic} takes {limit} at \
             most: raise its max.message.bytes",
            ErrorCode::MessageTooLarge
        ))
    })
}

/// A reader of everything that is not done yet. A copy may run unattended for hours, so it waits
/// for a missing leader.
fn open_source(copier: &TopicCopier, config: ConnectionConfig) -> PartitionReader {
    let reset = OffsetResetStrategy::Fail;
    let consumer_options = ConsumerOptions {
        read_committed: true,
        raw_batches: true,
        follows: copier.partition_copies().any(|(_, partition)| partition.end.is_none()),
        reset,
        ..ConsumerOptions::default()
    };
    let mut reader = PartitionReader::new(consumer_options, config).without_time_limit();
    let consumer = reader.consumer();
    for (from, partition) in copier.partition_copies().filter(|(_, partition)| !partition.is_done())
    {
        consumer.assign(from.clone(), StartOffset::Offset(partition.progress.next_offset), -1);
    }
    reader
}

/// Takes what was read, and reads no more of what was read to its end.
fn pass_batches_to_copier(consumer: &mut Consumer, copier: &mut TopicCopier) {
    let batches = consumer.take_batches();
    copier.add_fetched_batches(batches, |partition| {
        consumer.position(partition).map(|(next, _)| next)
    });
    let is_assigned = |partition: &&TopicPartition| consumer.is_assigned(partition);
    let done: Vec<TopicPartition> =
        copier.fully_fetched_partitions().filter(is_assigned).cloned().collect();
    done.iter().for_each(|partition| consumer.revoke(partition));
}

/// Continues the transaction, which began `elapsed` ago: sends the offsets once everything is
/// written, and handles its end.
fn advance_transaction(
    producer: &mut TransactionalProducer,
    copier: &mut TopicCopier,
    (group, lock): (&str, &GroupBackedTopicLock),
    elapsed: Duration,
) -> Result<(), CopyOrResendOutcome> {
    if let Some(at) = producer.written_base_offsets() {
        let (positions, metadata) = copier.on_batches_written(&at);
        producer.set_commit_metadata(metadata);
        let group = group.to_owned();
        let MemberIdAndGeneration { member_id, generation } = lock.member_generation();
        producer.set_offsets_to_commit(TxnGroupOffsets {
            group,
            member_id,
            instance_id: None,
            generation,
            positions,
        });
    }

    match producer.take_outcome() {
        None => Ok(()),
        Some(TransactionOutcome::Committed(_)) => {
            copier.on_committed();
            Ok(())
        }
        Some(TransactionOutcome::Aborted) => {
            Err(outcome_after_abort(producer.last_abort_reason(), elapsed))
        }
        Some(TransactionOutcome::Unknown(error)) => {
            Err(CopyOrResendOutcome::Aborted(error.to_string()))
        }
    }
}
