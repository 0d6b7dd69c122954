//! The assigned partitions in which a group has not committed an offset. They have no lag, although
//! records may wait there.

use super::{ObservedGroups, group_state};
use crate::observation::partitions::ObservedPartitions;
use crate::pipelines::client_traffic::ObservedClientTraffic;
use kafkarium_base::groups::SHARE_GROUP_TYPE;
use kafkarium_command::PartitionArg;
use kafkarium_command::predicate::GroupPredicateValues;
use kafkarium_engine::group::snapshot::{GroupMemberSnapshot, GroupSnapshot};
use kafkarium_protocol::ids::PartitionId;
use kafkarium_view::GroupState;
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

/// What the assigned partitions without a committed offset mean for the lag of a group.
#[derive(Debug, Clone, Default)]
pub struct UncommittedPartitions {
    /// Those with records that the group may have to process, by name.
    waiting: Vec<PartitionArg>,
    /// A member has begun after the last record of a partition.
    has_begun_at_end: bool,
}

impl UncommittedPartitions {
    /// Checks the partitions of a group. `records_of` returns `None` for one that does not exist.
    /// `traffic` is only called if a partition has records and no commit.
    pub fn find<'a>(
        group: &GroupSnapshot,
        traffic: impl Fn() -> &'a ObservedClientTraffic,
        records_of: impl Fn(&str, i32) -> Option<ReadableRecords>,
    ) -> UncommittedPartitions {
        let mut found = UncommittedPartitions::default();
        let exists = |topic: &str, number| records_of(topic, number).is_some();

        for ((topic, number), owner) in assigned_without_commit(group, exists) {
            let Some(ReadableRecords { partition, offsets }) = records_of(topic, number) else {
                continue;
            };
            let start = || traffic().start_offset(group, owner?, partition);
            match offsets {
                Some(offsets) if offsets.is_empty() => {}
                Some(offsets) if start() >= Some(offsets.end) => found.has_begun_at_end = true,
                _ => {
                    found.waiting.push(PartitionArg { topic: topic.to_owned(), partition: number })
                }
            }
        }
        found
    }

    /// The topics in which the group's lag is only a lower bound.
    pub fn topics(&self) -> BTreeSet<Arc<str>> {
        self.waiting.iter().map(|partition| partition.topic.as_str().into()).collect()
    }

    /// Adds them to the values of conditions. Without `observes_fetches`, a consumer that has begun
    /// at the end could never reach a lag of 0, so the lag counts as exact.
    pub fn apply_to(self, values: &mut GroupPredicateValues, observes_fetches: bool) {
        if values.committed.is_empty() && self.waiting.is_empty() && self.has_begun_at_end {
            values.lag = Some(0);
        }
        values.is_lag_lower_bound = observes_fetches && !self.waiting.is_empty();
        values.uncommitted = self.waiting;
    }
}

/// The partitions without a committed offset that a group reads, each with its member.
fn assigned_without_commit(
    group: &GroupSnapshot,
    exists: impl Fn(&str, i32) -> bool,
) -> BTreeMap<(&str, i32), Option<&GroupMemberSnapshot>> {
    let mut found = BTreeMap::new();
    if group.protocol_type.as_deref() == Some(SHARE_GROUP_TYPE) {
        return found;
    }
    let mut add = |topic, number, owner| {
        if !group.offsets.get::<str>(topic).is_some_and(|offsets| offsets.contains_key(&number)) {
            found.insert((topic, number), owner);
        }
    };

    // In a rebalance, a partition can be between two members.
    if group_state(group) != GroupState::Stable {
        for topic in BTreeSet::from_iter(group.members.iter().flat_map(|member| &member.subscribes))
        {
            for number in (0..).take_while(|number| exists(topic, *number)) {
                add(&**topic, number, None);
            }
        }
    }

    for member in &group.members {
        for (topic, number) in &member.owns {
            add(topic.as_str(), *number, Some(member));
        }
    }
    found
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
            let offsets = log.zip(partition.high_watermark).map(|(log, end)| log.log_start..end);
            Some(ReadableRecords { partition: partition.id, offsets })
        };
        UncommittedPartitions::find(&known.snapshot, || traffic, records_of)
    }

    /// Stores the result for the views.
    pub(crate) fn set_uncommitted(&mut self, name: &str, found: &UncommittedPartitions) {
        let topics = found.topics();
        // Recorded states share a group until it changes.
        if let Some(known) = self.known.get_mut(name)
            && known.uncommitted_topics != topics
        {
            Arc::make_mut(known).uncommitted_topics = topics;
        }
    }

    /// Whether the lag of a group leaves out records.
    pub(crate) fn has_uncommitted(&self, name: &str) -> bool {
        self.known.get(name).is_some_and(|known| !known.uncommitted_topics.is_empty())
    }
}
