//! The broker as a pure state machine: the same inputs give exactly the same outputs.
//!
//! Begin with `io.rs`, the whole interface. `broker.rs` routes each input to one of these parts:
//!
//! - Records: `log/` is the log of a replica, `replica/` replicates it, and `data_loss.rs` marks
//!   what a store has lost.
//! - Metadata: `quorum/` is KRaft, `controller/` decides, and `active_controller.rs` commits its
//!   decisions. `lifecycle.rs` registers the broker, `controller_routing.rs` finds the controller,
//!   and `producer_ids.rs` gets ids from it. `rpc.rs` has the requests in flight to other brokers.
//! - Clients: `api/` handles their requests, after `access/` and `quota/`. `telemetry/` takes their
//!   metrics.
//! - Coordinators: `group/`, `txn/` and `share/`, which all build on `coordinator/`.
//! - Reports: `observe.rs` has events and snapshots, and `committed_events.rs` holds back those of
//!   the controller. `io_meter.rs` measures `io_metrics.rs`, and `due_work.rs` finds overdue work.
//! - Faults: `injection/` has injected errors, and `mutate.rs` planted bugs.
//!
//! `config.rs` is the configuration of a node. `testing.rs` and `test_cluster.rs` serve the tests.
//!
//! Invariant of the layer: the code here uses no tokio, redb, files, sockets, threads, wall clocks,
//! random numbers of its own, order of a hash table, or arithmetic with floats. [`io::Ctx`]
//! provides time, random numbers and reads. The host executes the returned [`io::Effect`]s.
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
