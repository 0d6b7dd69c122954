//! What it means if a fetch below the end of a log returns no records. Every reader uses this rule.
//!
//! Kafka sends such a response, without an error, in four cases:
//!
//! - Compaction has removed all records from the offset on (`LocalLog.read`).
//! - Other partitions have filled the response (`ReplicaManager.readFromLog`).
//! - A client quota is exceeded. The response has a throttle time then.
//! - The offset is in tiered storage, and the read has expired (`DelayedRemoteFetch`) or exceeds
//!   the broker's quota for remote reads (`ReplicaManager.handleOffsetOutOfRangeError`).
//!
//! The first and the last response are equal, so the reader asks the broker where its local log
//! begins.
//!
//! Invariant: offsets are skipped only if the broker has reported them as local after the empty
//! responses. The start of a local log only rises, so they were local for those fetches too.

use crate::metadata::TopicPartition;
use crate::{ConsumerError, ConsumerErrorKind};
use kafkarium_protocol::batch::BatchError;
use kafkarium_protocol::fetch::{ClientFetchResponse, FetchReplyPartition};
use std::ops::Range;

/// `fetch.max.wait.ms` for offsets in tiered storage. A broker without `remote.fetch.max.wait.ms`
/// cancels the remote read after the client's wait.
pub const REMOTE_MAX_WAIT_MS: u32 = 5_000;
/// A reader that does not follow its topic fails if tiered storage returns nothing for this long.
const REMOTE_TIMEOUT_MS: u64 = 20_000;
/// This many empty responses are needed for any conclusion.
const EMPTY_RESPONSES_MIN: u32 = 3;
/// The local log is also looked up if only other partitions have had records for this long.
const STARVATION_MS: u64 = 5_000;

/// Whether neither a quota nor another partition can have kept records out of a response.
pub fn is_conclusively_empty(response: &ClientFetchResponse) -> bool {
    let mut parts = response.topics.iter().flat_map(|topic| &topic.partitions);
    response.throttle_time_ms == 0
        && parts.all(|part| part.records.is_empty() && part.parse_error.is_none())
}

/// The error for a response that has no records because the batch at `offset` cannot be parsed.
pub fn unparsable_batch_error(
    partition: &TopicPartition,
    offset: i64,
    part: &FetchReplyPartition,
) -> Option<ConsumerError> {
    if !part.records.is_empty() {
        return None;
    }

    let format = match part.parse_error? {
        BatchError::UnsupportedMagic(0) => "v0 (before Kafka 0.10)",
        BatchError::UnsupportedMagic(1) => "v1 (Kafka 0.10)",
        error => return Some(ConsumerError::corrupt_batch(partition, offset, error)),
    };
    let message = format!(
        "{partition} has message format {format} at offset {offset}, and kafkarium reads only v2"
    );
    Some(ConsumerError { kind: ConsumerErrorKind::CorruptBatch, resource: None, message })
}

/// Consecutive responses without records for one offset.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Series {
    offset: i64,
    /// The lowest end of the log that any of them has reported.
    end: i64,
    first_ms: u64,
    last_ms: u64,
    /// How many of the last ones were conclusively empty, and since when.
    conclusive: u32,
    conclusive_since_ms: u64,
}

/// The empty responses of one broker for one partition. The reader replaces it with a new one when
/// it reads from another broker.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct EmptyFetches {
    series: Option<Series>,
    /// The offsets below this one are known to be in tiered storage.
    local_start: i64,
}

impl EmptyFetches {
    /// Counts a response without records to a fetch from the start of `unread`, which ends where
    /// the readable log does. See [`is_conclusively_empty`].
    pub fn on_empty(&mut self, now_ms: u64, unread: Range<i64>, is_conclusive: bool) {
        if unread.is_empty() {
            self.clear();
            return;
        }

        self.series.take_if(|series| series.offset != unread.start);
        let series = self.series.get_or_insert(Series {
            offset: unread.start,
            end: unread.end,
            first_ms: now_ms,
            last_ms: now_ms,
            conclusive: 0,
            conclusive_since_ms: now_ms,
        });
        series.end = series.end.min(unread.end);
        series.last_ms = now_ms;

        if series.conclusive == 0 {
            series.conclusive_since_ms = now_ms;
        }
        series.conclusive = if is_conclusive { series.conclusive.saturating_add(1) } else { 0 };
    }

    /// Forgets the empty responses, because records or an error have arrived.
    pub fn clear(&mut self) {
        self.series = None;
    }

    /// Whether a fetch from this offset needs [`REMOTE_MAX_WAIT_MS`].
    pub fn is_remote(&self, offset: i64) -> bool {
        offset < self.local_start
    }

    /// Whether the next request has to be ListOffsets with `EARLIEST_LOCAL_TIMESTAMP`.
    pub fn needs_local_start(&self) -> bool {
        let Some(series) = self.series else { return false };
        let is_starved = series.last_ms >= series.first_ms + STARVATION_MS;
        !self.is_remote(series.offset) && (series.conclusive >= EMPTY_RESPONSES_MIN || is_starved)
    }

    /// Handles the response to that request. Returns the offsets that have no records.
    pub fn on_local_start(&mut self, local_start: i64) -> Option<Range<i64>> {
        // A broker that does not know its local log gives no evidence of a gap.
        self.local_start = if local_start < 0 { self.series?.end } else { local_start };
        if self.is_remote(self.series?.offset) {
            return None;
        }

        let series = self.series.take()?;
        (series.conclusive >= EMPTY_RESPONSES_MIN).then_some(series.offset..series.end)
    }

    /// The offsets for which the reader waits, in a sentence; `None`: it waits for none.
    pub fn wait_reason(&self, partition: &TopicPartition) -> Option<String> {
        let series = self.series?;
        if !self.is_remote(series.offset) || series.conclusive == 0 {
            return None;
        }

        let last = self.local_start.min(series.end) - 1;
        let first = series.offset;
        Some(format!("tiered storage has not returned offsets {first} to {last} of {partition}"))
    }

    /// The error of a reader that has waited long enough. Kafka serves one remote partition in each
    /// response, so the time in which others get records does not count.
    pub fn timeout_error(&self, partition: &TopicPartition) -> Option<ConsumerError> {
        let series = self.series?;
        if series.conclusive < EMPTY_RESPONSES_MIN
            || series.last_ms < series.conclusive_since_ms + REMOTE_TIMEOUT_MS
        {
            return None;
        }

        let reason = self.wait_reason(partition)?;
        let message = format!("{reason} within {} s", REMOTE_TIMEOUT_MS / 1_000);
        Some(ConsumerError {
            kind: ConsumerErrorKind::RemoteStorageTimeout,
            resource: None,
            message,
        })
    }
}
