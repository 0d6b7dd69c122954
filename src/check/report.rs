//! The result of a check. Its fields are those of `--output json`.

use crate::options::{Guarantee, Scenario};
use serde::Serialize;

/// The result of a scenario, or of the whole check.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    Passed,
    Failed,
    NotChecked,
}

impl Verdict {
    pub fn name(self) -> &'static str {
        match self {
            Verdict::Passed => "passed",
            Verdict::Failed => "failed",
            Verdict::NotChecked => "not checked",
        }
    }
}

/// The mistake of a service.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Cause {
    /// `acks` is not `all`.
    WeakAcks,
    IgnoredError,
    CommitBeforeOutput,
    ShutdownWithoutFlush,
    /// Records are skipped for another reason.
    SkippedInput,
    Stuck,
    NoIdempotence,
    NoCommitOnRevocation,
    NoTransaction,
    OffsetsOutsideTransaction,
    UnfencedZombie,
    /// An output is repeated for another reason.
    WrittenTwice,
    Reordered,
    ReadUncommitted,
    NoCommits,
}

/// Records that went wrong in one scenario for one cause.
#[derive(Debug, Clone, Serialize)]
pub struct Finding {
    pub scenario: Scenario,
    pub cause: Cause,
    /// It fails the check; otherwise it is a warning.
    pub is_failure: bool,
    /// The number of records.
    pub records: u64,
    /// The keys of the first records.
    pub keys: Vec<String>,
    /// What is wrong with the output, and what the service did.
    pub evidence: String,
    pub remedy: String,
    /// When it happened, in milliseconds of the recording.
    pub at_ms: u64,
}

#[derive(Debug, Clone, Serialize)]
pub struct ScenarioResult {
    pub name: Scenario,
    pub description: &'static str,
    pub verdict: Verdict,
    /// Why it was not checked.
    pub reason: Option<String>,
    /// The number of input records, of those without an output, and of repeated outputs.
    pub records: u64,
    pub missing: u64,
    pub duplicates: u64,
    pub duration_ms: u64,
}

#[derive(Debug, Clone, Serialize)]
pub struct CheckReport {
    pub verdict: Verdict,
    /// The service's group, or its program.
    pub service: String,
    /// Its client library, if that is known.
    pub client: Option<&'static str>,
    pub expect: Guarantee,
    /// The time without progress after which it counts as stuck, its start included.
    pub stuck_after_ms: u64,
    pub scenarios: Vec<ScenarioResult>,
    pub findings: Vec<Finding>,
    /// The last lines that the service has printed.
    pub last_output: Vec<String>,
}
