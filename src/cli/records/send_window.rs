//! How many bytes of records `produce` sends ahead of their acknowledgements: what the network
//! carries in a second or two. The timeout of a record starts when it is read from the input, so
//! with a slow network most records would time out if the whole input were read at once.
//!
//! Invariant: the window grows only while acknowledgements arrive quickly, by the acknowledged
//! bytes.

use std::time::Duration;

/// The initial limit of in-flight bytes.
const INITIAL_BYTES: usize = 512 << 10;
/// The smallest limit.
const MIN_BYTES: usize = 128 << 10;
/// The largest limit: more would only fill memory.
const MAX_BYTES: usize = 64 << 20;
/// An acknowledgement within this time raises the limit.
const FAST_ACK: Duration = Duration::from_secs(1);
/// An acknowledgement that takes longer lowers the limit.
const SLOW_ACK: Duration = Duration::from_secs(3);

/// An adaptive limit for the bytes of records in flight.
#[derive(Debug)]
pub(crate) struct ProduceInFlightLimit {
    size: usize,
    in_flight: usize,
}

impl Default for ProduceInFlightLimit {
    fn default() -> ProduceInFlightLimit {
        ProduceInFlightLimit { size: INITIAL_BYTES, in_flight: 0 }
    }
}

impl ProduceInFlightLimit {
    /// Whether another record may be taken, however large.
    pub(crate) fn has_capacity(&self) -> bool {
        self.in_flight < self.size
    }

    /// Counts the bytes of a sent record.
    pub(crate) fn on_sent(&mut self, bytes: usize) {
        self.in_flight += bytes;
    }

    /// Counts a completed record, and adapts the limit to its latency.
    pub(crate) fn on_completed(&mut self, bytes: usize, latency: Duration) {
        self.in_flight -= bytes;
        if latency <= FAST_ACK {
            self.size = (self.size + bytes).min(MAX_BYTES);
        } else if latency > SLOW_ACK {
            self.size = self.size.saturating_sub(bytes).max(MIN_BYTES);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Fills the window again and again with records of 1 KiB over a line of so many bytes a
    /// second.
    fn settled_size(bytes_per_s: usize) -> usize {
        let mut window = ProduceInFlightLimit::default();
        for _ in 0..20 {
            let mut sent = 0;
            while window.has_capacity() {
                window.on_sent(1 << 10);
                sent += 1;
            }
            let after = Duration::from_secs_f64((sent << 10) as f64 / bytes_per_s as f64);
            (0..sent).for_each(|_| window.on_completed(1 << 10, after));
        }
        window.size
    }

    #[test]
    fn the_window_settles_at_a_few_seconds_of_bandwidth() {
        for bytes_per_s in [100_000, 200_000, 600_000, 5_000_000] {
            let seconds = settled_size(bytes_per_s) as f64 / bytes_per_s as f64;
            assert!((0.5..=4.0).contains(&seconds), "{seconds} s at {bytes_per_s}");
        }
        assert_eq!(settled_size(500_000_000), MAX_BYTES);
    }
}
