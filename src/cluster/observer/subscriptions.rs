//! The topics to which groups subscribed when they last had members, and where those began to read.
//!
//! A coordinator forgets both with the last member. A host feeds this from its brokers' events,
//! because a consumer can come and go between two snapshots.
//!
//! Invariant: it has at most [`GROUPS_MAX`] groups, each with at most [`CLIENTS_MAX`] clients.
//!
//! Not here: what follows for the lag (`observation/clients/groups/uncommitted.rs`).

use crate::client_identity::MemberClient;
use crate::pipelines::client_traffic::ObservedClientTraffic;
use kafkarium_base::groups::SHARE_GROUP_TYPE;
use kafkarium_base::time::Instant;
use kafkarium_engine::broker::Broker;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::group::snapshot::GroupSnapshot;
use kafkarium_engine::observe::GroupCoordinatorEvent;
use kafkarium_protocol::ids::{PartitionId, TopicId};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The most groups. Beyond it, the half that had members longest ago is dropped.
const GROUPS_MAX: usize = 20_000;
/// The most clients of a group whose first fetches are looked up.
const CLIENTS_MAX: usize = 64;
/// The fetches of a member are reported within this time after it has left, in milliseconds.
const FETCH_REPORT_DELAY_MS: u64 = 2_000;

#[derive(Debug, Clone)]
struct SubscribedTopic {
    /// It tells the topic from a later one with its name.
    id: TopicId,
    partition_count: usize,
    /// The group has had committed offsets in it.
    had_offsets: bool,
}

/// What the last members of a group have read.
#[derive(Debug, Clone, Default)]
pub(crate) struct Subscription {
    topics: BTreeMap<Arc<str>, SubscribedTopic>,
    /// The clients of all members since the group was last empty.
    clients: BTreeSet<MemberClient>,
    generation: i32,
    /// The start of the last rebalance with members.
    rebalanced_at: Instant,
    /// When it was last seen with members, or else when the last one left.
    active_at: Instant,
    has_members: bool,
    /// Where the members began; `None` while their first fetches still have to be looked up.
    start_offsets: Option<BTreeMap<PartitionId, i64>>,
}

impl Subscription {
    /// Its topics, without those whose offsets the group has lost since.
    pub(crate) fn topics<'a>(
        &'a self,
        group: &'a GroupSnapshot,
    ) -> impl Iterator<Item = (&'a str, TopicId)> {
        let has_lost_all =
            group.offsets.is_empty() && self.topics.values().any(|topic| topic.had_offsets);
        // A lower generation is that of a new group with the same name.
        let has_ended = has_lost_all || (0..self.generation).contains(&group.generation);

        let kept = self.topics.iter().filter(move |(name, topic)| {
            !has_ended && (!topic.had_offsets || group.offsets.contains_key(*name))
        });
        kept.map(|(name, topic)| (&**name, topic.id))
    }

    /// The lowest offset at which a member has begun to read a partition.
    pub(crate) fn start_offset<'a>(
        &self,
        group: &str,
        partition: PartitionId,
        traffic: impl Fn() -> &'a ObservedClientTraffic,
    ) -> Option<i64> {
        if let Some(offsets) = &self.start_offsets {
            return offsets.get(&partition).copied();
        }

        let left_at = (!self.has_members).then_some(self.active_at);
        let start_of =
            |client| traffic().start_offset(group, client, partition, self.rebalanced_at, left_at);
        self.clients.iter().filter_map(start_of).min()
    }

    fn forget_deleted_offsets(&mut self, group: &GroupSnapshot) {
        let kept: BTreeSet<TopicId> = self.topics(group).map(|(_, id)| id).collect();
        self.topics.retain(|_, topic| kept.contains(&topic.id));
        for (name, topic) in &mut self.topics {
            topic.had_offsets = group.offsets.contains_key(name);
        }
        if let Some(offsets) = &mut self.start_offsets {
            offsets.retain(|partition, _| kept.contains(&partition.topic));
        }
    }

    fn awaits_start_offsets(&self, now: Instant) -> bool {
        !self.has_members
            && self.start_offsets.is_none()
            && now >= self.active_at.plus_millis(FETCH_REPORT_DELAY_MS)
    }
}

/// The topics of a group's present members. The assignment shows those of a regular expression.
pub fn topics_of_members(group: &GroupSnapshot) -> BTreeSet<&str> {
    let mut topics = BTreeSet::new();
    for member in &group.members {
        topics.extend(member.subscribes.iter().map(|topic| &**topic));
        topics.extend(member.owns.iter().map(|(topic, _)| topic.as_str()));
    }
    topics
}

/// The last subscription of each group. Copies share them.
#[derive(Debug, Clone, Default)]
pub struct GroupSubscriptions(Arc<BTreeMap<Arc<str>, Arc<Subscription>>>);

impl GroupSubscriptions {
    /// Whether any group has members.
    pub fn has_members(&self) -> bool {
        self.0.values().any(|subscription| subscription.has_members)
    }

    pub(crate) fn get(&self, group: &str) -> Option<&Subscription> {
        self.0.get(group).map(|known| &**known)
    }

    fn get_mut(&mut self, group: &str) -> Option<&mut Subscription> {
        self.0.get(group)?;
        Arc::make_mut(&mut self.0).get_mut(group).map(Arc::make_mut)
    }

    /// Takes an event that `broker` has reported in its last step.
    pub fn on_event(&mut self, event: &GroupCoordinatorEvent, broker: &Broker, now: Instant) {
        match event {
            GroupCoordinatorEvent::Stable { group, .. } => self.read_group(group, broker, now),
            GroupCoordinatorEvent::Empty { group, .. } => {
                // With KIP-848, the snapshot has the last member until its removal is committed.
                self.read_group(group, broker, now);
                self.end_membership(group, now);
            }
            GroupCoordinatorEvent::Deleted { group } => {
                Arc::make_mut(&mut self.0).remove(group.as_str());
            }
            _ => {}
        }
    }

    /// Notes that `broker` responds to OffsetDelete. The response does not name its group.
    pub fn on_offsets_deleted(&mut self, broker: &Broker) {
        let coordinators = broker.group_coordinators();
        for group in coordinators.snapshot(broker.metadata_image(), &broker.config().cluster) {
            if let Some(known) = self.get_mut(&group.group) {
                known.forget_deleted_offsets(&group);
            }
        }
    }

    fn read_group(&mut self, name: &str, broker: &Broker, now: Instant) {
        if let Some(group) = broker.group_snapshot(name) {
            self.observe(&group, broker.metadata_image(), now);
        }
    }

    /// Takes the present state of a group.
    pub(crate) fn observe(&mut self, group: &GroupSnapshot, image: &MetadataImage, now: Instant) {
        if group.members.is_empty() {
            self.end_membership(&group.group, now);
            if let Some(known) = self.get_mut(&group.group) {
                known.forget_deleted_offsets(group);
            }
            return;
        }

        // Kafka does not describe the subscriptions of a classic group during a rebalance.
        let names = topics_of_members(group);
        if names.is_empty() || group.protocol_type.as_deref() == Some(SHARE_GROUP_TYPE) {
            return;
        }

        let mut topics = BTreeMap::new();
        for name in names {
            let Some(topic) = image.topic_by_name(name) else { continue };
            let subscribed = SubscribedTopic {
                id: topic.id,
                partition_count: topic.partitions.len(),
                had_offsets: group.offsets.contains_key(name),
            };
            topics.insert(Arc::from(name), subscribed);
        }

        let ongoing = self.get(&group.group).filter(|known| known.has_members);
        let earlier_clients = ongoing.into_iter().flat_map(|known| known.clients.iter().cloned());
        let mut clients = BTreeSet::new();
        for client in group.members.iter().map(MemberClient::of).chain(earlier_clients) {
            if clients.len() < CLIENTS_MAX {
                clients.insert(client);
            }
        }

        let subscription = Subscription {
            topics,
            clients,
            generation: group.generation,
            rebalanced_at: group.rebalances.last().map(|last| last.at).unwrap_or_default(),
            active_at: now,
            has_members: true,
            start_offsets: None,
        };
        self.insert(Arc::clone(&group.group), subscription);
    }

    fn insert(&mut self, group: Arc<str>, subscription: Subscription) {
        let known = Arc::make_mut(&mut self.0);
        known.insert(group, Arc::new(subscription));
        if known.len() > GROUPS_MAX {
            let mut all = Vec::from_iter(std::mem::take(known));
            all.sort_by_key(|(_, one)| (one.has_members, one.active_at));
            known.extend(all.into_iter().skip(GROUPS_MAX / 2));
        }
    }

    fn end_membership(&mut self, group: &str, now: Instant) {
        if let Some(known) = self.get_mut(group).filter(|known| known.has_members) {
            known.has_members = false;
            known.active_at = now;
        }
    }

    /// Forgets the groups that an attached cluster no longer lists.
    pub(crate) fn forget_deleted_groups(&mut self, exists: impl Fn(&str) -> bool) {
        Arc::make_mut(&mut self.0).retain(|group, _| exists(group));
    }

    /// Whether [`GroupSubscriptions::keep_start_offsets`] has work to do.
    pub fn awaits_start_offsets(&self, now: Instant) -> bool {
        self.0.values().any(|known| known.awaits_start_offsets(now))
    }

    /// Copies where former members began, before later clients displace their fetches.
    pub fn keep_start_offsets(&mut self, traffic: &ObservedClientTraffic, now: Instant) {
        if !self.awaits_start_offsets(now) {
            return;
        }

        let all = Arc::make_mut(&mut self.0).iter_mut();
        for (group, known) in all.filter(|(_, known)| known.awaits_start_offsets(now)) {
            let partitions = known.topics.values().flat_map(|topic| {
                (0..).take(topic.partition_count).map(|number| PartitionId::new(topic.id, number))
            });
            let offsets = partitions
                .filter_map(|id| Some((id, known.start_offset(group, id, || traffic)?)))
                .collect();
            Arc::make_mut(known).start_offsets = Some(offsets);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn beyond_the_limit_the_groups_that_ended_first_are_forgotten() {
        let mut known = GroupSubscriptions::default();
        for number in 0..=GROUPS_MAX as u64 {
            let subscription = Subscription {
                active_at: Instant::from_millis(number),
                has_members: number == 0,
                ..Subscription::default()
            };
            known.insert(number.to_string().into(), subscription);
        }

        assert!(known.0.len() <= GROUPS_MAX);
        assert_eq!(["0", "1", "19999"].map(|name| known.get(name).is_some()), [true, false, true]);
    }
}
