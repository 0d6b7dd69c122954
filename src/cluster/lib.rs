//! Runs the engine and injects faults. Two hosts run it: [`live`] on sockets, and [`sim`] with a seed. Two only observe:
//! [`attached`] clusters and [`recorded`] ones. [`execute`] runs commands on any host, and [`player`] plays lessons. The
//! options, the data folder and the certificates of a cluster are here too.
//!
//! The modules that need sockets, files or threads are left out of a build for WebAssembly.
#![forbid(unsafe_code)]
// Only the pure core bans clocks, threads and hash tables.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

#[cfg(not(target_family = "wasm"))]
pub mod attached;
#[cfg(not(target_family = "wasm"))]
pub mod control_socket;
#[cfg(not(target_family = "wasm"))]
pub mod data_dir;
mod event_json;
pub mod execute;
#[cfg(not(target_family = "wasm"))]
pub mod live;
#[cfg(not(target_family = "wasm"))]
pub mod options;
pub mod player;
#[cfg(not(target_family = "wasm"))]
pub mod procfs;
pub mod racks;
pub mod recorded;
#[cfg(not(target_family = "wasm"))]
mod requests;
#[cfg(not(target_family = "wasm"))]
pub mod security;
#[cfg(not(target_family = "wasm"))]
pub mod server_config;
pub mod sim;
