//! Copies partitions to another cluster: decides which of the fetched records to write next, and
//! tracks the written records and the position of the copy.
//!
//! A transaction of the copy's producer writes batches, and commits their source offsets for a
//! group in the target. After a restart the copy reads these offsets and continues after them, so
//! it writes no record twice.
//!
//! Invariants: a committed position is in the same transaction as the records before it. Records
//! keep their order, key, value, headers and timestamp, but a repacked batch has U+FFFD for bytes
//! of a header's name that are not UTF-8. Records that were left out before the committed position
//! are never copied later.
//!
//! Not here: fetching and producing (`consumer`, `transaction`), connections, and the list of
//! partitions.

pub(crate) mod offset_map;
pub(crate) mod packing;

use crate::consumer::FetchedBatch;
use crate::member::OffsetAndEpoch;
use crate::metadata::TopicPartition;
use kafkarium_protocol::batch::Batch;
use offset_map::CopyOffsetMap;
use packing::{CopyBatchPacker, RecordPredicate, TopicCopyBatch};
use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::str::FromStr;
use uuid::Uuid;

/// The maximum length of the metadata in a commit, in characters (`offset.metadata.max.bytes` is
/// 4096).
const METADATA_CHARS_MAX: usize = 4_000;
/// The maximum number of ranges that are remembered for a partition.
const RUNS_MAX: usize = 50_000;
/// The minimum share of a partition in a transaction, in bytes, however many partitions there are.
const SHARE_BYTES_MIN: usize = 64 * 1024;
/// The prefix of the commit metadata, which can be old, and written by another version of the
/// program.
const METADATA_PREFIX: &str = "kafkarium-copy-1";

/// The progress of a partition's copy: the metadata of the group's committed offset.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct CopyCheckpoint {
    /// The id of the source topic, because another topic may get its name.
    pub source_topic_id: Uuid,
    /// The next offset to read.
    pub next_offset: i64,
    /// The number of written records.
    pub copied: u64,
    /// Their offsets in the copy.
    pub offset_map: CopyOffsetMap,
}

impl CopyCheckpoint {
    /// The progress as a text for a commit. If it is too long, it loses ranges; those that `pinned`
    /// (ascending) need go last.
    fn to_metadata(&self, pinned: &[i64]) -> String {
        let mut short = self.clone();
        loop {
            let metadata = short.to_string();
            if metadata.len() <= METADATA_CHARS_MAX || short.offset_map.len() <= 2 {
                return metadata;
            }
            short
                .offset_map
                .shrink_to(pinned, short.offset_map.len() * METADATA_CHARS_MAX / metadata.len());
        }
    }
}

impl fmt::Display for CopyCheckpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{METADATA_PREFIX} {} {} {} {}",
            self.source_topic_id.simple(),
            self.next_offset,
            self.copied,
            self.offset_map
        )
    }
}

impl FromStr for CopyCheckpoint {
    type Err = ();

    fn from_str(text: &str) -> Result<CopyCheckpoint, ()> {
        let mut fields = text.splitn(5, ' ');
        let mut field = || fields.next().ok_or(());
        if field()? != METADATA_PREFIX {
            return Err(());
        }
        let source_topic_id = Uuid::parse_str(field()?).map_err(|_| ())?;
        let next_offset =
            field()?.parse().ok().filter(|next_offset: &i64| *next_offset >= 0).ok_or(())?;
        let copied = field()?.parse().map_err(|_| ())?;
        Ok(CopyCheckpoint { source_topic_id, next_offset, copied, offset_map: field()?.parse()? })
    }
}

/// A partition to copy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionCopySpec {
    /// The partition of the copy.
    pub to: TopicPartition,
    /// The copy ends before this offset; `None`: it never ends.
    pub end: Option<i64>,
    /// The maximum number of records.
    pub max_records: u64,
    /// The largest batch that the target topic accepts, in bytes.
    pub bytes_max: usize,
    /// Offsets that will be looked up later, in ascending order.
    pub pinned_offsets: Vec<i64>,
    pub progress: CopyCheckpoint,
}

impl PartitionCopySpec {
    /// Whether the copy is complete.
    pub fn is_done(&self) -> bool {
        self.end.is_some_and(|end| self.progress.next_offset >= end)
            || self.progress.copied >= self.max_records
    }
}

/// The copy of a partition, with its buffered batches and its part of the current transaction.
#[derive(Debug, Clone)]
struct PartitionCopyState {
    copy: PartitionCopySpec,
    /// Fetched batches that are not written yet.
    buffered: VecDeque<FetchedBatch>,
    /// The offset up to which everything was fetched.
    read_to: i64,
    in_flight: Option<UncommittedCopyProgress>,
}

/// A partition's part of a transaction.
#[derive(Debug, Clone)]
struct UncommittedCopyProgress {
    sources: Vec<Vec<(i64, i64)>>,
    after: CopyCheckpoint,
}

/// Copies partitions to another cluster in transactions, and tracks the progress of each.
#[derive(Debug, Clone)]
pub struct TopicCopier {
    /// By source partition.
    partitions: BTreeMap<TopicPartition, PartitionCopyState>,
    buffered_bytes: usize,
}

impl TopicCopier {
    /// Copies these partitions. The keys are the source partitions.
    pub fn new(copies: BTreeMap<TopicPartition, PartitionCopySpec>) -> TopicCopier {
        let to_state = |(from, copy): (TopicPartition, PartitionCopySpec)| {
            let read_to = copy.progress.next_offset;
            (from, PartitionCopyState { copy, buffered: VecDeque::new(), read_to, in_flight: None })
        };
        TopicCopier { partitions: copies.into_iter().map(to_state).collect(), buffered_bytes: 0 }
    }

    /// Adds fetched batches; `position` returns the offset up to which a partition was read.
    pub fn add_fetched_batches(
        &mut self,
        batches: Vec<FetchedBatch>,
        position: impl Fn(&TopicPartition) -> Option<i64>,
    ) {
        for read in batches {
            if let Some(state) = self.partitions.get_mut(&read.partition) {
                self.buffered_bytes += read.batch.size();
                state.buffered.push_back(read);
            }
        }
        for (from, state) in &mut self.partitions {
            state.read_to = position(from).unwrap_or(state.read_to).max(state.read_to);
        }
    }

    /// The size of fetched batches that are not written yet.
    pub fn buffered_bytes(&self) -> usize {
        self.buffered_bytes
    }

    /// Partitions that need no more fetches.
    pub fn fully_fetched_partitions(&self) -> impl Iterator<Item = &TopicPartition> {
        self.partitions.iter().filter(|(_, state)| state.is_fully_fetched()).map(|(from, _)| from)
    }

    /// Whether no partition needs more fetches.
    pub fn is_fully_fetched(&self) -> bool {
        self.partitions.values().all(PartitionCopyState::is_fully_fetched)
    }

    /// The next transaction, with about this many bytes. `None` if there is nothing to write or
    /// commit.
    ///
    /// # Errors
    /// If a batch cannot be read: its partition and the reason.
    pub fn next_transaction(
        &mut self,
        bytes: usize,
        filter: Option<RecordPredicate>,
    ) -> Result<Option<BTreeMap<TopicPartition, Vec<Batch>>>, String> {
        let waiting = self.partitions.values().filter(|state| !state.buffered.is_empty()).count();
        let share = (bytes / waiting.max(1)).max(SHARE_BYTES_MIN);
        let mut batches = BTreeMap::new();
        for state in self.partitions.values_mut().filter(|state| !state.copy.is_done()) {
            let (packed, released) = state.prepare_batches(share, filter)?;
            self.buffered_bytes -= released;
            if !packed.is_empty() {
                batches.insert(state.copy.to.clone(), packed);
            }
        }
        Ok(self.partitions.values().any(|state| state.in_flight.is_some()).then_some(batches))
    }

    /// Takes the offsets of the transaction's written batches. Returns the group's new offsets, and
    /// the metadata for them.
    pub fn on_batches_written(
        &mut self,
        at: &BTreeMap<TopicPartition, Vec<i64>>,
    ) -> (BTreeMap<TopicPartition, OffsetAndEpoch>, BTreeMap<TopicPartition, String>) {
        let mut positions = BTreeMap::new();
        let mut metadata = BTreeMap::new();
        for state in self.partitions.values_mut() {
            let Some(in_flight) = &mut state.in_flight else { continue };
            let offset_map = &mut in_flight.after.offset_map;
            let offsets = at.get(&state.copy.to).into_iter().flatten();
            for (sources, base_offset) in in_flight.sources.iter().zip(offsets) {
                let mut target = *base_offset;
                for (source, count) in sources {
                    offset_map.add_range(*source, target, *count);
                    target += count;
                }
            }

            // The lag of the group then shows the progress of the copy.
            let position =
                OffsetAndEpoch { offset: offset_map.target_end().unwrap_or(0), leader_epoch: -1 };
            positions.insert(state.copy.to.clone(), position);
            metadata.insert(
                state.copy.to.clone(),
                in_flight.after.to_metadata(&state.copy.pinned_offsets),
            );
        }
        (positions, metadata)
    }

    /// The transaction is committed.
    pub fn on_committed(&mut self) {
        for state in self.partitions.values_mut() {
            let Some(in_flight) = state.in_flight.take() else { continue };
            state.copy.progress = in_flight.after;
            if state.copy.progress.offset_map.len() > 2 * RUNS_MAX {
                state.copy.progress.offset_map.shrink_to(&state.copy.pinned_offsets, RUNS_MAX);
            }
        }
    }

    /// Whether all copies are complete.
    pub fn is_done(&self) -> bool {
        self.partitions.values().all(|state| state.copy.is_done())
    }

    /// The copy of a partition, with its progress.
    pub fn partition_copy(&self, from: &TopicPartition) -> Option<&PartitionCopySpec> {
        self.partitions.get(from).map(|state| &state.copy)
    }

    /// All source partitions, each with its copy and progress.
    pub fn partition_copies(&self) -> impl Iterator<Item = (&TopicPartition, &PartitionCopySpec)> {
        self.partitions.iter().map(|(from, state)| (from, &state.copy))
    }
}

impl PartitionCopyState {
    fn is_fully_fetched(&self) -> bool {
        self.copy.is_done() || self.copy.end.is_some_and(|end| self.read_to >= end)
    }

    /// Prepares about this many bytes for a transaction. Returns the batches, and how many bytes
    /// were released.
    fn prepare_batches(
        &mut self,
        bytes: usize,
        filter: Option<RecordPredicate>,
    ) -> Result<(Vec<Batch>, usize), String> {
        let PartitionCopySpec { end, max_records, bytes_max, progress, .. } = &self.copy;
        let end = end.unwrap_or(i64::MAX);
        let mut packer = CopyBatchPacker::new(filter, max_records - progress.copied, *bytes_max);
        let mut next_offset = progress.next_offset;
        let mut released = 0;

        while released < bytes && !packer.is_full() {
            let Some(mut read) = self.buffered.pop_front() else { break };
            released += read.batch.size();
            // A group whose offset was deleted in the source may read copied records again.
            read.from = read.from.max(next_offset);
            if read.batch.header.base_offset < end && read.batch.header.next_offset() > next_offset
            {
                next_offset = packer.add_batch(&read, end)?;
            }
        }

        if packer.is_full() {
            released += self.buffered.drain(..).map(|read| read.batch.size()).sum::<usize>();
        } else if self.buffered.is_empty() {
            // After the last record there may be markers, aborted records and gaps.
            next_offset = next_offset.max(self.read_to.min(end));
        }
        if next_offset == progress.next_offset {
            return Ok((Vec::new(), released));
        }

        let copied = progress.copied + packer.record_count();
        let after = CopyCheckpoint { next_offset, copied, ..progress.clone() };
        let (batches, sources) = packer
            .finish()?
            .into_iter()
            .map(|TopicCopyBatch { batch, sources }| (batch, sources))
            .unzip();
        self.in_flight = Some(UncommittedCopyProgress { sources, after });
        Ok((batches, released))
    }
}

#[cfg(test)]
mod tests;
