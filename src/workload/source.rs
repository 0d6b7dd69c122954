//! The records of a background producer: those of the demo workload, or those that a command describes.
//!
//! Invariant: record n is the same in every run, except for its timestamp.
//!
//! Not here: when records are written (`load`).

use super::demo;
use super::one_shot::generate_record;
use kafkarium_client::producer::ProducerRecord;
use kafkarium_command::{Acks, ProduceOptions};
use std::time::Duration;

/// The records of a background producer.
#[derive(Debug, Clone)]
pub enum RecordSource {
    /// The demo workload.
    Demo,
    Command(Box<ProduceOptions>),
}

impl RecordSource {
    /// Record `number`, from 1.
    pub fn record(&self, number: u64, timestamp_ms: i64) -> ProducerRecord {
        match self {
            RecordSource::Demo => demo::record(number, timestamp_ms),
            RecordSource::Command(produce) => generate_record(produce, number, timestamp_ms),
        }
    }

    /// From one record to the next.
    pub fn interval(&self) -> Duration {
        match self {
            RecordSource::Demo => demo::INTERVAL,
            RecordSource::Command(produce) => produce.load.rate.map_or(Duration::from_secs(1), |rate| rate.interval()),
        }
    }

    /// Which acknowledgements it waits for.
    pub fn acks(&self) -> Acks {
        match self {
            RecordSource::Demo => Acks::All,
            RecordSource::Command(produce) => produce.acks,
        }
    }

    /// How many records there are; `None`: no limit.
    pub fn count(&self) -> Option<u64> {
        match self {
            RecordSource::Demo => None,
            RecordSource::Command(produce) => produce.load.count,
        }
    }

    /// Where they go.
    pub fn topics(&self) -> Vec<String> {
        match self {
            RecordSource::Demo => demo::topics(),
            RecordSource::Command(produce) => vec![produce.topic.clone()],
        }
    }

    /// The partitions that its reader takes; empty is all.
    pub fn partitions(&self) -> Vec<i32> {
        match self {
            RecordSource::Demo => Vec::new(),
            RecordSource::Command(produce) => produce.partition.into_iter().collect(),
        }
    }
}
