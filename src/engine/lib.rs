//! The broker as a pure state machine: the same inputs give exactly the same outputs.
//!
//! Invariant of the layer: the code here uses no tokio, redb, files, sockets, threads, wall clocks,
//! random numbers of its own, order of a hash table, or floats. [`io::Ctx`] provides time, random
//! numbers and reads. The host executes the returned [`io::Effect`]s.
#![forbid(unsafe_code)]
#![deny(clippy::disallowed_types, clippy::disallowed_methods)]

#[cfg(test)]
#[macro_use]
mod test_cluster;

pub mod access;
mod active_controller;
pub mod api;
pub mod broker;
pub mod committed_events;
pub mod config;
pub mod controller;
mod controller_routing;
mod coordinator;
pub mod data_loss;
pub mod due_work;
pub mod group;
pub mod injection;
pub mod io;
mod io_meter;
pub mod io_metrics;
mod lifecycle;
pub mod log;
mod mutate;
pub mod observe;
mod producer_ids;
pub mod quorum;
pub mod quota;
pub mod replica;
mod rpc;
pub mod share;
pub mod telemetry;
#[cfg(test)]
mod testing;
pub mod txn;
