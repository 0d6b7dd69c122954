//! Consumer groups, assembled from the reports of their coordinators.
//!
//! Invariants: a group stays when its coordinator is gone, until another coordinator reports it, or
//! its own coordinator no longer does. The cost of a view depends on its window and on the one
//! group in detail. Histories are ring buffers.
//!
//! Not here: log end offsets, which belong to the partitions and are passed in.

mod arrivals;
mod commits_ahead;
mod lag;
mod polled;
mod progress;
mod summary;
mod uncommitted;
mod verdict;

pub(crate) use lag::{COMMIT_DELAY_MS, PartitionLagTrend, REBALANCES_MIN, REBALANCES_WINDOW_MS};
pub use uncommitted::{ReadableRecords, UncommittedPartitions};
pub use verdict::LagRates;
pub(crate) use verdict::{Growth, MARKERS_MAX};

use super::shares::SharePartitionLag;
use crate::meter::TimeSeriesRing;
use crate::observation::coverage::Coverage;
use crate::pipelines::PipelineConsumerGroup;
use crate::subscriptions::GroupSubscriptions;
use kafkarium_base::groups::{NON_CONSUMER_GROUP_TYPES, SHARE_GROUP_TYPE, STREAMS_GROUP_TYPE, lag};
use kafkarium_base::time::Instant;
use kafkarium_command::PartitionArg;
use kafkarium_command::predicate::{GroupPredicateValues, PredicateGroupState};
use kafkarium_engine::group::OFFSETS_TOPIC;
use kafkarium_engine::group::classic::ClassicGroupState as Classic;
use kafkarium_engine::group::consumer::image::ConsumerGroupState;
use kafkarium_engine::group::record::CommittedOffset;
use kafkarium_engine::group::snapshot::{GroupMemberSnapshot, GroupSnapshot};
use kafkarium_engine::observe::CausalEventId;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::telemetry::ClientMetrics;
use kafkarium_view::{
    GroupDetail, GroupMember, GroupPartitionView, GroupRebalance, GroupRow, GroupState,
    GroupsScreenData, GroupsViewParameters, GroupsWithoutCoordinator, Measured, PartitionName,
    Rate, RebalanceOutcome,
};
use lag::{LagSample, growth_rates};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The interval between lag samples, and their number: a minute in total.
const SAMPLE_MS: u64 = 1_000;
const SAMPLES: usize = 60;
/// How many events are kept for groups that are not known yet.
const EARLY_EVENTS_MAX: usize = 256;
/// How many rebalances are kept for each group.
const REBALANCES_MAX: usize = 16;

/// If a group's offsets are older than this, in milliseconds, it is not known whether it makes
/// progress.
const OFFSETS_STALE_MS: u64 = 10_000;

/// The approximate sizes of a map entry and of a member.
const ENTRY_BYTES: usize = 64;
const MEMBER_BYTES: usize = 512;
/// The entries that a node of a `BTreeMap` has space for.
const MAP_NODE_ENTRIES: usize = 11;

/// A partition, by its topic's name and its number.
type TopicAndPartition = (Arc<str>, i32);

/// The state of one group.
#[derive(Debug, Clone, Serialize, Deserialize)]
struct ObservedGroup {
    #[serde(with = "crate::once")]
    #[serde(rename = "told")]
    snapshot: Arc<GroupSnapshot>,
    coordinator: BrokerId,
    coordinator_before: Option<BrokerId>,
    /// Its coordinator has started again since its last report.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_unloaded: bool,
    /// When its coordinator first reported it after a move or a restart.
    #[serde(skip)]
    loaded_ms: u64,
    /// When one of its committed offsets last changed.
    #[serde(skip)]
    committed_ms: u64,
    /// Its members were seen to fetch with read_uncommitted, so no transaction holds them back.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    reads_uncommitted: bool,
    state: GroupState,
    since_ms: u64,
    stable_until_ms: Option<u64>,
    lag: Option<u64>,
    /// The topics in which that leaves out a partition with records and no commit.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    uncommitted_topics: BTreeSet<Arc<str>>,
    /// Those partitions of them that no member reads.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    unassigned: BTreeSet<TopicAndPartition>,
    /// Where members have begun to read the others, while the group has no commit at all.
    #[serde(skip)]
    first_fetches: BTreeMap<TopicAndPartition, i64>,
    lag_history: TimeSeriesRing<u64>,
    /// The newest last.
    #[serde(with = "crate::once")]
    rebalances: Arc<Vec<GroupRebalance>>,
    /// The assignment when the group was last stable or empty.
    #[serde(with = "crate::once")]
    owners: Arc<BTreeMap<TopicAndPartition, Arc<str>>>,
    /// Lag and high watermark of each partition with a committed offset.
    histories: BTreeMap<TopicAndPartition, TimeSeriesRing<LagSample>>,
    /// The records that wait in each partition with a lag.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    arrivals: BTreeMap<TopicAndPartition, arrivals::Arrivals>,
    /// The first unfinished record in each partition of a share group, which finishes records in
    /// any order.
    #[serde(skip)]
    share_starts: BTreeMap<TopicAndPartition, i64>,
    /// The last sample had a last known high watermark, so records above it may be older than they
    /// seem.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    had_last_known_end: bool,
    /// When its lag was last sampled.
    #[serde(skip)]
    sampled_at_ms: u64,
    /// The commits in each partition that it reads. Boxed, because half of a map's room is unused,
    /// and each recorded state has a copy.
    #[serde(default)]
    commits: BTreeMap<TopicAndPartition, Box<verdict::CommitHistory>>,
    /// The longest commit interval of its readers; `None` if none is known yet.
    #[serde(default)]
    commit_interval_ms: Option<u64>,
    /// Its lag has risen at some time.
    #[serde(skip)]
    has_lag_risen: bool,
    /// Whether a commit was overdue at the last sample.
    is_stuck: bool,
    /// Whether it kept moving its offsets back, at the last sample.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    starts_over: bool,
    /// Whether its lag grew, at the last sample.
    #[serde(default)]
    is_lag_growing: bool,
    /// The estimated age of the oldest record that it had not committed, at the last check. It
    /// decides the trend, and is not shown.
    #[serde(default)]
    behind_ms: Option<u64>,
    /// The records between its committed offsets and the starts of the logs.
    #[serde(default)]
    deleted_unread: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    ahead: Option<commits_ahead::CommitAhead>,
    /// When it last changed its state or its offsets; `None`: not since it is observed.
    #[serde(default)]
    active_ms: Option<u64>,
    /// The time of the last check, in samples of its partitions.
    #[serde(rename = "looked_at")]
    checked_at: u64,
    /// When the offsets behind its lag were reported, in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    measured_ms: Option<u64>,
}

/// A group's state and coordinator, the time of its last change, and the event of its last
/// rebalance.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ObservedGroupStatus {
    pub(crate) state: GroupState,
    pub(crate) coordinator: BrokerId,
    pub(crate) since_ms: u64,
    pub(crate) rebalancing: Option<CausalEventId>,
}

/// A group that reads a topic, or has read it.
#[derive(Debug)]
pub(crate) struct TopicReader {
    pub(crate) group: Arc<str>,
    pub(crate) members: Measured,
    /// Its lag in that topic, in records.
    pub(crate) lag: Measured,
}

/// The data that groups need from partitions and coordinators.
pub(crate) trait ObservedGroupLookups {
    /// The time of the view, in milliseconds.
    fn now_ms(&self) -> u64;
    fn high_watermark(&self, topic: &str, partition: i32) -> Option<i64>;
    /// Whether that high watermark is from the present leader. Otherwise it is the last known one.
    fn has_current_high_watermark(&self, _topic: &str, _partition: i32) -> bool {
        true
    }
    /// The first offset in the leader's log.
    fn log_start(&self, _topic: &str, _partition: i32) -> Option<i64> {
        None
    }
    /// What an attached host has seen; `None` if every reported value counts.
    fn coverage(&self) -> Option<&Coverage> {
        None
    }
    /// Whether the leader of a partition answers, and has yet to return its high watermark.
    fn awaits_high_watermark(&self, _topic: &str, _partition: i32) -> bool {
        false
    }
    /// An offset from which on the leader's log has no batch of a transaction, if one is known.
    fn transactional_end(&self, _topic: &str, _partition: i32) -> Option<i64> {
        None
    }
    /// The last stable offset, while it is below the high watermark.
    fn open_transaction_offset(&self, _topic: &str, _partition: i32) -> Option<i64> {
        None
    }
    /// A time since which a partition has had its leader without a break, in milliseconds; `None`
    /// while it has none.
    fn led_since_ms(&self, _topic: &str, _partition: i32) -> Option<u64> {
        Some(0)
    }
    /// The same for the coordinator of a partition of `__consumer_offsets`; 0 if it is unknown.
    fn coordinated_since_ms(&self, partition: i32) -> u64 {
        self.led_since_ms(OFFSETS_TOPIC, partition).unwrap_or(0)
    }
    /// The coordinator of the groups in a partition of `__consumer_offsets`; `None` if there is
    /// none now.
    fn coordinator(&self, partition: i32) -> Option<BrokerId>;
    /// Whether a broker coordinates those groups, or has just been replaced and still runs.
    fn is_coordinated_by(&self, partition: i32, broker: BrokerId) -> bool {
        self.coordinator(partition) == Some(broker)
    }
    /// When a group's offsets were reported, in milliseconds; `None` if its coordinator always
    /// reports them. Attached clusters are asked for the groups in view, and for others in turn.
    fn offsets_reported_ms(&self, _group: &str) -> Option<u64> {
        None
    }
    /// Whether a broker that stores the progress of share groups is missing.
    fn lacks_share_coordinator(&self) -> bool {
        false
    }
    /// The lag of a share group in each partition whose leader reports it.
    fn share_partition_lags(&self, _group: &str) -> Vec<SharePartitionLag> {
        Vec::new()
    }
}

/// The consumer groups of a cluster, assembled from the snapshots of their coordinators.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct ObservedGroups {
    #[serde(with = "crate::once::values")]
    known: BTreeMap<Arc<str>, Arc<ObservedGroup>>,
    #[serde(skip)]
    subscriptions: GroupSubscriptions,
    /// When their coordinators last reported them.
    #[serde(skip)]
    reported_at: BTreeMap<Arc<str>, u64>,
    /// The broker that has last loaded each partition of `__consumer_offsets`, and when, in
    /// milliseconds.
    #[serde(skip)]
    loaded: BTreeMap<i32, (BrokerId, u64)>,
    /// The events of their last rebalances. An event can arrive before the group is known.
    rebalancing: BTreeMap<Arc<str>, CausalEventId>,
    /// When each broker has last returned high watermarks, in milliseconds; empty if every snapshot
    /// has new ones.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    ends_reported_at: BTreeMap<BrokerId, u64>,
}

/// The state of a group, as its coordinator reports it.
pub fn group_state(snapshot: &GroupSnapshot) -> GroupState {
    match (&snapshot.consumer, snapshot.state) {
        (Some(consumer), _) => match consumer.state {
            ConsumerGroupState::Empty => GroupState::Empty,
            ConsumerGroupState::Assigning => GroupState::Assigning,
            ConsumerGroupState::Reconciling => GroupState::Reconciling,
            ConsumerGroupState::Stable => GroupState::Stable,
        },
        (None, Classic::Empty) => GroupState::Empty,
        (None, Classic::PreparingRebalance) => GroupState::Preparing,
        (None, Classic::CompletingRebalance) => GroupState::Completing,
        (None, Classic::Stable) => GroupState::Stable,
    }
}

/// The statistics of a group for predicates. `None` while it has no coordinator: the last report
/// may be outdated, and clients get `COORDINATOR_NOT_AVAILABLE`.
pub fn group_predicate_stats(
    snapshot: &GroupSnapshot,
    state: GroupState,
    high_watermark: impl Fn(&str, i32) -> Option<i64>,
) -> Option<GroupPredicateValues> {
    let phase = match state {
        GroupState::NoCoordinator => return None,
        GroupState::Empty => PredicateGroupState::Empty,
        GroupState::Stable => PredicateGroupState::Stable,
        GroupState::Preparing
        | GroupState::Completing
        | GroupState::Assigning
        | GroupState::Reconciling => PredicateGroupState::Rebalancing,
    };

    let committed: Vec<(PartitionArg, i64)> = each_committed_offset(snapshot)
        .map(|(topic, partition, offset)| {
            (PartitionArg { topic: topic.to_string(), partition }, offset)
        })
        .collect();
    // The sum is only known if the lag of every partition is.
    let total_lag: Option<u64> = each_committed_offset(snapshot)
        .map(|(topic, partition, offset)| Some(lag(offset, high_watermark(topic, partition)?)))
        .sum();
    let lag = match total_lag {
        Some(lag) if !committed.is_empty() => i64::try_from(lag).ok(),
        _ => None,
    };

    let generation = (snapshot.generation >= 0).then_some(snapshot.generation);
    let members = Some(snapshot.members.len());
    let is_share_group = snapshot.protocol_type.as_deref() == Some(SHARE_GROUP_TYPE);
    Some(GroupPredicateValues {
        phase,
        members,
        generation,
        lag,
        uncommitted: Vec::new(),
        committed,
        is_share_group,
        share_stats: None,
    })
}

impl ObservedGroups {
    /// A copy without the data that only the next report needs.
    pub(crate) fn clone_for_recording(&self) -> ObservedGroups {
        let known = self.known.clone();
        let rebalancing = self.rebalancing.clone();
        let ends_reported_at = self.ends_reported_at.clone();
        ObservedGroups { known, rebalancing, ends_reported_at, ..ObservedGroups::default() }
    }

    /// Their size in memory, without the data that they share with others.
    pub(crate) fn unshared_bytes(&self, other: &ObservedGroups) -> usize {
        let is_own = |(name, known): &(&Arc<str>, &Arc<ObservedGroup>)| {
            !other.known.get(*name).is_some_and(|other| Arc::ptr_eq(other, known))
        };
        let own: usize =
            self.known.iter().filter(is_own).map(|(_, known)| known.memory_bytes()).sum();
        own + (self.known.len() + self.rebalancing.len() + self.ends_reported_at.len())
            * ENTRY_BYTES
    }

    /// Applies a coordinator's report of its groups: of all, or of those in `requested`.
    pub(crate) fn apply_snapshots(
        &mut self,
        broker: BrokerId,
        at_ms: u64,
        reported: &[GroupSnapshot],
        requested: Option<&[Arc<str>]>,
        context: &dyn ObservedGroupLookups,
    ) {
        self.remove_deleted(broker, at_ms, reported, requested, context);

        for group in reported {
            // A former coordinator that does not know yet that it was replaced is ignored.
            if context.coordinator(group.partition) != Some(broker)
                && self.known.contains_key(&group.group)
            {
                continue;
            }
            let new = || Arc::new(ObservedGroup::new(group, broker, at_ms));
            let known = self.known.entry(Arc::clone(&group.group)).or_insert_with(new);

            // Recorded states share a group until it changes.
            let previous_ms =
                self.reported_at.insert(Arc::clone(&group.group), at_ms).unwrap_or(at_ms);
            if !known.is_unchanged(group, broker, at_ms, context) {
                Arc::make_mut(known).apply_snapshot(group, broker, previous_ms, at_ms, context);
            }
        }
    }

    /// Removes the groups that a broker still coordinates and does not report: they were deleted,
    /// or never persisted.
    fn remove_deleted(
        &mut self,
        broker: BrokerId,
        at_ms: u64,
        reported: &[GroupSnapshot],
        requested: Option<&[Arc<str>]>,
        context: &dyn ObservedGroupLookups,
    ) {
        let reported_names: BTreeSet<&str> = reported.iter().map(|group| &*group.group).collect();
        let is_deleted = |name: &str, known: &ObservedGroup| {
            // A new coordinator does not report a group that it has yet to load.
            let has_loaded = self
                .loaded
                .get(&known.snapshot.partition)
                .is_some_and(|(id, loaded_ms)| *id == broker && *loaded_ms < at_ms);
            ((known.coordinator == broker && !known.is_unloaded) || has_loaded)
                && !reported_names.contains(name)
                && context.coordinator(known.snapshot.partition) == Some(broker)
        };

        match requested {
            None => {
                self.known.retain(|name, known| !is_deleted(name, known));
                self.reported_at.retain(|name, _| self.known.contains_key(name));
            }
            Some(requested) => {
                for name in requested {
                    if self.known.get(name).is_some_and(|known| is_deleted(name, known)) {
                        self.known.remove(name);
                        self.reported_at.remove(name);
                    }
                }
            }
        }
    }

    /// The window of rows, and one group in detail. Other groups cost only a comparison.
    pub(crate) fn view(
        &self,
        request: &GroupsViewParameters,
        context: &dyn ObservedGroupLookups,
    ) -> GroupsScreenData {
        let (is_inverted, pattern) = match request.filter.strip_prefix('!') {
            Some(pattern) => (true, pattern),
            None => (false, &request.filter[..]),
        };
        let pattern = pattern.to_lowercase();
        let passes = |name: &str| {
            pattern.is_empty() || name.to_lowercase().contains(&pattern) != is_inverted
        };
        let mut shown = self.in_order(request, context.now_ms());
        let ranks = request
            .wants_ranks
            .then(|| shown.iter().map(|(name, _)| Arc::clone(name)).zip(0..).collect());
        shown.retain(|(name, _)| passes(name));

        let is_selected =
            |(name, _): &(&Arc<str>, &Arc<ObservedGroup>)| request.selected.as_ref() == Some(*name);
        let selected_index = shown.iter().position(is_selected).unwrap_or(0);
        let rows = shown.iter().skip(request.first_row).take(request.row_count);
        let detail = shown
            .get(selected_index)
            .map(|(_, known)| known.detail(request.spark_samples, context));
        GroupsScreenData {
            rows: rows
                .map(|(name, known)| known.row(name, request.spark_samples, context))
                .collect(),
            first_row: request.first_row,
            total: shown.len(),
            known: self.known.len(),
            ranks: ranks.map(Arc::new),
            selected_index,
            detail: detail.map(Box::new),
            transactions: Vec::new(),
            transactional_ids: 0,
        }
    }

    pub(crate) fn detail(
        &self,
        name: &str,
        context: &dyn ObservedGroupLookups,
    ) -> Option<GroupDetail> {
        Some(self.known.get(name)?.detail(1, context))
    }

    /// The groups that have committed an offset in a partition, by name.
    pub(crate) fn committed_offsets_in_partition(
        &self,
        name: &PartitionName,
        context: &dyn ObservedGroupLookups,
    ) -> Vec<(Arc<str>, i64)> {
        let committed =
            |known: &ObservedGroup| known.committed_offset(&name.topic, name.partition, context);
        self.known
            .iter()
            .filter_map(|(group, known)| Some((Arc::clone(group), committed(known)?)))
            .collect()
    }

    /// The groups that have committed an offset for a topic or read it. Groups with members come
    /// first.
    pub(crate) fn groups_reading_topic(
        &self,
        topic: &str,
        context: &dyn ObservedGroupLookups,
    ) -> Vec<TopicReader> {
        let mut readers = Vec::new();
        for (name, known) in &self.known {
            let members = &known.snapshot.members;
            let is_assigned =
                members.iter().any(|member| member.owns.iter().any(|(owned, _)| owned == topic));
            let offsets = known.snapshot.offsets.get(topic);
            if offsets.is_none() && !is_assigned {
                continue;
            }

            let lags = offsets.into_iter().flatten().filter_map(|(number, committed)| {
                Some(lag(committed.offset, context.high_watermark(topic, *number)?))
            });
            let lag = match known.measured_lag(context) {
                Measured::Awaited | Measured::Old { .. } => Measured::Awaited,
                _ if !known.uncommitted_topics.is_empty() => Measured::AtLeast(lags.sum()),
                _ => Measured::Current(lags.sum()),
            };
            let members = known.member_count(context);
            readers.push(TopicReader { group: Arc::clone(name), members, lag });
        }

        readers.sort_by_key(|reader| reader.members == Measured::Current(0));
        readers
    }

    /// The committed offsets of a group, by topic and partition.
    pub(crate) fn committed_offsets(
        &self,
        name: &str,
    ) -> Option<&BTreeMap<Arc<str>, BTreeMap<i32, CommittedOffset>>> {
        Some(&self.known.get(name)?.snapshot.offsets)
    }

    /// The data about groups that pipelines need.
    pub(crate) fn pipeline_group_inputs(
        &self,
        now_ms: u64,
        context: &dyn ObservedGroupLookups,
    ) -> Vec<PipelineConsumerGroup> {
        self.known.values().map(|known| known.pipeline_input(now_ms, context)).collect()
    }

    /// The groups that have no coordinator now.
    pub(crate) fn without_coordinator(
        &self,
        context: &dyn ObservedGroupLookups,
    ) -> Option<GroupsWithoutCoordinator> {
        let all = self
            .known
            .values()
            .filter(|known| known.current_state(context) == GroupState::NoCoordinator);
        let group_count = all.clone().count();
        let example = all.min_by_key(|known| known.snapshot.members.is_empty())?;
        Some(GroupsWithoutCoordinator {
            group: Arc::clone(&example.snapshot.group),
            coordinator: example.coordinator,
            group_count,
        })
    }

    /// Whether a group has a lag, as far as it is known.
    pub(crate) fn has_lag(&self) -> bool {
        self.known.values().any(|known| known.lag > Some(0))
    }

    /// How many groups are known.
    pub(crate) fn len(&self) -> usize {
        self.known.len()
    }

    pub(crate) fn members(&self, group: &str) -> &[GroupMemberSnapshot] {
        self.known.get(group).map_or(&[], |known| &known.snapshot.members)
    }

    pub(crate) fn contains(&self, group: &str) -> bool {
        self.known.contains_key(group)
    }

    /// The names of at most `limit` groups.
    pub(crate) fn names(&self, limit: usize) -> Vec<Arc<str>> {
        self.known.keys().take(limit).cloned().collect()
    }

    pub(crate) fn record_rebalance_event(&mut self, group: &str, event: CausalEventId) {
        self.rebalancing.insert(Arc::from(group), event);
        if self.rebalancing.len() > self.known.len() + EARLY_EVENTS_MAX {
            self.rebalancing.retain(|group, _| self.known.contains_key(group));
        }
    }

    /// Notes that a broker has loaded the groups of a partition of `__consumer_offsets`.
    pub(crate) fn record_load(&mut self, partition: i32, broker: BrokerId, at_ms: u64) {
        self.loaded.insert(partition, (broker, at_ms));
    }

    /// Notes that the reports of a broker's groups are from its former process.
    pub(crate) fn mark_unloaded(&mut self, broker: BrokerId) {
        self.loaded.retain(|_, (id, _)| *id != broker);
        for known in self.known.values_mut().filter(|known| known.coordinator == broker) {
            Arc::make_mut(known).is_unloaded = true;
        }
    }

    /// The state of a group, its present or last coordinator, the time of its last change of state,
    /// and the event of its last rebalance.
    pub(crate) fn group_status(
        &self,
        group: &str,
        context: &dyn ObservedGroupLookups,
    ) -> Option<ObservedGroupStatus> {
        let known = self.known.get(group)?;
        Some(ObservedGroupStatus {
            state: known.current_state(context),
            coordinator: known.coordinator,
            since_ms: known.since_ms,
            rebalancing: self.rebalancing.get(group).copied(),
        })
    }

    /// The statistics of a group for predicates.
    pub(crate) fn predicate_stats(
        &self,
        name: &str,
        context: &dyn ObservedGroupLookups,
        high_watermark: impl Fn(&str, i32) -> Option<i64>,
    ) -> Option<GroupPredicateValues> {
        let known = self.known.get(name)?;
        let mut values =
            group_predicate_stats(&known.snapshot, known.current_state(context), high_watermark)?;

        values.members = known.member_count(context).current().and(values.members);
        if !known.has_usable_offsets(context) {
            values.committed.clear();
        }
        if context.coverage().is_some() {
            values.lag = known.measured_lag(context).lower_bound().and(values.lag);
        }
        Some(values)
    }

    /// The groups with this prefix, and their states.
    pub(crate) fn with_prefix<'a>(
        &'a self,
        start: &'a str,
    ) -> impl Iterator<Item = (&'a Arc<str>, GroupState)> {
        self.known
            .iter()
            .filter(move |(name, _)| name.starts_with(start))
            .map(|(name, known)| (name, known.state))
    }
}

impl ObservedGroup {
    fn new(snapshot: &GroupSnapshot, coordinator: BrokerId, at_ms: u64) -> ObservedGroup {
        ObservedGroup {
            snapshot: Arc::new(snapshot.clone()),
            coordinator,
            coordinator_before: None,
            is_unloaded: false,
            loaded_ms: 0,
            committed_ms: 0,
            reads_uncommitted: false,
            state: group_state(snapshot),
            since_ms: at_ms,
            stable_until_ms: None,
            lag: None,
            uncommitted_topics: BTreeSet::new(),
            unassigned: BTreeSet::new(),
            first_fetches: BTreeMap::new(),
            lag_history: TimeSeriesRing::new(SAMPLE_MS, SAMPLES),
            rebalances: Arc::default(),
            owners: Arc::new(partition_owners(snapshot)),
            histories: BTreeMap::new(),
            arrivals: BTreeMap::new(),
            share_starts: BTreeMap::new(),
            had_last_known_end: false,
            sampled_at_ms: 0,
            commits: BTreeMap::new(),
            commit_interval_ms: None,
            has_lag_risen: false,
            is_stuck: false,
            starts_over: false,
            is_lag_growing: false,
            behind_ms: None,
            deleted_unread: 0,
            ahead: None,
            active_ms: None,
            checked_at: 0,
            measured_ms: None,
        }
    }

    /// Whether a report brings nothing new, so that it can be skipped.
    fn is_unchanged(
        &self,
        snapshot: &GroupSnapshot,
        broker: BrokerId,
        at_ms: u64,
        context: &dyn ObservedGroupLookups,
    ) -> bool {
        if self.is_unloaded || self.coordinator != broker || *self.snapshot != *snapshot {
            return false;
        }

        // In an attached cluster, a verdict ends when the offsets behind it become too old.
        let verdict_can_expire = (self.is_stuck || self.starts_over || self.is_lag_growing)
            && context.offsets_reported_ms(&snapshot.group).is_some();
        // The wait of a member's records grows with time alone.
        let records_wait = || self.commits.values().any(|one| one.waiting_since_ms().is_some());
        let awaits_commit = self.is_stuck
            || self
                .owners
                .keys()
                .chain(self.commits.keys())
                .any(|key| !self.histories.contains_key(key))
            || (!snapshot.members.is_empty() && records_wait());
        let awaits_member = self.state == GroupState::Stable && !self.unassigned.is_empty();
        if verdict_can_expire || awaits_commit || awaits_member {
            return false;
        }

        let has_same_lag = |topic: &Arc<str>, number: i32, committed: i64| match (
            context.high_watermark(topic, number),
            self.histories.get(&(Arc::clone(topic), number)),
        ) {
            (Some(end), Some(history)) => {
                history.is_redundant_sample(at_ms, LagSample::new(committed, end))
            }
            (None, history) => history.is_none(),
            (Some(_), None) => false,
        };
        self.lag_history.is_redundant_sample(at_ms, self.lag.unwrap_or(0))
            && each_committed_offset(snapshot)
                .all(|(topic, number, committed)| has_same_lag(topic, number, committed))
            && self.deleted_unread == self.count_deleted_unread(context)
    }

    /// Its lag and its commit rate in each topic.
    fn pipeline_input(
        &self,
        now_ms: u64,
        context: &dyn ObservedGroupLookups,
    ) -> PipelineConsumerGroup {
        let high_watermark = |topic: &str, partition| context.high_watermark(topic, partition);
        let mut input = PipelineConsumerGroup::from_snapshot(&self.snapshot, high_watermark);
        input.mark_lower_bounds(&self.uncommitted_topics);
        if self.is_share_group() {
            let shares = context.share_partition_lags(&input.name);
            input.add_share_lags(shares.iter().map(|share| (&share.name.topic, share.lag)));
        }

        for (topic, waiting) in &mut input.waiting {
            let trends: Vec<PartitionLagTrend> = self.topic_lag_trends(topic).collect();
            if self.has_stale_offsets(now_ms) {
                // Against a newer high watermark, an old offset gives a lag that may be long gone.
                let last_lag = trends.iter().map(|trend| trend.lag).reduce(|sum, lag| sum + lag);
                waiting.records = self.as_old(last_lag, now_ms);
            } else {
                let per_minute = trends
                    .iter()
                    .map(|trend| trend.committed_per_min)
                    .reduce(|sum, rate| sum + rate);
                waiting.commits_per_s = match per_minute {
                    Some(records) if self.knows_commit_rate() => Some(Rate::mean(records, 60_000)),
                    _ => None,
                };
                waiting.behind_ms = self.oldest_measured_ms(&trends, now_ms);
                waiting.growth = if self.is_idle(now_ms) { None } else { growth_rates(&trends) };
                if waiting.growth.is_some() {
                    // The finding beside the bottleneck has the lag of the last sample too.
                    let sampled = trends.iter().map(|trend| trend.lag).sum();
                    waiting.records = waiting.records.map(|_| sampled);
                }
            }
        }
        input
    }

    /// Its approximate size in memory.
    fn memory_bytes(&self) -> usize {
        let entries = self.histories.len().next_multiple_of(MAP_NODE_ENTRIES)
            * size_of::<(TopicAndPartition, TimeSeriesRing<LagSample>)>();
        let histories =
            entries + self.histories.values().map(TimeSeriesRing::memory_bytes).sum::<usize>();
        let members = self.snapshot.members.len();
        let offsets = self.snapshot.offsets.values().map(BTreeMap::len).sum::<usize>();
        let rebalances = self.rebalances.capacity() * size_of::<GroupRebalance>();

        size_of::<ObservedGroup>()
            + histories
            + self.arrivals.values().map(arrivals::Arrivals::memory_bytes).sum::<usize>()
            + self.commits.len() * (ENTRY_BYTES + size_of::<verdict::CommitHistory>())
            + self.lag_history.memory_bytes()
            + members * MEMBER_BYTES
            + (offsets * 3 + self.unassigned.len() + self.first_fetches.len()) * ENTRY_BYTES
            + rebalances
    }

    /// Applies the report of the coordinator `broker`: records a move of the coordinator, the state
    /// and rebalances, and samples the lag. `previous_ms` is the time of the previous report.
    fn apply_snapshot(
        &mut self,
        snapshot: &GroupSnapshot,
        broker: BrokerId,
        previous_ms: u64,
        at_ms: u64,
        context: &dyn ObservedGroupLookups,
    ) {
        if std::mem::take(&mut self.is_unloaded) || self.coordinator != broker {
            self.loaded_ms = at_ms;
        }

        if self.coordinator != broker {
            let cause = format!("coordinator moved {} → {broker}", self.coordinator);
            self.coordinator_before = Some(std::mem::replace(&mut self.coordinator, broker));
            // No partition moves. It took as long as there was no coordinator, if that was
            // observed.
            let is_watched = context.offsets_reported_ms(&snapshot.group).is_none()
                || self.measured_ms.is_some_and(|ms| previous_ms <= ms + OFFSETS_STALE_MS);
            let took_ms = is_watched.then(|| at_ms.saturating_sub(previous_ms));
            let effect =
                Some(RebalanceOutcome { took_ms, moved: 0, members: snapshot.members.len() });
            self.record_rebalance(GroupRebalance { at_ms, generation: None, cause, effect });
        }

        let state = group_state(snapshot);
        if !each_committed_offset(&self.snapshot).eq(each_committed_offset(snapshot)) {
            self.committed_ms = at_ms;
        }
        // An attached cluster reports the offsets of a group later than its state.
        if state != self.state
            || (!self.snapshot.offsets.is_empty() && self.snapshot.offsets != snapshot.offsets)
        {
            self.active_ms = Some(at_ms);
        }
        if state != self.state {
            self.stable_until_ms = match (self.state, state) {
                (_, GroupState::Stable) => None,
                (GroupState::Stable, _) => Some(at_ms),
                _ => self.stable_until_ms,
            };
            self.state = state;
            self.since_ms = at_ms;
        }

        for rebalance in &snapshot.rebalances {
            let at_ms = rebalance.at.as_millis();
            let generation = Some(rebalance.generation);
            let cause = rebalance.cause.clone();
            self.record_rebalance(GroupRebalance { at_ms, generation, cause, effect: None });
        }
        if *self.snapshot != *snapshot {
            self.snapshot = Arc::new(snapshot.clone());
        }
        if matches!(state, GroupState::Stable | GroupState::Empty) {
            self.finish_rebalance(at_ms);
        }

        match context.offsets_reported_ms(&snapshot.group) {
            // Against a newer high watermark, an old committed offset would look like a lack of
            // progress.
            Some(reported_ms) if self.measured_ms == Some(reported_ms) && self.lag.is_some() => {
                if self.has_stale_offsets(at_ms) {
                    self.is_stuck = false;
                    self.starts_over = false;
                    self.is_lag_growing = false;
                }
            }
            reported_ms => {
                let before_ms = std::mem::replace(&mut self.measured_ms, reported_ms);
                if reported_ms
                    .zip(before_ms)
                    .is_some_and(|(now, before)| now > before + OFFSETS_STALE_MS)
                {
                    // Commits in between were not observed: that is no lack of progress.
                    self.histories.clear();
                    self.commits.clear();
                }
                self.sample_lag(at_ms, context);
            }
        }
    }

    /// The group is stable or empty: sets the effect of its last rebalance.
    fn finish_rebalance(&mut self, at_ms: u64) {
        let owners = partition_owners(&self.snapshot);
        let since_ms = self.since_ms;
        let members = self.snapshot.members.len();
        let moved =
            owners.iter().filter(|(name, owner)| self.owners.get(*name) != Some(*owner)).count();
        let left = self.owners.keys().filter(|name| !owners.contains_key(*name)).count();

        if self.rebalances.last().is_some_and(|last| last.effect.is_none())
            && let Some(last) = Arc::make_mut(&mut self.rebalances).last_mut()
        {
            let took_ms = Some(since_ms.saturating_sub(last.at_ms));
            last.effect = Some(RebalanceOutcome { took_ms, moved: moved + left, members });
        }

        if moved > 0 {
            self.commits.values_mut().for_each(|commits| commits.on_new_owners(at_ms));
        }
        if *self.owners != owners {
            self.owners = Arc::new(owners);
        }
    }

    fn record_rebalance(&mut self, rebalance: GroupRebalance) {
        let is_same = |known: &GroupRebalance| {
            (known.at_ms, known.generation, &known.cause)
                == (rebalance.at_ms, rebalance.generation, &rebalance.cause)
        };
        if !self.rebalances.iter().any(is_same) {
            let rebalances = Arc::make_mut(&mut self.rebalances);
            rebalances.push(rebalance);
            rebalances.sort_by_key(|rebalance| rebalance.at_ms);
            let beyond = rebalances.len().saturating_sub(REBALANCES_MAX);
            rebalances.drain(..beyond);
        }
    }

    fn current_state(&self, context: &dyn ObservedGroupLookups) -> GroupState {
        // A new coordinator refuses the group's requests until it has loaded it.
        let has_coordinator = !self.is_unloaded
            && context.is_coordinated_by(self.snapshot.partition, self.coordinator);
        if has_coordinator { self.state } else { GroupState::NoCoordinator }
    }

    fn row(&self, name: &Arc<str>, samples: usize, context: &dyn ObservedGroupLookups) -> GroupRow {
        let highest = |samples: &[u64]| samples.iter().copied().max().unwrap_or(0);
        let window_ms = SAMPLE_MS * SAMPLES as u64;
        GroupRow {
            name: Arc::clone(name),
            state: self.current_state(context),
            members: self.member_count(context),
            lag: self.measured_lag(context),
            is_stuck: self.is_stuck && self.current_state(context) != GroupState::NoCoordinator,
            lag_history: self.lag_history.downsample_latest(window_ms, samples.max(1), highest),
        }
    }

    /// The view of the group with its members, partitions and rebalances. The history of each
    /// partition's lag has up to `samples` values.
    fn detail(&self, samples: usize, context: &dyn ObservedGroupLookups) -> GroupDetail {
        let mut members: Vec<GroupMember> =
            self.snapshot.members.iter().map(to_group_member).collect();
        members.sort_by(|left, right| (&left.client, &left.id).cmp(&(&right.client, &right.id)));

        // Its partitions are those with a committed offset, those that a member has or will get,
        // and those with records that no member reads now.
        let committed = each_committed_offset(&self.snapshot)
            .map(|(topic, partition, _)| PartitionName { topic: Arc::clone(topic), partition });
        let read = members
            .iter()
            .flat_map(|member| member.owns.iter().chain(&member.pending_assignment).cloned());
        let stalled_ms =
            |key: &TopicAndPartition| if self.is_stuck { self.overdue_ms(key) } else { 0 };
        let stalled = self.commits.keys().filter(|key| stalled_ms(key) > 0);
        let unread = self.unassigned.iter().chain(stalled);
        let unread = unread.map(|(topic, number)| PartitionName::new(topic, *number));
        let names: BTreeSet<PartitionName> = committed.chain(read).chain(unread).collect();
        let partition = |name: PartitionName| {
            let committed = self.committed_offset(&name.topic, name.partition, context);
            let end = context.high_watermark(&name.topic, name.partition);
            let is_current = context.has_current_high_watermark(&name.topic, name.partition);
            let age_ms = match committed.zip(end) {
                Some((committed, end)) if committed < end || is_current => {
                    self.record_age(&name, committed, end, context.now_ms())
                }
                _ => None,
            };
            let key = (Arc::clone(&name.topic), name.partition);
            GroupPartitionView {
                owner: members.iter().position(|member| member.owns.contains(&name)),
                follower: None,
                age_ms: age_ms.unwrap_or_default(),
                stalled_ms: stalled_ms(&key),
                stuck_reason: self.stuck_reason(&key),
                lag_history: self.partition_lag_history(&name, samples),
                committed,
                end: match end {
                    Some(_) if context.awaits_high_watermark(&name.topic, name.partition) => {
                        Measured::Awaited
                    }
                    Some(end) if is_current => Measured::Current(end.unsigned_abs()),
                    Some(end) => Measured::AtLeast(end.unsigned_abs()),
                    None => Measured::Unknown,
                },
                name,
            }
        };

        // Kafka's eager assignors revoke all partitions first (KIP-429).
        let is_eager = self
            .snapshot
            .protocol
            .as_deref()
            .is_none_or(|protocol| !protocol.contains("cooperative"));
        GroupDetail {
            name: Arc::clone(&self.snapshot.group),
            state: self.current_state(context),
            since_ms: self.since_ms,
            stable_until_ms: self.stable_until_ms,
            state_ends_ms: self.snapshot.state_ends_at.map(Instant::as_millis),
            reads_during_rebalance: self.snapshot.consumer.is_some() || !is_eager,
            is_consumer_protocol: self.snapshot.consumer.is_some(),
            is_streams: self.snapshot.protocol_type.as_deref() == Some(STREAMS_GROUP_TYPE)
                && self.snapshot.consumer.is_some(),
            other_kind: self.snapshot.protocol_type.clone().filter(|kind| {
                NON_CONSUMER_GROUP_TYPES.contains(&&**kind) && self.snapshot.consumer.is_none()
            }),
            assignor: self.snapshot.protocol.clone(),
            generation: self.snapshot.generation,
            target_epoch: self.snapshot.consumer.as_ref().map(|consumer| consumer.target_epoch),
            coordinator: self.coordinator,
            coordinator_before: self.coordinator_before,
            partitions: names.into_iter().map(partition).collect(),
            members,
            rebalances: self.rebalances.iter().rev().cloned().collect(),
            // They come from the partitions' leaders.
            shared: Vec::new(),
        }
    }
}

/// The topic, the partition and the value of every committed offset.
fn each_committed_offset(snapshot: &GroupSnapshot) -> impl Iterator<Item = (&Arc<str>, i32, i64)> {
    snapshot.offsets.iter().flat_map(|(topic, partitions)| {
        partitions.iter().map(move |(number, committed)| (topic, *number, committed.offset))
    })
}

/// The member that reads each partition.
fn partition_owners(snapshot: &GroupSnapshot) -> BTreeMap<TopicAndPartition, Arc<str>> {
    let owned = snapshot
        .members
        .iter()
        .flat_map(|member| member.owns.iter().map(move |name| (name, &member.member)));
    owned
        .map(|((topic, number), member)| ((Arc::from(topic.as_str()), *number), Arc::clone(member)))
        .collect()
}

/// The view of a member as its coordinator knows it, without the metrics of its client.
fn to_group_member(snapshot: &GroupMemberSnapshot) -> GroupMember {
    let names = |partitions: &[(String, i32)]| -> Vec<PartitionName> {
        let mut names: Vec<_> =
            partitions.iter().map(|(topic, number)| PartitionName::new(topic, *number)).collect();
        names.sort();
        names
    };
    let owns = names(&snapshot.owns);
    let target =
        snapshot.progress.as_ref().map(|progress| names(&progress.target)).unwrap_or_default();

    GroupMember {
        id: Arc::clone(&snapshot.member),
        client: Arc::clone(&snapshot.client_id),
        instance: snapshot.instance.clone(),
        last_request_ms: snapshot
            .expires_at
            .map(|at| at.as_millis().saturating_sub(snapshot.session_timeout_ms)),
        session_timeout_ms: snapshot.session_timeout_ms,
        host: Arc::clone(&snapshot.host),
        subscribes: snapshot.subscribes.clone(),
        rebalance_timeout_ms: snapshot.rebalance_timeout_ms,
        epoch: snapshot.progress.as_ref().map(|progress| progress.epoch),
        revoking: snapshot
            .progress
            .as_ref()
            .map(|progress| names(&progress.pending_revocation))
            .unwrap_or_default(),
        pending_assignment: target.into_iter().filter(|name| !owns.contains(name)).collect(),
        owns,
        measured: ClientMetrics::default(),
        throttle_ms: 0,
        tasks: snapshot.tasks.clone(),
    }
}

#[cfg(test)]
mod tests;
