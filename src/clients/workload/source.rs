//! The records of a background producer: those of the demo workload, or those that a command
//! describes.
//!
//! Invariant: record n is the same in every run, except for its timestamp.
//!
//! Not here: when records are written (`load`).

use super::demo::{self, DemoScope};
use super::job::RecordTemplate;
use kafkarium_client::producer::ProducerRecord;
use kafkarium_command::values::{RateTimeUnit, RecordRate};
use kafkarium_command::{Acks, Entrance, ProduceRecordsCommandArgs};

/// The records of a background producer.
#[derive(Debug, Clone)]
pub enum LoadRecordSource {
    /// The demo workload.
    Demo(DemoScope),
    Command(Box<ProduceRecordsCommandArgs>),
}

impl LoadRecordSource {
    /// Record `number`, from 1; `None` if it is for a topic that the demo workload leaves out.
    pub fn generate_record(&self, number: u64, timestamp_ms: i64) -> Option<ProducerRecord> {
        match self {
            LoadRecordSource::Demo(scope) => Some(demo::generate_record(number, timestamp_ms))
                .filter(|record| scope.topics.contains(&record.topic)),
            LoadRecordSource::Command(produce) => {
                let template = RecordTemplate::new(produce, Entrance::Language);
                Some(template.generate(number - 1, timestamp_ms).with_topic(&produce.topic))
            }
        }
    }

    /// The command that describes the records; `None` for the demo workload.
    pub fn command(&self) -> Option<&ProduceRecordsCommandArgs> {
        match self {
            LoadRecordSource::Demo(_) => None,
            LoadRecordSource::Command(produce) => Some(produce),
        }
    }

    /// The rate at which its load starts.
    pub fn rate(&self) -> RecordRate {
        match self {
            LoadRecordSource::Demo(_) => demo::RATE,
            LoadRecordSource::Command(produce) => {
                produce.records.rate.unwrap_or(RecordRate { count: 1, per: RateTimeUnit::Second })
            }
        }
    }

    /// Which acknowledgements it waits for.
    pub fn acks(&self) -> Acks {
        match self {
            LoadRecordSource::Demo(_) => Acks::All,
            LoadRecordSource::Command(produce) => produce.records.acks,
        }
    }

    /// How many records there are; `None`: no limit.
    pub(crate) fn record_limit(&self) -> Option<u64> {
        match self {
            LoadRecordSource::Demo(_) => None,
            LoadRecordSource::Command(produce) => produce.records.count,
        }
    }

    /// Where they go.
    pub fn topics(&self) -> Vec<String> {
        match self {
            LoadRecordSource::Demo(scope) => scope.topics.clone(),
            LoadRecordSource::Command(produce) => vec![produce.topic.clone()],
        }
    }

    /// The partitions that its reader takes; empty is all.
    pub fn target_partitions(&self) -> Vec<i32> {
        match self {
            LoadRecordSource::Demo(_) => Vec::new(),
            LoadRecordSource::Command(produce) => produce.records.partition.into_iter().collect(),
        }
    }
}
