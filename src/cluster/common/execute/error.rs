//! The errors of commands, each with its exit code and its remedy.

use kafkarium_command::Reply;
use kafkarium_protocol::ids::BrokerId;
use std::time::Duration;

/// The reply to a command, or why a host has not executed it.
pub type CommandResult = Result<Reply, CommandError>;

/// Why a command has failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CommandError {
    /// The command needs time to pass.
    #[error("paused: `run` continues")]
    Paused,
    #[error("there is no broker {0}")]
    UnknownBroker(BrokerId),
    #[error("broker {0} is suspended: resume it first")]
    Suspended(BrokerId),
    /// A broker runs already, does not run, or is not suspended.
    #[error("{0}")]
    WrongProcessState(String),
    #[error("broker {broker} runs and is still fenced after {} s", after.as_secs())]
    StillFenced { broker: BrokerId, after: Duration },
    #[error("broker {broker} crashed: {message}")]
    CrashedAtStart { broker: BrokerId, message: String },
    #[error("broker {0} was ended before it was up")]
    EndedAtStart(BrokerId),
    #[error("broker {0} does not respond")]
    NoResponse(BrokerId),
    #[error("broker {broker} holds a replica of {partition}: `drain {broker}` moves it away")]
    HasReplica { broker: BrokerId, partition: String },
    #[error("{0} has no connection: `requests` lists the client ids")]
    NotConnected(String),
    #[error("the brokers use no disk in mode `memory` (--ephemeral)")]
    NoDisks,
    #[error("the cluster is not secured: start it with --secure")]
    NotSecured,
    #[error("no listener uses TLS with the cluster's own CA: start it with --secure")]
    NoIssuedCertificates,
    #[error("the cluster has no users: start it with --secure")]
    NoUsers,
    #[error("{0} rules of `fail` and `drop` are active, which is the limit: `heal` ends them")]
    TooManyRules(usize),
    #[error("{0} is a share group, not a consumer group: join it with --protocol share")]
    ShareGroup(String),
    #[error("there is nothing to undo")]
    NothingToUndo,
    #[error(
        "`{0}` is no active fault of a link, message, disk, clock, login or consumer: the Faults \
         screen (7) lists them"
    )]
    NotActive(String),
    #[error("this run has no observer: `kafkarium up --sim` has one")]
    NoObserver,
    #[error(
        "a simulated cluster is always observed: leave out --for, and let time pass with `run`"
    )]
    AlwaysObserved,
    /// An argument is invalid.
    #[error("{0}")]
    Usage(String),
    /// The cluster has not reached a state in time.
    #[error("{0}")]
    TimedOut(String),
    /// A failure without a remedy.
    #[error("{0}")]
    Failed(String),
}

impl From<String> for CommandError {
    fn from(reason: String) -> CommandError {
        CommandError::Failed(reason)
    }
}

impl From<CommandError> for Reply {
    fn from(error: CommandError) -> Reply {
        let exit_code = match error {
            CommandError::StillFenced { .. }
            | CommandError::NoResponse(_)
            | CommandError::TimedOut(_) => Reply::TIMED_OUT,
            CommandError::NoObserver | CommandError::AlwaysObserved => Reply::UNAVAILABLE,
            CommandError::Usage(_) => Reply::USAGE,
            _ => Reply::FAILED,
        };
        Reply::failed_with_exit_code(exit_code, error.to_string())
    }
}
