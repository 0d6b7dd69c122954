//! A reader that follows a topic until it is closed, and returns new records on request.
//!
//! Invariants: when it follows the end, at most [`BUFFER_MAX`] records wait for a request; the oldest are dropped first,
//! and counted. When it reads from an earlier offset, none are dropped: it stops fetching (one more response can
//! arrive). Closing it closes its connections.
//!
//! Not here: the display of records.

use super::lock_ignoring_poison;
use super::one_shot::decode_records;
use kafkarium_client::consumer::{Consumer, ConsumerOptions, StartOffset};
use kafkarium_client::metadata::INTERACTIVE_MAX_AGE_MS;
use kafkarium_command::DisplayRecord;
use kafkarium_net::TcpClientDriver;
use kafkarium_net::config::ConnectionConfig;
use kafkarium_schemas::TopicSchemas;
use kafkarium_view::{TailStart, TailUpdate, TopicTailRequest};
use std::collections::VecDeque;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use tokio::time::Instant;

/// The most records that are buffered.
const BUFFER_MAX: usize = 2_000;
/// How long one poll may wait.
const POLL_TIMEOUT: Duration = Duration::from_millis(250);
/// After this long without a response of any leader, a problem is reported.
const IDLE_TIMEOUT: Duration = Duration::from_secs(2);

/// Records that were not requested yet.
#[derive(Debug, Default)]
pub(super) struct TopicTailBuffer {
    records: VecDeque<DisplayRecord>,
    problem: String,
    skipped: u64,
    read: u64,
    /// Offsets up to the ends of the partitions.
    remaining: u64,
}

impl TopicTailBuffer {
    /// Takes a record in; all are kept if nothing may be left out.
    pub(super) fn push(&mut self, record: DisplayRecord, all: bool) {
        if !all && self.records.len() == BUFFER_MAX {
            self.records.pop_front();
            self.skipped += 1;
        }
        self.records.push_back(record);
    }

    pub(super) fn take_batch(&mut self, limit: usize) -> TailUpdate {
        let count = limit.min(self.records.len());
        TailUpdate {
            records: self.records.drain(..count).collect(),
            problem: self.problem.clone(),
            skipped: std::mem::take(&mut self.skipped),
            read: std::mem::take(&mut self.read),
            left: self.remaining,
        }
    }
}

/// A task that follows a topic and buffers its new records.
#[derive(Debug)]
pub(super) struct TailReader {
    shared: Arc<TailReaderShared>,
    task: JoinHandle<()>,
}

#[derive(Debug, Default)]
struct TailReaderShared {
    buffer: Mutex<TopicTailBuffer>,
    /// Records were taken: a reader that waits for capacity continues.
    taken: Notify,
}

impl Drop for TailReader {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl TailReader {
    /// Starts to read. With `schemas` it decodes the records.
    pub(super) fn open(
        runtime: &Handle,
        config: ConnectionConfig,
        schemas: Option<Arc<TopicSchemas>>,
        request: &TopicTailRequest,
    ) -> TailReader {
        let shared = Arc::new(TailReaderShared::default());
        let task = runtime.spawn(run_tail(config, schemas, request.clone(), Arc::clone(&shared)));
        TailReader { shared, task }
    }

    pub(super) fn poll(&self, limit: usize) -> TailUpdate {
        let batch = lock_ignoring_poison(&self.shared.buffer).take_batch(limit);
        self.shared.taken.notify_one();
        batch
    }
}

/// Where a reader begins.
pub(super) fn to_start_offset(from: TailStart) -> StartOffset {
    match from {
        TailStart::End => StartOffset::Latest,
        TailStart::Start => StartOffset::Earliest,
        TailStart::Last(count) => StartOffset::LastRecords(count),
        TailStart::Offset(offset) => StartOffset::Offset(offset),
        TailStart::Time(time_ms) => StartOffset::Timestamp(time_ms),
    }
}

async fn run_tail(
    config: ConnectionConfig,
    schemas: Option<Arc<TopicSchemas>>,
    request: TopicTailRequest,
    shared: Arc<TailReaderShared>,
) {
    let topic = &request.topic;
    let options = ConsumerOptions {
        start: to_start_offset(request.from),
        partitions: request.partitions.clone(),
        metadata_max_age_ms: INTERACTIVE_MAX_AGE_MS,
        ..ConsumerOptions::default()
    };
    let config = config.with_current_broker_first(topic).await;
    let mut driver = TcpClientDriver::from_config(Consumer::new(std::slice::from_ref(topic), options), config);
    let started_at = Instant::now();
    let keeps_all = request.is_paging || request.from.reads_every_record();
    let mut last_error: Option<(Instant, String)> = None;
    loop {
        // From an earlier offset on, no record is dropped: reading waits until some are taken.
        while keeps_all && lock_ignoring_poison(&shared.buffer).records.len() >= BUFFER_MAX / 2 {
            shared.taken.notified().await;
        }
        driver.step(POLL_TIMEOUT).await;
        let records = driver.client.take_records();
        if let Some(error) = driver.client.take_errors().into_iter().next_back() {
            last_error = Some((Instant::now(), error.message));
        }
        // A temporary error is forgotten after a while.
        last_error = last_error.filter(|(at, _)| records.is_empty() && at.elapsed() < IDLE_TIMEOUT * 2);
        let unknown = driver.client.positions().find(|(_, next, _)| next.is_none()).map(|(partition, ..)| partition);
        let problem = match (&last_error, unknown) {
            (Some((_, error)), _) => error.clone(),
            (None, Some(partition)) if started_at.elapsed() > IDLE_TIMEOUT => {
                format!("{partition} has no leader that answers")
            }
            (None, None) if started_at.elapsed() > IDLE_TIMEOUT && driver.client.positions().next().is_none() => {
                driver.last_connection_failure().map_or_else(|| format!("there is no topic {topic}"), str::to_owned)
            }
            _ => String::new(),
        };
        // Conditions are checked before the lock, so that drawing does not wait for them.
        let read = records.len() as u64;
        let decoded = decode_records(records, schemas.as_ref()).await;
        let matching: Vec<DisplayRecord> = decoded.into_iter().filter(|record| request.query.matches(record)).collect();
        let ahead = |(_, next, end): (_, Option<i64>, i64)| u64::try_from(end - next.unwrap_or(end)).unwrap_or(0);
        let left = driver.client.positions().map(ahead).sum();
        let mut buffer = lock_ignoring_poison(&shared.buffer);
        buffer.read += read;
        buffer.remaining = left;
        matching.into_iter().for_each(|record| buffer.push(record, keeps_all));
        buffer.problem = problem;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(offset: i64) -> DisplayRecord {
        DisplayRecord { offset, ..DisplayRecord::default() }
    }

    #[test]
    fn records_beyond_the_buffer_are_dropped_and_counted() {
        let mut buffer = TopicTailBuffer::default();
        (0..2_500).for_each(|offset| buffer.push(record(offset), false));
        let batch = buffer.take_batch(10);
        assert_eq!((batch.records.len(), batch.records[0].offset, batch.skipped), (10, 500, 500));
        assert_eq!(buffer.take_batch(10_000).records.len(), BUFFER_MAX - 10);
        assert_eq!(buffer.take_batch(10), TailUpdate::default());
    }
}
