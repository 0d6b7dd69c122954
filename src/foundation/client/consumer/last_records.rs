//! Finds where the last records of a partition begin. Transaction markers, aborted records and
//! compaction take offsets without leaving a record, so the search reads growing ranges backwards
//! from the end until it has counted enough.

use super::Consumer;
use crate::metadata::TopicPartition;
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::fetch::FetchReplyPartition;
use kafkarium_protocol::records;
use std::collections::{BTreeSet, VecDeque};
use std::ops::Range;

/// What a [`LastRecordsSearch`] needs next.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LastRecordsSearchStep {
    /// The response to a fetch from this offset.
    Fetch(i64),
    /// Nothing: the last records begin at this offset.
    Found(i64),
}

/// The search in one partition.
#[derive(Debug, Clone)]
pub struct LastRecordsSearch {
    /// The offsets that are being read, and the next one of them.
    range: Range<i64>,
    next: i64,
    log_start: i64,
    /// How many records are needed besides those after the range.
    missing: usize,
    /// The last offsets with a record in the range, at most `missing`.
    found: VecDeque<i64>,
}

impl LastRecordsSearch {
    /// A search for the last `count` records of a log with these offsets.
    pub fn new(log: Range<i64>, count: u32) -> LastRecordsSearch {
        let from = (log.end - i64::from(count)).max(log.start);
        let missing = usize::try_from(count).unwrap_or(usize::MAX);
        LastRecordsSearch {
            range: from..log.end,
            next: from,
            log_start: log.start,
            missing,
            found: VecDeque::new(),
        }
    }

    pub fn next_step(&self) -> LastRecordsSearchStep {
        // From the start of the log on, every record is needed.
        let needs_all = self.range.start <= self.log_start
            && self.range.end - self.range.start <= self.missing as i64;
        match self.found.front() {
            _ if needs_all || self.missing == 0 => LastRecordsSearchStep::Found(self.range.start),
            _ if self.next < self.range.end => LastRecordsSearchStep::Fetch(self.next),
            first => LastRecordsSearchStep::Found(first.copied().unwrap_or(self.range.start)),
        }
    }

    /// The log begins at this offset.
    pub(crate) fn set_log_start(&mut self, offset: i64) {
        self.log_start = offset;
        self.range.start = self.range.start.max(offset).min(self.range.end);
        self.next = self.next.max(offset);
    }

    /// Counts the records of a response. One without batches is no progress, unless the readable
    /// log ends before the offset.
    pub fn on_fetched(&mut self, part: &FetchReplyPartition, read_committed: bool) {
        for batch in visible_batches(part, read_committed) {
            let offsets =
                records::decode(batch).unwrap_or_default().into_iter().map(|record| record.offset);
            self.found
                .extend(offsets.filter(|offset| (self.next..self.range.end).contains(offset)));
            self.found.drain(..self.found.len().saturating_sub(self.missing));
        }

        self.log_start = self.log_start.max(part.log_start_offset);
        let end = if read_committed { part.last_stable_offset } else { part.high_watermark };
        match part.records.last() {
            Some(batch) => self.advance_to(batch.header.next_offset()),
            None if self.next >= end => self.advance_to(self.range.end),
            None => {}
        }
    }

    /// Continues at an offset before which all records of the range were counted.
    pub fn advance_to(&mut self, offset: i64) {
        self.next = offset;

        // The range has too few records, so the search continues with one twice as long before it.
        if self.next >= self.range.end
            && self.found.len() < self.missing
            && self.range.start > self.log_start
        {
            self.missing -= self.found.drain(..).count();
            self.next =
                (self.range.start - 2 * (self.range.end - self.range.start)).max(self.log_start);
            self.range = self.next..self.range.start;
        }
    }
}

impl Consumer {
    pub(super) fn on_last_records_response(
        &mut self,
        partition: TopicPartition,
        part: &FetchReplyPartition,
    ) {
        if let Some(mut search) = self.searches.remove(&partition) {
            search.on_fetched(part, self.options.read_committed);
            self.continue_last_records_search(partition, search);
        }
    }

    /// Moves the position to the offset that the search needs, or has found.
    pub(super) fn continue_last_records_search(
        &mut self,
        partition: TopicPartition,
        search: LastRecordsSearch,
    ) {
        let Some(position) = self.positions.get_mut(&partition) else { return };
        let step @ (LastRecordsSearchStep::Fetch(offset) | LastRecordsSearchStep::Found(offset)) =
            search.next_step();
        position.next = Some(offset);
        if step == LastRecordsSearchStep::Fetch(offset) {
            self.searches.insert(partition, search);
        }
    }
}

/// The batches of a response whose records a consumer gets.
pub fn visible_batches(
    part: &FetchReplyPartition,
    read_committed: bool,
) -> impl Iterator<Item = &Batch> {
    let mut aborted: Vec<_> = match &part.aborted {
        Some(aborted) if read_committed => aborted.iter().collect(),
        _ => Vec::new(),
    };
    aborted.sort_by_key(|transaction| std::cmp::Reverse(transaction.first_offset));

    let mut hidden: BTreeSet<i64> = BTreeSet::new();
    part.records.iter().filter(move |batch| {
        let header = &batch.header;
        while let Some(transaction) =
            aborted.pop_if(|transaction| transaction.first_offset <= header.last_offset())
        {
            hidden.insert(transaction.producer_id);
        }
        if header.is_control() {
            hidden.remove(&header.producer_id);
            return false;
        }
        !(header.is_transactional() && hidden.contains(&header.producer_id))
    })
}
