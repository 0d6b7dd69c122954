//! What the responses of a read show that its user may not expect. It sends no requests.

use kafkarium_client::consumer::{ConsumerOptions, StartOffset};
use kafkarium_command::positions::{ClampedOffsets, NumericTime};
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::fetch::{ClientFetchResponse, FetchReplyPartition};
use kafkarium_protocol::records;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// The type of an abort marker. It follows the two bytes of the version in the marker's key.
const ABORT_MARKER_TYPE: &[u8] = &[0, 0];
/// The most transactions whose marker is awaited. Beyond that, every abort marker counts.
const TRANSACTIONS_MAX: usize = 10_000;

/// Collects the reasons for warnings.
#[derive(Debug, Clone, Default)]
pub(super) struct ReadWarnings {
    /// The numbers that were read as times.
    pub(super) times: Vec<NumericTime>,
    /// Whether responses had records of aborted or open transactions that were not left out.
    pub(super) has_uncommitted: bool,
    /// The partition and the producer id of each transaction whose records were fetched, until its
    /// marker.
    transactions: BTreeSet<(i32, i64)>,
    /// The offsets of each partition at its first response.
    logs: BTreeMap<i32, Range<i64>>,
}

impl ReadWarnings {
    pub(super) fn on_fetch(&mut self, response: &ClientFetchResponse, options: &ConsumerOptions) {
        let parts = response.topics.iter().flat_map(|topic| &topic.partitions);
        for part in parts.filter(|part| part.error.is_none()) {
            self.logs.entry(part.partition).or_insert(part.log_start_offset..part.high_watermark);

            if !options.read_committed && !self.has_uncommitted {
                self.has_uncommitted =
                    part.records.iter().any(|batch| self.shows_uncommitted_records(part, batch));
            }
        }
    }

    /// Follows the transaction of a batch. Returns whether the batch has records of an open
    /// transaction, or aborts records that were fetched. A marker outlasts its records if retention
    /// or compaction deletes them.
    fn shows_uncommitted_records(&mut self, part: &FetchReplyPartition, batch: &Batch) -> bool {
        let header = &batch.header;
        let transaction = (part.partition, header.producer_id);
        let is_full = self.transactions.len() >= TRANSACTIONS_MAX;
        if header.is_control() {
            let had_records = self.transactions.remove(&transaction) || is_full;
            return had_records && is_abort_marker(batch);
        }

        // Compaction keeps the last batch of a producer, without records.
        if !header.is_transactional() || header.record_count == 0 {
            return false;
        }
        if !is_full {
            self.transactions.insert(transaction);
        }
        header.base_offset >= part.last_stable_offset
    }

    /// The sentences about how the start and the end were read.
    pub(super) fn of_positions(&self, topic: &str, start: StartOffset) -> Vec<String> {
        let mut clamped = ClampedOffsets::default();
        if let StartOffset::Offset(offset) = start {
            for (partition, log) in &self.logs {
                clamped.clamp(format_args!("{topic}-{partition}"), offset, log.clone());
            }
        }
        self.times.iter().map(|time| time.warning()).chain(clamped.warning()).collect()
    }
}

fn is_abort_marker(batch: &Batch) -> bool {
    let markers = records::decode(batch).unwrap_or_default();
    markers
        .iter()
        .filter_map(|marker| marker.key.as_ref())
        .any(|key| key.get(2..4) == Some(ABORT_MARKER_TYPE))
}
