//! What the durable states of consumer, share and Streams groups have in common, as in Kafka's
//! `ModernGroup`: a group epoch, members, and a target and a current assignment for each member.
//! Only [`ModernGroupImage::apply`] changes the state.
//!
//! Not here: the bytes of the records (`record.rs` of each type), and the timers of members
//! (`membership.rs`).

use crate::group::membership::GroupStabilityStatus;
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;

/// Values by member id.
type ByMember<V> = BTreeMap<Arc<str>, Arc<V>>;

/// A type of group whose coordinator computes the assignment. The implementing type holds the state
/// that only such groups have.
pub trait ModernGroupType: Debug + Clone + Default + Eq {
    /// The group epoch, with what it was computed from.
    type Epoch: Debug + Clone + Eq;
    /// A member and its subscription.
    type Member: Debug + Clone + Eq;
    /// A member's target assignment.
    type Target: Debug + Clone + Default + Eq;
    /// A member's current assignment, with its epoch.
    type Assignment: Debug + Clone + Default + Eq;
    /// The records that only this type has.
    type OwnRecord: Debug + Clone + Eq;

    /// The group epoch and the target epoch of a group without records.
    const INITIAL_EPOCH: i32 = 0;

    fn epoch_number(epoch: &Self::Epoch) -> i32;

    /// The `group.instance.id` of a static member.
    fn instance_id(_member: &Self::Member) -> Option<&str> {
        None
    }

    /// Whether a group has members, and all have their target assignment.
    fn is_stable(image: &ModernGroupImage<Self>) -> bool;

    fn apply_own_record(&mut self, record: &Self::OwnRecord);

    /// Follows a change of a member's current assignment.
    fn on_assignment_change(
        &mut self,
        _member: &Arc<str>,
        _before: Option<&Self::Assignment>,
        _after: Option<&Self::Assignment>,
    ) {
    }

    /// The tombstones that follow those of the members, in the order in which Kafka writes them.
    fn group_tombstones(&self) -> Vec<ModernGroupRecord<Self>>;
}

/// A record of a group. `None` as value is a tombstone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ModernGroupRecord<T: ModernGroupType> {
    Epoch(Option<T::Epoch>),
    Member(Arc<str>, Option<T::Member>),
    TargetEpoch(Option<i32>),
    /// A member's target assignment.
    Target(Arc<str>, Option<T::Target>),
    /// A member's current assignment.
    Current(Arc<str>, Option<T::Assignment>),
    /// A record that only this type of group has.
    Own(T::OwnRecord),
}

/// The durable state of a group, built from its records.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ModernGroupImage<T: ModernGroupType> {
    pub(super) epoch: Option<Arc<T::Epoch>>,
    target_epoch: Option<i32>,
    pub(super) members: ByMember<T::Member>,
    pub(super) targets: ByMember<T::Target>,
    pub(super) assignments: ByMember<T::Assignment>,
    /// The state that only this type of group has.
    pub(super) own: T,
}

impl<T: ModernGroupType> Default for ModernGroupImage<T> {
    fn default() -> Self {
        ModernGroupImage {
            epoch: None,
            target_epoch: None,
            members: ByMember::new(),
            targets: ByMember::new(),
            assignments: ByMember::new(),
            own: T::default(),
        }
    }
}

impl<T: ModernGroupType> ModernGroupImage<T> {
    /// Whether the group exists. Some of its records may exist before or after that.
    pub fn exists(&self) -> bool {
        self.epoch.is_some()
    }

    /// Whether there are no records of it.
    pub(crate) fn has_no_records(&self) -> bool {
        *self == Self::default()
    }

    /// The number of changes of members, subscriptions and topics.
    pub fn epoch(&self) -> i32 {
        self.epoch.as_deref().map_or(T::INITIAL_EPOCH, T::epoch_number)
    }

    /// The group epoch for which the target assignments were computed.
    pub fn target_epoch(&self) -> i32 {
        self.target_epoch.unwrap_or(T::INITIAL_EPOCH)
    }

    /// Its members, by id.
    pub fn members(&self) -> impl ExactSizeIterator<Item = (&Arc<str>, &Arc<T::Member>)> {
        self.members.iter()
    }

    pub(crate) fn member_count(&self) -> usize {
        self.members.len()
    }

    pub fn member(&self, member: &str) -> Option<&Arc<T::Member>> {
        self.members.get(member)
    }

    /// The static member of a `group.instance.id`.
    pub(crate) fn static_member_id(&self, instance: &str) -> Option<&Arc<str>> {
        let found =
            self.members.iter().find(|(_, member)| T::instance_id(member) == Some(instance));
        found.map(|(id, _)| id)
    }

    /// A member's target assignment.
    pub fn target_assignment(&self, member: &str) -> T::Target {
        self.targets.get(member).map(|target| (**target).clone()).unwrap_or_default()
    }

    /// A member's current assignment; empty, in epoch 0, for a new member.
    pub(crate) fn current_assignment(&self, member: &str) -> T::Assignment {
        self.assignments.get(member).map(|current| (**current).clone()).unwrap_or_default()
    }

    /// The part of the state whose changes are events.
    pub(super) fn stability_status(&self) -> GroupStabilityStatus {
        GroupStabilityStatus {
            epoch: self.epoch(),
            is_stable: T::is_stable(self),
            members: self.member_count(),
        }
    }

    /// The tombstones of all its records.
    pub(crate) fn tombstones(&self) -> Vec<ModernGroupRecord<T>> {
        let current =
            self.assignments.keys().map(|id| ModernGroupRecord::Current(Arc::clone(id), None));
        let targets = self.targets.keys().map(|id| ModernGroupRecord::Target(Arc::clone(id), None));
        let members = self.members.keys().map(|id| ModernGroupRecord::Member(Arc::clone(id), None));
        current.chain(targets).chain(members).chain(self.own.group_tombstones()).collect()
    }

    /// Applies a record.
    pub fn apply(&mut self, record: &ModernGroupRecord<T>) {
        match record {
            ModernGroupRecord::Epoch(epoch) => self.epoch = epoch.clone().map(Arc::new),
            ModernGroupRecord::TargetEpoch(epoch) => self.target_epoch = *epoch,
            ModernGroupRecord::Member(member, value) => {
                insert_or_remove(&mut self.members, member, value.as_ref())
            }
            ModernGroupRecord::Target(member, value) => {
                insert_or_remove(&mut self.targets, member, value.as_ref())
            }
            ModernGroupRecord::Current(member, value) => {
                let before = self.assignments.get(member).map(Arc::as_ref);
                self.own.on_assignment_change(member, before, value.as_ref());
                insert_or_remove(&mut self.assignments, member, value.as_ref());
            }
            ModernGroupRecord::Own(record) => self.own.apply_own_record(record),
        }
    }
}

/// Applies what a record contains for a member; `None` is a tombstone.
pub(super) fn insert_or_remove<V: Clone>(
    to: &mut BTreeMap<Arc<str>, Arc<V>>,
    key: &Arc<str>,
    value: Option<&V>,
) {
    match value {
        Some(value) => to.insert(Arc::clone(key), Arc::new(value.clone())),
        None => to.remove(key),
    };
}
