//! How much a broker's clients write and read, and how much time that leaves for flushes.
//!
//! Not here: what is due (`backlog.rs`).

use std::time::{Duration, Instant};

/// The time in which bytes are counted.
pub(crate) const LOAD_WINDOW: Duration = Duration::from_millis(250);
/// A broker is busy while it writes and reads more than this in [`LOAD_WINDOW`].
const BUSY_BYTES: u64 = 4 * 1024 * 1024;
/// A broker that is not busy pauses so many times as long as a flush took, to leave the machine to
/// other programs.
const IDLE_PAUSE_FACTOR: u32 = 2;

/// How busy clients keep a broker.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum ClientLoadLevel {
    /// Little or nothing.
    Idle,
    /// A fraction of the peak load, from 0 to 1.
    Busy(f64),
    /// More than [`StoreOptions::peak_load_bytes`](super::StoreOptions::peak_load_bytes).
    Peak,
}

impl ClientLoadLevel {
    /// The pause after a flush that took so long: flushes get the part of the time that clients
    /// leave. `None`: they leave nothing.
    pub(crate) fn pause_after_flush(self, flush: Duration) -> Option<Duration> {
        match self {
            ClientLoadLevel::Idle => Some(flush * IDLE_PAUSE_FACTOR),
            ClientLoadLevel::Busy(part) => {
                Duration::try_from_secs_f64(flush.as_secs_f64() * part / (1.0 - part)).ok()
            }
            ClientLoadLevel::Peak => None,
        }
    }
}

/// Counts the bytes that a broker writes and reads.
#[derive(Debug)]
pub(crate) struct StorageLoadMeter {
    window_start: Instant,
    bytes: u64,
    /// The bytes in the [`LOAD_WINDOW`] before `since`.
    previous_bytes: u64,
    /// [`StoreOptions::cold_read_bytes`](super::StoreOptions::cold_read_bytes) at the last check.
    cold_read_total: Option<u64>,
}

impl StorageLoadMeter {
    pub(crate) fn new(now: Instant) -> StorageLoadMeter {
        StorageLoadMeter { window_start: now, bytes: 0, previous_bytes: 0, cold_read_total: None }
    }

    pub(crate) fn record_bytes(&mut self, now: Instant, bytes: u64) {
        let passed = now - self.window_start;
        if passed >= LOAD_WINDOW {
            let previous_bytes = if passed < LOAD_WINDOW * 2 { self.bytes } else { 0 };
            *self = StorageLoadMeter { window_start: now, bytes: 0, previous_bytes, ..*self };
        }
        self.bytes += bytes;
    }

    /// Counts what all brokers have read from their files since the last call.
    pub(crate) fn record_cold_reads(&mut self, now: Instant, total_bytes: u64) {
        let previous = self.cold_read_total.replace(total_bytes).unwrap_or(total_bytes);
        self.record_bytes(now, total_bytes - previous);
    }

    /// The load at the last [`StorageLoadMeter::record_bytes`].
    pub(crate) fn level(&self, peak_load_bytes: u64) -> ClientLoadLevel {
        match self.bytes.max(self.previous_bytes) {
            bytes if bytes > peak_load_bytes => ClientLoadLevel::Peak,
            bytes if bytes > BUSY_BYTES => {
                ClientLoadLevel::Busy(bytes as f64 / peak_load_bytes as f64)
            }
            _ => ClientLoadLevel::Idle,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1024 * 1024;

    #[test]
    fn flushes_get_the_time_that_clients_leave() {
        let now = Instant::now();
        let flush = Duration::from_millis(30);
        let rest_ms = |mib: u64| {
            let mut meter = StorageLoadMeter::new(now);
            meter.record_bytes(now, mib * MIB);
            meter.level(20 * MIB).pause_after_flush(flush).map(|rest| rest.as_millis())
        };
        assert_eq!(
            [0, 5, 10, 15, 20, 21].map(rest_ms),
            [Some(60), Some(10), Some(30), Some(90), None, None]
        );
    }

    #[test]
    fn a_reader_of_another_broker_counts_from_the_first_check_on() {
        let now = Instant::now();
        let mut meter = StorageLoadMeter::new(now);
        meter.record_cold_reads(now, 500 * MIB);
        assert_eq!(meter.level(20 * MIB), ClientLoadLevel::Idle);
        meter.record_cold_reads(now, 530 * MIB);
        assert_eq!(meter.level(20 * MIB), ClientLoadLevel::Peak);
    }

    #[test]
    fn a_load_counts_for_two_periods() {
        let now = Instant::now();
        let mut meter = StorageLoadMeter::new(now);
        meter.record_bytes(now, 30 * MIB);
        meter.record_bytes(now + LOAD_WINDOW, 0);
        assert_eq!(meter.level(20 * MIB), ClientLoadLevel::Peak);
        meter.record_bytes(now + LOAD_WINDOW * 2, 0);
        assert_eq!(meter.level(20 * MIB), ClientLoadLevel::Idle);
    }
}
