//! The integration tests of `cargo test`: each feature once, on its user's path. Each module is an
//! area.
//!
//! A test here takes well below a second of processor time, unless it is the only one of its
//! feature. The others are in `tests/slow`.
// Nothing imports a test binary.
#![allow(unreachable_pub)]
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

#[path = "../support/mod.rs"]
#[allow(dead_code, reason = "the other tier uses the rest")]
mod support;

mod attached;
mod check;
mod cli;
mod console;
mod data_folder;
mod dedicated_controllers;
mod formats;
mod http;
mod kafka_clients;
mod kept;
mod kit;
mod live;
mod machines;
mod moving_in;
mod openapi;
mod produced_batches;
mod safe_defaults;
mod schema_files;
mod schemas;
mod second_ports;
mod secure;
mod share_offsets;
mod sql;
