//! The simulated host: the brokers' own state machines with a simulated clock, network and disk.
//! The same seed gives exactly the same run, and every rule is checked after every event.
#![forbid(unsafe_code)]
// Only the pure core bans clocks, threads and hash tables.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

#[cfg(not(target_family = "wasm"))]
pub mod assessment;
pub mod backend;
mod check;
mod clients;
pub mod faults;
pub mod interactive;
pub mod run;
pub mod user_actions;
pub mod world;
