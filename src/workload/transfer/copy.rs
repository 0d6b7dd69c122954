//! Copies records: reads from one cluster, and writes to the other in transactions.
//!
//! Invariant: the amount of data between reading and writing is bounded, however slow the other cluster is.

use super::{DRAIN_TIMEOUT, POLL_TIMEOUT, TransferOutcome, abort_outcome, transfer_producer};
use crate::to_tail_record;
use kafkarium_admin::groups::topic_lock::GroupMembership;
use kafkarium_client::consumer::{Consumer, ConsumerOptions, ConsumerRecord, OffsetReset, StartOffset};
use kafkarium_client::copying::Copier;
use kafkarium_client::metadata::TopicPartition;
use kafkarium_client::transaction::{GroupOffsets, TransactionOutcome, TransactionalProducer};
use kafkarium_client::{ConsumerError, ConsumerErrorKind};
use kafkarium_command::record_filter::RecordFilter;
use kafkarium_net::ClientDriver;
use kafkarium_net::config::ConnectionConfig;
use kafkarium_net::topic_lock::TopicLock;
use kafkarium_protocol::error::ErrorCode;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// Bytes that are read ahead of what is written.
const READ_AHEAD_BYTES: usize = 32 << 20;
/// What a transaction takes at first, at least and at most, in bytes.
const TXN_BYTES_INITIAL: usize = 4 << 20;
const TXN_BYTES_MIN: usize = 256 << 10;
const TXN_BYTES_MAX: usize = 16 << 20;
/// A transaction that took less could have been larger, and one that took more should have been smaller: it has to end in time.
const FAST_TXN: Duration = Duration::from_secs(1);
const SLOW_TXN: Duration = Duration::from_secs(5);
/// How long records wait for more before they are written.
const LINGER: Duration = Duration::from_millis(100);

/// What to copy, and how.
#[derive(Debug, Clone)]
pub struct CopyOptions {
    /// How the original is reached.
    pub from: ConnectionConfig,
    /// How the copy is.
    pub to: ConnectionConfig,
    /// The group there whose committed offsets are its progress.
    pub group: String,
    /// The producer's name there.
    pub transactional_id: String,
    /// Which records are copied.
    pub query: RecordFilter,
}

/// The progress that is shown.
#[derive(Debug, Clone, Copy)]
pub struct CopyStatus<'a> {
    /// How far it has come.
    pub copying: &'a Copier,
    /// Bytes that the original's brokers have sent.
    pub received: u64,
    /// Why the last connection to the original, or to the copy, failed.
    pub last_error: Option<&'a str>,
}

/// Copies until everything is done, it fails, or `is_ending` becomes true. What it writes is committed only while its
/// `claim` holds. `on_progress` is called after every poll.
pub async fn run(
    options: &CopyOptions,
    copying: &mut Copier,
    claim: &TopicLock,
    is_ending: &AtomicBool,
    on_progress: &mut dyn FnMut(CopyStatus<'_>),
) -> TransferOutcome {
    let mut source = ClientDriver::open(source_consumer(copying), options.from.clone());
    let mut target = ClientDriver::open(transfer_producer(&options.transactional_id), options.to.clone());
    let filter = |read: &ConsumerRecord| options.query.matches(&to_tail_record(read));
    let filter: Option<&dyn Fn(&ConsumerRecord) -> bool> =
        if options.query.matches_all() { None } else { Some(&filter) };
    let (mut bytes, mut began, mut leaving) = (TXN_BYTES_INITIAL, Instant::now(), None);
    loop {
        let is_busy = target.client.is_busy();
        if !is_busy && (copying.is_done() || leaving.is_some()) {
            return if copying.is_done() { TransferOutcome::Done } else { TransferOutcome::Interrupted };
        }
        let has_capacity = copying.buffered_bytes() < READ_AHEAD_BYTES;
        tokio::select! {
            () = source.step(POLL_TIMEOUT), if has_capacity => {}
            () = target.step(POLL_TIMEOUT), if is_busy => {}
            else => tokio::time::sleep(LINGER).await,
        }
        take_batches(&mut source.client, copying);
        if let Some(ConsumerError { kind, message: reason }) = source.client.take_errors().into_iter().next() {
            // A new run finds out which records are gone, or that the topic was created again.
            let is_lost = kind == ConsumerErrorKind::Broker(ErrorCode::OffsetOutOfRange);
            return if is_lost { TransferOutcome::Aborted(reason) } else { TransferOutcome::Failed(reason) };
        }
        if let Err(end) = advance_transaction(&mut target.client, copying, (&options.group, claim), began.elapsed()) {
            return end;
        }
        if is_busy && !target.client.is_busy() {
            let took = began.elapsed();
            if took < FAST_TXN {
                bytes = (bytes * 2).min(TXN_BYTES_MAX);
            } else if took > SLOW_TXN {
                bytes = (bytes / 2).max(TXN_BYTES_MIN);
            }
            began = Instant::now();
        }
        if is_ending.load(Ordering::Acquire) && leaving.get_or_insert_with(Instant::now).elapsed() > DRAIN_TIMEOUT {
            return TransferOutcome::Interrupted;
        }
        let has_gathered = copying.buffered_bytes() >= bytes || began.elapsed() > LINGER || copying.is_fully_fetched();
        if leaving.is_none() && has_gathered && !target.client.is_busy() {
            match copying.next_transaction(bytes, filter) {
                Ok(Some(batches)) => {
                    target.client.begin_batches(batches);
                    began = Instant::now();
                }
                Ok(None) => {}
                Err(reason) => return TransferOutcome::Failed(reason),
            }
        }
        let last_error = source.last_failure().or(target.last_failure());
        on_progress(CopyStatus { copying, received: source.received_bytes(), last_error });
    }
}

/// A consumer of everything that is not done yet.
fn source_consumer(copying: &Copier) -> Consumer {
    let reset = OffsetReset::Fail;
    let consumer_options =
        ConsumerOptions { read_committed: true, raw_batches: true, reset, ..ConsumerOptions::default() };
    let mut consumer = Consumer::unassigned(consumer_options);
    for (from, lane) in copying.copies().filter(|(_, lane)| !lane.is_done()) {
        consumer.assign(from.clone(), StartOffset::Offset(lane.progress.next), -1);
    }
    consumer
}

/// Takes what was read, and reads no more of what was read to its end.
fn take_batches(consumer: &mut Consumer, copying: &mut Copier) {
    let batches = consumer.take_batches();
    copying.add_fetched(batches, |partition| consumer.position(partition).map(|(next, _)| next));
    let is_assigned = |partition: &&TopicPartition| consumer.is_assigned_to(partition);
    let done: Vec<TopicPartition> = copying.fully_fetched().filter(is_assigned).cloned().collect();
    done.iter().for_each(|partition| consumer.revoke(partition));
}

/// Continues the transaction, which began `after` ago: sends the offsets once everything is written, and handles its end.
fn advance_transaction(
    producer: &mut TransactionalProducer,
    copying: &mut Copier,
    (group, claim): (&str, &TopicLock),
    after: Duration,
) -> Result<(), TransferOutcome> {
    if let Some(at) = producer.written_offsets() {
        let (positions, notes) = copying.on_written(&at);
        producer.set_commit_metadata(notes);
        let (group, GroupMembership { member, generation }) = (group.to_owned(), claim.membership());
        producer.set_offsets(GroupOffsets { group, member, instance: None, generation, positions });
    }
    match producer.take_outcome() {
        None => Ok(()),
        Some(TransactionOutcome::Committed(_)) => {
            copying.on_committed();
            Ok(())
        }
        Some(TransactionOutcome::Aborted) => Err(abort_outcome(producer.failure(), after)),
        Some(TransactionOutcome::Unknown(error)) => Err(TransferOutcome::Aborted(error.to_string())),
    }
}
