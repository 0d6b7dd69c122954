//! The labels of a message, in several lengths.
//!
//! Invariant: each label is true on its own, so every label of a failure begins with its error or
//! says that it has failed.

use kafkarium_base::format::format_counted_noun;
use std::sync::Arc;

/// The whole label of a message, and its shorter forms with the longest first.
#[derive(Debug)]
pub(super) struct MessageLabels {
    pub full: Arc<str>,
    pub short: Arc<[String]>,
}

impl MessageLabels {
    pub(super) fn new(full: impl Into<Arc<str>>, short: &[&str]) -> MessageLabels {
        let short = short.iter().map(|label| (*label).to_owned()).collect();
        MessageLabels { full: full.into(), short }
    }

    /// The labels of a message of which only the API is known.
    pub(super) fn of_api(api: &str, is_response: bool) -> MessageLabels {
        if is_response {
            MessageLabels::new(format!("{api} answer"), &[api, short_api_name(api), "answer"])
        } else {
            MessageLabels::new(api, &[short_api_name(api), "request"])
        }
    }

    /// The labels of a response with an error.
    pub(super) fn of_error(api: &str, error: &str) -> MessageLabels {
        MessageLabels::new(format!("{error}: {api}"), &[error, &format!("error: {api}"), "error"])
    }

    /// The labels of a fetch response with this many records of a kind, such as `metadata record`.
    pub(super) fn of_records(count: i64, kind: &str) -> MessageLabels {
        let count = count.unsigned_abs();
        let shortest = if count == 0 { "empty" } else { "records" };
        let short = [&*format_counted_noun(count, "record"), &format!("{count} rec"), shortest];
        MessageLabels::new(format_counted_noun(count, kind), &short)
    }

    /// Adds a longer label, which ends with a detail such as `orders-0` or `@12`.
    pub(super) fn with_detail(self, detail: String) -> MessageLabels {
        let short = std::iter::once(self.full.to_string()).chain(self.short.iter().cloned());
        MessageLabels { full: format!("{} {detail}", self.full).into(), short: short.collect() }
    }
}

/// A name that fits between two adjacent lifelines, for the APIs that a failover shows.
fn short_api_name(api: &str) -> &str {
    match api {
        "AlterPartition" => "ISR",
        "ApiVersions" => "APIs",
        "BrokerHeartbeat" | "ConsumerGroupHeartbeat" | "ShareGroupHeartbeat" => "Heartbeat",
        "JoinGroup" => "Join",
        "LeaveGroup" => "Leave",
        "ListOffsets" | "OffsetFetch" => "Offsets",
        "Metadata" => "Meta",
        "OffsetCommit" => "Commit",
        "OffsetForLeaderEpoch" | "BeginQuorumEpoch" | "EndQuorumEpoch" => "Epoch",
        "QuorumFetch" => "Quorum",
        "SyncGroup" => "Sync",
        other => other,
    }
}
