//! The scales of the charts of producers and groups. Each chart has its own.
//!
//! Invariant: a scale depends only on the columns of its chart, and not on one short peak that a
//! stall explains.

use crate::widgets::sparkline::bar_glyph;
use kafkarium_view::{GroupLagTrend, PARTLY_SILENT, TimeColumns};

/// A producer's usual rate is one that it keeps for this long. It catches up after a stall within
/// the same time. In milliseconds.
const SUSTAINED_MS: u64 = 3_000;
/// The scale ends at this share of the usual rate. That puts the rate well inside the second
/// highest bar, so that small deviations do not show.
const RATE_TOP_PERCENT: u64 = 133;
/// Below this share of its usual rate, a producer may have records that wait.
const STALL_PERCENT: u64 = 90;

/// The chart of a group that keeps up has room for this many times its usual lag. So the records
/// between two commits are a low line, and do not look like a problem.
const USUAL_LAG_FACTOR: u64 = 4;
/// The least end of the scale of a lag that does not grow, in records.
const LAG_TOP_MIN: u64 = 24;

/// The steps from the lowest bar to the highest.
const BAR_STEPS: u64 = crate::glyphs::SPARK.len() as u64 - 1;

/// The values of the lowest and the highest bar.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ChartScale {
    bottom: u64,
    top: u64,
}

impl ChartScale {
    /// The scale from 0 to a value.
    pub(crate) fn up_to(top: u64) -> ChartScale {
        ChartScale { bottom: 0, top }
    }

    /// The scale of a producer, which has room for its peaks unless they follow a stall.
    pub(crate) fn of_rate(chart: &[Option<u64>], columns: TimeColumns) -> ChartScale {
        let sustained_count = columns.count_for(SUSTAINED_MS).max(1);
        let rates = chart.iter().flatten().copied().filter(|rate| *rate > PARTLY_SILENT);
        let mut usual = median(rates);
        for window in chart.windows(sustained_count) {
            if window.iter().all(|rate| *rate > Some(usual)) {
                usual = window.iter().flatten().copied().min().unwrap_or(usual);
            }
        }

        // A stall may have ended just before the first column.
        let mut top = (usual.saturating_mul(RATE_TOP_PERCENT) / 100).max(BAR_STEPS * PARTLY_SILENT);
        let mut since_stall = 0;
        for rate in chart.iter().map(|rate| rate.unwrap_or(0)) {
            since_stall = if rate < usual / 100 * STALL_PERCENT { 0 } else { since_stall + 1 };
            if since_stall > sustained_count {
                top = top.max(rate);
            }
        }
        ChartScale { bottom: 0, top }
    }

    /// The scale of a group. A lag that grows fills it, however large it was before.
    pub(crate) fn of_lag(chart: &[Option<u64>], trend: GroupLagTrend) -> ChartScale {
        let lags = || chart.iter().flatten().copied();
        let highest = lags().max().unwrap_or(0);

        if trend == GroupLagTrend::Grows {
            let lowest = lags().min().unwrap_or(0);
            let step = (highest - lowest).div_ceil(BAR_STEPS).max(1);
            return ChartScale { bottom: lowest.saturating_sub(step), top: highest };
        }

        let usual = if trend >= GroupLagTrend::KeepsUp { median(lags()) } else { 0 };
        let top = highest.max(usual.saturating_mul(USUAL_LAG_FACTOR)).max(LAG_TOP_MIN);
        ChartScale { bottom: 0, top }
    }

    /// The bar of a value. One beyond the scale has the highest bar.
    pub(crate) fn bar(self, value: u64) -> &'static str {
        bar_glyph(value.saturating_sub(self.bottom), (self.top - self.bottom).max(1))
    }
}

/// The median; 0 without values.
fn median(values: impl Iterator<Item = u64>) -> u64 {
    let mut values = Vec::from_iter(values);
    let middle = values.len() / 2;
    if values.is_empty() { 0 } else { *values.select_nth_unstable(middle).1 }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The bars of rates per second, in columns of one second.
    fn rate_bars(rates: &[u64]) -> String {
        let chart = Vec::from_iter(rates.iter().map(|rate| Some(rate * 1_000)));
        let scale = ChartScale::of_rate(&chart, TimeColumns::new(60_000, 60_000, 60));
        chart.iter().flatten().map(|rate| scale.bar(*rate)).collect()
    }

    fn lag_bars(lags: &[u64], trend: GroupLagTrend) -> String {
        let scale = ChartScale::of_lag(&Vec::from_iter(lags.iter().copied().map(Some)), trend);
        lags.iter().map(|lag| scale.bar(*lag)).collect()
    }

    #[test]
    fn a_peak_sets_the_scale_unless_it_follows_a_stall() {
        assert_eq!(rate_bars(&[98, 100, 103, 100, 0, 900, 100, 100]), "▆▆▆▆▁▇▆▆");
        assert_eq!(rate_bars(&[66, 66, 66, 66, 66, 66, 500, 100, 100, 100]), "▄▄▄▄▄▄▇▆▆▆");
        assert_eq!(rate_bars(&[900, 100, 100, 100, 100]), "▇▆▆▆▆", "the stall has left the chart");
        assert_eq!(rate_bars(&[100, 100, 100, 100, 900, 100]), "▂▂▂▂▇▂");
    }

    #[test]
    fn a_growing_lag_rises_and_a_small_one_is_low() {
        let rising = [90_000, 90_200, 90_400, 90_600];
        assert_eq!(lag_bars(&rising, GroupLagTrend::Grows), "▂▄▆▇");
        assert_eq!(lag_bars(&[0, 0, 1, 0], GroupLagTrend::KeepsUp), "▁▁▂▁");
        assert_eq!(lag_bars(&[50, 100, 150, 50], GroupLagTrend::KeepsUp), "▂▃▄▂");
    }
}
