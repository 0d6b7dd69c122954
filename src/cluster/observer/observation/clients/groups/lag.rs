//! The lag of a group over time: its history in each partition, its age and its rates.
//!
//! Invariant: every lag in time on any screen comes from these histories.
//!
//! Not here: whether the lag grows, or commits have stopped (`verdict`).

use super::arrivals::{Arrival, Arrivals};
use super::verdict::{CommitHistory, Growth, LagRates, OFF_BY_ONE_LAG};
use super::{
    OFFSETS_STALE_MS, ObservedGroup, ObservedGroupLookups, ObservedGroups, TopicAndPartition,
    each_committed_offset,
};
use crate::meter::TimeSeriesRing;
use kafkarium_base::groups::{SHARE_GROUP_TYPE, lag};
use kafkarium_view::{GroupState, Measured, PartitionName, Rate, STUCK_AFTER_MS};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The interval between the lag samples of a partition, and their number: a minute in total.
pub(super) const PARTITION_SAMPLE_MS: u64 = 2_000;
const PARTITION_SAMPLES: usize = 30;
/// How many of these samples the commit rate is measured over: most groups commit every five
/// seconds.
const COMMITS_SAMPLES: usize = 8;
/// Most groups commit every five seconds, so a shorter delay, in milliseconds, shows nothing.
pub(crate) const COMMIT_DELAY_MS: u64 = 6_000;
/// A group rebalances too often with this many rebalances in [`REBALANCES_WINDOW_MS`].
pub(crate) const REBALANCES_MIN: usize = 3;
pub(crate) const REBALANCES_WINDOW_MS: u64 = 30_000;
const MS_PER_MINUTE: u64 = 60_000;
/// After a longer time without a sample, in milliseconds, the age of new records is only bounded.
const ARRIVAL_GAP_MS: u64 = 3_000;

/// The lag of a group in one partition, and how it changes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PartitionLagTrend {
    pub(crate) name: PartitionName,
    /// The committed offset. For a share group, the end minus the lag.
    pub(crate) position: i64,
    pub(crate) lag: u64,
    /// The estimated age of the record at the position, for verdicts; `None` if the history is too
    /// short.
    pub(crate) behind_ms: Option<u64>,
    /// Rates are per minute, because many partitions get less than a record a second.
    pub(crate) written_per_min: u64,
    pub(crate) committed_per_min: u64,
    /// Whether the position has moved lately, by the group's own commit interval.
    pub(crate) is_advancing: bool,
    /// Why the lag of its reader grows, if it does.
    pub(crate) growth: Option<Growth>,
    /// The rates between the marks of its reader; `None` with fewer than two.
    pub(crate) rates: Option<LagRates>,
    /// How long records have waited while its reader has committed nowhere, in milliseconds.
    pub(crate) unread_ms: u64,
    /// The age of a record that the group's commit interval explains, in milliseconds.
    usual_delay_ms: u64,
}

impl PartitionLagTrend {
    /// Whether the group may be further behind than its commits explain.
    pub(crate) fn is_behind(&self) -> bool {
        self.behind_ms.is_none_or(|behind_ms| behind_ms >= self.usual_delay_ms)
    }

    /// Its share in the rates that explain a growing lag. A reader without one keeps up.
    fn rates_of_verdict(&self) -> LagRates {
        let written = Rate::mean(self.written_per_min, MS_PER_MINUTE);
        match (self.growth, self.rates) {
            (Some(Growth::Slow), Some(rates)) => rates,
            (Some(Growth::Stuck | Growth::Blocked), _) => LagRates { taken: Rate::ZERO, written },
            _ => LagRates { taken: written, written },
        }
    }
}

/// The rates of a group in some partitions, if its lag grows there.
pub(super) fn growth_rates(trends: &[PartitionLagTrend]) -> Option<LagRates> {
    let rates: LagRates = trends.iter().map(PartitionLagTrend::rates_of_verdict).sum();
    (rates.taken < rates.written).then_some(rates)
}

/// The lag of a group in one partition at one time. A recording stores it as a pair.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "(u64, i64)", into = "(u64, i64)")]
pub(super) struct LagSample {
    pub(super) lag: u64,
    /// The high watermark.
    pub(super) end: i64,
}

impl LagSample {
    pub(super) fn new(committed: i64, end: i64) -> LagSample {
        LagSample { lag: lag(committed, end), end }
    }

    /// The committed offset, but at most the end. For a share group, the end minus the lag.
    pub(super) fn position(&self) -> i64 {
        self.end - i64::try_from(self.lag).unwrap_or(0)
    }
}

impl From<(u64, i64)> for LagSample {
    fn from((lag, end): (u64, i64)) -> LagSample {
        LagSample { lag, end }
    }
}

impl From<LagSample> for (u64, i64) {
    fn from(sample: LagSample) -> (u64, i64) {
        (sample.lag, sample.end)
    }
}

/// The rate by which an offset has risen over samples, in records a minute.
fn offset_rate_per_minute(samples: &[LagSample], offset: fn(&LagSample) -> i64) -> u64 {
    let [first, .., last] = samples else { return 0 };
    let records = u64::try_from(offset(last) - offset(first)).unwrap_or(0);
    let period_ms = (samples.len() as u64 - 1) * PARTITION_SAMPLE_MS;
    records.saturating_mul(MS_PER_MINUTE) / period_ms
}

impl ObservedGroups {
    /// Whether the lag of a group grows, as far as its offsets are current.
    pub(crate) fn is_lag_growing(&self, name: &str) -> bool {
        self.known.get(name).is_some_and(|known| known.is_lag_growing)
    }

    /// Whether the lag of a group is from offsets that cannot be read now.
    pub(crate) fn has_last_known_lag(
        &self,
        name: &str,
        context: &dyn ObservedGroupLookups,
    ) -> bool {
        self.known.get(name).is_some_and(|known| {
            known.current_state(context) == GroupState::NoCoordinator
                || known.has_stale_offsets(context.now_ms())
                || known.has_last_known_end(context)
        })
    }

    /// Whether the offsets of a group were reported too long ago to describe the present.
    pub(crate) fn has_stale_offsets(&self, name: &str, now_ms: u64) -> bool {
        self.known.get(name).is_some_and(|known| known.has_stale_offsets(now_ms))
    }

    /// Whether a group is empty, and does not commit without members either.
    pub(crate) fn has_no_consumer(&self, name: &str, now_ms: u64) -> bool {
        self.known.get(name).is_some_and(|known| known.has_no_consumer(now_ms))
    }

    /// The records that were deleted before a group read them.
    pub(crate) fn deleted_unread(&self, name: &str) -> u64 {
        self.known.get(name).map_or(0, |known| known.deleted_unread)
    }

    /// Whether no consumer has used a group for long.
    pub(crate) fn is_idle(&self, name: &str, now_ms: u64) -> bool {
        self.known.get(name).is_some_and(|known| known.is_idle(now_ms))
    }

    /// At most `limit` groups that fall behind, or with `any_lag` that have a lag: those with
    /// members first, idle ones last, then by lag.
    pub(crate) fn lagging_group_names(
        &self,
        limit: usize,
        any_lag: bool,
        now_ms: u64,
    ) -> Vec<Arc<str>> {
        let is_lagging = |known: &ObservedGroup| {
            known.is_lag_growing || known.deleted_unread > 0 || (any_lag && known.lag > Some(0))
        };
        let mut found: Vec<_> = self.known.iter().filter(|(_, known)| is_lagging(known)).collect();
        found.sort_by_key(|(_, known)| {
            (known.state == GroupState::Empty, known.is_idle(now_ms), std::cmp::Reverse(known.lag))
        });
        found.into_iter().take(limit).map(|(name, _)| Arc::clone(name)).collect()
    }

    /// The age of the oldest record that waits for a group, in milliseconds; unknown if none does.
    pub(crate) fn oldest_record_age(&self, name: &str, now_ms: u64) -> Measured {
        self.known.get(name).map_or(Measured::Unknown, |known| known.oldest_record_age(now_ms))
    }

    /// The lag of a group in each partition with a known lag.
    pub(crate) fn lag_trends(&self, name: &str) -> Vec<PartitionLagTrend> {
        let Some(known) = self.known.get(name) else { return Vec::new() };
        known.subscribed_lag_trends().collect()
    }

    /// Turns the ages of all waiting records into lower bounds.
    pub(crate) fn mark_ages_as_bounds(&mut self) {
        for known in self.known.values_mut().filter(|known| !known.arrivals.is_empty()) {
            Arc::make_mut(known).arrivals.values_mut().for_each(Arrivals::mark_as_bounds);
        }
    }
}

impl ObservedGroup {
    /// A lag from its last measurement, with the age of that. One that was only a lower bound
    /// then says nothing now.
    pub(super) fn as_old(&self, records: Option<u64>, now_ms: u64) -> Measured {
        if self.had_last_known_end {
            return Measured::Awaited;
        }

        let age_ms = self.measured_ms.map(|measured_ms| now_ms.saturating_sub(measured_ms));
        records.map_or(Measured::Awaited, |value| Measured::Old { value, age_ms })
    }

    /// Whether its offsets were reported too long ago to describe the present.
    pub(super) fn has_stale_offsets(&self, now_ms: u64) -> bool {
        self.measured_ms.is_some_and(|reported_ms| now_ms > reported_ms + OFFSETS_STALE_MS)
    }

    pub(super) fn is_share_group(&self) -> bool {
        self.snapshot.protocol_type.as_deref() == Some(SHARE_GROUP_TYPE)
    }

    /// Adds the present lag to the histories, and judges it.
    pub(super) fn sample_lag(&mut self, at_ms: u64, context: &dyn ObservedGroupLookups) {
        let samples = self.current_samples(context);

        // Without a sample the lag is unknown, not zero.
        self.lag = samples.iter().map(|(_, sample)| sample.lag).reduce(|sum, lag| sum + lag);
        self.forget_deleted_partitions(&samples);

        if self.is_share_group() {
            // A partition without a leader or a share coordinator may be missing from the reports.
            if !context.lacks_share_coordinator() {
                self.share_starts.retain(|(topic, number), _| {
                    !context.has_current_high_watermark(topic, *number)
                });
            }
            let shares = context.share_partition_lags(&self.snapshot.group).into_iter();
            self.share_starts.extend(
                shares.map(|share| ((share.name.topic, share.name.partition), share.start)),
            );
        }
        self.sample_arrivals(at_ms, &samples);

        // Commits are only followed in the topics that the group still reads, and only these count
        // for its trend.
        self.judge_commits(at_ms, &samples, context);
        let subscribed =
            samples.iter().filter(|(partition, _)| self.commits.contains_key(partition));
        self.lag_history.push(at_ms, subscribed.map(|(_, sample)| sample.lag).sum());
        for (partition, sample) in samples {
            let empty = || TimeSeriesRing::new(PARTITION_SAMPLE_MS, PARTITION_SAMPLES);
            self.histories.entry(partition).or_insert_with(empty).push(at_ms, sample);
        }
        self.had_last_known_end = self.has_last_known_end(context);
        self.deleted_unread = self.count_deleted_unread(context);
        self.check_commits_ahead(at_ms, context);

        // The estimate changes slowly, so the histories are not checked each time.
        let slot = at_ms / PARTITION_SAMPLE_MS;
        if slot != self.checked_at {
            self.checked_at = slot;
            self.behind_ms = self.estimate_behind_ms();
        }
        self.judge_progress(at_ms);
    }

    /// The lag in each partition with a committed offset or records of a share group, if its end is
    /// known.
    fn current_samples(
        &self,
        context: &dyn ObservedGroupLookups,
    ) -> Vec<(TopicAndPartition, LagSample)> {
        let mut samples = Vec::new();
        for (topic, number, committed) in each_committed_offset(&self.snapshot) {
            if let Some(end) = context.high_watermark(topic, number) {
                samples.push(((Arc::clone(topic), number), LagSample::new(committed, end)));
            }
        }

        if self.is_share_group() {
            for share in context.share_partition_lags(&self.snapshot.group) {
                samples.push((
                    (share.name.topic, share.name.partition),
                    LagSample { lag: share.lag, end: share.end },
                ));
            }
        }
        samples
    }

    /// Drops the histories of partitions whose topic or committed offset was deleted.
    fn forget_deleted_partitions(&mut self, samples: &[(TopicAndPartition, LagSample)]) {
        if samples.len() < self.histories.len() {
            self.histories
                .retain(|known, _| samples.iter().any(|(partition, _)| partition == known));
        }
    }

    /// The estimated age of its oldest record, in milliseconds; `None` if it is unknown in any
    /// partition.
    fn estimate_behind_ms(&self) -> Option<u64> {
        self.subscribed_lag_trends()
            .try_fold(0, |oldest_ms, trend| Some(trend.behind_ms?.max(oldest_ms)))
    }

    /// Whether the group still reads a topic. It keeps the offsets of a topic that its members have
    /// left.
    pub(super) fn is_subscribed_to(&self, topic: &Arc<str>) -> bool {
        let first_owned = self.owners.range((Arc::clone(topic), 0)..).next();
        self.owners.is_empty()
            || first_owned.is_some_and(|((owned, _), _)| owned == topic)
            || self.snapshot.members.iter().any(|member| member.subscribes.contains(topic))
    }

    fn subscribed_lag_trends(&self) -> impl Iterator<Item = PartitionLagTrend> {
        self.histories
            .keys()
            .filter(|(topic, _)| self.is_subscribed_to(topic))
            .filter_map(|key| self.lag_trend(key))
    }

    /// The age of a record that its commit interval explains, in milliseconds.
    pub(super) fn usual_delay_ms(&self) -> u64 {
        let Some(interval_ms) = self.commit_interval_ms else { return COMMIT_DELAY_MS };
        COMMIT_DELAY_MS.max(interval_ms * 3 / 2 + 2 * PARTITION_SAMPLE_MS)
    }

    /// Whether it is empty, and does not commit without members either.
    pub(super) fn has_no_consumer(&self, now_ms: u64) -> bool {
        self.state == GroupState::Empty && !self.commits_without_members(now_ms)
    }

    /// Whether it has ever had a member: the first one gives a group its protocol type.
    pub(super) fn has_had_members(&self) -> bool {
        self.snapshot.protocol_type.as_deref().is_some_and(|kind| !kind.is_empty())
    }

    /// Whether consumers commit without being members, because they assign partitions to
    /// themselves.
    fn commits_without_members(&self, now_ms: u64) -> bool {
        let has_committed = self
            .active_ms
            .is_some_and(|ms| ms > self.since_ms && now_ms < ms + 2 * self.usual_delay_ms());

        // The last commit of a member can take effect after its session has ended, so one commit
        // proves no consumer.
        has_committed
            && (!self.has_had_members()
                || self.commits.values().any(|commits| commits.count_since(self.since_ms) > 1))
    }

    /// The records between its committed offsets and the starts of the logs, in the topics that it
    /// reads. A gap of one offset does not count: it may have been a marker, which cannot be seen
    /// any more.
    pub(super) fn count_deleted_unread(&self, context: &dyn ObservedGroupLookups) -> u64 {
        if self.lag == Some(0) {
            return 0;
        }

        each_committed_offset(&self.snapshot)
            .filter(|(topic, _, committed)| *committed >= 0 && self.is_subscribed_to(topic))
            .filter_map(|(topic, number, committed)| {
                Some(lag(committed, context.log_start(topic, number)?))
            })
            .filter(|gap| *gap > OFF_BY_ONE_LAG.unsigned_abs())
            .sum()
    }

    /// The group's lag in a partition, with the recent rates of writes and commits; `None` without
    /// a sample.
    fn lag_trend(&self, key: &TopicAndPartition) -> Option<PartitionLagTrend> {
        let history = self.histories.get(key)?;
        let recent = history.newest_samples(COMMITS_SAMPLES);
        let newest = *recent.last()?;
        let position = newest.position();

        // The rate of a group that commits rarely needs a whole interval.
        let rare_interval_ms = self.commit_interval_ms.filter(|ms| *ms > COMMIT_DELAY_MS);
        let of_interval = rare_interval_ms
            .map(|ms| history.newest_samples(ms.div_ceil(PARTITION_SAMPLE_MS) as usize + 1));
        let committed_per_min =
            offset_rate_per_minute(of_interval.as_ref().unwrap_or(&recent), LagSample::position);

        let samples_until_stuck = (STUCK_AFTER_MS / PARTITION_SAMPLE_MS) as usize + 1;
        let has_moved = recent
            .iter()
            .rev()
            .take(samples_until_stuck)
            .any(|sample| sample.position() != position);
        let is_between_rare_commits = rare_interval_ms.is_some() && self.overdue_ms(key) == 0;

        let (topic, number) = key;
        let name = PartitionName { topic: Arc::clone(topic), partition: *number };
        let commits = self.commits.get(key).map(Box::as_ref);
        Some(PartitionLagTrend {
            behind_ms: self.time_lag_ms(&name, position, newest.end),
            written_per_min: offset_rate_per_minute(&recent, |sample| sample.end),
            committed_per_min,
            is_advancing: has_moved || is_between_rare_commits,
            growth: if self.is_lag_growing {
                commits.and_then(CommitHistory::growth)
            } else {
                None
            },
            rates: commits.and_then(CommitHistory::rates),
            unread_ms: commits.map_or(0, CommitHistory::unread_ms),
            usual_delay_ms: self.usual_delay_ms(),
            name,
            position,
            lag: newest.lag,
        })
    }

    /// The time of the last check, rounded down to a sample.
    pub(super) fn checked_at_ms(&self) -> u64 {
        self.checked_at * PARTITION_SAMPLE_MS
    }

    /// The trends of its partitions in a topic.
    pub(super) fn topic_lag_trends(
        &self,
        topic: &Arc<str>,
    ) -> impl Iterator<Item = PartitionLagTrend> {
        let keys = self.histories.range((Arc::clone(topic), 0)..).map(|(key, _)| key);
        keys.take_while(move |(name, _)| name == topic).filter_map(|key| self.lag_trend(key))
    }

    /// Whether its commits were observed for long enough to know their rate.
    pub(super) fn knows_commit_rate(&self) -> bool {
        self.histories.values().any(|history| history.len() >= COMMITS_SAMPLES)
    }

    /// The age of the record at a position, in milliseconds; `None` if it is unknown.
    pub(super) fn record_age(
        &self,
        name: &PartitionName,
        position: i64,
        end: i64,
        now_ms: u64,
    ) -> Option<Measured> {
        if position >= end {
            return Some(Measured::Current(0));
        }

        // An attached console reads the position now and then. The group may have committed the
        // record since.
        if self.has_stale_offsets(now_ms) {
            return None;
        }
        let now_ms = self.measured_ms.map_or(now_ms, |measured_ms| measured_ms.min(now_ms));

        let key = (Arc::clone(&name.topic), name.partition);
        let position = self.share_starts.get(&key).copied().unwrap_or(position);
        if let Some(arrival) = self.arrivals.get(&key).and_then(|arrivals| arrivals.of(position)) {
            return Some(arrival.age(now_ms));
        }

        // The record has arrived since the last sample, or this is a recording from before arrivals
        // were kept.
        let history = self.histories.get(&key)?.newest_samples(PARTITION_SAMPLES);
        let samples_ago = history.iter().rev().position(|sample| sample.end <= position)?;
        let is_current =
            !self.had_last_known_end && now_ms < self.checked_at_ms() + 2 * PARTITION_SAMPLE_MS;
        is_current.then_some(Measured::Current(samples_ago as u64 * PARTITION_SAMPLE_MS))
    }

    /// The age of the oldest record that waits in the topics that it reads; unknown if none does.
    pub(super) fn oldest_record_age(&self, now_ms: u64) -> Measured {
        let waiting = self.histories.iter().filter(|((topic, _), _)| self.is_subscribed_to(topic));
        let ages = waiting.filter_map(|((topic, partition), history)| {
            let newest = history.newest_samples(1).pop().filter(|newest| newest.lag > 0)?;
            let name = PartitionName { topic: Arc::clone(topic), partition: *partition };
            self.record_age(&name, newest.position(), newest.end, now_ms)
        });
        Measured::max(ages)
    }

    /// The age of the oldest record that waits in some partitions, unless it is only a bound.
    pub(super) fn oldest_measured_ms(
        &self,
        trends: &[PartitionLagTrend],
        now_ms: u64,
    ) -> Option<u64> {
        let end = |trend: &PartitionLagTrend| trend.position.saturating_add_unsigned(trend.lag);
        let ages = trends
            .iter()
            .filter_map(|trend| self.record_age(&trend.name, trend.position, end(trend), now_ms));
        Measured::max(ages).current()
    }

    /// Its lag now. Without a coordinator it is not sampled, but its offsets cannot change while
    /// records still arrive.
    pub(super) fn current_lag(&self, context: &dyn ObservedGroupLookups) -> Measured {
        let lag =
            if self.current_state(context) != GroupState::NoCoordinator || self.is_share_group() {
                self.lag
            } else {
                self.current_samples(context)
                    .iter()
                    .map(|(_, sample)| sample.lag)
                    .reduce(|sum, lag| sum + lag)
            };
        if !self.uncommitted_topics.is_empty() {
            return Measured::AtLeast(lag.unwrap_or(0));
        }
        lag.map_or(
            Measured::Unknown,
            if self.has_last_known_end(context) { Measured::AtLeast } else { Measured::Current },
        )
    }

    /// Whether its lag counts up to the last known high watermark of a partition, or leaves out a
    /// partition that no broker reports.
    pub(super) fn has_last_known_end(&self, context: &dyn ObservedGroupLookups) -> bool {
        let sampled = self.histories.keys().map(|(topic, number)| (topic, *number));
        let committed =
            each_committed_offset(&self.snapshot).map(|(topic, number, _)| (topic, number));
        sampled
            .chain(committed)
            .any(|(topic, number)| !context.has_current_high_watermark(topic, number))
            || self.share_starts.keys().any(|partition| !self.histories.contains_key(partition))
    }

    /// Notes when the waiting records have arrived. It needs the histories as they were before
    /// these samples.
    fn sample_arrivals(&mut self, at_ms: u64, samples: &[(TopicAndPartition, LagSample)]) {
        let follows_closely = at_ms <= self.sampled_at_ms + ARRIVAL_GAP_MS;
        self.sampled_at_ms = at_ms;
        let mut before = std::mem::take(&mut self.arrivals);

        for (partition, sample) in samples.iter().filter(|(_, sample)| sample.lag > 0) {
            let previous =
                self.histories.get(partition).and_then(|history| history.newest_samples(1).pop());
            // After a reset, records wait whose arrival is forgotten. A truncated log moves the
            // position back too, but does not raise the lag.
            let continues = previous.is_some_and(|previous| {
                sample.position() >= previous.position() || sample.lag <= previous.lag
            });
            let mut arrivals = match before.remove(partition) {
                Some(arrivals) if continues => arrivals,
                _ => Arrivals::default(),
            };

            let is_observed = follows_closely && continues && !self.had_last_known_end;
            let oldest = self.share_starts.get(partition).copied().unwrap_or(sample.position());
            arrivals.sample(oldest, Arrival { at_ms, end: sample.end, is_observed });
            self.arrivals.insert(partition.clone(), arrivals);
        }
    }

    /// Estimates how long ago an offset was the end of a partition, in milliseconds.
    fn time_lag_ms(&self, name: &PartitionName, committed: i64, end: i64) -> Option<u64> {
        if committed >= end {
            return Some(0);
        }

        let history = self
            .histories
            .get(&(Arc::clone(&name.topic), name.partition))?
            .newest_samples(PARTITION_SAMPLES);
        if let Some(samples_ago) = history.iter().rev().position(|sample| sample.end <= committed) {
            return Some(samples_ago as u64 * PARTITION_SAMPLE_MS);
        }
        if history.len() < COMMITS_SAMPLES / 2 {
            return None;
        }

        // The offset is older than the history: records are taken to have arrived at the same rate
        // before it.
        let known_ms = (history.len() as u64 - 1) * PARTITION_SAMPLE_MS;
        let earlier_records = lag(committed, history[0].end);
        let written_per_min = offset_rate_per_minute(&history, |sample| sample.end);
        match earlier_records.saturating_mul(MS_PER_MINUTE).checked_div(written_per_min) {
            Some(earlier_ms) => Some(known_ms + earlier_ms.next_multiple_of(PARTITION_SAMPLE_MS)),
            // Nothing was written during the whole history.
            None => (history.len() == PARTITION_SAMPLES)
                .then_some(PARTITION_SAMPLE_MS * PARTITION_SAMPLES as u64),
        }
    }

    /// The last minute of its lag in a partition, as the highest lag in each of `samples` periods.
    pub(super) fn partition_lag_history(&self, name: &PartitionName, samples: usize) -> Vec<u64> {
        let Some(history) = self.histories.get(&(Arc::clone(&name.topic), name.partition)) else {
            return Vec::new();
        };
        let highest = |samples: &[LagSample]| {
            samples.iter().copied().max_by_key(|sample| sample.lag).unwrap_or_default()
        };
        let window_ms = PARTITION_SAMPLE_MS * PARTITION_SAMPLES as u64;
        history
            .downsample_latest(window_ms, samples.max(1), highest)
            .into_iter()
            .map(|sample| sample.lag)
            .collect()
    }
}
