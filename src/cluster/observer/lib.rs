//! The observed state of a cluster and its history: causes, rules, messages and recordings. The
//! same code builds the views of every host.
//!
//! `observation/` has a part for the state of each subject, and readers that build the views from
//! them. `observation/diagnosis/` finds causes without reading the injected faults. `meter.rs`
//! measures every rate, `client_errors.rs` counts the errors in responses, and `pipelines/` derives
//! the graph of applications and topics. `accounts/` keeps what has become of the writes of each
//! producer. `subscriptions.rs` remembers the topics of groups whose
//! members have left, and `restart_progress.rs` judges whether a restarted broker catches up.
//!
//! Not here: the types of the views (`view`), drawing (`tui`), and the sources of the data
//! (`cluster`).
#![forbid(unsafe_code)]
// Only the pure core bans clocks, threads and hash tables.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

pub mod accounts;
mod chart_history;
pub mod client_counters;
pub mod client_errors;
mod client_identity;
pub mod messages;
mod meter;
pub mod observation;
mod once;
pub mod pipelines;
mod rate_sampler;
pub mod restart_progress;
pub mod rules;
pub mod subscriptions;
