//! The cost of a recording: the memory for ten minutes, and the time to store and to view a
//! picture.
#![allow(clippy::disallowed_types, reason = "a benchmark measures real time")]

#[path = "../tests/slow/recording/feed.rs"]
mod feed;

use feed::SnapshotFeed;
use kafkarium_observer::observation::recorder::{ClusterStateRecorder, FRAME_INTERVAL_MS};
use kafkarium_view::ViewRequest;
use std::alloc::{GlobalAlloc, Layout, System};
use std::sync::atomic::{AtomicIsize, Ordering};
use std::time::{Duration, Instant};

struct CountingAllocator;

static HELD: AtomicIsize = AtomicIsize::new(0);

fn count(size: usize, sign: isize) {
    HELD.fetch_add(sign * isize::try_from(size).unwrap_or(isize::MAX), Ordering::Relaxed);
}

// SAFETY: every call is handed on to the system's allocator unchanged.
unsafe impl GlobalAlloc for CountingAllocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        count(layout.size(), 1);
        // SAFETY: the caller's promises are the system's.
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        count(layout.size(), -1);
        // SAFETY: as above.
        unsafe { System.dealloc(pointer, layout) }
    }

    unsafe fn realloc(&self, pointer: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        count(layout.size(), -1);
        count(size, 1);
        // SAFETY: as above.
        unsafe { System.realloc(pointer, layout, size) }
    }
}

#[global_allocator]
static ALLOCATOR: CountingAllocator = CountingAllocator;

/// Ten minutes.
const FRAMES: u64 = 600_000 / FRAME_INTERVAL_MS;

fn mean_and_max(times: &[Duration]) -> String {
    let mean =
        times.iter().sum::<Duration>() / u32::try_from(times.len()).unwrap_or(u32::MAX).max(1);
    format!(
        "{:>8.1} µs mean, {:>9.1} µs most",
        micros(mean),
        micros(times.iter().max().copied().unwrap_or_default())
    )
}

fn micros(time: Duration) -> f64 {
    time.as_secs_f64() * 1_000_000.0
}

fn main() {
    for (brokers, partitions, busy) in
        [(5, 28, 28), (3, 64, 14), (5, 100, 100), (5, 600, 600), (9, 10_000, 500)]
    {
        let before = HELD.load(Ordering::Relaxed);
        let mut feed = SnapshotFeed::new(brokers, partitions, busy);
        let mut recorder = ClusterStateRecorder::default();
        let mut taken = Vec::new();
        for _ in 0..FRAMES {
            feed.advance(FRAME_INTERVAL_MS);
            let started = Instant::now();
            recorder.record_if_due(&feed.observer);
            taken.push(started.elapsed());
        }
        let held = HELD.load(Ordering::Relaxed) - before;
        let from_ms = feed.now_ms.saturating_sub(600_000);
        let now_ms = feed.now_ms;
        let mut sought = Vec::new();
        for step in 0..500 {
            let at_ms = from_ms + (now_ms - from_ms) * (step * 7 % 500) / 500;
            let request =
                ViewRequest { at_ms: Some(at_ms), end_ms: Some(now_ms), ..ViewRequest::default() };
            let started = Instant::now();
            let view =
                recorder.view_at(&mut feed.observer, &request, at_ms).expect("it is recorded");
            sought.push(started.elapsed());
            assert!(view.rows.total == partitions);
        }
        println!(
            "{brokers} brokers, {partitions:>6} partitions, {busy:>6} written to: {:>5} pictures, {:>4} MiB held ({:>4} told)",
            recorder.len(),
            held >> 20,
            recorder.memory_bytes() >> 20,
        );
        println!("    taking one {}", mean_and_max(&taken));
        println!("    seeking    {}", mean_and_max(&sought));
    }
}
