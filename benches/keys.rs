//! How long it takes from a key to the picture it changes, in a terminal of 160 × 45, while the
//! cluster takes 100 MB/s of a real client: the aim is under 33 ms, a frame.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "a benchmark has threads and a clock"
)]

#[path = "../tests/support/child_process.rs"]
#[allow(dead_code, reason = "the tests use the rest")]
mod child_process;
#[path = "../tests/support/terminal.rs"]
#[allow(dead_code, reason = "the tests use the rest")]
mod terminal;

use rdkafka::ClientConfig;
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use terminal::PtyTerminal;

const PROGRAM: &str = env!("CARGO_BIN_EXE_kafkarium");
const PRESSES: u32 = 150;
const RECORD_BYTES: usize = 10_000;
/// Bytes that are sent each 10 ms: 100 MB/s.
const SLICE_BYTES: usize = 1_000_000;

/// Produces 100 MB/s until `is_over`. Returns the rate, in bytes per second.
fn produce_load(servers: &str, is_over: &AtomicBool) -> f64 {
    let producer: BaseProducer = ClientConfig::new()
        .set("bootstrap.servers", servers)
        .set("acks", "all")
        .set("linger.ms", "2")
        .set("queue.buffering.max.kbytes", "200000")
        .create()
        .expect("a producer");
    let payload = vec![7_u8; RECORD_BYTES];
    let started = Instant::now();
    let mut slices = 0_u32;
    let mut refused = 0_usize;
    while !is_over.load(Ordering::Relaxed) {
        slices += 1;
        for _ in 0..SLICE_BYTES / RECORD_BYTES {
            refused += usize::from(
                producer.send(BaseRecord::<(), [u8]>::to("load").payload(&payload)).is_err(),
            );
        }
        producer.poll(Duration::ZERO);
        std::thread::sleep(
            (started + Duration::from_millis(10) * slices)
                .saturating_duration_since(Instant::now()),
        );
    }
    producer.flush(Duration::from_secs(30)).expect("all is acknowledged");
    let sent = f64::from(slices) * SLICE_BYTES as f64 - (refused * RECORD_BYTES) as f64;
    sent / started.elapsed().as_secs_f64()
}

/// From each key to the row it selects, in order.
fn measure_presses(terminal: &mut PtyTerminal) -> Vec<Duration> {
    let selected = |terminal: &PtyTerminal| terminal.row_with("▍").map(|(row, _)| row);
    let mut times = Vec::new();
    for press in 0..PRESSES {
        let before = selected(terminal);
        let started = Instant::now();
        terminal.keys(if press % 2 == 0 { "j" } else { "k" });
        terminal.wait_until("another row selected", |terminal| selected(terminal) != before);
        times.push(started.elapsed());
        // Keys do not arrive in step with frames.
        std::thread::sleep(Duration::from_millis(20 + u64::from(press * 13 % 50)));
    }
    times.sort();
    times
}

fn report(what: &str, times: &[Duration]) {
    let at = |share: usize| times[(times.len() - 1) * share / 100].as_secs_f64() * 1_000.0;
    println!(
        "{what}: {:.1} ms median, {:.1} ms of 95 in 100, {:.1} ms most",
        at(50),
        at(95),
        at(100)
    );
}

fn start(home: &Path, ready: &Path) -> PtyTerminal {
    let mut command = Command::new(PROGRAM);
    command.args(["up", "--ephemeral", "--port", "0", "--ready-file", &ready.to_string_lossy()]);
    for variable in ["HOME", "XDG_RUNTIME_DIR", "XDG_DATA_HOME", "XDG_CONFIG_HOME"] {
        command.env(variable, home);
    }
    PtyTerminal::start(command, 160, 45)
}

fn main() {
    let home = tempfile::tempdir().expect("a folder");
    let ready = home.path().join("ready");
    let mut terminal = start(home.path(), &ready);
    terminal
        .wait_until("a cluster", |terminal| terminal.text().contains("HEALTHY") && ready.exists());
    let servers = std::fs::read_to_string(&ready).expect("the ready file").trim().to_owned();
    report("idle", &measure_presses(&mut terminal));

    let create =
        ["topics", "-b", &servers, "create", "load", "--partitions", "6", "--replicas", "3"];
    let created = Command::new(PROGRAM).args(create).output().expect("it runs");
    assert!(created.status.success(), "{created:?}");
    let is_over = Arc::new(AtomicBool::new(false));
    let until = Arc::clone(&is_over);
    let loading = std::thread::spawn(move || produce_load(&servers, &until));
    terminal.wait_for_text("load-0");
    let times = measure_presses(&mut terminal);
    is_over.store(true, Ordering::Relaxed);
    let rate = loading.join().expect("the load ends");
    report(&format!("at {:.0} MB/s", rate / 1e6), &times);
    terminal.keys("q");
    // Its data is lost when it ends.
    terminal.wait_for_text("Quit?");
    terminal.keys("q");
    terminal.wait_exit();
}
