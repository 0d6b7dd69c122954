//! Reads a topic forwards or backwards, with its partitions merged by time. It serves the console's
//! tails, on sockets ([`client`]) and in the simulator.
//!
//! A consumer cannot do this: it returns partitions in the order of its responses, reads only
//! forwards, and either hides aborted records or does not recognise them.
//!
//! Invariants: no record is skipped or returned twice. At most two responses of each partition are
//! in memory. A record is returned only when every partition that has more has one to compare it
//! with, except for those that are unavailable.

pub mod client;
mod partition;

pub use partition::{PartitionScan, ScanIsolation, ScanRequest};

use kafkarium_client::consumer::{ConsumerRecord, ReadGap};
use kafkarium_command::RecordTransaction;
use kafkarium_view::{
    TailDirection, TailStart, TailTopicState, TailUpdate, TopicTailRequest, TransactionMarker,
};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};

/// What a scan returns.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ScanItem {
    Record(ConsumerRecord, RecordTransaction),
    Marker(TransactionMarker),
}

/// The scans of a topic's partitions, and their merge.
#[derive(Debug, Clone)]
pub struct TopicScan {
    request: TopicTailRequest,
    /// It does not read records that are written after it has begun.
    is_bounded: bool,
    topic: TailTopicState,
    partitions: BTreeMap<i32, PartitionScan>,
}

impl TopicScan {
    /// A scan that follows new records, if it reads forwards.
    pub fn new(request: &TopicTailRequest) -> TopicScan {
        TopicScan {
            request: request.clone(),
            is_bounded: false,
            topic: TailTopicState::Unknown,
            partitions: BTreeMap::new(),
        }
    }

    /// A scan that ends at the present end of the topic.
    pub fn bounded(request: &TopicTailRequest) -> TopicScan {
        TopicScan { is_bounded: true, ..TopicScan::new(request) }
    }

    pub fn request(&self) -> &TopicTailRequest {
        &self.request
    }

    pub fn partitions_mut(&mut self) -> impl Iterator<Item = &mut PartitionScan> {
        self.partitions.values_mut()
    }

    /// The gaps of a bounded forward scan since the last call.
    pub fn take_gaps(&mut self) -> Vec<ReadGap> {
        self.partitions_mut().flat_map(|partition| std::mem::take(&mut partition.gaps)).collect()
    }

    pub fn on_topic_missing(&mut self) {
        self.topic = TailTopicState::Missing;
    }

    /// The topic exists, with this id and these partitions.
    pub fn on_topic(&mut self, id: u128, numbers: impl IntoIterator<Item = i32>) {
        let request = &self.request;
        let is_selected =
            |number: &i32| request.partitions.is_empty() || request.partitions.contains(number);
        // All records of a partition or topic that appears later are new.
        let default_start =
            if self.topic == TailTopicState::Unknown { request.from } else { TailStart::Start };

        for number in numbers.into_iter().filter(is_selected) {
            let start = request
                .offsets
                .get(&number)
                .map_or(default_start, |offset| TailStart::Offset(*offset));
            self.partitions
                .entry(number)
                .or_insert_with(|| PartitionScan::new(request, number, start, self.is_bounded));
        }
        self.topic = TailTopicState::Exists(id);
    }

    /// Returns the next items, at most `limit`. There are fewer if a partition has to be fetched
    /// first.
    pub fn take(&mut self, limit: usize) -> Vec<ScanItem> {
        // The heap returns the oldest item first, or backwards the newest. The number of the
        // partition decides between equal times.
        let sign = if self.request.direction == TailDirection::Forward { 1 } else { -1 };
        let rank = |timestamp_ms: i64, number: i32| {
            Reverse((timestamp_ms.saturating_mul(sign), i64::from(number) * sign, number))
        };

        let mut heads = BinaryHeap::new();
        for (number, partition) in &mut self.partitions {
            match partition.next_timestamp() {
                Some(timestamp_ms) => heads.push(rank(timestamp_ms, *number)),
                None if partition.blocks_merge() => return Vec::new(),
                None => {}
            }
        }

        let mut items = Vec::new();
        while items.len() < limit
            && let Some(Reverse((.., number))) = heads.pop()
            && let Some(partition) = self.partitions.get_mut(&number)
        {
            items.extend(partition.pop());
            match partition.next_timestamp() {
                Some(timestamp_ms) => heads.push(rank(timestamp_ms, number)),
                None if partition.blocks_merge() => break,
                None => {}
            }
        }
        items
    }

    /// An update with the state of the scan, and without records.
    pub fn take_status(&mut self) -> TailUpdate {
        let is_known = matches!(self.topic, TailTopicState::Exists(_));
        let left: Option<u64> = self.partitions.values().map(PartitionScan::offsets_left).sum();

        TailUpdate {
            direction: self.request.direction,
            start_offsets: self
                .partitions
                .values_mut()
                .filter_map(PartitionScan::take_start_offset)
                .collect(),
            log_start_offsets: self
                .partitions
                .values()
                .filter_map(PartitionScan::raised_log_start)
                .collect(),
            topic: self.topic,
            problem: self.problem().unwrap_or_default(),
            left: if is_known { left } else { None },
            ..TailUpdate::default()
        }
    }

    /// Why some records cannot be read.
    fn problem(&self) -> Option<String> {
        let topic = &self.request.topic;
        match self.topic {
            TailTopicState::Unknown => return None,
            TailTopicState::Missing => return Some(format!("there is no topic {topic}")),
            TailTopicState::Exists(_) => {}
        }

        if let Some(number) =
            self.request.partitions.iter().find(|number| !self.partitions.contains_key(number))
        {
            return Some(format!("there is no partition {number}"));
        }
        if let Some(error) = self.partitions.values().find_map(|partition| partition.error.clone())
        {
            return Some(error);
        }
        let wait_reason =
            |partition: &PartitionScan| partition.empty_fetches.wait_reason(&partition.name);
        if let Some(reason) = self.partitions.values().find_map(wait_reason) {
            return Some(reason);
        }

        let unavailable =
            Vec::from_iter(self.partitions.values().filter(|partition| partition.is_unavailable));
        match unavailable[..] {
            [] => None,
            [partition] => {
                Some(format!("partition {} has no leader that answers", partition.number()))
            }
            _ => Some(format!("{} partitions have no leader that answers", unavailable.len())),
        }
    }
}

#[cfg(test)]
mod tests;
