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
    /// An idempotent producer gives another record a sequence number that it has used, so the
    /// broker drops it.
    ReusedSequence,
    /// It makes no progress. Its records are not lost, unless another finding has them.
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
    /// An input that arrives twice has two outputs.
    RepeatedInput,
    UnreadPartition,
    /// A record that cannot be parsed stops it.
    BlockedByRecord,
}

impl Cause {
    /// Whether records are lost.
    pub fn is_loss(self) -> bool {
        matches!(
            self,
            Cause::WeakAcks
                | Cause::IgnoredError
                | Cause::CommitBeforeOutput
                | Cause::ShutdownWithoutFlush
                | Cause::SkippedInput
                | Cause::ReusedSequence
                | Cause::UnreadPartition
        )
    }

    /// Whether the service makes no progress.
    pub fn is_stall(self) -> bool {
        matches!(self, Cause::Stuck | Cause::BlockedByRecord)
    }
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
    /// What to change; empty if the requests do not show that.
    pub remedy: String,
    /// The last exception that the service has printed in the scenario.
    pub exception: Option<String>,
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
    /// Whether the service made no progress until the check restarted it.
    pub stalled: bool,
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
    /// The shortest time for which an output was held back without a commit past it; `None` if
    /// there was no such wait. A service that commits after a longer timeout passes.
    pub held_for_ms: Option<u64>,
    /// What the run without faults has shown of the service's outputs, in a few sentences.
    pub learned: Vec<String>,
    /// The parts of the service that no scenario has reached, a phrase each.
    pub unchecked: Vec<String>,
    pub scenarios: Vec<ScenarioResult>,
    pub findings: Vec<Finding>,
    /// The last lines that the service has printed.
    pub last_output: Vec<String>,
}
