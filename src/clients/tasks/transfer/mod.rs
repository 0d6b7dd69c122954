//! Transfers of records, each exactly once: copies of topics to another cluster (`copy`), and dead
//! letters back to their original topics (`resend`).
//!
//! Invariants: records and the position after them are written in one transaction, so a new run
//! continues after them. Before the command ends, it completes its open transaction.
//!
//! Not here: preparations (`kafkarium_admin`), and output.

pub mod copy;
pub mod reader;
pub mod resend;

use kafkarium_admin::permissions::is_authorization_error;
use kafkarium_client::producer::ProducerRecord;
use kafkarium_client::transaction::{TransactionalProducer, TxnProducerOptions};
use kafkarium_protocol::error::ErrorCode;
use std::time::Duration;

/// After this time the cluster aborts a transaction whose producer is gone, in milliseconds.
pub const TRANSACTION_TIMEOUT_MS: i32 = 60_000;
/// A younger transaction was not aborted for its age.
const TIMEOUT_ABORT_MIN_AGE: Duration = Duration::from_secs(50);
/// How long one poll may wait.
const POLL_TIMEOUT: Duration = Duration::from_millis(250);
/// How long an open transaction may take once the user ends the command.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(10);

/// How a transfer ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CopyOrResendOutcome {
    /// Everything that was wanted is done.
    Done,
    /// The user has ended it.
    Interrupted,
    /// The open transaction was given up, for this reason. A new run continues from the committed
    /// position.
    Aborted(String),
    /// Another process has started the same.
    Replaced,
    /// An ACL is missing.
    Denied(String),
    /// It cannot continue, for this reason.
    Failed(String),
}

/// A producer of this name, for clusters of any age.
pub fn new_transfer_producer(transactional_id: &str) -> TransactionalProducer {
    let options = TxnProducerOptions {
        transactional_id: transactional_id.to_owned(),
        transaction_timeout_ms: TRANSACTION_TIMEOUT_MS,
        request_timeout_ms: 30_000,
        retry_backoff_ms: 20,
    };
    TransactionalProducer::new(options).with_transactions_v1()
}

/// [`outcome_after_abort`] for a transaction with this largest record, which is named if its topic
/// rejects it.
pub fn detailed_outcome_after_abort(
    error: Option<ErrorCode>,
    elapsed: Duration,
    largest: &LargestRecord,
) -> CopyOrResendOutcome {
    match (outcome_after_abort(error, elapsed), largest) {
        (CopyOrResendOutcome::Failed(reason), Some((topic, size)))
            if error == Some(ErrorCode::MessageTooLarge) =>
        {
            CopyOrResendOutcome::Failed(format!(
                "{reason}: the largest one is for {topic} and has {size} bytes"
            ))
        }
        (end, _) => end,
    }
}

/// The topic and the size of the largest record of a transaction, in bytes.
pub type LargestRecord = Option<(String, usize)>;

pub fn find_largest_record(records: &[ProducerRecord]) -> LargestRecord {
    let largest = records.iter().max_by_key(|record| record.estimated_size());
    largest.map(|record| (record.topic.clone(), record.estimated_size()))
}

/// How a transfer ends whose transaction was given up after this time.
pub fn outcome_after_abort(error: Option<ErrorCode>, elapsed: Duration) -> CopyOrResendOutcome {
    let reason =
        error.map_or_else(|| "the transaction was aborted".to_owned(), |error| error.to_string());

    match error {
        // A timeout fences a producer in the same way as another producer with its id.
        Some(ErrorCode::ProducerFenced | ErrorCode::InvalidProducerEpoch)
            if elapsed < TIMEOUT_ABORT_MIN_AGE =>
        {
            CopyOrResendOutcome::Replaced
        }
        None
        | Some(
            ErrorCode::ProducerFenced
            | ErrorCode::InvalidProducerEpoch
            | ErrorCode::InvalidProducerIdMapping
            | ErrorCode::InvalidTxnState
            | ErrorCode::TransactionAbortable
            | ErrorCode::UnknownProducerId
            | ErrorCode::OutOfOrderSequenceNumber,
        ) => CopyOrResendOutcome::Aborted(reason),
        Some(ErrorCode::MessageTooLarge) => CopyOrResendOutcome::Failed(format!(
            "{reason}: a record is larger than max.message.bytes allows there"
        )),
        Some(error) if is_authorization_error(error) => CopyOrResendOutcome::Denied(reason),
        Some(_) => CopyOrResendOutcome::Failed(reason),
    }
}
