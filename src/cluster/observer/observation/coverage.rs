//! Which values of an attached cluster are awaited, old or refused.
//!
//! The reports of brokers have a number for every offset and size, and a list of members for every
//! group. An attached host does not know all of them, so it fills in 0 or an empty list, and says
//! here which values count.
//!
//! Invariants: views, reports, conditions and findings read such values through this part, and a
//! recording has it. For a cluster that we host it is empty, and every reported value counts.
//!
//! Not here: when a value becomes old (`cluster/attached`), and the age of committed offsets, which
//! is that of a group's last sample (`groups`).

use super::partition::{BrokerAvailability, LivenessByBroker, ObservedPartition, liveness_of};
use super::polled_settings::PolledTopicSettings;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_view::{AttachedClusterDataKind, Measured, TopicConfigRow, UnavailableClusterData};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The approximate size of an entry in a sorted set or map.
const ENTRY_BYTES: usize = 48;

/// Whether the last response with a value describes the present.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Freshness {
    /// There has been none.
    #[default]
    Awaited,
    Current,
    Old,
    /// The cluster cannot return the value.
    Refused,
}

/// What a coordinator has returned of a group that it lists.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupCoverage {
    pub members: Freshness,
    /// Never `Old`: the group's samples have the time of its offsets.
    pub offsets: Freshness,
}

/// The offsets that were returned once, and too long ago to describe the present.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OldOffsets {
    /// The partitions that have left the view, until their offsets have been returned again.
    #[serde(with = "crate::once")]
    pub unpolled: Arc<BTreeSet<PartitionId>>,
    /// The partitions in view whose leader has not returned a high watermark lately.
    pub high_watermarks: BTreeSet<PartitionId>,
    /// The replicas whose broker answers, but has not returned their log end lately.
    pub log_ends: BTreeSet<(PartitionId, BrokerId)>,
}

/// The replicas in a broker's snapshot that have more than a log end. Both lists are sorted.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownLogValues {
    pub starts: Vec<PartitionId>,
    pub sizes: Vec<PartitionId>,
}

/// What the host has not seen, or not lately. Recorded states share each piece until it changes.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Coverage {
    /// Only the values that this part lists as known count.
    is_polled: bool,
    #[serde(with = "crate::once")]
    old: Arc<OldOffsets>,
    #[serde(with = "crate::once::values")]
    logs: BTreeMap<BrokerId, Arc<KnownLogValues>>,
    #[serde(with = "crate::once")]
    groups: Arc<BTreeMap<Arc<str>, GroupCoverage>>,
    pub(super) settings: PolledTopicSettings,
    #[serde(with = "crate::once")]
    refused: Arc<Vec<UnavailableClusterData>>,
    /// The cluster is too large to poll the end of every log, so whole topics have no rate.
    pub(super) lacks_topic_rates: bool,
}

/// Replaces a shared value if it differs. Returns whether it did.
fn replace_if_changed<T: PartialEq>(shared: &mut Arc<T>, new: T) -> bool {
    let has_changed = **shared != new;
    if has_changed {
        *shared = Arc::new(new);
    }
    has_changed
}

impl Coverage {
    /// That of an attached cluster before its first response.
    pub(super) fn for_polls() -> Coverage {
        Coverage { is_polled: true, ..Coverage::default() }
    }

    /// Whether values can be unknown. A recording of an earlier version does not say which were.
    pub(crate) fn is_polled(&self) -> bool {
        self.is_polled
    }

    /// Returns whether they differ from the known ones, as do the next two methods.
    pub(super) fn set_old_offsets(&mut self, old: OldOffsets) -> bool {
        replace_if_changed(&mut self.old, old)
    }

    pub(super) fn set_groups(&mut self, groups: BTreeMap<Arc<str>, GroupCoverage>) -> bool {
        replace_if_changed(&mut self.groups, groups)
    }

    pub(super) fn set_refused(&mut self, refused: Vec<UnavailableClusterData>) -> bool {
        replace_if_changed(&mut self.refused, refused)
    }

    pub(super) fn set_log_values(&mut self, broker: BrokerId, known: KnownLogValues) {
        replace_if_changed(self.logs.entry(broker).or_default(), known);
    }

    /// Forgets the brokers that have left the cluster.
    pub(super) fn retain_brokers(&mut self, is_member: impl Fn(BrokerId) -> bool) {
        self.logs.retain(|broker, _| is_member(*broker));
    }

    /// The data that the cluster does not return, with the reasons.
    pub(crate) fn refused(&self) -> &[UnavailableClusterData] {
        &self.refused
    }

    fn is_refused(&self, kind: AttachedClusterDataKind) -> bool {
        self.refused.iter().any(|refused| refused.kind == kind)
    }

    /// The last high watermark of a partition, unless it is old.
    pub(crate) fn high_watermark(&self, partition: &ObservedPartition) -> Option<i64> {
        if self.old.unpolled.contains(&partition.id) || self.has_old_high_watermark(partition) {
            return None;
        }
        partition.high_watermark
    }

    /// Whether a high watermark is old although it is requested. The lag of a group needs no more:
    /// the ends of its partitions are requested with its offsets, also out of view.
    pub(crate) fn has_old_high_watermark(&self, partition: &ObservedPartition) -> bool {
        self.old.high_watermarks.contains(&partition.id)
    }

    /// The log end offset of a replica, unless it is old. That of a broker which is down stays
    /// true, while one that starts or does not answer may have changed its log.
    pub(crate) fn log_end(
        &self,
        partition: &ObservedPartition,
        broker: BrokerId,
        liveness: &LivenessByBroker,
    ) -> Option<i64> {
        let is_unobserved = || {
            matches!(
                liveness_of(liveness, broker),
                BrokerAvailability::Starting | BrokerAvailability::OnlyListed
            )
        };
        let is_old = self.is_polled
            && (is_unobserved()
                || self.old.unpolled.contains(&partition.id)
                || self.old.log_ends.contains(&(partition.id, broker)));
        if is_old {
            return None;
        }
        Some(partition.replica_report(broker)?.log_end)
    }

    /// The log start offset of a replica, if it is known.
    pub(crate) fn log_start(&self, partition: &ObservedPartition, broker: BrokerId) -> Option<i64> {
        let report = partition.replica_report(broker)?;
        self.knows_log_value(partition, broker, |known| &known.starts).then_some(report.log_start)
    }

    /// The size of a replica's log in bytes, if it is known.
    pub(crate) fn size_bytes(
        &self,
        partition: &ObservedPartition,
        broker: BrokerId,
    ) -> Option<u64> {
        let report = partition.replica_report(broker)?;
        let is_known = !self.is_refused(AttachedClusterDataKind::Sizes)
            && self.knows_log_value(partition, broker, |known| &known.sizes);
        is_known.then_some(report.size_bytes)
    }

    /// Whether a replica is in one of the lists, or needs none.
    fn knows_log_value(
        &self,
        partition: &ObservedPartition,
        broker: BrokerId,
        list: fn(&KnownLogValues) -> &Vec<PartitionId>,
    ) -> bool {
        let is_listed = |known: &Arc<_>| list(known).binary_search(&partition.id).is_ok();
        !self.is_polled || self.logs.get(&broker).is_some_and(is_listed)
    }

    /// Whether the sum of the sizes of these partitions leaves none out.
    pub(crate) fn knows_sizes<'a>(
        &self,
        mut partitions: impl Iterator<Item = &'a ObservedPartition>,
    ) -> bool {
        let is_sized = |partition: &ObservedPartition| {
            partition.state.leader.and_then(|leader| self.size_bytes(partition, leader)).is_some()
        };
        !self.is_polled
            || (!self.is_refused(AttachedClusterDataKind::Sizes) && partitions.all(is_sized))
    }

    /// What is known of a group.
    pub(crate) fn group(&self, name: &str) -> GroupCoverage {
        if !self.is_polled {
            return GroupCoverage { members: Freshness::Current, offsets: Freshness::Current };
        }
        self.groups.get(name).copied().unwrap_or_default()
    }

    /// How many groups have offsets that were never returned.
    pub(crate) fn unmeasured_group_count(&self) -> usize {
        self.groups.values().filter(|group| group.offsets == Freshness::Awaited).count()
    }

    /// What stands for a value of a group that is not known. No response is to be expected without
    /// a coordinator, or without the right to it.
    pub(crate) fn missing_group_value(&self, has_coordinator: bool) -> Measured {
        let is_refused = self.is_refused(AttachedClusterDataKind::Groups)
            || self.is_refused(AttachedClusterDataKind::Offsets);
        if has_coordinator && !is_refused { Measured::Awaited } else { Measured::Unknown }
    }

    /// The settings that an attached cluster has returned for a topic.
    pub(crate) fn topic_settings(&self, topic: &str) -> Option<&[TopicConfigRow]> {
        self.settings.get(topic)
    }

    /// Its approximate size in memory, without the data that it shares with another.
    pub(crate) fn unshared_bytes(&self, other: &Coverage) -> usize {
        fn own_entries<T>(own: &Arc<T>, other: &Arc<T>, count: usize) -> usize {
            if Arc::ptr_eq(own, other) { 0 } else { count }
        }

        let old = &self.old;
        let entries = self.logs.len()
            + own_entries(old, &other.old, old.high_watermarks.len() + old.log_ends.len())
            + own_entries(&old.unpolled, &other.old.unpolled, old.unpolled.len())
            + own_entries(&self.groups, &other.groups, self.groups.len())
            + own_entries(&self.refused, &other.refused, self.refused.len());

        let mut log_values = 0;
        for (broker, known) in &self.logs {
            if !other.logs.get(broker).is_some_and(|other| Arc::ptr_eq(known, other)) {
                log_values += known.starts.capacity() + known.sizes.capacity();
            }
        }

        entries * ENTRY_BYTES
            + log_values * size_of::<PartitionId>()
            + self.settings.unshared_bytes(&other.settings)
    }
}
