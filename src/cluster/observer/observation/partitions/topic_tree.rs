//! The rows of partitions grouped under their topics, with the sums for the row of each topic.
//!
//! Invariants: the sums are updated with each change of a partition. A view costs a pass over the
//! topics, never over partitions.

use super::super::shared_map::CowMap;
use super::partition::{CountedReplica, ObservedPartition};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{
    BrokerReplicaCounts, CollapsedPartitions, InSyncCount, LastCaughtUp, PartitionName,
    PartitionRow, PartitionSeverity, Rate, TopicRowSummary, ViewRequest, WriteRefusal, is_internal,
    topics_to_expand,
};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The approximate size of the sums of a topic.
const SUMS_BYTES: usize = 1_024;

/// What has a row above its partitions.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum TopicKey {
    User(Arc<str>),
    Internal,
}

impl TopicKey {
    fn of(name: &PartitionName) -> TopicKey {
        if name.is_internal() {
            TopicKey::Internal
        } else {
            TopicKey::User(Arc::clone(&name.topic))
        }
    }
}

/// What a partition lacks. A greater value is worse.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
struct MissingReplicas {
    /// Those outside the ISR, and those whose broker is down.
    not_running_in_sync: usize,
    out_of_sync: usize,
    replicas: usize,
}

/// The sums over a topic's partitions. A maximum needs the count of each value, because partitions
/// are removed too.
#[derive(Debug, Clone, Default)]
pub(super) struct TopicSums {
    partitions: CollapsedPartitions,
    records_per_s: Rate,
    severities: BTreeMap<PartitionSeverity, u32>,
    replication: BTreeMap<MissingReplicas, u32>,
    brokers: BTreeMap<BrokerId, BrokerReplicaCounts>,
    lags: BTreeMap<(BrokerId, u64), u32>,
    lag_times: BTreeMap<(BrokerId, LastCaughtUp), u32>,
    /// The leaders of the partitions below `min.insync.replicas`.
    refusing_leaders: BTreeMap<BrokerId, u32>,
}

fn count_value<K: Ord + Copy>(counts: &mut BTreeMap<K, u32>, value: K, add: bool) {
    let count = counts.entry(value).or_default();
    *count = if add { *count + 1 } else { *count - 1 };
    if *count == 0 {
        counts.remove(&value);
    }
}

impl TopicSums {
    fn add_or_remove(&mut self, partition: &ObservedPartition, add: bool) {
        let counted = &partition.counted;
        let step = |count: &mut u32, by: bool| {
            *count = if add { *count + u32::from(by) } else { *count - u32::from(by) }
        };

        step(&mut self.partitions.partitions, true);
        step(&mut self.partitions.under_replicated, counted.is_under_replicated);
        super::add_or_remove_rate(&mut self.records_per_s, counted.watermark_per_s, add);
        count_value(&mut self.severities, counted.severity, add);
        for time in &counted.lag_times {
            count_value(&mut self.lag_times, *time, add);
        }
        if let (Some(leader), Some(_)) = (counted.leader, counted.below_min_isr) {
            count_value(&mut self.refusing_leaders, leader, add);
        }

        let out_of_sync = counted.replicas.iter().filter(|replica| replica.is_out_of_sync).count();
        let not_running_in_sync = out_of_sync + counted.down_in_isr;
        count_value(
            &mut self.replication,
            MissingReplicas { not_running_in_sync, out_of_sync, replicas: counted.replicas.len() },
            add,
        );

        for CountedReplica { broker, is_out_of_sync, lag } in counted.replicas.iter().copied() {
            let counts = self.brokers.entry(broker).or_default();
            step(&mut counts.replicas, true);
            step(&mut counts.leaders, counted.leader == Some(broker));
            step(&mut counts.out_of_sync, is_out_of_sync);
            if is_out_of_sync || counted.severity == PartitionSeverity::Stalled {
                count_value(&mut self.lags, (broker, lag), add);
            }
        }
    }

    fn len(&self) -> usize {
        self.partitions.partitions as usize
    }

    fn severity(&self) -> PartitionSeverity {
        self.severities.keys().next().copied().unwrap_or_default()
    }

    /// Its claim to rows. Refused writes count like writes that wait.
    fn urgency(&self) -> PartitionSeverity {
        if self.refusing_leaders.is_empty() {
            self.severity()
        } else {
            self.severity().min(PartitionSeverity::Stalled)
        }
    }

    pub(super) fn row(&self, topic: &Arc<str>, is_expanded: bool) -> PartitionRow {
        // The row shows the partition with the most replicas out of sync, and the largest lag of
        // each broker.
        let MissingReplicas { not_running_in_sync, out_of_sync, replicas } =
            self.replication.keys().next_back().copied().unwrap_or_default();
        let brokers = self.brokers.iter().filter(|(_, counts)| counts.replicas > 0).map(
            |(broker, counts)| {
                let largest = self.lags.range((*broker, 0)..=(*broker, u64::MAX)).next_back();
                let earliest = LastCaughtUp { at_ms: 0, is_exact: false };
                let oldest = self.lag_times.range((*broker, earliest)..).next().map(|(key, _)| key);
                let refuses = self.refusing_leaders.contains_key(broker);
                (
                    *broker,
                    BrokerReplicaCounts {
                        lag_max: largest.map_or(0, |((_, lag), _)| *lag),
                        last_caught_up: oldest.filter(|(id, _)| id == broker).map(|(_, at)| *at),
                        refusal: refuses.then_some(WriteRefusal::NotEnoughReplicas),
                        ..*counts
                    },
                )
            },
        );

        let in_sync = InSyncCount {
            running: replicas.saturating_sub(not_running_in_sync),
            listed: replicas - out_of_sync,
            replicas,
        };
        PartitionRow {
            summary: Some(TopicRowSummary { is_expanded, in_sync, brokers: brokers.collect() }),
            severity: self.severity(),
            records_per_s: Some(self.records_per_s),
            refusal: (!self.refusing_leaders.is_empty()).then_some(WriteRefusal::NotEnoughReplicas),
            ..super::collapsed_row(&PartitionName::all_of_topic(topic), self.partitions)
        }
    }
}

/// A visible row.
pub(super) struct TreeRow<'a> {
    /// The rank of its partition among all listed ones, or that of its topic's first partition.
    pub(super) rank: usize,
    /// For the row of a topic: its sums, and whether it is expanded.
    pub(super) topic: Option<(&'a TopicSums, bool)>,
}

/// The requested window of rows.
#[derive(Default)]
pub(super) struct TreeWindow<'a> {
    pub(super) rows: Vec<TreeRow<'a>>,
    pub(super) total: usize,
    pub(super) selected_index: Option<usize>,
}

/// The topics of the listed partitions, in the order of these.
#[derive(Debug, Clone, Default)]
pub(super) struct TopicTree {
    topics: CowMap<TopicKey, TopicSums>,
}

impl TopicTree {
    pub(super) fn add_or_remove(&mut self, partition: &ObservedPartition, add: bool) {
        let key = TopicKey::of(&partition.name);
        if self.topics.get(&key).is_none() {
            self.topics.insert(key.clone(), TopicSums::default());
        }
        let sums = self.topics.get_mut(&key).expect("it was inserted");
        sums.add_or_remove(partition, add);
        if sums.len() == 0 {
            self.topics.remove(&key);
        }
    }

    /// The rows of a request. `selected_rank` is the rank of the selected partition, if it is
    /// listed. In a collapsed topic its index is that of the topic's row.
    pub(super) fn window(
        &self,
        request: &ViewRequest,
        selected_rank: Option<usize>,
    ) -> TreeWindow<'_> {
        let is_opened = |key: &TopicKey| {
            request.opened.as_ref().is_none_or(|opened| match key {
                TopicKey::User(topic) => opened.contains(topic),
                TopicKey::Internal => opened.iter().any(|topic| is_internal(topic)),
            })
        };

        let is_search = !request.filter.is_empty() && !request.filter.starts_with('!');
        let selected = request
            .selected
            .as_ref()
            .filter(|name| name.is_all_of_topic() || selected_rank.is_some());
        let selected = selected.map(TopicKey::of);

        let is_wanted =
            is_search || is_opened(&TopicKey::Internal) || selected == Some(TopicKey::Internal);
        let has_optional_row =
            request.hides_internal && !is_wanted && self.topics.get(&TopicKey::Internal).is_some();
        let topic_rows =
            self.topics.len() - usize::from(has_optional_row && self.can_hide_internal());

        // The opened topics get their rows first. Other topics of users expand by themselves as far
        // as the table has space. The row of the internal topics appears for moments during a
        // repair, which must collapse none of them.
        let opened_rows: usize =
            self.topics.iter().filter(|(key, _)| is_opened(key)).map(|(_, sums)| sums.len()).sum();
        let lasting_rows = self.topics.len() - usize::from(has_optional_row) + opened_rows;
        let spare_rows = request.table_rows.saturating_sub(lasting_rows);
        let candidates =
            self.topics.iter().take_while(|(key, _)| spare_rows > 0 && **key != TopicKey::Internal);
        let candidates: Vec<_> = candidates
            .map(|(key, sums)| (sums.urgency(), if is_opened(key) { 0 } else { sums.len() }))
            .collect();
        let fitting = topics_to_expand(&candidates, spare_rows);

        let mut window = TreeWindow::default();
        let mut rank = 0;
        for (position, (key, sums)) in self.topics.iter().enumerate().take(topic_rows) {
            let is_expanded = is_search || is_opened(key) || fitting.contains(&position);

            let start = window.total;
            window.total += 1 + if is_expanded { sums.len() } else { 0 };
            if window.selected_index.is_none() && selected.as_ref() == Some(key) {
                let offset = match selected_rank {
                    Some(selected) if is_expanded => selected - rank + 1,
                    _ => 0,
                };
                window.selected_index = Some(start + offset);
            }

            // Of the topic's row and those of its partitions, only the requested ones are added.
            let end = request.first_row.saturating_add(request.row_count).min(window.total);
            window.rows.extend((start.max(request.first_row)..end).map(|index| {
                match index - start {
                    0 => TreeRow { rank, topic: Some((sums, is_expanded)) },
                    offset => TreeRow { rank: rank + offset - 1, topic: None },
                }
            }));
            rank += sums.len();
        }
        window
    }

    /// Whether there are internal topics, which come last, and a user's topic is in a state that is
    /// at least as bad.
    fn can_hide_internal(&self) -> bool {
        let Some(internal) = self.topics.get(&TopicKey::Internal) else { return false };
        self.topics
            .iter()
            .any(|(key, sums)| *key != TopicKey::Internal && sums.severity() <= internal.severity())
    }

    /// Its approximate size in memory, without what it shares with another.
    pub(super) fn unshared_bytes(&self, other: &TopicTree) -> usize {
        self.topics.unshared_bytes(&other.topics, |_| SUMS_BYTES)
    }
}
