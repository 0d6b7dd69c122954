//! When the records that wait for a group became readable, which gives the age of its lag.
//!
//! Invariant: an age is measured or a lower bound, never extrapolated. It is computed for the time
//! of a view, so it keeps rising while no broker reports.

use kafkarium_view::Measured;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Records that arrive within this time share an entry, in milliseconds.
const RESOLUTION_MS: u64 = 1_000;
/// With more entries, two neighbours are merged.
const ARRIVALS_MAX: usize = 64;

/// Records that became readable together.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Arrival {
    /// When the first of them was first seen.
    pub(super) at_ms: u64,
    /// The offset after the last one.
    pub(super) end: i64,
    /// A sample shortly before did not have them yet. Otherwise they may be much older.
    pub(super) is_observed: bool,
}

impl Arrival {
    pub(crate) fn age(self, now_ms: u64) -> Measured {
        let age_ms = now_ms.saturating_sub(self.at_ms);
        if self.is_observed { Measured::Current(age_ms) } else { Measured::AtLeast(age_ms) }
    }
}

/// The arrivals of the records that a group has not committed in a partition, the oldest first.
/// Recorded states share them.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Arrivals(#[serde(with = "crate::once")] Arc<Vec<Arrival>>);

impl Arrivals {
    /// The arrival of the record at an offset; `None` if it is newer than the last sample.
    pub(super) fn of(&self, offset: i64) -> Option<Arrival> {
        self.0.iter().copied().find(|arrival| arrival.end > offset)
    }

    /// Takes a sample: the group's position, and the high watermark as the end of `newest`.
    pub(super) fn sample(&mut self, position: i64, newest: Arrival) {
        let is_committed = |arrival: &Arrival| arrival.end <= position;
        if self.0.last().is_some_and(|last| last.end == newest.end)
            && !self.0.iter().any(is_committed)
        {
            return;
        }
        let known = Arc::make_mut(&mut self.0);
        known.retain(|arrival| !is_committed(arrival));

        // The log has not grown. After a truncation, the offsets beyond its end will belong to new
        // records.
        if let Some(last) = known.iter().position(|arrival| arrival.end >= newest.end) {
            known.truncate(last + 1);
            known[last].end = newest.end;
            return;
        }

        match known.last_mut() {
            Some(last) if last.is_observed && newest.at_ms < last.at_ms + RESOLUTION_MS => {
                last.end = newest.end
            }
            _ => known.push(newest),
        }
        if known.len() > ARRIVALS_MAX {
            merge_nearest(known, newest.at_ms);
        }
    }

    /// Notes that more time has passed than the cluster's clock shows.
    pub(super) fn mark_as_bounds(&mut self) {
        Arc::make_mut(&mut self.0).iter_mut().for_each(|arrival| arrival.is_observed = false);
    }

    /// Its approximate size in memory.
    pub(super) fn memory_bytes(&self) -> usize {
        self.0.capacity() * size_of::<Arrival>()
    }
}

/// Merges the two neighbours for which that changes an age by the smallest share.
fn merge_nearest(known: &mut Vec<Arrival>, now_ms: u64) {
    // The first entry stays as it is: its time is the one that is shown now.
    let error_permille = |index: &usize| {
        let span_ms = known[index + 2].at_ms.saturating_sub(known[*index].at_ms);
        span_ms * 1_000 / now_ms.saturating_sub(known[*index].at_ms).max(1)
    };
    let Some(index) = (1..known.len() - 2).min_by_key(error_permille) else { return };

    // A lower bound holds for both only with the later time.
    let later = known.remove(index + 1);
    let merged = &mut known[index];
    merged.end = later.end;
    if !(merged.is_observed && later.is_observed) {
        *merged = Arrival { is_observed: false, ..later };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Ten records arrive in each second, and the group stays at offset 0.
    fn arrivals(seconds: u64) -> Arrivals {
        let mut arrivals = Arrivals::default();
        for second in 0..seconds {
            arrivals.sample(
                0,
                Arrival {
                    at_ms: second * 1_000,
                    end: 10 * (second.cast_signed() + 1),
                    is_observed: second > 0,
                },
            );
        }
        arrivals
    }

    fn age(arrivals: &Arrivals, offset: i64, now_ms: u64) -> Option<Measured> {
        arrivals.of(offset).map(|arrival| arrival.age(now_ms))
    }

    #[test]
    fn an_age_rises_after_the_last_write_and_is_a_bound_for_earlier_records() {
        let arrivals = arrivals(30);
        assert_eq!(age(&arrivals, 0, 200_000), Some(Measured::AtLeast(200_000)));
        assert_eq!(age(&arrivals, 105, 200_000), Some(Measured::Current(190_000)));
        assert_eq!(age(&arrivals, 300, 200_000), None);
    }

    #[test]
    fn an_hour_of_lag_fits_in_a_bounded_list_with_a_small_error() {
        let arrivals = arrivals(3_600);
        assert_eq!(arrivals.0.len(), ARRIVALS_MAX);
        for second in (1..3_590_u64).step_by(7) {
            let true_ms = 3_600_000 - second * 1_000;
            let shown_ms = age(&arrivals, second.cast_signed() * 10, 3_600_000)
                .and_then(Measured::value)
                .expect("it waits");
            assert!(
                (true_ms..true_ms * 5 / 4 + RESOLUTION_MS).contains(&shown_ms),
                "{true_ms}: {shown_ms}"
            );
        }
    }

    #[test]
    fn records_after_a_truncation_are_new() {
        let mut arrivals = arrivals(10);
        arrivals.sample(0, Arrival { at_ms: 20_000, end: 35, is_observed: true });
        arrivals.sample(35, Arrival { at_ms: 21_000, end: 50, is_observed: true });
        assert_eq!(age(&arrivals, 35, 22_000), Some(Measured::Current(1_000)));
    }
}
