//! The console's viewer on a topic of a million records: the time to its first page, and its memory
//! while it pages. The aim is at most 300 ms, and level memory. `cargo bench --bench records`.

#![allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "a benchmark has a clock")]

#[path = "../tests/support/child_process.rs"]
#[allow(dead_code, reason = "the tests use the rest")]
mod child_process;
#[path = "../tests/support/terminal.rs"]
#[allow(dead_code, reason = "the tests use the rest")]
mod terminal;

use child_process::ChildProcess;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use terminal::PtyTerminal;

const RECORDS: u64 = 1_000_000;
const PAGED_RECORDS: u64 = 200_000;
const PAGE_DOWN: &str = "\x1b[6~";
const PARTITIONS: u64 = 6;
const PORT: u16 = 31_860;
const RUNS: usize = 5;

fn program(home: &Path, line: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_kafkarium"));
    command
        .env_clear()
        .env("HOME", home)
        .env("XDG_RUNTIME_DIR", home)
        .current_dir(home)
        .args(line.split(' '));
    command
}

/// Runs a client command to its end.
fn time_command(home: &Path, line: &str) -> Duration {
    let started = Instant::now();
    let output = program(home, &format!("{line} -b 127.0.0.1:{PORT}")).output().expect("it starts");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    started.elapsed()
}

fn median_ms(measure: impl FnMut() -> Duration) -> u128 {
    let mut times = Vec::from_iter(std::iter::repeat_with(measure).take(RUNS));
    times.sort();
    times[RUNS / 2].as_millis()
}

fn selected_row(terminal: &PtyTerminal) -> Option<String> {
    terminal.row_with("▍").map(|(_, row)| row)
}

fn selected_offset(terminal: &PtyTerminal) -> Option<u64> {
    selected_row(terminal)?.split_whitespace().nth(2)?.replace(',', "").parse().ok()
}

/// The time from the keys that choose a start until a record in a range of offsets is selected.
fn time_first_page(
    terminal: &mut PtyTerminal,
    keys: &str,
    offsets: std::ops::Range<u64>,
) -> Duration {
    let started = Instant::now();
    terminal.keys(keys);
    terminal.wait_until("a page", |terminal| {
        selected_offset(terminal).is_some_and(|offset| offsets.contains(&offset))
    });
    started.elapsed()
}

fn memory_mib(pid: u32) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).expect("the console runs");
    let resident = status.lines().find_map(|line| line.strip_prefix("VmRSS:")).expect("its memory");
    resident.trim().trim_end_matches(" kB").parse::<u64>().expect("a number") / 1_024
}

fn main() {
    let folder = tempfile::tempdir().expect("a folder");
    let home = folder.path();
    let mut serve =
        program(home, &format!("serve --brokers=3 --data=data --ready-file=ready --port={PORT}"));
    let _server = ChildProcess::spawn(serve.stdin(Stdio::null()).stdout(Stdio::null()));
    while !home.join("ready").exists() {
        std::thread::sleep(Duration::from_millis(20));
    }
    time_command(home, &format!("topics create big --partitions {PARTITIONS}"));
    time_command(home, &format!("produce big --count {RECORDS} --size 100"));

    let mut terminal =
        PtyTerminal::start(program(home, &format!("attach 127.0.0.1:{PORT}")), 160, 45);
    terminal.wait_for_text("big-0");
    terminal.keys("5");
    terminal.wait_for_text("b records");

    let near_end = RECORDS / PARTITIONS * 9 / 10;
    let newest_ms = time_first_page(&mut terminal, "b", near_end..RECORDS).as_millis();
    let oldest_ms = median_ms(|| {
        time_first_page(&mut terminal, "f", near_end..RECORDS);
        time_first_page(&mut terminal, "o0\r", 0..1)
    });
    let peer_ms = median_ms(|| time_command(home, "consume big --from earliest --count 500"));
    println!(
        "first page: {newest_ms} ms of the newest, {oldest_ms} ms of the oldest; `consume` of as many: {peer_ms} ms"
    );

    let started = Instant::now();
    let mut memory = Vec::new();
    for quarter in 1..=4 {
        let goal = PAGED_RECORDS / PARTITIONS * quarter / 4;
        while let before = selected_row(&terminal)
            && selected_offset(&terminal).expect("a record is selected") < goal
        {
            terminal.keys(&PAGE_DOWN.repeat(20));
            terminal.wait_until("a page", |now| {
                selected_offset(now).is_some() && selected_row(now) != before
            });
        }
        memory.push(memory_mib(terminal.pid()));
    }
    let seconds = started.elapsed().as_secs();
    println!(
        "memory after each quarter of {PAGED_RECORDS} records: {memory:?} MiB; paging took {seconds} s"
    );
}
