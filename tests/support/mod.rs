//! What the targets `it` and `slow` share. A helper that only one of them uses stands beside its
//! tests.
//!
//! This file has the harness for real brokers: in this process, through the kit, or as a
//! `kafkarium serve` on free ports. All get the same tolerant timeouts.
//!
//! Invariants: no process and no folder outlives its value; every wait is for a condition and ends;
//! no process gets the variables or the files of the user.

pub mod attached;
pub mod checked_service;
pub mod child_process;
pub mod cli;
pub mod console;
pub mod contents;
pub mod formats;
pub mod http;
pub mod kafka_clients;
pub mod live;
pub mod metadata;
pub mod projects;
pub mod runner;
pub mod secure;
pub mod sql;
pub mod terminal;

use child_process::ChildProcess;
use kafkarium::kit::{Builder, Cluster};
use kafkarium_command::values::KeyValueArg;
use kafkarium_config::StartMessages;
use kafkarium_config::data_dir::{DataDir, DataDirError};
use kafkarium_config::options::{ClusterOptions, DataDirLocation, TOLERANT_TIMEOUTS_MS};
use kafkarium_live::LiveCluster;
use kafkarium_storage::files::{self, DirectoryWatchGuard, DiskSpace};
use runner::RunToEnd;
use rustix::process::Signal;
use std::error::Error;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, AtomicU64, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

/// How long anything may take on a machine that has other things to do.
pub const TIMEOUT: Duration = Duration::from_secs(90);

/// The tolerant timeouts as options of `serve` and `up`.
pub fn tolerant_flags() -> impl Iterator<Item = String> {
    TOLERANT_TIMEOUTS_MS.iter().map(|(name, timeout_ms)| format!("--set={name}={timeout_ms}"))
}

/// The tolerant timeouts as settings. A `factor` above 1 is for a test whose own load occupies the
/// brokers for seconds.
pub fn tolerant_settings(factor: u64) -> Vec<KeyValueArg> {
    let settings = TOLERANT_TIMEOUTS_MS
        .iter()
        .map(|(name, timeout_ms)| format!("{name}={}", timeout_ms * factor));
    settings.map(|setting| setting.parse().expect("KEY=VALUE")).collect()
}

/// The kit's builder with the tolerant timeouts.
pub fn kit_builder() -> Builder {
    TOLERANT_TIMEOUTS_MS
        .iter()
        .fold(Cluster::builder(), |builder, (name, timeout_ms)| builder.setting(*name, timeout_ms))
}

/// Opens a data folder when the threads of the last cluster have released it.
pub fn open_data_dir(folder: &Path) -> Result<DataDir, DataDirError> {
    eventually("the folder's lock", || {
        match DataDir::open(&DataDirLocation::Folder(folder.to_owned())) {
            Err(DataDirError::InUse { .. }) => None,
            opened => Some(opened),
        }
    })
}

/// Starts brokers in this process on free ports, and does not wait for them. The settings of
/// `options` override the tolerant timeouts. The system chooses the ports only if `first_port`
/// is 0.
pub fn spawn_live_cluster(
    folder: &Path,
    options: ClusterOptions,
) -> Result<LiveCluster, Box<dyn Error>> {
    let data_location = DataDirLocation::Folder(folder.to_owned());
    let settings = [tolerant_settings(1), options.settings].concat();
    // The system would give the port of a stopped broker to a client of another test.
    let first_port = if options.first_port == 0 { 0 } else { free_ports(options.brokers.into()) };
    let options = ClusterOptions { first_port, data_location, settings, ..options };
    Ok(LiveCluster::start(options, StartMessages::default(), open_data_dir(folder)?)?)
}

/// The same, and waits until they are ready.
#[track_caller]
pub fn start_live_cluster(folder: &Path, options: ClusterOptions) -> LiveCluster {
    let cluster = spawn_live_cluster(folder, options).expect("the cluster starts");
    assert_eq!(cluster.wait_ready(TIMEOUT), Ok(()), "{:?}", cluster.events_after(0).0);
    cluster
}

/// Asks again and again until there is an answer.
///
/// # Panics
/// If there is none within [`TIMEOUT`].
#[track_caller]
pub fn eventually<T>(what: &str, mut poll: impl FnMut() -> Option<T>) -> T {
    let started = Instant::now();
    loop {
        if let Some(value) = poll() {
            return value;
        }
        assert!(started.elapsed() < TIMEOUT, "not within {TIMEOUT:?}: {what}");
        // A poll often starts a process, so a long wait polls less often.
        std::thread::sleep(
            (started.elapsed() / 4).clamp(Duration::from_millis(2), Duration::from_millis(200)),
        );
    }
}

/// Returns the error of a command that has to time out, once that error contains `cause`.
///
/// On a busy machine a short timeout can expire before the command has had any response, and then
/// it knows no cause. So `run` gets a timeout, such as `2s`, that doubles with each attempt.
///
/// # Panics
/// If the command succeeds, or does not name the cause with a timeout of about a minute.
#[track_caller]
pub fn timeout_error_with(
    cause: &str,
    mut run: impl FnMut(&str) -> Result<String, String>,
) -> String {
    let mut error = String::new();
    for timeout_s in [1, 2, 4, 8, 16, 32, 64] {
        error = run(&format!("{timeout_s}s")).expect_err("the command times out");
        if error.contains(cause) {
            return error;
        }
    }
    panic!("`{cause}` is missing: {error}");
}

/// A number from the environment, or what it is without.
pub fn env_number(variable: &str, default: u64) -> u64 {
    std::env::var(variable)
        .map_or(default, |text| text.parse().unwrap_or_else(|_| panic!("{variable}={text}")))
}

/// Whether sweeps run all their cases, as in `.ci/full`.
pub fn has_full_sweeps() -> bool {
    std::env::var_os("FULL_SWEEPS").is_some()
}

/// Every `step`-th case of a sweep, or all cases with `FULL_SWEEPS`.
pub fn sample<T>(cases: impl IntoIterator<Item = T>, step: usize) -> Vec<T> {
    cases.into_iter().step_by(if has_full_sweeps() { 1 } else { step }).collect()
}

/// The size of a sweep: `sampled`, or `full` with `FULL_SWEEPS`.
pub fn sweep_size(sampled: u64, full: u64) -> u64 {
    if has_full_sweeps() { full } else { sampled }
}

/// The first of `count` free ports in a row, below those that the system gives to clients.
pub fn free_ports(count: u16) -> u16 {
    const FIRST: u16 = 20_000;
    const SPAN: u16 = 12_000;
    // A new broker gets the port after the others': these are reserved, too.
    const SPARE: u16 = 6;
    static TAKEN: AtomicU16 = AtomicU16::new(0);
    // Runs side by side begin at different places.
    let begin = u16::try_from(std::process::id() % 1_200).expect("small") * 10;
    for _ in 0..SPAN / count {
        let first = FIRST
            + (begin + TAKEN.fetch_add(count + SPARE, Ordering::Relaxed) % SPAN) % (SPAN - count);
        if (first..first + count).all(is_port_free) {
            return first;
        }
    }
    panic!("no {count} ports in a row are free");
}

/// The socket does not listen: a process that another test starts at this moment has a copy of it
/// until its `exec`, and would block the port.
fn is_port_free(port: u16) -> bool {
    let socket = tokio::net::TcpSocket::new_v4().expect("a socket");
    socket.set_reuseaddr(true).expect("the option is supported");
    socket.bind(([127, 0, 0, 1], port).into()).is_ok()
}

/// A `kafkarium serve` process with its own folder and ports. It has the tolerant timeouts, unless
/// its flags have `--timing`.
pub struct ServerProcess {
    folder: PathBuf,
    brokers: u16,
    flags: Vec<String>,
    first_port: u16,
    /// Where it answers over HTTP, if it does.
    http: Option<String>,
    child: ChildProcess,
    /// The time from the start of the process until it is ready.
    pub startup_time: Duration,
    /// Dropped after the process, which writes to it.
    _home: tempfile::TempDir,
}

impl ServerProcess {
    /// Starts one on a folder of its own and waits until it is ready.
    pub fn start(flags: &[&str]) -> ServerProcess {
        ServerProcess::start_on(3, flags, |_| ())
    }

    /// The same with the port of the first broker.
    pub fn start_at(first_port: u16, flags: &[&str]) -> ServerProcess {
        ServerProcess::start_with(first_port, 3, flags, |_| ())
    }

    /// The same with so many brokers, on a folder that something was put into before (its data are
    /// in `data`).
    pub fn start_on(brokers: u16, flags: &[&str], prepare: impl FnOnce(&Path)) -> ServerProcess {
        ServerProcess::start_with(free_ports(brokers), brokers, flags, prepare)
    }

    /// The same with both the port and the number of brokers.
    pub fn start_with(
        first_port: u16,
        brokers: u16,
        flags: &[&str],
        prepare: impl FnOnce(&Path),
    ) -> ServerProcess {
        let home = tempfile::tempdir().expect("a temporary folder");
        prepare(home.path());
        let folder = home.path().to_owned();
        let flags: Vec<String> = flags.iter().map(|&flag| flag.to_owned()).collect();
        let started = Instant::now();
        let child = spawn(&folder, brokers, &flags, first_port);
        let startup_time = Duration::ZERO;
        let mut server = ServerProcess {
            folder,
            brokers,
            flags,
            first_port,
            http: None,
            child,
            startup_time,
            _home: home,
        };
        server.await_ready(started);
        server
    }

    /// The bootstrap servers.
    pub fn bootstrap(&self) -> String {
        let addresses =
            (0..self.brokers).map(|index| format!("127.0.0.1:{}", self.first_port + index));
        addresses.collect::<Vec<_>>().join(",")
    }

    /// Where it answers over HTTP.
    ///
    /// # Panics
    /// If it was not started with `--http`.
    pub fn http(&self) -> String {
        self.http.clone().expect("it was started with --http")
    }

    /// The port of broker 1, 2 or 3.
    pub fn port(&self, broker: u16) -> u16 {
        self.first_port + broker - 1
    }

    /// Runs one command of the command language.
    ///
    /// # Panics
    /// If it fails.
    pub fn ctl(&self, line: &str) -> String {
        self.try_ctl(line).unwrap_or_else(|reason| panic!("`{line}`: {reason}"))
    }

    /// Runs one command of the command language; the reason if it fails.
    pub fn try_ctl(&self, line: &str) -> Result<String, String> {
        let args = line.split_whitespace();
        let socket = self.folder.join("control");
        let mut command = kafkarium_command(&self.folder);
        command.args(["ctl", "--socket"]).arg(socket).args(args);
        command.run_to_end().trimmed().into_result()
    }

    /// Kills the program with SIGKILL.
    pub fn kill_process(&mut self) {
        let status = self.child.stop(Signal::KILL);
        assert_eq!(
            std::os::unix::process::ExitStatusExt::signal(&status),
            Some(9),
            "it ended by itself: {status}"
        );
    }

    /// Stops the program, and waits for its end.
    pub fn stop_process(&mut self) {
        let status = self.child.stop(Signal::TERM);
        assert!(status.success(), "{status}: {}", self.stderr());
    }

    /// Where it lives.
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// Makes a broker's database unreadable while the program is down.
    pub fn damage_store(&self, broker: u16) {
        fs::write(self.folder.join(format!("data/broker-{broker}/store.redb")), "no database")
            .expect("written");
    }

    /// Starts the program again on the same folder and ports, and waits until it is ready.
    pub fn start_process(&mut self) {
        let _ = fs::remove_file(self.folder.join("ready"));
        let started = Instant::now();
        self.child = spawn(&self.folder, self.brokers, &self.flags, self.first_port);
        self.await_ready(started);
    }

    /// The same with other flags, for a folder that has so many brokers.
    pub fn start_process_with(&mut self, brokers: u16, flags: Vec<String>) {
        self.brokers = brokers;
        self.flags = flags;
        self.start_process();
    }

    fn await_ready(&mut self, started: Instant) {
        let ready = self.folder.join("ready");
        let bootstrap = eventually("the ready file", || {
            if let Some(status) = self.child.exit_status() {
                panic!("kafkarium ended with {status}: {}", self.stderr());
            }
            fs::read_to_string(&ready).ok()
        });
        self.startup_time = started.elapsed();
        let mut lines = bootstrap.lines();
        assert_eq!(lines.next(), Some(self.bootstrap().as_str()), "what the ready file says");
        self.http = lines.next().map(str::to_owned);
    }

    /// Every file below its folder: data, logs and what it wrote.
    pub fn files(&self) -> Vec<PathBuf> {
        let mut files = Vec::new();
        let mut folders = vec![self.folder.clone()];
        while let Some(folder) = folders.pop() {
            for entry in fs::read_dir(folder).expect("a folder").flatten() {
                let kind = entry.file_type().expect("its kind is told");
                if kind.is_dir() {
                    folders.push(entry.path())
                } else if kind.is_file() {
                    files.push(entry.path())
                }
            }
        }
        files
    }

    /// What it wrote to standard error.
    pub fn stderr(&self) -> String {
        fs::read_to_string(self.folder.join("err")).unwrap_or_default()
    }

    /// Its events.
    pub fn events(&self) -> String {
        fs::read_to_string(self.folder.join("out")).unwrap_or_default()
    }

    /// The last of them.
    fn last_events(&self) -> String {
        let text = self.events();
        let lines: Vec<&str> = text.lines().collect();
        lines[lines.len().saturating_sub(60)..].join("\n")
    }
}

impl Drop for ServerProcess {
    fn drop(&mut self) {
        let narration = self.stderr();
        if std::thread::panicking() {
            eprintln!(
                "--- kafkarium's last events\n{}\n--- and what it said\n{narration}",
                self.last_events()
            );
        } else {
            assert!(!narration.contains("panicked"), "kafkarium panicked: {narration}");
        }
    }
}

/// The program that was built with the tests, unless `TESTED_PROGRAM` names another.
pub fn program_path() -> PathBuf {
    std::env::var_os("TESTED_PROGRAM")
        .unwrap_or_else(|| env!("CARGO_BIN_EXE_kafkarium").into())
        .into()
}

/// Runs a program in the folder `home`, without the variables and the files of the user.
pub fn isolated_command(program: &Path, home: &Path) -> Command {
    let mut command = Command::new(program);
    command.env_clear().env("HOME", home).env("XDG_RUNTIME_DIR", home).env("RUST_BACKTRACE", "1");
    command.current_dir(home).stdin(Stdio::null());
    command
}

/// Runs kafkarium in the folder `home`, without the variables and the files of the user.
pub fn kafkarium_command(home: &Path) -> Command {
    isolated_command(&program_path(), home)
}

/// The same for a client that gets its cluster from its arguments and writes no file, so it needs
/// no folder of its own.
pub fn client_command() -> Command {
    kafkarium_command(Path::new(env!("CARGO_TARGET_TMPDIR")))
}

fn spawn(folder: &Path, brokers: u16, flags: &[String], first_port: u16) -> ChildProcess {
    let append =
        |name| File::options().create(true).append(true).open(folder.join(name)).expect("a file");
    let mut command = kafkarium_command(folder);
    command.args(["serve", "--data=data", "--socket=control", "--ready-file=ready"]);
    if !flags.iter().any(|flag| flag.starts_with("--timing")) {
        command.args(tolerant_flags());
    }
    if !flags.iter().any(|flag| flag.starts_with("--compose")) {
        command.args([format!("--brokers={brokers}"), format!("--port={first_port}")]);
    }
    command.args(flags);
    ChildProcess::spawn(command.stdout(append("out")).stderr(append("err")))
}

/// Runs `check` for each case, on all cores. One long loop would end last, and leave the other
/// cores idle.
pub fn on_all_cores<T: Sync>(cases: &[T], check: impl Fn(&T) + Sync) {
    let next = AtomicUsize::new(0);
    std::thread::scope(|scope| {
        for _ in 0..std::thread::available_parallelism().map_or(1, Into::into) {
            scope.spawn(|| {
                while let Some(case) = cases.get(next.fetch_add(1, Ordering::Relaxed)) {
                    check(case);
                }
            });
        }
    });
}

/// The space that the files below a folder take on the disk, in bytes.
pub fn used_bytes(folder: &Path) -> u64 {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let sizes = entries.filter_map(|entry| {
        let found = entry.metadata().ok()?;
        Some(if found.is_dir() {
            used_bytes(&entry.path())
        } else {
            files::allocated_bytes(&found)
        })
    });
    sizes.sum()
}

/// A small disk that holds one folder, for the stores of this process. Mounting a real one needs
/// privileges.
pub struct SimulatedDisk {
    folder: PathBuf,
    /// What other programs leave for the folder.
    capacity_bytes: Arc<AtomicU64>,
    _guard: DirectoryWatchGuard,
}

impl SimulatedDisk {
    pub fn new(folder: &Path, total_bytes: u64) -> SimulatedDisk {
        let capacity_bytes = Arc::new(AtomicU64::new(total_bytes));
        let capacity = Arc::clone(&capacity_bytes);
        let measured = folder.to_owned();
        let guard = files::simulate_disk(folder, move || DiskSpace {
            total_bytes,
            free_bytes: capacity.load(Ordering::SeqCst).saturating_sub(used_bytes(&measured)),
        });
        SimulatedDisk { folder: folder.to_owned(), capacity_bytes, _guard: guard }
    }

    /// Another program takes all but so many bytes.
    pub fn leave_free(&self, bytes: u64) {
        self.capacity_bytes.store(used_bytes(&self.folder) + bytes, Ordering::SeqCst);
    }
}

pub fn assert_contains(text: &str, part: &str) {
    assert!(text.contains(part), "`{part}` is missing:\n{text}");
}
