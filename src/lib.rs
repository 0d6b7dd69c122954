//! A Kafka-compatible cluster of real brokers in one process, for tests that inject faults.
//!
//! [`Cluster`] starts the brokers on free ports, without Docker or Java, and any Kafka client can
//! connect to them. A test kills brokers or cuts links, and then checks that no acknowledged record
//! is lost:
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
//!
//! The module [`kit`] has the options, the faults and the errors. These two are the whole library:
//! the crates named `kafkarium-…` are internal to the program `kafkarium`, which shows such a
//! cluster in the terminal. With `default-features = false` the library builds without that
//! program, its console and SQL.
#![forbid(unsafe_code)]
// Banned in the pure core, whose modules deny them; everyone else may use clocks, threads and hash
// tables.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

#[cfg(feature = "cli")]
#[doc(hidden)]
pub mod cli;

#[doc(inline)]
pub use kafkarium_kit as kit;
#[doc(inline)]
pub use kit::Cluster;
