//! The cost of rewinding and stepping a simulated run: the aims are under 100 ms to any point of a
//! 60 s run and under 1 ms per event, with 3 brokers and 100 records a second.
//! `cargo bench --bench sim`.

use divan::Bencher;
use kafkarium_base::time::Instant;
use kafkarium_command::parse_line;
use kafkarium_sim::run::SimRun;
use kafkarium_sim::run::timeline::SimTimeline;

const SEED: u64 = 4;
const LENGTH_MS: u64 = 60_000;

fn main() {
    divan::main();
}

/// A run of 60 virtual seconds at its end, the load still on.
fn full_run() -> SimTimeline {
    let mut timeline = SimTimeline::new(SimRun::interactive(SEED, 3));
    let lines = ["topic create orders --partitions 6 --replicas 3", "produce orders --rate 100/s"];
    lines.iter().for_each(|line| {
        assert!(timeline.execute(parse_line(line).expect("a command")).is_success())
    });
    timeline.run_to_time(Instant::from_millis(LENGTH_MS));
    assert!(timeline.first_violation().is_none(), "a run without faults breaks no rule");
    timeline
}

/// From the end of the run to a moment just before a checkpoint, which is the furthest from the one
/// before.
#[divan::bench(args = [1_990, 30_990, 58_990], sample_count = 20, sample_size = 1)]
fn rewind_of_60_s(bencher: Bencher<'_, '_>, to_ms: u64) {
    let full = full_run();
    bencher.with_inputs(|| full.clone()).bench_local_values(|mut timeline| {
        timeline.go_to_time(Instant::from_millis(to_ms));
        timeline
    });
}

/// One event with a check of every rule after it; the slowest also store a checkpoint.
#[divan::bench(sample_count = 20_000, sample_size = 1)]
fn step(bencher: Bencher<'_, '_>) {
    let mut timeline = full_run();
    bencher.bench_local(|| timeline.step());
}
