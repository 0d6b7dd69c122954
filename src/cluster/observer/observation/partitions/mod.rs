//! All partitions, with the totals and rankings of the console, updated with each change of a
//! partition.
//!
//! Invariants: totals, the brokers' shares and both rankings are exact: a partition remembers what
//! it has added, and subtracts it before it adds the new values. A change costs O(log n), and a
//! view costs its visible rows and a pass over the topics and the internal partitions. Only another
//! order or filter needs a pass over all partitions.
//!
//! Not here: events and their causes (`events`).

pub(super) mod commits;
pub(super) mod detail;
pub(super) mod detail_view;
pub(super) mod elections;
mod failover_counts;
pub(super) mod handovers;
mod lag_times;
mod min_isr;
pub(super) mod partition;
pub(super) mod ranked_set;
mod rates;
pub(super) mod refusals;
pub(super) mod replica;
mod topic_tree;
pub(super) mod topics;
pub(super) mod write_obstacle;

use super::coverage::Coverage;
use super::shared_map::CowMap;
use crate::observation::io_anomalies::BrokerIoAnomalyDetector;
use kafkarium_command::PartitionArg;
use kafkarium_engine::observe::ReplicaStateReport;
use kafkarium_protocol::ids::{BrokerId, PartitionId, TopicId};
use kafkarium_view::ledger::RecordsByPartition;
use kafkarium_view::{
    CollapsedPartitions, InternalTopicCounts, PartitionHealthCounts, PartitionName, PartitionRow,
    PartitionRowOrder, PartitionSeverity, PipelineTopic, Rate, UnhealthyPartition, ViewRequest,
    VisiblePartitionRows,
};
use partition::{LivenessByBroker, ObservedPartition, ObservedReplicaUpdate};
use ranked_set::RankedSet;
use rates::{LeaderOffsets, PartitionRateMeters, PartitionRates};
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use topic_tree::{TopicTree, TreeRow};
use topics::ObservedTopics;

/// How many partitions with a problem are searched for a symptom or a cause.
const SEARCHED_MAX: usize = 200;
/// The approximate size of a name in a sorted set.
const NAME_BYTES: usize = 48;

/// The order of the rows: by group, with internal topics last in each, then by the user's sort
/// order, then by name.
type PartitionRowKey = (u8, bool, Reverse<u64>, PartitionName);

/// The counts of one broker's partitions.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct BrokerPartitionCounts {
    pub(super) leaders: u32,
    pub(super) replicas: u32,
    /// Records a second that are written to the partitions it leads.
    pub(super) records_per_s: Rate,
    /// Replicas that are out of sync, and the sum of their lags.
    pub(super) lagging: u32,
    pub(super) lagging_records: u64,
}

/// The rows in the order and with the filter of the last request.
#[derive(Debug, Clone, Default)]
struct SortedPartitionRows {
    sort: PartitionRowOrder,
    filter: String,
    /// Internal topics whose partitions have a row each; `None`: all.
    opened: Option<BTreeSet<Arc<str>>>,
    /// The counts in the shared row of each of the others.
    folded: BTreeMap<Arc<str>, CollapsedPartitions>,
    rows: RankedSet<PartitionRowKey>,
    /// The topics of `rows`, if these are sorted by topic.
    tree: Option<TopicTree>,
    /// It comes from a file, which has no rows.
    is_unsorted: bool,
}

fn collapsed_severity(folded: CollapsedPartitions) -> PartitionSeverity {
    if folded.under_replicated > 0 {
        PartitionSeverity::MissingCopy
    } else {
        PartitionSeverity::Healthy
    }
}

/// The row that the partitions of a topic share.
fn collapsed_row(name: &PartitionName, folded: CollapsedPartitions) -> PartitionRow {
    PartitionRow {
        name: name.clone(),
        folded,
        summary: None,
        severity: collapsed_severity(folded),
        leader: None,
        leader_epoch: 0,
        leader_changed_ms: None,
        is_under_replicated: folded.under_replicated > 0,
        isr: Vec::new(),
        elr: Vec::new(),
        min_isr: 0,
        replicas: Vec::new(),
        log_start: 0,
        high_watermark: None,
        records_per_s: None,
        stalled_since_ms: None,
        reason: String::new(),
        refusal: None,
    }
}

impl SortedPartitionRows {
    fn new_unsorted() -> SortedPartitionRows {
        SortedPartitionRows { is_unsorted: true, ..SortedPartitionRows::default() }
    }

    fn is_built_for(&self, request: &ViewRequest) -> bool {
        !self.is_unsorted
            && (self.sort, &self.filter) == (request.sort, &request.filter)
            && (self.tree.is_some() || self.opened == request.opened)
    }

    /// Whether a partition shares the row of its topic. One that lets clients wait has its own.
    fn shares_topic_row(&self, partition: &ObservedPartition) -> bool {
        // A filter for a name shows every partition that matches.
        let is_sought = !self.filter.is_empty() && !self.filter.starts_with('!');
        let is_opened =
            self.opened.as_ref().is_none_or(|opened| opened.contains(&partition.name.topic));
        self.tree.is_none()
            && !is_sought
            && !is_opened
            && partition.name.is_internal()
            && partition.counted.severity >= PartitionSeverity::MissingCopy
    }

    /// Adds a partition to the list.
    fn add(&mut self, partition: &ObservedPartition) {
        self.tree.iter_mut().for_each(|tree| tree.add_or_remove(partition, true));
        if !self.shares_topic_row(partition) {
            self.rows.insert(self.sort_key(partition));
            return;
        }
        self.update_collapsed(partition, |count| *count += 1);
    }

    /// Removes a partition from the list, with the same values as when it was added.
    fn remove(&mut self, partition: &ObservedPartition) {
        self.tree.iter_mut().for_each(|tree| tree.add_or_remove(partition, false));
        if !self.shares_topic_row(partition) {
            self.rows.remove(&self.sort_key(partition));
            return;
        }
        self.update_collapsed(partition, |count| *count -= 1);
    }

    /// Adds a partition to the shared row of its topic, or removes it.
    fn update_collapsed(&mut self, partition: &ObservedPartition, step: impl Fn(&mut u32)) {
        let topic = &partition.name.topic;
        let before = self.folded.remove(topic);
        let mut folded = before.unwrap_or_default();
        step(&mut folded.partitions);
        if partition.counted.severity == PartitionSeverity::MissingCopy {
            step(&mut folded.under_replicated);
        }

        // The severity is part of the key, so the row moves when it changes.
        if let Some(before) =
            before.filter(|before| collapsed_severity(*before) != collapsed_severity(folded))
        {
            self.rows.remove(&self.collapsed_sort_key(topic, before));
        }
        let key = self.collapsed_sort_key(topic, folded);
        if folded.partitions == 0 {
            self.rows.remove(&key);
        } else {
            self.rows.insert(key);
            self.folded.insert(Arc::clone(topic), folded);
        }
    }

    fn sort_key(&self, partition: &ObservedPartition) -> PartitionRowKey {
        let counted = &partition.counted;
        let weight = match self.sort {
            PartitionRowOrder::Name | PartitionRowOrder::Topic => 0,
            // The lag of healthy replicas changes with every fetch.
            PartitionRowOrder::WorstFirst if counted.severity == PartitionSeverity::Healthy => 0,
            PartitionRowOrder::WorstFirst | PartitionRowOrder::RecordsBehind => counted.behind_max,
            PartitionRowOrder::Rate => counted.watermark_per_s.thousandths(),
        };
        (
            self.severity_rank(counted.severity),
            partition.name.is_internal(),
            Reverse(weight),
            partition.name.clone(),
        )
    }

    /// The sort key of the row that the partitions of a topic share.
    fn collapsed_sort_key(&self, topic: &Arc<str>, folded: CollapsedPartitions) -> PartitionRowKey {
        (
            self.severity_rank(collapsed_severity(folded)),
            true,
            Reverse(0),
            PartitionName::all_of_topic(topic),
        )
    }

    /// Sorted by severity, each is a group, and sorted by topic all are one. Otherwise there are
    /// two: partitions that need attention, and the others.
    fn severity_rank(&self, severity: PartitionSeverity) -> u8 {
        let is_one_of_two =
            self.sort != PartitionRowOrder::WorstFirst && severity != PartitionSeverity::Healthy;
        if is_one_of_two || self.tree.is_some() { 0 } else { severity as u8 }
    }

    fn matches_filter(&self, name: &PartitionName) -> bool {
        let (is_inverted, pattern) = match self.filter.strip_prefix('!') {
            Some(pattern) => (true, pattern),
            None => (false, self.filter.as_str()),
        };
        pattern.is_empty()
            || name.to_string().to_lowercase().contains(&pattern.to_lowercase()) != is_inverted
    }
}

fn severity_count(totals: &mut PartitionHealthCounts, severity: PartitionSeverity) -> &mut u32 {
    match severity {
        PartitionSeverity::NoLeader => &mut totals.no_leader,
        PartitionSeverity::Stalled => &mut totals.stalled,
        PartitionSeverity::MissingCopy => &mut totals.missing_copy,
        PartitionSeverity::Healthy => &mut totals.all_in_sync,
    }
}

fn add_or_remove_rate(total: &mut Rate, rate: Rate, add: bool) {
    *total = if add { *total + rate } else { *total - rate };
}

/// All counts and rankings.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
struct PartitionCountsAndRankings {
    shares: BTreeMap<BrokerId, BrokerPartitionCounts>,
    totals: PartitionHealthCounts,
    under_replicated: u32,
    #[serde(default)]
    below_min_isr: min_isr::BelowMinIsrCounts,
    /// All partitions that are not healthy, worst first.
    #[serde(with = "crate::once")]
    attention: Arc<BTreeSet<(PartitionSeverity, bool, PartitionName)>>,
    #[serde(skip, default = "SortedPartitionRows::new_unsorted")]
    listing: SortedPartitionRows,
    topics: ObservedTopics,
}

impl PartitionCountsAndRankings {
    /// Adds a partition to the counts and rankings, or removes it.
    fn add_or_remove(&mut self, partition: &ObservedPartition, add: bool) {
        let counted = &partition.counted;
        let step = |number: &mut u32| *number = if add { *number + 1 } else { *number - 1 };
        let sum =
            |number: &mut u64, by: u64| *number = if add { *number + by } else { *number - by };

        step(&mut self.totals.partitions);
        step(severity_count(&mut self.totals, counted.severity));
        if counted.is_under_replicated {
            step(&mut self.under_replicated);
        }
        if let Some((copied, total)) = counted.moving {
            step(&mut self.totals.moving);
            sum(&mut self.totals.moving_copied, copied);
            sum(&mut self.totals.moving_bytes, total);
        }
        add_or_remove_rate(&mut self.totals.records_in_per_s, counted.records_per_s, add);

        if let Some(leader) = counted.leader {
            let load = self.shares.entry(leader).or_default();
            step(&mut load.leaders);
            add_or_remove_rate(&mut load.records_per_s, counted.records_per_s, add);
        }
        for replica in &counted.replicas {
            let load = self.shares.entry(replica.broker).or_default();
            step(&mut load.replicas);
            if replica.is_out_of_sync {
                step(&mut load.lagging);
                sum(&mut load.lagging_records, replica.lag);
            }
        }

        if counted.severity != PartitionSeverity::Healthy {
            let key = (counted.severity, partition.name.is_internal(), partition.name.clone());
            let attention = Arc::make_mut(&mut self.attention);
            if add {
                attention.insert(key)
            } else {
                attention.remove(&key)
            };
        }

        self.below_min_isr.add_or_remove(partition, add);
        self.topics.add_or_remove_partition(&partition.name.topic, counted, add);
        if self.listing.matches_filter(&partition.name) {
            if add { self.listing.add(partition) } else { self.listing.remove(partition) }
        }
    }
}

/// All partitions of a cluster, with their totals and their order in the console.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct ObservedPartitions {
    map: CowMap<PartitionId, ObservedPartition>,
    /// Only changes with the topics, so copies share it.
    #[serde(with = "crate::once")]
    names: Arc<BTreeMap<PartitionName, PartitionId>>,
    tally: PartitionCountsAndRankings,
    /// The partitions whose last stable offset is below the high watermark.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    blocked: BTreeSet<PartitionId>,
    /// The end of the last time that was not observed, or that the cluster's clock has left out.
    #[serde(default)]
    pub(super) observed_since_ms: u64,
    /// The measurements behind the rates.
    #[serde(skip)]
    rates: PartitionRateMeters,
    /// How often an attached cluster is asked for offsets; 0 if every report has new ones.
    #[serde(default)]
    poll_period_ms: u64,
    /// Whether `min.insync.replicas` also counts where it exceeds the number of replicas.
    #[serde(skip)]
    pub(super) has_unlimited_min_isr: bool,
    /// How many rows were built or compared for views. A test compares it with the size of the
    /// window.
    #[serde(skip)]
    pub(super) rows_touched: usize,
}

/// How a partition's state changed in a refresh.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct PartitionSeverityChange {
    pub(super) from: PartitionSeverity,
    pub(super) to: PartitionSeverity,
}

impl ObservedPartitions {
    pub(super) fn get(&self, id: PartitionId) -> Option<&ObservedPartition> {
        self.map.get(&id)
    }

    pub(super) fn by_name(&self, topic: &str, partition: i32) -> Option<&ObservedPartition> {
        self.map.get(self.names.get(&PartitionName::new(topic, partition))?)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &ObservedPartition> {
        self.map.values()
    }

    pub(super) fn ids(&self) -> Vec<PartitionId> {
        self.map.iter().map(|(id, _)| *id).collect()
    }

    pub(super) fn len(&self) -> usize {
        self.map.len()
    }

    /// How often an attached cluster is asked for offsets, in milliseconds; 0 if every report has
    /// new ones.
    pub(super) fn poll_period_ms(&self) -> u64 {
        self.poll_period_ms
    }

    pub(super) fn health_counts(&self) -> PartitionHealthCounts {
        let totals = self.tally.totals;
        PartitionHealthCounts {
            under_replicated_and_worse: self.tally.under_replicated - totals.missing_copy,
            ..totals
        }
    }

    /// The share of internal topics in the counts.
    pub(super) fn internal_counts(&self) -> InternalTopicCounts {
        let mut counts = InternalTopicCounts::default();
        let names = self.names_with_prefix("__").filter(|name| name.is_internal());
        for ObservedPartition { counted, .. } in
            names.filter_map(|name| self.map.get(self.names.get(name)?))
        {
            counts.totals.partitions += 1;
            counts.totals.records_in_per_s += counted.records_per_s;
            *severity_count(&mut counts.totals, counted.severity) += 1;
            let is_worse = counted.severity < PartitionSeverity::MissingCopy;
            counts.totals.under_replicated_and_worse +=
                u32::from(counted.is_under_replicated && is_worse);

            for replica in &counted.replicas {
                let share = counts.brokers.entry(replica.broker).or_default();
                share.replicas += 1;
                share.leaders += u32::from(counted.leader == Some(replica.broker));
                share.out_of_sync += u32::from(replica.is_out_of_sync);
            }
        }
        counts
    }

    pub(super) fn topics_mut(&mut self) -> &mut ObservedTopics {
        &mut self.tally.topics
    }

    /// The rate of writes to a topic, and its state.
    pub(super) fn pipeline_topic(&self, name: &str, samples: usize) -> Option<PipelineTopic> {
        self.tally.topics.pipeline_topic(name, samples)
    }

    pub(super) fn under_replicated_count(&self) -> u32 {
        self.tally.under_replicated
    }

    pub(super) fn broker_partition_counts(&self, broker: BrokerId) -> BrokerPartitionCounts {
        self.tally.shares.get(&broker).copied().unwrap_or_default()
    }

    /// The partitions with this prefix, by name.
    pub(super) fn names_with_prefix(&self, start: &str) -> impl Iterator<Item = &PartitionName> {
        let topic = start.rsplit_once('-').map_or(start, |(topic, _)| topic).to_owned();
        let from = PartitionName::new(&topic, i32::MIN);
        self.names
            .range(from..)
            .map(|(name, _)| name)
            .take_while(move |name| name.topic.starts_with(topic.as_str()))
    }

    /// The partitions of a topic, by number.
    pub(super) fn names_in_topic(&self, topic: &str) -> impl Iterator<Item = &PartitionName> {
        let names = self.names.range(PartitionName::new(topic, i32::MIN)..).map(|(name, _)| name);
        names.take_while(move |name| *name.topic == *topic)
    }

    /// The partitions before and after one, by name.
    pub(super) fn neighbours(
        &self,
        name: &PartitionName,
    ) -> (Option<PartitionName>, Option<PartitionName>) {
        use std::ops::Bound::{Excluded, Unbounded};
        let before = self.names.range(..name.clone()).next_back();
        let after = self.names.range((Excluded(name.clone()), Unbounded)).next();
        (before.map(|(name, _)| name.clone()), after.map(|(name, _)| name.clone()))
    }

    /// Adds a new partition. The caller refreshes it.
    pub(super) fn add(&mut self, mut partition: ObservedPartition) {
        self.remove_partition(partition.id);
        Arc::make_mut(&mut self.names).insert(partition.name.clone(), partition.id);

        partition.counted.severity = PartitionSeverity::Healthy;
        self.tally.add_or_remove(&partition, true);
        self.map.insert(partition.id, partition);
    }

    /// Removes all partitions of a topic.
    pub(super) fn remove_topic(&mut self, topic: TopicId) {
        let first = PartitionId::new(topic, i32::MIN);
        let from = self.map.iter_from(&first).map(|(id, _)| *id);
        let removed: Vec<PartitionId> = from.take_while(|id| id.topic == topic).collect();
        removed.into_iter().for_each(|id| self.remove_partition(id));
    }

    pub(super) fn remove_partition(&mut self, id: PartitionId) {
        self.rates.remove(id);
        self.blocked.remove(&id);
        if let Some(partition) = self.map.remove(&id) {
            self.tally.add_or_remove(&partition, false);
            self.tally.topics.remove_if_empty(&partition.name.topic);
            if self.names.get(&partition.name) == Some(&id) {
                Arc::make_mut(&mut self.names).remove(&partition.name);
            }
        }
    }

    /// The changes that follow from the snapshot of a replica; `None`: there are none.
    pub(super) fn compute_replica_update(
        &self,
        at_ms: u64,
        broker: BrokerId,
        replica: &ReplicaStateReport,
    ) -> Option<ObservedReplicaUpdate> {
        let partition = self.map.get(&replica.partition)?;
        partition.compute_replica_update(self.poll_period_ms, at_ms, broker, replica)
    }

    /// Notes the high watermark of the leader of an epoch.
    pub(super) fn record_commit(&mut self, id: PartitionId, leader_epoch: i32, offset: i64) {
        if let Some(partition) = self.map.get_mut(&id) {
            partition.commits.record(leader_epoch, offset);
        }
    }

    /// Counts the new records in the report of a replica, if that is the leader.
    pub(super) fn count_records(
        &mut self,
        now_ms: u64,
        broker: BrokerId,
        replica: &ReplicaStateReport,
    ) {
        let ReplicaStateReport { partition, high_watermark, log_end, .. } = *replica;
        if self.get(partition).is_some_and(|known| known.is_leader_report(broker, replica)) {
            self.rates.add_report(now_ms, partition, LeaderOffsets { high_watermark, log_end });
        }
    }

    /// The rates that the counted records have changed.
    pub(super) fn measure_rates(&mut self, now_ms: u64) -> Vec<(PartitionId, PartitionRates)> {
        self.rates.measure(now_ms, self.poll_period_ms)
    }

    /// A copy without the measurements.
    pub(super) fn clone_for_recording(&self) -> ObservedPartitions {
        let map = self.map.clone();
        let names = Arc::clone(&self.names);
        let tally = self.tally.clone();
        ObservedPartitions {
            map,
            names,
            tally,
            blocked: self.blocked.clone(),
            observed_since_ms: self.observed_since_ms,
            poll_period_ms: self.poll_period_ms,
            ..ObservedPartitions::default()
        }
    }

    /// Changes a partition, and updates all counts and orders. `None`: there is no such partition,
    /// or nothing changes.
    pub(super) fn update<T>(
        &mut self,
        id: PartitionId,
        now_ms: u64,
        liveness: &LivenessByBroker,
        change: impl FnOnce(&mut ObservedPartition) -> Option<T>,
    ) -> Option<(T, PartitionSeverityChange)> {
        let partition = self.map.get_mut(&id)?;
        let result = change(partition)?;
        if partition.blocked_since_ms.is_some() {
            self.blocked.insert(id);
        } else {
            self.blocked.remove(&id);
        }

        let counted = partition.totals_contribution(liveness);
        let transition =
            PartitionSeverityChange { from: partition.counted.severity, to: counted.severity };
        if counted != partition.counted {
            self.tally.add_or_remove(partition, false);
            partition.counted = counted;
            self.tally.add_or_remove(partition, true);
        }

        // A stall has begun before it was long enough to count.
        if transition.from != transition.to {
            partition.severity_since_ms = match transition.to {
                PartitionSeverity::Stalled => partition.stalled_since_ms.unwrap_or(now_ms),
                _ => now_ms,
            };
        }
        Some((result, transition))
    }

    /// The requested window of rows.
    pub(super) fn rows(
        &mut self,
        request: &ViewRequest,
        liveness: &LivenessByBroker,
        coverage: &Coverage,
    ) -> VisiblePartitionRows {
        if !self.tally.listing.is_built_for(request) {
            self.rebuild_listing(request);
        }
        let rows = match &self.tally.listing.tree {
            Some(tree) => self.tree_rows(tree, request, liveness, coverage),
            None => self.flat_rows(request, liveness, coverage),
        };
        self.rows_touched += rows.rows.len();
        rows
    }

    fn tree_rows(
        &self,
        tree: &TopicTree,
        request: &ViewRequest,
        liveness: &LivenessByBroker,
        coverage: &Coverage,
    ) -> VisiblePartitionRows {
        let listing = &self.tally.listing;
        let selected = request.selected.as_ref().filter(|name| listing.matches_filter(name));
        let selected = selected.and_then(|name| self.map.get(self.names.get(name)?));
        let window = tree.window(
            request,
            selected.map(|partition| listing.rows.rank(&listing.sort_key(partition))),
        );

        let row = |row: &TreeRow| {
            let partition = self.listed_at(row.rank)?;
            Some(match row.topic {
                Some((sums, is_expanded)) => {
                    let row = sums.row(&partition.name.topic, is_expanded);
                    let rate = if coverage.lacks_topic_rates { None } else { row.records_per_s };
                    PartitionRow { records_per_s: rate, ..row }
                }
                None => partition.row(liveness, coverage),
            })
        };
        let rows = window.rows.iter().filter_map(row).collect();
        VisiblePartitionRows {
            total: window.total,
            first: request.first_row,
            rows,
            selected_index: window.selected_index,
            topics: self.tally.topics.partition_counts(),
        }
    }

    fn listed_at(&self, rank: usize) -> Option<&ObservedPartition> {
        let (.., name) = self.tally.listing.rows.iter_from_rank(rank).next()?;
        self.map.get(self.names.get(name)?)
    }

    /// The requested rows of the list of partitions, and the position of the selected one in the
    /// whole list.
    fn flat_rows(
        &self,
        request: &ViewRequest,
        liveness: &LivenessByBroker,
        coverage: &Coverage,
    ) -> VisiblePartitionRows {
        let listing = &self.tally.listing;
        let row = |(.., name): &PartitionRowKey| {
            if name.is_all_of_topic()
                && let Some(folded) = listing.folded.get(&name.topic)
            {
                return Some(collapsed_row(name, *folded));
            }
            let id = self.names.get(name)?;
            Some(self.map.get(id)?.row(liveness, coverage))
        };
        let rows: Vec<_> = listing
            .rows
            .iter_from_rank(request.first_row)
            .take(request.row_count)
            .filter_map(row)
            .collect();

        let selected = request.selected.as_ref().filter(|name| listing.matches_filter(name));
        let selected = selected.and_then(|name| {
            if name.is_all_of_topic() {
                return listing
                    .folded
                    .get(&name.topic)
                    .map(|folded| listing.collapsed_sort_key(&name.topic, *folded));
            }
            let partition = self.map.get(self.names.get(name)?)?;
            (!listing.shares_topic_row(partition)).then(|| listing.sort_key(partition))
        });

        VisiblePartitionRows {
            total: listing.rows.len(),
            first: request.first_row,
            selected_index: selected.map(|key| listing.rows.rank(&key)),
            topics: self.tally.topics.partition_counts(),
            rows,
        }
    }

    fn rebuild_listing(&mut self, request: &ViewRequest) {
        let mut listing = SortedPartitionRows {
            sort: request.sort,
            filter: request.filter.clone(),
            opened: request.opened.clone(),
            tree: (request.sort == PartitionRowOrder::Topic).then(TopicTree::default),
            ..SortedPartitionRows::default()
        };
        self.rows_touched += self.map.len();

        let passing = self.map.values().filter(|partition| listing.matches_filter(&partition.name));
        let (folded, shown): (Vec<&ObservedPartition>, Vec<&ObservedPartition>) =
            passing.partition(|one| listing.shares_topic_row(one));
        if let Some(tree) = &mut listing.tree {
            shown.iter().for_each(|partition| tree.add_or_remove(partition, true));
        }
        listing.rows = shown.into_iter().map(|partition| listing.sort_key(partition)).collect();
        folded.into_iter().for_each(|partition| listing.add(partition));
        self.tally.listing = listing;
    }

    /// Partitions without a leader that differ in their eligible replicas, then one that stalls and
    /// one that is under-replicated.
    pub(super) fn worst_per_severity(
        &self,
        liveness: &LivenessByBroker,
    ) -> Vec<UnhealthyPartition> {
        /// How many partitions without a leader are compared, of users' topics and of internal
        /// ones, and how many are returned.
        const COMPARED_MAX: usize = 50;
        const LEADERLESS_MAX: usize = 8;

        let first = |severity: PartitionSeverity, is_internal: bool, count: usize| {
            let from = (severity, is_internal, PartitionName::new("", i32::MIN));
            self.tally
                .attention
                .range(from..)
                .take_while(move |(found, ..)| *found == severity)
                .take(count)
        };
        let describe = |(severity, _, name): &(PartitionSeverity, bool, PartitionName)| {
            let partition = self.map.get(self.names.get(name)?)?;
            Some(UnhealthyPartition {
                name: name.clone(),
                severity: *severity,
                since_ms: partition.severity_since_ms,
                waits_for: partition.blocking_broker(*severity, liveness),
                candidates: partition.leader_candidates(),
            })
        };

        // Partitions that wait for the same brokers are one problem.
        let mut seen = BTreeSet::new();
        let leaderless = [false, true]
            .into_iter()
            .flat_map(|is_internal| first(PartitionSeverity::NoLeader, is_internal, COMPARED_MAX));
        let distinct = leaderless
            .filter_map(describe)
            .filter(|one| seen.insert((one.name.is_internal(), one.candidates.eligible.clone())));

        // A partition below `min.insync.replicas` has findings of its own.
        let waits_for_isr = |(.., name): &&(PartitionSeverity, bool, PartitionName)| {
            self.by_name(&name.topic, name.partition)
                .is_some_and(|one| one.counted.below_min_isr.is_none())
        };
        let stalled = first(PartitionSeverity::Stalled, false, SEARCHED_MAX).find(waits_for_isr);
        let others = stalled.into_iter().chain(first(PartitionSeverity::MissingCopy, false, 1));
        distinct.take(LEADERLESS_MAX).chain(others.filter_map(describe)).collect()
    }

    /// Partitions that are not healthy, worst first.
    pub(super) fn unhealthy(&self) -> impl Iterator<Item = PartitionId> {
        self.tally.attention.iter().filter_map(|(.., name)| self.names.get(name).copied())
    }

    /// The partitions in which a transaction holds readers back, as their leaders report now. Each
    /// has the time for which its last stable offset has not moved, in milliseconds.
    pub(super) fn blocked_by_transactions(
        &self,
        now_ms: u64,
    ) -> impl Iterator<Item = (&ObservedPartition, u64)> {
        self.blocked.iter().filter_map(move |id| {
            let partition = self.get(*id).filter(|one| one.has_current_high_watermark())?;
            Some((partition, now_ms.saturating_sub(partition.blocked_since_ms?)))
        })
    }

    /// The partitions in the window of the last request.
    pub(super) fn ids_in_window(&self, request: &ViewRequest) -> impl Iterator<Item = PartitionId> {
        let listing = &self.tally.listing;
        let ranks: Vec<usize> = match &listing.tree {
            Some(tree) => tree
                .window(request, None)
                .rows
                .iter()
                .filter(|row| row.topic.is_none())
                .map(|row| row.rank)
                .collect(),
            None => (request.first_row..listing.rows.len()).take(request.row_count).collect(),
        };
        ranks.into_iter().filter_map(|rank| Some(self.listed_at(rank)?.id))
    }

    /// Their size in memory, without the data that they share with others.
    pub(super) fn unshared_bytes(&self, other: &ObservedPartitions) -> usize {
        let own = self.map.unshared_bytes(&other.map, ObservedPartition::memory_bytes);
        let names = if Arc::ptr_eq(&self.names, &other.names) {
            0
        } else {
            self.names.len() * 2 * NAME_BYTES
        };

        let tally = &self.tally;
        let theirs = &other.tally;
        let is_shared = Arc::ptr_eq(&tally.attention, &theirs.attention);
        let attention = if is_shared { 0 } else { tally.attention.len() * NAME_BYTES };

        let no_tree = TopicTree::default();
        let [tree, their_tree] =
            [tally, theirs].map(|tally| tally.listing.tree.as_ref().unwrap_or(&no_tree));
        let listed = tally.listing.rows.unshared_bytes(&theirs.listing.rows)
            + tree.unshared_bytes(their_tree);
        own + names
            + attention
            + listed
            + self.blocked.len() * NAME_BYTES
            + tally.shares.len() * 64
            + tally.topics.unshared_bytes(&theirs.topics)
    }

    /// The partition that the argument of a command names.
    pub(super) fn find(&self, partition: &PartitionArg) -> Option<&ObservedPartition> {
        self.by_name(&partition.topic, partition.partition)
    }

    pub(super) fn set_poll_period_ms(&mut self, period_ms: u64) {
        self.poll_period_ms = period_ms;
    }

    /// At most [`SEARCHED_MAX`] partitions that are not healthy, worst first.
    pub(super) fn worst_first(&self) -> impl Iterator<Item = &ObservedPartition> {
        self.unhealthy().take(SEARCHED_MAX).filter_map(|id| self.get(id))
    }

    /// A partition in which a broker is out of sync, and reaches a leader to fetch from.
    pub(super) fn find_to_catch_up(
        &self,
        broker: BrokerId,
        io: &BrokerIoAnomalyDetector,
        is_attached: bool,
    ) -> Option<&ObservedPartition> {
        self.worst_first().find(|partition| {
            let state = &partition.state;
            let is_out_of_sync = state.replicas.contains(&broker) && !state.isr.contains(&broker);
            if !is_out_of_sync {
                return false;
            }
            let Some(leader) = partition.counted.leader else { return false };

            // A leader may not have learned of its election yet. An attached cluster does not
            // report roles.
            (is_attached || partition.has_taken_over(leader)) && !io.is_link_silent(leader, broker)
        })
    }

    /// Whether a broker has lately fetched records for a replica that is out of sync.
    pub(super) fn is_fetching_out_of_sync(&self, broker: BrokerId) -> bool {
        self.worst_first().any(|partition| partition.is_catching_up(broker))
    }

    /// The sum of these records over the partitions without a leader.
    pub(super) fn count_unavailable(&self, records: &RecordsByPartition) -> u64 {
        if self.health_counts().no_leader == 0 {
            return 0;
        }
        let leaderless = records.iter().filter(|(name, _)| {
            self.by_name(&name.topic, name.partition)
                .is_some_and(|known| known.counted.leader.is_none())
        });
        leaderless.map(|(_, count)| count).sum()
    }

    /// Whether the log of one of these partitions no longer starts at offset 0.
    pub(super) fn has_deleted_records(&self, records: &RecordsByPartition) -> bool {
        let mut known = records.keys().filter_map(|name| self.by_name(&name.topic, name.partition));
        known.any(ObservedPartition::has_deleted_records)
    }
}
