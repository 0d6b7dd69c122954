//! A broker's clock in a simulated cluster. It can be faster or slower than the simulation's clock,
//! and never goes back.
//!
//! Invariants: without drift both are the same. A timer never expires early.

use super::World;
use kafkarium_base::time::{Instant, WallTime};
use kafkarium_engine::observe::BrokerSnapshot;
use kafkarium_protocol::ids::BrokerId;

/// Wall time at the start of every simulation, in milliseconds: some day in 2026.
const WALL_START_MS: i64 = 1_790_000_000_000;
const MILLION: i128 = 1_000_000;

/// A simulated broker's monotonic clock, which may run faster or slower than the simulation's.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct DriftingClock {
    /// It runs faster by so many parts in a million.
    drift_ppm: i64,
    /// Since when, by the simulation's clock.
    since: Instant,
    /// The same moment by its own.
    local_since: Instant,
}

impl DriftingClock {
    /// From now on it runs faster by so many parts in a million; slower if negative.
    pub(crate) fn set_drift(&mut self, now: Instant, drift_ppm: i64) {
        self.local_since = self.local_time(now);
        self.since = now;
        self.drift_ppm = drift_ppm;
    }

    /// Its time at a moment of the simulation.
    pub(crate) fn local_time(&self, now: Instant) -> Instant {
        let passed = i128::from(now.0) - i128::from(self.since.0);
        let local_elapsed = passed + passed * i128::from(self.drift_ppm) / MILLION;
        saturating_instant(i128::from(self.local_since.0) + local_elapsed)
    }

    /// The first moment of the simulation at which it shows at least this; [`Instant::NEVER`] if
    /// there is none.
    pub(crate) fn to_sim_time(self, local: Instant) -> Instant {
        let local_elapsed = i128::from(local.0) - i128::from(self.local_since.0);
        let pace = MILLION + i128::from(self.drift_ppm);
        let passed = (local_elapsed * MILLION).div_euclid(pace);

        // Rounding is off by two at most.
        let mut at = saturating_instant(i128::from(self.since.0) + passed - 2);
        while self.local_time(at) < local && at < Instant::NEVER {
            at = Instant(at.0 + 1);
        }
        at
    }
}

impl World {
    /// Converts the times in a broker's snapshot to the simulation's clock, so that a drift does
    /// not look like a slow link.
    pub(crate) fn remove_clock_drift(&self, snapshot: &mut BrokerSnapshot) {
        let convert = |id: BrokerId, time_ms: &mut u64| {
            if let Some(node) = self.nodes.get(&id) {
                *time_ms = node.clock.to_sim_time(Instant::from_millis(*time_ms)).as_millis();
            }
        };

        let BrokerSnapshot { broker, io, replicas, .. } = snapshot;
        for (sender, received) in &mut io.received {
            convert(*sender, &mut received.newest.sent_at_ms);
            convert(*broker, &mut received.arrived_at_ms);
            if let Some((sent_at_ms, arrived_at_ms)) = &mut received.last_fetch_response_ms {
                convert(*sender, sent_at_ms);
                convert(*broker, arrived_at_ms);
            }
        }

        let sends = io.sent.values_mut().map(|stamp| &mut stamp.sent_at_ms);
        let writes = io
            .last_write_ms
            .iter_mut()
            .flat_map(|(start_ms, end_ms)| [start_ms, end_ms])
            .chain(&mut io.oldest_pending_write_ms);
        for time_ms in sends.chain(writes).chain(&mut io.last_data_request_ms) {
            convert(*broker, time_ms);
        }

        for replica in replicas {
            let caught_up = replica.last_caught_up.iter_mut().map(|(_, at)| at);
            for time in caught_up.chain(&mut replica.stalled_since) {
                *time = self.nodes[broker].clock.to_sim_time(*time);
            }
        }
    }
}

fn saturating_instant(nanos: i128) -> Instant {
    Instant(u64::try_from(nanos.max(0)).unwrap_or(u64::MAX))
}

/// Wall time at a moment of the virtual clock.
pub fn wall_time(now: Instant) -> WallTime {
    WallTime(
        WALL_START_MS + i64::try_from(now.as_millis()).expect("a run shorter than a million years"),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_clock_never_shows_a_time_at_the_end_of_its_range() {
        let mut clock = DriftingClock::default();
        clock.set_drift(Instant::ZERO, -30_000);
        assert_eq!(clock.to_sim_time(Instant(u64::MAX - 1)), Instant::NEVER);
    }

    #[test]
    fn a_clock_without_drift_is_the_worlds() {
        let clock = DriftingClock::default();
        for nanos in [0, 1, 999_999_937] {
            assert_eq!(
                (clock.local_time(Instant(nanos)), clock.to_sim_time(Instant(nanos))),
                (Instant(nanos), Instant(nanos))
            );
        }
    }

    #[test]
    fn it_never_goes_back_and_wakes_are_never_too_early() {
        let mut clock = DriftingClock::default();
        let mut before = Instant::ZERO;
        for (second, drift) in (1..).zip([30_000, -30_000, 0, 17, -999]) {
            let now = Instant(second * 1_000_000_007);
            clock.set_drift(now, drift);
            assert!(clock.local_time(now) >= before);
            for local in (0..5_000).map(|step| Instant(clock.local_time(now).0 + step * 7_919)) {
                let at = clock.to_sim_time(local);
                assert!(
                    clock.local_time(at) >= local
                        && (at == now || clock.local_time(Instant(at.0 - 1)) < local)
                );
            }
            before = clock.local_time(Instant(now.0 + 1_000_000_006));
        }
    }
}
