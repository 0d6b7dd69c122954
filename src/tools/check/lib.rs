//! `kafkarium check`: runs a user's service against a live cluster, injects faults between its
//! requests, and finds the causes of lost and duplicated records.
//!
//! Invariants: a verdict rests on the service's output alone; its requests only trigger faults and
//! explain the result. A scenario passes only with a `Situation` of `diagnosis/coverage.rs`. Each
//! fault can happen with Kafka. No process of the service outlives the check.
//!
//! | file | content |
//! |---|---|
//! | `scenarios/` | the steps of each scenario. `baseline.rs` is the run without faults |
//! | `run/` | the loop below them: writes input, reads output, supervises the service |
//! | `specification.rs` | learns from the run without faults which outputs each input has |
//! | `traffic.rs` | the `RequestInterceptor` that records the service's requests, and holds or fails them |
//! | `process.rs`, `service_log.rs`, `shell.rs` | the service's processes, what they print, and placeholders in shell commands |
//! | `input.rs`, `record.rs`, `ledger.rs` | the input records, and their outputs |
//! | `diagnosis/`, `client.rs`, `remedy.rs`, `report.rs` | causes, the service's library, what to change, and the result |
//!
//! Not here: the command line, and the formats of the report (`cli/run/check`).
#![forbid(unsafe_code)]
// Only the pure core bans clocks, threads and hash tables.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

mod client;
mod diagnosis;
mod input;
mod ledger;
mod limits;
mod options;
mod process;
mod record;
mod remedy;
mod report;
mod run;
mod scenarios;
mod service_log;
mod shell;
mod specification;
mod traffic;

pub use client::ClientLibrary;
pub use input::{InputTemplates, InputValues, OutputMatcher, split_templates};
pub use options::{CheckError, CheckOptions, Guarantee, InputSource, OutputSource, Scenario};
pub use report::{Cause, CheckReport, Finding, ScenarioResult, Verdict};
pub use scenarios::run_check;
