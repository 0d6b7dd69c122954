//! The state of a Streams group in its records (KIP-1071): its epoch, its topology, its members,
//! their target and current tasks. Only [`StreamsGroupImage::apply`] changes it.

use crate::group::consumer::record::MemberReconciliationState;
use crate::group::insert_or_remove;
use crate::group::streams::record::{
    NOT_VALIDATED, StreamsAssignment, StreamsEpochRecord, StreamsGroupRecord, StreamsMember,
    TasksByRole,
};
use kafkarium_protocol::messages::streams::Topology;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The state of a Streams group (`StreamsGroupState`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StreamsGroupState {
    /// It has no members, but may have offsets.
    Empty,
    /// Topics of its topology are missing, or have the wrong numbers of partitions.
    NotReady,
    /// It has changed, and its next assignment is not computed yet.
    Assigning,
    /// Members still have to reach their target assignment.
    Reconciling,
    /// All members have their target assignment.
    Stable,
}

impl StreamsGroupState {
    /// Kafka's name for it.
    pub fn name(self) -> &'static str {
        match self {
            StreamsGroupState::Empty => "Empty",
            StreamsGroupState::NotReady => "NotReady",
            StreamsGroupState::Assigning => "Assigning",
            StreamsGroupState::Reconciling => "Reconciling",
            StreamsGroupState::Stable => "Stable",
        }
    }
}

/// The durable state of a Streams group, built from its records: its epochs, topology, members, and
/// target and current tasks.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StreamsGroupImage {
    epoch: Option<Arc<StreamsEpochRecord>>,
    target_epoch: Option<i32>,
    topology: Option<Arc<Topology>>,
    members: BTreeMap<Arc<str>, Arc<StreamsMember>>,
    targets: BTreeMap<Arc<str>, Arc<TasksByRole>>,
    current_assignments: BTreeMap<Arc<str>, Arc<StreamsAssignment>>,
}

impl StreamsGroupImage {
    /// Whether the group exists. Some of its records may exist before or after that.
    pub fn exists(&self) -> bool {
        self.epoch.is_some()
    }

    /// Whether there are no records of it.
    pub(crate) fn has_no_records(&self) -> bool {
        *self == StreamsGroupImage::default()
    }

    /// The number of changes of members, topology and topics, from 1 on: new members have epoch 0.
    pub fn epoch(&self) -> i32 {
        self.epoch.as_ref().map_or(1, |epoch| epoch.epoch)
    }

    /// The group epoch, with its topics and settings.
    pub(crate) fn epoch_metadata(&self) -> Option<&StreamsEpochRecord> {
        self.epoch.as_deref()
    }

    pub fn target_epoch(&self) -> i32 {
        self.target_epoch.unwrap_or(1)
    }

    pub fn topology(&self) -> Option<&Arc<Topology>> {
        self.topology.as_ref()
    }

    /// Its members, by id.
    pub fn members(&self) -> impl ExactSizeIterator<Item = (&Arc<str>, &Arc<StreamsMember>)> {
        self.members.iter()
    }

    pub fn member(&self, member: &str) -> Option<&Arc<StreamsMember>> {
        self.members.get(member)
    }

    /// The member that has a `group.instance.id`.
    pub(crate) fn static_member_id(&self, instance: &str) -> Option<&Arc<str>> {
        self.members
            .iter()
            .find(|(_, member)| member.instance.as_deref() == Some(instance))
            .map(|(id, _)| id)
    }

    /// A member's target tasks.
    pub fn target_assignment(&self, member: &str) -> TasksByRole {
        self.targets.get(member).map(|target| (**target).clone()).unwrap_or_default()
    }

    /// A member's current tasks; none, in epoch 0, for a new member.
    pub(crate) fn current_assignment(&self, member: &str) -> StreamsAssignment {
        self.current_assignments.get(member).map(|current| (**current).clone()).unwrap_or_default()
    }

    /// The current tasks of all members.
    pub(crate) fn current_assignments(
        &self,
    ) -> impl Iterator<Item = (&Arc<str>, &StreamsAssignment)> {
        self.current_assignments.iter().map(|(member, current)| (member, &**current))
    }

    /// The ids of the subtopologies that read a topic.
    pub(crate) fn subtopologies_reading<'a>(
        &'a self,
        topic: &'a str,
    ) -> impl Iterator<Item = &'a str> {
        let subtopologies = self.topology.iter().flat_map(|topology| &topology.subtopologies);
        let reading = subtopologies.filter(move |one| {
            one.source_topics.iter().any(|name| name.as_str() == topic)
                || one.repartition_source_topics.iter().any(|info| info.name.as_str() == topic)
        });
        reading.map(|one| one.subtopology_id.as_str())
    }

    /// Whether the application reads a topic.
    pub(crate) fn is_subscribed_to(&self, topic: &str) -> bool {
        !self.members.is_empty() && self.subtopologies_reading(topic).next().is_some()
    }

    /// The state of the group.
    pub fn state(&self) -> StreamsGroupState {
        if self.members.is_empty() {
            StreamsGroupState::Empty
        } else if self
            .epoch
            .as_ref()
            .is_none_or(|epoch| epoch.validated_topology_epoch == NOT_VALIDATED)
        {
            StreamsGroupState::NotReady
        } else if self.epoch() > self.target_epoch() {
            StreamsGroupState::Assigning
        } else if self.members.keys().all(|member| self.is_reconciled(member)) {
            StreamsGroupState::Stable
        } else {
            StreamsGroupState::Reconciling
        }
    }

    fn is_reconciled(&self, member: &str) -> bool {
        let current = self.current_assignments.get(member);
        current.is_some_and(|one| {
            one.state == MemberReconciliationState::Stable && one.epoch == self.target_epoch()
        })
    }

    /// The tombstones of all its records.
    pub(crate) fn tombstones(&self) -> Vec<StreamsGroupRecord> {
        let mut records = Vec::new();
        records.extend(
            self.current_assignments
                .keys()
                .map(|member| StreamsGroupRecord::Current(Arc::clone(member), None)),
        );
        records.extend(
            self.targets.keys().map(|member| StreamsGroupRecord::Target(Arc::clone(member), None)),
        );
        records.extend(
            self.members.keys().map(|member| StreamsGroupRecord::Member(Arc::clone(member), None)),
        );

        records.extend([
            StreamsGroupRecord::TargetEpoch(None),
            StreamsGroupRecord::Topology(None),
            StreamsGroupRecord::Epoch(None),
        ]);
        records
    }

    /// Applies a record.
    pub fn apply(&mut self, record: &StreamsGroupRecord) {
        match record {
            StreamsGroupRecord::Epoch(epoch) => self.epoch = epoch.clone().map(Arc::new),
            StreamsGroupRecord::TargetEpoch(epoch) => self.target_epoch = *epoch,
            StreamsGroupRecord::Topology(topology) => {
                self.topology = topology.clone().map(Arc::new)
            }
            StreamsGroupRecord::Member(member, value) => {
                insert_or_remove(&mut self.members, member, value.as_ref())
            }
            StreamsGroupRecord::Target(member, value) => {
                insert_or_remove(&mut self.targets, member, value.as_ref())
            }
            StreamsGroupRecord::Current(member, value) => {
                insert_or_remove(&mut self.current_assignments, member, value.as_ref())
            }
        }
    }
}
