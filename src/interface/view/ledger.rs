//! What a host reports about acknowledged records: their counts, and which of them are lost.
//!
//! Not here: the tracking of records (`workload/ledger`, `cluster/common/ack_audit`).

use crate::LedgerView;
use crate::accounts::ConnectionLoss;
use kafkarium_client::metadata::TopicPartition;
use kafkarium_command::Acks;
use kafkarium_command::predicate::{Count, LossScope, RecordMetric};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Records that were acknowledged and lost.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AckedRecordLoss {
    /// How many, over all partitions.
    pub count: u64,
    /// The first partition concerned.
    pub partition: TopicPartition,
    /// The first lost offset in it.
    pub first_offset: i64,
    /// The last lost offset in it.
    pub last_offset: i64,
    /// The acks setting of the load that the first one belongs to.
    pub acks: Acks,
    /// The leader epoch in which the first one was written. Only the host of a cluster knows it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader_epoch: Option<i32>,
}

/// A number of records for each partition. Reports share it with their ledger.
pub type RecordsByPartition = Arc<BTreeMap<TopicPartition, u64>>;

/// For each group, how often it has processed a record again. Reports share it with their ledger.
pub type ReprocessedByGroup = Arc<BTreeMap<String, u64>>;

/// The acknowledged records of this program's producers that the leaders lack, by their `acks`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct OwnLosses {
    pub acks_1: u64,
    pub acks_all: u64,
}

impl OwnLosses {
    /// Those with an `acks`. No broker acknowledges a record with `acks=0`.
    pub fn with_acks(self, acks: Acks) -> u64 {
        match acks {
            Acks::None => 0,
            Acks::Leader => self.acks_1,
            Acks::All => self.acks_all,
        }
    }
}

/// How many lost records the two checks have found; `None` where one has no count. The ledger reads
/// the records of this program's loads as a consumer. The audit compares the acknowledged batches
/// of all producers with the logs.
#[derive(Debug, Clone, Copy)]
pub struct LossEvidence {
    pub in_ledger: Option<u64>,
    pub audited: Option<u64>,
    /// The audit has just decided every acknowledged batch.
    pub is_audit_conclusive: bool,
}

impl LossEvidence {
    /// From the last reports of both, either of which may be the newer.
    pub fn of_reports(
        scope: LossScope,
        ledger: Option<&LedgerReport>,
        audit: Option<&LedgerReport>,
    ) -> LossEvidence {
        let audited = audit.and_then(|audit| match scope {
            LossScope::All => Some(audit.counts.lost),
            LossScope::Acks(Acks::None) => None,
            LossScope::Acks(acks) => Some(audit.own_losses?.with_acks(acks)),
            LossScope::Topic(topic) => Some(audit.lost_by_topic.get(topic).copied().unwrap_or(0)),
        });
        let in_ledger = ledger.and_then(|ledger| ledger.lost_in(scope));
        LossEvidence { in_ledger, audited, is_audit_conclusive: false }
    }

    /// The number of lost records: the higher of the two. But the ledger's reader is behind the
    /// logs, so it does not overrule a conclusive audit.
    pub fn lost(self) -> Option<u64> {
        if self.is_audit_conclusive {
            self.audited.or(self.in_ledger)
        } else {
            self.audited.max(self.in_ledger)
        }
    }
}

/// A number of records by the last reports of the ledger and of the audit.
pub fn count_records(
    metric: RecordMetric,
    ledger: Option<&LedgerReport>,
    audit: Option<&LedgerReport>,
) -> Count {
    let counts = ledger.map(|ledger| ledger.counts);
    metric.to_count(match metric {
        RecordMetric::Acked => counts.map(|counts| counts.acked),
        RecordMetric::Readable => counts.map(|counts| counts.readable),
        RecordMetric::Duplicated => counts.map(|counts| counts.duplicated),
        RecordMetric::Reordered => counts.map(|counts| counts.reordered),
        RecordMetric::Lost(scope) => LossEvidence::of_reports(scope, ledger, audit).lost(),
        // The reports do not name the producers.
        RecordMetric::LostBy(_) => None,
    })
}

/// The counts of the ledger, and the losses.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct LedgerReport {
    pub counts: LedgerView,
    /// The lost records, if there are any.
    pub lost: Option<AckedRecordLoss>,
    /// The same in runs of consecutive offsets, each with its own count. The observer ties them to
    /// elections, and a recording has only that result.
    #[serde(skip)]
    pub lost_runs: Arc<[AckedRecordLoss]>,
    /// How many of the lost records had `acks=1`.
    #[serde(default)]
    pub lost_with_acks_1: u64,
    /// Only in the report of the audit, which also counts the losses of other producers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub own_losses: Option<OwnLosses>,
    /// Only in the report of the audit, and without the oldest of very many losses.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lost_by_connection: Vec<ConnectionLoss>,
    /// The lost records of each topic that has some. Earlier recordings lack them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub lost_by_topic: BTreeMap<String, u64>,
    /// [`LedgerView::has_deleted_records`], which the observer sets and recordings store here.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_deleted_records: bool,
    /// The readable records of each partition.
    #[serde(skip)]
    pub readable_in: RecordsByPartition,
    /// The topics of `readable_in`. An observer keeps only these.
    #[serde(skip)]
    pub readable_topics: BTreeSet<String>,
    /// How often our consumers of each group have processed a record again.
    #[serde(skip)]
    pub reprocessed: ReprocessedByGroup,
}

impl LedgerReport {
    /// The lost records of the producers with an `acks`. With `acks=0` these are all that are not
    /// found so far.
    pub fn lost_with(&self, acks: Acks) -> u64 {
        match acks {
            Acks::None => self.counts.unacked_sent.saturating_sub(self.counts.unacked_found),
            Acks::Leader => self.lost_with_acks_1,
            Acks::All => self.counts.lost.saturating_sub(self.lost_with_acks_1),
        }
    }

    /// The lost records that a ledger has found; `None` for a topic in which it has read none of
    /// its records.
    pub fn lost_in(&self, scope: LossScope) -> Option<u64> {
        match scope {
            LossScope::All => Some(self.counts.lost),
            LossScope::Acks(acks) => Some(self.lost_with(acks)),
            LossScope::Topic(topic) => {
                let is_read = self.readable_topics.contains(topic)
                    || self.readable_in.keys().any(|partition| partition.topic == topic);
                self.lost_by_topic.get(topic).copied().or(is_read.then_some(0))
            }
        }
    }

    /// The sum of two ledgers' reports.
    #[must_use]
    pub fn merge(mut self, other: LedgerReport) -> LedgerReport {
        let one = self.counts;
        let two = other.counts;
        let counts = LedgerView {
            acked: one.acked + two.acked,
            readable: one.readable + two.readable,
            lost: one.lost + two.lost,
            duplicated: one.duplicated + two.duplicated,
            reordered: one.reordered + two.reordered,
            unavailable: one.unavailable + two.unavailable,
            unacked_sent: one.unacked_sent + two.unacked_sent,
            unacked_found: one.unacked_found + two.unacked_found,
            unknown_since_ms: one.unknown_since_ms.into_iter().chain(two.unknown_since_ms).min(),
            has_deleted_records: false,
        };

        for (partition, count) in other.readable_in.iter() {
            *Arc::make_mut(&mut self.readable_in).entry(partition.clone()).or_default() += count;
        }
        for (group, count) in other.reprocessed.iter() {
            *Arc::make_mut(&mut self.reprocessed).entry(group.clone()).or_default() += count;
        }
        for (topic, count) in other.lost_by_topic {
            *self.lost_by_topic.entry(topic).or_default() += count;
        }

        LedgerReport {
            counts,
            lost_by_topic: self.lost_by_topic,
            reprocessed: self.reprocessed,
            lost: self.lost.or(other.lost),
            lost_runs: self.lost_runs.iter().chain(&*other.lost_runs).cloned().collect(),
            own_losses: None,
            lost_by_connection: Vec::new(),
            lost_with_acks_1: self.lost_with_acks_1 + other.lost_with_acks_1,
            has_deleted_records: false,
            readable_in: self.readable_in,
            readable_topics: BTreeSet::new(),
        }
    }
}
