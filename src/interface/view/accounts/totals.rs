//! What brokers and loads count of a producer. Recordings store these types.

use crate::LatencyHistogram;
use kafkarium_command::Acks;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The writes of a producer in some time. Those of several times or producers can be added.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct WriteTotals {
    /// Every `acks` that it has written with.
    pub acks: BTreeSet<Acks>,
    pub is_idempotent: bool,
    pub is_transactional: bool,
    /// The acknowledged records.
    pub acked: u64,
    /// The records with `acks=0`, which no broker acknowledges.
    pub sent_without_acks: u64,
    /// By Kafka's error code.
    pub errors: BTreeMap<i16, ErrorTotal>,
    pub latency: LatencyHistogram,
}

/// How often a producer has received an error.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct ErrorTotal {
    pub count: u64,
    /// The time of the last one, in milliseconds since 1970 UTC.
    pub last_wall_ms: i64,
}

impl WriteTotals {
    /// All records that have reached a log.
    pub fn records(&self) -> u64 {
        self.acked + self.sent_without_acks
    }

    pub fn add_errors(&mut self, code: i16, errors: ErrorTotal) {
        let total = self.errors.entry(code).or_default();
        total.count += errors.count;
        total.last_wall_ms = total.last_wall_ms.max(errors.last_wall_ms);
    }

    /// Adds everything but the latencies, which not every producer's timestamps show.
    pub fn add_counts(&mut self, other: &WriteTotals) {
        self.acks.extend(&other.acks);
        self.is_idempotent |= other.is_idempotent;
        self.is_transactional |= other.is_transactional;
        self.acked += other.acked;
        self.sent_without_acks += other.sent_without_acks;
        for (code, errors) in &other.errors {
            self.add_errors(*code, *errors);
        }
    }

    pub fn merge(&mut self, other: &WriteTotals) {
        self.add_counts(other);
        self.latency.merge(&other.latency);
    }
}

/// Acknowledged records of one producer that a partition has lost. Records of other producers can
/// lie between them.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct LostOffsets {
    pub topic: String,
    pub partition: i32,
    pub first_offset: i64,
    /// Inclusive.
    pub last_offset: i64,
    pub records: u64,
}

/// Lost records, and the connection on which a broker has acknowledged them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConnectionLoss {
    pub connection: u64,
    pub offsets: LostOffsets,
}

/// The records that a load has sent, and that have no result yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct WaitingRecords {
    pub records: u64,
    /// When it has sent the oldest, in milliseconds since 1970 UTC.
    #[serde(rename = "since")]
    pub since_wall_ms: i64,
}

/// What a load has measured itself, in all its runs.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct LoadAccount {
    /// The latencies include the wait of the records that it has given up or abandoned.
    pub totals: WriteTotals,
    pub topics: BTreeSet<String>,
    /// The records that it has given up, skipped, or abandoned when it stopped.
    pub failed: u64,
    pub waiting: Option<WaitingRecords>,
    /// The records that its reader has missed.
    pub losses: Vec<LostOffsets>,
    /// An earlier run may have been dropped.
    pub is_partial: bool,
}

/// The accounts of the loads that run or have run, by name.
pub type LoadAccounts = BTreeMap<Arc<str>, Arc<LoadAccount>>;
