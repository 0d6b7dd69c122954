//! Several Produce requests in flight to one broker, for a producer without idempotence.
//!
//! The rest of the producer handles one batch of a partition at a time, the sealed one. So a batch
//! leaves that place when it is sent, and returns to it for its response. A batch that has to be
//! retried goes before all new ones, as in Kafka's `RecordAccumulator.reenqueue`. The batches that
//! were already in flight overtake it, which is how a retry changes the order of records.

use super::{PartitionSendQueue, Producer, SealedBatch};
use crate::metadata::TopicPartition;
use std::collections::BTreeMap;

/// The batches of a partition besides its sealed one.
#[derive(Debug, Clone, Default)]
pub(super) struct PipelinedBatches {
    /// In flight, by the id of their request.
    sent: BTreeMap<u64, SealedBatch>,
    /// Waiting for a retry.
    retries: Vec<SealedBatch>,
}

impl PipelinedBatches {
    pub(super) fn batches(&self) -> impl Iterator<Item = &SealedBatch> {
        self.sent.values().chain(&self.retries)
    }

    pub(super) fn record_count(&self) -> usize {
        self.batches().map(|batch| batch.records.len()).sum()
    }
}

impl PartitionSendQueue {
    /// Makes room for the next batch while the sealed one is in flight.
    pub(super) fn detach_sent_batch(&mut self, request: u64) {
        self.pipeline.sent.extend(self.sealed.take().map(|batch| (request, batch)));
        self.in_flight = false;
        self.select_oldest_retry();
    }

    /// Makes the batch of a request the sealed one again, if it was detached.
    pub(super) fn restore_sent_batch(&mut self, request: u64) {
        if let Some(batch) = self.pipeline.sent.remove(&request) {
            self.pipeline.retries.extend(self.sealed.replace(batch));
            self.in_flight = true;
        }
    }

    /// Makes the oldest batch that waits for a retry the sealed one.
    pub(super) fn select_oldest_retry(&mut self) {
        let retries = &mut self.pipeline.retries;
        if retries.is_empty() {
            return;
        }

        retries.extend(self.sealed.take());
        retries.sort_by_key(|batch| std::cmp::Reverse(batch.records.first().copied()));
        self.sealed = retries.pop();
    }
}

impl Producer {
    /// How many Produce requests can be in flight to one broker.
    pub(super) fn max_in_flight(&self) -> usize {
        if self.is_idempotent() { 1 } else { self.options.max_in_flight.max(1) }
    }

    pub(super) fn for_each_queue(
        &mut self,
        partitions: &[TopicPartition],
        change: impl Fn(&mut PartitionSendQueue),
    ) {
        for partition in partitions {
            if let Some(queue) = self.queues.get_mut(partition) {
                change(queue);
            }
        }
    }
}
