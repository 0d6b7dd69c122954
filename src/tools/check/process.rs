//! The processes of a check: instances of the service, and the user's shell commands.
//!
//! Invariant: each runs in a process group of its own, which is killed when its value is dropped or
//! this process dies. A process that leaves the group, as `timeout` does, is found by a variable in
//! its environment. Without Linux's `/proc`, only a group that the program itself leads is found.

use crate::options::CheckError;
use crate::service_log::ServiceLog;
use kafkarium_net::wall_ms;
use rustix::process::{Pid, Signal, getpgid, kill_process_group};
use std::collections::HashSet;
use std::fs;
use std::io::{self, Read, Write};
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::LazyLock;
use std::thread::{self, JoinHandle};

/// The variable whose value is the same for a program and all processes that it starts, and for no
/// other.
const MARKER: &str = "KAFKARIUM_CHECK_PROCESS";
/// The most bytes that are read from a shell command.
const OUTPUT_BYTES_MAX: u64 = 16 << 20;

/// The most by which an overloaded machine stretches a timeout.
const OVERLOAD_FACTOR_MAX: f64 = 5.0;

/// How many processes run or wait for each processor, at least 1. It is 1 without Linux's `/proc`.
pub(crate) fn overload_factor() -> f64 {
    // The load average is that of the whole machine, also in a container with fewer processors.
    static PROCESSORS: LazyLock<usize> = LazyLock::new(|| {
        let statistics = fs::read_to_string("/proc/stat").unwrap_or_default();
        statistics
            .lines()
            .filter(|line| line.starts_with("cpu") && !line.starts_with("cpu "))
            .count()
            .max(1)
    });

    let load = fs::read_to_string("/proc/loadavg")
        .ok()
        .and_then(|text| text.split(' ').next()?.parse::<f64>().ok());
    (load.unwrap_or(0.0) / *PROCESSORS as f64).clamp(1.0, OVERLOAD_FACTOR_MAX)
}

/// A program with all processes that it starts.
pub(crate) struct ProcessGroup {
    id: Pid,
    child: Child,
    /// `NAME=VALUE` in the environment of its processes; `None` for a shell command, which is too
    /// short to search for.
    marker: Option<String>,
    /// Kills the group when its standard input closes, which also happens if this process is
    /// killed.
    watchdog: Child,
    /// Ends when no process of the group has its output open.
    log_reader: JoinHandle<()>,
}

impl ProcessGroup {
    /// Starts a program. Its errors go to the log, and so does its output unless `is_piped`.
    pub(crate) fn spawn(
        mut command: Command,
        log: &ServiceLog,
        is_piped: bool,
    ) -> Result<ProcessGroup, CheckError> {
        let (output, writer) = io::pipe()?;
        let stdout = if is_piped { Stdio::piped() } else { writer.try_clone()?.into() };
        // An open input, because some services end with theirs.
        command.stdin(Stdio::piped()).stdout(stdout).stderr(writer);
        let log = log.clone();
        let log_reader = thread::Builder::new()
            .name("output".to_owned())
            .spawn(move || log.read_lines(output))?;

        // The group and its watchdog exist before the program, because this process may be killed
        // at any moment.
        let mut leader = spawn_shell("read rest")?;
        let id = Pid::from_child(&leader);
        let value = format!("{}-{}-{}", std::process::id(), leader.id(), wall_ms());
        // Each process with the variable, and the group that it may lead.
        let marked = format!(
            "grep -lsxz {MARKER}={value} /proc/[0-9]*/environ | cut -d/ -f3 | sed 's/.*/-& &/'"
        );
        let script = format!(
            "read child; read rest; kill -s KILL -- -{} ${{child:+-$child}} $({marked})",
            leader.id()
        );
        let mut watchdog = spawn_shell(&script)?;

        command.env(MARKER, &value);
        let spawned = command.process_group(id.as_raw_nonzero().get()).spawn();
        // Both end with their input. The group lasts as long as it has a process.
        let _ = leader.wait();
        let child = spawned.map_err(|error| {
            let _ = watchdog.wait();
            CheckError::Spawn {
                program: command.get_program().to_string_lossy().into_owned(),
                error,
            }
        })?;

        // If the watchdog has ended, only a kill of this process leaves the program behind.
        let _ = writeln!(watchdog.stdin.as_ref().expect("a pipe"), "{}", child.id());
        let marker = (!is_piped).then(|| format!("{MARKER}={value}"));
        Ok(ProcessGroup { id, child, marker, watchdog, log_reader })
    }

    pub(crate) fn signal(&self, signal: Signal) {
        let mut groups = HashSet::from([self.id, Pid::from_child(&self.child)]);
        // The search misses a process that starts meanwhile, but the signal for the group of its
        // parent reaches it.
        let marked = self.marker.iter().flat_map(|marker| processes_with_variable(marker));
        groups.extend(marked.filter_map(|pid| getpgid(Some(pid)).ok()));

        for group in groups {
            // An error means that its processes have ended, or that the program leads no group.
            let _ = kill_process_group(group, signal);
        }
    }

    /// The status of the program, if it has ended.
    pub(crate) fn exit_status(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().ok().flatten()
    }

    /// Whether the processes that the program has started have ended too.
    pub(crate) fn has_ended(&mut self) -> bool {
        self.exit_status().is_some() && self.log_reader.is_finished()
    }
}

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        self.signal(Signal::KILL);
        // Errors mean that they have ended.
        let _ = self.watchdog.kill();
        let _ = self.watchdog.wait();
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// The processes whose environment had `NAME=VALUE` at their start.
fn processes_with_variable(variable: &str) -> Vec<Pid> {
    let folders = fs::read_dir("/proc").into_iter().flatten().flatten();
    let marked = folders.filter_map(|folder| {
        let pid = Pid::from_raw(folder.file_name().to_str()?.parse().ok()?)?;
        let environment = fs::read(folder.path().join("environ")).ok()?;
        environment
            .split(|byte| *byte == 0)
            .any(|entry| entry == variable.as_bytes())
            .then_some(pid)
    });
    marked.collect()
}

/// Starts a script in a new process group, with a pipe as its input.
fn spawn_shell(script: &str) -> io::Result<Child> {
    let mut shell = Command::new("/bin/sh");
    shell
        .args(["-c", script])
        .process_group(0)
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
}

/// `exit code 1`, `signal 9`.
pub(crate) fn describe_exit(status: ExitStatus) -> String {
    match (status.code(), status.signal()) {
        (Some(code), _) => format!("exit code {code}"),
        (_, signal) => format!("signal {}", signal.unwrap_or_default()),
    }
}

/// One run of a user's shell command: it prints finished keys, or passes a record to the service.
pub(crate) struct ShellJob {
    process: ProcessGroup,
    reader: JoinHandle<String>,
}

impl ShellJob {
    /// Starts the command with its standard input.
    pub(crate) fn spawn(
        command: Command,
        log: &ServiceLog,
        input: Vec<u8>,
    ) -> Result<ShellJob, CheckError> {
        let mut process = ProcessGroup::spawn(command, log, true)?;
        let stdin = process.child.stdin.take();
        let stdout = process.child.stdout.take();

        // The command need not read its input, and what it has printed counts.
        let writer = thread::Builder::new().name("shell input".to_owned());
        writer.spawn(move || drop(stdin.expect("a pipe").write_all(&input)))?;
        let reader = thread::Builder::new().name("shell output".to_owned()).spawn(move || {
            let mut output = Vec::new();
            let _ = stdout.expect("a pipe").take(OUTPUT_BYTES_MAX).read_to_end(&mut output);
            String::from_utf8_lossy(&output).into_owned()
        })?;
        Ok(ShellJob { process, reader })
    }

    pub(crate) fn exit_status(&mut self) -> Option<ExitStatus> {
        self.process.exit_status()
    }

    /// Whether its output is complete.
    pub(crate) fn is_done(&self) -> bool {
        self.reader.is_finished()
    }

    /// What it has printed.
    pub(crate) fn into_output(self) -> String {
        self.reader.join().unwrap_or_default()
    }
}
