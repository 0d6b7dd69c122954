//! The processes of a check: instances of the service, and the command that prints finished keys.
//!
//! Invariant: each runs in a process group of its own, which is killed when its value is dropped or this process dies.

use crate::options::CheckError;
use rustix::process::{Pid, Signal, kill_process_group};
use std::collections::VecDeque;
use std::fs;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::{Arc, LazyLock, Mutex, PoisonError};
use std::thread::{self, JoinHandle};

/// How many lines of a service's output are kept, and the length at which a line is split, in bytes.
const LINES_KEPT: usize = 20;
const LINE_BYTES_MAX: u64 = 500;
/// The most bytes that are read from the command for finished keys.
const KEYS_BYTES_MAX: u64 = 16 << 20;

/// The most by which an overloaded machine stretches a timeout.
const OVERLOAD_FACTOR_MAX: f64 = 5.0;

/// How many processes run or wait for each processor, at least 1. It is 1 without Linux's `/proc`.
pub(crate) fn overload_factor() -> f64 {
    // The load average is that of the whole machine, also in a container with fewer processors.
    static PROCESSORS: LazyLock<usize> = LazyLock::new(|| {
        let statistics = fs::read_to_string("/proc/stat").unwrap_or_default();
        statistics.lines().filter(|line| line.starts_with("cpu") && !line.starts_with("cpu ")).count().max(1)
    });
    let load = fs::read_to_string("/proc/loadavg").ok().and_then(|text| text.split(' ').next()?.parse::<f64>().ok());
    (load.unwrap_or(0.0) / *PROCESSORS as f64).clamp(1.0, OVERLOAD_FACTOR_MAX)
}

/// The last lines that processes have printed.
#[derive(Clone, Default)]
pub(crate) struct OutputTail(Arc<Mutex<VecDeque<String>>>);

impl OutputTail {
    pub(crate) fn lines(&self) -> Vec<String> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).iter().cloned().collect()
    }

    fn read_to_end(&self, output: impl Read) {
        let (mut output, mut line) = (BufReader::new(output), Vec::new());
        while (&mut output).take(LINE_BYTES_MAX).read_until(b'\n', &mut line).is_ok_and(|length| length > 0) {
            let mut lines = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            if lines.len() == LINES_KEPT {
                lines.pop_front();
            }
            lines.push_back(String::from_utf8_lossy(&line).trim_end().to_owned());
            line.clear();
        }
    }
}

/// A program with all processes that it starts.
pub(crate) struct ProcessGroup {
    id: Pid,
    child: Child,
    /// Kills the group when its standard input closes, which also happens if this process is killed.
    watchdog: Child,
    /// Ends when no process of the group has its output open.
    tail_reader: JoinHandle<()>,
}

impl ProcessGroup {
    /// Starts a program. Its errors go to the tail, and so does its output unless `is_piped`.
    pub(crate) fn spawn(mut command: Command, tail: &OutputTail, is_piped: bool) -> Result<ProcessGroup, CheckError> {
        let (output, writer) = io::pipe()?;
        let stdout = if is_piped { Stdio::piped() } else { writer.try_clone()?.into() };
        // An open input, because some services end with theirs.
        command.stdin(Stdio::piped()).stdout(stdout).stderr(writer);
        let tail = tail.clone();
        let tail_reader = thread::Builder::new().name("output".to_owned()).spawn(move || tail.read_to_end(output))?;
        // The group and its watchdog exist before the program, because this process may be killed at any moment.
        let mut leader = spawn_shell("read rest")?;
        let id = Pid::from_child(&leader);
        let mut watchdog = spawn_shell(&format!("read rest; kill -s KILL -- -{}", leader.id()))?;
        let spawned = command.process_group(id.as_raw_nonzero().get()).spawn();
        // Both end with their input. The group lasts as long as it has a process.
        let _ = leader.wait();
        let child = spawned.map_err(|error| {
            let _ = watchdog.wait();
            CheckError::Spawn { program: command.get_program().to_string_lossy().into_owned(), error }
        })?;
        Ok(ProcessGroup { id, child, watchdog, tail_reader })
    }

    pub(crate) fn signal(&self, signal: Signal) {
        // The group may have ended.
        let _ = kill_process_group(self.id, signal);
    }

    /// The status of the program, if it has ended.
    pub(crate) fn exit_status(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().ok().flatten()
    }

    /// Whether the processes that the program has started have ended too.
    pub(crate) fn has_ended(&mut self) -> bool {
        self.exit_status().is_some() && self.tail_reader.is_finished()
    }
}

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        self.signal(Signal::KILL);
        // Errors mean that they have ended.
        let _ = (self.watchdog.kill(), self.watchdog.wait(), self.child.wait());
    }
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

/// One run of the command that prints finished keys.
pub(crate) struct FinishedKeysQuery {
    _process: ProcessGroup,
    reader: JoinHandle<String>,
}

impl FinishedKeysQuery {
    /// Starts the command, with the unfinished keys on its standard input.
    pub(crate) fn spawn(
        command: Command,
        tail: &OutputTail,
        unfinished: String,
    ) -> Result<FinishedKeysQuery, CheckError> {
        let mut process = ProcessGroup::spawn(command, tail, true)?;
        let (input, output) = (process.child.stdin.take(), process.child.stdout.take());
        let reader = thread::Builder::new().name("finished keys".to_owned()).spawn(move || {
            let mut keys = Vec::new();
            // The keys fit into the pipe. The command need not read them, and what it has printed counts.
            let _ = input.expect("a pipe").write_all(unfinished.as_bytes());
            let _ = output.expect("a pipe").take(KEYS_BYTES_MAX).read_to_end(&mut keys);
            String::from_utf8_lossy(&keys).into_owned()
        })?;
        Ok(FinishedKeysQuery { _process: process, reader })
    }

    pub(crate) fn is_done(&self) -> bool {
        self.reader.is_finished()
    }

    /// What it has printed.
    pub(crate) fn into_output(self) -> String {
        self.reader.join().unwrap_or_default()
    }
}
