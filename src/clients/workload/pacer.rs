//! Computes how many records are due: a steady rate on the cluster's clock.
//!
//! Invariants: the average is exactly the rate, for steps of any length. There is no burst after a
//! pause.
//!
//! Not here: clocks.

use std::time::Duration;

/// The most missed time that is made up for: earlier records are not sent later.
const CATCH_UP_MAX: Duration = Duration::from_millis(500);
/// The longest wait of a slow load.
const DELAY_MAX: Duration = Duration::from_secs(1);

/// The speed of cluster time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClockSpeed {
    /// Thousandths; 0 while it is paused.
    pub permille: u32,
}

impl Default for ClockSpeed {
    fn default() -> ClockSpeed {
        ClockSpeed { permille: 1_000 }
    }
}

/// Computes how many records are due at a constant rate.
#[derive(Debug, Clone)]
pub struct RecordPacer {
    /// Cluster time from one record to the next.
    interval: Duration,
    /// Cluster time that has passed since the last record.
    passed: Duration,
}

impl RecordPacer {
    /// A record each `interval`, the first at once.
    pub fn new(interval: Duration) -> RecordPacer {
        let interval = interval.max(Duration::from_nanos(1));
        RecordPacer { interval, passed: interval }
    }

    /// How many records are due after this much more real time.
    pub(crate) fn take_due_count(&mut self, elapsed: Duration, speed: ClockSpeed) -> u64 {
        // The wait that `next_delay` has asked for is not missed time, even if it ends late.
        let counted_max = CATCH_UP_MAX.max(2 * self.interval.min(DELAY_MAX));
        self.passed += elapsed.min(counted_max) * speed.permille / 1_000;

        let due = self.passed.as_nanos() / self.interval.as_nanos();
        let due = u64::try_from(due).unwrap_or(u64::MAX);
        let left = self.passed.as_nanos() % self.interval.as_nanos();
        self.passed = Duration::from_nanos(u64::try_from(left).expect("less than an interval"));
        due
    }

    /// How long to wait: until the next record of a slow load, or `tick` for a fast one, so that
    /// its records go in batches.
    pub(crate) fn next_delay(&self, tick: Duration, speed: ClockSpeed) -> Duration {
        let left = self.interval.saturating_sub(self.passed);
        // In real time; a paused clock is checked again after a tick.
        let real = left.checked_mul(1_000).map_or(left, |left| left / speed.permille.max(1));
        if speed.permille == 0 { tick } else { real.clamp(tick, tick.max(DELAY_MAX)) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_average_rate_is_exact_for_any_step_length() {
        let mut pacer = RecordPacer::new(Duration::from_millis(7));
        let steps = [1, 13, 40, 2, 99, 7];
        let sent: u64 = steps
            .iter()
            .cycle()
            .take(600)
            .map(|step| pacer.take_due_count(Duration::from_millis(*step), ClockSpeed::default()))
            .sum();
        let passed: u64 = steps.iter().sum::<u64>() * 100;
        assert_eq!(sent, passed / 7 + 1, "the first one is due at once");
    }

    #[test]
    fn a_slow_load_that_waits_as_long_as_asked_keeps_its_rate() {
        for interval_s in [1, 5, 60] {
            let mut pacer = RecordPacer::new(Duration::from_secs(interval_s));
            let mut passed = Duration::ZERO;
            let mut sent = 0;
            while passed < Duration::from_mins(10) {
                let delay = pacer.next_delay(Duration::from_millis(100), ClockSpeed::default());
                passed += delay;
                sent += pacer.take_due_count(delay, ClockSpeed::default());
            }
            assert_eq!(sent, 600 / interval_s + 1);
        }
    }

    #[test]
    fn slowed_time_sends_less_and_paused_time_nothing() {
        let mut pacer = RecordPacer::new(Duration::from_millis(10));
        assert_eq!(
            pacer.take_due_count(Duration::from_millis(400), ClockSpeed { permille: 100 }),
            5
        );
        assert_eq!(pacer.take_due_count(Duration::from_millis(400), ClockSpeed { permille: 0 }), 0);
        assert_eq!(
            pacer.next_delay(Duration::from_millis(100), ClockSpeed { permille: 0 }),
            Duration::from_millis(100)
        );
    }

    #[test]
    fn a_machine_that_slept_causes_no_burst() {
        let mut pacer = RecordPacer::new(Duration::from_millis(1));
        assert!(pacer.take_due_count(Duration::from_hours(1), ClockSpeed::default()) <= 501);
    }

    #[test]
    fn slow_loads_wait_for_their_next_record_and_fast_ones_for_a_tick() {
        let tick = Duration::from_millis(100);
        let mut slow = RecordPacer::new(Duration::from_millis(400));
        slow.take_due_count(Duration::ZERO, ClockSpeed::default());
        assert_eq!(slow.next_delay(tick, ClockSpeed::default()), Duration::from_millis(400));
        let mut fast = RecordPacer::new(Duration::from_millis(5));
        fast.take_due_count(Duration::ZERO, ClockSpeed::default());
        assert_eq!(fast.next_delay(tick, ClockSpeed::default()), tick);
    }
}
