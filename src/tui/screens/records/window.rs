//! The part of a topic that the Records screen has in memory: consecutive records, oldest first,
//! which grow at both edges.
//!
//! Invariants: each edge knows the offsets at which reading continues, so no record is skipped or
//! listed twice, also after an eviction. The size stays near [`MAX_RECORDS`], whatever the size of
//! the topic.
//!
//! Not here: when to read (`state`).

use kafkarium_command::{DisplayRecord, RecordTransaction};
use kafkarium_view::{TailDirection, TailUpdate, TransactionMarker};
use std::collections::{BTreeMap, VecDeque};

/// How many records are kept. A large one counts as several.
pub const MAX_RECORDS: usize = 2_000;
/// A record counts once more for each of these bytes.
const BYTES_PER_WEIGHT: usize = 32 << 10;
/// The most producers whose markers are remembered.
const MARKERS_MAX: usize = 10_000;

/// Identifies a record while it is in the window. A newer one has a higher id.
pub(crate) type RecordId = i64;

/// The state of the tail that reads beyond an edge.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) enum EdgeReader {
    #[default]
    Closed,
    Open,
    /// It is open, but no longer continues at the edge.
    Outdated,
}

/// The oldest or the newest end of the window.
#[derive(Debug, Clone, Default)]
pub(super) struct WindowEdge {
    /// Where a tail continues in each partition.
    pub offsets: BTreeMap<i32, i64>,
    pub reader: EdgeReader,
    /// The offsets beyond it; `None` if no tail has reported them.
    pub left: Option<u64>,
    pub has_evicted: bool,
    /// The log start offsets that its tail has reported last.
    log_start_offsets: BTreeMap<i32, i64>,
    /// The problem of its tail, or empty.
    pub problem: String,
}

impl WindowEdge {
    /// Whether its tail knows that the topic no longer has a record.
    fn reports_deleted(&self, record: &DisplayRecord) -> bool {
        self.log_start_offsets.get(&record.partition).is_some_and(|start| record.offset < *start)
    }
}

#[derive(Debug, Clone, Default)]
pub(super) struct RecordWindow {
    records: VecDeque<(RecordId, DisplayRecord)>,
    weight: usize,
    older: WindowEdge,
    newer: WindowEdge,
    /// For each partition and producer the lowest marker, which decides records that are read
    /// backwards later.
    markers: BTreeMap<(i32, i64), TransactionMarker>,
}

fn weight_of(record: &DisplayRecord) -> usize {
    1 + record.text_size() / BYTES_PER_WEIGHT
}

impl RecordWindow {
    pub(super) fn records(&self) -> &VecDeque<(RecordId, DisplayRecord)> {
        &self.records
    }

    pub(super) fn edge(&self, direction: TailDirection) -> &WindowEdge {
        if direction == TailDirection::Forward { &self.newer } else { &self.older }
    }

    pub(super) fn edge_mut(&mut self, direction: TailDirection) -> &mut WindowEdge {
        if direction == TailDirection::Forward { &mut self.newer } else { &mut self.older }
    }

    /// Drops all records. Open tails become outdated.
    pub(super) fn clear(&mut self) {
        let mut empty = RecordWindow::default();
        for direction in TailDirection::BOTH {
            if self.edge(direction).reader != EdgeReader::Closed {
                empty.edge_mut(direction).reader = EdgeReader::Outdated;
            }
        }
        *self = empty;
    }

    /// The index of a record, or else of the next newer one, or else of the newest.
    pub(super) fn index_of(&self, id: RecordId) -> usize {
        self.records
            .partition_point(|(known, _)| *known < id)
            .min(self.records.len().saturating_sub(1))
    }

    pub(super) fn contains(&self, id: RecordId) -> bool {
        self.records.binary_search_by_key(&id, |(known, _)| *known).is_ok()
    }

    /// The weight of the records between the one at an index and an edge.
    pub(super) fn weight_beyond(&self, index: usize, direction: TailDirection) -> usize {
        let range = match direction {
            TailDirection::Forward => (index + 1).min(self.records.len())..self.records.len(),
            TailDirection::Backward => 0..index.min(self.records.len()),
        };
        self.records.range(range).map(|(_, record)| weight_of(record)).sum()
    }

    /// Adds the records of a tail at its edge, and drops those that the topic no longer has.
    pub(super) fn add(&mut self, update: TailUpdate, hides_aborted: bool) {
        let direction = update.direction;
        for (partition, offset) in update.start_offsets {
            self.older.offsets.entry(partition).or_insert(offset);
            self.newer.offsets.entry(partition).or_insert(offset);
        }

        let has_news = !update.records.is_empty() || !update.markers.is_empty();
        for record in update.records {
            self.weight += weight_of(&record);
            if direction == TailDirection::Forward {
                self.newer.offsets.insert(record.partition, record.offset + 1);
                self.records.push_back((self.records.back().map_or(0, |(id, _)| id + 1), record));
            } else {
                self.older.offsets.insert(record.partition, record.offset);
                self.records.push_front((self.records.front().map_or(0, |(id, _)| id - 1), record));
            }
        }
        if has_news {
            self.decide_open_transactions(&update.markers, direction, hides_aborted);
        }

        let edge = self.edge_mut(direction);
        edge.left = update.left.or(edge.left);
        edge.problem = update.problem;

        if has_news || edge.log_start_offsets != update.log_start_offsets {
            edge.log_start_offsets = update.log_start_offsets;
            self.drop_deleted();
        }
    }

    /// Drops the records below the log start offsets. Either tail can learn of these first.
    fn drop_deleted(&mut self) {
        self.records.retain(|(_, record)| {
            let is_deleted =
                self.older.reports_deleted(record) || self.newer.reports_deleted(record);
            if is_deleted {
                self.weight -= weight_of(record);
            }
            !is_deleted
        });
    }

    /// Gives each record of an open transaction the result of the first marker of its producer
    /// after it.
    fn decide_open_transactions(
        &mut self,
        new: &[TransactionMarker],
        direction: TailDirection,
        hides_aborted: bool,
    ) {
        for (_, record) in &mut self.records {
            let RecordTransaction::Open { producer_id } = record.transaction else { continue };
            let own = new.iter().filter(|marker| {
                (marker.partition, marker.producer_id) == (record.partition, producer_id)
            });
            let later = own.chain(self.markers.get(&(record.partition, producer_id)));

            match later
                .filter(|marker| marker.offset > record.offset)
                .min_by_key(|marker| marker.offset)
            {
                Some(marker) if marker.is_commit => {
                    record.transaction = RecordTransaction::Committed
                }
                Some(_) => record.transaction = RecordTransaction::Aborted,
                None => {}
            }
        }

        if self.markers.len() > MARKERS_MAX {
            self.markers.clear();
        }
        for marker in new {
            let lowest =
                self.markers.entry((marker.partition, marker.producer_id)).or_insert(*marker);
            if direction == TailDirection::Backward {
                *lowest = *marker;
            }
        }

        if hides_aborted {
            self.records.retain(|(_, record)| record.transaction != RecordTransaction::Aborted);
            self.weight = self.records.iter().map(|(_, record)| weight_of(record)).sum();
        }
    }

    /// Drops records at an edge while there are too many, but keeps a weight of `margin` beyond the
    /// record at an index.
    pub(super) fn evict(&mut self, direction: TailDirection, index: usize, margin: usize) {
        if self.weight <= MAX_RECORDS {
            return;
        }

        let mut beyond = self.weight_beyond(index, direction);
        while self.weight > MAX_RECORDS {
            let outermost = if direction == TailDirection::Forward {
                self.records.back()
            } else {
                self.records.front()
            };
            let Some((_, record)) =
                outermost.filter(|(_, record)| beyond >= margin + weight_of(record))
            else {
                return;
            };

            let partition = record.partition;
            let continues_at = record.offset + i64::from(direction == TailDirection::Backward);
            beyond -= weight_of(record);
            self.weight -= weight_of(record);

            match direction {
                TailDirection::Forward => self.records.pop_back(),
                TailDirection::Backward => self.records.pop_front(),
            };
            let edge = self.edge_mut(direction);
            edge.offsets.insert(partition, continues_at);
            edge.left = Some(edge.left.unwrap_or(0) + 1);
            edge.has_evicted = true;
            if edge.reader == EdgeReader::Open {
                edge.reader = EdgeReader::Outdated;
            }
        }
    }
}
