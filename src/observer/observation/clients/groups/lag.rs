//! The lag of a group over time: its history in each partition, whether it grows, and whether commits have stopped.
//!
//! Invariant: every lag in time and every commit rate on any screen comes from these histories.

use super::{OFFSETS_STALE_MS, ObservedGroup, ObservedGroupLookups, ObservedGroups, SAMPLES, TopicAndPartition};
use crate::meter::TimeSeriesRing;
use kafkarium_engine::group::offsets::lag;
use kafkarium_engine::group::snapshot::SHARE_GROUP_TYPE;
use kafkarium_view::{BEHIND_MAX_MS, GroupState, PartitionName, STUCK_AFTER_MS, StaleLag};
use std::sync::Arc;

/// The interval between the lag samples of a partition, and their number: a minute in total.
pub(super) const PARTITION_SAMPLE_MS: u64 = 2_000;
const PARTITION_SAMPLES: usize = 30;
/// How many of these samples the commit rate is measured over: most groups commit every five seconds.
const COMMITS_SAMPLES: usize = 8;
/// The lowest lags of two periods with this many samples of the whole group are compared. Each period has a commit.
const TREND_SAMPLES: usize = 6;
/// Most groups commit every five seconds, so a shorter delay, in milliseconds, shows nothing.
pub(crate) const COMMIT_DELAY_MS: u64 = 6_000;
/// A lag of fewer records does not count as growing.
const GROWING_LAG_MIN: u64 = 20;

/// The lag of a group in one partition, and how it changes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PartitionLagTrend {
    pub(crate) name: PartitionName,
    /// The committed offset. For a share group, the end minus the lag.
    pub(crate) position: i64,
    pub(crate) lag: u64,
    /// The age of the record at the position; `None` if the history is too short.
    pub(crate) behind_ms: Option<u64>,
    /// Rates are per minute, because many partitions get less than a record a second.
    pub(crate) written_per_min: u64,
    pub(crate) committed_per_min: u64,
    /// Whether the position has moved within [`STUCK_AFTER_MS`].
    pub(crate) is_advancing: bool,
}

impl PartitionLagTrend {
    /// Whether the group may be further behind than its commits explain.
    pub(crate) fn is_behind(&self) -> bool {
        self.behind_ms.is_none_or(|behind_ms| behind_ms >= COMMIT_DELAY_MS)
    }
}

/// The position in a sample of lag and high watermark.
fn sample_committed_offset((lag, end): &(u64, i64)) -> i64 {
    end - i64::try_from(*lag).unwrap_or(0)
}

/// The rate by which an offset has risen over samples, in records a minute.
fn offset_rate_per_minute(samples: &[(u64, i64)], offset: fn(&(u64, i64)) -> i64) -> u64 {
    let [first, .., last] = samples else { return 0 };
    u64::try_from(offset(last) - offset(first)).unwrap_or(0).saturating_mul(60_000)
        / ((samples.len() as u64 - 1) * PARTITION_SAMPLE_MS)
}

/// Whether a lag grows: even after its commits, the group is further behind than before. A group that usually drops from this lag
/// to almost none only commits rarely.
fn is_growing(history: &[u64]) -> bool {
    let Some(start) = history.len().checked_sub(2 * TREND_SAMPLES) else { return false };
    let lowest = |samples: &[u64]| samples.iter().copied().min().unwrap_or(0);
    let (before, recent) = history[start..].split_at(TREND_SAMPLES);
    let (before, now) = (lowest(before), lowest(recent));
    let is_usual = history.windows(2).any(|pair| pair[0] * 3 >= now * 2 && pair[1] * 4 <= pair[0]);
    now >= GROWING_LAG_MIN && now > before + (before / 50).min(GROWING_LAG_MIN) && !is_usual
}

impl ObservedGroups {
    /// Whether the lag of a group grows, as far as its offsets are current.
    pub(crate) fn is_lag_growing(&self, name: &str) -> bool {
        self.known.get(name).is_some_and(|known| known.is_lag_growing)
    }

    /// Whether the offsets of a group were reported too long ago to describe the present.
    pub(crate) fn has_stale_offsets(&self, name: &str, now_ms: u64) -> bool {
        self.known.get(name).is_some_and(|known| known.has_stale_offsets(now_ms))
    }

    /// The last known lag of a group, if it is too old to describe the present.
    pub(crate) fn stale_lag(&self, name: &str, now_ms: u64) -> Option<StaleLag> {
        self.known.get(name).and_then(|known| known.stale_lag(known.lag, now_ms))
    }

    /// The records that were deleted before a group read them.
    pub(crate) fn deleted_unread(&self, name: &str) -> u64 {
        self.known.get(name).map_or(0, |known| known.deleted_unread)
    }

    /// Whether no consumer has used a group for long.
    pub(crate) fn is_idle(&self, name: &str, now_ms: u64) -> bool {
        self.known.get(name).is_some_and(|known| known.is_idle(now_ms))
    }

    /// At most `limit` groups that fall behind, or with `any_lag` that have a lag: those with members first, idle ones last, then by lag.
    pub(crate) fn lagging_group_names(&self, limit: usize, any_lag: bool, now_ms: u64) -> Vec<Arc<str>> {
        let is_lagging =
            |known: &ObservedGroup| known.is_lag_growing || known.deleted_unread > 0 || any_lag && known.lag > Some(0);
        let mut found: Vec<_> = self.known.iter().filter(|(_, known)| is_lagging(known)).collect();
        found.sort_by_key(|(_, known)| {
            (known.state == GroupState::Empty, known.is_idle(now_ms), std::cmp::Reverse(known.lag))
        });
        found.into_iter().take(limit).map(|(name, _)| Arc::clone(name)).collect()
    }

    /// The lag of a group in each partition with a known lag.
    pub(crate) fn lag_trends(&self, name: &str) -> Vec<PartitionLagTrend> {
        let Some(known) = self.known.get(name) else { return Vec::new() };
        known.histories.keys().filter_map(|key| known.lag_trend(key)).collect()
    }
}

impl ObservedGroup {
    /// A lag from its last measurement with its age, if that is too old to describe the present.
    pub(super) fn stale_lag(&self, records: Option<u64>, now_ms: u64) -> Option<StaleLag> {
        let measured_ms = self.measured_ms.filter(|_| self.has_stale_offsets(now_ms))?;
        Some(StaleLag { records: records?, age_ms: now_ms - measured_ms })
    }

    /// Whether its offsets were reported too long ago to describe the present.
    pub(super) fn has_stale_offsets(&self, now_ms: u64) -> bool {
        self.measured_ms.is_some_and(|reported_ms| now_ms > reported_ms + OFFSETS_STALE_MS)
    }

    pub(super) fn is_share_group(&self) -> bool {
        self.snapshot.protocol_type.as_deref() == Some(SHARE_GROUP_TYPE)
    }

    pub(super) fn sample_lag(&mut self, at_ms: u64, context: &dyn ObservedGroupLookups) {
        let offsets = self.snapshot.offsets.iter().flat_map(|(topic, all)| all.iter().map(move |one| (topic, one)));
        let committed = offsets.filter_map(|(topic, (partition, committed))| {
            let end = context.high_watermark(topic, *partition)?;
            Some(((Arc::clone(topic), *partition), (lag(committed.offset, end), end)))
        });
        let shared =
            if self.is_share_group() { context.share_partition_lags(&self.snapshot.group) } else { Vec::new() };
        let shared = shared.into_iter().map(|one| ((one.name.topic, one.name.partition), (one.lag, one.end)));
        let samples: Vec<(TopicAndPartition, (u64, i64))> = committed.chain(shared).collect();
        self.lag = samples.iter().map(|(_, (lag, _))| *lag).reduce(|sum, lag| sum + lag);
        if samples.len() < self.histories.len() {
            // A topic or an offset was deleted.
            self.histories.retain(|known, _| samples.iter().any(|(key, _)| key == known));
        }
        let has_moved_back = |(key, sample): &(TopicAndPartition, (u64, i64))| {
            let before = self.histories.get(key).and_then(|history| history.newest_samples(1).pop());
            before.is_some_and(|before| {
                sample_committed_offset(sample) < sample_committed_offset(&before) && sample.0 > before.0
            })
        };
        if samples.iter().any(has_moved_back) {
            // After a reset, the history says nothing about the group's rate.
            self.histories.clear();
            self.is_lag_growing = false;
        }
        for (key, sample) in samples {
            let empty = || TimeSeriesRing::new(PARTITION_SAMPLE_MS, PARTITION_SAMPLES);
            self.histories.entry(key).or_insert_with(empty).push(at_ms, sample);
        }
        self.deleted_unread = self.count_deleted_unread(context);
        self.lag_history.push(at_ms, self.lag.unwrap_or(0));
        // A trend takes seconds to see, so the histories are not checked each time.
        let sample = at_ms / PARTITION_SAMPLE_MS;
        if sample != std::mem::replace(&mut self.checked_at, sample) {
            self.is_stuck = self.has_stalled_member(at_ms);
            // The samples before the first known lag are zeros.
            let known = self.histories.values().map(|history| history.len()).max().unwrap_or(0).saturating_sub(1);
            let samples = (known * SAMPLES / PARTITION_SAMPLES).next_multiple_of(2);
            let mut trends = self.histories.keys().filter_map(|key| self.lag_trend(key));
            self.behind_ms = trends.try_fold(0, |oldest_ms, trend| Some(trend.behind_ms?.max(oldest_ms)));
            self.is_lag_growing = is_growing(&self.lag_history.newest_samples(samples))
                && self.behind_ms.is_none_or(|ms| ms >= COMMIT_DELAY_MS);
        }
    }

    pub(super) fn count_deleted_unread(&self, context: &dyn ObservedGroupLookups) -> u64 {
        if self.lag == Some(0) {
            return 0;
        }
        let offsets = self.snapshot.offsets.iter().flat_map(|(topic, all)| all.iter().map(move |one| (topic, one)));
        let valid = offsets.filter(|(_, (_, committed))| committed.offset >= 0);
        valid
            .filter_map(|(topic, (number, committed))| Some(lag(committed.offset, context.log_start(topic, *number)?)))
            .sum()
    }

    fn lag_trend(&self, key: &TopicAndPartition) -> Option<PartitionLagTrend> {
        let recent = self.histories.get(key)?.newest_samples(COMMITS_SAMPLES);
        let last @ (lag, end) = *recent.last()?;
        let (name, position) =
            (PartitionName { topic: Arc::clone(&key.0), partition: key.1 }, sample_committed_offset(&last));
        let mut lately = recent.iter().rev().take(usize::try_from(STUCK_AFTER_MS / PARTITION_SAMPLE_MS).ok()? + 1);
        Some(PartitionLagTrend {
            behind_ms: self.time_lag_ms(&name, position, end),
            written_per_min: offset_rate_per_minute(&recent, |(_, end)| *end),
            committed_per_min: offset_rate_per_minute(&recent, sample_committed_offset),
            is_advancing: lately.any(|sample| sample_committed_offset(sample) != position),
            name,
            position,
            lag,
        })
    }

    /// The trends of its partitions in a topic.
    pub(super) fn topic_lag_trends(&self, topic: &Arc<str>) -> impl Iterator<Item = PartitionLagTrend> {
        let keys = self.histories.range((Arc::clone(topic), 0)..).map(|(key, _)| key);
        keys.take_while(move |(name, _)| name == topic).filter_map(|key| self.lag_trend(key))
    }

    /// Whether its commits were observed for long enough to know their rate.
    pub(super) fn knows_commit_rate(&self) -> bool {
        self.histories.values().any(|history| history.len() >= COMMITS_SAMPLES)
    }

    /// Whether a member reads a partition and commits nothing although records wait.
    fn has_stalled_member(&self, at_ms: u64) -> bool {
        if self.state != GroupState::Stable
            || at_ms.saturating_sub(self.since_ms) < STUCK_AFTER_MS
            || self.lag == Some(0)
        {
            return false;
        }
        self.snapshot.offsets.iter().any(|(topic, all)| {
            all.iter().any(|(partition, committed)| {
                let name = PartitionName { topic: Arc::clone(topic), partition: *partition };
                self.owners.contains_key(&(Arc::clone(topic), *partition))
                    && self.stalled_ms(&name, committed.offset) >= STUCK_AFTER_MS
            })
        })
    }

    /// How long ago an offset was the end of a partition, in milliseconds.
    pub(super) fn time_lag_ms(&self, name: &PartitionName, committed: i64, end: i64) -> Option<u64> {
        if committed >= end {
            return Some(0);
        }
        let history = self.histories.get(&(Arc::clone(&name.topic), name.partition))?.newest_samples(PARTITION_SAMPLES);
        let slots = history.iter().rev().position(|(_, end)| *end <= committed);
        match slots {
            Some(slots) => Some(slots as u64 * PARTITION_SAMPLE_MS),
            // The offset is older than the history: records are taken to have arrived at the same rate before it.
            None if history.len() >= COMMITS_SAMPLES / 2 => {
                let known_ms = (history.len() as u64 - 1) * PARTITION_SAMPLE_MS;
                let earlier_ms = lag(committed, history[0].1)
                    .saturating_mul(60_000)
                    .checked_div(offset_rate_per_minute(&history, |(_, end)| *end));
                let is_full = history.len() == PARTITION_SAMPLES;
                earlier_ms
                    .map(|ms| known_ms + ms.next_multiple_of(PARTITION_SAMPLE_MS))
                    .or(is_full.then_some(BEHIND_MAX_MS))
            }
            None => None,
        }
    }

    /// How long nothing was committed while the partition grew; 0 if the group usually waits that long: some commit only twice a minute.
    pub(super) fn stalled_ms(&self, name: &PartitionName, committed: i64) -> u64 {
        let Some(history) = self.histories.get(&(Arc::clone(&name.topic), name.partition)) else { return 0 };
        let history = history.newest_samples(PARTITION_SAMPLES);
        let stalled_at = |(lag, end): &(u64, i64)| i64::try_from(*lag).ok().filter(|lag| *lag > 0).map(|lag| end - lag);
        let slots = history.iter().rev().take_while(|sample| stalled_at(sample) == Some(committed)).count();
        let (before, now) = history.split_at(history.len() - slots);
        let has_grown = slots > 1 && now[0].1 < now[slots - 1].1;
        let runs = before.chunk_by(|one, next| stalled_at(one).is_some() && stalled_at(one) == stalled_at(next));
        let is_usual = runs.map(<[_]>::len).max().is_some_and(|longest| slots * 2 <= longest * 3);
        if has_grown && !is_usual { (slots as u64 - 1) * PARTITION_SAMPLE_MS } else { 0 }
    }

    pub(super) fn partition_lag_history(&self, name: &PartitionName, samples: usize) -> Vec<u64> {
        let Some(history) = self.histories.get(&(Arc::clone(&name.topic), name.partition)) else { return Vec::new() };
        let most = |samples: &[(u64, i64)]| samples.iter().copied().max_by_key(|(lag, _)| *lag).unwrap_or((0, 0));
        let window_ms = PARTITION_SAMPLE_MS * PARTITION_SAMPLES as u64;
        history.downsample_latest(window_ms, samples.max(1), most).into_iter().map(|(lag, _)| lag).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The lag of each second, if 100 records/s are written and the group commits `taken_per_s` of them every `every` seconds.
    fn lags(seconds: u64, every: u64, taken_per_s: u64) -> Vec<u64> {
        (0..seconds).map(|second| second * 100 - second / every * every * taken_per_s).collect()
    }

    #[test]
    fn a_lag_grows_only_if_commits_do_not_bring_it_back() {
        assert!(is_growing(&lags(14, 5, 0)) && is_growing(&lags(14, 5, 50)) && is_growing(&lags(60, 5, 80)));
        assert!(!is_growing(&lags(11, 5, 0)), "too short to know");
        assert!((12..60).all(|seconds| !is_growing(&lags(seconds, 5, 100))), "it keeps up");
        assert!((31..60).all(|seconds| !is_growing(&lags(seconds, 30, 100))), "it commits rarely");
        assert!(!is_growing(&[5_000; 20]), "a large lag that stays");
    }
}
