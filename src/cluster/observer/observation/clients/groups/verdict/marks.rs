//! Marks: the lag in a partition just after the commits of its reader, and the rates between them.

use kafkarium_view::Rate;
use serde::{Deserialize, Serialize};
use std::iter::Sum;

/// The shortest time between two marks, in milliseconds. Commits every five seconds are four
/// seconds apart at times in the polls of an attached cluster.
const PERIOD_MS: u64 = 3_500;
/// A lag rises or falls if it changes by more than this share of what was written, in percent.
const MARGIN_PERCENT: i64 = 3;

/// The records a second that a group commits, and those that are written in the same time.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LagRates {
    pub taken: Rate,
    pub written: Rate,
}

impl Sum for LagRates {
    fn sum<I: Iterator<Item = LagRates>>(rates: I) -> LagRates {
        rates.fold(LagRates::default(), |sum, one| LagRates {
            taken: sum.taken + one.taken,
            written: sum.written + one.written,
        })
    }
}

/// How a lag has changed between two marks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum LagChange {
    Rise,
    Level,
    Fall,
}

/// A partition just after a commit of its reader, or the sum of several.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Mark {
    pub(super) at_ms: u64,
    /// The readable records that the commit has left.
    pub(super) lag: i64,
    /// The offset after the last of them.
    pub(super) end: i64,
    /// Some of them had waited for seconds.
    #[serde(skip)]
    pub(super) has_old_records: bool,
}

impl Mark {
    /// The sums of the lags and the ends; `None` if a partition lacks its mark.
    pub(super) fn total(mut marks: impl Iterator<Item = Option<Mark>>) -> Option<Mark> {
        marks.try_fold(Mark::default(), |sum, mark| {
            let Mark { lag, end, .. } = mark?;
            Some(Mark { lag: sum.lag + lag, end: sum.end + end, ..sum })
        })
    }

    pub(super) fn change_since(self, earlier: Mark) -> LagChange {
        let margin = (self.end - earlier.end).max(1).saturating_mul(MARGIN_PERCENT);
        match (self.lag - earlier.lag).saturating_mul(100) {
            change if change > margin => LagChange::Rise,
            change if change < -margin => LagChange::Fall,
            _ => LagChange::Level,
        }
    }

    fn position(self) -> i64 {
        self.end - self.lag
    }
}

/// The last marks of a partition, the newest first.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Marks([Option<Mark>; 3]);

impl Marks {
    pub(super) fn is_empty(&self) -> bool {
        self.0[0].is_none()
    }

    /// The mark that has `age` newer ones.
    pub(super) fn get(&self, age: usize) -> Option<Mark> {
        self.0[age]
    }

    /// Whether the newest mark is old enough for another one.
    pub(super) fn is_due(&self, at_ms: u64) -> bool {
        self.0[0].is_none_or(|newest| at_ms >= newest.at_ms + PERIOD_MS)
    }

    pub(super) fn push(&mut self, mark: Mark) {
        self.0.rotate_right(1);
        self.0[0] = Some(mark);
    }

    /// Whether the lag has risen between the last two marks.
    pub(super) fn has_risen(&self) -> bool {
        let [Some(newest), Some(previous), _] = self.0 else { return false };
        newest.change_since(previous) == LagChange::Rise
    }

    /// Whether the reader has worked on a backlog here between the last two marks.
    pub(super) fn took_old_records(&self) -> bool {
        let [Some(newest), Some(previous), _] = self.0 else { return false };
        previous.has_old_records && newest.position() > previous.position()
    }

    /// The rates from the oldest mark to the newest; `None` with fewer than two.
    pub(super) fn rates(&self) -> Option<LagRates> {
        let [newest, previous, oldest] = self.0;
        let newest = newest?;
        let oldest = oldest.or(previous)?;

        let period_ms = newest.at_ms.saturating_sub(oldest.at_ms);
        let rate = |records: i64| Rate::mean(records.try_into().unwrap_or(0), period_ms);
        Some(LagRates {
            taken: rate(newest.position() - oldest.position()),
            written: rate(newest.end - oldest.end),
        })
    }
}
