//! The state of the records that share groups read, for people.

use crate::controller::image::MetadataImage;
use crate::share::in_flight::InFlightState;
use crate::share::in_flight::ShareInFlightRange;
use crate::share::leader::SharePartitionManager;
use crate::share::partition::SharePartitionPhase;
use crate::share::settings::share_group_config;
use kafkarium_base::config::ClusterConfig;
use kafkarium_base::groups::{ShareRecordRange, ShareRecordState};
use kafkarium_protocol::ids::PartitionId;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The maximum number of ranges that are shown for a share partition.
const RANGES_MAX: usize = 200;

/// A partition with its state in a share group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SharePartitionSnapshot {
    pub group: Arc<str>,
    pub partition: PartitionId,
    /// The first unfinished record.
    pub start: i64,
    /// The offset after the last record that was ever delivered.
    pub end: i64,
    /// How many records members have accepted since this broker became the leader.
    #[serde(default)]
    pub acknowledged: u64,
    /// How many records were rejected, or delivered too often, since then.
    #[serde(default)]
    pub archived: u64,
    /// The maximum number of deliveries of a record.
    #[serde(default)]
    pub delivery_limit: i16,
    /// The states of the records between, in order; only the first ranges if there are very many.
    #[serde(rename = "stretches")]
    pub ranges: Vec<ShareRecordRange>,
}

/// The progress of a share group in a partition, as its coordinator has stored it. A leader forgets
/// a partition without members.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SharePartitionProgressSnapshot {
    pub group: Arc<str>,
    pub partition: PartitionId,
    /// The first unfinished record.
    pub start: i64,
    /// The number of finished records from there on.
    pub finished: i64,
}

impl SharePartitionManager {
    /// The share partitions that this broker leads and that members read.
    pub fn snapshot(
        &self,
        image: &MetadataImage,
        cluster: &ClusterConfig,
    ) -> Vec<SharePartitionSnapshot> {
        let open = self
            .partitions
            .iter()
            .filter(|(_, partition)| partition.phase == SharePartitionPhase::Active);
        open.map(|(key, partition)| SharePartitionSnapshot {
            group: Arc::clone(&key.group),
            partition: key.partition,
            start: partition.in_flight.start_offset(),
            end: partition.in_flight.end_offset(),
            acknowledged: partition.in_flight.finished_counts().acknowledged,
            archived: partition.in_flight.finished_counts().archived,
            delivery_limit: share_group_config(image, cluster, &key.group).delivery_limit,
            ranges: partition.in_flight.ranges().take(RANGES_MAX).map(to_range).collect(),
        })
        .collect()
    }
}

fn to_range((first, range): (i64, &ShareInFlightRange)) -> ShareRecordRange {
    let (state, lock) = match &range.state {
        InFlightState::Available => (ShareRecordState::Available, None),
        InFlightState::Acquired(lock) | InFlightState::Acknowledging { lock, .. } => {
            (ShareRecordState::Acquired, Some(lock))
        }
        InFlightState::Acknowledged => (ShareRecordState::Acknowledged, None),
        InFlightState::Archived => (ShareRecordState::Archived, None),
    };
    ShareRecordRange {
        first,
        last: range.last,
        state,
        deliveries: range.delivery_count,
        member: lock.map(|lock| Arc::clone(&lock.member)),
        until: lock.map(|lock| lock.until),
    }
}
