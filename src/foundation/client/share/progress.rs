//! Reads the progress of a share group from a response to DescribeShareGroupOffsets, for commands,
//! consumers and the console.
//!
//! Invariant: no partition of the response is left out. One without a start offset has the reason.

use crate::metadata::TopicPartition;
use kafka_protocol::messages::describe_share_group_offsets_response::{
    DescribeShareGroupOffsetsResponseGroup, DescribeShareGroupOffsetsResponsePartition,
};
use kafkarium_protocol::error::ErrorCode;
use std::collections::BTreeMap;

/// Where a share group is in a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SharePosition {
    /// All records below it are finished. Kafka's share coordinator keeps the value from before the
    /// last acknowledgement, which can be far behind.
    pub start_offset: i64,
    /// The unfinished records, by the coordinator (KIP-1226); `None` before Kafka 4.2.
    pub reported_lag: Option<i64>,
}

impl SharePosition {
    /// The unfinished records. Without the coordinator's count, they are all records from the start
    /// offset to the high watermark `end`.
    pub fn lag(self, end: Option<i64>) -> Option<i64> {
        self.reported_lag.or_else(|| Some(end?.saturating_sub(self.start_offset).max(0)))
    }

    /// The offset that the group would have reached if it finished its records in order. A high
    /// watermark `end` from before the response gives a lower bound, and a later one an upper.
    pub fn reached_offset(self, end: i64) -> i64 {
        let by_lag = self.reported_lag.map(|lag| end.saturating_sub(lag));
        by_lag.map_or(self.start_offset, |offset| offset.max(self.start_offset))
    }
}

/// What a coordinator returns for one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ShareProgress {
    Known(SharePosition),
    /// Kafka has no start offset until the group has acknowledged one of the partition's records.
    NotStarted,
    /// The group coordinator passes on the errors of its own requests, to the share coordinator and
    /// to the leader.
    Failed(ErrorCode),
}

impl ShareProgress {
    /// The progress in each partition of a group. The caller checks the error of the group itself.
    pub fn read(
        group: &DescribeShareGroupOffsetsResponseGroup,
    ) -> BTreeMap<TopicPartition, ShareProgress> {
        let mut progress = BTreeMap::new();
        for topic in &group.topics {
            for reported in &topic.partitions {
                let partition = TopicPartition::new(&topic.topic_name, reported.partition_index);
                progress.insert(partition, ShareProgress::of_partition(reported));
            }
        }
        progress
    }

    fn of_partition(reported: &DescribeShareGroupOffsetsResponsePartition) -> ShareProgress {
        match ErrorCode::from_code(reported.error_code) {
            ErrorCode::None if reported.start_offset < 0 => ShareProgress::NotStarted,
            ErrorCode::None => ShareProgress::Known(SharePosition {
                start_offset: reported.start_offset,
                reported_lag: (reported.lag >= 0).then_some(reported.lag),
            }),
            error => ShareProgress::Failed(error),
        }
    }

    /// The position, if it is known.
    pub fn position(self) -> Option<SharePosition> {
        if let ShareProgress::Known(position) = self { Some(position) } else { None }
    }
}
