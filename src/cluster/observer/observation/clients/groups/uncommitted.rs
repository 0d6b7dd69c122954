//! The partitions of a group's topics in which it has not committed an offset. They have no lag,
//! although records may wait there.

use super::{ObservedGroups, TopicAndPartition, group_state};
use crate::client_identity::MemberClient;
use crate::observation::partitions::ObservedPartitions;
use crate::pipelines::client_traffic::ObservedClientTraffic;
use crate::subscriptions::{GroupSubscriptions, topics_of_members};
use kafkarium_base::groups::{LagWithoutCommit, SHARE_GROUP_TYPE};
use kafkarium_base::time::Instant;
use kafkarium_command::PartitionArg;
use kafkarium_command::predicate::GroupPredicateValues;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::group::snapshot::{GroupMemberSnapshot, GroupSnapshot};
use kafkarium_protocol::ids::PartitionId;
use kafkarium_view::GroupState;
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

/// The records that consumers can read in a partition.
#[derive(Debug, Clone)]
pub struct ReadableRecords {
    pub partition: PartitionId,
    /// From the log start offset to the high watermark; `None` if they are unknown.
    pub offsets: Option<Range<i64>>,
}

/// What the partitions without a committed offset mean for the lag of a group.
#[derive(Debug, Clone, Default)]
pub struct UncommittedPartitions {
    /// Those with records that the group may have to process, by name.
    waiting: Vec<PartitionArg>,
    /// Those of them that no member reads, unless the group rebalances.
    unassigned: BTreeSet<TopicAndPartition>,
    /// Where members have begun to read the others, if the group has no commit at all.
    first_fetches: BTreeMap<TopicAndPartition, i64>,
    /// A member has begun after the last record of a partition.
    has_begun_at_end: bool,
}

impl UncommittedPartitions {
    /// Checks the partitions of a group. `records_of` returns `None` for one that does not exist.
    /// `traffic` is only called if a partition has records and no commit.
    pub fn find<'a>(
        group: &GroupSnapshot,
        subscriptions: &GroupSubscriptions,
        traffic: impl Fn() -> &'a ObservedClientTraffic,
        records_of: impl Fn(&str, i32) -> Option<ReadableRecords>,
    ) -> UncommittedPartitions {
        let mut found = UncommittedPartitions::default();
        // Only an attached cluster reports the progress of a share group as its offsets.
        let is_share_group = group.protocol_type.as_deref() == Some(SHARE_GROUP_TYPE);
        if is_share_group && group.offsets.is_empty() {
            return found;
        }

        let former = if group.members.is_empty() { subscriptions.get(&group.group) } else { None };
        let mut topics = topics_of_members(group);
        for (topic, id) in former.into_iter().flat_map(|former| former.topics(group)) {
            if records_of(topic, 0).is_some_and(|records| records.partition.topic == id) {
                topics.insert(topic);
            }
        }

        if is_share_group {
            topics.extend(group.offsets.keys().map(|topic| &**topic));
        }

        let owners = LazyCell::new(|| members_by_partition(group));
        let rebalanced_at = group.rebalances.last().map(|last| last.at).unwrap_or_default();
        let is_settled = matches!(group_state(group), GroupState::Stable | GroupState::Empty);
        for topic in topics {
            let committed = group.offsets.get(topic);
            let has_commit = |number: &i32| committed.is_some_and(|all| all.contains_key(number));

            for number in (0..).filter(|number| !has_commit(number)) {
                let Some(ReadableRecords { partition, offsets }) = records_of(topic, number) else {
                    break;
                };
                let owner = owners.get(&(topic, number));
                let start_offset = LazyCell::new(|| match owner {
                    Some(owner) => {
                        let client = MemberClient::of(owner);
                        traffic().start_offset(
                            &group.group,
                            &client,
                            partition,
                            rebalanced_at,
                            None,
                        )
                    }
                    None => former?.start_offset(&group.group, partition, &traffic),
                });

                match LagWithoutCommit::of(offsets, || *start_offset) {
                    LagWithoutCommit::NoRecords => {}
                    LagWithoutCommit::BegunAtEnd => found.has_begun_at_end = true,
                    LagWithoutCommit::Unknown => {
                        found.waiting.push(PartitionArg { topic: topic.into(), partition: number });
                        if is_settled && owner.is_none() && !is_share_group {
                            found.unassigned.insert((topic.into(), number));
                        } else if group.offsets.is_empty()
                            && let Some(offset) = *start_offset
                        {
                            found.first_fetches.insert((topic.into(), number), offset);
                        }
                    }
                }
            }
        }
        found
    }

    /// The topics in which the group's lag is only a lower bound.
    pub fn topics(&self) -> BTreeSet<Arc<str>> {
        self.waiting.iter().map(|partition| partition.topic.as_str().into()).collect()
    }

    /// Adds them to the values of conditions.
    pub fn apply_to(self, values: &mut GroupPredicateValues) {
        if values.committed.is_empty() && self.waiting.is_empty() && self.has_begun_at_end {
            values.lag = Some(0);
        }
        values.uncommitted = self.waiting;
    }
}

fn members_by_partition(group: &GroupSnapshot) -> BTreeMap<(&str, i32), &GroupMemberSnapshot> {
    let owned = group.members.iter().flat_map(|member| {
        member.owns.iter().map(move |(topic, number)| ((topic.as_str(), *number), member))
    });
    owned.collect()
}

impl ObservedGroups {
    /// Checks the partitions of a group by its last report.
    pub(crate) fn find_uncommitted(
        &self,
        name: &str,
        partitions: &ObservedPartitions,
        traffic: &ObservedClientTraffic,
    ) -> UncommittedPartitions {
        let Some(known) = self.known.get(name) else { return UncommittedPartitions::default() };
        let records_of = |topic: &str, number| {
            let partition = partitions.by_name(topic, number)?;
            let log = partition.last_leader.and_then(|leader| partition.replica_report(leader));
            let offsets = log.zip(partition.lag_end_offset()).map(|(log, end)| log.log_start..end);
            Some(ReadableRecords { partition: partition.id, offsets })
        };
        UncommittedPartitions::find(&known.snapshot, &self.subscriptions, || traffic, records_of)
    }

    /// The topics to which a group subscribes, or subscribed when it last had members.
    pub(crate) fn subscribed_topics(&self, name: &str) -> BTreeSet<&str> {
        let Some(known) = self.known.get(name) else { return BTreeSet::new() };
        let mut topics = match self.subscriptions.get(name) {
            Some(former) if known.snapshot.members.is_empty() => {
                former.topics(&known.snapshot).map(|(topic, _)| topic).collect()
            }
            _ => topics_of_members(&known.snapshot),
        };
        if known.is_share_group() {
            topics.extend(known.snapshot.offsets.keys().map(|topic| &**topic));
        }
        topics
    }

    pub(crate) fn set_subscriptions(&mut self, subscriptions: GroupSubscriptions) {
        self.subscriptions = subscriptions;
    }

    /// Takes the subscriptions from the last reports, because an attached cluster has no events.
    pub(crate) fn observe_subscriptions(&mut self, image: &MetadataImage, now: Instant) {
        self.subscriptions.forget_deleted_groups(|name| self.known.contains_key(name));
        for known in self.known.values() {
            self.subscriptions.observe(&known.snapshot, image, now);
        }
    }

    /// Stores the result for the views.
    pub(crate) fn set_uncommitted(&mut self, name: &str, found: &UncommittedPartitions) {
        let topics = found.topics();
        // Recorded states share a group until it changes.
        if let Some(known) = self.known.get_mut(name)
            && (known.uncommitted_topics != topics
                || known.unassigned != found.unassigned
                || known.first_fetches != found.first_fetches)
        {
            let known = Arc::make_mut(known);
            known.uncommitted_topics = topics;
            known.first_fetches.clone_from(&found.first_fetches);

            // A member that gets such a partition may begin at its end.
            for partition in known.unassigned.difference(&found.unassigned) {
                if known.commits.get(partition).is_some_and(|commits| commits.began_unassigned) {
                    known.commits.remove(partition);
                }
            }
            known.unassigned.clone_from(&found.unassigned);
        }
    }

    /// The partitions that may have records, and in which a group has no commit and no member.
    pub(crate) fn unassigned_partitions(&self) -> impl Iterator<Item = (&str, i32)> {
        let unassigned = self.known.values().flat_map(|known| &known.unassigned);
        unassigned.map(|(topic, number)| (&**topic, *number))
    }
}
