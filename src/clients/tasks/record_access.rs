//! Writes a list of records, and reads or waits for records that match: `produce` and `consume` of
//! HTTP and the test kits. It also reads the samples of `pipelines`.
//!
//! Invariants: a read returns every matching record up to the end of every partition, or an error.
//! Only a sample, and a wait that has its count at its timeout, return less. Records of aborted and
//! open transactions are left out.
//!
//! Not here: the jobs that do it (`workload`).

use super::WorkloadTasks;
use super::jobs::{CLIENT_ID, CollectedRecords, DecodingCollector, step_produce};
use bytes::Bytes;
use kafkarium_base::time::Instant;
use kafkarium_client::consumer::{ConsumerOptions, StartOffset};
use kafkarium_client::producer::{
    BatchDeliveryReport, DeliveryError, OutgoingRecord, is_retriable,
};
use kafkarium_command::DisplayRecord;
use kafkarium_command::record_filter::parse_record_filter;
use kafkarium_command::time::LocalTimeZone;
use kafkarium_command::values::format_duration_arg;
use kafkarium_net::config::ConnectionConfig;
use kafkarium_net::{TcpClientDriver, wall_ms};
use kafkarium_protocol::topic_names;
use kafkarium_view::record_access::RecordAccessError::{self, Refused, TimedOut};
use kafkarium_view::record_access::{RecordPosition, RecordQuery, RecordToProduce};
use kafkarium_view::{TailStart, TailUpdate, TopicTailRequest};
use kafkarium_workload::job::{
    CollectorLimit, ConsumeJob, ConsumeJobOptions, FailedDelivery, JobFailure, JobOutcome,
    NextRecord, ProduceJob, ProduceJobOptions, ReadUntil, RecordSource,
};
use std::collections::BTreeMap;
use std::time::Duration;

/// `fetch.max.wait.ms`: the end of an empty partition is known after this time.
const FETCH_MAX_WAIT_MS: u32 = 20;
/// The most records of one write, and of one result.
const RECORDS_MAX: usize = 100_000;
/// The most bytes of keys, values and headers in one result.
const RESULT_BYTES_MAX: u64 = 64 << 20;
/// The longest timeout of a read.
const TIMEOUT_MAX: Duration = Duration::from_hours(1);
/// A sample leaves out the partitions that make no progress for this long.
const SAMPLE_STALL_TIMEOUT: Duration = Duration::from_secs(3);

impl WorkloadTasks {
    /// Writes records with `acks=all`, and returns their positions in the same order. Blocks until
    /// all are acknowledged.
    ///
    /// # Errors
    /// Why the first record failed. Others may be written.
    pub fn produce_records(
        &self,
        topic: &str,
        records: Vec<RecordToProduce>,
    ) -> Result<Vec<RecordPosition>, RecordAccessError> {
        topic_names::validate_name(topic).map_err(Refused)?;
        if records.len() > RECORDS_MAX {
            return Err(Refused(format!(
                "{} records are too many: write up to {RECORDS_MAX} at a time",
                records.len()
            )));
        }
        self.run_job(produce(self.connection_config(CLIENT_ID), topic.to_owned(), records))
            .unwrap_or_else(|| Err(Refused("the cluster has stopped".to_owned())))
    }

    /// Reads the records that a query selects, ordered by partition and offset. Blocks until it has
    /// them.
    ///
    /// # Errors
    /// If the query is invalid, the result is too large, or the time is over.
    pub fn consume_records(
        &self,
        query: RecordQuery,
    ) -> Result<Vec<DisplayRecord>, RecordAccessError> {
        if query.count > RECORDS_MAX || query.timeout > TIMEOUT_MAX {
            let longest = format_duration_arg(TIMEOUT_MAX);
            return Err(Refused(format!(
                "a read waits for up to {RECORDS_MAX} records, for up to {longest}"
            )));
        }

        let RecordQuery { topic, condition, count, timeout } = &query;
        let filter = parse_record_filter(condition, wall_ms(), &LocalTimeZone::UTC)
            .map_err(|reason| Refused(format!("`{condition}`: {reason}")))?;
        let options = ConsumeJobOptions {
            filter,
            until: ReadUntil::Count { count: *count as u64, timeout: *timeout },
            ..ConsumeJobOptions::new(topic, committed_records_from(StartOffset::Earliest))
        };
        let limit =
            CollectorLimit { records: RECORDS_MAX, bytes: RESULT_BYTES_MAX, overhead_bytes: 0 };
        let CollectedRecords { mut records, driver } =
            self.collect_records(options, limit).map_err(Refused)?;

        let Some(JobOutcome::Incomplete { partitions, cause }) = driver.client.outcome() else {
            records.sort_by_key(|record| (record.partition, record.offset));
            return Ok(records);
        };
        Err(match cause {
            JobFailure::TimedOut(_) => {
                TimedOut(describe_timeout(&query, &driver.client, partitions))
            }
            JobFailure::SinkFull => {
                let limit = format!("{RECORDS_MAX} records or {} MiB", RESULT_BYTES_MAX >> 20);
                Refused(format!(
                    "more than {limit} of {topic} match: select fewer with a condition"
                ))
            }
            cause => Refused(cause.to_text()),
        })
    }

    /// Reads a sample of the existing records of a topic, `max` at most, and waits for none. It
    /// names the partitions without a leader, which it lacks, as its problem.
    ///
    /// # Errors
    /// Why nothing can be read.
    pub fn read_existing_records(
        &self,
        request: &TopicTailRequest,
        max: usize,
    ) -> Result<TailUpdate, String> {
        let start = match request.from {
            TailStart::End => StartOffset::Latest,
            TailStart::Start => StartOffset::Earliest,
            TailStart::Last(count) => StartOffset::LastRecords(count),
            TailStart::Offset(offset) => StartOffset::Offset(offset),
            TailStart::Time(time_ms) => StartOffset::Timestamp(time_ms),
        };
        let consumer = ConsumerOptions {
            partitions: request.partitions.clone(),
            ..committed_records_from(start)
        };
        let options = ConsumeJobOptions {
            filter: request.query.clone(),
            max_records: max as u64,
            stall_timeout: SAMPLE_STALL_TIMEOUT,
            fails_at_gap: false,
            ..ConsumeJobOptions::new(&request.topic, consumer)
        };
        let CollectedRecords { records, driver } =
            self.collect_records(options, CollectorLimit::REPLY)?;

        let read = TailUpdate { records, ..TailUpdate::default() };
        let Some(JobOutcome::Incomplete { cause, partitions }) = driver.client.outcome() else {
            return Ok(read);
        };
        match (cause, driver.last_error()) {
            (JobFailure::SinkFull, _) if !read.records.is_empty() => Ok(read),
            (JobFailure::NoLeader, _) if !read.records.is_empty() => {
                let problem = match &partitions[..] {
                    [number] => format!("partition {number} has no leader that answers"),
                    all => format!("{} partitions have no leader that answers", all.len()),
                };
                Ok(TailUpdate { problem, ..read })
            }
            (JobFailure::Consumer(error), _)
                if error.code().is_some_and(is_retriable) && !read.records.is_empty() =>
            {
                Ok(TailUpdate { problem: error.message.clone(), ..read })
            }
            (JobFailure::NoLeader, Some(error)) => Err(error.to_owned()),
            _ => Err(cause.to_text()),
        }
    }
}

fn committed_records_from(start: StartOffset) -> ConsumerOptions {
    ConsumerOptions {
        start,
        read_committed: true,
        max_wait_ms: FETCH_MAX_WAIT_MS,
        ..ConsumerOptions::default()
    }
}

/// The records of a request, as the source of a job.
struct RecordList {
    records: std::vec::IntoIter<RecordToProduce>,
    count: u64,
}

impl RecordSource for RecordList {
    fn next_record(&mut self, wall_ms: i64) -> Result<NextRecord, String> {
        let Some(RecordToProduce { fields, partition, timestamp_ms }) = self.records.next() else {
            return Ok(NextRecord::End);
        };
        let headers =
            fields.headers.into_iter().map(|(name, value)| (name, value.map(Bytes::from)));
        Ok(NextRecord::Ready(OutgoingRecord {
            partition,
            key: fields.key.map(Bytes::from),
            value: fields.value.map(Bytes::from),
            headers: headers.collect(),
            timestamp_ms: timestamp_ms.unwrap_or(wall_ms),
        }))
    }

    fn total(&self) -> Option<u64> {
        Some(self.count)
    }
}

async fn produce(
    config: ConnectionConfig,
    topic: String,
    records: Vec<RecordToProduce>,
) -> Result<Vec<RecordPosition>, RecordAccessError> {
    let count = records.len() as u64;
    let source = RecordList { records: records.into_iter(), count };
    let job = ProduceJob::new(ProduceJobOptions::new(&topic), source, Instant::ZERO);
    let mut driver = TcpClientDriver::from_config(job, config);

    let mut positions = BTreeMap::new();
    while driver.client.outcome().is_none() {
        let reports = step_produce(&mut driver, std::future::pending()).await;
        for report in reports.iter().flat_map(BatchDeliveryReport::per_record) {
            if let (Some(at), Ok(offset)) = (report.partition, report.outcome) {
                positions.insert(report.record, RecordPosition { partition: at.partition, offset });
            }
        }
    }

    let Some(JobOutcome::Incomplete { cause, .. }) = driver.client.outcome() else {
        return Ok(positions.into_values().collect());
    };
    let JobFailure::Delivery(FailedDelivery { record, error, .. }) = cause else {
        return Err(Refused(cause.to_text()));
    };
    let reason = format!("record {record} of {count} for {topic}: {error}");
    Err(if matches!(error, DeliveryError::TimedOut(_)) {
        TimedOut(reason)
    } else {
        Refused(reason)
    })
}

/// How far a read has come: how many records match, and how many there are or why that is unknown.
fn describe_timeout(
    query: &RecordQuery,
    job: &ConsumeJob<DecodingCollector>,
    unfinished: &[i32],
) -> String {
    let RecordQuery { topic, condition, count, timeout } = query;
    let state = match unfinished.first() {
        Some(partition) => {
            format!("the end of {topic}-{partition} is not reached; does it have a leader?")
        }
        None if job.is_at_end() => format!("{topic} has {} in all", job.scanned_count()),
        None => "no broker answers".to_owned(),
    };

    let matching = job.selected_count();
    let after = format_duration_arg(*timeout);
    match (count, condition.is_empty()) {
        (0, _) => format!("{topic} is not read after {after}: {state}"),
        (_, true) => format!("{matching} of {count} records are there after {after}: {state}"),
        (_, false) => {
            format!("{matching} of {count} records match `{condition}` after {after}: {state}")
        }
    }
}
