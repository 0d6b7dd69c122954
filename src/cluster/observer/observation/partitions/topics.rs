//! Topics with the sums of their partitions, updated with each change of a partition.
//!
//! Invariants: the counts of a topic are exact. A change costs O(log n), and a view costs its
//! visible rows; only a new filter needs a pass over all topics, and once a second an order by a
//! value that is no such sum. Rates are sampled once a second, for topics that are or were written
//! to.
//!
//! Not here: single partitions (`partitions`) and settings (`engine::controller`).

use super::super::coverage::Coverage;
use super::super::shared_map::CowMap;
use super::partition::PartitionTotalsContribution;
use super::ranked_set::RankedSet;
use crate::meter::TimeSeriesRing;
use kafkarium_base::config::ClusterConfig;
use kafkarium_base::prng::Prng;
use kafkarium_engine::controller::config_entries;
use kafkarium_engine::controller::configs::{self, ConfigSource};
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::controller::placement::ReplicaPlacer;
use kafkarium_engine::controller::record::ConfigResource;
use kafkarium_view::is_internal;
use kafkarium_view::{
    AllTopicsTotals, LISTED_TOPICS_MAX, PartitionSeverity, PipelineTopic, PlacementPreview,
    PlacementPreviewRequest, Rate, TopicConfigRow, TopicConfigSourceView, TopicDetail,
    TopicListView, TopicRow, TopicSort, TopicsViewRequest,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The interval between samples of a rate, in milliseconds.
const RATE_EVERY_MS: u64 = 1_000;
/// How many samples are kept of each topic.
const RATE_SAMPLES: usize = 60;

/// Sums over the partitions of a topic.
#[derive(Debug, Clone, Serialize, Deserialize)]
struct TopicPartitionTotals {
    partitions: u32,
    no_leader: u32,
    stalled: u32,
    missing_copy: u32,
    under_replicated: u32,
    moving: u32,
    records_per_s: Rate,
    bytes: u64,
    rates: TimeSeriesRing<u64>,
    /// It was written to since it became known.
    is_sampled: bool,
}

impl Default for TopicPartitionTotals {
    fn default() -> TopicPartitionTotals {
        TopicPartitionTotals {
            partitions: 0,
            no_leader: 0,
            stalled: 0,
            missing_copy: 0,
            under_replicated: 0,
            moving: 0,
            records_per_s: Rate::ZERO,
            bytes: 0,
            rates: TimeSeriesRing::new(RATE_EVERY_MS, RATE_SAMPLES),
            is_sampled: false,
        }
    }
}

impl TopicPartitionTotals {
    fn severity(&self) -> PartitionSeverity {
        if self.no_leader > 0 {
            PartitionSeverity::NoLeader
        } else if self.stalled > 0 {
            PartitionSeverity::Stalled
        } else if self.missing_copy > 0 {
            PartitionSeverity::MissingCopy
        } else {
            PartitionSeverity::Healthy
        }
    }
}

/// The order of the rows: by a number if requested, then the worst first, internal topics last,
/// then by name.
type TopicRowKey = (u64, PartitionSeverity, bool, Arc<str>);

/// The rows that match a filter, in order.
#[derive(Debug, Clone, Default)]
struct SortedTopicRows {
    internal: bool,
    filter: String,
    sort: TopicSort,
    /// The value of each topic, if the order is by one that the sums do not have.
    values: Arc<BTreeMap<Arc<str>, u64>>,
    /// The order of these values, and the interval of [`RATE_EVERY_MS`] in which they were taken.
    values_taken: Option<(TopicSort, u64)>,
    rows: RankedSet<TopicRowKey>,
    /// It comes from a file, which has no rows, or `values` has changed.
    is_unsorted: bool,
}

impl SortedTopicRows {
    fn new_unsorted() -> SortedTopicRows {
        SortedTopicRows { is_unsorted: true, ..SortedTopicRows::default() }
    }

    fn sort_key(&self, name: &Arc<str>, topic: &TopicPartitionTotals) -> TopicRowKey {
        let name = Arc::clone(name);
        let descending = |value: u64| u64::MAX - value;
        let number = match self.sort {
            TopicSort::WorstFirst => return (0, topic.severity(), is_internal(&name), name),
            TopicSort::Name => 0,
            TopicSort::Size => descending(topic.bytes),
            TopicSort::Partitions => descending(u64::from(topic.partitions)),
            TopicSort::Records | TopicSort::Lag | TopicSort::Replicas | TopicSort::MinIsr => {
                // An unknown value comes after 0.
                descending(self.values.get(&name).map_or(0, |value| value.saturating_add(1)))
            }
            TopicSort::Rate => descending(topic.records_per_s.thousandths()),
        };

        // Only the name decides between equal numbers.
        (number, PartitionSeverity::Healthy, false, name)
    }

    fn matches_filter(&self, name: &str) -> bool {
        if is_internal(name) && !self.internal {
            return false;
        }
        let (is_inverted, pattern) = match self.filter.strip_prefix('!') {
            Some(pattern) => (true, pattern),
            None => (false, self.filter.as_str()),
        };
        pattern.is_empty() || name.to_lowercase().contains(&pattern.to_lowercase()) != is_inverted
    }
}

/// All topics of a cluster, with the sums of their partitions and their order in the console.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct ObservedTopics {
    known: CowMap<Arc<str>, TopicPartitionTotals>,
    own: AllTopicsTotals,
    internal: AllTopicsTotals,
    #[serde(skip, default = "SortedTopicRows::new_unsorted")]
    listing: SortedTopicRows,
    sampled_at: Option<u64>,
    /// How many rows were built or compared for views. A test compares it with the size of the
    /// window.
    #[serde(skip)]
    pub(crate) rows_touched: usize,
}

impl ObservedTopics {
    /// The topics of users with their numbers of partitions, or [`LISTED_TOPICS_MAX`] of them at
    /// even distances. It costs a pass over the topics.
    pub(super) fn partition_counts(&self) -> Vec<(Arc<str>, u32)> {
        let count = self.own.topics as usize;
        let of_users = self.known.iter().filter(|(name, _)| !is_internal(name));
        let listed = of_users
            .enumerate()
            .filter(|(index, _)| index * LISTED_TOPICS_MAX % count.max(1) < LISTED_TOPICS_MAX);
        listed.map(|(_, (name, topic))| (Arc::clone(name), topic.partitions)).collect()
    }

    /// Adds a partition to the sums of its topic, or removes it.
    pub(crate) fn add_or_remove_partition(
        &mut self,
        name: &Arc<str>,
        counted: &PartitionTotalsContribution,
        add: bool,
    ) {
        let is_new = self.known.get(name).is_none();
        if is_new {
            self.known.insert(Arc::clone(name), TopicPartitionTotals::default());
        }
        let topic = self.known.get_mut(name).expect("it was put in");
        let before = self.listing.sort_key(name, topic);

        let sums = if is_internal(name) { &mut self.internal } else { &mut self.own };
        let step = |number: &mut u32| *number = if add { *number + 1 } else { *number - 1 };
        let sum =
            |number: &mut u64, by: u64| *number = if add { *number + by } else { *number - by };
        step(&mut topic.partitions);
        step(&mut sums.partitions);
        match counted.severity {
            PartitionSeverity::NoLeader => step(&mut topic.no_leader),
            PartitionSeverity::Stalled => step(&mut topic.stalled),
            PartitionSeverity::MissingCopy => step(&mut topic.missing_copy),
            PartitionSeverity::Healthy => {}
        }
        if counted.is_under_replicated {
            step(&mut topic.under_replicated);
        }
        if counted.moving.is_some() {
            step(&mut topic.moving);
        }

        super::add_or_remove_rate(&mut topic.records_per_s, counted.records_per_s, add);
        sum(&mut topic.bytes, counted.bytes);
        sum(sums.bytes.get_or_insert(0), counted.bytes);
        topic.is_sampled |= !topic.records_per_s.is_zero();
        sums.topics += u32::from(is_new);

        // The row moves if its key has changed.
        let after = self.listing.sort_key(name, topic);
        if (is_new || before != after) && self.listing.matches_filter(name) {
            self.listing.rows.remove(&before);
            self.listing.rows.insert(after);
        }
    }

    /// The rate of writes to a topic, and its state.
    pub(crate) fn pipeline_topic(&self, name: &str, samples: usize) -> Option<PipelineTopic> {
        let topic = self.known.get(name)?;
        Some(PipelineTopic {
            records_per_s: topic.records_per_s,
            severity: topic.severity(),
            history: topic.rates.newest_samples(samples.clamp(1, RATE_SAMPLES)),
            ..PipelineTopic::default()
        })
    }

    /// Removes a topic that has no partition any more.
    pub(crate) fn remove_if_empty(&mut self, name: &Arc<str>) {
        if self.known.get(name).is_some_and(|topic| topic.partitions == 0)
            && let Some(topic) = self.known.remove(name)
        {
            self.listing.rows.remove(&self.listing.sort_key(name, &topic));
            let sums = if is_internal(name) { &mut self.internal } else { &mut self.own };
            sums.topics -= 1;
        }
    }

    /// Samples the rates, at most once per interval.
    pub(crate) fn sample_rates(&mut self, at_ms: u64) {
        let slot = at_ms / RATE_EVERY_MS;
        if self.sampled_at == Some(slot) {
            return;
        }
        self.sampled_at = Some(slot);

        let sampled = self.known.iter().filter(|(_, topic)| topic.is_sampled);
        let names: Vec<Arc<str>> = sampled.map(|(name, _)| Arc::clone(name)).collect();
        for name in &names {
            let topic = self.known.get_mut(name).expect("it is known");
            topic.rates.push(at_ms, topic.records_per_s.to_sample());
        }
    }

    /// Their size in memory, without the data that they share with others.
    pub(crate) fn unshared_bytes(&self, other: &ObservedTopics) -> usize {
        let known = self.known.unshared_bytes(&other.known, |topic| {
            size_of::<TopicPartitionTotals>() + topic.rates.memory_bytes()
        });
        let is_shared = Arc::ptr_eq(&self.listing.values, &other.listing.values);
        let values = if is_shared { 0 } else { self.listing.values.len() * super::NAME_BYTES };
        known + values + self.listing.rows.unshared_bytes(&other.listing.rows)
    }

    /// Whether an order needs new values from [`ObservedTopics::set_sort_values`].
    pub(crate) fn needs_sort_values(&self, sort: TopicSort, at_ms: u64) -> bool {
        self.listing.values_taken != Some((sort, at_ms / RATE_EVERY_MS))
    }

    /// Takes the values by which the next view sorts the topics.
    pub(crate) fn set_sort_values(
        &mut self,
        sort: TopicSort,
        at_ms: u64,
        values: BTreeMap<Arc<str>, u64>,
    ) {
        self.listing.values_taken = Some((sort, at_ms / RATE_EVERY_MS));
        if *self.listing.values != values {
            self.listing.values = Arc::new(values);
            self.listing.is_unsorted = true;
        }
    }

    /// The requested topics.
    pub(crate) fn view(
        &mut self,
        request: &TopicsViewRequest,
        image: &MetadataImage,
        cluster: &ClusterConfig,
        coverage: &Coverage,
    ) -> TopicListView {
        let SortedTopicRows { internal, filter, sort, is_unsorted, .. } = &self.listing;
        if *is_unsorted
            || (request.internal, &request.filter, request.sort) != (*internal, filter, *sort)
        {
            self.rebuild_listing(request);
        }

        let rows = &self.listing.rows;
        let selected = request.selected.as_ref().filter(|name| self.listing.matches_filter(name));
        let selected = selected.and_then(|name| {
            self.known.get(name).map(|topic| rows.rank(&self.listing.sort_key(name, topic)))
        });
        // It turns a rank into an index, and back.
        let in_order =
            |at: usize| if request.is_reversed { rows.len().saturating_sub(at + 1) } else { at };
        let selected_index = selected.map_or(0, in_order);

        let row = |(.., name): &TopicRowKey| self.row(name, request, image, cluster, coverage);
        let detail = rows.iter_from_rank(in_order(selected_index)).next().and_then(row);
        let count = request.row_count.min(rows.len().saturating_sub(request.first_row));
        let first_rank =
            in_order(request.first_row).min(in_order(request.first_row + count.saturating_sub(1)));
        let mut window: Vec<TopicRow> =
            rows.iter_from_rank(first_rank).take(count).filter_map(row).collect();
        if request.is_reversed {
            window.reverse();
        }
        self.rows_touched += window.len() + 1;

        TopicListView {
            rows: window,
            first_row: request.first_row,
            total: rows.len(),
            own: AllTopicsTotals { bytes: self.own.bytes.or(Some(0)), ..self.own },
            internal: AllTopicsTotals { bytes: self.internal.bytes.or(Some(0)), ..self.internal },
            selected_index,
            detail: detail.map(|row| {
                let settings = if coverage.is_polled() {
                    coverage.topic_settings(&row.name).unwrap_or_default().to_vec()
                } else {
                    topic_settings(&row.name, image, cluster)
                };
                Box::new(TopicDetail { settings, row })
            }),
        }
    }

    fn rebuild_listing(&mut self, request: &TopicsViewRequest) {
        let listing = SortedTopicRows {
            internal: request.internal,
            filter: request.filter.clone(),
            sort: request.sort,
            values: Arc::clone(&self.listing.values),
            values_taken: self.listing.values_taken,
            ..SortedTopicRows::default()
        };
        self.rows_touched += self.known.len();

        let passing = self.known.iter().filter(|(name, _)| listing.matches_filter(name));
        let rows = passing.map(|(name, topic)| listing.sort_key(name, topic)).collect();
        self.listing = SortedTopicRows { rows, ..listing };
    }

    fn row(
        &self,
        name: &Arc<str>,
        request: &TopicsViewRequest,
        image: &MetadataImage,
        cluster: &ClusterConfig,
        coverage: &Coverage,
    ) -> Option<TopicRow> {
        let topic = self.known.get(name)?;
        let override_count = if coverage.is_polled() {
            let is_own = |setting: &&TopicConfigRow| setting.set_by == TopicConfigSourceView::Topic;
            coverage.topic_settings(name).map(|settings| settings.iter().filter(is_own).count())
        } else {
            Some(
                image
                    .configs
                    .get(&ConfigResource::Topic(name.to_string()))
                    .map_or(0, BTreeMap::len),
            )
        };
        let first = image.topic_by_name(name).and_then(|topic| topic.partitions.values().next());
        let config = configs::topic_config(image, cluster, name);
        let policies = [(config.cleanup_compact, "compact"), (config.cleanup_delete, "delete")];
        let cleanup: Vec<&str> =
            policies.iter().filter(|(is_on, _)| *is_on).map(|(_, word)| *word).collect();

        Some(TopicRow {
            name: Arc::clone(name),
            internal: is_internal(name),
            severity: topic.severity(),
            partitions: topic.partitions,
            replicas: first
                .map_or(0, |state| u32::try_from(state.replicas.len()).unwrap_or(u32::MAX)),
            min_isr: u32::try_from(config.min_insync_replicas).unwrap_or(1),
            no_leader: topic.no_leader,
            stalled: topic.stalled,
            under_replicated: topic.under_replicated,
            moving: topic.moving,
            records_per_s: topic.records_per_s,
            rate_history: topic.rates.newest_samples(request.spark_samples),
            bytes: Some(topic.bytes),
            records: None,
            lag: kafkarium_view::Measured::Unknown,
            cleanup: cleanup.join(","),
            changed: u32::try_from(override_count.unwrap_or(0)).unwrap_or(u32::MAX),
            has_settings: override_count.is_some(),
        })
    }
}

fn topic_settings(
    topic: &str,
    image: &MetadataImage,
    cluster: &ClusterConfig,
) -> Vec<TopicConfigRow> {
    let none = BTreeMap::new();
    let own = image.configs.get(&ConfigResource::Topic(topic.to_owned())).unwrap_or(&none);
    let entries = config_entries::topic_entries(image, cluster, None, own);

    let setting = |entry: config_entries::ConfigEntry| {
        let def = entry.def?;
        let set_by = match entry.source {
            ConfigSource::Topic | ConfigSource::Group | ConfigSource::ClientMetrics => {
                TopicConfigSourceView::Topic
            }
            ConfigSource::Broker | ConfigSource::Cluster => TopicConfigSourceView::Brokers,
            ConfigSource::Static => TopicConfigSourceView::Start,
            ConfigSource::Default => TopicConfigSourceView::Default,
        };
        Some(TopicConfigRow {
            name: def.name,
            value: entry.value,
            set_by,
            default: def.default,
            doc: def.doc,
        })
    };

    let mut settings: Vec<TopicConfigRow> = entries.into_iter().filter_map(setting).collect();
    settings.sort_by_key(|setting| (setting.set_by, setting.name));
    settings
}

/// The planned replicas of new partitions: an example, because the controller chooses the first
/// broker at random.
pub(crate) fn preview_placement(
    request: &PlacementPreviewRequest,
    image: &MetadataImage,
) -> PlacementPreview {
    let replicas = usize::try_from(request.replicas).unwrap_or(usize::MAX);
    let mut rng = Prng::new(u64::from(request.replicas));
    let mut placer = ReplicaPlacer::new(image, &mut rng);
    match placer.validate_replication_factor(replicas) {
        Ok(()) => PlacementPreview {
            request: request.clone(),
            rows: (0..request.partitions).map(|_| placer.place(replicas)).collect(),
            problem: String::new(),
        },
        Err(problem) => PlacementPreview { request: request.clone(), rows: Vec::new(), problem },
    }
}
