//! The records of a simulated topic for the console. It serves a scan from the leaders' logs below
//! their high watermarks, without a trace in the run.
//!
//! Invariants: the same state gives the same records. After going back in time it continues at the
//! end of the logs.

use crate::run::timeline::execute::newest_image;
use crate::world::World;
use crate::world::disk::SimDiskPartitionLog;
use kafkarium_command::predicate::{ClusterFacts, PartitionMetric};
use kafkarium_command::{DisplayRecord, PartitionArg};
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::fetch::FetchReplyPartition;
use kafkarium_protocol::ids::PartitionId;
use kafkarium_protocol::records;
use kafkarium_protocol::requests::EARLIEST_LOCAL_TIMESTAMP;
use kafkarium_view::{TailStart, TailUpdate, TopicTailRequest};
use kafkarium_workload::scan::{PartitionScan, ScanIsolation, ScanItem, ScanRequest, TopicScan};
use kafkarium_workload::to_display_record;

/// The most records that a poll reads, so that the console does not wait.
const SCANNED_MAX: u64 = 5_000;
/// The batches that a partition gets at a time.
const FETCHED_BATCHES_MAX: usize = 256;

/// Reads the committed records of a simulated topic for the console, without affecting the run.
#[derive(Debug, Clone)]
pub(crate) struct SimTailReader {
    scan: TopicScan,
}

impl SimTailReader {
    /// A tail that has read nothing. The first poll determines where it starts.
    pub(crate) fn new(request: &TopicTailRequest) -> SimTailReader {
        SimTailReader { scan: TopicScan::new(request) }
    }

    /// Returns records that were not read yet, at most `limit`.
    pub(crate) fn poll(&mut self, world: &World, limit: usize) -> TailUpdate {
        let mut found = TailUpdate::default();
        loop {
            self.fetch(world);
            let items = self.scan.take(limit - found.records.len());
            if items.is_empty() {
                break;
            }

            for item in items {
                match item {
                    ScanItem::Marker(marker) => found.markers.push(marker),
                    ScanItem::Record(read, transaction) => {
                        found.read += 1;
                        let record = DisplayRecord { transaction, ..to_display_record(&read) };
                        if self.scan.request().matches(&record) {
                            found.records.push(record);
                        }
                    }
                }
            }
            if found.read >= SCANNED_MAX {
                break;
            }
        }

        TailUpdate {
            records: found.records,
            markers: found.markers,
            read: found.read,
            ..self.scan.take_status()
        }
    }

    /// Gives each partition the batches that it asks for.
    fn fetch(&mut self, world: &World) {
        let name = self.scan.request().topic.clone();
        let found = newest_image(world)
            .and_then(|image| Some((*image.topic_ids.get(&name)?, image.topic_by_name(&name)?)));
        let Some((topic_id, topic)) = found else {
            self.scan.on_topic_missing();
            return;
        };
        self.scan.on_topic(topic_id.0.as_u128(), topic.partitions.keys().copied());

        for partition in self.scan.partitions_mut() {
            let named = PartitionArg { topic: name.clone(), partition: partition.number() };
            let leader = world.leader(&named).flatten().and_then(|leader| world.nodes.get(&leader));
            let log = leader.and_then(|node| {
                node.disk.partition_log(PartitionId::new(topic_id, named.partition))
            });
            let high_watermark =
                world.partition_metric(PartitionMetric::HighWatermark, &named, None);

            partition.is_unavailable = log.is_none() || high_watermark.is_none();
            if let Some((log, high_watermark)) = log.zip(high_watermark) {
                fetch_partition(partition, log, high_watermark.max(log.start_offset));
            }
        }
    }
}

/// Answers the requests of a partition's scan from the leader's log, as a broker would.
fn fetch_partition(partition: &mut PartitionScan, log: &SimDiskPartitionLog, high_watermark: i64) {
    let start =
        partition.pending_start().map_or(0, |from| find_start_offset(log, high_watermark, from));
    partition.set_log(log.start_offset..high_watermark, start);

    while partition.has_backlog()
        && let Some(request) = partition.next_request()
    {
        let offset = match request {
            ScanRequest::Fetch(offset, _) => offset,
            // The simulator has no tiered storage.
            ScanRequest::ListOffsets(EARLIEST_LOCAL_TIMESTAMP) => {
                partition.on_offset(EARLIEST_LOCAL_TIMESTAMP, log.start_offset);
                continue;
            }
            ScanRequest::ListOffsets(_) => break,
        };

        let batches =
            log.batches_from(offset).take_while(|batch| batch.header.base_offset < high_watermark);
        // Without a stable offset every transaction is open until its marker is read.
        let part = FetchReplyPartition {
            high_watermark,
            last_stable_offset: 0,
            records: batches.take(FETCHED_BATCHES_MAX).cloned().collect(),
            ..FetchReplyPartition::from_error(partition.number(), ErrorCode::None)
        };
        partition.on_fetched(0, offset, ScanIsolation::ReadUncommitted, &part, true);
    }
}

/// The offset at which a tail begins in a log. `TailStart::Last` counts records, not offsets.
fn find_start_offset(log: &SimDiskPartitionLog, high_watermark: i64, from: TailStart) -> i64 {
    match from {
        TailStart::End | TailStart::Last(0) => high_watermark,
        TailStart::Start => log.start_offset,
        TailStart::Offset(offset) => offset,
        TailStart::Last(count) => {
            let is_visible = |batch: &&Batch| {
                !batch.header.is_control() && batch.header.next_offset() <= high_watermark
            };
            let batches = log.batches.iter().rev().filter(is_visible);
            let mut newest_first = batches
                .flat_map(|batch| records::decode(batch).unwrap_or_default().into_iter().rev());
            newest_first.nth(count as usize - 1).map_or(log.start_offset, |record| record.offset)
        }
        TailStart::Time(time_ms) => {
            let batch = log.batches.iter().find(|batch| batch.header.max_timestamp >= time_ms);
            let records =
                batch.map(|batch| records::decode(batch).unwrap_or_default()).unwrap_or_default();
            let first = records.iter().find(|record| record.timestamp >= time_ms);
            first.map_or(high_watermark, |record| record.offset)
        }
    }
}
