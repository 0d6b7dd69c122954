//! The job that writes records ([`ProduceJob`]) and the job that reads them ([`ConsumeJob`]). The
//! shell, the console, the simulator, HTTP and the Rust kit all drive these two state machines,
//! each with its own [`RecordSource`] or [`RecordSink`].
//!
//! Invariants: a job ends with one [`JobOutcome`]. It is complete only if brokers have acknowledged
//! every record, or have reported the end of every partition; a timeout never means that.
//!
//! Not here: files, schemas and sockets (`cli`, `tasks`), and background clients (`load`,
//! `consumers`).

mod consume;
mod open_transaction;
mod produce;
mod read_bounds;
mod read_warnings;
mod replies;
mod send_window;
mod sink;
mod source;
mod stall;
#[cfg(test)]
mod tests;
mod topic_lookup;

pub use consume::{ConsumeJob, ConsumeJobOptions, ReadUntil};
pub use produce::{ProduceJob, ProduceJobOptions, ProduceProgress};
pub use read_bounds::ReadEnd;
pub use sink::{CollectorLimit, RecordCollector, RecordSink};
pub use source::{GeneratedRecords, NextRecord, RecordSource, RecordTemplate};

use kafkarium_client::ConsumerError;
use kafkarium_client::producer::DeliveryError;
use kafkarium_protocol::error::ErrorCode;
use std::time::Duration;

/// How often a job checks its timeouts, in milliseconds.
const CHECK_INTERVAL_MS: u64 = 100;

/// How a job has ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum JobOutcome {
    /// Every record of the source is acknowledged, or every partition is read to its end. With
    /// `read_committed`, that end is the last stable offset.
    Complete,
    /// It has reached a limit that its user has set, such as `--max`, or it had no end and was
    /// stopped.
    AtLimit,
    /// A part of the work is not done. This is a failure.
    Incomplete {
        /// The partitions that it could not finish, as far as they are known.
        partitions: Vec<i32>,
        cause: JobFailure,
    },
}

/// Why a job is incomplete.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum JobFailure {
    /// Its user has stopped it.
    Interrupted,
    /// The time for the whole job is over.
    TimedOut(Duration),
    /// The source, the sink or the driver has failed, with the reason.
    External(String),
    /// A record was not written.
    Delivery(FailedDelivery),
    /// The topic to read does not exist.
    UnknownTopic,
    /// The consumer has a permanent error.
    Consumer(ConsumerError),
    /// The unfinished partitions have no leader that answers.
    NoLeader,
    /// This group has no coordinator that answers.
    NoCoordinator(String),
    /// This group has not finished its rebalance.
    Rebalancing(String),
    /// The sink cannot hold more records.
    SinkFull,
}

/// The first record of a job that was not written.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FailedDelivery {
    /// Its number, from 1.
    pub record: u64,
    /// `None` if it never got a partition.
    pub partition: Option<i32>,
    /// The bytes of the keys and values in its batch.
    pub payload_bytes: usize,
    pub error: DeliveryError,
}

impl JobFailure {
    /// The error code, if a broker has returned one.
    pub fn code(&self) -> Option<ErrorCode> {
        match self {
            JobFailure::Delivery(failed) => failed.error.code(),
            JobFailure::Consumer(error) => error.code(),
            JobFailure::UnknownTopic => Some(ErrorCode::UnknownTopicOrPartition),
            _ => None,
        }
    }
}

impl From<JobFailure> for JobOutcome {
    /// An incomplete job whose partitions are not known yet.
    fn from(cause: JobFailure) -> JobOutcome {
        JobOutcome::Incomplete { partitions: Vec::new(), cause }
    }
}

/// A duration in milliseconds, small enough to be added to a clock.
fn to_millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX / 2)
}
