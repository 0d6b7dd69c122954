//! Clients that the program runs itself: the demo workload, loads, single reads and writes, and live tails.
//!
//! They are state machines, which the simulator drives too. Only `tasks` ([`WorkloadTasks`]) and [`transfer`] use sockets.
//! The [`ledger`](kafkarium_observer::ledger) tracks the records of loads.
//!
//! Invariants: the number of records in flight is bounded, so a cluster that is down does not fill the memory. A load waits for its consumers, so
//! that every record is tracked. While the cluster is paused nothing is produced, and with a lower speed less.
//!
//! Not here: the protocol (`client`), connections (`net`), the fate of records (`ledger`).
#![forbid(unsafe_code)]
// Only the pure core bans clocks, threads and hash tables.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

pub mod any_consumer;
pub mod commands;
pub mod consumers;
mod demo;
pub mod load;
mod one_shot;
mod open_transaction;
mod pacer;
mod share_member;
mod source;
#[cfg(not(target_family = "wasm"))]
mod tasks;
#[cfg(not(target_family = "wasm"))]
pub mod transfer;

pub use demo::{
    CONSUMER_COUNT as DEMO_READERS, GROUP as DEMO_GROUP, SESSION_TIMEOUT_MS as DEMO_SESSION_TIMEOUT_MS,
    consumer_name as demo_reader_name, create_topics_request as create_demo_topics, new_consumer as demo_reader,
    topics as demo_topics,
};
pub use load::BackgroundProducerStatus;
pub use one_shot::{
    OneShotConsumer, OneShotProduceSpec, OneShotProducer, records_reply, to_display_record, to_start_offset,
};
pub use pacer::{ClockSpeed, RecordPacer};
pub use source::LoadRecordSource;

#[cfg(not(target_family = "wasm"))]
pub use tasks::{WorkloadTasks, to_decoded_record};

use kafkarium_command::Acks;
use std::time::Duration;

/// The name of the demo workload among the loads.
pub const DEMO: &str = "demo";
/// After this long without success a command that writes or reads gives up.
pub const COMMAND_TIMEOUT: Duration = Duration::from_secs(30);

/// Kafka's number for `acks`.
pub fn acks_number(acks: Acks) -> i16 {
    match acks {
        Acks::All => -1,
        Acks::Leader => 1,
        Acks::None => 0,
    }
}
