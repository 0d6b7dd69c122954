//! The state of a Streams group in its records (KIP-1071): its epoch, its topology, its members,
//! their target and current tasks. Only [`StreamsGroupImage::apply`] changes it.

use crate::group::consumer::record::MemberReconciliationState;
use crate::group::modern::{ModernGroupImage, ModernGroupType};
use crate::group::streams::record::{
    NOT_VALIDATED, StreamsAssignment, StreamsEpochRecord, StreamsGroupRecord, StreamsMember,
    StreamsOnlyRecord, TasksByRole,
};
use kafka_protocol::messages::streams_group_heartbeat_request::Topology;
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

/// The durable state of a Streams group, built from its records.
pub(crate) type StreamsGroupImage = ModernGroupImage<StreamsGroupType>;

/// The state that only Streams groups have.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct StreamsGroupType {
    topology: Option<Arc<Topology>>,
}

// `kafka-protocol` derives only `PartialEq`, but a topology has no floating-point numbers.
impl Eq for StreamsGroupType {}

impl ModernGroupType for StreamsGroupType {
    type Epoch = StreamsEpochRecord;
    type Member = StreamsMember;
    type Target = TasksByRole;
    type Assignment = StreamsAssignment;
    type OwnRecord = StreamsOnlyRecord;

    /// New members have epoch 0.
    const INITIAL_EPOCH: i32 = 1;

    fn epoch_number(epoch: &StreamsEpochRecord) -> i32 {
        epoch.epoch
    }

    fn instance_id(member: &StreamsMember) -> Option<&str> {
        member.instance.as_deref()
    }

    fn is_stable(image: &StreamsGroupImage) -> bool {
        image.state() == StreamsGroupState::Stable
    }

    fn apply_own_record(&mut self, StreamsOnlyRecord::Topology(topology): &StreamsOnlyRecord) {
        self.topology = topology.clone().map(Arc::new);
    }

    fn group_tombstones(&self) -> Vec<StreamsGroupRecord> {
        vec![
            StreamsGroupRecord::TargetEpoch(None),
            StreamsGroupRecord::Own(StreamsOnlyRecord::Topology(None)),
            StreamsGroupRecord::Epoch(None),
        ]
    }
}

impl StreamsGroupImage {
    /// The group epoch, with its topics and settings.
    pub(crate) fn epoch_metadata(&self) -> Option<&StreamsEpochRecord> {
        self.epoch.as_deref()
    }

    pub fn topology(&self) -> Option<&Arc<Topology>> {
        self.own.topology.as_ref()
    }

    /// The current tasks of all members.
    pub(crate) fn current_assignments(
        &self,
    ) -> impl Iterator<Item = (&Arc<str>, &StreamsAssignment)> {
        self.assignments.iter().map(|(member, current)| (member, &**current))
    }

    /// The ids of the subtopologies that read a topic.
    pub(crate) fn subtopologies_reading<'a>(
        &'a self,
        topic: &'a str,
    ) -> impl Iterator<Item = &'a str> {
        let subtopologies = self.own.topology.iter().flat_map(|topology| &topology.subtopologies);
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
        let current = self.assignments.get(member);
        current.is_some_and(|one| {
            one.state == MemberReconciliationState::Stable && one.epoch == self.target_epoch()
        })
    }
}
