//! The job that writes records ([`ProduceJob`]) and the job that reads them ([`ConsumeJob`]). The
//! shell, the console, the simulator, HTTP and the Rust kit all drive these two state machines,
//! each with its own [`RecordSource`] or [`RecordSink`].
//!
//! Invariants: a job ends with one [`JobOutcome`]. It is complete only if brokers have acknowledged
//! every record, or have reported the end of every partition; a timeout never means that.
//!
//! Not here: files, schemas and sockets (`cli`, `tasks`), and background clients (`load`,
//! `consumers`).

mod consume;
mod open_transaction;
mod produce;
mod read_bounds;
mod read_warnings;
mod replies;
mod send_window;
mod sink;
mod source;
#[cfg(test)]
mod tests;
mod topic_lookup;

pub use crate::job_outcome::{FailedDelivery, JobFailure, JobOutcome};
pub use consume::{ConsumeJob, ConsumeJobOptions, ReadUntil};
pub use produce::{ProduceJob, ProduceJobOptions, ProduceProgress};
pub use read_bounds::ReadEnd;
pub use replies::sent_record_of;
pub use sink::{CollectorLimit, RecordCollector, RecordSink};
pub use source::{GeneratedRecords, NextRecord, RecordSource, RecordTemplate};

use std::time::Duration;

/// How often a job checks its timeouts, in milliseconds.
const CHECK_INTERVAL_MS: u64 = 100;

/// A duration in milliseconds, small enough to be added to a clock.
fn to_millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX / 2)
}
