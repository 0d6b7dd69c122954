//! What programs pass to [`ClusterApi`] to write and read records, and what they get back.
//!
//! Not here: the clients that do it (`workload`), and the form in JSON (`http`).
//!
//! [`ClusterApi`]: crate::cluster_api::ClusterApi

use kafkarium_command::RawRecordFields;
use serde::Serialize;
use std::time::Duration;
use utoipa::ToSchema;

/// A record to write.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RecordToProduce {
    pub fields: RawRecordFields,
    /// `None`: by key, as Kafka's Java client chooses; without a key in turn.
    pub partition: Option<i32>,
    /// Milliseconds since 1970 UTC; `None`: now.
    pub timestamp_ms: Option<i64>,
}

/// Where a record was written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, ToSchema)]
pub struct RecordPosition {
    /// The number of the partition.
    pub partition: i32,
    /// The offset in that partition.
    pub offset: i64,
}

/// Selects committed records of a topic, from its start.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordQuery {
    pub topic: String,
    /// A filter as for `consume --where`; empty: every record.
    pub condition: String,
    /// Waits until at least so many records match, and for the topic. 0: reads to the present end
    /// of every partition.
    pub count: usize,
    pub timeout: Duration,
}

/// Why records were not written or read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RecordAccessError {
    /// The host has no such function.
    #[error("only a live cluster of `serve` or `up` writes and reads records here")]
    Unsupported,
    /// The request is invalid or exceeds a limit, or a broker rejected it.
    #[error("{0}")]
    Refused(String),
    /// The time is over. The text has the state at that moment.
    #[error("{0}")]
    TimedOut(String),
}
