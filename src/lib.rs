//! kafkarium: a real multi-broker, Kafka-compatible cluster in one process, shown in the terminal.
//!
//! The layers, from the bottom up; a layer depends only on those before it (`tests/it/tidy.rs` checks the imports): `protocol`, `engine` and `client`
//! are the pure core (no I/O, clocks or threads), `cluster` runs it (live on sockets and redb, or simulated), `tui` draws it, `http` serves it to
//! other programs, and `cli` is the command line. For tests in Rust there are [`Cluster`] and the module [`kit`]; everything else is internal to the
//! program.
//!
//! ```
//! use kafkarium::Cluster;
//!
//! let kafka = Cluster::start()?; // three brokers on free ports, stopped when it is dropped
//! kafka.topic("orders", 3)?;
//! let fault = kafka.killed("leader of orders-0")?; // restarted when this is dropped
//! kafka.run("produce orders --count 6")?; // your own client, with `kafka.bootstrap()`
//! drop(fault);
//! assert_eq!(kafka.ledger("orders")?.lost, 0);
//! # Ok::<(), kafkarium::kit::Error>(())
//! ```
// Banned in the pure core, whose modules deny them; everyone else may use clocks, threads and hash tables.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

pub mod cli;

pub use kafkarium_client::client;
pub use kafkarium_cluster::cluster;
pub use kafkarium_common::common;
pub use kafkarium_engine::engine;
pub use kafkarium_http::http;
pub use kafkarium_kit::kit;
pub use kafkarium_protocol::protocol;
pub use kafkarium_tui::tui;
pub use kit::Cluster;
