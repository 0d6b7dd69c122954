//! Child processes of tests and benchmarks. Benchmarks include this file, so it imports nothing of
//! the tests.
//!
//! Invariant: no process outlives its value, also when a test fails.

use rustix::process::{Pid, Signal, kill_process};
use std::io::{self, Read};
use std::ops::{Deref, DerefMut};
use std::process::{Child, Command, ExitStatus, Output, Stdio};
use std::thread;
use std::time::{Duration, Instant};

/// How long a process may run on a busy machine. A whole `kafkarium check` takes minutes.
pub(crate) const EXIT_TIMEOUT: Duration = Duration::from_mins(10);

/// A [`Child`] that is killed when it is dropped.
pub(crate) struct ChildProcess(Child);

impl ChildProcess {
    #[track_caller]
    pub(crate) fn spawn(command: &mut Command) -> ChildProcess {
        ChildProcess(command.spawn().expect("the program starts"))
    }

    /// `None` while it runs.
    pub(crate) fn exit_status(&mut self) -> Option<ExitStatus> {
        self.0.try_wait().expect("the state of a child")
    }

    #[track_caller]
    pub(crate) fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.0), signal).expect("the process runs");
    }

    /// Sends a signal, and waits for the end.
    #[track_caller]
    pub(crate) fn stop(&mut self, signal: Signal) -> ExitStatus {
        self.signal(signal);
        self.wait_exit()
    }

    /// Waits for the end.
    ///
    /// # Panics
    /// If it still runs after [`EXIT_TIMEOUT`].
    #[track_caller]
    pub(crate) fn wait_exit(&mut self) -> ExitStatus {
        let started = Instant::now();
        loop {
            if let Some(status) = self.exit_status() {
                return status;
            }
            assert!(
                started.elapsed() < EXIT_TIMEOUT,
                "the process still runs after {EXIT_TIMEOUT:?}"
            );
            thread::sleep(Duration::from_millis(5));
        }
    }

    /// Waits for the end, and reads the pipes that the caller has not taken.
    #[track_caller]
    pub(crate) fn wait_output(mut self) -> Output {
        let readers =
            [read_in_background(self.0.stdout.take()), read_in_background(self.0.stderr.take())];
        let status = self.wait_exit();
        let [stdout, stderr] = readers.map(join_in_time);
        Output { status, stdout, stderr }
    }
}

impl From<Child> for ChildProcess {
    fn from(child: Child) -> ChildProcess {
        ChildProcess(child)
    }
}

impl Deref for ChildProcess {
    type Target = Child;

    fn deref(&self) -> &Child {
        &self.0
    }
}

impl DerefMut for ChildProcess {
    fn deref_mut(&mut self) -> &mut Child {
        &mut self.0
    }
}

impl Drop for ChildProcess {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// [`Command::output`] with a limit.
pub(crate) trait OutputInTime {
    /// Runs the command to its end, and captures both outputs.
    ///
    /// # Panics
    /// If it still runs after [`EXIT_TIMEOUT`].
    fn output_in_time(&mut self) -> io::Result<Output>;
}

impl OutputInTime for Command {
    #[track_caller]
    fn output_in_time(&mut self) -> io::Result<Output> {
        let child = self.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
        Ok(ChildProcess(child).wait_output())
    }
}

/// Returns the result of a thread, which may be blocked in a call that has no timeout.
///
/// # Panics
/// If it has panicked, or still runs after [`EXIT_TIMEOUT`].
#[track_caller]
pub(crate) fn join_in_time<T>(thread: thread::JoinHandle<T>) -> T {
    let started = Instant::now();
    while !thread.is_finished() {
        assert!(started.elapsed() < EXIT_TIMEOUT, "the thread still runs after {EXIT_TIMEOUT:?}");
        thread::sleep(Duration::from_millis(1));
    }
    thread.join().expect("no panic")
}

/// Reads a pipe to its end.
fn read_in_background(pipe: Option<impl Read + Send + 'static>) -> thread::JoinHandle<Vec<u8>> {
    thread::spawn(move || {
        let mut bytes = Vec::new();
        if let Some(mut pipe) = pipe {
            pipe.read_to_end(&mut bytes).expect("a readable pipe");
        }
        bytes
    })
}
