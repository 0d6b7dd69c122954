//! Provides the records of a topic to SQLite: a task reads ahead into a channel.
//!
//! Invariants: it ends at the offsets that were the end when the query started. The amount of
//! buffered data is bounded.

use super::monitor::SqlQueryProgressHandle;
use super::range::TopicScanRange;
use kafkarium_client::consumer::{
    Consumer, ConsumerOptions, EndOffsetRule, FetchedBatch, ReadGap, StartOffset,
};
use kafkarium_client::metadata::TopicPartition;
use kafkarium_net::config::ConnectionConfig;
use kafkarium_protocol::records::{self, Record};
use kafkarium_tasks::transfer::reader::PartitionReader;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio::task::AbortHandle;

/// The most fetch responses that are buffered.
const CHANNEL_CAPACITY: usize = 2;
/// The most bytes of a fetch response.
const FETCH_MAX_BYTES: u32 = 4 << 20;

/// What the task has read in one step. A gap counts only if the query gets as far.
#[derive(Debug)]
struct ScanStep {
    batches: Vec<FetchedBatch>,
    gaps: Vec<ReadGap>,
}

/// Where partitions begin, and where they end for a query.
pub(crate) type PartitionOffsetRanges = BTreeMap<TopicPartition, (i64, i64)>;

/// The offsets of a partition that a query reads, and its position in them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct SqlPartitionScan {
    start: StartOffset,
    from: i64,
    to: i64,
    /// The next offset to read.
    position: i64,
}

/// Reads a range of a topic for a query, with a task that fetches ahead.
#[derive(Debug)]
pub(crate) struct TopicScanReader {
    responses: mpsc::Receiver<Result<ScanStep, String>>,
    task: AbortHandle,
    /// Batches that were taken, the last first.
    batches: Vec<FetchedBatch>,
    ends: BTreeMap<TopicPartition, i64>,
    since_ms: i64,
    monitor: Arc<SqlQueryProgressHandle>,
}

impl Drop for TopicScanReader {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// The offsets to read in each partition of which the range includes any.
fn plan_scans(
    ends: &PartitionOffsetRanges,
    range: &TopicScanRange,
) -> BTreeMap<TopicPartition, SqlPartitionScan> {
    let mut scans = BTreeMap::new();
    for (partition, (first, end)) in ends {
        let from = range.offsets.from.max(*first);
        let to = range.offsets.to.min(*end);
        if !range.has_partition(partition.partition) || from >= to {
            continue;
        }

        let is_timed = range.since_ms > 0 && from == *first;
        let start = if is_timed {
            StartOffset::Timestamp(range.since_ms)
        } else {
            StartOffset::Offset(from)
        };
        scans.insert(partition.clone(), SqlPartitionScan { start, from, to, position: from });
    }
    scans
}

impl TopicScanReader {
    /// Starts to read partitions within a range.
    pub(crate) fn open(
        runtime: &Handle,
        config: ConnectionConfig,
        ends: &PartitionOffsetRanges,
        range: &TopicScanRange,
        monitor: &Arc<SqlQueryProgressHandle>,
    ) -> TopicScanReader {
        let scans = plan_scans(ends, range);
        monitor.add_total_offsets(
            scans.values().map(|scan| (scan.to - scan.from).unsigned_abs()).sum(),
        );
        let ends = scans.iter().map(|(partition, scan)| (partition.clone(), scan.to)).collect();

        let (sender, responses) = mpsc::channel(CHANNEL_CAPACITY);
        let task = runtime
            .spawn(stream_partitions(config, scans, sender, Arc::clone(monitor)))
            .abort_handle();
        TopicScanReader {
            responses,
            task,
            batches: Vec::new(),
            ends,
            since_ms: range.since_ms,
            monitor: Arc::clone(monitor),
        }
    }

    /// The next records, those of one partition in their order, with its number; `None` behind the
    /// last. Waits for them.
    ///
    /// # Errors
    /// Why nothing more can be read.
    pub(crate) fn next_records(&mut self) -> Result<Option<(i32, Vec<Record>)>, String> {
        loop {
            if self.monitor.should_stop() {
                return Ok(None);
            }

            let Some(read) = self.batches.pop() else {
                let Some(step) = self.responses.blocking_recv().transpose()? else {
                    return Ok(None);
                };
                self.monitor.add_gaps(step.gaps);
                self.batches = step.batches;
                self.batches.reverse();
                continue;
            };

            let header = &read.batch.header;
            if self.since_ms > 0 && header.max_timestamp < self.since_ms {
                continue;
            }

            let decode_error =
                |error| format!("{} at {}: {error}", read.partition, header.base_offset);
            let mut records = records::decode(&read.batch).map_err(decode_error)?;
            let end = self.ends.get(&read.partition).copied().unwrap_or(0);
            records.retain(|record| (read.from..end).contains(&record.offset));
            if !records.is_empty() {
                return Ok(Some((read.partition.partition, records)));
            }
        }
    }
}

/// Reads every partition to its end, and waits while the channel is full.
async fn stream_partitions(
    config: ConnectionConfig,
    mut scans: BTreeMap<TopicPartition, SqlPartitionScan>,
    sender: mpsc::Sender<Result<ScanStep, String>>,
    monitor: Arc<SqlQueryProgressHandle>,
) {
    let options = ConsumerOptions {
        read_committed: true,
        raw_batches: true,
        max_bytes: FETCH_MAX_BYTES,
        end_rule: EndOffsetRule::Listed,
        reports_gaps: true,
        ..ConsumerOptions::default()
    };
    let mut reader = PartitionReader::new(options, config);
    for (partition, scan) in &scans {
        reader.consumer().assign(partition.clone(), scan.start, -1);
        reader.consumer().set_listed_end(partition.clone(), scan.to);
    }

    while !scans.is_empty() && !reader.consumer().is_at_end() && !monitor.should_stop() {
        let (gaps, failure) = match reader.step().await {
            Ok(gaps) => (gaps, None),
            Err(failure) => (Vec::new(), Some(failure)),
        };

        let batches = reader.consumer().take_batches();
        let is_empty = batches.is_empty() && gaps.is_empty();
        if !is_empty && sender.send(Ok(ScanStep { batches, gaps })).await.is_err() {
            return;
        }
        if let Some(failure) = failure {
            let _ = sender.send(Err(failure.to_text())).await;
            return;
        }

        advance_scans(&mut scans, reader.consumer(), &monitor);
    }
}

/// Moves each scan to the consumer's position, counts the progress, and removes finished scans.
fn advance_scans(
    scans: &mut BTreeMap<TopicPartition, SqlPartitionScan>,
    consumer: &mut Consumer,
    monitor: &SqlQueryProgressHandle,
) {
    let mut finished = Vec::new();
    for (partition, scan) in scans.iter_mut() {
        if let Some((next, _)) = consumer.position(partition) {
            let position = next.clamp(scan.position, scan.to);
            monitor.add_done_offsets((position - scan.position).unsigned_abs());
            scan.position = position;
        }
        if scan.position >= scan.to {
            finished.push(partition.clone());
        }
    }

    for partition in finished {
        consumer.revoke(&partition);
        scans.remove(&partition);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rusqlite::types::ValueRef;

    #[test]
    fn only_the_constrained_range_is_read() {
        let at = |partition| TopicPartition::new("orders", partition);
        let ends: PartitionOffsetRanges =
            [(at(0), (10, 100)), (at(1), (0, 50)), (at(2), (7, 7))].into();
        let mut range = TopicScanRange::default();
        let all = plan_scans(&ends, &range);
        assert_eq!(
            all.keys().cloned().collect::<Vec<_>>(),
            [at(0), at(1)],
            "an empty one is not fetched"
        );
        assert_eq!((all[&at(0)].start, all[&at(0)].to), (StartOffset::Offset(10), 100));
        range.apply_constraint(['t', '>'], ValueRef::Integer(5_000)).expect("a number");
        assert_eq!(plan_scans(&ends, &range)[&at(1)].start, StartOffset::Timestamp(5_001));
        range.apply_constraint(['o', ']'], ValueRef::Integer(60)).expect("a number");
        let some = plan_scans(&ends, &range);
        assert_eq!(some.keys().cloned().collect::<Vec<_>>(), [at(0)]);
        assert_eq!(
            some[&at(0)].start,
            StartOffset::Offset(60),
            "an offset is nearer than a time that may be before it"
        );
    }
}
