//! The records of a simulated topic for the console. It reads the leaders' logs below their high watermarks, as a
//! consumer would, without a trace in the run.
//!
//! Invariants: the same state gives the same records. After going back in time it continues at the end of the logs.

use crate::run::timeline::execute::newest_image;
use crate::world::World;
use kafkarium_client::consumer::ConsumerRecord;
use kafkarium_client::metadata::TopicPartition;
use kafkarium_command::PartitionArg;
use kafkarium_command::predicate::{ClusterPredicateValueSource, PartitionMetric};
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::ids::PartitionId;
use kafkarium_protocol::records;
use kafkarium_view::{TailStart, TailUpdate, TopicTailRequest};
use kafkarium_workload::to_display_record;
use std::collections::BTreeMap;

/// The most records that a poll reads, so that the console does not wait.
const SCANNED_MAX: u64 = 5_000;

/// Reads the committed records of a simulated topic for the console, without affecting the run.
#[derive(Debug, Clone)]
pub(crate) struct SimTailReader {
    request: TopicTailRequest,
    /// The next offset of each partition that was read.
    next_offsets: BTreeMap<i32, i64>,
}

impl SimTailReader {
    /// A tail that has read nothing. The first poll determines where it starts.
    pub(crate) fn new(request: &TopicTailRequest) -> SimTailReader {
        SimTailReader { request: request.clone(), next_offsets: BTreeMap::new() }
    }

    /// Returns records that were not read yet, at most `limit`.
    pub(crate) fn poll(&mut self, world: &World, limit: usize) -> TailUpdate {
        let mut batch = TailUpdate::default();
        let found = newest_image(world).and_then(|image| {
            let topic = image.topic_by_name(&self.request.topic)?;
            Some((*image.topic_ids.get(&self.request.topic)?, topic.partitions.keys().copied().collect::<Vec<_>>()))
        });
        let Some((topic, numbers)) = found else {
            batch.problem = format!("there is no topic {}", self.request.topic);
            return batch;
        };
        let is_selected = |number: &i32| self.request.partitions.is_empty() || self.request.partitions.contains(number);
        let numbers: Vec<i32> = numbers.into_iter().filter(is_selected).collect();
        for number in numbers {
            let named = PartitionArg { topic: self.request.topic.clone(), partition: number };
            if self.read_partition(world, &named, PartitionId::new(topic, number), limit, &mut batch).is_none() {
                batch.problem = format!("{named} has no leader that answers");
            }
            let end = world.partition_metric(PartitionMetric::HighWatermark, &named, None);
            let ahead = end.zip(self.next_offsets.get(&number)).map_or(0, |(end, next)| end - next);
            batch.left += u64::try_from(ahead).unwrap_or(0);
        }
        batch
    }

    /// Reads one partition; `None` if it has no leader.
    fn read_partition(
        &mut self,
        world: &World,
        named: &PartitionArg,
        id: PartitionId,
        limit: usize,
        out: &mut TailUpdate,
    ) -> Option<()> {
        let leader = world.leader(named).flatten()?;
        let high_watermark = world.partition_metric(PartitionMetric::HighWatermark, named, None)?;
        let log = world.nodes.get(&leader)?.disk.partition_log(id)?;
        let next = self.next_offsets.entry(named.partition).or_insert_with(|| match self.request.from {
            TailStart::End => high_watermark,
            TailStart::Start => log.start_offset,
            TailStart::Last(0) => high_watermark,
            TailStart::Last(count) => {
                let is_visible =
                    |batch: &&Batch| !batch.header.is_control() && batch.header.next_offset() <= high_watermark;
                let batches = log.batches.iter().rev().filter(is_visible);
                let mut newest_first =
                    batches.flat_map(|batch| records::decode(batch).unwrap_or_default().into_iter().rev());
                newest_first.nth(count as usize - 1).map_or(log.start_offset, |record| record.offset)
            }
            TailStart::Offset(offset) => offset,
            TailStart::Time(time_ms) => {
                let batch = log.batches.iter().find(|batch| batch.header.max_timestamp >= time_ms);
                let records = batch.map(|batch| records::decode(batch).unwrap_or_default()).unwrap_or_default();
                let first = records.iter().find(|record| record.timestamp >= time_ms);
                first.map_or(high_watermark, |record| record.offset)
            }
        });
        *next = (*next).clamp(log.start_offset, high_watermark.max(log.start_offset));
        for batch in log.batches_from(*next) {
            if batch.header.next_offset() > high_watermark {
                break;
            }
            for record in records::decode(batch).ok().filter(|_| !batch.header.is_control()).unwrap_or_default() {
                if record.offset < *next {
                    continue;
                }
                if out.records.len() >= limit || out.read >= SCANNED_MAX {
                    return Some(());
                }
                *next = record.offset + 1;
                let partition = TopicPartition::new(&named.topic, named.partition);
                out.read += 1;
                let record =
                    to_display_record(&ConsumerRecord { partition, record, leader_epoch: batch.header.leader_epoch });
                if self.request.query.matches(&record) {
                    out.records.push(record);
                }
            }
            *next = batch.header.next_offset();
        }
        Some(())
    }
}
