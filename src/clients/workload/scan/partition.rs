//! The scan of one partition: which request it needs next, and the records that it has fetched.
//!
//! A fetch only reads forwards, and is limited in bytes. So a backward scan guesses how many
//! offsets fit into a response, and keeps a response only if it reaches the position.

use super::ScanItem;
use bytes::Buf;
use kafkarium_client::consumer::empty_fetches::{EmptyFetches, unparsable_batch_error};
use kafkarium_client::consumer::last_records::visible_batches;
use kafkarium_client::consumer::{ConsumerRecord, ReadGap};
use kafkarium_client::metadata::TopicPartition;
use kafkarium_command::RecordTransaction;
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::fetch::FetchReplyPartition;
use kafkarium_protocol::records::{self, Record};
use kafkarium_protocol::requests::{
    EARLIEST_LOCAL_TIMESTAMP, EARLIEST_TIMESTAMP, LATEST_TIMESTAMP,
};
use kafkarium_view::{TailDirection, TailStart, TopicTailRequest, TransactionMarker};
use std::collections::{BTreeSet, VecDeque};
use std::ops::Range;

/// The offsets of the first backward fetch.
const INITIAL_SPAN: i64 = 128;

/// The isolation level of a fetch. Only `read_committed` lists aborted transactions, but it stops
/// at the last stable offset.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ScanIsolation {
    ReadCommitted,
    ReadUncommitted,
}

/// What the scan of a partition needs from its leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ScanRequest {
    /// The offset of a timestamp, or of an end of the log.
    ListOffsets(i64),
    Fetch(i64, ScanIsolation),
}

/// A fetched batch that is not decoded yet.
#[derive(Debug, Clone)]
struct QueuedBatch {
    batch: Batch,
    /// Its records at other offsets are not returned.
    offsets: Range<i64>,
    transaction: RecordTransaction,
}

/// The scan of one partition.
#[derive(Debug, Clone)]
pub struct PartitionScan {
    pub(super) name: TopicPartition,
    direction: TailDirection,
    is_bounded: bool,
    /// Where it begins, until `position` is known.
    start: TailStart,
    /// The offset at which it has begun, until that is reported.
    unreported_start: Option<i64>,
    has_begun: bool,
    /// The boundary of what was fetched: forwards the next offset, backwards the lowest one.
    position: Option<i64>,
    log_start: Option<i64>,
    high_watermark: Option<i64>,
    last_stable_offset: Option<i64>,
    /// The log start offset is old, and no fetch will renew it.
    pub(super) is_start_stale: bool,
    /// The high watermark is old, and no fetch will renew it.
    pub(super) is_end_stale: bool,
    /// How many offsets before the position a backward fetch begins.
    span: i64,
    /// A backward fetch begins here at the earliest, because one before it did not reach the
    /// position.
    lowest_probe: i64,
    pub(super) empty_fetches: EmptyFetches,
    /// The batch at the position cannot be parsed, so the scan of this partition has ended.
    pub(super) is_unparsable: bool,
    batches: VecDeque<QueuedBatch>,
    /// The items of the first batch, each with its offset and timestamp.
    items: VecDeque<(i64, i64, ScanItem)>,
    /// Its leader does not answer, so the other partitions do not wait for it.
    pub is_unavailable: bool,
    /// An error that a retry does not remove.
    pub(super) error: Option<String>,
    /// The gaps of a bounded forward scan that are not reported yet.
    pub(super) gaps: Vec<ReadGap>,
    has_fetched: bool,
}

impl PartitionScan {
    pub(super) fn new(
        request: &TopicTailRequest,
        number: i32,
        start: TailStart,
        is_bounded: bool,
    ) -> PartitionScan {
        PartitionScan {
            name: TopicPartition::new(&request.topic, number),
            direction: request.direction,
            is_bounded,
            start,
            unreported_start: None,
            has_begun: false,
            position: None,
            log_start: None,
            high_watermark: None,
            last_stable_offset: None,
            is_start_stale: false,
            is_end_stale: false,
            span: INITIAL_SPAN,
            lowest_probe: 0,
            empty_fetches: EmptyFetches::default(),
            is_unparsable: false,
            batches: VecDeque::new(),
            items: VecDeque::new(),
            is_unavailable: false,
            error: None,
            gaps: Vec::new(),
            has_fetched: false,
        }
    }

    pub fn number(&self) -> i32 {
        self.name.partition
    }

    /// Where it begins; `None` once it has.
    pub fn pending_start(&self) -> Option<TailStart> {
        self.position.is_none().then_some(self.start)
    }

    /// Sets the offsets of the log, and moves the position into them. `offset` is the position if
    /// there is none yet.
    pub fn set_log(&mut self, log: Range<i64>, offset: i64) {
        let position = self.position.unwrap_or(offset).min(log.end).max(log.start);
        self.log_start = Some(log.start);
        self.high_watermark = Some(log.end);
        self.position = Some(position);

        if !self.has_begun {
            self.has_begun = true;
            self.unreported_start = Some(position);
        }
    }

    /// The request that it needs next; `None` if it has fetched enough, or everything.
    pub fn next_request(&self) -> Option<ScanRequest> {
        if self.is_unparsable {
            return None;
        }
        if self.empty_fetches.needs_local_start() {
            return Some(ScanRequest::ListOffsets(EARLIEST_LOCAL_TIMESTAMP));
        }

        let log_start = match self.log_start {
            Some(start) if !self.is_start_stale => start,
            _ => return Some(ScanRequest::ListOffsets(EARLIEST_TIMESTAMP)),
        };
        let end = match self.high_watermark {
            Some(end) if !self.is_end_stale => end,
            _ => return Some(ScanRequest::ListOffsets(LATEST_TIMESTAMP)),
        };
        let position = match (self.position, self.start) {
            (Some(position), _) => position,
            (None, TailStart::Time(timestamp_ms)) => {
                return Some(ScanRequest::ListOffsets(timestamp_ms.max(0)));
            }
            (None, _) => return None,
        };

        let follows = self.direction == TailDirection::Forward && !self.is_bounded;
        if !self.batches.is_empty() || !(follows || self.has_backlog()) {
            return None;
        }

        let offset = match self.direction {
            TailDirection::Forward => position,
            TailDirection::Backward => {
                position.saturating_sub(self.span).max(self.lowest_probe).max(log_start)
            }
        };
        let is_stable = offset < self.last_stable_offset.unwrap_or(end);
        let isolation =
            if is_stable { ScanIsolation::ReadCommitted } else { ScanIsolation::ReadUncommitted };
        Some(ScanRequest::Fetch(offset, isolation))
    }

    /// Whether offsets remain to be fetched, or that is not known yet.
    pub fn has_backlog(&self) -> bool {
        let (Some(position), Some(start), Some(end)) =
            (self.position, self.log_start, self.high_watermark)
        else {
            return true;
        };
        match self.direction {
            TailDirection::Forward => position < end,
            TailDirection::Backward => position > start,
        }
    }

    /// Handles the response to [`ScanRequest::ListOffsets`]. The offset is negative if no record is
    /// that new.
    pub fn on_offset(&mut self, timestamp_ms: i64, offset: i64) {
        match timestamp_ms {
            EARLIEST_LOCAL_TIMESTAMP => {
                if let Some(gap) = self.empty_fetches.on_local_start(offset) {
                    let no_records =
                        FetchReplyPartition::from_error(self.number(), ErrorCode::None);
                    self.advance(gap, ScanIsolation::ReadCommitted, &no_records);
                }
            }
            EARLIEST_TIMESTAMP => {
                self.is_start_stale = false;
                self.log_start = Some(offset.max(0));
            }
            LATEST_TIMESTAMP => {
                if let Some(end) = self.high_watermark {
                    self.report_gap(offset.max(self.position.unwrap_or(0))..end);
                }
                self.set_high_watermark(offset.max(0));
            }
            _ if offset < 0 => self.start = TailStart::End,
            _ => {
                self.start = TailStart::Offset(offset);
                // The record may be newer than the end that was listed before.
                self.high_watermark = self.high_watermark.max(Some(offset + 1));
            }
        }

        // The scan gets its position once both ends of the log are known.
        let (None, Some(start), Some(end)) = (self.position, self.log_start, self.high_watermark)
        else {
            return;
        };
        if self.is_bounded && self.is_end_stale {
            return;
        }

        let offset = match self.start {
            TailStart::Start => start,
            TailStart::End => end,
            TailStart::Last(count) => end - i64::from(count),
            TailStart::Offset(offset) => offset,
            TailStart::Time(_) => return,
        };
        self.report_gap(offset..start.min(end));
        self.set_log(start..end, offset);
    }

    fn report_gap(&mut self, offsets: Range<i64>) {
        let is_forward = self.direction == TailDirection::Forward;
        if self.is_bounded && is_forward && self.has_fetched && !offsets.is_empty() {
            self.gaps.push(ReadGap::Deleted(self.name.clone(), offsets));
        }
    }

    /// Retention or a truncation has removed the position: it continues at the nearer end of the
    /// log.
    pub(super) fn on_offset_out_of_range(&mut self) {
        if let Some(position) = self.position.take() {
            self.start = TailStart::Offset(position);
        }
        self.log_start = None;
        if self.is_bounded {
            self.is_end_stale = true;
        } else {
            self.high_watermark = None;
        }
        self.last_stable_offset = None;
        self.lowest_probe = 0;
    }

    fn set_high_watermark(&mut self, offset: i64) {
        self.is_end_stale = false;
        self.high_watermark = match self.high_watermark {
            Some(end) if self.is_bounded => Some(end.min(offset)),
            _ => Some(offset),
        };
    }

    /// Handles the response to a fetch from `offset`. `had_room`: no other partition and no quota
    /// has kept its records out.
    pub fn on_fetched(
        &mut self,
        now_ms: u64,
        offset: i64,
        isolation: ScanIsolation,
        part: &FetchReplyPartition,
        had_room: bool,
    ) {
        let (Some(position), Some(known_end)) = (self.position, self.high_watermark) else {
            return;
        };

        self.has_fetched = true;
        if self.is_bounded {
            // A new leader's high watermark may be behind, so only ListOffsets lowers the end.
            self.is_end_stale = part.high_watermark < known_end;
        } else {
            self.set_high_watermark(part.high_watermark);
        }
        self.log_start = self.log_start.max(Some(part.log_start_offset));
        // A broker without transactions reports no last stable offset.
        let stable =
            if part.last_stable_offset < 0 { part.high_watermark } else { part.last_stable_offset };
        self.last_stable_offset = Some(stable);

        let has_transactions = part.records.iter().any(|batch| batch.header.is_transactional());
        if isolation == ScanIsolation::ReadUncommitted && has_transactions && offset < stable {
            // The next fetch has `read_committed`, and learns which of them were aborted.
            return;
        }

        if let Some(error) = unparsable_batch_error(&self.name, offset, part) {
            if offset + 1 < position {
                // A backward scan may have guessed too far: the records after these can be valid.
                self.lowest_probe = offset.midpoint(position);
            } else {
                self.is_unparsable = true;
                self.error = Some(error.message);
            }
            return;
        }

        let readable_end =
            if isolation == ScanIsolation::ReadCommitted { stable } else { part.high_watermark };
        match part.records.last().map(|batch| batch.header.next_offset()) {
            Some(reached) if reached > offset => {
                self.empty_fetches.clear();
                self.advance(offset..reached, isolation, part);
            }
            _ => self.empty_fetches.on_empty(now_ms, offset..known_end.min(readable_end), had_room),
        }
    }

    /// Moves the position by a response that has all records of the offsets `covered`.
    fn advance(
        &mut self,
        covered: Range<i64>,
        isolation: ScanIsolation,
        part: &FetchReplyPartition,
    ) {
        let Some(position) = self.position else { return };
        let Range { start: offset, end: reached } = covered;

        match self.direction {
            TailDirection::Forward => {
                let end = reached.min(self.high_watermark.unwrap_or(reached)).max(position);
                self.batches.extend(queued_batches(part, isolation, position..end));
                self.position = Some(end);
            }
            TailDirection::Backward if reached < position => {
                // The response ends before the position, so the next fetch begins later.
                self.span = reached - offset;
                self.lowest_probe = reached;
            }
            TailDirection::Backward => {
                // The first batch is returned whole, so that it is not fetched again.
                let first = part
                    .records
                    .first()
                    .map_or(offset, |batch| batch.header.base_offset.min(offset));
                let first = first.max(self.log_start.unwrap_or(0));
                self.batches
                    .extend(queued_batches(part, isolation, first..position).into_iter().rev());
                self.position = Some(first.min(position));

                // The first guess has reached the position, so the next one is half as large again.
                if std::mem::take(&mut self.lowest_probe) == 0 {
                    self.span = self.span.saturating_add(self.span.div_euclid(2) + 1);
                }
            }
        }
    }

    /// The timestamp of its next item, which is decoded for that; `None` if it has fetched none.
    pub(super) fn next_timestamp(&mut self) -> Option<i64> {
        while self.items.is_empty() {
            let queued = self.batches.pop_front()?;
            self.decode(&queued);
        }
        self.items.front().map(|(_, timestamp_ms, _)| *timestamp_ms)
    }

    pub(super) fn pop(&mut self) -> Option<ScanItem> {
        self.items.pop_front().map(|(.., item)| item)
    }

    /// Turns a batch into items, in the direction of the scan.
    fn decode(&mut self, queued: &QueuedBatch) {
        let header = &queued.batch.header;
        let records = records::decode(&queued.batch).unwrap_or_else(|error| {
            self.error = Some(format!("{} at {}: {error}", self.name, header.base_offset));
            Vec::new()
        });

        for record in records.into_iter().filter(|record| queued.offsets.contains(&record.offset)) {
            let offset = record.offset;
            let timestamp_ms = record.timestamp;
            let item = if header.is_control() {
                let Some(is_commit) = is_commit_marker(&record) else { continue };
                let producer_id = header.producer_id;
                ScanItem::Marker(TransactionMarker {
                    partition: self.number(),
                    offset,
                    producer_id,
                    is_commit,
                })
            } else {
                let record = ConsumerRecord {
                    partition: self.name.clone(),
                    record,
                    leader_epoch: header.leader_epoch,
                };
                ScanItem::Record(record, queued.transaction)
            };

            match self.direction {
                TailDirection::Forward => self.items.push_back((offset, timestamp_ms, item)),
                TailDirection::Backward => self.items.push_front((offset, timestamp_ms, item)),
            }
        }
    }

    /// Whether the merge has to wait for it while it has no item.
    pub(super) fn blocks_merge(&self) -> bool {
        self.has_backlog() && !self.is_unavailable && !self.is_unparsable
    }

    /// Whether the merge waits for it now.
    pub(super) fn is_starved(&self) -> bool {
        self.items.is_empty() && self.batches.is_empty() && self.has_backlog()
    }

    /// The offsets that were not returned yet; `None` if they will be known soon.
    pub(super) fn offsets_left(&self) -> Option<u64> {
        let (Some(position), Some(start), Some(end)) =
            (self.position, self.log_start, self.high_watermark)
        else {
            return self.is_unavailable.then_some(0);
        };

        let decoded = self.items.front().map(|(offset, ..)| *offset..offset + 1);
        let next = decoded.or_else(|| self.batches.front().map(|queued| queued.offsets.clone()));
        let left = match (self.direction, next) {
            (TailDirection::Forward, Some(next)) => end.max(position) - next.start,
            (TailDirection::Forward, None) => end - position,
            (TailDirection::Backward, Some(next)) => next.end - start.min(position),
            (TailDirection::Backward, None) => position - start,
        };
        Some(u64::try_from(left).unwrap_or(0))
    }

    /// Its number and its log start offset, if that is known to be above zero.
    pub(super) fn raised_log_start(&self) -> Option<(i32, i64)> {
        let offset = self.log_start?;
        (offset > 0).then_some((self.number(), offset))
    }

    pub(super) fn take_start_offset(&mut self) -> Option<(i32, i64)> {
        self.unreported_start.take().map(|offset| (self.name.partition, offset))
    }
}

/// The batches of a response that have some of these offsets, oldest first.
fn queued_batches(
    part: &FetchReplyPartition,
    isolation: ScanIsolation,
    offsets: Range<i64>,
) -> Vec<QueuedBatch> {
    let committed: BTreeSet<i64> =
        visible_batches(part, true).map(|batch| batch.header.base_offset).collect();

    let mut queued = Vec::new();
    for batch in &part.records {
        let header = &batch.header;
        let transaction = match isolation {
            _ if !header.is_transactional() => RecordTransaction::None,
            ScanIsolation::ReadUncommitted => {
                RecordTransaction::Open { producer_id: header.producer_id }
            }
            ScanIsolation::ReadCommitted if committed.contains(&header.base_offset) => {
                RecordTransaction::Committed
            }
            ScanIsolation::ReadCommitted => RecordTransaction::Aborted,
        };

        let offsets = offsets.start.max(header.base_offset)..offsets.end.min(header.next_offset());
        if !offsets.is_empty() {
            queued.push(QueuedBatch { batch: batch.clone(), offsets, transaction });
        }
    }
    queued
}

/// Whether a control record commits a transaction; `None` if it is no marker. Its key is a version
/// and a `ControlRecordType`.
fn is_commit_marker(record: &Record) -> Option<bool> {
    let mut key = record.key.clone()?;
    let _version = key.try_get_i16().ok()?;
    match key.try_get_i16().ok()? {
        0 => Some(false),
        1 => Some(true),
        _ => None,
    }
}
