//! Starts the program in a home folder of its own, and measures the memory, processor time and disk
//! writes of the whole process.

use crate::child_process::{ChildProcess, OutputInTime};
use pty_process::Size;
use pty_process::blocking::{self, Pty};
use std::io::{Read, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};
use tempfile::TempDir;

/// Columns and rows.
const TERMINAL_SIZE: (u16, u16) = (160, 45);
/// The unit of times in `/proc/PID/stat`, on every architecture.
const TICKS_PER_SECOND: f64 = 100.0;
/// The unit of a file's allocated blocks, on every file system.
const BLOCK_BYTES: u64 = 512;
/// The request for the cursor's position, which a terminal answers.
const CURSOR_QUERY: &[u8] = b"\x1b[6n";

/// The program that is measured.
pub(crate) fn program_path() -> PathBuf {
    let path =
        std::env::var_os("KAFKARIUM").unwrap_or_else(|| env!("CARGO_BIN_EXE_kafkarium").into());
    std::path::absolute(path).expect("a working directory")
}

/// A running program. It is killed when this is dropped.
pub(crate) struct MeasuredProcess {
    child: ChildProcess,
    home: TempDir,
}

impl MeasuredProcess {
    /// Starts the program without input, and discards its output.
    pub(crate) fn start(arguments: &[&str]) -> MeasuredProcess {
        let (mut command, home) = build_command(arguments);
        MeasuredProcess {
            child: ChildProcess::spawn(command.stdin(Stdio::null()).stdout(Stdio::null())),
            home,
        }
    }

    /// Starts the program in a pseudo-terminal.
    pub(crate) fn in_terminal(arguments: &[&str]) -> MeasuredProcess {
        let (mut command, home) = build_command(arguments);
        command.env("TERM", "xterm-256color").env("LANG", "C.UTF-8");
        let (pty, inside) = blocking::open().expect("a pseudo-terminal");
        pty.resize(Size::new(TERMINAL_SIZE.1, TERMINAL_SIZE.0)).expect("a terminal of this size");
        let child = blocking::Command::from(command).spawn(inside).expect("it starts").into();
        thread::spawn(move || drain_terminal(pty));
        MeasuredProcess { child, home }
    }

    /// Its working directory.
    pub(crate) fn home(&self) -> &Path {
        self.home.path()
    }

    /// Takes a sample each second, and prints one each minute.
    pub(crate) fn sample_for(&mut self, length: Duration) -> UsageSamples {
        let started = Instant::now();
        let mut samples = Vec::new();
        while started.elapsed() < length {
            thread::sleep(Duration::from_secs(1));
            assert_eq!(self.child.exit_status(), None, "the program has ended");
            let resident_mb = self.memory_mb("VmRSS:").expect("its memory");
            samples.push(UsageSample {
                at_s: started.elapsed().as_secs_f64(),
                resident_mb,
                cpu_s: self.cpu_seconds(),
                written_mb: self.written_mb(),
            });
            if samples.len().is_multiple_of(60) {
                let minute = samples.len() / 60;
                let folder_mb = self.folder_mb();
                println!(
                    "  minute {minute}: {resident_mb:.1} MB of memory, {folder_mb:.1} MB of files"
                );
            }
        }
        UsageSamples { samples, peak_mb: self.memory_mb("VmHWM:").expect("its memory") }
    }

    /// Waits until the program has ended with success, and returns the peak of its resident memory.
    pub(crate) fn peak_mb_at_exit(&mut self) -> f64 {
        let mut peak_mb = 0.0;
        loop {
            peak_mb = self.memory_mb("VmHWM:").unwrap_or(peak_mb);
            if let Some(status) = self.child.exit_status() {
                assert!(status.success(), "the program has failed: {status}");
                return peak_mb;
            }
            thread::sleep(Duration::from_millis(5));
        }
    }

    /// The space that its files take on the disk.
    pub(crate) fn folder_mb(&self) -> f64 {
        allocated_bytes(self.home()) as f64 / 1e6
    }

    /// What it has written to disks since its start. Files in a tmpfs do not count.
    fn written_mb(&self) -> f64 {
        let io = self.proc_file("io");
        let bytes = io.lines().find_map(|line| line.strip_prefix("write_bytes: "));
        bytes.expect("the written bytes").parse::<f64>().expect("a number") / 1e6
    }

    fn proc_file(&self, name: &str) -> String {
        std::fs::read_to_string(format!("/proc/{}/{name}", self.child.id()))
            .expect("the files of a process on Linux")
    }

    /// A line of `/proc/PID/status`; `None` once the process has ended.
    fn memory_mb(&self, field: &str) -> Option<f64> {
        let status = self.proc_file("status");
        let kib =
            status.lines().find_map(|line| line.strip_prefix(field))?.split_whitespace().next()?;
        Some(kib.parse::<f64>().ok()? * 1_024.0 / 1e6)
    }

    /// The time of all threads, in the program and in the kernel.
    fn cpu_seconds(&self) -> f64 {
        let stat = self.proc_file("stat");
        // `utime` and `stime` are the fields 14 and 15, and the program's name is field 2.
        let times = stat
            .rsplit_once(')')
            .expect("the program's name")
            .1
            .split_whitespace()
            .skip(11)
            .take(2);
        times.map(|ticks| ticks.parse::<f64>().expect("a number")).sum::<f64>() / TICKS_PER_SECOND
    }
}

/// Runs a command on the cluster whose data folder is `data` in a home folder.
pub(crate) fn control(home: &Path, line: &str) {
    let output = command_in(home, &["ctl", "--data=data"]).args(line.split(' ')).output_in_time();
    let output = output.expect("it starts");
    assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
}

fn build_command(arguments: &[&str]) -> (Command, TempDir) {
    println!("  kafkarium {}", arguments.join(" "));
    let home = tempfile::tempdir().expect("a folder");
    (command_in(home.path(), arguments), home)
}

fn command_in(home: &Path, arguments: &[&str]) -> Command {
    let mut command = Command::new(program_path());
    command.args(arguments).env_clear().env("HOME", home).env("XDG_RUNTIME_DIR", home);
    command.current_dir(home);
    command
}

/// The space of a file, or of all files below a folder. One that is removed meanwhile has none.
fn allocated_bytes(path: &Path) -> u64 {
    match std::fs::read_dir(path) {
        Ok(entries) => entries.flatten().map(|entry| allocated_bytes(&entry.path())).sum(),
        Err(_) => path.metadata().map_or(0, |file| file.blocks() * BLOCK_BYTES),
    }
}

/// Reads the output as a terminal does, until the program ends.
fn drain_terminal(mut pty: Pty) {
    let mut bytes = [0; 16_384];
    while let Ok(count @ 1..) = pty.read(&mut bytes) {
        let is_asked =
            bytes[..count].windows(CURSOR_QUERY.len()).any(|window| window == CURSOR_QUERY);
        if is_asked && pty.write_all(b"\x1b[1;2R").is_err() {
            return;
        }
    }
}

struct UsageSample {
    at_s: f64,
    resident_mb: f64,
    /// Since the start.
    cpu_s: f64,
    /// Since the start.
    written_mb: f64,
}

/// The memory, processor time and disk writes of a process over a run.
pub(crate) struct UsageSamples {
    samples: Vec<UsageSample>,
    peak_mb: f64,
}

impl UsageSamples {
    /// The most resident memory at any moment.
    pub(crate) fn peak_mb(&self) -> f64 {
        self.peak_mb
    }

    /// The mean use of the processor, in percent of one core.
    pub(crate) fn cpu_percent(&self) -> f64 {
        100.0 * self.rate_per_second(|sample| sample.cpu_s)
    }

    /// The mean rate of writes to disks.
    pub(crate) fn written_mb_per_minute(&self) -> f64 {
        60.0 * self.rate_per_second(|sample| sample.written_mb)
    }

    /// The mean rate of a counter. The first tenth of the run has the start, and does not count.
    fn rate_per_second(&self, counter: fn(&UsageSample) -> f64) -> f64 {
        let first = &self.samples[self.samples.len() / 10];
        let last = &self.samples[self.samples.len() - 1];
        (counter(last) - counter(first)) / (last.at_s - first.at_s)
    }

    /// The slope of resident memory in the last third of the run, by least squares.
    pub(crate) fn final_growth_mb_per_minute(&self) -> f64 {
        let last = &self.samples[self.samples.len() * 2 / 3..];
        let mean = |value: &dyn Fn(&UsageSample) -> f64| {
            last.iter().map(value).sum::<f64>() / last.len() as f64
        };
        let middle_s = mean(&|sample| sample.at_s);
        let covariance = mean(&|sample| (sample.at_s - middle_s) * sample.resident_mb);
        60.0 * covariance / mean(&|sample| (sample.at_s - middle_s).powi(2))
    }
}
