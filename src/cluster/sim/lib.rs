//! The simulated host: the brokers' own state machines with a simulated clock, network and disk.
//! The same seed gives exactly the same run, and every rule is checked after every event.
//!
//! - `world/` is the simulated cluster, and `clients/` has its clients.
//! - `faults/` plans the faults of a seed, and `user_actions.rs` has what a user tries during them.
//! - `check/` has a file for each rule.
//! - `run/` takes a seed through its phases. Its timeline executes commands, and goes back in time.
//! - `interactive/` and `backend/` show a run in the console.
//! - `assessment/` compares what a console shows with what is true.
//!
//! Invariant: a run depends on the number and the order of its random draws and scheduled events.
//! A change of either changes the pinned hashes.
#![forbid(unsafe_code)]
// Only the pure core bans clocks, threads and hash tables.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

#[cfg(not(target_family = "wasm"))]
pub mod assessment;
#[cfg(not(target_family = "wasm"))]
pub mod backend;
mod check;
mod clients;
pub mod faults;
pub mod interactive;
pub mod run;
pub mod user_actions;
pub mod world;
