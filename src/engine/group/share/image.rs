//! The state of a share group in its records: its epoch, its members with their partitions, and the
//! partitions with a state. Only [`ShareGroupImage::apply`] changes it.

use crate::group::consumer::record::{GroupEpoch, PartitionSet};
use crate::group::modern::{ModernGroupImage, ModernGroupType};
use crate::group::share::record::{
    ShareAssignment, ShareGroupRecord, ShareGroupStatePartitions, ShareMember, ShareOnlyRecord,
};
use kafkarium_protocol::ids::PartitionId;
use std::sync::Arc;

/// The durable state of a share group, built from its records.
pub(crate) type ShareGroupImage = ModernGroupImage<ShareGroupType>;

/// The state that only share groups have.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ShareGroupType {
    state_metadata: Option<Arc<ShareGroupStatePartitions>>,
}

impl ModernGroupType for ShareGroupType {
    type Epoch = GroupEpoch;
    type Member = ShareMember;
    type Target = PartitionSet;
    type Assignment = ShareAssignment;
    type OwnRecord = ShareOnlyRecord;

    fn epoch_number(epoch: &GroupEpoch) -> i32 {
        epoch.epoch
    }

    fn is_stable(image: &ShareGroupImage) -> bool {
        image.member_count() > 0
    }

    fn apply_own_record(&mut self, ShareOnlyRecord::States(states): &ShareOnlyRecord) {
        self.state_metadata = states.clone().map(Arc::new);
    }

    fn group_tombstones(&self) -> Vec<ShareGroupRecord> {
        vec![
            ShareGroupRecord::Own(ShareOnlyRecord::States(None)),
            ShareGroupRecord::TargetEpoch(None),
            ShareGroupRecord::Epoch(None),
        ]
    }
}

impl ShareGroupImage {
    /// A hash of the partitions that can be assigned.
    pub(crate) fn metadata_hash(&self) -> i64 {
        self.epoch.as_ref().map_or(0, |epoch| epoch.metadata_hash)
    }

    /// The partitions of which there is a state.
    pub(crate) fn state_partition_metadata(&self) -> ShareGroupStatePartitions {
        self.own.state_metadata.as_deref().cloned().unwrap_or_default()
    }

    /// All partitions of which there is a state, or may be one.
    pub(crate) fn partitions_with_state(&self) -> Vec<PartitionId> {
        let Some(states) = &self.own.state_metadata else { return Vec::new() };
        let topics = states.initialized.iter().chain(&states.initializing);
        let mut all: Vec<PartitionId> = topics
            .flat_map(|(id, of)| of.partitions.iter().map(|number| PartitionId::new(*id, *number)))
            .collect();
        all.sort();
        all.dedup();
        all
    }

    /// The state of the group, with Kafka's name (`ShareGroupState`).
    pub fn state_name(&self) -> &'static str {
        if self.members.is_empty() { "Empty" } else { "Stable" }
    }
}
