//! The observed state of a cluster and its history: views for the console, and the data behind them, the same for every host.
//!
//! Not here: drawing (`tui`), and the sources of the data (`cluster`).
#![forbid(unsafe_code)]
// Only the pure core bans clocks, threads and hash tables.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

pub mod client_counters;
pub mod cluster_api;
pub mod command_history;
pub mod event_buffer;
pub mod ledger;
pub mod lesson_model;
pub mod messages;
mod meter;
pub mod observation;
mod once;
mod partition_name;
pub mod pipelines;
pub mod record_access;
pub mod rules;
pub mod view;
