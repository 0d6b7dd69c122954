//! Client connections to any Kafka cluster, with TLS and a login if the cluster needs them. No
//! other crate connects to a broker.
//!
//! [`TcpClientDriver`] runs a state machine of `client/`, and
//! [`TcpTransport`](tcp_transport::TcpTransport) runs the commands of `admin/`. [`client_config`]
//! reads the settings of a connection from the files of Kafka's clients. `cluster_identity.rs`
//! refuses brokers of another cluster, `stall.rs` reports what a client waits for, and
//! `zookeeper_sender.rs` limits the requests that can block a broker. [`connection_pool`] lets the
//! steps of a command share connections.
//!
//! Not here: which requests a client sends.
#![forbid(unsafe_code)]
// Only the pure core bans clocks, threads and hash tables.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

mod account;
pub mod address;
pub mod client_config;
pub mod cluster_identity;
pub mod config;
mod connection;
pub mod connection_check;
pub mod connection_pool;
mod current_broker;
mod denial;
mod driver;
pub mod http;
mod request_batch;
pub mod scram_users;
pub mod stall;
pub mod tcp_transport;
#[cfg(test)]
mod tcp_transport_tests;
pub mod tls;
mod token;
mod token_parser;
pub mod topic_lock;
pub mod x509;
pub mod zookeeper;
mod zookeeper_sender;

pub use driver::TcpClientDriver;

use std::time::{SystemTime, UNIX_EPOCH};

/// Wall time, in milliseconds since 1970 UTC.
pub fn wall_ms() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_millis()).unwrap_or(i64::MAX)
}
