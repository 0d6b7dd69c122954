//! The integration tests that plain `cargo test` leaves out: sweeps, models, crash points, tests of
//! seconds, and the checks of the source and the manual. `.ci/run` runs them, and so does
//! `cargo test --test slow`. The areas are those of `tests/it`.
// Nothing imports a test binary.
#![allow(unreachable_pub)]
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

#[path = "../support/mod.rs"]
#[allow(dead_code, reason = "the other tier uses the rest")]
mod support;

mod attached;
mod attached_consent;
mod attached_routine;
mod check;
mod cli;
mod client_faults;
mod conditions;
mod console;
mod crash_points;
mod damage;
mod data_folder;
mod dedicated_controllers;
mod docs;
mod facts;
mod faults;
mod file_limits;
mod formats;
mod hosts;
mod http;
mod kafka_clients;
mod limits;
mod live;
mod mutants;
mod recording;
mod safe_records;
mod secure;
mod settings;
mod sim;
mod sql;
mod storage;
mod tidy;
mod tidy_comments;
mod verdicts;
mod wire;
