//! What a check runs and expects, and why it can end early.

use crate::client::ClientLibrary;
use crate::input::{InputValues, OutputMatcher};
use serde::{Serialize, Serializer};
use std::fs::File;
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

/// How a service gets its input.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum InputSource {
    /// The topics that it reads; empty: the check finds them in its requests.
    Topics(Vec<String>),
    /// A shell command passes one record to the service, and ends with 0 if the service has
    /// accepted it.
    Command(String),
    /// It only produces.
    None,
}

/// Where the results of a service are.
#[derive(Debug, Clone)]
pub enum OutputSource {
    /// Empty: every topic that it writes in the run without faults.
    Topics(Vec<String>),
    /// A shell command prints the keys that the service has finished. The outputs in these topics
    /// count too.
    Command(String, Vec<String>),
}

/// A fault, with the request that triggers it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::EnumCount)]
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
    Outage,
    AbortedInput,
    RepeatedInput,
    NewPartitions,
    BadRecord,
}

impl Scenario {
    /// Each scenario with its name and its fault. Those that lose records run first, so that the
    /// wait for late outputs overlaps with the others. Those from which a service may not recover
    /// run last.
    pub const ALL: [(Scenario, &'static str, &'static str); <Scenario as strum::EnumCount>::COUNT] = [
        (Scenario::NoFaults, "no-faults", "a run without faults"),
        (Scenario::LeaderDies, "leader-dies", "a leader dies while its followers lag"),
        (Scenario::LostResponse, "lost-response", "the response to a Produce is lost"),
        (
            Scenario::RetriableError,
            "retriable-error",
            "Produce requests fail with a retriable error",
        ),
        (Scenario::FinalError, "final-error", "Produce requests fail with a final error"),
        (Scenario::KillAfterCommit, "kill-after-commit", "a kill with the output held back"),
        (Scenario::Sigterm, "sigterm", "SIGTERM under load"),
        (Scenario::KillBeforeCommit, "kill-before-commit", "a kill between output and commit"),
        (Scenario::SecondInstance, "second-instance", "a second instance joins and leaves"),
        (Scenario::Zombie, "zombie", "an instance is suspended and returns"),
        (Scenario::CoordinatorDies, "coordinator-dies", "the coordinators die"),
        (Scenario::RollingRestart, "rolling-restart", "the brokers restart in turn"),
        (Scenario::Outage, "outage", "all brokers are down for some seconds"),
        (Scenario::AbortedInput, "aborted-input", "the input has an aborted transaction"),
        (Scenario::RepeatedInput, "repeated-input", "the same input arrives twice"),
        (Scenario::NewPartitions, "new-partitions", "the input topic gets another partition"),
        (Scenario::BadRecord, "bad-record", "the input has a record that cannot be parsed"),
    ];

    /// Its name for `--scenario`.
    pub fn name(self) -> &'static str {
        Scenario::ALL[self as usize].1
    }

    /// Whether its findings are warnings, unless the user asks for a failure.
    pub fn only_warns(self) -> bool {
        self >= Scenario::RepeatedInput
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
    /// The program and its arguments, with the placeholders `{bootstrap}`, `{registry}`,
    /// `{instance}` and `{dir}`.
    pub command: Vec<String>,
    pub source: InputSource,
    pub output: OutputSource,
    /// Further topics that the service needs.
    pub other_topics: Vec<String>,
    pub guarantee: Guarantee,
    /// The scenarios after the run without faults; empty for all.
    pub scenarios: Vec<Scenario>,
    /// The scenarios that do not run.
    pub skipped: Vec<Scenario>,
    /// The scenarios that fail although they [only warn](Scenario::only_warns).
    pub strict: Vec<Scenario>,
    /// The service's library or framework; `None`: the check recognises it.
    pub client: Option<ClientLibrary>,
    /// The time without progress after which a service is stuck, and an output is missing.
    pub stuck_after: Duration,
    /// How long `kill-after-commit` holds output back while the service commits nothing past it.
    /// Several outputs share this time.
    pub hold_for: Duration,
    pub input: InputValues,
    pub matcher: OutputMatcher,
    /// The address of the schema registry.
    pub registry_url: String,
    /// An empty folder for the service's files.
    pub dir: PathBuf,
    /// The file that gets everything that the service prints.
    pub log: File,
}

impl CheckOptions {
    /// The input topics that the user has named.
    pub(crate) fn named_inputs(&self) -> &[String] {
        if let InputSource::Topics(topics) = &self.source { topics } else { &[] }
    }

    /// The output topics that the user has named.
    pub(crate) fn named_outputs(&self) -> &[String] {
        let (OutputSource::Topics(topics) | OutputSource::Command(_, topics)) = &self.output;
        topics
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
        assert!(
            Scenario::ALL
                .iter()
                .enumerate()
                .all(|(index, (scenario, ..))| *scenario as usize == index)
        );
    }
}
