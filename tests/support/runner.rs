//! Runs a command to its end, and returns its exit code and what it has printed.

use super::child_process::{ChildProcess, OutputInTime};
use kafkarium::cli::exit::ExitStatus;
use std::fs::{self, File};
use std::io::Write;
use std::path::Path;
use std::process::{Command, Output, Stdio};
use std::thread;

/// Runs a command to its end, with pipes as its outputs.
///
/// # Panics
/// If it does not start, prints invalid UTF-8 on standard error, or still runs after
/// `EXIT_TIMEOUT`.
pub trait RunToEnd {
    /// Keeps the command's standard input, which `kafkarium_command` sets to `/dev/null`.
    fn run_to_end(&mut self) -> Ended;

    /// Gives it `input` in a pipe. For a file, pass [`input_file`] to [`Command::stdin`] instead:
    /// `produce` distinguishes the kinds of standard input.
    fn run_with_input(&mut self, input: impl Into<Vec<u8>>) -> Ended;
}

impl RunToEnd for Command {
    #[track_caller]
    fn run_to_end(&mut self) -> Ended {
        Ended::from(self.output_in_time().expect("the program starts"))
    }

    #[track_caller]
    fn run_with_input(&mut self, input: impl Into<Vec<u8>>) -> Ended {
        self.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = ChildProcess::spawn(self);

        let mut stdin = child.stdin.take().expect("a pipe");
        let input = input.into();
        // The write may fail: a process that rejects its options does not read.
        thread::spawn(move || stdin.write_all(&input));

        Ended::from(child.wait_output())
    }
}

/// Writes `text` to the file `input` in `folder`, and opens it for use as standard input.
pub fn input_file(folder: &Path, text: &str) -> File {
    let path = folder.join("input");
    fs::write(&path, text).expect("a writable folder");
    File::open(path).expect("the file")
}

/// The result of a process that has ended.
#[derive(Debug, PartialEq, Eq)]
pub struct Ended {
    /// The exit code, or `None` if a signal has ended the process.
    pub code: Option<i32>,
    /// Binary records have replacement characters here.
    pub stdout: String,
    pub stderr: String,
}

impl Ended {
    /// Whether the exit code is 0.
    pub fn is_success(&self) -> bool {
        self.code == Some(0)
    }

    /// The exit code. Panics if a signal has ended the process.
    #[track_caller]
    pub fn exit_code(&self) -> u8 {
        let Some(code) = self.code else { panic!("ended by a signal: {self:?}") };
        u8::try_from(code).expect("an exit code has 8 bits")
    }

    /// The meaning of [`Ended::exit_code`].
    #[track_caller]
    pub fn exit_status(&self) -> ExitStatus {
        ExitStatus::from_code(self.exit_code())
    }

    /// Standard output, followed by standard error.
    pub fn printed(&self) -> String {
        format!("{}{}", self.stdout, self.stderr)
    }

    /// Removes the white space around each output.
    pub fn trimmed(self) -> Ended {
        Ended {
            code: self.code,
            stdout: self.stdout.trim().to_owned(),
            stderr: self.stderr.trim().to_owned(),
        }
    }

    /// Standard output after a success, and standard error otherwise.
    pub fn into_result(self) -> Result<String, String> {
        if self.is_success() { Ok(self.stdout) } else { Err(self.stderr) }
    }

    /// Panics unless the exit code is 0.
    #[track_caller]
    pub fn assert_success(self) -> Ended {
        assert!(self.is_success(), "{self:?}");
        self
    }

    /// Panics if a signal has ended the process.
    #[track_caller]
    pub fn assert_exited(self) -> Ended {
        assert!(self.code.is_some(), "ended by a signal: {self:?}");
        self
    }
}

impl From<Output> for Ended {
    #[track_caller]
    fn from(Output { status, stdout, stderr }: Output) -> Ended {
        Ended {
            code: status.code(),
            stdout: String::from_utf8_lossy(&stdout).into_owned(),
            stderr: String::from_utf8(stderr).expect("UTF-8 on standard error"),
        }
    }
}
