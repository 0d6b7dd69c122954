//! Builds the snapshots of the share partitions that a broker leads. `snapshot.rs` defines them.

use crate::controller::image::MetadataImage;
use crate::share::in_flight::{InFlightState, ShareInFlightRange};
use crate::share::leader::SharePartitionManager;
use crate::share::partition::SharePartitionPhase;
use crate::share::settings::share_group_config;
use crate::share::snapshot::SharePartitionSnapshot;
use kafkarium_base::config::ClusterConfig;
use kafkarium_base::groups::{ShareRecordRange, ShareRecordState};
use std::sync::Arc;

/// The maximum number of ranges that are shown for a share partition.
const RANGES_MAX: usize = 200;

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
