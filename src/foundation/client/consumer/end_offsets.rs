//! Where the partitions end for a consumer.
//!
//! The high watermark in a fetch response is not enough: that of a new leader can be below records
//! that its predecessor has committed. ListOffsets returns OFFSET_NOT_AVAILABLE until it has caught
//! up (KIP-207).
//!
//! Invariant: a listed end never rises, also not after a rebalance. It falls only if a leader lists
//! a lower one, which is a gap.

use super::{Consumer, ConsumerPartitionFetchState, ConsumerRequestKind, RETRY_BACKOFF_MS};
use crate::metadata::TopicPartition;
use crate::{ClientStateMachineOutput, DestinationBroker};
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::requests::LATEST_TIMESTAMP;
use std::collections::BTreeMap;

/// How long fetches wait for a broker that does not list its ends, in milliseconds.
const FETCH_DELAY_MAX_MS: u64 = 1_000;

/// Which offset is the end of a partition.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum EndOffsetRule {
    /// The high watermark of the last fetch.
    #[default]
    LastFetched,
    /// The same, but at least the end that the leader has listed at the start.
    AtLeastListed,
    /// The end that the leader has listed at the start. Later batches are not returned.
    Listed,
}

/// The end that the leader of a partition has listed.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct ListedEnd {
    offset: Option<i64>,
    /// Whether it is known, and no fetch has ended below it since.
    is_confirmed: bool,
    is_in_flight: bool,
    not_before_ms: u64,
}

impl Consumer {
    /// Sets the end of a partition, which the caller has listed, unless it has one.
    pub fn set_listed_end(&mut self, partition: TopicPartition, offset: i64) {
        let end = self.ends.entry(partition).or_default();
        end.offset.get_or_insert(offset);
        end.is_confirmed = true;
    }

    /// The offset from which on no batches are returned, if there is one yet.
    pub(super) fn fixed_end(&self, partition: &TopicPartition) -> Option<i64> {
        match self.options.end_rule {
            EndOffsetRule::Listed => self.ends.get(partition)?.offset,
            EndOffsetRule::LastFetched | EndOffsetRule::AtLeastListed => None,
        }
    }

    /// The end of a partition. It counts only after a fetch, which checks the position and the
    /// right to read.
    pub(super) fn end_offset(
        &self,
        partition: &TopicPartition,
        position: &ConsumerPartitionFetchState,
    ) -> Option<i64> {
        let fetched = position.high_watermark;
        match self.options.end_rule {
            _ if fetched < 0 => None,
            EndOffsetRule::LastFetched => Some(fetched),
            EndOffsetRule::AtLeastListed => Some(self.ends.get(partition)?.offset?.max(fetched)),
            EndOffsetRule::Listed => self.fixed_end(partition),
        }
    }

    pub(super) fn has_reached_end(
        &self,
        partition: &TopicPartition,
        position: &ConsumerPartitionFetchState,
    ) -> bool {
        let end = self.end_offset(partition, position);
        position.next.zip(end).is_some_and(|(next, end)| next >= end)
    }

    /// Lists the end again if the leader's readable log ends before it.
    pub(super) fn on_leader_end(&mut self, partition: &TopicPartition, readable_end: i64) {
        if let Some(end) = self.ends.get_mut(partition)
            && end.offset.is_some_and(|offset| readable_end < offset)
        {
            end.is_confirmed = false;
        }
    }

    /// Until when fetches wait for the ends, in milliseconds. The first records can block the
    /// caller on a full pipe, while the other partitions grow.
    pub(super) fn fetches_wait_until_ms(&self) -> Option<u64> {
        let lookups = self.calls.pending.values().filter_map(|pending| match pending {
            ConsumerRequestKind::EndOffsets(_, sent_ms) => Some(sent_ms + FETCH_DELAY_MAX_MS),
            _ => None,
        });
        lookups.min()
    }

    /// Asks the leaders for the ends that are not confirmed.
    pub(super) fn request_end_offsets(
        &mut self,
        now_ms: u64,
        output: &mut ClientStateMachineOutput,
    ) {
        if self.options.end_rule == EndOffsetRule::LastFetched {
            return;
        }

        let mut by_leader: BTreeMap<BrokerId, Vec<_>> = BTreeMap::new();
        for (partition, position) in &self.positions {
            let end = self.ends.get(partition).copied().unwrap_or_default();
            if end.is_confirmed || end.is_in_flight {
                continue;
            }
            if now_ms < end.not_before_ms {
                output.wake_at(end.not_before_ms);
                continue;
            }

            let Some(leader) = self.metadata.leader(partition) else { continue };
            let epoch = self.metadata.leader_epoch(partition).max(position.newest_epoch);
            by_leader.entry(leader).or_default().push((partition.clone(), LATEST_TIMESTAMP, epoch));
            self.ends.insert(partition.clone(), ListedEnd { is_in_flight: true, ..end });
        }

        for (leader, requested) in by_leader {
            let request = self.build_list_offsets_request(&requested);
            let partitions = requested.into_iter().map(|(partition, ..)| partition).collect();
            let pending = ConsumerRequestKind::EndOffsets(partitions, now_ms);
            self.send_request(output, DestinationBroker::Broker(leader), request, pending);
        }
    }

    /// Takes the ends of a response, and schedules a retry for the other `partitions`.
    pub(super) fn on_end_offsets(
        &mut self,
        now_ms: u64,
        partitions: &[TopicPartition],
        response: Option<&Response>,
    ) {
        let offsets = self.read_listed_offsets(response);
        for partition in partitions {
            let Some(end) = self.ends.get_mut(partition) else { continue };
            end.is_in_flight = false;
            end.not_before_ms = now_ms + RETRY_BACKOFF_MS;
            let Some(&listed @ 0..) = offsets.get(partition) else {
                self.needs_metadata = true;
                continue;
            };

            let earlier = end.offset.unwrap_or(listed);
            end.offset = Some(earlier.min(listed));
            end.is_confirmed = true;
            self.report_gap(partition, listed..earlier);
        }
    }
}
