//! The exit codes. Scripts and tests rely on the numbers.
//!
//! Invariants: each kind has one number, and `--help` and the manual get them from
//! [`ExitStatus::ALL`]. The codes 1 to 4 are the result of a command and equal those of [`Reply`];
//! codes from 64 on follow BSD's `sysexits.h`.
//!
//! Not here: which error has which code.

use kafkarium_command::Reply;
use kafkarium_protocol::error::ErrorCode;
use std::fmt::Display;
use std::io;
use std::path::Path;
use std::process::ExitCode;

/// The exit status of the process.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ExitStatus {
    /// 0: done.
    Done,
    /// 1: it failed, an expectation does not hold, an invariant was violated.
    Failed,
    /// 2: the command line is wrong.
    Usage,
    /// 3: this cluster cannot do it.
    Unavailable,
    /// 4: timeout.
    TimedOut,
    /// 5: `check` has no verdict.
    NotChecked,
    /// 66: a file to read is not there.
    NoInput,
    /// 68: unreachable: no kafkarium runs, or no broker answers.
    Unreachable,
    /// 69: a port is in use.
    PortInUse,
    /// 70: an error in kafkarium itself.
    Internal,
    /// 74: reading or writing failed.
    Io,
    /// 75: the data are in use by another kafkarium.
    DataInUse,
    /// 78: the data folder or a setting cannot be used.
    Config,
}

impl ExitStatus {
    /// Every exit status, with its code and its meaning.
    pub const ALL: [(ExitStatus, u8, &'static str); 13] = [
        (ExitStatus::Done, 0, "done"),
        (ExitStatus::Failed, Reply::FAILED, "the command failed, or a condition is false"),
        (ExitStatus::Usage, Reply::USAGE, "the command line is wrong"),
        (ExitStatus::Unavailable, Reply::UNAVAILABLE, "this cluster does not support the command"),
        (ExitStatus::TimedOut, Reply::TIMED_OUT, "timeout"),
        (ExitStatus::NotChecked, 5, "`check` could not check the service"),
        (ExitStatus::NoInput, 66, "an input file is missing"),
        (
            ExitStatus::Unreachable,
            68,
            "unreachable: no kafkarium cluster runs, or no broker answers",
        ),
        (ExitStatus::PortInUse, 69, "a port is in use"),
        (ExitStatus::Internal, 70, "an internal error of kafkarium"),
        (ExitStatus::Io, 74, "an input or output error"),
        (ExitStatus::DataInUse, 75, "another kafkarium uses the data folder"),
        (ExitStatus::Config, 78, "the data folder or a setting is not usable"),
    ];

    /// Its number.
    pub fn code(self) -> u8 {
        ExitStatus::ALL
            .iter()
            .find(|(exit, ..)| *exit == self)
            .expect("every exit status is listed")
            .1
    }

    /// The exit status with the code of a command's reply.
    pub fn from_code(code: u8) -> ExitStatus {
        ExitStatus::ALL
            .iter()
            .find(|(_, number, _)| *number == code)
            .map_or(ExitStatus::Failed, |(exit, ..)| *exit)
    }
}

impl From<ExitStatus> for ExitCode {
    fn from(exit: ExitStatus) -> ExitCode {
        ExitCode::from(exit.code())
    }
}

/// The error of a command, with its exit status.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CliError {
    /// How the process ends.
    pub status: ExitStatus,
    /// The message on standard error; empty if it was printed already.
    pub reason: String,
    /// The error code, if a broker has returned one.
    pub code: Option<ErrorCode>,
}

impl CliError {
    /// A failure with its reason.
    pub fn new(status: ExitStatus, reason: impl Into<String>) -> CliError {
        CliError { status, reason: reason.into(), code: None }
    }

    /// Whether the command has printed the reason itself.
    pub(crate) fn is_printed(&self) -> bool {
        self.reason.is_empty()
    }

    /// Adds a broker's error code.
    #[must_use]
    pub(crate) fn with_code(self, code: Option<ErrorCode>) -> CliError {
        CliError { code, ..self }
    }

    /// Adds a line with the usual cause or remedy of its error code, if there is one.
    #[must_use]
    pub(crate) fn with_advice(self) -> CliError {
        match self.code.and_then(kafkarium_command::advice_for_error) {
            Some(advice) => CliError { reason: format!("{}\n{advice}", self.reason), ..self },
            None => self,
        }
    }

    /// The command has failed.
    pub fn failed(reason: impl Display) -> CliError {
        CliError::new(ExitStatus::Failed, reason.to_string())
    }

    /// The command line is wrong.
    pub fn usage(reason: impl Display) -> CliError {
        CliError::new(ExitStatus::Usage, reason.to_string())
    }

    /// A setting cannot be used.
    pub fn config(reason: impl Display) -> CliError {
        CliError::new(ExitStatus::Config, reason.to_string())
    }

    /// An error in kafkarium itself, or the operating system refuses a thread.
    pub fn internal(reason: impl Display) -> CliError {
        CliError::new(ExitStatus::Internal, reason.to_string())
    }

    /// A failure that concerns a file: `PATH: REASON`.
    pub(crate) fn at_path(exit: ExitStatus, path: &Path, reason: impl Display) -> CliError {
        CliError::new(exit, format!("{}: {reason}", path.display()))
    }
}

impl From<io::Error> for CliError {
    /// Converts an error of the standard streams. A closed pipe (`| head`) is no failure.
    fn from(error: io::Error) -> CliError {
        match error.kind() {
            io::ErrorKind::BrokenPipe => CliError::new(ExitStatus::Done, ""),
            _ => CliError::new(ExitStatus::Io, error.to_string()),
        }
    }
}

/// The result of a command.
pub type CliResult = Result<(), CliError>;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_unique_and_stable() {
        let codes: Vec<u8> = ExitStatus::ALL.iter().map(|(exit, ..)| exit.code()).collect();
        assert_eq!(codes, [0, 1, 2, 3, 4, 5, 66, 68, 69, 70, 74, 75, 78]);
        for (exit, code, _) in ExitStatus::ALL {
            assert_eq!(ExitStatus::from_code(code), exit);
        }
        assert_eq!(ExitStatus::from_code(200), ExitStatus::Failed);
    }
}
