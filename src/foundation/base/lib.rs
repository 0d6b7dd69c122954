//! The vocabulary that the broker shares with the console, the command language and the clients:
//! time, random numbers, ACLs, settings, and the names of planted bugs. `format.rs` formats values
//! for people, and `spelling.rs` finds the name that a user meant.
//!
//! Invariant: the code here is as pure as the engine, which builds on it. It uses no tokio, redb,
//! files, sockets, threads, wall clocks or order of a hash table.
//!
//! Not here: anything that a broker decides. Crates that only show or control a cluster depend on
//! this one, not on the engine.
#![forbid(unsafe_code)]
#![deny(clippy::disallowed_types, clippy::disallowed_methods)]

pub mod acl;
pub mod config;
pub mod config_def;
pub mod config_ignored;
pub mod config_table;
mod config_validation;
pub mod format;
pub mod groups;
pub mod injectable;
pub mod log_summary;
pub mod mutant;
pub mod panics;
pub mod pattern;
pub mod principal_mapping;
pub mod prng;
pub mod secret_keys;
pub mod secrets;
pub mod share_offset_reset;
pub mod spelling;
pub mod static_config;
pub mod time;
