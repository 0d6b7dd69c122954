//! The state of a consumer group in its records (KIP-848): its epoch, its members, their target and
//! current assignments. Only [`ConsumerGroupImage::apply`] changes it.
//!
//! Invariant: `owners` follows from the current assignments; while a compacted log is read, the
//! last assignment of a partition counts. In an image from decisions no partition has two owners,
//! unless the leader of a converted classic group had assigned it twice.

use crate::group::consumer::record::{
    ConsumerGroupMember, ConsumerGroupRecord, ConsumerMemberAssignment, ConsumerOnlyRecord,
    GroupEpoch, MemberReconciliationState, PartitionSet, ResolvedRegex, iter_partitions,
};
use crate::group::modern::{ModernGroupImage, ModernGroupType, insert_or_remove};
use kafkarium_protocol::ids::TopicId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The epoch of a static member that has left temporarily.
pub(crate) const STATIC_LEAVE_EPOCH: i32 = -2;

/// The state of a consumer group (`ConsumerGroupState`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ConsumerGroupState {
    /// It has no members, but may have offsets.
    Empty,
    /// It has changed, and its next assignment is not computed yet.
    Assigning,
    /// Members still have to reach their target assignment.
    Reconciling,
    /// All members have their target assignment.
    Stable,
}

impl ConsumerGroupState {
    /// Kafka's name for it.
    pub fn name(self) -> &'static str {
        match self {
            ConsumerGroupState::Empty => "Empty",
            ConsumerGroupState::Assigning => "Assigning",
            ConsumerGroupState::Reconciling => "Reconciling",
            ConsumerGroupState::Stable => "Stable",
        }
    }
}

/// The durable state of a consumer group, built from its records.
pub type ConsumerGroupImage = ModernGroupImage<ConsumerGroupType>;

/// The state that only consumer groups have.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ConsumerGroupType {
    regexes: BTreeMap<Arc<str>, Arc<ResolvedRegex>>,
    owners: BTreeMap<(TopicId, i32), Arc<str>>,
}

impl ModernGroupType for ConsumerGroupType {
    type Epoch = GroupEpoch;
    type Member = ConsumerGroupMember;
    type Target = PartitionSet;
    type Assignment = ConsumerMemberAssignment;
    type OwnRecord = ConsumerOnlyRecord;

    fn epoch_number(epoch: &GroupEpoch) -> i32 {
        epoch.epoch
    }

    fn instance_id(member: &ConsumerGroupMember) -> Option<&str> {
        member.instance.as_deref()
    }

    fn is_stable(image: &ConsumerGroupImage) -> bool {
        image.state() == ConsumerGroupState::Stable
    }

    fn apply_own_record(&mut self, record: &ConsumerOnlyRecord) {
        match record {
            ConsumerOnlyRecord::TopicPartitions => {}
            ConsumerOnlyRecord::Regex(regex, value) => {
                insert_or_remove(&mut self.regexes, regex, value.as_ref())
            }
        }
    }

    fn on_assignment_change(
        &mut self,
        member: &Arc<str>,
        before: Option<&ConsumerMemberAssignment>,
        after: Option<&ConsumerMemberAssignment>,
    ) {
        for key in before.into_iter().flat_map(held_partitions) {
            // In a compacted log, another member may already own it.
            if self.owners.get(&key).is_some_and(|owner| owner == member) {
                self.owners.remove(&key);
            }
        }
        for key in after.into_iter().flat_map(held_partitions) {
            self.owners.insert(key, Arc::clone(member));
        }
    }

    fn group_tombstones(&self) -> Vec<ConsumerGroupRecord> {
        let regexes =
            self.regexes.keys().map(|regex| ConsumerOnlyRecord::Regex(Arc::clone(regex), None));
        let epochs = [ConsumerGroupRecord::TargetEpoch(None), ConsumerGroupRecord::Epoch(None)];
        regexes.map(ConsumerGroupRecord::Own).chain(epochs).collect()
    }
}

impl ConsumerGroupImage {
    /// A hash of the topics that the members subscribe to.
    pub(crate) fn metadata_hash(&self) -> i64 {
        self.epoch.as_ref().map_or(0, |epoch| epoch.metadata_hash)
    }

    /// Whether a member may join a group of at most `max_size` members. A known member keeps its
    /// place, and a static one takes that of its instance (KAFKA-20601).
    pub(crate) fn has_capacity_for(
        &self,
        member: &str,
        instance: Option<&str>,
        max_size: usize,
    ) -> bool {
        self.member_count() < max_size
            || self.member(member).is_some()
            || instance.is_some_and(|instance| self.static_member_id(instance).is_some())
    }

    /// The target assignments of all members.
    pub(crate) fn target_assignments(&self) -> impl Iterator<Item = (&Arc<str>, &PartitionSet)> {
        self.targets.iter().map(|(member, target)| (member, &**target))
    }

    pub fn member_epoch(&self, member: &str) -> i32 {
        self.assignments.get(member).map_or(0, |current| current.epoch)
    }

    /// The epoch in which a member got a partition that it owns or has to revoke.
    pub(crate) fn partition_assignment_epoch(
        &self,
        member: &str,
        partition: (TopicId, i32),
    ) -> Option<i32> {
        self.assignments.get(member)?.assignment_epochs.get(&partition).copied()
    }

    /// The member that owns a partition or still has to revoke it.
    pub(crate) fn partition_owner(&self, topic: TopicId, partition: i32) -> Option<&Arc<str>> {
        self.own.owners.get(&(topic, partition))
    }

    /// The regular expressions that members subscribe to, and their topics.
    pub(crate) fn resolved_regexes(
        &self,
    ) -> impl Iterator<Item = (&Arc<str>, &Arc<ResolvedRegex>)> {
        self.own.regexes.iter()
    }

    /// The topics of a regular expression.
    pub(crate) fn resolved_regex(&self, regex: &str) -> Option<&Arc<ResolvedRegex>> {
        self.own.regexes.get(regex)
    }

    /// Whether a member has its target assignment.
    pub(crate) fn is_member_reconciled(&self, member: &str) -> bool {
        self.assignments.get(member).is_some_and(|current| {
            current.state == MemberReconciliationState::Stable
                && current.epoch == self.target_epoch()
        })
    }

    /// The state of the group.
    pub fn state(&self) -> ConsumerGroupState {
        if self.members.is_empty() {
            ConsumerGroupState::Empty
        } else if self.epoch() > self.target_epoch() {
            ConsumerGroupState::Assigning
        } else if self.members.keys().all(|member| self.is_member_reconciled(member)) {
            ConsumerGroupState::Stable
        } else {
            ConsumerGroupState::Reconciling
        }
    }

    /// Whether any member subscribes to a topic.
    pub(crate) fn is_subscribed_to(&self, topic: &str) -> bool {
        self.members.values().any(|member| self.is_member_subscribed(member, topic))
    }

    fn is_member_subscribed(&self, member: &ConsumerGroupMember, topic: &str) -> bool {
        let by_regex = || member.regex.as_ref().and_then(|regex| self.own.regexes.get(regex));
        member.topics.contains(topic)
            || by_regex().is_some_and(|resolved| resolved.topics.contains(topic))
    }

    /// The names of all topics that a member subscribes to.
    pub(crate) fn member_topics<'a>(
        &'a self,
        member: &'a ConsumerGroupMember,
    ) -> impl Iterator<Item = &'a Arc<str>> {
        let by_regex = member.regex.as_ref().and_then(|regex| self.own.regexes.get(regex));
        member.topics.iter().chain(by_regex.into_iter().flat_map(|resolved| &resolved.topics))
    }
}

/// All partitions that a member owns or still has to revoke.
fn held_partitions(current: &ConsumerMemberAssignment) -> impl Iterator<Item = (TopicId, i32)> {
    iter_partitions(&current.assigned).chain(iter_partitions(&current.pending_revocation))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;
    use uuid::Uuid;

    const TOPIC: TopicId = TopicId(Uuid::from_u128(1));

    fn assignment_record(member: &str, numbers: &[i32]) -> ConsumerGroupRecord {
        let assigned =
            PartitionSet::from([(TOPIC, numbers.iter().copied().collect::<BTreeSet<i32>>())]);
        ConsumerGroupRecord::Current(
            Arc::from(member),
            Some(ConsumerMemberAssignment {
                epoch: 1,
                assigned,
                ..ConsumerMemberAssignment::default()
            }),
        )
    }

    #[test]
    fn the_last_assignment_of_a_partition_wins_over_older_records() {
        let mut image = ConsumerGroupImage::default();
        image.apply(&assignment_record("a", &[0, 1]));
        // The records between were compacted away.
        image.apply(&assignment_record("b", &[1]));
        image.apply(&assignment_record("a", &[0]));
        assert_eq!(image.partition_owner(TOPIC, 0).map(|owner| &**owner), Some("a"));
        assert_eq!(image.partition_owner(TOPIC, 1).map(|owner| &**owner), Some("b"));
        image.apply(&ConsumerGroupRecord::Current(Arc::from("b"), None));
        assert_eq!(image.partition_owner(TOPIC, 1), None);
    }

    #[test]
    fn after_its_tombstones_nothing_is_left() {
        let mut image = ConsumerGroupImage::default();
        let member = || Arc::from("a");
        image.apply(&ConsumerGroupRecord::Epoch(Some(GroupEpoch { epoch: 3, metadata_hash: 9 })));
        image.apply(&ConsumerGroupRecord::Member(member(), Some(ConsumerGroupMember::default())));
        image.apply(&ConsumerGroupRecord::TargetEpoch(Some(3)));
        image.apply(&ConsumerGroupRecord::Target(member(), Some(PartitionSet::new())));
        image.apply(&assignment_record("a", &[4]));
        assert_eq!(image.state(), ConsumerGroupState::Reconciling);
        for record in image.tombstones() {
            image.apply(&record);
        }
        assert!(image.has_no_records());
    }
}
