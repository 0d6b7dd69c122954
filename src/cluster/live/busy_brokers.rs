//! Decides when the cluster's clock waits for a busy broker.
//!
//! A broker does all its work on the thread that sends its heartbeats, where Kafka has many
//! threads. So that a long step does not look like a failure, the clock stands still during it.
//!
//! Invariants: the clock waits for [`WAIT_MAX`] at a time, and for [`WAIT_PER_MINUTE_MAX`] in any
//! minute, so a broker that hangs is still fenced. A stall of the whole machine counts for no
//! broker. All times are real ones.
//!
//! Not here: which brokers are busy (`mailbox.rs`), and the clock itself (`clock.rs`).

use crate::clock::{TICK_GAP_MAX, TICK_INTERVAL};
use kafkarium_protocol::ids::BrokerId;
use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::time::{Duration, Instant};

/// The clock stands still once a broker has not checked its timers for this long. It is clearly
/// below the 100 ms by which the response to a voter's fetch may be late.
const BUSY_THRESHOLD: Duration = Duration::from_millis(60);
/// The end of a step of this length needs a review. After a shorter one, the next tick comes before
/// the clock would begin to wait.
pub(crate) const REVIEWED_STEP_MIN: Duration = BUSY_THRESHOLD.saturating_sub(TICK_INTERVAL);
/// A shorter busy period counts for no report.
const REPORTED_PERIOD_MIN: Duration = Duration::from_millis(100);
const WAIT_MAX: Duration = Duration::from_secs(5);
const WAIT_PER_MINUTE_MAX: Duration = Duration::from_secs(15);
const MINUTE: Duration = Duration::from_mins(1);
/// A broker gets one report in this time at most. It sums up the busy periods since the last one.
const REPORT_INTERVAL: Duration = Duration::from_secs(10);
/// Busy periods that add up to less within [`REPORT_INTERVAL`] get no report.
const REPORT_THRESHOLD: Duration = Duration::from_millis(200);

/// A time in which a broker does not check its timers.
#[derive(Debug)]
struct BusyPeriod {
    since: Instant,
    /// Its length at the last review, without stalls of the machine.
    length: Duration,
    /// The clock has waited for it as long as it may.
    is_over_limit: bool,
}

/// The busy periods of a broker that have ended since its last report.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct BusyReport {
    /// Their total length.
    pub duration: Duration,
    pub count: u32,
    /// When the first one ended.
    first_end: Instant,
}

/// The state behind the clock's waits.
#[derive(Debug, Default)]
pub(crate) struct BusyBrokerTracker {
    periods: BTreeMap<BrokerId, BusyPeriod>,
    reviewed_at: Option<Instant>,
    /// The result of the last review.
    planned_wait: Option<Range<Instant>>,
    /// How long the clock has waited without a break.
    current_wait: Duration,
    /// The waits of the last minute, in pieces from one review to the next.
    recent_waits: VecDeque<Range<Instant>>,
    unreported: BTreeMap<BrokerId, BusyReport>,
    reported_at: BTreeMap<BrokerId, Instant>,
}

impl BusyBrokerTracker {
    /// Returns the time in which the clock has to stand still, unless another review comes first.
    /// `busy_since` has the last check of the timers for each broker that is working now.
    ///
    /// It has to be called at each tick of the clock, and when a broker ends a long step.
    pub(crate) fn review(
        &mut self,
        now: Instant,
        busy_since: &BTreeMap<BrokerId, Instant>,
    ) -> Option<Range<Instant>> {
        // After a longer gap, the whole process has been held up.
        let last_review = self.reviewed_at.replace(now).unwrap_or(now);
        let passed = if now - last_review <= TICK_GAP_MAX { last_review..now } else { now..now };

        self.record_wait(&passed);
        self.update_periods(&passed, busy_since);

        let is_waiting = self.wait_start().is_some_and(|start| start <= now);
        if is_waiting && self.wait_left(now).is_zero() {
            for period in self.periods.values_mut() {
                period.is_over_limit |= period.since + BUSY_THRESHOLD <= now;
            }
            self.current_wait = Duration::ZERO;
        } else if !is_waiting {
            self.current_wait = Duration::ZERO;
        }

        let start = self.wait_start().map(|start| start.max(now));
        self.planned_wait = start.map(|start| start..start + self.wait_left(now));
        self.planned_wait.clone()
    }

    /// Counts the part of the planned wait that has passed against the limits.
    fn record_wait(&mut self, passed: &Range<Instant>) {
        while self.recent_waits.front().is_some_and(|wait| wait.end + MINUTE <= passed.end) {
            self.recent_waits.pop_front();
        }

        let Some(planned) = &self.planned_wait else { return };
        let wait = planned.start.max(passed.start)..planned.end.min(passed.end);
        if !wait.is_empty() {
            self.current_wait += wait.end - wait.start;
            self.recent_waits.push_back(wait);
        }
    }

    /// Adds the time that has passed to the busy periods, and removes those that have ended.
    fn update_periods(
        &mut self,
        passed: &Range<Instant>,
        busy_since: &BTreeMap<BrokerId, Instant>,
    ) {
        let now = passed.end;
        for (broker, mut period) in std::mem::take(&mut self.periods) {
            period.length += now - passed.start;
            if busy_since.get(&broker) == Some(&period.since) {
                self.periods.insert(broker, period);
            } else if period.length >= REPORTED_PERIOD_MIN {
                let empty = BusyReport { duration: Duration::ZERO, count: 0, first_end: now };
                let report = self.unreported.entry(broker).or_insert(empty);
                report.duration += period.length;
                report.count += 1;
            }
        }

        for (&broker, &since) in busy_since {
            let length = now.saturating_duration_since(since.max(passed.start));
            self.periods.entry(broker).or_insert(BusyPeriod {
                since,
                length,
                is_over_limit: false,
            });
        }
    }

    /// When the first of the working brokers counts as busy.
    fn wait_start(&self) -> Option<Instant> {
        let awaited = self.periods.values().filter(|period| !period.is_over_limit);
        awaited.map(|period| period.since + BUSY_THRESHOLD).min()
    }

    /// How much longer the clock may wait.
    fn wait_left(&self, now: Instant) -> Duration {
        let recent = self.recent_waits.iter().filter(|wait| wait.end + MINUTE > now);
        let in_last_minute: Duration = recent.map(|wait| wait.end - wait.start).sum();
        let left_this_time = WAIT_MAX.saturating_sub(self.current_wait);
        left_this_time.min(WAIT_PER_MINUTE_MAX.saturating_sub(in_last_minute))
    }

    /// The reports that are due.
    pub(crate) fn take_reports(&mut self, now: Instant) -> Vec<(BrokerId, BusyReport)> {
        self.reported_at.retain(|_, at| now < *at + REPORT_INTERVAL);

        let is_due = |broker: &BrokerId, report: &BusyReport| {
            report.duration >= REPORT_THRESHOLD && !self.reported_at.contains_key(broker)
        };
        let unreported = self.unreported.iter().map(|(broker, report)| (*broker, *report));
        let due: Vec<_> = unreported.filter(|(broker, report)| is_due(broker, report)).collect();
        for (broker, _) in &due {
            self.unreported.remove(broker);
            self.reported_at.insert(*broker, now);
        }

        self.unreported.retain(|_, report| {
            report.duration >= REPORT_THRESHOLD || now < report.first_end + REPORT_INTERVAL
        });
        due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TICK_MS: u64 = 50;

    /// What the clock has done, in milliseconds from the start.
    #[derive(Default)]
    struct Outcome {
        waits: Vec<Range<u64>>,
        /// The broker, the duration and the count of each report.
        reports: Vec<(i32, u128, u32)>,
    }

    /// Reviews at each of the given moments, while brokers have steps at the given times.
    fn run_at(moments: impl Iterator<Item = u64>, steps: &[(i32, Range<u64>)]) -> Outcome {
        let start = Instant::now();
        let at = |ms| start + Duration::from_millis(ms);
        let ms = |moment: Instant| u64::try_from((moment - start).as_millis()).expect("small");

        let mut tracker = BusyBrokerTracker::default();
        let mut outcome = Outcome::default();
        let mut planned: Option<Range<Instant>> = None;
        for now_ms in moments {
            let wait = planned.map(|wait| ms(wait.start)..ms(wait.end).min(now_ms));
            match (wait.filter(|wait| !wait.is_empty()), outcome.waits.last_mut()) {
                (Some(wait), Some(last)) if last.end == wait.start => last.end = wait.end,
                (wait, _) => outcome.waits.extend(wait),
            }

            let working = steps.iter().filter(|(_, step)| step.contains(&now_ms));
            let busy_since = working.map(|(id, step)| (BrokerId(*id), at(step.start))).collect();
            planned = tracker.review(at(now_ms), &busy_since);

            for (broker, report) in tracker.take_reports(at(now_ms)) {
                outcome.reports.push((broker.0, report.duration.as_millis(), report.count));
            }
        }
        outcome
    }

    fn run(steps: &[(i32, Range<u64>)]) -> Outcome {
        run_at((0..2_400).map(|tick| tick * TICK_MS), steps)
    }

    #[test]
    fn the_clock_waits_from_60_ms_into_a_step_until_its_end() {
        let outcome = run(&[(1, 0..100), (1, 100..200), (2, 20_020..21_500), (3, 40_000..40_150)]);
        assert_eq!(outcome.waits, [60..100, 160..200, 20_080..21_500, 40_060..40_150]);
        assert_eq!(outcome.reports, [(1, 200, 2), (2, 1_480, 1)]);
    }

    #[test]
    fn a_broker_that_hangs_is_waited_for_once_and_others_still_are() {
        let outcome = run(&[(1, 0..90_000), (2, 3_000..7_000), (2, 30_000..31_000)]);
        assert_eq!(outcome.waits, [60..5_060, 30_060..31_000]);
        assert_eq!(outcome.reports, [(2, 4_000, 1), (2, 1_000, 1), (1, 90_000, 1)]);
    }

    #[test]
    fn repeated_long_steps_get_a_quarter_of_any_minute_and_a_few_reports() {
        let steps =
            Vec::from_iter((0..100).map(|second| (1, second * 1_000..(second + 1) * 1_000)));
        let outcome = run(&steps);

        let waited_in = |minute: Range<u64>| -> u64 {
            let overlap = |wait: &Range<u64>| {
                wait.end.min(minute.end).saturating_sub(wait.start.max(minute.start))
            };
            outcome.waits.iter().map(overlap).sum()
        };
        assert_eq!(waited_in(0..60_000), 15_000);
        assert!(waited_in(60_000..120_000) > 10_000, "it waits again in the next minute");
        assert!((0..60_000).step_by(100).all(|from| waited_in(from..from + 60_000) <= 15_000));

        assert_eq!(outcome.reports.len(), 11);
        assert_eq!(outcome.reports.iter().map(|(_, _, count)| count).sum::<u32>(), 100);
    }

    #[test]
    fn a_stall_of_the_machine_makes_no_broker_busy() {
        let moments = [0, 50].into_iter().chain((600..900).map(|tick| tick * TICK_MS));
        let steps = [(1, 40..30_010), (2, 70..30_010), (1, 31_000..35_000)];
        let outcome = run_at(moments, &steps);
        assert_eq!(outcome.waits.last(), Some(&(31_060..35_000)));
        assert_eq!(outcome.reports, [(1, 4_000, 1)]);
    }
}
