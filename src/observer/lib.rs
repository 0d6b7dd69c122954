//! The observed state of a cluster and its history: the same code builds the views of every host.
//!
//! Not here: the types of the views (`view`), drawing (`tui`), and the sources of the data
//! (`cluster`).
#![forbid(unsafe_code)]
// Only the pure core bans clocks, threads and hash tables.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

pub mod client_counters;
pub mod client_errors;
pub mod messages;
mod meter;
pub mod observation;
mod once;
pub mod pipelines;
pub mod rules;
