//! The cost of attaching to a large cluster: 100 brokers, 50,000 partitions and 5,000 groups,
//! simulated on loopback by another process. `cargo bench --bench attach` measures;
//! `cargo bench --bench attach -- serve` only runs the cluster, and prints how to attach to it.
//! Three more numbers are brokers, partitions and groups:
//! `cargo bench --bench attach -- 9 1000 50`. `--profile dev` needs no optimised build.
//!
//! Aims: the first picture within 3 s, 20 requests a second at most for the whole cluster (those of
//! three seconds may go out in one), a frame under 5 ms.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "only the core has neither clock nor threads"
)]

#[path = "../../tests/support/child_process.rs"]
#[allow(dead_code, reason = "the tests use the rest")]
mod child_process;
mod cluster;

use child_process::ChildProcess;
use cluster::ClusterSize;
use kafkarium_attached::{AttachOptions, AttachedBackend, AttachedCluster};
use kafkarium_net::config::ConnectionConfig;
use kafkarium_tui::commands;
use kafkarium_tui::draw::draw_console;
use kafkarium_tui::model::{Model, Screen};
use kafkarium_tui::msg::Msg;
use kafkarium_tui::theme::{Theme, ThemeName};
use kafkarium_tui::update::update;
use kafkarium_view::{BrokerState, ClusterView, ConsoleBackend};
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use std::io::{self, BufRead, BufReader, Write};
use std::process::{ChildStdin, ChildStdout, Command, Stdio};
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

/// The limit of requests of `kafkarium attach`.
const BUDGET: u32 = 20;
const TERMINAL: Rect = Rect { x: 0, y: 0, width: 160, height: 45 };
/// How often the console checks for changes.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How long requests are counted while only the cluster changes.
const IDLE_TIME: Duration = Duration::from_secs(30);
const TIMEOUT: Duration = Duration::from_mins(1);
const FRAMES: usize = 200;

fn main() {
    let args: Vec<String> =
        std::env::args().skip(1).filter(|word| !word.starts_with("--")).collect();
    let numbers: Vec<i32> = args.iter().filter_map(|word| word.parse().ok()).collect();
    let size = match numbers[..] {
        [brokers, partitions, groups] => ClusterSize { brokers, partitions, groups },
        _ => ClusterSize { brokers: 100, partitions: 50_000, groups: 5_000 },
    };
    if args.iter().any(|word| word == "serve") { serve(size) } else { measure(size) }
}

/// Runs the cluster until its standard input is closed. Replies to each line with the number of
/// requests so far.
fn serve(size: ClusterSize) {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(1)
        .enable_all()
        .build()
        .expect("threads");
    let cluster = runtime.block_on(cluster::open(size)).expect("ports");
    println!("{}", cluster.servers());
    eprintln!("kafkarium attach -b {}", cluster.servers());
    for _ in io::stdin().lock().lines().map_while(io::Result::ok) {
        println!("{}", cluster.requests_served.load(Ordering::Relaxed));
    }
}

/// The process that simulates the cluster.
struct ClusterProcess {
    _process: ChildProcess,
    stdin: ChildStdin,
    stdout: BufReader<ChildStdout>,
    servers: String,
}

impl ClusterProcess {
    fn start(size: ClusterSize) -> ClusterProcess {
        let program = std::env::current_exe().expect("its own path");
        let numbers = [size.brokers, size.partitions, size.groups].map(|number| number.to_string());
        let mut command = Command::new(program);
        command
            .arg("serve")
            .args(numbers)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null());
        let mut process = ChildProcess::spawn(&mut command);
        let stdin = process.stdin.take().expect("a pipe");
        let mut stdout = BufReader::new(process.stdout.take().expect("a pipe"));
        let mut servers = String::new();
        stdout.read_line(&mut servers).expect("its addresses");
        ClusterProcess { _process: process, stdin, stdout, servers: servers.trim().to_owned() }
    }

    /// The number of requests that it has answered.
    fn request_count(&mut self) -> u64 {
        writeln!(self.stdin).expect("it runs");
        let mut line = String::new();
        self.stdout.read_line(&mut line).expect("it runs");
        line.trim().parse().expect("a number")
    }
}

/// A user who looks at it, with the console's own model.
struct BenchConsole {
    backend: AttachedBackend,
    model: Model,
}

impl BenchConsole {
    fn refresh(&mut self) {
        let view = self.backend.view(&self.model.view_request());
        update(&mut self.model, Msg::View(view));
    }

    /// Opens a screen. Returns the time until all its data is known.
    fn open(&mut self, screen: Screen, is_complete: impl Fn(&ClusterView) -> bool) -> Duration {
        self.model.screen = screen;
        let started = Instant::now();
        loop {
            self.refresh();
            let took = started.elapsed();
            if is_complete(&self.model.view) {
                return took;
            }
            assert!(took < TIMEOUT, "{screen:?} is not whole after {TIMEOUT:?}");
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    /// The median time that a picture and its frame take.
    fn frame_time(&mut self) -> Duration {
        let mut buffer = Buffer::empty(TERMINAL);
        let mut times: Vec<Duration> = (0..FRAMES)
            .map(|_| {
                let started = Instant::now();
                self.refresh();
                draw_console(
                    &self.model,
                    &self.model.view,
                    &self.model.theme,
                    self.model.area,
                    &mut buffer,
                );
                started.elapsed()
            })
            .collect();
        times.sort_unstable();
        times[FRAMES / 2]
    }
}

/// Every broker is known to be up, and every partition in view has its offsets.
fn has_partitions(view: &ClusterView) -> bool {
    let rows = &view.rows.rows;
    !rows.is_empty()
        && view.brokers.iter().all(|card| card.state == BrokerState::Running)
        && rows.iter().all(|row| {
            row.folded.partitions > 0 || row.replicas.iter().all(|copy| copy.log_end.is_some())
        })
}

/// Whether the members of every group in view are known, and the lag of the selected one.
fn has_groups(view: &ClusterView) -> bool {
    let Some(groups) = &view.groups else { return false };
    let detail = groups.detail.iter().flat_map(|group| &group.partitions);
    !groups.rows.is_empty()
        && groups.rows.iter().all(|row| row.members.current().is_some())
        && detail.clone().next().is_some()
        && detail.clone().all(|partition| partition.lag().current().is_some())
}

fn has_topics(view: &ClusterView) -> bool {
    let rows = view.topics.iter().flat_map(|topics| &topics.rows);
    rows.clone().next().is_some() && rows.clone().all(|row| row.bytes.is_some())
}

fn measure(size: ClusterSize) {
    let mut cluster_process = ClusterProcess::start(size);
    let config = ConnectionConfig::plaintext(&cluster_process.servers, "bench").expect("addresses");
    let options = AttachOptions {
        config,
        name: "synthetic".to_owned(),
        requests_per_s: BUDGET,
        permission: kafkarium_attached::ChangePermission::ReadOnly,
    };
    let started = Instant::now();
    let watched = AttachedCluster::start_observing(options).expect("threads");
    let backend = AttachedBackend::new(&watched);
    let commands = commands::palette_commands(backend.command_docs()).into();
    let mut console = BenchConsole {
        backend,
        model: Model::new(Theme::new(ThemeName::Dark), commands, TERMINAL),
    };
    // A page full of partitions costs more than one of collapsed topics.
    console.model.cluster.sort = kafkarium_view::PartitionRowOrder::WorstFirst;
    let named = console.open(Screen::Cluster, |view| !view.rows.rows.is_empty());
    console.open(Screen::Cluster, has_partitions);
    let opened = started.elapsed();
    let frame = console.frame_time();
    // The higher limit at the start no longer applies.
    std::thread::sleep(Duration::from_secs(5));
    let mut total = 0;
    let mut most = 0;
    let rest_begun = Instant::now();
    let mut before = cluster_process.request_count();
    while rest_begun.elapsed() < IDLE_TIME {
        let second = Instant::now();
        while second.elapsed() < Duration::from_secs(1) {
            console.refresh();
            std::thread::sleep(POLL_INTERVAL);
        }
        let now = cluster_process.request_count();
        total = total + now - before;
        most = most.max(now - before);
        before = now;
    }
    let a_second = total as f64 / rest_begun.elapsed().as_secs_f64();
    let groups = console.open(Screen::Groups, has_groups);
    let topics = console.open(Screen::Topics, has_topics);
    let ClusterSize { brokers, partitions, groups: group_count } = size;
    println!("{brokers} brokers, {partitions} partitions, {group_count} groups");
    println!("| | figure |\n|---|---:|");
    println!("| brokers and partitions are named | {:.2} s |", named.as_secs_f64());
    println!("| everything on the first picture is known | {:.2} s |", opened.as_secs_f64());
    println!("| requests a second while it is looked at | {a_second:.1}, {most} in any second |");
    println!("| the first page of groups | {:.2} s |", groups.as_secs_f64());
    println!("| the first page of topics | {:.2} s |", topics.as_secs_f64());
    println!("| a picture and its frame, median | {:.2} ms |", frame.as_secs_f64() * 1_000.0);
    println!("| memory of who looks | {} MiB |", memory_mib());
}

/// The memory that this process uses.
fn memory_mib() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    let kib = line.and_then(|line| line.trim().trim_end_matches(" kB").trim().parse::<u64>().ok());
    kib.unwrap_or(0) / 1_024
}
