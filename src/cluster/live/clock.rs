//! The monotonic clock of all brokers, which can be paused and slowed down, and which leaves out
//! the times when the machine was stalled or a broker was busy.
//!
//! Invariants: it never goes back. Between two ticks it advances by [`STALL_THRESHOLD`] at most, so
//! no broker sees the jump after a laptop has slept; a late tick removes the rest permanently. The
//! wall clock is never slowed down.
//!
//! Not here: the ticks (the supervisor), when to wait for a broker (`busy_brokers.rs`), and timers
//! (the brokers' threads use [`LiveClock::real_deadline`]).

use kafkarium_base::time::{Instant, WallTime};
use parking_lot::RwLock;
use std::ops::Range;
use std::time::{Duration, Instant as RealInstant};

/// How often the supervisor ticks.
pub(crate) const TICK_INTERVAL: Duration = Duration::from_millis(50);
/// A tick that is late by more than this means that the machine was stalled.
pub(crate) const STALL_THRESHOLD: Duration = Duration::from_millis(100);
/// The longest time between two ticks that is no stall.
pub(crate) const TICK_GAP_MAX: Duration = TICK_INTERVAL.saturating_add(STALL_THRESHOLD);
/// While the clock waits for a broker, a thread whose timer is nearly due sleeps at least this
/// long.
const SLEEP_WHILE_WAITING_MIN: Duration = Duration::from_millis(5);
/// A tick that is late by more than this shows a busy machine. A shorter stall than
/// [`STALL_THRESHOLD`] is enough to make a write look slow.
const BUSY_THRESHOLD: Duration = Duration::from_millis(40);
/// An announced stop of the process begins within this time, or not at all: the system ignores it
/// without a shell that controls jobs.
const PROCESS_STOP_WITHIN: Duration = Duration::from_secs(1);
/// Thousandths: as fast as real time.
pub(crate) const NORMAL_SPEED: u32 = 1_000;

/// The clock of a live cluster.
#[derive(Debug)]
pub(crate) struct LiveClock {
    state: RwLock<LiveClockState>,
}

#[derive(Debug, Clone)]
struct LiveClockState {
    /// Cluster time at `since`.
    base: Instant,
    /// The real moment from which on cluster time has run at `speed_permille`.
    since: RealInstant,
    speed_permille: u32,
    is_paused: bool,
    last_tick: RealInstant,
    /// Cluster time at the last tick that showed a busy machine.
    busy_at: Option<Instant>,
    /// A gap between ticks that begins before this moment is the user's stop of the process.
    stop_expected_until: Option<RealInstant>,
    /// The real time in which the clock stands still for a busy broker.
    wait: Option<Range<RealInstant>>,
}

impl LiveClockState {
    /// Cluster time at a real moment.
    fn time_at(&self, real: RealInstant) -> Instant {
        if self.is_paused {
            return self.base;
        }
        // At most what the next tick accepts.
        let real = real.min(self.last_tick + TICK_GAP_MAX);
        let waited = match &self.wait {
            Some(wait) => real.min(wait.end).saturating_duration_since(wait.start.max(self.since)),
            None => Duration::ZERO,
        };

        let elapsed = real.saturating_duration_since(self.since).saturating_sub(waited);
        self.base + elapsed * self.speed_permille / NORMAL_SPEED
    }

    /// When the machine was last busy, as seen at a real moment. An overdue tick counts already,
    /// because other threads may resume before the one that ticks.
    fn last_busy_at(&self, real: RealInstant) -> Option<Instant> {
        let is_overdue = real > self.last_tick + TICK_INTERVAL + BUSY_THRESHOLD;
        if is_overdue { Some(self.time_at(real)) } else { self.busy_at }
    }

    /// Makes a real moment the new origin, so that a change of the speed or a pause affects only
    /// the time after it.
    fn rebase(&mut self, real: RealInstant) {
        self.base = self.time_at(real);
        self.since = real;
    }
}

impl Default for LiveClock {
    fn default() -> LiveClock {
        let now = RealInstant::now();
        LiveClock {
            state: RwLock::new(LiveClockState {
                base: Instant::ZERO,
                since: now,
                speed_permille: NORMAL_SPEED,
                is_paused: false,
                last_tick: now,
                busy_at: None,
                stop_expected_until: None,
                wait: None,
            }),
        }
    }
}

impl LiveClock {
    fn state(&self) -> LiveClockState {
        self.state.read().clone()
    }

    /// Changes the state. `change` gets the real time, which is read under the lock so that it
    /// never goes back.
    fn update<R>(&self, change: impl FnOnce(&mut LiveClockState, RealInstant) -> R) -> R {
        let mut state = self.state.write();
        let now = RealInstant::now();
        change(&mut state, now)
    }

    /// Cluster time now.
    pub(crate) fn now(&self) -> Instant {
        self.state().time_at(RealInstant::now())
    }

    /// Wall time now, `skew_ms` milliseconds off.
    pub(crate) fn wall_time(&self, skew_ms: i64) -> WallTime {
        WallTime(kafkarium_net::wall_ms().saturating_add(skew_ms))
    }

    /// The real moment at which cluster time will be `at`, if its speed does not change; `None`
    /// while time is paused.
    pub(crate) fn real_deadline(&self, at: Instant) -> Option<RealInstant> {
        let state = self.state();
        if state.is_paused {
            return None;
        }
        let real = RealInstant::now();
        let left = at.duration_since(state.time_at(real));
        let real_left = left * NORMAL_SPEED / state.speed_permille;
        if state.wait.is_some_and(|wait| wait.contains(&real)) {
            return Some(real + real_left.max(SLEEP_WHILE_WAITING_MIN));
        }
        Some(real + real_left)
    }

    /// Lets the clock stand still in a span of real time, instead of the previous one. A part that
    /// has already passed does not count.
    pub(crate) fn set_wait(&self, wait: Option<Range<RealInstant>>) {
        self.update(|state, now| {
            state.rebase(now);
            state.wait = wait;
        });
    }

    /// Pauses or resumes time. False if nothing changes.
    pub(crate) fn set_paused(&self, is_paused: bool) -> bool {
        self.update(|state, now| {
            let changes = state.is_paused != is_paused;
            if changes {
                state.rebase(now);
                state.is_paused = is_paused;
            }
            changes
        })
    }

    /// Whether time is paused.
    pub(crate) fn is_paused(&self) -> bool {
        self.state().is_paused
    }

    /// Sets the speed in thousandths of real time.
    ///
    /// # Panics
    /// If it is zero: that is what pausing is for.
    pub(crate) fn set_speed(&self, permille: u32) {
        assert!(permille > 0, "time that does not run is paused");
        self.update(|state, now| {
            state.rebase(now);
            state.speed_permille = permille;
        });
    }

    /// The speed in thousandths of real time.
    pub(crate) fn speed_permille(&self) -> u32 {
        self.state().speed_permille
    }

    /// The cluster time at which the machine last held up this process.
    pub(crate) fn last_busy_at(&self) -> Option<Instant> {
        self.state().last_busy_at(RealInstant::now())
    }

    /// Notes that the user is about to stop the process. Cluster time leaves out the gap like a
    /// stall, but [`LiveClock::detect_stall`] does not return it.
    pub(crate) fn announce_process_stop(&self) {
        self.update(|state, now| state.stop_expected_until = Some(now + PROCESS_STOP_WITHIN));
    }

    /// To be called each [`TICK_INTERVAL`]. Returns how long the machine was stalled, if it was.
    pub(crate) fn detect_stall(&self) -> Option<Duration> {
        self.update(|state, now| {
            let delay =
                now.saturating_duration_since(state.last_tick).saturating_sub(TICK_INTERVAL);
            let is_expected =
                state.stop_expected_until.is_some_and(|until| state.last_tick < until);
            let stalled = (delay > STALL_THRESHOLD && !is_expected).then_some(delay);

            state.busy_at = state.last_busy_at(now);
            // `rebase` sees the old tick and so keeps the excess out.
            state.rebase(now);
            state.last_tick = now;
            stalled
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A clock and the moment that its state calls now.
    fn state() -> (LiveClockState, RealInstant) {
        let clock = LiveClock::default();
        let state = clock.state();
        let since = state.since;
        (state, since)
    }

    #[test]
    fn a_slowed_clock_runs_slower_and_a_paused_one_stands() {
        let (mut state, start) = state();
        let at = |n: u64| start + Duration::from_millis(n);
        state.last_tick = at(1_000);
        assert_eq!(state.time_at(at(100)).as_millis(), 100);
        state.rebase(at(100));
        state.speed_permille = 100;
        assert_eq!(state.time_at(at(1_100)).as_millis(), 200);
        state.rebase(at(1_100));
        state.is_paused = true;
        assert_eq!(state.time_at(at(9_000)).as_millis(), 200);
    }

    #[test]
    fn a_wait_for_a_broker_is_left_out_of_cluster_time() {
        let (mut state, start) = state();
        let at = |n: u64| start + Duration::from_millis(n);
        state.last_tick = at(1_000);
        state.wait = Some(at(100)..at(600));
        assert_eq!([50, 300, 700].map(|ms| state.time_at(at(ms)).as_millis()), [50, 100, 200]);

        state.rebase(at(300));
        assert_eq!([400, 700].map(|ms| state.time_at(at(ms)).as_millis()), [100, 200]);
    }

    #[test]
    fn an_announced_stop_is_no_stall_but_a_later_gap_is() {
        let clock = LiveClock::default();
        let gap = Duration::from_secs(5);

        clock.announce_process_stop();
        clock.update(|state, _| state.last_tick -= gap);
        assert_eq!(clock.detect_stall(), None);

        clock.update(|state, _| {
            state.last_tick -= gap;
            state.stop_expected_until = Some(state.last_tick);
        });
        assert!(clock.detect_stall().is_some());
    }

    #[test]
    fn a_stall_is_left_out_of_cluster_time() {
        let clock = LiveClock::default();
        clock.update(|state, now| {
            let ago = now - Duration::from_secs(5);
            state.since = ago;
            state.last_tick = ago;
        });
        let before = clock.now();
        assert!(before.as_millis() <= 150, "nobody sees the jump: {before}");
        assert_eq!(clock.last_busy_at(), Some(before), "it is known before the tick");
        let stalled = clock.detect_stall().expect("a stall");
        assert!(stalled >= Duration::from_millis(4_900));
        assert!(clock.now() >= before && clock.now().as_millis() < 1_000);
        assert_eq!(clock.detect_stall(), None);
    }
}
