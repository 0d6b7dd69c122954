//! The rates of partitions, from the offsets that their leaders report.
//!
//! A partition of a slow topic gets too few records for a mean of its own. So the sum of a topic is
//! measured, and each partition has the share of it that it has contributed.
//!
//! Invariant: these measurements are not part of a partition, so that measuring alone changes no
//! recorded data.

use crate::meter::{RateMeter, SLOT_MS};
use kafkarium_protocol::ids::{PartitionId, TopicId};
use kafkarium_view::Rate;
use std::collections::{BTreeMap, BTreeSet};

/// The rates by which the offsets of a partition rise.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct PartitionRates {
    pub(crate) high_watermark: Rate,
    pub(crate) log_end: Rate,
}

/// The offsets of a partition at its leader.
#[derive(Debug, Clone, Copy)]
pub(super) struct LeaderOffsets {
    pub(super) high_watermark: i64,
    pub(super) log_end: i64,
}

/// The rate of one kind of offset, over all partitions of a topic.
#[derive(Debug, Clone, Default)]
struct OffsetSumMeter {
    meter: RateMeter,
    records: u64,
    /// The records in the meter's window, by slot and partition.
    recent: BTreeMap<(u64, i32), u64>,
}

impl OffsetSumMeter {
    fn add(&mut self, at_ms: u64, partition: i32, increase: i64) {
        let Ok(records @ 1..) = u64::try_from(increase) else { return };
        self.records = self.records.wrapping_add(records);
        let recent = self.recent.entry((at_ms / SLOT_MS, partition)).or_default();
        *recent = recent.saturating_add(records);
    }

    /// Divides the rate among the partitions with records in its window.
    fn shares(&mut self) -> impl Iterator<Item = (i32, Rate)> {
        let first_slot = self.meter.first_counted_slot().unwrap_or(u64::MAX);
        self.recent.retain(|(slot, _), _| *slot >= first_slot);

        let total = self.recent.values().copied().fold(0, u64::saturating_add);
        let rate = self.meter.rate();
        self.recent
            .iter()
            .map(move |((_, partition), records)| (*partition, rate.scaled(*records, total)))
    }
}

#[derive(Debug, Clone, Default)]
struct TopicMeters {
    offsets: BTreeMap<i32, LeaderOffsets>,
    high_watermarks: OffsetSumMeter,
    log_ends: OffsetSumMeter,
    /// The rates that were returned last; those of other partitions are zero.
    rates: BTreeMap<i32, PartitionRates>,
    divided_at_ms: u64,
}

impl TopicMeters {
    /// Takes a reading, and returns the rates that have changed.
    fn measure(&mut self, at_ms: u64, poll_period_ms: u64) -> Vec<(i32, PartitionRates)> {
        for sum in [&mut self.high_watermarks, &mut self.log_ends] {
            sum.meter.record_polled(at_ms, sum.records, poll_period_ms);
        }

        // New rates update all totals and orders, so they come once in a slot. Further brokers may
        // report at that same time.
        if at_ms != self.divided_at_ms && at_ms / SLOT_MS == self.divided_at_ms / SLOT_MS {
            return Vec::new();
        }
        self.divided_at_ms = at_ms;

        let before = std::mem::take(&mut self.rates);
        for (partition, share) in self.high_watermarks.shares() {
            self.rates.entry(partition).or_default().high_watermark += share;
        }
        for (partition, share) in self.log_ends.shares() {
            self.rates.entry(partition).or_default().log_end += share;
        }

        let ended = before.keys().filter(|partition| !self.rates.contains_key(partition));
        let changed =
            self.rates.iter().filter(|(partition, rates)| before.get(partition) != Some(rates));
        ended
            .map(|partition| (*partition, PartitionRates::default()))
            .chain(changed.map(|(partition, rates)| (*partition, *rates)))
            .collect()
    }
}

/// The measurements behind the rates of all partitions.
#[derive(Debug, Clone, Default)]
pub(super) struct PartitionRateMeters {
    topics: BTreeMap<TopicId, TopicMeters>,
    /// The topics with a report since the last measurement.
    reported: BTreeSet<TopicId>,
}

impl PartitionRateMeters {
    /// Counts the new records in the report of a leader.
    pub(super) fn add_report(&mut self, at_ms: u64, id: PartitionId, reported: LeaderOffsets) {
        self.reported.insert(id.topic);
        let topic = self.topics.entry(id.topic).or_default();
        let known = topic.offsets.entry(id.partition).or_insert(reported);

        // A new leader can begin with a lower high watermark. Its way back adds no records.
        let high_watermark =
            reported.high_watermark.max(known.high_watermark.min(reported.log_end));
        topic.high_watermarks.add(
            at_ms,
            id.partition,
            high_watermark.saturating_sub(known.high_watermark),
        );
        topic.log_ends.add(at_ms, id.partition, reported.log_end.saturating_sub(known.log_end));
        *known = LeaderOffsets { high_watermark, ..reported };
    }

    /// Measures the topics with new reports, and returns the rates that have changed.
    pub(super) fn measure(
        &mut self,
        at_ms: u64,
        poll_period_ms: u64,
    ) -> Vec<(PartitionId, PartitionRates)> {
        let mut changed = Vec::new();
        for id in std::mem::take(&mut self.reported) {
            let Some(topic) = self.topics.get_mut(&id) else { continue };
            let rates = topic.measure(at_ms, poll_period_ms).into_iter();
            changed.extend(rates.map(|(number, rates)| (PartitionId::new(id, number), rates)));
        }
        changed
    }

    pub(super) fn remove(&mut self, id: PartitionId) {
        let Some(topic) = self.topics.get_mut(&id.topic) else { return };
        topic.offsets.remove(&id.partition);
        topic.rates.remove(&id.partition);
        if topic.offsets.is_empty() {
            self.topics.remove(&id.topic);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PARTITIONS: i32 = 12;
    const STOP_MS: u64 = 50_000;

    /// The sum of the rates at each time, of a load that writes to the partitions in turn until
    /// [`STOP_MS`]. Three leaders are polled at different times.
    fn measure_load(per_minute: u64, poll_period_ms: u64) -> Vec<(u64, Rate)> {
        let mut meters = PartitionRateMeters::default();
        let mut rates = BTreeMap::new();
        let mut sums = Vec::new();
        for at_ms in (0..STOP_MS + 20_000).step_by(170) {
            for number in 0..PARTITIONS {
                let phase_ms = u64::from(number.unsigned_abs()) % 3 * 200;
                let age_ms = (at_ms + phase_ms).checked_rem(poll_period_ms).unwrap_or(0);
                let written = at_ms.saturating_sub(age_ms).min(STOP_MS) * per_minute / 60_000;
                let end = 700 + (written.cast_signed() + i64::from(number)) / i64::from(PARTITIONS);
                let offsets = LeaderOffsets { high_watermark: end, log_end: end };
                meters.add_report(at_ms, PartitionId::new(TopicId::NONE, number), offsets);
            }
            rates.extend(meters.measure(at_ms, poll_period_ms));
            sums.push((at_ms, rates.values().map(|rates| rates.log_end).sum()));
        }

        assert!(meters.topics[&TopicId::NONE].log_ends.recent.is_empty());
        (0..PARTITIONS).for_each(|number| meters.remove(PartitionId::new(TopicId::NONE, number)));
        assert!(meters.topics.is_empty());
        sums
    }

    #[test]
    fn a_steady_load_reads_within_a_fifth_and_as_zero_after_its_end() {
        for poll_period_ms in [0, 1_000, 2_000] {
            for per_minute in [12, 20, 60, 180, 600, 60_000] {
                let truth = Rate::mean(per_minute, 60_000);
                for (at_ms, rate) in measure_load(per_minute, poll_period_ms) {
                    let is_right = match at_ms {
                        20_000..STOP_MS => {
                            (truth.scaled(4, 5)..=truth.scaled(6, 5)).contains(&rate)
                        }
                        65_000.. => rate.is_zero(),
                        _ => true,
                    };
                    assert!(is_right, "{rate} of {truth} at {at_ms}, polls of {poll_period_ms}");
                }
            }
        }
    }

    #[test]
    fn a_new_leader_that_regains_the_high_watermark_adds_no_records() {
        let mut meters = PartitionRateMeters::default();
        for (at_ms, high_watermark) in [(0, 900), (1_000, 0), (2_000, 900)] {
            let offsets = LeaderOffsets { high_watermark, log_end: 900 };
            meters.add_report(at_ms, PartitionId::new(TopicId::NONE, 0), offsets);
            assert_eq!(meters.measure(at_ms, 0), []);
        }
    }

    #[test]
    fn people_see_the_fraction_of_a_slow_rate_and_json_has_none() {
        for (per_minute, text, json) in
            [(0, "0", "0"), (15, "0.25", "0"), (60, "1", "1"), (160, "2.7", "3"), (745, "12", "12")]
        {
            let rate = Rate::mean(per_minute, 60_000);
            assert_eq!(rate.to_string(), text);
            assert_eq!(serde_json::json!(rate).to_string(), json);

            let recorded = rmp_serde::to_vec(&rate).expect("a number");
            assert_eq!(rmp_serde::from_slice::<Rate>(&recorded).ok(), Some(rate));
        }
    }
}
