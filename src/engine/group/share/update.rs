//! A decision about a share group in progress: the resulting group, and its records (Kafka's
//! `GroupMetadataManager.shareGroupHeartbeat`). Nothing of it is valid before the records are
//! appended.

use crate::controller::image::MetadataImage;
use crate::group::consumer::record::{GroupEpoch, PartitionSet};
use crate::group::consumer::update::GroupCoordinatorError;
use crate::group::image::metadata_hash;
use crate::group::record::GroupRecord;
use crate::group::share::assignor::{self, ShareAssignorMember};
use crate::group::share::image::ShareGroupImage;
use crate::group::share::record::{
    ShareAssignment, ShareGroupRecord, ShareGroupStatePartitions, ShareGroupTopicPartitions,
    ShareMember, ShareOnlyRecord,
};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{PartitionId, TopicId};
use std::collections::BTreeSet;
use std::sync::Arc;

/// A ShareGroupHeartbeat request. `None` means unchanged.
#[derive(Debug, Clone, Default)]
pub(crate) struct ShareHeartbeat {
    pub member: Arc<str>,
    /// Its epoch: 0 to join, −1 to leave.
    pub epoch: i32,
    pub rack: Option<Arc<str>>,
    /// Names of topics.
    pub topics: Option<BTreeSet<Arc<str>>>,
    pub client_id: Arc<str>,
    pub client_host: Arc<str>,
}

/// A change of a share group that is being built: the resulting group, and the records that are not
/// appended yet.
#[derive(Debug)]
pub(crate) struct ShareGroupUpdater<'a> {
    group: Arc<str>,
    metadata: &'a MetadataImage,
    image: ShareGroupImage,
    records: Vec<GroupRecord>,
}

impl<'a> ShareGroupUpdater<'a> {
    /// An update without changes.
    pub(crate) fn new(
        group: &Arc<str>,
        metadata: &'a MetadataImage,
        image: ShareGroupImage,
    ) -> ShareGroupUpdater<'a> {
        ShareGroupUpdater { group: Arc::clone(group), metadata, image, records: Vec::new() }
    }

    /// The group with the changes so far.
    pub(crate) fn image(&self) -> &ShareGroupImage {
        &self.image
    }

    /// The records with the changes.
    pub(crate) fn into_records(self) -> Vec<GroupRecord> {
        self.records
    }

    /// Adds a record and applies it.
    pub(crate) fn push_record(&mut self, record: ShareGroupRecord) {
        self.image.apply(&record);
        self.records.push(GroupRecord::Share { group: Arc::clone(&self.group), record });
    }

    /// Removes the empty classic group with the same name.
    pub(crate) fn delete_classic_group(&mut self) {
        self.records.push(GroupRecord::Group { group: Arc::clone(&self.group), value: None });
    }

    /// A member joins or sends a heartbeat: its assignment, and whether the response contains it.
    ///
    /// # Errors
    /// The error for the client.
    pub(crate) fn handle_heartbeat(
        &mut self,
        heartbeat: &ShareHeartbeat,
        max_size: usize,
    ) -> Result<(ShareAssignment, bool), GroupCoordinatorError> {
        let existing = self.image.member(&heartbeat.member).cloned();
        if heartbeat.epoch > 0 {
            self.check_member_epoch(heartbeat)?;
        } else if existing.is_none() && self.image.members().len() >= max_size {
            let message =
                format!("The share group has reached its maximum capacity of {max_size} members.");
            return Err(GroupCoordinatorError::new(ErrorCode::GroupMaxSizeReached, message));
        }

        let mut member = existing.as_deref().cloned().unwrap_or_default();
        member.client_id = Arc::clone(&heartbeat.client_id);
        member.client_host = Arc::clone(&heartbeat.client_host);
        if let Some(rack) = &heartbeat.rack {
            member.rack = Some(Arc::clone(rack));
        }
        if let Some(topics) = &heartbeat.topics {
            member.topics.clone_from(topics);
        }
        let has_changed =
            existing.as_deref().is_none_or(|existing| existing.topics != member.topics);
        if existing.as_deref() != Some(&member) {
            self.push_record(ShareGroupRecord::Member(Arc::clone(&heartbeat.member), Some(member)));
        }
        self.update_target_assignment(has_changed);

        let before = self.image.current_assignment(&heartbeat.member);
        let epoch = self.image.target_epoch();
        let assigned = self.image.target_assignment(&heartbeat.member);
        // A member with an older epoch has not received the response with the new one.
        let is_behind = heartbeat.epoch == 0 || heartbeat.epoch != before.epoch;
        let sends_assignment =
            is_behind || heartbeat.topics.is_some() || before.assigned != assigned;

        if before.epoch != epoch || before.assigned != assigned {
            let current = ShareAssignment { epoch, previous_epoch: before.epoch, assigned };
            self.push_record(ShareGroupRecord::Current(
                Arc::clone(&heartbeat.member),
                Some(current),
            ));
        }
        Ok((self.image.current_assignment(&heartbeat.member), sends_assignment))
    }

    /// Checks a member's epoch. The previous one is valid too, because the response with the new
    /// one may be lost.
    fn check_member_epoch(&self, heartbeat: &ShareHeartbeat) -> Result<(), GroupCoordinatorError> {
        if self.image.member(&heartbeat.member).is_none() {
            let message = format!("Member {} is not a member of the group.", heartbeat.member);
            return Err(GroupCoordinatorError::new(ErrorCode::UnknownMemberId, message));
        }
        let current = self.image.current_assignment(&heartbeat.member);
        if heartbeat.epoch == current.epoch || heartbeat.epoch == current.previous_epoch {
            return Ok(());
        }
        let message = format!(
            "The share group member has another member epoch ({}) than the one known by the group \
             coordinator ({}). The member must abandon all its partitions and rejoin.",
            heartbeat.epoch, current.epoch
        );
        Err(GroupCoordinatorError::new(ErrorCode::FencedMemberEpoch, message))
    }

    /// Removes members.
    pub(crate) fn remove_members(&mut self, ids: &[Arc<str>]) {
        for id in ids {
            self.push_record(ShareGroupRecord::Current(Arc::clone(id), None));
            self.push_record(ShareGroupRecord::Target(Arc::clone(id), None));
            self.push_record(ShareGroupRecord::Member(Arc::clone(id), None));
        }
        self.update_target_assignment(true);
    }

    /// The subscribed partitions that have a state.
    fn assignable_partitions(&self) -> PartitionSet {
        let states = self.image.state_partition_metadata();
        let exists = |id: &TopicId, number: &i32| {
            self.metadata.partition(PartitionId::new(*id, *number)).is_some()
        };
        let subscribed = self.subscribed_topics();

        let mut assignable = PartitionSet::new();
        for (id, topic) in states.initialized.iter().filter(|(id, _)| subscribed.contains(*id)) {
            let partitions: BTreeSet<i32> =
                topic.partitions.iter().copied().filter(|number| exists(id, number)).collect();
            if !partitions.is_empty() {
                assignable.insert(*id, partitions);
            }
        }
        assignable
    }

    /// The existing topics that members subscribe to.
    fn subscribed_topics(&self) -> BTreeSet<TopicId> {
        let names: BTreeSet<&Arc<str>> =
            self.image.members().flat_map(|(_, member)| &member.topics).collect();
        names
            .into_iter()
            .filter_map(|name| self.metadata.topic_by_name(name))
            .map(|topic| topic.id)
            .collect()
    }

    /// Raises the group epoch if the group `has_changed` or other partitions can be assigned. Then
    /// all members get new targets.
    fn update_target_assignment(&mut self, has_changed: bool) {
        let partitions = self.assignable_partitions();
        let metadata_hash = hash_partitions(&partitions);
        if !has_changed && metadata_hash == self.image.metadata_hash() {
            return;
        }

        let epoch = self.image.epoch() + 1;
        self.push_record(ShareGroupRecord::Epoch(Some(GroupEpoch { epoch, metadata_hash })));

        let candidates: Vec<ShareAssignorMember> =
            self.image.members().map(|(id, member)| self.assignor_member(id, member)).collect();
        let targets = assignor::assign(&candidates, &partitions);

        for (candidate, (id, target)) in candidates.iter().zip(targets) {
            if candidate.target != target {
                self.push_record(ShareGroupRecord::Target(id, Some(target)));
            }
        }
        self.push_record(ShareGroupRecord::TargetEpoch(Some(epoch)));
    }

    fn assignor_member(&self, id: &Arc<str>, member: &ShareMember) -> ShareAssignorMember {
        let topics = member.topics.iter().filter_map(|name| self.metadata.topic_by_name(name));
        ShareAssignorMember {
            member: Arc::clone(id),
            topics: topics.map(|topic| topic.id).collect(),
            target: self.image.target_assignment(id),
        }
    }

    /// Marks subscribed partitions without a state as initializing, and returns all that are to be
    /// initialized now.
    pub(crate) fn mark_partitions_initializing(&mut self) -> Vec<PartitionId> {
        let mut states = self.image.state_partition_metadata();
        let mut missing = Vec::new();
        for id in self.subscribed_topics() {
            let topic = &self.metadata.topics[&id];
            for number in topic.partitions.keys() {
                let is_there =
                    states.initialized.get(&id).is_some_and(|of| of.partitions.contains(number));
                if !is_there && !states.deleting.contains_key(&id) {
                    let name = || ShareGroupTopicPartitions {
                        name: Arc::from(topic.name.as_str()),
                        partitions: BTreeSet::new(),
                    };
                    states.initializing.entry(id).or_insert_with(name).partitions.insert(*number);
                    missing.push(PartitionId::new(id, *number));
                }
            }
        }

        self.set_state_partition_metadata(states);
        missing
    }

    /// Records which partitions have a state, if that has changed.
    pub(crate) fn set_state_partition_metadata(&mut self, mut states: ShareGroupStatePartitions) {
        states.initializing.retain(|_, of| !of.partitions.is_empty());
        states.initialized.retain(|_, of| !of.partitions.is_empty());
        if states != self.image.state_partition_metadata() {
            self.push_record(ShareGroupRecord::Own(ShareOnlyRecord::States(Some(states))));
        }
    }
}

/// A hash of partitions; 0 for none.
fn hash_partitions(partitions: &PartitionSet) -> i64 {
    if partitions.is_empty() {
        return 0;
    }
    metadata_hash(partitions.iter().flat_map(|(topic, numbers)| {
        topic
            .0
            .into_bytes()
            .into_iter()
            .chain(numbers.iter().flat_map(|number| number.to_be_bytes()))
    }))
}
