//! How a job that writes or reads records has ended, and why it has failed.

use kafkarium_client::ConsumerError;
use kafkarium_client::producer::DeliveryError;
use kafkarium_protocol::error::ErrorCode;
use std::time::Duration;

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
    /// This share group has assigned no partition to the member.
    NoAssignment(String),
    /// Records were deleted before the read reached them. The sentence names them.
    Gap(String),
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
