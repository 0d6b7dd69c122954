//! The state of a share group in its records: its epoch, its members with their partitions, and the
//! partitions with a state. Only [`ShareGroupImage::apply`] changes it.

use crate::group::consumer::record::{GroupEpoch, PartitionSet};
use crate::group::insert_or_remove;
use crate::group::share::record::{
    ShareAssignment, ShareGroupRecord, ShareGroupStatePartitions, ShareMember,
};
use kafkarium_protocol::ids::PartitionId;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The durable state of a share group, built from its records: its epochs, members, assignments,
/// and the partitions with a state.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ShareGroupImage {
    epoch: Option<GroupEpoch>,
    target_epoch: Option<i32>,
    members: BTreeMap<Arc<str>, Arc<ShareMember>>,
    targets: BTreeMap<Arc<str>, Arc<PartitionSet>>,
    assignments: BTreeMap<Arc<str>, Arc<ShareAssignment>>,
    state_metadata: Option<Arc<ShareGroupStatePartitions>>,
}

impl ShareGroupImage {
    /// Whether there is such a group. Other records may be there before or after its own is.
    pub fn exists(&self) -> bool {
        self.epoch.is_some()
    }

    /// Whether there are no records of it.
    pub(crate) fn has_no_records(&self) -> bool {
        *self == ShareGroupImage::default()
    }

    /// The number of changes of members, subscriptions and topics.
    pub fn epoch(&self) -> i32 {
        self.epoch.map_or(0, |epoch| epoch.epoch)
    }

    /// A hash of the partitions that can be assigned.
    pub(crate) fn metadata_hash(&self) -> i64 {
        self.epoch.map_or(0, |epoch| epoch.metadata_hash)
    }

    pub fn target_epoch(&self) -> i32 {
        self.target_epoch.unwrap_or(0)
    }

    /// Its members, by id.
    pub fn members(&self) -> impl ExactSizeIterator<Item = (&Arc<str>, &Arc<ShareMember>)> {
        self.members.iter()
    }

    pub fn member(&self, member: &str) -> Option<&Arc<ShareMember>> {
        self.members.get(member)
    }

    /// A member's target assignment.
    pub fn target_assignment(&self, member: &str) -> PartitionSet {
        self.targets.get(member).map(|target| (**target).clone()).unwrap_or_default()
    }

    /// A member's current assignment; empty, in epoch 0, for a new member.
    pub(crate) fn current_assignment(&self, member: &str) -> ShareAssignment {
        self.assignments.get(member).map(|current| (**current).clone()).unwrap_or_default()
    }

    /// The partitions of which there is a state.
    pub(crate) fn state_partition_metadata(&self) -> ShareGroupStatePartitions {
        self.state_metadata.as_deref().cloned().unwrap_or_default()
    }

    /// All partitions of which there is a state, or may be one.
    pub(crate) fn partitions_with_state(&self) -> Vec<PartitionId> {
        let Some(states) = &self.state_metadata else { return Vec::new() };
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

    /// The tombstones of all its records.
    pub(crate) fn tombstones(&self) -> Vec<ShareGroupRecord> {
        let mut records = Vec::new();
        records.extend(
            self.assignments
                .keys()
                .map(|member| ShareGroupRecord::Current(Arc::clone(member), None)),
        );
        records.extend(
            self.targets.keys().map(|member| ShareGroupRecord::Target(Arc::clone(member), None)),
        );
        records.extend(
            self.members.keys().map(|member| ShareGroupRecord::Member(Arc::clone(member), None)),
        );

        records.extend([
            ShareGroupRecord::States(None),
            ShareGroupRecord::TargetEpoch(None),
            ShareGroupRecord::Epoch(None),
        ]);
        records
    }

    /// Applies a record.
    pub fn apply(&mut self, record: &ShareGroupRecord) {
        match record {
            ShareGroupRecord::Member(member, value) => {
                insert_or_remove(&mut self.members, member, value.as_ref())
            }
            ShareGroupRecord::Epoch(epoch) => self.epoch = *epoch,
            ShareGroupRecord::TargetEpoch(epoch) => self.target_epoch = *epoch,
            ShareGroupRecord::Target(member, value) => {
                insert_or_remove(&mut self.targets, member, value.as_ref())
            }
            ShareGroupRecord::Current(member, value) => {
                insert_or_remove(&mut self.assignments, member, value.as_ref())
            }
            ShareGroupRecord::States(states) => self.state_metadata = states.clone().map(Arc::new),
        }
    }
}
