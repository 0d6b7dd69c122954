//! `kafkarium check`: runs a user's service against a live cluster, injects faults between its requests, and finds the
//! causes of lost and duplicated records.
//!
//! Invariants: a verdict rests on the service's output alone; its requests only trigger faults and explain the result.
//! Each fault can happen with Kafka. No process of the service outlives the check.
//!
//! | file | content |
//! |---|---|
//! | `scenarios.rs` | the steps of each scenario |
//! | `run.rs` | the loop below them: writes input, reads output, supervises the service |
//! | `traffic.rs` | records the service's requests, and holds or fails them |
//! | `process.rs`, `input.rs`, `ledger.rs` | the service's processes, the input records, and their outputs |
//! | `diagnosis.rs`, `remedy.rs`, `report.rs` | causes, what to change, and the result |
//!
//! Not here: the command line, and the formats of the report (`cli/check`).
#![forbid(unsafe_code)]
// Only the pure core bans clocks, threads and hash tables.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

mod diagnosis;
mod input;
mod ledger;
mod options;
mod process;
mod remedy;
mod report;
mod run;
mod scenarios;
mod traffic;

pub use input::{InputTemplates, OutputMatcher};
pub use options::{CheckError, CheckOptions, Guarantee, OutputSource, Scenario};
pub use report::{Cause, CheckReport, Finding, ScenarioResult, Verdict};
pub use scenarios::run_check;
