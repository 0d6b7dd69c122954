//! kafkarium: a real multi-broker, Kafka-compatible cluster in one process, shown in the terminal.
//!
//! For tests in Rust there are [`Cluster`] and the module [`kit`]. Everything else is internal to the program.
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
#![forbid(unsafe_code)]
// Banned in the pure core, whose modules deny them; everyone else may use clocks, threads and hash tables.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

#[doc(hidden)]
pub mod cli;

#[doc(inline)]
pub use kafkarium_kit as kit;
#[doc(inline)]
pub use kit::Cluster;
