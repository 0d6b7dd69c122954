//! Long runs of the whole program, each with budgets of memory, processor time or disk use.
//! `scripts/long soak`, or `cargo bench --bench soak -- console kills sim handout churn` with any
//! of these loads. The exit code is 1 if a budget is missed.
//!
//! `SOAK_SECONDS` (2700) is the length of each load except `handout`. Memory is level only after
//! the recording's ten minutes. `KAFKARIUM` may name another program than the one that is built.
//! The figures come from Linux's `/proc`. Writes count only if `TMPDIR` is on a disk.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "only the core has neither clock nor threads"
)]

#[path = "../../tests/support/child_process.rs"]
#[allow(dead_code, reason = "the tests use the rest")]
mod child_process;
mod churn;
mod process;

use process::{MeasuredProcess, UsageSamples};
use std::fmt::Write;
use std::path::Path;
use std::process::ExitCode;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::thread;
use std::time::Duration;

/// The console with the demo, in percent of one core.
const CONSOLE_CPU_MAX_PERCENT: f64 = 6.0;
/// The peak of resident memory under every load.
const MEMORY_MAX_MB: f64 = 400.0;
/// Memory that grows by no more than this counts as level.
const GROWTH_MAX_MB_PER_MINUTE: f64 = 0.5;
/// What the demo writes to the disk.
const WRITTEN_MAX_MB_PER_MINUTE: f64 = 20.0;
/// The data folder of the demo.
const FOLDER_MAX_MB: f64 = 500.0;
/// The console with the demo.
const CONSOLE_ARGUMENTS: [&str; 3] = ["up", "--port=0", "--data=data"];
/// The commands for a broker in each minute of `kills`, and the pause before each.
const KILL_STEPS: [(&str, Duration); 2] =
    [("kill", Duration::from_secs(45)), ("start", Duration::from_secs(15))];
/// The steps of the short and the long handout.
const HANDOUT_STEPS: [u32; 2] = [10, 60];

/// Runs a load for a time.
type Load = fn(Duration) -> Vec<Figure>;

const LOADS: [(&str, Load); 5] = [
    ("console", soak_console),
    ("kills", soak_kills),
    ("sim", soak_simulator),
    ("handout", soak_handouts),
    ("churn", soak_churn),
];

/// A result of a load.
struct Figure {
    name: String,
    value: f64,
    unit: &'static str,
    /// The highest value that passes; `None` if the figure only informs.
    budget: Option<f64>,
}

impl Figure {
    fn new(name: &str, value: f64, unit: &'static str, budget: Option<f64>) -> Figure {
        Figure { name: name.to_owned(), value, unit, budget }
    }

    fn is_within_budget(&self) -> bool {
        self.budget.is_none_or(|budget| self.value <= budget)
    }

    fn print(&self) {
        let verdict = if self.is_within_budget() { "ok" } else { "MISSED" };
        let budget = self
            .budget
            .map(|budget| format!(" (budget {budget:.1}: {verdict})"))
            .unwrap_or_default();
        println!("  {}: {:.1} {}{budget}", self.name, self.value, self.unit);
    }
}

fn main() -> ExitCode {
    // Cargo adds `--bench`.
    let wanted: Vec<String> =
        std::env::args().skip(1).filter(|word| !word.starts_with("--")).collect();
    if let Some(unknown) = wanted.iter().find(|word| LOADS.iter().all(|(name, _)| name != word)) {
        eprintln!("no such load: {unknown} ({})", LOADS.map(|(name, _)| name).join(", "));
        return ExitCode::from(2);
    }
    let seconds = std::env::var("SOAK_SECONDS")
        .map_or(2_700, |text| text.parse().expect("SOAK_SECONDS is a number"));
    assert!(seconds >= 10, "SOAK_SECONDS is at least 10");
    println!("{}, {seconds} s for each load", process::program_path().display());
    let mut is_passed = true;
    for (name, run) in
        LOADS.iter().filter(|(name, _)| wanted.is_empty() || wanted.iter().any(|word| word == name))
    {
        println!("{name}");
        let figures = run(Duration::from_secs(seconds));
        figures.iter().for_each(Figure::print);
        is_passed &= figures.iter().all(Figure::is_within_budget);
    }
    if is_passed { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// The figures of a load whose memory has to be level.
fn level_memory_figures(usage: &UsageSamples) -> Vec<Figure> {
    let growth = usage.final_growth_mb_per_minute();
    vec![
        Figure::new("processor time", usage.cpu_percent(), "% of a core", None),
        Figure::new("peak memory", usage.peak_mb(), "MB", Some(MEMORY_MAX_MB)),
        Figure::new(
            "growth in the last third",
            growth,
            "MB a minute",
            Some(GROWTH_MAX_MB_PER_MINUTE),
        ),
    ]
}

/// The console with the demo, in a terminal.
fn soak_console(length: Duration) -> Vec<Figure> {
    let mut console = MeasuredProcess::in_terminal(&CONSOLE_ARGUMENTS);
    measure_console(&mut console, length, Some(CONSOLE_CPU_MAX_PERCENT))
}

/// The same while a broker is killed and started every minute.
fn soak_kills(length: Duration) -> Vec<Figure> {
    let mut console = MeasuredProcess::in_terminal(&CONSOLE_ARGUMENTS);
    let home = console.home().to_owned();
    thread::scope(|scope| {
        let (_running, ended) = mpsc::channel();
        scope.spawn(move || kill_brokers_in_turn(&home, &ended));
        measure_console(&mut console, length, None)
    })
}

/// Runs until the sender of `ended` is dropped.
fn kill_brokers_in_turn(home: &Path, ended: &Receiver<()>) {
    for broker in (1..=3).cycle() {
        for (command, pause) in KILL_STEPS {
            if ended.recv_timeout(pause) != Err(RecvTimeoutError::Timeout) {
                return;
            }
            process::control(home, &format!("{command} {broker}"));
        }
    }
}

fn measure_console(
    console: &mut MeasuredProcess,
    length: Duration,
    cpu_max_percent: Option<f64>,
) -> Vec<Figure> {
    let usage = console.sample_for(length);
    let growth = usage.final_growth_mb_per_minute();
    let written = usage.written_mb_per_minute();
    vec![
        Figure::new("processor time", usage.cpu_percent(), "% of a core", cpu_max_percent),
        Figure::new("peak memory", usage.peak_mb(), "MB", None),
        Figure::new("growth in the last third", growth, "MB a minute", None),
        Figure::new("written to the disk", written, "MB a minute", Some(WRITTEN_MAX_MB_PER_MINUTE)),
        Figure::new("data folder", console.folder_mb(), "MB", Some(FOLDER_MAX_MB)),
    ]
}

/// The console with the demo on a simulated cluster.
fn soak_simulator(length: Duration) -> Vec<Figure> {
    level_memory_figures(
        &MeasuredProcess::in_terminal(&["up", "--sim", "--seed=1"]).sample_for(length),
    )
}

/// Handouts of a lesson in which each step restarts a broker. Memory may grow in step with the
/// pages.
fn soak_handouts(_: Duration) -> Vec<Figure> {
    let folder = tempfile::tempdir().expect("a folder");
    let peak_mb = |steps: u32| {
        let mut lesson =
            "```kafkarium\ntopic create orders --partitions 3\nproduce orders --rate 20/s\n```\n"
                .to_owned();
        for step in 1..=steps {
            let commands = format!("kill {}\nrun 2s\nstart killed\nrun 2s", step % 3 + 1);
            writeln!(lesson, "## Step {step}\n\nText.\n\n```kafkarium\n{commands}\n```")
                .expect("a string grows");
        }
        let path = folder.path().join("lesson.md");
        std::fs::write(&path, lesson).expect("written");
        MeasuredProcess::start(&["handout", path.to_str().expect("a path of UTF-8")])
            .peak_mb_at_exit()
    };
    let [few, many] = HANDOUT_STEPS;
    let [short_mb, long_mb] = HANDOUT_STEPS.map(peak_mb);
    let budget = MEMORY_MAX_MB.min(short_mb * f64::from(many) / f64::from(few));
    vec![
        Figure::new(&format!("peak memory of {few} steps"), short_mb, "MB", None),
        Figure::new(&format!("peak memory of {many} steps"), long_mb, "MB", Some(budget)),
    ]
}

/// `serve --http` with short-lived clients, groups and topics.
fn soak_churn(length: Duration) -> Vec<Figure> {
    let (usage, rounds) = churn::run(length);
    let rate = rounds as f64 * 60.0 / length.as_secs_f64();
    let mut figures =
        vec![Figure::new("topics, groups and producers", rate, "of each a minute", None)];
    figures.extend(level_memory_figures(&usage));
    figures
}
