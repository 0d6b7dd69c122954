//! Runs the engine and injects faults. Two hosts run it: [`live`] on sockets, and [`sim`] with a seed. Two only observe:
//! [`attached`] clusters and [`recorded`] ones. [`execute`] runs commands on any host, and [`player`] plays lessons. The
//! options, the data folder and the certificates of a cluster are here too.
#![forbid(unsafe_code)]
// Only the pure core bans clocks, threads and hash tables.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

pub mod attached;
pub mod control_socket;
pub mod data_dir;
mod event_json;
pub mod execute;
pub mod listeners;
pub mod live;
pub mod options;
pub mod player;
pub mod racks;
pub mod recorded;
mod requests;
pub mod security;
pub mod sim;
