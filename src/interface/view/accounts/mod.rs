//! The accounts of an application: what has become of its writes, and how its groups have read.
//!
//! Invariants: a producer's account covers the time since its clients were first seen. The
//! serialized fields are an interface for programs, in which times are milliseconds since 1970 UTC.
//!
//! Not here: how they are counted (`observer/accounts`), and their layout.

mod facts;
mod totals;

pub use facts::{AccountFact, AccountSection, FactLevel, format_losses};
pub use totals::{
    ConnectionLoss, ErrorTotal, LoadAccount, LoadAccounts, LostOffsets, WaitingRecords, WriteTotals,
};

use crate::{Measured, PipelineApplication, PipelineBottleneck};
use kafkarium_command::Acks;
use kafkarium_command::predicate::Count;
use serde::{Serialize, Serializer};
use serde_json::json;
use std::collections::BTreeSet;
use std::sync::Arc;

/// What is known about an application beyond its rates.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize)]
pub struct ApplicationAccounts {
    /// The sum of its producers; `None` if none was seen.
    pub producer: Option<ProducerAccount>,
    pub consumer_groups: Vec<GroupAccount>,
    /// The time of all this, in milliseconds since 1970 UTC.
    #[serde(skip)]
    pub wall_ms: i64,
}

/// What has become of the writes of an application.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ProducerAccount {
    pub client_ids: BTreeSet<Arc<str>>,
    /// The topics that it has written to, or has tried to.
    pub topics: BTreeSet<String>,
    #[serde(serialize_with = "serialize_acks")]
    pub acks: BTreeSet<Acks>,
    pub idempotent: bool,
    pub transactional: bool,
    #[serde(serialize_with = "serialize_count")]
    pub acknowledged: Count,
    /// The records with `acks=0`.
    pub sent_without_acks: u64,
    /// The newest first; `None` on an attached cluster, whose brokers do not report them.
    pub errors: Option<Vec<ProducerError>>,
    #[serde(serialize_with = "serialize_latency")]
    pub latency: Result<ProducerLatency, UnknownLatency>,
    /// The acknowledged records that their leaders lack.
    #[serde(serialize_with = "serialize_count")]
    pub lost: Count,
    pub losses: Vec<LostOffsets>,
    /// The records that a load has given up, skipped, or abandoned when it stopped.
    #[serde(serialize_with = "serialize_count")]
    pub failed: Count,
    /// The records for which a load still waits.
    pub waiting: Option<WaitingRecords>,
}

/// The errors with one code that brokers have returned to a producer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct ProducerError {
    pub code: i16,
    /// Kafka's name of it.
    pub name: &'static str,
    pub count: u64,
    #[serde(rename = "last_at")]
    pub last_wall_ms: i64,
    /// Clients send the request again.
    pub retriable: bool,
}

/// How long the records of a producer have waited for their acknowledgement.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct ProducerLatency {
    pub median_ms: u64,
    pub longest_ms: u64,
    /// When the longest wait ended.
    #[serde(rename = "longest_at")]
    pub longest_wall_ms: i64,
    /// The records that have waited longer than [`SLOW_RECORD_MS`](crate::SLOW_RECORD_MS).
    pub slow_records: u64,
    /// The brokers have measured it, from the first timestamp of each batch. They miss the records
    /// that the client has given up or still holds, and KafkaJS stamps a record again at each
    /// retry.
    pub lower_bound: bool,
}

/// Why the latency of a producer is unknown.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum UnknownLatency {
    #[error("no record has been acknowledged")]
    NothingAcknowledged,
    #[error("no broker responds to a write with acks=0")]
    NoAcks,
    #[error("its timestamps are not the time of sending, but earlier")]
    OldTimestamps,
    #[error("its timestamps are not the time of sending, but in the future")]
    FutureTimestamps,
    #[error("it copies the timestamps of its input")]
    CopiedTimestamps,
}

/// How a consumer group reads.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct GroupAccount {
    pub name: Arc<str>,
    pub lag_by_member: Vec<LagSum>,
    pub lag_by_topic: Vec<LagSum>,
    /// The highest lag that was sampled in the last quarter of an hour.
    pub highest_lag: Option<HighestLag>,
    /// The last ones, the newest first.
    pub rebalances: Vec<RebalanceReport>,
}

/// The lag of a group in the partitions of a member, or of a topic.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct LagSum {
    /// The member or the topic.
    pub name: Arc<str>,
    pub partitions: usize,
    #[serde(serialize_with = "crate::pipelines::serialize_if_current")]
    pub lag: Measured,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct HighestLag {
    pub records: u64,
    #[serde(rename = "at")]
    pub wall_ms: i64,
}

/// A rebalance of a group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct RebalanceReport {
    #[serde(rename = "at")]
    pub wall_ms: i64,
    pub cause: String,
    /// Until every member read again; `None` if it lasts, was interrupted, or was not observed.
    pub took_ms: Option<u64>,
}

/// The application that the console requests.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ApplicationRequest {
    pub name: Arc<str>,
    /// How many columns each chart has.
    pub columns: usize,
}

/// The page of an application. Its charts have a value for each column of the timeline, the oldest
/// first.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ApplicationView {
    /// Without traffic in the last minute, it has only its name.
    pub application: PipelineApplication,
    /// The bottleneck, if it is this application.
    pub bottleneck: Option<PipelineBottleneck>,
    pub accounts: ApplicationAccounts,
    /// The lowest rate of its writes, as [`Rate::thousandths`](crate::Rate::thousandths).
    pub rate_chart: Vec<Option<u64>>,
    /// The longest latency, in milliseconds.
    pub latency_chart: Vec<Option<u64>>,
    /// The highest lag of its groups together, in records.
    pub lag_chart: Vec<Option<u64>>,
}

fn serialize_acks<S: Serializer>(acks: &BTreeSet<Acks>, to: S) -> Result<S::Ok, S::Error> {
    to.collect_seq(acks.iter().map(|acks| facts::acks_value(*acks)))
}

/// An unknown count has the value `null`. All but exact ones have a reason.
fn serialize_count<S: Serializer>(count: &Count, to: S) -> Result<S::Ok, S::Error> {
    let reason = match count {
        Count::Exact(_) => None,
        Count::AtLeast(_, reason) | Count::Unknown(reason) => Some(reason),
    };
    let lower_bound = matches!(count, Count::AtLeast(..));
    json!({ "value": count.least(), "lower_bound": lower_bound, "reason": reason }).serialize(to)
}

/// An unknown latency has only its `reason`.
fn serialize_latency<S: Serializer>(
    latency: &Result<ProducerLatency, UnknownLatency>,
    to: S,
) -> Result<S::Ok, S::Error> {
    match latency {
        Ok(latency) => latency.serialize(to),
        Err(reason) => json!({ "reason": reason.to_string() }).serialize(to),
    }
}
