//! Clients that the program runs itself: the demo workload, loads, the jobs that write and read
//! records, and live tails.
//!
//! They are state machines. The simulator drives them, and the crate `tasks` runs them on sockets.
//! [`job`] has the one job that writes from a source and the one that reads into a sink, with their
//! outcomes. [`scan`] merges the partitions of a topic for the console's viewer, and [`stall`]
//! decides when any read gives up. The [`ledger`] tracks the records of loads, and [`inventory`]
//! lists what the clients have written and read.
//!
//! Invariants: the records in flight are bounded in number and in bytes, so a cluster that is down
//! does not fill the memory. A load waits for its consumers, so that every record is tracked. While
//! the cluster is paused nothing is produced, and with a lower speed less.
//!
//! Not here: the protocol (`client`), and connections (`net`).
#![forbid(unsafe_code)]
// Only the pure core bans clocks, threads and hash tables.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

pub mod any_consumer;
pub mod commands;
pub mod consumers;
pub mod demo;
mod display_record;
pub mod inventory;
pub mod job;
mod job_outcome;
pub mod ledger;
pub mod load;
mod pacer;
pub mod scan;
mod share_member;
pub mod source;
pub mod stall;

pub use display_record::{copy_record_bytes, escape_bytes, to_display_record};
pub use pacer::{ClockSpeed, RecordPacer};
pub use source::LoadRecordSource;

use kafkarium_client::producer::ProducerOptions;
use kafkarium_command::{Acks, ProduceRecordOptions};
use std::time::Duration;

/// The name of the demo workload among the loads.
pub const DEMO: &str = "demo";
/// After this long without success a command that writes or reads gives up.
pub const COMMAND_TIMEOUT: Duration = Duration::from_secs(30);

/// The most records that a load has in flight, and the most bytes.
const IN_FLIGHT_MAX: u64 = 5_000;
const IN_FLIGHT_BYTES_MAX: u64 = 64 << 20;

/// How many records of a size may be in flight: at least one.
pub(crate) fn in_flight_limit(record_bytes: u64) -> u64 {
    (IN_FLIGHT_BYTES_MAX / record_bytes).clamp(1, IN_FLIGHT_MAX)
}

/// The producer that the options of `produce` describe.
pub(crate) fn producer_options(options: &ProduceRecordOptions) -> ProducerOptions {
    let acks = match options.acks {
        Acks::All => -1,
        Acks::Leader => 1,
        Acks::None => 0,
    };
    ProducerOptions {
        acks,
        is_idempotent: !options.no_idempotence,
        retries: options.retries,
        max_in_flight: options.max_in_flight.map_or(1, |count| count as usize),
        compression: options.compression.into(),
        ..ProducerOptions::default()
    }
}
