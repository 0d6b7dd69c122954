//! How many bytes of records a job sends ahead of their acknowledgements: what the network carries
//! in a second or two. The timeout of a record starts when it is taken from the source, so with a
//! slow network most records would time out if the whole input were read at once.
//!
//! Invariants: the window grows only while acknowledgements arrive quickly, by the acknowledged
//! bytes. It reaches from the oldest record without a result to the newest one. So it also bounds
//! the memory of records that share the buffers of their input.

use std::collections::VecDeque;

/// The initial size of the window, in bytes.
const INITIAL_BYTES: usize = 512 << 10;
/// The smallest size.
const MIN_BYTES: usize = 128 << 10;
/// The largest size: more would only fill memory.
const MAX_BYTES: usize = 16 << 20;
/// The window advances in segments of about this size, so it keeps nothing for each record.
const SEGMENT_BYTES: usize = 32 << 10;
/// An acknowledgement within this time enlarges the window, in milliseconds.
const FAST_ACK_MS: u64 = 1_000;
/// An acknowledgement that takes longer shrinks it.
const SLOW_ACK_MS: u64 = 3_000;

/// Consecutive records that were sent at the same time.
#[derive(Debug, Clone, Copy)]
struct Segment {
    last_record: u64,
    bytes: usize,
    sent_at_ms: u64,
}

/// An adaptive limit for the bytes of records in flight.
#[derive(Debug, Clone)]
pub(super) struct SendWindow {
    size: usize,
    size_max: usize,
    used: usize,
    segments: VecDeque<Segment>,
}

impl Default for SendWindow {
    fn default() -> SendWindow {
        SendWindow { size: INITIAL_BYTES, size_max: MAX_BYTES, used: 0, segments: VecDeque::new() }
    }
}

impl SendWindow {
    /// A window that does not grow. A socket takes its first megabytes at once on any line.
    pub(super) fn without_acknowledgements() -> SendWindow {
        SendWindow { size_max: INITIAL_BYTES, ..SendWindow::default() }
    }

    /// Whether another record may be sent, however large.
    pub(super) fn has_capacity(&self) -> bool {
        self.used < self.size
    }

    /// When the oldest record in the window was sent, in milliseconds.
    pub(super) fn oldest_sent_at_ms(&self) -> Option<u64> {
        self.segments.front().map(|segment| segment.sent_at_ms)
    }

    /// Adds the record with the next number.
    pub(super) fn on_sent(&mut self, now_ms: u64, record: u64, bytes: usize) {
        self.used += bytes;
        match self.segments.back_mut() {
            Some(last) if last.sent_at_ms == now_ms && last.bytes < SEGMENT_BYTES => {
                last.last_record = record;
                last.bytes += bytes;
            }
            _ => {
                self.segments.push_back(Segment { last_record: record, bytes, sent_at_ms: now_ms })
            }
        }
    }

    /// Removes the records before the oldest one without a result, and adapts to their latency.
    pub(super) fn advance(&mut self, now_ms: u64, oldest_pending: Option<u64>) {
        while let Some(segment) = self.segments.pop_front_if(|segment| {
            oldest_pending.is_none_or(|oldest| segment.last_record < oldest)
        }) {
            self.used -= segment.bytes;

            let latency_ms = now_ms - segment.sent_at_ms;
            if latency_ms <= FAST_ACK_MS {
                self.size = (self.size + segment.bytes).min(self.size_max);
            } else if latency_ms > SLOW_ACK_MS {
                self.size = self.size.saturating_sub(segment.bytes).max(MIN_BYTES);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Fills the window again and again with records of 1 KiB over a line of so many bytes a
    /// second.
    fn settled_size(bytes_per_s: usize) -> usize {
        let mut window = SendWindow::default();
        for _ in 0..20 {
            while window.has_capacity() {
                window.on_sent(0, 1, 1 << 10);
            }
            window.advance((window.used * 1_000 / bytes_per_s) as u64, None);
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

    #[test]
    fn the_oldest_record_holds_the_window() {
        let mut window = SendWindow::default();
        window.on_sent(0, 1, 10);
        window.on_sent(1, 2, INITIAL_BYTES);
        window.advance(2, Some(1));
        assert!(!window.has_capacity());

        window.advance(3, Some(2));
        assert_eq!(window.oldest_sent_at_ms(), Some(1));
    }
}
