//! What a check runs and expects, and why it can end early.

use crate::input::{InputTemplates, OutputMatcher};
use serde::{Serialize, Serializer};
use std::io;
use std::path::PathBuf;
use std::time::Duration;

/// The delivery guarantee that a service has to give.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Guarantee {
    AtLeastOnce,
    ExactlyOnce,
}

/// Where the results of a service are.
#[derive(Debug, Clone)]
pub enum OutputSource {
    Topic(String),
    /// A shell command prints the keys that the service has finished.
    Command(String),
}

/// A fault, with the request that triggers it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Scenario {
    NoFaults,
    LeaderDies,
    LostResponse,
    RetriableError,
    FinalError,
    KillAfterCommit,
    Sigterm,
    KillBeforeCommit,
    SecondInstance,
    Zombie,
    CoordinatorDies,
    RollingRestart,
    AbortedInput,
}

impl Scenario {
    /// Each scenario with its name and its fault. Those that lose records run first, so that the wait for late outputs
    /// overlaps with the others.
    pub const ALL: [(Scenario, &'static str, &'static str); 13] = [
        (Scenario::NoFaults, "no-faults", "a run without faults"),
        (Scenario::LeaderDies, "leader-dies", "a leader dies while its followers lag"),
        (Scenario::LostResponse, "lost-response", "the response to a Produce is lost"),
        (Scenario::RetriableError, "retriable-error", "a Produce fails with a retriable error"),
        (Scenario::FinalError, "final-error", "a Produce fails with a final error"),
        (Scenario::KillAfterCommit, "kill-after-commit", "a kill with the output held back"),
        (Scenario::Sigterm, "sigterm", "SIGTERM under load"),
        (Scenario::KillBeforeCommit, "kill-before-commit", "a kill between output and commit"),
        (Scenario::SecondInstance, "second-instance", "a second instance joins and leaves"),
        (Scenario::Zombie, "zombie", "an instance is suspended and returns"),
        (Scenario::CoordinatorDies, "coordinator-dies", "the coordinators die"),
        (Scenario::RollingRestart, "rolling-restart", "the brokers restart in turn"),
        (Scenario::AbortedInput, "aborted-input", "the input has an aborted transaction"),
    ];

    /// Its name for `--scenario`.
    pub fn name(self) -> &'static str {
        Scenario::ALL[self as usize].1
    }

    pub fn description(self) -> &'static str {
        Scenario::ALL[self as usize].2
    }
}

impl Serialize for Scenario {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name())
    }
}

/// The service, its topics, and what is expected of it.
pub struct CheckOptions {
    /// The program and its arguments, with the placeholders `{bootstrap}`, `{registry}`, `{instance}` and `{dir}`.
    pub command: Vec<String>,
    /// The input topic; `None` for a service that only produces.
    pub reads: Option<String>,
    pub output: OutputSource,
    /// Further topics that the service needs.
    pub other_topics: Vec<String>,
    pub guarantee: Guarantee,
    /// The scenarios after the run without faults; empty for all.
    pub scenarios: Vec<Scenario>,
    /// The time without progress after which a service is stuck, and an output is missing.
    pub stuck_after: Duration,
    pub input: InputTemplates,
    pub matcher: OutputMatcher,
    /// The address of the schema registry.
    pub registry_url: String,
    /// An empty folder for the service's files.
    pub dir: PathBuf,
}

impl CheckOptions {
    /// The output topic, if there is one.
    pub(crate) fn writes(&self) -> Option<&str> {
        match &self.output {
            OutputSource::Topic(topic) => Some(topic),
            OutputSource::Command(_) => None,
        }
    }
}

/// Why a check has no result.
#[derive(Debug, thiserror::Error)]
pub enum CheckError {
    #[error("the check was interrupted")]
    Interrupted,
    /// The operating system does not start a program.
    #[error("cannot start {program}: {error}")]
    Spawn { program: String, error: io::Error },
    /// The cluster does not execute a step of the check.
    #[error("`{line}`: {reason}")]
    Cluster { line: String, reason: String },
    /// An input record does not fit its schema.
    #[error("{0}")]
    Input(String),
    #[error(transparent)]
    Io(#[from] io::Error),
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_has_the_order_of_the_variants() {
        assert!(Scenario::ALL.iter().enumerate().all(|(index, (scenario, ..))| *scenario as usize == index));
    }
}
