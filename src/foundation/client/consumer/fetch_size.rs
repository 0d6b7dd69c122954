//! How much a consumer requests at once: what the network carries in about a second. So records
//! arrive early over a slow network, and in large responses over a fast one. Kafka's own clients
//! always request 1 MiB per partition and 50 MiB in all.
//!
//! Invariants: a response changes the size only if it has at least half of the allowed bytes,
//! because smaller ones do not show the speed of the network. A fetch that fails halves the size.
//! Partitions take turns at the start of a request after each response that was large or cut short,
//! so that a partition with many records does not delay the others.

use crate::metadata::TopicPartition;

/// The limit of the first request, in bytes.
const INITIAL_BYTES: u32 = 256 * 1024;
/// The smallest limit, in bytes.
const MIN_BYTES: u32 = 64 * 1024;
/// After a response within this time the limit can rise, in milliseconds.
const QUICK_MS: u64 = 500;
/// After a response that took longer than this, the limit falls, in milliseconds.
const SLOW_MS: u64 = 2_000;

/// Adapts the size of fetches to the speed of the network, and rotates the first partition.
#[derive(Debug, Clone)]
pub(crate) struct AdaptiveFetchSize {
    limit: u32,
    bytes_max: u32,
    /// The partition that comes first in the next request.
    first_partition: TopicPartition,
}

impl AdaptiveFetchSize {
    /// The sizer of a new connection, with the maximum of the limit.
    pub(crate) fn new(bytes_max: u32) -> AdaptiveFetchSize {
        // Before every partition that there is.
        AdaptiveFetchSize {
            limit: INITIAL_BYTES.min(bytes_max),
            bytes_max,
            first_partition: TopicPartition::new("", 0),
        }
    }

    /// The current limit, in bytes.
    pub(crate) fn limit(&self) -> u32 {
        self.limit
    }

    /// The first partition of a request, or the first one after it.
    pub(crate) fn first_partition_to_fetch(&self) -> &TopicPartition {
        &self.first_partition
    }

    /// Adapts the limit to a response with its size and duration; `served` is the first partition
    /// with records in it. `is_cut_short`: it has left records behind, as a broker does whose disk
    /// is slow.
    pub(crate) fn on_response(
        &mut self,
        latency_ms: u64,
        bytes: usize,
        served: Option<&TopicPartition>,
        is_cut_short: bool,
    ) {
        let is_large = bytes >= self.limit as usize / 2;
        if let Some(TopicPartition { topic, partition }) = served
            && (is_large || is_cut_short)
        {
            self.first_partition = TopicPartition::new(topic, partition + 1);
        }

        if !is_large {
            return;
        }
        if latency_ms <= QUICK_MS {
            self.limit = self.limit.saturating_mul(2).min(self.bytes_max);
        } else if latency_ms > SLOW_MS {
            self.limit = (self.limit / 2).max(MIN_BYTES.min(self.bytes_max));
        }
    }

    /// Adapts the limit to a timeout.
    pub(crate) fn on_timeout(&mut self) {
        self.limit = (self.limit / 2).max(MIN_BYTES.min(self.bytes_max));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_fetch_size_rises_on_a_fast_network_and_falls_on_a_slow_one() {
        let mut sizer = AdaptiveFetchSize::new(8 << 20);
        let first = TopicPartition::new("t", 0);
        for _ in 0..10 {
            sizer.on_response(5, sizer.limit() as usize, Some(&first), false);
        }
        assert_eq!(sizer.limit(), 8 << 20, "as much as is allowed");
        sizer.on_response(1, 100, Some(&first), true);
        assert_eq!(sizer.limit(), 8 << 20, "a small response does not change the limit");
        // 200 kB a second.
        for _ in 0..10 {
            sizer.on_response(
                u64::from(sizer.limit()) / 200,
                sizer.limit() as usize,
                Some(&first),
                false,
            );
        }
        assert_eq!(sizer.limit(), 256 << 10, "1.3 seconds");
    }

    #[test]
    fn partitions_rotate_when_one_fills_the_response() {
        let mut sizer = AdaptiveFetchSize::new(1 << 20);
        sizer.on_response(5, 100, Some(&TopicPartition::new("t", 3)), false);
        assert_eq!(sizer.first_partition_to_fetch(), &TopicPartition::new("", 0));
        sizer.on_response(5, 1 << 20, Some(&TopicPartition::new("t", 3)), false);
        assert_eq!(sizer.first_partition_to_fetch(), &TopicPartition::new("t", 4));
    }

    #[test]
    fn partitions_rotate_after_a_small_response_that_has_left_records_behind() {
        let mut sizer = AdaptiveFetchSize::new(1 << 20);
        sizer.on_response(5, 100, Some(&TopicPartition::new("t", 3)), true);
        assert_eq!(sizer.first_partition_to_fetch(), &TopicPartition::new("t", 4));
        assert_eq!(sizer.limit(), INITIAL_BYTES);
    }
}
