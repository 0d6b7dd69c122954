//! What a host reports about acknowledged records: their counts, and which of them are lost.
//!
//! Not here: the tracking of records (`workload/ledger`, `cluster/common/ack_audit`).

use crate::LedgerView;
use kafkarium_client::metadata::TopicPartition;
use kafkarium_command::Acks;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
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

/// The lost records of this program's producers with an `acks`, by the ledger or by the audit of
/// the brokers, whichever has found more. `None` if neither has a count.
pub fn lost_with_acks(
    acks: Acks,
    ledger: Option<&LedgerReport>,
    audit: Option<&LedgerReport>,
) -> Option<u64> {
    let audited = match acks {
        Acks::None => None,
        _ => audit.and_then(|audit| audit.own_losses).map(|losses| losses.with_acks(acks)),
    };
    ledger.map(|ledger| ledger.lost_with(acks)).max(audited)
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
    /// The lost records of each topic that has some. Earlier recordings lack them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub lost_by_topic: BTreeMap<String, u64>,
    /// [`LedgerView::has_deleted_records`], which the observer sets and recordings store here.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_deleted_records: bool,
    /// The readable records of each partition.
    #[serde(skip)]
    pub readable_in: RecordsByPartition,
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
            lost_with_acks_1: self.lost_with_acks_1 + other.lost_with_acks_1,
            has_deleted_records: false,
            readable_in: self.readable_in,
        }
    }
}
